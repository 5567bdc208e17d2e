"""A configuration that is older or newer than the last failover neither erases writes nor makes a second master."""
import pytest
import redis

import harness
from harness import await_event


def line_for(master):
    return f"replicaof 127.0.0.1 {master.port}\n"


def call(node, *words):
    return node.client().execute_command(*words)


def role(node):
    return node.client().info("replication")["role"]


def await_link(node):
    client = node.client()
    await_event("the link is up", lambda: client.info("replication").get("master_link_status") == "up", every=0.02)


def follow(node, master):
    call(node, "REPLICAOF", "127.0.0.1", master.port)
    await_link(node)


def kill(node):
    node.remember_pids()
    node.process.kill()
    node.process.wait()
    await_event("all processes have ended", lambda: not any(map(harness.is_alive, node.known_pids)))


@pytest.fixture
def pair(make_cluster):
    """Returns a master with old data, and its former replica, which has been promoted and has newer data."""
    first = make_cluster(shards=1, config="appendonly yes\n")
    first.client().set("price", 10)
    second = make_cluster(shards=1, config="appendonly yes\n" + line_for(first))
    await_link(second)
    assert call(second, "REPLICAOF", "NO", "ONE") and second.client().set("price", 11)
    yield first, second
    assert first.stop() == second.stop() == 0


@pytest.mark.parametrize("event", ["reload", "upgrade"])
def test_a_template_changes_no_role(pair, event):
    first, second = pair
    follow(first, second)
    await_event("the replica is noted", lambda: "left" not in (second.directory / "bulkhead.replica").read_text(), every=0.02)
    for node in second, first:
        node.client().config_rewrite()
        (node.directory / "bulkhead.conf").write_text(node.config + "slowlog-max-len 256\n")
        node.ctl(event)
        assert node.client().config_get("slowlog-max-len") == {"slowlog-max-len": "256"}
    assert (role(first), role(second), second.client().incr("price")) == ("slave", "master", 12)


def test_a_returning_master_erases_nothing_after_a_rewrite(pair):
    _, second = pair
    second.client().config_rewrite()
    (second.directory / "bulkhead.conf").write_text(second.config)
    second.ctl("reload")
    assert role(second) == "master" and second.stop() == 0
    second.start_again()
    assert second.client().incr("price") == 12


@pytest.mark.parametrize("end", [harness.Cluster.stop, kill])
def test_a_start_follows_a_former_master_that_has_caught_up(pair, end):
    first, second = pair
    follow(first, second)
    await_event("the replica is noted", lambda: "left" not in (second.directory / "bulkhead.replica").read_text(), every=0.02)
    end(second)
    assert call(first, "REPLICAOF", "NO", "ONE") and first.client().incr("price") == 12
    second.start_again()
    await_link(second)
    assert second.client().get("price") == "12"


def test_a_start_waits_if_another_replica_may_have_taken_over(pair, make_cluster):
    first, second = pair
    third = make_cluster(shards=1)
    follow(third, second)
    assert second.stop() == third.stop() == 0
    second.start_again()
    for _ in range(2):
        assert "run REPLICAOF NO ONE to keep the data" in second.ctl("health", check=False).stdout
        with pytest.raises(redis.ReadOnlyError):
            second.client().incr("price")
        second.ctl("upgrade")
    assert first.client().info("stats")["sync_full"] == 1
    assert call(second, "REPLICAOF", "NO", "ONE") and second.client().incr("price") == 12


def test_a_replica_without_its_master_passes_on_no_old_data(pair):
    first, second = pair
    call(first, "REPLICAOF", "127.0.0.1", harness.free_port())
    call(second, "REPLICAOF", "127.0.0.1", first.port)
    await_event("the sync is refused", lambda: "no link to its own master" in first.log(), every=0.02)
    assert second.client().get("price") == "11"
