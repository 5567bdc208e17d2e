"""One writer, one history: what each copy may have, and where a write may end up that a fault has taken from the data."""
import collections
import math
import re

from consistency.outcomes import Error, Refused, Unknown, has_failed

from .. import bulk, loop, report
from ..prefixes import Order, Terms, Write
from ..world import now
from .base import Application

STRINGS = 8
# For each type, the commands that add a token and that read all. Strings are the cheapest to read, so only they are polled.
TYPES = {
    "string": (lambda key, token: ("APPEND", key, token), lambda key: ("GET", key)),
    "list": (lambda key, token: ("RPUSH", key, token), lambda key: ("LRANGE", key, 0, -1)),
    "set": (lambda key, token: ("SADD", key, token), lambda key: ("SMEMBERS", key)),
    "hash": (lambda key, token: ("HSET", key, token, 1), lambda key: ("HKEYS", key)),
}
TOKEN = re.compile(r"<\w+\.\d+>")
WAIT_MS, WAIT_TRIES = 300, 40

# Whoever sees the tokens `shown` must find their predecessors among `found`, which is the content of `keys`.
View = collections.namedtuple("View", "check source shown keys found")
# What a connection has found on a primary, and then written there.
Start = collections.namedtuple("Start", "host time log_size keys found writes")


def _tokens(replies):
    return frozenset(TOKEN.findall(str(replies)))


