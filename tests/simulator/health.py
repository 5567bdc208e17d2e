"""Checks that health is true, that service resumes, and that no process dies of a bug."""
import contextlib
import re

from consistency.outcomes import Error

from . import bulk, loop, report
from .deployment import RECOVERY_S
from .world import now

ASK_S = 1
FAILOVER_S = 3.5  # a silent primary is replaced after 2 s
REJOIN_S = 5
PASSING_FAULTS = {"kill_all", "power_failure", "lose_host", "pause", "cut", "slow_links", "slow_read", "fall_behind"}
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


def time_failover(deployment):
    """Begins with the primary's failure. Nothing else happens but slow reads on replicas, which must not delay a successor."""
    began, name, resumed = now(), deployment.name(bulk.FAMILY), []

    def write(node):
        while not resumed and now() < began + FAILOVER_S:
            loop.sleep(0.2)
            with contextlib.suppress(Error), deployment.connect(name, [node], ASK_S) as link:
                write_canary(name, link)
                resumed.append(now())

    loop.join([loop.start(write, node) for node in deployment.nodes])
    if not resumed:
        report.violation("slow-failover", f"no node has taken a write for {FAILOVER_S} s after the primary's failure")


def _find_laggard(deployment):
    name, replicas = deployment.name("health"), deployment.mode.copies - 1
    for node in deployment.nodes:
        try:
            with deployment.reader(node) as link:
                link("DBSIZE")
        except Error as error:
            return f"{node} answers {error}"
    try:
        with deployment.connect(name, deployment.nodes, 2 * ASK_S) as link:
            write_canary(name, link)
            link.takes_any_error = True  # a node that has become a replica refuses WAIT, as in Redis
            count = link("WAIT", replicas, ASK_S * 1000)
    except Error as error:
        return f"a write with WAIT gets {error}"
    return f"WAIT counts {count} of {replicas} replicas" if count < replicas else None


def await_rejoin(deployment):
    """After a failover, every node must serve and count for WAIT again. With little data and no other failure, a slow return is one
    that starts over again and again, which with more data never ends."""
    round_, began = deployment.round, now()
    is_easy = round_.failovers == 1 and round_.faults <= PASSING_FAULTS and not deployment.setup["fill"]
    seconds = REJOIN_S if is_easy and not deployment.mode.is_strong else RECOVERY_S
    while laggard := _find_laggard(deployment):
        if now() > began + seconds:
            report.abort("rejoin", f"{seconds} s after the last fault, {laggard}")
        loop.sleep(0.3)
    report.log(f"all nodes have rejoined after {now() - began:.1f} s")


def check_crashes():
    log = report.log_since(0)
    injected = re.findall(r"SIGSEGV for (pid \d+)", log)
    for line in re.findall(r"(?m)^.*(?: panic: |simulator: |killed by SIG(?!KILL|TERM)).*", log):
        if " host 0 " not in line and not ("SIGSEGV" in line and any(re.search(rf"{pid}\b", line) for pid in injected)):
            report.violation("crash", line.strip())
