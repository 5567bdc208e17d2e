"""A large write replicates in pieces, or as a reference to a value that the peers have, and needs no state sync (ADR 145)."""
import signal

import pytest

from cluster import await_equal, contents
from harness import await_event, long_or_short, status_kib
from support.failover import try_call
from support.state_sync import NarrowRelay, set_rate, state_syncs
from support.strong import serving_primary
from support.traffic import MODES, assert_same, await_all, items, record_traffic, run, start, traffic
from support.unsent_writes import files
from support.wires import lines, send

MIB = 1 << 20
LATER_MS = 4102444800000


# ---- pieces ----

@pytest.mark.parametrize("mode", long_or_short(MODES, ["any", "strong"]))
def test_writes_larger_than_the_backlog(make_mesh, mode):
    mesh, writer = start(make_mesh, mode)
    values = items(long_or_short(20000, 300))
    run(mesh, writer, ("SADD", "set", *values))
    run(mesh, writer, ("SORT", "set", "ALPHA", "STORE", "list"), ("RENAME", "set", "renamed"))
    run(mesh, writer, ("EVAL", "redis.call('SET', KEYS[1], ('x'):rep(ARGV[1]))", 1, "string", 4000 * len(values)))
    run(mesh, writer, ("JSON.SET", "json", "$", f'["{"".join(values)}"]'))
    run(mesh, writer, *(("SET", f"key:{i}", 2 * value) for i, value in enumerate(values)))
    assert_same(mesh, writer, "set", "list", "renamed", "string", "json", *(f"key:{i}" for i in range(300)))
    assert state_syncs(mesh) == 0


@pytest.mark.real_time("memory")
def test_gossip_never_holds_a_whole_write(make_mesh):
    mesh, writer = start(make_mesh, "causal", peer_backlog_size="64mb")
    before = status_kib(mesh[1].pid("gossip"), "VmHWM")
    run(mesh, writer, ("SET", "key", "x" * 30 * MIB))
    assert status_kib(mesh[1].pid("gossip"), "VmHWM") < before + 25 * 1024  # held deltas may take 8 MiB, in a buffer of twice that


