"""Pipelined requests share a two-phase commit, and no client can tell (PROTOCOLS 4, "Groups")."""
import contextlib
import itertools
import signal
import threading

import pytest

import plain_client
from harness import await_event, long_or_short, seeded
from power import Disk
from support import failover, processes, strong
from support.cross_shard import LIBRARY, SHARDS, cost_of, start
from support.processes import kill_everything, stopped
from support.wal import logged
from support.wires import allow_early_reply, await_pause, call, connect, lines, pipeline, run, send
from wire import Closed, Connection  # pylint: disable=wrong-import-order

FRESH = itertools.count()


def push(key, value):
    return ("FCALL", "push", "1", key, str(value))


def push_undeclared(declared, key, value):
    """A script that the proxy has not seen before, and that uses a key which it does not declare."""
    return ("EVAL", f"return redis.call('RPUSH', ARGV[1], ARGV[2]) -- {next(FRESH)}", "1", declared, key, str(value))


@pytest.mark.parametrize("kind", ["FCALL", "multi-shard script", "LMOVE", "MULTI", "WATCH", "multi-shard WATCH", "PUBLISH", "keyspace events", "SCAN",
                                  "RANDOMKEY", "DBSIZE", "SCRIPT LOAD"])
def test_a_pipeline_is_sent_without_waiting_for_replies(make_cluster, kind):
    cluster, (a, b), wire, other = start(make_cluster, shards=2, notify_keyspace_events="E$")
    if kind == "keyspace events":
        _, (listener,) = connect(cluster, 1)
        call(listener, "SUBSCRIBE", "__keyevent@0__:set")
    commands = {"FCALL": [push(a, 1), push(b, 1)],
                "multi-shard script": [("FCALL", "push_all", "2", a, b, "1")],
                "LMOVE": [("RPUSH", a, "1"), ("LMOVE", a, b, "LEFT", "RIGHT"), ("LPOP", b), ("PING",)],
                "MULTI": [("MULTI",), ("SET", a, "1"), ("RENAME", a, b), ("EXEC",)],
                "WATCH": [("WATCH", a, a), ("MULTI",), ("INCR", a), ("EXEC",)],
                "multi-shard WATCH": [("WATCH", a, b, b), ("MULTI",), ("INCR", a), ("EXEC",)],
                "PUBLISH": [("SET", a, "1"), ("PUBLISH", b, "changed")],
                "keyspace events": [("SET", a, "1"), ("SET", b, "1")],
                "SCAN": [("SCAN", "0")],
                "RANDOMKEY": [("SET", a, "1"), ("RANDOMKEY",)],
                "DBSIZE": [("SET", a, "1"), ("DBSIZE",)],
                "SCRIPT LOAD": [("SCRIPT", "LOAD", "return 1")]}[kind] * 3
    with stopped(cluster, "worker", 0), stopped(cluster, "worker", 1):
        pipeline(wire, *commands, ("SELECT", "1"))
        await_event("the last command has run", lambda: b" db=1 " in call(other, "CLIENT", "LIST"))
    replies = [wire.read() for _ in commands]
    assert not [reply for reply in replies if isinstance(reply, Exception)]
    assert "WATCH" not in kind or replies[3::4] == [[1], [2], [3]]


def test_one_shard_needs_no_group_to_count_and_pick_keys(make_cluster):
    cluster, _, wire, other = start(make_cluster, shards=1)
    commands = [("SET", "a", "1"), ("DBSIZE",), ("RANDOMKEY",), ("DEL", "a"), ("DBSIZE",), ("RANDOMKEY",)]
    with stopped(cluster, "worker", 0):
        pipeline(wire, *commands, ("SELECT", "1"))
        await_event("the last command has run", lambda: b" db=1 " in call(other, "CLIENT", "LIST"))
    assert [wire.read() for _ in commands][1:] == [1, b"a", 1, 0, None]


