"""The node follows the memory limit of its cgroup and names OOM kills. The cgroup's files are mocks."""
import os

import pytest

import harness
from harness import await_event
from test_node_memory import MIB, fill, memory

GROUPS = {1: "4:memory:/slice/service\n0::/\n", 2: "0::/slice/service\n"}
MOUNTS = {1: "sys/fs/cgroup/memory", 2: "sys/fs/cgroup"}
KILLS = {1: ("memory.oom_control", "oom_kill_disable 0\nunder_oom 0\noom_kill %d"),
         2: ("memory.events", "low 0\nhigh 0\nmax 90\noom 7\noom_kill %d\noom_group_kill 0")}


class Group:
    def __init__(self, root, version):
        self.path, self.version = root / MOUNTS[version] / "slice/service", version
        self.path.mkdir(parents=True)
        (root / "proc/self").mkdir(parents=True)
        (root / "proc/self/cgroup").write_text(GROUPS[version])
        self.environment = {**os.environ, "LD_PRELOAD": str(harness.TOOLS / "mock_cgroup.so"), "BULKHEAD_MOCK_ROOT": str(root)}
        self.write("memory.swap.max", 0)
        self.count_kills(3)

    def write(self, name, value):
        (self.path / "new").write_text(f"{value}\n")
        (self.path / "new").rename(self.path / name)

    def count_kills(self, count):
        name, text = KILLS[self.version]
        self.write(name, text % count)


@pytest.mark.parametrize("version, file", [(2, "memory.max"), (2, "../memory.high"), (1, "../memory.limit_in_bytes")])
def test_automatic_limits_follow_the_cgroup(make_cluster, tmp_path, version, file):
    group = Group(tmp_path, version)
    node = make_cluster(environment=group.environment, maxmemory_policy="allkeys-lru")
    client = node.client()
    for mib in 40, 400:
        group.write(file, mib * MIB)
        await_event("both limits follow", lambda: client.config_get("maxmemory") == {"maxmemory": str(mib * MIB * 3 // 4)}
                    and memory(node)["limit"] == mib * MIB, seconds=30, every=0.1)
        assert fill(client, "k", 200, 200000) == (200, "")
        assert (client.dbsize() < 170) == (mib == 40)
    assert "from 40 to 400 MiB" in node.log()


def test_a_set_limit_applies_up_to_that_of_the_cgroup(make_cluster, tmp_path):
    group = Group(tmp_path, 2)
    node = make_cluster(environment=group.environment, node_memory="200mb", maxmemory="150mb")
    group.write("memory.max", 40 * MIB)
    await_event("the limit falls", lambda: memory(node)["limit"] == 40 * MIB, seconds=30, every=0.1)
    assert "'node-memory'" in fill(node.client(), "k", 200, 200000)[1]
    assert "limited by the cgroup" in node.ctl("status", check=False).stdout
    group.write("memory.max", "max")
    await_event("the setting applies again", lambda: memory(node)["limit"] == 200 * MIB, every=0.1)


@pytest.mark.parametrize("version", [1, 2])
def test_only_a_kill_that_the_kernel_has_counted_is_an_oom_kill(make_cluster, tmp_path, version):
    group = Group(tmp_path, version)
    node = make_cluster(environment=group.environment)
    for shard, count in (0, 3), (1, 4), (0, 4):
        group.count_kills(count)
        node.await_successor(node.kill("worker", shard)[0])
    (line,) = (line for line in node.log().splitlines() if "OOM killer" in line)
    assert "worker 1" in line and memory(node)["oom_kills"] == 1
    for words in ["status"], ["health"], ["crash", "list"]:
        assert "OOM killer" in node.ctl(*words, check=False).stdout
