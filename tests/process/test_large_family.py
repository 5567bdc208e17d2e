"""A job queue in one partition that does not fit in memory twice, and writes larger than a shard's backlog."""
import time

import pytest

from cluster import write_unsent
from harness import await_event, long_or_short
from memory_watch import MemoryWatch
from support.failover import try_call
from support.health import condition_names
from support.memory import MIB, measure
from support.state_sync import (JOBS, QUEUE, TIGHT, NarrowRelay, await_length, await_same_data, fill, length, pause_causes,
                                push_beyond_the_backlog, set_rate)
from support.strong import serving_primary


@pytest.mark.parametrize("consistency", ["eventual", "strong"])
def test_large_writes_need_no_state_sync(make_mesh, consistency):
    mesh = make_mesh([4, 1, 4], writers="primary", consistency=consistency, peer_backlog_size="24mb", node_memory="1gb")
    primary = serving_primary(mesh)

    def state_syncs():
        assert primary.redis.wait(2, 50000) == 2
        return sum(node.log().count("state sync from") for node in mesh)

    primary.redis.rpush(QUEUE, "first")
    before, transaction = state_syncs(), primary.redis.pipeline()
    for i in range(10):
        transaction.hset(f"bull:q:{i}", "data", "x" * 500_000).rpush(QUEUE, i)
    transaction.execute()
    assert state_syncs() == before
    primary.redis.rpush(QUEUE, "x" * 17 * MIB)
    assert state_syncs() == before
    if consistency == "eventual":
        await_event("the backlog shrinks", lambda: primary.redis.info("replication")["repl_backlog_size"] == 24 * MIB, every=0.2)


def test_a_large_write_reaches_an_older_release(make_mesh, released):
    new, old = mesh = make_mesh([4, 1], start=False, colocate="default", peer_backlog_size="24mb", node_memory="1gb")
    old.programs = released
    del old.settings["colocate"]
    mesh.start()
    for size in 5 * MIB, 17 * MIB:
        new.redis.set("key", "x" * size)
        assert new.redis.wait(1, 50000) == 1 and old.redis.strlen("key") == size
    assert "malformed" not in old.log()


def has_used_disk(replica):
    return ("loading the copies" if replica.settings["writers"] == "primary" else "is merged from disk") in replica.log()


@pytest.mark.parametrize("settings", [{"writers": "primary"}, {"writers": "any", "consistency": "causal"},
                                      *long_or_short([{"writers": "any"}], [])], ids=lambda s: "-".join(s.values()))
