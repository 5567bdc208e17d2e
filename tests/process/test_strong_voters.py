"""`consistency = strong` as an operator sees it: settings, founding, restarts, backups, voters and recovery."""
import contextlib
import re
import shutil
import subprocess

import pytest
import redis

import harness
from harness import await_event
from support.failover import ask, connection, primary_of, try_call
from support.strong import await_reply, await_stale, await_status, start_with_key
from support.wires import lines, send


def await_obstacle(node, part):
    await_event(f"node {node.node_id} says {part!r}",
                lambda: part in node.cluster_status().get("primary", {}).get("obstacle", ""), every=0.02)


@pytest.mark.parametrize("options, cause", [
    (["--replication-factor", "3"], "strong mode requires replication-factor 0"),
    (["--writers", "any"], "remove writers = any"),
    (["--failover-quorum", "1"], "remove failover-quorum"),
    (["--serve-while-syncing", "yes"], "remove serve-while-syncing"),
])
def test_settings_that_contradict_the_mode_are_refused(tmp_path, options, cause):
    result = subprocess.run([harness.BIN / "bulkheadd", "--check", "--dir", tmp_path, "--node-id", "1", "--consistency", "strong",
                             *options], capture_output=True, text=True, check=False)
    assert result.returncode != 0 and cause in result.stderr


def test_a_cluster_moves_to_the_mode_and_back(make_mesh):
    mesh = a, b, c = make_mesh((1, 2, 1))
    a.redis.set("key", "eventual")
    b.redis.rpush("queue", "job")
    mesh.await_converged()
    for node in mesh:
        node.stop()
    a.settings["consistency"] = b.settings["consistency"] = "strong"
    for node in mesh:
        node.start()
    await_event("the odd node is refused",
                lambda: "consistency is strong on node 1 and eventual on node 3" in a.peer(3).get("last_error", ""))
    await_obstacle(a, "founded once every member")
    c.stop()
    c.settings["consistency"] = "strong"
    c.start()
    await_reply(mesh, "eventual", "GET", "key")
    await_reply(mesh, "OK", "SET", "key", "strong")
    await_status(mesh, "voters", "1,2,3")
    assert "voters: 1,2,3" in a.ctl("cluster", "status")

    for node in mesh:
        node.stop()
        node.settings["consistency"] = "eventual"
    mesh.start()
    await_reply(mesh, "strong", "GET", "key")
    await_reply(mesh, "job", "LINDEX", "queue", 0)
    assert all("ballot" not in (node.directory / "bulkhead.members").read_text() for node in mesh)


def test_a_clean_stop_keeps_the_vote_and_a_copy_does_not(make_mesh, tmp_path):
    mesh = a, b, c = start_with_key(make_mesh)
    b.stop()
    shutil.copytree(b.directory, tmp_path / "backup", ignore=shutil.ignore_patterns("*.sock", b.log_path.name))
    c.stop()
    a.stop()
    a.start()
    b.start()
    await_reply([a, b], "OK", "SET", "key", "second")
    assert "no vote" not in a.log() + b.log()

    a.stop()
    b.stop()
    b.lose_disk()
    shutil.copytree(tmp_path / "backup", b.directory, dirs_exist_ok=True)
    b.start()
    c.start()
    await_obstacle(c, "may have lost writes")
    await_status([b], "vote", "recovering")
    assert "the data directory is a copy" in b.log()
    for node in b, c:
        await_event("health warns", lambda: "fewer working voters" in node.ctl("health", check=False).stdout)
    a.start()
    await_reply(mesh, "second", "GET", "key")
    await_status(mesh, "vote", "voter")
    await_status(mesh, "possible_loss_epoch", 0)


def test_a_cluster_is_founded_again_from_an_old_copy(make_mesh, tmp_path):
    mesh = _, restored, _ = start_with_key(make_mesh)
    await_stale([restored], "first", "GET", "key")
    restored.stop()
    shutil.copytree(restored.directory / "wal", tmp_path / "wal")
    await_reply(mesh, "OK", "FLUSHALL")
    for node in mesh:
        node.stop()
        node.lose_disk()
    shutil.copytree(tmp_path / "wal", restored.directory / "wal")
    for node in mesh:
        node.start()
    await_reply(mesh, "OK", "SET", "other", 1)
    await_stale(mesh, "first", "GET", "key")


def test_restarts_and_upgrades_keep_the_data_and_the_votes(make_mesh):
    mesh = start_with_key(make_mesh, (2, 1, 1), shutdown_timeout=60)
    count = 0
    await_reply(mesh, "OK", "SET", "count", count)
    for step in (["restart", "gossip"], ["restart", "--rolling"], ["upgrade"], None):
        for node in mesh:
            if step:
                node.ctl(*step)
            else:
                node.stop()
                node.start()
            await_reply(mesh, str(count), "GET", "count")
            count += 1
            await_reply(mesh, "OK", "SET", "count", count)
            await_status(mesh, "vote", "voter")
    for node in mesh:
        assert "no vote" not in node.log() and "lacks writes" not in node.log()


def test_a_primary_that_is_replaced_during_a_restart_closes_its_clients(make_mesh):
    mesh = start_with_key(make_mesh, relayed=True)
    primary = primary_of(mesh)
    others = [node for node in mesh if node is not primary]
    link = send(primary, ["GET", "key"])
    assert lines(link, 2)[-1] == "first"
    mesh.partition([primary], others, mode="silent")
    await_reply(others, "OK", "SET", "key", "second")
    await_obstacle(primary, "hears 1 of the 3 voters")
    primary.ctl("restart", "proxy", "0")
    mesh.heal()
    assert lines(link, 1) == []


