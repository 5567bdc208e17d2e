"""Carries out one plan. launch.py starts this module in new namespaces, and reads its result from standard output.

In each round, applications run while the steps happen. Then all faults are over, and the checks begin. Before the next round the
data is made durable on all nodes, so no later step may change it.
"""
import contextlib
import json
import math
import os
import random
import sys
import traceback

from consistency.outcomes import Error

from . import applications, bulk, copies, faults, health, loop, members, operations, plan, report
from .client import Connection
from .deployment import Deployment, Round
from .world import controls, now

BUSY_S = 0.06  # clients are busy for that long before and after a step begins
WARNING_WAIT_S, EXPIRY_S, SYNC_S = 3, 0.5, 2.2


def reseed(seed):
    """Each part of a plan has its own seed, so that removing one changes the others less."""
    controls.schedule_random = seed
    return random.Random(seed)


class Trial:
    def __init__(self, whole, programs):
        self.plan, self.deployment = whole, Deployment(whole, programs)
        self.data = {}
        self.primary = None  # as of the round's beginning, or its last handover
        self.struck = set()  # the nodes of the steps since then
        self.absence = contextlib.ExitStack()  # of the member that is down during the first round

    def _find_primary(self):
        """Returns the node that takes the writes of the large family, if any."""
        deployment = self.deployment
        with contextlib.suppress(Error), deployment.connect(deployment.name(bulk.FAMILY), deployment.running) as link:
            return deployment.nodes[link.node - 1]

    def _prepare(self):
        deployment, setup = self.deployment, self.plan["setup"]
        health.await_recovery(deployment)
        if setup["index"]:
            deployment.insist(deployment.name("documents"), lambda link: link(*applications.documents.CREATE_INDEX))
        self._make_durable()
        copies.await_followers(deployment)
        if setup["member_down"]:
            self.absence.enter_context(deployment.nodes[-1].held_down())
            deployment.nodes[-1].stop()
        if setup["fill"]:
            bulk.fill(deployment, random.Random(self.plan["seed"]))
            self._make_durable()

    def _make_durable(self):
        deployment = self.deployment
        if deployment.mode.is_cluster:
            loop.sleep(SYNC_S)
        elif deployment.mode.has_wal and deployment.settings.get("appendfsync") == "no":
            deployment.insist("health", lambda link: link("SAVE"))
        elif deployment.mode.has_wal:
            deployment.insist("health", lambda link: (health.write_canary("health", link), link("WAITAOF", 1, 0, 0)))

    def _choose_node(self, step, rng):
        """A step on `another` replica avoids those of the earlier steps."""
        replicas = [node for node in self.deployment.running + self.deployment.followers if node is not self.primary]
        if step["on"] == "another":
            replicas = [node for node in replicas if node not in self.struck] or replicas
        return rng.choice(replicas) if step["on"] != "primary" and replicas else self.primary

    def _run_step(self, step, is_alone):
        deployment, kind, rng = self.deployment, step["do"], reseed(step["seed"])
        round_, node = deployment.round, self._choose_node(step, rng)
        if node in deployment.followers and kind not in plan.FOR_FOLLOWER:
            node = deployment.nodes[0]
        self.struck.add(node)
        report.log(f"STEP on {node}: {plan.describe_step(step)}")
        round_.busy_until = now() + BUSY_S
        if kind in plan.FAULTS:
            round_.faults.add(kind)
        round_.has_operations |= kind not in plan.FAULTS
        absence = [node.host, math.inf]
        round_.absences += [] if kind in plan.LEAVE_NODE_HEARD else [absence]
        function = getattr(faults if kind in plan.FAULTS else members if kind in plan.PROCEDURES else operations, kind)
        failure = function(deployment, node, rng, **{name: step[name] for name in plan.STEPS[kind]})
        report.log(f"END of {kind} on {node}" + (f": {failure}" if failure else ""))
        if kind in ("pause", "fall_behind"):  # after other steps, a node needs some time to return
            absence[1] = now()
        if kind == "failover":
            self.primary, self.struck = self._find_primary() or self.primary, set()
        if failure and is_alone:
            report.violation("operation", f"{kind} has failed on a healthy deployment: {failure}")

    def _await_time_of(self, step, previous):
        if step["awaits"] == "end":
            loop.join([previous])
        elif step["awaits"] == "warning":
            position = report.log_size()
            loop.until(lambda: " warning: " in report.log_since(position), WARNING_WAIT_S, 0.005)
        loop.sleep(step["delay"] - BUSY_S)
        self.deployment.round.busy_until = now() + BUSY_S
        loop.sleep(min(step["delay"], BUSY_S))

    def _run_steps(self, steps):
        deployment, begun = self.deployment, []
        self.primary, self.struck = self._find_primary() or deployment.nodes[0], set()
        is_complete = deployment.running == deployment.nodes
        is_alone = len(steps) == 1 and is_complete
        for step in steps:
            if begun:
                self._await_time_of(step, begun[-1])
            begun.append(loop.start(self._run_step, step, is_alone))
        if plan.is_plain_failover(steps) and is_complete and deployment.mode.has_primary and not deployment.mode.is_strong:
            health.time_failover(deployment)
        loop.join(begun)

    def _run_round(self, number, planned):
        deployment = self.deployment
        report.log(f"ROUND {number}")
        reseed(planned["seed"])
        round_ = deployment.round = Round(deployment.mode)
        running = round_.applications = [
            applications.KINDS[name](deployment, f"{name}{number}", random.Random(f"{name}{planned['seed']}"))
            for name in planned["applications"]]
        round_.absences += [[node.host, math.inf] for node in deployment.nodes if not node.is_up]
        clients = [client for application in running for client in application.start()] + [loop.start(health.watch, deployment)]
        round_.busy_until = now() + 2 * BUSY_S
        loop.sleep(BUSY_S)
        self._run_steps(planned["steps"])
        self.absence.close()
        loop.sleep(BUSY_S)
        loop.later(5, lambda: setattr(round_, "is_over", True))
        if round_.failovers:
            health.await_rejoin(deployment)
        health.await_recovery(deployment)
        round_.is_over = True
        loop.join(clients)
        loop.sleep(EXPIRY_S)
        report.log(f"CHECKS of round {number}, which {'may lose nothing' if round_.is_exact else 'may lose unconfirmed writes'}")
        self._check(running)

    def _check(self, running):
        deployment = self.deployment
        data = copies.await_agreement(deployment)
        copies.await_followers(deployment)
        copies.check_audits(deployment)
        bulk.check_fill(deployment)
        if deployment.mode.has_wal or not deployment.setup["fill"]:
            copies.check_kept(self.data, data)
        self.data = data
        for application in running:
            deployment.insist(application.name, application.check, application.nodes)
        deployment.passwords.check()

    def run(self):
        self._prepare()
        for number, planned in enumerate(self.plan["rounds"], 1):
            if number > 1:
                self._make_durable()
            self._run_round(number, planned)
        copies.check_backups(self.deployment, reseed(self.plan["seed"]).choice(self.deployment.nodes))


def main():
    whole = json.load(sys.stdin)
    report.begin()
    controls.entropy_random = controls.schedule_random = whole["seed"]
    controls.preempt_one_in, controls.stall_one_in = whole["machine"]["preempt_one_in"], whole["machine"]["stall_one_in"]
    controls.stall_max_ns = int(whole["machine"]["stall_max"] * 1e9)
    try:
        loop.run(Trial(whole, sys.argv[1]).run)
    except report.Abort:
        pass
    except Exception:  # pylint: disable=broad-except
        report.violation("simulator", traceback.format_exc())
    health.check_crashes()
    print(json.dumps({"violations": report.violations, "trace": f"{controls.trace:016x}-{Connection.checksum:08x}",
                      "seconds": now(), "switches": controls.switches, "replies": Connection.replies}), flush=True)
    os._exit(0)


main()
