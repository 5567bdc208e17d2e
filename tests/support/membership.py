"""Nodes that form or join a cluster."""
import os
import signal
import time

import mixed_data
from harness import await_event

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


def await_formed(nodes):
    """A node's stamps start 500 ms ahead. Writes within that time do not show which node's data is more recent."""
    lead_ends = time.time() + 0.51
    await_event("stamps follow the clock", lambda: time.time() > lead_ends, every=0.05)
    await_event("the cluster has an id", lambda: all(node.cluster_status()["cluster_id"] for node in nodes), every=0.02)


def await_online(nodes):
    for node in nodes:
        await_event(f"the peers of node {node.node_id} are online",
                    lambda: sum(p["state"] == "online" for p in node.cluster_status()["peers"]) == len(nodes) - 1, every=0.02)
