"""`bulkheadctl reshard` changes the number of shards while the node serves (ADR 126)."""
import os
import re
import resource
import signal
import socket
import subprocess
import time

import pytest

import harness
import mixed_data
from certificates import Authority
from harness import await_event, long_or_short, resp
from resharding import begin_and_stop, held_before_switch, note_count, outcome, processes, reshard
from support.archives import Archive, archived, await_archived, restore, state
from support.blocking import await_blocked
from support.processes import kill_everything
from support.reshard_steps import refusal
from support.wal import LIBRARY, digest, logged
from support.wires import await_read, wire, wires

with_and_without_wal = pytest.mark.parametrize("wal", ["yes", "no"], ids=["wal", "cache"])


# ---- the data ----


@with_and_without_wal
def test_everything_is_kept(make_cluster, wal):
    cluster = make_cluster(shards=2, appendonly=wal, enable_debug_command="yes", databases=40)
    client = cluster.client()
    mixed_data.fill(cluster, 3 << 20)
    cluster.client(db=39).set("far", 1)
    client.function_load(LIBRARY)
    loaded = client.script_load("return 'loaded'")
    evaluated = client.eval("return redis.sha1hex(ARGV[1])", 0, "return redis.sha1hex(ARGV[1])")
    for count in long_or_short((8, 3, 1, 64, 63, 2), (5, 1, 2)):
        client.mset({f"{count}-{i}": i for i in range(50)})
        before, calls = digest(cluster), client.info("commandstats")["cmdstat_mset"]["calls"]
        assert f"to {count} shards in" in reshard(cluster, count)
        assert digest(cluster) == before and client.config_get("shards") == {"shards": str(count)}
        assert client.info("commandstats")["cmdstat_mset"]["calls"] == calls
        for key in (f"key{i}" for i in range(20)):
            assert client.fcall("seven", 1, key) == 7 and client.evalsha(loaded, 1, key) == "loaded"
            assert client.evalsha(evaluated, 1, key, "")
        assert not (cluster.directory / "wal.new").exists()
    cluster.await_no_leaks()
    if wal == "yes":
        kill_everything(cluster)
        cluster.start_again()
        assert digest(cluster) == before and cluster.client().fcall("seven", 0) == 7


def test_writes_during_the_copy_reach_memory_and_files(make_cluster):
    """Each new shard has two sources, and each of those reports SWAPDB and FLUSHDB."""
    cluster = make_cluster(shards=3, proxies=2, enable_debug_command="yes", **logged())
    (call,), _ = wires(cluster, 1)
    for db in range(4):
        cluster.client(db=db).mset({f"{db}-{i}": i for i in range(100)})
    with held_before_switch(cluster, 2) as command:
        for line in ("SWAPDB 0 1", "MSET a 1 b 2 c 3", "SELECT 2", "FLUSHDB", "MSET d 4 e 5 f 6", "SWAPDB 2 3", "RENAME 3-1 x",
                     "MOVE 3-2 7", "SAVE", "SETRANGE long 3000000 x"):
            assert not isinstance(call(*line.split()), Exception)
        assert call("FUNCTION", "LOAD", LIBRARY)
        before = call("DEBUG", "DIGEST")
    assert outcome(command)[0] == 0 and note_count(cluster) == 2
    assert digest(cluster) == before and call("FCALL", "seven", 0) == 7
    kill_everything(cluster)
    cluster.shards = 4  # a start that reshards reads these files in parts
    cluster.start_again()
    assert digest(cluster) == before
    reshard(cluster, 3)


def test_documents_and_filters_are_kept_and_pass_verification(make_cluster):
    def write(number):
        for i in range(6):
            for line in (f"JSON.ARRAPPEND j{i} $ {number}", f"BF.ADD b{i} {number}", f"CF.ADD c{i} {number}",
                         f"CMS.INCRBY s{i} {number} 3", f"TOPK.ADD t{i} {number}"):
                assert not isinstance(call(*line.split()), Exception)

    cluster = make_cluster(shards=3, proxies=2, enable_debug_command="yes", worker_crash="verify", **logged())
    cluster.expect_errors("SIGSEGV")
    (call,), _ = wires(cluster, 1)
    for key in range(6):
        assert call("JSON.SET", f"j{key}", "$", str([[n, [n]] for n in range(8000)])) == "OK"
        for create in ("BF.RESERVE b{} 0.001 200000", "CF.RESERVE c{} 200000", "CMS.INITBYDIM s{} 20000 4", "TOPK.RESERVE t{} 5 9000 4 0.9"):
            assert call(*create.format(key).split()) == "OK"
    write(1)
    with held_before_switch(cluster, 2) as command:
        write(2)
        before = call("DEBUG", "DIGEST")
    assert outcome(command)[0] == 0 and note_count(cluster) == 2
    assert cluster.await_successor(cluster.kill("worker", 1, signal.SIGSEGV)[0])["start"] == "verify"
    assert digest(cluster) == before
    kill_everything(cluster)
    cluster.start_again()
    assert digest(cluster) == before
    reshard(cluster, 3)


