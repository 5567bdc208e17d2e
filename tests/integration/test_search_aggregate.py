"""FT.AGGREGATE, its expressions and its cursors."""
import calendar
import json
import math
import random
import shlex
import statistics
import struct
import time

import pytest

from servers import ReplyError, await_event, harness

PRODUCTS = {"p:1": {"name": "Red Shoes", "brand": "Acme", "price": "10.50", "note": "x"}, "p:2": {"name": "Blue shoe", "brand": "ACME", "price": 30},
            "p:3": {"name": "red hat", "brand": "Zed", "price": 9, "note": "y"}, "p:4": {"name": "Scarf"}}


def decoded(reply):
    return [decoded(item) for item in reply] if isinstance(reply, list) else reply.decode() if isinstance(reply, bytes) else reply


def aggregate(wire, line, *more):
    return decoded(wire("FT.AGGREGATE", *shlex.split(line), *more))


def store(wire, documents):
    wire.pipeline([["HSET", key, *(word for pair in fields.items() for word in pair)] for key, fields in documents.items()])


def evaluate(wire, expression):
    return aggregate(wire, "i scarf LOAD 1 @price APPLY", expression, "AS", "result")[1][-1]


@pytest.fixture
def big_node(start):
    """Not the shared one, where the search process would outlive the test."""
    return start("four_shards")


@pytest.fixture
def shop(big_node):
    wire = big_node.wire()
    wire(*"FT.CREATE i PREFIX 1 p: SCHEMA name TEXT brand TAG SORTABLE price NUMERIC".split())
    store(wire, PRODUCTS)
    return wire


VALUES = {
    "1 + 2 * 3 - 4 / 8": "6.5", "10 - 3 - 2": "5", "10 - (3 - 2)": "9", "2 ^ 3 ^ 2": "512", "-2 ^ 2": "4", "7.5 % 2": "1.5", "3-1": "2", "'4' * 2": "8",
    "1 / 3": "0.333333333333", "2 ^ 62": "4611686018427387904", "1e30": "1e+30", "-1 / 0": "-inf", "0 / 0": "nan", "inf > 1e308": "1",
    "1 || 0 && 0": "1", "!1 == 2": "1", "!0 && 0": "0", "(1 < 2) == 1": "1", "1 + 1 <= 2 && 3 >= 3": "1", "'' || NULL": "0",
    "'10' < '9'": "1", "'10' < 9": "0", "'a' == 1": "0", "'a' != 1": "1", "NULL == NULL": "1", "NULL < 0": "1", "0 / 0 > 1": "0",
    "exists(@price)": "0", "exists(@name)": "1", "exists(@price) && @price > 1": "0", "case(exists(@price), @price, 'none')": "none",
    "abs(-2) + ceil(0.1) + floor(1.9) + sqrt(16) + log2(8) + log(exp(1))": "12", "abs('x')": "nan",
    "UPPER(@name)": "SCARF", "lower(@name)": "scarf", "lower(1)": None, r"'it\'s \\ \d'": r"it's \ \d", "strlen('é')": "2",
    "substr(@name, 1, 3)": "car", "substr(@name, -3, -1)": "ar", "substr(@name, 1e99, inf)": "", "substr(@name, 2, 99)": "arf",
    "format('%s%% %s %s', 1.5, @__key, NULL)": "1.5% p:4 (null)", "split(' a,, b ,')": ["a", "b"], "split('-a-;b c', '; ', '-')": ["a", "b", "c"],
    "contains('aabaabaaa', 'aabaa')": "2", "contains('ab', '')": "3", "startswith(@name, 'Sc')": "1", "startswith('a', 'ab')": "0",
    "to_number('1e2')": "100", "strlen(to_str(12.5))": "4", "matched_terms()": ["scarf"],
    "geodistance('13.361389,38.115556', 15.087269, 37.502669)": "166274.26", "geodistance(1, 2, '1, 2')": "0", "geodistance('x', '1,2')": "nan",
    "timefmt(-1)": "1969-12-31T23:59:59Z", "timefmt(86400, '%s %%s %Z %a')": "86400 %s GMT Fri", "timefmt(1e300)": None, "day(-1)": None,
    "parsetime('x', '%Y')": None, " + ".join("1" * 5000): "5000",
}

