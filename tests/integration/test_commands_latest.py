"""What Bulkhead has from Redis 8.8 and Valkey 9.1, beside the real server: replies, keyspace events and COMMAND INFO."""
import random
import shlex

import pytest

import command_table
from servers import await_event, keys_on
from support import exports
from support.command_info import FIELDS, by_name, flat
from support.imports import consumed, program_of
from wire import ReplyError

REDIS, VALKEY = "redis-8.8", "valkey-9.1"
READ = "XREADGROUP GROUP g"
TRIANGLE = "BYPOLYGON 3 12 37 16 37 14 41"

# name: (reference, notify-keyspace-events, commands)
SCRIPTS = {
    "increx": (REDIS, "EAn", """
        INCREX a; INCREX a BYINT 5 UBOUND 3; INCREX a BYINT 5 UBOUND 3 SATURATE; INCREX a LBOUND 10 SATURATE
        INCREX n BYINT 5 UBOUND 3 EX 100; EXISTS n; INCREX a EXAT 4102444800; INCREX a EX 200 ENX; EXPIRETIME a
        INCREX a PERSIST; INCREX a PERSIST; INCREX a EXAT 1; INCREX a EXAT 1; EXISTS a; INCREX a ENX; INCREX a ENX PERSIST
        SET m 9223372036854775806; INCREX m BYINT 5; INCREX m BYINT 5 SATURATE; INCREX m UBOUND -9223372036854775807 SATURATE
        INCREX f BYFLOAT 1.5; INCREX f; INCREX f BYFLOAT 10 UBOUND 2; INCREX f BYFLOAT 10 UBOUND 2 SATURATE; GET f
        SET f inf; INCREX f BYFLOAT 1; SET f 1e4932; INCREX f BYFLOAT 1 UBOUND -1e4932 SATURATE"""),
    "overwritten": (REDIS, "EAnoc", """
        SET {t}s 1; SET {t}s 2; GETSET {t}s 1; MSET {t}s 1 {t}t 2; APPEND {t}s 1; INCR {t}s; RPUSH l a; SET l 1
        SADD e 1; SUNIONSTORE {t}t e; SUNIONSTORE {t}t e; SUNIONSTORE {t}t none; ZADD {t}z 1 a; ZUNIONSTORE {t}s 1 {t}z
        BITOP OR {t}s l; RENAME {t}s {t}z; COPY {t}z e REPLACE; COPY {t}z e REPLACE; SADD q 1; SORT q STORE e
        EVAL "return redis.call('RESTORE', 'e', 0, redis.call('DUMP', 'l'), 'REPLACE')" 2 e l"""),
    "subkeys": (REDIS, "EhgSTIV", """
        HSET h a 1 bb 2 a 3 c 3 d 4 e 5 'x|,:' 6; HSETNX h '' 1; HINCRBY h a 1; HINCRBYFLOAT h a 1; HDEL h a x a
        HEXPIRE h 100 FIELDS 2 bb x; HEXPIRE h 100 NX FIELDS 2 bb c; HPERSIST h FIELDS 2 bb d; HEXPIRE h 0 FIELDS 2 bb x
        HGETDEL h FIELDS 2 c x; HGETEX h EX 100 FIELDS 2 d x; HGETEX h FIELDS 1 d; HGETEX h PERSIST FIELDS 2 d e
        HGETEX h PXAT 1 FIELDS 2 d x; HSETEX h EX 100 FIELDS 2 e 1 w 2; HSETEX h PXAT 1 FIELDS 2 e 1 v 2; HDEL h w '' 'x|,:'"""),
    "streams": (REDIS, "Et", consumed("s") + """
        XNACK s g SILENT IDS 3 4 2 1; XNACK s g FATAL IDS 1 6 FORCE; XPENDING s g; XPENDING s g IDLE 9999999999999 - + 9
        XGROUP DELCONSUMER s g ''; XINFO GROUPS s; XAUTOCLAIM s g c 9999999999999 0 COUNT 1; XDELEX s ACKED IDS 3 1 2 9
        XACKDEL s g ACKED IDS 3 3 4 2; XACKDEL s h DELREF IDS 1 4; XTRIM s ACKED MAXLEN 0; XADD s DELREF MAXLEN 1 7 f 7
        XPENDING s g; XCFGSET s IDMP-MAXSIZE 2; XCFGSET s; XIDMPRECORD s p i 7; XIDMPRECORD s p i 6
        XADD s IDMP p i 8 f v; XADD s IDMP p '' * f v; XADD s IDMPAUTO '' * f v; XADD s IDMPAUTO p IDMP p i * f v
        XADD t 9000000000000-0 f v; XCFGSET t IDMP-MAXSIZE 2; XADD t IDMP p 1 * f v; XADD t IDMP p 1 * g w; XADD t IDMP q 1 * f v
        XADD t IDMP p 2 * f v; XADD t IDMP p 3 * f v; XADD t IDMP p 2 * f v; XADD t IDMP p 1 * f v; XIDMPRECORD t p 3 9000000000000-0
        XADD t IDMPAUTO r * a 1 b 2; XADD t IDMPAUTO r * b 2 a 1; XADD t IDMPAUTO r * a 1 b 3; XTRIM t MAXLEN 0
        XADD t IDMP q 1 * f v; XCFGSET t IDMP-MAXSIZE 2; XADD t IDMP q 1 * f v; XCFGSET t IDMP-DURATION 9; XADD t IDMP q 1 * f v
        EVAL "return {unpack(redis.call('XINFO', 'STREAM', 't'), 15, 26)}" 1 t"""),
    "valkey": (VALKEY, "Eg$", f"""
        DELIFEQ a b; SET a b; DELIFEQ a c; DELIFEQ a b; RPUSH l a; DELIFEQ l a; SET n 12; DELIFEQ n 12
        HSETEX h XX FIELDS 1 a b; HSETEX h NX FIELDS 1 a b; HSETEX h NX FIELDS 1 a c; HSETEX h NX XX FIELDS 1 a b
        HSETEX i NX FXX FIELDS 1 a b; EXISTS i; HSETEX h XX FNX FIELDS 1 a d; HSETEX h XX FXX FIELDS 1 a e; HGET h a
        ZADD z 1 a 2 b; ZSCAN z 0 NOSCORES; ZSCAN z 0 NOSCORES MATCH b; GEOADD g 13.36 38.11 p 15.08 37.5 c 14 40 n 1 1 far
        GEOSEARCH g {TRIANGLE} WITHDIST DESC; GEOSEARCH g COUNT 1 {TRIANGLE}; GEOSEARCH none {TRIANGLE}
        GEOSEARCHSTORE d g {TRIANGLE}; ZRANGE d 0 -1; GEOSEARCH g BYPOLYGON 2 12 37 16 37; GEOSEARCH g BYPOLYGON x 1 1 1 1
        GEOSEARCH g BYPOLYGON 4 12 37 16 37 14 41; GEOSEARCH g BYPOLYGON 3 12 37 16 37 14 99
        GEOSEARCH g FROMMEMBER p {TRIANGLE}; GEOSEARCH g {TRIANGLE} BYRADIUS 1 m
        CLIENT CAPA x; CLIENT LIST NAME; CLIENT LIST IDLE 0; CLIENT LIST IDLE x; CLIENT LIST DB -1; CLIENT LIST NOT-DB x
        CLIENT LIST FLAGS Z; CLIENT KILL NOT-FLAGS Z; CLIENT LIST CAPA x; CLIENT LIST NOT-USER x; CLIENT LIST NOT-TYPE x
        CLIENT LIST SKIPME x; CLIENT KILL TYPE PRIMARY; CLIENT KILL NAME ''; CLIENT KILL ID 999998 999999"""),
}


