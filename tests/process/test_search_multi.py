"""A search in MULTI is answered as of its place, or the transaction changes nothing (ADR 141)."""
import json
import os
import signal
import socket
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import modes
import pytest
import redis
from harness import await_event, receive, resp
from slow_link import SlowRelay
from support.replies import pairs
from support.search import HASHES, SEARCH, SETUP, Client, prepared, repeating, three_primaries, transact
from support.search_process import freeze

# {a search: writes that change its answer}
CHANGES = {
    SEARCH: ["DEL d:0", "UNLINK d:0 d:1 d:2", "HSET d:new n 7", "HSET d:1 unindexed x", "HINCRBY d:2 n 1", "HDEL d:0 n", "SET d:0 x",
             "MSET d:0 x d:1 x", "RENAME d:0 gone", "RENAME other d:0", "COPY other d:new", "MOVE d:1 1", "SELECT 1; MOVE d:far 0; SELECT 0",
             "SUNIONSTORE d:0 none", "EXPIRE d:0 0", "HPEXPIREAT d:0 1 FIELDS 1 n", "EVAL redis.call('DEL','d:0','d:1') 0", "FLUSHALL", "FLUSHDB",
             "SWAPDB 1 0", "FT.DROPINDEX h", "FT.DROPINDEX h DD", "FT.DROPINDEX all DD"],
    "FT.SEARCH j *": ["JSON.NUMINCRBY d:json $.n 1", "JSON.ARRAPPEND d:json $.a 1", "JSON.DEL d:json"],
    "FT.AGGREGATE alias * GROUPBY 0 REDUCE COUNT 0": ["DEL d:0", "FT.ALIASUPDATE alias all", "FT.ALIASDEL alias"],
    "FT.EXPLAIN alias *": ["FT.ALIASDEL alias"],
    "FT.TAGVALS h t": ["HSET d:0 t x"],
    "FT.TAGVALS h more": ["FT.ALTER h SCHEMA ADD more TAG"],
}
HARMLESS = ["SET d:text y", "DEL d:text d:none", "HSET other n 1", "JSON.DEL d:json", "EXPIREAT d:3 4000000000", "HSETNX d:3 n 0", "INCR d:3",
            "COPY d:3 other REPLACE", "SELECT 1; DEL d:0; FLUSHDB; SELECT 0", "SWAPDB 1 2", "EVAL redis.call('INCR','d:count') 0",
            "FT.DROPINDEX j DD"]


def request(script):
    return b"".join(resp(*line.split()) for line in script.split("; "))


def check_like_a_pipeline(call, script):
    call.many(SETUP)
    expected = repr(call.many(script.split("; "))), call("DEBUG DIGEST")
    call.many(SETUP)
    assert (repr(transact(call, script)), call("DEBUG DIGEST")) == expected, script


def check_refused(call, script, reason):
    def state():
        return call("DEBUG DIGEST"), sorted(call("FT._LIST")), call(SEARCH)

    before, reply = state(), transact(call, script)
    assert isinstance(reply, redis.exceptions.ExecAbortError) and reason in str(reply) and state() == before, script


@pytest.mark.parametrize("shards", [1, 3])
def test_every_kind_of_write(make_cluster, shards):
    call = Client(make_cluster(shards, enable_debug_command="yes"))
    for search, writes in CHANGES.items():
        for write in writes:
            check_like_a_pipeline(call, f"INCR calls; {search}; PING; {write}; {search}; INCR calls")
            check_like_a_pipeline(call, f"HSET d:3 n 5; JSON.SET d:json $.n 5; {search}; {write}")
    for write in HARMLESS:
        check_like_a_pipeline(call, f"HSET d:3 n 5; {SEARCH}; {write}")
        check_like_a_pipeline(call, f"{write}; {SEARCH}; DEL d:3")
    check_like_a_pipeline(call, f"FT.SEARCH h (; {SEARCH}; DEL d:0; FT.SEARCH j *; DEL d:json; {SEARCH}")
    check_like_a_pipeline(call, "FT.INFO new; FT.CREATE new SCHEMA n NUMERIC; FT.SEARCH new *; INCR calls")
    check_like_a_pipeline(call, f"FT.CONFIG SET MAXSEARCHRESULTS 2; {SEARCH}; DEL d:0; FT.CONFIG SET MAXSEARCHRESULTS 99")
    check_like_a_pipeline(call, f"FT.ALTER h SCHEMA ADD a TAG; {SEARCH}; DEL d:0; FT.TAGVALS h b; FT.ALTER h SCHEMA ADD b TAG")
    call.many([*SETUP, SEARCH])
    assert pairs(transact(call, "HSET d:new n 1; FT.INFO h; DEL d:0 d:1")[1])["num_docs"] == 5
    call("FT.CREATE new SKIPINITIALSCAN SCHEMA n NUMERIC")
    assert transact(call, "FT.SEARCH new *; DEL d:2") == [[0], 1]
    call.many(SETUP)
    assert transact(call, f"HSET d:3 n 5; PEXPIRE d:3 1; {SEARCH} LIMIT 0 0; PEXPIRE d:2 100000")[2] == [4]
    call.many(SETUP)
    cursor = transact(call, "FT.AGGREGATE h * LOAD 1 n WITHCURSOR COUNT 1; DEL d:0")[0][1]
    check_refused(call, f"FT.CURSOR READ h {cursor}; FT.DROPINDEX h DD", "after reading its cursor")
    assert len(transact(call, f"DEL d:1; FT.CURSOR READ h {cursor} COUNT 9; DEL d:2")[1][0]) == 1 + 3


