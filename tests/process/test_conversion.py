"""A standalone node becomes a member. A conversion that did not finish can be repeated or undone (ADR 109)."""
import os
import shutil
import signal

import pytest

import manager
import mixed_data
from harness import await_event

MB = 1 << 20
MEMBER_SETTINGS = ("node_id", "peers", "peer_port", "cluster_secret")
REFUSED = ("cannot start", "exit.* 78", "held")


class Pair:
    """A standalone node with two shards, and an empty peer that has not started."""

    def __init__(self, make_mesh):
        self.node, self.peer = self.mesh = make_mesh([2, 1], start=False, enable_debug_command="yes")
        self._member = dict(self.node.settings)
        self.expected = None
        self.as_standalone()

    def as_standalone(self):
        self.node.settings = {name: value for name, value in self._member.items() if name not in MEMBER_SETTINGS}
        return self.node

    def as_member(self, **settings):
        self.node.settings = {**self._member, **settings}
        return self.node

    def fill(self, size, elements=0):
        """Shard 0 also gets small lists with so many `elements`, which make its conversion slow and its metadata large.
        They are in a database that is not compared, because their digests would take longer than the test."""
        mixed_data.fill(self.node.start(), size)
        self.node.client(db=7).eval(
            "local row = {} for i = 1, 100 do row[i] = i end "
            "for i = 1, ARGV[1] / 100 do redis.call('RPUSH', KEYS[1] .. i, unpack(row)) end", 1, "{b}", elements)
        self.stop()

    def stop(self):
        self.expected = mixed_data.digests(self.node)
        assert self.node.stop() == 0

    def convert_half(self):
        """Returns the pid of shard 0's worker, which is stopped in its conversion. Shard 1 has finished."""
        node = self.as_member()
        node.launch()
        await_event("shard 0 converts", lambda: "shard 0: converting" in node.log())
        pid = node.pid("worker", 0)
        os.kill(pid, signal.SIGSTOP)
        await_event("shard 1 has converted", lambda: "shard 1: converted" in node.log())
        assert "shard 0: converted" not in node.log()
        return pid

    def check_standalone(self):
        """It has the data, and can change values that had dots."""
        mixed_data.check(self.as_standalone().start(), self.expected)
        assert not (self.node.directory / "bulkhead.members").exists()
        for number in range(2, 10, 2):
            for words in ("SADD {%d}set3 x", "HSET {%d}hash3 x y", "ZADD {%d}zset3 0 x", "LPOP {%d}list3", "DEL {%d}list4"):
                assert self.node.redis.execute_command(*(words % number).split())
        self.node.redis.save()
        self.stop()

    def check_member(self):
        if not self.node.is_running():
            self.as_member().start()
        self.peer.start().await_catch_up()
        await_event("the peer has the data", lambda: mixed_data.digests(self.peer) == self.expected, every=0.2)
        mixed_data.check(self.node, self.expected)

    def check_refused(self, message):
        self.node.expect_errors(message, *REFUSED)
        self.node.launch()
        assert self.node.process.wait(60) == 78 and message in self.node.log()


@pytest.fixture
def pair(make_mesh):
    return Pair(make_mesh)


def test_more_data_than_a_wal_file_holds(pair):
    node = pair.node.start()
    for batch in range(30):
        node.redis.mset({f"{{b}}{batch}:{i}": "x" * 30000 for i in range(100)})
    pair.stop()
    mixed_data.check(pair.as_member().start(), pair.expected)
    assert max(path.stat().st_size for path in node.directory.glob("wal/*/*.log")) < (64 + 17) * MB  # a file, and the buffer


def test_a_killed_worker_converts_again(pair):
    pair.fill(6 * MB, 400_000)
    pair.convert_half()
    pair.node.kill("worker", 0)
    pair.node.await_state("ready")
    pair.check_member()


@pytest.mark.parametrize("is_undone, shards", [(False, 2), (False, 3), (True, 2), (True, 1)])
def test_a_half_converted_directory_opens(pair, is_undone, shards):
    pair.fill(6 * MB, 400_000)
    pair.convert_half()
    pair.node.crash()
    pair.node.shards = shards
    if is_undone:
        pair.check_standalone()
    pair.check_member()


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