@pytest.mark.parametrize("victim", long_or_short(["worker", "gossip"], ["worker"]))
def test_a_transaction_stays_whole_if_its_pieces_are_lost(make_mesh, victim):
    mesh, primary = start(make_mesh, "primary", relayed=True, relay=NarrowRelay)
    (replica,) = (node for node in mesh if node is not primary)
    set_rate(mesh, MIB // 8)  # so it also outlasts the time for which a backlog stays large by itself
    primary.redis.mset({f"{{t}}{i}": value for i, value in enumerate(items(400))})
    await_event("a part has arrived", lambda: replica.peer(primary.node_id)["bytes_received"] > MIB // 2, every=0.1)
    assert replica.redis.dbsize() == 0
    replica.kill(victim, replica.shards_of("t")[0] if victim == "worker" else 0, signal.SIGKILL)
    await_event("it arrives", replica.redis.dbsize, 120, every=0.1)
    assert replica.redis.dbsize() == 400 and state_syncs(mesh) == 0


def test_a_slow_link_makes_no_reply_uncertain(make_mesh):
    mesh, primary = start(make_mesh, "strong", relayed=True, relay=NarrowRelay)
    set_rate(mesh, MIB // 4)
    with send(primary, ("SET", "key", "x" * 2 * MIB), ("INCR", "other")) as link:
        assert lines(link, 2) == ["+OK", ":1"]
    assert state_syncs(mesh) == 0


# ---- values that change their key ----

def samples():
    """For each type, the commands that make a large value and one that changes it, all without the key."""
    values = items()
    pairs = [word for pair in enumerate(values) for word in pair]
    return [([("SET", "".join(values)), ("SETRANGE", 5, "patched")], ("APPEND", "more")),
            ([("RPUSH", *values, *range(5000)), ("LINSERT", "BEFORE", values[7], "inserted")], ("LTRIM", 3, -4500)),
            ([("SADD", *values)], ("SREM", values[0])),
            ([("ZADD", *pairs), ("ZINCRBY", 2, values[0])], ("ZINCRBY", 3, values[0])),
            ([("HSET", *pairs), ("HINCRBY", "n", 2), ("HPEXPIREAT", LATER_MS, "FIELDS", 1, "n")], ("HINCRBY", "n", 3)),
            ([("JSON.SET", "$", str(values).replace("'", '"')), ("JSON.ARRINSERT", "$", 1, 5)], ("JSON.NUMINCRBY", "$[1]", 1)),
            ([*(("XADD", "*", "f", value) for value in values), ("XADD", "IDMP", "producer", "iid", "*", "f", "v"), ("XTRIM", "MAXLEN", 299)],
             ("XADD", "*", "f", "more")),
            ([("CMS.INITBYDIM", 200000, 2), ("CMS.INCRBY", *[word for i in range(2000) for word in (i, 1)])], ("CMS.INCRBY", 1, 1))]


@pytest.mark.parametrize("mode", long_or_short(["primary", "strong"], ["strong"]))
def test_rename_and_move_send_no_value(make_mesh, mode):
    mesh, primary = start(make_mesh, mode, relayed=True)
    keys = []
    for i, (creation, (change, *arguments)) in enumerate(samples()):
        built, live, copy = names = [f"{{{i}}}:{name}" for name in ("built", "live", "copy")]
        keys += names
        run(mesh, primary, *((name, built, *rest) for name, *rest in creation), ("PEXPIREAT", built, LATER_MS), ("RPUSH", live, "old"))
        run(mesh, primary, ("COPY", built, copy, "DB", 1))
        record_traffic(mesh)
        run(mesh, primary, ("RENAME", built, live), ("SELECT", 1), ("MOVE", copy, 0), ("SELECT", 0))
        assert traffic(mesh) < MIB // 2, change
        run(mesh, primary, (change, live, *arguments), (change, copy, *arguments), ("RPUSH", built, "new"))
        await_all(mesh, LATER_MS, "PEXPIRETIME", copy)
        await_all(mesh, -1, "PEXPIRETIME", built)
    keys += ["{t}built", "{t}live", "{t}copy"]
    run(mesh, primary, ("RPUSH", "{t}built", *items()), ("COPY", "{t}built", "{t}copy"), ("RENAME", "{t}built", "{t}live"), ("DEL", "{t}copy"))
    assert_same(mesh, primary, *keys)
    replica = next(node for node in mesh if node is not primary)
    assert replica.stop() == 0
    replica.start()
    assert_same(mesh, primary, *keys)
    assert state_syncs(mesh) == 0


@pytest.mark.parametrize("mode", ["primary", "strong"])
def test_a_renamed_stream_keeps_its_groups(make_mesh, mode):
    mesh, old = start(make_mesh, mode, relayed=True)
    run(mesh, old, *(("XADD", "{t}built", f"1-{i + 1}", "f", value) for i, value in enumerate(items())), ("XDEL", "{t}built", "1-9"),
        ("XGROUP", "CREATE", "{t}built", "idle", "$"), ("XGROUP", "CREATE", "{t}built", "busy", 0),
        ("XREADGROUP", "GROUP", "busy", "worker", "COUNT", 3, "STREAMS", "{t}built", ">"), ("XACK", "{t}built", "busy", "1-2"))
    groups = old.redis.xinfo_groups("{t}built")
    run(mesh, old, ("COPY", "{t}built", "{t}copy"))
    record_traffic(mesh)
    run(mesh, old, ("RENAME", "{t}built", "{t}live"))
    assert traffic(mesh) < MIB // 2
    assert old.stop() == 0
    old.start()
    new = serving_primary(mesh)
    assert new is not old and not new.redis.exists("{t}built")
    for key in "{t}live", "{t}copy":
        assert new.redis.xinfo_groups(key) == groups and new.redis.xlen(key) == 299
        assert [entry["message_id"] for entry in new.redis.xpending_range(key, "busy", "-", "+", 9)] == ["1-1", "1-3"]
        assert new.redis.xreadgroup("busy", "worker", {key: ">"}, count=1)[0][1][0][0] == "1-4"
    assert_same(mesh, new, "{t}live", "{t}copy")
    assert state_syncs(mesh) == 0


@pytest.mark.parametrize("consistency", long_or_short(["eventual", "causal"], ["causal"]))
def test_a_rename_that_is_concurrent_with_a_write_to_its_source(make_mesh, consistency):
    mesh, old = start(make_mesh, "primary", relayed=True, consistency=consistency)
    (new,) = (node for node in mesh if node is not old)
    run(mesh, old, ("RPUSH", "{t}built", *items()))
    mesh.partition([old], [new])
    old.redis.rename("{t}built", "{t}live")
    await_event("the replica takes over", lambda: try_call(new, "RPUSH", "{t}built", "late") == 301, every=0.05)
    expected = contents(new.port)[0, b"{t}built"]
    mesh.heal()
    await_event("the rename is undone", lambda: try_call(old, "LLEN", "{t}built") == 301, every=0.05)
    merged = await_equal(mesh)
    assert merged[0, b"{t}built"] == expected and (0, b"{t}live") not in merged and files(old)


def test_a_new_writer_does_not_resend_a_filter(make_mesh):
    mesh, old = start(make_mesh, "primary", relayed=True)
    (new,) = (node for node in mesh if node is not old)
    run(mesh, old, ("CF.RESERVE", "cuckoo", 2000000), ("CF.INSERT", "cuckoo", "ITEMS", *range(3000)),
        ("TOPK.RESERVE", "topk", 10, 60000, 4, 0.9), ("TOPK.ADD", "topk", *range(2000)))
    old.ctl("cluster", "failover")
    assert serving_primary(mesh) is new
    record_traffic(mesh)
    for item in "first", "second":
        run(mesh, new, ("CF.ADD", "cuckoo", item), ("TOPK.INCRBY", "topk", item, 100))
    assert traffic(mesh) < MIB // 2 and state_syncs(mesh) == 0
    assert_same(mesh, new, "cuckoo", "topk")
