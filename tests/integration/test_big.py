"""Big things: values up to 512 MB, a million arguments, pipelines of values that do not fit into a reply ring,
and every length around a limit between two ways of storing or carrying a value.

Values identify themselves: each 8 bytes are their own position and the value's number, so that a byte that
comes from somewhere else, or from an older value, cannot be right by chance.
"""
import contextlib
import hashlib
import random
import threading
import time

import pytest

from servers import IS_LONG, IS_SANITIZED, MIB, await_event, harness, keys_on, memory_pss_kib
from support.large_values import first_difference, identified
from wire import Connection, encode

pytestmark = pytest.mark.unsanitized

HUGE = 512 * MIB
# Lengths at which the way changes: 12-byte and other small entries, embstr, size classes of the arena, its
# chunks, REQUEST_INLINE_MAX (2048), RESP_BIG (16384), direct reads (16 KiB), LZF, reply_inline_max.
RING_BYTES = MIB
REPLY_INLINE_MAX = 4 * RING_BYTES // 8 - 24
CLASSES = [16 * i for i in range(1, 17)] + [256 + 32 * i for i in range(1, 9)] + \
    [512 + 64 * i for i in range(1, 9)] + [1024 + 128 * i for i in range(1, 9)] + \
    [2048 + 256 * i for i in range(1, 9)] + [4096 + 512 * i for i in range(1, 9)]
