"""A search sees every acknowledged write, no expired key and no part of a transaction (ADR 130)."""
import itertools
import json
import re
import signal
from concurrent.futures import ThreadPoolExecutor

import modes
import pytest
from harness import await_event, long_or_short, seeded
from resharding import reshard
from support.archives import Archive, archived, await_archived
from support.membership import Pair
from support.processes import frozen, frozen_workers
from support.replies import pairs
from support.search import DOCUMENTS, HASHES, Client, await_index, repeating, three_primaries
from support.strong import key_count, serving_primary
from support.wires import send


@pytest.fixture(name="start")
def fixture_start(make_cluster):
    def start(shards=3, **options):
        node = make_cluster(shards, **options)
        return node, Client(node)
    return start


KEYS = [f"d:{i}" for i in range(8)] + ["d:{a}1", "d:{a}2", "other", "other{a}"]
WRITES = ["HSET A n N", "HSET A n N u N", "HSET A u N", "HSET A n bad", "HINCRBY A n 1", "HINCRBYFLOAT A u 1", "HDEL A n", "HDEL A u",
          "HSET A long " + "x" * 100, "HEXPIRE A 1000 FIELDS 1 n", "HPEXPIREAT A 1 FIELDS 1 n", "HGETDEL A FIELDS 2 n u", "DEL A B", "SET A N",
          "MSET A 1 B 2", "SUNIONSTORE A set", "RENAME A B", "COPY A B REPLACE", "MOVE A 1", "EXPIRE A 1000", "PEXPIREAT A 1",
          'JSON.SET A $ {"n":N}', 'JSON.SET A $ {"n":N,"u":"' + "x" * 3000 + '"}', "JSON.SET A $.n N", "JSON.SET A $.u N", "JSON.DEL A $.n",
          "JSON.NUMINCRBY A $.n 1", 'JSON.MERGE A $ {"n":N}', "JSON.CLEAR A", "EVAL redis.call('HSET',ARGV[1],'n',ARGV[2]) 0 A N"]


def fill_in(line, a, b, number):
    return re.sub(r"\b[ABN]\b", lambda name: {"A": a, "B": b, "N": str(number)}[name[0]], line)


def random_writes(rng):
    return [fill_in(rng.choice(WRITES), *rng.choices(KEYS, k=2), rng.randrange(10)) for _ in range(rng.randint(1, 4))]


def assert_agrees_with_keys(call):
    keys = [key for key in KEYS if key.startswith("d:")]
    hashes = {key: pairs(flat) for key, flat in zip(keys, call.many(f"HGETALL {key}" for key in keys))
              if isinstance(flat, list) and flat and "bad" not in flat}
    texts = {key: {"$": text} for key, text in zip(keys, call.many(f"JSON.GET {key}" for key in keys)) if isinstance(text, str)}
    assert call.find("h") == hashes and call.find("j") == texts
    assert set(call.find("h", "@n:[0 4]")) == {key for key, value in hashes.items() if int(value.get("n", 9)) <= 4}
    assert set(call.find("j", "@n:[0 4]")) == {key for key, value in texts.items() if json.loads(value["$"]).get("n", 9) <= 4}


@pytest.mark.parametrize("shards", [1, 3])
def test_every_kind_of_write_is_seen_at_once(start, shards):
    node, call = start(shards)
    rng, binary, other_db = seeded(), Client(node, decode_responses=False), Client(node, db=1)
    call.many([HASHES, DOCUMENTS, "SADD set 1"])
    for write, creation in itertools.product(WRITES, ["HSET A n 1", "HSET A u 1", 'JSON.SET A $ {"n":1}']):
        for lines in ["DEL A B", creation], [write]:
            call.many(fill_in(line, "d:{a}1", "d:{a}2" if shards == 1 else "d:0", 7) for line in lines)
            assert_agrees_with_keys(call)
        other_db("FLUSHDB")
    for step in range(long_or_short(20000, 130)):
        call.many(random_writes(rng), transaction=rng.random() < 0.3)
        if step % 5 == 0 and (payload := binary("DUMP", rng.choice(KEYS))):
            binary("RESTORE", rng.choice(KEYS), 0, payload, "REPLACE")
        if step % 7 == 0:
            other_db("MOVE", rng.choice(KEYS), 0)
        if step % 60 == 59:
            call(rng.choice(["SWAPDB 0 1", "SWAPDB 1 0"]))
        assert_agrees_with_keys(call)


