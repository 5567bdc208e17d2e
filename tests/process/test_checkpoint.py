"""Checkpoints of a running server: they take the place of the log, and nothing is lost whoever dies meanwhile."""
import contextlib
import os
import resource
import shutil
import signal
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
import redis
from harness import await_event, children_of, function_offset, long_or_short, process_state, seeded, step_kill
from installation import install, replace
from support.processes import kill_everything
from support.wal import LIBRARY, MODES, Counter, checkpoints, digest, fill, logged, segments


def await_alone(cluster, shard):
    """The newest checkpoint, once what it covers is removed, which goes on after SAVE is answered."""
    newest = checkpoints(cluster, shard)[-1]
    await_event("what it covers is removed", lambda: segments(cluster, shard)[0].stem == newest.stem)
    return newest


def is_saving(cluster):
    return cluster.client().info("persistence")["rdb_bgsave_in_progress"] == 1


def restart(cluster):
    assert cluster.stop() == 0
    cluster.start_again()


@pytest.mark.parametrize("mode", MODES)
def test_a_checkpoint_takes_the_place_of_the_log(make_cluster, mode):
    cluster = make_cluster(shards=3, enable_debug_command="yes", **logged(mode))
    fill(cluster)
    cluster.client().function_load(LIBRARY)
    restart(cluster)  # which begins a new file of the log
    client = cluster.client()
    assert client.save()
    for shard in range(3):
        newest = await_alone(cluster, shard)
        assert newest.stem > "000000000001" and checkpoints(cluster, shard) == [newest]
    client.mset({f"after{i}": i for i in range(50)})
    client.rename("after0", "behind")
    before = digest(cluster)
    restart(cluster)
    assert digest(cluster) == before
    assert cluster.client().fcall("seven", 0) == 7
    restart(cluster)
    assert digest(cluster) == before


def test_libraries_come_back_from_the_log(make_cluster):
    cluster = make_cluster(shards=2, **logged())
    client = cluster.client()
    client.function_load(LIBRARY)
    client.function_load(LIBRARY.replace("lib", "gone").replace("seven", "eight"))
    client.function_delete("gone")
    restart(cluster)
    assert cluster.client().fcall("seven", 0) == 7
    assert len(cluster.client().function_list()) == 1


@pytest.mark.real_time("races")
def test_data_that_changes_while_it_is_saved(make_cluster):
    """The file follows what is written behind the cursor."""
    cluster = make_cluster(shards=2, enable_debug_command="yes", checkpoint_rate="10kb", **logged())
    client = cluster.client()
    pipe = client.pipeline(transaction=False)
    for i in range(20000):
        pipe.set(f"k{i}", "v" * 50)
    pipe.rpush("list", *range(50000))
    pipe.execute()
    assert client.bgsave()
    changes = 0
    while is_saving(cluster):
        if changes == 500:
            client.config_set("checkpoint-rate", "2mb")
        client.set(f"k{changes * 7919 % 20000}", changes)
        client.delete(f"k{changes * 104729 % 20000}")
        client.lpop("list")
        client.rpush("list", changes)
        changes += 1
    assert changes > 500
    before = digest(cluster)
    restart(cluster)
    assert digest(cluster) == before
    assert "loaded the checkpoint" in cluster.log()


@pytest.mark.real_time("races")
@pytest.mark.parametrize("mode", ["always", "everysec"])
def test_workers_killed_while_they_save(make_cluster, mode):
    rng = seeded()
    cluster = make_cluster(shards=2, proxies=2, enable_debug_command="yes", checkpoint_rate="1mb", **logged(mode))
    cluster.expect_errors(r"checkpoint abandoned because")
    load = cluster.load(clients=20, probes=1, fill=5000, patience=60).await_running()
    for i in range(long_or_short(100, 6)):
        with contextlib.suppress(redis.ResponseError):  # one is under way
            cluster.client().bgsave()
        time.sleep(rng.random() * 0.1)  # the moment is what is random here
        slot, _ = cluster.kill("worker", i % 2)
        cluster.await_successor(slot)
        load.await_progress(20)
    load.stop_clean()
    assert cluster.client().save()
    before = digest(cluster)
    restart(cluster)
    assert digest(cluster) == before


@pytest.mark.real_time("races")
def test_the_end_of_everything_while_it_saves(make_cluster):
    """SIGKILL to all processes at once: no answered INCR is missing, whatever became of the checkpoint."""
    rng = seeded()
    cluster = make_cluster(shards=2, checkpoint_rate="1mb", **logged("always"))
    pipe = cluster.client().pipeline(transaction=False)
    for i in range(5000):
        pipe.set(f"k{i}", "v" * 50)
    pipe.execute()
    for _ in range(long_or_short(30, 4)):
        counters = [Counter(cluster, f"n{i}") for i in range(8)]
        await_event("all count", lambda: all(c.answered > 0 for c in counters))  # pylint: disable=cell-var-from-loop
        assert cluster.client().bgsave()
        time.sleep(rng.random() * 0.5)  # the moment is what is random here
        kill_everything(cluster)
        for c in counters:
            c.join()
        cluster.start_again()
        client = cluster.client()
        assert client.dbsize() == 5008
        for c in counters:
            assert int(client.get(c.name_of_key)) in (c.answered, c.answered + 1)