@pytest.fixture
def pair(start):
    return lambda product: (start("four_shards"), start("redis", program=program_of(product)))


def comparable(reply):
    return str(reply) if isinstance(reply, ReplyError) else reply


def transcript(server, classes, script):
    """Each command with its reply and its events."""
    wire, listener, lines = server.wire(resp=3), server.wire(), []
    wire("CONFIG", "SET", "notify-keyspace-events", classes)
    listener("PSUBSCRIBE", "*")
    for words in filter(None, map(shlex.split, script.replace("\n", ";").split(";"))):
        reply = comparable(wire.any(*words))
        wire("PUBLISH", "end", "")
        events = list(iter(lambda: listener.read()[2:], [b"end", b""]))
        lines.append((words, reply, events))
    return lines


@pytest.mark.parametrize("name", SCRIPTS)
def test_replies_and_events(pair, name):
    product, classes, script = SCRIPTS[name]
    ours, theirs = (transcript(server, classes, script) for server in pair(product))
    assert any(events for _, _, events in theirs)
    for one, other in zip(ours, theirs):
        assert one == other


@pytest.mark.parametrize("product, names", [(REDIS, "increx xackdel xcfgset xdelex xidmprecord xnack"), (VALKEY, "delifeq client|capa")])
def test_command_info(pair, product, names):
    ours, theirs = (by_name(server.wire()("COMMAND", "INFO", *names.split())) for server in pair(product))
    for name in names.split():
        assert dict(zip(FIELDS, map(flat, ours[name]))) == dict(zip(FIELDS, map(flat, theirs[name])))


