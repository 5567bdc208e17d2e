"""Data moves from each supported Redis and Valkey and back, in the forms in which people have it."""
import bz2
import contextlib
import gzip
import itertools
import lzma
import os
import shutil
import signal
import socket
import subprocess
import threading

import pytest

import rdb
from servers import ReplyError, await_event, harness
from support import exports
from support.imports import (NEVER, VERSIONS, await_followed, change, consumed, ctl, everything, fill, following, import_ok, key,
                             program_of, rdb_file, rewrite)

PRODUCTS = ["redis-7.0", *VERSIONS]
WIDE = [f"field {i}" for i in range(600)]


@pytest.fixture
def launch(start):
    return lambda product, **settings: start("redis", program=program_of(product), repl_diskless_sync_delay=0, **settings)


def run(wire, commands):
    for command in commands.split(";"):
        wire(*command.split())


STREAM_COMMANDS = [
    "XNACK @ g FAIL IDS 2 3 1;XNACK @ g SILENT IDS 2 4 2;XNACK @ h FATAL IDS 1 4",
    "XNACK @ g FAIL IDS 1 6 FORCE;XNACK @ h FAIL IDS 1 4 RETRYCOUNT 9;XCLAIM @ g c 0 6",
    "XDELEX @ IDS 2 1 9", "XDELEX @ DELREF IDS 2 4 6", "XDELEX @ ACKED IDS 4 1 2 4 6",
    "XACKDEL @ g IDS 3 1 2 6", "XACKDEL @ g DELREF IDS 1 4", "XACKDEL @ g ACKED IDS 3 3 4 5",
    "XTRIM @ MAXLEN 2 KEEPREF", "XTRIM @ DELREF MINID 5", "XTRIM @ MAXLEN 0 ACKED", "XACK @ g 1;XTRIM @ MINID 3-0 ACKED",
    "XADD @ NOMKSTREAM MAXLEN = 3 DELREF 7-0 f 7", "XADD @ acked MAXLEN 1 * IDS ACKED", "XADD @ KEEPREF MAXLEN ~ 1 LIMIT 5 * f 7",
    "XCFGSET @ IDMP-DURATION 500;XADD @ IDMP p 1 * f 7;XADD @ IDMP p 1 * f 7;XADD @ IDMPAUTO q * f 8",
    "XREADGROUP GROUP g c COUNT 2 CLAIM 0 STREAMS @ >", "XADD @ IDMP p 1 * f 7;XTRIM @ MAXLEN 0;XADD @ IDMP p 1 * f 7",
]


def write_newer(wire, product, prefix):
    """Uses what this product has beyond Redis 7.0."""
    if product == "redis-7.0":
        return
    for name, fields in (("small", ["a", "b", "c"]), ("wide", WIDE)):
        wire("HSET", prefix + name, *[word for field in fields for word in (field, 1)])
        wire("HPEXPIREAT", prefix + name, NEVER, "FIELDS", 1, fields[0])
        wire("HPEXPIREAT", prefix + name, NEVER - 7, "FIELDS", 1, fields[1])
        wire("HINCRBYFLOAT", prefix + name, fields[0], 1.5)
    if product != "redis-7.4":
        run(wire, f"HSETEX {prefix}h FNX EX 9000 FIELDS 2 a 1 b 2;HGETDEL {prefix}h FIELDS 1 a;MSETEX 1 {prefix}m v EX 9000")
    if product == "valkey-9.1":
        run(wire, f"SET {prefix}d v;DELIFEQ {prefix}d v;HSETEX {prefix}h XX FIELDS 1 c 3;GEOADD {prefix}g 1 1 a 9 9 b;"
                  f"GEOSEARCHSTORE {prefix}in {prefix}g BYPOLYGON 3 0 0 3 0 0 3")
    if product == "redis-8.8":
        run(wire, "INCREX @i BYINT 7 UBOUND 5 SATURATE EX 9000;INCREX @f BYFLOAT 0.5;BITOP DIFF @b @i @f;ZADD @z 5 a;"
                  "ZUNIONSTORE @u 2 @z @z AGGREGATE COUNT".replace("@", prefix))
        for i, commands in enumerate(STREAM_COMMANDS):
            run(wire, consumed(f"{prefix}x{i}") + ";" + commands.replace("@", f"{prefix}x{i}"))


