"""`consistency = strong` on the side of workers and proxies: what a reply may show, and when it leaves."""
import contextlib
import signal
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
import redis

import harness
from harness import await_event, long_or_short, seeded
from power import Disk
from support.failover import Counter, ask, call, check_counters, connection, primary_of, try_call
from support.functions import library
from support.processes import frozen, frozen_workers
from support.strong import await_stale, key_count, serving_primary, stale, start
from support.wires import lines, send


def test_commands_work_on_the_primary_and_replicas_need_readonly(make_mesh):
    _, primary, replicas = start(make_mesh, (2, 2, 4))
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


@pytest.mark.parametrize("cluster", [False, True])
def test_clients_leave_a_primary_whose_gossip_stalls(make_mesh, cluster):
    mesh = make_mesh((1, 1, 1), start=False, consistency="strong", worker_stall_ms=600000)
    for node in mesh:
        node.settings.update({"cluster_enabled": "yes"} if cluster else {"sentinel_port": harness.free_port()})
    mesh.start()
    primary = serving_primary(mesh)
    replicas = [node for node in mesh if node is not primary]
    errors = ["-CLUSTERDOWN"] if cluster else []
    listener, blocked = send(primary, ["SUBSCRIBE", "channel"]), send(primary, ["BLPOP", "queue", "0"])
    assert lines(listener, 6)[-1] == ":1"
    await_event("it blocks", lambda: primary.client().info("clients")["blocked_clients"] == 1)
    with frozen([primary.pid("gossip")]):
        assert lines(listener, 1) == []
        assert [line.split()[0] for line in lines(blocked, 1)] == errors
        writer = send(primary, ["SET", "key", "lost"])
        assert [line.split()[0] for line in lines(writer, 1)] == errors
        if cluster:
            assert {port for _, _, (_, port, *_), *_ in call(primary, "CLUSTER", "SLOTS")} < {node.port for node in replicas}
        assert call(serving_primary(replicas), "SET", "key", "new") == "OK"
    await_stale([primary], "new", "GET", "key")


@pytest.mark.parametrize("port", ["sentinel_port", "primary_port"])
def test_clients_that_can_find_the_primary_are_closed_instead_of_getting_errors(make_mesh, port):
    """Celery exits at NOQUORUM and UNCERTAIN. No later reply may take the place of the missing one."""
    mesh = make_mesh((2, 2, 2), start=False, consistency="strong", worker_stall_ms=600000)
    for node in mesh:
        node.settings[port] = harness.free_port()
    primary = serving_primary(mesh.start())

    def check(*commands):
        for link in [send(primary, ["PING"], words, ["PING"]) for words in commands]:
            assert lines(link, 2) == ["+PONG"]

    with frozen_workers([node for node in mesh if node is not primary]):
        writer = send(primary, ["MULTI"], ["MSET", "a", 1, "b", 1], ["EXEC"], ["PING"])
        await_event("it has been executed", lambda: key_count(primary) == 2)
        for _ in "in flight", "refused":
            check(["GET", "a"], ["INCR", "a"], ["MSET", "a", 1, "b", 1], ["BRPOP", "{a}q", 1], ["BRPOP", "{a}q", "{b}q", 1],
                  ["EVAL", "return redis.call('GET', KEYS[1])", 1, "a"], ["PUBLISH", "channel", 1], ["DBSIZE"], ["RANDOMKEY"])
        assert lines(writer, 3) == ["+OK", "+QUEUED"]
        assert {"errorstat_NOQUORUM", "errorstat_UNCERTAIN"} <= set(primary.client().info("errorstats"))


def test_a_cluster_client_leaves_a_primary_that_is_cut_off(make_mesh):
    mesh, primary, replicas = start(make_mesh, (1, 1, 1), relayed=True, cluster_enabled="yes")
    assert call(primary, "SET", "key", "old") == "OK"
    listener = send(primary, ["SUBSCRIBE", "channel"])
    assert lines(listener, 6)[-1] == ":1"
    mesh.partition([primary], replicas, mode="silent")
    assert lines(listener, 1) == []
    assert lines(send(primary, ["SET", "key", "lost"]), 1)[0].startswith("-CLUSTERDOWN")

    def follow_slot_map():
        with connection(primary.port) as link:
            (first, last, (_, port, *_), *_), *_ = ask(link, "CLUSTER", "SLOTS")
        assert (first, last) == (0, 16383)
        return port != primary.port
    await_event("it lists all slots under another node", follow_slot_map, every=0.02)
    assert call(serving_primary(replicas), "GET", "key") == "old"
    assert call(primary, "ROLE")[0] == primary.client().info("replication")["role"] == "slave"
    await_event("its status names no primary", lambda: "last primary" in primary.ctl("cluster", "status"), every=0.02)


