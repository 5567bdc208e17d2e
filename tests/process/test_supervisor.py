"""The supervisor with fake roles (fake_role.c): every way a role can misbehave, die or be asked.

Needs bulkheadd and bulkheadctl in $BULKHEAD_BIN (default: src/ of this tree) and the fake role as
$BULKHEAD_FAKE_ROLE (default: .build/default/tests/process/fake_role).
"""
import contextlib
import os
import pathlib
import random
import re
import shutil
import signal
import socket
import subprocess
import time

import manager
import pytest
from harness import Cluster, children_of, environment_seed, free_port, is_alive

ROOT = pathlib.Path(__file__).resolve().parents[2]
BIN = pathlib.Path(os.environ.get("BULKHEAD_BIN", ROOT / "src"))
FAKE = pathlib.Path(
    os.environ.get("BULKHEAD_FAKE_ROLE", ROOT / ".build/default/tests/process/fake_role"))
PATIENCE = float(os.environ.get("BULKHEAD_PATIENCE", "60"))


def fds(pid):
    return len(os.listdir(f"/proc/{pid}/fd"))


def fd_kinds(pid):
    """How many descriptors of each kind; unlike the numbers, this does not change with their order."""
    kinds = {}
    for fd in os.listdir(f"/proc/{pid}/fd"):
        try:
            kind = re.sub(r"\d+", "N", os.readlink(f"/proc/{pid}/fd/{fd}"))
        except FileNotFoundError:
            continue
        kinds[kind] = kinds.get(kind, 0) + 1
    return kinds


def wait_for(condition, what="condition", seconds=PATIENCE):
    end = time.monotonic() + seconds
    while True:
        result = condition()
        if result:
            return result
        assert time.monotonic() < end, f"timeout: {what}"
        time.sleep(0.01)


class Node:
    """One bulkheadd with fake roles, in a directory of its own."""

    def __init__(self, tmp, shards=2, proxies=1):
        self.tmp, self.shards, self.proxies = tmp, shards, proxies
        self.bin, self.fake, self.dir = tmp / "bin", tmp / "fake", tmp / "data"
        self.bin.mkdir()
        self.fake.mkdir()
        # A copy, because the supervisor looks for roles beside the file that it runs from.
        shutil.copy((BIN / "bulkheadd").resolve(), self.bin / "bulkheadd")
        for role in ("worker", "proxy"):
            (self.bin / f"bulkhead-{role}").symlink_to(FAKE.resolve())
        (self.bin / "bulkhead-escrow").symlink_to("/bin/true")
        self.port = free_port()
        self.env = dict(os.environ, FAKE_DIR=str(self.fake), ASAN_OPTIONS="handle_segv=0:detect_leaks=0")
        self.proc = None
        self.seen = set()

    def command(self, *args):
        return [str(self.bin / "bulkheadd"), "--dir", str(self.dir), "--port", str(self.port),
                "--shards", str(self.shards), "--proxies", str(self.proxies), "--set", "appendonly=no", "--set", "save=", *args]

    def launch(self, *args):
        self.log_path = self.tmp / "log"
        with open(self.log_path, "ab") as log:
            self.proc = subprocess.Popen(self.command(*args), stdout=log, stderr=log, env=self.env)
        wait_for(lambda: self.answers() or self.proc.poll() is not None, "socket")
        return self

    def answers(self):
        """The socket's file exists before the supervisor listens on it."""
        with contextlib.suppress(ConnectionError):
            return (self.dir / "bulkhead.ctl").exists() and self.status()
        return False

    def start(self, *args):
        self.launch(*args)
        wait_for(lambda: "ready: " in self.log() or self.proc.poll() is not None, "banner")
        assert self.proc.poll() is None, self.log()
        self.note_pids()
        return self

    def log(self):
        return self.log_path.read_text(errors="replace")

    def wait_log(self, pattern, seconds=PATIENCE):
        return wait_for(lambda: re.search(pattern, self.log()), f"log: {pattern}", seconds)

    # -- talking to it

    def ctl(self, *args, check=True, timeout=60):
        r = subprocess.run([str(BIN / "bulkheadctl"), "--dir", str(self.dir), *args],
                           capture_output=True, text=True, timeout=timeout)
        if check:
            assert r.returncode == 0, (args, r.returncode, r.stdout, r.stderr)
        return r

    def status(self):
        status = Cluster(self.dir).status()  # over the socket: polling with bulkheadctl is expensive
        self.seen.update(r["pid"] for r in status["roles"] if r["pid"])
        return status

    def role(self, role, slot):
        return next(r for r in self.status()["roles"] if r["role"] == role and r["slot"] == slot)

    def note_pids(self):
        self.status()

    def wait_role(self, role, slot, seconds=PATIENCE, **want):
        def look():
            r = self.role(role, slot)
            return r if all(r[k] == v for k, v in want.items()) else None
        return wait_for(look, f"{role} {slot} {want}", seconds)

    def wait_all_up(self, seconds=PATIENCE):
        wait_for(lambda: all(r["state"] == "up" for r in self.status()["roles"]), "all up", seconds)

    def next_generation(self, role, slot, old, seconds=PATIENCE):
        return self.wait_role(role, slot, seconds, generation=old["generation"] + 1, state="up")

    # -- the fakes

    def set(self, role, slot, what, text=""):
        (self.fake / f"{role}-{slot}.{what}").write_text(str(text))

    def unset(self, role, slot, what):
        (self.fake / f"{role}-{slot}.{what}").unlink()

    def say(self, role, slot, text):
        part = self.fake / f"{role}-{slot}.part"
        part.write_text(text)
        part.rename(self.fake / f"{role}-{slot}.say")

    def heard(self, role, slot, generation=None):
        path = self.fake / f"{role}-{slot}.log"
        lines = path.read_text().splitlines() if path.exists() else []
        pairs = [line.split(" ", 1) for line in lines]
        return [text for g, text in pairs if generation is None or int(g) == generation]

    def wait_heard(self, role, slot, pattern, generation=None):
        return wait_for(
            lambda: [h for h in self.heard(role, slot, generation) if re.search(pattern, h)],
            f"{role} {slot} hears {pattern}")

    # -- the end

    def children(self):
        return children_of(self.proc.pid)

    def wait_children(self):
        """A dead role can be replaced before it is reaped."""
        wait_for(lambda: len(self.children()) == self.shards + self.proxies, "one child for each role")

    def stop(self, sig=signal.SIGTERM, seconds=PATIENCE):
        self.seen.update(self.children())
        self.proc.send_signal(sig)
        code = self.proc.wait(timeout=seconds)
        self.check_nothing_left()
        return code

    def check_nothing_left(self):
        wait_for(lambda: not any(is_alive(p) for p in self.seen), "all roles gone")

    def cleanup(self):
        if self.proc and self.proc.poll() is None:
            for p in [self.proc.pid, *self.children()]:
                try:
                    os.kill(p, signal.SIGCONT)
                    os.kill(p, signal.SIGKILL)
                except ProcessLookupError:
                    pass
            self.proc.wait()


