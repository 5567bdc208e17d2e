"""REPLICAOF: the server follows a Redis, read-only, until it is cut over."""
import os
import signal
import subprocess
from pathlib import Path

import pytest

from servers import await_event, harness, keys_on
from support.imports import fake_source, key, rdb_file

READONLY = "READONLY You can't write against a read only replica."


@pytest.fixture
def master(start):
    server = start("redis", repl_diskless_sync_delay=0, enable_debug_command="yes")
    server.wire()("SET", "theirs", 1)
    return server


def link(replica):
    return replica.client().info("replication")


def await_up(replica):
    client = replica.client()
    await_event("the link is up", lambda: client.info("replication").get("master_link_status") == "up", every=0.02)


def follow(replica, master):
    assert replica.wire()("REPLICAOF", "127.0.0.1", master.port) == "OK"
    await_up(replica)


def await_key(wire, name, value):
    await_event(f"{name} has arrived", lambda: wire.any("GET", name) == value)


def test_follow_and_cut_over(start, master):
    replica = start("four_shards")
    wires, source = replica.wires_by_proxy(), master.wire()
    wire, waiting, queuing = replica.wire(), replica.wire(), replica.wire()
    queuing.pipeline([["MULTI"], ["SET", "late", 1]])
    wire("SET", "ours", 1)
    waiting.send("BLPOP", "queue", 0)
    await_event("it blocks", lambda: replica.client().info("clients")["blocked_clients"] == 1)
    follow(replica, master)
    assert str(waiting.read()).startswith("UNBLOCKED")
    assert queuing.error("EXEC") == f"EXECABORT Transaction discarded because of: {READONLY}"
    assert wire("KEYS", "*") == [b"theirs"]
    assert wire("SLAVEOF", "127.0.0.1", master.port) == "OK Already connected to specified master"

    source("RPUSH", "queue", "job")
    assert source("WAIT", 1, 60000) == 1 and wire("LLEN", "queue") == 1
    offset = master.client().info("replication")["master_repl_offset"]
    await_event("the offset is reported", lambda: link(replica)["slave_repl_offset"] >= offset)
    assert wire("ROLE")[:4] == [b"slave", b"127.0.0.1", master.port, b"connected"]
    assert (link(replica)["role"], link(replica)["master_port"]) == ("slave", master.port)
    assert b"replica" in wire("HELLO") and "replica of 127.0.0.1" in replica.ctl("status")

    for one in sum(wires, []):
        assert one.error("SET", "k", 1) == READONLY
    assert wire.error("FLUSHALL") == READONLY
    for script in ("return redis.call('set', 'k', 1)", "return redis.call('mset', 'a', 1, 'b', 2, 'c', 3)"):
        assert wire.error("EVAL", script, 0).startswith(READONLY)
        assert str(wire.pipeline([["MULTI"], ["EVAL", script, 0], ["EXEC"]])[2][0]).startswith(READONLY)
    assert wire("EVAL", "return redis.call('get', 'theirs')", 0) == b"1"
    assert wire.pipeline([["MULTI"], ["GET", "theirs"], ["LLEN", "queue"], ["EXEC"]])[3] == [b"1", 1]
    wire("CONFIG", "SET", "replica-read-only", "no")
    assert wire("SET", "local", 1) == "OK"
    read_only, script = ["CONFIG", "SET", "replica-read-only", "yes"], ["EVAL", "return redis.call('set', 'k', 1)", 0]
    got = wire.pipeline([["WATCH", "k"], ["MULTI"], script, read_only, script, ["EVAL", "return 1", 0], ["EXEC"]])[-1]
    assert got[:2] == ["OK", "OK"] and str(got[2]).startswith(READONLY) and got[3] == 1
    assert wire.pipeline([["WATCH", "k"], ["MULTI"], [*read_only[:3], "no"], script, ["EXEC"]])[4] == ["OK", "OK"]
    wire("DEL", "k")
    wire(*read_only)

    # Whatever the master has acknowledged is there, even if the follower is behind.
    os.kill(replica.status()["replica"]["pid"], signal.SIGSTOP)
    source.pipeline([["INCR", "n"]] * 5000)
    os.kill(replica.status()["replica"]["pid"], signal.SIGCONT)
    assert wire("REPLICAOF", "no", "ONE") == "OK"
    assert wire("INCR", "n") == 5001 or "without catching up" in replica.log()  # the machine stalled for seconds
    assert wire("ROLE")[::2] == [b"master", []] and "replica" not in replica.status()
    await_event("expiry is back", lambda: not replica.status()["import_mode"])


