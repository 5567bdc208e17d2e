#!/usr/bin/python3
"""Times BullMQ without a hash tag, and SCRIPT LOAD of a known script, beside Redis 8.8 and Valkey 9.1. Needs node and npm."""
import argparse
import contextlib
import os
import statistics
import subprocess
import sys
from collections.abc import Callable
from importlib.machinery import SourceFileLoader
from importlib.util import module_from_spec, spec_from_loader
from pathlib import Path
from types import ModuleType
from typing import Any

import shapes

TOP = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(TOP / "tests/process"))

from prerequisites import npm_install  # pylint: disable=wrong-import-position

BULLMQ = "bullmq@5.81.6"
LOAD_MS = 300


def load_bench() -> ModuleType:
    loader = SourceFileLoader("bench", str(TOP / "scripts/bench"))
    spec = spec_from_loader("bench", loader)
    assert spec
    module = module_from_spec(spec)
    loader.exec_module(module)
    return module


def bullmq_seconds(server: Any, jobs: int) -> float:
    server.call("FLUSHALL")
    done = subprocess.run(["node", str(Path(__file__).with_name("job_queue.js")), str(server.port), str(jobs)],
                          env={**os.environ, "JOB_QUEUE_MODULES": f"{npm_install(BULLMQ)}/"},
                          stdout=subprocess.PIPE, check=True, timeout=600)
    return float(done.stdout)


def load_microseconds(bench: ModuleType, server: Any, lines: int) -> float:
    text = lines * b"redis.call('INCR', KEYS[1]) -- 40 bytes\n"
    done = subprocess.run([bench.CLIENT, "--ms", str(LOAD_MS), str(server.port), "1", str(shapes.REQUESTS_MAX), "1", "1"],
                          input=bench.encode([b"SCRIPT", b"LOAD", text]), stdout=subprocess.PIPE, check=True)
    per_second, _, _, errors = done.stdout.split()
    if int(errors):
        sys.exit(f"{server.name}: {int(errors)} error replies to SCRIPT LOAD")
    return 1e6 / float(per_second)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--shards", type=int, default=2)
    parser.add_argument("--proxies", type=int, default=1)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--jobs", type=int, default=3000)
    parser.add_argument("--peers", nargs="*", choices=shapes.PEERS, default=["redis", "valkey"])
    options = parser.parse_args()
    bench = load_bench()
    rows: dict[str, Callable[[Any], float]] = {
        f"BullMQ, {options.jobs:,} jobs, s": lambda server: bullmq_seconds(server, options.jobs),
        "SCRIPT LOAD of 40 bytes, µs": lambda server: load_microseconds(bench, server, 1),
        "SCRIPT LOAD of 20 kB, µs": lambda server: load_microseconds(bench, server, 500)}
    with contextlib.ExitStack() as stack:
        servers = []
        for name in [None, *options.peers]:
            servers.append(shapes.start_peer(bench, name) if name else bench.bulkhead(options))
            stack.callback(servers[-1].stop)
        print("| median time | " + " | ".join(server.name for server in servers) + " |\n|---" + "|---" * len(servers) + "|")
        for title, measure in rows.items():
            rounds = [[measure(server) for server in servers] for _ in range(options.rounds)]
            medians = (f"{statistics.median(times):.2f}" for times in zip(*rounds))
            print(f"| {title} | " + " | ".join(medians) + " |", flush=True)


if __name__ == "__main__":
    main()