def test_expired_and_evicted_keys_are_not_found(start):
    _, call = start(enable_debug_command="yes", maxmemory_policy="allkeys-random")
    call.many([HASHES, "DEBUG SET-ACTIVE-EXPIRE 0"] + [f"HSET d:{i} n 1 u 1" for i in range(4)])
    assert call.count() == 4
    call.many(["PEXPIRE d:0 50", "HPEXPIRE d:1 50 FIELDS 1 n", "HPEXPIRE d:2 50 FIELDS 2 n u", "HPEXPIRE d:3 50 FIELDS 1 u", "SET clock 1 PX 51"], True)
    call.count()
    await_event("the time has passed", lambda: not call("EXISTS clock"))
    assert call.find() == {"d:1": {"u": "1"}, "d:3": {"n": "1"}} and call.count("h", "@n:[1 1]") == 1
    call("CONFIG SET maxmemory 1")
    await_event("the keys are evicted", lambda: call("DBSIZE") == 0)
    call("CONFIG SET maxmemory 0")
    assert call.count() == 0


@pytest.mark.real_time("races")
@pytest.mark.parametrize("padding", [1, 100_000])
def test_a_reply_shows_one_instant_although_its_hits_keep_changing(start, padding):
    """Each transaction renames one hit, and gives all the same number in an indexed field and in another."""
    node, call = start(proxies=2)
    call.many([HASHES] + [f"HSET d:{i} n 0 u 0 pad {'x' * padding}" for i in range(6)])
    script = ("local n = redis.call('INCR', 'n'); redis.call('RENAME', 'd:' .. (n - 1), 'd:' .. (n + 5));"
              "for i = n, n + 5 do redis.call('HSET', 'd:' .. i, 'n', n, 'u', n) end")
    with repeating(node, lambda client, _: client("EVAL", script, 0), threads=3):
        await_event("the writers run", lambda: call("GET n"))
        for step in range(long_or_short(3000, 60)):
            acknowledged = int(call("GET n"))
            found = call.find(options="RETURN 2 n u")
            n = min(int(key[2:]) for key in found)
            assert n >= acknowledged and found == {f"d:{i}": {"n": str(n), "u": str(n)} for i in range(n, n + 6)}
            if step in (20, 40):
                node.kill("worker", step // 20)
    assert call.rescans() == 0


@pytest.mark.real_time("races")
def test_an_aggregation_loads_all_keys_as_of_one_instant(start):
    node, call = start()
    rng, count = seeded(), long_or_short(1_000_000, 10000)
    call(HASHES)
    call.fill(count)
    with repeating(node, lambda client, _: client.many([f"HINCRBY d:{rng.randrange(count)} u {by}" for by in (1, 2, -3)], True)):
        call("HINCRBY d:0 u 7")
        for _ in range(3):
            reply = call("FT.AGGREGATE h * TIMEOUT 50000 LOAD 1 @u GROUPBY 0 REDUCE SUM 1 @u AS sum REDUCE COUNT 0 AS count")
            assert pairs(reply[1]) == {"sum": "7", "count": str(count)}


def test_a_search_without_new_writes_needs_no_worker(start):
    node, call = start(1)
    wide = {f"field{i}": "x" * i for i in range(1, 200)}
    call.many([HASHES, DOCUMENTS, "HSET d:1 n 1", 'JSON.SET d:3 $ {"n":3}'])
    call.redis.hset("d:2", mapping=wide)
    assert (call.count("h"), call.count("j"), call.count("h")) == (2, 1, 2)
    call.many(["HSET other n 1", "SET d:string 1"])
    with frozen([node.pid("worker")]):
        assert call.find() == {"d:1": {"n": "1"}, "d:2": wide} and call.find("j") == {"d:3": {"$": '{"n":3}'}}


def test_a_search_fails_while_a_shard_cannot_answer(start):
    node, call = start(2)
    call(HASHES)
    call.fill(20)
    assert call.count() == 20
    key = node.keys_on(0, 1, "d:new")[0]
    call("CONFIG SET search-wait-ms 100")
    with frozen([node.pid("worker", 1)]):
        call(f"HSET {key} n 1")
        call.refuses("FT.SEARCH h *", "search-wait-ms")
    assert "search_waiting" in str(node.status()["conditions"])
    call("CONFIG SET search-wait-ms 60000")
    assert call.count() == 21


def test_a_full_ring_delays_no_write_and_loses_none(start):
    node, call = start(1, node_memory="256mb")
    call.many([HASHES, "HSET d:gone n 1"])
    assert call.count() == 1
    with frozen([node.pid("search")]):
        call("EVAL", "local k = 'd:' .. string.rep('x', 20000); for i = 1, 1000 do redis.call('HSET', k .. i, 'n', 1); redis.call('DEL', k .. i) end", 0)
        call.many(["DEL d:gone", "HSET d:new n 2"])
    assert call.find() == {"d:new": {"n": "2"}}
    await_event("the scan is counted", lambda: call.rescans() == 1)


@pytest.mark.real_time("cpu")
def test_searches_finish_while_writers_are_faster_than_indexing(start):
    node, call = start(2)
    call("FT.CREATE h PREFIX 1 d: SCHEMA text TEXT n NUMERIC")
    text = " ".join(f"word{i}" for i in range(30))
    script = "for i = 1, 500 do redis.call('HSET', KEYS[1] .. i, 'text', ARGV[1]) end"
    assert call.count() == 0
    with repeating(node, lambda client, n: client("EVAL", script, 1, f"d:{{{n % 100}}}{'x' * 50}", f"{text} {n}")):
        await_event("the load runs", lambda: call("DBSIZE") >= 3000)
        for i in range(long_or_short(300, 4)):
            call(f"HSET d:mark n {i}")
            assert call.count("h", f"@n:[{i} {i}]") == 1 and call.count() % 500 == 1


def test_large_values(start):
    _, call = start(2, node_memory="256mb")
    call.many([HASHES, DOCUMENTS])
    text = json.dumps({"n": 0, "rows": ["x" * 1000] * 10000}, separators=(",", ":"))
    call("JSON.SET d:json $", text)
    call("HSET d:fits t", "a" + " " * (3 << 20))
    call("HSET d:too-large t", "a" + " " * (17 << 20))
    assert call.find("j") == {"d:json": {"$": text}}
    call.refuses("FT.SEARCH h @t:{a}", "'d:too-large' is not indexed")
    assert int(pairs(call("FT.INFO h"))["hash_indexing_failures"]) >= 1
    call("DEL d:too-large")
    assert list(call.find("h", "@t:{a}")) == ["d:fits"]
    for n in range(100, 500, 100):
        call.many(["JSON.NUMINCRBY d:json $.n 1"] * 100)
        assert call.count("j", f"@n:[{n} {n}]") == 1


def test_the_limit_for_a_key_covers_all_its_indexes(start):
    """Otherwise a worker would hold a copy of it for each of up to 4,096 indexes."""
    node, call = start(1, node_memory="256mb")
    names = [f"i{i}" for i in range(20)]
    call.many(f"FT.CREATE {name} SCHEMA t TAG" for name in names)
    assert sum(map(call.count, names)) == 0
    call("HSET large t", "a" + " " * 1_000_000)

    def refusals():
        replies = call.many(f"FT.SEARCH {name} * NOCONTENT" for name in names)
        assert all(reply == [1, "large"] or "'large' is not indexed" in str(reply) for reply in replies)
        return len(names) - replies.count([1, "large"])
    assert refusals() == 4
    assert sum(int(pairs(call("FT.INFO", name))["hash_indexing_failures"]) > 0 for name in names) == 4
    node.await_successor(node.kill("search", 0)[0])
    assert refusals() == 4
    call("HSET large t a")
    assert sum(map(call.count, names)) == 20


def test_definitions_and_aliases(start):
    node, call = start()
    call.many(["HSET d:1 n 1 u 1", HASHES, "FT.CREATE none PREFIX 1 no: SCHEMA n NUMERIC", "FT.ALIASADD a none", "FUNCTION FLUSH"])
    assert call("FUNCTION LIST") == [] and sorted(call("FT._LIST")) == ["h", "none"] and call.count("a") == 0
    for line, error in [(HASHES, "^Index already exists$"), ("FT.ALIASADD a h", "already exists"), ("FT.ALIASADD b a", "is an alias"),
                        ("FT.ALIASADD h none", "conflicts"), ("FT.ALIASDEL b", "does not exist"), ("FT.DROPINDEX x", "^Unknown Index name$"),
                        ("FT.DROPINDEX h KEEPDOCS", "Unknown argument"), ("FUNCTION DELETE index:h", "not found")]:
        call.refuses(line, error)
    Client(node, db=1).refuses(DOCUMENTS, "db != 0")
    call.many(["FT.ALIASUPDATE a h", "FT.ALTER a SCHEMA ADD u NUMERIC"])
    Client(node, db=1)("FLUSHDB")
    assert call.count("a", "@u:[1 1]") == 1
    assert call.many(["FT.DROPINDEX a", "HSET d:2 n 2", HASHES], True) == ["OK", 1, "OK"] and call.count() == 2
    call.refuses("FT.SEARCH a *", "no such index")
    for flush in "FLUSHDB", "FLUSHALL":
        call(flush)
        call.refuses("FT.SEARCH h *", "no such index")
        assert call.many(["FT._LIST", HASHES, "HSET d:1 n 1"]) == [[], "OK", 1] and call.count() == 1


def test_many_indexes_with_nested_prefixes(start):
    _, call = start(2)
    count = long_or_short(4000, 200)
    call.fill(300)
    call.many(f"FT.CREATE i{i} PREFIX 1 d:{i} SCHEMA n NUMERIC" for i in range(count))
    call.fill(600)
    assert [call.count(f"i{i}") for i in range(count)] == [sum(str(k).startswith(str(i)) for k in range(600)) for i in range(count)]


def test_index_commands_obey_key_patterns(start):
    node, call = start()
    call.many(["ACL SETUSER u on nopass +@all %R~d:*", "FT.CREATE all SCHEMA n NUMERIC", "FT.ALIASADD a all", "HSET d:1 n 1"])
    user = Client(node, username="u", password="x")
    assert user(HASHES) == "OK"
    for line in ["FT.CREATE x PREFIX 2 d: e: SCHEMA n TAG", "FT.DROPINDEX all", "FT.DROPINDEX h DD", "FT.DROP h", "FT.ALTER a SCHEMA ADD t TAG",
                 "FT.ALIASADD b all", "FT.ALIASUPDATE a h", "FT.ALIASDEL a"]:
        user.refuses(line, "permissions")
        assert "permissions" in str(user.many([line], True)[0])
    logged = {(entry["reason"], entry["context"], entry["object"]) for entry in map(pairs, call("ACL LOG"))}
    assert logged == set(itertools.product(["key"], ["toplevel", "multi"], ["", "d:", "e:"]))
    call("ACL SETUSER u ~d:*")
    assert user("FT.DROP h KEEPDOCS") == "OK" and call("EXISTS d:1") == 1


@pytest.mark.parametrize("shards", [1, 3])
def test_dryrun_agrees_with_the_rights_on_an_index(start, shards):
    node, call = start(shards)
    call("ACL SETUSER u on nopass +@all -config|set ~own:* %R~read:*")
    for name in "own", "read", "none":
        call.many([f"FT.CREATE {name} PREFIX 1 {name}: SCHEMA t TAG", f"FT.ALIASADD a{name} {name}", f"FT.ALIASADD b{name} {name}"])
    reads = ["FT.SEARCH a@ *", "FT.AGGREGATE @ *", "FT.INFO @", "FT.TAGVALS @ t", "FT.ALIASADD c@ @",
             "FT.CREATE new@ PREFIX 1 @: SCHEMA t TAG"]
    takes = ["FT.ALTER @ SCHEMA ADD u TAG", "FT.ALIASUPDATE a@ own", "FT.ALIASDEL a@", "FT.CREATE b@ PREFIX 1 own: SCHEMA t TAG",
             "FT.CREATE @ _REPLACE PREFIX 1 own: SCHEMA t TAG", "FT.DROPINDEX @"]
    allowed = {line.replace("@", name): name == "own" or (name == "read" and line in reads)
               for name in ("none", "read", "own") for line in reads + takes}
    allowed |= {"FT.CONFIG GET TIMEOUT": True, "FT.CONFIG SET MAXSEARCHRESULTS 0": False, "CRDT.IMPORT 1": False,
                "SORT own:1 BY none:*": False}
    user = Client(node, username="u", password="x")
    for line, is_allowed in allowed.items():
        replies = [call("ACL DRYRUN u " + line), *call.many(["ACL DRYRUN u " + line], True), *user.many([line])]
        assert ["permissions" not in str(reply) for reply in replies] == [is_allowed] * 3, line
        assert not is_allowed or (replies[:2] == ["OK"] * 2 and not isinstance(replies[2], Exception)), line


@pytest.mark.parametrize("shards, transaction", [(1, False), (3, False), (3, True)])
def test_dd_deletes_exactly_the_keys_of_the_index(start, shards, transaction):
    _, call = start(shards)
    call.fill(long_or_short(1_000_000, 8000))
    call.many(["FT.CREATE h PREFIX 1 d: FILTER @n!=5 SCHEMA n NUMERIC g GEO", "HSET d:bad n 1 g x", "SET d:string 1", "HSET other n 1"])
    assert call.many(["FT.DROPINDEX h DD", "HSET d:after n 1", "FT._LIST"], transaction) == ["OK", 1, []]
    assert sorted(call("KEYS *")) == ["d:5", "d:after", "d:bad", "d:string", "other"]


def test_skipinitialscan_leaves_out_keys_that_wait_for_another_index(start):
    _, call = start()
    for i in range(10):
        assert call.many([f"FT.CREATE all{i} PREFIX 1 k{i}: SCHEMA n NUMERIC", f"FT.SEARCH all{i} *"]) == ["OK", [0]]
        call.many([*(f"HSET k{i}:{n} n 1" for n in range(200)), f"FT.CREATE s{i} PREFIX 1 k{i}: SKIPINITIALSCAN SCHEMA n NUMERIC",
                   f"HSET k{i}:new n 1"])
        assert (call.count(f"s{i}"), call.count(f"all{i}")) == (1, 201)


def test_skipinitialscan_holds_through_a_restart(start):
    node, call = start(appendonly="yes")
    old, new = ([f"HSET {prefix}{i} n 1 u 1" for i in range(count)] for prefix, count in (("old", 50), ("new", 10)))
    call.many([*old, "FT.CREATE h SKIPINITIALSCAN SCHEMA n NUMERIC", *new], True)
    assert call.count() == 10
    call.many(["FT.ALTER h SKIPINITIALSCAN SCHEMA ADD u NUMERIC", "HSET old0 other 1", "SAVE"])
    assert (call.count(), call.count("h", "@u:[1 1]")) == (11, 1)
    assert node.stop() == 0
    node.start_again()
    call = Client(node)
    assert (call.count(), call.count("h", "@u:[1 1]")) == (11, 1)


@pytest.mark.parametrize("wal", ["yes", "no"])
def test_a_cold_start_and_a_reshard(start, wal):
    node, call = start(2, appendonly=wal, appendfsync="always", worker_crash="reload")
    node.expect_errors("SIGSEGV", "COLD START", "WORKERLOST")
    call.many([HASHES, "FT.ALIASADD a h"])
    call.fill(100)
    assert call.count() == 100
    node.await_successor(node.kill("worker", 0, signal.SIGSEGV)[0])
    assert set(call.find("a")) == set(call("KEYS *")) and (call.count() == 100) == (wal == "yes")
    for shards, count in (3, 200), (2, 300):
        reshard(node, shards)
        call.fill(count)
        assert len(call.find("a")) == count


def test_the_manuals_acl_rules_allow_searches_but_no_settings(start):
    node, call = start(1)
    call(HASHES)
    for rules in "+@read", "+@search":
        call("ACL SETUSER u reset on nopass ~d:* " + rules)
        user = Client(node, username="u", password="x")
        assert user.count() == 0
        user.refuses("FT.CONFIG SET MINPREFIX 9", "permissions")


def test_an_archive_restores_definitions(request, start, make_cluster, tmp_path):
    (place := tmp_path / "archive").mkdir()
    node, call = start(2, **archived(place))
    call.many([HASHES, DOCUMENTS, "HSET d:1 n 1", "SAVE", "FT.DROPINDEX j", "FT.ALIASADD a h"])
    await_archived(node)
    restored = Archive(request, make_cluster, tmp_path).start_from(place, shards=2)
    assert Client(restored).find("a") == {"d:1": {"n": "1"}} and Client(restored)("FT._LIST") == ["h"]


@pytest.mark.parametrize("mode", ["any", "causal", "primary", "strong"])
def test_search_survives_the_loss_of_its_node(make_mesh, mode):
    mesh = make_mesh([2, 1, 2], start=False, **modes.MODES[mode])
    modes.start_together(mesh)
    first = await_event("a node takes the index", lambda: next((n for n in mesh if Client(n).many([HASHES]) == ["OK"]), None), every=0.05)
    for i in range(10):
        modes.call(mesh, "HSET", f"d:{i}", "n", i)
    for node in mesh:
        await_index(node, "h")
    modes.await_copies(mesh, 10)
    first.crash()
    rest = [node for node in mesh if node is not first]
    modes.call(rest, "DEL", "d:0")
    modes.await_copies(rest, 9)
    assert modes.call(rest, *"FT.SEARCH h * SORTBY n LIMIT 0 1".split()) == [9, "d:1", ["n", "1"]]
    await_event("the index is dropped", lambda: any(Client(n).many(["FT.DROPINDEX h DD", "FT._LIST"])[1] == [] for n in rest), every=0.05)
    modes.await_copies(rest, 0)
    for node in rest:
        await_index(node, "h", exists=False)


@pytest.mark.parametrize("consistency", ["eventual", "causal"])
def test_a_search_sees_the_writes_of_other_primaries(make_mesh, consistency):
    mesh = three_primaries(make_mesh, consistency=consistency)

    def write_and_search(nodes, values):
        for n in values:
            modes.call(nodes, "HSET", f"d:{n % 30}", "n", n)
            assert modes.call(mesh[:1], "FT.SEARCH", "h", f"@n:[{n} {n}]", "NOCONTENT") == [1, f"d:{n % 30}"]
    write_and_search(mesh, range(1, 150))
    mesh[2].crash()
    assert modes.call(mesh[:1], *"FT.SEARCH h * LIMIT 0 0".split()) == [30]
    write_and_search(mesh[:2], range(150, 180))


def test_only_readonly_searches_run_without_the_other_primaries(make_mesh):
    mesh = three_primaries(make_mesh, relayed=True, shard_timeout_ms=5000)
    call = await_index(mesh[0], "h")
    assert modes.call(mesh[:1], *"FT.SEARCH h * LIMIT 0 0".split()) == [30]
    mesh.partition(mesh[:1], mesh[1:])
    call.refuses("FT.SEARCH h *", "another primary")
    assert "search_waiting" in str(mesh[0].status()["conditions"])
    call("READONLY")
    assert call.count() == 30
    call.many(["FLUSHALL"])  # it deletes no key, so it must keep the index
    mesh.heal()
    assert [modes.call([node], *"FT.SEARCH h * LIMIT 0 0".split()) for node in mesh] == [[30]] * 3
    assert "search_waiting" not in str(mesh[0].status()["conditions"])


def test_a_search_sees_the_writes_of_a_relayed_primary(make_mesh):
    mesh = three_primaries(make_mesh, relayed=True)
    mesh.partition([mesh[0], mesh[2]], [mesh[1], mesh[2]])
    for n in range(1, 13):
        modes.call(mesh, "HSET", f"d:{n}", "n", n)
        for node in mesh[:2]:
            assert modes.call([node], "FT.SEARCH", "h", f"@n:[{n} {n}]", "NOCONTENT") == [1, f"d:{n}"]


@pytest.mark.parametrize("flush", ["FLUSHALL", "FLUSHDB", "MULTI; FLUSHALL; EXEC"])
def test_only_the_flush_of_the_last_primary_drops_the_indexes(make_mesh, flush):
    mesh = three_primaries(make_mesh)
    calls = [Client(node) for node in mesh]
    calls[0]("FT.ALIASADD alias h")
    for call in calls[0], calls[1], calls[0]:
        call.many(flush.split("; "))
        left = sum(other("DBSIZE") for other in calls)
        assert 0 < left < 30 and [other.count("alias") for other in calls] == [left] * 3
    assert calls[2].many([*flush.split("; "), "FT._LIST"])[-1] == []
    await_event("all have dropped it", lambda: not any(call("FT._LIST") for call in calls))
    assert calls[1].many([HASHES, "FT.ALIASADD alias h"]) == ["OK"] * 2
    calls[2].many(flush.split("; "))  # the others' flushes were for the former index
    assert [call.count() for call in calls] == [0] * 3


def test_an_index_can_be_created_again_after_a_flush_of_all_primaries(make_mesh):
    mesh = three_primaries(make_mesh)
    calls = [Client(node) for node in mesh]
    assert calls[2].count() == 30
    with ThreadPoolExecutor(3) as pool:
        for creator, each in itertools.product(calls, (map, pool.map)):
            assert list(each(lambda call: call("FLUSHALL"), calls)) == ["OK"] * 3
            assert creator(HASHES) == "OK"
            assert [call.count() for call in calls] == [0] * 3


def test_flushes_that_see_none_of_the_others_drop_the_indexes(make_mesh):
    mesh = three_primaries(make_mesh, relayed=True, failover_quorum=1, down_after_milliseconds=600_000)
    calls = [Client(node) for node in mesh]
    mesh.partition()
    assert [call.many(["FLUSHALL", "DBSIZE", "FT._LIST"]) for call in calls] == [["OK", 0, ["h"]]] * 3
    mesh.heal()
    await_event("all have dropped it", lambda: not any(call("FT._LIST") for call in calls))
    assert calls[1](HASHES) == "OK"
    assert [call.count() for call in calls] == [0] * 3


def test_concurrent_changes_of_an_index_keep_all_fields_and_undo_no_drop(make_mesh):
    mesh = make_mesh([2, 1, 1], relayed=True)
    for name in "h", "dropped", "replaced":
        modes.call(mesh, "FT.CREATE", name, "SCHEMA", "n", "NUMERIC")
    modes.call(mesh, "HSET", "d", "a", "x", "b", "x", "c", "x", "same", 1)
    a, b, c = calls = [await_index(node, "replaced") for node in mesh]
    mesh.await_converged()
    mesh.partition()
    assert a.many(["FT.DROPINDEX dropped", "FT.DROPINDEX replaced", "FT.CREATE replaced SCHEMA a TAG"]) == ["OK"] * 3
    assert a.many(["FT.ALTER h SCHEMA ADD a TAG", "FT.ALTER h SCHEMA ADD same TAG"]) == ["OK"] * 2
    assert b.many(["FT.ALTER dropped SCHEMA ADD b TAG", "FT.ALTER replaced SCHEMA ADD b TAG", "FT.ALTER h SCHEMA ADD b TAG"]) == ["OK"] * 3
    assert c("FT.ALTER h SKIPINITIALSCAN SCHEMA ADD c TAG same NUMERIC") == "OK"
    mesh.heal()

    def fields(call, index):
        return [field[1:6:4] for field in pairs(call("FT.INFO", index))["attributes"]]
    await_event("the drop stands", lambda: all(sorted(call("FT._LIST")) == ["h", "replaced"] for call in calls))
    await_event("the new index stands", lambda: all(fields(call, "replaced") == [["a", "TAG"]] for call in calls))
    await_event("all have the same five fields", lambda: len(fields(a, "h")) == 5 and fields(a, "h") == fields(b, "h") == fields(c, "h"))
    await_event("they are indexed", lambda: all(call.count("h", "@a:{x} @b:{x} @c:{x}") == 1 for call in calls))


@pytest.mark.parametrize("settings", [{}, {"consistency": "causal"}, {"writers": "primary", "cluster_enabled": "yes"}],
                         ids=["any", "causal", "primaries"])
def test_peers_have_a_definition_before_its_reply(make_mesh, settings):
    mesh = three_primaries(make_mesh) if "writers" in settings else make_mesh([2, 1, 1], **settings)
    modes.call(mesh, "FT.CREATE", "first", "SCHEMA", "c", "TAG")
    calls = itertools.cycle([await_index(node, "first") for node in mesh])
    for line in ["FT.CREATE i SCHEMA a TAG", "FT.ALIASADD j i", "FT.ALTER j SCHEMA ADD b TAG", "FT.TAGVALS j b", "FT.ALIASUPDATE j first",
                 "FT.TAGVALS j c", "FT.ALIASDEL j", "FT.DROPINDEX i"] * 6:
        assert next(calls)(line) in ("OK", [])
    for flush in ["FLUSHALL", "FLUSHDB"] * 3:
        for line in [flush] * (3 if "writers" in settings else 1) + [HASHES]:
            assert next(calls)(line) == "OK"


def test_a_definition_waits_only_briefly_for_a_hung_peer(make_mesh):
    mesh = make_mesh([1, 1], worker_stall_ms=600000)
    modes.call(mesh, *HASHES.split())
    call = await_index(mesh[0], "h")
    with frozen_workers(mesh[1:]):
        assert call.many([DOCUMENTS, "PING", "FT.DROPINDEX j", "FT._LIST"]) == ["OK", "PONG", "OK", ["h"]]
        send(mesh[0], ["FT.DROPINDEX", "h"]).close()
        await_index(mesh[0], "h", exists=False)
    await_index(mesh[1], "h", exists=False)


def test_no_search_shows_a_write_that_no_majority_has(make_mesh):
    mesh = make_mesh([2, 1, 1], consistency="strong", worker_stall_ms=600000)
    modes.call(mesh, *HASHES.split())
    calls = {node.node_id: await_index(node, "h") for node in mesh}
    assert modes.call(mesh, "FT.SEARCH", "h", "*") == [0]
    primary = serving_primary(mesh)
    with frozen_workers([node for node in mesh if node is not primary]), send(primary, ["HSET", "d:1", "n", "1"]):
        await_event("it has been executed", lambda: key_count(primary) == 1)
        calls[primary.node_id].refuses("FT.SEARCH h *", "NOQUORUM")


def test_merges_and_state_syncs_reach_the_indexes(make_mesh):
    mesh = make_mesh([1, 2], relayed=True, peer_backlog_size="256kb")
    rng = seeded()
    for line in HASHES, DOCUMENTS:
        modes.call(mesh[:1], *line.split())
    calls = [await_index(node, "h") and await_index(node, "j") for node in mesh]
    for overflows_backlog in [False, True] * long_or_short(10, 1):
        mesh.partition(mesh[:1], mesh[1:])
        for call in calls * 20:
            call.many(line for line in random_writes(rng) if not line.startswith("MOVE"))
            assert_agrees_with_keys(call)
        calls[0].many(["SET other{a} " + "x" * 10000] * 60 * overflows_backlog)
        mesh.heal()
        mesh.await_converged()
        for call in calls:
            assert_agrees_with_keys(call)


@pytest.mark.parametrize("more", ["", "for i = 1, 66000 do redis.call('SET', KEYS[1] .. 's' .. i, 1) end",
                                  "for i = 1, 1200 do redis.call('HSET', 'd:' .. KEYS[1] .. i .. string.rep('x', 8000), 'n', 3) end"],
                         ids=["few keys", "too many to visit", "too many for the ring"])
def test_an_adopted_partition_reaches_the_index(make_mesh, more):
    mesh = make_mesh([1, 2], relayed=True, peer_backlog_size="256kb", node_memory="256mb")
    modes.call(mesh[:1], *HASHES.split())
    source, copy = (await_index(node, "h") for node in mesh)
    source.many(["HSET d:{a}gone n 1", "HSET d:{a}changed n 1"] + [f"HSET d:{i} n 0" for i in range(500)])
    mesh.await_converged()
    assert copy.count() == 502
    rescans = copy.rescans()
    mesh.partition(mesh[:1], mesh[1:])
    source.many(["DEL d:{a}gone", "HSET d:{a}changed n 2", "HSET d:{a}new n 2"] + [f"SET {{a}}{i} " + "x" * 10000 for i in range(300)])
    source("EVAL", more, 1, "{a}")
    mesh.heal()
    mesh.await_converged()
    assert copy.count() == source.count() and copy.count("h", "@n:[0 2]") == 502
    assert copy.find("h", "@n:[1 2]") == {"d:{a}changed": {"n": "2"}, "d:{a}new": {"n": "2"}}
    await_event("the figures are current", lambda: f"search_documents:{source.count()}" in copy("INFO search"), every=0.05)
    assert "state sync from" in mesh[1].log() and copy.rescans() == rescans


def test_a_replication_factor_refuses_indexes(make_mesh):
    node, = make_mesh([1], replication_factor=1)
    await_event("the reason is given", lambda: "replication-factor" in str(Client(node).many([HASHES])), every=0.05)


def test_a_standalone_node_brings_its_indexes(make_mesh):
    pair = Pair(make_mesh)
    assert Client(pair.node.start()).many([HASHES, "HSET d:1 n 1"]) == ["OK", 1] and pair.node.stop() == 0
    pair.as_member().start()
    copy = await_index(pair.peer.start(), "h")
    pair.mesh.await_converged()
    assert copy.find() == {"d:1": {"n": "1"}}
