"""Changes of index definitions in a cluster: those that a client sends to every primary, and very many (ADR 267)."""
import time

import pytest

import harness
import modes
from support.search import Client, await_index, three_primaries

# What Jedis 7.5 sends to each primary in turn, and the error that Redis has for a repetition.
BROADCASTS = [
    ("FT.CREATE idx ON HASH PREFIX 1 doc: SCHEMA title TEXT WEIGHT 5.0 price NUMERIC SORTABLE", "Index already exists"),
    ("FT.ALTER idx SCHEMA ADD tags TAG SEPARATOR ; body TEXT", "Duplicate field in schema - tags"),
    ("FT.ALIASADD first idx", "Alias already exists"),
    ("FT.ALTER first SCHEMA ADD place GEO", "Duplicate field in schema - place"),
    ("FT.ALIASUPDATE first h", None),
    ("FT.ALIASDEL first", "Alias does not exist"),
    ("FT.DROPINDEX idx", "Unknown Index name"),
    ("FT.CREATE idx SCHEMA title TEXT", "Index already exists"),
    ("FT.ALIASADD second idx", "Alias already exists"),
    ("FT.DROPINDEX second", "Unknown Index name"),
]
LIBRARY = "#!lua name=mylib \n redis.register_function('myfunc', function(keys, args) return args[1] end)"


def answer(call, line):
    return str(call.many([line])[0])


def test_all_primaries_accept_a_broadcast_once(make_mesh):
    calls = [Client(node) for node in three_primaries(make_mesh)]
    for line, error in BROADCASTS:
        calls = calls[1:] + calls[:1]
        assert [answer(call, line) for call in calls] == ["OK"] * 3, line
        assert [answer(call, line) for call in calls] == [error or "OK"] * 3, line
    assert [call("FT._LIST") for call in calls] == [["h"]] * 3


def test_all_primaries_agree_on_the_other_broadcasts(make_mesh):
    calls = [Client(node, decode_responses=False) for node in three_primaries(make_mesh)]

    def broadcast(*words):
        replies = [call(*words) for call in calls]
        assert replies == replies[:1] * 3, words
        return replies[0]

    assert broadcast("FUNCTION LOAD", LIBRARY) == broadcast("FUNCTION LOAD REPLACE", LIBRARY + " ") == b"mylib"
    payload = broadcast("FUNCTION DUMP")
    for words in (["FUNCTION DELETE mylib"], ["FUNCTION RESTORE", payload], ["FUNCTION RESTORE", payload, "FLUSH"], ["FUNCTION FLUSH"],
                  ["SCRIPT FLUSH"], ["CONFIG SET maxmemory-policy allkeys-lru"], ["SLOWLOG RESET"], ["FLUSHDB"], ["FLUSHALL"]):
        assert broadcast(*words) == b"OK"
    assert broadcast("SCRIPT EXISTS", broadcast("SCRIPT LOAD", "return 1")) == [1]
    assert broadcast("FUNCTION LIST") == []


def test_another_or_a_late_change_is_no_broadcast(make_mesh):
    a, b, c = (Client(node) for node in three_primaries(make_mesh))
    for line in ("FT.CREATE i SCHEMA t TEXT", "FT.ALTER i SCHEMA ADD n NUMERIC", "FT.ALIASADD alias i", "FT.CREATE gone SCHEMA t TEXT",
                 "FT.DROPINDEX gone"):
        a(line)
    for line, error in [("FT.CREATE i SCHEMA t TAG", "Index already exists"), ("FT.ALTER i SCHEMA ADD n TAG", "Duplicate field"),
                        ("FT.ALTER i SCHEMA ADD t TEXT", "Duplicate field"), ("FT.ALIASADD alias h", "Alias already exists"),
                        ("FT.DROPINDEX gone DD", "Unknown Index name"), ("FT.DROPINDEX never", "Unknown Index name")]:
        b.refuses(line, error)
    assert b("FT.DROPINDEX gone") == "OK"
    time.sleep(11)
    c.refuses("FT.DROPINDEX gone", "Unknown Index name")
    c.refuses("FT.ALIASADD alias i", "Alias already exists")


def test_only_cluster_mode_has_broadcasts(make_mesh):
    a, b = make_mesh([1, 1])
    Client(a)("FT.CREATE i SCHEMA t TEXT")
    await_index(b, "i").refuses("FT.CREATE i SCHEMA t TEXT", "Index already exists")


def test_nested_prefixes_come_and_go(make_cluster):
    call, rng, indexes = Client(make_cluster(2)), harness.seeded(), {}
    keys = ["a", "aa", "aab", "ab", "abb", "b", "ba", "bab"]
    for step in range(60):
        for name in rng.sample("stuvwxyz", rng.randint(1, 3)):
            if indexes.pop(name, None):
                call("FT.DROPINDEX", name)
            else:
                indexes[name] = tuple(rng.sample(keys, 2))
                call("FT.CREATE", name, "PREFIX", 2, *indexes[name], "SCHEMA", "n", "NUMERIC")
        for value in (2 * step, 2 * step + 1):  # a scan finds the first, and only the prefixes the second
            call.many([f"HSET {key} n {value}" for key in keys])
            for name, prefixes in indexes.items():
                assert set(call.find(name, f"@n:[{value} {value}]")) == {key for key in keys if key.startswith(prefixes)}


@pytest.mark.real_time("cpu")
def test_a_new_index_costs_little_more_among_many(make_mesh):
    mesh = make_mesh([2, 2], start=False, writers="primary", cluster_enabled="yes")
    modes.start_together(mesh)
    modes.call(mesh, *"FT.CREATE first SCHEMA n NUMERIC".split())
    call = Client(mesh[0])

    def creations(prefix, count):
        return [f"FT.CREATE {prefix}{i} PREFIX 1 {prefix}{i}: SCHEMA n NUMERIC" for i in range(count)]

    def seconds(prefix, last):
        assert [await_index(node, last).count(last) for node in mesh] == [0, 0]
        pids = [pid for node in mesh for pid in (node.pid("worker", 0), node.pid("worker", 1), node.pid("gossip"))]
        before = sum(map(harness.cpu_seconds, pids))
        for line in creations(prefix, 100):
            call(line)
        return sum(map(harness.cpu_seconds, pids)) - before

    among_few = seconds("a", "first")
    assert call.many(creations("b", 3000), transaction=True) == ["OK"] * 3000
    assert seconds("c", "b2999") < 5 * among_few
