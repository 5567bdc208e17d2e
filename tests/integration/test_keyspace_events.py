"""Keyspace events: which command says what, on redis-server, on one shard, and with the keys on four.

A table of commands with the events that Redis gives; the order of the events of one key is part of it. The
keys of one MSET or DEL have no common order across shards, so events are compared key by key.
"""
import pytest

from servers import MIB, await_event, keys_on, shard_of
from wire import ReplyError, encode

A, B, C, D = (keys_on(shard, 4, 1, "k")[0] for shard in range(4))
ALL = "KEAmn"


# A channel of each shard, that no key has.
FENCES = [next(name for name in map("__keyspace@9__:{}".format, range(1000)) if shard_of(name, 4) == shard)
          for shard in range(4)]


class Listener:
    """Hears the events of all databases."""

    def __init__(self, server):
        self.wire, self.publisher = server.wire(), server.wire()
        assert self.wire("PSUBSCRIBE", "__key*__:*")[2] == 1

    def messages(self):
        """(channel, message) of all that was published up to now."""
        left, got = set(FENCES), []
        for channel in FENCES:
            self.publisher("PUBLISH", channel, "end")
        while left:
            _, _, channel, message = (part.decode() for part in self.wire.read())
            if channel in FENCES:
                left.discard(channel)
            else:
                got.append((channel, message))
        return got

    def events(self):
        """{key: [events]}, which both kinds of channels told."""
        by_key, by_event = {}, {}
        for channel, message in self.messages():
            space, name = channel.split(":", 1)
            db = space[len("__keyspace@"):-2]
            is_of_key = space.startswith("__keyspace")
            key, event = (name, message) if is_of_key else (message, name)
            (by_key if is_of_key else by_event).setdefault(key if db == "0" else f"{key}@{db}", []).append(event)
        assert by_key == by_event
        return by_key


