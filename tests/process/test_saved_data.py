"""With the default settings for saves, what protects data in Redis protects it here (ADR 230)."""
import contextlib
import resource
import shutil
import signal

import manager
import pytest
from harness import await_event

DEFAULTS = {"save": None, "rdb_on_save": None}  # the harness turns both off
KEYS = {f"key:{i}": str(i) for i in range(50)}
SAVE_ERRORS = (r"dump.rdb", r"exporter")
CRASH_ERRORS = (r"SIGSEGV", r"has lost its (memory|keys)", r"COLD START", r"SIGKILL", r"\bheld\b")
NO_LIMIT = (resource.RLIM_INFINITY, resource.RLIM_INFINITY)


def reply(node, *words):
    """The first line of the reply, as Sentinel sees it."""
    with node.connect() as s, s.makefile() as lines:
        s.sendall(" ".join(words).encode() + b"\r\n")
        return lines.readline().strip()


def has_keys(node):
    return node.client().mget(KEYS) == list(KEYS.values())


def kill(node):
    node.remember_pids()
    node.process.kill()
    node.process.wait()


def switch_off(node):
    node.client().config_set("appendonly", "no")
    await_event("the WAL is closed", lambda: "the WAL is off" in node.log() or not (node.directory / "wal").exists())


@contextlib.contextmanager
def failing_saves(node):
    node.expect_errors(*SAVE_ERRORS)
    obstacle = node.directory / "dump.rdb"
    obstacle.mkdir()
    yield
    obstacle.rmdir()


# ---- backups ----

@pytest.mark.parametrize("config", ["", "[server]\nappendonly = yes\n"], ids=["options", "ini"])
def test_a_reported_save_is_in_the_rdb_file(make_cluster, config):
    node = make_cluster(config=config, appendonly="yes", **DEFAULTS)
    client, dump = node.client(), node.directory / "dump.rdb"
    assert client.set("key", "by-save") and client.save() and b"by-save" in dump.read_bytes()
    assert client.set("key", "by-bgsave") and client.bgsave()
    await_event("INFO counts the save", lambda: client.info("persistence")["rdb_saves"] == 2)
    assert b"by-bgsave" in dump.read_bytes()


def test_a_checkpoint_neither_writes_the_rdb_file_nor_counts_as_a_save(make_cluster):
    node = make_cluster(appendonly="yes", **DEFAULTS)
    client, dump = node.client(), node.directory / "dump.rdb"

    def state():
        info = client.info("persistence")
        return not info["rdb_bgsave_in_progress"] and (info["aof_rewrites"], info["rdb_saves"], info["rdb_changes_since_last_save"] > 0)

    assert client.mset(KEYS) and client.save() and state() == (1, 1, False)
    assert client.set("key", "later") and client.bgrewriteaof()
    assert await_event("the checkpoint is complete", state) == (2, 1, True)
    node.ctl("checkpoint")
    assert state() == (3, 1, True) and b"later" not in dump.read_bytes()
    client.config_set("save", "1 1")
    await_event("the save point writes the file", lambda: state() == (4, 2, False))
    assert b"later" in dump.read_bytes()
    assert client.config_set("save", "") and client.set("key", "last") and node.stop() == 0
    assert node.start().client().info("persistence")["rdb_changes_since_last_save"] > 0


def test_a_user_who_may_only_save_can_make_a_checkpoint(make_cluster):
    node = make_cluster(appendonly="yes", **DEFAULTS)
    node.client().execute_command("ACL", "SETUSER", "default", "-checkpoint")
    node.ctl("checkpoint")
    assert node.client().info("persistence")["aof_rewrites"] == 1


@pytest.mark.parametrize("settings", [{}, {"appendonly": "yes", "save": "3600 1"}], ids=["default", "wal"])
def test_flushall_saves_if_there_are_save_points(make_cluster, settings):
    node = make_cluster(**DEFAULTS | settings)
    client, dump = node.client(), node.directory / "dump.rdb"
    assert client.mset(KEYS) and client.save() and client.flushall() and b"key:" not in dump.read_bytes()
    for flush in client.pipeline().flushall().execute, lambda: client.eval("redis.call('FLUSHALL')", 0):
        assert client.mset(KEYS) and client.save()
        flush()
        await_event("the file is emptied", lambda: b"key:" not in dump.read_bytes())
    assert client.mset(KEYS) and client.save() and client.config_set("save", "") and client.flushall()
    assert not client.info("persistence")["rdb_bgsave_in_progress"] and b"key:" in dump.read_bytes()


def test_flushall_succeeds_although_its_save_fails(make_cluster):
    node = make_cluster(**DEFAULTS)
    with failing_saves(node):
        assert node.client().mset(KEYS) and reply(node, "FLUSHALL") == "+OK" and reply(node, "PING").startswith("-MISCONF")


