"""MIGRATE between Bulkhead and Debian's redis-server, between two nodes, and to a server that is made up here and
answers when a test says so. `server` runs a test with Redis as the source too."""
import contextlib
import os
import signal
import socket
import threading

import pytest

from servers import Connection, await_event, await_helper, harness, keys_on
from support.imports import content, everything, fill
from wire import NeedMore, Scanner, parse

CONNECTING = "IOERR error or timeout connecting to the client"
WRITING = "IOERR error or timeout writing to target instance"
READING = "IOERR error or timeout reading to target instance"
ERROR = "ERR Target instance replied with error: "
PATIENCE = 60000


def migrate(target, *keys, db=0, timeout=PATIENCE, options=()):
    """The words of a MIGRATE to the target, a server or a port."""
    port = target if isinstance(target, int) else target.port
    if len(keys) == 1:
        return ("MIGRATE", "127.0.0.1", port, keys[0], db, timeout, *options)
    return ("MIGRATE", "127.0.0.1", port, "", db, timeout, *options, "KEYS", *keys)


class Target:
    """A server that takes one connection and answers by hand."""

    def __init__(self):
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.listener.settimeout(60)
        self.port = self.listener.getsockname()[1]
        self.sock, self.data = None, bytearray()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.hang_up()
        self.listener.close()

    def hang_up(self):
        if self.sock:
            self.sock.close()
        self.sock = None

    def next(self):
        """The words of the next command, which nobody has answered yet."""
        if not self.sock:
            self.sock = self.listener.accept()[0]
            self.sock.settimeout(60)
            self.data.clear()
        scanner = Scanner()
        while True:
            with contextlib.suppress(NeedMore):
                scanner.scan(self.data)
                break
            more = self.sock.recv(1 << 16)
            assert more, "the source has hung up"
            self.data += more
        words, after = parse(bytes(self.data))
        del self.data[:after]
        return words

    def say(self, line):
        self.sock.sendall(line.encode() + b"\r\n")

    def await_restore(self):
        """Answers the greeting; returns the first RESTORE."""
        assert self.next() == [b"SELECT", b"0"]
        self.say("+OK")
        words = self.next()
        assert words[0] == b"RESTORE"
        return words


def value_of(peer, words):
    """What a RESTORE stands for, as Redis reads it."""
    wire = peer.wire()
    wire("DEL", "value")
    assert wire("RESTORE", "value", 0, words[3]) == "OK"
    return content(wire, "value")[1]


# ---- from here to there ----

def test_every_type_there_and_back(start):
    node, other, redis = start("four_shards"), start("four_shards"), start("redis")
    fill(node.wire())
    for _, key in everything(node):
        node.wire()("PERSIST", key)  # what is sent is the time that is left
    before = everything(node)
    digest = node.wire()("DEBUG", "DIGEST")
    for source, target in ((node, redis), (redis, other), (other, node)):
        keys = [key for _, key in everything(source)]
        assert source.wire()(*migrate(target, *keys)) == "OK"
        assert source.wire()("DBSIZE") == 0
        assert everything(target) == before
    assert node.wire()("DEBUG", "DIGEST") == digest
    assert node.wire()(*migrate(redis, *keys, options=["COPY"])) == "OK"
    assert everything(node) == everything(redis) == before


def test_one_key(server, start):
    target = start("redis").wire()
    port = target.sock.getpeername()[1]
    wire = server.wire()
    wire("SET", "k", "v", "PX", 10**9)
    assert wire(*migrate(port, "k", db=9)) == "OK"
    assert wire("EXISTS", "k") == 0
    target("SELECT", 9)
    assert target("GET", "k") == b"v"
    assert 10**9 - 10**8 < target("PTTL", "k") <= 10**9
    assert wire(*migrate(port, "k", db=9)) == "NOKEY"
    wire("SET", "k", "new")
    assert wire.error(*migrate(port, "k", db=9)) == ERROR + "BUSYKEY Target key name already exists."
    assert wire("GET", "k") == b"new" and target("GET", "k") == b"v"
    assert wire(*migrate(port, "k", db=9, options=["COPY", "REPLACE"])) == "OK"
    assert wire("GET", "k") == target("GET", "k") == b"new"
    assert wire(*migrate(port, "k", db=9, options=["REPLACE"])) == "OK"
    assert wire("EXISTS", "k") == 0
    wire("SELECT", 3)
    wire("SET", "k", "of 3")
    assert wire(*migrate(port, "k")) == "OK"
    target("SELECT", 0)
    assert target("GET", "k") == b"of 3"