def random_commands(rng, keys, number):
    a, b, c = rng.sample(keys, 3)
    value = str(number)
    simple = [push(a, value), ("FCALL", "push_all", "3", a, b, c, value), ("RPUSH", a, value), ("LPOP", a),
              ("LRANGE", a, "-2", "-1"), ("LMOVE", a, b, "LEFT", "RIGHT"), ("RENAME", a, b), ("EXISTS", a, b, c),
              ("COPY", a, b, "REPLACE"), ("INCR", a + "n"), ("MGET", a + "n", b + "n"), ("DEL", a),
              ("DBSIZE",), ("PING",), ("PUBLISH", a, value), ("FCALL", "tell", "2", a, b, value, "3"),
              ("LMPOP", "2", a, b, "LEFT"), ("SORT", a, "LIMIT", "0", "3", "STORE", b)]
    rare = [[push_undeclared(a, b, value)], [("SELECT", str(number % 2))], [("FCALL", "push_all", "2", a, b + "n", value)],
            [("INCR", a)], [("FCALL", "tell", "1", a, value, "300")], [("DEL", a + "n")], [("UNWATCH",)], [("WATCH", c)],
            [("MULTI",), ("NO SUCH COMMAND",), ("EXEC",)]]
    queue = [("MULTI",), *rng.choices(simple, k=rng.choice([1, 5])), ("EXEC",)]
    watched = [("WATCH", *rng.choices([a, b, c], k=rng.randint(1, 3))), *rng.choices(simple, k=rng.randint(0, 1)), *queue]
    return rng.choices([[rng.choice(simple)], queue, watched, rng.choice(rare)], [70, 10, 10, 10])[0]


def messages_until_end(wire, listener):
    call(wire, "PUBLISH", "end", "")
    return list(itertools.takewhile(lambda message: message[2] != b"end", iter(listener.read, None)))


@pytest.mark.parametrize("events", ["", "E$l"])
def test_random_pipelines_act_as_on_one_shard(make_cluster, events):
    rng = seeded()
    _, keys, wire, listener = start(make_cluster, notify_keyspace_events=events)
    _, _, reference, reference_listener = start(make_cluster, notify_keyspace_events=events, shards=1)
    for connection in listener, reference_listener:
        call(connection, "PSUBSCRIBE", "*")
    numbers = itertools.count()
    for _ in range(long_or_short(3000, 100)):
        commands = [c for _ in range(rng.randint(2, 20)) for c in random_commands(rng, keys, next(numbers))]
        assert list(zip(commands, map(repr, run(wire, *commands)))) == list(zip(commands, map(repr, run(reference, *commands))))
        # The two halves of a command that moves an element have no order between shards.
        ours, theirs = ([m for m in messages_until_end(*pair) if not m[2].endswith(b"pop")]
                        for pair in ((wire, listener), (reference, reference_listener)))
        assert ours == theirs, commands
    assert call(wire, "MGET", *keys) == call(reference, "MGET", *keys)
    call(wire, "UNWATCH")
    await_event("no watcher is left", lambda: b"total_watched_keys:0" in call(wire, "INFO", "clients"))


def watched_increment(*keys):
    return [("WATCH", *keys), ("MULTI",), *(("INCR", key) for key in keys), ("EXEC",)]


def test_watches_of_an_aborted_group_begin_again(make_cluster):
    _, (a, b, c, d), wire, _ = start(make_cluster)
    replies = run(wire, push(c, 1), *watched_increment(a), *watched_increment(a, b), *watched_increment(b, a), push_undeclared(c, d, 1))
    assert [reply for reply in replies if isinstance(reply, list)] == [[1], [2, 1], [2, 3]]


def test_a_watch_behind_a_blocked_command_begins_when_that_has_ended(make_cluster):
    cluster, (a, b, c, _), wire, other = start(make_cluster)
    pipeline(wire, push(a, 1), ("BLPOP", b, "0"), *watched_increment(c))
    await_event("the client is blocked", lambda: cluster.client().info("clients")["blocked_clients"] == 1)
    call(other, "INCR", c)
    call(other, "RPUSH", b, "x")
    assert [wire.read() for _ in range(6)][-1] == [2]


def test_a_closed_connection_leaves_no_watcher_in_a_group(make_cluster):
    cluster, (a, b, c, _), wire, other = start(make_cluster)
    with stopped(cluster, "proxy", 0):
        pipeline(wire, push(c, 1), ("WATCH", a, b), push(c, 2))
        wire.sock.close()
    await_event("it has run", lambda: call(other, "LLEN", c) > 0)
    await_event("no watcher is left", lambda: b"total_watched_keys:0" in call(other, "INFO", "clients"))


