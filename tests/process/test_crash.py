"""What follows a worker's crash: `worker-crash = verify`, the handover, and the quarantine on peers (ADR 125).

tests/sim/test_crash.c checks the handover's deadlines, and tests/model/test_store_damage.c the check of the arena.
"""
import contextlib
import ctypes
import os
import re
import signal

import pytest
import redis

import harness
from harness import await_event, descriptors, long_or_short, resp
from prerequisites import unavailable
from support.arena import overwrite
from support.failover import Counter, ask, await_spread, call, connection, owner_of, primary_of, try_call

CRASH = ("SIGSEGV", "WORKERLOST", "quarantine")
OPTIONS = {"core_dump": "no", "enable_debug_command": "yes"}


def crash(node, shard=0, sig=signal.SIGSEGV):
    """Returns how the successor has started."""
    return node.await_successor(node.kill("worker", shard, sig)[0])["start"]


def test_a_cache_keeps_its_keys_once(make_cluster):
    node = make_cluster(shards=1, appendonly="no", **OPTIONS)
    node.expect_errors(*CRASH, "crashed again", "COLD START")
    client = node.client()
    assert client.config_get("worker-crash") == {"worker-crash": "reload"}
    client.config_set("worker-crash", "verify")
    client.mset({"key": "kept", "large": "x" * (8 << 20)})
    sha = client.script_load("return 7")
    with connection(node.port) as link, connection(node.port) as reader:
        reader.send_command("GETEX", "large")  # its reply waits in the arena
        assert reader.can_read(60)
        for words in (["MULTI"], ["SET", "key", "undone"], ["DEBUG", "SEGFAULT"]):
            ask(link, *words)
        assert "WORKERLOST" in ask(link, "EXEC")
        assert len(reader.read_response()) == 8 << 20
    node.await_all_up()
    assert (node.slot("worker", 0)["start"], client.get("key"), client.evalsha(sha, 0)) == ("verify", "kept", 7)
    assert "'debug|segfault'" in node.ctl("crash", "show", "1")
    assert crash(node, sig=signal.SIGKILL) == "warm"
    assert (crash(node), client.dbsize()) == ("cold", 0)
    assert node.log().count("will be verified") == 1 and "of the last check; its data is LOST" in node.log()


def test_one_crash_during_a_checkpoint_is_logged_as_one(make_cluster):
    node = make_cluster(shards=1, appendonly="yes", checkpoint_rate="1mb", **OPTIONS)
    node.expect_errors(*CRASH, "checkpoint abandoned")
    call(node, "DEBUG", "POPULATE", 2000, "key", 10000)
    call(node, "BGSAVE")
    await_event("it has begun", lambda: node.client().info("persistence")["rdb_current_bgsave_time_sec"] >= 0)
    crash(node)
    await_event("it is logged", lambda: "abandoned because the worker crashed" in node.log())


def test_a_digest_keeps_the_heartbeat_going(make_cluster):
    def beats():
        with open(page, "rb") as file:
            return int.from_bytes(os.pread(file.fileno(), 8, 24), "little")  # crashpage.heartbeat

    node, count = make_cluster(shards=1, appendonly="no", **OPTIONS), 10000
    page = next(fd for fd, name in descriptors(node.process.pid).items() if "crash-worker" in name)
    page.chmod(0o600)
    call(node, "DEBUG", "POPULATE", count)
    call(node, "SADD", "set", *range(count))
    for words, items in ((["DIGEST"], 2 * count), (["DIGEST-VALUE", "set"], count)):
        before = beats()
        call(node, "DEBUG", *words)
        assert beats() - before >= items


def test_a_corrupt_arena_is_reloaded(make_cluster):
    node = make_cluster(shards=1, appendonly="yes", worker_crash="verify", **OPTIONS)
    node.expect_errors(*CRASH, "cannot be kept")
    call(node, "SET", "a key to damage", "value")
    overwrite(node, b"a key to damage", b"another")
    assert (crash(node), call(node, "GET", "a key to damage")) == ("cold", "value")
    assert "wrong partition" in node.log()


