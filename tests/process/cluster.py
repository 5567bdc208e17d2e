"""Replicated nodes under test. A Node is one bulkheadd (which harness.py calls a Cluster); a Mesh is several.

    mesh = make_mesh([1, 2, 4], relayed=True)     # shard counts; the fixture is in conftest.py
    a, b, c = mesh
    mesh.partition([a], [b, c])
    a.redis.incr("n")
    mesh.heal()
    assert mesh.await_converged()[0, b"n"].value == b"1"
"""
import collections
import contextlib
import functools
import itertools
import json
import os
import select
import shutil
import signal
import socket
import threading
import time

import redis

import harness
import plain_client
from harness import await_event

SECRET = "4f1c9a7e2b6d8035e1a9c7f3b5d20846"
Item = collections.namedtuple("Item", "type expiry value")


class Relay:
    """Forwards loopback connections to a port. Mode "cut" closes them; "silent" keeps them open and forwards nothing."""

    def __init__(self, target_port):
        self.target_port = target_port
        self.mode = "open"
        self.recorded = None  # set it to a bytearray to record the traffic
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.port = self._listener.getsockname()[1]
        threading.Thread(target=self._accept, daemon=True).start()

    def _accept(self):
        with self._listener, contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self._serve, args=self._listener.accept()[:1], daemon=True).start()

    def _serve(self, near):
        with near, contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", self.target_port)) as far:
            back = threading.Thread(target=self._pump, args=(far, near), daemon=True)
            back.start()
            self._pump(near, far)
            back.join()

    def _pump(self, source, sink):
        readable = select.poll()
        readable.register(source, select.POLLIN)
        with contextlib.suppress(OSError):
            sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while self.mode != "cut":
                if not readable.poll(50):
                    continue
                data = source.recv(1 << 16)
                while self.mode == "silent":
                    time.sleep(0.02)
                if not data or self.mode == "cut":
                    break
                if self.recorded is not None:
                    self.recorded += data
                sink.sendall(data)
        with contextlib.suppress(OSError):
            sink.shutdown(socket.SHUT_RDWR)

    def close(self):
        self.mode = "cut"
        self._listener.shutdown(socket.SHUT_RDWR)


class Node(harness.Cluster):
    def __init__(self, directory, shards, **options):
        defaults = {"appendonly": "yes", "cluster_secret": SECRET, "shutdown_timeout": 1, "peer_port": harness.free_port()}
        if options.get("consistency") != "causal":
            defaults["consistency_wait"] = 1  # how long a start takes while the peers are down
        super().__init__(directory, shards, **{**defaults, **options})
        self.port = harness.free_port()
        self.node_id = self.settings["node_id"]
        self.peer_port = self.settings["peer_port"]
        self.peer_address = f"127.0.0.1:{self.peer_port}"

    @functools.cached_property
    def redis(self):
        return self.client()

    def start(self, serves_alone=True):
        """On the same ports each time, with self.shards and self.settings as they are now. Waits as _await_ready() does."""
        self.start_again(serves_alone)
        self.await_all_up()
        return self

    def start_syncing(self):
        """The same for a node that cannot catch up yet."""
        self.launch()
        self.await_state("syncing")
        self.await_all_up()
        return self

    def await_state(self, state):
        def has_state():
            with contextlib.suppress(OSError, ValueError):
                return self.status()["state"] == state
            return False
        await_event(f"node {self.node_id} is {state}", has_state, every=0.02)

    def await_catch_up(self, state="caught_up"):
        await_event(f"node {self.node_id} is {state}", lambda: self.cluster_status()["catch_up_state"] == state,
                    every=0.02)

    def is_running(self):
        return self.process is not None and self.process.poll() is None

    def await_no_leaks(self, seconds=60.0):
        """Peer connections come and go, so only processes are counted: the roles, gossip and its dialer."""
        expected = self.shards + self.proxies + 2 + len({"archive", "admin_port", "primary_port"} & set(self.settings))
        await_event("no processes leak", lambda: len(harness.children_of(self.process.pid)) ==
                    expected + sum(role["role"] == "search" and role["pid"] > 0 for role in self.status()["roles"]), seconds)

    def cluster_status(self):
        code, out, err = self._admin("cluster status --json")
        assert code == 0, err
        return json.loads(out)

    def peer(self, node_id):
        """That node's row of cluster status, or {}."""
        return next((p for p in self.cluster_status()["peers"] if p["node_id"] == node_id), {})

    def await_peers(self, count):
        await_event(f"node {self.node_id} is connected to {count} peers",
                    lambda: self.cluster_status()["connected_peers"] == count, every=0.02)

    def crash(self):
        """SIGKILL to every process of the node."""
        self.process.send_signal(signal.SIGSTOP)
        await_event("the supervisor is stopped", lambda: harness.process_state(self.process.pid) == "T")
        children = harness.children_of(self.process.pid)
        for pid in children:
            os.kill(pid, signal.SIGKILL)
        self.process.kill()
        self.process.wait()
        await_event("all roles are dead", lambda: not any(map(harness.is_alive, children)))

    def lose_disk(self):
        assert not self.is_running()
        for path in set(self.directory.iterdir()) - {self.log_path}:
            (shutil.rmtree if path.is_dir() else os.unlink)(path)


