"""The Redis Cluster protocol as tests see it: slot maps, and which node serves what."""
import sys
from pathlib import Path

from redis.crc import key_slot

from harness import await_event

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "integration"))

from wire import Connection, ReplyError  # pylint: disable=wrong-import-position

PARTITIONS = 256


def slot(key):
    return key_slot(key.encode())


def _find_tags():
    found, n = {}, 0
    while len(found) < PARTITIONS:
        found.setdefault(slot(f"{n}") // 64, f"{{{n}}}")
        n += 1
    return [found[partition] for partition in range(PARTITIONS)]


TAGS = _find_tags()  # a hash tag for each partition


def connect(node, resp=2):
    return Connection(0, resp, sock=node.connect())


def primaries(wire):
    """The port of each partition's primary, or None."""
    ports = [None] * PARTITIONS
    for first, last, (_, port, *_), *_ in wire("CLUSTER", "SLOTS"):
        ports[first // 64:last // 64 + 1] = [port] * (last // 64 + 1 - first // 64)
    return ports


def served(wire):
    """The tags for which the node takes reads. Needs no worker."""
    replies = wire.pipeline([("READONLY",), ("MULTI",), *(("GET", tag) for tag in TAGS), ("DISCARD",), ("READWRITE",)])[2:]
    return {tag for tag, reply in zip(TAGS, replies) if not isinstance(reply, ReplyError)}


def await_settled(nodes, copies):
    """Waits until every partition is served by that many nodes, and all agree on the primaries and have some.
    Returns {tag: its nodes, the primary first}."""
    wires = [connect(node) for node in nodes]

    def owners():
        ports = primaries(wires[0])
        if set(ports) != {node.port for node in nodes} or any(primaries(wire) != ports for wire in wires[1:]):
            return None
        sets = [served(wire) for wire in wires]
        found = {tag: sorted((node for node, tags in zip(nodes, sets) if tag in tags),
                             key=lambda node, port=port: node.port != port) for tag, port in zip(TAGS, ports)}
        return found if all(len(each) == copies for each in found.values()) else None

    try:
        return await_event(f"every partition is served by {copies} of {len(nodes)} nodes", owners, every=0.1)
    finally:
        for wire in wires:
            wire.close()
