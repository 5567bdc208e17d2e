"""Reads waiting.list: the seeds that show a fault which is not fixed yet."""
import collections
from pathlib import Path

from . import plan

SCHEDULES = 10  # any change of the code changes the schedule, and one schedule can miss a race

Entry = collections.namedtuple("Entry", "seed check fault")


def read():
    lines = (Path(__file__).parent / "waiting.list").read_text().splitlines()
    rows = (line.split(maxsplit=2) for line in lines if line.strip() and not line.startswith("#"))
    return [Entry(int(seed), check, fault) for seed, check, fault in rows]


def is_fixed(entry, run):
    return not any(entry.check in run(planned).violations for planned in plan.schedules(plan.draw(entry.seed), SCHEDULES))
