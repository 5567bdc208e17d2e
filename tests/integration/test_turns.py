"""What one client asks for does not hold up the others: however long a value is, a proxy reads, copies and
writes only a few MiB in a turn of its loop. `turn_bytes_max` of INFO bulkhead is the most that any turn did."""
import threading

import pytest

from servers import IS_SANITIZED, MIB, await_event
from support.large_values import first_difference, identified
from wire import encode

# Of one turn: slices for a handful of clients, and what is copied of replies that are not long.
TURN_BYTES_MAX = 8 * MIB
LONG = 24 * MIB if IS_SANITIZED else 100 * MIB


class Bystander:
    """A client that works all the time, for what its neighbours do to it."""

    def __init__(self, server):
        self.wire = server.wire()
        self.failure = None
        self.count = 0
        self.stop = threading.Event()
        self.thread = threading.Thread(target=self.work)
        self.thread.start()

    def work(self):
        try:
            while not self.stop.is_set():
                assert self.wire("PING") == "PONG"
                assert self.wire("SET", "bystander", self.count) == "OK"
                assert self.wire("GET", "bystander") == str(self.count).encode()
                self.count += 1
        except Exception as e:  # pylint: disable=broad-except
            self.failure = e

    def end(self):
        self.stop.set()
        self.thread.join()
        assert self.failure is None, self.failure
        assert self.count > 0


def figures(node):
    """(most bytes of a turn of any proxy, INFO bulkhead)"""
    info = node.info("bulkhead")
    turns = [int(dict(pair.split("=") for pair in line.split(","))["turn_bytes_max"])
             for name, line in info.items() if name.startswith("proxy") and name[5:].isdigit()]
    assert len(turns) == node.proxies
    return max(turns), info


def check_turns(node):
    most, info = figures(node)
    print(f"most bytes in a turn: {most}; {info['replies_lent']} replies lent, {info['loans_copied']} copied")
    assert most < TURN_BYTES_MAX
    return info


def test_long_values(node):
    """SET, GET and ECHO of values that take many turns, by two clients, while a third one works."""
    values = {f"long:{i}": identified(LONG + i, 50 + i) for i in range(2)}
    bystander = Bystander(node)
    failures = []

    def work(name, value):
        try:
            wire = node.wire(timeout=300)
            assert wire("SET", name, value) == "OK"
            for words in (("GET", name), ("ECHO", value), ("PING", value)):
                assert first_difference(wire(*words), value) is None, words[0]
        except Exception as e:  # pylint: disable=broad-except
            failures.append(repr(e)[:500])

    threads = [threading.Thread(target=work, args=pair) for pair in values.items()]
    for t in threads:
        t.start()
    for t in threads:
        t.join()
    bystander.end()
    assert not failures
    info = check_turns(node)
    assert int(info["replies_lent"]) == 2
    await_event("all loans have ended", lambda: int(node.info("bulkhead")["replies_lent_bytes"]) == 0)
    await_event("the arenas have their memory back",
                lambda: int(node.info("memory")["mem_unread_replies"]) == 0)


