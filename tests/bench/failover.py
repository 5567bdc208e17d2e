"""The pause of writes when the primary changes, and the CPU cost of `writers = primary`, for scripts/bench.

Every system suspects a node after 2 s of silence. The client is the same for all: it appends a number to a list every
millisecond, and asks a surviving node for the primary every 10 ms and after each error. It has no timeouts and no backoff, so
the pause is the servers' share of what an application sees.
"""
import argparse
import contextlib
import itertools
import os
import select
import shutil
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from types import ModuleType
from typing import Any, NamedTuple

import redis

import scaling

REDIS = ".build/redis-8.8/bin/redis-server"
DETECTION_MS = 2000  # Bulkhead's, which is fixed
NAME = "bulkhead"  # of the master
KEY, SLOT = "key", 12539
WRITE_EVERY_S, LOCATE_EVERY_S = 0.001, 0.01
LEAD_S, TAIL_S = 0.3, 0.3  # of writes before the event, and on the new primary
PATIENCE_S = 60
PAUSE_ROUNDS_MAX = 3  # each takes most of a minute
TURNS_PER_ROUND = 4  # of the two modes, for CPU time


class Outcome(NamedTuple):
    pause_ms: float
    lost: int


def connect(port: int) -> redis.Connection:
    return redis.Connection("127.0.0.1", port, socket_timeout=PATIENCE_S, decode_responses=True)


def ask(link: redis.Connection, *words: Any) -> Any:
    link.send_command(*words)
    return link.read_response()


def call(port: int, *words: Any) -> Any:
    link = connect(port)
    try:
        return ask(link, *words)
    finally:
        link.disconnect()


def wait_for(what: str, is_done: Callable[[], Any]) -> None:
    deadline = time.monotonic() + PATIENCE_S
    while time.monotonic() < deadline:
        with contextlib.suppress(redis.RedisError):
            if is_done():
                return
        time.sleep(0.05)
    sys.exit(f"timed out waiting until {what}")


def control(bench: ModuleType, node: Any, *words: str) -> bool:
    command = ["src/bulkheadctl", "--dir", node.dir, *words]
    return subprocess.run(command, cwd=bench.TOP, capture_output=True, check=False).returncode == 0


def start_members(bench: ModuleType, stack: contextlib.ExitStack, settings: list[list[str]], first_program: str = "src/bulkheadd") -> list[Any]:
    """Starts a node for each list of settings."""
    ports, nodes = [bench.free_port() for _ in settings], []
    for i, own in enumerate(settings):
        nodes.append(scaling.start(bench, first_program if i == 0 else "src/bulkheadd", scaling.Node(2, 1), *own, f"node-id={i + 1}",
                                   f"peer-port={ports[i]}", "cluster-secret=a secret for benchmarks", "shutdown-timeout=0",
                                   "peers=" + " ".join(f"127.0.0.1:{port}" for port in ports)))
        stack.callback(nodes[-1].stop)
    for node in nodes:
        node.wait()
    return nodes


# ---- the systems ----

class System:
    """Servers on loopback. A host is the servers that fail together."""

    title: str
    is_cluster = False

    def __init__(self, bench: ModuleType, stack: contextlib.ExitStack) -> None:
        self.bench, self.stack = bench, stack
        self.hosts: dict[int, list[Any]] = {}  # by the port of their data
        self.locators: dict[int, int] = {}  # the port on which each host tells who is primary
        self.start()

    def start(self) -> None:
        raise NotImplementedError

    def await_ready(self) -> None:
        raise NotImplementedError

    def hand_over(self, primary: int) -> None:
        call(self.locators[primary], "SENTINEL", "FAILOVER", NAME)

    def locate(self, link: redis.Connection) -> int | None:
        with contextlib.suppress(redis.ResponseError, redis.ConnectionError):  # a node that knows no master closes
            if self.is_cluster:
                return next((row[2][1] for row in ask(link, "CLUSTER", "SLOTS") if row[0] <= SLOT <= row[1]), None)
            address = ask(link, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", NAME)
            return int(address[1]) if address else None
        return None

    def primary(self) -> int | None:
        """As all hosts name it."""
        named = set()
        for port in self.locators.values():
            link = connect(port)
            named.add(self.locate(link))
            link.disconnect()
        return named.pop() if len(named) == 1 else None

    def await_replicas(self, count: int) -> None:
        def is_replicated() -> bool:
            link = connect(self.primary() or 0)
            return bool(ask(link, "RPUSH", KEY, -1) and ask(link, "WAIT", count, 1000) == count)
        wait_for(f"{self.title} replicates", is_replicated)

    def signal_host(self, port: int, number: int) -> None:
        pids = [pid for server in self.hosts[port] for pid in self.bench.children(server.process.pid)]
        for pid in pids:
            os.kill(pid, signal.SIGSTOP)  # or a supervisor would restart its children
        self.stack.callback(self.kill, pids)
        if number == signal.SIGKILL:
            self.kill(pids)

    @staticmethod
    def kill(pids: list[int]) -> None:
        while pids:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pids.pop(), signal.SIGKILL)

    def start_redis(self, *options: Any) -> Any:
        server = self.bench.Server("redis", [REDIS, *map(str, options), "--bind", "127.0.0.1", "--port", "{port}", "--dir", "{dir}"])
        self.stack.callback(server.stop)
        return server

    def start_redis_data(self, *options: Any) -> Any:
        return self.start_redis("--save", "", "--appendonly", "yes", "--repl-diskless-sync-delay", 0, "--shutdown-timeout", 0, *options)


