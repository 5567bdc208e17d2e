"""Instructions and bytes per request or element. The machine's load does not change them, so a lost gain fails here."""
import os
import re
import shutil

import pytest

import harness
from prerequisites import unavailable

# Callgrind writes its count to a new file, and resets it, whenever the marker function is called.
WRAPPER = """#!/bin/sh
case $1 in -*) exec "{program}" "$@" ;; esac
exec valgrind -q --tool=callgrind --vgdb=no --dump-before={marker} "--callgrind-out-file={out}" "{program}" "$@"
"""
MARKERS = {"proxy": "proxy_lolwut", "worker": "run_dump"}
REQUESTS, VALUE = 2000, "v" * 64
LIMITER = "local n = redis.call('incr', KEYS[1]) if n == 1 then redis.call('expire', KEYS[1], 900) end return n"

# In the proxy and the worker together, in a pipeline and with the WAL. About a fifth above what gcc 12 gives at -O3.
INSTRUCTIONS = {
    "SET": (8100, lambda i: ("SET", f"key:{i % 500}", VALUE)),
    "GET": (4000, lambda i: ("GET", f"key:{i % 500}")),
    "HSET": (9600, lambda i: ("HSET", f"hash:{i % 50}", f"field{i // 50 % 10}", "value")),
    "LPUSH": (8200, lambda i: ("LPUSH", "queue", VALUE)),
    "EVAL": (21000, lambda i: ("EVAL", LIMITER, 1, f"rate:{i % 200}")),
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

    for name, (_, command) in INSTRUCTIONS.items():
        send(client, map(command, range(500)))
        mark()
        for first in range(0, REQUESTS, 100):
            send(client, map(command, range(first, first + 100)))
        counts[name] = mark() // REQUESTS
    is_optimized = "-O3" in ((harness.BIN / "bulkheadd").resolve().parents[1] / "config.status").read_text()
    assert {name: n for name, n in counts.items() if n > INSTRUCTIONS[name][0] * (1 if is_optimized else 1.6)} == {}, counts


@pytest.mark.parametrize("name", MEMORY)
def test_bytes_per_element(make_cluster, name):
    limit, elements, commands = MEMORY[name]
    client, keys = make_cluster(shards=1).client(), min(12000, 300000 // elements)
    send(client, commands("first"))  # the tables of a database
    before = client.info("memory")["used_memory_dataset"]
    send(client, (command for i in range(keys) for command in commands(f"key:{i:012}")))
    assert 0 < (client.info("memory")["used_memory_dataset"] - before) / keys / elements <= limit
