"""Clusters with `consistency = strong`."""
import contextlib

import redis

from harness import await_event
from support.failover import ask, call, connection, primary_of, try_call


def serving_primary(mesh):
    primary = primary_of(mesh)
    await_event("it serves", lambda: call(primary, "DEL", "ready") == 0)
    return primary


def start(make_mesh, shards=(2, 1, 3), **options):
    """Returns the mesh, the primary and the replicas. Any node can win the first election."""
    mesh = make_mesh(shards, consistency="strong", enable_debug_command="yes", **options)
    primary = serving_primary(mesh)
    return mesh, primary, [node for node in mesh if node is not primary]


def stale(node, *words):
    """Returns None if the node closes the connection."""
    with contextlib.suppress(redis.ConnectionError), connection(node.port) as link:
        assert ask(link, "READONLY") == "OK"
        return ask(link, *words)
    return None


def await_stale(nodes, expected, *words):
    for node in nodes:
        await_event(f"{words} gives {expected!r} on node {node.node_id}", lambda: stale(node, *words) == expected, every=0.02)


def key_count(node):
    """INFO is not held, so it shows what has been executed."""
    return node.client().info("keyspace").get("db0", {}).get("keys", 0)


def await_status(nodes, field, expected):
    for node in nodes:
        await_event(f"{field} is {expected!r} on node {node.node_id}",
                    lambda: node.cluster_status()[field] == expected, every=0.02)


def await_reply(nodes, expected, *words):
    """From whichever node is the primary."""
    await_event(f"{words} gives {expected!r}", lambda: any(try_call(node, *words) == expected for node in nodes), every=0.02)


def start_with_key(make_mesh, shards=(1, 1, 1), **options):
    mesh = make_mesh(shards, consistency="strong", **options)
    await_reply(mesh, "OK", "SET", "key", "first")
    return mesh
