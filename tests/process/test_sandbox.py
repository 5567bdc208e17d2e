"""What a role that was taken over may still ask of the kernel: nothing that it does not need.

tests/process/inject makes a running role perform a system call. With the sandbox, a forbidden one ends it by
SIGSYS, and the crash list names the call; without, it is performed, which shows that the test would notice.
"""
import errno
import os
import platform
import re
import signal
import socket
import subprocess
from pathlib import Path

import harness
import pytest
from harness import await_event, descriptors, inject
from monitoring import monitor_pid

pytestmark = pytest.mark.real_time("sandbox")

if platform.machine() != "x86_64":
    pytest.skip("inject knows the registers of x86-64 only", allow_module_level=True)

CALLS = {"getpid": 39, "kill": 62, "fcntl": 72, "ptrace": 101, "fchmod": 91, "sendto": 44, "setsockopt": 54,
         "socket": 41, "connect": 42, "shutdown": 48, "sendmsg": 46, "mmap": 9, "mprotect": 10, "execve": 59,
         "fork": 57, "openat": 257, "process_vm_writev": 311, "pidfd_getfd": 438, "memfd_create": 319,
         "prctl": 157, "recvfrom": 45, "accept4": 288, "open": 2, "unlink": 87, "ioctl": 16}
O_RDWR, F_SETFL, F_SETSIG, MSG_FASTOPEN = 2, 4, 10, 0x20000000
PROT_RW, PROT_RWX, MAP_ANON = 3, 7, 0x22


@pytest.fixture(scope="module", autouse=True)
def is_sandboxed_build():
    """Instrumented programs have no sandbox."""
    symbols = subprocess.run(["nm", "-D", os.path.realpath(harness.BIN / "bulkhead-proxy")],
                             capture_output=True, text=True, check=False).stdout
    if re.search(r"__asan_init|__ubsan_handle|__tsan_init|__gcov", symbols):
        pytest.skip("the programs are instrumented")


def call(pid, name, *args):
    return inject(pid, CALLS[name], *args)


def memfd_of(pid, name):
    """A descriptor of the process, or of any other, that names this segment: /proc/PID/fd/N."""
    for entry, target in descriptors(pid).items():
        if target.startswith(f"/memfd:{name}"):
            return str(entry)
    raise AssertionError(f"{pid} has no {name}")


def expect_refusal(cluster, role, name, *args):
    """The role is ended for the call, and the crash list says for which."""
    slot = cluster.slot(role, 0)
    cluster.expect_errors(rf"{role} 0 .*SIGSYS", r"COLD START of shard 0")
    assert call(slot["pid"], name, *args) == ("signal", signal.SIGSYS)
    cluster.await_successor(slot)
    last = cluster.ctl("crash", "list").splitlines()[-1].split()
    assert last[2:5] == [role, "0", str(slot["generation"])]
    shown = cluster.ctl("crash", "show", last[0])
    assert re.search(rf"last words   SIGSYS: the system call {name}, number {CALLS[name]}, was refused", shown), shown


FORBIDDEN = {
    "proxy": [("openat", -100, "@/etc/passwd", 0), ("fchmod", 5, 0o600), ("socket", 2, 1, 0),
              ("connect", 5, 0, 0), ("execve", "@/bin/true", 0, 0), ("shutdown", 5, 2),
              ("fcntl", 5, F_SETFL, 0), ("sendto", 5, 0, 0, MSG_FASTOPEN, 4096, 16),
              ("mmap", 0, 4096, PROT_RWX, MAP_ANON, -1, 0), ("setsockopt", 5, 1, 26, 0, 0),
              ("sendmsg", 5, 0, 0), ("prctl", 4, 0)],
    "worker": [("openat", -100, "@/etc/passwd", 0), ("fchmod", 5, 0o600), ("socket", 2, 1, 0),
               ("execve", "@/bin/true", 0, 0), ("fcntl", 5, F_SETSIG, 9), ("accept4", 5, 0, 0, 0),
               ("mprotect", 0, 4096, PROT_RWX), ("ptrace", 16, 1, 0, 0), ("recvfrom", 3, 0, 0, 0, 0, 0)],
}


