"""`consistency = strong` on the side of workers and proxies: what a reply may show, and when it leaves."""
import contextlib
import os
import signal

import redis

import harness
from harness import await_event, long_or_short, resp
from test_failover import Counter, ask, call, check_counters, connection, primary_of
from test_replicated_functions import library


def start(make_mesh, shards=(2, 1, 3), **options):
    """Returns the nodes, the primary first."""
    mesh = make_mesh(shards, consistency="strong", enable_debug_command="yes", **options)
    primary = primary_of(mesh)
    await_event("it takes writes", lambda: call(primary, "DEL", "ready") == 0)
    return mesh, primary, [node for node in mesh if node is not primary]


def stale(node, *words):
    """Returns None if the node closes the connection."""
    with contextlib.suppress(redis.ConnectionError), connection(node.port) as link:
        assert ask(link, "READONLY") == "OK"
        return ask(link, *words)
    return None


def await_stale(nodes, expected, *words):
    for node in nodes:
        await_event(f"{words} gives {expected!r} on node {node.node_id}", lambda: stale(node, *words) == expected, every=0.02)


def send(node, *commands):
    link = node.connect()
    link.sendall(b"".join(resp(*words) for words in commands))
    return link


def lines(link, count):
    """The next replies, which are a line each; fewer if the node closes the connection."""
    data = b""
    with contextlib.suppress(ConnectionResetError):
        while data.count(b"\r\n") < count and (more := link.recv(1 << 16)):
            data += more
    return data.decode().splitlines()


def key_count(node):
    """INFO is not held, so it shows what has been executed."""
    return node.client().info("keyspace").get("db0", {}).get("keys", 0)


@contextlib.contextmanager
def frozen_workers(nodes):
    """The nodes go on granting the lease, but acknowledge no cut."""
    pids = [node.pid("worker", 0) for node in nodes]
    try:
        for pid in pids:
            os.kill(pid, signal.SIGSTOP)
            await_event("the worker is stopped", lambda: harness.process_state(pid) == "T")
        yield
    finally:
        for pid in pids:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGCONT)


def test_commands_work_on_the_primary_and_replicas_need_readonly(make_mesh):
    _, primary, replicas = start(make_mesh, (2, 2, 3))
    a, b = primary.keys_on(0, 1, "a") + primary.keys_on(1, 1, "b")
    client = primary.client()
    assert client.randomkey() is None and client.scan() == (0, [])
    assert client.mset({a: 1, b: 2})
    with client.pipeline() as pipe:
        pipe.watch(a, b)
        pipe.multi()
        assert pipe.incr(a).incr(b).execute() == [2, 3]
    assert client.eval("return redis.call('INCRBY', KEYS[1], redis.call('GET', KEYS[2]))", 2, a, b) == 5
    assert client.dbsize() == 2 and sorted(client.scan_iter()) == [a, b] and client.randomkey() in (a, b)
    await_event("a read is direct", lambda: client.get(a) == "5" and client.info("bulkhead")["direct_reads"] > 0)

    blocked = send(primary, ["BLPOP", "queue", "0"])
    await_event("it blocks", lambda: client.info("clients")["blocked_clients"] == 1)
    client.rpush("queue", "job")
    assert lines(blocked, 5)[-1] == "job"
    assert client.blpop(["queue", "other"], 0.01) is None
    client.xgroup_create("stream", "group", mkstream=True)
    client.xadd("stream", {"f": "v"}, id="1-1")
    assert client.xreadgroup("group", "consumer", {"stream": ">"}) == [["stream", [("1-1", {"f": "v"})]]]
    assert call(primary, "FUNCTION", "LOAD", library("f", 1)) == "f"
    assert "already exists" in call(primary, "FUNCTION", "LOAD", library("f", 1))
    assert "at most 4 MiB" in call(primary, "FUNCTION", "LOAD", library("large", 1, 4 << 20))

    subscribers = [node.client().pubsub() for node in (primary, *replicas)]
    for subscriber in subscribers:
        subscriber.subscribe("news")
        assert subscriber.get_message(timeout=60)["type"] == "subscribe"
    client.publish("news", "hello")
    assert [subscriber.get_message(timeout=60)["data"] for subscriber in subscribers] == ["hello"] * 3

    for words in (["GET", a], ["MGET", a, b], ["DBSIZE"], ["SCAN", 0], ["RANDOMKEY"], ["EVAL", "return 1", 0],
                  ["FUNCTION", "LIST"], ["XREAD", "STREAMS", "stream", 0]):
        assert call(replicas[0], *words) == "READONLY"
    for words in (["SET", a, 1], ["MSET", a, 1, b, 1], ["FLUSHALL"], ["PUBLISH", "news", 1], ["BLPOP", "queue", 0]):
        assert call(replicas[0], *words) == stale(replicas[0], *words) == "READONLY"
    await_stale(replicas, ["5", "3"], "MGET", a, b)
    await_stale(replicas, [1, "1-1", "1-1", [["consumer", "1"]]], "XPENDING", "stream", "group")
    await_stale(replicas, 1, "FCALL", "f", 0)
    assert call(primary, "FUNCTION", "DELETE", "f") == call(primary, "FLUSHALL") == "OK"
    assert "not found" in call(primary, "FUNCTION", "DELETE", "f")
    await_stale(replicas, 0, "DBSIZE")
    await_stale(replicas, [], "FUNCTION", "LIST")


