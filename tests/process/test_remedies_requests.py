"""Remedies for refused requests (see test_remedies.py): ask differently, or try again later."""
import contextlib
import os
import subprocess

import pytest
import redis

from harness import BIN, await_event, receive_line, resp
from installation import install, replace
from support.operations import Request, enabling_the_wal, exporting, importing
from support.processes import stopped_pid
from support.remedies import KEYS, attempt
from support.replies import error_of
from support.search import SEARCH, filled, prepared, rows, transact
from support.search_process import COUNT, CREATE, fill


# ---- searches ----


def test_a_search_that_a_transaction_cannot_answer(make_cluster):
    call, numbers = prepared(make_cluster(1, maxmemory=0, node_memory="256mb")), range(30)
    for i in numbers:
        call(f"HSET d:{i} u", os.urandom(1 << 20).hex())
    writes, searches = "; ".join(f"HINCRBY d:{i} n 1" for i in numbers), [f"{SEARCH} INKEYS 1 d:{i}" for i in numbers]
    assert "use NOCONTENT, or search outside MULTI" in str(transact(call, "; ".join([writes, *searches, writes])))
    assert all(call(search)[0] == 1 for search in searches)
    replies = transact(call, "; ".join([writes, *(f"{search} NOCONTENT" for search in searches), writes]))
    assert replies[30:60] == [[1, f"d:{i}"] for i in numbers]


def test_documents_that_a_transaction_cannot_copy(make_cluster):
    """The copies of the keys' names alone take more than the free memory."""
    def execute(*commands):
        pipe = call.redis.pipeline(transaction=False)
        for words in ("MULTI",), *commands, ("EXEC",):
            pipe.execute_command(*words)
        return pipe.execute(raise_on_error=False)[-1]

    call = prepared(make_cluster(1, maxmemory=0, node_memory="160mb"))
    script = "for i = 1, 2500 do redis.call('HSET', 'd:' .. ('x'):rep(8000) .. i, 'n', ARGV[1]) end"
    before, search, after = ("EVAL", script, 0, 7), "FT.SEARCH h @n:[7,7] LIMIT 0 0", ("EVAL", script, 0, 8)
    assert "no room to copy the documents that it changes around a search; search outside MULTI" in str(execute(before, search.split(), after))
    assert (execute(before), call(search), execute(after)) == ([None], [2500], [None])


def test_a_cursor_before_the_drop_of_its_index(make_cluster):
    call = prepared(make_cluster(1))
    read = f"FT.CURSOR READ h {call('FT.AGGREGATE h * LOAD 1 n WITHCURSOR COUNT 1')[1]} COUNT 9"
    assert "read that outside MULTI" in str(transact(call, f"{read}; FT.DROPINDEX h DD"))
    assert len(call(read)[0]) == 1 + 3 and transact(call, "FT.DROPINDEX h DD") == ["OK"]


def test_a_cursor_that_a_transaction_cannot_hold(make_cluster):
    call = filled(make_cluster(1, maxmemory=0, node_memory="96mb"), 2000, "x" * 4000)
    first = call("FT.AGGREGATE h * LOAD * WITHCURSOR COUNT 200")
    assert "too large to be held; read it outside MULTI" in str(transact(call, f"FT.CURSOR READ h {first[1]}; DEL d:300"))
    assert [int(row["n"]) for row in rows(call, first)] == list(range(1, 2001))


@pytest.mark.parametrize("limit, remedy", [("maxmemory", "raise"), ("maxmemory", "remove"), ("node-memory", "remove")])
def test_an_index_that_does_not_fit(make_cluster, limit, remedy):
    """test_search_process.py raises node-memory."""
    node = make_cluster(shards=1, **({"maxmemory": "8mb"} if limit == "maxmemory" else {"maxmemory": 0, "node_memory": "32mb"}))
    node.expect_errors("index 'i' .*does not fit")
    client = node.client()
    fill(client, range(6000), lambda i: {"t": " ".join(f"w{i}x{j}" for j in range(50))})
    client.execute_command(*CREATE)
    assert f"does not fit into '{limit}'; raise it or remove data" in error_of(client, *COUNT)
    if remedy == "raise":
        client.config_set(limit, "256mb")
    else:
        client.delete(*(f"d:{i}" for i in range(600, 6000)))
    await_event("it is built", lambda: attempt(lambda: client.execute_command(*COUNT)) == [client.dbsize()], every=0.1)


def test_parsetime_of_seconds(make_cluster):
    call = prepared(make_cluster(1))
    with pytest.raises(redis.ResponseError, match="use to_number"):
        call("FT.AGGREGATE h @n:[1,1] APPLY parsetime('86400','%s') AS at")
    assert call("FT.AGGREGATE h @n:[1,1] APPLY to_number('86400') AS at")[1] == ["at", "86400"]


# ---- try again ----


@pytest.mark.parametrize("hold, advice", [
    (enabling_the_wal, "requires a complete first checkpoint; try again later"),
    (lambda node: stopped_pid(node.pid("worker")), "the shards do not answer, or their WALs cannot be written: try again later"),
    (exporting, "another export is in progress, try again later")], ids=["wal", "worker", "export"])
def test_a_refused_export(make_node, tmp_path, hold, advice):
    node = make_node(is_member=hold is not enabling_the_wal)
    node.redis.config_set("worker-frozen-ms", 600000)
    with hold(node):
        refusal = node.ctl("export", tmp_path / "dump.rdb", check=False)
    assert advice in refusal.stderr
    node.ctl("export", tmp_path / "dump.rdb")
    assert (tmp_path / "dump.rdb").stat().st_size > 16 << 20


