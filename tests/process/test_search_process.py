"""The search process as clients and operators meet it: its life, crashes, limits and reports."""
import contextlib
import json
import random
import re
import select
import shutil
import signal
import socket
import struct
import time
from pathlib import Path

import pytest
import redis

import harness
import modes
import monitoring
from certificates import Authority
from harness import await_event, receive, receive_line, resp
from support.health import condition_set
from support.replies import error_of
from support.search_process import COUNT, CREATE, figure, fill, freeze, indexed, with_bug

# Minutes of work on the documents of slow_node().
SLOW = ("FT.AGGREGATE", "i", "*", "LOAD", 1, "@pad", *["FILTER", "strlen(upper(lower(upper(@pad)))) > 0"] * 250,
        "GROUPBY", 0, "REDUCE", "COUNT", 0)


def rare_words(i):
    """Fields whose index is much larger than they are."""
    return {"t": " ".join(f"w{i}x{j}" for j in range(50))}


def slow_node(make_cluster):
    node = make_cluster(search_timeout=0)
    client = indexed(node)
    fill(client, range(2000), lambda i: {"pad": "é" * 2000})
    return node, client


def await_figure(client, name, value):
    await_event(f"{name} is {value}", lambda: figure(client, name) == value, every=0.02)


def send_search(node, client, data):
    """Returns a connection that waits for the search in `data`."""
    s = node.connect()
    s.sendall(data)
    address = "%s:%d" % s.getsockname()
    await_event("the search has begun", lambda: any(c["addr"] == address and c["cmd"].startswith("ft.") for c in client.client_list()))
    return s


def test_the_process_runs_only_while_there_is_an_index(make_cluster):
    node = make_cluster(appendonly="yes")
    client = node.client()
    assert error_of(client, *COUNT) == "i: no such index"
    assert error_of(client, "FT.INFO", "i") == "Unknown index name"
    assert ("search", 0) not in node.pids() and not (node.directory / "search.cache").exists()
    indexed(node)
    assert error_of(client, "FT.INFO", "other") == "Unknown index name"
    node.stop()
    node.start_again()
    client = node.client()
    await_figure(client, "documents", 3)
    client.execute_command("FT.DROPINDEX", "i")
    await_event("the slot is gone", lambda: "search" not in node.status(), every=0.1)
    assert figure(client, "memory_bytes") == 0 and not condition_set(node)
    indexed(node)


@pytest.mark.real_time("sandbox")
def test_it_is_sandboxed_and_writes_only_its_own_pages(make_cluster):
    node = make_cluster()
    indexed(node)
    proc = Path(f"/proc/{node.pid('search')}")
    shared = [line.split() for line in (proc / "maps").read_text().splitlines() if "memfd:" in line]
    assert {m[5] for m in shared if "w" in m[1]} == {"/memfd:bulkhead-searchpage-0", "/memfd:bulkhead-crash-search-0"}

    def filters(path):
        return [line for line in (path / "status").read_text().splitlines() if line.startswith("Seccomp")]

    assert all(filters(task) == filters(Path(f"/proc/{node.pid('worker')}")) for task in (proc / "task").iterdir())


def test_pipelines_transactions_and_scripts(make_cluster):
    client = indexed(make_cluster(3), 0)
    pipe = client.pipeline(transaction=False)
    for i in range(50):
        pipe.hset(f"d:{i}", "n", i).execute_command(*COUNT)
    assert pipe.execute()[1::2] == [[i + 1] for i in range(50)]
    pipe = client.pipeline()
    pipe.execute_command(*COUNT).delete("d:0", "d:1").execute_command("FT.SEARCH", "i", "(").execute_command(*COUNT)
    first, deleted, error, last = pipe.execute(raise_on_error=False)
    assert (first, deleted, last) == ([50], 2, [48]) and "Syntax error" in str(error)
    assert "not allowed from script" in error_of(client, "EVAL", "return redis.call('FT.SEARCH', 'i', '*')", 0)


