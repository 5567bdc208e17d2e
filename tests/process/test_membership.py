"""Real nodes join, leave and are forgotten. tests/sim/test_members.c has the cases that depend on timing."""
import concurrent.futures
import subprocess
import time

import pytest
import redis

import harness
from cluster import await_equal
from harness import await_event
from support.processes import stopped


def members(node):
    """{node id: state} of the peers."""
    return {p["node_id"]: p["state"] for p in node.cluster_status()["peers"]}


def await_online(nodes):
    for node in nodes:
        expected = {other.node_id: "online" for other in nodes if other is not node}
        await_event(f"node {node.node_id} has the peers {expected}", lambda: members(node) == expected, every=0.02)


def refusal(node, *words, code=1):
    done = node.ctl("cluster", *words, check=False)
    assert done.returncode == code, done
    return done.stderr


def assert_read_only(node):
    keys = [f"k{i}" for i in range(8)]
    transaction = node.redis.pipeline()
    for key in keys:
        transaction.incr(key)
    for write in (lambda: node.redis.set("late", 1), lambda: node.redis.mset(dict.fromkeys(keys, 1)), transaction.execute,
                  lambda: node.redis.eval("return redis.call('SET', 'late', 1)", 0), node.redis.flushall):
        with pytest.raises(redis.ResponseError, match="leaving its cluster or was removed"):
            write()
    health = node.ctl("health", check=False)
    assert health.returncode == 1 and "leaving its cluster or was removed" in health.stdout
    assert node.redis.exists("late", *keys) == 0


def seeded(make_mesh, shards):
    """All nodes list only the first."""
    mesh = make_mesh(shards, start=False)
    for node in mesh:
        node.settings["peers"] = mesh[0].peer_address
    return mesh


def test_join_by_seed_and_by_command_and_restart_alone(make_mesh):
    a, b, c = mesh = make_mesh([1, 1, 1], start=False, peers="")
    b.settings.update(peers=f"localhost:{a.peer_port}")
    a.start().redis.set("a", 1)
    b.start()
    c.start().redis.set("c", 1)
    assert "is this node" in refusal(c, "join", c.peer_address)
    assert "usage: cluster join HOST:PORT" in refusal(c, "join", "localhost", code=64)
    assert "cluster forget ID" in refusal(c, "shrink", code=64)
    assert "no active member" in refusal(c, "leave")
    assert "joined cluster bulkhead through node 2" in c.ctl("cluster", "join", b.peer_address)
    await_online(mesh)
    assert len(mesh.await_converged()) == 2
    info = c.redis.info("replication")
    assert (info["members"], info["membership"], info["peer0"]["membership"]) == (3, "active", "active")
    assert "bulkhead_cluster_members 3\n" in c.ctl("metrics")

    await_event("the addresses are saved", lambda: a.peer_address in (c.directory / "bulkhead.members").read_text())
    for node in mesh:
        node.crash()
    c.start()
    await_event("it knows all members", lambda: members(c) == {1: "down", 2: "down"})
    assert c.cluster_status()["settled_ms_ago"] == -1
    a.start()
    await_event("they find each other", lambda: members(c) == {1: "online", 2: "down"}, every=0.02)


def test_leave_hands_over_and_then_refuses_writes(make_mesh):
    a, b = mesh = seeded(make_mesh, [1, 2])
    a.settings["worker_stall_ms"] = 600000
    b.expect_errors("gossip 0 .*SIGKILL")
    mesh.start()
    with stopped(a, "worker"):
        b.redis.incrby("n", 5)
        leave = subprocess.Popen([harness.BIN / "bulkheadctl", "--dir", b.directory, "cluster", "leave"],
                                 stdout=subprocess.PIPE, text=True)
        assert any("node 1 lacks writes in 1 partitions" in line for line in leave.stdout)
        assert_read_only(b)
        await_event("the peer shows it", lambda: a.peer(2)["membership"] == "leaving")
        b.ctl("restart", "gossip", "--now")
    assert "safe to stop" in leave.communicate()[0] and leave.returncode == 0
    assert a.redis.get("n") == "5"
    await_event("it has no peers", lambda: members(a) == {})
    await_event("the watermarks move on", lambda: 0 <= a.cluster_status()["settled_ms_ago"] < 2000)

    b.crash()
    b.start()
    assert_read_only(b)
    assert b.redis.get("n") == "5"
    await_event("the status shows it", lambda: "it has left" in b.ctl("cluster", "status"))
    assert "safe to stop" in b.ctl("cluster", "leave")


