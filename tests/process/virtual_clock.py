"""Runs the process tests in the simulator, where no lease or timeout expires because the machine is busy.

Each test without the mark `real_time` is replaced by a test of the same name, which asks simulator/process_tests.py to run the
original and reports its result. All run in real time with BULKHEAD_CLOCK=real, in the long run, under ASan, and where namespaces
are not permitted."""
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

REAL_SECONDS = 600  # only ends a hang

# The arguments of the mark `real_time`. docs/internals/SIMULATOR.md explains them.
REASONS = ("cpu", "memory", "races", "ptrace", "sandbox", "network", "kernel", "programs")


@functools.cache
def is_enabled():
    program = harness.BIN / "bulkheadd"
    return (os.environ.get("BULKHEAD_CLOCK", harness.long_or_short("real", "virtual")) == "virtual" and
            program.exists() and b"__asan_init" not in program.read_bytes() and not launch.obstacle())


class Runner:
    """A pytest process in the simulator's namespaces. One serves all files, because its start takes longer than most tests."""

    def __init__(self):
        variables = {"LD_PRELOAD": harness.TOOLS.parent / "simulator/preload.so", "PYTHONPATH": launch.TESTS, "PYTHONHASHSEED": 0,
                     "PYTEST_ADDOPTS": "", "PYTEST_DISABLE_PLUGIN_AUTOLOAD": 1,
                     "BULKHEAD_CLOCK": "inside", "BULKHEAD_BIN": harness.BIN, "BULKHEAD_TOOLS": harness.TOOLS}
        self._files, theirs = socket.socketpair(type=socket.SOCK_SEQPACKET)
        command = ["setpriv", "--pdeathsig", "KILL", *launch.NAMESPACES, "env", *(f"{name}={value}" for name, value in variables.items()),
                   sys.executable, "-m", "pytest", "-qq", "--capture=sys", "-p", "no:cacheprovider", "-p", "simulator.process_tests",
                   f"--files-fd={theirs.fileno()}", harness.TOP / "tests/process"]
        with theirs:
            self._process = subprocess.Popen(command, stdin=subprocess.DEVNULL, pass_fds=[theirs.fileno()])

    def close(self):
        self._files.close()
        self._process.wait()

    @contextlib.contextmanager
    def open(self, path):
        """Yields a function that runs the named test of that file, and returns the argument for report()."""
        def run(name):
            request = {"name": name, "seed": harness.environment_seed(), "real_seconds": REAL_SECONDS}
            ours.sendall(f"{json.dumps(request)}\n".encode())
            with ours.makefile() as replies:
                return json.loads(replies.readline() or '{"failure": "the runner has ended"}')

        ours, theirs = socket.socketpair()
        with ours:
            with theirs:
                socket.send_fds(self._files, [bytes(path)], [theirs.fileno()])
            yield run


def report(result):
    """Fails or skips if the simulated test did."""
    for title, text in result.get("sections", {}).items():
        print(f"--- {title}\n{text}")
    print(result.get("summary", ""))
    print(result.get("errors", ""), end="", file=sys.stderr)
    if "failure" in result:
        pytest.fail(f"on the virtual clock (BULKHEAD_CLOCK=real selects real time):\n{result['failure']}", pytrace=False)
    if "skip" in result:
        pytest.skip(result["skip"])


def _stand_in(request, simulated_file):
    if request.node.get_closest_marker("upgrade"):
        request.getfixturevalue("released")  # no compiler runs in the simulator
    result = simulated_file(request.node.name)
    request.node.user_properties.append(("cpu_seconds", result.get("cpu_seconds", 0)))  # for runner/cpu_report.py
    report(result)


def needs_real_time(item):
    mark = item.get_closest_marker("real_time")
    if mark and not (mark.args and set(mark.args) <= set(REASONS)):
        raise pytest.UsageError(f"{item.nodeid}: real_time needs one of these reasons: {', '.join(REASONS)}")
    return mark is not None


def replace_tests(items):
    for i, item in enumerate(items):
        if not needs_real_time(item) and is_enabled():
            items[i] = pytest.Function.from_parent(item.parent, name=item.name, callobj=_stand_in)
            items[i].own_markers.extend(item.own_markers)
