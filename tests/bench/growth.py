"""CPU of steps whose cost could grow with the number of users, channels, scripts or clients, beside Redis 8.8.

Each shape starts a fresh server with a WAL (Redis: an AOF) and runs its steps at a size n and at 10 n. Commands are
pipelined by up to 1,000. A figure is the CPU time of all threads of the server. `--rows` selects shapes by name.
"""
import argparse
import hashlib
import itertools
import os
import re
import resource
import socket
import time
from collections.abc import Callable, Iterable, Iterator
from types import ModuleType
from typing import Any


PIPELINE = 1000
Words = tuple[Any, ...]
Steps = Iterator[str | None]  # a shape yields the name of the step that it has just run, or None after a preparation


class Client:
    def __init__(self, port: int) -> None:
        self.socket = socket.create_connection(("127.0.0.1", port), timeout=300)
        self.file = self.socket.makefile("rb")

    def send(self, commands: Iterable[Words]) -> None:
        out = []
        for words in commands:
            args = [w if isinstance(w, bytes) else str(w).encode() for w in words]
            out += [b"*%d\r\n" % len(args)] + [b"$%d\r\n%s\r\n" % (len(a), a) for a in args]
        self.socket.sendall(b"".join(out))

    def read(self) -> Any:
        line = self.file.readline()
        kind, text = line[:1], line[1:-2]
        if kind in (b"-", b""):
            raise RuntimeError(line)
        if kind == b"$" and text != b"-1":
            return self.file.read(int(text) + 2)[:-2]
        if kind in (b"*", b">", b"%"):
            items = [self.read() for _ in range(int(text) * (2 if kind == b"%" else 1))]
            return self.read() if kind == b">" and items[0] == b"invalidate" else items
        return text

    def many(self, commands: Iterable[Words]) -> None:
        rest = iter(commands)
        while batch := list(itertools.islice(rest, PIPELINE)):
            self.send(batch)
            for _ in batch:
                self.read()

    def __call__(self, *words: Any) -> Any:
        self.send([words])
        return self.read()


Connect = Callable[[], Client]


