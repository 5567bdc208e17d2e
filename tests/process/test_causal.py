"""consistency = causal, on real nodes with different shard counts."""
import contextlib
import os
import signal
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
import redis

import harness
from harness import await_event, long_or_short


def state(node):
    return node.cluster_status()["causal_state"]


def await_open(*nodes):
    for node in nodes:
        await_event(f"node {node.node_id} serves clients",
                    lambda: state(node) == "consistent" and not node.redis.info("persistence")["loading"], every=0.02)


class JobQueue:
    """A creates jobs and queues them, B notes the newest that it sees, and readers on B and C look the jobs up."""

    def __init__(self, a, b, c):
        self.is_done = threading.Event()
        self.checked = 0
        self.pool = ThreadPoolExecutor()
        self.clients = [self.pool.submit(self._repeat, step, node.client())
                        for step, node in ((self._create, a), (self._note, b), (self._look_up, c))]
        self.pool.shutdown(wait=False)

    def _repeat(self, step, client):
        number = 0
        while not self.is_done.wait(0.001):
            number += 1
            step(client, number)

    @staticmethod
    def _create(client, number):
        pipe = client.pipeline(transaction=False)
        pipe.set(f"job:{number}", number).lpush("todo", number).mset({"left": number, "right": number})
        pipe.execute()

    @staticmethod
    def _note(client, _):
        newest = client.lindex("todo", 0)
        if newest:
            assert client.get("job:" + newest) == newest
            client.set("seen", newest)

    def _look_up(self, client, _):
        seen = client.get("seen")
        if seen:
            assert client.get("job:" + seen) == seen
            self.checked = int(seen)
        seen, length, (left, right) = client.pipeline(transaction=False).get("seen").llen("todo").mget("left", "right").execute()
        assert length >= int(seen or 0) and left == right

    def await_progress(self, jobs):
        """The deadline is for each step, so that a slow machine is no failure."""
        goal = self.checked + jobs
        while (seen := self.checked) < goal and not any(client.done() for client in self.clients):
            await_event("C sees more jobs", lambda: self.checked > seen or any(client.done() for client in self.clients))

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.is_done.set()
        for client in self.clients:
            client.result()


@pytest.mark.real_time("races")
def test_whoever_sees_the_queue_entry_finds_the_job(make_mesh):
    a, b, c = mesh = make_mesh([2, 3, 4], relayed=True, consistency="causal")
    assert len(set(c.shards_of("todo", "seen", "left", "right"))) > 2
    await_open(*mesh)
    with JobQueue(a, b, c) as queue:
        queue.await_progress(long_or_short(5000, 200))
        for _ in range(long_or_short(10, 1)):
            for node, role, index in ((c, "worker", 1), (b, "gossip", 0), (a, "worker", 0)):
                node.await_successor(node.kill(role, index)[0])
                queue.await_progress(50)
        mesh.partition([a, b], [b, c])
        queue.await_progress(200)
    mesh.heal()
    mesh.await_converged()
    assert c.redis.info("bulkhead")["direct_reads"] > 0
    assert [node.cluster_status()["causal_timeouts"] for node in mesh] == [0, 0, 0]


@pytest.mark.parametrize("mode", ["eventual", "causal"])
def test_a_stalled_shard_delays_the_writes_that_follow_its_own(make_mesh, mode):
    a, b = make_mesh([1, 2], consistency=mode, worker_stall_ms=600000)
    (job,), (todo, b_own) = b.keys_on(0, 1, "job"), b.keys_on(1, 2, "todo")
    assert a.redis.info("replication")["consistency"] == a.cluster_status()["consistency"] == mode
    assert f"consistency: {mode}" in a.ctl("cluster", "status")
    await_open(*([a, b] if mode == "causal" else []))
    assert b.redis.llen(todo) == 0
    stalled = b.pid("worker", 0)
    os.kill(stalled, signal.SIGSTOP)
    try:
        await_event("the worker is stopped", lambda: harness.process_state(stalled) == "T")
        a.redis.set(job, 1)
        a.redis.lpush(todo, 1)
        if mode == "eventual":
            await_event("the entry arrives before its job", lambda: b.redis.llen(todo) == 1)
        else:
            assert a.redis.wait(1, 200) == 0
            assert b.redis.llen(todo) == 0
            assert b.redis.rpush(b_own, "local") == 1
    finally:
        os.kill(stalled, signal.SIGCONT)
    assert b.redis.brpop(todo, 50)[1] == "1"
    assert mode == "eventual" or b.redis.get(job) == "1"


def test_a_message_follows_the_writes_before_it(make_mesh):
    a, b = make_mesh([3, 2], consistency="causal")
    await_open(a, b)
    subscriber = b.client().pubsub()
    subscriber.subscribe("jobs")
    assert subscriber.get_message(timeout=60)["type"] == "subscribe"
    a.redis.set("ready", 1)
    assert a.redis.wait(1, 50000) == 1
    for number in range(20):
        a.redis.pipeline(transaction=False).set(f"job:{number}", number).publish("jobs", number).execute()
        data = subscriber.get_message(timeout=60)["data"]
        assert b.redis.get("job:" + data) == data


