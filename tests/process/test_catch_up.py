"""A node that starts or joins catches up with its peers before it serves."""
import contextlib
import signal

import pytest
import redis

import harness
from harness import await_event
from manager import Manager
from monitoring import request
from slots import TAGS, await_settled, connect, primaries
from wire import ReplyError


def conditions(node):
    return {c["condition"]: c["detail"] for c in node.status()["conditions"]}


def first_answer(node, *words):
    """Starts the node, and returns its first reply that is not LOADING."""
    def attempt():
        try:
            with contextlib.closing(connect(node)) as wire:
                reply = wire.any(*words)
        except OSError:
            return None
        return None if isinstance(reply, ReplyError) and str(reply).startswith("LOADING") else [reply]
    node.launch()
    return await_event("the node answers", attempt)[0]


@pytest.mark.parametrize("loses_disk", [False, True], ids=["restart", "replacement"])
def test_the_first_answer_has_what_the_peers_had(make_mesh, loses_disk):
    a, b = make_mesh([2, 1], consistency_wait=3600, peer_backlog_size="256kb")
    a.redis.set("session", "valid")
    assert a.redis.wait(1, 50000) == 1
    b.stop()
    if loses_disk:
        b.lose_disk()
    keys = {f"key:{i}": "x" * 2000 for i in range(1000)}
    a.redis.mset(keys)
    a.redis.delete("session")
    assert first_answer(b, "EXISTS", "session", *keys) == len(keys)
    assert b.redis.info("replication")["catch_up_state"] == "caught_up"


def test_every_view_shows_the_wait_and_its_end(make_mesh, tmp_path):
    a, b = mesh = make_mesh([1, 1], start=False, consistency_wait=3600)
    b.settings["admin_port"] = harness.free_port()
    mesh.start()
    b.stop()
    a.redis.set("key", 1)
    a.stop()
    b.manager = manager = Manager(tmp_path / "notify")
    try:
        b.start_syncing()
        with pytest.raises(redis.BusyLoadingError, match="catching up with peers"):
            b.redis.get("key")
        assert b.redis.info("persistence")["loading"] == 1
        assert conditions(b)["catching_up"] == "256 partitions left"
        assert "catching up: 256 of 256 partitions left, clients wait" in b.ctl("cluster", "status")
        code, text, _ = request(b, "/readyz")
        assert code == 503 and "catching up" in text

        b.ctl("restart", "gossip")
        assert b.status()["state"] == "syncing" and not manager.has_said("READY=1")

        b.redis.config_set("serve-while-syncing", "yes")
        assert b.redis.get("key") is None
        assert "behind_peers" in conditions(b) and b.status()["health"] == "ok"
        await_event("systemd is told", lambda: manager.has_said("READY=1"))
        await_event("/readyz succeeds", lambda: request(b, "/readyz")[0] == 200)

        a.start()
        b.await_catch_up()
        assert b.redis.get("key") == "1" and "behind_peers" not in conditions(b)
    finally:
        b.stop()
        manager.end()


def test_a_node_without_peers_serves_after_a_while_and_says_so(make_mesh):
    a, b = make_mesh([1, 1], consistency_wait=1)
    a.stop()
    b.stop()
    assert first_answer(b, "PING") == "PONG"
    assert b.redis.info("replication")["catch_up_state"] == "behind"
    await_event("health says so", lambda: "behind_peers" in conditions(b))
    await_event("the log says why", lambda: "may be behind its peers: no member is reachable" in b.log())


def test_the_wait_ends_without_gossip(make_mesh):
    a, b = make_mesh([1, 1], consistency_wait=3600)
    a.stop()
    b.stop()
    b.start_syncing()
    b.redis.config_set("consistency-wait", 2)
    gossip, _ = b.kill("gossip", 0, signal.SIGSTOP)
    b.await_state("ready")
    assert b.redis.ping() and "behind_peers" in conditions(b)
    b.kill_slot(gossip, signal.SIGCONT)


def test_a_restart_of_one_process_or_an_upgrade_is_no_start(make_mesh):
    a, b = make_mesh([1, 2], consistency_wait=3600)
    a.stop()
    for command in (("restart", "gossip"), ("restart", "worker", "1"), ("restart", "proxy", "0"), ("upgrade",)):
        b.ctl(*command)
        b.await_all_up()
        assert b.redis.incr("n") and b.cluster_status()["catch_up_state"] == "caught_up"


@pytest.mark.parametrize("settings", [{"cluster_enabled": "yes"}, {"replication_factor": 2}], ids=["full", "factor"])
def test_a_node_is_no_primary_until_it_has_caught_up(make_mesh, settings):
    a, b = mesh = make_mesh([1, 1], consistency_wait=3600, failover_quorum=1, **settings)
    await_settled(mesh, 2)
    wire = connect(a)
    b.stop()
    await_event("a leads all partitions", lambda: set(primaries(wire)) == {a.port})
    wire.pipeline([("SET", tag, "new") for tag in TAGS])
    b.launch()
    ports = await_event("b is named", lambda: (ports := primaries(wire)) and b.port in ports and ports)
    returned = [tag for tag, port in zip(TAGS, ports) if port == b.port]
    assert connect(b).pipeline([("GET", tag) for tag in returned]) == [b"new"] * len(returned)

    a.stop()
    b.stop()
    b.start_syncing()
    assert [str(reply).split()[0] for reply in connect(b).pipeline([("GET", TAGS[0]), ("DBSIZE",)])] == ["CLUSTERDOWN", "LOADING"]
    a.start()
    await_settled(mesh, 2)


def test_a_joining_replica_keeps_its_first_clients(make_mesh):
    """Only a node that has taken writes closes its connections on becoming a replica."""
    a, b = mesh = make_mesh([1, 1], start=False, relayed=True, consistency_wait=3600)
    a.settings.update(writers="primary", peers="")
    b.settings["peers"] = f"127.0.0.1:{mesh.relays[b, a].port}"
    a.start().redis.set("k", "v")
    mesh.partition([a], [b], mode="silent")
    b.start_syncing()  # it does not know the mode yet
    with contextlib.closing(connect(b)) as wire:
        assert str(wire.any("GET", "k")).startswith("LOADING")
        mesh.heal()
        b.await_catch_up()
        assert wire.any("GET", "k") == b"v"
        assert str(wire.any("SET", "k", "w")).startswith("READONLY")