def test_a_voter_without_a_direct_link_is_reported(make_mesh):
    mesh = start_with_key(make_mesh, relayed=True)
    primary = primary_of(mesh)
    near, far = (node for node in mesh if node is not primary)
    mesh.partition([primary, near], [near, far], mode="silent")
    await_event("health warns", lambda: f"node {far.node_id} is up, but" in primary.ctl("health", check=False).stdout, every=0.05)


def test_one_handover_follows_another(make_mesh):
    """The successor has also seen the request that made it the primary."""
    mesh = start_with_key(make_mesh)
    primary = primary_of(mesh)
    for _ in mesh:
        successor = mesh[(mesh.index(primary) + 1) % len(mesh)]
        await_event("the successor is ready", lambda: "cannot take over" not in primary.ctl(
            "cluster", "failover", "--to", str(successor.node_id), check=False).stderr, every=0.05)
        assert re.search(f"steps down for node {successor.node_id}|a handover failed", primary.log())
        await_reply(mesh, "first", "GET", "key")
        primary = primary_of(mesh)


def test_a_replacement_without_the_setting_serves_nobody(make_mesh):
    mesh = start_with_key(make_mesh)
    primary = primary_of(mesh)
    node = next(node for node in mesh if node is not primary)
    node.stop()
    node.lose_disk()
    node.settings["consistency"] = "eventual"
    node.start_syncing()
    await_event("it says why", lambda: "refusing clients: the peers have consistency = strong" in node.log(), every=0.02)
    await_event("health fails", lambda: node.ctl("health", check=False).returncode == 1, every=0.02)
    with pytest.raises(redis.BusyLoadingError):
        node.client().set("key", "lost")
    node.stop()
    node.settings["consistency"] = "strong"
    node.start()
    await_stale([node], "first", "GET", "key")


def test_two_members_elect_nobody(make_mesh):
    for node in make_mesh((1, 1), consistency="strong"):
        await_obstacle(node, "needs at least 3 members")
        assert try_call(node, "SET", "key", 1) != "OK"
        assert "remove writers = any" in try_call(node, "CONFIG", "SET", "writers", "any")
        assert "remove failover-quorum" in try_call(node, "CONFIG", "SET", "failover-quorum", 1)


def test_a_fourth_member_votes_once_another_has_left(make_mesh):
    mesh = make_mesh((1, 1, 1, 1), consistency="strong")
    await_reply(mesh, "OK", "SET", "key", "first")
    primary = primary_of(mesh)
    voters = [int(word) for word in primary.cluster_status()["voters"].split(",")]
    spare, = (node for node in mesh if node.node_id not in voters)
    await_event("the status gives the cause", lambda: "only 3, 5 or 7 members vote" in spare.ctl("cluster", "status"))
    assert "safe to stop" in primary.ctl("cluster", "leave")
    rest = [node for node in mesh if node is not primary]
    await_status(rest, "voters", ",".join(str(node.node_id) for node in rest))
    await_reply(rest, "first", "GET", "key")
    assert "needs 3 members" in spare.ctl("cluster", "leave", check=False).stderr


def test_recovery_after_losing_the_majority(make_mesh):
    mesh = start_with_key(make_mesh)
    survivor = primary_of(mesh)
    first, second = (node for node in mesh if node is not survivor)
    assert "see cluster recover" in survivor.ctl("cluster", "failover", "--force", check=False).stderr
    first.crash()
    second.crash()
    await_obstacle(survivor, "hears 1 of the 3 voters")
    await_event("it needs --force", lambda: "needs 3 members" in survivor.ctl("cluster", "forget", str(first.node_id), check=False).stderr)
    survivor.ctl("cluster", "forget", str(first.node_id), "--force")
    assert "see cluster recover" in survivor.ctl("cluster", "forget", str(second.node_id), "--force", check=False).stderr
    await_event("a dry run works", lambda: survivor.ctl("cluster", "recover", "--dry-run", check=False).returncode == 0)
    said = survivor.ctl("cluster", "recover", "--accept-data-loss")
    assert f"node {second.node_id} is forgotten" in said and "acknowledged later are lost" in said
    await_reply([survivor], "first", "GET", "key")
    await_event("the status shows it", lambda: "possible loss" in survivor.ctl("cluster", "status"))
    for node in (first, second):
        node.lose_disk()
        node.start()
    await_status(mesh, "voters", "1,2,3")


def test_replicas_lead_clients_to_the_primary(make_mesh):
    mesh = make_mesh((1, 1, 1), start=False, consistency="strong")
    for node in mesh:
        node.settings.update(sentinel_port=harness.free_port(), primary_port=harness.free_port())
    mesh.start()

    def reply(port, *words):
        with contextlib.suppress(redis.RedisError), connection(port) as link:
            return ask(link, *words)
        return None
    for node in mesh:
        await_event(f"node {node.node_id} names the primary", lambda: reply(
            node.settings["sentinel_port"], "SENTINEL", "GET-MASTER-ADDR-BY-NAME", "bulkhead") == ["127.0.0.1", str(primary_of(mesh).port)], every=0.02)
        assert reply(node.settings["sentinel_port"], "SENTINEL", "REPLICAS", "bulkhead") == []
        await_event(f"node {node.node_id} relays", lambda: reply(node.settings["primary_port"], "SET", "key", 1) == "OK", every=0.02)
