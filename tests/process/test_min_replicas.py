"""min-replicas-to-write, and WAITAOF with peers."""
import signal

from harness import await_event
from slots import await_settled, connect
from support.health import condition_names

REFUSAL = "NOREPLICAS Not enough good replicas to write."


def await_good_peers(node, count):
    await_event(f"{count} peers are good", lambda: node.redis.info("replication")["min_slaves_good_slaves"] == count, every=0.02)


def test_every_way_to_write_is_refused(make_cluster):
    node = make_cluster(shards=2)
    node.redis = node.client()
    wire, queued = connect(node), connect(node)
    wire("SET", "key", 1)
    wire("FUNCTION", "LOAD", "#!lua name=l\nredis.register_function('f', function() return 1 end)")
    queued.pipeline([("MULTI",), ("INCR", "key")])
    assert "min_slaves_good_slaves" not in node.redis.info("replication")
    wire("CONFIG", "SET", "min-slaves-to-write", 1)
    assert node.redis.config_get("min-replicas-*") == {"min-replicas-to-write": "1", "min-replicas-max-lag": "10"}
    await_good_peers(node, 0)
    assert condition_names(node) == ["too_few_replicas"] and node.status()["health"] == "degraded"

    for words in (("INCR", "key"), ("MSET", "a", 1, "b", 2), ("FLUSHALL",), ("BLPOP", "list", 0), ("FCALL", "f", 0),
                  ("EVAL", "return redis.call('INCR', 'key')", 0), ("EVAL", "#!lua\nreturn 1", 0)):
        assert wire.error(*words).startswith(REFUSAL), words
    assert queued.error("EXEC") == f"EXECABORT Transaction discarded because of: {REFUSAL}"
    assert [str(reply).split()[0] for reply in wire.pipeline([("MULTI",), ("INCR", "key"), ("EXEC",)])] == [
        "OK", "NOREPLICAS", "EXECABORT"]
    for script in ("return redis.call('GET', 'key')", "#!lua flags=no-writes\nreturn redis.call('GET', 'key')"):
        assert wire("EVAL", script, 0) == b"1"
    assert wire("PUBLISH", "channel", "message") == 0

    wire("CONFIG", "SET", "min-slaves-max-lag", 0)
    assert wire("INCR", "key") == 2 and not condition_names(node)


def test_only_a_peer_that_keeps_up_counts(make_mesh):
    a, b = make_mesh([2, 1], min_replicas_to_write=1, worker_stall_ms=600000)
    wire = connect(a)
    await_good_peers(a, 1)
    assert wire("WAIT", 1, 0) == 1 and "too_few_replicas" not in condition_names(a)

    worker, _ = b.kill("worker", 0, signal.SIGSTOP)
    assert wire("INCR", "n") == 1
    wire("CONFIG", "SET", "min-replicas-max-lag", 1)
    assert wire("WAITAOF", 0, 1, 100)[1] == 0
    await_good_peers(a, 0)
    assert wire.error("INCR", "n") == REFUSAL and "too_few_replicas" in condition_names(a)
    b.kill_slot(worker, signal.SIGCONT)
    wire("CONFIG", "SET", "min-replicas-max-lag", 60)
    await_good_peers(a, 1)
    assert wire("INCR", "n") == 2

    b.stop()
    await_good_peers(a, 0)


def test_under_a_factor_only_the_owners_of_the_keys_count(make_mesh):
    a, b, c = mesh = make_mesh([1, 1, 1], replication_factor=2, min_replicas_to_write=1)
    owners = await_settled(mesh, 2)
    with_b, with_c = (next(tag for tag, its in owners.items() if its == [a, peer]) for peer in (b, c))
    wire = connect(a)
    await_good_peers(a, 1)
    c.stop()
    await_good_peers(a, 0)
    assert wire("INCR", with_b) == 1 and wire("WAITAOF", 1, 1, 0) == [1, 1]
    assert wire.error("INCR", with_c) == REFUSAL


def test_waitaof_counts_the_peers_that_have_the_write_on_disk(make_mesh):
    a, b, c = mesh = make_mesh([2, 1, 3], start=False)
    b.settings["appendfsync"] = "always"
    mesh.start()
    wire = connect(a)
    wire("MSET", "a", 1, "b", 2)
    assert wire("WAITAOF", 1, 2, 0) == [1, 2]
    c.stop()
    wire("INCR", "a")
    assert wire("WAITAOF", 0, 1, 0)[1] == 1
    assert wire("WAITAOF", 0, 2, 50)[1] == 1
