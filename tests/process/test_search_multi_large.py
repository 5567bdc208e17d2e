"""Only node-memory limits what a transaction writes around a search (ADR 141)."""
import json
import random

import pytest
import redis
from harness import long_or_short, seeded
from support.search import Client

MIB = 1 << 20
INDEXES = ["FT.CREATE h PREFIX 1 d: SCHEMA n NUMERIC body TEXT", "FT.CREATE j ON JSON PREFIX 1 j: SCHEMA $.n AS n NUMERIC $.body AS body TEXT"]
# Commands after which the searches run before the commit, after it, and on a copy of the index.
FIRSTS = {"early": ["PING"], "late": ["FT.CONFIG SET MINPREFIX 1"], "whole": ["SWAPDB 0 1", "SWAPDB 0 1"]}
SEPARATORS = bytes(b" .,;:!?-+=<>()[]"[i % 16] for i in range(256))


def text(size, seed=0):
    """Has no repetitions, and only one word, which is quickly indexed."""
    return "word " + random.Random(seed).randbytes(size).translate(SEPARATORS).decode()


def put(index, number, **fields):
    if index == "j":
        return ["JSON.SET", f"j:{number}", "$", json.dumps(fields)]
    return ["HSET", f"d:{number}", *(word for pair in fields.items() for word in pair)]


def change(index, number, name, value):
    return ["JSON.SET", f"j:{number}", f"$.{name}", json.dumps(value)] if index == "j" else ["HSET", f"d:{number}", name, value]


def run(call, commands, is_transaction=True):
    pipe = call.redis.pipeline(transaction=False)
    for command in ["MULTI", *commands, "EXEC"] if is_transaction else commands:
        pipe.execute_command(*(command.split() if isinstance(command, str) else command))
    replies = pipe.execute(raise_on_error=False)
    return replies[-1] if is_transaction else replies


def searches_of(call, first, commands):
    """Returns the replies of the searches."""
    commands = [*FIRSTS[first], *commands, *(FIRSTS[first] if first == "whole" else [])]
    replies = run(call, commands)
    assert isinstance(replies, list), replies
    return [reply for command, reply in zip(commands, replies) if command[:9] in ("FT.SEARCH", "FT.AGGREG")]


def indexed(node):
    call = Client(node)
    call.many(INDEXES)
    return call


@pytest.mark.parametrize("first", FIRSTS)
@pytest.mark.parametrize("index", ["h", "j"])
def test_the_versions_of_a_large_document_share_their_memory(make_cluster, first, index):
    call = indexed(make_cluster(2, maxmemory=0, node_memory="640mb"))
    call.redis.execute_command(*put(index, 0, n=0, body=text(20 * MIB)))
    assert call.count(index, "word") == 1
    numbers = [7 ** i for i in range(12)]
    steps = [command for n in numbers for command in (change(index, 0, "n", n), f"FT.SEARCH {index} word RETURN 1 n")]
    assert [found[2] for found in searches_of(call, first, [*steps, change(index, 0, "n", 0)])] == [["n", str(n)] for n in numbers]
    assert call.count(index, "word @n:[0 0]") == 1


@pytest.mark.parametrize("first", FIRSTS)
@pytest.mark.parametrize("index, shards", [("h", 3), ("j", 1)])
def test_many_large_documents(make_cluster, first, index, shards):
    call, bodies = indexed(make_cluster(shards)), [text(MIB, i) for i in range(70)]
    run(call, [put(index, i, n=0, body=body) for i, body in enumerate(bodies)], False)
    before, after = ([change(index, i, "n", n + i) for i in range(70)] for n in (100, 200))
    searches = [f"FT.SEARCH {index} @n:[100,169] SORTBY n RETURN 1 body LIMIT 0 70", f"FT.AGGREGATE {index} word GROUPBY 0 REDUCE MAX 1 @n AS max"]
    found, largest = searches_of(call, first, [*before, *searches, *after])
    assert largest == [1, ["max", "169"]] and [fields[1] == body for fields, body in zip(found[2::2], bodies)] == [True] * 70


@pytest.mark.parametrize("first", FIRSTS)
def test_many_small_documents(make_cluster, first):
    call, count = indexed(make_cluster(2)), long_or_short(100_000, 25_000)
    script = f"for i = 1, {count} do redis.call('HSET', 'd:' .. i, 'n', ARGV[1], 'body', ('.'):rep({35_000_000 // count}), 'u', ARGV[1]) end"
    total = "FT.AGGREGATE h * LOAD 1 u GROUPBY 0 REDUCE SUM 1 @n AS n REDUCE SUM 1 @u AS u"
    assert searches_of(call, first, [["EVAL", script, 0, 2], total, ["EVAL", script, 0, 3]]) == [[1, ["n", str(2 * count), "u", str(2 * count)]]]