# (commands before, command, events by key, the oldest Redis that has it)
CASES = [
    ([], ("SET", A, 1), {A: "new set"}),
    ([("SET", A, 1)], ("SET", A, 1, "EX", 100), {A: "set expire"}),
    ([], ("SETEX", A, 100, "v"), {A: "new set expire"}),
    ([], ("PSETEX", A, 100000, "v"), {A: "new set expire"}),
    ([], ("SETNX", A, 1), {A: "new set"}),
    ([("SET", A, 1)], ("SETNX", A, 1), {}),
    ([("SET", A, 1)], ("GETSET", A, 1), {A: "set"}),
    ([("SET", A, 1)], ("GETDEL", A), {A: "del"}),
    ([("SET", A, 1)], ("GETEX", A, "EX", 100), {A: "expire"}),
    ([("SET", A, 1, "EX", 10)], ("GETEX", A, "PERSIST"), {A: "persist"}),
    ([("SET", A, 1)], ("GETEX", A, "PXAT", 1), {A: "del"}),
    ([("SET", A, 1)], ("GETEX", A), {}),
    ([("SET", A, 1)], ("MSET", A, 1, B, 2, C, 3), {A: "set", B: "new set", C: "new set"}),
    ([], ("MSETNX", A, 1, D, 2), {A: "new set", D: "new set"}),
    ([("SET", A, 1)], ("MSETNX", A, 1, D, 2), {}),
    ([], ("APPEND", A, "x"), {A: "new append"}),
    ([("SET", A, "x")], ("SETRANGE", A, 3, "y"), {A: "setrange"}),
    ([("SET", A, "x")], ("SETRANGE", A, 3, ""), {}),
    ([], ("INCR", A), {A: "new incrby"}),
    ([], ("DECRBY", A, 4), {A: "new incrby"}),
    ([], ("INCRBYFLOAT", A, 1.5), {A: "new incrbyfloat"}),
    ([], ("SETBIT", A, 3, 1), {A: "new setbit"}),
    ([("SETBIT", A, 3, 1)], ("SETBIT", A, 3, 1), {}),
    ([], ("BITFIELD", A, "SET", "u8", 0, 5, "INCRBY", "u8", 8, 1), {A: "new setbit"}),
    ([("SET", A, "x")], ("BITFIELD", A, "GET", "u8", 0), {}),
    ([("SET", A, "x"), ("SET", B, "y")], ("BITOP", "OR", C, A, B), {C: "new set"}),
    ([("SET", C, "x")], ("BITOP", "OR", C, A, B), {A: "keymiss", B: "keymiss", C: "del"}),
    ([], ("PFADD", A, 1), {A: "new pfadd"}),
    ([("PFADD", A, 1)], ("PFADD", A, 1), {}),
    ([("PFADD", A, 1)], ("PFMERGE", A, A), {A: "pfadd"}),
    # keys of any type
    ([("MSET", A, 1, B, 2)], ("DEL", A, B, C), {A: "del", B: "del"}),
    ([("MSET", A, 1, B, 2)], ("UNLINK", A, B, C), {A: "del", B: "del"}),
    ([("SET", A, 1)], ("EXPIRE", A, 100), {A: "expire"}),
    ([("SET", A, 1)], ("PEXPIREAT", A, 1), {A: "del"}),
    ([("SET", A, 1)], ("EXPIRE", A, 100, "XX"), {}),
    ([("SET", A, 1, "EX", 100)], ("PERSIST", A), {A: "persist"}),
    ([("SET", A, 1)], ("RENAME", A, B), {A: "rename_from", B: "new rename_to"}),
    ([("SET", A, 1), ("SET", B, 1)], ("RENAME", A, B), {A: "rename_from", B: "new rename_to"}),
    ([("SET", A, 1)], ("COPY", A, B), {B: "new copy_to"}),
    ([("SET", A, 1), ("SET", B, 1)], ("COPY", A, B, "REPLACE"), {B: "new copy_to"}),
    ([("SET", A, 1), ("SET", B, 1)], ("RENAMENX", A, B), {}),
    ([("SET", A, 1)], ("MOVE", A, 1), {A: "move_from", f"{A}@1": "new move_to"}),
    ([("RPUSH", A, 3, 1, 2)], ("SORT", A, "STORE", B), {B: "new sortstore"}),
    ([("SET", B, 1)], ("SORT", A, "STORE", B), {A: "keymiss", B: "del"}),
    ([("SET", A, 1)], ("GET", A), {}),
    ([], ("GET", A), {A: "keymiss"}),
    ([], ("LRANGE", B, 0, -1), {B: "keymiss"}),
    ([("SET", A, 1)], ("MGET", A, B), {B: "keymiss"}),
    ([], ("TTL", A), {A: "keymiss"}),
    ([], ("EXISTS", A, B), {A: "keymiss", B: "keymiss"}),
    # lists
    ([], ("LPUSH", A, 1, 2), {A: "new lpush"}),
    ([("RPUSH", A, 1)], ("RPUSH", A, 1, 2), {A: "rpush"}),
    ([], ("LPUSHX", A, 1), {}),
    ([("RPUSH", A, 1)], ("RPUSHX", A, 1), {A: "rpush"}),
    ([("RPUSH", A, 1, 2)], ("LPOP", A), {A: "lpop"}),
    ([("RPUSH", A, 1, 2)], ("RPOP", A, 5), {A: "rpop del"}),
    ([("RPUSH", A, 1)], ("LPOP", A), {A: "lpop del"}),
    ([("RPUSH", A, 1)], ("LPOP", A, 0), {}),
    ([("RPUSH", A, 1)], ("LSET", A, 0, 5), {A: "lset"}),
    ([("RPUSH", A, 1)], ("LINSERT", A, "BEFORE", 1, 0), {A: "linsert"}),
    ([("RPUSH", A, 1)], ("LINSERT", A, "BEFORE", 9, 0), {}),
    ([("RPUSH", A, 1, 2)], ("LREM", A, 0, 1), {A: "lrem"}),
    ([("RPUSH", A, 1)], ("LREM", A, 0, 1), {A: "lrem del"}),
    ([("RPUSH", A, 1)], ("LREM", A, 0, 9), {}),
    ([("RPUSH", A, 1, 2)], ("LTRIM", A, 0, 0), {A: "ltrim"}),
    ([("RPUSH", A, 1, 2)], ("LTRIM", A, 0, -1), {A: "ltrim"}),
    ([("RPUSH", A, 1, 2)], ("LTRIM", A, 5, 9), {A: "ltrim del"}),
    ([("RPUSH", A, 1, 2)], ("LMOVE", A, B, "LEFT", "RIGHT"), {A: "lpop", B: "new rpush"}),
    ([("RPUSH", A, 1)], ("RPOPLPUSH", A, B), {A: "rpop del", B: "new lpush"}),
    ([("RPUSH", A, 1, 2)], ("LMOVE", A, A, "LEFT", "RIGHT"), {A: "rpush lpop"}),
    ([("RPUSH", B, 1)], ("LMPOP", 2, A, B, "RIGHT"), {B: "rpop del"}),
    # sets
    ([], ("SADD", A, 1, 2), {A: "new sadd"}),
    ([("SADD", A, 1)], ("SADD", A, 1), {}),
    ([("SADD", A, 1, 2)], ("SREM", A, 1), {A: "srem"}),
    ([("SADD", A, 1)], ("SREM", A, 1, 5), {A: "srem del"}),
    ([("SADD", A, 1)], ("SREM", A, 5), {}),
    ([("SADD", A, 1, 2)], ("SPOP", A), {A: "spop"}),
    ([("SADD", A, 1)], ("SPOP", A), {A: "spop del"}),
    ([("SADD", A, 1, 2, 3)], ("SPOP", A, 2), {A: "spop"}),
    ([("SADD", A, 1, 2, 3)], ("SPOP", A, 3), {A: "spop del"}),
    ([("SADD", A, 1, 2)], ("SMOVE", A, B, 1), {A: "srem", B: "new sadd"}),
    ([("SADD", A, 1), ("SADD", B, 1)], ("SMOVE", A, B, 1), {A: "srem del"}),
    ([("SADD", A, 1), ("SADD", B, 1)], ("SMOVE", A, B, 2), {}),
    ([("SADD", A, 1), ("SADD", B, 1)], ("SINTERSTORE", C, A, B), {C: "new sinterstore"}),
    ([("SADD", A, 1), ("SADD", B, 2), ("SET", C, 1)], ("SINTERSTORE", C, A, B), {C: "del"}),
    ([("SADD", A, 1), ("SADD", B, 2)], ("SUNIONSTORE", C, A, B), {C: "new sunionstore"}),
    ([("SADD", A, 1), ("SADD", B, 2), ("SET", C, 1)], ("SDIFFSTORE", C, A, B), {C: "sdiffstore"}),
    # sorted sets
    ([], ("ZADD", A, 1, "x"), {A: "new zadd"}),
    ([("ZADD", A, 1, "x")], ("ZADD", A, 1, "x"), {}),
    ([("ZADD", A, 1, "x")], ("ZADD", A, 2, "x"), {A: "zadd"}),
    ([], ("ZADD", A, "INCR", 1, "x"), {A: "new zincr"}),
    ([], ("ZINCRBY", A, 1, "x"), {A: "new zincr"}),
    ([("ZADD", A, 1, "x", 2, "y")], ("ZREM", A, "x"), {A: "zrem"}),
    ([("ZADD", A, 1, "x", 2, "y")], ("ZREM", A, "x", "y"), {A: "zrem del"}),
    ([("ZADD", A, 1, "x")], ("ZREM", A, "z"), {}),
    ([("ZADD", A, 1, "x", 2, "y")], ("ZPOPMIN", A), {A: "zpopmin"}),
    ([("ZADD", A, 1, "x", 2, "y")], ("ZPOPMAX", A, 5), {A: "zpopmax del"}),
    ([("ZADD", B, 1, "x")], ("ZMPOP", 2, A, B, "MIN"), {B: "zpopmin del"}),
    ([("ZADD", A, 1, "x", 2, "y")], ("ZREMRANGEBYSCORE", A, 1, 1), {A: "zremrangebyscore"}),
    ([("ZADD", A, 1, "x", 2, "y")], ("ZREMRANGEBYRANK", A, 0, -1), {A: "zremrangebyrank del"}),
    ([("ZADD", A, 1, "x", 1, "y")], ("ZREMRANGEBYLEX", A, "[x", "[x"), {A: "zremrangebylex"}),
    ([("ZADD", A, 1, "x")], ("ZREMRANGEBYLEX", A, "[z", "[z"), {}),
    ([("ZADD", A, 1, "x"), ("ZADD", B, 1, "y")], ("ZUNIONSTORE", C, 2, A, B), {C: "new zunionstore"}),
    ([("ZADD", A, 1, "x"), ("ZADD", B, 1, "x"), ("SET", C, 1)], ("ZINTERSTORE", C, 2, A, B), {C: "zinterstore"}),
    ([("ZADD", A, 1, "x"), ("ZADD", B, 1, "x"), ("SET", C, 1)], ("ZDIFFSTORE", C, 2, A, B), {C: "del"}),
    ([("ZADD", A, 1, "x")], ("ZRANGESTORE", B, A, 0, -1), {B: "new zrangestore"}),
    ([], ("GEOADD", A, 1, 1, "x"), {A: "new zadd"}),
    ([("GEOADD", A, 1, 1, "x")], ("GEOSEARCHSTORE", B, A, "FROMLONLAT", 1, 1, "BYRADIUS", 9, "km"),
     {B: "new geosearchstore"}),
    ([("GEOADD", A, 1, 1, "x")], ("GEORADIUS", A, 1, 1, 9, "km", "STORE", B), {B: "new georadiusstore"}),
    # hashes
    ([], ("HSET", A, "f", 1, "g", 2), {A: "new hset"}),
    ([("HSET", A, "f", 1)], ("HMSET", A, "f", 1), {A: "hset"}),
    ([], ("HSETNX", A, "f", 1), {A: "new hset"}),
    ([("HSET", A, "f", 1)], ("HSETNX", A, "f", 1), {}),
    ([], ("HINCRBY", A, "f", 1), {A: "new hincrby"}),
    ([], ("HINCRBYFLOAT", A, "f", 1), {A: "new hincrbyfloat"}),
    ([("HSET", A, "f", 1, "g", 2)], ("HDEL", A, "f"), {A: "hdel"}),
    ([("HSET", A, "f", 1)], ("HDEL", A, "f", "x"), {A: "hdel del"}),
    ([("HSET", A, "f", 1)], ("HDEL", A, "x"), {}),
    # streams
    ([], ("XADD", A, "1-1", "f", 1), {A: "new xadd"}),
    ([("XADD", A, "1-1", "f", 1)], ("XADD", A, "MAXLEN", 1, "1-2", "f", 1), {A: "xadd xtrim"}),
    ([("XADD", A, "1-1", "f", 1)], ("XTRIM", A, "MAXLEN", 0), {A: "xtrim"}),
    ([("XADD", A, "1-1", "f", 1)], ("XTRIM", A, "MAXLEN", 5), {}),
    ([("XADD", A, "1-1", "f", 1)], ("XDEL", A, "1-1"), {A: "xdel"}),
    ([("XADD", A, "1-1", "f", 1)], ("XDEL", A, "1-9"), {}),
    ([("XADD", A, "1-1", "f", 1)], ("XSETID", A, "5-5"), {A: "xsetid"}),
    ([], ("XGROUP", "CREATE", A, "g", "$", "MKSTREAM"), {A: "new xgroup-create"}),
    ([("XGROUP", "CREATE", A, "g", "$", "MKSTREAM")], ("XGROUP", "SETID", A, "g", 0), {A: "xgroup-setid"}),
    ([("XGROUP", "CREATE", A, "g", "$", "MKSTREAM")], ("XGROUP", "CREATECONSUMER", A, "g", "c"),
     {A: "xgroup-createconsumer"}),
    ([("XGROUP", "CREATE", A, "g", "$", "MKSTREAM"), ("XGROUP", "CREATECONSUMER", A, "g", "c")],
     ("XGROUP", "DELCONSUMER", A, "g", "c"), {A: "xgroup-delconsumer"}),
    ([("XGROUP", "CREATE", A, "g", "$", "MKSTREAM")], ("XGROUP", "DESTROY", A, "g"), {A: "xgroup-destroy"}),
    ([("XGROUP", "CREATE", A, "g", "$", "MKSTREAM"), ("XADD", A, "1-1", "f", 1)],
     ("XREADGROUP", "GROUP", "g", "c", "STREAMS", A, ">"), {A: "xgroup-createconsumer"}),
    ([("XGROUP", "CREATE", A, "g", "$", "MKSTREAM"), ("XADD", A, "1-1", "f", 1),
      ("XREADGROUP", "GROUP", "g", "d", "STREAMS", A, ">")], ("XAUTOCLAIM", A, "g", "c", 0, 0),
     {A: "xgroup-createconsumer"}),
    ([("XGROUP", "CREATE", A, "g", "$", "MKSTREAM"), ("XADD", A, "1-1", "f", 1),
      ("XREADGROUP", "GROUP", "g", "d", "STREAMS", A, ">")], ("XCLAIM", A, "g", "c", 0, "1-1"),
     {A: "xgroup-createconsumer"}),
    # nothing
    ([("SET", A, 1)], ("FLUSHALL",), {}),
    ([("SET", A, 1)], ("SWAPDB", 0, 1), {}),
]

