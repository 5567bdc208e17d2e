"""A replica of a primary is a prefix of its history, whatever fails."""
import contextlib
import itertools
import os
import re
import shutil
import signal
import threading
import time

import pytest

from harness import await_event, seeded
from modes import SETTINGS, writer_of
from power import Disk
from support.failover import ask, await_spread, call, connection, owner_of, primary_of, try_call
from support.health import condition_details
from support.processes import frozen
from support.state_sync import assert_export_fails
from support.strong import key_count
from support.unsent_writes import confirm, converged, files, read, run, saved, values
from support.wires import send


def start_with_keys(make_mesh, mode, shards, count):
    """Returns a primary, the other nodes, and keys whose order these keep: of all shards, but in cluster mode of that primary alone,
    and with a replication factor of one hash slot."""
    mesh = make_mesh(shards, **SETTINGS[mode])
    if mode in ("slots", "factor-primary"):
        await_spread(mesh)
        primary = owner_of(mesh, "{t}")
        names = (f"k{i}" if mode == "slots" else f"{{t}}{i}" for i in itertools.count())
        keys = list(itertools.islice((key for key in names if owner_of(mesh, key) is primary), count))
    else:
        primary, keys = writer_of(mesh), [f"k{i}" for i in range(count)]
    return primary, [node for node in mesh if node is not primary], keys


@contextlib.contextmanager
def stale_reader(replica):
    with connection(replica.port) as reader:
        if replica.settings.get("consistency") == "strong" or "cluster_enabled" in replica.settings:
            assert ask(reader, "READONLY") == "OK"
        yield reader


@pytest.mark.parametrize("mode, shards", [("primary", [2, 2]), ("strong", [2, 2, 2])], ids=["primary", "strong"])
def test_a_replica_shows_no_part_of_a_transaction(make_mesh, mode, shards):
    primary, (replica, *_), keys = start_with_keys(make_mesh, mode, shards, 8)
    with connection(primary.port) as writer, stale_reader(replica) as reader:
        for round_ in range(100):
            writer.send_command("MSET", *(word for key in keys for word in (key, round_)))  # a strong reply comes too late for the reads
            while (found := set(ask(reader, "MGET", *keys))) != {str(round_)}:
                assert len(found) == 1
            assert writer.read_response() == "OK"


@pytest.mark.parametrize("mode, shards", [("primary", [2, 3]), ("strong", [2, 3, 3]), ("slots", [2, 3])], ids=["primary", "strong", "slots"])
def test_a_replica_shows_no_write_before_an_earlier_one(make_mesh, mode, shards):
    primary, (replica, *_), keys = start_with_keys(make_mesh, mode, shards, 8)
    with connection(primary.port) as writer, stale_reader(replica) as reader:
        for round_ in range(1, 60):
            writer.send_packed_command(writer.pack_commands([("INCR", key) for key in keys]))
            while (found := [int(ask(reader, "GET", key) or 0) for key in reversed(keys)]) != [round_] * len(keys):
                assert found == sorted(found)
            assert [writer.read_response() for _ in keys] == [round_] * len(keys)


def send_until_closed(node, commands):
    with contextlib.suppress(ConnectionError):
        send(node, *commands)


@pytest.mark.parametrize("mode", ["primary", "strong", "slots", "factor-primary"])
def test_a_failover_keeps_no_write_without_the_earlier_ones(make_mesh, mode):
    """The primary dies as soon as a replica has a part of a long pipeline."""
    primary, replicas, keys = start_with_keys(make_mesh, mode, [3, 3, 3], 100)
    sender = threading.Thread(target=send_until_closed, args=(primary, [("SET", key, "x" * 50000) for key in keys]))
    sender.start()
    await_event("a replica has some keys", lambda: max(map(key_count, replicas)) >= 10, every=0.001)
    with frozen([primary.pid("gossip")]):
        primary.crash()
    sender.join()

    def lookup(key):
        """Only the key's primary runs a write."""
        return [reply for node in replicas if (reply := try_call(node, "SETNX", key, "new")) in (0, 1)]
    kept = [await_event("the key has a primary", lambda key=key: lookup(key), every=0.05) == [0] for key in keys]
    assert kept[0] and kept == sorted(kept, reverse=True)


