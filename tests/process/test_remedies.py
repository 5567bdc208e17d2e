"""Follows the advice of messages and of the runbook, in the state that gives it. The commands are taken from the text."""
import os
import re
import resource
import shutil
import signal
import time

import pytest
import redis

import harness
from harness import await_event
from installation import install_with_failing_worker
from resharding import note_count
from test_archive import archived, await_archived, restore
from test_health import await_conditions, file_size_limit

KEYS = {f"k{i}": "v" * 100 for i in range(100)}


def advised(text, verb, **placeholders):
    """Returns the words of the last bulkheadctl command in the text that begins with that verb."""
    words = re.findall(rf"bulkheadctl ({verb}(?: (?:--[a-z-]+|\d+|[A-Z]+)\b)*)", text)[-1].split()
    return [str(placeholders.get(word, word)) for word in words]


def runbook(alert):
    return re.search(rf"^### {alert}\n(.*?)(^#|\Z)", (harness.TOP / "docs/MONITORING.md").read_text(), re.S | re.M)[1]


def await_logged(node, text):
    return await_event(f"the log says {text}", lambda: next((line for line in node.log().splitlines() if text in line), None))


def test_a_held_worker(make_cluster, tmp_path):
    switch = install_with_failing_worker(tmp_path / "programs", 78)
    node = make_cluster(shards=1, appendonly="yes", programs=switch.parent)
    node.expect_errors("worker 0")
    node.client().mset(KEYS)
    switch.touch()
    node.kill("worker", 0)
    advice = await_logged(node, "is held")
    switch.unlink()
    node.ctl(*advised(advice, "restart worker"))
    assert node.client().dbsize() == len(KEYS)


def test_a_frozen_worker(make_cluster):
    node = make_cluster(shards=1)
    node.expect_errors("worker 0.*SIGKILL")
    node.client().mset(KEYS)
    node.kill("worker", 0, signal.SIGSTOP)
    await_conditions(node, "process_down")
    node.ctl(*advised(runbook("BulkheadProcessDown"), "restart worker", N=0))
    assert node.client().dbsize() == len(KEYS)


def test_a_setting_of_new_processes(make_cluster):
    node = make_cluster(shards=1, config="core-dump = yes\n")
    (node.directory / "bulkhead.conf").write_text("core-dump = no\n")
    node.ctl("reload")
    node.ctl(*advised(await_logged(node, "newly started processes"), "restart"))
    assert [resource.prlimit(node.pid(role), resource.RLIMIT_CORE)[0] for role in ("worker", "proxy")] == [0, 0]


def test_a_failed_checkpoint(make_cluster):
    node = make_cluster(shards=1, appendonly="yes")
    node.expect_errors("cannot be written", "the checkpoint of shard 0 has failed")
    with file_size_limit(node.pid("worker"), 0):
        node.client().set("key", 1)
        assert node.ctl("checkpoint", check=False).returncode != 0
    await_conditions(node, "checkpoint_failed")
    node.ctl(*advised(runbook("BulkheadCheckpointFailing"), "checkpoint"))
    await_conditions(node)


def test_a_corrupt_checkpoint_before_it_is_archived(make_cluster, tmp_path):
    place = tmp_path / "archive"
    node = make_cluster(shards=1, **archived(place))
    node.expect_errors("archive")
    node.client().mset(KEYS)
    node.ctl("checkpoint")
    for path in node.directory.glob("wal/*/*"):
        if path.suffix != ".log" and path.stat().st_size > 1000:
            path.write_bytes(bytes(100))
    place.mkdir()
    node.ctl(*advised(await_logged(node, "is corrupt"), "checkpoint"))
    await_archived(node)
    await_conditions(node)


def test_too_many_clients(make_cluster):
    node = make_cluster(shards=1, config="maxclients = 1\n")
    holder = node.client()
    holder.ping()
    await_conditions(node, "max_clients")
    (node.directory / "bulkhead.conf").write_text("maxclients = 10\n")
    node.ctl(*advised(runbook("BulkheadTooManyClients"), "reload"))
    assert node.client().ping()


