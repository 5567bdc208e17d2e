"""The servers under test: nodes of Bulkhead and, as the measure of what is right, Debian's redis-server.

Both kinds offer the same: port, connect(), wire(), client(), config_set(), stop(). A test that takes the
`server` fixture runs against each, so an expectation that Redis does not meet fails too.
"""
import binascii
import contextlib
import functools
import os
import re
import signal
import socket
import subprocess
import sys
import time
from pathlib import Path

import redis

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "process"))

import harness  # pylint: disable=wrong-import-position
from wire import Closed, Connection, ReplyError  # pylint: disable=wrong-import-position

REDIS_SERVER = os.environ.get("BULKHEAD_REFERENCE", "redis-server")  # prerequisites.py puts Debian's first in PATH
NEWER_SERVER = harness.TOP / ".build/redis-7.4/bin/redis-server"  # by scripts/newer-redis
IS_LONG = harness.IS_LONG
IS_SANITIZED = any(b"__asan_init" in program.read_bytes() for program in harness.BIN.glob("bulkheadd"))
NODES = ["one_shard", "four_shards"]
KINDS = NODES if IS_SANITIZED else ["redis"] + NODES  # nobody looks for memory errors in Redis
PARTITIONS = 256
MIB = 1 << 20
await_event = harness.await_event
environment_seed = harness.environment_seed


@functools.cache
def version_of(program):
    """(7, 0, 15) of a redis-server."""
    text = subprocess.run([program, "--version"], check=True, capture_output=True, text=True).stdout
    return tuple(int(part) for part in re.search(r" v=([\d.]+)", text)[1].split("."))


def slot_of(key):
    """Redis Cluster's hash slot."""
    key = key.encode() if isinstance(key, str) else key
    begin = key.find(b"{")
    if begin >= 0:
        end = key.find(b"}", begin + 1)
        if end > begin + 1:
            key = key[begin + 1:end]
    return binascii.crc_hqx(key, 0) % 16384


def shard_of(key, shards):
    """The shard that owns a key: contiguous ranges of 64-slot partitions."""
    return (((slot_of(key) >> 6) + 1) * shards - 1) // PARTITIONS


def keys_on(shard, shards, count, prefix="key"):
    """`count` keys of one shard."""
    found, i = [], 0
    while len(found) < count:
        name = f"{prefix}:{i}"
        if shard_of(name, shards) == shard:
            found.append(name)
        i += 1
    return found


class Talking:
    """What both kinds of server have in common."""

    def wire(self, resp=2, timeout=60.0):
        made = Connection(self.port, resp, timeout)
        self.wires.append(made)
        return made

    def config_set(self, name, value, wire=None):
        """CONFIG SET; the old value comes back after the test."""
        wire = wire or self.wire()
        old = wire("CONFIG", "GET", name)
        assert old, f"no setting {name}"
        self.changed.setdefault(name, old[1])
        assert wire("CONFIG", "SET", name, value) == "OK"

    def lift_idle_limit(self):
        """Takes back what was set to `timeout`, though it may close one who was too slow to ask for that."""
        def is_lifted():
            with contextlib.suppress(Closed, OSError):
                return self.wire()("CONFIG", "SET", "timeout", 0) == "OK"
            return False
        await_event("the idle limit is lifted", is_lifted)

    def info(self, section, wire=None):
        """INFO's lines of a section as {name: value}."""
        text = (wire or self.wire())("INFO", section).decode()
        return dict(line.split(":", 1) for line in text.split("\r\n")
                    if line and not line.startswith("#"))

    def forget_wires(self):
        while self.wires:
            self.wires.pop().close()

    def _is_let_in(self):
        """A connection; None while those just closed still count against maxclients."""
        wire = Connection(self.port, timeout=60)
        try:
            wire("CLIENT", "UNPAUSE")
        except (Closed, ReplyError, OSError):
            wire.close()
            return None
        return wire

    def restore(self):
        """The state before the test: no keys, the settings it found, none of its connections."""
        self.forget_wires()
        wire = await_event("the server takes a connection", self._is_let_in)
        try:
            for name, value in self.changed.items():
                wire("CONFIG", "SET", name, value)
            self.changed.clear()
            assert wire("FLUSHALL") == "OK"
            assert wire("SCRIPT", "FLUSH") == wire("FUNCTION", "FLUSH") == "OK"
            wire("CONFIG", "RESETSTAT")
            wire("SLOWLOG", "RESET")
            wire("ACL", "LOG", "RESET")
            names = [name for name in wire("ACL", "USERS") if name != b"default"]
            if names:
                wire("ACL", "DELUSER", *names)
        finally:
            wire.close()


