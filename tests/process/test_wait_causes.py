"""Why latency rose: each test plants one cause, and bulkheadctl top and the metrics must name it."""
import contextlib
import re
import time

import pytest

from harness import await_event, receive_line, resp
from monitoring import parse
from support import strong
from support.disks import ALL_STALLS, GOOD, SYNCS_STALL
from support.failover import primary_of, try_call
from support.processes import Outage, frozen, stopped


def metrics(node):
    return parse(node.ctl("metrics"))


def waits(node):
    return {series.split('"')[1]: value for series, value in metrics(node).items() if series.startswith("client_wait_")}


@contextlib.contextmanager
def sent(node, *commands):
    """Sends each command on a connection of its own."""
    with contextlib.ExitStack() as stack:
        links = [stack.enter_context(node.connect()) for _ in commands]
        for link, command in zip(links, commands):
            link.sendall(resp(*command))
        yield links


def await_top(node, cause, clients):
    """Waits until top shows that cause alone, for about so many clients. Returns its output."""
    def look():
        out = node.ctl("top", "--interval", "0.5")
        found = re.search(rf"^clients waiting for: {cause} \(([\d.]+)\)$", out, re.M)
        return found and 0.75 * clients <= float(found[1]) <= 1.25 * clients and out
    return await_event(f"{clients} clients wait for {cause}", look)


def test_a_pause(make_cluster):
    node = make_cluster(proxies=2)
    client = node.client()
    client.execute_command("CLIENT", "PAUSE", 600000, "WRITE")
    with sent(node, ("SET", "a", 1), ("SET", "b", 1), ("SET", "c", 1)) as links:
        await_top(node, "pause", 3)
        client.execute_command("CLIENT", "UNPAUSE")
        assert [receive_line(link) for link in links] == [b"+OK\r\n"] * 3
    after = metrics(node)
    assert after["request_duration_seconds_count"] - after['request_duration_seconds_bucket{le="0.262144"}'] >= 3
    assert after["request_duration_seconds_sum"] == pytest.approx(after['client_wait_seconds_total{cause="pause"}'], rel=0.5)
    client.config_resetstat()
    assert waits(node)["pause"] == 0


@pytest.mark.real_time("cpu")
def test_a_shard_behind_a_slow_script(make_cluster):
    node = make_cluster()
    keys = node.keys_on(1, 12)
    spin = "local began = os.clock() repeat until os.clock() - began > 0.1"
    expected = (r"^clients waiting for: busy_shard \(([3-9]|1\d)\.\d\).*\n"
                r"busy shards: shard 1 \([\d.]+ clients\)\ntime in commands: eval \(")

    def is_named():
        with sent(node, *[("EVAL", spin, 1, key) for key in keys]) as links:
            out = node.ctl("top", "--interval", "0.5")
            assert [receive_line(link) for link in links] == [b"$-1\r\n"] * len(keys)
        return re.search(expected, out, re.M)
    await_event("top names the shard and the command", is_named)


def test_a_pipeline_that_fills_the_ring_of_a_shard(make_cluster):
    node = make_cluster(ring_bytes=65536)
    (key,) = node.keys_on(0, 1)
    with stopped(node, "worker", 0), sent(node, ("PING",), ("PING",)) as (first, second):
        first.sendall(resp("INCR", key) * 2000)
        await_top(node, "busy_shard", 1)
        second.sendall(resp("SET", key, "x" * 1000))
        assert "busy shards: shard 0 (" in await_top(node, "busy_shard", 2)


def test_a_restart(make_cluster, tmp_path):
    outage = Outage(make_cluster, tmp_path, shard_timeout_ms=0)
    node = outage.cluster
    (key,) = node.keys_on(1, 1)
    outage.begin(1)
    with sent(node, ("SET", key, 1)):
        await_top(node, "restart", 1)
    outage.end(1)


@pytest.mark.parametrize("appendfsync", ["always", "everysec"])
def test_a_slow_sync(disk, appendfsync):
    node = disk.start(appendonly="yes", appendfsync=appendfsync)
    node.client().execute_command("WAITAOF", 1, 0, 0)
    disk.become(SYNCS_STALL)
    with sent(node, ("SET", "a", 1), ("SET", "b", 1)) as links:
        for link in links:
            link.sendall(resp("WAITAOF", 1, 0, 0))
        await_top(node, "disk", 2)
        disk.become(GOOD)


def test_a_full_wal_buffer(disk):
    node = disk.start(shards=1, appendonly="yes")
    node.client().execute_command("WAITAOF", 1, 0, 0)
    disk.become(ALL_STALLS)
    with sent(node, ("PING",), ("PING",)) as (writer, other):
        writer.sendall(resp("SET", "a", "x" * (1 << 20)) + b"".join(resp("COPY", "a", f"b{n}") + resp("APPEND", f"b{n}", "x" * (1 << 20))
                                                                  for n in range(20)))
        await_event("the buffer is full", lambda: node.client().info("persistence")["log_buffer_waits"] > 0)
        other.sendall(resp("INCR", "n"))
        await_top(node, "disk", 2)
        disk.become(GOOD)