# Newer than the redis-server to compare with: as the sources of 7.4 and 8.0 document them.
NEWER = [
    ([("HSET", A, "f", 1, "g", 2)], ("HEXPIRE", A, 100, "FIELDS", 1, "f"), {A: "hexpire"}),
    ([("HSET", A, "f", 1, "g", 2)], ("HPEXPIREAT", A, 1, "FIELDS", 2, "f", "g"), {A: "hdel del"}),
    ([("HSET", A, "f", 1), ("HEXPIRE", A, 100, "FIELDS", 1, "f")], ("HPERSIST", A, "FIELDS", 1, "f"), {A: "hpersist"}),
    ([("HSET", A, "f", 1)], ("HPERSIST", A, "FIELDS", 1, "f"), {}),
    ([("HSET", A, "f", 1)], ("HGETDEL", A, "FIELDS", 1, "f"), {A: "hdel del"}),
    ([("HSET", A, "f", 1)], ("HGETEX", A, "EX", 100, "FIELDS", 1, "f"), {A: "hexpire"}),
    ([], ("HSETEX", A, "EX", 100, "FIELDS", 1, "f", 1), {A: "new hset hexpire"}),
]


def failures_of(server, cases):
    server.config_set("notify-keyspace-events", ALL)
    listener, wire = Listener(server), server.wire()
    for before, command, expected in cases:
        wire("FLUSHALL")
        for words in before:
            wire.any(*words)
        listener.events()
        reply = wire.any(*command)
        assert not isinstance(reply, ReplyError), (command, reply)
        got = {key: " ".join(events) for key, events in listener.events().items()}
        if got != expected:
            yield f"{before} {command}: {got}, expected {expected}"


