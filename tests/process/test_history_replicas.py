"""A primary forwards its merge of a former primary's unsent writes, so its other replicas need no state sync."""
import itertools
import os
import shutil
import signal

import pytest

from harness import await_event, process_state
from support.failover import ask, call, connection, fail_over, primary_of, try_call
from support.memory import measure
from support.state_sync import await_same_data, states_received
from support.unsent_writes import (WITH_REPLICA, Failover, allow_failover, confirm, converged, crash_with_unsent, is_torn, read,
                                   run, saved, values)

KEYS = [f"k{i}" for i in range(8)]  # on all shards
QUEUE, JOBS = "queue", 60
FILL = [("RPUSH", QUEUE, "x" * 10000)] * JOBS


def mset(value, keys=KEYS):
    return "MSET", *(word for key in keys for word in (key, value))


def await_merge(node, length=JOBS + 1):
    await_event("the unsent job is merged", lambda: try_call(node, "LLEN", QUEUE) == length, every=0.02)


@pytest.mark.parametrize("options", [{}, {"consistency": "causal"}], ids=str)
def test_a_replica_stays_whole_and_in_service(make_mesh, options):
    mesh = make_mesh([2, 3, 4], writers="primary", appendfsync="always", **options)
    old = primary_of(mesh)
    run(old, *FILL, mset("before"))
    confirm(old, 2)
    crash_with_unsent(old, [("RPUSH", QUEUE, "unsent"), mset("unsent")], [("SET", "session", "old"), ("SET", "token", "old")])
    new = primary_of([node for node in mesh if node is not old])
    replica, = (node for node in mesh if node not in (old, new))
    allow_failover([replica], False)
    run(new, ("SET", "session", "new"))
    before, busy, numbers = states_received(replica), [f"busy{i}" for i in range(8)], itertools.count()
    old.launch()
    with connection(new.port) as writer, connection(replica.port) as reader:
        def has_job():
            assert ask(writer, *mset(next(numbers), busy)) == "OK" and ask(writer, "WAIT", 1, 60000) >= 1
            for words in ("MULTI",), ("LLEN", QUEUE), ("MGET", *KEYS), ("MGET", "session", "token"):
                ask(reader, *words)
            length, found, rejected = ask(reader, "EXEC")
            assert (length, set(found)) in [(JOBS, {"before"}), (JOBS + 1, {"unsent"})] and rejected in (["new", None], [None, None])
            assert not is_torn(replica)
            return length > JOBS
        await_event("the replica has the job", has_job, every=0.001)
    old.await_all_up()
    assert "token" not in converged(mesh, new) and len(saved(old)) == 1
    assert states_received(replica) == before
    fail_over(new, "--to", replica.node_id)
    assert primary_of(mesh) is replica


