"""The pause of writes after a worker's SIGSEGV: scripts/bench --only crash.

A node has two shards, the default WAL and a fresh checkpoint. Eight clients increment a counter each, once a millisecond. After an
error a client tries the next node. The pause is the longest time that any of them went without a successful write.
"""
import argparse
import contextlib
import itertools
import json
import os
import signal
import subprocess
import sys
import threading
import time
from types import ModuleType
from typing import Any

import redis

import failover
import scaling
from failover import ask, call, connect, wait_for

MEGABYTES = (200, 2000)
VALUE_BYTES, BATCH_KEYS = 100, 20000
CLIENTS = 8
SETTINGS = ["appendonly=yes", "maxmemory=0", "enable-debug-command=yes", "core-dump=no"]


class Writer(threading.Thread):
    def __init__(self, ports: list[int], key: str) -> None:
        super().__init__(daemon=True)
        self.ports, self.key, self.runs = ports, key, True
        self.written_at, self.pause_s, self.count, self.lost = 0.0, 0.0, 0, 0
        self.start()

    def note(self, count: int) -> None:
        now = time.monotonic()
        self.pause_s = max(self.pause_s, now - (self.written_at or now))
        self.lost += max(0, self.count + 1 - count)
        self.written_at, self.count = now, count

    def run(self) -> None:
        ports = itertools.cycle(self.ports)
        while self.runs:
            link = connect(next(ports))
            with contextlib.suppress(redis.RedisError):
                while self.runs:
                    self.note(ask(link, "INCR", self.key))
                    time.sleep(0.001)
            link.disconnect()
            time.sleep(0.002)


def worker(bench: ModuleType, node: Any, shard: int) -> dict[str, Any]:
    status = subprocess.check_output(["src/bulkheadctl", "--dir", node.dir, "status", "--json"], cwd=bench.TOP)
    return next(role for role in json.loads(status)["roles"] if (role["role"], role["slot"]) == ("worker", shard))


def fill(bench: ModuleType, nodes: list[Any], megabytes: float) -> int:
    """Writes to the first node. Returns the number of keys."""
    client = redis.Redis(port=nodes[0].port, single_connection_client=True)
    while client.info("memory")["used_memory_dataset"] < megabytes * 1e6:
        client.execute_command("DEBUG", "POPULATE", BATCH_KEYS, client.incr("batches"), VALUE_BYTES)
        client.wait(len(nodes) - 1, 60000)
    if not failover.control(bench, nodes[0], "checkpoint"):
        sys.exit("bulkheadctl checkpoint has failed")
    return client.dbsize()


def crash(bench: ModuleType, nodes: list[Any], shard: int, start: str) -> str:
    """Crashes a worker of the first node, and writes on until its successor is up. Returns the table's cell."""
    writers = [Writer([node.port for node in nodes], f"counter:{i}") for i in range(CLIENTS)]
    old = worker(bench, nodes[0], shard)
    time.sleep(1)
    os.kill(old["pid"], signal.SIGSEGV)
    wait_for("the shard is back", lambda: (now := worker(bench, nodes[0], shard))["pid"] != old["pid"] and now["state"] == "up")
    back_at = time.monotonic()
    wait_for("all clients write", lambda: all(writer.written_at > back_at + 0.5 for writer in writers))
    for writer in writers:
        writer.runs = False
        writer.join()
    if worker(bench, nodes[0], shard)["start"] != start:
        sys.exit(f"the successor's start was not '{start}'")
    lost = sum(writer.lost for writer in writers)
    return f"{max(writer.pause_s for writer in writers) * 1000:,.0f}" + (f", {lost} writes lost" if lost else "")


def measure_alone(bench: ModuleType, megabytes: float) -> list[str]:
    """Each shard crashes once, because a second crash would delay the restart."""
    node = scaling.start(bench, "src/bulkheadd", scaling.Node(2, 1), *SETTINGS)
    try:
        cells = [f"{fill(bench, [node], megabytes):,}", crash(bench, [node], 0, "cold")]
        call(node.port, "CONFIG", "SET", "worker-crash", "verify")
        return [*cells, crash(bench, [node], 1, "verify")]
    finally:
        node.stop()


def measure_cluster(bench: ModuleType, megabytes: float) -> str:
    with contextlib.ExitStack() as stack:
        nodes = failover.start_members(bench, stack, [[*SETTINGS, "writers=primary"]] * 3)
        wait_for("node 1 is the primary", lambda: failover.control(bench, nodes[0], "cluster", "failover", "--to", "1"))
        fill(bench, nodes, megabytes)
        wait_for("the nodes are healthy", lambda: all(failover.control(bench, node, "health") for node in nodes))
        return crash(bench, nodes, 0, "cold")


def run(bench: ModuleType, options: argparse.Namespace) -> None:
    print("\n| data, MB | keys | `reload`, ms | `verify`, ms | three nodes, ms |\n|---|---|---|---|---|")
    for megabytes in (size * options.scale for size in MEGABYTES):
        cells = [f"{megabytes:,g}", *measure_alone(bench, megabytes), measure_cluster(bench, megabytes)]
        print(f"| {' | '.join(cells)} |", flush=True)
