"""Throughput of every data command in many shapes, beside Redis 8.8 and Valkey 9.1, for scripts/bench.

A row is a command with a wrapper, a placement of its keys, a value size, a number of connections and a pipeline depth.
There are tens of thousands, so a seeded sample is measured, in which all commands appear equally often.
"""
import argparse
import contextlib
import hashlib
import itertools
import random
import re
import socket
import statistics
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path
from types import ModuleType
from typing import Any, NamedTuple

import shapes
import sweep_commands
from workloads.drivers import has_replies

WRAPPERS = ("plain", "multi", "watch", "publish", "eval", "eval-argv", "fcall")
SIZES = (16, 1000, 16_000, 100_000, 500_000, 4_000_000)
SIZE_WEIGHTS = (8, 4, 1, 1, 1, 1)
CONNECTIONS, PIPELINES = (1, 8, 50), (1, 32)
BATCH_BYTES_MAX, IN_FLIGHT_BYTES_MAX = 4_000_000, 50_000_000  # of one connection's values, and of all
DATA_BYTES, NUMBERS_MAX = 64_000_000, 1000  # of values in the server; sets of keys
SECONDS, WORST_ROWS = 0.1, 25
PATIENCE_SECONDS = 10  # for the last replies of a measurement
STOLEN_MAX = 0.05  # of one CPU, by the host of a virtual machine
KEYS = ("A", "B", "C")
# CRC16 is linear, so the distance between two keys' slots depends only on these prefixes of their hash tags. They put the keys
# into different quarters of the slots, and A into another half than B and C.
TAGS = {"A": b"A", "B": b"a", "C": b"p"}
RANDOM, SAME = b"__rand_int__", b"__same_int__"

Command = list[bytes]


