"""A former primary catches up although its successor has no memory to merge the unsent writes."""
import contextlib
import itertools
import os
import re
import resource
import signal
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime

import pytest
import redis

from harness import IS_LONG, await_event, long_or_short
from support.failover import call, primary_of, try_call
from support.health import condition_details
from support.memory import measure
from support.processes import stopped
from support.unsent_writes import FAR, Failover, allow_failover, confirm, converged, files, read, replay, run, saved, values
from support.withdrawals import CONFLICT, FILL, JOB, JOBS

CASES = {
    "an entry": ("stream", [[("XADD", "{q}", "*", "job", "unsent"), CONFLICT], ("XREADGROUP", "GROUP", "g", "c", "COUNT", 1, "STREAMS", "{q}", ">")]),
    "a removal": ("list", [[("DEL", "{q}"), CONFLICT]]),
    "a bit": ("string", [[("SETBIT", "{q}", 0, 1), CONFLICT]]),
    "many jobs": ("list", [[("SET", "{q}state", "old"), CONFLICT], *[FILL["list"], ("LPOP", "{q}")] * 100]),
}


def fail_over(make_mesh, case, **options):
    kind, unsent = CASES[case]
    groups = [("XGROUP", "CREATE", "{q}", "g", 0)] * (kind == "stream")
    f = Failover(make_mesh, *[FILL[kind]] * JOBS, *groups, shards=(4, 4) if case == "many jobs" else (1, 1), **options)
    f.old.ctl("checkpoint")  # so the WAL begins with the unsent writes
    run(f.old, *unsent, [("RPUSH", "{q}other", "job"), ("INCR", "jobs")], ("SET", "harmless", "old"))
    run(f.new, ("SET", "conflict", "new"))
    for node, mib in zip((f.new, f.old), (72, 80) if case == "many jobs" else (52, 60)):
        measure(node, mib << 20)
    return f


@pytest.mark.parametrize("case, options", [*((case, {}) for case in CASES), ("an entry", {"consistency": "causal"})], ids=str)
def test_the_writes_are_saved_and_the_partition_is_replaced(make_mesh, case, options):
    f = fail_over(make_mesh, case, peer_backlog_size="2mb", enable_debug_command="yes", **options)
    expected = call(f.new, "DEBUG", "DIGEST-VALUE", "{q}")
    if case != "a bit":
        f.restart_old()
    f.mesh.heal()
    await_event("it has withdrawn its writes", lambda: "has withdrawn" in f.old.log(), every=0.05)
    for node in f.mesh:
        measure(node, 512 << 20)  # for the replies
    data = values(f.heal())
    assert call(f.old, "DEBUG", "DIGEST-VALUE", "{q}") == call(f.new, "DEBUG", "DIGEST-VALUE", "{q}") == expected
    assert {key: data[key] for key in data if key != "{q}"} == {"conflict": b"new", "harmless": b"old"}
    assert len(saved(f.old)) == len(CASES[case][1]) + 1
    assert len(files(f.old)) > 1 or case != "many jobs", "their commands need several pages"

    assert replay(f.new, files(f.old)) == []
    run(f.new, ("FAILOVER",))
    await_event("the former primary leads again", lambda: primary_of(f.mesh) is f.old)
    run(f.old, ("RPUSH", "{q}other", "later"))
    confirm(f.old, 1)
    assert values(converged(f.mesh, f.old))["{q}other"] == [b"job", b"later"]


