"""Commands whose keys lie on several shards answer and act as if there were one. The random commands of
test_differential.py look at every command and option; here is what they do not meet: long values and replies, times
to live, keys that have expired, databases, memory that runs out, pipelines.
"""
import time

import pytest

from servers import IS_SANITIZED, MIB, await_event, keys_on
from wire import ReplyError

A, B, C, D = (keys_on(shard, 4, 1)[0] for shard in range(4))
A2, B2 = keys_on(0, 4, 2)[1], keys_on(1, 4, 2)[1]


def test_rename_carries_everything(server):
    wire = server.wire()
    wire("SET", A, "v", "PX", 100000)
    wire("HSET", A2, "f", "1", "g", "2")
    assert wire("RENAME", A, B) == "OK"
    assert wire("EXISTS", A) == 0 and wire("GET", B) == b"v"
    assert 40000 < wire("PTTL", B) <= 100000
    assert wire("RENAMENX", B, C) == 1 and wire("RENAMENX", C, C) == 0
    assert wire("RENAME", A2, C) == "OK"
    assert wire("TTL", C) == -1 and wire("HGETALL", C) == [b"f", b"1", b"g", b"2"]
    assert wire.error("RENAME", A, B) == "ERR no such key"
    wire("SET", D, "x")
    assert wire("RENAMENX", C, D) == 0
    assert wire("GET", D) == b"x" and wire("TYPE", C) == "hash"