@pytest.fixture
def make_node(tmp_path):
    nodes = []

    def make(**kwargs):
        tmp = tmp_path / f"node{len(nodes)}"
        tmp.mkdir()
        nodes.append(Node(tmp, **kwargs))
        return nodes[-1]
    yield make
    for node in nodes:
        node.cleanup()


@pytest.fixture
def node(make_node):
    """A running node; after the test it must still run, stop in order, and leave nothing behind."""
    n = make_node().start()
    yield n
    assert n.proc.poll() is None, n.log()
    assert n.stop() == 0, n.log()
    assert not (n.dir / "bulkhead.ctl").exists()


# ---- start and stop -----------------------------------------------------------------------------

def test_banner_names_address_and_shape(node):
    assert re.search(rf"ready: 127\.0\.0\.1:{node.port}, 2 shards, 1 proxy, pid {node.proc.pid}$",
                     node.log(), re.M)
    with socket.create_connection(("127.0.0.1", node.port)):
        pass


@pytest.mark.real_time("sandbox")
def test_roles_are_born_with_five_descriptors(node):
    for role, slot in (("worker", 0), ("worker", 1), ("proxy", 0)):
        assert "fds 0 1 2 3 4" in node.heard(role, slot)
        assert os.readlink(f"/proc/{node.role(role, slot)['pid']}/fd/0") == "/dev/null"


def test_each_role_gets_what_it_may_see(make_node):
    node = make_node(shards=3, proxies=2).start()
    for proxy in (0, 1):  # a proxy is ready without waiting for the workers to read this
        node.wait_heard("worker", 1, f"^segment requests {proxy} ")
    got = {}
    for h in node.heard("worker", 1) + node.heard("proxy", 1):
        m = re.match(r"segment (\w+) (\d+) generation=(\d+) writable=(\d) dead=0 void=0 fd=(\w+) size=(\w+)", h)
        if m:
            kind, index, _, writable, mode, size = m.groups()
            assert size == "ok" and mode == ("rw" if writable == "1" else "ro"), h
            got.setdefault(kind, []).append((int(index), mode))
    worker = node.heard("worker", 1)
    # Of other shards a worker reads, in operations over several, data and page.
    for kind in ("arena", "shardpage"):
        assert [re.findall(r" (\d+) generation=0 writable=1", h) for h in worker
                if h.startswith(f"segment {kind} ") and "writable=1" in h] == [["1"]]
    assert sorted(got["arena"]) == sorted([(0, "ro"), (1, "ro"), (2, "ro"), (0, "ro"), (1, "rw"), (2, "ro")])
    assert sorted(got["shardpage"]) == sorted(got["arena"])
    assert sorted(got["replies"]) == [(0, "ro"), (1, "ro"), (1, "rw"), (2, "ro")]
    assert sorted(got["proxypage"]) == [(0, "ro"), (0, "ro"), (1, "ro"), (1, "rw")]
    assert sorted(got["requests"]) == [(0, "ro"), (1, "ro"), (1, "rw")]
    assert sorted(h for h in worker if h.startswith("bell")) == \
        ["bell proxy 0", "bell proxy 1", "bell proxy 16", "bell proxy 17", "bell supervisor 0",
         "bell worker 0", "bell worker 1", "bell worker 2"]
    assert sorted(h for h in node.heard("proxy", 1) if h.startswith("bell")) == \
        ["bell proxy 1", "bell proxy 17", "bell worker 0", "bell worker 1", "bell worker 2"]
    assert "listener proxy 0" in node.heard("proxy", 1)
    assert node.stop() == 0


def test_passwords_do_not_reach_workers(node):
    assert "config 1 password=0 writable=0" in node.heard("worker", 0)
    assert "config 1 password=1 writable=0" in node.heard("proxy", 0)


def test_stop_lets_proxies_finish_before_workers(node):
    node.stop()
    log = node.log()
    assert log.index("proxy 0 (pid") < log.index("all proxies have stopped")
    stops = [log.index(m.group()) for m in re.finditer(r"worker \d \(pid \d+, generation \d\): stopped", log)]
    assert len(stops) == 2 and min(stops) > log.index("all proxies have stopped")
    node.proc = node.launch().proc  # for the fixture's own stop
    wait_for(lambda: node.log().count("ready: ") == 2)


def test_stop_by_command_waits_for_the_end(make_node):
    node = make_node().start()
    with open(node.dir / "bulkhead.lock", "rb") as lock:
        r = node.ctl("stop")
        assert lock.read() == b"", "the directory is still in use"
    assert "stopped" in r.stdout and "persistence" in r.stderr
    assert node.proc.wait(timeout=PATIENCE) == 0
    node.check_nothing_left()


def test_stop_by_a_client(make_node):
    node = make_node().start()
    node.say("proxy", 0, "shutdown")
    assert node.proc.wait(timeout=PATIENCE) == 0
    node.check_nothing_left()


def test_deaf_roles_are_terminated_at_the_deadline(make_node):
    node = make_node().start("--set", "shutdown-deadline-ms=300")
    for role, slot in (("proxy", 0), ("worker", 0)):
        node.set(role, slot, "deaf")
    begin = time.monotonic()
    assert node.stop() == 0
    assert time.monotonic() - begin > 0.5
    for label in ("proxy 0", "worker 0"):  # the others may be late, too, on a busy machine
        assert re.search(rf"{label} .*did not stop in time; sending SIGTERM", node.log())


def test_second_interrupt_kills(make_node):
    node = make_node().start("--set", "shutdown-deadline-ms=600000")
    for role, slot in (("proxy", 0), ("worker", 0), ("worker", 1)):
        node.set(role, slot, "deaf")
    node.proc.send_signal(signal.SIGINT)
    node.wait_log("send it again to stop immediately")
    time.sleep(0.2)
    assert node.proc.poll() is None
    assert node.stop(signal.SIGINT) == 0


def test_roles_do_not_outlive_a_killed_supervisor(make_node):
    node = make_node(proxies=2).start()
    stopped = node.role("worker", 0)["pid"]  # does not read its socket: only the second line helps
    os.kill(stopped, signal.SIGSTOP)
    wait_for(lambda: pathlib.Path(f"/proc/{stopped}/stat").read_text().split(")")[1].split()[0] == "T", "stop")
    os.kill(node.proc.pid, signal.SIGKILL)
    node.proc.wait()
    assert len(node.seen) == 4
    node.check_nothing_left()


