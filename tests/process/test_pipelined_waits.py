"""Pipelines of blocking commands and subscriptions, and of clients that receive messages, need no reply per command."""
import itertools
import os
import signal

import pytest

from harness import await_event, long_or_short, process_state, resp, seeded
from support import strong
from support.cross_shard import cost_of, start
from support.processes import Outage, stopped
from support.wal import logged
from support.wires import call, connect, pipeline, run
from wire import Connection, Push  # pylint: disable=wrong-import-order


def await_blocked(cluster, count=1):
    await_event("the client is blocked", lambda: cluster.client().info("clients")["blocked_clients"] == count)


def client_field(other, wire_id, name):
    fields = dict(field.split(b"=", 1) for field in call(other, "CLIENT", "LIST", "ID", str(wire_id)).split())
    return fields[name.encode()].decode()


def send_ahead(cluster, wire, other, commands):
    """Returns when the proxy has run all the commands, although no worker can answer. The last one's name must be unique."""
    wire_id = call(wire, "CLIENT", "ID")
    with stopped(cluster, "worker", 0), stopped(cluster, "worker", cluster.shards - 1):
        pipeline(wire, *commands)
        await_event("the last command has run", lambda: client_field(other, wire_id, "cmd") == commands[-1][0].lower())


# ---- blocking commands ----

def test_blocking_commands_that_find_data_are_sent_ahead(make_cluster):
    cluster, (a, b), wire, other = start(make_cluster, shards=2)
    commands = [("RPUSH", a, "1", "2"), ("BLPOP", a, "0"), ("BLMOVE", a, b, "LEFT", "LEFT", "0"), ("BRPOP", a, b, "0"),
                ("ZADD", a, "1", "m"), ("BZPOPMIN", a, "0"), ("XADD", b, "1", "f", "v"),
                ("XREAD", "BLOCK", "0", "STREAMS", b, "0"), ("DEL", b)] * 3
    send_ahead(cluster, wire, other, commands + [("LLEN", a), ("STRLEN", a)])
    a, b = a.encode(), b.encode()
    assert [wire.read() for _ in commands] == [2, [a, b"1"], b"2", [b, b"2"], 1, [a, b"m", b"1"], b"1-0",
                                               [[b, [[b"1-0", [b"f", b"v"]]]]], 1] * 3


def test_a_last_blocking_command_does_not_wait_for_earlier_replies(make_cluster):
    cluster, (a, _), wire, other = start(make_cluster, shards=2)
    wire_id = call(wire, "CLIENT", "ID")
    with stopped(cluster, "worker", 0):
        pipeline(wire, ("RPUSH", a, "1"), ("BRPOP", a, "0"))
        await_event("both have been read", lambda: client_field(other, wire_id, "cmd") == "brpop")
        assert client_field(other, wire_id, "qbuf") == "0"
    assert [wire.read(), wire.read()] == [1, [a.encode(), b"1"]]


def test_a_last_command_that_always_blocks_is_rarely_retried(make_cluster):
    _, (a, b), wire, _ = start(make_cluster, shards=2)
    costs = [cost_of(wire, ("INCR", b), ("BRPOP", a, "0.001")) for _ in range(40)]
    assert [replies for replies, _, _ in costs] == [[n + 1, None] for n in range(40)]
    assert sum(retries for _, _, retries in costs) <= 3  # after each, 8, 16 and 32 go alone


def test_one_shard_sends_them_ahead_too(make_cluster):
    cluster, (a,), wire, other = start(make_cluster, shards=1)
    script = "return redis.call('rpush', KEYS[1], 2)"
    commands = [("RPUSH", a, "1"), ("BLPOP", a, "0"), ("EVAL", script, "1", a), ("DBSIZE",), ("SCAN", "0"), ("BRPOP", a, "0")]
    expected = [1, [a.encode(), b"1"], 1, 1, [b"0", [a.encode()]], [a.encode(), b"2"]]
    send_ahead(cluster, wire, other, commands + [("LLEN", a)])
    assert [wire.read() for _ in range(7)] == expected + [0]
    pipeline(wire, *commands[1:])
    await_blocked(cluster)
    assert [call(other, *commands[0])] + [wire.read() for _ in commands[1:]] == expected


