"""Upgrades from the programs of the last release. scripts/build-release builds them."""
import pytest
import redis

import cluster
import harness
from harness import await_event
from support import unsent_writes
from support.failover import await_spread, fail_over, owner_of, primary_of, try_call
from support.health import condition_names
from support.lag import frozen_workers, has_kept, write_much
from support.membership import await_online
from support.programs import link_programs
from support.random_writes import Workload
from support.releases import make_released, upgrade, upgrade_member


def test_a_node_keeps_its_checkpoint_and_wal(make_cluster, released, tmp_path):
    node = make_cluster(programs=link_programs(tmp_path / "programs", released), appendonly="yes")
    client = node.client()

    def write(name):
        for command in ("SET string:{} v EXAT 4000000000", "HSET hash:{} f v", "SADD set:{} m", "ZADD zset:{} 1 m",
                        "RPUSH list:{} a b", "XADD stream:{} 1 f v"):
            client.execute_command(*command.format(name).split())
    write("saved")
    client.save()
    write("logged")
    upgrade(node, is_in_place=True)
    client = node.client()
    for name in "saved", "logged":
        assert client.get(f"string:{name}") == "v" and client.execute_command("EXPIRETIME", f"string:{name}") == 4000000000
        assert client.hgetall(f"hash:{name}") == {"f": "v"} and client.smembers(f"set:{name}") == {"m"}
        assert client.zscore(f"zset:{name}", "m") == 1 and client.lrange(f"list:{name}", 0, -1) == ["a", "b"]
        assert client.xrange(f"stream:{name}") == [("1-0", {"f": "v"})]
    assert node.stop() == 0


def test_a_node_keeps_its_indexes_and_reports_the_new_version(make_cluster, released, tmp_path):
    node = make_cluster(programs=link_programs(tmp_path / "programs", released), appendonly="yes")
    client = node.client()
    client.hset("key", "n", 1)
    client.execute_command(*"FT.CREATE old SCHEMA n NUMERIC".split())
    assert client.execute_command("FT.SEARCH", "old", "*", "NOCONTENT") == [1, "key"]
    upgrade(node, is_in_place=True)
    client = node.client()
    client.execute_command(*"FT.CREATE new SCHEMA n NUMERIC".split())
    assert [client.execute_command("FT.SEARCH", name, "*", "NOCONTENT") for name in ("old", "new")] == [[1, "key"]] * 2
    assert client.info("server")["redis_version"] == "8.8.0"
    assert node.stop() == 0


def test_a_cache_is_upgraded_through_the_wal(make_cluster, released, tmp_path):
    node = make_cluster(programs=link_programs(tmp_path / "programs", released))
    client = node.client()
    client.set("k", "v")
    link_programs(node.programs, harness.BIN)
    with pytest.raises(AssertionError, match="the ABI changes(.|\n)*config set appendonly yes"):
        node.ctl("upgrade")
    client.config_set("appendonly", "yes")
    assert client.execute_command("WAITAOF", 1, 0, 0) == [1, 0]
    assert "recovered from disk" in node.ctl("upgrade")
    assert node.client().get("k") == "v"
    assert node.stop() == 0


def test_the_way_back_is_an_export(make_cluster, released, tmp_path):
    node = make_cluster(programs=link_programs(tmp_path / "programs", harness.BIN), appendonly="yes")
    node.client().set("k", "v")
    link_programs(node.programs, released)
    with pytest.raises(AssertionError, match="too old to read this data(.|\n)*export"):
        node.ctl("upgrade")
    node.ctl("export", tmp_path / "back.rdb")
    old = make_cluster(programs=released)
    old.ctl("import", tmp_path / "back.rdb")
    assert node.client().get("k") == old.client().get("k") == "v"


