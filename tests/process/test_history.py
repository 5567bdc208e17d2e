"""With `writers = primary`, the successor's history stands when a former primary returns with unsent writes."""
import contextlib
import itertools
import os
import random
import shutil
import signal
import time

import pytest
import redis

import cluster
from harness import await_event, process_state, seeded
from power import Disk
from slow_link import SlowRelay
from support.failover import ask, await_spread, call, connection, owner_of, primary_of, try_call
from support.health import condition_details
from support.unsent_writes import (FAR, WITH_REPLICA, Failover, confirm, converged, crash_with_unsent, files, is_torn, read,
                                   replay, run, saved, tear, values)


@pytest.mark.parametrize("options", [{}, {"consistency": "causal"}], ids=str)
def test_a_primary_that_restarts_undoes_nothing(make_mesh, options):
    mesh = make_mesh([2, 2, 1], writers="primary", appendfsync="always", **options)
    old = primary_of(mesh)
    run(old, ("SET", "session", "one"), ("SET", "stock", 10), ("SET", "hits", 1))
    confirm(old, 2)
    crash_with_unsent(old, ("SET", "session", "two"), ("SET", "token", "old"), ("DECRBY", "stock", 3), ("RPUSH", "jobs", "a"),
                      ("INCRBY", "hits", 10), ("SET", "new", "kept"))
    new = primary_of([node for node in mesh if node is not old])
    run(new, ("DEL", "session"), ("SET", "token", "new", "PXAT", FAR), ("SET", "stock", 0), ("INCRBY", "hits", 100))
    old.start()
    data = converged(mesh, new)
    assert values(data) == {"token": b"new", "stock": b"0", "jobs": [b"a"], "hits": b"111", "new": b"kept"}
    assert data["token"].expiry == FAR
    assert sorted(saved(old)) == [["INCRBY stock -3"], ["SET session two"], ["SET token old"]]
    assert condition_details(old)["unsent_writes"] == "1 files"
    assert replay(new, files(old)) == [] and call(new, "MGET", "session", "stock") == ["two", "-3"]
    files(old)[0].unlink()
    await_event("health is content", lambda: "unsent_writes" not in condition_details(old), every=0.1)


# key: (before the failover, unsent, on the successor). The second conflicts with the third.
CONFLICTS = {
    "created and removed": ([], ["SET K old"], ["SET K new", "DEL K"]),
    "deleted": (["SET K 1"], ["DEL K"], [f"PEXPIREAT K {FAR}"]),
    "persisted": ([f"SET K 1 PXAT {FAR + 5}"], ["PERSIST K"], [f"PEXPIREAT K {FAR}"]),
    "appended": (["SET K a"], ["APPEND K b"], ["SETRANGE K 0 c"]),
    "counter": (["SET K 5", "INCR K"], ["INCR K"], ["DEL K"]),
    "float": (["SET K 5"], ["INCRBYFLOAT K 0.5"], ["SET K 1"]),
    "field": (["HSET K a 1 b 1"], ["HSET K a 2"], ["HDEL K a"]),
    "field counter": (["HSET K a 1"], ["HINCRBY K a 2"], ["HSET K a 0"]),
    "field TTL": (["HSET K a 1"], ["HSET K a 2"], [f"HPEXPIREAT K {FAR} FIELDS 1 a"]),
    "hash": (["HSET K a 1"], ["HSET K b 2"], ["DEL K"]),
    "hash TTL": (["HSET K a 1"], ["DEL K"], [f"PEXPIREAT K {FAR}"]),
    "member": (["SADD K a b"], ["SADD K a"], ["SREM K a"]),
    "removed member": (["SADD K a b"], ["SREM K a"], ["SADD K a"]),
    "score": (["ZADD K 1 a"], ["ZINCRBY K 2 a"], ["ZADD K 0 a"]),
    "list": (["RPUSH K a"], ["RPUSH K b"], ["DEL K"]),
    "deleted list": (["RPUSH K a"], ["DEL K"], ["RPUSH K b"]),
    "stream": (["XADD K 1-1 a 1"], ["XADD K 2-1 a 2"], ["DEL K"]),
    "deleted stream": (["XADD K 1-1 a 1", "XGROUP CREATE K g 0", "XREADGROUP GROUP g c STREAMS K >"], ["DEL K"], ["XADD K 2-1 a 2"]),
    "type": ([], ["HSET K a 1"], ["SET K text"]),
    "document": (['JSON.SET K $ {"a":1,"b":1}'], ["JSON.SET K $.a 2"], ["JSON.DEL K $.a"]),
    "counts": (["PFADD K a"], ["PFADD K b"], ["DEL K", "PFADD K c"]),
}
# The same without a conflict, and the result.
COMPATIBLE = {
    "other field": (["HSET K a 1"], ["HSET K b 2"], ["HSET K c 3"], {b"a": (b"1", -1), b"b": (b"2", -1), b"c": (b"3", -1)}),
    "same member": (["SADD K a"], ["SADD K a b"], ["SADD K a c"], {b"a", b"b", b"c"}),
    "both remove": (["SADD K a b c"], ["SREM K a b"], ["SREM K a"], {b"c"}),
    "drained queue": (["RPUSH K a"], ["RPUSH K b"], ["LPOP K"], [b"b"]),
    "finished job": (["RPUSH K a b"], ["RPUSH K c d", "LPOP K", "RPOP K"], [], [b"b", b"c"]),
    "untouched": (["SET K 1"], ["SET K 2"], [], b"2"),
}


def commands(cases, column):
    return [tuple(key if word == "K" else word for word in text.split()) for key, case in cases.items() for text in case[column]]


@pytest.mark.parametrize("way", ["live", "restart", "checkpoint"])
def test_each_type(make_mesh, way):
    cases = CONFLICTS | COMPATIBLE
    f = Failover(make_mesh, *commands(cases, 0), shards=WITH_REPLICA)
    run(f.old, *commands(cases, 1))
    run(f.new, *commands(cases, 2))
    expected = {key.decode(): item for (_, key), item in cluster.contents(f.new.port).items() if key != b"first"}
    if way == "checkpoint":  # it replaces the WAL, so all writes count as one transaction
        f.old.ctl("checkpoint")
    if way != "live":
        f.restart_old()
    data = f.heal()
    if way == "checkpoint":
        assert data == expected
        assert any("SET untouched 2" in t and "SET created and removed old" in t for t in saved(f.old))
        return
    assert {key: data.get(key) for key in CONFLICTS} == {key: expected.get(key) for key in CONFLICTS}
    assert {key: data[key].value for key in COMPATIBLE} == {key: case[3] for key, case in COMPATIBLE.items()}
    assert len(saved(f.old)) == len(CONFLICTS) and call(f.new, "XPENDING", "deleted stream", "g")[0] == 1
    assert [error.split()[0] for error in replay(f.new, files(f.old))] == [b"-WRONGTYPE"]  # the key "type"


