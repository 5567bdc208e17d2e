"""JSON commands. tests/process/test_json.py has the random ones, so these are mostly special forms and bad input."""
import base64
import json
import random
import re
import shlex
import struct

import pytest

import rdb
from servers import await_event, keys_on
from wire import ReplyError as E

DOCUMENT = b'{"n":1,"f":2.5,"s":"h\\n","t":true,"z":null,"l":[1,"x",[2]],"o":{"n":3,"l":[]}}'
NO_KEY, NO_PATH = E("ERR could not perform this operation on a key that doesn't exist"), "ERR Path does not exist"
EXPECTED = "WRONGTYPE wrong type of path value - expected "

# A command on DOCUMENT, its reply, and its reply in RESP3 if that differs.
REPLIES = [
    ("GET k", DOCUMENT), ("GET none $", None), ("GET k o.n", b"3"), ("GET k ..n", b"1"), ("GET k .x", E(NO_PATH)),
    ("GET k '[\"l\"][-9]'", b"1"), ("GET k n .f n", b'{"n":1,".f":2.5}'), ("GET k n $..n $[", b'{"n":[1],"$..n":[1,3]}'),
    ("GET k INDENT _ NEWLINE / SPACE + NOESCAPE $.o", b'[/_{/__"n":+3,/__"l":+[]/_}/]'),
    ("GET k FORMAT EXPAND $.o .s", E("ERR FORMAT argument is not supported on RESP2"), [[{b"n": 3, b"l": []}], [b"h\n"]]),
    ("GET k $.l[*] FORMAT EXPAND1", b'[1,"x",[2]]', [[1, b'"x"', b"[2]"]]),
    ("GET string", E("Existing key has wrong Redis type")), ("MGET k none string $..n", [b"[1,3]", None, None]),
    ("MGET k k x", [None, None]), ("TYPE k", b"object", [b"object"]), ("TYPE k $.f", [b"number"], [[b"number"]]),
    ("TYPE none $", None, [None]), ("RESP k o", ["{", b"n", 3, b"l", ["["]]),
    ("RESP k '$[\"f\",\"t\",\"z\"]'", [b"2.5", "true", None], [2.5, "true", None]),
    ("STRLEN k s", 2), ("STRLEN k n", E(EXPECTED + "string")), ("STRLEN none", None), ("STRLEN none $", NO_KEY),
    ("ARRLEN k n", E(NO_PATH + " or not an array")), ("OBJLEN k x", None), ("OBJKEYS k o", [b"n", b"l"]),
    ("ARRINDEX k l [2]", 2), ("ARRINDEX k l [2] 0 -1", -1), ("ARRINDEX k l [2] 9", 2), ("ARRINDEX k l 1.0", -1),
    ("SET none $.a 1", E("ERR new objects must be created at the root")), ("SET none $ 1 XX", None), ("SET k $.x.y 1", None),
    ("SET k $..x 1", E("Err wrong static path")), ("SET k l[3] 1", E("ERR array index out of range")),
    ("SET k $ 1 NX XX", E("ERR syntax error")), ("SET k $ '{\"a\":1,}'", E("trailing comma at line 1 column 8")),
    ("NUMINCRBY k ..n 2", b"5", [3, 5]), ("NUMINCRBY k $.l[0,1,0] 0.5", b"[1.5,null,2.0]", [1.5, None, 2.0]),
    ("NUMINCRBY k s 1", E(NO_PATH + " or does not contains a number"), [None]), ("NUMINCRBY k n true", E("bad input number")),
    ("NUMPOWBY k o.n 39", b"4052555153018976267", [3 ** 39]), ("NUMPOWBY k $..n 40", E("ERR numeric overflow")),
    ("NUMINCRBY k $.l[0,0] 5000000000000000000", E("ERR numeric overflow")), ("NUMMULTBY k f 1e308", E("ERR result is not a number")),
    ("TOGGLE k t", b"false"), ("TOGGLE none $", NO_KEY), ("STRAPPEND k s '\"é\"'", 4), ("STRAPPEND k s 1", E(EXPECTED + "string")),
    ("ARRAPPEND k ..l 1 2", 2), ("ARRINSERT k $..l 2 0", E("ERR index out of bounds")), ("ARRTRIM k l 1 9", 2),
    ("ARRPOP k l", b"[2]"), ("ARRPOP k o.l", None),
    ("ARRPOP k FORMAT EXPAND $.l", E("ERR FORMAT argument is not supported on RESP2"), [[2]]),
    ("DEL k $..*", 7), ("DEL none", 0), ("CLEAR k $.*", 4), ("DEBUG MEMORY none", 0), ("DEBUG MEMORY k $..l", [11, 2]),
]


