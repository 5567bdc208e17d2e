"""Applications whose replies must fit one serial order. The objects and their checkers are those of the process tests."""
import json

from consistency import objects
from consistency.outcomes import has_failed

from .. import report
from .base import Application


class Objects(Application):
    needs_current_reads = True

    def __init__(self, *args):
        super().__init__(*args)
        self.all = []
        self.live = [self._create(kind) for kind in self.kinds()]

    def kinds(self):
        return self.rng.sample([objects.Register, objects.Counter, objects.Lock, objects.Queue, objects.Pool, objects.Stream], 2)

    def _create(self, kind):
        self.all.append(kind(f"{self.name}:{kind.__name__.lower()}{next(self.numbers)}"))
        return self.all[-1]

    def _act(self, link):
        i = self.rng.randrange(len(self.live))
        if self.live[i].is_worn():
            self.live[i] = self._create(type(self.live[i]))
        chosen = self.live[i]
        chosen.requests += 1
        (chosen.write if self.rng.random() < 0.7 else chosen.read)(link, self.rng)

    def clients(self):
        return [self._act] * 4

    def check(self, link):
        locks_end_early = "step_clock" in self.round.faults or (self.deployment.setup["fill"] and not self.mode.has_wal)
        for chosen in self.all if self.round.is_exact else []:
            if isinstance(chosen, objects.Lock):
                chosen.shortest_s = 0 if locks_end_early else objects.Lock.shortest_s - self.deployment.clock_skew
            results = link.exchange(chosen.snapshot())
            for failure in filter(has_failed, (result.reply for result in results)):
                raise failure
            for text in chosen.violations(results):
                report.violation("serial-order", f"{chosen.name}: {text}")


class LogsInOneSlot(objects.Logs):
    """A cluster client must declare the keys of its scripts."""

    def script(self, link, rng):
        commands = self._commands(rng)
        self.atomically(link, commands, [("EVAL", self.SCRIPT, len(self.keys), *self.keys, json.dumps(commands))])


class Transactions(Objects):
    def kinds(self):
        return [LogsInOneSlot if self.mode.redirects else objects.Logs]
