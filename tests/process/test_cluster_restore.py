"""Restores of a cluster and of one member's archive, by the commands in the manual."""
import os
import re
import shutil
import socket
import subprocess

import pytest
import redis
from cluster import contents
from harness import BIN, await_event, free_port, long_or_short
from modes import MODES, await_copies, await_settled, read, start_together, write
from support.archives import now_ms, restore
from support.cluster_archives import DATA, await_archives, follow_manual, make_archived, make_mistake


def await_current(node):
    """Waits until the archive reaches beyond the node's last absence, and returns that time."""
    def reached():
        words = (node.settings["archive"] / "manifest").read_text().splitlines()[1].split()
        return int(words[3]) > int(words[-1]) and int(words[3])

    await_archives([node], 0)
    return await_event("the node is current", reached, every=0.05)


def check_restored(mesh):
    await_settled(mesh)
    await_copies(mesh, len(DATA))
    assert read(mesh, [*DATA, "later"]) == {**DATA, "later": None}
    write(mesh, {"new": "1"})
    await_copies(mesh, len(DATA) + 1)


@pytest.mark.parametrize("mode", long_or_short(MODES, ["strong"]))
def test_running_nodes_one_after_the_other(make_mesh, mode):
    first, *others = mesh = make_archived(make_mesh, (2, 1, 1), **MODES[mode])
    if mode in ("primary", "strong"):
        first.settings["sentinel_port"] = free_port()
    start_together(mesh)
    time_ms = make_mistake(mesh)
    assert "does not reach" in follow_manual(first, time_ms + 3600000, check=False).stderr
    assert "runs with the restored data" in follow_manual(first, time_ms)
    await_event("the others are refused", lambda: "restore every member" in first.log())
    assert "restored to that time already" in follow_manual(first, time_ms, check=False).stderr
    for node in others:
        follow_manual(node, time_ms)
    check_restored(mesh)
    kept = [path.read_bytes() for node in mesh for path in node.directory.glob("before-restore-*/wal/*/*.log")]
    assert any(b"wrong" in wal for wal in kept) and not list(first.directory.glob("restore.*"))
    if "sentinel_port" in first.settings:
        with redis.Redis("127.0.0.1", first.settings["sentinel_port"]) as sentinel:
            await_event("the master has its old name", lambda: sentinel.sentinel_get_master_addr_by_name("bulkhead"))


@pytest.mark.parametrize("mode", long_or_short(["any", "causal", "primary", "strong"], ["primary"]))
def test_stopped_nodes_with_one_archive(make_mesh, mode):
    """One was interrupted while it installed the data, one has lost its disk, and one cannot reach the archive."""
    a, b, c = mesh = make_archived(make_mesh, (2, 1, 1), **MODES[mode])
    start_together(mesh)
    await_current(a)
    time_ms = make_mistake(mesh)
    for node in mesh:
        node.crash()
    b.lose_disk()
    a.ctl("cluster", "restore", "--to-time", "1", "--empty")  # the next one replaces it
    assert "Start the node" in follow_manual(a, time_ms)
    follow_manual(b, time_ms, source=a)
    c.ctl("cluster", "restore", "--to-time", str(time_ms), "--empty")
    (a.directory / "bulkhead.members").rename(a.directory / "members")
    (a.directory / "bulkhead.members").mkdir()
    a.expect_errors("cannot read .*bulkhead.members")
    a.launch()
    assert a.process.wait(60) == 78 and list(a.directory.glob("before-restore-*/wal"))
    os.rmdir(a.directory / "bulkhead.members")
    (a.directory / "members").rename(a.directory / "bulkhead.members")
    start_together(mesh)
    check_restored(mesh)


@pytest.mark.parametrize("mode, empty, is_missing", [("factor", 2, True), ("factor", 1, False), ("any", 3, True)])
def test_too_many_empty_nodes_are_reported(make_mesh, mode, empty, is_missing):
    mesh = make_archived(make_mesh, (1, 1, 1), **MODES[mode])
    start_together(mesh)
    time_ms = make_mistake(mesh)
    for node in mesh:
        node.crash()
    for node in mesh[:empty]:
        node.ctl("cluster", "restore", "--to-time", str(time_ms), "--empty")
    for node in mesh[empty:]:
        follow_manual(node, time_ms)
    start_together(mesh)
    if is_missing:
        await_event("health says so", lambda: re.match(r"impaired\n.*restored with --empty: restore the cluster again",
                                                       mesh[0].ctl("health", check=False).stdout, re.S), every=0.05)
        assert None in read(mesh, DATA).values()
        if mode == "any":
            assert mesh[0].stop() == 0
            mesh[0].start().await_catch_up()
            assert "--empty" not in mesh[0].ctl("health", check=False).stdout
        for node in mesh:
            node.crash()
        for node in mesh:
            refusal = follow_manual(node, time_ms, check=False)
            follow_manual(node, re.search(r"--to-time (\d+), which is 1 ms earlier", refusal.stderr)[1])
        start_together(mesh)
    check_restored(mesh)
    assert not any("--empty" in node.ctl("health", check=False).stdout for node in mesh)


def test_an_archive_of_some_partitions_replaces_no_other(make_mesh):
    a, b = mesh = make_archived(make_mesh, (1, 1), replication_factor=1)
    start_together(mesh)
    time_ms = await_current(a)
    refusal = follow_manual(b, time_ms, source=a, check=False)
    assert refusal.returncode == 65 and "only that node's partitions" in refusal.stderr and not list(b.directory.glob("*restore*"))
    b.crash()
    b.lose_disk()
    assert "only node 1 will start" in follow_manual(b, time_ms, source=a, check=False).stderr
    b.expect_errors("it is from node 1")
    b.launch()
    assert b.process.wait(60) == 78
    b.ctl("cluster", "restore", "--to-time", str(time_ms), "--from", a.settings["archive"], "--accept-data-loss")
    b.launch()
    await_event("it takes the data", lambda: "installed the restored data" in b.log())


