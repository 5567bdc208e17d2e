"""Runs a plan in namespaces of its own, so that process IDs, paths and addresses are the same each time."""
import ctypes
import dataclasses
import itertools
import json
import os
import subprocess
import sys
import tempfile
import threading
from pathlib import Path

TESTS = Path(__file__).resolve().parents[1]
LIBRARY = TESTS.parent / ".build/default/tests/simulator/preload.so"
NAMESPACES = ["unshare", *(["--map-root-user"] if os.geteuid() else []), "--pid", "--kill-child", "--mount-proc", "--net", "--uts",
              "setarch", "--addr-no-randomize"]

_free_cpus, _lock = os.sched_getaffinity(0), threading.Lock()
CPUS = len(_free_cpus)  # at most that many runs at once


@dataclasses.dataclass
class Outcome:
    log: str
    violations: dict  # a text for each check that has failed
    trace: str = ""  # a hash of the schedule and of all replies
    seconds: float = 0
    switches: int = 0
    replies: int = 0


def obstacle():
    """Returns why this machine cannot run the simulator, or None."""
    done = subprocess.run([*NAMESPACES, "true"], capture_output=True, text=True, check=False)
    return f"the simulator needs namespaces: {done.stderr.strip()}" if done.returncode else None


def _take_cpu():
    """A run stays on one CPU. That makes passing the turn cheap, and the kernel's per-CPU counters repeatable."""
    current = ctypes.CDLL(None).sched_getcpu()  # the kernel has chosen it with regard to other programs
    with _lock:
        cpu = current if current in _free_cpus else min(_free_cpus)
        _free_cpus.remove(cpu)
    return cpu


def run(plan, programs):
    environment = {"LD_PRELOAD": LIBRARY, "PYTHONPATH": f"{TESTS}:{TESTS / 'process'}", "PYTHONHASHSEED": 0, "TZ": "UTC",
                   "BULKHEAD_BREAK": plan.get("break", ""), "BULKHEAD_UNDO_CHECK_EVERY": 64}
    cpu = _take_cpu()
    try:
        with tempfile.TemporaryFile("a+", errors="replace") as log, tempfile.TemporaryFile("w+") as given, \
                tempfile.TemporaryFile("w+") as result:
            json.dump(plan, given)
            given.seek(0)
            subprocess.run(["taskset", "-c", str(cpu), "setpriv", "--pdeathsig", "KILL", *NAMESPACES,
                            "env", "-i", *(f"{name}={value}" for name, value in environment.items()),
                            sys.executable, "-m", "simulator.trial", programs], stdin=given, stdout=result, stderr=log, check=False)
            log.seek(0)
            result.seek(0)
            text, figures = log.read(), result.read()
    finally:
        _free_cpus.add(cpu)
    return Outcome(text, **json.loads(figures)) if figures else Outcome(text, {"simulator": text[-1000:]})


def run_twice(plan, programs):
    """Adds a violation if the runs differ."""
    first, second = run(plan, programs), run(plan, programs)
    if first != second:
        pairs = itertools.zip_longest(first.log.splitlines() + [first.trace], second.log.splitlines() + [second.trace])
        first.violations["determinism"] = "the runs differ: {}\nand: {}".format(*next(pair for pair in pairs if pair[0] != pair[1]))
    return first