@pytest.mark.parametrize("first", ["AUTH user secret", "ACL SETUSER default on", "CLIENT TRACKING ON; GET d:text"])
def test_a_command_that_must_precede_the_writes_around_a_search(make_cluster, first):
    call = prepared(make_cluster(3, enable_debug_command="yes"))
    call("ACL SETUSER user on >secret ~* &* +@all")
    for search, writes in CHANGES.items():
        for write in writes:
            check_like_a_pipeline(call, f"{first}; INCR calls; HSET d:3 n 5; {search}; {write}; {search}; CLIENT TRACKING OFF")
    call.many([*SETUP, f"HSET d:0 u {'x' * (17 << 20)}"])
    assert transact(call, f"{first}; {SEARCH} LIMIT 0 0; DEL d:0")[-2:] == [[4], 1]


@pytest.mark.parametrize("change", ["AUTH user secret", "HELLO 2", "ACL SETUSER default on", "CLIENT TRACKING ON"])
def test_the_connection_changes_after_a_search(make_cluster, change):
    call = prepared(make_cluster(3, enable_debug_command="yes"))
    call("ACL SETUSER user on >secret ~* &* +@all")
    for write in "INCR calls", "DEL d:0", "FT.DROPINDEX h DD":
        check_like_a_pipeline(call, f"{SEARCH}; {change}; GET d:text; {write}; {SEARCH}; CLIENT TRACKING OFF")
    call.many(SETUP)
    cursor = call("FT.AGGREGATE h * LOAD 1 n WITHCURSOR COUNT 1")[1]
    got = transact(call, f"{change}; FT.CURSOR READ h {cursor} COUNT 9; GET d:text; DEL d:0 d:1 d:2 d:3")
    assert (len(got[1][0]), got[2:]) == (1 + 3, ["x", 4])


def test_an_unrelated_subscription_beside_a_cursor(make_cluster):
    call = prepared(make_cluster(3))
    cursor = call("FT.AGGREGATE h * LOAD 1 n WITHCURSOR COUNT 1")[1]
    got = transact(call, f"UNSUBSCRIBE x; PUBLISH x 1; {SEARCH} LIMIT 0 0; FT.CURSOR READ h {cursor} COUNT 9; DEL d:0 d:1 d:2 d:3")
    assert (got[1:3], len(got[3][0]), got[4]) == ([0, [4]], 1 + 3, 4)


def test_a_repeated_transaction_changes_rights_once(make_cluster):
    node = make_cluster(3)
    call = prepared(node)
    call("ACL SETUSER user on >secret ~* &* +@all -incr -ft.search")
    got = transact(call, f"{SEARCH} LIMIT 0 0; INCR calls; AUTH user secret; INCR calls; DEL d:0; {SEARCH}")
    assert (got[:2], got[4]) == ([[4], 1], 1) and all(isinstance(got[i], redis.exceptions.NoPermissionError) for i in (3, 5))
    assert [(entry["object"], entry["count"]) for entry in map(pairs, Client(node)("ACL LOG"))] == [("ft.search", 1), ("incr", 1)]


def test_a_large_cursor_is_read_at_its_place(make_cluster):
    call, keys = prepared(make_cluster()), " ".join(f"d:{i}" for i in range(1500))
    call.many([f"HSET {key} n 1" for key in keys.split()])
    cursor = call("FT.AGGREGATE h * LOAD 1 n WITHCURSOR COUNT 100")[1]
    read = f"FT.CURSOR READ h {cursor}"
    first, second, deleted = transact(call, f"{read}; {read} COUNT 1000; DEL {keys}")
    assert (len(first[0]) - 1, len(second[0]) - 1, deleted) == (100, 1000, 1500)
    last = call(read)
    assert (len(last[0]) - 1, last[1]) == (300, 0)


def test_a_cursor_shows_earlier_writes(make_cluster):
    call = prepared(make_cluster())
    call.fill(1500)
    cursor = call("FT.AGGREGATE h * LOAD 1 n WITHCURSOR COUNT 2")[1]
    read = f"FT.CURSOR READ h {cursor}"
    assert transact(call, f"DEL d:2; HSET d:3 n 33; {read}; DEL d:3 d:4")[2][0][1:] == [["n", "33"], ["n", "4"]]
    assert transact(call, f"{read}; FT.ALTER h SCHEMA ADD more TAG")[0][0][1:] == [["n", "5"], ["n", "6"]]


@pytest.mark.parametrize("later", ["FT.ALTER h SCHEMA ADD more TAG", "SWAPDB 0 1"])
def test_a_cursor_that_holds_its_rows_stops_no_transaction(make_cluster, later):
    call = prepared(make_cluster())
    read = f"FT.CURSOR READ h {call('FT.AGGREGATE h * LOAD 1 n WITHCURSOR COUNT 2')[1]}"
    assert transact(call, f"HSET d:0 n 9; {read}; {later}")[1][0][1:] == [["n", "2"], ["n", "3"]]