def test_a_forbidden_system_call_is_never_verified(make_cluster):
    node = make_cluster(shards=1, appendonly="yes", worker_crash="verify", **OPTIONS)
    node.expect_errors("SIGSYS")
    assert crash(node, sig=signal.SIGSYS) == "cold"


@pytest.mark.real_time("ptrace")
@pytest.mark.parametrize("number", range(long_or_short(40, 2)))
def test_verify_in_the_middle_of_a_request(make_cluster, number):
    node = make_cluster(shards=2, proxies=2, appendonly=("no", "yes")[number % 2], worker_crash="verify",
                        worker_stall_ms=600000, **OPTIONS)  # single steps are slow on a busy machine
    node.expect_errors(*CRASH)
    load = node.load(clients=20, probes=1, fill=5000, crashing=1, patience=60, mix="set=3,get=3,incr=3").await_running()
    slot = node.slot("worker", 1)
    harness.step_kill("--pid", slot["pid"], "--shard", 1, "--steps", harness.seeded().randrange(1500) + 40 * number,
                      "--signal", int(signal.SIGSEGV))
    assert node.await_successor(slot)["start"] == "verify"
    load.await_progress(20)
    load.stop_clean()


@pytest.mark.real_time("ptrace")
@pytest.mark.parametrize("is_script", [False, True])
def test_the_quarantine_recognizes_a_request_by_its_part_on_another_shard(make_cluster, is_script):
    node = make_cluster(shards=2, appendonly="no", worker_crash="verify", **OPTIONS)
    node.expect_errors(*CRASH)
    near, far = node.keys_on(0, 1)[0], node.keys_on(1, 1)[0]
    request = ("EVAL", "return redis.call('MSET', KEYS[2], 1)", 2, near, far) if is_script else ("MSET", near, 1, far, 1)
    slot = node.slot("worker", 1)
    with harness.step_kill_in_background("--pid", slot["pid"], "--at", node.function_address("worker", 1, "run_mset"),
                                         "--steps", 0, "--signal", int(signal.SIGSEGV)):
        await_event("the worker crashes", lambda: call(node, *request) and node.pid("worker", 1) != slot["pid"])
    node.await_successor(slot)
    node.ctl("quarantine", "add", re.search(r"fingerprint +(\w+)", node.ctl("crash", "show", "1"))[1])
    await_event("it is refused", lambda: call(node, *request).startswith("QUARANTINED"))


@pytest.mark.real_time("ptrace")
@pytest.mark.parametrize("setting", ["reload", "verify"])
def test_a_crash_leaves_no_half_of_a_split_write(make_cluster, setting):
    node = make_cluster(shards=2, appendonly="yes", worker_crash=setting, shard_timeout_ms=0, **OPTIONS)
    node.expect_errors(*CRASH)
    near, far = node.keys_on(0, 1)[0], node.keys_on(1, 1)[0]
    slot, answers = node.slot("worker", 1), []

    def crashes():
        answers.append(call(node, "MSET", near, len(answers), far, len(answers)))
        return node.pid("worker", 1) != slot["pid"]
    with harness.step_kill_in_background("--pid", slot["pid"], "--at", node.function_address("worker", 1, "run_mset"),
                                         "--steps", 0, "--signal", int(signal.SIGSEGV)):
        await_event("the worker crashes", crashes)
    assert call(node, "MGET", near, far) == [str(len(answers) - 1)] * 2 and set(answers) == {"OK"}


@contextlib.contextmanager
def crashing_at(node, shard, function):
    """The worker gets SIGSEGV when it calls the function."""
    pid, address = node.pid("worker", shard), node.function_address("worker", shard, function)
    with harness.step_kill_in_background("--pid", pid, "--at", address, "--steps", 0, "--signal", int(signal.SIGSEGV)):
        with open(f"/proc/{pid}/mem", "rb", buffering=0) as memory:
            await_event("the breakpoint is set", lambda: os.pread(memory.fileno(), 1, address) == b"\xcc")
        yield