@pytest.mark.parametrize("as_transaction", [False, True], ids=["mset", "exec"])
def test_cross_shard_write_that_ends_during_a_leave_is_not_acknowledged(make_mesh, as_transaction):
    _, b = make_mesh([1, 2], worker_stall_ms=600000)
    keys = b.keys_on(0, 1) + b.keys_on(1, 1)
    write = b.client().pipeline(transaction=as_transaction).mset(dict.fromkeys(keys, 1))
    with concurrent.futures.ThreadPoolExecutor() as pool:
        with stopped(b, "worker", 1):
            reply = pool.submit(write.execute)
            await_event("the write is admitted", lambda: any(c["cmd"] in ("mset", "exec") for c in b.redis.client_list()))
            leave = pool.submit(b.ctl, "cluster", "leave")
            await_event("it refuses writes", lambda: "read-only" in (b.directory / "bulkhead.members").read_text())
            time.sleep(0.5)  # at least LEAVING_GRACE_MS
        with pytest.raises(redis.ResponseError, match="(leave|leaving) its cluster"):
            reply.result()
        assert "safe to stop" in leave.result()


def test_a_leave_that_interrupts_a_script_undoes_its_writes(make_mesh):
    a, b = make_mesh([1, 1], worker_stall_ms=600000, busy_reply_threshold=100)
    script = "redis.call('SET', KEYS[1], 1) repeat redis.call('TIME') until type(redis.pcall('DEL', KEYS[2])) == 'table'"
    with concurrent.futures.ThreadPoolExecutor() as pool:
        reply = pool.submit(b.client().eval, script, 2, "first", "second")
        await_event("the script runs", lambda: "has been running for" in b.log(), every=0.02)
        assert "safe to stop" in b.ctl("cluster", "leave")
        with pytest.raises(redis.ResponseError, match="(leave|leaving) its cluster"):
            reply.result()
    assert a.redis.get("first") is None


def test_health_reports_the_writes_of_a_forgotten_node(make_mesh):
    a, forgotten, new = mesh = make_mesh([1, 1, 1], start=False, relayed=True)
    a.start()
    forgotten.start().await_catch_up()
    await_event("it is a member", lambda: members(a).get(2) == members(forgotten).get(1) == "online", every=0.02)
    mesh.partition([a], [forgotten, new])
    forgotten.redis.set("discarded", 1)
    a.ctl("cluster", "forget", "2", "--force")
    new.start()
    await_event("it has copied the key", lambda: new.redis.info("keyspace"), every=0.05)
    forgotten.stop()
    mesh.heal()
    await_event("health says so", lambda: "forgotten_writes" in [c["condition"] for c in new.status()["conditions"]], every=0.05)
    assert "copied data from node 2" in new.ctl("health", check=False).stdout and new.ctl("health", "--strict", check=False).returncode != 0


def has_settled(node, since):
    age_ms = node.cluster_status()["settled_ms_ago"]
    return age_ms is not None and 0 <= age_ms < (time.monotonic() - since) * 1000


def leave_a_write_with_the_unknown_member(mesh):
    """It joins through the seed alone, and copies a write. Then the seed loses its disk."""
    seed, other, unknown = mesh
    mesh.partition([seed, unknown], [other])
    await_event("the link has ended", lambda: members(seed)[2] == members(other)[1] == "down", every=0.05)
    seed.client().set("{t}rescued", "precious")
    unknown.start()
    await_event("it has copied both keys", lambda: unknown.redis.info("keyspace").get("db0", {}).get("keys") == 2, every=0.05)
    assert seed.stop() == 0
    seed.lose_disk()
    mesh.partition([seed, other], [unknown])
    seed.start()