# By type: what creates a key, and the commands. The key S holds another value of the type, and D is absent.
# W is a digit that differs between the primaries. Commands with ~ commute, and those with - only remove.
GENERIC = ["-DEL K", "-UNLINK D K", "PEXPIREAT K 400000000000W", "PERSIST K", "RENAME K D", "RENAME S K", "COPY S K REPLACE"]
TYPES = {
    "string": ("SET K 10", ["SET K W", "~INCRBY K W", "APPEND K W", "SETBIT K 2W 1", "-GETDEL K", "GETEX K PXAT 400000000000W",
                            "-BITOP OR K D"]),
    "hash": ("HSET K a 1 b 2", ["HSET K a W", "HSET K n W", "~HINCRBY K a W", "-HDEL K a", "-HGETDEL K FIELDS 1 n",
                                "HPEXPIREAT K 400000000000W FIELDS 2 a n"]),
    "set": ("SADD K a b", ["~SADD K a", "~SADD K n", "-SREM K a", "-SREM K n b", "SMOVE K D a", "SUNIONSTORE K S", "-SINTERSTORE K D"]),
    "zset": ("ZADD K 1 a 2 b", ["ZADD K W a", "ZADD K W n", "~ZINCRBY K W a", "-ZREM K a n", "-ZREMRANGEBYSCORE K 0 9",
                                "ZUNIONSTORE K 1 S", "-ZRANGESTORE K D 0 -1"]),
    "list": ("RPUSH K a b c", ["~RPUSH K n", "~LPUSH K W", "-LPOP K", "-RPOP K 3", "LSET K 0 W", "-LREM K 0 a", "-LREM K 0 n", "LTRIM K 0 2",
                               "-LTRIM K 1 0", "LMOVE K D LEFT RIGHT", "LMOVE K K LEFT RIGHT", "SORT S ALPHA STORE K",
                               "SORT K ALPHA STORE K"]),
    "stream": ("XADD K 1-1 f a", ["~XADD K W-1 f W", "XADD K 8-1 f W", "XDEL K 1-1 3-1", "XTRIM K MINID 5", "XTRIM K MAXLEN 0"]),
    "document": ('JSON.SET K $ {"a":1}', ["JSON.SET K $.n W", "JSON.SET K $ [W]", "JSON.DEL K $.n", "-JSON.DEL K"]),
}


def pipeline(node, commands):
    """Returns the replies, with errors as exceptions."""
    with connection(node.port) as link:
        link.send_packed_command(link.pack_commands(commands))
        replies = []
        for _ in commands:
            try:
                replies.append(link.read_response())
            except redis.ResponseError as error:
                replies.append(error)
        return replies


def elements(item):
    return [] if item is None else item.value[0] if item.type == "stream" else item.value


def have_interleaved(unsent, later, found, left):
    """Returns true if both have taken the same, or have each used their own place in a queue."""
    if unsent.startswith("-") and later.lstrip("-").startswith(("RENAME K", "SMOVE", "LMOVE", "LPOP", "RPOP")):
        return found == left or (found[1:] == left[1:] and left[0].type == "list" and set(elements(found[0])) < set(elements(left[0])))
    if any(word in unsent for word in ("PUSH", "XADD")) and any(word in later for word in ("PUSH", "POP", "LSET", "LMOVE", "XADD")):
        added = [element for element in elements(found[0]) if element not in elements(left[0])]
        return len(added) == 1 and [e for e in elements(found[0]) if e not in added] == elements(left[0]) and found[1:] == left[1:]
    return False


def must_be_applied(unsent, later):
    return (later == "PING" or unsent[0] == later[0] == "~" or (unsent == later and unsent[0] == "-")
            or all("PUSH" in text or "POP" in text for text in (unsent, later)))


def test_each_pair_of_commands(make_mesh):
    """An unsent command is saved and leaves no trace, or the result is as if it had run before the successor's."""
    cases = [(base, unsent, later, create.replace(" K ", " S ").replace(" a", " s")) for create, own in TYPES.values()
             for base, unsent, later in itertools.product([create, "PING"], GENERIC + own, GENERIC + own + ["PING"])]

    def words(text, run, number, digit=0):
        name, *arguments = text.lstrip("~-").split()
        return name, *(f"{word}:{{{number}}}:{run}" if word in ("K", "S", "D") else word.replace("W", str(digit)) for word in arguments)

    def column(index, run, digit=0):
        return [words(case[index], run, n, digit) for n, case in enumerate(cases)]

    def states(data, run):
        return [[data.get((0, f"{key}:{{{n}}}:{run}".encode())) for key in "KSD"] for n in range(len(cases))]

    f = Failover(make_mesh, column(0, "real") + column(3, "real"), shards=WITH_REPLICA)
    pipeline(f.old, column(1, "real", 3))
    replies = pipeline(f.new, column(2, "real", 7))
    before = cluster.contents(f.new.port)
    f.heal()
    numbers = {int(t[0].split("{")[1].split("}")[0]) for t in saved(f.old)}
    # A command that has failed, or has said that it found nothing to work on, means nothing.
    meant = [command for command, reply in zip(column(2, "serial", 7), replies) if not isinstance(reply, Exception)
             and (reply or command[0] not in ("LPOP", "RPOP", "LMOVE", "SMOVE", "COPY", "JSON.SET"))]
    pipeline(f.new, column(0, "serial") + column(3, "serial") + column(1, "serial", 3) + meant)
    after, wrong = cluster.contents(f.new.port), []
    for n, (left, found, serial) in enumerate(zip(states(before, "real"), states(after, "real"), states(after, "serial"))):
        base, unsent, later, _ = cases[n]
        if n in numbers:
            is_right = found == left and not must_be_applied(unsent, later)
        else:
            is_right = found == serial or have_interleaved(unsent, later, found, left)
        if not is_right:
            wrong.append(f"{base}; unsent {unsent}; {later}: saved {n in numbers}, {found} after {left}, serial {serial}")
    assert not wrong, "\n".join(wrong)


# Like CONFLICTS.
GROUP = ["XADD K 1-1 f a", "XADD K 2-1 f b", "XGROUP CREATE K g 0", "XREADGROUP GROUP g c COUNT 1 STREAMS K >"]
GROUP_CONFLICTS = {
    "destroyed": (GROUP, ["XGROUP SETID K g 0"], ["XGROUP DESTROY K g"]),
    "acknowledged": (GROUP, ["XGROUP SETID K g 0"], ["XREADGROUP GROUP g c STREAMS K >", "XACK K g 1-1 2-1"]),
    "claimed": (GROUP, ["XGROUP SETID K g 0"], ["XCLAIM K g other 0 1-1"]),
    "in use": (GROUP, ["XGROUP DESTROY K g"], ["XREADGROUP GROUP g c STREAMS K >"]),
    "never created": (GROUP, ["XGROUP CREATE K h 0"], ["XGROUP DESTROY K h"]),
    "consumer": (GROUP, ["XREADGROUP GROUP g d STREAMS K >"], ["XGROUP DELCONSUMER K g d"]),
}


