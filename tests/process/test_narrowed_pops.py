"""A pop with keys on several shards needs only the worker that has its element (PROTOCOLS 3, "Pops").

A stopped worker stands for one that sleeps: a command that needs it gets no reply.
"""
import binascii
import os
import select
import signal
import time

import pytest

from harness import await_event, process_state, resp
from support.blocking import GROUPS, TURN_S, Scene
from support.processes import Outage, stopped
from support.wires import allow_early_reply, call, pipeline, run

# The setup, the push, and commands that take its element.
KINDS = {
    "list": ([], "RPUSH {b} job", ["BLPOP {a} {b} 0", "BRPOP {b} {a} 60", "BLMPOP 0 2 {a} {b} LEFT COUNT 2", "LMPOP 2 {a} {b} RIGHT"]),
    "zset": ([], "ZADD {b} 1 job", ["BZPOPMIN {a} {b} 0", "BZPOPMAX {a} {b} 0", "BZMPOP 0 2 {a} {b} MAX", "ZMPOP 2 {a} {b} MIN"]),
    "group": (GROUPS, "XADD {b} * f job", ["XREADGROUP GROUP g c COUNT 1 BLOCK 0 STREAMS {a} {b} > >",
                                           "XREADGROUP GROUP g c NOACK STREAMS {b} {a} > >"]),
}


@pytest.fixture
def scene(make_cluster):
    return Scene(make_cluster)


@pytest.mark.parametrize("kind", KINDS)
def test_only_the_worker_with_the_element_is_needed(scene, kind):
    setup, push, pops = KINDS[kind]
    scene.do(*setup)
    with stopped(scene.cluster, "worker", 0):
        for pop in pops:
            assert "job" in str(scene.do(push, pop)[1]), pop
            scene.send(scene.near[0], pop)
            if pop.startswith("B") or "BLOCK" in pop:
                scene.do(push)
                assert "job" in str(scene.near[0].read()), pop
            else:
                assert scene.near[0].read() is None, pop
    scene.await_waiters(0)


def test_finding_nothing_needs_no_worker(scene):
    scene.do("XADD {{{a}}}s 1 f old", "XADD {{{b}}}s 1 f old")
    with stopped(scene.cluster, "worker", 0):
        with stopped(scene.cluster, "worker", 1):
            assert scene.do("BRPOP {a} {b} 0.001", "BLMOVE {a} {b} LEFT LEFT 0.001", "BRPOPLPUSH {a} {b} 0.001", "RPOPLPUSH {a} {b}",
                            "XREAD STREAMS {{{a}}}s {b} 1-0 0") == [None] * 5
            scene.send(scene.near[0], "XREAD BLOCK 0 STREAMS {{{a}}}s {{{b}}}s $ $")
        scene.do("XADD {{{b}}}s 2 f new")
        assert [entries for _, entries in scene.near[0].read()] == [[[b"2-0", [b"f", b"new"]]]]


def test_an_earlier_key_that_is_filled_meanwhile_comes_first(scene):
    scene.do("RPUSH {b} low")
    with stopped(scene.cluster, "worker", 1):
        scene.send(scene.near[0], "BLPOP {a} {b} 0")
        assert scene.do("RPUSH {a} high", "LLEN {b}") == [1, 1]
    assert scene.near[0].read()[1] == b"high"
    assert scene.do("LLEN {b}") == [1]


@pytest.mark.parametrize("first", [["RPUSH {a} high"], ["MULTI", "RPUSH {a} high", "EXEC"], ["RPUSH {a} high", "MSET {{{a}}}x 1 {{{b}}}x 1"]])
def test_an_earlier_push_of_a_pipeline_comes_first(scene, first):
    with stopped(scene.cluster, "worker", 0):
        pipeline(scene.far[0], *scene.words(*first, "RPUSH {b} low"))
        await_event("the second push shows", lambda: scene.do("LLEN {b}") == [1])
        scene.send(scene.near[0], "BLPOP {a} {b} 0")
        allow_early_reply(scene.near[0])
    assert scene.near[0].read()[1] == b"high"


