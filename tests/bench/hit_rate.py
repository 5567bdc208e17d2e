"""Hit rate of a look-aside cache under a Zipf load, for scripts/bench.

All servers get the same requests in lockstep and at a fixed rate, because LRU ages are whole seconds. Each one's
maxmemory is adjusted during the warm-up until it holds CAPACITY keys.
"""
import itertools
import random
import time

import redis

KEYS, CAPACITY, EXPONENT = 200000, 20000, 0.99
BATCH, BATCHES_PER_SECOND = 100, 100
WARMUP_BATCHES, BATCHES = 1500, 2000
VALUE = random.Random(0).randbytes(200)  # it does not compress


def store(client, keys):
    pipe = client.pipeline(transaction=False)
    for key in keys:
        pipe.set(key, VALUE)
    pipe.execute()


def request(client, keys):
    """Reads the keys and stores the missing ones. Returns the number of hits."""
    pipe = client.pipeline(transaction=False)
    for key in keys:
        pipe.get(key)
    missing = [key for key, value in zip(keys, pipe.execute()) if value is None]
    store(client, missing)
    return len(keys) - len(missing)


def adjust_limit(client):
    info = client.info("memory")
    limit = info["maxmemory"] or info["used_memory"] - info["mem_not_counted_for_evict"]
    client.config_set("maxmemory", limit + (CAPACITY - client.dbsize()) * len(VALUE))


def measure(ports, policy):
    """Returns the hit rate and the final number of keys of each of the empty servers."""
    rng = random.Random(1)
    names = [b"key:%06d" % i for i in range(KEYS)]
    weights = list(itertools.accumulate((i + 1) ** -EXPONENT for i in range(KEYS)))
    clients = [redis.Redis("127.0.0.1", port) for port in ports]
    for client in clients:
        client.config_set("maxmemory", 0)
        client.config_set("maxmemory-policy", policy)
        for first in range(KEYS - CAPACITY, KEYS, BATCH):
            store(client, names[first:first + BATCH])
    hits = [0] * len(clients)
    begin = time.monotonic()
    for batch in range(WARMUP_BATCHES + BATCHES):
        time.sleep(max(0, begin + batch / BATCHES_PER_SECOND - time.monotonic()))
        keys = rng.choices(names, cum_weights=weights, k=BATCH)
        for i, client in enumerate(clients):
            if batch < WARMUP_BATCHES and batch % BATCHES_PER_SECOND == 0:
                adjust_limit(client)
            found = request(client, keys)
            if batch >= WARMUP_BATCHES:
                hits[i] += found
    return [(found / (BATCHES * BATCH), client.dbsize()) for found, client in zip(hits, clients)]
