"""The rule by which the simulator judges a copy."""
import dataclasses
import math

import pytest

from simulator.prefixes import Order, Terms, Write

LOG = b"...the supervisor of host 2 has ended...this node is the primary..."
AFTER_END, AFTER_ELECTION = (LOG.index(b"ended"),) * 2, (len(LOG),) * 2
FIRST = Write("<a.1>", "a", host=1, connection=1, number=1, sent=1, log_span=(0, 0), acknowledged=2, is_accepted=True)
SECOND = Write("<a.2>", "b", host=1, connection=2, number=2, sent=3, log_span=(0, 0))


@pytest.mark.parametrize("first, second, precedes", [
    ({}, {}, True),
    ({}, {"sent": 1.5}, False),
    ({}, {"sent": 1, "connection": 1}, True),
    ({"acknowledged": math.inf}, {"connection": 1}, True),
    ({"acknowledged": math.inf, "is_accepted": False}, {"connection": 1}, False),
    ({}, {"host": 2}, False),
    ({}, {"log_span": AFTER_END}, True),
    ({"host": 2}, {"host": 2, "log_span": AFTER_END}, False),
    ({}, {"log_span": AFTER_ELECTION}, False),
    ({}, {"log_span": (0, len(LOG))}, False),
])
def test_a_copy_may_not_lack_a_write_that_precedes_one_of_its_own(first, second, precedes):
    first, second = dataclasses.replace(FIRST, **first), dataclasses.replace(SECOND, **second)
    order = Order([first, second], Terms(LOG))
    assert bool(order.find_hole({second}, {first})) == precedes
    assert not order.find_hole({first}, {second})
