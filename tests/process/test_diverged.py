"""With `writers = primary`, a node that has diverged saves its unsent writes, and takes its primary's copy."""
import re

import pytest

import cluster
import harness
from certificates import Authority
from harness import await_event
from support.failover import ask, await_spread, call, connection, owner_of, primary_of, try_call
from support.health import condition_details
from support.memory import measure
from support.unsent_writes import (FAR, WITH_REPLICA, Failover, confirm, converged, crash_with_unsent, files, read, replay, run,
                                   saved, values)


@pytest.mark.parametrize("options", [{}, {"consistency": "causal"}], ids=str)
def test_unsent_writes_are_listed_replayed_and_discarded(make_mesh, options):
    mesh = make_mesh([2, 2, 1], writers="primary", appendfsync="always", **options)
    old = primary_of(mesh)
    run(old, ("SET", "stock", 10))
    confirm(old, 2)
    crash_with_unsent(old, ("SET", "order", "paid"), ("SET", "lock", "A", "NX"), ("APPEND", "order", "!"),
                      [("DECRBY", "stock", 3), ("RPUSH", "jobs", "a")])
    new = primary_of([node for node in mesh if node is not old])
    run(new, ("SET", "lock", "B", "NX"))
    old.start()
    assert values(converged(mesh, new)) == {"lock": b"B", "stock": b"10"}
    assert len(saved(old)) == 4 and not any(files(node) for node in mesh if node is not old)
    await_event("health warns", lambda: condition_details(old).get("unsent_writes") == "1 files", every=0.1)
    assert re.search(r'^  20\d\d-\d\d-\d\dT[\d:.]{12}Z  SET "order"$', old.ctl("unsent", "list"), re.M)

    assert replay(old) == 1
    assert values(converged(mesh, new)) == {"lock": b"B", "stock": b"10", "order": b"paid!"}
    assert sorted(map(sorted, saved(old))) == [["INCRBY stock -3", "RPUSH jobs a"], ["SET lock A"]]
    assert old.ctl("unsent", "discard", check=False).returncode == 64 and files(old)
    old.ctl("unsent", "discard", files(old)[0].name)
    await_event("health is content", lambda: "unsent_writes" not in condition_details(old), every=0.1)
    assert old.ctl("unsent", "list") == "no unsent writes\n"


# key: (before the failover, unsent)
WRITES = {
    "string": (["SET K 1"], ["SET K 2", "INCRBY K 5", "APPEND K x", "SETBIT K 30 1", f"PEXPIREAT K {FAR}"]),
    "removed": (["HSET K a 1"], ["DEL K"]),
    "hash": (["HSET K a 1 b 2"], ["HINCRBY K a 2", "HDEL K b", "HINCRBYFLOAT K c 0.5", f"HPEXPIREAT K {FAR} FIELDS 1 a"]),
    "set": (["SADD K a b"], ["SADD K b c", "SREM K a"]),
    "zset": (["ZADD K 1 a 2 b 3 c"], ["ZINCRBY K 5 a", "ZPOPMIN K", "ZADD K 9 d"]),
    "list": (["RPUSH K a b c d"], ["LPUSH K h", "RPUSH K t", "LPOP K", "RPOP K", "LREM K 1 b", "LSET K 0 z", "LINSERT K AFTER z i"]),
    "stream": (["XADD K 1-1 a 1"], ["XADD K 2-1 a 2", "XADD K 3-1 a 3", "XGROUP CREATE K g 0", "XREADGROUP GROUP g c STREAMS K >",
                                    "XACK K g 2-1", "XTRIM K MAXLEN 2"]),
    "document": (['JSON.SET K $ {"a":1,"b":1}'], ["JSON.SET K $.a 2", "JSON.DEL K $.b"]),
    "counts": (["PFADD K a"], ["PFADD K b", "PFADD K c"]),
    "large": ([f'JSON.SET K $ {{"text":"{"x" * 5000}"}}'], ["JSON.SET K $.a 1", "JSON.SET K $.b 2"]),
    "source": (["RPUSH K a b"], ["RENAME K renamed"]),
}


def commands(column):
    return [tuple(key if word == "K" else word for word in text.split()) for key, case in WRITES.items() for text in case[column]]


def visible(node):
    return {key: (item.value[0] if item.type == "stream" else item.value, item.expiry)
            for (_, key), item in cluster.contents(node.port).items() if key not in (b"last", b"counts")}