def test_writes_that_an_abandoned_handover_held_succeed(make_mesh):
    _, primary, (successor, _) = start(make_mesh, (2, 2, 2), worker_stall_ms=600000)
    counters = [Counter([primary], "n") for _ in range(3)]
    await_event("it lists the replica", lambda: f"port={successor.port},state=online" in call(primary, "INFO", "replication"), every=0.02)
    with frozen([successor.pid("worker", 0)]):
        counters[0].await_progress()
        assert call(primary, "FAILOVER", "TO", "127.0.0.1", successor.port, "TIMEOUT", 300) == "OK"
        await_event("it gives up", lambda: "a handover failed" in primary.log())
    assert check_counters(counters) == set()


def test_a_handover_after_an_upgrade_waits_for_the_writes_in_flight(make_mesh):
    """An upgrade numbers the routes anew, so a later handover begins under a number that the proxy has once drained."""
    _, primary, replicas = start(make_mesh, (2, 2, 2), worker_stall_ms=600000)

    def upgrade():
        primary.ctl("upgrade")
        assert serving_primary([primary, *replicas]) is primary

    def abandon_handover(*requests):
        await_event("it lists the successor", lambda: f"port={replicas[0].port},state=online" in call(primary, "INFO", "replication"), every=0.02)
        keys = key_count(primary)
        with frozen_workers(replicas):
            writer = send(primary, *requests)
            await_event("the writes have run", lambda: key_count(primary) == keys + len(requests))
            assert call(primary, "FAILOVER", "TO", "127.0.0.1", replicas[0].port, "TIMEOUT", 100) == "OK"
            await_event("it gives up", lambda: "no-failover" in call(primary, "INFO", "replication"), every=0.02)
        return writer

    upgrade()
    abandon_handover()
    upgrade()
    for number in range(4):
        assert lines(abandon_handover(["SET", f"key{number}", "value"]), 1) == ["+OK"]


def test_a_job_that_is_pushed_as_a_handover_begins_is_delivered_or_stays_queued(make_mesh):
    """The consumer waits on two shards, so its proxy pops only when the push is committed, which also ends the drain."""
    _, primary, replicas = start(make_mesh, (2, 2, 2), worker_stall_ms=600000, proxies=2, proxy_balance="spread")
    nodes = [primary, *replicas]
    for _ in range(12):
        primary = serving_primary(nodes)
        replicas = [node for node in nodes if node is not primary]
        (high,), (low,) = primary.keys_on(0, 1, "high"), primary.keys_on(1, 1, "low")
        await_event("it lists the successor", lambda: f"port={replicas[0].port},state=online" in call(primary, "INFO", "replication"), every=0.02)
        with ThreadPoolExecutor(1) as pool:
            popped = pool.submit(try_call, primary, "BRPOP", high, low, 0)
            await_event("it blocks", lambda: primary.client().info("clients")["blocked_clients"] == 1)
            with frozen_workers(replicas):
                producer = send(primary, ["LPUSH", low, "job"])
                await_event("the push has run", lambda: key_count(primary) == 1)
                assert call(primary, "FAILOVER", "TO", "127.0.0.1", replicas[0].port, "TIMEOUT", 20000) == "OK"
            assert lines(producer, 1) == [":1"]
        await_event("the successor serves", lambda: serving_primary(nodes) is replicas[0])
        assert (popped.result() == [low, "job"]) + call(replicas[0], "DEL", low) == 1, popped.result()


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
        assert stale(primary, "EVAL_RO", "return redis.call('SCARD', KEYS[1])", 1, a).startswith("NOQUORUM")
        assert lines(listener, 1) == []
        assert lines(send(primary, ["SUBSCRIBE", "channel"]), 6)[-1] == ":1"
        keys = key_count(primary)
        assert call(primary, "SET", "refused", 1).startswith("NOQUORUM") and key_count(primary) == keys
    await_event("it writes again", lambda: any(try_call(node, "SET", "after", 1) == "OK" for node in (primary, *replicas)))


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


def test_the_lease_is_checked_after_the_read(make_mesh):
    """The read is admitted under the lease, and runs when another node is the primary."""
    _, primary, replicas = start(make_mesh, (1, 1, 1), worker_stall_ms=600000)
    assert call(primary, "RPUSH", "list", "old") == 1
    with contextlib.ExitStack() as gossip_is_frozen:
        with frozen_workers([primary]):
            reader = send(primary, ["LPOS", "list", "old"])  # not a direct read
            await_event("the proxy has it", lambda: "cmd=lpos" in call(primary, "CLIENT", "LIST"))
            gossip_is_frozen.enter_context(frozen([primary.pid("gossip")]))
            assert call(serving_primary(replicas), "LPUSH", "list", "new") == 2
        assert lines(reader, 1)[0].startswith("-NOQUORUM")


