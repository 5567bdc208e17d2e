"""What the server inherits or finds around it: resource limits, the page size, the journal, a rotated log file.
tests/systemd has the cases that need a real systemd."""
import contextlib
import os
import re
import resource
import shutil
import socket
import subprocess
import sys

import harness
import pytest
from harness import await_event


def test_unlimited_stack(make_cluster, tmp_path):
    stack = resource.getrlimit(resource.RLIMIT_STACK)[1]  # unlimited, unless an administrator has lowered it
    node = make_cluster(appendonly="yes", rlimits={resource.RLIMIT_STACK: stack})
    assert node.client().set("k", "v") and node.stop() == 0
    subprocess.run([harness.BIN / "bulkheadctl", "--dir", node.directory, "export", tmp_path / "x.rdb"], check=True,
                   preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_STACK, (stack, stack)), timeout=60)


@pytest.mark.parametrize("limit, name", [(resource.RLIMIT_AS, "ulimit -v"), (resource.RLIMIT_FSIZE, "ulimit -f")])
def test_limit_that_cannot_work_is_named_with_a_value_that_does(make_cluster, tmp_path, limit, name):
    node = harness.Cluster(tmp_path / "refused", rlimits={limit: 1 << 30})
    node.launch()
    try:
        assert node.process.wait(60) == 78
    finally:
        node.end()
    kib = re.search(rf"{name}.* is 1048576 KiB.* at least (\d+) KiB", node.log()).group(1)
    assert make_cluster(rlimits={limit: int(kib) << 10}).client().set("k", "v")


