"""Real nodes converge after partitions, crashes, lost disks and long outages."""
import collections
import contextlib
import random
import threading
import time

import pytest
import redis

import cluster
import harness
from harness import await_event

FAR_MS = 4_000_000_000_000
# A command is a template; {k} and {j} are key numbers, {m} an element, {n} a number.
WRITES = """
SET string:{k} {m} | APPEND string:{k} {m} | SETRANGE string:{k} {n} {m} | MSET string:{k} {m} string:{j} {n}
SET string:{k} {m} PXAT {far} | SET brief:{k} {m} PX 1{n} | INCRBYFLOAT float:{k} 0.{n} | SETBIT bitmap:{k} {n} 1
SETBIT bitmap:{k} {n} 0 | PFADD hll:{k} {m}{n} | PFMERGE hll:{k} hll:{j}
HSET hash:{k} {m} {n} | HDEL hash:{k} {m} | HINCRBY hash:{k} {m} {n} | HPEXPIREAT hash:{k} {far} FIELDS 1 {m}
SADD set:{k} {m} {n} | SREM set:{k} {m} | SPOP set:{k} | SMOVE set:{k} set:{j} {m} | SUNIONSTORE set:{k} set:{k} set:{j}
ZADD zset:{k} {n} {m} | ZINCRBY zset:{k} {n} {m} | ZPOPMIN zset:{k} | GEOADD geo:{k} {n} {k} {m}
LPUSH list:{k} {m} | RPUSH list:{k} {m} {n} | LPOP list:{k} | LSET list:{k} 0 {m} | LINSERT list:{k} AFTER {m} {n}
LTRIM list:{k} 0 {n} | LMOVE list:{k} list:{j} LEFT RIGHT
XADD stream:{k} * {m} {n} | XTRIM stream:{k} MAXLEN {n} | XGROUP CREATE stream:{k} g 0 MKSTREAM
XREADGROUP GROUP g {m} COUNT 1 STREAMS stream:{k} >
DEL {type}:{k} | PEXPIREAT {type}:{k} {far} | PERSIST {type}:{k} | RENAME {type}:{k} {type}:{j}
COPY {type}:{k} any:{j} REPLACE | COPY {type}:{k} any:{j} DB 3 REPLACE
""".strip().replace("\n", "|").split("|")
TYPES = ["string", "hash", "set", "zset", "list", "stream"]
EXPECTED_ERRORS = ("no such key", "BUSYGROUP", "NOGROUP")


class Writer(threading.Thread):
    """Random writes of all types to one node, between increments of counters that nothing else touches."""

    def __init__(self, node, seed):
        super().__init__(daemon=True)
        self.client = node.client()
        self.client.response_callbacks.clear()
        self.random = random.Random(seed)
        self.acknowledged = self.in_doubt = 0
        self.lock = threading.Lock()
        self.is_stopping = False
        self.failure = None

    def random_write(self):
        pick = self.random.randrange
        return self.random.choice(WRITES).format(k=pick(6), j=pick(6), m=f"m{pick(8)}", n=pick(60), far=FAR_MS + pick(99),
                                                 type=self.random.choice(TYPES)).split()

    def write_batch(self):
        pipe = self.client.pipeline(transaction=self.random.random() < 0.2)
        for _ in range(10):
            pipe.execute_command(*self.random_write())
        pipe.incr("sum:string").hincrby("sum:hash", "n", 1).zincrby("sum:zset", 1, "n")
        pipe.eval("return redis.call('INCR', KEYS[1])", 1, "sum:script")
        for reply in pipe.execute(raise_on_error=False):
            if isinstance(reply, Exception) and not any(text in str(reply) for text in EXPECTED_ERRORS):
                raise reply

    def run(self):
        while not self.is_stopping and not self.failure:
            with self.lock:
                try:
                    self.write_batch()
                    self.acknowledged += 1
                except redis.ConnectionError:
                    self.in_doubt += 1
                except redis.RedisError as error:
                    self.failure = error
            time.sleep(0.01)


class Workload:
    def __init__(self, mesh):
        seed = harness.environment_seed()
        self.mesh = mesh
        self.writers = {node: Writer(node, seed + node.node_id) for node in mesh}
        self.idle = set()

    def __enter__(self):
        for writer in self.writers.values():
            writer.start()
        return self

    def __exit__(self, *_):
        for writer in self.writers.values():
            writer.is_stopping = True
            writer.join()

    def await_progress(self, batches=harness.long_or_short(200, 10)):
        goals = {w: w.acknowledged + batches for node, w in self.writers.items() if node not in self.idle}
        await_event("the writers make progress", lambda: all(w.failure or w.acknowledged >= n for w, n in goals.items()))
        assert not [w.failure for w in goals if w.failure]

    @contextlib.contextmanager
    def paused(self, node):
        """No request to the node is in flight, so a crash leaves no increment in doubt."""
        with self.writers[node].lock:
            self.idle.add(node)
            yield
            self.idle.remove(node)

    def check(self, in_doubt_max=0):
        writers = self.writers.values()
        assert not [w.failure for w in writers if w.failure]
        in_doubt = sum(w.in_doubt for w in writers)
        assert in_doubt <= in_doubt_max
        data = self.mesh.await_converged()
        assert {item.type for item in data.values()} == set(TYPES)
        acknowledged = sum(w.acknowledged for w in writers)
        sums = [data[0, b"sum:string"].value, data[0, b"sum:script"].value, data[0, b"sum:hash"].value[b"n"][0],
                data[0, b"sum:zset"].value[1]]
        assert all(acknowledged <= int(n) <= acknowledged + in_doubt for n in sums), f"sums {sums}, not {acknowledged}"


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
