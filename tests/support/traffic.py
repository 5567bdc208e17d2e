"""Transactions in each mode of a cluster, and the traffic that they cause between peers."""
from harness import await_event
from support.failover import try_call
from support.strong import serving_primary, stale

MODES = {"any": {"writers": "any"}, "primary": {"writers": "primary", "failover_quorum": 1},
         "causal": {"consistency": "causal"}, "strong": {"consistency": "strong"}}


def start(make_mesh, mode, **options):
    """Returns the mesh and the node that writes."""
    shards = [2, 1, 3] if mode == "strong" else [2, 1]
    mesh = make_mesh(shards, **{"peer_backlog_size": "1mb", "enable_debug_command": "yes", "cluster_audit_interval": 0, **MODES[mode], **options})
    return mesh, serving_primary(mesh) if mode in ("primary", "strong") else mesh[0]


def run(mesh, writer, *commands):
    """Runs a transaction, and waits until all nodes have it."""
    pipe = writer.redis.pipeline()
    for words in commands:
        pipe.execute_command(*words)
    pipe.execute()
    assert writer.redis.wait(len(mesh) - 1, 50000) == len(mesh) - 1


def read(node, *words):
    return (stale if node.settings.get("consistency") == "strong" else try_call)(node, *words)


def await_all(mesh, expected, *words):
    await_event(f"all nodes agree on {words[:3]}", lambda: all(read(node, *words) == expected for node in mesh), every=0.02)


def assert_same(mesh, writer, *keys):
    expected = read(writer, "DEBUG", "DIGEST-VALUE", *keys)
    assert isinstance(expected, list)
    await_all(mesh, expected, "DEBUG", "DIGEST-VALUE", *keys)


def traffic(mesh):
    return sum(len(relay.recorded) for relay in mesh.relays.values())


def record_traffic(mesh):
    for relay in mesh.relays.values():
        relay.recorded = bytearray()


def items(count=300, width=4000):
    return [f"{i:0{width}}" for i in range(count)]