@pytest.mark.parametrize("follower", ["plain", "inline", "big", "incomplete", "malformed"])
@pytest.mark.parametrize("is_multi_shard", [False, True])
def test_nothing_runs_behind_a_command_that_blocks(make_cluster, follower, is_multi_shard):
    cluster, (a, b), wire, other = start(make_cluster, shards=2)
    value = {"big": "v" * 200_000, "inline": 'a "b'}.get(follower, "v")
    last = b'SET last "a \\"b"\r\n' if follower == "inline" else b"*1\r\n?\r\n" if follower == "malformed" else resp("SET", "last", value)
    cut = len(last) - 4 * (follower == "incomplete")
    blocking = ("BLPOP", a, "{" + b + "}", "0") if is_multi_shard else ("BLPOP", a, "0")
    commands = [("RPUSH", a, "1"), blocking, ("INCR", b), blocking, ("INCR", b), ("NONSENSE",), ("INCR", b)]
    wire.send_raw(b"".join(resp(*words) for words in commands) + last[:cut])
    assert [wire.read() for _ in range(3)] == [1, [a.encode(), b"1"], 1]
    await_blocked(cluster)
    assert call(other, "MGET", b, "last") == [b"1", None]
    wire.send_raw(last[cut:])
    call(other, "RPUSH", a, "2")
    replies = [wire.read() for _ in range(5)]
    assert "unknown command" in str(replies.pop(2)) and replies[:3] == [[a.encode(), b"2"], 2, 3]
    if follower == "malformed":
        assert "Protocol error" in str(replies[3])
    else:
        assert replies[3] == "OK" and call(wire, "GET", "last") == value.encode()
    assert cluster.client().info("commandstats")["cmdstat_incr"]["calls"] == 3


@pytest.mark.parametrize("words", ["BLPOP A B 0", "BRPOP B A 0", "BLMOVE A B LEFT LEFT 0", "BRPOPLPUSH A B 0", "BLMPOP 0 2 A B LEFT",
                                   "BZPOPMIN A B 0", "BZPOPMAX B A 0", "BZMPOP 0 2 A B MIN", "XREAD BLOCK 0 STREAMS A B $ $",
                                   "XREADGROUP GROUP g c BLOCK 0 STREAMS A B > >"])
def test_a_blocking_command_waits_whichever_shard_coordinates(make_cluster, words):
    cluster, keys, _, other = start(make_cluster, shards=2)
    feed = {"BZ": ("ZADD", "1", "m"), "XR": ("XADD", "*", "f", "v")}.get(words[:2], ("RPUSH", "m"))
    for (a, b), first in itertools.product([keys, keys[::-1]], keys):
        call(other, "FLUSHALL")
        for key in keys * ("GROUP" in words):
            call(other, "XGROUP", "CREATE", key, "g", "$", "MKSTREAM")
        wire = Connection(0, sock=cluster.connect())  # a connection that has blocked tries less often
        multi_shard = ("SUNIONSTORE", "{" + first + "}1", "{" + a + "}2", "{" + b + "}3")
        pipeline(wire, multi_shard, [{"A": a, "B": b}.get(word, word) for word in words.split()], ("ECHO", "behind"))
        assert wire.read() == 0
        await_blocked(cluster)
        call(other, feed[0], a, *feed[1:])
        assert wire.read() is not None and wire.read() == b"behind"
        wire.close()


def test_a_command_behind_a_blocked_one_has_the_rights_of_its_time(make_cluster):
    cluster, (a, b), wire, other = start(make_cluster, shards=2)
    call(other, "ACL", "SETUSER", "worker", "on", "nopass", "~*", "+@all")
    call(wire, "AUTH", "worker", "")
    pipeline(wire, ("BLPOP", a, "0"), ("INCR", b))
    await_blocked(cluster)
    call(other, "ACL", "SETUSER", "worker", "-incr")
    call(other, "RPUSH", a, "1")
    assert wire.read()[1] == b"1" and "NOPERM" in str(wire.read())


