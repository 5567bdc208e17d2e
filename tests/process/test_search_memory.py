"""A shortage of memory costs at most the document or the new index that does not fit."""
import contextlib
import json
import re
import select

import pytest
import redis

from harness import await_event, long_or_short, receive_line, resp
from support.health import condition_set
from support.memory import MIB, measure, memory
from support.processes import stopped_pid
from support.replies import answer_of
from support.search import repeating
from support.search_process import COUNT, CREATE, figure, indexed, with_bug

WRITE_RARE_WORDS = """for i = ARGV[1], ARGV[2] do
    local words = {}
    for j = 1, 50 do words[j] = 'w' .. i .. 'x' .. j end
    redis.call('HSET', KEYS[1] .. i .. ARGV[4], 't', table.concat(words, ' '), 'pad', ARGV[3])
end"""


def add_documents(client, count, pad="", suffix=""):
    for first in range(0, count, 200):
        client.eval(WRITE_RARE_WORDS, 1, f"d:{{{first}}}", first, first + 199, pad, suffix)


@pytest.mark.parametrize("limit", [{"maxmemory": 0, "node_memory": "32mb"}, {"maxmemory": "8mb"}], ids=["node-memory", "maxmemory"])
def test_an_oversized_index_refuses_no_write(make_cluster, limit):
    node = make_cluster(**limit)
    node.expect_errors("index 'i' .*does not fit")
    client = node.client()
    add_documents(client, 5000)
    client.execute_command(*CREATE)
    await_event("it has failed", lambda: client.set("k", "v" * 5000) and client.info("search").get("search_indexes_failed"), every=0.05)
    assert client.set("k", 1) and answer_of(client, *COUNT).startswith("OOM the index does not fit")


@pytest.mark.parametrize("text, room", [(" ".join(map(str, range(100000, 160000))), 6 * MIB), ("word" + " " * 3 * MIB, 0)],
                         ids=["to index it", "to copy it"])
