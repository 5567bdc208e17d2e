"""`writers = primary` with real nodes. tests/sim/test_primary.c covers the protocol and its deadlines."""
import contextlib
import json
import os
import re
import resource
import signal
import socket
import time
import urllib.request

import pytest
import redis

import harness
from harness import await_event
from support.failover import (Counter, ask, await_spread, call, check_counters, connection, fail_over, owner_of, primary_of,
                              try_call)


def test_replicas_are_read_only_and_follow_handovers(make_mesh):
    mesh = make_mesh([2, 1, 2], writers="primary")
    primary = primary_of(mesh)
    replica = next(node for node in mesh if node is not primary)
    assert call(primary, "MSET", "a", 1, "b", 2, "c", 3) == "OK"
    await_event("the replica has it", lambda: call(replica, "MGET", "a", "b", "c") == ["1", "2", "3"])
    for words in (["SET", "a", 2], ["MSET", "a", 1, "b", 2, "c", 3], ["FLUSHALL"], ["BLPOP", "q", 0]):
        assert call(replica, *words) == "READONLY"
    assert call(replica, "EVAL", "return redis.call('GET', 'b')", 0) == "2"
    assert "READONLY" in call(replica, "EVAL", "return redis.call('SET', 'b', 5)", 0)
    assert call(replica, "ROLE")[:4] == ["slave", "127.0.0.1", primary.port, "connected"]
    assert sorted(int(row[1]) for row in call(primary, "ROLE")[2]) == sorted(n.port for n in mesh if n is not primary)
    info = call(replica, "INFO", "replication").split()
    assert {"role:slave", "master_link_status:up", f"master_port:{primary.port}", "writers:primary"} <= set(info)
    assert "not valid when server is a replica" in call(replica, "FAILOVER")
    assert "cluster failover" in call(replica, "REPLICAOF", "NO", "ONE") and call(primary, "REPLICAOF", "NO", "ONE") == "OK"
    assert "is not a replica" in call(primary, "FAILOVER", "TO", "127.0.0.1", 1)
    assert "not a member" in primary._admin("cluster failover --to 9")[2]

    # A blocked client of the old primary must not take what is pushed on the new one.
    blocked = primary.connect()
    blocked.sendall(harness.resp("BLPOP", "q", "0"))
    await_event("it blocks", lambda: "blocked_clients:1" in call(primary, "INFO", "clients"))
    counters = [Counter(mesh, "n") for _ in range(2)]
    counters[0].await_progress()
    assert call(primary, "FAILOVER", "TO", "127.0.0.1", replica.port) == "OK"
    await_event("the replica takes the push", lambda: call(replica, "RPUSH", "q", "job") == 1)
    assert blocked.recv(100) == b""
    line = rf"primary: node {replica.node_id} \(this node\), since .* ago, epoch \d+ \(handover: requested by an operator\)"
    await_event("the status shows it", lambda: re.search(line, replica.ctl("cluster", "status")))

    replica.ctl("restart", "gossip")
    counters[0].await_progress()
    assert primary_of(mesh) is replica
    assert replica.stop() == 0
    successor = primary_of([node for node in mesh if node is not replica])
    assert successor.cluster_status()["primary"]["reason"] == "handover: the previous primary was shut down"
    replica.start()
    assert primary_of(mesh) is successor
    fail_over(replica, "--to", primary.node_id)
    assert check_counters(counters) <= {"READONLY"}
    assert call(primary, "LRANGE", "q", 0, -1) == ["job"]

    assert call(primary, "SET", "brief", 1, "PX", 50) == "OK"
    assert call(primary, "WAIT", 2, 60000) == 2
    await_event("it is gone everywhere", lambda: all("expires=0" in call(node, "INFO", "keyspace") for node in mesh))
    assert "expired_keys:1" in call(primary, "INFO", "stats") and "expired_keys:0" in call(replica, "INFO", "stats")


def failover_state(node):
    return re.search(r"master_failover_state:(\S+)", call(node, "INFO", "replication"))[1]


