"""Real applications against a store on three hosts, while events happen to it.

run() starts this module again in namespaces of its own, and returns the History. To try another mode or fault, give it other
settings or add a method to Trial. A program gets its routes as arguments, and the rest in the environment:

    HISTORY      the file for the lines that history.py describes
    STOP         producers stop once this file exists
    SLOW         while this file exists, a job takes SLOW_JOB_MS, so that the queues fill
    ROUTES       JSON, {route: [[host, port], ...]}; "sentinel" and "cluster" need those clients, and all others a plain one
    PASSWORD     of the store and its Sentinels
    INTERVAL_MS  the pause between two jobs, holds or increments
    STALLED_MS   after which BullMQ gives a job to another worker
"""
import contextlib
import itertools
import json
import os
import re
import resource
import subprocess
import sys
import time
from pathlib import Path

import harness
from harness import await_event

from . import migration, stores
from .history import History
from .hosts import ISOLATED, Host, Network

HERE = Path(__file__).resolve().parent
NODE_MODULES = harness.TOP / ".build/applications/node_modules"
STEP = 2  # jobs, holds or increments that each application completes between two events
BACKLOG = 25  # jobs in each queue when a fault begins: more than its workers hold
FAULT_S = 3  # how long a fault lasts once another member takes writes
OUTAGE_S = 8  # longer than a command or a connection waits for a primary
PLANNED = ["rolling_restart", "upgrade", "join", "handover", "leave"]
FAULTS = ["kill", "fail_disk", "partition"]


def celery_programs(routes, *options):
    """Like programs_for(). A worker exits at any error reply but LOADING, and relies on a service manager."""
    command = [sys.executable, HERE / "celery_app.py", *options]
    for route in routes:
        yield ["sh", "-c", f'while :; do "$@"; echo celery/{route} exited >>"$HISTORY"; done', "sh", *command, "work", route], []
    yield [*command, "produce", *routes], [f"{name}/{route}" for name in ("celery", "redis-py") for route in routes]


def delayed_programs(routes):
    """Like programs_for(): BullMQ with jobs that wait in the store for a second, as retries and scheduled jobs do."""
    return [(["node", HERE / "node_apps.js", route, "delayed"], [f"delayed/{route}"]) for route in routes]


def queue_programs():
    """Like programs_for(): only BullMQ and Sidekiq, with Sentinel."""
    yield ["node", HERE / "node_apps.js", "sentinel", "bullmq"], ["bullmq/sentinel"]
    yield ["sidekiq", "-r", HERE / "sidekiq_app.rb", "-c", "2", "-q", "sentinel"], ["sidekiq/sentinel", "redis-rb/sentinel"]


def programs_for(routes, celery_options):
    """(command, the names that it reports) for every application that can use these routes."""
    plain = [route for route in routes if route not in ("cluster", "spread")]
    for route in routes:
        names = ["bullmq", "redlock", "stream", "ioredis"]
        yield ["node", HERE / "node_apps.js", route, *names], [f"{name}/{route}" for name in names]
    if "sentinel" in routes and harness.IS_LONG:  # It is slow to load.
        yield ["node", HERE / "node_apps.js", "sentinel", "node-redis"], ["node-redis/sentinel"]
    for route in plain:
        yield ["sidekiq", "-r", HERE / "sidekiq_app.rb", "-c", "2", "-q", route], [f"sidekiq/{route}", f"redis-rb/{route}"]
    if plain:
        yield from celery_programs(plain, *celery_options)


