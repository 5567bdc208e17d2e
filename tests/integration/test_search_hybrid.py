"""FT.HYBRID, and the scorer BM25STD.NORM. Expected scores follow from FT.SEARCH and the formulas."""
import struct

import pytest

from support.search_commands import create, text

DOCUMENTS = {"a": ("red shoes", "shoe", 0), "b": ("red running red shoes", "shoe", 3), "c": ("running gear", "gear", 1),
             "d": ("blue hat", "gear", 2)}
QUERY = "SEARCH red VSIM @v $p"


def vector(x, y=0):
    return struct.pack("<2f", x, y)


def fill(run, field="FLAT 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2"):
    create(run, f"SCHEMA t TEXT c TAG n NUMERIC v VECTOR {field}")
    for key, (words, tag, x) in DOCUMENTS.items():
        run("HSET", key, "t", words, "c", tag, "n", x, "v", vector(x), "extra", key.upper())


def hybrid(run, arguments, resp=3, command="FT.HYBRID i "):
    return run(command + arguments, "PARAMS", 2, "p", vector(0), resp=resp)


def column(reply, name):
    """Returns {key: number}, in the order of the rows."""
    return {row[b"__key"].decode(): float(row[name.encode()]) for row in reply["results"] if name.encode() in row}


def text_scores(run, arguments):
    return {row["id"].decode(): row["score"] for row in run(f"FT.SEARCH i {arguments} WITHSCORES", resp=3)["results"]}


def test_ranks_are_fused(run):
    fill(run)
    assert list(text_scores(run, "red")) == ["b", "a"]
    for arguments, expected in [
            (QUERY, {"a": 1 / 62 + 1 / 61, "b": 1 / 61 + 1 / 64, "c": 1 / 62, "d": 1 / 63}),
            (f"2 {QUERY} KNN 2 K 1 COMBINE RRF 2 CONSTANT 1", {"a": 1 / 3 + 1 / 2, "b": 1 / 2}),
            (f"{QUERY} COMBINE RRF 2 WINDOW 1", {"a": 1 / 61, "b": 1 / 61}),
            (f"{QUERY} RANGE 2 RADIUS 1.5", {"a": 1 / 62 + 1 / 61, "b": 1 / 61, "c": 1 / 62}),
            (f"{QUERY} RANGE 2 RADIUS 5 FILTER @c:{{gear}}", {"b": 1 / 61, "c": 1 / 61, "a": 1 / 62, "d": 1 / 62}),
            (f"{QUERY} KNN 2 K 1 FILTER 3 '@n:[2 9]' POLICY ADHOC", {"b": 1 / 61, "d": 1 / 61, "a": 1 / 62}),
            ("SEARCH none VSIM @v $p FILTER none", {})]:
        reply = hybrid(run, arguments)
        scores = column(reply, "__score")
        assert (list(scores), reply["total_results"]) == (list(expected), len(expected)), arguments
        assert scores == pytest.approx(expected), arguments


def test_scores_are_added(run):
    fill(run, "HNSW 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2")
    by_text, by_vector = text_scores(run, "red SCORER TFIDF"), {"a": 1, "c": 1 / 2, "d": 1 / 5}
    for combine, alpha, beta in ("0 YIELD_SCORE_AS all", 0.3, 0.7), ("6 ALPHA 2 BETA 5 YIELD_SCORE_AS all", 2, 5):
        reply = hybrid(run, "SEARCH 'red @c:{shoe}' SCORER TFIDF YIELD_SCORE_AS words VSIM @v $p KNN 4 K 3 EF_RUNTIME 9 "
                            "YIELD_SCORE_AS near COMBINE LINEAR " + combine)
        assert (column(reply, "words"), column(reply, "near")) == (pytest.approx(by_text), pytest.approx(by_vector))
        assert column(reply, "all") == pytest.approx({k: alpha * by_text.get(k, 0) + beta * by_vector.get(k, 0) for k in DOCUMENTS})
        assert not column(reply, "__score")


@pytest.mark.parametrize("metric, score", [("COSINE", 0.8), ("IP", 0.7)])
def test_a_distance_becomes_a_score(run, metric, score):
    create(run, f"SCHEMA v VECTOR FLAT 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC {metric}")
    run("HSET k v", vector(0.6, 0.8))
    reply = run("FT.HYBRID i SEARCH * VSIM @v $p YIELD_SCORE_AS s PARAMS 2 p", vector(1), resp=3)
    assert column(reply, "s") == {"k": pytest.approx(score)}


