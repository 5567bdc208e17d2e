"""WAIT and WAITAOF confirm a write if and only if it is in the primary's history. In cluster mode connections outlast a failover."""
import concurrent.futures
import contextlib
import re
import time

import pytest
import redis

from harness import await_event
from support.failover import ask, await_spread, call, connection, fail_over, owner_of, primary_of
from support.processes import stopped

CONFIRMED = (1, 2, [1, 1], [1, 2])


def start(make_mesh, **options):
    """Returns the mesh, the primary of {t}, and another tag of that node in another partition."""
    mesh = make_mesh([1, 2, 1], relayed=True, writers="primary", cluster_enabled="yes", **options)
    await_spread(mesh)
    old = owner_of(mesh, "{t}")
    return mesh, old, next(tag for tag in (f"{{u{i}}}" for i in range(50)) if owner_of(mesh, tag) is old)


def replace_and_return(mesh, old):
    """Ends a partition around the primary of {t} after a failover."""
    await_event("another node has the slot", lambda: any(call(n, "DEL", "{t}session") == 1 for n in mesh if n is not old), every=0.05)
    mesh.heal()
    await_event("the slot is back", lambda: call(old, "EXISTS", "{t}session") == 0, every=0.05)


def write(link):
    await_event("it takes a write", lambda: ask(link, "SET", "{t}new", 1) == "OK", every=0.05)


def move(node, links):
    """Moves each connection to another proxy."""
    def proxy_of(link):
        return re.search(r"this_proxy:(\d+)", ask(link, "INFO", "bulkhead"))[1]
    assert call(node, "CONFIG", "SET", "proxy-balance", "rotate") == "OK"
    for link in links:
        first = proxy_of(link)
        await_event("it has moved", lambda link=link, first=first: proxy_of(link) != first)


@pytest.mark.parametrize("wait, change", [("WAIT 1", "move"), ("WAITAOF 1 1", "restart proxy 0"), ("WAIT 1", "upgrade")])
def test_only_the_connections_that_have_lost_a_write_get_an_error(make_mesh, wait, change):
    mesh, old, other_tag = start(make_mesh, proxies=2 if change == "move" else 1)
    with contextlib.ExitStack() as stack:
        blocked, repeating, rewriting, earlier, elsewhere = (stack.enter_context(connection(old.port)) for _ in range(5))
        assert ask(earlier, "SET", "{t}session", "one") == ask(elsewhere, "SET", other_tag, 1) == "OK"
        assert ask(elsewhere, "WAIT", 2, 0) == 2
        time.sleep(0.2)  # gossip notes when it was that peers had all writes
        mesh.partition([old], [node for node in mesh if node is not old])
        for link in blocked, repeating, rewriting:
            assert ask(link, "SET", "{t}session", "lost") == "OK"
        assert ask(elsewhere, "SET", other_tag, 2, "NX") is None
        blocked.send_command(*wait.split(), 0)
        assert ask(repeating, *wait.split(), 1) not in CONFIRMED
        replace_and_return(mesh, old)
        with pytest.raises(redis.ResponseError, match="UNCERTAIN"):
            blocked.read_response()
        write(rewriting)
        if change == "move":
            move(old, [repeating, rewriting, earlier])
        else:
            old.ctl(*change.split())
        for link in repeating, repeating, rewriting, rewriting:
            assert "UNCERTAIN" in str(ask(link, *wait.split(), 0))
        for link in earlier, elsewhere:
            assert ask(link, *wait.split(), 0) in CONFIRMED
        for link in blocked, repeating, rewriting, earlier:
            write(link)
            assert ask(link, *wait.split(), 0) in CONFIRMED


def test_a_loss_that_is_found_during_an_upgrade_is_reported(make_mesh):
    """Gossip finds it while it waits for acknowledgements, after the proxy has handed its connections over."""
    mesh, old, _ = start(make_mesh)
    rest = [node for node in mesh if node is not old]
    with connection(old.port) as link, concurrent.futures.ThreadPoolExecutor() as pool:
        mesh.partition([old], rest, mode="silent")
        assert ask(link, "SET", "{t}session", "lost") == "OK"
        await_event("another node has the slot", lambda: any(call(n, "DEL", "{t}session") == 0 for n in rest), every=0.05)
        upgrade = pool.submit(old.ctl, "upgrade")
        await_event("the proxy has stopped", lambda: "connections for its successor" in old.log(), every=0.005)
        mesh.heal()
        upgrade.result()
        await_event("the slot is back", lambda: call(old, "EXISTS", "{t}session") == 0, every=0.05)
        assert "UNCERTAIN" in str(ask(link, "WAIT", 1, 0))


def test_a_proxy_that_has_missed_a_successor_closes_its_connections(make_mesh):
    """Without cluster mode, nothing else keeps a WAIT from confirming the lost write."""
    mesh = make_mesh([1, 1], relayed=True, writers="primary", failover_quorum=1)
    old = primary_of(mesh)
    other, = (node for node in mesh if node is not old)
    with connection(old.port) as link:
        mesh.partition([old], [other])
        assert ask(link, "SET", "session", "lost") == "OK"
        primary_of([other])
        with stopped(old, "proxy"):
            mesh.heal()
            await_event("it is replaced", lambda: "has taken the primary's copy" in old.log(), every=0.02)
            fail_over(other, "--to", old.node_id)
        assert call(old, "EXISTS", "session") == 0
        with pytest.raises(redis.ConnectionError):
            ask(link, "WAIT", 1, 0)


def test_a_failover_that_loses_nothing_gives_no_error(make_mesh):
    mesh, old, _ = start(make_mesh)
    with connection(old.port) as link:
        assert ask(link, "SET", "{t}session", "one") == "OK"
        assert call(old, "WAIT", 2, 0) == 2
        mesh.partition([old], [node for node in mesh if node is not old])
        replace_and_return(mesh, old)
        assert ask(link, "WAIT", 2, 0) == 2


def test_a_wait_outlasts_a_handover(make_mesh):
    _, old, _ = start(make_mesh)
    with connection(old.port) as link:
        assert ask(link, "SET", "{t}session", "one") == "OK"
        fail_over(old)
        assert ask(link, "WAIT", 2, 0) == 2


def test_strong_mode_does_not_confirm_a_write_that_was_undone(make_mesh):
    mesh = make_mesh([1, 1, 1], relayed=True, consistency="strong", cluster_enabled="yes")
    old = primary_of(mesh)
    rest = [node for node in mesh if node is not old]
    with connection(old.port) as link:
        write(link)
        mesh.partition([old], rest, mode="silent")
        assert ask(link, "SET", "{t}session", "lost").startswith("UNCERTAIN")
        primary_of(rest)
        mesh.heal()
        assert call(primary_of(mesh), "EXISTS", "{t}session") == 0
        assert "UNCERTAIN" in str(ask(link, "WAIT", 1, 0))
