"""Indexes, cursors and transactions, through a client that takes each command as one line."""
import contextlib
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
import redis

import modes
from harness import await_event
from support.replies import pairs

HASHES = "FT.CREATE h PREFIX 1 d: SCHEMA n NUMERIC t TAG"
DOCUMENTS = "FT.CREATE j ON JSON PREFIX 2 d: d:1 SCHEMA $.n AS n NUMERIC"
FILL = "for i = 1, ARGV[1] do redis.call('HSET', 'd:' .. i, 'n', i, 't', 'word w' .. i % 3, 'pad', ARGV[2]) end"
SEARCH = "FT.SEARCH h *"
SETUP = ["FLUSHALL", HASHES, DOCUMENTS, "FT.CREATE all SCHEMA n NUMERIC", "FT.ALIASADD alias h", "SET d:text x", "HSET other n 9",
         'JSON.SET d:json $ {"n":1,"a":[]}', *(f"HSET d:{i} n {i}" for i in range(4)), "COPY d:0 d:0 DB 1", "COPY d:0 d:far DB 1"]


class Client:
    """Commands as one line, with further arguments after it."""

    def __init__(self, node, **options):
        self.redis = node.client(**options)
        self.redis.response_callbacks.clear()

    def __call__(self, line, *more):
        return self.redis.execute_command(*line.split(), *more)

    def many(self, lines, transaction=False):
        pipe = self.redis.pipeline(transaction=transaction)
        for line in lines:
            pipe.execute_command(*line.split())
        return pipe.execute(raise_on_error=False)

    def refuses(self, line, text):
        with pytest.raises(redis.ResponseError, match=text):
            self(line)

    def search(self, index, query, options=""):
        return self("FT.SEARCH", index, query, "TIMEOUT", 50000, *options.split())

    def count(self, index="h", query="*"):
        return self.search(index, query, "LIMIT 0 0")[0]

    def find(self, index="h", query="*", options="LIMIT 0 1000"):
        reply = self.search(index, query, options)
        return dict(zip(reply[1::2], map(pairs, reply[2::2])))

    def fill(self, count, prefix="d:"):
        for first in range(0, count, 5000):
            self("EVAL", "for i = ARGV[2], ARGV[3] do redis.call('HSET', ARGV[1] .. i, 'n', i) end", 0, prefix, first, min(count, first + 5000) - 1)

    def rescans(self):
        return int(self("INFO everything").split("search_rescans:")[1].split()[0])


@contextlib.contextmanager
def repeating(node, action, threads=1):
    """Calls action(client, number) in the background until the body ends."""
    stop, begun = threading.Event(), threading.Event()

    def run():
        client, number = Client(node), 0
        while not stop.is_set():
            begun.set()
            action(client, number)
            number += 1

    with ThreadPoolExecutor(threads) as pool:
        runs = [pool.submit(run) for _ in range(threads)]
        try:
            begun.wait()
            yield
        finally:
            stop.set()
        for each in runs:
            each.result()


def await_index(node, name, exists=True):
    call = Client(node, single_connection_client=True)
    if node.settings.get("consistency") == "strong":
        call("READONLY")

    def has_arrived():
        with contextlib.suppress(redis.RedisError):
            return (name in call("FT._LIST")) == exists
    await_event(f"node {node.node_id} knows about index {name}", has_arrived, every=0.02)
    return call


def three_primaries(make_mesh, **settings):
    """Returns the nodes, which have the index and 30 keys."""
    mesh = make_mesh([2, 1, 1], start=False, writers="primary", cluster_enabled="yes", **settings)
    modes.start_together(mesh)
    modes.call(mesh, *HASHES.split())
    calls = [await_index(node, "h") for node in mesh]

    def spread():
        keys = [[f"d:{i}" for i in range(30) if call.many([f"HSET d:{i} n 0"])[0] in (0, 1)] for call in calls]
        return all(keys) and sum(map(len, keys)) == 30
    await_event("every node is a primary", spread, every=0.1)
    return mesh


def filled(node, count, pad="old"):
    call = Client(node)
    call("FT.CREATE h PREFIX 1 d: SCHEMA n NUMERIC t TEXT")
    call("EVAL", FILL, 0, count, pad)
    return call


def pages(call, reply):
    while True:
        yield [pairs(row) for row in reply[0][1:]]
        if reply[1] == 0:
            return
        reply = call("FT.CURSOR READ h", reply[1])


def rows(call, reply):
    return [row for page in pages(call, reply) for row in page]


def prepared(node):
    call = Client(node)
    call.many(SETUP)
    return call


def transact(call, script):
    return call.many(["MULTI", *script.split("; "), "EXEC"])[-1]
