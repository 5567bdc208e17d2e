"""Transactions whose arguments are copied over several event-loop iterations, and requests that a worker cannot run."""
import os
import signal
import time

import pytest
from harness import await_event, long_or_short, process_state, receive, receive_line, resp

SHAPES = [(300, 4096), (5000, 2048), (3, 1 << 20), (140000, 8), (20000, 200)]


def fill(pipeline, count, size, tag):
    keys = [f"{tag}{i}" for i in range(count)]
    for i, key in enumerate(keys):
        pipeline.set(key, str(i).ljust(size, "v"))
    return keys


def assert_stored(client, keys, size):
    assert client.dbsize() == len(keys)
    assert client.mget(keys) == [str(i).ljust(size, "v") for i in range(len(keys))]


@pytest.mark.parametrize("tag, is_watched", [("{a}", False), ("", False), ("", True)],
                         ids=["one shard", "split", "two-phase"])
def test_all_of_it_is_stored(make_cluster, tag, is_watched):
    cluster = make_cluster(appendonly="yes")
    client = cluster.client()
    for count, size in SHAPES[:3] if is_watched else SHAPES[:long_or_short(5, 4)]:
        client.flushall()
        with client.pipeline() as pipeline:
            if is_watched:
                pipeline.watch("a", "b")
                pipeline.multi()
            keys = fill(pipeline, count, size, tag)
            assert pipeline.execute() == [True] * count
        assert_stored(client, keys, size)
    assert cluster.stop() == 0
    cluster.start_again()
    assert_stored(cluster.client(), keys, size)


def test_the_request_changes_while_it_is_copied(make_cluster):
    """A subscriber turns the split transaction into a two-phase one, with other blocks, between two attempts."""
    cluster = make_cluster(notify_keyspace_events="KA")
    client, worker = cluster.client(), cluster.pid("worker", 0)
    for delay in range(long_or_short(40, 6)):
        client.flushall()
        s, listener = cluster.connect(), cluster.connect()
        commands = [resp("SET", f"k{i}", str(i).ljust(1 << 15, "v")) for i in range(600)]
        s.sendall(resp("MULTI") + b"".join(commands))
        receive(s, lambda data: data.count(b"\n") == 601)
        os.kill(worker, signal.SIGSTOP)
        s.sendall(resp("EXEC"))
        for _ in range(delay):
            client.ping()
        listener.sendall(resp("PSUBSCRIBE", "__keyspace@0__:none"))
        os.kill(worker, signal.SIGCONT)
        assert receive(s, lambda data: data.count(b"\n") == 601) == b"*600\r\n" + b"+OK\r\n" * 600
        assert_stored(client, [f"k{i}" for i in range(600)], 1 << 15)
        listener.close()
        await_event("the subscriber is gone", lambda: client.pubsub_numpat() == 0)


def test_participants_wait_for_a_coordinator_that_reads_a_large_request(make_cluster, fault_programs):
    """A retry would stop at the second fault point, and never be answered."""
    cluster = make_cluster(programs=fault_programs,
                           environment={"BULKHEAD_FAULT": "fence.reading:1:stop,fence.reading:2:stop"})
    workers, s = [cluster.pid("worker", shard) for shard in range(2)], cluster.connect()
    s.sendall(resp("MSETNX", "a", 1, "b", 1))
    coordinator = await_event("the coordinator stops", lambda: [pid for pid in workers if process_state(pid) == "T"])[0]
    time.sleep(0.5)  # five times the wait for a shard that has not reached the transaction
    os.kill(coordinator, signal.SIGCONT)
    assert receive_line(s).startswith(b":1")


def figure(client, name):
    return client.info("bulkhead")[name]


@pytest.mark.parametrize("wrapper", ["MULTI", "MSETNX", "EVAL"])
def test_a_retry_takes_no_further_memory(make_cluster, wrapper):
    """The coordinator gives up on the stopped participant, so the proxy retries."""
    cluster = make_cluster(shards=2, proxies=1)
    client, s, participant = cluster.client(), cluster.connect(), cluster.pid("worker", 1)
    keys = cluster.keys_on(0, 1) + [f"k{i}" for i in range(1999)]
    values = [str(i).ljust(1500, "v") for i in range(len(keys))]  # together they take a slab block of 4 MiB
    script = "for i, key in ipairs(KEYS) do redis.call('SET', key, ARGV[i]) end return 1"
    client.script_load(script)
    if wrapper == "MULTI":
        s.sendall(resp("WATCH", "w") + resp("MULTI") + b"".join(resp("SET", *pair) for pair in zip(keys, values)))
        receive(s, lambda data: data.count(b"\n") == 2 + len(keys))
    request, reply = {
        "MULTI": (["EXEC"], b"*2000\r\n" + b"+OK\r\n" * 2000),
        "MSETNX": (["MSETNX", *(word for pair in zip(keys, values) for word in pair)], b":1\r\n"),
        "EVAL": (["EVAL", script, len(keys), *keys, *values], b":1\r\n")}[wrapper]
    os.kill(participant, signal.SIGSTOP)
    try:
        s.sendall(resp(*request))
        await_event("the request is in the slab", lambda: figure(client, "slab_bytes_used") >= 4 << 20)
        client.pexpire(keys[0], 1)  # it is answered after the coordinator has given up
    finally:
        os.kill(participant, signal.SIGCONT)
    assert receive(s, lambda data: len(data) >= len(reply)) == reply
    assert client.mget(keys) == values
    assert figure(client, "commands_sent_again") > 0
    assert figure(client, "slab_bytes_peak") < 5 << 20
    assert figure(client, "slab_bytes_used") == 0


