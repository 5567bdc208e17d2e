"""What was acknowledged is there again: after the death of processes, of the whole node, and of files."""
import contextlib
import fcntl
import os
import pty
import resource
import select
import shutil
import signal
import subprocess
import threading
import time
from pathlib import Path

import harness
import pytest
import redis
from harness import await_event, long_or_short, seeded
from support.processes import kill_everything
from support.wal import MODES, Counter, digest, fill, logged, newest_with_frames, segments, takes_writes


@pytest.mark.parametrize("mode", MODES)
def test_a_restart_finds_everything(make_cluster, mode):
    cluster = make_cluster(shards=3, enable_debug_command="yes", **logged(mode))
    before = fill(cluster)
    assert cluster.stop() == 0
    cluster.start_again()
    assert digest(cluster) == before
    cluster.client().set("after", 1)
    before = digest(cluster)
    assert cluster.stop() == 0
    cluster.start_again()
    assert digest(cluster) == before


@pytest.mark.real_time("races")
@pytest.mark.parametrize("mode", MODES)
def test_killed_workers_lose_nothing(make_cluster, mode):
    rng = seeded()
    cluster = make_cluster(shards=2, proxies=2, **logged(mode))
    cluster.expect_errors("checkpoint abandoned because")  # its log has become long, and kills have no pause
    load = cluster.load(clients=20, probes=1, fill=5000, patience=60).await_running()
    for i in range(long_or_short(100, 6)):
        time.sleep(rng.random() * 0.1)  # the moment is what is random here
        slot, _ = cluster.kill("worker", i % 2)
        cluster.await_successor(slot)
        load.await_progress(20)
    load.stop_clean()


