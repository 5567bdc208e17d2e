"""A server with Redis' configuration reads and writes the files that Redis would."""
import contextlib
import os
import signal
import time

import pytest
import redis
from harness import Cluster, await_event, resp


def dump_of(node):
    path = node.directory / "dump.rdb"
    return path.read_bytes() if path.exists() else b""


def is_idle(client):
    return client.info("persistence")["rdb_bgsave_in_progress"] == 0


def shut_down(node, *words):
    with contextlib.suppress(redis.ConnectionError):
        node.client().execute_command("SHUTDOWN", *words)
    return node.process.wait(60)


@pytest.fixture
def moved(tmp_path, make_cluster):
    """Returns a node, not started, whose directory has a dump and a year-old AOF."""
    made = []

    def make(config, **settings):
        source = make_cluster(shards=1)
        source.client().set("key", "current")
        source.client().save()
        node = Cluster(tmp_path / "moved", config=config, **{"appendonly": None, **settings})
        made.append(node)
        (node.directory / "dump.rdb").write_bytes(dump_of(source))
        aof = node.directory / "appendonly.aof"
        aof.write_bytes(resp("SET", "key", "leftover"))
        os.utime(aof, (time.time() - 365 * 86400,) * 2)
        return node

    yield make
    for node in made:
        node.end()


def test_each_kind_of_save_refreshes_the_dump(make_cluster):
    node = make_cluster(config="appendonly yes\nsave 3600 1\n")
    client = node.client()
    client.set("key", "by-save")
    client.save()
    assert b"by-save" in dump_of(node)

    node.expect_errors("worker 0")
    node.await_successor(node.kill("worker", 0, signal.SIGSEGV)[0])
    client.set("key", "by-bgsave")
    before = client.lastsave()
    await_event("the next second", lambda: time.time() > before.timestamp() + 1)
    client.bgsave(schedule=False)
    await_event("LASTSAVE moves", lambda: client.lastsave() != before, every=0)
    assert b"by-bgsave" in dump_of(node)
    assert client.info("persistence")["rdb_last_bgsave_status"] == "ok"

    client.set("key", "by-save-point")
    client.config_set("save", "1 1")
    await_event("the save point", lambda: b"by-save-point" in dump_of(node))

    client.config_set("save", "3600 1")
    await_event("the save is over", lambda: is_idle(client))
    client.set("key", "by-signal")
    assert node.stop() == 0 and b"by-signal" in dump_of(node)
    node.start_again()
    assert not list(node.directory.glob("*.kept-*"))


def test_without_save_points_only_requests_write_the_dump(make_cluster):
    node = make_cluster(shards=1, config='appendonly yes\nsave ""\nauto-aof-rewrite-min-size 1kb\n')
    client = node.client()
    client.set("key", "x" * 100000)
    await_event("an automatic checkpoint", lambda: client.info("persistence")["aof_rewrites"] and is_idle(client))
    assert shut_down(node) == 0 and not dump_of(node)
    node.start_again()
    assert shut_down(node, "SAVE") == 0 and b"key" in dump_of(node)
    node.start_again()


def test_failure_at_shutdown_is_in_the_exit_status(make_cluster):
    node = make_cluster(shards=1, config="appendonly yes\n")
    node.expect_errors("dump.rdb")
    node.client().set("key", 1)
    (node.directory / "dump.rdb").mkdir()
    assert node.stop() == 74
    (node.directory / "dump.rdb").rmdir()
    node.start_again()
    assert node.client().get("key") == "1"


def test_the_operator_can_turn_the_dump_off(make_cluster):
    node = make_cluster(shards=1, config="rdb-on-save no\nappendonly yes\n")
    node.client().save()
    assert not dump_of(node)


@pytest.mark.real_time("kernel")
@pytest.mark.parametrize("config, settings, value", [
    ("save 3600 1\n", {}, "current"),
    ("appendonly yes\n", {}, "leftover"),
    ("save 3600 1\n", {"appendonly": "yes"}, "leftover")])
def test_aof_is_read_only_if_redis_would(moved, config, settings, value):
    assert moved(config, **settings).start().client().get("key") == value


@pytest.mark.real_time("kernel")
def test_old_aof_needs_a_decision_without_a_redis_conf(moved):
    node = moved("")
    node.launch()
    assert node.process.wait(60) == 78 and "Set appendonly yes to load it" in node.log()