def test_an_unknown_member_keeps_its_writes_and_is_reported(make_mesh):
    seed, other, unknown = mesh = make_mesh([1, 1, 1], start=False, relayed=True)
    for node, peer in (seed, other), (other, seed):
        node.settings["peers"] = f"127.0.0.1:{mesh.relays[node, peer].port}"
        node.start()
    await_online([seed, other])
    seed.redis.set("{t}shared", 1)
    mesh.await_converged()
    leave_a_write_with_the_unknown_member(mesh)
    await_online([seed, other])
    since = time.monotonic() + 2  # by which the seed would merge its epochs
    await_event("nobody waits for the unknown member", lambda: has_settled(seed, since) and has_settled(other, since), every=0.1)
    mesh.heal()
    await_online(mesh)
    assert (0, b"{t}rescued") in mesh.await_converged()
    for node in seed, other:
        await_event("health says so", lambda: "forgotten_writes" in [c["condition"] for c in node.status()["conditions"]], every=0.05)


def test_an_unknown_member_saves_the_writes_that_can_no_longer_be_merged(make_mesh):
    """The seed loses more disks than its vectors have spans for. The first eight stay apart."""
    seed, other, unknown = mesh = make_mesh([1, 1, 1], start=False, relayed=True)
    for node, peer in (seed, other), (other, seed):
        node.settings["peers"] = f"127.0.0.1:{mesh.relays[node, peer].port}"
        node.start()

    def write_and_lose_disk(times):
        for _ in range(times):
            await_online([seed, other])
            seed.await_catch_up()  # it is ready without the data if its peer is slow
            count = seed.client().incr("{t}count")
            await_event("the write arrives", lambda count=count: other.redis.get("{t}count") == str(count), every=0.02)
            assert seed.stop() == 0
            seed.lose_disk()
            seed.start()

    write_and_lose_disk(9)
    await_online([seed, other])
    seed.await_catch_up()
    leave_a_write_with_the_unknown_member(mesh)
    write_and_lose_disk(8)
    since = time.monotonic() + 2  # by which the seed merges its epochs
    await_event("nobody waits for the unknown member", lambda: has_settled(seed, since) and has_settled(other, since), every=0.1)
    mesh.heal()
    await_event("health says so", lambda: "unsent_writes" in [c["condition"] for c in unknown.status()["conditions"]], every=0.05)
    await_online(mesh)
    mesh.await_converged()
    await_event("the links are exported", lambda: "export --dir" in unknown.ctl("unsent", "list"), every=0.1)
    links, copy = min(unknown.directory.glob("unsent/*/wal")).parent, unknown.directory / "earlier.rdb"
    unknown.ctl("export", "--dir", str(links), str(copy))
    assert b"precious" in copy.read_bytes()


def test_forgotten_node_returns_only_empty(make_mesh):
    a, b, c = mesh = seeded(make_mesh, [1, 1, 1]).start()
    c.redis.set("early", 1)
    mesh.await_converged()
    assert "node 3 is up" in refusal(a, "forget", "3")
    assert "use cluster leave" in refusal(a, "forget", "1")
    assert "not a member" in refusal(a, "forget", "9")
    with stopped(c, "gossip"):
        c.redis.set("unsent", 1)
        await_event("it is in the WAL file", lambda: c.redis.info("persistence")["aof_buffer_length"] == 0)
        c.crash()
    await_event("it is down", lambda: members(a)[3] == "down", every=0.02)
    assert "loses every write" in a.ctl("cluster", "forget", "3", "--dry-run") and 3 in members(a)
    assert "no longer a member" in a.ctl("cluster", "forget", "3") and 3 not in members(a)
    await_online([a, b])

    c.start()
    await_event("it learns of it", lambda: c.cluster_status()["membership"] == "forgotten", every=0.02)
    await_event("it refuses writes", lambda: "read-only" in (c.directory / "bulkhead.members").read_text())
    assert_read_only(c)
    assert "can rejoin only with an empty data directory" in c.log()
    assert c.redis.get("unsent") == "1" and a.redis.get("unsent") is None
    assert "bulkheadctl export can still read its data" in c.log()
    c.ctl("export", c.directory / "saved.rdb")
    assert b"unsent" in (c.directory / "saved.rdb").read_bytes()

    assert c.stop() == 0
    c.lose_disk()
    c.start().redis.set("new", 1)
    await_online(mesh)
    assert set(await_equal(mesh)) == {(0, b"early"), (0, b"new")}
    assert "node 3 was removed earlier, and rejoins" in a.log()


