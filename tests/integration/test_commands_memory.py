"""maxmemory with each policy: what is evicted, that memory stays under the limit, and that a server which
may not evict says so and goes on serving."""
import functools
import os
import random
import signal

import pytest

from servers import MIB, await_event, keys_on, mapped_kib
from wire import ReplyError

OOM = "OOM command not allowed when used memory > 'maxmemory'."
POLICIES = ["allkeys-lru", "allkeys-lfu", "allkeys-random", "volatile-lru", "volatile-lfu",
            "volatile-random", "volatile-ttl"]
VALUE = 4000


@functools.cache
def noise(size):
    """A value that does not compress."""
    return random.Random(size).randbytes(size)


def used(server, wire):
    """What is counted against maxmemory, by Redis' own formula: in Bulkhead the blocks of the shards' data."""
    info = server.info("memory", wire)
    return int(info["used_memory"]) - int(info["mem_not_counted_for_evict"])


def is_within(server, wire, limit):
    """Redis evicts before it runs INFO, whose own allocations can then exceed the limit every time."""
    return used(server, wire) <= limit + (1024 if server.is_redis else 0)


def dataset(server, wire):
    return int(server.info("memory", wire)["used_memory_dataset"])


def limit_to(server, wire, policy, megabytes):
    """Room for so many MB more than what an empty server uses."""
    await_event("earlier tests' keys are freed", lambda: dataset(server, wire) < MIB)
    server.config_set("maxmemory-policy", policy, wire)
    limit = used(server, wire) + megabytes * MIB
    server.config_set("maxmemory", str(limit), wire)
    return limit


def fill(wire, count, prefix="k", ttl=None, size=VALUE):
    """`count` keys one after the other; the replies that were errors."""
    value = noise(size)
    errors = []
    for begin in range(0, count, 500):
        replies = wire.pipeline([("SET", f"{prefix}:{i}", value, *(("EX", ttl) if ttl else ()))
                                 for i in range(begin, min(count, begin + 500))])
        errors += [r for r in replies if r != "OK"]
    return errors


@pytest.mark.parametrize("policy", POLICIES)
def test_evicting_policies(server, policy):
    """Three times more is written than there is room for: all writes succeed, old keys go, and memory
    never goes far above the limit."""
    wire = server.wire()
    limit = limit_to(server, wire, policy, 8)
    peak = 0
    for i in range(12):
        errors = fill(wire, 500, prefix=f"r{i}", ttl=10000)
        assert not errors, errors[:3]
        peak = max(peak, used(server, wire))
    assert peak < limit + 2 * MIB
    await_event("memory is under the limit", lambda: is_within(server, wire, limit))
    # The next tick may find the last write one too many, and keys go between any two looks.
    await_event("each key is there or counted as evicted",
                lambda: int(server.info("stats", wire)["evicted_keys"]) + wire("DBSIZE") == 6000)
    left = wire("DBSIZE")
    assert 1000 < left < 2400, f"{left} keys fit into the limit"


@pytest.mark.parametrize("policy", [p for p in POLICIES if p.startswith("volatile")])
def test_volatile_policies_spare_keys_without_expiry(server, policy):
    wire = server.wire()
    limit_to(server, wire, policy, 8)
    assert not fill(wire, 1000, prefix="stays")
    assert not fill(wire, 2500, prefix="goes", ttl=10000)
    assert wire("EXISTS", *[f"stays:{i}" for i in range(1000)]) == 1000
    # When nothing is left that may go, writes fail, and reads do not.
    errors = fill(wire, 2500, prefix="more")
    assert errors and all(e == ReplyError(OOM) for e in errors)
    assert wire("EXISTS", *[f"stays:{i}" for i in range(1000)]) == 1000
    assert wire("GET", "stays:1") == noise(VALUE)