@pytest.fixture
def client(node):
    return node.wire()


@pytest.mark.parametrize("resp", [2, 3])
def test_replies(node, resp):
    wire = node.wire(resp=resp)
    wire("SET", "string", "x")
    for line, *replies in REPLIES:
        wire("JSON.SET", "k", "$", DOCUMENT)
        reply = wire.any(*(word.encode() for word in shlex.split("JSON." + line)))
        assert reply == replies[0 if resp == 2 else -1], line
        assert not isinstance(reply, E) or wire("JSON.GET", "k") == DOCUMENT, line


def stored(wire, text, *options):
    wire("JSON.SET", "k", "$", text.encode(), *options)
    return wire("JSON.GET", "k").decode()


def test_text_becomes_canonical(client):
    exact = "[9223372036854775807,-9223372036854775808,18446744073709551615,0.1,0.00001,5e-324,1.7976931348623157e308]"
    assert stored(client, exact) == exact
    assert stored(client, "[-0,1.50,1E2,1e15,1e16,0.000001,1e-999,18446744073709551616,1234567890123456789.0]") == \
        "[-0.0,1.5,100.0,1000000000000000.0,1e16,1e-6,0.0,1.8446744073709552e19,1.2345678901234568e18]"
    assert stored(client, r' "\/\u00e9\uD83D\uDE00\u000A\u001F\u0000" ') == r'"/é😀\n\u001f\u0000"'
    assert stored(client, r'{"b":1, "a":{"x":1,"x":2}, "\u0062":[ ]}') == '{"b":[],"a":{"x":2}}'
    repeats = "{%s}" % ",".join(f'"{i % 700}":{i}' for i in range(1000))
    assert stored(client, repeats) == json.dumps(json.loads(repeats), separators=(",", ":"))
    assert stored(client, '{"v":[3.14159,1,0.3],"x":3.14159}', "FPHA", "fp16") == '{"v":[3.14,1.0,0.3],"x":3.14159}'
    assert "out of range" in client.error("JSON.SET", "k", "$", "[1e5]", "FPHA", "FP16")


def test_invalid_text_and_paths(client):
    stored(client, "[1]")
    for text in [b"", b" ", b"01", b"1.", b"-", b"1e", b"1e999", b"NaN", b"tru", b"[1,]", b"[1 2]", b"[", b"{1:2}", b'{"a"}', b'"a',
                 b'"\n"', rb'"\x"', rb'"\ud800"', rb'"\udc00"', b'"\xff"', b'"\xc0\x80"', b'"\xed\xa0\x80"', b"1 1", b"1\0", b"[" * 99999]:
        assert " at line " in client.error("JSON.SET", "k", "$", text), text
    for path in [b"", b"$.", b"$..", b"$[", b"$[01]", b"$['a", b"$[1,]", b"$.a b", b"$.\xff", b"$[?(@<)]", b"$[?" + b"(" * 9999, b"a" * 300000]:
        assert client.error("JSON.DEL", "k", path).startswith("Error occurred at position"), path
    assert client("JSON.GET", "k") == b"[1]"


