"""Commands that wait for data: BLPOP and its kind, BZPOPMIN and its kind, XREAD and XREADGROUP with BLOCK, WAIT,
CLIENT UNBLOCK. Each with keys on one shard and with keys on several."""
import os
import signal
import time

import pytest

from servers import ReplyError, await_event, keys_on, shard_of, wait_until
from wire import encode

LONG = 60  # seconds: longer than any test waits


def blocked_clients(server, wire=None):
    return int(server.info("clients", wire)["blocked_clients"])


@pytest.fixture(params=["same", "apart"])
def keys(request):
    """Four names: on one shard, or each on another one of four."""
    if request.param == "same":
        return ["{t}0", "{t}1", "{t}2", "{t}3"]
    return [keys_on(shard, 4, 1, "b")[0] for shard in range(4)]


class Clients:
    """Connections that wait, in the order in which they began to."""

    def __init__(self, server):
        self.server = server
        self.boss = server.wire()
        self.count = 0

    def wait(self, *words, resp=2):
        """A connection whose command waits now."""
        wire = self.server.wire(resp)
        self.go_on(wire, *words)
        return wire

    def go_on(self, wire, *words):
        wire.send(*words)
        self.count += 1
        self.are(self.count)

    def are(self, count):
        await_event(f"{count} clients wait", lambda: blocked_clients(self.server, self.boss) == count)
        self.count = count


@pytest.fixture
def clients(server):
    return Clients(server)


# ---- lists -----------------------------------------------------------------------------------------------------------

def test_pop_at_once(server, keys):
    wire = server.wire()
    a, b = keys[:2]
    wire("RPUSH", b, "1", "2", "3", "4")
    assert wire("BLPOP", a, b, 0) == [b.encode(), b"1"]
    assert wire("BRPOP", a, b, 0) == [b.encode(), b"4"]
    assert wire("BLMPOP", 0, 2, a, b, "LEFT", "COUNT", 5) == [b.encode(), [b"2", b"3"]]
    assert wire("EXISTS", a, b) == 0
    wire("RPUSH", a, "x", "y")
    assert wire("BLMOVE", a, b, "LEFT", "RIGHT", 0) == b"x"
    assert wire("BRPOPLPUSH", a, b, 0) == b"y"
    assert wire("LRANGE", b, 0, -1) == [b"y", b"x"]


@pytest.mark.parametrize("words, reply", [
    (["BLPOP", "0", "1", 0], [b"1", b"v"]), (["BRPOP", "0", "1", 0], [b"1", b"w"]),
    (["BLMPOP", 0, 2, "0", "1", "RIGHT", "COUNT", 2], [b"1", [b"w", b"v"]]),
    (["BLMOVE", "1", "2", "LEFT", "LEFT", 0], b"v"), (["BRPOPLPUSH", "1", "2", 0], b"w")])
def test_pop_later(clients, keys, words, reply):
    def named(value):
        if isinstance(value, list):
            return [named(v) for v in value]
        return keys[int(value)].encode() if value in (b"0", b"1", b"2") else value
    words = [keys[int(w)] if w in ("0", "1", "2") else w for w in words]
    waiting = clients.wait(*words)
    assert clients.boss("RPUSH", keys[1], "v", "w") == 2
    assert waiting.read() == named(reply)
    clients.are(0)
    assert waiting("PING") == "PONG"


def test_first_come_first_served(clients, keys):
    first = clients.wait("BLPOP", keys[0], 0)
    second = clients.wait("BLPOP", keys[0], 0)
    third = clients.wait("BLMOVE", keys[0], keys[1], "LEFT", "LEFT", 0)
    clients.boss("RPUSH", keys[0], "1")
    assert first.read() == [keys[0].encode(), b"1"]
    clients.boss("RPUSH", keys[0], "2", "3", "4")
    assert second.read() == [keys[0].encode(), b"2"]
    assert third.read() == b"3"
    assert clients.boss("LRANGE", keys[0], 0, -1) == [b"4"]
    clients.are(0)


def test_all_that_wait_over_several_keys_are_served(clients, keys):
    waiting = [clients.wait("BLPOP", *keys, 0) for _ in range(6)]
    for i in range(6):
        clients.boss("RPUSH", keys[i % 4], i)
    assert sorted(w.read()[1] for w in waiting) == [b"%d" % i for i in range(6)]
    clients.are(0)
    assert clients.boss("EXISTS", *keys) == 0


