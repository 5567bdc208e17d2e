"""A data disk that stalls, is full or is read-only: supervision, exports and restarts go on."""
import concurrent.futures
import contextlib
import os
import re
import select
import shutil
import signal
import subprocess
from pathlib import Path

import pytest
import redis

import harness
import manager
from certificates import Authority
from harness import await_event, descriptors, long_or_short
from prerequisites import unavailable
from support.disks import ALL_STALLS, FULL, GOOD, IO_ERRORS, KEYS, READ_ONLY, SYNCS_STALL, WAL_ERRORS


def accepts_writes(node, keys=None):
    with contextlib.suppress(redis.ResponseError):
        return node.client().mset(keys or {"{a}later": 0, "{b}later": 0})
    return False


def error_of(node, *words):
    with pytest.raises(redis.ResponseError) as error:
        node.client().execute_command(*words)
    return str(error.value)


# ---- supervision ----

def test_ping_fails_while_the_wal_stalls(disk):
    def ping():
        with node.connect() as s:
            s.sendall(b"PING\r\n")
            return s.recv(100)

    node = disk.start(appendonly="yes")
    disk.lose_writes(node, SYNCS_STALL)
    await_event("PING fails", lambda: ping().startswith(b"-MISCONF"), every=0.1)
    disk.become(GOOD)
    await_event("PING works", lambda: ping() == b"+PONG\r\n")


@pytest.mark.parametrize("state", long_or_short([ALL_STALLS, SYNCS_STALL], [ALL_STALLS]))
def test_supervision_goes_on_while_the_disk_stalls(disk, tmp_path, state):
    service = manager.Manager(tmp_path / "notify")
    node = disk.start({"NOTIFY_SOCKET": service.path, "WATCHDOG_USEC": "200000"},
                      config="[server]\nmaxclients = 500\n", appendonly="yes")
    client = node.client()
    disk.lose_writes(node, state)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        changed = pool.submit(client.config_set, "maxclients", 600)
        node.await_successor(node.kill("worker", 0)[0])
        assert changed.result()
    assert node.client().config_get("maxclients") == {"maxclients": "600"}
    assert "the disk does not respond" in error_of(node, "CONFIG", "REWRITE")
    node.await_successor(node.kill("proxy", 0)[0])
    assert node.client().smembers("{b}set") == set()  # needs the new worker
    assert node.client().mget(*KEYS) == [*KEYS.values()]
    service.messages.clear()
    await_event("the watchdog is fed", lambda: service.has_said("WATCHDOG=1"))
    health = node.ctl("health", check=False)
    assert health.returncode == 1 and "a disk does not respond" in health.stdout
    assert "a disk does not respond" in node.ctl("upgrade", check=False).stderr

    disk.become(GOOD)
    await_event("writes are accepted", lambda: accepts_writes(node))
    await_event("the node is healthy", lambda: node.ctl("health", check=False).returncode == 0, every=0.1)
    await_event("the late rewrite replaces the overrides",
                lambda: "maxclients = 600" in (node.directory / "bulkhead.conf").read_text() and
                not (node.directory / "bulkhead.overrides").exists())
    await_event("the log has caught up", lambda: "a disk does not respond: writing" in node.log())
    assert node.client().set("{b}later", 1)
    assert node.stop() == 0
    service.end()  # with the memory that it kept
    del node.environment["NOTIFY_SOCKET"]
    node.start_again()
    node.before = node.census()
    assert node.client().mget(*KEYS, "{b}later") == [*KEYS.values(), "1"]


@pytest.fixture
def freeze(tmp_path):
    """Puts the first node on a file system of its own. The result freezes it, or thaws it with False."""
    image, place = tmp_path / "image", tmp_path / "node0"
    place.mkdir()
    with open(image, "wb") as file:
        file.truncate(32 << 20)
    try:
        subprocess.run(["mkfs.ext4", "-q", image], check=True)
        subprocess.run(["mount", "-o", "loop", image, place], check=True)
    except (OSError, subprocess.CalledProcessError):
        pytest.skip("mounting is not allowed here")

    def switch(is_frozen=True):
        return subprocess.run(["fsfreeze", "-f" if is_frozen else "-u", place], capture_output=True,
                              check=False).returncode == 0
    yield switch
    switch(False)
    subprocess.run(["umount", "-l", place], check=True)
    image.unlink()


def is_in_disk_wait(pid):
    return any(harness.process_state(int(thread.name)) == "D" for thread in Path(f"/proc/{pid}/task").iterdir())


