"""The health conditions of a cluster's members, with the exit status that each gives."""
import os

import pytest

from harness import await_event
from slow_link import SlowRelay
from support.failover import fail_over, primary_of


def await_condition(node, name, status):
    def shows():
        texts = [c["text"] for c in node.status()["conditions"] if c["condition"] == name]
        health = node.ctl("health", check=False)
        return texts and texts[0] in health.stdout and health.returncode == status
    await_event(f"health shows {name}", shows, every=0.05)


def await_healthy(node):
    await_event("no condition is left", lambda: node.status()["conditions"] == [], every=0.05)


def test_a_node_without_a_quorum_has_no_primary(make_mesh):
    node, peer = make_mesh([1, 1], writers="primary", failover_quorum=2)
    await_healthy(node)
    peer.stop()
    await_condition(node, "no_primary", 1)
    peer.start()
    await_healthy(node)


def test_members_that_disagree_on_writers(make_mesh):
    node, peer = make_mesh([1, 1], writers="any")
    await_healthy(node)
    peer.redis.config_set("writers", "primary")
    await_condition(node, "writers_conflict", 0)
    peer.redis.config_set("writers", "any")
    await_healthy(node)


def test_a_node_that_has_left(make_mesh):
    node, peer = make_mesh([1, 1])
    peer.ctl("cluster", "leave")
    await_condition(peer, "not_a_member", 1)
    await_healthy(node)


@pytest.mark.parametrize("consistency", ["eventual", "causal"])
def test_a_node_that_serves_without_having_caught_up(make_mesh, consistency):
    node, peer = make_mesh([1, 1], consistency=consistency)
    peer.redis.set("key", 1)
    await_event("the write arrives", lambda: node.redis.get("key"))
    peer.stop()
    node.redis.set("unsent", 1)
    node.stop()
    node.settings["consistency_wait"] = 1
    node.start_syncing()
    await_condition(node, "behind_peers", 0)
    peer.start()
    await_healthy(node)


class ThrottledRelay(SlowRelay):
    round_trip = loss = 0


def test_a_primary_that_has_written_nothing_while_its_replica_loads(make_mesh):
    mesh = make_mesh([1, 1], relayed=True, relay=ThrottledRelay, writers="primary", failover_quorum=1)
    old = primary_of(mesh)
    (new,) = set(mesh) - {old}
    old.redis.set("large", os.urandom(4 << 20))
    mesh.await_converged()
    fail_over(old)
    old.stop()
    old.lose_disk()
    for relay in mesh.relays.values():
        relay.rate = 30000
    old.start_syncing()
    await_condition(new, "no_current_replica", 1)
    assert new.client().info("memory")["mem_cluster_links"] > 0
    for relay in mesh.relays.values():
        relay.rate = None
    await_healthy(new)
    old.stop()
    await_event("no link is left", lambda: new.client().info("memory")["mem_cluster_links"] < 10000, every=0.05)
