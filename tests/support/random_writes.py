"""Random writes of all types to the members of a cluster."""
import contextlib
import random
import threading
import time

import redis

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
