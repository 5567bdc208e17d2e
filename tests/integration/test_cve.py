"""At least one test for each row of the table of Redis' published holes (reference: peers.md 5.4): first those of
strings, keys, the protocol, COMMAND and CONFIG, then collections, Lua and ACL. They run against redis-server too,
except where Debian's differs or might crash. What takes gigabytes runs only with BULKHEAD_LONG=1."""
import contextlib
import os
import random
import re
import socket
import stat
import subprocess
import time

import pytest

import harness
import rdb
from servers import IS_LONG, IS_SANITIZED, MIB, await_event, memory_pss_kib
from wire import Connection, ReplyError, encode

GB = 1 << 30


def refused_bulk(port, payload):
    """The server's words on a length, and that it closes."""
    with socket.create_connection(("127.0.0.1", port), timeout=60) as s:
        s.sendall(payload)
        got = b""
        with contextlib.suppress(ConnectionResetError):
            while True:
                more = s.recv(1000)
                if not more:
                    break
                got += more
        return got


def test_cve_2021_21309_and_41099_sizes_that_wrap(start, kind):
    """proto-max-bulk-len of 4 GB and more, lengths around 2^31, 2^32 and 2^63: refused or waited for, and
    never taken for something small."""
    server = start(kind, **({} if kind == "redis" else {"slab-bytes": "8gb"}))
    wire = server.wire()
    largest = 10 * GB if server.is_redis else 4 * GB - 1  # ours: what 32 bits hold
    server.config_set("proto-max-bulk-len", str(largest), wire)
    for length in (2**31 - 1, 2**31, 2**31 + 1, 2**32 - 1):
        s = server.connect()
        s.sendall(b"*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$%d\r\nabc\r\n*1\r\n$4\r\nPING\r\n" % length)
        s.settimeout(0.1)
        with pytest.raises(socket.timeout):
            s.recv(100)
        s.close()
    for length in (11 * GB, 2**63 - 1, 2**63, 2**64 - 1, 2**64, 2**64 + 3):
        got = refused_bulk(server.port, b"*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$%d\r\nabc\r\n" % length)
        assert got == b"-ERR Protocol error: invalid bulk length\r\n"
    assert wire("EXISTS", "k") == 0
    if not server.is_redis:
        for value in (4 * GB, 2**63 - 1):  # which Redis accepts: they become the limit
            assert wire("CONFIG", "SET", "proto-max-bulk-len", value) == "OK"
            assert int(wire("CONFIG", "GET", "proto-max-bulk-len")[1]) == largest
        assert wire.error("CONFIG", "SET", "proto-max-bulk-len", 2**64).startswith("ERR CONFIG SET")


def test_cve_2021_29477_and_32625_lcs_of_long_strings(wire):
    """The table of two strings of 1 MB has 10^12 cells: an error, at once."""
    for n in (65536, 131072, MIB, 4 * MIB):
        wire("MSET", "{t}a", "a" * n, "{t}b", "b" * n)
        for options in ((), ("LEN",), ("IDX",)):
            begin = time.monotonic()
            assert wire.error("LCS", "{t}a", "{t}b", *options).startswith("ERR Insufficient memory")
            assert time.monotonic() - begin < 60  # computed, it would take hours
    # Lopsided ones, whose product is small, work.
    wire("MSET", "{t}a", "a" * MIB, "{t}b", "ba")
    assert wire("LCS", "{t}a", "{t}b", "LEN") == 1


def test_cve_2021_32675_unauthenticated_multibulk(start, kind):
    server = start(kind, requirepass="secret")
    for payload, words in ((b"*100\r\n", b"multibulk"), (b"*1\r\n$100000000\r\n", b"bulk"),
                           (b"*11\r\n$4\r\nAUTH\r\n", b"multibulk"), (b"*2\r\n$4\r\nAUTH\r\n$16385\r\n", b"bulk")):
        assert refused_bulk(server.port, payload) == \
            b"-ERR Protocol error: unauthenticated %s length\r\n" % words
    wire = server.wire()
    assert wire("AUTH", "secret") == "OK"
    assert wire("MGET", *["k"] * 100) == [None] * 100


def test_cve_2021_32762_counts_that_overflow(server):
    """An array whose count, or count times a pointer's size, does not fit: refused, on the first line."""
    for count in (2**31, 2**32, 2**32 + 1, 2**60 + 1, 2**61, 2**63 - 1, 2**63, 2**64 + 1):
        assert refused_bulk(server.port, b"*%d\r\n$4\r\nPING\r\n" % count) == \
            b"-ERR Protocol error: invalid multibulk length\r\n"
    assert server.wire()("PING") == "PONG"


FAR_BITS = [2**32, 2**33, 2**35, 2**35 + 1, 2**62, 2**63 - 1, 2**63, 2**64 - 1, 2**64, -1, -2**31, -2**63]


def test_cve_2021_32761_bit_offsets(server):
    """Offsets at and behind the longest string, with and without the multiplication of "#"."""
    wire = server.wire()
    wire("SET", "k", "value")
    refused = "ERR bit offset is not an integer or out of range"
    for offset in FAR_BITS:
        for words in (("SETBIT", "k", offset, 1), ("SETBIT", "new", offset, 1), ("GETBIT", "k", offset),
                      ("BITFIELD", "k", "SET", "u8", offset, 1), ("BITFIELD_RO", "k", "GET", "i64", offset)):
            assert wire.error(*words) == refused
        if not server.is_redis:  # 7.0 multiplies modulo 2^64
            for kind in ("u8", "u63", "i64"):
                for words in (("BITFIELD", "new", "SET", kind, f"#{offset}", 1),
                              ("BITFIELD", "k", "GET", kind, f"#{offset}")):
                    assert wire.error(*words) == refused, words
    if not server.is_redis:
        for n in (2**29, 2**57, 2**58, 2**60, 2**61):  # times 8 that is 2^32, or what does not fit
            assert wire.error("BITFIELD", "k", "GET", "u8", f"#{n}") == refused
    assert wire("GETBIT", "k", 2**32 - 1) == 0
    assert wire("BITFIELD", "k", "GET", "i64", 2**32 - 1) == [0]
    for first, last in ((-2**63, 2**63 - 1), (2**63 - 1, -2**63), (-2**63, -2**63), (2**63 - 1, 2**63 - 1)):
        for unit in ("BIT", "BYTE"):
            assert 0 <= wire("BITCOUNT", "k", first, last, unit) <= 40
            assert -1 <= wire("BITPOS", "k", 1, first, last, unit) < 40
    for kind in ("u64", "i65", "u0", "i0", "u-1", "i", "u4294967297", "i18446744073709551617"):
        assert wire.error("BITFIELD", "k", "SET", kind, 0, 1).startswith("ERR Invalid bitfield type")
    assert wire("GET", "k") == b"value"
    assert wire("EXISTS", "new") == 0


