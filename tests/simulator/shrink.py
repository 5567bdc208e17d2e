"""Shortens a failing plan until no single round, step, application or setting can be removed.

Any removal changes the schedule, and a race can then fail to occur. So each candidate is tried under several schedules.
"""
import copy

from .plan import TIGHT_MEMORY, schedules

SCHEDULES = 2
NEEDED_SETTINGS = {"requirepass", "replicate-users", *TIGHT_MEMORY}  # steps and checks rely on these


def _parts(plan):
    """Yields the path of each part. Within a list the last comes first, so that removing it leaves the other paths valid."""
    for i in reversed(range(len(plan["rounds"]))):
        yield "rounds", i
    for kind in ("steps", "applications"):
        for i, round_ in enumerate(plan["rounds"]):
            yield from (("rounds", i, kind, j) for j in reversed(range(len(round_[kind]))))
    yield from (("setup", name) for name in ("fill", "member_down", "archive") if plan["setup"][name])
    yield from (("setup", "compression", name) for name in plan["setup"]["compression"])
    yield from (("setup", "settings", name) for name in list(plan["setup"]["settings"]) if name not in NEEDED_SETTINGS)


def _without(plan, path):
    holder = smaller = copy.deepcopy(plan)
    for key in path[:-1]:
        holder = holder[key]
    if holder is smaller["setup"]:
        holder[path[-1]] = None
    else:
        del holder[path[-1]]
    return smaller


def shrink(plan, fails):
    plan, has_shrunk = copy.deepcopy(plan), True
    while has_shrunk:
        has_shrunk = False
        for path in _parts(plan):
            if smaller := next(filter(fails, schedules(_without(plan, path), SCHEDULES)), None):
                plan.update(smaller)
                has_shrunk = True
    return plan