def has_wal_file(pid):
    return any(name.endswith(".log") for name in descriptors(pid).values())


@pytest.mark.real_time("kernel")
@pytest.mark.parametrize("length, state", [(1, "D"), (5 << 20, "Z")], ids=["main thread", "WAL thread"])
def test_a_worker_with_a_thread_in_disk_wait_is_replaced(freeze, make_cluster, tmp_path, length, state):
    """The kernel does not end such a thread, unlike one that sleeps in stalled_disk.c. A long frame skips the mirror."""
    node = make_cluster(appendonly="yes", logfile=tmp_path / "node0/log", worker_stall_ms=600000)
    node.expect_errors(*WAL_ERRORS)
    old = node.slot("worker", 0)
    assert node.client().pipeline(transaction=False).mset(KEYS).execute_command("WAITAOF", 1, 0, 0).execute()[1][0] == 1
    writer = node.connect()
    try:
        assert freeze()
        writer.sendall(harness.resp("SET", "{b}unsaved", "x" * length))
        await_event("the write is committed", lambda: node.client().info("persistence")["log_unsynced_bytes"] > 0)
        await_event("the worker waits for the disk", lambda: is_in_disk_wait(old["pid"]))
        assert node.client().get("a") == KEYS["a"]
        node.kill_slot(old)
        assert node.await_successor(old)["start"] == "warm"
        assert harness.receive_line(writer).startswith(b"+OK")
        assert harness.process_state(old["pid"]) == state
        assert node.client().strlen("b") == len(KEYS["b"]) and "MISCONF" in error_of(node, "SET", "b", "lost")
        assert has_wal_file(node.pid("worker", 1)) and not has_wal_file(node.pid("worker", 0))
        node.ctl("export", tmp_path / "rescue.rdb")
    finally:
        freeze(False)
        writer.close()
    await_event("writes are accepted", lambda: accepts_writes(node, {"{b}later": 1}))
    await_event("the old worker is reaped", lambda: harness.process_state(old["pid"]) == "")
    assert load(make_cluster, tmp_path / "rescue.rdb").mget(*KEYS) == [*KEYS.values()]
    assert node.stop() == 0
    node.start_again()
    assert node.client().mget(*KEYS, "{b}later") == [*KEYS.values(), "1"]
    assert node.client().strlen("{b}unsaved") == length


def test_a_pop_that_waits_for_the_disk_is_not_repeated_after_a_restart(disk):
    node = disk.start(shards=1, appendonly="yes", appendfsync="always", worker_stall_ms=600000, shard_timeout_ms=600000)
    blocked, writer = node.connect(), node.connect()
    blocked.sendall(harness.resp("BLPOP", "queue", "0"))
    await_event("it blocks", lambda: node.client().info("clients")["blocked_clients"] == 1)
    disk.become(SYNCS_STALL)
    writer.sendall(harness.resp("RPUSH", "queue", "first", "second"))
    await_event("it has been executed", lambda: node.client().info("keyspace"))
    node.await_successor(node.kill("worker", 0)[0])
    disk.become(GOOD)
    assert b"first" in harness.receive(blocked, lambda data: data.count(b"\r\n") == 5)
    assert node.client().lrange("queue", 0, -1) == ["second"]


def test_a_durable_key_is_read_while_another_waits_for_the_disk(disk):
    node = disk.start(shards=1, appendonly="yes", appendfsync="always", worker_stall_ms=600000, shard_timeout_ms=600000)
    client, writer, reader = node.client(), node.connect(), node.connect()
    assert client.set("durable", 1) and client.set("other", 1)
    disk.become(SYNCS_STALL)
    writer.sendall(harness.resp("SET", "new", "value"))
    await_event("it has been executed", lambda: client.info("keyspace")["db0"]["keys"] == 3)
    reader.sendall(harness.resp("GET", "new"))
    await_event("the worker has run that read", lambda: "cmdstat_get" in client.info("commandstats"))
    assert client.mget("durable", "absent") == ["1", None]
    assert select.select([reader, writer], [], [], 0)[0] == []
    disk.become(GOOD)
    assert harness.receive(reader, lambda data: data.count(b"\r\n") == 2) == b"$5\r\nvalue\r\n"


