"""A graceful stop completes the archive, whatever the archiver was doing, or says why it could not."""
import os
import re
import signal
import threading
import time

import pytest
from harness import NOT_ARCHIVED, await_event
from support.archives import STRICT_KEYS, archived, archiver_pid, await_archived, now_ms, restore, state
from support.disks import FULL, GOOD
from support.object_stores import BUCKET, archiving
from support.processes import kill_everything
from support.wall_clock import HOUR, Clock

KEYS = {f"k{i}": i for i in range(100)}
PATIENT = {"shutdown_deadline_ms": 60000, "appendfsync": "no"}  # only the stop makes the end of the WAL final
WARNING = "warning: archive: stopping before the end of the WAL was archived"


def stop(node):
    """Returns the warnings of bulkheadctl."""
    done = node.ctl("stop", check=False)
    assert done.returncode == node.process.wait(60) == (NOT_ARCHIVED if done.stderr else 0)
    return done.stderr


def after_reshard(node):
    node.ctl("reshard", "3")


def in_backoff(node):
    node.expect_errors("the archiver was killed")
    for _ in range(3):
        pid = archiver_pid(node)
        os.kill(pid, signal.SIGKILL)
        await_event("it has gone", lambda old=pid: state(node)["pid"] != old)


def hung(node):
    os.kill(archiver_pid(node), signal.SIGSTOP)


@pytest.mark.parametrize("prepare", [after_reshard, in_backoff, hung])
def test_the_archive_is_complete(make_cluster, archive, place, prepare):
    node = make_cluster(**archived(place, **PATIENT))
    await_archived(node)
    prepare(node)
    node.client().mset(KEYS)
    assert stop(node) == ""
    assert archive.start_from(place).client().dbsize() == len(KEYS)


def test_the_archiver_still_copies_the_shards_from_before_a_reshard(make_cluster, archive, place):
    node = make_cluster(**archived(place, **PATIENT))
    await_archived(node)
    old = archiver_pid(node)
    os.kill(old, signal.SIGSTOP)
    reshard = threading.Thread(target=lambda: node.ctl("reshard", "3", check=False))
    reshard.start()
    await_event("the switch", lambda: sum(role == "worker" for role, _ in node.pids()) == 3)
    node.client().mset(KEYS)
    node.process.terminate()
    await_event("the stop waits", lambda: "copying the rest" in node.log())
    os.kill(old, signal.SIGCONT)
    assert node.process.wait(60) == 0
    reshard.join()
    assert archive.start_from(place).client().dbsize() == len(KEYS)


def test_a_slow_store_is_awaited(make_cluster, archive, store):
    node = archiving(make_cluster, store, **PATIENT)
    await_archived(node)
    node.client().mset(KEYS)
    store.before_request = lambda *_: time.sleep(1.2)
    assert stop(node) == ""
    store.before_request = lambda *_: None
    assert archive.start_from(BUCKET, "--endpoint", store.url, environment=STRICT_KEYS).client().dbsize() == len(KEYS)


@pytest.mark.parametrize("cause", ["ExpiredToken", "timed out uploading", "the stop was forced"])
def test_a_failure_is_reported_and_the_next_start_uploads_the_rest(make_cluster, archive, store, cause):
    node = archiving(make_cluster, store, **PATIENT)
    node.expect_errors("the archive cannot be written")
    await_archived(node)
    node.client().mset(KEYS)
    answers = threading.Event()
    if cause == "ExpiredToken":
        store.token = "another"
    else:
        store.before_request = lambda *_: answers.wait(120)
    if cause == "timed out uploading":
        node.client().config_set("shutdown-deadline-ms", 3000)
    if cause == "the stop was forced":
        node.process.terminate()
        await_event("the stop waits", lambda: "copying the rest" in node.log())
        node.process.send_signal(signal.SIGINT)
        assert node.process.wait(60) == NOT_ARCHIVED
    else:
        assert WARNING in stop(node)
    assert any(WARNING in line and cause in line for line in node.log().splitlines())

    store.token = None
    answers.set()
    node.start_again()
    assert stop(node) == ""
    assert archive.start_from(BUCKET, "--endpoint", store.url, environment=STRICT_KEYS).client().dbsize() == len(KEYS)