def only_one_of_two_watchers_succeeds(cluster, keys, *wires):
    for wire in wires:
        call(wire, "WATCH", *keys[:2])
    with stopped(cluster, "proxy", 0):  # it then reads both in one turn
        for wire in wires:
            pipeline(wire, ("MULTI",), ("INCR", keys[1]), ("EXEC",))
    return [[wire.read() for _ in range(3)][-1] for wire in wires].count(None) == 1


def test_a_watch_sees_the_earlier_members_of_its_group(make_cluster):
    assert only_one_of_two_watchers_succeeds(*start(make_cluster))


def serves_a_blocked_client_in_between(cluster, keys, wire, blocked, is_multi_shard):
    call(wire, "DEL", *keys)
    blocked.send("BLPOP", keys[1], "0")
    await_event("the client is blocked", lambda: cluster.client().info("clients")["blocked_clients"] == 1)
    call(wire, "LLEN", keys[1])  # follows BLPOP in the ring
    first = ("FCALL", "push_all", "2", *keys[:2], "x") if is_multi_shard else push(keys[1], "x")
    return run(wire, push(keys[0], "x"), first, ("LPOP", keys[1]))[2] is None and blocked.read()[1] == b"x"


@pytest.mark.parametrize("is_multi_shard", [False, True])
def test_a_blocked_client_is_served_before_the_next_command(make_cluster, is_multi_shard):
    assert serves_a_blocked_client_in_between(*start(make_cluster), is_multi_shard)


def test_members_of_an_aborted_group_count_once(make_cluster):
    cluster, keys, wire, _ = start(make_cluster)
    assert run(wire, push(keys[0], 1), ("INCR", "n"), ("LMOVE", keys[0], keys[1], "LEFT", "LEFT"), push_undeclared(keys[0], keys[1], 2),
               ("INCR", "n")) == [1, 1, b"1", 2, 2]
    stats = cluster.client().info("commandstats")
    assert [stats[f"cmdstat_{name}"]["calls"] for name in ("fcall", "incr", "lmove", "eval")] == [1, 2, 1, 1]


def test_a_rename_does_not_make_the_rest_of_a_transaction_slow(make_cluster):
    cluster, (a, b, *_), wire, _ = start(make_cluster)
    half = [("INCR", a), ("INCR", b), ("LPUSH", b, "x")] * 300
    replies = run(wire, ("MULTI",), *half, ("RENAME", a, b), *half, ("EXEC",))[-1]
    assert replies[:900:3] == replies[1:900:3] == replies[901::3] == list(range(1, 301))
    assert replies[902::3] == list(range(301, 601))
    info = cluster.client().info("everything")
    assert info["cmdstat_incr"]["calls"] == 1200 and plain_client.error_count(info, "WRONGTYPE") == 600
    assert info["cmdstat_lpush"]["failed_calls"] == 600
    assert info["cross_shard_round_trips"] < 20


def test_a_transaction_reads_the_keys_of_other_shards_without_round_trips(make_cluster):
    cluster, keys, wire, _ = start(make_cluster)
    run(wire, *(("RPUSH", key, key) for key in keys))
    replies = run(wire, ("MULTI",), *[("LRANGE", key, "0", "-1") for key in keys] * 100, ("PING",), ("EXEC",))[-1]
    assert replies[:-1] == [[key.encode()] for key in keys] * 100
    assert cluster.client().info("bulkhead")["cross_shard_round_trips"] < 30


def test_the_shard_that_writes_coordinates_a_transaction(make_cluster):
    _, (a, *others), wire, _ = start(make_cluster)
    call(wire, "SADD", a, "member")
    for count, key in enumerate(others, 2):
        replies, round_trips, _ = cost_of(wire, ("MULTI",), ("SUNIONSTORE", key, a), ("DBSIZE",), ("EXEC",))
        assert (replies[-1], round_trips) == ([1, count], 0)


def test_deferred_commands_share_the_round_trip_of_one_that_fails(make_cluster):
    _, (a, b, *_), wire, _ = start(make_cluster)
    script = "redis.call('SET', KEYS[2], 'text') return redis.pcall(ARGV[1], KEYS[2], KEYS[1]).err"
    for command in "LPUSH", "PFMERGE":
        def is_cheap(command=command):  # a worker that is kept from running causes a retry
            (reply,), *cost = cost_of(wire, ("EVAL", script, "2", a, b, command))
            assert reply.startswith(b"WRONGTYPE") and call(wire, "GETDEL", b) == b"text"
            return cost == [1, 0]

        await_event("the script takes one round trip", is_cheap)


