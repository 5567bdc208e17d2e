"""Checks that revoked access stays revoked.

A change can fail or be lost in a fault, and users replicate asynchronously. So a password counts as retired only once its
successor has worked on all running nodes for a while, and those were a majority.
"""
import itertools

from consistency.outcomes import Error

from . import loop, report
from .client import Connection

SPREAD_S, DURABLE_S = 3, 1


def _reply(node, *words):
    try:
        with Connection(node.host, 1) as link:
            link.takes_any_error = True
            return link(*words)
    except Error as error:
        return error


class Passwords:
    def __init__(self, deployment):
        self.deployment = deployment
        self.current, self.retired = deployment.settings.get("requirepass"), []
        self._numbers = itertools.count(1)

    def _works_everywhere(self, password):
        nodes = self.deployment.running
        return 2 * len(nodes) > len(self.deployment.nodes) and all(_reply(node, "AUTH", password) == "OK" for node in nodes)

    def _has_settled(self, password):
        if not loop.until(lambda: self._works_everywhere(password), SPREAD_S, 0.1):
            return False
        loop.sleep(DURABLE_S)
        return self._works_everywhere(password)

    def change(self, apply):
        """Calls apply(password). Like that, it returns None or the reason of a failure."""
        if not self.deployment.round.faults:  # this change could hide a revival
            self.check()
        password = f"password{next(self._numbers)}"
        failure = apply(password) or (None if self._has_settled(password) else f"{password} does not work everywhere")
        if not failure:
            report.log(f"{password} replaces {self.current}")
            self.retired.append(self.current)
            self.current = password
        return failure

    def check(self):
        for node in self.deployment.running if self.current else []:
            if isinstance(_reply(node, "DBSIZE"), int):
                report.violation("access", f"{node} needs no password")
            for password in self.retired:
                if _reply(node, "AUTH", password) == "OK":
                    report.violation("access", f"{node} accepts the retired {password}")