@pytest.mark.parametrize("way", ["live", "restart"])
def test_a_replay_repeats_the_writes_of_each_type(make_mesh, way):
    f = Failover(make_mesh, *commands(0), shards=WITH_REPLICA)
    before = visible(f.new)
    f.old.ctl("checkpoint")
    run(f.old, *commands(1))
    after = visible(f.old)
    if way == "restart":
        f.restart_old()
    f.heal()
    assert visible(f.old) == before
    assert replay(f.old, "--overwrite") == 1
    run(f.new, ("DEL", "list"))  # the WAL has positions for LINSERT, so the file has the list's whole value
    assert replay(f.old) == 0 and not list(f.old.directory.glob("unsent/[!.]*"))
    assert visible(f.new) == after and call(f.new, "XPENDING", "stream", "g")[0] == 0
    assert call(f.new, "PFCOUNT", "counts") == 3


def test_the_links_stay_if_a_checkpoint_has_unsent_writes(make_mesh, tmp_path):
    f = Failover(make_mesh, ("SET", "removed", 1))
    run(f.old, ("SET", "order", "paid"), ("DEL", "removed"))
    f.old.ctl("checkpoint")
    assert values(f.heal()) == {"removed": b"1"} and saved(f.old) == [["SET order paid"]]
    links = files(f.old)[0].with_suffix("")
    assert "bulkheadctl export --dir" in f.old.ctl("unsent", "list")
    f.old.ctl("export", "--dir", str(links), str(tmp_path / "earlier.rdb"))
    assert b"order" in (tmp_path / "earlier.rdb").read_bytes()
    assert replay(f.old) == 1 and call(f.new, "GET", "order") == "paid"
    f.old.ctl("unsent", "discard", "--all")
    assert not links.exists()


def test_a_replay_rolls_no_queue_back(make_mesh):
    f = Failover(make_mesh, ("RPUSH", "queue", "finished"), ("SET", "state", "old"))
    run(f.old, ("RPUSH", "queue", "unsent"), ("SET", "state", "unsent"))
    f.old.ctl("checkpoint")
    run(f.new, ("RPUSH", "queue", "new"), ("LPOP", "queue"))
    f.heal()
    assert replay(f.old, "--overwrite") == 1
    assert call(f.new, "LRANGE", "queue", 0, -1) == ["new"] and call(f.new, "GET", "state") == "unsent"
    run(f.new, ("DEL", "queue"))
    replay(f.old)
    assert call(f.new, "LRANGE", "queue", 0, -1) == ["finished", "unsent"]


def test_a_replay_moves_no_consumer_group_back(make_mesh):
    read = ("XREADGROUP", "GROUP", "g", "c", "COUNT", 1, "STREAMS", "s", ">")
    f = Failover(make_mesh, ("XGROUP", "CREATE", "s", "g", 0, "MKSTREAM"), ("XADD", "s", "1-1", "f", 1), ("XADD", "s", "2-1", "f", 2))
    run(f.old, read)
    run(f.new, read, read, ("XACK", "s", "g", "1-1", "2-1"))
    f.heal()
    assert replay(f.old, "--overwrite") == 0
    assert not call(f.new, *read) and call(f.new, "XPENDING", "s", "g")[0] == 0


def test_a_file_that_was_cut_short_runs_no_part_of_a_transaction(make_cluster, tmp_path):
    node, path = make_cluster(), tmp_path / "1.resp"
    whole, part = harness.resp("SET", "a", 1), harness.resp("MULTI") + harness.resp("SET", "b", 1)
    path.write_bytes(whole + part)
    assert replay(node, str(path)) == 65 and path.read_bytes() == harness.resp("SELECT", 0) + part
    assert node.client().mget("a", "b") == ["1", None]


def test_a_replay_reaches_a_primary_that_needs_tls_and_a_password(make_mesh, tmp_path, monkeypatch):
    mesh = make_mesh([1, 1], start=False, writers="primary", tls_replication="yes", **Authority(tmp_path / "ca").settings())
    for node in mesh:
        node.settings["tls_port"] = harness.free_port()
    primary = primary_of(mesh.start())
    replica, = (node for node in mesh if node is not primary)
    path = tmp_path / "1.resp"
    path.write_bytes(harness.resp("SET", "order", "paid"))
    with connection(primary.port) as link:
        assert ask(link, "CONFIG", "SET", "requirepass", "secret") == "OK"
        assert replay(replica, str(path)) != 0 and path.exists()
        monkeypatch.setenv("BULKHEAD_PASSWORD", "secret")
        assert replay(replica, str(path)) == 0 and ask(link, "GET", "order") == "paid"
        assert ask(link, "CONFIG", "SET", "requirepass", "") == "OK"
    assert primary.redis.info("stats")["tls_handshakes"] > 0