def groups(node, key):
    return [(group, call(node, "XPENDING", key, group[1]), [consumer[1] for consumer in call(node, "XINFO", "CONSUMERS", key, group[1])])
            for group in call(node, "XINFO", "GROUPS", key)]


def test_consumer_groups(make_mesh):
    cases = GROUP_CONFLICTS | {
        "other group": (GROUP, ["XGROUP CREATE K h 0"], ["XACK K g 1-1"]),
        "held": (GROUP, ["XADD K 3-1 f c", "XADD K 4-1 f d", "XREADGROUP GROUP g c STREAMS K >"], ["XACK K g 2-1 3-1"]),
    }
    f = Failover(make_mesh, *commands(cases, 0))
    run(f.old, *commands(cases, 1))
    run(f.new, *commands(cases, 2))
    expected = {key: groups(f.new, key) for key in GROUP_CONFLICTS}
    f.heal()
    assert {key: groups(f.new, key) for key in GROUP_CONFLICTS} == expected and len(saved(f.old)) == len(expected)
    assert len(groups(f.new, "other group")) == 2
    assert [entry[0] for entry in call(f.new, "XPENDING", "held", "g", "-", "+", 9)] == ["1-1", "4-1"]


# The stream has four entries, of which c holds 1-1 and 2-1. W is a digit that differs between the primaries.
STREAM = [*(f"XADD K {i}-1 f a" for i in range(1, 5)), "XGROUP CREATE K g 0", "XREADGROUP GROUP g c COUNT 2 STREAMS K >"]
DELIVERIES = ["XREADGROUP GROUP g cW COUNT 1 STREAMS K >", "XREADGROUP GROUP g c STREAMS K 0", "XCLAIM K g cW 0 1-1", "XAUTOCLAIM K g cW 0 0"]
STREAM_COMMANDS = [*DELIVERIES, "XACK K g 1-1", "XACK K g 1-1 2-1", "XACKDEL K g IDS 1 1-1", "XGROUP CREATECONSUMER K g cW",
                   "XGROUP DELCONSUMER K g c", "XGROUP SETID K g W", "XGROUP DESTROY K g", "XGROUP DESTROY K g; XGROUP CREATE K g W",
                   "XGROUP CREATE K hW 0", "XDEL K 1-1", "XDELEX K DELREF IDS 1 1-1", "XTRIM K MINID 2", "XSETID K 2W", "XSETID K 1W",
                   "XCFGSET K IDMP-MAXSIZE W", "DEL K"]


def stream_states(node, keys):
    """Returns a set of facts for each stream. Times and counts of deliveries are left out."""
    questions = [("XINFO", "STREAM", key, "FULL") for key in keys]

    def fields(reply):
        return dict(zip(reply[::2], reply[1::2]))

    def facts(reply):
        stream = fields(reply)
        yield from ((name, stream.get(name)) for name in ("last-generated-id", "idmp-maxsize"))
        yield from (("entry", entry[0]) for entry in stream["entries"])
        for group in map(fields, stream["groups"]):
            yield "group", group["name"], group["last-delivered-id"]
            yield from (("pending", group["name"], *pending[:2]) for pending in group["pending"])
            yield from (("consumer", group["name"], fields(consumer)["name"]) for consumer in group["consumers"])

    return [set() if isinstance(reply, Exception) else set(facts(reply)) for reply in pipeline(node, questions)]


def test_each_pair_of_stream_commands(make_mesh):
    """An unsent command is saved and leaves no trace, or the result is as if it had run before the successor's."""
    cases = list(itertools.product(STREAM_COMMANDS, STREAM_COMMANDS + ["PING"]))

    def keys(run):
        return [f"{run}:{{{n}}}" for n in range(len(cases))]

    def words(text, key, digit=0):
        return [[key if word == "K" else word.replace("W", str(digit)) for word in part.split()] for part in text.split(";")]

    def column(index, run, digit):
        return [command for case, key in zip(cases, keys(run)) for command in
                [("MULTI",), *words(case[index], key, digit), ("EXEC",)]]

    def create(node, run):
        pipeline(node, [words(text, key)[0] for key in keys(run) for text in STREAM])

    f = Failover(make_mesh, prepare=lambda node: create(node, "real"), shards=WITH_REPLICA)
    pipeline(f.new, column(1, "real", 7))
    pipeline(f.old, column(0, "real", 3))  # later by the clock
    before = stream_states(f.new, keys("real"))
    f.heal()
    numbers = {int(t[0].split("{")[1].split("}")[0]) for t in saved(f.old)}
    assert stream_states(f.replica, keys("real")) == stream_states(f.new, keys("real"))
    create(f.new, "serial")
    pipeline(f.new, column(0, "serial", 3) + column(1, "serial", 7))
    wrong = []
    for n, (left, found, serial) in enumerate(zip(before, stream_states(f.new, keys("real")), stream_states(f.new, keys("serial")))):
        unsent, later = cases[n]
        if n in numbers:
            is_right = found == left and later != "PING"
        elif unsent in DELIVERIES and later in DELIVERIES:  # an entry that both have delivered keeps the successor's consumer
            is_right = found == serial or all(fact in found for fact in left if fact[0] != "group")
        elif later.startswith("XACKDEL"):  # which has found the entry pending
            is_right = found == serial - {("entry", "1-1")}
        elif unsent.startswith(("XDEL ", "XTRIM")) and "CLAIM" in later:  # which has found the entry
            is_right = found == left - {("entry", "1-1")}
        else:
            is_right = found == serial
        if not is_right:
            wrong.append(f"unsent {unsent}; {later}: saved {n in numbers}, changes {found ^ left}, against a serial run {found ^ serial}")
    assert not wrong, "\n".join(wrong)


@pytest.mark.parametrize("has_record", [True, False])
def test_progress_that_the_merge_would_discard_is_saved_and_jobs_arrive(make_mesh, has_record):
    push = "XADD K 3-1 f c"
    cases = {
        "acknowledged": (GROUP, [push, "XACK K g 1-1"], ["XGROUP SETID K g 0"]),
        "claimed": (GROUP, [push, "XACK K g 1-1"], ["XCLAIM K g new 0 1-1"]),
        "read": (GROUP, [push, "XREADGROUP GROUP g old STREAMS K >"], ["XGROUP SETID K g 0"]),
        "removed": (GROUP, [push, "XGROUP DELCONSUMER K g c"], ["XGROUP SETID K g 0"]),
        "destroyed": (GROUP, [push, "XACK K g 1-1"], ["XGROUP DESTROY K g"]),
        "counted": (GROUP, [push], ["XCLAIM K g new 0 1-1"]),
    }
    f = Failover(make_mesh, *commands(cases, 0))
    run(f.old, *commands(cases, 1), [("XACK", "counted", "g", "1-1"), ("INCR", "done")])
    run(f.new, *commands(cases, 2))
    if not has_record:
        assert call(f.new, "WAITAOF", 1, 0, 60000)[0] == 1
        f.new.crash()
        primary_of([f.new.start()])
    assert {key: len(elements(item)) for key, item in f.heal().items()} == dict.fromkeys(cases, 3)
    assert len(saved(f.old)) == len(cases) and ["INCRBY done 1", "XACK counted g 1-1"] in map(sorted, saved(f.old))
    assert "unsent_writes" in condition_details(f.old)
    live = [key for key in cases if key != "destroyed"]
    assert [call(f.new, "XPENDING", key, "g")[0] for key in live] == [1] * 5
    assert replay(f.new, files(f.old)) == []
    assert [call(f.new, "XPENDING", key, "g")[0] for key in live] == [0, 0, 3, 0, 0]


