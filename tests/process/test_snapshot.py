"""Saving with appendonly = no (ADR 37)."""
import base64
import contextlib
import itertools
import os
import resource
import shutil
import signal
import sys
import threading
import time

import pytest
import redis
from harness import BIN, await_event, long_or_short, resp
from plain_client import replies_to
from support.wal import digest, fill

WIDTH = 12


def persistence(client):
    return client.info("persistence")


def await_saves(client, count):
    await_event(f"{count} saves", lambda: persistence(client)["rdb_saves"] >= count)


def shutdown(cluster, *words):
    cluster.remember_pids()
    s = cluster.connect()
    s.sendall(" ".join(["SHUTDOWN", *words]).encode() + b"\r\n")
    assert s.recv(100) == b""
    return cluster.process.wait(60)


def restarted(cluster):
    assert cluster.stop() == 0
    cluster.start_again()
    return cluster.client()


class Writer(threading.Thread):
    """Sets all `both:` keys to n with one MSET, then the `next:` keys one after the other, in one pipeline."""

    def __init__(self, cluster):
        super().__init__()
        self.client, self.acknowledged, self.is_stopping = cluster.client(), 0, False
        self.start()
        await_event("the first write", lambda: self.acknowledged > 0)

    def run(self):
        with contextlib.suppress(redis.ConnectionError):
            while not self.is_stopping:
                pipe = self.client.pipeline(transaction=False)
                for n in range(self.acknowledged + 1, self.acknowledged + 21):
                    pipe.mset({f"both:{i}": n for i in range(WIDTH)})
                    for i in range(WIDTH):
                        pipe.set(f"next:{i}", n)
                pipe.execute()
                self.acknowledged += 20

    def stop(self):
        self.is_stopping = True
        self.join()


def check_prefix(client, at_least):
    """The data is what a prefix of the Writer's commands leaves."""
    both, following = ([int(n) for n in client.mget([f"{name}:{i}" for i in range(WIDTH)])] for name in ("both", "next"))
    assert len(set(both)) == 1, both
    assert following == sorted(following, reverse=True) and set(following) <= {both[0], both[0] - 1}, (both, following)
    assert following[-1] >= at_least


def add_ballast(client):
    """Makes one shard's copy take longer than the others'."""
    client.mset({f"{{ballast}}{i}": "v" * 2000 for i in range(200)})


def test_a_save_is_loaded_at_the_next_start(make_cluster):
    cluster = make_cluster(shards=4, proxies=2, enable_debug_command="yes")
    client = cluster.client()
    fill(cluster)
    before = digest(cluster)
    assert persistence(client)["rdb_changes_since_last_save"] > 0
    assert client.bgsave()
    await_saves(client, 1)
    assert client.save()
    state = persistence(client)
    assert (state["rdb_saves"], state["rdb_changes_since_last_save"], state["rdb_bgsave_in_progress"]) == (2, 0, 0)
    assert sorted(p.name for p in cluster.directory.glob("*[.]rdb*")) == ["dump.rdb", "snapshot.rdb-id"]
    client.set("unsaved", 1)
    cluster.shards = 3
    client = restarted(cluster)
    assert digest(cluster) == before
    assert persistence(client)["rdb_changes_since_last_save"] == 0
    assert cluster.stop() == 0


@pytest.mark.parametrize("value", ["v", "v" * 400], ids=["listpack", "table"])
def test_field_ttls_are_saved(make_cluster, value):
    cluster = make_cluster(shards=2)
    client, at_ms = cluster.client(), 1 << 42
    client.hset("h", "f", value)
    client.execute_command("HPEXPIREAT", "h", at_ms, "FIELDS", 1, "f")
    assert client.save()
    assert restarted(cluster).execute_command("HPEXPIRETIME", "h", "FIELDS", 1, "f") == [at_ms]
    assert cluster.stop() == 0


def test_strings_of_the_maximum_length_are_loaded(make_cluster):
    cluster = make_cluster(shards=1, save="3600 1", proto_max_bulk_len="1mb")
    client, value, at_ms = cluster.client(), base64.b85encode(os.urandom(1 << 20))[:1 << 20].decode(), 1 << 42
    client.set("dense", value, pxat=at_ms)
    client.setbit("sparse", (8 << 20) - 1, 1)
    client = restarted(cluster)
    assert client.get("dense") == value and client.pexpiretime("dense") == at_ms
    assert client.bitpos("sparse", 1) == (8 << 20) - 1
    assert cluster.stop() == 0