@pytest.mark.parametrize("keys", [["{q}"], ["{q}", "a", "b", "c"]], ids=["one shard", "several shards"])
def test_the_primary_asks_for_pages_that_it_has_room_for(make_mesh, keys):
    f = Failover(make_mesh, ("SET", "other", JOB * 100), shards=(2, 2), peer_backlog_size="2mb")
    run(f.old, *([("SET", key, f"{i}{JOB}") for key in keys] for i in range(80 // len(keys))))
    run(f.new, ("SET", "{q}", "new"))
    measure(f.new, measure(f.new, 511 << 20) + (16 << 20))
    f.mesh.heal()
    await_event("it has the successor's write", lambda: try_call(f.old, "GET", "{q}") == "new", every=0.05)
    assert len(files(f.old)) > 1
    assert [sorted(commands) for commands in saved(f.old)] == [sorted(f"SET {key} {i}{JOB}" for key in keys) for i in range(80 // len(keys))]


def push_too_much(make_mesh):
    """The queue does not fit twice, and shares a transaction with a small partition."""
    f = Failover(make_mesh, *[FILL["list"]] * JOBS, shards=(4, 4), peer_backlog_size="2mb", auto_aof_rewrite_percentage=0)
    f.old.ctl("checkpoint")
    run(f.old, [("RPUSH", "{q}", "job"), ("INCR", "jobs")], *[FILL["list"]] * 200)
    measure(f.new, 64 << 20)
    f.mesh.heal()
    await_event("the merge pauses", lambda: "is paused" in f.new.log(), every=0.05)
    return f


if IS_LONG:
    def test_no_part_is_merged_while_another_lacks_memory(make_mesh):
        f = push_too_much(make_mesh)
        await_event("it has withdrawn its writes", lambda: "has withdrawn" in f.old.log(), every=0.05)
        measure(f.new, 512 << 20)
        data = values(f.heal())
        assert (list(data), len(data["{q}"])) == (["{q}"], JOBS)
        assert sorted(saved(f.old)[0]) == ["INCRBY jobs 1", "RPUSH {q} job"]


def test_no_part_is_merged_if_a_worker_refuses_another(make_mesh):
    """Only the merge shows that putting the popped jobs back needs more memory than there is."""
    f = Failover(make_mesh, *[FILL["list"]] * JOBS, peer_backlog_size="2mb")
    f.old.ctl("checkpoint")
    run(f.old, [("LPOP", "{q}", JOBS - 20), CONFLICT], [("RPUSH", "{q}other", "job"), ("INCR", "jobs")], ("SET", "harmless", "old"))
    run(f.new, ("SET", "conflict", "new"))
    measure(f.new, 90 << 20)
    f.mesh.heal()
    await_event("it has withdrawn its writes", lambda: "has withdrawn" in f.old.log(), every=0.05)
    measure(f.new, 512 << 20)
    data = values(f.heal())
    assert len(data.pop("{q}")) == JOBS and data == {"conflict": b"new", "harmless": b"old"}
    assert ["INCRBY jobs 1", "RPUSH {q}other job"] in map(sorted, saved(f.old))


def test_no_part_is_merged_from_disk(make_mesh):
    """A write after that merge would reject the rest of the transaction."""
    f = Failover(make_mesh, *[FILL["list"]] * JOBS, shards=(1, 1), peer_backlog_size="2mb", auto_aof_rewrite_percentage=0)
    f.old.ctl("checkpoint")
    run(f.old, [("RPUSH", "{q}other", "job"), ("INCR", "jobs")], *[FILL["list"], ("LPOP", "{q}")] * 60)
    measure(f.new, 52 << 20)
    f.mesh.heal()
    await_event("it has decided", lambda: "merged from disk" in f.new.log() or "all are saved" in f.new.log(), every=0.001)
    run(f.new, ("SET", "jobs", 7))
    await_event("it has caught up", lambda: try_call(f.old, "GET", "jobs") == "7", every=0.05)
    assert call(f.new, "EXISTS", "{q}other") == 0
    assert ["INCRBY jobs 1", "RPUSH {q}other job"] in map(sorted, saved(f.old))


def test_the_primary_does_not_load_a_queue_that_it_has_removed(make_mesh):
    f = Failover(make_mesh, *[FILL["list"]] * JOBS, shards=(1, 1), peer_backlog_size="2mb")
    run(f.old, ("RPUSH", "{q}", "unsent"))
    run(f.new, ("DEL", "{q}"))
    logged = f.new.redis.info()["aof_current_size"]
    assert f.heal() == {} and saved(f.old) == [["RPUSH {q} unsent"]]
    assert f.new.redis.info()["aof_current_size"] - logged < len(JOB)


def test_a_write_that_loses_shows_a_conflict_after_a_checkpoint(make_mesh):
    f = Failover(make_mesh, ("MSET", "alice", 100, "bob", 0))
    run(f.old, [("SET", "alice", 70), ("SET", "bob", 30)])
    f.old.ctl("checkpoint")
    run(f.new, ("SET", "alice", 90))
    assert values(f.heal()) == {"alice": b"90", "bob": b"0"}
    assert [sorted(t) for t in saved(f.old)] == [["SET alice 70", "SET bob 30"]] and not files(f.new)


def await_replacement(f):
    f.mesh.heal()
    await_event("it has withdrawn its writes", lambda: "has withdrawn" in f.old.log(), 120, every=0.05)
    for node in f.mesh:
        measure(node, 512 << 20)  # for the digests
    run(f.new, ("SET", "last", 1))
    confirm(f.new, 1)
    await_event("it serves", lambda: try_call(f.old, "GET", "last") == "1", every=0.05)


def drop_wal(node):
    def has_dropped():
        node.ctl("checkpoint")
        return not list(node.directory.glob("wal/*/000000000001.log"))
    await_event("a checkpoint replaces the first segments", has_dropped)


def digests(node, keys):
    return dict(zip(keys, call(node, "DEBUG", "DIGEST-VALUE", *keys)))


def replayed(make_cluster, paths):
    """A standalone node, since a busy primary could lose its lease."""
    node = make_cluster(shards=1, maxmemory=0, node_memory="512mb", enable_debug_command="yes")
    assert replay(node, paths) == []
    return node


# The unsent write to each small key, after the first command has created it.
SMALL = {"string": ("SET K a", "APPEND K b"), "counter": ("SET K 1", "INCR K"), "ttl": ("SADD K a", "PEXPIREAT K 4000000000000"),
         "hash": ("HSET K a 1 b 2", "HDEL K a"), "set": ("SADD K a b", "SREM K a"), "zset": ("ZADD K 1 a 2 b", "ZPOPMIN K"),
         "list": ("RPUSH K a b", "LPOP K"), "stream": ("XADD K 1 f v", "XGROUP CREATE K g 0"), "json": ("JSON.SET K $ [1,2]", "JSON.ARRPOP K"),
         "bloom": ("BF.ADD K a", "BF.ADD K b"), "removed": ("SET K a", "DEL K"), "new": ("PING", "SET K a"),
         # Few pages of these are written, but the node has no room for their DUMP.
         "sparse-bloom": ("BF.INSERT K CAPACITY 2 EXPANSION 2000 ITEMS " + " ".join(map(str, range(4010))), "BF.MADD K b c d"),
         "sparse-cuckoo": ("CF.INSERT K CAPACITY 8000000 ITEMS a b c", "CF.DEL K b"),
         "sparse-cms": ("CMS.INITBYDIM K 1000000 2", "CMS.INCRBY K a 1 b 2"),
         "sparse-topk": ("TOPK.RESERVE K 3 400000 2 0.9", "TOPK.ADD K a b c d " + "e" * 300_000)}
LARGE = {"list": [FILL["list"]] * JOBS, "string": [FILL["string"]] * JOBS, "stream": [FILL["stream"]] * JOBS,
         "json": [("JSON.SET", "{q}", "$", '{"a \\"b\\"":{},"l":[],"s":""}')] + [
             words for i in range(JOBS // 3) for words in (("JSON.SET", "{q}", f'$["a \\"b\\""].m{i}', f'["{JOB}"]'),
                                                           ("JSON.ARRAPPEND", "{q}", "$.l", f'"{JOB}"'), ("JSON.STRAPPEND", "{q}", "$.s", f'"{JOB}"'))]}
UNSENT = {"list": ("LPOP", "{q}", JOBS - 5), "string": ("SETBIT", "{q}", 0, 1), "stream": ("XGROUP", "CREATE", "{q}", "g", 0),
          "json": ("JSON.ARRPOP", "{q}", "$.l")}


@pytest.mark.parametrize("kind", long_or_short(list(LARGE), ["json"]))
def test_writes_that_have_left_the_wal_are_saved_as_values(make_mesh, make_cluster, kind):
    def small(step):
        return [tuple(commands[step].replace(" K", " {q}" + name).split()) for name, commands in SMALL.items()]
    f = Failover(make_mesh, *LARGE[kind], *small(0), ("MSET", "{q}old", 1, "{q}gone", 1), shards=(2, 1), peer_backlog_size="2mb", auto_aof_rewrite_percentage=0,
                 enable_debug_command="yes")
    run(f.old, UNSENT[kind], *small(1), CONFLICT, ("SET", "harmless", "old"))
    drop_wal(f.old)
    run(f.new, ("SET", "conflict", "new"), ("MSET", "{q}old", 2, "{q}later", 2), ("DEL", "{q}gone"))
    written = ["{q}", *("{q}" + name for name in SMALL), "harmless", "conflict"]
    keys = written + ["{q}old", "{q}gone", "{q}later"]
    former, successors = digests(f.old, written), digests(f.new, keys)
    for node, mib in zip((f.new, f.old), (52, 60)):
        measure(node, mib << 20)
    await_replacement(f)
    assert digests(f.old, keys) == digests(f.new, keys) == successors
    assert "unsent_writes" in condition_details(f.old)
    assert [commands for commands in saved(f.old) if commands[0].startswith("DEL") and ":bulkhead:unsent" not in commands[0]] == [["DEL {q}removed"]]
    copy = replayed(make_cluster, files(f.old))
    assert digests(copy, written) == former and call(copy, "DBSIZE") == len(written) - 1


def test_a_transaction_that_is_too_large_for_the_list_is_saved_as_values(make_mesh, make_cluster):
    f = Failover(make_mesh, *[FILL["list"]] * JOBS, shards=(1, 1), peer_backlog_size="2mb", auto_aof_rewrite_percentage=0, enable_debug_command="yes")
    f.old.ctl("checkpoint")
    run(f.old, [("LPOP", "{q}", 180), *[("RPUSH", "{q}", JOB.upper())] * 180, CONFLICT])
    run(f.new, ("SET", "conflict", "new"))
    former, successors = (digests(node, ["{q}", "conflict"]) for node in (f.old, f.new))
    for node in f.mesh:
        measure(node, 64 << 20)
    await_replacement(f)
    assert digests(f.old, list(former)) == digests(f.new, list(former)) == successors
    assert digests(replayed(make_cluster, files(f.old)), list(former)) == former


def test_a_large_stream_is_saved_with_its_groups(make_mesh, make_cluster):
    f = Failover(make_mesh, *[FILL["stream"]] * JOBS, shards=(1, 1), peer_backlog_size="2mb", auto_aof_rewrite_percentage=0)
    run(f.old, [("XGROUP", "CREATE", "{q}", "g", 0), CONFLICT], ("XREADGROUP", "GROUP", "g", "c", "COUNT", 2, "STREAMS", "{q}", ">"))
    drop_wal(f.old)
    run(f.new, ("SET", "conflict", "new"))

    def groups(node):
        return call(node, "XINFO", "GROUPS", "{q}")[0][:8], call(node, "XPENDING", "{q}", "g")
    former = groups(f.old)
    for node, mib in zip((f.new, f.old), (52, 60)):
        measure(node, mib << 20)
    limit = resource.prlimit(f.old.process.pid, resource.RLIMIT_FSIZE)
    resource.prlimit(f.old.process.pid, resource.RLIMIT_FSIZE, (len(JOB), limit[1]))  # only the stream's files are larger
    f.old.allowed_errors += ["cannot save the writes"]
    f.mesh.heal()
    await_event("saving fails", lambda: "cannot save the writes" in f.old.log(), 120, every=0.05)
    partition = re.findall(r"saves the keys of (partition \d+)", f.old.log())[-1]
    assert f"{partition} is merged" not in f.old.log()
    resource.prlimit(f.old.process.pid, resource.RLIMIT_FSIZE, limit)
    await_replacement(f)
    assert groups(replayed(make_cluster, files(f.old))) == former


def pipe(node, paths):
    """Replays as the manual does, and returns the number of errors that the operator is shown."""
    result = subprocess.run(["redis-cli", "-p", str(node.port), "--pipe"], input=b"".join(path.read_bytes() for path in paths),
                            capture_output=True, timeout=120)
    return int(re.search(rb"errors: (\d+)", result.stdout)[1])


ITEMS = [str(i) for i in range(4000)]
# Each takes over 1 MB, and so several files.
IN_PARTS = {"list": [("RPUSH", "K", *[JOB] * 12), ("PEXPIREAT", "K", FAR)], "string": [("SET", "K", JOB * 12)],
            "hash": [("HSET", "K", i, JOB) for i in range(12)], "set": [("SADD", "K", f"{i}{JOB}") for i in range(12)],
            "zset": [("ZADD", "K", i, f"{i}{JOB}") for i in range(12)],
            "stream": [*[("XADD", "K", "*", "job", JOB)] * 12, ("XADD", "K", "*", *ITEMS * 3), ("XGROUP", "CREATE", "K", "g", 0)],
            "json": [("JSON.SET", "K", "$", "[]"), *[("JSON.ARRAPPEND", "K", "$", f'"{JOB}"')] * 12],
            "bloom": [("BF.INSERT", "K", "CAPACITY", 1000000, "ITEMS", *ITEMS)], "cuckoo": [("CF.INSERT", "K", "CAPACITY", 2000000, "ITEMS", *ITEMS)],
            "cms": [("CMS.INITBYDIM", "K", 200000, 2), ("CMS.INCRBY", "K", *(word for item in ITEMS for word in (item, 1)))],
            "topk": [("TOPK.RESERVE", "K", 3, 100000, 2, 0.9), ("TOPK.ADD", "K", *ITEMS)]}


def test_a_replay_that_cannot_finish_keeps_the_key(make_mesh, make_cluster):
    keys = ["{q}" + name for name in IN_PARTS]
    f = Failover(make_mesh, shards=(1, 1), peer_backlog_size="2mb", auto_aof_rewrite_percentage=0, enable_debug_command="yes")
    run(f.old, *(tuple("{q}" + name if word == "K" else word for word in words) for name, commands in IN_PARTS.items() for words in commands))
    drop_wal(f.old)
    run(f.new, ("SET", "{q}string", JOB * 120), *(("SET", key, "live") for key in keys if key != "{q}string"))
    former = digests(f.old, keys)
    for node, mib in zip((f.new, f.old), (52, 60)):
        measure(node, mib << 20)
    await_replacement(f)
    paths = files(f.old)
    node = make_cluster(shards=1, maxmemory=0, maxmemory_policy="noeviction", node_memory="512mb", enable_debug_command="yes")

    def count_kept(paths):
        run(node, *(("SET", key, "live") for key in keys))
        live = digests(node, keys)
        errors = pipe(node, paths)
        now = digests(node, keys)
        assert [key for key in keys if now[key] not in (live[key], former[key])] == []
        assert call(node, "KEYS", "*bulkhead*") == []
        kept = sum(now[key] != former[key] for key in keys)
        assert errors >= kept and (kept > 0 or errors == 0)
        return kept
    run(node, ("CONFIG", "SET", "maxmemory", node.client().info()["used_memory"] + 400_000))
    assert count_kept(paths) == len(keys)
    run(node, ("CONFIG", "SET", "maxmemory", 0))
    middles = [path for path in paths if b"\r\nDEL\r\n" not in path.read_bytes()]  # they neither begin nor end a value
    assert count_kept([path for path in paths if path not in middles]) > 0
    left = set()
    for path in paths:  # the replay could end after each
        pipe(node, [path])
        ttls = {key: call(node, "TTL", key) for key in call(node, "KEYS", "*bulkhead*")}
        assert all(ttl > 0 for ttl in ttls.values())
        left |= set(ttls)
    assert {"{q}list:bulkhead:unsent", "{q}list:bulkhead:unsent:steps", "{q}cms:bulkhead:unsent"} <= left
    assert count_kept(paths) == 0 and call(node, "TTL", "{q}hash") == -1
    *saves, check = paths
    unfinished = set()
    for end in range(1, len(saves)):  # the files from there on are missing
        run(node, ("FLUSHALL",))
        errors = replay(node, [*saves[:end], check])
        begun = {key.partition(":")[0] for key in call(node, "KEYS", "{q}*bulkhead*")}
        assert {key for key in keys if f"{key} in database 0".encode() in b"".join(errors)} == begun and len(errors) == bool(begun)
        unfinished |= begun
    assert {"{q}list", "{q}cms"} <= unfinished

    assert pipe(f.new, paths) == 0
    confirm(f.new, 1)
    assert digests(f.new, keys) == digests(f.old, keys) == former and call(f.new, "PEXPIRETIME", "{q}list") == FAR


def test_the_unwritten_pages_of_a_sketch_need_no_room(make_mesh, make_cluster):
    """The successor's increment gives the sketch two subtotals of its size, of which few pages are written."""
    f = Failover(make_mesh, ("CMS.INITBYDIM", "{q}", 4000000, 2), ("CMS.INCRBY", "{q}", "a", 1), shards=(1, 1), peer_backlog_size="2mb")
    run(f.old, ("CMS.INCRBY", "{q}", "unsent", 2))
    run(f.new, ("CMS.INCRBY", "{q}", "successor", 3))
    for node in f.mesh:
        measure(node, 52 << 20)
    await_replacement(f)
    assert call(f.old, "CMS.QUERY", "{q}", "a", "unsent", "successor") == [1, 0, 3]
    assert call(replayed(make_cluster, files(f.old)), "CMS.QUERY", "{q}", "a", "unsent", "successor") == [1, 2, 0]


@pytest.mark.parametrize("excess", ["values", "names", "transaction"])
def test_writes_that_lose_are_saved_although_the_list_is_full(make_mesh, make_cluster, excess):
    """The merge changes none of these keys, so only the former primary can tell their values."""
    keys = [f"{{{i % 3}}}{i}" + JOB * (excess == "names") for i in range(190)]
    f = Failover(make_mesh, shards=(1, 1), peer_backlog_size="2mb", enable_debug_command="yes")
    writes = [("SET", key, JOB * (excess != "names")) for key in keys]
    run(f.old, *[writes] if excess == "transaction" else writes)
    if excess != "transaction":
        drop_wal(f.old)
    former = digests(f.old, keys)
    run(f.new, *(("SET", key, "new") for key in keys))
    f.mesh.heal()
    await_event("it has the successor's writes", lambda: try_call(f.old, "MGET", *keys) == ["new"] * len(keys), every=0.2)
    restored = digests(replayed(make_cluster, files(f.old)), keys)
    assert sum(restored[key] != former[key] for key in keys) == 0


KEYS = [f"k{i}" for i in range(16)]
BEFORE = ("MSET", *(word for key in KEYS for word in (key, "before")))


def write_too_much(node):
    """The list is full before the first of the keys, so each of their partitions is withdrawn."""
    run(node, [("SET", "filler", "x" * ((16 << 20) - 4000)), *(("SET", key, "unsent" * 1000) for key in KEYS), CONFLICT])


def reject_a_wide_transaction(make_mesh, **options):
    f = Failover(make_mesh, BEFORE, shards=(1, 1), peer_backlog_size="2mb", **options)
    write_too_much(f.old)
    run(f.new, ("SET", "conflict", "new"))
    f.mesh.heal()
    return f


def await_some_replacements(node):
    await_event("some partitions are replaced", lambda: node.log().count("is merged\n") >= 4, every=0.001)


def shows(node):
    """Returns whether each key has the rejected write, without those that cannot be read."""
    def show(key):
        with contextlib.suppress(redis.ConnectionError):
            return read(node, "GETRANGE", key, 0, 5)
    with ThreadPoolExecutor(len(KEYS)) as pool:  # a read waits for a second before it is refused
        return [reply == "unsent" for reply in pool.map(show, KEYS) if reply in ("before", "unsent")]


def watch_withdrawal(node, has_gone=False):
    def has_ended():
        nonlocal has_gone
        found = shows(node)
        assert not (has_gone and any(found)), "a key has the write after another has lost it"
        has_gone |= not all(found)
        return found == [False] * len(KEYS)
    await_event("the transaction is gone", has_ended, every=0.05)


@pytest.mark.parametrize("options", [{}, {"consistency": "causal"}], ids=str)
def test_readers_see_no_part_during_a_withdrawal(make_mesh, options):
    f = reject_a_wide_transaction(make_mesh, **options)
    watch_withdrawal(f.old)
    assert "state sync from" not in f.new.log(), "the primary asks for the withdrawn writes"
    ends = [datetime.fromisoformat(line[:23]) for line in f.old.log().splitlines() if line.endswith("is merged")]
    gaps = sorted((b - a).total_seconds() for a, b in itertools.pairwise(ends))
    assert gaps[len(gaps) // 4] < 0.9, "each partition waits for the WAL's periodic sync"


def test_readers_see_no_part_after_a_restart_during_a_withdrawal(make_mesh):
    f = reject_a_wide_transaction(make_mesh)
    await_some_replacements(f.old)
    f.mesh.partition([f.old], [f.new])
    f.old.crash()
    f.old.start()
    assert True not in shows(f.old)
    f.mesh.heal()
    watch_withdrawal(f.old, has_gone=True)


def test_a_replica_drops_the_writes_that_their_origin_has_withdrawn_slowly(make_mesh):
    """One shard has long finished, and would merge its epochs. The replica would then no longer look late."""
    mesh = make_mesh([2, 2, 2], relayed=True, writers="primary", failover_quorum=1, peer_backlog_size="2mb", auto_aof_rewrite_percentage=0)
    old = primary_of(mesh)
    new, replica = (node for node in mesh if node is not old)
    allow_failover([replica], False)
    keys = old.keys_on(0, 1) + old.keys_on(1, 60)
    run(old, [("SET", key, "before") for key in keys])
    confirm(old, 2)
    mesh.partition([old, replica], [new])
    primary_of([new])
    run(old, [("SET", key, "unsent") for key in keys])
    drop_wal(old)
    for key in keys[1:31]:  # too much for the list
        run(old, *(("SET", each, "x" * (1 << 20)) for each in (keys[0], key)))
        confirm(old, 1)
    run(old, [("SET", key, "unsent" * 1000) for key in keys])
    confirm(old, 1)
    run(new, ("SET", keys[-1], "new"))
    mesh.heal()
    await_event("the first shard has withdrawn",
                lambda: any(int(p) < 128 for p in re.findall(r"partition (\d+) is merged\n", old.log())), every=0.001)
    with stopped(old, "worker", 1):
        time.sleep(3.5)  # the stable watermark lags by 2 s
    assert values(converged(mesh, new)) == {**dict.fromkeys(keys, b"before"), keys[-1]: b"new"}


@pytest.mark.parametrize("restarts", [False, True])
def test_readers_see_no_part_if_another_primary_continues_the_withdrawal(make_mesh, restarts):
    """The first has restored the key that conflicts, so the rest of the transaction conflicts with nothing."""
    mesh = make_mesh([1, 1, 1], relayed=True, writers="primary", failover_quorum=1, peer_backlog_size="2mb")
    old = primary_of(mesh)
    rest = [node for node in mesh if node is not old]
    run(old, BEFORE)
    confirm(old, 2)
    mesh.partition([old], rest)
    new = primary_of(rest)
    third, = set(rest) - {new}
    write_too_much(old)
    run(new, ("SET", "conflict", "new"))
    mesh.heal()
    await_some_replacements(old)
    os.kill(old.pid("gossip", 0), signal.SIGSTOP)
    run(new, ("SET", "conflict", "later"))
    confirm(new, 1)
    new.crash()
    primary_of([third])
    if restarts:
        old.crash()
        old.start()
    else:
        os.kill(old.pid("gossip", 0), signal.SIGCONT)
    watch_withdrawal(old)
    assert call(third, "MGET", *KEYS) == ["before"] * len(KEYS)
    new.start()
