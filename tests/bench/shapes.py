"""Throughput beside Redis 8.8 and Valkey 9.1 with few and many connections, for scripts/bench."""
import argparse
import contextlib
import os
import re
import signal
import statistics
import subprocess
import sys
import time
from collections.abc import Callable, Iterable, Iterator
from types import ModuleType
from typing import Any, NamedTuple

RANDOM = b"__rand_int__"
VALUE = b"x" * 64
KEYS = 100000
REQUESTS_MAX = 10**7  # per measurement, which the clock ends first
SECONDS, WARMUP_SECONDS = 0.5, 0.1

# The arguments of scripts/newer-redis and the program that it provides.
PRODUCTS = {"redis": (["8.8.0"], ".build/redis-8.8/bin/redis-server"),
            "valkey": (["9.1.0", "valkey"], ".build/valkey-9.1/bin/valkey-server")}
PEERS = {"redis": "Redis 8.8", "redis-io": "Redis 8.8, io-threads",
         "valkey": "Valkey 9.1", "valkey-io": "Valkey 9.1, io-threads"}

# Like a job queue's scripts: it derives key names from an argument.
UNDECLARED = b"""
local id = redis.call('INCR', ARGV[1] .. ':id')
redis.call('HSET', ARGV[1] .. ':job', 'id', id)
redis.call('HGET', ARGV[1] .. ':meta', 'paused')
redis.call('LPUSH', ARGV[1] .. ':wait', id)
redis.call('ZADD', ARGV[1] .. ':marker', 0, '0')
redis.call('SET', ARGV[1] .. ':last', id)
return id"""
LIBRARY = b"#!lua name=shapes\nredis.register_function('bump', function(keys) return redis.call('INCR', keys[1]) end)"
TWO_KEYS = b"redis.call('INCR', KEYS[1]) return redis.call('INCR', KEYS[2])"
LARGE, LARGE_KEYS, SORTED_SETS = b"x" * 2_000_000, 20, 1000


class Load(NamedTuple):
    title: str
    command: list[bytes]
    reply: bytes  # a typical one, of the whole request
    keys: int = KEYS
    followers: tuple[list[bytes], ...] = ()  # further commands of the request

    def encoded(self, bench: ModuleType) -> bytes:
        return b"".join(map(bench.encode, [self.command, *self.followers]))


def bulk(value: bytes) -> bytes:
    return b"$%d\r\n%s\r\n" % (len(value), value)


