"""What is done to a node in the middle of a case, and which errors a client may then see."""
import collections
import os
import signal
import time

from client import PATIENCE_S
from servers import await_event, keys_on
from wire import Connection

# `closes`: connections may be closed. `forgets`: WATCH and tracking lose their keys. `errors`: prefixes.
Fault = collections.namedtuple("Fault", "run closes forgets errors is_on_peer", defaults=[False])
ENDLESS_CALL = "return string.find(string.rep('a', 99), string.rep('.-', 30) .. 'b')"
IMPATIENT_MS, PATIENT_MS = 5000, 600000  # worker-stall-ms
UNAVAILABLE = ("TRYAGAIN", "LOADING", "WORKERLOST")


def _any(rng, node, role):
    return rng.randrange({"worker": node.shards, "proxy": node.proxies}.get(role, 1))


def _kill(role):
    def run(rng, node):
        slot, _ = node.kill(role, _any(rng, node, role))
        _await_successor(node, slot)
    return run


def _await_successor(node, slot):
    """Does not wait for the back-off after repeated deaths."""
    def is_up():
        now = node.slot(slot["role"], slot["slot"])
        if now["state"] in ("backoff", "held") and now["pid"] == 0:
            node.ctl("restart", slot["role"], *[str(slot["slot"])] * (slot["role"] != "gossip"), check=False)
        return now["generation"] > slot["generation"] and now["state"] == "up"
    await_event(f"a successor of {slot['role']} {slot['slot']}", is_up, PATIENCE_S, every=0.02)


def _restart(role):
    return lambda rng, node: node.ctl("restart", role, str(_any(rng, node, role)))


def _freeze(rng, node):
    pid = node.pid("worker", _any(rng, node, "worker"))
    os.kill(pid, signal.SIGSTOP)
    time.sleep(rng.random() * 0.4)
    os.kill(pid, signal.SIGCONT)


def _hang(rng, node):
    """The supervisor replaces a worker that is in an endless library call."""
    wire, shard = Connection(node.port, timeout=PATIENCE_S), _any(rng, node, "worker")
    slot = node.slot("worker", shard)
    wire.send("EVAL", f"{ENDLESS_CALL} -- {rng.random()}", 1, *keys_on(shard, node.shards, 1))
    _await_successor(node, slot)
    assert str(wire.read()).startswith("WORKERLOST")
    wire.close()


def _save(_, node):
    wire = Connection(node.port, timeout=PATIENCE_S)
    wire.any("BGSAVE")
    wire.close()


def _stop_and_start(_, node):
    assert node.stop(PATIENCE_S) == 0
    node.start_again()


FAULTS = {
    "kill worker": Fault(_kill("worker"), False, True, ()),
    "restart worker": Fault(_restart("worker"), False, True, ()),
    "freeze worker": Fault(_freeze, False, False, ()),
    "hang worker": Fault(_hang, False, True, UNAVAILABLE),
    "kill proxy": Fault(_kill("proxy"), True, True, ()),
    "restart proxy": Fault(_restart("proxy"), True, True, ()),
    "upgrade": Fault(lambda _, node: node.ctl("upgrade"), True, True, ()),
    "save": Fault(_save, False, False, ()),
    "stop and start": Fault(_stop_and_start, True, True, ()),
    "kill gossip": Fault(_kill("gossip"), False, False, ()),
    "kill peer's worker": Fault(_kill("worker"), False, False, (), is_on_peer=True),
    "stop and start peer": Fault(_stop_and_start, False, False, (), is_on_peer=True),
}


def possible(node):
    """Returns the names to choose from."""
    names = FAULTS.keys() - {"hang worker"}
    if node.settings["appendonly"] == "no":
        names -= {"stop and start"}
    if "node_id" not in node.settings:
        names -= {"kill gossip", "kill peer's worker", "stop and start peer"}
    return sorted(names) + ["hang worker"] * 3 * (node.settings["worker_stall_ms"] == IMPATIENT_MS)