def write_unsent(node, *command):
    """Runs a write that the peers can get only by a state sync. The node needs enable-debug-command."""
    node.redis.execute_command("DEBUG", "DELTA-BYTES", 1)
    reply = node.redis.execute_command(*command)
    node.redis.execute_command("DEBUG", "DELTA-BYTES", 0)
    return reply


def _pairs(flat):
    return dict(zip(flat[::2], flat[1::2]))


def _pipelined(client, commands):
    pipe = client.pipeline(transaction=False)
    for words in commands:
        pipe.execute_command(*words)
    return pipe.execute()


def _normalize(call, key, kind, value):
    if kind == b"string" and value and value.startswith(b"HYLL"):
        with contextlib.suppress(redis.ResponseError):  # a corrupt one is compared as a string
            return "HyperLogLog", call("PFCOUNT", key, key)  # from the registers, not the node's cached estimate
    if kind == b"ReJSON-RL" and value:
        return json.loads(value)
    if kind == b"set":
        return set(value)
    if kind == b"zset":  # whether a score of -0 keeps its sign depends on the encoding, which is each node's own
        return [b"0" if i % 2 and word == b"-0" else word for i, word in enumerate(value)]
    if kind == b"hash" and value:
        expiries = call("HPEXPIRETIME", key, "FIELDS", len(value) // 2, *value[::2])
        return dict(zip(value[::2], zip(value[1::2], expiries)))
    if kind == b"stream":
        # Only the names: idle times differ between nodes.
        return value, {_pairs(group)[b"name"] for group in call("XINFO", "GROUPS", key)}
    return value


READ = {b"string": ("GET",), b"list": ("LRANGE", 0, -1), b"set": ("SMEMBERS",), b"hash": ("HGETALL",),
        b"zset": ("ZRANGE", 0, -1, "WITHSCORES"), b"stream": ("XRANGE", "-", "+"), b"none": ("EXISTS",),
        b"ReJSON-RL": ("JSON.GET",)}


def contents(port, is_stale=False):
    """{(database, key): Item} as a client sees it. A hash is {field: (value, expiry)}."""
    found = {}
    connect = functools.partial(plain_client.Redis, "127.0.0.1", port, socket_timeout=60)
    with connect() as client:
        databases = [int(name[2:]) for name in client.info("keyspace")]
    for db in databases:
        client = connect(db=db)
        client.response_callbacks.clear()
        if is_stale:
            client.execute_command("READONLY")
        keys = client.keys()
        kinds = _pipelined(client, [("TYPE", key) for key in keys])
        expiries = _pipelined(client, [("PEXPIRETIME", key) for key in keys])
        values = _pipelined(client, [(READ[kind][0], key, *READ[kind][1:]) for key, kind in zip(keys, kinds)])
        for key, kind, expiry, value in zip(keys, kinds, expiries, values):
            found[db, key] = Item(kind.decode(), expiry, _normalize(client.execute_command, key, kind, value))
        client.connection_pool.disconnect()
    return found


def differences(views):
    """{(database, key): each node's Item or None} for the keys on which results of contents() disagree."""
    rows = {key: [view.get(key) for view in views] for key in set().union(*views)}
    return {key: row for key, row in rows.items() if any(item != row[0] for item in row)}


class Mesh(list):
    """Nodes with ids from 1. They share one `peers` line, or with `relayed` reach each other through relays."""

    def __init__(self, directory, shards, relayed=False, relay=Relay, **options):
        super().__init__(Node(directory / f"node{i}", count, **{"node_id": i, **options})
                         for i, count in enumerate(shards, 1))
        self.relays = {(a, b): relay(b.peer_port) for a, b in itertools.permutations(self, 2) if relayed}
        for a in self:
            ports = [self.relays[a, b].port if (a, b) in self.relays else b.peer_port for b in self]
            a.settings.setdefault("peers", " ".join(f"127.0.0.1:{port}" for port in ports))
            if relayed:
                a.settings.setdefault("peer_announce_address", "none")  # or peers would go around the relays

    def start(self):
        for node in self:
            node.start(serves_alone=False)
        for node in self:
            await_event(f"all peers of node {node.node_id} are online",
                        lambda: [p["state"] for p in node.cluster_status()["peers"]] == ["online"] * (len(self) - 1),
                        every=0.02)
        for node in self:
            node.await_state("ready")
            # A release may not report it, and two nodes in strong mode have no primary to catch up with.
            if node.programs == harness.BIN and not (len(self) == 2 and node.settings.get("consistency") == "strong"):
                node.await_catch_up()
        if len(self) in (3, 5, 7) and all(node.settings.get("consistency") == "strong" for node in self):
            # A node counts as failed until it has the first primary's data, so an earlier fault would be one too many.
            await_event("all nodes may vote", lambda: all(node.cluster_status()["vote"] == "voter" for node in self), every=0.02)
        return self

    def partition(self, *groups, mode="cut"):
        """From now on, two nodes reach each other only if some group has both."""
        assert self.relays, "partitions need relayed=True"
        for (a, b), relay in self.relays.items():
            relay.mode = "open" if any(a in group and b in group for group in groups) else mode

    def heal(self):
        self.partition(self)

    def await_converged(self, nodes=None, seconds=60.0):
        """Waits until the nodes (default: all that run) have acknowledged each other's writes and have equal
        contents, which it returns."""
        nodes = nodes or [node for node in self if node.is_running()]
        for node in nodes:
            acknowledged = node.redis.wait(len(nodes) - 1, 50000)
            assert acknowledged >= len(nodes) - 1, node.ctl("cluster", "status")
        return await_equal(nodes, seconds)

    def close_relays(self):
        for relay in self.relays.values():
            relay.close()


def await_equal(nodes, seconds=60.0, is_stale=False):
    """Waits until the nodes, which need only a `port`, have equal contents, and returns these. Strong replicas need `is_stale`."""
    deadline = time.monotonic() + seconds
    while True:
        try:
            views = [contents(node.port, is_stale) for node in nodes]
            different = differences(views)
        except (redis.ResponseError, redis.BusyLoadingError) as error:  # a merge changed a key between two reads, or is under way
            different = {"error": error}
        if not different:
            return views[0]
        assert time.monotonic() < deadline, f"{len(different)} keys differ: {str(different)[:4000]}"
        time.sleep(0.02)