def test_a_cursor_that_cannot_show_earlier_writes_stops_its_transaction(make_cluster):
    call = prepared(make_cluster())
    call.fill(1500)
    call("HSET d:1400 u", "x" * (17 << 20))
    read = f"FT.CURSOR READ h {call('FT.AGGREGATE h * LOAD 1 n WITHCURSOR COUNT 2')[1]}"
    reply = transact(call, f"HSET d:2 n 22; {read}; FT.ALTER h SCHEMA ADD more TAG")
    assert isinstance(reply, redis.exceptions.ExecAbortError) and "around reading its cursor" in str(reply) and call("HGET d:2 n") == "2"
    assert transact(call, f"HSET d:2 n 22; {read}; HSET d:1400 n 0")[1][0][1:] == [["n", "22"], ["n", "3"]]
    assert transact(call, f"HSET d:4 n 44; {read}")[1][0][1:] == [["n", "44"], ["n", "5"]]


def test_an_index_that_exists_only_in_a_transaction(make_cluster):
    call = Client(make_cluster(2))
    assert transact(call, f"{HASHES}; HSET d:0 n 1; {SEARCH}; FT.DROPINDEX h DD") == ["OK", 1, [1, "d:0", ["n", "1"]], "OK"]


@pytest.mark.parametrize("later", ["PING", "FT.ALTER h SCHEMA ADD more TAG"])
def test_a_script_that_writes_the_time(make_cluster, later):
    call = prepared(make_cluster())
    script = "EVAL redis.call('HSET','d:0','u',table.concat(redis.call('TIME'))) 0"
    _, (_, _, found), deleted, _ = transact(call, f"{script}; {SEARCH} LIMIT 0 1 RETURN 1 u; DEL d:1; {later}")
    assert (found, deleted) == (["u", call("HGET d:0 u")], 1)


def test_documents_with_large_values(make_cluster):
    call = prepared(make_cluster(2))
    call("HSET d:0 u", "x" * (17 << 20))
    call.many([f"HSET d:{i} u {'y' * 100_000} n {i}" for i in (1, 2, 3)])  # only their workers can read these
    assert transact(call, f"HSET d:0 n 9; {SEARCH} NOCONTENT SORTBY n; HSET d:0 n 0")[1] == [4, "d:1", "d:2", "d:3", "d:0"]
    found = transact(call, "HSET d:0 n 9; HSET d:2 u z; FT.SEARCH h @n:[1,3] RETURN 1 u; DEL d:1")[2]
    assert found == [3, "d:1", ["u", "y" * 100_000], "d:2", ["u", "z"], "d:3", ["u", "y" * 100_000]]
    assert transact(call, f"HSET d:0 a b; {SEARCH} LIMIT 0 1 RETURN 1 a; DEL d:2")[1] == [3, "d:0", ["a", "b"]]
    assert transact(call, f"FT.ALTER h SCHEMA ADD b TAG; {SEARCH} NOCONTENT; HSET d:0 c d")[1] == [2, "d:0", "d:3"]
    configure, value = "FT.CONFIG SET MINPREFIX 1", "y" * 100_000
    assert transact(call, f"{configure}; HGET d:3 u; {SEARCH} LIMIT 0 0; HGET d:3 u; DEL d:3") == ["OK", value, [2], value, 1]
    for script in f"HSET d:0 n 8; {SEARCH}; HSET d:0 n 7", f"{configure}; {SEARCH}; DEL d:0":
        assert len(pairs(transact(call, script)[1][2])["u"]) == 17 << 20


def test_no_other_search_sees_an_overlay(make_cluster):
    node = make_cluster(2, 2)
    call = prepared(node)

    def look(client, _):
        assert client.search("h", "*", "NOCONTENT") == [4, "d:0", "d:1", "d:2", "d:3"]

    with repeating(node, look, threads=2):
        for _ in range(100):
            assert transact(call, f"RENAME d:0 d:9; {SEARCH} NOCONTENT; RENAME d:9 d:0")[1] == [4, "d:1", "d:2", "d:3", "d:9"]


def test_an_undone_attempt_leaves_no_trace(make_cluster):
    node = make_cluster(3, notify_keyspace_events="Eg", rename_command="EXEC COMMIT")
    call, subscriber, monitor = prepared(node), node.connect(), node.connect()
    for s, line in (subscriber, "PSUBSCRIBE *"), (monitor, "MONITOR"):
        s.sendall(request(line))
        receive(s, lambda data: data.endswith((b":1\r\n", b"OK\r\n")))
    call("WATCH d:0 d:1")
    assert call.many(["MULTI", f"{SEARCH} LIMIT 0 0", "DEL d:0 d:1", "PUBLISH c news", "COMMIT"])[-1] == [[4], 2, 1]
    call("PUBLISH c last")
    messages, commands = (receive(s, lambda data: b"last" in data and b"d:0" in data) for s in (subscriber, monitor))
    assert [messages.count(b"news"), messages.count(b"d:0"), commands.count(b"DEL"), commands.count(b"COMMIT")] == [1] * 4
    assert "errorstat_" not in call("INFO errorstats")
    with node.connect() as s:
        s.sendall(request(f"MULTI; {SEARCH} LIMIT 0 0; DEL d:2; COMMIT"))
        s.shutdown(socket.SHUT_WR)
        assert receive(s, lambda data: data.count(b"\n") >= 7).endswith(b"*2\r\n*1\r\n:2\r\n:1\r\n")