def test_large_members_and_their_copies_survive_kills_and_a_restart(make_cluster):
    """Their effects are encoded in the WAL buffer before the commit, and the copies are placed without a hash."""
    rng = seeded()
    cluster = make_cluster(shards=2, enable_debug_command="yes", **logged())
    cluster.expect_errors("checkpoint abandoned because")
    client = cluster.client(decode_responses=False)
    keys = [cluster.keys_on(shard, 7, "k") for shard in range(2)]
    for turn in range(long_or_short(40, 6)):
        zset, members, fields, *_ = keys[turn % 2]
        ranged, common, members_copy, fields_copy = keys[turn // 2 % 2][3:]
        values = [rng.randbytes(rng.choice((10, 5000, 200000))) for _ in range(rng.randrange(1, 30))]
        pipe = client.pipeline(transaction=False).delete(zset, members, fields)
        pipe.zadd(zset, dict.fromkeys(values, 1)).sadd(members, *values).hset(fields, mapping=dict.fromkeys(values, 1))
        pipe.zrangestore(zset, zset, 0, -1).zrangestore(ranged, zset, 0, -1).zinterstore(common, [zset, members])
        pipe.copy(members, members_copy, replace=True).copy(fields, fields_copy, replace=True)
        writer = threading.Thread(target=pipe.execute)
        writer.start()
        time.sleep(rng.random() * 0.02)  # the moment is what is random here
        cluster.await_successor(cluster.kill("worker", rng.randrange(2))[0])
        writer.join()
        assert (client.zmscore(ranged, values), client.zmscore(common, values)) == ([1] * len(values), [2] * len(values))
        assert all(client.smismember(members_copy, values)) and all(client.hmget(fields_copy, values))
    before = digest(cluster)
    assert cluster.stop() == 0
    cluster.start_again()
    assert digest(cluster) == before


@pytest.mark.real_time("ptrace")
@pytest.mark.parametrize("mode", ["always", "everysec"])
@pytest.mark.parametrize("_node", range(long_or_short(10, 1)))  # on one node the pauses would grow to a minute
def test_a_crashed_worker_loses_its_request_only(make_cluster, mode, _node):
    """SIGSEGV in the middle of a request: the dataset is not trusted any more, and comes back from the log."""
    victim = 1
    rng = seeded()
    # Both crashes may hit the same kind of request by chance, which the quarantine would then refuse.
    cluster = make_cluster(shards=2, proxies=2, quarantine_seconds=0, **logged(mode))
    cluster.expect_errors(r"worker 1 .*SIGSEGV", r"worker\[1\].*WORKERLOST")
    load = cluster.load(clients=20, probes=1, fill=5000, crashing=victim, patience=60,
                        mix="set=3,get=3,incr=3").await_running()
    for _ in range(2):
        slot = cluster.slot("worker", victim)
        harness.step_kill("--pid", slot["pid"], "--shard", victim, "--steps", rng.randrange(3000),
                          "--signal", int(signal.SIGSEGV))
        cluster.await_successor(slot)
        load.await_progress(20)
    load.stop_clean()
    assert cluster.slot("worker", victim)["start"] == "cold"


@pytest.mark.real_time("races")
@pytest.mark.parametrize("mode", MODES)
def test_the_end_of_everything(make_cluster, mode):
    """SIGKILL to all processes at once while clients count. No answered INCR is missing with always, none for which
    somebody has waited with everysec; and an MSET over several shards is never there by half."""
    rng = seeded()
    cluster = make_cluster(shards=2, proxies=1, **logged(mode))
    copies = list(zip(cluster.keys_on(0, 8), cluster.keys_on(1, 8)))
    for _ in range(long_or_short(100, 3)):
        counters = [Counter(cluster, f"n{i}", copies[i], waits=mode == "everysec" and i < 4) for i in range(8)]
        await_event("all count", lambda: all(c.answered > 0 for c in counters))  # pylint: disable=cell-var-from-loop
        time.sleep(rng.random() * 0.2)  # the moment is what is random here
        kill_everything(cluster)
        for c in counters:
            c.join()
        cluster.start_again()
        client = cluster.client()
        for c in counters:
            least = c.answered if mode == "always" else c.safe
            assert least <= int(client.get(c.name_of_key) or 0) <= c.answered + 1
            one, other = client.mget(c.copies)
            assert one == other


def test_a_server_at_rest(make_cluster):
    """No thread of a worker goes on when nothing is to be done, not after a checkpoint either."""
    cluster = make_cluster(shards=1, **logged("always"))
    client = cluster.client()
    assert client.set("a", 1) and client.save()
    stat = Path(f"/proc/{cluster.pid('worker')}/stat")

    def ticks():
        return sum(map(int, stat.read_text().rsplit(")", 1)[1].split()[11:13]))

    def rests():
        before, end = ticks(), time.monotonic() + 1
        await_event("a second is over", lambda: time.monotonic() > end)
        return ticks() - before <= 0.05 * os.sysconf("SC_CLK_TCK")

    await_event("it rests", rests, 20)


def test_waitaof(make_cluster):
    """Who has waited for the disk finds everything, whatever the policy makes others risk."""
    cluster = make_cluster(shards=3, proxies=2, **logged())
    for i in range(3):
        client = cluster.client()
        pipe = client.pipeline(transaction=False)
        pipe.mset({f"k{n}": i for n in range(100)})
        pipe.execute_command("WAITAOF", 1, 0, 0)
        assert pipe.execute()[1] == [1, 0]
        kill_everything(cluster)
        cluster.start_again()
        assert cluster.client().mget([f"k{n}" for n in range(100)]) == [str(i)] * 100
    client = cluster.client()
    client.config_set("appendfsync", "no")
    for n in range(20):  # not MSET: a cross-shard write is synced within a second in every mode
        client.set(f"k{n}", 7)
    assert client.execute_command("WAITAOF", 0, 0, 0) == [0, 0]
    assert client.execute_command("WAITAOF", 1, 0, 0) == [1, 0]


def test_everysec_needs_a_moment_only(make_cluster):
    """What was answered is in a file some milliseconds later: then nothing is lost with all processes."""
    cluster = make_cluster(shards=2, enable_debug_command="yes", **logged())
    before = fill(cluster)
    await_event("all is written", lambda: cluster.client().info("persistence")["aof_buffer_length"] == 0)
    kill_everything(cluster)
    cluster.start_again()
    assert digest(cluster) == before


def test_a_damaged_log_is_refused(make_cluster):
    cluster = make_cluster(shards=1, **logged("always"))
    client = cluster.client()
    for i in range(100):
        client.set(f"k{i}", i)
    assert cluster.stop() == 0
    path = newest_with_frames(cluster, 0)
    data = bytearray(path.read_bytes())
    at = data.index(b"k50")
    data[at] ^= 1
    path.write_bytes(data)
    cluster.expect_errors(r"cannot start", r"corrupt", r"is held", r"exit 78")
    cluster.launch()
    assert cluster.process.wait(60) == 78
    assert f"{path.name} is corrupt at offset" in cluster.log()
    cluster.settings["recover"] = "truncate"
    cluster.start_again()
    client = cluster.client()
    assert client.get("k49") == "49" and client.get("k50") is None
    client.set("k50", "again")
    assert cluster.stop() == 0
    del cluster.settings["recover"]
    cluster.start_again()
    assert cluster.client().get("k50") == "again" and cluster.client().dbsize() == 51


@pytest.mark.parametrize("has_checkpoint", [False, True])
def test_a_damaged_head_is_damage_like_any_other(make_cluster, has_checkpoint):
    cluster = make_cluster(shards=1, **logged())
    cluster.expect_errors(r"corrupt at offset 0", r"cannot start", r"exit 78")
    cluster.client().set("early", 1)
    assert not has_checkpoint or cluster.client().save()
    cluster.client().set("late", 1)
    assert cluster.stop() == 0
    first = newest_with_frames(cluster, 0)
    cluster.start_again()
    cluster.client().set("late", 2)
    assert cluster.stop() == 0
    first.write_bytes(b"x" + first.read_bytes()[1:])
    cluster.launch()
    assert cluster.process.wait(60) == 78 and f"{first.name} is corrupt at offset 0" in cluster.log()
    for starts, recover in enumerate(["truncate", "strict"], 1):
        cluster.settings["recover"] = recover
        cluster.start_again()
        assert cluster.client().mget("early", "late") == ["1" if has_checkpoint else None, None]
        assert cluster.client().incr("starts") == starts
        assert cluster.stop() == 0


def test_a_file_of_another_shard_is_never_accepted(make_cluster):
    cluster = make_cluster(shards=2, recover="truncate", **logged())
    cluster.expect_errors(r"has the wrong shard", r"cannot start", r"exit 78")
    assert cluster.stop() == 0
    shutil.copy(segments(cluster, 0)[0], segments(cluster, 1)[0])
    cluster.launch()
    assert cluster.process.wait(60) == 78


def test_a_log_without_its_first_file_is_refused(make_cluster):
    """Also if no other one has begun yet, or there is none at all: the shard would be empty."""
    cluster = make_cluster(shards=2, **logged())
    cluster.client().mset({f"k{i}": i for i in range(50)})
    assert cluster.stop() == 0
    cluster.expect_errors(r"cannot start", r"oldest WAL files of shard", r"are missing, but", r"is held", r"exit 78")
    newest_with_frames(cluster, 0).unlink()
    for why in "oldest WAL files of shard", "the files in wal/shard-0 are missing":
        cluster.launch()
        assert cluster.process.wait(60) == 78
        assert why in cluster.log()
        for path in segments(cluster, 0):
            path.unlink()


@pytest.mark.parametrize("name", ["shard-0", "shard-1/000000000002.log"])
def test_the_advice_about_what_is_gone_leads_to_a_start(make_cluster, name):
    cluster = make_cluster(shards=2, **logged())
    cluster.expect_errors(r"cannot start", r"permanently lost", r"LOST", r"is held", r"exit 78")
    for key in cluster.keys_on(1, 3):  # each start begins a file
        cluster.client().set(key, 1)
        assert cluster.stop() == 0
        cluster.start_again()
    assert cluster.stop() == 0
    path = cluster.directory / "wal" / name
    remove, make = (shutil.rmtree, Path.mkdir) if path.is_dir() else (Path.unlink, Path.touch)
    remove(path)
    cluster.launch()
    assert cluster.process.wait(60) == 78
    assert "create an empty one" in cluster.log()
    make(path)
    cluster.settings["recover"] = "truncate"
    cluster.start_again()
    assert cluster.client().get(cluster.keys_on(1, 1)[0]) == "1"


@pytest.mark.real_time("races")
def test_while_the_node_loads(make_cluster):
    """Clients are told so, and get no figures of half of the data; a terminal shows a bar."""
    cluster = make_cluster(shards=2, **logged())
    cluster.client().mset({f"k{i}": i for i in range(50)})
    assert cluster.stop() == 0
    screen, terminal = pty.openpty()
    directory = os.open(cluster.directory / "wal/shard-1", os.O_RDONLY)
    fcntl.flock(directory, fcntl.LOCK_EX)  # its worker waits for that
    log_path, cluster.log_path = cluster.log_path, os.ttyname(terminal)
    cluster.launch()
    cluster.log_path = log_path
    shown = b""
    while b"loading [" not in shown:
        assert select.select([screen], [], [], 60)[0], shown
        shown += os.read(screen, 4096)
    client = cluster.client()
    for words in ("PING",), ("DBSIZE",), ("GET", "k1"):
        with pytest.raises(redis.BusyLoadingError):
            client.execute_command(*words)
    assert client.info("persistence")["loading"] == 1
    os.close(directory)
    assert cluster._await_ready() and client.dbsize() == 50  # pylint: disable=protected-access
    assert cluster.stop() == 0
    os.close(screen)
    os.close(terminal)


def test_a_torn_end_is_cut(make_cluster):
    cluster = make_cluster(shards=1, **logged())
    client = cluster.client()
    client.set("a", 1)
    kill_everything_when_written(cluster)
    path = newest_with_frames(cluster, 0)
    with open(path, "ab") as file:
        file.write(b"\x17" * 100)
    cluster.start_again()
    assert cluster.client().get("a") == "1"
    assert "ends with an incomplete write" in cluster.log()


def kill_everything_when_written(cluster):
    await_event("all is written", lambda: cluster.client().info("persistence")["aof_buffer_length"] == 0)
    kill_everything(cluster)


@pytest.mark.parametrize("mode", ["everysec", "always"])
def test_a_disk_that_refuses(make_cluster, mode):
    """Writes are refused, reads go on; when the disk takes data again, so does the server."""
    cluster = make_cluster(shards=1, **logged(mode))
    cluster.expect_errors(r"cannot be written")
    client = cluster.client()
    client.set("a", 1)
    worker = cluster.pid("worker")
    _, hard = resource.prlimit(worker, resource.RLIMIT_FSIZE)
    resource.prlimit(worker, resource.RLIMIT_FSIZE, (0, hard))

    def write():
        """"OK", the error, or None if there is no answer."""
        with contextlib.suppress(redis.TimeoutError):
            try:
                return cluster.client(socket_timeout=1).set("b", 2) and "OK"
            except redis.ResponseError as error:
                return str(error)
        return None

    await_event("writes are refused", lambda: str(write()).startswith("MISCONF Errors writing to the AOF file"))
    assert client.get("a") == "1"
    assert cluster.client().info("persistence")["aof_last_write_status"] == "err"
    resource.prlimit(worker, resource.RLIMIT_FSIZE, (hard, hard))
    await_event("writes are taken", lambda: write() == "OK")
    assert cluster.client().get("a") == "1"
    assert cluster.stop() == 0
    cluster.start_again()
    assert cluster.client().get("b") == "2"


def test_the_lock_of_a_killed_supervisor(make_cluster):
    """A child that it was just starting may hold it for a moment longer."""
    cluster = make_cluster(shards=1, **logged())
    kill_everything(cluster)
    with (cluster.directory / "bulkhead.lock").open() as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        cluster.launch()
        await_event("it wants the lock", lambda: any(name.endswith("bulkhead.lock")
                                                     for name in harness.open_files(cluster.process.pid)))
    assert cluster._await_ready()  # pylint: disable=protected-access


@pytest.fixture
def small_disk(tmp_path):
    """Where the first node of a test gets its directory."""
    place = tmp_path / "node0"
    place.mkdir()
    if subprocess.run(["mount", "-t", "tmpfs", "-o", "size=16m", "tmpfs", place], check=False).returncode != 0:
        pytest.skip("mounting is not allowed here")
    yield place
    subprocess.run(["umount", "-l", place], check=True)


@pytest.mark.real_time("kernel")
def test_a_start_on_a_full_disk(small_disk, make_cluster):
    """Reads are served, and when there is room again, writes."""
    cluster = make_cluster(**logged("always"))
    cluster.expect_errors("No space left on device")
    cluster.client().mset({f"k{i}": i for i in range(100)})
    await_event("each log has its next file", lambda: all(
        len(segments(cluster, shard)) > 1 and segments(cluster, shard)[-1].stat().st_blocks for shard in range(2)))
    kill_everything(cluster)
    ballast = small_disk / "ballast"
    with contextlib.suppress(OSError), ballast.open("wb", buffering=0) as f:
        while True:
            f.write(bytes(4096))
    cluster.start_again()
    client = cluster.client()
    assert client.get("k99") == "99"
    with pytest.raises(redis.ResponseError, match="MISCONF"):
        while True:
            client.set("big", bytes(1 << 20))
    ballast.unlink()
    await_event("writes are taken", lambda: client.info("persistence")["aof_last_write_status"] == "ok")
    assert client.set("k99", 1)


@pytest.mark.real_time("kernel")
def test_a_disk_that_takes_no_more_files(small_disk, make_cluster):
    """Nobody waits for ever, and the server's log does not fill what is left."""
    def limit_files(count):
        subprocess.run(["mount", "-o", f"remount,nr_inodes={count}", small_disk], check=True)

    cluster = make_cluster(shards=1, **logged())
    cluster.expect_errors("No space left on device")
    client = cluster.client()
    there = os.statvfs(small_disk)
    limit_files(there.f_files - there.f_ffree)
    for i in range(2):  # the first time the log has a next file already
        client.set("k", i)
        with pytest.raises(redis.ResponseError, match="checkpoint could not be written"):
            client.save()
    before = cluster.log().count("No space left")
    for i in range(300):
        client.set("k", i)
    assert cluster.log().count("No space left") < before + 100
    limit_files(there.f_files)
    assert client.save()


def limit_files_of(cluster, shard, size):
    resource.prlimit(cluster.pid("worker", shard), resource.RLIMIT_FSIZE, (size, resource.RLIM_INFINITY))


def test_a_disk_that_refuses_stops_the_shards_that_depend_on_it(make_cluster):
    """What they wrote behind a shared operation could be cut off with it. Other keys, and other shards, go on."""
    cluster = make_cluster(shards=4, **logged("always"))
    cluster.expect_errors(r"cannot be written")
    client = cluster.client()
    here, there, apart = (cluster.keys_on(shard, 1)[0] for shard in range(3))
    limit_files_of(cluster, 1, 0)
    with pytest.raises(redis.ResponseError, match="MISCONF"):
        client.mset({here: 7, there: 7})
    assert not takes_writes(client, here) and client.get(cluster.keys_on(0, 2)[1]) is None
    with pytest.raises(redis.ResponseError, match="MISCONF"):
        client.get(here)
    assert takes_writes(client, apart)
    limit_files_of(cluster, 1, resource.RLIM_INFINITY)
    await_event("both take writes again", lambda: takes_writes(client, here) and takes_writes(client, there))


@pytest.mark.parametrize("mode", ["always", "everysec"])
def test_a_rename_to_a_disk_that_refuses_does_not_destroy_the_value(make_cluster, mode):
    cluster = make_cluster(shards=2, **logged(mode))
    cluster.expect_errors(r"cannot be written")
    client = cluster.client()
    here, there = cluster.keys_on(0, 1)[0], cluster.keys_on(1, 1)[0]
    client.set(here, "safe")
    assert client.execute_command("WAITAOF", 1, 0, 0) == [1, 0]
    limit_files_of(cluster, 1, 0)
    with contextlib.suppress(redis.ResponseError):
        client.rename(here, there)
    await_event("no escrow can be made", lambda: client.info("persistence")["log_escrow_failures"], every=0.1)
    kill_everything(cluster)
    (cluster.directory / "wal/shard-1/mirror").unlink(missing_ok=True)  # as a power failure may
    cluster.start_again()
    assert cluster.client().mget(here, there) == ["safe", None]