def test_writes_of_two_shards_are_separate_transactions_in_their_order(make_mesh):
    """Their stamps are equal, since the shards' clocks run alike, and so do not show their order."""
    f = Failover(make_mesh, shards=(2, 2))
    writes = [("SET", key, 1) for pair in zip(f.old.keys_on(1, 20), f.old.keys_on(0, 20)) for key in pair]
    run(f.old, *writes)
    f.heal()
    assert saved(f.old) == [[f"SET {key} 1"] for _, key, _ in writes]


def test_no_write_of_a_pipeline_is_replayed_before_an_earlier_one(make_mesh):
    f = Failover(make_mesh, shards=(4, 4))
    keys = [key for row in zip(*(f.old.keys_on(shard, 30) for shard in (3, 1, 2, 0))) for key in row]
    with connection(f.old.port) as link:
        for first in range(0, len(keys), 20):
            link.send_packed_command(link.pack_commands([("SET", key, 1) for key in keys[first:first + 20]]))
            assert [link.read_response() for _ in range(20)] == ["OK"] * 20
    f.heal()
    done = []
    for transaction in saved(f.old):
        done += transaction
        assert set(done) == {f"SET {key} 1" for key in keys[:len(done)]}
    assert len(done) == len(keys)


def test_nothing_is_dropped_before_the_links_are_durable(make_mesh):
    f = Failover(make_mesh, ("SET", "session", "one"))
    run(f.old, ("SET", "session", "two"))
    run(f.new, ("DEL", "session"))
    (f.old.directory / "unsent").write_text("")
    f.old.allowed_errors += ["cannot save this node's unsent writes"]
    f.mesh.heal()
    await_event("health says why", lambda: condition_details(f.old).get("unsent_writes") == "Not a directory", every=0.05)
    assert read(f.old, "GET", "session") == "LOADING" and call(f.new, "EXISTS", "session") == 0
    with connection(f.new.port) as link:
        assert ask(link, "SET", "{session}later", 1) == "OK" and ask(link, "WAIT", 1, 100) == 0
    (f.old.directory / "unsent").unlink()
    assert values(f.heal()) == {"{session}later": b"1"} and saved(f.old) == [["SET session two"]]


@pytest.mark.parametrize("priority", [100, 0])
def test_the_former_primary_returns_after_its_successor_has_failed(make_mesh, priority):
    """The third node has the successor's history. With priority 0 the former primary has to lead, but only with that history."""
    mesh = make_mesh([1, 1, 1], writers="primary", appendfsync="always")
    old = primary_of(mesh)
    run(old, ("SET", "session", "one"))
    confirm(old, 2)
    crash_with_unsent(old, ("SET", "session", "two"), ("SET", "new", 1))
    new = primary_of([node for node in mesh if node is not old])
    third, = (node for node in mesh if node not in (old, new))
    with connection(new.port) as link:
        assert [ask(link, "DEL", "session"), ask(link, "WAITAOF", 1, 1, 60000)] == [1, [1, 1]]
    run(third, ("CONFIG", "SET", "replica-priority", priority))
    new.crash()
    old.start()
    assert values(converged([old, third], primary_of([old, third]))) == {}
    assert sorted(saved(old)) == [["SET new 1"], ["SET session two"]]
    new.start()


def test_a_replica_with_writes_that_the_successor_lacks_has_diverged(make_mesh):
    mesh = make_mesh([1, 1, 1], relayed=True, writers="primary", failover_quorum=1)
    old = primary_of(mesh)
    new, replica = (node for node in mesh if node is not old)
    run(old, ("SET", "first", 1))
    confirm(old, 2)
    mesh.partition([old, replica], [new])
    run(old, [("SET", "session", "two"), ("RPUSH", "jobs", "a")])
    confirm(old, 1)
    run(replica, ("CONFIG", "SET", "replica-priority", 0))
    old.crash()
    run(primary_of([new]), ("SET", "other", "later"))
    mesh.heal()
    assert values(converged([new, replica], primary_of([new, replica]))) == {"other": b"later"}
    assert [sorted(t) for t in saved(replica)] == [["RPUSH jobs a", "SET session two"]]
    old.start()


