"""MULTI, EXEC, DISCARD, WATCH, UNWATCH: on redis-server, on one shard, and with the keys on four."""
import time

import pytest

from servers import IS_SANITIZED, MIB, await_event, harness, keys_on
from wire import ReplyError

A, B, C, D = (keys_on(shard, 4, 1)[0] for shard in range(4))
WRONGTYPE = "WRONGTYPE Operation against a key holding the wrong kind of value"


def transaction(wire, *commands):
    assert wire("MULTI") == "OK"
    for words in commands:
        assert wire.any(*words) == "QUEUED", words
    return wire.any("EXEC")


def test_all_shards_in_one_transaction(server):
    wire = server.wire()
    assert transaction(
        wire, ("SET", A, "a"), ("SET", B, "b"), ("RENAME", A, C), ("MGET", A, B, C), ("RPUSH", D, 1, 2, 3),
        ("LMOVE", D, A, "LEFT", "RIGHT"), ("LRANGE", A, 0, -1), ("LRANGE", D, 0, -1), ("DBSIZE",),
        ("EXISTS", A, B, C, D, B), ("DEL", A, C, "none"), ("KEYS", B)) == \
        ["OK", "OK", "OK", [None, b"b", b"a"], 3, b"1", [b"1"], [b"2", b"3"], 4, 5, 2, [B.encode()]]
    wire("FLUSHALL")
    assert transaction(
        wire, ("SADD", A, 1, 2), ("SADD", B, 2, 3), ("SINTERSTORE", C, A, B), ("SUNIONSTORE", D, A, B),
        ("SMEMBERS", C), ("SCARD", D), ("SMOVE", A, B, 1), ("SCARD", B), ("MSETNX", A + "x", 1, B + "x", 2),
        ("MSETNX", A + "y", 1, B + "x", 2), ("MSET", A + "y", 1, B + "y", 2, C + "y", 3),
        ("MGET", A + "y", B + "y", C + "y", A + "x"), ("TOUCH", A, B, "none"), ("COPY", A + "x", D + "x"),
        ("GET", D + "x")) == \
        [2, 2, 1, 3, [b"2"], 3, 1, 3, 1, 0, "OK", [b"1", b"2", b"3", b"1"], 2, 1, b"1"]
    assert transaction(wire, ("FLUSHALL",), ("DBSIZE",), ("RANDOMKEY",), ("GET", A)) == ["OK", 0, None, None]
    assert transaction(wire) == []
    for key in (A, B, C, D):  # the shards' counts of keys are those of the command's turn, too
        assert transaction(wire, ("FLUSHALL",), ("SET", key, 1), ("RANDOMKEY",)) == ["OK", "OK", key.encode()]


@pytest.mark.parametrize("queued", [("PING",), ("GET", A), ("CONFIG", "RESETSTAT")])
def test_what_follows_exec_in_a_pipeline_is_not_in_its_reply(server, queued):
    got = server.wire().pipeline([("MULTI",), ("PING",), queued, ("EXEC",), ("FOO",), ("GET",), ("ECHO", "last")])
    answer = {"PING": "PONG", "GET": None, "CONFIG": "OK"}[queued[0]]
    assert got[:4] == ["OK", "QUEUED", "QUEUED", ["PONG", answer]]
    assert got[4].args[0].startswith("ERR unknown command 'FOO'")
    assert got[5:] == [ReplyError("ERR wrong number of arguments for 'get' command"), b"last"]


def test_what_the_proxy_answers_has_its_place(server):
    wire = server.wire()
    wire("SELECT", 2)
    got = transaction(wire, ("PING",), ("SET", A, "2"), ("SELECT", 5), ("SET", A, "5"), ("ECHO", "x"),
                      ("SELECT", "junk"), ("SET", B, "5"), ("GET", A), ("CLIENT", "SETNAME", "me"))
    assert [str(reply) for reply in got] == \
        ["PONG", "OK", "OK", "OK", "b'x'", "ERR value is not an integer or out of range", "OK", "b'5'", "OK"]
    assert wire("CLIENT", "GETNAME") == b"me"
    assert wire("MGET", A, B) == [b"5", b"5"]  # the connection is in database 5
    wire("SELECT", 2)
    assert wire("MGET", A, B) == [b"2", None]
    assert transaction(wire, ("PING",), ("ECHO", "only here")) == ["PONG", b"only here"]


def test_commands_that_ask_other_processes(server):
    """Each has been answered before the proxy runs what stands behind it."""
    wire, other = server.wire(), server.wire()
    server.config_set("slowlog-max-len", "128")
    got = transaction(
        wire, ("SET", A, 1), ("CONFIG", "SET", "slowlog-max-len", 77), ("GET", A), ("SLOWLOG", "RESET"),
        ("CONFIG", "GET", "slowlog-max-len"), ("SET", B, 2), ("CLIENT", "PAUSE", 100000, "WRITE"), ("SET", C, 3))
    assert got == ["OK", "OK", b"1", "OK", [b"slowlog-max-len", b"77"], "OK", "OK", "OK"]
    other.send("SET", D, 4)  # waits for the end of the pause, which began behind the transaction
    assert wire("MGET", A, B, C, D) == [b"1", b"2", b"3", None]
    assert transaction(wire, ("CLIENT", "UNPAUSE"), ("CLIENT", "KILL", "ID", 2**40)) == ["OK", 0]
    assert other.read() == "OK"
    assert str(transaction(wire, ("MONITOR",))[0]) == "ERR MONITOR isn't allowed for DENY BLOCKING client"


def test_subscribing_in_a_transaction(server):
    wire, other = server.wire(), server.wire()
    got = transaction(wire, ("SUBSCRIBE", "x"), ("SET", A, 1), ("PSUBSCRIBE", "p*"), ("UNSUBSCRIBE", "x"),
                      ("SSUBSCRIBE", "s"), ("GET", A))
    assert str(got.pop(4)) == "ERR SSUBSCRIBE isn't allowed for a DENY BLOCKING client"
    assert got == [[b"subscribe", b"x", 1], "OK", [b"psubscribe", b"p*", 2], [b"unsubscribe", b"x", 1], b"1"]
    assert other("PUBLISH", "x", "nobody") == 0 and other("PUBLISH", "p1", "hello") == 1
    assert wire.read() == [b"pmessage", b"p*", b"p1", b"hello"]


def test_messages_come_behind_the_reply(big_node):
    """Of EXEC, whose commands take their time after one of them has subscribed."""
    [wire], [other] = big_node.wires_by_proxy()
    for i in range(30):
        for _ in range(20):
            other.send("PUBLISH", "x", "m")
        got = transaction(wire, ("SUBSCRIBE", "x"), ("CONFIG", "SET", "slowlog-max-len", 100 + i), ("ECHO", "y"))
        assert got == [[b"subscribe", b"x", 1], "OK", b"y"]
        heard = sum(other.read() for _ in range(20))
        assert [wire.read() for _ in range(heard)] == [[b"message", b"x", b"m"]] * heard
        assert wire("UNSUBSCRIBE") == [b"unsubscribe", b"x", 0]


def test_a_client_that_leaves_in_the_middle(big_node):
    for i in range(20):
        wire = big_node.wire()
        commands = [("MULTI",), ("SUBSCRIBE", "x"), ("SET", A, i), ("CONFIG", "SET", "slowlog-max-len", 100 + i), ("EXEC",)]
        for words in commands:
            wire.send(*words)
        wire.close()
    wire = big_node.wire()
    await_event("nobody is subscribed", lambda: wire("PUBLISH", "x", "m") == 0)


def test_scripts_in_a_transaction(server):
    """Also those whose keys nobody has told of."""
    wire = server.wire()
    text = "return redis.call('INCR', ARGV[1])"
    calls = [("EVAL", text, 0, key) for key in (A, B, C, D, A)]
    for i in range(1, 4):
        assert transaction(wire, ("PING",), *calls, ("GET", B)) == ["PONG", 2 * i - 1, i, i, i, 2 * i, b"%d" % i]