def test_volatile_ttl_takes_the_nearest_first(server):
    wire = server.wire()
    server.config_set("maxmemory-samples", "10", wire)
    limit_to(server, wire, "volatile-ttl", 12)
    assert not fill(wire, 1000, prefix="soon", ttl=5000)
    assert not fill(wire, 1000, prefix="late", ttl=500000)
    assert not fill(wire, 1300, prefix="more", ttl=400000)
    soon = wire("EXISTS", *[f"soon:{i}" for i in range(1000)])
    late = wire("EXISTS", *[f"late:{i}" for i in range(1000)])
    assert int(server.info("stats", wire)["evicted_keys"]) > 100
    assert late > soon and late >= 970, f"{soon} soon, {late} late"


@pytest.mark.parametrize("policy, hot, cold", [("allkeys-lru", ("IDLETIME", 0), ("IDLETIME", 90000)),
                                               ("volatile-lru", ("IDLETIME", 0), ("IDLETIME", 90000)),
                                               ("allkeys-lfu", ("FREQ", 250), ("FREQ", 0)),
                                               ("volatile-lfu", ("FREQ", 250), ("FREQ", 0))])
def test_used_keys_stay(server, policy, hot, cold):
    """Keys that were used lately, or much, outlive those that were not."""
    wire = server.wire()
    server.config_set("maxmemory-samples", "10", wire)
    limit_to(server, wire, policy, 13)
    wire("SET", "pattern", noise(VALUE))
    payload = wire("DUMP", "pattern")
    for name, how in (("hot", hot), ("cold", cold)):
        replies = wire.pipeline([("RESTORE", f"{name}:{i}", 10000000, payload, *how)
                                 for i in range(1000)])
        assert replies == ["OK"] * 1000
    rounds = 0
    while int(server.info("stats", wire)["evicted_keys"]) < 400:
        assert not fill(wire, 100, prefix=f"more{rounds}", ttl=100000)
        rounds += 1
        assert rounds < 40, "nothing is evicted"
    left = {name: wire("EXISTS", *[f"{name}:{i}" for i in range(1000)]) for name in ("hot", "cold")}
    assert left["hot"] >= 970 and left["cold"] < 800, left


@pytest.mark.parametrize("length", [10, 300, 2047, 2048])
def test_every_read_counts_for_lru(server, length):
    wire = server.wire()
    server.config_set("maxmemory-policy", "allkeys-lru", wire)
    wire("SET", "clock", "v")
    payload = wire("DUMP", "clock")
    keys = [str(i).ljust(length, "k") for i in range(40)]
    for key in keys + ["unread"]:
        wire("RESTORE", key, 0, payload, "IDLETIME", 30)
    for key in keys:
        assert wire("GET", key) == b"v"
    await_event("all reads are counted", lambda: all(
        wire("OBJECT", "IDLETIME", key) < wire("OBJECT", "IDLETIME", "unread") - 15 for key in keys))


@pytest.mark.parametrize("length", [10, 300, 2047, 2048])
def test_every_read_counts_for_lfu(server, length):
    wire = server.wire()
    for name, value in (("maxmemory-policy", "allkeys-lfu"), ("lfu-log-factor", 0), ("lfu-decay-time", 0)):
        server.config_set(name, value, wire)
    key = "k" * length
    wire("SET", key, "v")
    before = wire("OBJECT", "FREQ", key)
    for _ in range(50):
        assert wire("GET", key) == b"v"
    await_event("all reads are counted", lambda: wire("OBJECT", "FREQ", key) == before + 50)