def test_a_script_without_declared_keys_goes_to_the_shard_of_its_key(make_cluster):
    cluster, keys, wire, _ = start(make_cluster)
    script = ("EVAL", "return redis.call('INCRBY', 'n:{' .. ARGV[2] .. '}:n', ARGV[1])", "0", "1")
    assert call(wire, *script, keys[1]) == 1
    before = cluster.client().info("bulkhead")["cross_shard_round_trips"]
    assert [call(wire, *script, key) for key in keys * 2] == [1, 2, 1, 1, 2, 3, 2, 2]
    assert cluster.client().info("bulkhead")["cross_shard_round_trips"] == before


def test_pipelined_randomkey_finds_the_keys_of_all_shards(make_cluster):
    _, keys, wire, _ = start(make_cluster)
    replies = run(wire, *[push(key, 1) for key in keys], *[("RANDOMKEY",)] * 200, ("DEL", *keys), ("RANDOMKEY",))
    assert set(replies[len(keys):-2]) == {key.encode() for key in keys} and replies[-1] is None


@pytest.mark.real_time("cpu")
def test_earlier_replies_do_not_wait_for_an_endless_script(make_cluster):
    _, keys, wire, other = start(make_cluster, busy_reply_threshold=100)
    pipeline(wire, push(keys[0], 1), ("FCALL", "spin", "1", keys[1]), push(keys[0], 2))
    assert wire.read() == 1
    await_event("the function is slow", lambda: call(other, "FUNCTION", "STATS")[1])
    assert call(other, "LLEN", keys[0]) == 1
    call(other, "FUNCTION", "KILL")
    assert "killed" in str(wire.read())
    assert wire.read() == 2


@pytest.mark.parametrize("slow", ["single-shard request", "group"])
def test_held_replies_leave_although_a_later_command_is_slow(make_cluster, slow):
    cluster, (a, b), wire, _ = start(make_cluster, shards=2, worker_stall_ms=600000)
    later = [push(b, 1), push(b, 2)] if slow == "group" else [("RPUSH", b, "1"), ("RPUSH", b, "2")]
    with stopped(cluster, "worker", 1):
        pipeline(wire, ("ECHO", "first"), ("INCR", a), *later)
        assert [wire.read(), wire.read()] == [b"first", 1]
    assert [wire.read(), wire.read()] == [1, 2]


def test_a_pause_holds_the_members_that_are_sent_again(make_cluster):
    cluster, keys, wire, other = start(make_cluster)
    with stopped(cluster, "worker", 0):
        pipeline(wire, push(keys[0], 1), push(keys[1], 1))
        await_event("the group is aborted", lambda: cluster.client().info("bulkhead")["commands_sent_again"] > 0)
        other.send("CLIENT", "PAUSE", "60000", "WRITE")
        await_pause(cluster)
    assert other.read() == "OK"
    allow_early_reply(wire)
    assert call(other, "EXISTS", *keys) == 0
    call(other, "CLIENT", "UNPAUSE")
    assert [wire.read(), wire.read()] == [1, 1]


def test_maxmemory_refuses_the_rest_of_a_pipeline(make_cluster):
    _, keys, wire, _ = start(make_cluster, maxmemory="20mb", maxmemory_policy="noeviction")
    replies = run(wire, push(keys[1], 1), ("SETRANGE", keys[0], str(30 << 20), "x"), ("APPEND", keys[0], "x"))
    assert replies[1] > 30 << 20 and "OOM" in str(replies[2])


def test_a_subscriber_finds_the_write_before_the_message(make_cluster):
    cluster, keys, wire, reader = start(make_cluster)
    _, (subscriber,) = connect(cluster, 1)
    call(subscriber, "SUBSCRIBE", keys[1])
    with stopped(cluster, "worker", 0):
        pipeline(wire, ("SET", keys[0], "new"), ("PUBLISH", keys[1], "changed"))
        assert subscriber.read()[2] == b"changed"
        reader.send("GET", keys[0])
        allow_early_reply(reader)
    assert reader.read() == b"new"


