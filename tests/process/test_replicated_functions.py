"""Function libraries on replicated nodes. tests/sim/test_members.c has the concurrent changes."""
import pytest
import redis

from harness import await_event
from support.functions import await_result, function, library
from support.membership import await_online


def test_every_change_reaches_every_shard(make_mesh):
    a, b = mesh = make_mesh([2, 3], start=False)
    function(a.start(), "LOAD", library("early", 1))  # while it has no peer
    b.start()
    await_result(mesh, "early", 1)
    function(b, "LOAD", "REPLACE", library("early", 2, padding=1 << 20))
    function(a, "LOAD", library("other", 3))
    await_result(mesh, "early", 2)
    await_result(mesh, "other", 3)
    payload = function(a, "DUMP")
    function(b, "DELETE", "other")
    await_result(mesh, "other", None)
    function(a, "FLUSH")
    await_result(mesh, "early", None)
    function(b, "RESTORE", payload)
    await_result(mesh, "early", 2)
    await_result(mesh, "other", 3)


def test_setting_up_every_node_keeps_working(make_mesh):
    a, b = mesh = make_mesh([1, 2])
    await_online(mesh)
    function(a, "LOAD", library("f", 1))
    await_result(mesh, "f", 1)
    assert function(b, "LOAD", library("f", 1)) == b"f"
    assert function(b, "RESTORE", function(a, "DUMP")) == b"OK"
    with pytest.raises(redis.ResponseError, match="Library 'f' already exists"):
        function(b, "LOAD", library("f", 2))
    function(b, "DELETE", "f")
    await_result(mesh, "f", None)
    assert function(a, "DELETE", "f") == b"OK"
    with pytest.raises(redis.ResponseError, match="Library not found"):
        function(a, "DELETE", "never")


def test_returning_node_brings_no_deleted_library_back(make_mesh):
    a, b = mesh = make_mesh([2, 1])
    for name in "gone", "changed":
        function(a, "LOAD", library(name, 1))
        await_result(mesh, name, 1)
    assert b.stop() == 0
    function(a, "DELETE", "gone")
    function(a, "LOAD", "REPLACE", library("changed", 2))
    a.redis.save()
    assert a.stop() == 0
    a.shards = 3
    mesh.start()
    await_result(mesh, "changed", 2)
    await_result(mesh, "gone", None)


def test_node_that_joins_has_the_libraries_before_its_slots(make_mesh):
    a, b, c = make_mesh([1, 1, 2], start=False, replication_factor=1)
    a.settings["peers"] = b.settings["peers"] = f"{a.peer_address} {b.peer_address}"
    await_online([a.start(), b.start()])
    a.await_catch_up()
    function(a, "LOAD", library("f", 1))
    await_event("the peer has it", lambda: function(b, "LIST"))
    c.start()

    def serves_its_share():
        status = c.cluster_status()
        return status["connected_peers"] == 2 and 0 < status["owned_partitions"] < 256 and status["incoming_partitions"] == 0
    await_event("it serves its partitions", serves_its_share)
    assert c.redis.fcall("f", 0) == 1


def test_libraries_replicate_with_an_older_release(make_mesh, released):
    old, new = mesh = make_mesh([1, 1], start=False)
    old.programs = released
    new.settings["replicate_users"] = "yes"
    await_online(mesh.start())
    await_event("the old node has adopted the version", lambda: old.cluster_status()["protocol"] == 4, every=0.02)
    for loader, remover in (old, new), (new, old):
        function(loader, "LOAD", library("f", loader.node_id))
        assert loader.redis.wait(1, 60000) == 1
        await_result(mesh, "f", loader.node_id)
        function(remover, "DELETE", "f")
        await_result(mesh, "f", None)
