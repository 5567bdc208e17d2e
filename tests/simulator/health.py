"""Checks that health is true, that service resumes, and that no process dies of a bug."""
import re

from consistency.outcomes import Error

from . import loop, report
from .deployment import RECOVERY_S
from .world import now

ASK_S = 1
NOTICE_S = 6  # the slowest conditions in docs/operate/RUNBOOK.md take 5 s


def write_canary(name, link):
    link("MSET", *(word for i in range(8) for word in (f"{name}:canary{i}", 1)))


def says_ok(node):
    """A paused supervisor answers only when the fault is over, and a monitor takes that silence for a failure."""
    asked = now()
    return node.ctl("health") == (0, "ok") and now() - asked < ASK_S


def watch(deployment):
    """Runs through a round. If no node has taken a write for a while, some node must say so."""
    round_, name = deployment.round, deployment.name("health")
    truthful = now()  # when a write last succeeded, or health last reported something
    while not round_.is_over:
        loop.sleep(0.3)
        try:
            with deployment.connect(name, deployment.nodes, 1) as link:
                write_canary(name, link)
            truthful = now()
        except Error as error:
            failing = now() - truthful
            if failing > ASK_S and not all(map(says_ok, deployment.nodes)):
                truthful = now()
            elif failing > ASK_S + NOTICE_S:
                report.violation("health", f"writes have failed for {failing:.1f} s, and all nodes say ok: {error}")


def await_recovery(deployment):
    began, pause = now(), 0.1
    for node in deployment.nodes:
        while (result := node.ctl("health"))[0] != 0 or re.search(r"warning: (peer|.*\bvote)", result[1]):
            if now() > began + RECOVERY_S:
                report.abort("recovery", f"{node}, {RECOVERY_S} s after the last fault: {result[1]}")
            loop.sleep(pause)
            pause = min(1.5 * pause, 5)
    name = deployment.name("health")
    deployment.insist(name, lambda link: write_canary(name, link))


def check_crashes():
    log = report.log_since(0)
    injected = re.findall(r"SIGSEGV for (pid \d+)", log)
    for line in re.findall(r"(?m)^.*(?: panic: |simulator: |killed by SIG(?!KILL|TERM)).*", log):
        if " host 0 " not in line and not ("SIGSEGV" in line and any(re.search(rf"{pid}\b", line) for pid in injected)):
            report.violation("crash", line.strip())
