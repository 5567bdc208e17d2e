"""Words, stems, phrases, patterns and scores in TEXT fields."""
import json
import math

import pytest

from servers import await_event


class Index:
    def __init__(self, node):
        self.send = node.wire(3).any

    def create(self, definition, **documents):
        assert self.send("FT.CREATE", "text", *definition.split()) == "OK"
        await_event("the first scan", lambda: self.send("FT.INFO", "text")["indexing"] == 0)
        for key, fields in documents.items():
            if "ON JSON" in definition:
                self.send("JSON.SET", key, "$", json.dumps(fields))
            else:
                self.send("HSET", key, *(word for pair in fields.items() for word in pair))

    def scores(self, query, options=""):
        reply = self.send("FT.SEARCH", "text", query, *f"NOCONTENT WITHSCORES DIALECT 2 {options}".split())
        return {hit["id"].decode(): hit["score"] for hit in reply["results"]}

    def expect(self, answers, options=""):
        assert {query: "".join(sorted(self.scores(query, options))) for query in answers} == answers


@pytest.fixture(name="index")
def index_fixture(start):
    return Index(start("four_shards"))


def test_words_and_stems(index):
    index.create("LANGUAGE_FIELD language SCHEMA t TEXT plain TEXT NOSTEM INDEXEMPTY",
                 a={"t": "Running\nshoes, e\\-mail"}, b={"t": "the run", "plain": ""}, c={"plain": "runs ÉTÉ"},
                 d={"t": "chevaux", "language": "french"})
    index.expect({"run": "ab", "runs": "abc", '"run"': "b", "@plain:run": "", "shoe": "a", "the": "", "été": "c",
                  "e\\-mail": "a", "mail": "", '@plain:""': "b", "chevale": "d"})
    index.expect({"run": "b", "cheval": ""}, "VERBATIM")
    index.expect({"shoes": "a", "chevalement": "d"}, "LANGUAGE french")


def test_own_stop_words(index):
    index.create("STOPWORDS 2 ÜBER x SCHEMA t TEXT", a={"t": "the über end"})
    index.expect({"the": "a", "über": "", "X end": "a", '"the end"': "a"})


@pytest.mark.parametrize("option", ["", "WITHSUFFIXTRIE"])
def test_patterns_count_characters(index, option):
    index.create(f"SCHEMA t TEXT {option}", a={"t": "Größe"}, b={"t": "grosse"}, c={"t": "東京都 walking"})
    index.expect({"GR*": "ab", "*ÖßE": "a", "*京*": "c", "w'gr??e'": "a", "%große%": "a", "%%große%%": "ab",
                  "%京都%": "c", "*alk": ""})


def test_phrases_stay_in_their_field_and_value(index):
    index.create("ON JSON SCHEMA $.t[*] AS t TEXT $.u AS u TEXT", a={"t": ["lord of the rings"]},
                 b={"t": ["lord", "rings"]}, c={"t": ["rings for every lord"], "u": "lord rings"})
    index.expect({'"lord of the rings"': "ac", '@t:"lord rings"': "a", '"rings rings"': "",
                  "@t:(lord ring)=>{$slop: 1}": "ac", "@t:(lord ring)=>{$inorder: true}": "ab"})


def test_first_value_takes_the_best_match(index):
    index.create("SCHEMA t TEXT", a={"t": "red car"}, b={"t": "red"}, c={"t": "red wine"})
    for query, first in [("red", b"red"), ("*", b"red car")]:
        reply = index.send("FT.AGGREGATE", "text", query, *"GROUPBY 0 REDUCE FIRST_VALUE 1 @t".split())
        assert list(reply["results"][0]["extra_attributes"].values()) == [first]


def test_scores(index):
    index.create("PAYLOAD_FIELD p SCHEMA title TEXT WEIGHT 3 body TEXT",
                 a={"title": "red", "body": "red wine", "p": "a"}, b={"body": "red car car car wine", "p": "f"},
                 c={"body": "blue car"}, gone={"body": "red red"})
    index.send("DEL", "gone")

    def okapi(frequency):
        return math.log(1 + 1.5 / 2.5) * frequency * 2.2 / (frequency + 1.2 * (0.25 + 0.75 * 5 / 4))

    for query, scorer, a, b in [
            ("red", "BM25STD", okapi(4), okapi(1)),
            ("red=>{$weight: 2} wine", "BM25STD", 2 * okapi(4) + okapi(1), 3 * okapi(1)),
            ("red", "BM25", 4 / 7, 1 / 4), ("red", "TFIDF", 1, 1 / 3), ("red wine", "TFIDF", 5 / 4, 2 / 3 / 4),
            ("red", "TFIDF.DOCNORM", 4 / 5, 1 / 5), ("red|wine", "DISMAX", 4, 1), ("red", "HAMMING PAYLOAD a", 1, 1 / 4)]:
        assert index.scores(query, f"SCORER {scorer}") == pytest.approx({"a": a, "b": b}), scorer


def test_aliases_are_listed_by_index(index):
    index.create("SCHEMA t TEXT")
    for line in ("FT.CREATE next SCHEMA t TEXT", "FT.ALIASADD a text", "FT.ALIASADD b text", "FT.ALIASUPDATE b next"):
        assert index.send(*line.split()) == "OK"
    assert [list(index.send("FT.ALIASLIST", name)) for name in ("text", "next")] == [[b"a"], [b"b"]]
    assert "Unknown index name" in str(index.send("FT.ALIASLIST", "a"))
