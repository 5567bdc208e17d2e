"""Follows the advice of messages and of the runbook, in the state that gives it. The commands are taken from the text."""
import os
import re
import resource
import shutil
import signal
import subprocess
import time

import pytest
import redis

import harness
from harness import await_event
from installation import install_with_failing_worker
from resharding import note_count
from support.archives import archived, await_archived, now_ms, restore, state
from support.disks import file_size_limit
from support.failover import try_call
from support.health import await_conditions
from support.processes import restart_with
from support.remedies import KEYS, advised, await_logged, export_of, refused_start
from support.wall_clock import HOUR, Clock


def runbook(alert):
    return re.search(rf"^### {alert}\n(.*?)(^#|\Z)", (harness.TOP / "docs/operate/RUNBOOK.md").read_text(), re.S | re.M)[1]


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


def test_idle_clients(make_cluster):
    assert "set `timeout`" in runbook("BulkheadTooManyClients")
    node = make_cluster(shards=1, maxclients=2)
    leaked, operator = node.client(), node.client()
    assert leaked.ping() and operator.ping()
    await_conditions(node, "max_clients")
    operator.config_set("timeout", 1)
    await_conditions(node)
    assert node.client().ping()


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


def test_an_rdb_file_beside_a_wal(make_cluster):
    node = make_cluster(shards=1, appendonly="yes")
    node.client().set("own", 1)
    path = export_of(make_cluster, node.directory / "dump.rdb")
    assert node.stop() == 0
    node.start_again()
    node.ctl(*advised(await_logged(node, "has its own WAL"), "import"), path)
    assert node.client().dbsize() == len(KEYS) + 1


@pytest.mark.parametrize("how", ["cp", "cp -p", "cp and chmod -R"])
def test_a_backup_that_is_put_beside_a_wal(make_cluster, tmp_path, how):
    """That is how a backup is restored in Redis."""
    backup = export_of(make_cluster, tmp_path / "backup.rdb")
    node = make_cluster(shards=1, appendonly="yes")
    assert node.client().set("own", 1) and node.stop() == 0
    stopped_ns = max(path.stat().st_ctime_ns for path in node.directory.rglob("*"))
    copy, path = shutil.copy2 if how == "cp -p" else shutil.copy, node.directory / "dump.rdb"
    await_event("the file is newer", lambda: copy(backup, path) and path.stat().st_ctime_ns > stopped_ns)
    if "chmod" in how:
        subprocess.run(["chmod", "-R", "u+r", node.directory], check=True)
    for _ in range(2):
        assert "Move away the one" in refused_start(node, "has changed since the server stopped")
    (node.directory / "wal").rename(tmp_path / "wal.old")
    node.start_again()
    assert node.client().dbsize() == len(KEYS)


def test_a_change_of_all_files_modes_is_no_backup(make_cluster):
    """Kubernetes does that whenever it mounts a volume."""
    node = make_cluster(shards=1, appendonly="yes")
    assert node.client().set("own", 1) and node.client().save() and node.stop() == 0
    for path in sorted(node.directory.rglob("*"), reverse=True):
        time.sleep(0.005)  # a tick of the clock for file times
        path.chmod(path.stat().st_mode)
    node.start_again()
    assert node.client().get("own") == "1"


def test_an_aof_beside_a_wal(make_cluster):
    node = make_cluster(shards=1, appendonly="yes")
    node.client().set("own", 1)
    path = node.directory / "appendonly.aof"
    path.write_bytes(harness.resp("SET", "theirs", "1"))
    assert node.stop() == 0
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


@pytest.mark.parametrize("name, advice", [
    ("bulkhead.overrides", "remove the file to start without the settings"), ("bulkhead.shards", "set shards and remove that file"),
    ("bulkhead.members", "remove it so that the node learns the members"), ("bulkhead.users", "get the others from the peers"),
    ("bulkhead.users.restored", "remove the file to start without them"), ("bulkhead.members", "restore it")])
def test_a_corrupt_file_of_the_supervisor(make_mesh, name, advice):
    node, peer = make_mesh([1, 1], replicate_users="yes")
    peer.redis.mset(KEYS)
    peer.redis.execute_command("ACL", "SETUSER", "app")
    assert node.stop() == 0
    path = node.directory / name
    backup = path.read_bytes() if advice == "restore it" else None
    path.write_text("corrupt\n")
    assert name in refused_start(node, advice)
    if backup:
        path.write_bytes(backup)
    else:
        path.unlink()
    node.start().await_catch_up()
    assert node.client().dbsize() == len(KEYS) and "app" in node.client().acl_users()


@pytest.mark.real_time("kernel")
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