def test_expired_keys_are_hidden_but_kept(start, master):
    """The master may have extended the TTL in a command that is still on its way."""
    replica = start("four_shards")
    wire, source = replica.wire(), master.wire()
    keys = [keys_on(shard, 4, 1)[0] for shard in range(4)]
    follow(replica, master)
    source("DEBUG", "SET-ACTIVE-EXPIRE", 0)
    source.pipeline([["MULTI"], *(["SET", name, 1, "PX", 50] for name in keys), ["EXEC"], ["WAIT", 1, 60000]])
    await_event("they are hidden", lambda: wire("EXISTS", *keys) == 0)
    assert wire("GET", keys[0]) is None and wire("TTL", keys[0]) == -2
    script = "local n = 0 for _, k in ipairs(KEYS) do n = n + redis.call('strlen', k) end return n"
    assert wire("EVAL", script, 4, *keys) == 0
    assert wire("DBSIZE") == 5
    source("MGET", *keys)
    await_event("the master deletes them", lambda: wire("DBSIZE") == 1)


def test_mistakes_lose_no_data(start, master):
    def fails_with(text, *address):
        assert wire("REPLICAOF", *address) == "OK"
        await_event(text, lambda: text in replica.status()["replica"]["failure"], every=0.02)
        assert wire("KEYS", "*") == [b"precious"] and link(replica)["master_link_status"] == "down"

    replica = start("one_shard")
    wire, password = replica.wire(), "hunter2 @:/%41"
    wire("SET", "precious", 1)
    master.wire()("ACL", "SETUSER", "copier", "on", f">{password}", "+psync", "+replconf", "+ping", "+info")
    assert wire.error("REPLICAOF", "127.0.0.1", "port") == "ERR Invalid master port"
    assert "use REPLICAOF" in wire.error("CONFIG", "SET", "slaveof", f"127.0.0.1 {master.port}")
    assert "expected a host" in wire.error("REPLICAOF", "a/b", 1)
    fails_with("Connection refused", "127.0.0.1", harness.free_port())
    assert wire("REPLICAOF", "127.0.0.1", replica.port) == "OK"
    await_event("it refuses itself", lambda: "no link to its own master" in replica.log(), every=0.02)
    with fake_source(rdb_file(key(b"a"))[:-1] + b"?") as url:
        fails_with("checksum", "127.0.0.1", url.rpartition(":")[2])
    wire("CONFIG", "SET", "masteruser", "copier", "masterauth", "hunter2")
    fails_with("WRONGPASS", "127.0.0.1", master.port)
    assert wire("REPLICAOF", "NO", "ONE") == "OK" and wire("INCR", "precious") == 2
    fails_with("WRONGPASS", "127.0.0.1", master.port)
    wire("CONFIG", "SET", "masterauth", password)
    await_up(replica)
    assert wire("KEYS", "*") == [b"theirs"]
    assert "hunter2" not in replica.log() + replica.ctl("status")
    assert Path(f"/proc/{replica.status()['replica']['pid']}/cmdline").read_bytes().endswith(b"import\0--replica\0")


