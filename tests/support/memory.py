"""Measuring and limiting the memory of a node."""
import contextlib
import re
import threading
from pathlib import Path

import redis

import harness
from harness import await_event
from memory_watch import is_far_below
from support.replies import answer_of

IS_SANITIZED = "asan" in str(harness.BIN)
MIB = 1 << 20
LIMIT = 96 * MIB
KIB_TEXT = "x" * 1000
OOM_NODE = "OOM command not allowed when used memory > 'node-memory'."


def resident(pids):
    """A sanitizer multiplies private memory, so then it is left out."""
    harness.require_real_time("memory")
    field = re.compile(r"^Pss_Shmem: +(\d+)" if IS_SANITIZED else r"^Pss_(?:Anon|Shmem): +(\d+)", re.M)
    return sum(int(kib) << 10 for pid in pids for kib in field.findall(Path(f"/proc/{pid}/smaps_rollup").read_text()))


@contextlib.contextmanager
def staying_below(cluster, limit):
    """Samples the resident memory of all processes."""
    harness.require_real_time("memory")
    pids, peaks, ended = list(cluster.pids().values()), [], threading.Event()

    def sample():
        while not peaks or not ended.wait(0.02):
            if peaks and is_far_below(pids, limit):
                continue
            # The processes are read one by one, so memory that passes from one to another would count twice.
            first, second = ([resident([pid]) for pid in pids] for _ in range(2))
            peaks.append(sum(map(min, first, second)))
    thread = threading.Thread(target=sample)
    thread.start()
    try:
        yield
    finally:
        ended.set()
        thread.join()
    assert max(peaks) <= limit


class Node:
    """A server with 20 MB of keys, and a value of 1 MB under {a}big."""

    def __init__(self, make_cluster, policy="allkeys-lru", shards=2, **settings):
        self.cluster = make_cluster(shards=shards, proxies=1, node_memory=str(LIMIT), maxmemory="0",
                                    maxmemory_policy=policy, **settings)
        self.client = self.cluster.client()
        for batch in range(4):
            self.client.mset({f"k{batch}-{i}": KIB_TEXT * 10 for i in range(500)})
        self.client.set("{a}big", KIB_TEXT * 1000)
        # The buffers that these writes have touched count from the next measurement on, and exceed 3 % of so small a limit.
        await_event("they are measured", lambda: self.used() >= resident(self.cluster.pids().values()))

    def used(self):
        return self.cluster.status()["memory"]["used"]

    def check(self):
        """No process has exceeded the limit by itself, the memory is back, and nothing else has suffered."""
        for role, pid in self.cluster.pids().items():
            peak_kib = harness.status_kib(pid, "VmHWM") - harness.status_kib(pid, "RssFile")  # without its code
            assert peak_kib * 1024 < LIMIT, role
        await_event("the memory is returned", lambda: self.used() < 0.75 * LIMIT, every=0.05)
        await_event("writes work", lambda: answer_of(self.client, "SET", "after", 1) is True)
        assert self.client.info("stats")["evicted_keys"] == 0
        assert all(role["deaths"] == 0 for role in self.cluster.status()["roles"])


def memory(cluster):
    return cluster.status()["memory"]


def set_node_memory(cluster, client, limit):
    """Workers and proxies learn of the limit with the supervisor's next measurement."""
    assert client.config_set("node-memory", str(limit))
    await_event("the limit is published", lambda: memory(cluster)["limit"] == limit, every=0.02)


def fill(client, prefix, count, size=16000):
    """Keys until one is refused; how many were stored, and the error."""
    value = b"v" * size
    for i in range(count):
        try:
            client.set(f"{prefix}:{i}", value)
        except redis.ResponseError as error:
            return i, str(error)
    return count, ""


def measure(node, limit):
    """Sets node-memory, and returns the memory in use as measured after that."""
    node.client().config_set("node-memory", limit)
    await_event("a new measurement", lambda: node.status()["memory"]["limit"] == limit)
    return node.status()["memory"]["used"]