def test_cve_2021_32761_the_last_bit(start):
    """The last bit that may be, in a string of the longest length."""
    server = start("one_shard", proto_max_bulk_len="1mb")
    wire = server.wire()
    last = 8 * MIB - 1
    assert wire("SETBIT", "k", last, 1) == 0
    assert wire("STRLEN", "k") == MIB
    assert wire("BITPOS", "k", 1) == last
    assert wire("BITFIELD", "k", "SET", "u1", last, 0, "INCRBY", "u8", last - 7, 3) == [1, 3]
    for words in (("SETBIT", "k", last + 1, 1), ("BITFIELD", "k", "SET", "u2", last, 1),
                  ("BITFIELD", "k", "SET", "i64", last - 62, 1), ("BITFIELD", "k", "GET", "u8", last + 1)):
        assert wire.error(*words).startswith("ERR bit offset")
    assert wire("BITFIELD", "k", "GET", "i64", last - 5) == [3 << 58]
    assert wire("STRLEN", "k") == MIB


def test_cve_2022_35977_setrange_overflow(wire):
    wire("SET", "k", "value")
    for offset in (2**63 - 1, 2**63 - 2, 2**63 - 6, 2**62, 2**32, 2**31, 2**29):
        assert wire.error("SETRANGE", "k", offset, "x").startswith("ERR string exceeds maximum")
        assert wire.error("SETRANGE", "new", offset, "x").startswith("ERR string exceeds maximum")
    assert wire.error("SETRANGE", "k", -2**63, "x") == "ERR offset is out of range"
    assert wire("GET", "k") == b"value"
    assert wire("EXISTS", "new") == 0
    # An empty value changes nothing, wherever it is put.
    assert wire("SETRANGE", "k", 2**63 - 1, "") == 5
    assert wire("SETRANGE", "new", 2**63 - 1, "") == 0


# Runs of a sparse HyperLogLog that stand for more registers than there are, or for fewer.
HLL_HEADER = b"HYLL\x01\x00\x00\x00" + b"\x00" * 7 + b"\x80"
CRAFTED_RUNS = [b"\x7f\xff" * 131072, b"\x7f\xff" * 8 + b"\xff" * 100, b"\xff" * 4097, b"\x3f" * 257,
                b"\x7f\xff\xff", b"\x7f\xfe" + b"\xff", b"\xff" * 100 + b"\x7f\xff", b"\x7f", b"", b"\x00" * 100]


@pytest.mark.parametrize("runs", CRAFTED_RUNS, ids=lambda r: f"{r[:3].hex()}x{len(r)}")
def test_cve_2025_32023_and_2019_10192_10193_crafted_hyperloglogs(node, runs):
    """However such a value came in, it is refused, nothing behind the registers is written, and no other key
    suffers."""
    wire = node.wire()
    wire("PFADD", "{t}sound", "a", "b", "c")
    value = HLL_HEADER + runs
    wire("SET", "{t}k", value)
    wire("RESTORE", "{t}r", 0, rdb.seal(rdb.string(value)))
    wire("SETRANGE", "{t}s", 0, value)
    wire("PFADD", "{t}p", "a")
    wire("SETRANGE", "{t}p", 16, runs or b"\x00")
    for key in ("{t}k", "{t}r", "{t}s", "{t}p"):
        before = wire("GET", key)
        for words in (("PFCOUNT", key), ("PFCOUNT", key, "{t}sound"), ("PFMERGE", "{t}sound", key),
                      ("PFMERGE", key, "{t}sound"), ("PFDEBUG", "TODENSE", key), ("PFDEBUG", "GETREG", key)):
            assert wire.error(*words) == "INVALIDOBJ Corrupted HLL object detected", words
        assert wire("GET", key) == before
        for _ in range(30 if IS_LONG else 3):
            wire.any("PFADD", key, *map(str, range(1000)))
    assert wire("PFCOUNT", "{t}sound") == 3
    assert wire("PING") == "PONG"


def test_cve_2023_28425_msetnx_of_one_key_twice(wire):
    assert wire("MSETNX", "{t}k", "a", "{t}k", "b") == 1
    assert wire("GET", "{t}k") == b"b"
    assert wire("MSETNX", "{t}k", "c", "{t}k", "d") == 0
    assert wire("MSET", "k", "a", "k", "b") == "OK"
    assert wire("DEL", "k", "k") == 1
    assert wire("MSETNX", "{t}n", "a", "{t}n", "b", "{t}n", "c") == 1
    assert wire("DBSIZE") == 2


def test_cve_2023_28856_numbers_that_are_none(wire):
    """INCRBYFLOAT with NaN and infinities poisons nothing."""
    wire("SET", "f", "1.5")
    for bad in ("nan", "-nan", "NaN", "inf", "-inf", "infinity", "1e4933", "-1e4933", "1" * 6000,
                "0x7fffffffffffffffffffffff" * 20, "1e" + "9" * 100):
        assert wire.error("INCRBYFLOAT", "f", bad).startswith("ERR")
    assert wire("INCRBYFLOAT", "f", "0.25") == b"1.75"
    wire("SET", "f", "1.7e4932")
    assert isinstance(wire.any("INCRBYFLOAT", "f", "1.7e4932"), ReplyError)
    for value in ("nan", "inf", "-inf"):
        wire("SET", "f", value)
        assert wire.error("INCRBYFLOAT", "f", "1").startswith("ERR")
        assert wire("GET", "f") == value.encode()


PATTERNS = {
    "stars": b"a*" * 20 + b"b",
    "many stars and questions": b"*?" * 50000,
    "only stars": b"*" * 100000,
    "brackets": b"[" * 50000,
    "stars and brackets": b"*[a-z]" * 30 + b"!",
    "escapes": b"\\" * 50000,
    "star groups": b"*a" * 100 + b"x",
}


@pytest.mark.parametrize("name", PATTERNS)
def test_cve_2022_36021_and_2024_31228_patterns(node, name):
    """Exponential time, and a recursion per star: neither, wherever a pattern is taken."""
    wire = node.wire()
    wire("MSET", "a" * 40, "1", "a" * 10000, "2", "b", "3")
    pattern = PATTERNS[name]
    begin = time.monotonic()
    wire("KEYS", pattern)
    wire("SCAN", 0, "MATCH", pattern, "COUNT", 1000)
    wire("CONFIG", "GET", pattern)
    wire("COMMAND", "LIST", "FILTERBY", "PATTERN", pattern)
    wire("DEBUG", "STRINGMATCH-LEN", 20000, pattern)
    assert time.monotonic() - begin < 60  # exponential time would be for ever


