"""Expiry: the commands, lazy removal at a look, active removal without one."""
import time

import pytest

from servers import await_event, keys_on

FAR = 4102444800


@pytest.mark.parametrize("words, factor", [(("EXPIRE",), 1), (("PEXPIRE",), 1000)])
def test_relative(wire, words, factor):
    wire("SET", "k", "v")
    assert wire("TTL", "k") == -1
    assert wire("PTTL", "k") == -1
    assert wire("EXPIRETIME", "k") == -1
    assert wire("PEXPIRETIME", "k") == -1
    assert wire("TTL", "none") == wire("PTTL", "none") == -2
    assert wire("EXPIRETIME", "none") == wire("PEXPIRETIME", "none") == -2
    assert wire(*words, "none", 100) == 0
    assert wire(*words, "k", 100 * factor) == 1
    assert 40 <= wire("TTL", "k") <= 100
    assert 40000 <= wire("PTTL", "k") <= 100000
    assert abs(wire("EXPIRETIME", "k") - time.time() - 100) < 60
    assert wire("PERSIST", "k") == 1
    assert wire("PERSIST", "k") == 0
    assert wire("PERSIST", "none") == 0
    assert wire("TTL", "k") == -1


def test_absolute(wire):
    wire("SET", "k", "v")
    assert wire("EXPIREAT", "k", FAR) == 1
    assert wire("PEXPIRETIME", "k") == FAR * 1000
    assert wire("PEXPIREAT", "k", FAR * 1000 + 5) == 1
    assert wire("PEXPIRETIME", "k") == FAR * 1000 + 5
    assert wire("EXPIRETIME", "k") == FAR
    assert wire("EXPIREAT", "k", 1) == 1
    assert wire("EXISTS", "k") == 0


def test_conditions(wire):
    def ttl_after(*words):
        """The answer, and the time to live in hundreds of seconds, a minute more or less."""
        return wire("EXPIRE", "k", *words), (wire("TTL", "k") + 60) // 100

    wire("SET", "k", "v")
    assert wire("EXPIRE", "k", 100, "XX") == 0
    assert wire("EXPIRE", "k", 100, "GT") == 0
    assert ttl_after(100, "LT") == (1, 1)
    assert ttl_after(200, "NX") == (0, 1)
    assert ttl_after(200, "XX") == (1, 2)
    assert ttl_after(100, "GT") == (0, 2)
    assert ttl_after(300, "GT") == (1, 3)
    assert ttl_after(400, "LT") == (0, 3)
    assert ttl_after(200, "LT", "XX") == (1, 2)
    wire("PERSIST", "k")
    assert ttl_after(500, "NX") == (1, 5)
    text = "ERR NX and XX, GT or LT options at the same time are not compatible"
    assert wire.error("EXPIRE", "k", 1, "NX", "XX") == text
    assert wire.error("EXPIRE", "k", 1, "NX", "GT") == text
    assert wire.error("EXPIRE", "k", 1, "GT", "LT") == \
        "ERR GT and LT options at the same time are not compatible"
    assert wire.error("EXPIRE", "k", 1, "AB") == "ERR Unsupported option AB"


def test_times_out_of_range(wire):
    wire("SET", "k", "v", "EX", 100)
    for words in (("EXPIRE", "k", 2**63 - 1), ("EXPIRE", "k", 2**62), ("EXPIREAT", "k", 2**63 - 1),
                  ("PEXPIRE", "k", 2**63 - 1), ("EXPIRE", "k", -2**63)):
        assert wire.error(*words) == f"ERR invalid expire time in '{words[0].lower()}' command"
    for words in (("EXPIRE", "k", 2**63), ("EXPIRE", "k", "1.5"), ("EXPIRE", "k", "")):
        assert wire.error(*words) == "ERR value is not an integer or out of range"
    assert wire("TTL", "k") in range(40, 101)
    assert wire("PEXPIREAT", "k", 2**63 - 1) == 1
    assert wire("PEXPIRETIME", "k") == 2**63 - 1
    assert wire("PEXPIRE", "k", -1) == 1
    assert wire("EXISTS", "k") == 0