def test_cluster_mode_redirects_to_the_primary(make_mesh):
    _, primary, (replica, _) = start(make_mesh, cluster_enabled="yes")
    assert call(primary, "SET", "key", 1) == "OK"
    for words in (["GET", "key"], ["SET", "key", 2], ["PUBLISH", "key", 1]):
        assert call(replica, *words).endswith(f"12539 127.0.0.1:{primary.port}")
    for words in (["DBSIZE"], ["FLUSHALL"], ["FUNCTION", "LOAD", library("f", 1)]):
        assert call(replica, *words) == "READONLY"
    await_stale([replica], "1", "GET", "key")


def test_nothing_shows_a_write_that_no_majority_has(make_mesh):
    _, primary, replicas = start(make_mesh, (2, 2, 2), worker_stall_ms=600000, notify_keyspace_events="KA")
    (a, queue), (b, other) = primary.keys_on(0, 2, "a"), primary.keys_on(1, 2, "b")
    assert call(primary, "XGROUP", "CREATE", "stream", "group", "$", "MKSTREAM") == "OK"
    listener = send(primary, ["PSUBSCRIBE", "*"])
    assert lines(listener, 6)[-1] == ":1"
    served = [send(primary, ["BLPOP", queue, "0"]),
              send(primary, ["XREADGROUP", "GROUP", "group", "c", "BLOCK", "0", "STREAMS", "stream", ">"])]
    await_event("both block", lambda: primary.client().info("clients")["blocked_clients"] == 2)
    assert call(primary, "PUBLISH", "channel", "committed") == 1
    harness.receive(listener, lambda data: data.endswith(b"committed\r\n"))

    with frozen_workers(replicas):
        writer = send(primary, ["MULTI"], ["SADD", a, "x"], ["SADD", b, "y"], ["RPUSH", queue, "job"],
                      ["XADD", "stream", "*", "f", "v"], ["PUBLISH", "channel", "uncommitted"], ["EXEC"])
        await_event("it has been executed", lambda: key_count(primary) == 3)
        readers = [send(primary, words) for words in (
            ["SCARD", a], ["GET", a], ["EXISTS", a, b], ["SUNION", other, a], ["DBSIZE"], ["KEYS", "*"], ["SCAN", "0"],
            ["RANDOMKEY"], ["LLEN", queue], ["XREAD", "BLOCK", "1", "STREAMS", "stream", "$"])]
        writers = [send(primary, words) for words in (
            ["EVAL", "return redis.call('SCARD', KEYS[1])", "1", a], ["BLPOP", queue, "0.01"], ["MSET", other, "1", queue, "1"],
            ["FUNCTION", "LOAD", library("f", 1)], ["FLUSHALL"])]
        assert lines(writer, 7)[-1].startswith("-UNCERTAIN")
        for link in served:
            assert lines(link, 1)[0].startswith("-UNCERTAIN")
        for link in readers:
            assert lines(link, 1)[0].startswith("-NOQUORUM")
        for link in writers:
            assert lines(link, 1)[0].startswith(("-UNCERTAIN", "-NOQUORUM"))
        assert stale(primary, "SCARD", a).startswith("NOQUORUM")
        assert lines(listener, 1) == []
        assert lines(send(primary, ["SUBSCRIBE", "channel"]), 6)[-1] == ":1"


