"""A coordinator does not wait for the multi-shard commands that run on a participant, and no client can tell (PROTOCOLS 4,
"Delegation")."""
import contextlib
import threading

import pytest

from harness import await_event, long_or_short, seeded
from support.cross_shard import start, transaction
from support.wal import logged
from support.wires import call, pipeline, run

TYPES = ("list", "set", "zset", "text")


def two_shards(make_cluster, **settings):
    """Returns the node, keys of each shard, two connections, and a command that makes shard 0 its group's coordinator."""
    cluster, _, wire, other = start(make_cluster, shards=2, **settings)
    first, second = (cluster.keys_on(shard, 8, "key") for shard in range(2))
    return cluster, first, second, wire, other, ("SUNIONSTORE", first.pop(), second.pop())


def script(*commands):
    *first, last = (f"redis.pcall({', '.join(map(repr, command))})" for command in commands)
    return " ".join([*first, "return", last])


def random_command(rng, keys):
    kind = rng.choice(TYPES)
    a, b, c = (rng.choice(keys[kind if rng.random() < 0.97 else rng.choice(TYPES)]) for _ in range(3))
    value = str(rng.randrange(6))
    return rng.choice([("RENAME", a, b), ("RENAMENX", a, b), ("COPY", a, b, "REPLACE"), ("DEL", a, b), ("EXISTS", a), ("PUBLISH", a, value), ("TOUCH", a, b, a),
                      
                       *2 * {"list": [("RPUSH", a, value, value), ("RPUSH", a, value), ("LMOVE", a, b, "LEFT", "RIGHT"), ("LRANGE", a, "0", "-1"),
                                      ("LMPOP", "3", a, b, c, "LEFT"), ("SORT", a, "LIMIT", "0", "3", "STORE", b)],
                             "set": [("SADD", a, value), ("SMOVE", a, b, value), ("SUNIONSTORE", c, a, b), ("SINTERCARD", "2", a, b), ("SCARD", a)],
                             "zset": [("ZADD", a, value, value), ("ZMPOP", "2", a, b, "MIN"), ("ZDIFFSTORE", c, "2", a, b), ("ZUNION", "2", a, b)],
                             "text": [("SET", a, value), ("MSETNX", a, value, b, value), ("BITOP", "XOR", c, a, b), ("MGET", a, b),
                                      ("SETRANGE", a, rng.choice(["1", "1", "1", "70000"]), value), ("GETDEL", a)]}[kind]])


def random_request(rng, keys, declared):
    commands = [random_command(rng, keys) for _ in range(rng.randint(1, 4))]
    watch = ("WATCH", *(rng.choice(keys[rng.choice(TYPES)]) for _ in range(2)))
    return rng.choices([commands, transaction(*commands), [watch, commands[0], *transaction(*commands[1:])],
                        [("EVAL", script(*commands), str(len(declared)), *declared)], [("DBSIZE",)]], [50, 20, 5, 20, 1])[0]


@pytest.mark.parametrize("shards", [2, 4])
def test_random_pipelines_act_as_on_one_shard(make_cluster, shards):
    rng = seeded()
    cluster, declared, wire, _ = start(make_cluster, shards=shards)
    _, _, reference, _ = start(make_cluster, shards=1)
    keys = {kind: [key for shard in range(shards) for key in cluster.keys_on(shard, 2, kind)] for kind in TYPES}
    for _ in range(long_or_short(5000, 120)):
        commands = [c for _ in range(rng.randint(1, 15)) for c in random_request(rng, keys, rng.sample(declared, shards))]
        ours, theirs = (list(map(repr, run(each, *commands))) for each in (wire, reference))
        assert [(c, a[:80], b[:80]) for c, a, b in zip(commands, ours, theirs) if a != b] == [], commands
    everything = [("DUMP", key) for kind in ("list", "text") for key in keys[kind]]
    assert run(wire, *everything, ("DBSIZE",)) == run(reference, *everything, ("DBSIZE",))