def test_only_what_was_taken_is_removed(server, start):
    target = start("redis")
    keys = [f"key:{i}" for i in range(20)]
    wire, there = server.wire(), target.wire()
    wire("MSET", *[word for key in keys for word in (key, "here")])
    there("MSET", "key:3", "there", "key:7", "there")
    assert wire.error(*migrate(target, *keys, "no key")) == ERROR + "BUSYKEY Target key name already exists."
    assert sorted(wire("KEYS", "*")) == [b"key:3", b"key:7"]
    assert there("MGET", "key:0", "key:3", "key:7", "key:19") == [b"here", b"there", b"there", b"here"]


def test_long_values(start):
    """Longer than what a proxy copies or a socket holds."""
    node, other, redis = start("four_shards"), start("four_shards"), start("redis")
    values = {f"long:{i}": os.urandom(5 << 20) for i in range(8)}
    wire = node.wire()
    for key, value in values.items():
        wire("SET", key, value)
    wire("RPUSH", "list", *range(100000))
    assert wire(*migrate(other, "list", *values)) == "OK"
    assert wire("DBSIZE") == 0
    assert other.wire()(*migrate(redis, "list", *values)) == "OK"
    assert redis.wire()("LRANGE", "list", 0, -1) == [b"%d" % i for i in range(100000)]
    for key, value in values.items():
        assert redis.wire()("GET", key) == value


def test_many_keys(node, start):
    """More than their shards' answers fit into one piece."""
    target = start("redis")
    keys = [f"key:{i}" for i in range(30000)]
    wire = node.wire()
    wire("MSET", *[word for key in keys for word in (key, key)])
    assert wire(*migrate(target, "no key", *keys)) == "OK"
    assert wire("DBSIZE") == 0
    assert target.wire()("MGET", *keys) == [key.encode() for key in keys]


def test_in_a_transaction(server, start):
    target = start("redis")
    wire = server.wire()
    wire("MULTI")
    wire("SET", "k", "v")
    wire(*migrate(target, "k"))
    wire("PING")
    assert wire("EXEC") == ["OK", "OK", "PONG"]
    assert wire("EXISTS", "k") == 0 and target.wire()("GET", "k") == b"v"


# ---- who may ----

def test_passwords(server, start):
    target = start("redis", requirepass="secret")
    there = target.wire()
    there("AUTH", "secret")
    there("ACL", "SETUSER", "mover", "on", ">word", "~moved:*", "+restore", "+select")
    wire = server.wire()
    wire("SET", "k", "v")
    wire("SET", "moved:k", "v")
    assert wire.error(*migrate(target, "k")).startswith(ERROR + "NOAUTH")
    assert wire.error(*migrate(target, "k", options=["AUTH", "wrong"])).startswith(ERROR + "WRONGPASS")
    assert wire.error(*migrate(target, "k", options=["AUTH2", "mover", "word"])).startswith(ERROR + "NOPERM")
    assert wire(*migrate(target, "moved:k", options=["AUTH2", "mover", "word"])) == "OK"
    assert wire(*migrate(target, "k", options=["AUTH", "secret"])) == "OK"
    assert there("MGET", "k", "moved:k") == [b"v", b"v"]
    if not server.is_redis:  # which lets others use the connection of the one who knew the password
        wire("SET", "k", "w")
        assert wire.error(*migrate(target, "k", options=["REPLACE"])).startswith(ERROR + "NOAUTH")


def test_rights(server):
    admin, wire = server.wire(), server.wire()
    admin("SET", "mine:k", "v")
    admin("ACL", "SETUSER", "u", "on", "nopass", "~mine:*", "%R~read:*", "+@all")
    wire("AUTH", "u", "any")
    assert wire(*migrate(1, "mine:no")) == "NOKEY"
    assert wire.error(*migrate(1, "read:k")).startswith("NOPERM")
    assert wire.error(*migrate(1, "mine:k", "other")).startswith("NOPERM")
    admin("ACL", "SETUSER", "u", "-@dangerous")
    assert wire.error(*migrate(1, "mine:k")).startswith("NOPERM")


