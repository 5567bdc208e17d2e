"""Reads that a proxy answers from the arena must be indistinguishable from the worker's."""
import concurrent.futures
import os
import random

import pytest

import command_table
from servers import await_event, keys_on

LONG = "x" * 300
WIDE = "w" * 64  # the longest element of a pack
ELEMENTS = ["a", "", "7", "07", "-70000", "9223372036854775807", "nothing", LONG]
MANY = [f"m{i}" for i in range(600)]
# Key, its encoding, and the command that creates it.
VALUES = [
    ("int", "int", ["SET", "-12"]), ("empty", "embstr", ["SET", ""]), ("raw", "raw", ["SET", LONG]),
    ("small hash", "listpack", ["HSET", "a", "7", "7", "a", "", "", "-70000", "1e3", WIDE, WIDE]),
    ("large hash", "hashtable", ["HSET", *(word for name in ELEMENTS[:5] + MANY + [LONG] for word in (name, name + "v"))]),
    ("intset", "intset", ["SADD", 7, -70000, 2**63 - 1]), ("short intset", "intset", ["SADD", 7, -3]),
    ("small set", "listpack", ["SADD", "a", "7", "", WIDE]), ("large set", "hashtable", ["SADD", "a", "7", "", LONG, *MANY]),
    ("small zset", "listpack", ["ZADD", "1.5", "a", "-inf", "7", "-0", "", "1e17", "07", 2, WIDE]),
    ("large zset", "skiplist", ["ZADD", "0.1", "a", "inf", "7", "-0", "", "3", LONG]),
    ("small list", "listpack", ["RPUSH", 1, 2, 3]), ("large list", "quicklist", ["RPUSH", *[LONG] * 100]),
    ("places", "listpack", ["GEOADD", 13.36, 38.11, "a", 15.08, 37.5, WIDE]), ("expiring", "embstr", ["SET", "v", "PXAT", 2**45]),
    ("stream", "stream", ["XADD", "1-1", "a", "b"]),
]
RANGES = "LRANGE ZRANGE ZREVRANGE ZRANGEBYSCORE ZREVRANGEBYSCORE ZCOUNT".split()
# The proxy runs their handlers. The key follows the name.
ON_COPIES = ["SMEMBERS", "HKEYS", "HVALS", "HSCAN 0", "HSCAN 0 MATCH a* NOVALUES", "SSCAN 0", "SSCAN 7 COUNT 1", "ZSCAN 0",
             "BITCOUNT", "BITCOUNT 1 -2 BIT", "BITPOS 0", "BITPOS 1 2", "GETBIT 2", "GETRANGE 1 -1", "SUBSTR 0 0", "BITFIELD_RO GET u8 3", "DIGEST",
             "GEORADIUS_RO 13 38 500 km ASC WITHDIST", "GEORADIUSBYMEMBER_RO a 500 km DESC",
             "GEOSEARCH FROMMEMBER a BYBOX 900 900 km ASC WITHCOORD WITHHASH"]
KEYS = [key for key, _, _ in VALUES] + ["absent"]


def reads_of(key):
    for command in "GET STRLEN EXISTS TYPE TTL PTTL LLEN HLEN SCARD ZCARD HGETALL".split():
        yield [command, key]
    yield from ([command, key, *rest] for command, *rest in map(str.split, ON_COPIES))
    for command in "SINTERCARD", "ZUNION", "ZINTER", "ZDIFF", "ZINTERCARD":
        yield from ([command, 2, key, other] for other in ("small zset", "small set", "short intset", "absent"))
    for command in "SINTER", "SUNION", "SDIFF":
        yield from ([command, key, other] for other in KEYS)
    for command in "HGET", "HEXISTS", "SISMEMBER", "ZSCORE", "ZRANK", "ZREVRANK", "LINDEX":
        yield from ([command, key, element] for element in ELEMENTS)
    for command in "HMGET", "SMISMEMBER", "ZMSCORE":
        yield [command, key, *ELEMENTS[:-1]]
    yield from ([command, key, *bounds] for command in RANGES for bounds in ([0, -1], ["-inf", "inf"]))


