"""Sources for an import, and the comparison of the result with them."""
import contextlib
import functools
import os
import socket
import subprocess
import threading

import rdb
from prerequisites import unavailable
from servers import REDIS_SERVER, await_event, harness

NEVER = 4102444800000  # 2100
SMALL = {"hash-max-listpack-entries": 0, "set-max-intset-entries": 0,
         "zset-max-listpack-entries": 0, "list-max-listpack-size": 1}
RELEASED = b"(released by XNACK)"  # the consumer of such entries in an export
LIBRARY = "#!lua name=own\nredis.register_function('own', function() return 1 end)"


def rdb_file(*items, version=11):
    body = b"REDIS%04d" % version + b"".join(items) + b"\xff"
    return body + rdb.crc64(body).to_bytes(8, "little")


def key(name, value=b"\x00\x01v"):
    return value[:1] + rdb.text(name) + value[1:]


GOOD = rdb_file(key(b"a"), key(b"b"))
SET = harness.resp("SET", "a", "new")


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


BAD = {name: data for name, data, _ in damaged()} | {
    "text": b"hello", "comments": b"# notes\n", "garbage after commands": SET + b"garbage\r\n" + SET}
VERSIONS = {"redis-7.4": ["7.4.7"], "redis-8.8": ["8.8.0"], "valkey-9.1": ["9.1.0", "valkey"]}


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


@contextlib.contextmanager
def fake_source(data):
    """A server that answers PSYNC with this file. Yields its URL."""
    replies = {b"PING": b"+PONG\r\n", b"capa": b"+OK\r\n", b"version": b"-ERR unknown\r\n", b"INFO": b"$0\r\n\r\n",
               b"PSYNC": b"+FULLRESYNC %s 0\r\n$%d\r\n%s" % (b"0" * 40, len(data), data)}

    def serve():
        with contextlib.suppress(OSError), listener.accept()[0] as peer:
            while request := peer.recv(4096):
                peer.sendall(b"".join(reply for word, reply in replies.items() if word in request))

    with socket.create_server(("127.0.0.1", 0)) as listener:
        for _ in ("INFO", "PSYNC"):
            threading.Thread(target=serve, daemon=True).start()
        yield f"redis://127.0.0.1:{listener.getsockname()[1]}"


@contextlib.contextmanager
def fake_master(stream):
    """Answers PSYNC with the stream. Yields its port."""
    replies = {b"PING": b"+PONG\r\n", b"INFO": b"$0\r\n\r\n", b"PSYNC": stream, b"ACK": b""}

    def serve():
        with contextlib.suppress(OSError), listener.accept()[0] as peer:
            threading.Thread(target=serve, daemon=True).start()
            while request := peer.recv(4096):
                peer.sendall(next((reply for word, reply in replies.items() if word in request), b"+OK\r\n"))

    with socket.create_server(("127.0.0.1", 0)) as listener:
        threading.Thread(target=serve, daemon=True).start()
        try:
            yield listener.getsockname()[1]
        finally:
            listener.shutdown(socket.SHUT_RDWR)


@functools.cache
def program_of(product):
    if product not in VERSIONS:
        return REDIS_SERVER
    done = subprocess.run([harness.TOP / "scripts/newer-redis", *VERSIONS[product]], capture_output=True, text=True,
                          check=False)
    if done.returncode != 0:
        unavailable(done.stdout[-300:])
    return harness.TOP / ".build" / product / "bin/redis-server"


def consumed(name):
    """Six entries; group g has read five and acknowledged the second, group h has acknowledged the first three."""
    return (";".join(f"XADD {name} {i}-0 f {i}" for i in range(1, 7)) +
            f";XGROUP CREATE {name} g 0;XREADGROUP GROUP g a COUNT 5 STREAMS {name} >;XACK {name} g 2"
            f";XGROUP CREATE {name} h 0;XREADGROUP GROUP h b COUNT 4 STREAMS {name} >;XACK {name} h 1 2 3")
