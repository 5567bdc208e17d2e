"""The load generators. Each ends the benchmark at an error reply, and at a job that is lost or runs twice."""
import collections
import contextlib
import itertools
import os
import random
import select
import signal
import socket
import statistics
import subprocess
import sys
import tempfile
import time
from dataclasses import dataclass, field
from types import ModuleType
from typing import Any, NamedTuple

import shapes
from workloads import traffic

IN_FLIGHT_MAX = 40  # jobs, or requests of a mix
CONSUMERS, PIPELINING_CONNECTIONS = 10, 50
DEEP_PIPELINE = 1000
JOBS = 1000  # whose numbers are used in turn
MIX_REQUESTS, MIX_OVERLAP = 4000, 20  # in the cycle; batches under way at a time
WARMUP_S, PATIENCE_S = 0.15, 60
RANDOM, SAME = "__rand_int__", "__same_int__"  # bench_client puts numbers there


class Run(NamedTuple):
    requests: float
    per_second: float
    p50_ms: float
    p99_ms: float


class Encoded(NamedTuple):
    data: bytes
    replies: int


def placeholders() -> tuple[str, str]:
    return RANDOM, SAME


def words_of(command: traffic.Command) -> list[bytes]:
    return [str(word).encode() for word in command]


def encode(bench: ModuleType, *requests: traffic.Request) -> Encoded:
    commands = list(itertools.chain(*requests))
    return Encoded(b"".join(bench.encode(words_of(command)) for command in commands), len(commands))


def has_replies(data: bytes, count: int) -> bool:
    at = 0
    while count:
        end = data.find(b"\r\n", at)
        if end < 0:
            return False
        kind, text = data[at:at + 1], data[at + 1:end]
        at, count = end + 2, count - 1
        if kind == b"-":
            sys.exit(f"error reply: {text.decode()}")
        if kind == b"$" and text != b"-1":
            at += int(text) + 2
        elif kind == b"*" and text != b"-1":
            count += int(text)
    return at <= len(data)


def send_pipelines(bench: ModuleType, port: int, pipeline: Encoded, count: int, seconds: float = 0) -> tuple[float, float, float]:
    """Ends after `count` of them, or after `seconds` if given. Returns pipelines per second, and the median and 99th percentile in ms."""
    words = [bench.CLIENT, "--ms", int(seconds * 1000), port, PIPELINING_CONNECTIONS, count, pipeline.replies, traffic.KEYS]
    done = subprocess.run(list(map(str, words)), input=pipeline.data, stdout=subprocess.PIPE, check=True, timeout=seconds + 5 * PATIENCE_S)
    per_second, p50_ms, p99_ms, errors = map(float, done.stdout.split())
    if errors:
        sys.exit(f"{errors:.0f} error replies")
    return per_second, p50_ms, p99_ms


