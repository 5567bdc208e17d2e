"""A round is a node with some settings at their extremes, a Redis beside it, and a number of cases.

A case crosses sizes (work.py), a way to send (client.py) and a fault (faults.py). Redis runs it undisturbed. The node
must give the same replies and end with the same data. If a fault or a limit excuses an error, each command must have
taken effect entirely or not at all, and so must a transaction or a script.
"""
import concurrent.futures
import contextlib
import math
import os
import random
import re
import threading
import time
from pathlib import Path

import client
import faults
import limits
from certificates import Authority
from memory_watch import MemoryWatch
from servers import IS_SANITIZED, MIB, Node, RedisServer, await_event, harness
from wire import Closed, ReplyError
from work import Work, normalized

ASAN_OPTIONS = os.environ.get("ASAN_OPTIONS", "handle_segv=0:abort_on_error=1")
LUA_STACK = 3900  # elements whose pairs Redis' unpack() takes
WATCHED_MAX = 20000  # keys; Redis takes quadratic time for them
ADDRESSES_PER_BYTE = 40  # eight for a value of just over 8 KiB, a copy of it, and the reserve of a request
TOO_LARGE = ("ERR command too large for this server", "ERR transaction too large for this server")
EXPECTED_ERRORS = (r"killed by SIGKILL", r"no heartbeat for .*SIGABRT", "the interrupted request fails with WORKERLOST",
                   r"is held|crash loop|restarts in", "workers keep restarting; the previous file is unchanged")


def brief(value):
    text = repr(value[:12] if isinstance(value, list) else value[:80] if isinstance(value, bytes) else value)
    return text if len(text) < 200 else text[:200] + "…"


def assert_same(what, ours, theirs):
    if ours == theirs:
        return
    while isinstance(ours, list) and isinstance(theirs, list):
        at = next((i for i, pair in enumerate(zip(ours, theirs)) if pair[0] != pair[1]), None)
        if at is None:
            raise AssertionError(f"{what}: {len(ours)} elements, on Redis {len(theirs)}")
        what, ours, theirs = f"{what}[{at}]", ours[at], theirs[at]
    raise AssertionError(f"{what}: {brief(ours)}, on Redis {brief(theirs)}")


def load_library(wire):
    """Returns False while a member catches up."""
    reply = wire.any("FUNCTION", "LOAD", client.LIBRARY)
    assert not isinstance(reply, ReplyError) or reply.args[0].startswith("LOADING"), reply
    return not isinstance(reply, ReplyError)