def test_a_replay_adds_entries_and_rewinds_no_group(make_mesh):
    later = ["XADD K 3-1 f c", "XREADGROUP GROUP g c STREAMS K >", "XACK K g 1-1 2-1 3-1", f"PEXPIREAT K {FAR}"]
    cases = {
        "added": (["XADD K * f a"], ["XADD K * f unsent"], []),
        "numbered": (GROUP, ["XADD K 9-1 f unsent"], later),
        "read": (GROUP, ["XREADGROUP GROUP g old STREAMS K >"], later),
        "new group": (GROUP, ["XGROUP CREATE K h 0"], later),
        "same group": (GROUP[:2], ["XGROUP CREATE K g 0"], [GROUP[2], *later]),
        "rewound": (GROUP, ["XGROUP SETID K g 2-1"], later),
        "copied": (["XADD source * f a", "XGROUP CREATE source g $"], ["COPY source K"], ["DEL K"]),
    }
    f = Failover(make_mesh, *commands(cases, 0))
    run(f.old, *commands(cases, 1))
    run(f.new, *commands(cases, 2), ("XADD", "added", f"{FAR}-0", "f", "later"), ("PEXPIREAT", "added", FAR))
    f.heal()
    assert [error.split()[0] for error in replay(f.new, files(f.old))] == [b"-BUSYGROUP"]
    assert call(f.new, "INFO", "errorstats").split()[2:] == ["errorstat_BUSYGROUP:count=1"]
    added, numbered = (call(f.new, "XREVRANGE", key, "+", "-")[0] for key in ("added", "numbered"))
    assert added[1] == ["f", "unsent"] and numbered == ["9-1", ["f", "unsent"]]
    assert {key: [group[7] for group in call(f.new, "XINFO", "GROUPS", key)] for key in ("read", "new group", "same group", "rewound")} == {
        "read": ["3-1"], "new group": ["3-1", "0-0"], "same group": ["3-1"], "rewound": ["2-1"]}
    copy, source = stream_states(f.new, ["copied", "source"])
    assert copy == source


def test_the_successors_deliveries_stand(make_mesh):
    cases = {
        "deleted": (GROUP, ["XREADGROUP GROUP g old STREAMS K >"], ["XREADGROUP GROUP g new STREAMS K >", "XACK K g 2-1", "XDEL K 2-1"]),
        "trimmed": (GROUP, ["XCLAIM K g old 0 1-1"], ["XACK K g 1-1", "XTRIM K MINID 2"]),
        "delivered": (GROUP, ["XREADGROUP GROUP g old STREAMS K >"], ["XREADGROUP GROUP g new STREAMS K >"]),
        "claimed": (GROUP, ["XCLAIM K g old 0 1-1 RETRYCOUNT 7"], ["XCLAIM K g new 0 1-1"]),
        "only unsent": (GROUP, ["XCLAIM K g old 0 1-1"], ["XREADGROUP GROUP g new STREAMS K >"]),
        "late": (GROUP, ["XADD K 3-1 f c", "XREADGROUP GROUP g old STREAMS K >"],
                 ["XADD K 4-1 f d", "XREADGROUP GROUP g new STREAMS K >", "XACK K g 1-1 2-1 4-1"]),
    }
    f = Failover(make_mesh, *commands(cases, 0))
    run(f.new, *commands(cases, 2))
    run(f.old, *commands(cases, 1))  # later by the clock
    f.heal()
    for node in f.mesh:
        assert {key: [f"{p[0]} {p[1]} {p[3]}" for p in call(node, "XPENDING", key, "g", "-", "+", 9)] for key in cases} == {
            "deleted": ["1-1 c 1"], "trimmed": [], "delivered": ["1-1 c 1", "2-1 new 1"], "claimed": ["1-1 new 2"],
            "only unsent": ["1-1 old 2", "2-1 new 1"], "late": ["3-1 old 1"]}
    assert not files(f.old)


def test_what_both_have_taken_is_not_put_elsewhere(make_mesh):
    """But a job that only the former primary has known stays where that has put it."""
    f = Failover(make_mesh, ("RPUSH", "jobs", "a"), ("ZADD", "due", 1, "b"), ("RPUSH", "idle", "c"), ("RPUSH", "shared", "d"))
    run(f.old, ("LMOVE", "jobs", "worker", "LEFT", "RIGHT"), [("ZREM", "due", "b"), ("RPUSH", "ready", "b")],
        ("RPUSH", "idle", "e"), ("LMOVE", "idle", "held", "RIGHT", "LEFT"), ("LPOP", "shared"),
        ("RPUSH", "quick", "f"), ("LMOVE", "quick", "done", "LEFT", "RIGHT"))
    run(f.new, ("LPOP", "jobs"), ("ZPOPMIN", "due"), ("LPOP", "idle"), ("LPOP", "shared"), ("LREM", "done", 1, "f"))
    assert values(f.heal()) == {"held": [b"e"]}
    assert sorted(map(sorted, saved(f.old))) == [["LPOP jobs 1", "RPUSH worker a"], ["LPOP quick 1", "RPUSH done f"],
                                                 ["RPUSH ready b", "ZREM due b"]]


def test_a_large_value_that_is_renamed_by_reference(make_mesh):
    names = [f"{i:04000}" for i in range(300)]
    keys = ["popped", "deleted", "retried", "untouched"]
    f = Failover(make_mesh, *(("RPUSH", f"{{{key}}}", *names) for key in keys))
    run(f.old, *(("RENAME", f"{{{key}}}", f"{{{key}}}new") for key in keys))
    run(f.new, ("LPOP", "{popped}", 10), ("DEL", "{deleted}"), ("RENAME", "{retried}", "{retried}new"), ("LPOP", "{retried}new", 20))
    assert {key: len(value) for key, value in values(f.heal()).items()} == {"{popped}": 290, "{retried}new": 280, "{untouched}new": 300}
    assert sorted([command.split()[0] for command in t] for t in saved(f.old)) == [["RESTORE", "DEL"]] * 3


def test_a_removal_of_nothing_counts_on_every_shard_and_in_a_script(make_mesh):
    keys = [f"k{i}" for i in range(12)]
    f = Failover(make_mesh)
    run(f.old, *(("SET", key, 1) for key in keys))
    run(f.new, [("DEL", *keys[:4]), ("SET", "other", 1)], ("DEL", *keys[4:8]),
        ("EVAL", "return redis.call('DEL', unpack(KEYS))", 3, *keys[8:11]))
    assert values(f.heal()) == {"other": b"1", "k11": b"1"} and len(saved(f.old)) == 11