GETKEYS_OF_MOVABLE = [
    ("EVAL", "return 1"), ("EVALSHA", "x"), ("FCALL", "f"), ("ZUNION",), ("ZINTER",), ("SINTERCARD",),
    ("LMPOP",), ("ZUNIONSTORE", "d"), ("XREAD", "STREAMS"), ("SORT", "k", "STORE"), ("MIGRATE", "h", "1"),
]


def test_cve_2023_36824_key_extraction(wire):
    """COMMAND GETKEYS with numbers of keys that are negative, huge or more than there are arguments, and with
    arguments missing at every place."""
    for base in GETKEYS_OF_MOVABLE:
        for number in (-1, 0, 1, 2, 3, 2**31 - 1, 2**31, 2**32, 2**63 - 1, -2**63, 2**64, "x", ""):
            for rest in ((), ("a",), ("a", "b")):
                for how in ("GETKEYS", "GETKEYSANDFLAGS"):
                    reply = wire.any("COMMAND", how, *base, number, *rest)
                    assert isinstance(reply, (list, ReplyError))
    rng = random.Random(8)
    names = [n.decode() for n in wire("COMMAND", "LIST")]
    for _ in range(3000):
        words = rng.choice(names).split("|") + \
            [rng.choice(("a", "1", "-1", "0", "STORE", "GET", "", "9999999999", "DB", "\r\n"))
             for _ in range(rng.randint(0, 7))]
        reply = wire.any("COMMAND", rng.choice(("GETKEYS", "GETKEYSANDFLAGS")), *words)
        assert isinstance(reply, (list, ReplyError)), words
    assert wire("PING") == "PONG"


def test_cve_2023_41056_buffers_that_grow_and_shrink(server):
    """APPEND and GETRANGE of lengths that go up and down, over a connection whose buffer follows."""
    wire, rng = server.wire(), random.Random(3)
    expected = bytearray()
    for i in range(60):
        piece = rng.randbytes(int(2 ** rng.uniform(0, 19)))
        if i % 10 == 9:
            wire("SET", "k", piece)
            expected = bytearray(piece)
        else:
            assert wire("APPEND", "k", piece) == len(expected) + len(piece)
            expected += piece
        at = rng.randrange(len(expected))
        assert wire("GETRANGE", "k", at, at + 5000) == expected[at:at + 5001]
        wire("PING")
    assert wire("GET", "k") == expected


def test_cve_2023_45145_files_are_private_from_the_start(start):
    """No moment at which others could open what we create: the control socket, its folder's files, and shared
    memory, whatever the umask is."""
    old = os.umask(0)
    try:
        server = start("four_shards")
    finally:
        os.umask(old)
    for path in server.directory.iterdir():
        if path.name in ("log", "bulkhead.conf"):
            continue  # made by this test
        mode = stat.S_IMODE(path.lstat().st_mode)
        assert mode & 0o077 == 0, f"{path.name} has mode {mode:o}"
    for pid in server.pids().values():
        for entry in os.listdir(f"/proc/{pid}/fd"):
            with contextlib.suppress(FileNotFoundError):
                target = os.readlink(f"/proc/{pid}/fd/{entry}")
                if target.startswith("/memfd:"):
                    mode = stat.S_IMODE(os.stat(f"/proc/{pid}/fd/{entry}").st_mode)
                    assert mode & 0o077 == 0, f"{target} has mode {mode:o}"


def test_cve_2025_46686_arguments_are_charged_to_their_client(start):
    """A request of many big arguments that is never finished: its sender reaches his limit, nobody else does."""
    server = start("one_shard", client_query_buffer_limit="4mb")
    before, other = memory_pss_kib(server), server.wire()
    sockets = []
    for size in (200, 100_000):
        s = server.connect()
        s.settimeout(10)
        payload = b"$%d\r\n%s\r\n" % (size, b"x" * size)
        with pytest.raises(OSError):
            s.sendall(b"*1000000\r\n$4\r\nMSET\r\n")
            for _ in range((64 * MIB) // len(payload)):
                s.sendall(payload)
            raise AssertionError("64 MB were taken")
        sockets.append(s)
    assert other("SET", "k", "v") == "OK"
    assert (memory_pss_kib(server) - before) * 1024 < (32 * MIB if not IS_SANITIZED else 256 * MIB)
    for s in sockets:
        s.close()


def test_cve_2025_27151_long_paths_and_arguments(tmp_path):
    """Names as long as a command line takes, given to the programs: an error, not a crash."""
    for length in (1023, 1024, 4095, 4096, 5000, 100_000):
        name = "x" * length
        for command in (["bulkheadctl", "--socket", name, "status"], ["bulkheadctl", "--dir", name, "status"],
                        ["bulkheadctl", "--dir", str(tmp_path), name], ["bulkheadctl", name],
                        ["bulkheadd", "--check", "--config", name], ["bulkheadd", "--check", "--dir", name],
                        ["bulkheadd", "--check", "--set", f"logfile={name}"], ["bulkheadd", name]):
            done = subprocess.run([str(harness.BIN / command[0]), *command[1:]], capture_output=True, timeout=60,
                                  check=False, env={**os.environ, "BULKHEAD_SOCKET": str(tmp_path / "none")})
            assert 0 <= done.returncode < 126, (command[:3], length, done.stderr[-300:])
            assert done.returncode != 0 or (length == 1023 and "--check" in command), command[:3]


@pytest.mark.parametrize("request_", [encode("PING"), encode("GET", "k"), b"nonsense\r\n", b"AUTH x\r\n"])
def test_cve_2025_21605_unauthenticated_output(start, request_):
    """A stranger who asks and never reads."""
    server = start("one_shard", requirepass="secret")
    before = memory_pss_kib(server)
    sockets = []
    for _ in range(10):
        s = server.connect()
        s.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
        s.settimeout(0.5)
        with contextlib.suppress(OSError):
            for _ in range(40):
                s.sendall(request_ * 5000)
        sockets.append(s)
    # AddressSanitizer keeps freed memory for a while, so only the magnitude can be judged there.
    bound = 16 * MIB if not IS_SANITIZED else 256 * MIB
    assert (memory_pss_kib(server) - before) * 1024 < bound
    for s in sockets:
        s.close()
    wire = server.wire()
    assert wire("AUTH", "secret") == "OK"
    assert wire("PING") == "PONG"


def test_cve_2025_48367_accept_goes_on(server):
    """Connections that are reset before they are accepted, by the hundred."""
    for _ in range(300):
        s = socket.socket()
        s.connect(("127.0.0.1", server.port))
        s.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, b"\x01\0\0\0\0\0\0\0")
        s.close()
    wire = server.wire()
    assert wire("PING") == "PONG"
    await_event("they are gone", lambda: int(
        server.info("clients", wire)["connected_clients"]) == 1)