def test_a_recovered_node_waits_for_its_peers_but_not_forever(make_mesh):
    a, b = mesh = make_mesh([2, 2], consistency="causal", consistency_wait=3600)
    await_open(a, b)
    a.redis.set("job", 1)
    mesh.await_converged()
    a.stop()
    b.redis.set("unsent", 1)
    b.stop()
    b.start_syncing()
    with pytest.raises(redis.BusyLoadingError, match="causally consistent"):
        b.redis.get("job")
    assert b.redis.info("replication")["causal_state"] == "catching_up"
    a.start()
    await_open(a, b)
    assert mesh.await_converged()[0, b"unsent"].value == b"1"
    assert b.cluster_status()["causal_timeouts"] == 0

    a.stop()
    b.stop()
    b.settings["consistency_wait"] = 1
    b.start()
    await_event("b gives up", lambda: b.cluster_status()["causal_timeouts"] == 1)
    await_open(b)
    assert b.redis.get("job") == "1"
    assert "may lack writes that its data depends on" in b.log()


def test_a_large_state_sync_is_never_seen_in_part(make_mesh):
    a, b = mesh = make_mesh([2, 3], relayed=True, consistency="causal", consistency_wait=3600, peer_backlog_size="256kb")
    await_open(a, b)
    mesh.partition([a], [b])
    keys = [f"part:{i}" for i in range(48)]
    for key in keys:
        a.redis.setrange(key, 0, b"x" * (1 << 20))
    mesh.heal()

    def has_all():
        try:
            found = b.redis.pipeline(transaction=False)
            for key in reversed(keys):
                found.exists(key)
            found = found.execute()
        except redis.BusyLoadingError:
            return False
        assert found == sorted(found)
        return all(found)
    await_event("b has all parts", has_all)
    await_open(b)


def test_the_mode_changes_one_node_at_a_time(make_mesh):
    a, b = mesh = make_mesh([1, 2], consistency_wait=1)
    for mode in ("causal", "eventual"):
        for node in mesh:
            node.stop()
            node.settings["consistency"] = mode
            node.start()
            if node is b:
                break
            causal, eventual = (1, 2) if mode == "causal" else (2, 1)
            message = f"consistency is causal on node {causal} and eventual on node {eventual}; set the same mode on every node"
            for each, other in ((a, b), (b, a)):
                await_event("the connection is refused", lambda: message in each.peer(other.node_id).get("last_error", ""))
            await_open(*([a] if mode == "causal" else []))
            a.redis.incr("n")
            await_open(*([b] if mode == "eventual" else []))
            b.redis.incr("n")
        await_open(*(mesh if mode == "causal" else []))
        mesh.await_converged()
    assert a.redis.get("n") == "4"


def increment(*nodes):
    """Returns the new value, once one of the nodes takes the write."""
    def attempt():
        for node in nodes:
            with contextlib.suppress(redis.RedisError):
                return node.client().incr("n")
        return None
    return await_event("a node takes the write", attempt, every=0.05)


def change(node, setting):
    assert node.stop() == 0
    node.settings.update(setting)
    node.start()


@pytest.mark.parametrize("setting", [{"consistency": "causal"}, {"replication_factor": 3}], ids=["consistency", "factor"])
def test_the_changed_nodes_do_not_lead_without_the_writes_of_the_others(make_mesh, setting):
    """The last node has a quorum of its own, in place of the second in which it writes before it misses the others."""
    a, b, c = mesh = make_mesh([1, 1, 1], writers="primary", colocate="none", consistency_wait=1)
    assert increment(*mesh) == 1
    c.client().config_set("failover-quorum", 1)
    change(a, setting)
    assert b.stop() == 0
    assert increment(c) == 2
    b.settings.update(setting)
    b.start()
    for node in a, b:
        await_event("it names the obstacle", lambda: "node 3 has another consistency" in node.cluster_status()["primary"]["obstacle"], every=0.05)
    assert increment(c) == 3
    change(c, setting)
    assert increment(*mesh) == 4


def test_a_member_in_another_mode_leaves_the_others_a_primary(make_mesh):
    a, b, c = mesh = make_mesh([1, 1, 1], writers="primary", consistency_wait=1)
    assert increment(*mesh) == 1
    change(a, {"consistency": "causal"})
    assert increment(b, c) == 2
    primary, other = (b, c) if b.cluster_status()["primary"]["node_id"] == b.node_id else (c, b)
    primary.ctl("restart", "gossip")
    await_event("the node that has not restarted leads", lambda: other.cluster_status()["primary"]["own_partitions"] == 256, every=0.05)
    assert increment(other) == 3


@pytest.mark.parametrize("options, cause", [(["--node-id", "1", "--replication-factor", "2"], "replication-factor 0"),
                                            ([], "a node-id")])
def test_causal_mode_needs_full_replication(tmp_path, options, cause):
    result = subprocess.run([harness.BIN / "bulkheadd", "--check", "--dir", tmp_path, "--consistency", "causal", *options],
                            capture_output=True, text=True, check=False)
    assert result.returncode != 0 and f"causal mode requires {cause}" in result.stderr