def crash_twice_in_a_part(make_cluster, tmp_path, **settings):
    """Returns the node, the keys of an MSET whose part has crashed two workers of shard 1, and its error."""
    state = tmp_path / "disk"
    state.write_text("g")
    environment = {"LD_PRELOAD": str(harness.TOOLS / "stalled_disk.so"), "BULKHEAD_DISK_STATE": str(state),
                   "BULKHEAD_FAULTY_DIR": str(tmp_path)}
    node = make_cluster(shards=2, appendonly="yes", appendfsync="always", shard_timeout_ms=0, environment=environment,
                        **OPTIONS, **settings)
    node.expect_errors(*CRASH, "WAL of shard", "has ended 2 workers", "is held", "exit 78")
    near, (far, unsynced) = node.keys_on(0, 1)[0], node.keys_on(1, 2)

    def written_files():
        return sum(b"an unsynced value" in path.read_bytes() for path in node.directory.glob("**/shard-1/*.log"))
    with connection(node.port) as link, connection(node.port) as other, contextlib.ExitStack() as second_crash:
        with stalled_syncs(node):  # so the first successor waits before it runs the part
            other.send_command("SET", unsynced, "an unsynced value")
            await_event("the sync stalls", written_files)
            with crashing_at(node, 1, "run_mset"):
                link.send_command("MSET", near, 1, far, 1)
            await_event("the successor copies it to a new file", lambda: written_files() == 2)
            second_crash.enter_context(crashing_at(node, 1, "run_mset"))
        with pytest.raises(redis.ResponseError) as error:
            link.read_response()
    return node, (near, far), str(error.value)


def losses(node):
    return [str(c) for c in node.status()["conditions"] if c["condition"] == "data_lost"]


@pytest.mark.real_time("ptrace")
@pytest.mark.parametrize("remedy", ["restart the worker", "restart the server"])
def test_two_crashes_leave_no_half_of_a_split_write(make_cluster, tmp_path, remedy):
    node, keys, error = crash_twice_in_a_part(make_cluster, tmp_path)
    assert "may still take effect" in error
    await_event("the shard is held", lambda: node.slot("worker", 1)["state"] == "held")
    assert "restart worker 1" in str(node.status()["conditions"]) and "WORKERLOST" in call(node, "MGET", *keys)
    if remedy == "restart the worker":
        node.ctl("restart", "worker", "1")
    else:
        node.stop()
        node.start_again()
    await_event("the write is whole", lambda: call(node, "MGET", *keys) == ["1", "1"])
    assert losses(node) == []


def test_no_count_leaves_out_a_shard_that_is_down(make_cluster):
    node = make_cluster(shards=2, appendonly="yes", **OPTIONS)
    node.expect_errors(*CRASH, "corrupt", "held", "exit 78")
    assert call(node, "SET", node.keys_on(1, 1)[0], "x" * 1000) == "OK" and call(node, "SAVE") == "OK"
    await_event("the old WAL is gone", lambda: not list(node.directory.glob("wal/shard-1/*1.log")))
    (checkpoint,) = node.directory.glob("wal/shard-1/*.checkpoint")
    intact = checkpoint.read_bytes()
    checkpoint.write_bytes(intact.replace(b"x" * 100, b"y" * 100))
    node.kill("worker", 1, signal.SIGSEGV)
    await_event("the shard is held", lambda: node.slot("worker", 1)["state"] == "held")
    for command in "DBSIZE", "RANDOMKEY":
        assert "WORKERLOST" in str(call(node, command))
    assert call(node, "SET", node.keys_on(0, 1)[0], 1) == "OK" and call(node, "RANDOMKEY") == node.keys_on(0, 1)[0]
    checkpoint.write_bytes(intact)
    node.ctl("restart", "worker", "1")
    assert call(node, "DBSIZE") == 2


@pytest.mark.real_time("ptrace")
def test_health_reports_the_part_that_recover_truncate_gives_up(make_cluster, tmp_path):
    node, keys, error = crash_twice_in_a_part(make_cluster, tmp_path, recover="truncate")
    assert "crashed twice" in error
    assert "lost its part of a cross-shard write" in await_event("health reports it", lambda: losses(node))[0]
    assert call(node, "MGET", *keys) == ["1", None]
    node.ctl("crash", "clear")
    assert losses(node) == []