@pytest.mark.parametrize("size", [1, 100, 5000, MIB, 6 * MIB])
@pytest.mark.unsanitized
def test_values_of_all_lengths_wander(server, size):
    if IS_SANITIZED and size > MIB:
        pytest.skip("takes long under a sanitizer")
    wire = server.wire()
    value = bytes(range(256)) * (size // 256) + b"x" * (size % 256)
    wire("SET", A, value)
    assert wire("COPY", A, B) == 1 and wire("COPY", A, B) == 0 and wire("COPY", A, C, "REPLACE") == 1
    assert wire("RENAME", B, D) == "OK"
    assert wire("MGET", A, B, C, D) == [value, None, value, value]
    assert wire("BITOP", "XOR", B, A, C) == size
    assert wire("STRLEN", B) == size and wire("BITCOUNT", B) == 0
    wire("RPUSH", A + "l", value)
    assert wire("LMOVE", A + "l", D + "l", "LEFT", "RIGHT") == value
    assert wire("LRANGE", D + "l", 0, -1) == [value] and wire("EXISTS", A + "l") == 0
    assert wire("MSETNX", A + "n", value, B + "n", value, C + "n", value) == 1
    assert wire("GET", C + "n") == value
    assert wire("MSETNX", A + "n", "1", D + "n", "2") == 0 and wire("EXISTS", D + "n") == 0


@pytest.mark.unsanitized
def test_a_union_needs_memory_for_its_members_once(node):
    """Not for what its sources, many of which may be one, hold together."""
    wire = node.wire()
    members = [b"%064d" % i for i in range(1000)]
    wire("SADD", A, *members)
    wire("ZADD", B, *(word for m in members for word in (b"1", m)))
    used = int(node.info("memory", wire)["node_memory_used"])
    if not IS_SANITIZED:  # a sanitizer keeps what was freed
        node.config_set("node-memory", str((used + 128 * MIB) * 10 // 9), wire)  # the last tenth is for no data
    assert wire("SUNIONSTORE", C, *[A] * 2000) == 1000
    assert wire("ZUNIONSTORE", C, 2000, *[B] * 2000) == 1000
    assert wire("ZSCORE", C, members[0]) == b"2000"
    assert len(wire("ZUNION", 2000, *[B] * 2000)) == 1000


@pytest.mark.parametrize("count", [10, 3000, 60000])
@pytest.mark.unsanitized
def test_big_collections_wander(server, count):
    """Their replies are longer than a ring holds inline."""
    if IS_SANITIZED and count > 3000:
        pytest.skip("takes long under a sanitizer")
    wire = server.wire()
    members = [b"member:%d" % i for i in range(count)]
    for at in range(0, count, 5000):
        wire("SADD", A, *members[at:at + 5000])
        wire("RPUSH", B, *members[at:at + 5000])
        wire("ZADD", C, *[w for i in range(at, min(at + 5000, count)) for w in (i, members[i])])
        wire("SADD", D, *members[at:at + 5000:2])
    assert set(wire("SUNION", A, D)) == set(members)
    assert set(wire("SDIFF", A, D)) == set(members[1::2]) if count <= 5000 else len(wire("SDIFF", A, D)) == count // 2
    assert wire("SINTERSTORE", B2, A, D) == wire("SCARD", D)
    assert wire("ZUNIONSTORE", A2, 2, C, D) == count
    assert wire("ZINTERCARD", 2, A2, C) == count
    popped = wire("LMPOP", 3, A + "none", D + "none", B, "RIGHT", "COUNT", count - 1)
    assert popped == [B.encode(), members[:0:-1]]
    assert wire("LRANGE", B, 0, -1) == members[:1]
    assert wire("ZMPOP", 2, A + "none", C, "MIN", "COUNT", count)[1][-1] == [members[-1], b"%d" % (count - 1)]
    assert wire("EXISTS", C) == 0
    assert wire("RENAME", A, C) == "OK" and wire("SCARD", C) == count
    assert wire("COPY", A2, B) == 0 and wire("COPY", A2, B, "REPLACE") == 1 and wire("ZCARD", B) == count


def test_expired_keys_are_not_there(server):
    """On whichever shard they lie, and whether or not their shard has removed them yet."""
    wire = server.wire()
    wire("SADD", A, "1", "2")
    wire("SADD", B, "2", "3")
    wire("PEXPIRE", B, 1)
    wire("SET", C, "x", "PX", 1)
    time.sleep(0.005)  # until the clock shows that they have expired
    assert wire("SINTER", A, B) == [] and sorted(wire("SUNION", A, B)) == [b"1", b"2"]
    assert wire.error("RENAME", C, D) == "ERR no such key"
    assert wire("RENAMENX", A, C) == 1
    assert wire("SMOVE", C, B, "1") == 1 and wire("SMEMBERS", B) == [b"1"] and wire("TTL", B) == -1


def test_wrong_types_change_nothing(server):
    wire = server.wire()
    wire("MSET", A, "1", B, "2")
    wire("RPUSH", C, "c")
    wire("SADD", D, "d")
    for words in (("LMOVE", C, A, "LEFT", "LEFT"), ("LMOVE", A, C, "LEFT", "LEFT"), ("SMOVE", D, A, "d"),
                  ("SMOVE", A, D, "d"), ("SUNIONSTORE", B, D, C), ("ZUNIONSTORE", B, 2, D, C), ("PFMERGE", A, D),
                  ("BITOP", "AND", B, A, D), ("LMPOP", 2, D, C, "LEFT"), ("ZMPOP", 2, C, D, "MIN"),
                  ("SINTER", D, C), ("PFCOUNT", D, C), ("GEOSEARCHSTORE", A, D, "FROMMEMBER", "d", "BYRADIUS", 1,
                                                        "km")):
        assert wire.error(*words).startswith("WRONGTYPE "), words
    assert wire("MGET", A, B) == [b"1", b"2"]
    assert wire("LRANGE", C, 0, -1) == [b"c"] and wire("SMEMBERS", D) == [b"d"]


def test_other_databases(server):
    wire = server.wire()
    wire("SELECT", 3)
    wire("SET", A, "three")
    assert wire("COPY", A, B, "DB", 5) == 1
    assert wire("RENAME", A, C) == "OK"
    assert wire("MGET", A, B, C) == [None, None, b"three"]
    wire("SELECT", 5)
    assert wire("MGET", A, B, C) == [None, b"three", None]
    wire("RPUSH", A, "x")
    assert wire("RPOPLPUSH", A, D) == b"x"
    wire("SELECT", 0)
    assert wire("EXISTS", A, B, C, D) == 0


def test_groups_of_several_streams(server):
    wire = server.wire()
    for key in (A, B, C):
        wire("XADD", key, "1-1", "f", key)
        wire("XADD", key, "2-1", "f", "second")
        wire("XGROUP", "CREATE", key, "g", "0")
    got = wire("XREADGROUP", "GROUP", "g", "c", "COUNT", 1, "STREAMS", A, B, C, ">", ">", ">")
    assert got == [[key.encode(), [[b"1-1", [b"f", key.encode()]]]] for key in (A, B, C)]
    assert [wire("XPENDING", key, "g")[0] for key in (A, B, C)] == [1, 1, 1]
    assert wire("XREADGROUP", "GROUP", "g", "c", "NOACK", "STREAMS", B, A, ">", "0") == \
        [[B.encode(), [[b"2-1", [b"f", b"second"]]]], [A.encode(), [[b"1-1", [b"f", A.encode()]]]]]
    assert wire("XREADGROUP", "GROUP", "g", "c", "STREAMS", B, ">") is None
    error = wire.error("XREADGROUP", "GROUP", "g", "c", "STREAMS", A, D, ">", ">")
    assert error.startswith(f"NOGROUP No such key '{D}' or consumer group 'g'")
    assert wire("XPENDING", A, "g")[0] == 1
    assert wire("XREAD", "COUNT", 1, "STREAMS", C, A, "1-1", "1-1") == \
        [[C.encode(), [[b"2-1", [b"f", b"second"]]]], [A.encode(), [[b"2-1", [b"f", b"second"]]]]]


def test_pipelines_keep_their_order(server):
    """A command over several shards, and what its connection sends before and after it, each on other shards."""
    wire = server.wire()
    sent, expected = [], []
    for i in range(300):
        sent += [("RPUSH", A, i), ("LMOVE", A, B, "LEFT", "RIGHT"), ("LLEN", A), ("LLEN", B), ("LINDEX", B, -1),
                 ("SET", C, i), ("COPY", C, D, "REPLACE"), ("GET", D), ("RENAME", D, C), ("MGET", C, D)]
        text = b"%d" % i
        expected += [1, text, 0, i + 1, text, "OK", 1, text, "OK", [text, None]]
    assert wire.pipeline(sent) == expected


def test_what_does_not_fit_changes_nothing(big_node):
    """A copy into a shard that is full is refused, and the source stays."""
    wire = big_node.wire()
    wire("SET", A, b"x" * 4 * MIB)
    wire("RPUSH", C, "c")
    big_node.config_set("maxmemory", str(4 * MIB))
    await_event("its shard is full", lambda: isinstance(wire.any("APPEND", A, "x"), ReplyError))
    assert wire("LLEN", C) == 1
    text = wire.error("COPY", A, B)
    assert text.startswith("OOM command not allowed"), text
    assert wire("EXISTS", B) == 0 and wire("STRLEN", A) >= 4 * MIB
    big_node.config_set("maxmemory", "0")
    await_event("there is room", lambda: wire.any("COPY", A, B) == 1)
