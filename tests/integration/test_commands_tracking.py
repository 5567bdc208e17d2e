"""Client-side caching (CLIENT TRACKING): on redis-server, on one shard, and over four shards and two proxies."""
import os
import signal

import pytest

from servers import await_event, keys_on
from wire import Closed, Push, ReplyError, encode

KEYS = [keys_on(shard, 4, 1, "cached")[0] for shard in range(4)]
EMPTY = [keys_on(shard, 4, 1, "empty")[0] for shard in range(4)]
CHANNEL = "__redis__:invalidate"


def b(*words):
    return [w if isinstance(w, bytes) else str(w).encode() for w in words]


def invalid(*keys):
    return Push([b"invalidate", b(*keys)])


ALL = Push([b"invalidate", None])


def tracking(server, *options, resp=3):
    """A connection with CLIENT TRACKING ON."""
    wire = server.wire(resp)
    assert wire("CLIENT", "TRACKING", "on", *options) == "OK"
    return wire


def expect_nothing_before(server, wire, key="marker"):
    """What is due has been read: the next message is that of a key that changes now."""
    read(wire, "GET", key)
    assert server.wire()("SET", key, "x") == "OK"
    assert wire.read() == invalid(key)


def read(wire, *words):
    """The reply to a command of which no message is due; one would be taken for the reply."""
    got = wire(*words)
    assert not isinstance(got, Push), got
    return got


def all_messages(wire, count):
    """Of so many keys, in any order and however many stand in one message."""
    keys = []
    while len(keys) < count:
        got = wire.read()
        assert isinstance(got, Push) and got[0] == b"invalidate", got
        keys += got[1]
    return sorted(keys)


def two_wires(server, resp=2):
    """Of different proxies, if there are two."""
    if server.is_redis:
        return server.wire(resp), server.wire(resp)
    wires = server.wires_by_proxy(2, resp)
    return wires[0][0], wires[-1][1]


# ---- keys that were read -------------------------------------------------------------------------


def test_a_change_is_told_once(server):
    wire, other = tracking(server), server.wire()
    for key in KEYS:
        other("SET", key, 1)
        assert read(wire, "GET", key) == b"1"
        other("SET", key, 2)
        assert wire.read() == invalid(key)
        other("SET", key, 3)
    expect_nothing_before(server, wire)
    assert read(wire, "GET", KEYS[0]) == b"3"
    other("DEL", KEYS[0])
    assert wire.read() == invalid(KEYS[0])


READS = [
    ["GET", KEYS[0]], ["EXISTS", KEYS[1]], ["LRANGE", KEYS[2], 0, -1], ["HGETALL", KEYS[3]], ["TTL", KEYS[0]],
    ["MGET", *KEYS], ["SUNION", *KEYS], ["ZUNION", 4, *KEYS], ["LCS", KEYS[0], KEYS[3]], ["PFCOUNT", *KEYS[1:]],
    ["EVAL", "return redis.call('mget', KEYS[1], KEYS[2])", 2, KEYS[0], KEYS[3]],
    ["EVAL_RO", "return redis.call('exists', KEYS[1], KEYS[2])", 2, KEYS[1], KEYS[2]],
]


@pytest.mark.parametrize("command", READS, ids=lambda words: words[0].lower())
def test_every_key_of_a_read(server, command):
    """Also of those that lie on several shards, alone and in a transaction."""
    wire, other = tracking(server), server.wire()
    keys = [w for w in command if w in KEYS]
    for is_exec in False, True:
        if is_exec:
            assert wire("MULTI") == "OK" and wire(*command) == "QUEUED"
            assert len(read(wire, "EXEC")) == 1
        else:
            read(wire, *command)
        for key in keys:
            other("APPEND", key, "x")
            assert wire.read() == invalid(key)
        other("DEL", *keys)
    expect_nothing_before(server, wire)


def test_what_is_not_remembered(server):
    wire, other = tracking(server), server.wire()
    read(wire, "SET", KEYS[0], 1)
    read(wire, "GETDEL", KEYS[0])
    read(wire, "EVAL", "return redis.call('set', KEYS[1], 1)", 1, KEYS[0])
    other("SET", KEYS[0], 2)
    expect_nothing_before(server, wire)
    assert wire("CLIENT", "TRACKING", "off") == "OK"
    read(wire, "GET", KEYS[0])
    other("SET", KEYS[0], 3)
    assert wire("PING") == "PONG"


