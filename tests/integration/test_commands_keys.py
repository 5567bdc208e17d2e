"""Keys: DEL to TOUCH, RENAME, COPY, MOVE, databases, KEYS, RANDOMKEY, OBJECT, TYPE."""
import threading

import pytest

from servers import await_event, keys_on
from wire import Connection

NO_KEY = "ERR no such key"
SYNTAX = "ERR syntax error"
NO_DB = "ERR DB index is out of range"


# ---- counting and removing -----------------------------------------------------------------------


def test_del_unlink_exists_touch_count(wire):
    names = [f"k{i}" for i in range(40)]
    for command in ("DEL", "UNLINK"):
        wire("MSET", *[w for n in names for w in (n, "v")])
        assert wire("EXISTS", *names) == 40
        assert wire("EXISTS", "k1", "k1", "none") == 2
        assert wire("TOUCH", *names, "none") == 40
        assert wire("TOUCH", "k1", "k1") == 2
        assert wire(command, "none") == 0
        assert wire(command, "k1", "none", "k1") == 1
        assert wire(command, *names) == 39
        assert wire("DBSIZE") == 0


def test_type(wire):
    wire("SET", "k", "v")
    assert wire("TYPE", "k") == "string"
    assert wire("TYPE", "none") == "none"


# ---- RENAME, COPY --------------------------------------------------------------------------------


def test_rename(wire):
    wire("SET", "{t}a", "1", "EX", 100)
    wire("SET", "{t}b", "2")
    assert wire("RENAME", "{t}a", "{t}b") == "OK"
    assert wire("MGET", "{t}a", "{t}b") == [None, b"1"]
    assert wire("TTL", "{t}b") in range(40, 101)
    wire("SET", "{t}c", "3")
    wire("RENAME", "{t}c", "{t}b")
    assert wire("TTL", "{t}b") == -1
    assert wire("RENAME", "{t}b", "{t}b") == "OK"
    assert wire("GET", "{t}b") == b"3"
    assert wire.error("RENAME", "{t}none", "{t}b") == NO_KEY
    assert wire.error("RENAME", "{t}none", "{t}none") == NO_KEY
    assert wire.error("RENAMENX", "{t}none", "{t}b") == NO_KEY
    wire("SET", "{t}a", "1")
    assert wire("RENAMENX", "{t}a", "{t}b") == 0
    assert wire("RENAMENX", "{t}a", "{t}a") == 0
    assert wire("RENAMENX", "{t}a", "{t}new") == 1
    assert wire("MGET", "{t}a", "{t}new") == [None, b"1"]


def test_copy(wire):
    wire("SET", "{t}a", "1", "EX", 100)
    assert wire("COPY", "{t}a", "{t}b") == 1
    assert wire("MGET", "{t}a", "{t}b") == [b"1", b"1"]
    assert wire("TTL", "{t}b") in range(40, 101)
    wire("INCR", "{t}a")
    assert wire("GET", "{t}b") == b"1"
    assert wire("COPY", "{t}a", "{t}b") == 0
    assert wire("COPY", "{t}a", "{t}b", "REPLACE") == 1
    assert wire("GET", "{t}b") == b"2"
    assert wire("COPY", "{t}none", "{t}b", "REPLACE") == 0
    assert wire("COPY", "{t}a", "{t}a", "DB", 3) == 1
    assert wire("COPY", "{t}a", "{t}b", "DB", 3, "REPLACE") == 1
    wire("SELECT", 3)
    assert wire("MGET", "{t}a", "{t}b") == [b"2", b"2"]
    assert wire.error("COPY", "{t}a", "{t}a") == "ERR source and destination objects are the same"
    assert wire.error("COPY", "{t}a", "{t}b", "DB", 16) == NO_DB
    assert wire.error("COPY", "{t}a", "{t}b", "DB") == SYNTAX
    assert wire.error("COPY", "{t}a", "{t}b", "WHAT") == SYNTAX