def field_ttls(server):
    wire, found = server.wire(), {}
    for name in wire("SCAN", 0, "COUNT", 100000, "TYPE", "hash")[1]:
        fields = wire("HKEYS", name)
        times = wire("HPEXPIRETIME", name, "FIELDS", len(fields), *fields)
        found |= {(name, field): at for field, at in zip(fields, times) if at != -1}
    return found


def assert_equal(one, other, product):
    assert everything(one, [0, 7]) == everything(other, [0, 7])
    if product != "redis-7.0":
        assert field_ttls(one) == field_ttls(other) != {}


def filled(redis, product):
    wire = redis.wire()
    fill(wire)
    write_newer(wire, product, "old:")
    return wire


@pytest.mark.parametrize("product", PRODUCTS)
def test_by_file_and_back(start, launch, tmp_path, product):
    node, redis, back = start("four_shards", appendonly="yes"), launch(product), launch(product)
    filled(redis, product)("SAVE")
    import_ok(node, redis.directory / "dump.rdb")
    assert_equal(node, redis, product)
    code, data, err = exports.ctl(node, "--format", product.partition("-")[0], "-")
    assert code == 0, err
    assert data[:9] == {"redis-7.0": b"REDIS0010", "redis-7.4": b"REDIS0012", "redis-8.8": b"REDIS0013",
                        "valkey-9.1": b"VALKEY080"}[product]
    (tmp_path / "back.rdb").write_bytes(data)
    exports.load(back, tmp_path / "back.rdb")
    assert_equal(back, redis, product)


@pytest.mark.parametrize("product", PRODUCTS)
def test_by_follow(big_node, launch, product):
    redis = launch(product)
    wire = filled(redis, product)
    with following(big_node, redis) as process:
        await_followed(redis)
        write_newer(wire, product, "new:")
        change(wire)
        process.send_signal(signal.SIGINT)
        out, err = process.communicate(timeout=60)
    assert process.returncode == 0 and "warning" not in err, err + out
    assert_equal(big_node, redis, product)


@pytest.mark.parametrize("preamble", ["yes", pytest.param("no", marks=pytest.mark.repeated)])
@pytest.mark.parametrize("product", VERSIONS)
def test_by_aof(big_node, launch, product, preamble):
    redis = launch(product, appendonly="yes", aof_use_rdb_preamble=preamble)
    wire = filled(redis, product)
    rewrite(redis, wire)
    write_newer(wire, product, "new:")
    run(wire, "CONFIG SET appendfsync always;SET last 1")
    wire("DEBUG", "LOADAOF")  # without a preamble, Redis itself loses pending entries whose messages were deleted
    import_ok(big_node, redis.directory / "appendonlydir")
    assert_equal(big_node, redis, product)


@pytest.mark.parametrize("product", VERSIONS)
def test_by_restore(big_node, launch, product):
    redis, ours = launch(product), big_node.wire()
    wire = filled(redis, product)
    for name in wire("KEYS", "*"):
        ours("RESTORE", name, max(wire("PEXPIRETIME", name), 0), wire("DUMP", name), "ABSTTL")
    assert_equal(big_node, redis, product)
    wire("FUNCTION", "LOAD", exports.LIBRARY)
    ours("FUNCTION", "RESTORE", wire("FUNCTION", "DUMP"))
    assert ours("FCALL", "f", 0) == 7


def test_truncated_payloads_are_refused(big_node, launch):
    wire, ours = launch("redis-8.8").wire(), big_node.wire()
    run(wire, consumed("s") + ";XNACK s g FAIL IDS 1 3;XADD s IDMP p 1 * f 7")
    for body in (wire("DUMP", "s")[:-10], b"\x16\x01\x01a\x01b" + b"\xff" * 8):
        for size in range(1, len(body)):
            with pytest.raises(ReplyError, match="Bad data format"):
                ours("RESTORE", "k", 0, rdb.seal(body[:size], 14))