def test_one_push_serves_many(clients, keys):
    waiting = [clients.wait("BRPOP", keys[0], keys[1], 0) for _ in range(4)]
    clients.boss("RPUSH", keys[1], *range(4))
    assert sorted(w.read()[1] for w in waiting) == [b"0", b"1", b"2", b"3"]


def test_moves_go_on(clients, keys):
    """One who waits brings what the next one waits for."""
    a, b, c, d = keys
    last = clients.wait("BLPOP", d, 0)
    moves = [clients.wait("BLMOVE", c, d, "RIGHT", "LEFT", 0),
             clients.wait("BRPOPLPUSH", b, c, 0), clients.wait("BLMOVE", a, b, "LEFT", "RIGHT", 0)]
    clients.boss("RPUSH", a, "token")
    assert last.read() == [d.encode(), b"token"]
    assert [m.read() for m in moves] == [b"token"] * 3
    assert clients.boss("EXISTS", *keys) == 0


def test_moves_in_a_circle(clients, keys):
    a, b = keys[:2]
    one = clients.wait("BRPOPLPUSH", a, b, 0)
    other = clients.wait("BRPOPLPUSH", b, a, 0)
    clients.boss("RPUSH", a, "foo")
    assert one.read() == other.read() == b"foo"
    assert clients.boss("LRANGE", a, 0, -1) == [b"foo"]
    assert clients.boss("LLEN", b) == 0


def test_move_to_itself(clients, keys):
    waiting = clients.wait("BRPOPLPUSH", keys[0], keys[0], 0)
    clients.boss("RPUSH", keys[0], "foo")
    assert waiting.read() == b"foo"
    assert clients.boss("LRANGE", keys[0], 0, -1) == [b"foo"]


def test_wrong_type(clients, keys):
    a, b = keys[:2]
    wire = clients.boss
    wire("SET", a, "string")
    for words in (["BLPOP", a, b, 0], ["BLMPOP", 0, 2, a, b, "LEFT"], ["BLMOVE", a, b, "LEFT", "LEFT", 0],
                  ["BZPOPMIN", a, b, 0], ["BZMPOP", 0, 2, a, b, "MIN"], ["BRPOPLPUSH", a, b, 0]):
        assert wire.error(*words).startswith("WRONGTYPE")
    waiting = clients.wait("BLMOVE", b, a, "LEFT", "LEFT", 0)
    wire("RPUSH", b, "v")
    assert isinstance(error := waiting.read(), ReplyError) and error.args[0].startswith("WRONGTYPE")
    assert wire("LRANGE", b, 0, -1) == [b"v"]


def test_another_type_does_not_wake(clients, keys):
    a, b = keys[:2]
    waiting = clients.wait("BLPOP", a, b, 0)
    for words in (["SET", b, "x"], ["DEL", b], ["ZADD", b, 1, "m"], ["DEL", b], ["SADD", b, "m"], ["DEL", b]):
        clients.boss(*words)
    clients.are(1)
    clients.boss("LPUSH", b, "v")
    assert waiting.read() == [b.encode(), b"v"]


def test_what_is_gone_again_does_not_wake(clients, keys):
    a, b = keys[:2]
    waiting = clients.wait("BLPOP", a, b, 0)
    clients.boss.pipeline([["MULTI"], ["RPUSH", a, "1"], ["DEL", a], ["RPUSH", b, "1"], ["DEL", b], ["EXEC"]])
    clients.are(1)
    clients.boss.pipeline([["MULTI"], ["RPUSH", a, "1"], ["DEL", a], ["RPUSH", a, "2"], ["EXEC"]])
    assert waiting.read() == [a.encode(), b"2"]


