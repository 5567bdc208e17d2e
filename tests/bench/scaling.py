"""The cost of a request with more shards, proxies and keys, for scripts/bench.

The first table counts user-space instructions with callgrind, so the machine's load hardly matters. One connection to proxy 0
uses keys of shards 0 and 1, and only these three processes run under callgrind. Without a pipeline every request takes a whole
iteration of each event loop, which exposes any loop over all shards or proxies.

The second table spreads 50 connections over the whole node and shows CPU time, which includes wake-ups and cache misses.
"""
import argparse
import contextlib
import itertools
import random
import re
import shlex
import shutil
import socket
import statistics
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator
from pathlib import Path
from types import ModuleType
from typing import Any, NamedTuple

import shapes

REQUESTS, WARMUP_REQUESTS = 1000, 200
KEYS_PER_PREFIX = 100000
VALUE = b"v" * 16
SECONDS = 0.4


class Node(NamedTuple):
    shards: int
    proxies: int
    keys: int = KEYS_PER_PREFIX
    has_wal: bool = True


class Load(NamedTuple):
    title: str
    command: Callable[[bytes, bytes], list[bytes]]  # from a key of shard 0 and one of shard 1
    pipeline: int = 1
    shards: int = 1


NODES = [Node(2, 1), Node(8, 1), Node(32, 1), Node(2, 8), Node(32, 8), Node(2, 1, 10**6, False), Node(2, 1, 10**7, False)]
LOADS = [
    Load("GET", lambda a, _: [b"GET", a]),
    Load("SET", lambda a, _: [b"SET", a, VALUE]),
    Load("SET, P=100", lambda a, _: [b"SET", a, VALUE], pipeline=100),
    Load("EVAL", lambda a, _: [b"EVAL", b"return redis.call('SET', KEYS[1], ARGV[1])", b"1", a, VALUE]),
    Load("MSET on two shards", lambda a, b: [b"MSET", a, VALUE, b, VALUE], shards=2),
]

# Callgrind writes its counts to a new file, and resets them, whenever the marker function is called.
WRAPPER = """#!/bin/sh
[ -e {directory}/{role}"$1".count ] || exec {program} "$@"
exec valgrind -q --tool=callgrind --dump-before={marker} --callgrind-out-file={directory}/{role}"$1".out {program} "$@"
"""
MARKERS = {"proxy": "proxy_lolwut", "worker": "run_dump"}


def key_name(number: int) -> bytes:
    """As populate() names them."""
    return b"k%03d:%d" % divmod(number, KEYS_PER_PREFIX)