def test_all_commands(server):
    assert not list(failures_of(server, CASES))


def test_newer_commands(node):
    assert not list(failures_of(node, NEWER))


@pytest.mark.parametrize("before, command, expected", [
    (("SET", A, 1), ("RENAME", A, B), "rename_from rename_to"),
    (("SET", A, 1), ("RENAMENX", A, B), "rename_from rename_to"),
    (("SADD", A, 1), ("SMOVE", A, B, 1), "srem del sadd"),
    (("RPUSH", A, 1), ("LMOVE", A, B, "LEFT", "LEFT"), "lpush lpop del"),
])
@pytest.mark.parametrize("is_transaction", [False, True])
def test_the_events_of_a_move_are_in_order(server, before, command, expected, is_transaction):
    server.config_set("notify-keyspace-events", "KA")
    listener, wire = Listener(server), server.wire()
    wire(*before)
    listener.messages()
    for words in [("MULTI",), command, ("EXEC",)] if is_transaction else [command]:
        wire(*words)
    assert [event for _, event in listener.messages()] == expected.split()


def test_in_a_transaction(server):
    server.config_set("notify-keyspace-events", "KEA")
    listener, wire = Listener(server), server.wire()
    wire("MULTI")
    for words in (("SET", A, 1), ("LPUSH", A, 1), ("RENAME", A, B), ("RPUSH", C, 1, 2), ("LMOVE", C, D, "LEFT", "LEFT"),
                  ("EXPIRE", D, 100)):
        wire(*words)
    wire("EXEC")
    assert listener.events() == {A: ["set", "rename_from"], B: ["rename_to"], C: ["rpush", "lpop"],
                                 D: ["lpush", "expire"]}
    wire("MULTI")
    wire("SET", A, 1)
    wire("DISCARD")
    assert listener.events() == {}