@pytest.mark.parametrize("write, hidden, shown", [
    ("SET {a}old 2", ["GET {a}old", "MGET b {a}old", "DUMP {a}old", "SORT_RO {a}set BY nosort GET {a}o*"], "GET {a}other"),
    ("RENAME {a}old {a}new", ["EXISTS {a}old", "GET {a}new", "DBSIZE", "INFO keyspace", "KEYS *"], "MGET b {a}other"),
    ("SADD {a}set 2", ["SMEMBERS {a}set", "SUNION {b}set {a}set", "SUNION {a}set {b}set"], "DUMP {a}other"),
    ("FLUSHALL", ["GET {a}old", "TYPE {a}set", "RANDOMKEY"], "ECHO a")])
def test_a_failing_disk_hides_only_unsynced_writes(disk, write, hidden, shown):
    node = disk.start(appendonly="yes", appendfsync="always")
    client = node.client(decode_responses=False)
    assert client.mset({"{a}old": 1, "{a}other": 1, "b": 1}) and client.sadd("{a}set", "ld")
    expected = client.execute_command(*shown.split())
    disk.become(FULL)
    assert "the change is in memory" in error_of(node, *write.split())
    for _ in ("before a restart", "after it"):
        for command in hidden:
            assert "could show a change" in error_of(node, *command.split()), command
        assert client.execute_command(*shown.split()) == expected
        node.ctl("restart", "worker", *map(str, node.shards_of("a")))
    disk.become(GOOD)
    await_event("writes are accepted", lambda: accepts_writes(node))
    for command in hidden:
        client.execute_command(*command.split())


def test_errors_and_searches_show_no_unsynced_write(disk):
    node = disk.start(appendonly="yes", appendfsync="always")
    client = node.client()
    client.execute_command("FT.CREATE", "i", "SCHEMA", "t", "TAG")
    assert client.execute_command("FT.SEARCH", "i", "*") == [0]
    disk.become(FULL)
    assert "the change is in memory" in error_of(node, "HSET", "k", "t", "new")
    script = "return redis.error_reply(redis.call('hget', KEYS[1], 't'))"
    for command in (["GET", "k"], ["EVAL_RO", script, 1, "k"], ["FT.SEARCH", "i", "*"], ["FT.TAGVALS", "i", "t"]):
        assert "could show a change" in error_of(node, *command), command
    assert error_of(node, "EVAL", script, 1, "k").startswith("MISCONF")
    assert "No space left" in error_of(node, "SET", "k", "v")
    disk.become(GOOD)
    await_event("writes are accepted", lambda: accepts_writes(node))
    assert client.execute_command("FT.TAGVALS", "i", "t") == ["new"]


@pytest.mark.parametrize("unsynced", ["a", "b"])
def test_only_a_request_that_has_written_is_said_to_be_in_memory(disk, unsynced):
    """With the write on either shard, since the error comes from the first one that has any."""
    node = disk.start(appendonly="yes", appendfsync="always")

    def error_of_exec(*commands):
        link = node.connect()
        link.sendall(b"".join(harness.resp(*line.split()) for line in ("MULTI", *commands, "EXEC")))
        return harness.receive(link, lambda data: data.count(b"\r\n") == len(commands) + 2).decode().splitlines()[-1]
    disk.become(FULL)
    assert "the change is in memory" in error_of_exec("GET a", "GET b", f"SET {unsynced} 1")
    assert "could show a change" in error_of_exec(f"GET {unsynced}")
    assert "could show a change" in error_of_exec("GET a", "GET b")
    for keys in ([unsynced], ["a", "b"]):
        assert "could show a change" in error_of(node, "EVAL", "return redis.call('MGET', unpack(KEYS))", len(keys), *keys)


@pytest.mark.parametrize("write, channel", [
    (["SET", "a", "1"], "__keyspace@0__:a"),
    (["EVAL", "redis.call('SET', KEYS[1], 1) redis.call('PUBLISH', 'a', 1)", 1, "a"], "a"),
    (["EVAL", "redis.call('SET', KEYS[1], 1) redis.call('PUBLISH', 'b', 1)", 1, "a"], "b")])
def test_no_message_shows_an_unsynced_write(disk, write, channel):
    node = disk.start(appendonly="yes", appendfsync="always", notify_keyspace_events="K$")
    exact, pattern, other = (node.connect() for _ in range(3))
    for link, words in (exact, ["SUBSCRIBE", channel]), (pattern, ["PSUBSCRIBE", channel[:-1] + "[ab]"]), (other, ["SUBSCRIBE", "{a}news"]):
        link.sendall(harness.resp(*words))
        harness.receive(link, lambda data: data.endswith(b":1\r\n"))
    disk.become(FULL)
    assert "the change is in memory" in error_of(node, *write)
    assert exact.recv(100) == pattern.recv(100) == b""
    assert node.client().publish("{a}news", "plain") == 1
    harness.receive(other, lambda data: data.endswith(b"plain\r\n"))