@pytest.mark.parametrize("remedy", ["reshard", "remove"])
def test_a_configuration_from_before_a_reshard(make_cluster, remedy):
    node = make_cluster(shards=1, appendonly="yes")
    node.client().mset(KEYS)
    node.ctl("reshard", "2")
    assert node.stop() == 0
    node.start_again()
    advice = await_logged(node, "of its last reshard")
    if remedy == "reshard":
        node.ctl(*advised(advice, "reshard"))
    else:
        os.unlink(re.search(r"remove (\S+)", advice)[1])
        assert node.stop() == 0
        node.start_again()
    assert note_count(node) == 1 and node.client().dbsize() == len(KEYS) and node.stop() == 0


def export_of(make_cluster, path):
    source = make_cluster(shards=1)
    source.client().mset(KEYS)
    source.ctl("export", path)
    return path


def test_an_rdb_file_beside_a_wal(make_cluster):
    node = make_cluster(shards=1, appendonly="yes")
    node.client().set("own", 1)
    assert node.stop() == 0
    path = export_of(make_cluster, node.directory / "dump.rdb")
    node.start_again()
    node.ctl(*advised(await_logged(node, "has its own WAL"), "import"), path)
    assert node.client().dbsize() == len(KEYS) + 1


def test_an_aof_beside_a_wal(make_cluster):
    node = make_cluster(shards=1, appendonly="yes")
    node.client().set("own", 1)
    assert node.stop() == 0
    path = node.directory / "appendonly.aof"
    path.write_bytes(harness.resp("SET", "theirs", "1"))
    node.start_again()
    node.ctl(*advised(await_logged(node, "has its own WAL"), "import"), path)
    assert node.client().get("theirs") == "1"