@pytest.mark.parametrize("writers", ["primary", "any"])
def test_an_idle_member_counts_no_changes(make_mesh, writers):
    """Otherwise its save points would write the same file again and again."""
    mesh = make_mesh([1, 1], writers=writers, rdb_on_save="yes")

    def changes_after(seconds):
        time.sleep(seconds)
        return [persistence(node.client())["rdb_changes_since_last_save"] for node in mesh]

    await_event("5 s without a change", lambda: changes_after(0) == changes_after(5))


def test_every_kind_of_write_is_a_change(make_cluster):
    """SHUTDOWN skips its last save if this counter stands still."""
    client = make_cluster(shards=2).client()
    library = "#!lua name=a\nredis.register_function('f', function() return 1 end)"
    lines = """SET k 1|INCR k|APPEND k x|SETBIT k 1 1|EXPIRE k 100|PERSIST k|RENAME k j|MOVE j 1|SWAPDB 0 1|DEL j
        RPUSH l a b|LSET l 0 c|LPOP l|LPOP l|SADD s a b|SREM s a|SPOP s|HSET h a 1 b 2|HEXPIRE h 100 FIELDS 1 a
        HDEL h a|HDEL h b|ZADD z 1 a 2 b|ZINCRBY z 1 a|ZPOPMIN z|ZPOPMIN z|XADD x 1-1 a b|XGROUP CREATE x g 0
        XREADGROUP GROUP g c STREAMS x >|XACK x g 1-1|XDEL x 1-1|PFADD p a|FLUSHALL"""
    commands = [words.split() for line in lines.splitlines() for words in line.split("|")]
    for words in [*commands, ("FUNCTION", "LOAD", library), ("FUNCTION", "DELETE", "a")]:
        before = persistence(client)["rdb_changes_since_last_save"]
        client.execute_command(*words)
        assert persistence(client)["rdb_changes_since_last_save"] > before, words


@pytest.mark.real_time("races")
def test_shards_are_saved_at_one_point_in_time(make_cluster):
    cluster = make_cluster(shards=4, proxies=2, checkpoint_rate="2mb")
    add_ballast(cluster.client())
    for _ in range(long_or_short(30, 2)):
        writer = Writer(cluster)
        at_least = writer.acknowledged
        assert cluster.client().save()
        writer.stop()
        check_prefix(restarted(cluster), at_least)


@pytest.mark.real_time("races")
def test_a_worker_is_killed_during_a_save(make_cluster):
    cluster = make_cluster(shards=2, checkpoint_rate="1kb")
    client = cluster.client()
    add_ballast(client)
    writer = Writer(cluster)
    assert client.bgsave()
    await_event("the copies begin", (cluster.directory / "snapshot-1.tmp").exists)
    with pytest.raises(redis.ResponseError, match="already in progress"):
        client.bgsave(schedule=False)
    cluster.kill("worker", 0)
    at_least = writer.acknowledged
    client.config_set("checkpoint-rate", 0)
    await_saves(client, 1)
    writer.stop()
    check_prefix(restarted(cluster), at_least)


def test_save_points(make_cluster):
    client = make_cluster(shards=2, save="1 5").client()
    client.mset({f"k{i}": i for i in range(5)})
    await_saves(client, 1)
    assert persistence(client)["rdb_changes_since_last_save"] == 0


@pytest.mark.real_time("races")
@pytest.mark.parametrize("points, words", [("3600 1", None), ("3600 1", ()), ("", ("SAVE",)), ("", ("SAVE", "FORCE"))])
def test_a_shutdown_saves_every_acknowledged_write(make_cluster, points, words):
    cluster = make_cluster(shards=2, proxies=2, save=points)
    writer = Writer(cluster)
    assert (cluster.stop() if words is None else shutdown(cluster, *words)) == 0
    writer.join()
    cluster.start_again()
    check_prefix(cluster.client(), writer.acknowledged)


