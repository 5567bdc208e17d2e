"""`bulkheadctl import`: what a real Redis wrote, in files or as it goes on, is here afterwards."""
import contextlib
import os
import signal
import subprocess
import threading
import time

import pytest

import rdb
from servers import await_event, harness

NEVER = 4102444800000  # 2100
SMALL = {"hash-max-listpack-entries": 0, "set-max-intset-entries": 0,
         "zset-max-listpack-entries": 0, "list-max-listpack-size": 1}


def ctl(node, *words, **options):
    """bulkheadctl import: (exit code, standard output, standard error)."""
    options.setdefault("env", {**os.environ, "TMPDIR": str(node.directory)})  # --flush may leave the old data there
    done = subprocess.run([str(harness.BIN / "bulkheadctl"), "--dir", str(node.directory), "import",
                           *[str(w) for w in words]], capture_output=True, timeout=300, check=False,
                          stdin=options.pop("stdin", subprocess.DEVNULL), **options)
    return done.returncode, done.stdout.decode(), done.stderr.decode()


def import_ok(node, *words, **options):
    code, out, err = ctl(node, *words, **options)
    assert code == 0, err + out
    return out


def fill(wire):
    """Values of every type, small and large, with names that tell nothing of the shard."""
    big = [f"member {i}" for i in range(700)]
    wire("SET", "string", b"\x00\r\n binary \xff")
    wire("SET", "number", -12345)
    wire("SET", "long", "compressible " * 3000)
    wire("SET", "empty", "")
    wire("SETBIT", "bits", 70000, 1)
    wire("PFADD", "hll", *big)
    for name, values in (("few", ["1", "two", "-3"]), ("many", big), ("wide", ["x" * 9000, "y"]),
                         ("numbers", [str(i * i) for i in range(600)])):
        wire("RPUSH", f"list:{name}", *values)
        wire("SADD", f"set:{name}", *values)
        wire("HSET", f"hash:{name}", *[word for v in values for word in (v, "v" + v)])
        wire("ZADD", f"zset:{name}", *[word for i, v in enumerate(values) for word in (i / 3 - 7, v)])
    wire("ZADD", "zset:ends", "-inf", "low", "inf", "high", "1e300", "far")
    for i in range(300):
        wire("XADD", "stream", f"{i + 1}-{i % 3}", "field", i, "other", "x" * (i % 50))
    wire("XDEL", "stream", "5-1", "300-2")
    wire("XGROUP", "CREATE", "stream", "group", "0")
    wire("XREADGROUP", "GROUP", "group", "someone", "COUNT", 20, "STREAMS", "stream", ">")
    wire("XACK", "stream", "group", "1-0")
    wire("SET", "expires", "later", "PXAT", NEVER)
    wire("EXPIREAT", "hash:few", NEVER // 1000)


RELEASED = b"(released by XNACK)"  # the consumer of such entries in an export


def content(wire, key):
    """What a client can see of a key."""
    kind = wire("TYPE", key)
    if kind == "string":
        value = wire("GET", key)
    elif kind == "list":
        value = wire("LRANGE", key, 0, -1)
    elif kind == "set":
        value = sorted(wire("SMEMBERS", key))
    elif kind == "zset":
        value = wire("ZRANGE", key, 0, -1, "WITHSCORES")
        value[1::2] = map(float, value[1::2])  # Redis 7.0 has longer texts
    elif kind == "hash":
        flat = wire("HGETALL", key)
        value = dict(zip(flat[::2], flat[1::2]))
    else:
        value = (wire("XRANGE", key, "-", "+"),
                 [wire("XPENDING", key, group[1], "-", "+", 1000) and
                  [[entry[0], entry[1].replace(RELEASED, b""), entry[3]] for entry in wire("XPENDING", key, group[1], "-", "+", 1000)]
                  for group in wire("XINFO", "GROUPS", key)],
                 wire("XINFO", "STREAM", key)[1::2][0])
    return kind, value, wire("PEXPIRETIME", key)


def everything(server, dbs=range(16)):
    wire = server.wire()
    found = {}
    for db in dbs:
        wire("SELECT", db)
        for key in wire("KEYS", "*"):
            found[db, key] = content(wire, key)
    return found


def assert_same(node, redis, dbs=range(16)):
    ours, theirs = everything(node, dbs), everything(redis, dbs)
    assert sorted(ours) == sorted(theirs)
    for key, value in theirs.items():
        assert ours[key] == value, key


@pytest.fixture
def source(start):
    """A Redis of the test's own, with data in two databases."""
    def make(**settings):
        redis = start("redis", **settings)
        wire = redis.wire()
        fill(wire)
        wire("SELECT", 5)
        wire("SET", "number", 5)
        wire("FUNCTION", "LOAD", "#!lua name=mine\nredis.register_function('f', function() return 7 end)")
        return redis
    return make


# ---- RDB files ----

@pytest.mark.parametrize("thresholds", [{}, SMALL], ids=["packed", "tables"])
def test_rdb_file(node, source, thresholds):
    redis = source(**{k.replace("-", "_"): v for k, v in thresholds.items()})
    redis.wire()("SAVE")
    out = import_ok(node, redis.directory / "dump.rdb")
    assert out.startswith("imported 26 keys, 1 function library from ")
    assert_same(node, redis)
    assert node.wire()("FCALL", "f", 0) == 7


def test_standard_input_and_one_database(node, source):
    redis = source()
    redis.wire()("SAVE")
    with open(redis.directory / "dump.rdb", "rb") as file:
        import_ok(node, "--db", 5, "-", stdin=file)
    assert everything(node) == {(5, b"number"): ("string", b"5", -1)}


def test_keys_that_exist(node, source):
    redis, wire = source(), node.wire()
    redis.wire()("SAVE")
    wire("SET", "number", "mine")
    wire("SET", "other", "stays")
    code, out, err = ctl(node, redis.directory / "dump.rdb")
    assert code == 1 and out.startswith("imported 25 keys")
    assert "key number in database 0: the key exists already (--replace overwrites)" in err
    assert wire("GET", "number") == b"mine"
    import_ok(node, "--replace", redis.directory / "dump.rdb")
    assert wire("GET", "number") == b"-12345"
    assert wire("GET", "other") == b"stays"
    import_ok(node, "--flush", redis.directory / "dump.rdb")
    assert_same(node, redis)


def test_use_of_keys(node, start):
    redis, wire = start("redis", maxmemory_policy="allkeys-lfu"), node.wire()
    node.config_set("maxmemory-policy", "allkeys-lfu")
    redis.wire()("SET", "k", "v")
    for _ in range(200):
        redis.wire()("GET", "k")
    redis.wire()("SAVE")
    import_ok(node, redis.directory / "dump.rdb")
    assert wire("OBJECT", "FREQ", "k") >= 5


def test_large_values_come_in_pieces(node, start):
    """Each of them is longer than what is sent as a whole."""
    redis = start("redis")
    wire = redis.wire()
    for i in range(90):
        part = os.urandom(100000).hex()
        wire("RPUSH", "list", part, i)
        wire("HSET", "hash", i, part)
        wire("SADD", "set", part)
        wire("ZADD", "zset", i / 7, part)
    wire("EXPIREAT", "hash", NEVER // 1000)
    wire("SAVE")
    import_ok(node, redis.directory / "dump.rdb")
    assert_same(node, redis, [0])
    counts = [("LLEN", "list"), ("HLEN", "hash"), ("SCARD", "set"), ("ZCARD", "zset")]
    code, out, err = ctl(node, redis.directory / "dump.rdb")
    assert code == 1 and out.startswith("imported 0 keys") and "4 not imported: the key exists already" in err
    assert node.wire().pipeline(counts) == [180, 90, 90, 90]
    import_ok(node, "--replace", redis.directory / "dump.rdb")
    assert node.wire().pipeline(counts) == [180, 90, 90, 90]


def rdb_file(*items, version=11):
    body = b"REDIS%04d" % version + b"".join(items) + b"\xff"
    return body + rdb.crc64(body).to_bytes(8, "little")


def key(name, value=b"\x00\x01v"):
    return value[:1] + rdb.text(name) + value[1:]


def test_what_cannot_be_imported_is_named(node, tmp_path):
    module = int.from_bytes(b"\x00" * 8, "little")  # nine times the letter A
    value = b"\x07" + rdb.length(module) + b"\x05" + rdb.text(b"secret") + b"\x02\x09\x00"
    (tmp_path / "f").write_bytes(rdb_file(key(b"a"), key(b"m", value), b"\xfe\x20", key(b"far"),
                                          b"\xfe\x00", key(b"b")))
    code, out, err = ctl(node, tmp_path / "f")
    assert code == 1 and out.startswith("imported 2 keys")
    assert "key m in database 0: a value of the module AAAAAAAAA" in err
    assert "key far in database 32: the server has no such database" in err
    assert node.wire()("MGET", "a", "m", "far", "b") == [b"v", None, None, b"v"]


def damaged():
    good = rdb_file(key(b"a"), key(b"b"))
    yield "no RDB file", b"Rubbish of some length", "byte 9: not an RDB file"
    yield "a newer version", rdb_file(version=99), "unknown RDB version"
    yield "truncated", good[:-12], "byte 16: the file is truncated"
    yield "a wrong checksum", good[:-1] + b"\x00", "checksum mismatch"
    yield "an unknown kind", rdb_file(key(b"a"), key(b"b", b"\x63\x00")), "type (key b in database 0, RDB type 99)"
    yield "a length beyond all", rdb_file(key(b"a"), key(b"b", b"\x00\x81" + b"\xff" * 8)), "the file is truncated"
    yield "half a line end", b"*1\r\n$4\nPING\r\n", "byte 0: expected a command"
    yield "empty", b"", "it is empty"


@pytest.mark.parametrize("data,error", [c[1:] for c in damaged()], ids=[c[0] for c in damaged()])
def test_damaged_files(node, tmp_path, data, error):
    (tmp_path / "f").write_bytes(data)
    code, _, err = ctl(node, tmp_path / "f")
    assert code == 65 and error in err, err


def test_interrupted(node):
    command = [str(harness.BIN / "bulkheadctl"), "--dir", str(node.directory), "import", "-"]
    wire = node.wire()
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as process:
        process.stdin.write(rdb_file(key(b"a"), key(b"b"))[:-12])
        process.stdin.flush()
        await_event("the first key is there", lambda: wire("EXISTS", "a") == 1)
        process.send_signal(signal.SIGINT)
        _, err = process.communicate(timeout=60)
    assert process.returncode == 130 and b"the import is incomplete" in err


def test_memory_that_is_full(node, tmp_path):
    node.config_set("maxmemory", "1")
    (tmp_path / "f").write_bytes(rdb_file(key(b"a")))
    code, out, err = ctl(node, tmp_path / "f")
    assert code == 69 and out.startswith("imported at most 1 keys") and "OOM command not allowed" in err


def test_password(start, tmp_path):
    node = start("one_shard", requirepass="secret")
    (tmp_path / "f").write_bytes(rdb_file(key(b"a")))
    code, _, err = ctl(node, tmp_path / "f", start_new_session=True)  # no terminal to ask on
    assert code == 77 and "BULKHEAD_PASSWORD" in err
    import_ok(node, tmp_path / "f", env={**os.environ, "BULKHEAD_PASSWORD": "secret"})


# ---- append-only files ----

def rewrite(redis, wire):
    def is_done():
        state = redis.info("persistence", wire)
        return state["aof_rewrite_in_progress"] == state["aof_rewrite_scheduled"] == "0"
    wire("BGREWRITEAOF")
    await_event("the rewrite is done", is_done)


def change(wire):
    """Commands after the first part was written."""
    wire("SELECT", 0)
    wire("INCRBY", "number", 5)
    wire.pipeline([("MULTI",), ("RPUSH", "list:few", "more"), ("DEL", "set:many"), ("EXEC",)])
    wire("XADD", "stream", "MAXLEN", "~", 150, "LIMIT", 100, "9999-1", "late", "yes")
    wire("SELECT", 7)
    wire("SET", "seven", "7", "PXAT", NEVER)


@pytest.mark.parametrize("preamble", ["yes", "no"])
def test_append_only_folder(node, source, preamble):
    """A first part in either form, and two files of commands."""
    redis = source(appendonly="yes", aof_use_rdb_preamble=preamble)
    wire = redis.wire()
    rewrite(redis, wire)
    change(wire)
    wire("CONFIG", "SET", "appendfsync", "always")
    wire("SET", "last", 1)
    folder = redis.directory / "appendonlydir"
    manifest = folder / "appendonly.aof.manifest"
    whole = next(folder.glob("*.incr.aof"))
    data = whole.read_bytes()
    cut = data.index(b"*2\r\n$6\r\nSELECT", 1)
    whole.write_bytes(data[:cut])
    (folder / "next.aof").write_bytes(data[cut:])
    with open(manifest, "a", encoding="ascii") as file:
        file.write("file next.aof seq 99 type i\n")
    import_ok(node, folder)
    assert_same(node, redis)
    code, _, err = ctl(node, manifest)
    assert code == 73 and "use --flush to empty it" in err
    import_ok(node, "--flush", manifest)
    assert_same(node, redis)


def test_single_append_only_file(node, source, tmp_path):
    """As Redis wrote it before 7.0, with an RDB file in front and a crash at its end."""
    redis = source(appendonly="yes")
    wire = redis.wire()
    rewrite(redis, wire)
    wire("CONFIG", "SET", "appendfsync", "always")
    change(wire)
    folder = redis.directory / "appendonlydir"
    data = b"".join(next(folder.glob(p)).read_bytes() for p in ("*.base.rdb", "*.incr.aof"))
    (tmp_path / "f").write_bytes(data)
    import_ok(node, tmp_path / "f")
    assert_same(node, redis)
    cut = b"*1\r\n$5\r\nMULTI\r\n*3\r\n$3\r\nSET\r\n$6\r\nnumber\r\n$1\r\n0\r\n*3\r\n$3\r\nSE"
    (tmp_path / "f").write_bytes(data + cut)
    code, _, err = ctl(node, "--flush", tmp_path / "f")
    assert code == 1 and f"from byte {len(data)} on: it is truncated" in err
    assert_same(node, redis)


def test_expiry_while_commands_are_run_again(node, tmp_path):
    """What had more time given to it is there, though its first time is over."""
    past = int(time.time() * 1000) - 100000
    commands = [("SET", "kept", "v", "PXAT", past), ("PEXPIREAT", "kept", NEVER), ("SET", "gone", "v", "PXAT", past),
                ("RPUSH", "list", "a"), ("PEXPIREAT", "list", past), ("PERSIST", "list")]
    (tmp_path / "f").write_bytes(b"".join(harness.resp(*command) for command in commands))
    import_ok(node, tmp_path / "f")
    wire = node.wire()
    assert wire("CONFIG", "GET", "import-mode") == [b"import-mode", b"no"]
    assert wire("MGET", "kept", "gone") == [b"v", None]
    assert wire("PEXPIRETIME", "kept") == NEVER
    assert wire("TTL", "list") == -1


# ---- following ----

class Load(threading.Thread):
    """Writes until told to stop; keys that live for a moment are given more time again and again."""

    def __init__(self, redis):
        super().__init__()
        self.client = redis.client()
        self.rounds = self.wanted = 0
        self.is_over = threading.Event()

    def run(self):
        while not self.is_over.is_set():
            i = self.rounds
            with self.client.pipeline(transaction=True) as pipe:
                pipe.incr("sum").rpush(f"l:{i % 50}", i).hset(f"h:{i % 50}", i % 9, i)
                pipe.execute()
            with self.client.pipeline(transaction=False) as pipe:
                pipe.set(f"s:{i % 500}", "x" * (i % 300), ex=1000).zadd("z", {i % 700: i})
                pipe.set("moment", i, px=60000).pexpire("moment", 70000).delete(f"l:{i % 77}")
                pipe.execute()
            self.rounds += 1
            if self.rounds > self.wanted:
                self.is_over.wait(harness.long_or_short(0, 0.01))

    def write_more(self, rounds):
        """At full speed; at other times the short run pauses between rounds."""
        self.wanted = self.rounds + rounds
        await_event("more was written", lambda: self.rounds > self.wanted)

    def stop(self):
        self.is_over.set()
        self.join()


@contextlib.contextmanager
def following(node, redis, *options):
    command = [str(harness.BIN / "bulkheadctl"), "--dir", str(node.directory), "import", *options,
               "--from", f"redis://127.0.0.1:{redis.port}"]
    with subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                          text=True) as process:
        try:
            yield process
        finally:
            process.kill()


def await_followed(redis, copies=1):
    """Until what was written since the copy is acknowledged: before, the copy may be under way."""
    wire = redis.wire()

    def is_followed():
        wire("INCR", "beat")
        replica = redis.info("replication", wire).get("slave0", "")
        return ("state=online" in replica and "offset=0," not in replica and
                int(redis.info("stats", wire)["sync_full"]) >= copies)
    await_event("it is followed", is_followed)


@pytest.mark.parametrize("diskless", ["yes", "no"])
def test_follow(node, source, diskless):
    """A load all the while, a broken connection in the middle, and nothing is missing at the end."""
    redis = source(repl_diskless_sync=diskless, repl_diskless_sync_delay=0, repl_backlog_size="64mb")
    load = Load(redis)
    load.start()
    try:
        with following(node, redis) as process:
            await_followed(redis)
            load.write_more(200)
            assert redis.wire()("CLIENT", "KILL", "TYPE", "replica") == 1
            await_followed(redis)
            load.write_more(200)
            load.stop()
            process.send_signal(signal.SIGINT)
            out, err = process.communicate(timeout=60)
    finally:
        load.stop()
    assert process.returncode == 0, err + out
    assert "the connection to" in err and "full resync" not in err
    assert redis.info("stats")["sync_partial_ok"] == "1"
    assert_same(node, redis)


def test_follow_begins_again_when_too_much_was_missed(node, source):
    redis = source(repl_diskless_sync_delay=0, repl_backlog_size="16kb")
    wire = redis.wire()
    with following(node, redis) as process:
        await_followed(redis)
        wire("DEL", "string")
        wire("MULTI")
        wire("CLIENT", "KILL", "TYPE", "replica")
        wire("SET", "much", "x" * 100000)
        wire("EXEC")
        await_followed(redis, copies=2)
        process.send_signal(signal.SIGINT)
        out, err = process.communicate(timeout=60)
    assert process.returncode == 0, err + out
    assert "full resync" in err
    assert_same(node, redis)


def test_follow_until_synced(node, source):
    """Over a password, one database only, and into a server that must be emptied."""
    redis = source(repl_diskless_sync_delay=0)
    redis.wire()("CONFIG", "SET", "requirepass", "a:b@c")
    node.client(db=5).set("old", 1)
    url = f"redis://:a%3ab%40c@127.0.0.1:{redis.port}/5"
    code, _, err = ctl(node, "--until-synced", "--from", url)
    assert code == 73 and "use --flush to empty it" in err
    import_ok(node, "--flush", "--until-synced", "--from", url)
    assert everything(node) == {(5, b"number"): ("string", b"5", -1)}
    code, _, err = ctl(node, "--flush", "--from", f"redis://127.0.0.1:{redis.port}")
    assert code == 77 and "NOAUTH" in err


def test_source_that_is_not_there(node):
    code, _, err = ctl(node, "--from", f"redis://127.0.0.1:{harness.free_port()}")
    assert code == 69 and "Connection refused" in err