def test_a_replaced_key_is_saved_as_such(make_mesh):
    """Even a successor without a record does not take its elements for pushed jobs."""
    f = Failover(make_mesh, ("RPUSH", "jobs", "a"), ("SADD", "admins", "root"))
    copy = ("COPY", "jobs", "backup", "REPLACE")
    run(f.old, copy, ("SADD", "admins", "revoked"))
    run(f.new, copy, ("SREM", "admins", "revoked"))
    assert call(f.new, "WAITAOF", 1, 0, 60000)[0] == 1
    f.new.crash()
    primary_of([f.new.start()])
    assert values(f.heal()) == {"jobs": [b"a"], "backup": [b"a"], "admins": {b"root"}}
    assert sorted(saved(f.old)) == [["DEL backup", "RPUSH backup a"], ["SADD admins revoked"]]


def test_pipelined_transactions_are_judged_one_by_one(make_mesh):
    """The proxy commits them as a group."""
    f = Failover(make_mesh)
    pipeline(f.old, [words for i in range(50) for words in [("MULTI",), ("SET", f"a{i}", 1), ("SET", f"b{i}", 1), ("RPUSH", f"c{i}", 1),
                                                            ("EXEC",), ("SET", f"d{i}", 1)]])
    run(f.new, ("SET", "b25", 2))
    f.restart_old()
    data = values(f.heal())
    assert set(data) == {f"{letter}{i}" for letter in "abcd" for i in range(50)} - {"a25", "c25"} and data["b25"] == b"2"
    assert [sorted(t) for t in saved(f.old)] == [["RPUSH c25 1", "SET a25 1", "SET b25 1"]]


@pytest.mark.parametrize("options", [{}, {"consistency": "causal"}], ids=str)
def test_writes_that_a_checkpoint_has_replaced_arrive_if_none_conflicts(make_mesh, options):
    f = Failover(make_mesh, ("MSET", "deleted", 1, "changed", 1), ("RPUSH", "jobs", "a"), **options)
    run(f.old, ("DEL", "deleted"), ("RPUSH", "jobs", "b"))
    f.old.ctl("checkpoint")
    run(f.old, ("SET", "changed", 2))
    run(f.new, ("RPUSH", "jobs", "c"), ("SET", "other", 1))
    assert values(f.heal()) == {"changed": b"2", "jobs": [b"a", b"b", b"c"], "other": b"1"} and not files(f.old)


@pytest.mark.parametrize("options", [{}, {"consistency": "causal"}], ids=str)
def test_one_round_finds_the_unlisted_writes_of_all_partitions(make_mesh, options):
    """Only a trial of the merge shows these lists. Each round fetches all states again, and writes a file."""
    lists = [f"list{i}" for i in range(20)]
    strings = ["conflict", *(f"{{{key}}}" for key in lists)]  # they count as one transaction, so the partitions merge together
    f = Failover(make_mesh, shards=(2, 2), **options)
    run(f.old, *(("RPUSH", key, "unsent") for key in lists), ("MSET", *(word for key in strings for word in (key, "old"))))
    f.old.ctl("checkpoint")
    run(f.new, ("SET", "conflict", "new"))
    assert values(f.heal()) == {"conflict": b"new"}
    assert sorted(command.split()[1] for commands in saved(f.old) for command in commands) == sorted(lists + strings)
    assert len(files(f.old)) <= 3


def test_a_transaction_falls_whole_and_other_jobs_arrive(make_mesh):
    keys = [f"k{i}" for i in range(8)]  # on all shards
    f = Failover(make_mesh, ("MSET", *(word for key in keys for word in (key, "before"))), ("RPUSH", "jobs", "waiting"))
    run(f.old, ("RPUSH", "jobs", "early"),
        [("MSET", *(word for key in keys for word in (key, "unsent"))), ("RPUSH", "jobs", "part")],
        [("SET", "k1", "depends"), ("SET", "follower", 1)],
        [("HSET", "job", "data", 1), ("LPUSH", "jobs", "urgent")], ("RPUSH", "jobs", "late"))
    run(f.new, ("SET", "k0", "later"))
    f.restart_old()
    assert values(f.heal()) == {**dict.fromkeys(keys, b"before"), "k0": b"later", "job": {b"data": (b"1", -1)},
                                "jobs": [b"urgent", b"waiting", b"early", b"late"]}
    assert [sorted(t) for t in saved(f.old)] == [["RPUSH jobs part", *(f"SET {key} unsent" for key in keys)],
                                                 ["SET follower 1", "SET k1 depends"]]


def test_jobs_that_the_successor_has_finished_stay_finished(make_mesh):
    f = Failover(make_mesh, ("LPUSH", "jobs", "a"), ("XADD", "events", "1-1", "n", 1), ("XGROUP", "CREATE", "events", "g", 0))
    take = [("LMOVE", "jobs", "active", "RIGHT", "LEFT"), ("XREADGROUP", "GROUP", "g", "c", "STREAMS", "events", ">")]
    run(f.old, *take, ("LPUSH", "jobs", "b"), ("XADD", "events", "2-1", "n", 2))
    run(f.new, *take, ("LREM", "active", 1, "a"), ("XACK", "events", "g", "1-1"))
    data = values(f.heal())
    assert data["jobs"] == [b"b"] and "active" not in data and len(data["events"][0]) == 2
    assert [call(node, "XPENDING", "events", "g")[0] for node in f.mesh] == [0, 0]


def test_a_saved_hyperloglog_is_added_to_the_successors(make_mesh):
    sizes = {"sparse": 3, "{tag}dense": 4000, "odd}name": 3, "new": 0}
    f = Failover(make_mesh, *(("PFADD", key, *range(size)) for key, size in sizes.items() if size))
    run(f.old, [*(("PFADD", key, *(f"old{i}" for i in range(200))) for key in sizes), ("SET", "conflict", 1)])
    run(f.new, *(("PFADD", key, *(f"new{i}" for i in range(30))) for key in sizes), ("SET", "conflict", 2))
    keys = f.heal().keys()
    assert replay(f.new, files(f.old)) == [] and set(call(f.new, "KEYS", "*")) == {*keys, "first", "last"}
    for key, size in sizes.items():
        run(f.new, ("DEL", "all"), ("PFADD", "all", *range(size), *(f"old{i}" for i in range(200)), *(f"new{i}" for i in range(30))))
        assert call(f.new, "PFCOUNT", key) == call(f.new, "PFCOUNT", "all")


