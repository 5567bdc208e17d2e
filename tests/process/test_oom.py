"""Memory runs out in a small control group: the kernel picks a worker, never the proxy or the supervisor, and
Bulkhead's own limit comes first when it is the data that grows."""
import contextlib
import mmap
import os
import signal
import subprocess
import sys
from pathlib import Path

import harness
import pytest
import redis
from harness import await_event

pytestmark = pytest.mark.real_time("kernel")

LIMIT = 384 << 20


class MemoryGroup:
    """A memory control group below this process's own, version 1 or 2."""

    def __init__(self, limit):
        base, names = self._place()
        self.path = base / f"bulkhead-test-{os.getpid()}"
        try:
            self.path.mkdir()
            (self.path / names[0]).write_text(str(limit))
        except OSError as error:
            with contextlib.suppress(OSError):
                self.path.rmdir()
            pytest.skip(f"no control group can be made here: {error}")

    @staticmethod
    def _place():
        for line in Path("/proc/self/cgroup").read_text().splitlines():
            _, controllers, path = line.split(":", 2)
            if "memory" in controllers.split(","):
                base = Path("/sys/fs/cgroup/memory" + path)
                if base.is_dir():
                    return base, ["memory.limit_in_bytes"]
        base = Path("/sys/fs/cgroup")
        if (base / "cgroup.subtree_control").exists() and \
                "memory" in (base / "cgroup.subtree_control").read_text():
            return base, ["memory.max"]
        pytest.skip("no memory control groups on this machine")

    def used(self):
        name = "memory.usage_in_bytes" if (self.path / "memory.usage_in_bytes").exists() else \
            "memory.current"
        return int((self.path / name).read_text())

    def remove(self):
        def is_gone():
            with contextlib.suppress(FileNotFoundError):
                try:
                    self.path.rmdir()
                except OSError:
                    return False
            return True
        await_event("the control group is empty", is_gone, every=0.05)


@pytest.fixture
def group():
    made = MemoryGroup(LIMIT)
    yield made
    made.remove()


# Takes memory in the group step by step until a worker has gone, then lets go. The killer must not pick it.
HOG = """
import mmap, os, sys, time
group, pids = sys.argv[1], [int(p) for p in sys.argv[2:]]
try:
    with open("/proc/self/oom_score_adj", "w") as f:
        f.write("-1000")
except OSError:
    pass  # its score stays 0: the worker's 500 is still more
open(group + "/cgroup.procs", "w").write(str(os.getpid()))
def gone():
    for pid in pids:
        try:
            if open(f"/proc/{pid}/stat").read().rpartition(")")[2].split()[0] in "ZX":
                return pid
        except OSError:
            return pid
    return 0
held = []
while not gone():
    step = mmap.mmap(-1, 1 << 20)
    for at in range(0, 1 << 20, 4096):
        step[at] = 1
    held.append(step)
"""


def fill(client, count, size=16000, batch=200):
    pipe = client.pipeline(transaction=False)
    for i in range(count):
        pipe.set(f"big:{i}", b"x" * size)
        if i % batch == batch - 1:
            pipe.execute()
    pipe.execute()


def test_oom_killer_takes_a_worker(group, make_cluster):
    cluster = make_cluster(shards=2, proxies=1, cgroup=group.path, maxmemory="300mb")
    cluster.expect_errors(r"worker")
    client = cluster.client()
    fill(client, 11000)
    for first in range(0, 11000, 20):  # the proxy maps what it reads: the kernel counts that against it too
        pipe = client.pipeline(transaction=False)
        for i in range(first, first + 20):
            pipe.get(f"big:{i}")
        assert list(map(len, pipe.execute())) == [16000] * 20
    before = cluster.pids()
    load = cluster.load(clients=10, small=True, probes=1).await_running()
    hog = subprocess.run([sys.executable, "-c", HOG, str(group.path), *map(str, before.values())],
                         capture_output=True, text=True, timeout=300, check=False)
    # Killing workers frees none of the data, so in the same breath the killer may come to the hog too.
    assert hog.returncode in (0, -signal.SIGKILL), f"{hog.returncode} {hog.stderr}"
    gone = {key for key, pid in before.items() if not harness.is_alive(pid)}
    assert gone and {role for role, _ in gone} == {"worker"}, f"the kernel picked {gone}"
    cluster.await_all_up()
    load.await_progress(20)
    load.stop_clean()
    after = cluster.pids()
    assert after["supervisor", 0] == before["supervisor", 0]
    assert after["proxy", 0] == before["proxy", 0]
    assert sum(r["deaths"] for r in cluster.status()["roles"] if r["role"] == "worker") >= 1
    assert all(r["start"] != "cold" for r in cluster.status()["roles"])
    assert len(client.get("big:0")) == 16000
    print(f"OOM kill in a group of {LIMIT >> 20} MiB: {sorted(gone)}; warm, 0 errors")