def test_long_arrays(node):
    """MGET of values of every size over all shards: they are put together on the way, in the order of the keys."""
    wire = node.wire(timeout=300)
    sizes = [LONG // 4, 10, 16383, 16384, 300000, 0, 5 * MIB, 2 * MIB, 700, 70000, LONG // 4, 1]
    values = {f"key:{i}": identified(n, 80 + i) for i, n in enumerate(sizes)}
    assert wire("MSET", *[w for pair in values.items() for w in pair]) == "OK"
    names = list(values) + ["absent"] + list(values)[::-1] + ["absent"]
    bystander = Bystander(node)
    for _ in range(2):
        wire.send("MGET", *names)
        wire.send("KEYS", "key:*")
        for name, got in zip(names, wire.read()):
            assert first_difference(got, values.get(name)) is None, name
        assert sorted(wire.read()) == sorted(n.encode() for n in values)
    bystander.end()
    check_turns(node)


def test_many_long_names(node):
    """KEYS, whose parts are long, from all shards."""
    wire = node.wire(timeout=300)
    names = [b"%d:%s" % (i, b"n" * 60000) for i in range(60 if IS_SANITIZED else 300)]
    for name in names:
        wire("SET", name, "v")
    wire("CONFIG", "RESETSTAT")
    assert sorted(wire("KEYS", "*")) == sorted(names)
    check_turns(node)


def test_replies_that_must_wait_for_others(node):
    """A client that is paused before its first reply gets all of them later, in order, and nothing was copied
    as a whole for that."""
    wire = node.wire(timeout=300)
    value = identified(6 * MIB, 3)
    wire("SET", "k", value)
    wire("SET", "short", "s")
    for _ in range(6):
        for name in ("GET", "MGET"):
            wire.send(name, "k")
            wire.send("GET", "short")
            wire.send("ECHO", value)
            wire.send("PING")
    for _ in range(6):
        for wrap in (lambda v: v, lambda v: [v]):
            got = wire.read()
            assert got == wrap(value)
            assert wire.read() == b"s"
            assert wire.read() == value
            assert wire.read() == "PONG"
    check_turns(node)


def test_replies_that_nobody_waits_for(node):
    """CLIENT REPLY OFF, and clients that leave: the loans end."""
    wire = node.wire()
    value = identified(8 * MIB, 4)
    wire("SET", "k", value)
    wire.send("CLIENT", "REPLY", "OFF")
    for words in (("GET", "k"), ("MGET", "k", "short"), ("ECHO", value)):
        wire.send(*words)
    wire.send("CLIENT", "REPLY", "ON")
    assert wire.read() == "OK"
    for _ in range(5):
        s = node.connect()
        s.sendall(encode("GET", "k") * 3)
        s.recv(100)
        s.close()
    await_event("all loans have ended", lambda: int(node.info("bulkhead")["replies_lent_bytes"]) == 0)
    await_event("the arenas have their memory back",
                lambda: int(node.info("memory")["mem_unread_replies"]) == 0)
    check_turns(node)


@pytest.mark.skipif(IS_SANITIZED, reason="takes minutes under a sanitizer")
@pytest.mark.unsanitized
def test_clients_that_do_not_read(node):
    """More of them than there are loans, with more than a link may have unread: what shards have lent first is
    copied, a slice in each turn, and others are served all the time."""
    wire = node.wire(timeout=120)
    value = identified(5 * MIB, 5)
    wire("SET", "k", value)
    lazy = [node.wire(timeout=120) for _ in range(110)]
    for one in lazy:
        one.send("GET", "k")
    await_event("all have been answered", lambda: int(node.info("bulkhead")["replies_lent"]) == len(lazy), 60)
    for i in range(100):
        assert wire("SET", "other", i) == "OK"
        assert wire("GET", "other") == str(i).encode()
        assert wire("STRLEN", "k") == len(value)
    # All proxies and shards together may have so many loans; the rest has been copied.
    most = 48 * node.proxies
    await_event("what was lent first is copied",
                lambda: int(node.info("bulkhead")["loans_copied"]) >= len(lazy) - most, 60)
    check_turns(node)
    for one in lazy:
        assert one.read() == value
    await_event("all loans have ended", lambda: int(node.info("bulkhead")["replies_lent_bytes"]) == 0)


def test_output_limits_count_what_is_lent(node):
    """A limit on what a client may be owed closes it, and its loan ends."""
    wire = node.wire()
    wire("SET", "k", identified(20 * MIB, 6))
    node.config_set("client-output-buffer-limit", f"normal {8 * MIB} 0 0")
    victim = node.wire()
    victim.send("GET", "k")
    assert victim.is_closed()
    await_event("its loan has ended", lambda: int(node.info("bulkhead")["replies_lent_bytes"]) == 0)
    node.config_set("client-output-buffer-limit", f"normal 0 {8 * MIB} 1")
    victim = node.wire()
    victim.send("GET", "k")
    await_event("the soft limit closes it",
                lambda: int(node.info("stats")["client_output_buffer_limit_disconnections"]) == 2)
    await_event("its loan has ended", lambda: int(node.info("bulkhead")["replies_lent_bytes"]) == 0)
