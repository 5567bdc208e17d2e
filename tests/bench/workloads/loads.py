"""The applications, and the rates at which they run by default."""
import re
import sys
from collections.abc import Callable
from functools import partial
from types import ModuleType
from typing import Any, NamedTuple

from workloads import traffic
from workloads.drivers import RANDOM, CrowdedPool, Driver, MixPool, Program, QueuePool, Reconnecting


class Application(NamedTuple):
    start: Callable[[ModuleType, Any], Driver]
    rates: str
    has_unknown_names: bool = False  # no default colocate rule matches its keys, and it is compared with one shard
    is_crowded: bool = False  # another client keeps the server busy, so only the latency counts


SIDEKIQ = "sidekiq -r ./sidekiq_app.rb -e production -c 10 -q critical -q default -q low".split()
APPLICATIONS = {
    "bullmq": Application(partial(Program, ["node", "bullmq_app.js"]), "200 max"),
    "sidekiq": Application(partial(Program, SIDEKIQ), "500 max"),
    "celery": Application(partial(Program, [sys.executable, "celery_app.py"]), "100 max"),
    "cache": Application(partial(MixPool, traffic.cache), "1000 10000 max"),
    "sidekiq-like": Application(partial(QueuePool, traffic.sidekiq), "1000 10000 max"),
    "celery-like": Application(partial(QueuePool, traffic.celery), "1000 10000 max"),
    "connect": Application(Reconnecting, "500"),
    "beside-reads": Application(partial(CrowdedPool, traffic.cache, ("GET", f"cache:{RANDOM}")), "1000", is_crowded=True),
    "beside-writes": Application(partial(CrowdedPool, traffic.cache, ("SET", f"bulk:{RANDOM}", traffic.VALUE)), "1000", is_crowded=True),
    "priority-queue": Application(partial(QueuePool, traffic.priority_queue), "1000 max", True),
    "reliable-queue": Application(partial(QueuePool, traffic.reliable_queue), "1000 max", True),
    "sessions": Application(partial(MixPool, traffic.sessions), "1000 max", True),
    "limiter": Application(partial(MixPool, traffic.limiter), "1000 max", True),
}
IDLE = "idle"


class Load(NamedTuple):
    name: str
    rate: int | None  # None is flat out

    @property
    def application(self) -> Application:
        return APPLICATIONS[self.name]

    def __str__(self) -> str:
        return f"{self.name}, " + (f"{self.rate:,}/s" if self.rate else "flat out")


def parse(text: str) -> list[Load]:
    match = re.fullmatch(r"([\w-]+)(?:@([1-9]\d*|max))?", text)
    if not match or match[1] not in APPLICATIONS:
        sys.exit(f"--loads: {text!r} is not {IDLE}, NAME, NAME@RATE or NAME@max; the names are " + ", ".join(APPLICATIONS))
    return [Load(match[1], None if rate == "max" else int(rate)) for rate in (match[2] or APPLICATIONS[match[1]].rates).split()]
