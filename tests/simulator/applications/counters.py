"""A leaderboard and a hash of counters, which lose members whenever their client gets to another node."""
import collections

from consistency.outcomes import Unknown

from .. import bulk, report
from .base import Application

WATCHED = 12  # members, which the client increments

# For each type, the commands that increment, remove and read a member.
TYPES = {
    "board": lambda key, member: (("ZINCRBY", key, 1, member), ("ZREM", key, member), ("ZSCORE", key, member)),
    "counts": lambda key, member: (("HINCRBY", key, member, 1), ("HDEL", key, member), ("HGET", key, member)),
}
FOR_EACH = "for i = ARGV[2], ARGV[3], ARGV[4] do redis.call(%s) end"
CREATE = {"board": FOR_EACH % "'ZINCRBY', KEYS[1], 1, ARGV[1] .. i", "counts": FOR_EACH % "'HINCRBY', KEYS[1], ARGV[1] .. i, 1"}
REMOVE = {"board": FOR_EACH % "'ZREM', KEYS[1], ARGV[1] .. i", "counts": FOR_EACH % "'HDEL', KEYS[1], ARGV[1] .. i"}


class Counters(Application):
    """A watched member has the increments since its last removal. The comparison of the nodes checks the others."""

    SIZE, REMOVED_ONE_IN = 200, 3

    def __init__(self, deployment, name, rng):
        super().__init__(deployment, name, rng)
        if self.mode.redirects:  # the steps aim at the primary of that partition
            self.name = f"{deployment.name(bulk.FAMILY)}:{name}"
        self.kind = self.rng.choice(list(TYPES))
        self.key, self.host = f"{self.name}:{self.kind}", None
        self.counts = collections.Counter()
        self.doubtful = set()  # members with a command that may have run, or may yet

    def _create(self, link):
        link("EVAL", CREATE[self.kind], 1, self.key, "idle", 1, self.SIZE, 1)
        self.host = link.node

    def _act(self, link):
        if link.node != self.host:
            step = self.REMOVED_ONE_IN
            link("EVAL", REMOVE[self.kind], 1, self.key, "idle", self.rng.randint(1, step), self.SIZE, step)
            self.host = link.node
        member, is_removal = f"watched{self.rng.randrange(WATCHED)}", self.rng.random() < 0.2
        try:
            link(*TYPES[self.kind](self.key, member)[is_removal])
        except Unknown:
            self.doubtful.add(member)
            raise
        self.counts[member] = 0 if is_removal else self.counts[member] + 1

    def clients(self):
        return [self._act]

    def start(self):
        self.deployment.insist(self.name, self._create, self.nodes)
        return super().start()

    def check(self, link):
        members = sorted(self.counts.keys() - self.doubtful) if self.round.is_exact else []
        for member in members:
            if (found := int(link(*TYPES[self.kind](self.key, member)[2]) or 0)) != self.counts[member]:
                report.violation("counter", f"{member} of {self.key} is {found}, not {self.counts[member]}")


class ManyCounters(Counters):
    """With several writers, a removal leaves metadata if another node has incremented the member. Background work finds that by
    samples, which takes many seconds where it is a small share of a large collection."""

    SIZE, REMOVED_ONE_IN = 30000, 12