@contextlib.contextmanager
def traced(pid, path):
    """Records the system calls of the process' main thread, with the path of each descriptor."""
    if not shutil.which("strace"):
        unavailable("needs strace")
    with subprocess.Popen(["strace", "-p", str(pid), "-y", "-s", "0", "-e", "trace=%file,%desc,sync", "-o", path],
                          stderr=subprocess.PIPE, text=True) as strace:
        try:
            if "attached" not in (said := strace.stderr.readline()):
                unavailable(f"cannot trace: {said}")
            yield
        finally:
            strace.send_signal(signal.SIGINT)


def file_operations(trace):
    """The calls that may wait for a disk. Looking for the server's own programs is allowed (ADR 67)."""
    for line in trace.read_text().splitlines():
        paths = re.findall(r'"([^"]+)"', line) + re.findall(r"\d<(/[^>]*)>", line)
        harmless = ("/proc/", "/sys/", "/dev/", "/memfd:")
        if re.match(r"(close|fcntl|flock|memfd_create|sendmsg|recvmsg)\(", line):
            continue
        is_lookup = line.startswith(("access(", "newfstatat(")) or "O_PATH" in line
        if is_lookup and all(re.search(r"/bulkhead[-a-z]*$", path) for path in paths):
            continue
        if line.startswith("sync(") or any(not path.startswith(harmless) for path in paths):
            yield line


@pytest.mark.real_time("ptrace")
def test_the_event_loop_does_no_file_operation(make_cluster, tmp_path):
    """Add a step here for each new feature of the supervisor that uses a file."""
    acl, log = tmp_path / "users.acl", tmp_path / "server.log"
    acl.write_text("user default on nopass ~* &* +@all\n")
    node = make_cluster(config="[server]\nmaxclients = 500\n", aclfile=acl, logfile=log, save="",
                        tls_port=harness.free_port(), tls_auth_clients="no", **Authority(tmp_path / "ca").settings())
    node.expect_errors("COLD START", "killed by SIGSEGV")
    client = node.client()
    with traced(node.process.pid, tmp_path / "trace"):
        node.await_successor(node.kill("worker", 0, signal.SIGSEGV)[0])
        for command in ("MSET a 1 b 2", "CONFIG SET maxclients 600", "CONFIG REWRITE", "ACL SETUSER u", "ACL SAVE",
                        "ACL LOAD", "SAVE"):
            client.execute_command(*command.split())
        for words in ("reload", "status", "metrics", "upgrade --check", f"export {tmp_path}/without-wal.rdb"):
            node.ctl(*words.split())
        client.config_set("appendonly", "yes")
        await_event("the WAL is in effect", lambda: "is now in effect" in log.read_text())
        assert client.mset(KEYS) and client.save()
        node.ctl("export", tmp_path / "with-wal.rdb")
        node.ctl("restart", "worker", "1")
        node.ctl("health", check=False)
        log.rename(tmp_path / "server.log.1")
        await_event("the log is reopened", lambda: log.exists() and "reopened" in log.read_text())
        client.config_set("appendonly", "no")
        assert client.save() and "the old WAL is kept" in log.read_text()
    assert "/proc/" in (tmp_path / "trace").read_text()
    assert list(file_operations(tmp_path / "trace")) == []


@pytest.mark.real_time("ptrace")
def test_the_event_loop_of_a_member_does_no_file_operation(make_mesh, tmp_path):
    _, node = make_mesh([1, 1])
    with traced(node.process.pid, tmp_path / "trace"):
        node.ctl("reload")
        node.ctl("cluster", "leave")
    assert "read-only" in (node.directory / "bulkhead.members").read_text()
    assert list(file_operations(tmp_path / "trace")) == []


# ---- exports ----

def load(make_cluster, dump):
    """Returns a client of another node that has imported the file."""
    other = make_cluster(shards=1)
    other.ctl("import", dump)
    return other.client()


FAILURES = [(FULL, "yes"), (ALL_STALLS, "yes"), (READ_ONLY, "no")]
MORE_FAILURES = [(READ_ONLY, "yes"), (SYNCS_STALL, "yes"), (FULL, "no"), (ALL_STALLS, "no"), (SYNCS_STALL, "no")]


