"""A job wakes its worker once, on one shard and on several (PROTOCOLS 3, "Pops").

A stopped process stands for one that sleeps.
"""
import contextlib
import os
import signal

import pytest

from harness import await_event, process_state
from support.blocking import GROUPS, Scene
from support.processes import stopped
from support.wires import call, pipeline

POPS = ["BLPOP {b} 0", "BLPOP {a} {b} 0", "BLMOVE {b} {a} LEFT LEFT 0"]


@pytest.fixture
def scene(make_cluster):
    """The first two connections of each proxy count as consumers."""
    scene = Scene(make_cluster)
    for wire in scene.near[:2] + scene.far[:2]:
        for _ in range(3):
            assert call(wire, "BLPOP", "nothing", "0.001") is None
    return scene


def freeze_worker(scene):
    pid = scene.cluster.pid("worker", 1)
    os.kill(pid, signal.SIGSTOP)
    await_event("it has stopped", lambda: process_state(pid) == "T")
    return pid


def await_blocked(scene, count):
    await_event("they are blocked", lambda: f"blocked_clients:{count}\r\n".encode() in scene.do("INFO clients")[0])


@pytest.mark.parametrize("pop, push", [("BRPOP {b} 0", "RPUSH {b} job"), ("BZPOPMIN {b} 60", "ZADD {b} 1 job"),
                                       ("BLMOVE {b} {{{b}}}x LEFT LEFT 0", "RPUSH {b} job")])
def test_blocking_on_one_shard_needs_no_worker(scene, pop, push):
    with stopped(scene.cluster, "worker", 1):
        scene.send(scene.near[0], pop)
        await_blocked(scene, 1)
        scene.send(scene.far[2], push, "DEL {b}")
    assert "job" in str(scene.near[0].read())
    assert [scene.far[2].read(), scene.far[2].read()] == [1, 0]


@pytest.mark.parametrize("setup, pop, push, check, taken", [
    ([], "BRPOP {a} {b} 0", ["RPUSH {b} other job"], "LLEN {b}", 1),
    ([], "BZPOPMIN {a} {b} 0", ["MULTI", "ZADD {b} 1 job 2 other", "EXEC"], "ZCARD {b}", 1),
    ([], "BLMOVE {b} {a} LEFT LEFT 0", ["RPUSH {b} job"], "LLEN {a}", 1),
    (GROUPS, "XREADGROUP GROUP g c BLOCK 0 STREAMS {a} {b} > >", ["XADD {b} 1 f job"], "XACK {b} g 1-0", 1)])
def test_the_pop_is_sent_with_the_push(scene, setup, pop, push, check, taken):
    scene.do(*setup)
    scene.send(scene.near[0], pop)
    scene.await_waiters(1 if "MOVE" in pop else 2)
    with contextlib.ExitStack() as until_taken:
        with stopped(scene.cluster, "worker", 0), stopped(scene.cluster, "worker", 1):
            scene.send(scene.near[2], *push)
            call(scene.near[3], "PING")  # the proxy has finished that iteration
            until_taken.enter_context(stopped(scene.cluster, "proxy", 0))
        await_event("the element is taken", lambda: scene.do(check) == [taken])
    assert "job" in str(scene.near[0].read())


@pytest.mark.parametrize("pop", POPS)
@pytest.mark.parametrize("push", [["ZADD {b} 1 x"], ["MULTI", "RPUSH {b} x", "DEL {b}", "SET {b} x", "EXEC"], ["SET {b} x", "RPUSH {b} x"]])
def test_a_push_that_brings_nothing_leaves_the_consumer_blocked(scene, pop, push):
    scene.do("CONFIG RESETSTAT")
    scene.send(scene.near[0], pop)
    await_blocked(scene, 1)
    for lines in (push, ["DEL {b}"], ["RPUSH {b} job"]):
        pipeline(scene.near[2], *scene.words(*lines))
        for _ in lines:
            scene.near[2].read()
    assert "job" in str(scene.near[0].read())
    assert f"cmdstat_{pop.split()[0].lower()}:calls=1,".encode() in scene.do("INFO commandstats")[0]


@pytest.mark.parametrize("pop", POPS)
def test_consumers_are_served_in_order(scene, pop):
    wires = [scene.far[0], scene.near[0], scene.far[1], scene.near[1]]
    for i, wire in enumerate(wires):
        scene.send(wire, pop if i % 2 else POPS[0])
        await_blocked(scene, i + 1)
    for i, wire in enumerate(wires):
        call(scene.near[2], "RPUSH", scene.keys["b"], f"job{i}")
        assert f"job{i}" in str(wire.read())
        scene.do("DEL {a}")


@pytest.mark.parametrize("pop", POPS)
def test_a_worker_dies_with_the_requests_in_its_ring(scene, pop):
    scene.cluster.expect_errors("killed by SIGKILL")
    pid = freeze_worker(scene)
    scene.send(scene.near[0], pop)
    scene.send(scene.near[2], "RPUSH {b} job other")
    os.kill(pid, signal.SIGKILL)
    assert "job" in str(scene.near[0].read())
    assert scene.near[2].read() == 2 and scene.do("LRANGE {b} 0 -1") == [[b"other"]]


def test_a_quiet_pop_keeps_its_place_when_the_worker_dies(scene):
    scene.cluster.expect_errors("killed by SIGKILL")
    scene.send(scene.near[0], POPS[0])
    scene.await_waiters(1)
    pid = freeze_worker(scene)
    scene.send(scene.near[1], POPS[0])
    scene.send(scene.near[2], "RPUSH {b} first second")
    os.kill(pid, signal.SIGKILL)
    assert [wire.read()[1] for wire in scene.near[:2]] == [b"first", b"second"]


def test_the_next_worker_does_not_pop_for_a_consumer_that_has_left(scene):
    scene.cluster.expect_errors("killed by SIGKILL")
    pid = freeze_worker(scene)
    scene.send(scene.far[0], POPS[0])
    await_blocked(scene, 1)
    scene.far[0].sock.close()
    await_blocked(scene, 0)
    scene.send(scene.near[2], "RPUSH {b} job")
    os.kill(pid, signal.SIGKILL)
    assert scene.near[2].read() == 1 and scene.do("LPOP {b}") == [b"job"]
