"""FT.DROPINDEX DD with several primaries (ADR 133)."""
import itertools
import os
import signal

import modes
import pytest
import redis
from harness import await_event, receive_line, resp
from support.failover import await_spread
from support.search import HASHES, Client, await_index, three_primaries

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


def test_a_client_that_follows_no_redirection_deletes_nothing(make_mesh):
    mesh = three_primaries(make_mesh)
    for call in map(Client, mesh):
        await_event("it is redirected", lambda call=call: " 127.0.0.1:" in str(call.many([DROP])[0]), every=0.1)
    assert [Client(node).count() for node in mesh] == [30] * 3


def test_the_index_remains_until_the_peers_have_the_deletions(make_mesh):
    """One primary has all its keys, so the client needs no redirection."""
    mesh = three_primaries(make_mesh, worker_frozen_ms=600000, worker_stall_ms=600000)
    modes.call(mesh, *"FT.CREATE one PREFIX 1 one: SCHEMA n NUMERIC".split())
    await_event("all have the index", lambda: all("one" in Client(node)("FT._LIST") for node in mesh))
    await_spread(mesh)
    owner = await_event("all have the key", lambda: next(
        (node for node in mesh if Client(node).many(["HSET one:1 n 1", "WAIT 2 0"]) in ([0, 2], [1, 2])), None))
    call, worker = Client(owner), next(node for node in mesh[1:] if node is not owner).pid("worker", 0)
    call("READONLY")
    os.kill(worker, signal.SIGSTOP)
    try:
        with owner.connect() as dropper:
            dropper.sendall(resp("FT.DROPINDEX", "one", "DD"))
            await_event("the key is deleted", lambda: call("EXISTS one:1") == 0)
            assert "one" in call("FT._LIST")
            call("CONFIG SET min-replicas-to-write 9")
            error = receive_line(dropper)
            assert error.startswith(b"-NOREPLICAS") and error.endswith(b"so repeat the command\r\n")
            call("CONFIG SET min-replicas-to-write 0")
    finally:
        os.kill(worker, signal.SIGCONT)
    await_event("the repeated drop ends", lambda: call.many(["FT.DROPINDEX one DD"]) == ["OK"], every=0.1)
    await_event("all have dropped it", lambda: all(Client(node)("FT._LIST") == ["h"] for node in mesh))
    modes.await_copies(mesh, 30)
