"""Redis replicas that follow a node."""
import contextlib

from servers import await_event
from wire import Connection, encode, parse


def call(server, *words):
    with contextlib.closing(Connection(server.port)) as wire:
        return wire(*words)


def info(server, section="replication"):
    return dict(line.split(":", 1) for line in call(server, "INFO", section).decode().splitlines() if ":" in line)


def await_caught_up(node, *replicas):
    def has_caught_up():
        rows = [row for name, row in info(node).items() if name.startswith("redis_replica") and "lag_bytes=0," in row]
        return all(any(f"port={replica.port},state=online" in row for row in rows) for replica in replicas)
    await_event("the replicas have all writes", has_caught_up)


def problems(node):
    conditions = node.status()["conditions"]
    return " ".join(c["detail"] for c in conditions if c["condition"] == "redis_replica_behind")


class RawReplica:
    """Speaks the protocol itself, and acknowledges only when it is told to."""

    def __init__(self, sock, replid="?", offset=-2):
        self.sock, self.file = sock, sock.makefile("rb")
        sock.sendall(encode("PSYNC", replid, offset + 1))
        self.reply = self.line().decode().split()
        self.replid, self.offset = replid, offset
        if self.reply[0] == "+FULLRESYNC":
            self.replid, self.offset = self.reply[1], int(self.reply[2])
            assert self.file.read(int(self.line()[1:])).startswith(b"REDIS")

    def line(self):
        return next(line for line in self.file if line != b"\n")

    def command(self):
        data = self.line()
        for _ in range(int(data[1:])):
            head = self.line()
            data += head + self.file.read(int(head[1:]) + 2)
        self.offset += len(data)
        return parse(data)[0]

    def batch(self):
        """The commands of the next transaction that has any, without SELECT and GETACK."""
        commands = []
        while not commands:
            assert self.command() == [b"MULTI"]
            commands = [words for words in iter(self.command, [b"EXEC"]) if words[0] not in (b"SELECT", b"REPLCONF")]
            assert self.command() == [b"REPLCONF", b"GETACK", b"*"]
        return commands

    def acknowledge(self):
        self.sock.sendall(encode("REPLCONF", "ACK", self.offset))

    def close(self):
        self.file.close()
        self.sock.close()