def subscriptions(connect: Connect, n: int) -> Steps:
    c = connect()
    for prefix in ("", "P", "S"):
        for verb in (prefix + "SUBSCRIBE", prefix + "UNSUBSCRIBE"):
            c.many((verb, f"room.{i}") for i in range(n))
            yield verb
    c.many((verb, f"room.{i}") for i in range(n // 2) for verb in ("SUBSCRIBE", "PSUBSCRIBE"))
    yield "SUBSCRIBE and PSUBSCRIBE in turn"
    c.many((verb, f"reply.{i}") for i in range(n // 2) for verb in ("SUBSCRIBE", "UNSUBSCRIBE"))
    yield "SUBSCRIBE and UNSUBSCRIBE in turn"


def events(connect: Connect, n: int) -> Steps:
    def sets(client: Client) -> None:
        client.many(("SET", f"key:{i}", i) for i in range(n))

    c, unrelated, related, tracking = connect(), connect(), connect(), connect()
    sets(c)
    yield "SET, no events"
    unrelated("HELLO", 3)
    unrelated("SUBSCRIBE", "unrelated")
    c("CONFIG", "SET", "notify-keyspace-events", "KEA")
    yield None
    sets(c)
    yield "SET, unrelated subscriber"
    related("SUBSCRIBE", "__keyevent@0__:set")
    for name, client in (("SET, subscriber of its event", c), ("SET by a subscriber", unrelated), ("SET with tracking", tracking)):
        if client is tracking:
            tracking("HELLO", 3)
            tracking("CLIENT", "TRACKING", "ON")
        yield None
        for start in range(0, n, PIPELINE):
            client.many(("SET", f"key:{i}", i) for i in range(start, start + PIPELINE))
            for _ in range(PIPELINE):
                related.read()
        yield name
    c("CONFIG", "SET", "notify-keyspace-events", "Egx")
    yield None
    sets(c)
    yield "SET, subscriber, other classes"
    c.many(("PUBLISH", f"room.{i}", i) for i in range(n))
    yield "PUBLISH to n channels"
    tracking.many(("GET", f"key:{i}") for i in range(n))
    yield "GET with tracking"


def watch(connect: Connect, n: int) -> Steps:
    c, watchers = connect(), [connect() for _ in range(n)]
    for w in watchers:
        w("PING")
    yield None
    for w in watchers:
        w("WATCH", "hot")
    yield "n clients WATCH one key"
    c.many(("INCR", "hot") for _ in range(2000))
    yield "2,000 INCR of it"


def users(connect: Connect, n: int) -> Steps:
    c = connect()
    c.many(("ACL", "SETUSER", f"user{i}", "on", f">password{i}", f"~t{i}:*", "+@read", "+@write") for i in range(n))
    yield "ACL SETUSER"
    c.many(("CONFIG", "SET", "slowlog-max-len", 200 + i) for i in range(100))
    yield "100 CONFIG SET"
    for i in range(100):
        c("ACL", "SETUSER", f"user{i}", "+ping")
    yield "100 ACL SETUSER, not pipelined"
    c.many(("ACL", "DELUSER", f"user{i}") for i in range(n))
    yield "ACL DELUSER"


def scripts(connect: Connect, n: int) -> Steps:
    c = connect()
    texts = [f"return redis.call('INCRBY', KEYS[1], {i})" for i in range(2 * n)]
    digests = [hashlib.sha1(text.encode()).hexdigest() for text in texts[:n]]
    c.many(("SCRIPT", "LOAD", text) for text in texts[:n])
    yield "SCRIPT LOAD"
    c.many(("EVALSHA", digest, 1, f"key:{i}") for _ in range(2) for i, digest in enumerate(digests))
    yield "EVALSHA of each, twice"
    c.many(("EVAL", text, 1, f"key:{i}") for i, text in enumerate(texts[n:]))
    yield "EVAL of distinct texts"


def functions(connect: Connect, n: int) -> Steps:
    connect().many(("FUNCTION", "LOAD", f"#!lua name=l{i}\nredis.register_function('f{i}', function() return {i} end)")
                   for i in range(n))
    yield "FUNCTION LOAD"


def keys(connect: Connect, n: int) -> Steps:
    c = connect()
    c.many(("SET", f"key:{i}", i) for i in range(n))
    yield None
    c.many(("RANDOMKEY",) for _ in range(5000))
    yield "5,000 RANDOMKEY"
    c.many([("SELECT", 1), ("SET", "b", 1)])
    yield None
    c.many(("SCAN", 0) for _ in range(5000))
    yield "5,000 SCAN of one key"
    for _ in range(1000):
        c("SCAN", 0)
    yield "1,000 of them, not pipelined"


def blocking(connect: Connect, n: int) -> Steps:
    c, movers = connect(), [connect() for _ in range(n)]
    for m in movers:
        m("PING")
    yield None
    for m in movers:
        m.send([("BLMOVE", "a", "b", "LEFT", "RIGHT", 0)])
    while b"blocked_clients:%d\r" % n not in c("INFO", "clients"):
        time.sleep(0.05)
    yield "n clients block in BLMOVE"
    c.many(("RPUSH", f"list:{i % 10}", i) for i in range(20 * n))
    yield None
    c.many(("BLPOP", "list:0", 0) for _ in range(2 * n))
    yield "2 n BLPOP that find an element"
    c.many(("BLMOVE", f"list:{1 + i % 9}", "done", "LEFT", "RIGHT", 0) for i in range(2 * n))
    yield "2 n BLMOVE that find one"


def strings(connect: Connect, n: int) -> Steps:
    c = connect()
    c("SETBIT", "{s}0", n * 8_000_000, 1)
    yield "SETBIT at n MB"
    c.many(("APPEND", "{s}0", "x" * 100) for _ in range(1000))
    yield "the first 1,000 APPEND to it"
    c.many(("APPEND", "{s}0", "x" * 8000) for _ in range(1000))
    yield "1,000 more, of 8 kB"
    c.many(("APPEND", f"{{s}}{1 + i % 2}", "x" * 10_000) for i in range(100 * n))
    yield "APPEND of n MB to two strings in turn"


SHAPES: list[tuple[Callable[[Connect, int], Steps], int]] = [
    (subscriptions, 5000), (events, 10_000), (watch, 500), (users, 500), (scripts, 2000), (functions, 100), (keys, 10_000),
    (blocking, 500), (strings, 10)]


def cpu_ms(pids: Iterable[int]) -> float:
    total = 0
    for pid in pids:
        for task in os.listdir(f"/proc/{pid}/task"):
            with open(f"/proc/{pid}/task/{task}/schedstat", encoding="ascii") as f:
                total += int(f.read().split()[0])
    return total / 1e6


def measure(bench: ModuleType, server: Any, shape: Callable[[Connect, int], Steps], n: int) -> dict[str, float]:
    costs = {}
    try:
        pids = bench.children(server.process.pid)
        before = cpu_ms(pids)
        for step in shape(lambda: Client(server.port), n):
            now = cpu_ms(pids)
            if step:
                costs[step] = now - before
            before = now
    finally:
        server.stop()
    return costs


def run(bench: ModuleType, options: argparse.Namespace) -> None:
    _, files = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (files, files))
    starters = (lambda: bench.bulkhead(options, "everysec"), lambda: bench.redis("everysec"))
    print("\n| step | n | Bulkhead: ms at n | at 10 n | Redis: ms at n | at 10 n | ratio at 10 n |\n|---|" + "--:|" * 6)
    for shape, n in SHAPES:
        if not any(re.fullmatch(pattern, shape.__name__) for pattern in options.rows.split(",")):
            continue
        columns = [measure(bench, start(), shape, size) for start in starters for size in (n, 10 * n)]
        for step, cost in columns[1].items():
            cells = " | ".join(f"{column[step]:.1f}" for column in columns)
            print(f"| {step} | {n:,} | {cells} | {cost / columns[3][step]:.1f} |", flush=True)