def populate(server: Any, keys: int) -> None:
    for prefix in range(keys // KEYS_PER_PREFIX):
        reply = server.call("DEBUG", "POPULATE", str(KEYS_PER_PREFIX), f"k{prefix:03d}", str(len(VALUE)))
        if reply != "OK":
            sys.exit(f"DEBUG POPULATE: {reply}")


def start(bench: ModuleType, program: str, node: Node, *settings: str) -> Any:
    settings += (f"appendonly={'yes' if node.has_wal else 'no'}", "auto-aof-rewrite-percentage=0", "save=")
    return bench.Server("bulkhead", [program, "--port", "{port}", "--dir", "{dir}", "--shards", str(node.shards),
                                     "--proxies", str(node.proxies), *(w for s in settings for w in ("--set", s))])


def install_wrappers(programs: Path, directory: Path) -> None:
    """The supervisor starts the programs that lie beside it."""
    shutil.copy(programs / "bulkheadd", directory)
    for role, marker in MARKERS.items():
        wrapper = directory / f"bulkhead-{role}"
        wrapper.write_text(WRAPPER.format(directory=shlex.quote(str(directory)), role=role, marker=marker,
                                          program=shlex.quote(str(programs / wrapper.name))))
        wrapper.chmod(0o755)
    for program in programs.glob("bulkhead-*"):
        if not (directory / program.name).exists():
            (directory / program.name).symlink_to(program)


class Counter:
    """A connection to proxy 0 of a node that runs under callgrind."""

    def __init__(self, bench: ModuleType, server: Any, node: Node, directory: Path) -> None:
        self.bench, self.server, self.directory, self.marks = bench, server, directory, 0
        rng = random.Random(1)
        self.keys = [list(itertools.islice(self.keys_of(shard, node, rng), REQUESTS)) for shard in (0, 1)]
        while True:
            self.socket = socket.create_connection(("127.0.0.1", server.port))
            self.replies = self.socket.makefile("rb")
            self.socket.sendall(b"CLIENT ID\r\n")
            if int(self.replies.readline()[1:]) % 16 == 0:  # the id's low bits are the proxy's slot
                return
            self.close()

    def keys_of(self, shard: int, node: Node, rng: random.Random) -> Iterator[bytes]:
        while True:
            key = key_name(rng.randrange(node.keys))
            if self.bench.shard_of(key, node.shards) == shard:
                yield key

    def close(self) -> None:
        self.replies.close()
        self.socket.close()

    def send(self, commands: list[list[bytes]], pipeline: int = 1) -> None:
        for first in range(0, len(commands), pipeline):
            batch = commands[first:first + pipeline]
            self.socket.sendall(b"".join(map(self.bench.encode, batch)))
            for _ in batch:
                self.bench.skip_reply(self.server, self.replies)

    def mark(self) -> list[int]:
        """Returns the instructions of the proxy and the two workers since the last mark."""
        self.send([[b"LOLWUT"], [b"DUMP", self.keys[0][0]], [b"DUMP", self.keys[1][0]]])
        self.marks += 1
        dumps = ((self.directory / f"{name}.out.{self.marks}").read_text() for name in ("proxy0", "worker0", "worker1"))
        return [int(re.findall(r"^summary: (\d+)", dump, re.MULTILINE)[0]) for dump in dumps]

    def count(self, load: Load) -> tuple[float, float]:
        """Returns the instructions per request in the proxy, and in the workers."""
        commands = list(map(load.command, *self.keys))
        self.send(commands[:WARMUP_REQUESTS], load.pipeline)
        self.mark()
        self.send(commands, load.pipeline)
        proxy, *workers = self.mark()
        return proxy / REQUESTS, sum(workers[:load.shards]) / REQUESTS


def count_instructions(bench: ModuleType, node: Node) -> list[str]:
    programs = Path(bench.TOP, "src")
    with contextlib.ExitStack() as stack:
        directory = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="bulkhead-bench-")))
        install_wrappers(programs, directory)
        (directory / "proxy0.count").touch()
        # Polling would count idle time, and the sandbox forbids callgrind's system calls.
        server = start(bench, str(directory / "bulkheadd"), node, "enable-debug-command=yes", "spin-usec=0", "sandbox=no")
        stack.callback(server.stop)
        populate(server, node.keys)
        for shard in "01":  # the data stays in shared memory
            (directory / f"worker{shard}.count").touch()
            subprocess.run([programs / "bulkheadctl", "--dir", server.dir, "restart", "worker", shard], check=True,
                           stdout=subprocess.DEVNULL)
        counter = stack.enter_context(contextlib.closing(Counter(bench, server, node, directory)))
        return ["{:,.0f} + {:,.0f}".format(*counter.count(load)) for load in LOADS]


def context_switches(bench: ModuleType, server: Any) -> int:
    tasks = (task for pid in bench.children(server.process.pid) for task in Path(f"/proc/{pid}/task").iterdir())
    return sum(int((task / "schedstat").read_text().split()[2]) for task in tasks)


def measure_cpu(bench: ModuleType, node: Node, options: argparse.Namespace) -> list[str]:
    server = start(bench, "src/bulkheadd", node)
    try:
        bench.fill_strings(server, node.keys)
        cells = []
        for command, pipeline in (([b"GET"], 16), ([b"SET", VALUE], 16), ([b"SET", VALUE], 1)):
            request = pipeline * bench.encode([command[0], b"key:" + shapes.RANDOM, *command[1:]])
            seconds, costs = options.seconds or SECONDS, []
            for _ in range(options.rounds):
                cpu, switches = server.cpu(), context_switches(bench, server)
                done = subprocess.run([bench.CLIENT, "--ms", str(int(seconds * 1000)), str(server.port),
                                       *map(str, (50, shapes.REQUESTS_MAX, pipeline, node.keys))],
                                      input=request, stdout=subprocess.PIPE, check=True)
                requests = float(done.stdout.split()[0]) * pipeline * seconds
                costs.append(((server.cpu() - cpu) / requests * 1e6, (context_switches(bench, server) - switches) / requests))
            cells.append("{:.2f}; {:.3f}".format(*map(statistics.median, zip(*costs))))
        return cells
    finally:
        server.stop()


def print_table(titles: list[str], nodes: list[Node], cells_of: Callable[[Node], list[str]]) -> None:
    print("\n| shards | proxies | keys | WAL | " + " | ".join(titles) + " |\n" + "|---" * (4 + len(titles)) + "|")
    for node in nodes:
        print(f"| {node.shards} | {node.proxies} | {node.keys:,} | {'on' if node.has_wal else 'off'} | "
              + " | ".join(cells_of(node)) + " |", flush=True)


def run(bench: ModuleType, options: argparse.Namespace) -> None:
    if not shutil.which("valgrind"):
        sys.exit("scaling needs valgrind: apt-get install valgrind")
    print("\nInstructions per request, proxy + workers:")
    print_table([load.title for load in LOADS], NODES, lambda node: count_instructions(bench, node))
    print("\nCPU µs; context switches per request, 50 connections:")
    print_table(["GET, P=16", "SET, P=16", "SET, P=1"], NODES, lambda node: measure_cpu(bench, node, options))