class Round:
    def __init__(self, seed, directory, is_member, bounds, fixed_settings):
        self.rng, self.seed, self.bounds = random.Random(seed), seed, dict(bounds)
        self.directory, self.is_member, self.fixed_settings = Path(directory), is_member, fixed_settings
        self.node = self.peer = self.redis = self.watch = None
        self.disturber = concurrent.futures.ThreadPoolExecutor(1)  # a node ends with the thread that started it
        self.directory.mkdir(parents=True)
        self.authority = Authority(self.directory / "ca")

    def _settings(self):
        rng = self.rng
        share = rng.choice([0.1, 0.5, 0.9])
        settings = {name.replace("-", "_"): rng.choice(values) for name, values in limits.setting_extremes().items()
                    if rng.random() < share}
        settings.setdefault("appendonly", "yes")
        if rng.random() < 0.3:
            settings["notify_keyspace_events"] = "KEA"
        if rng.random() < 0.3:
            settings.update(node_memory=rng.choice([192, 256, 512]) * MIB, maxmemory_policy="noeviction")
        if rng.random() < 0.15:
            settings.update(proto_max_bulk_len=4 * MIB, slab_bytes=rng.choice([8, 32]) * MIB)
        if self.is_member:
            settings.update(appendonly="yes", consistency=rng.choice(["eventual", "causal"]))
        return {**settings, "core_dump": "no", "tls_port": harness.free_port(), "tls_auth_clients": "no",
                "worker_stall_ms": faults.IMPATIENT_MS if rng.random() < 0.3 else faults.PATIENT_MS,
                "busy_reply_threshold": 600000,
                "restart_deadline_ms": 120000, "shutdown_deadline_ms": 120000, "publish_stall_ms": 10000,
                **self.authority.settings(), **self.fixed_settings}

    def start(self):
        """Draws settings until the server accepts their combination."""
        for attempt in range(50):
            settings, member = self._settings(), {}
            # The node counts the sanitizer's memory too. At its default, the quarantine alone would fill node-memory.
            os.environ["ASAN_OPTIONS"] = ASAN_OPTIONS + ":quarantine_size_mb=2" * ("node_memory" in settings)
            if self.is_member:
                ports = [harness.free_port(), harness.free_port()]
                member = {"peers": " ".join(f"127.0.0.1:{port}" for port in ports), "appendonly": "yes",
                          "cluster_secret": "a secret for tests only", "consistency": settings["consistency"]}
                settings.update(member, node_id=1, peer_port=ports[0])
            self.node = Node(self.directory / f"node{attempt}", self.rng.choice([1, 2, 2, 3, 4]),
                             self.rng.choice([1, 1, 2]), settings={}, config="", **settings)
            try:
                self.node.start()
                break
            except AssertionError:
                if self.node.process.poll() != 78:
                    raise
        assert self.node.process.poll() is None, self.node.log_tail()
        self.node.expect_errors(*EXPECTED_ERRORS)
        if self.is_member:
            self.peer = Node(self.directory / "peer", self.rng.choice([1, 2]), 1, node_id=2, peer_port=ports[1],
                             core_dump="no", worker_stall_ms=600000, **member).start()
            self.peer.expect_errors(*EXPECTED_ERRORS)
        self.redis = RedisServer(self.directory / "redis", busy_reply_threshold=600000,
                                 notify_keyspace_events=settings.get("notify_keyspace_events", "")).start()
        for server in self.redis, self.node:
            await_event("the library is loaded", lambda wire=server.wire(): load_library(wire), every=0.05)
        self.watch = MemoryWatch([self.node], is_shared_only=IS_SANITIZED)
        if settings["worker_stall_ms"] == faults.IMPATIENT_MS:  # a command must not take that long
            self.bounds["elements_max"] = min(self.bounds["elements_max"], 1 << 13)
        self.bounds["value_max"] = min(self.bounds["value_max"], settings.get("proto_max_bulk_len", 1 << 40) // 2 - 64)

    def end(self):
        if self.watch:
            self.watch.ended.set()
        for server in self.node, self.peer, self.redis:
            if server:
                server.forget_wires()
                server.end()
        self.disturber.shutdown()

    def __str__(self):
        chosen = limits.setting_extremes().keys() | {"node-memory", "slab-bytes", "notify-keyspace-events", "consistency"}
        settings = {name.replace("_", "-"): value for name, value in self.node.settings.items()}
        return (f"round {self.seed}: {self.node.shards} shards, {self.node.proxies} proxies, " +
                " ".join(f"{name}={value}" for name, value in settings.items() if name in chosen))

    def check_health(self):
        for node in filter(None, (self.node, self.peer)):
            records = node.ctl("crash", "list").splitlines()[1:]
            crashes = [line for line in records if not re.search(r"stalled: no heartbeat|killed by SIGKILL", line)]
            assert not crashes, f"a crash record: {crashes[0]}"
            errors = node.new_errors()
            assert not errors, f"an error in the log: {errors[0]}"
            assert not re.search(r"Sanitizer|runtime error", node.log()), "a sanitizer's report"
        limit = self.node.settings.get("node_memory", float("inf"))
        assert (peak := self.watch.peaks[self.node]) <= limit, f"{peak >> 20} MiB in use, with node-memory {limit >> 20} MiB"


class Case:
    def __init__(self, round_, number):
        self.round, self.db = round_, number % 16
        self.rng = rng = random.Random(f"{round_.seed}/{number}")
        self.wrapper = rng.choice(client.WRAPPERS)
        bounds = {"commands_max": 1 << 18, "width_max": 1 << 19, **round_.bounds}
        if self.wrapper == "plain":
            bounds["commands_max"] = 256
        elif self.wrapper in ("script", "function"):
            bounds.update(width_max=LUA_STACK, commands_max=8192, elements_max=min(bounds["elements_max"], 1 << 17))
        self.work = Work(rng, **bounds)
        declared_max = WATCHED_MAX if self.wrapper == "watch" else 1 << 17
        self.requests = client.wrap(self.wrapper, self.work, rng.choice([0, 1, declared_max]))
        self.resp, self.is_tls = rng.choice([2, 3]), rng.random() < 0.2
        self.is_slow = rng.random() < 0.15
        self.share = rng.choice([1, rng.random()]) if rng.random() < 0.12 else None
        self.onlookers = [kind for kind in ("blocked", "tracking", "monitor", "subscriber") if rng.random() < 0.15]
        self.fault_name = rng.choice(faults.possible(round_.node)) if rng.random() < 0.45 else None
        self.fault = faults.FAULTS.get(self.fault_name, faults.Fault(None, False, False, ()))
        self.excuse = None  # why the node's results may fall short of Redis'

    def __str__(self):
        words = [self.wrapper, f"RESP{self.resp}", self.is_tls and "TLS", self.is_slow and "slow reader",
                 self.share and f"closes at {self.share:.0%}", *self.onlookers, self.fault_name]
        return f"{self.work}; {', '.join(filter(None, words))}"

    def _state(self, server):
        with contextlib.closing(client.connect(server.port, self.db)) as wire:
            return [normalized(*pair) for pair in zip(self.work.checks, client.ask(wire, self.work.checks))]

    def _may_fill_arena(self):
        gib = self.round.node.settings.get("arena_gib", math.inf)
        return math.prod(self.work.sizes.values()) * ADDRESSES_PER_BYTE > gib * 2**30

    def _is_excused(self, error):
        settings = self.round.node.settings
        error = error.removeprefix("EXECABORT Transaction discarded because of: ")
        return (error.startswith((*self.fault.errors, "EXECABORT Transaction discarded because of previous")) or
                "node_memory" in settings and re.search("OOM|not enough memory", error) or
                "see arena-gib" in error and self._may_fill_arena() or
                "slab_bytes" in settings and error.startswith(TOO_LARGE) or
                settings.get("consistency") == "causal" and error.startswith("LOADING") and self.fault_name)

    def _play(self, server, seconds=None):
        """Returns the replies and the onlookers' results. `seconds`, Redis' time, is given for the node."""
        is_node, work = seconds is not None, self.work
        tls = self.round.authority.context() if is_node and self.is_tls else None
        with contextlib.ExitStack() as stack:
            onlookers = [stack.enter_context(contextlib.closing(client.Onlooker(kind, server.port, self.db, work)))
                         for kind in self.onlookers]
            wire = stack.enter_context(contextlib.closing(client.connect(
                server.settings["tls_port"] if tls else server.port, self.db, self.resp, tls, self.is_slow)))
            is_due, done = threading.Event(), None
            if is_node and self.fault_name:
                if self.rng.random() < 0.4:
                    is_due.set()
                done = self.round.disturber.submit(
                    self._disturb, is_due, self.rng.random() ** 2 * (seconds * 2 + 0.002))
            try:
                replies = client.send(wire, self.wrapper, self.requests, is_slow=is_node and self.is_slow,
                                      share=self.share if is_node else None, on_sent=is_due.set)
            finally:
                is_due.set()
                if done:
                    done.result()
            if is_node:
                self._find_excuse(replies)
            if self.excuse or not onlookers or (self.fault.forgets and "tracking" in self.onlookers):
                return replies, None
            with contextlib.closing(client.connect(server.port, self.db)) as other:
                refusals = list(client.errors_in(client.finish(other, b"x" * work.sizes["value"])))
            if refusals and all(map(self._is_excused, refusals)):
                return replies, None
            if is_node and "lines are dropped" in server.log():  # for a MONITOR client of another proxy
                client.finish_again(server.port, [o for o in onlookers if o.kind == "monitor"])
            results = [onlooker.result() for onlooker in onlookers]
            is_cut_off = any(o.is_closed and (self.fault.closes or o.kind != "blocked") for o in onlookers)
            refusals = list(client.errors_in(results))
            return replies, None if is_cut_off or (refusals and all(map(self._is_excused, refusals))) else results

    def _disturb(self, is_due, delay):
        is_due.wait()
        time.sleep(delay)
        self.fault.run(self.rng, self.round.peer if self.fault.is_on_peer else self.round.node)

    def _find_excuse(self, replies):
        errors = list(client.errors_in(replies))
        for error in errors:
            assert self._is_excused(error), f"an error: {error[:200]}"
        if errors or self.share is not None:
            self.excuse = errors[0] if errors else "the client closed"
        elif len(replies) < len(self.requests):
            assert self.fault.closes or "node_memory" in self.round.node.settings, "the connection was closed"
            self.excuse = "the connection was closed"
        elif self.wrapper == "watch" and replies[-1] is None and self.fault.forgets:
            self.excuse = "WATCH was lost"

    def _prepare(self, server):
        """Returns False if a limit refused some of it."""
        def is_flushed():
            with contextlib.closing(client.connect(server.port, self.db)) as wire:
                return wire.any("FLUSHALL") == "OK"
        await_event("FLUSHALL works", is_flushed, client.PATIENCE_S, every=0.05)
        with contextlib.closing(client.connect(server.port, self.db)) as wire:
            replies = client.ask(wire, self.work.prepare)
        errors = list(client.errors_in(replies))
        assert all(map(self._is_excused, errors)), f"an error while preparing: {errors[0][:200]}"
        assert errors or len(replies) == len(self.work.prepare) or "node_memory" in server.settings, "closed"
        return not errors and len(replies) == len(self.work.prepare)

    def _assert_whole(self, state, before, after):
        """Reads that the node refuses for their size are left out."""
        rows = [row for row in zip(state, before, after)
                if not (isinstance(row[0], ReplyError) and self._is_excused(row[0].args[0]))]
        assert len(state) == len(after) or "node_memory" in self.round.node.settings, "closed while reading back"
        if not self.excuse:
            assert_same("data", [row[0] for row in rows], [row[2] for row in rows])
        for i, (ours, old, new) in enumerate(rows):
            if ours != old:
                assert_same(f"half a command: data[{i}]", ours, new)
        # As on Redis, a script that fails keeps its earlier writes, and so does EXEC if one command fails.
        if self.wrapper in client.ATOMIC and not re.search("OOM|memory", self.excuse or ""):
            done, undone = (sum(ours != row[side] for ours, *row in rows) for side in (0, 1))
            assert not (done and undone), f"half a transaction: {done} commands took effect and {undone} did not"

    def _await_whole(self, server, before, after, seconds):
        """The requests of a closed connection may still be running, and a peer lags."""
        deadline = time.monotonic() + seconds
        while True:
            try:
                state = self._state(server)
                self._assert_whole(state, before, after)
                return state
            except (AssertionError, Closed):
                if time.monotonic() > deadline:
                    raise
                time.sleep(0.2)

    def run(self):
        """A crash is reported in preference to what a client made of it."""
        try:
            self._run()
        finally:
            if self.round.node.process.poll() is None:
                self.round.check_health()

    def _run(self):
        redis, node = self.round.redis, self.round.node
        self._prepare(redis)
        before, begin = self._state(redis), time.monotonic()
        expected, expected_seen = self._play(redis)
        seconds, after = time.monotonic() - begin, self._state(redis)
        assert not any(client.errors_in(expected)), f"Redis refuses the case: {next(client.errors_in(expected))}"
        if not self._prepare(node):
            self.excuse = "a limit refused the preparation"
            return
        replies, seen = self._play(node, seconds)
        if not self.excuse:
            ours, theirs = (client.unwrap(self.wrapper, self.work, r) for r in (replies, expected))
            if "publish" not in self.work.names or "subscriber" not in self.onlookers or seen is not None:
                assert_same("replies", ours, theirs)
        if seen is not None:
            assert_same("onlookers", seen, expected_seen)
        self._await_whole(node, before, after, 30 if self.excuse else 0)
        if self.round.peer:
            self._await_whole(self.round.peer, before, after, client.PATIENCE_S)
