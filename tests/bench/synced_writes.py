"""Writes with `appendfsync always` beside Redis 8.8 and Valkey 9.1, for scripts/bench."""
import argparse
import contextlib
import statistics
import subprocess
import sys
from types import ModuleType
from typing import Any, NamedTuple

import shapes

SECONDS, WARMUP_SECONDS = 0.6, 0.1
SET = [b"SET", b"key:" + shapes.RANDOM, shapes.VALUE]


class Row(NamedTuple):
    title: str
    command: list[bytes]
    connections: int
    pipeline: int


ROWS = [Row("SET", SET, 1, 1), Row("SET", SET, 8, 1), Row("SET", SET, 50, 1), Row("SET", SET, 50, 16),
        Row("MSET of 10", [b"MSET", *10 * SET[1:]], 50, 1)]


class Result(NamedTuple):
    rps: float
    p50_ms: float
    p99_ms: float


def start_peer(bench: ModuleType, name: str) -> Any:
    server = shapes.start_peer(bench, name, "always")
    # Automatic rewrites would fork in the middle of a measurement.
    server.call("CONFIG", "SET", "auto-aof-rewrite-percentage", "0")
    return server


def measure(bench: ModuleType, server: Any, row: Row, seconds: float) -> Result:
    done = subprocess.run([bench.CLIENT, "--ms", str(int(seconds * 1000)), str(server.port),
                           *map(str, (row.connections, shapes.REQUESTS_MAX, row.pipeline, shapes.KEYS))],
                          input=row.pipeline * bench.encode(row.command), stdout=subprocess.PIPE, check=True)
    batches_per_second, p50, p99, errors = map(float, done.stdout.split())
    if errors:
        sys.exit(f"{server.name}: {errors:.0f} error replies to {row.title}")
    return Result(batches_per_second * row.pipeline, p50, p99)


def print_row(row: Row, rounds: list[list[Result]]) -> None:
    """Each round has the results of Redis, Valkey and Bulkhead."""
    medians = [Result(*map(statistics.median, zip(*results))) for results in zip(*rounds)]
    faster = 0 if medians[0].rps >= medians[1].rps else 1
    ratios = [statistics.median(results[-1][field] / results[faster][field] for results in rounds)
              for field in range(len(Result._fields))]
    cells = [row.title, f"{row.connections} × {row.pipeline}", *(f"{m.rps:,.0f}" for m in medians),
             *(f"{ratio:.2f} ×" for ratio in ratios), " / ".join(f"{m.p99_ms:.2f}" for m in medians)]
    print("| " + " | ".join(cells) + " |", flush=True)


def run(bench: ModuleType, options: argparse.Namespace) -> None:
    with contextlib.ExitStack() as stack:
        servers = []
        for name in ("redis", "valkey", None):
            servers.append(start_peer(bench, name) if name else bench.bulkhead(options, "always"))
            stack.callback(servers[-1].stop)
        print("\n| load | connections × pipeline | Redis 8.8 rps | Valkey 9.1 rps | Bulkhead rps | throughput | p50 | p99 "
              "| p99 of each, ms |\n" + "|---" * 9 + "|")
        for row in ROWS:
            for server in servers:
                measure(bench, server, row, WARMUP_SECONDS)
            print_row(row, [[measure(bench, server, row, options.seconds or SECONDS) for server in servers]
                            for _ in range(options.rounds)])
