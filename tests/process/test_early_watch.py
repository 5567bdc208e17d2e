"""A proxy answers the WATCH of a frequent watcher while the shard's worker rests (ADR 13)."""
import select
import signal
import threading
import time

import pytest

from harness import await_event
from support.processes import stopped
from support.wires import call, connect, run

FREQUENT = 16
NODE = {"shards": 1, "proxies": 2, "worker_stall_ms": 60000}


def commit(wire):
    return run(wire, ("MULTI",), ("INCR", "commits"), ("EXEC",))[-1] is not None


def start(make_cluster, **settings):
    """Returns the node, a frequent watcher, and a client of another proxy."""
    node = make_cluster(**NODE | settings)
    (wire,), (other,) = connect(node, 1)
    for _ in range(FREQUENT):
        assert call(wire, "WATCH", "k") == "OK" and commit(wire)
    return node, wire, other


def watch_early(node, wire, meanwhile, before=lambda: None):
    """Calls `meanwhile` after a stopped worker's proxy has answered WATCH. Only a worker that was stopped at rest allows that."""
    (shard,) = node.shards_of("k")
    for _ in range(50):
        before()
        time.sleep(0.003)
        with stopped(node, "worker", shard):
            wire.send("WATCH", "k")
            if select.select([wire.sock], [], [], 0.2)[0]:
                assert wire.read() == "OK"
                return meanwhile()
        assert wire.read() == "OK" and call(wire, "UNWATCH") == "OK"
    raise AssertionError("every WATCH has waited for the worker")


def test_watch_and_read_need_no_worker(make_cluster):
    node, wire, _ = start(make_cluster)
    call(wire, "SET", "k", 1)
    assert watch_early(node, wire, lambda: call(wire, "GET", "k")) == b"1"
    assert b" watch=1 " in call(wire, "CLIENT", "INFO")
    assert commit(wire)


@pytest.mark.parametrize("write", [[("SET", "k", 2)], [("SET", "k", 2), ("DEL", "k")]], ids=["changed", "changed_back"])
def test_a_write_through_another_proxy_aborts(make_cluster, write):
    node, wire, other = start(make_cluster)
    watch_early(node, wire, lambda: ([other.send(*command) for command in write], time.sleep(0.05)))
    assert [other.read() for _ in write] and not commit(wire)


def test_an_expiry_before_the_worker_wakes_aborts(make_cluster):
    """The worker's timer is due when it continues, and would remove the key before the watch exists."""
    node, wire, _ = start(make_cluster)

    def outlive_key():
        is_alive = call(wire, "EXISTS", "k") == 1
        time.sleep(1.2)
        return is_alive

    assert watch_early(node, wire, outlive_key, lambda: call(wire, "SET", "k", 1, "PX", 1000))
    time.sleep(0.1)
    assert not commit(wire)


def test_an_eviction_before_the_worker_wakes_aborts(make_cluster):
    """Another shard fills the node meanwhile, and the watched key is the only one that may be evicted."""
    node, wire, other = start(make_cluster, shards=2, maxmemory="20mb", maxmemory_policy="volatile-lru")
    (shard,) = node.shards_of("k")
    (filler,) = node.keys_on(1 - shard, 1)
    call(wire, "SET", "k", 1, "EX", 1000)
    assert watch_early(node, wire, lambda: call(other, "SETRANGE", filler, 30 << 20, "x")) > 0
    await_event("the key is evicted", lambda: call(other, "EXISTS", "k") == 0)
    call(other, "DEL", filler)
    assert not commit(wire)


def test_a_key_that_had_expired_does_not_abort(make_cluster):
    node, wire, _ = start(make_cluster)
    watch_early(node, wire, lambda: time.sleep(0.2), lambda: call(wire, "SET", "k", 1, "PX", 1))
    assert commit(wire)


def test_a_successor_does_not_take_the_watch(make_cluster):
    node, wire, _ = start(make_cluster)
    node.expect_errors("SIGKILL")
    before = node.slot("worker", 0)
    watch_early(node, wire, lambda: node.kill_slot(before, signal.SIGKILL))
    node.await_successor(before)
    assert not commit(wire)
    assert call(wire, "WATCH", "k") == "OK" and commit(wire)


def test_optimistic_increments_count_once(make_cluster):
    rounds = 150
    node = make_cluster(**NODE)
    wires = sum(connect(node, 2), [])

    def increment(wire, pause):
        done = 0
        while done < rounds:
            call(wire, "WATCH", "k")
            value = int(call(wire, "GET", "k") or 0)
            done += run(wire, ("MULTI",), ("SET", "k", value + 1), ("EXEC",))[-1] is not None
            time.sleep(pause)

    threads = [threading.Thread(target=increment, args=(wire, 0.0003 * (i + 1))) for i, wire in enumerate(wires)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert call(wires[0], "GET", "k") == b"%d" % (rounds * len(wires))
