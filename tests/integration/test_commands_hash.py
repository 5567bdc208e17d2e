"""Hashes beyond what reply_cases.py can say: big ones, random fields, scans, payloads of all versions, and
fields that expire, which the reference does not have: by the documentation of Redis 7.4."""
import struct

import pytest

import rdb
from servers import await_event


def fill(wire, key, count, value=b"v"):
    """Fields f0, f1, … in pieces."""
    for at in range(0, count, 500):
        words = [w for i in range(at, min(at + 500, count)) for w in (b"f%d" % i, value)]
        wire("HSET", key, *words)


def pairs(flat):
    return dict(zip(flat[::2], flat[1::2]))


# ---- big hashes, random fields, scans ------------------------------------------------------------


def test_a_big_hash(node):
    wire = node.wire()
    fill(wire, "h", 5000)
    assert wire("HLEN", "h") == 5000 and wire("OBJECT", "ENCODING", "h") == b"hashtable"
    everything = {b"f%d" % i: b"v" for i in range(5000)}
    assert pairs(wire("HGETALL", "h")) == everything
    assert set(wire("HKEYS", "h")) == set(everything) and wire("HVALS", "h") == [b"v"] * 5000
    assert wire("HMGET", "h", "f4999", "x", "f0") == [b"v", None, b"v"]
    assert wire("MEMORY", "USAGE", "h") < 5000 * 100
    fields = [b"f%d" % i for i in range(5000)]
    for at in range(0, 5000, 1000):
        assert wire("HDEL", "h", *fields[at:at + 1000]) == 1000
    assert wire("EXISTS", "h") == 0