def all_reads():
    """Returns those whose replies do not change with the time."""
    return [words for key in KEYS for words in reads_of(key) if words not in (["TTL", "expiring"], ["PTTL", "expiring"])]


def direct_reads(node, wire):
    return int(node.info("bulkhead", wire)["direct_reads"])


def from_worker(wire, words):
    """The raw reply inside a transaction. One that does not arrive whole is never read directly."""
    wire("MULTI")
    wire(*words)
    return wire.raw_call("EXEC").removeprefix(b"*1\r\n")


def create_values(wire):
    for key, encoding, (command, *arguments) in VALUES:
        wire(command, key, *arguments)
        assert wire("OBJECT", "ENCODING", key) == encoding.encode()


@pytest.mark.parametrize("resp", [2, 3])
def test_replies_equal_the_workers(big_node, resp):
    wire = big_node.wire(resp)
    create_values(wire)
    reads = all_reads() + [["MGET", *KEYS], ["EXISTS", *KEYS, *KEYS]]
    expected = [from_worker(wire, words) for words in reads]
    assert [wire.raw_call(*words) for words in reads] == expected
    # In a pipeline the reads share a snapshot. An error would send the reads after it to the workers.
    valid = [(words, reply) for words, reply in zip(reads, expected) if not reply.startswith(b"-")]
    assert wire.pipeline([words for words, _ in valid], wire.raw) == [reply for _, reply in valid]


def random_range_read(rng, names):
    def number():
        if rng.random() < 0.1:
            return rng.choice([2**63 - 1, -2**63, "", "x", " 1", "1 ", "+1", "01", "-0", "1e400", "nan", "0x10", "(", "1\0"])
        return rng.choice([0, near, near, len(names), -len(names)]) + rng.randint(-40, 40) // rng.choice([1, 20])

    def score():
        return rng.choice(["", "("]) + str(rng.choice([number(), number(), near + 0.5, "-inf", "+inf"]))

    near = rng.randint(-len(names), len(names))
    command = rng.choice([*RANGES, "ZRANGE", "LINDEX", "ZRANK", "ZREVRANK"])
    if command.startswith("L"):
        return [command, "list", number(), number()][:4 if command == "LRANGE" else 3]
    if command.endswith("RANK"):
        return [command, "zset", rng.choice(names), *rng.choice([[], [], ["WITHSCORE"]])]
    choices = [["withscores"], ["LIMIT", number(), number()]] * 3 + [["BYLEX"], ["LIMIT", 1]]
    choices += [["REV"], ["ByScore"]] * (5 if command == "ZRANGE" else 1)
    options = [word for option in rng.sample(choices, 0 if command == "ZCOUNT" else rng.randrange(4)) for word in option]
    bound = number if command.endswith("RANGE") and "ByScore" not in options else score
    return [command, "zset", bound(), bound(), *options]