class Trial:
    def __init__(self, directory, settings, redis_server):
        self.directory = directory
        self.network = Network(stores.FOUNDERS + 1)
        self.service = migration.SentinelService(directory) if settings.pop("sentinel_service", False) else None
        self.store = (stores.RedisWithSentinel(directory, self.network, redis_server, settings) if redis_server
                      else stores.Standalone(directory, self.network, settings) if settings.pop("standalone", False)
                      else stores.Bulkhead(directory, self.network, settings))
        self.history = History(directory / "history")
        self.names, self.processes = [], []
        stores.await_settled(self.store)

    # -- applications --

    def _start(self, command, environment=None):
        with open(self.directory / "applications.log", "ab") as log:
            self.processes.append(subprocess.Popen(command, stdout=log, stderr=log, cwd=self.directory, env=environment))

    def _start_haproxy(self):
        """With the manual's configuration, and one more line for the node that joins."""
        (text,) = re.findall(r"```haproxy\n(.*?)```", (harness.TOP / "docs/use/CONNECTING.md").read_text("utf-8"), re.S)
        (self.directory / "haproxy.cfg").write_text(f"{text}    server node4 10.0.0.4:{stores.PORT} port {stores.ADMIN_PORT}\n")
        self._start(["haproxy", "-db", "-n", "200", "-f", "haproxy.cfg"])
        await_event("HAProxy has checked the nodes",
                    lambda: (self.directory / "applications.log").read_text().count(" is DOWN") >= len(self.network) - 1)

    def start_applications(self, routes, programs, interval_ms, stalled_ms):
        def everywhere(port):
            return [[member.host.address, port] for member in self.store]
        addresses = {"sentinel": everywhere(stores.SENTINEL_PORT), "cluster": everywhere(stores.PORT),
                     "spread": everywhere(stores.PORT), "primary-port": everywhere(stores.PRIMARY_PORT)[:1],
                     "port": everywhere(stores.PORT)[:1], "haproxy": [["127.0.0.1", stores.PORT]]}
        if self.service:
            self.service.point_at(self.store)
            addresses["sentinel"] = [["127.0.0.1", stores.SENTINEL_PORT]]
        if "haproxy" in routes:
            self._start_haproxy()
        environment = {**os.environ, "HISTORY": str(self.history.path), "STOP": str(self.directory / "stop"),
                       "ROUTES": json.dumps(addresses), "PASSWORD": stores.PASSWORD, "NODE_PATH": str(NODE_MODULES),
                       "INTERVAL_MS": str(interval_ms), "STALLED_MS": str(stalled_ms),
                       "SLOW": str(self.directory / "slow"), "SLOW_JOB_MS": str(8 * interval_ms)}
        for command, names in programs:
            self._start(command, environment)
            self.names += names
        self.await_progress()

    def await_progress(self, names=None):
        """Waits until the applications have done more work, counted from now."""
        self.history.update_from_file()
        goals = {name: self.history[name].progress() + STEP for name in names or self.names}

        def behind():
            ended = [process.args for process in self.processes if process.poll() is not None]
            assert not ended, f"programs have ended: {ended}"
            self.history.update_from_file()
            return [name for name, goal in goals.items() if self.history[name].progress() < goal]
        try:
            await_event("the applications make progress", lambda: not behind(), 300, every=0.05)
        except AssertionError as error:
            raise AssertionError(f"{error}; waiting for {behind()}") from None

    def settle(self):
        primary = stores.await_settled(self.store)
        self.await_progress()
        return primary

    def drain(self, seconds):
        """Stops the producers. A job that has not run that long after the queues became empty counts as lost."""
        (self.directory / "stop").touch()

        def progress_of_undrained():
            return [a.progress() for a in self.history.update_from_file().values() if a.sent and not a.is_drained]

        while before := progress_of_undrained():
            await_event("the queues shrink", lambda: progress_of_undrained() != before, 120, every=0.05)
        with contextlib.suppress(AssertionError):
            await_event("all jobs have run", lambda: all(
                application.is_finished() for application in self.history.update_from_file().values()), seconds, every=0.05)

    # -- planned events --

    def rolling_restart(self):
        """The primary goes first, so that its successor is restarted too."""
        primary = stores.await_settled(self.store)
        for member in sorted(self.store, key=lambda member: member is not primary):
            assert member.stop() == 0
            member.start()
            self.settle()

    def upgrade(self):
        for member in self.store:
            member.ctl("upgrade")
            self.settle()

    def join(self):
        self.store.join(self.network[-1])
        self.settle()

    def handover(self):
        """Not to node 1, which must stay for the clients of its primary-port."""
        primary = stores.await_settled(self.store)
        successor = next(member for member in self.store[1:] if member is not primary)
        await_event("the handover is done", lambda: primary.ctl(  # It is refused during another one.
            "cluster", "failover", "--to", str(successor.node_id), check=False).returncode == 0, every=0.2)
        self.settle()

    def sentinel_failover(self):
        """The one planned event that Redis has too."""
        primary = stores.await_settled(self.store)
        await_event("the failover begins", lambda: stores.ask(
            primary.host, "SENTINEL", "FAILOVER", stores.NAME, port=stores.SENTINEL_PORT), every=0.2)
        await_event("the primary has changed", lambda: stores.await_settled(self.store) is not primary, 120, every=0.1)
        self.await_progress()

    def leave(self):
        primary = stores.await_settled(self.store)
        member = primary if primary is not self.store[0] else self.store[1]
        member.ctl("cluster", "leave")
        self.await_progress()
        assert member.stop() == 0
        self.store.remove(member)
        self.settle()

    def move_and_return(self):
        """From Redis to Bulkhead on three other hosts, and back, each time with jobs in the queues."""
        hosts = [Host(len(self.network) + 1 + i) for i in range(stores.FOUNDERS)]
        bulkhead = stores.Bulkhead(self.directory, hosts, {"writers": "primary"})
        for move, old, new in ((migration.to_bulkhead, self.store, bulkhead), (migration.to_redis, bulkhead, self.store)):
            with self._full_queues():
                move(old, new, self.service, self.await_progress)
            self.await_progress()

    # -- faults --

    @contextlib.contextmanager
    def _full_queues(self):
        """Yields their names. The workers go on taking jobs, but slowly."""
        queues = [name for name in self.names if self.history[name].sent]
        (self.directory / "slow").touch()
        await_event("the queues are full", lambda: all(
            self.history.update_from_file()[name].backlog() >= BACKLOG for name in queues), 120, every=0.05)
        yield queues
        (self.directory / "slow").unlink()

    @contextlib.contextmanager
    def _fault(self):
        """The body breaks the primary. It stays broken for a while after another member has taken over."""
        self.settle()
        with self._full_queues() as queues:
            primary = stores.await_settled(self.store)
            yield primary
            self.history.note(queues, "fault")
            others = [member for member in self.store if member is not primary]
            await_event("another member takes writes", lambda: any(
                stores.ask(member.host, "SET", "{app}probe", 1) for member in others), 120, every=0.1)
            time.sleep(FAULT_S)

    def kill(self):
        with self._fault() as primary:
            primary.crash()
        self.await_progress([name for name in self.names if not name.endswith("/primary-port")])
        primary.launch()
        self.settle()

    def fail_disk(self):
        with self._fault() as primary:
            stores.limit_files(primary.writer_pids(), 1)
        stores.limit_files(primary.writer_pids(), resource.RLIM_INFINITY)
        self.settle()

    def partition(self):
        with self._fault() as primary:
            for other in set(self.network) - {primary.host}:
                self.network.cut(primary.host, other)
        self.network.heal()
        self.settle()

    def lose_majority(self):
        with self._full_queues() as queues:
            for a, b in itertools.combinations(self.network[:stores.FOUNDERS], 2):
                self.network.cut(a, b)
            self.history.note(queues, "fault")
            time.sleep(OUTAGE_S)
        self.network.heal()
        self.settle()

    def lose_shards(self):
        """For a standalone server: one shard after the other stays down for longer than shard-timeout-ms."""
        for shard in range(self.store[0].shards):
            with self._full_queues() as queues:
                self.store.outage.begin(shard)
                self.history.note(queues, "fault")
                time.sleep(FAULT_S)
            self.store.outage.end(shard)
            self.settle()

    def split_writers(self):
        """For `writers = any`: the first two nodes cannot talk, until the checker has seen what that does."""
        lock, stream = self.history["redlock/spread"], self.history["stream/spread"]
        self.network.cut(*self.network[:2])
        await_event("a lock has two holders, and an entry is run twice",
                    lambda: self.history.update_from_file() and lock.overlaps() and stream.doubled(), every=0.05)