def test_paths_of_the_rfc_that_redis_refuses(client):
    stored(client, '[{"é":1},"ab",[1,2],100]')
    for path, result in [("$[0].é", [1]), (r"$[0]['\u00e9']", [1]), ("$[::-2]", [100, "ab"]), ("$[3,1:2]", [100, "ab"]),
                         ("$[?!@.*]", ["ab", 100]), ("$[?@==1e2]", [100]), ("$[?length(@)==2]", ["ab", [1, 2]]),
                         ("$[?count(@.*)>1]", [[1, 2]]), ("$[?match(@,'a')]", []), ("$[?search(@,'a')]", ["ab"])]:
        assert json.loads(client("JSON.GET", "k", path.encode())) == result, path


@pytest.mark.parametrize("leaf", ["1", '"%s"' % ("x" * 3000)], ids=["text", "tree"])
def test_depth(client, leaf):
    deepest, inner = "[" * 128 + leaf + "]" * 128, "$" + "[0]" * 127
    assert stored(client, deepest) == deepest
    for name, *rest in ("SET", "$", f"[{deepest}]"), ("SET", inner, "[[]]"), ("MERGE", inner, '{"a":{}}'), ("ARRAPPEND", inner, "[]"):
        assert "recursion limit exceeded" in client.error("JSON." + name, "k", *rest)
    assert "nested too deeply" in client.error("JSON.RESP", "k")
    assert client("JSON.ARRAPPEND", "k", inner, 2) == [2]


def test_work_is_limited(big_node):
    wire = big_node.wire()
    text = stored(wire, "[" * 60 + '"%s!"' % ("a" * 60) + "]" * 60)
    for path in "$" + "..*" * 20, "$" + "[0,0]" * 50 + ".x", "$" + "..[?$" * 9 + ".x" + "]" * 9, "$..[?@=~'^(?=a)(a+)+$']":
        assert "too much work" in wire.error("JSON.DEL", "k", path), path
    assert "longer than 512 MiB" in wire.error("JSON.GET", "k", "INDENT", " " * 1000000)
    assert wire("JSON.GET", "k").decode() == text


def matching(wire, test):
    return json.loads(wire("JSON.GET", "k", f"$[?{test}].n"))


def test_the_work_of_a_pattern_is_linear(big_node):
    wire = big_node.wire()
    words = "the fox jumps over a lazy dog, tut " * 15000
    stored(wire, json.dumps([{"n": 0, "t": words}, {"n": 1, "t": words + "cat"}, {"n": 2, "t": "a" * 60 + "!"}]))
    for pattern in "fox.*dog.*cat", "(?i)FOX.+?dog[^!]+(cat|cow)$":
        assert matching(wire, f"@.t=~'{pattern}'") == [1], pattern
    assert (matching(wire, "match(@.t,'.*fox.*dog.*t ')"), matching(wire, "@.t=~'^(a+)+$'")) == ([0], [])


def test_a_pattern_matches_alike_in_one_pass(client):
    """The first text makes each pattern exceed its allowance for backtracking, so the others are matched without it."""
    rng = random.Random(1)
    atoms = ["a", "b", "é", ".", "[ab]", "[^a]", "[+]", r"\+", r"\w", r"\\", "(a|bé)", "(?:a+b)", "(?i:B)", "(?s:.)", "(a|)"]
    texts = ["".join(rng.choices("aabbé+\\\n", k=rng.randrange(6))) for _ in range(60)]
    stored(client, json.dumps([{"t": "z" * 40 + "!y"}, *({"n": n, "t": t} for n, t in enumerate(texts))]))
    for _ in range(150):
        pattern = "(z+)+y|" + rng.choice(["", "^"]) + "".join(
            rng.choice(atoms) + rng.choice(["", "+", "+?", "*", "?", "{2}", "{1,2}", "{1,}"]) for _ in range(3))
        for function, test in ("search", re.search), ("match", re.fullmatch):
            assert matching(client, f"{function}(@.t,{json.dumps(pattern, ensure_ascii=False)})") == \
                [n for n, t in enumerate(texts) if test(pattern, t)], (function, pattern)


