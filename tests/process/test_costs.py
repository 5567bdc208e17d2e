"""Instructions, round trips and bytes per request or element. The machine's load does not change them, so a lost gain fails here."""
import os
import re
import shutil

import pytest

import harness
from prerequisites import unavailable
from support.cross_shard import cost_of, start
from support.wires import run

# Callgrind writes its count to a new file, and resets it, whenever the marker function is called.
WRAPPER = """#!/bin/sh
case $1 in -*) exec "{program}" "$@" ;; esac
exec valgrind -q --tool=callgrind --vgdb=no --dump-before={marker} "--callgrind-out-file={out}" "{program}" "$@"
"""
MARKERS = {"proxy": "proxy_lolwut", "worker": "run_dump"}
ROUNDS = 4  # the cheapest counts, because periodic work falls into some
REQUESTS, VALUE = 500, "v" * 64
LIMITER = "local n = redis.call('incr', KEYS[1]) if n == 1 then redis.call('expire', KEYS[1], 900) end return n"
LONG = "m" * 16000


def copies_of(fill, *command):
    return lambda i: fill if i == 0 else command


# In the proxy and the worker together, in a pipeline and with the WAL. About a fifth above what gcc 12 gives at -O3.
INSTRUCTIONS = {
    "SET": (5200, lambda i: ("SET", f"key:{i % 500}", VALUE)),
    "GET": (1600, lambda i: ("GET", f"key:{i % 500}")),
    "HSET": (6200, lambda i: ("HSET", f"hash:{i % 50}", f"field{i // 50 % 10}", "value")),
    "LPUSH": (5300, lambda i: ("LPUSH", "queue", VALUE)),
    "EVAL": (22500, lambda i: ("EVAL", LIMITER, 1, f"rate:{i % 200}")),
    "ZRANGESTORE of a long member": (31000, copies_of(("ZADD", "zset", 1, LONG), "ZRANGESTORE", "copy", "zset", 0, -1)),
    "COPY of a long member": (28000, copies_of(("SADD", "set", LONG), "COPY", "set", "copy", "REPLACE")),
    "COPY of a long field": (28000, copies_of(("HSET", "hash", LONG, 1), "COPY", "hash", "copy", "REPLACE")),
}

# Requests with keys on two shards, of which a pipeline must share a few round trips between the workers. A is a set, and B a list.
ROUND_TRIPS = {
    "SUNIONSTORE": lambda a, b, c: [("SUNIONSTORE", c, a)],
    "MULTI": lambda a, b, c: [("MULTI",), ("COPY", a, c), ("EXPIRE", c, "900"), ("EXEC",)],
    "WATCH": lambda a, b, c: [("WATCH", a, c), ("MULTI",), ("SUNIONSTORE", c, a), ("EXEC",)],
    "BLPOP": lambda a, b, c: [("RPUSH", b, "x"), ("BLPOP", b, c, "1")],
    "SINTER after a write": lambda a, b, c: [("SADD", a, "x"), ("SINTER", a, c)],
    "SINTER and PUBLISH": lambda a, b, c: [("SINTER", a, c), ("PUBLISH", c, "x")],
    "TOUCH": lambda a, b, c: [("TOUCH", a, c)],
    "script that returns a write": lambda a, b, c: [("EVAL", "return redis.call('SUNIONSTORE', KEYS[2], KEYS[1])", "2", a, c)],
    "script that returns a pop": lambda a, b, c: [("EVAL", "redis.call('RPUSH', KEYS[1], 1) return redis.call('LPOP', KEYS[1])", "2", b, c)],
}

# Bytes per element, the elements of a key, and its commands. tests/unit/test_replica_memory.c has the bytes on a member.
MEMORY = {
    "counter with a TTL": (80, 1, lambda key: [("INCR", key), ("EXPIRE", key, 9000)]),
    "hash of 300": (37.5, 300, lambda key: [("HSET", key, *(x for i in range(300) for x in (f"field:{i:07}", "v" * 16)))]),
    "hash of 40": (37.5, 40, lambda key: [("HSET", key, *(x for i in range(40) for x in (f"field:{i:07}", "v" * 16)))]),
    "set of 50 close integers": (2.6, 50, lambda key: [("SADD", key, *range(100000, 100050))]),
    "set of 50 integers below a million": (4.4, 50, lambda key: [("SADD", key, *range(0, 1000000, 20000))]),
    "set of 50 times of a day": (5.7, 50, lambda key: [("SADD", key, *range(1700000000000, 1700086400000, 1728000))]),
    "set of 70 names, added in halves": (19.5, 70, lambda key: [("SADD", key, *(f"member:{i:09}" for i in range(n, 70, 2))) for n in (0, 1)]),
    "list of 30, pushed in halves": (71, 30, lambda key: [("LPUSH", key, *[VALUE] * 15)] * 2),
    "list of 10": (25, 10, lambda key: [("RPUSH", key, *(f"member:{i:09}" for i in range(10)))]),
}


