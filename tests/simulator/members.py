"""The procedures of plan.PROCEDURES, as docs/cluster/CLUSTER.md, RECOVERY.md and UPGRADING.md give them.

Like a careful operator, the driver runs one at a time, begins it on a healthy cluster, and repeats a command that a fault has
interrupted. So each must succeed whatever else happens.
"""
import functools

from . import faults, health, loop, operations, report
from .deployment import RECOVERY_S
from .world import now

DAMAGED_BYTES = 200


def _procedure(function):
    @functools.wraps(function)
    def run(deployment, node, rng):
        with deployment.operator:
            health.await_recovery(deployment)
            function(deployment, node, rng)
            health.await_recovery(deployment)
    return run


def _repeat(attempt):
    """Calls attempt() until it returns no failure."""
    end = now() + RECOVERY_S
    while failure := attempt():
        if now() > end:
            report.abort("operation", f"it has failed for {RECOVERY_S} s: {failure}")
        loop.sleep(0.5)


@_procedure
def leave_and_join(deployment, node, rng):
    _repeat(lambda: operations.ctl(node, "cluster", "leave"))
    with node.held_down():
        operations.stop(deployment, node, rng, 0.3)
        deployment.erase(node)


@_procedure
def forget_and_join(deployment, node, rng):
    peer = rng.choice([peer for peer in deployment.nodes if peer is not node])
    with faults.switched_off(deployment, node, rng):
        deployment.round.faults.add("lose_host")
        deployment.round.forget(node)
        deployment.erase(node)
        _repeat(lambda: operations.insist(peer, "cluster", "forget", node.host))
        loop.sleep(1)


@_procedure
def repair_shard(deployment, node, rng):
    with node.held_down():
        operations.stop(deployment, node, rng, 0)
        deployment.round.forget(node)
        for path in sorted((node.disk.path / "wal/shard-0").iterdir()):
            if path.stat().st_size:
                with open(path, "r+b") as file:
                    file.write(rng.randbytes(DAMAGED_BYTES))
        node.configure({"recover": "peers"})
        deployment.round.note_return(node)


@_procedure
def rebalance(_deployment, node, _):
    _repeat(lambda: operations.ctl(node, "cluster", "rebalance"))


@_procedure
def upgrade_all(deployment, _node, rng):
    for node in rng.sample(deployment.nodes, len(deployment.nodes)):
        node.install(deployment.programs)
        _repeat(functools.partial(operations.ctl, node, "upgrade"))
        health.await_recovery(deployment)
        loop.sleep(0.3)
