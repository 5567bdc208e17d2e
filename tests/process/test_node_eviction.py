"""At node-memory, eviction chooses among the keys of all shards, and their pages move to the shard that grows."""
import pytest
import redis

from harness import await_event, long_or_short
from support.memory import MIB, memory, set_node_memory
from support.strong import serving_primary

PAGES, JOBS, BATCH = 12000, 8000, 50
VALUE = "v" * 3900
SETTINGS = {"appendonly": "no", "save": "", "node_memory": "512mb"}


def write(client, names, **options):
    """A batch is repeated if it is refused, as it may be while the machine holds up the shards that must give way."""
    def is_stored(batch):
        pipe = client.pipeline(transaction=False)
        for name in batch:
            pipe.set(name, VALUE, **options)
        return not any(isinstance(reply, redis.ResponseError) for reply in pipe.execute(raise_on_error=False))
    for first in range(0, len(names), BATCH):
        await_event("the node makes room", lambda: is_stored(names[first:first + BATCH]))


def fill_cache(client):
    write(client, [f"page:{i}" for i in range(PAGES)], ex=86400)
    await_event("the pages are cold", lambda: client.object("idletime", f"page:{PAGES - 1}") >= 2, every=0.1)


def limit_to_usage(node, policy, less=0):
    client = node.client()
    client.config_set("maxmemory-policy", policy)
    set_node_memory(node, client, memory(node)["used"] * 100 // 90 - less)


def fits(client):
    """As in Redis, no key is evicted for gaps between blocks. So the 90 % line applies without them, and they may add 4 % (ADR 162)."""
    info = client.info("memory")
    used, limit = info["node_memory_used"], info["node_memory"]
    return used - info["allocator_frag_bytes"] <= limit * 0.90 and used < limit * 0.94


def add_jobs(client):
    names = [f"{{queue}}job:{i}" for i in range(JOBS)]
    write(client, names)
    return names


def count(client, names):
    return sum(client.exists(*names[first:first + 500]) for first in range(0, len(names), 500))


@pytest.mark.parametrize("policy, activedefrag", [("allkeys-lru", "yes"), ("volatile-random", "no"),
                                                  *long_or_short([("volatile-lru", "yes"), ("volatile-ttl", "yes")], [])])
def test_a_queue_displaces_the_cold_keys_of_other_shards(make_cluster, policy, activedefrag):
    node = make_cluster(shards=3, activedefrag=activedefrag, **SETTINGS)
    client = node.client()
    fill_cache(client)
    limit_to_usage(node, policy)
    assert count(client, add_jobs(client)) > JOBS * 0.95
    assert PAGES * 0.8 < client.dbsize() < PAGES + JOBS


def test_a_lower_limit_evicts_the_cold_keys_of_other_shards(make_cluster):
    node = make_cluster(shards=4, **SETTINGS)
    client = node.client()
    fill_cache(client)
    jobs = add_jobs(client)
    await_event("the jobs are measured", lambda: memory(node)["arenas"] > (PAGES + JOBS) * 4096)
    limit_to_usage(node, "allkeys-lru", less=40 * MIB)
    await_event("the node fits", lambda: fits(client), every=0.05)
    assert count(client, jobs) > JOBS * 0.95


def test_a_member_evicts_the_cold_keys_of_other_shards(make_mesh):
    mesh = make_mesh([3, 3], writers="primary", peer_backlog_size="6mb", node_memory="512mb")
    primary = serving_primary(mesh)
    (replica,) = (node for node in mesh if node is not primary)
    fill_cache(primary.redis)
    limit_to_usage(primary, "allkeys-lru")
    jobs = add_jobs(primary.redis)
    assert primary.redis.wait(1, 50000) == 1
    assert count(replica.redis, jobs) > JOBS * 0.95 and primary.redis.info("stats")["evicted_keys"] > 0
