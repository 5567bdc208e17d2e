"""What compression saves and costs, for scripts/bench. The values are texts from the Debian packages of this machine."""
import argparse
import contextlib
import glob
import gzip
import itertools
import json
import os
import random
import re
import socket
import statistics
import subprocess
import time
from collections.abc import Iterable
from pathlib import Path
from types import ModuleType
from typing import Any

import memory_use
import shapes

SHORTEST, LONGEST = 200, 64 << 10
KEYS_MAX, BYTES_MAX, SETTLE_SECONDS = 10**6, 10**9, 60
CACHE_KEYS, CACHE_MEMORY, EXPONENT = 400000, "64mb", 0.9
WARMUP_REQUESTS, CACHE_RATE, CACHE_SECONDS = 1500000, 5000, 30
COLD_KEYS, HOT_KEYS, CPU_SECONDS = 200000, 20000, 12  # longer than the pause between two passes


def packages() -> list[bytes]:
    return subprocess.run(["apt-cache", "dumpavail"], capture_output=True, check=True).stdout.split(b"\n\n")


def packages_as_json() -> Iterable[bytes]:
    for record in packages():
        yield json.dumps(dict(re.findall(r"(?m)^(\S+): (.*)", record.decode()))).encode()


def files(pattern: str) -> Iterable[bytes]:
    for path in map(Path, sorted(glob.glob(pattern, recursive=True))):
        if path.is_file() and not path.is_symlink():
            yield gzip.decompress(path.read_bytes()) if path.suffix == ".gz" else path.read_bytes()


def pieces(pattern: str, beginning: bytes) -> Iterable[bytes]:
    return (piece for text in files(pattern) for piece in re.split(b"(?m)^(?=%s)" % beginning, text))


TEXTS = {
    "package records": packages,
    "the same as JSON": packages_as_json,
    "changelog entries": lambda: pieces("/usr/share/doc/*/changelog.Debian.gz", rb"\S+ \("),
    "Python functions": lambda: pieces("/usr/lib/python3*/**/*.py", rb" *def "),
    "manual pages": lambda: files("/usr/share/man/man*/*.gz"),
    "C headers": lambda: files("/usr/include/**/*.h"),
}


def values_of(name: str) -> list[bytes]:
    values = sorted({text for text in TEXTS[name]() if SHORTEST <= len(text) <= LONGEST})
    random.Random(1).shuffle(values)
    return values


def key(number: int) -> bytes:
    return b"key:%012d" % number


def store(bench: ModuleType, servers: list[Any], values: list[bytes], count: int) -> None:
    data = memory_use.Data("", count, [b"SET"], lambda i: [key(i), values[i % len(values)], b"EX", b"86400"])
    memory_use.fill(bench, servers, data, count)


def started(stack: contextlib.ExitStack, server: Any) -> Any:
    stack.callback(server.stop)
    return server


def figure(server: Any, name: str) -> int:
    return int(re.search(rf"(?m)^{name}:(\d+)", server.call("INFO", "everything"))[1])


def memory(bench: ModuleType, options: argparse.Namespace) -> None:
    print("\n| values | mean bytes | keys | Valkey 9.1, MiB | Bulkhead, MiB | ratio | seconds until 0.5 | CPU seconds |\n" + "|---" * 8 + "|")
    for name in TEXTS:
        values = values_of(name)
        mean = statistics.mean(map(len, values))
        count = int(min(KEYS_MAX, BYTES_MAX / mean) * options.scale)
        with contextlib.ExitStack() as stack:
            valkey, own = started(stack, shapes.start_peer(bench, "valkey")), started(stack, bench.bulkhead(options))
            store(bench, [valkey, own], values, count)
            sizes, theirs = [], valkey.pss()
            for _ in range(SETTLE_SECONDS):
                time.sleep(1)
                sizes.append(own.pss())
            halved = next((str(second) for second, size in enumerate(sizes, 1) if size <= theirs / 2), "")
            print(f"| {name} | {mean:,.0f} | {count:,} | {theirs >> 20:,} | {sizes[-1] >> 20:,} | {sizes[-1] / theirs:.2f} | {halved} "
                  f"| {figure(own, 'compression_cpu_usec') / 1e6:.1f} |", flush=True)


class LookAside:
    """Reads keys, and stores those that are missing."""

    def __init__(self, bench: ModuleType, link: socket.socket, values: list[bytes]) -> None:
        self.bench, self.link, self.replies, self.values = bench, link, link.makefile("rb"), values

    def _is_hit(self) -> bool:
        length = int(self.replies.readline()[1:])
        return length >= 0 and bool(self.replies.read(length + 2))

    def request(self, numbers: list[int]) -> int:
        self.link.sendall(b"".join(self.bench.encode([b"GET", key(i)]) for i in numbers))
        missing = [i for i in numbers if not self._is_hit()]
        if missing:
            self.link.sendall(b"".join(self.bench.encode([b"SET", key(i), self.values[i % len(self.values)]]) for i in missing))
            assert self.replies.read(5 * len(missing)) == b"+OK\r\n" * len(missing)
        return len(numbers) - len(missing)


