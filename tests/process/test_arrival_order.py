"""A command sees the effect of those that its proxy received before it, on any connection (ADR 150)."""
import contextlib
import hashlib

import pytest

from harness import await_event, receive, resp
from modes import COLUMNS, MODES, writer_of
from support.processes import stopped
from support.wires import call, connect_one, pipeline
from wire import Connection

KEY, NEAR, FAR = "b", "{b}near", "a"  # of shards 0, 0 and 1


@pytest.fixture
def node(make_cluster):
    return make_cluster(shards=2, proxies=1)


def send_in_order(node, *pipelines, is_one_turn=False):
    """Sends each on its own connection while shard 0 stands still. Returns the connections."""
    admin, *wires = (connect_one(node) for _ in range(len(pipelines) + 1))
    with stopped(node, "worker", 0):
        for _ in range(2):  # the kernel reports a socket first that was ready in the last turn
            call(admin, "PING")
        with stopped(node, "proxy", 0) if is_one_turn else contextlib.nullcontext():
            for wire, commands in zip(wires, pipelines):
                pipeline(wire, *commands)
        for _ in range(2):  # so the first may overtake them
            call(admin, "PING")
    return wires


SET = "return redis.call('SET', %s, 1)"
CASES = [
    ([("SET", KEY, 1)], ("GET", KEY), b"1"),
    ([("SET", KEY, "x" * 5000)], ("STRLEN", KEY), 5000),
    ([("HSET", KEY, "f", 1)], ("HGET", KEY, "f"), b"1"),
    ([("SET", KEY, 1)], ("MGET", FAR, KEY), [None, b"1"]),
    ([("MSET", KEY, 1, NEAR, 2)], ("GET", NEAR), b"2"),
    ([("MULTI",), ("SET", KEY, 1), ("EXEC",)], ("EXISTS", KEY), 1),
    ([("EVAL", SET % "'{b}near'", 1, KEY)], ("GET", NEAR), b"1"),
    ([("EVAL", SET % "'b'", 0)], ("GET", KEY), b"1"),
    ([("SET", KEY, 1)], ("DBSIZE",), 1),
    ([("SET", KEY, 1)], ("RANDOMKEY",), b"b"),
    ([("SET", KEY, 1)], ("SCAN", 0), [b"0", [b"b"]]),
    ([("RPUSH", KEY, "job")], ("LMPOP", 2, FAR, KEY, "LEFT"), [b"b", [b"job"]]),
    ([("XADD", KEY, "1-1", "f", "v")], ("XREAD", "STREAMS", FAR, KEY, 0, 0), [[b"b", [[b"1-1", [b"f", b"v"]]]]]),
    ([("MSETNX", KEY, 1, FAR, 1)], ("GET", FAR), b"1"),
    ([("MSETNX", KEY, 1, FAR, 1)], ("INCR", FAR), 2),
    ([("MSETNX", KEY, 1, FAR, 1)], ("EVAL", "return redis.call('INCR', KEYS[1])", 1, FAR), 2),
    ([("SCRIPT", "LOAD", "return 1")], ("EVALSHA", hashlib.sha1(b"return 1").hexdigest(), 1, FAR), 1),
    ([("SCRIPT", "LOAD", "return 2")], ("SCRIPT", "EXISTS", hashlib.sha1(b"return 2").hexdigest()), [1]),
    ([("SUBSCRIBE", "{b}1")], ("PUBLISH", "{b}1", "m"), 1),
    ([("SSUBSCRIBE", "{b}2")], ("SPUBLISH", "{b}2", "m"), 1),
    ([("PSUBSCRIBE", "*3")], ("PUBLISH", "{b}3", "m"), 1),
]


def check_cases(node, is_one_turn):
    admin, replies = connect_one(node), []
    for earlier, later, _ in CASES:
        first, second = send_in_order(node, earlier, [later], is_one_turn=is_one_turn)
        replies.append((earlier, later, second.read()))
        for _ in earlier:
            first.read()
        call(admin, "FLUSHALL")
    assert replies == CASES