def test_of_a_script_counts_what_it_reads(node):
    """As since Redis 7.2. In 7.0 it is all that is declared, if the script has read anything."""
    wire, other = tracking(node), node.wire()
    read(wire, "EVAL", "return redis.call('get', KEYS[1])", 2, KEYS[0], KEYS[3])
    other("SET", KEYS[3], 1)
    other("SET", KEYS[0], 1)
    assert wire.read() == invalid(KEYS[0])
    read(wire, "EVAL", "return redis.call('get', 'undeclared')", 0)
    other("SET", "undeclared", 1)
    assert wire.read() == invalid("undeclared")


def test_own_changes_come_behind_the_reply(server):
    wire = tracking(server)
    wire("MSET", *[w for key in KEYS for w in (key, 1)])
    read(wire, "MGET", *KEYS)
    assert wire("SET", KEYS[1], 2) == "OK"
    assert wire.read() == invalid(KEYS[1])
    read(wire, "MGET", *KEYS)
    assert wire("DEL", *KEYS) == 4
    assert all_messages(wire, 4) == sorted(b(*KEYS))
    read(wire, "GET", KEYS[0])
    read(wire, "GET", KEYS[3])
    for words in ["MULTI"], ["SET", KEYS[0], 1], ["GET", KEYS[1]], ["INCR", KEYS[3]]:
        read(wire, *words)
    assert wire("EXEC") == ["OK", None, 1]
    assert all_messages(wire, 2) == sorted(b(KEYS[0], KEYS[3]))


def test_what_a_script_reads_and_then_writes(server):
    """What it wrote after reading is told; what it read after writing is remembered."""
    wire, other = tracking(server), server.wire()
    both = "redis.call('mget', KEYS[1], KEYS[2]) redis.call('set', KEYS[2], 1) "
    for key in KEYS[:2]:
        assert read(wire, "EVAL", both + "return 1", 2, KEYS[0], key) == 1
        assert wire.read() == invalid(key)
        assert read(wire, "EVAL", both + "return redis.call('get', KEYS[2])", 2, KEYS[0], key) == b"1"
        assert wire.read() == invalid(key)
        other("SET", key, 2)
        assert wire.read() == invalid(key)
    expect_nothing_before(server, wire)


def test_own_changes_of_a_pipeline(server):
    """Each right behind the reply that it belongs to."""
    wire, value = tracking(server), b"0"
    for key in KEYS:
        wire("SET", key, 0)
    for _ in range(20):
        wire.send_raw(b"".join(encode(*words) for key in KEYS for words in (["GET", key], ["INCR", key])) +
                      encode("MGET", *KEYS) + encode("DEL", *KEYS) + encode("MSET", *[w for key in KEYS for w in (key, 0)]))
        for key in KEYS:
            assert [wire.read() for _ in range(3)] == [value, 1, invalid(key)]
        assert wire.read() == [b"1"] * 4 and wire.read() == 4
        assert all_messages(wire, 4) == sorted(b(*KEYS)) and wire.read() == "OK"


def test_noloop(server):
    wire, other = tracking(server, "NOLOOP"), server.wire()
    read(wire, "MGET", *KEYS)
    read(wire, "SET", KEYS[0], 1)
    read(wire, "EVAL", "return redis.call('set', KEYS[1], 1)", 1, KEYS[1])
    other("MSET", KEYS[0], 2, KEYS[1], 2, KEYS[2], 2)
    assert wire.read() == invalid(KEYS[2])
    expect_nothing_before(server, wire)


def test_a_pipeline_never_ends_with_an_old_value(server):
    """Whatever order messages and replies come in: behind the value from before a change comes the message."""
    wire, other = tracking(server), server.wire()
    other("MSET", *(word for key in KEYS for word in (key, "old")))  # try_read() cannot tell nil from silence
    for round_ in range(200):
        wire.send_raw(b"".join(encode("GET", key) for key in KEYS * 3))
        for key in KEYS:
            other("SET", key, round_)
        held, replies = {}, 0
        while (stale := {key: value for key, value in held.items() if value != str(round_).encode()}) or replies < 12:
            got = wire.try_read(60)
            assert got is not None, f"round {round_}, after {replies} replies: no invalidation for {stale}"
            if isinstance(got, Push):
                for key in got[1]:
                    held.pop(key, None)
            else:
                held[KEYS[replies % 4].encode()] = got
                replies += 1


