"""What applications did, and what went wrong in it. The checker knows nothing of the store or of the faults.

Programs append lines of the form `NAME EVENT ARGUMENT...` to one file, each with one write. NAME is `application/route`.

    sent JOB         before each attempt to enqueue the job
    accepted JOB     an attempt has succeeded
    run JOB          a worker has run it
    drained          the producer has stopped, and the queue is empty
    held FROM UNTIL  a client held the lock and its lease was valid, in seconds of CLOCK_MONOTONIC
    counted VALUE    the reply to INCR, on a key that one client uses
    error TEXT       an error that the application saw; no violation
"""
import collections
import dataclasses


@dataclasses.dataclass
class Application:
    sent: collections.Counter = dataclasses.field(default_factory=collections.Counter)
    accepted: set = dataclasses.field(default_factory=set)
    runs: collections.Counter = dataclasses.field(default_factory=collections.Counter)
    holds: list = dataclasses.field(default_factory=list)
    counts: list = dataclasses.field(default_factory=list)
    errors: collections.Counter = dataclasses.field(default_factory=collections.Counter)
    is_drained: bool = False

    def record(self, event, argument):
        if event == "sent":
            self.sent[argument] += 1
        elif event == "accepted":
            self.accepted.add(argument)
        elif event == "run":
            self.runs[argument] += 1
        elif event == "drained":
            self.is_drained = True
        elif event == "held":
            self.holds.append(tuple(map(float, argument.split())))
        elif event == "counted":
            self.counts.append(int(argument))
        elif event == "error":
            self.errors[argument] += 1
        else:
            raise ValueError(f"unknown event {event!r}")

    def progress(self):
        return len(self.runs) + len(self.holds) + len(self.counts)

    def backlog(self):
        """How many jobs the workers are behind the producer, if both go by the jobs' numbers."""
        return max(map(int, self.accepted), default=0) - max(map(int, self.runs), default=0)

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
                 "regressions": self.regressions()}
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

    def violations(self):
        """{name: {kind: instances}}; empty if all is right."""
        return {name: found for name, application in self.items() if (found := application.violations())}

    def lost_and_doubled(self, route):
        return sum(len(application.lost()) + len(application.doubled())
                   for name, application in self.items() if name.endswith("/" + route))

    def table(self):
        row = "{:26} {:>6} {:>5} {:>8} {:>9} {:>12} {:>7}".format
        return "\n".join([row("", "done", "lost", "doubled", "overlaps", "regressions", "errors"), *(
            row(name, a.progress(), len(a.lost()), len(a.doubled()), len(a.overlaps()), len(a.regressions()), a.errors.total())
            for name, a in sorted(self.items()))])