@pytest.mark.real_time("ptrace")
def test_a_successor_does_not_wait_for_the_core_dump(make_cluster):
    """A tracer holds the dumping thread before it exits, as a slow dump would."""
    seize, resume, stop_at_exit, any_thread = 0x4206, 7, 0x40, 0x40000000
    ptrace = ctypes.CDLL(None, use_errno=True).ptrace
    ptrace.argtypes = [ctypes.c_long] * 4
    node = make_cluster(shards=1, appendonly="yes", worker_stall_ms=600000, **OPTIONS)
    node.expect_errors(*CRASH)
    assert call(node, "INCR", "n") == 1
    slot = node.slot("worker", 0)
    if ptrace(seize, slot["pid"], 0, stop_at_exit) != 0:
        unavailable(f"ptrace is not permitted on this machine: {os.strerror(ctypes.get_errno())}")
    try:
        os.kill(slot["pid"], signal.SIGSEGV)
        while (status := os.waitpid(slot["pid"], any_thread)[1]) >> 16 == 0:
            ptrace(resume, slot["pid"], 0, os.WSTOPSIG(status))
        assert (node.await_successor(slot)["start"], call(node, "INCR", "n")) == ("cold", 2)
        assert "SIGSEGV" in node.ctl("crash", "list")
    finally:
        ptrace(resume, slot["pid"], 0, 0)
        os.waitpid(slot["pid"], any_thread)
    await_event("it is reaped", lambda: harness.process_state(slot["pid"]) == "")


@pytest.mark.parametrize("setting", ["reload", "verify"])
def test_the_wal_is_synced_before_the_arena_is_emptied_or_verified(make_cluster, tmp_path, setting):
    state = tmp_path / "disk"
    state.write_text("g")
    environment = {"LD_PRELOAD": str(harness.TOOLS / "stalled_disk.so"), "BULKHEAD_DISK_STATE": str(state),
                   "BULKHEAD_FAULTY_DIR": str(tmp_path)}
    node = make_cluster(shards=1, appendonly="yes", appendfsync="always", worker_crash=setting, environment=environment, **OPTIONS)
    node.expect_errors(*CRASH, "WAL of shard")
    assert call(node, "SET", "synced", 1) == "OK"

    def written_files():
        return sum(b"an unsynced key" in path.read_bytes() for path in node.directory.glob("**/shard-0/*.log"))
    with connection(node.port) as link, stalled_syncs(node):
        link.send_command("SET", "an unsynced key", 1)
        await_event("the sync stalls", written_files)
        before = node.kill("worker", 0, signal.SIGSEGV)[0]
        await_event("the successor copies it to a new file", lambda: written_files() == 2)
        assert "keys=2" in call(node, "INFO", "keyspace") and "verified the memory" not in node.log()
    node.await_successor(before)
    assert call(node, "INCR", "an unsynced key") == 2
    assert node.stop() == 0
    node.start_again()
    assert call(node, "MGET", "synced", "an unsynced key") == ["1", "2"]


# ---- clusters ----

MODES = {
    "primary": {"writers": "primary"},
    "cluster": {"writers": "primary", "cluster_enabled": "yes"},
    "causal": {"writers": "primary", "consistency": "causal"},
    "strong": {"consistency": "strong"},
}


@contextlib.contextmanager
def stalled_syncs(node):
    """A shard cannot finish reloading meanwhile, as if it were very large."""
    with open(node.environment["BULKHEAD_DISK_STATE"], "r+b", buffering=0) as state:
        os.pwrite(state.fileno(), b"s", 0)
        try:
            yield
        finally:
            os.pwrite(state.fileno(), b"g", 0)