def measure_cache(bench: ModuleType, server: Any, values: list[bytes], numbers: list[int]) -> str:
    with socket.create_connection(("127.0.0.1", server.port)) as link:
        cache, hits, latencies = LookAside(bench, link, values), 0, []
        for at in range(0, WARMUP_REQUESTS, 100):
            cache.request(numbers[at:at + 100])
        cpu, begin = server.cpu(), time.monotonic()
        for i, number in enumerate(numbers[WARMUP_REQUESTS:]):
            time.sleep(max(0, begin + i / CACHE_RATE - time.monotonic()))
            sent = time.monotonic()
            hits += cache.request([number])
            latencies.append(time.monotonic() - sent)
        cpu = server.cpu() - cpu
    return (f"{int(server.call('DBSIZE')):,} | {100 * hits / len(latencies):.1f} % | {1e6 * cpu / len(latencies):.1f} "
            f"| {1e3 * statistics.quantiles(latencies, n=100)[-1]:.2f}")


def cache(bench: ModuleType, options: argparse.Namespace) -> None:
    print("\n| policy | server | keys | hit rate | CPU µs per request | p99 ms |\n" + "|---" * 6 + "|")
    values, weights = values_of("the same as JSON"), list(itertools.accumulate((i + 1) ** -EXPONENT for i in range(CACHE_KEYS)))
    numbers = random.Random(1).choices(range(CACHE_KEYS), cum_weights=weights, k=WARMUP_REQUESTS + CACHE_RATE * CACHE_SECONDS)
    servers = {"Valkey 9.1": lambda: shapes.start_peer(bench, "valkey"), "Bulkhead": lambda: bench.bulkhead(options),
               "Bulkhead, `compression = no`": lambda: bench.bulkhead(options, settings={"compression": "no"})}
    for policy, (name, start) in itertools.product(("allkeys-lru", "allkeys-lfu"), servers.items()):
        with contextlib.ExitStack() as stack:
            server = started(stack, start())
            server.call("CONFIG", "SET", "maxmemory", CACHE_MEMORY, "maxmemory-policy", policy)
            print(f"| {policy} | {name} | {measure_cache(bench, server, values, numbers)} |", flush=True)


def cpu_per_request(bench: ModuleType, server: Any, command: list[bytes], keys: int, seconds: float) -> float:
    """50 clients send pipelines of 16."""
    client = os.path.join(bench.TOP, ".build/default/tests/bench/bench_client")
    cpu, done = server.cpu(), figure(server, "total_commands_processed")
    subprocess.run([client, "--ms", str(int(seconds * 1000)), str(server.port), "50", str(10**9), "16", str(keys)],
                   input=bench.encode(command) * 16, stdout=subprocess.DEVNULL, check=True)
    return 1e6 * (server.cpu() - cpu) / (figure(server, "total_commands_processed") - done)


def cpu(bench: ModuleType, options: argparse.Namespace) -> None:
    print("\n| load | `compression = no`: CPU µs per request | by default | median ratio |\n" + "|---" * 4 + "|")
    noise = random.Random(1).randbytes(1000)
    loads = {f"GET of {HOT_KEYS:,} among {COLD_KEYS:,} JSON values that were idle": ([b"GET", b"key:__rand_int__"], HOT_KEYS, {}),
             "SET of 1,000 random bytes": ([b"SET", b"other:__rand_int__", noise], COLD_KEYS, {}),
             "the same in a full cache": ([b"SET", b"other:__rand_int__", noise], COLD_KEYS,
                                          {"maxmemory": CACHE_MEMORY, "maxmemory-policy": "allkeys-lru"})}
    values = values_of("the same as JSON")
    for name, (command, keys, settings) in loads.items():
        with contextlib.ExitStack() as stack:
            servers = [started(stack, bench.bulkhead(options, settings=settings | more)) for more in ({"compression": "no"}, {})]
            store(bench, servers, values, COLD_KEYS)
            while not settings and figure(servers[1], "compressed_values") < COLD_KEYS:
                time.sleep(1)
            rounds = [[cpu_per_request(bench, server, command, keys, CPU_SECONDS) for server in servers] for _ in range(options.rounds)]
        off, on = (statistics.median(each) for each in zip(*rounds))
        print(f"| {name} | {off:.2f} | {on:.2f} | {statistics.median(b / a for a, b in rounds):.2f} |", flush=True)


def run(bench: ModuleType, options: argparse.Namespace) -> None:
    for part in (memory, cache, cpu):
        if any(re.fullmatch(pattern, part.__name__) for pattern in options.rows.split(",")):
            part(bench, options)