def begin_early_search(node, call, first="PING", key="d:0", earlier=""):
    """Returns a connection whose transaction was undone, and waits for the stopped search process."""
    assert call.count() == 4
    freeze(node)
    call("CONFIG RESETSTAT")
    s = node.connect()
    s.sendall(request(f"{first}; MULTI; {earlier}FT.SEARCH h * INKEYS 1 {key}; DEL {key}; EXEC; ECHO last"))
    await_event("the first attempt", lambda: "cmdstat_del" in call("INFO commandstats") and f"multi={2 + earlier.count(';')}" in call("CLIENT LIST"))
    return s


def reply_of_exec(s):
    words = receive(s, lambda data: data.endswith(b"last\r\n")).decode().split()
    return " ".join(word for word in words[4:-1] if word[0] != "$")


@pytest.mark.parametrize("event", ["kill", "restart proxy 0", "reshard 3", "upgrade"])
def test_a_transaction_survives_between_its_attempts(make_cluster, event):
    node = make_cluster()
    node.expect_errors("search 0 .*SIGKILL")
    s = begin_early_search(node, prepared(node))
    if event != "kill":
        node.ctl(*event.split())
    if event in ("kill", "restart proxy 0"):
        node.kill("search", 0)
    assert reply_of_exec(s) == "*2 *3 :1 d:0 *2 n 0 :1"
    assert node.stop() == 0


@pytest.mark.parametrize("first, reply, deletions", [("PING", "*2 *3 :1 d:0 *2 n 7 :1", 3), ("WATCH d:0", "*-1", 1)])
def test_a_concurrent_write_repeats_the_search(make_cluster, first, reply, deletions):
    node = make_cluster()
    call = prepared(node)
    s = begin_early_search(node, call, first)
    call("HSET d:0 n 7")
    node.kill("search", 0, signal.SIGCONT)
    assert reply_of_exec(s) == reply and f"cmdstat_del:calls={deletions}," in call("INFO commandstats")


def test_a_search_finds_no_document_that_its_deletion_has_missed(make_cluster):
    node = make_cluster()
    call = prepared(node)
    s = begin_early_search(node, call, key="d:new")
    call("HSET d:new n 7")
    node.kill("search", 0, signal.SIGCONT)
    assert reply_of_exec(s) == "*2 *3 :1 d:new *2 n 7 :1"


def test_a_search_after_a_write_finds_no_document_that_its_deletion_has_missed(make_cluster):
    node = make_cluster()
    call = prepared(node)
    assert call.count() == 4
    freeze(node)
    call("CONFIG RESETSTAT")
    s = node.connect()
    s.sendall(request("PING; MULTI; HSET d:0 n 5; FT.SEARCH h * INKEYS 1 d:new; DEL d:new; EXEC; ECHO last"))
    await_event("the first attempt", lambda: "cmdstat_del" in call("INFO commandstats"))
    call("HSET d:new n 7")
    node.kill("search", 0, signal.SIGCONT)
    assert reply_of_exec(s) == "+QUEUED *3 :0 *3 :1 d:new *2 n 7 :1"


def test_a_failed_search_deletes_nothing(make_cluster):
    node = make_cluster(shard_timeout_ms=5000)
    call = prepared(node)
    assert "-EXECABORT Transaction discarded because of: TRYAGAIN" in reply_of_exec(begin_early_search(node, call, earlier="DEL d:1; "))
    assert call("EXISTS d:0 d:1") == 2
    node.kill("search", 0, signal.SIGCONT)


@pytest.mark.parametrize("before, search, after", [
    ("", "FT.SEARCH h @t:{own} RETURN 1 t", ""),
    ("", "FT.SEARCH h @t:{own} RETURN 1 t", "; INCR calls"),
    ("", "FT.AGGREGATE h @t:{own} LOAD 1 t", ""),
    ("", "FT.AGGREGATE h @t:{own} LOAD 1 t WITHCURSOR", ""),
    ("", "FT.TAGVALS h t", ""),
    ("CLIENT TRACKING ON; GET d:text; ", "FT.SEARCH h @t:{own} RETURN 1 t", ""),
    ("FT.CONFIG SET MINPREFIX 2; ", "FT.SEARCH h @t:{own} RETURN 1 t", "; DEL d:3"),
])
def test_a_search_sees_earlier_writes_that_another_client_overwrites(make_cluster, before, search, after):
    node = make_cluster(2)
    call, other = prepared(node), Client(node)
    script = f"{before}HSET d:0 t own; HSET d:1 t own; {search}{after}"
    expected = transact(call, script)
    call.many(SETUP)
    assert call.count() == 4
    freeze(node)
    call("CONFIG RESETSTAT")
    with ThreadPoolExecutor(1) as pool:
        reply = pool.submit(transact, call, script)
        await_event("the first attempt", lambda: "cmdstat_hset" in other("INFO commandstats"))
        other.many(["HSET d:0 t other", "HSET d:1 t other"])
        node.kill("search", 0, signal.SIGCONT)
        at = script.split("; ").index(search)
        assert reply.result()[at] == expected[at] and "own" in str(expected[at])


