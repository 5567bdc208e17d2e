"""Real Sentinels of Redis and Valkey manage servers with replicaof."""
import contextlib
import os
import signal
import subprocess

import pytest

from servers import Closed, await_event, harness
from support.imports import program_of
from support.replies import pairs
from wire import Connection

PASSWORD = "only-for-this-test"
REPLICA_RIGHTS = "+psync +replconf +ping"
SENTINEL_RIGHTS = "allchannels +multi +slaveof +ping +exec +subscribe +config|rewrite +role +publish +info +client|setname +client|kill +script|kill"
SETUPS = [("redis-8.8", "bulkhead bulkhead bulkhead")] + harness.long_or_short(
    [("valkey-9.1", "bulkhead bulkhead bulkhead"), ("redis-8.8", "redis bulkhead redis"), ("redis-8.8", "bulkhead redis bulkhead"),
     ("valkey-9.1", "bulkhead bulkhead redis"), ("valkey-9.1", "redis redis bulkhead")], [])


def call(server, *words):
    """Repeats the command if Sentinel's CLIENT KILL hits it."""
    while True:
        with contextlib.closing(Connection(server.port)) as wire, contextlib.suppress(Closed, ConnectionError):
            return wire.pipeline([["AUTH", PASSWORD], list(words)])[1]


def link(server):
    return dict(line.split(":", 1) for line in call(server, "INFO", "replication").decode().splitlines() if ":" in line)


def await_following(server, master):
    wanted = {"master_port": str(master.port), "master_link_status": "up"}
    await_event("it follows", lambda: wanted.items() <= link(server).items(), every=0.05)


@contextlib.contextmanager
def sentinel_of(master, product, directory):
    def connect():
        with contextlib.suppress(OSError):
            return Connection(port)
        return None
    port, config = harness.free_port(), directory / "sentinel.conf"
    config.write_text(f"port {port}\nbind 127.0.0.1\ndir {directory}\nsentinel monitor shop 127.0.0.1 {master.port} 1\n"
                      f"sentinel auth-user shop sentinel\nsentinel auth-pass shop {PASSWORD}\nsentinel down-after-milliseconds shop 120000\n")
    with subprocess.Popen([program_of(product), config, "--sentinel"]) as process:
        try:
            with contextlib.closing(await_event("Sentinel listens", connect)) as wire:
                wire("SENTINEL", "DEBUG", "tilt-trigger", 120000, "publish-period", 200, "info-period", 200)
                yield lambda *words: wire.any("SENTINEL", *words)
        finally:
            process.kill()


@contextlib.contextmanager
def frozen(server):
    """Like a machine without power, it closes no connection."""
    pids = [server.process.pid, *harness.children_of(server.process.pid)]
    try:
        for pid in pids:
            os.kill(pid, signal.SIGSTOP)
        yield
    finally:
        for pid in reversed(pids):
            os.kill(pid, signal.SIGCONT)


def fail_over(sentinel, winner):
    """Sentinel ignores replicas that answer late, so only the long run lets a timeout decide."""
    sentinel("DEBUG", "info-period", 10000)
    if harness.IS_LONG:
        sentinel("SET", "shop", "down-after-milliseconds", 5000)
    else:
        assert sentinel("FAILOVER", "shop") == "OK"
    await_event("Sentinel names the winner", lambda: int(sentinel("GET-MASTER-ADDR-BY-NAME", "shop")[1]) == winner.port, every=0.05)
    sentinel("DEBUG", "info-period", 1000)


@pytest.mark.parametrize("product, kinds", SETUPS)
def test_the_most_current_replica_is_promoted_and_the_others_follow(start, tmp_path, product, kinds):
    def launch(kind, user):
        server = start("redis", program=program_of(product), repl_diskless_sync_delay=0) if kind == "redis" else \
            start("one_shard", config="appendonly yes\n")
        for name, rights in (("current", REPLICA_RIGHTS), ("stale", REPLICA_RIGHTS), ("sentinel", SENTINEL_RIGHTS)):
            assert call(server, "ACL", "SETUSER", name, "on", f">{PASSWORD}", *rights.split()) == "OK"
        assert call(server, "CONFIG", "SET", "masteruser", user, "masterauth", PASSWORD, "requirepass", PASSWORD) == "OK"
        return server

    def is_ranked():
        offsets = {int(row[b"port"]): int(row[b"slave-repl-offset"]) for row in map(pairs, sentinel("REPLICAS", "shop"))}
        return offsets[current.port] > offsets[stale.port] > 0

    old, current, stale = map(launch, kinds.split(), ("current", "current", "stale"))
    for replica in (current, stale):
        call(replica, "REPLICAOF", "127.0.0.1", old.port)
    wire = old.wire()
    assert wire.pipeline([["AUTH", PASSWORD], ["WAIT", 2, 0], ["SET", "order", "open"], ["WAIT", 2, 0]])[3] == 2
    with sentinel_of(old, product, tmp_path) as sentinel:
        await_event("Sentinel has found both", lambda: len(sentinel("REPLICAS", "shop")) == 2, every=0.05)
        wire("ACL", "DELUSER", "stale")
        assert wire("SET", "order", "paid") == "OK" and wire("WAIT", 1, 0) == 1
        await_event("Sentinel knows their offsets", is_ranked, every=0.05)
        offset = int(link(current)["slave_repl_offset"])
        with frozen(old):
            fail_over(sentinel, current)
            assert call(current, "SET", "order", "shipped", "GET") == b"paid"
            await_following(stale, current)
        await_following(old, current)
    assert b"sync_full:0" in call(current, "INFO", "stats") or "redis" in kinds
    for replica in (stale, old):
        await_event("it has the last write", lambda server=replica: call(server, "GET", "order") == b"shipped")
        await_event("the offsets continue", lambda server=replica: int(link(server)["slave_repl_offset"]) > offset)
        if not replica.is_redis:
            assert f"replicaof 127.0.0.1 {current.port}" in (replica.directory / "bulkhead.conf").read_text()
