"""A command that changes more than its shard can undo is refused, and nothing of it is left: on one shard, and over
several with a home. DEBUG UNDO-BYTES makes the limit small; the shards live on, with all they hold."""
import pytest

from servers import await_event, keys_on
from wire import ReplyError

TOO_MUCH = "ERR the command changes too many elements at once"
ELEMENTS = 3000


def fill(wire, tag=""):
    """A key of each type; the commands that are too much for them."""
    numbers = range(ELEMENTS)
    wire("RPUSH", tag + "list", *(word for i in numbers for word in (b"%0500d" % i, b"x")))  # LREM changes each pack once
    wire("SADD", tag + "set", *(b"value:%d" % i for i in numbers))
    wire("HSET", tag + "hash", *(word for i in numbers for word in (b"field:%d" % i, b"value")))
    wire("ZADD", tag + "zset", *(word for i in numbers for word in (b"%d" % i, b"value:%d" % i)))
    wire.pipeline([("XADD", tag + "stream", f"{i + 1}-1", "f", "value") for i in numbers])
    wire("XGROUP", "CREATE", tag + "stream", "group", "0")
    wire("XREADGROUP", "GROUP", "group", "c", "COUNT", 2000, "STREAMS", tag + "stream", ">")


@pytest.fixture(name="limited")
def a_node_whose_limit_comes_back(node):
    yield node
    assert node.wire()("DEBUG", "UNDO-BYTES", 0) == "OK"


def check_refusals(node, wire, commands):
    before = wire("DEBUG", "DIGEST")
    assert wire("DEBUG", "UNDO-BYTES", 4000) == "OK"
    for words in commands:
        assert wire.any(*words) == ReplyError(TOO_MUCH), words
        assert wire("PING") == "PONG"
    assert wire("DEBUG", "UNDO-BYTES", 0) == "OK"
    assert wire("DEBUG", "DIGEST") == before
    for words in commands:
        assert not isinstance(wire.any(*words), ReplyError), words
    assert wire("DEBUG", "DIGEST") != before
    assert node.is_well()


def test_on_one_shard(limited):
    wire = limited.wire()
    fill(wire, "{t}")
    payload = wire("DUMP", "{t}set")
    check_refusals(limited, wire, [
        ("COPY", "{t}hash", "{t}hash2"), ("RESTORE", "{t}set2", 0, payload), ("LREM", "{t}list", 0, "x"),
        ("SPOP", "{t}set", 1000), ("SUNIONSTORE", "{t}union", "{t}set", "{t}zset2"),
        ("ZREMRANGEBYRANK", "{t}zset", 10, 2000), ("ZPOPMIN", "{t}zset", 500),
        ("XGROUP", "DELCONSUMER", "{t}stream", "group", "c"), ("XREADGROUP", "GROUP", "group", "d", "STREAMS",
                                                              "{t}stream", ">")])


def test_over_several_shards(limited):
    """A part of a command that is its home's, and one that another shard is asked to do."""
    wire = limited.wire()
    fill(wire)
    check_refusals(limited, wire, [
        ("COPY", "set", "copy:%d" % i) for i in range(8)] + [
        ("SUNIONSTORE", "union:%d" % i, "set", "other") for i in range(8)] + [
        ("ZUNIONSTORE", "zunion:%d" % i, 2, "zset", "set") for i in range(8)])


@pytest.mark.parametrize("role", ["coordinator", "participant"])
@pytest.mark.parametrize("name", ["MSET", "DEL", "UNLINK"])
def test_a_split_command_that_is_too_much_for_one_shard(big_node, name, role):
    """It has enough keys there that the real limit is within reach. The other shards have room for theirs."""
    wire, few = big_node.wire(), [keys_on(shard, 4, 1)[0] for shard in range(3)]
    many = [f"{{{keys_on(3, 4, 1)[0]}}}{i}" for i in range(13000)]
    keys = many + few if role == "coordinator" else few + many
    assert wire("MSET", *(word for key in keys for word in (key, "old"))) == "OK"
    words = [word for key in keys for word in (key, "new")] if name == "MSET" else [*keys, "missing", few[1]]
    before = wire("DEBUG", "DIGEST")
    assert wire("DEBUG", "UNDO-BYTES", 100000) == "OK"
    reply = wire.any(name, *words)
    assert wire("DEBUG", "UNDO-BYTES", 0) == "OK"
    assert (reply, wire("DEBUG", "DIGEST")) == (ReplyError(TOO_MUCH), before)
    assert wire(name, *words) == ("OK" if name == "MSET" else len(keys))
    assert set(wire("MGET", *keys)) == {b"new" if name == "MSET" else None}
    assert big_node.is_well()


