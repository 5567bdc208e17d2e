"""A shortage of memory costs at most the document or the new index that does not fit."""
import pytest

from harness import await_event, long_or_short
from test_export_memory import measure
from test_node_memory import MIB, answer_of, memory
from test_reservations import stopped
from test_search_changes import repeating
from test_search_process import COUNT, CREATE, conditions, figure, indexed

WRITE_RARE_WORDS = """for i = ARGV[1], ARGV[2] do
    local words = {}
    for j = 1, 50 do words[j] = 'w' .. i .. 'x' .. j end
    redis.call('HSET', KEYS[1] .. i, 't', table.concat(words, ' '), 'pad', ARGV[3])
end"""


def add_documents(client, count, pad=""):
    for first in range(0, count, 200):
        client.eval(WRITE_RARE_WORDS, 1, f"d:{{{first}}}", first, first + 199, pad)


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
    assert client.execute_command(*COUNT) == [3]
    await_event("health says so", lambda: "document_deferred" in conditions(node), every=0.1)
    client.delete("d:deleted", "d:0")
    measure(node, 500 * MIB)
    await_event("it is indexed", lambda: not conditions(node), every=0.1)
    assert sorted(client.execute_command("FT.SEARCH", "i", "*", "NOCONTENT")[1:]) == ["d:1", "d:2", "d:kept"]
    assert "does not fit" not in node.log()


def test_a_cache_with_an_index_shrinks_to_a_lower_limit(make_cluster):
    node = make_cluster(maxmemory=0, node_memory="512mb", maxmemory_policy="allkeys-random")
    client = indexed(node, 0)
    empty = measure(node, 511 * MIB)
    add_documents(client, 6000, "x" * 1000)
    assert client.execute_command(*COUNT) == [6000]
    limit = (empty + measure(node, 510 * MIB)) // 2 * 100 // 90
    measure(node, limit)
    await_event("the node fits", lambda: client.execute_command(*COUNT) == [client.dbsize()] == [figure(client, "documents")]
                and measure(node, memory(node)["limit"] ^ 1) < limit * 0.94, seconds=30, every=0.2)
    assert client.dbsize() > 3000 * 0.85


@pytest.mark.skipif(long_or_short(False, True), reason="it keeps two CPUs busy")
def test_searches_finish_while_a_peer_writes_faster_than_indexing(make_mesh):
    writer, reader = make_mesh([1, 1], writers="any", search_wait_ms=30000, worker_stall_ms=600000, peer_backlog_size="1gb")
    writer.client().execute_command("FT.CREATE", "i", "PREFIX", 1, "d:", "SCHEMA", "t", "TEXT", "WITHSUFFIXTRIE")
    client = reader.client()
    assert client.execute_command(*COUNT) == writer.client().execute_command(*COUNT) == [0]
    script = "for i = 1, 200 do redis.call('HSET', KEYS[1] .. i, 't', (ARGV[1]:gsub('#', i))) end"

    def write(call, n):
        call("EVAL", script, 1, f"d:{{{n % 100}}}", " ".join(f"#w{n % 7}x{j}" for j in range(100)))

    with stopped(writer.pid("search")), repeating(writer, write):
        await_event("the load runs", lambda: client.dbsize() >= 10000, every=0.05)
        for _ in range(4):
            assert client.execute_command(*COUNT)[0] >= 10000