def neighbour_of_a(scene):
    """A key of the same shard and another partition."""
    def partition(key):
        return binascii.crc_hqx(key.encode(), 0) % 16384 // 64
    return next(key for key in scene.cluster.keys_on(0, 9) if partition(key) != partition(scene.keys["a"]))


@pytest.mark.parametrize("push", ["LPUSH", "RPUSH"])
def test_an_earlier_push_that_serves_a_move_comes_first(scene, push):
    source = neighbour_of_a(scene)
    scene.send(scene.near[1], f"BLMOVE {source} {{a}} LEFT LEFT 0")
    scene.await_waiters(1)
    test_an_earlier_push_of_a_pipeline_comes_first(scene, [f"{push} {source} high"])


def test_a_client_that_has_left_is_not_retried(scene):
    scene.send(scene.near[0], "BLPOP {a} {b} 0")
    scene.await_waiters(2)
    # The pause holds the attempt that the push causes.
    with stopped(scene.cluster, "worker", 1):
        scene.send(scene.near[1], "RPUSH {b} job")
        pipeline(scene.near[2], ["CLIENT", "PAUSE", "600000", "WRITE"])
        await_event("writes are paused", lambda: b"cmd=client|pause" in call(scene.near[3], "CLIENT", "LIST"))
        call(scene.near[3], "CLIENT", "LIST")  # the other proxy answers this after the pause
    assert scene.near[1].read() == 1 and scene.near[2].read() == "OK"
    scene.near[0].sock.close()
    scene.await_waiters(0)
    assert scene.do("CLIENT UNPAUSE", "LPOP {b}") == ["OK", b"job"]


def test_the_next_worker_does_not_pop_for_a_client_that_has_failed(make_cluster, tmp_path):
    outage = Outage(make_cluster, tmp_path, shards=2, shard_timeout_ms=0)
    cluster, client = outage.cluster, outage.cluster.client()
    (queue,), (empty,), sock = cluster.keys_on(0, 1), cluster.keys_on(1, 1), cluster.connect()
    client.rpush(queue, "job")
    pid = cluster.pid("worker", 0)
    os.kill(pid, signal.SIGSTOP)
    await_event("the worker has stopped", lambda: process_state(pid) == "T")
    sock.sendall(resp("BLPOP", empty, queue, "0"))
    await_event("it is queued", lambda: any(c["cmd"] == "blpop" for c in client.client_list()))
    outage.begin(0)
    client.config_set("shard-timeout-ms", 1)
    assert b"job" not in sock.recv(1000)
    outage.end(0)
    await_event("the proxy knows", lambda: cluster.shard_info(0)["state"] == "up")
    assert client.lpop(queue) == "job"


def test_a_deleted_last_entry_costs_few_attempts(scene):
    before = scene.cluster.client().info("bulkhead")["commands_sent_again"]
    scene.do("XADD {a} 1 f v", "XADD {a} 2 f v", "XDEL {a} 2-0")
    assert scene.do("XREAD BLOCK 1 STREAMS {a} {b} 1 0") == [None]
    assert scene.cluster.client().info("bulkhead")["commands_sent_again"] - before < 8


def test_a_queued_write_to_another_key_does_not_matter(scene):
    other = neighbour_of_a(scene)
    scene.send(scene.near[0], "BLPOP {a} {b} 0")
    with stopped(scene.cluster, "worker", 0):
        pipeline(scene.far[0], *scene.words(f"SADD {other} name", "RPUSH {b} job"))
        assert scene.near[0].read()[1] == b"job"


@pytest.mark.parametrize("side", [0, 1])
def test_the_order_of_arrival_holds_while_the_worker_sleeps(scene, side):
    """All requests are in the rings when the worker wakes. It serves the last client itself, if that is its turn."""
    one, other = (scene.near, scene.far) if side else (scene.far, scene.near)
    for several in [[one[0], other[0], one[1]], [one[0]], [one[0], one[1]]] * 3:
        with stopped(scene.cluster, "worker", 1):
            for wire in several:
                scene.send(wire, "BLPOP {a} {b} 0")
            scene.send(other[1], "BLPOP {b} 0")
            scene.send(other[2], "RPUSH {b} job")
            began = time.monotonic()
        waiting = [*several, other[1]]
        while waiting:
            (sock,) = select.select([wire.sock for wire in waiting], [], [], 60)[0]
            wire = next(wire for wire in waiting if wire.sock is sock)
            assert wire is waiting[0] or time.monotonic() - began >= TURN_S  # a slow machine can cost a client its turn
            assert other[2].read() == 1 and wire.read()[1] == b"job"
            waiting.remove(wire)
            pipeline(other[2], *scene.words("RPUSH {b} job"))
        assert other[2].read() == 1 and scene.do("DEL {b}") == [1]