BAD_EXPRESSIONS = {
    "": "Syntax error at offset 0", "1 +": "offset 3", "1 < 2 < 3": "offset 6", "@name = 1": "offset 6", "(1": "offset 2", "'open": "offset 5",
    "1\0": "offset 1", "abs(1,)": "offset 6", "nope(1)": "Unknown function name 'nope'", "name": "Unknown symbol 'name'",
    "abs()": "expects 1 arguments, but got 0", "@note": "`note` not loaded", "@price + 1": "consider using EXISTS", "@name * 2": "Could not convert",
    "@name > 2": "Error converting string 'Scarf'", "strlen(1)": "Invalid type", "format('%d', 1)": "Unknown format", "format('%s')": "Not enough",
    "to_number('x')": "cannot convert", "(" * 10**5: "128 levels", "!" * 10**5: "128 levels", "2^" * 10**4: "128 levels", "1+" * 10**5: "16384 operands",
}


def test_expressions(shop):
    assert {expression: evaluate(shop, expression) for expression in VALUES} == VALUES
    for expression, message in BAD_EXPRESSIONS.items():
        with pytest.raises(ReplyError, match=message):
            evaluate(shop, expression)


def test_the_calendar_agrees_with_libc(shop):
    rng = harness.seeded()
    edges = [calendar.timegm((year, month, 1, 0, 0, 0)) - before for year in (1972, 2000, 2023, 2100) for month in (1, 3) for before in (0, 1)]
    for s in edges + [rng.randrange(2 * 10**11) for _ in range(50)]:
        t = time.gmtime(s)
        text = time.strftime("%FT%TZ", t)
        parts = {"timefmt": text, "year": t.tm_year, "monthofyear": t.tm_mon - 1, "dayofmonth": t.tm_mday, "dayofyear": t.tm_yday - 1,
                 "dayofweek": (t.tm_wday + 1) % 7, "month": calendar.timegm((*t[:2], 1, 0, 0, 0)), "day": calendar.timegm((*t[:3], 0, 0, 0)),
                 "hour": calendar.timegm((*t[:4], 0, 0)), "minute": s - t.tm_sec}
        calls = {f"{name}({s})": value for name, value in parts.items()} | {f"parsetime('{text}', '%FT%TZ')": s}
        assert evaluate(shop, f"format('{'%s ' * len(calls)}', {', '.join(calls)})").split() == [str(value) for value in calls.values()]


