"""The options, replies and errors of FT.CREATE, FT.SEARCH, FT.INFO and FT.TAGVALS."""
import struct

import pytest

from servers import await_event
from support.search_commands import VECTOR, create, text


def test_options_on_hashes(run):
    create(run, "SCORE_FIELD rank PAYLOAD_FIELD extra SCHEMA title AS t TEXT SORTABLE n NUMERIC g GEO c TAG INDEXEMPTY "
                f"exact TAG CASESENSITIVE SEPARATOR ; hidden NUMERIC SORTABLE NOINDEX v {VECTOR}")
    run("HSET k9 title Zebra n 1.50 rank 0.5 extra x")
    run("HSET k10 title apple n 1700000000.123456 g '2, 48' c ' A b ,,c' exact 'X,y;z' v ab hidden 1")
    run("HSET k11 n -0 v aa hidden 2")
    for arguments, reply in [
            ("zebra", "[1 k9 [title Zebra n 1.50]]"), ("* LIMIT 0 0", "[3]"), ("* LIMIT 5 5", "[3]"), ("''", "[0]"),
            ("zebra WITHSCORES WITHPAYLOADS WITHSORTKEYS SCORER DOCSCORE SORTBY t RETURN 0", "[1 k9 0.5 x $zebra]"),
            ("* SORTBY t NOCONTENT", "[3 k10 k9 k11]"), ("* SORTBY t DESC NOCONTENT", "[3 k9 k10 k11]"),
            ("* SORTBY n LIMIT 1 2 RETURN 6 t AS name n n none", "[3 k9 [n 1.5 name Zebra] k10 [n 1700000000.123456 name apple]]"),
            ("* SORTBY hidden DESC NOCONTENT WITHSORTKEYS", "[3 k11 #2 k10 #1 k9 None]"), ("'@hidden:[0 9]'", "[0]"),
            ("'@n:[0 0]' RETURN 2 __key v", "[1 k11 [__key k11 v aa]]"), ("* FILTER n (0 2 NOCONTENT", "[1 k9]"),
            ("* GEOFILTER g 2 48 1 ft NOCONTENT", "[1 k10]"), ("* INKEYS 3 k11 none k11 NOCONTENT", "[1 k11]"),
            ("'@c:{\"\"}' DIALECT 2 NOCONTENT", "[1 k10]"), ("@exact:{Z}", "[0]"),
            ("'*=>[KNN 1 @v $p]' PARAMS 2 p ca DIALECT 2", "[1 k11 [__v_score 4 n -0 v aa hidden 2]]"),
            ("'*=>[KNN 1 @v $p AS d]' PARAMS 2 p ca DIALECT 2 INKEYS 1 k10 RETURN 1 d", "[1 k10 [d 5]]"),
            ("'zebra|(@v:[VECTOR_RANGE 4 $p]=>{$YIELD_DISTANCE_AS: d})' PARAMS 2 p ca DIALECT 2 SORTBY d RETURN 1 d",
             "[2 k11 [d 4] k9 []]")]:
        assert text(run("FT.SEARCH i " + arguments)) == reply, arguments
    assert run("FT.SEARCH i zebra WITHSCORES SCORER DOCSCORE RETURN 1 t", resp=3) == {
        "attributes": [], "format": "STRING", "total_results": 1, "warning": [],
        "results": [{"id": b"k9", "score": 0.5, "extra_attributes": {b"t": b"Zebra"}, "values": []}]}
    assert run("FT.TAGVALS i c") == [b"", b"a b", b"c"]
    assert run("FT.TAGVALS i exact", resp=3) == [b"X,y", b"z"]


def test_values_of_json(run):
    create(run, "ON JSON FILTER '@n>0 && @__key!=\"skip\"' LANGUAGE_FIELD $.in SCHEMA $.n AS n NUMERIC $.b AS b TAG "
                "$.l[*] AS l TAG $.z AS z TAG INDEXMISSING $.t AS t TEXT")
    document = '{"n":2.0,"b":true,"l":["a,\\"b",null,"c"],"z":null,"in":"german","t":"Kindern"}'
    run("JSON.MSET none $ {} low $", '{"n":0}', "k", "$", document, "skip", "$", document)
    assert text(run("FT.SEARCH i * SORTBY n")) == f"[1 k [n 2 $ {document}]]"
    assert text(run("FT.SEARCH i @b:{true} RETURN 7 n b l z $.l $.x $[")) == '[1 k [n 2 b 1 l a,"b z None $.l ["a,\\"b",null,"c"]]]'
    assert run("FT.SEARCH i kinder LANGUAGE german NOCONTENT") == [1, b"k"]
    assert run("FT.SEARCH i ismissing(@z) DIALECT 2") == [0]
    assert run("FT.TAGVALS i l") == [b'a,"b', b"c"]


