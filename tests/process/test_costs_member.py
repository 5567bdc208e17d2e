"""Wake-ups of a primary and its replicas. Load on the machine can only lower these counts, or delay the state that they are awaited in."""
import time

import pytest

from harness import await_event
from support.failover import primary_of
from support.wakeups import wakeups, write_steadily

pytestmark = pytest.mark.real_time("cpu")


def rates(nodes, role, action):
    """The most wake-ups per second that a main thread of the role has on any of the nodes."""
    pids = [node.pid(role) for node in nodes]
    began, before = time.monotonic(), [wakeups(pid, threads=pid) for pid in pids]
    action()
    return max(wakeups(pid, threads=pid) - count for pid, count in zip(pids, before)) / (time.monotonic() - began)


def test_idle_members_wake_their_workers_seven_times_a_second(make_mesh):
    mesh = make_mesh([1, 1, 1], writers="primary")
    primary = primary_of(mesh)
    await_event("the workers rarely wake", lambda: rates(mesh, "worker", lambda: time.sleep(1)) < 10)
    with primary.redis.pipeline(transaction=False) as pipe:
        assert pipe.set("key", "value").wait(2, 0).execute() == [True, 2]


def test_a_replica_without_clients_wakes_its_worker_once_per_tick(make_mesh):
    mesh = make_mesh([1, 1], writers="primary")
    primary = primary_of(mesh)
    replica, = (node for node in mesh if node is not primary)
    await_event("it wakes every 50 ms", lambda: rates([replica], "worker", lambda: write_steadily(primary.redis, 300)) < 27)
    with primary.redis.pipeline(transaction=False) as pipe:
        assert pipe.set("key", "last").wait(1, 0).execute() == [True, 1]
    assert replica.redis.get("key") == "last"