def test_key_patterns_hold_through_aliases_and_cursors(make_cluster):
    node = make_cluster()
    admin = indexed(node)
    admin.execute_command("FT.ALIASADD", "alias", "i")
    admin.execute_command("FT.CREATE", "own", "PREFIX", 1, "e:", "SCHEMA", "t", "TAG")
    admin.execute_command("FT.CREATE", "both", "PREFIX", 2, "e:", "d:", "SCHEMA", "t", "TAG")
    cursor = admin.execute_command("FT.AGGREGATE", "i", "*", "LOAD", "*", "WITHCURSOR", "COUNT", 1)[1]
    admin.execute_command("ACL", "SETUSER", "u", "on", ">p", "+@search")
    user = node.client(username="u", password="p")
    for pattern in ("~d:", "~d:1*", "%W~d:*", "~d[:*", "(~d:* +get)"):
        admin.execute_command("ACL", "SETUSER", "u", "resetkeys", "~e:*", pattern)
        for words in (COUNT, ("FT.AGGREGATE", "alias", "*"), ("FT.INFO", "alias"), ("FT.TAGVALS", "both", "t"), ("FT.CURSOR", "READ", "alias", cursor),
                      *map(str.split, ("FT.EXPLAIN i *", "FT.EXPLAINCLI i *", "FT.PROFILE i SEARCH QUERY *", "FT.HYBRID i SEARCH * VSIM @v $p"))):
            assert "required permissions" in error_of(user, *words), pattern
    assert "Cursor not found" in error_of(user, "FT.CURSOR", "READ", "own", cursor)
    assert {"key", "d:"} <= set(map(str, admin.execute_command("ACL", "LOG", 1)[0]))
    admin.execute_command("ACL", "SETUSER", "u", "%R~d*")
    assert user.execute_command(*COUNT) == [3]
    admin.execute_command("ACL", "SETUSER", "u", "-@search")
    assert "ft.search" in error_of(user, *COUNT)


@pytest.mark.parametrize("event", ["kill", "restart proxy 0", "reshard 3", "upgrade"])
def test_a_search_in_flight_survives(make_cluster, event):
    node = make_cluster()
    client = indexed(node)
    node.expect_errors("search 0 .*SIGKILL")
    freeze(node)
    s = send_search(node, client, resp(*COUNT) + resp("DEL", "d:0") + resp(*COUNT))
    if event != "kill":
        node.ctl(*event.split())
    if event in ("kill", "restart proxy 0"):
        node.kill("search", 0)
    assert receive(s, lambda data: data.count(b"\n") >= 5) == b"*1\r\n:3\r\n:1\r\n*1\r\n:2\r\n"
    assert node.stop() == 0


def test_a_restart_fails_the_searches_that_it_cannot_repeat(make_cluster, tmp_path):
    ca, port = Authority(tmp_path / "ca"), harness.free_port()
    node = make_cluster(tls_port=port, tls_auth_clients="no", shutdown_deadline_ms=60000, **ca.settings())
    client, plain = indexed(node), node.connect()
    with ca.context().wrap_socket(socket.create_connection(("127.0.0.1", port), 60), server_hostname="127.0.0.1") as tls:
        tls.sendall(resp(*COUNT, "INKEYS", 2, "d:1", "x" * 100000) * 3)
        assert receive(tls, lambda data: data.count(b"\n") >= 6) == b"*1\r\n:1\r\n" * 3
        freeze(node)
        tls.sendall(resp("FT.INFO", "i"))
        setting = resp("FT.CONFIG", "SET", "MINPREFIX", 2)  # the searches then follow the commit
        plain.sendall(resp("MULTI") + setting + resp("DEL", "d:0") + resp(*COUNT) + resp(*COUNT) + resp("EXEC") + resp(*COUNT))
        await_event("both wait", lambda: client.dbsize() == 2 and any(c["cmd"] == "ft.info" for c in client.client_list()))
        node.ctl("restart", "proxy", "0")
        error = receive_line(tls)
    assert error.startswith(b"-TRYAGAIN a restart")
    node.kill("search", 0, signal.SIGCONT)
    assert receive(plain, lambda data: data.count(b"\n") >= 12).splitlines()[5:] == [b"*4", b"+OK", b":1", error.strip(), error.strip(), b"*1", b":2"]


def test_connections_move_between_searches(make_cluster):
    client = indexed(make_cluster(2, 2, proxy_balance="rotate"))

    def has_moved():
        pipe = client.pipeline(transaction=False)
        pipe.delete("d:0").execute_command(*COUNT).hset("d:0", "n", 0).execute_command(*COUNT).info("bulkhead")
        *replies, info = pipe.execute()
        assert replies == [1, [2], 1, [3]]
        return info["connections_moved"] >= 3

    await_event("the connection has moved", has_moved, every=0.01)