def test_uncommitted_writes_are_replaced(make_mesh):
    mesh, primary, replicas = start(make_mesh, relayed=True, worker_stall_ms=600000)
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
    with frozen_workers([successor]):  # so that it gets no copy
        mesh.heal()
        await_event("health reports its readers", lambda: "reads get LOADING" in primary.ctl("health", check=False).stdout, every=0.1)
        assert lines(send(primary, ["READONLY"], ["EXISTS", "void"]), 2)[-1].startswith("-LOADING")
    for shards in None, primary.shards + 1:
        if shards:  # the replacement is in its files
            primary.stop()
            primary.shards = shards
            primary.start()
        await_stale(mesh, ["1", "1", "kept", None, None], "MGET", "new", "counter", "deleted", "void", "{large}void")
        await_stale(mesh, len(large), "STRLEN", "{large}")
        await_stale(mesh, 1, "FCALL", "f", 0)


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


@pytest.mark.parametrize("connections", [1, 24])
def test_a_bulk_load_waits_for_the_majority(make_mesh, connections):
    """Otherwise it overruns the backlog, and no replica has complete data while they all copy it."""
    _, primary, replicas = start(make_mesh, (2, 1, 1), worker_stall_ms=600000)
    count, value = 48, "x" * 1000000
    requests = [[("SET", f"key{i}", value) for i in range(first, count, connections)] for first in range(connections)]

    def load(commands):
        with contextlib.suppress(ConnectionError):
            return lines(send(primary, *commands), len(commands))
        return []

    with ThreadPoolExecutor(connections) as clients, frozen_workers(replicas):
        replies = [line for some in clients.map(load, requests) for line in some]
        assert 0 < key_count(primary) < count // 3
        assert all(line.startswith(("-UNCERTAIN", "-NOQUORUM")) for line in replies)
    await_event("it writes again", lambda: any(try_call(node, "SET", "after", 1) == "OK" for node in (primary, *replicas)))
    assert not any("more has arrived" in node.log() for node in replicas)


def test_a_held_pop_is_not_repeated_after_a_restart_of_its_worker(make_mesh):
    _, primary, replicas = start(make_mesh, (1, 1, 1), worker_stall_ms=600000)
    blocked = send(primary, ["BLPOP", "queue", "0"])
    await_event("it blocks", lambda: primary.client().info("clients")["blocked_clients"] == 1)
    with frozen_workers(replicas):
        writer = send(primary, ["RPUSH", "queue", "first", "second"])
        await_event("it has been executed", lambda: key_count(primary) == 1)
        primary.await_successor(primary.kill("worker", 0)[0])
        assert lines(blocked, 1)[0].startswith("-UNCERTAIN") and lines(writer, 1)[0].startswith("-UNCERTAIN")
        assert key_count(primary) == 1


def test_a_cold_start_on_the_primary_keeps_what_was_acknowledged(make_mesh):
    mesh, primary, _ = start(make_mesh, (2, 2, 2), core_dump="no")
    keys = primary.keys_on(0, 1, "a") + primary.keys_on(1, 1, "b")
    primary.expect_errors("SIGSEGV", "COLD START")
    assert call(primary, "FUNCTION", "LOAD", library("f", 1)) == "f"
    assert call(primary, "MSET", keys[0], 1, keys[1], 1) == "OK"
    primary.await_successor(primary.kill("worker", 0, signal.SIGSEGV)[0])
    await_event("it writes again", lambda: any(try_call(node, "SET", "after", 1) == "OK" for node in mesh))
    await_stale(mesh, ["1", "1", "1"], "MGET", *keys, "after")
    await_stale(mesh, 1, "FCALL", "f", 1, keys[0])


def test_a_replica_holds_a_message_until_it_is_committed(make_mesh):
    _, primary, (replica, *others) = start(make_mesh, (1,) * 5, worker_stall_ms=600000)
    listener = send(replica, ["SUBSCRIBE", "channel"])
    assert lines(listener, 6)[-1] == ":1"
    for number in range(20):
        call(primary, "PUBLISH", "channel", number)
        assert lines(listener, 7)[-1] == str(number)
    with frozen_workers(others):
        assert call(primary, "PUBLISH", "channel", "uncommitted").startswith("UNCERTAIN")
        assert lines(listener, 1) == []