def test_a_power_failure_leaves_a_replica_no_part(make_mesh):
    """Each of its shards keeps another amount of the WAL that was not synced."""
    mesh = make_mesh([4, 4], start=False, writers="primary", failover_quorum=1, consistency_wait=1)
    disks = {node: Disk(node.directory, seeded(), keeps=0.9) for node in mesh}
    for node in mesh:
        node.environment = disks[node].environment
    primary = primary_of(mesh.start())
    replica, = (node for node in mesh if node is not primary)
    keys = [primary.keys_on(shard, 1)[0] for shard in range(4)]
    await_event("the replica holds its partitions", lambda: "has caught up" in replica.log(), every=0.05)
    with connection(primary.port) as link:
        for round_ in range(30):
            assert ask(link, "MSET", *(word for key in keys for word in (key, round_))) == "OK"
            assert ask(link, "WAIT", 1, 60000) == 1 if round_ else ask(link, "WAITAOF", 1, 1, 60000) == [1, 1]
    replica.crash()
    primary.crash()
    disks[replica].fail()
    replica.start()
    await_event("it leads", lambda: try_call(replica, "SET", "last", 1) == "OK", every=0.05)
    assert len(set(call(replica, "MGET", *keys))) == 1


def test_a_search_on_a_replica_shows_no_part_of_a_transaction(make_mesh):
    mesh = make_mesh([2, 2], writers="primary")
    primary = primary_of(mesh)
    replica, = (node for node in mesh if node is not primary)
    run(primary, ("FT.CREATE", "i", "PREFIX", 1, "k", "SCHEMA", "round", "NUMERIC"))
    confirm(primary, 1)
    with connection(replica.port) as reader:
        for round_ in range(30):
            run(primary, [("HSET", f"k{i}", "round", round_) for i in range(8)])  # on all shards
            while (found := ask(reader, "FT.SEARCH", "i", f"@round:[{round_} {round_}]", "LIMIT", 0, 0)) != [8]:
                assert found == [0]


def start_for_a_load(make_mesh, nodes=2):
    return make_mesh([2] * nodes, relayed=True, writers="primary", failover_quorum=1, appendfsync="always", consistency_wait=1,
                     worker_stall_ms=600000, peer_backlog_size="1mb")


def crash_in_a_load(mesh):
    """Returns a replica that has died with one of two copies loaded, its dead primary, and the keys. A third node gets no write."""
    primary = primary_of(mesh)
    replica, *others = (node for node in mesh if node is not primary)
    for node in others:
        run(node, ("CONFIG", "SET", "replica-priority", 0))
    mesh.partition([primary, replica])
    near, far = primary.keys_on(0, 1)[0], primary.keys_on(1, 1)[0]
    run(primary, ("SET", near, 0), ("SET", far, 0))
    confirm(primary, 1)
    run(replica, ("CONFIG", "SET", "replica-priority", 0))
    mesh.partition([primary], [replica])
    await_event("the link is down", lambda: "no_primary" in condition_details(replica), every=0.05)
    os.kill(replica.pid("worker", 1), signal.SIGSTOP)
    run(primary, *[("SET", near, "x" * 100000)] * 12, ("MSET", near, 1, far, 1))  # more than the backlog holds
    mesh.partition([primary, replica])
    await_event("it loads", lambda: "loading the copies" in replica.log(), every=0.05)
    for words in ("GET", near), ("MGET", near, far), ("EVAL", "return redis.call('GET', ARGV[1])", 0, near), ("DBSIZE",), ("FT.SEARCH", "i", "*"):
        assert read(replica, *words) == "LOADING", words
    await_event("health reports it", lambda: "catching_up" in condition_details(replica), every=0.05)
    replica.crash()
    primary.crash()
    return replica, primary, (near, far)


def test_a_replica_finishes_a_load_without_its_primary(make_mesh):
    replica, _, keys = crash_in_a_load(start_for_a_load(make_mesh))
    run(replica.start(), ("CONFIG", "SET", "replica-priority", 100))
    await_event("it leads", lambda: try_call(replica, "SET", "last", 1) == "OK", every=0.05)
    assert call(replica, "MGET", *keys) == ["1", "1"] and "data_lost" not in condition_details(replica)
    await_event("the file is emptied", lambda: (replica.directory / "bulkhead.redo").stat().st_size == 0, every=0.05)


def test_a_replica_in_a_load_is_not_exported(make_mesh, tmp_path):
    replica, _, _ = crash_in_a_load(start_for_a_load(make_mesh))
    assert_export_fails(replica, tmp_path / "dump.rdb")


