"""Three nodes in each mode of a cluster, and commands that work the same way in all of them."""
import contextlib

import redis
from harness import await_event
from support.strong import serving_primary

MODES = {"any": {}, "causal": {"consistency": "causal"}, "primary": {"writers": "primary"}, "strong": {"consistency": "strong"},
         "factor": {"replication_factor": 2, "writers": "any"}, "factor-primary": {"replication_factor": 2, "writers": "primary"}}
SETTINGS = {**MODES, "slots": {"writers": "primary", "cluster_enabled": "yes"}}
COLUMNS = ["primary", "strong", "any"]  # the clusters in the table of docs/use/GUARANTEES.md


def writer_of(mesh):
    """A node that takes writes to all keys, in a mode without a replication factor."""
    settings = mesh[0].settings
    return serving_primary(mesh) if settings.get("writers") == "primary" or settings.get("consistency") == "strong" else mesh[0]


def start_together(nodes):
    for node in nodes:
        node.launch()
    for node in nodes:
        node.await_state("ready")
    await_settled(nodes)


def await_settled(nodes):
    def is_settled(status):
        return ([peer["state"] for peer in status["peers"]] == ["online"] * (len(nodes) - 1) and status["cluster_id"] and
                status["catch_up_state"] == "caught_up" and status.get("vote", "voter") == "voter")

    await_event("the cluster has formed", lambda: all(is_settled(node.cluster_status()) for node in nodes), every=0.05)


def call(nodes, *words):
    """The reply of the first node that takes the command. It may run twice."""
    def attempt():
        for node in nodes:
            with contextlib.suppress(redis.RedisError):
                return [node.redis.execute_command(*words)]
        return None

    return await_event(f"a node takes {words[:2]}", attempt, every=0.05)[0]


def write(nodes, data):
    for key, value in data.items():
        call(nodes, "SET", key, value)


def read(nodes, keys):
    return {key: call(nodes, "GET", key) for key in keys}


def await_copies(nodes, keys):
    """Waits until the nodes together hold as many copies of so many keys as their mode says."""
    def count(node):
        return sum(node.shard_info(shard)["keys"] for shard in range(node.shards))

    copies = nodes[0].settings.get("replication_factor", len(nodes))
    await_event(f"{copies} copies of {keys} keys", lambda: sum(map(count, nodes)) == copies * keys, every=0.05)