@pytest.mark.parametrize("count, resp", [(1, 2), (9, 3), (128, 2), (200, 3), (3000, 2)])
def test_ranges_equal_the_workers(big_node, count, resp):
    wire, rng = big_node.wire(resp), random.Random(count)
    names = [rng.choice([i, -i * 1000, i << 20, i << 40, f"m{i}", f"\xff{i:050}"]) for i in range(count)]
    wire("RPUSH", "list", *names, "", LONG, "y" * 5000, "last")
    scores = ["inf", "-inf", *(i / 2 for i in range(-count // 2, count // 2))]
    wire("ZADD", "zset", *(word for name in names for word in (rng.choice(scores), name)))
    before = direct_reads(big_node, wire)
    for words in (random_range_read(rng, names) for _ in range(800)):
        assert wire.raw_call(*words) == from_worker(wire, words), words
    assert direct_reads(big_node, wire) - before > 300


@pytest.mark.parametrize("resp", [2, 3])
def test_combinations_of_sets_equal_the_workers(big_node, resp):
    wire, rng = big_node.wire(resp), random.Random(resp)
    numbers, words = [*range(-20, 150), 2**40, -2**63], ["", "07", "1.0", WIDE, *MANY[:150]]
    keys = [f"set{i}" for i in range(24)]
    for key in keys[:-2]:
        pool = rng.choice([numbers, numbers[:30], numbers[:30] + words[:30], numbers + words])
        wire("SADD", key, *rng.sample(pool, min(len(pool), rng.choice([1, 5, 20, 20, 60, 128, 129, 300]))))
    before = direct_reads(big_node, wire)
    for _ in range(600):
        some = rng.choices(keys, k=rng.choice([1, 2, 2, 3, 6]))
        read = rng.choice([["SINTER", *some], ["SUNION", *some], ["SDIFF", *some], ["ZUNION", len(some), *some, "WITHSCORES"]])
        assert wire.raw_call(*read) == from_worker(wire, read), read
    assert direct_reads(big_node, wire) - before > 200


def test_a_handler_in_the_proxy_knows_the_limit_on_strings(big_node):
    wire = big_node.wire()
    before = wire("CONFIG", "GET", "proto-max-bulk-len")[1]
    wire("CONFIG", "SET", "proto-max-bulk-len", "1mb")
    try:
        assert wire.raw_call("GETBIT", "k", 8 << 20).startswith(b"-ERR bit offset")
    finally:
        wire("CONFIG", "SET", "proto-max-bulk-len", before)


def test_a_pipeline_of_slow_handlers_goes_to_the_workers(big_node):
    """Each read compares some 100,000 members."""
    wire = big_node.wire()
    wire("SADD", "a", *range(1000, 1512))
    wire("ZADD", "b", *(word for member in range(128) for word in (0, member)))
    before = direct_reads(big_node, wire)
    assert wire.pipeline([["ZDIFF", 4, "a", "b", "b", "a"]] * 300) == [[]] * 300
    assert direct_reads(big_node, wire) - before < 300


def test_every_direct_read_is_compared():
    direct = {row.name for row in command_table.rows() if {"CMD_DIRECT", "CMD_READONLY"} <= {*row.flags}}
    assert direct - {words[0].lower() for words in all_reads()} == {"mget", "json.get"}  # they have tests of their own


def test_a_handler_in_the_proxy_can_build_a_long_reply(big_node):
    wire, keys = big_node.wire(), [f"set{i}" for i in range(7)]
    for i, key in enumerate(keys):
        wire("SADD", key, *range(2**60 + 500 * i, 2**60 + 500 * (i + 1)))
    for count in 2, 7:
        for read in ["SUNION", *keys[:count]], ["ZUNION", count, *keys[:count], "WITHSCORES"]:
            assert wire.raw_call(*read) == from_worker(wire, read)


@pytest.mark.parametrize("resp", [2, 3])
def test_transactions_of_reads_equal_the_workers(big_node, resp):
    wire, rng = big_node.wire(resp), random.Random(resp)
    create_values(wire)
    wire("SET", "long", "x" * 20000)
    valid = [words for words in all_reads()
             if words[1] in KEYS and "large" not in str(words) and not wire.raw_call(*words).startswith(b"-")]

    def has_run_directly():
        before = direct_reads(big_node, wire)
        for _ in range(200):
            commands = [["MULTI"], *rng.sample(valid, rng.choice([1, 2, 5, 31, 32])), ["EXEC"]]
            if rng.random() < 0.3:
                commands.insert(rng.randrange(1, len(commands)), rng.choice([["GET", "long"], ["GET", "stream"], ["GET"]]))
            expected = [wire.raw_call(*words) for words in commands]
            assert wire.pipeline(commands, wire.raw) == expected, commands
        return direct_reads(big_node, wire) - before > 10
    await_event("the proxy has run some", has_run_directly)  # a slow handler sends its transaction to the workers


def test_a_transaction_of_reads_is_counted_like_any_other(big_node):
    wire, commands = big_node.wire(), [["MULTI"], ["GET", "a"], ["GET", "b"], ["LLEN", "c"], ["EXEC"]]
    wire("SET", "a", 1)

    def counts(run):
        wire("CONFIG", "RESETSTAT")
        run()
        info = big_node.info("all", wire)
        return [str(info[f"cmdstat_{name}"]).split(",")[0] for name in ("multi", "get", "llen", "exec")] + [
            info[name] for name in ("keyspace_hits", "keyspace_misses")], int(info["direct_reads"])

    expected, _ = counts(lambda: [wire(*words) for words in commands])
    await_event("a direct transaction has the same counts", lambda: counts(lambda: wire.pipeline(commands)) == (expected, 3))


def test_a_transaction_of_reads_fails_if_a_watched_key_has_changed(big_node):
    wire = big_node.wire()
    wire("WATCH", "k")
    big_node.wire()("SET", "k", 1)
    reads = [["MULTI"], ["GET", "k"], ["EXEC"]]
    assert [wire.pipeline(reads)[-1] for _ in range(2)] == [None, [b"1"]]


def test_every_command_and_encoding_is_served_directly(big_node):
    wire = big_node.wire()
    create_values(wire)
    reads = [["MGET", *KEYS], ["EXISTS", *KEYS], ["STRLEN", "raw"], ["TYPE", "stream"], ["TTL", "int"], ["PTTL", "int"],
             ["HGETALL", "small hash"], ["SISMEMBER", "intset", 7], ["SCARD", "intset"], ["SMEMBERS", "intset"],
             ["SINTER", "intset", "small set"], ["SINTERCARD", 2, "intset", "small set"], ["ZUNION", 2, "small zset", "absent", "WITHSCORES"],
             ["GETRANGE", "raw", 0, 1], ["GETBIT", "int", 1], ["DIGEST", "expiring"], ["HSCAN", "small hash", 0],
             ["GEORADIUSBYMEMBER_RO", "places", "a", 1, "km"]]
    for size in "small", "large":
        reads += [[command, f"{size} {kind}"]
                  for command, kind in [("LLEN", "list"), ("HLEN", "hash"), ("SCARD", "set"), ("ZCARD", "zset")]]
        for kind, commands in ("hash", "HGET HMGET HEXISTS"), ("set", "SISMEMBER SMISMEMBER"), ("zset", "ZSCORE ZMSCORE"):
            reads += [[command, f"{size} {kind}", "a"] for command in commands.split()]
        reads += [["LRANGE", f"{size} list", -50, -1], ["LINDEX", f"{size} list", 1], ["ZRANK", f"{size} zset", "a"],
                  ["ZREVRANK", f"{size} zset", "a"], *([command, f"{size} zset", 0, 2] for command in RANGES[1:]),
                  ["ZRANGE", f"{size} zset", "+inf", "(0.5", "BYSCORE", "REV", "LIMIT", 0, 1, "WITHSCORES"]]
    for words in reads:
        def is_direct(words=words):
            before = direct_reads(big_node, wire)
            wire(*words)
            return direct_reads(big_node, wire) > before
        await_event(f"a direct {words}", is_direct)


@pytest.mark.parametrize("size", [511, 512, 16385, 65536, 300_000, 1_500_000])
def test_long_values_are_served_directly(big_node, size):
    wire, value = big_node.wire(), os.urandom(size)
    wire("SET", "s", value)
    wire("HSET", "h", "f", value)
    reads = [(["GET", "s"], value), (["HGET", "h", "f"], value), (["MGET", "s", "absent", "s"], [value, None, value])]
    for words, expected in reads:
        def is_direct(words=words, expected=expected):
            before = direct_reads(big_node, wire)
            assert wire(*words) == expected
            return direct_reads(big_node, wire) > before
        await_event(f"a direct {words}", is_direct)
    # More than a turn may copy, so some go to the workers; and short replies in between.
    reads = [*reads, (["STRLEN", "s"], size), (["PING"], "PONG")] * 3
    assert wire.pipeline([words for words, _ in reads]) == [expected for _, expected in reads]


def test_a_long_value_is_never_torn(big_node):
    (writer,), (reader,) = big_node.wires_by_proxy()
    size = 400_000
    writer("SET", "k", b"a" * size)

    def write():
        for i in range(300):
            writer("SET", "k", bytes([i % 256]) * size)

    with concurrent.futures.ThreadPoolExecutor() as pool:
        writing = pool.submit(write)
        while not writing.done():
            value = reader("GET", "k")
            assert value == value[:1] * size
        writing.result()


@pytest.mark.parametrize("fields", [2, 600])
def test_expired_fields_and_keys_are_hidden(big_node, fields):
    wire = big_node.wire()
    wire("DEBUG", "SET-ACTIVE-EXPIRE", 0)
    try:
        wire("HSET", "h", *(word for name in MANY[:fields] for word in (name, "v")))
        wire("HPEXPIRE", "h", 1, "FIELDS", 1, "m0")
        wire("SET", "s", "v", "PX", 1)
        await_event("the field expires", lambda: wire("HLEN", "h") == fields - 1)
        await_event("the key expires", lambda: wire("MGET", "s", "h") == [None, None])
        assert wire("HMGET", "h", "m0", "m1") == [None, b"v"]
    finally:
        wire("DEBUG", "SET-ACTIVE-EXPIRE", 1)


def test_ttl_never_exceeds_what_was_set(big_node):
    wire = big_node.wire()
    # CLIENT REPLY ON waits for the SET, so that PTTL is read directly, but later than it was received.
    replies = wire.pipeline([["SET", "k", "v", "PX", 10**8], ["CLIENT", "REPLY", "ON"], ["PTTL", "k"]] * 200)
    assert all(10**8 - 600000 < ttl <= 10**8 for ttl in replies[2::3])


def test_reads_count_as_access_and_in_the_statistics(big_node):
    wire = big_node.wire()
    wire("HSET", "h", "f", "v")
    wire("RESTORE", "idle", 0, wire("DUMP", "h"), "IDLETIME", 1000)
    before = big_node.info("stats", wire)
    assert [wire("EXISTS", "idle", "absent", "absent"), wire("TYPE", "idle"), wire("TTL", "idle")] == [1, "hash", -1]
    after = big_node.info("stats", wire)
    assert [int(after[name]) - int(before[name]) for name in ("keyspace_hits", "keyspace_misses")] == [3, 2]
    assert wire("OBJECT", "IDLETIME", "idle") >= 1000
    assert wire("HGET", "idle", "f") == b"v"
    assert wire("OBJECT", "IDLETIME", "idle") < 1000


@pytest.mark.parametrize("is_transaction", [False, True], ids=["mget", "transaction"])
def test_a_read_of_several_keys_is_a_snapshot(big_node, is_transaction):
    """One proxy writes; the other reads, so that nothing but the protocol orders the two."""
    (writer,), (reader,) = big_node.wires_by_proxy()
    keys = [keys_on(shard, 4, 1)[0] for shard in range(4)]
    first, second = keys_on(0, 4, 1, "first")[0], keys_on(3, 4, 1, "second")[0]

    def read():
        if not is_transaction:
            return reader.pipeline([["MGET", *keys, first, second]] * 8)
        commands = [["MULTI"], *(["GET", key] for key in (*keys, first, second)), ["EXEC"]]
        return reader.pipeline(commands * 8)[len(commands) - 1::len(commands)]

    def write():
        for i in range(1, 1000):
            writer("MSET", *(word for key in keys for word in (key, i)))
            writer.pipeline([["SET", first, i], ["SET", second, i]])

    with concurrent.futures.ThreadPoolExecutor() as pool:
        writing = pool.submit(write)
        while not writing.done():
            for *values, earlier, later in read():
                assert len(set(values)) == 1
                assert int(earlier or 0) >= int(later or 0)
        writing.result()
