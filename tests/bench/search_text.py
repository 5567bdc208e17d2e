"""Ranked text queries on WordNet, beside SQLite's FTS5: a part of `scripts/bench --only search`.

Both sides index the words and the gloss of each synset with English stemming, and return the ten best hits by BM25.
The queries are taken from random glosses. SQLite runs in this process, in memory. Bulkhead gets one query at a time
over TCP, also counts all matches, and is charged for the CPU of all its processes.
"""
import random
import re
import sqlite3
import time
from collections.abc import Iterator
from pathlib import Path

import redis

WORDNET = Path("/usr/share/wordnet")
QUERIES = 4000  # of each kind
STOP_WORDS = set("a an and are as at be but by for if in into is it no not of on or such that the their then there "
                 "these they this to was will with".split())
# Name: the query for Bulkhead and for SQLite, and whether the reply has the documents.
KINDS = {
    "one word": ("{0}", "{0}", False),
    "one word, with content": ("{0}", "{0}", True),
    "both of two words": ("{0} {1}", "{0} {1}", False),
    "either of two words": ("{0}|{1}", "{0} OR {1}", False),
    "phrase": ('"{0} {1}"', '"{0} {1}"', False),
    "prefix": ("{0:.4}*", "{0:.4}*", False),
}


def synsets():
    """Yields the words and the gloss of each synset; wndb(5) has the format."""
    for part in ("noun", "verb", "adj", "adv"):
        for line in (WORDNET / f"data.{part}").read_text().splitlines():
            if not line.startswith(" "):
                head, _, gloss = line.partition(" | ")
                fields = head.split()
                yield " ".join(fields[4:4 + 2 * int(fields[3], 16):2]).replace("_", " "), gloss.strip()


def word_pairs(documents, count):
    """Returns pairs of neighbouring words, so that every query has a hit."""
    rng, pairs = random.Random(1), []
    while len(pairs) < count:
        words = re.findall(r"\w+", rng.choice(documents)[1].lower())
        pair = words[rng.randrange(len(words)):][:2]
        if len(pair) == 2 and all(len(word) > 2 and word.isalpha() and word not in STOP_WORDS for word in pair):
            pairs.append(pair)
    return pairs


def fill_bulkhead(client, documents):
    client.execute_command(*"FT.CREATE wordnet PREFIX 1 synset: SCHEMA words TEXT gloss TEXT".split())
    pipeline = client.pipeline(transaction=False)
    for number, (words, gloss) in enumerate(documents):
        pipeline.hset(f"synset:{number}", mapping={"words": words, "gloss": gloss})
        if len(pipeline) == 1000:
            pipeline.execute()
    pipeline.execute()
    assert client.execute_command(*"FT.SEARCH wordnet * LIMIT 0 0 TIMEOUT 0".split()) == [len(documents)]


def fill_sqlite(database, documents):
    with database:
        database.execute("CREATE VIRTUAL TABLE wordnet USING fts5(words, gloss, tokenize = porter)")
        database.executemany("INSERT INTO wordnet VALUES (?, ?)", documents)
        database.execute("INSERT INTO wordnet(wordnet) VALUES ('optimize')")


def ask_bulkhead(client, queries, has_content):
    options = [] if has_content else ["NOCONTENT"]
    for query in queries:
        assert client.execute_command("FT.SEARCH", "wordnet", query, *options)[0] > 0, query


def ask_sqlite(database, queries, has_content):
    # Each order is the faster one for its case: `rank` reads the content of only the best rows.
    columns, order = ("rowid, *", "rank") if has_content else ("rowid", "bm25(wordnet)")
    statement = f"SELECT {columns} FROM wordnet WHERE wordnet MATCH ? ORDER BY {order} LIMIT 10"
    for query in queries:
        database.execute(statement, (query,)).fetchall()


def seconds(clock, work, *arguments):
    before = clock()
    work(*arguments)
    return clock() - before


def rows(start, scale: float) -> Iterator[tuple[str, str, str, str]]:
    documents = list(synsets())
    documents = documents[:max(1000, int(len(documents) * scale))]
    pairs = word_pairs(documents, max(100, int(QUERIES * scale)))
    server, database = start(), sqlite3.connect(":memory:")
    client = redis.Redis("127.0.0.1", server.port)
    ours = seconds(server.cpu, fill_bulkhead, client, documents)
    theirs = seconds(time.thread_time, fill_sqlite, database, documents)
    yield f"WordNet: CPU to store and index {len(documents):,} glosses", f"{ours:.2f} s", f"FTS5: {theirs:.2f} s", ""
    for kind, (our_form, their_form, has_content) in KINDS.items():
        ours = seconds(server.cpu, ask_bulkhead, client, [our_form.format(*p) for p in pairs], has_content)
        theirs = seconds(time.thread_time, ask_sqlite, database, [their_form.format(*p) for p in pairs], has_content)
        yield (f"WordNet: CPU per query, {kind}", f"{ours / len(pairs) * 1e6:.0f} µs",
               f"FTS5: {theirs / len(pairs) * 1e6:.0f} µs", "at most FTS5's")
