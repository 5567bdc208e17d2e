"""A script on a replica holds up neither a failover nor a planned stop. tests/sim/test_primary.c covers when it is cancelled."""
import contextlib

import pytest
import redis

from harness import await_event
from support.failover import ask, call, connection, primary_of

pytestmark = pytest.mark.real_time("cpu")


@contextlib.contextmanager
def endless_script(node):
    """Yields its connection. It catches the errors of its calls, which must not keep it alive."""
    with connection(node.port) as link:
        ask(link, "READONLY")  # for strong mode
        link.send_command("EVAL", "while true do pcall(redis.call, 'EXISTS', KEYS[1]) end", 1, "key")
        await_event("it runs", lambda: "has been running" in node.log(), every=0.01)
        yield link


def check_cancelled(link):
    with pytest.raises(redis.ResponseError, match="the script was cancelled"):
        link.read_response()


@pytest.mark.parametrize("options", [{"writers": "primary"}, {"consistency": "strong"}], ids=str)
def test_a_failover_cancels_the_script_in_its_way(make_mesh, options):
    """Only the busy replica may lead."""
    mesh = make_mesh([1, 1, 1], busy_reply_threshold=10, **options)
    old = primary_of(mesh)
    busy, barred = (node for node in mesh if node is not old)
    assert call(barred, "CONFIG", "SET", "replica-priority", 0) == "OK"
    assert call(old, "SET", "key", 1) == "OK" and call(old, "WAIT", 2, 0) == 2
    with endless_script(busy) as link:
        old.crash()
        check_cancelled(link)
    await_event("it takes writes", lambda: call(busy, "INCR", "key") == 2, every=0.05)


def test_a_planned_stop_cancels_the_script_in_its_way(make_mesh):
    mesh = make_mesh([1, 1, 1], writers="primary", busy_reply_threshold=10, shutdown_timeout=600)
    old = primary_of(mesh)
    replicas = [node for node in mesh if node is not old]
    with endless_script(replicas[0]) as link:
        assert call(old, "SET", "key", 1) == "OK"
        assert old.stop() == 0
        check_cancelled(link)
    assert call(primary_of(replicas), "INCR", "key") == 2


def test_a_handover_waits_for_a_successor_whose_script_is_being_cancelled(make_mesh):
    """The successor looks ready at first, and busy half a second into its script."""
    mesh = make_mesh([1, 1], writers="primary", busy_reply_threshold=400)
    for _ in range(2):
        old = primary_of(mesh)
        new, = (node for node in mesh if node is not old)
        await_event("it has caught up", lambda: call(old, "INCR", "key") and call(old, "WAIT", 1, 100) == 1)
        with endless_script(new) as link:
            call(old, "INCR", "key")
            old.ctl("cluster", "failover")
            check_cancelled(link)
        assert primary_of(mesh) is new


def test_a_new_strong_primary_cancels_scripts_until_it_leads(make_mesh):
    mesh = make_mesh([2, 2, 2], consistency="strong")
    old = primary_of(mesh)
    replicas = [node for node in mesh if node is not old]
    script = "while redis.call('TIME') do end"
    with connection(replicas[0].port) as first, connection(replicas[1].port) as second:
        for link in first, second:
            ask(link, "READONLY")
            link.send_packed_command(link.pack_commands([("EVAL_RO", script, 2, "a", "b")] * 1000))
        old.crash()
        await_event("one leads", lambda: any("this node is the primary, in epoch" in node.log() for node in replicas), every=0.05)
        assert not any("gives up being primary" in node.log() for node in replicas)
        for node in replicas:
            node.crash()