def test_an_old_value_behind_a_subscription(big_node):
    """That waits for a shard while the value, and then its change, are there already."""
    wire, other = big_node.wires_by_proxy(2, resp=3)[0]
    key, stopped = keys_on(0, 4, 1)[0], big_node.pids()["worker", 3]
    other("SET", key, "old")
    wire("CLIENT", "TRACKING", "ON")
    os.kill(stopped, signal.SIGSTOP)
    try:
        wire.send("PSUBSCRIBE", "x*")
        wire.send("GET", key)
        await_event("the key is read", lambda: int(big_node.info("stats", other)["tracking_total_keys"]) == 1)
        other("SET", key, "new")
    finally:
        os.kill(stopped, signal.SIGCONT)
    assert [wire.read() for _ in range(3)] == [[b"psubscribe", b"x*", 1], b"old", [b"invalidate", [key.encode()]]]


# ---- OPTIN, OPTOUT -------------------------------------------------------------------------------


def test_optin(server):
    wire, other = tracking(server, "OPTIN"), server.wire()
    read(wire, "GET", "a")
    assert wire("CLIENT", "CACHING", "yes") == "OK"
    read(wire, "GET", "b")
    read(wire, "GET", "c")
    other("MSET", "a", 1, "b", 1, "c", 1)
    assert wire.read() == invalid("b")
    wire("CLIENT", "CACHING", "yes")
    for words in ["MULTI"], ["GET", "a"], ["GET", "b"]:
        read(wire, *words)
    assert wire("EXEC") == b(1, 1)
    read(wire, "GET", "c")
    other("MSET", "c", 2, "a", 2, "b", 2)
    assert all_messages(wire, 2) == b("a", "b")
    assert wire("PING") == "PONG"


def test_optout(server):
    wire, other = tracking(server, "OPTOUT"), server.wire()
    read(wire, "GET", "a")
    assert wire("CLIENT", "CACHING", "no") == "OK"
    read(wire, "GET", "b")
    read(wire, "GET", "c")
    other("MSET", "a", 1, "b", 1, "c", 1)
    assert all_messages(wire, 2) == b("a", "c")
    expect_nothing_before(server, wire)


# ---- BCAST ---------------------------------------------------------------------------------------


def test_prefixes(server):
    wire, other = tracking(server, "BCAST", "PREFIX", "user:", "PREFIX", "cached:"), server.wire()
    other("MSET", "user:1", 1, "userx", 1, "user:2", 1, *[w for key in KEYS for w in (key, 1)])
    assert all_messages(wire, 6) == sorted(b("user:1", "user:2", *KEYS))
    assert wire("CLIENT", "TRACKING", "on", "BCAST", "PREFIX", "more") == "OK"
    other("SET", "other", 1)
    other("RPUSH", "more", *range(100))
    assert wire.read() == invalid("more")
    assert wire("CLIENT", "TRACKING", "off") == "OK"
    other("SET", "more", 1)
    assert wire("PING") == "PONG"


def test_all_keys_and_noloop(server):
    wire, mute, other = tracking(server, "BCAST"), tracking(server, "BCAST", "NOLOOP"), server.wire()
    assert mute("SET", "a", 1) == "OK"
    assert wire.read() == invalid("a")
    other("SET", "b", 1)
    assert wire.read() == mute.read() == invalid("b")
    assert wire("SET", "c", 1) == "OK"
    assert wire.read() == mute.read() == invalid("c")


# ---- REDIRECT ------------------------------------------------------------------------------------


@pytest.mark.parametrize("options", [[], ["BCAST"]], ids=["read", "bcast"])
@pytest.mark.parametrize("is_far", [False, True], ids=["near", "far"])
def test_redirect_to_a_subscriber(server, options, is_far):
    """RESP2, which cannot be told anything between replies."""
    wire, subscriber = two_wires(server)
    other = server.wire()
    if not is_far:
        subscriber = wire
        wire = two_wires(server)[0]
    own_id = subscriber("CLIENT", "ID")
    assert subscriber("SUBSCRIBE", CHANNEL) == [b"subscribe", CHANNEL.encode(), 1]
    assert wire("CLIENT", "TRACKING", "on", "REDIRECT", own_id, *options) == "OK"
    assert wire("CLIENT", "GETREDIR") == own_id
    for key in KEYS:
        wire("GET", key)
        other("SET", key, 1)
        assert subscriber.read() == b("message", CHANNEL) + [b(key)]
    other("FLUSHALL")
    assert subscriber.read() == b("message", CHANNEL) + [None]