@pytest.mark.parametrize("consistency", ["eventual", "causal"])
def test_all_nodes_take_writes_throughout(make_mesh, released, tmp_path, consistency):
    mesh = make_released(make_mesh, released, tmp_path, consistency=consistency)
    with Workload(mesh) as load:
        for node in mesh:
            load.await_progress()
            with load.paused(node):
                upgrade_member(mesh, node)
            load.await_progress()
            for writer in mesh:
                writer.redis.set(f"from:{writer.node_id}", node.node_id)
                assert writer.redis.wait(2, 50000) == 2
                assert {reader.redis.get(f"from:{writer.node_id}") for reader in mesh} == {str(node.node_id)}
    load.check()
    assert not any("malformed" in node.log() for node in mesh)


@pytest.mark.parametrize("settings", [{"writers": "primary"}, {"consistency": "strong"}], ids=["primary", "strong"])
def test_old_and_new_nodes_follow_one_primary(make_mesh, released, tmp_path, settings):
    mesh = make_released(make_mesh, released, tmp_path, **settings)
    written = []

    def has_everything(node):
        return f"db0:keys={len(written)}," in str(try_call(node, "INFO", "keyspace"))

    def write(key):
        await_event("a primary takes a write", lambda: any(try_call(node, "SET", key, key) == "OK" for node in mesh), every=0.02)
        written.append(key)
        await_event("all nodes have it", lambda: all(map(has_everything, mesh)), every=0.02)

    write("before")
    for node in mesh:
        upgrade_member(mesh, node)
        write(f"after {node.node_id}")
    await_event("all writes are read", lambda: any(try_call(node, "MGET", *written) == written for node in mesh), every=0.02)
    assert not any("malformed" in node.log() for node in mesh)


@pytest.mark.parametrize("upgraded", ["former", "successor", "neither"])
def test_a_failover_during_an_upgrade(make_mesh, released, tmp_path, upgraded):
    """Only two nodes of the last release merge unsent writes. Their intents, forwarded merges and files stay readable."""
    mesh = make_released(make_mesh, released, tmp_path, writers="primary", appendfsync="always")
    old = primary_of(mesh)
    new, replica = (node for node in mesh if node is not old)
    if upgraded != "neither":
        upgrade(old if upgraded == "former" else new, is_in_place=True)
        await_online(mesh)
        fail_over(old, "--to", old.node_id)
    assert primary_of(mesh) is old and try_call(replica, "CONFIG", "SET", "replica-priority", 0) == "OK"
    unsent_writes.run(old, ("SET", "n", 1))
    unsent_writes.confirm(old, 2)
    unsent_writes.crash_with_unsent(old, ("SET", "session", "old"), ("RPUSH", "jobs", "a"))
    assert primary_of([new, replica]) is new
    unsent_writes.run(new, ("INCR", "n"), ("DEL", "session"))
    unsent_writes.confirm(new, 1)
    old.start_syncing()
    if upgraded == "successor":  # the former primary waits for a merge until it is upgraded
        await_event("it is connected", lambda: new.peer(old.node_id)["state"] != "down", every=0.05)
        upgrade(old, is_in_place=False)
    merged = {"jobs": [b"a"]} if upgraded == "neither" else {}
    await_event("it has saved writes", lambda: unsent_writes.files(old), every=0.05)
    assert unsent_writes.values(unsent_writes.converged(mesh, new)) == {"n": b"2", **merged}
    for node in mesh:
        upgrade(node, is_in_place=False)
        await_online(mesh)
        node.await_catch_up()
    primary = primary_of(mesh)
    assert 'SET "session"' in old.ctl("unsent", "list") and unsent_writes.replay(old) == 0
    assert unsent_writes.values(unsent_writes.converged(mesh, primary)) == {"n": b"2", "jobs": [b"a"], "session": b"old"}
    assert not any("malformed" in node.log() for node in mesh)


def leave_half_synced(node):
    """Stops the node, and marks its data as the last release does during a full sync."""
    node.client().set("half", 1)
    assert node.stop() == 0
    (node.directory / "bulkhead.replica").write_text("partial\n")


def is_loading(node):
    try:
        node.client().get("half")
    except redis.BusyLoadingError:
        return True
    return False


