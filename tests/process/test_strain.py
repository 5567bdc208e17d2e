"""A member with a narrow link, a full disk, a wrong clock or too little CPU: the others serve, and status says why."""
import os
import signal

import pytest

import harness
from harness import TOOLS, await_event, long_or_short
from slow_link import SlowRelay
from support.disks import FULL, GOOD
from support.failover import primary_of
from support.strong import serving_primary
from support.wall_clock import HOUR, Clock


def write(node, megabytes, keys=2000):
    client = node.client()
    for batch in range(megabytes * 4):
        assert client.mset({f"k{(250 * batch + i) % keys}": f"{batch:1000}" for i in range(250)})


def await_field(node, peer, field, text):
    await_event(f"node {node.node_id} says {text}", lambda: text in node.peer(peer.node_id).get(field, ""), every=0.05)


def await_health(node, text):
    await_event(f"the health of node {node.node_id} says {text}", lambda: text in node._admin("health")[1], every=0.1)


@pytest.mark.real_time("network")
def test_a_link_that_is_too_narrow(make_mesh):
    """tests/sim/test_primary.c shows that a primary keeps its lease meanwhile."""
    a, b = mesh = make_mesh([1, 1], relayed=True, relay=SlowRelay, node_memory="128mb")
    for relay in mesh.relays.values():
        relay.rate = 50_000
    write(a, 3)
    await_field(a, b, "lag_cause", "kB/s and the writes need more")
    await_event("the text has it too", lambda: "lag: node 2 receives only about" in a.ctl("cluster", "status"), every=0.05)
    await_event("the receiver knows", lambda: b.peer(1)["behind_ms"] > 1000, every=0.05)
    if long_or_short(True, False):
        await_health(a, "kB/s and the writes need more")
        await_health(b, "this node lags behind it")
    for relay in mesh.relays.values():
        relay.rate, relay.loss = None, 0
    assert a.redis.wait(1, 50000) == 1
    assert b.redis.get("k1999") == a.redis.get("k1999")
    await_event("the cause is gone", lambda: a.peer(2)["lag_cause"] == "", every=0.05)


@pytest.mark.real_time("network")
@pytest.mark.parametrize("mode", [{"consistency": "strong"}, {"writers": "primary"}], ids=["strong", "primary"])
def test_a_value_that_takes_seconds_to_send_keeps_the_primary(make_mesh, mode):
    """tests/sim/test_links.c has other loads and modes."""
    mesh = make_mesh([1, 1, 1], relayed=True, relay=SlowRelay, **mode)
    primary = serving_primary(mesh)
    for relay in mesh.relays.values():
        relay.rate, relay.loss = 250_000, 0
    logged = len(primary.log())
    assert primary.redis.set("large", "v" * 1_000_000)
    assert primary.redis.wait(2, 50000) == 2
    assert "refusing" not in primary.log()[logged:]
    assert primary_of(mesh) is primary


def test_a_member_with_a_full_disk_is_sent_nothing_twice(make_mesh, tmp_path):
    def become(new):
        with open(state, "r+") as file:  # never empty: it is mapped
            file.write(new)
    a, b = mesh = make_mesh([1, 1], start=False, peer_backlog_size="1mb")
    state = tmp_path / "state"
    state.write_text(GOOD)
    b.directory.mkdir(parents=True, exist_ok=True)
    b.environment = {"LD_PRELOAD": str(TOOLS / "stalled_disk.so"), "BULKHEAD_FAULTY_DIR": str(b.directory),
                     "BULKHEAD_DISK_STATE": str(state)}
    b.expect_errors(".*(No space left|cannot be written).*")
    mesh.start()
    a.redis.set("first", "v")
    mesh.await_converged()
    become(FULL)
    try:
        await_event("merging pauses", lambda: a.redis.incr("n") and a.peer(2)["state"] == "paused", every=0.05)
        await_health(b, "No space left on device")
        before = a.peer(2)["states_sent"]
        write(a, 3)
        await_event("all partitions are paused", lambda: b.cluster_status()["paused_partitions"] > 250, every=0.05)
        await_field(a, b, "last_error", "node 2 cannot merge writes: the WAL awaits a stalled shard, or the disk is full")
        assert a.peer(2)["states_sent"] == before and b.redis.get("first") == "v"
    finally:
        become(GOOD)
    mesh.await_converged()


@pytest.mark.parametrize("writers, shift", [("any", -3), ("primary", HOUR)])
def test_a_member_with_a_wrong_clock(make_mesh, tmp_path, writers, shift):
    mesh = make_mesh([1, 1, 1], start=False, writers=writers)
    clocks = {node: Clock(tmp_path / f"shift{node.node_id}", 0) for node in mesh}
    for node in mesh:
        node.environment = clocks[node].environment
    mesh.start()
    writer = primary_of(mesh) if writers == "primary" else mesh[0]
    good, wrong = (node for node in mesh if node is not writer)
    writer.client().set("session", "v", ex=HOUR // 2)
    mesh.await_converged()
    clocks[wrong].set(shift)
    for node in mesh:
        await_health(node, "synchronize the clocks")
    writer = primary_of([writer, good]) if writers == "primary" else writer
    writer.client().set("meanwhile", "v")
    clocks[wrong].set(0)
    await_event("it has caught up", lambda: wrong.client().mget("session", "meanwhile") == ["v", "v"], every=0.05)


@pytest.mark.real_time("memory")
def test_a_member_that_merges_too_slowly_stays_within_its_memory(make_mesh):
    a, b = make_mesh([1, 1], node_memory="128mb", worker_stall_ms=600000)
    worker, gossip = b.pid("worker"), b.pid("gossip")
    idle_kib = harness.status_kib(gossip, "RssAnon")
    for _ in range(long_or_short(20, 3)):
        os.kill(worker, signal.SIGSTOP)
        try:
            write(a, 12, keys=8000)
            assert harness.status_kib(gossip, "RssAnon") < idle_kib + (32 << 10)
        finally:
            os.kill(worker, signal.SIGCONT)
    assert a.redis.wait(1, 50000) == 1
    await_event("gossip returns the memory", lambda: harness.status_kib(gossip, "RssAnon") < idle_kib + (10 << 10), every=0.05)
    assert b.redis.dbsize() == 8000 and "out of memory" not in b.log()
