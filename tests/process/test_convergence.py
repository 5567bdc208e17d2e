"""Real nodes converge after partitions, crashes, lost disks and long outages."""
import collections
import time

import pytest

import cluster
import harness
from harness import await_event
from support.random_writes import Workload


@pytest.mark.real_time("races")
@pytest.mark.parametrize("shards", harness.long_or_short([[1, 2, 4], [1, 2, 3, 1, 2]], [[1, 2, 4]]),
                         ids=lambda shards: f"{len(shards)} nodes")
def test_partitions_and_kills_of_every_role(make_mesh, shards):
    mesh = make_mesh(shards, relayed=True)
    rng = harness.seeded()
    roles = ["gossip", "worker", "proxy", "supervisor"] * harness.long_or_short(5, 1)
    with Workload(mesh) as load:
        for role in roles:
            order, split = rng.sample(mesh, len(mesh)), rng.randrange(1, len(mesh))
            mesh.partition(order[:split], order[split:], mode=rng.choice(["cut", "silent"]))
            for victim in order[0], order[-1]:  # one during the partition, one while it heals
                load.await_progress()
                if role == "supervisor":
                    with load.paused(victim):
                        victim.process.kill()
                        victim.process.wait()
                        victim.start()
                else:
                    victim.await_successor(victim.kill(role, rng.randrange(victim.shards) if role == "worker" else 0)[0])
                mesh.heal()
        load.await_progress()
    load.check(in_doubt_max=4 * roles.count("proxy"))
    conflicts = sum((collections.Counter(node.cluster_status()["conflicts"]) for node in mesh), collections.Counter())
    assert conflicts, "no writes were concurrent"


@pytest.mark.real_time("races")
def test_killed_node_sends_its_unreplicated_writes_after_recovery(make_mesh):
    a, b, c = mesh = make_mesh([2, 1, 3], relayed=True)
    with Workload(mesh) as load:
        load.await_progress()
        mesh.partition([a], [b, c])
        load.await_progress()
        with load.paused(a):
            assert a.redis.execute_command("WAITAOF", 1, 0, 0) == [1, 0]
            a.crash()
            a.start()
        load.await_progress()
        mesh.heal()
        load.await_progress()
    load.check()


def test_lost_disk_is_refilled_including_the_nodes_own_increments(make_mesh):
    a, _, _ = mesh = make_mesh([2, 1, 3], appendfsync="always")
    with Workload(mesh) as load:
        load.await_progress()
        with load.paused(a):
            assert a.redis.wait(1, 0) >= 1
            a.crash()
            a.lose_disk()
            load.await_progress()
            a.start()
        load.await_progress()
    load.check()


def test_resharding_a_member(make_mesh):
    a, b, _ = mesh = make_mesh([2, 3, 1])
    with Workload(mesh) as load:
        for node, shards in (a, 3), (b, 1):
            load.await_progress()
            with load.paused(node):
                assert node.stop() == 0
                node.shards = shards
                load.await_progress()
                node.start()
        load.await_progress()
    load.check()


def test_outage_beyond_the_backlog_is_repaired_and_deleted_keys_stay_deleted(make_mesh):
    a, b, c = mesh = make_mesh([1, 2, 3], relayed=True, peer_backlog_size="256kb")
    doomed = [f"doomed:{i}" for i in range(100)]
    c.redis.mset(dict.fromkeys(doomed, 1))
    mesh.await_converged()
    mesh.partition([a, b], [c])
    c.await_peers(0)
    with Workload(mesh) as load:
        assert a.redis.delete(*doomed) == 100
        for i in range(300):
            a.redis.set(f"filler:{i}", "x" * 4000)
        load.await_progress()
        before = c.redis.info("replication")["states_merged"]
        mesh.heal()
        load.await_progress()
    load.check()
    assert c.redis.info("replication")["states_merged"] > before
    assert c.redis.exists(*doomed) == 0 and len(c.redis.keys("filler:*")) == 300


def test_the_backlog_is_kept_only_while_a_peer_needs_it(make_mesh):
    def backlog_mib(node):
        return node.redis.info("memory")["mem_replication_backlog"] >> 20

    a, b = mesh = make_mesh([1, 1], relayed=True, peer_backlog_size="8mb")
    mesh.partition([a], [b])
    a.await_peers(0)
    for _ in range(60):
        a.redis.set("key", "x" * 100000)
    time.sleep(21)  # two periods
    assert backlog_mib(a) == 5
    mesh.heal()
    mesh.await_converged()
    await_event("both have freed it", lambda: max(map(backlog_mib, mesh)) <= 1, every=1)
    for i in range(60):  # over the freed pages
        a.redis.set("key", f"{i:100000}")
    mesh.await_converged()
    assert b.redis.info("replication")["states_merged"] == 0


def test_writes_travel_through_a_third_node(make_mesh):
    a, b, c = mesh = make_mesh([1, 2, 1], relayed=True)
    mesh.partition([a, b], [b, c])
    a.redis.incrby("n", 1)
    c.redis.incrby("n", 10)
    assert cluster.await_equal(mesh)[0, b"n"].value == b"11"


def test_checker_catches_planted_divergence(make_mesh):
    a, b = mesh = make_mesh([1, 2], relayed=True)
    with Workload(mesh) as load:
        load.await_progress(20)
    load.check()
    a.redis.hincrby("sum:hash", "n", 1)
    with pytest.raises(AssertionError, match="sums"):
        load.check()

    plants = [("SET {} a", "SET {} b"), ("SET {} a", "DEL {}"), ("SET {} a", "EXPIRE {} 999"),
              ("PFADD {} a", "PFADD {} b"), ("SADD {} a", "SADD {} b"), ("ZADD {} 1 a", "ZADD {} 2 a"),
              ("HSET {} f 1", "HSET {} f 2"), ("HSET {} f 1", "HEXPIRE {} 999 FIELDS 1 f"),
              ("RPUSH {} a b", "RPOPLPUSH {0} {0}"), ("XADD {} * f 1", "XTRIM {} MAXLEN 0"),
              ("XADD {} * f 1", "XGROUP CREATE {} g 0")]
    for i, (common, _) in enumerate(plants):
        a.redis.execute_command(*common.format(i).split())
    await_event("brief keys expire", lambda: not a.redis.keys("brief:*"))
    mesh.await_converged()
    mesh.partition()
    for i, (_, divergent) in enumerate(plants):
        b.redis.execute_command(*divergent.format(i).split())
    b.client(db=9).set("elsewhere", 1)
    with pytest.raises(AssertionError, match=f"^{len(plants) + 1} keys differ"):
        cluster.await_equal(mesh, seconds=0)