class RedisServer(Talking):
    """A redis-server in a directory of its own: Debian's, if nobody says otherwise."""

    is_redis = True
    shards = proxies = 1

    def __init__(self, directory, program=REDIS_SERVER, **settings):
        self.program = program
        self.version = version_of(program)
        self.directory = Path(directory)
        self.directory.mkdir(parents=True, exist_ok=True)
        self.settings = {"save": "", "enable-debug-command": "yes", **settings}
        self.log_path = self.directory / "log"
        self.wires, self.changed = [], {}
        self.port, self.process = 0, None

    def start(self):
        for _ in range(5):
            self.port = harness.free_port()
            conf = self.directory / "redis.conf"
            conf.write_text("".join(f'{k.replace("_", "-")} "{v}"\n'
                                    for k, v in self.settings.items()))
            with open(self.log_path, "ab") as log:
                # pylint: disable=consider-using-with
                self.process = subprocess.Popen(
                    [self.program, str(conf), "--port", str(self.port), "--bind", "127.0.0.1",
                     "--dir", str(self.directory)], stdin=subprocess.DEVNULL, stdout=log, stderr=log)
            if self._await_ready():
                return self
        raise AssertionError("redis-server did not start: " + self.log_path.read_text()[-2000:])

    def select(self, by_version):
        """The members of {first version: set} that apply to this Redis."""
        return {member for first, members in by_version.items() if self.version >= first for member in members}

    def _await_ready(self):
        def is_ready():
            if self.process.poll() is not None:
                return "ended"
            with contextlib.suppress(OSError, Closed):
                with socket.create_connection(("127.0.0.1", self.port), timeout=60) as s:
                    s.sendall(b"PING\r\n")
                    return s.recv(16) != b""
            return False
        return await_event("redis-server is ready", is_ready) is True

    def connect(self, timeout=60.0):
        return socket.create_connection(("127.0.0.1", self.port), timeout=timeout)

    def client(self, **options):
        options.setdefault("socket_timeout", 60)
        return redis.Redis(host="127.0.0.1", port=self.port, **options)

    def is_well(self):
        return self.process.poll() is None

    def stop(self):
        if self.process and self.process.poll() is None:
            self.process.send_signal(signal.SIGKILL)
            self.process.wait()

    end = stop

    def pids(self):
        return {("redis", 0): self.process.pid}

    def log_tail(self, lines=60):
        return "\n".join(self.log_path.read_text(errors="replace").splitlines()[-lines:])


class Node(harness.Cluster, Talking):
    """A node of Bulkhead."""

    is_redis = False

    def __init__(self, directory, shards, proxies, **options):
        settings = options.pop("settings", None)
        if "config" not in options:
            options = {"enable_debug_command": "yes", **options}
        super().__init__(directory, shards, proxies, **options, **(settings or {}))
        self.wires, self.changed = [], {}
        self.errors_seen = set()
        self.pids_seen = None

    def start(self):
        assert (harness.BIN / "bulkheadd").exists(), f"{harness.BIN} has no programs; build them"
        super().start()
        self.pids_seen = self.pids()
        return self

    def is_well(self):
        """Nothing has died and nothing has been started anew. The search process may come and go with the indexes."""
        if self.process.poll() is not None:
            return False
        return all(r["deaths"] == 0 if r["role"] == "search" else
                   self.is_role_up(r) and r["pid"] == self.pids_seen.get((r["role"], r["slot"])) for r in self.status()["roles"])

    def unexpected_errors(self):
        """Only what came since new_errors() looked last."""
        return [line for line in super().unexpected_errors() if line not in self.errors_seen]

    def new_errors(self):
        """Lines of level error in the log since the last look that no test announced."""
        new = self.unexpected_errors()
        self.errors_seen.update(new)
        return new

    def wires_by_proxy(self, per_proxy=1, resp=2):
        """[connection …] of each proxy."""
        found = self.connect_to_proxies(per_proxy)
        made = {p: [Connection(self.port, resp, 60.0, sock=s) for s in socks]
                for p, socks in found.items()}
        for wires in made.values():
            self.wires += wires
        return [made[p] for p in range(self.proxies)]


def await_helper(node, program):
    """The process id of a program that the node's supervisor has started to do one thing."""
    def find():
        for pid in harness.children_of(node.process.pid):
            with contextlib.suppress(OSError):
                if os.readlink(f"/proc/{pid}/exe").endswith(program):
                    return pid
        return None
    return await_event(f"there is a {program}", find)


def memory_pss_kib(server):
    """Proportional memory of all processes of a server: shared pages count once."""
    total = 0
    for pid in server.pids().values():
        with contextlib.suppress(OSError):
            for line in Path(f"/proc/{pid}/smaps_rollup").read_text().splitlines():
                if line.startswith("Pss:"):
                    total += int(line.split()[1])
    return total


def mapped_kib(server, name):
    """What processes have touched of shared memory whose name begins so."""
    total, is_it = 0, False
    for pid in server.pids().values():
        for line in Path(f"/proc/{pid}/smaps").read_text().splitlines():
            if not line.split()[0].endswith(":"):
                is_it = f"memfd:{name}" in line
            elif is_it and line.startswith("Pss:"):
                total += int(line.split()[1])
    return total


def wait_until(seconds):
    """For the few tests about time itself."""
    time.sleep(seconds)


__all__ = ["Connection", "IS_LONG", "IS_SANITIZED", "MIB", "NEWER_SERVER", "Node", "RedisServer", "ReplyError",
           "await_event", "await_helper", "environment_seed", "harness", "keys_on", "mapped_kib", "memory_pss_kib",
           "shard_of", "slot_of", "wait_until"]
