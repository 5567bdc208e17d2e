"""A transaction, script or multi-key command uses one time on all its shards, and fails as a whole (ADR 13)."""
import os
import select
import signal
import time

import pytest

from harness import await_event, process_state, step_kill_in_background
from support.cross_shard import start_two_shards
from support.failover import call as call_node, primary_of
from support.processes import stopped
from support.wall_clock import HOUR, Clock
from support.wires import call, connect, pipeline, run

RENEW = "return {redis.call('EXPIRE', KEYS[1], 600), redis.call('EXPIRE', KEYS[2], 600)}"


def requests_on(a, b):
    """Yields commands, and the last one's reply if both keys have expired."""
    yield [("MULTI",), ("EXPIRE", a, "600"), ("EXPIRE", b, "600"), ("EXEC",)], [0, 0]
    yield [("EVAL", RENEW, "2", a, b)], [0, 0]
    yield [("MGET", *[a, b] * 65)], [None] * 130  # too many for a direct read
    yield [("EXISTS", *[a, b] * 65)], 0
    yield [("KEYS", "*")], []
    for name in "DEL", "UNLINK", "TOUCH":
        yield [(name, a, b)], 0
    yield [("MSETNX", a, "1", b, "1")], 1


def test_a_deadline_passes_while_one_shard_is_late(make_cluster):
    """The delay is too short for a retry, which would read the clock again."""
    cluster, keys, wire, _ = start_two_shards(make_cluster)
    for commands, expected in requests_on(*keys):
        deadline_ms = int(time.time() * 1000) + 70
        run(wire, *[("SET", key, "1", "PXAT", str(deadline_ms)) for key in keys])
        with stopped(cluster, "worker", 1):
            pipeline(wire, *commands)
            await_event("the deadline has passed", lambda at=deadline_ms: time.time() * 1000 > at + 1)
        assert [wire.read() for _ in commands][-1] == expected, commands[0][0]


@pytest.mark.real_time("ptrace")
@pytest.mark.parametrize("function", ["direct_read", "direct_read_transaction"])
def test_a_direct_read_takes_its_time_inside_the_snapshot(make_cluster, tmp_path, function):
    """Two keys expire together. One is removed after a proxy has received the read, and before it looks at them."""
    clock = Clock(tmp_path / "clock", 0)
    cluster = make_cluster(shards=2, proxies=2, enable_debug_command="yes", environment=clock.environment)
    (wire,), (other,) = connect(cluster, 1)
    keys, pid = cluster.keys_on(0, 1) + cluster.keys_on(1, 1), cluster.pid("proxy", 0)
    deadline = str(int(time.time()) + HOUR)
    run(other, ("DEBUG", "SET-ACTIVE-EXPIRE", "0"), *[("SET", key, "1", "EXAT", deadline) for key in keys])

    commands = [("MGET", *keys)] if function == "direct_read" else [("MULTI",), *[("GET", key) for key in keys], ("EXEC",)]

    def has_stopped_in_read():
        if select.select([wire.sock], [], [], 0)[0]:
            assert [wire.read() for _ in commands][-1] == [b"1", b"1"]
            pipeline(wire, *commands)
        return process_state(pid) == "T"

    try:
        with step_kill_in_background("--pid", pid, "--at", cluster.function_address("proxy", 0, function),
                                     "--steps", 0, "--signal", int(signal.SIGSTOP)):
            pipeline(wire, *commands)
            await_event("the proxy has stopped", has_stopped_in_read)
        clock.set(2 * HOUR)
        assert call(other, "DEL", keys[0]) == 0
    finally:
        os.kill(pid, signal.SIGCONT)
    assert [wire.read() for _ in commands][-1] == [None, None]


@pytest.mark.real_time("cpu")
def test_a_script_hides_only_the_partitions_that_it_has_written(make_cluster):
    cluster = make_cluster(shards=1, proxies=2, busy_reply_threshold=10)
    (wire,), (other,) = connect(cluster, 1)
    run(wire, ("SET", "written", "old"), ("RPUSH", "read", "a"))
    wire.send("EVAL", "redis.call('LLEN', 'read') redis.call('SET', 'written', 'new') while true do end", "0")

    def is_hidden():
        reply = call(other, "GET", "written")
        assert reply != b"new"
        return "BUSY" in str(reply)

    await_event("the script has written", is_hidden)
    assert call(other, "LRANGE", "read", "0", "-1") == [b"a"]
    assert call(other, "SCRIPT", "KILL") == "OK"
    wire.read()
    assert call(other, "GET", "written") == b"old"


def test_equal_ttls_of_one_exec_end_together(make_cluster):
    cluster, keys, wire, _ = start_two_shards(make_cluster)
    with stopped(cluster, "worker", 1):
        pipeline(wire, ("MULTI",), *[("SET", key, "1", "EX", "600") for key in keys], ("EXEC",))
        time.sleep(0.05)  # between the shards' clocks
    assert len([wire.read() for _ in range(4)][-1]) == 2
    assert call(wire, "PEXPIRETIME", keys[0]) == call(wire, "PEXPIRETIME", keys[1])


def test_a_limit_on_either_shard_fails_the_whole(make_cluster):
    _, keys, wire, _ = start_two_shards(make_cluster)
    script = "redis.call('INCR', KEYS[1]) return {redis.pcall('SPOP', KEYS[2], 1000)}"
    for counter, long in keys, keys[::-1]:
        run(wire, ("FLUSHALL",), ("SADD", long, *map(str, range(10000))), ("DEBUG", "UNDO-BYTES", "4000"))
        small, large = ("INCR", counter), ("SPOP", long, "1000")
        for commands in ([("MULTI",), small, small, large, ("EXEC",)], [("MULTI",), large, large, small, ("EXEC",)],
                         [("EVAL", script, "2", counter, long)]):
            assert "too many elements" in str(run(wire, *commands)[-1])
            assert run(wire, ("EXISTS", counter), ("SCARD", long)) == [0, 10000]
        call(wire, "DEBUG", "UNDO-BYTES", "0")


def test_a_coordinator_marks_the_keys_of_other_shards_as_used(make_cluster):
    cluster = make_cluster(shards=2, maxmemory_policy="allkeys-lfu", lfu_log_factor=0, lfu_decay_time=0)
    client, keys = cluster.client(), cluster.keys_on(0, 1) + cluster.keys_on(1, 1)
    client.mset(dict.fromkeys(keys, 1))
    before = client.object("FREQ", keys[0])
    assert client.touch(*keys) == 2
    client.mget(*keys, *(f"{{{key}}}" + "x" * 3000 for key in keys))  # too long to be read directly, or reported
    assert [client.object("FREQ", key) for key in keys] == [before + 2] * 2


def test_a_paused_primary_leaves_no_part_of_an_mset(make_mesh):
    mesh = make_mesh((2, 2, 2), writers="primary")
    old = primary_of(list(mesh))
    keys = old.keys_on(0, 1) + old.keys_on(1, 1)
    gossip = old.pid("gossip")
    with old.connect() as s:
        try:
            with stopped(old, "worker", 1):
                s.sendall(f"MSET {keys[0]} old {keys[1]} old\r\n".encode())
                os.kill(gossip, signal.SIGSTOP)
                new = primary_of([node for node in mesh if node is not old])
                assert call_node(new, "MSET", keys[0], "new", keys[1], "new") == "OK"
            assert not s.recv(100).startswith(b"+OK")
        finally:
            os.kill(gossip, signal.SIGCONT)
    primary_of(list(mesh))
    mesh.await_converged()
    assert call_node(new, "MGET", *keys) == ["new", "new"]
