"""Clients that try every node, and the objects that they share.

Writers stay on a node for a while or until it fails them, and then pick one at random. Each node also has a reader that never
leaves it and gives up soon, so that a former primary is asked all the while, and finds recent requests when it wakes up.
"""
import collections
import contextlib
import itertools
import random
import threading
import traceback

from harness import await_event

from .connection import Connection
from .outcomes import Error

WRITERS = 6
STAY = 200  # requests of a writer on one connection, on average
PAUSE_S = 0.01  # the mean, between two requests of a client
WRITER_TIMEOUTS_S, READER_TIMEOUT_S = (0.5, 1, 5), 0.3


class Clients:
    def __init__(self, addresses, kinds, rng):
        """`kinds` has a class for each object that is in use at one time."""
        self.addresses = addresses
        self.outcomes = collections.Counter()
        self.writes_on = collections.Counter()  # acknowledged, by node
        self._lock, self._numbers = threading.Lock(), itertools.count()
        self._live = [self._create(kind) for kind in kinds]
        self._retired = []
        self._users = collections.Counter()
        self._failures = []
        self._is_over = threading.Event()
        self._threads = [threading.Thread(target=self._run, args=(home, random.Random(rng.random())), daemon=True)
                         for home in [None] * WRITERS + addresses]
        for thread in self._threads:
            thread.start()

    def _create(self, kind):
        return kind(f"{kind.__name__.lower()}{next(self._numbers)}")

    @contextlib.contextmanager
    def _use(self, rng):
        with self._lock:
            i = rng.randrange(len(self._live))
            if self._live[i].is_worn():
                self._retired.append(self._live[i])
                self._live[i] = self._create(type(self._live[i]))
            chosen = self._live[i]
            self._users[chosen.name] += 1
        try:
            yield chosen
            chosen.requests += 1
        finally:
            with self._lock:
                self._users[chosen.name] -= 1

    def _session(self, link, is_writer, rng):
        while not self._is_over.wait(rng.expovariate(1 / PAUSE_S)):
            is_write = is_writer and rng.random() < 0.8
            with self._use(rng) as chosen:
                (chosen.write if is_write else chosen.read)(link, rng)
            self.outcomes["ok"] += 1
            self.writes_on[link.node] += is_write
            if is_writer and rng.random() < 1 / STAY:
                return

    def _run(self, home, rng):
        while not self._is_over.wait(rng.uniform(0, 0.1 if home else 0.03)):
            try:
                with Connection(home or rng.choice(self.addresses), READER_TIMEOUT_S if home else rng.choice(WRITER_TIMEOUTS_S)) as link:
                    self._session(link, home is None, rng)
            except Error as error:
                self.outcomes[f"{type(error).__name__.lower()} {error.code}"] += 1
            except OSError:
                pass  # it has not connected
            except Exception:  # pylint: disable=broad-except
                self._failures.append(traceback.format_exc())
                return

    def await_writes(self, count, nodes=None):
        """Waits until these nodes, or any, have acknowledged that many more."""
        def acknowledged():
            assert not self._failures, self._failures[0]
            return sum(self.writes_on[host] for host, _ in self.addresses if nodes is None or host in nodes)
        goal = acknowledged() + count
        await_event("the clients' writes are acknowledged", lambda: acknowledged() >= goal, 120, every=0.02)

    def retired(self):
        """The objects that have gone out of use since the last call."""
        with self._lock:
            idle = [chosen for chosen in self._retired if not self._users[chosen.name]]
            self._retired = [chosen for chosen in self._retired if self._users[chosen.name]]
        return idle

    def stop(self):
        """Returns the objects that retired() has not."""
        self._is_over.set()
        for thread in self._threads:
            thread.join()
        assert not self._failures, self._failures[0]
        return self._retired + self._live
