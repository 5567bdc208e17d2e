"""BF.*, CF.*, CMS.* and TOPK.*. No packaged Redis has them; the replies here are those of RedisBloom 8.8."""
import random
import struct

import pytest

import filter_model
import rdb
from wire import ReplyError

WRITES = ["BF.ADD bf x", "CF.ADD cf x", "CMS.INCRBY cms x 1", "TOPK.ADD topk x"]

# A command, and its reply as RESP3 with blanks for line ends. They run in order.
REPLIES = """
BF.MADD bf a b                                  | *2 #f #t
BF.MEXISTS bf b c                               | *2 #t #f
BF.EXISTS string a                              | #f
BF.CARD bf                                      | :2
BF.CARD absent                                  | :0
BF.INFO bf size                                 | %1 +Size :240
BF.INSERT b2 CAPACITY 1 NONSCALING ITEMS a b c  | *2 #t -ERR non scaling filter is full
BF.INFO b2 | %5 +Capacity :1 +Size :104 +Number of filters :1 +Number of items inserted :1 +Expansion rate _
BF.DEBUG b2 | *2 $6 size:1 $66 bytes:8 bits:64 hashes:7 hashwidth:64 capacity:1 size:1 ratio:0.01
CF.ADDNX cf a                                   | #f
CF.INSERTNX cf ITEMS a b                        | *2 :0 :1
CF.RESERVE c2 4 EXPANSION 0                     | +OK
CF.INSERT c2 NOCREATE ITEMS a b c d e f         | *6 #t #t #t #f #f #t
CF.INSERTNX c2 ITEMS g                          | *1 :-1
CF.DEL cf a                                     | #t
CF.MEXISTS cf a b                               | *2 #f #t
CF.COMPACT cf                                   | +OK
CF.DEBUG cf | $79 bktsize:2 buckets:512 items:1 deletes:0 filters:1 max_iterations:20 expansion:1
CMS.INITBYPROB s2 0.1 0.125                     | +OK
CMS.INCRBY s2 a 2 b 7                           | *2 :2 :7
CMS.MERGE cms 2 cms s2 WEIGHTS 3 2              | +OK
CMS.QUERY cms a b c                             | *3 :19 :14 :0
CMS.INFO cms                                    | %3 +width :20 +depth :3 +count :33
TOPK.INCRBY topk b 5 c 3                        | *2 _ $1 a
TOPK.QUERY topk a b                             | *2 #f #t
TOPK.COUNT topk a b                             | *2 :1 :5
TOPK.LIST topk WITHCOUNT                        | *4 $1 b :5 $1 c :3
TOPK.INFO topk                                  | %4 +k :2 +width :50 +depth :4 +decay ,0.9
"""

