"""Pipelined searches share a round trip, and answer as if each had made its own (ADR 203)."""
import re
from pathlib import Path

from harness import await_event, seeded
from support.search import Client, repeating


def filled(node):
    call = Client(node)
    call.many(["FT.CREATE h PREFIX 1 d: SCHEMA n NUMERIC", "FT.CREATE other PREFIX 1 d:1 SCHEMA n NUMERIC", "HSET d:large n 7 pad " + "x" * 100000])
    call.fill(50)
    return call


def test_they_share_round_trips(make_cluster):
    node = make_cluster(2)
    call = filled(node)

    def writes():
        return int(re.search(r"syscw: (\d+)", Path(f"/proc/{node.pid('search')}/io").read_text())[1])

    def are_shared():
        before = writes()
        assert call.many([f"FT.SEARCH h * INKEYS 1 d:{i}" for i in range(50)]) == [[1, f"d:{i}", ["n", str(i)]] for i in range(50)]
        return writes() - before < 25

    assert call.count() == 51
    await_event("50 searches take fewer than 25 replies", are_shared)


def test_a_pipeline_equals_its_commands_one_by_one(make_cluster):
    rng, node = seeded(), make_cluster(2)
    searches = ["FT.SEARCH h * LIMIT N 2", "FT.SEARCH h * FILTER n N 99 NOCONTENT", "ft.search h * INKEYS 1 d:N", "FT.SEARCH h * SORTBY n LIMIT 0 3"]
    others = ["HINCRBY d:N n 3", "DEL d:N", "FT.SEARCH other * LIMIT N 1", "FT.SEARCH h * LIMIT x", "FT.SEARCH h", "FT.SEARCH none *", "FT.SEARCH h * INKEYS 1 d:large",
              "ACL SETUSER default resetkeys ~d:1*", "ACL SETUSER default allkeys", "ACL SETUSER default allkeys", "FT.AGGREGATE h * LOAD 1 n LIMIT N 1"]
    lines = [rng.choice(others if rng.random() < 0.15 else searches).replace(" N", f" {i % 20}").replace(":N", f":{i % 50}") for i in range(400)]
    replies = []
    for size in 1, len(lines):
        Client(node).many(["ACL SETUSER default allkeys", "FLUSHALL"])
        call = filled(node)
        replies.append([repr(reply) for at in range(0, len(lines), size) for reply in call.many(lines[at:at + size])])
    assert replies[0] == replies[1]


def test_no_search_sees_less_than_the_one_before(make_cluster):
    node = make_cluster(2)
    call = filled(node)
    lines = ["FT.SEARCH h * INKEYS 1 d:large RETURN 2 n pad", *["FT.SEARCH h * INKEYS 1 d:large RETURN 1 n"] * 9]
    with repeating(node, lambda client, number: client("HINCRBY d:large n 1")):
        for _ in range(30):
            seen = [call("HINCRBY d:large n 1")] + [int(reply[2][1]) for reply in call.many(lines * 2)]
            assert seen == sorted(seen)
