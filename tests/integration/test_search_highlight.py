"""HIGHLIGHT and SUMMARIZE."""
from support.search_commands import VECTOR, create, text


def fields(run, arguments):
    reply = run("FT.SEARCH i " + arguments, resp=3)
    assert isinstance(reply, dict), reply
    return {name.decode(): value.decode() for name, value in reply["results"][0]["extra_attributes"].items()}


def test_the_words_that_made_the_match_are_marked(run):
    create(run, f"SCHEMA t TEXT v {VECTOR}")
    run("HSET k v aa t", "The Fox runs;  a FÖX\\-cub is running\nafter the dog")
    for query, expected in [
            ("fox", "The [Fox] runs;  a FÖX\\-cub is running\nafter the dog"), ("run", "[runs] [running]"), ("running VERBATIM", "[running]"),
            ("'föx\\-cub'", "[FÖX\\-cub]"), ("'af* %dig%'", "[after] [dog]"), ("'\"fox runs\"'", "[Fox] [runs]"), ("th*|dog", "[dog]"),
            ("'(fox cat)|dog'", "[dog]"), ("'dog -(fox cat)'", "[dog]"), ("'dog ~fox ~(after cat)' DIALECT 2", "[Fox] [dog]"), ("*", ""),
            ("'dog=>[KNN 1 @v $p]' PARAMS 2 p aa DIALECT 2", "[dog]")]:
        marked = fields(run, query + " HIGHLIGHT TAGS [ ]")["t"]
        assert expected in (marked, " ".join(word.rstrip(";") for word in marked.split() if "[" in word)), query


def test_each_hit_has_its_own_words(run):
    create(run, "SCHEMA t TEXT n NUMERIC")
    for key, words, n in ("x", "aa bb cc", 3), ("y", "aa cc", 2), ("z", "bb aa", 1):
        run("HSET", key, "t", words, "n", n)
    assert text(run("FT.SEARCH i '(aa bb)|cc' SORTBY n RETURN 1 t HIGHLIGHT TAGS [ ]")) == \
        "[3 z [t [bb] [aa]] y [t aa [cc]] x [t [aa] [bb] [cc]]]"


def test_clauses_choose_their_fields(run):
    create(run, "SCHEMA a TEXT b AS other TEXT c TAG d TEXT NOSTEM e TEXT NOINDEX")
    run("HSET k a dogs b dogs c dogs d dogs e dogs f dogs")
    for arguments, changed in [
            ("dog HIGHLIGHT", {"a": "<b>dogs</b>", "b": "<b>dogs</b>"}), ("@d:dogs HIGHLIGHT", {"d": "<b>dogs</b>"}),
            ("dogs HIGHLIGHT FIELDS 1 a TAGS [ ] HIGHLIGHT FIELDS 2 other c TAGS ( )", {"a": "[dogs]", "b": "(dogs)"}),
            ("dogs HIGHLIGHT FIELDS 1 a TAGS [ ] SUMMARIZE SEPARATOR !", {"a": "[dogs]!"}),
            ("dogs HIGHLIGHT FIELDS 1 x TAGS [ ] SUMMARIZE SEPARATOR ! RETURN 5 a AS x d c", {"x": "[dogs]!", "d": "dogs!"})]:
        assert {name: value for name, value in fields(run, arguments).items() if value != "dogs"} == changed, arguments
    for arguments, message in [("HIGHLIGHT FIELDS 1 g", "No such property `g`"), ("HIGHLIGHT TAGS <", "Bad arguments for HIGHLIGHT"),
                               ("SUMMARIZE LEN -1", "Bad arguments for SUMMARIZE"), ("SUMMARIZE " * 33, "limited to 32")]:
        assert message in text(run("FT.SEARCH i dog " + arguments)), arguments
    run("FT.CREATE bare NOOFFSETS SCHEMA a TEXT")
    assert "NOOFFSETS" in text(run("FT.SEARCH bare dog HIGHLIGHT"))


def test_a_summary_has_the_best_passages(run):
    create(run, "SCHEMA t TEXT")
    gap = " one two three four five six seven eight nine "
    run("HSET k t", f"zero{gap}cat{gap}cat \n and dog{gap}dog{gap}end")
    for arguments, expected in [
            ("'cat dog' SUMMARIZE LEN 0", "cat... cat and dog... dog... "), ("'cat dog' SUMMARIZE LEN 0 FRAGS 2 SEPARATOR |", "cat|cat and dog|"),
            ("'cat dog' SUMMARIZE LEN 4 FRAGS 1 HIGHLIGHT TAGS [ ]", "eight nine [cat] and [dog] one two... "), ("cat SUMMARIZE FRAGS 0", ""),
            ("end SUMMARIZE LEN 6", "seven eight nine end... "), ("zero SUMMARIZE LEN 2", "zero one... "),
            ("* SUMMARIZE LEN 2 FRAGS 1", "zero one two"), ("* SUMMARIZE LEN 4294967295 FRAGS 4294967295", f"zero{gap}cat{gap}cat and dog{gap}dog{gap}end")]:
        assert fields(run, arguments) == {"t": expected}, arguments


def test_a_summary_cuts_text_without_spaces_between_characters(run):
    create(run, "SCHEMA t TEXT")
    for before in ("", "x", "ab ", "a long introduction, "):
        whole = before + "吾輩は猫である。名前はまだ無い。" * 20
        run("HSET k t", whole)
        assert fields(run, "* SUMMARIZE") == {"t": whole.encode()[:(3 * 20 + 1) * 6].decode(errors="ignore")}
    run("HSET k t", "名前はまだ無い。")
    assert fields(run, "* SUMMARIZE LEN 1 FRAGS 1") == {"t": "名前はま"}


def test_json_strings_are_marked(run):
    create(run, "ON JSON SCHEMA $.t AS t TEXT $.list AS list TEXT $.n AS n NUMERIC")
    run("JSON.SET k $", '{"t":"a \\"dog\\"\\n","list":["dog"],"n":1.5}')
    assert fields(run, "dog HIGHLIGHT TAGS [ ] RETURN 4 t $.t list n") == \
        {"t": 'a "[dog]"\n', "$.t": 'a "[dog]"\n', "list": '["dog"]', "n": "1.5"}
    assert "requires RETURN" in text(run("FT.SEARCH i dog HIGHLIGHT"))


def test_tags_count_as_memory(start):
    wire = start("one_shard", **{"node-memory": "512mb"}).wire()
    wire(*"FT.CREATE i SCHEMA t TEXT".split())
    wire("HSET", "k", "t", "dog " * 5000)
    assert "memory" in wire.error("FT.SEARCH", "i", "dog", "HIGHLIGHT", "TAGS", "<" * 1000000, ">")
