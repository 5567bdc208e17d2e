"""The archive of a running server: a copy of its logs and checkpoints, and the way back from it, to now and to an
earlier time. In a directory, and in a bucket of a real S3 server from the npm registry."""
import collections
import contextlib
import os
import random
import re
import shutil
import signal
import socket
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from harness import NOT_ARCHIVED, TOP, await_event, free_port, long_or_short, seeded
from prerequisites import npm_install
from s3_store import FAULTS, Store, make_certificate
from support.archives import (STRICT_KEYS, archive_by_hand, archived, archiver_pid, await_archived, keep_one_second, now_ms,
                              restore, state, stop_archived)
from support.processes import kill_everything, restart_with
from support.wal import checkpoints, digest, fill, logged, segments

S3RVER = "s3rver@3.7.1"
KEYS = {"AWS_ACCESS_KEY_ID": "S3RVER", "AWS_SECRET_ACCESS_KEY": "S3RVER"}


def await_reached(place, seconds):
    """A restore to this time is possible."""
    def reaches():
        histories = [line.split() for line in (place / "manifest").read_text().splitlines() if "history" in line]
        return histories and int(histories[-1][3]) >= seconds * 1000 + 999
    await_event(f"the archive reaches {seconds}", reaches)


# ---- there and back ----


def test_a_server_comes_back(make_cluster, archive, place):
    """Its data is that of the old one: from logs alone, from checkpoints, and after restarts."""
    cluster = make_cluster(shards=3, enable_debug_command="yes", **archived(place))
    fill(cluster)
    await_archived(cluster)
    assert digest(archive.start_from(place, shards=3)) == digest(cluster)
    assert cluster.client().save()
    cluster.client().mset({f"after{i}": i for i in range(100)})
    before = digest(cluster)
    stop_archived(cluster)
    assert digest(archive.start_from(place, shards=3)) == before
    cluster.start_again()
    cluster.client().set("again", 1)
    await_archived(cluster)
    assert digest(archive.start_from(place, shards=3)) == digest(cluster)
    assert (place / "manifest").read_text().count("history") == 1


def test_a_server_with_data_gets_an_archive(make_cluster, archive, place):
    """The copy begins with checkpoints where the log's begin is gone."""
    cluster = make_cluster(shards=2, enable_debug_command="yes", **logged())
    fill(cluster)
    assert cluster.client().save()
    cluster.client().set("behind", 1)
    assert cluster.stop() == 0
    cluster.settings = archived(place, enable_debug_command="yes")
    cluster.start_again()
    cluster.before = cluster.census()  # with an archiver
    await_event("checkpoints are copied", lambda: (place / "manifest").exists() and
                (place / "manifest").read_text().count("checkpoint") == 2)
    await_archived(cluster)
    assert digest(archive.start_from(place)) == digest(cluster)


def test_the_first_restore_point_does_not_wait_for_the_interval(make_cluster, archive, place):
    cluster = make_cluster(shards=3, **logged())
    client = cluster.client()
    client.mset({f"k{i}": i for i in range(100)})
    assert client.save()
    restart_with(cluster, archived(place, archive_interval=3600))
    client = cluster.client()
    await_event("a restore point", lambda: client.mset({f"busy{i}": i for i in range(20)}) and
                client.info("persistence")["archive_status"] == "ok")
    assert archive.start_from(place, shards=3).client().get("k99") == "99"


@pytest.mark.parametrize("is_away", [False, True])
def test_a_stop_completes_the_first_restore_point_or_warns(make_cluster, archive, place, is_away):
    """With `appendfsync no` the WAL's end is not durable before the stop, and the checkpoints wait for it."""
    cluster = make_cluster(shards=2, **logged())
    cluster.expect_errors("the archive cannot be written")
    cluster.client().mset({f"k{i}": i for i in range(100)})
    assert cluster.client().save()
    place.rmdir()
    restart_with(cluster, archived(place, archive_interval=3600, appendfsync="no"))
    cluster.client().mset({f"k{i}": "new" for i in range(100)})
    await_event("the archiver has failed", lambda: state(cluster)["failures"])
    if not is_away:
        place.mkdir()
    assert cluster.stop() == (NOT_ARCHIVED if is_away else 0)
    warns = "stopping before a restore point" in cluster.log()
    assert warns == is_away
    if not warns:
        assert archive.start_from(place, shards=2).client().get("k99") == "new"