CASES = [(role, words) for role, calls in FORBIDDEN.items() for words in calls]


@pytest.mark.parametrize("role, words", CASES, ids=lambda v: v if isinstance(v, str) else v[0])
def test_forbidden_calls_end_the_role_and_are_named(make_cluster, role, words):
    cluster = make_cluster(shards=1, proxies=1, core_dump="no")
    expect_refusal(cluster, role, *words)
    assert cluster.client().set("k", "v")


@pytest.mark.parametrize("words", FORBIDDEN["proxy"], ids=lambda words: words[0])
def test_gossip_is_as_restricted_as_a_proxy(make_mesh, words):
    expect_refusal(make_mesh([1], core_dump="no")[0], "gossip", *words)


def test_harmless_calls_are_performed(make_cluster):
    """What inject does is not what ends the role."""
    cluster = make_cluster(shards=1, proxies=1)
    for role in ("proxy", "worker"):
        slot = cluster.slot(role, 0)
        assert call(slot["pid"], "getpid") == ("result", slot["pid"])
        word, address = call(slot["pid"], "mmap", 0, 4096, PROT_RW, MAP_ANON, -1, 0)
        assert word == "result" and address > 0
        assert cluster.client().set("k", "v")
        assert cluster.pid(role, 0) == slot["pid"]


@pytest.mark.parametrize("name", ["kill", "pidfd_getfd", "process_vm_writev"])
def test_other_processes_cannot_be_touched(make_cluster, name):
    cluster = make_cluster(shards=1, proxies=1, core_dump="no")
    victim = cluster.pid("worker", 0)
    args = {"kill": (victim, 9), "pidfd_getfd": (5, 0, 0), "process_vm_writev": (victim, 0, 0, 0, 0, 0)}[name]
    expect_refusal(cluster, "proxy", name, *args)
    assert cluster.pid("worker", 0) == victim


@pytest.mark.parametrize("sandbox", ["yes", "no"])
@pytest.mark.parametrize("segment", ["arena-0", "shardpage-0", "replies-0"])
def test_a_segment_cannot_be_opened_for_writing(make_cluster, sandbox, segment):
    """PROTOCOLS 6: a read-only descriptor could be opened again by its owner, or by root."""
    cluster = make_cluster(shards=1, proxies=1, core_dump="no", sandbox=sandbox)
    pid = cluster.pid("proxy", 0)
    path = memfd_of(cluster.process.pid, "bulkhead-" + segment)
    if sandbox == "yes":
        expect_refusal(cluster, "proxy", "openat", -100, "@" + path, O_RDWR)
        return
    word, fd = call(pid, "openat", -100, "@" + path, O_RDWR)
    assert word == "result"
    if fd >= 0:  # root passes the mode; others could have changed it first
        assert call(pid, "mmap", 0, 4096, PROT_RW, 1, fd, 0)[1] > 0
        assert inject(pid, 3, fd) == ("result", 0)
    else:
        assert fd == -errno.EACCES
    assert "the sandbox is off" in cluster.log()


def test_roles_have_filter_and_no_new_privileges(make_cluster):
    """The supervisor has neither: it starts programs."""
    for sandbox, seccomp in (("yes", 2), ("no", 0)):
        cluster = make_cluster(shards=2, proxies=2, sandbox=sandbox)
        for (role, _), pid in cluster.pids().items():
            status = dict(line.split(":\t") for line in Path(f"/proc/{pid}/status").read_text().splitlines()
                          if ":\t" in line)
            is_role = role != "supervisor"
            assert int(status["NoNewPrivs"]) >= is_role
            assert int(status["Seccomp"]) >= (seccomp if is_role else 0), role


def test_the_exporter_has_one(make_cluster):
    """While it writes: its client reads nothing."""
    cluster = make_cluster(shards=1, appendonly="yes")
    cluster.client().set("big", b"b" * (20 << 20))
    with socket.create_connection(("127.0.0.1", cluster.port)) as s:
        s.sendall(b"SYNC\r\n")
        pid = await_event("it is there", lambda: set(harness.children_of(cluster.process.pid)) -
                          set(cluster.pids().values())).pop()
        await_event("it has a filter", lambda: "Seccomp:\t2" in Path(f"/proc/{pid}/status").read_text())