def test_operators_restart_it(make_cluster):
    node = make_cluster(1, 2)
    client = indexed(node)
    for words in (["search"], ["--rolling"]):
        assert "search 0: ready" in node.ctl("restart", *words)
        assert client.execute_command(*COUNT) == [3]
    assert node.slot("search", 0)["deaths"] == 0


def test_searches_fail_while_it_is_stopped(make_cluster):
    node = make_cluster()
    client = indexed(node)
    freeze(node)
    client.config_set("shard-timeout-ms", 5000)
    assert error_of(client, *COUNT).startswith("TRYAGAIN the search process is unavailable")
    assert "process_down" in condition_set(node)
    client.config_set("shard-timeout-ms", 60000)
    node.expect_errors("search 0 .*(frozen|SIGKILL)")
    client.config_set("worker-frozen-ms", 1000)
    assert client.execute_command(*COUNT) == [3]


@pytest.mark.real_time("cpu")
def test_a_slow_search_delays_nobody_and_ends_with_its_client(make_cluster):
    node, client = slow_node(make_cluster)
    s = send_search(node, client, resp(*SLOW))
    await_figure(client, "requests_active", 1)
    assert client.set("k", 1) and client.hset("d:new", "n", 1)
    assert client.execute_command(*COUNT) == [2001]
    assert not select.select([s], [], [], 0)[0]
    s.shutdown(1)
    assert b"cancelled" in receive_line(s)
    await_figure(client, "requests_active", 0)


def test_a_timeout_is_an_error(make_cluster):
    _, client = slow_node(make_cluster)
    assert "Timeout" in error_of(client, *SLOW, "TIMEOUT", 5)
    client.execute_command("FT.CONFIG", "SET", "timeout", 5)
    assert client.config_get("search-timeout") == {"search-timeout": "5"}
    assert client.execute_command("FT.CONFIG", "GET", "TIMEOUT") == [["TIMEOUT", "5"]]
    assert client.execute_command("FT.CONFIG", "HELP", "TIMEOUT") == [
        ["TIMEOUT", "Description", "The setting search-timeout; see bulkhead.conf(5)", "Value", "5"]]
    assert "Timeout" in error_of(client, *SLOW)
    assert figure(client, "timeouts_total") == 2
    assert "fail" in error_of(client, "FT.CONFIG", "SET", "ON_TIMEOUT", "RETURN")
    assert error_of(client, "FT.CONFIG", "SET", "requirepass", "x") == "Invalid option"


def test_large_requests_and_replies(make_cluster):
    node, client = slow_node(make_cluster)
    everything = ("FT.SEARCH", "i", "*", "RETURN", 1, "pad", "LIMIT", 0, 2000)
    send_search(node, client, resp(*everything) * 3)  # never read
    assert client.execute_command(*everything)[2::2] == [["pad", "é" * 2000]] * 2000
    assert client.execute_command(*COUNT, "INKEYS", 2, "d:1", "x" * (8 << 20)) == [1]
    assert "16 MiB" in error_of(client, *COUNT, "INKEYS", 1, "x" * (16 << 20))


@pytest.mark.parametrize("instruction", harness.long_or_short(["trap", "loop"], ["trap"]))
def test_a_query_that_crashes_it_is_quarantined(make_cluster, tmp_path, instruction):
    stall = {"worker_stall_ms": 5000} if instruction == "loop" else {}
    node = make_cluster(programs=with_bug(tmp_path / "bin", "match_query", instruction), core_dump="no", **stall)
    node.expect_errors("search 0", "stalled")
    client = node.client()
    client.execute_command(*CREATE)
    for _ in range(2):
        assert error_of(client, *COUNT).startswith("QUARANTINED")
    assert "ft.search" in node.ctl("quarantine", "list") and "key 'i'" in node.ctl("crash", "show", "1")
    assert client.set("k", 1) and error_of(client, "FT.SEARCH", "j", *COUNT[2:]) == "j: no such index"
    assert node.slot("search", 0)["deaths"] == 2