def test_a_full_node_is_replaced_through_the_disk_and_the_primary_evicts_nothing(make_mesh):
    job = "x" * 100_000
    f = Failover(make_mesh, *[("RPUSH", "{q}", job)] * 220, shards=(1, 1), peer_backlog_size="2mb", maxmemory_policy="allkeys-lru")
    run(f.old, ("LSET", "{q}", 100, "unsent"))
    for node in f.mesh:
        measure(node, 60 << 20)
    f.mesh.heal()
    await_event("it has caught up", lambda: try_call(f.old, "LINDEX", "{q}", 100) == job, every=0.05)
    assert saved(f.old) == [["LSET {q} 100 unsent"]] and f.new.redis.info("stats")["evicted_keys"] == 0


def test_a_full_replica_gives_up_its_backlog_to_catch_up(make_mesh):
    mesh = make_mesh([1, 1], writers="primary", peer_backlog_size="16mb")
    primary = primary_of(mesh)
    replica, = (node for node in mesh if node is not primary)
    run(primary, *(("SET", f"page:{i % 60}", "x" * 500_000) for i in range(70)))
    confirm(primary, 1)
    measure(replica, 54 << 20)  # about 44 MiB are data and processes
    with connection(primary.port) as link:
        assert ask(link, "SET", "next", "x" * 500_000) == "OK" and ask(link, "WAIT", 1, 5000) == 1


@pytest.mark.parametrize("restarts", [False, True])
def test_readers_see_no_part_of_a_transaction_that_is_dropped(make_mesh, restarts):
    keys = [f"k{i}" for i in range(40)]
    f = Failover(make_mesh, ("MSET", *(word for key in keys for word in (key, "before"))))
    run(f.old, ("MSET", *(word for key in keys for word in (key, "unsent"))))
    f.mesh.heal()
    if restarts:
        await_event("its writes are saved", lambda: list(f.old.directory.glob("unsent/[0-9]*[0-9]")) or files(f.old), every=0.001)
        f.old.crash()
        f.old.start()

    def has_ended():
        found = read(f.old, "MGET", *keys)
        assert found == "LOADING" or len(set(found)) == 1
        return found[0] == "before"
    await_event("the transaction is gone", has_ended, every=0.001)
    assert [sorted(t) for t in saved(f.old)] == [sorted(f"SET {key} unsent" for key in keys)]


def test_a_member_with_the_id_of_terms_leaves_them_on(make_mesh):
    mesh = make_mesh([1, 1], start=False, relayed=True, writers="primary", failover_quorum=1)
    mesh[1].node_id = mesh[1].settings["node_id"] = 4077
    f = Failover(lambda *_, **__: mesh.start())
    run(f.old, ("SET", "unsent", 1))
    run(f.new, ("SET", "later", 1))
    assert values(f.heal()) == {"later": b"1"} and saved(f.old) == [["SET unsent 1"]]


def test_a_cluster_changes_to_many_writers_and_back_after_a_failover(make_mesh):
    f = Failover(make_mesh)
    run(f.old, ("SET", "unsent", 1))
    f.heal()
    for node in f.mesh:
        run(node, ("CONFIG", "SET", "writers", "any"))
    for node in f.mesh:
        await_event("it takes writes", lambda node=node: try_call(node, "SET", "first", 2) == "OK", every=0.05)
    f.mesh.partition([f.old], [f.new])
    for node in f.mesh:
        run(node, ("INCR", "n"))
    f.mesh.heal()
    f.mesh.await_converged()
    for node in f.mesh:
        run(node, ("CONFIG", "SET", "writers", "primary"))
    assert values(converged(f.mesh, primary_of(f.mesh))) == {"n": b"2"} and saved(f.old) == [["SET unsent 1"]] and not files(f.new)


def test_cluster_mode(make_mesh):
    mesh = make_mesh([1, 2, 1], writers="primary", cluster_enabled="yes", appendfsync="always")
    await_spread(mesh)
    old = owner_of(mesh, "{t}")
    rest = [node for node in mesh if node is not old]
    run(old, ("SET", "{t}session", "one"))
    confirm(old, 2)
    crash_with_unsent(old, [("SET", "{t}session", "two"), ("SET", "{t}other", 1)])
    await_event("another node has the slot", lambda: any(call(n, "DEL", "{t}session") == 1 for n in rest), every=0.05)
    run(old.start(), ("CONFIG", "SET", "replica-priority", 0))
    await_event("it has saved its writes", lambda: files(old), every=0.05)
    assert saved(old) == [["SET {t}session two", "SET {t}other 1"]]
    await_event("the replay finds the slot's primary", lambda: replay(old) == 0, every=0.1)
    await_event("it has the keys", lambda: any(call(n, "MGET", "{t}session", "{t}other") == ["two", "1"] for n in mesh), every=0.05)
