"""Pub/Sub. A subscriber gets no message twice or out of order, and misses none that was published on its node."""
import dataclasses

from consistency.outcomes import Error, Unknown

from .. import report
from .base import Application


@dataclasses.dataclass
class Subscription:
    node: int
    received: list
    first: int  # later messages were published after its confirmation
    last: int = 0  # it has waited for all messages up to this one


class Messages(Application):
    def __init__(self, *args):
        super().__init__(*args)
        self.published = {}  # the node, by the number of the message
        self.subscriptions = []

    def _publish(self, link):
        number = next(self.numbers)
        link("PUBLISH", self.name, number)
        self.published[number] = link.node

    def _subscribe(self, link):
        link(*self.rng.choice([("SUBSCRIBE", self.name), ("PSUBSCRIBE", self.name + "*")]))
        received, link.seconds = [], 0.2
        subscription = Subscription(link.node, received, first=next(self.numbers))
        self.subscriptions.append(subscription)
        while True:
            was_over, latest = self.round.is_over, next(reversed(self.published), 0)
            try:
                message = link.receive()
            except Unknown as error:
                if error.code != "timeout":
                    raise
                if was_over:
                    subscription.last = latest
                    return
                continue
            if isinstance(message, Error):
                raise message
            received.append(int(message[-1]))

    def clients(self):
        return [self._publish, self._subscribe, self._subscribe]

    def check(self, link):
        for node, received, first, last in map(dataclasses.astuple, self.subscriptions):
            local = [number for number in received if self.published.get(number) == node]
            due = {number for number in range(first, max([last, *local]) + 1) if self.published.get(number) == node}
            if len(set(received)) < len(received) or local != sorted(local):
                report.violation("message-order", f"{self.name}: a subscriber on host {node} received {received}")
            elif missed := due - set(local):
                report.violation("message-lost", f"{self.name}: a subscriber on host {node} missed {sorted(missed)[:5]}")