def test_without_a_majority_only_readonly_clients_read(make_mesh):
    mesh, primary, replicas = start(make_mesh, relayed=True)
    assert call(primary, "SET", "key", "old") == "OK"
    blocked = send(primary, ["BLPOP", "queue", "0"])
    await_event("it blocks", lambda: primary.client().info("clients")["blocked_clients"] == 1)
    mesh.partition([primary], replicas, mode="silent")
    successor = primary_of(replicas)
    await_event("the successor writes", lambda: call(successor, "SET", "key", "new") == "OK")
    for words in (["GET", "key"], ["DBSIZE"], ["SET", "key", "lost"], ["PUBLISH", "channel", 1]):
        assert call(primary, *words).startswith("NOQUORUM")
    assert lines(blocked, 1)[0].startswith("-NOQUORUM")
    assert stale(primary, "GET", "key") == "old"
    mesh.heal()
    await_stale([primary], "new", "GET", "key")


def test_void_writes_are_replaced(make_mesh):
    mesh, primary, replicas = start(make_mesh, relayed=True, appendfsync="always", worker_stall_ms=600000)
    large = "x" * (1 << 20)  # its partition is copied in pieces
    assert call(primary, "MSET", "counter", 1, "{large}", large, "deleted", "kept") == "OK"
    assert call(primary, "FUNCTION", "LOAD", library("f", 1)) == "f"
    await_stale(replicas, 1, "FCALL", "f", 0)
    with frozen_workers(replicas):
        writer = send(primary, ["MULTI"], ["INCRBY", "counter", "10"], ["APPEND", "{large}", "void"], ["DEL", "deleted"],
                      ["MSET", "void", "1", "{large}void", "1"], ["FUNCTION", "LOAD", "REPLACE", library("f", 2)], ["EXEC"])
        await_event("it has been executed", lambda: key_count(primary) == 4)
        for node in replicas:
            node.crash()
    assert lines(writer, 7)[-1].startswith("-UNCERTAIN")
    mesh.partition([primary], replicas)
    for node in replicas:
        node.start()
    successor = primary_of(replicas)
    await_event("the successor writes", lambda: call(successor, "SET", "new", 1) == "OK")
    assert not isinstance(stale(primary, "EXISTS", "void"), int)
    mesh.heal()
    for _ in range(2):
        await_stale(mesh, ["1", "1", "kept", None, None], "MGET", "new", "counter", "deleted", "void", "{large}void")
        await_stale(mesh, len(large), "STRLEN", "{large}")
        await_stale(mesh, 1, "FCALL", "f", 0)
        primary.stop()
        primary.start()


def test_a_read_removes_what_it_treats_as_expired(make_mesh):
    _, primary, replicas = start(make_mesh, (2, 2, 2))
    assert call(primary, "DEBUG", "SET-ACTIVE-EXPIRE", 0) == "OK"
    (home,), (foreign,) = primary.keys_on(0, 1, "a"), primary.keys_on(1, 1, "b")
    client = primary.client()

    def outlive(milliseconds):
        start_s, start_us = client.time()
        await_event("it has expired", lambda: (now := client.time()) and
                    (now[0] - start_s) * 1000 + (now[1] - start_us) / 1000 > milliseconds + 1)

    for read in (lambda: client.scard(foreign), lambda: client.sunion(home, foreign), lambda: client.sunion(foreign, home),
                 client.keys, lambda: list(client.scan_iter()), lambda: client.eval_ro("return #redis.call('KEYS', '*')", 0),
                 lambda: client.eval("return #redis.call('SCAN', 0, 'COUNT', 1000)[2]", 0)):
        client.pipeline().sadd(foreign, "x").pexpire(foreign, 5).execute()
        outlive(5)
        assert key_count(primary) == 1
        assert not read()
        assert key_count(primary) == 0
    fields = [f"field{i}" for i in range(100)]
    pipe = client.pipeline().hset("hash", mapping=dict.fromkeys(fields + ["kept"], 1))
    pipe.execute_command("HPEXPIRE", "hash", 5, "FIELDS", len(fields), *fields).execute()
    outlive(5)
    assert client.hlen("hash") == 1
    assert client.info("stats")["expired_subkeys"] == len(fields)
    await_stale(replicas, 1, "DBSIZE")


def test_a_restart_of_a_worker_is_only_a_pause(make_mesh):
    mesh, primary, replicas = start(make_mesh, (2, 2, 2))
    epoch = primary.cluster_status()["primary"]["epoch"]
    counters = [Counter([primary], "n") for _ in range(3)]
    for i in range(long_or_short(100, 6)):
        counters[0].await_progress()
        node = replicas[0] if i % 3 == 2 else primary
        node.await_successor(node.kill("worker", i % 2)[0])
    assert check_counters(counters) == set()
    assert primary.cluster_status()["primary"]["epoch"] == epoch
    await_stale(mesh, call(primary, "GET", "n"), "GET", "n")