@pytest.mark.parametrize("follows_first", [False, True])
def test_it_does_not_follow_its_own_replica(start, master, follows_first):
    node = start("one_shard")
    wire = node.wire()
    wire("SET", "theirs", 1)
    if follows_first:
        follow(node, master)
    master.wire()("REPLICAOF", "127.0.0.1", node.port)
    await_up(master)
    wire("REPLICAOF", "127.0.0.1", master.port)
    await_event("it is refused", lambda: "or its replica" in node.status()["replica"]["failure"], every=0.02)
    assert wire("KEYS", "*") == [b"theirs"]


def test_it_survives_failures(start, master):
    replica = start("one_shard")
    source = master.wire()
    follow(replica, master)
    source("CLIENT", "KILL", "TYPE", "replica")
    source("SET", "resumed", 1)
    await_key(replica.wire(), "resumed", b"1")
    assert master.client().info("stats")["sync_full"] == 1
    replica.ctl("restart", "proxy", "0")
    source("SET", "restarted", 1)
    await_key(replica.wire(), "restarted", b"1")
    await_up(replica)
    assert "full sync" in replica.ctl("upgrade")
    source("SET", "upgraded", 1)
    await_key(replica.wire(), "upgraded", b"1")
    await_up(replica)
    replica.expect_errors("SIGABRT", "worker 0", "shard 0")
    before, _ = replica.kill("worker", 0, signal.SIGABRT)  # without a WAL, the shard starts empty
    replica.await_successor(before)
    await_key(replica.wire(), "theirs", b"1")
    await_up(replica)
    master.stop()
    await_event("the link is down", lambda: link(replica)["master_link_status"] == "down")
    wire = replica.wire()
    assert wire("REPLICAOF", "NO", "ONE") == "OK" and wire("INCR", "theirs") == 2
    assert "without catching up" in replica.log()


def test_a_cutover_outlasts_the_configuration(start, master):
    """Neither a reload nor a restart lets the old master erase newer writes."""
    replica = start("one_shard", config=f"appendonly yes\nslaveof 127.0.0.1 {master.port}\n")
    await_up(replica)
    assert replica.wire().pipeline([["REPLICAOF", "NO", "ONE"], ["SET", "newer", 1]]) == ["OK", "OK"]
    replica.ctl("reload")
    for _ in range(2):
        assert replica.wire()("ROLE")[0] == b"master" and replica.stop() == 0
        replica.start_again()
    assert replica.wire()("INCR", "newer") == 2 and "is ignored" in replica.log()
    follow(replica, master)
    assert replica.stop() == 0
    replica.start_again()
    assert replica.wire()("ROLE")[0] == b"slave"


@pytest.mark.parametrize("is_configured", [True, False])
def test_half_a_dataset_is_not_served(start, master, tmp_path, is_configured):
    replica = start("one_shard", config="[server]\nappendonly = yes\n" + is_configured * f"replicaof = 127.0.0.1 {master.port}\n")
    wire, queuing = replica.wire(), replica.wire()
    wire("REPLICAOF", "127.0.0.1", master.port)
    await_up(replica)
    queuing.pipeline([["MULTI"], ["GET", "theirs"]])
    wire("CLIENT", "PAUSE", 600000, "WRITE")  # the next full sync stops at its flush
    os.kill(replica.status()["replica"]["pid"], signal.SIGKILL)
    await_event("it loads", lambda: str(wire.any("GET", "theirs")).startswith("LOADING"))
    assert "is being loaded" in wire.error("REPLICAOF", "NO", "ONE")
    assert "LOADING" in queuing.error("EXEC") and link(replica)["slave_priority"] == 0
    master.stop()
    assert replica.stop() == 0
    export = [harness.BIN / "bulkheadctl", "--dir", replica.directory, "export", tmp_path / "half.rdb"]
    refusal = subprocess.run(export, capture_output=True, text=True, check=False)
    assert refusal.returncode == 65
    mark = replica.directory / refusal.stderr.split("to export the incomplete data, remove ")[1].strip()
    mark.rename(tmp_path / "mark")
    subprocess.run(export, check=True)
    (tmp_path / "mark").rename(mark)
    replica.start_again()
    wire = replica.wire()
    assert wire.error("GET", "theirs").startswith("LOADING")
    assert wire("REPLICAOF", "NO", "ONE") == "OK" and wire("SET", "k", 1) == "OK"
    assert "incomplete data" in replica.log()


