"""Recovery, resharding, export and restore check first and destroy last."""
import ctypes
import os
import shutil

import pytest
from harness import await_event
from support.archives import archived, await_archived, restore
from support.processes import kill_everything
from support.wal import logged, newest_with_frames, segments

IN_MOVED_TO = 0x80


def wal_files(cluster):
    return {path: path.read_bytes() for path in cluster.directory.glob("wal/*/*")}


def stopped_with_data(make_cluster, between):
    """Shard 1 has one key in an older file and one in its newest WAL file."""
    cluster = make_cluster(shards=2, **logged("always"))
    cluster.expect_errors("cannot start", "exit 78", "is held", "has been emptied", "corrupt", "set shards back")
    keys = cluster.keys_on(1, 2)
    cluster.client().set(cluster.keys_on(0, 1)[0], "other")
    cluster.client().set(keys[0], "early")
    if between == "checkpoint":
        assert cluster.client().save()
    else:
        assert cluster.stop() == 0
        cluster.start_again()
    cluster.client().set(keys[1], "late")
    await_event("the next file exists", lambda: segments(cluster, 1)[-1].stat().st_size == 0)
    assert cluster.stop() == 0
    return cluster, keys


def assert_all_refuse(cluster, tmp_path):
    """Recovery, resharding and export fail and change no file."""
    before = wal_files(cluster)
    for cluster.shards in (3, 2):
        cluster.launch()
        assert cluster.process.wait(60) == 78
    backup = tmp_path / "backup.rdb"
    backup.write_bytes(b"last good backup")
    assert cluster.ctl("export", "--accept-data-loss", str(backup), check=False).returncode == 65
    assert backup.read_bytes() == b"last good backup" and not list(tmp_path.glob("*.tmp"))
    after = wal_files(cluster)
    assert all(after[path] == data for path, data in before.items() if data)


@pytest.mark.parametrize("between,left", [("restart", b""), ("restart", b"\n"), ("checkpoint", b"")])
def test_an_emptied_newest_file_is_refused(make_cluster, tmp_path, between, left):
    cluster, keys = stopped_with_data(make_cluster, between)
    cluster.expect_errors("oldest WAL files of shard")
    path = newest_with_frames(cluster, 1)
    path.write_bytes(left)
    assert_all_refuse(cluster, tmp_path)
    assert f"shard-1/{path.name} has been emptied" in cluster.log()
    for cluster.settings["recover"] in ("truncate", "strict"):
        cluster.start_again()
        assert cluster.client().mget(keys) == ["early", None]
        assert cluster.stop() == 0


def test_an_emptied_file_can_be_restored(make_cluster):
    cluster, keys = stopped_with_data(make_cluster, "checkpoint")
    path = newest_with_frames(cluster, 1)
    backup = path.read_bytes()
    path.write_bytes(b"")
    cluster.launch()
    assert cluster.process.wait(60) == 78 and "has been emptied: restore it" in cluster.log()
    path.write_bytes(backup)
    cluster.start_again()
    assert cluster.client().mget(keys) == ["early", "late"]


def test_a_missing_last_shard_is_not_taken_for_fewer_shards(make_cluster, tmp_path):
    cluster, _ = stopped_with_data(make_cluster, "checkpoint")
    cluster.expect_errors("written with 2 shards")
    shutil.rmtree(cluster.directory / "wal/shard-1")
    assert_all_refuse(cluster, tmp_path)


def test_recover_truncate_leaves_the_corrupt_file_as_it_is(make_cluster, tmp_path):
    cluster, keys = stopped_with_data(make_cluster, "restart")
    path = newest_with_frames(cluster, 1)
    corrupt = path.read_bytes().replace(b"late", b"lost")
    path.write_bytes(corrupt)
    assert_all_refuse(cluster, tmp_path)
    cluster.settings["recover"] = "truncate"
    cluster.start_again()
    assert cluster.client().mget(keys) == ["early", None] and cluster.client().set(keys[1], "new")
    assert cluster.stop() == 0
    assert path.read_bytes() == corrupt


def stop_after_cross_shard_write(make_cluster, stop, fsync):
    """Returns the cluster, and the key of each shard that its only command wrote."""
    cluster = make_cluster(shards=2, **logged(fsync))
    cluster.expect_errors("cannot start", "exit 78", "is held", "corrupt", "are missing")
    (healthy,), (other,) = cluster.keys_on(0, 1), cluster.keys_on(1, 1)
    cluster.client().mset({healthy: "healthy", other: "damaged"})
    stop(cluster)
    return cluster, healthy, other


def stop_gracefully(cluster):
    assert cluster.stop() == 0


@pytest.mark.parametrize("stop,fsync", [(stop_gracefully, "everysec"), (kill_everything, "always")])
def test_discarding_a_shard_takes_nothing_from_the_others(make_cluster, stop, fsync):
    cluster, healthy, other = stop_after_cross_shard_write(make_cluster, stop, fsync)
    for path in (cluster.directory / "wal/shard-1").iterdir():
        path.unlink()
    for cluster.settings["recover"] in ("truncate", "strict"):
        cluster.start_again()
        assert cluster.client().mget(healthy, other) == ["healthy", None]
        assert cluster.stop() == 0


@pytest.mark.parametrize("shard", [0, 1])
def test_corruption_after_a_graceful_stop_is_not_taken_for_a_torn_write(make_cluster, shard):
    cluster, *keys = stop_after_cross_shard_write(make_cluster, stop_gracefully, "everysec")
    values = ["healthy", "damaged"]
    path = newest_with_frames(cluster, shard)
    path.write_bytes(path.read_bytes().replace(values[shard].encode(), b"?" * 7))
    cluster.launch()
    assert cluster.process.wait(60) == 78
    cluster.settings["recover"] = "truncate"
    cluster.start_again()
    values[shard] = None
    assert cluster.client().mget(keys) == values


def test_export_does_not_replace_a_wal_file(make_cluster):
    cluster, _ = stopped_with_data(make_cluster, "checkpoint")
    before = wal_files(cluster)
    assert cluster.ctl("export", str(newest_with_frames(cluster, 1)), check=False).returncode == 73
    assert wal_files(cluster) == before


def test_restore_refuses_the_directory_of_a_running_server(make_cluster, tmp_path):
    place = tmp_path / "archive"
    place.mkdir()
    await_archived(make_cluster(**archived(place)))
    running = make_cluster()
    assert "is in use" in restore(place, running.directory, code=75)
    assert not list(running.directory.glob("wal*"))


def test_a_replaced_wal_never_has_the_name_that_a_start_removes(make_cluster):
    cluster, _ = stopped_with_data(make_cluster, "checkpoint")
    old = (cluster.directory / "wal").stat().st_ino
    cluster.start_again()
    cluster.client().config_set("appendonly", "no")
    await_event("the WAL is closed", lambda: "the WAL is off" in cluster.log())
    libc = ctypes.CDLL(None)
    with os.fdopen(libc.inotify_init1(os.O_CLOEXEC), "rb", buffering=0) as renames:
        assert libc.inotify_add_watch(renames.fileno(), bytes(cluster.directory), IN_MOVED_TO) >= 0
        cluster.client().config_set("appendonly", "yes")
        assert cluster.client().execute_command("WAITAOF", 1, 0, 0) == [1, 0]
        assert b"wal.new" not in renames.read(4096)
    assert [path.stat().st_ino for path in cluster.directory.glob("wal.off-*")] == [old]
    assert cluster.stop() == 0
