"""A standalone node becomes a member. A conversion that did not finish can be repeated or undone (ADR 109)."""
import os
import shutil
import signal

import pytest

import manager
import mixed_data
from harness import await_event
from support.membership import Pair

MB = 1 << 20


@pytest.fixture
def pair(make_mesh):
    return Pair(make_mesh)


@pytest.mark.real_time("cpu")
def test_more_data_than_a_wal_file_holds(pair):
    node = pair.node.start()
    for batch in range(30):
        node.redis.mset({f"{{b}}{batch}:{i}": "x" * 30000 for i in range(100)})
    pair.stop()
    mixed_data.check(pair.as_member().start(), pair.expected)
    assert max(path.stat().st_size for path in node.directory.glob("wal/*/*.log")) < (64 + 17) * MB  # a file, and the buffer


@pytest.mark.real_time("cpu")
def test_a_killed_worker_converts_again(pair):
    pair.fill(6 * MB, 400_000)
    pair.convert_half()
    pair.node.kill("worker", 0)
    pair.node.await_state("ready")
    pair.check_member()


@pytest.mark.real_time("cpu")
@pytest.mark.parametrize("is_undone, shards", [(False, 2), (False, 3), (True, 2), (True, 1)])
def test_a_half_converted_directory_opens(pair, is_undone, shards):
    pair.fill(6 * MB, 400_000)
    pair.convert_half()
    pair.node.crash()
    pair.node.shards = shards
    if is_undone:
        pair.check_standalone()
    pair.check_member()


@pytest.mark.real_time("cpu")
@pytest.mark.parametrize("memory", ["lost", "kept", "kept throughout"])
def test_a_shutdown_interrupts_the_conversion(pair, tmp_path, request, memory):
    node = pair.node
    node.manager = manager.Manager(tmp_path / "notify")
    request.addfinalizer(node.manager.end)
    pair.fill(6 * MB, 400_000)
    if memory == "kept":
        node.manager.forget()
    pid = pair.convert_half()
    node.process.terminate()
    await_event("the workers are asked to stop", lambda: "stopping the workers" in node.log().rpartition("converting")[2])
    os.kill(pid, signal.SIGCONT)
    assert node.process.wait(60) == 0 and "shard 0: converted" not in node.log()
    if memory == "lost":
        node.manager.forget()
        pair.check_standalone()
    pair.check_member()
    assert node.stop() == 0


@pytest.mark.real_time("cpu")
def test_metadata_that_does_not_fit_ends_the_conversion(pair):
    pair.fill(40 * MB, 2_000_000)
    pair.as_member(node_memory="64mb")
    pair.check_refused("does not fit into node-memory")
    pair.check_standalone()


@pytest.mark.parametrize("loses_shard", [False, True])
def test_a_member_does_not_start_standalone(pair, loses_shard):
    pair.fill(2 * MB)
    shard, old = pair.node.directory / "wal/shard-0", pair.node.directory / "old"
    shutil.copytree(shard, old)
    pair.check_member()
    pair.stop()
    if loses_shard:
        shutil.rmtree(shard)
        old.rename(shard)
    pair.as_standalone()
    pair.check_refused("the data belongs to node 1")
    assert (pair.node.directory / "bulkhead.members").exists()