def test_in_a_script(server):
    server.config_set("notify-keyspace-events", "KEAm")
    listener, wire = Listener(server), server.wire()
    wire("EVAL", "for _, key in ipairs(KEYS) do redis.call('GET', key) redis.call('SET', key, 1) end", 4, A, B, C, D)
    assert listener.events() == {key: ["keymiss", "set"] for key in (A, B, C, D)}


def test_a_command_that_is_undone_says_nothing(big_node):
    big_node.config_set("notify-keyspace-events", "KEA")
    listener, wire = Listener(big_node), big_node.wire()
    wire("SET", A, "x")
    wire("SET", D, "x")
    listener.events()
    with pytest.raises(ReplyError):
        wire("LPUSH", A, 1)
    with pytest.raises(ReplyError):
        wire("RENAME", "none", D)
    assert listener.events() == {}


@pytest.mark.parametrize("is_active", [True, False])
def test_expired(server, is_active):
    server.config_set("notify-keyspace-events", "KEx")
    listener, wire = Listener(server), server.wire()
    wire("DEBUG", "SET-ACTIVE-EXPIRE", int(is_active))
    for key in (A, B, C, D):
        wire("SET", key, 1, "PX", 1)
    seen = {}

    def have_gone():
        if not is_active:
            wire("MGET", A, B, C, D)
        for key, events in listener.events().items():
            seen.setdefault(key, []).extend(events)
        return len(seen) == 4
    await_event("all have expired", have_gone)
    assert seen == {key: ["expired"] for key in (A, B, C, D)}
    wire("DEBUG", "SET-ACTIVE-EXPIRE", 1)
    assert listener.events() == {}