@pytest.mark.parametrize("state, appendonly", long_or_short(FAILURES + MORE_FAILURES, FAILURES))
def test_an_export_has_the_writes_that_the_disk_lacks(disk, make_cluster, tmp_path, state, appendonly):
    node = disk.start(appendonly=appendonly)
    client = node.client()
    client.mset({f"old:{i}": "x" * 100 for i in range(1000)})
    disk.lose_writes(node, state)
    node.ctl("export", tmp_path / "rescue.rdb")
    disk.become(GOOD)
    copy = load(make_cluster, tmp_path / "rescue.rdb")
    assert copy.dbsize() == 1002 and copy.mget(*KEYS) == [*KEYS.values()]
    await_event("writes are accepted", lambda: accepts_writes(node))
    assert client.save()


@pytest.mark.real_time("kernel")
def test_an_export_goes_before_a_checkpoint(disk, make_cluster, tmp_path):
    node = disk.start(shards=1, appendonly="yes", checkpoint_rate="20kb")
    client = node.client()
    client.mset({f"old:{i}": "x" * 100 for i in range(20000)})
    assert client.bgsave()
    await_event("the checkpoint is being copied", lambda: client.info()["current_save_perc"] > 0)
    disk.lose_writes(node, FULL)
    await_event("the WAL fails", lambda: client.info()["aof_last_write_status"] == "err")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        exported = pool.submit(node.ctl, "export", tmp_path / "rescue.rdb")
        await_event("it gives way", lambda: "is postponed for an export" in node.log())
        disk.become(GOOD)
        client.config_set("checkpoint-rate", 0)
        exported.result()
    assert load(make_cluster, tmp_path / "rescue.rdb").dbsize() == 20002
    await_event("the checkpoint is made after all", lambda: "checkpoint complete" in node.log())
    assert node.stop() == 0
    node.start_again()
    assert node.client().dbsize() == 20002


def test_an_export_does_not_wait_for_held_replies(disk, make_cluster, tmp_path):
    node = disk.start(appendonly="yes", appendfsync="always")
    assert node.client().mset(KEYS)
    disk.become(SYNCS_STALL)
    node.connect().sendall(b"SET b unacknowledged\r\n")
    await_event("the write waits for the disk", lambda: node.client().info()["log_unsynced_bytes"])
    for attempt in range(long_or_short(2, 1)):
        node.ctl("export", tmp_path / f"{attempt}.rdb")
    disk.become(GOOD)
    assert load(make_cluster, tmp_path / "0.rdb").get("a") == KEYS["a"]


@pytest.mark.real_time("kernel")
def test_sync_uses_the_temporary_directory_if_memory_is_short(disk, make_cluster, tmp_path):
    node = disk.start(appendonly="yes", node_memory="128mb", checkpoint_rate=0)
    client = node.client()
    for i in range(50):
        client.set(f"big:{i}", os.urandom(1 << 19).hex())
    await_event("the WAL is written", lambda: client.execute_command("WAITAOF", 1, 0, 0)[0])
    disk.lose_writes(node, FULL)
    subprocess.run(["redis-cli", "-p", str(node.port), "--rdb", tmp_path / "rescue.rdb"], check=True,
                   capture_output=True, timeout=60)
    assert f"with temporary files in {disk.tmpdir}" in node.log() and not os.listdir(disk.tmpdir)
    disk.become(GOOD)
    copy = load(make_cluster, tmp_path / "rescue.rdb")
    assert copy.dbsize() == 52 and copy.mget(*KEYS, "big:7") == [*KEYS.values(), client.get("big:7")]


# ---- planned restarts ----

@pytest.mark.parametrize("state", [FULL, SYNCS_STALL])
def test_a_restart_does_not_wait_for_the_disk(disk, state):
    node = disk.start(appendonly="yes", restart_deadline_ms=600000)
    disk.lose_writes(node, state)
    report = node.ctl("restart", "worker", "0")
    stopped, pause = (float(re.search(rf"{word} ([\d.]+) ms", report)[1]) for word in ("stopped after", "pause"))
    assert pause >= stopped, "clients wait from the moment the old worker stops serving"
    if state == FULL:
        assert "data kept in memory" in node.ctl("upgrade")
    assert node.client().mget(*KEYS) == [*KEYS.values()]
    disk.become(GOOD)
    assert node.stop() == 0
    node.start_again()
    assert node.client().mget(*KEYS) == [*KEYS.values()]


