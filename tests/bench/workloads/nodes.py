"""The servers under test, and what the kernel counts for them."""
import argparse
import contextlib
import os
import re
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path
from types import ModuleType
from typing import Any, NamedTuple

import failover
import scaling
import shapes
from workloads import drivers, traffic

CPU_COUNT_LIBRARY = "tests/process/cpu_count.so"


class Setup(NamedTuple):
    title: str
    hosts: int  # with three, the first is the primary
    peer: str = ""  # one of shapes.PRODUCTS, or else it is Bulkhead:
    programs: str = ""
    shards: int = 0
    proxies: int = 0
    settings: tuple[str, ...] = ()


def defaults_for(bench: ModuleType, programs: str, cpus: str) -> tuple[str, str]:
    """The shards and proxies that these programs choose for a new directory."""
    environment = {**os.environ, "LD_PRELOAD": f"{bench.TOP}/.build/default/{CPU_COUNT_LIBRARY}", "BULKHEAD_CPUS": cpus}
    with tempfile.TemporaryDirectory(prefix="bulkhead-bench-") as directory:
        done = subprocess.run([f"{programs}/bulkheadd", "--check", "--dir", directory, "--port", str(bench.free_port())],
                              env=environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
    match = re.search(r"(\d+) shards?, (\d+) prox", done.stdout) or sys.exit(f"bulkheadd --check: {done.stdout}")
    return match[1], match[2]


def parse(bench: ModuleType, options: argparse.Namespace, text: str) -> Setup:
    match = re.fullmatch(r"(3x)?(?:(redis|valkey)|(?:([1-9]\d*)cpus|(\d+)\+(\d+))(?:@(.+))?)", text)
    if not match:
        sys.exit(f"--nodes: {text!r} is not like redis, valkey, 8cpus, 4+2, 3xredis or 3x8cpus@DIR")
    replicated, peer, cpus, shards, proxies, directory = match.groups()
    hosts = 3 if replicated else 1
    if peer:
        return Setup(shapes.PEERS[peer], hosts, peer)
    programs = os.path.abspath(directory or options.programs or f"{bench.TOP}/src")
    if not os.access(f"{programs}/bulkheadd", os.X_OK):
        sys.exit(f"there is no bulkheadd in {programs}")
    if cpus:
        shards, proxies = defaults_for(bench, programs, cpus)
    title = (f"{cpus} CPUs: " if cpus else "") + f"{shards} + {proxies}" + (f" in {directory}" if directory else "")
    return Setup(title, hosts, "", programs, int(shards), int(proxies), tuple(options.set))


def start_peers(bench: ModuleType, setup: Setup, stack: contextlib.ExitStack) -> list[Any]:
    servers = []
    for _ in range(setup.hosts):
        servers.append(shapes.start_peer(bench, setup.peer, "everysec"))
        stack.callback(servers[-1].stop)
        failover.call(servers[-1].port, "CONFIG", "SET", "auto-aof-rewrite-percentage", 0, "repl-diskless-sync-delay", 0, "shutdown-timeout", 0)
    for replica in servers[1:]:
        failover.call(replica.port, "REPLICAOF", "127.0.0.1", servers[0].port)
    return servers


def start_bulkhead(bench: ModuleType, setup: Setup, stack: contextlib.ExitStack) -> list[Any]:
    ports, servers = [bench.free_port() for _ in range(setup.hosts)], []
    for node_id, port in enumerate(ports, 1):
        member = ["writers=primary", f"node-id={node_id}", f"peer-port={port}", "cluster-secret=a secret for benchmarks", "shutdown-timeout=0",
                  "peers=" + " ".join(f"127.0.0.1:{peer}" for peer in ports)] if setup.hosts > 1 else []
        servers.append(scaling.start(bench, f"{setup.programs}/bulkheadd", scaling.Node(setup.shards, setup.proxies), *member, *setup.settings))
        stack.callback(servers[-1].stop)
    for server in servers:
        server.wait()
    if setup.hosts > 1:
        command = [f"{setup.programs}/bulkheadctl", "--dir", servers[0].dir, "cluster", "failover", "--to", "1"]
        failover.wait_for("node 1 is the primary", lambda: subprocess.run(command, capture_output=True, check=False).returncode == 0)
    return servers


def await_replicas(servers: list[Any]) -> None:
    if len(servers) > 1:
        failover.await_peers(servers[0])


def await_compression(server: Any) -> None:
    """A shard trains its first dictionary 10 s after it got the dataset. That happens once, but would double the CPU time of a short round."""
    if failover.call(server.port, "CONFIG", "GET", "compression") == ["compression", "yes"]:
        failover.wait_for("the dataset is compressed",
                          lambda: f"compressed_values:{len(traffic.dataset())}\r" in failover.call(server.port, "INFO", "everything"))


@contextlib.contextmanager
def running(bench: ModuleType, setup: Setup) -> Iterator[list[Any]]:
    """Yields its servers, which hold the dataset."""
    with contextlib.ExitStack() as stack:
        servers = (start_peers if setup.peer else start_bulkhead)(bench, setup, stack)
        await_replicas(servers)
        bench.pipeline_all(servers[0], map(drivers.words_of, traffic.dataset()))
        await_replicas(servers)
        yield servers


def processes(bench: ModuleType, servers: list[Any]) -> list[Path]:
    return [Path(f"/proc/{pid}") for server in servers for pid in bench.children(server.process.pid)]


class Meter:
    """Counts from its creation, over all threads of the servers."""

    def __init__(self, bench: ModuleType, servers: list[Any]) -> None:
        self.bench, self.servers = bench, servers
        self.before = self.totals()

    def totals(self) -> tuple[int, int]:
        rows = [path.read_text().split() for process in processes(self.bench, self.servers) for path in process.glob("task/*/schedstat")]
        return sum(int(row[0]) for row in rows), sum(int(row[2]) for row in rows)

    def per(self, units: float) -> tuple[float, float]:
        """Microseconds of CPU, and how often a thread got a CPU."""
        cpu_ns, wakeups = (now - before for now, before in zip(self.totals(), self.before))
        return cpu_ns / 1000 / units, wakeups / units


def memory_mb(bench: ModuleType, servers: list[Any]) -> float:
    """PSS and page tables."""
    lines = (line for process in processes(bench, servers) for name in ("smaps_rollup", "status") for line in (process / name).read_text().splitlines())
    return sum(int(line.split()[1]) for line in lines if line.startswith(("Pss:", "VmPTE:"))) / 1024