def test_cve_2026_25243_crafted_payloads_of_restore(wire):
    """Payloads of every type byte with bodies of noise, and a right checksum."""
    rng = random.Random(6)
    wire("SET", "k", "v")
    for kind in list(range(1, 30)) + [127, 200, 250, 255]:
        for _ in range(6):
            body = bytes([kind]) + rng.randbytes(rng.choice((0, 1, 2, 9, 40, 300)))
            reply = wire.any("RESTORE", f"new{kind}", 0, rdb.seal(body, rng.choice((1, 6, 9, 10))))
            assert reply == "OK" or isinstance(reply, ReplyError)
    assert wire("GET", "k") == b"v"
    assert wire("PING") == "PONG"


ECHO_ERRORS = [
    ("a\r\n+OK\r\n",), ("CLIENT", "a\r\n+OK"), ("CONFIG", "GET\r\n+OK", "x"), ("OBJECT", "a\r\nb", "k"),
    ("CONFIG", "SET", "a\r\n+OK", "b"), ("CONFIG", "SET", "maxmemory-policy", "a\r\n+OK"),
    ("CONFIG", "SET", "timeout", "1\r\n+OK"), ("HELLO", "3", "a\r\n+OK"), ("CLIENT", "KILL", "TYPE", "a\r\nb"),
    ("CLIENT", "KILL", "USER", "a\r\nb"), ("CLIENT", "LIST", "TYPE", "a\r\nb"), ("LATENCY", "GRAPH", "a\r\nb"),
    ("EXPIRE", "k", "1", "a\r\n+OK"), ("DEBUG", "a\r\nb"), ("MEMORY", "a\r\nb"), ("SLOWLOG", "a\r\nb"),
    ("COMMAND", "a\r\nb"), ("LATENCY", "a\r\nb"), ("GETEX", "k", "a\r\nb"),
    ("SHUTDOWN", "a\r\nb"), ("AUTH", "a\r\nb", "c"), ("CLIENT", "SETNAME", "a\r\nb"),
]


@pytest.mark.parametrize("words", ECHO_ERRORS, ids=lambda w: w[0][:8].strip() + "-" + repr(w[-1])[:8])
def test_redis_8_10_line_ends_in_errors(wire, words):
    """Text of a client inside an error cannot begin a second reply."""
    raw = wire.raw_call(*words)
    assert raw.startswith(b"-") and raw.count(b"\r") == raw.count(b"\n") == 1
    assert wire("ECHO", "next") == b"next"


def test_cve_2026_23479_waking_clients_that_end_each_other(node):
    """Clients that wait (here for the end of a pause) are woken one after the other; the first ends the second
    and itself, the last has much more to run than fits one turn."""
    boss = node.wire()
    waiting = [node.wire() for _ in range(5)]
    ids = [w("CLIENT", "ID") for w in waiting]
    for _ in range(3):
        boss("CLIENT", "PAUSE", 60000, "WRITE")
        waiting[0].send("SET", "k", "0")
        waiting[1].send("SET", "k", "1")
        waiting[2].send("SET", "k", "2")
        waiting[3].send_raw(encode("APPEND", "long", "x") * 2000)
        waiting[4].send("APPEND", "other", "4")
        await_event("they wait", lambda: int(node.info("clients", boss)["blocked_clients"]) == 5)
        # While they wait, and while they are being woken.
        assert boss("CLIENT", "KILL", "ID", ids[1]) == 1
        boss("CLIENT", "UNPAUSE")
        boss("CLIENT", "KILL", "ID", ids[2])
        assert waiting[0].read() == "OK"
        assert len({waiting[3].read() for _ in range(2000)}) == 2000
        assert isinstance(waiting[4].read(), int)
        assert waiting[1].is_closed()
        waiting[2].is_closed(0.2)
        waiting[1:3] = [node.wire(), node.wire()]
        ids = [w("CLIENT", "ID") for w in waiting]
    assert boss("STRLEN", "long") == 6000


def test_redis_8_8_config_injection(start):
    """CONFIG SET with line ends and NULs, then REWRITE: no line of one's own in the file."""
    server = start("one_shard", config="[server]\nenable-debug-command = yes\n")
    wire = server.wire()
    path = server.directory / "bulkhead.conf"
    for name in ("requirepass", "maxmemory-policy", "client-output-buffer-limit", "loglevel"):
        for value in (b"x\nport = 1", b"x\r\n[cluster]\r\nshards = 3", b"x\x00y", b"\nport = 1\n"):
            reply = wire.any("CONFIG", "SET", name, value)
            if reply == "OK":
                wire("AUTH", value)
            wire("CONFIG", "REWRITE")
            text = path.read_bytes()
            assert b"port = 1\n" not in text and b"shards = 3" not in text and b"\x00" not in text
            wire("CONFIG", "SET", "requirepass", "")