def test_the_default_schedule_follows_appendonly(make_cluster):
    client = make_cluster(**DEFAULTS).client()
    assert client.config_get("save") == {"save": "3600 1 300 100 60 10000"}
    assert client.config_set("appendonly", "yes") and client.save() and client.config_get("save") == {"save": ""}
    assert client.config_set("save", "") and client.config_set("appendonly", "no") and client.config_get("save") == {"save": ""}


# ---- a save that fails ----

@pytest.mark.parametrize("settings", [{}, {"appendonly": "yes", "save": "3600 1"}], ids=["default", "wal"])
def test_writes_are_refused_until_a_save_succeeds(make_cluster, settings):
    node = make_cluster(**DEFAULTS | settings)
    client = node.client()
    with failing_saves(node):
        assert client.mset(KEYS) and reply(node, "SAVE").startswith("-ERR")
        for words in ("SET a 1", "PING", "EVAL return(redis.call([[set]],[[a]],1)) 0"):
            assert reply(node, words).startswith("-MISCONF"), words
        assert has_keys(node) and client.eval("return redis.call('get', 'key:1')", 0) == "1"
        assert "writes_stopped" in str(node.status()["conditions"])
        node.ctl("export", node.directory / "rescue.rdb")
        assert client.config_set("stop-writes-on-bgsave-error", "no") and client.set("a", 1) and client.ping()
        assert client.config_set("stop-writes-on-bgsave-error", "yes")
    await_event("a retry succeeds", lambda: reply(node, "SET a 2") == "+OK")


def test_a_cache_takes_writes_after_a_failed_save(make_cluster):
    node = make_cluster(shards=1, save="")
    with failing_saves(node):
        assert reply(node, "SAVE").startswith("-ERR") and reply(node, "SET a 1") == "+OK"


def test_a_stop_whose_save_fails_is_refused(make_cluster):
    node = make_cluster(**DEFAULTS)
    node.client().mset(KEYS)
    with failing_saves(node):
        assert node.try_stop() is None
        assert "SHUTDOWN NOSAVE" in node.ctl("stop", check=False).stderr
        assert reply(node, "SHUTDOWN").startswith("-ERR Errors trying to SHUTDOWN")
        assert has_keys(node)
    assert node.stop() == 0
    node.start_again()
    assert has_keys(node)


def test_a_client_that_reads_no_export_does_not_delay_a_stop(make_cluster):
    node = make_cluster(shards=1, rdbcompression="no", checkpoint_rate=0, **DEFAULTS)
    client = node.client()
    client.mset(KEYS | {f"ballast:{i}": bytes(range(256)) * 4096 for i in range(24)})
    with node.connect() as idle:
        idle.sendall(b"SYNC\r\n")
        await_event("the exporter runs", lambda: client.info("persistence")["rdb_export_in_progress"])
        assert node.stop(30) == 0
    node.start_again()
    assert has_keys(node)


def test_a_failing_wal_fails_ping_and_refuses_a_stop(make_cluster):
    node = make_cluster(shards=1, appendonly="yes", **DEFAULTS)
    node.expect_errors("cannot be written")
    worker = node.pid("worker")
    resource.prlimit(worker, resource.RLIMIT_FSIZE, (0, resource.RLIM_INFINITY))
    assert node.client().mset(KEYS)
    await_event("PING fails", lambda: reply(node, "PING").startswith("-MISCONF"))
    assert node.try_stop() is None
    resource.prlimit(worker, resource.RLIMIT_FSIZE, NO_LIMIT)
    await_event("PING works", lambda: reply(node, "PING") == "+PONG")
    assert node.stop() == 0
    node.start_again()
    assert has_keys(node)


# ---- the loss of a shard ----

def test_ping_fails_only_while_a_shard_stays_down(make_cluster):
    node = make_cluster(appendonly="yes", core_dump="no")
    node.expect_errors(r"worker\W0", "is corrupt")
    assert node.client().mset(KEYS) and node.client().save()
    before = node.kill("worker", 0)[0]
    assert reply(node, "PING") == "+PONG"
    node.await_successor(before)
    checkpoint = next(node.directory.glob("wal/shard-0/*.checkpoint"))
    intact = checkpoint.read_bytes()
    checkpoint.write_bytes(intact[:-20] + bytes(20))
    node.kill("worker", 0, signal.SIGSEGV)
    await_event("PING fails", lambda: reply(node, "PING").startswith("-WORKERLOST"))
    checkpoint.write_bytes(intact)
    node.ctl("restart", "worker", "0")
    await_event("PING works", lambda: reply(node, "PING") == "+PONG")