def test_the_first_key_of_the_command(clients):
    """Not the one that was pushed first, as in Redis 7.0."""
    if clients.server.is_redis and clients.server.version < (7, 2):
        pytest.skip("so since Redis 7.2")
    waiting = clients.wait("BLPOP", "{t}a", "{t}b", 0)
    clients.boss.pipeline([["MULTI"], ["RPUSH", "{t}b", "2"], ["RPUSH", "{t}a", "1"], ["EXEC"]])
    assert waiting.read() == [b"{t}a", b"1"]
    assert clients.boss("LRANGE", "{t}b", 0, -1) == [b"2"]
    clients.are(0)
    waiting = clients.wait("BZPOPMIN", "{t}c", "{t}d", 0)
    clients.boss.pipeline([["MULTI"], ["ZADD", "{t}d", 2, "d"], ["ZADD", "{t}c", 1, "c"], ["EXEC"]])
    assert waiting.read() == [b"{t}c", b"c", b"1"]
    clients.are(0)
    waiting = clients.wait("BLPOP", "{t}e", "{t}f", 0)
    clients.boss("SET", "{t}e", "no list")
    clients.boss("RPUSH", "{t}f", "1")
    assert str(waiting.read()).startswith("WRONGTYPE")


def test_same_key_twice(clients, keys):
    waiting = clients.wait("BLPOP", keys[0], keys[1], keys[0], keys[1], 0)
    clients.boss("RPUSH", keys[0], "1", "2")
    assert waiting.read() == [keys[0].encode(), b"1"]
    assert clients.boss("LRANGE", keys[0], 0, -1) == [b"2"]


@pytest.mark.parametrize("how", ["rename", "copy", "restore", "sort", "move", "swapdb", "rpoplpush", "exec"])
def test_ways_to_bring_a_key(clients, keys, how):
    a, b = keys[:2]
    wire = clients.boss
    waiting = clients.wait("BLPOP", b, 0)
    if how == "restore":
        wire("RPUSH", a, "v")
        wire("RESTORE", b, 0, wire("DUMP", a))
    elif how == "move":
        wire("SELECT", 1)
        wire("RPUSH", b, "v")
        wire("MOVE", b, 0)
    elif how == "swapdb":
        wire("SELECT", 1)
        wire("RPUSH", b, "v")
        wire("SWAPDB", 0, 1)
    elif how == "exec":
        wire.pipeline([["MULTI"], ["SET", a, 1], ["RPUSH", b, "v"], ["EXEC"]])
    else:
        wire("RPUSH", a, "v")
        wire(*{"rename": ["RENAME", a, b], "copy": ["COPY", a, b], "sort": ["SORT", a, "ALPHA", "STORE", b],
               "rpoplpush": ["RPOPLPUSH", a, b]}[how])
    assert waiting.read() == [b.encode(), b"v"]


# ---- sorted sets -----------------------------------------------------------------------------------------------------

@pytest.mark.parametrize("resp", [2, 3])
def test_zpop(server, clients, keys, resp):
    a, b = keys[:2]
    score = (lambda x: float(x)) if resp == 3 else (lambda x: b"%d" % x)
    wire = server.wire(resp)
    wire("ZADD", b, 1, "one", 2, "two", 3, "three", 4, "four")
    assert wire("BZPOPMIN", a, b, 0) == [b.encode(), b"one", score(1)]
    assert wire("BZPOPMAX", a, b, 0) == [b.encode(), b"four", score(4)]
    assert wire("BZMPOP", 0, 2, a, b, "MAX", "COUNT", 9) == \
        [b.encode(), [[b"three", score(3)], [b"two", score(2)]]]
    low = clients.wait("BZPOPMIN", a, b, 0, resp=resp)
    high = clients.wait("BZPOPMAX", b, 0, resp=resp)
    clients.boss("ZADD", b, 1, "one", 2, "two")
    replies = [low.read(), high.read()]
    if "{t}" in a:  # with keys on several shards the order is not fixed
        assert replies == [[b.encode(), b"one", score(1)], [b.encode(), b"two", score(2)]]
    assert sorted(r[1] for r in replies) == [b"one", b"two"]
    clients.are(0)
    some = clients.wait("BZMPOP", 0, 2, b, a, "MIN", "COUNT", 2, resp=resp)
    clients.boss("ZINCRBY", a, 7, "seven")
    assert some.read() == [a.encode(), [[b"seven", score(7)]]]
    clients.are(0)
    assert clients.boss("EXISTS", a, b) == 0


def test_zset_made_of_others(clients, keys):
    a, b, c = keys[:3]
    clients.boss("ZADD", a, 1, "x")
    waiting = clients.wait("BZPOPMIN", c, 0)
    clients.boss("ZUNIONSTORE", c, 2, a, b)
    assert waiting.read() == [c.encode(), b"x", b"1"]


