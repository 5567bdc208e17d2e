"""A live import follows the primary of a cluster."""
import contextlib
import signal
import socket
import subprocess
import threading

import pytest

from certificates import Authority
from harness import BIN, await_event, free_port, resp
from test_cluster_commands import await_primary, await_version_4

EMPTY_RDB = b"REDIS0009\xff" + bytes(8)


class Source:
    """A Redis whose stream the test writes. A full sync is an empty file and the whole stream."""

    def __init__(self):
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.stream, self.acked, self.full_syncs = b"", -1, 0
        self.changed = threading.Condition()
        threading.Thread(target=self._accept, daemon=True).start()

    def _accept(self):
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self._serve, args=self.listener.accept()[:1], daemon=True).start()

    def _serve(self, connection):
        with connection, connection.makefile("rb") as lines, contextlib.suppress(OSError):
            while head := lines.readline():
                name, *rest = [(lines.readline(), lines.readline().strip())[1] for _ in range(int(head[1:]))]
                info = b"#\r\nmaster_repl_offset:%d\r\n" % len(self.stream)
                if name == b"PSYNC":
                    self.acked, self.full_syncs = -1, self.full_syncs + 1
                    connection.sendall(b"+FULLRESYNC %s 0\r\n$%d\r\n%s" % (40 * b"a", len(EMPTY_RDB), EMPTY_RDB))
                    threading.Thread(target=self._feed, args=(connection,), daemon=True).start()
                elif rest[:1] == [b"ACK"]:
                    self.acked = int(rest[1])
                else:
                    connection.sendall(b"$%d\r\n%s\r\n" % (len(info), info) if name == b"INFO" else b"+OK\r\n")

    def _feed(self, connection):
        sent = 0
        with contextlib.suppress(OSError):
            while True:
                with self.changed:
                    self.changed.wait_for(lambda: len(self.stream) > sent)
                sent += connection.send(self.stream[sent:])

    def write(self, *commands):
        with self.changed:
            self.stream += b"".join(resp(*command.split()) for command in commands)
            self.changed.notify_all()

    def await_applied(self, full_syncs=1):
        await_event("the import has started over", lambda: self.full_syncs >= full_syncs, every=0.02)
        self.write("REPLCONF GETACK *")
        await_event("the import has caught up", lambda: self.acked == len(self.stream), every=0.02)


@pytest.fixture
def start_import():
    source = Source()

    def start(node):
        source.importer = subprocess.Popen([BIN / "bulkheadctl", "--dir", node.directory, "import", "--from",
                                            f"redis://127.0.0.1:{source.listener.getsockname()[1]}"], stderr=subprocess.PIPE, text=True)
        stack.callback(lambda: (source.importer.kill(), print(source.importer.communicate()[1])))
        return source

    with source.listener, contextlib.ExitStack() as stack:
        yield start
        source.listener.shutdown(socket.SHUT_RDWR)


def finish(source):
    source.importer.send_signal(signal.SIGINT)
    assert source.importer.wait(60) == 0


def hand_over(node):
    await_event("the handover succeeds", lambda: node.ctl("cluster", "failover", check=False).returncode == 0, every=0.1)


@pytest.mark.parametrize("mode", ["primary", "strong-tls"])
def test_a_handover_repeats_and_loses_no_command(make_mesh, start_import, tmp_path, mode):
    options = {"writers": "primary"} if mode == "primary" else \
        {"consistency": "strong", "tls_replication": "yes", **Authority(tmp_path / "ca").settings()}
    mesh = make_mesh([2, 1, 1], start=False, **options)
    for node in mesh:
        node.settings["tls_port"] = free_port() if "tls" in mode else 0
    await_version_4(mesh.start())
    first = await_primary(mesh)
    source = start_import(next(node for node in mesh if node is not first))
    source.write("SELECT 3", "SET extended v PXAT 1", "SET expired v PXAT 1", "MULTI", "INCR n", "SELECT 4", "INCR n")
    source.await_applied()
    hand_over(first)  # in the middle of the transaction
    source.write("INCR n", "EXEC", "SELECT 3", "PERSIST extended")
    source.await_applied()
    second = await_primary(mesh)
    second.client().execute_command("CLIENT", "PAUSE", 600000, "WRITE")
    source.write(*(f"RPUSH list {i}" for i in range(2000)))
    await_event("the import waits", lambda: second.client().info("clients")["blocked_clients"], every=0.05)
    hand_over(second)  # with unanswered commands
    second.client().execute_command("CLIENT", "UNPAUSE")
    source.await_applied()
    finish(source)
    third = await_primary(mesh)
    assert source.full_syncs == 1 and third.client(db=4).get("n") == "2"
    assert third.client(db=3).mget("n", "extended") == ["1", "v"]
    assert third.client(db=3).lrange("list", 0, -1) == [str(i) for i in range(2000)]
    await_event("keys expire again", lambda: not third.client(db=3).exists("expired"), every=0.05)


def test_a_failover_and_the_return_of_the_old_primary(make_mesh, start_import):
    mesh = make_mesh([1, 1, 1], relayed=True, writers="primary", appendfsync="always")
    await_version_4(mesh)
    old = await_primary(mesh)
    others = [node for node in mesh if node is not old]
    source = start_import(old)
    source.write("RPUSH list 1")
    source.await_applied()
    mesh.partition([old], others, mode="silent")
    source.write("RPUSH list 2")  # normally within the old primary's lease, so that only it has this write
    source.await_applied()
    old.crash()
    mesh.partition([old], others)
    source.write("RPUSH list 3")
    source.await_applied(full_syncs=2)
    await_event("the successor has all", lambda: await_primary(others).client().lrange("list", 0, -1) == ["1", "2", "3"], every=0.05)
    copies = source.full_syncs
    mesh.heal()
    old.start()
    source.await_applied(full_syncs=copies + 1)
    finish(source)
    assert await_primary(mesh).client().lrange("list", 0, -1) == ["1", "2", "3"]
    assert f"node {old.node_id} may have brought back writes" in source.importer.stderr.read()