def await_saved(replica):
    await_event("the full sync is saved", lambda: replica.info("persistence")["rdb_saves"] == "1")


def test_a_replica_starts_with_its_last_full_sync(start, master):
    replica = start("one_shard", save="3600 1", replicaof=f"127.0.0.1 {master.port}")
    await_saved(replica)
    master.stop()
    replica.wire().send("SHUTDOWN", "NOSAVE")
    assert replica.process.wait(60) == 0
    replica.start_again()
    await_key(replica.wire(), "theirs", b"1")
    assert link(replica)["slave_priority"] == 100


def test_sentinel_promotes_no_replica_that_has_lost_its_data(start, master):
    """It would erase the data that the master has saved."""
    replica = start("four_shards", replicaof=f"127.0.0.1 {master.port}")
    await_up(replica)
    master.stop()
    await_event("the link is down", lambda: link(replica)["master_link_status"] == "down")
    assert link(replica)["slave_priority"] == 100
    replica.expect_errors("SIGABRT", "worker 0", "shard 0")
    before, _ = replica.kill("worker", 0, signal.SIGABRT)
    replica.await_successor(before)
    await_event("it has a part", lambda: str(replica.wire().any("GET", "theirs")).startswith("LOADING"))
    assert link(replica)["slave_priority"] == 0
    assert replica.stop() == 0
    (replica.directory / "bulkhead.replica").unlink()
    replica.start_again()
    assert replica.wire()("DBSIZE") == 0 and link(replica)["slave_priority"] == 0


def test_half_a_dataset_is_not_saved(start, master):
    replica = start("one_shard", save="3600 1")
    follow(replica, master)
    wire, dump = replica.wire(), replica.directory / "dump.rdb"
    await_saved(replica)
    saved = dump.stat().st_ino
    wire("CLIENT", "PAUSE", 600000, "WRITE")
    os.kill(replica.status()["replica"]["pid"], signal.SIGKILL)
    await_event("it loads", lambda: str(wire.any("GET", "theirs")).startswith("LOADING"))
    wire("CONFIG", "SET", "save", "1 0")
    await_event("a save is due", lambda: replica.info("persistence")["rdb_bgsave_in_progress"] == "1")
    assert replica.stop() == 0
    assert dump.stat().st_ino == saved and replica.log().count(f"saved {dump}") == 1


def test_half_a_dataset_is_not_passed_on(start, master):
    middle, last = start("one_shard"), start("redis")
    follow(middle, master)
    follow(last, middle)
    offset = link(last)["slave_repl_offset"]
    os.kill(middle.status()["replica"]["pid"], signal.SIGKILL)
    master.wire()("SET", "later", 1)
    await_key(last.wire(), "later", b"1")
    assert "cmdstat_flushall" not in last.info("commandstats") and middle.info("stats")["sync_full"] == "2"
    assert link(last)["slave_repl_offset"] > offset


def test_a_full_sync_is_durable_before_it_is_served(start, master):
    replica = start("one_shard", appendonly="yes", appendfsync="no")
    follow(replica, master)
    assert replica.wire()("WAITAOF", 0, 0, 0) == [1, 0]