LOADS = {
    "eval": Load("EVAL with one key", [b"EVAL", b"return redis.call('INCR', KEYS[1])", b"1", b"counter:" + RANDOM],
                 b":1\r\n"),
    "undeclared": Load("EVAL with six undeclared keys", [b"EVAL", UNDECLARED, b"0", b"tasks:" + RANDOM], b":1\r\n", 1000),
    "mget": Load("MGET of 10", [b"MGET"] + 10 * [b"key:" + RANDOM], b"*10\r\n" + 10 * bulk(VALUE)),
    "hget": Load("HGET", [b"HGET", b"hash:" + RANDOM, b"field3"], bulk(VALUE[:32])),
    "get": Load("GET", [b"GET", b"key:" + RANDOM], bulk(VALUE)),
    "set": Load("SET", [b"SET", b"key:" + RANDOM, VALUE], b"+OK\r\n"),
    "incr": Load("INCR", [b"INCR", b"counter:" + RANDOM], b":1\r\n"),
    "hset": Load("HSET", [b"HSET", b"hash:" + RANDOM, b"field3", VALUE[:32]], b":0\r\n"),
    "sadd": Load("SADD", [b"SADD", b"set:" + RANDOM, b"member"], b":0\r\n"),
    "zadd": Load("ZADD", [b"ZADD", b"sorted:" + RANDOM, RANDOM, b"member00"], b":0\r\n", SORTED_SETS),
    "bigset": Load("SET of 16 KiB", [b"SET", b"big:" + RANDOM, b"x" * 16384], b"+OK\r\n", 1000),
    "set100k": Load("SET of 100 kB", [b"SET", b"medium:" + RANDOM, LARGE[:100_000]], b"+OK\r\n", 200),
    "set2m": Load("SET of 2 MB", [b"SET", b"large:" + RANDOM, LARGE], b"+OK\r\n", LARGE_KEYS),
    "get2m": Load("GET of 2 MB", [b"GET", b"large:" + RANDOM], bulk(LARGE), LARGE_KEYS),
    "zrange": Load("ZRANGE of 10", [b"ZRANGE", b"sorted:" + RANDOM, b"0", b"9"], b"*10\r\n" + 10 * bulk(b"member00"), SORTED_SETS),
    "fcall": Load("FCALL with one key", [b"FCALL", b"bump", b"1", b"counter:" + RANDOM], b":1\r\n"),
    "twokeys": Load("EVAL with two keys", [b"EVAL", TWO_KEYS, b"2", b"counter:" + RANDOM, b"other:" + RANDOM], b":1\r\n"),
    "multi": Load("MULTI, INCR, EXPIRE, EXEC", [b"MULTI"], b"+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n:1\r\n:1\r\n",
                  followers=([b"INCR", b"limit:" + RANDOM], [b"EXPIRE", b"limit:__same_int__", b"1000"], [b"EXEC"])),
    # The names "a" and "b" are in different halves of the slots.
    "copy": Load("COPY to another shard", [b"COPY", b"{a}from", b"{b}to", b"REPLACE"], b":1\r\n"),
    "lmove": Load("RPUSH, LMOVE, LPOP and PING on two shards", [b"RPUSH", b"a", VALUE], b":1\r\n" + 2 * bulk(VALUE) + b"+PONG\r\n",
                  followers=([b"LMOVE", b"a", b"b", b"LEFT", b"RIGHT"], [b"LPOP", b"b"], [b"PING"])),
}


class Row(NamedTuple):
    load: str
    connections: int
    pipeline: int

    @property
    def name(self) -> str:
        return f"{self.load}-{self.connections}x{self.pipeline}"


ROWS = [Row("get", 50, 16), Row("set", 50, 16), Row("hget", 50, 16), Row("mget", 50, 16), Row("eval", 50, 16),
        Row("incr", 50, 16), Row("hset", 50, 16), Row("sadd", 50, 16), Row("zadd", 50, 16), Row("zrange", 50, 16),
        Row("get", 50, 1), Row("set", 50, 1), Row("hget", 50, 1), Row("bigset", 50, 1), Row("undeclared", 50, 1),
        Row("set", 8, 1), Row("zrange", 8, 1), Row("multi", 8, 1), Row("set100k", 8, 1), Row("set2m", 8, 1), Row("get2m", 8, 1),
        Row("set", 1, 100), Row("eval", 1, 100), Row("fcall", 1, 100), Row("twokeys", 1, 32), Row("lmove", 1, 32),
        Row("set", 1, 1), Row("hget", 1, 1), Row("mget", 1, 1)]


class Result(NamedTuple):
    rps: float
    cpu_us: float


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--rows", default=".*", metavar="REGEX,...",
                        help="of the sweep, or of shapes: " + " ".join(row.name for row in ROWS))
    parser.add_argument("--peers", default=",".join(PEERS), help="of shapes and the sweep (default: %(default)s)")
    parser.add_argument("--set", action="append", default=[], metavar="NAME=VALUE", help="a Bulkhead setting, for applications, shapes and the sweep")
    parser.add_argument("--acl", default="", metavar="RULES", help="of the default user on all servers, for shapes and the sweep")
    parser.add_argument("--module", action="append", default=[], metavar="PEER=PATH",
                        help="a module that redis or valkey loads, so that the sweep can compare JSON or filters")
    parser.add_argument("--wal", action="store_true", help="run shapes and the sweep with the WAL or AOF at everysec")


