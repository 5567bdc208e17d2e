"""FT.DROPINDEX DD with several primaries (ADR 133)."""
import itertools

import modes
import pytest
import redis
from harness import await_event
from test_search_changes import HASHES, Client, await_index, three_primaries

DROP = "FT.DROPINDEX h DD"


def keys_of(nodes):
    return {key for node in nodes for key in Client(node)("KEYS *")}


def redirections(nodes):
    """Runs the drop as a cluster client does, and yields each node that it is sent on to."""
    def attempt():
        reply = str(Client(node).many(lines)[-1])
        return reply if reply == "OK" else next((n for n in nodes if reply.endswith(f" 127.0.0.1:{n.port}")), None)

    node, lines = nodes[0], [DROP]
    while (node := await_event("the drop ends or names a live node", attempt, every=0.1)) != "OK":
        lines = ["ASKING", DROP]
        yield node


def await_everywhere(nodes, exists):
    for node in nodes:
        await_index(node, "h", exists=exists)


@pytest.mark.parametrize("consistency, line", [("eventual", DROP), ("causal", "FT.DROP h")])
def test_a_cluster_client_deletes_the_keys_of_all_primaries(make_mesh, consistency, line):
    mesh = three_primaries(make_mesh, consistency=consistency)
    modes.call(mesh, "HSET", "d:bad", "n", "x")
    modes.call(mesh, "HSET", "other", "n", 1)
    for tag in range(20):  # enough for several steps
        modes.call(mesh, "EVAL", "for i = 1, 300 do redis.call('HSET', KEYS[1] .. i, 'n', i) end", 1, f"d:{{{tag}}}")
    cluster = redis.RedisCluster("127.0.0.1", mesh[0].port, decode_responses=True, socket_timeout=60)
    for i in range(12):
        modes.call(mesh, "HSET", f"d:{i}", "n", 1)  # a node may not have received it when the drop arrives
        assert cluster.execute_command(*line.split(), target_nodes=cluster.get_node("127.0.0.1", mesh[i % 3].port)) == "OK"
        await_event("only other keys are left", lambda: keys_of(mesh) == {"d:bad", "other"})
        await_everywhere(mesh, exists=False)
        modes.call(mesh, *HASHES.split())
        await_everywhere(mesh, exists=True)


def test_the_drop_ends_although_all_primaries_get_new_keys(make_mesh):
    mesh = three_primaries(make_mesh)
    for count, _ in enumerate(redirections(mesh), 1):
        assert count <= 16, "redis-py and ioredis give up"
        for i in range(40):
            modes.call(mesh, "HSET", f"d:new{count}:{i}", "n", 1)
    await_event("only new keys are left", lambda: all(key.startswith("d:new") for key in keys_of(mesh)))
    await_everywhere(mesh, exists=False)


@pytest.mark.parametrize("hops", [1, 2])
def test_a_repeated_drop_deletes_what_was_written_in_between(make_mesh, hops):
    mesh = three_primaries(make_mesh)
    assert len(list(itertools.islice(redirections(mesh), hops))) == hops
    for i in range(30):
        modes.call(mesh, "HSET", f"d:{i}", "n", 2)
    list(redirections(mesh))
    modes.await_copies(mesh, 0)


def test_a_repeated_drop_finds_the_keys_of_a_failed_primary(make_mesh):
    mesh = three_primaries(make_mesh, shard_timeout_ms=60000)
    failed = next(redirections(mesh))
    rest = [node for node in mesh if node is not failed]
    assert Client(rest[1]).count() > 0
    failed.crash()
    list(redirections(rest))
    modes.await_copies(rest, 0)


def test_a_drop_that_cannot_reach_all_keys_deletes_none(make_mesh):
    mesh = three_primaries(make_mesh, relayed=True, shard_timeout_ms=5000)
    call = Client(mesh[0])
    assert "outside MULTI" in str(call.many([DROP], True)[0])
    assert "not an alias" in str(call.many(["FT.ALIASADD a h", "FT.DROPINDEX a DD"])[1])
    assert modes.call(mesh[:1], *"FT.SEARCH h * LIMIT 0 0".split()) == [30]
    mesh.partition(mesh[:1], mesh[1:])
    call.refuses(DROP, "another primary")
    call("READONLY")
    assert call.count() == 30
    mesh.heal()
    assert list(redirections(mesh))
    await_event("all keys are gone", lambda: not any(node.shard_info(i)["keys"] for node in mesh for i in range(node.shards)), every=0.05)
