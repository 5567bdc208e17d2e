"""Clients find out when a node's role changes (ADR 263).

Each class replays what a library sends with its default options, and reacts to nothing that the library ignores."""
import contextlib
import os
import socket
import time

import pytest
import redis

import harness
import plain_client
from harness import await_event, free_port, is_closed, receive, receive_line, resp
from support.discovery import NAME, await_primary, start
from support.failover import ask, call, fail_over, primary_of, try_call

WHERE = ("SENTINEL", "GET-MASTER-ADDR-BY-NAME", NAME)
CHANNEL = "__Booksleeve_MasterChanged"
ANNOUNCEMENT = resp("message", CHANNEL, "*")


class Link:
    """A connection whose whole handshake the server must accept."""

    def __init__(self, port, *handshake):
        self.connection = plain_client.Connection("127.0.0.1", int(port), socket_timeout=60, decode_responses=True)
        self.has_failed = False
        for words in handshake:
            self.connection.send_command(*words)
            self.connection.read_response()

    def __call__(self, *words):
        try:
            return ask(self.connection, *words)
        except redis.ConnectionError:
            self.has_failed = True
            raise

    def has_input(self):
        if self.has_failed:
            raise redis.ConnectionError("closed")
        return self.connection.can_read(0)

    def new_masters(self):
        while self.has_input():
            _, channel, message = self.connection.read_response()
            if channel == "+switch-master":
                yield message.split()[4]


def setinfo(name):
    return ["CLIENT", "SETINFO", "LIB-NAME", name], ["CLIENT", "SETINFO", "LIB-VER", "1.0"]


def ask_any(sentinels, *words):
    for port in sentinels:
        with contextlib.suppress(redis.ConnectionError):
            return Link(port)(*words)
    raise redis.ConnectionError("no Sentinel answers")


class StackExchange:
    """It connects to every node, and reads a role only in the handshake. It skips announcements during a failover."""

    def __init__(self, mesh):
        self.servers = dict.fromkeys(node.port for node in mesh)

    def write(self):
        masters = []
        for port, known in self.servers.items():
            try:
                if known is None:
                    link = Link(port, *setinfo("SE.Redis"), ["CLIENT", "ID"], ["CONFIG", "GET", "replica-read-only"])
                    known = self.servers[port] = link, "role:master" in link("INFO", "replication")
                link, is_master = known
                if not link.has_input() and is_master:
                    masters.append(link)
            except redis.ConnectionError:
                self.servers[port] = None
        return masters and masters[0]("INCR", "n")


class Jedis:
    """It asks once, and then listens to every Sentinel."""

    def __init__(self, mesh):
        sentinels = [node.settings["sentinel_port"] for node in mesh]
        self.master = ask_any(sentinels, *WHERE)[1]
        self.listeners = [Link(port, *setinfo("jedis"), WHERE, ["SUBSCRIBE", "+switch-master"]) for port in sentinels]

    def write(self):
        for link in self.listeners[:]:
            try:
                self.master = [self.master, *link.new_masters()][-1]
            except redis.ConnectionError:
                self.listeners.remove(link)
        return Link(self.master, *setinfo("jedis"))("INCR", "n")


class Rueidis:
    """It listens to one Sentinel, checks the master's ROLE, and starts over with the next Sentinel if either fails."""
    EVENTS = "+sentinel", "+slave", "-sdown", "+sdown", "+switch-master", "+reboot"
    HANDSHAKE = ["CLIENT", "TRACKING", "ON", "OPTIN"], *setinfo("rueidis")  # test_sentinel_clients.py has its HELLO 3

    def __init__(self, mesh):
        self.sentinels, self.events, self.master = [node.settings["sentinel_port"] for node in mesh], None, None

    def switch(self, port):
        if Link(port, *setinfo("rueidis"))("ROLE")[0] != "master":
            raise redis.ConnectionError("not a master")
        self.master = port

    def write(self):
        try:
            if self.events is None:
                self.events = Link(self.sentinels[0], *self.HANDSHAKE, ["SENTINEL", "SENTINELS", NAME],
                                   *(["UNSUBSCRIBE", name] for name in self.EVENTS), *(["SUBSCRIBE", name] for name in self.EVENTS))
                self.switch(Link(self.sentinels[0])(*WHERE)[1])
            for port in self.events.new_masters():
                self.switch(port)
        except redis.ConnectionError:
            self.events, self.sentinels = None, self.sentinels[1:] + self.sentinels[:1]
        return self.master and Link(self.master)("INCR", "n")


class Redisson:
    """It listens to no event, and asks a Sentinel once a second."""

    def __init__(self, mesh):
        self.sentinels, self.master, self.due = [node.settings["sentinel_port"] for node in mesh], None, 0

    def write(self):
        if time.monotonic() >= self.due:
            self.due = time.monotonic() + 1
            self.master = ask_any(self.sentinels, *WHERE)[1]
            assert all(isinstance(ask_any(self.sentinels, "SENTINEL", word, NAME), list) for word in ("SLAVES", "SENTINELS"))
        return Link(self.master, ["PING"])("INCR", "n")


def await_writes(clients):
    def has_written(client):
        with contextlib.suppress(redis.ConnectionError):
            return isinstance(client.write(), int)
        return False

    def all_have_written():
        waiting[:] = [client for client in waiting if not has_written(client)]
        return not waiting
    waiting, began = list(clients), time.monotonic()
    await_event("every client writes", all_have_written, every=0.02)
    return time.monotonic() - began


