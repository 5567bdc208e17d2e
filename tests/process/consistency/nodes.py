"""The cluster under trial: a node on each host, with a disk and a clock that can fail."""
import contextlib
import shutil
import struct

import cluster
import harness
from applications.hosts import Network
from harness import await_event
from power import Disk

from .connection import Connection
from .outcomes import has_failed

PORT, PEER_PORT = 6379, 16379
SHARDS = (2, 3, 2, 1, 4)  # by host


class Node(cluster.Node):
    def __init__(self, directory, host, node_id, peers, rng, environment, settings):
        self.host, self.disk, self.backup = host, Disk(directory, rng), None
        self._clock = directory.parent / f"{directory.name}.clock"
        self._clock.write_bytes(bytes(8))
        preload = f"{self.disk.environment['LD_PRELOAD']} {harness.TOOLS / 'clock_shift.so'}"
        environment = {**self.disk.environment, "LD_PRELOAD": preload, "BULKHEAD_CLOCK_SHIFT": str(self._clock), **environment}
        # The server's own timeouts. Small limits make checkpoints and state syncs frequent.
        defaults = {**dict.fromkeys(("shutdown_timeout", "consistency_wait", "worker_frozen_ms", "shard_timeout_ms")),
                    "peer_backlog_size": "1mb", "auto_aof_rewrite_min_size": "256kb", "core_dump": "no"}
        super().__init__(directory, SHARDS[host.number % len(SHARDS)], manager=host, node_id=node_id, bind=host.address,
                         protected_mode="no", peer_bind=host.address, peer_port=PEER_PORT, environment=environment,
                         peers=" ".join(f"{peer.address}:{PEER_PORT}" for peer in peers), **defaults, **settings)
        self.port = PORT

    def __str__(self):
        return f"node {self.node_id}"

    def shift_clock(self, seconds):
        with open(self._clock, "r+b") as file:
            file.write(struct.pack("q", seconds))

    def all_pids(self):
        return [self.process.pid, *harness.children_of(self.process.pid)]

    def ask(self, requests):
        """The results, or None unless all requests succeed."""
        with contextlib.suppress(OSError), Connection((self.host.address, PORT), 5) as link:
            results = link.exchange(requests)
            return None if any(has_failed(result.reply) for result in results) else results
        return None

    def take_backup(self):
        self.backup = self.directory.parent / f"{self.directory.name}.backup"
        shutil.rmtree(self.backup, ignore_errors=True)
        shutil.copytree(self.directory, self.backup, ignore=shutil.ignore_patterns("log", "*.ctl"))

    def replace_disk(self, backup=None):
        self.lose_disk()
        if backup:
            shutil.copytree(backup, self.directory, dirs_exist_ok=True)
        self.disk.begin_again()


class Nodes(list):
    """The members. One more host is kept for a node that joins."""

    def __init__(self, directory, count, rng, environment, settings):
        self.network, self.former = Network(count + 1), []
        self._make = lambda host, node_id, peers: Node(directory / f"node{node_id}", host, node_id, peers, rng, environment, settings)
        super().__init__(self._make(host, host.number, self.network[:count]) for host in self.network[:count])
        for node in self:
            node.launch()

    def addresses(self):
        return [(host.address, PORT) for host in self.network]

    def add(self):
        hosts = [node.host for node in self]
        self.append(self._make(next(host for host in self.network if host not in hosts), len(self) + len(self.former) + 1, hosts))
        self[-1].launch()

    @staticmethod
    def _has_caught_up(node, peers):
        assert node.is_running(), f"{node} has ended with {node.process.returncode}"
        with contextlib.suppress(OSError, ValueError, AssertionError):  # while it starts
            status = node.cluster_status()
            return (node.is_all_up() and status["catch_up_state"] == "caught_up" and status["vote"] != "recovering" and
                    sum(peer["state"] == "online" for peer in status["peers"]) >= peers)
        return False

    @staticmethod
    def await_connected(node):
        def is_connected():
            with contextlib.suppress(OSError, ValueError, AssertionError):
                return node.cluster_status()["connected_peers"] > 0
            return False
        await_event(f"{node} has a peer", is_connected, 120, every=0.02)

    def await_caught_up(self, node):
        await_event(f"{node} has caught up", lambda: self._has_caught_up(node, 1), 120, every=0.1)

    def await_settled(self):
        """Waits until all members are connected and have caught up, and returns the primary."""
        return await_event("the cluster has settled", lambda: all(self._has_caught_up(node, len(self) - 1) for node in self) and
                           next((node for node in self if node.ask([("SET", "probe", 1)])), None), 120, every=0.1)
