"""Every member evicts as if it had seen all reads (ADR 87)."""
import time

import pytest

from harness import await_event
from support.failover import primary_of

HOT = [f"hot:{i}" for i in range(200)]
COLD = [f"cold:{i}" for i in range(3000)]
EXACT = {"lfu_log_factor": 0, "lfu_decay_time": 0, "maxmemory_samples": 64}  # each access counts


def each(client, keys, *words, after=()):
    pipe = client.pipeline(transaction=False)
    for key in keys:
        pipe.execute_command(*words, key, *after)
    return pipe.execute()


def fill(node, peers):
    client = node.client()
    each(client, HOT + COLD, "SET", after=("v" * 1000, "EX", 3600))
    assert client.wait(peers, 60000) == peers


def let_age(nodes, policy):
    for node in nodes if policy.endswith("lru") else []:
        await_event("the keys have aged", lambda: min(each(node.redis, COLD[-300:], "OBJECT IDLETIME")) >= 2, every=0.1)


def knows_hot_keys(node, policy):
    if policy.endswith("lfu"):
        return min(each(node.redis, HOT, "OBJECT FREQ")) > max(each(node.redis, COLD, "OBJECT FREQ"))
    cold = min(each(node.redis, COLD, "OBJECT IDLETIME"))
    return max(each(node.redis, HOT, "OBJECT IDLETIME")) < cold


def read_until_known(reader, node, policy):
    """Reads are hints, which a busy node may drop."""
    def is_known():
        each(reader.redis, HOT, "GET")
        return knows_hot_keys(node, policy)
    await_event(f"node {node.node_id} knows the hot keys", is_known, every=0.05)


def assert_evicts_cold_keys(node):
    client = node.client()
    client.config_set("maxmemory", client.info("memory")["used_memory_dataset"] - 1000 * len(COLD) // 2)
    await_event("it evicts", lambda: client.dbsize() < len(COLD) * 3 // 4)
    assert client.exists(*HOT) == len(HOT)


@pytest.mark.parametrize("policy", ["allkeys-lru", "volatile-lfu"])
def test_an_idle_peer_and_a_new_one_keep_the_hot_keys(make_mesh, policy):
    a, b, c = make_mesh([1, 2, 3], start=False, maxmemory_policy=policy, **EXACT)
    a.start()
    b.start().await_peers(1)
    fill(a, 1)
    let_age([a, b], policy)
    read_until_known(a, b, policy)
    c.start()
    await_event("the new node has their history", lambda: knows_hot_keys(c, policy), every=0.05)
    assert_evicts_cold_keys(c)


@pytest.mark.parametrize("policy", ["volatile-lru", "allkeys-lfu"])
def test_reads_of_a_replica_count_also_after_a_failover(make_mesh, policy):
    mesh = make_mesh([2, 1, 2], writers="primary", maxmemory_policy=policy, **EXACT)
    primary = primary_of(mesh)
    replicas = [node for node in mesh if node is not primary]
    fill(primary, 2)
    let_age(mesh, policy)
    for node in mesh:
        read_until_known(replicas[0], node, policy)
    primary.crash()
    assert_evicts_cold_keys(primary_of(replicas))


def all_count(mesh, node, command):
    """Returns whether one command raises every node's counter above the highest one.

    That can take several attempts: a hint may be dropped, or overwritten by the history that a new node copies."""
    def counters():
        return [member.redis.object("freq", command[1]) for member in mesh]
    highest = max(counters())
    node.redis.execute_command(*command)
    deadline = time.monotonic() + 1
    while min(counters()) <= highest and time.monotonic() < deadline:
        time.sleep(0.005)
    return min(counters()) > highest


def test_accesses_on_all_nodes_add_up(make_mesh):
    mesh = make_mesh([1, 2], maxmemory_policy="allkeys-lfu", **EXACT)
    mesh[0].redis.set("k", "v")
    mesh[0].redis.hset("h", "f", "v")
    mesh.await_converged()
    for command in ("GET", "k"), ("HSCAN", "h", 0), ("SET", "k", "w"):
        for node in mesh * 3:
            await_event(f"both count {command[0]} on node {node.node_id}", lambda: all_count(mesh, node, command))