class Bulkhead(System):
    title, consistency = "Bulkhead", "eventual"

    def start(self) -> None:
        ports = [self.bench.free_port() for _ in range(3)]
        settings = [["writers=primary", *(["cluster-enabled=yes"] if self.is_cluster else [f"consistency={self.consistency}", f"sentinel-port={port}"])]
                    for port in ports]
        for node, port in zip(start_members(self.bench, self.stack, settings), ports):
            self.hosts[node.port] = [node]
            self.locators[node.port] = node.port if self.is_cluster else port

    def await_ready(self) -> None:
        self.await_replicas(2)
        wait_for("the nodes are healthy", lambda: all(control(self.bench, node, "health") for (node,) in self.hosts.values()))
        if self.is_cluster:
            wait_for("all nodes have slots", lambda: all(len({row[2][1] for row in call(port, "CLUSTER", "SLOTS")}) == 3 for port in self.hosts))


class BulkheadCluster(Bulkhead):
    title, is_cluster = "Bulkhead in cluster mode", True

    def hand_over(self, primary: int) -> None:
        if not control(self.bench, self.hosts[primary][0], "cluster", "failover"):
            sys.exit("bulkheadctl cluster failover has failed")


class RedisSentinel(System):
    title = "Redis 8.8 with Sentinel"

    def start(self) -> None:
        master = self.start_redis_data()
        for server in [master] + [self.start_redis_data("--replicaof", "127.0.0.1", master.port) for _ in range(2)]:
            self.hosts[server.port] = [server]
        wait_for("the replicas are connected", lambda: len(call(master.port, "ROLE")[2]) == 2)  # or Sentinel finds them after 10 s
        for port, host in self.hosts.items():
            file = Path(host[0].dir, "sentinel.conf")
            file.write_text(f"sentinel monitor {NAME} 127.0.0.1 {master.port} 2\n"
                            f"sentinel down-after-milliseconds {NAME} {DETECTION_MS}\n"
                            f"sentinel failover-timeout {NAME} {2 * DETECTION_MS}\n")
            host.append(self.start_redis(file, "--sentinel"))
            self.locators[port] = host[1].port

    def await_ready(self) -> None:
        def knows_all(port: int) -> bool:
            rows = [dict(zip(row[::2], row[1::2])) for kind in ("REPLICAS", "SENTINELS") for row in call(port, "SENTINEL", kind, NAME)]
            return sorted(row["flags"] for row in rows) == ["sentinel"] * 2 + ["slave"] * 2
        self.await_replicas(2)
        wait_for("the Sentinels know each other", lambda: all(map(knows_all, self.locators.values())))


