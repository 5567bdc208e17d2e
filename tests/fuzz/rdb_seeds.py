#!/usr/bin/python3
"""Makes the seeds of fuzz_rdb: files that Debian's redis-server writes, and one with what it no longer does.

    tests/fuzz/rdb_seeds.py     writes tests/fuzz/corpus/rdb/, over files of the same names
"""
import sys
import tempfile
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parent / "integration"), str(HERE.parent / "process")]

import rdb  # pylint: disable=wrong-import-position
from rdb_indexes import module_data, sample  # pylint: disable=wrong-import-position
from servers import RedisServer  # pylint: disable=wrong-import-position

# What the fuzzer reads before the file: long pieces and limits, short ones.
HEADS = (b"\x3f", b"\x45")

COLLECTIONS = [("RPUSH", "l", "a", 12345, "x" * 40), ("SADD", "s", "a", "b"), ("SADD", "i", 1, 2, 70000),
               ("HSET", "h", "f", "v", "g", 1), ("ZADD", "z", 1.5, "a", "-inf", "b")]
OTHERS = [("SET", "e", "v", "PXAT", 4102444800000), ("SELECT", 3), ("SET", "n", -300), ("SET", "c", "ab" * 40),
          ("FUNCTION", "LOAD", "#!lua name=m\nredis.register_function('f', function() return 1 end)")]
STREAM = [("XADD", "x", "1-1", "f", "v"), ("XADD", "x", "2-1", "f", "v"), ("XGROUP", "CREATE", "x", "g", "0"),
          ("XREADGROUP", "GROUP", "g", "c", "STREAMS", "x", ">")]
TABLES = {"hash_max_listpack_entries": 0, "set_max_intset_entries": 0, "zset_max_listpack_entries": 0,
          "list_max_listpack_size": 1, "maxmemory_policy": "allkeys-lru"}


def of_redis(commands, **settings):
    with tempfile.TemporaryDirectory() as directory:
        server = RedisServer(directory, **settings).start()
        try:
            wire = server.wire()
            for command in [*commands, ("SAVE",)]:
                wire(*command)
            return (Path(directory) / "dump.rdb").read_bytes()
        finally:
            server.stop()


def by_hand():
    """Kinds of old versions and of 7.4, and a module's; without a checksum."""
    items = (
        b"\x01\x01l\x02" + rdb.text(b"a") + rdb.text(b"b"),
        b"\x03\x01z\x02" + rdb.text(b"a") + b"\x031.5" + rdb.text(b"b") + b"\xff",
        b"\x0e\x01q\x01" + rdb.text(rdb.ziplist([b"a", b"bc"])),
        b"\x07\x01m\x81" + bytes(8) + b"\x05\x03abc\x02\x01\x04" + bytes(8) + b"\x00",
        b"\x18\x01h" + (1000).to_bytes(8, "little") + b"\x02\x00\x01f\x01g\x02\x01h\x01i",
        b"\xfd\x01\x00\x00\x00\x13\x01x" + bytes(10),
    )
    return b"REDIS0012" + b"".join(items) + b"\xff" + bytes(8)


def of_redis_8():
    """An array, key metadata, and a stream with a released entry and an idempotent id."""
    array = b"\x1c\x01a\x02\x01\x05" + b"\x00\x03\x01x" + b"\x01\x01" + bytes(8)
    group = b"\x01g" + bytes(3) + b"\x01" + bytes(25) + b"\x00" + b"\x01" + bytes(16)
    stream = b"\x1b\x01s" + bytes(9) + b"\x01" + group + b"\x3c\x3c\x01\x01p\x01\x01i\x01\x01\x01\x00"
    return b"REDIS0014" + array + b"\xf3\x01meta\x02\x05\x00" + stream + b"\xff" + bytes(8)


def of_redis_8_10():
    """Two templates, and a compact hash of each form."""
    templates = b"\xf2\x07\x02\x01a\x01b" + b"\xf2\x03\x01\x01c"
    packed = b"\x1e\x01p" + rdb.text(b"\x0f\0\0\0\x03\0" + b"\x07\x01" + b"\x01\x01" + b"\x82xy\x03" + b"\xff")
    return b"REDIS0015" + templates + packed + b"\x20\x01q\x03" + rdb.text(b"v" * 60) + b"\xff" + bytes(8)


def main():
    seeds = {
        "packed": of_redis(COLLECTIONS + OTHERS, maxmemory_policy="allkeys-lfu"),
        "tables": of_redis(COLLECTIONS, **TABLES),
        "stream": of_redis(STREAM),
        "old_and_new": by_hand(),
        "redis_8": of_redis_8(),
        "redis_8_10": of_redis_8_10(),
        "indexes": b"REDIS0012" + module_data(23, sample(23)) + module_data(27, sample(27)) + b"\xff" + bytes(8),
        "valkey_9": b"VALKEY080\xf3\x01j\x01\x00\x09" + b"\x16\x01h\x04" + (b"\x01f\x01v" + b"\xff" * 8) * 4 + b"\xff" + bytes(8),
    }
    folder = HERE / "corpus/rdb"
    folder.mkdir(exist_ok=True)
    for name, data in seeds.items():
        for head in HEADS:
            (folder / f"{name}_{head.hex()}").write_bytes(head + data)


main()
