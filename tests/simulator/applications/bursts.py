"""Pipelines of short commands on one shard, which its worker runs together in one transaction."""
import itertools

from consistency.outcomes import Error, Refused, Unknown

from .. import report
from .base import Application

# It has a HyperLogLog's header and too few registers. PFADD finds that out late, and rolls its transaction back.
DAMAGED = b"HYLL\1" + bytes(11) + b"\x40\0"


class Bursts(Application):
    """Every increment counts once and in order, although commands between them fail."""

    def __init__(self, *args):
        super().__init__(*args)
        self.counts = {}  # of each counter: how many increments were acknowledged, and how many more may have run

    def _draw(self, counter, damaged):
        others = [("GET", counter), ("LPUSH", damaged, 1), ("PFADD", damaged, 1), ("SET", damaged, DAMAGED)]
        return [self.rng.choice(others) if self.rng.random() < 0.1 else ("INCR", counter) for _ in range(self.rng.randint(2, 50))]

    def _send(self, link, tag):
        counter, damaged = f"{tag}:counter", f"{tag}:damaged"
        link.answers += tuple({"WRONGTYPE", "INVALIDOBJ"} - set(link.answers))
        link("SET", damaged, DAMAGED)
        results = link.exchange(self._draw(counter, damaged))
        replies = [result.reply for result in results if result.request[0] == "INCR"]
        numbers = [reply for reply in replies if not isinstance(reply, Error)]
        doubts = sum(isinstance(reply, Unknown) for reply in replies)
        acknowledged, doubtful = self.counts.get(counter, (0, 0))
        self.counts[counter] = acknowledged + len(numbers), doubtful + doubts
        if not self.round.faults and doubtful + doubts == 0 and any(b != a + 1 for a, b in itertools.pairwise(numbers)):
            report.violation("burst", f"the increments of {counter} answered {numbers}")
        for result in results:
            if isinstance(result.reply, (Refused, Unknown)):
                raise result.reply

    def clients(self):
        tags = [f"{self.name}:{{{self.name}{i}}}" for i in range(2)]
        return [lambda link, tag=tag: self._send(link, tag) for tag in tags]

    def check(self, link):
        for counter, (acknowledged, doubtful) in self.counts.items():
            found = int(link("GET", counter) or 0)
            if found > acknowledged + doubtful or (self.round.is_exact and found < acknowledged):
                report.violation("burst", f"{counter} is {found} after {acknowledged} increments and {doubtful} doubtful ones")
