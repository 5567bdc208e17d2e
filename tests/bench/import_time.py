"""Time of `bulkheadctl import` beside Redis 8.8's own load of the same RDB file, for scripts/bench."""
import argparse
import functools
import os
import subprocess
import time
from types import ModuleType
from typing import Any

import shapes

# Fills keys ARGV[1] to ARGV[2]: strings with a TTL, and small hashes, lists, sets and sorted sets.
MIXED = """
for i = tonumber(ARGV[1]), tonumber(ARGV[2]) do
  local key, text = 'key:' .. i, redis.sha1hex(i)
  if i % 5 == 0 then redis.call('SET', key, text .. text:reverse(), 'EX', 86400)
  elseif i % 5 == 1 then redis.call('HSET', key, 'id', i, 'name', text:sub(20), 'token', text, 'visits', i % 97, 'plan', 'free')
  elseif i % 5 == 2 then redis.call('RPUSH', key, i, text, i + 1, text:sub(9), i + 2)
  elseif i % 5 == 3 then redis.call('SADD', key, i, i + 7, i + 9, i % 13, 1)
  else redis.call('ZADD', key, 1, text, 2, i, i, 'a', 4, 'b', 5, 'c') end
end"""
BATCH = 100000


def fill_strings(redis: Any, keys: int) -> None:
    redis.call("DEBUG", "POPULATE", str(keys))


def fill_mixed(redis: Any, keys: int) -> None:
    for first in range(0, keys, BATCH):
        redis.call("EVAL", MIXED, "0", str(first), str(min(first + BATCH, keys) - 1))


def reload_redis(redis: Any, top: str) -> tuple[float, float]:
    """Returns the wall and CPU seconds of a new process that loads the file."""
    redis.process.kill()
    redis.process.wait()
    begun = time.monotonic()
    redis.process = subprocess.Popen(redis.args, stdout=redis.log, stderr=redis.log, cwd=top)
    while redis.process.poll() is None:
        try:
            if redis.call("PING") == "PONG":
                break
        except OSError:
            pass
        time.sleep(0.01)
    return time.monotonic() - begun, redis.cpu()


def import_file(bench: ModuleType, node: Any, path: str, keys: int) -> tuple[float, float]:
    """Returns the wall seconds, and the CPU seconds of the server and bulkheadctl together."""
    try:
        begun, cpu = time.monotonic(), node.cpu() + bench.children_cpu()
        subprocess.run(["src/bulkheadctl", "--dir", node.dir, "import", path], check=True, cwd=bench.TOP,
                       stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        result = time.monotonic() - begun, node.cpu() + bench.children_cpu() - cpu
        assert node.call("DBSIZE") == str(keys)
        return result
    finally:
        node.stop()


def run(bench: ModuleType, options: argparse.Namespace) -> None:
    print("\n| file | server | seconds | µs per key | × Redis | CPU seconds |\n|---|---|---|---|---|---|")
    for name, fill, keys in (("strings", fill_strings, 10**6), ("strings", fill_strings, 10**7), ("mixed types", fill_mixed, 10**6)):
        keys = int(keys * options.scale)
        redis = bench.Server("redis", [shapes.program_of(bench, "redis"), "--bind", "127.0.0.1", "--port", "{port}",
                                       "--dir", "{dir}", "--save", "", "--enable-debug-command", "yes"])
        try:
            fill(redis, keys)
            redis.call("SAVE")
            path = os.path.join(redis.dir, "dump.rdb")
            row = functools.partial(print_row, f"{keys:,} keys, {name}, {os.path.getsize(path) / 1e6:.0f} MB", keys)
            theirs = reload_redis(redis, bench.TOP)
            row("Redis", theirs, theirs)
            for label, fsync in (("Bulkhead", None), ("Bulkhead with the WAL", "everysec")):
                row(label, import_file(bench, bench.bulkhead(options, fsync), path, keys), theirs)
        finally:
            redis.stop()


def print_row(file: str, keys: int, server: str, times: tuple[float, float], redis: tuple[float, float]) -> None:
    print(f"| {file} | {server} | {times[0]:.2f} | {times[0] / keys * 1e6:.2f} | {times[0] / redis[0]:.2f} | {times[1]:.2f} |", flush=True)