@pytest.mark.parametrize("remedy", ["correct", "remove"])
def test_a_restore_that_cannot_be_installed(make_mesh, remedy):
    (node,) = make_mesh([1])
    node.redis.mset(KEYS)
    assert node.stop() == 0
    node.ctl("cluster", "restore", "--to-time", "1", "--empty")
    node.settings["cluster_merge_data"] = "yes"
    path = re.search(r"Correct that, or remove (\S+)", refused_start(node, "cannot install the restored data"))[1]
    if remedy == "remove":
        shutil.rmtree(path)
    else:
        del node.settings["cluster_merge_data"]
    assert node.start().client().dbsize() == (len(KEYS) if remedy == "remove" else 0)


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
    node.shards, settings = 2, node.settings
    node.settings = {"appendonly": "yes"}  # the archive misses this run
    node.start_again()
    restart_with(node, settings)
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


MEMBER = {"node-id": 1, "cluster-secret": "5e" * 16}
STRONG = {**MEMBER, "consistency": "strong"}


@pytest.mark.parametrize("settings, advice, remedies", [
    ({**MEMBER, "node-memory": "128mb", "peer-backlog-size": "128mb"}, r"at least (\d+) bytes; raise node-memory or lower peer-backlog-size",
     [{"node-memory": "{}"}, {"peer-backlog-size": "1mb"}]),
    ({**MEMBER, "cluster-enabled": "yes", "colocate": "{a}:*"}, "remove colocate", [{"colocate": None}]),
    ({**STRONG, "failover-quorum": 1}, "remove failover-quorum", [{"failover-quorum": None}]),
    ({**STRONG, "serve-while-syncing": "yes"}, "remove serve-while-syncing", [{"serve-while-syncing": None}]),
    ({**STRONG, "writers": "any"}, "remove writers = any", [{"writers": None}]),
    ({"node-id": 1}, "set cluster-secret", [MEMBER]),
    ({**MEMBER, "replicaof": "127.0.0.1 1"}, "with a standalone node", [{"node-id": None}])])
def test_a_refused_configuration(tmp_path, settings, advice, remedies):
    def check(given):
        options = [word for name, value in {"shards": 1, "proxies": 1, **given}.items() if value for word in ("--set", f"{name}={value}")]
        return subprocess.run([harness.BIN / "bulkheadd", "--check", "--dir", tmp_path, *options], capture_output=True, text=True,
                              timeout=60, check=False)

    refusal = check(settings)
    found = re.search(advice, refusal.stderr)
    assert refusal.returncode == 78 and found, refusal.stderr
    for remedy in remedies:
        done = check({**settings, **{name: value and str(value).format(*found.groups()) for name, value in remedy.items()}})
        assert done.returncode == 0, done.stderr


@pytest.mark.parametrize("limit", [resource.RLIMIT_AS, resource.RLIMIT_FSIZE])
def test_a_limit_on_sizes(make_cluster, limit):
    node = make_cluster(shards=1)
    assert node.stop() == 0
    node.rlimits = {limit: 1 << 30}
    node.rlimits = {limit: int(re.search(r"at least (\d+) KiB", refused_start(node, "set it to unlimited"))[1]) << 10}
    node.start_again()
    assert node.client().mset(KEYS)


@pytest.mark.real_time("kernel")
def test_a_limit_on_open_files(make_cluster):
    node = make_cluster(shards=1, maxclients=500, rlimits={resource.RLIMIT_NOFILE: 200})
    for find_advice in lambda: await_logged(node, "maxclients is lowered"), lambda: node.ctl("reshard", "64", "--dry-run", check=False).stderr:
        node.rlimits = {resource.RLIMIT_NOFILE: int(re.search(r"(?:LimitNOFILE=|raise it) to (\d+)", find_advice())[1])}
        assert node.stop() == 0
        node.start_again()
        assert node.client().config_get("maxclients") == {"maxclients": "500"}
    assert "open file" not in node.ctl("reshard", "64", "--dry-run", check=False).stderr


def test_an_edit_that_conflicts_with_a_command(make_cluster):
    node = make_cluster(shards=1, config="appendonly = no\nslab-bytes = 2gb\n")
    node.expect_errors("proto-max-bulk-len", "the edit conflicts")
    node.client().config_set("appendonly", "yes")
    (node.directory / "bulkhead.conf").write_text(node.config + "proto-max-bulk-len = 1gb\n")
    assert "change that with CONFIG SET" in node.ctl("reload", check=False).stderr
    node.client().config_set("appendonly", "no")
    node.ctl("reload")
    assert node.client().config_get("proto-max-bulk-len") == {"proto-max-bulk-len": str(1 << 30)} and node.stop() == 0


