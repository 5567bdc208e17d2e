"""Defragmentation on a running node."""
import itertools

import pytest
from harness import await_event, long_or_short

MIB = 1 << 20
SLOW = {"activedefrag": "no", "active_defrag_cycle_max": 1, "active_defrag_ignore_bytes": 1}

# How to add and remove element i with the text v.
TYPES = {
    "string": (lambda i, v: ("SET", i, v, "EX", 100000), lambda i, v: ("DEL", i)),
    "hash": (lambda i, v: ("HSET", "hash", i, v), lambda i, v: ("HDEL", "hash", i)),
    "set": (lambda i, v: ("SADD", "set", v), lambda i, v: ("SREM", "set", v)),
    "zset": (lambda i, v: ("ZADD", "zset", i, v), lambda i, v: ("ZREM", "zset", v)),
    "list": (lambda i, v: ("RPUSH", f"list{i % 10}", v), lambda i, v: ("LPOP", f"list{i % 10}")),
    "stream": (lambda i, v: ("XADD", f"stream{i % 10}", "*", "f", v), lambda i, v: ("DEL", f"stream{i % 10}")),
}


def run_all(client, commands):
    commands = iter(commands)
    while batch := list(itertools.islice(commands, 100)):
        pipe = client.pipeline(transaction=False)
        for command in batch:
            pipe.execute_command(*command)
        pipe.execute()


def text(i, size):
    return str(i).ljust(size, ".")


def fragment(client, count, size, types=tuple(TYPES)):
    """Adds `count` elements of each type, then removes nine in ten."""
    run_all(client, (TYPES[t][0](i, text(i, size)) for i in range(count) for t in types))
    run_all(client, (TYPES[t][1](i, text(i, size)) for i in range(count) if i % 10 for t in types))


def digest(client):
    return client.execute_command("DEBUG", "DIGEST")


def hits(client):
    return client.info("stats")["active_defrag_hits"]


def await_pass(client):
    def is_over():
        info = client.info()
        return info["active_defrag_hits"] > 0 and info["active_defrag_running"] == 0
    await_event("defragmentation has run", is_over)


@pytest.mark.parametrize("command", ["CONFIG SET activedefrag yes", "MEMORY PURGE"])
def test_memory_returns_to_the_kernel(make_cluster, command):
    cluster = make_cluster(shards=1, activedefrag="no", enable_debug_command="yes")
    client = cluster.client()
    fragment(client, 3000, 3900)
    before = digest(client)

    def excess():  # over 1.25 times the data, the reserve and one chunk for each size in use
        return cluster.status()["memory"]["arenas"] - 1.25 * client.info()["used_memory_dataset"] - 4 * MIB
    await_event("the arena is fragmented", lambda: excess() > 20 * MIB)
    assert hits(client) == 0
    client.execute_command(*command.split())
    await_pass(client)
    await_event("the memory is returned", lambda: excess() <= 0)
    assert digest(client) == before
    assert client.info()["active_defrag_key_hits"] > 0
    client.config_set("activedefrag", "no")
    client.config_resetstat()
    assert hits(client) == 0


def test_freed_memory_holds_larger_values(make_cluster):
    client = make_cluster(node_memory="96mb").client()
    fragment(client, 28000, 1900, ["string"])
    run_all(client, (("SET", f"new{i}", text(i, 5000)) for i in range(9000)))
    assert client.dbsize() == 2800 + 9000


@pytest.mark.parametrize("policy", long_or_short(["allkeys-random", "allkeys-lru"], ["allkeys-lru"]))
def test_full_cache_accepts_values_of_changing_sizes(make_cluster, policy):
    client = make_cluster(node_memory="96mb", maxmemory_policy=policy, active_defrag_cycle_max=1).client()
    for size in (3000, 6600, 20000):
        run_all(client, (("SET", f"{size}:{i}", text(i, size)) for i in range(80 * MIB // size)))
    info = client.info()
    assert info["evicted_keys"] > 0 and info["used_memory_dataset"] > 48 * MIB


@pytest.mark.real_time("races")
def test_kills_direct_reads_and_checkpoints_during_a_pass(make_cluster):
    cluster = make_cluster(shards=1, appendonly="yes", enable_debug_command="yes", **SLOW)
    client = cluster.client()
    fragment(client, 5000, 500)
    before = digest(client)
    keys = itertools.cycle(range(0, 5000, 10))

    def read_until_blocks_move():
        seen = hits(client)

        def has_moved_or_ended():
            for i in itertools.islice(keys, 20):
                assert client.get(i) == text(i, 500)
            info = client.info()
            return info["active_defrag_hits"] > seen or (seen > 0 and info["active_defrag_running"] == 0)
        await_event("blocks move", has_moved_or_ended)

    for _ in range(4):
        client.memory_purge()
        read_until_blocks_move()
        cluster.await_successor(cluster.kill("worker", 0)[0])
        assert digest(client) == before
    client.memory_purge()
    client.save()
    read_until_blocks_move()
    await_pass(client)
    assert client.info("bulkhead")["direct_reads"] > 0
    assert cluster.stop() == 0
    cluster.start_again()
    assert digest(cluster.client()) == before


def test_moves_do_not_abort_a_watcher(make_cluster):
    client = make_cluster(activedefrag="no").client()
    fragment(client, 2000, 1000, ["string"])
    with client.pipeline() as watcher:
        watcher.watch(*range(0, 2000, 10))
        client.memory_purge()
        await_pass(client)
        watcher.multi()
        assert watcher.get(0).execute() == [text(0, 1000)]


def test_replication_continues_after_a_pass(make_mesh):
    a, b = mesh = make_mesh([1, 2])
    fragment(a.redis, 1000, 500)
    mesh.await_converged()
    a.redis.memory_purge()
    await_pass(a.redis)
    run_all(b.redis, (remove(i, text(i, 500)) for i in range(0, 1000, 10) for _, remove in TYPES.values()))
    mesh.await_converged()
    assert a.redis.dbsize() == 0