LIMITS = sorted({n + d for n in CLASSES for d in (-40, -24, -17, -16, -8, -1, 0, 1)} |
                {n + d for n in (2048, 4096, 8192, 16384, 32768, 65536, 131072, REPLY_INLINE_MAX,
                                 RING_BYTES // 4, RING_BYTES, 4 * RING_BYTES)
                 for d in (-24, -9, -2, -1, 0, 1, 2, 24)})
LIMITS = [n for n in LIMITS if n > 0]


def fast_bytes(length, seed):
    """Very many bytes without a pattern."""
    rng = random.Random(seed)
    return b"".join(rng.randbytes(min(16 * MIB, length - at)) for at in range(0, length, 16 * MIB))


# ---- every length around a limit -----------------------------------------------------------------


def test_every_length_around_a_limit(server):
    """Written alone and by MSET, read alone, by MGET, in parts and as a dump."""
    wire = server.wire()
    lengths = LIMITS if not IS_SANITIZED else LIMITS[::3]
    for begin in range(0, len(lengths), 40):
        some = {f"key:{n}": identified(n, n % 9973) for n in lengths[begin:begin + 40]}
        names = list(some)
        assert wire.pipeline([("SET", k, v) for k, v in some.items()]) == ["OK"] * len(some)
        for name, got in zip(names, wire.pipeline([("GET", n) for n in names])):
            assert first_difference(got, some[name]) is None, name
        for name in names[:3]:
            assert wire("GET", name) == some[name]
        wire("DEL", *names)
        assert wire("MSET", *[w for pair in some.items() for w in pair]) == "OK"
        for name, got in zip(names, wire("MGET", *names)):
            assert first_difference(got, some[name]) is None, name
        assert wire.pipeline([("STRLEN", n) for n in names]) == [len(some[n]) for n in names]
        tails = wire.pipeline([("GETRANGE", n, -20, -1) for n in names])
        assert tails == [some[n][-20:] for n in names]
        wire("DEL", *names)


def test_growing_over_every_limit(server):
    """One value that grows through all of these lengths, by APPEND and by SETRANGE."""
    wire = server.wire()
    lengths = [n for n in LIMITS if n <= 9000] + [16383, 16384, 16385, 65535, 65536, 65537, 300000]
    whole = identified(lengths[-1], 77)
    last = 0
    for i, n in enumerate(lengths):
        piece = whole[last:n]
        if i % 2:
            assert wire("APPEND", "k", piece) == n
        else:
            assert wire("SETRANGE", "k", last, piece) == n
        last = n
        if i % 7 == 0:
            assert wire("GET", "k") == whole[:n]
    assert first_difference(wire("GET", "k"), whole) is None


def test_long_keys(server):
    wire = server.wire()
    for n in (100, 240, 250, 255, 256, 257, 300, 2047, 2048, 2049, 16384, 65536, 1000000):
        name, value = identified(n, 5), identified(500, n % 1000)
        wire("SET", name, value)
        assert wire("GET", name) == value
        assert wire("MGET", name, name + b"x") == [value, None]
        assert wire("EXISTS", name) == 1
        assert wire("RANDOMKEY") == name
        assert wire("KEYS", "*") == [name]
        assert wire("EXPIRE", name, 100) == 1
        assert wire("DEL", name) == 1


# ---- pipelines of big values ---------------------------------------------------------------------


BIG = [(16, 2)] if IS_SANITIZED else [(1, 40), (16, 6), (100, 2)] if IS_LONG else [(1, 30), (16, 3)]


@pytest.mark.parametrize("megabytes, count", BIG)
def test_big_values_in_pipelines(server, megabytes, count):
    """Sent without waiting, answered in order, and the replies are the values of their keys."""
    wire = server.wire(timeout=300)
    values = {f"key:{i}": identified(megabytes * MIB + i, i) for i in range(count)}
    commands = [("SET", k, v) for k, v in values.items()]
    assert wire.pipeline(commands) == ["OK"] * count
    order = [random.Random(1).choice(list(values)) for _ in range(count)]
    replies = wire.pipeline([w for n in order for w in (("GET", n), ("STRLEN", n), ("PING",))])
    for i, name in enumerate(order):
        assert first_difference(replies[3 * i], values[name]) is None, f"reply {i}, {name}"
        assert replies[3 * i + 1:3 * i + 3] == [len(values[name]), "PONG"]
    for got, name in zip(wire("MGET", *values), values):
        assert first_difference(got, values[name]) is None
    assert wire("DEL", *values) == count


def test_big_values_of_many_clients(server):
    """Eight clients with values of their own, at the same time."""
    failures = []

    def work(number):
        try:
            wire = Connection(server.port, timeout=120)
            for round_ in range(3):
                value = identified(3 * MIB + number * 1000 + round_, number * 10 + round_)
                assert wire("SET", f"big:{number}", value) == "OK"
                other = wire("GET", f"big:{(number + 1) % 8}")
                if other is not None:
                    # Whichever round it is of: it is one whole value of that client.
                    tag = int.from_bytes(other[:8], "little") >> 40
                    assert tag // 10 == (number + 1) % 8
                    assert other == identified(len(other), tag)
                assert first_difference(wire("GET", f"big:{number}"), value) is None
            wire.close()
        except Exception as e:  # pylint: disable=broad-except
            failures.append(repr(e)[:500])

    threads = [threading.Thread(target=work, args=(i,)) for i in range(8)]
    for t in threads:
        t.start()
    for t in threads:
        t.join()
    assert not failures


def test_a_client_that_leaves_during_a_big_reply(node):
    """Its blobs and buffers are freed; the others notice nothing."""
    wire = node.wire()
    value = identified(12 * MIB, 3)
    wire("SET", "k", value)
    before = memory_pss_kib(node)
    for _ in range(15):
        s = node.connect()
        s.sendall(encode("GET", "k") * 4)
        s.recv(1000)
        s.close()
    assert wire("GET", "k") == value
    await_event("they are gone", lambda: int(node.info("clients", wire)["connected_clients"]) == 1)
    await_event("their memory is free", lambda: memory_pss_kib(node) < before + 60 * 1024)
    assert wire("GET", "k") == value


# ---- a million arguments -------------------------------------------------------------------------


def test_a_million_arguments(big_node):
    """MSET of half a million pairs, MGET and EXISTS of a million keys, DEL of them all."""
    wire = big_node.wire(timeout=300)
    count = 500000 if not IS_SANITIZED else 50000

    # Each word is encoded once and replies stay bytes: otherwise the client takes far more CPU than the server.
    def bulks(words):
        return [b"$%d\r\n%s\r\n" % (len(word), word) for word in words]

    def check(command, arguments, expected):
        wire.send_raw(b"".join([b"*%d\r\n" % (len(arguments) + 1), *bulks([command]), *arguments]))
        got = harness.receive(wire.sock, lambda data: len(data) >= len(expected) or data.startswith(b"-"), 300)
        assert first_difference(got, expected) is None, command

    names = bulks(b"key:%d" % i for i in range(count))
    values = bulks(b"value of %d" % i for i in range(count))
    check(b"MSET", [w for pair in zip(names, values) for w in pair], b"+OK\r\n")
    assert wire("DBSIZE") == count
    other = big_node.wire()
    assert other("GET", f"key:{count // 3}") == b"value of %d" % (count // 3)
    # A million arguments with the command's name: as many as Bulkhead takes at once.
    twice = names + names[:-1][::-1]
    check(b"MGET", twice, b"".join([b"*%d\r\n" % len(twice), *values, *values[:-1][::-1]]))
    check(b"EXISTS", twice, b":%d\r\n" % (2 * count - 1))
    check(b"DEL", names, b":%d\r\n" % count)
    assert wire("DBSIZE") == 0


def test_more_arguments_than_that(node):
    wire = node.wire(timeout=300)
    count = (1 << 20) + 10
    wire.send_raw(b"*%d\r\n$3\r\nDEL\r\n" % (count + 1) + b"$1\r\nk\r\n" * count)
    reply = wire.read()
    assert reply == 0
    assert node.wire()("PING") == "PONG"


# ---- 512 MB --------------------------------------------------------------------------------------


class Bystander:
    """Another client that works all the time; it keeps the longest wait it saw."""

    def __init__(self, server, names):
        self.wire = Connection(server.port)
        self.names = names
        self.longest = 0.0
        self.count = 0
        self.failure = None
        self.stop = threading.Event()
        self.thread = threading.Thread(target=self.work)
        self.thread.start()

    def work(self):
        try:
            while not self.stop.is_set():
                name = self.names[self.count % len(self.names)]
                begin = time.monotonic()
                assert self.wire("SET", name, "v%d" % self.count) == "OK"
                assert self.wire("GET", name) == b"v%d" % self.count
                self.longest = max(self.longest, time.monotonic() - begin)
                self.count += 1
                time.sleep(0.001)
        except Exception as e:  # pylint: disable=broad-except
            self.failure = e

    def end(self):
        self.stop.set()
        self.thread.join()
        self.wire.close()
        assert self.failure is None, self.failure
        return self.longest


class Memory:
    """The most memory a server took, sampled."""

    def __init__(self, server):
        self.server = server
        self.peak = 0
        self.stop = threading.Event()
        self.thread = threading.Thread(target=self.work)
        self.thread.start()

    def work(self):
        while not self.stop.wait(0.05):
            with contextlib.suppress(OSError):
                self.peak = max(self.peak, memory_pss_kib(self.server))

    def end(self):
        self.stop.set()
        self.thread.join()
        return self.peak


@pytest.mark.skipif(IS_SANITIZED and not IS_LONG, reason="takes minutes under a sanitizer")
@pytest.mark.repeated  # a larger size of what the other tests send
def test_512_megabytes(start):
    """SET, GET, STRLEN, GETRANGE, APPEND of the longest value there is: memory stays bounded, and clients of
    other shards hardly notice."""
    server = start("four_shards")
    wire = server.wire(timeout=300)
    huge = keys_on(0, 4, 1, "huge")[0]
    bystander = Bystander(server, keys_on(2, 4, 20) + keys_on(3, 4, 20))
    memory = Memory(server)
    before = memory_pss_kib(server)
    try:
        value = fast_bytes(HUGE, 512)
        digest = hashlib.blake2b(value).digest()
        tail = value[-100:]
        wire.send_raw(b"*3\r\n$3\r\nSET\r\n$%d\r\n%s\r\n$%d\r\n" % (len(huge), huge.encode(), HUGE))
        wire.send_raw(value)
        wire.send_raw(b"\r\n")
        assert wire.read() == "OK"
        del value
        # The reply does not wait until the proxy has given back what it received the value in.
        await_event("the value is held once", lambda: memory_pss_kib(server) < before + 560 * 1024)
        assert wire("STRLEN", huge) == HUGE
        assert wire("GETRANGE", huge, -100, -1) == tail
        assert wire("GETRANGE", huge, HUGE - 100, HUGE + 100) == tail
        assert wire("GETRANGE", huge, HUGE, HUGE + 1) == b""
        for words in (("APPEND", huge, "x"), ("SETRANGE", huge, HUGE, "x"),
                      ("SETRANGE", huge, HUGE - 1, "xy")):
            assert wire.error(*words) == \
                "ERR string exceeds maximum allowed size (proto-max-bulk-len)"
        assert wire("SETRANGE", huge, HUGE - 100, tail) == HUGE
        assert wire("STRLEN", huge) == HUGE
        got = wire("GET", huge)
        assert len(got) == HUGE and hashlib.blake2b(got).digest() == digest
        del got
        assert wire("MEMORY", "USAGE", huge) > HUGE
        assert wire("UNLINK", huge) == 1
        assert wire("EXISTS", huge) == 0
        await_event("the memory is given back",
                    lambda: memory_pss_kib(server) < before + 100 * 1024)
    finally:
        longest = bystander.end()
        peak = memory.end()
    print(f"peak {(peak - before) >> 10} MB; "
          f"longest wait of {bystander.count} others {longest * 1000:.0f} ms")
    # The value, and during GET two copies: the worker's reply and its block in the arena.
    assert peak - before < 3 * 512 * 1024 + 100 * 1024
    # Not a measure of speed: the machine may be busy. test_turns.py looks at what a proxy does in one turn.
    assert longest < 60.0


@pytest.mark.skipif(IS_SANITIZED, reason="takes minutes under a sanitizer")
def test_a_value_just_above_the_limit(server):
    """It is refused when its length is read, before its bytes are."""
    wire = server.wire()
    wire.send_raw(b"*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$%d\r\n" % (HUGE + 1))
    assert wire.read().args[0] == "ERR Protocol error: invalid bulk length"
    assert wire.is_closed()
    server.config_set("proto-max-bulk-len", str(2 * MIB))
    wire = server.wire()
    assert wire("SET", "k", "x" * (2 * MIB)) == "OK"
    wire.send_raw(b"*2\r\n$4\r\nECHO\r\n$%d\r\n" % (2 * MIB + 1))
    assert wire.read().args[0] == "ERR Protocol error: invalid bulk length"


def test_a_lowered_limit_counts_for_growing_strings(request, server):
    server.config_set("proto-max-bulk-len", str(2 * MIB))
    wire = server.wire()
    wire("SET", "k", "x" * (2 * MIB))
    assert wire.error("APPEND", "k", "x").startswith("ERR string exceeds maximum allowed size")
    assert wire.error("SETRANGE", "k", 2 * MIB, "x").startswith("ERR string exceeds maximum allowed")


def test_clients_that_announce_big_values_hold_up_nobody(node):
    """Hundreds of silent clients that have announced big arguments and sent three bytes: others' big values
    go through at once."""
    silent = []
    size = HUGE
    while size >= 16384:
        for _ in range(8):
            s = node.connect()
            s.sendall(b"*3\r\n$3\r\nSET\r\n$6\r\nsilent\r\n$%d\r\nabc" % (size - 2))
            silent.append(s)
        size //= 2
    for _ in range(100):
        s = node.connect()
        s.sendall(b"*3\r\n$3\r\nSET\r\n$6\r\nsilent\r\n$16384\r\nabc")
        silent.append(s)
    wire = node.wire()
    for n in (100, 3000, 20000, 200000, 5 * MIB):
        value = identified(n, 8)
        assert wire("SET", "k", value) == "OK"
        assert wire("GET", "k") == value
    for s in silent:
        s.close()
    assert wire("EXISTS", "silent") == 0


@pytest.mark.skipif(IS_SANITIZED and not IS_LONG, reason="takes minutes under a sanitizer")
def test_two_big_arguments_each_of_several_clients(node):
    """Each holds its first big argument while it sends its second: nobody waits for the others for ever."""
    failures = []

    def work(number):
        try:
            wire = Connection(node.port, timeout=60)
            payload = memoryview(encode("MSET", f"{{{number}}}a", value, f"{{{number}}}b", value))
            half = len(payload) * 3 // 5
            wire.send_raw(payload[:half])
            barrier.wait()
            wire.send_raw(payload[half:])
            assert wire.read() == "OK"
            wire.close()
        except Exception as e:  # pylint: disable=broad-except
            failures.append(repr(e)[:300])

    clients, size = 5, 40 * MIB
    value = b"v" * size
    barrier = threading.Barrier(clients)
    threads = [threading.Thread(target=work, args=(i,)) for i in range(clients)]
    for t in threads:
        t.start()
    for t in threads:
        t.join()
    assert not failures
    wire = node.wire()
    assert wire.pipeline([("STRLEN", f"{{{i}}}{k}") for i in range(clients) for k in "ab"]) == \
        [size] * 2 * clients
