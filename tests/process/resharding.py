"""Drives `bulkheadctl reshard`, and holds it at a chosen step."""
import contextlib
import os
import signal
import subprocess
from pathlib import Path

import harness
from harness import await_event

STAGES = ["pause", "detach", "cut", "commit", "attach", "start", "restore", "serve"]
BREAKPOINT = b"\xcc"


def note_count(cluster):
    """Makes the harness expect the processes that the node has now. Returns its number of shards."""
    cluster.shards = sum(role["role"] == "worker" for role in cluster.status()["roles"])
    return cluster.shards


def reshard(cluster, count):
    output = cluster.ctl("reshard", str(count))
    assert note_count(cluster) == count
    return output


def begin(cluster, count):
    """Here and below, `count` may be a list of the command's arguments."""
    words = count if isinstance(count, list) else [str(count)]
    # pylint: disable=consider-using-with
    return subprocess.Popen([harness.BIN / "bulkheadctl", "--dir", cluster.directory, "reshard", *words],
                            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)


def outcome(command):
    output, _ = command.communicate(timeout=120)
    return command.returncode, output


def processes(cluster, title):
    """The supervisor's children whose command line has that text. The supervisor may be stopped."""
    found = []
    for pid in harness.children_of(cluster.process.pid):
        with contextlib.suppress(OSError):
            if title.encode() in Path(f"/proc/{pid}/cmdline").read_bytes():
                found.append(pid)
    return found


def begin_and_stop(cluster, count, function):
    """Returns the command, with the supervisor stopped at the start of that function."""
    pid, address = cluster.process.pid, cluster.function_address("supervisor", 0, function)
    with harness.step_kill_in_background("--pid", pid, "--at", address, "--steps", 0, "--signal", int(signal.SIGSTOP)):
        with open(f"/proc/{pid}/mem", "rb") as memory:
            await_event("the breakpoint is set", lambda: os.pread(memory.fileno(), 1, address) == BREAKPOINT)
        command = begin(cluster, count)
    await_event("the supervisor has stopped", lambda: harness.process_state(pid) == "T")
    return command


@contextlib.contextmanager
def held_before_switch(cluster, count):
    """Yields the command once all is copied. The switch waits for a stopped proxy, which the body must not use."""
    pid = cluster.pid("proxy", cluster.proxies - 1)
    os.kill(pid, signal.SIGSTOP)
    try:
        await_event("the proxy counts as frozen", lambda: cluster.slot("proxy", cluster.proxies - 1)["state"] == "frozen")
        command = begin(cluster, count)
        await_event("all is copied", lambda: cluster.status().get("reshard", {}).get("state") == "waiting")
        yield command
    finally:
        os.kill(pid, signal.SIGCONT)