def test_corrupt_payloads_do_no_harm(big_node, launch):
    wire, ours = launch("redis-8.8").wire(), big_node.wire()
    run(wire, consumed("s") + ";XNACK s g FAIL IDS 2 4 3;XADD s IDMP p 1 * f 7")
    body = wire("DUMP", "s")[:-10]
    for at, byte in itertools.product(range(1, len(body)), (0, 1, 5, 255)):
        try:
            ours("RESTORE", "k", 0, rdb.seal(body[:at] + bytes([byte]) + body[at + 1:], 14), "REPLACE")
        except ReplyError as error:
            assert "Bad data format" in str(error)
        else:
            ours("RESTORE", "k", 0, ours("DUMP", "k"), "REPLACE")


SMALL_VALUES = {"HSET": ("hash-max-listpack-entries", "a 1 b 2 c 3"), "ZADD": ("zset-max-listpack-entries", "1 a 2 b 3 c"),
                "SADD": ("set-max-intset-entries", "1 2 3"), "RPUSH": ("list-max-listpack-size", "a b c")}


@pytest.mark.parametrize("command", SMALL_VALUES)
def test_small_collections_stored_in_one_step(start, command):
    """They survive a restart, abort a WATCH and respect the limits of their encoding."""
    node, (limit, elements) = start("one_shard", appendonly="yes"), SMALL_VALUES[command]
    wire, watcher = node.wire(), node.wire()
    run(wire, f"{command} a {elements}")
    watcher("WATCH", "b")
    wire("RESTORE", "b", NEVER, wire("DUMP", "a"), "ABSTTL")
    assert watcher.pipeline([("MULTI",), ("PING",), ("EXEC",)])[-1] is None
    wire("CONFIG", "SET", limit, 2)
    wire("RESTORE", "c", 0, wire("DUMP", "a"))
    assert wire("OBJECT", "ENCODING", "a") == wire("OBJECT", "ENCODING", "b") != wire("OBJECT", "ENCODING", "c")
    before = everything(node, [0])
    assert before[0, b"a"][1] == before[0, b"b"][1] == before[0, b"c"][1]
    assert node.stop() == 0
    node.start_again()
    assert everything(node, [0]) == before


def test_small_collections_in_unusual_forms(big_node):
    def restore(kind, *elements):
        return wire("RESTORE", "k", 0, rdb.seal(bytes([kind]) + rdb.text(rdb.listpack(elements)), 11), "REPLACE")
    wire = big_node.wire()
    restore(16, b"1", b"number as text")
    assert wire("HSET", "k", 1, "v") == 0
    restore(17, b"a", b"2.0", b"b", b"1")
    assert wire("ZRANGE", "k", 0, -1, "WITHSCORES") == [b"b", b"1", b"a", b"2"]
    for kind, elements in ((16, [b"a", b"x", b"a", b"y"]), (16, [b"a"]), (17, [b"a", b"x"]), (20, [b"a", b"a"]), (20, [])):
        with pytest.raises(ReplyError, match="Bad data format"):
            restore(kind, *elements)


def test_released_entries_can_be_claimed_at_once(big_node, launch):
    wire, ours = launch("redis-8.8").wire(), big_node.wire()
    run(wire, consumed("s") + ";XNACK s g FAIL IDS 1 3")
    ours("RESTORE", "s", 0, wire("DUMP", "s"))
    assert ours("XAUTOCLAIM", "s", "g", "c", 3600000, 0, "JUSTID")[1] == [b"3-0"]


def test_a_large_stream_keeps_what_redis_8_adds(big_node, launch):
    redis, ours = launch("redis-8.8"), big_node.wire()
    wire = redis.wire()
    run(wire, consumed("s") + ";XNACK s g FAIL IDS 1 3;XCFGSET s IDMP-DURATION 9000")
    added = wire("XADD", "s", "IDMP", "p", 1, "*", "f", "v")
    wire("XDEL", "s", added)
    wire.pipeline([("XADD", "s", "*", "f", os.urandom(6 << 20))] * 3 + [("SAVE",)])
    import_ok(big_node, redis.directory / "dump.rdb")
    assert ours("XADD", "s", "IDMP", "p", 1, "*", "f", "v") == added
    assert ours("XPENDING", "s", "g", 3, 3, 1) == [[b"3-0", b"", -1, 1]]