def test_redirect_to_resp3_and_its_end(server):
    wires = two_wires(server, 3)
    other = server.wire()
    receiver_id = wires[1]("CLIENT", "ID")
    assert wires[0]("CLIENT", "TRACKING", "on", "REDIRECT", receiver_id) == "OK"
    read(wires[0], "GET", "a")
    other("SET", "a", 1)
    assert wires[1].read() == invalid("a")
    read(wires[0], "MGET", "a", "b")
    assert wires[1]("QUIT") == "OK"
    with pytest.raises(Closed):
        wires[1].read()
    other("SET", "a", 2)
    assert wires[0].read() == Push([b"tracking-redir-broken", receiver_id])
    info = wires[0]("CLIENT", "TRACKINGINFO")
    assert info[b"flags"] == b("on", "broken_redirect") and info[b"redirect"] == receiver_id
    assert "flags=tR" in wires[0]("CLIENT", "INFO").decode()
    with pytest.raises(ReplyError, match="The client ID you want redirect to does not exist"):
        wires[0]("CLIENT", "TRACKING", "on", "REDIRECT", receiver_id)
    assert wires[0]("CLIENT", "TRACKING", "on") == "OK"
    read(wires[0], "GET", "a")
    other("SET", "a", 3)
    assert wires[0].read() == invalid("a")


# ---- whole databases, time and memory -------------------------------------------------------------


@pytest.mark.parametrize("command", [["FLUSHALL"], ["FLUSHDB"], ["FLUSHALL", "ASYNC"], ["SWAPDB", 0, 1]],
                         ids=lambda words: words[0].lower())
def test_all_keys_are_others(server, command):
    if server.is_redis and command[0] == "SWAPDB":
        pytest.skip("Redis says nothing, and caches keep values of the other database")
    wires = [tracking(server), tracking(server, "BCAST"), tracking(server, "OPTIN")]
    read(wires[0], "MGET", *KEYS)
    other = server.wire()
    assert int(server.info("stats")["tracking_total_keys"]) == 4
    assert other(*command) == "OK"
    assert [wire.read() for wire in wires] == [ALL] * 3
    assert wires[0](*command) == "OK"
    assert [wire.read() for wire in wires] == [ALL] * 3
    assert read(wires[0], "MULTI") == "OK" and read(wires[0], *command) == "QUEUED"
    assert wires[0]("EXEC") == ["OK"]
    assert [wire.read() for wire in wires] == [ALL] * 3
    assert int(server.info("stats")["tracking_total_items"]) == 0
    expect_nothing_before(server, wires[0])


def test_expiry(server):
    wire, other = tracking(server), server.wire()
    other("SET", "a", 1, "PX", 1000)
    while read(wire, "GET", "a") is None:  # on a slow machine its time may be over already
        other("SET", "a", 1, "PX", 1000)
        assert wire.read() == invalid("a")
    assert wire.read() == invalid("a")
    other("DEBUG", "SET-ACTIVE-EXPIRE", 0)
    try:
        other("SET", "a", 1, "PX", 50)
        if read(wire, "GET", "a"):
            await_event("it has expired", lambda: other("GET", "a") is None)
            assert wire.read() == invalid("a")
    finally:
        other("DEBUG", "SET-ACTIVE-EXPIRE", 1)


def id_of_waiting(other):
    """Of the one client that waits; None: there is none yet."""
    for line in other("CLIENT", "LIST").decode().splitlines():
        fields = dict(f.split("=", 1) for f in line.split(" ") if "=" in f)
        if "b" in fields["flags"]:
            return int(fields["id"])
    return None


@pytest.mark.parametrize("command", [["BLPOP", EMPTY[0], 0], ["BLPOP", *EMPTY, 0],
                                     ["XREAD", "BLOCK", 0, "STREAMS", *EMPTY, *["$"] * 4]],
                         ids=["one_key", "several", "streams"])
def test_a_client_that_waits_is_told(server, command):
    wire, other = tracking(server), server.wire()
    read(wire, "MGET", *KEYS)
    wire.send(*command)
    waiting = await_event("it waits", lambda: id_of_waiting(other))
    for key in KEYS:
        other("SET", key, 1)
        assert wire.read() == invalid(key)
    assert other("CLIENT", "UNBLOCK", waiting) == 1
    assert wire.read() is None


