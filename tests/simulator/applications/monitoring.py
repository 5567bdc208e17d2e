"""What dashboards and operators ask all the time. It must crash nothing, and its JSON must parse."""
import json

from .. import loop, report
from .base import Application

COMMANDS = ["INFO everything", "CLIENT LIST", "SLOWLOG GET", "LATENCY LATEST", "LATENCY HISTOGRAM", "MEMORY STATS", "MEMORY DOCTOR",
            "PUBSUB CHANNELS", "DBSIZE", "RANDOMKEY", "SCAN 0", "ROLE", "CONFIG GET max*", "ACL LOG", "ACL LIST", "FUNCTION STATS",
            "CLUSTER SHARDS", "CLUSTER NODES", "SENTINEL MASTERS", "CLIENT KILL TYPE replica", "MONITOR"]
REPORTS = ["status", "status --json", "ps", "metrics", "cluster status", "cluster status --json", "crash list"]


class Monitoring(Application):
    def _watch(self):
        while not self.round.is_over:
            node = self.rng.choice(self.deployment.nodes)
            for command in self.rng.sample(COMMANDS, 3):
                if "KILL" in command and self.round.exports:
                    continue  # an export is a replica's connection, as in Redis
                node.ask(*command.split(), seconds=1)
            status, output = node.ctl(*(words := self.rng.choice(REPORTS).split()))
            try:
                if status == 0 and "--json" in words:
                    json.loads(output)
            except ValueError as error:
                report.violation("operation", f"bulkheadctl {words} on {node}: {error}: {output}")
            loop.sleep(self.rng.random() ** 2)

    def start(self):
        return [loop.start(self._watch)]

    def check(self, link):
        """All clients have left, so none may count as blocked."""
        if not loop.until(lambda: "\nblocked_clients:0\r" in link("INFO", "clients"), 5, 0.5):
            report.violation("client-left", f"host {link.node}: {link('CLIENT', 'LIST')}")