def test_an_expired_key_is_gone_for_every_command(wire):
    """Without the active cycle, so that only the look at the key can remove it."""
    wire("DEBUG", "SET-ACTIVE-EXPIRE", 0)
    try:
        looks = {("GET", "k"): None, ("EXISTS", "k"): 0, ("STRLEN", "k"): 0, ("TTL", "k"): -2,
                 ("TYPE", "k"): "none", ("DEL", "k"): 0, ("UNLINK", "k"): 0, ("TOUCH", "k"): 0,
                 ("GETDEL", "k"): None, ("GETRANGE", "k", 0, -1): b"", ("PERSIST", "k"): 0,
                 ("EXPIRE", "k", 10): 0, ("MOVE", "k", 1): 0, ("DUMP", "k"): None,
                 ("MGET", "k", "k"): [None, None], ("KEYS", "*"): [], ("OBJECT", "ENCODING", "k"): None,
                 ("GETEX", "k", "EX", 10): None, ("COPY", "k", "k2{k}"): 0, ("RANDOMKEY",): None,
                 ("SETNX", "k", "w"): 1, ("INCR", "k"): 1, ("APPEND", "k", "x"): 1,
                 ("SET", "k", "v", "XX"): None, ("SET", "k", "v", "NX", "GET"): None,
                 ("GETSET", "k", "n"): None, ("INCRBYFLOAT", "k", "1"): b"1",
                 ("SETRANGE", "k", 1, "x"): 2, ("MSETNX", "k", "1"): 1,
                 ("OBJECT", "IDLETIME", "k"): None}
        for words, expected in looks.items():
            wire("FLUSHALL")
            wire("SET", "k", "7", "PX", 1)
            time.sleep(0.004)
            assert wire(*words) == expected, words
        wire("FLUSHALL")
        wire("SET", "{k}", "7", "PX", 1)
        time.sleep(0.004)
        assert wire.error("RENAME", "{k}", "{k}2") == "ERR no such key"
    finally:
        wire("DEBUG", "SET-ACTIVE-EXPIRE", 1)


def test_a_write_after_expiry_starts_anew(wire):
    wire("DEBUG", "SET-ACTIVE-EXPIRE", 0)
    try:
        for words, value in ((("INCR", "k"), b"1"), (("APPEND", "k", "x"), b"x"),
                             (("SETRANGE", "k", 1, "x"), b"\x00x"), (("MSET", "k", "y"), b"y")):
            wire("SET", "k", "5", "PX", 1)
            time.sleep(0.003)
            wire(*words)
            assert wire("GET", "k") == value
            assert wire("TTL", "k") == -1
    finally:
        wire("DEBUG", "SET-ACTIVE-EXPIRE", 1)


def test_active_removal(server):
    """Nobody looks at these keys; they go all the same, and are counted."""
    wire = server.wire()
    count = 3000
    wire.pipeline([("SET", f"k{i}", "v", "PX", 100 + i % 50) for i in range(count)] +
                  [("SET", f"stays{i}", "v", "EX", 1000) for i in range(50)])
    await_event("the keys are gone", lambda: wire("DBSIZE") == 50)
    assert int(server.info("stats", wire)["expired_keys"]) == count


def test_active_removal_in_all_databases_and_shards(server):
    wire = server.wire()
    for db in range(0, 16, 5):
        wire("SELECT", db)
        wire.pipeline([("SET", f"k{i}", "v", "PX", 50) for i in range(200)])
    await_event("all are gone", lambda: "keys=" not in wire("INFO", "keyspace").decode())


def test_turning_active_removal_off_and_on(server):
    wire = server.wire()
    wire("DEBUG", "SET-ACTIVE-EXPIRE", 0)
    try:
        wire.pipeline([("SET", f"k{i}", "v", "PX", 5) for i in range(100)])
        time.sleep(0.3)
        assert wire("DBSIZE") == 100
    finally:
        wire("DEBUG", "SET-ACTIVE-EXPIRE", 1)
    await_event("they are gone", lambda: wire("DBSIZE") == 0)


def test_keys_that_expire_at_different_times_go_in_order(server):
    """A look just before and just after each deadline, by the server's own clock."""
    wire = server.wire()
    begin = time.monotonic()
    for ms in (30, 80, 150):
        wire("SET", f"k{ms}", "v", "PX", ms)
    while True:
        # The last one first: the others' time must not run out between two looks.
        found = {ms: wire("PTTL", f"k{ms}") for ms in (150, 80, 30)}
        for a, b in ((30, 80), (80, 150)):
            assert not (found[a] > 0 and found[b] == -2)
        if set(found.values()) == {-2}:
            break
        assert all(0 <= v <= ms or v == -2 for ms, v in found.items())
    assert time.monotonic() - begin > 0.14