def test_who_loses_much_memory_gives_way(start):
    """Each refused RESTORE leaves behind what it had allocated."""
    server = start("one_shard")
    wire = server.wire()
    fill(wire)
    payload = wire("DUMP", "zset")
    before, worker = wire("DEBUG", "DIGEST"), server.slot("worker", 0)
    assert wire("DEBUG", "UNDO-BYTES", 4000) == "OK"

    def has_given_way():
        wire.pipeline([("RESTORE", "zset2", 0, payload)] * 20)
        wire("DEL", "zset2")  # the successor has no such limit
        return server.slot("worker", 0)["generation"] > worker["generation"]
    server.expect_errors(r"worker 0 .*exit 0; its data is intact")
    await_event("a successor", has_given_way)
    assert wire("DEBUG", "DIGEST") == before


def test_what_another_shard_does_later(limited):
    """Writes there are answered before they have run, so what comes of them ends all that they belong to."""
    wire, near, far = limited.wire(), keys_on(0, 4, 1)[0], keys_on(3, 4, 400, "far")
    pairs = [word for key in (near, *far) for word in (key, 1)]
    script = "for i = 1, #KEYS do redis.call('SET', KEYS[i], 'x') end return "
    assert wire("MSET", *pairs) == "OK"
    before = wire("DEBUG", "DIGEST")
    assert wire("DEBUG", "UNDO-BYTES", 4000) == "OK"
    for last in "1", "redis.call('GET', KEYS[2])", "redis.call('STRLEN', KEYS[2])", "redis.call('DBSIZE')":
        assert wire.error("EVAL", script + last, len(far) + 1, near, *far) == TOO_MUCH
    for words in ["MULTI"], ["INCR", near], ["MSET", *pairs], ["GET", far[0]]:
        wire(*words)
    with pytest.raises(ReplyError):
        wire("EXEC")
    assert wire("DEBUG", "UNDO-BYTES", 0) == "OK"
    assert wire("DEBUG", "DIGEST") == before
    assert wire("EVAL", script + "redis.call('GET', KEYS[2])", len(far) + 1, near, *far) == b"x"
    assert wire("GET", far[-1]) == b"x" and limited.is_well()


# ---- background maintenance ----

def limit_undo(wire, size):
    """The limit applies at once, so a very small one fails the command that sets it."""
    assert wire.any("DEBUG", "UNDO-BYTES", size) in ("OK", ReplyError(TOO_MUCH))


@pytest.mark.parametrize("removal", ["unlink", "expiry", "eviction"])
def test_maintenance_is_not_limited(limited, removal):
    """Maintenance has no client to fail, and one of its steps needs more than this limit."""
    wire = limited.wire()
    fill(wire)
    names = ["set", "hash", "zset"]
    wire.pipeline([("EXPIRE", name, 1000) for name in names])
    await_event("earlier values are freed", lambda: limited.info("memory", wire)["lazyfree_pending_objects"] == "0")
    limit_undo(wire, 4000)
    if removal == "eviction":
        limited.config_set("maxmemory-policy", "volatile-random", wire)
        limited.config_set("maxmemory", 1000, wire)
    else:
        for name in names:
            assert (wire("UNLINK", name) if removal == "unlink" else wire("PEXPIRE", name, 1)) == 1
    await_event("the keys are removed", lambda: wire("DBSIZE") <= 2)
    await_event("the values are freed", lambda: limited.info("memory", wire)["lazyfree_pending_objects"] == "0")
    assert wire("LLEN", "list") == 2 * ELEMENTS
    assert limited.is_well()


# ---- every step of a cross-shard transaction ----

RECORD_BYTES = 24  # the smallest undo record: raising the limit by this much skips no step
WINDOW_BYTES = 2400  # more than one of the small commands below needs


def on_shard(shard, name):
    return keys_on(shard, 4, 1, name)[0]


TEXT, LIST, SET, NEW = ([on_shard(shard, name) for shard in range(4)] for name in ("text", "list", "set", "new"))
DATASET = [("FLUSHALL",)] + [words for shard in range(4) for words in (
    ("SET", TEXT[shard], "t" * 500), ("RPUSH", LIST[shard], "a", "b"), ("SADD", SET[shard], shard, "member"))]
