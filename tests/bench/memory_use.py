"""Memory per key or element beside Redis 8.8 and Valkey 9.1, for scripts/bench."""
import argparse
import contextlib
import itertools
import socket
import sys
import time
from collections.abc import Callable, Iterable
from types import ModuleType
from typing import Any, NamedTuple

import shapes

BATCH = 1000  # commands between two waits for the replies
END = b"$3\r\nend\r\n"


class Data(NamedTuple):
    title: str
    elements: int
    command: list[bytes]
    words_of: Callable[[int], list[bytes]]
    per_command: int = 1


def string(i: int) -> list[bytes]:
    return [b"key:%012d" % i, b"value:%010d" % i]


def small_hash(i: int) -> list[bytes]:
    return [b"h:%09d" % i] + [word for j in range(10) for word in (b"field%d" % j, b"value:%04d" % (i % 10000))]


STRINGS = [
    Data("strings, 16-byte keys and values", 10**6, [b"SET"], string),
    Data("such strings with a TTL", 10**6, [b"SET"], lambda i: [*string(i), b"EX", b"86400"]),
    Data("strings, 10-byte keys, values of 1 to 100 bytes", 10**6, [b"SET"],
         lambda i: [b"k:%08d" % i, b"x" * (1 + i % 100)]),
]
TYPES = [
    Data("members of a set, 16 bytes", 10**6, [b"SADD", b"s"], lambda i: [b"member:%09d" % i], 100),
    Data("members of a sorted set, 16 bytes", 10**6, [b"ZADD", b"z"],
         lambda i: [b"%d" % (i * 48271 % 10**6), b"member:%09d" % i], 100),
    Data("fields of a hash, 16-byte names and values", 10**6, [b"HSET", b"h"], string, 100),
    Data("hashes of 10 fields", 10**6, [b"HSET"], small_hash),
    Data("entries of a list, 15 bytes", 10**7, [b"RPUSH", b"l"], lambda i: [b"entry:%09d" % i], 100),
    Data("entries of a stream", 10**6, [b"XADD", b"x", b"*", b"field"], lambda i: [b"value:%09d" % i]),
]


def commands(data: Data, elements: int) -> Iterable[list[bytes]]:
    for start in range(0, elements, data.per_command):
        numbers = range(start, min(start + data.per_command, elements))
        yield data.command + [word for i in numbers for word in data.words_of(i)]


def await_replies(server: Any, connection: socket.socket) -> None:
    replies = b"\n"
    while not replies.endswith(END):
        more = connection.recv(1 << 16)
        replies += more
        if not more or b"\n-" in replies:
            sys.exit(f"{server.name} did not store the data: {replies[-200:]!r}")


def fill(bench: ModuleType, servers: list[Any], data: Data, elements: int) -> None:
    with contextlib.ExitStack() as stack:
        connections = [stack.enter_context(socket.create_connection(("127.0.0.1", s.port))) for s in servers]
        encoded = map(bench.encode, commands(data, elements))
        while batch := b"".join(itertools.islice(encoded, BATCH)):
            for connection in connections:
                connection.sendall(batch + b"ECHO end\r\n")
            for server, connection in zip(servers, connections):
                await_replies(server, connection)


def start_member(bench: ModuleType, options: argparse.Namespace) -> Any:
    """A member needs the WAL. The default backlog would fill up, and hide the cost per element."""
    settings = {"node-id": 1, "peer-port": bench.free_port(), "cluster-secret": "a secret for benchmarks",
                "peer-backlog-size": "1mb", "writers": "any"}
    return bench.bulkhead(options, "everysec", settings=settings)


def measure(bench: ModuleType, options: argparse.Namespace, data: Data) -> None:
    elements = max(1000, int(data.elements * options.scale))
    with contextlib.ExitStack() as stack:
        servers = []
        for start in (lambda: shapes.start_peer(bench, "redis"), lambda: shapes.start_peer(bench, "valkey"),
                      lambda: bench.bulkhead(options), lambda: start_member(bench, options)):
            servers.append(start())
            stack.callback(servers[-1].stop)
        time.sleep(bench.REST_SECONDS)
        before = [server.pss() for server in servers]
        fill(bench, servers, data, elements)
        time.sleep(bench.REST_SECONDS)
        after = [server.pss() for server in servers]
        allocated = bench.used_memory(servers[2]) / elements
    each = [(b - a) / elements for a, b in zip(before, after)]
    print(f"| {elements:,} {data.title} | {each[0]:.1f} | {each[1]:.1f} | "
          + "".join(f"{own:.1f} | {own / min(each[:2]):.2f} × | " for own in each[2:]) + f"{allocated:.1f} | "
          + " / ".join(f"{total / 2**20:.0f}" for total in after) + " |", flush=True)


def run(bench: ModuleType, options: argparse.Namespace, rows: list[Data]) -> None:
    print("\n| data | Redis 8.8: bytes each | Valkey 9.1 | Bulkhead | to the smaller | a member | to the smaller | allocated "
          "| whole server, MiB |\n" + "|---" * 9 + "|")
    for data in rows:
        measure(bench, options, data)
