"""DUMP and RESTORE: to and from a real Redis, both ways, and payloads that are damaged on purpose."""
import random

import pytest

import rdb
from grammar import DAMAGED, SLOPPY
from wire import ReplyError

BAD_FORMAT = "ERR Bad data format"
BAD_FOOTER = "ERR DUMP payload version or checksum are wrong"


def values():
    rng = random.Random(9)
    yield from (b"", b"a", b"hello world", b"0", b"-1", b"127", b"128", b"-128", b"-129", b"32767",
                b"32768", b"-32768", b"-32769", b"2147483647", b"2147483648", b"-2147483648",
                b"-2147483649", b"9223372036854775807", b"-9223372036854775808", b"01", b"+1", b"-0",
                b" 1", b"1.5", b"x" * 20, b"x" * 21, b"x" * 63, b"x" * 64, b"x" * 16383, b"x" * 16384,
                b"\x00" * 100, bytes(range(256)) * 3, b"abcabcabd" * 5000)
    for n in (19, 20, 21, 62, 63, 64, 65, 263, 264, 265, 8191, 8192, 8193, 16385, 70000, 500000):
        yield rng.randbytes(n)
        yield bytes(rng.choices(b"ab", k=n))
        yield (b"pattern %d " % n * (n // 8 + 1))[:n]


VALUES = list(values())


def test_dump_is_what_the_format_says(server, wire):
    for value in VALUES:
        wire("SET", "k", value)
        assert rdb.read_string(wire("DUMP", "k")) == (value, rdb.version_of(server))
    assert wire("DUMP", "none") is None


def test_from_redis_and_back(node, peer):
    """Every value through both servers' payloads, in both directions."""
    ours, theirs = node.wire(), peer.wire()
    for value in VALUES:
        for giver, taker in ((ours, theirs), (theirs, ours)):
            giver("SET", "k", value)
            payload = giver("DUMP", "k")
            assert taker("RESTORE", "k", 0, payload, "REPLACE") == "OK"
            assert taker("GET", "k") == value
            assert taker("OBJECT", "ENCODING", "k") == giver("OBJECT", "ENCODING", "k") or \
                len(value) > 20


def test_small_payloads_are_the_same_bytes(node, peer):
    ours, theirs = node.wire(), peer.wire()
    for value in VALUES:
        if len(value) > 20:
            continue
        ours("SET", "k", value)
        theirs("SET", "k", value)
        body = ours("DUMP", "k")[:-10]
        assert ours("DUMP", "k") == rdb.seal(body)
        assert theirs("DUMP", "k") == rdb.seal(body, rdb.version_of(peer))


def test_restore_and_its_options(wire):
    wire("SET", "k", "value")
    payload = wire("DUMP", "k")
    assert wire.error("RESTORE", "k", 0, payload) == "BUSYKEY Target key name already exists."
    assert wire("RESTORE", "k", 0, payload, "REPLACE") == "OK"
    assert wire("TTL", "k") == -1
    assert wire("RESTORE", "k", 100000, payload, "REPLACE") == "OK"
    assert 40 <= wire("TTL", "k") <= 100
    assert wire("RESTORE", "k", 4102444800000, payload, "REPLACE", "ABSTTL") == "OK"
    assert wire("PEXPIRETIME", "k") == 4102444800000
    assert wire("RESTORE", "k", 1, payload, "REPLACE", "ABSTTL") == "OK"
    assert wire("EXISTS", "k") == 0
    assert wire("RESTORE", "new", 1, payload, "ABSTTL") == "OK"
    assert wire("EXISTS", "new") == 0
    assert wire.error("RESTORE", "k", -1, payload) == "ERR Invalid TTL value, must be >= 0"
    assert wire.error("RESTORE", "k", "x", payload) == "ERR value is not an integer or out of range"
    assert wire.error("RESTORE", "k", 0, payload, "IDLETIME", -1) == \
        "ERR Invalid IDLETIME value, must be >= 0"
    assert wire.error("RESTORE", "k", 0, payload, "FREQ", 256) == \
        "ERR Invalid FREQ value, must be >= 0 and <= 255"
    assert wire.error("RESTORE", "k", 0, payload, "WHAT") == "ERR syntax error"
    assert wire("EXISTS", "k") == 0


def test_damaged_payloads_are_refused(wire):
    wire("SET", "k", "old")
    for payload in DAMAGED:
        text = wire.error("RESTORE", "k", 0, payload, "REPLACE")
        assert text in (BAD_FORMAT, BAD_FOOTER), payload
        assert wire.error("RESTORE", "new", 0, payload) in (BAD_FORMAT, BAD_FOOTER)
    assert wire("GET", "k") == b"old"
    assert wire("EXISTS", "new") == 0


def test_sloppy_payloads_are_refused(node):
    wire = node.wire()
    for payload in SLOPPY:
        assert wire.error("RESTORE", "k", 0, payload) == BAD_FORMAT, payload


def test_every_single_bit_counts(wire):
    """A payload with one bit turned over is never taken."""
    wire("SET", "k", b"some text, some text, some text")
    payload = wire("DUMP", "k")
    commands = []
    for bit in range(8 * len(payload)):
        damaged = bytearray(payload)
        damaged[bit // 8] ^= 1 << bit % 8
        commands.append(("RESTORE", "new", 0, bytes(damaged)))
    for reply in wire.pipeline(commands):
        assert reply == ReplyError(BAD_FOOTER)


@pytest.mark.parametrize("seed", range(3))
def test_random_bodies_with_a_right_checksum(node, seed):
    """What a malicious client can make: nothing may crash, and what is taken can be read back."""
    rng = random.Random(seed)
    wire = node.wire()
    taken = 0
    for _ in range(1500):
        base = rng.choice((rdb.string(b"abc" * 30), rdb.integer(12345),
                           rdb.compressed(rdb.lzf_literals(b"q" * 64) + b"\xe0\x10\x05", 64 + 25)))
        body = bytearray(base)
        for _ in range(rng.randint(1, 4)):
            body[rng.randrange(len(body))] = rng.randrange(256)
        if rng.random() < 0.3:
            del body[rng.randrange(1, len(body)):]
        reply = wire.any("RESTORE", "k", 0, rdb.seal(bytes(body)), "REPLACE")
        if reply == "OK":
            taken += 1
            value = wire("GET", "k")
            assert rdb.read_string(wire("DUMP", "k"))[0] == value
        else:
            assert reply == ReplyError(BAD_FORMAT)
    assert taken > 10


def test_versions(wire):
    for version in (1, 6, 9, 10):
        payload = rdb.seal(rdb.string(b"hello"), version)
        assert wire("RESTORE", "k", 0, payload, "REPLACE") == "OK"
    for version in (100, 9999, 65535):
        payload = rdb.seal(rdb.string(b"hello"), version)
        assert wire.error("RESTORE", "k", 0, payload, "REPLACE") == BAD_FOOTER


def test_payloads_of_redis_7_4_are_taken(node):
    wire = node.wire()
    for version in (11, 12):
        assert wire("RESTORE", "k", 0, rdb.seal(rdb.string(b"v"), version), "REPLACE") == "OK"
        assert wire("GET", "k") == b"v"


# ---- lists ----

def nodes(*parts, count=None):
    """A list of nodes as Redis 7.0 writes it; a part is (form, bytes)."""
    body = b"".join(rdb.length(form) + rdb.text(data) for form, data in parts)
    return rdb.seal(b"\x12" + rdb.length(len(parts) if count is None else count) + body)


def old_nodes(*parts, kind=14):
    """The same before 7.0: each node a ziplist, or of kind 10 the only one."""
    head = rdb.length(len(parts)) if kind == 14 else b""
    return rdb.seal(bytes([kind]) + head + b"".join(rdb.text(p) for p in parts), 9)


PLAIN, PACKED = 1, 2
SOME = [b"a", b"bc", b""]
PACK = rdb.listpack(SOME)
ZIPLIST = rdb.ziplist(SOME)


def changed(data, at, value):
    """The bytes with some of them replaced."""
    out = bytearray(data)
    out[at:at + len(value)] = value
    return bytes(out)


def test_lists_of_every_kind_of_node(wire):
    """Nodes that no setting of ours would make are taken as they are, and what comes out is the same list."""
    long = b"x" * 100000
    cases = [
        (nodes((PACKED, PACK)), SOME),
        (nodes((PLAIN, long)), [long]),
        (nodes((PLAIN, b"short")), [b"short"]),
        (nodes((PACKED, PACK), (PLAIN, long), (PLAIN, long), (PACKED, PACK)), SOME + [long, long] + SOME),
        (nodes((PACKED, rdb.listpack([])), (PACKED, PACK), (PACKED, rdb.listpack([]))), SOME),
        (nodes((PACKED, rdb.listpack([b"v%d" % i for i in range(5000)]))), [b"v%d" % i for i in range(5000)]),
        (nodes(*[(PACKED, rdb.listpack([b"%d" % i])) for i in range(500)]), [b"%d" % i for i in range(500)]),
        (old_nodes(ZIPLIST, ZIPLIST), SOME + SOME),
        (old_nodes(rdb.ziplist([]), ZIPLIST), SOME),
        (old_nodes(ZIPLIST, kind=10), SOME),
        (rdb.seal(b"\x01\x03" + b"".join(rdb.text(x) for x in SOME), 6), SOME),
    ]
    for payload, values in cases:
        assert wire("RESTORE", "k", 0, payload, "REPLACE") == "OK", payload[:40]
        assert wire("LRANGE", "k", 0, -1) == values
        assert rdb.read_list(wire("DUMP", "k"))[0] == values
        wire("RPUSH", "k", "last")
        wire("LSET", "k", 0, "first")
        wire("LTRIM", "k", 0, -2)
        assert wire("LRANGE", "k", 0, -1) == [b"first"] + values[1:]


def damaged_lists():
    total = len(PACK)
    yield "no nodes", rdb.seal(b"\x12\x00")
    yield "only empty nodes", nodes((PACKED, rdb.listpack([])), (PACKED, rdb.listpack([])))
    yield "fewer nodes than told", nodes((PACKED, PACK), count=2)
    yield "far fewer nodes than told", nodes((PACKED, PACK), count=1 << 40)
    yield "more nodes than told", nodes((PACKED, PACK), (PACKED, PACK), count=1)
    yield "a node of no form", nodes((0, PACK))
    yield "a node of an unknown form", nodes((3, PACK))
    yield "a node that is an empty element", nodes((PACKED, PACK), (PLAIN, b""))
    yield "a node without a listpack", nodes((PACKED, b""))
    yield "a node with less than a head", nodes((PACKED, PACK[:5]))
    yield "a total that is too large", nodes((PACKED, changed(PACK, 0, bytes([total + 1]))))
    yield "a total that is too small", nodes((PACKED, changed(PACK, 0, bytes([total - 1]))))
    yield "a total of 2^32 - 1", nodes((PACKED, changed(PACK, 0, b"\xff" * 4)))
    yield "a count that is too large", nodes((PACKED, changed(PACK, 4, b"\x04")))
    yield "a count that is too small", nodes((PACKED, changed(PACK, 4, b"\x02")))
    yield "no end", nodes((PACKED, changed(PACK, total - 1, b"\x00")))
    yield "an end too early", nodes((PACKED, changed(PACK, 6, b"\xff")))
    yield "an element that is longer than its node", nodes((PACKED, changed(PACK, 6, b"\xbf")))
    yield "an element's length in 32 bits", nodes((PACKED, changed(PACK, 6, b"\xf0\xff\xff\xff\x7f")))
    yield "an element's length backwards is wrong", nodes((PACKED, changed(PACK, 8, b"\x7f")))
    yield "the second node is damaged", nodes((PACKED, PACK), (PACKED, changed(PACK, 4, b"\x09")))
    yield "a ziplist's total", old_nodes(changed(ZIPLIST, 0, b"\xff"))
    yield "a ziplist's tail", old_nodes(changed(ZIPLIST, 4, b"\x0a"))
    yield "a ziplist's count", old_nodes(changed(ZIPLIST, 8, b"\x09"))
    yield "a ziplist's size of the one before", old_nodes(changed(ZIPLIST, 13, b"\x07"))
    yield "a ziplist that is empty", old_nodes(rdb.ziplist([]), kind=10)
    yield "a ziplist without a head", old_nodes(b"\xff", kind=10)
    yield "bytes behind the end", rdb.seal(nodes((PACKED, PACK))[:-10] + b"\x00")


@pytest.mark.parametrize("name,payload", list(damaged_lists()), ids=[name for name, _ in damaged_lists()])
def test_damaged_lists_are_refused(node, name, payload):
    wire = node.wire()
    wire("DEL", "k", "new")
    wire("RPUSH", "k", "old")
    assert wire.error("RESTORE", "k", 0, payload, "REPLACE") == BAD_FORMAT, name
    assert wire.error("RESTORE", "new", 0, payload) == BAD_FORMAT, name
    assert wire("LRANGE", "k", 0, -1) == [b"old"]
    assert wire("EXISTS", "new") == 0


def test_lists_with_any_byte_changed(node):
    """A right checksum over wrong bytes: refused, or a list that is whole and can be dumped."""
    wire = node.wire()
    for payload in (nodes((PACKED, PACK), (PLAIN, b"plain"), (PACKED, PACK)), old_nodes(ZIPLIST, ZIPLIST)):
        body = payload[:-10]
        for at in range(1, len(body)):
            for value in (0, 1, 2, body[at] ^ 1, body[at] ^ 0x80, 0xff):
                reply = wire.any("RESTORE", "k", 0, rdb.seal(changed(body, at, bytes([value]))), "REPLACE")
                if reply != "OK":
                    assert reply == ReplyError(BAD_FORMAT)
                    continue
                values = wire("LRANGE", "k", 0, -1)
                assert len(values) == wire("LLEN", "k") > 0
                assert rdb.read_list(wire("DUMP", "k"))[0] == values


def test_empty_collections_are_refused(node):
    """As Redis does, which has no empty keys but streams."""
    wire = node.wire()
    for body in (b"\x01\x00", b"\x02\x00", b"\x03\x00", b"\x04\x00", b"\x05\x00", b"\x10" + rdb.text(rdb.listpack([])),
                 b"\x11" + rdb.text(rdb.listpack([])), b"\x0b\x08" + b"\x02\x00\x00\x00" + b"\x00" * 4):
        assert wire.error("RESTORE", "k", 0, rdb.seal(body)) == BAD_FORMAT, body
    assert wire("EXISTS", "k") == 0
