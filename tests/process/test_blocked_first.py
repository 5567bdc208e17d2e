"""A client that is blocked on several shards is served before the commands that follow the push (ADR 105)."""
import itertools
import time

import pytest

from harness import await_event
from support.blocking import TURN_S
from support.processes import stopped
from support.wires import call, connect, pipeline, run

ROUNDS = 5
PUSH_AND_POP = {"list": ("RPUSH {a} v", "LPOP {a}"), "zset": ("ZADD {a} 1 v", "ZMPOP 1 {a} MIN"),
                "stream": ("XADD {a} * f v", "XREADGROUP GROUP g thief STREAMS {a} >")}


class Scene:
    """Connections to two proxies. The keys a and c are on one shard, b is on the other."""

    def __init__(self, make_cluster):
        self.cluster = make_cluster(shards=2, proxies=2)
        self.near, self.far = connect(self.cluster, 5)
        (a, c), (b,) = self.cluster.keys_on(0, 2), self.cluster.keys_on(1, 1)
        self.keys = {"a": a, "b": b, "c": c}
        self.admin = self.far.pop()

    def words(self, *lines):
        return [line.format(**self.keys).split() for line in lines]

    def await_waiters(self, count):
        await_event(f"the shards have {count} waiters",
                    lambda: f"total_waiters:{count}\r\n".encode() in call(self.admin, "INFO", "clients"))

    def block(self, *lines):
        """Blocks a connection of proxy 0 with each command, in order."""
        self.await_waiters(0)
        count = 0
        for wire, line in zip(self.near, lines):
            pipeline(wire, *self.words(line))
            count += 2 if "{b}" in line and not line.startswith(("BLMOVE", "BRPOPLPUSH")) else 1
            self.await_waiters(count)

    def check(self, blocking, act, expected, setup=()):
        """act() returns `expected`, and all are served. Returns their replies. A round in which
        the machine was too slow for a turn does not count."""
        counted = 0
        while counted < ROUNDS:
            run(self.admin, ["FLUSHALL"], *self.words(*setup))
            self.block(*blocking)
            began = time.monotonic()
            result = act()
            if time.monotonic() - began < TURN_S:
                assert result == expected
                counted += 1
            else:
                for wire_id in self.blocked_ids():
                    call(self.admin, "CLIENT", "UNBLOCK", wire_id)
            replies = [wire.read() for wire in self.near[:len(blocking)]]
        return replies

    def blocked_ids(self):
        return [row.split()[0][3:].decode() for row in call(self.admin, "CLIENT", "LIST").splitlines() if b" flags=b " in row]

    def pipelined(self, wire, *lines):
        return lambda: run(wire, *self.words(*lines))[-1]


@pytest.fixture
def scene(make_cluster):
    return Scene(make_cluster)


@pytest.mark.parametrize("kind, blocking", [
    ("list", "BLPOP {b} {a} 0"), ("list", "BLMOVE {a} {b} LEFT LEFT 0"), ("list", "BRPOPLPUSH {a} {b} 0"),
    ("list", "BLMPOP 0 2 {a} {b} LEFT"), ("zset", "BZPOPMIN {a} {b} 0"), ("zset", "BZMPOP 0 2 {a} {b} MIN"),
    ("stream", "XREADGROUP GROUP g c BLOCK 0 STREAMS {a} {b} > >")])
def test_the_next_pop_finds_nothing(scene, kind, blocking):
    push, pop = PUSH_AND_POP[kind]
    setup = ["XGROUP CREATE {a} g $ MKSTREAM", "XGROUP CREATE {b} g $ MKSTREAM"] * (kind == "stream")
    for pusher, popper in itertools.product([scene.near[-1], scene.far[-1]], repeat=2):
        def in_turn(pusher=pusher, popper=popper):
            scene.pipelined(pusher, push)()
            return scene.pipelined(popper, pop)()
        scene.check([blocking], in_turn, None, setup)
        scene.check([blocking], scene.pipelined(pusher, push, pop), None, setup)


def test_other_ways_to_push_and_to_look(scene):
    push = "EVAL return(redis.call('rpush',ARGV[1],'v')) 0 {a}"
    for lines, expected in [
            (["MULTI", "RPUSH {a} v", "SET {b}x 1", "EXEC", "LPOP {a}"], None), ([push, "LPOP {a}"], None),
            (["RPUSH {c} v", "RENAME {c} {a}", "LPOP {a}"], None), (["RPUSH {a} v", "MULTI", "LPOP {a}", "EXEC"], [None]),
            (["RPUSH {a} v", "EVAL return(redis.call('lpop',KEYS[1])) 1 {a}"], None), (["RPUSH {a} v", "BLPOP {a} 0.001"], None),
            (["RPUSH {a} v", "LLEN {a}"], 0), (["RPUSH {a} v", "LPOP {b}"], b"v"), (["RPUSH {a} v", "DEL {a}"], 0),
            (["RPUSH {a} v", "SET {a} x"], "OK"), (["RPUSH {a} v", "GET {a}"], None), (["RPUSH {a} v", "SADD {a} x"], 1),
            (["RPUSH {a} v", "MSET {c} x {a} x"], "OK"), (["RPUSH {a} v", "MULTI", "HLEN {a}", "EXEC"], [0]),
            (["RPUSH {a} v", "WATCH {a}", "LLEN {a}", "MULTI", "EXEC"], []), (["RPUSH {a} v", "FLUSHALL"], "OK")]:
        for wire in scene.near[-1], scene.far[-1]:
            assert scene.check(["BLMOVE {a} {b} LEFT LEFT 0"], scene.pipelined(wire, *lines), expected) == [b"v"]


def test_clients_are_served_in_the_order_of_their_arrival(scene):
    blocking = ["BLPOP {a} {b} 0", "BLPOP {a} 0", "BLPOP {b} {a} 0", "BLPOP {a} {c} 0"]
    for wire in scene.near[-1], scene.far[-1]:
        replies = scene.check(blocking, scene.pipelined(wire, "RPUSH {a} 1 2 3 4 5", "LPOP {a}"), b"5")
        assert [reply[1] for reply in replies] == [b"1", b"2", b"3", b"4"]


def test_an_element_passes_to_the_next_client(scene):
    """The first client is told of two elements, and takes one."""
    blocking = ["BLPOP {a} {b} 0", "BLMOVE {b} {c} LEFT LEFT 0"]
    act = scene.pipelined(scene.far[-1], "MULTI", "RPUSH {a} 1", "RPUSH {b} 2", "EXEC", "LPOP {b}")
    assert scene.check(blocking, act, None) == [[scene.keys["a"].encode(), b"1"], b"2"]


def test_pushes_do_not_wait_for_each_other(scene):
    scene.block("BLPOP {a} {b} 0")
    wire = scene.far[-1]
    wire_id = str(call(wire, "CLIENT", "ID"))
    with stopped(scene.cluster, "worker", 0):
        pipeline(wire, *scene.words("RPUSH {a} 1", "MULTI", "RPUSH {a} 2", "EXEC", "LPUSH {a} 3"))
        await_event("all are sent", lambda: b"cmd=lpush" in call(scene.admin, "CLIENT", "LIST", "ID", wire_id))


def test_a_stopped_proxy_does_not_hold_up_the_key(scene):
    scene.block("BLPOP {a} {b} 0")
    with stopped(scene.cluster, "proxy", 0):
        assert scene.pipelined(scene.far[-1], "RPUSH {a} 1", "LPOP {a}")() == b"1"
    scene.pipelined(scene.far[-1], "RPUSH {a} 2")()
    assert scene.near[0].read()[1] == b"2"