def test_long_values_are_renamed_and_copied(wire):
    for n in (100, 5000, 70000, 300000):
        value = bytes(i * n % 251 for i in range(n))
        wire("SET", "{t}a", value)
        assert wire("COPY", "{t}a", "{t}copy", "REPLACE") == 1
        wire("APPEND", "{t}a", "!")
        assert wire("GET", "{t}copy") == value
        wire("RENAME", "{t}a", "{t}b")
        assert wire("GET", "{t}b") == value + b"!"


# ---- databases -----------------------------------------------------------------------------------


def test_databases_are_apart(wire):
    for db in range(16):
        wire("SELECT", db)
        wire("SET", "k", db)
        wire("SET", f"only{db}", "x")
    for db in range(16):
        wire("SELECT", db)
        assert wire("GET", "k") == b"%d" % db
        assert wire("DBSIZE") == 2
        assert sorted(wire("KEYS", "*")) == sorted([b"k", b"only%d" % db])
    for bad in ("16", "-1"):
        assert wire.error("SELECT", bad) == NO_DB
    assert wire.error("SELECT", "x") == "ERR value is not an integer or out of range"
    assert wire("GET", "k") == b"15"
    wire("FLUSHDB")
    assert wire("DBSIZE") == 0
    wire("SELECT", 3)
    assert wire("GET", "k") == b"3"
    wire("FLUSHALL")
    assert wire("DBSIZE") == 0


def test_move(wire):
    wire("SET", "k", "v", "EX", 100)
    assert wire("MOVE", "k", 5) == 1
    assert wire("EXISTS", "k") == 0
    assert wire("MOVE", "k", 5) == 0
    wire("SET", "k", "other")
    assert wire("MOVE", "k", 5) == 0
    assert wire("GET", "k") == b"other"
    assert wire.error("MOVE", "k", 0) == "ERR source and destination objects are the same"
    assert wire.error("MOVE", "k", 16) == NO_DB
    assert wire.error("MOVE", "k", "x") == "ERR value is not an integer or out of range"
    wire("SELECT", 5)
    assert wire("GET", "k") == b"v"
    assert wire("TTL", "k") in range(40, 101)


def test_swapdb(server):
    wire, other = server.wire(), server.wire()
    wire("MSET", *[w for i in range(50) for w in (f"k{i}", "zero")])
    wire("SET", "ttl", "x", "EX", 1000)
    other("SELECT", 1)
    other("MSET", *[w for i in range(30) for w in (f"k{i}", "one")])
    assert wire("SWAPDB", 0, 1) == "OK"
    # Connections keep their number and see what is under it now.
    assert (wire("DBSIZE"), other("DBSIZE")) == (30, 51)
    assert (wire("GET", "k7"), other("GET", "k7")) == (b"one", b"zero")
    assert other("TTL", "ttl") > 940
    assert wire("SWAPDB", 0, 0) == "OK"
    assert wire("SWAPDB", 1, 0) == "OK"
    assert wire("DBSIZE") == 51
    assert wire("SWAPDB", 7, 9) == "OK"
    assert wire.error("SWAPDB", 0, 16) == NO_DB
    assert wire.error("SWAPDB", "a", 1) == "ERR invalid first DB index"
    assert wire.error("SWAPDB", 1, "a") == "ERR invalid second DB index"


def test_swapdb_is_seen_everywhere_at_once(big_node):
    """MGET over all shards while databases change places: never a mixture."""
    setup = big_node.wire()
    names = [keys_on(s, 4, 1)[0] for s in range(4)]
    for db in (0, 1):
        setup("SELECT", db)
        setup("MSET", *[w for n in names for w in (n, db)])
    stop, seen = threading.Event(), set()

    def watch(wire):
        while not stop.is_set():
            seen.add(tuple(wire("MGET", *names)))

    wires = [w for [w] in big_node.wires_by_proxy()]
    threads = [threading.Thread(target=watch, args=(w,)) for w in wires]
    for t in threads:
        t.start()
    for _ in range(300):
        setup("SWAPDB", 0, 1)
    await_event("both are seen", lambda: setup("SWAPDB", 0, 1) and len(seen) > 1)
    stop.set()
    for t in threads:
        t.join()
    assert seen == {(b"0",) * 4, (b"1",) * 4}


