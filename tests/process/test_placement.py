"""Real nodes with a replication factor: what they store, hot partitions and rebalancing."""
import contextlib
import socket

import pytest
from redis.crc import key_slot

import slots
from harness import await_event
from support.placement import await_at_rest, connect, stored_keys

KEYS = {b"key:%d" % i: b"%d" % i for i in range(2000)}


def servers_of(node, keys, source="127.0.0.1"):
    """For each key, the port that a client on that host is told to use."""
    sock = socket.create_connection(("127.0.0.1", node.port), 60, (source, 0))
    with contextlib.closing(slots.Connection(0, 2, sock=sock)) as wire:
        primaries = slots.primaries(wire)
    return [primaries[key_slot(key) // 64] for key in keys]


def fill(node):
    with connect(node) as client:
        pipe = client.pipeline()
        for key, value in KEYS.items():
            pipe.set(key, value)
        pipe.execute()


def assert_intact(node):
    with connect(node) as client:
        assert client.mget_nonatomic(list(KEYS)) == list(KEYS.values())


def test_dropped_partitions_stay_dropped_after_recovery(make_mesh):
    """Also when the factor is lowered on a cluster that was fully replicated."""
    mesh = make_mesh([1, 2, 3], appendfsync="no")
    mesh[0].redis.mset(KEYS)
    mesh.await_converged()
    for node in mesh:
        node.stop()
        node.settings["replication_factor"] = 1
    for node in mesh:
        node.start()
    mesh[0].redis.bgsave()
    await_event("one copy is left", lambda: sum(map(stored_keys, mesh)) == len(KEYS), every=0.05)
    await_at_rest(mesh)
    counts = list(map(stored_keys, mesh))
    for node in mesh:
        node.stop()
    for node, count in zip(mesh, counts):
        assert stored_keys(node.start()) == count > 0
    await_at_rest(mesh)
    assert_intact(mesh[0])


@pytest.mark.real_time("network")
def test_a_hot_partition_gets_a_replica_and_rebalance_moves_load(make_mesh):
    mesh = make_mesh([1, 1, 2], replication_factor=1, replication_factor_max=2, hot_partition_rate=5)
    await_at_rest(mesh)
    fill(mesh[0])
    hot = next(iter(KEYS))
    with connect(mesh[0]) as client:
        def is_spread():
            assert all(client.get(hot) == KEYS[hot] for _ in range(100))
            ports = {servers_of(mesh[1], [hot], f"127.0.0.{host}")[0] for host in range(1, 17)}
            return len(ports) == 2 and ports
        ports = await_event("client hosts are spread over two replicas", is_spread, every=0.2)
    assert all(node.redis.get(hot) == KEYS[hot].decode() for node in mesh if node.port in ports)
    await_event("the status shows it", lambda: mesh[1].cluster_status()["hot_partitions"] >= 1)

    for node in mesh:
        node.redis.config_set("replication-factor-max", 0)
    await_event("no hot partition", lambda: not any(n.cluster_status()["hot_partitions"] for n in mesh), every=0.05)
    await_at_rest(mesh)
    busy = [key for key, port in zip(KEYS, servers_of(mesh[0], list(KEYS)[:300])) if port == mesh[0].port]

    def sees_the_load():
        pipe = mesh[0].redis.pipeline(transaction=False)
        for key in busy * 10:
            pipe.get(key)
        pipe.execute()
        plan = mesh[1].ctl("cluster", "rebalance", "--dry-run")
        return "commands/s" in plan and "another primary" in plan
    await_event("rebalance has a plan", sees_the_load, every=0.1)
    assert "the plan is in effect" in mesh[1].ctl("cluster", "rebalance")
    await_event("the keys have moved", lambda: len(set(servers_of(mesh[2], busy))) > 1, every=0.1)
    await_event("one copy is left", lambda: sum(map(stored_keys, mesh)) == len(KEYS), every=0.05)
    await_at_rest(mesh)
    assert_intact(mesh[2])