REPLIES = {
    "*": [4, [], [], [], []],
    "* LIMIT 0 0": [4],
    "nothing GROUPBY 0 REDUCE COUNT 0": [0],
    "* GROUPBY 1 @brand LIMIT 0 0": [3],
    "* LOAD 5 __key @note AS n price LIMIT 0 2": [4, ["__key", "p:1", "n", "x", "price", "10.5"], ["__key", "p:2", "price", "30"]],
    "hat LOAD * APPLY upper(@note) AS note": [1, ["name", "red hat", "brand", "Zed", "price", "9", "note", "Y"]],
    "* GROUPBY 1 @brand REDUCE SUM 1 @price": [3, *(["brand", b, "__generated_aliassumprice", s] for b, s in (("acme", "40.5"), ("zed", "9"), (None, "nan")))],
    "shoe LOAD 1 @brand GROUPBY 1 @brand": [2, ["brand", "Acme"], ["brand", "ACME"]],
    "shoe SORTBY 1 @brand LOAD 1 @brand": [2, ["brand", "Acme"], ["brand", "ACME"]],
    "* SORTBY 2 @price DESC": [4, ["price", "30"], ["price", "10.5"], ["price", "9"], []],
    "* LIMIT 1 2 SORTBY 1 @price LOAD 1 note": [4, ["price", "10.5", "note", "x"], ["price", "30"]],
    "* FILTER exists(@price) LIMIT 1 1 LOAD 1 note": [3, ["price", "30"]],
    "* GROUPBY 1 @brand REDUCE COUNT 0 AS n FILTER @n<2 SORTBY 1 @n": [2, ["brand", "zed", "n", "1"], ["brand", None, "n", "1"]],
    "hat APPLY @price*2 AS twice": [1, ["price", "9", "twice", "18"]],
    "* LOAD 1 note SORTBY 2 @note DESC MAX 1": [4, ["note", "y"]],
    "red APPLY 'split(lower(@name), \" \")' AS w GROUPBY 1 @w REDUCE COUNT 0 AS n GROUPBY 1 @n REDUCE TOLIST 1 @w AS w FILTER @n<2":
        [1, ["n", "1", "w", ["shoes", "hat"]]],
    "'(re*|shoe) -hat' APPLY matched_terms() AS m DIALECT 2": [2, ["m", ["red", "shoes"]], ["m", ["shoe"]]],
}

BAD_STEPS = {
    "NOSUCH": "Unknown argument `NOSUCH`", "LOAD 2 a": "Bad arguments for LOAD", "GROUPBY 1 brand": "Did you mean `@brand`",
    "GROUPBY 2 @brand @brand": "more than once", "GROUPBY 0 LOAD 1 a": "LOAD cannot", "GROUPBY 0 SORTBY 1 @price": "not loaded",
    "GROUPBY 0 REDUCE NOSUCH 0": "No such reducer", "GROUPBY 0 REDUCE SUM 0": "Missing arguments", "GROUPBY 0 REDUCE SUM 2 @price 1": "Unknown argument",
    "GROUPBY 0 REDUCE QUANTILE 2 @price 2": "QUANTILE", "GROUPBY 0 REDUCE RANDOM_SAMPLE 2 @price 1001": "sample size",
    "SORTBY 1 DESC": "MISSING ASC or DESC", "SORTBY 1 @price SORTBY 1 @name": "Multiple SORTBY", "LIMIT 1 0": "must be 0", "LIMIT 0 -1": "LIMIT",
    "WITHCURSOR COUNT 0": "COUNT", "FILTER 1 " * 257: "256 steps", "GROUPBY 0 " * 33: "32 GROUPBY", "SORTBY 65" + " @price" * 65: "64 fields",
}


def test_steps(shop):
    assert {line: aggregate(shop, f"i {line}") for line in REPLIES} == REPLIES
    for line, message in BAD_STEPS.items():
        with pytest.raises(ReplyError, match=message):
            aggregate(shop, f"i * {line}")


def test_json_scores_and_distances(big_node):
    wire = big_node.wire()
    wire(*"FT.CREATE j ON JSON SCHEMA $.t AS t TEXT $.v AS v VECTOR FLAT 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2".split())
    wire("JSON.SET", "a", "$", r'{"t":"far \"x\"","v":[3],"yes":true,"none":null}')
    wire("JSON.SET", "b", "$", '{"t":"near x","v":[1]}')
    assert aggregate(wire, "j far LOAD 5 t v $.yes $.none $.absent") == [1, ["t", 'far "x"', "v", "[3]", "$.yes", "1", "$.none", None]]
    assert aggregate(wire, "j near LOAD *") == [1, ["$", '{"t":"near x","v":[1]}']]
    nearest = aggregate(wire, "j '*=>[KNN 2 @v $p AS d]' APPLY sqrt(@d) AS r DIALECT 2 PARAMS 2 p", struct.pack("f", 0))
    assert nearest == [2, ["d", "1", "r", "1"], ["d", "9", "r", "3"]]
    name, score = aggregate(wire, "j near ADDSCORES")[1]
    assert name == "__score" and float(score) == pytest.approx(float(wire("FT.SEARCH", "j", "near", "WITHSCORES")[2]))


