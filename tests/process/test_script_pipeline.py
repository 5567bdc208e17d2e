"""A connection does not wait for a script that provably stays on its shard, and keeps its order either way (ADR 48)."""
import hashlib
import itertools
import signal

import pytest

from harness import await_event, process_state
from support.processes import stopped
from support.wires import allow_early_reply, call, connect, pipeline

COUNT = "local n = redis.call('INCR', KEYS[1]) redis.call('EXPIRE', KEYS[1], 600) return n"
COUNT_SUFFIX = "return redis.call('INCR', KEYS[1] .. ARGV[1])"
COUNT_ARGUMENT = "return redis.call('INCR', ARGV[1])"


@pytest.fixture
def cluster(make_cluster):
    return make_cluster(shards=2, proxies=2, core_dump="no", busy_reply_threshold=50)


def introduce(wire, text, key, *args):
    """Runs the script once, so that the connection's proxy knows it. Returns its SHA-1."""
    sha = call(wire, "SCRIPT", "LOAD", text)
    call(wire, "EVAL", text, "1", key, *args)
    call(wire, "EVALSHA", sha, "1", key, *args)
    call(wire, "FLUSHALL")
    return sha


@pytest.mark.parametrize("form", ["EVAL", "EVALSHA", "suffix"])
def test_the_next_script_does_not_wait_for_a_stopped_shard(cluster, form):
    (producer,), (consumer,) = connect(cluster, 1)
    first, second = ("{%s}" % cluster.keys_on(shard, 1)[0] for shard in range(2))
    text, suffix = (COUNT_SUFFIX, ":n") if form == "suffix" else (COUNT, "")
    sha = introduce(producer, text, first, suffix)
    script = ("EVAL", text) if form == "EVAL" else ("EVALSHA", sha)
    with stopped(cluster, "worker", 0):
        pipeline(producer, (*script, "1", first, suffix), (*script, "1", second, suffix))
        await_event("the second script has run", lambda: call(consumer, "GET", second + suffix))
        consumer.send("GET", first + suffix)
        allow_early_reply(consumer)
    assert consumer.read() == b"1"
    assert [producer.read(), producer.read()] == [1, 1]


@pytest.mark.parametrize("text", [COUNT_SUFFIX, COUNT_ARGUMENT], ids=["suffix without a tag", "argument"])
def test_a_script_that_leaves_its_shard_for_the_first_time_keeps_its_place(cluster, text):
    (wire,), _ = connect(cluster, 1)
    key = cluster.keys_on(0, 1)[0]
    near, far = (cluster.keys_on(shard, 1, prefix=key)[0] for shard in range(2))
    skip = len(key) if text == COUNT_SUFFIX else 0
    sha = introduce(wire, text, key, near[skip:])
    pipeline(wire, ("SET", far, "10"), ("EVALSHA", sha, "1", key, far[skip:]), ("INCRBY", far, "100"))
    assert [wire.read() for _ in range(3)][1:] == [11, 111]


@pytest.mark.parametrize("form", ["EVALSHA", "EVALSHA_RO", "EXISTS", "MULTI"])
@pytest.mark.parametrize("aborts", [False, True], ids=["committed", "aborted"])
def test_an_earlier_command_does_not_find_the_script_of_a_later_one(cluster, form, aborts):
    (wire,), _ = connect(cluster, 1)
    keys = [cluster.keys_on(shard, 1)[0] for shard in range(2)]
    cases = itertools.product(range(10), (keys, keys[::-1]), ("EVAL", "LOAD"), (False, True))
    for number, (_, (near, far), later, is_queued) in enumerate(cases):
        text = f"return {number}"
        sha = hashlib.sha1(text.encode()).hexdigest()
        asks = {"EXISTS": [("SCRIPT", "EXISTS", sha)],
                "MULTI": [("MULTI",), ("EVALSHA", sha, "1", near), ("EXEC",)]}.get(form, [(form, sha, "1", near)])
        opener = f"{COUNT_ARGUMENT} -- {number}"  # opens a group, and aborts it if it leaves its shard
        command, reply = (("EVAL", text, "1", far), number) if later == "EVAL" else (("SCRIPT", "LOAD", text), sha.encode())
        brings = [("MULTI",), command, ("EXEC",)] if is_queued else [command]
        pipeline(wire, ("EVAL", opener, "1", near, far if aborts else near), *asks, *brings, ("EVALSHA", sha, "1", near))
        *_, answer = (wire.read() for _ in range(len(asks) + 1))
        *_, by_text, by_sha = (wire.read() for _ in range(len(brings) + 1))
        assert answer == [0] if form == "EXISTS" else "NOSCRIPT" in repr(answer)
        assert (by_text, by_sha) == ([reply] if is_queued else reply, number)


