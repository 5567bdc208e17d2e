"""A replica of a sole primary shows each transaction whole or not at all, whatever fails."""
import re
import shutil

import pytest

from harness import await_event, seeded
from power import Disk
from support.failover import ask, call, connection, primary_of, try_call
from support.health import condition_details
from support.unsent_writes import confirm, converged, files, is_torn, read, replay, run, saved, tear, values


def test_a_replica_shows_no_part_of_a_transaction(make_mesh):
    mesh = make_mesh([2, 2], writers="primary")
    primary = primary_of(mesh)
    replica, = (node for node in mesh if node is not primary)
    keys = [f"k{i}" for i in range(8)]  # on all shards
    with connection(primary.port) as writer, connection(replica.port) as reader:
        for round_ in range(100):
            assert ask(writer, "MSET", *(word for key in keys for word in (key, round_))) == "OK"
            while (found := set(ask(reader, "MGET", *keys))) != {str(round_)}:
                assert len(found) == 1


def test_a_torn_replica_hides_the_part_and_does_not_lead_after_a_restart(make_mesh):
    replica, primary, (near, far) = tear(make_mesh)
    assert read(replica, "MGET", near, far) == "LOADING"
    primary.start()
    await_event("it has the rest", lambda: read(replica, "MGET", near, far) == ["1", "1"], every=0.05)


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
    await_event("it leads, or knows that it is torn", lambda: try_call(replica, "SET", "last", 1) == "OK" or is_torn(replica), every=0.05)
    assert is_torn(replica) or len(set(call(replica, "MGET", *keys))) == 1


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


def test_a_forced_failover_keeps_no_part(make_mesh):
    replica, primary, keys = tear(make_mesh)
    replica.ctl("cluster", "failover", "--force")
    assert await_event("it serves", lambda: (found := read(replica, "MGET", *keys)) != "LOADING" and found, every=0.05) == ["0", "0"]
    assert "data_lost" not in condition_details(replica) and (replica.directory / "bulkhead.undo").stat().st_size == 0
    primary.start()
    assert values(converged([replica, primary], replica)) == dict.fromkeys(keys, b"0")
    assert [sorted(t) for t in saved(primary)] == [sorted(f"SET {key} 1" for key in keys)]


def tear_for_good(make_mesh, tmp_path, *confirmed):
    """The primary loses the rest of the transaction, and the `confirmed` commands before it, with its power."""
    def keep_wal(primary):
        shutil.copytree(primary.directory / "wal", tmp_path / "wal")
        run(primary, *confirmed)
        confirm(primary, 1)
    replica, primary, keys = tear(make_mesh, keep_wal)
    shutil.rmtree(primary.directory / "wal")
    shutil.copytree(tmp_path / "wal", primary.directory / "wal")
    return replica, primary, keys


def test_a_part_whose_rest_is_lost_with_the_primarys_power_is_undone(make_mesh, tmp_path):
    replica, primary, keys = tear_for_good(make_mesh, tmp_path)
    mesh = [primary.start(), replica]
    assert values(converged(mesh, primary_of(mesh))) == dict.fromkeys(keys, b"0")
    assert not any("data_lost" in condition_details(node) for node in mesh)


def lose_undo_file(replica):
    replica.stop()
    (replica.directory / "bulkhead.undo").unlink()
    run(replica.start(), ("CONFIG", "SET", "replica-priority", 1))
    await_event("it knows that it is torn", lambda: is_torn(replica), every=0.05)


@pytest.mark.parametrize("former_primary", ["down", "forgotten", "empty"])
def test_a_replica_that_cannot_undo_its_part_leads_only_by_force(make_mesh, former_primary):
    replica, primary, keys = tear(make_mesh)
    lose_undo_file(replica)
    if former_primary == "empty":
        shutil.rmtree(primary.directory / "wal")
        primary.start()
        await_event("it hears all members", lambda: replica.cluster_status()["primary"]["members_heard"] == 2, every=0.05)
    if former_primary == "forgotten":
        replica.ctl("cluster", "forget", str(primary.node_id), "--force", "--accept-data-loss")
    assert try_call(replica, "SET", "early", 1) != "OK"
    advice = await_event("health advises", lambda: re.search(r"cannot undo it.*run (cluster .*--force)", condition_details(replica).get("no_primary", "")), every=0.05)
    replica.ctl(*advice[1].split())
    await_event("health reports it", lambda: "data_lost" in condition_details(replica), every=0.05)
    assert call(replica, "SET", "late", 1) == "OK" and call(replica, "MGET", *keys) == ["1", "0"]


@pytest.mark.parametrize("is_away", [False, True])
def test_a_whole_peer_leads_and_the_replica_saves_what_only_it_has(make_mesh, tmp_path, is_away):
    replica, primary, keys = tear_for_good(make_mesh, tmp_path, ("SET", "confirmed", 1))
    lose_undo_file(replica)
    if is_away:
        replica.stop()
        primary_of([primary.start()])
    mesh = [primary, replica]
    (replica if is_away else primary).start()
    if not is_away:
        advice = await_event("health advises", lambda: re.search(r"torn: wait, or run (cluster .*--force)", condition_details(primary).get("no_primary", "")), every=0.05)
        primary.ctl(*advice[1].split())
    assert primary_of(mesh) is primary
    await_event("health reports it", lambda: "unsent_writes" in condition_details(replica), every=0.05)
    assert values(converged(mesh, primary)) == dict.fromkeys(keys, b"0")
    assert not any("data_lost" in condition_details(node) for node in mesh)
    assert replay(replica) == 1 and call(primary, "GET", "confirmed") == "1"  # the part stays, since its key exists


def test_a_replica_that_cannot_undo_its_part_takes_the_rest(make_mesh):
    replica, primary, keys = tear(make_mesh)
    lose_undo_file(replica)
    mesh = [primary.start(), replica]
    assert values(converged(mesh, primary_of(mesh))) == dict.fromkeys(keys, b"1")
    assert not any("data_lost" in condition_details(node) or files(node) for node in mesh)