def test_saved_appends_and_bits_keep_the_successors_bytes(make_mesh):
    cases = {
        "log": (["SET K a"], ["APPEND K old", "APPEND K er"], ["APPEND K new"]),
        "created": ([], ["APPEND K old"], ["APPEND K new"]),
        "range": (["SET K a"], ["SETRANGE K 1 old"], ["APPEND K newer"]),
        "bits": (["SETBIT K 0 1"], ["SETBIT K 1 1", "SETBIT K 2 0", "SETBIT K 9 1"], ["SETBIT K 2 1", "SETBIT K 3 1", "SETBIT K 8 1"]),
        "fields": ([], ["BITFIELD K SET i7 4 -2 SET i64 19 -5"], ["BITFIELD K SET u4 0 9 SET u8 11 255 SET u5 83 17"]),
    }
    f = Failover(make_mesh, *commands(cases, 0))
    run(f.old, *commands(cases, 1))
    run(f.new, *commands(cases, 2))
    f.restart_old()
    f.heal()
    assert replay(f.new, files(f.old)) == []
    assert call(f.new, "MGET", "log", "created", "range") == ["anewolder", "newold", "aolder"]
    assert call(f.new, "BITFIELD_RO", "bits", "GET", "u10", 0) == [0b1101000011]
    assert call(f.new, *"BITFIELD_RO fields GET u4 0 GET i7 4 GET u8 11 GET i64 19 GET u5 83".split()) == [9, -2, 255, -5, 17]


@pytest.mark.parametrize("flusher", ["old", "new"])
def test_a_flush(make_mesh, flusher):
    f = Failover(make_mesh, ("SET", "a", 1))
    run(getattr(f, flusher), ("FLUSHALL",))
    run(f.old, ("RPUSH", "b", 1))
    run(f.new, ("SET", "c", 1))
    assert values(f.heal()) == {"c": b"1"} | ({"a": b"1"} if flusher == "old" else {})
    assert ["RPUSH b 1"] in saved(f.old) and (["DEL a"] in saved(f.old)) == (flusher == "old")


@pytest.mark.parametrize("seed", [1, 2])
def test_a_large_collection_is_restored_where_it_has_changed(make_mesh, seed):
    rng, names = random.Random(seed), [f"{i:0100}" for i in range(3000 * seed)]
    keys = ["list", "hash", "set", "zset"]
    f = Failover(make_mesh, ("RPUSH", "list", *names), ("HSET", "hash", *(word for name in names for word in (name, 5))),
                 ("HPEXPIREAT", "hash", FAR, "FIELDS", 10, *names[:10]), ("SADD", "set", *names),
                 ("ZADD", "zset", *(word for name in names for word in (5, name))), ("PEXPIREAT", "list", FAR), shards=(1, 1, 1))
    unsent = [("SET", "conflict", "old"), ("PERSIST", "list"), ("PEXPIREAT", "set", FAR), ("LPOP", "list", 7), ("RPOP", "list", 3)]
    for i, name in enumerate(names[:20] + rng.sample(names[20:-20], 100)):
        unsent += [rng.choice([("LREM", "list", 1, name), ("LPUSH", "list", i), ("RPUSH", "list", i)]),
                   rng.choice([("HSET", "hash", name, i), ("HSET", "hash", i, i), ("HINCRBY", "hash", name, 1), ("HDEL", "hash", name)]),
                   rng.choice([("SADD", "set", i), ("SREM", "set", name)]),
                   rng.choice([("ZADD", "zset", i, i), ("ZINCRBY", "zset", 1, name), ("ZREM", "zset", name)])]
    run(f.old, unsent)
    run(f.new, ("SET", "conflict", "new"), ("LPOP", "list", 2), ("LPUSH", "list", "new"), ("RPUSH", "list", "new"),
        ("HSET", "hash", names[1], "new"), ("SREM", "set", names[2]), ("ZADD", "zset", 0, names[3]))
    expected, logged = cluster.contents(f.new.port), f.new.redis.info()["aof_current_size"]
    data = f.heal()
    assert 0 < f.new.redis.info()["aof_current_size"] - logged < len("".join(names))
    assert {key: data[key] for key in keys} == {key: expected[0, key.encode()] for key in keys}
    assert len(saved(f.old)) == 1


@pytest.mark.parametrize("unsent_kb, way", [(1, "diff"), (20000, "copy")])
def test_a_large_partition(make_mesh, unsent_kb, way):
    f = Failover(make_mesh, *(("RPUSH", "{p}jobs", "x" * 10000) for _ in range(60)), ("HSET", "{p}hash", "a", 1, "b", 1), shards=(1, 1))
    run(f.old, ("HSET", "{p}hash", "a", 2), *(("RPUSH", "{p}jobs", "y" * 10 * unsent_kb) for _ in range(100)))
    run(f.new, ("HDEL", "{p}hash", "a"))
    data = values(f.heal())
    assert data["{p}hash"] == {b"b": (b"1", -1)} and len(data["{p}jobs"]) == 160
    assert saved(f.old) == [["HSET {p}hash a 2"]]


def test_a_successor_that_has_restarted_saves_what_is_in_doubt(make_mesh):
    """It no longer knows what it has removed."""
    queues = {
        "idle list": (["RPUSH K a"], ["RPUSH K b"], []),
        "busy list": (["RPUSH K a b"], ["RPUSH K c"], ["LPOP K", "RPUSH K d"]),
        "busy stream": (["XADD K 1-1 f a"], ["XADD K 2-1 f b"], ["XADD K 3-1 f c"]),
        "deleted list": (["RPUSH K a"], ["RPUSH K b"], ["DEL K"]),
        "replaced list": (["RPUSH K a"], ["RPUSH K b"], ["DEL K", "RPUSH K a"]),
        "deleted stream": (["XADD K 1-1 f a"], ["XADD K 2-1 f b"], ["DEL K"]),
        "replaced stream": (["XADD K 1-1 f a"], ["XADD K 2-1 f b"], ["DEL K", "XADD K 1-1 f a"]),
    }
    f = Failover(make_mesh, ("SET", "session", "one"), ("SET", "untouched", 1), *commands(queues, 0))
    run(f.old, ("SET", "session", "two"), ("SET", "untouched", 2), *commands(queues, 1))
    run(f.new, ("DEL", "session"), *commands(queues, 2))
    assert call(f.new, "WAITAOF", 1, 0, 60000)[0] == 1
    f.new.crash()
    primary_of([f.new.start()])
    data = f.heal()
    assert data.pop("untouched").value == b"2"
    assert {key: len(elements(item)) for key, item in data.items()} == {
        "idle list": 2, "busy list": 3, "busy stream": 3, "replaced list": 1, "replaced stream": 1}
    assert sorted(saved(f.old)) == [["RPUSH deleted list b"], ["RPUSH replaced list b"], ["SET session two"],
                                    ["XADD deleted stream 2-1 f b"], ["XADD replaced stream 2-1 f b"]]
    f.old.stop()
    assert "unsent_writes" in condition_details(f.old.start())


def test_a_crowded_record_still_shows_a_removal(make_mesh):
    f = Failover(make_mesh, ("RPUSH", "jobs", "a"), shards=(1, 1))
    run(f.old, ("RPUSH", "jobs", "b"))
    remove = "for i = 1, 20 do local names = {} for j = 1, 4000 do names[j] = ARGV[1] .. i .. ':' .. j end redis.call('DEL', unpack(names)) end"
    run(f.new, ("DEL", "jobs"), *(("EVAL", remove, 0, letter) for letter in "abcd"))
    assert f.heal() == {} and saved(f.old) == [["RPUSH jobs b"]]