@pytest.mark.real_time("cpu")
def test_commands_behind_a_slow_script_of_their_connection_are_not_busy(cluster):
    (wire,), (other,) = connect(cluster, 1)
    key = cluster.keys_on(0, 1)[0]
    sha = introduce(wire, "while ARGV[1] do end", key)
    wire.send("EVALSHA", sha, "1", key, "forever")
    await_event("the script is slow", lambda: call(other, "FUNCTION", "STATS")[1])
    wire.send("INCR", key)
    allow_early_reply(wire)
    call(other, "SCRIPT", "KILL")
    assert "killed" in str(wire.read())
    assert wire.read() == 1


def queue_during_a_crash(cluster, wire, same_proxy, *commands, last=None):
    """The commands are in the ring of shard 0 when it starts cold."""
    cluster.expect_errors(r"worker 0 .*killed by SIGSEGV", r"COLD START of shard", r"bulkhead-worker\[0\]")
    slot = cluster.slot("worker", 0)
    with stopped(cluster, "supervisor", 0):  # so the proxy does not hear of the crash
        cluster.kill_slot(slot, signal.SIGSEGV)
        await_event("the worker has died", lambda: process_state(slot["pid"]) == "Z")
        pipeline(wire, *commands)
        last = f"cmd={last or commands[-1][0].lower()} ".encode()
        await_event("the proxy has sent the commands", lambda: last in call(same_proxy, "CLIENT", "LIST"))
    cluster.await_successor(slot)


@pytest.mark.parametrize("padding", [0, 100_000])
def test_pipelined_scripts_run_in_order_after_a_cold_start(cluster, padding):
    (wire, same_proxy), _ = connect(cluster, 2)
    key = cluster.keys_on(0, 1)[0]
    script = ("EVALSHA", introduce(wire, " " * padding + COUNT, key), "1", key)
    queue_during_a_crash(cluster, wire, same_proxy, script, script, ("INCRBY", key, "10"))
    assert [wire.read() for _ in range(3)] == [1, 2, 12]
    assert call(wire, *script) == 13


def test_a_flushed_script_stays_unknown_after_a_cold_start(cluster):
    (wire, same_proxy), _ = connect(cluster, 2)
    key = cluster.keys_on(0, 1)[0]
    script = ("EVALSHA", introduce(wire, COUNT, key), "1", key)
    call(wire, "SCRIPT", "FLUSH")
    queue_during_a_crash(cluster, wire, same_proxy, script, ("INCRBY", key, "10"))
    assert "NOSCRIPT" in str(wire.read())
    assert wire.read() == 10


def test_a_cold_shard_takes_no_script_from_a_shard_that_has_yet_to_flush(cluster):
    (wire, same_proxy), _ = connect(cluster, 2)
    key = cluster.keys_on(0, 1)[0]
    script = ("EVALSHA", introduce(wire, COUNT, key), "1", key)
    with stopped(cluster, "worker", 1):
        queue_during_a_crash(cluster, wire, same_proxy, ("SCRIPT", "FLUSH"), script, ("INCRBY", key, "10"))
        allow_early_reply(wire)
    assert wire.read() == "OK"
    assert "NOSCRIPT" in str(wire.read())
    assert wire.read() == 10


def test_a_script_that_no_other_shard_has_stored_yet_is_retried_after_a_cold_start(cluster):
    (wire, same_proxy), _ = connect(cluster, 2)
    key = cluster.keys_on(0, 1)[0]
    script = ("EVALSHA", hashlib.sha1(COUNT.encode()).hexdigest(), "1", key)
    with stopped(cluster, "worker", 1):
        assert [call(wire, "EVAL", COUNT, "1", key), call(wire, *script), call(wire, "DEL", key)] == [1, 2, 1]
        queue_during_a_crash(cluster, wire, same_proxy, script)
        allow_early_reply(wire)
    assert wire.read() == 1


def test_a_later_flush_does_not_take_the_script_from_a_cold_shard(cluster):
    (wire, same_proxy), _ = connect(cluster, 2)
    key = cluster.keys_on(0, 1)[0]
    script = ("EVALSHA", introduce(wire, COUNT, key), "1", key)
    queue_during_a_crash(cluster, wire, same_proxy, script, ("SCRIPT", "FLUSH"), last="script|flush")
    assert [wire.read(), wire.read()] == [1, "OK"]


def test_a_cold_shard_waits_for_a_script_that_the_others_have_yet_to_store(cluster):
    (wire, same_proxy), _ = connect(cluster, 2)
    key = cluster.keys_on(0, 1)[0]
    script = ("EVALSHA", hashlib.sha1(b"return 7").hexdigest(), "1", key)
    with stopped(cluster, "worker", 1):
        assert call(wire, "EVAL", "return 7", "1", key) == call(wire, *script) == 7
        queue_during_a_crash(cluster, wire, same_proxy, script, ("INCRBY", key, "10"))
        allow_early_reply(wire)
    assert [wire.read(), wire.read()] == [7, 10]