def test_large_valkey_hash(big_node, tmp_path):
    value, none = b"v" * (9 << 20), b"\xff" * 8
    fields = [(b"a", value, NEVER.to_bytes(8, "little")), (b"b", value, none), (b"far", b"v", (1 << 62).to_bytes(8, "little"))]
    slot_import = b"\xf3" + rdb.text(b"job") + b"\x01\x05\x09"
    (tmp_path / "f").write_bytes(b"VALKEY080" + slot_import + b"\x16\x01h\x03" +
                                 b"".join(rdb.text(f) + rdb.text(v) + at for f, v, at in fields) + b"\xff" + bytes(8))
    import_ok(big_node, tmp_path / "f")
    assert big_node.wire()("HPEXPIRETIME", "h", "FIELDS", 3, "a", "b", "far") == [NEVER, -1, (1 << 46) - 1]


def test_unsupported_types_are_named(big_node, launch):
    redis, ours = launch("redis-8.8", appendonly="yes", appendfsync="always"), big_node.wire()
    wire = redis.wire()
    run(wire, f"MULTI;SET a 1;ARSET arr 0 short 1 3.5 {'long' * 9};ARINSERT queue x;VADD vectors VALUES 2 1 2 e;SET b 2;EXEC;SAVE")
    code, out, err = ctl(big_node, redis.directory / "dump.rdb")
    assert code == 1 and out.startswith("imported 2 keys")
    assert "key arr in database 0: the type array is not supported" in err
    assert "key vectors in database 0: a value of the module vectorset" in err
    code, _, err = ctl(big_node, "--flush", redis.directory / "appendonlydir")
    assert code == 1 and "ARSET arr at byte" in err and "3 not imported: the command is not supported" in err
    assert ours("MGET", "a", "b") == [b"1", b"2"]
    with pytest.raises(ReplyError, match="the type array is not supported"):
        ours("RESTORE", "k", 0, wire("DUMP", "arr"))


def test_elements_with_the_short_foot_of_redis_8_8(big_node, launch):
    """An element of 16,383 or 2,097,151 bytes, with its head, ends differently in a listpack of Redis 8.8.0."""
    redis = launch("redis-8.8", rdbcompression="no", hash_max_listpack_value=1 << 22, zset_max_listpack_value=1 << 22,
                   set_max_listpack_value=1 << 22, list_max_listpack_size=-5)
    wire, short, long = redis.wire(), b"x" * 16378, b"y" * 2097146
    wire("RPUSH", "list", short, "between", short)
    wire("HSET", "hash", short, long, "last", short)
    wire("SADD", "set", short, "last")
    wire("ZADD", "zset", 1, short)
    wire("XADD", "stream", "1-1", "a", short, "b", long)
    assert all(short + b"\x7f\xff" in wire("DUMP", name) for name in wire("KEYS", "*"))
    wire("SAVE")
    import_ok(big_node, redis.directory / "dump.rdb")
    assert everything(big_node, [0]) == everything(redis, [0])


def test_numbers_that_the_products_use_differently(big_node, tmp_path):
    (tmp_path / "f").write_bytes(rdb_file(b"\xf3\x01meta\x02\x05\x00", key(b"a"), key(b"b", b"\x16\x00"), version=14))
    code, _, err = ctl(big_node, tmp_path / "f")
    assert code == 65 and "key a in database 0: a module's metadata" in err and "key b in database 0, RDB type 22" in err
    assert big_node.wire()("GET", "a") == b"v"


def test_existing_keys_among_many_strings(big_node, tmp_path):
    """Strings go in batches, more than are in flight at once; a refused batch must lose none of its other keys."""
    keys = b"".join(key(b"%d" % i) for i in range(10000))
    (tmp_path / "f").write_bytes(b"REDIS0010" + keys + b"\xfe\x07" + keys + b"\xff" + bytes(8))
    wire = big_node.wire()
    run(wire, "SET 3 mine;RPUSH 9999 mine;SELECT 7;SET 5000 mine")
    code, out, err = ctl(big_node, tmp_path / "f")
    assert code == 1 and out.startswith("imported 19997 keys") and "3 not imported: the key exists" in err
    assert "key 9999 in database 0" in err and "key 5000 in database 7" in err
    assert [big_node.client(db=db).dbsize() for db in (0, 7)] == [10000, 10000]
    assert wire("MGET", 3, 5000) == [b"v", b"mine"]
    import_ok(big_node, "--replace", tmp_path / "f")
    assert wire("GET", 5000) == b"v" and big_node.wire()("GET", 9999) == b"v"