def test_a_damaged_checkpoint(make_cluster, tmp_path):
    """The older one does if the log reaches back to it; otherwise the start is refused, with file and offset."""
    cluster = make_cluster(shards=1, enable_debug_command="yes", **logged("always"))
    fill(cluster)
    assert cluster.client().save()
    restart(cluster)
    cluster.client().set("between", 1)
    before = digest(cluster)
    assert cluster.stop() == 0
    directory = cluster.directory / "wal/shard-0"
    shutil.copytree(directory, tmp_path / "older")
    cluster.start_again()
    assert cluster.client().save()
    newest = await_alone(cluster, 0)
    assert cluster.stop() == 0
    data = bytearray(newest.read_bytes())
    data[len(data) // 2] ^= 1
    newest.write_bytes(data)
    cluster.expect_errors(r"is corrupt at offset", r"cannot start", r"is held", r"exit 78")
    cluster.launch()
    assert cluster.process.wait(60) == 78
    assert f"{newest.name} is corrupt at offset" in cluster.log()
    for path in (tmp_path / "older").iterdir():
        if not (directory / path.name).exists():
            shutil.copy(path, directory)
    cluster.start_again()
    assert digest(cluster) == before
    assert cluster.client().save()
    await_event("the damaged one is removed", lambda: len(checkpoints(cluster, 0)) == 1)
    restart(cluster)
    assert digest(cluster) == before


@pytest.mark.parametrize("wal", ["damaged", "removed"])
def test_a_damaged_first_checkpoint_is_no_new_shard(make_cluster, wal):
    """After a reshard, an import or a repair, the first file already holds data."""
    cluster = make_cluster(shards=2, **logged("always"))
    cluster.client().set("key", "value")
    cluster.ctl("reshard", "1")
    assert cluster.stop() == 0
    (first,) = checkpoints(cluster, 0)
    assert int(first.stem) == 1
    for path in first, *segments(cluster, 0):
        with open(path, "r+b") as file:
            file.write(b"x" * 200)
        if path != first and wal == "removed":
            path.unlink()
    cluster.expect_errors(r"is corrupt at offset", r"cannot start", r"is held", r"exit 78")
    cluster.launch()
    assert cluster.process.wait(60) == 78
    assert f"{first.name} is corrupt at offset 0, and the WAL does not reach back" in cluster.log()


def test_long_elements(make_cluster):
    """Longer than what a start reads at once: the first of a shard, and two in a row."""
    cluster = make_cluster(shards=1, enable_debug_command="yes", **logged())
    client = cluster.client()
    client.hset("h", "f", b"f" * (3 << 20))
    client.rpush("l", b"a" * (2 << 20), b"b" * (2 << 20))
    before = digest(cluster)
    assert client.save()
    restart(cluster)
    assert digest(cluster) == before
    assert cluster.client().execute_command("DEBUG RELOAD") and digest(cluster) == before


def crash_next_worker_in_replay(cluster):
    """The next worker's script stops the supervisor, so the replay cannot begin before the breakpoint is set."""
    supervisor, real = cluster.process.pid, os.path.realpath(cluster.programs / "bulkhead-worker.real")

    def find_worker():
        for pid in children_of(supervisor):
            with contextlib.suppress(OSError):
                for line in Path(f"/proc/{pid}/maps").read_text().splitlines():
                    if line.endswith(real):
                        return pid, int(line.split("-")[0], 16) + function_offset(real, "effect_apply")
        return None

    def has_breakpoint():
        with contextlib.suppress(OSError), open(f"/proc/{worker}/mem", "rb") as memory:
            return os.pread(memory.fileno(), 1, at) == b"\xcc"
        return False

    await_event("the supervisor is stopped", lambda: process_state(supervisor) == "T")
    worker, at = await_event("the worker runs", find_worker)
    with ThreadPoolExecutor() as pool:
        done = pool.submit(step_kill, "--pid", worker, "--at", at, "--steps", 0, "--signal", int(signal.SIGSEGV))
        await_event("the breakpoint is set", lambda: done.done() or has_breakpoint())
        os.kill(supervisor, signal.SIGCONT)
        done.result()


@pytest.mark.real_time("ptrace")
def test_what_ends_two_workers_is_not_tried_again(make_cluster, tmp_path):
    """They die while they apply the same frame: the shard is held, until its operator has it tried once more."""
    programs = install(tmp_path / "programs")
    replace(programs / "bulkhead-worker", 'case $2 in 2|3) kill -STOP $PPID; esac\nexec "$REAL" "$@"')  # by generation
    cluster = make_cluster(shards=1, programs=programs, **logged())
    cluster.expect_errors(r"worker 0 .*SIGSEGV", r"quarantine", r"exit 78", r"the worker died 2 times", r"is held")
    count = long_or_short(500000, 1000)
    cluster.client().mset({f"k{i}": i for i in range(count)})
    cluster.kill("worker", 0, signal.SIGSEGV)
    for _ in range(2):
        crash_next_worker_in_replay(cluster)
    await_event("the shard is held", lambda: cluster.slot("worker", 0)["state"] == "held")
    assert "replay failed at WAL LSN" in cluster.log()
    cluster.ctl("restart", "worker", "0")
    assert cluster.client().dbsize() == count


def test_a_log_that_cannot_be_written_ends_the_checkpoint(make_cluster):
    """It waits for the log, which may lack the very room that the checkpoint takes."""
    cluster = make_cluster(shards=1, **logged())
    cluster.expect_errors(r"cannot be written", r"the checkpoint of shard 0 has failed")
    client = cluster.client()
    key = "k" * 150000
    client.set(key, 1)
    worker = cluster.pid("worker")
    _, hard = resource.prlimit(worker, resource.RLIMIT_FSIZE)
    await_event("all is written", lambda: client.info("persistence")["aof_buffer_length"] == 0)
    resource.prlimit(worker, resource.RLIMIT_FSIZE, (100000, hard))
    client.delete(key)  # its frame does not fit in a new file either, but the checkpoint does
    with pytest.raises(redis.ResponseError, match="could not be written"):
        client.save()
    with pytest.raises(redis.ResponseError, match="Errors trying to SHUTDOWN"):
        client.execute_command("SHUTDOWN")
    resource.prlimit(worker, resource.RLIMIT_FSIZE, (hard, hard))
    await_event("the log is written", lambda: client.info("persistence")["aof_last_write_status"] == "ok")
    assert client.save()


def test_a_long_log_is_rewritten(make_cluster):
    cluster = make_cluster(shards=1, auto_aof_rewrite_min_size="1mb", **logged())
    client = cluster.client()
    for _ in range(20):
        client.set("k", "v" * 100000)
    await_event("a checkpoint is written", lambda: cluster.client().info("persistence")["aof_rewrites"] > 0)
    client.config_set("auto-aof-rewrite-percentage", 0)
    assert client.info("persistence")["aof_last_bgrewrite_status"] == "ok"


def test_the_log_of_little_data_is_short(make_cluster):
    """However much is written: what a checkpoint covers goes away, the file at its begin too."""
    cluster = make_cluster(shards=2, auto_aof_rewrite_min_size="1mb", **logged())
    client = cluster.client()
    for _ in range(100):
        client.mset({f"k{i}": "v" * 1000 for i in range(300)})

    def size():
        # What was written during the last checkpoint stays until the next one.
        client.mset({f"k{i}": "v" * 1000 for i in range(10)})
        with contextlib.suppress(FileNotFoundError):  # it goes just now
            return sum(path.stat().st_size for path in (cluster.directory / "wal").rglob("*.*"))
        return 1 << 30

    await_event("30 MB of changes are a log of 2", lambda: size() < 2 << 20)


def test_a_checkpoint_that_finds_no_room(make_cluster):
    """It fails, leaves nothing behind, and the server goes on."""
    cluster = make_cluster(shards=1, **logged())
    cluster.expect_errors(r"the checkpoint of shard 0 has failed")
    cluster.client().mset({f"k{i}": "v" * 100000 for i in range(50)})
    restart(cluster)  # the new file of the log is short
    client = cluster.client()
    worker = cluster.pid("worker")
    _, hard = resource.prlimit(worker, resource.RLIMIT_FSIZE)
    resource.prlimit(worker, resource.RLIMIT_FSIZE, (1 << 20, hard))
    with pytest.raises(redis.ResponseError, match="could not be written"):
        client.save()
    assert client.info("persistence")["rdb_last_bgsave_status"] == "err"
    await_event("nothing is left of it", lambda: not list((cluster.directory / "wal/shard-0").glob("checkpoint*")))
    assert client.set("after", 1) and not checkpoints(cluster, 0)
    resource.prlimit(worker, resource.RLIMIT_FSIZE, (hard, hard))
    assert client.save()
    assert client.info("persistence")["rdb_last_bgsave_status"] == "ok"
    restart(cluster)
    assert cluster.client().dbsize() == 51


def test_a_rewrite_behind_another_is_shown_as_scheduled(make_cluster):
    client = make_cluster(shards=1, checkpoint_rate="10kb", **logged()).client()
    client.save()
    client.mset({i: os.urandom(1000) for i in range(2000)})
    for scheduled in (0, 1):
        client.bgrewriteaof()
        assert client.info("persistence")["aof_rewrite_scheduled"] == scheduled
    client.config_set("checkpoint-rate", 0)
    await_event("both have begun", lambda: client.info("persistence")["aof_rewrite_scheduled"] == 0)
