"""With `consistency = strong`, a connected majority serves although no node can hold its data twice."""
import contextlib
import os
import signal

import pytest
import redis

from harness import await_event, resp, status_kib
from memory_watch import MemoryWatch
from support.failover import primary_of
from support.long_commands import call_ascii
from support.memory import MIB
from support.state_sync import STRONG_JOBS, TIGHT_STRONG, MeteredRelay, fill_queue
from support.strong import await_reply, start_with_key


def write_keys(node, count, fill):
    for first in range(0, count, 100):
        call_ascii(node.redis, "MSET", *(word for i in range(first, first + 100) for word in (f"key:{i}", fill * 8000)))


def await_repaired(nodes):
    await_reply(nodes, "OK", "SET", "key", "again")
    await_reply(nodes, len(nodes) - 1, "WAIT", len(nodes) - 1, 1000)
    await_event("the redo files are empty",
                lambda: all((node.directory / "bulkhead.redo").stat().st_size == 0 for node in nodes))


def test_a_write_that_is_larger_than_the_backlog_is_confirmed(make_mesh):
    mesh = start_with_key(make_mesh, (2, 2, 1), **TIGHT_STRONG)
    primary = fill_queue(mesh)
    assert primary.redis.rpush("jobs", "x" * 5 * MIB) == STRONG_JOBS + 1
    await_repaired(mesh)
    primary.crash()
    await_reply([node for node in mesh if node is not primary], STRONG_JOBS + 1, "LLEN", "jobs")


def test_a_former_primary_replaces_a_queue_that_does_not_fit_twice(make_mesh):
    mesh = start_with_key(make_mesh, (2, 2, 2), **TIGHT_STRONG)
    old = fill_queue(mesh)
    gossip = old.pid("gossip")
    with old.connect() as s:
        os.kill(gossip, signal.SIGSTOP)
        s.sendall(resp("RPUSH", "jobs", "unconfirmed"))
        new = primary_of([node for node in mesh if node is not old])
    new.crash()
    os.kill(gossip, signal.SIGCONT)
    survivors = [node for node in mesh if node is not new]
    await_repaired(survivors)
    await_reply(survivors, STRONG_JOBS, "LLEN", "jobs")


def test_a_replica_that_the_majority_needs_catches_up(make_mesh):
    mesh = start_with_key(make_mesh, (2, 2, 2), **TIGHT_STRONG)
    primary = primary_of(mesh)
    late, other = (node for node in mesh if node is not primary)
    write_keys(primary, 8000, "a")
    assert primary.redis.wait(2, 60000) == 2
    late.stop()
    write_keys(primary, 2000, "b")
    primary.crash()
    late.start()
    await_repaired([late, other])
    await_reply([late, other], "b" * 8000, "GET", "key:1999")


def test_a_replica_frees_a_deleted_queue_before_it_copies_the_next(make_mesh):
    mesh = start_with_key(make_mesh, (2, 2, 2), **TIGHT_STRONG)
    primary = fill_queue(mesh)
    late, other = (node for node in mesh if node is not primary)
    late.stop()
    name = primary.keys_on(1 - primary.shards_of("jobs")[0], 1)[0]
    primary.redis.delete("jobs")
    await_event("the queue is freed", lambda: primary.redis.info("memory")["used_memory"] < 10 * MIB)
    fill_queue([primary, other], name)
    other.crash()
    late.start()
    await_repaired([primary, late])
    await_reply([primary, late], STRONG_JOBS, "LLEN", name)


@pytest.mark.real_time("memory")
def test_a_full_replica_copies_a_queue_with_one_large_job(make_mesh):
    """The job arrives near the end, when there is room for only one more copy of it."""
    mesh = start_with_key(make_mesh, (2, 2, 2), **TIGHT_STRONG)
    primary = primary_of(mesh)
    late, other = (node for node in mesh if node is not primary)
    late.stop()
    await_reply([primary], 1, "RPUSH", "jobs", "x" * 12 * MIB)

    def grow():
        with contextlib.suppress(redis.ResponseError):  # buffers can fill the node for a moment
            primary.redis.lpush("jobs", *["v" * 2000] * 100)
            primary.redis.rpush("jobs", *["v" * 2000] * 10)
        return primary.redis.info("memory")["used_memory_dataset"]
    for mib in range(20, 91, 10):
        await_event(f"the primary has {mib} MiB", lambda mib=mib: grow() >= mib * MIB, every=0)
    other.crash()
    watch = MemoryWatch([late], every=0.02, limit=90 * MIB)
    late.start()
    await_reply([primary], 1, "WAIT", 1, 1000)
    watch.ended.set()
    watch.join()
    assert 90 * MIB < watch.peaks[late] < 128 * MIB
    await_reply([primary], 1, "DEL", "jobs")


@pytest.mark.real_time("memory")
def test_gossip_returns_the_buffers_of_large_writes(make_mesh):
    mesh = start_with_key(make_mesh, (2, 2, 2), **TIGHT_STRONG)
    primary = primary_of(mesh)
    before = [status_kib(node.pid("gossip"), "RssAnon") for node in mesh]
    for i in range(20):
        primary.redis.set(f"key:{i}", "v" * 1900000)
    await_event("each has grown by less than 4 MiB", lambda: all(
        status_kib(node.pid("gossip"), "RssAnon") < kib + 4096 for node, kib in zip(mesh, before)), every=0.1)


@pytest.mark.parametrize("restarts", [False, True])
def test_replicas_keep_their_last_cut_when_the_primary_dies(make_mesh, restarts):
    mesh = start_with_key(make_mesh, (2, 2, 1), relayed=True, relay=MeteredRelay, enable_debug_command="yes", **TIGHT_STRONG)
    primary = fill_queue(mesh)
    primary.redis.execute_command("DEBUG", "DELTA-BYTES", "1mb")
    replicas = [node for node in mesh if node is not primary]
    links = [[mesh.relays[primary, node], mesh.relays[node, primary]] for node in replicas]
    for there, back in links:
        there.recorded = back.recorded = bytearray()
    with primary.connect() as s:
        s.sendall(resp("RPUSH", "jobs", "x" * 5 * MIB))
        await_event("both have copied a part of the queue", lambda: all(there.mode == "silent" for there, _ in links))
        primary.crash()
    if restarts:
        for node in replicas:
            node.stop()
        for node in replicas:
            node.start()
    await_repaired(replicas)
    assert [int(job) for job in primary_of(replicas).redis.lrange("jobs", -5000, -1)] == list(range(STRONG_JOBS - 5000, STRONG_JOBS))
    await_reply(replicas, STRONG_JOBS, "LLEN", "jobs")


def test_every_node_warns_of_a_voter_that_cannot_follow(make_mesh):
    mesh = start_with_key(make_mesh, **TIGHT_STRONG)
    primary = primary_of(mesh)
    small = next(node for node in mesh if node is not primary)
    small.stop()
    write_keys(primary, 8000, "a")
    small.settings.update(node_memory="64mb", maxmemory="32mb")
    small.launch()
    warning = f"node {small.node_id} confirms no writes"
    await_event("the node is out of memory", lambda: "is paused" in small.log())
    await_event("all nodes warn", lambda: all(warning in node.ctl("health", check=False).stdout for node in mesh), every=0.1)
    small.redis.config_set("node-memory", "128mb")
    await_event("no node warns", lambda: not any(warning in node.ctl("health", check=False).stdout for node in mesh), every=0.1)