def test_notify_protocol(make_node, tmp_path):
    service = manager.Manager(tmp_path / "notify")
    node = make_node()
    node.env.update(NOTIFY_SOCKET=service.path, WATCHDOG_USEC="200000")
    conf = tmp_path / "c.conf"
    conf.write_text("[server]\nmaxclients = 500\n")
    node.start("--config", str(conf))
    wait_for(lambda: service.has_said("READY=1\nSTATUS=Running"), "readiness")
    wait_for(lambda: service.has_said("WATCHDOG=1"), "watchdog")
    service.messages.clear()
    node.proc.send_signal(signal.SIGHUP)
    said = wait_for(lambda: service.has_said("RELOADING=1"), "reload")
    assert re.search(r"RELOADING=1\nMONOTONIC_USEC=\d+", said)
    wait_for(lambda: service.has_said("READY=1"), "end of the reload")
    node.proc.send_signal(signal.SIGTERM)
    wait_for(lambda: service.has_said("STOPPING=1"), "stop")
    assert node.proc.wait(timeout=PATIENCE) == 0
    service.end()


def test_roles_cannot_speak_for_the_service(make_node, tmp_path):
    service = manager.Manager(tmp_path / "notify")
    node = make_node()
    node.env.update(NOTIFY_SOCKET=service.path, WATCHDOG_USEC="200000", LISTEN_FDS="0", LISTEN_PID="1",
                    LISTEN_FDNAMES="")
    node.start()
    names = pathlib.Path(f"/proc/{node.role('worker', 0)['pid']}/environ").read_bytes()
    assert b"FAKE_DIR=" in names and not re.search(rb"NOTIFY_SOCKET|WATCHDOG_|LISTEN_", names)
    assert node.stop() == 0
    service.end()


def test_role_that_refuses_its_configuration_does_not_end_a_node_with_data(make_node, tmp_path):
    """At the first start nothing is lost by giving up; later everything would be."""
    service = manager.Manager(tmp_path / "notify")
    node = make_node()
    node.env["NOTIFY_SOCKET"] = service.path
    node.start()
    assert node.stop() == 0
    node.set("worker", 1, "exit", 78)
    with open(node.log_path, "ab") as log:
        node.proc = service.Popen(node.command(), stdout=log, stderr=log, env=node.env)
    wait_for(node.answers, "socket")
    node.wait_role("worker", 1, state="held")
    node.wait_role("worker", 0, state="up", start="warm")
    node.unset("worker", 1, "exit")
    node.ctl("restart", "worker", "1")
    assert node.role("worker", 1)["start"] == "warm"
    assert node.stop() == 0
    service.end()


# ---- refusing to start ----------------------------------------------------------------------------

def fails(node, *args):
    r = subprocess.run(node.command(*args), capture_output=True, text=True, env=node.env, timeout=PATIENCE)
    return r.returncode, r.stdout + r.stderr


def test_bad_configuration_is_78_with_file_and_line(make_node, tmp_path):
    conf = tmp_path / "bad.conf"
    conf.write_text("[server]\nport = 99999999\n\nnonsense = 1\n")
    node = make_node()
    code, text = fails(node, "--config", str(conf))
    assert code == 78
    assert f"{conf}:2: " in text and f"{conf}:4: " in text
    code, text = fails(node, "--config", str(conf), "--check")
    assert code == 78
    assert not node.dir.exists()


def test_a_configuration_file_is_a_regular_file(make_node, tmp_path):
    """A pipe that nobody writes to is no reason to wait."""
    node = make_node()
    pipe = tmp_path / "pipe"
    os.mkfifo(pipe)
    for path in (pipe, tmp_path, pathlib.Path("/dev/null")):
        code, text = fails(node, "--config", str(path), "--check")
        assert code == 78 and f"{path}: is not a regular file" in text


@pytest.mark.parametrize("option, why", [
    ("node-memory=8mb", "bad value for node-memory: argument must be 0 or at least"),
    ("slab-bytes=512mb", "an argument of proto-max-bulk-len = 536870912 bytes needs slab-bytes of at least 1073741824"),
    ("archive=/tmp", "appendonly = yes")])
def test_values_that_cannot_work_together(make_node, option, why):
    code, text = fails(make_node(), "--check", "--set", option)
    assert code == 78 and why in text


def test_check_accepts_and_starts_nothing(make_node):
    node = make_node()
    code, text = fails(node, "--check")
    assert code == 0 and "good" in text and not node.dir.exists()


def test_usage(make_node):
    node = make_node()
    assert fails(node, "--nonsense")[0] == 64
    assert fails(node, "--config")[0] == 64
    assert fails(node, "--config", "/nonexistent")[0] == 66
    code, text = fails(node, "--help")
    assert code == 0 and "--config FILE" in text and "--shards" in text
    code, text = fails(node, "--version")
    assert code == 0 and re.match(r"bulkheadd \S+, abi \d+", text)


def test_port_in_use_is_75(make_node):
    node = make_node()
    with socket.socket() as s:
        s.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)  # an earlier test may have left TIME_WAIT here
        s.bind(("127.0.0.1", node.port))
        s.listen()
        code, text = fails(node)
    assert code == 75 and f"127.0.0.1:{node.port}: address in use" in text


def test_directory_in_use_is_75(node, make_node):
    other = make_node()
    other.dir = node.dir
    code, text = fails(other)
    assert code == 75 and f"pid {node.proc.pid}" in text
    assert node.ctl("status").returncode == 0


def test_missing_program_is_72(make_node):
    node = make_node()
    (node.bin / "bulkhead-worker").unlink()
    code, text = fails(node)
    assert code == 72 and "bulkhead-worker" in text


def test_refused_configuration_at_start_ends_the_start(make_node):
    node = make_node()
    node.set("worker", 1, "exit", 78)
    code, text = fails(node)
    assert code == 78 and "worker 1 is held" in text


def test_other_abi_at_start_ends_the_start(make_node):
    node = make_node()
    node.set("proxy", 0, "abi")
    code, text = fails(node)
    assert code == 78 and "ABI" in text


# ---- deaths of a worker -----------------------------------------------------------------------------

def mode_of(node, slot, generation):
    return node.wait_heard("worker", slot, "^go ", generation)[0]