REDUCERS = {"COUNT 0": len, "SUM 1 @n": sum, "MIN 1 @n": min, "MAX 1 @n": max, "AVG 1 @n": statistics.mean, "STDDEV 1 @n": statistics.stdev,
            "COUNT_DISTINCT 1 @n": lambda ns: len(set(ns)), "COUNT_DISTINCTISH 1 @n": lambda ns: len(set(ns)),
            "QUANTILE 2 @n 0.9": lambda ns: sorted(ns)[math.ceil(0.9 * len(ns)) - 1], "QUANTILE 2 @n 0": min,
            "FIRST_VALUE 1 @n": lambda ns: ns[0], "FIRST_VALUE 4 @n BY @n DESC": max}


@pytest.mark.parametrize("size", ["one_shard", "four_shards"])
def test_random_data_against_a_model(start, size):
    wire, rng = start(size).wire(), harness.seeded()
    documents = {f"d:{i:04}": {"g": rng.choice("abcde"), "n": rng.randrange(-200, 200), "unindexed": i} for i in range(3000)}
    wire(*"FT.CREATE i SCHEMA g TAG n NUMERIC".split())
    store(wire, documents)
    rows = aggregate(wire, "i * GROUPBY 1 @g REDUCE TOLIST 1 @n REDUCE RANDOM_SAMPLE 2 @__key 20 REDUCE " + " REDUCE ".join(REDUCERS))[1:]
    assert [row[1] for row in rows] == list(dict.fromkeys(d["g"] for d in documents.values()))
    for group, distinct, sample, *results in (row[1::2] for row in rows):
        members = {key: d["n"] for key, d in documents.items() if d["g"] == group}
        numbers = list(members.values())
        assert list(map(float, results)) == pytest.approx([model(numbers) for model in REDUCERS.values()])
        assert list(map(int, distinct)) == list(dict.fromkeys(numbers))
        assert len(set(sample) & set(members)) == 20 and sample != list(members)[:20]
    assert int(aggregate(wire, "i * LOAD 1 unindexed GROUPBY 0 REDUCE COUNT_DISTINCTISH 1 @unindexed")[1][1]) == pytest.approx(3000, rel=0.1)
    assert len(aggregate(wire, "i * SORTBY 1 @n")) == 1 + 10
    for _ in range(10):
        least, offset, limit = rng.randrange(-200, 200), rng.randrange(500), rng.randrange(1, 200)
        ordered = sorted((d for d in documents.values() if d["n"] >= least), key=lambda d: (d["g"], -d["n"]))
        total, *rows = aggregate(wire, f"i * FILTER @n>={least} SORTBY 3 @g @n DESC LIMIT {offset} {limit} LOAD 1 unindexed")
        assert (total, [int(row[-1]) for row in rows]) == (len(ordered), [d["unindexed"] for d in ordered[offset:offset + limit]])


