"""The part `disturbance` of scripts/bench, which passes itself as `bench`. docs/reference/BENCHMARKS.md has the method."""
import argparse
import concurrent.futures
import contextlib
import dataclasses
import itertools
import json
import os
import resource
import select
import signal
import socket
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import Any, Callable, Iterator, NamedTuple, Optional

import disturbance_plot
import sweep

RATE = 2000  # requests per second and shard
KEYS = MEMBERS = 1000000
WARM_UP_S, BASELINE_S, WINDOW_MIN_S, AFTER_S = 0.5, 2.0, 3.0, 1.0
VALKEY_STOPPED_S = 3.0
BUSY_S = 1.5
HANDSHAKES, HANDSHAKE_THREADS = 1000, 20
SLOW_FACTOR, SLOW_MIN_S, SLOW_RUN = 3, 0.002, 10
SCRIPT = "local begin = os.clock() while os.clock() - begin < 5 do end"


class Request(NamedTuple):
    due: float  # seconds after the event began
    latency: float
    has_failed: bool


@dataclasses.dataclass
class Group:
    """The requests for the victim, or for the other shards: one list per connection."""
    streams: list[list[Request]]

    def requests(self, is_after: bool) -> list[Request]:
        return [r for stream in self.streams for r in stream if (r.due >= 0) == is_after]

    def errors(self) -> int:
        return sum(r.has_failed for stream in self.streams for r in stream)

    def p99(self, is_after: bool) -> float:
        ordered = sorted(r.latency for r in self.requests(is_after) if not r.has_failed)
        return ordered[int(0.99 * len(ordered))] if ordered else float("nan")

    def time_to_normal(self) -> float:
        slow = max(SLOW_MIN_S, SLOW_FACTOR * self.p99(False))
        bad = [r for r in self.requests(True) if r.has_failed]
        for stream in self.streams:
            for is_slow, run in itertools.groupby((r for r in stream if r.due >= 0), lambda r: r.latency > slow):
                if is_slow and len(requests := list(run)) >= SLOW_RUN:
                    bad += requests
        return max((r.due + r.latency for r in bad), default=0.0)

    def cells(self) -> str:
        before, after = self.p99(False), self.p99(True)
        return f"{self.errors():,} | {after * 1000:,.2f} | {after / before:,.1f} × | {self.time_to_normal() * 1000:,.0f}"