# Takes more undo space than a participant reserves for its commit, so that the shard of KEYS[1] runs out first.
BALLAST = "for i = 1, 600 do redis.call('SETRANGE', KEYS[1], 0, string.rep(i % 10, 100)) end "


def evaluation(body, *keys):
    return [("EVAL", body, len(keys), *keys)]


def transaction(*commands):
    return [("MULTI",), *commands, ("EXEC",)]


CROSS_SHARD = {
    "participants read": [("SUNIONSTORE", NEW[0], *SET)],
    "participant deletes": [("RENAME", TEXT[1], TEXT[0])],
    "participant pops": [("LMOVE", LIST[1], LIST[2], "LEFT", "RIGHT")],
    "all write": [("MSETNX", *(word for key in NEW for word in (key, 1)))],
    "deferred writes": evaluation("for i = 1, 4 do redis.call('SET', KEYS[i], 'x') end", *TEXT),
    "participant reopens": transaction(("COPY", TEXT[1], NEW[0]), ("RPUSH", LIST[1], "x"), ("DEL", TEXT[1])),
    "participant forwards to the coordinator": evaluation(
        BALLAST + "redis.call('RENAME', KEYS[2], KEYS[3])", TEXT[0], SET[0], NEW[1]),
    "participant forwards to another": evaluation(
        "redis.call('RENAME', KEYS[2], KEYS[3])", TEXT[0], TEXT[2], NEW[1]),
    "coordinator prepares last": evaluation(
        BALLAST + "redis.call('DEL', KEYS[1], KEYS[2]) return string.rep('r', 300000)", TEXT[0], LIST[3]),
    "coordinated EXEC": transaction(("APPEND", TEXT[0], "x"), ("SMOVE", SET[1], SET[2], 1), ("DEL", LIST[3])),
    "split EXEC": transaction(("LPOP", LIST[0]), ("DEL", TEXT[1]), ("SADD", NEW[1], "x"), ("DEL", SET[1])),
}


class Sweep:
    """Runs commands under different limits and checks that the data agrees with each reply."""

    def __init__(self, wire, commands):
        self.wire, self.commands = wire, commands
        self.unchanged = self.digest_after([])

    def digest_after(self, commands):
        """Without a limit. Leaves the initial dataset behind."""
        return self.wire.pipeline([*DATASET, *commands, ("DEBUG", "DIGEST"), *DATASET])[-1 - len(DATASET)]

    def fits(self, limit):
        limit_undo(self.wire, limit)
        reply, _, digest = self.wire.pipeline([*self.commands, ("DEBUG", "UNDO-BYTES", 0), ("DEBUG", "DIGEST")])[-3:]
        if isinstance(reply, ReplyError):
            assert str(reply).startswith((TOO_MUCH, "EXECABORT")), limit
            assert digest == self.unchanged, limit
            return False
        results = list(zip(self.commands[1:], reply)) if len(self.commands) > 1 else [(self.commands[0], reply)]
        succeeded = [words for words, result in results if result != ReplyError(TOO_MUCH)]
        assert digest == self.digest_after(succeeded), (limit, reply)
        return len(succeeded) == len(results)

    def first_fit(self, begin, end, step):
        return next((limit for limit in range(begin, end, step) if self.fits(limit)), None)


@pytest.mark.parametrize("case", CROSS_SHARD)
def test_exhaustion_at_every_step(start, case):
    """Small limits stop the handlers. Those just below what is enough stop the participant's reservation, the
    keyspace events, the reply, the WAL append and the release of freed blocks."""
    server = start("four_shards", appendonly="yes")
    wire = server.wire()
    server.config_set("notify-keyspace-events", "Eg", wire)
    server.wire()("PSUBSCRIBE", "*")
    sweep = Sweep(wire, CROSS_SHARD[case])
    assert not sweep.fits(1)
    if sweep.first_fit(RECORD_BYTES, WINDOW_BYTES, RECORD_BYTES) is None:
        enough = sweep.first_fit(WINDOW_BYTES, 1 << 20, WINDOW_BYTES)
        assert enough and sweep.first_fit(max(enough - 2 * WINDOW_BYTES, 1), 1 << 20, RECORD_BYTES)
    assert server.is_well()