# ---- exports ----

@pytest.mark.parametrize("packed_fields", [128, 0])
def test_export_has_the_oldest_version_that_fits(start, packed_fields):
    node = start("four_shards", appendonly="yes", hash_max_listpack_entries=packed_fields)
    wire = node.wire()

    def heads():
        results = [exports.ctl(node, *words, "-") for words in ([], ["--format=valkey"])]
        return [data[:9] or err for _, data, err in results]
    run(wire, "HSET h a 1;HEXPIRE h 9000 FIELDS 1 a;HPERSIST h FIELDS 1 a")
    assert heads() == [b"REDIS0010"] * 2
    run(wire, "HEXPIRE h 9000 FIELDS 1 a;SAVE")
    assert heads() == [b"REDIS0012", b"VALKEY080"]
    assert exports.ctl(node, "--format", "typo", "-")[0] == 64
    node.ctl("stop")
    node.process.wait(60)
    assert heads() == [b"REDIS0012", b"VALKEY080"]


def test_field_ttls_without_a_wal(start):
    node = start("four_shards", appendonly="no")
    run(node.wire(), f"HSET h a 1;HPEXPIREAT h {NEVER} FIELDS 1 a;SAVE")
    assert (node.directory / "dump.rdb").read_bytes()[:9] == b"REDIS0012"
    assert exports.ctl(node, "--format", "valkey", "-")[1][:9] == b"VALKEY080"


# ---- following ----

@contextlib.contextmanager
def failing_source():
    """Like a server whose every save fails. Yields its URL and the list of its full syncs."""
    syncs = []

    def talk(peer):
        with peer, contextlib.suppress(OSError):
            while (request := peer.recv(4096)) and b"PSYNC" not in request:
                peer.sendall(b"$0\r\n\r\n" if b"INFO" in request else b"+OK\r\n")
            if request:
                syncs.append(request)
                peer.sendall(b"+FULLRESYNC %s 0\r\n$EOF:%s\r\nREDIS0011" % (b"0" * 40, b"0" * 40))

    def serve():
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=talk, args=[listener.accept()[0]], daemon=True).start()

    with socket.create_server(("127.0.0.1", 0)) as listener:
        threading.Thread(target=serve, daemon=True).start()
        yield f"redis://127.0.0.1:{listener.getsockname()[1]}", syncs
        listener.shutdown(socket.SHUT_RDWR)


def test_failing_full_syncs_are_given_up(big_node):
    with failing_source() as (url, syncs):
        code, _, err = ctl(big_node, "--from", url)
    assert code == 69 and "giving up after 3 full syncs: it closes the connection before" in err
    assert len(syncs) == 3


@pytest.mark.parametrize("product", ["redis-8.8", pytest.param("valkey-9.1", marks=pytest.mark.repeated)])
def test_one_node_of_a_cluster_warns(big_node, launch, product):
    bus_port = harness.free_port()
    redis = launch(product, cluster_enabled="yes", cluster_port=bus_port)
    other = launch(product, cluster_enabled="yes", cluster_port=harness.free_port())
    wires = {"a": redis.wire(), "b": other.wire()}
    run(wires["a"], "CLUSTER ADDSLOTSRANGE 8192 16383")
    run(wires["b"], f"CLUSTER ADDSLOTSRANGE 0 8191;CLUSTER MEET 127.0.0.1 {redis.port} {bus_port}")
    await_event("the cluster is up", lambda: all(b"cluster_state:ok" in wire("CLUSTER", "INFO") for wire in wires.values()), every=0.05)
    for name, wire in wires.items():
        run(wire, f"SET {name} 1;SAVE")
    for source in (["--until-synced", "--from", f"redis://127.0.0.1:{redis.port}"], [redis.directory / "dump.rdb"]):
        code, _, err = ctl(big_node, "--flush", *source)
        assert code == 0 and err.count("one node of a cluster") == 1, err
    assert "import a dump of each other primary" in err
    import_ok(big_node, other.directory / "dump.rdb")
    assert big_node.wire()("MGET", "a", "b") == [b"1", b"1"]


# ---- configuration and users ----