def oom_cases():
    """Yields (commands that prepare, command): each example of the command table, and forms that it lacks."""
    def commands(text, key="A"):
        return [[{"K": key, "N": "1"}.get(word, word) for word in command.split()] for command in text.split(";") if command.strip()]
    for row in command_table.rows():
        if row.example and "CMD_INTERNAL" not in row.flags and "." not in row.name:
            fill, uses = commands(row.example[0]) + commands(row.example[0], "B"), commands(row.example[1])
            for i, words in enumerate(uses):
                if words[0].lower() == row.name.partition("|")[0] and ["MULTI"] not in uses:
                    yield fill + uses[:i], words
    for words in commands("""HPEXPIREAT h 1 FIELDS 1 f; HGETEX h EX 100 FIELDS 1 f; GETEX s EX 100; EXPIRE s -1; RENAME s t; MOVE s 1; SWAPDB 0 1
                             PUBLISH c m; SPUBLISH c m; SORT_RO l; FLUSHDB; FUNCTION FLUSH; SCRIPT LOAD return; WATCH s; CLIENT SETNAME n"""):
        yield commands("HSET h f v; SET s v; RPUSH l 1"), words


def refused_when_full(server):
    wire, refused = server.wire(), set()
    for preparation, words in oom_cases():
        for form, sent in (("alone", [words]), ("script", [("EVAL", "return redis.call(unpack(ARGV))", 0, *words)]),
                           ("transaction", [("MULTI",), words, ("EXEC",)])):
            wire.pipeline([("CONFIG", "SET", "maxmemory", 0), ("FLUSHALL",)])
            await_event("it has room", lambda: wire.any("SET", "ballast", "v") == "OK", every=0.001)
            wire.pipeline([*preparation, ("CONFIG", "SET", "maxmemory", 1)])
            await_event("it is full", lambda: "OOM" in str(wire.any("SET", "ballast", "v")), every=0.001)
            if "OOM" in str(wire.pipeline(sent)):
                refused.add((form, " ".join(words)))
    return refused


def test_a_full_node_runs_what_redis_runs(pair):
    ours, theirs = map(refused_when_full, pair(REDIS))
    assert len(ours) > 100 and ours - theirs == set()