def assert_recovered(node):
    """The disk works again: writes resume, and a start from disk has KEYS and the later writes."""
    await_event("writes are accepted", lambda: accepts_writes(node))
    assert node.stop() == 0
    node.start_again()
    assert node.client().mget(*KEYS, "{b}later") == [*KEYS.values(), "0"]


@pytest.mark.parametrize("state, cause", [(READ_ONLY, "Read-only file system"), (IO_ERRORS, "Input/output error")])
def test_a_successor_that_cannot_open_its_wal_serves_reads(disk, make_cluster, tmp_path, state, cause):
    node = disk.start(appendonly="yes", pidfile=disk.directory / "pid")
    disk.lose_writes(node, state)
    node.ctl("restart", "worker", "0")
    assert node.await_successor(node.kill("worker", 1)[0])["start"] == "warm"
    if state == READ_ONLY:
        assert "data kept in memory" in node.ctl("upgrade")
    else:
        assert "the data disk reports I/O errors" in node.ctl("upgrade", check=False).stderr
    assert node.client().mget(*KEYS) == [*KEYS.values()]
    assert re.match(f"MISCONF .*{cause}", error_of(node, "SET", "b", "lost"))
    assert f"worker 0: rejects writes, WAL not durable: {cause}" in node.ctl("health", check=False).stdout
    node.ctl("export", tmp_path / "rescue.rdb")
    disk.become(GOOD)
    assert load(make_cluster, tmp_path / "rescue.rdb").mget(*KEYS) == [*KEYS.values()]
    assert_recovered(node)


def test_a_successor_waits_for_a_missing_directory(make_cluster, tmp_path):
    node = make_cluster(appendonly="yes", appendfsync="no")
    node.expect_errors(*WAL_ERRORS)
    assert node.client().mset(KEYS)
    (node.directory / "wal/shard-0").rename(tmp_path / "away")
    node.ctl("restart", "worker", "0")
    assert "data kept in memory" in node.ctl("upgrade")
    assert node.client().mget(*KEYS) == [*KEYS.values()]
    assert "No such file or directory" in error_of(node, "SET", "b", "lost")
    node.ctl("export", tmp_path / "rescue.rdb")
    (tmp_path / "away").rename(node.directory / "wal/shard-0")

    node.directory.rename(tmp_path / "moved")
    node.directory.symlink_to(tmp_path)  # another directory, with a way to the control socket
    (tmp_path / "bulkhead.ctl").symlink_to(tmp_path / "moved/bulkhead.ctl")
    refusal = node.ctl("upgrade", check=False).stderr
    node.directory.unlink()
    (tmp_path / "moved").rename(node.directory)
    assert "the data directory was moved or removed" in refusal
    assert_recovered(node)


# ---- a crash ----

def send(node, command):
    connection = node.connect()
    connection.sendall(harness.resp(command))
    return connection


@pytest.mark.parametrize("state, cause", [(FULL, "No space left on device"), (READ_ONLY, "Read-only file system")])
def test_a_shard_that_waits_for_the_disk_is_named(disk, tmp_path, state, cause):
    node = disk.start(appendonly="yes", shard_timeout_ms=1000)
    node.expect_errors("killed by SIGSEGV")
    disk.lose_writes(node, state)
    await_event("the WAL fails", lambda: node.client().info()["aof_last_write_status"] == "err")
    crashed = node.kill("worker", 1, signal.SIGSEGV)[0]
    await_event("health names the cause", lambda: f"worker 1: loading: waiting for the disk, the WAL cannot be "
                f"written: {cause}" in node.ctl("health", check=False).stdout, every=0.02)
    error = f"LOADING shard 1 is unavailable, and its WAL cannot be written: {cause}"
    for _ in ("before shard-timeout-ms has passed", "afterwards"):
        for connection in [send(node, command) for command in ("SYNC", "SAVE", "BGSAVE", "BGREWRITEAOF")]:
            with connection:
                assert error.encode() in harness.receive_line(connection)
    export = node.ctl("export", tmp_path / "rescue.rdb", check=False)
    assert export.returncode == 69 and error in export.stderr and not list(tmp_path.glob("rescue*"))
    disk.become(GOOD)
    node.await_successor(crashed)
    node.ctl("export", tmp_path / "rescue.rdb")
    assert_recovered(node)