def test_an_absent_members_archive_replaces_no_other(make_mesh):
    """One node is down, so the other is cut off."""
    a, b = mesh = make_archived(make_mesh, (1, 1))
    start_together(mesh)
    await_current(a)
    await_current(b)
    b.crash()
    await_event("a is alone", lambda: a.cluster_status()["peers"][0]["state"] != "online", every=0.05)
    time_ms = now_ms() + 500
    await_archives([a], time_ms)
    b.start()
    await_archives([b], time_ms)
    for node, source in ((a, b), (b, a)):
        refusal = follow_manual(node, time_ms, source, check=False)
        assert refusal.returncode == 65 and "may be out of date" in refusal.stderr
    b.crash()
    own = follow_manual(b, time_ms, check=False)
    assert own.returncode == 0 and "or earlier" in own.stdout and "node 2 was down" in own.stderr


def test_a_renamed_cluster_keeps_its_masters_name(make_mesh):
    """Earlier releases restored a cluster by renaming it."""
    node, peer = mesh = make_mesh((1, 1), start=False, writers="primary")
    node.settings["sentinel_port"] = free_port()
    for name in ("bulkhead", "restored"):
        node.settings["cluster_name"] = peer.settings["cluster_name"] = name
        node.start()
        node.crash()
    start_together(mesh)
    write(mesh, {"a": "1"})
    with redis.Redis("127.0.0.1", node.settings["sentinel_port"], decode_responses=True) as sentinel, sentinel.pubsub() as events:
        assert set(await_event("a master", sentinel.sentinel_masters)) == {"bulkhead", "restored"}
        assert sentinel.sentinel_master("bulkhead")["name"] == "bulkhead" and not sentinel.sentinel_get_master_addr_by_name("other")
        events.subscribe("+switch-master")
        assert events.get_message(timeout=60)["type"] == "subscribe"
        replica = "2" if sentinel.sentinel_master("restored")["port"] == node.port else "1"
        await_event("a handover", lambda: node.ctl("cluster", "failover", "--to", replica, check=False).returncode == 0)
        assert {events.get_message(timeout=60)["data"].split()[0] for _ in range(2)} == {"bulkhead", "restored"}
        node.client().config_set("sentinel-master-name", "chosen")
        await_event("only that name", lambda: set(sentinel.sentinel_masters()) == {"chosen"})


def test_refusals_change_nothing(make_mesh, make_cluster):
    for node, cause in ((make_cluster(1), "standalone"), (make_mesh([1], cluster_merge_data="yes")[0], "cluster-merge-data")):
        assert cause in node.ctl("cluster", "restore", "--to-time", "1", "--empty", check=False).stderr
        assert node.ctl("cluster", "restore", "--empty", check=False).returncode == 64
        assert not list(node.directory.glob("*restore*"))


def test_a_command_that_is_killed_after_the_download_changes_nothing(make_mesh):
    (node,) = mesh = make_mesh([1], appendfsync="always")
    write(mesh, DATA)
    subprocess.run([BIN / "bulkhead-archiver", "stage", "--dir", node.directory, "--to-time", "1", "--empty"], check=True)
    node.crash()
    node.start()
    assert read(mesh, DATA) == DATA and "left from an interrupted restore" in node.log()


def test_the_download_ends_with_the_command(tmp_path):
    """Otherwise it would leave a pending restore, and some later restart would replace the data."""
    with socket.create_server(("127.0.0.1", 0)) as store:
        store.settimeout(60)
        words = [BIN / "bulkheadctl", "--dir", tmp_path, "cluster", "restore", "--to-time", "1", "--from", "s3://bucket/node",
                 "--endpoint", f"http://127.0.0.1:{store.getsockname()[1]}"]
        with subprocess.Popen(words, env={"AWS_ACCESS_KEY_ID": "a", "AWS_SECRET_ACCESS_KEY": "b"}, stderr=subprocess.PIPE) as command:
            with store.accept()[0]:
                command.kill()
                assert command.communicate(timeout=60)[1] == b""  # returns when the download has closed the pipe too


def test_a_members_archive_starts_standalone(make_mesh, make_cluster, tmp_path, request):
    """From WALs alone, and from checkpoints."""
    (node,) = make_archived(make_mesh, [2]).start()
    for words in ("INCRBY n 5", "RPUSH l a b", "HSET h f v", "HEXPIRE h 9999 FIELDS 1 f", "SADD s 1 2", "ZADD z 1 a", "EXPIRE z 9999",
                  "XADD x * f v", "XGROUP CREATE x g 0", "XREADGROUP GROUP g c STREAMS x >", "APPEND t a", "PFADD p a"):
        node.redis.execute_command(*words.split())
    node.redis.sadd("large", *range(2000))
    for has_checkpoints in (False, True):
        if has_checkpoints:
            assert node.redis.save() and node.stop() == 0
            shutil.rmtree(node.settings["archive"])
            node.settings["archive"].mkdir()
            (node.directory / "archive-notes").unlink()
            node.start()
        await_archives([node], now_ms() + 500)
        restore(node.settings["archive"], tmp_path / f"node{len(request.node.clusters)}")
        copy = make_cluster(shards=2 + has_checkpoints, appendonly="yes")
        assert contents(copy.port) == contents(node.port)
        assert copy.client().incr("n") == 6 and copy.client().xpending("x", "g")["pending"] == 1