def test_expired_fields_are_named(start):
    node = start("one_shard", notify_keyspace_events="hS")
    wire, listener = node.wire(), node.wire()
    wire("HSET", "h", "a", 1, "b", 2)
    listener("SUBSCRIBE", "__subkeyspace@0__:h")
    for field in ("a", "b"):  # the second is the last one, with which the key goes
        wire("HPEXPIRE", "h", 1, "FIELDS", 1, field)
        assert [listener.read()[2].decode() for _ in range(2)] == [f"hexpire|1:{field}", f"hexpired|1:{field}"]


def test_bit_operators_on_long_strings(pair):
    rng, wires = random.Random(1), [server.wire() for server in pair(REDIS)]
    values = {f"k{size}": rng.randbytes(size) for size in (0, 5, 8192, 8193, 20000, 30001)}
    for wire in wires:
        wire("MSET", *[word for item in values.items() for word in item])
    for operator in ("DIFF", "DIFF1", "ANDOR", "ONE") * 10:
        sources = rng.choices([*values, "absent"], k=rng.randint(2, 5))
        ours, theirs = (wire.pipeline([("BITOP", operator, "to", *sources), ("GET", "to")]) for wire in wires)
        assert ours == theirs, (operator, sources)


def test_random_polygons(pair):
    rng, wires = random.Random(1), [server.wire() for server in pair(VALKEY)]

    def point(spread):
        return [round(rng.uniform(-spread, spread) + middle, 5) for middle in (10, 20)]
    places = [word for i in range(400) for word in (*point(rng.choice([1, 60])), i)]
    for wire in wires:
        wire("GEOADD", "g", *places)
    for _ in range(100):
        count, spread = rng.randint(3, 8), rng.choice([1, 60])
        vertices = [word for _ in range(count) for word in point(spread)]
        ours, theirs = (wire("GEOSEARCH", "g", "BYPOLYGON", count, *vertices, "WITHDIST") for wire in wires)
        assert ours == theirs, vertices


def test_client_filters(pair):
    for server in pair(VALKEY):
        wire, clients = server.wire(), {name: server.wire() for name in "abc"}
        for name, client in clients.items():
            client("CLIENT", "SETNAME", name)
        a, b, c = (client("CLIENT", "ID") for client in clients.values())
        clients["a"].pipeline([("SELECT", 3), ("CLIENT", "CAPA", "redirect"), ("CLIENT", "SETINFO", "LIB-NAME", "lib")])
        clients["b"].pipeline([("CLIENT", "SETINFO", "LIB-VER", "1"), ("CLIENT", "NO-EVICT", "ON"), ("MULTI",)])
        clients["c"]("SUBSCRIBE", "news")

        def listed(*words, wire=wire):
            lines = wire("CLIENT", "LIST", *words).decode().splitlines()
            return "".join(sorted(line.split(" name=")[1].split(" ")[0] for line in lines))
        for words, names in {"NAME b": "b", "DB 3": "a", "CAPA r": "a", "LIB-NAME lib": "a", "LIB-VER 1": "b", "FLAGS ex": "b",
                             "FLAGS eP": "", "TYPE pubsub": "c", "IP 127.0.0.1": "abc", "IP 127.0.0": "", "USER default": "abc",
                             f"ID {c} {a}": "ac", f"LADDR 127.0.0.1:{server.port}": "abc", "ADDR x": ""}.items():
            assert listed(*words.split()) == names, words
            assert listed(*f"NOT-{words}".split()) == "".join(sorted(set("abc") - set(names))), words
        assert listed("ID", a, b, "NOT-ID", b, c) == "a" and listed("IDLE", 9999) == listed("MAXAGE", 9999) == ""
        assert wire("CLIENT", "KILL", "ID", a, b, c, "NOT-NAME", "a", "NOT-TYPE", "pubsub") == 1
        await_event("b is closed", lambda listed=listed: listed() == "ac")


# ---- streams ----


def run(wire, commands):
    return [wire(*command.split()) for command in commands.split(";")][-1]