SUM = "FT.AGGREGATE h * GROUPBY 0 REDUCE SUM 1 @n AS sum"
OWN_TRANSFER = "HINCRBY d:0 n 1; HINCRBY d:1 n -1"


def overtake(node, script, *others):
    """Returns the replies of a transaction whose searches run only after the other transactions."""
    call, other = Client(node), Client(node)
    assert call.count() == 4
    freeze(node)
    call("CONFIG RESETSTAT")
    with ThreadPoolExecutor(1) as pool:
        reply = pool.submit(transact, call, script)
        await_event("the first attempt", lambda: "cmdstat_hincrby" in other("INFO commandstats"))
        for each in others:
            assert isinstance(transact(other, each), list)
        node.kill("search", 0, signal.SIGCONT)
        return reply.result()


@pytest.mark.parametrize("shards", [1, 3])
def test_a_search_sees_no_part_of_another_transaction(make_cluster, shards):
    node = make_cluster(shards)
    clock = "EVAL redis.call('HSET','d:3','u',table.concat(redis.call('TIME'))) 0"  # no two attempts agree
    for before, search, after in [("", SUM, ""), ("", f"{SUM} WITHCURSOR", ""), ("CLIENT TRACKING ON; GET d:text; ", SUM, ""),
                                  ("FT.CONFIG SET MINPREFIX 2; ", SUM, "; HINCRBY d:0 n 5"), ("FT.ALTER h SCHEMA ADD u TAG; ", SUM, "; DEL d:0"),
                                  ("", SUM, "; HINCRBY d:0 n 5")]:
        prepared(node)
        script = f"{before}{OWN_TRANSFER}; {search}{after}"
        reply = overtake(node, script, "HINCRBY d:0 n 100; HINCRBY d:2 n -100", "DEL d:3; HINCRBY d:1 n 3", "HSET d:new n 9; HINCRBY d:0 n -9")
        assert "['sum', '6']" in str(reply[script.split("; ").index(search)]), script
    call = prepared(node)
    with repeating(node, lambda client, _: transact(client, "HINCRBY d:0 n 100; HINCRBY d:2 n -100")):
        for _ in range(5):
            assert transact(call, f"{clock}; {OWN_TRANSFER}; {SUM}; HSET d:0 u x")[3] == [1, ["sum", "6"]]


@pytest.mark.parametrize("watch, others", [("WATCH d:0", []), ("WATCH d:0", ["SET x 1"]), ("PING", ["HGET d:0 n"]), ("PING", ["INCR x"]), ("PING", [SUM])])
def test_a_search_is_of_the_moment_of_a_transaction_that_writes_no_document(make_cluster, watch, others):
    node = make_cluster(2)
    call, other = prepared(node), Client(node)
    assert call.count() == 4
    freeze(node)
    call(watch)
    with ThreadPoolExecutor(1) as pool:
        reply = pool.submit(transact, call, "; ".join(["CLIENT SETNAME begun", *others, SUM]))
        await_event("the commit", lambda: any("name=begun" in c and "flags=b" in c for c in other("CLIENT LIST").splitlines()))
        other("HINCRBY d:0 n 100")
        node.kill("search", 0, signal.SIGCONT)
        assert reply.result()[-1] == [1, ["sum", "6"]]


def test_a_snapshot_has_the_content_and_the_rules_of_its_index(make_cluster):
    node = make_cluster(2)
    call = prepared(node)
    call.many(["FT.CREATE new PREFIX 1 d: SKIPINITIALSCAN SCHEMA n NUMERIC", "HSET d:1 u old", "HSET d:2 t x", "FT.ALTER h SKIPINITIALSCAN SCHEMA ADD u TAG"])
    searches = "FT.SEARCH new * SORTBY n; FT.SEARCH h @u:{old}; FT.SEARCH j *"
    reply = overtake(node, f"HINCRBY d:0 n 9; JSON.SET d:own $ {{}}; DEL d:own; {searches}",
                     "HSET d:1 u new; HSET d:3 n 0; RENAME d:2 d:renamed; JSON.ARRAPPEND d:json $.a 1; DEL d:text; HSET d:text n 1")
    assert reply[3:] == [[3, "d:1", ["n", "1", "u", "old"], "d:2", ["n", "2", "t", "x"], "d:0", ["n", "9"]], [0], [1, "d:json", ["$", '{"n":1,"a":[]}']]]


def test_a_snapshot_has_large_documents(make_cluster):
    node = make_cluster(2, node_memory="256mb")
    returned = "FT.SEARCH h @n:[2,2] RETURN 1 other"
    for size, before, search, after, expected in [(12 << 20, "", SUM, "", [1, ["sum", "7"]]),  # only its indexed fields fit
                                                  (1 << 20, "FT.CONFIG SET MINPREFIX 2; ", returned, "; DEL d:0", [1, "d:2", ["other", "old"]]),
                                                  (1 << 20, "", returned, "; DEL d:0", [0]), (1 << 20, "", returned, "", [0])]:
        prepared(node)("HSET d:2 other old u", "x" * size)
        script = f"{before}HINCRBY d:0 n 1; {search}{after}"
        assert overtake(node, script, "HSET d:2 n 9 other new")[script.split("; ").index(search)] == expected, script


