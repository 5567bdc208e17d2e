"""Clusters whose partitions are spread over several primaries."""
import contextlib

import redis
import redis.cluster

from harness import await_event


def await_at_rest(nodes):
    def is_at_rest(status):
        return status["members"] == len(nodes) and not any(
            status[f"{kind}_partitions"] for kind in ("incoming", "outgoing", "under_replicated"))
    await_event("no partition moves", lambda: all(is_at_rest(node.cluster_status()) for node in nodes), every=0.05)


def connect(node):
    return contextlib.closing(redis.cluster.RedisCluster("127.0.0.1", node.port, socket_timeout=60))


def stored_keys(node):
    return sum(node.slot("worker", shard)["keys"] for shard in range(node.shards))
