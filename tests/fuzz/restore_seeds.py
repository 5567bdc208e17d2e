#!/usr/bin/python3
"""Makes the seeds of fuzz_restore that a person would not want to write by hand: what Debian's redis-server
writes for values of every type and encoding, and the kinds of older and newer servers.

    tests/fuzz/restore_seeds.py     writes tests/fuzz/corpus/restore/, over files of the same names
"""
import struct
import sys
import tempfile
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent / "integration"))

import rdb  # pylint: disable=wrong-import-position
from servers import RedisServer  # pylint: disable=wrong-import-position

CORPUS = HERE / "corpus" / "restore"
FAR_MS = 1900000000000  # behind the fuzzer's clock, which stands at 1800000000000

# Name, settings, and the commands that make the key "k".
STREAM = [["XADD", "k", "1-1", "f", "v", "g", "w"], ["XADD", "k", "1-2", "f", "x", "g", "y"],
          ["XADD", "k", "5-0", "other", "12345"]]
GROUP = STREAM + [["XGROUP", "CREATE", "k", "g", "0"], ["XREADGROUP", "GROUP", "g", "c", "COUNT", "2", "STREAMS", "k",
                                                       ">"],
                  ["XREADGROUP", "GROUP", "g", "d", "STREAMS", "k", ">"], ["XGROUP", "CREATE", "k", "empty", "$"],
                  ["XGROUP", "CREATECONSUMER", "k", "empty", "idle"], ["XDEL", "k", "1-2"]]
WRITTEN = [
    ("redis_string_raw", {}, [["SET", "k", "some text"]]),
    ("redis_string_lzf", {}, [["SET", "k", "abc" * 30]]),
    ("redis_list", {}, [["RPUSH", "k", "a", "1", "-300", "70000", "5000000000", "x" * 70, ""]]),
    ("redis_list_nodes", {"list-max-listpack-size": "2"}, [["RPUSH", "k", "a", "b", "c", "d", "e"]]),
    ("redis_list_plain", {}, [["DEBUG", "QUICKLIST-PACKED-THRESHOLD", "10"],
                              ["RPUSH", "k", "a", "b" * 12, "c", "d" * 12],
                              ["DEBUG", "QUICKLIST-PACKED-THRESHOLD", "0"]]),
    ("redis_set_intset16", {}, [["SADD", "k", "1", "2", "-3"]]),
    ("redis_set_intset32", {}, [["SADD", "k", "1", "70000"]]),
    ("redis_set_intset64", {}, [["SADD", "k", "1", "-5000000000"]]),
    ("redis_set", {}, [["SADD", "k", "1", "two", "three", "x" * 70]]),
    ("redis_hash_listpack", {}, [["HSET", "k", "a", "1", "b", "two", "", "x"]]),
    ("redis_hash", {"hash-max-listpack-entries": "1"}, [["HSET", "k", "a", "1", "b", "two", "", "x"]]),
    ("redis_zset_listpack", {}, [["ZADD", "k", "1", "a", "2.5", "b", "-inf", "c", "2.5", "7"]]),
    ("redis_zset", {"zset-max-listpack-entries": "1"}, [["ZADD", "k", "1", "a", "2.5", "b", "-inf", "c", "2.5", "7"]]),
    ("redis_stream", {}, STREAM),
    ("redis_stream_nodes", {"stream-node-max-entries": "1"}, STREAM),
    ("redis_stream_groups", {}, GROUP),
    ("redis_stream_empty", {}, [["XGROUP", "CREATE", "k", "g", "$", "MKSTREAM"]]),
]


def raw(value):
    return rdb.length(len(value)) + value


def raw_id(ms, seq):
    return struct.pack(">QQ", ms, seq)


def zipmap(fields):
    body = b"".join(bytes([len(f)]) + f + bytes([len(v), 1]) + v + b"\x00" for f, v in fields)
    return bytes([len(fields)]) + body + b"\xff"


def numbers(values):
    """A listpack of small numbers and short texts, and what an entry of a stream is made of."""
    body = b""
    for v in values:
        element = bytes([v]) if isinstance(v, int) else bytes([0x80 | len(v)]) + v
        body += element + bytes([len(element)])
    return struct.pack("<IH", len(body) + 7, len(values)) + body + b"\xff"