class Writer(threading.Thread):
    """Pipelines commands that append their numbers to a list on each of their shards."""

    def __init__(self, wire, keys, rng):
        super().__init__(daemon=True)
        self.wire, self.keys, self.rng = wire, keys, rng
        self.sent, self.answered, self.errors, self.is_over = [], 0, [], False
        self.start()

    def command(self):
        a, b = self.rng.sample(self.keys, 2)
        number = str(len(self.sent))
        keys, command = self.rng.choices([([a], push(a, number)), ([a], ("RPUSH", a, number)), ([b], push_undeclared(a, b, number)),
                                          ([a, b], ("FCALL", "push_all", "2", a, b, number))], [40, 30, 1, 30])[0]
        self.sent.append(keys)
        return command

    def run(self):
        with contextlib.suppress(ConnectionError, Closed):
            while not self.is_over:
                replies = run(self.wire, *(self.command() for _ in range(self.rng.randint(1, 30))))
                self.errors += [reply for reply in replies if not isinstance(reply, int)]
                self.answered += len(replies)

    def await_progress(self):
        goal = self.answered + 50
        await_event("the writer goes on", lambda: self.answered >= goal)

    def end(self, cluster):
        """Returns the lists."""
        self.is_over = True
        self.join(60)
        assert not self.is_alive() and not self.errors
        script = "local all = {} for i, key in ipairs(KEYS) do all[i] = redis.call('LRANGE', key, 0, -1) end return all"
        return [list(map(int, found)) for found in cluster.client().eval(script, len(self.keys), *self.keys)]

    def lists_after(self, count):
        return [[n for n in range(count) if key in self.sent[n]] for key in self.keys]

    def is_in_order(self, cluster):
        """Ends it. The lists must hold a prefix of its commands, which includes the answered ones."""
        lists = self.end(cluster)
        return lists == self.lists_after(max(self.answered, *(max(found, default=-1) + 1 for found in lists)))


def writers_of(cluster, wires):
    rng = seeded()
    return [Writer(wire, [cluster.keys_on(shard, 1, f"list{i}")[0] for shard in range(cluster.shards)], type(rng)(rng.random()))
            for i, wire in enumerate(wires)]


@pytest.mark.real_time("races")
@pytest.mark.parametrize("settings", [{}, logged("always")], ids=["default", "always"])
def test_each_command_runs_once_and_in_order_while_workers_are_killed(make_cluster, settings):
    cluster, _, *wires = start(make_cluster, **settings)
    writers = writers_of(cluster, wires + connect(cluster, 1)[1])
    for i in range(long_or_short(200, 8)):
        writers[i % len(writers)].await_progress()
        cluster.await_successor(cluster.kill("worker", i % SHARDS)[0])
    assert all([writer.is_in_order(cluster) for writer in writers])


@pytest.mark.real_time("races")
def test_each_command_runs_once_and_in_order_through_restarts_and_upgrades(make_cluster):
    cluster, _, *wires = start(make_cluster, restart_deadline_ms=600000, shutdown_deadline_ms=600000)
    writers = writers_of(cluster, wires)
    for how in [("restart", "proxy", "0"), ("restart", "worker", "1"), ("upgrade",)] * long_or_short(50, 1):
        writers[0].await_progress()
        cluster.ctl(*how)
    for writer in writers:
        writer.await_progress()
    assert all([writer.is_in_order(cluster) for writer in writers])


@pytest.mark.real_time("races")
def test_a_killed_proxy_leaves_a_prefix_of_each_pipeline(make_cluster):
    cluster, *_ = start(make_cluster)
    for _ in range(long_or_short(40, 3)):
        cluster.client().flushall()
        writers = writers_of(cluster, connect(cluster, 2)[0])
        writers[0].await_progress()
        cluster.await_successor(cluster.kill("proxy", 0)[0])
        assert all([writer.is_in_order(cluster) for writer in writers])