def test_a_document_waits_alone_for_memory(make_cluster, text, room):
    node = make_cluster(shards=1, maxmemory=0, search_wait_ms=30000)
    client = indexed(node)
    client.setrange("other", 50 * MIB, "x")
    for key in "kept", "deleted":
        client.hset(key, "t", text)
    client.execute_command("MEMORY", "PURGE")
    await_event("the requests' memory has returned", lambda: memory(node)["requests"] < MIB, every=0.1)
    measure(node, measure(node, 500 * MIB) * 100 // 92)  # a tight node returns what it keeps for reuse
    measure(node, memory(node)["limit"] + 1)
    measure(node, (measure(node, memory(node)["limit"] + 1) + room) * 100 // 95)
    for key in "kept", "deleted":
        client.rename(key, f"d:{key}")
    assert re.match("OOM the key 'd:(kept|deleted)' is not indexed, because it waits for room", answer_of(client, *COUNT))
    await_event("health says so", lambda: condition_set(node) & {"document_deferred", "index_failed"} == {"document_deferred"}, every=0.1)
    client.delete("d:deleted", "d:0")
    measure(node, 500 * MIB)
    await_event("it is indexed", lambda: not condition_set(node), every=0.1)
    assert sorted(client.execute_command("FT.SEARCH", "i", "*", "NOCONTENT")[1:]) == ["d:1", "d:2", "d:kept"]
    assert "does not fit" not in node.log()


@pytest.mark.parametrize("remedy", [("DEL", "d:large"), ("HSET", "d:large", "t", "short"), ("PEXPIRE", "d:large", 1)], ids=lambda r: r[0])
def test_no_search_misses_a_key_that_is_too_large_to_index(make_cluster, remedy):
    node = make_cluster(shards=1, maxmemory=0, node_memory="128mb")
    client = indexed(node)
    client.execute_command("FT.CREATE", "other", "PREFIX", 1, "o:", "SCHEMA", "t", "TEXT")
    client.hset("large", "t", "word" + " " * 9 * MIB)
    client.rename("large", "d:large")
    for search in COUNT, ("FT.AGGREGATE", "i", "*"), ("FT.PROFILE", "i", "SEARCH", "QUERY", "word"):
        assert answer_of(client, *search).startswith("OOM the key 'd:large' is not indexed, because its fields are too large")
    await_event("health says so", lambda: "index_failed" in condition_set(node), every=0.1)
    assert client.execute_command("FT.SEARCH", "other", "*") == [0] and "word" in client.execute_command("FT.EXPLAIN", "i", "word")
    node.ctl("restart", "search")
    assert "'d:large' is not indexed" in answer_of(client, *COUNT)
    with pytest.raises(redis.ResponseError, match="'d:large' is not indexed"):
        client.pipeline().execute_command(*COUNT).delete("d:0").execute()
    client.execute_command(*remedy)
    await_event("health is content", lambda: not condition_set(node), every=0.1)
    assert client.execute_command(*COUNT) == [3 + (remedy[0] == "HSET")]


def test_no_search_between_writes_misses_a_key_that_is_too_large_to_index(make_cluster):
    client = indexed(make_cluster(shards=1, maxmemory=0, node_memory="128mb"))
    client.hset("large", "t", "word" + " " * 9 * MIB)
    with pytest.raises(redis.ResponseError, match="OOM"):
        client.pipeline().rename("large", "d:large").execute_command(*COUNT).delete("d:large").execute()
    assert client.exists("large") and client.execute_command(*COUNT) == [3]


def test_a_drop_deletes_a_key_that_is_too_large_to_index(make_cluster):
    """It fits the schema, so Redis would have indexed and deleted it."""
    node = make_cluster(shards=1, maxmemory=0, node_memory="128mb")
    client = indexed(node)
    client.hset("d:large", "t", " ".join(map(str, range(1000000, 2000000))))
    assert "'d:large' is not indexed" in answer_of(client, *COUNT) and figure(client, "indexing_failures") == 1
    client.execute_command("FT.DROPINDEX", "i", "DD")
    assert client.dbsize() == 0


def test_a_document_that_there_is_no_memory_to_return(make_cluster):
    node = make_cluster(shards=1, maxmemory=0)
    client = indexed(node, 0)
    client.setrange("other", 50 * MIB, "x")
    client.hset("d:large", mapping={"t": "word", "pad": "x" * 8 * MIB})
    assert client.execute_command(*COUNT) == [1]
    client.execute_command("MEMORY", "PURGE")
    await_event("the requests' memory has returned", lambda: memory(node)["requests"] < MIB, every=0.1)
    measure(node, measure(node, 500 * MIB) * 100 // 92)  # a tight node returns what it keeps for reuse
    measure(node, measure(node, memory(node)["limit"] + 1) * 100 // 95)
    assert answer_of(client, "FT.SEARCH", "i", "*").startswith("OOM not enough free memory to return a document; raise 'node-memory'")
    assert client.execute_command("FT.SEARCH", "i", "*", "RETURN", 1, "t") == [1, "d:large", ["t", "word"]]
    measure(node, 500 * MIB)
    await_event("it is returned", lambda: answer_of(client, "FT.SEARCH", "i", "*")[:2] == [1, "d:large"], every=0.1)


@pytest.mark.parametrize("share, lag", [(0.5, None), (0.2, "documents"), (0.2, "removals"), (0.2, "crash")])
def test_a_cache_with_an_index_shrinks_to_a_lower_limit(make_cluster, share, lag):
    """The index may lag with documents that precede the removals, or with more removals than the ring holds. After a crash,
    its rebuild takes keys that are about to be evicted."""
    node = make_cluster(shards=2, maxmemory=0, node_memory="512mb", maxmemory_policy="allkeys-random")
    client = indexed(node, 0)
    empty = measure(node, 511 * MIB)
    add_documents(client, 6000, **{"suffix" if lag == "removals" else "pad": "x" * 1000})
    assert client.execute_command(*COUNT) == [6000]
    limit = int(empty + (measure(node, 510 * MIB) - empty) * share) * 100 // 90
    with stopped_pid(node.pid("search")) if lag in ("documents", "removals") else contextlib.nullcontext():
        if lag == "documents":
            add_documents(client, 200, suffix="new")
        measure(node, limit)
        if lag == "crash":
            node.kill("search", 0)
        await_event("keys are evicted", lambda: client.dbsize() < 4500, every=0.05)
    await_event("the node fits", lambda: client.execute_command(*COUNT) == [client.dbsize()] == [figure(client, "documents")]
                and measure(node, memory(node)["limit"] ^ 1) < limit * 0.97, seconds=30, every=0.2)
    assert client.dbsize() > 6000 * share * 0.95 and "does not fit" not in node.log()


@pytest.mark.skipif(long_or_short(False, True), reason="eviction takes many seconds")
def test_a_small_cache_keeps_the_keys_that_fit_beside_a_new_index(make_cluster):
    node = make_cluster(shards=2, maxmemory=0, node_memory="512mb", maxmemory_policy="allkeys-random")
    client = node.client()
    limit = measure(node, 511 * MIB) + 14 * MIB
    add_documents(client, 5000, "x" * 1000)
    measure(node, limit)
    client.execute_command(*CREATE)
    assert client.execute_command(*COUNT)[0] >= client.dbsize() > 700


def test_deleting_documents_brings_a_node_below_a_lower_limit(make_cluster):
    node = make_cluster(maxmemory=0, node_memory="512mb")
    client = indexed(node, 0)
    add_documents(client, 6000)
    assert client.execute_command(*COUNT) == [6000]
    limit = measure(node, 511 * MIB) * 2 // 3
    measure(node, limit)
    for first in range(1000, 6000, 200):
        client.delete(*(f"d:{{{first}}}{i}" for i in range(first, first + 200)))
    await_event("writes work again", lambda: answer_of(client, "SET", "k", 1) is True, seconds=30, every=0.2)
    assert client.execute_command(*COUNT) == [1000]


@pytest.mark.real_time("cpu")
@pytest.mark.parametrize("count, size, limit", [(1, 3 * MIB, "128mb"), (4000, 8000, "8gb")], ids=["a large document", "a load"])
def test_an_index_that_lags_delays_no_search_of_another(make_cluster, tmp_path, count, size, limit):
    """The first document never gets indexed. The load must be held long before it has filled the queues."""
    node = make_cluster(1, programs=with_bug(tmp_path / "bin", "index_document", "loop"), worker_stall_ms=600000, node_memory=limit,
                        search_wait_ms=20000)
    client = indexed(node, 0)
    client.execute_command("FT.CREATE", "other", "PREFIX", 1, "o:", "SCHEMA", "t", "TEXT")
    assert client.execute_command("FT.SEARCH", "other", "*") == [0]
    with node.connect() as s:
        for written in range(count):
            s.sendall(resp("HSET", f"d:{written}", "t", "x" * size))
            is_held = not select.select([s], [], [], 0.5 if written else 30)[0]
            assert client.execute_command("FT.SEARCH", "other", "*") == [0]
            if is_held:
                break
            receive_line(s)
        assert written < 1000
        client.execute_command("FT.CREATE", "third", "PREFIX", 1, "t:", "SCHEMA", "t", "TEXT")  # needs another cut
        assert client.execute_command("FT.SEARCH", "other", "*") == [0]
    client.execute_command("FT.DROPINDEX", "i")
    node.kill("search", 0)


@pytest.mark.real_time("cpu")
@pytest.mark.skipif(long_or_short(False, True), reason="it keeps two CPUs busy")
def test_searches_finish_while_a_peer_writes_faster_than_indexing(make_mesh):
    writer, reader = make_mesh([1, 1], writers="any", search_wait_ms=30000, worker_stall_ms=600000, peer_backlog_size="1gb")
    writer.client().execute_command("FT.CREATE", "i", "PREFIX", 1, "d:", "SCHEMA", "t", "TEXT", "WITHSUFFIXTRIE")
    client = reader.client()
    assert client.execute_command(*COUNT) == writer.client().execute_command(*COUNT) == [0]
    script = "for i = 1, 200 do redis.call('HSET', KEYS[1] .. i, 't', (ARGV[1]:gsub('#', i))) end"

    def write(call, n):
        call("EVAL", script, 1, f"d:{{{n % 100}}}", " ".join(f"#w{n % 7}x{j}" for j in range(100)))

    with stopped_pid(writer.pid("search")), repeating(writer, write):
        await_event("the load runs", lambda: client.dbsize() >= 10000, every=0.05)
        for _ in range(4):
            assert client.execute_command(*COUNT)[0] >= 10000


def test_a_search_that_lacks_room_can_ask_for_less(make_cluster):
    node = make_cluster(shards=1, maxmemory=0)
    client = indexed(node, 100)
    for i in range(100):
        client.hset(f"d:{i}", "pad", "x" * 100_000)
    client.hset("d:large", mapping={"t": "large", "pad": "x" * 20 * MIB})
    assert client.execute_command(*COUNT) == [101]
    client.execute_command("MEMORY", "PURGE")
    await_event("the requests' memory has returned", lambda: memory(node)["requests"] < MIB, every=0.1)
    measure(node, measure(node, 500 * MIB) * 100 // 92)  # a tight node returns what it keeps for reuse
    measure(node, memory(node)["limit"] + 1)
    measure(node, (measure(node, memory(node)["limit"] + 1) + 6 * MIB) * 100 // 95)
    search = ("FT.SEARCH", "i", "word", "LIMIT", 0)
    assert "ask for fewer results or fields" in answer_of(client, *search, 100)
    assert len(client.execute_command(*search, 1)) == 1 + 2
    assert len(client.execute_command(*search, 100, "RETURN", 1, "t")) == 1 + 2 * 100
    assert "select fields with RETURN" in answer_of(client, "FT.SEARCH", "i", "large")
    assert client.execute_command("FT.SEARCH", "i", "large", "RETURN", 1, "t") == [1, "d:large", ["t", "large"]]


def test_a_row_that_is_too_large_can_load_fewer_fields(make_cluster):
    """Each alias has its own decoded copy of a JSON string."""
    def load(count):
        aliases = [word for i in range(count) for word in ("$.text", "AS", f"c{i}")]
        return answer_of(client, "FT.AGGREGATE", "i", "*", "LOAD", len(aliases), *aliases)

    client = make_cluster(shards=1, maxmemory=0, node_memory="256mb").client()
    client.execute_command("FT.CREATE", "i", "ON", "JSON", "SCHEMA", "$.n", "NUMERIC")
    client.execute_command("JSON.SET", "d", "$", json.dumps({"text": "x" * MIB}))
    assert load(40) == "A row exceeds the memory limit of queries; load fewer fields"
    assert load(1) == [1, ["c0", "x" * MIB]]
