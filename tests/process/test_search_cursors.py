"""A large cursor makes each page when it is read (ADR 202)."""
import pytest
from harness import seeded
from support.replies import pairs
from support.search import filled, pages, rows, transact


def test_pages_equal_the_whole_result(make_cluster):
    call = filled(make_cluster(2), 3000)
    keys = " ".join(f"d:{i}" for i in range(0, 2400, 2))
    for line in ["* LOAD *", "w1|w2 ADDSCORES LOAD 1 __key", "w1|w2 ADDSCORES SCORER BM25STD.NORM", "-w1 LOAD 1 pad FILTER @n%97==0", "* FILTER @n>2990",
                 "* FILTER @n<0", "* LOAD 2 n pad LIMIT 1500 1100", "* FILTER @n%2==0 LIMIT 7 1200 APPLY @n*2 AS x", f"* INKEYS 1200 {keys} LOAD 1 n"]:
        whole = [pairs(row) for row in call(f"FT.AGGREGATE h {line}")[1:]]
        for count in 7, 100, 5000:
            paged = list(pages(call, call(f"FT.AGGREGATE h {line} WITHCURSOR COUNT {count}")))
            assert sum(paged, []) == whole and all(len(page) == count for page in paged[:-1]) and len(paged[-1]) < count, (line, count)
    assert pairs(pairs(call("FT.INFO h"))["cursor_stats"])["index_total"] == 0


def test_pages_that_test_the_keys_in_their_order(make_cluster):
    call = filled(make_cluster(2), 14000)
    call.many(f"DEL d:{i}" for i in range(5, 14000, 50))
    for line in ["* LOAD 1 n", "w1 ADDSCORES LOAD 1 n", "word LOAD 1 n FILTER @n%7==0", "-w1 LOAD 1 n", "w1|w2 LOAD 1 n LIMIT 10 3000"]:
        whole, first = (call(f"FT.AGGREGATE h {line} {cursor}") for cursor in ("", "WITHCURSOR COUNT 300"))
        assert rows(call, first) == [pairs(row) for row in whole[1:]] and (first[0][0] == whole[0] or "FILTER" in line), line


def test_a_page_size_without_the_word_count_is_ignored(make_cluster):
    call = filled(make_cluster(2), 10)
    cursor = call("FT.AGGREGATE h * WITHCURSOR COUNT 2")[1]
    assert len(call("FT.CURSOR READ h", cursor, 5)[0]) == 1 + 2
    call.refuses(f"FT.CURSOR READ h {cursor} COUNT", "COUNT")


@pytest.mark.parametrize("count", [1, 1200])
def test_a_full_page_is_never_the_last(make_cluster, count):
    call = filled(make_cluster(2), count)
    deleted, read = (call(f"FT.AGGREGATE h * WITHCURSOR COUNT {count}")[1] for _ in range(2))
    assert call("FT.CURSOR DEL h", deleted) == "OK" and call("FT.CURSOR READ h", read) == [[0], 0]


def test_a_cursor_pages_through_more_than_its_memory(make_cluster):
    call = filled(make_cluster(2, maxmemory=0, node_memory="96mb"), 2000, "x" * 4000)
    assert [int(row["n"]) for row in rows(call, call("FT.AGGREGATE h * LOAD * WITHCURSOR COUNT 200"))] == list(range(1, 2001))


@pytest.mark.parametrize("load", ["2 __key n", "3 __key n pad"])
def test_each_page_has_the_next_keys_that_match_then(make_cluster, load):
    rng, call = seeded(), filled(make_cluster(2), 2000)
    numbers, last = {i: i for i in range(1, 2001)}, 0
    for page in pages(call, call("FT.AGGREGATE h", "@n:[1 +inf]", *f"LOAD {load} WITHCURSOR COUNT 20".split())):
        for row in page:
            key = int(row["__key"][2:])
            assert last < key <= 2000 and int(row["n"]) == numbers[key] > 0
            assert not any(numbers.get(skipped) == skipped for skipped in range(last + 1, key))
            last = key
        for key in rng.sample(range(1, 2100), 10) + [last]:
            numbers[key] = rng.choice([0, -1, 5000 + key])
            call.many([f"DEL d:{key}", "FT.SEARCH h * LIMIT 0 0"] + [f"HSET d:{key} n {numbers[key]}"] * (numbers[key] != 0))
    assert not any(numbers[key] == key for key in range(last + 1, 2001))


def test_a_failed_page_loses_no_row(make_cluster):
    call = filled(make_cluster(2), 1200, "1")
    call("HDEL d:700 pad")
    cursor = call("FT.AGGREGATE h * LOAD 2 n pad APPLY @pad+1 AS x LIMIT 0 1100 WITHCURSOR COUNT 500")[1]
    call.refuses(f"FT.CURSOR READ h {cursor}", "pad")
    call.many(["HSET d:700 pad 1", "FT.ALTER h SCHEMA ADD pad TEXT"])
    call("HDEL d:1101 pad")  # beyond the LIMIT
    assert [int(row["n"]) for row in rows(call, call("FT.CURSOR READ h", cursor, "COUNT", 300))] == list(range(501, 1101))


@pytest.mark.parametrize("later", ["PING", "DEL d:1100; HSET d:1101 pad new"], ids=["alone", "before writes"])
def test_a_cursor_from_a_transaction_shows_its_place(make_cluster, later):
    call = filled(make_cluster(2), 1200)
    first = transact(call, f"FT.AGGREGATE h * LOAD 2 n pad WITHCURSOR COUNT 500; {later}")[0]
    call("DEL d:1150")
    assert rows(call, first) == [{"n": str(i), "pad": "old"} for i in range(1, 1201)]


def test_a_paged_cursor_ends_on_request_and_with_its_index(make_cluster):
    call = filled(make_cluster(2), 1200)
    deleted, dropped = (call("FT.AGGREGATE h * WITHCURSOR COUNT 1")[1] for _ in range(2))
    assert call("FT.CURSOR READ h", deleted, "COUNT", 3) == [[1200, [], [], []], deleted] and call("FT.CURSOR DEL h", deleted) == "OK"
    call.refuses(f"FT.CURSOR READ h {deleted}", "not found")
    call.many(["FT.DROPINDEX h", "FT.CREATE h PREFIX 1 d: SCHEMA n NUMERIC t TEXT"])
    call.refuses(f"FT.CURSOR READ h {dropped}", "not found")