def test_memory_time_and_size_are_limited(start):
    node = start("one_shard", node_memory="512mb")
    wire = node.wire()
    wire(*"FT.CREATE i SCHEMA t TAG".split())
    store(wire, {key: {"t": ",".join("x" * 100), "large": "x" * 10**6} for key in "ab"})
    copies = "i * LOAD 1 large " + "".join(f"APPLY @large AS c{i} " for i in range(200))
    combinations = "i * " + "".join(f"APPLY split(@t) AS {c} " for c in "abcdefg") + "GROUPBY 7 @a @b @c @d @e @f @g"
    for line, message in [("i * " + "APPLY 'format(\"%s%s\", @t, @t)' AS t " * 60, "memory limit"), (copies, "bytes of memory"),
                          (copies + "SORTBY 1 @t", "bytes of memory"), (combinations + " TIMEOUT 20", "Timeout")]:
        with pytest.raises(ReplyError, match=message):
            aggregate(wire, line)
    with pytest.raises(ReplyError, match="bytes of rows can be open"):
        for _ in range(30):
            _, cursor = aggregate(wire, "i * LOAD 1 large WITHCURSOR COUNT 1")
    assert aggregate(wire, "i * LOAD 1 t WITHCURSOR COUNT 1")[1]
    wire("FT.CURSOR", "DEL", "i", cursor)
    assert aggregate(wire, "i * LOAD 1 large WITHCURSOR COUNT 1")[1]
    assert len(aggregate(wire, copies.replace("large", "t"))) == 1 + 2
    wire("CONFIG", "SET", "search-max-aggregate-results", 1)
    with pytest.raises(ReplyError, match="MAXAGGREGATERESULTS"):
        aggregate(wire, "i *")
    assert len(aggregate(wire, "i * LIMIT 0 1")) == 1 + 1
    rows, cursor = aggregate(wire, "i * WITHCURSOR COUNT 1")
    assert len(rows) == len(wire("FT.CURSOR", "READ", "i", cursor)[0]) == 1 + 1


def open_cursor(wire, options=""):
    return aggregate(wire, f"i * LOAD 1 @name WITHCURSOR COUNT 1 {options}")[1]


def is_gone(wire, cursor, index="i"):
    return "Cursor not found" in str(wire.any("FT.CURSOR", "READ", index, cursor))


def test_a_cursor_shows_one_moment_in_either_protocol(big_node, shop):
    page, cursor = aggregate(shop, "i * GROUPBY 2 @name @price WITHCURSOR COUNT 1")
    assert page == [4, ["name", "Red Shoes", "price", "10.5"]]
    shop("DEL", *PRODUCTS)
    shop("FT.ALTER", "i", "SCHEMA", "ADD", "note", "TAG")
    shop("FT.ALIASADD", "alias", "i")
    assert decoded(shop("FT.CURSOR", "READ", "alias", cursor, "COUNT", 2)) == [
        [4, ["name", "Blue shoe", "price", "30"], ["name", "red hat", "price", "9"]], cursor]
    row = {"extra_attributes": {b"name": b"Scarf", b"price": None}, "values": []}
    assert big_node.wire(resp=3)("FT.CURSOR", "READ", "i", cursor) == [
        {"attributes": [], "format": "STRING", "results": [row], "total_results": 4, "warning": []}, 0]
    assert is_gone(shop, cursor)


def test_cursors_are_limited_and_freed(big_node, shop):
    def open_count():
        return big_node.wire(resp=3)("FT.INFO", "i")["cursor_stats"]["index_total"]

    brief = open_cursor(shop, "MAXIDLE 1")
    big_node.config_set("search-cursor-max-idle", 1)
    open_cursor(shop, "MAXIDLE 100000")
    big_node.config_set("search-cursor-max-idle", 300000)
    await_event("both expire", lambda: open_count() == 0, every=0.1)
    assert is_gone(shop, brief)
    cursors = [open_cursor(shop) for _ in range(128)]
    with pytest.raises(ReplyError, match="INDEX_CURSOR_LIMIT"):
        open_cursor(shop)
    assert open_count() == 128 and shop("FT.CURSOR", "DEL", "i", cursors[0]) == "OK"
    assert shop.any("FT.CURSOR", "DEL", "i", cursors[0]) == ReplyError("Cursor does not exist")
    assert open_cursor(shop)
    shop("FT.DROPINDEX", "i")
    shop(*"FT.CREATE i PREFIX 1 p: SCHEMA name TEXT brand TAG SORTABLE price NUMERIC".split())
    assert open_count() == 0 and is_gone(shop, cursors[1])