def wait_until(what: str, condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + 120
    while True:
        with contextlib.suppress(OSError):
            if condition():
                return
        if time.monotonic() > deadline:
            sys.exit(f"disturbance: timed out waiting for {what}")
        time.sleep(0.05)


class Target:
    """A server and the events that happen to it. An event returns when it is over."""

    def __init__(self, bench: Any, server: Any, options: argparse.Namespace, authority: Any) -> None:
        self.bench, self.server, self.options, self.authority = bench, server, options, authority
        self.tags = [next(f"t{n}" for n in itertools.count() if bench.shard_of(b"t%d" % n, options.shards) == shard)
                     for shard in range(options.shards)]
        self.victim_key = "{%s}big" % self.tags[0]

    def call(self, *words: str) -> str:
        return str(self.server.call(*words))

    def expect(self, reply: str, *words: str) -> None:
        if not (actual := self.call(*words)).startswith(reply):
            sys.exit(f"disturbance: {self.server.name} answered {words[0]} with {actual}")

    def wait_for_save(self) -> None:
        wait_until("the end of a save", lambda: not self.bench.is_busy_saving(self.server))

    def checkpoint(self) -> None:
        self.expect("Background", "BGREWRITEAOF")
        self.wait_for_save()

    def script(self) -> None:
        self.expect("-1", "EVAL", SCRIPT, "1", self.victim_key)

    def fill_set(self) -> None:
        members = int(MEMBERS * self.options.scale)
        self.bench.pipeline_all(self.server, self.bench.in_hundreds(b"SADD", self.victim_key.encode(), members,
                                                                    lambda i: [b"member:%09d" % i]))

    def delete_set(self) -> None:
        self.expect("1", "DEL", self.victim_key)

    def handshakes(self, client_policy: int = os.SCHED_OTHER) -> None:
        context, port = self.authority.context(), int(self.server.load_target[-1])

        def connect(_: int) -> None:
            with context.wrap_socket(socket.create_connection(("127.0.0.1", port), 60), server_hostname="127.0.0.1") as s:
                s.sendall(b"PING\r\n")
                s.recv(64)
        with concurrent.futures.ThreadPoolExecutor(HANDSHAKE_THREADS, initializer=os.sched_setscheduler,
                                                   initargs=(0, client_policy, os.sched_param(0))) as pool:
            list(pool.map(connect, range(HANDSHAKES)))

    def other_programs(self) -> None:
        """Keeps every CPU busy for about as long as a checkpoint takes."""
        command = ["timeout", str(BUSY_S), "sh", "-c", "while :; do :; done"]
        for process in [subprocess.Popen(command) for _ in os.sched_getaffinity(0)]:
            process.wait()

    def measure(self, event: Callable[[], object]) -> tuple[Group, Group]:
        """Returns the victim's requests and the others'."""
        program = os.path.join(os.path.dirname(self.bench.CLIENT), "bench_open_loop")
        with subprocess.Popen([program, str(self.server.port), str(RATE), *self.tags], stdin=subprocess.PIPE,
                              stdout=subprocess.PIPE, text=True) as load:
            try:
                time.sleep(WARM_UP_S + BASELINE_S)
                began = time.monotonic()
                event()
                time.sleep(max(AFTER_S, began + WINDOW_MIN_S - time.monotonic()))
            finally:
                output = load.communicate()[0]
        streams: list[list[Request]] = [[] for _ in self.tags]
        for index, due_us, latency_us, has_failed in (map(int, line.split()) for line in output.splitlines()):
            if due_us / 1e6 - began >= -BASELINE_S:
                streams[index].append(Request(due_us / 1e6 - began, latency_us / 1e6, bool(has_failed)))
        return Group(streams[:1]), Group(streams[1:])


class Bulkhead(Target):
    def __init__(self, *args: Any) -> None:
        super().__init__(*args)
        self.roles: dict[str, Any] = {}

    def ctl(self, *words: str) -> str:
        return subprocess.run(["src/bulkheadctl", "--dir", self.server.dir, *words], cwd=self.bench.TOP, check=True,
                              stdout=subprocess.PIPE, text=True).stdout

    def first_slots(self) -> dict[str, Any]:
        return {r["role"]: r for r in json.loads(self.ctl("status", "--json"))["roles"] if r["slot"] == 0}

    def measure(self, event: Callable[[], object]) -> tuple[Group, Group]:
        self.roles = self.first_slots()
        return super().measure(event)

    def send(self, sig: int, role: str = "worker") -> None:
        def is_replaced() -> bool:
            now = self.first_slots()[role]
            return bool(now["generation"] > self.roles[role]["generation"] and now["state"] == "up")
        with open(os.pidfd_open(self.roles[role]["pid"]), "rb") as process:
            signal.pidfd_send_signal(process.fileno(), sig)
            select.select([process], [], [], 120)
        time.sleep(0.25)  # polling starts programs, which would be a disturbance of its own
        wait_until(f"a new {role}", is_replaced)

    def restart(self) -> None:
        self.ctl("restart", "worker", "0")


class Valkey(Target):
    def send(self, sig: int) -> None:
        """Then restarts it without delay. Nothing would replace a stopped one, so that is continued."""
        self.server.process.send_signal(sig)
        if sig == signal.SIGSTOP:
            time.sleep(VALKEY_STOPPED_S)
            self.server.process.send_signal(signal.SIGCONT)
            return
        self.server.process.wait()
        self.server.start()

    def restart(self) -> None:
        self.send(signal.SIGTERM)


class Event(NamedTuple):
    key: str  # for --events
    name: str
    cause: Callable[[Any], object]
    prepare: Optional[Callable[[Any], object]] = None
    is_in_valkey: bool = True
    needs_peer: bool = False


EVENTS = [
    Event("kill", "kill -9", lambda t: t.send(signal.SIGKILL)),
    Event("segv", "SIGSEGV", lambda t: t.send(signal.SIGSEGV)),
    Event("stop", "SIGSTOP", lambda t: t.send(signal.SIGSTOP)),
    Event("restart", "restart", lambda t: t.restart()),
    Event("upgrade", "upgrade", lambda t: t.ctl("upgrade"), is_in_valkey=False),
    Event("checkpoint", "checkpoint", Target.checkpoint),
    Event("script", "5 s script", Target.script),
    Event("delete", "DEL of a large set", Target.delete_set, prepare=Target.fill_set),
    Event("tls", "TLS handshakes", Target.handshakes),
    Event("gossip", "gossip killed", lambda t: t.send(signal.SIGKILL, "gossip"), is_in_valkey=False, needs_peer=True),
]
# These show how much of a figure is due to the machine or to the benchmark's own clients. They run only if named.
CONTROLS = [
    Event("none", "nothing", lambda t: None),
    Event("busy", "other programs use all CPUs", Target.other_programs),
    Event("tls-idle", "TLS handshakes, clients at idle priority", lambda t: t.handshakes(os.SCHED_IDLE)),
]


def parse_events(text: str) -> list[Event]:
    known = {event.key: event for event in EVENTS + CONTROLS}
    for key in text.split(","):
        if key not in known:
            raise argparse.ArgumentTypeError(f"unknown event '{key}'; the events are {', '.join(known)}")
    return [known[key] for key in dict.fromkeys(text.split(","))]


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--events", type=parse_events, help="of disturbance, without Valkey and the plot: " +
                        ",".join(event.key for event in EVENTS + CONTROLS))