def test_an_invalidation_waits_for_the_majority(make_mesh):
    _, primary, replicas = start(make_mesh, (1, 1, 1), worker_stall_ms=600000)
    cache = send(primary, ["HELLO", "3"], ["CLIENT", "TRACKING", "ON"], ["GET", "key"], ["GET", "other"], ["PING"])
    harness.receive(cache, lambda data: data.endswith(b"+PONG\r\n"))
    assert call(primary, "SET", "key", 1) == "OK"
    assert lines(cache, 6)[-1] == "key"
    with frozen_workers(replicas):
        assert call(primary, "SET", "other", 1).startswith("UNCERTAIN")
        assert lines(cache, 4) in ([], [">2", "$10", "invalidate", "_"])  # it is closed, or forgets all keys


class PairWriter(threading.Thread):
    """Counts in keys of two shards at once, until it gets an error."""

    def __init__(self, node, keys):
        super().__init__(daemon=True)
        self.client, self.keys = node.client(), keys
        self.answered = int(self.client.get(keys[0]) or 0)
        self.start()

    def run(self):
        with contextlib.suppress(redis.RedisError, OSError, ValueError):
            while self.keys and self.client.mset(dict.fromkeys(self.keys, self.answered + 1)):
                self.answered += 1

    def await_progress(self, count):
        goal = self.answered + count
        await_event("it counts", lambda: self.answered >= goal or not self.is_alive())


def start_on_disks(make_mesh, rng, **options):
    mesh = make_mesh((2, 2, 2), start=False, consistency="strong", **options)
    disks = [Disk(node.directory, rng) for node in mesh]
    for node, disk in zip(mesh, disks):
        node.environment = disk.environment
    return mesh.start(), dict(zip(mesh, disks))


def test_a_replica_recovers_to_one_cut(make_mesh):
    """Each shard loses another part of its WAL. Only a message of the gossip process would tell."""
    rng = seeded()
    mesh, disks = start_on_disks(make_mesh, rng)
    primary = serving_primary(mesh)
    replica = next(node for node in mesh if node is not primary)
    keys = primary.keys_on(0, 1, "a") + primary.keys_on(1, 1, "b")
    writer = PairWriter(primary, keys)
    for i in range(long_or_short(30, 3)):
        if i % 2:
            assert replica.client().save()
        writer.await_progress(rng.randrange(50, 200))
        replica.crash()
        disks[replica].fail()
        replica.start()
        await_event("it votes again", lambda: replica.cluster_status()["vote"] == "voter", every=0.02)
    writer.keys = []
    writer.join()
    assert "not at the same cut" not in replica.log()
    await_stale(mesh, call(primary, "MGET", *keys), "MGET", *keys)


@pytest.mark.parametrize("settings", [{}, {"appendfsync": "everysec"}], ids=["default", "everysec"])
def test_acknowledged_writes_survive_a_power_failure_of_all_nodes(make_mesh, settings):
    rng = seeded()
    mesh, disks = start_on_disks(make_mesh, rng, **settings)
    assert ("appendfsync everysec is ignored" in mesh[0].log()) == bool(settings)
    keys = mesh[0].keys_on(0, 1, "a") + mesh[0].keys_on(1, 1, "b")
    for _ in range(long_or_short(20, 2)):
        primary = serving_primary(mesh)
        writer = PairWriter(primary, keys)
        writer.await_progress(rng.randrange(5, 30))
        for node in mesh:
            node.crash()
            disks[node].fail()
        writer.join()
        for node in rng.sample(mesh, 3):
            node.start()
        first, second = call(serving_primary(mesh), "MGET", *keys)
        assert first == second and int(first) - writer.answered in (0, 1)


@pytest.mark.parametrize("is_together", long_or_short([False, True], [False]))
def test_stopping_the_majority_loses_no_job(make_mesh, is_together):
    mesh, primary, replicas = start(make_mesh, (2, 1, 1), shutdown_timeout=30)
    assert call(primary, "RPUSH", "jobs", *range(5000)) == 5000
    if not is_together:
        assert replicas[0].stop() == 0
    for node in replicas:
        node.process.terminate()
    replies = []
    with connection(primary.port) as link:
        await_event("a pop fails", lambda: replies.append(ask(link, "LPOP", "jobs")) or not replies[-1].isdigit(), every=0.02)
    assert replies.pop().startswith("NOQUORUM") and [node.process.wait(60) for node in replicas] == [0, 0]
    replicas[0].start()
    assert call(serving_primary([node for node in mesh if node.is_running()]), "LLEN", "jobs") == 5000 - len(replies)
