"""`bulkheadctl import` destroys nothing before its source is validated, and leaves no mode behind."""
import contextlib
import os
import signal
import subprocess

import pytest

from servers import await_event, harness
from support.imports import BAD, GOOD, LIBRARY, SET, await_followed, ctl, everything, fake_source, following, import_ok


@contextlib.contextmanager
def unchanged(node):
    wire = node.wire()
    wire("MSET", "a", "old", "precious", 1)
    wire("FUNCTION", "LOAD", LIBRARY)
    before = everything(node, [0])
    yield
    assert everything(node, [0]) == before
    assert wire("FCALL", "own", 0) == 1
    assert not node.status()["import_mode"]


@pytest.mark.parametrize("name", BAD)
def test_invalid_file_changes_nothing(node, tmp_path, name):
    (tmp_path / "f").write_bytes(BAD[name])
    with unchanged(node):
        code, _, err = ctl(node, "--flush", tmp_path / "f")
        assert code == 65 and "was not flushed" in err, err
        assert ctl(node, "--flush", "-", stdin=None, input=BAD[name])[0] == 65


@pytest.mark.parametrize("error", ["BUSY", "NOREPLICAS"])
@pytest.mark.parametrize("options", [[], ["--replace"]], ids=["add", "replace"])
def test_it_stops_at_an_error_about_the_servers_state(start, tmp_path, error, options):
    node = start("one_shard", busy_reply_threshold=1)
    owner, wire = node.wire(), node.wire()
    if error == "BUSY":
        owner.send("EVAL", "while true do end", 0)
    else:
        wire("CONFIG", "SET", "min-replicas-to-write", 1)
    await_event("writes are refused", lambda: str(wire.any("DEL", "a")).startswith(error))
    (tmp_path / "f").write_bytes(GOOD)
    code, _, err = ctl(node, *options, tmp_path / "f")
    wire.any("SCRIPT", "KILL")
    assert code == 69 and f"the server rejects further data: {error}" in err, err


def test_replace_validates_first(node, tmp_path):
    (tmp_path / "f").write_bytes(BAD["a wrong checksum"])
    with unchanged(node):
        assert ctl(node, "--replace", tmp_path / "f")[0] == 65


def test_missing_source_changes_nothing(node, tmp_path):
    with unchanged(node):
        assert ctl(node, "--flush", tmp_path / "typo.rdb")[0] == 66
        assert ctl(node, "--flush", tmp_path)[0] == 66
        assert ctl(node, "--flush", "--from", "typo")[0] == 64
        assert ctl(node, "--flush", "--from", f"redis://127.0.0.1:{harness.free_port()}")[0] == 69


def test_every_file_of_a_manifest_is_validated(node, tmp_path):
    (tmp_path / "base").write_bytes(GOOD)
    with unchanged(node):
        (tmp_path / "x.manifest").write_text("")
        assert ctl(node, "--flush", tmp_path)[0] == 65
        (tmp_path / "x.manifest").write_text("file base seq 1 type b\nfile incr seq 1 type i\n")
        assert ctl(node, "--flush", tmp_path)[0] == 66
        (tmp_path / "incr").write_bytes(BAD["garbage after commands"])
        assert ctl(node, "--flush", tmp_path)[0] == 65


@pytest.mark.parametrize("name", ["a newer version", "a wrong checksum"])
def test_invalid_file_from_a_server_changes_nothing(node, name):
    with unchanged(node), fake_source(BAD[name]) as url:
        code, _, err = ctl(node, "--flush", "--from", url)
        assert code == 65, err


def test_pipe_is_spooled(node, tmp_path):
    data = b"".join(harness.resp("SET", i, "x" * 1000) for i in range(1000))
    options = {"stdin": None, "input": data, "env": {**os.environ, "TMPDIR": str(tmp_path / "spool")}}
    with unchanged(node):
        code, _, err = ctl(node, "--flush", "-", **options)
        assert code == 74 and "set TMPDIR" in err
    (tmp_path / "spool").mkdir()
    import_ok(node, "--flush", "-", **options)
    assert node.wire()("DBSIZE") == 1000 and node.wire()("FUNCTION", "LIST") == []
    assert not list((tmp_path / "spool").iterdir())