def test_an_import_while_the_node_loads(make_cluster, tmp_path):
    programs, switch, path = install(tmp_path / "programs"), tmp_path / "slow", tmp_path / "dump.aof"
    replace(programs / "bulkhead-worker", f'while [[ -e {switch} && $1 != --* ]]; do sleep 0.05; done\nexec "$REAL" "$@"')
    node = make_cluster(shards=1, appendonly="yes", programs=programs)
    path.write_bytes(resp("SET", "key", "value"))
    assert node.stop() == 0
    switch.touch()
    node.launch()
    await_event("it loads", lambda: attempt(lambda: node.client().info("persistence")["loading"]), every=0.05)
    refusal = node.ctl("import", path, check=False)
    assert refusal.returncode == os.EX_TEMPFAIL and "loading" in refusal.stderr
    switch.unlink()
    await_event("it has loaded", lambda: not node.client().info("persistence")["loading"], every=0.05)
    node.ctl("import", path)
    assert node.client().get("key") == "value" and node.stop() == 0


def test_a_promotion_during_a_full_sync(make_cluster):
    master, node = make_cluster(shards=1), make_cluster(shards=1)
    master.client().mset(KEYS)
    client = node.client()
    client.execute_command("CLIENT", "PAUSE", 600000, "WRITE")  # the full sync stops at its flush
    client.execute_command("REPLICAOF", "127.0.0.1", master.port)
    await_event("it loads", lambda: attempt(client.dbsize) is None, every=0.02)
    with pytest.raises(redis.ResponseError, match="try again when master_link_status is up"):
        client.execute_command("REPLICAOF", "NO", "ONE")
    client.execute_command("CLIENT", "UNPAUSE")
    await_event("the link is up", lambda: client.info("replication")["master_link_status"] == "up", every=0.02)
    assert client.execute_command("REPLICAOF", "NO", "ONE") and client.set("own", 1) and client.dbsize() == len(KEYS) + 1


def test_a_program_that_is_replaced_during_its_trial_run(make_cluster, tmp_path):
    node = make_cluster(shards=1, programs=install(tmp_path / "programs"))
    node.client().mset(KEYS)
    path, pid = node.programs / "bulkhead-worker", node.pid("worker")
    replace(path, f'mv "$REAL" {path}\nexec {path} "$@"')
    assert "has just been replaced; try again" in node.ctl("restart", "worker", "0", check=False).stderr and node.pid("worker") == pid
    node.ctl("restart", "worker", "0")
    assert node.pid("worker") != pid and node.client().dbsize() == len(KEYS)


def test_a_second_hotkeys(make_cluster):
    node = make_cluster(shards=1)
    first = Request(node, "hotkeys --seconds 60")
    with first.socket:
        assert "try again when it ends" in node.ctl("hotkeys", "--seconds", "1", check=False).stderr
    node.ctl("hotkeys", "--seconds", "1")


def test_too_many_changes_of_settings(make_cluster):
    node = make_cluster(shards=1, proxies=1)
    with contextlib.ExitStack() as stack:
        links = [stack.enter_context(node.connect()) for _ in range(260)]
        with stopped_pid(node.process.pid):
            for link in links:
                link.sendall(resp("CONFIG", "SET", "hz", 11))
            assert b"too many configuration changes are in progress, try again" in receive_line(links[-1])
        assert b"+OK\r\n" in [receive_line(link) for link in links[:-1]]
        links[-1].sendall(resp("CONFIG", "SET", "hz", 12))
        assert receive_line(links[-1]) == b"+OK\r\n" and node.client().config_get("hz") == {"hz": "12"}


@pytest.mark.real_time("kernel")
def test_a_restore_that_meets_an_import(make_node, tmp_path):
    """The import begins while the restore fetches its data."""
    node, programs, gate = make_node(), install(tmp_path / "programs"), tmp_path / "gate"
    os.mkfifo(gate)
    replace(programs / "bulkhead-archiver", f'read < {gate}\nexec "$REAL" "$@"')
    words = "cluster", "restore", "--to-time", "1", "--empty"
    with subprocess.Popen([programs / "bulkheadctl", "--dir", node.directory, *words], stderr=subprocess.PIPE, text=True) as restore:
        with gate.open("w") as opened, importing(node):
            opened.close()
            assert "Nothing was changed; run the command again" in restore.stderr.read()
    assert node.redis.dbsize() == 16
    node.ctl(*words)
    assert node.client().dbsize() == 0


# ---- arguments of bulkheadctl ----


def test_a_restore_without_a_directory(make_node, tmp_path):
    node, words = make_node(), ("cluster", "restore", "--to-time", "1", "--empty")
    refusal = subprocess.run([BIN / "bulkheadctl", "--socket", node.directory / "bulkhead.ctl", *words], cwd=tmp_path,
                             capture_output=True, text=True, timeout=60, check=False)
    assert "name the node's data directory with --dir" in refusal.stderr and node.redis.dbsize() == 16
    node.ctl(*words)
    assert node.client().dbsize() == 0


@pytest.mark.parametrize("remedy", ["appendonlydir", "appendonlydir/appendonly.aof.1.incr.aof"])
def test_an_import_of_the_whole_directory_of_redis(make_cluster, tmp_path, remedy):
    node, directory = make_cluster(shards=1), tmp_path / "redis/appendonlydir"
    directory.mkdir(parents=True)
    (directory / "appendonly.aof.manifest").write_text("file appendonly.aof.1.incr.aof seq 1 type i\n")
    (directory / "appendonly.aof.1.incr.aof").write_bytes(resp("SET", "key", "value"))
    assert "specify Redis' appenddirname directory, or a single file" in node.ctl("import", directory.parent, check=False).stderr
    node.ctl("import", directory.parent / remedy)
    assert node.client().get("key") == "value"
