"""`consistency = strong` beside Valkey 9.1 with two replicas and WAIT 1, and etcd, for scripts/bench.

Each system has three nodes on loopback, and all clients use its primary. Like Bulkhead, etcd syncs every write.
Its load is gRPC from h2load: one key, and as many streams per connection as the others have pipelined.
"""
import argparse
import contextlib
import json
import re
import shutil
import statistics
import struct
import subprocess
import sys
import tempfile
import time
import urllib.request
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from types import ModuleType
from typing import Any, NamedTuple

import failover
import redis
import replication
import shapes

SECONDS, WARMUP_SECONDS = 1.0, 0.2
SHAPES = [(1, 1), (50, 1), (50, 16)]  # connections, and requests in a pipeline
SET, GET, WAIT = shapes.LOADS["set"].command, shapes.LOADS["get"].command, [b"WAIT", b"1", b"0"]
ETCD_KEY = b"key:000000000000"
KINDS = [("GET", "a"), ("INCR", "a"), ("MSET", "a", 1, "b", 1), ("EVAL", "return redis.call('INCR', KEYS[1])", 1, "b"),
         ("BLPOP", "empty", 0.2), ("PUBLISH", "channel", 1), ("DBSIZE",)]
REFUSALS = 5  # after which a client of each kind stops


class Result(NamedTuple):
    rps: float
    ms: float  # from sending a pipeline to its last reply: the median, or for etcd the mean


Load = Callable[[int, int, float], Result]  # of a shape and seconds


def resp_load(bench: ModuleType, server: Any, each: list[list[bytes]], last: tuple[list[bytes], ...] = ()) -> Load:
    """A request is the commands in `each`. Those in `last` end every pipeline."""
    def measure(connections: int, depth: int, seconds: float) -> Result:
        commands = [*depth * each, *last]
        done = subprocess.run([bench.CLIENT, "--ms", str(int(seconds * 1000)),
                               *map(str, (server.port, connections, shapes.REQUESTS_MAX, len(commands), shapes.KEYS))],
                              input=b"".join(map(bench.encode, commands)), stdout=subprocess.PIPE, check=True)
        pipelines_per_second, p50, _, errors = map(float, done.stdout.split())
        if errors:
            sys.exit(f"{server.name}: {errors:.0f} error replies")
        return Result(pipelines_per_second * depth, p50)
    return measure


class Etcd:
    def __init__(self, bench: ModuleType, stack: contextlib.ExitStack) -> None:
        self.directory = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="bulkhead-bench-")))
        clients, peers = ([f"http://127.0.0.1:{bench.free_port()}" for _ in range(3)] for _ in range(2))
        for i, (client, peer) in enumerate(zip(clients, peers)):
            process = stack.enter_context(subprocess.Popen([
                "etcd", "--name", f"n{i}", "--data-dir", self.directory / f"n{i}", "--listen-client-urls", client,
                "--advertise-client-urls", client, "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer,
                "--initial-cluster", ",".join(f"n{j}={url}" for j, url in enumerate(peers))], stderr=subprocess.DEVNULL))
            stack.callback(process.kill)
        self.urls = clients
        failover.wait_for("etcd has a leader", self.leader)

    @staticmethod
    def status(url: str) -> Any:
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"{url}/v3/maintenance/status", b"{}", 60) as reply:
            return json.load(reply)

    def leader(self) -> str | None:
        with contextlib.suppress(OSError):
            for url in self.urls:
                status = self.status(url)
                if status.get("leader") == status["header"]["member_id"]:
                    return url
        return None

    def load(self, method: str, *fields: bytes) -> Load:
        """The fields are the first of the request's protobuf message, and have less than 128 bytes."""
        message = b"".join(bytes([number << 3 | 2, len(field)]) + field for number, field in enumerate(fields, 1))
        (self.directory / method).write_bytes(struct.pack(">BI", 0, len(message)) + message)

        def measure(connections: int, depth: int, seconds: float) -> Result:
            url = self.leader() or sys.exit("etcd has no leader")
            before = int(self.status(url)["header"]["revision"])
            text = subprocess.run(["h2load", "-c", str(connections), "-m", str(depth), "-D", f"{int(seconds * 1000)}ms", "-d", self.directory / method,
                                   "-H", "content-type: application/grpc", "-H", "te: trailers", f"{url}/etcdserverpb.KV/{method}"],
                                  stdout=subprocess.PIPE, text=True, check=True).stdout
            done = int(re.findall(r"(\d+) succeeded", text)[0])
            if method == "Put" and int(self.status(url)["header"]["revision"]) - before < done:  # h2load does not read gRPC's status
                sys.exit(f"etcd has refused writes:\n{text}")
            return Result(done / seconds, 1000 * seconds * connections * depth / max(done, 1))
        return measure