def test_a_watch_behind_a_blocked_command_begins_after_it(make_cluster):
    cluster, (a, b), wire, other = start(make_cluster, shards=2)
    pipeline(wire, ("BLPOP", a, "0"), ("WATCH", b), ("MULTI",), ("INCR", b), ("EXEC",))
    await_blocked(cluster)
    call(other, "INCR", b)
    call(other, "RPUSH", a, "1")
    assert [wire.read() for _ in range(5)][-1] == [2]


def test_a_blocked_pipeline_survives_a_restart_of_its_proxy(make_cluster):
    cluster, (a, b), wire, other = start(make_cluster, shards=2)
    pipeline(wire, ("BLPOP", a, "0"), ("INCR", b), ("BLPOP", a, "0"), ("INCR", b))
    await_blocked(cluster)
    cluster.ctl("restart", "proxy", "0")
    call(other, "RPUSH", a, "1", "2")
    assert [wire.read() for _ in range(4)] == [[a.encode(), b"1"], 1, [a.encode(), b"2"], 2]


def test_a_pipeline_does_not_pass_a_blocked_client(make_cluster):
    cluster, (a, b), wire, blocked = start(make_cluster, shards=2)
    blocked.send("BLPOP", a, "0")
    await_blocked(cluster)
    call(wire, "RPUSH", b, "x")
    assert run(wire, ("BLPOP", b, "0"), ("RPUSH", a, "1"), ("BLPOP", a, "0.01"), ("LLEN", a))[1:] == [1, None, 0]
    assert blocked.read()[1] == b"1"


def test_a_pipeline_that_has_failed_pops_nothing(make_cluster, tmp_path):
    outage = Outage(make_cluster, tmp_path, shards=2, shard_timeout_ms=0)
    cluster, client = outage.cluster, outage.cluster.client()
    (queue,), wire = cluster.keys_on(0, 1), Connection(0, sock=cluster.connect())
    client.rpush(queue, "first", "second")
    pid = cluster.pid("worker", 0)
    os.kill(pid, signal.SIGSTOP)
    await_event("the worker has stopped", lambda: process_state(pid) == "T")
    pipeline(wire, ("BLPOP", queue, "0"), ("BRPOP", queue, "0"))
    await_event("both are queued", lambda: any(c["cmd"] == "brpop" for c in client.client_list()))
    outage.begin(0)
    client.config_set("shard-timeout-ms", 1)
    assert "WORKERLOST" in str(wire.read()) and wire.is_closed(60)
    outage.end(0)
    await_event("the proxy knows", lambda: cluster.shard_info(0)["state"] == "up")
    assert client.lrange(queue, 0, -1) == ["first", "second"]


@pytest.mark.parametrize("mode", ["default", "always", "strong"])
def test_random_blocking_pipelines_act_as_on_one_shard(make_cluster, make_mesh, mode):
    rng = seeded()
    if mode == "strong":
        _, cluster, _ = strong.start(make_mesh, (2, 4, 2), worker_stall_ms=600000)
    else:
        cluster = make_cluster(shards=4, **logged("always") if mode == "always" else {})
    keys = [cluster.keys_on(shard, 1)[0] for shard in range(cluster.shards)]
    reference = Connection(0, sock=make_cluster(shards=1).connect())
    for number in range(long_or_short(1000, 15)):
        commands = []
        for _ in range(rng.randint(2, 30)):
            a, b = rng.sample(keys, 2)
            commands += rng.choices([[("RPUSH", a, str(number), "x")], [("BLPOP", a, "0.001")], [("BRPOP", a, b, "0.001")],
                                     [("BLMOVE", a, b, "LEFT", "RIGHT", "0.001")], [("LRANGE", a, "0", "3")], [("PING",)],
                                     [("BLPOP", a, "never")], [("MULTI",), ("BLPOP", a, "0"), ("EXEC",)], [("GET",)],
                                     [("SELECT", "0")], [("WATCH", a)]], [6, 4, 3, 3, 3, 1, 1, 1, 1, 1, 1])[0]
        wire = Connection(0, sock=cluster.connect())  # a connection that has blocked tries less often
        assert list(map(repr, run(wire, *commands))) == list(map(repr, run(reference, *commands))), commands
        call(reference, "UNWATCH")
        wire.close()