def test_a_node_serves_its_own_slots_while_it_loads_the_others(make_mesh):
    mesh = make_mesh([2, 2], writers="primary", cluster_enabled="yes", failover_quorum=1, appendfsync="always",
                     worker_stall_ms=600000, peer_backlog_size="1mb", down_after_milliseconds=600000)
    await_spread(mesh)
    node, peer = mesh
    own = next(key for key in node.keys_on(0, 20) if owner_of(mesh, key) is node)
    near, far = (next(key for key in node.keys_on(shard, 20) if owner_of(mesh, key) is peer) for shard in (0, 1))
    for key in near, far:
        run(peer, ("SET", key, 0))
    time.sleep(2)  # the partitions become plain in rounds, which must not be waiting for the worker
    assert call(peer, "WAITAOF", 1, 1, 60000) == [1, 1]
    os.kill(node.pid("worker", 1), signal.SIGSTOP)
    os.kill(node.pid("gossip", 0), signal.SIGSTOP)
    run(peer, *[("SET", near, "x" * 100000)] * 30, ("SET", near, 1), ("SET", far, 1))  # more than the backlog holds
    os.kill(node.pid("gossip", 0), signal.SIGCONT)
    await_event("it loads", lambda: "loading the copies" in node.log(), every=0.05)
    assert call(node, "EVAL", "return redis.call('INCR', KEYS[1])", 1, own) == 1
    assert set(call(node, "SCAN", 0, "COUNT", 1)[1]) <= {own}
    assert "LOADING" in str(try_call(node, "EVAL_RO", "return redis.pcall('GET', ARGV[1]).err", 1, own, near))
    os.kill(node.pid("worker", 1), signal.SIGCONT)


def tear(mesh):
    replica, primary, keys = crash_in_a_load(mesh)
    (replica.directory / "bulkhead.redo").unlink()
    run(replica.start(), ("CONFIG", "SET", "replica-priority", 100))
    await_event("it knows that it is torn", lambda: "lacks writes that came before" in replica.cluster_status().get("primary", {}).get("obstacle", ""), every=0.05)
    assert read(replica, "GET", keys[0]) == "LOADING"
    return replica, primary, keys


@pytest.mark.parametrize("former_primary", ["down", "forgotten", "empty"])
def test_a_torn_replica_leads_only_by_force(make_mesh, former_primary):
    replica, primary, keys = tear(start_for_a_load(make_mesh))
    if former_primary == "empty":
        shutil.rmtree(primary.directory / "wal")
        primary.start()
        await_event("it hears all members", lambda: replica.cluster_status()["primary"]["members_heard"] == 2, every=0.05)
    if former_primary == "forgotten":
        replica.ctl("cluster", "forget", str(primary.node_id), "--force", "--accept-data-loss")
    assert try_call(replica, "SET", "early", 1) != "OK"
    advice = await_event("health advises", lambda: re.search(r"lacks writes.*run (cluster .*--force)", condition_details(replica).get("no_primary", "")), every=0.05)
    replica.ctl(*advice[1].split())
    await_event("health reports it", lambda: "data_lost" in condition_details(replica), every=0.05)
    assert call(replica, "SET", "late", 1) == "OK" and call(replica, "MGET", *keys) == ["1", "0"]


def test_a_torn_replica_takes_the_rest_from_its_primary(make_mesh):
    replica, primary, keys = tear(start_for_a_load(make_mesh))
    mesh = [primary.start(), replica]
    assert values(converged(mesh, primary_of(mesh))) == dict.fromkeys(keys, b"1")
    assert not any("data_lost" in condition_details(node) or files(node) for node in mesh)


def test_a_torn_replica_saves_the_confirmed_writes_that_a_forced_primary_lacks(make_mesh):
    mesh = start_for_a_load(make_mesh, 3)
    old = primary_of(mesh)
    run(old, ("SET", "shared", 1))
    confirm(old, 2)
    replica, _, (near, far) = tear(mesh)
    other, = (node for node in mesh if node not in (old, replica))
    mesh.heal()
    other.await_peers(1)
    run(other, ("CONFIG", "SET", "replica-priority", 100))
    await_event("it waits for the torn replica", lambda: f"node {replica.node_id} has writes that this node lacks" in
                condition_details(other).get("no_primary", ""), every=0.05)
    assert try_call(other, "SET", "early", 1) != "OK"
    other.ctl("cluster", "failover", "--force")
    assert primary_of([replica, other]) is other
    assert values(converged([replica, other], other)) == {"shared": b"1"}
    assert f"SET {far} 0" in itertools.chain(*saved(replica))
