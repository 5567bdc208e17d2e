"""Two members of one cluster, and what a client reads on each.

members.py PORT PORT waits until two servers hold the same data, and exits 1 if they never do.
"""
import sys
import time

from servers import Connection, Node, harness

READS = {"string": ["GET"], "list": ["LRANGE", 0, -1], "set": ["SMEMBERS"], "hash": ["HGETALL"],
         "zset": ["ZRANGE", 0, -1, "WITHSCORES"], "stream": ["XRANGE", "-", "+"], "none": ["GET"]}


def make_pair(directory, shards=(4, 3), **settings):
    """Returns the nodes, not yet started."""
    ports = [harness.free_port() for _ in shards]
    peers = " ".join(f"127.0.0.1:{port}" for port in ports)
    return [Node(directory / f"member{i}", shards[i], 1, appendonly="yes", node_id=i + 1, peer_port=port, peers=peers,
                 cluster_secret="a secret for tests only", **settings) for i, port in enumerate(ports)]


def value_of(wire, key):
    kind = wire("TYPE", key)
    command, *arguments = READS[kind]
    value = wire(command, key, *arguments)
    if kind == "set":
        value.sort()
    elif kind == "hash" and value:
        fields = value[::2]
        value = sorted(zip(fields, value[1::2], wire("HPEXPIRETIME", key, "FIELDS", len(fields), *fields)))
    elif kind == "string" and value and value.startswith(b"HYLL"):
        count = wire.any("PFCOUNT", key, key)  # from the registers: the cached estimate is each node's own
        value = count if isinstance(count, int) else value
    return kind, wire("PEXPIRETIME", key), value


def contents(wire):
    found = {}
    for line in wire("INFO", "keyspace").split()[2:]:
        db = int(line[2:].split(b":")[0])
        wire("SELECT", db)
        found |= {(db, key): value_of(wire, key) for key in wire("KEYS", "*")}
    wire("SELECT", 0)
    return found


def differences(one, other, seconds=60):
    """Returns the keys that still differ after so long, with both values."""
    deadline = time.monotonic() + seconds
    while True:
        a, b = contents(one), contents(other)
        if a == b or time.monotonic() >= deadline:
            return {key: (a.get(key), b.get(key)) for key in a | b if a.get(key) != b.get(key)}
        time.sleep(0.02)


if __name__ == "__main__":
    left = differences(*(Connection(int(port)) for port in sys.argv[1:]))
    sys.exit(f"the peer differs: {str(left)[:2000]}" if left else 0)
