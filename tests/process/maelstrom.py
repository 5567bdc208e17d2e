"""Plays Maelstrom for bulkhead-maelstrom: the network, the clients, and the checker. Times are positions in the order of events."""
import collections
import heapq
import itertools
import json
import os
import select
import subprocess
import time

import harness
import linearizability
from linearizability import Operation

PROGRAM = str(harness.BIN / "bulkhead-maelstrom")
LOSS, REPETITION, LATENCY_S = 0.2, 0.05, 0.003


class Network:
    """Delays every message at random. Those between nodes are also lost, repeated and partitioned."""

    def __init__(self, workload, count, rng, directory, program=PROGRAM, environment=None):
        self.program, self.environment = program, {**os.environ, **(environment or {})}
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
                self._processes[node] = subprocess.Popen([self.program, self.workload], stdin=subprocess.PIPE, env=self.environment,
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


ABSENT = object()
TIMEOUT, UNAVAILABLE = 0, 11  # errors: the request may take effect; it will not


def _register(value, op):
    request = op.request
    if request["type"] == "write":
        yield request["value"], ("write_ok", None)
    elif value is ABSENT:
        yield value, (20, None)
    elif request["type"] == "read":
        yield value, ("read_ok", value)
    else:
        yield (request["to"], ("cas_ok", None)) if value == request["from"] else (value, (22, None))


def outcome(op):
    return op.reply.get("code", op.reply["type"])


def is_linearizable(history):
    """For answered lin-kv operations with hashable keys and values. Keys are independent."""
    by_key = collections.defaultdict(list)
    for op in history:
        if outcome(op) not in (TIMEOUT, UNAVAILABLE):
            by_key[op.request["key"]].append(Operation(op.node, op.request, op.invoked, op.completed, (outcome(op), op.reply.get("value"))))
        elif outcome(op) == TIMEOUT and op.request["type"] != "read":
            by_key[op.request["key"]].append(Operation(op.node, op.request, op.invoked))
    return not any(linearizability.violation(_register, ABSENT, ops) for ops in by_key.values())