def test_a_replica_without_room_for_a_second_copy_catches_up(make_mesh, settings):
    mesh = make_mesh([1, 1], maxmemory_policy="allkeys-lru", failover_quorum=1, **TIGHT, **settings)
    writer, (replica,) = fill(mesh)
    assert replica.stop() == 0
    for _ in range(JOBS // 50):
        writer.redis.pipeline().ltrim(QUEUE, 0, -51).lpush(QUEUE, *["z" * 10000] * 50).execute()
    writer.redis.lpush(QUEUE, "last")
    replica.start()
    await_length(mesh, JOBS + 1)
    assert replica.redis.lindex(QUEUE, -1) == "z" * 10000 and has_used_disk(replica)
    assert [node.redis.info("stats")["evicted_keys"] for node in mesh] == [0, 0]
    await_event("the file is emptied", lambda: not any((replica.directory / f"bulkhead.{name}").stat().st_size for name in ("rollback", "redo")))


def test_a_comparison_ends_while_a_large_string_keeps_changing(make_mesh):
    mesh = make_mesh([1, 1], relayed=True, writers="any", **{**TIGHT, "node_memory": "160mb"})
    mesh[0].redis.config_set("node-memory", "512mb")
    fill(mesh)
    writer, (replica,) = fill(mesh)
    writer.redis.set("bull:q:seen", "x" * 2_200_000)
    assert writer.redis.wait(1, 50000) == 1
    write_unsent(writer, "RPUSH", QUEUE, "unsent")
    for bit in range(2000):
        writer.redis.pipeline().setbit("bull:q:seen", 8 * bit, 1).incr("bull:q:id").execute()
        assert (replica.directory / "bulkhead.rollback").stat().st_size < 20 * MIB
        time.sleep(0.001)
    await_length(mesh, 2 * JOBS + 1)


BITMAP, PIECE, PIECES = "bull:q:seen", 100_000, 350


def write_bitmap(node, byte, wait=0):
    """It takes 35 MB, and has no parts that could be compared."""
    for piece in reversed(range(PIECES)):
        node.redis.setrange(BITMAP, piece * PIECE, byte * PIECE)
        assert not wait or piece % 5 or node.redis.wait(wait, 50000) == wait


@pytest.mark.parametrize("settings", [{"writers": "primary"}, {"writers": "any", "consistency": "causal"}], ids=lambda s: "-".join(s.values()))
def test_a_replica_without_room_for_a_second_string_catches_up(make_mesh, settings):
    mesh = make_mesh([1, 1], maxmemory_policy="allkeys-lru", failover_quorum=1, **TIGHT, **settings)
    writer = serving_primary(mesh) if settings["writers"] == "primary" else mesh[0]
    replica = mesh[1 - mesh.index(writer)]
    write_bitmap(writer, "a", wait=1)
    assert replica.stop() == 0
    write_bitmap(writer, "b")
    writer.redis.rpush(QUEUE, "job")
    replica.start()
    await_same_data(mesh)
    assert has_used_disk(replica) and "is paused" not in replica.log()
    assert [node.redis.info("stats")["evicted_keys"] for node in mesh] == [0, 0]
    writer.redis.setrange(BITMAP, 0, "later")
    assert writer.redis.wait(1, 50000) == 1 and replica.redis.getrange(BITMAP, 0, 5) == "laterb"


def test_a_replacement_from_disk_ends_after_a_crash_without_the_source(make_mesh):
    writer, replica = mesh = make_mesh([1, 1], writers="any", **TIGHT)
    write_bitmap(writer, "a", wait=1)
    assert replica.stop() == 0
    write_bitmap(writer, "b")
    replica.launch()
    await_event("the merge begins", lambda: "is merged from disk" in replica.log(), 120, every=0.002)
    for node in reversed(mesh):
        node.crash()
    replica.settings["consistency_wait"] = 1
    replica.start()
    await_event("it serves the new string", lambda: try_call(replica, "BITCOUNT", BITMAP) == 3 * PIECE * PIECES, 120, every=0.05)
    assert replica.redis.getrange(BITMAP, -1, -1) == "b" and replica.redis.getrange(BITMAP, 0, 0) == "b"


def test_an_unsent_job_arrives_although_a_large_string_beside_it_is_old(make_mesh):
    writer, other = mesh = make_mesh([1, 1], relayed=True, writers="any", **TIGHT)
    write_bitmap(writer, "a", wait=1)
    mesh.partition([writer], [other])
    other.redis.rpush(QUEUE, "unsent")
    assert other.stop() == 0
    write_bitmap(writer, "b")
    mesh.heal()
    other.start()
    await_same_data(mesh)
    assert other.redis.lrange(QUEUE, 0, -1) == ["unsent"] and other.redis.getrange(BITMAP, 0, 0) == "b"
    assert "is paused" not in writer.log()


def write_document(node, name, pieces):
    for piece in pieces:
        node.redis.execute_command("JSON.SET", BITMAP, f"$.{name}{piece}", f'["{name * PIECE}"]')
        node.redis.execute_command("JSON.NUMINCRBY", BITMAP, "$.n", 1)


@pytest.mark.parametrize("kind", ["string", "document"])
def test_both_sides_change_a_value_that_does_not_fit_twice(make_mesh, kind):
    mesh = make_mesh([1, 1], relayed=True, writers="any", **TIGHT)
    if kind == "string":
        write_bitmap(mesh[0], "a", wait=1)
    else:
        mesh[0].redis.execute_command("JSON.SET", BITMAP, "$", '{"n":0}')
        for first in range(0, 300, 5):
            write_document(mesh[0], "a", range(first, first + 5))
            assert mesh[0].redis.wait(1, 50000) == 1
    mesh.partition([mesh[0]], [mesh[1]])
    for node, name, first in zip(mesh, "bc", (0, 100)):
        for piece in range(first, first + 40):
            if kind == "string":
                node.redis.setrange(BITMAP, piece * PIECE, name * PIECE)
            else:
                node.redis.execute_command("JSON.DEL", BITMAP, f"$.a{piece}")
                write_document(node, name, [piece])
    mesh.heal()
    for node in mesh:
        assert node.redis.pipeline(transaction=False).set("bull:q:last", node.node_id).execute_command("WAIT", 1, 50000).execute()[1] == 1
    await_same_data(mesh)
    for node in mesh:
        if kind == "string":
            assert [node.redis.getrange(BITMAP, piece * PIECE, piece * PIECE) for piece in (0, 39, 40, 100, 139, 140)] == list("bbacca")
        else:
            assert node.redis.execute_command("JSON.OBJLEN", BITMAP) == 301 and int(node.redis.execute_command("JSON.GET", BITMAP, "n")) == 380


def test_comparing_a_sorted_set_costs_what_differs(make_mesh):
    writer, other = mesh = make_mesh([1, 1], relayed=True, writers="any", **TIGHT)
    for first in range(0, 60000, 5000):
        writer.redis.zadd("bull:q:delayed", {f"job:{i:020}": i for i in range(first, first + 5000)})
        assert writer.redis.wait(1, 50000) == 1
    mesh.partition([writer], [other])
    writer.redis.pipeline().zpopmin("bull:q:delayed").zadd("bull:q:delayed", {"new": 1, f"job:{7:020}": 0}).execute()
    assert writer.stop() == 0
    received = other.peer(writer.node_id)["bytes_received"]
    mesh.heal()
    writer.start()
    await_event("the writes arrive", lambda: other.redis.zrange("bull:q:delayed", 0, 2) == [f"job:{7:020}", f"job:{1:020}", "new"], every=0.05)
    assert other.peer(writer.node_id)["bytes_received"] - received < 60000 * 5


@pytest.mark.parametrize("nodes", long_or_short([2, 3], [3]))
def test_a_shutdown_waits_for_the_state_sync(make_mesh, nodes):
    primary, replicas = fill(make_mesh([1] * nodes, writers="primary", failover_quorum=nodes - 1, shutdown_timeout=50, **{**TIGHT, "node_memory": "256mb"}))
    push_beyond_the_backlog(primary)
    assert primary.stop() == 0
    await_length(replicas, JOBS + 1)


def stop_on_a_slow_link(mesh, primary, message):
    """The link recovers once the primary has logged the message."""
    primary.process.terminate()
    await_event("it waits or exits", lambda: message in primary.log() or primary.process.poll() is not None, every=0.02)
    set_rate(mesh, None)
    assert primary.process.wait(60) == 0 and message in primary.log()


def test_a_shutdown_waits_for_a_large_delta(make_mesh):
    mesh = make_mesh([1, 1], relayed=True, relay=NarrowRelay, writers="primary", shutdown_timeout=50, peer_backlog_size="4mb")
    primary = serving_primary(mesh)
    primary.redis.rpush(QUEUE, "first")
    assert primary.redis.wait(1, 50000) == 1
    set_rate(mesh, MIB // 4)
    primary.redis.rpush(QUEUE, "x" * 3 * MIB)
    stop_on_a_slow_link(mesh, primary, "holding writes")
    assert [length(node) for node in mesh if node is not primary] == [2]


@pytest.mark.parametrize("delta_bytes", [1, 0], ids=["state", "pieces"])
def test_a_state_sync_extends_the_shutdown_timeout(make_mesh, delta_bytes):
    mesh = make_mesh([1, 1], relayed=True, relay=NarrowRelay, writers="primary", shutdown_timeout=2, peer_backlog_size="2mb", enable_debug_command="yes")
    primary = serving_primary(mesh)
    (replica,) = (node for node in mesh if node is not primary)
    set_rate(mesh, MIB)
    primary.redis.execute_command("DEBUG", "DELTA-BYTES", delta_bytes)
    primary.redis.rpush(QUEUE, *["x" * 10000] * 1500)
    await_event("the transfer begins", lambda: replica.peer(primary.node_id)["bytes_received"] > MIB // 2, every=0.02)
    stop_on_a_slow_link(mesh, primary, "waiting for a state sync")
    assert length(replica) == 1500


def test_a_pause_degrades_health_on_both_nodes(make_mesh):
    mesh = make_mesh([1, 1], writers="primary", failover_quorum=1, **TIGHT)
    primary, (replica,) = fill(mesh)
    assert replica.stop() == 0
    primary.redis.config_set("node-memory", "512mb")
    for _ in range(JOBS // 50):
        primary.redis.rpush(QUEUE, *["x" * 12000] * 50)
    replica.settings["consistency_wait"] = 1
    replica.start()
    for node in mesh:
        await_event("it reports the pause", lambda: "replication_paused" in condition_names(node), every=0.05)
        assert node.status()["health"] == "degraded"
    await_length([replica], JOBS)
    replica.redis.config_set("node-memory", "512mb")
    await_length(mesh, 2 * JOBS)
    await_event("both are healthy", lambda: all(node.status()["health"] == "ok" for node in mesh), every=0.05)


@pytest.mark.parametrize("has_diverged", long_or_short([False, True], [False]))
def test_a_primary_returns_with_writes_that_it_had_not_sent(make_mesh, has_diverged):
    mesh = make_mesh([1, 1], relayed=True, writers="primary", failover_quorum=1, **TIGHT)
    old, (new,) = fill(mesh)
    mesh.partition([old], [new])
    old.redis.rpush(QUEUE, "unsent")
    assert old.stop() == 0
    await_event("the replica takes over", lambda: try_call(new, "RPUSH", QUEUE, "later") == JOBS + 1, every=0.05)
    if has_diverged:
        push_beyond_the_backlog(new)
    received = new.peer(old.node_id)["bytes_received"]
    mesh.heal()
    old.start()
    await_event("they agree", lambda: length(old) == length(new) == JOBS + 1 + has_diverged, 120, every=0.05)
    assert "unsent" not in old.redis.lrange(QUEUE, -3, -1)
    assert "is paused" not in new.log() and "from disk" not in new.log()
    assert new.peer(old.node_id)["bytes_received"] - received < MIB


def test_a_merge_in_place_does_not_resync_a_redis_replica(make_mesh, make_cluster):
    mesh = make_mesh([1, 2], writers="any", **{**TIGHT, "node_memory": "88mb"})
    writer, (merging,) = fill(mesh)
    writer.redis.config_set("node-memory", "512mb")
    last = make_cluster(shards=1).client()
    last.execute_command("REPLICAOF", "127.0.0.1", merging.port)
    await_event("the link is up", lambda: last.info("replication")["master_link_status"] == "up", every=0.02)
    write_unsent(writer, "RPUSH", QUEUE, *["z" * 10000] * 170, "last")
    await_event("the write arrives", lambda: last.lindex(QUEUE, -1) == "last", 120, every=0.02)
    assert "is merged from disk" in merging.log() and merging.redis.info("stats")["sync_full"] == 1
    last.execute_command("REPLICAOF", "NO", "ONE")


def test_a_large_replacement_or_flush_does_not_resync_a_redis_replica(make_mesh, make_cluster):
    writer, merging = mesh = make_mesh([1, 1], relayed=True, writers="any", peer_backlog_size="2mb", node_memory="512mb")
    writer.redis.mset({"bull:q:removed": 1, "bull:q:kept": 1})
    assert writer.redis.wait(1, 50000) == 1
    last = make_cluster(shards=1).client()
    last.execute_command("REPLICAOF", "127.0.0.1", merging.port)
    await_event("the link is up", lambda: last.info("replication")["master_link_status"] == "up", every=0.02)
    mesh.partition([writer], [merging])
    writer.redis.delete("bull:q:removed")
    for first in range(0, 70000, 5000):
        writer.redis.mset({f"bull:q:{i}": "x" * 250 for i in range(first, first + 5000)})
    mesh.heal()
    await_event("the keys arrive", lambda: last.dbsize() == 70001, 120, every=0.05)
    assert last.exists("bull:q:removed") == 0
    writer.redis.flushall()
    await_event("the flush arrives", lambda: last.dbsize() == 0, 120, every=0.05)
    assert merging.redis.info("stats")["sync_full"] == 1
    last.execute_command("REPLICAOF", "NO", "ONE")


@pytest.mark.real_time("memory")
def test_a_document_that_fits_twice_is_merged_within_node_memory(make_mesh):
    """Merging the node's own document into a staged copy would take several more copies."""
    mesh = make_mesh([1, 1], relayed=True, writers="any", **TIGHT)
    mesh[0].redis.execute_command("JSON.SET", BITMAP, "$", '{"n":0}')
    for first in range(0, 180, 5):
        write_document(mesh[0], "a", range(first, first + 5))
        assert mesh[0].redis.wait(1, 50000) == 1
    mesh.partition([mesh[0]], [mesh[1]])
    for node, name in zip(mesh, "bc"):
        write_document(node, name, range(40))
    watch = MemoryWatch(mesh, every=0.02)
    mesh.heal()
    await_event("both have all members", lambda: all(try_call(node, "JSON.OBJLEN", BITMAP) == 261 for node in mesh), 120, every=0.2)
    watch.ended.set()
    watch.join()
    assert max(watch.peaks.values()) < 80 * MIB


@pytest.mark.real_time("memory")
def test_a_document_whose_edits_fit_in_no_answer_is_merged(make_mesh):
    """Its 60,000 counters take 4 MB on the wire, and the partition does not fit twice."""
    counters = 60000
    mesh = make_mesh([1, 1], relayed=True, writers="any", **{**TIGHT, "node_memory": "256mb"})
    fill(mesh)
    mesh[0].redis.execute_command("JSON.SET", BITMAP, "$", str([[0] * 1000] * (counters // 1000)))
    for row in range(counters // 1000):
        mesh[0].redis.execute_command("JSON.NUMINCRBY", BITMAP, f"$[{row}][*]", 1)
        assert mesh[0].redis.wait(1, 50000) == 1
    mesh.partition([mesh[0]], [mesh[1]])
    for row, node in enumerate(mesh):
        write_unsent(node, "JSON.ARRPOP", BITMAP, f"$[{row}]")
        node.redis.execute_command("JSON.NUMINCRBY", BITMAP, "$[-1][-1]", 1)
        measure(node, 80 * MIB)
        await_event("its buffers are returned", lambda node=node: node.status()["memory"]["used"] < 72 * MIB, every=0.05)
    watch = MemoryWatch(mesh, every=0.02)
    mesh.heal()

    def is_merged(node):
        assert not pause_causes(node)
        return try_call(node, "JSON.GET", BITMAP, "$[-1][-1]") == "[3]"
    await_event("both have both increments", lambda: all(map(is_merged, mesh)), 120, every=0.2)
    watch.ended.set()
    watch.join()
    assert max(watch.peaks.values()) < 80 * MIB
    assert [node.redis.execute_command("JSON.ARRLEN", BITMAP, "$[0:3]") for node in mesh] == [[999, 999, 1000]] * 2
