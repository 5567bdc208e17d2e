"""The successor's history stands."""
from .. import report
from .base import Application


class History(Application):
    """Each transaction creates a key and its twin. When the client gets to another node, it writes the latest keys again.

    Such a write stays once WAITAOF has confirmed it. If that node lacked the twin, the former primary had not sent the
    transaction, which now conflicts. So the twin must stay away too.
    """

    LATEST, LATE_MS = 24, 4000000000000

    def __init__(self, *args):
        super().__init__(*args)
        self.created, self.node, self.expected = [], None, {}

    def _create(self, link):
        key = f"{self.name}:{next(self.numbers)}"
        link.pipeline([("MULTI",), self.rng.choice([("SET", key, 1), ("INCRBY", key, 3)]), ("SET", f"{key}:twin", 1), ("EXEC",)])
        self.created = [*self.created, key][-self.LATEST:]

    def _overwrite(self, link):
        results = {}
        for key in self.created:
            last, results[key] = self.rng.choice([(("DEL", key), [None, -2]), (("PEXPIREAT", key, self.LATE_MS), ["0", self.LATE_MS])])
            has_twin = link.pipeline([("MULTI",), ("EXISTS", f"{key}:twin"), ("SET", key, 0), last, ("EXEC",)])[-1][0]
            results[f"{key}:twin"] = ["1", -1] if has_twin else [None, -2]
        self.created = []
        link.takes_any_error = True  # a node that has become a replica refuses WAITAOF, as in Redis
        is_confirmed = min(link("WAITAOF", 1, 1, 3000)) >= 1
        link.takes_any_error = False
        self.expected |= results if is_confirmed else {}

    def _act(self, link):
        if self.node != link.node and self.created:
            self._overwrite(link)
        self.node = link.node
        self._create(link)

    def clients(self):
        return [self._act]

    def check(self, link):
        for key, expected in self.expected.items():
            if (found := link.pipeline([("GET", key), ("PEXPIRETIME", key)])) != expected:
                report.violation("history", f"{key} has the value and expiry {found}, but a later primary has left {expected}")
                return