@pytest.mark.parametrize("is_one_turn", [False, True])
def test_a_command_sees_the_earlier_one_of_another_connection(node, is_one_turn):
    check_cases(node, is_one_turn)


@pytest.mark.parametrize("mode", COLUMNS)
def test_a_command_sees_the_earlier_one_on_a_member(make_mesh, mode):
    check_cases(writer_of(make_mesh((2, 2, 2), **MODES[mode])), is_one_turn=False)


def test_a_message_reaches_all_who_subscribed_before_it(node):
    subscribe, publish = [("SUBSCRIBE", KEY)], [("PUBLISH", KEY, "m")]
    *listeners, publisher, late = send_in_order(node, subscribe, subscribe, subscribe, publish, subscribe)
    assert publisher.read() == 3
    assert call(publisher, "PUBLISH", KEY, "next") == 4
    assert [[wire.read()[-1] for _ in range(3)] for wire in listeners] == [[1, b"m", b"next"]] * 3
    assert [late.read()[-1] for _ in range(2)] == [1, b"next"]


@pytest.mark.parametrize("before", [0, 1])
def test_a_pipelined_xread_gets_the_entry_that_follows_it(node, before):
    """Socket.IO's streams adapter starts like this."""
    add = ("XADD", KEY, "*", "from", "reader")
    reader, writer = send_in_order(node, [add] * before + [("XREAD", "BLOCK", 5000, "STREAMS", KEY, "$"), add],
                                   [("XADD", KEY, "*", "from", "writer")])
    assert [reader.read() for _ in range(before + 1)][-1] == [[b"b", [[writer.read(), [b"from", b"writer"]]]]]


def test_an_invalidation_passes_a_pipelined_pop(node):
    admin, cache = connect_one(node), node.connect()
    cache.sendall(resp("HELLO", 3) + resp("CLIENT", "TRACKING", "ON") + resp("GET", FAR) + resp("PING"))
    receive(cache, lambda data: b"PONG" in data)
    with stopped(node, "worker", 0):
        cache.sendall(resp("SET", NEAR, 1) + resp("BLPOP", KEY, 0))
        await_event("it is queued", lambda: b"cmd=blpop" in call(admin, "CLIENT", "LIST"))
        call(admin, "SET", FAR, "1")
    assert b"invalidate" in receive(cache, lambda data: b"invalidate" in data)


def test_other_keys_stay_readable_while_a_write_is_queued(node):
    writer, reader = connect_one(node), connect_one(node)
    with stopped(node, "worker", 0):
        pipeline(writer, ("SET", KEY, 1))
        await_event("it is queued", lambda: b"cmd=set" in call(reader, "CLIENT", "LIST"))
        for number in range(2):  # one of them may share the write's hash
            pipeline(Connection(0, sock=node.connect()), ("GET", f"{NEAR}{number}"))
        await_event("one is answered", lambda: b"cmdstat_get:" in call(reader, "INFO", "commandstats"))


def test_an_invalidation_passes_a_pop_that_was_pipelined(node):
    target, tracker = connect_one(node), connect_one(node)
    number = call(target, "CLIENT", "ID")
    call(target, "HELLO", 3)
    with stopped(node, "worker", 0):
        pipeline(target, ("SET", KEY, 1), ("BLPOP", NEAR, 0))
        for _ in range(2):  # the proxy reads it by the second turn
            call(tracker, "PING")
        call(tracker, "CLIENT", "TRACKING", "ON", "REDIRECT", number)
        call(tracker, "GET", FAR)
        call(tracker, "SET", FAR, 1)
        call(tracker, "GET", FAR)
    expected = b"+OK\r\n>2\r\n$10\r\ninvalidate\r\n*1\r\n$1\r\na\r\n"
    assert receive(target.sock, lambda received: len(received) >= len(expected)) == expected
