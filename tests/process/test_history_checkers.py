"""The objects of consistency/ against a server that is a script of replies: each anomaly is found, and its lawful twin is not."""
import itertools
import random

import pytest

import harness
import linearizability
from consistency import objects
from consistency.outcomes import Error, Refused, Result, Unknown
from linearizability import Operation

FAILED, UNKNOWN = Refused("READONLY"), Unknown("TimeoutError")


class Script:
    """Stands in for a connection."""

    def __init__(self, invoked, completed, reply):
        self.invoked, self.completed, self.reply = invoked, completed, reply

    def exchange(self, requests):
        return [Result("node", words, self.invoked, self.completed, self.reply) for words in requests]


def is_accepted(kind, *steps):
    """A step is a command and its reply. It takes a second after the one before, unless it has its own two times."""
    chosen = kind("k")
    for i, (command, reply, *times) in enumerate(steps):
        try:
            chosen.call(Script(*(times or (2 * i, 2 * i + 1)), reply), *command.split())
        except Error:
            pass
    return not chosen.violations([])


def entries(*values):
    return [["0-1", ["f", value]] for value in values]


ACQUIRE, READ_GROUP = "SET k {} NX PX 300".format, "XREADGROUP GROUP g c STREAMS k >"
GROUP = [("XGROUP CREATE k g 0", "OK"), ("XADD k * f a", "0-1")]
# The object; the steps; a last step that is lawful, and one that is not.
ANOMALIES = {
    "a stale read": (objects.Register, [("SET k a", "OK"), ("SET k b", "OK")], ("GET k", "a", 2.5, 9), ("GET k", "a")),
    "a failed write takes effect": (objects.Register, [("SET k a", FAILED)], ("GET k", None), ("GET k", "a")),
    "an unknown write is seen and then lost": (objects.Register, [("SET k a", UNKNOWN), ("GET k", "a")], ("GET k", "a"), ("GET k", None)),
    "an unknown write takes effect twice": (
        objects.Register, [("SET k a", UNKNOWN), ("GET k", None), ("GET k", "a"), ("SET k b", "OK")], ("GET k", "b"), ("GET k", "a")),
    "a write is seen before it is sent": (objects.Register, [("SET k a", UNKNOWN, 5, 6)], ("GET k", "a", 1, 5.5), ("GET k", "a", 1, 2)),
    "two win one compare-and-set": (
        objects.Register, [("SET k a", "OK"), ("SET k b IFEQ a", "OK", 2, 9)], ("SET k c IFEQ a", None, 2, 9), ("SET k c IFEQ a", "OK", 2, 9)),
    "a number is given twice": (objects.Counter, [("INCR k", 1, 0, 9)], ("INCR k", 2, 0, 9), ("INCR k", 1, 0, 9)),
    "more increments than attempts": (objects.Counter, [("INCR k", UNKNOWN), ("INCR k", FAILED)], ("INCR k", 2), ("INCR k", 3)),
    "a lock is granted twice": (objects.Lock, [(ACQUIRE("a"), "OK", 0, 0.1)], (ACQUIRE("b"), "OK", 0.2, 0.4), (ACQUIRE("b"), "OK", 0.1, 0.2)),
    "an expired lock returns": (objects.LockUnderClockSteps, [(ACQUIRE("a"), "OK"), ("GET k", None)], ("GET k", None), ("GET k", "a")),
    "a job is lost": (objects.Queue, [("RPUSH k:waiting a", 1)], ("LMOVE k:waiting k:active", "a"), ("LMOVE k:waiting k:active", None)),
    "a job is popped twice": (objects.Queue, [("RPUSH k:waiting a", 1), ("BLMOVE k:waiting k:active", UNKNOWN), ("LPOP k:active", "a")],
                              ("BLPOP k:active k:waiting", None), ("BLPOP k:active k:waiting", ["k:waiting", "a"])),
    "a member is popped twice": (objects.Pool, [("SADD k a", 1), ("SADD k b", 1), ("SPOP k", "b")], ("SPOP k", "a"), ("SPOP k", "b")),
    "an entry is delivered twice": (
        objects.Stream, [*GROUP, (READ_GROUP, [["k", entries("a")]])], (READ_GROUP, None), (READ_GROUP, [["k", entries("a")]])),
    "a group is lost": (objects.Stream, GROUP, ("XPENDING k g", [0]), ("XPENDING k g", Error("NOGROUP no such group"))),
}


@pytest.mark.parametrize("name", ANOMALIES)
def test_an_anomaly_is_found(name):
    kind, steps, lawful, anomaly = ANOMALIES[name]
    assert is_accepted(kind, *steps, lawful)
    assert not is_accepted(kind, *steps, anomaly)


@pytest.mark.parametrize("reply, kept, complaint", [
    ([2, 2], 2, None), ([2, 2], 0, "lost"), (FAILED, 0, None), (FAILED, 2, "nobody wrote"),
    (UNKNOWN, 0, None), (UNKNOWN, 2, None), (UNKNOWN, 1, "lost")])
def test_a_transaction_is_kept_as_its_outcome_says(reply, kept, complaint):
    """test_serializable.py has the anomalies of order."""
    logs = objects.Logs("k")
    try:
        logs.atomically(Script(0, 1, reply), [("APPEND", key, "a,") for key in logs.strings[:2]], [("EXEC",)])
    except Error:
        pass
    found = logs.violations([Result("node", None, 2, 3, "a," if i < kept else None) for i in range(len(logs.keys))])
    assert complaint in found[0] if complaint else not found


def by_brute_force(model, history):
    def is_lawful(order):
        state = None
        for op in order:
            ((state, reply),) = model(state, op)
            if op.completed is not None and reply != op.reply:
                return False
        return all(b.completed is None or b.completed >= a.invoked for a, b in itertools.combinations(order, 2))

    known, unknown = ([op for op in history if (op.completed is None) == is_unknown] for is_unknown in (False, True))
    return any(is_lawful(order) for count in range(len(unknown) + 1) for some in itertools.combinations(unknown, count)
               for order in itertools.permutations([*known, *some]))


def test_the_search_agrees_with_trying_every_order():
    rng, model, verdicts = random.Random(harness.environment_seed()), objects.Register("k").model, set()
    for _ in range(harness.long_or_short(20000, 300)):
        history = []
        for _ in range(5):
            old, new, invoked = rng.choice("ab"), rng.choice("ab"), rng.random()
            request, reply = rng.choice([(("GET", "k"), old), (("SET", "k", new), "OK"), (("SET", "k", new, "IFEQ", old), rng.choice(["OK", None]))])
            history.append(Operation("node", request, invoked, None if rng.random() < 0.3 else invoked + rng.random() / 2, reply))
        verdicts.add(verdict := linearizability.violation(model, None, history) is None)
        assert verdict == by_brute_force(model, history), "\n".join(map(str, history))
    assert verdicts == {False, True}
