"""Queues with blocking consumers. Every job is delivered once or is still queued.

The exception is a pop whose reply no client has read. If a fault has cut it off, it may have taken any job. If its client has left,
it may have taken only a job that was there by then.
"""
import collections
import math

from consistency.outcomes import Error, Refused, Unknown

from .. import report
from ..world import now
from .base import Application

Push = collections.namedtuple("Push", "queue invoked completed")


class Jobs(Application):
    def __init__(self, *args):
        super().__init__(*args)
        self.queues = [f"{self.name}:{priority}" for priority in ("high", "low", "bulk")[:self.rng.randint(1, 3)]]
        self.pushed, self.doubtful = {}, set()
        self.delivered = []  # the job and the time
        self.unread_pops = []  # from when and until when each may have taken a job

    def produce(self, link):
        job, queue = f"job{next(self.numbers)}", self.rng.choice(self.queues)
        push = ("LPUSH", queue, job)
        result = link.exchange(self.rng.choice([[push], [push], [("MULTI",), ("INCR", f"{self.name}:count"), push, ("EXEC",)]]))[-1]
        if isinstance(result.reply, Unknown):
            self.doubtful.add(job)
        if isinstance(result.reply, Error):
            raise result.reply
        self.pushed[job] = Push(queue, result.invoked, result.completed)

    def consume(self, link):
        invoked = now()
        try:
            if reply := link("BRPOP", *self.queues, self.rng.choice([0.01, 0.5])):
                self.delivered.append((reply[1], now()))
        except Unknown as error:
            if self.round.faults or error.code == "timeout":
                self.unread_pops.append((invoked, math.inf))
            raise

    def clients(self):
        return [self.produce] * 2 + [self.consume] * 3

    def _gone_by(self, push):
        """Returns when a later job of the same queue was delivered."""
        later = (time for job, time in self.delivered
                 if (other := self.pushed.get(job)) and other.queue == push.queue and other.invoked > push.completed)
        return next(later, math.inf)

    def check(self, link):
        """A prefix of the history may lack a job's push or its pop, but it has no job twice and none that was refused."""
        queued = [job for queue in self.queues for job in link("LRANGE", queue, 0, -1)]
        seen = collections.Counter(queued + [job for job, _ in self.delivered if self.round.is_exact])
        for job, count in seen.items():
            if count > (job in self.pushed or job in self.doubtful):
                report.violation("job-repeated", f"{self.name}: {job} came {count} times; {self.pushed.get(job, 'refused')}")
        if self.round.is_exact:
            self._check_losses(seen)

    def _check_losses(self, seen):
        pops = sorted(self.unread_pops, key=lambda pop: pop[1])
        for gone, job, push in sorted((self._gone_by(push), job, push) for job, push in self.pushed.items() if job not in seen):
            if taker := next((pop for pop in pops if pop[0] <= gone and push.invoked < pop[1]), None):
                pops.remove(taker)
            else:
                report.violation("job-lost", f"{job} is gone, and no waiting consumer can have taken it; {push}")


class ImpatientJobs(Jobs):
    """Consumers leave while they are blocked."""

    def _wait_and_leave(self, link):
        with self.connect() as consumer:
            number, invoked, left = consumer("CLIENT", "ID"), now(), math.inf
            consumer.seconds = self.rng.choice([0.002, 0.02])
            reply = consumer.exchange([("BRPOP", *self.queues, 0)])[0].reply
            if isinstance(reply, list):
                self.delivered.append((reply[1], now()))
            elif not isinstance(reply, Refused):
                # Redis too can run a pop after the close, if it has not yet read it.
                try:
                    if link.node == consumer.node and " flags=b " in link("CLIENT", "LIST", "ID", number):
                        left = now()
                finally:
                    self.unread_pops.append((invoked, left))

    def _act(self, link):
        self.rng.choice([self._wait_and_leave, self._wait_and_leave, self.consume])(link)
        if self.rng.random() < 0.5:
            self.produce(link)

    def clients(self):
        return [self._act] * self.rng.randint(1, 2)