@pytest.mark.parametrize("kind", ["rdb", "aof", "live"])
def test_a_source_that_does_not_fit_brings_the_old_data_back(start, tmp_path, kind):
    node, spool = start("one_shard"), tmp_path / "spool"
    node.config_set("maxmemory", int(node.info("memory")["used_memory"]) + 1000000)
    writes, redis = [["SET", i, os.urandom(50000)] for i in range(200)], start("redis", repl_diskless_sync_delay=0)
    redis.wire().pipeline([*writes, ["SAVE"]])
    (tmp_path / "aof").write_bytes(b"".join(harness.resp(*words) for words in writes))
    source = {"rdb": [redis.directory / "dump.rdb"], "aof": [tmp_path / "aof"], "live": ["--from", f"redis://127.0.0.1:{redis.port}"]}
    spool.mkdir()
    with unchanged(node):
        code, _, err = ctl(node, "--flush", *source[kind], env={**os.environ, "TMPDIR": str(spool)})
        assert code == 69 and "OOM" in err, err
    assert not list(spool.iterdir())


def test_the_old_data_is_kept_if_a_command_fails(node, tmp_path):
    (tmp_path / "aof").write_bytes(SET + harness.resp("INCR", "a"))
    with unchanged(node):
        code, _, err = ctl(node, "--flush", tmp_path / "aof", env={**os.environ, "TMPDIR": str(tmp_path)})
        (backup,) = tmp_path.glob("bulkhead-import.*")
        assert code == 1 and f"the old data is in {backup}" in err and backup.stat().st_mode & 0o077 == 0
        import_ok(node, "--flush", backup)


def test_a_flush_without_an_export_must_be_accepted(node, tmp_path):
    (tmp_path / "aof").write_bytes(SET)
    environment = {**os.environ, "TMPDIR": str(tmp_path / "absent")}
    with unchanged(node):
        code, _, err = ctl(node, "--flush", tmp_path / "aof", env=environment)
        assert code == 73 and "no file can be created in TMPDIR; --accept-data-loss" in err, err
    import_ok(node, "--flush", "--accept-data-loss", tmp_path / "aof", env=environment)
    assert [node.wire()("EXISTS", name) for name in ("precious", "a")] == [0, 1]


@pytest.mark.parametrize("options", [[], ["--db", "0"]], ids=["all", "one database"])
def test_clients_write_only_after_a_live_import(start, options):
    node, redis = start("four_shards"), start("redis", repl_diskless_sync_delay=0)
    wire, elsewhere = node.wire(), node.wire()
    elsewhere("SELECT", 1)
    wire("MULTI")
    wire("SET", "k", "queued")
    with following(node, redis, *options) as process:
        await_followed(redis)
        assert "An import is running" in wire.error("EXEC")
        for words in (["SET", "k", 1], ["FLUSHALL"], ["EVAL", "redis.call('SET', 'k', 1)", 0]):
            assert wire.error(*words).startswith("READONLY An import is running")
        assert wire("GET", "k") is None
        if options:
            assert elsewhere("SET", "k", 1) == "OK"
        else:
            assert elsewhere.error("SET", "k", 1).startswith("READONLY")
        process.send_signal(signal.SIGINT)
        assert process.wait(60) == 0
    assert wire("SET", "k", 1) == "OK"