@pytest.mark.parametrize("count", [5, 1000])
def test_random_fields(node, count):
    wire, resp3 = node.wire(), node.wire(resp=3)
    fill(wire, "h", count)
    wire("HSET", "h", "f0", "special")
    everything = set(wire("HKEYS", "h"))
    seen = set(wire.pipeline([("HRANDFIELD", "h")] * max(count * 12, 200)))
    assert seen <= everything and len(seen) > count * 0.95
    for n in (1, 2, count // 2, count - 1, count, count + 5):
        got = wire("HRANDFIELD", "h", n)
        assert len(got) == len(set(got)) == min(n, count) and set(got) <= everything
        got = resp3("HRANDFIELD", "h", n, "WITHVALUES")
        assert all(wire("HGET", "h", field) == value for field, value in got[:20])
        assert len({field for field, _ in got}) == min(n, count)
    got = wire("HRANDFIELD", "h", -3 * count)
    assert len(got) == 3 * count and set(got) <= everything
    assert len(wire("HRANDFIELD", "h", -4, "WITHVALUES")) == 8


def test_no_count_is_too_large_to_be_refused(node):
    """A small request that asks for an endless reply gets an error, and the server lives on."""
    wire = node.wire()
    fill(wire, "h", 300, b"x" * 100)
    assert wire.error("HRANDFIELD", "h", -(1 << 62)).startswith("OOM ")
    assert wire("PING") == "PONG"


@pytest.mark.parametrize("count", [10, 3000])
def test_scan_returns_every_field(node, count):
    wire = node.wire()
    fill(wire, "h", count)
    for words in ((), ("COUNT", 100), ("COUNT", 1), ("MATCH", "f*1")):
        cursor, found = b"0", {}
        while True:
            cursor, items = wire("HSCAN", "h", cursor, *words)
            found.update(pairs(items))
            if cursor == b"0":
                break
        assert len(found) == count if "MATCH" not in words else all(f.endswith(b"1") for f in found)
    cursor, names = wire("HSCAN", "h", 0, "COUNT", 100000, "NOVALUES")
    assert cursor == b"0" and sorted(names) == sorted(wire("HKEYS", "h"))
    assert wire.error("HSCAN", "h", 0, "NOVALUES", "x") == "ERR syntax error"


def test_scan_while_the_table_changes(node):
    wire = node.wire()
    fill(wire, "h", 2000)
    cursor, seen, turn = b"0", set(), 0
    while True:
        cursor, names = wire("HSCAN", "h", cursor, "COUNT", 20, "NOVALUES")
        seen.update(names)
        if cursor == b"0":
            break
        wire("HSET", "h", *[w for i in range(30) for w in (b"new%d-%d" % (turn, i), "x")])
        if turn % 2:
            wire("HDEL", "h", *[b"new%d-%d" % (turn - 1, i) for i in range(30)])
        turn += 1
    assert {b"f%d" % i for i in range(2000)} <= seen


def test_limits_of_the_pack(node):
    wire = node.wire()
    before = wire("CONFIG", "GET", "hash-max-listpack-entries")[1]
    try:
        assert wire("CONFIG", "SET", "hash-max-listpack-entries", 3) == "OK"
        fill(wire, "h", 3)
        assert wire("OBJECT", "ENCODING", "h") == b"listpack"
        wire("HSET", "h", "f1", "again")
        assert wire("OBJECT", "ENCODING", "h") == b"listpack"
        wire("HSET", "h", "f3", "v")
        assert wire("OBJECT", "ENCODING", "h") == b"hashtable"
        assert wire("CONFIG", "SET", "hash-max-listpack-entries", 0) == "OK"
        wire("HSET", "h2", "a", "b")
        assert wire("OBJECT", "ENCODING", "h2") == b"hashtable"
    finally:
        wire("CONFIG", "SET", "hash-max-listpack-entries", before)


# ---- payloads ------------------------------------------------------------------------------------


def seal(kind, body, version=9):
    return rdb.seal(bytes([kind]) + body, version)


def text(value):
    return rdb.string(value)[1:]


def raw(value):
    """A string with its length, whatever it holds."""
    return struct.pack(">BI", 0x80, len(value)) + value


def listpack(values):
    """Short texts only, which is all that is needed here."""
    body = b"".join(bytes([0x80 | len(v)]) + v + bytes([len(v) + 1]) for v in values)
    return struct.pack("<IH", len(body) + 7, len(values)) + body + b"\xff"


def ziplist(values):
    body, size, last = b"", 0, 10
    for v in values:
        last = 10 + len(body)
        element = bytes([size, len(v)]) + v
        body, size = body + element, len(element)
    return struct.pack("<IIH", len(body) + 11, last, len(values)) + body + b"\xff"


def zipmap(fields):
    body = b"".join(bytes([len(f)]) + f + bytes([len(v), 0]) + v for f, v in fields.items())
    return bytes([len(fields)]) + body + b"\xff"


SOME = {b"a": b"one", b"b": b"two", b"c": b""}
FLAT = [x for pair in SOME.items() for x in pair]


def payloads():
    yield "pairs", seal(4, rdb.length(3) + b"".join(text(x) for x in FLAT))
    yield "zipmap", seal(9, raw(zipmap(SOME)), 3)
    yield "ziplist", seal(13, raw(ziplist(FLAT)))
    yield "listpack", seal(16, raw(listpack(FLAT)), 10)
    yield "metadata", seal(24, struct.pack("<Q", 0) + rdb.length(3) + b"".join(
        b"\x00" + text(f) + text(v) for f, v in SOME.items()), 12)
    yield "listpackex", seal(25, struct.pack("<Q", 0) + raw(listpack_ex(SOME.items(), [0, 0, 0])), 12)


def listpack_ex(items, times):
    body, n = b"", 0
    for (f, v), at in zip(items, times):
        for x in (f, v):
            body += bytes([0x80 | len(x)]) + x + bytes([len(x) + 1])
        body += b"\x00\x01" if at == 0 else b"\xf4" + struct.pack("<q", at) + b"\x09"
        n += 3
    return struct.pack("<IH", len(body) + 7, n) + body + b"\xff"


@pytest.mark.parametrize("name", [name for name, _ in payloads()])
def test_restore_of_every_kind(node, name):
    wire = node.wire()
    payload = dict(payloads())[name]
    assert wire("RESTORE", "h", 0, payload) == "OK"
    assert pairs(wire("HGETALL", "h")) == SOME
    for at in range(1, len(payload) - 10):
        for cut in (payload[:at], payload[:at] + b"\xff" + payload[at + 1:-10]):
            wire.any("RESTORE", "x", 0, rdb.seal(cut, 12), "REPLACE")
    assert wire("PING") == "PONG"


def test_restore_refuses_what_is_no_hash(node):
    wire = node.wire()
    twice = [b"a", b"1", b"a", b"2"]
    for payload in (seal(4, rdb.length(2) + b"".join(text(x) for x in twice)),
                    seal(4, rdb.length(3) + b"".join(text(x) for x in twice)),
                    seal(16, raw(listpack(twice)), 10), seal(16, raw(listpack([b"a"])), 10),
                    seal(13, raw(ziplist(twice))), seal(13, raw(ziplist([b"a", b"b", b"c"]))),
                    seal(9, raw(zipmap(SOME)[:-1])), seal(16, raw(b"")), seal(13, raw(b"\x00" * 11)),
                    seal(4, rdb.length(1 << 40)),
                    seal(25, struct.pack("<Q", 0) + raw(listpack(FLAT[:3])), 12),
                    seal(24, struct.pack("<Q", 1 << 63) + rdb.length(1) + b"\x01" + text(b"a") + text(b"b"), 12)):
        assert wire.error("RESTORE", "h", 0, payload) == "ERR Bad data format", payload
    assert wire("EXISTS", "h") == 0
    wire("HSET", "h", "a", "b")
    assert wire.error("RESTORE", "h", 0, seal(16, raw(listpack(twice)), 10), "REPLACE") == "ERR Bad data format"
    assert wire("HGETALL", "h") == [b"a", b"b"]


@pytest.mark.parametrize("count", [5, 2000])
def test_payloads_go_both_ways(node, peer, count):
    ours, theirs = node.wire(), peer.wire()
    fill(ours, "h", count, b"value")
    ours("HSET", "h", "n", "12345", "neg", "-7")
    assert theirs("RESTORE", "h", 0, ours("DUMP", "h"), "REPLACE") == "OK"
    assert pairs(theirs("HGETALL", "h")) == pairs(ours("HGETALL", "h"))
    assert ours("RESTORE", "back", 0, theirs("DUMP", "h")) == "OK"
    assert pairs(ours("HGETALL", "back")) == pairs(ours("HGETALL", "h"))
    theirs("DEL", "h")


# ---- fields that expire --------------------------------------------------------------------------

FAR = 4102444800  # the year 2100


def test_answers_of_the_expiry_commands(node):
    wire = node.wire()
    wire("HSET", "h", "a", "1", "b", "2", "c", "3")
    assert wire("HEXPIRE", "h", 1000, "FIELDS", 2, "a", "x") == [1, -2]
    assert wire("OBJECT", "ENCODING", "h") == b"listpackex"
    assert 940 <= wire("HTTL", "h", "FIELDS", 1, "a")[0] <= 1000
    assert 940000 <= wire("HPTTL", "h", "FIELDS", 1, "a")[0] <= 1000000
    assert wire("HTTL", "h", "FIELDS", 2, "b", "x") == [-1, -2]
    assert wire("HEXPIREAT", "h", FAR, "FIELDS", 1, "b") == [1]
    assert wire("HEXPIRETIME", "h", "FIELDS", 3, "b", "c", "x") == [FAR, -1, -2]
    assert wire("HPEXPIREAT", "h", FAR * 1000 + 1, "FIELDS", 1, "c") == [1]
    assert wire("HPEXPIRETIME", "h", "FIELDS", 1, "c") == [FAR * 1000 + 1]
    assert wire("HEXPIRETIME", "h", "FIELDS", 1, "c") == [FAR + 1]
    assert wire("HPERSIST", "h", "FIELDS", 3, "c", "c", "x") == [1, -1, -2]
    assert wire("HPEXPIRE", "h", 0, "FIELDS", 2, "a", "a") == [2, -2]
    assert wire("HEXPIREAT", "h", 1, "FIELDS", 2, "b", "c") == [2, 2]
    assert wire("EXISTS", "h") == 0
    for name in ("HTTL", "HPTTL", "HEXPIRETIME", "HPEXPIRETIME", "HPERSIST"):
        assert wire(name, "h", "FIELDS", 2, "a", "b") == [-2, -2]
    assert wire("HEXPIRE", "h", 5, "FIELDS", 1, "a") == [-2]


def test_conditions(node):
    wire = node.wire()
    wire("HSET", "h", "t", "1", "f", "2")
    wire("HEXPIREAT", "h", FAR, "FIELDS", 1, "t")

    def expire(at, condition):
        return wire("HEXPIREAT", "h", at, condition, "FIELDS", 2, "t", "f")
    assert expire(FAR + 5, "NX") == [0, 1]
    wire("HPERSIST", "h", "FIELDS", 1, "f")
    assert expire(FAR + 5, "xx") == [1, 0]
    assert expire(FAR + 5, "GT") == [0, 0] and expire(FAR + 6, "gt") == [1, 0]
    assert expire(FAR + 6, "LT") == [0, 1] and expire(FAR + 5, "lt") == [1, 1]


def test_errors_of_the_expiry_commands(node):
    wire = node.wire()
    wire("HSET", "h", "a", "1")
    wire("SET", "s", "v")
    missing = "ERR Mandatory argument FIELDS is missing or not at the right position"
    count = "ERR The `numfields` parameter must match the number of arguments"
    for name in ("HEXPIRE", "HPEXPIRE", "HEXPIREAT", "HPEXPIREAT"):
        assert wire.error(name, "h", "x", "FIELDS", 1, "a") == "ERR value is not an integer or out of range"
        assert wire.error(name, "h", -1, "FIELDS", 1, "a") == "ERR invalid expire time, must be >= 0"
        assert wire.error(name, "h", 1 << 62, "FIELDS", 1, "a") == \
            f"ERR invalid expire time in '{name.lower()}' command"
        assert wire.error(name, "h", 5, "NX", "XX", "FIELDS", 1, "a") == missing
        assert wire.error(name, "h", 5, "FIELD", 1, "a") == missing
        assert wire.error(name, "h", 5, "FIELDS", 0, "a") == "ERR Parameter `numFields` should be greater than 0"
        assert wire.error(name, "h", 5, "FIELDS", 2, "a") == count
        assert wire.error(name, "h", 5, "FIELDS", 1, "a", "b") == count
        assert wire.error(name, "s", "x", "FIELDS", 0, "a").startswith("WRONGTYPE")  # before all others
    for name in ("HTTL", "HPTTL", "HEXPIRETIME", "HPEXPIRETIME", "HPERSIST"):
        assert wire.error(name, "h", "FIELD", 1, "a") == missing
        assert wire.error(name, "h", "FIELDS", 0, "a") == "ERR Number of fields must be a positive integer"
        assert wire.error(name, "h", "FIELDS", "x", "a") == "ERR Number of fields must be a positive integer"
        assert wire.error(name, "h", "FIELDS", 2, "a") == count
        assert wire.error(name, "s", "FIELD", 0, "a").startswith("WRONGTYPE")
    assert wire("HTTL", "h", "FIELDS", 1, "a") == [-1]


def test_what_keeps_and_what_clears_an_expiry(node):
    wire = node.wire()
    wire("HSET", "h", "a", "1", "b", "1.5", "c", "x")
    wire("HEXPIREAT", "h", FAR, "FIELDS", 3, "a", "b", "c")
    wire("HINCRBY", "h", "a", 1)
    wire("HINCRBYFLOAT", "h", "b", 1)
    wire("HSETNX", "h", "c", "y")
    assert wire("HEXPIRETIME", "h", "FIELDS", 3, "a", "b", "c") == [FAR] * 3
    wire("HSET", "h", "a", "5", "c", "z")
    assert wire("HTTL", "h", "FIELDS", 2, "a", "c") == [-1, -1]
    wire("RENAME", "h", "{h}2")
    wire("COPY", "{h}2", "{h}3")
    for key in ("{h}2", "{h}3"):
        assert wire("HEXPIRETIME", key, "FIELDS", 2, "b", "a") == [FAR, -1]


@pytest.mark.parametrize("count", [3, 600])
def test_expired_fields_go_by_themselves(node, count):
    wire = node.wire()
    fill(wire, "h", count)
    wire("HPEXPIRE", "h", 30, "FIELDS", count - 1, *[b"f%d" % i for i in range(1, count)])
    await_event("the fields are gone", lambda: wire("HLEN", "h") == 1)
    assert wire("HGETALL", "h") == [b"f0", b"v"]
    assert wire("HPEXPIRE", "h", 1, "FIELDS", 1, "f0") in ([1], [2])
    await_event("the fields are gone", lambda: wire("DBSIZE") == 0)  # without anybody asking for the key


def test_an_expired_field_is_never_seen(node):
    """The sweep is off, so only the commands themselves can hide it."""
    wire = node.wire()
    wire("DEBUG", "SET-ACTIVE-EXPIRE", 0)
    try:
        for count in (40, 400):
            fill(wire, "h", count)
            assert wire("HPEXPIRE", "h", 20, "FIELDS", count - 2, *[b"f%d" % i for i in range(2, count)]) == \
                [1] * (count - 2)
            await_event("the fields are gone", lambda: wire("HPTTL", "h", "FIELDS", 1, "f3") == [-2])
            assert wire("HLEN", "h") == 2 and sorted(wire("HKEYS", "h")) == [b"f0", b"f1"]
            assert wire("HGET", "h", "f3") is None and wire("HEXISTS", "h", "f4") == 0
            assert set(wire("HRANDFIELD", "h", -50)) == {b"f0", b"f1"}
            assert sorted(wire("HRANDFIELD", "h", 10)) == [b"f0", b"f1"]
            assert sorted(wire("HSCAN", "h", 0, "COUNT", 1000, "NOVALUES")[1]) == [b"f0", b"f1"]
            last = b"f%d" % (count - 1)
            assert wire("HSETNX", "h", last, "new") == 1 and wire("HTTL", "h", "FIELDS", 1, last) == [-1]
            last = b"f%d" % (count - 2)
            assert wire("HINCRBY", "h", last, 5) == 5
            assert wire("HSET", "h", b"f%d" % (count - 3), "x") == 1
            assert wire("HDEL", "h", b"f%d" % (count - 4)) == 0
            assert wire("HPERSIST", "h", "FIELDS", 1, b"f%d" % (count - 5)) == [-2]
            assert wire("HLEN", "h") == 5
            wire("DEL", "h")
        fill(wire, "h", 400)
        wire("HPEXPIRE", "h", 20, "FIELDS", 400, *[b"f%d" % i for i in range(400)])
        await_event("the fields are gone", lambda: wire("EXISTS", "h") == 0)
        assert wire("HSET", "h", "a", "b") == 1 and wire("HLEN", "h") == 1
    finally:
        wire("DEBUG", "SET-ACTIVE-EXPIRE", 1)


@pytest.mark.parametrize("count", [3, 600])
def test_payloads_carry_expiries(node, count):
    wire = node.wire()
    fill(wire, "h", count)
    wire("HPEXPIREAT", "h", FAR * 1000 + 7, "FIELDS", 1, "f1")
    wire("HPEXPIREAT", "h", FAR * 1000, "FIELDS", 1, "f2")
    payload = wire("DUMP", "h")
    assert payload[0] == (25 if count == 3 else 24) and payload[-10:-8] == b"\x0c\x00"
    assert wire("RESTORE", "x", 0, payload) == "OK"
    assert pairs(wire("HGETALL", "x")) == pairs(wire("HGETALL", "h"))
    assert wire("HPEXPIRETIME", "x", "FIELDS", 3, "f0", "f1", "f2") == [-1, FAR * 1000 + 7, FAR * 1000]
    assert wire("OBJECT", "ENCODING", "x") == wire("OBJECT", "ENCODING", "h")
    wire("HPERSIST", "h", "FIELDS", 2, "f1", "f2")
    assert wire("DUMP", "h")[-10:-8] == b"\x0a\x00"


def test_info_counts_hashes_with_expiring_fields(node):
    wire = node.wire()
    wire("HSET", "h1", "a", "1", "b", "2")
    wire("HSET", "h2", "a", "1")
    wire("HEXPIRE", "h1", 1000, "FIELDS", 1, "a")
    assert "subexpiry=1" in wire("INFO", "keyspace").decode()
    wire("HPERSIST", "h1", "FIELDS", 1, "a")
    assert "subexpiry=0" in wire("INFO", "keyspace").decode()



@pytest.mark.parametrize("left", (5, 500, 4000))
def test_random_fields_among_expired_ones_that_are_still_there(start, left):
    wire = start("one_shard").wire()
    wire("DEBUG", "SET-ACTIVE-EXPIRE", 0)
    fill(wire, "h", 5000)
    names = [b"f%d" % i for i in range(5000)]
    wire("HPEXPIRE", "h", 1, "FIELDS", 5000 - left, *names[left:])
    await_event("they have expired", lambda: wire("HEXISTS", "h", names[-1]) == 0)
    assert wire("HRANDFIELD", "h") in names[:left]
    for count in (4, -4, 20, -20, 1000, -1000):
        got = wire("HRANDFIELD", "h", count)
        assert set(got) <= set(names[:left])
        assert len(got) == -count if count < 0 else len(set(got)) == min(count, left)