def test_evicted(server):
    server.config_set("notify-keyspace-events", "Ee")
    listener, wire = Listener(server), server.wire()
    server.config_set("maxmemory-policy", "allkeys-lru")
    await_event("earlier tests' keys are freed",
                lambda: int(server.info("memory", wire).get("used_memory_dataset", 0)) < 2 * MIB or server.is_redis)
    memory = server.info("memory", wire)
    used = int(memory["used_memory"]) - int(memory["mem_not_counted_for_evict"])
    server.config_set("maxmemory", used + 8 * MIB)
    seen = []
    for i in range(400):
        wire("SET", f"evict:{i}", "x" * 100_000)
        seen += listener.messages()
    # A worker goes on evicting after the last command, so what is gone and what was heard meet only in the end.

    def all_were_heard():
        gone = {f"evict:{i}" for i in range(400) if not wire("EXISTS", f"evict:{i}")}
        seen.extend(listener.messages())
        return gone == {key for _, key in seen}
    await_event("each key that is gone was heard, and no other", all_were_heard)
    assert len(seen) > 50 and {channel for channel, _ in seen} == {"__keyevent@0__:evicted"}
    assert len({key for _, key in seen}) == len(seen)


def test_exact_channels_hear_all_shards_once(server):
    server.config_set("notify-keyspace-events", "KEA")
    wires, wire = [server.wire() for _ in range(4 * server.proxies)], server.wire()
    for w in wires:
        w.send("SUBSCRIBE", "__keyevent@0__:set", f"__keyspace@0__:{B}")
        assert [w.read()[2] for _ in range(2)] == [1, 2]
    for key in (A, B, C, D):
        wire("SET", key, 1)
    wire("PUBLISH", "__keyevent@0__:set", "by hand")
    for w in wires:
        got = [w.read() for _ in range(6)]
        assert sorted(g[2].decode() for g in got if g[1] == b"__keyevent@0__:set") == \
            sorted([A, B, C, D, "by hand"])
        assert [g[2] for g in got if g[1] == f"__keyspace@0__:{B}".encode()] == [b"set"]
    assert wire("PUBSUB", "NUMSUB", "__keyevent@0__:set") == [b"__keyevent@0__:set", len(wires)]
    assert sorted(wire("PUBSUB", "CHANNELS")) == \
        sorted([b"__keyevent@0__:set", f"__keyspace@0__:{B}".encode()])


def test_events_of_ones_own_pipeline(server):
    """Each between the replies where it happened, whichever shard was faster."""
    server.config_set("notify-keyspace-events", "Eg$")
    wire = server.wire(3)
    assert wire("PSUBSCRIBE", "__keyevent*")[2] == 1
    wire.send_raw(b"".join(encode("INCR", key) for key in (A, B, C, D) * 25))
    for i in range(25):
        for key in (A, B, C, D):
            assert [wire.read()[3], wire.read()] == [key.encode(), i + 1]


def test_classes(server):
    listener, wire = Listener(server), server.wire()
    for classes, expected in (("", 0), ("A", 0), ("K", 0), ("K$", 1), ("E$", 1), ("KE$", 2), ("KEA", 2), ("KEl", 0)):
        server.config_set("notify-keyspace-events", classes)
        wire("SET", A, 1)
        assert len(listener.messages()) == expected, classes


@pytest.mark.parametrize("given,shown", [("", ""), ("KEA", "AKE"), ("g$lshzxetd", "A"), ("EKxlg", "glxKE"), ("Kmg", "gKm"),
                                         ("Knx", "xnK"), ("mdtezhsKE$", "$shzetdKEm")])
def test_setting(server, given, shown):
    server.config_set("notify-keyspace-events", given)
    assert server.wire()("CONFIG", "GET", "notify-keyspace-events") == [b"notify-keyspace-events", shown.encode()]


def test_setting_refuses_others(server):
    with pytest.raises(ReplyError, match="Invalid event class character. Use 'Ag\\$lshzxeKEtmdn"):
        server.wire()("CONFIG", "SET", "notify-keyspace-events", "KEw")