def test_our_limit_comes_before_the_kernels(group, make_cluster):
    """maxmemory is a share of the group's limit by default: writes are refused, nothing is killed."""
    cluster = make_cluster(shards=2, proxies=1, cgroup=group.path)
    client = cluster.client()
    before = cluster.pids()
    with pytest.raises(redis.ResponseError, match="OOM"):
        fill(client, LIMIT // 16000, batch=20)
    used = group.used()
    assert cluster.pids() == before
    assert used < LIMIT
    assert len(client.get("big:0")) == 16000
    assert client.delete("big:0") == 1
    print(f"data alone: refused at {used >> 20} of {LIMIT >> 20} MiB, nothing killed")


def reply_of(client, key):
    """The value, or the text of the error."""
    try:
        return client.get(key)
    except redis.ResponseError as error:
        return str(error)


def test_node_memory_comes_before_the_kernel(group, make_cluster):
    """Without maxmemory too: data, huge single requests and clients that do not read; nothing is killed."""
    cluster = make_cluster(shards=2, proxies=1, cgroup=group.path, maxmemory=0)
    client = cluster.client()
    before = cluster.pids()
    assert cluster.status()["memory"]["limit"] == LIMIT
    with pytest.raises(redis.ResponseError, match="OOM"):
        fill(client, LIMIT // 16000, batch=20)
    for offset in (500 << 20, 100 << 20):
        with pytest.raises(redis.ResponseError, match="OOM"):
            client.setrange("huge", offset, b"x")
    used = group.used()
    assert used < LIMIT
    assert client.delete(*[f"big:{i}" for i in range(12000)]) > 10000
    await_event("there is room", lambda: cluster.status()["memory"]["state"] == "easy")
    client.set("some", b"v" * (2 << 20))
    crowd = [cluster.connect() for _ in range(30)]
    for s in crowd:
        s.sendall(harness.resp("GET", "some") * 20)
    for s in crowd:
        harness.receive(s, lambda d: len(d) > 1000)
    assert cluster.pids() == before
    for s in crowd:
        s.close()
    # What was lent to the crowd goes with it, and the next measurement tells.
    await_event("there is room for a reply again", lambda: reply_of(client, "some") == "v" * (2 << 20))
    assert cluster.pids() == before
    print(f"data, then requests, then replies: refused at {used >> 20} of {LIMIT >> 20} MiB, nothing killed")


def may_lower_scores():
    """In a child, because what was lowered cannot always be raised again."""
    attempt = "import os; os.write(os.open('/proc/self/oom_score_adj', os.O_WRONLY), b'-900')"
    return subprocess.run([sys.executable, "-c", attempt], stderr=subprocess.DEVNULL,
                          check=False).returncode == 0


def test_scores(make_cluster):
    cluster = make_cluster(shards=2, proxies=1)
    scores = {key: int(Path(f"/proc/{pid}/oom_score_adj").read_text())
              for key, pid in cluster.pids().items()}
    assert scores["worker", 0] == scores["worker", 1] == 500
    if not may_lower_scores():
        pytest.skip("workers have 500; this machine does not let a process lower its score, so the others "
                    f"keep {scores['proxy', 0]}")
    assert scores["supervisor", 0] == -900 and scores["proxy", 0] == -300