def test_noeviction(server):
    wire = server.wire()
    limit_to(server, wire, "noeviction", 6)
    errors = fill(wire, 4000)
    assert errors and all(e == ReplyError(OOM) for e in errors)
    assert int(server.info("stats", wire)["evicted_keys"]) == 0
    size = wire("DBSIZE")
    assert size == 4000 - len(errors)
    # The proxies, who answer for commands over several shards, learn of it a moment later.
    await_event("MSET is refused", lambda: wire.any("MSET", "a", "1", "b", "2") == ReplyError(OOM))
    # Everything that needs no memory goes on, everything that may need it is refused.
    for words in (("SET", "k:1", "x"), ("APPEND", "k:1", "x"), ("INCR", "n"), ("MSET", "a", "1", "b", "2"),
                  ("SETRANGE", "k:1", 0, "x"), ("GETSET", "k:1", "x"), ("SETNX", "x", "y"),
                  ("RESTORE", "x", 0, "y"), ("COPY", "{t}", "a{t}"), ("INCRBYFLOAT", "n", "1"),
                  ("MSETNX", "{t}a", "1"), ("SETEX", "k", 1, "v")):
        assert wire.error(*words) == OOM, words
    for words in (("GET", "k:1"), ("MGET", "k:1", "k:2", "k:3"), ("EXISTS", "k:1"), ("STRLEN", "k:1"),
                  ("EXPIRE", "k:1", 1000), ("PERSIST", "k:1"), ("TTL", "k:1"), ("DBSIZE",), ("PING",),
                  ("RANDOMKEY",), ("OBJECT", "ENCODING", "k:1"), ("GETDEL", "k:3"), ("DEL", "k:4", "k:5"),
                  ("SCAN", 0), ("TYPE", "k:1"), ("CONFIG", "GET", "maxmemory"), ("INFO",), ("TOUCH", "k:1")):
        wire(*words)
    wire("DEL", *[f"k:{i}" for i in range(1000)])
    assert await_event("writes work again", lambda: wire.any("SET", "k:1", "x") == "OK")


def test_a_limit_below_everything(server):
    """What is refused has not been called."""
    wire = server.wire()
    server.config_set("maxmemory", "1", wire)
    wire("CONFIG", "RESETSTAT")
    for i in range(20):
        assert wire.error("SET", f"k:{i}", "v") == OOM
    counters = server.info("commandstats", wire)["cmdstat_set"]
    assert "calls=0," in counters and "rejected_calls=20,failed_calls=0" in counters


def test_a_raised_limit_and_a_new_policy_count_at_once(server):
    wire = server.wire()
    limit = limit_to(server, wire, "noeviction", 4)
    assert fill(wire, 3000)
    wire("CONFIG", "SET", "maxmemory", limit + 100 * MIB)
    assert not fill(wire, 1000, prefix="more")
    wire("CONFIG", "SET", "maxmemory", limit)
    assert wire.error("SET", "x", "y") == OOM
    wire("CONFIG", "SET", "maxmemory-policy", "allkeys-random")
    assert await_event("eviction begins", lambda: wire.any("SET", "x", "y") == "OK")
    await_event("memory is under the limit", lambda: is_within(server, wire, limit))


def test_what_counts_is_what_info_says(node):
    """used_memory less what is not counted for evict is the data, on a node that is full of it."""
    wire = node.wire()
    limit_to(node, wire, "noeviction", 8)
    assert fill(wire, 4000)

    def is_true():
        info = node.info("memory", wire)
        return int(info["used_memory"]) - int(info["mem_not_counted_for_evict"]) == \
            int(info["used_memory_dataset"])
    await_event("the figures fit each other", is_true)
    assert dataset(node, wire) <= int(node.info("memory", wire)["maxmemory"]) + node.shards * 8192


def test_no_limit(server):
    wire = server.wire()
    server.config_set("maxmemory", "0", wire)
    assert not fill(wire, 3000)
    assert int(server.info("stats", wire)["evicted_keys"]) == 0


def tag_on(shard):
    return "{" + keys_on(shard, 4, 1)[0] + "}"


def remaining(wire, prefix, count):
    return wire("EXISTS", *[f"{prefix}:{i}" for i in range(count)])


def test_one_shard_may_use_all_memory(big_node):
    """Then every shard rejects writes, until a deletion on any shard makes room."""
    wire = big_node.wire()
    limit = limit_to(big_node, wire, "noeviction", 8)
    assert set(map(str, fill(wire, 2500, prefix=tag_on(0)))) == {str(ReplyError(OOM))}
    assert limit < dataset(big_node, wire) < limit + 4 * VALUE
    others = [tag_on(1), tag_on(2)]
    script = "return redis.call('SET', KEYS[2], 'v')"
    for key in others:
        assert wire.error("SET", key, "v") == OOM
    assert wire.error("MSET", others[0], "v", others[1], "v") == OOM
    assert wire.error("EVAL", script, 2, *others).startswith(OOM)
    assert wire("EXISTS", *others) == 0
    assert wire("DEL", *[f"{tag_on(0)}:{i}" for i in range(100)]) == 100
    assert wire("MSET", others[0], "v", others[1], "v") == "OK"
    assert wire("EVAL", script, 2, *others) == "OK"