def test_a_woken_client_is_told_behind_its_reply(server):
    wire, other = tracking(server), server.wire()
    read(wire, "LRANGE", "target", 0, -1)
    wire.send("BLMOVE", "source", "target", "LEFT", "LEFT", 0)
    await_event("it waits", lambda: id_of_waiting(other))
    other("RPUSH", "source", "x")
    assert wire.read() == b"x"
    assert wire.read() == invalid("target")


def test_eviction_comes_before_the_reply(server):
    """A key that has gone before the command ran: what the command answers is not what was invalid."""
    wire, other = tracking(server), server.wire()
    same = [f"{name}{{tag}}" for name in ("volatile", "big")]
    server.config_set("maxmemory-policy", "volatile-random")
    other("SET", same[0], 1, "EX", 10000)
    read(wire, "GET", same[0])
    memory = server.info("memory", other)
    used = int(memory["used_memory"]) - int(memory["mem_not_counted_for_evict"])
    server.config_set("maxmemory", used + 200_000)
    other("SETBIT", same[1], 8 * (used + 400_000), 0)
    assert wire("GETBIT", same[1], 0) == invalid(same[0])
    assert wire.read() == 0


def test_the_limit_of_the_table(server):
    """Who is forgotten is told so; the limit is that of all shards together."""
    wire = tracking(server)
    keys = [f"limit:{i}" for i in range(500)]
    for key in keys:
        read(wire, "GET", key)
    assert int(server.info("stats")["tracking_total_keys"]) == 500
    server.config_set("tracking-table-max-keys", 100)
    gone = all_messages(wire, 400)
    assert len(set(gone)) == 400 and set(gone) < set(b(*keys))
    wire("PING")
    assert int(server.info("stats")["tracking_total_keys"]) == 100


def test_one_hash_tag_may_fill_the_table(server):
    server.config_set("tracking-table-max-keys", 100)
    wire = tracking(server)
    for i in range(100):
        read(wire, "GET", f"{{tag}}:{i}")
    assert server.info("stats")["tracking_total_keys"] == "100"
    for i in range(20):
        tracking(server)("GET", f"other:{i}")
    await_event("the table is at its limit", lambda: server.info("stats")["tracking_total_keys"] == "100")


# ---- what is told about it -----------------------------------------------------------------------


def test_figures(server):
    wire, again = tracking(server), tracking(server)
    bcast = tracking(server, "BCAST", "PREFIX", "x", "PREFIX", "a")
    tracking(server, "BCAST", "PREFIX", "x")
    read(wire, "MGET", *KEYS)
    read(again, "GET", KEYS[0])
    stats = server.info("stats")
    assert [stats[f"tracking_total_{x}"] for x in ("keys", "items", "prefixes")] == ["4", "5", "2"]
    assert server.info("clients")["tracking_clients"] == "4"
    assert bcast("CLIENT", "TRACKINGINFO")[b"prefixes"] == b("a", "x")
    assert " flags=tB " in bcast("CLIENT", "INFO").decode()
    assert " redir=0 " in bcast("CLIENT", "INFO").decode()
    assert wire("RESET") == "RESET"
    assert " flags=N " in wire("CLIENT", "INFO").decode()
    assert " redir=-1 " in wire("CLIENT", "INFO").decode()
    server.forget_wires()
    await_event("all are gone", lambda: server.info("clients")["tracking_clients"] == "0")
    await_event("the prefixes too", lambda: server.info("stats")["tracking_total_prefixes"] == "0")


def test_in_a_transaction(server):
    """It begins behind the commands of keys, and no message stands inside the reply."""
    wire, other = server.wire(3), server.wire()
    for words in ["MULTI"], ["CLIENT", "TRACKING", "on"], ["PING"]:
        wire(*words)
    assert wire("EXEC") == ["OK", "PONG"]
    read(wire, "MGET", *KEYS)
    for words in ["MULTI"], ["GET", KEYS[0]], ["SET", KEYS[0], 1], ["PING"], ["INCR", KEYS[3]]:
        read(wire, *words)
    assert wire("EXEC") == [None, "OK", "PONG", 1]
    assert all_messages(wire, 2) == sorted(b(KEYS[0], KEYS[3]))
    read(wire, "GET", KEYS[1])
    other("SET", KEYS[1], 1)
    assert wire.read() == invalid(KEYS[1])
