"""A retry passes the same rules as a first attempt, and no write follows the reply to CLIENT PAUSE."""
import select

from harness import await_event
from support.cross_shard import start_two_shards
from support.processes import stopped
from support.wires import allow_early_reply, await_pause, call, pipeline

UNDECLARED = "redis.call('INCR', KEYS[1]) return redis.call('INCR', ARGV[1])"  # is retried with a second shard


def is_silent(wire):
    allow_early_reply(wire)
    return not select.select([wire.sock], [], [], 0)[0]


def await_sent(admin, name):
    await_event(f"{name} is sent", lambda: f"cmd={name} ".encode() in call(admin, "CLIENT", "LIST"))


def test_a_pause_replies_after_the_writes_in_flight(make_cluster):
    cluster, keys, wire, admin = start_two_shards(make_cluster)
    with stopped(cluster, "worker", 0):
        wire.send("SET", keys[0], "1")
        await_sent(admin, "set")
        admin.send("CLIENT", "PAUSE", "600000", "WRITE")
        await_pause(cluster)
        assert is_silent(admin)
    assert admin.read() == "OK"
    assert call(admin, "GET", keys[0]) == b"1"
    call(admin, "CLIENT", "UNPAUSE")


def test_a_pause_holds_the_retry_of_a_script(make_cluster):
    cluster, keys, wire, admin = start_two_shards(make_cluster)
    with stopped(cluster, "worker", 0):
        wire.send("EVAL", UNDECLARED, "1", *keys)
        await_sent(admin, "eval")
        admin.send("CLIENT", "PAUSE", "600000", "WRITE")
        await_pause(cluster)
    assert admin.read() == "OK"
    assert is_silent(wire)
    assert call(admin, "EVAL_RO", "return redis.call('EXISTS', KEYS[1], ARGV[1])", "1", *keys) == 0
    call(admin, "CLIENT", "UNPAUSE")
    assert wire.read() == 1


def test_a_retry_is_refused_by_a_rule_that_began_after_its_first_attempt(make_cluster):
    cluster, keys, wire, admin = start_two_shards(make_cluster)
    with stopped(cluster, "worker", 0):
        pipeline(wire, ("MULTI",), ("INCR", keys[0]), ("EVAL", UNDECLARED, "1", *keys), ("EXEC",))
        await_sent(admin, "exec")
        admin.send("CLIENT", "PAUSE", "600000", "WRITE")
        await_pause(cluster)
    assert admin.read() == "OK"
    assert call(admin, "CONFIG", "SET", "min-replicas-to-write", "1") == "OK"
    call(admin, "CLIENT", "UNPAUSE")
    assert "NOREPLICAS" in str([wire.read() for _ in range(4)][-1])
    assert call(admin, "EXISTS", *keys) == 0