# ---- streams ---------------------------------------------------------------------------------------------------------

@pytest.mark.parametrize("resp", [2, 3])
def test_xread(clients, keys, resp):
    a, b = keys[:2]
    one = (lambda *e: {b.encode(): list(e)}) if resp == 3 else (lambda *e: [[b.encode(), list(e)]])
    clients.boss("XADD", b, "1-1", "f", "old")
    new = clients.wait("XREAD", "BLOCK", 0, "STREAMS", a, b, "$", "$", resp=resp)
    some = clients.wait("XREAD", "COUNT", 1, "BLOCK", LONG * 1000, "STREAMS", b, "1-1", resp=resp)
    later = clients.wait("XREAD", "BLOCK", 0, "STREAMS", b, "2-1", resp=resp)
    clients.boss("XADD", b, "2-1", "f", "v")
    assert new.read() == some.read() == one([b"2-1", [b"f", b"v"]])
    clients.are(1)
    clients.boss("XADD", b, "3-1", "f", "v")
    assert later.read() == one([b"3-1", [b"f", b"v"]])


def test_xread_finds_what_came_before(server, keys):
    wire = server.wire()
    wire("XADD", keys[1], "1-1", "f", "v")
    assert wire("XREAD", "BLOCK", 0, "STREAMS", keys[0], keys[1], "$", "0") == \
        [[keys[1].encode(), [[b"1-1", [b"f", b"v"]]]]]


def test_xread_does_not_wake_for_nothing(clients, keys):
    a, b = keys[:2]
    waiting = clients.wait("XREAD", "BLOCK", 0, "STREAMS", a, b, "$", "$")
    clients.boss.pipeline([["MULTI"], ["XADD", a, "1-1", "f", "v"], ["DEL", a], ["EXEC"]])
    clients.boss("SET", b, "x")
    clients.boss("DEL", b)
    clients.are(1)
    clients.boss("XADD", a, "2-1", "f", "new")
    assert waiting.read() == [[a.encode(), [[b"2-1", [b"f", b"new"]]]]]


def test_xreadgroup(clients, keys):
    a, b = keys[:2]
    for key in (a, b):
        clients.boss("XGROUP", "CREATE", key, "g", "$", "MKSTREAM")
    words = ["XREADGROUP", "GROUP", "g", "c", "BLOCK", 0, "STREAMS", a, b, ">", ">"]
    waiting = [clients.wait(*words) for _ in range(3)]
    for i in range(3):
        clients.boss("XADD", keys[i % 2], f"{i + 1}-0", "f", i)
        clients.are(2 - i)  # or one client gets all that has come meanwhile
    got = [w.read() for w in waiting]
    assert sorted(r[0][1][0][0] for r in got) == [b"1-0", b"2-0", b"3-0"]
    assert clients.boss("XPENDING", a, "g")[0] + clients.boss("XPENDING", b, "g")[0] == 3


@pytest.mark.parametrize("how", ["del", "set", "flushall", "destroy", "rename"])
def test_xreadgroup_without_its_group(clients, keys, how):
    a, b = keys[:2]
    for key in (a, b):
        clients.boss("XGROUP", "CREATE", key, "g", "$", "MKSTREAM")
    waiting = clients.wait("XREADGROUP", "GROUP", "g", "c", "BLOCK", 0, "STREAMS", a, b, ">", ">")
    if how == "rename":
        clients.boss("XADD", keys[2], "9-9", "f", "v")
    clients.boss(*{"del": ["DEL", b], "set": ["SET", b, "x"], "flushall": ["FLUSHALL"],
                   "destroy": ["XGROUP", "DESTROY", b, "g"], "rename": ["RENAME", keys[2], b]}[how])
    error = waiting.read()
    assert isinstance(error, ReplyError), error
    assert error.args[0].split()[0] in ("UNBLOCKED", "NOGROUP", "WRONGTYPE")
    clients.are(0)


# ---- timeouts, cancellations -----------------------------------------------------------------------------------------