@pytest.mark.real_time("races")
def test_answered_members_survive_a_power_failure(make_cluster, tmp_path):
    disk = Disk(tmp_path / "node0", seeded())
    cluster, *_ = start(make_cluster, environment=disk.environment, **logged("always"))
    for _ in range(long_or_short(50, 2)):
        cluster.client().flushall()
        writers = writers_of(cluster, connect(cluster, 2)[0])
        writers[0].await_progress()
        kill_everything(cluster)
        disk.fail()
        cluster.start_again()
        for writer in writers:
            lists = writer.end(cluster)
            kept = sorted({n for found in lists for n in found})
            assert kept[:writer.answered] == list(range(writer.answered))
            assert lists == [[n for n in kept if key in writer.sent[n]] for key in writer.keys]


def test_in_strong_mode_members_wait_for_the_majority(make_mesh):
    _, primary, replicas = strong.start(make_mesh, (2, 4, 2), worker_stall_ms=600000)
    assert failover.call(primary, "FUNCTION", "LOAD", LIBRARY) == "groups"
    writer, = writers_of(primary, [Connection(0, timeout=60, sock=primary.connect())])
    for _ in range(long_or_short(200, 3)):
        writer.await_progress()
    assert writer.is_in_order(primary)
    for key, expected in zip(writer.keys, writer.lists_after(writer.answered)):
        strong.await_stale(replicas, list(map(str, expected)), "LRANGE", key, 0, -1)

    (a,), (b,) = primary.keys_on(0, 1, "a"), primary.keys_on(1, 1, "b")
    with processes.frozen_workers(replicas):
        link = send(primary, push(a, 1), push(b, 1), ("LMOVE", a, b, "LEFT", "LEFT"), ("EXISTS", a, b), ("LLEN", b))
        codes = [line.split()[0] for line in lines(link, 5)]
    # Behind a request that was sent alone, the others are refused without having run.
    assert codes[0] == "-UNCERTAIN" and set(codes[1:3]) <= {"-UNCERTAIN", "-NOQUORUM"} and codes[3:] == ["-NOQUORUM"] * 2


@pytest.mark.parametrize("point", ["group.member", "fence.run", "fence.answer", "fence.prepared", "fence.promised",
                                   "fence.before_decision", "fence.decided", "fence.verdict"])
def test_death_at_every_step(make_cluster, fault_programs, point):
    cluster, _, *wires = start(make_cluster, programs=fault_programs, environment={"BULKHEAD_FAULT": f"{point}:25:kill"})
    cluster.expect_errors("killed by SIGKILL")
    writers = writers_of(cluster, wires)
    await_event("workers die of it", lambda: sum(r["deaths"] for r in cluster.status()["roles"]) >= long_or_short(20, 3), 120)
    assert all([writer.is_in_order(cluster) for writer in writers])


def test_only_the_member_that_crashes_its_worker_fails(make_cluster, fault_programs):
    cluster, keys, wire, _ = start(make_cluster, programs=fault_programs, environment={"BULKHEAD_FAULT": "group.member:3:segv"},
                                   core_dump="no", appendonly="yes")
    cluster.expect_errors(rf"killed by {signal.SIGSEGV.name}", "WORKERLOST", r"bulkhead-worker\[0\]")
    replies = run(wire, *(push(keys[0], n) for n in range(4)), push(keys[1], 4))
    assert "WORKERLOST" in str(replies.pop(2)) and replies == [1, 2, 3, 1]
    assert call(wire, "LRANGE", keys[0], "0", "-1") == [b"0", b"1", b"3"]


def test_a_broken_order_of_retries_is_found(make_cluster, fault_programs):
    _, keys, wire, _ = start(make_cluster, programs=fault_programs, environment={"BULKHEAD_BREAK": "group.turn"})
    await_event("a command overtakes a retry", lambda: call(wire, "FLUSHALL") and
                run(wire, push_undeclared(keys[0], keys[1], 1), push(keys[1], 2)) == [2, 1])


def test_a_blocked_client_that_is_passed_over_is_found(make_cluster, fault_programs):
    node = start(make_cluster, programs=fault_programs, environment={"BULKHEAD_BREAK": "group.waiters"})
    await_event("LPOP takes the element", lambda: not serves_a_blocked_client_in_between(*node, False))


def test_a_watch_that_misses_a_member_is_found(make_cluster, fault_programs):
    node = start(make_cluster, programs=fault_programs, environment={"BULKHEAD_BREAK": "group.watch"})
    await_event("both succeed", lambda: not only_one_of_two_watchers_succeeds(*node))