# ---- clients ----


@pytest.mark.real_time("ptrace")
def test_the_new_workers_are_loaded_before_the_pause(make_cluster):
    cluster = make_cluster(shards=2)
    command = begin_and_stop(cluster, 3, "begin_pause")
    loaded = processes(cluster, "worker: shard")
    cluster.process.send_signal(signal.SIGCONT)
    assert outcome(command)[0] == 0 and note_count(cluster) == 3
    assert all(cluster.pid("worker", shard) in loaded for shard in range(3))
    reshard(cluster, 2)


@pytest.mark.real_time("ptrace")
def test_a_blocked_client_stays_ahead_of_many(make_cluster):
    """Its proxy is the last to register its clients with the new shard."""
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    cluster = make_cluster(shards=2, proxies=2)
    (admin,), (first,) = wires(cluster, 1)
    first.send("BLPOP", "jobs", 0)
    await_blocked(admin, 1)
    others = [cluster.connect() for _ in range(2400)]
    for sock in others:
        sock.sendall(resp("BLPOP", "jobs", 0))
    await_blocked(admin, len(others) + 1)
    late = cluster.pid("proxy", 1)
    command = begin_and_stop(cluster, 1, "begin_restore")
    os.kill(late, signal.SIGSTOP)
    cluster.process.send_signal(signal.SIGCONT)
    time.sleep(0.3)
    os.kill(late, signal.SIGCONT)
    assert outcome(command)[0] == 0 and note_count(cluster) == 1
    assert admin("RPUSH", "jobs", "job") == 1 and first.read() == [b"jobs", b"job"]
    for sock in others:
        sock.close()
    reshard(cluster, 2)