# A command, and the start of its error.
ERRORS = """
BF.ADD cf a                                     | WRONGTYPE
BF.RESERVE bf 0.1 1                             | ERR item exists
BF.RESERVE k nan 1                              | ERR bad error rate
BF.RESERVE k 1 1                                | ERR error rate must be in the range
BF.RESERVE k 0.1 0                              | ERR capacity must be in the range
BF.RESERVE k 0.1 1 EXPANSION                    | ERR no expansion
BF.RESERVE k 0.1 1 EXPANSION 2 NONSCALING       | Nonscaling filters cannot expand
BF.RESERVE k 1e-300 1000000000                  | ERR Insufficient memory
BF.INSERT k NOCREATE ITEMS a                    | ERR not found
BF.INSERT k CAPACITY 5 ITEMS                    | ERR wrong number of arguments
BF.INSERT k x ITEMS a                           | Unknown argument received
BF.INFO bf x                                    | Invalid information value
BF.LOADCHUNK k 1 x                              | ERR received bad data
BF.LOADCHUNK bf -9223372036854775808 x          | ERR received bad data
BF.LOADCHUNK bf 146 x                           | ERR invalid offset
BF.LOADCHUNK bf 146 xy                          | ERR invalid chunk
CF.RESERVE k 3                                  | Capacity must be in the range
CF.RESERVE k 1000 BUCKETSIZE 256                | BUCKETSIZE: value must be in the range [1, 255]
CF.RESERVE k 1000 x EXPANSION                   | Couldn't parse EXPANSION
CF.DEL string a                                 | Not found
CF.SCANDUMP cf -1                               | Invalid position
CF.LOADCHUNK k 1 x                              | Invalid header
CF.LOADCHUNK cf 1026 xy                         | Couldn't load chunk!
CMS.INITBYDIM string 1 1                        | CMS: key already exists
CMS.INITBYDIM k 4000000000000 4                 | CMS: Insufficient memory
CMS.INITBYPROB k 1e-300 0.1                     | CMS: invalid init arguments
CMS.INCRBY cms a 1 b -1                         | CMS: Number cannot be negative
CMS.MERGE cms 2 cms                             | CMS: wrong number of keys
CMS.MERGE cms x cms                             | CMS: invalid numkeys
CMS.MERGE cms 1 absent                          | CMS: key does not exist
CMS.MERGE cms 1 cms WEIGHTS -1                  | CMS: MERGE overflow
CMS.MERGE cms 1 cms WEIGHTS 1000000000          | CMS: MERGE overflow
TOPK.RESERVE k 0                                | TopK: invalid k
TOPK.RESERVE k 1 4000000000 9000 0.9            | ERR Insufficient memory
TOPK.RESERVE k 1 1 1 1.5                        | TopK: invalid decay value
TOPK.INCRBY topk a 1 b 100001                   | TopK: increment must be an integer
TOPK.ADD absent a                               | TopK: key does not exist
"""


def rows(table):
    return [(command.split(), reply) for command, reply in (line.split(" | ") for line in table.strip().splitlines())]


def filled(node, resp=2):
    wire = node.wire(resp=resp)
    for line in ("SET string v", "BF.ADD bf a", "CF.ADD cf a", "CMS.INITBYDIM cms 20 3", "CMS.INCRBY cms a 5",
                 "TOPK.RESERVE topk 2 50 4 0.9", "TOPK.ADD topk a"):
        wire(*line.split())
    return wire


def test_replies(node):
    wire = filled(node, resp=3)
    for command, reply in rows(REPLIES):
        assert wire.raw_call(*command).decode().replace("\r\n", " ").strip() == reply, command


def test_errors_change_nothing(node):
    wire = filled(node)
    before = wire("DEBUG", "DIGEST")
    for command, error in rows(ERRORS):
        assert wire.error(*command).startswith(error), command
    assert wire("DEBUG", "DIGEST") == before


def chunks_of(wire, prefix, key):
    cursor = 0
    while (reply := wire(f"{prefix}.SCANDUMP", key, cursor))[0]:
        cursor = reply[0]
        yield reply


def test_values_go_on_after_restore_and_loadchunk(node):
    wire, rng, models = node.wire(), random.Random(1), filter_model.samples()
    filter_model.random_steps(rng, models, 1500)
    for key, model in models.items():
        wire("RESTORE", key, 0, rdb.seal(model.value()))
        if (prefix := model.creation[0][:2]) in ("BF", "CF"):
            for cursor, chunk in chunks_of(wire, prefix, key):
                wire(f"{prefix}.LOADCHUNK", "loaded", cursor, chunk)
            wire("RENAME", "loaded", key)
    commands, replies = filter_model.random_steps(rng, models, 500)
    assert wire.pipeline(commands) == replies


def test_first_chunks_have_the_format_of_redis(node):
    wire = filled(node)
    assert struct.unpack("<QIIIQQQddIQB", wire("BF.SCANDUMP", "bf", 0)[1]) == \
        (1, 1, 5, 2, 144, 1152, 1, 0.005, pytest.approx(11.0277534), 8, 100, 0)
    assert struct.unpack("<QQQQHHH", wire("CF.SCANDUMP", "cf", 0)[1]) == (1, 512, 0, 1, 2, 20, 1)


