"""Time, pause and memory of `bulkheadctl reshard` under load: scripts/bench --only reshard."""
import concurrent.futures
import contextlib
import os
import random
import socket
import subprocess
import threading
import time
from pathlib import Path

import redis

import failover
from harness import resp, status_kib

MEGABYTES = (200, 2000)
COUNTS = (2, 8, 3)
VALUE = b"v" * 400  # the servers do not compress it, so that the data keeps its size
KEY_BYTES = 460  # in memory, with that value
BATCH, BATCHES_PER_S = 10, 1000  # of a SET and a GET each


def fill(client, keys, peers):
    """Reads the keys too, so that the proxy has their pages mapped, as after a long run."""
    for first in range(0, keys, 2000):
        names = range(first, min(first + 2000, keys))
        client.mset(dict.fromkeys(names, VALUE))
        client.wait(peers, 60000)
    for first in range(0, keys, 500):
        client.mget(range(first, first + 500, 10))


def longest_wait_ms(port, keys, is_over):
    """Sends 20,000 commands per second, and fails on any wrong reply."""
    expected, longest, due = (b"+OK\r\n$%d\r\n%s\r\n" % (len(VALUE), VALUE)) * BATCH, 0, time.monotonic()
    pair = resp("SET", "K", VALUE) + resp("GET", "K")
    template = pair.replace(b"$1\r\nK", b"%s") * BATCH
    with socket.create_connection(("127.0.0.1", port)) as sock, sock.makefile("rb") as replies:
        while not is_over.is_set():
            names = (b"%d" % random.randrange(keys) for _ in range(2 * BATCH))
            request, began = template % tuple(b"$%d\r\n%s" % (len(name), name) for name in names), time.monotonic()
            sock.sendall(request)
            assert replies.read(len(expected)) == expected
            longest = max(longest, time.monotonic() - began)
            due += 1 / BATCHES_PER_S
            time.sleep(max(0, due - time.monotonic()))
    return longest * 1000


def resident_mb(bench, server):
    """All shared memory that the supervisor holds, and the private memory of all processes."""
    segments, private = {}, 0
    for path in Path(f"/proc/{server.process.pid}/fd").iterdir():
        with contextlib.suppress(OSError):
            if os.readlink(path).startswith("/memfd:"):
                segment = path.stat()
                segments[segment.st_ino] = segment.st_blocks * 512
    for pid in bench.children(server.process.pid):
        with contextlib.suppress(OSError):
            private += status_kib(pid, "RssAnon") * 1024
    return (sum(segments.values()) + private) / 1e6


def measure(bench, server, keys, count):
    """Returns the seconds, the longest wait and the extra memory at the peak."""
    is_over = threading.Event()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        wait_ms = pool.submit(longest_wait_ms, server.port, keys, is_over)
        time.sleep(2)
        peak = before = resident_mb(bench, server)
        began = time.monotonic()
        with subprocess.Popen(["src/bulkheadctl", "--dir", server.dir, "reshard", str(count)], cwd=bench.TOP,
                              stdout=subprocess.DEVNULL) as command:
            while command.poll() is None:
                peak = max(peak, resident_mb(bench, server))
                time.sleep(0.04)
        seconds = time.monotonic() - began
        time.sleep(1)
        is_over.set()
    assert command.returncode == 0
    return seconds, wait_ms.result(), peak - before


def print_rows(bench, server, megabytes, nodes):
    keys, client = round(megabytes * 1e6 / KEY_BYTES), redis.Redis(port=server.port)
    fill(client, keys, nodes - 1)
    while client.info("persistence")["aof_rewrite_in_progress"]:
        time.sleep(0.1)
    for old, new in zip(COUNTS, COUNTS[1:]):
        data = client.info("memory")["used_memory"] / 1e6
        seconds, wait_ms, extra = measure(bench, server, keys, new)
        assert client.dbsize() == keys
        label = f"{data:,.0f}" + (f", primary of {nodes} nodes" if nodes > 1 else "")
        print(f"| {label} | {old} → {new} | {seconds:.1f} | {wait_ms:.0f} | {extra:,.0f} |", flush=True)


def run(bench, options):
    print("\n| data, MB | shards | seconds | longest wait, ms | extra memory, MB |\n|---|---|---|---|---|")
    for megabytes in MEGABYTES:
        server = bench.bulkhead(type(options)(**{**vars(options), "shards": COUNTS[0]}), "everysec",
                                settings={"maxmemory": 0, "compression": "no"})
        try:
            print_rows(bench, server, megabytes * options.scale, 1)
        finally:
            server.stop()
    with contextlib.ExitStack() as stack:
        nodes = failover.start_members(bench, stack, [["appendonly=yes", "maxmemory=0", "compression=no", "writers=primary"]] * 3)
        failover.wait_for("node 1 is the primary", lambda: failover.control(bench, nodes[0], "cluster", "failover", "--to", "1"))
        print_rows(bench, nodes[0], MEGABYTES[0] * options.scale, len(nodes))
