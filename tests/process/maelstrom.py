"""Plays Maelstrom for bulkhead-maelstrom: the network, the clients, and a linearizability checker."""
import dataclasses
import heapq
import itertools
import json
import os
import select
import subprocess
import time

import harness

PROGRAM = str(harness.BIN / "bulkhead-maelstrom")
LOSS, REPETITION, LATENCY_S = 0.2, 0.05, 0.003


@dataclasses.dataclass
class Operation:
    """Times are positions in the order of events."""
    node: str
    request: dict
    invoked: int
    completed: int = None
    reply: dict = None


class Network:
    """Delays every message at random. Those between nodes are also lost, repeated and partitioned."""

    def __init__(self, workload, count, rng, directory):
        self.rng, self.workload, self.directory = rng, workload, directory
        self.nodes = [f"n{i}" for i in range(count)]
        self.history, self.lost = [], 0
        self.tamper = lambda body: body  # what a node gets for a client's request
        self._side = set()
        self._clock = itertools.count()
        self._in_flight, self._processes, self._unread, self._awaited = [], {}, {}, {}

    def start(self):
        for node in self.nodes:
            with open(self.directory / f"{node}.log", "wb") as log:
                self._processes[node] = subprocess.Popen([PROGRAM, self.workload], stdin=subprocess.PIPE,
                                                         stdout=subprocess.PIPE, stderr=log, bufsize=0)
            self._unread[self._processes[node].stdout] = b""
        for node in self.nodes:
            assert self.call(node, type="init", node_id=node, node_ids=self.nodes)["type"] == "init_ok"
        self.history.clear()
        return self

    def stop(self):
        for process in self._processes.values():
            process.communicate(timeout=60)
            assert process.returncode == 0, self.logs()

    def logs(self):
        return "".join((self.directory / f"{node}.log").read_text() for node in self.nodes)

    def split(self, side):
        self._side = side

    def split_at_random(self):
        self.split(set(self.rng.sample(self.nodes, len(self.nodes) // 2)))

    def heal(self):
        self.split(set())

    def _send(self, message):
        copies = 1
        if message["src"] in self.nodes and message["dest"] in self.nodes:
            is_lost = self.rng.random() < LOSS or (message["src"] in self._side) != (message["dest"] in self._side)
            copies = 0 if is_lost else 1 + (self.rng.random() < REPETITION)
            self.lost += is_lost
        for copy in range(copies):
            delay = self.rng.expovariate(1 / LATENCY_S) * (1 + 50 * copy)
            heapq.heappush(self._in_flight, (time.monotonic() + delay, next(self._clock), message))

    def _read(self, seconds):
        for pipe in select.select(list(self._unread), [], [], seconds)[0]:
            data = os.read(pipe.fileno(), 1 << 20)
            assert data, f"a node has ended: {self.logs()}"
            *lines, self._unread[pipe] = (self._unread[pipe] + data).split(b"\n")
            for line in lines:
                self._send(json.loads(line))

    def _deliver(self, message):
        if message["dest"] not in self.nodes:
            op = self._awaited.pop(message["body"]["in_reply_to"])
            op.completed, op.reply = next(self._clock), message["body"]
            return
        pipe, data = self._processes[message["dest"]].stdin, json.dumps(message).encode() + b"\n"
        while data:  # the node may be blocked on its own output
            if select.select([], [pipe], [], 0)[1]:
                data = data[pipe.write(data[:select.PIPE_BUF]):]
            else:
                self._read(0.001)

    def run_until(self, condition, seconds=60):
        deadline = time.monotonic() + seconds
        while not condition():
            assert time.monotonic() < deadline, self.logs()
            self._read(max(0, self._in_flight[0][0] - time.monotonic()) if self._in_flight else 0.05)
            while self._in_flight and self._in_flight[0][0] <= time.monotonic():
                self._deliver(heapq.heappop(self._in_flight)[2])

    def invoke(self, node, request):
        op = Operation(node, request, next(self._clock))
        self._awaited[op.invoked] = op
        self.history.append(op)
        self._send({"src": "c0", "dest": node, "body": self.tamper({**request, "msg_id": op.invoked})})
        return op

    def call(self, node, **request):
        op = self.invoke(node, request)
        self.run_until(lambda: op.reply is not None)
        return op.reply

    def run_clients(self, clients, requests, request):
        """Each client sends its requests one after the other, to random nodes. Returns their operations."""
        first = len(self.history)
        for _ in range(clients * requests):
            self.run_until(lambda: len(self._awaited) < clients)
            self.invoke(self.rng.choice(self.nodes), request())
        self.run_until(lambda: not self._awaited)
        return self.history[first:]


ABSENT, IMPOSSIBLE = object(), object()


def _apply(op, value):
    """The register's value after the operation, or IMPOSSIBLE if it cannot have given its reply."""
    request, result = op.request, op.reply.get("code", op.reply["type"])
    if request["type"] == "write":
        return request["value"] if result == "write_ok" else IMPOSSIBLE
    if value is ABSENT:
        return value if result == 20 else IMPOSSIBLE
    if request["type"] == "read":
        return value if result == "read_ok" and op.reply["value"] == value else IMPOSSIBLE
    if value == request["from"]:
        return request["to"] if result == "cas_ok" else IMPOSSIBLE
    return value if result == 22 else IMPOSSIBLE


def _register_is_linearizable(ops):
    """Tries every order. A state is a value, and the open operations that have already taken effect."""
    states, running = {(ABSENT, frozenset())}, set()
    for _, i in sorted((at, i) for i, op in enumerate(ops) for at in (op.invoked, op.completed)):
        if i not in running:
            running.add(i)
            continue
        fresh = states
        while fresh:
            fresh = {(after, done | {j}) for value, done in fresh for j in running - done
                     if (after := _apply(ops[j], value)) is not IMPOSSIBLE} - states
            states = states | fresh
        running.remove(i)
        states = {(value, done - {i}) for value, done in states if i in done}
    return bool(states)


def is_linearizable(history):
    """For completed lin-kv operations with hashable keys and values. Keys are independent."""
    return all(_register_is_linearizable([op for op in history if op.request["key"] == key])
               for key in {op.request["key"] for op in history})