def test_a_failing_command_fails_alone(server):
    wire = server.wire()
    got = transaction(wire, ("SET", A, "x"), ("LPUSH", A, 1), ("INCR", A), ("SET", B, "y"), ("LMOVE", A, B, "LEFT",
                                                                                            "LEFT"), ("GET", B))
    assert [str(reply) for reply in got] == \
        ["OK", WRONGTYPE, "ERR value is not an integer or out of range", "OK", WRONGTYPE, "b'y'"]


def test_errors_while_queueing_discard_everything(server):
    wire = server.wire()
    for bad in (("NOSUCHCOMMAND",), ("GET",), ("CLIENT", "NOSUCH"), ("SET", A)):
        wire("MULTI")
        wire("SET", A, "1")
        assert wire.error(*bad).startswith("ERR ")
        assert wire.any("SET", B, "1") == "QUEUED"
        assert wire.error("EXEC") == "EXECABORT Transaction discarded because of previous errors."
        assert wire("EXISTS", A, B) == 0
    assert wire.error("EXEC") == "ERR EXEC without MULTI"
    assert wire.error("DISCARD") == "ERR DISCARD without MULTI"
    wire("MULTI")
    assert wire.error("MULTI") == "ERR MULTI calls can not be nested"
    assert wire.error("WATCH", A) == "ERR WATCH inside MULTI is not allowed"
    wire.any("SET", A, "1")
    assert wire("DISCARD") == "OK" and wire("GET", A) is None
    wire("MULTI")
    wire("RESET")
    assert wire.error("EXEC") == "ERR EXEC without MULTI"


def test_nobody_sees_half_of_it(server):
    """A reader of all shards, while transactions of another connection change all of them."""
    writer, reader = server.wire(), server.wire()
    keys = [A, B, C, D]
    for i in range(100):
        writer.send("MULTI")
        for key in keys:
            writer.send("SET", key, i)
        writer.send("EXEC")
        for _ in range(3):
            assert len(set(reader("MGET", *keys))) == 1
        assert transaction(reader, *[("GET", key) for key in keys]) in \
            [[None if n < 0 else b"%d" % n] * 4 for n in range(-1, i + 1)]
        for _ in range(6):
            writer.read()


@pytest.mark.parametrize("size", [100, 40000, 3 * MIB])
@pytest.mark.unsanitized
def test_long_arguments_and_replies(server, size):
    if IS_SANITIZED and size > MIB:
        pytest.skip("takes long under a sanitizer")
    wire = server.wire()
    value = b"v" * size
    got = transaction(wire, ("SET", A, value), ("PING",), ("GET", A), ("SET", B, value), ("MGET", A, B), ("ECHO", value))
    assert got == ["OK", "PONG", value, "OK", [value, value], value]
    assert transaction(wire, ("GET", A), ("GET", B)) == [value, value]