def test_corrupt_member_file_is_named(make_mesh):
    node, = make_mesh([1])
    assert node.stop() == 0
    path = node.directory / "bulkhead.members"
    path.write_text(path.read_text()[:-2])
    done = subprocess.run([harness.BIN / "bulkheadd", "--dir", node.directory, "--node-id", "1", "--port", str(node.port),
                           "--peer-port", "0", "--set", "cluster-secret=" + "x" * 32], capture_output=True, text=True, timeout=60)
    assert done.returncode == 78 and "bulkhead.members: it is corrupt" in done.stderr


def test_a_reused_address_does_not_unite_two_clusters(make_mesh):
    def id_of(node):
        return node.cluster_status()["cluster_id"]
    (a, b), (c, d) = meshes = make_mesh([1, 1]), make_mesh([1, 1])
    for mesh in meshes:
        mesh[0].redis.set(f"key of {mesh[0].port}", "v")
        mesh.await_converged()
        for node in mesh:
            await_event("the id is saved", lambda: f"\ncluster {id_of(node)}\n" in (node.directory / "bulkhead.members").read_text())
    ids = [id_of(node) for node in (a, b, c, d)]
    assert ids[0] == ids[1] != ids[2] == ids[3]
    for node in a, b, c, d:
        assert node.stop() == 0
    d.settings.update(peer_port=b.peer_port, peers=a.peer_address)
    a.start()
    d.start()
    for node in a, d:
        await_event("it refuses the other", lambda: any(p["state"] == "refused" and "foreign cluster with id" in p["last_error"]
                                                        for p in node.cluster_status()["peers"]))
    assert a.client().dbsize() == d.client().dbsize() == 1
    assert f"cluster id: {ids[0]}\n" in a.ctl("cluster", "status")


def test_two_nodes_that_wrote_under_one_id_are_reported_and_can_be_repaired(make_mesh):
    """Each joins on its side of a network partition. The repair follows the manual."""
    a, b, kept, refused = mesh = make_mesh([1] * 4, relayed=True, start=False)
    refused.settings["node_id"] = kept.node_id
    mesh.partition([a, b])
    for node in a, b:
        node.start()
    a.await_peers(1)
    mesh.partition([a, kept], [b, refused])
    for node in kept, refused:
        node.start()
    for _ in range(2):
        for node, member in (kept, a), (refused, b):
            count = node.redis.incr(f"{{t}}{node.port}")
            await_event("the write arrives", lambda: member.redis.get(f"{{t}}{node.port}") == str(count), every=0.02)
    mesh.heal()
    await_event("the log names the id", lambda: "duplicate node-id 3" in refused.log(), every=0.05)
    assert refused.stop() == 0
    await_event("health names the cause", lambda: "two nodes wrote under the same node-id" in b.ctl("health", check=False).stdout, every=0.1)
    await_event("the node is impaired", lambda: "merging_paused" in [c["condition"] for c in b.status()["conditions"]], every=0.1)
    b.ctl("export", b.directory.parent / "saved.rdb")
    assert b.stop() == 0
    b.lose_disk()
    b.start()
    assert (0, f"{{t}}{kept.port}".encode()) in await_equal([a, b, kept])
    assert f"{{t}}{refused.port}".encode() in (b.directory.parent / "saved.rdb").read_bytes()
