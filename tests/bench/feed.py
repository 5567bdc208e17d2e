"""Lag, memory and CPU while a Redis replica follows 50,000 writes a second, for scripts/bench."""
import argparse
import socket
import threading
import time
from types import ModuleType
from typing import Any

RATE, PIPELINE, KEYS, SECONDS = 50000, 100, 100000, 15
BURST = 20  # pipelines at once, while the writer is behind its schedule
OK = b"+OK\r\n"


def write(bench: ModuleType, node: Any, pipelines: list[bytes], rate: float, seconds: float) -> None:
    """Keeps a schedule. Each pipeline ends by storing the time at which it was sent."""
    with socket.create_connection(("127.0.0.1", node.port)) as s, s.makefile("rb") as replies:
        begun, sent = time.monotonic(), 0
        while sent < seconds * rate / PIPELINE:
            time.sleep(max(0, begun + sent * PIPELINE / rate - time.monotonic()))
            due = max(1, min(BURST, int((time.monotonic() - begun) * rate / PIPELINE) + 1 - sent))
            stamp = bench.encode([b"SET", b"sent", b"%f" % time.monotonic()])
            s.sendall(b"".join(pipelines[i % len(pipelines)] + stamp for i in range(sent, sent + due)))
            assert replies.read(due * PIPELINE * len(OK)) == due * PIPELINE * OK
            sent += due


def measure(bench: ModuleType, node: Any, replica: Any, rate: float, seconds: float) -> tuple[float, float, int, list[float]]:
    """Returns writes a second, the node's CPU seconds per write, its peak memory, and the sorted ages of the replica's data."""
    pipelines = [b"".join(bench.encode([b"SET", b"key:%d" % key, b"v" * 100]) for key in range(first, first + PIPELINE - 1))
                 for first in range(0, KEYS, PIPELINE)]
    write(bench, node, pipelines, rate, min(seconds, KEYS / rate))
    writer = threading.Thread(target=write, args=(bench, node, pipelines, rate, seconds))
    begun, cpu, memory, ages = time.monotonic(), node.cpu(), 0, []
    writer.start()
    while writer.is_alive():
        memory = max(memory, int(node.call("INFO", "memory").split("node_memory_used:")[1].split()[0]))
        if replica:
            sent = float(replica.call("GET", "sent"))
            ages.append(time.monotonic() - sent)
        writer.join(0.023)
    return seconds * rate / (time.monotonic() - begun), (node.cpu() - cpu) / (seconds * rate), memory, sorted(ages)


def run(bench: ModuleType, options: argparse.Namespace) -> None:
    rate, seconds = RATE * options.scale, options.seconds or SECONDS
    print("\n| WAL | writes/s | lag p50 ms | p99 | max | extra MiB | CPU µs per write | without a replica |\n" + "|---" * 8 + "|")
    for fsync in ("everysec", None):
        node, replica = bench.bulkhead(options, fsync), bench.redis()
        try:
            _, cpu_alone, memory_alone, _ = measure(bench, node, None, rate, seconds)
            replica.call("REPLICAOF", "127.0.0.1", str(node.port))
            assert node.call("WAIT", "1", "50000") == "1"
            reached, cpu, memory, ages = measure(bench, node, replica, rate, seconds)
            assert "sync_full:1\r" in node.call("INFO", "stats")
            lags = " | ".join(f"{ages[int(share * (len(ages) - 1))] * 1e3:.0f}" for share in (0.5, 0.99, 1))
            print(f"| {fsync or 'none'} | {reached:,.0f} | {lags} | {(memory - memory_alone) / 2**20:.1f} | {cpu * 1e6:.2f} "
                  f"| {cpu_alone * 1e6:.2f} |", flush=True)
        finally:
            replica.stop()
            node.stop()