def select_rows(patterns: str) -> list[Row]:
    names = set()
    for pattern in patterns.split(","):
        found = {row.name for row in ROWS if re.fullmatch(pattern, row.name)}
        if not found:
            sys.exit(f"--rows: {pattern!r} matches none of " + ", ".join(row.name for row in ROWS))
        names |= found
    return [row for row in ROWS if row.name in names]


def program_of(bench: ModuleType, product: str) -> str:
    """Installs it if necessary."""
    arguments, program = PRODUCTS[product]
    subprocess.run(["scripts/newer-redis", *arguments], check=True, cwd=bench.TOP)
    return program


def start_peer(bench: ModuleType, name: str, fsync: str | None = None, modules: Iterable[str] = ()) -> Any:
    settings = bench.log_settings(fsync)
    paths = [path for peer, _, path in (pair.partition("=") for pair in modules) if peer == name.removesuffix("-io")]
    if name.endswith("-io"):
        settings["io-threads"] = str(min(8, max(2, len(os.sched_getaffinity(0)))))
    return bench.Server(PEERS[name], [program_of(bench, name.removesuffix("-io")), "--bind", "127.0.0.1", "--port", "{port}",
                                      "--dir", "{dir}", "--save", "", *(word for path in paths for word in ("--loadmodule", path)),
                                      *(word for setting, value in settings.items() for word in ("--" + setting, value))])


def fill(bench: ModuleType, server: Any, rows: list[Row]) -> None:
    """Creates every key that the rows read."""
    fields = [word for i in range(5) for word in (b"field%d" % i, VALUE[:32])]
    members = [word for i in range(20) for word in (b"%d" % i, b"member%02d" % i)]
    loads = {row.load for row in rows}
    fills: list[tuple[set[str], int, Callable[[int], list[bytes]]]] = [
        ({"get", "mget", "set"}, KEYS, lambda i: [b"SET", b"key:%012d" % i, VALUE]),
        ({"hget", "hset"}, KEYS, lambda i: [b"HSET", b"hash:%012d" % i, *fields]),
        ({"get2m"}, LARGE_KEYS, lambda i: [b"SET", b"large:%012d" % i, LARGE]),
        ({"zrange", "zadd"}, SORTED_SETS, lambda i: [b"ZADD", b"sorted:%012d" % i, *members]),
        ({"copy"}, 1, lambda _: [b"SET", b"{a}from", VALUE]),
        ({"fcall"}, 1, lambda _: [b"FUNCTION", b"LOAD", LIBRARY])]
    for users, count, command in fills:
        if loads & users:
            bench.pipeline_all(server, map(command, range(count)))


def throughput(bench: ModuleType, port: int, row: Row, seconds: float) -> float:
    load = LOADS[row.load]
    replies = row.pipeline * (1 + len(load.followers))
    done = subprocess.run([bench.CLIENT, "--ms", str(int(seconds * 1000)), str(port),
                           *map(str, (row.connections, REQUESTS_MAX, replies, load.keys))],
                          input=row.pipeline * load.encoded(bench), stdout=subprocess.PIPE, check=True)
    batches_per_second, _, _, errors = done.stdout.split()
    if int(errors):
        sys.exit(f"{int(errors)} error replies in {row.name} from port {port}")
    return float(batches_per_second) * row.pipeline


def measure(bench: ModuleType, server: Any, row: Row, seconds: float) -> Result:
    before = server.cpu()
    rps = throughput(bench, server.port, row, seconds)
    return Result(rps, (server.cpu() - before) / (rps * seconds) * 1e6)


@contextlib.contextmanager
def noop_server(bench: ModuleType, request_bytes: int, reply: bytes, exchanges: int | None = None) -> Iterator[int]:
    """Yields the port of a server that only reads the requests and writes that reply."""
    command = [os.path.join(os.path.dirname(bench.CLIENT), "bench_noop"), str(request_bytes)]
    command += [] if exchanges is None else [str(exchanges)]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        assert process.stdin and process.stdout
        try:
            process.stdin.write(reply)
            process.stdin.close()
            yield int(process.stdout.readline())
        finally:
            process.kill()