def test_many_commands(server):
    wire = server.wire()
    count = 2000 if IS_SANITIZED else 20000
    sent = [("MULTI",)] + [("INCR", (A, B, C, D)[i % 4]) for i in range(count)] + [("EXEC",)]
    got = wire.pipeline(sent)
    assert got[0] == "OK" and set(got[1:-1]) == {"QUEUED"}
    assert got[-1] == [i // 4 + 1 for i in range(count)]


# ---- WATCH ---------------------------------------------------------------------------------------

# name, before WATCH, watched, changes by another client, queued, expected
WATCHED = [
    ("clean", [("SET", A, 1)], [A, B], [], [("GET", A)], [b"1"]),
    ("changed", [("SET", A, 1)], [A, B], [("SET", B, 2)], [("GET", A)], None),
    ("same value", [("SET", A, 1)], [A], [("SET", A, 1)], [("GET", A)], None),
    ("other key", [("SET", A, 1)], [A], [("SET", C, 1)], [("MGET", A, C)], [[b"1", b"1"]]),
    ("absent removed", [], [A], [("DEL", A)], [("GET", A)], [None]),
    ("made and removed", [], [A], [("SET", A, 1), ("DEL", A)], [("GET", A)], None),
    ("collection", [("RPUSH", D, 1)], [D], [("RPUSH", D, 2)], [("LLEN", D)], None),
    ("flushed", [("SET", A, 1)], [A], [("FLUSHALL",)], [("GET", A)], None),
    ("flushed absent", [], [A], [("FLUSHALL",)], [("GET", A)], [None]),
    ("swapped", [("SET", A, 1)], [A], [("SWAPDB", 0, 1)], [("GET", A)], None),
    ("swapped absent", [], [A], [("SWAPDB", 0, 1)], [("GET", A)], [None]),
    ("time to live", [("SET", A, 1)], [A], [("EXPIRE", A, 100)], [("GET", A)], None),
    ("renamed to", [("SET", A, 1), ("SET", B, 2)], [A, C], [("RENAME", B, C)], [("MGET", A, C)], None),
    ("moved between", [("RPUSH", A, 1)], [B], [("LMOVE", A, B, "LEFT", "LEFT")], [("LLEN", B)], None),
    ("read", [("SET", A, 1)], [A], [("GET", A), ("TTL", A)], [("GET", A)], [b"1"]),
    ("failed change", [("SET", A, 1)], [A], [("LPUSH", A, 1)], [("GET", A)], [b"1"]),
    ("no shard", [("SET", A, 1)], [A], [("SET", A, 2)], [("PING",)], None),
    ("no shard, clean", [("SET", A, 1)], [A], [], [("PING",)], ["PONG"]),
    ("nothing queued", [("SET", A, 1)], [A], [("SET", A, 2)], [], None),
    ("twice", [("SET", A, 1)], [A, A, B, A], [], [("GET", A)], [b"1"]),
    ("in a transaction", [("SET", A, 1)], [B], [("MULTI",), ("SET", A, 1), ("SET", B, 1), ("EXEC",)], [("GET", A)], None),
]


@pytest.mark.parametrize("case", WATCHED, ids=[case[0] for case in WATCHED])
def test_watch(server, case):
    _, before, watched, changes, queued, expected = case
    wire, other = server.wire(), server.wire()
    for words in before:
        wire(*words)
    assert wire("WATCH", *watched) == "OK"
    for words in changes:
        other.any(*words)
    assert transaction(wire, *queued) == expected
    assert transaction(wire, ("PING",)) == ["PONG"], "EXEC ends the watch"


def test_watched_keys_that_expire(server):
    wire, other = server.wire(), server.wire()
    for _ in range(100):
        wire("SET", A, 1, "PX", 100)
        wire("WATCH", A)
        if wire("PTTL", A) > 0:
            break  # else the machine was too slow
    time.sleep(0.12)  # until the clock shows that it has expired
    assert transaction(wire, ("GET", A)) is None
    wire("SET", B, 1, "PX", 1)
    time.sleep(0.01)
    wire("WATCH", B)
    other("EXISTS", B)  # which removes it
    assert transaction(wire, ("GET", B)) == [None]


def test_unwatch(server):
    wire, other = server.wire(), server.wire()
    for end in (("UNWATCH",), ("MULTI", "DISCARD")):
        wire("SET", A, 1)
        wire("WATCH", A, B)
        other("SET", A, 2)
        for word in end:
            wire(word)
        assert transaction(wire, ("GET", A)) == [b"2"]
    wire("WATCH", A)
    other("SET", A, 3)
    wire("RESET")
    assert transaction(wire, ("GET", A)) == [b"3"]
    wire("MULTI")
    assert wire("UNWATCH") == "QUEUED"
    assert wire("EXEC") == ["OK"]
    assert wire.pipeline([("WATCH", A, B), ("UNWATCH",), ("MULTI",), ("GET", A), ("EXEC",)])[-1] == [b"3"]


def test_many_watched_keys(node):
    """The first and the last of more than a shard has room for at first."""
    wire, other = node.wire(), node.wire()
    keys = [f"key:{i}" for i in range(40000)]
    for key in (keys[0], keys[-1], "other"):
        for i in range(0, len(keys), 1000):
            wire("WATCH", *keys[i:i + 1000])
        other("SET", key, "x")
        assert transaction(wire, ("PING",)) == (["PONG"] if key == "other" else None)


def test_compare_and_set_by_many(server):
    """Each of the increments happens once, however often a client has to try."""
    wires = [server.wire() for _ in range(4)]
    done = 0
    for round_ in range(60):
        for wire in wires:
            wire("WATCH", A, B)
        values = [int(wire("GET", A) or 0) for wire in wires]
        for wire, value in zip(wires, values):
            got = transaction(wire, ("SET", A, value + 1), ("INCR", B))
            done += got is not None
        assert done == round_ + 1
    assert wires[0]("MGET", A, B) == [b"60", b"60"]


def test_a_gone_client_watches_nothing(node):
    wire, other = node.wire(), node.wire()
    other("WATCH", *[f"key:{i}" for i in range(1000)])
    its_id = b"id=%d " % other("CLIENT", "ID")
    other.close()
    await_event("the client is gone", lambda: its_id not in wire("CLIENT", "LIST"))
    wire("SET", "key:1", "x")
    wire("WATCH", "key:1")
    assert transaction(wire, ("GET", "key:1")) == [b"x"]


def test_memory_that_runs_out_refuses_the_whole(big_node):
    wire = big_node.wire()
    wire("SET", A, b"x" * 2 * MIB)
    big_node.config_set("maxmemory", str(MIB))
    await_event("it is full", lambda: wire.any("SET", A + "2", b"x" * 1000) != "OK")
    assert wire("MULTI") == "OK"
    assert wire.error("SET", A, "1").startswith("OOM ")
    assert wire.error("EXEC") == "EXECABORT Transaction discarded because of previous errors."
    big_node.config_set("maxmemory", "0")
    await_event("it is not full", lambda: wire.any("SET", A + "2", "x") == "OK")
    wire("MULTI")
    wire.any("SET", A, "1")
    wire.any("SET", A + "3", "1")
    other = big_node.wire()
    big_node.config_set("maxmemory", str(MIB))
    await_event("it is full again", lambda: other.any("SET", A + "2", b"x" * 1000) != "OK")
    text = wire.error("EXEC")
    assert text == "EXECABORT Transaction discarded because of: OOM command not allowed when used memory > 'maxmemory'."
    assert wire("STRLEN", A) == 2 * MIB
    assert transaction(wire, ("DEL", A), ("GET", A)) == [1, None]
    big_node.config_set("maxmemory", "0")


def test_leading_commands_come_before_the_key_commands(server):
    wire = server.wire()
    limit = wire("CONFIG", "GET", "set-max-intset-entries")[1]
    try:
        assert transaction(wire, ("SELECT", 1), ("CONFIG", "SET", "set-max-intset-entries", 1), ("SADD", A, 1, 2), ("SADD", B, 1, 2),
                           ("PING",), ("CONFIG", "SET", "set-max-intset-entries", 9)) == ["OK", "OK", 2, 2, "PONG", "OK"]
        assert b"intset" not in (wire("OBJECT", "ENCODING", A), wire("OBJECT", "ENCODING", B))
    finally:
        wire("CONFIG", "SET", "set-max-intset-entries", limit)
    before, _ = transaction(wire, ("INFO", "keyspace"), ("SET", C, "x" * 100_000))
    assert b"db1:keys=2," in before
    assert transaction(wire, ("CONFIG", "RESETSTAT"), ("SADD", A, 3)) == ["OK", 1]
    assert b"cmdstat_sadd:calls=1," in wire("INFO", "commandstats")


def test_tracking_covers_the_reads_that_follow_it_in_a_transaction(server):
    wire, other = server.wire(), server.wire()
    other("SET", A, 1)
    listener = server.wire()
    number = listener("CLIENT", "ID")
    listener("SUBSCRIBE", "__redis__:invalidate")
    assert transaction(wire, ("CLIENT", "TRACKING", "ON", "REDIRECT", number), ("GET", A), ("GET", B)) == ["OK", b"1", None]
    other("SET", A, 2)
    assert listener.read() == [b"message", b"__redis__:invalidate", [A.encode()]]


@pytest.mark.parametrize("leading", [("INFO", "keyspace"), ("CONFIG", "RESETSTAT")])
def test_a_failed_watch_stops_the_leading_commands_too(server, leading):
    wire, other = server.wire(), server.wire()
    wire("WATCH", A)
    other("SET", A, 1)
    assert transaction(wire, leading, ("SET", B, 1), ("CONFIG", "RESETSTAT")) is None
    assert b"cmdstat_set:" in wire("INFO", "commandstats") and wire("GET", B) is None
    wire("WATCH", A)
    assert transaction(wire, leading, ("SET", B, 1))[1:] == ["OK"]
    other("SET", A, 2)
    assert transaction(wire, ("GET", A)) == [b"2"]


@pytest.mark.parametrize("setting, value", [("maxmemory", 1), ("min-replicas-to-write", 1)])
def test_a_limit_does_not_stop_the_transaction_that_sets_it(server, setting, value):
    wire = server.wire()
    try:
        assert transaction(wire, ("CONFIG", "SET", setting, value), ("SET", A, 1), ("SET", B, 1)) == ["OK"] * 3
    finally:
        wire("CONFIG", "SET", setting, 0)


def test_a_command_between_reads_and_writes_comes_before_the_writes(server):
    wire = server.wire()
    got = transaction(wire, ("GET", A), ("ECHO", "x"), ("GET", B), ("INFO", "keyspace"), ("SET", A, 1), ("INFO", "keyspace"))
    assert got[:3] + got[4:5] == [None, b"x", None, "OK"] and b"db0" not in got[3] and b"db0:keys=1," in got[5]


def figures(text):
    return dict(line.split(":", 1) for line in text.decode().removeprefix("txt:").split("\r\n") if ":" in line)


# A subscription runs before the key commands, and so does all that precedes it.
LAST = pytest.mark.parametrize("last", [("PING",), ("SUBSCRIBE", "x")], ids=["late", "early"])
KEYS = pytest.mark.parametrize("keys", [(A, B, C, D), ("{t}a", "{t}b", "{t}c", "{t}d")], ids=["spread", "tagged"])


@LAST
@KEYS
def test_info_between_writes_shows_only_the_earlier_ones(server, keys, last):
    a, b, c, d = keys
    wire = server.wire()
    wire("CONFIG", "RESETSTAT")
    whole = wire("INFO", "all")
    got = transaction(wire, ("SET", a, 1), ("RPUSH", b, 1), ("LLEN", c), ("INFO", "all"), ("SET", c, 1, "EX", 1000), ("LLEN", b),
                      ("INFO", "keyspace", "stats"), ("RPUSH", d, 1), ("INFO", "clients"), ("DEL", a, b, c, d), last)
    assert got[:3] + got[4:6] + got[7:10:2] == ["OK", 1, 0, "OK", 1, 1, 4]
    first, second = figures(got[3]), figures(got[6])
    assert first["db0"].startswith("keys=2,expires=0,") and second["db0"].startswith("keys=3,expires=1,")
    assert [first[f"cmdstat_{name}"].split(",")[0] for name in ("set", "rpush", "llen")] == ["calls=1"] * 3
    assert "cmdstat_del" not in first and "db0" not in figures(got[8])
    assert [(info["keyspace_hits"], info["keyspace_misses"]) for info in (first, second)] == [("0", "1"), ("1", "1")]
    assert int(first["rdb_changes_since_last_save"]) == int(figures(whole)["rdb_changes_since_last_save"]) + 2
    assert set(figures(whole)) <= set(first) and got[3].count(b"\r\n\r\n# ") == whole.count(b"\r\n\r\n# ")


@LAST
@KEYS
def test_a_setting_applies_from_its_place_on(server, keys, last):
    wire, other, name = server.wire(), server.wire(), "set-max-intset-entries"
    limit = wire("CONFIG", "GET", name)[1]
    a, b, c, d = keys
    try:
        got = transaction(wire, ("CONFIG", "SET", name, 2), ("SADD", a, 1, 2), ("CONFIG", "SET", name, 1), ("SADD", b, 1, 2),
                          ("CONFIG", "SET", name, "junk"), ("SADD", c, 1, 2), ("CONFIG", "GET", name),
                          ("CONFIG", "SET", name, 3), ("SADD", d, 1, 2, 3), ("CONFIG", "SET", name, 0), last)
        assert isinstance(got.pop(4), ReplyError) and got[:-1] == ["OK", 2, "OK", 2, 2, [name.encode(), b"1"], "OK", 3, "OK"]
        assert [other("OBJECT", "ENCODING", key) == b"intset" for key in keys] == [True, False, False, True]
    finally:
        other("CONFIG", "SET", name, limit)


def watched_transaction(wire, *commands):
    """No CONFIG SET can run before its key commands."""
    wire("WATCH", "watched")
    return transaction(wire, *commands)


@KEYS
def test_limits_apply_from_their_place_under_watch(server, keys):
    wire, (a, b, c, _) = server.wire(), keys
    server.config_set("set-max-intset-entries", "2")
    server.config_set("proto-max-bulk-len", str(2 * MIB))
    got = watched_transaction(wire, ("SADD", a, 1, 2), ("CONFIG", "SET", "set-max-intset-entries", 1, "proto-max-bulk-len", MIB),
                              ("SADD", b, 1, 2), ("SETRANGE", c, MIB, "x"))
    assert got[:3] == [2, "OK", 2] and "maximum allowed size" in str(got[3])
    assert [wire("OBJECT", "ENCODING", key) == b"intset" for key in (a, b)] == [True, False]


@KEYS
@pytest.mark.parametrize("run", [transaction, watched_transaction])
@pytest.mark.parametrize("classes, command", [("Em", "STRLEN"), ("E$", "INCR")])
def test_events_are_published_from_their_setting_on(server, keys, run, classes, command):
    wire, listener, (a, b, c, d) = server.wire(), server.wire(), keys
    listener("PSUBSCRIBE", "__keyevent@0__:*")
    run(wire, (command, a), ("CONFIG", "SET", "notify-keyspace-events", classes), (command, b), (command, c),
        ("CONFIG", "SET", "notify-keyspace-events", ""), (command, d))
    wire("PUBLISH", "__keyevent@0__:end", "end")
    assert list(iter(lambda: listener.read()[-1].decode(), "end")) == [b, c]


def test_a_failed_watch_changes_no_events(server):
    wire, listener = server.wire(), server.wire()
    listener("PSUBSCRIBE", "__keyevent@0__:*")
    wire("WATCH", A)
    wire("SET", A, 1)
    assert transaction(wire, ("CONFIG", "SET", "notify-keyspace-events", "EA"), ("MSET", A, 2, B, 2)) is None
    wire("MSET", A, 3, B, 3)
    wire("PUBLISH", "__keyevent@0__:end", "end")
    assert listener.read()[-1] == b"end"


def test_a_script_needs_replicas_from_their_setting_on(server):
    got = watched_transaction(server.wire(), ("CONFIG", "SET", "min-replicas-to-write", 1),
                              ("EVAL", "return redis.call('SET', KEYS[1], 1)", 1, A), ("SET", B, 1),
                              ("CONFIG", "SET", "min-replicas-to-write", 0))
    assert str(got[1]).startswith("NOREPLICAS") and got[2] == "OK"


def test_a_script_is_busy_after_the_threshold_of_its_place(server):
    wire, other = server.wire(), server.wire()
    server.config_set("busy-reply-threshold", "3600000")
    wire("WATCH", A)
    wire("MULTI")
    wire("CONFIG", "SET", "busy-reply-threshold", 1)
    wire("EVAL", "while true do end", 1, A)
    wire.send("EXEC")
    await_event("it can be killed", lambda: other.any("SCRIPT", "KILL") == "OK")
    assert "killed" in str(wire.read()[1])


def test_a_script_has_the_memory_of_its_place(node):
    node.config_set("script-memory", str(256 * MIB))
    script = "EVAL", "return #string.rep('x', ARGV[1])", 1, A, 20 * MIB
    got = watched_transaction(node.wire(), script, ("CONFIG", "SET", "script-memory", 16 * MIB), script)
    assert got[:2] == [20 * MIB, "OK"] and isinstance(got[2], ReplyError)


def test_a_setting_without_permission_applies_to_nothing(server):
    admin, wire = server.wire(), server.wire()
    admin("ACL", "SETUSER", "plain", "reset", "on", "nopass", "+@all", "-config", "~*")
    try:
        got = transaction(wire, ("SET", A, 1), ("AUTH", "plain", "x"), ("CONFIG", "SET", "set-max-intset-entries", 0), ("SADD", C, 1))
        assert str(got[2]).startswith("NOPERM") and admin("OBJECT", "ENCODING", C) == b"intset"
    finally:
        admin("ACL", "DELUSER", "plain")


def test_a_setting_of_an_aborted_transaction_does_not_last(big_node):
    wire = big_node.wire()
    wire("DEBUG", "UNDO-BYTES", 100_000)
    try:
        error = transaction(wire, ("MSET", A, 1, B, 1, C, 1, D, 1), ("CONFIG", "SET", "set-max-intset-entries", 0),
                            *(("SET", f"{{{A}}}{i}", i) for i in range(20_000)))
    finally:
        wire("DEBUG", "UNDO-BYTES", 0)
    assert isinstance(error, ReplyError)
    assert [(wire("SADD", key, 1), wire("OBJECT", "ENCODING", key)) for key in (A, B, C, D)] == [(1, b"intset")] * 4


def test_the_eviction_policy_changes_at_its_place(server):
    wire = server.wire()
    policy = wire("CONFIG", "GET", "maxmemory-policy")[1]
    got = transaction(wire, ("SET", A, 1), ("CONFIG", "SET", "maxmemory-policy", "allkeys-lfu"), ("RPUSH", B, 1), ("OBJECT", "FREQ", B),
                      ("CONFIG", "SET", "maxmemory-policy", policy), ("OBJECT", "FREQ", B))
    assert got[:5] == ["OK", "OK", 1, 5, "OK"] and isinstance(got[5], ReplyError)


@LAST
def test_resetstat_between_writes_erases_only_the_earlier_ones(server, last):
    got = transaction(server.wire(), *(("SET", key, 1) for key in (A, B, C, D)), ("CONFIG", "RESETSTAT"), ("INFO", "keyspace"),
                      *(("APPEND", key, 1) for key in (A, B, C, D)), ("DEL", A), last)
    assert got[:5] + got[6:11] == ["OK"] * 5 + [2] * 4 + [1] and figures(got[5])["db0"].startswith("keys=4,")
    stats = figures(server.wire()("INFO", "commandstats"))
    assert "cmdstat_set" not in stats and stats["cmdstat_append"].startswith("calls=4,")


@KEYS
def test_info_counts_from_the_reset_before_it(server, keys):
    a, b, c, d = keys
    wire = server.wire()
    wire("GET", a)
    got = transaction(wire, ("SET", a, "x"), ("GET", b), ("INCR", a), ("INFO", "all"), ("CONFIG", "RESETSTAT"), ("INFO", "all"),
                      ("GET", c), ("LPOP", a), ("INFO", "all"), ("GET", d), ("LPOP", a))
    first, second, third = (figures(got[i]) for i in (3, 5, 8))
    assert int(first["keyspace_misses"]) >= 2 and "errorstat_ERR" in first and "latency_percentiles_usec_incr" in first
    assert [(info["keyspace_misses"], info["total_error_replies"]) for info in (second, third)] == [("0", "0"), ("1", "1")]
    assert not {"cmdstat_get", "errorstat_ERR", "errorstat_WRONGTYPE", "latency_percentiles_usec_get"} & set(second)
    assert third["cmdstat_get"].startswith("calls=1,") and "latency_percentiles_usec_get" in third
    assert (third["errorstat_WRONGTYPE"], figures(wire("INFO", "errorstats"))["errorstat_WRONGTYPE"]) == ("count=1", "count=2")


@LAST
@KEYS
def test_memory_and_histograms_between_writes(server, keys, last):
    wire = server.wire()
    wire("CONFIG", "RESETSTAT")
    looks = ("INFO", "memory"), ("MEMORY", "STATS"), ("LATENCY", "HISTOGRAM", "setrange")
    got = transaction(wire, *(words for key in keys for words in (("SETRANGE", key, 4 * MIB, "x"), *looks)), ("DEL", *keys), last)
    used = [int(figures(text)["used_memory"]) for text in got[1:16:4]]
    assert all(later > earlier + 3 * MIB for earlier, later in zip(used, used[1:]))
    assert [stats[stats.index(b"keys.count") + 1] for stats in got[2:16:4]] == [1, 2, 3, 4]
    assert [histogram[1][1] for histogram in got[3:16:4]] == [1, 2, 3, 4]


@KEYS
@pytest.mark.parametrize("first", [("PING",), ("CLIENT", "NO-EVICT", "off"), ("HELLO", 2)], ids=lambda words: words[0])
def test_the_slow_log_follows_the_order(server, keys, first):
    a, b, c, d = keys
    wire, name = server.wire(), "slowlog-log-slower-than"
    limit = wire("CONFIG", "GET", name)[1]

    def logged(entries):
        return [entry[3][1].decode() for entry in entries if entry[3][0] == b"SET"]

    try:
        wire("CONFIG", "SET", name, -1)
        wire("SLOWLOG", "RESET")
        got = transaction(wire, first, ("SET", a, 1), ("CONFIG", "SET", name, 0), ("SET", b, 1), ("SLOWLOG", "GET"), ("SET", a, 1),
                          ("SLOWLOG", "RESET"), ("SET", c, 1), ("SET", d, 1), ("SLOWLOG", "GET"), ("CONFIG", "SET", name, -1), ("SET", a, 1))
        assert [logged(entries) for entries in (got[4], got[9], wire("SLOWLOG", "GET"))] == [[b], [d, c], [d, c]]
    finally:
        wire("CONFIG", "SET", name, limit)


@LAST
def test_the_slow_log_has_the_proxys_commands_in_order(server, last):
    wire, other, name = server.wire(), server.wire(), "slowlog-log-slower-than"
    limit = other("CONFIG", "GET", name)[1]
    commands = [("SLOWLOG", "RESET"), ("ECHO", "1"), ("APPEND", A, "2"), ("ECHO", "3"), ("APPEND", B, "4"), ("PING", "5"), ("APPEND", C, "6")]
    try:
        other("CONFIG", "SET", name, 0)
        got = transaction(wire, ("APPEND", D, "0"), *commands, ("SLOWLOG", "GET"), ("APPEND", D, "7"), last)
        assert [tuple(word.decode() for word in entry[3]) for entry in got[8]] == commands[::-1]
        assert other.pipeline([("DEL", A, B, C, D), ("SLOWLOG", "RESET"), ("SLOWLOG", "LEN")]) == [4, "OK", 1]
    finally:
        other("CONFIG", "SET", name, limit)


@pytest.mark.parametrize("later", [None, ("PING",), ("SUBSCRIBE", "x")], ids=lambda words: words[0] if words else "pipeline")
def test_only_a_new_entry_trims_the_slow_log(node, later):
    """As in Redis 8.8. Earlier versions also trim after a command that they do not log."""
    wire, other = [wires[0] for wires in node.wires_by_proxy()] if node.proxies == 2 else (node.wire(), node.wire())
    node.config_set("slowlog-max-len", 128, other)
    node.config_set("slowlog-log-slower-than", 0, other)
    other.pipeline([("SLOWLOG", "RESET"), *[("ECHO", i) for i in range(5)], ("CONFIG", "SET", "slowlog-log-slower-than", -1)])
    never, write, expected, commands = 10**9, ("SET", A, 1), [], []
    for limit, threshold, length in (4, -1, 6), (4, never, 6), (0, 0, 6), (3, 0, 3), (128, never, 3), (1, never, 3):
        commands += [("CONFIG", "SET", "slowlog-max-len", limit, "slowlog-log-slower-than", threshold), write, ("SLOWLOG", "LEN")]
        expected.append(length)
    got = transaction(wire, *commands, later, write) if later else wire.pipeline(commands)
    assert got[2:len(commands):3] == expected
    assert [entry[3][0] for entry in other("SLOWLOG", "GET", -1)] == [b"SLOWLOG", b"SET", b"CONFIG"]


@pytest.mark.parametrize("later", [("PING",), ("SUBSCRIBE", "x"), ("AUTH", "default", "x"), ("HELLO", 2)], ids=lambda words: words[0])
def test_errors_count_from_the_reset_before_them(server, later):
    errors = [("LPOP", key) for key in (A, B, C, D)]
    got = transaction(server.wire(), ("MSET", A, "x", B, "x", C, "x", D, "x"), ("INCR", B), *errors, ("CONFIG", "RESETSTAT"), *errors,
                      ("INFO", "stats", "errorstats"), later, *errors)
    for info, count in (figures(got[11]), 4), (figures(server.wire()("INFO", "stats", "errorstats")), 8):
        assert (info["total_error_replies"], info["errorstat_WRONGTYPE"]) == (str(count), f"count={count}") and "errorstat_ERR" not in info


@pytest.mark.parametrize("later", [("PING",), ("SUBSCRIBE", "x"), ("HELLO", 2)], ids=lambda words: words[0])
@pytest.mark.parametrize("first", [("PING",), ("SET", A, 1)], ids=lambda words: words[0])
def test_errors_of_slowlog_count_at_their_place(server, first, later):
    errors, look = [("SLOWLOG", "GET", "x"), ("SLOWLOG", "GET", 1, 2)], ("INFO", "stats", "errorstats", "commandstats")

    def counted(text):
        info = figures(text)
        failed = info.get("cmdstat_slowlog|get", "failed_calls=0").split("failed_calls=")[1].split(",")[0]
        return info["total_error_replies"], info.get("errorstat_ERR", "count=0").removeprefix("count="), failed

    other = server.wire()
    other("CONFIG", "RESETSTAT")
    got = transaction(server.wire(), first, *errors, *errors, look, ("CONFIG", "RESETSTAT"), look, *errors, look, later, ("SET", B, 1))
    assert [counted(text) for text in (got[5], got[7], got[10], other(*look))] == [(count,) * 3 for count in "4022"]
    transaction(server.wire(), first, *errors, ("CONFIG", "RESETSTAT"), later, ("SET", B, 1))
    assert counted(other(*look)) == ("0",) * 3


def test_latency_events_follow_the_order(server):
    wire, name = server.wire(), "latency-monitor-threshold"
    events = ("LATENCY", "HISTORY", "fast-command")
    # Each adds new members: a ZADD that changes nothing can take less than the threshold of 1 ms.
    slow = [("ZADD", A, *(word for i in range(30000) for word in (i, f"{n}:{i}"))) for n in range(3)]
    try:
        wire("CONFIG", "SET", name, 1)
        wire("LATENCY", "RESET")
        got = transaction(wire, slow[0], events, ("CONFIG", "SET", name, 10**9), ("LATENCY", "RESET"), slow[1], events,
                          ("CONFIG", "SET", name, 1), slow[2], events)
        assert got[1] and not got[5] and got[8]
    finally:
        wire("CONFIG", "SET", name, 0)


def test_the_protocol_changes_at_its_place(server):
    wire = server.wire()
    for words in ("MULTI",), ("GET", A), ("HGETALL", B), ("HELLO", 3), ("GET", A), ("HGETALL", B), ("EXEC",), ("ECHO", "end"):
        wire.send(*words)
    data = harness.receive(wire.sock, lambda received: received.endswith(b"\r\nend\r\n"))
    assert b"*5\r\n$-1\r\n*0\r\n%" in data and data.endswith(b"_\r\n%0\r\n$3\r\nend\r\n")


@pytest.mark.parametrize("change", [("AUTH", "only-a", "x"), ("ACL", "SETUSER", "wide", "resetkeys", f"~{A}", "-echo")])
def test_rights_change_at_their_place(server, change):
    admin, wire = server.wire(), server.wire()
    admin("ACL", "SETUSER", "wide", "reset", "on", "nopass", "+@all", "~*")
    admin("ACL", "SETUSER", "only-a", "reset", "on", "nopass", "+@all", "-echo", f"~{A}")
    try:
        wire("AUTH", "wide", "x")
        got = transaction(wire, ("SET", B, 1), ("ECHO", "x"), change, ("SET", C, 1), ("SET", A, 1), ("ECHO", "y"))
        assert [str(reply).split()[0] for reply in got] == ["OK", "b'x'", "OK", "NOPERM", "OK", "NOPERM"]
        assert admin("MGET", A, B, C) == [b"1", b"1", None]
    finally:
        admin("ACL", "DELUSER", "wide", "only-a")


@pytest.mark.parametrize("is_opt_in", [False, True])
def test_tracking_begins_at_its_place(server, is_opt_in):
    wire, other, listener = server.wire(), server.wire(), server.wire()
    start = ("CLIENT", "TRACKING", "ON", "REDIRECT", listener("CLIENT", "ID"))
    listener("SUBSCRIBE", "__redis__:invalidate")
    if is_opt_in:
        wire(*start, "OPTIN")
        start = ("CLIENT", "CACHING", "YES")
    assert transaction(wire, ("SET", C, 1), ("GET", A), start, ("GET", B)) == ["OK", None, "OK", None]
    other("SET", A, 1)
    other("SET", B, 1)
    assert listener.read() == [b"message", b"__redis__:invalidate", [B.encode()]]


# Each keeps the later proxy commands from running before the key commands.
OBSTACLE = pytest.mark.parametrize("obstacle", ["watch", "pause"])


def behind(obstacle, wire, *commands):
    if obstacle == "watch":
        wire("WATCH", "watched")
    got = transaction(wire, ("PING",) if obstacle == "watch" else ("CLIENT", "PAUSE", 0), *commands)
    assert isinstance(got, list), got
    return got[1:]


def codes(replies):
    return [str(reply).split()[0] for reply in replies]


def with_users(server):
    admin, wire = server.wire(), server.wire()
    admin("ACL", "SETUSER", "wide", "reset", "on", "nopass", "+@all", "~*", "&*")
    admin("ACL", "SETUSER", "narrow", "reset", "on", ">secret", "+@all", "-append", "~*", "&*")
    wire("AUTH", "wide", "x")
    return admin, wire


def denials(admin):
    return [(entry[1], entry[7], entry[9]) for entry in admin("ACL", "LOG")]


@OBSTACLE
@pytest.mark.parametrize("user, changes", [
    (b"narrow", [("AUTH", "narrow", "secret")]),
    (b"narrow", [("HELLO", 2, "SETNAME", "n", "AUTH", "narrow", "secret")]),
    (b"wide", [("ACL", "SETUSER", "wide", "-append")]),
    (b"new", [("ACL", "SETUSER", "new", "on", ">a", "+@all", "~*"), ("AUTH", "new", "a"), ("ACL", "SETUSER", "new", "-append")])])
def test_rights_are_foreseen(server, obstacle, user, changes):
    admin, wire = with_users(server)
    script = ("EVAL", "return {redis.call('INCR', ARGV[1]), redis.pcall('APPEND', KEYS[1], 1)}", 1, A, D)
    got = behind(obstacle, wire, ("APPEND", A, 1), *changes, ("APPEND", B, 1), ("SET", C, 1), script)
    assert got[0] == 1 and codes(got[-3:-1]) == ["NOPERM", "OK"] and got[-1][0] == 1 and isinstance(got[-1][1], ReplyError)
    assert admin("MGET", A, B, C, D) == [b"1", None, b"1", b"1"] and wire("ACL", "WHOAMI") == user
    assert denials(admin) == [(1, b"append", user)] * 2


@OBSTACLE
def test_a_script_keeps_the_rules_of_its_place(server, obstacle):
    _, wire = with_users(server)
    script = ("EVAL", "return redis.call('APPEND', KEYS[1], 1)", 1, A)
    assert behind(obstacle, wire, script, ("AUTH", "default", "x"), script, ("AUTH", "narrow", "secret"), ("GET", A)) == [1, "OK", 2, "OK", b"11"]
    got = behind(obstacle, wire, script, ("ACL", "SETUSER", "narrow", ">other"), script, ("AUTH", "wide", "x"), ("GET", A))
    assert [isinstance(reply, ReplyError) for reply in got] == [True, False, True, False, False]
    wire("AUTH", "narrow", "secret")
    assert behind(obstacle, wire, ("AUTH", "wide", "x"), script) == ["OK", 3]


@pytest.mark.parametrize("changes", [
    [("AUTH", "narrow", "wrong")], [("AUTH", "narrow", "secret", "more")], [("HELLO", 3, "AUTH", "narrow", "wrong")],
    [("HELLO", 4, "AUTH", "narrow", "secret")], [("HELLO", 3, "AUTH", "narrow", "secret", "SETNAME", "a b")],
    [("ACL", "SETUSER", "wide", "-append", "junk")], [("ACL", "SETUSER", "narrow", "off"), ("AUTH", "narrow", "secret")],
    [("ACL", "DELUSER", "narrow"), ("AUTH", "narrow", "secret")]])
def test_a_failure_is_foreseen(node, changes):
    """Redis 8.8 leaves the reply to a wrong password out of EXEC's array."""
    _, wire = with_users(node)
    got = behind("watch", wire, *changes, ("APPEND", A, 1), ("HGETALL", B))
    assert isinstance(got[-3], ReplyError) and got[-2:] == [1, []]


def test_a_login_with_a_new_requirepass_is_foreseen(start, kind):
    _, wire = with_users(start(kind))
    got = behind("watch", wire, ("ACL", "SETUSER", "default", "-append"), ("CONFIG", "SET", "requirepass", "new"), ("APPEND", A, 1),
                 ("AUTH", "new"), ("APPEND", A, 1))
    assert codes(got) == ["OK", "OK", "1", "OK", "NOPERM"]


@OBSTACLE
def test_each_script_has_the_rules_of_its_place(server, obstacle):
    admin, wire = with_users(server)
    script = ("EVAL", "return {redis.pcall('APPEND', KEYS[1], 1), redis.pcall('INCR', ARGV[1])}", 1, A, B)
    got = behind(obstacle, wire, script, ("AUTH", "narrow", "secret"), script, ("AUTH", "wide", "x"), script, ("ACL", "SETUSER", "wide", "-incr"), script)
    assert [[None if isinstance(each, ReplyError) else each for each in reply] for reply in got[::2]] == [[1, 1], [None, 2], [2, 3], [3, None]]
    assert denials(admin) == [(1, b"incr", b"wide"), (1, b"append", b"narrow")]


def test_scripts_around_a_login_that_runs_first_have_their_own_rules(server):
    _, wire = with_users(server)
    script = ("EVAL", "return redis.call('APPEND', KEYS[1], 1)", 1, A)
    assert codes(transaction(wire, script, ("AUTH", "narrow", "secret"), script, ("AUTH", "wide", "x"), script)[::4]) == ["1", "2"]


def test_a_refused_transaction_logs_a_wrong_password(big_node):
    """With the right one, PUBLISH would be denied instead."""
    admin, wire = with_users(big_node)
    admin("ACL", "SETUSER", "narrow", "-publish")
    wire("WATCH", C)
    assert "cannot run at its place" in str(transaction(wire, ("SUBSCRIBE", "x"), ("AUTH", "narrow", "wrong"), ("PUBLISH", "x", 1)))
    assert denials(admin) == [(1, b"AUTH", b"narrow")]


def test_a_failed_watch_leaves_the_connection_as_it_was(server):
    admin, wire = with_users(server)
    wire("WATCH", A)
    admin("SET", A, 1)
    assert transaction(wire, ("ACL", "SETUSER", "wide", "-get"), ("HELLO", 3, "AUTH", "narrow", "secret"), ("CLIENT", "TRACKING", "ON"),
                       ("APPEND", B, 1), ("GET", B)) is None
    assert wire.pipeline([("ACL", "WHOAMI"), ("CLIENT", "GETREDIR"), ("HGETALL", B), ("GET", B)]) == [b"wide", -1, [], None]
    assert not denials(admin)


@OBSTACLE
def test_the_protocol_is_foreseen(server, obstacle):
    got = behind(obstacle, server.wire(), ("HGETALL", A), ("HELLO", 3), ("HGETALL", B), ("HELLO", 2), ("HGETALL", C))
    assert got[::2] == [[], {}, []]


@OBSTACLE
@pytest.mark.parametrize("options, later, expected", [
    ((), ("PING",), [B, C]), (("NOLOOP",), ("PING",), [C]), (("OPTIN",), ("CLIENT", "CACHING", "YES"), [B, C]),
    (("OPTIN",), ("PING",), []), (("OPTOUT",), ("CLIENT", "CACHING", "NO"), []), (("BCAST", "PREFIX", B), ("PING",), [B])])
def test_tracking_is_foreseen(server, obstacle, options, later, expected):
    """The change of B is reported before CLIENT TRACKING has run."""
    wire, other = server.wire(), server.wire()
    behind(obstacle, wire, ("GET", A), ("HELLO", 3), ("CLIENT", "TRACKING", "ON", *options), later, ("MGET", B, C), ("SET", B, 1))
    other("MSET", A, 1, C, 1)
    told = []
    while len(told) < len(expected):  # one shard's report of the flush could overtake another's of a key
        told += wire.read()[1]
    other("FLUSHALL")
    while (keys := wire.read()[1]) is not None:
        told += keys
        assert len(told) <= len(expected)
    assert sorted(told) == sorted(key.encode() for key in expected)


def test_an_early_invalidation_reaches_the_new_target(big_node):
    wire, old, new = big_node.wire(), big_node.wire(3), big_node.wire(3)
    wire("CLIENT", "TRACKING", "ON", "REDIRECT", old("CLIENT", "ID"))
    behind("watch", wire, ("CLIENT", "TRACKING", "ON", "REDIRECT", new("CLIENT", "ID")), ("GET", A), ("SET", A, 1))
    assert new.read() == [b"invalidate", [A.encode()]]


@OBSTACLE
@pytest.mark.parametrize("commands, last", [
    ([("PSUBSCRIBE", "x*"), ("PUBLISH", "y", 1)], 0),
    ([("SUBSCRIBE", "x"), ("SPUBLISH", "x", 1)], 0),
    ([("SUBSCRIBE", "x"), ("PUBSUB", "NUMSUB", "y"), ("PUBSUB", "CHANNELS", "y*"), ("PUBSUB", "NUMPAT")], 0),
    ([("SUBSCRIBE", "x"), ("UNSUBSCRIBE", "x"), ("PUBLISH", "x", 1)], 0),
    ([("UNSUBSCRIBE",), ("PUBLISH", "x", 1), ("EVAL", "return 1", 0)], 1),
    ([("SUBSCRIBE", "_x"), ("PSUBSCRIBE", "_y*"), ("SUBSCRIBE", f"__keyspace@0__:{B}"), ("INCR", A)], 1),
    ([("PSUBSCRIBE", "__keyspace@*__:other*"), ("SUBSCRIBE", "__keyevent@0__:expired"), ("INCR", A)], 1),
    ([("CONFIG", "SET", "notify-keyspace-events", "KEx"), ("PSUBSCRIBE", "*"), ("INCR", A)], 1)])
def test_an_unrelated_subscription_may_follow(server, obstacle, commands, last):
    server.config_set("notify-keyspace-events", "KEA")
    assert behind(obstacle, server.wire(), *commands)[-1] == last


@OBSTACLE
def test_an_unrelated_migrate_may_follow(server, start, obstacle):
    wire, target = server.wire(), start("redis")
    migrate = ("MIGRATE", "127.0.0.1", target.port, A, 0, 60000, "REPLACE")
    wire("SET", A, 1)
    assert behind(obstacle, wire, (*migrate, "COPY"), ("GET", A), ("DBSIZE",)) == ["OK", b"1", 1]
    assert behind(obstacle, wire, migrate, ("PUBSUB", "NUMPAT"), ("SELECT", 1), ("SET", A, 2)) == ["OK", 0, "OK", "OK"]
    assert [each(name, A) for each, name in ((wire, "GET"), (target.wire(), "GET"), (server.wire(), "EXISTS"))] == [b"2", b"1", 0]


@OBSTACLE
@pytest.mark.parametrize("commands, last", [
    ([("SUBSCRIBE", "x"), ("EVAL", "return redis.call('INCR', ARGV[1])", 1, A, B)], 1),
    ([("PSUBSCRIBE", "x*"), ("EVAL", "return redis.call('PUBLISH', 'y', 1)", 0)], 0),
    ([("EVAL", "return redis.call('PUBLISH', 'x', 1)", 0), ("SUBSCRIBE", "x"), ("EVAL", "return 1", 0)], 1),
    ([("PSUBSCRIBE", "__key*"), ("DEL", A)], 0),
    ([("SUBSCRIBE", "__keyevent@0__:del"), ("INCR", A)], 1),
    ([("SUBSCRIBE", "busy"), ("PUBSUB", "CHANNELS", "b*")], [b"busy"])])
def test_a_subscription_may_follow_what_it_would_not_hear(server, obstacle, commands, last):
    server.config_set("notify-keyspace-events", "KEA")
    other = server.wire()
    other("SUBSCRIBE", "busy")
    assert behind(obstacle, server.wire(), *commands)[-1] == last


@OBSTACLE
def test_migrate_may_follow_what_leaves_its_key_alone(server, start, obstacle):
    wire, target = server.wire(), start("redis")
    migrate = ("MIGRATE", "127.0.0.1", target.port, A, 0, 60000, "REPLACE")
    wire("SET", A, 1)
    script = ("EVAL", "return {redis.call('SETNX', KEYS[1], 2), redis.call('INCR', ARGV[1])}", 1, A, B)
    assert behind(obstacle, wire, (*migrate, "COPY"), script) == ["OK", [0, 1]]
    assert behind(obstacle, wire, migrate, ("EVAL", "return redis.call('INCR', ARGV[1])", 1, A, B), ("KEYS", B)) == ["OK", 2, [B.encode()]]
    assert behind(obstacle, wire, migrate, ("GET", A), ("DBSIZE",)) == ["NOKEY", None, 1]
    assert target.wire()("GET", A) == b"1"


@OBSTACLE
def test_migrate_may_follow_definitions(server, start, obstacle):
    wire, target = server.wire(), start("redis")
    wire("SET", A, 1)
    library = "#!lua name=l\nredis.register_function('f', function() return 1 end)"
    replies = behind(obstacle, wire, ("MIGRATE", "127.0.0.1", target.port, A, 0, 60000), ("FUNCTION", "LOAD", library), ("FUNCTION", "DELETE", "l"),
                     ("FUNCTION", "FLUSH"), ("SCRIPT", "LOAD", "return 1"), ("SCRIPT", "FLUSH"))
    assert replies[:4] == ["OK", b"l", "OK", "OK"] and target.wire()("GET", A) == b"1"


def test_a_script_is_cached_after_a_flush_in_its_transaction(server):
    wire, sha = server.wire(), "e0e1f9fabfc9d4800c877a703b823ac0578ff8db"
    replies = transaction(wire, ("SCRIPT", "FLUSH"), ("EVAL", "return 1", 1, A), ("EVALSHA", sha, 1, B), ("SCRIPT", "EXISTS", sha))
    assert replies == ["OK", 1, 1, [1]]
    assert [wire("EVALSHA", sha, 1, key) for key in (A, B)] + [wire("SCRIPT", "EXISTS", sha)] == [1, 1, [1]]


def test_a_failed_watch_precedes_a_refusal(server):
    wire = server.wire()
    wire("WATCH", A)
    server.wire()("SET", A, 1)
    assert transaction(wire, ("SUBSCRIBE", "x"), ("PUBLISH", "x", 1)) is None


def test_an_unsubscription_cannot_follow_a_message(big_node):
    wire = big_node.wire(3)
    wire("SUBSCRIBE", "x")
    wire("WATCH", A)
    assert "'unsubscribe' cannot run at its place because of watch" in str(transaction(wire, ("UNSUBSCRIBE",), ("EVAL", "redis.call('PUBLISH', 'x', 1)", 0)))
    assert wire("PING") == "PONG"


def test_a_subscription_begins_at_its_place(big_node):
    """Redis 7.0 puts the message into the reply of EXEC."""
    wire = big_node.wire()
    got = transaction(wire, ("PUBLISH", "early", "m"), ("SUBSCRIBE", "x"), ("PUBLISH", "x", "m"), ("SUBSCRIBE", "early"))
    assert got == [0, [b"subscribe", b"x", 1], 1, [b"subscribe", b"early", 2]]
    assert wire.read() == [b"message", b"x", b"m"]


def test_a_subscription_precedes_the_request_that_it_awaits(big_node):
    wire, other = big_node.wire(), big_node.wire()
    for i in range(10):
        other.send("BLPOP", A, 0)
        other.send("PUBLISH", f"answer{i}", "m")
        assert transaction(wire, ("RPUSH", A, i), ("SUBSCRIBE", f"answer{i}")) == [1, [b"subscribe", b"answer%d" % i, 1]]
        assert other.read() and other.read() == 1 and wire.read()[-1] == b"m"
        wire("UNSUBSCRIBE")


@pytest.mark.parametrize("is_watching, commands", [
    (False, [("SET", A, 1), ("MIGRATE", "127.0.0.1", None, A, 0, 1000), ("SET", A, 2)]),
    (False, [("CONFIG", "SET", "notify-keyspace-events", "KEA"), ("SET", A, 1), ("PSUBSCRIBE", "__key*"), ("SET", B, 2)]),
    (True, [("PSUBSCRIBE", "__key*"), ("CONFIG", "SET", "notify-keyspace-events", "KEA"), ("SET", B, 2)]),
    (False, [("SET", A, 1), ("PUBLISH", "x", 1), ("SUBSCRIBE", "x"), ("PUBLISH", "x", 2)]),
    (False, [("CLIENT", "PAUSE", 1), ("PSUBSCRIBE", "x*"), ("SET", A, 1), ("PUBLISH", "xy", 1)]),
    (True, [("SUBSCRIBE", "x"), ("SET", A, 1), ("PUBSUB", "NUMSUB", "y", "x")]),
    (True, [("SUBSCRIBE", f"__keyspace@0__:{A}"), ("CONFIG", "SET", "notify-keyspace-events", "KA"), ("SET", A, 1)]),
    (True, [("PSUBSCRIBE", "__subkey*"), ("CONFIG", "SET", "notify-keyspace-events", "Sh"), ("HSET", A, "f", 1)]),
    (True, [("MIGRATE", "127.0.0.1", None, A, 0, 1000, "COPY"), ("SET", A, 2)]),
    (True, [("SET", A, 1), ("MIGRATE", "127.0.0.1", None, A, 0, 1000, "AUTH", "copy"), ("GET", A)]),
    (True, [("SET", A, 1), ("MIGRATE", "127.0.0.1", None, A, 0, 1000, "COPY"), ("EXPIRE", A, 100)]),
    (True, [("SET", A, 1), ("MIGRATE", "127.0.0.1", None, A, 0, 1000), ("DBSIZE",)]),
    (True, [("SET", A, 1), ("MIGRATE", "127.0.0.1", None, A, 0, 1000), ("RPUSH", B, 1), ("SORT", B, "GET", "*")]),
    (True, [("SET", A, 1), ("MIGRATE", "127.0.0.1", None, A, 0, 1000), ("EVAL", "redis.call('SET', KEYS[1], 1) redis.pcall('GET', ARGV[1])", 1, B, A)]),
    (True, [("MIGRATE", "127.0.0.1", None, A, 0, 1000), ("EVAL", "redis.call('MSET', KEYS[1], 1, ARGV[1], 1)", 1, B, A)]),
    (True, [("PSUBSCRIBE", "x*"), ("PUBSUB", "NUMPAT")]),
    (True, [("SUBSCRIBE", "x"), ("EVAL", "return redis.call('PUBSUB', 'CHANNELS')", 0)]),
    (True, [("SUBSCRIBE", f"__keyspace@0__:{A}"), ("CONFIG", "SET", "notify-keyspace-events", "KA"), ("EVAL", "redis.call('SET', ARGV[1], 1)", 1, B, A)]),
    *[(True, [("SUBSCRIBE", channel), ("EVAL", "redis.call('SET', KEYS[1], 1) redis.pcall('PUBLISH', ARGV[1], 1)", 1, A, channel)]) for channel in (A, B)]])
def test_a_transaction_without_a_right_order_is_refused(big_node, is_watching, commands):
    wire = big_node.wire()
    if is_watching:
        wire("WATCH", C)
    error = transaction(wire, *([big_node.port if word is None else word for word in words] for words in commands))
    assert str(error).startswith("EXECABORT") and "cannot run at its place" in str(error)
    assert wire("EXISTS", A, B) == 0 and wire("CONFIG", "GET", "notify-keyspace-events")[1] == b""
    assert "send it before MULTI" in str(error)


def test_watch_and_queued_commands_are_counted_once(server):
    wire = server.wire()
    wire("CONFIG", "RESETSTAT")
    wire("WATCH", A, B, C)
    wire("WATCH", D)
    transaction(wire, ("DBSIZE",), ("RANDOMKEY",))
    calls = {line.split(b",")[0] for line in wire("INFO", "commandstats").split()}
    assert calls >= {b"cmdstat_watch:calls=2", b"cmdstat_dbsize:calls=1", b"cmdstat_randomkey:calls=1"}


LOGGED = [("SET", A, "x"), ("INCR", A), ("LPUSH", A, 1), ("GET", B), ("RPUSH", C, 1), ("INCR", C), ("HSET", D, "f", 1), ("APPEND", D, 1), ("DBSIZE",),
          ("EVAL", "redis.call('GET', KEYS[1]) return redis.pcall('LLEN', KEYS[2])", 2, B, A),
          ("PING",), ("ECHO", "x"), ("SELECT", "junk"), ("CLIENT", "SETNAME", "one"), ("CLIENT", "SETNAME", "two"),
          ("SUBSCRIBE", "x"), ("AUTH", "default", "x"), ("HELLO", 2), ("HELLO", 3), ("CLIENT", "NO-EVICT", "off"),
          ("SLOWLOG", "GET", -1), ("SLOWLOG", "GET", 2), ("SLOWLOG", "LEN"), ("SLOWLOG", "RESET"), ("LATENCY", "LATEST"),
          ("SLOWLOG", "GET", "x"), ("LATENCY", "GRAPH", "command"), ("CONFIG", "RESETSTAT"), ("INFO", "stats", "errorstats", "commandstats"),
          ("CONFIG", "SET", "slowlog-log-slower-than", -1), ("CONFIG", "SET", "slowlog-log-slower-than", 0),
          *[("CONFIG", "SET", "slowlog-max-len", limit, "slowlog-log-slower-than", 0) for limit in (3, 128)]]
# Before 8.8, Redis also trims after a command that it does not log.
LIMITS = [("CONFIG", "SET", "slowlog-max-len", limit) for limit in (0, 2, 128)]


def records(words, reply):
    """Returns what a reply says about the earlier commands, without times."""
    if isinstance(reply, ReplyError):
        return True
    if words[:2] == ("SLOWLOG", "GET"):
        return [(entry[3], entry[5]) for entry in reply]
    if words[0] == "INFO":
        return {name: value.split(",")[0] for name, value in figures(reply).items() if name.startswith(("cmdstat_", "errorstat_", "total_error_"))}
    return reply if words[0] in ("SLOWLOG", "LATENCY") else False


def run_logged(server, other, commands):
    wire = server.wire()
    wire("PING")
    other.pipeline([("DEL", A, B, C, D), ("CONFIG", "SET", "slowlog-log-slower-than", 0, "slowlog-max-len", 128),
                    ("LATENCY", "RESET"), ("SLOWLOG", "RESET"), ("CONFIG", "RESETSTAT")])
    replies = wire.pipeline([("MULTI",), *commands, ("EXEC",)])[-1]
    wire.close()
    if isinstance(replies, ReplyError):
        assert "'subscribe' cannot run at its place" in str(replies)
        return None
    after = [("SLOWLOG", "GET", -1), ("INFO", "stats", "errorstats", "commandstats")]
    return [records(words, reply) for words, reply in zip(commands + after, replies + other.pipeline(after), strict=True)]


def test_logs_and_counters_of_random_transactions_equal_those_of_redis(node, peer):
    rng, servers = harness.seeded(), [(each, each.wire()) for each in (node, peer)]
    try:
        for _ in range(1500 if harness.IS_LONG else 80):
            commands = rng.choices(LOGGED + LIMITS * (peer.version >= (8, 8)), k=rng.randrange(2, 14))
            ours, theirs = (run_logged(*each, commands) for each in servers)
            assert ours is None or ours == theirs, commands
    finally:
        for _, other in servers:
            other("CONFIG", "SET", "slowlog-log-slower-than", 10000, "slowlog-max-len", 128)