def test_passwords_are_not_shown(server):
    wire, monitor = server.wire(), server.wire()
    monitor("MONITOR")
    wire(*migrate(1, "auth", "no", options=["AUTH2", "somebody", "secret", "AUTH", "secret"]))
    line = monitor.read()
    assert "secret" not in line and "somebody" not in line and line.endswith('"KEYS" "auth" "no"')


# ---- who writes meanwhile ----

CHANGES = {
    "string": (["SET", "k", "old"], ["SETRANGE", "k", 1, "x"]),
    "number": (["SET", "k", 5], ["INCR", "k"]),
    "list": (["RPUSH", "k", *range(5)], ["LSET", "k", 2, "x"]),
    "long list": (["RPUSH", "k", *range(5000)], ["LREM", "k", 1, 2500]),
    "set": (["SADD", "k", *range(600)], ["SREM", "k", 7]),
    "hash": (["HSET", "k", "f", 1], ["HINCRBY", "k", "f", 2]),
    "long hash": (["HSET", "k", *range(2000)], ["HDEL", "k", 4]),
    "sorted set": (["ZADD", "k", 1, "m", 2, "n"], ["ZADD", "k", 3, "m"]),
    "stream": (["XADD", "k", "1-1", "f", "v"], ["XADD", "k", "2-1", "f", "v"]),
}


@pytest.mark.parametrize("name", CHANGES)
def test_a_write_meanwhile_is_sent_too(node, peer, name):
    first, change = CHANGES[name]
    wire, other = node.wire(), node.wire()
    wire(*first)
    before = content(wire, "k")[1]
    with Target() as target:
        wire.send(*migrate(target, "k", options=["REPLACE"]))
        restore = target.await_restore()
        assert value_of(peer, restore) == before
        other(*change)
        after = content(other, "k")[1]
        target.say("+OK")
        restore = target.next()
        assert restore[4:] == [b"REPLACE"] and value_of(peer, restore) == after != before
        assert other("EXISTS", "k") == 1
        target.say("+OK")
        assert wire.read() == "OK"
    assert other("EXISTS", "k") == 0


@pytest.mark.parametrize("change", [["APPEND", "k", "w"], ["DEL", "k"]], ids=["written", "deleted"])
def test_without_replace_the_target_is_written_once(node, change):
    """A client of the target may have changed the first copy."""
    wire, other = node.wire(), node.wire()
    wire("MSET", "k", "v", "unchanged", "v")
    with Target() as target:
        wire.send(*migrate(target, "k", "unchanged", timeout=10000))
        assert len(target.await_restore()) == len(target.next()) == 4
        other(*change)
        target.say("+OK")
        target.say("+OK")
        assert wire.read().args[0].startswith("ERR a key changed during the migration")
    assert other("MGET", "k", "unchanged") == [b"vw" if change[0] == "APPEND" else None, None]


def test_other_changes_meanwhile(node):
    """An expiry is sent, a key that is gone is removed there, and reads change nothing."""
    wire, other = node.wire(), node.wire()
    wire("MSET", "k", "v", "k2", "v")
    with Target() as target:
        wire.send(*migrate(target, "k", options=["REPLACE"]))
        assert target.await_restore()[2] == b"0"
        other("PEXPIRE", "k", 10**9)
        target.say("+OK")
        assert int(target.next()[2]) > 10**8
        other("DEL", "k")
        target.say("+OK")
        assert target.next() == [b"DEL", b"k"]
        target.say(":1")
        assert wire.read() == "OK"
        wire.send(*migrate(target, "k2"))  # by the same connection
        assert target.next()[:2] == [b"RESTORE", b"k2"]
        assert other("GET", "k2") == b"v" and other("STRLEN", "k2") == 1
        target.say("+OK")
        assert wire.read() == "OK"