class Row(NamedTuple):
    command: str
    wrapper: str
    is_spread: bool  # its keys are on different shards
    size: int
    connections: int
    pipeline: int

    @property
    def name(self) -> str:
        placement = "spread" if self.is_spread else "tagged"
        return f"{self.command}-{self.wrapper}-{placement}-{self.size}-{self.connections}x{self.pipeline}"

    @property
    def numbers(self) -> int:
        return min(NUMBERS_MAX, DATA_BYTES // (len(KEYS) * self.size))


class Figures(NamedTuple):
    rps: float
    cpu_us: float  # per request
    errors: int


class Result(NamedTuple):
    ratio: float  # of the throughput, to the fastest peer's
    peer: str
    peer_cpu_us: float
    cpu_us: float
    noop_ratio: float  # like `ratio`, for a server that does no work


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--sample", type=int, default=300, help="how many rows the sweep measures (default: %(default)s)")
    parser.add_argument("--seed", type=int, default=1, help="of that sample")


def rows_of(name: str, fill: str, commands: list[list[str]]) -> Iterator[Row]:
    words = {word for command in commands for word in command}
    has_values = "V" in words or "V" in fill.split()
    placements = (False, True) if len(words.intersection(KEYS)) > 1 else (False,)
    for row in itertools.starmap(Row, itertools.product([name], WRAPPERS, placements, SIZES if has_values else SIZES[:1],
                                                        CONNECTIONS, PIPELINES)):
        batch_bytes = row.size * row.pipeline
        if batch_bytes <= BATCH_BYTES_MAX and batch_bytes * row.connections <= IN_FLIGHT_BYTES_MAX:
            yield row


def sample(patterns: str, count: int, seed: int) -> list[Row]:
    rng, wanted = random.Random(seed), re.compile("|".join(patterns.split(",")))
    by_command = []
    for name, recipe in sweep_commands.recipes().items():
        rows = [row for row in rows_of(name, *recipe) if wanted.fullmatch(row.name)]
        by_command.append(sorted(rows, key=lambda row: rng.expovariate(SIZE_WEIGHTS[SIZES.index(row.size)])))
    rng.shuffle(by_command)
    return [row for turn in itertools.zip_longest(*by_command) for row in turn if row][:count]


# ---- what a row sends ----


def key_name(key: str, row: Row, number: bytes) -> bytes:
    return b"%s:{%s%s}" % (key.encode(), TAGS[key] if row.is_spread else b"", number)


def filled_in(command: list[str], row: Row, number: bytes) -> Command:
    known = {key: key_name(key, row, number) for key in KEYS} | {"V": b"x" * row.size, "N": number}
    return [known.get(word, word.encode()) for word in command]


def script_of(commands: list[list[str]], row: Row, keys: list[str]) -> bytes:
    """ARGV holds the number and the value."""
    known = {"N": "ARGV[1]", "V": "ARGV[2]"}
    for i, key in enumerate(keys):
        built = "'" + key_name(key, row, b"' .. ARGV[1] .. '").decode() + "'"
        known[key] = built if row.wrapper == "eval-argv" else f"KEYS[{i + 1}]"
    calls = [f"redis.call({', '.join(known.get(word, repr(word)) for word in command)})" for command in commands]
    return " ".join([*calls[:-1], "return", calls[-1]]).encode()


def wrapped(commands: list[list[str]], row: Row) -> tuple[list[Command], list[Command]]:
    """Returns what must be sent once, and one request."""
    words = {word for command in commands for word in command}
    keys = [key for key in KEYS if key in words]
    names = [key_name(key, row, SAME) for key in keys]
    plain = [filled_in(command, row, SAME) for command in commands]
    script, values = script_of(commands, row, keys), [SAME, *([b"x" * row.size] if "V" in words else [])]
    declared = [b"%d" % len(names), *names, *values]
    if row.wrapper == "fcall":
        name = b"f" + hashlib.sha1(script).hexdigest().encode()
        library = b"#!lua name=sweep\nredis.register_function('%s', function(KEYS, ARGV) %s end)" % (name, script)
        return [[b"FUNCTION", b"LOAD", b"REPLACE", library]], [[b"FCALL", name, *declared]]
    return [], {"plain": plain,
                "multi": [[b"MULTI"], *plain, [b"EXEC"]],
                "watch": [[b"WATCH", *(names or [key_name("A", row, SAME)])], [b"MULTI"], *plain, [b"EXEC"]],
                "publish": [*plain, [b"PUBLISH", b"changes", SAME]],
                "eval": [[b"EVAL", script, *declared]],
                "eval-argv": [[b"EVAL", script, b"0", *values]]}[row.wrapper]


def fills(fill: str, commands: list[list[str]], row: Row) -> Iterator[Command]:
    yield [b"FLUSHALL"]
    keys = ("A", "B") if any("B" in command for command in commands) else ("A",)
    for number, key, command in itertools.product(range(row.numbers), keys, fill.split(";")):
        yield filled_in([key if word == "K" else word for word in command.split()], row, b"%012d" % number)


# ---- measuring ----


def cpu_ns(bench: ModuleType, server: Any) -> int:
    """Of all the server's threads. The ticks of server.cpu() are too coarse for a tenth of a second."""
    total = 0
    for pid in bench.children(server.process.pid):
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            total += sum(int(path.read_text().split()[0]) for path in Path(f"/proc/{pid}/task").glob("*/schedstat"))
    return total


def received_bytes(server: Any) -> int:
    return int(server.call("INFO", "stats").partition("total_net_input_bytes:")[2].split()[0])


def encode(bench: ModuleType, request: list[Command]) -> bytes:
    return b"".join(map(bench.encode, request))


def run_client(bench: ModuleType, port: int, row: Row, request: list[Command], seconds: float) -> tuple[float, int]:
    """Returns the requests per second, and the number of errors."""
    arguments = (port, row.connections, shapes.REQUESTS_MAX, row.pipeline * len(request), row.numbers)
    done = subprocess.run([bench.CLIENT, "--ms", str(int(seconds * 1000)), *map(str, arguments)],
                          input=row.pipeline * encode(bench, request).replace(SAME, RANDOM, 1), stdout=subprocess.PIPE, check=True,
                          timeout=seconds + PATIENCE_SECONDS)
    batches_per_second, _, _, errors = done.stdout.split()
    return float(batches_per_second) * row.pipeline, int(errors)


def send(bench: ModuleType, server: Any, row: Row, request: list[Command], seconds: float) -> Figures:
    """A request that got an error does not count."""
    bytes_before, ns_before = received_bytes(server), cpu_ns(bench, server)
    per_second, errors = run_client(bench, server.port, row, request, seconds)
    used_ns = cpu_ns(bench, server) - ns_before
    requests = (received_bytes(server) - bytes_before) // len(encode(bench, request))
    good = max(1, requests - errors)
    return Figures(per_second * good / requests, used_ns / 1000 / good, errors)


def reply_to(bench: ModuleType, server: Any, request: list[Command]) -> bytes:
    reply = b""
    with socket.create_connection(("127.0.0.1", server.port), timeout=PATIENCE_SECONDS) as connection:
        connection.sendall(encode(bench, request).replace(SAME, b"%012d" % 0))
        while not has_replies(reply, len(request)):
            reply += connection.recv(1 << 24) or sys.exit(f"{server.name} has closed a connection")
    return reply


def prepare(bench: ModuleType, server: Any, row: Row, seconds: float) -> list[Command] | None:
    """Returns the row's request, or None if the server lacks the command or answers it with errors.

    One connection tries it. Several may get errors later, for example when two of them rename the same key."""
    if not server.has(row.command):
        return None
    fill, commands = sweep_commands.recipes()[row.command]
    once, request = wrapped(commands, row)
    bench.pipeline_all(server, itertools.chain(fills(fill, commands, row), once))
    for tried in (wrapped(commands, row._replace(wrapper="plain"))[1], request):  # EXEC would hide an error
        if send(bench, server, row._replace(connections=1, pipeline=1), tried, 0.002).errors:
            return None
    send(bench, server, row, request, seconds / 2)
    return request


@contextlib.contextmanager
def dropped_if_broken(server: Any, row: Row, requests: dict[Any, list[Command]]) -> Iterator[None]:
    """Takes a server out of `requests` if it stops answering, or sends what is not RESP. Valkey 9.1.0 with I/O threads does both in some pipelines."""
    try:
        yield
    except (subprocess.TimeoutExpired, subprocess.CalledProcessError) as error:
        print(f"\n{server.name} failed in `{row.name}`, and is left out of that row: {error}")
        requests.pop(server, None)


def measure(bench: ModuleType, servers: list[Any], row: Row, rounds: int, seconds: float) -> Result | None:
    """Returns the medians of the rounds; None if no peer has the command."""
    ours, peers = servers[0], servers[1:]
    requests: dict[Any, list[Command]] = {}
    for server in servers:
        with shapes.alone(bench, server, peers), dropped_if_broken(server, row, requests):
            if request := prepare(bench, server, row, seconds):
                requests[server] = request
    figures: dict[Any, list[Figures]] = {server: [] for server in requests}
    noop = []
    if ours in requests:
        request = requests[ours]
        with shapes.noop_server(bench, row.pipeline * len(encode(bench, request)), row.pipeline * reply_to(bench, ours, request)) as port:
            for _ in range(rounds):
                for server in list(requests):
                    with shapes.alone(bench, server, peers), dropped_if_broken(server, row, requests):
                        figures[server].append(send(bench, server, row, requests[server], seconds))
                with shapes.alone(bench, None, peers):
                    noop.append(run_client(bench, port, row, request, seconds)[0])
    if ours not in requests:
        sys.exit(f"Bulkhead answers {row.name} with errors, or not at all")
    figures = {server: figures[server] for server in requests}
    own = figures.pop(ours)
    if not figures:
        return None
    fastest = max(figures, key=lambda peer: statistics.median(f.rps for f in figures[peer]))
    return Result(statistics.median(a.rps / b.rps for a, b in zip(own, figures[fastest])), fastest.name,
                  statistics.median(f.cpu_us for f in figures[fastest]), statistics.median(f.cpu_us for f in own),
                  statistics.median(a / b.rps for a, b in zip(noop, figures[fastest])))


def stolen_seconds(bench: ModuleType) -> float:
    return int(Path("/proc/stat").read_text().split()[8]) / bench.TICK


def measure_undisturbed(bench: ModuleType, servers: list[Any], row: Row, options: argparse.Namespace) -> Result | None:
    """Repeats a row during which the host gave the CPUs to others. That slows down several processes more than one."""
    for attempt in range(bench.TRIES):
        time.sleep(2 * attempt)
        stolen, began = stolen_seconds(bench), time.monotonic()
        result = measure(bench, servers, row, options.rounds, options.seconds or SECONDS)
        if stolen_seconds(bench) - stolen < STOLEN_MAX * (time.monotonic() - began):
            return result
    print(f"\nThe host disturbed every measurement of `{row.name}`; the last one counts.")
    return result


def line_of(row: Row, result: Result) -> str:
    name = row.name.replace("|", "\\|")
    return f"| `{name}` | {result.peer} | {result.ratio:.2f} × | {result.peer_cpu_us:.1f} | {result.cpu_us:.1f} |"


def print_part(title: str, part: list[Result]) -> None:
    mean = statistics.geometric_mean
    figures = (mean(r.ratio for r in part), min(r.ratio for r in part), mean(r.cpu_us / r.peer_cpu_us for r in part),
               mean(r.noop_ratio for r in part))
    print(f"| {title} | {len(part)} | " + " | ".join(f"{figure:.2f} ×" for figure in figures) + " |")


def report(results: dict[Row, Result]) -> None:
    ratios = {row: result.ratio for row, result in results.items()}
    print(f"\n{len(ratios)} rows. Geometric mean: **{statistics.geometric_mean(ratios.values()):.2f} ×** the fastest peer. "
          f"Below 0.7 ×: {sum(ratio < 0.7 for ratio in ratios.values())}.")
    print("\n| rows with | count | throughput | worst | CPU per request | no-op server |\n" + "|---" * 6 + "|")
    print_part("anything", list(results.values()))
    for field in Row._fields[1:]:
        for value in sorted({getattr(row, field) for row in ratios}):
            print_part(f"{field} {value}", [result for row, result in results.items() if getattr(row, field) == value])
    print("\n| row | fastest peer | throughput | peer CPU µs/op | Bulkhead CPU µs/op |\n" + "|---" * 5 + "|")
    for row in sorted(ratios, key=ratios.__getitem__)[:WORST_ROWS]:
        print(line_of(row, results[row]))


def run(bench: ModuleType, options: argparse.Namespace) -> None:
    rows = sample(options.rows, options.sample, options.seed)
    if not rows:
        sys.exit("--rows matches none; a row of the sweep has a name like lmove-multi-spread-1000-8x32")
    results = {}
    with contextlib.ExitStack() as stack:
        servers = shapes.start_servers(bench, options, stack)
        for i, row in enumerate(rows):
            result = measure_undisturbed(bench, servers, row, options)
            print(f"{i + 1}/{len(rows)}", line_of(row, result) if result else f"no peer has {row.name}", file=sys.stderr)
            if result:
                results[row] = result
    if results:
        report(results)