def test_a_large_key_stays_while_there_is_room(server):
    wire = server.wire()
    limit_to(server, wire, "allkeys-lru", 16)
    for i in range(20):
        assert wire("RPUSH", "queue", *[noise(VALUE)] * 100) == 100 * (i + 1)
    assert server.info("stats", wire)["evicted_keys"] == "0"


def restore_cold(wire, prefix, count, policy):
    wire("SET", "pattern", noise(VALUE))
    payload = wire("DUMP", "pattern")
    wire("DEL", "pattern")
    how = ("FREQ", 0) if policy.endswith("lfu") else ("IDLETIME", 90000)
    assert wire.pipeline([("RESTORE", f"{prefix}:{i}", 1000000, payload, *how)
                          for i in range(count)]) == ["OK"] * count


@pytest.mark.parametrize("policy", POLICIES)
def test_an_idle_shard_gives_up_its_cold_keys(big_node, policy):
    wire = big_node.wire()
    limit = limit_to(big_node, wire, policy, 8)
    restore_cold(wire, tag_on(0), 1800, policy)
    assert not fill(wire, 1200, prefix=tag_on(3), ttl=100000)
    await_event("memory is under the limit", lambda: used(big_node, wire) <= limit)
    assert used(big_node, wire) > limit - 16 * VALUE
    assert remaining(wire, tag_on(0), 1800) < 1500
    if policy.endswith("random"):
        assert 500 < remaining(wire, tag_on(3), 1200) < 1200
    else:
        assert remaining(wire, tag_on(3), 1200) == 1200


def test_a_lower_limit_evicts_the_cold_shard(big_node):
    wire = big_node.wire()
    limit = limit_to(big_node, wire, "allkeys-lru", 16) - 11 * MIB
    restore_cold(wire, tag_on(0), 1500, "allkeys-lru")
    assert not fill(wire, 1000, prefix=tag_on(3))
    wire("CONFIG", "SET", "maxmemory", limit)
    await_event("memory is under the limit", lambda: used(big_node, wire) <= limit)
    assert remaining(wire, tag_on(3), 1000) == 1000


def test_a_pipelined_write_sees_the_memory_freed_before_it(big_node):
    wire = big_node.wire()
    limit_to(big_node, wire, "noeviction", 8)
    for _ in range(10):
        wire("SETRANGE", tag_on(0), 12 * MIB, "v")
        assert wire.pipeline([("DEL", tag_on(0)), ("SET", tag_on(1), "v")]) == [1, "OK"]


def test_nothing_is_evicted_for_a_stopped_worker_that_alone_fills_the_memory(start):
    node = start("four_shards", worker_stall_ms=120000)
    wire = node.wire()
    limit = limit_to(node, wire, "allkeys-lru", 16) - 12 * MIB
    restore_cold(wire, tag_on(0), 2000, "allkeys-lru")
    assert not fill(wire, 10, prefix=tag_on(3))
    stopped = node.pids()["worker", 0]
    os.kill(stopped, signal.SIGSTOP)
    try:
        node.wire().send("CONFIG", "SET", "maxmemory", limit)  # its reply waits for the worker
        await_event("writes are refused", lambda: wire.any("SET", tag_on(3), "v") != "OK")
        assert remaining(wire, tag_on(3), 10) == 10
    finally:
        os.kill(stopped, signal.SIGCONT)


