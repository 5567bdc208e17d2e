"""Pub/Sub. A subscriber gets no message twice or out of order, and misses none that was published on its node.

A command also sees the effect of one that its proxy received before it on another connection.
"""
import dataclasses

from consistency.outcomes import Error, Unknown

from .. import loop, report
from .base import Application

PROXY_SLOTS = 16  # a client's id names its first proxy
FOLLOW_PAUSE_S = 0.05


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

    def _follow(self, link):
        """Sends a command without awaiting its reply, and then one on another connection that must see its effect."""
        name = f"first:{self.name}:{next(self.numbers)}"
        earlier, later = self.rng.choice([(("SUBSCRIBE", name), ("PUBLISH", name, 0)), (("SET", name, 1), ("GET", name)),
                                          (("RPUSH", name, 1), ("LMPOP", 2, f"other:{name}", name, "LEFT"))])
        with self.connect() as first:
            number = first("CLIENT", "ID")
            if first.node != link.node or (number - link("CLIENT", "ID")) % PROXY_SLOTS:
                return
            first.send([earlier])
            listed, seen = link.pipeline([("CLIENT", "LIST", "ID", number), later])
            was_accepted = f" cmd={earlier[0].lower()} " in listed and " qbuf=0 " in listed  # a held command stays in the buffer
            if not isinstance(first.receive(), Error) and was_accepted and not seen and not self.round.faults:
                report.violation("arrival-order", f"{later} answered {seen} on host {link.node}, after {earlier}")
        loop.sleep(FOLLOW_PAUSE_S)

    def clients(self):
        return [self._publish, self._subscribe, self._subscribe, self._follow]

    def check(self, link):
        for node, received, first, last in map(dataclasses.astuple, self.subscriptions):
            local = [number for number in received if self.published.get(number) == node]
            due = {number for number in range(first, max([last, *local]) + 1) if self.published.get(number) == node}
            if len(set(received)) < len(received) or local != sorted(local):
                report.violation("message-order", f"{self.name}: a subscriber on host {node} received {received}")
            elif missed := due - set(local):
                report.violation("message-lost", f"{self.name}: a subscriber on host {node} missed {sorted(missed)[:5]}")