def start_with_faulty_disks(make_mesh, tmp_path, mode):
    """Returns the nodes, the primary of a key on shard 0, and that key."""
    mesh = make_mesh([2, 2, 2], start=False, shard_timeout_ms=0, **MODES[mode], **OPTIONS)
    for node in mesh:
        state = tmp_path / f"disk{node.node_id}"
        state.write_text("g")
        node.environment = {"LD_PRELOAD": str(harness.TOOLS / "stalled_disk.so"), "BULKHEAD_DISK_STATE": str(state),
                            "BULKHEAD_FAULTY_DIR": str(node.directory)}
    mesh.start()
    key = mesh[0].keys_on(0, 1)[0]
    if mode == "cluster":
        await_spread(mesh)
    old = owner_of(mesh, key) if mode == "cluster" else primary_of(mesh)
    old.expect_errors(*CRASH, "WAL of shard")
    return mesh, old, key


@pytest.mark.parametrize("mode", MODES)
def test_a_reloading_primary_hands_over_and_releases_its_clients(make_mesh, tmp_path, mode):
    mesh, old, key = start_with_faulty_disks(make_mesh, tmp_path, mode)
    counter = Counter(mesh, key)
    counter.await_progress()
    with old.connect() as blocked, old.connect() as queued:
        blocked.sendall(resp("BLPOP", f"{{{key}}}list", 0))
        await_event("it blocks", lambda: "blocked_clients:1" in call(old, "INFO", "clients"))
        with stalled_syncs(old):
            counter.await_progress()
            before = old.kill("worker", 0, signal.SIGSEGV)[0]
            await_event("the worker is gone", lambda: old.pid("worker", 0) != before["pid"])
            with contextlib.suppress(ConnectionError):
                queued.sendall(resp("SET", f"{{{key}}}queued", 1))
            for client in (blocked, queued):
                with contextlib.suppress(ConnectionError):
                    assert client.recv(1) in (b"", b"-")
            counter.await_progress()
            assert "a shard is recovering from a crash" in old.log() and old.slot("worker", 0)["state"] != "up"
    old.await_successor(before)
    counter.await_progress()
    counter.runs = False
    counter.join()
    # On a loaded machine the handover can miss its deadline, and is then a failover.
    if mode == "strong" or not any("(failover" in node.log() for node in mesh):
        assert counter.numbers == sorted(set(counter.numbers))


@pytest.mark.parametrize("mode", long_or_short(MODES, ["primary", "cluster"]))
def test_blocking_commands_end_as_in_any_handover(make_mesh, tmp_path, mode):
    """Each command is blocked at the crash once, and once still in the ring. One has been cancelled."""
    mesh, old, key = start_with_faulty_disks(make_mesh, tmp_path, mode)
    stream, queue = f"{{{key}}}stream", f"{{{key}}}list"
    far = f"{{{key}}}far" if mode == "cluster" else old.keys_on(1, 1)[0]
    await_event("the node writes", lambda: try_call(old, "XGROUP", "CREATE", stream, "g", "$", "MKSTREAM") == "OK")
    commands = [("XREAD", "BLOCK", 0, "STREAMS", stream, "$"), ("XREAD", "BLOCK", 0, "STREAMS", stream, far, "$", "$"),
                ("XREADGROUP", "GROUP", "g", "c", "BLOCK", 0, "STREAMS", stream, ">"), ("BLPOP", queue, 0), ("BZPOPMIN", queue, far, 0),
                ("BLMOVE", queue, far, "LEFT", "LEFT", 0)]
    with contextlib.ExitStack() as stack:
        cancelled, *clients = [stack.enter_context(old.connect()) for _ in range(2 * len(commands) + 1)]
        cancelled.sendall(resp("CLIENT", "ID"))
        number = int(cancelled.recv(100)[1:])
        for client, words in zip([cancelled, *clients], [commands[0], *commands]):
            client.sendall(resp(*words))
        await_event("they block", lambda: f"blocked_clients:{len(commands) + 1}" in call(old, "INFO", "clients"))
        slot = old.slot("worker", 0)
        with stalled_syncs(old):
            assert call(old, "SET", key, 1) == "OK"  # if all were synced, the reload would not stall
            os.kill(slot["pid"], signal.SIGSTOP)
            await_event("the worker has stopped", lambda: harness.process_state(slot["pid"]) == "T")
            for client, words in zip(clients[len(commands):], commands):
                client.sendall(resp(*words))
            assert call(old, "CLIENT", "UNBLOCK", number) == 1
            os.kill(slot["pid"], signal.SIGSEGV)
            os.kill(slot["pid"], signal.SIGCONT)
            assert cancelled.recv(100) in (b"*-1\r\n", b"")
            assert [client.recv(6) for client in clients] == [b"-MOVED" if mode == "cluster" else b""] * len(clients)
    old.await_successor(slot)
    assert await_event("a node takes a push", lambda: any(try_call(node, "RPUSH", queue, "job") == 1 for node in mesh))
    await_event("no abandoned command has popped it", lambda: any(try_call(node, "LPOP", queue) == "job" for node in mesh))