def test_an_entry_wakes_one_consumer_of_each_group(scene):
    def commands():
        return sum(scene.cluster.shard_info(shard)["commands"] for shard in range(2))
    consumers = [scene.cluster.connect() for _ in range(100)]
    scene.do(*GROUPS, "XGROUP CREATE {a} h $", "XGROUP CREATE {b} h $",
             *(f"XREADGROUP GROUP g c{i} STREAMS {{a}} {{b}} > >" for i in range(100)))
    with stopped(scene.cluster, "worker", 0), stopped(scene.cluster, "worker", 1):  # the proxies find each consumer in the arenas
        for i, sock in enumerate(consumers):
            sock.sendall(f"XREADGROUP GROUP g c{i} BLOCK 0 STREAMS {scene.keys['a']} {scene.keys['b']} > >\r\n".encode())
        await_event("all are blocked", lambda: b"blocked_clients:100\r\n" in scene.do("INFO clients")[0])
    scene.send(scene.near[0], "XREADGROUP GROUP h c BLOCK 0 STREAMS {a} {b} > >")
    scene.await_waiters(202)
    before = commands()
    scene.do("XADD {b} * f job")
    assert "job" in str(scene.near[0].read())
    scene.await_waiters(198)
    assert scene.do("XPENDING {b} g")[0][0] == 1
    assert commands() - before < 50


@pytest.mark.parametrize("push", ["PING", "XADD {b} * f job"])
def test_a_consumer_is_seen_in_all_its_streams(scene, push):
    def seen_ms():
        stream = scene.do("XINFO STREAM {a} FULL")[0]
        return stream[-1][0][-1][0][3]
    scene.do(*GROUPS)
    first_ms = seen_ms()
    await_event("it is seen again", lambda: scene.do(push) and run(scene.near[0], *scene.words(GROUPS[2])) and seen_ms() > first_ms)


def test_bad_arguments_get_the_errors_of_one_shard(scene):
    lines = ["BLPOP {a} {b} -1", "BLPOP {a} {b} nan", "BZPOPMIN {a} {b} 1e30", "BLMPOP x 2 {a} {b} LEFT", "BLMPOP 0 2 {a} {b} MIN",
             "ZMPOP 2 {a} {b} LEFT", "LMPOP 2 {a} {b}", "LMPOP 2 {a} {b} LEFT COUNT 0", "LMPOP 2 {a} {b} LEFT COUNT 1 COUNT 1",
             "BLMOVE {a} {b} LEFT UP 0", "BRPOPLPUSH {a} {b} x", "XREAD BLOCK -1 STREAMS {a} {b} 0 0", "XREAD COUNT x STREAMS {a} {b} 0 0",
             "XREAD NOACK STREAMS {a} {b} 0 0", "XREAD GROUP g c STREAMS {a} {b} 0 0", "XREAD STREAMS {a} {b} 0 0 0",
             "XREAD STREAMS {a} {b} 0 >", "XREAD STREAMS {a} {b} 1- 0", "XREAD STREAMS {a} {b} 0 1-*",
             "XREADGROUP COUNT 1 STREAMS {a} {b} > >", "XREADGROUP GROUP g c BLOCK 0 STREAMS {a} {b} > >"]
    for line in lines:
        spread, together = scene.do(line, line.replace("{b}", "{a}"))
        assert spread is not None and str(spread) == str(together), line


def test_a_woken_command_counts_once(scene):
    scene.send(scene.near[0], "BRPOP {a} {b} 0")
    scene.do("RPUSH {b} job")
    scene.near[0].read()
    assert b"cmdstat_brpop:calls=1," in scene.do("INFO commandstats")[0]