def test_redis_8052_every_command_gets_exactly_one_reply(server):
    """Double and missing replies shift everything behind them: commands of all kinds, each followed by an
    ECHO that must answer itself."""
    rng = random.Random(12)
    wire = Connection(server.port)
    names = [n.decode() for n in wire("COMMAND", "LIST")]
    never = ("shutdown", "monitor", "debug", "quit", "client|reply", "client|kill", "client|pause",
             "subscribe", "psubscribe", "ssubscribe", "unsubscribe", "punsubscribe", "sunsubscribe",
             "sync", "psync", "replicaof", "slaveof", "failover", "save", "bgsave", "bgrewriteaof", "checkpoint",
             "blpop", "brpop", "blmove", "brpoplpush", "blmpop", "bzpopmin", "bzpopmax", "bzmpop",
             "xread", "xreadgroup", "wait", "waitaof", "exec", "multi", "discard", "watch", "unwatch",
             "eval", "evalsha", "eval_ro", "evalsha_ro", "fcall", "fcall_ro", "hello", "reset", "client",
             "config|set", "config|rewrite", "config", "acl", "acl|setuser", "acl|deluser", "acl|log",
             "migrate", "cluster", "module", "replconf", "restore-asking", "asking", "readonly",
             "readwrite", "pfselftest", "pfdebug", "script", "function", "client|no-evict",
             "client|tracking", "client|caching", "client|unpause", "sort", "swapdb", "select",
             "setrange", "setbit", "bitfield", "object|freq", "flushall", "flushdb")
    names = [n for n in names if n not in never and n.split("|")[0] not in
             ("acl", "cluster", "module", "script", "function", "pubsub", "xgroup", "xinfo", "debug",
              "sentinel")]
    pool = ["k", "k2", "1", "-1", "0", "x", "", "100", "GET", "EX", "LEN", "9" * 25]
    commands = []
    for i in range(4000):
        name = rng.choice(names)
        words = name.split("|") + [rng.choice(pool) for _ in range(rng.randint(0, 5))]
        commands += [words, ("ECHO", f"marker:{i}")]
    for at in range(0, len(commands), 400):
        replies = wire.pipeline(commands[at:at + 400], wire.raw)
        for i, reply in enumerate(replies[1::2]):
            expected = b"marker:%d" % (at // 2 + i)
            assert reply == b"$%d\r\n%s\r\n" % (len(expected), expected), commands[at + 2 * i]
    wire.close()


# ---- collections -------------------------------------------------------------------------------


def test_cve_2021_29478_and_32687_intsets_without_a_limit(node):
    """Whatever the setting says, an intset ends long before its size could wrap. The fullest is widened and
    copied."""
    wire = node.wire()
    node.config_set("set-max-intset-entries", 2**31 - 1, wire)
    members = [*range(32766), 2**31 - 1, -2**63]
    for part in (members[:-2], members[-2:-1], members[-1:]):
        assert wire("SADD", "k", *part) == len(part)
    assert wire("COPY", "k", "copy") == 1
    assert wire("SADD", "k", 2**63 - 1) == 1
    for key, encoding, expected in (("copy", b"intset", members), ("k", b"hashtable", members + [2**63 - 1])):
        assert wire("OBJECT", "ENCODING", key) == encoding
        assert sorted(map(int, wire("SMEMBERS", key))) == sorted(expected)


def lift_listpack_limits(server):
    for name in ("hash-max-listpack-value", "set-max-listpack-value", "zset-max-listpack-value"):
        server.config_set(name, 2**31 - 1)
    server.config_set("list-max-listpack-size", 2**31 - 1)
    server.config_set("stream-node-max-bytes", 0)


@pytest.mark.parametrize("add", ["HSET", "RPUSH", "SADD", "ZADD", "XADD"])
@pytest.mark.parametrize("size", [MIB + 1] + [GB + 1] * IS_LONG)
def test_cve_2021_32627_and_32628_huge_elements_of_listpacks(start, size, add):
    """An element that the settings would let into a listpack comes back whole, and so does its neighbour.
    Streams and lists refuse one of more than 1 GB."""
    server = start("one_shard", slab_bytes="8gb", proto_max_bulk_len="2gb", client_query_buffer_limit="2gb",
                   worker_stall_ms=600_000)
    lift_listpack_limits(server)
    wire, big = server.wire(timeout=600), b"z".rjust(size, b"x")
    first, second, get = {"HSET": (("f",), ("g",), ("HVALS", "k")),
                          "RPUSH": ((), (), ("LRANGE", "k", 0, -1)),
                          "SADD": ((), (), ("SMEMBERS", "k")),
                          "ZADD": ((1,), (2,), ("ZRANGE", "k", 0, -1)),
                          "XADD": ((1, "f"), (2, "f"), ("XRANGE", "k", "-", "+"))}[add]
    expected = [[b"1-0", [b"f", b"a"]], [b"2-0", [b"f", big]]] if add == "XADD" else [b"a", big]
    wire(add, "k", *first, "a")
    reply = wire.any(add, "k", *second, big)
    if add in ("XADD", "RPUSH") and size > GB:
        assert reply == ReplyError("ERR Elements are too large to be stored")
        expected.pop()
    else:
        assert reply == {"RPUSH": 2, "XADD": b"2-0"}.get(add, 1)
    is_whole = sorted(wire(*get)) == expected  # pytest would print a gigabyte
    assert is_whole


@pytest.mark.skipif(not IS_LONG, reason="takes more than 4 GB")
def test_cve_2021_32627_and_32628_listpacks_of_more_than_4_gb(start):
    server = start("one_shard")
    lift_listpack_limits(server)
    wire, big = server.wire(), b"z".rjust(64 * MIB, b"x")
    for i in range(65):
        assert wire("HSET", "k", i, big) == 1
    assert wire("OBJECT", "ENCODING", "k") == b"hashtable"
    assert [wire("HGET", "k", i) == big for i in (0, 32, 64)] == [True] * 3
    assert wire("FLUSHALL", "SYNC") == "OK"
    for i in range(1, 66):
        assert wire("XADD", "k", i, "f", big) == b"%d-0" % i
    assert [wire("XRANGE", "k", i, i) == [[b"%d-0" % i, [b"f", big]]] for i in (1, 33, 65)] == [True] * 3


def pending_entries(wire, count):
    """The ids of a new stream "s", all of which the group "g" has read."""
    ids = [b"%d-0" % (i + 1) for i in range(count)]
    assert wire.pipeline([("XADD", "s", i, "f", "v") for i in ids]) == ids
    wire("XGROUP", "CREATE", "s", "g", 0)
    wire("XREADGROUP", "GROUP", "g", "reader", "STREAMS", "s", ">")
    return ids


def test_cve_2022_31144_and_35951_xautoclaim(wire):
    """More deleted entries than COUNT, and a COUNT that wraps when it is multiplied."""
    ids = pending_entries(wire, 50)
    assert wire("XDEL", "s", *ids[:40]) == 40
    claim = ("XAUTOCLAIM", "s", "g", "other", 0, 0, "JUSTID", "COUNT")
    for count in (2**63 - 1, 2**60 + 1, 2**59, 0, -1, -2**63):
        assert wire.error(*claim, count) == "ERR COUNT must be > 0"
    assert wire(*claim, 1) == [ids[1], [], ids[:1]]
    assert wire(*claim, 41) == [ids[42], ids[40:42], ids[1:40]]
    assert wire("XPENDING", "s", "g") == [10, ids[40], ids[49], [[b"other", b"2"], [b"reader", b"8"]]]


def test_cve_2022_35951_xautoclaim_takes_no_memory_by_count(node):
    wire = node.wire()
    ids = pending_entries(wire, 3)
    for count in (2**31, 2**32 + 1, 2**59 - 1):
        assert wire("XAUTOCLAIM", "s", "g", "other", 0, 0, "JUSTID", "COUNT", count) == [b"0-0", ids, []]


def test_cve_2025_62507_more_ids_than_fit_the_stack(node):
    wire = node.wire()
    for count in (8, 9, 1000):
        ids = pending_entries(wire, count + 1)[1:]
        for words in (("XACKDEL", "copy", "g"), ("XDELEX", "copy")):
            wire("COPY", "s", "copy", "REPLACE")
            assert wire(*words, "IDS", count, *ids) == [1] * count
        assert wire("XACK", "s", "g", *ids) == wire("XDEL", "s", *ids) == count
        assert wire("XLEN", "s") == wire("XPENDING", "s", "g")[0] == 1
        wire("DEL", "s")


def test_cve_2022_35977_sort_limit_overflow(wire):
    items, most = [b"1", b"2", b"3"], 2**63 - 1
    wire("RPUSH", "list", *items)
    wire("SADD", "set", *items)
    wire("ZADD", "zset", 1, 1, 2, 2, 3, 3)
    for offset, count, expected in ((most, -2, []), (most, most, []), (2**32, 1, []), (2, most, items[2:]),
                                    (1, -2**63, items[1:]), (-2**63, most, items), (0, 2**32 + 1, items)):
        for source in (("list",), ("set",), ("zset",), ("list", "BY", "nosort"), ("zset", "BY", "nosort")):
            words = (*source, "LIMIT", offset, count)
            assert wire("SORT_RO", *words) == expected, words
            assert wire("SORT", *words, "STORE", "out") == len(expected), words


@pytest.mark.parametrize("words", [("SRANDMEMBER",), ("HRANDFIELD",), ("HRANDFIELD", "WITHVALUES"),
                                   ("ZRANDMEMBER",), ("ZRANDMEMBER", "WITHSCORES")], ids="-".join)
def test_cve_2023_22458_and_25155_counts_of_random_members(node, words):
    """Counts that cannot be negated or doubled, or that no reply could hold."""
    wire, (name, *options) = node.wire(), words
    too_many = "ERR value is out of range"
    if words in (("SRANDMEMBER",), ("HRANDFIELD",)):  # in range for Redis, which begins to answer
        too_many = "OOM command not allowed when used memory > 'node-memory'."
    for member in (b"m", b"m" * 100):  # a listpack, a table
        wire(*{"S": ("SADD", "k", member), "H": ("HSET", "k", member, 1), "Z": ("ZADD", "k", 1, member)}[name[0]])
        assert wire.error(name, "k", -2**63, *options) == \
            f"ERR value is out of range, value must between {1 - 2**63} and {2**63 - 1}"
        for count in (1 - 2**63, -9223372036854770000, -2**62):
            assert wire.error(name, "k", count, *options) == too_many
        item = [member, b"1"] if options else [member]
        assert wire(name, "k", 2**62 - 1, *options) == item
        assert wire(name, "k", -3, *options) == item * 3
        wire("DEL", "k")


def test_cve_2023_28856_hincrbyfloat_leaves_no_empty_hash(wire):
    wire("HSET", "k", "f", "1.5")
    for key in ("k", "new"):
        for bad in ("inf", "-inf"):
            assert wire.error("HINCRBYFLOAT", key, "f", bad) == "ERR value is NaN or Infinity"
        for bad in ("nan", "1" * 6000):
            assert wire.error("HINCRBYFLOAT", key, "f", bad) == "ERR value is not a valid float"
    assert wire("HGETALL", "k") == [b"f", b"1.5"]
    assert wire("EXISTS", "new") == 0


# ---- Lua ---------------------------------------------------------------------------------------


def login(server, name, *rules, resp=2):
    """A connection of a new user who may run every command."""
    wire = server.wire(resp)
    assert wire("ACL", "SETUSER", name, "on", ">secret", "+@all", *rules) == "OK"
    assert wire("AUTH", name, "secret") == "OK"
    return wire


def lua_error(wire, script, *arguments):
    """The error that a script must end with, less the places that it names."""
    text = wire.error("EVAL", script, 0, *arguments)
    return re.sub(r"^ERR |user_script:\d+: | script: [0-9a-f]{40}, on .*", "", text)


def test_cve_2021_32672_there_is_no_debugger(node):
    wire = node.wire()
    assert wire.error("SCRIPT", "DEBUG", "YES\0") == "ERR Use SCRIPT DEBUG YES/SYNC/NO"
    for mode in ("YES", "SYNC"):
        assert wire.error("SCRIPT", "DEBUG", mode) == "ERR SCRIPT DEBUG is not supported: there is no debugger"
        assert wire("EVAL", "return ARGV[1]", 0, "a\0b") == b"a\0b"


DEEP_TABLE = "local t = {} for i = 1, 10000 do t = {t} end "


def test_cve_2021_32626_the_stack_of_lua(node):
    """Tables without a bottom as replies and arguments, recursion through C, and very many arguments."""
    wire = node.wire()
    for script in (DEEP_TABLE + "return t", "local t = {} t[1] = t return t"):
        assert wire.raw_call("EVAL", script, 0).replace(b"*1\r\n", b"") == b"-ERR reached lua stack limit\r\n"
    assert lua_error(wire, DEEP_TABLE + "redis.call('ECHO', t)") == \
        "Lua redis lib command arguments must be strings or integers"
    assert lua_error(wire, "local function f() string.gsub('a', 'a', f) end f()") == "C stack overflow"
    items = [b"%d" % i for i in range(9000)]
    assert wire("EVAL", "return redis.call('RPUSH', KEYS[1], unpack(ARGV))", 1, "k", *items) == 9000
    assert wire("EVAL", "return {unpack(redis.call('LRANGE', KEYS[1], 0, -1))}", 1, "k") == items


def test_cve_2022_24735_and_2025_46818_one_user_poisons_another(start):
    """On one shard, so that both have the same interpreter."""
    server = start("one_shard")
    attacker, victim = login(server, "attacker"), login(server, "victim")
    for script in ("redis.call = type", "redis = {}", "planted = 1", "string.upper = type", "cjson.encode = type",
                   "rawset(_G, 'planted', 1)", "rawset(redis, 'call', type)", "setmetatable(_G, {})",
                   "setmetatable(string, {})", "getmetatable('').__index = {}", "getmetatable(_G).__index = {}",
                   "getmetatable('').__index.upper = type", "loadstring('planted = 1', '@user_script')()",
                   "select(2, pairs(string)).upper = type", "table.insert(string, 1)"):
        assert lua_error(attacker, script) == "Attempt to modify a readonly table", script
    for value in ("nil", "1", "true", "type", "coroutine.create(function() end)"):
        assert attacker("EVAL", f"return type(getmetatable({value}))", 0) == b"nil"
    probe = "return {redis.call('ECHO', 'a'), ('b'):upper(), cjson.encode({1}), type(rawget(_G, 'planted'))}"
    assert victim("EVAL", probe, 0) == [b"a", b"B", b"[1]", b"nil"]


def test_cve_2022_24736_bytecode_and_malformed_scripts(node):
    wire = node.wire()
    refused = "attempt to load a binary chunk (mode is 't')"
    for code in (b"\x1b", b"\x1bLua", b"\x1bLuaQ\0\1\4\x08\4\x08\0", b"\x1bLuaS\0\x19\x93\r\n\x1a\n" + b"\xff" * 50):
        assert lua_error(wire, code) == "Error compiling script (new function): " + refused
        for call in ("loadstring(ARGV[1])", "load(ARGV[1], 'x', 'b')", "load(ARGV[1]:gmatch('.'))"):
            assert wire("EVAL", f"return select(2, {call})", 0, code) == refused.encode()
    # This would leave a function that was wrapped around the text.
    assert lua_error(wire, "end planted = function()") == \
        "Error compiling script (new function): <eof> expected near 'end'"


def test_cve_2022_24834_cjson_and_cmsgpack(node):
    """Nesting without end, lengths that promise more than there is, and text that grows sixfold."""
    wire = node.wire()
    assert lua_error(wire, DEEP_TABLE + "cjson.encode(t)") == "Cannot serialise, excessive nesting (1001)"
    assert lua_error(wire, "cjson.decode(ARGV[1])", "[" * 100000) == \
        "Found too many nested data structures (1001) at character 1001"
    assert wire("EVAL", DEEP_TABLE + "return cmsgpack.pack(t)", 0) == b"\x91" * 16 + b"\xc0"
    assert lua_error(wire, "cmsgpack.unpack(ARGV[1])", b"\x91" * 100000) == "too many nested data structures"
    for head in (b"\xdb", b"\xdd", b"\xdf"):  # string, array, map
        for length in (2**31 - 1, 2**31, 2**32 - 5, 2**32 - 1):
            assert lua_error(wire, "cmsgpack.unpack(ARGV[1])", head + length.to_bytes(4, "big") + b"ab") == \
                "Missing bytes in input."
    assert wire("EVAL", "return cjson.encode(ARGV[1])", 0, bytes(20000)) == b'"' + b"\\u0000" * 20000 + b'"'


@pytest.mark.skipif(not IS_LONG, reason="takes gigabytes")
def test_cve_2022_24834_strings_whose_sixfold_length_wraps(start):
    wire = start("one_shard", script_memory="8gb", worker_stall_ms=600_000).wire(timeout=600)
    for mib in (342, 683):  # times six: just over 2^31 and 2^32
        script = "local s = ('x'):rep(2^20):rep(ARGV[1]) return {#cjson.encode(s), #cmsgpack.pack(s)}"
        assert wire("EVAL", script, 0, mib) == [mib * MIB + 2, mib * MIB + 5]


def test_cve_2024_31449_bit_tohex(node):
    wire = node.wire()
    for digits, expected in ((-2**31, b"0000FFFF"), (1 - 2**31, b"0000FFFF"), (2**31 - 1, b"0000ffff"), (0, b"")):
        assert wire("EVAL", f"return bit.tohex(65535, {digits})", 0) == expected


def test_cve_2025_49844_garbage_is_collected_while_compiling(node):
    """The name of a chunk, which nothing else refers to, outlives the parser."""
    script = """
        local messages = {}
        for i = 1, 20 do
            local read = ("local s = '" .. ('x'):rep(50000) .. "' error('end')"):gmatch('[^ ]+ ?')
            local chunk = load(function() collectgarbage() return read() end, '=name' .. i)
            collectgarbage()
            messages[i] = select(2, pcall(chunk))
        end
        return messages"""
    assert node.wire()("EVAL", script, 0) == [b"name%d:1: end" % i for i in range(1, 21)]


@pytest.mark.parametrize("mode", ["SYNC", "ASYNC"])
def test_cve_2024_46981_and_2026_23631_flush_under_a_script(start, mode):
    """No finalizer runs, the collector cannot be tuned, and a running script keeps its interpreter."""
    server = start("one_shard", busy_reply_threshold=10)
    wire, runner = server.wire(), server.wire()
    body = """
        collectgarbage('stop') collectgarbage('setpause', 0) collectgarbage('setstepmul', 0)
        while true do setmetatable({}, {__gc = function() error('finalized') end}) collectgarbage() end"""
    wire("FUNCTION", "LOAD", f"#!lua name=lib\nredis.register_function('f', function() {body} end)")
    for family, words, gone in (
            ("SCRIPT", ("EVALSHA", wire("SCRIPT", "LOAD", body), 0), "NOSCRIPT No matching script. Please use EVAL."),
            ("FUNCTION", ("FCALL", "f", 0), "ERR Function not found")):
        runner.send(*words)
        await_event("the script is slow", lambda: wire("FUNCTION", "STATS")[1])
        assert wire.error(family, "FLUSH", mode).startswith("BUSY ")
        assert wire(family, "KILL") == "OK"
        assert str(runner.read()).startswith("ERR Script killed by user")
        assert runner(family, "FLUSH", mode) == "OK"
        assert runner.error(*words) == gone


def test_cve_2025_46817_ranges_of_unpack(node):
    wire = node.wire()
    for first, last in ((1, 2**31 - 1), (0, 2**31 - 1), (-2**31, 2**31 - 1), (0, 2**32), (-2**62, 2**62)):
        assert lua_error(wire, f"return unpack({{}}, {first}, {last})") == "too many results to unpack"
    for at in (-2**31, 2**31 - 1):
        assert wire("EVAL", f"return {{unpack({{[{at}] = 7}}, {at}, {at})}}", 0) == [7]


def test_cve_2025_46819_long_brackets(node):
    wire = node.wire()
    for level in ("=", "=" * 100000):
        assert wire("EVAL", f"return [{level}[a]]b]{level}]", 0) == b"a]]b"
        for script, words in ((f"return [{level}", "invalid long string delimiter"),
                              (f"return [{level}[a]{level}", "unfinished long string (starting at line 1)"),
                              (f"--[{level}[a]", "unfinished long comment (starting at line 1)")):
            assert lua_error(wire, script).split(" near ")[0] == "Error compiling script (new function): " + words
    if IS_LONG:  # far fewer signs than an int counts reach the lexer
        assert lua_error(wire, "loadstring('return [' .. ('='):rep(2^13):rep(2^13))") == "chunk too long"


def test_cve_2015_8080_sizes_in_struct(node):
    wire = node.wire()
    for size, words in ((2**31, "integral size overflow"), (2**32 + 1, "integral size overflow"),
                        (33, "integral size 33 is larger than limit of 32")):
        for name in ("pack", "unpack"):
            assert lua_error(wire, f"struct.{name}('>I{size}', '10')") == words


def test_cve_2022_0543_no_way_out_of_the_sandbox(node):
    wire = node.wire()
    for name in ("package", "require", "module", "loadlib", "io", "debug", "dofile", "loadfile", "newproxy",
                 "getfenv", "setfenv"):
        assert lua_error(wire, f"return {name}") == f"Script attempted to access nonexistent global variable '{name}'"
    assert wire("EVAL", "local t = {} for name in pairs(os) do t[#t + 1] = name end return t", 0) == [b"clock"]


# ---- ACL ---------------------------------------------------------------------------------------

NO_KEY = "NOPERM No permissions to access a key"

# Each uses the key "b"; some hide it behind an option that is given twice, or a name that looks like an option.
FOREIGN_KEYS = [
    "SORT_RO b", "SORT a STORE b", "SORT a STORE a2 STORE b", "SORT a LIMIT 0 1 STORE b",
    "GEORADIUS ageo 0 0 1 km STORE b", "GEORADIUS ageo 0 0 1 km STORE a2 STORE b",
    "GEORADIUS ageo 0 0 1 km STORE a2 STOREDIST b", "GEORADIUSBYMEMBER ageo m 1 km STOREDIST a2 STOREDIST b",
    "XREAD STREAMS a2 b 0 0", "XREAD COUNT 1 STREAMS b 0", "XREADGROUP GROUP STREAMS a STREAMS b >",
    "XREADGROUP COUNT 1 GROUP STREAMS a STREAMS b >", "ZUNION 2 a2 b", "ZINTER 2 a2 b", "ZDIFF 2 a2 b",
    "ZUNIONSTORE b 1 ageo", "ZINTERSTORE a2 1 b", "ZDIFFSTORE a2 1 b", "ZINTERCARD 2 a2 b", "SINTERCARD 2 a2 b",
    "LMPOP 2 a2 b LEFT", "BLMPOP 1 2 a2 b LEFT", "ZMPOP 2 a2 b MIN", "BZMPOP 1 2 a2 b MIN",
]


def expect_no_access(wire, *words):
    """Neither by the proxy, which judges a client's commands, nor by the worker, which judges a script's."""
    assert wire.error(*words) == NO_KEY, words
    assert lua_error(wire, "return redis.call(unpack(ARGV))", *words) == \
        "ACL failure in script: No permissions to access a key", words


def test_cve_2023_41053_and_redis_15478_movable_keys(node):
    admin, wire = node.wire(), login(node, "limited", "~a*")
    admin("MSET", "b", "secret", "b1", "secret")
    wire("RPUSH", "a", 1)
    wire("GEOADD", "ageo", 0, 0, "m")
    for line in FOREIGN_KEYS:
        expect_no_access(wire, *line.split())
    for name in ("EVAL", "EVAL_RO", "EVALSHA", "EVALSHA_RO", "FCALL", "FCALL_RO"):
        assert wire.error(name, "x", 2, "a", "b") == NO_KEY
    assert wire.error("MIGRATE", "127.0.0.1", 1, "", 0, 1, "AUTH", "KEYS", "KEYS", "a", "b") == NO_KEY
    for name in ("SORT", "SORT_RO"):
        assert wire(name, "a") == [b"1"]
        for option in ("BY", "GET"):
            denied = f"{option} option of SORT denied due to insufficient ACL permissions."
            assert wire.error(name, "a", option, "b*") == "ERR " + denied
            assert lua_error(wire, "return redis.call(unpack(ARGV))", name, "a", option, "b*") == denied
    assert admin("GET", "b") == b"secret"
    assert admin("DBSIZE") == 4


def test_cve_2024_31227_and_51741_malformed_rules(start, tmp_path):
    """Refused by SETUSER and by LOAD; the user stays as he was, and can be described."""
    path = tmp_path / "users.acl"
    path.write_text("user u on nopass ~a* +get\n")
    wire = start("one_shard", aclfile=str(path)).wire()
    before = wire("ACL", "GETUSER", "u"), wire("ACL", "LIST")
    errors = {rule: f"Error in ACL SETUSER modifier '{rule}': Syntax error"
              for rule in ("%", "%~", "%~k", "%Rk", "%X~k", "(%~k)", "(%)", ")", "((+get)")}
    errors |= {rule: f"Unmatched parenthesis in acl selector starting at '{rule}'."
               for rule in ("(", "(+get", "((+get))")}
    for rule, words in errors.items():
        assert wire.error("ACL", "SETUSER", "u", "+set", rule) == "ERR " + words
        path.write_text(f"user u on nopass +set {rule}\n")
        assert wire.error("ACL", "LOAD").endswith("no change to the previously active ACL rules was performed")
        assert (wire("ACL", "GETUSER", "u"), wire("ACL", "LIST")) == before
    # A permission without a pattern is one for the empty name.
    assert wire("ACL", "SETUSER", "v", "%R") == "OK"
    assert wire("ACL", "LIST")[-1].endswith(b" %R~ resetchannels -@all")


def test_redis_8_6_every_key_of_msetex_is_checked(node):
    wire = login(node, "limited", "~a*", "%R~b")
    for line in ("1 b a", "2 b a a1 a", "2 a1 a b a EX 1000", "3 a1 a a2 a c a NX"):
        expect_no_access(wire, "MSETEX", *line.split())
    assert wire("DBSIZE") == 0
    assert wire("MSETEX", 2, "a1", "b", "a2", "c", "EX", 1000) == 1
    assert wire("MGET", "a1", "a2") == [b"b", b"c"]


@pytest.mark.parametrize("options", [(), ("PREFIX", "{t}")], ids=["all", "prefix"])
def test_redis_15371_bcast_names_no_foreign_keys(node, options):
    """The keys are of one shard, so a message about the forbidden one would come first."""
    admin, wire = node.wire(), login(node, "limited", "~{t}a*", resp=3)
    assert wire("CLIENT", "TRACKING", "ON", "BCAST", *options) == "OK"
    admin("SET", "{t}secret", 1)
    admin("MSET", "{t}a", 1, "{t}secret", 2)
    assert wire.read() == [b"invalidate", [b"{t}a"]]
