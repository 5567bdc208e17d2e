"""The other nodes of a cluster while one member is down, and after one has left.

tests/sim/test_absence.c covers what becomes of the writes of a member that was only cut off.
"""
import itertools
import random
import time

import pytest

import cluster
import harness
from harness import await_event
from support.failover import primary_of
from support.membership import await_online

MIB = 1 << 20
# {i} is new in each use and {o} an earlier {i}; {k} is one of a few keys, {n} a number, {v} 200 bytes.
CHURN = """
SET brief:{i} {v} PX 200 | SET kept:{i} {v} | DEL kept:{o} | INCR rate:{i} | PEXPIRE rate:{i} 200 | DEL old:{i}
SETBIT bitmap:{k} {n} 1 | SETBIT bitmap:{k} 1{n} 0 | BITFIELD fields:{k} INCRBY u8 #{k} 1 | PFADD hll:{k} {i}
SETRANGE text:{k} {n} {k} | APPEND log:{block} {k} | DEL log:{old_block}
HINCRBY hash:{k} {i} 1 | HDEL hash:{k} {o} | HSET fading:{k} {i} {v} | HPEXPIRE fading:{k} 200 FIELDS 1 {i}
SADD set:{k} {i} | SREM set:{k} {o} | ZINCRBY zset:{k} 1 {i} | ZREM zset:{k} {o}
RPUSH list:{k} {v} | LSET list:{k} 0 {n} | LTRIM list:{k} -20 -1
XADD stream:{k} MAXLEN 20 {i}-1 f {v} | XREADGROUP GROUP g c STREAMS stream:{k} > | XACK stream:{k} g {i}-1
""".strip().replace("\n", "|").split("|")
KEYS, WINDOW, USES_PER_ROUND = 4, 100, 20


def dataset(node):
    return node.redis.info("memory")["used_memory_dataset"]


def conditions(node):
    return {c["condition"] for c in node.status()["conditions"]}


def run_all(node, commands):
    pipe = node.redis.pipeline(transaction=False)
    for words in commands:
        pipe.execute_command(*words)
    return pipe.execute()