@pytest.mark.parametrize("how, go", [
    (signal.SIGKILL, "mode=1 skip=0"), (signal.SIGTERM, "mode=1 skip=0"),
    (signal.SIGSEGV, "mode=2 skip=1"), (signal.SIGBUS, "mode=2 skip=1"),
    (signal.SIGILL, "mode=2 skip=1"), (signal.SIGABRT, "mode=2 skip=1"),
    ("panic", "mode=2 skip=1"), ("exit", "mode=2 skip=1"),
    ("done", "mode=1 skip=0"), ("fatal", "mode=1 skip=0")])
def test_warm_is_a_whitelist(node, how, go):
    old, other = node.role("worker", 0), node.role("worker", 1)
    if isinstance(how, str):
        node.say("worker", 0, how)
    else:
        os.kill(old["pid"], how)
    new = node.next_generation("worker", 0, old)
    assert mode_of(node, 0, new["generation"]) == f"go {go} died=1"
    assert node.role("worker", 1)["pid"] == other["pid"]
    assert node.role("proxy", 0)["generation"] == 1
    wait_for(lambda: [h for h in node.heard("proxy", 0) if h.startswith("shard 0 ")][-3:] ==
             [f"shard 0 state={s} generation=2" for s in (0, 1, 2)])
    words = {"exit": "exited prematurely with code 0", "fatal": "exit 71", "done": "restarting at its own request",
             "panic": "as the test wished"}
    assert re.search(words.get(how) if isinstance(how, str) else how.name, node.log())


def test_first_start_is_fresh_and_a_half_built_arena_is_rebuilt(make_node):
    node = make_node()
    node.set("worker", 0, "unready")
    node.launch()
    node.wait_heard("worker", 0, "^unready", 1)
    assert "go mode=0 skip=0 died=0" in node.heard("worker", 0, 1)
    node.unset("worker", 0, "unready")
    os.kill(node.role("worker", 0)["pid"], signal.SIGKILL)
    node.wait_all_up()
    assert mode_of(node, 0, 2) == "go mode=2 skip=0 died=1"
    assert node.stop() == 0


def test_death_before_go_changes_nothing(make_node):
    node = make_node()
    node.set("worker", 0, "mute")
    node.launch()
    node.wait_role("worker", 0, state="starting")
    node.wait_heard("worker", 0, "^mute")
    node.unset("worker", 0, "mute")
    os.kill(node.role("worker", 0)["pid"], signal.SIGSEGV)
    node.wait_all_up()
    assert mode_of(node, 0, 2) == "go mode=0 skip=0 died=1"
    assert node.stop() == 0


def test_first_restart_is_at_once_then_delayed(node):
    old = node.role("worker", 0)
    begin = time.monotonic()
    os.kill(old["pid"], signal.SIGSEGV)
    new = node.next_generation("worker", 0, old)
    assert "next start in" not in node.log()
    os.kill(new["pid"], signal.SIGSEGV)
    node.next_generation("worker", 0, new)
    assert "next start in" in node.log() and time.monotonic() - begin > 0.8


def test_operator_ends_a_backoff(node):
    """Each crash doubles the delay of the next start, so sooner or later it is long enough to be seen and ended."""
    def is_ended_by_hand():
        old = node.role("worker", 0)
        os.kill(old["pid"], signal.SIGSEGV)
        now = wait_for(lambda: next((r for r in [node.role("worker", 0)] if r["deaths"] > old["deaths"] and
                                     r["state"] in ("up", "backoff")), None), "its end is noticed")
        if now["state"] == "up":
            return False
        assert now["reason"].startswith("killed by SIGSEGV")
        r = node.ctl("restart", "worker", "0")
        assert "ready" in r.stdout and node.role("worker", 0)["state"] == "up"
        return "is backoff" in r.stdout
    wait_for(is_ended_by_hand, "a backoff that an operator ends")


def test_kills_from_outside_are_not_throttled(node):
    for _ in range(12):
        old = node.role("worker", 1)
        os.kill(old["pid"], signal.SIGKILL)
        node.next_generation("worker", 1, old)
    assert "next start in" not in node.log()


def test_crash_is_described(node):
    node.set("worker", 1, "print", "00000000deadbeef")
    old = node.role("worker", 1)
    os.kill(old["pid"], signal.SIGSEGV)
    node.next_generation("worker", 1, old)
    line = next(l for l in node.log().splitlines() if f"worker 1 (pid {old['pid']}" in l and "SIGSEGV" in l)
    assert "'incr' with 2 arguments, key 'k\\x0a1'" in line and "LOST" in line
    assert "deadbeef" in node.ctl("crash", "list").stdout
    shown = node.ctl("crash", "show", "1").stdout
    assert re.search(r"role +worker 1", shown) and "fingerprint  00000000deadbeef" in shown
    assert node.ctl("crash", "show", "2", check=False).returncode == 1
    assert node.ctl("crash", "clear").stdout == "1 removed\n"
    assert "deadbeef" not in node.ctl("crash", "list").stdout


def test_quarantine_after_two_crashes_with_one_fingerprint(node):
    node.set("worker", 1, "print", "00000000deadbeef")
    for n in (1, 2, 3):
        old = node.role("worker", 1)
        os.kill(old["pid"], signal.SIGKILL if n == 1 else signal.SIGSEGV)
        node.next_generation("worker", 1, old)
        if n < 3:
            assert "quarantine 1 00000000deadbeef" not in node.heard("proxy", 0)
    node.wait_heard("proxy", 0, "quarantine 1 00000000deadbeef")
    assert re.search(r"00000000deadbeef +1 +2 +(90|[1-8]\d) s +incr", node.ctl("quarantine", "list").stdout)
    # A proxy that starts later learns it too.
    node.ctl("restart", "proxy", "0")
    node.wait_heard("proxy", 0, "quarantine 1 00000000deadbeef", 2)
    assert node.ctl("quarantine", "clear", "deadbeef").stdout == "1 removed\n"
    assert node.wait_heard("proxy", 0, "quarantine 0", 2)
    # The next crash within ten minutes counts again.
    old = node.role("worker", 1)
    before = len(node.wait_heard("proxy", 0, "quarantine 1 00000000deadbeef", 2))
    os.kill(old["pid"], signal.SIGSEGV)
    wait_for(lambda: len(node.wait_heard("proxy", 0, "quarantine 1 00000000deadbeef", 2)) > before, "a new quarantine")


def test_quarantine_penalty_doubles(node):
    node.set("worker", 1, "print", "1234")
    for n in (1, 2, 3):
        old = node.role("worker", 1)
        os.kill(old["pid"], signal.SIGSEGV)
        node.next_generation("worker", 1, old)
    assert "refused for 90 s" in node.log() and "refused for 180 s" in node.log()