@pytest.mark.parametrize("remedy", ["undo", "restart"])
def test_an_upgrade_with_an_edit_that_needs_a_restart(make_cluster, remedy):
    node = make_cluster(shards=1, appendonly="yes", config="databases = 8\n")
    node.client().mset(KEYS)
    (node.directory / "bulkhead.conf").write_text("databases = 9\n")
    assert "Set the old values again, or restart the server" in node.ctl("upgrade", check=False).stderr
    if remedy == "undo":
        (node.directory / "bulkhead.conf").write_text(node.config)
    else:
        node.config = "databases = 9\n"
        restart_with(node, node.settings)
    node.ctl("upgrade")
    assert node.client().dbsize() == len(KEYS) and node.stop() == 0


def test_users_in_an_included_file(make_cluster, tmp_path):
    (tmp_path / "users").write_text("user app on >old +@all\n")
    node = make_cluster(shards=1, config=f"timeout 0\ninclude {tmp_path}/users\n")
    for is_moved in False, True:
        node.client().execute_command("ACL SETUSER app resetpass >new")
        if not is_moved:
            with pytest.raises(redis.ResponseError, match="move them to an aclfile"):
                node.client().config_rewrite()
            node.config = f"aclfile {tmp_path}/users\n"
            restart_with(node, node.settings)
    node.client().acl_save()
    restart_with(node, node.settings)
    assert node.client().execute_command("AUTH", "app", "new")


def test_a_password_that_another_source_overrides(make_cluster, tmp_path):
    (tmp_path / "password").touch(0o600)
    (tmp_path / "password").write_text("first")
    node = make_cluster(shards=1, config="hz = 10\n", environment={"BULKHEAD_REQUIREPASS_FILE": str(tmp_path / "password")})
    client = node.client(password="first")
    assert client.config_set("requirepass", "second") and client.config_rewrite()
    node.config = (node.directory / "bulkhead.conf").read_text()
    restart_with(node, node.settings)
    assert "give both the same password" in await_conditions(node, "edit_dropped")[0]["text"]
    assert re.search(r"^requirepass +environment +overridden", node.ctl("config", "show"), re.M)
    (tmp_path / "password").write_text("second")
    node.ctl("reload")
    await_conditions(node)
    assert node.client(password="second").ping()


@pytest.mark.parametrize("remedy", ["remove", "follow"])
def test_a_master_that_was_left(make_cluster, remedy):
    master = make_cluster(shards=1)
    master.client().set("key", "theirs")
    node = make_cluster(shards=1, appendonly="yes", config=f"replicaof = 127.0.0.1 {master.port}\n")

    def await_sync():
        await_event("it has synced", lambda: node.client().info("replication").get("master_link_status") == "up", every=0.02)

    await_sync()
    with pytest.raises(redis.ResponseError, match="use REPLICAOF NO ONE"):
        node.client().execute_command("PSYNC", "?", 1, "FAILOVER")
    assert node.client().execute_command("REPLICAOF NO ONE") and node.client().set("key", "own")
    restart_with(node, node.settings)
    advice = await_logged(node, "has left that master")
    if remedy == "follow":
        node.client().execute_command(*re.search(r"run (REPLICAOF \S+ \d+)", advice)[1].split())
        await_sync()
    else:
        node.config = "hz = 10\n"
        restart_with(node, node.settings)
        assert node.log().count("has left that master") == 1
    assert node.client().get("key") == ("theirs" if remedy == "follow" else "own") and node.stop() == 0


@pytest.mark.parametrize("remedy", ["move", "standalone"])
def test_an_rdb_file_of_a_new_member(make_mesh, make_cluster, remedy):
    node, peer = mesh = make_mesh([1, 1], start=False)
    path = export_of(make_cluster, node.directory / "dump.rdb")
    peer.start().redis.set("theirs", 1)
    refused_start(node, "Move it away to get the data from the peers, or start once without node-id and peers")
    if remedy == "move":
        path.unlink()
    else:
        settings, node.settings = node.settings, {"appendonly": "yes"}
        assert node.start().stop() == 0
        node.settings = settings
    node.start().await_peers(1)
    assert len(mesh.await_converged()) == 1 + (remedy == "standalone") * len(KEYS)


@pytest.mark.parametrize("remedy", ["cancel", "repeat"])
def test_a_pending_restore(make_mesh, remedy):
    (node,) = make_mesh([1])
    node.redis.mset(KEYS)
    assert node.stop() == 0
    words = "cluster", "restore", "--to-time", "1", "--empty"
    advice = node.ctl(*words)
    if remedy == "cancel":
        shutil.rmtree(re.search(r"To cancel, remove (\S+)", advice)[1])
    else:
        (node.directory / "restore.ready/order").write_text("corrupt")
        refused_start(node, "repeat the restore")
        node.ctl(*words)
    assert node.start().client().dbsize() == (len(KEYS) if remedy == "cancel" else 0)