# ---- subscriptions ----

def test_mixed_subscriptions_are_sent_ahead(make_cluster):
    cluster, (a, b), wire, other = start(make_cluster, shards=2)
    call(wire, "HELLO", "3")
    call(wire, "SUBSCRIBE", "old")
    commands = [("SUBSCRIBE", a), ("PSUBSCRIBE", "p*"), ("UNSUBSCRIBE", "old"), ("SUBSCRIBE", "brief"), ("SUBSCRIBE", b),
                ("UNSUBSCRIBE", "brief"), ("SSUBSCRIBE", "s")]
    send_ahead(cluster, wire, other, commands)
    assert [list(wire.read()) for _ in commands] == [[verb.lower().encode(), name.encode(), count] for (verb, name), count
                                                     in zip(commands, [2, 3, 2, 3, 4, 3, 1])]
    for channel, count in (a, 1), ("old", 0), ("brief", 0), ("p1", 1), (b, 1):
        assert call(other, "PUBLISH", channel, "m") == count
    assert [wire.read()[-2] for _ in range(3)] == [a.encode(), b"p1", b.encode()]


def test_random_subscriptions_leave_what_they_say(make_cluster):
    rng = seeded()
    _, names, wire, other = start(make_cluster)
    subscribed = set()
    for _ in range(long_or_short(1000, 40)):
        commands, counts = [], []
        for _ in range(rng.randint(2, 10)):
            kind, name, joins = rng.choice(["", "P"]), rng.choice(names), rng.random() < 0.5
            (subscribed.add if joins else subscribed.discard)((kind, name))
            commands.append((kind + ("SUBSCRIBE" if joins else "UNSUBSCRIBE"), name))
            counts.append(len(subscribed))
        assert [reply[2] for reply in run(wire, *commands)] == counts
        for name in names:
            count = len(subscribed & {("", name), ("P", name)})
            assert call(other, "PUBLISH", name, "m") == count, commands
            assert [wire.read()[-2:] for _ in range(count)] == [[name.encode(), b"m"]] * count


def test_no_message_follows_the_end_of_its_subscription(make_cluster):
    cluster, (a, _), wire, other = start(make_cluster, shards=2)
    publisher = connect(cluster, 1)[0][0]
    ids = [call(connection, "CLIENT", "ID") for connection in (wire, publisher)]
    call(wire, "SUBSCRIBE", a)
    call(other, "EVAL", "return 1", "1", a)
    with stopped(cluster, "worker", 0):
        pipeline(publisher, ("EVAL", "return redis.call('PUBLISH', KEYS[1], 'm')", "1", a))
        await_event("the script is queued", lambda: client_field(other, ids[1], "cmd") == "eval")
        wire.send("UNSUBSCRIBE", a)
        await_event("the command has run", lambda: client_field(other, ids[0], "cmd") == "unsubscribe")
    assert publisher.read() == 1
    assert [wire.read()[0] for _ in range(2)] == [b"message", b"unsubscribe"]


# ---- clients that receive messages ----

@pytest.mark.parametrize("setup", [("SUBSCRIBE", "unrelated"), ("CLIENT", "TRACKING", "ON")])
def test_their_writes_with_keyspace_events_are_sent_ahead(make_cluster, setup):
    cluster, (a, b), wire, other = start(make_cluster, shards=2, notify_keyspace_events="E$")
    _, (listener,) = connect(cluster, 1)
    call(listener, "SUBSCRIBE", "__keyevent@0__:incrby")
    call(wire, "HELLO", "3")
    call(wire, *setup)
    send_ahead(cluster, wire, other, [("INCR", a), ("INCR", b)] * 10 + [("DECR", b)])
    assert [wire.read() for _ in range(20)] == [n for n in range(1, 11) for _ in (a, b)]
    assert [listener.read()[2].decode() for _ in range(20)] == [a, b] * 10


