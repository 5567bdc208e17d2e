"""What all applications share. Each lives for one round, and has keys of its own."""
import itertools

from consistency.outcomes import Error

from .. import loop
from ..world import now

BUSY_PAUSE_S, IDLE_PAUSE_S, RECONNECT_S = 0.006, 0.3, 1  # the longest


class Application:
    needs_current_reads = False

    def __init__(self, deployment, name, rng):
        self.deployment, self.round, self.mode = deployment, deployment.round, deployment.mode
        self.name, self.rng = deployment.name(name), rng
        self.numbers = itertools.count(1)
        # Where every node takes writes, only the clients of one node can expect an order.
        self.nodes = deployment.nodes if self.mode.has_primary else [rng.choice(deployment.running)]

    def clients(self):
        """Returns a function for each client, which is called with its connection again and again."""
        raise NotImplementedError

    def check(self, link):
        """Runs after the round, when the nodes agree."""
        raise NotImplementedError

    def check_backup(self, link, source):
        """Runs during the round, with a connection to a server that has started from an export or an archive."""

    def connect(self):
        return self.deployment.connect(self.name, self.rng.sample(self.nodes, len(self.nodes)), self.rng.choice([2, 20]),
                                       self.needs_current_reads)

    def _pause(self):
        share = self.rng.random() ** 2
        loop.sleep(share * BUSY_PAUSE_S)
        loop.until(lambda: now() < self.round.busy_until, share * IDLE_PAUSE_S, 0.03)

    def _run_client(self, act):
        while not self.round.is_over:
            try:
                with self.connect() as link:
                    while not self.round.is_over:
                        act(link)
                        self._pause()
            except Error:
                loop.sleep(self.rng.random() ** 3 * RECONNECT_S)

    def start(self):
        return [loop.start(self._run_client, act) for act in self.clients()]