def test_half_a_dataset_without_a_master_opens_and_waits_for_the_operator(make_cluster):
    node = make_cluster(appendonly="yes")
    leave_half_synced(node)
    node.start_again()
    assert is_loading(node) and "replica_loading" in condition_names(node)
    assert node.stop() == 0
    node.start_again()
    assert is_loading(node)
    assert node.client().execute_command("REPLICAOF", "NO", "ONE")
    assert node.client().get("half") == "1" and node.stop() == 0
    node.start_again()
    assert node.client().get("half") == "1"


def test_half_a_dataset_reaches_no_peer_before_it_is_accepted(make_mesh):
    half, peer = make_mesh([1, 1], start=False, writers="any", consistency_wait=1)
    half.start()
    leave_half_synced(half)
    half.launch()
    await_event("it withholds its data", lambda: "is incomplete" in half.ctl("health", check=False).stdout, every=0.02)
    peer.start()
    await_event("the peer serves without it", lambda: try_call(peer, "EXISTS", "half") in (0, 1), every=0.02)
    assert is_loading(half) and not peer.redis.exists("half")
    assert half.client().execute_command("REPLICAOF", "NO", "ONE")
    await_event("the data arrives", lambda: try_call(peer, "GET", "half") == "1", every=0.02)


def remove_a_large_range(client, key):
    client.zadd(key, {f"{i:04000}": i for i in range(400)})
    assert client.zremrangebyscore(key, 50, 349) == 300


def test_an_old_peer_follows_a_large_range(make_mesh, released, tmp_path):
    mesh = make_released(make_mesh, released, tmp_path)
    upgrade_member(mesh, mesh[0])
    remove_a_large_range(mesh[0].client(), "k")
    await_event("all nodes have it", lambda: all(try_call(node, "ZCARD", "k") == 100 for node in mesh), every=0.02)
    assert not any("malformed" in node.log() for node in mesh)


def test_a_member_keeps_its_metadata(make_mesh, released, tmp_path):
    node, = make_mesh([1], start=False, appendonly="yes")
    node.programs = link_programs(tmp_path / "programs", released)
    node.start()

    def write(number):
        client = node.client()
        for command in ("SADD set # 1#", "HSET hash f# v", "ZADD zset # m#", "RPUSH list a# b#", "LPOP list", "RPUSH list# a b",
                        "INCR counter", "EXPIREAT counter 4000000000"):
            client.execute_command(*command.replace("#", str(number)).split())
        return cluster.contents(node.port)

    write(1)
    node.ctl("checkpoint")
    expected = write(2)
    upgrade(node, is_in_place=True)
    node.await_catch_up()
    assert cluster.contents(node.port) == expected
    write(3)
    assert node.client().lrange("list", 0, -1) == ["b2", "a3", "b3"] and node.client().get("counter") == "3"


@pytest.mark.parametrize("options", [{}, {"cluster_enabled": "yes"}], ids=str)
def test_a_primary_hands_over_before_it_is_upgraded(make_mesh, released, tmp_path, options):
    mesh = make_released(make_mesh, released, tmp_path, shards=[1, 1, 1], writers="primary", worker_stall_ms=600000, **options)
    if options:
        await_spread(mesh)
    old = owner_of(mesh, "n") if options else primary_of(mesh)
    replicas = [node for node in mesh if node is not old]
    for node in replicas:
        upgrade(node, is_in_place=True)
        await_online(mesh)
        node.await_catch_up()
    link_programs(old.programs, harness.BIN)
    with frozen_workers(replicas):
        count, pids = write_much(old), old.pids()
        done = old.ctl("upgrade", check=False)
        assert done.returncode == 1 and "must hand over" in done.stderr and old.pids() == pids
    assert "handed over" in old.ctl("upgrade")
    assert has_kept(mesh, count) and not any("was down or cut off" in node.log() for node in mesh)
    if options:
        await_event("the rebalance begins", lambda: old._admin("cluster rebalance --reset")[0] == 0, every=0.1)
        await_spread(mesh)
