"""Operations on the control socket that are held while they run."""
import contextlib
import random
import socket

import pytest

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


def await_wal(node):
    assert node.redis.execute_command("WAITAOF", 1, 0, 0)[0] == 1
    del node.before["files"]["worker", 0]  # with a WAL it has more descriptors


@contextlib.contextmanager
def enabling_the_wal(node):
    node.redis.config_set("checkpoint-rate", "10kb", "appendonly", "yes")
    yield
    node.redis.config_set("checkpoint-rate", 0)
    await_wal(node)