def test_integers_above_63_bits_stay_exact(client):
    for number, command, operand, result in [
            (2 ** 63, "NUMINCRBY", 1, 2 ** 63 + 1), (2 ** 63, "NUMINCRBY", -1, 2 ** 63 - 1), (-1, "NUMINCRBY", 2 ** 64 - 1, 2 ** 64 - 2),
            (2 ** 63, "NUMMULTBY", -1, -2 ** 63), (2 ** 63 + 1, "NUMPOWBY", 1, 2 ** 63 + 1), (2 ** 64 - 1, "NUMINCRBY", 1, "1.8446744073709552e19"),
            (2 ** 64 - 1, "NUMMULTBY", 2 ** 64 - 1, "3.402823669209385e38")]:
        stored(client, f"[{number}]")
        assert client("JSON." + command, "k", "$[0]", operand).decode() == f"[{result}]"


def test_merge_patches_outer_matches_first(client):
    stored(client, '{"o":{"x":1,"o":{"x":2,"y":3}}}')
    client("JSON.MERGE", "k", "$..o", '{"x":null,"n":{"z":null}}')
    assert client("JSON.GET", "k") == b'{"o":{"o":{"y":3,"n":{}},"n":{}}}'


def test_several_shards(big_node):
    wire = big_node.wire()
    a, b = (keys_on(shard, big_node.shards, 1)[0] for shard in (0, 1))
    large = json.dumps({f"m{i}": i for i in range(999)})
    wire("JSON.MSET", a, "$", large, b, "$", large)
    assert "line 1" in wire.error("JSON.MSET", a, "m7", 0, b, "m7", "x")
    assert wire("JSON.MGET", a, b, "m7") == [b"7", b"7"]
    commands = [("JSON.MSET", a, "m7", 1, b, "m7", 2), ("JSON.SET", b, "$..x", 1), ("JSON.GET", b, "m7"), ("JSON.GET", a, "m7")]
    assert wire.pipeline([("MULTI",), *commands, ("EXEC",)])[-1] == ["OK", E("Err wrong static path"), b"2", b"1"]
    script = "return redis.call('JSON.NUMINCRBY', KEYS[2], 'm7', redis.call('JSON.GET', KEYS[1], 'm900'))"
    assert wire("EVAL", script, 2, a, b) == b"902"


@pytest.mark.parametrize("before, writes, after", [
    ("{}", "$.a {} $.a.x 1", '{"a":{}}'), ("{}", "$.a 1 $.b 2 $.a 3", '{"a":1,"b":2}'), ('{"a":0}', "$.a 1 $.a 2", '{"a":2}'),
    ('{"a":0,"b":0}', '$ {"c":0,"b":0,"a":0} $.* 1', '{"c":0,"b":1,"a":1}'), ('{"a":0}', "$ {} $.a 1 $.b 2", '{"b":2}'),
    ("[1,2]", "$[0] 2 $[?(@==2)] 9", "[2,9]"), ("[1,2]", "$ [1,2,3] $[-1] 9", "[1,9,3]"), ('{"a":{}}', "$.a [] $.a.x 1", '{"a":[]}')])
def test_mset_evaluates_all_paths_first(big_node, before, writes, after):
    wire, words = big_node.wire(), writes.split()
    keys = [keys_on(shard, big_node.shards, 1)[0] for shard in range(3)]
    command = ["JSON.MSET", *(word for path, value in zip(words[::2], words[1::2]) for key in keys for word in (key, path, value))]
    for commands in ([command], [("MULTI",), command, ("EXEC",)]):
        wire("JSON.MSET", *(word for key in keys for word in (key, "$", before)))
        assert wire.pipeline(commands)[-1] in ("OK", ["OK"])
        assert wire("JSON.MGET", *keys, ".") == [after.encode()] * 3


