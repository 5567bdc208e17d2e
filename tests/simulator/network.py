"""Carries the connections between hosts, which preload/network.c directs here.

As with TCP, bytes arrive in order or not at all. A cut holds them back, and they arrive when it ends. The end of a connection
travels like its bytes, so a host that fails behind a cut is only silent.
"""
import collections
import contextlib
import itertools
import select
import socket

from . import loop
from .world import HOSTS_MAX, controls, now

PREFIX, NOBODY = b"\0tcp", bytes(6)
WINDOW_BYTES, SEGMENT_BYTES = 1 << 20, 1 << 17


class Direction:
    def __init__(self, link, source, target, hosts):
        self.link, self.source, self.target, self.hosts = link, source, target, hosts
        self.segments = collections.deque()  # the time of arrival, and the bytes; none stand for the end
        self.queued_bytes = self.busy_until = 0
        self.has_ended = False

    def _receive(self):
        network = self.link.network
        while not self.has_ended and self.queued_bytes < WINDOW_BYTES:
            try:
                data = self.source.recv(SEGMENT_BYTES)
            except BlockingIOError:
                return
            except ConnectionError:
                data = b""
            self.has_ended = not data
            self.queued_bytes += len(data)
            self.busy_until = max(self.busy_until, now()) + len(data) / network.bytes_per_second
            delay = self.busy_until - now() + network.delay(self.hosts)
            self.segments.append([loop.later(delay, self.move)[0], data])

    def _deliver(self):
        while self.segments and self.segments[0][0] <= controls.now_ns and not self.link.network.cuts[self.hosts]:
            data = self.segments[0][1]
            if not data:
                self.link.close()
                return
            try:
                sent = self.target.send(data)
            except BlockingIOError:
                return
            except ConnectionError:  # the other direction reports that
                sent = len(data)
            self.queued_bytes -= sent
            self.segments[0][1] = data[sent:]
            if sent == len(data):
                self.segments.popleft()

    def move(self):
        self._deliver()
        self._receive()


class Link:
    def __init__(self, network, sockets, hosts):
        self.network, self.sockets, self.hosts = network, sockets, hosts
        self.directions = [Direction(self, *sockets, hosts), Direction(self, *sockets[::-1], hosts[::-1])]
        for end in sockets:
            end.setblocking(False)
            loop.watch(end.fileno(), select.EPOLLIN | select.EPOLLOUT | select.EPOLLET, self.move)

    def move(self):
        for direction in self.directions:
            direction.move()

    def close(self):
        self.network.links.remove(self)
        for direction in self.directions:
            direction.segments.clear()
            direction.has_ended = True
        for end in self.sockets:
            loop.unwatch(end.fileno())
            end.close()


class Network:
    def __init__(self, rng, latency, bytes_per_second):
        self.rng, self.latency, self.bytes_per_second = rng, latency, bytes_per_second
        self.links = []
        self.cuts = collections.Counter()  # by sending and receiving host
        self.extra_latency = collections.Counter()  # by host
        self._listener = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM | socket.SOCK_NONBLOCK)
        self._listener.bind(PREFIX + NOBODY + NOBODY)
        self._listener.listen(1024)
        loop.watch(self._listener.fileno(), select.EPOLLIN, self._accept)

    def _accept(self):
        caller, name = self._listener.accept()
        local, remote = name[-12:-6], name[-6:]
        callee = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM | socket.SOCK_NONBLOCK)
        callee.bind(PREFIX + local + NOBODY)
        if callee.connect_ex(PREFIX + remote + NOBODY) == 0:
            self.links.append(Link(self, (caller, callee), (local[3], remote[3])))
        else:
            caller.close()
            callee.close()

    def delay(self, hosts):
        return (self.latency + self.extra_latency[hosts[0]] + self.extra_latency[hosts[1]]) * (0.5 + self.rng.random())

    def reset(self, host):
        for link in [link for link in self.links if host in link.hosts]:
            link.close()

    def _apply_cuts(self):
        for a in range(HOSTS_MAX):
            controls.host[a].unreachable = sum(1 << b for b in range(HOSTS_MAX) if self.cuts[a, b] or self.cuts[b, a])
        for link in list(self.links):
            link.move()

    @contextlib.contextmanager
    def cut(self, directions):
        self.cuts.update(directions)
        self._apply_cuts()
        yield
        self.cuts.subtract(directions)
        self._apply_cuts()

    def isolate(self, host):
        return self.cut([pair for pair in itertools.permutations(range(1, HOSTS_MAX), 2) if host in pair])
