"""Transactions wait for other shards rarely, and scripts use only the shards that they need (ADR 12, 14)."""
import pytest

from harness import await_event, long_or_short, seeded
from support.cross_shard import cost_of, start, transaction
from support.processes import stopped
from support.wires import call, pipeline, run

COUNT_ALL = "for _, key in ipairs(ARGV) do redis.call('INCR', key) end return redis.call('INCR', KEYS[1])"


def test_pipelined_transactions_share_their_round_trips(make_cluster):
    _, (a, b), wire, _ = start(make_cluster, shards=2)
    one = transaction(("RPUSH", a, "x"), ("RPUSH", b, "x"), ("LREM", b, "0", "y"), ("LREM", a, "0", "y"), ("LLEN", b))

    def is_cheap():  # a worker that is kept from running causes a retry
        call(wire, "DEL", a, b)
        replies, round_trips, _ = cost_of(wire, *one * 30)
        assert replies[len(one) - 1::len(one)] == [[n, n, 0, 0, n] for n in range(1, 31)]
        return round_trips < 10

    await_event("30 transactions take few round trips", is_cheap)


def test_pipelined_mgets_share_their_round_trips(make_cluster):
    cluster, (a, b), wire, _ = start(make_cluster, shards=2)
    absent, a_list = cluster.keys_on(1, 3)[1:]
    call(wire, "RPUSH", a_list, "x")

    def is_cheap():
        call(wire, "DEL", a, b)
        replies, round_trips, _ = cost_of(wire, *[("INCR", a), ("DECR", b), ("MGET", a, b, absent, a_list, b)] * 30)
        assert replies[2::3] == [[b"%d" % n, b"%d" % -n, None, None, b"%d" % -n] for n in range(1, 31)]
        return round_trips < 10

    await_event("30 MGETs take few round trips", is_cheap)


def test_random_transactions_give_the_replies_of_one_shard(make_cluster):
    rng = seeded()
    _, keys, wire, _ = start(make_cluster)
    _, _, reference, _ = start(make_cluster, shards=1)

    def command():
        a, b = rng.sample(keys, 2)
        size = rng.choice([1, 20, 3000, 70000, 400000])  # replies in the ring, in the arena and on loan
        return rng.choice([("INCR", a), ("GET", a), ("GETDEL", a), ("SETRANGE", a, str(size), "@"), ("SET", a, "1"),
                           ("SET", a, ">" * size, "GET"), ("RPUSH", a, "@\1"), ("BLPOP", a, "0"), ("LRANGE", a, "0", "-1"),
                           ("DEL", a, b), ("RENAME", a, b), ("MGET", a, b), ("DBSIZE",), ("ECHO", "@"),
                           ("EVAL", "return redis.call('TYPE', ARGV[1])", "1", a, b)])

    for _ in range(long_or_short(5000, 150)):
        commands = [c for _ in range(rng.choice([1, 3])) for c in transaction(*(command() for _ in range(rng.randint(2, 12))))]
        is_equal = repr(run(wire, *commands)) == repr(run(reference, *commands))
        assert is_equal, [[word[:20] for word in c] for c in commands]


def test_a_participant_reports_its_errors_and_slow_commands(make_cluster):
    cluster, (a, b), wire, _ = start(make_cluster, shards=2, slowlog_log_slower_than=1)
    client = cluster.client()
    client.rpush(b, *range(5000))
    # PUBLISH follows the deferred commands in a round trip of its own.
    run(wire, *transaction(("INCR", b), ("LREM", b, "0", "absent"), ("PUBLISH", b, ""), *[("INCR", a)] * 3))
    assert b"errorstat_WRONGTYPE:count=1" in call(wire, "INFO", "errorstats").split()
    assert [entry[3][0] for entry in call(wire, "SLOWLOG", "GET", "100")].count(b"LREM") == 1


def test_a_participant_that_dies_after_reading_causes_a_retry(make_cluster):
    cluster, (a, b), wire, other = start(make_cluster, shards=2)
    # The script lasts until the participant has been killed. DBSIZE makes it read first; an absent key leaves no undo data.
    wait = "local function s() return redis.call('INFO', 'commandstats') end repeat until s():find('cmdstat_echo')"
    client = cluster.client()
    before = client.info("bulkhead")["cross_shard_round_trips"]
    pipeline(wire, *transaction(("INCR", a), ("GETRANGE", b, "0", "2"), ("DBSIZE",), ("EVAL", wait, "1", a)))
    await_event("the script has had the participant reopen its part",
                lambda: client.info("bulkhead")["cross_shard_round_trips"] >= before + 2)
    cluster.kill("worker", 1)
    call(other, "ECHO", "go on")
    assert [wire.read() for _ in range(6)][-1] == [1, b"", 1, None]


@pytest.mark.parametrize("is_queued", [False, True])
@pytest.mark.parametrize("undeclared", [1, 2])
def test_an_undeclared_key_does_not_involve_every_shard(make_cluster, undeclared, is_queued):
    cluster, keys, wire, _ = start(make_cluster)
    script = ("EVALSHA", call(wire, "SCRIPT", "LOAD", COUNT_ALL), "1", *keys[:1 + undeclared])
    with stopped(cluster, "worker", len(keys) - 1):
        reply = run(wire, *(transaction(script) if is_queued else [script]))[-1]
    assert reply == ([1] if is_queued else 1)


def test_a_script_that_always_needs_more_shards_is_soon_sent_there(make_cluster):
    _, keys, wire, _ = start(make_cluster)
    script = ("EVAL", COUNT_ALL, "1", *keys)
    assert [call(wire, *script) for _ in range(20)] == list(range(1, 21))
    assert sum(cost_of(wire, script)[2] for _ in range(20)) < 10
    assert call(wire, "MGET", *keys) == [b"40"] * len(keys)


def test_one_call_with_an_undeclared_key_does_not_widen_the_others(make_cluster):
    cluster, (a, b), wire, _ = start(make_cluster, shards=2)
    sha = call(wire, "SCRIPT", "LOAD", COUNT_ALL)
    assert call(wire, "EVALSHA", sha, "1", a, b) == 1
    with stopped(cluster, "worker", 1):
        assert call(wire, "EVALSHA", sha, "1", a) == 2


@pytest.mark.parametrize("command", ["DBSIZE", "RANDOMKEY"])
def test_watches_cost_a_look_at_all_keys_no_round_trip(make_cluster, command):
    _, (a, b), wire, _ = start(make_cluster, shards=2)
    watched = [("WATCH", a), *transaction((command,)), ("WATCH", b), *transaction((command,))]
    adding = [("WATCH", a), *transaction(("SET", a, 1), ("SET", b, 1), ("DBSIZE",))]

    def is_cheap():
        call(wire, "DEL", a, b)
        call(wire, "SET", b, 1)
        replies, round_trips, _ = cost_of(wire, *watched * 15, ("DEL", b), *watched, *adding)
        assert replies[3:120:4] == [[1 if command == "DBSIZE" else b.encode()]] * 30
        assert replies[124:129:4] == [[0 if command == "DBSIZE" else None]] * 2 and replies[-1][-1] == 2
        return round_trips < 10

    await_event("30 transactions take few round trips", is_cheap)