def main(directory, plan):
    trial = Trial(directory, plan["settings"], plan["redis_server"])
    trial.start_applications(plan["routes"], plan["programs"], plan["interval_ms"], plan["stalled_ms"])
    for event in plan["events"]:
        began = time.monotonic()
        getattr(trial, event)()
        print(f"{event}: {time.monotonic() - began:.1f} s", flush=True)
    if plan["drain_s"]:
        trial.drain(plan["drain_s"])


def run(directory, routes, events, *, redis_server=None, more_programs=(), interval_ms=50, stalled_ms=30000, drain_s=90,
        celery_options=(), **settings):
    """Without `redis_server`, the path of that program, the store is Bulkhead. `more_programs` is like programs_for()."""
    directory.mkdir(exist_ok=True)
    (directory / "history").touch()
    plan = {"routes": routes, "events": events, "settings": settings, "redis_server": redis_server, "drain_s": drain_s,
            "programs": [*programs_for(routes, celery_options), *more_programs],
            "interval_ms": interval_ms, "stalled_ms": stalled_ms}
    done = subprocess.run([*ISOLATED, sys.executable, "-m", __name__, directory, json.dumps(plan, default=str)],
                          cwd=HERE.parent, env={**os.environ, "PYTHONPATH": str(harness.TOP / "tests")}, timeout=1800, check=False)
    history = History(directory / "history")
    print(history.table())
    for log in sorted(directory.glob("**/*log")) if done.returncode != 0 else []:
        if log.name in ("log", "applications.log"):
            print(f"--- {log}", *log.read_text(errors="replace").splitlines()[-40:], sep="\n")
    assert done.returncode == 0, "the trial did not reach its end"
    return history


if __name__ == "__main__":
    main(Path(sys.argv[1]), json.loads(sys.argv[2]))