def measure_in_turn(options: argparse.Namespace, loads: dict[str, Load], shape: tuple[int, int]) -> dict[str, list[Result]]:
    for load in loads.values():
        load(*shape, WARMUP_SECONDS)
    rounds = [[load(*shape, options.seconds or SECONDS) for load in loads.values()] for _ in range(options.rounds)]
    return dict(zip(loads, map(list, zip(*rounds))))


def print_table(options: argparse.Namespace, title: str, loads: dict[str, Load]) -> None:
    """The last row is the first system's throughput over the second's."""
    columns = [measure_in_turn(options, loads, shape) for shape in SHAPES]
    print(f"\n| {title} per second; ms |", *(f"{connections} × {depth} |" for connections, depth in SHAPES))
    print("|---" * (len(SHAPES) + 1) + "|")
    for name in loads:
        print(f"| {name} |", *("{:,.0f}; {:.2f} |".format(*map(statistics.median, zip(*column[name]))) for column in columns))
    ours, theirs, *_ = loads
    print("| first row / second row |", *(
        f"{statistics.median(a.rps / b.rps for a, b in zip(column[ours], column[theirs])):.2f} × |" for column in columns), flush=True)


def print_speed(bench: ModuleType, options: argparse.Namespace) -> None:
    with contextlib.ExitStack() as stack:
        strong, plain = (stack.enter_context(failover.led_by_first(bench, "primary", *settings))[0] for settings in (
            ["consistency=strong"], []))
        valkey = stack.enter_context(replication.Bench(bench, options).servers("valkey", 2))[0]
        valkey.call("CONFIG", "SET", "auto-aof-rewrite-percentage", "0")
        etcd = Etcd(bench, stack)
        for server in (strong, plain, valkey):
            bench.pipeline_all(server, ([b"SET", b"key:%012d" % i, shapes.VALUE] for i in range(shapes.KEYS)))
        etcd_put = etcd.load("Put", ETCD_KEY, shapes.VALUE)
        etcd_put(1, 1, WARMUP_SECONDS)
        # Reads come first, while both clusters are idle and have the same history.
        print_table(options, "GET", {
            "Bulkhead, strong": resp_load(bench, strong, [GET]),
            "Bulkhead, `writers = primary`": resp_load(bench, plain, [GET]),
            "etcd": etcd.load("Range", ETCD_KEY)})
        print_table(options, "SET", {
            "Bulkhead, strong": resp_load(bench, strong, [SET]),
            "Valkey 9.1, WAIT 1 after each request": resp_load(bench, valkey, [SET, WAIT]),
            "Valkey 9.1, WAIT 1 after each pipeline": resp_load(bench, valkey, [SET], (WAIT,)),
            "etcd": etcd_put})


class Strong(failover.Bulkhead):
    title, consistency = "Bulkhead, strong", "strong"


def slowest_refusal(bench: ModuleType, event: str) -> float:
    """Clients of all kinds go on while both replicas fail. Returns the longest wait for a reply, in seconds."""
    def longest_wait(port: int, words: tuple[Any, ...]) -> float:
        link, longest, refused = None, 0.0, 0
        while refused < REFUSALS:
            link, began = link or failover.connect(port), time.monotonic()
            try:
                failover.ask(link, *words)
            except redis.ResponseError:
                refused += 1
            except redis.ConnectionError:  # how a node with a sentinel-port refuses
                link, refused = None, refused + 1
            longest = max(longest, time.monotonic() - began)
            time.sleep(failover.WRITE_EVERY_S)
        return longest

    with contextlib.ExitStack() as stack, ThreadPoolExecutor(len(KINDS)) as clients:
        system = Strong(bench, stack)
        system.await_ready()
        primary = system.primary() or sys.exit("there is no primary")
        waits = [clients.submit(longest_wait, primary, words) for words in KINDS]
        time.sleep(failover.LEAD_S)
        for port in system.hosts.keys() - {primary}:
            failover.EVENTS[event](system, port)
        return max(wait.result() for wait in waits)


def print_refusals(bench: ModuleType, rounds: int) -> None:
    print("\n| longest wait for a reply without a majority, ms | Bulkhead, strong |\n|---|---|")
    for event in ("kill -9", "silence"):
        print(f"| {event} of both replicas | {1000 * max(slowest_refusal(bench, event) for _ in range(rounds)):,.0f} |", flush=True)


def run(bench: ModuleType, options: argparse.Namespace) -> None:
    if not shutil.which("etcd") or not shutil.which("h2load"):
        sys.exit("strong needs etcd and h2load: run scripts/deps --bench")
    subprocess.run(["scripts/newer-redis", *shapes.PRODUCTS["valkey"][0]], check=True, cwd=bench.TOP)
    print_speed(bench, options)
    rounds = min(options.rounds, failover.PAUSE_ROUNDS_MAX)
    failover.print_pauses(bench, rounds, [Strong])
    print_refusals(bench, rounds)