def test_truncated_payloads_are_refused(node):
    wire = filled(node)
    for model in filter_model.Bloom(0.1, 3, 2), filter_model.Cuckoo(2, 2, 1, 1), filter_model.Sketch(2, 2), filter_model.TopK(2, 1, 1):
        value = model.value()
        assert wire.pipeline([("RESTORE", "bf", 0, rdb.seal(value[:n]), "REPLACE") for n in range(1, len(value))]) == \
            [ReplyError("ERR Bad data format")] * (len(value) - 1)
    assert wire("BF.EXISTS", "bf", "a") == 1


def test_no_layer_exceeds_maxmemory(node):
    wire = node.wire()
    node.config_set("maxmemory", "30mb")
    assert wire.error("CF.RESERVE", "k", 100000000).startswith("ERR Insufficient memory")
    replies = wire("BF.INSERT", "k", "ERROR", 1e-9, "CAPACITY", 200, "EXPANSION", 32768, "ITEMS", *range(201))
    assert replies == [1] * 200 + [ReplyError("ERR problem inserting into filter")]


def test_commands_across_shards(node):
    wire, keys = node.wire(), [f"s{i}" for i in range(8)]
    commands = [command for key in keys for command in (("CMS.INITBYDIM", key, 3000, 2), ("CMS.INCRBY", key, "a", 1))]
    commands += [("CMS.MERGE", key, len(keys), *keys) for key in keys[:3]] + [("CMS.QUERY", key, "a") for key in keys[:4]]
    assert wire.pipeline([("MULTI",), *commands, ("EXEC",)])[-1][-4:] == [[8], [15], [29], [1]]
    script = "redis.call('CMS.MERGE', KEYS[4], 2, KEYS[1], KEYS[2]) return redis.call('CMS.QUERY', KEYS[4], 'a')"
    assert wire("EVAL", script, 4, *keys[:4]) == [23]


def test_a_write_is_announced_and_keeps_the_ttl(node):
    wire, watcher, listener = filled(node), node.wire(resp=3), node.wire()
    node.config_set("notify-keyspace-events", "Kd")
    listener("PSUBSCRIBE", "__keyspace@*")
    watcher("CLIENT", "TRACKING", "ON")
    for name, key, *rest in map(str.split, [*WRITES, "CMS.MERGE cms 1 cms"]):
        wire("EXPIREAT", key, 4000000000)
        watcher("WATCH", key)
        watcher(name.split(".")[0] + ".INFO", key)
        wire(name, key, *rest)
        assert listener.read()[-1].decode() == name.lower()
        assert watcher.read() == [b"invalidate", [key.encode()]]
        assert watcher.pipeline([("MULTI",), ("EXEC",)])[-1] is None
        assert wire("EXPIRETIME", key) == 4000000000


def test_topk_finds_frequent_items_of_any_bytes(node):
    wire, frequent = node.wire(), [b"", b"a\0b", bytes(5000) + b"x"]
    wire("TOPK.RESERVE", "k", 3, 64, 5, 0.9)
    wire("TOPK.ADD", "k", *range(500), *(item for i in range(100) for item in (*frequent, i)))
    wire("RESTORE", "copy", 0, wire("DUMP", "k"))
    assert sorted(wire("TOPK.LIST", "copy")) == sorted(frequent)
    assert wire("TOPK.QUERY", "copy", *frequent, "a") == [1, 1, 1, 0]


def test_the_module_is_listed(node):
    wire = node.wire(resp=3)
    assert {b"name": b"bf", b"ver": 80800, b"path": b"", b"args": []} in wire("HELLO")[b"modules"]
    assert b"module:name=bf,ver=80800," in wire("INFO")
    assert len(wire("COMMAND", "LIST", "FILTERBY", "MODULE", "bf")) == 38