@pytest.mark.parametrize("words", [
    ["BLPOP", "0", "1", 0.05], ["BRPOP", "0", "1", 0.05], ["BLMPOP", 0.05, 2, "0", "1", "LEFT"],
    ["BLMOVE", "0", "1", "LEFT", "LEFT", 0.05], ["BRPOPLPUSH", "0", "1", 0.05], ["BZPOPMIN", "0", "1", 0.05],
    ["BZPOPMAX", "0", "1", "0.05"], ["BZMPOP", 0.05, 2, "0", "1", "MIN"],
    ["XREAD", "BLOCK", 50, "STREAMS", "0", "1", "$", "$"]])
@pytest.mark.parametrize("resp", [2, 3])
def test_timeout(server, keys, words, resp):
    wire = server.wire(resp)
    words = [keys[int(w)] if w in ("0", "1") else w for w in words]
    begin = time.monotonic()
    assert wire.raw_call(*words) == (b"_\r\n" if resp == 3 else b"*-1\r\n")
    assert time.monotonic() - begin >= 0.04
    assert wire("PING") == "PONG"
    assert blocked_clients(server) == 0


def test_timeout_leaves_nothing_behind(clients, keys):
    wire = clients.server.wire()
    assert wire("BLPOP", keys[0], keys[1], 0.01) is None
    clients.boss("RPUSH", keys[0], "v")
    assert clients.boss("LRANGE", keys[0], 0, -1) == [b"v"]
    assert wire("BLPOP", keys[1], keys[0], 0.01) == [keys[0].encode(), b"v"]


def test_timeouts_in_their_order(clients, keys):
    waiting = [clients.server.wire() for _ in range(6)]
    for i, wire in enumerate(waiting):
        wire.send("BLPOP", *keys[:1 + i % 2], 0.3 - 0.04 * i)
    assert [w.read() for w in waiting] == [None] * 6
    clients.are(0)


@pytest.mark.parametrize("words, text", [
    (["BLPOP", "k", "x"], "ERR timeout is not a float or out of range"),
    (["BLPOP", "k", ""], "ERR timeout is not a float or out of range"),
    (["BLPOP", "k", "-1"], "ERR timeout is negative"),
    (["BLMPOP", "x", 1, "k", "LEFT"], "ERR timeout is not a float or out of range"),
    (["BLMPOP", 0, 0, "k", "LEFT"], "ERR numkeys should be greater than 0"),
    (["BLMPOP", 0, 1, "k", "UP"], "ERR syntax error"),
    (["BZMPOP", 0, 1, "k", "UP"], "ERR syntax error"),
    (["BZMPOP", 0, 1, "k", "MIN", "COUNT", 0], "ERR count should be greater than 0"),
    (["BLMOVE", "a", "b", "LEFT", "UP", 0], "ERR syntax error"),
    (["BLMOVE", "a", "b", "LEFT", "LEFT", "x"], "ERR timeout is not a float or out of range"),
    (["XREAD", "BLOCK", "-1", "STREAMS", "k", "$"], "ERR timeout is negative"),
    (["WAIT", "x", 1], "ERR value is not an integer or out of range"),
    (["WAIT", 1, "x"], "ERR timeout is not an integer or out of range"),
    (["WAIT", 1, -1], "ERR timeout is negative")])
def test_bad_arguments(server, words, text):
    assert server.wire().error(*words) == text


def id_of(wire):
    return wire("CLIENT", "ID")


@pytest.mark.parametrize("words", [["BLPOP", 0], ["BLPOP", "k", 0], ["BZPOPMIN", "k", 0], ["WAIT", 3, 0]])
def test_unblock(clients, keys, words):
    words = words if words[0] == "WAIT" else [words[0], *(keys[:2] if len(words) == 2 else keys[:1]), 0]
    wire = clients.server.wire()
    number = id_of(wire)
    nothing = 0 if words[0] == "WAIT" else None
    assert clients.boss("CLIENT", "UNBLOCK", number) == 0
    for option, reply in ((["TIMEOUT"], nothing), ([], nothing),
                          (["ERROR"], ReplyError("UNBLOCKED client unblocked via CLIENT UNBLOCK"))):
        clients.go_on(wire, *words)
        assert clients.boss("CLIENT", "UNBLOCK", number, *option) == 1
        assert wire.read() == reply
        clients.are(0)
        assert clients.boss("CLIENT", "UNBLOCK", number) == 0
    clients.go_on(wire, "BLPOP", keys[0], keys[1], 0)
    clients.boss("RPUSH", keys[1], "v")
    assert wire.read() == [keys[1].encode(), b"v"]