def test_ttl_watch_tracking_and_events(node, client):
    listener, watcher = node.wire(), node.wire(resp=3)
    stored(client, '{"a":1}')
    client("EXPIRE", "k", 1000)
    node.config_set("notify-keyspace-events", "Kgd")
    listener("SUBSCRIBE", "__keyspace@0__:k")
    watcher.pipeline([("CLIENT", "TRACKING", "ON"), ("WATCH", "k"), ("JSON.GET", "k"), ("MULTI",)])
    client("JSON.NUMINCRBY", "k", "a", 1)
    assert watcher.read() == [b"invalidate", [b"k"]] and watcher("EXEC") is None
    stored(client, "[1]")
    assert client("TTL", "k") > 0 and client("JSON.DEL", "k", "$.none") == 0
    assert client("JSON.FORGET", "k", "$[0]") == 1 and client("EXISTS", "k") == 0
    assert [listener.read()[2] for _ in range(3)] == [b"json.numincrby", b"json.set", b"json.del"]


def test_whole_documents_are_read_directly(node, client):
    stored(client, "[1]")

    def are_direct():
        before = int(node.info("bulkhead", client)["direct_reads"])
        assert [client("JSON.GET", "k", *path) for path in ([], ["."], ["$"], ["*"])] == [b"[1]", b"[1]", b"[[1]]", b"1"]
        return int(node.info("bulkhead", client)["direct_reads"]) == before + 3
    await_event("the proxy answers", are_direct)


def test_memory(client):
    for count in 20, 5000:
        text = stored(client, json.dumps({f"user:{i}": {"name": f"name {i}", "tags": ["a", "b"], "age": i} for i in range(count)}))
        assert len(text) < client("MEMORY", "USAGE", "k", "SAMPLES", 0) < 1.5 * len(text)


def payload(version, content, more=b""):
    module = int.from_bytes(base64.urlsafe_b64decode("ReJSON-RLAA="), "big") | version
    return rdb.seal(b"\x07" + rdb.length(module) + b"\x05" + rdb.length(len(content)) + content + more + b"\0")


def test_dump_and_restore(client):
    stored(client, DOCUMENT.decode())
    assert client("DUMP", "k") == payload(3, DOCUMENT)
    cbor = (bytes.fromhex("88 a1 610a 3863 1b ffffffffffffffff f9 3e00 f6 d84d 44 ffff 0200 da00010000 42 c03f d854 44") +
            struct.pack("<2e", 0.3, 300.25) + b"\xd8\x55\x44" + struct.pack("<f", 0.1))
    for version, content, text in [(3, b"[ 1.0 ]", b"[1.0]"),
                                   (4, cbor, b'[{"\\n":-100},18446744073709551615,1.5,null,[-1,2],[1.5],[0.3,300.25],[0.1]]')]:
        client("RESTORE", "k", 0, payload(version, content), "REPLACE")
        assert client("JSON.GET", "k") == text
    for index in (b"\x02\x00", b"\x02\x01\x05\x01k\x05\x01i"):
        assert client("RESTORE", "old", 0, payload(2, b"[2]", index), "REPLACE") == "OK" and client("JSON.GET", "old") == b"[2]"
    for version, content in [(0, b"1"), (1, b"1"), (2, b"1"), (3, b"[1"), (5, b"1"), (4, cbor + b"\0"), (4, b"\xa1\x01\x01"), (4, b"\x61\xff"), (4, b"\xf9\x7c\x00"),
                             (4, b"\x81" * 129 + b"\0"), (4, b"\x9b" + b"\xff" * 8), *((4, cbor[:n]) for n in range(len(cbor)))]:
        assert client.error("RESTORE", "k", 0, payload(version, content), "REPLACE") == "ERR Bad data format"
    assert client("JSON.ARRLEN", "k") == 8
