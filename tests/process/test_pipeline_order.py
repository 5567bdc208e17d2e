"""A client that observes a connection's command observes its earlier ones (PROTOCOLS 3, "Pipelines")."""
import os
import signal

import pytest

from harness import await_event, process_state, receive, resp
from support.cross_shard import SHARDS
from support.processes import stopped
from support.wires import allow_early_reply, call, connect, pipeline


@pytest.fixture
def cluster(make_cluster):
    return make_cluster(shards=SHARDS, proxies=2)


@pytest.fixture
def keys(cluster):
    return [cluster.keys_on(shard, 1)[0] for shard in range(SHARDS)]


@pytest.mark.parametrize("is_one_write", [True, False])
@pytest.mark.parametrize("second", ["single-shard", "split", "two-phase", "script"])
def test_a_later_write_implies_the_earlier_one(cluster, keys, second, is_one_write):
    (producer,), (consumer,) = connect(cluster, 1)
    job, flag, other, _ = keys
    announce = {"single-shard": ("SET", flag, "1"), "split": ("MSET", flag, "1", other, "1"),
                "two-phase": ("MSETNX", flag, "1", other, "1"),
                "script": ("EVAL", "return redis.call('set', KEYS[1], 1)", "1", flag)}[second]
    call(producer, *announce)  # a new script is sent to all shards, which would order it
    call(producer, "FLUSHALL")
    with stopped(cluster, "worker", 0):
        if is_one_write:
            pipeline(producer, ("SET", job, "body"), announce)
        else:
            producer.send("SET", job, "body")
            allow_early_reply(producer)
            producer.send(*announce)
        await_event("the second write is visible", lambda: call(consumer, "GET", flag))
        consumer.send("GET", job)
        allow_early_reply(consumer)
    assert consumer.read() == b"body"


@pytest.mark.parametrize("command", ["DBSIZE", "RANDOMKEY"])
def test_key_counters_include_the_earlier_write(cluster, keys, command):
    (producer,), (consumer,) = connect(cluster, 1)
    job, flag = keys[:2]
    call(producer, "SET", flag, "1")
    with stopped(cluster, "worker", 0):
        pipeline(producer, ("SET", job, "body"), ("DEL", flag))
        await_event("the second write is visible", lambda: not call(consumer, "GET", flag))
        consumer.send(command)
        allow_early_reply(consumer)
    assert consumer.read() == (1 if command == "DBSIZE" else job.encode())


def test_a_blocked_consumer_finds_the_job_after_a_worker_restart(cluster, keys):
    (producer,), (consumer,) = connect(cluster, 1)
    pipeline(consumer, ("BRPOP", keys[1], "0"), ("GET", keys[0]))
    await_event("the consumer is blocked", lambda: cluster.client().info("clients")["blocked_clients"] == 1)
    pid = cluster.pid("worker", 0)
    os.kill(pid, signal.SIGSTOP)
    await_event("the worker has stopped", lambda: process_state(pid) == "T")
    pipeline(producer, ("SET", keys[0], "body"), ("LPUSH", keys[1], "1"))
    assert consumer.read()[1] == b"1"
    cluster.kill("worker", 0)
    assert consumer.read() == b"body"


def test_pipelined_reads_keep_their_order(cluster, keys):
    (reader,), (writer,) = connect(cluster, 1)
    flag, data = keys[:2]
    for i in map(str, range(8)):
        with stopped(cluster, "worker", 0):
            pipeline(reader, ("GETRANGE", flag, "0", "-1"), ("GET", data))
            allow_early_reply(reader)
            call(writer, "SET", data, i)
            writer.send("SET", flag, i)
            allow_early_reply(writer)
        writer.read()
        assert int(reader.read() or -1) <= int(reader.read() or -1)


def test_a_stopped_shard_does_not_block_other_pipelines(cluster, keys):
    (user, near), (far, _) = connect(cluster, 2)
    with stopped(cluster, "worker", 0):
        for i in range(50):
            pipeline(user, *[("INCRBY", key, "0") for key in keys])
            for n, wire in enumerate((near, far), 1):
                pipeline(wire, *[("INCR", key) for key in keys[1:]])
                assert [wire.read() for _ in keys[1:]] == [2 * i + n] * 3
    assert user.read() == 0


def test_a_pause_holds_the_key_commands_of_a_transaction_that_has_begun(make_cluster):
    """Its MIGRATE comes first, so it moves the old value."""
    cluster, target = make_cluster(shards=2), make_cluster(shards=1)
    client, link = cluster.client(), cluster.connect()
    client.set("key", "old")
    with stopped(target, "proxy", 0):
        link.sendall(b"".join(resp(*words) for words in (
            ["MULTI"], ["MIGRATE", "127.0.0.1", target.port, "key", 0, 60000, "COPY"], ["SET", "key", "n" * 3_000_000], ["EXEC"], ["PING"])))
        await_event("it has begun", lambda: any(c["cmd"] == "exec" for c in client.client_list()))
        parked = client.info("bulkhead")["parked_commands"]
        assert client.execute_command("CLIENT", "PAUSE", 600000, "WRITE")
    await_event("it waits", lambda: target.client().get("key") == "old" and client.info("bulkhead")["parked_commands"] > parked + 1)
    assert client.get("key") == "old"
    client.execute_command("CLIENT", "UNPAUSE")
    assert receive(link, lambda data: data.endswith(b"+PONG\r\n")).endswith(b"*2\r\n+OK\r\n+OK\r\n+PONG\r\n")
    assert client.strlen("key") == 3_000_000