@pytest.mark.parametrize("points, words", [("3600 1", ("NOSAVE",)), ("", ())])
def test_a_shutdown_that_does_not_save(make_cluster, points, words):
    cluster = make_cluster(shards=1, save=points, checkpoint_rate="1kb")
    add_ballast(cluster.client())
    assert cluster.client().bgsave()
    await_event("the copy begins", (cluster.directory / "snapshot-0.tmp").exists)
    assert shutdown(cluster, *words) == 0
    assert not [*cluster.directory.glob("dump*"), *cluster.directory.glob("snapshot*")]


def test_a_failed_save_keeps_the_file_and_the_server(make_cluster):
    cluster = make_cluster(shards=2, save="3600 1")
    cluster.expect_errors(r"cannot save .*dump.rdb", r"the snapshot of shard 1 has failed")
    client, dump = cluster.client(), cluster.directory / "dump.rdb"
    client.set("first", 1)
    assert client.save()
    saved = dump.read_bytes()
    client.set("second", 2)
    resource.prlimit(cluster.pid("worker", 1), resource.RLIMIT_FSIZE, (0, resource.RLIM_INFINITY))
    with pytest.raises(redis.ResponseError, match="could not be written"):
        client.save()
    assert persistence(client)["rdb_last_bgsave_status"] == "err"
    with pytest.raises(redis.ResponseError, match="Errors trying to SHUTDOWN"):
        client.execute_command("SHUTDOWN")
    assert client.get("second") == "2"
    assert cluster.try_stop() is None and shutdown(cluster, "FORCE") == 74
    assert dump.read_bytes() == saved and not list(cluster.directory.glob("snapshot-*"))


def test_turning_the_wal_off_and_on(make_cluster):
    cluster = make_cluster(shards=2, appendonly="yes")
    client = cluster.client()
    client.set("k", 1)
    assert client.save() and not (cluster.directory / "dump.rdb").exists()
    client.config_set("appendonly", "no")
    assert client.save() and (cluster.directory / "dump.rdb").exists()
    assert restarted(cluster).get("k") == "1"


@pytest.mark.parametrize("older", ["wal", "appendonly.aof"])
@pytest.mark.parametrize("wanted", ["old", "new"])
def test_a_start_does_not_return_to_data_older_than_the_save(make_cluster, older, wanted):
    cluster = make_cluster(shards=1, save="3600 1", appendonly="yes" if older == "wal" else "no")
    cluster.expect_errors(r"Move away the one")
    cluster.client().set("k", "old")
    if older != "wal":
        (cluster.directory / older).write_bytes(resp("SET", "k", "old"))
    cluster.settings["appendonly"] = "no"
    restarted(cluster).set("k", "new")
    assert cluster.stop() == 0
    for retired in cluster.directory.glob("wal.off-*"):
        retired.rename(cluster.directory / "wal")
    cluster.settings["appendonly"] = "yes"
    cluster.launch()
    assert cluster.process.wait(60) == 78 and f"is newer than {cluster.directory / older}" in cluster.log_path.read_text()
    (cluster.directory / (older if wanted == "new" else "dump.rdb")).rename(cluster.directory / "unwanted")
    cluster.start_again()
    assert cluster.client().get("k") == wanted
    (cluster.directory / "dump.rdb").touch()
    assert restarted(cluster).get("k") == wanted
    assert cluster.stop() == 0


def test_a_full_server_starts_from_its_own_save(make_cluster):
    """The last write may exceed maxmemory, and the keys are loaded in another order."""
    cluster = make_cluster(shards=2, save="3600 1", maxmemory="4mb")
    client = cluster.client()
    client.mset({f"k{i}": "v" * 1000 for i in range(1000)})
    client.set("last", "v" * (5 << 20))
    client = restarted(cluster)
    assert client.dbsize() == 1001
    with pytest.raises(redis.ResponseError, match="maxmemory"):
        client.set("more", 1)


def fill_node(client, shape):
    value = os.urandom(1000)
    for i in itertools.count():
        if shape == "strings":
            words = ["SET", f"k{i}", value * 50]
        elif shape == "small":
            words = ["MSET", *(word for j in range(250) for word in (b"k%d:%d" % (i, j), value[:200]))]
        else:
            words = ["RPUSH", "queue", *[value] * 50]
        try:
            replies_to(client, resp(*words), 1)
        except redis.ResponseError as error:
            assert "node-memory" in str(error)
            return


