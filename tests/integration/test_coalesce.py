"""With many clients at work the proxy takes their requests in batches (coalesce-usec); with few it does not,
because every nap would be time that they wait."""
from servers import await_event


def naps(server, wire):
    return int(server.info("bulkhead", wire)["naps_proxies"])


def test_many_clients(node):
    """Clients of a program that keeps up with the server; those of this one would wait for each other."""
    wire = node.wire()
    before = naps(node, wire)
    load = node.load(clients=64, probes=0)
    try:
        await_event("the proxies take requests in batches", lambda: naps(node, wire) > before)
        node.config_set("coalesce-usec", "0", wire)
        before = naps(node, wire)
        load.await_progress(500)
        assert naps(node, wire) == before
        load.stop_clean()
    finally:
        load.abandon()


def test_few_among_many(node):
    """Connections that are silent do not count."""
    wires = [node.wire() for _ in range(64)]
    for w in wires:
        w("PING")
    await_event("what came before is over", lambda: wires[0]("DEBUG", "SLEEP", "0.005") == "OK")
    wires[0]("CLIENT", "LIST")  # every proxy answers, so none is still about to nap for the PINGs
    before = naps(node, wires[0])
    for i in range(2000):
        wires[i % 4]("SET", "k", i)
    assert naps(node, wires[0]) == before


def test_replies_of_several_shards_leave_together(big_node):
    """A client that pipelines is written to once per pipeline, though four shards answer it; if they do so within a
    millisecond, for which a busy machine may need some attempts."""
    wire = big_node.wire()
    pipeline = [("SET", f"k{i}", i) for i in range(64)]

    def leave_together():
        before = int(big_node.info("stats", wire)["total_writes_processed"])
        for _ in range(50):
            assert set(wire.pipeline(pipeline)) == {"OK"}
        writes = int(big_node.info("stats", wire)["total_writes_processed"]) - before
        return writes < 100  # four answer; one write each would be 200
    await_event("replies leave together", leave_together)
