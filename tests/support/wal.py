"""Nodes with a WAL, and its files."""
import contextlib
import threading

import redis

MODES = ["always", "everysec", "no"]
LIBRARY = "#!lua name=lib\nredis.register_function('seven', function() return 7 end)"


def logged(mode="everysec", **settings):
    return {"appendonly": "yes", "appendfsync": mode, "core_dump": "no", **settings}


def segments(cluster, shard):
    return sorted((cluster.directory / f"wal/shard-{shard}").glob("*.log"))


def newest_with_frames(cluster, shard):
    return [p for p in segments(cluster, shard) if p.stat().st_size > 4096][-1]


def digest(cluster):
    return cluster.client().execute_command("DEBUG", "DIGEST")


def fill(cluster):
    """Keys of all types, on all shards. Their digest."""
    client = cluster.client()
    pipe = client.pipeline(transaction=False)
    for i in range(200):
        pipe.set(f"s{i}", "v" * i)
        pipe.rpush(f"l{i % 20}", i, "x" * i)
        pipe.hset(f"h{i % 20}", f"f{i}", i)
        pipe.zadd(f"z{i % 20}", {f"m{i}": i})
        pipe.sadd(f"t{i % 20}", i)
        pipe.xadd(f"x{i % 20}", {"n": i}, id=f"{i + 1}-1")
    pipe.execute()
    client.set("big", b"b" * (20 << 20))
    client.delete("s7", "s8")
    client.expire("s9", 100000)
    client.mset({f"m{i}": i for i in range(50)})
    client.rename("m0", "r0")
    return digest(cluster)


class Counter(threading.Thread):
    """INCRs one key until the connection breaks; sets some others, all at once, to its count; and may wait for the
    disk after each round."""

    def __init__(self, cluster, name, copies=(), waits=False):
        super().__init__()
        self.client, self.name_of_key = cluster.client(), name
        self.copies, self.waits = copies, waits
        self.answered = self.safe = 0
        self.start()

    def run(self):
        with contextlib.suppress(redis.ConnectionError):
            while True:
                self.answered = self.client.incr(self.name_of_key)
                if self.copies:
                    self.client.mset(dict.fromkeys(self.copies, self.answered))
                if self.waits and self.client.execute_command("WAITAOF", 1, 0, 0) == [1, 0]:
                    self.safe = self.answered


def takes_writes(client, key):
    try:
        return client.set(key, 1)
    except redis.ResponseError as error:
        assert "MISCONF" in str(error)
        return False


def checkpoints(cluster, shard):
    return sorted((cluster.directory / f"wal/shard-{shard}").glob("*.checkpoint"))