@pytest.mark.parametrize("tag", ["{a}", ""], ids=["one shard", "two-phase"])
def test_a_blocked_command_with_a_large_body_keeps_its_arguments(make_cluster, tag):
    """The shard replaces each $ by an ID, so the body of the first attempt cannot be sent again."""
    cluster = make_cluster(shards=2, proxies=1)
    client, s = cluster.client(), cluster.connect()
    keys = [f"{tag}{i}".ljust(1500, "k") for i in range(400)]
    client.xadd(keys[-1], {"f": "old"}, id="1-1")
    s.sendall(resp("XREAD", "BLOCK", 0, "STREAMS", *keys, *["$"] * len(keys)))
    await_event("it blocks", lambda: client.info("clients")["blocked_clients"] == 1)
    client.mset({f"other{i}": "x" * 1500 for i in range(1000)})  # reuses the slab blocks that are free
    client.xadd(keys[-1], {"f": "new"}, id="2-1")
    reply = receive(s, lambda data: data.endswith(b"new\r\n"))
    assert keys[-1].encode() in reply and b"old" not in reply
    await_event("the slab is empty", lambda: figure(client, "slab_bytes_used") == 0)


@pytest.mark.parametrize("count, round_trips", [(1, 1), (4, 4), (5, 6), (1000, 1001)])
def test_a_participant_prepares_eagerly_only_after_its_first_commands(make_cluster, count, round_trips):
    """Preparing after each PUBLISH would take quadratic time on a member. The extra round trip asks it to prepare."""
    cluster = make_cluster(shards=2)
    client, keys = cluster.client(), cluster.keys_on(0, 1) + cluster.keys_on(1, 1)
    script = "local n = 0 for i = 1, ARGV[1] do for _, k in ipairs(KEYS) do n = n + redis.call('PUBLISH', k, i) end end return n"
    counts = []
    while len(counts) < 20 and round_trips not in counts:  # a script that is preempted asks more often
        before = figure(client, "cross_shard_round_trips")
        assert client.eval(script, 2, *keys, count) == 0
        counts.append(figure(client, "cross_shard_round_trips") - before)
    assert min(counts) == round_trips


def test_a_two_phase_transaction_sends_its_short_commands_in_batches(make_cluster):
    cluster = make_cluster(shards=4)
    client = cluster.client()
    pipeline = client.pipeline().sunionstore(*cluster.keys_on(1, 1), cluster.keys_on(2, 1))
    for key in range(1000):
        pipeline.delete(key).setex(key, 1000, "a").delete(key).psetex(key, 1000000, key)
    assert pipeline.execute() == [0] + [0, True, 1, True] * 1000
    assert figure(client, "cross_shard_round_trips") < 50
    assert client.mget(range(1000)) == list(map(str, range(1000)))


def test_a_two_phase_transaction_sends_its_sets_in_batches(make_cluster):
    cluster = make_cluster(shards=4)
    client = cluster.client()
    source, target, counter = cluster.keys_on(1, 1) + cluster.keys_on(2, 2)
    pipeline = client.pipeline()
    keys = fill(pipeline, 3000, 10, "k")
    pipeline.set(source, "a").get(source).set(source, "b").rename(source, target).set(source, "c").mget(source, target)
    pipeline.set(counter, 1).incr(counter).set(counter, "x").lpush(counter, 1).dbsize().set(target, "last")
    replies = [str(r) if isinstance(r, Exception) else r for r in pipeline.execute(raise_on_error=False)]
    assert "WRONGTYPE" in replies.pop(-3)
    assert replies == [True] * 3000 + [True, "a", True, True, True, ["c", "b"], True, 2, True, 3003, True]
    assert figure(client, "cross_shard_round_trips") < 50
    assert client.getdel(target) == "last" and client.delete(source, counter) == 2
    assert_stored(client, keys, 10)


@pytest.mark.real_time("cpu")
def test_a_hung_command_with_every_command_in_the_slow_log(make_cluster):
    """The successor answers a request that it has not loaded, and so has no arguments to log."""
    cluster = make_cluster(slowlog_log_slower_than=0, worker_stall_ms=3000)
    cluster.expect_errors(r"worker 0", "WORKERLOST")
    client, s = cluster.client(), cluster.connect()
    client.set("b", "kept")
    s.sendall(resp("EVAL", "return string.find(string.rep('a', 99), string.rep('.-', 30) .. 'b')", 1, "b"))
    assert receive(s, lambda data: data.endswith(b"\r\n")).startswith(b"-WORKERLOST")
    cluster.await_all_up()
    assert client.get("b") == "kept"