def test_a_lost_snapshot_shows_no_part_of_a_transaction(make_cluster):
    node = make_cluster(2)
    replacement = "SWAPDB 0 1; HSET d:0 n 50; HSET d:far n -20; HSET d:1 n -24"
    for before, after, expected in ("", "", "['sum', '6']"), ("", "; DEL d:0", "['sum', '6']"), ("FT.CONFIG SET MINPREFIX 2; ", "; DEL d:0", "SNAPSHOTLOST"):
        prepared(node)
        script = f"{before}{OWN_TRANSFER}; {SUM}{after}"
        assert expected in str(overtake(node, script, replacement)[script.split("; ").index(SUM)]), script


def cpu_seconds(pid):
    """Of all its threads."""
    return sum(map(int, Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[11:13])) / os.sysconf("SC_CLK_TCK")


@pytest.mark.real_time("cpu")
@pytest.mark.parametrize("first, names", [("PING", ["h", "alias"]), ("FT.CONFIG SET MINPREFIX 2", "h"), ("FLUSHALL; " + HASHES, "h")],
                         ids=["early", "late", "whole"])
def test_the_cost_of_alternating_writes_and_searches_is_linear(make_cluster, first, names):
    node = make_cluster(2)
    call = prepared(node)

    def seconds(count, is_transaction):
        call.many([*SETUP, "DEL d:0 d:1 d:2 d:3", SEARCH])
        steps = "; ".join(f"HSET d:{i} n {i}; FT.SEARCH {names[i % len(names)]} @n:[{i - 1},{i + 1}] LIMIT 0 0" for i in range(count))
        script, pids = f"{first}; {steps}; FLUSHALL" if "FLUSHALL" in first else f"{first}; {steps}", [node.pid("proxy"), node.pid("search")]
        before = sum(map(cpu_seconds, pids))
        replies = transact(call, script) if is_transaction else call.many(script.split("; "))
        assert [r for r in replies if isinstance(r, list)] == [[1]] + [[2]] * (count - 1)
        return sum(map(cpu_seconds, pids)) - before

    assert seconds(1500, True) < 4 * seconds(1500, False) + 0.2


FIRSTS = {"early": "PING", "late": "FT.CONFIG SET MINPREFIX 2", "altered": "FT.ALTER {} SCHEMA ADD $.more TAG"}


@pytest.mark.real_time("cpu")
@pytest.mark.parametrize("first", FIRSTS)
@pytest.mark.parametrize("index", ["h", "j"])
def test_the_cost_of_a_search_between_writes_is_not_that_of_the_value(make_cluster, first, index):
    node = make_cluster(2)
    call = prepared(node)
    assert call.count() == 4
    pids = [node.pid("worker", 0), node.pid("worker", 1), node.pid("proxy"), node.pid("search")]
    fields = {"n": 7, **{f"f{i}": "x" * 30 for i in range(50_000)}}
    if index == "h":
        call("HSET d:wide", *(word for pair in fields.items() for word in pair))
    else:
        call("JSON.SET d:wide $", json.dumps(fields))
    write, name = ("HSET d:wide f1", "f1") if index == "h" else ("JSON.SET d:wide $.f1", "$.f1")
    searches = ["@n:[7,7] NOCONTENT", f"@n:[7,7] RETURN 1 {name}", "@n:[1,1]" if first == "early" else "* LIMIT 0 0"]
    steps = [line for i in range(1200) for line in (f"{write} {i}", f"FT.SEARCH {index} {searches[i % 3]}")]

    def run(lines, is_transaction):
        call(f"FT.SEARCH {index} * LIMIT 0 0")
        before = sum(map(cpu_seconds, pids))
        replies = transact(call, "; ".join(lines)) if is_transaction else call.many(lines)
        return replies, sum(map(cpu_seconds, pids)) - before

    (expected, pipelined), (replies, seconds) = run(steps, False), run([FIRSTS[first].format(index), *steps], True)
    assert isinstance(replies, list) and replies[1:] == expected and seconds < 4 * pipelined + 0.5


@pytest.mark.parametrize("first", FIRSTS)
def test_a_search_between_writes_to_a_huge_value(make_cluster, first):
    call, huge = prepared(make_cluster(2)), "x" * (20 << 20)
    call("HSET d:0 huge", huge)
    call("JSON.SET d:json $.huge", f'"{huge}"')
    for index, key, write, name in ("h", "d:0", "HSET", "u"), ("j", "d:json", "JSON.SET", "$.u"):
        searches = [f"FT.SEARCH {index} * INKEYS 1 {key} NOCONTENT", f"FT.SEARCH {index} * INKEYS 1 {key} RETURN 1 {name}",
                    f"FT.AGGREGATE {index} * LOAD 3 {name} AS u FILTER exists(@u)"]
        replies = transact(call, "; ".join([FIRSTS[first].format(index), *(f"{write} {key} {name} {i}; {s}" for i, s in enumerate(searches)),
                                            f"{write} {key} {name} 9"]))
        assert isinstance(replies, list) and [reply[1:] for reply in replies[2::2]] == [[key], [key, [name, "1"]], [["u", "2"]]]


