"""Giving up a value of millions of elements does not hold up other clients of its shard: the worker frees it in
steps between their requests. How much one step frees is counted in tests/unit/test_command_lazyfree; here it is
the whole server, and what a neighbour sees."""
import threading

import pytest

from harness import cpu_seconds, long_or_short
from servers import Node, await_event

ELEMENTS = long_or_short(10_000_000, 100_000)
BATCH = 2000
# Waits are counted in what the worker computes meanwhile, which a busy machine does not change. A step takes half a
# millisecond; an answer that waited for all of the freeing took as much as that did.
# Only the long run's values take longer than the bound to free at once; the short run relies on lazyfreed_objects.
STALL_MAX_S = 0.5
STALL_MAX_PART = 0.5
TYPES = {
    "list": ("RPUSH", lambda i: (b"value:%d" % i,)),
    "set": ("SADD", lambda i: (b"value:%d" % i,)),
    "hash": ("HSET", lambda i: (b"field:%d" % i, b"value")),
    "zset": ("ZADD", lambda i: (b"%d" % i, b"value:%d" % i)),
    "stream": ("XADD", None),
}
ENDS = {"DEL": ("DEL", "big"), "UNLINK": ("UNLINK", "big"), "SET": ("SET", "big", "small"),
        "PEXPIRE": ("PEXPIRE", "big", 1), "FLUSHALL": ("FLUSHALL",)}


@pytest.fixture(scope="module", name="shard")
def one_shard(tmp_path_factory):
    """Everything is on the one shard, so all clients are neighbours. On a busy machine, the long run's COPY can take a minute."""
    made = Node(tmp_path_factory.mktemp("lazyfree"), 1, 2, worker_stall_ms=600000).start()
    yield made
    made.stop()


def fill(wire, kind):
    command, element = TYPES[kind]
    for at in range(0, ELEMENTS, BATCH):
        numbers = range(at, min(at + BATCH, ELEMENTS))
        if element:
            wire(command, "source", *(word for i in numbers for word in element(i)))
        else:
            wire.pipeline([("XADD", "source", f"{i + 1}-1", "f", "value") for i in numbers])


class Neighbour:
    """Asks for a small value all the time and notes how long the longest answer took."""

    def __init__(self, node, worker):
        self.wire, self.worker, self.longest, self.count = node.wire(timeout=600), worker, 0.0, 0
        self.stop, self.failure = threading.Event(), None
        self.thread = threading.Thread(target=self.work)
        self.thread.start()

    def work(self):
        try:
            while not self.stop.is_set():
                begin = cpu_seconds(self.worker)
                self.wire("SETNX", "mine", "x")  # through the worker: a GET would be answered by the proxy
                self.longest = max(self.longest, cpu_seconds(self.worker) - begin)
                self.count += 1
        except Exception as e:  # pylint: disable=broad-except
            self.failure = e

    def end(self):
        self.stop.set()
        self.thread.join()
        assert self.failure is None, self.failure


def count_lazyfreed(node, wire):
    return int(node.info("memory", wire)["lazyfreed_objects"])


def is_freed(node, wire):
    if wire("EXISTS", "big") and wire("TYPE", "big") != "string":
        return False
    return node.info("memory", wire)["lazyfree_pending_objects"] == "0"


@pytest.mark.parametrize("kind", TYPES)
def test_neighbours_are_not_held_up(shard, kind):
    wire, worker = shard.wire(timeout=600), shard.pid("worker", 0)
    fill(wire, kind)
    for name, words in ENDS.items():
        assert wire("COPY", "source", "big", "REPLACE") == 1
        before = count_lazyfreed(shard, wire)
        neighbour = Neighbour(shard, worker)
        begin = cpu_seconds(worker)
        wire(*words)
        replied = cpu_seconds(worker) - begin
        await_event("all is freed", lambda: is_freed(shard, wire), 120)
        freed = cpu_seconds(worker) - begin
        neighbour.end()
        print(f"{kind} {name}: reply after {replied * 1000:.1f} ms, freed after {freed * 1000:.0f} ms, "
              f"neighbour: {neighbour.count} answers, longest {neighbour.longest * 1000:.1f} ms")
        await_event(f"{name} frees the value in steps", lambda old=before: count_lazyfreed(shard, wire) > old)
        assert max(replied, neighbour.longest) < max(STALL_MAX_S, freed * STALL_MAX_PART)
    shard.restore()


def test_what_is_given_up_does_not_pile_up_behind_a_pipeline(start):
    """Each command leaves more than a step frees, and the worker is never idle."""
    node = start("one_shard", appendonly="no")
    wire = node.wire(timeout=120)
    wire("SADD", "s", *(f"member:{i}" for i in range(30_000)))
    one = wire("MEMORY", "USAGE", "s", "SAMPLES", 0)
    before = int(node.info("memory", wire)["used_memory_peak"])
    assert set(wire.pipeline([("COPY", "s", "d", "REPLACE")] * 100)) == {1}
    assert int(node.info("memory", wire)["used_memory_peak"]) - before < 15 * one


def test_keys_expire_while_requests_never_end(start):
    node = start("one_shard", appendonly="no")
    wire = node.wire(timeout=120)
    count = ("EVAL", "return redis.call('dbsize')", 0)
    wire.pipeline([count] * 100)  # its replies are known to be short, so all that follows is sent on at once
    keys = [("SET", i, "v", "PX", 1) for i in range(20)]
    assert wire.pipeline(keys + [("DEBUG", "SLEEP", "0.01")] * 60 + [count])[-1] == 0
