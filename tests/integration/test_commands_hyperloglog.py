"""HyperLogLogs byte by byte beside redis-server: after the same commands the same bytes, whichever form they
are in, and each server goes on with what the other one made."""
import random
import re

import pytest

from servers import environment_seed

CORRUPT = "INVALIDOBJ Corrupted HLL object detected"
NOT_ONE = "WRONGTYPE Key is not a valid HyperLogLog string value."
HEADER = b"HYLL\x01\x00\x00\x00" + b"\x00" * 7 + b"\x80"


def both(node, peer):
    wires = node.wire(), peer.wire()
    for wire in wires:
        wire("FLUSHALL")
    return wires


def same(wires, *words):
    """Asks both; returns the reply, which must be one."""
    ours, theirs = (wire.any(*words) for wire in wires)
    assert ours == theirs, words[:3]
    return ours


@pytest.mark.parametrize("sparse_bytes", [0, 100, 3000, 20000])
def test_every_step_gives_the_same_bytes(node, peer, sparse_bytes):
    """From empty to dense, at each limit of the sparse form."""
    seed = environment_seed()
    rng = random.Random(seed)
    wires = both(node, peer)
    for wire in wires:
        wire("CONFIG", "SET", "hll-sparse-max-bytes", sparse_bytes)
    try:
        for _ in range(150):
            top = rng.choice((10, 1000, 100000, 10**9))
            elements = [str(rng.randrange(top)) for _ in range(rng.choice((1, 1, 3, 50)))]
            same(wires, "PFADD", "k", *elements)
            same(wires, "GET", "k")
            if rng.random() < 0.2:
                same(wires, "PFCOUNT", "k")
                same(wires, "GET", "k")
        for _ in range(20):
            same(wires, "PFADD", "k", *[str(rng.randrange(10**9)) for _ in range(2000)])
            same(wires, "GET", "k")
            same(wires, "PFCOUNT", "k")
        assert same(wires, "PFDEBUG", "ENCODING", "k") == ("dense" if sparse_bytes <= 3000 else "sparse")
    finally:
        for wire in wires:
            wire("CONFIG", "SET", "hll-sparse-max-bytes", 3000)


@pytest.mark.parametrize("sizes", [(5, 5), (300, 300), (700, 900), (20, 5000), (3000, 3000, 3000), (0, 1)])
def test_merges_give_the_same_bytes(node, peer, sizes):
    seed = environment_seed()
    rng = random.Random(seed)
    wires = both(node, peer)
    keys = [f"{{t}}{i}" for i in range(len(sizes))]
    for key, size in zip(keys, sizes):
        same(wires, "PFADD", key, *[str(rng.randrange(10**9)) for _ in range(size)])
    for target in ("{t}new", keys[0], "{t}missing"):
        same(wires, "PFCOUNT", *keys, target)
        same(wires, "PFMERGE", target, *keys)
        same(wires, "GET", target)
        same(wires, "PFDEBUG", "ENCODING", target)
        same(wires, "PFCOUNT", target)
    same(wires, "PFDEBUG", "GETREG", "{t}new")
    same(wires, "GET", "{t}new")


def dense(registers):
    packed = sum(value << 6 * i for i, value in enumerate(registers))
    return b"HYLL" + b"\x00" * 11 + b"\x80" + packed.to_bytes(12288, "little")


def test_dense_merges_keep_every_bit_of_every_register(wire):
    """Real elements hardly ever set a register's upper bits, or change only the first or the last one."""
    rng = random.Random(environment_seed())
    ours = [rng.randrange(51) for _ in range(16384)]
    wire("SET", "{t}k", dense(ours))
    for places in (range(16384), [0], [16383], [149, 150], [1, 16382], []):
        theirs = [0] * 16384
        for i in places:
            theirs[i] = 51 if len(places) < 3 else rng.randrange(51)
        ours = list(map(max, ours, theirs))
        wire("SET", "{t}l", dense(theirs))
        count = wire("PFCOUNT", "{t}k", "{t}l")
        wire("PFMERGE", "{t}k", "{t}l")
        assert wire("GET", "{t}k")[16:] == dense(ours)[16:]
        assert wire("PFCOUNT", "{t}k") == count


