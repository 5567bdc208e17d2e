"""Applications with an invariant on their final data."""
from consistency.outcomes import Refused

from .. import report
from .base import Application


class Transfers(Application):
    """Transactions and scripts move amounts between accounts, whose sum stays 0, also through a power failure."""

    needs_current_reads = True
    SCRIPT = "redis.call('DECRBY', KEYS[1], ARGV[1]) return redis.call('INCRBY', KEYS[2], ARGV[1])"

    def __init__(self, *args):
        super().__init__(*args)
        self.accounts = [f"{self.name}:{i}" for i in range(6)]
        self.wrong_reads = []

    def _transfer(self, link):
        (source, target), amount = self.rng.sample(self.accounts, 2), self.rng.randint(1, 1000)
        link.pipeline(self.rng.choice([[("MULTI",), ("DECRBY", source, amount), ("INCRBY", target, amount), ("EXEC",)],
                                       [("EVAL", self.SCRIPT, 2, source, target, amount)] * self.rng.randint(1, 3)]))

    def _reset(self, link):
        amounts = [self.rng.randint(1, 1000) for _ in self.accounts[1:]]
        link("MSET", *(word for pair in zip(self.accounts, [-sum(amounts), *amounts]) for word in pair))

    def _audit(self, link):
        self._note(link, link("MGET", *self.accounts))

    def _audit_both_ways(self, link):
        self._audit(link)
        self._note(link, link.pipeline([("MULTI",), *(("GET", account) for account in self.accounts), ("EXEC",)])[-1])

    def _note(self, link, balances):
        if sum(int(balance or 0) for balance in balances) != 0:
            self.wrong_reads.append(balances)
            report.log(f"{self.name}: {link.node} shows balances that do not add up to 0")

    def clients(self):
        # An MSET would repair the balances after half a transfer, so only some rounds have it.
        return [self._transfer, self.rng.choice([self._transfer, self._transfer, self._reset]), self._audit_both_ways]

    def check_backup(self, link, source):
        self._audit(link)

    def check(self, link):
        self._audit(link)
        if self.wrong_reads and (self.round.is_exact or self.mode.has_one_writer):
            report.violation("atomicity", f"{self.name}: the balances {self.wrong_reads[0]} do not add up to 0")


class Ledger(Application):
    """Entries that WAITAOF has confirmed survive every round."""

    def __init__(self, *args):
        super().__init__(*args)
        self.keys = [f"{self.name}:{i}" for i in range(3)]
        self.confirmed = set()

    def _append(self, link):
        entry, peers = f"entry{next(self.numbers)}", int(self.mode.is_cluster)
        link("RPUSH", self.rng.choice(self.keys), entry)
        link.takes_any_error = True  # a node that has become a replica refuses WAITAOF, as in Redis
        local, remote = link("WAITAOF", 1, peers, 3000)
        link.takes_any_error = False
        if local == 1 and remote >= peers:
            self.confirmed.add(entry)

    def clients(self):
        return [self._append] * 2

    def check(self, link):
        if lost := self.confirmed - {entry for key in self.keys for entry in link("LRANGE", key, 0, -1)}:
            report.violation("confirmed-data", f"{self.name} lacks {sorted(lost)[:5]}, which WAITAOF had confirmed")


class Expiry(Application):
    """A key or field with a short TTL ends, and one with a long TTL keeps it."""

    LATE_MS = 4000000000000

    def __init__(self, *args):
        super().__init__(*args)
        self.short, self.long = [], []

    def _write(self, link):
        key, ttl_ms = f"{self.name}:{next(self.numbers)}", self.rng.randint(1, 200)
        if self.rng.random() < 0.2:
            link.pipeline([("MULTI",), ("SET", key, 1, "PX", ttl_ms), ("PEXPIREAT", key, self.LATE_MS), ("EXEC",)])
            self.long.append(key)
            return
        self.short.append(key)
        link.pipeline(self.rng.choice([
            [("SET", key, 1, "PX", ttl_ms)], [("MULTI",), ("INCR", key), ("PEXPIRE", key, ttl_ms), ("EXEC",)],
            [("MULTI",), ("HSET", key, "f", 1), ("HPEXPIRE", key, ttl_ms, "FIELDS", 1, "f"), ("EXEC",)]]))

    def clients(self):
        return [self._write]

    def check(self, link):
        expected = {} if "step_clock" in self.round.faults else dict.fromkeys(self.short, -2)
        if self.round.is_exact and (self.mode.has_wal or not self.deployment.setup["fill"]):
            expected |= dict.fromkeys(self.long, self.LATE_MS)
        for key, found in zip(expected, link.pipeline([("PEXPIRETIME", key) for key in expected]) if expected else []):
            if found != expected[key]:
                report.violation("expiry", f"PEXPIRETIME {key} is {found}, not {expected[key]}")


class Merges(Application):
    """All nodes write the same keys. No increment and no addition is lost or counted twice."""

    def __init__(self, *args):
        super().__init__(*args)
        self.nodes = self.deployment.nodes
        self.acknowledged, self.possible = set(), set()

    def _add(self, link):
        item = f"item{next(self.numbers)}"
        self.possible.add(item)
        try:
            link.pipeline([("MULTI",), ("INCR", f"{self.name}:count"), ("SADD", f"{self.name}:set", item),
                           ("RPUSH", f"{self.name}:list", item), ("EXEC",)])
        except Refused:
            self.possible.remove(item)
            raise
        self.acknowledged.add(item)

    def _conflict(self, link):
        """The comparison of the nodes checks these keys."""
        kind, n = self.rng.randrange(5), self.rng.randrange(4)
        key = f"{self.name}:shared{kind}"
        link(*self.rng.choice([("DEL", key)] + 3 * [
            [("SET", key, n), ("INCRBY", key, n)], [("HINCRBY", key, n, 1), ("HDEL", key, n)],
            [("ZINCRBY", key, 1, n), ("ZPOPMIN", key)], [("LPUSH", key, n), ("RPOP", key)],
            [("JSON.MERGE", key, "$", f'{{"f{n}":[{n}]}}'), ("JSON.DEL", key, f"$.f{n}")]][kind]))

    def clients(self):
        return [self._add, self._conflict] * 3

    def check(self, link):
        count, members = int(link("GET", f"{self.name}:count") or 0), set(link("SMEMBERS", f"{self.name}:set"))
        items = link("LRANGE", f"{self.name}:list", 0, -1)
        is_whole = self.acknowledged <= members == set(items) and count == len(items)
        if not members <= self.possible or len(set(items)) < len(items) or (self.round.is_exact and not is_whole):
            report.violation("merge", f"{self.name}: {len(self.acknowledged)} of {len(self.possible)} were acknowledged; the counter "
                                      f"is {count}, the set has {len(members)} and the list {len(items)}")