def test_another_history(make_cluster, archive, place):
    """A server that was restored to an earlier time goes on differently, and the archive keeps both."""
    cluster = make_cluster(shards=2, **archived(place))
    client = cluster.client()
    client.set("a", "early")
    await_archived(cluster)
    early = now_ms() // 1000
    await_reached(place, early)
    client.set("a", "late")
    await_archived(cluster)
    assert cluster.stop() == 0
    second = archive.start_from(place, "--to-time", str(early), **archived(place))
    assert second.client().get("a") == "early"
    second.client().set("a", "otherwise")
    await_archived(second)
    assert (place / "manifest").read_text().count("history") == 2
    assert archive.start_from(place).client().get("a") == "otherwise"
    assert archive.start_from(place, "--to-time", str(early)).client().get("a") == "early"
    first, second = restore(place, "unused", "--list").splitlines()[1:]
    assert first.split()[:2] == ["1", "2"] and first.split()[2] < second.split()[2] <= second.split()[3]
    assert archive.start_from(place, "--history", "1").client().get("a") == "late"
    assert "no history 3" in restore(place, "unused", "--history", "3", code=65)
    assert "history 2 has no restore point" in restore(place, "unused", "--history", "2", "--to-time", str(early), code=65)


def test_a_server_that_started_empty_hides_no_data(make_cluster, archive, place):
    """The replacement of a lost machine has started, and taken a write, before anyone could restore it."""
    for key in "old", "new":
        cluster = make_cluster(shards=2, **archived(place))
        cluster.client().set(key, 1)
        await_archived(cluster)
        during = now_ms()
        await_archived(cluster)
        stop_archived(cluster)
    assert "history 2 was begun at" in restore(place, "unused", code=65)
    assert archive.start_from(place, "--history", "1").client().keys() == ["old"]
    assert archive.start_from(place, "--history", "2").client().keys() == ["new"]
    assert archive.start_from(place, "--to-time", str(during)).client().keys() == ["new"]


@pytest.mark.parametrize("shares_frames, length", [(False, 200000), (True, 200000), (True, 1)])
def test_a_history_that_ends_where_no_frame_does(make_cluster, place, shares_frames, length):
    """Of shard 0 it has only a checkpoint, whose cut is in the middle of a frame of this log, or behind its end. It
    is another one, even if the two servers were one once and shard 1 has done nothing since."""
    old = make_cluster(shards=2, **logged())
    key = old.keys_on(0, 1)[0]
    old.client().set(key, "x" * 5000)
    assert old.client().save()
    if shares_frames:
        old.client().set(old.keys_on(1, 1)[0], 1)
    restart_with(old, archived(place))
    await_event("checkpoints are copied", lambda: (place / "manifest").exists() and
                (place / "manifest").read_text().count("checkpoint") == 2)
    assert old.stop() == 0
    assert "continuing history 1" in archive_by_hand(old, place, "history", "cannot be written")
    new = make_cluster(shards=2, **logged())
    new.client().set(key, "y" * length)
    assert new.stop() == 0
    if shares_frames:
        shutil.rmtree(new.directory / "wal/shard-1")
        shutil.copytree(old.directory / "wal/shard-1", new.directory / "wal/shard-1")
    assert "starting history 2" in archive_by_hand(new, place, "history", "cannot be written")


# ---- an earlier time ----


class Writer(threading.Thread):
    """Sets keys on all shards to one number, again and again, and remembers when that was answered."""

    def __init__(self, cluster, keys):
        super().__init__(daemon=True)
        self.client = cluster.client()
        self.keys = keys
        self.answered = [(now_ms(), 0)]
        self.is_ending = False

    def run(self):
        number = 0
        while not self.is_ending:
            number += 1
            self.client.mset({key: number for key in self.keys})
            self.answered.append((now_ms(), number))
            if 20 < now_ms() % 1000 < 950:  # restores cut at whole seconds: full speed is needed only there
                time.sleep(long_or_short(0, 0.01))

    def end(self):
        self.is_ending = True
        self.join()

    def between(self, time_ms):
        """The last number answered before this time, and the first one answered after it."""
        before = max(number for when, number in self.answered if when <= time_ms)
        return before, before + 1