def test_the_relay_has_one(make_mesh):
    (node,) = make_mesh([1], writers="primary", primary_port=harness.free_port())
    pid = await_event("it is there", lambda: monitor_pid(node, "relay"))
    await_event("it has a filter", lambda: "Seccomp:\t2" in Path(f"/proc/{pid}/status").read_text())
    (resolver,) = harness.children_of(pid)
    os.kill(pid, signal.SIGKILL)
    await_event("its resolver ends with it", lambda: not harness.is_alive(resolver))


def test_setting_cannot_change_at_run_time(make_cluster):
    """A proxy that was taken over asks the supervisor for settings."""
    client = make_cluster(shards=1).client()
    assert client.config_get("sandbox") == {"sandbox": "yes"}
    with pytest.raises(Exception, match="immutable|can't set|cannot"):
        client.config_set("sandbox", "no")


def test_life_inside_the_sandbox(make_cluster):
    """Start, load, reload, restarts, monitoring, kills, deaths of neighbours, DEBUG, stop: nothing of it is
    refused."""
    cluster = make_cluster(shards=2, proxies=2, enable_debug_command="yes", core_dump="no",
                           config="[server]\nmaxclients = 500\n")
    cluster.expect_errors(r"bulkhead-worker\[\d\] panic: ", r"killed by SIG(ABRT|SEGV)", r"COLD START",
                          r"WORKERLOST", r"quarantine: ")
    load = cluster.load(clients=20, reconnect=True, mix="mset=6,mget=4,set=2,get=2,incr=3").await_running()
    client = cluster.client(decode_responses=False)  # the slow log may hold the load's binary values
    for words in (["INFO", "everything"], ["MEMORY", "DOCTOR"], ["MEMORY", "PURGE"], ["SLOWLOG", "GET"],
                  ["LATENCY", "DOCTOR"], ["CLIENT", "LIST"], ["LOLWUT"],
                  ["CONFIG", "SET", "hz", "50"], ["CONFIG", "REWRITE"], ["DEBUG", "SLEEP", "0.01"]):
        client.execute_command(*words)
    assert "reloaded" in cluster.ctl("reload")
    cluster.ctl("restart", "--rolling")
    for role in ("worker", "proxy"):
        slot, _ = cluster.kill(role, 1)
        cluster.await_successor(slot)
        load.await_progress(20)
    load.stop_clean()
    workers = [cluster.slot("worker", i) for i in range(2)]
    with pytest.raises(Exception, match="WORKERLOST"):
        cluster.client().execute_command("DEBUG", "PANIC")
    for slot in workers:
        cluster.await_successor(slot)
    assert "SIGSYS" not in cluster.log()
    with socket.create_connection(("127.0.0.1", cluster.port)) as s:
        s.sendall(harness.resp("SHUTDOWN"))
        await_event("the node has stopped", lambda: cluster.process.poll() is not None)
    assert cluster.process.returncode == 0


@pytest.mark.parametrize("mode", ["http", "statsd"])
def test_monitor_opens_no_file_and_no_socket(make_cluster, mode):
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as statsd:
        statsd.bind(("127.0.0.1", 0))
        cluster = make_cluster(admin_port=harness.free_port(), statsd_address=f"127.0.0.1:{statsd.getsockname()[1]}")

        def sandboxed_pid():
            pid = monitor_pid(cluster, mode)
            return pid and filters(pid) > filters(cluster.process.pid) and pid
        for name, *args in (("openat", -1, 0, 0), ("socket", socket.AF_INET, socket.SOCK_STREAM, 0)):
            pid = await_event("a sandboxed monitor", sandboxed_pid)
            assert call(pid, name, *args) == ("signal", signal.SIGSYS)
            await_event("its exit", lambda pid=pid: monitor_pid(cluster, mode) != pid)
        assert cluster.stop() == 0


def filters(pid):
    return int(re.search(r"^Seccomp_filters:\s*(\d+)", Path(f"/proc/{pid}/status").read_text(), re.M)[1])