def test_info_has_the_positions_that_clients_read(run):
    create(run, "ON JSON PREFIX 2 a: b: NOFREQS STOPWORDS 1 und SCHEMA $.t AS t TEXT NOSTEM weight NUMERIC SORTABLE "
                "$.c AS c TAG SORTABLE SEPARATOR | CASESENSITIVE INDEXEMPTY")
    assert run("FT.ALTER i SCHEMA ADD $.v AS v VECTOR hnsw 10 TYPE float32 DIM 4 DISTANCE_METRIC cosine M 8 INITIAL_CAP 9") == "OK"
    info = run("FT.INFO i")
    assert text(info[:6]) == ("[index_name i index_options [NOFREQS] "
                              "index_definition [key_type JSON prefixes [a: b:] default_score 1 indexes_all false]]")
    assert list(map(text, info[7])) == [
        "[identifier $.t attribute t type TEXT WEIGHT 1 NOSTEM]", "[identifier weight attribute weight type NUMERIC SORTABLE UNF]",
        "[identifier $.c attribute c type TAG SEPARATOR | CASESENSITIVE SORTABLE UNF INDEXEMPTY]",
        "[identifier $.v attribute v type VECTOR algorithm HNSW data_type FLOAT32 dim 4 distance_metric COSINE M 8 ef_construction 200]"]
    named = run("FT.INFO i", resp=3)
    assert list(named) == info[::2]
    assert (named["attributes"][0]["flags"], named["stopwords_list"], info[8:10]) == (["NOSTEM"], [b"und"], ["num_docs", 0])


@pytest.mark.parametrize("kind, unfit", [
    ("HASH", [("n", "x"), ("n", ""), ("n", "nan"), ("g", "1"), ("g", "0,86"), ("v", "abc"), ("v", struct.pack("<e", float("inf")))]),
    ("JSON", [("n", '"1"'), ("n", "[1,[2]]"), ("g", "1"), ("c", "1"), ("c", "{}"), ("v", "[]"), ("v", "[1,2]"), ("v", "[1e6]")])])
def test_a_document_that_does_not_fit_is_stored_left_out_and_counted(run, kind, unfit):
    create(run, f"ON {kind} SCHEMA n NUMERIC g GEO c TAG v VECTOR FLAT 6 TYPE FLOAT16 DIM 1 DISTANCE_METRIC L2")
    put, delete = ("HSET k", "HDEL k") if kind == "HASH" else ("JSON.SET k", "JSON.DEL k")
    run(put, "$", '{"other":1}')
    for count, (field, value) in enumerate(unfit, 1):
        assert run("FT.SEARCH i * NOCONTENT") == [1, b"k"], count
        assert run(put, field, value) in (1, "OK")
        assert run("FT.SEARCH i *") == [0], value
        info = run("FT.INFO i", resp=3)
        assert (info["num_docs"], info["hash_indexing_failures"], info["Index Errors"]["last indexing error key"]) == (0, count, b"k")
        assert run(delete, field) == 1


def test_only_database_0_is_indexed(run):
    create(run, "SCHEMA t TEXT")
    run("HSET k t zero")
    run("SELECT 1")
    run("HSET k t one")
    assert text(run("FT.CREATE j SCHEMA t TEXT")) == "Cannot create index on db != 0"
    assert text(run("FT.SEARCH i *")) == "[1 k [t zero]]"
    run("SWAPDB 0 1")
    assert text(run("FT.SEARCH i one")) == "[1 k [t one]]"


def test_a_path_needs_no_dot_after_the_root(run):
    create(run, "ON JSON INDEXALL ENABLE SCHEMA $name AS name TAG $ids[0] AS id NUMERIC")
    run("JSON.SET k $", '{"name":"ada","$name":"bob","ids":[7],"x":"y"}')
    assert text(run("FT.SEARCH i '@name:{ada} @id:[7 7]' RETURN 2 name $x")) == "[1 k [name ada $x y]]"
    assert run("JSON.GET k $name") == b'"bob"'


