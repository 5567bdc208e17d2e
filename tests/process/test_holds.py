"""Holds add up, and a blocked command keeps its deadline through all of them (ADR 151)."""
from concurrent.futures import ThreadPoolExecutor

import pytest

from harness import await_event
from support.processes import stopped
from support.wires import call, connect as connect_to_both, connect_one, pipeline

TIMED = [(("BLPOP", "a", 2), None), (("BZPOPMIN", "a", "b", 2), None), (("BLMOVE", "a", "b", "LEFT", "LEFT", 2), None),
         (("XREAD", "BLOCK", 2000, "STREAMS", "a", "$"), None), (("WAIT", 1, 2000), 0)]
RESTART, RESHARD = ("restart", "proxy", "0"), ("reshard", "3")


def block(node, admin, command):
    """Returns the connection and its id."""
    wire = connect_one(node)
    number = str(call(wire, "CLIENT", "ID"))
    pipeline(wire, command, ("ECHO", "next"))
    await_event("it is received", lambda: b"cmd=client|id" not in call(admin, "CLIENT", "LIST", "ID", number))
    return wire, number


@pytest.mark.parametrize("operation, mode", [(RESTART, "WRITE"), (RESTART, "ALL"), (RESHARD, "WRITE")])
def test_a_blocked_command_times_out_during_a_pause(make_cluster, operation, mode):
    node = make_cluster(shards=2, proxies=1, appendonly="yes")
    admin = connect_one(node)
    wires = [block(node, admin, command)[0] for command, _ in TIMED]
    call(admin, "CLIENT", "PAUSE", "600000", mode)
    node.ctl(*operation)
    assert [wire.read() for wire in wires] == [reply for _, reply in TIMED]
    if mode == "WRITE":
        assert [wire.read() for wire in wires] == [b"next"] * len(TIMED)
    assert node.stop() == 0


def test_a_held_pop_can_be_unblocked_and_the_others_keep_waiting(make_cluster):
    node = make_cluster(shards=2, proxies=1)
    admin = connect_one(node)
    (ended, number), (kept, _) = (block(node, admin, ("BLPOP", "a", 0)) for _ in range(2))
    call(admin, "CLIENT", "PAUSE", "600000", "WRITE")
    node.ctl(*RESTART)
    assert call(admin, "CLIENT", "UNBLOCK", number, "ERROR") == 1
    assert "UNBLOCKED" in str(ended.read()) and ended.read() == b"next"
    call(admin, "CLIENT", "UNPAUSE")
    call(admin, "RPUSH", "a", "job")
    assert kept.read() == [b"a", b"job"]


def test_an_unblocked_pop_takes_nothing_when_its_hold_ends(make_cluster):
    node = make_cluster(shards=2, proxies=1)
    admin = connect_one(node)
    wire, number = block(node, admin, ("BLPOP", "a", 0))
    call(admin, "CLIENT", "PAUSE", "600000", "WRITE")
    node.ctl(*RESTART)
    pipeline(admin, ("CLIENT", "UNBLOCK", number, "ERROR"), ("CLIENT", "UNPAUSE"), ("RPUSH", "a", "job"))
    assert admin.read() == 1
    assert "UNBLOCKED" in str(wire.read()) and wire.read() == b"next"


@pytest.mark.parametrize("command", [("WAIT", 1, 0), ("WAITAOF", 0, 1, 0)], ids=lambda words: words[0])
def test_a_held_wait_can_be_unblocked_with_an_error(make_cluster, command):
    node = make_cluster(shards=1, proxies=2)
    (waiter, writer), (admin, _) = connect_to_both(node, 2)
    number = call(waiter, "CLIENT", "ID")

    def await_blocked(count):
        await_event(f"{count} clients are blocked", lambda: b"blocked_clients:%d" % count in call(admin, "INFO", "clients"))

    pipeline(waiter, command, ("ECHO", "next"))
    await_blocked(1)
    with ThreadPoolExecutor() as pool:
        with stopped(node, "worker", 0):
            pipeline(writer, ("SET", "a", 1))  # the restart waits for it
            restart = pool.submit(node.ctl, *RESTART)
            await_blocked(0)
            assert call(admin, "CLIENT", "UNBLOCK", number, "ERROR") == 1
        restart.result()
    assert "UNBLOCKED" in str(waiter.read()) and waiter.read() == b"next"