def test_unblock_a_command_that_its_shard_has_not_seen(big_node, keys):
    wire, boss = big_node.wires_by_proxy(2)[0]
    number = id_of(wire)
    stopped = big_node.pids()["worker", shard_of(keys[0], 4)]
    os.kill(stopped, signal.SIGSTOP)
    try:
        wire.send("BLPOP", keys[0], keys[1], 0)
        await_event("the command is taken back", lambda: boss("CLIENT", "UNBLOCK", number) == 1)
    finally:
        os.kill(stopped, signal.SIGCONT)
    assert wire.read() is None
    boss("RPUSH", keys[0], "v")
    assert boss("LPOP", keys[0]) == b"v"


def test_a_closed_client_takes_nothing(clients, keys):
    for close in (lambda w, i: w.close(), lambda w, i: clients.boss("CLIENT", "KILL", "ID", i)):
        wire = clients.server.wire()
        number = id_of(wire)
        clients.go_on(wire, "BLPOP", keys[0], keys[1], 0)
        close(wire, number)
        clients.are(0)
        await_event("the shards have forgotten it", lambda: waiters(clients) == 0)
        clients.boss("RPUSH", keys[0], "v")
        assert clients.boss("LPOP", keys[0]) == b"v"


def waiters(clients):
    """What the shards know of those who wait; Redis has forgotten them at once."""
    if clients.server.is_redis:
        return 0
    return int(clients.server.info("clients", clients.boss)["total_waiters"])


def test_departure_is_noticed_with_more_commands_sent(clients, keys):
    wire = clients.server.wire()
    wire.send_raw(b"".join(b"*2\r\n$4\r\nECHO\r\n$1\r\n%d\r\n" % i for i in range(3)))
    assert [wire.read() for _ in range(3)] == [b"0", b"1", b"2"]
    clients.go_on(wire, "BLPOP", keys[0], keys[1], 0)
    wire.send_raw(encode("PING") * 20000)
    wire.close()
    clients.are(0)


# ---- the connection --------------------------------------------------------------------------------------------------

def test_pipeline_waits(clients, keys):
    wire = clients.server.wire()
    wire.send("SET", "before", 1)
    wire.send("BLPOP", keys[0], keys[1], 0)
    wire.send("INCR", "after")
    wire.send("BLPOP", keys[1], keys[0], 0)
    wire.send("INCR", "after")
    clients.are(1)
    assert clients.boss("GET", "after") is None
    assert wire.read() == "OK"
    clients.boss("RPUSH", keys[1], "v")
    assert wire.read() == [keys[1].encode(), b"v"]
    assert wire.read() == 1
    clients.are(1)
    clients.boss("RPUSH", keys[0], "w")
    assert wire.read() == [keys[0].encode(), b"w"]
    assert wire.read() == 2


def test_in_a_transaction_it_does_not_wait(server, keys):
    wire = server.wire()
    a, b = keys[:2]
    wire("RPUSH", b, "1")
    replies = wire.pipeline([
        ["MULTI"], ["BLPOP", a, b, 0], ["BLPOP", a, b, 0], ["BLMOVE", a, b, "LEFT", "LEFT", 0],
        ["BZPOPMIN", a, 0], ["BZMPOP", 0, 1, b, "MIN"], ["BLMPOP", 0, 2, a, b, "LEFT"], ["BRPOPLPUSH", a, b, 0],
        ["XREAD", "BLOCK", 0, "STREAMS", a, b, "$", "$"], ["WAIT", 1, 0], ["EXEC"]])
    assert replies[-1] == [[b.encode(), b"1"], None, None, None, None, None, None, None, 0]


def test_a_transaction_serves_when_it_is_done(clients, keys):
    a, b = keys[:2]
    waiting = clients.wait("BLPOP", a, 0)
    replies = clients.boss.pipeline([["MULTI"], ["RPUSH", a, 1], ["RPUSH", a, 2], ["LLEN", a], ["SET", b, 1],
                                     ["EXEC"]])
    assert replies[-1] == [1, 2, 2, "OK"]
    assert waiting.read() == [a.encode(), b"1"]
    assert clients.boss("LRANGE", a, 0, -1) == [b"2"]