class Counters:
    """Clients that count up, as fast as they are answered."""

    def __init__(self, node, keys, clients):
        self.counts = {key: 0 for key in keys}
        self.lock = threading.Lock()
        self.is_over = threading.Event()
        self.threads = [threading.Thread(target=self._run, args=(node, i)) for i in range(clients)]

    def _run(self, node, i):
        with contextlib.closing(Connection(node.port)) as wire:
            keys = list(self.counts)
            while not self.is_over.is_set():
                key = keys[i % len(keys)]
                wire("INCR", key)
                with self.lock:
                    self.counts[key] += 1
                i += 1

    def __enter__(self):
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *_):
        self.is_over.set()
        for thread in self.threads:
            thread.join()


@pytest.mark.parametrize("target_kind", ["redis", "four_shards"])
def test_no_count_is_lost(node, start, target_kind):
    """Counters that never stand still are moved to one database after the other: together these have counted
    everything."""
    target = start(target_kind)
    keys = [f"counter:{i}" for i in range(5)]
    wire, there = node.wire(), target.wire()
    with Counters(node, keys, 4) as counters:
        for db in range(16):
            await_event("they count", lambda: wire("EXISTS", *keys) == len(keys))
            assert wire(*migrate(target, *keys, db=db, options=["REPLACE"])) == "OK"
    sums = [int(n or 0) for n in wire("MGET", *keys)]
    for db in range(16):
        there("SELECT", db)
        sums = [a + int(b) for a, b in zip(sums, there("MGET", *keys))]
    assert sums == [counters.counts[key] for key in keys]


def test_the_same_keys_at_the_same_time(big_node, start):
    """One MIGRATE moves a key, whoever else wants to; none takes away what another has moved."""
    target = start("redis")
    keys = [f"key:{i}" for i in range(40)]
    wires = [wire for wires in big_node.wires_by_proxy(2) for wire in wires]
    for i in range(20):
        wires[0]("MSET", *[word for key in keys for word in (key, i)])
        for n, wire in enumerate(wires):
            wire.send(*migrate(target, *keys[n::2], *keys[:n:3], options=["REPLACE"]))
        assert {wire.read() for wire in wires} <= {"OK", "NOKEY"}
        assert big_node.wire()("DBSIZE") == 0
        assert target.wire()("MGET", *keys) == [b"%d" % i] * len(keys)


def test_to_itself(node):
    """Where Redis waits for its own answer. What replaces a key changes it, so there is no end to that."""
    wire = node.wire()
    wire("SET", "k", "v")
    assert wire.error(*migrate(node, "k")) == ERROR + "BUSYKEY Target key name already exists."
    assert wire.error(*migrate(node, "k", options=["REPLACE"])).startswith("TRYAGAIN ")
    assert wire("GET", "k") == b"v"
    assert wire(*migrate(node, "k", db=9)) == "OK"
    assert wire("EXISTS", "k") == 0
    wire("SELECT", 9)
    assert wire("GET", "k") == b"v"


# ---- who does not answer ----

def test_nobody_is_there(start, kind):
    wire = start(kind).wire()
    wire("SET", "k", "v")
    assert wire.error(*migrate(harness.free_port(), "k")) == WRITING
    assert wire.error("MIGRATE", "no.such.host.invalid", 6379, "k", 0, 1000) == CONNECTING
    assert wire("GET", "k") == b"v"


def test_a_target_that_never_answers(server):
    wire = server.wire()
    wire("SET", "k", "v")
    with Target() as target:
        assert wire.error(*migrate(target, "k", timeout=100)) == READING
    assert wire("GET", "k") == b"v"


@pytest.mark.parametrize("noise", [b"x" * 4096, b"+OK\r\n" * 1000])
def test_a_target_that_never_stops(node, noise):
    """Bytes that are no answer, and more answers than commands, are no reason to wait."""
    def talk():
        with contextlib.suppress(OSError), listener.accept()[0] as sock:
            while True:
                sock.sendall(noise)
    wire = node.wire()
    wire("SET", "k", "v")
    with socket.create_server(("127.0.0.1", 0)) as listener:
        thread = threading.Thread(target=talk)
        thread.start()
        assert wire.error(*migrate(listener.getsockname()[1], "k", timeout=100)) == READING
        thread.join()
    assert wire("GET", "k") == b"v"