def test_a_search_between_writes_to_a_huge_indexed_field(make_cluster):
    call = prepared(make_cluster(2))
    call("FT.CREATE w PREFIX 1 w: SCHEMA n NUMERIC body TEXT")
    call("HSET w:0 n 1 body", "word " * (4 << 20))
    assert call.search("w", "word", "NOCONTENT") == [1, "w:0"]
    replies = transact(call, "HSET w:0 u 1; FT.SEARCH w word NOCONTENT; HSET w:0 u 2; FT.SEARCH w word RETURN 1 u; HSET w:0 u 3")
    assert replies == [1, [1, "w:0"], 0, [1, "w:0", ["u", "2"]], 0]


VECTOR = "v VECTOR FLAT 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2"
EXPIRING = ["FT.SEARCH e * SORTBY n RETURN 3 t u v", "FT.SEARCH e @t:{x} NOCONTENT", "FT.AGGREGATE e * LOAD 2 t u SORTBY 1 @n",
            "FT.SEARCH e *=>[KNN\t9\t@v\t$p] NOCONTENT PARAMS 2 p aaaa DIALECT 2",
            "FT.HYBRID e SEARCH @t:{x} VSIM @v $p PARAMS 2 p aaaa"]


@pytest.mark.parametrize("removes", [0, 1], ids=["kept", "removed"])
@pytest.mark.parametrize("after", [[], ["DEL e:3"]], ids=["late", "early"])
def test_a_search_judges_expiry_at_the_time_of_its_transaction(make_cluster, removes, after):
    node = make_cluster(2, enable_debug_command="yes")
    call, other = Client(node), Client(node)
    call.many([f"FT.CREATE e PREFIX 1 e: SCHEMA n NUMERIC t TAG {VECTOR}", f"DEBUG SET-ACTIVE-EXPIRE {removes}"])
    searches = [search.split(" ") for search in EXPIRING]

    def run(before, after):
        pipe = call.redis.pipeline()
        for command in *map(str.split, before), *searches, *map(str.split, after):
            pipe.execute_command(*command)
        *replies, hybrid = pipe.execute()[len(before):][:len(searches)]
        return replies, hybrid[:hybrid.index("execution_time")]

    writes = [f"HSET e:{i} n {i} t x u y v aaa{i}" for i in range(4)]
    call.many(writes)
    expected = run([], [])
    assert expected[0][0][0] == 4
    wait = "EVAL string.rep('x',5e6) 0"  # other searches expire the keys meanwhile
    with repeating(node, lambda client, _: client("FT.SEARCH e * NOCONTENT")):
        for _ in range(10):
            assert run([*writes, "PEXPIRE e:0 1", "HPEXPIRE e:1 1 FIELDS 2 t v", "HPEXPIRE e:1 3 FIELDS 1 u", "HPEXPIRE e:2 2 FIELDS 4 n t u v", wait], after) == expected
    await_event("the expiry", lambda: other("FT.SEARCH e * INKEYS 3 e:0 e:1 e:2") == [1, "e:1", ["n", "1"]])
    assert transact(call, "INCR calls; FT.SEARCH e * INKEYS 3 e:0 e:1 e:2")[1] == [1, "e:1", ["n", "1"]]


@pytest.mark.parametrize("event", ["restart search", "kill"])
def test_the_next_search_process_has_what_has_expired_since_a_transaction(make_cluster, event):
    node = make_cluster(2, enable_debug_command="yes")
    node.expect_errors("search 0 .*SIGKILL")
    call, other = Client(node), Client(node)
    call.many([f"FT.CREATE e PREFIX 1 e: SCHEMA n NUMERIC t TAG {VECTOR}", "DEBUG SET-ACTIVE-EXPIRE 0", "SET sent x",
               *(f"HSET e:{i} n {i} t x u y v aaa{i}" for i in range(4))])
    searches = [search.split(" ") for search in EXPIRING[:4]]
    expected = [call.redis.execute_command(*search) for search in searches]
    with socket.create_server(("127.0.0.1", 0)) as target, ThreadPoolExecutor(1) as pool:
        pipe = call.redis.pipeline()
        delay = f"MIGRATE 127.0.0.1 {target.getsockname()[1]} sent 0 600000 COPY"  # until its connection is closed
        for command in *map(str.split, ["PEXPIRE e:0 50", "HPEXPIRE e:1 50 FIELDS 2 t v", "HPEXPIRE e:2 50 FIELDS 4 n t u v", delay]), *searches:
            pipe.execute_command(*command)
        replies = pool.submit(pipe.execute, raise_on_error=False)
        with target.accept()[0]:
            target.close()
            await_event("the expiry", lambda: other("FT.SEARCH e @t:{x} NOCONTENT") == [1, "e:3"])
            if event == "kill":
                node.await_successor(node.kill("search", 0)[0])
            else:
                node.ctl(*event.split())
            assert other("FT.SEARCH e @t:{x} NOCONTENT") == [1, "e:3"]
        assert replies.result()[4:] == expected