@pytest.mark.parametrize("size", [1, 20000, 60000, 3000000])
def test_the_participant_sends_a_reply_of_any_size(make_cluster, size):
    _, (a, *_), (b, *_), wire, _, lead = two_shards(make_cluster)
    call(wire, "RPUSH", a, ">" * size, "last")
    replies = run(wire, lead, ("LMOVE", a, b, "LEFT", "LEFT"), ("LLEN", a), ("PING",))
    is_equal = replies[1] == b">" * size
    assert is_equal and replies[2] == 1


@pytest.mark.parametrize("protocol", ["2", "3"])
def test_a_script_returns_what_its_last_call_gives(make_cluster, protocol):
    """Each call is tried in each form. A rounded number or an error makes the coordinator pause its guesses, so those come last."""
    _, (a, *_), (b, text, absent, *_), wire, _, lead = two_shards(make_cluster)
    _, _, reference, _ = start(make_cluster, shards=1)
    calls = [("RPUSH", b, "$-1\r\n", "-x"), ("LPOP", b, "1"), ("LPOP", absent), ("LPOP", absent, "1"), ("HMGET", absent, "x", "y"),
             ("LTRIM", b, "0", "9"), ("ZADD", text + "{" + text + "}", "INCR", "1.5", "x"),
             ("COPY", a, b), ("LMOVE", a, b, "LEFT", "LEFT"), ("LMPOP", "2", b, a, "LEFT"), ("BLPOP", absent, a, "0"),
             ("INCRBY", text, "9007199254740993"), *[("INCR", b)] * 6]
    forms = ["return %s", "return { %s }", "local r = %s return type(r)", "redis.setresp(3) return %s",
             "local function f() return %s end return { f(), 1 }", "return { pcall(function() return %s end) }",
             "return { coroutine.wrap(function() return %s end)() }", "return { coroutine.wrap(pcall)(function() return %s end) }"]
    scripts = [form % "redis.call(unpack(ARGV))" for form in forms]
    for each in wire, reference:
        run(each, ("HELLO", protocol), *(("SCRIPT", "LOAD", text) for text in scripts))
    for words in calls:
        commands = [lead, *(("EVAL", text, "2", a, b, *words) for text in scripts), ("PING",)]
        for each in wire, reference:
            pipeline(each, *commands)
        assert [wire.raw() for _ in commands] == [reference.raw() for _ in commands], words


def test_a_delegated_command_and_its_error_count_once(make_cluster):
    cluster, (a, *_), (b, *_), wire, _, lead = two_shards(make_cluster)
    call(wire, "SET", a, "text")
    replies = run(wire, lead, ("LMOVE", a, b, "LEFT", "LEFT"), ("RENAME", a, b), ("PING",))
    assert "WRONGTYPE" in str(replies[1]) and call(wire, "GET", b) == b"text"
    info = cluster.client().info("commandstats")
    assert [(info[f"cmdstat_{name}"]["calls"], info[f"cmdstat_{name}"]["failed_calls"]) for name in ("lmove", "rename")] == [(1, 1), (1, 0)]
    assert b"errorstat_WRONGTYPE:count=1" in call(wire, "INFO", "errorstats").split()


@pytest.mark.real_time("cpu")
def test_a_slow_delegated_command_is_logged(make_cluster):
    _, (a, *_), (b, *_), wire, other, lead = two_shards(make_cluster, slowlog_log_slower_than=200)
    call(other, "SADD", a, *map(str, range(30000)))
    assert run(wire, lead, ("SUNIONSTORE", b, a), ("PING",))[1] == 30000
    assert [entry[3] for entry in call(wire, "SLOWLOG", "GET", "100")].count([b"SUNIONSTORE", b.encode(), a.encode()]) == 1