# ---- stuck roles ----------------------------------------------------------------------------------------

def test_stuck_worker_is_warned_about_then_aborted(make_node):
    node = make_node().start("--set", "worker-stall-warn-ms=400", "--set", "worker-stall-ms=1200")
    old = node.role("worker", 0)
    node.set("worker", 0, "stuck")
    node.wait_log("no heartbeat for (4..?|[4-8]..) ms; it will be killed at 1200 ms")
    node.wait_log(r"no heartbeat for 1[2-6].. ms; sending SIGABRT")
    node.unset("worker", 0, "stuck")
    new = node.next_generation("worker", 0, old)
    assert mode_of(node, 0, new["generation"]) == "go mode=1 skip=1 died=1"
    assert re.search(r"^cause +stalled: no .* for \d+ ms; killed by SIGABRT", node.ctl("crash", "show", "1").stdout, re.M)
    assert node.stop() == 0


def test_recovered_worker_is_left_alone(make_node):
    node = make_node().start("--set", "worker-stall-warn-ms=300", "--set", "worker-stall-ms=600000",
                             "--set", "worker-frozen-ms=0")
    pid = node.role("worker", 0)["pid"]
    os.kill(pid, signal.SIGSTOP)
    node.wait_log("no heartbeat")
    os.kill(pid, signal.SIGCONT)
    node.wait_log("heartbeat resumed")
    assert node.role("worker", 0)["pid"] == pid
    assert node.stop() == 0


def test_stopped_proxy_is_killed_when_abort_does_not_help(make_node):
    node = make_node().start("--set", "worker-stall-warn-ms=300", "--set", "worker-stall-ms=800")
    old = node.role("proxy", 0)
    os.kill(old["pid"], signal.SIGSTOP)
    node.next_generation("proxy", 0, old)
    assert "is still running after 5000 ms; sending SIGKILL" in node.log()
    assert node.stop() == 0


def publish_forever(node):
    """Proxy 0 gets a second generation, which is found in a publication."""
    old = node.role("proxy", 0)
    node.set("proxy", 0, "intent", 5)
    node.ctl("restart", "proxy", "0")
    return dict(old, generation=old["generation"] + 1)  # it may have been killed already


def publishing_node(make_node):
    """A node whose proxy 0 publishes, and nobody does anything about it."""
    node = make_node().start("--set", "core-dump=no", "--set", "publish-stall-ms=0")
    publish_forever(node)
    return node, node.role("proxy", 0)


def test_publisher_that_does_not_run_is_killed_without_blame(make_node):
    node = make_node().start("--set", "core-dump=no")
    old = publish_forever(node)
    now = node.role("proxy", 0)
    if now["generation"] == old["generation"] and now["pid"]:  # on a busy machine it may look as if it ran
        with contextlib.suppress(ProcessLookupError):
            os.kill(now["pid"], signal.SIGSTOP)
    new = node.next_generation("proxy", 0, old)
    node.wait_log(r"proxy 0 \(pid \d+, generation 2\) is halted \([ST]\) for [4-9]\d\d+ ms while publishing "
                  r"ticket 5 and blocks all cross-shard transactions; sending SIGKILL")
    assert node.wait_heard("worker", 1, "dead proxy 0 generation=2 void=5")
    assert new["generation"] == 3 and "next start in" not in node.log()
    assert node.stop() == 0


def test_publisher_that_runs_gets_longer(make_node):
    node = make_node()
    node.set("proxy", 0, "spin")
    node.start("--set", "publish-stall-ms=100", "--set", "core-dump=no")
    old = publish_forever(node)
    node.next_generation("proxy", 0, old)
    node.wait_log(r"proxy 0 \(pid \d+, generation 2\) is stuck \(R\) for [1-9]\d{3,} ms while publishing ticket 5")
    assert node.stop() == 0


def test_publishers_are_let_alone_on_demand(make_node):
    node, old = publishing_node(make_node)
    time.sleep(1.5)  # nothing must happen
    assert node.role("proxy", 0)["generation"] == old["generation"]
    assert node.stop() == 0


# ---- held ---------------------------------------------------------------------------------------------------

def test_configuration_error_later_holds_the_slot(node):
    node.set("worker", 0, "exit", 78)
    os.kill(node.role("worker", 0)["pid"], signal.SIGKILL)
    r = node.wait_role("worker", 0, state="held")
    assert "configuration" in r["reason"]
    bad = node.ctl("restart", "worker", "0", check=False)
    assert bad.returncode == 1 and "held" in bad.stderr
    assert node.role("worker", 1)["state"] == "up"
    node.unset("worker", 0, "exit")
    node.ctl("restart", "worker", "0")
    # It never had GO, so the arena is as the SIGKILL left it.
    assert mode_of(node, 0, 4) == "go mode=1 skip=0 died=1"


def test_other_abi_later_holds_the_slot(node):
    node.set("proxy", 0, "abi")
    bad = node.ctl("restart", "proxy", "0", check=False)
    assert bad.returncode == 1 and "ABI" in bad.stderr and "use bulkheadctl upgrade" in bad.stderr
    assert node.role("proxy", 0)["state"] == "held"
    node.unset("proxy", 0, "abi")
    node.ctl("restart", "proxy", "0")


def test_rolling_restart_stops_at_the_first_failure(node):
    node.set("worker", 1, "abi")
    r = node.ctl("restart", "--rolling", check=False)
    assert r.returncode == 1
    assert [node.role("worker", 0)["generation"], node.role("proxy", 0)["generation"]] == [2, 1]
    node.unset("worker", 1, "abi")
    node.ctl("restart", "worker", "1")


# ---- death of a proxy ------------------------------------------------------------------------------------------

def test_death_of_a_proxy_is_told_to_every_worker(make_node):
    node, old = publishing_node(make_node)
    os.kill(old["pid"], signal.SIGKILL)
    new = node.next_generation("proxy", 0, old)
    for w in (0, 1):
        assert node.wait_heard("worker", w, "dead proxy 0 generation=2 void=5")
        node.wait_heard("worker", w, "^segment requests 0 generation=3")
        heard = node.heard("worker", w)
        assert heard.index("dead proxy 0 generation=2 void=5") < next(
            i for i, h in enumerate(heard) if h.startswith("segment requests 0 generation=3"))
    # Its successor finds the page as it was left, under the same magic.
    assert "page magic=1 slot=0 intent=5" in node.heard("proxy", 0, new["generation"])
    node.wait_log("every shard has drained the requests of generation 2")
    node.wait_role("proxy", 0, request_segments=1)
    assert node.stop() == 0


