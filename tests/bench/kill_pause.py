"""How long kill -9 of a worker pauses its clients, by the size of the shard: scripts/bench --only kill."""
import json
import os
import signal
import statistics
import subprocess
import time
from pathlib import Path

import redis

GIGABYTES = (0.4, 4, 12)
VALUE_BYTES = 1000000
KILLS = 5


def worker_pid(bench, server):
    status = subprocess.run(["src/bulkheadctl", "--dir", server.dir, "status", "--json"], cwd=bench.TOP, check=True,
                            capture_output=True).stdout
    return next(role["pid"] for role in json.loads(status)["roles"] if role["role"] == "worker")


def mapped_gigabytes(pid):
    status = Path(f"/proc/{pid}/status").read_text(encoding="ascii")
    return int(status.split("RssShmem:")[1].split()[0]) * 1024 / 1e9


def slowest_reply_ms(client, pid):
    """From the kill until the kernel has freed the old process, which runs beside its successor."""
    slowest, began = 0, time.monotonic()
    os.kill(pid, signal.SIGKILL)
    while True:
        is_gone = not os.path.exists(f"/proc/{pid}")
        client.incr("probe")
        now = time.monotonic()
        slowest, began = max(slowest, now - began), now
        if is_gone:
            return slowest * 1000


def measure(bench, server, gigabytes):
    client = redis.Redis(port=server.port)
    keys = range(round(gigabytes * 1e9 / VALUE_BYTES))
    for key in keys:
        client.setrange(key, VALUE_BYTES - 1, "x")
    pauses, mapped = [], []
    for _ in range(KILLS):
        for key in keys:  # a new worker has no page tables to free until it has touched the data
            client.bitcount(key)
        pid = worker_pid(bench, server)
        mapped.append(mapped_gigabytes(pid))
        pauses.append(slowest_reply_ms(client, pid))
    print(f"| {gigabytes:g} | {min(mapped):.1f} | {pauses[0]:.1f} | {statistics.median(pauses):.1f} | {max(pauses):.1f} |",
          flush=True)


def run(bench, options):
    print(f"\n| shard, GB | mapped by the worker, GB | first kill, ms | median of {KILLS}, ms | longest, ms |")
    print("|---|---|---|---|---|")
    one_shard = type(options)(**{**vars(options), "shards": 1})
    for gigabytes in GIGABYTES:
        server = bench.bulkhead(one_shard, settings={"maxmemory": 0})
        try:
            measure(bench, server, gigabytes * options.scale)
        finally:
            server.stop()
