"""What an operator does with an archive: name a time, restore as root, check it, verify it, compress it."""
import contextlib
import datetime
import os
import subprocess
import time

import pytest
from harness import BIN, NOT_ARCHIVED, await_event, free_port
from s3_store import Store
from support.archives import STRICT_KEYS, archived, await_archived, keep_one_second, now_ms, restore, state, stop_archived, verify
from support.processes import restart_with
from support.programs import run
from support.wal import checkpoints, digest, fill, logged, segments

NOBODY = 65534


def crc32c(data, crc=0):
    crc ^= 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ 0x82F63B78 * (crc & 1)
    return crc ^ 0xFFFFFFFF


def test_time_forms(make_cluster, place):
    cluster = make_cluster(shards=1, **archived(place))
    cluster.client().set("before", 1)
    await_archived(cluster)
    ms = now_ms()
    await_event("the next second", lambda: now_ms() // 1000 > ms // 1000)
    cluster.client().set("after", 1)
    await_archived(cluster)
    reported = [state(cluster)["reached_ms"], cluster.client().info("persistence")["archive_reached_time"]]
    stop_archived(cluster)

    def stamp(minutes, separator="T"):
        zone = datetime.timezone(datetime.timedelta(minutes=minutes))
        return datetime.datetime.fromtimestamp(ms // 1000, zone).isoformat(separator)

    utc, fraction = stamp(0)[:19], f".{ms % 1000:03}"
    for form in (utc, utc + "Z", utc.lower() + "z", stamp(0), stamp(120), stamp(-570, " "), stamp(60)[:19] + "+0100",
                 utc + fraction + "Z", utc + fraction + "456789+00:00", ms, ms // 1000, f"{ms // 1000}{fraction}"):
        said = verify(place, "--to-time", form)
        assert f"as of {utc}Z" in said and "Loaded 1 keys" in said, form
    for form in (*reported, run("bulkheadctl", "restore", "--from", place, "--list").split()[-1]):
        assert "Loaded 2 keys" in verify(place, "--to-time", form)
    for form in ("", "2026-02-30T00:00:00Z", "2026-00-01T00:00:00Z", utc + "+24:00", utc + ".Z", utc + "Zx", utc[:16],
                 "1969-12-31T23:59:59Z", "-1", f"{ms}.5", "9" * 30):
        assert "invalid time" in verify(place, "--to-time", form, code=64), form


def test_dir_may_precede_restore_but_has_no_default(make_cluster, place, tmp_path):
    cluster = make_cluster(shards=1, **archived(place))
    cluster.client().set("k", 1)
    await_archived(cluster)
    stop_archived(cluster)
    before, after, unused = (tmp_path / name for name in ("before", "after", "unused"))
    run("bulkheadctl", "--dir", before, "restore", "--from", place)
    run("bulkheadctl", "--dir", unused, "restore", "--from", place, "--dir", after)
    run("bulkheadctl", "--dir", unused, "restore", "--from", place, "--list")
    run("bulkheadctl", "--dir", unused, "restore", "--help")
    run("bulkheadctl", "restore", "--from", place, code=64, BULKHEAD_DIR=str(unused))
    assert (before / "wal/shard-0").is_dir() and (after / "wal/shard-0").is_dir() and not unused.exists()
    assert "wal" in run("bulkheadctl", "--dir", cluster.directory, "restore", "--from", place, code=73)


def test_root_restores_for_the_owner(make_cluster, place, tmp_path):
    if os.geteuid() != 0:
        pytest.skip("needs root")
    cluster = make_cluster(shards=2, enable_debug_command="yes", **logged())
    fill(cluster)
    assert cluster.client().save()
    restart_with(cluster, archived(place))
    await_archived(cluster)
    (tmp_path / "x").mkdir()
    os.chown(tmp_path / "x", NOBODY, NOBODY)
    restore(place, tmp_path / "x")
    assert list((tmp_path / "x").rglob("*.checkpoint"))
    assert {(path.stat().st_uid, path.stat().st_gid) for path in (tmp_path / "x").rglob("*")} == {(NOBODY, NOBODY)}


def test_every_reported_time_can_be_restored(make_cluster, place):
    """The first one of a timeline, and those of an idle server."""
    cluster = make_cluster(shards=1, **archived(place))
    times = [0]
    for _ in range(2):
        await_event("the archive advances", lambda: state(cluster)["reached_ms"] > times[-1])
        times.append(state(cluster)["reached_ms"])
        verify(place, "--to-time", times[-1])


def test_an_unusable_wal_directory_is_named(tmp_path):
    def start():
        as_user = ["setpriv", "--bounding-set=-dac_override,-dac_read_search"] if os.geteuid() == 0 else []
        done = subprocess.run([*as_user, BIN / "bulkheadd", "--dir", tmp_path, "--bind", "127.0.0.1", "--port", str(free_port())],
                              capture_output=True, text=True, check=False, timeout=60)
        assert done.returncode == 73 and "not empty" not in done.stderr, done
        return done.stderr

    (tmp_path / "wal").symlink_to("unmounted")
    assert "cannot follow the symbolic link" in start()
    (tmp_path / "wal").unlink()
    (tmp_path / "wal/wal/shard-0").mkdir(parents=True)
    assert "nested" in start()
    (tmp_path / "wal").chmod(0)
    try:
        assert "Permission denied. Its owner" in start()
    finally:
        (tmp_path / "wal").chmod(0o700)


def test_check_tries_the_archive(place, tmp_path):
    def check(archive, *options, code=0, **environment):
        return run("bulkheadd", "--check", "--dir", tmp_path, "--archive", archive, *options, code=code, **environment)

    assert "configuration is good" in check("archive") and not list(place.iterdir())
    assert "missing/check-" in check(tmp_path / "missing", code=78)
    text = b"bulkhead-archive 9\nsomething new\n"
    (place / "manifest").write_bytes(text + b"end %08x\n" % crc32c(text))
    assert "has a newer format" in check(place, code=78)
    assert "has a newer format" in verify(place, code=65)
    with contextlib.closing(Store()) as store:
        check("s3://b/p", "--archive-endpoint", store.url, **STRICT_KEYS)
        assert not store.objects
        wrong = {**STRICT_KEYS, "AWS_SECRET_ACCESS_KEY": "wrong"}
        assert "403" in check("s3://b/p", "--archive-endpoint", store.url, code=78, **wrong)
    assert "unusable" in check("s3://b/p", "--archive-endpoint", f"http://127.0.0.1:{free_port()}", code=78, **STRICT_KEYS)


def test_an_unreachable_store_stops_neither_start_nor_upgrade(make_cluster):
    """Only --check tries the archive. The service starts without it, and the package runs bulkheadctl upgrade."""
    cluster = make_cluster(shards=1, environment=STRICT_KEYS,
                           **archived("s3://b/p", archive_endpoint=f"http://127.0.0.1:{free_port()}"))
    cluster.allowed_errors += ["archive"]
    cluster.client().set("a", 1)
    assert "data kept in memory" in cluster.ctl("upgrade")
    assert cluster.client().get("a") == "1" and cluster.stop() == NOT_ARCHIVED


@pytest.mark.parametrize("compression", ["no", "zstd"])
def test_verify_finds_damage(make_cluster, place, compression):
    cluster = make_cluster(shards=1, **logged())
    cluster.client().mset({f"key{i}": i for i in range(100)})
    assert cluster.client().save()
    restart_with(cluster, archived(place, archive_compression=compression))
    cluster.client().mset({f"later{i}": i for i in range(100)})
    await_archived(cluster)
    stop_archived(cluster)
    assert "Loaded 200 keys.\nThe backup is good" in verify(place)
    for path in (next(place.rglob("*.checkpoint.*")), max(place.rglob("*.log"), key=lambda log: log.stat().st_size)):
        whole = path.read_bytes()
        middle = len(whole) // 2
        for damaged in (whole[:middle] + bytes(8 * [0xA5]) + whole[middle + 8:], whole[:middle], b""):
            path.write_bytes(damaged)
            assert "NOT verified" in verify(place, code=65)
        path.unlink()
        assert "NOT verified" in verify(place, code=65)
        path.write_bytes(whole)
    assert "usage" in verify(place, "--list", code=64)


def test_compression_can_be_switched(make_cluster, archive, place):
    """Data that looks like a zstd frame is data."""
    cluster = make_cluster(shards=2, colocate="none", enable_debug_command="yes", **archived(place))
    fill(cluster)
    for compression in "no", "zstd", "no":
        restart_with(cluster, archived(place, archive_compression=compression, enable_debug_command="yes"))
        cluster.client().rpush("frames", b"\x28\xb5\x2f\xfd" * 250000)
        await_archived(cluster)
    assert 0 < sum(path.stat().st_size for path in place.glob("z*/*/*")) < 20000
    assert digest(archive.start_from(place, shards=2)) == digest(cluster)


def test_compressed_objects_are_pruned(make_cluster, place):
    settings = archived(place, archive_compression="zstd")
    cluster = make_cluster(shards=1, **settings)
    for _ in range(2):
        cluster.client().append("old", "x" * 10000)
        await_archived(cluster)
    assert cluster.stop() == 0
    old = set(place.glob("z*/*/*.log"))
    assert len(old) > 1
    (cluster.directory / "wal").rename(cluster.directory / "old")
    cluster.settings = logged()
    cluster.start_again()
    cluster.client().set("new", 1)
    assert cluster.client().save()
    restart_with(cluster, settings)
    await_archived(cluster)
    assert cluster.stop() == 0
    time.sleep(1.1)  # so that it is older than a second
    assert "pruned files" in keep_one_second(cluster, place)
    assert not old & set(place.rglob("*.log"))
    assert "Loaded 1 keys" in verify(place)


def test_files_of_a_newer_release_are_left_alone(make_cluster, tmp_path):
    cluster = make_cluster(shards=1, **logged())
    cluster.client().set("a", 1)
    assert cluster.client().save()
    cluster.client().set("b", 1)
    assert cluster.stop() == 0

    def newer_wal(data):
        data[8] = 9
        data[44:48] = crc32c(data[:44]).to_bytes(4, "little")

    def newer_checkpoint(data):
        data[24] = 9
        data[4:8] = crc32c(data[:4] + data[8:8 + int.from_bytes(data[:4], "little")]).to_bytes(4, "little")

    wal = [path for path in segments(cluster, 0) if path.stat().st_size][-1]
    for path, change in ((wal, newer_wal), (checkpoints(cluster, 0)[-1], newer_checkpoint)):
        whole = path.read_bytes()
        change(data := bytearray(whole))
        path.write_bytes(data)
        said = run("bulkheadd", "--dir", cluster.directory, "--port", free_port(), "--recover=truncate", code=78)
        assert f"{path.name} was written by a newer release" in said and "format version 9" in said
        assert "newer release" in run("bulkheadctl", "--dir", cluster.directory, "export", tmp_path / "x.rdb", code=78)
        assert path.read_bytes() == data
        path.write_bytes(whole)