def test_successor_waits_for_live_workers_only(node):
    node.set("worker", 0, "noread")
    old = node.role("proxy", 0)
    os.kill(old["pid"], signal.SIGKILL)
    node.wait_role("proxy", 0, state="loading")
    time.sleep(0.3)
    assert node.role("proxy", 0)["state"] == "loading"
    assert not node.heard("proxy", 0, 2)[1:], "it must have got nothing yet"
    # The silent worker dies: nobody is left to wait for. Its successor gets the dead ring.
    worker = node.role("worker", 0)
    os.kill(worker["pid"], signal.SIGKILL)
    node.next_generation("proxy", 0, old)
    node.next_generation("worker", 0, worker)
    assert node.wait_heard("worker", 0, "segment requests 0 generation=1 writable=0 dead=1 void=0", 2)
    node.unset("worker", 0, "noread")
    node.wait_role("proxy", 0, request_segments=1)


def test_successor_goes_when_the_last_worker_answers(node):
    node.set("worker", 1, "noread")
    old = node.role("proxy", 0)
    os.kill(old["pid"], signal.SIGKILL)
    node.wait_role("proxy", 0, state="loading")
    time.sleep(0.2)
    assert node.role("proxy", 0)["state"] == "loading"
    node.unset("worker", 1, "noread")
    node.next_generation("proxy", 0, old)


def test_undrained_rings_follow_worker_generations_and_limit_proxies(node):
    node.set("worker", 0, "nodrain")
    for g in (1, 2, 3):
        old = node.role("proxy", 0)
        assert old["generation"] == g
        os.kill(old["pid"], signal.SIGKILL)
        node.next_generation("proxy", 0, old)
    node.wait_role("proxy", 0, request_segments=4)
    # The fifth has no place.
    old = node.role("proxy", 0)
    os.kill(old["pid"], signal.SIGKILL)
    node.wait_log("proxy 0: start delayed")
    # Worker 1 has acknowledged the death. It reports the drained ring before it reads another order.
    node.say("worker", 1, "nothing")
    wait_for(lambda: not (node.fake / "worker-1.say").exists(), "worker 1 has drained")
    # A new generation of the worker gets all four; one of a shard that has drained them gets none.
    for w in (0, 1):
        os.kill(node.role("worker", w)["pid"], signal.SIGKILL)
        node.wait_role("worker", w, generation=2, state="up")
    assert [h for h in node.heard("worker", 0, 2) if "segment requests" in h and "dead=1" in h].__len__() == 4
    assert not [h for h in node.heard("worker", 1, 2) if "segment requests" in h and "dead=1" in h]
    assert node.role("proxy", 0)["state"] == "loading"
    node.unset("worker", 0, "nodrain")
    node.next_generation("proxy", 0, old)
    node.wait_role("proxy", 0, request_segments=1)


# ---- settings ---------------------------------------------------------------------------------------------------

def test_set_reaches_all_roles_and_is_acknowledged(node):
    node.say("proxy", 0, "set maxclients = 321")
    node.wait_heard("proxy", 0, "^result id=77 result=0")
    for role, slot in (("worker", 0), ("worker", 1), ("proxy", 0)):
        assert "config maxclients=321" in node.heard(role, slot)
    node.ctl("restart", "worker", "0")
    assert "config maxclients=321" in node.heard("worker", 0, 2)
    assert node.status()["settings_generation"] == 2


@pytest.mark.parametrize("text, word", [("maxclients = -5", "ERR CONFIG SET failed"),
                                       ("shards = 8", "shards cannot change"),
                                       ("nonsense = 1", "ERR"), ("", "result=0")])
def test_bad_set_changes_nothing(node, text, word):
    node.say("proxy", 0, f"set {text}")
    assert word in node.wait_heard("proxy", 0, "^result id=77")[0]
    assert node.status()["settings_generation"] == 1
    assert [h for h in node.heard("worker", 0) if h.startswith("config ")].__len__() == 2


def test_refused_set_is_rolled_back_everywhere(node):
    node.set("worker", 1, "nack")
    node.say("proxy", 0, "set maxclients = 321")
    result = node.wait_heard("proxy", 0, "^result id=77")[0]
    assert "result=1 ERR CONFIG SET failed - worker 1: does not suit me" in result
    for role, slot in (("worker", 0), ("worker", 1), ("proxy", 0)):
        node.wait_heard(role, slot, "config 3")
        wait_for(lambda: [h for h in node.heard(role, slot) if "maxclients" in h][-1] == "config maxclients=10000")


def test_silent_role_makes_a_set_fail_in_time(node):
    node.set("worker", 0, "noack")
    node.say("proxy", 0, "set maxclients = 321")
    result = node.wait_heard("proxy", 0, "^result id=77")[0]
    assert "worker 0 did not answer within 5000 ms" in result
    node.unset("worker", 0, "noack")
    node.say("proxy", 0, "set maxclients = 322")
    node.wait_heard("proxy", 0, "^result id=77 result=0")


def test_death_does_not_block_a_set(node):
    node.set("worker", 0, "noack")
    node.say("proxy", 0, "set maxclients = 321")
    node.wait_heard("worker", 0, "config 2")
    node.unset("worker", 0, "noack")
    os.kill(node.role("worker", 0)["pid"], signal.SIGKILL)
    node.wait_heard("proxy", 0, "^result id=77 result=0")
    node.wait_role("worker", 0, state="up", generation=2)
    wait_for(lambda: [h for h in node.heard("worker", 0, 2) if "maxclients" in h][-1] == "config maxclients=321")


def test_rewrite(make_node, tmp_path):
    conf = tmp_path / "c.conf"
    conf.write_text("# mine\n[server]\nmaxclients = 500\n")
    node = make_node().start("--config", str(conf))
    node.say("proxy", 0, "set maxclients = 321")
    node.wait_heard("proxy", 0, "^result id=77 result=0")
    node.say("proxy", 0, "rewrite")
    wait_for(lambda: len([h for h in node.heard("proxy", 0) if h.startswith("result")]) == 2)
    assert "maxclients = 321" in conf.read_text() and "# mine" in conf.read_text()
    assert node.stop() == 0


def test_rewrite_without_a_file(node):
    node.say("proxy", 0, "rewrite")
    assert "running without a config file" in node.wait_heard("proxy", 0, "^result")[0]


def test_reload_without_a_file(node):
    r = node.ctl("reload", check=False)
    assert r.returncode == 1 and "without a configuration file" in r.stderr