def test_flush_modes(wire):
    for words in (("FLUSHALL",), ("FLUSHALL", "SYNC"), ("FLUSHALL", "ASYNC"), ("FLUSHDB",),
                  ("FLUSHDB", "async"), ("FLUSHDB", "sync")):
        wire("MSET", *[w for i in range(300) for w in (f"k{i}", "v" * i)])
        wire("SET", "ttl", "v", "EX", 100)
        assert wire(*words) == "OK"
        assert wire("DBSIZE") == 0
        assert wire("EXISTS", "k1", "ttl") == 0
        assert wire("KEYS", "*") == []
        assert wire("RANDOMKEY") is None
    assert wire.error("FLUSHALL", "x") == SYNTAX
    assert wire.error("FLUSHDB", "sync", "async") == SYNTAX


def test_flushed_memory_comes_back(node):
    wire = node.wire()

    def dataset():
        return int(node.info("memory", wire)["used_memory_dataset"])

    await_event("earlier tests' keys are freed", lambda: dataset() < 2_000_000)
    for i in range(20):
        wire("MSET", *[w for j in range(500) for w in (f"k{i}:{j}", "v" * 1000)])
    await_event("the data are counted", lambda: dataset() > 10_000_000)
    wire("FLUSHALL", "ASYNC")
    await_event("the memory is free again", lambda: dataset() < 2_000_000)


# ---- looking -------------------------------------------------------------------------------------


def test_keys_and_randomkey(wire):
    names = [f"user:{i}" for i in range(100)] + [f"item:{i}" for i in range(50)]
    wire("MSET", *[w for n in names for w in (n, "v")])
    assert sorted(wire("KEYS", "*")) == sorted(n.encode() for n in names)
    assert sorted(wire("KEYS", "user:?")) == [b"user:%d" % i for i in range(10)]
    assert len(wire("KEYS", "item:*")) == 50
    assert wire("KEYS", "none*") == []
    assert wire("KEYS", "item:17") == [b"item:17"]
    assert sorted(wire("KEYS", "item:[12]")) == [b"item:1", b"item:2"]
    assert wire("KEYS", "user:9[^0-8]") == [b"user:99"]
    assert wire("KEYS", "us\\er:1") == [b"user:1"]
    random = [wire("RANDOMKEY") for _ in range(400)]
    assert set(random) <= {n.encode() for n in names}
    assert len(set(random)) > 75, "RANDOMKEY returns few keys"


def test_randomkey_finds_keys_on_any_shard(big_node):
    wire = big_node.wire()
    assert wire("RANDOMKEY") is None
    for shard in range(4):
        key = keys_on(shard, 4, 1)[0]
        wire("SET", key, "v")
        assert wire("RANDOMKEY") == key.encode()
        wire("DEL", key)
    pairs = [keys_on(s, 4, 20 if s == 0 else 5) for s in range(4)]
    wire("MSET", *[w for names in pairs for n in names for w in (n, "v")])
    seen = {wire("RANDOMKEY").decode() for _ in range(600)}
    assert all(seen & set(names) for names in pairs)


def test_object(wire):
    wire("SET", "k", "v")
    assert wire("OBJECT", "ENCODING", "none") is None
    assert wire("OBJECT", "REFCOUNT", "k") == 1
    assert wire("OBJECT", "IDLETIME", "k") < 60
    assert wire("OBJECT", "IDLETIME", "none") is None
    assert "LFU" in wire.error("OBJECT", "FREQ", "k")
    assert wire("OBJECT", "FREQ", "none") is None
    assert len(wire("OBJECT", "HELP")) > 5
    assert wire.error("OBJECT", "WHAT", "k") == "ERR unknown subcommand 'WHAT'. Try OBJECT HELP."
    assert wire.error("OBJECT", "ENCODING") == \
        "ERR wrong number of arguments for 'object|encoding' command"