def test_blocked_clients_keep_their_order(make_cluster):
    cluster = make_cluster(shards=2, proxies=2)
    admin, reader, timed = wire(cluster), wire(cluster), wire(cluster)
    waiters = [connection for pair in zip(*wires(cluster, 4)) for connection in pair]
    for number, connection in enumerate(waiters):
        connection.sock.sendall(resp("BLPOP", *["a", "b", "jobs"][number // 4 * 2:], 0) + resp("ECHO", number))
        await_blocked(admin, number + 1)
    admin("XADD", "stream", "1-1", "f", "old")
    reader.send("XREAD", "BLOCK", 0, "STREAMS", "stream", "$")
    await_blocked(admin, len(waiters) + 1)
    timed.send("BLPOP", "never", 0.3)
    for number, connection in enumerate(waiters):
        if number % 3 == 0:
            reshard(cluster, (5, 1, 2)[number // 3])
        admin("RPUSH", "jobs", number)
        assert (connection.read(), connection.read()) == ([b"jobs", b"%d" % number], b"%d" % number)
    admin("XADD", "stream", "2-1", "f", "new")
    assert reader.read() == [[b"stream", [[b"2-1", [b"f", b"new"]]]]] and not timed.read()


def test_subscriptions_and_tracking(make_cluster):
    cluster = make_cluster(shards=2, proxies=2, notify_keyspace_events="E$")
    (admin, cache), (subscriber, events) = wires(cluster, 2, protocol=3)
    channels = [b"c%d" % i for i in range(12)]
    for channel in channels:
        subscriber("SUBSCRIBE", channel)
    subscriber("PSUBSCRIBE", "p*")
    events("SUBSCRIBE", "__keyevent@0__:set")
    cache("CLIENT", "TRACKING", "on")
    for count in 5, 2:
        cache("GET", "c0")
        reshard(cluster, count)
        assert list(cache.read()) == [b"invalidate", None]
        for name in channels:
            assert admin("PUBLISH", name, "m") == 1 and list(subscriber.read()) == [b"message", name, b"m"]
            assert admin("PUBLISH", b"p" + name, "m") == 1 and subscriber.read()[2] == b"p" + name
            assert admin("SET", name, 1) == "OK" and events.read()[2] == name


@pytest.mark.real_time("network")
def test_unfinished_commands_and_replies(make_cluster, tmp_path):
    ca = Authority(tmp_path)
    cluster = make_cluster(shards=5, tls_port=harness.free_port(), tls_auth_clients="no", **ca.settings(None))
    plain = socket.create_connection(("127.0.0.1", cluster.settings["tls_port"]))
    client, keys, large = cluster.client(), [f"k{i}" for i in range(300)], os.urandom(12 << 20)
    watcher, sender, slow_reader = wire(cluster), wire(cluster), wire(cluster)
    client.mset(dict.fromkeys(keys, 0) | {"large": large})
    client.sadd("set", *keys)
    with ca.context().wrap_socket(plain, server_hostname="127.0.0.1") as sock:
        queued = wire(cluster, sock=sock)
        assert queued("MULTI") == "OK" and all(queued("INCR", key) == "QUEUED" for key in keys[:20])
        assert watcher("WATCH", *keys[:20]) == "OK" and watcher("MULTI") == "OK" and watcher("SET", "k0", "lost") == "QUEUED"
        request = resp("SET", "half", large[:200000])
        sender.sock.sendall(request[:100000])
        slow_reader.send("GET", "large")
        await_read(sender)
        slow_reader.sock.recv(1, socket.MSG_PEEK)
        scans = [(scan, *scan(0)) for scan in (lambda at: client.scan(at, "k*", 100), lambda at: client.sscan("set", at, count=100))]
        reshard(cluster, 2)
        assert queued("EXEC") == [1] * 20
    assert not watcher("EXEC") and client.get("k0") == "1"
    sender.sock.sendall(request[100000:])
    assert sender.read() == "OK" and sender("GET", "half") == large[:200000] and slow_reader.read() == large
    for scan, cursor, found in scans:
        while cursor != 0:
            cursor, more = scan(cursor)
            found += more
        assert set(found) == set(keys)
    reshard(cluster, 5)


@pytest.mark.real_time("races")
def test_clients_get_no_error(make_cluster):
    cluster = make_cluster(shards=2, proxies=2, **logged())
    load = cluster.load(clients=10).await_running()
    for count in long_or_short(10, 1) * (5, 3, 2):
        reshard(cluster, count)
        load.await_progress(shards=[0, 1])
    load.stop_clean()


# ---- the command ----


def test_dry_run_and_usage(make_cluster):
    cluster = make_cluster(shards=2, **logged())
    cluster.client().mset({"a": 1, "b": 2, "c": 3})
    pids, files = cluster.pids(), set(cluster.directory.iterdir())
    assert "from 2 to 4 shards copies 3 keys" in cluster.ctl("reshard", "4", "--dry-run")
    assert "has 2 shards already" in cluster.ctl("reshard", "2")
    for words in ([], [0], [65], [-1], ["x"], [3, 4], ["--dry-run"], [3, "--cancel"]):
        assert "usage" in refusal(cluster, *words)
    assert "no reshard is running" in refusal(cluster, "--cancel")
    assert (cluster.pids(), set(cluster.directory.iterdir())) == (pids, files)


def test_it_can_be_cancelled_and_runs_alone(make_cluster):
    cluster = make_cluster(shards=2, **logged())
    pids = cluster.pids()
    with held_before_switch(cluster, 4) as command:
        assert "reshard from 2 to 4 shards: 100 % copied, waiting for proxy 0" in cluster.ctl("status", check=False).stdout
        assert "another reshard is running" in cluster.ctl("reshard", "3", check=False).stderr
        assert "a reshard is running" in cluster.ctl("upgrade", check=False).stderr
        assert "keeps 2 shards" in cluster.ctl("reshard", "--cancel")
    code, output = outcome(command)
    assert code == 1 and "it was cancelled" in output and cluster.pids() == pids
    assert not (cluster.directory / "wal.new").exists() and not (cluster.directory / "bulkhead.shards").exists()


def test_a_shard_that_is_down_is_refused(make_cluster):
    cluster = make_cluster(shards=2)
    slot, _ = cluster.kill("worker", 1, signal.SIGSTOP)
    await_event("it counts as frozen", lambda: cluster.slot("worker", 1)["state"] == "frozen")
    assert "shard 1 is down" in refusal(cluster, 3)
    cluster.kill_slot(slot, signal.SIGCONT)


def test_the_copy_takes_no_memory_from_clients(make_cluster):
    cluster = make_cluster(shards=2, proxies=2, node_memory="128mb", maxmemory=0)
    (call,), _ = wires(cluster, 1)
    assert "not enough memory" in refusal(cluster, 64, "--dry-run")
    with held_before_switch(cluster, 3) as command:
        assert all(call("SETRANGE", key, 500000, "x") == 500001 for key in range(130))
        code, output = outcome(command)
    assert code == 1 and "keeps 2 shards: not enough memory" in output
    assert "nothing was changed: not enough memory" in refusal(cluster, 3)


@pytest.mark.real_time("kernel")
def test_too_little_disk_space_is_refused(make_cluster, tmp_path):
    place = tmp_path / "node0"
    place.mkdir()
    if subprocess.run(["mount", "-t", "tmpfs", "-o", "size=16m", "tmpfs", place], check=False).returncode != 0:
        pytest.skip("mounting is not allowed here")
    try:
        cluster = make_cluster(shards=2, **logged("always"))
        cluster.client().set("large", bytes(9 << 20))
        assert "not enough disk space" in refusal(cluster, 3)
        assert cluster.stop() == 0
    finally:
        subprocess.run(["umount", "--lazy", place], check=True)


# ---- afterwards ----


@with_and_without_wal
def test_the_count_outlasts_the_configuration(make_cluster, wal):
    def restart(configured):
        assert cluster.stop() == 0
        cluster.shards = configured
        cluster.start_again()
        return note_count(cluster)

    cluster = make_cluster(shards=2, config=f"appendonly = {wal}\n")
    cluster.client().set("key", "value")
    assert "the configuration has shards = 2" in reshard(cluster, 3)
    cluster.ctl("reload")
    assert "kept in memory" in cluster.ctl("upgrade")
    assert note_count(cluster) == 3 and cluster.client().get("key") == "value"
    assert [restart(configured) for configured in (2, "auto", 3, 2)] == [3, 3, 3, 2]
    assert cluster.log().count("the configuration has shards = 2, but the node keeps the 3 shards") == 2
    reshard(cluster, 4)
    assert restart(2) == 4 and "bulkhead.shards to reshard at the next start" in cluster.log()
    assert cluster.stop() == 0
    (cluster.directory / "bulkhead.shards").unlink()
    cluster.shards = 2
    cluster.start_again()
    assert note_count(cluster) == 2 and (wal == "no" or cluster.client().get("key") == "value")


def test_the_memory_peak_is_kept(make_cluster):
    cluster, size = make_cluster(shards=2), 16 << 20
    client = cluster.client()
    client.setrange("large", size, "x")
    await_event("the peak is noted", lambda: client.info("memory")["used_memory_peak"] > size)
    client.delete("large")
    peak = client.info("memory")["used_memory_peak"]
    for count in (3, 2):
        reshard(cluster, count)
        assert size < client.info("memory")["used_memory_peak"] < peak + size / 2


def test_the_archive_restores_both_sides(request, make_cluster, tmp_path):
    place, archive = tmp_path / "archive", Archive(request, make_cluster, tmp_path)
    place.mkdir()
    cluster = make_cluster(shards=2, **archived(place))
    cluster.client().mset({f"k{i}": "early" for i in range(20)})
    early = int(time.time()) + 1
    await_event("that second is over", lambda: time.time() > early + 1)
    cluster.client().set("k0", "last")
    reshard(cluster, 3)
    cluster.client().set("k1", "after")
    await_archived(cluster)
    for options, shards, expected in ((["--to-time", str(early)], 2, ["early", "early"]), (["--history", "1"], 2, ["last", "early"]),
                                      ([], 3, ["last", "after"])):
        assert archive.start_from(place, *options, shards=shards).client().mget("k0", "k1") == expected
    begun_ms = int(re.search(r"history 3 (\d+)", (place / "manifest").read_text())[1])
    assert archive.start_from(place, "--to-time", str(begun_ms), shards=3).client().get("k0") == "last"
    for time_ms in range(begun_ms - 1000, min(begun_ms + 1000, state(cluster)["reached_ms"]), 100):
        assert "missing" not in restore(place, tmp_path / f"at{time_ms}", "--to-time", str(time_ms))
    assert "2 shards" in restore(place, tmp_path / "before", "--to-time", str(begun_ms - 1))
    assert cluster.ctl("health").startswith("ok") and cluster.stop() == 0