class Churn:
    """Writes of all types, whose live data has a constant size."""

    def __init__(self, node):
        self.numbers = itertools.count(1)
        self.random = random.Random(1)
        for k in range(KEYS):
            run_all(node, [("XGROUP", "CREATE", f"stream:{k}", "g", 0, "MKSTREAM"), ("SETRANGE", f"text:{k}", 10000, "x"),
                           ("SETBIT", f"bitmap:{k}", 20000, 0), ("PFADD", f"hll:{k}", *range(5000))])

    def round(self, node):
        run_all(node, [line.format(i=i, o=i - WINDOW, k=i % KEYS, n=self.random.randrange(10000), v="v" * 200,
                                   block=i // WINDOW, old_block=i // WINDOW - 2).split()
                       for i in itertools.islice(self.numbers, USES_PER_ROUND) for line in CHURN])
        assert node.redis.wait(1, 50000) >= 1  # the next round may run on the other node


def assert_flat(samples, slack):
    """The first quarter includes the wait for the member."""
    quarter = len(samples) // 4
    early, late = sorted(samples[quarter:2 * quarter]), sorted(samples[-quarter:])
    print(f"first {samples[0]}, highest {max(samples)}, median of quarter 2 {early[quarter // 2]}, of 4 {late[quarter // 2]}")
    assert late[quarter // 2] <= early[quarter // 2] + slack
    assert max(samples) <= samples[0] + 8 * MIB


@pytest.mark.real_time("memory")
@pytest.mark.parametrize("writers", ["any", "primary"])
def test_churn_holds_memory_flat_and_the_member_converges(make_mesh, writers):
    """20 minutes with BULKHEAD_LONG=1, where only the growth of the data ends the wait."""
    hold = {} if harness.IS_LONG else {"peer_expire_hold": 1}
    mesh = make_mesh([2, 1, 2], writers=writers, peer_backlog_size="256kb", **hold)
    await_online(mesh)
    first = primary_of(mesh) if writers == "primary" else mesh[0]
    second, down = (node for node in mesh if node is not first)
    survivors = [first, second]
    targets = itertools.cycle(survivors if writers == "any" else [first])
    run_all(down if writers == "any" else first, [("INCR", f"old:{i}") for i in range(500)])
    churn = Churn(first)
    mesh.await_converged()
    for _ in range(10):
        churn.round(next(targets))
    before = [dataset(node) for node in survivors]

    down.crash()
    samples = []
    end = time.monotonic() + (1200 if harness.IS_LONG else 0)
    while len(samples) < 60 or time.monotonic() < end:
        churn.round(next(targets))
        samples.append([(dataset(n), n.redis.info("memory")["used_memory_rss"]) for n in survivors])
        time.sleep(0.2 if harness.IS_LONG else 0)
    for i, node in enumerate(survivors):
        if harness.IS_LONG:
            assert_flat([row[i][0] for row in samples], MIB // 8)
            assert_flat([row[i][1] - samples[len(samples) // 4][i][1] for row in samples[len(samples) // 4:]], 2 * MIB)
        await_event("the history is gone", lambda node=node, i=i: dataset(node) < before[i] + MIB // 8, every=0.05)
    if writers == "any":
        await_event("health says so", lambda: {"peer_down", "history_dropped"} <= conditions(first), every=0.05)
        assert "no longer keep it for absent members" in first.ctl("cluster", "status")
    else:
        time.sleep(6)  # longer than a shard waits for the member
        assert conditions(first) & {"peer_down", "history_dropped"} == {"peer_down"}

    down.start()
    cluster.await_equal(mesh)
    await_event("history is kept again", lambda: first.cluster_status()["history_dropping_shards"] == 0, every=0.05)
    await_event("the merged states are counted", lambda: down.cluster_status()["states_merged"] > 0)
    assert [node.cluster_status()["late_writes"] for node in mesh] == [0, 0, 0]


@pytest.mark.parametrize("policy", ["noeviction", "allkeys-lru"])
def test_expired_keys_go_before_a_write_is_refused_or_a_key_evicted(make_mesh, policy):
    a, b = mesh = make_mesh([1, 1], maxmemory="8mb", maxmemory_policy=policy)
    run_all(a, [("SET", f"live:{i}", "v") for i in range(100)])
    mesh.await_converged()
    b.crash()
    for turn in range(24):
        run_all(a, [("SET", f"brief:{turn}:{i}", "v" * 10000, "PX", 1) for i in range(50)])
        time.sleep(0.08)  # the keys that expired within the last 500 ms must fit
    assert a.redis.info("stats")["evicted_keys"] == 0
    assert len(a.redis.keys("live:*")) == 100


def test_a_lost_increment_is_reported(make_mesh):
    """A flush drops the record of a counter at once, before its owner has noticed that it is cut off."""
    a, b = mesh = make_mesh([1, 1], relayed=True)

    def loses_an_increment():
        b.redis.incrby("n", 40)
        mesh.await_converged()
        mesh.partition([a], [b])
        a.await_peers(0)
        b.redis.incr("n")
        a.redis.flushall()
        time.sleep(2.1)  # a younger increment counts as an ordinary race
        mesh.heal()
        return not mesh.await_converged()  # else B had noticed the cut, and begun a new part
    await_event("an increment is lost", loses_an_increment)
    node = await_event("health reports it", lambda: [n for n in mesh if "late_writes" in conditions(n)], every=0.05)[0]
    assert "increment-lost" in str(node.redis.execute_command("CRDT.CONFLICTS"))
    assert "were lost or merged out of order" in node.ctl("cluster", "status")


def test_the_counters_of_a_node_that_has_left_are_freed(make_mesh):
    a, b = make_mesh([2, 1])
    empty = dataset(a)
    keys = [f"{{rate}}:{'u' * 100}:{i}" for i in range(5000)]
    run_all(b, [("INCR", key) for key in keys])
    b.ctl("cluster", "leave")
    await_event("the counters are counted", lambda: dataset(a) - empty > 2 * MIB // 3)
    assert a.redis.delete(*keys) == len(keys)
    await_event("their records are freed", lambda: dataset(a) - empty < MIB // 3, every=0.05)


def test_a_write_that_changes_nothing_does_not_abort_watch(make_mesh):
    a, _ = make_mesh([1, 1])
    run_all(a, [("SETBIT", "{k}s", 9, 1), ("HSET", "{k}h", "f", "v"), ("ZADD", "{k}z", 1, "m")])
    with a.redis.pipeline() as watcher:
        watcher.watch("{k}s", "{k}h", "{k}z")
        run_all(a, [line.split() for line in ("SETBIT {k}s 9 1", "BITFIELD {k}s SET u4 0 0", "PERSIST {k}s", "ZINCRBY {k}z 0 m",
                                              "HPERSIST {k}h FIELDS 1 f")])
        watcher.multi()
        watcher.get("{k}other")
        assert watcher.execute() == [None]
