"""Real nodes with a replication factor: what they store, hot partitions and rebalancing."""
import contextlib

import redis
import redis.cluster
from redis.crc import key_slot

from harness import await_event

KEYS = {b"key:%d" % i: b"%d" % i for i in range(2000)}


def await_at_rest(nodes):
    def is_at_rest(status):
        return status["members"] == len(nodes) and not any(
            status[f"{kind}_partitions"] for kind in ("incoming", "outgoing", "under_replicated"))
    await_event("no partition moves", lambda: all(is_at_rest(node.cluster_status()) for node in nodes), every=0.05)


def connect(node):
    return contextlib.closing(redis.cluster.RedisCluster("127.0.0.1", node.port, socket_timeout=60))


def stored_keys(node):
    return sum(node.slot("worker", shard)["keys"] for shard in range(node.shards))


def servers_of(node, key):
    slot = key_slot(key)
    return next([server[1] for server in row[2:]] for row in node.redis.execute_command("CLUSTER", "SLOTS")
                if row[0] <= slot <= row[1])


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


def test_a_hot_partition_gets_a_replica_and_rebalance_moves_load(make_mesh):
    mesh = make_mesh([1, 1, 2], replication_factor=1, replication_factor_max=2, hot_partition_rate=5)
    await_at_rest(mesh)
    fill(mesh[0])
    hot = next(iter(KEYS))
    with connect(mesh[0]) as client:
        await_event("a second replica", lambda: client.get(hot) and len(servers_of(mesh[1], hot)) == 2, every=0.001)
    assert mesh[2].cluster_status()["hot_partitions"] >= 1

    for node in mesh:
        node.redis.config_set("replication-factor-max", 0)
    await_event("no hot partition", lambda: not any(n.cluster_status()["hot_partitions"] for n in mesh), every=0.05)
    await_at_rest(mesh)
    busy = [key for key in KEYS if mesh[0].port == servers_of(mesh[0], key)[0]][:100]

    def sees_the_load():
        pipe = mesh[0].redis.pipeline(transaction=False)
        for key in busy * 10:
            pipe.get(key)
        pipe.execute()
        plan = mesh[1].ctl("cluster", "rebalance", "--dry-run")
        return "commands/s" in plan and "another primary" in plan
    await_event("rebalance has a plan", sees_the_load)
    assert "the plan is in effect" in mesh[1].ctl("cluster", "rebalance")
    await_event("the keys have moved", lambda: len({servers_of(mesh[2], key)[0] for key in busy}) > 1, every=0.1)
    await_event("one copy is left", lambda: sum(map(stored_keys, mesh)) == len(KEYS), every=0.05)
    await_at_rest(mesh)
    assert_intact(mesh[2])