def test_watch(clients, keys):
    """What is taken by one who waited changes the key, and waiting alone does not."""
    a, b = keys[:2]
    wire = clients.server.wire()
    wire("WATCH", b)
    waiting = clients.wait("BRPOPLPUSH", a, b, 0)
    clients.boss("RPUSH", a, "x")
    assert waiting.read() == b"x"
    clients.are(0)
    assert wire.pipeline([["MULTI"], ["PING"], ["EXEC"]])[-1] is None
    clients.boss("DEL", b)
    wire("WATCH", b)
    waiting = clients.wait("BRPOPLPUSH", a, b, 0)
    assert wire.pipeline([["MULTI"], ["PING"], ["EXEC"]])[-1] == ["PONG"]
    clients.boss("RPUSH", a, "x")
    assert waiting.read() == b"x"


def test_database(clients, keys):
    wire = clients.server.wire()
    wire("SELECT", 3)
    clients.go_on(wire, "BLPOP", keys[0], keys[1], 0)
    clients.boss("RPUSH", keys[1], "wrong")
    clients.are(1)
    clients.boss("SELECT", 3)
    clients.boss("RPUSH", keys[1], "right")
    assert wire.read() == [keys[1].encode(), b"right"]
    if not clients.server.is_redis:
        clients.are(0)
        clients.go_on(wire, "BLPOP", keys[2], 0)
        await_event("only that key is waited for",
                    lambda: clients.server.info("clients", clients.boss)["total_blocking_keys"] == "1")


def test_idle_limit_spares_those_who_wait(clients, keys):
    waiting = clients.wait("BLPOP", keys[0], keys[1], 0)
    clients.server.config_set("timeout", 1)
    wait_until(2.5)
    clients.server.lift_idle_limit()
    boss = clients.server.wire()
    assert blocked_clients(clients.server, boss) == 1
    assert b"flags=b" in boss("CLIENT", "LIST")
    boss("RPUSH", keys[0], "v")
    assert waiting.read() == [keys[0].encode(), b"v"]


def test_counted_once(clients):
    clients.boss("CONFIG", "RESETSTAT")
    waiting = clients.wait("BLPOP", "k", 0)
    clients.boss("RPUSH", "k", "v")
    waiting.read()
    assert "calls=1," in clients.server.info("commandstats", clients.boss)["cmdstat_blpop"]


def test_wait(clients):
    wire = clients.server.wire()
    assert wire("WAIT", 0, 0) == 0
    begin = time.monotonic()
    assert wire("WAIT", 1, 50) == 0
    assert time.monotonic() - begin >= 0.04


def test_many(clients, keys):
    """Everybody gets one, nobody two."""
    waiting = [clients.server.wire() for _ in range(60)]
    for i, wire in enumerate(waiting):
        wire.send("BLPOP", *[keys[(i + j) % 4] for j in range(1 + i % 3)], LONG)
    clients.are(60)
    sent = [clients.boss("RPUSH", keys[i % 4], i) for i in range(200)]
    assert len(sent) == 200
    got = [int(w.read()[1]) for w in waiting]
    left = [int(v) for key in keys for v in clients.boss("LRANGE", key, 0, -1)]
    assert sorted(got + left) == list(range(200))
    clients.are(0)


def test_the_slow_log_has_who_waited_when_he_is_served(node):
    """As since Redis 7.2. And INFO knows on whose absence somebody waits, too."""
    wire, waits = node.wire(), node.wire()
    node.config_set("slowlog-log-slower-than", "0", wire)
    wire("XGROUP", "CREATE", "s", "g", "$", "MKSTREAM")

    def logged():
        return [entry[3][0] for entry in wire("SLOWLOG", "GET", -1)].count(b"XREADGROUP")

    waits.send("XREADGROUP", "GROUP", "g", "c", "BLOCK", 0, "STREAMS", "s", ">")
    await_event("it waits", lambda: node.info("clients", wire)["total_blocking_keys_on_nokey"] == "1")
    assert logged() == 0
    wire("DEL", "s")
    assert str(waits.read()).startswith("NOGROUP No such key 's'")
    assert logged() == 1
    waits.send("BLPOP", "s", 0)
    await_event("it waits for a list", lambda: node.info("clients", wire)["blocked_clients"] == "1")
    assert node.info("clients", wire)["total_blocking_keys_on_nokey"] == "0"