def test_reload(make_node, tmp_path):
    conf = tmp_path / "c.conf"
    conf.write_text("[server]\nmaxclients = 500\n")
    node = make_node().start("--config", str(conf))
    conf.write_text("[server]\nmaxclients = 501\n[cluster]\ncore-dump = no\n")
    assert "reloaded" in node.ctl("reload").stdout
    assert "config maxclients=501" in node.heard("worker", 0)
    node.wait_log("core-dump applies only to newly started processes.*restart --rolling")
    # All or nothing, with the place and the command to run.
    conf.write_text("[server]\nmaxclients = 502\nnonsense = 2\n")
    bad = node.ctl("reload", check=False)
    assert bad.returncode == 1 and f"{conf}:3:" in bad.stderr
    conf.write_text("[server]\nmaxclients = 503\ntcp-backlog = 10\n")
    bad = node.ctl("reload", check=False)
    assert bad.returncode == 1 and "tcp-backlog" in bad.stderr and "systemctl restart" in bad.stderr
    node.proc.send_signal(signal.SIGHUP)
    wait_for(lambda: node.log().count("reload refused") == 3)
    assert "config maxclients=502" not in node.heard("worker", 0)
    assert "config maxclients=503" not in node.heard("worker", 0)
    assert node.stop() == 0


# ---- broken rules -----------------------------------------------------------------------------------------------

@pytest.mark.parametrize("role", ["worker", "proxy"])
@pytest.mark.parametrize("what", ["garbage", "go", "hangup", "connection", "handed-over"])
def test_who_breaks_the_protocol_is_replaced(node, role, what):
    old = node.role(role, 0)
    node.say(role, 0, what)
    node.next_generation(role, 0, old)
    if role == "worker":
        assert mode_of(node, 0, 2) == "go mode=1 skip=0 died=1"
    assert "it sent" in node.log() or "closed its control socket" in node.log()


def test_worker_may_not_change_settings(node):
    old = node.role("worker", 0)
    node.say("worker", 0, "set maxclients = 1")
    node.next_generation("worker", 0, old)
    assert node.status()["settings_generation"] == 1


def test_accused_proxy_is_killed_and_accused_worker_restarts_in_order(node):
    proxy, worker = node.role("proxy", 0), node.role("worker", 1)
    node.say("proxy", 0, "accuse 1 1")
    node.next_generation("worker", 1, worker)
    assert "stop" in node.heard("worker", 1, 1)
    node.say("worker", 0, "accuse 0 99")  # an old generation: nothing happens
    node.wait_log("ring protocol violation by .* generation 99")
    assert node.role("proxy", 0)["pid"] == proxy["pid"]
    node.say("worker", 0, "accuse 0 1")
    node.next_generation("proxy", 0, proxy)


def test_proxy_that_accuses_twice_is_killed(node):
    """An honest one ends itself after the first time; restarts of workers must not be for the asking."""
    proxy, worker, other = node.role("proxy", 0), node.role("worker", 0), node.role("worker", 1)
    node.say("proxy", 0, "accuse 0 1")
    node.next_generation("worker", 0, worker)
    node.say("proxy", 0, "accuse 1 1")
    node.next_generation("proxy", 0, proxy)
    node.wait_log("it reported more than one protocol violation")
    assert node.role("worker", 1)["pid"] == other["pid"]


def test_relays_do_not_fill_the_queue_of_another(make_node):
    """A proxy that floods a slow one has its own messages dropped; nobody is killed for it."""
    node = make_node(proxies=3).start("--set", "worker-stall-ms=600000")
    before = [node.role("proxy", p)["pid"] for p in range(3)]
    node.set("proxy", 1, "stuck")
    node.say("proxy", 0, "flood 3000")
    node.wait_heard("proxy", 0, "flooded")
    node.say("proxy", 2, "relay hello")  # another sender's message finds its place
    node.wait_heard("proxy", 0, "relay from 2: hello")
    node.unset("proxy", 1, "stuck")
    node.wait_heard("proxy", 1, "relay from 2: hello")
    assert [node.role("proxy", p)["pid"] for p in range(3)] == before
    node.wait_log("dropping messages from proxy 0")


def test_relay_reaches_the_other_proxies(make_node):
    node = make_node(proxies=3).start()
    node.say("proxy", 1, "relay hello")
    for p in (0, 2):
        node.wait_heard("proxy", p, "relay from 1: hello")
    assert not [h for h in node.heard("proxy", 1) if h.startswith("relay")]
    assert node.stop() == 0


# ---- operators -----------------------------------------------------------------------------------------------------

def test_restart_worker_takes_only_that_worker(node):
    before = {(r["role"], r["slot"]): r for r in node.status()["roles"]}
    r = node.ctl("restart", "worker", "1")
    assert [l.split(":")[1].split()[0] for l in r.stdout.splitlines()] == ["asked", "stopped", "started", "ready"]
    assert re.search(r"pause \d+\.\d ms", r.stdout)
    after = {(r["role"], r["slot"]): r for r in node.status()["roles"]}
    for key in before:
        assert (before[key]["pid"] != after[key]["pid"]) == (key == ("worker", 1))
    assert mode_of(node, 1, 2) == "go mode=1 skip=0 died=1"
    assert after["worker", 1]["deaths"] == 0 and node.ctl("crash", "list").stdout.count("\n") == 1


def test_restart_now_does_not_ask(node):
    r = node.ctl("restart", "worker", "1", "--now")
    assert "killed" in r.stdout and "ready" in r.stdout
    assert "stop" not in node.heard("worker", 1, 1)
    assert mode_of(node, 1, 2) == "go mode=1 skip=0 died=1"


def test_restart_of_a_deaf_worker_has_a_deadline(make_node):
    node = make_node().start("--set", "restart-deadline-ms=300")
    node.set("worker", 0, "deaf")
    r = node.ctl("restart", "worker", "0")
    assert "killed by SIGTERM" in r.stdout and "ready" in r.stdout
    node.unset("worker", 0, "deaf")
    assert node.stop() == 0


def test_rolling_restart_takes_one_after_the_other(node):
    r = node.ctl("restart", "--rolling")
    order = [l.split(":")[0] for l in r.stdout.splitlines() if "asked" in l or "ready" in l]
    assert order == ["worker 0"] * 2 + ["worker 1"] * 2 + ["proxy 0"] * 2
    assert all(x["generation"] == 2 for x in node.status()["roles"])


def test_two_operators_and_one_that_leaves(node):
    node.set("worker", 0, "deaf")
    ctl = [str(BIN / "bulkheadctl"), "--dir", str(node.dir), "restart", "worker", "0"]
    first, second = (subprocess.Popen(ctl, stdout=subprocess.PIPE) for _ in range(2))
    node.wait_role("worker", 0, state="draining")
    first.kill()
    first.communicate()
    os.kill(node.role("worker", 0)["pid"], signal.SIGTERM)
    out, _ = second.communicate(timeout=PATIENCE)
    assert second.returncode == 0 and b"ready" in out
    node.unset("worker", 0, "deaf")