def stream(kind):
    """Two entries and a group, one of whose consumers has an entry pending."""
    node = numbers([2, 0, 1, b"f", 0, 2, 0, 0, b"v", 4, 0, 1, 0, 1, b"g", b"w", 6])
    out = bytes([kind]) + b"\x01" + raw(raw_id(1, 1)) + raw(node) + b"\x02" + b"\x02\x01"
    if kind > 15:
        out += b"\x01\x01" + b"\x00\x00" + b"\x02"
    out += b"\x01" + raw(b"g") + b"\x02\x01"
    if kind > 15:
        out += b"\x02"
    released = raw_id(2, 1) + bytes(8) + b"\x01" if kind > 26 else b""
    out += (b"\x02" if released else b"\x01") + raw_id(1, 1) + struct.pack("<Q", 1700000000000) + b"\x03" + released
    out += b"\x02" + raw(b"c") + struct.pack("<Q", 1700000000000)
    if kind > 19:
        out += struct.pack("<Q", 1700000000001)
    out += b"\x01" + raw_id(1, 1) + raw(b"d") + struct.pack("<Q", 1700000000000)
    if kind > 19:
        out += struct.pack("<q", -1)
    out += b"\x00"
    if released:
        out += b"\x01" + raw_id(2, 1)
    if kind > 21:  # a producer with one idempotent id
        out += b"\x3c\x3c\x01" + raw(b"p") + b"\x01" + raw(b"i") + b"\x01\x01" + b"\x01\x00"
    return out


def listpack_ex(triples):
    body = b""
    for field, value, at in triples:
        for x in (field, value):
            body += bytes([0x80 | len(x)]) + x + bytes([len(x) + 1])
        body += b"\x00\x01" if at == 0 else b"\xf4" + struct.pack("<q", at) + b"\x09"
    return struct.pack("<IH", len(body) + 7, 3 * len(triples)) + body + b"\xff"


def by_hand():
    """(name, body, RDB version) of the kinds that Redis 7.0 does not write."""
    some = [b"a", b"1", b"b", b"two"]
    texts = b"".join(raw(x) for x in some)
    yield "list", b"\x01\x04" + texts, 6
    yield "list_ziplist", b"\x0a" + raw(rdb.ziplist(some)), 6
    yield "list_quicklist", b"\x0e\x02" + raw(rdb.ziplist(some)) + raw(rdb.ziplist([b"c"])), 9
    yield "list_quicklist2_plain", b"\x12\x02\x01" + raw(b"plain") + b"\x02" + raw(rdb.listpack(some)), 10
    yield "set_listpack", b"\x14" + raw(rdb.listpack(some)), 11
    yield "zset_text", b"\x03\x03" + raw(b"a") + b"\x031.5" + raw(b"b") + b"\xfe" + raw(b"c") + b"\xff", 6
    yield "zset_ziplist", b"\x0c" + raw(rdb.ziplist([b"a", b"1", b"b", b"2"])), 9
    yield "hash_zipmap", b"\x09" + raw(zipmap([(b"a", b"1"), (b"b", b"")])), 2
    yield "hash_ziplist", b"\x0d" + raw(rdb.ziplist(some)), 9
    yield "hash_metadata", (b"\x18" + struct.pack("<Q", FAR_MS) + b"\x02\x01" + raw(b"a") + raw(b"1") + b"\x00" +
                            raw(b"b") + raw(b"2")), 12
    yield "hash_listpack_ex", b"\x19" + struct.pack("<Q", FAR_MS) + raw(listpack_ex(
        [(b"a", b"1", FAR_MS), (b"b", b"2", 0)])), 12
    yield "hash_expired", b"\x19" + struct.pack("<Q", 1000) + raw(listpack_ex([(b"a", b"1", 1000)])), 12
    yield "hash_valkey", b"\x16\x02" + raw(b"a") + raw(b"1") + struct.pack("<Q", FAR_MS) + raw(b"b") + raw(b"2") + b"\xff" * 8, 80
    for kind, version in ((15, 9), (19, 10), (21, 11), (26, 13), (27, 14)):
        yield f"stream_{kind}", stream(kind), version


def write(name, body, version):
    """The first byte says that the rest wants a footer, with this version."""
    (CORPUS / name).write_bytes(bytes([version << 1 | 1]) + body)


def main():
    for name, body, version in by_hand():
        write(name, body, version)
    with tempfile.TemporaryDirectory() as directory:
        server = RedisServer(directory).start()
        try:
            wire = server.wire()
            for name, settings, commands in WRITTEN:
                for setting, value in settings.items():
                    server.config_set(setting, value)
                for command in commands:
                    wire(*command)
                payload = wire("DUMP", "k")
                write(name, payload[:-10], struct.unpack("<H", payload[-10:-8])[0])
                server.restore()
                wire = server.wire()
        finally:
            server.stop()


if __name__ == "__main__":
    main()