class History(Application):
    """Clients add tokens to keys of all shards: one by one, in pipelines, and with WAIT. Others read the replicas."""

    def __init__(self, deployment, name, rng):
        super().__init__(deployment, name, rng)
        self.label, self.is_spread = name, self.mode.redirects and self.mode.copies == self.mode.nodes
        if self.mode.redirects:  # the steps aim at the primary of that partition
            self.name = f"{deployment.name(bulk.FAMILY)}:{name}"
        kinds = ["string"] * STRINGS + ["list", "set", "hash"]
        self.types = {f"{name if self.is_spread and i else self.name}:{kind}{i}": kind for i, kind in enumerate(kinds)}
        self.strings = list(self.types)[:STRINGS]
        self.writes, self.views, self.starts = {}, {}, {}  # by token, by content, and by connection
        self.backups = []
        self.pipelines = self.rng.choice([0, 0.5])  # their share

    def _read_all(self, link):
        """Returns the keys that the node serves, and their tokens."""
        results = link.exchange([TYPES[kind][1](key) for key, kind in self.types.items()])
        replies = {result.request[1]: result.reply for result in results if not str(result.reply).startswith("MOVED")}
        for failure in filter(has_failed, replies.values()):
            raise failure
        return tuple(replies), _tokens(list(replies.values()))

    # Writers

    def _start_of(self, link):
        if link not in self.starts:
            self.starts[link] = Start(link.node, now(), report.log_size(), *self._read_all(link), [])
        if not self.starts[link].keys:
            raise Refused("MOVED")
        return self.starts[link]

    def _send(self, link, count):
        """Sends that many writes at once."""
        start, position, writes = self._start_of(link), report.log_size(), []
        for key, number in zip(self.rng.choices(start.keys, k=count), self.numbers):
            writes.append(Write(f"<{self.label}.{number}>", key, link.node, link.number, number, now(), (position, position)))
        results = link.exchange([TYPES[self.types[write.key]][0](write.key, write.token) for write in writes])
        for write, result in zip(writes, results):
            if not has_failed(result.reply):
                write.is_accepted, write.acknowledged, write.log_span = True, result.completed, (position, report.log_size())
            elif result.reply.code == "closed":
                write.is_accepted = self.round.refuses_nothing
            if not isinstance(result.reply, Refused):
                self.writes[write.token] = write
                start.writes.append(write)
        for failure in filter(has_failed, (result.reply for result in results)):
            raise failure
        return writes

    def _write(self, link):
        if self.rng.random() < self.pipelines:
            self._send(link, self.rng.randint(2, 6))
        else:
            for _ in range(2):
                self._send(link, 1)

    def _write_and_wait(self, link):
        """Like a retry loop, it asks again after an error. In cluster mode, the connection outlasts a failover."""
        writes = self._send(link, self.rng.randint(1, 3))
        link.takes_any_error = True  # a node that has become a replica refuses WAIT, as in Redis
        for _ in range(WAIT_TRIES):
            result, = link.exchange([("WAIT", 1, WAIT_MS)])
            if not has_failed(result.reply) and result.reply > 0:
                for write in writes:
                    write.confirmed = now()
                break
            if result.completed is None or self.round.is_over:
                raise Unknown("unconfirmed")
            loop.sleep(WAIT_MS / 1000 if has_failed(result.reply) else 0)
        link.takes_any_error = False

    # Readers

    def _poll(self, node):
        """One MGET shows one instant. Otherwise the later reads must have what the first one has implied."""
        with self.deployment.reader(node) as link:
            while not self.round.is_over:
                if self.is_spread or self.rng.random() < 0.2:
                    shown = _tokens(link("GET", self.rng.choice(self.strings)))
                    found, is_instant = _tokens(link.pipeline([("GET", key) for key in self.strings])), False
                else:
                    shown = found = _tokens(link("MGET", *self.strings))
                    is_instant = True
                self.views.setdefault((node, is_instant, shown, found), now())
                self._pause()

    def _watch(self, node):
        while not self.round.is_over:
            try:
                self._poll(node)
            except Error:
                loop.sleep(self.rng.random() * 0.2)

    def _readable(self):
        """Any member can become a replica."""
        return self.deployment.nodes * self.mode.is_cluster + self.deployment.followers

    def clients(self):
        return [self._write, self._write_and_wait if self.mode.is_cluster else self._write]

    def start(self):
        return super().start() + [loop.start(self._watch, node) for node in self._readable()]

    def check_backup(self, link, source):
        keys, found = self._read_all(link)
        self.backups.append(View("prefix-backup", source, found, keys, found))

    # Checks

    def _resolve(self, tokens, source):
        if unknown := tokens - self.writes.keys():
            report.abort("refused-write", f"{source} has {min(unknown)}, which was refused")
        return set(map(self.writes.get, tokens))

    def _check_prefixes(self, order, final):
        """Shards run their parts of a pipeline side by side, so a node's readers do not judge its own writes. Between two reads,
        a node can give up writes that the cluster has lost."""
        views = [View("prefix-failover" if self.round.failovers else "prefix-recovery", "the final data", final, self.types, final),
                 *self.backups]
        for (node, is_instant, shown, found), time in self.views.items():
            source = f"{node} at {time:.6f}"
            shown = {write.token for write in self._resolve(shown if is_instant else shown & final, source) if write.host != node.host}
            views.append(View("prefix-read", source, shown, self.strings, found))
        for view in (view for view in views if view.check not in report.violations):
            absent = {write for write in map(self.writes.get, self.writes.keys() - view.found) if write.key in view.keys}
            if hole := order.find_hole(self._resolve(view.shown, view.source), absent):
                report.violation(view.check, f"{view.source} {hole}")

    def _find_dropped(self, order, terms, final):
        """Yields the writes that a primary lacked after their reply, with its view. That primary must have been in the final
        history, which a later write of its term shows."""
        for start in self.starts.values():
            term = terms.of(start.host, start.log_size, start.log_size)
            if any(write.token in final and write.acknowledged < math.inf and order.term_of[write] == term for write in start.writes):
                yield from ((write, start) for token, write in self.writes.items()
                            if write.acknowledged <= start.time and write.key in start.keys and token not in start.found)

    def _check_unconfirmed(self, write, lack):
        if write.confirmed < math.inf and self.round.keeps_confirmed:
            report.violation("confirmed-write", f"{lack} {write}, which WAIT confirmed at {write.confirmed:.6f}")

    def _check_loss(self, write, saved):
        """The write was acknowledged, and is not in the data."""
        round_ = self.round
        self._check_unconfirmed(write, "the cluster lacks")
        if self.mode.is_strong:
            if round_.is_exact:
                report.violation("lost-write", f"the cluster lacks {write}")
        elif write.host in round_.forgetful_hosts | round_.erased_hosts or (round_.failovers and write.token in saved[write.host]):
            pass
        elif write.host in round_.killed_hosts:
            report.violation("killed-write", f"the death of the processes has lost {write}")
        elif round_.failovers:
            report.violation("unsent-write", f"{write} is neither in the data nor in the unsent files of its node")
        else:
            report.violation("lost-write", f"without a failover, the data lacks {write}")

    def _read_final(self, link):
        if not self.is_spread:
            return self._read_all(link)[1]
        with self.deployment.reader(self.deployment.nodes[0]) as reader:
            return self._read_all(reader)[1]

    def check(self, link):
        final, terms = self._read_final(link), Terms(report.log_bytes_since(0))
        order = Order(self.writes.values(), terms)
        report.log(f"{self.label}: {len(final)} of {len(self.writes)} writes are in the data; WAIT has confirmed "
                   f"{sum(write.confirmed < math.inf for write in self.writes.values())}; {len(self.views)} reads differ")
        self._check_prefixes(order, final)
        for write, start in self._find_dropped(order, terms, final):
            lack = f"at {start.time:.6f}, host {start.host} led without"
            self._check_unconfirmed(write, lack)
            if write.token in final:
                report.violation("history", f"{lack} {write}, yet it has arrived")
        saved = {node.host: _tokens(node.unsent_files()) for node in self.deployment.nodes}
        for write in self.writes.values():
            if write.acknowledged < math.inf and write.token not in final:
                self._check_loss(write, saved)
