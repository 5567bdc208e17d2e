"""Data that exceeds the backlog, and slow links for the state sync that follows."""
import contextlib
import re

import redis

import cluster
from cluster import write_unsent
from harness import await_event
from slow_link import SlowRelay
from support.failover import primary_of
from support.long_commands import call_ascii
from support.memory import MIB
from support.strong import serving_primary

QUEUE, JOBS = "bull:q:wait", 3500
TIGHT = {"node_memory": "80mb", "peer_backlog_size": "2mb", "cluster_audit_interval": 0, "enable_debug_command": "yes"}
TIGHT_STRONG = {"node_memory": "128mb", "maxmemory": "96mb"}
STRONG_JOBS = 55000


def length(node):
    """Returns None while the node refuses clients."""
    with contextlib.suppress(redis.ConnectionError):  # includes LOADING
        return node.redis.llen(QUEUE)
    return None


def await_length(nodes, expected):
    def has_arrived():
        lengths = list(map(length, nodes))
        assert all(each is None or each >= JOBS for each in lengths), "an answer from an incomplete copy"
        return lengths == [expected] * len(nodes)
    await_event("the queue has arrived", has_arrived, 120, every=0.02)


def fill(mesh):
    """Returns the writer and the other nodes."""
    writer = serving_primary(mesh) if mesh[0].settings["writers"] == "primary" else mesh[0]
    for _ in range(JOBS // 50):
        writer.redis.rpush(QUEUE, *["x" * 10000] * 50)
        assert writer.redis.wait(len(mesh) - 1, 50000) == len(mesh) - 1
    return writer, [node for node in mesh if node is not writer]


def push_beyond_the_backlog(node):
    write_unsent(node, "RPUSH", QUEUE, "y" * (2 * MIB + 1))


def await_same_data(mesh):
    def digest(node):
        with contextlib.suppress(redis.ConnectionError):
            return node.redis.execute_command("DEBUG", "DIGEST")
        return node
    await_event("the nodes agree", lambda: len(set(map(digest, mesh))) == 1, 120, every=0.2)


class NarrowRelay(SlowRelay):
    round_trip = loss = 0


def set_rate(mesh, rate):
    for relay in mesh.relays.values():
        relay.rate = rate


class MeteredRelay(cluster.Relay):
    """Falls silent after 12 MiB, counted from when `recorded` is set."""

    @property
    def mode(self):
        return "silent" if self._mode == "open" and len(self.recorded or "") > 12 * MIB else self._mode

    @mode.setter
    def mode(self, mode):
        self._mode = mode


def pause_causes(node):
    """Why replication into the node has paused, apart from waiting for a source that is merging a state itself.

    That wait counts as a pause only if the merge is slow, which depends on the machine's load."""
    return set(re.findall("is paused and will be retried: (.*)", node.log())) - {"earlier writes are missing"}


def fill_queue(mesh, name="jobs"):
    primary = primary_of(mesh)
    for first in range(0, STRONG_JOBS, 500):
        call_ascii(primary.redis, "RPUSH", name, *(str(i).zfill(1000) for i in range(first, first + 500)))
    assert primary.redis.wait(len(mesh) - 1, 60000) == len(mesh) - 1
    return primary


def states_received(node):
    return sum(peer["states_received"] for peer in node.cluster_status()["peers"])


def await_empty_spill_files(node):
    await_event("the spill files are empty", lambda: {path.stat().st_size for path in node.directory.glob("wal/*/spill")} == {0})


def state_syncs(mesh):
    return sum(node.log().count("state sync from") + node.log().count("more has arrived") for node in mesh)


def assert_export_fails(node, path):
    result = node.ctl("export", str(path), check=False)
    assert result.returncode != 0 and "lacks data" in result.stderr and not path.exists(), result