def test_a_truncated_rdb_file(make_cluster, tmp_path):
    node = make_cluster(shards=1)
    node.expect_errors(r"cannot load|dump\.rdb")
    assert node.stop() == 0
    path = export_of(make_cluster, node.directory / "dump.rdb")
    os.truncate(path, path.stat().st_size // 2)
    node.launch()
    assert node.process.wait(60) == 78
    advice = await_logged(node, "move it away")
    path = path.rename(tmp_path / "moved.rdb")
    node.start_again()
    node.ctl(*advised(advice, "import"), path, check=False)
    assert 0 < node.client().dbsize() < len(KEYS)


def test_promoting_a_member(make_mesh):
    mesh = make_mesh([1, 1], writers="primary")
    replica = await_event("one is a replica", lambda: next((n for n in mesh if n.status()["node_role"] == "replica"), None), every=0.05)
    with pytest.raises(redis.ResponseError) as refusal:
        replica.redis.execute_command("REPLICAOF", "NO", "ONE")
    words = advised(str(refusal.value), "cluster failover", ID=replica.node_id)
    await_event("it is ready to take over", lambda: replica.ctl(*words, check=False).returncode == 0, every=0.1)
    await_event("it is the primary", lambda: replica.status()["node_role"] == "primary", every=0.05)


def refused_start(node, text):
    """Returns the line that says why."""
    node.expect_errors(text)
    node.launch()
    assert node.process.wait(60) == 78
    return await_logged(node, text)


@pytest.mark.parametrize("name, advice", [
    ("bulkhead.overrides", "remove the file to start without the settings"), ("bulkhead.shards", "set shards and remove that file"),
    ("bulkhead.members", "remove it so that the node learns the members"), ("bulkhead.users", "get the others from the peers"),
    ("bulkhead.users.restored", "remove the file to start without them")])
def test_a_corrupt_file_of_the_supervisor(make_mesh, name, advice):
    node, peer = make_mesh([1, 1], replicate_users="yes")
    peer.redis.mset(KEYS)
    peer.redis.execute_command("ACL", "SETUSER", "app")
    assert node.stop() == 0
    (node.directory / name).write_text("corrupt\n")
    assert name in refused_start(node, advice)
    (node.directory / name).unlink()
    node.start().await_catch_up()
    assert node.client().dbsize() == len(KEYS) and "app" in node.client().acl_users()


@pytest.mark.parametrize("remedy", ["appendonly", "move"])
def test_an_aof_that_is_much_older_than_the_rdb_file(make_cluster, remedy):
    node = make_cluster(shards=1)
    assert node.stop() == 0
    export_of(make_cluster, node.directory / "dump.rdb")
    aof = node.directory / "appendonly.aof"
    aof.write_bytes(harness.resp("SET", "old", "1"))
    os.utime(aof, (time.time() - 7200,) * 2)
    node.settings = {}
    refused_start(node, "Set appendonly yes to load it, or move it away")
    if remedy == "move":
        aof.rename(aof.with_name("moved"))
    else:
        node.settings["appendonly"] = "yes"
    node.start_again()
    assert node.client().dbsize() == (len(KEYS) if remedy == "move" else 1) and node.stop() == 0


def test_a_restore_that_cannot_be_installed(make_mesh):
    (node,) = make_mesh([1])
    node.redis.mset(KEYS)
    assert node.stop() == 0
    node.ctl("cluster", "restore", "--to-time", "1", "--empty")
    node.settings["cluster_merge_data"] = "yes"
    shutil.rmtree(re.search(r"Correct that, or remove (\S+)", refused_start(node, "cannot install the restored data"))[1])
    assert node.start().client().dbsize() == len(KEYS)


def test_a_restore_over_a_wal_or_into_a_gap(make_cluster, tmp_path):
    place = tmp_path / "archive"
    place.mkdir()
    node = make_cluster(shards=1, **archived(place))
    node.client().mset(KEYS)
    await_archived(node)
    assert node.stop() == 0
    assert "move it away" in restore(place, node.directory, code=73)
    (node.directory / "wal").rename(tmp_path / "moved")
    restore(place, node.directory)
    node.shards = 2
    node.start_again()
    node.before = node.census()
    await_archived(node)
    assert node.client().dbsize() == len(KEYS)
    begun_ms = int(re.search(r"history 2 (\d+)", (place / "manifest").read_text())[1])
    answer = restore(place, tmp_path / "gap", "--to-time", str(begun_ms - 1), code=65)
    for number, nearest in enumerate(re.search(r"in a gap .* nearest restorable times are (\S+) and (\S+)", answer).groups()):
        restore(place, tmp_path / f"nearest{number}", "--to-time", nearest)


def test_a_setting_that_members_take_only_at_a_restart(make_mesh):
    mesh = make_mesh([1, 1], config="hz = 10\n")
    advice = mesh[0].ctl("cluster", "config", "set", "databases", "8", check=False).stderr
    for node in mesh:
        (node.directory / "bulkhead.conf").write_text("databases = 8\n")
    mesh[0].ctl(*advised(advice, "cluster restart"))
    assert [node.client().config_get("databases") for node in mesh] == [{"databases": "8"}] * 2


def test_a_repair_of_an_intact_shard(make_mesh):
    node, _ = make_mesh([1, 1])
    node.redis.mset(KEYS)
    node.ctl(*advised(node.ctl("cluster", "repair-shard", "0", check=False).stderr, "checkpoint"))
    assert node.redis.dbsize() == len(KEYS) and node.redis.info("persistence")["rdb_changes_since_last_save"] == 0


def test_a_member_that_is_no_longer_listed(make_mesh):
    node, peer = mesh = make_mesh([1, 1], start=False)
    node.config = f"peers = {node.settings.pop('peers')}\n"
    mesh.start()
    (node.directory / "bulkhead.conf").write_text("peers =\n")
    node.ctl("reload")
    peer.ctl(*advised(await_logged(node, "is no longer in peers"), "cluster leave"))
    await_event("it is no member", lambda: node.cluster_status()["peers"] == [], every=0.05)