def idempotent_replies(wire):
    return [wire("XADD", "s", *how.split()) for how in ("IDMP p 1 * f v", "IDMP q 1 * f v", "IDMPAUTO p * a 1 long " + "v" * 999)]


def test_idempotency_and_released_entries_are_durable(start, tmp_path):
    """Through the WAL, a checkpoint, COPY, DUMP and an export, the last two also to Redis and back."""
    node, redis = start("four_shards", appendonly="yes"), start("redis", program=program_of(REDIS))
    wire, theirs = node.wire(), redis.wire()
    run(wire, consumed("s") + ";XNACK s g FATAL IDS 2 4 3;XCFGSET s IDMP-DURATION 9000")
    ids = idempotent_replies(wire)

    def assert_kept(wire):
        assert idempotent_replies(wire) == ids
        assert b"idmp-duration" in (info := wire("XINFO", "STREAM", "s")) and 9000 in info
        assert [entry[0] for entry in wire("XPENDING", "s", "g", "IDLE", 10**12, "-", "+", 9)] == [b"3-0", b"4-0"]
    for step in ("PING", "SAVE"):
        wire(step)
        assert node.stop() == 0
        node.start_again()
        wire = node.wire()
        assert_kept(wire)
    run(wire, "COPY s t;RENAME t s")
    assert_kept(wire)
    theirs("RESTORE", "s", 0, wire("DUMP", "s"))
    assert_kept(theirs)
    wire("RESTORE", "s", 0, theirs("DUMP", "s"), "REPLACE")
    assert_kept(wire)
    assert wire("XPENDING", "s", "g", 3, 3, 1) == [[b"3-0", b"", -1, 2**63 - 1]]
    (tmp_path / "s.rdb").write_bytes(exports.ctl(node, "-")[1])
    exports.load(redis, tmp_path / "s.rdb")
    assert_kept(redis.wire())
    assert exports.ctl(node, "--format", "valkey", tmp_path / "old.rdb")[0] == 0
    assert (tmp_path / "old.rdb").read_bytes()[:9] == b"REDIS0010"
    exports.load(older := start("redis"), tmp_path / "old.rdb")
    assert older.wire()("XRANGE", "s", "-", "+") == wire("XRANGE", "s", "-", "+")


def test_idempotency_records_expire(start):
    wire = start("one_shard", stream_idmp_duration=1).wire()
    first = wire("XADD", "s", "IDMP", "p", 1, "*", "f", "v")
    again = await_event("it is added again", lambda: {wire("XADD", "s", "IDMP", "p", 1, "*", "f", "v")} - {first}, every=0.05)
    assert int(again.pop().split(b"-")[0]) - int(first.split(b"-")[0]) >= 1000


@pytest.mark.parametrize("shards", [[0], [0, 1]])
def test_a_blocked_claim_gets_released_and_idle_entries(start, shards):
    node = start("four_shards")
    wire, reader = node.wire(), node.wire()
    names = [keys_on(shard, 4, 1)[0] for shard in shards]
    for name in names:
        run(wire, f"XADD {name} 1 f v;XGROUP CREATE {name} g 0;{READ} a STREAMS {name} >")

    def block(idle_ms):
        reader.send(*f"{READ} b BLOCK 0 COUNT 1 CLAIM {idle_ms} STREAMS".split(), *names, *">" * len(names))
        await_event("it blocks", lambda: node.info("clients", wire)["blocked_clients"] == "1")
    block(3600000)
    wire("XNACK", names[-1], "g", "FAIL", "IDS", 1, 1)
    [[name, [[entry, _, _, deliveries]]]] = reader.read()
    assert (name.decode(), entry, deliveries) == (names[-1], b"1-0", 1)
    block(3600000)
    wire("XCLAIM", names[-1], "g", "a", 0, 1, "IDLE", 3600000 - 300)
    [[_, [[_, _, idle_ms, deliveries]]]] = reader.read()
    assert idle_ms >= 3600000 and deliveries == 3