@pytest.mark.parametrize("has_manager", [False, True], ids=["alone", "service"])
def test_a_crash_without_a_wal_returns_to_the_last_save(make_cluster, tmp_path, request, has_manager):
    service = manager.Manager(tmp_path / "notify") if has_manager else None
    if service:
        request.addfinalizer(service.end)
    node = make_cluster(manager=service, core_dump="no", **DEFAULTS)
    node.expect_errors(*CRASH_ERRORS)
    assert node.client().mset(KEYS) and node.client().save()
    for _ in range(2):  # after the save, and after its load
        node.kill("worker", 1, signal.SIGSEGV)
        await_event("the shard is recovered or the server stops", lambda: node.process.poll() is not None or "COLD START" in node.log())
        assert node.process.poll() == 70
        node.start_again()
        assert has_keys(node)


def test_a_verified_shard_keeps_the_server_running(make_cluster):
    node = make_cluster(worker_crash="verify", core_dump="no", **DEFAULTS)
    node.expect_errors(*CRASH_ERRORS)
    assert node.client().save() and node.client().mset(KEYS)
    node.await_successor(node.kill("worker", 1, signal.SIGSEGV)[0])
    assert has_keys(node)


def test_a_cache_without_any_copy_comes_back_by_itself(make_cluster):
    node = make_cluster(core_dump="no", **DEFAULTS)
    node.expect_errors(*CRASH_ERRORS)
    node.client().mset(KEYS)
    node.await_successor(node.kill("worker", 1, signal.SIGSEGV)[0])
    assert 0 < node.client().dbsize() < len(KEYS)


def test_an_emptied_shard_does_not_erase_its_replica(make_cluster):
    master, replica = make_cluster(save="", core_dump="no"), make_cluster(shards=1)
    master.expect_errors(*CRASH_ERRORS)
    replica.expect_errors("master|connect")
    master.client().mset(KEYS)
    replica.client().replicaof("127.0.0.1", master.port)
    await_event("the link is up", lambda: replica.client().info("replication")["master_link_status"] == "up")
    master.kill("worker", 0, signal.SIGSEGV)
    await_event("the shard is recovered or the server stops", lambda: master.process.poll() is not None or "COLD START" in master.log())
    assert master.process.poll() == 78, "systemd must not start it again"
    replica.client().replicaof("NO", "ONE")
    assert has_keys(replica)


# ---- turning the WAL off ----

@pytest.mark.parametrize("save", [None, ""], ids=["default", "no-points"])
@pytest.mark.parametrize("end", ["stop", "kill"])
def test_a_restart_after_the_wal_was_turned_off(make_cluster, save, end):
    """After a kill, the start has appendonly no from bulkhead.overrides."""
    node = make_cluster(appendonly="yes", save=save, rdb_on_save=None)
    node.client().mset(KEYS)
    switch_off(node)
    node.client().set("later", 1)
    if end == "stop":
        assert node.stop() == 0
    else:
        kill(node)
    node.start_again()
    assert has_keys(node) and node.client().exists("later") == (end == "stop" and save is None)
    assert node.stop() == 0


def test_the_data_follows_a_change_of_appendonly_in_the_configuration(make_cluster):
    node = make_cluster(appendonly="yes", **DEFAULTS)
    assert node.client().save()
    for count, value in enumerate(["no", "yes", "no", "yes"], 1):
        node.client().set(f"key{count}", 1)
        assert node.stop() == 0
        node.settings["appendonly"] = value
        node.start_again()
        assert node.client().dbsize() == count
    assert not list(node.directory.glob("dump.rdb.kept-*"))


def test_a_start_without_a_wal_does_not_choose_between_it_and_a_foreign_file(make_cluster):
    node, other = make_cluster(shards=1, appendonly="yes", **DEFAULTS), make_cluster(shards=1)
    node.expect_errors("Move away the one")
    assert node.client().set("own", 1) and node.stop() == 0
    assert other.client().mset(KEYS) and other.client().save()
    shutil.copy2(other.directory / "dump.rdb", node.directory)
    node.settings["appendonly"] = "no"
    node.launch()
    assert node.process.wait(60) == 78
    (node.directory / "wal").rename(node.directory / "unwanted")
    node.start_again()
    assert has_keys(node) and node.stop() == 0


def test_a_wal_from_before_a_run_as_a_cache_is_neither_loaded_nor_dropped(make_cluster):
    node = make_cluster(shards=1, appendonly="yes", save="")
    node.expect_errors("has saved nothing")
    assert node.client().mset(KEYS) and node.stop() == 0
    node.settings["appendonly"] = "no"
    node.start_again()
    assert node.client().dbsize() == 0 and node.stop() == 0
    node.settings["appendonly"] = "yes"
    node.launch()
    await_event("the start ends", lambda: node.process.poll() is not None or node.log().count("ready: ") == 3)
    assert node.process.poll() == 78
    next(node.directory.glob("wal.off-*")).rename(node.directory / "wal")
    node.start_again()
    assert has_keys(node)