@pytest.mark.parametrize("kib", [16, 64])
def test_large_pages(make_cluster, tmp_path, kib):
    node = make_cluster(appendonly="yes", environment={"LD_PRELOAD": str(harness.TOOLS / "big_pages.so"),
                                                       "BULKHEAD_PAGE_BYTES": str(kib << 10)})
    client = node.client(decode_responses=False)
    rng = harness.seeded()
    data = {b"k%d" % i: rng.randbytes(int(2 ** rng.uniform(3, 19))) for i in range(200)}
    data[b"large"] = rng.randbytes(9 << 20)
    client.mset(data)
    for key in list(data)[::2]:
        data[key] = data[key][:len(data[key]) // 3]
        client.set(key, data[key])
    assert client.memory_purge() and client.save()
    node.ctl("restart", "--rolling")
    node.ctl("export", str(tmp_path / "x.rdb"))
    assert node.client(decode_responses=False).mget(list(data)) == list(data.values())
    assert node.stop() == 0
    node.start_again()
    assert node.client(decode_responses=False).mget(list(data)) == list(data.values())


@pytest.mark.parametrize("is_journal", [True, False])
def test_journal_lines_have_a_priority_and_no_timestamp(is_journal):
    ours, theirs = socket.socketpair()
    with ours, theirs:
        stream = os.fstat((theirs if is_journal else ours).fileno())
        subprocess.run([harness.BIN / "bulkheadd", "--check", "--nonsense"], stderr=theirs, timeout=60, check=False,
                       env={"JOURNAL_STREAM": f"{stream.st_dev}:{stream.st_ino}"})
        prefix = "<3>" if is_journal else r"\d{4}-\S+Z "
        assert re.match(prefix + "bulkhead-supervisor error: unknown option", ours.recv(4096).decode())


@contextlib.contextmanager
def on_a_busy_cpu(*workers):
    # The kernel may divide the CPU among sessions, not among processes.
    others = [subprocess.Popen(["sh", "-c", "while kill -0 $PPID; do :; done"], start_new_session=True) for _ in range(5)]
    try:
        for pid in (*workers, *(other.pid for other in others)):
            os.sched_setaffinity(pid, {min(os.sched_getaffinity(0))})
        yield
    finally:
        for other in others:
            other.kill()
            other.wait()


@pytest.mark.real_time("kernel")
def test_a_worker_suspends_sched_batch_while_others_occupy_its_cpu(make_cluster):
    node = make_cluster(shards=1)
    client, worker = node.client(), node.pid("worker", 0)
    with on_a_busy_cpu(worker):
        await_event("it has the normal policy", lambda: client.incr("n") and os.sched_getscheduler(worker) == os.SCHED_OTHER)
    await_event("it has SCHED_BATCH again", lambda: os.sched_getscheduler(worker) == os.SCHED_BATCH)


@pytest.mark.real_time("cpu")
def test_workers_suspend_sched_batch_during_a_cross_shard_script(make_cluster):
    node = make_cluster(shards=2, busy_reply_threshold=100)
    workers = [node.pid("worker", shard) for shard in (0, 1)]
    endless = "while redis.call('PUBLISH', KEYS[1], '') == redis.call('PUBLISH', KEYS[2], '') do for i = 1, 1e5 do end end"
    with socket.create_connection(("127.0.0.1", node.port)) as sock:
        sock.sendall(harness.resp("EVAL", endless, 2, *node.keys_on(0, 1), *node.keys_on(1, 1)))
        await_event("the script holds the shards", lambda: "has held the shard" in node.log())
        with on_a_busy_cpu(*workers):
            for policy in os.SCHED_BATCH, os.SCHED_OTHER:
                await_event(f"a worker has policy {policy}", lambda: policy in map(os.sched_getscheduler, workers))
        assert node.client().script_kill()


def test_log_file_is_reopened_after_rotation(make_cluster, tmp_path):
    log, archive = tmp_path / "server.log", tmp_path / "archive"
    node = make_cluster(appendonly="yes", logfile=log, archive=archive, archive_interval=1)
    # It logs again when the directory appears.
    await_event("the archiver misses its directory", lambda: "bulkhead-archiver error" in log.read_text())
    pids = node.pids()
    for rotate in (lambda: log.rename(tmp_path / "server.log.1"), log.unlink):
        rotate()
        await_event("all roles have the new file",
                    lambda: all(os.readlink(f"/proc/{pid}/fd/2") == str(log) for pid in pids.values()))
        await_event("the supervisor writes to it", lambda: "reopened the log file" in log.read_text())
    assert node.pids() == pids
    archive.mkdir()
    assert node.client().set("k", "v") and node.client().save()
    for name in ("bulkhead-worker[", "bulkhead-archiver"):
        await_event(f"{name} writes to it", lambda name=name: name in log.read_text())
    assert node.stop() == 0


def test_installation_works_away_from_its_prefix(make_cluster, tmp_path):
    for program in harness.BIN.glob("bulkhead*"):
        folder = tmp_path / {"bulkheadd": "sbin", "bulkheadctl": "bin"}.get(program.name, "libexec/bulkhead")
        folder.mkdir(parents=True, exist_ok=True)
        shutil.copy(program, folder)
    node = make_cluster(appendonly="yes", programs=tmp_path / "sbin")
    assert os.readlink(f"/proc/{node.pid('worker')}/exe") == str(tmp_path / "libexec/bulkhead/bulkhead-worker")
    assert node.stop() == 0
    subprocess.run([tmp_path / "bin/bulkheadctl", "--dir", node.directory, "export", tmp_path / "x.rdb"], check=True,
                   timeout=60)


def test_export_stays_within_its_memory_when_the_files_are_small(make_cluster):
    """128 MiB of data in a few KiB of WAL, with 8 MiB allowed."""
    node = make_cluster(shards=1, appendonly="yes")
    client = node.client()
    for i in range(512):
        client.setrange(f"k{i}", (256 << 10) - 1, "x")
    assert node.stop() == 0
    # A child of this process would inherit its peak.
    measure = ("import os, resource, sys; assert os.spawnv(os.P_WAIT, sys.argv[1], sys.argv[1:]) == 0;"
               "print(resource.getrusage(resource.RUSAGE_CHILDREN).ru_maxrss)")
    peak_kib = subprocess.run([sys.executable, "-c", measure, harness.BIN / "bulkhead-export", "--memory", str(8 << 20),
                               node.directory, "--to", "x.rdb"], check=True, capture_output=True, timeout=120).stdout
    assert int(peak_kib) < 48 << 10
    loaded = make_cluster(shards=1)
    loaded.ctl("import", str(node.directory / "x.rdb"))
    assert loaded.client().dbsize() == 512


def test_libev_takes_no_backend_from_the_environment(make_cluster):
    node = make_cluster(shards=1, environment={"LIBEV_FLAGS": "1"})  # select
    for pid in node.pid("proxy"), node.pid("worker"):
        assert "anon_inode:[eventpoll]" in harness.descriptors(pid).values()