@pytest.mark.parametrize("first", FIRSTS)
@pytest.mark.parametrize("index", ["h", "j"])
def test_a_search_returns_a_large_value(make_cluster, first, index):
    call, large = indexed(make_cluster(2)), text(40 * MIB)
    call.redis.execute_command(*put(index, 0, n=0, large=large))
    search = f"FT.SEARCH {index} *"
    for n, found in enumerate(searches_of(call, first, [change(index, 0, "n", 1), search, change(index, 0, "n", 2), search]), 1):
        fields = json.loads(found[2][1]) if index == "j" else dict(zip(found[2][::2], found[2][1::2]))
        assert (int(fields["n"]), fields["large"] == large) == (n, True)


@pytest.mark.parametrize("first", FIRSTS)
def test_a_transaction_without_memory_changes_nothing(make_cluster, first):
    """Each size is answered or refused as a whole, and the largest is refused."""
    call = indexed(make_cluster(2, maxmemory=0, node_memory="256mb"))
    run(call, [put("h", i, n=0, body=text(MIB // 2, i)) for i in range(90)], False)
    assert call.count() == 90
    for count in range(5, 91, 17):
        before, after = ([change("h", i, "n", n) for i in range(count)] for n in (1, 0))
        commands = ["INCR calls", *FIRSTS[first], *before, "FT.SEARCH h @n:[1,1] LIMIT 0 0", *after, *FIRSTS[first]]
        replies = run(call, commands)
        if isinstance(replies, redis.exceptions.ExecAbortError):
            assert "because of: OOM" in str(replies) and call("EXISTS calls") == 0
        else:
            assert [count] in replies and call("DEL calls") == 1
        assert call.count("h", "@n:[0 0]") == 90
    assert isinstance(replies, redis.exceptions.ExecAbortError)


def test_searches_of_more_names_than_a_node_has_indexes(make_cluster):
    call = indexed(make_cluster(2))
    commands = ["HSET d:0 n 1", *(f"FT.SEARCH name{i} *" for i in range(5000)), "FT.SEARCH h *", "DEL d:0"]
    assert repr(run(call, commands)) == repr(run(call, commands, False))


def edited(rng, old):
    """Mostly a long text, or the old one with a part replaced."""
    at, size = rng.randrange(len(old) + 1), rng.choice([0, 5, 1000, 1024, 9000, 300_000, long_or_short(12 * MIB, MIB)])
    new = rng.choice([text(size, rng.randrange(3)), "." * size, "\0" * min(size, 20_000), " red" * (size // 1000)])
    return rng.choice([new, *[old[:at] + new + old[at + rng.choice([0, 1, 5000]):]] * 3])[:16 * MIB]


@pytest.mark.parametrize("shards", [1, 3])
def test_random_edits_of_large_documents(make_cluster, shards):
    rng, last = seeded(), ""
    node, twin = (indexed(make_cluster(n)) for n in (shards, 1))
    for _ in range(long_or_short(100, 15)):
        commands = list(rng.choice(list(FIRSTS.values())))
        for _ in range(rng.randint(4, 14)):
            index, number, last = rng.choice("hhj"), rng.randrange(3), edited(rng, last)
            commands.append(rng.choice([
                put(index, number, n=rng.randrange(9), body=last), change(index, number, rng.choice(["body", "u"]), last),
                *[change(index, number, "n", rng.randrange(1000))] * 2, rng.choice([f"DEL d:{number}", f"COPY d:0 d:{number + 1} REPLACE", *FIRSTS["late"]]),
                f"FT.SEARCH {index} * SORTBY n", f"FT.SEARCH {index} word|red NOCONTENT WITHSCORES",
                f"FT.AGGREGATE {index} * LOAD 1 body APPLY strlen(@body) AS len GROUPBY 0 REDUCE SUM 1 @len"]))
        if commands[0] == FIRSTS["whole"][0]:
            commands += FIRSTS["whole"]
        got, expected = run(node, commands), run(twin, commands, False)
        assert isinstance(got, list), got
        assert [repr(a) == repr(b) for a, b in zip(got, expected)] == [True] * len(commands), [str(command)[:60] for command in commands]
