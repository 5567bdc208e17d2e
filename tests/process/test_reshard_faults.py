"""Whatever fails during a reshard, the node has the old shards or the new ones, with all data."""
import contextlib
import os
import shutil
import signal
import time
from pathlib import Path

import pytest

import manager
from harness import await_event, long_or_short, seeded
from power import EXCHANGE, SYNC_ENDS, Disk
from resharding import STAGES, begin, begin_and_stop, note_count, outcome, processes, reshard
from support.processes import kill_everything
from support.reshard_steps import BUILDER_ENDS, FIRST_COMMITTED, STEPS, write
from support.transactions import Workload
from support.wal import digest, logged

STEPS.insert(FIRST_COMMITTED, "on_exchanged")


def other_count(cluster):
    return 5 - cluster.shards


def start_unchanged(cluster):
    """With the first configuration. The harness would configure the count that it has last seen."""
    cluster.shards = 2
    cluster.start_again()


def kill_one(cluster, title, sig=signal.SIGKILL):
    for pid in processes(cluster, title)[:1]:
        with contextlib.suppress(ProcessLookupError, FileNotFoundError):
            has_crash_handler = b"crash-" in Path(f"/proc/{pid}/maps").read_bytes()  # a standby has none
            os.kill(pid, sig if has_crash_handler else signal.SIGKILL)


def has_unsynced_exchange(disk):
    kinds = [kind for kind, inode, _, data in disk.records() if inode == disk.directory.stat().st_ino and
             (kind == SYNC_ENDS or (kind, data) == (EXCHANGE, b"wal.new/wal"))]
    return kinds[-1:] == [EXCHANGE]


@pytest.mark.real_time("ptrace")
def test_the_power_fails_at_each_step(make_cluster, tmp_path):
    disk = Disk(tmp_path / "node0", seeded(), keeps=0)
    cluster = make_cluster(shards=2, environment=disk.environment, enable_debug_command="yes", **logged("always"))
    cluster.expect_errors(BUILDER_ENDS)
    for number, step in enumerate(STEPS):
        before, old, new = write(cluster, step), cluster.shards, other_count(cluster)
        command = begin_and_stop(cluster, new, step)
        kill_everything(cluster)
        outcome(command)
        assert not has_unsynced_exchange(disk), step
        disk.fail()
        start_unchanged(cluster)
        assert (note_count(cluster), digest(cluster)) == (new if number >= FIRST_COMMITTED else old, before), step
        assert not (cluster.directory / "wal.new").exists()
    reshard(cluster, 2)


@pytest.mark.real_time("ptrace")
@pytest.mark.parametrize("wal", ["yes", "no"], ids=["wal", "cache"])
def test_systemd_keeps_the_memory_at_each_step(request, make_cluster, tmp_path, wal):
    """The INCR would run twice if a new worker read an old ring."""
    systemd = manager.Manager(tmp_path / "notify", 1024)
    request.addfinalizer(systemd.end)
    cluster = make_cluster(shards=2, manager=systemd, appendonly=wal, enable_debug_command="yes")
    cluster.expect_errors(BUILDER_ENDS)
    for number, step in enumerate(STEPS):
        if step == "on_exchanged" and wal == "no":
            continue
        cluster.client().incr("counter")
        before, old, new = write(cluster, step), cluster.shards, other_count(cluster)
        command = begin_and_stop(cluster, new, step)
        cluster.process.kill()
        cluster.process.wait()
        outcome(command)
        start_unchanged(cluster)
        assert (note_count(cluster), digest(cluster)) == (new if number >= FIRST_COMMITTED else old, before), step
        assert all(role["start"] == "warm" for role in cluster.status()["roles"] if role["role"] == "worker")
    reshard(cluster, 4)
    assert cluster.stop() == 0
    cluster.start_again()
    assert cluster.status()["took_over"] and digest(cluster) == before
    await_event("the store has one set of shards", lambda: sum(name.startswith("arena") for name in systemd.names()) == 4)
    assert cluster.stop() == 0


@pytest.mark.real_time("ptrace")
@pytest.mark.parametrize("title, sig", [("worker: shard", signal.SIGSEGV), ("proxy: slot", signal.SIGKILL), ("--reshard", signal.SIGKILL)],
                         ids=["worker", "proxy", "builder"])
def test_a_process_dies_at_each_stage(make_cluster, title, sig):
    cluster = make_cluster(shards=2, enable_debug_command="yes", **logged())
    cluster.expect_errors(r"killed by SIG", BUILDER_ENDS, r"panic: .*(SIGSEGV|signal 11)")
    for stage in STAGES:
        cluster.client().incr("counter")
        before, old, new = write(cluster, stage), cluster.shards, other_count(cluster)
        command = begin_and_stop(cluster, new, f"begin_{stage}")
        kill_one(cluster, title, sig)
        cluster.process.send_signal(signal.SIGCONT)
        code, output = outcome(command)
        assert (note_count(cluster), digest(cluster)) == (old if code else new, before), (stage, output)
        cluster.await_all_up()
    reshard(cluster, 2)


@pytest.mark.real_time("ptrace")
def test_a_failed_commit_ends_the_old_workers_before_their_successors_start(make_cluster):
    cluster = make_cluster(shards=2, enable_debug_command="yes", **logged())
    before, old = write(cluster, "key"), [cluster.pid("worker", shard) for shard in range(2)]
    command = begin_and_stop(cluster, 3, "begin_commit")
    for pid in old:  # they delay their exit, and would now never get to it
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, signal.SIGSTOP)
    shutil.rmtree(cluster.directory / "wal.new")
    cluster.process.send_signal(signal.SIGCONT)
    code, output = outcome(command)
    assert code == 1 and "cannot replace the WAL directory" in output
    assert not set(old) & set(processes(cluster, "worker: shard"))
    assert (note_count(cluster), digest(cluster)) == (2, before)


@pytest.mark.real_time("ptrace")
@pytest.mark.parametrize("stage", long_or_short(STAGES, ["pause", "cut"]))
def test_a_stop_during_the_switch_saves_a_cache(make_cluster, stage):
    cluster = make_cluster(shards=2, enable_debug_command="yes", save="3600 1")
    cluster.expect_errors(BUILDER_ENDS)
    before = write(cluster, "key")
    command = begin_and_stop(cluster, 3, f"begin_{stage}")
    cluster.process.terminate()
    cluster.process.send_signal(signal.SIGCONT)
    assert cluster.process.wait(60) == 0
    outcome(command)
    cluster.start_again()
    assert digest(cluster) == before and cluster.stop() == 0


@pytest.mark.real_time("races")
def test_histories_through_random_reshards_and_kills(make_cluster):
    rng = seeded()
    cluster = make_cluster(shards=4, proxies=2, **logged())
    cluster.expect_errors(r"killed by SIGKILL", BUILDER_ENDS)
    workload = Workload(cluster, rng, may_lose_connection=True)
    try:
        for number in range(long_or_short(300, 8)):
            command = begin(cluster, rng.choice([count for count in range(1, 7) if count != cluster.shards]))
            if number % 2:
                time.sleep(rng.random() * 0.15)  # the moment is what is random here
                kill_one(cluster, rng.choice(["worker: shard", "proxy: slot", "--reshard"]))
            code, output = outcome(command)
            assert code == 0 or number % 2, output
            workload.await_progress(100)
            cluster.await_all_up()
            note_count(cluster)
    finally:
        violations = workload.stop()
    assert not violations, "\n".join(violations[:5])
    reshard(cluster, 4)