def measure_noop(bench: ModuleType, row: Row, seconds: float, exchanges: int | None = None) -> float:
    load = LOADS[row.load]
    with noop_server(bench, row.pipeline * len(load.encoded(bench)), row.pipeline * load.reply, exchanges) as port:
        return throughput(bench, port, row, seconds)


@contextlib.contextmanager
def alone(bench: ModuleType, server: Any, peers: list[Any]) -> Iterator[None]:
    """Stops the other peers meanwhile: I/O threads go on polling after their load has ended, and take a core.

    Afterwards it waits for the server's rewrite or checkpoint and for the disk, which would slow down the next server."""
    others = [peer.process for peer in peers if peer is not server]
    for process in others:
        process.send_signal(signal.SIGSTOP)
    try:
        yield
        if server and "aof_enabled:1" in server.call("INFO", "persistence"):
            while bench.is_busy_saving(server):
                time.sleep(0.01)
            os.sync()
    finally:
        for process in others:
            process.send_signal(signal.SIGCONT)


def print_row(row: Row, ours: list[Result], peers: dict[str, list[Result]], noop: list[float]) -> None:
    def rps(results: list[Result]) -> float:
        return statistics.median(result.rps for result in results)

    def cpu(results: list[Result]) -> float:
        return statistics.median(result.cpu_us for result in results)

    fastest = max(peers, key=lambda name: rps(peers[name]))
    ratios = [a.rps / b.rps for a, b in zip(ours, peers[fastest])]
    ceiling = statistics.median(a / b.rps for a, b in zip(noop, peers[fastest]))
    print(f"| {LOADS[row.load].title} | {row.connections} × {row.pipeline} | {fastest} | {rps(peers[fastest]):,.0f} "
          f"| {rps(ours):,.0f} | **{statistics.median(ratios):.2f} ×** | {min(ratios):.2f} to {max(ratios):.2f} "
          f"| {ceiling:.2f} × | {cpu(peers[fastest]):.1f} | {cpu(ours):.1f} |", flush=True)


def start_servers(bench: ModuleType, options: argparse.Namespace, stack: contextlib.ExitStack) -> list[Any]:
    """Returns Bulkhead and the peers, which run until the stack is closed."""
    names = options.peers.split(",")
    if not set(names) <= set(PEERS):
        sys.exit("--peers: choose from " + ", ".join(PEERS))
    settings = {name: value for name, _, value in (pair.partition("=") for pair in options.set)}
    fsync = "everysec" if options.wal else None
    servers = []
    for name in [None, *names]:
        servers.append(start_peer(bench, name, fsync, options.module) if name else bench.bulkhead(options, fsync, settings=settings))
        stack.callback(servers[-1].stop)
        if options.acl and (reply := servers[-1].call("ACL", "SETUSER", "default", *options.acl.split())) != "OK":
            sys.exit(f"--acl: {reply}")
    return servers


def run(bench: ModuleType, options: argparse.Namespace) -> None:
    rows = select_rows(options.rows)
    with contextlib.ExitStack() as stack:
        servers = start_servers(bench, options, stack)
        for server in servers:
            fill(bench, server, rows)
        print("\n| load | connections × pipeline | fastest peer | its rps | Bulkhead rps | throughput | range "
              "| no-op server | peer CPU µs/op | Bulkhead CPU µs/op |\n" + "|---" * 10 + "|")
        for row in rows:
            for server in servers:
                with alone(bench, server, servers[1:]):
                    measure(bench, server, row, WARMUP_SECONDS)
            results: dict[str, list[Result]] = {server.name: [] for server in servers}
            noop = []
            for _ in range(options.rounds):
                for server in servers:
                    with alone(bench, server, servers[1:]):
                        results[server.name].append(measure(bench, server, row, options.seconds or SECONDS))
                with alone(bench, None, servers[1:]):
                    noop.append(measure_noop(bench, row, options.seconds or SECONDS))
            print_row(row, results.pop("bulkhead"), results, noop)
