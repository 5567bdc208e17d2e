"""A second failure, during a former primary's return or while a replica is torn, leaves each transaction whole and applies it at most once."""
import os
import re
import shutil
import signal

import pytest

from harness import await_event
from support.failover import call, primary_of, try_call
from support.health import condition_details
from support.memory import measure
from support.unsent_writes import confirm, converged, files, is_torn, read, replay, run, saved, tear, values
from support.withdrawals import CONFLICT, FILL, JOBS

TRANSFER = [("INCR", "a"), ("RPUSH", "jobs", "job"), ("INCR", "b")]


def fail_during_the_return(make_mesh, nodes, is_third_apart=False):
    """The successor rejects a transaction, and fails before it hears that this is saved. Returns the mesh and both nodes."""
    mesh = make_mesh([2] * nodes, relayed=True, writers="primary", failover_quorum=1, appendfsync="always")
    old = primary_of(mesh)
    rest = [node for node in mesh if node is not old]
    run(old, ("MSET", "a", 0, "b", 0))
    confirm(old, nodes - 1)
    if is_third_apart:
        run(rest.pop(), ("CONFIG", "SET", "replica-priority", 0))
    mesh.partition([old], rest)
    new = primary_of(rest)
    run(old, TRANSFER)
    run(new, ("SET", "a", 0))
    confirm(new, len(rest) - 1)
    run(old, ("CONFIG", "SET", "replica-priority", 0 if is_third_apart else 100))
    obstacle = old.directory / "unsent"
    obstacle.touch()
    old.allowed_errors += ["cannot save the writes"]
    mesh.partition([old, *rest])
    await_event("saving fails", lambda: "cannot save the writes" in old.log() and old.peer(new.node_id)["state"] != "down", every=0.02)
    os.kill(new.pid("gossip", 0), signal.SIGSTOP)
    obstacle.unlink()
    await_event("the file is written, or the link has ended first",
                lambda: list(old.directory.glob("unsent/*.pending")) or old.peer(new.node_id)["state"] == "down", every=0.02)
    assert not list(old.directory.glob("unsent/*.resp")), "it can be replayed while the node still has the transaction"
    new.allowed_errors += [r"gossip 0 .*killed by SIGKILL"]
    os.kill(new.pid("gossip", 0), signal.SIGKILL)
    new.crash()
    return mesh, old, new


@pytest.mark.parametrize("restarts", [False, True])
def test_a_second_judge_saves_nothing_again(make_mesh, restarts):
    mesh, old, new = fail_during_the_return(make_mesh, 3)
    third, = set(mesh) - {old, new}
    if restarts:
        old.crash()
        primary_of([third])
        old.start()
    assert primary_of([old, third]) is third
    new.start()
    assert values(converged(mesh, third)) == {"a": b"0", "b": b"0"}
    assert replay(third, [path for node in mesh for path in files(node)]) == []
    assert values(converged(mesh, third)) == {"a": b"1", "b": b"1", "jobs": [b"job"]}


def test_a_node_that_leads_with_a_rejected_transaction_offers_no_replay(make_mesh):
    mesh, old, new = fail_during_the_return(make_mesh, 2)
    primary_of([old])
    assert (call(old, "MGET", "a", "b"), call(old, "LLEN", "jobs")) == (["1", "1"], 1)
    assert not files(old) and not files(new)
    new.start()


def test_a_rejected_transaction_that_a_third_node_takes_without_a_ruling_is_not_offered(make_mesh):
    mesh, old, new = fail_during_the_return(make_mesh, 3, is_third_apart=True)
    third, = set(mesh) - {old, new}
    mesh.heal()
    # If it led first, it would rule on the transaction.
    await_event("it has the transaction", lambda: try_call(third, "MGET", "a", "b") == ["1", "1"], every=0.05)
    run(third, ("CONFIG", "SET", "replica-priority", 100))
    assert values(converged([old, third], primary_of([old, third]))) == {"a": b"1", "b": b"1", "jobs": [b"job"]}
    assert not files(old) and not files(third)
    new.start()


def test_a_replica_drops_what_its_former_primary_has_withdrawn(make_mesh):
    mesh = make_mesh([1, 1, 1], relayed=True, writers="primary", failover_quorum=1, peer_backlog_size="2mb")
    old = primary_of(mesh)
    new, replica = (node for node in mesh if node is not old)
    run(old, *[FILL["string"]] * JOBS)
    confirm(old, 2)
    mesh.partition([old, replica], [new])
    run(old, [("SETBIT", "{q}", 0, 1), CONFLICT], ("RPUSH", "{q}jobs", "job"))
    confirm(old, 1)
    run(replica, ("CONFIG", "SET", "replica-priority", 0))
    run(primary_of([new]), ("SET", "conflict", "new"))
    measure(new, 52 << 20)
    replica.stop()
    mesh.heal()
    await_event("it has withdrawn its writes", lambda: "has withdrawn" in old.log(), every=0.05)
    measure(new, 512 << 20)
    replica.start()
    await_event("the replica has caught up", lambda: try_call(replica, "GET", "conflict") == "new", every=0.05)
    confirm(new, 2)
    assert call(new, "EXISTS", "{q}jobs") == 0
    assert ["RPUSH {q}jobs job"] in saved(old) and not files(replica)


def test_a_forced_failover_keeps_no_part(make_mesh):
    replica, primary, keys = tear(make_mesh)
    replica.ctl("cluster", "failover", "--force")
    assert await_event("it serves", lambda: (found := read(replica, "MGET", *keys)) != "LOADING" and found, every=0.05) == ["0", "0"]
    assert "data_lost" not in condition_details(replica) and (replica.directory / "bulkhead.undo").stat().st_size == 0
    primary.start()
    await_event("the unsent transaction arrives", lambda: read(replica, "MGET", *keys) == ["1", "1"], every=0.05)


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
    assert primary_of(mesh) is primary
    await_event("health reports it", lambda: "unsent_writes" in condition_details(replica), every=0.05)
    assert values(converged(mesh, primary)) == dict.fromkeys(keys, b"0")
    assert not any("data_lost" in condition_details(node) for node in mesh)
    assert not replay(primary, files(replica)) and call(primary, "GET", "confirmed") == "1"


def test_a_replica_that_cannot_undo_its_part_takes_the_rest(make_mesh):
    replica, primary, keys = tear(make_mesh)
    lose_undo_file(replica)
    mesh = [primary.start(), replica]
    assert values(converged(mesh, primary_of(mesh))) == dict.fromkeys(keys, b"1")
    assert not any("data_lost" in condition_details(node) or files(node) for node in mesh)
