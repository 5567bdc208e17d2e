"""A core dump shows the process, not the dataset: it is small, and taking it makes the arena no bigger."""
import os
import resource
import signal
import time
from pathlib import Path

import harness
import pytest
from harness import await_event, descriptors, long_or_short

pytestmark = pytest.mark.real_time("kernel")

CORE_MAX = 64 << 20


def shared_mappings(pid):
    """[(name, flags)] of the mappings of memfds."""
    found, name = [], None
    for line in Path(f"/proc/{pid}/smaps").read_text().splitlines():
        fields = line.split()
        if fields[0].endswith(":"):
            if fields[0] == "VmFlags:" and name is not None:
                found.append((name, set(fields[1:])))
        else:
            name = " ".join(fields[5:]) if "memfd:" in line else None
    return found


def test_no_shared_mapping_is_dumped_or_inherited(make_cluster):
    """MADV_DONTDUMP and MADV_DONTFORK are on every mapping of every role."""
    cluster = make_cluster(shards=2, proxies=1)
    cluster.client().set("k", "v" * 100000)
    for (role, index), pid in cluster.pids().items():
        mappings = shared_mappings(pid)
        assert mappings, f"{role} {index} maps nothing"
        for name, flags in mappings:
            assert {"dd", "dc"} <= flags, f"{role} {index}: {name} has flags {flags}"


def arena_bytes(cluster):
    """Memory that the only shard's arena takes, through the supervisor's descriptor."""
    return max(os.stat(fd).st_blocks * 512 for fd, name in descriptors(cluster.process.pid).items() if "arena" in name)


def core_files(cluster):
    return sorted(cluster.directory.glob("core*"))


@pytest.mark.parametrize("role", ["worker", "proxy"])
def test_core_is_small(make_cluster, role):
    pattern = Path("/proc/sys/kernel/core_pattern").read_text().strip()
    if pattern.startswith(("|", "/")):
        pytest.skip(f"cores of this machine go elsewhere: kernel.core_pattern = {pattern}")
    data = long_or_short(1 << 30, 200 << 20)
    cluster = make_cluster(shards=1, proxies=1, maxmemory="0",
                           rlimits={resource.RLIMIT_CORE: resource.RLIM_INFINITY})
    cluster.expect_errors(r".")
    client = cluster.client()
    pipe = client.pipeline(transaction=False)
    for i in range(data >> 20):
        pipe.set(f"big:{i}", b"x" * (1 << 20))
        if i % 32 == 31:
            pipe.execute()
    pipe.execute()
    if role == "proxy":  # it has read much of the arena
        for i in range(data >> 20):
            client.get(f"big:{i}")
    assert arena_bytes(cluster) >= data

    def is_settled():  # the shard's own upkeep has come to rest
        first = arena_bytes(cluster)
        time.sleep(0.3)
        return first == arena_bytes(cluster)
    await_event("the arena is at rest", is_settled)
    before = arena_bytes(cluster)

    slot = cluster.slot(role, 0)
    os.kill(cluster.process.pid, signal.SIGSTOP)  # so that no successor empties the arena meanwhile
    try:
        os.kill(slot["pid"], signal.SIGSEGV)
        await_event("the core is written", lambda: harness.process_state(slot["pid"]) == "Z", 60)
        after = arena_bytes(cluster)
    finally:
        os.kill(cluster.process.pid, signal.SIGCONT)
    cores = core_files(cluster)
    assert cores, f"no core in {cluster.directory} (core_pattern {pattern})"
    size = max(max(c.stat().st_size, c.stat().st_blocks * 512) for c in cores)
    for core in cores:
        core.unlink()
    print(f"core of a {role} with {before >> 20} MiB of data: {size / (1 << 20):.1f} MiB; "
          f"the arena grew by {(after - before) >> 10} KiB")
    assert size < CORE_MAX
    assert after <= before + (1 << 20)
    cluster.await_successor(slot)
    assert "core dumped" in cluster.log()