def send(client, commands):
    pipe = client.pipeline(transaction=False)
    for command in commands:
        pipe.execute_command(*command)
    pipe.execute()


def counted_programs(directory):
    """The supervisor starts the programs that lie beside it."""
    directory.mkdir()
    for program in harness.BIN.glob("bulkhead*"):
        role, copy = program.name.rpartition("-")[2], directory / program.name
        if role in MARKERS:
            copy.write_text(WRAPPER.format(program=program, marker=MARKERS[role], out=directory / role))
            copy.chmod(0o755)
        elif os.access(program, os.X_OK):
            shutil.copy(program, copy)
    return directory


@pytest.mark.real_time("programs")
def test_instructions_per_request(make_cluster, tmp_path):
    if not shutil.which("valgrind"):
        unavailable("valgrind is not installed")
    programs = counted_programs(tmp_path / "programs")
    # Polling would count idle time, and the sandbox forbids callgrind's system calls.
    node = make_cluster(shards=1, programs=programs, appendonly="yes", spin_usec=0, sandbox="no", hz=1, arena_gib=1, worker_stall_ms=600000)
    client, marks, counts = node.client(), 0, {}

    def mark():
        nonlocal marks
        send(client, [("LOLWUT",), ("DUMP", "absent")])
        marks += 1
        return sum(int(re.search(r"^summary: (\d+)", (programs / f"{role}.{marks}").read_text(), re.MULTILINE)[1]) for role in MARKERS)

    def instructions_of(command):
        for first in range(0, REQUESTS, 100):
            send(client, map(command, range(first, first + 100)))
        return mark() // REQUESTS

    for name, (_, command) in INSTRUCTIONS.items():
        send(client, map(command, range(500)))
        mark()
        counts[name] = min(instructions_of(command) for _ in range(ROUNDS))
    is_optimized = "-O3" in ((harness.BIN / "bulkheadd").resolve().parents[1] / "config.status").read_text()
    assert {name: n for name, n in counts.items() if n > INSTRUCTIONS[name][0] * (1 if is_optimized else 2.5)} == {}, counts


@pytest.mark.parametrize("name", ROUND_TRIPS)
def test_round_trips_per_pipeline(make_cluster, name):
    """The keys change sides from request to request, so each shard would be the better coordinator of half of them."""
    node, _, wire, _ = start(make_cluster, shards=2)
    a, b, c = ([node.keys_on(shard, 20, prefix) for shard in range(2)] for prefix in "abc")
    keys = [(a[side][i], b[side][i], c[1 - side][i]) for i in range(20) for side in range(2)]
    run(wire, *(("SADD", key, "x") for key, _, _ in keys))

    def is_cheap():  # a worker that is kept from running causes a retry
        replies, round_trips, sent_again = cost_of(wire, *(command for each in keys for command in ROUND_TRIPS[name](*each)), ("PING",))
        assert not [reply for reply in replies if reply is None or isinstance(reply, Exception)]
        return round_trips <= 8 and sent_again == 0

    harness.await_event("40 requests take few round trips", is_cheap)


@pytest.mark.parametrize("name", MEMORY)
def test_bytes_per_element(make_cluster, name):
    limit, elements, commands = MEMORY[name]
    client, keys = make_cluster(shards=1).client(), min(12000, 300000 // elements)
    send(client, commands("first"))  # the tables of a database
    before = client.info("memory")["used_memory_dataset"]
    send(client, (command for i in range(keys) for command in commands(f"key:{i:012}")))
    assert 0 < (client.info("memory")["used_memory_dataset"] - before) / keys / elements <= limit
