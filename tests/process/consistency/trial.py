"""Clients use a cluster while faults strike it, and their history is checked for strict serializability.

run() starts this module again in namespaces of its own. A round is one fault, or two that overlap. After each, the cluster
must settle, and the objects that went out of use meanwhile are checked, so a violation is reported with the round that caused it.
"""
import contextlib
import itertools
import json
import os
import random
import re
import subprocess
import sys
import time
from pathlib import Path

import harness
from applications.hosts import ISOLATED
from harness import await_event

from . import faults, objects
from .clients import Clients
from .nodes import Nodes

WRITES = 40  # that must be acknowledged during a fault, and after it
ELECTION_S = 4  # in which the nodes that remain would elect a primary
COMPARE_S = 60  # in which the copies of an object must become equal
STALLED = "the cluster has stalled: "  # begins a violation of liveness
ALARMS = r" panic: |killed by SIG(SEGV|ABRT|BUS|SYS|FPE)|warning: audit"  # in a node's log


class Trial:
    def __init__(self, directory, plan):
        self.rng = random.Random(plan["seed"])
        self.nodes = Nodes(directory, plan["nodes"], self.rng, plan["environment"], plan["settings"])
        self.nodes.await_settled()
        lock = objects.LockUnderClockSteps if "step_clock" in plan["faults"] else objects.Lock
        self.clients = Clients(self.nodes.addresses(), [
            objects.Register, objects.Register, objects.Counter, lock, objects.Queue, objects.Pool, objects.Stream,
            objects.Library, objects.Logs, objects.Logs], self.rng)
        self.faults = faults.Faults(self.nodes, self.clients, self.rng)
        self.clients.await_writes(WRITES)

    @contextlib.contextmanager
    def _strike(self, name, node):
        print(f"{time.strftime('%T', time.gmtime())} {time.monotonic():.3f} {name}: {node}", flush=True)
        with self.faults.strike(name, node) as survivors:
            yield [survivor.host.address for survivor in survivors]

    def _wait(self, survivors):
        self.clients.await_writes(WRITES, survivors) if survivors else time.sleep(ELECTION_S)

    def plain_round(self, name):
        with self._strike(name, self.nodes.await_settled()) as survivors:
            self._wait(survivors)

    def random_round(self, name):
        """Some faults end in the middle of the election that they cause, and some are joined by a second one."""
        primary = self.nodes.await_settled()
        node = primary if self.rng.random() < 0.65 else self.rng.choice(self.nodes)
        with self._strike(name, node) as survivors:
            if self.rng.random() < 0.6:
                self._wait(survivors)
            time.sleep(self.rng.choice([0, self.rng.uniform(0, ELECTION_S)]))
            running = [other for other in self.nodes if other is not node and other.is_running()]
            if running and name not in faults.SCENARIOS + faults.PLANNED and self.rng.random() < 0.3:
                second = self.rng.choice(faults.PROCESSES + (faults.NETWORK if name not in faults.NETWORK else []))
                with self._strike(second, self.rng.choice(running)):
                    time.sleep(self.rng.uniform(0, ELECTION_S))

    def _judge(self, chosen):
        results = await_event("the primary answers", lambda: next(filter(None, (
            node.ask(chosen.snapshot()) for node in self.nodes)), None), 120, every=0.05)
        return [f"{chosen.name}: {text}" for text in chosen.violations(results)]

    def _compare(self, chosen):
        """A copy that differs would show in a history only if its node became the primary."""
        deadline = time.monotonic() + COMPARE_S
        while True:
            views = [[chosen.simplify(result.request, result.reply) for result in node.ask([("READONLY",), *chosen.snapshot()]) or []
                      if result.request != ("READONLY",)] for node in self.nodes]
            if views[0] and views.count(views[0]) == len(views):
                return []
            if time.monotonic() > deadline:
                return [f"{chosen.name}: the copies differ: {views}"]
            time.sleep(0.05)

    def check(self, some):
        return ([text for chosen in some for text in self._judge(chosen)] or
                next(filter(None, map(self._compare, some)), []) or self.alarms())

    def alarms(self):
        return [f"{node}: {line}" for node in self.nodes + self.nodes.former for line in node.log().splitlines() if re.search(ALARMS, line)]

    def _rounds(self, names, seconds):
        if not seconds:
            yield from ((self.plain_round, name) for name in names)
        deadline = time.monotonic() + seconds
        shuffled = itertools.chain.from_iterable(self.rng.sample(names, len(names)) for _ in itertools.count())
        yield from ((self.random_round, name) for name in itertools.takewhile(lambda _: time.monotonic() < deadline, shuffled))

    def run(self, names, seconds):
        checked = []
        for play, name in self._rounds(names, seconds):
            try:
                play(name)
                self.nodes.await_settled()
                self.clients.await_writes(WRITES)
            except AssertionError as error:
                if not str(error).startswith("not within"):
                    raise
                return [f"{STALLED}{error}"]
            retired = self.clients.retired()
            if violations := self.check(retired):
                return violations
            checked += retired
        return self.check(checked + self.clients.stop())  # once more, since a later fault may have damaged an old object


def main(directory, plan):
    trial = Trial(directory, plan)
    try:
        (directory / "violations").write_text(json.dumps(trial.run(plan["faults"], plan["seconds"])))
    finally:
        print(dict(sorted(trial.clients.outcomes.items())), flush=True)


def run(directory, nodes, names, *, seconds=0, programs=harness.BIN, environment=None, **settings):
    """Returns the violations, as texts. The faults of these names strike the primary, each once and in this order. With `seconds`
    they go on for that long, in random order and on any node."""
    plan = {"nodes": nodes, "faults": names, "seconds": seconds, "seed": harness.environment_seed(),
            "environment": environment or {}, "settings": settings}
    done = subprocess.run([*ISOLATED, sys.executable, "-m", __name__, directory, json.dumps(plan)], timeout=seconds + 1800, check=False,
                          cwd=Path(__file__).parents[1], env={**os.environ, "BULKHEAD_BIN": str(programs)})
    violations = json.loads((directory / "violations").read_text()) if done.returncode == 0 else []
    for log in sorted(directory.glob("node*/log")) if violations or done.returncode != 0 else []:
        print(f"--- {log}", *log.read_text(errors="replace").splitlines()[-40:], sep="\n")
    assert done.returncode == 0, "the trial did not reach its end"
    return violations


if __name__ == "__main__":
    main(Path(sys.argv[1]), json.loads(sys.argv[2]))