def await_successor(nodes):
    return await_event("another node is the primary", lambda: next(
        (node for node in nodes if (try_call(node, "ROLE") or [None])[0] == "master"), None), every=0.02)


@pytest.mark.parametrize("kinds", [(StackExchange, Jedis, Rueidis, Redisson), (StackExchange,)], ids=["sentinel", "addresses"])
def test_clients_write_again_after_a_handover_and_a_crash(make_mesh, kinds):
    mesh = make_mesh([1, 1, 1], start=False, writers="primary")
    first = await_primary(start(mesh)) if Jedis in kinds else primary_of(mesh.start())
    clients = [kind(mesh) for kind in kinds]
    await_writes(clients)

    fail_over(first)
    second = await_successor([node for node in mesh if node is not first])
    after_handover = await_writes(clients)
    await_event("the others have caught up", lambda: second.client().pipeline(False).incr("n").wait(2, 1000).execute()[1] == 2)
    second.crash()
    await_successor([node for node in mesh if node is not second])
    after_crash = await_writes(clients)
    assert not harness.IS_SIMULATED or max(after_handover, after_crash) < 2


def connect(stack, node, *commands):
    s = stack.enter_context(node.connect())
    s.sendall(b"".join(resp(*words) for words in (*commands, ["PING", "ready"])))
    receive(s, lambda data: data.endswith(b"ready\r\n"))
    return s


def is_served(s):
    s.sendall(resp("PING"))
    return receive_line(s) == b"+PONG\r\n"


def hears_nothing(s):
    s.sendall(resp("PING"))
    return receive(s, lambda data: b"pong" in data) == resp("pong", "")


def hears_announcement(s):
    return ANNOUNCEMENT in receive(s, lambda data: ANNOUNCEMENT in data)


@pytest.mark.parametrize("has_sentinels", [True, False])
@pytest.mark.parametrize("way", ["handover", "force", "mode"])
def test_a_promotion_closes_only_connections_that_rely_on_it(make_mesh, way, has_sentinels):
    mesh = make_mesh([1, 1], start=False, writers="primary", unixsocket="clients.sock")
    old = await_primary(start(mesh)) if has_sentinels else primary_of(mesh.start())
    (new,) = set(mesh) - {old}
    with contextlib.ExitStack() as stack:
        told = [connect(stack, new, words) for words in (["INFO"], ["ROLE"], ["HELLO", 2])]
        told.append(connect(stack, new, ["HELLO", 3], ["SUBSCRIBE", "news"]))
        local = stack.enter_context(socket.socket(socket.AF_UNIX))
        directory = os.open(new.directory, os.O_PATH)  # its name may be too long for a socket's address
        stack.callback(os.close, directory)
        local.connect(f"/proc/self/fd/{directory}/clients.sock")
        local.sendall(resp("ROLE") + resp("PING", "ready"))
        receive(local, lambda data: data.endswith(b"ready\r\n"))
        untold = connect(stack, new, ["INFO", "memory"], ["GET", "k"])
        listener = connect(stack, new, ["HELLO", 2], ["SUBSCRIBE", CHANNEL])
        new.ctl("restart", "proxy", "0")
        if way == "handover":
            fail_over(old)
        elif way == "force":
            old.crash()
            fail_over(new, "--force")
        else:
            for node in mesh:
                assert call(node, "CONFIG", "SET", "writers", "any") == "OK"
        if has_sentinels:
            assert all(map(is_closed, told)) and hears_nothing(listener)
        else:
            assert hears_announcement(listener) and all(map(is_served, told))
        assert is_served(untold) and is_served(local)


def test_a_write_that_awaits_the_election_keeps_its_connection(make_mesh):
    mesh = start(make_mesh([1, 1, 1], start=False, writers="primary"))
    old = await_primary(mesh)
    winner, other = (node for node in mesh if node is not old)
    for node in winner, other:
        node.redis.config_set("replica-priority", 0)
    with contextlib.ExitStack() as stack:
        writer, idle = (connect(stack, winner, ["ROLE"]) for _ in range(2))
        old.crash()
        await_event("there is no primary", lambda: "master_host:?" in call(winner, "INFO", "replication"), every=0.02)
        writer.sendall(resp("INCR", "n"))
        await_event("the write is held", lambda: " cmd=incr " in call(winner, "CLIENT", "LIST"))
        try_call(winner, "CONFIG", "SET", "replica-priority", 1)
        assert receive_line(writer) == b":1\r\n"
        assert is_closed(idle) and is_served(writer)


def test_replicaof_is_announced_and_closes_nothing(make_cluster):
    node = make_cluster(shards=2)
    with contextlib.ExitStack() as stack:
        listener, pattern = connect(stack, node, ["SUBSCRIBE", CHANNEL]), connect(stack, node, ["PSUBSCRIBE", "*"])
        for master in ("127.0.0.1", free_port()), ("NO", "ONE"):
            dotnet = connect(stack, node, *setinfo("SE.Redis"), ["INFO", "replication"])
            assert call(node, "REPLICAOF", *master) == "OK"
            assert hears_announcement(listener) and is_served(dotnet)
        assert hears_nothing(pattern)