def test_an_archive_that_is_gone_for_good(make_cluster, tmp_path):
    place = tmp_path / "archive"
    place.mkdir()
    node = make_cluster(shards=1, **archived(place))
    node.expect_errors("is it mounted")
    node.client().mset(KEYS)
    assert node.stop() == 0
    shutil.rmtree(place)
    place.mkdir()
    node.start_again()
    os.unlink(re.search(r"To start a new one, remove ([^\s;]+)", await_logged(node, "is it mounted"))[1])
    await_archived(node)
    assert not state(node)["failure"]


def test_a_restore_to_a_time_after_the_clock_was_ahead(make_cluster, tmp_path):
    place, clock = tmp_path / "archive", Clock(tmp_path / "shift", 0)
    place.mkdir()
    node = make_cluster(shards=1, environment=clock.environment, **archived(place))
    await_archived(node)
    clock.set(HOUR)
    node.client().set("ahead", 1)
    clock.set(0)
    node.client().mset(KEYS)
    time_ms = now_ms()
    assert node.stop() == 0
    assert "restore without --to-time" in restore(place, tmp_path / "earlier", "--to-time", str(time_ms))
    restore(place, tmp_path / "node1")
    assert make_cluster(shards=1, appendonly="yes").client().dbsize() == len(KEYS) + 1


def test_the_commands_of_redis_cluster_for_members(make_mesh):
    def advice(member, *command):
        with pytest.raises(redis.ResponseError) as refusal:
            member.client().execute_command(*command)
        return re.search(r"'bulkheadctl ([a-z ]+)'", str(refusal.value))[1].split()

    def await_members(count):
        await_event(f"there are {count} members", lambda: len(first.cluster_status()["peers"]) == count - 1, every=0.05)

    first, second, third = mesh = make_mesh([1, 1, 1], start=False, cluster_enabled="yes", peers="")
    for node in mesh:
        node.start()
    for node in second, third:
        node.ctl(*advice(node, "CLUSTER", "MEET", "127.0.0.1", first.port), first.peer_address)
    await_members(3)
    third.ctl(*advice(third, "CLUSTER", "RESET"))
    await_members(2)
    assert second.stop() == 0
    words = advice(first, "CLUSTER", "FORGET", "0" * 40)
    await_event("it is forgotten", lambda: first.ctl(*words, "2", check=False).returncode == 0, every=0.1)
    await_members(1)


def test_members_that_have_not_confirmed_the_users(make_mesh):
    first, second, lost = mesh = make_mesh([1, 1, 1], replicate_users="yes")
    for node in mesh:
        assert node.stop() == 0
    first.launch()
    second.start()
    await_event("health warns", lambda: "start the other members, or forget them" in second.ctl("health", check=False).stdout, every=0.05)
    await_event("it is forgotten", lambda: second.ctl("cluster", "forget", str(lost.node_id), check=False).returncode == 0, every=0.1)
    await_conditions(first)
    await_conditions(second)


def test_a_member_that_does_not_get_the_new_rule(make_mesh):
    node, lost = mesh = make_mesh([1, 1], writers="any")
    node.redis.rpush("queue:jobs", 1)
    mesh.await_converged()
    assert node.stop() == 0
    node.settings["colocate"] = "none"
    node.start()
    assert lost.stop() == 0
    await_event("health says so", lambda: "restart or forget the others" in node.ctl("health", check=False).stdout, every=0.05)
    await_event("it is forgotten", lambda: node.ctl("cluster", "forget", "2", "--accept-data-loss", check=False).returncode == 0, every=0.1)
    await_event("it takes writes", lambda: try_call(node, "RPUSH", "queue:jobs", 2) == 2, every=0.05)


@pytest.mark.parametrize("remedy", [("FLUSHALL",), ("CONFIG", "SET", "maxmemory", "64mb"), ("CONFIG", "SET", "maxmemory-policy", "allkeys-lru")])
def test_a_full_node(make_cluster, remedy):
    assert re.search(r"Delete data, raise the \[limit.*set a `maxmemory-policy`", runbook("BulkheadOutOfMemory"), re.S)
    node = make_cluster(shards=1, maxmemory="4mb")
    client = node.client()
    with pytest.raises(redis.ResponseError, match="maxmemory"):
        for i in range(1000):
            client.set(i, "v" * 20000)
    await_conditions(node, "out_of_memory")
    client.execute_command(*remedy)
    assert client.set("more", "v" * 20000)
    await_conditions(node)