@pytest.mark.parametrize("product", PRODUCTS)
def test_configuration_and_users_that_the_server_wrote(start, launch, tmp_path, product):
    (tmp_path / "users.acl").touch()
    redis = launch(product, aclfile=tmp_path / "users.acl", maxmemory="100mb")
    wire = redis.wire()
    run(wire, "ACL SETUSER app on >secret ~app:* +@all -@dangerous -keys (+get %R~b*);ACL SAVE;CONFIG REWRITE")
    node = start("one_shard", config=(redis.directory / "redis.conf").read_text())
    assert node.wire()("CONFIG", "GET", "maxmemory") == wire("CONFIG", "GET", "maxmemory")
    assert node.client(username="app", password="secret").get("b") is None
    assert "has no permissions" in node.wire()("ACL", "DRYRUN", "app", "KEYS", "*").decode()

    flat = wire("CONFIG", "GET", "*")
    (tmp_path / "all.conf").write_bytes(b"".join(b'%s "%s"\n' % (name, value or b"") for name, value in zip(flat[::2], flat[1::2])
                                                 if not name.endswith(b"of")))  # no master cannot be written
    done = subprocess.run([harness.BIN / "bulkheadd", "--check", tmp_path / "all.conf"], capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr


def test_tools_log_in_as_an_acl_user(start, tmp_path):
    (tmp_path / "users").write_text("user default off\nuser admin on >secret ~* +@all\nuser weak on nopass +ping\n")
    node = start("one_shard", appendonly="yes", aclfile=tmp_path / "users")

    def code_and_error(*words, **environment):
        done = subprocess.run([harness.BIN / "bulkheadctl", "--dir", node.directory, *words], capture_output=True, text=True,
                              env={**os.environ, **environment}, start_new_session=True, timeout=60, check=False)
        return done.returncode, done.stderr
    for words in (["checkpoint"], ["export", tmp_path / "f"], ["import", tmp_path / "f"]):
        code, err = code_and_error(*words, BULKHEAD_PASSWORD="secret")
        assert code == 77 and "--user selects" in err
        assert code_and_error(*words, "--user", "admin")[0] == 77
        assert code_and_error(*words, "--user", "admin", BULKHEAD_PASSWORD="secret") == (0, "")
    code, err = code_and_error("import", tmp_path / "f", BULKHEAD_USER="weak")
    assert code == 77 and "NOPERM" in err


# ---- pipes and compressed files ----

def test_pipe_from_redis_cli(big_node, launch):
    redis = launch("redis-7.0")
    filled(redis, "redis-7.0")
    data = subprocess.run([shutil.which("redis-cli"), "-p", str(redis.port), "--rdb", "-"], capture_output=True,
                          check=True).stdout
    import_ok(big_node, "-", stdin=None, input=data)
    assert_equal(big_node, redis, "redis-7.0")
    code, _, err = ctl(big_node, "--flush", "-", stdin=None, input=data + b"0")
    assert code == 1 and "the end of standard input" in err


@pytest.mark.parametrize("data", [rdb_file(key(b"a"), key(b"b")), harness.resp("MSET", "a", "v", "b", "v")], ids=["rdb", "aof"])
def test_gzip(big_node, tmp_path, data):
    wire, packed = big_node.wire(), gzip.compress(data)
    (tmp_path / "f").write_bytes(gzip.compress(data[:7]) + gzip.compress(data[7:]))
    import_ok(big_node, tmp_path / "f")
    assert wire("DEL", "a", "b") == 2
    import_ok(big_node, "--flush", "-", stdin=None, input=packed)
    for bad, error in ((packed[:-4], "gzip data is truncated"), (packed[:20], "gzip data is truncated"),
                       (packed[:-8] + bytes(8), "gzip data is corrupt"), (bz2.compress(data), "compressed with bzip2"),
                       (lzma.compress(data), "compressed with xz"), (gzip.compress(b"text"), "neither an RDB file")):
        code, _, err = ctl(big_node, "--flush", "-", stdin=None, input=bad)
        assert code == 65 and error in err, err
    assert wire("MGET", "a", "b") == [b"v", b"v"]


def test_gzip_larger_than_the_buffers(big_node, tmp_path):
    value = os.urandom(1 << 20) + bytes(3 << 20)
    (tmp_path / "f").write_bytes(gzip.compress(harness.resp("SET", "a", value), 1))
    import_ok(big_node, tmp_path / "f")
    assert big_node.wire()("GET", "a") == value