@pytest.mark.parametrize("watched", ["source", "destination"])
def test_a_watch_sees_a_delegated_command(make_cluster, watched):
    _, (a, counter, *_), (b, c, *_), wire, _, lead = two_shards(make_cluster)
    call(wire, "RPUSH", a, "x")
    replies = run(wire, lead, ("WATCH", a if watched == "source" else b), ("LMOVE", a, b, "LEFT", "LEFT"),
                  *transaction(("INCR", counter), ("INCR", c)), ("GET", counter))
    assert replies[-2:] == [None, None]


def test_a_consumer_learns_of_a_renamed_stream_before_the_next_command(make_cluster):
    cluster, (a, *_), (b, *_), wire, other, lead = two_shards(make_cluster)
    create = ("XGROUP", "CREATE", a, "group", "$", "MKSTREAM")
    call(wire, *create)
    pipeline(other, ("XREADGROUP", "GROUP", "group", "consumer", "BLOCK", "0", "STREAMS", a, ">"))
    await_event("the client is blocked", lambda: cluster.client().info("clients")["blocked_clients"] == 1)
    run(wire, lead, ("RENAME", a, b), create)
    call(wire, "XADD", a, "*", "field", "value")
    assert isinstance(other.read(), Exception)


def test_a_cache_with_noloop_does_not_hear_of_its_own_move(make_cluster):
    _, (a, *_), (b, *_), wire, _, lead = two_shards(make_cluster)
    run(wire, ("RPUSH", a, "x"), ("HELLO", "3"), ("CLIENT", "TRACKING", "ON", "OPTIN", "NOLOOP"), ("CLIENT", "CACHING", "YES"), ("LLEN", a))
    assert run(wire, lead, ("LMOVE", a, b, "LEFT", "LEFT"), ("PING",)) + run(wire, ("LPOP", a)) == [0, b"x", "PONG", None]


@contextlib.contextmanager
def moving(wire, keys):
    """Pipelines moves between the lists, and checks each reply and the final lists. Yields a function that waits for progress."""
    rng = seeded()
    lists = {key: [f"{key}:{i}".encode() for i in range(3)] for key in keys}
    run(wire, *(("RPUSH", key, *values) for key, values in lists.items()))
    rounds, wrong, is_over = [], [], threading.Event()

    def move():
        while not is_over.is_set():
            moves = [rng.sample(keys, 2) for _ in range(12)]
            for (a, b), reply in zip(moves, run(wire, *(("LMOVE", a, b, "LEFT", "RIGHT") for a, b in moves))):
                moved, lists[a] = lists[a][:1], lists[a][1:]
                lists[b] += moved
                if reply != (moved[0] if moved else None):
                    wrong.append(reply)
            rounds.append(moves)

    mover = threading.Thread(target=move, daemon=True)
    mover.start()
    try:
        yield lambda: await_event("the moves go on", lambda goal=len(rounds) + 3: len(rounds) >= goal)
    finally:
        is_over.set()
        mover.join(60)
    assert not mover.is_alive() and not wrong
    assert {key: call(wire, "LRANGE", key, "0", "-1") for key in lists} == lists


@pytest.mark.real_time("races")
@pytest.mark.parametrize("settings", [{}, logged("always")], ids=["default", "always"])
def test_moves_lose_nothing_while_workers_are_killed(make_cluster, settings):
    cluster, first, second, wire, _, _ = two_shards(make_cluster, **settings)
    with moving(wire, first + second) as await_progress:
        for i in range(long_or_short(200, 8)):
            await_progress()
            cluster.await_successor(cluster.kill("worker", i % 2)[0])


@pytest.mark.parametrize("point", ["fence.ship", "fence.run", "fence.answer", "fence.promised", "fence.before_decision", "fence.decided"])
def test_death_at_every_step(make_cluster, fault_programs, point):
    cluster, first, second, wire, _, _ = two_shards(make_cluster, programs=fault_programs, environment={"BULKHEAD_FAULT": f"{point}:25:kill"})
    cluster.expect_errors("killed by SIGKILL")
    with moving(wire, first + second):
        await_event("workers die of it", lambda: sum(r["deaths"] for r in cluster.status()["roles"]) >= long_or_short(20, 3), 120)