def test_a_document_that_crashes_it_fails_the_searches(make_cluster, tmp_path):
    node = make_cluster(programs=with_bug(tmp_path / "bin", "index_document", "trap"), core_dump="no")
    node.expect_errors("search 0")
    client = indexed(node, 0)
    fill(client, [7])
    assert error_of(client, *COUNT).startswith("QUARANTINED the key 'd:7' is not indexed")
    assert "key 'd:7'" in node.ctl("crash", "show", "2")
    assert "document_quarantined" in condition_set(node) and figure(client, "indexing_failures") == 1
    client.delete("d:7")
    with pytest.raises(redis.ResponseError, match="QUARANTINED the key 'd:7'"):
        client.pipeline().hset("d:7", mapping={"t": "word", "n": 7}).execute_command(*COUNT).delete("d:7").execute()
    assert client.execute_command(*COUNT) == [0]


def test_reports(make_cluster):
    node = make_cluster(admin_port=harness.free_port(), slowlog_log_slower_than=0)
    watcher = node.connect()
    watcher.sendall(resp("MONITOR"))
    receive_line(watcher)
    client = indexed(node)
    error_of(client, "FT.SEARCH", "i", "(")
    assert b'"FT.SEARCH" "i" "*"' in receive(watcher, lambda data: b'"("' in data)
    assert ["FT.SEARCH", "i", "("] in [entry[3] for entry in client.execute_command("SLOWLOG", "GET")]
    stats = client.info("commandstats")["cmdstat_ft.search"]
    assert (stats["calls"], stats["failed_calls"]) == (2, 1)
    assert node.slot("search", 0)["note"].startswith("3 documents in 1 index")
    metrics = monitoring.parse(node.ctl("metrics"))
    assert (metrics["search_indexed_percent"], metrics['process_up{role="search",slot="0"}']) == (100, 1)

    def is_on_page():
        status, text, _ = monitoring.request(node, "/page.json")
        return status == 200 and json.loads(text)["search"]["documents"] == 3

    await_event("the status page shows it", is_on_page, every=0.1)


def test_graphs_come_back_from_the_cache(make_cluster):
    node = make_cluster()
    client, rng = node.client(), random.Random(1)
    fill(client, range(1000), lambda i: {"v": rng.randbytes(8)})
    client.execute_command("FT.CREATE", "i", "SCHEMA", "v", "VECTOR", "HNSW", 6, "TYPE", "UINT8", "DIM", 8, "DISTANCE_METRIC", "L2")
    cache = node.directory / "search.cache"

    def is_saved():
        data = cache.read_bytes() if cache.exists() else b""
        return len(data) == 48 + int.from_bytes(data[40:48], "little")

    await_event("the graph is saved", is_saved, every=0.05)
    node.kill("search", 0)
    await_event("the graph is loaded", lambda: "from the graph cache" in node.log(), every=0.05)
    cache.write_bytes(cache.read_bytes()[:48] + rng.randbytes(200000))
    node.ctl("restart", "search", "--now")
    assert client.execute_command(*COUNT) == [1000]