def test_the_limit_of_cursors_is_a_setting(big_node, shop):
    shop("CONFIG", "SET", "search-index-cursor-limit", 5000)
    opening = ["FT.AGGREGATE", "i", "*", "LOAD", 1, "@name", "WITHCURSOR", "COUNT", 1]
    cursors = [cursor for _, cursor in shop.pipeline([opening] * 5000)]
    assert shop.any(*opening) == ReplyError("INDEX_CURSOR_LIMIT of 5000 has been reached for an index")
    statistics = big_node.wire(resp=3)("FT.INFO", "i")["cursor_stats"]
    assert statistics["index_capacity"] == statistics["index_total"] == statistics["global_total"] == 5000
    shop("FT.CONFIG", "SET", "INDEX_CURSOR_LIMIT", 1)
    shop(*"FT.CREATE other PREFIX 1 p: SCHEMA name TEXT".split())
    assert aggregate(shop, "other * WITHCURSOR COUNT 1")[1]
    assert "INDEX_CURSOR_LIMIT of 1 " in shop.error(*opening)
    assert [cursor for _, cursor in shop.pipeline([["FT.CURSOR", "READ", "i", cursor] for cursor in cursors])] == cursors


def test_a_cursor_needs_the_right_to_its_index(big_node, shop):
    cursor, guest = open_cursor(shop), big_node.wire()
    shop(*"FT.CREATE public PREFIX 1 public: SCHEMA name TEXT".split())
    shop("ACL", "SETUSER", "guest", "on", "nopass", "+@all", "~public:*")
    guest("AUTH", "guest", "any")
    for words in (["FT.AGGREGATE", "i", "*"], ["FT.CURSOR", "READ", "i", cursor], ["FT.CURSOR", "DEL", "i", cursor]):
        with pytest.raises(ReplyError, match="NOPERM"):
            guest(*words)
    assert is_gone(guest, cursor, "public")
    assert shop("FT.CURSOR", "DEL", "i", cursor) == "OK"


@pytest.mark.parametrize("on", ["HASH", "JSON"])
def test_grouping_during_the_match_equals_that_of_sorted_hits(big_node, on):
    """A FILTER before the GROUPBY makes it take sorted hits."""
    wire, rng, path, writes = big_node.wire(), random.Random(1), "$." * (on == "JSON"), []
    wire(*f"FT.CREATE g ON {on} SCHEMA {path}a AS a TAG SORTABLE {path}b AS b TAG {path}n AS n NUMERIC SORTABLE {path}m AS m NUMERIC".split())
    for i in rng.sample(range(1500), 1500) + rng.sample(range(1500), 100):
        values = {"a": rng.choice(["x", "X", "", "Ä", "ä", "a long label"]), "b": f"b{rng.randrange(1200)}",
                  "n": rng.choice([1e16, -1e16, -0.0, 1, -2.5]), "m": rng.randrange(99) / 8}
        kept = rng.sample(list(values.items()), 3)
        writes += [["DEL", i], ["JSON.SET", i, "$", json.dumps(dict(kept))] if path else ["HSET", i, *(str(word) for pair in kept for word in pair)]]
    wire.pipeline(writes)
    reducers = "REDUCE COUNT 0 REDUCE SUM 1 @n REDUCE AVG 1 @m REDUCE MIN 1 @n REDUCE COUNT_DISTINCT 1 @a REDUCE QUANTILE 2 @m 0.5"
    for query, keys, more in [("*", "0", ""), ("*", "1 @a", ""), ("*", "1 @b", ""), ("*", "2 @n @a", ""), ("-@a:{x} LOAD 1 @a", "1 @a", ""),
                              ("'@m:[1 2]'", "2 @a @__key", ""), ("'@m:[1 2]'", "4 @a @b @n @m", ""),
                              ("*", "1 @a", "REDUCE FIRST_VALUE 1 @b"), ("*", "1 @a", "REDUCE TOLIST 1 @m")]:
        step = f"GROUPBY {keys} {reducers} {more}"
        reply = aggregate(wire, f"g {query} {step}")
        assert reply[0] > 0 and reply == aggregate(wire, f"g {query} FILTER 1 {step}"), step
