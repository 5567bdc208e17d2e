"""SAVE, BGSAVE, BGREWRITEAOF, LASTSAVE and what INFO says of them, with and without a WAL."""
import subprocess
import time

import pytest

from servers import KINDS, NODES, await_event, harness


@pytest.fixture(params=KINDS)
def logged(request, start):
    return start(request.param, appendonly="yes")


def await_rest(server):
    """No snapshot is being made, nor the log rewritten."""
    def is_at_rest():
        state = server.info("persistence")
        return {state[name] for name in ("rdb_bgsave_in_progress", "aof_rewrite_in_progress",
                                         "aof_rewrite_scheduled")} == {"0"}
    await_event("the server is at rest", is_at_rest)


def test_replies(logged):
    wire = logged.wire()
    assert wire("SAVE") == "OK"
    assert wire("BGSAVE") == "Background saving started"
    await_rest(logged)
    assert wire("BGSAVE", "schedule") == "Background saving started"
    await_rest(logged)
    assert wire("BGREWRITEAOF") == "Background append only file rewriting started"
    await_rest(logged)
    assert wire.error("BGSAVE", "x") == wire.error("BGSAVE", "SCHEDULE", "x") == "ERR syntax error"
    for name in ("save", "lastsave", "bgrewriteaof"):
        assert wire.error(name, "x") == f"ERR wrong number of arguments for '{name}' command"


def test_in_transactions_and_scripts(logged):
    wire = logged.wire()
    wire("MULTI")
    assert wire.error("SAVE") == "ERR Command not allowed inside a transaction"
    wire("DISCARD")
    wire("MULTI")
    assert wire("SET", "k", 1) == wire("BGSAVE") == wire("LASTSAVE") == "QUEUED"
    assert wire("EXEC")[:2] == ["OK", "Background saving scheduled"]
    await_rest(logged)
    assert "not allowed from script" in wire.error("EVAL", "return redis.call('bgsave')", 0)


def seconds(time_reply):
    return int(time_reply[0]) + int(time_reply[1]) / 1e6


def test_figures(logged):
    wire = logged.wire()
    before = wire("LASTSAVE")
    assert abs(before - time.time()) < 600
    for i in range(10):
        wire("SET", f"k{i}", i)
    assert int(logged.info("persistence")["rdb_changes_since_last_save"]) >= 10
    # Redis takes the time from a clock that is some milliseconds behind.
    await_event("the clock's next second", lambda: seconds(wire("TIME")) > before + 1.1)
    assert wire("SAVE") == "OK"
    assert wire("LASTSAVE") > before
    state = logged.info("persistence")
    assert int(state["rdb_last_save_time"]) == wire("LASTSAVE")
    assert state["rdb_saves"] == "1" and state["rdb_changes_since_last_save"] == "0"
    assert state["rdb_last_bgsave_status"] == state["aof_last_bgrewrite_status"] == "ok"


def test_debug_reload(logged):
    """The data is read from the files again; clients go on, and a set that has become small is packed again."""
    wire, subscriber = logged.wire(), logged.wire()
    subscriber("SUBSCRIBE", "c")
    wire("SADD", "s", *range(10000))
    wire("SREM", "s", *range(10, 10000))
    wire("RPUSH", "l", *range(1000))
    wire("HSET", "h", "f", "v" * 100000)
    wire("SET", "with ttl", 1, "EX", 1000)
    assert wire("OBJECT", "ENCODING", "s") == b"hashtable"
    before = wire("DEBUG", "DIGEST")
    assert wire("DEBUG", "RELOAD") == "OK"
    assert wire("OBJECT", "ENCODING", "s") == b"intset"
    assert wire("DEBUG", "DIGEST") == before and 900 < wire("TTL", "with ttl") <= 1000
    wire("SET", "after", 1)
    before = wire("DEBUG", "DIGEST")
    assert wire("DEBUG", "LOADAOF") == "OK"
    assert wire("DEBUG", "DIGEST") == before
    wire("MULTI")
    wire("DEBUG", "RELOAD")
    wire("INCR", "after")
    assert wire("EXEC") == ["OK", 2]
    # A worker that begins anew is told of subscriptions by the proxies, each in its time.
    await_event("a message is heard", lambda: wire("PUBLISH", "c", "m") == 1)
    assert subscriber.read() == [b"message", b"c", b"m"]


def test_save_points(logged):
    wire = logged.wire()
    assert wire("CONFIG", "SET", "save", "1 5") == "OK"
    assert wire("CONFIG", "GET", "save") == [b"save", b"1 5"]
    for i in range(5):
        wire("SET", f"k{i}", i)
    await_event("a snapshot is made", lambda: int(logged.info("persistence")["rdb_saves"]) > 0)


@pytest.mark.parametrize("kind", NODES)
def test_only_one_at_a_time(start, kind):
    server = start(kind, appendonly="yes", checkpoint_rate="1kb")  # hours
    wire = server.wire()
    for i in range(100):
        wire("SET", f"k{i}", "v" * 20000)
    assert wire("BGSAVE") == "Background saving started"
    assert wire.error("BGSAVE") == "ERR Background save already in progress"
    assert wire("BGSAVE", "SCHEDULE") == "Background saving scheduled"
    assert wire("BGREWRITEAOF") == "Background append only file rewriting scheduled"
    assert int(server.info("persistence")["rdb_saves"]) == 0
    assert wire("CONFIG", "SET", "checkpoint-rate", 0) == "OK"
    assert wire("SAVE") == "OK"
    assert int(server.info("persistence")["rdb_saves"]) >= 1


def test_without_a_log(node):
    wire = node.wire()
    for line in ("DEBUG RELOAD", "DEBUG LOADAOF"):
        assert wire.error(*line.split()) == "ERR reloading from disk requires appendonly yes"
    assert abs(wire("LASTSAVE") - time.time()) < 86400


@pytest.mark.parametrize("kind", NODES)
def test_bulkheadctl_checkpoint(start, kind):
    for appendonly in "yes", "no":
        server = start(kind, appendonly=appendonly)
        done = subprocess.run([str(harness.BIN / "bulkheadctl"), "--dir", str(server.directory), "checkpoint"],
                              capture_output=True, timeout=300, check=False, stdin=subprocess.DEVNULL)
        assert done.returncode == 0, done.stderr
        assert server.info("persistence")["rdb_saves"] == "1"
        assert (server.directory / "dump.rdb").exists() == (appendonly == "no")
