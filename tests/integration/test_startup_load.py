"""Redis files in the server's directory are loaded at startup, or the start is refused (ADR 30)."""
import contextlib
import os
import shutil
import signal

import pytest

from servers import Node, await_event, await_helper, harness
from support.exports import shutdown
from support.imports import BAD, GOOD, LIBRARY, assert_same, change, fill, key, rdb_file, rewrite
from support.processes import kill_everything


@pytest.fixture
def fresh(request, tmp_path):
    """A node that has not been started."""
    node = Node(tmp_path / "node", 2, 2, appendonly="yes")
    node.port = harness.free_port()
    node.dump = node.directory / "dump.rdb"
    request.node.servers = getattr(request.node, "servers", []) + [node]
    yield node
    node.forget_wires()
    node.end()


def keys(node):
    return sorted(node.client().keys())


@pytest.mark.parametrize("appendfsync", ["everysec", "no"])
def test_dump_is_loaded_once_and_durably(fresh, start, appendfsync):
    redis = start("redis")
    fill(redis.wire())
    redis.client(db=5).set("other", 5)
    redis.wire()("FUNCTION", "LOAD", LIBRARY)
    redis.wire()("SAVE")
    shutil.copy(redis.directory / "dump.rdb", fresh.dump)
    fresh.settings["appendfsync"] = appendfsync
    fresh.start()
    assert fresh.info("persistence")["log_unsynced_bytes"] == "0"
    assert fresh.client().config_get("appendfsync") == {"appendfsync": appendfsync}
    kill_everything(fresh)
    fresh.start_again()
    assert_same(fresh, redis)
    assert fresh.wire()("FCALL", "own", 0) == 1
    fresh.wire()("FLUSHALL")
    assert fresh.stop() == 0
    fresh.start_again()
    assert keys(fresh) == [] and "dump.rdb is not loaded" in fresh.log()
    assert fresh.dump.read_bytes() == (redis.directory / "dump.rdb").read_bytes()


def test_appendonly_chooses_the_file(fresh, start):
    redis = start("redis", appendonly="yes", appendfsync="always")
    wire = redis.wire()
    fill(wire)
    rewrite(redis, wire)
    change(wire)
    folder = shutil.copytree(redis.directory / "appendonlydir", fresh.directory / "appendonlydir")
    with next(folder.glob("*.incr.aof")).open("ab") as file:
        file.write(b"*3\r\n$3\r\nSE")
    fresh.dump.write_bytes(GOOD)
    fresh.settings["appendonly"] = "no"
    assert keys(fresh.start()) == ["a", "b"] and not (fresh.directory / "wal").exists()
    assert fresh.stop() == 0
    fresh.settings["appendonly"] = "yes"
    assert_same(fresh.start(), redis)
    assert "it is truncated" in fresh.log() and not fresh.status()["import_mode"]


@pytest.mark.parametrize("shards", [2, 3])
def test_a_wal_without_writes_does_not_hide_the_dump(fresh, shards):
    fresh.settings |= {"appendfsync": "always", "dbfilename": "mine.rdb"}
    for _ in range(2):
        assert fresh.start().stop() == 0
    (fresh.directory / "mine.rdb").write_bytes(GOOD)
    fresh.shards = shards
    assert keys(fresh.start()) == ["a", "b"]


def test_load_needs_no_user_and_no_port(fresh):
    (fresh.directory / "appendonly.aof").write_bytes(harness.resp("EVAL", "redis.call('SET', 'a', 1)", 0))
    (fresh.directory / "users").write_text("user default off\n")
    fresh.settings["aclfile"], fresh.port = "users", 0
    fresh.start_again()
    assert fresh.stop() == 0
    (fresh.directory / "appendonly.aof").unlink()
    del fresh.settings["aclfile"]
    assert keys(fresh.start()) == ["a"]


UNLOADABLE = {name: BAD[name] for name in ("a newer version", "a wrong checksum", "empty", "text")} | {
    "database 20": rdb_file(key(b"a"), b"\xfe\x14", key(b"b"))}


@pytest.mark.parametrize("name", UNLOADABLE)
def test_unloadable_dump_refuses_the_start(fresh, name):
    fresh.dump.write_bytes(UNLOADABLE[name])
    fresh.settings["rdb_on_save"] = "yes"
    for _ in range(2):
        fresh.launch()
        assert fresh.process.wait(60) == 78
    assert f"cannot load {fresh.dump}" in fresh.log() and "ready:" not in fresh.log()
    assert fresh.ctl("export", str(fresh.directory / "out"), check=False).returncode == 66
    assert fresh.ctl("export", str(fresh.dump), check=False).returncode in (66, 73)  # 73: it replaces no unreadable file
    assert fresh.dump.read_bytes() == UNLOADABLE[name]
    fresh.dump.unlink()
    assert keys(fresh.start()) == []


@contextlib.contextmanager
def half_loaded(node):
    """The dump is a FIFO that stalls after one key."""
    def has_key():
        return any(b"partial" in path.read_bytes() for path in node.directory.glob("wal/*/*.log"))

    os.mkfifo(node.dump)
    with node.dump.open("r+b", buffering=0) as fifo:
        fifo.write(rdb_file(key(b"partial"), key(b"b"))[:-12])
        node.launch()
        await_event("the first key is in the WAL", has_key)
        yield
    assert node.dump.is_fifo()
    node.dump.unlink()


@pytest.mark.parametrize("end", ["crash", "shutdown", "loader"])
def test_partial_load_is_never_visible(fresh, tmp_path, end):
    (tmp_path / "archive").mkdir()
    fresh.settings |= {"rdb_on_save": "yes", "archive": tmp_path / "archive", "archive_interval": 1}
    with half_loaded(fresh):
        assert fresh.status()["state"] == "starting" and fresh.info("persistence")["loading"] == "1"
        assert fresh.wire().error("GET", "partial").startswith("LOADING")
        assert fresh.wire().error("SET", "x", 1).startswith("LOADING")
        if end == "crash":
            kill_everything(fresh)
        elif end == "shutdown":
            shutdown(fresh)
        else:
            os.kill(await_helper(fresh, "bulkheadctl"), signal.SIGKILL)
            assert fresh.process.wait(60) == 78
    assert fresh.ctl("export", str(tmp_path / "out"), check=False).returncode == 66
    assert not list((tmp_path / "archive").iterdir())
    fresh.dump.write_bytes(GOOD)
    assert keys(fresh.start()) == ["a", "b"]
    await_event("the archive is complete", lambda: fresh.status()["archive"]["reached_ms"])


def test_only_own_dumps_are_overwritten(fresh):
    def kept():
        return [path.read_bytes() for path in sorted(fresh.directory.glob("dump.rdb.kept-*"))]

    fresh.settings["rdb_on_save"] = "yes"
    fresh.start().wire()("SET", "own key", 1)
    fresh.dump.write_bytes(GOOD)
    for _ in range(2):
        assert fresh.wire()("SAVE") == "OK"
    assert kept() == [GOOD] and b"own key" in fresh.dump.read_bytes()
    fresh.dump.write_bytes(b"copied over it")
    shutdown(fresh)
    fresh.shards = 3
    assert fresh.start().wire()("SAVE") == "OK"
    assert kept() == [GOOD, b"copied over it"]