def test_a_long_transaction_shares_its_index(make_cluster):
    node = make_cluster(2, 2)
    call = prepared(node)
    steps = "; ".join(f"HSET d:own{i} n 1; {SUM}" for i in range(300))

    def transfer(client, number):
        transact(client, f"HINCRBY d:{number % 4} n 7; HINCRBY d:{(number + 1) % 4} n -7")
        assert client(SUM) == [1, ["sum", "6"]]

    with repeating(node, transfer):
        for first in "PING", "FT.CONFIG SET MINPREFIX 2":
            replies = transact(call, f"{first}; {steps}; DEL " + " ".join(f"d:own{i}" for i in range(300)))
            assert replies[2::2] == [[1, ["sum", str(7 + i)]] for i in range(300)]


@pytest.mark.real_time("races")
def test_a_search_after_writes_with_concurrent_writers(make_cluster):
    node = make_cluster(3, 2)
    call = prepared(node)

    def check(client, number):
        own = f"w{threading.get_ident()}x{number}"
        found = transact(client, f"HSET d:0 t {own}; HSET d:1 t {own}; FT.SEARCH h @t:{{{own}}} RETURN 1 t")[2]
        assert found == [2, "d:0", ["t", own], "d:1", ["t", own]]

    with repeating(node, check, threads=2), repeating(node, lambda client, _: client("HSET d:0 t other")):
        for i in range(30):
            check(call, i)


def test_a_search_after_all_writes_stops_no_transaction(make_cluster):
    node = make_cluster(shard_timeout_ms=5000)
    call = prepared(node)
    call("HSET d:0 u", "x" * (17 << 20))
    assert transact(call, f"HSET d:0 n 8; {SEARCH} LIMIT 0 1 RETURN 1 n") == [0, [4, "d:0", ["n", "8"]]]
    call("DEL d:0")
    assert call.count() == 3
    freeze(node)
    deleted, error = transact(call, f"DEL d:1; {SEARCH}")
    assert (deleted, call("EXISTS d:1")) == (1, 0) and "unavailable" in str(error)
    node.kill("search", 0, signal.SIGCONT)


def test_a_full_node_answers_a_search_after_a_write(make_cluster):
    call = prepared(make_cluster(1, maxmemory=0, node_memory="96mb"))
    call("HSET d:0 u", "x" * 400_000)
    assert call.count() == 4
    with pytest.raises(redis.ResponseError, match="node-memory"):
        for i in range(10_000):
            call(f"SET filler:{i}", "x" * 50_000)
    assert transact(call, f"PERSIST d:0; {SEARCH} LIMIT 0 0") == [0, [4]]


def test_a_search_after_commands_that_the_shards_have_refused(make_cluster):
    call = prepared(make_cluster(1, maxmemory=0, node_memory="96mb"))
    call("SET large", "x" * 1_000_000)
    _, *refused, found, last = transact(call, f"CLIENT TRACKING ON; MGET{' large' * 200}; DEL d:0; {SEARCH} LIMIT 0 0; EXISTS d:0")
    assert found == [4] and all("node-memory" in str(error) for error in (*refused, last))


def test_each_document_goes_to_one_of_many_consumers(make_cluster):
    node = make_cluster(2, 2)
    call, consumers = prepared(node), [node.connect() for _ in range(6)]
    for i in range(20):
        call("HSET d:0 n", i)
        for s in consumers:
            s.sendall(request("PING; MULTI; FT.SEARCH h * INKEYS 1 d:0; DEL d:0; EXEC; ECHO last"))
        assert sorted(map(reply_of_exec, consumers)) == ["*2 *1 :0 :0"] * 5 + [f"*2 *3 :1 d:0 *2 n {i} :1"]


class DelayingRelay(SlowRelay):
    round_trip, loss = 0.04, 0


def test_a_snapshot_has_the_writes_of_other_primaries(make_mesh):
    mesh = three_primaries(make_mesh, relayed=True, relay=DelayingRelay)
    calls = [Client(node) for node in mesh]

    def attempt(n):
        replies = (transact(call, f"HSET d:0 t x; FT.SEARCH h @n:[{n},{n}] NOCONTENT") for call in calls)
        return next((reply[1] for reply in replies if isinstance(reply, list) and isinstance(reply[1], list)), None)

    for n in range(1, 9):
        modes.call(mesh, "HSET", f"d:{n}", "n", n)
        assert await_event("the primary commits", lambda n=n: attempt(n), every=0.1) == [1, f"d:{n}"]


@pytest.mark.parametrize("consistency", ["eventual", "strong"])
def test_in_a_cluster(make_mesh, consistency):
    if consistency == "strong":
        modes.start_together(mesh := make_mesh([2, 1, 1], start=False, consistency="strong"))
        modes.call(mesh, *HASHES.split())
    else:
        mesh = three_primaries(make_mesh)
    modes.call(mesh, "HSET", "d:0", "n", 77)

    def attempt():
        replies = (transact(Client(node), "FT.SEARCH h * INKEYS 1 d:0; HINCRBY d:0 n 1; FT.SEARCH h * INKEYS 1 d:0") for node in mesh)
        return next((reply for reply in replies if isinstance(reply, list)), None)

    (_, _, (_, seen)), written, (_, _, (_, later)) = await_event("the primary commits", attempt, every=0.1)
    assert int(seen) == written - 1 >= 77 and int(later) == written
