"""Search commands and their replies as lines of text, for the integration tests."""
import shlex

import pytest

from servers import await_event

VECTOR = "VECTOR FLAT 6 TYPE UINT8 DIM 2 DISTANCE_METRIC L2"


@pytest.fixture(name="run")
def run_fixture(start):
    """Sends a command line. An error is returned, not raised."""
    node = start("four_shards")
    wires = {resp: node.wire(resp) for resp in (2, 3)}
    return lambda line, *more, resp=2: wires[resp].any(*shlex.split(line), *more)


def text(reply):
    """Returns a nested RESP2 reply as one line."""
    if isinstance(reply, list):
        return "[" + " ".join(map(text, reply)) + "]"
    return reply.decode() if isinstance(reply, bytes) else str(reply)


def create(run, definition):
    assert run("FT.CREATE i " + definition) == "OK"
    await_event("the first scan", lambda: run("FT.INFO i", resp=3)["indexing"] == 0)
