"""The node follows the memory limit of its cgroup and names OOM kills. The cgroup's files are mocks."""
import pytest

from harness import await_event
from support.cgroups import Group
from support.memory import MIB, fill, memory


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