class Driver(contextlib.ExitStack):
    """Paces numbered jobs, which a subclass carries out."""

    requests_per_job = 1

    def __init__(self) -> None:
        super().__init__()
        self.rng, self.numbers = random.Random(1), itertools.count()

    def begin(self, job: int) -> None:
        raise NotImplementedError

    def collect(self, timeout_s: float) -> list[int]:
        """Waits for progress, and returns the jobs that have ended."""
        raise NotImplementedError

    def warm_up(self, rate: int | None) -> None:
        self.run(rate, WARMUP_S)

    def run(self, rate: int | None, seconds: float) -> Run:
        """Sends `rate` requests a second at random times, or as many as possible. Returns when all jobs have ended."""
        count = max(1, round((rate or 0) * seconds / self.requests_per_job))
        arrivals = iter([0.0, *sorted(self.rng.uniform(0, seconds) for _ in range(count - 1))]) if rate else itertools.repeat(0.0)
        in_flight: dict[int, float] = {}
        latencies, due, start = [], next(arrivals), time.monotonic()
        while (now := time.monotonic() - start) < seconds or in_flight:
            if now > seconds + PATIENCE_S:
                sys.exit(f"{len(in_flight)} jobs or replies are missing")
            may_begin = now < seconds and len(in_flight) < IN_FLIGHT_MAX
            if may_begin and due <= now:
                job = next(self.numbers)
                in_flight[job], due = now, next(arrivals, seconds)
                self.begin(job)
            for job in self.collect(max(0, start + due - time.monotonic()) if may_begin else 1):
                if job not in in_flight:
                    sys.exit(f"job {job} has run twice")
                latencies.append(time.monotonic() - start - in_flight.pop(job))
        requests = len(latencies) * self.requests_per_job
        return Run(requests, requests / now, statistics.median(latencies) * 1000, sorted(latencies)[len(latencies) * 99 // 100] * 1000)


class Program(Driver):
    """A real application, which finds the server in $PORT. It enqueues a job for each number that it reads, and the job prints that number."""

    def __init__(self, command: list[str], bench: ModuleType, server: Any) -> None:
        super().__init__()
        environment = {**os.environ, "PORT": str(server.port), "NODE_PATH": f"{bench.TOP}/.build/applications/node_modules"}
        self.log = self.enter_context(tempfile.TemporaryFile("w+"))
        process = self.enter_context(subprocess.Popen(command, bufsize=0, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=self.log,
                                                      cwd=os.path.dirname(__file__), env=environment, start_new_session=True))
        self.callback(os.killpg, process.pid, signal.SIGKILL)
        assert process.stdin and process.stdout
        self.input, self.output = process.stdin, process.stdout

    def warm_up(self, rate: int | None) -> None:
        self.run(1, WARMUP_S)  # until it has started
        self.run(None, 2 * WARMUP_S)

    def begin(self, job: int) -> None:
        with contextlib.suppress(BrokenPipeError):  # collect() reports it
            self.input.write(b"%d\n" % job)

    def collect(self, timeout_s: float) -> list[int]:
        if not select.select([self.output], [], [], timeout_s)[0]:
            return []
        if not (lines := self.output.read(65536)):
            self.log.seek(0)
            sys.exit("the application has exited:\n" + self.log.read())
        return list(map(int, lines.split()))


class Reconnecting(Driver):
    """A new connection for each GET, as from PHP without persistent connections."""

    def __init__(self, _: ModuleType, server: Any) -> None:
        super().__init__()
        self.server = server
        self.ended: list[int] = []

    def begin(self, job: int) -> None:
        if (reply := self.server.call("GET", f"session:{traffic.digits(job % traffic.KEYS)}")) != traffic.VALUE:
            sys.exit(f"wrong reply: {reply}")
        self.ended.append(job)

    def collect(self, timeout_s: float) -> list[int]:
        if self.ended:
            return [self.ended.pop()]
        time.sleep(timeout_s)
        return []


@dataclass
class Connection:
    sock: socket.socket
    is_consumer: bool = False
    job: int | None = None
    steps: list[Encoded] = field(default_factory=list)  # that a consumer has yet to send for its job
    received: bytes = b""
    replies: int = 0

    def send(self, request: Encoded) -> None:
        self.received, self.replies = b"", request.replies
        self.sock.sendall(request.data)


class Pool(Driver):
    """A simulated application. At a fixed rate its connections take turns. Flat out, bench_client sends `batch` as one pipeline."""

    def __init__(self, bench: ModuleType, server: Any, batch: list[traffic.Request]) -> None:
        super().__init__()
        self.bench, self.server = bench, server
        self.pipeline, self.batch_size = encode(bench, *batch), len(batch)
        self.poller = self.enter_context(select.epoll())
        self.connections: dict[int, Connection] = {}
        self.free = collections.deque(self.connect() for _ in range(IN_FLIGHT_MAX))

    def connect(self, is_consumer: bool = False) -> Connection:
        sock = self.enter_context(socket.create_connection(("127.0.0.1", self.server.port)))
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.poller.register(sock, select.EPOLLIN)
        self.connections[sock.fileno()] = Connection(sock, is_consumer)
        return self.connections[sock.fileno()]

    def send(self, job: int, request: Encoded) -> None:
        connection = self.free.popleft()
        connection.job = job
        connection.send(request)

    def on_reply(self, connection: Connection) -> int | None:
        """Returns the job that it ends, if any."""
        self.free.append(connection)
        return connection.job

    def collect(self, timeout_s: float) -> list[int]:
        if timeout_s and not select.select([self.poller], [], [], timeout_s)[0]:  # epoll's own timeout is in milliseconds
            return []
        ended = []
        for fd, _ in self.poller.poll(0):
            connection = self.connections[fd]
            connection.received += connection.sock.recv(65536) or sys.exit("the server has closed a connection")
            if has_replies(connection.received, connection.replies) and (job := self.on_reply(connection)) is not None:
                ended.append(job)
        return ended

    def run(self, rate: int | None, seconds: float) -> Run:
        if rate:
            return super().run(rate, seconds)
        pipelines_per_second, p50_ms, p99_ms = send_pipelines(self.bench, self.server.port, self.pipeline, shapes.REQUESTS_MAX, seconds)
        per_second = pipelines_per_second * self.batch_size
        return Run(per_second * seconds, per_second, p50_ms, p99_ms)


class MixPool(Pool):
    """Repeats a cycle in which batches overlap. Each keeps its order, and any stretch has the same share of writes."""

    def __init__(self, mix: traffic.Mix, bench: ModuleType, server: Any) -> None:
        super().__init__(bench, server, mix(placeholders))
        count = MIX_REQUESTS // self.batch_size
        cycle: list[tuple[float, Encoded]] = []
        for start in range(count):
            times = sorted(self.rng.uniform(start, start + MIX_OVERLAP) for _ in range(self.batch_size))
            cycle += [(at % count, encode(bench, request)) for at, request in zip(times, mix(self.draw))]
        self.requests = [request for _, request in sorted(cycle)]

    def draw(self) -> tuple[str, str]:
        number = traffic.digits(self.rng.randrange(traffic.KEYS))
        return number, number

    def begin(self, job: int) -> None:
        self.send(job, self.requests[job % len(self.requests)])


class CrowdedPool(MixPool):
    """The same, while one other connection sends deep pipelines of `command` without a pause."""

    def __init__(self, mix: traffic.Mix, command: traffic.Command, bench: ModuleType, server: Any) -> None:
        super().__init__(mix, bench, server)
        pipeline = encode(bench, DEEP_PIPELINE * [command])
        words = [bench.CLIENT, "--ms", PATIENCE_S * 1000, server.port, 1, shapes.REQUESTS_MAX, pipeline.replies, traffic.KEYS]
        process = self.enter_context(subprocess.Popen(list(map(str, words)), stdin=subprocess.PIPE, stdout=subprocess.DEVNULL))
        self.callback(process.kill)
        assert process.stdin
        process.stdin.write(pipeline.data)
        process.stdin.close()


class QueuePool(Pool):
    """A job ends when both its producer and its consumer have all their replies."""

    def __init__(self, queue: traffic.Queue, bench: ModuleType, server: Any) -> None:
        super().__init__(bench, server, queue(RANDOM)[:1] + queue(SAME)[1:])
        self.requests_per_job = self.batch_size
        self.list_name = str(queue(SAME)[0][-1][1])
        self.jobs = [[encode(bench, request) for request in queue(traffic.digits(i))] for i in range(JOBS)]
        self.queued: dict[int, list[int]] = collections.defaultdict(list)  # by the number in the payload
        self.half_done: set[int] = set()

    def begin(self, job: int) -> None:
        self.queued[job % JOBS].append(job)
        self.send(job, self.jobs[job % JOBS][0])

    def consume(self, consumer: Connection) -> int | None:
        """Sends its next request. Returns the job that it has finished, if any."""
        if consumer.job is None and consumer.received[1:3] not in (b"", b"-1"):
            number = int(consumer.received[-traffic.DIGITS - 2:])
            if not self.queued[number]:
                sys.exit(f"job {number} was delivered twice")
            consumer.job, consumer.steps = self.queued[number].pop(0), self.jobs[number][2:]
        if consumer.steps:
            consumer.send(consumer.steps.pop(0))
            return None
        job, consumer.job = consumer.job, None
        consumer.send(self.jobs[0][1])
        return job

    def on_reply(self, connection: Connection) -> int | None:
        job = self.consume(connection) if connection.is_consumer else super().on_reply(connection)
        if job is None:
            return None
        self.half_done ^= {job}
        return None if job in self.half_done else job

    def run(self, rate: int | None, seconds: float) -> Run:
        """A driver that has run at a rate cannot run flat out: its consumers would take the pipelines' jobs."""
        while rate and len(self.connections) < IN_FLIGHT_MAX + CONSUMERS:
            self.consume(self.connect(is_consumer=True))
        run = super().run(rate, seconds)
        if not rate and (left := self.server.call("LLEN", self.list_name)) != "0":
            sys.exit(f"{left} jobs are left in {self.list_name}")
        return run