FULL_NODE = {"shards": 2, "appendonly": "no", "save": "3600 1", "maxmemory": 0, "node_memory": "200mb", "rdbcompression": "no"}


def size_of(client):
    return client.dbsize(), client.llen("queue")


@pytest.mark.parametrize("shape, policy", [("strings", "noeviction"), ("strings", "allkeys-lru"), ("small", "noeviction"), ("list", "noeviction")])
def test_a_node_at_node_memory_starts_from_its_own_save(make_cluster, shape, policy):
    """The loader's requests must not take the room of the last keys."""
    cluster = make_cluster(maxmemory_policy=policy, **FULL_NODE)
    client = cluster.client()
    client.config_set("maxmemory-policy", "noeviction")  # until the restart
    fill_node(client, shape)
    size = size_of(client)
    client = restarted(cluster)
    assert size_of(client) == size if policy == "noeviction" else client.dbsize() > size[0] * 0.98


def test_the_memory_of_the_startup_import_counts(make_cluster, tmp_path):
    """The import is a program that only holds 64 MiB."""
    programs, held = tmp_path / "bin", tmp_path / "held"
    programs.mkdir()
    shutil.copy(BIN / "bulkheadd", programs)
    for name in ("bulkhead-proxy", "bulkhead-worker", "bulkhead-escrow", "bulkhead-export"):
        (programs / name).symlink_to(BIN / name)
    importer = programs / "bulkheadctl"
    importer.write_text(f"#!{sys.executable}\nimport signal\nheld = b'x' * (64 << 20)\nopen('{held}', 'w')\nsignal.pause()\n")
    importer.chmod(0o755)
    cluster = make_cluster(programs=programs, **{**FULL_NODE, "node_memory": "8gb"})
    cluster.client().set("key", 1)
    assert cluster.stop() == 0
    cluster.launch()
    await_event("the import runs", held.exists)
    await_event("its memory counts", lambda: cluster.status()["memory"]["private"] > 64 << 20, every=0.05)
    assert cluster.stop() == 0


@pytest.mark.parametrize("shape", ["strings", "small"])
def test_an_empty_node_imports_the_export_of_one_at_node_memory(make_cluster, tmp_path, shape):
    full, empty = make_cluster(**FULL_NODE), make_cluster(**FULL_NODE)
    fill_node(full.client(), shape)
    full.ctl("export", tmp_path / "full.rdb")
    empty.ctl("import", tmp_path / "full.rdb")
    assert size_of(empty.client()) == size_of(full.client())


def test_a_replica_holds_the_data_of_a_master_at_node_memory(make_cluster):
    master, replica = make_cluster(**FULL_NODE), make_cluster(**FULL_NODE).client()
    fill_node(master.client(), "strings")
    replica.replicaof("127.0.0.1", master.port)
    await_event("the link is up", lambda: replica.info("replication")["master_link_status"] == "up")
    replica.replicaof("NO", "ONE")
    assert size_of(replica) == size_of(master.client())


def test_a_crash_during_the_first_save_stops_the_server(make_cluster, tmp_path):
    programs, started, gate = tmp_path / "bin", tmp_path / "started", tmp_path / "gate"
    programs.mkdir()
    shutil.copy(BIN / "bulkheadd", programs)
    for name in ("bulkhead-proxy", "bulkhead-worker", "bulkhead-escrow"):
        (programs / name).symlink_to(BIN / name)
    exporter = programs / "bulkhead-export"
    exporter.write_text(f'#!/bin/sh\n: >{started}\nuntil [ -e {gate} ]; do sleep 0.02; done\nexec {BIN / exporter.name} "$@"\n')
    exporter.chmod(0o755)
    cluster = make_cluster(shards=2, programs=programs)
    cluster.expect_errors(r"SIGSEGV", r"has lost its", r"SIGKILL", r"held")
    client = cluster.client()
    client.mset({f"k{i}": i for i in range(20)})
    assert client.bgsave()
    await_event("the exporter starts", started.exists)
    cluster.kill("worker", 1, signal.SIGSEGV)
    assert cluster.process.wait(60) == 70, "the file may appear at any moment, and the next save would replace it"
    gate.touch()
