"""The part `joins` of scripts/bench, which passes itself as `bench`. `replication` includes it."""
import argparse
import contextlib
import gc
import itertools
import socket
import threading
import time
from types import ModuleType
from typing import Any, Callable, Iterator

import stalls

MB = 1000000
VALUE = b"x" * 200
ELEMENT = b"x" * 1000
WRITES_PER_MS = 10
BATCH = 1000
Words = list[bytes]


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--join-mb", default="200,2000", help="sizes of the joins of replication and joins")


def shapes(size: int) -> dict[str, tuple[Iterator[bytes], Callable[[int], Words]]]:
    """For each, the batches of BATCH commands that store the data, and the nth write of the load."""
    keys = size // (len(VALUE) + 16) // BATCH * BATCH

    def write(prefix: bytes) -> Callable[[int], Words]:
        return lambda n: [b"SET", b"%s:%012d" % (prefix, n * 7919 % keys), VALUE]

    def fill(prefix: bytes) -> Iterator[bytes]:
        batch = b"".join(b"*3\r\n$3\r\nSET\r\n$16\r\n%s:NNNNNNNNN%03d\r\n$%d\r\n%s\r\n" % (prefix, i, len(VALUE), VALUE)
                         for i in range(BATCH))
        return (batch.replace(b"NNNNNNNNN", b"%09d" % n) for n in range(keys // BATCH))
    pushes = b"*3\r\n$5\r\nRPUSH\r\n$4\r\nlist\r\n$%d\r\n%s\r\n" % (len(ELEMENT), ELEMENT) * BATCH
    return {"small keys": (fill(b"key"), write(b"key")), "one hash tag": (fill(b"{t}"), write(b"{t}")),
            "one list": (itertools.repeat(pushes, size // len(ELEMENT) // BATCH),
                         lambda n: [b"LPOP", b"list"] if n % 2 else [b"RPUSH", b"list", ELEMENT])}


def store(node: Any, batches: Iterator[bytes]) -> None:
    """Returns when all is on the disk. Each reply is one line, and the next batch is sent before they are read."""
    with socket.create_connection(("127.0.0.1", node.port), timeout=120) as s, s.makefile("rb") as f:
        lines = 0
        for batch in itertools.chain(batches, [b""]):
            s.sendall(batch)
            lines += BATCH if batch else 0
            while lines > (BATCH if batch else 0):
                replies = f.read1(1 << 16)
                assert replies and b"-" not in replies, replies[-200:]
                lines -= replies.count(b"\n")
        s.sendall(b"WAITAOF 1 0 0\r\n")
        assert f.readline() == b"*2\r\n"


class Join:
    def __init__(self, bench: ModuleType) -> None:
        self.bench, self.done = bench, threading.Event()
        self.refused = 0
        self.waits: list[stalls.Interval] = []
        self.peak: dict[Any, int] = {}

    def write(self, node: Any, words: Callable[[int], Words]) -> None:
        numbers = itertools.count()
        with socket.create_connection(("127.0.0.1", node.port), timeout=120) as s, s.makefile("rb") as f:
            while not self.done.wait(0.001):
                batch = b"".join(self.bench.encode(words(next(numbers))) for _ in range(WRITES_PER_MS))
                begin = time.monotonic()
                s.sendall(batch)
                for _ in range(WRITES_PER_MS):
                    line = f.readline()
                    self.refused += line[:1] == b"-"
                    if line[:1] == b"$" and line[1:2] != b"-":
                        f.read(int(line[1:]) + 2)
                self.waits.append((begin, time.monotonic()))

    def probe(self, node: Any) -> None:
        """DBSIZE waits for every shard."""
        with socket.create_connection(("127.0.0.1", node.port), timeout=120) as s:
            while not self.done.wait(0.001):
                begin = time.monotonic()
                s.sendall(b"DBSIZE\r\n")
                s.recv(200)
                self.waits.append((begin, time.monotonic()))

    def private_bytes(self, node: Any) -> int:
        total = 0
        for pid in self.bench.children(node.process.pid):
            with contextlib.suppress(OSError), open(f"/proc/{pid}/status", encoding="ascii") as f:
                total += sum(int(line.split()[1]) * 1024 for line in f if line.startswith("RssAnon:"))
        return total

    def sample(self, node: Any) -> None:
        while not self.done.wait(0.02):
            self.peak[node] = max(self.peak.get(node, 0), self.private_bytes(node))

    def run(self, options: argparse.Namespace, size: int, batches: Iterator[bytes], words: Callable[[int], Words]) -> list[float]:
        ports = [self.bench.free_port() for _ in range(2)]
        threads: list[threading.Thread] = []

        def spawn(target: Callable[..., None], *args: Any) -> None:
            threads.append(threading.Thread(target=target, args=args))
            threads[-1].start()

        with contextlib.ExitStack() as stack:
            def start(index: int, settings: dict[str, int]) -> Any:
                node = self.bench.bulkhead(options, "everysec", settings={
                    "node-id": index + 1, "peer-port": ports[index], "cluster-secret": "a secret for benchmarks",
                    "serve-while-syncing": "yes", "writers": "any", **settings})
                stack.callback(node.stop)
                return node
            # The backlog must not have all the data. With fewer checkpoints the source is filled sooner.
            source = start(0, {"peer-backlog-size": min(size // 2, 128 << 20), "auto-aof-rewrite-percentage": 0})
            receiver = start(1, {})
            store(source, batches)
            keys = source.call("DBSIZE")
            gc.disable()  # A collection stops all threads for up to 80 ms.
            stack.callback(gc.enable)
            stalled = stack.enter_context(stalls.watching())
            stack.callback(lambda: [self.done.set()] + [thread.join() for thread in threads])
            before = {node: self.private_bytes(node) for node in (source, receiver)}
            spawn(self.write, source, words)
            for node in before:
                spawn(self.probe, node)
                spawn(self.sample, node)
            begin = time.monotonic()
            assert receiver.call("CONFIG", "SET", "peers", f"127.0.0.1:{ports[0]}") == "OK"
            while receiver.call("DBSIZE") != keys:
                assert time.monotonic() - begin < 600, "the node does not join"
                time.sleep(0.02)
            seconds = time.monotonic() - begin
        pauses = max(end - begin for begin, end in self.waits), max(stalls.seconds_without(wait, stalled) for wait in self.waits)
        return [seconds, *((self.peak[node] - before[node]) / 2**20 for node in before), *(1000 * s for s in pauses), self.refused]


def run(bench: ModuleType, options: argparse.Namespace) -> None:
    print("\n| join | MB | time, s | extra MiB, source | extra MiB, receiver | longest pause, ms | without the machine's stalls | refused writes |")
    print("|---" * 8 + "|")
    for size in map(int, options.join_mb.split(",")):
        for name, (batches, words) in shapes(size * MB).items():
            seconds, *rest = Join(bench).run(options, size * MB, batches, words)
            print(f"| {name} | {size} | {seconds:.1f} |", *(f"{cell:.0f} |" for cell in rest), flush=True)