def test_an_earlier_time(make_cluster, archive, place):
    """All that was answered before it is there, nothing that was begun after it, and an MSET is whole."""
    rng = seeded()
    cluster = make_cluster(shards=4, **archived(place, checkpoint_rate=0))
    keys = [key for shard in range(4) for key in cluster.keys_on(shard, 2)]
    cluster.client().mset({key: 0 for key in keys})
    writer = Writer(cluster, keys)
    await_event("the archive begins", (place / "manifest").exists)
    begun = now_ms()
    writer.start()
    for _ in range(3):
        await_event("a second is over", lambda end=now_ms() + 1000: now_ms() > end)
        assert cluster.client().save()
    writer.end()
    await_reached(place, writer.answered[-1][0] // 1000)
    for _ in range(long_or_short(20, 3)):
        wanted = rng.randrange(begun // 1000, writer.answered[-1][0] // 1000)
        restored = archive.start_from(place, "--to-time", str(wanted), shards=4)
        numbers = set(restored.client().mget(keys))
        assert len(numbers) == 1, f"half an MSET at {wanted}: {numbers}"
        before, after = writer.between(wanted * 1000 + 999)
        assert before <= int(numbers.pop()) <= after
        assert restored.stop() == 0


def test_times_that_are_not_there(make_cluster, place, tmp_path):
    cluster = make_cluster(**archived(place))
    cluster.client().set("a", 1)
    await_archived(cluster)
    assert "does not reach back to 2001" in restore(place, tmp_path / "x", "--to-time", "2001-01-01T00:00:00Z", code=65)
    assert "does not reach 2060" in restore(place, tmp_path / "x", "--to-time", "2060-01-01T00:00:00Z", code=65)
    assert "invalid time" in restore(place, tmp_path / "x", "--to-time", "yesterday", code=64)
    assert "there is no archive" in restore(tmp_path, tmp_path / "x", code=66)
    restore(place, tmp_path / "x")
    assert "already exists" in restore(place, tmp_path / "x", code=73)


# ---- whoever dies, whatever fails ----


def kill_archivers(cluster, rng, times):
    for _ in range(times):
        pid = archiver_pid(cluster)
        time.sleep(rng.random() * 0.5)  # the moment is what is random here
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, signal.SIGKILL)
        await_event("it has a successor", lambda old=pid: state(cluster)["pid"] not in (0, old), 120)


def test_a_killed_archiver(make_cluster, archive, place):
    """At any moment, while everything is written and checkpoints remove what they cover. It leaves nothing behind."""
    rng = seeded()
    cluster = make_cluster(shards=2, enable_debug_command="yes", **archived(place, checkpoint_rate=0))
    cluster.expect_errors(r"the archiver was killed by signal 9")
    client = cluster.client()
    is_ending = threading.Event()

    def write():
        number = 0
        while not is_ending.wait(long_or_short(0, 0.005)):
            number += 1
            client.mset({f"k{number % 5000}": "v" * (number % 3000), f"n{number % 7000}": number})

    writer = threading.Thread(target=write, daemon=True)
    writer.start()
    for _ in range(long_or_short(10, 2)):
        kill_archivers(cluster, rng, 2)
        assert cluster.client().save()
    is_ending.set()
    writer.join()
    await_archived(cluster)
    assert digest(archive.start_from(place)) == digest(cluster)
    assert cluster.stop() == 0
    _, _, _, end, session = next(line for line in (place / "manifest").read_text().splitlines()[::-1]
                                 if line.startswith("log 0")).split()
    for at in (int(end), int(end) + 5):
        (place / session / f"shard-0/{at:020}.log").write_text("never")
    archive_by_hand(cluster, place, "continuing history")
    assert {p for p in place.rglob("*") if p.parent != place and p.is_file()} == named(place)


def named(place):
    """The objects that the manifest leads to."""
    objects = set()
    for kind, shard, *words in map(str.split, (place / "manifest").read_text().splitlines()):
        directory = place / words[-1] / f"shard-{shard}" if words else place
        if kind == "log":
            at, end = map(int, words[:2])
            while at < end:
                objects.add(directory / f"{at:020}.log")
                at += (directory / f"{at:020}.log").stat().st_size
        elif kind == "checkpoint":
            pieces = -(-int(words[1]) // (16 << 20))
            objects |= {directory / f"{int(words[0]):020}.checkpoint.{n:06}" for n in range(pieces)}
    return objects


def test_all_processes_are_killed(make_cluster, archive, place):
    """The log goes on in a new file that begins with a copy of the old one's end; the archive goes on too."""
    cluster = make_cluster(shards=2, enable_debug_command="yes", **archived(place))
    for i in range(3):
        cluster.client().mset({f"{i}-{j}": j for j in range(1000)})
        if i == 1:
            await_archived(cluster)
        kill_everything(cluster)
        cluster.start_again()
    await_archived(cluster)
    assert digest(archive.start_from(place)) == digest(cluster)
    assert (place / "manifest").read_text().count("history") == 1


def test_a_place_that_is_away(make_cluster, archive, place):
    """Reads and writes go on, files wait, and are removed when they have been copied."""
    cluster = make_cluster(shards=1, enable_debug_command="yes", **archived(place))
    cluster.expect_errors(r"the archive cannot be written: cannot .*No such file or directory")
    client = cluster.client()
    client.set("a", 1)
    await_archived(cluster)
    place.rename(place.parent / "away")
    client.set("b", 2)
    await_event("it is noticed", lambda: client.info("persistence")["archive_status"] == "err")
    assert "No such file" in state(cluster)["failure"]
    assert "archive error: cannot " in cluster.ctl("status")
    for i in range(3):
        client.set(f"c{i}", i)
        assert client.save()
    first = segments(cluster, 0)[0]
    await_event("older checkpoints are removed", lambda: len(checkpoints(cluster, 0)) == 1)
    assert first.exists() and len(segments(cluster, 0)) > 3
    (place.parent / "away").rename(place)
    await_archived(cluster)
    await_event("what was copied is removed", lambda: not first.exists())
    assert client.info("persistence")["archive_status"] == "ok"
    assert digest(archive.start_from(place, shards=1)) == digest(cluster)


def test_another_place_in_its_stead(make_cluster, place):
    """An empty mount point does not become a new archive."""
    cluster = make_cluster(shards=1, **archived(place))
    cluster.expect_errors(r"the archive cannot be written")
    cluster.client().set("a", 1)
    await_archived(cluster)
    place.rename(place.parent / "unmounted")
    place.mkdir()
    cluster.client().set("b", 2)  # so that there is something to write
    await_event("it is noticed", lambda: "is it mounted?" in state(cluster)["failure"])
    assert cluster.stop() == NOT_ARCHIVED
    assert "is it mounted?" in archive_by_hand(cluster, place, "cannot be written")
    assert not (place / "manifest").exists()
    place.rename(place.parent / "empty")
    (place.parent / "unmounted").rename(place)
    assert "history 1" in archive_by_hand(cluster, place, "continuing history")


def test_too_much_waits(make_cluster, archive, place):
    """More than may wait is removed. The archive has a gap then, and goes on behind it."""
    cluster = make_cluster(shards=1, enable_debug_command="yes", **archived(place, archive_backlog="1mb"))
    cluster.expect_errors(r"the archive cannot be written", r"the archive lags too far behind")
    client = cluster.client()
    client.set("a", 1)
    await_archived(cluster)
    place.rename(place.parent / "away")
    for i in range(4):
        client.set("big", str(i) * (1 << 20))
        assert client.save()
    await_event("files are given up", lambda: client.info("persistence")["archive_files_given_up"] > 0)
    (place.parent / "away").rename(place)
    await_event("a new history", lambda: (place / "manifest").read_text().count("history") == 2)
    await_event("with a checkpoint", lambda: "checkpoint" in (place / "manifest").read_text())
    await_archived(cluster)
    assert digest(archive.start_from(place, shards=1)) == digest(cluster)


# ---- what is too old ----


def test_a_damaged_checkpoint(make_cluster, archive, place):
    """It is not copied, which is told of; the next one is."""
    cluster = make_cluster(shards=2, **logged())
    cluster.client().mset({f"k{i}": i for i in range(100)})
    assert cluster.client().save()
    assert cluster.stop() == 0
    original = checkpoints(cluster, 0)[0]
    whole = original.read_bytes()
    original.write_bytes(whole[:100] + bytes([whole[100] ^ 1]) + whole[101:])
    assert "checkpoint of shard 0 is corrupt" in archive_by_hand(cluster, place, "lacks a checkpoint")
    assert [p.parent.name for p in place.rglob("*.checkpoint.*")] == ["shard-1"]
    original.write_bytes(whole)
    cluster.settings = archived(place)
    cluster.start_again()
    cluster.before = cluster.census()  # with an archiver
    await_event("it is copied", lambda: (place / "manifest").read_text().rpartition("history")[2].count("point") == 2)
    await_archived(cluster)
    assert archive.start_from(place).client().get("k99") == "99"


def test_what_is_too_old_is_removed(make_cluster, archive, place):
    """But nothing, if what stays cannot be read."""
    cluster = make_cluster(shards=1, enable_debug_command="yes", **archived(place))
    client = cluster.client()
    client.set("a", 1)
    stop_archived(cluster)
    (cluster.directory / "wal").rename(cluster.directory / "old")
    with_archive, cluster.settings = cluster.settings, logged()
    cluster.start_again()
    client.set("a", 2)
    assert client.save()
    assert cluster.stop() == 0
    cluster.settings = with_archive
    cluster.start_again()
    await_event("a checkpoint is copied", lambda: "checkpoint" in (place / "manifest").read_text())
    assert cluster.stop() == 0
    time.sleep(1.1)  # so that it is older than a second
    before = set(place.rglob("*.log"))
    copy = next(place.rglob("*.checkpoint.*"))
    whole = copy.read_bytes()
    copy.write_bytes(whole[:-1] + bytes([whole[-1] ^ 1]))
    assert "is corrupt: older files are not pruned" in keep_one_second(cluster, place)
    assert set(place.rglob("*.log")) == before
    copy.write_bytes(whole)
    assert "pruned files" in keep_one_second(cluster, place)
    assert (place / "manifest").read_text().count("history") == 1
    assert set(place.rglob("*.log")) < before
    assert archive.start_from(place, shards=1).client().get("a") == "2"


def test_two_servers_have_one_archive(make_cluster, archive, place):
    """By mistake: each gets a history, and what was removed of one is not the other's."""
    server = make_cluster(shards=1, **archived(place))
    server.client().set("a", 1)
    await_archived(server)
    tried_out = archive.start_from(place, shards=1, **archived(place))
    for cluster in (server, tried_out):
        cluster.expect_errors(r"the archive cannot be written: another archiver has written to the archive")
    tried_out.client().set("a", 2)
    await_archived(tried_out)
    server.client().set("b", 3)
    await_event("a new history", lambda: (place / "manifest").read_text().count("history") == 2)
    assert tried_out.stop() == 0
    await_archived(server)
    assert server.stop() == 0
    time.sleep(1.1)  # so that it is older than a second
    assert "pruned files" in keep_one_second(server, place)
    assert (place / "manifest").read_text().count("history") == 1
    assert archive.start_from(place, shards=1).client().mget("a", "b") == ["1", "3"]


# ---- S3 ----


class S3:
    """s3rver on a port of its own."""

    def __init__(self, directory):
        self.directory = directory
        self.port = free_port()
        self.process = None
        self.start()

    def start(self):
        program = TOP / ".build/s3rver/node_modules/s3rver/bin/s3rver.js"
        self.process = subprocess.Popen(["node", program, "-d", self.directory, "-a", "127.0.0.1", "-p",
                                         str(self.port), "--configure-bucket", "backup"],
                                        stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        await_event("s3rver answers", self._answers)

    def _answers(self):
        with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", self.port)):
            return True
        return False

    def stop(self):
        self.process.terminate()
        self.process.wait(60)


@pytest.fixture(scope="session")
def s3rver():
    npm_install(S3RVER)


@pytest.fixture
def s3(s3rver, tmp_path):  # pylint: disable=unused-argument
    """Request it before make_cluster, so that it outlives the archivers."""
    server = S3(tmp_path / "s3")
    yield server
    server.stop()


def in_s3(server, **settings):
    return archived("s3://backup/node/7", archive_endpoint=f"http://127.0.0.1:{server.port}", **settings)


@pytest.mark.real_time("programs")
def test_s3(s3, make_cluster, archive):
    """There and back, while the store goes and comes back."""
    cluster = make_cluster(shards=2, enable_debug_command="yes", environment=KEYS, **in_s3(s3))
    cluster.expect_errors(r"the archive cannot be written: .*127.0.0.1")
    fill(cluster)
    await_archived(cluster)
    s3.stop()
    cluster.client().mset({f"meanwhile{i}": i for i in range(100)})
    await_event("it is noticed", lambda: state(cluster)["failure"])
    s3.start()
    assert cluster.client().save()
    await_archived(cluster)
    endpoint = ["--endpoint", f"http://127.0.0.1:{s3.port}"]
    restored = archive.start_from("s3://backup/node/7", *endpoint, environment=KEYS)
    assert digest(restored) == digest(cluster)


@pytest.mark.real_time("programs")
def test_s3_credentials(s3, make_cluster, archive, tmp_path):
    """From a file, which is looked at again; a wrong one is told of in words."""
    credentials = tmp_path / "credentials"
    credentials.write_text("[default]\naws_access_key_id = wrong\naws_secret_access_key = S3RVER\n")
    cluster = make_cluster(shards=1, **in_s3(s3, archive_credentials=credentials))
    cluster.expect_errors(r"403 InvalidAccessKeyId")
    cluster.client().set("a", 1)
    assert "403 InvalidAccessKeyId" in await_event("it is told", lambda: state(cluster)["failure"])
    assert cluster.client().get("a") == "1"
    credentials.write_text("aws_access_key_id=S3RVER\naws_secret_access_key=S3RVER\n")
    await_archived(cluster)
    options = ["--endpoint", f"http://127.0.0.1:{s3.port}", "--credentials", credentials]
    assert archive.start_from("s3://backup/node/7", *options, shards=1).client().get("a") == "1"
    assert "NoSuchBucket" in restore("s3://nothing/here", tmp_path / "x", *options, code=69)


def test_s3_to_the_letter(make_cluster, archive, tmp_path):
    """Signatures are right, and a manifest that somebody else has written is not replaced unread."""
    store = Store()
    keys = dict(STRICT_KEYS)
    options = ["--endpoint", store.url]
    cluster = make_cluster(shards=2, environment=keys, **archived("s3://b/p", archive_endpoint=store.url))
    cluster.expect_errors(r"412 PreconditionFailed")
    cluster.client().set("a", 1)
    await_archived(cluster)
    store.refusals = 1
    cluster.client().set("b", 2)
    await_event("the condition fails", lambda: store.refusals == 0)
    await_archived(cluster)
    assert store.conditions > 0
    assert archive.start_from("s3://b/p", *options, environment=keys).client().mget("a", "b") == ["1", "2"]
    keys["AWS_SECRET_ACCESS_KEY"] = "wrong"
    assert "403 SignatureDoesNotMatch" in restore("s3://b/p", tmp_path / "x", *options, environment=keys, code=69)
    store.close()


def test_https(make_cluster, archive, tmp_path):
    """There and back, with the certificate of a private authority."""
    authority = make_certificate(tmp_path / "ours.pem")
    environment = {**STRICT_KEYS, "AWS_CA_BUNDLE": str(authority)}
    with contextlib.closing(Store(make_certificate(tmp_path / "store.pem", "127.0.0.1", authority))) as store:
        cluster = make_cluster(enable_debug_command="yes", environment=environment,
                               **archived("s3://b/p", archive_endpoint=store.url))
        before = fill(cluster)
        await_archived(cluster)
        assert cluster.stop() == 0
        assert digest(archive.start_from("s3://b/p", "--endpoint", store.url, environment=environment)) == before


@pytest.mark.parametrize("trusted, address", [("system", "127.0.0.1"), ("other", "127.0.0.1"), ("ours", "127.0.0.2")])
def test_https_to_a_stranger(make_cluster, tmp_path, trusted, address):
    """A store gets no request if its certificate is from an unknown authority, or for another host."""
    authorities = {name: make_certificate(tmp_path / f"{name}.pem") for name in ("ours", "other")}
    environment = {**STRICT_KEYS, "AWS_CA_BUNDLE": str(authorities.get(trusted, ""))}
    requests = []
    with contextlib.closing(Store(make_certificate(tmp_path / "store.pem", address, authorities["ours"]))) as store:
        store.choose_fault = lambda method, path: requests.append(path)
        cluster = make_cluster(environment=environment, **archived("s3://b/p", archive_endpoint=store.url))
        cluster.expect_errors(r"the archive cannot be written: .*certificate")
        assert "certificate" in await_event("it is told", lambda: requests or state(cluster)["failure"])
        assert cluster.stop() == NOT_ARCHIVED
        assert "certificate" in restore("s3://b/p", tmp_path / "x", "--endpoint", store.url, environment=environment,
                                        code=69)
    assert not requests


# ---- faults at random ----

KILLS = {"kill": "cut", "kill afterwards": "lost reply"}  # and what becomes of the request that it waits for


def random_write(rng):
    n, member, value = rng.randrange(8), rng.randrange(200), "v" * rng.choice([0, 10, 100, 5000])
    key = f"{rng.choice('snlhtzx')}{n}"
    return rng.choice([
        ("SET", f"s{n}", value), ("APPEND", f"s{n}", member), ("INCRBY", f"n{n}", member),
        ("RPUSH", f"l{n}", member, value), ("LMOVE", f"l{n}", f"l{member % 8}", "LEFT", "RIGHT"),
        ("HSET", f"h{n}", member, value), ("HDEL", f"h{n}", member), ("SADD", f"t{n}", member, value),
        ("SPOP", f"t{n}"), ("ZINCRBY", f"z{n}", n, member), ("ZPOPMIN", f"z{n}"),
        ("XADD", f"x{n}", "MAXLEN", 20, "*", member, value), ("EXPIRE", key, 1000000), ("DEL", key)])


class Victim:
    """A server, and a store of its own that fails and kills its archiver. Each transaction writes to all shards, so
    the only whole states are those that the server had between two of them."""

    def __init__(self, make_cluster, rng):
        self.rng = random.Random(rng.random())
        self.store = Store()
        self.store.choose_fault = self.choose_fault
        self.cluster = make_cluster(shards=2, enable_debug_command="yes", environment=STRICT_KEYS, **logged())
        self.cluster.expect_errors(r"the archive cannot be written: .*(127.0.0.1|another archiver)",
                                   r"the archiver was killed by signal 9")
        self.client = self.cluster.client()
        self.keys = [self.cluster.keys_on(shard, 1)[0] for shard in range(2)]
        self.digests = []  # after each transaction
        self.moments = []  # what the store has held, since it is enough for a restore
        self.plan = []  # (fault, pattern of "METHOD path") for requests to come
        self.faults = collections.Counter()

    def begin(self, first):
        """With checkpoints that have to be copied."""
        self.write()
        assert self.client.save()
        self.plan = [first]
        restart_with(self.cluster, archived("s3://b/p", archive_endpoint=self.store.url, checkpoint_rate=0,
                                            enable_debug_command="yes"))

    def histories(self):
        return self.store.objects.get("/b/p/manifest", ("", b""))[1].decode().split("history")[1:]

    def has_checkpoints(self):
        return any(last.count("checkpoint") >= 2 for last in self.histories()[-1:])

    def choose_fault(self, method, path):
        if self.has_checkpoints() and self.moments[-1:] != [self.store.objects]:
            self.moments.append(dict(self.store.objects))
        if not self.plan or not re.search(self.plan[0][1], f"{method} {path}"):
            return None
        fault, _ = self.plan.pop(0)
        self.faults[fault] += 1
        if fault in KILLS:
            os.kill(archiver_pid(self.cluster), signal.SIGKILL)
        return KILLS.get(fault, fault)

    def write(self):
        pipe = self.client.pipeline()
        pipe.mset({key: len(self.digests) for key in self.keys})
        for _ in range(self.rng.randint(1, 12)):
            pipe.execute_command(*random_write(self.rng))
        pipe.execute()
        self.digests.append(self.client.execute_command("DEBUG", "DIGEST"))

    def write_until(self, what, condition):
        def step():
            self.write()
            if self.rng.random() < 0.03:
                assert self.client.save()
            return condition()
        await_event(what, step, 120, every=0.04)

    def suffer(self, plans):
        """The archiver recovers between two plans: its pauses double with each failure in a row."""
        for plan in plans:
            reached_ms = state(self.cluster)["reached_ms"]
            self.write_until("the copy goes on", lambda old=reached_ms: state(self.cluster)["reached_ms"] > old)
            with self.store.lock:
                self.plan += plan
            self.write_until("the faults have come", lambda: not self.plan)
        await_archived(self.cluster)
        await_event("checkpoints are copied", self.has_checkpoints, 120)


@pytest.mark.real_time("races")
def test_faults_at_random(make_cluster, archive):
    """Whatever the store holds at any moment is a state that the server had, and in the end its last one. Archivers
    mostly wait after a fault, so several suffer side by side. The seed fixes writes and faults, not their times."""
    def restored(objects):
        healthy.objects = objects
        cluster = archive.start_from("s3://b/p", "--endpoint", healthy.url, environment=STRICT_KEYS)
        found = digest(cluster)
        assert cluster.stop() == 0
        shutil.rmtree(cluster.directory / "wal")
        return found

    def random_plan():
        first = (rng.choice(faults), rng.choice(["PUT .*-0/.*log", "PUT .*-1/.*log", "PUT .*manifest", "GET"]))
        return [first, *[(None, "")] * rng.randrange(8), (rng.choice(faults), "")]  # the last one in its recovery

    rng = seeded()
    faults = [*FAULTS, *KILLS]
    certain = [("lost reply", "PUT .*manifest"), ("kill afterwards", "PUT .*manifest"), ("error", "PUT .*log"),
               ("kill", "PUT .*-1/.*log")]
    plans = [[[one], *(random_plan() for _ in range(long_or_short(30, 0)))] for one in certain]
    victims = [Victim(make_cluster, rng) for _ in plans]
    for victim, fault in zip(victims, ["cut", *rng.sample(faults, 3)]):
        victim.begin((fault, "PUT .*checkpoint"))
    with ThreadPoolExecutor(len(victims)) as pool:
        list(pool.map(Victim.suffer, victims, plans))
    with contextlib.closing(Store()) as healthy:
        for victim in victims:
            with victim.store.lock:
                moments, last = list(victim.moments), dict(victim.store.objects)
            print(f"{len(victim.digests)} transactions, {len(moments)} moments, {dict(victim.faults)}")
            assert victim.cluster.stop() == 0
            victim.store.close()
            given_up = re.findall(r"log \d+ (\d+) (\d+)", "".join(victim.histories()[:-1]))
            assert all(begin == end for begin, end in given_up), "a history with frames was not continued"
            assert restored(last) == victim.digests[-1]
            chosen = sorted(rng.sample(range(len(moments)), min(len(moments), long_or_short(25, 2))))
            found = [restored(moments[i]) for i in chosen]
            assert set(found) <= set(victim.digests), "the server never had that state"
            assert found == sorted(found, key=victim.digests.index), "the archive has gone back"