def test_expiry_keeps_time_across_types_of_writes(wire):
    wire("SET", "{k}", "v", "PX", 100000000)
    at = wire("PEXPIRETIME", "{k}")
    wire("APPEND", "{k}", "w")
    wire("SETRANGE", "{k}", 0, "x")
    wire("RENAME", "{k}", "{k}2")
    assert wire("PEXPIRETIME", "{k}2") == at
    wire("COPY", "{k}2", "{k}3")
    assert wire("PEXPIRETIME", "{k}3") == at
    wire("MOVE", "{k}2", 1)
    wire("SELECT", 1)
    assert wire("PEXPIRETIME", "{k}2") == at
    wire("SET", "{k}2", "new", "KEEPTTL")
    assert wire("PEXPIRETIME", "{k}2") == at


def test_expired_keys_are_gone_on_both_proxies(big_node):
    """A proxy that reads the arena itself must not return what has expired."""
    wires = [w for [w] in big_node.wires_by_proxy()]
    wires[0]("DEBUG", "SET-ACTIVE-EXPIRE", 0)
    try:
        names = [keys_on(s, 4, 1)[0] for s in range(4)]
        for name in names:
            wires[0]("SET", name, "v", "PX", 30)
        deadline = time.monotonic() + 0.03
        while time.monotonic() < deadline + 0.05:
            now = time.monotonic()
            for wire in wires:
                for name in names:
                    value = wire("GET", name)
                    assert value in (b"v", None)
                    assert value is None or now < deadline + 0.02
        for wire in wires:
            assert [wire("GET", n) for n in names] == [None] * 4
    finally:
        wires[0]("DEBUG", "SET-ACTIVE-EXPIRE", 1)


def test_info_counts_keys_with_expiry(server):
    wire = server.wire()
    wire.pipeline([("SET", f"a{i}", "v") for i in range(30)] +
                  [("SET", f"b{i}", "v", "EX", 1000) for i in range(20)])
    line = server.info("keyspace", wire)["db0"]
    fields = dict(f.split("=") for f in line.split(","))
    assert fields["keys"] == "50" and fields["expires"] == "20"
    assert 0 < int(fields["avg_ttl"]) <= 1000000 or fields["avg_ttl"] == "0"


def test_avg_ttl_is_weighted_over_shards(node):
    wire = node.wire()

    def avg_ttl_s():
        return int(dict(f.split("=") for f in node.info("keyspace", wire)["db0"].split(","))["avg_ttl"]) / 1000
    ttls = {**dict.fromkeys(keys_on(0, 4, 3), 100000), **dict.fromkeys(keys_on(3, 4, 1), 500000)}
    wire.pipeline([("SET", name, "v", "EX", ttl) for name, ttl in ttls.items()] + [("SET", "persistent", "v")])
    await_event("the average of all four keys", lambda: 199000 < avg_ttl_s() <= 200000)
    wire("DEL", *ttls)
    assert avg_ttl_s() == 0


def test_import_mode_lets_nothing_expire(node):
    """Neither what a command would remove at once, nor what others look for; and all of it goes afterwards."""
    wire = node.wire()
    node.config_set("import-mode", "yes")
    assert wire("SET", "k", "v", "PXAT", 1) == "OK"
    wire("HSET", "h", "f", "v", "g", "w")
    assert wire("HPEXPIREAT", "h", 1, "FIELDS", 1, "f") == [1]
    wire("RPUSH", "kept", "v")
    assert wire("PEXPIREAT", "kept", 1) == wire("PERSIST", "kept") == 1
    assert wire("PTTL", "k") == 0
    assert wire("EXISTS", "k", "h", "kept") == 3
    assert wire("HLEN", "h") == 2
    wire("CONFIG", "SET", "import-mode", "no")
    await_event("what is over is gone", lambda: wire("DBSIZE") == 2)
    assert wire("HKEYS", "h") == [b"g"]
    assert wire("TTL", "kept") == -1