def test_a_pipelined_pop_ends_as_in_any_handover(make_mesh, tmp_path):
    _, old, key = start_with_faulty_disks(make_mesh, tmp_path, "primary")
    slot = old.slot("worker", 0)
    with old.connect() as client, stalled_syncs(old):
        await_event("the node writes", lambda: try_call(old, "RPUSH", key, "a", "b") == 2)
        os.kill(slot["pid"], signal.SIGSTOP)
        await_event("the worker has stopped", lambda: harness.process_state(slot["pid"]) == "T")
        client.sendall(resp("BLPOP", key, 0) + resp("BRPOP", key, 0))
        await_event("both are queued", lambda: "cmd=brpop" in call(old, "CLIENT", "LIST"))
        os.kill(slot["pid"], signal.SIGSEGV)
        os.kill(slot["pid"], signal.SIGCONT)
        assert client.recv(100) == b""
    old.await_successor(slot)


def is_quarantined(node):
    return "debug|segfault" in node.ctl("quarantine", "list")


def test_peers_refuse_the_request_that_crashed_a_node(make_mesh):
    first, second, third = mesh = make_mesh([1, 2, 1], **OPTIONS)
    for node in mesh:
        node.expect_errors(*CRASH)
    assert "WORKERLOST" in call(first, "DEBUG", "SEGFAULT", 0)
    for peer in (second, third):
        await_event("the peer's proxy knows", lambda: "quarantined_requests:1" in call(peer, "INFO", "everything"))
        assert call(peer, "DEBUG", "SEGFAULT", 0).startswith("QUARANTINED this command has crashed a shard, here or on a peer")
        assert is_quarantined(peer)
    # The report is repeated on new links: a restarted peer learns it again.
    assert third.stop() == 0
    first.ctl("restart", "gossip")
    third.start()
    await_event("the restarted peer knows", lambda: is_quarantined(third))
    # One command clears it everywhere, and for good. Another operator's entry stays.
    third.ctl("quarantine", "add", "00000000000000ab", "3600")
    await_event("all have cleared it", lambda: second.ctl("quarantine", "clear") and
                all("clear-quarantine" in node.log() for node in (first, third)))
    assert not any(map(is_quarantined, mesh)) and "(operator)" in third.ctl("quarantine", "list")
    assert third.stop() == 0
    third.start()
    await_event("the node writes", lambda: try_call(first, "SET", "later", 1) == "OK")
    await_event("the write arrives", lambda: try_call(third, "GET", "later") == "1")
    assert not is_quarantined(third)


@pytest.mark.real_time("cpu")
def test_a_signal_from_outside_blames_no_request(make_mesh):
    first, second = make_mesh([1, 1], busy_reply_threshold=10, **OPTIONS)
    first.expect_errors(*CRASH)
    with connection(first.port) as link:
        link.send_command("EVAL", "while true do end", 0)
        await_event("the script runs", lambda: str(call(first, "SET", "probe", 1)).startswith("BUSY"))
        assert crash(first) == "cold"
    assert "'eval'" in first.ctl("crash", "show", "1")
    await_event("the node writes", lambda: try_call(first, "SET", "later", 1) == "OK")
    await_event("the write arrives", lambda: call(second, "GET", "later") == "1")
    assert "eval" not in second.ctl("quarantine", "list")
