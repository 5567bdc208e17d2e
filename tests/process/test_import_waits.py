"""A live import waits for a source that refuses it for the moment."""
import socket
import subprocess
import threading

from harness import BIN

EMPTY_RDB = b"REDIS0009\xff" + bytes(8)
WRITE = b"*3\r\n$3\r\nSET\r\n$1\r\na\r\n$1\r\n1\r\n"


def serve(connection, refusals):
    """A Redis that gives each of the refusals once."""
    with connection, connection.makefile("rb") as lines:
        while head := lines.readline():
            name, *rest = [(lines.readline(), lines.readline().strip())[1] for _ in range(int(head[1:]))]
            info = b"master_repl_offset:%d\r\ncluster_enabled:0\r\n" % len(WRITE)
            if refusals and name == refusals[0][0]:
                connection.sendall(b"-%s\r\n" % refusals.pop(0)[1])
            elif name == b"INFO":
                connection.sendall(b"$%d\r\n%s\r\n" % (len(info), info))
            elif name == b"PSYNC":
                connection.sendall(b"+FULLRESYNC %s 0\r\n$%d\r\n%s%s" % (40 * b"a", len(EMPTY_RDB), EMPTY_RDB, WRITE))
            elif rest[:1] != [b"ACK"]:
                connection.sendall(b"+OK\r\n")


def test_a_source_that_is_busy_or_full(make_cluster):
    refusals = [(b"PING", b"ERR max number of clients reached"), (b"PING", b"BUSY Redis is busy running a script"),
                (b"PSYNC", b"BUSY Redis is busy running a script")]
    node = make_cluster()
    with socket.create_server(("127.0.0.1", 0)) as source:
        def accept():
            for _ in range(len(refusals) + 2):  # and one connection asks for the offset
                threading.Thread(target=serve, args=(source.accept()[0], refusals), daemon=True).start()

        threading.Thread(target=accept, daemon=True).start()
        done = subprocess.run([BIN / "bulkheadctl", "--dir", node.directory, "import", "--until-synced", "--from",
                               f"redis://127.0.0.1:{source.getsockname()[1]}"], capture_output=True, text=True,
                              check=False, timeout=60)
    assert done.returncode == 0 and done.stderr.count("waiting for 127.0.0.1") == 3, done
    assert node.client().get("a") == "1"


def test_a_source_that_never_answers_ends_the_import(make_cluster):
    node = make_cluster()
    with socket.create_server(("127.0.0.1", 0)) as source:
        done = subprocess.run([BIN / "bulkheadctl", "--dir", node.directory, "import", "--from", f"redis://127.0.0.1:{source.getsockname()[1]}"],
                              capture_output=True, text=True, check=False, timeout=300)
    assert done.returncode == 69 and "no answer for 60 s" in done.stderr, done
    assert node.client().set("a", "1")
