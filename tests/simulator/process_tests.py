"""A pytest plugin that runs process tests in the simulator. tests/process/virtual_clock.py starts it.

It receives the path of a test file together with a socket, and collects that file in a fork, outside any simulation. For each
request on the socket, it forks again into a new PID namespace and begins a world there. That fork is the driver: it runs one test
with its fixtures, and all servers share host 0 with it. So no test sees the clock, the files or the threads of an earlier one.
Every request gets one reply, even if the driver dies."""
import contextlib
import ctypes
import gc
import json
import os
import random
import signal
import socket
import subprocess
import tempfile
import traceback

import pytest

CLONE_NEWNS, CLONE_NEWPID, PR_SET_PDEATHSIG = 0x20000, 0x20000000, 1
DRIVER_COST_FACTOR = 20  # Python computes more between two calls than the servers do
PREEMPT_ONE_IN = 200
UPTIME_S = 1000
PATH_MAX = 4096

_libc = ctypes.CDLL(None, use_errno=True)
_reports = []


def pytest_addoption(parser):
    parser.addoption("--files-fd", type=int)


def pytest_runtest_logreport(report):
    _reports.append(report)


def pytest_report_teststatus(report):
    """Prints no progress."""
    return report.outcome, "", ""


def _result():
    failed, skipped = [r for r in _reports if r.failed], [r for r in _reports if r.skipped]
    sections = {title: text for report in _reports for title, text in report.sections}
    if failed:
        return {"failure": "\n".join(report.longreprtext for report in failed), "sections": sections}
    return {"skip": skipped[0].longrepr[2].removeprefix("Skipped: ")} if skipped else {"sections": sections}


def _in_child(function, *arguments):
    """Returns the child's exit code."""
    if pid := os.fork():
        return os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])
    try:
        _libc.prctl(PR_SET_PDEATHSIG, signal.SIGKILL, 0, 0, 0)
        function(*arguments)
    except BaseException:  # pylint: disable=broad-except
        traceback.print_exc()
    os._exit(0)


def _drive(item, seed, result):
    assert _libc.mount(b"proc", b"/proc", b"proc", 0, None) == 0, os.strerror(ctypes.get_errno())
    from . import world  # pylint: disable=import-outside-toplevel
    random.seed(seed)
    controls = world.controls
    controls.now_ns = UPTIME_S * 10**9
    controls.schedule_random, controls.entropy_random = random.getrandbits(64), random.getrandbits(64)
    controls.driver_cost_factor, controls.preempt_one_in, controls.host[0].cpus = DRIVER_COST_FACTOR, PREEMPT_ONE_IN, 2
    controls.host[0].disk_device = world.ROOT.stat().st_dev
    os.environ["TMPDIR"] = tempfile.tempdir = str(world.ROOT)
    subprocess._USE_POSIX_SPAWN = False  # only fork() creates a simulated process
    item.config.hook.pytest_runtest_protocol(item=item, nextitem=None)
    json.dump({**_result(), "summary": f"{world.now() - UPTIME_S:.3f} s of virtual time, trace {controls.trace:016x}"}, result)
    result.flush()


def _isolate(item, request, result, errors):
    os.dup2(errors.fileno(), 2)
    signal.alarm(request["real_seconds"])
    os.sched_setaffinity(0, {_libc.sched_getcpu()})  # passing the turn is cheaper on one CPU
    assert _libc.unshare(CLONE_NEWNS | CLONE_NEWPID) == 0, os.strerror(ctypes.get_errno())
    _in_child(_drive, item, request["seed"], result)


def _run(item, request):
    before = os.times()
    with tempfile.TemporaryFile("w+") as result, tempfile.TemporaryFile("a+", errors="replace") as errors:
        is_late = _in_child(_isolate, item, request, result, errors) == -signal.SIGALRM
        failure = f"no result within {request['real_seconds']} s of real time" if is_late else "the simulation ended early"
        result.seek(0)
        errors.seek(0)
        reply = json.loads(result.read() or json.dumps({"failure": failure}))
        return {**reply, "errors": errors.read(), "cpu_seconds": sum(os.times()[:4]) - sum(before[:4])}


def _serve_file(session, path, channel):
    items = {item.name: item for item in session.perform_collect([path])}
    gc.freeze()
    for request in map(json.loads, channel.makefile()):
        channel.sendall(f"{json.dumps(_run(items[request['name']], request))}\n".encode())


@pytest.hookimpl(tryfirst=True)
def pytest_collection():
    """Collects nothing yet."""
    return True


@pytest.hookimpl(tryfirst=True)
def pytest_runtestloop(session):
    # As systemd sets it. With the kernel's 10, a service's messages are lost while its manager waits for the turn.
    with contextlib.suppress(FileNotFoundError), open("/proc/sys/net/unix/max_dgram_qlen", "w") as limit:  # of this namespace
        limit.write("512")
    gc.freeze()  # a collection in a fork would copy every page
    with socket.socket(fileno=session.config.option.files_fd) as files:
        files.set_inheritable(False)
        while True:
            path, fds, _, _ = socket.recv_fds(files, PATH_MAX, 1)
            if not path:
                return True
            with socket.socket(fileno=fds[0]) as channel:
                channel.set_inheritable(False)
                _in_child(_serve_file, session, os.fsdecode(path), channel)
