"""Runs the tests of tests/virtual-clock.list in the simulator, where no lease or timeout expires because the machine is busy.

Each is replaced by a test of the same name, which asks simulator/process_tests.py to run the original and reports its result.
They run in real time with BULKHEAD_CLOCK=real, in the long run, under ASan, and where namespaces are not permitted."""
import contextlib
import functools
import json
import os
import socket
import subprocess
import sys

import pytest

import harness

sys.path.append(str(harness.TOP / "tests"))

from simulator import launch  # pylint: disable=wrong-import-position

LIST = harness.TOP / "tests/virtual-clock.list"
REAL_SECONDS = 600  # only ends a hang


def entries():
    return {line for line in LIST.read_text("utf-8").splitlines() if line and not line.startswith("#")}


@functools.cache
def is_enabled():
    program = harness.BIN / "bulkheadd"
    return (os.environ.get("BULKHEAD_CLOCK", harness.long_or_short("real", "virtual")) == "virtual" and
            program.exists() and b"__asan_init" not in program.read_bytes() and not launch.obstacle())


@contextlib.contextmanager
def start_runner(path):
    """Yields a function that runs the named test of that file, and fails or skips if the test does."""
    def run(name):
        request = {"name": name, "seed": harness.environment_seed(), "real_seconds": REAL_SECONDS}
        ours.sendall(f"{json.dumps(request)}\n".encode())
        with ours.makefile() as replies:
            _report(json.loads(replies.readline() or '{"failure": "the runner has ended"}'))

    variables = {"LD_PRELOAD": harness.TOOLS.parent / "simulator/preload.so", "PYTHONPATH": launch.TESTS, "PYTHONHASHSEED": 0,
                 "PYTEST_ADDOPTS": "", "PYTEST_DISABLE_PLUGIN_AUTOLOAD": 1,
                 "BULKHEAD_CLOCK": "inside", "BULKHEAD_BIN": harness.BIN, "BULKHEAD_TOOLS": harness.TOOLS}
    ours, theirs = socket.socketpair()
    command = ["setpriv", "--pdeathsig", "KILL", *launch.NAMESPACES, "env", *(f"{name}={value}" for name, value in variables.items()),
               sys.executable, "-m", "pytest", "-qq", "--capture=sys", "-p", "no:cacheprovider", "-p", "simulator.process_tests",
               f"--requests-fd={theirs.fileno()}", path]
    with subprocess.Popen(command, stdin=subprocess.DEVNULL, pass_fds=[theirs.fileno()]), ours:
        theirs.close()
        yield run


def _report(result):
    for title, text in result.get("sections", {}).items():
        print(f"--- {title}\n{text}")
    print(result.get("summary", ""))
    if "failure" in result:
        pytest.fail(f"on the virtual clock (BULKHEAD_CLOCK=real selects real time):\n{result['failure']}", pytrace=False)
    if "skip" in result:
        pytest.skip(result["skip"])


def _stand_in(request, simulated_file):
    simulated_file(request.node.name)


def replace_listed(items):
    listed = entries()
    for i, item in enumerate(items):
        if f"{item.path.parent.name}/{item.path.name}::{item.originalname}" in listed and is_enabled():
            items[i] = pytest.Function.from_parent(item.parent, name=item.name, callobj=_stand_in)
            items[i].own_markers.extend(item.own_markers)