def test_a_cache_that_follows_the_connection_is_never_stale(make_cluster):
    """The client stores each value that it reads, and drops a key when it is told to."""
    rng = seeded()
    _, keys, wire, other = start(make_cluster, notify_keyspace_events="E$")
    call(wire, "HELLO", "3")
    call(wire, "SUBSCRIBE", "__keyevent@0__:set")
    call(wire, "CLIENT", "TRACKING", "ON")
    cache, numbers = {}, itertools.count()

    def follow(commands):
        pipeline(wire, *commands)
        for words in commands:
            while isinstance(reply := wire.read(), Push):
                if reply[0] == b"invalidate":
                    for key in list(cache) if reply[1] is None else map(bytes.decode, reply[1]):
                        cache.pop(key, None)
            if words[0] in ("GET", "MGET"):
                cache.update(zip(words[1:], [reply] if words[0] == "GET" else reply))

    def command(may_read):
        a, b = rng.sample(keys, 2)
        value = str(next(numbers))
        return rng.choices([("SET", a, value), ("MSET", a, value, b, value), ("COPY", a, b, "REPLACE"),
                            ("EVAL", "return redis.call('FLUSHDB')", "0"), ("GET", a), ("MGET", a, b)],
                           [5, 2, 2, 0.5, 10 * may_read, 4 * may_read])[0]

    for _ in range(long_or_short(2000, 60)):
        foreign = [command(False) for _ in range(rng.randrange(4))]
        pipeline(other, *foreign)
        follow([command(True) for _ in range(rng.randint(2, 20))])
        for _ in foreign:
            other.read()
        follow([("KEYS", ""), ("PING",)])  # all shards have told of their changes
        assert cache == {key: call(other, "GET", key) for key in cache}


@pytest.mark.parametrize("kind", ["invalidation", "keyspace event", "message"])
def test_messages_keep_their_place_in_a_long_pipeline(make_cluster, kind):
    """One shard runs a thousand commands before the other has answered the first."""
    cluster, (slow, _), wire, other = start(make_cluster, shards=2, notify_keyspace_events="E$" * (kind == "keyspace event"))
    keys = cluster.keys_on(1, 1000)
    call(wire, "HELLO", "3")
    if kind == "invalidation":
        run(wire, ("CLIENT", "TRACKING", "ON"), ("MGET", *keys))
    else:
        run(wire, *[("SUBSCRIBE", name) for name in (keys if kind == "message" else ["__keyevent@0__:append"])])
    name = "PUBLISH" if kind == "message" else "APPEND"
    done = cluster.keys_on(1, 1, "done")[0]
    with stopped(cluster, "worker", 0):
        pipeline(wire, ("XRANGE", slow, "-", "+"), *[(name, key, key) for key in keys], ("RPUSH", done, "1"))
        await_event("shard 1 has run its commands", lambda: call(other, "LPOP", done))
    assert wire.read() == []
    for key in keys:
        first, second = wire.read(), wire.read()
        if kind == "invalidation":
            assert (first, second) == (len(key), [b"invalidate", [key.encode()]])
        else:
            assert (first[-1], second) == (key.encode(), 1 if kind == "message" else len(key))


@pytest.mark.parametrize("setup", [("CLIENT", "TRACKING", "ON"), ("CLIENT", "TRACKING", "ON", "BCAST"), ("SUBSCRIBE", "k")])
def test_an_answered_write_on_another_proxy_is_announced_before_the_next_reply(make_cluster, setup):
    cluster = make_cluster(shards=2, proxies=2)
    (reader,), (writer,) = connect(cluster, 1)
    run(reader, ("HELLO", "3"), setup)
    for _ in range(20):
        call(reader, "GET", "k")
        with stopped(cluster, "proxy", 0):
            call(writer, "PUBLISH" if setup[0] == "SUBSCRIBE" else "SET", "k", "1")
            reader.send("PING")
        assert isinstance(reader.read(), Push) and reader.read() == "PONG"
