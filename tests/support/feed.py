"""Redis replicas that follow a node."""
import contextlib

from servers import ReplyError, await_event
from support.replies import pairs
from wire import Connection, encode, parse

READS = {"string": ["GET"], "list": ["LRANGE", 0, -1], "set": ["SMEMBERS"], "hash": ["HGETALL"], "zset": ["ZRANGE", 0, -1, "WITHSCORES"]}
READS["none"] = ["EXISTS"]  # it has just expired


def call(server, *words):
    with contextlib.closing(Connection(server.port)) as wire:
        return wire(*words)


def info(server, section="replication"):
    return dict(line.split(":", 1) for line in call(server, "INFO", section).decode().splitlines() if ":" in line)


def stream_state(reply, version):
    """From version 8 on, XGROUP lowers an entries-read that exceeds the stream's entries-added."""
    full = pairs(reply)
    groups = [(g[b"name"], g[b"last-delivered-id"], version < (8,) and max(g[b"entries-read"] or 0, 0), g[b"pending"],
               [pairs(consumer)[b"name"] for consumer in g[b"consumers"]]) for g in map(pairs, full[b"groups"])]
    return [full[name] for name in (b"entries", b"last-generated-id", b"max-deleted-entry-id", b"entries-added")], groups


def read_command(key, kind):
    return ["XINFO", "STREAM", key, "FULL", "COUNT", 0] if kind == "stream" else [READS[kind][0], key, *READS[kind][1:]]


def normalize(wire, key, kind, value, version):
    if isinstance(value, ReplyError):
        return value
    if kind == "stream":
        return stream_state(value, version)
    if kind == "hash":
        times = wire.any("HPEXPIRETIME", key, "FIELDS", len(value) // 2, *value[::2])
        return dict(zip(value[::2], zip(value[1::2], [-1] * len(value) if isinstance(times, ReplyError) else times)))
    if kind == "zset":
        return {member: float(score) for member, score in pairs(value).items()}
    return set(value) if kind == "set" else value


def contents(server, version=(7,)):
    with contextlib.closing(Connection(server.port)) as wire:
        found = {"functions": sorted(pairs(library)[b"library_code"] for library in wire("FUNCTION", "LIST", "WITHCODE"))}
        for db in info(server, "keyspace"):
            wire("SELECT", db[2:])
            keys = wire("KEYS", "*")
            facts = wire.pipeline([[name, key] for key in keys for name in ("TYPE", "PEXPIRETIME")])
            values = wire.pipeline([read_command(key, kind) for key, kind in zip(keys, facts[::2])])
            for key, kind, expiry, value in zip(keys, facts[::2], facts[1::2], values):
                found[db, key] = expiry, normalize(wire, key, kind, value, version)
        return found


def syncs(node):
    stats = info(node, "stats")
    return int(stats["sync_full"]), int(stats["sync_partial_ok"])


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
