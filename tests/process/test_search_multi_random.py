"""Random transactions get the replies that a twin node gives to their commands one by one (ADR 141)."""
import json
import struct

import pytest
from harness import long_or_short, seeded
from support.search import Client

VECTOR = "VECTOR HNSW 8 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2 EF_RUNTIME 100"
INDEXES = {
    "h": f"PREFIX 1 d: SCHEMA n NUMERIC SORTABLE t TAG w TEXT v {VECTOR}",
    "j": f"ON JSON PREFIX 1 d: SCHEMA $.n AS n NUMERIC $.t AS t TAG $.w AS w TEXT $.v[*] AS v {VECTOR}",
    "all": f"FILTER @n<7 SCHEMA n NUMERIC t TAG w TEXT v {VECTOR}",
    "new": f"PREFIX 1 d: SKIPINITIALSCAN SCHEMA n NUMERIC t TAG w TEXT v {VECTOR}",
}
KEYS = [f"d:{i}" for i in range(9)] + ["other"]
SCRIPT = "redis.pcall('HSET', ARGV[1], 'n', redis.call('INCR', 'count') % 9) return redis.call('DEL', ARGV[2])"
LARGE = 270_000  # such a value is copied only if a search needs it
FAR_MS = 4_000_000_000_000


def line(text, *more):
    return [*text.split(), *more]


def point(rng):
    return [rng.randrange(9), rng.randrange(9)]


def blob(rng):
    return struct.pack("2f", *point(rng))


def write(rng):
    key, other, n, tag = rng.choice(KEYS), rng.choice(KEYS), rng.randrange(9), rng.choice("abc")
    words = " ".join(rng.choices(["red", "green", "blue", "grey"], k=rng.randint(1, 4)))
    document = json.dumps({"n": n, "t": tag, "w": words, "v": [point(rng) for _ in range(rng.randrange(3))], "u": 0})
    return rng.choice([
        *[line(f"HSET {key} n {n} t {tag} w", words, "v", blob(rng))] * 5, *[line(f"JSON.SET {key} $", document)] * 3,
        line(f"HSET {key} u {n}"), line(f"HSET {key} n unfit"), line(f"HSET {key} v", blob(rng)), line(f"HINCRBY {key} n 1"),
        line(f"HSETNX {key} t {tag}"), line(f"HDEL {key} {rng.choice('ntwvu')}"), line(f"JSON.NUMINCRBY {key} $.{rng.choice('nu')} 1"),
        line(f"JSON.DEL {key} $.{rng.choice('ntv')}"), line(f"DEL {key}"), line(f"UNLINK {key} {other}"), line(f"SET {key} x"),
        line(f"RENAME {key} {other}"), line(f"COPY {key} {other} REPLACE"), line(f"COPY {key} {key} DB 1 REPLACE"),
        line(f"PEXPIREAT {key} {rng.choice([1, FAR_MS])}"), line(f"HPEXPIREAT {key} {rng.choice([1, FAR_MS])} FIELDS 1 {rng.choice('nwv')}"),
        line(f"PERSIST {key}"), ["EVAL", SCRIPT, 0, key, other], line("INCR count"),
        line(f"HSET {key} large", str(n) * LARGE), line(f"JSON.SET {key} $.large", json.dumps(str(n) * LARGE)),
    ])


def redefinition(rng):
    name = rng.choice(list(INDEXES))
    return rng.choice([
        *[line(f"FT.CREATE {name} {INDEXES[name]}")] * 3, line(f"FT.DROPINDEX {name}"), line(f"FT.DROPINDEX {name} DD"),
        line(f"FT.ALTER {rng.choice(['h', 'all'])} SCHEMA ADD u TAG"), line(f"FT.ALIASUPDATE alias {rng.choice('hj')}"), line("FT.ALIASDEL alias"),
        line(rng.choice(["FLUSHALL", "SWAPDB 0 1"])), line(f"FT.CONFIG SET MAXSEARCHRESULTS {rng.choice([5, 1000])}"),
    ])


def search(rng, names=("h", "h", "h", "j", "j", "all", "alias")):
    name = rng.choice(names)
    query = rng.choice(["*", "*", "@n:[2 6]", "@t:{a|b}", "@u:{1|2|3}", "red", "gre* -blue"])
    return rng.choice([
        line(f"FT.SEARCH {name}", query, "WITHSCORES"), line(f"FT.SEARCH {name}", query, *line("NOCONTENT SORTBY n LIMIT 0 4")),
        line(f"FT.SEARCH {name}", query, *line("RETURN 2 u w HIGHLIGHT")),
        line(f"FT.SEARCH {name}", f"({query})=>[KNN 3 @v $p AS d]", *line("SORTBY d RETURN 1 d DIALECT 2 PARAMS 2 p", blob(rng))),
        line(f"FT.AGGREGATE {name}", query, *line("GROUPBY 1 @t REDUCE SUM 1 @n AS sum SORTBY 2 @t ASC")),
        line(f"FT.AGGREGATE {name}", query, *line("LOAD * WITHCURSOR COUNT 2")),
        line(f"FT.HYBRID {name} SEARCH", query, *line("VSIM @v $p PARAMS 2 p", blob(rng))),
        line(f"FT.PROFILE {name} SEARCH QUERY", query), line(f"FT.TAGVALS {name} t"), line(f"FT.EXPLAIN {name} @u:{{x}}"),
        *long_or_short([line(f"FT.INFO {name}")], []),  # it waits only a second for a scan
    ])


def comparable(command, reply):
    """Leaves out times, statistics and a cursor's id."""
    if not isinstance(reply, list):
        return repr(reply)
    if "WITHCURSOR" in command and reply[1] != 0:
        return reply[0], "more"
    if command[0] == "FT.INFO":
        return [reply[reply.index(name) + 1] for name in (b"index_name", b"attributes", b"num_docs")]
    if command[0] == "FT.HYBRID":
        return reply[:reply.index(b"execution_time")]
    return reply[0] if command[0] == "FT.PROFILE" else sorted(reply) if command[0] == "FT.TAGVALS" else reply


def run(call, commands, is_transaction):
    pipe = call.redis.pipeline(transaction=False)
    for command in [["MULTI"], *commands, ["EXEC"]] if is_transaction else commands:
        pipe.execute_command(*command)
    replies = pipe.execute(raise_on_error=False)
    replies = replies[-1] if is_transaction else replies
    assert isinstance(replies, list), (replies, commands)
    return [comparable(command, reply) for command, reply in zip(commands, replies, strict=True)]


@pytest.mark.parametrize("shards", [1, 3])
def test_random_transactions(make_cluster, shards):
    rng = seeded()
    node, twin = (Client(make_cluster(n, enable_debug_command="yes", search_cursor_max_idle=1), decode_responses=False) for n in (shards, 1))
    for _ in range(long_or_short(2000, 120)):
        repairs = [line(f"FT.CREATE {name} {schema}") for name, schema in INDEXES.items() if rng.random() < 0.5]
        kinds = rng.choices([write, search, redefinition], [5, 3, rng.choice([0, 0, 2])], k=rng.randint(3, 12))
        commands = [kind(rng) for kind in kinds]
        commands.insert(rng.randrange(len(commands)), search(rng, ["new"]))
        checks = [search(rng), line("FT.SEARCH h * WITHSCORES"), line("DEBUG DIGEST")]
        for batch in repairs + [write(rng), write(rng)], commands, checks:
            for command, got, expected in zip(batch, run(node, batch, batch is commands), run(twin, batch, False)):
                assert got == expected, f"{command} in or after {commands}: {got} for {expected}"