def test_rows_pass_through_steps(run):
    fill(run)
    for arguments, total, rows in [
            ("LOAD 4 @extra @n AS x LIMIT 1 2", 4, "[[extra B x 3] [extra C x 1]]"), ("LIMIT 0 0", 4, "[]"),
            ("LOAD 1 @n APPLY @n*2 AS m FILTER @m>2 SORTBY 2 @m DESC", 2, "[[n 3 m 6] [n 2 m 4]]"),
            ("GROUPBY 1 @c REDUCE SUM 1 @n AS sum", 2, "[[c shoe sum 3] [c gear sum 3]]"),
            ("LOAD 1 @__key APPLY matched_terms() AS terms LIMIT 0 1 TIMEOUT 0", 4, "[[__key a terms [red]]]")]:
        reply = hybrid(run, f"{QUERY} {arguments}", resp=2)
        assert text(reply[:-1]) == f"[total_results {total} results {rows} warnings [] execution_time]", arguments
        assert float(reply[-1]) > 0
    assert set(hybrid(run, QUERY + " LOAD *")["results"][0]) == {b"t", b"c", b"n", b"v", b"extra"}
    for n in range(12):
        run("HSET", n, "t", "red")
    assert [len(hybrid(run, f"{QUERY} {more}")["results"]) for more in ("", "NOSORT", "SORTBY 1 @n", "LIMIT 0 99")] == [10, 16, 10, 16]


def test_bad_hybrid_searches_are_refused(run):
    fill(run)
    for arguments, message in [
            ("3 " + QUERY, "SEARCH keyword"), ("SEARCH red VERBATIM VSIM @v $p", "`VERBATIM` in SEARCH"), ("SEARCH ( VSIM @v $p", "Syntax"),
            ("SEARCH red VSIM v $p", "Missing @"), ("SEARCH red VSIM @t $p", "VECTOR field"), ("SEARCH red VSIM @v p", "starting with $"),
            ("SEARCH red VSIM @v $q", "No such parameter"), ("SEARCH '*=>[KNN 1 @v $p]' VSIM @v $p", "not allowed"),
            *((f"{QUERY} {more}", message) for more, message in [
                ("KNN 0", "argument K"), ("KNN 2 K 0", "for K"), ("KNN 4 K 1 EF_RUNTIME 5", "HNSW"), ("KNN 2 RADIUS 1", "in KNN"),
                ("RANGE 0", "argument RADIUS"), ("FILTER '@v:[VECTOR_RANGE 1 $p]'", "not allowed"), ("FILTER 3 * POLICY x", "POLICY"),
                ("YIELD_SCORE_AS t", "already exists"), ("YIELD_SCORE_AS s COMBINE RRF 2 YIELD_SCORE_AS s", "more than once"),
                ("COMBINE MAX 0", "RRF or LINEAR"), ("COMBINE LINEAR 2 ALPHA 1", "BETA"), ("COMBINE RRF 2 ALPHA 1", "in RRF"),
                ("COMBINE RRF 2 WINDOW 0", "WINDOW"), ("NOSORT SORTBY 1 @n", "NOSORT"), ("LIMIT 0 2000000", "exceeds maximum"),
                ("WITHCURSOR", "`WITHCURSOR`"), ("EXPLAINSCORE", "`EXPLAINSCORE`"), ("DIALECT 2", "`DIALECT`"), ("FORMAT EXPAND", "EXPAND")])]:
        assert message in text(hybrid(run, arguments)), arguments
    assert "blob size" in text(run(f"FT.HYBRID i {QUERY} PARAMS 2 p x"))


def test_a_profile_has_both_matches(run):
    fill(run)
    reply = hybrid(run, QUERY + " FILTER @c:{gear}", command="FT.PROFILE i HYBRID QUERY ")
    assert reply["results"] == hybrid(run, QUERY + " FILTER @c:{gear}")["results"]
    by_text, by_vector = (reply["Profile"]["Shards"][0][name]["Iterators profile"] for name in ("SEARCH", "VSIM"))
    assert (by_text["Term"], by_vector["Type"], by_vector["Counter"], by_vector["Child iterator"]["Term"]) == (b"red", "VECTOR", 2, b"gear")
    assert hybrid(run, QUERY, 2, "FT.PROFILE i HYBRID QUERY ")[8][::2] == ["Shards", "Coordinator"]


def test_scores_are_normalized_by_the_best_match(run):
    fill(run)
    plain = text_scores(run, "red|running")
    expected = {key: score / max(plain.values()) for key, score in plain.items()}
    assert text_scores(run, "red|running SCORER BM25STD.NORM") == pytest.approx(expected)
    assert text_scores(run, "red|running SCORER BM25STD.NORM SORTBY n LIMIT 0 1") == {"a": pytest.approx(expected["a"])} != {"a": 1}
    rows = run("FT.AGGREGATE i red|running SCORER BM25STD.NORM ADDSCORES LOAD 1 @__key", resp=3)["results"]
    assert column({"results": [row["extra_attributes"] for row in rows]}, "__score") == pytest.approx(expected)
    assert set(text_scores(run, "'@n:[0 9]' SCORER BM25STD.NORM").values()) == {0}