def test_nothing_merges_before_the_file_is_durable(make_mesh):
    f = Failover(make_mesh, ("SET", "session", "one"))
    run(f.old, ("SET", "session", "two"), ("RPUSH", "jobs", "a"))
    run(f.new, ("DEL", "session"))
    await_event("both warn of a second primary", lambda: all("no_majority" in condition_details(node) for node in f.mesh), every=0.05)
    (f.old.directory / "unsent").write_text("")
    f.old.allowed_errors += ["cannot save the writes of a former primary"]
    f.mesh.heal()
    await_event("health says why", lambda: condition_details(f.old).get("unsent_writes") == "Not a directory", every=0.05)
    assert call(f.new, "EXISTS", "session", "jobs") == 0
    (f.old.directory / "unsent").unlink()
    assert values(f.heal()) == {"jobs": [b"a"]} and saved(f.old) == [["SET session two"]]
    assert "no_majority" not in condition_details(f.new)


@pytest.mark.parametrize("priority", [100, 0])
def test_the_former_primary_returns_after_its_successor_has_failed(make_mesh, priority):
    """The third node has the successor's history. With priority 0 it judges for the former primary, which has to lead."""
    mesh = make_mesh([1, 1, 1], writers="primary", appendfsync="always")
    old = primary_of(mesh)
    run(old, ("SET", "session", "one"))
    confirm(old, 2)
    crash_with_unsent(old, ("SET", "session", "two"), ("SET", "new", "kept"), ("SET", "token", 1))
    new = primary_of([node for node in mesh if node is not old])
    third, = (node for node in mesh if node not in (old, new))
    with connection(new.port) as link:
        assert [ask(link, "DEL", "session"), ask(link, "DEL", "token"), ask(link, "WAITAOF", 1, 1, 60000)] == [1, 0, [1, 1]]
    run(third, ("CONFIG", "SET", "replica-priority", priority))
    new.crash()
    old.start()
    await_event("the unsent write has merged", lambda: call(third, "GET", "new") == "kept", every=0.05)
    assert values(converged([old, third], primary_of([old, third]))) == {"new": b"kept"}
    assert sorted(saved(old)) == [["SET session two"], ["SET token 1"]]
    new.start()


@pytest.mark.parametrize("conflicts", [False, True])
def test_writes_that_only_a_replica_has(make_mesh, conflicts):
    """It does not know their transactions, so they stand or fall together."""
    mesh = make_mesh([1, 1, 1], relayed=True, writers="primary", failover_quorum=1)
    old = primary_of(mesh)
    new, replica = (node for node in mesh if node is not old)
    confirm(old, 2)
    mesh.partition([old, replica], [new])
    run(old, ("SET", "session", "two"), ("RPUSH", "jobs", "a"))
    assert call(old, "WAIT", 1, 60000) == 1
    run(replica, ("CONFIG", "SET", "replica-priority", 0))
    old.crash()
    run(primary_of([new]), ("SET", "session" if conflicts else "other", "later"))
    mesh.heal()
    assert values(converged([new, replica], primary_of([new, replica]))) == (
        {"session": b"later"} if conflicts else {"session": b"two", "jobs": [b"a"], "other": b"later"})
    assert saved(replica) == [["SET session two", "RPUSH jobs a"]] * conflicts
    old.start()


def test_cluster_mode(make_mesh):
    mesh = make_mesh([1, 2, 1], writers="primary", cluster_enabled="yes", appendfsync="always")
    await_spread(mesh)
    old = owner_of(mesh, "{t}")
    rest = [node for node in mesh if node is not old]
    run(old, ("SET", "{t}session", "one"))
    confirm(old, 2)
    crash_with_unsent(old, [("SET", "{t}session", "two"), ("SET", "{t}other", 1)], ("RPUSH", "{t}jobs", "a"))
    await_event("another node has the slot", lambda: next((n for n in rest if call(n, "DEL", "{t}session") == 1), None), every=0.05)
    old.start()

    def read_on_old():
        with contextlib.suppress(OSError):
            return call(old, "LRANGE", "{t}jobs", 0, -1) == ["a"]
    await_event("the slot is back with the job", read_on_old, every=0.05)
    assert call(old, "EXISTS", "{t}session", "{t}other") == 0
    assert saved(old) == [["SET {t}session two", "SET {t}other 1"]]


def test_a_replica_shows_no_part_of_a_transaction(make_mesh):
    mesh = make_mesh([2, 2], writers="primary")
    primary = primary_of(mesh)
    replica, = (node for node in mesh if node is not primary)
    keys = [f"k{i}" for i in range(8)]  # on all shards
    with connection(primary.port) as writer, connection(replica.port) as reader:
        for round_ in range(100):
            assert ask(writer, "MSET", *(word for key in keys for word in (key, round_))) == "OK"
            while (found := set(ask(reader, "MGET", *keys))) != {str(round_)}:
                assert len(found) == 1


def test_a_torn_replica_hides_the_part_and_does_not_lead_after_a_restart(make_mesh):
    replica, primary, (near, far) = tear(make_mesh)
    assert read(replica, "MGET", near, far) == "LOADING"
    primary.start()
    await_event("it has the rest", lambda: read(replica, "MGET", near, far) == ["1", "1"], every=0.05)


def test_a_power_failure_leaves_a_replica_no_part(make_mesh):
    """Each of its shards keeps another amount of the WAL that was not synced."""
    mesh = make_mesh([4, 4], start=False, writers="primary", failover_quorum=1, consistency_wait=1)
    disks = {node: Disk(node.directory, seeded(), keeps=0.9) for node in mesh}
    for node in mesh:
        node.environment = disks[node].environment
    primary = primary_of(mesh.start())
    replica, = (node for node in mesh if node is not primary)
    keys = [primary.keys_on(shard, 1)[0] for shard in range(4)]
    await_event("the replica holds its partitions", lambda: "has caught up" in replica.log(), every=0.05)
    with connection(primary.port) as link:
        for round_ in range(30):
            assert ask(link, "MSET", *(word for key in keys for word in (key, round_))) == "OK"
            assert ask(link, "WAIT", 1, 60000) == 1 if round_ else ask(link, "WAITAOF", 1, 1, 60000) == [1, 1]
    replica.crash()
    primary.crash()
    disks[replica].fail()
    replica.start()
    await_event("it leads, or knows that it is torn", lambda: try_call(replica, "SET", "last", 1) == "OK" or is_torn(replica), every=0.05)
    assert is_torn(replica) or len(set(call(replica, "MGET", *keys))) == 1


def test_a_search_on_a_replica_shows_no_part_of_a_transaction(make_mesh):
    mesh = make_mesh([2, 2], writers="primary")
    primary = primary_of(mesh)
    replica, = (node for node in mesh if node is not primary)
    run(primary, ("FT.CREATE", "i", "PREFIX", 1, "k", "SCHEMA", "round", "NUMERIC"))
    confirm(primary, 1)
    with connection(replica.port) as reader:
        for round_ in range(30):
            run(primary, [("HSET", f"k{i}", "round", round_) for i in range(8)])  # on all shards
            while (found := ask(reader, "FT.SEARCH", "i", f"@round:[{round_} {round_}]", "LIMIT", 0, 0)) != [8]:
                assert found == [0]


