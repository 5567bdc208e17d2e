"""What applications did, and what went wrong in it. The checker knows nothing of the store.

Programs append lines of the form `NAME EVENT ARGUMENT...` to one file, each with one write. NAME is `application/route`.

    sent JOB         before each attempt to enqueue the job
    accepted JOB     an attempt has succeeded
    run JOB          a worker has run it; without JOB, the job had lost its data
    drained          the producer has stopped, and the queue is empty
    held FROM UNTIL  a client held the lock and its lease was valid, in seconds of CLOCK_MONOTONIC
    counted VALUE    the reply to INCR, on a key that one client uses
    fault            the trial has just broken the primary
    exited           a worker process has ended, and is started again
    error TEXT       an error that the application saw; no violation
"""
import collections
import dataclasses

# The jobs that an application's two workers hold. Each of Sidekiq's runs one, and then sends a pop whose outcome is uncertain.
# Celery prefetches four for each, beside the running ones and one being popped.
CAPACITY = {"bullmq": 2, "stream": 2, "sidekiq": 4, "celery": 11}
# Sidekiq and Celery remove a job with BRPOP before they run it. BullMQ and Celery repeat one whose end they could not record.
RISKS = {"bullmq": ["doubled"], "sidekiq": ["lost"], "celery": ["lost", "doubled"]}


def far_from(jobs, marks, before, after):
    """The jobs whose numbers are in no range (mark - before, mark + after]."""
    return [job for job in jobs if not any(mark - before < int(job) <= mark + after for mark in marks)]


@dataclasses.dataclass
class Application:
    sent: collections.Counter = dataclasses.field(default_factory=collections.Counter)
    accepted: set = dataclasses.field(default_factory=set)
    runs: collections.Counter = dataclasses.field(default_factory=collections.Counter)
    holds: list = dataclasses.field(default_factory=list)
    counts: list = dataclasses.field(default_factory=list)
    errors: collections.Counter = dataclasses.field(default_factory=collections.Counter)
    heads: list = dataclasses.field(default_factory=list)  # at each fault, the last job that had run
    tails: list = dataclasses.field(default_factory=list)  # and the last one that had been accepted
    fatals: list = dataclasses.field(default_factory=list)  # the errors at which a worker gave up
    emptied: int = 0
    exits: int = 0
    is_drained: bool = False

    def record(self, event, argument):
        if event == "sent":
            self.sent[argument] += 1
        elif event == "accepted":
            self.accepted.add(argument)
        elif event == "run" and not argument:
            self.emptied += 1
        elif event == "run":
            self.runs[argument] += 1
        elif event == "drained":
            self.is_drained = True
        elif event == "held":
            self.holds.append(tuple(map(float, argument.split())))
        elif event == "counted":
            self.counts.append(int(argument))
        elif event == "fault":
            self.heads.append(self.head())
            self.tails.append(self.head() + self.backlog())
        elif event == "exited":
            self.exits += 1
        elif event == "fatal":
            self.fatals.append(argument)
        elif event == "error":
            self.errors[argument] += 1
        else:
            raise ValueError(f"unknown event {event!r}")

    def progress(self):
        return len(self.runs) + len(self.holds) + len(self.counts)

    def head(self):
        return max(map(int, self.runs), default=0)

    def backlog(self):
        """How many jobs the workers are behind the producer, if both go by the jobs' numbers."""
        return max(map(int, self.accepted), default=0) - self.head()

    def lost(self):
        """Accepted jobs that have not run. They are lost only once the queue has had time to drain."""
        return sorted(self.accepted - set(self.runs))

    def doubled(self):
        """A job for each run beyond the attempts to enqueue it. An attempt that failed may have taken effect."""
        return sorted((self.runs - self.sent).elements())

    def overlaps(self):
        """Holds that began before an earlier one had ended."""
        found, busy_until = [], 0.0
        for begin, end in sorted(hold for hold in self.holds if hold[0] < hold[1]):
            if begin < busy_until:
                found.append((begin, end))
            busy_until = max(busy_until, end)
        return found

    def regressions(self):
        """Replies to INCR that do not exceed the one before."""
        return [(before, after) for before, after in zip(self.counts, self.counts[1:]) if after <= before]

    def violations(self):
        """{kind: instances}, without the kinds that have none."""
        found = {"lost": self.lost(), "doubled": self.doubled(), "overlaps": self.overlaps(),
                 "regressions": self.regressions(), "emptied": self.emptied, "exits": self.exits}
        return {kind: instances for kind, instances in found.items() if instances}

    def is_finished(self):
        return not self.sent or self.is_drained and not self.lost()


class History(collections.defaultdict):
    """{name: Application} of a file that may still grow."""

    def __init__(self, path):
        super().__init__(Application)
        self.path = path
        self._offset = 0
        self.update_from_file()

    def update_from_file(self):
        with open(self.path, "rb") as file:
            file.seek(self._offset)
            lines = file.read().split(b"\n")[:-1]
        for line in lines:
            self._offset += len(line) + 1
            name, event, *argument = line.decode().split(" ", 2)
            self[name].record(event, "".join(argument))
        return self

    def note(self, names, event):
        with open(self.path, "a", encoding="ascii") as file:
            file.write("".join(f"{name} {event}\n" for name in names))

    def violations(self):
        """{name: {kind: instances}}; empty if all is right."""
        return {name: found for name, application in self.items() if (found := application.violations())}

    def violations_beyond_flight(self):
        """Like violations(), without what an application risks for the jobs that its workers held at a fault.
        They take jobs in order, so those are the jobs around the last one that had run."""
        left = {}
        for name, found in self.violations().items():
            program = name.split("/")[0]
            for kind, instances in found.items():
                if kind in RISKS.get(program, []):
                    instances = far_from(instances, self[name].heads, CAPACITY[program], CAPACITY[program])
                if instances:
                    left.setdefault(name, {})[kind] = instances
        return left

    def lost_and_doubled(self, route):
        return sum(len(application.lost()) + len(application.doubled()) + application.emptied
                   for name, application in self.items() if name.endswith("/" + route))

    def table(self):
        row = "{:26} {:>6} {:>5} {:>8} {:>9} {:>12} {:>7} {:>6}".format
        return "\n".join([row("", "done", "lost", "doubled", "overlaps", "regressions", "errors", "exits"), *(
            row(name, a.progress(), len(a.lost()), len(a.doubled()), len(a.overlaps()), len(a.regressions()), a.errors.total(),
                a.exits)
            for name, a in sorted(self.items()))])