def test_others_go_on(node):
    """While one client waits for a target that takes its time."""
    wires = [wire for wires in node.wires_by_proxy(2) for wire in wires]
    wires[0]("SET", "k", "v")
    with Target() as target:
        wires[0].send(*migrate(target, "k"))
        target.await_restore()
        for wire in wires[1:]:
            assert wire("GET", "k") == b"v" and wire("APPEND", "log", "x") > 0
        target.say("-ERR no")
        assert wires[0].read().args[0] == ERROR + "ERR no"
    assert wires[0]("GET", "k") == b"v"


def test_a_target_that_hangs_up(server):
    wire = server.wire()
    wire("SET", "k", "v")
    with Target() as target:
        wire.send(*migrate(target, "k"))
        if server.is_redis:
            for _ in range(2):  # it tries again
                target.next()
                target.hang_up()
        else:
            target.await_restore()
            target.hang_up()
        assert wire.read().args[0] == READING
    assert wire("GET", "k") == b"v"


def test_a_connection_that_was_closed_is_made_again(server, start):
    target = start("redis")
    wire, there = server.wire(), target.wire()
    for i in range(5):
        wire("SET", "k", i)
        assert wire(*migrate(target, "k", options=["REPLACE"])) == "OK"
        assert int(server.info("stats")["migrate_cached_sockets"]) >= 1
        there("CLIENT", "KILL", "SKIPME", "yes")
    assert there("GET", "k") == b"4"


def test_a_client_that_leaves(node):
    """Its keys move all the same, as in Redis."""
    wire, other = node.wire(), node.wire()
    wire("SET", "k", "v")
    with Target() as target:
        wire.send(*migrate(target, "k"))
        target.await_restore()
        wire.close()
        target.say("+OK")
        await_event("the key has left", lambda: other("EXISTS", "k") == 0)


def test_clients_that_are_closed_before_their_turn(node):
    """They leave nothing behind that others would have to wait for."""
    there = node.wire()
    there("MSET", *[word for i in range(40) for word in (f"key:{i}", "v")])
    with Target() as target:
        wires = [node.wire() for _ in range(40)]
        for i, wire in enumerate(wires):
            wire.send(*migrate(target, f"key:{i}"))
        await_event("all have asked", lambda: node.info("bulkhead")["migrations"] == "40")
        there("CLIENT", "KILL", "SKIPME", "yes")
        await_event("those that wait are forgotten",
                    lambda: int(node.info("bulkhead")["migrations"]) <= 8 * node.proxies)
    await_event("the others have found nobody", lambda: node.info("bulkhead")["migrations"] == "0")
    assert there("DBSIZE") == 40


def test_the_migrator_is_killed(start):
    node = start("four_shards")
    node.expect_errors("a migrator")
    wire = node.wire()
    wire("SET", "k", "v")
    with Target() as target:
        wire.send(*migrate(target, "k"))
        target.await_restore()
        os.kill(await_helper(node, "bulkhead-migrate"), signal.SIGKILL)
        assert wire.read().args[0] == READING
        assert wire("GET", "k") == b"v"
        target.hang_up()
        wire.send(*migrate(target, "k"))
        target.await_restore()
        target.say("+OK")
        assert wire.read() == "OK"


def test_a_worker_is_killed(start):
    """Between the moment when it gave the value and the one when it removes it."""
    node = start("four_shards")
    node.expect_errors("worker 2 ")
    wire = node.wire()
    key = keys_on(2, 4, 1)[0]
    wire("SET", key, "v")
    with Target() as target:
        wire.send(*migrate(target, key))
        target.await_restore()
        os.kill(node.pids()["worker", 2], signal.SIGKILL)
        target.say("+OK")
        assert wire.read() == "OK"
    assert wire("EXISTS", key) == 0


def test_more_than_run_at_a_time(node):
    """Those that wait need nothing of the ones before them but their end."""
    wires = [node.wire() for _ in range(40)]
    for i, wire in enumerate(wires):
        wire("SET", f"key:{i}", i)
    with Target() as target:
        for i, wire in enumerate(wires):
            wire.send(*migrate(target, f"key:{i}", timeout=200))
        errors = {wire.read().args[0] for wire in wires}
    assert errors <= {READING, CONNECTING}, errors
    assert wires[0]("DBSIZE") == len(wires)
    assert node.info("bulkhead")["migrations"] == "0"