@contextlib.contextmanager
def targets(bench: Any, options: argparse.Namespace, authority: Any, kind: str) -> Iterator[Target]:
    tls = {**authority.settings(), "tls_auth_clients": "no"}
    if kind == "cluster":
        with bench.replication.Bench(bench, options).cluster(2) as nodes:
            yield Bulkhead(bench, nodes[0], options, authority)
        return
    if kind == "valkey":
        server = bench.redis("everysec", bench.replication.VALKEY, tls)
        server.args += ["--auto-aof-rewrite-percentage", "0"]  # for its restarts
    else:
        server = bench.bulkhead(options, "everysec", tls)
    try:
        target = (Valkey if kind == "valkey" else Bulkhead)(bench, server, options, authority)
        target.expect("OK", "CONFIG", "SET", "auto-aof-rewrite-percentage", "0")
        bench.fill_strings(server, int(KEYS * options.scale))
        target.wait_for_save()
        target.checkpoint()
        yield target
    finally:
        server.stop()


def run(bench: Any, options: argparse.Namespace) -> None:
    if options.shards < 2:
        sys.exit("disturbance: needs at least 2 shards")
    chosen = options.events or EVENTS
    in_valkey = [] if options.events else [e for e in EVENTS if e.is_in_valkey]
    if in_valkey:
        subprocess.run(["scripts/newer-redis", "9.1.0", "valkey"], check=True, cwd=bench.TOP)
    subprocess.run(["scripts/build", "default", "all", "tests/bench/bench_open_loop"], check=True, cwd=bench.TOP,
                   stdout=sys.stderr)
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
    results: dict[str, dict[str, tuple[Group, Group]]] = {event.name: {} for event in chosen}
    stolen: dict[tuple[str, str], float] = {}
    with tempfile.TemporaryDirectory(prefix="bulkhead-bench-") as directory:
        authority = bench.certificates.Authority(directory)
        for kind, name, events in (("single", "Bulkhead", [e for e in chosen if not e.needs_peer]),
                                   ("cluster", "Bulkhead", [e for e in chosen if e.needs_peer]),
                                   ("valkey", "Valkey", in_valkey)):
            if not events:
                continue
            with targets(bench, options, authority, kind) as target:
                for event in events:
                    print(f"{name}: {event.name}", file=sys.stderr)
                    if event.prepare:
                        event.prepare(target)
                    before = sweep.stolen_seconds(bench)
                    results[event.name][name] = target.measure(lambda: event.cause(target))
                    stolen[event.name, name] = sweep.stolen_seconds(bench) - before
    print("\n| event | server | victim: errors | p99 ms | to baseline | normal after, ms "
          "| others: errors | p99 ms | to baseline | normal after, ms | stolen ms |\n" + "|---" * 11 + "|")
    for event_name, servers in results.items():
        for name, (victim, others) in servers.items():
            print(f"| {event_name} | {name} | {victim.cells()} | {others.cells()} | {stolen[event_name, name] * 1000:,.0f} |")
    if options.events:
        return
    path = Path(bench.TOP) / ".build/disturbance.svg"
    path.write_text(disturbance_plot.draw({name: lines_of(servers) for name, servers in results.items()}), "utf-8")
    print(f"\nplot: {path}")


def lines_of(servers: dict[str, tuple[Group, Group]]) -> list[disturbance_plot.Line]:
    """In the order of disturbance_plot.LEGEND."""
    victim, others = servers["Bulkhead"]
    valkey = servers["Valkey"][1].streams if "Valkey" in servers else []
    return [list(itertools.chain(*streams)) for streams in (valkey, victim.streams, others.streams)]