def test_a_restore_warns_of_a_newer_timeline_without_a_restore_point(make_cluster, store, tmp_path):
    node = archiving(make_cluster, store, **PATIENT)
    node.expect_errors("the archive cannot be written")
    await_archived(node)

    def refuse_checkpoints(_, path):
        store.token = "another" if "checkpoint" in path else None
    store.before_request = refuse_checkpoints
    after_reshard(node)
    assert WARNING in stop(node)
    said = restore(BUCKET, tmp_path / "restored", "--endpoint", store.url, environment=STRICT_KEYS)
    assert re.search("history [23] is newer", said)  # 3 if an archiver had begun one before the stop


def test_the_users_do_not_hold_back_the_wal(make_mesh, store):
    def withhold_users(method, path):
        store.may_list = not path.endswith("/users")
        return "error" if method == "PUT" and path.endswith("/users") and is_refused.is_set() else None
    is_refused = threading.Event()
    (node,) = mesh = make_mesh([1], start=False, replicate_users="yes", environment=STRICT_KEYS, archive=BUCKET,
                               archive_endpoint=store.url, archive_interval=1)
    store.choose_fault = withhold_users
    mesh.start()
    node.expect_errors("the archive lacks the latest users")
    node.redis.execute_command("ACL", "SETUSER", "first")
    await_event("a key without ListBucket creates the object", lambda: b"first" in store.objects.get("/b/p/users", (0, b""))[1])
    is_refused.set()
    node.redis.execute_command("ACL", "SETUSER", "second")
    await_event("health warns", lambda: "lacks the latest users" in node.ctl("health"), every=0.05)
    await_archived(node)
    assert "stopping before the users were archived" in stop(node)


def test_the_restore_point_stops_while_the_wal_is_not_written(disk, store):
    node = disk.start(shards=1, environment=STRICT_KEYS, **archived(BUCKET, archive_endpoint=store.url))
    await_archived(node)
    disk.lose_writes(node, FULL)
    written_ms = now_ms()
    await_event("the archiver has had time", lambda: now_ms() > written_ms + 6000, every=0.1)
    assert state(node)["reached_ms"] < written_ms + 3000 and node.client().info("memory")["mem_aof_buffer"] > 0
    disk.become(GOOD)
    await_archived(node)


def spans(directory):
    """Returns (begun_ms, reached_ms) of each timeline."""
    return [(int(a), int(b)) for a, b in re.findall(r"^history \d+ (\d+) (\d+)", (directory / "manifest").read_text(), re.M)]


@pytest.mark.parametrize("has_crashed, change", [(False, "shards"), (True, "shards"), (False, "colocate")])
def test_a_rewrite_at_the_start_leaves_no_gap(make_cluster, archive, place, has_crashed, change):
    node = make_cluster(shards=1, **{**archived(place, archive_interval=3600), "appendfsync": "always"})
    await_event("the timeline has begun", lambda: (place / "manifest").exists())
    node.client().mset(KEYS)
    if has_crashed:
        kill_everything(node)
    else:
        assert stop(node) == ""
    down_ms = now_ms()
    if change == "shards":
        node.shards = 2
    else:
        node.settings["colocate"] = "none"
    node.start_again()
    assert stop(node) == ""
    (_, end_ms), (begun_ms, _) = spans(place)
    assert down_ms <= end_ms == begun_ms
    for time_ms in down_ms, begun_ms, begun_ms + 1:
        assert archive.start_from(place, "--to-time", str(time_ms), shards=1).client().dbsize() == len(KEYS)


def test_a_rewrite_at_the_start_does_not_need_the_archive(make_cluster, place, tmp_path):
    node = make_cluster(shards=1, **archived(place))
    node.expect_errors("the archive cannot be written")
    node.client().mset(KEYS)
    assert stop(node) == ""
    place.rename(tmp_path / "unmounted")
    node.shards = 2
    node.start_again()
    assert "cannot complete the timeline" in node.log() and node.client().dbsize() == len(KEYS)
    (tmp_path / "unmounted").rename(place)
    assert stop(node) == ""
    (_, end_ms), (begun_ms, _) = spans(place)
    assert end_ms < begun_ms


def test_stamps_ahead_of_the_clock_leave_no_gap_at_a_reshard(make_cluster, archive, place, tmp_path):
    clock = Clock(tmp_path / "shift", HOUR)
    node = make_cluster(shards=1, environment=clock.environment, **archived(place))
    node.client().mset(KEYS)
    clock.set(0)
    await_event("the archive follows the clock", lambda: 0 < state(node)["reached_ms"] < now_ms())
    after_reshard(node)
    assert stop(node) == ""
    (_, end_ms), (begun_ms, _) = spans(place)
    assert end_ms == begun_ms
    assert archive.start_from(place, "--to-time", str(begun_ms), shards=3).client().dbsize() == len(KEYS)