@pytest.mark.parametrize("size", [0, 3, 500, 5000])
def test_values_go_both_ways(node, peer, size):
    ours, theirs = both(node, peer)
    elements = [f"element {i}" for i in range(size)]
    for source, target in ((ours, theirs), (theirs, ours)):
        source("PFADD", "k", *elements)
        assert target("RESTORE", "copy", 0, source("DUMP", "k"), "REPLACE") == "OK"
        assert target("GET", "copy") == source("GET", "k")
        assert target("PFADD", "copy", *elements) == 0
        assert target("PFCOUNT", "copy") == source("PFCOUNT", "k")
        assert target("GET", "copy") == source("GET", "k")
        source("DEL", "k")
        target("DEL", "copy")


def test_estimates_are_about_right(wire):
    for step in range(1, 8):
        wire("PFADD", "k", *[f"{step}.{i}" for i in range(10000)])
        assert abs(wire("PFCOUNT", "k") - step * 10000) < step * 10000 * 0.04
    assert wire("PFSELFTEST") == "OK"


def test_the_estimate_is_stored_in_the_value(wire):
    wire("PFADD", "k", "a", "b", "c")
    outdated = wire("GET", "k")
    assert outdated[15] & 0x80
    assert wire("PFCOUNT", "k") == 3
    assert wire("GET", "k") == outdated[:8] + b"\x03" + b"\x00" * 7 + outdated[16:]
    # What stands there is believed.
    wire("SETRANGE", "k", 8, b"\x07")
    assert wire("PFCOUNT", "k") == 7
    assert wire("PFADD", "k", "a") == 0
    assert wire("PFCOUNT", "k") == 7
    assert wire("PFADD", "k", "d") == 1
    assert wire("PFCOUNT", "k") == 4


def damaged_values(rng):
    """Values that begin right: random runs, and bytes changed in what was once sound."""
    for _ in range(150):
        yield HEADER + rng.randbytes(rng.choice((0, 1, 2, 10, 100, 3000, 40000)))
    yield HEADER + b"\x7f\xff" * 100
    yield HEADER + b"\x00" * 16384
    yield HEADER + b"\x40\x00" * 16384
    yield HEADER + b"\x40\x00" * 16385
    yield HEADER + b"\xff" * 4096
    yield HEADER + b"\xff" * 4097
    yield HEADER + b"\x7f\xfe\xff"
    yield HEADER + b"\x7f\xff\x40"
    yield b"HYLL\x00" + b"\x00" * 11 + b"\xff" * 12288
    yield b"HYLL\x00" + b"\x00" * 11 + b"\xff" * 12287


def test_damaged_values_are_refused(node):
    """Each command answers, with a result or with an error of these, and after an error the value is as it was.
    (Redis keeps what PFADD did before it came to the damage.)"""
    wire, rng = node.wire(), random.Random(7)
    errors = re.compile("|".join(re.escape(e) for e in (CORRUPT, NOT_ONE, "ERR HLL encoding is not sparse")))
    commands = [("PFADD", "{t}k", *map(str, range(100))), ("PFCOUNT", "{t}k"), ("PFCOUNT", "{t}k", "{t}l"),
                ("PFMERGE", "{t}m", "{t}k"), ("PFMERGE", "{t}k", "{t}l"), ("PFDEBUG", "DECODE", "{t}k"),
                ("PFDEBUG", "TODENSE", "{t}k"), ("PFDEBUG", "GETREG", "{t}k")]
    wire("PFADD", "{t}l", "a", "b")
    for value in damaged_values(rng):
        for command in commands:
            wire("SET", "{t}k", value)
            reply = wire.any(*command)
            if isinstance(reply, Exception):
                assert errors.fullmatch(str(reply)), (command, value[:40])
                assert wire("GET", "{t}k") == value
    assert wire("PFCOUNT", "{t}l") == 2


def test_what_is_no_hyperloglog(wire):
    for value in ("", "x", "HYLL", b"HYLL\x02" + b"\x00" * 20, b"HYLL\x00" + b"\x00" * 20, "12345"):
        wire("SET", "k", value)
        for words in (("PFADD", "k"), ("PFCOUNT", "k"), ("PFMERGE", "k"), ("PFDEBUG", "ENCODING", "k")):
            assert wire.error(*words) == NOT_ONE
        assert wire("GET", "k") == (value if isinstance(value, bytes) else value.encode())