def fail_with_jobs(make_mesh, jobs, unsent, **options):
    def fill(node):
        for _ in range(jobs // 20):
            node.redis.rpush(QUEUE, *["x" * 10000] * 20)
            confirm(node, 2)
    f = Failover(make_mesh, prepare=fill, shards=(1, 1, 1), cluster_audit_interval=0, enable_debug_command="yes", **options)
    run(f.old, *(("RPUSH", QUEUE, f"{i:010000}") for i in range(unsent)))
    return f


@pytest.mark.parametrize("way", ["diff", "pieces", "spool"])
def test_a_large_merge_is_forwarded(make_mesh, way):
    jobs, unsent = {"diff": (JOBS, 50), "pieces": (JOBS, 600), "spool": (3500, 300)}[way]
    options = {"node_memory": "80mb", "peer_backlog_size": "2mb"} if way == "spool" else {"node_memory": "1gb"}
    f = fail_with_jobs(make_mesh, jobs, unsent, **options)
    run(f.new, ("LPOP", QUEUE, 5), ("RPUSH", QUEUE, "later"))
    f.mesh.heal()
    await_merge(f.replica, jobs + unsent - 4)
    await_same_data(f.mesh)
    assert states_received(f.replica) == f.states
    assert ("is merged from disk" in f.new.log()) == (way == "spool")


@pytest.mark.real_time("memory")
def test_a_replica_without_room_for_the_delta_takes_a_state_sync(make_mesh):
    f = fail_with_jobs(make_mesh, 3000, 1500, node_memory="1gb", peer_backlog_size="2mb")
    measure(f.replica, 80 << 20)
    f.mesh.heal()
    await_event("the jobs arrive", lambda: read(f.replica, "LLEN", QUEUE) == 4500, every=0.02)
    await_same_data(f.mesh)
    assert states_received(f.replica) > f.states


def test_filters_documents_and_large_strings(make_mesh):
    before = [("BF.ADD", "bloom", "a"), ("CF.ADD", "cuckoo", "a"), ("CMS.INITBYDIM", "cms", 100, 4), ("TOPK.RESERVE", "top", 2),
              ("JSON.SET", "document", "$", '{"a":[1]}'), ("SETRANGE", "text", 3 << 20, "a"), ("GEOADD", "places", 1, 1, "a")]
    unsent = [("BF.ADD", "bloom", "b"), ("CF.ADD", "cuckoo", "b"), ("CMS.INCRBY", "cms", "b", 3), ("TOPK.ADD", "top", "b"),
              ("JSON.ARRAPPEND", "document", "$.a", 2), ("SETRANGE", "text", 1 << 20, "b"), ("GEOADD", "places", 2, 2, "b")]
    questions = [("BF.EXISTS", "bloom", "b"), ("CF.EXISTS", "cuckoo", "b"), ("CMS.QUERY", "cms", "b"), ("TOPK.LIST", "top"),
                 ("JSON.GET", "document"), ("GETRANGE", "text", 1 << 20, 1 << 20), ("ZCARD", "places"), ("LLEN", QUEUE)]
    f = Failover(make_mesh, *before, shards=WITH_REPLICA)
    run(f.old, [*unsent, ("RPUSH", QUEUE, "unsent")])
    f.mesh.heal()
    await_merge(f.replica, 1)
    assert [call(f.replica, *words) for words in questions] == [1, 1, [3], ["b"], '{"a":[1,2]}', "b", 2, 1]
    assert states_received(f.replica) == f.states


@pytest.mark.parametrize("absence", ["link", "gossip", "node"])
def test_a_replica_that_misses_the_merge_gets_it_from_the_backlog(make_mesh, absence):
    f = Failover(make_mesh, *FILL, mset("before"), shards=WITH_REPLICA, appendfsync="always")
    run(f.old, [("RPUSH", QUEUE, "unsent"), mset("unsent")], ("SET", "session", "old"))
    run(f.new, ("SET", "session", "new"))
    assert call(f.new, "WAITAOF", 1, 1, 60000) == [1, 1]
    run(f.replica, ("CONFIG", "SET", "replica-priority", 0))
    if absence == "node":
        f.replica.crash()
    elif absence == "gossip":
        os.kill(f.replica.pid("gossip", 0), signal.SIGSTOP)
    f.mesh.partition([f.old, f.new], [f.replica])
    await_merge(f.new)
    run(f.new, ("RPUSH", QUEUE, "later"))
    f.mesh.partition([f.old, f.new], [f.new, f.replica])
    if absence == "node":
        f.replica.start()
    elif absence == "gossip":
        f.replica.expect_errors("killed by SIGKILL")
        os.kill(f.replica.pid("gossip", 0), signal.SIGKILL)
    await_merge(f.replica, JOBS + 2)
    f.states = f.states if absence == "link" else 0  # of the new process
    assert values(f.heal()).items() >= (dict.fromkeys(KEYS, b"unsent") | {"session": b"new"}).items()


@pytest.mark.parametrize("way", ["held", "torn"])
@pytest.mark.parametrize("victim", ["primary", "worker", "gossip", "replica"])
def test_a_failure_between_the_shards_deltas_leaves_no_part(make_mesh, fault_programs, victim, way):
    """The primary's workers stop after their commit, and only the first goes on. A replica of the fault build holds up to 8 KiB of parts."""
    mesh = make_mesh([2, 2, 2], start=False, relayed=True, writers="primary", failover_quorum=1, worker_frozen_ms=0, worker_stall_ms=600000)
    for node in mesh:
        node.programs, node.environment = fault_programs, {"BULKHEAD_FAULT": "joint.ended:1:stop"}
        node.expect_errors("killed by SIGKILL")
    f = Failover(lambda *_, **__: mesh.start(), mset("before"))
    if victim in ("gossip", "replica"):
        allow_failover([f.replica], False)
    unsent = "u" * (600 if way == "held" else 50000)
    run(f.old, mset(unsent))
    pids = f.new.pids()
    first, second = pids["worker", 0], pids["worker", 1]
    mesh.heal()
    await_event("both workers have stopped", lambda: process_state(first) == process_state(second) == "T", every=0.01)
    f.old.crash()

    def received():
        return f.replica.peer(f.new.node_id)["bytes_received"]

    def has_transaction():
        found = read(f.replica, "MGET", *KEYS)
        assert found == "LOADING" or len(set(found)) == 1
        return found[0] == unsent
    before = received()
    os.kill(first, signal.SIGCONT)
    await_event("the first shard's delta has arrived", lambda: received() > before + len(unsent), every=0.005)
    if way == "torn":
        await_event("the replica has merged it", lambda: read(f.replica, "MGET", *KEYS) == "LOADING", every=0.02)
    if victim == "primary":
        f.new.crash()
        if way == "torn":
            await_event("the replica declines to lead", lambda: is_torn(f.replica), every=0.02)
            fail_over(f.replica, "--force")
        assert set(call(primary_of([f.replica]), "MGET", *KEYS)) == {"before"}
        return
    if victim == "replica":
        f.replica.crash()
    elif victim == "gossip":
        os.kill(pids["gossip", 0], signal.SIGKILL)
    else:
        f.new.process.send_signal(signal.SIGSTOP)  # so the worker has no successor yet
        try:
            os.kill(second, signal.SIGKILL)
            for _ in range(3):
                before = received()
                await_event("the primary sends more", lambda: received() > before, every=0.005)
            assert not has_transaction()
        finally:
            f.new.process.send_signal(signal.SIGCONT)
    if victim != "worker":
        os.kill(second, signal.SIGCONT)
    if victim == "replica":
        f.replica.start()
    await_event("the replica has the transaction", has_transaction, every=0.005)
    assert states_received(f.replica) == (0 if victim == "replica" else f.states)


def test_a_merge_that_no_replica_got_is_no_unsent_write(make_mesh):
    """The next primary merges the same state itself. The entry would then seem to conflict with its own copy."""
    f = Failover(make_mesh, ("XADD", "stream", "1-1", "f", "a"), shards=WITH_REPLICA, appendfsync="always")
    run(f.old, ("XADD", "stream", "2-1", "f", "unsent"))
    run(f.new, ("SET", "other", 1))
    assert call(f.new, "WAITAOF", 1, 1, 60000) == [1, 1]
    allow_failover([f.replica], True)  # the setting outlasts the crash
    f.replica.crash()
    f.old.crash()
    disk = shutil.copytree(f.old.directory, f.old.directory.with_name("disk"), ignore=shutil.ignore_patterns("*.ctl", f.old.log_path.name))
    f.old.start()
    f.mesh.heal()
    await_event("the successor has merged", lambda: try_call(f.new, "XLEN", "stream") == 2, every=0.02)
    f.new.crash()
    f.old.crash()
    f.old.lose_disk()
    shutil.copytree(disk, f.old.directory, dirs_exist_ok=True)
    primary_of([f.replica.start()])
    f.old.start()
    await_event("the next primary has merged", lambda: try_call(f.replica, "XLEN", "stream") == 2, every=0.02)
    f.new.start()
    assert len(converged(f.mesh, f.replica)["stream"].value[0]) == 2
    assert saved(f.new) == saved(f.old) == []