def test_idle_time_and_frequency(server):
    wire = server.wire()
    wire("SET", "k", "v")
    wire("RESTORE", "idle", 0, wire("DUMP", "k"), "IDLETIME", 1000)
    assert 1000 <= wire("OBJECT", "IDLETIME", "idle") <= 1060
    wire("TYPE", "idle")
    assert wire("OBJECT", "IDLETIME", "idle") >= 1000
    # A proxy that reads the value itself tells the owner of one read in several.
    await_event("reads refresh the idle time", lambda: (
        wire("GET", "idle"), wire("OBJECT", "IDLETIME", "idle") < 60)[1])
    here, there = keys_on(0, 4, 1)[0], keys_on(3, 4, 1)[0]
    wire("SET", here, "v")
    wire("RESTORE", there, 0, wire("DUMP", "k"), "IDLETIME", 1000)
    wire("EVAL", "for i = 1, 100 do redis.call('GET', KEYS[2]) end", 2, here, there)
    assert wire("OBJECT", "IDLETIME", there) < 60
    server.config_set("maxmemory-policy", "allkeys-lfu", wire)
    server.config_set("lfu-decay-time", 0, wire)
    wire("RESTORE", "freq", 0, wire("DUMP", "k"), "FREQ", 200)
    assert wire("OBJECT", "FREQ", "freq") == 200
    assert "LFU" in wire.error("OBJECT", "IDLETIME", "freq")
    wire("SET", "new", "v")
    first = wire("OBJECT", "FREQ", "new")
    for _ in range(200):
        wire("GET", "new")
    # Reads are counted by chance, and a proxy reports only a sample of those it answers itself.
    await_event("the use counter has grown", lambda: (
        wire("GET", "new"), wire("OBJECT", "FREQ", "new") > first)[1])


def test_touch_refreshes_idle_time(wire):
    wire("SET", "k", "v")
    wire("RESTORE", "idle", 0, wire("DUMP", "k"), "IDLETIME", 500)
    assert wire("TOUCH", "idle") == 1
    assert wire("OBJECT", "IDLETIME", "idle") < 60


# ---- many keys -----------------------------------------------------------------------------------


@pytest.mark.parametrize("count", [20000])
def test_many_keys_grow_and_shrink(wire, count):
    """Tables grow and shrink while everything stays findable."""
    for begin in range(0, count, 1000):
        wire("MSET", *[w for i in range(begin, begin + 1000) for w in (f"key:{i}", i)])
    assert wire("DBSIZE") == count
    for begin in range(0, count, 1000):
        assert wire("MGET", *[f"key:{i}" for i in range(begin, begin + 1000)]) == \
            [b"%d" % i for i in range(begin, begin + 1000)]
    for begin in range(0, count, 1000):
        assert wire("DEL", *[f"key:{i}" for i in range(begin, begin + 1000) if i % 10]) == 900
    assert sorted(wire("KEYS", "*")) == sorted(b"key:%d" % i for i in range(0, count, 10))
    assert wire("DBSIZE") == count // 10


def test_counters_of_many_clients_add_up(server):
    """Nothing is lost and nothing happens twice when clients meet at the same keys."""
    clients, rounds, names = 8, 250, [f"n{i}" for i in range(5)]

    def work(failures):
        try:
            wire = Connection(server.port)
            for _ in range(rounds):
                wire.pipeline([("INCR", n) for n in names] + [("APPEND", "log", "x")])
            wire.close()
        except Exception as e:  # pylint: disable=broad-except
            failures.append(e)

    failures = []
    threads = [threading.Thread(target=work, args=(failures,)) for _ in range(clients)]
    for t in threads:
        t.start()
    for t in threads:
        t.join()
    assert not failures
    wire = server.wire()
    assert wire("MGET", *names) == [b"%d" % (clients * rounds)] * len(names)
    assert wire("STRLEN", "log") == clients * rounds