def test_bad_definitions_are_refused(run):
    for arguments, message in [
            ("ON SET SCHEMA t TEXT", "Invalid rule type"), ("PREFIX 9 a SCHEMA t TEXT", "Bad arguments for PREFIX"),
            ("ON HASH NOHL", "No schema found"), ("ON HASH SCHEMA", "Fields arguments are missing"),
            ("SCHEMA t TEXT t TAG", "Duplicate field in schema - t"), ("SCHEMA t TEXT u", "does not have a type"),
            ("SCHEMA t WORDS", "Invalid field type"), ("SCHEMA t TAG SEPARATOR ab", "single character"),
            ("TEMPORARY 9 SCHEMA t TEXT", "Unsupported"), ("SCHEMA t TEXT PHONETIC dm:en", "Unsupported"),
            ("INDEXALL SCHEMA t TEXT", "use ENABLE/DISABLE"),
            ("SCHEMA t GEOSHAPE", "Unsupported"), ("LANGUAGE chinese SCHEMA t TEXT", "Unsupported"),
            ("FILTER @a> SCHEMA t TEXT", "Syntax error"), ("ON JSON SCHEMA $[ TEXT", "Invalid JSONPath"),
            ("SCHEMA v VECTOR FLAT 2 DIM 32769", "(1 to 32768)"), ("SCHEMA v VECTOR FLAT 2 M 4", "algorithm FLAT: M"),
            ("SCHEMA v VECTOR HNSW 2 DIM 4", "without specifying TYPE"), (f"SCHEMA {'x' * 1025} TAG", "limited to 1024 bytes"),
            ("SCHEMA" + "".join(f" f{n} TEXT" for n in range(129)), "limited to 128 TEXT fields"),
            ("SCHEMA" + "".join(f" f{n} TAG" for n in range(1025)), "limited to 1024 fields")]:
        assert message in text(run("FT.CREATE i " + arguments)), arguments
    assert "limited to 262144 bytes" in text(run("FT.CREATE i PREFIX 1", "x" * 300000, "SCHEMA", "t", "TEXT"))
    assert run("FT._LIST") == []


def test_bad_searches_are_refused(run):
    create(run, f"SCHEMA t TEXT v {VECTOR}")
    for arguments, message in [
            ("* LIMIT 0 2000000000", "LIMIT exceeds maximum"), ("* LIMIT 2000000000 1", "OFFSET exceeds maximum"),
            ("* LIMIT -1 1", "two numeric arguments"), ("* SORTBY x", "`x` not loaded nor in schema"), ("* SORTBY v", "Cannot sort"),
            ("* EXPLAINSCORE", "Unsupported"), ("* NOCONTENT FAST", "Unknown argument `FAST` at position 2"), ("* DIALECT 3", "DIALECT"),
            ("* RETURN 2 t AS", "accompanied with NAME"), ("* RETURN 2049" + " t" * 2049, "limited to 2048"),
            ("x INFIELDS 2 t typo DIALECT 2", "Unknown field `typo`"), ("* INFIELDS 1 typo DIALECT 2", "Unknown field `typo`"),
            ("* PARAMS 1 a", "pairs"), ("* SCORER x", "No such scorer"), ("* FILTER t 1 2", "not a numeric field"),
            ("'*=>[KNN 1 @v $p AS t]' PARAMS 2 p aa DIALECT 2", "already exists in schema"),
            (f"'{'@v:[VECTOR_RANGE 1 $p] ' * 257}' PARAMS 2 p aa DIALECT 2", "limited to 256 vector clauses")]:
        assert message in text(run("FT.SEARCH i " + arguments)), arguments
    assert (text(run("FT.TAGVALS i t")), text(run("FT.TAGVALS i x"))) == ("Not a tag field", "No such field")


def test_the_settings_limit_patterns(run):
    create(run, "SCHEMA t TEXT c TAG")
    run("HSET k t 'xy xz' c xy,xz")
    for least, most, reply in ((2, 2, "[0]"), (1, 2, "[1 k]"), (1, 1, "Max prefix expansions")):
        assert run("CONFIG SET search-min-prefix", least, "search-max-prefix-expansions", most) == "OK"
        await_event(reply, lambda start=reply: all(text(run(f"FT.SEARCH i {query} NOCONTENT")).startswith(start)
                                                   for query in ("x*", "@c:{x*}")))


@pytest.mark.parametrize("kind, write, path", [("HASH", "HSET k a x b 2", ""), ("JSON", """JSON.SET k $ '{"a":"x","b":2}'""", "$.")], ids=["hash", "json"])
def test_a_field_that_was_added_without_a_scan_is_still_returned(run, kind, write, path):
    create(run, f"ON {kind} SCHEMA {path}a AS a TAG")
    run(write)
    assert run(f"FT.ALTER i SKIPINITIALSCAN SCHEMA ADD {path}b AS b NUMERIC") == "OK"
    assert text(run("FT.SEARCH i '@b:[2 2]'")) == "[0]"
    assert text(run("FT.SEARCH i * RETURN 2 a b")) == "[1 k [a x b 2]]"
    assert text(run("FT.SEARCH i * SORTBY b")).startswith("[1 k [b 2 ")
    assert text(run("FT.AGGREGATE i * LOAD 1 @b")) == "[1 [b 2]]"
