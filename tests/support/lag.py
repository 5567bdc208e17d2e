"""Replicas that lag so far that the links to them are full."""
import contextlib
import signal

import harness
from harness import await_event
from support.failover import ask, connection, try_call


@contextlib.contextmanager
def frozen_workers(nodes):
    """The nodes have one shard each, and a high worker-stall-ms."""
    slots = [node.kill("worker", 0, signal.SIGSTOP)[0] for node in nodes]
    try:
        await_event("the workers are stopped", lambda: all(harness.process_state(slot["pid"]) == "T" for slot in slots))
        yield
    finally:
        for node, slot in zip(nodes, slots):
            node.kill_slot(slot, signal.SIGCONT)


def write_much(primary, count=300):
    """Writes more than a replica buffers, and counts the writes in the key `n`."""
    with connection(primary.port) as link:
        for number in range(1, count + 1):
            assert ask(link, "SET", f"{{n}}{number % 10}", "x" * 60000) == "OK" and ask(link, "INCR", "n") == number
    return count


def has_kept(nodes, count):
    """Waits until one of the nodes takes a write. Returns whether it has all earlier ones."""
    def increment():
        return next((reply for node in nodes if isinstance(reply := try_call(node, "INCR", "n"), int)), None)
    return await_event("a primary takes a write", increment, every=0.05) == count + 1