class RedisCluster(System):
    """Three masters. Only the one with the key has replicas."""

    title, is_cluster = "Redis 8.8 Cluster", True

    def start(self) -> None:
        buses = [self.bench.free_port() for _ in range(5)]
        servers = [self.start_redis_data("--cluster-enabled", "yes", "--cluster-port", bus, "--cluster-node-timeout", DETECTION_MS) for bus in buses]
        self.hosts = {server.port: [server] for server in servers}
        self.locators = {port: port for port in self.hosts}
        for i, (server, slots) in enumerate(zip(servers, ((0, 5460), (5461, 10922), (10923, 16383)))):
            call(server.port, "CLUSTER", "ADDSLOTSRANGE", *slots)
            call(server.port, "CLUSTER", "SET-CONFIG-EPOCH", i + 1)
        for (a, _), (b, bus) in itertools.combinations(zip(servers, buses), 2):
            call(a.port, "CLUSTER", "MEET", "127.0.0.1", b.port, bus)
        self.master, *self.replicas = (server.port for server in servers[2:])

    def await_ready(self) -> None:
        name = call(self.master, "CLUSTER", "MYID")
        for port in self.replicas:
            wait_for("a replica knows its master", lambda: call(port, "CLUSTER", "REPLICATE", name))
        self.await_replicas(2)
        wait_for("all nodes know the replicas", lambda: all(
            len(call(port, "CLUSTER", "REPLICAS", name)) == 2 and "cluster_state:ok" in call(port, "CLUSTER", "INFO") for port in self.hosts))

    def hand_over(self, primary: int) -> None:
        call(self.replicas[0], "CLUSTER", "FAILOVER")


SYSTEMS = [Bulkhead, RedisSentinel, BulkheadCluster, RedisCluster]
EVENTS: dict[str, Callable[[System, int], None]] = {
    "handover": lambda system, primary: system.hand_over(primary),
    "kill -9": lambda system, primary: system.signal_host(primary, signal.SIGKILL),
    "silence": lambda system, primary: system.signal_host(primary, signal.SIGSTOP),
}


# ---- the pause ----

class Writer:
    def __init__(self, system: System, primary: int) -> None:
        self.system, self.link, self.located_at = system, connect(primary), 0.0
        self.locator = connect(next(locator for port, locator in system.locators.items() if port != primary))

    def has_moved(self, every_s: float = LOCATE_EVERY_S) -> bool:
        if time.monotonic() - self.located_at < every_s:
            return False
        port, self.located_at = self.system.locate(self.locator), time.monotonic()
        if port in (None, self.link.port):
            return False
        self.link.disconnect()
        self.link = connect(port)
        return True

    def write(self, number: int) -> bool:
        """Returns whether it was acknowledged."""
        self.has_moved()
        try:
            self.link.send_command("RPUSH", KEY, number)
            while not select.select([self.link._sock], [], [], LOCATE_EVERY_S)[0]:
                if self.has_moved():
                    return False
            return bool(self.link.read_response())
        except redis.RedisError:
            self.has_moved(0)
            return False


def measure_pause(system: System, event: str) -> Outcome:
    old = system.primary() or sys.exit(f"{system.title} has no primary")
    writer, acknowledged = Writer(system, old), {}
    began, ends, cause = time.monotonic(), None, None
    with ThreadPoolExecutor(1) as background:
        for number in itertools.count():
            if writer.write(number):
                acknowledged[number] = time.monotonic()
                ends = ends or (time.monotonic() + TAIL_S if writer.link.port != old else None)
            now = time.monotonic()
            if cause is None and now > began + LEAD_S:
                cause = background.submit(EVENTS[event], system, old)
            if now > (ends or began + PATIENCE_S):
                break
            time.sleep(WRITE_EVERY_S)
    if cause is None or cause.result() or ends is None:
        sys.exit(f"{system.title}: no new primary after the {event}")
    lost = acknowledged.keys() - map(int, ask(writer.link, "LRANGE", KEY, 0, -1))
    return Outcome(1000 * max(b - a for a, b in itertools.pairwise(acknowledged.values())), len(lost))


def measure_event(bench: ModuleType, event: str, kinds: Sequence[type[System]]) -> list[Outcome]:
    """On new servers. After a failure they mostly wait for timers, so all systems take it at once."""
    with contextlib.ExitStack() as stack:
        systems = [kind(bench, stack) for kind in kinds]
        for system in systems:
            system.await_ready()
        with ThreadPoolExecutor(1 if event == "handover" else len(systems)) as threads:
            return list(threads.map(measure_pause, systems, itertools.repeat(event)))


def print_pauses(bench: ModuleType, rounds: int, kinds: Sequence[type[System]]) -> None:
    print("\n| pause of writes, ms (longest); acknowledged writes lost |", *(f"{kind.title} |" for kind in kinds))
    print("|---" * (len(kinds) + 1) + "|", flush=True)
    for event in EVENTS:
        cells = []
        for outcomes in zip(*(measure_event(bench, event, kinds) for _ in range(rounds))):
            pauses, lost = zip(*outcomes)
            cells.append(f"{statistics.median(pauses):,.0f} ({max(pauses):,.0f}); {statistics.median(lost):,.0f} |")
        print(f"| {event} |", *cells, flush=True)