def test_failover_waits_for_its_target_as_in_redis(make_mesh):
    mesh = make_mesh([1, 1], writers="primary", worker_stall_ms=600000, cluster_announce_hostname="localhost")
    old = primary_of(mesh)
    new = next(node for node in mesh if node is not old)
    target = ["FAILOVER", "TO", "localhost", new.port]
    assert call(old, "SET", "n", 0) == "OK" and call(old, "WAIT", 1, 60000) == 1
    await_event("it lists the replica", lambda: "state=online" in call(old, "INFO", "replication"), every=0.02)
    worker = new.pid("worker")
    os.kill(worker, signal.SIGSTOP)
    try:
        assert call(old, "INCR", "n") == 1
        assert call(old, "FAILOVER", "ABORT") == "No failover in progress."
        assert call(old, *target) == "OK"
        assert failover_state(old) == "waiting-for-sync" and call(old, "FAILOVER") == "FAILOVER already in progress."
        with connection(old.port) as link:
            link.send_command("INCR", "n")
            assert call(old, "FAILOVER", "ABORT") == "OK"
            assert link.read_response() == 2
        await_event("it is aborted", lambda: failover_state(old) == "no-failover", every=0.02)

        assert call(old, *target, "TIMEOUT", 100) == "OK"
        await_event("it times out", lambda: failover_state(old) == "no-failover", every=0.02)
        assert call(old, "INCR", "n") == 3

        assert call(old, *target, "TIMEOUT", 100, "FORCE") == "OK"
        await_event("it steps down", lambda: "has given 256 partitions" in old.log(), every=0.02)
    finally:
        os.kill(worker, signal.SIGCONT)
    await_event("the target is the primary", lambda: primary_of(mesh) is new, every=0.02)
    await_event("no write is lost", lambda: call(new, "GET", "n") == "3")


def begin_slow_lock(node, link):
    """A script takes the lock, and then runs until a client sends ECHO."""
    link.send_command("EVAL", """local reply = redis.call('SET', KEYS[1], 'script', 'NX')
                                 redis.log(redis.LOG_WARNING, 'the script has begun')
                                 repeat for i = 1, 1e5 do end until redis.call('INFO', 'commandstats'):find('cmdstat_echo')
                                 return reply""", 1, "lock")
    await_event("the script runs", lambda: "the script has begun" in node.log(), every=0.02)


@pytest.mark.real_time("cpu")
def test_a_shutdown_waits_for_a_slow_script(make_mesh):
    mesh = make_mesh([1, 1], writers="primary", failover_quorum=1, shutdown_timeout=60, busy_reply_threshold=600000)
    new = primary_of(mesh)
    old = next(node for node in mesh if node is not new)
    fail_over(new, "--to", old.node_id)  # so both are known to be ready
    await_event("it has taken over", lambda: primary_of(mesh) is old, every=0.02)
    with connection(old.port) as link:
        begin_slow_lock(old, link)
        old.process.terminate()
        time.sleep(1.3)  # longer than any other handover may take
        assert call(old, "ECHO", "end") == "end"
        assert link.read_response() == "OK"
    assert old.process.wait(60) == 0
    assert primary_of([new]) is new and call(new, "SET", "lock", "other", "NX") is None
    assert "could not complete a handover" not in old.log()


@pytest.mark.real_time("cpu")
def test_a_script_that_outlasts_its_primary_is_undone(make_mesh):
    mesh = make_mesh([1, 1, 1], relayed=True, writers="primary", busy_reply_threshold=600000)
    old = primary_of(mesh)
    rest = [node for node in mesh if node is not old]
    with connection(old.port) as link:
        begin_slow_lock(old, link)
        mesh.partition([old], rest)
        assert call(primary_of(rest), "SET", "lock", "other", "NX") == "OK"
        await_event("it has lost its lease", lambda: "refusing writes" in old.log(), every=0.02)
        await_event("the script is told to end", lambda: try_call(old, "ECHO", "end") == "end")
        with pytest.raises((redis.ReadOnlyError, redis.ConnectionError)):
            link.read_response()
    await_event("it has left nothing", lambda: try_call(old, "EXISTS", "lock") == 0)


