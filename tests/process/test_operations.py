"""Operations that meet: one is held while it runs, and each of the others is asked for."""
import contextlib
import os
import random
import signal
import socket

import pytest

from harness import await_event
from resharding import note_count

REQUESTS = {"upgrade": "upgrade", "restore": "install-restore", "worker": "restart worker 0", "proxy": "restart proxy 0",
            "reshard": "reshard 2", "import": "hold-import-mode"}
MARK_BYTES = 40


class Request:
    """A command on the control socket, whose answer is read step by step."""

    def __init__(self, node, line):
        self.text, self.code = "", None
        self.socket = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        self.socket.settimeout(60)
        with contextlib.chdir(node.directory):
            self.socket.connect("bulkhead.ctl")
        self.socket.send(line.encode())

    def read_until(self, text=None):
        """Returns the exit code, or None if the text has come first."""
        while self.code is None and not (text and text in self.text):
            datagram = self.socket.recv(16384).decode()
            assert datagram, self.text
            if datagram[0] == "x":
                self.code = int(datagram[1:])
            else:
                self.text += datagram[1:]
        return self.code

    def finish(self):
        with self.socket:
            assert self.read_until() == 0, self.text


@pytest.fixture
def make_node(make_mesh, make_cluster):
    """Starts a lone member or a cache, without the deadlines that would end a held operation."""
    def make(is_member=True):
        options = {"shutdown_deadline_ms": 600000, "restart_deadline_ms": 600000, "worker_stall_ms": 600000, "config": "[server]\n"}
        node = make_mesh([1], **options)[0] if is_member else make_cluster(1, **options)
        node.redis = node.client()
        node.redis.mset({key: random.randbytes(1 << 20) for key in range(16)})  # more than the buffers of an export
        return node
    return make


@contextlib.contextmanager
def exporting(node):
    with node.connect() as s:
        s.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 65536)
        s.sendall(b"REPLCONF capa eof\r\nREPLCONF rdb-only 1\r\nSYNC\r\n")
        with s.makefile("rb") as replies:
            mark = next(line for line in replies if line.startswith(b"$EOF:"))[5:5 + MARK_BYTES]
            yield
            assert replies.read().endswith(mark)


@contextlib.contextmanager
def importing(node):
    with (request := Request(node, REQUESTS["import"])).socket:
        assert request.read_until() == 0
        yield


@contextlib.contextmanager
def replacing(node, role, wanted):
    """The request runs, but cannot stop the frozen process."""
    pid = node.pid(role)
    os.kill(pid, signal.SIGSTOP)
    request = Request(node, REQUESTS[wanted])
    await_event("it runs", lambda: "requested by an operator" in node.log())
    yield
    os.kill(pid, signal.SIGCONT)
    request.finish()


@contextlib.contextmanager
def resharding(node):
    with exporting(node):
        request = Request(node, "reshard 3")
        assert request.read_until("waiting for a save or an export") is None
        yield
    request.finish()
    assert note_count(node) == 3


def await_wal(node):
    assert node.redis.execute_command("WAITAOF", 1, 0, 0)[0] == 1
    del node.before["files"]["worker", 0]  # with a WAL it has more descriptors


@contextlib.contextmanager
def enabling_the_wal(node):
    node.redis.config_set("checkpoint-rate", "10kb", "appendonly", "yes")
    yield
    node.redis.config_set("checkpoint-rate", 0)
    await_wal(node)


# What is running, how it is named, which requests wait for it, and which it refuses. All others go on beside it.
RUNNING = {
    "export": (exporting, "an export is running", {"upgrade", "restore", "proxy"}, set()),
    "import": (importing, "an import is running", set(), {"upgrade", "restore"}),
    "worker": (lambda node: replacing(node, "worker", "worker"), "a worker is being restarted", {"upgrade", "restore"}, {"reshard"}),
    "proxy": (lambda node: replacing(node, "proxy", "proxy"), "a proxy is being restarted", {"upgrade", "restore"}, set()),
    "reshard": (resharding, "reshard is running", {"worker"}, {"upgrade", "restore", "reshard"}),
    "wal": (enabling_the_wal, "appendonly is being turned on", {"upgrade"}, {"reshard"}),
    "upgrade": (lambda node: replacing(node, "worker", "upgrade"), "an upgrade is running", set(), set(REQUESTS)),
}


@pytest.mark.parametrize("running", RUNNING)
def test_rivals_wait_or_are_refused(make_node, running):
    node = make_node(is_member=running != "wal")
    hold, phrase, waiting, refused = RUNNING[running]
    with hold(node):
        for wanted in sorted(waiting | refused):
            with (request := Request(node, REQUESTS[wanted])).socket:
                code = request.read_until("waiting: ")
            assert phrase in request.text and (code is None if wanted in waiting else code in (1, 75)), (wanted, request.text)
    # A request ends with its connection.
    assert node.redis.dbsize() == 16 and node.log().count("upgrade: executing") == (running == "upgrade")


@pytest.mark.parametrize("running", ["export", "import"])
def test_the_others_go_on(make_node, running):
    node = make_node(is_member=False)
    with RUNNING[running][0](node):
        node.ctl("restart", "worker", "0")
        node.ctl("upgrade", "--check", check=running == "export")
        node.redis.config_set("appendonly", "yes")
        await_wal(node)


@pytest.mark.parametrize("wanted, is_member", [("upgrade", False), ("upgrade", True), ("proxy", False)])
def test_a_request_runs_after_the_export(make_node, wanted, is_member):
    node = make_node(is_member)
    proxy = node.pid("proxy")
    with exporting(node):
        request = Request(node, REQUESTS[wanted])
        assert request.read_until("waiting: ") is None
    request.finish()
    assert node.pid("proxy") != proxy


def test_the_checks_are_repeated_after_a_wait(make_node):
    node = make_node()
    with exporting(node):
        request = Request(node, "upgrade")
        assert request.read_until("waiting: ") is None
        (node.directory / "bulkhead.conf").write_text("no-such-setting = 1\n")
    with request.socket:
        assert request.read_until() == 1 and "no-such-setting" in request.text
    assert node.redis.dbsize() == 16


def test_a_restore_checks_the_configuration(make_node):
    node = make_node()
    (node.directory / "bulkhead.conf").write_text("no-such-setting = 1\n")
    done = node.ctl("cluster", "restore", "--to-time", "1", "--empty", check=False)
    assert done.returncode == 1 and "no-such-setting" in done.stderr
    assert node.redis.dbsize() == 16 and not list(node.directory.glob("*restore*"))


def test_adopting_a_rule_checks_the_configuration(make_mesh):
    first, joining = make_mesh([1, 1], start=False, config="[server]\n")
    first.settings["colocate"] = "none"
    joining.start()
    (joining.directory / "bulkhead.conf").write_text("no-such-setting = 1\n")
    first.start()
    await_event("the restart is refused", lambda: "restart for the colocate rule refused" in joining.log())
    (joining.directory / "bulkhead.conf").write_text("")
    await_event("it restarts", lambda: "restarting to adopt it" in joining.log())
    joining.await_peers(1)