# ---- the cost ----

@contextlib.contextmanager
def led_by_first(bench: ModuleType, writers: str, *settings: str, program: str = "src/bulkheadd") -> Iterator[list[Any]]:
    with contextlib.ExitStack() as stack:
        nodes = start_members(bench, stack, [[f"writers={writers}", *settings]] * 3, program)
        if writers == "primary":
            wait_for("node 1 is the primary", lambda: control(bench, nodes[0], "cluster", "failover", "--to", "1"))
        await_peers(nodes[0])
        yield nodes


def await_peers(node: Any) -> None:
    link = connect(node.port)
    wait_for("the peers have all writes", lambda: ask(link, "SET", "mark", 1) and ask(link, "WAIT", 2, 1000) == 2)
    link.disconnect()


def cpu_us(bench: ModuleType, nodes: list[Any]) -> float:
    pids = (pid for node in nodes for pid in bench.children(node.process.pid))
    return sum(int((task / "schedstat").read_text().split()[0]) for pid in pids for task in Path(f"/proc/{pid}/task").iterdir()) / 1000


def cpu_per_request(bench: ModuleType, nodes: list[Any], command: str, depth: int) -> float:
    batches, before = 15000 if depth == 1 else 5000, cpu_us(bench, nodes)
    bench.figures_of(bench.start_client(nodes[0], 50, [dict(bench.TESTS)[command]] * depth, batches, depth), nodes[0], 0, 1)
    await_peers(nodes[0])
    return (cpu_us(bench, nodes) - before) / batches / depth


def print_cpu_time(bench: ModuleType, rounds: int) -> None:
    print("\n| CPU of three nodes per request, µs | `any` | `primary` | ratio |\n|---|---|---|---|")
    with led_by_first(bench, "any") as every, led_by_first(bench, "primary") as one:
        for nodes in (every, one) * 8:  # touches all pages of the buffers and the backlog
            cpu_per_request(bench, nodes, "SET", 16)
        for command, depth in (("GET", 16), ("SET", 1), ("SET", 16)):
            pairs = [[cpu_per_request(bench, nodes, command, depth) for nodes in (every, one)] for _ in range(TURNS_PER_ROUND * rounds)]
            columns = zip(*([a, b, b / a] for a, b in pairs))
            print(f"| {command}, P={depth} |", *(f"{statistics.median(column):.2f} |" for column in columns), flush=True)


def count_instructions(bench: ModuleType, writers: str) -> list[float]:
    """Per request of each of scaling.LOADS, in the proxy and the workers of the node that takes them."""
    with tempfile.TemporaryDirectory(prefix="bulkhead-bench-") as name:
        directory, node = Path(name), scaling.Node(2, 1, scaling.REQUESTS)
        scaling.install_wrappers(Path(bench.TOP, "src"), directory)
        for process in ("proxy0", "worker0", "worker1"):
            (directory / f"{process}.count").touch()
        with led_by_first(bench, writers, "spin-usec=0", "sandbox=no", program=str(directory / "bulkheadd")) as nodes, \
                contextlib.closing(scaling.Counter(bench, nodes[0], node, directory)) as counter:
            counter.send([[b"SET", key, scaling.VALUE] for keys in counter.keys for key in keys], 100)
            return [min(sum(counter.count(load)) for _ in range(3)) for load in scaling.LOADS]


def print_instructions(bench: ModuleType) -> None:
    if not shutil.which("valgrind"):
        print("\nInstructions are not counted: valgrind is missing.")
        return
    print("\n| instructions per request | `any` | `primary` | ratio |\n|---|---|---|---|")
    for load, every, one in zip(scaling.LOADS, count_instructions(bench, "any"), count_instructions(bench, "primary")):
        print(f"| {load.title} | {every:,.0f} | {one:,.0f} | {one / every:.3f} |")


def run(bench: ModuleType, options: argparse.Namespace) -> None:
    subprocess.run(["scripts/newer-redis", "8.8.0"], check=True, cwd=bench.TOP)
    print_pauses(bench, min(options.rounds, PAUSE_ROUNDS_MAX), SYSTEMS)
    print_cpu_time(bench, options.rounds)
    print_instructions(bench)