def test_eviction_passes_over_a_stopped_worker(start):
    node = start("four_shards", worker_stall_ms=120000)
    wire = node.wire()
    limit = limit_to(node, wire, "allkeys-lru", 8)
    restore_cold(wire, tag_on(0), 1500, "allkeys-lru")
    stopped = node.pids()["worker", 0]
    os.kill(stopped, signal.SIGSTOP)
    try:
        assert not fill(wire, 1000, prefix=tag_on(3))
        await_event("memory is under the limit", lambda: used(node, wire) <= limit)
    finally:
        os.kill(stopped, signal.SIGCONT)
    assert remaining(wire, tag_on(0), 1500) == 1500
    assert not fill(wire, 500, prefix=tag_on(3) + "more")
    await_event("the resumed worker evicts", lambda: remaining(wire, tag_on(0), 1500) < 1100)


def test_eviction_of_many_sizes(server):
    """Blocks of all classes come and go; the books stay right."""
    wire = server.wire()
    limit = limit_to(server, wire, "allkeys-lru", 16)
    rng = random.Random(4)
    for _ in range(40):
        sizes = [int(2 ** rng.uniform(0, 17)) for _ in range(60)]
        replies = wire.pipeline([("SET", f"k{rng.randrange(3000)}", noise(n)) for n in sizes])
        assert replies == ["OK"] * 60
    await_event("memory is under the limit", lambda: used(server, wire) <= limit * 1.05)
    wire("FLUSHALL")
    await_event("everything is free again", lambda: dataset(server, wire) < MIB)


def test_rings_at_rest_take_no_memory(node):
    """Megabytes have gone through the rings between proxy and workers, and so all of their pages are there; a
    moment later they are not."""
    wire = node.wire()
    assert wire.pipeline([("SET", i, "v" * 100) for i in range(30000)]) == ["OK"] * 30000
    await_event("the rings are given back", lambda: mapped_kib(node, "bulkhead-replies") < 256)
    assert wire.pipeline([("GETSET", i, "w") for i in range(30000)]) == [b"v" * 100] * 30000


@pytest.mark.parametrize("form", ["command", "transaction", "script"])
def test_keys_that_a_coordinator_reads_count_as_used(big_node, form):
    """Otherwise sets that are only ever intersected would be the first to be evicted."""
    wire, names = big_node.wire(), [keys_on(shard, 4, 1)[0] for shard in range(4)]
    big_node.config_set("maxmemory-policy", "allkeys-lfu", wire)
    big_node.config_set("lfu-log-factor", 0, wire)
    for name in names:
        wire("SADD", name, "member")
    commands = {"command": [("SINTER", *names)], "transaction": [("MULTI",), ("SINTER", *names), ("EXEC",)],
                "script": [("EVAL", "return redis.call('SINTER', unpack(KEYS))", 4, *names)]}[form]
    wire.pipeline(commands * 20)
    await_event("all have been used", lambda: min(wire("OBJECT", "FREQ", name) for name in names) >= 20)


@pytest.mark.parametrize("policy", ["allkeys-lrm", "volatile-lrm"])
def test_lrm_evicts_what_was_only_read(start, policy):
    node = start("four_shards", maxmemory_samples=10)
    wire = node.wire()
    limit_to(node, wire, policy, 13)
    wire("SET", "pattern", noise(VALUE))
    payload = wire("DUMP", "pattern")
    names = {kind: [f"{kind}:{i}" for i in range(1000)] for kind in ("read", "written")}
    wire.pipeline([("RESTORE", name, 10000000, payload, "IDLETIME", 90000) for name in names["read"] + names["written"]])
    wire.pipeline([("SETRANGE", name, 0, "w") for name in names["written"]])
    wire.pipeline([(command, name) for name in names["read"] for command in ("GET", "TOUCH")])
    assert wire("OBJECT", "IDLETIME", "read:0") >= 90000 > wire("OBJECT", "IDLETIME", "written:0")
    rounds = 0
    while int(node.info("stats", wire)["evicted_keys"]) < 400:
        assert not fill(wire, 100, prefix=f"more{rounds}", ttl=100000)
        rounds += 1
        assert rounds < 40, "nothing is evicted"
    assert wire("EXISTS", *names["written"]) >= 970 and wire("EXISTS", *names["read"]) < 800
