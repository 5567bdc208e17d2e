"""The writes of a round, and the rule that every copy is a prefix of them.

A write precedes another if one node took both in one term, and either they came in that order on one connection, or the first was
acknowledged before the second was sent. A term ends when the node's server ends or any node becomes a primary. After that, the
node may have lost writes and taken others in their place.
"""
import bisect
import dataclasses
import math
import re


@dataclasses.dataclass(eq=False)
class Write:
    """Adds its token to a key. The token is unique in the run, so any copy or file tells which writes it has."""
    token: str
    key: str
    host: int
    connection: int
    number: int  # rises with the time of sending
    sent: float
    log_span: tuple  # the size of the log when it was sent, and at its reply
    acknowledged: float = math.inf
    is_accepted: bool = False  # it is known not to have been refused
    confirmed: float = math.inf  # by WAIT

    def __str__(self):
        reply = f"acknowledged at {self.acknowledged:.6f}" if self.acknowledged < math.inf else "unanswered"
        return f"{self.token} to {self.key} (host {self.host}, connection {self.connection}, sent at {self.sent:.6f}, {reply})"


class Terms:
    """Tells from the log which events on a host belong to one term."""

    def __init__(self, log):
        self._ends = [(found.start(), found[1] and int(found[1]))
                      for found in re.finditer(rb"this node is the primary|the supervisor of host (\d+) has ended", log)]
        self._by_host = {}

    def of(self, host, begin, end):
        """Returns the term between these sizes of the log, or None if there were several."""
        if host not in self._by_host:
            self._by_host[host] = [position for position, whose in self._ends if whose in (None, host)]
        first, last = (bisect.bisect_left(self._by_host[host], position) for position in (begin, end))
        return (host, first) if first == last else None


class Order:
    def __init__(self, writes, terms):
        self.term_of = {write: terms.of(write.host, *write.log_span) for write in writes}
        self._required = {write for write in writes if write.is_accepted and self.term_of[write]}

    def find_hole(self, present, absent):
        """Returns a text if one of the absent writes precedes one of the present ones."""
        present = sorted(present, key=lambda write: write.number)
        latest = {self.term_of[write]: write for write in present}
        latest_of_connection = {(self.term_of[write], write.connection): write for write in present}
        for write in sorted(absent & self._required, key=lambda write: write.number):
            term = self.term_of[write]
            if (later := latest.get(term)) and write.acknowledged <= later.sent:
                return f"has {later}, but lacks {write}"
            if (later := latest_of_connection.get((term, write.connection))) and write.number < later.number:
                return f"has {later}, but lacks {write} from the same pipeline"
        return None