def test_indexes_count_against_maxmemory(make_cluster):
    client = indexed(make_cluster(), 0)
    fill(client, range(2000), rare_words)
    assert client.execute_command(*COUNT) == [2000]
    indexes, used = figure(client, "index_bytes"), client.info("memory")["used_memory_dataset"]
    assert used / 2 < indexes < used
    client.config_set("maxmemory", used // 2)
    assert error_of(client, "SET", "k", 1).startswith("OOM")
    client.config_set("maxmemory-policy", "allkeys-lru")
    await_event("keys are evicted", lambda: client.info("memory")["used_memory_dataset"] <= used * 0.51, every=0.05)
    assert client.dbsize() > 400


def test_an_index_that_does_not_fit_fails_until_it_does(make_cluster):
    node = make_cluster(maxmemory=0)
    node.expect_errors("index 'big' .*does not fit")
    client = indexed(node)
    client.eval("for i = 1, 6000 do local t = {} for j = 1, 50 do t[j] = 'w' .. i .. 'x' .. j end "
                "redis.call('HSET', '{e}' .. i, 't', table.concat(t, ' ')) end", 1, "{e}")
    client.config_set("node-memory", 32 << 20)
    await_event("the limit applies", lambda: node.status()["memory"]["limit"] == 32 << 20)
    client.execute_command("FT.CREATE", "big", "PREFIX", 1, "{e}", "SCHEMA", "t", "TEXT")
    big = ("FT.SEARCH", "big", *COUNT[2:])
    assert error_of(client, *big).startswith("OOM the index does not fit")
    await_event("only the index suffers", lambda: condition_set(node) == {"index_failed"} and node.status()["memory"]["state"] == "easy", every=0.05)
    assert client.execute_command(*COUNT) == [3]
    info = client.execute_command("FT.INFO", "big")
    assert int(info[info.index("indexing") + 1]) == 0 and info[info.index("Index Errors") + 1][-1] == "OOM failure"
    client.config_set("node-memory", 1 << 30)
    await_figure(client, "indexes_failed", 0)
    assert client.execute_command(*big) == [6000]


@pytest.mark.real_time("network")
@pytest.mark.parametrize("options", harness.long_or_short([[], ["WITHSUFFIXTRIE"]], [["WITHSUFFIXTRIE"]]))
def test_a_pipeline_that_fills_the_node_leaves_room_for_its_index(make_cluster, options):
    client = make_cluster(maxmemory=0, node_memory="48mb").client()
    client.execute_command("FT.CREATE", "i", "SCHEMA", "t", "TEXT", "NOSTEM", *options)
    replies = fill(client, range(10000), rare_words)
    assert any(str(reply).startswith("OOM") for reply in replies)
    assert client.execute_command(*COUNT) == [replies.count(1)]


def fill_node(client):
    """Adds strings until one is refused, and returns their size."""
    before = client.dbsize()
    with pytest.raises(redis.ResponseError, match="memory"):
        for i in range(before, before + 2000):
            client.set(f"string:{i}", "x" * 100000)
    return (client.dbsize() - before) * 100000


@pytest.mark.real_time("cpu")
@pytest.mark.parametrize("limits", [{"maxmemory": 0, "node_memory": "64mb"}, {"maxmemory": "40mb"}], ids=["node-memory", "maxmemory"])
def test_an_index_keeps_its_memory_until_it_is_rebuilt(make_cluster, tmp_path, limits):
    program = with_bug(tmp_path / "bin", "index_document", "loop") / "bulkhead-search"
    stuck = program.rename(tmp_path / "stuck")
    shutil.copy(harness.BIN / program.name, program)
    node = make_cluster(appendonly="yes", programs=program.parent, **limits)
    client = node.client()
    fill(client, range(5000), rare_words)
    client.execute_command(*CREATE)
    await_figure(client, "documents", 5000)
    size = figure(client, "index_bytes")
    cache = node.directory / "search.cache"
    await_event("the size is saved", lambda: int.from_bytes(cache.read_bytes()[:8], "little") > 0.9 * size, every=0.05)
    fill_node(client)
    stuck.rename(program)
    node.expect_errors("search 0.*SIGKILL")
    node.ctl("restart", "search", "--now")
    assert fill_node(client) < size / 2
    node.stop()
    node.start_again()
    assert fill_node(node.client()) < size / 2


@pytest.mark.real_time("cpu")
def test_a_node_that_is_indexing_is_no_successor_and_delays_a_restart(make_mesh, tmp_path):
    mesh = make_mesh([1, 1, 1], start=False, writers="primary", worker_stall_ms=600000)
    for node, priority in zip(mesh, (1, 2, 3)):
        node.settings["replica_priority"] = priority
    mesh[1].programs = with_bug(tmp_path / "bin", "index_document", "loop")
    modes.start_together(mesh)
    modes.call(mesh, "HSET", "d:1", "n", 1)
    modes.await_copies(mesh, 1)
    primary = next(node for node in mesh if node.redis.info("replication")["role"] == "master")
    if primary is not mesh[0]:
        primary.ctl("cluster", "failover", "--to", "1")
    modes.call(mesh, *CREATE)
    await_figure(mesh[2].client(), "documents", 1)
    refusal = mesh[0].ctl("cluster", "restart", "--timeout", "2", check=False)
    assert refusal.returncode != 0 and "an index is being built" in refusal.stderr
    mesh[0].ctl("cluster", "failover")
    await_event("there is a primary", lambda: any(node.redis.info("replication")["role"] == "master" for node in mesh[1:]), every=0.05)
    assert mesh[2].redis.info("replication")["role"] == "master"


def test_a_cache_file_of_other_data_evicts_no_key(make_cluster):
    node = make_cluster(appendonly="yes", maxmemory="20mb", maxmemory_policy="allkeys-lru")
    client = indexed(node, 0)
    for i in range(100):
        client.set(f"string:{i}", "x" * 100000)
    node.stop()
    size, data = 18 << 20, 1 << 20
    (node.directory / "search.cache").write_bytes(struct.pack("<3Qq", size, data, 0, ~(size + data)))
    node.start_again()
    client = node.client()
    assert all(client.set("probe", i) for i in range(100))
    assert client.execute_command(*COUNT) == [0] and client.dbsize() == 101


def test_large_documents_on_a_full_node(make_cluster):
    node = make_cluster(maxmemory=0, node_memory="128mb")
    client, text = indexed(node, 0), "word" + " " * (6 << 20)
    client.set("random", harness.seeded().randbytes(5 << 20))
    payload, other_db = node.client(decode_responses=False).dump("random"), node.client(db=1)
    for i in range(600):
        other_db.set(f"other:{i}", "x" * 100000)
    await_event("the strings are measured", lambda: node.status()["memory"]["used"] > 70 << 20, every=0.05)
    assert error_of(client, "HSET", "d:large", "t", text).startswith("OOM")
    assert client.restore("d:string", 0, payload) and other_db.hset("d:large", "t", text), "no index copies these"
    other_db.flushdb()
    await_event("there is room", lambda: node.status()["memory"]["used"] < 45 << 20, every=0.05)
    client.hset("d:large", "t", text)
    assert client.execute_command(*COUNT) == [1]
    fill_node(client)
    assert client.expire("d:large", 1000) and client.execute_command(*COUNT) == [1]
    assert client.persist("d:large") and client.execute_command(*COUNT) == [1]
    client.pexpire("d:large", 100)
    await_event("it has expired", lambda: client.execute_command(*COUNT) == [0], every=0.05)
    assert "does not fit" not in node.log()


@pytest.mark.parametrize("policy", ["noeviction", "volatile-random"])
def test_a_small_write_to_a_large_document_on_a_full_node(make_cluster, policy):
    node = make_cluster(maxmemory=0, node_memory="96mb", maxmemory_policy=policy)
    client = indexed(node, 0)
    client.hset("d:large", mapping={"t": "lorem ipsum " * 200000, "n": 1})
    assert client.execute_command(*COUNT) == [1]
    with contextlib.suppress(redis.ResponseError):
        for i in range(1200):
            client.set(f"string:{i}", "x" * 100000, ex=1000)
    assert client.dbsize() < 1000 and figure(client, "headroom_bytes") > 16 << 20
    assert client.hdel("d:large", "n") == 1 and client.execute_command(*COUNT) == [1]
    node.ctl("restart", "search")
    assert client.execute_command(*COUNT) == [1]
    assert "does not fit" not in node.log()


def test_a_document_that_could_never_be_indexed_is_counted(make_cluster):
    client = make_cluster(maxmemory=0, node_memory="96mb").client()
    client.hset("d:large", "t", "lorem ipsum " * 400000)
    client.hset("d:small", "t", "lorem")
    client.execute_command("FT.CREATE", "i", "SCHEMA", "t", "TEXT", "WITHSUFFIXTRIE")
    assert "'d:large' is not indexed" in error_of(client, *COUNT)
    await_figure(client, "indexing_failures", 1)
    assert figure(client, "headroom_bytes") == 0


@pytest.mark.real_time("memory")
@pytest.mark.parametrize("kind", ["TEXT", "TAG"])
def test_a_document_of_unique_words_stays_within_node_memory(make_cluster, kind):
    node = make_cluster(maxmemory=0, node_memory="96mb")
    client = node.client()
    client.hset("d:unique", "t", ",".join(map(str, range(100000, 800000))))
    client.execute_command("FT.CREATE", "i", "SCHEMA", "t", kind)
    assert "'d:unique' is not indexed" in error_of(client, *COUNT)
    status = Path(f"/proc/{node.pid('search', 0)}/status").read_text("ascii")
    assert int(status.split("VmHWM:")[1].split()[0]) < 48 << 10
    await_figure(client, "indexing_failures", 1)
    client.hset("d:unique", "t", ",".join(map(str, range(100000, 200000))))
    assert client.execute_command(*COUNT) == [1]


@pytest.mark.real_time("cpu")
def test_few_documents_wait_for_a_slow_index(make_cluster, tmp_path):
    """The names of 4,000 keys fit into the largest window."""
    node = make_cluster(1, programs=with_bug(tmp_path / "bin", "index_document", "loop"), worker_stall_ms=600000, node_memory="8gb")
    indexed(node, 0)
    with node.connect() as s:
        def is_answered(i):
            s.sendall(resp("HSET", f"d:{i}", "t", "x" * 8000))
            return receive_line(s, seconds=1) != b""
        assert not all(map(is_answered, range(4000)))
    node.client().execute_command("FT.DROPINDEX", "i")
    node.kill("search", 0)


def test_only_a_lack_of_memory_repeats_a_query(make_cluster):
    client = indexed(make_cluster())

    def uses():
        info = client.execute_command("FT.INFO", "i")
        return int(info[info.index("number_of_uses") + 1])

    before = uses()
    error_of(client, "FT.AGGREGATE", "i", "*", "LOAD", 1, "@t", "APPLY", "@t + 1", "AS", "x")
    assert uses() == before + 2


@pytest.mark.skipif(harness.long_or_short(False, True), reason="eviction takes many seconds")
def test_a_full_cache_evicts_keys_for_a_new_index(make_cluster):
    client = make_cluster(maxmemory=0, node_memory="64mb", maxmemory_policy="allkeys-random", search_wait_ms=300000).client(socket_timeout=300)
    while not client.info("stats")["evicted_keys"]:
        fill(client, range(client.dbsize(), client.dbsize() + 500), lambda i: {**rare_words(i), "pad": "x" * 2000})
    client.execute_command(*CREATE)
    assert client.execute_command(*COUNT)[0] >= client.dbsize() > 1000


@pytest.mark.parametrize("maxmemory", ["0", "1gb"])
def test_no_key_is_evicted_for_indexes_that_have_yet_to_shrink(make_cluster, maxmemory):
    node = make_cluster(maxmemory=maxmemory, node_memory="512mb", maxmemory_policy="allkeys-lru", appendonly="no", search_wait_ms=300000)
    client = node.client(socket_timeout=300)
    fill(client, range(4000), lambda i: {**rare_words(i), "pad": "x" * 2000})
    client.execute_command(*CREATE)
    assert client.execute_command(*COUNT) == [4000]
    await_figure(client, "documents", 4000)
    time.sleep(0.5)  # for the next measurement
    freeze(node)
    memory = client.info("memory")
    client.config_set("node-memory", int((memory["node_memory_used"] - memory["used_memory"] * 0.7) / 0.9))
    await_event("keys are evicted", lambda: client.dbsize() < 3500, every=0.02)
    time.sleep(1)  # for evictions that must not come
    kept = client.dbsize()
    node.kill("search", 0, signal.SIGCONT)
    assert kept > 600


@pytest.mark.parametrize("settings", [{"consistency": "strong"}, {"cluster_enabled": "yes", "writers": "primary"}], ids=["strong", "slots"])
def test_every_member_answers_as_it_does_reads(make_mesh, settings):
    nodes = make_mesh((1, 1, 2), start=False, **settings)
    modes.start_together(nodes)

    def has_created(node):
        with contextlib.suppress(redis.RedisError):
            return node.redis.execute_command("FT._LIST") or node.redis.execute_command(*CREATE)

    await_event("a node takes the index", lambda: any(map(has_created, nodes)), every=0.05)
    for i in range(9):
        modes.call(nodes, "HSET", f"d:{i}", "n", i)
    for node in nodes:
        client = node.client()
        await_figure(client, "documents", 9)
        if "consistency" in settings and client.info("replication")["role"] != "master":
            with pytest.raises(redis.RedisError):
                client.execute_command(*COUNT)
        client.execute_command("READONLY")
        assert client.execute_command(*COUNT) == [9]


def test_a_strong_replica_redirects_the_searches_of_cluster_clients(make_mesh):
    nodes = make_mesh((1, 1, 1), consistency="strong", cluster_enabled="yes")
    modes.call(nodes, "HSET", "d:1", "n", 1)

    def is_redirected(command):
        """Roles are read each time, because a busy machine can cause an election."""
        primary, replica, _ = sorted(nodes, key=lambda node: node.redis.info("replication")["role"])
        with replica.connect() as s:
            s.sendall(resp(*command))
            return receive_line(s) == b"-ASK 0 127.0.0.1:%d\r\n" % primary.port

    for command in CREATE, COUNT, ("FT.AGGREGATE", "i", "*"), ("FT.INFO", "i"), ("FT.DROPINDEX", "i"):
        await_event(f"{command[0]} gets ASK", lambda words=command: is_redirected(words), every=0.05)
    with redis.RedisCluster("127.0.0.1", nodes[0].port, decode_responses=True, socket_timeout=60) as cluster:
        cluster.execute_command(*CREATE)
        for node in cluster.get_nodes():  # after a failover, the client's default node is a replica
            cluster.set_default_node(node)
            await_event("it finds the key", lambda: cluster.execute_command(*COUNT) == [1], every=0.05)


def test_a_cursor_is_read_through_any_node(make_mesh):
    nodes = make_mesh((1, 1), writers="primary", cluster_enabled="yes")
    modes.await_settled(nodes)
    modes.call(nodes, *CREATE)
    for i in range(4):
        modes.call(nodes, "HSET", f"d:{i}", "n", i)
    await_figure(nodes[0].client(), "documents", 4)
    cursor = nodes[0].client().execute_command("FT.AGGREGATE", "i", "*", "LOAD", 1, "n", "WITHCURSOR", "COUNT", 1)[1]
    assert cursor < 1 << 53
    with redis.RedisCluster("127.0.0.1", nodes[0].port, decode_responses=True, socket_timeout=60) as cluster:
        pages = [cluster.execute_command("FT.CURSOR", "READ", "i", cursor, target_nodes=node) for node in cluster.get_nodes()]
    assert [page[1] for page in pages] == [cursor] * 2 and pages[0] != pages[1]


def test_an_index_returns_at_the_limit_where_it_has_fit(make_cluster):
    """A new index is tried again only below 90 % of the limit."""
    node = make_cluster(maxmemory=0, node_memory="1gb")
    node.expect_errors("index 'i' .*does not fit")
    client = node.client()
    client.execute_command("FT.CREATE", "i", "SCHEMA", "v", "VECTOR", "FLAT", 6, "TYPE", "FLOAT32", "DIM", 1024, "DISTANCE_METRIC", "L2")
    for i in range(0, 6000, 50):
        fill(client, range(i, i + 50), lambda n: {"v": struct.pack("<f", n) * 1024})
    client.setrange("other", 100 << 20, "x")
    assert client.execute_command(*COUNT) == [6000]
    await_figure(client, "documents", 6000)
    index_bytes, limit = 28 << 20, 158 << 20  # the node takes about 140 MiB without the index
    client.config_set("node-memory", limit)
    await_event("the limit applies", lambda: node.status()["memory"]["limit"] == limit)
    node.ctl("restart", "search")
    await_figure(client, "indexes_failed", 1)
    await_event("it is freed", lambda: node.status()["memory"]["used"] < 0.97 * limit, every=0.05)
    client.config_set("node-memory", int((node.status()["memory"]["used"] + index_bytes) / 0.915))
    await_figure(client, "indexes_failed", 0)
    assert client.execute_command(*COUNT) == [6000]


def test_reports_name_each_index_and_its_failures(make_cluster):
    node = make_cluster(shards=1, admin_port=harness.free_port())
    client, name = node.client(), '<b>"x\x1b'
    for other in range(33):
        client.execute_command("FT.CREATE", "o" * 64 + str(other), "PREFIX", 1, "none:", "SCHEMA", "t", "TAG")
    client.execute_command("FT.CREATE", name, "SCHEMA", "n", "NUMERIC")
    for key, value in enumerate([1, 2, "x", "y", "z"]):
        client.hset(key, "n", value)

    def first_on_page():
        code, text, _ = monitoring.request(node, "/page.json")
        return code == 200 and [[index[field] for field in ("state", "documents", "failures")]
                                for index in json.loads(text)["search"]["index_list"][:1]]
    await_event("the page has it first", lambda: first_on_page() == [["ok", 2, 3]], every=0.1)
    listed = [index["name"] for index in node.status()["search"]["index_list"]]
    assert len(set(listed)) == 32 and listed[0].startswith("<b>") and "and 2 more" in node.ctl("status")
    for text in node.ctl("status"), node.ctl("top", "--interval", "0.1"):
        assert re.search(r"^<b>\S+ +ok .* 2 +3$", text, re.M) and "\x1b" not in text