def test_a_long_list_of_unsent_transactions_is_not_merged_in_parts(make_mesh):
    """A write between two merges would reject transactions of which the first has applied a part."""
    count, f = 1500, Failover(make_mesh)
    pipeline = f.old.redis.pipeline(transaction=False)
    for i in range(count):
        pipeline.mset({f"a{i}": "x" * 1500, f"b{i}": "unsent"})
    pipeline.execute()
    f.mesh.heal()
    with connection(f.new.port) as link:
        await_event("the first partition is merged", lambda: ask(link, "DBSIZE") > 1, every=0.001)
        assert ask(link, "MSET", *(word for i in range(count) for word in (f"b{i}", "later"))) == "OK"
    assert (len(f.heal()), len(saved(f.old))) == (2 * count, 0)


@pytest.mark.parametrize("point, options", [("joint.prepared", {}), ("joint.voted", {}), ("joint.ended", {}),
                                            ("joint.voted", {"consistency": "causal"})], ids=str)
@pytest.mark.parametrize("victim", ["worker", "gossip", "power"])
def test_a_failure_during_the_merge_leaves_no_part(make_mesh, fault_programs, point, options, victim):
    """The workers stop at that point. The former primary then becomes unreachable, so no later merge can hide a part."""
    keys = [f"k{i}" for i in range(8)]  # on all shards
    mesh = make_mesh([2, 2], start=False, relayed=True, writers="primary", failover_quorum=1, consistency_wait=1, worker_frozen_ms=0, **options)
    disks = {node: Disk(node.directory, seeded()) for node in mesh}
    for node in mesh:
        node.programs = fault_programs
        node.environment = {"BULKHEAD_FAULT": f"{point}:1:stop", **disks[node].environment}
        node.expect_errors("killed by SIGKILL")
    f = Failover(lambda *_, **__: mesh.start(), ("MSET", *(word for key in keys for word in (key, "before"))))
    run(f.old, ("MSET", *(word for key in keys for word in (key, "unsent"))))
    assert call(f.new, "WAITAOF", 1, 0, 60000)[0] == 1
    pids = f.new.pids()
    first, second = pids["worker", 0], pids["worker", 1]
    mesh.heal()
    await_event("both workers have stopped", lambda: process_state(first) == process_state(second) == "T", every=0.01)
    mesh.partition([f.old], [f.new])
    os.kill(first, signal.SIGCONT)
    if victim == "power":
        await_event("the first worker has gone on", lambda: process_state(first) == "S", every=0.01)
        f.new.crash()
        disks[f.new].fail()
        f.new.start()
    else:
        os.kill(second if victim == "worker" else pids["gossip", 0], signal.SIGKILL)
        if victim == "gossip":
            os.kill(second, signal.SIGCONT)
    found = await_event("it serves", lambda: isinstance(reply := try_call(f.new, "MGET", *keys), list) and reply, every=0.05)
    if victim == "power":
        assert len(set(found)) == 1
    else:
        assert set(found) == {"before" if (point, victim) == ("joint.prepared", "worker") else "unsent"}
    f.old.stop()


@pytest.mark.parametrize("keeps_conflict", [True, False])
def test_a_failure_after_saving_repeats_no_transaction(make_mesh, tmp_path, keeps_conflict):
    """Both nodes go back to before the merge, as after a power failure, and only the file lasts. So many writes take several messages."""
    def copy(source, target):
        shutil.rmtree(target, ignore_errors=True)
        shutil.copytree(source, target, ignore=shutil.ignore_patterns("*.sock"))

    def start_apart():
        f.mesh.partition([f.old], [f.new])
        primary_of([f.new.start()])
        f.old.start()
    f = Failover(make_mesh, ("MSET", "a", 1, "b", 1), ("RPUSH", "jobs", "first"), shards=(2, 1))
    run(f.old, [("INCR", "a"), ("RPUSH", "jobs", *range(9000)), ("INCR", "b")])
    run(f.new, *[("SET", "a", 1)] * keeps_conflict)
    for node in f.mesh:
        node.stop()
        copy(node.directory, tmp_path / f"before{node.node_id}")
    start_apart()
    run(f.new, ("SET", "a", 1))
    f.heal()
    assert len(saved(f.old)) == 1
    copy(f.old.directory / "unsent", tmp_path / f"before{f.old.node_id}/unsent")
    for node in f.mesh:
        node.stop()
        copy(tmp_path / f"before{node.node_id}", node.directory)
    start_apart()
    assert call(f.old, "LLEN", "jobs") == 9001
    f.heal()
    assert replay(f.new, files(f.old)) == []
    assert (call(f.new, "MGET", "a", "b"), call(f.new, "LLEN", "jobs")) == (["2", "2"], 9001)


class DistantRelay(SlowRelay):
    round_trip = loss = 0


def test_a_former_primary_serves_no_old_key_while_its_writes_are_fetched(make_mesh):
    """Its successor fetches 8 partitions in a round trip, so that takes longer than consistency-wait."""
    keys = [f"k{i}" for i in range(1000)]  # in nearly all partitions
    f = Failover(make_mesh, shards=(1, 1), relay=DistantRelay, consistency_wait=2)
    run(f.old, ("MSET", *(word for key in keys for word in (key, "unsent"))))
    run(f.new, ("SET", "first", 2))
    assert call(f.old, "WAITAOF", 1, 0, 60000)[0] == 1
    f.old.crash()
    for relay in f.mesh.relays.values():
        relay.round_trip = 0.07
    f.mesh.heal()
    f.old.start_syncing()
    began = time.monotonic()
    assert await_event("it serves", lambda: (reply := read(f.old, "GET", "first")) != "LOADING" and reply, every=0.05) == "2"
    assert time.monotonic() - began > 2 and "may be behind" not in f.old.log()


def test_a_transaction_stays_whole_if_a_shard_steps_down_late(make_mesh):
    keys = [f"k{i}" for i in range(8)]  # on all shards
    f = Failover(make_mesh, ("MSET", *(word for key in keys for word in (key, 0))))
    run(f.old, ("MSET", *(word for key in keys for word in (key, 1))))
    run(f.new, ("SET", "k0", 2))
    worker = f.old.pids()["worker", 0]
    os.kill(worker, signal.SIGSTOP)
    f.mesh.heal()
    stalled = time.monotonic() + 1  # from then on, the primary waits for the shard
    await_event("the primary has asked", lambda: "before a failover" in f.new.log_path.read_text() or time.monotonic() > stalled, every=0.01)
    os.kill(worker, signal.SIGCONT)
    assert values(f.heal()) == dict.fromkeys(keys, b"0") | {"k0": b"2"}
    assert [sorted(t) for t in saved(f.old)] == [[f"SET {key} 1" for key in keys]]
