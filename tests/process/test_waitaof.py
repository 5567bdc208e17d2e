"""WAITAOF starts the syncs that it waits for. Redisson sends it behind each lock."""
import statistics
import time

import pytest

import harness
from slow_link import SlowRelay
from support.failover import primary_of

SYNC_S, ROUND_TRIP_S, OTHER_S = 0.06, 0.1, 0.015  # on the virtual clock


class Link(SlowRelay):
    round_trip, loss = ROUND_TRIP_S, 0


def slow_disk(directory):
    return {"LD_PRELOAD": str(harness.TOOLS / "disk_trace.so"), "BULKHEAD_DISK_TRACE": str(directory / "trace"),
            "BULKHEAD_SYNC_MS": str(int(SYNC_S * 1000))}


def lock_seconds(client, number, replicas):
    pipe = client.pipeline(transaction=False)
    pipe.eval("redis.call('hincrby', KEYS[1], 'owner', 1) redis.call('pexpire', KEYS[1], 30000)", 1, f"lock:{number}")
    begin = time.monotonic()
    assert pipe.execute_command("WAITAOF", 1, replicas, 60000).execute()[1] == [1, replicas]
    return time.monotonic() - begin


@pytest.mark.parametrize("policy", ["everysec", "no"])
def test_a_node_takes_one_sync(make_cluster, tmp_path, policy):
    client = make_cluster(shards=3, appendonly="yes", appendfsync=policy, environment=slow_disk(tmp_path)).client()
    seconds = statistics.median(lock_seconds(client, i, 0) for i in range(9))
    assert seconds >= SYNC_S and (seconds < SYNC_S + OTHER_S or not harness.IS_SIMULATED)


@pytest.mark.parametrize("policy", ["everysec", "no"])
def test_a_cluster_takes_one_sync_and_one_round_trip(make_mesh, tmp_path, policy):
    mesh = make_mesh([2, 2, 1], start=False, relayed=True, relay=Link, writers="primary", appendfsync=policy)
    for node in mesh:
        node.environment = slow_disk(tmp_path)
    mesh.start()
    client = primary_of(mesh).client()
    for pause in 0, 3:  # after a pause the replicas have returned to periodic syncs
        seconds = statistics.median(time.sleep(pause) or lock_seconds(client, i, 2) for i in range(9))
        assert seconds >= SYNC_S + ROUND_TRIP_S and (seconds < SYNC_S + ROUND_TRIP_S + OTHER_S or not harness.IS_SIMULATED)
