"""Streams, as far as reply_cases.py and the differential test cannot say it: ids that are times, payloads of
DUMP both ways, what is too big for one transaction or one node."""
import random
import struct

import pytest

import rdb
from servers import IS_LONG
from wire import ReplyError

BAD_FORMAT = "ERR Bad data format"


def view(wire, key="s"):
    """Everything that a stream means, without times and layouts."""
    full = wire("XINFO", "STREAM", key, "FULL", "COUNT", 0)
    full = dict(zip(full[::2], full[1::2]))
    for name in (b"radix-tree-keys", b"radix-tree-nodes"):
        del full[name]
    groups = []
    for group in full[b"groups"]:
        group = dict(zip(group[::2], group[1::2]))
        group[b"consumers"] = [dict(zip(c[::2], c[1::2])) for c in group[b"consumers"]]
        for consumer in group[b"consumers"]:
            consumer.pop(b"active-time", None)
        groups.append(group)
    full[b"groups"] = groups
    return full


def fill(wire, rng, entries, key="s"):
    """A stream of several nodes with removed entries, groups and pending entries."""
    wire("DEL", key)
    commands = []
    for i in range(entries):
        names = rng.choice([["f"], ["f"], ["f", "g"], ["17"], [""]])
        words = [w for name in names for w in (name, rng.choice([b"", b"v", 7, -129, 2**40, -2**63, rng.randbytes(80),
                                                                 b"x" * 5000]))]
        commands.append(["XADD", key, f"{i // 3 + 1}-{i % 3 + 1}", *words])
    wire.pipeline(commands)
    for _ in range(entries // 4):
        wire("XDEL", key, f"{rng.randint(1, entries // 3 + 1)}-{rng.randint(1, 3)}")
    for group in ("g", "h", "17"):
        wire("XGROUP", "CREATE", key, group, "0")
    wire("XREADGROUP", "GROUP", "g", "c", "COUNT", entries // 2, "STREAMS", key, ">")
    wire("XREADGROUP", "GROUP", "g", "d", "COUNT", 3, "STREAMS", key, ">")
    wire("XREADGROUP", "GROUP", "h", "12", "COUNT", 1, "STREAMS", key, ">")
    wire("XGROUP", "CREATECONSUMER", key, "h", "idle")


@pytest.mark.parametrize("entries", [3, 40, 700])
def test_payloads_from_redis_and_back(node, peer, entries):
    rng = random.Random(entries)
    ours, theirs = node.wire(), peer.wire()
    for giver, taker in ((ours, theirs), (theirs, ours)):
        fill(giver, rng, entries)
        taker("DEL", "s")
        assert taker("RESTORE", "s", 0, giver("DUMP", "s")) == "OK"
        assert view(taker) == view(giver)
        assert taker("XRANGE", "s", "-", "+") == giver("XRANGE", "s", "-", "+")


def test_small_payloads_are_the_same_bytes(node, peer):
    ours, theirs = node.wire(), peer.wire()
    for wire in (ours, theirs):
        wire("DEL", "s")
        wire("XADD", "s", "1-1", "f", "v")
        wire("XADD", "s", "1-2", "f", "12")
        wire("XADD", "s", "5-0", "other", "x")
        wire("XGROUP", "CREATE", "s", "g", "1-1")
    body = ours("DUMP", "s")[:-10]
    assert ours("DUMP", "s") == rdb.seal(body)
    if peer.version >= (7, 2):  # it writes type 21, which differs from 19 only in its consumers
        assert body[0] == 19
        body = bytes([21]) + body[1:]
    assert theirs("DUMP", "s") == rdb.seal(body, rdb.version_of(peer))


def listpack(*elements):
    body = b"".join(bytes([e, 1]) if isinstance(e, int) else bytes([0x80 | len(e)]) + e + bytes([len(e) + 1])
                    for e in elements)
    return struct.pack("<IH", len(body) + 7, len(elements)) + body + b"\xff"


def payload(pack, length=1, last=(1, 1), kind=15, rest=b"\x00", first=(1, 0)):
    key = struct.pack(">QQ", *first)
    return rdb.seal(bytes([kind, 1]) + rdb.length(16) + key + rdb.length(len(pack)) + pack + rdb.length(length) +
                    rdb.length(last[0]) + rdb.length(last[1]) + rest)


ENTRY = (1, 0, 1, b"f", 0, 2, 0, 1, b"v", 4)


def test_payloads_of_old_and_new_kinds(node):
    wire = node.wire()
    assert wire("RESTORE", "s", 0, payload(listpack(*ENTRY))) == "OK"
    assert wire("XRANGE", "s", "-", "+") == [[b"1-1", [b"f", b"v"]]]
    facts = b"\x01\x01\x00\x00\x05"
    group = b"\x01\x01g\x01\x01\x01" + b"\x01" + struct.pack(">QQ", 1, 1) + struct.pack("<Q", 1000) + b"\x03" + \
        b"\x01\x01c" + struct.pack("<QQ", 2000, 3000) + b"\x01" + struct.pack(">QQ", 1, 1)
    assert wire("RESTORE", "t", 0, payload(listpack(*ENTRY), kind=21, rest=facts + group)) == "OK"
    full = view(wire, "t")
    assert full[b"entries-added"] == 5
    assert full[b"groups"][0][b"pending"] == [[b"1-1", b"c", 1000, 3]]
    assert full[b"groups"][0][b"consumers"][0][b"seen-time"] == 2000


DAMAGED = {
    "no entry is announced": payload(listpack(*ENTRY), length=2),
    "the last id is too small": payload(listpack(*ENTRY), last=(1, 0)),
    "live entries counted wrongly": payload(listpack(2, *ENTRY[1:])),
    "names cut off": payload(listpack(1, 0, 9, b"f", 0)),
    "no zero behind the names": payload(listpack(1, 0, 1, b"f", 7, *ENTRY[5:])),
    "flags that do not exist": payload(listpack(*ENTRY[:5], 9, *ENTRY[6:])),
    "count of elements is wrong": payload(listpack(*ENTRY[:-1], 5)),
    "a value misses": payload(listpack(*ENTRY[:-2])),
    "id below the one before": payload(listpack(2, *ENTRY[1:], 2, 0, 1, b"w", 4), length=2),
    "not a listpack": payload(b"xx"),
    "two groups of one name": payload(listpack(*ENTRY), rest=b"\x02" + b"\x01g\x00\x00\x00\x00" * 2),
    "pending without a consumer": payload(listpack(*ENTRY), rest=b"\x01\x01g\x00\x00\x01" + b"\x00" * 24 +
                                          b"\x01\x00"),
    "consumer without pending": payload(listpack(*ENTRY), rest=b"\x01\x01g\x00\x00\x00\x01\x01c" + b"\x00" * 8 +
                                        b"\x01" + b"\x00" * 16),
    "more pending than bytes": payload(listpack(*ENTRY), rest=b"\x01\x01g\x00\x00\x80\xff\xff\xff\xff"),
}


@pytest.mark.parametrize("what", DAMAGED)
def test_damaged_payloads_are_refused(node, what):
    wire = node.wire()
    assert wire.error("RESTORE", "s", 0, DAMAGED[what]) == BAD_FORMAT
    assert wire("EXISTS", "s") == 0


def test_payloads_with_random_damage(node):
    """Nothing crashes, and what is taken can be read."""
    rng = random.Random(4)
    wire = node.wire()
    fill(wire, rng, 12)
    body = wire("DUMP", "s")[:-10]
    for _ in range(1500 if IS_LONG else 300):
        damaged = bytearray(body)
        for _ in range(rng.randint(1, 3)):
            damaged[rng.randrange(1, len(damaged))] = rng.randrange(256)
        reply = wire.any("RESTORE", "t", 0, rdb.seal(bytes(damaged)), "REPLACE")
        if reply == "OK":
            view(wire, "t")
            wire("XTRIM", "t", "MAXLEN", 1)
        else:
            assert reply == ReplyError(BAD_FORMAT)


def test_ids_are_times_and_never_go_back(wire):
    seconds, _ = wire("TIME")
    first = wire("XADD", "s", "*", "f", "v")
    assert abs(int(first.split(b"-")[0]) // 1000 - int(seconds)) <= 10
    ids = wire.pipeline([["XADD", "s", "*", "f", "v"]] * 300)
    parsed = [tuple(map(int, i.split(b"-"))) for i in [first, *ids]]
    assert parsed == sorted(set(parsed))
    wire("XADD", "s", "99999999999999-5", "f", "v")
    assert wire("XADD", "s", "*", "f", "v") == b"99999999999999-6"


def test_the_last_entry_as_redis_7_4_reads_it(node):
    wire = node.wire()
    assert wire("XREAD", "STREAMS", "s", "+") is None
    for i in (1, 2, 3):
        wire("XADD", "s", f"{i}-0", "f", i)
    wire("XDEL", "s", "3-0")
    assert wire("XREAD", "STREAMS", "s", "+") == [[b"s", [[b"2-0", [b"f", b"2"]]]]]


def test_consumers_as_redis_7_2_sees_them(node):
    wire = node.wire()
    wire("XGROUP", "CREATE", "s", "g", "0", "MKSTREAM")
    assert wire("XREADGROUP", "GROUP", "g", "c", "STREAMS", "s", ">") is None
    consumer = wire("XINFO", "CONSUMERS", "s", "g")[0]
    assert consumer[:4] == [b"name", b"c", b"pending", 0]
    assert consumer[6:] == [b"inactive", -1]
    wire("XADD", "s", "1-1", "f", "v")
    wire("XREADGROUP", "GROUP", "g", "c", "STREAMS", "s", ">")
    assert wire("XINFO", "CONSUMERS", "s", "g")[0][7] >= 0


def test_no_id_goes_back_behind_a_removed_entry(node):
    """As since Redis 7.2: no id is given twice."""
    wire = node.wire()
    for i in (1, 5, 9):
        wire("XADD", "s", f"{i}-0", "f", i)
    wire("XDEL", "s", "9-0", "5-0")
    assert "smaller than current max_deleted" in wire.error("XSETID", "s", "6-0")
    assert "smaller than current max_deleted" in wire.error("XSETID", "s", "6-0", "MAXDELETEDID", "5-0")
    assert wire("XSETID", "s", "9-0") == "OK"


def test_many_fields_and_big_values(wire):
    words = [w for i in range(40000) for w in (f"field{i}", i)]
    assert wire("XADD", "s", "1-1", *words) == b"1-1"
    assert wire("XADD", "s", "1-2", *words) == b"1-2"
    assert wire("XADD", "s", "1-3", "f", b"x" * 3000000) == b"1-3"
    entries = wire("XREVRANGE", "s", "+", "-")
    assert [e[0] for e in entries] == [b"1-3", b"1-2", b"1-1"]
    assert entries[1][1] == entries[2][1] == [str(w).encode() for w in words]
    assert wire("XTRIM", "s", "MAXLEN", 0) == 3


def test_big_groups_come_and_go(wire):
    wire.pipeline([["XADD", "s", "*", "f", i] for i in range(20000)])
    wire("XGROUP", "CREATE", "s", "g", "0")
    assert len(wire("XREADGROUP", "GROUP", "g", "c", "STREAMS", "s", ">")[0][1]) == 20000
    assert wire("XPENDING", "s", "g")[0] == 20000
    assert wire("COPY", "s", "{s}t") == 1
    assert wire("XPENDING", "{s}t", "g")[0] == 20000
    assert wire("XGROUP", "DELCONSUMER", "s", "g", "c") == 20000
    wire("XGROUP", "SETID", "s", "g", "0")
    wire("XREADGROUP", "GROUP", "g", "d", "STREAMS", "s", ">")
    assert wire("XGROUP", "DESTROY", "s", "g") == 1
    assert wire("DEL", "s") == 1


def test_lag_after_passing_a_deleted_entry(node):
    """As in Redis 7.4. Counting only the delivered entries would leave a lag of 1 for ever."""
    wire = node.wire()
    wire.pipeline([["XADD", "s", i, "f", "v"] for i in range(1, 5)])
    wire("XGROUP", "CREATE", "s", "g", 0)
    wire("XREADGROUP", "GROUP", "g", "c", "COUNT", 1, "STREAMS", "s", ">")
    wire("XDEL", "s", 2)
    for read, lag in (None, None), (4, 0):
        wire("XREADGROUP", "GROUP", "g", "c", "COUNT", 1, "STREAMS", "s", ">")
        assert wire("XINFO", "GROUPS", "s")[0][8:] == [b"entries-read", read, b"lag", lag]


def test_a_group_has_read_no_more_than_was_added(node):
    wire = node.wire()
    for n in 1, 2, 3:
        wire("XADD", "s", n, "f", "v")
    for command, read in (("XGROUP CREATE s g 1 ENTRIESREAD 9", 3), ("XREADGROUP GROUP g c COUNT 1 STREAMS s >", 4),
                          ("XGROUP SETID s g 2 ENTRIESREAD 5", 3)):
        wire(*command.split())
        assert wire("XINFO", "GROUPS", "s")[0][8:] == [b"entries-read", read, b"lag", 0]
    wire("XADD", "s", 4, "f", "v")
    assert wire("XINFO", "GROUPS", "s")[0][-1] == 1


def test_a_group_in_front_of_all_entries(node):
    """What it was said to have read is not counted on, as in Redis 7.4; in 7.0 its lag becomes -1."""
    wire = node.wire()
    wire("XADD", "s", 5, "f", "v")
    wire("XGROUP", "CREATE", "s", "g", 0, "ENTRIESREAD", 1)
    assert wire("XINFO", "GROUPS", "s")[0][8:] == [b"entries-read", 1, b"lag", 1]
    wire("XREADGROUP", "GROUP", "g", "c", "STREAMS", "s", ">")
    assert wire("XINFO", "GROUPS", "s")[0][8:] == [b"entries-read", 1, b"lag", 0]
