"""FT.EXPLAIN, FT.EXPLAINCLI and FT.PROFILE."""
from support.search_commands import VECTOR, create, text

SCHEMA = f"SCHEMA t TEXT u TEXT NOSTEM c TAG INDEXMISSING n NUMERIC g GEO v {VECTOR}"
NEAREST = "K=2 nearest vectors to `$p` in vector index associated with field @v, yields distance as `__v_score`"


def test_a_query_is_explained(run):
    create(run, SCHEMA)
    for arguments, expected in [
            ("*", "<WILDCARD>"), ("the", "<empty>"), ("dogs", "UNION {/  dogs/  +dog(expanded)/  dog(expanded)/}"), ("dogs VERBATIM", "dogs"),
            ("@t:dog", "@t:UNION {/  @t:dog/  @t:+dog(expanded)/}"), ("@u:dogs", "@u:dogs"), ("@t|u:do*", "@t|u:PREFIX{do*}"),
            ("'*og|*ox*|%cat%|\"xx yy\"'", "UNION {/  SUFFIX{*og}/  INFIX{*ox*}/  FUZZY{cat}/  EXACT {/    xx/    yy/  }/}"),
            ("'(-xx ~yy)=>{$weight:2;$slop:1}' VERBATIM",
             "INTERSECT {/  NOT{/    xx/  }/  OPTIONAL{/    yy/  }/} => { $weight: 2; $slop: 1; $inorder: false; }"),
            ("@c:{X|y*}", "TAG:@c {/  x/  PREFIX{y*}/}"), ("@c:{$line}", "TAG:@c {/  a\\x0ab/}"), ("ismissing(@c)", "ISMISSING{c}"),
            ("'@g:[1 2 3 km]'", "GEO g:{1.000000,2.000000 --> 3000.000000 m}"),
            ("* FILTER n (1 inf", "INTERSECT {/  <WILDCARD>/  NUMERIC {1.000000 < @n <= inf}/}"),
            ("'*=>[KNN 2 @v $p]'", f"VECTOR {{{NEAREST}}}"), ("'@u:xx=>[KNN 2 @v $p]'", f"VECTOR {{/  @u:xx/}} => {{{NEAREST}}}"),
            ("'@v:[VECTOR_RANGE 0.5 $p]'", "VECTOR {Vectors that are within 0.5 distance radius from `$p` in vector index associated with field @v}"),
            ("* RETURN 1 x LIMIT 0 1", "<WILDCARD>"), ("* GROUPBY 1 @c REDUCE COUNT 0 WITHCURSOR", "<WILDCARD>")]:
        arguments += " PARAMS 4 p aa line 'a\nb' DIALECT 2"
        assert run("FT.EXPLAIN i " + arguments).decode().replace("\n", "/") == expected + "/", arguments
        assert run("FT.EXPLAINCLI i " + arguments, resp=3) == [*expected.split("/"), ""], arguments
    for line, message in ("i (", "Syntax error"), ("i * FAST", "`FAST`"), ("none *", "no such index"):
        assert message in text(run("FT.EXPLAIN " + line))


def fill(run):
    create(run, SCHEMA)
    for n, words in enumerate(["red dog", "red big old dog dog", "dog red", "cat"]):
        run("HSET", n, "t", words, "n", n, "c", "x", "v", bytes([n, 0]), "extra", n)


def test_a_profile_changes_no_result(run):
    fill(run)
    for command, arguments in [
            ("SEARCH", "'red dog' WITHSCORES SCORER TFIDF"), ("SEARCH", "'\"red dog\"|-red' WITHSCORES"), ("SEARCH", "* LIMIT 0 0"),
            ("SEARCH", "'red ~big @c:{x}' INKEYS 2 1 2 FILTER n 0 9 INORDER HIGHLIGHT"), ("SEARCH", "-(" * 100 + "red" + ")" * 100),
            ("SEARCH", "'dog=>[KNN 2 @v $p]' PARAMS 2 p aa WITHSCORES DIALECT 2"), ("AGGREGATE", "red LOAD 1 @extra SORTBY 1 @n MAX 2")]:
        profile = f"FT.PROFILE i {command} LIMITED QUERY {arguments}"
        assert run(profile)[0] == run(f"FT.{command} i {arguments}"), arguments
        assert run(profile, resp=3)["Results"] == run(f"FT.{command} i {arguments}", resp=3), arguments
    for arguments, message in [("INFO QUERY *", "No `SEARCH`"), ("SEARCH * NOCONTENT", "QUERY keyword"), ("SEARCH LIMITED QUERY", "No query"),
                               ("AGGREGATE QUERY * WITHCURSOR", "cursors")]:
        assert message in text(run("FT.PROFILE i " + arguments)), arguments


def test_a_profile_counts_what_each_part_has_found(run):
    def outline(iterator):
        children = iterator.get("Child iterators", [])
        assert iterator["Time"] >= sum(child["Time"] for child in children) - 1e-9 and iterator["Time"] < 60000
        return [iterator["Type"], iterator.get("Term"), iterator["Counter"], iterator["Size"], *map(outline, children)]

    fill(run)
    command = "FT.PROFILE i SEARCH QUERY re*|cat LIMIT 0 2"
    [shard] = run(command, resp=3)["Profile"]["Shards"]
    assert outline(shard["Iterators profile"]) == ["UNION", None, 4, 4, ["TEXT", b"re*", 3, 3], ["TEXT", b"cat", 1, 1]]
    phases = shard["Result processors profile"]
    assert [(phase["Type"], phase["Counter"]) for phase in phases] == [("Index", 4), ("Sorter", 2), ("Loader", 2)]
    assert 0 < sum(phase["Time"] for phase in phases) < shard["Total profile time"] < 60000
    label, [flat], *rest = run(command)[1]
    assert (label, flat[::2], rest) == ("Shards", list(shard), ["Coordinator", []])