def test_the_majority_in_strong_mode(make_mesh):
    _, primary, replicas = strong.start(make_mesh, shards=(2, 1, 1))
    before = metrics(primary)["request_duration_seconds_sum"], waits(primary)
    with primary.connect() as link:
        for _ in range(8):
            with frozen([node.pid("gossip") for node in replicas]):
                link.sendall(resp("SET", "key", 1))
                time.sleep(0.25)
            assert receive_line(link) == b"+OK\r\n"
            time.sleep(0.33)
    assert metrics(primary)["request_duration_seconds_sum"] - before[0] >= 1.9
    grown = {cause: seconds - before[1][cause] for cause, seconds in waits(primary).items()}
    assert grown["replicas"] >= 1 and grown["replicas"] > 0.6 * sum(grown.values()), grown


def test_wait(make_mesh):
    mesh = make_mesh([1, 1])
    with frozen([mesh[1].pid("gossip")]), sent(mesh[0], ("SET", "key", 1)) as (link,):
        link.sendall(resp("WAIT", 1, 0))
        await_top(mesh[0], "replicas", 1)


def test_a_handover(make_mesh):
    mesh = make_mesh([1, 1, 1], writers="primary")

    def has_waited():
        primary = primary_of(mesh)
        before = waits(primary)["failover"]
        with frozen([node.pid("gossip") for node in mesh if node is not primary]):
            try_call(primary, "SET", "key", 1)  # the successor must get this first
            if try_call(primary, "FAILOVER") != "OK":
                return False
            time.sleep(0.1)
            with sent(primary, ("SET", "key", 2)):
                time.sleep(0.6)
                return waits(primary)["failover"] - before >= 0.3
    await_event("a write has waited for the handover", has_waited, every=0.5)


def test_a_crash_of_the_primary(make_mesh):
    mesh = make_mesh([1, 1, 1], writers="primary")
    old = primary_of(mesh)
    old.crash()
    others = [node for node in mesh if node is not old]
    new = primary_of(others)
    for node in others:
        shown = await_event("top names it", lambda node=node: re.search(
            rf"(?s)new primary: node {new.node_id}, for \d+ s \(.*", node.ctl("top", "--count", "1")), every=0.1)[0]
        assert ("are counted on the primary" in shown) == (node is not new)


def test_deliberate_waits_do_not_count(make_cluster):
    node = make_cluster()
    client = node.client()
    (near,), (far,) = node.keys_on(0, 1), node.keys_on(1, 1)
    blocking = [("BLPOP", near, 0), ("BLPOP", near, far, 0), ("BZPOPMIN", "zset", 4), ("XREAD", "BLOCK", 0, "STREAMS", "log", "$")]
    with sent(node, *blocking, ("SUBSCRIBE", "news")) as links:
        links[0].sendall(resp("INCR", "later"))
        await_event("they are blocked", lambda: client.info("clients")["blocked_clients"] >= 3)
        assert receive_line(links[2]) == b"*-1\r\n"
        client.rpush(near, 1, 2)
        client.xadd("log", {"a": 1})
        assert all(receive_line(link).startswith(b"*") for link in (links[0], links[1], links[3]))
    assert sum(waits(node).values()) < 2 and metrics(node)["request_duration_seconds_sum"] < 2


@pytest.mark.real_time("cpu")
@pytest.mark.parametrize("kind", ["one shard", "two shards", "reads"])
def test_exec_has_the_time_of_its_commands(make_cluster, kind):
    node = make_cluster()
    client = node.client()
    (members, copy), (far,) = node.keys_on(0, 2), node.keys_on(1, 1)
    client.sadd(members, *range(600))
    client.config_resetstat()
    name, count = ("sinter", 20) if kind == "reads" else ("sinterstore", 500)
    transaction = client.pipeline()
    for _ in range(count):
        transaction.execute_command(name, *([] if kind == "reads" else [copy]), members, members)
    if kind == "two shards":
        transaction.incr(far)
    transaction.execute()
    stats = client.info("commandstats")
    inner_us = stats[f"cmdstat_{name}"]["usec"]
    assert stats["cmdstat_exec"]["calls"] == 1 and stats["cmdstat_exec"]["usec"] >= 0.9 * inner_us > 0
    assert client.info("latencystats")["latency_percentiles_usec_exec"]["p50"] >= 0.9 * inner_us
    assert metrics(node)['command_duration_seconds_count{command="exec"}'] == 1
