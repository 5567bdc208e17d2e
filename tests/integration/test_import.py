"""`bulkheadctl import`: what a real Redis wrote, in files or as it goes on, is here afterwards."""
import os
import signal
import subprocess
import threading
import time

import pytest

import rdb
from servers import await_event, harness
from support.imports import (NEVER, SMALL, assert_same, await_followed, change, ctl, damaged, everything, fill, following,
                             import_ok, key, rdb_file, rewrite)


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
