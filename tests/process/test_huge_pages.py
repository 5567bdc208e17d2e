"""collapse-pages: full ranges of a large arena move to huge pages, and take no more memory there."""
import contextlib
import os
import platform
from pathlib import Path

import pytest
from harness import await_event

MIB = 1 << 20
FILL = "for i = ARGV[1], ARGV[2] do redis.call('SET', ARGV[3] .. i, string.rep(string.char(65 + i % 26), ARGV[4])) end"


def kernel_collapses():
    policy = Path("/sys/kernel/mm/transparent_hugepage/shmem_enabled")
    release = tuple(int(part) for part in platform.release().partition("-")[0].split(".")[:2])
    return release >= (6, 1) and os.sysconf("SC_PAGE_SIZE") == 4096 and policy.exists() and any(
        f"[{word}]" in policy.read_text() for word in ("never", "advise"))


pytestmark = pytest.mark.skipif(not kernel_collapses(), reason="needs Linux 6.1 with 4 KiB pages, and shmem_enabled never or advise")


def fill(client, prefix, count, size):
    for first in range(0, count, 500):
        client.eval(FILL, 0, first, first + 499, prefix, size)


def huge_bytes(cluster):
    lines = Path(f"/proc/{cluster.pid('worker', 0)}/smaps_rollup").read_text().splitlines()
    return next(int(line.split()[1]) for line in lines if line.startswith("ShmemPmdMapped:")) << 10


def arena_bytes(cluster):
    folder = Path(f"/proc/{cluster.process.pid}/fd")
    for fd in folder.iterdir():
        with contextlib.suppress(FileNotFoundError):  # another descriptor has been closed
            if "memfd:bulkhead-arena-0" in os.readlink(fd):
                return fd.stat().st_blocks * 512
    raise AssertionError("the supervisor does not hold the arena")


@pytest.mark.real_time("kernel")
def test_full_ranges_become_huge_and_are_returned(make_cluster):
    cluster = make_cluster(shards=1, proxies=1, appendonly="no")
    client = cluster.client()
    fill(client, "sparse", 2000, 16000)  # each uses a quarter of its chunk
    fill(client, "dense", 20000, 4000)
    await_event("most of the dense values are in huge pages", lambda: huge_bytes(cluster) >= 48 * MIB, every=0.1)
    assert arena_bytes(cluster) < 130 * MIB

    cluster.await_successor(cluster.kill("worker", 0)[0])
    await_event("the successor maps them", lambda: huge_bytes(cluster) >= 48 * MIB, every=0.1)
    for i in range(0, 20000, 97):
        assert client.get(f"dense{i}") == chr(65 + i % 26) * 4000

    client.eval("for i = 0, 19999 do if i % 400 > 0 then redis.call('DEL', 'dense' .. i) end end", 0)
    await_event("the freed parts of huge pages are returned", lambda: arena_bytes(cluster) < 48 * MIB, every=0.1)
    assert client.get("dense400") == chr(65 + 400 % 26) * 4000