@pytest.mark.parametrize("options", [{}, {"appendfsync": "always"}, {"consistency": "causal"}], ids=str)
def test_a_failover_keeps_a_transaction_whole(make_mesh, options):
    """The primary dies as soon as its peer has the first key."""
    mesh = make_mesh([2, 2], writers="primary", failover_quorum=1, **options)
    old = primary_of(mesh)
    new, = (node for node in mesh if node is not old)
    keys = [f"k{i}" for i in range(64)]
    assert call(old, "SET", "n", 1) == "OK" and call(old, "WAIT", 1, 60000) == 1
    gossip = old.pids()["gossip", 0]
    old.allowed_errors += [r"gossip 0 .*killed by SIGKILL"]  # if the supervisor lives to see it
    with connection(old.port) as writer, connection(new.port) as reader:
        writer.send_command("MSET", *(word for key in keys for word in (key, "x" * (100 << 10))))
        await_event("the peer has a key", lambda: ask(reader, "EXISTS", *keys), every=0.001)
        os.kill(gossip, signal.SIGKILL)
        old.crash()
    primary_of([new])
    await_event("the successor has all keys", lambda: call(new, "EXISTS", *keys) == len(keys))


@pytest.mark.real_time("races")
def test_failover_and_quorum(make_mesh):
    mesh = make_mesh([1, 1, 1], relayed=True, writers="primary", start=False)
    for node in mesh:
        node.settings["admin_port"] = harness.free_port()
    old = primary_of(mesh.start())
    rest = [node for node in mesh if node is not old]
    assert call(old, "SET", "n", 100) == "OK" and call(old, "WAIT", 2, 60000) == 2
    mesh.partition([old], rest)
    call(old, "INCRBY", "n", 10)
    new = primary_of(rest)
    assert call(new, "INCR", "n") == 101
    assert await_event("the old primary answers", lambda: try_call(old, "INCR", "n")) == "READONLY"
    await_event("health says why", lambda: "hears 1 of the 2 members" in old._admin("health")[1])
    assert "add --force" in old._admin("cluster failover")[2]
    mesh.heal()
    assert primary_of(mesh) is new
    await_event("both have its history", lambda: all(try_call(node, "GET", "n") == "101" for node in (new, old)))

    def page():
        with urllib.request.urlopen(f"http://127.0.0.1:{old.settings['admin_port']}/page.json") as answer:
            return [(row["node"], row["partitions"], row["reason"]) for row in json.load(answer)["primaries"]]
    expected = [(str(new.node_id), 256, "failover: the previous primary was down or cut off")]
    await_event("the status page shows it", lambda: page() == expected, every=0.1)

    for node in rest:
        node.crash()
    await_event("there is no primary", lambda: old.cluster_status()["primary"]["vacant_partitions"] == 256, every=0.02)
    assert await_event("it answers", lambda: try_call(old, "INCR", "n")) == "READONLY"
    old.ctl("cluster", "failover", "--force")
    assert call(old, "INCR", "n") == 102


def test_a_primary_that_is_cut_off_writes_for_one_and_a_half_seconds_at_most(make_mesh):
    mesh = make_mesh([1, 1, 1], relayed=True, writers="primary")
    old = primary_of(mesh)
    mesh.partition([old], [node for node in mesh if node is not old], mode="silent")
    time.sleep(1.5)  # a slow machine only makes the write later
    assert await_event("it answers", lambda: try_call(old, "INCR", "n")) == "READONLY"
    assert call(old, "GET", "n") is None


