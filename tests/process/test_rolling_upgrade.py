"""A cluster that speaks peer protocol 2 is upgraded node by node. That release has to be built first, so these tests belong to
the long run; otherwise tests/sim has nodes that act as it does. test_last_release.py starts from the last release."""
import functools

import pytest

import harness
from harness import await_event
from prerequisites import build_release
from support.functions import await_result, function, library
from support.membership import await_online, await_version_3
from support.random_writes import Workload
from support.streams import add, groups, read_new

pytestmark = pytest.mark.skipif(not harness.IS_LONG, reason="builds a release before the last")


@pytest.fixture(scope="module")
def released():
    return build_release("protocol-2")


@pytest.fixture
def make_mesh(make_mesh):
    """Without the defaults of the tests that the release does not know."""
    return functools.partial(make_mesh, shutdown_timeout=None)


def restart(node, programs):
    assert node.stop() == 0
    node.programs = programs
    node.start()


@pytest.mark.parametrize("consistency", ["eventual", "causal"])
def test_cluster_replicates_throughout(make_mesh, released, consistency):
    a, b, c = mesh = make_mesh([2, 1, 2], programs=released, consistency=consistency, cluster_audit_interval=1)
    a.redis.xgroup_create("jobs", "g", 0, mkstream=True)
    for ms in range(1, 101):
        add(a.redis, "jobs", ms)
    assert len(read_new(a.redis, "jobs", count=90)) == 90
    a.redis.xack("jobs", "g", *range(2, 91))
    function(b, "LOAD", library("f", 1))
    with Workload(mesh) as load:
        for node in mesh:
            load.await_progress()
            with load.paused(node):
                restart(node, harness.BIN)
                await_online(mesh)
            load.await_progress()
            for writer in mesh:
                writer.redis.set(f"from:{writer.node_id}", node.node_id)
                assert writer.redis.wait(2, 50000) == 2
                assert {reader.redis.get(f"from:{writer.node_id}") for reader in mesh} == {str(node.node_id)}
            if node is not c:
                assert node.cluster_status()["protocol"] == 2
                assert f"upgraded and connected: {b.peer_address + ', ' if node is a else ''}{c.peer_address}\n" in node.ctl("cluster", "status")
        await_version_3(mesh)
        await_event("all have one cluster id", lambda: len({node.cluster_status()["cluster_id"] or node for node in mesh}) == 1)
        load.await_progress()
    load.check()

    await_result(mesh, "f", 1)
    for key in a.redis.scan_iter(_type="stream"):
        await_event(f"the groups of {key} are equal", lambda: groups(a, key) == groups(b, key) == groups(c, key), every=0.02)
    assert [p["message_id"] for p in c.redis.xpending_range("jobs", "g", "-", "+", 9)] == ["1-0"]
    assert read_new(c.redis, "jobs") == list(range(91, 101))
    for node in mesh:
        assert "malformed" not in node.log() and node.cluster_status()["audit"]["divergences"] == 0


def test_commands_of_redis_8_beside_an_old_node(make_mesh, released):
    new, old = mesh = make_mesh([2, 1], programs=released)
    restart(new, harness.BIN)
    await_online(mesh)
    for command in ("XADD s 1 f 1;XADD s 2 f 2;XADD s 3 f 3;XGROUP CREATE s g 0;XREADGROUP GROUP g c STREAMS s >;"
                    "XNACK s g FAIL IDS 1 1;XACKDEL s g ACKED IDS 1 2;XCFGSET s IDMP-DURATION 999;XADD s IDMP p 1 * f 4;"
                    "XREADGROUP GROUP g d CLAIM 0 COUNT 1 STREAMS s >;RENAME s t;INCREX n BYINT 9 UBOUND 5 SATURATE EX 999").split(";"):
        new.redis.execute_command(*command.split())
    assert new.redis.wait(1, 50000) == 1
    assert read_new(old.redis, "t") == [1, 3, 4] and old.redis.get("n") == "5" and old.redis.ttl("n") > 0
    restart(old, harness.BIN)
    await_version_3(mesh)
    assert new.redis.execute_command(*"XADD t IDMP p 1 * f 4".split()) == old.redis.xrevrange("t", count=1)[0][0]
    assert not any("malformed" in node.log() for node in mesh)


def test_partitions_move_between_old_and_new_nodes(make_mesh, released):
    a, b = make_mesh([1, 2], start=False, programs=released, replication_factor=1)
    a.settings["peers"] = ""
    a.start()
    await_event("it serves all slots", lambda: a.cluster_status()["incoming_partitions"] == 0, every=0.02)
    for i in range(100):
        a.redis.set(f"k{i}", i)
    b.programs = harness.BIN
    b.start()
    await_event("the new node has its share", lambda: 0 < a.redis.dbsize() < 100 == a.redis.dbsize() + b.redis.dbsize(), every=0.02)
    assert "safe to stop" in a.ctl("cluster", "leave")
    assert b.redis.dbsize() == 100


def test_node_goes_back_until_the_last_is_upgraded(make_mesh, released):
    a, b = mesh = make_mesh([2, 1], programs=released)
    restart(a, harness.BIN)
    await_online(mesh)
    function(a, "LOAD", library("f", 1))
    a.redis.xgroup_create("s", "g", 0, mkstream=True)
    add(a.redis, "s", 1)
    assert read_new(a.redis, "s") == [1]
    restart(a, released)
    assert a.redis.xpending("s", "g")["pending"] == 1 and a.redis.fcall("f", 0) == 1
    assert (0, b"s") in mesh.await_converged([a, b])


def test_old_node_is_refused_afterwards_and_loses_nothing(make_mesh, released):
    a, b, c = mesh = make_mesh([1, 1, 1], start=False)
    await_version_3([a.start(), b.start()])
    c.programs = released
    c.start().redis.set("k", "kept")
    await_event("the cluster says why", lambda: "node 3 speaks only version 2; upgrade that node" in a.log())
    await_event("the old node says why", lambda: "unsupported peer protocol version 4" in c.log())
    restart(c, harness.BIN)
    await_online(mesh)
    assert mesh.await_converged()[0, b"k"].value == b"kept"
