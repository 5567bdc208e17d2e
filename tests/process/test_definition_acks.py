"""WAIT, handovers and strong mode cover libraries, index definitions and replicated users."""
import pytest
import redis

from harness import await_event
from modes import MODES
from support.failover import primary_of
from support.functions import library, results
from support.membership import await_online
from support.processes import frozen
from support.users import accepts

LOAD = ("FUNCTION", "LOAD", library("f", 1))
SETUSER = ("ACL", "SETUSER", "app", "on", ">pw")


def start(make_mesh, shards, **settings):
    """Returns a node that takes writes, and the others."""
    mesh = make_mesh(shards, replicate_users="yes", **settings)
    await_online(mesh)
    writer = mesh[0] if settings.get("writers", "any") == "any" and settings.get("consistency") != "strong" else primary_of(mesh)
    return writer, *(node for node in mesh if node is not writer)


@pytest.mark.parametrize("mode", ["any", "primary", "factor"])
def test_wait_counts_a_peer_once_every_shard_has_the_library(make_mesh, mode):
    a, b = start(make_mesh, [2, 2], **MODES[mode])
    with frozen([b.pid("worker", 1)]):
        a.redis.execute_command(*LOAD)
        assert a.redis.wait(1, 200) == 0
    assert a.redis.wait(1, 60000) == 1
    assert b.redis.execute_command("FUNCTION", "LIST") != []
    if mode == "any":
        assert results(b, "f") == {1}
    with frozen([b.pid("worker", 1)]):
        a.redis.execute_command("FUNCTION", "FLUSH")
        assert a.redis.wait(1, 200) == 0
    assert a.redis.wait(1, 60000) == 1


def test_a_replica_has_a_library_when_its_change_replies(make_mesh):
    a, b = start(make_mesh, [2, 2], writers="primary")
    for _ in range(20):
        assert a.redis.execute_command(*LOAD) and b.redis.execute_command("FUNCTION", "LIST") != []
        assert a.redis.execute_command("FUNCTION", "FLUSH") and b.redis.execute_command("FUNCTION", "LIST") == []


def test_wait_covers_an_index_that_a_transaction_creates(make_mesh):
    a, b = start(make_mesh, [2, 2])
    with frozen([b.pid("worker", 0)]):
        a.redis.pipeline().execute_command("FT.CREATE", "index", "SCHEMA", "name", "TAG").execute()
        assert a.redis.wait(1, 200) == 0
    assert a.redis.wait(1, 60000) == 1
    assert len(b.redis.execute_command("FT._LIST")) == 1


def test_waitaof_covers_a_library_and_a_user(make_mesh):
    a, b = start(make_mesh, [1, 2], appendonly="yes")
    with frozen([b.pid("worker", 1)]):
        a.redis.execute_command(*LOAD)
        assert a.redis.execute_command("WAITAOF", 0, 1, 200)[1] == 0
    a.redis.execute_command(*SETUSER)
    assert a.redis.execute_command("WAITAOF", 0, 1, 60000)[1] == 1
    a.crash()
    b.crash()
    b.settings["serve_while_syncing"] = "yes"
    b.start()
    assert results(b, "f") == {1} and accepts(b, "app", "pw")


def test_wait_covers_users_across_a_restart_of_gossip(make_mesh):
    a, b = start(make_mesh, [1, 1])
    with frozen([b.process.pid]):
        a.redis.execute_command(*SETUSER)
        assert a.redis.wait(1, 200) == 0
        a.await_successor(a.kill("gossip", 0)[0])
        a.await_peers(1)
        assert a.redis.wait(1, 200) == 0
    assert a.redis.wait(1, 60000) == 1 and accepts(b, "app", "pw")
    a.redis.execute_command("ACL", "DELUSER", "app")
    assert a.redis.wait(1, 60000) == 1 and not accepts(b, "app", "pw")


def test_a_handover_needs_a_successor_that_has_the_users(make_mesh):
    a, b = start(make_mesh, [1, 1], writers="primary")
    with frozen([b.process.pid]):
        a.redis.execute_command(*SETUSER)
        a.redis.execute_command("FAILOVER", "TIMEOUT", 500)
        await_event("the handover has failed", lambda: "did not confirm the last writes" in a.log(), every=0.05)
    a.ctl("cluster", "failover")
    assert primary_of([a, b]) is b and accepts(b, "app", "pw")


@pytest.mark.parametrize("change", [SETUSER, ("CONFIG", "SET", "requirepass", "pw")], ids=lambda words: words[0])
def test_strong_mode_confirms_a_change_of_users_that_a_majority_has(make_mesh, change):
    a, b, c = start(make_mesh, [1, 1, 1], consistency="strong")
    client = b.client(single_connection_client=True)
    with frozen([c.process.pid]):
        with frozen([a.process.pid]):
            for words in change, ("ACL", "DELUSER", "nobody"):
                with pytest.raises(redis.ResponseError, match="UNCERTAIN"):
                    client.execute_command(*words)
        client.execute_command("ACL", "SETUSER", "other", "on", ">pw")
        assert accepts(a, "other", "pw")


@pytest.mark.parametrize("change", [LOAD, ("FT.CREATE", "index", "SCHEMA", "name", "TAG")], ids=lambda words: words[0])
def test_in_strong_mode_wait_counts_only_the_replicas_that_have_a_definition(make_mesh, change):
    a, _, c = start(make_mesh, [2, 1, 1], consistency="strong")
    a.redis.set("key", 1)
    assert a.redis.execute_command("WAITAOF", 0, 2, 60000)[1] == 2
    with frozen([c.pid("gossip", 0)]):
        a.redis.execute_command(*change)
        assert a.redis.wait(1, 60000) == 1 and a.redis.wait(2, 100) == 1
        assert a.redis.execute_command("WAITAOF", 0, 2, 100)[1] < 2
    assert a.redis.wait(2, 60000) == 2 and a.redis.execute_command("WAITAOF", 0, 2, 60000)[1] == 2