@pytest.mark.parametrize("members", [2, 4])
def test_neither_half_of_a_cluster_takes_writes(make_mesh, members):
    mesh = make_mesh([1] * members, relayed=True, writers="primary")
    primary_of(mesh)
    mesh.partition(mesh[:members // 2], mesh[members // 2:])
    for node in mesh:
        await_event("health says why", lambda: f"hears {members // 2} of the {members // 2 + 1} members" in node._admin("health")[1], every=0.1)
        assert await_event("it answers", lambda: try_call(node, "SET", "lock", 1, "NX")) == "READONLY"
    mesh.heal()
    assert call(primary_of(mesh), "SET", "lock", 1, "NX") == "OK"


def test_a_cluster_of_two_through_its_life(make_mesh):
    first, second = mesh = make_mesh([1, 1], start=False, writers="primary")

    def await_increment(node, expected):
        assert await_event("it takes a write", lambda: isinstance(n := try_call(node, "INCR", "n"), int) and n, every=0.05) == expected

    def await_refusal(node):
        await_event("it lacks the quorum", lambda: "hears 1 of the 2 members" in node._admin("health")[1], every=0.1)

    first.settings["peers"] = ""
    await_increment(first.start(), 1)
    second.start()
    assert primary_of(mesh) is first
    await_increment(first, 2)
    fail_over(first, "--to", 2)
    await_increment(second, 3)

    assert second.stop() == 0  # the handover leaves the other node with all writes
    await_event("it is alone", lambda: first.client().info("replication")["members_heard"] == 1, every=0.01)
    first.ctl("cluster", "failover", "--force")  # while it still is the primary
    time.sleep(1.5)  # it would have given that up by now
    await_increment(first, 4)
    second.start()
    assert primary_of(mesh) is first

    first.ctl("cluster", "leave")
    assert first.stop() == 0
    await_increment(second, 5)

    first.lose_disk()
    first.settings["peers"] = second.settings["peers"]
    first.start()
    assert primary_of(mesh) is second
    first.crash()
    await_refusal(second)
    second.ctl("cluster", "forget", "1")
    await_increment(second, 6)


def test_clients_leave_a_primary_whose_gossip_hangs(make_mesh):
    mesh = make_mesh([1, 1, 1], writers="primary", worker_stall_ms=600000)
    old = primary_of(mesh)
    gossip = old.pid("gossip")
    with connection(old.port) as reader, connection(old.port) as blocked:
        assert ask(reader, "ROLE")[0] == "master"
        blocked.send_command("BLPOP", "queue", 0)
        os.kill(gossip, signal.SIGSTOP)
        try:
            new = primary_of([node for node in mesh if node is not old])
            for link in (reader, blocked):
                with pytest.raises(redis.ConnectionError):
                    link.read_response()
            assert call(old, "ROLE")[0] == "slave"
            assert call(old, "SET", "k", "lost") == "READONLY" and call(new, "SET", "k", "new") == "OK"
        finally:
            os.kill(gossip, signal.SIGCONT)
    await_event("it follows the new primary", lambda: try_call(old, "GET", "k") == "new")
    fail_over(new, "--to", old.node_id)
    assert call(old, "SET", "k", "again") == "OK"


def test_health_reports_that_primary_port_cannot_reach_the_primary(make_mesh):
    mesh = make_mesh([1, 1, 1], relayed=True, writers="primary", start=False)
    for node in mesh:
        node.settings["primary_port"] = harness.free_port()
    primary = primary_of(mesh.start())
    far, between = (node for node in mesh if node is not primary)
    mesh.partition([primary, between], [between, far])
    await_event("health says so", lambda: "only other nodes reach the primary" in far._admin("health")[1], every=0.05)
    mesh.heal()
    await_event("it is healthy again", lambda: far._admin("health")[0] == 0, every=0.05)


def test_a_former_primary_gives_a_load_balancer_time(make_mesh):
    mesh = make_mesh([1, 1], writers="primary", start=False)
    for node in mesh:
        node.settings["admin_port"] = harness.free_port()
    old = primary_of(mesh.start())
    began = time.monotonic()
    fail_over(old)
    await_event("it refuses writes", lambda: try_call(old, "SET", "k", 1) == "READONLY")
    assert time.monotonic() - began > 0.9


def test_a_primary_whose_disk_fails_is_replaced(make_mesh):
    mesh = make_mesh([1, 1], writers="primary")
    old = primary_of(mesh)
    new = next(node for node in mesh if node is not old)
    old.expect_errors(".*")
    resource.prlimit(old.pid("worker"), resource.RLIMIT_FSIZE, (1, resource.RLIM_INFINITY))
    began = time.monotonic()
    try_call(old, "SET", "k", 0)
    await_event("the WAL has failed", lambda: "aof_last_write_status:err" in (try_call(old, "INFO", "persistence") or ""))
    reply = try_call(old, "SET", "k", 0)
    assert reply in (None, "READONLY") or time.monotonic() - began > 2, "a write waits for the successor"
    await_event("the other node takes writes", lambda: call(new, "SET", "k", 1) == "OK", every=0.05)
    assert "its WAL cannot be written" in old.log()

    new.expect_errors(".*")
    resource.prlimit(new.pid("worker"), resource.RLIMIT_FSIZE, (1, resource.RLIM_INFINITY))
    await_event("without a fit successor, writes are refused", lambda: call(new, "SET", "k", 2).startswith("MISCONF"))
    for node in mesh:
        resource.prlimit(node.pid("worker"), resource.RLIMIT_FSIZE, (resource.RLIM_INFINITY,) * 2)


@pytest.mark.parametrize("age_s", [0, 3])
@pytest.mark.parametrize("shards", [[1, 1], [2, 2, 2]], ids=["two", "three"])
def test_a_primary_that_syncs_every_write_is_replaced_when_its_disk_fails(make_mesh, shards, age_s):
    """It reports writes that it can never send. In a new cluster, the mark of its term is among them."""
    mesh = make_mesh(shards, writers="primary", appendfsync="always")
    old = primary_of(mesh)
    time.sleep(age_s)
    others = [node for node in mesh if node is not old]
    assert call(old, "SET", "confirmed", 1) == "OK"
    old.expect_errors(".*")
    workers = [old.pid("worker", i) for i in range(shards[0])]
    try:
        for pid in workers:
            resource.prlimit(pid, resource.RLIMIT_FSIZE, (1, resource.RLIM_INFINITY))
        with socket.create_connection(("127.0.0.1", old.port)) as waiting:
            waiting.sendall(harness.resp("SET", "k", "x"))
            new = await_event("another node takes writes", lambda: next((n for n in others if try_call(n, "SET", "after", 1) == "OK"), None), every=0.05)
        assert call(new, "GET", "confirmed") == "1"
    finally:
        for pid in workers:
            resource.prlimit(pid, resource.RLIMIT_FSIZE, (resource.RLIM_INFINITY,) * 2)


@pytest.mark.parametrize("write", [
    [("SET", "k", "x" * 1000)],
    [("MSET", *(word for key in "abcd" for word in (key, "x" * 250)))],
    [("MULTI",), ("SET", "k", "x" * 1000), ("EXEC",)],
    [("MULTI",), *(("SET", key, "x" * 250) for key in "abcd"), ("EXEC",)],
    [("EVAL", "return redis.call('SET', KEYS[1], ARGV[1])", 1, "k", "x" * 1000)],
], ids=["set", "mset", "transaction", "spread_transaction", "script"])
def test_a_write_that_meets_the_failure_of_the_disk_gets_no_error(make_mesh, write):
    """Celery exits at MISCONF. The pipeline makes the WAL fail while its later writes are in flight."""
    old, replies = primary_of(make_mesh([2, 1], writers="primary")), b""
    workers = [pid for (role, _), pid in old.pids().items() if role == "worker"]
    old.expect_errors(".*")
    with socket.create_connection(("127.0.0.1", old.port), timeout=60) as client:
        for pid in workers:
            resource.prlimit(pid, resource.RLIMIT_FSIZE, (1, resource.RLIM_INFINITY))
        with contextlib.suppress(ConnectionError):
            client.sendall(b"".join(harness.resp(*words) for words in write) * 5000)
        with contextlib.suppress(ConnectionError):
            while more := client.recv(65536):
                replies += more
    for pid in workers:
        resource.prlimit(pid, resource.RLIMIT_FSIZE, (resource.RLIM_INFINITY,) * 2)
    assert b"MISCONF" not in replies


@pytest.mark.parametrize("options", [{"cluster_enabled": "yes", "writers": "primary"}, {"replication_factor": 2}], ids=["full", "factor"])
def test_cluster_mode(make_mesh, options):
    mesh = make_mesh([2, 1, 1], notify_keyspace_events="Ex", **options)
    await_spread(mesh)
    keys = {}
    for key in (f"key{i}" for i in range(40)):
        keys.setdefault(owner_of(mesh, key), key)
    a, b, c = mesh
    for node, key in keys.items():
        assert call(node, "SET", key, 1) == "OK"
    assert call(b, "GET", keys[a]).endswith(f" 127.0.0.1:{a.port}")
    assert "non local key" in call(b, "EVAL", f"return redis.call('SET', '{keys[a]}', 2)", 0)
    assert "hash to the same slot" in call(a, "MSET", keys[a], 1, keys[b], 1)

    def read_copy(node, key):
        with connection(node.port) as link:
            assert ask(link, "READONLY") == "OK" and ask(link, "SET", key, 2).startswith("MOVED")
            return ask(link, "GET", key)
    await_event("a copy can be read", lambda: "1" in (read_copy(b, keys[a]), read_copy(c, keys[a])))

    # FLUSHALL leaves the other primaries' keys, also after recovery from the WAL.
    assert call(a, "FLUSHALL") == "OK"
    assert [call(node, "GET", keys[node]) for node in mesh] == [None, "1", "1"]
    counters = [Counter(mesh, keys[a]) for _ in range(2)]
    counters[0].await_progress()
    blocked = a.connect()
    blocked.sendall(harness.resp("BLPOP", f"{{{keys[a]}}}q", "0"))
    await_event("it blocks", lambda: "blocked_clients:1" in call(a, "INFO", "clients"))
    assert a.stop() == 0
    assert harness.receive_line(blocked).startswith(b"-MOVED")
    counters[0].await_progress()
    a.start()
    await_spread(mesh)
    assert {e for e in check_counters(counters) if "The node is loading" not in e} == set()
    for node in (b, c) if "replication_factor" not in options else ():
        assert read_copy(a, keys[node]) == "1"
    assert [call(node, "GET", keys[node]) for node in (b, c)] == ["1", "1"]

    subscribers = [node.client().pubsub(ignore_subscribe_messages=True) for node in mesh]
    for node, subscriber in zip(mesh, subscribers):
        subscriber.subscribe("__keyevent@0__:expired")
        await_event("it is subscribed", lambda: call(node, "PUBSUB", "NUMSUB", "__keyevent@0__:expired")[1] == 1)
    for node, key in keys.items():
        assert call(node, "PEXPIRE", key, 20) == 1
    await_event("all copies are gone", lambda: all("db0" not in call(node, "INFO", "keyspace") for node in mesh))
    for node, subscriber in zip(mesh, subscribers):
        subscriber.ping()
        events = []
        while (message := subscriber.get_message(timeout=60)) is None or message["type"] != "pong":
            events += [message["data"]] if message else []
        assert events == [keys[node]]


def test_a_node_without_partitions_is_listed_as_a_replica(make_mesh):
    a, b = mesh = make_mesh([1, 1], cluster_enabled="yes", writers="primary")
    await_spread(mesh)
    fail_over(b, "--to", a.node_id)
    await_event("it has no slots", lambda: [[node[1] for node in row[2:]] for row in call(b, "CLUSTER", "SLOTS")] == [[a.port, b.port]])
    name = call(a, "CLUSTER", "MYID")
    (line,) = call(b, "CLUSTER", "REPLICAS", name)
    assert f" myself,slave {name} " in line and line in call(b, "CLUSTER", "NODES")
    ((*_, nodes),) = call(b, "CLUSTER", "SHARDS")
    assert [node[node.index("role") + 1] for node in nodes] == ["master", "replica"]
    assert re.search(r"1 +256 +\d+\n +2 +0 +(\d+)\n\1 partitions get another primary", a.ctl("cluster", "rebalance", "--reset"))
    await_spread(mesh)


def test_changing_the_mode_loses_nothing(make_mesh):
    mesh = make_mesh([1, 2])
    assert "writers = any" in mesh[0]._admin("cluster failover")[2]
    counters = [Counter([node], "n") for node in mesh]
    assert call(mesh[0], "CONFIG", "SET", "writers", "primary") == "OK"
    await_event("the conflict is reported", lambda: "node 1 has writers = primary" in mesh[1]._admin("health")[1])
    for counter in counters:
        counter.await_progress()
    assert call(mesh[1], "CONFIG", "SET", "writers", "primary") == "OK"
    primary = primary_of(mesh)
    assert [call(node, "ROLE")[0] == "master" for node in mesh] == [node is primary for node in mesh]
    for node in mesh:
        assert call(node, "CONFIG", "SET", "writers", "any") == "OK"
    await_event("both take writes", lambda: all(call(node, "SET", "k", 1) == "OK" for node in mesh))
    for counter in counters:
        counter.await_progress()
        counter.runs = False
        counter.join()
    total = str(sum(len(counter.numbers) for counter in counters))
    await_event("every increment counts", lambda: all(call(node, "GET", "n") == total for node in mesh))


def test_a_successor_waits_for_a_busy_replica_that_has_confirmed_writes(make_mesh):
    mesh = make_mesh([1, 1, 1], relayed=True, writers="primary", worker_stall_ms=600000, peer_backlog_size="1mb")
    old = primary_of(mesh)
    lagging, busy = (node for node in mesh if node is not old)
    mesh.partition([lagging], [old, busy])
    with connection(old.port) as link:
        assert ask(link, "SET", "order", "paid") == "OK"
        for _ in range(40):  # gossip would pass on what the backlog still holds
            assert ask(link, "SET", "page", "x" * 50000) == "OK" and ask(link, "WAIT", 1, 0) == 1
    os.kill(busy.pid("worker", 0), signal.SIGSTOP)  # to gossip, that is a slow read
    time.sleep(3)  # it reports the shard as stalled after 2 s
    old.crash()
    mesh.partition([old], [lagging, busy])
    await_event("it leads, or says why not", lambda: try_call(lagging, "ROLE")[0] == "master" and try_call(lagging, "SET", "new", 1) == "OK"
                or f"node {busy.node_id} has writes that this node lacks" in lagging._admin("health")[1], every=0.1)
    os.kill(busy.pid("worker", 0), signal.SIGCONT)
    assert call(primary_of([lagging, busy]), "GET", "order") == "paid"


@pytest.mark.parametrize("is_primary_first", [True, False])
def test_stopping_all_nodes_in_turn_loses_no_write(make_mesh, is_primary_first):
    """The last node's lease outlasts the second stop, and the first two nodes elect a primary without it."""
    mesh = make_mesh([1, 1, 1], writers="primary", shutdown_timeout=60)
    old = primary_of(mesh)
    first, second, last = sorted(mesh, key=lambda node: (node is old) != is_primary_first)
    assert call(old, "SET", "n", 1) == "OK" and call(old, "WAIT", 2, 0) == 2
    assert first.stop() == 0
    primary_of([second, last])
    assert second.stop() == 0
    reply = try_call(last, "INCR", "n")
    assert last.stop() == 0
    assert call(primary_of([first.start(), second.start()]), "GET", "n") == ("2" if reply == 2 else "1")