def test_clients_do_not_write_while_a_flush_can_be_undone(start):
    node = start("one_shard")
    command = [harness.BIN / "bulkheadctl", "--dir", node.directory, "import", "--flush", "-"]
    wire = node.wire()
    wire("SET", "old", 1)
    wire("CLIENT", "PAUSE", 600000, "WRITE")
    with subprocess.Popen(command, stdin=subprocess.PIPE, env={**os.environ, "TMPDIR": str(node.directory)}) as process:
        process.stdin.write(GOOD)
        process.stdin.close()
        await_event("the flush waits", lambda: node.info("clients")["blocked_clients"] == "1")
        other = node.wire()
        other.send("SET", "k", 1)
        wire("CLIENT", "UNPAUSE")
    assert process.returncode == 0 and "An import is running" in str(other.read())


def test_a_source_that_has_lost_its_data_erases_nothing(start):
    node, redis = start("one_shard"), start("redis", repl_diskless_sync_delay=0, enable_debug_command="yes")
    wire = redis.wire()
    wire("SET", "precious", 1)
    with following(node, redis) as process:
        await_followed(redis)
        # As after a restart without persistence.
        wire.pipeline([["MULTI"], ["CLIENT", "KILL", "TYPE", "replica"], ["DEBUG", "CHANGE-REPL-ID"], ["FLUSHALL"], ["EXEC"]])
        await_event("the import reacts", lambda: process.poll() is not None or node.wire()("EXISTS", "precious") == 0)
        assert process.poll() == 69 and "has restarted or was replaced" in process.stderr.read()
    assert node.wire()("GET", "precious") == b"1"


def test_db_limits_the_flush(node, start, tmp_path):
    redis = start("redis", repl_diskless_sync_delay=0)
    redis.client(db=3).set("new", 1)
    redis.wire()("SAVE")
    dump = redis.directory / "dump.rdb"
    (tmp_path / "aof").write_bytes(harness.resp("FLUSHALL") + harness.resp("FUNCTION", "FLUSH"))
    with unchanged(node):
        for words in (["--db", 3, dump], ["--until-synced", "--from", f"redis://127.0.0.1:{redis.port}/3"]):
            node.client(db=3).set("stale", 1)
            import_ok(node, "--flush", *words)
            assert node.client(db=3).keys() == ["new"]
        code, _, err = ctl(node, "--flush", "--db", 99, dump)
        assert code == 69 and "SELECT 99" in err
        code, _, err = ctl(node, "--flush", "--db", 3, tmp_path / "aof")
        assert code == 1 and "own function libraries" in err


@pytest.mark.parametrize("sig", [signal.SIGHUP, signal.SIGKILL], ids=["SIGHUP", "SIGKILL"])
def test_import_mode_ends_with_the_last_importer(start, sig):
    node = start("four_shards", config="[server]\nhz = 10\n")
    sources = [start("redis", repl_diskless_sync_delay=0) for _ in range(2)]
    wire = node.wire()
    with following(node, sources[0], "--db", "1") as first, following(node, sources[1], "--db", "2") as second:
        for redis in sources:
            await_followed(redis)
        assert "keys do not expire while 2 imports are running" in node.ctl("status")
        wire("SET", "overdue", 1, "PXAT", 1)
        node.ctl("reload")
        node.ctl("restart", "worker", "0")
        node.pids_seen = node.pids()
        wire("CONFIG", "REWRITE")
        assert "import-mode" not in (node.directory / "bulkhead.conf").read_text()
        first.send_signal(sig)
        await_event("one importer is left", lambda: node.status()["importers"] == 1)
        assert wire("GET", "overdue") == b"1"
        second.send_signal(sig)
        await_event("import mode ends", lambda: not node.status()["import_mode"])
    assert wire("GET", "overdue") is None
    assert "import mode" not in node.ctl("status")


def test_status_shows_the_import_mode_setting(node):
    node.config_set("import-mode", "yes")
    assert node.status()["import_mode"] and "until CONFIG SET import-mode no" in node.ctl("status")
    node.wire()("SET", "brief", 1, "PX", 1)
    node.config_set("import-mode", "no")
    await_event("the key expires", lambda: node.wire()("DBSIZE") == 0)