@pytest.mark.parametrize("words, code", [
    (["nonsense"], 64), (["restart"], 64), (["restart", "worker"], 64), (["restart", "worker", "9"], 64),
    (["restart", "worker", "-1"], 64), (["restart", "worker", "0", "--later"], 64), (["status", "x"], 64),
    (["quarantine", "add", "xyz"], 64), (["quarantine", "add", "0"], 64), (["crash", "show", "x"], 64),
    (["ps", "x"], 64), (["a"] * 9, 64), (["x" * 2000], 64)])
def test_wrong_commands(node, words, code):
    assert node.ctl(*words, check=False).returncode == code


def test_ctl_without_a_server(tmp_path):
    r = subprocess.run([str(BIN / "bulkheadctl"), "--dir", str(tmp_path), "status"], capture_output=True, text=True)
    assert r.returncode == 69 and "no server answers" in r.stderr
    r = subprocess.run([str(BIN / "bulkheadctl"), "--dir", str(tmp_path), "version", "--abi"],
                       capture_output=True, text=True)
    assert r.returncode == 0 and r.stdout.strip().isdigit()


def test_control_socket_is_private_and_survives_nonsense(node):
    path = node.dir / "bulkhead.ctl"
    assert path.stat().st_mode & 0o777 == 0o600
    before = fds(node.proc.pid)
    silent = []
    for payload in (b"\0" * 10, b"status\nstop", b"x" * 60000, b"\xff\xfe", b" ", b"stop stop"):
        s = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        s.connect(str(path))
        s.send(payload)
        answers = []
        while True:
            d = s.recv(65536)
            if not d:
                break
            answers.append(d)
            if d[:1] == b"x":
                assert d == b"x64"
                break
        assert answers
        s.close()
    for _ in range(40):  # more than it serves; they say nothing
        s = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        s.connect(str(path))
        silent.append(s)
    silent[-17].settimeout(PATIENCE)
    assert silent[-17].recv(1) == b""  # closed to make room for the last one
    assert fds(node.proc.pid) <= before + 16
    for s in silent:
        s.close()
    wait_for(lambda: fds(node.proc.pid) <= before, "descriptors closed")
    assert node.ctl("status").returncode == 0


def test_long_directory(make_node, tmp_path):
    node = make_node()
    node.dir = tmp_path / ("d" * 120) / ("e" * 60)
    node.dir.parent.mkdir()
    node.start()
    assert node.ctl("ps").stdout.count("worker") == 2
    assert node.stop() == 0


# ---- nothing is left behind ---------------------------------------------------------------------------------------

def settled_fds(node):
    """Once dead proxies' requests are drained and the connections of earlier bulkheadctls are closed: the supervisor
    sees their ends no later than that of one that came after them."""
    for proxy in range(node.proxies):
        node.wait_role("proxy", proxy, request_segments=1)
    node.wait_children()  # the supervisor holds a pidfd for each one that it has not reaped
    with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as s:
        s.connect(str(node.dir / "bulkhead.ctl"))
        s.shutdown(socket.SHUT_WR)
        assert s.recv(1) == b""
    return fd_kinds(node.proc.pid)


def check_fds(node, before):
    end = time.monotonic() + PATIENCE
    while fd_kinds(node.proc.pid) != before and time.monotonic() < end:
        time.sleep(0.05)
    assert fd_kinds(node.proc.pid) == before


def test_descriptors_and_processes_do_not_grow(node):
    node.ctl("restart", "--rolling")
    before, children = settled_fds(node), len(node.children())
    maps = len(open(f"/proc/{node.proc.pid}/maps").readlines())
    for n in range(6):
        node.ctl("restart", "--rolling")
        for role, slot in (("worker", 0), ("proxy", 0)):
            old = node.role(role, slot)
            os.kill(old["pid"], signal.SIGKILL)
            node.next_generation(role, slot, old)
    check_fds(node, before)
    assert len(node.children()) == children == 3
    assert len(open(f"/proc/{node.proc.pid}/maps").readlines()) <= maps + 2


@pytest.mark.real_time("races")
def test_random_violence(make_node):
    """Whatever happens to roles in whatever order: in the end all are up and nothing has leaked."""
    seed = environment_seed()
    rng = random.Random(seed)
    node = make_node(shards=4, proxies=2).start("--set", "worker-stall-ms=800", "--set", "worker-stall-warn-ms=300")
    node.ctl("restart", "--rolling")
    before = settled_fds(node)
    slots = [("worker", n) for n in range(4)] + [("proxy", n) for n in range(2)]
    operators, signalled = [], set()
    end = time.monotonic() + float(os.environ.get("BULKHEAD_VIOLENCE", "12"))
    while time.monotonic() < end:
        role, slot = rng.choice(slots)
        pid = node.role(role, slot)["pid"]
        what = rng.choice(["kill", "kill", "kill", "segv", "stop", "restart", "now", "set", "term"])
        if what == "restart" or what == "now":
            args = ["--now"] if what == "now" else []
            operators.append(subprocess.Popen(
                [str(BIN / "bulkheadctl"), "--dir", str(node.dir), "restart", role, str(slot), *args],
                stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL))
        elif what == "set":
            node.say("proxy", rng.randrange(2), f"set maxclients = {rng.randrange(100, 999)}")
        elif pid:
            signalled.add(pid)
            try:
                os.kill(pid, {"kill": signal.SIGKILL, "segv": signal.SIGSEGV, "stop": signal.SIGSTOP,
                              "term": signal.SIGTERM}[what])
            except ProcessLookupError:
                pass
        time.sleep(rng.random() * 0.1)
    for op in operators:
        op.wait(timeout=90)
    for f in node.fake.glob("*.say"):
        f.unlink()

    def are_up():
        """A role that was stopped last is found out only now, and may have to wait long for its next start."""
        roles = node.status()["roles"]
        for r in roles:
            if r["state"] == "backoff":
                node.ctl("restart", r["role"], str(r["slot"]), check=False)
        return all(r["state"] == "up" and r["pid"] not in signalled for r in roles)
    wait_for(are_up, "all up")
    for p in range(2):
        node.wait_role("proxy", p, request_segments=1)
    check_fds(node, before)
    node.wait_children()
    assert "panic" not in node.log() and "ERROR: " not in node.log()
    assert node.stop() == 0