def test_what_sentinel_sees(start, master):
    replica = start("one_shard", replica_announce_ip="far.example", replica_announce_port=7, replica_priority=5, replica_announced="no")
    follow(replica, master)
    assert master.info("replication")["slave0"].startswith("ip=far.example,port=7,") and "is ignored" not in replica.log()
    assert (link(replica)["slave_priority"], link(replica)["replica_announced"]) == (5, 0)
    wire, source = replica.wire(), master.wire()
    wire("CLIENT", "KILL", "TYPE", "normal")
    assert b" flags=M" in wire("CLIENT", "LIST", "TYPE", "master")
    for _ in range(3):  # faster than the follower reports
        source("INCR", "n")
        offset = int(master.info("replication", source)["master_repl_offset"])
        assert source("WAIT", 1, 0) == 1
    master.stop()
    await_event("the link is down", lambda: link(replica)["master_link_status"] == "down")
    replica.ctl("upgrade")
    assert link(replica)["slave_repl_offset"] >= offset


def test_it_holds_what_the_master_holds_or_says_so(start, master):
    replica, source = start("one_shard", maxmemory=1, databases=2), master.wire()
    follow(replica, master)
    assert int(link(replica)["slave_priority"]) == 100
    source.pipeline([["SET", "more", 1], ["SELECT", 2], ["SET", "high", 1]])
    await_event("health says so", lambda: "replica_incomplete" in str(replica.status()["conditions"]), every=0.05)
    await_key(replica.wire(), "more", b"1")
    assert int(link(replica)["slave_priority"]) == 0, "Sentinel could promote it"
    replica.wire()("REPLICAOF", "127.0.0.1", harness.free_port())
    await_event("the link is down", lambda: link(replica)["master_link_status"] == "down")
    assert int(link(replica)["slave_priority"]) == 0, "it still has the incomplete data"
    source("FLUSHALL")
    follow(replica, master)
    assert int(link(replica)["slave_priority"]) == 100


@pytest.mark.parametrize("threshold_ms", [1, 500])
def test_the_masters_writes_wait_for_a_slow_script(start, master, threshold_ms):
    """The first writes arrive after the shards have become busy, or are in their rings by then."""
    replica, source = start("four_shards", busy_reply_threshold=threshold_ms), master.wire()
    follow(replica, master)
    owner, reader = replica.wire(), replica.wire()
    names = [f"key{i}" for i in range(16)]

    def write():
        source.pipeline([*(["INCR", name] for name in names), ["MSET", *(x for name in names for x in (name + "m", 1))],
                         ["MULTI"], *(["INCR", name] for name in names), ["EXEC"]])
        return int(source("GET", names[0]))

    owner.send("EVAL_RO", "while true do end", len(names), *names)
    write()
    # A GET would not do, because a proxy can answer it without the shard.
    await_event("clients get BUSY", lambda: str(reader.any("EVAL_RO", "return 1", 1, names[0])).startswith("BUSY"))
    total = write()
    assert source("WAIT", 1, 1500) == 0
    assert reader("SCRIPT", "KILL") == "OK"
    assert source("WAIT", 1, 60000) == 1
    assert reader("MGET", *names) == [b"%d" % total] * len(names) and reader("DBSIZE") == source("DBSIZE")
    assert int(link(replica)["slave_priority"]) == 100
    assert master.client().info("stats")["sync_full"] == 1


def test_a_member_of_a_cluster_refuses(start, master, tmp_path):
    member = {"node_id": 1, "cluster_secret": "a secret of the tests", "peer_port": harness.free_port()}
    wire = start("one_shard", appendonly="yes", **member).wire()
    assert "member of a cluster" in wire.error("REPLICAOF", "127.0.0.1", master.port)
    assert wire("REPLICAOF", "NO", "ONE") == "OK" and wire("SET", "k", 1) == "OK"
    check = subprocess.run([harness.BIN / "bulkheadd", "--check", "--dir", tmp_path, "--set", "node-id=1", "--set",
                            f"replicaof=127.0.0.1 {master.port}"], capture_output=True, text=True, timeout=60, check=False)
    assert check.returncode == 78 and "member of a cluster" in check.stderr
