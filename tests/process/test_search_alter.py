"""While FT.ALTER indexes new fields, the old ones answer exactly and the new ones wait (ADR 201)."""
import pytest

from harness import await_event
from support.search import Client, repeating

NEW = "SCHEMA ADD u TEXT g TAG m NUMERIC v VECTOR FLAT 6 TYPE UINT8 DIM 2 DISTANCE_METRIC L2"


def fill(call, count):
    call("EVAL", "for i = 1, ARGV[1] do redis.call('HSET', 'd:' .. i, 'n', i, 't', 'old', 'u', string.rep('new ', 250), 'g', 'x', 'm', i, 'v', 'ab') end", 0, count)


def test_old_fields_answer_before_the_scan_ends(make_cluster):
    call = Client(make_cluster(2))
    fill(call, 3000)

    def is_early():
        """The new field makes the documents longer, so a score tells whether the scan had ended."""
        call.many(["FT.DROPINDEX h", "FT.CREATE h PREFIX 1 d: SCHEMA n NUMERIC t TEXT", "FT.SEARCH h *"])
        best = "FT.SEARCH h @t:old WITHSCORES NOCONTENT LIMIT 0 1"
        _, during, new, after = call.many([f"FT.ALTER h {NEW}", best, "FT.SEARCH h @u:new LIMIT 0 0", best])
        assert during[0] == new[0] == after[0] == 3000
        return during != after

    await_event("a search has overtaken the scan", is_early)


def test_every_use_of_a_new_field_waits(make_cluster):
    call = Client(make_cluster(2))
    fill(call, 1500)
    for line in ["FT.SEARCH h new LIMIT 0 0", "FT.SEARCH h -@g:{x} LIMIT 0 0", "FT.SEARCH h * FILTER m 0 9999 LIMIT 0 0", "FT.SEARCH h * SORTBY m DESC NOCONTENT",
                 "FT.SEARCH h * RETURN 1 m LIMIT 0 100", "FT.AGGREGATE h * GROUPBY 0 REDUCE SUM 1 @m", "FT.SEARCH h *=>[KNN\t9\t@v\t$v] NOCONTENT PARAMS 2 v ab DIALECT 2"]:
        call.many(["FT.DROPINDEX h", "FT.CREATE h PREFIX 1 d: SCHEMA n NUMERIC t TEXT", "FT.SEARCH h *", f"FT.ALTER h {NEW}"])
        first = call.redis.execute_command(*line.split(" "))
        assert call.count("h", "@u:new") == 1500 and call.redis.execute_command(*line.split(" ")) == first, line


@pytest.mark.real_time("races")
def test_no_write_is_missed_at_the_switch(make_cluster):
    node = make_cluster(3)
    call = Client(node)
    fill(call, 1500)
    call("FT.CREATE h PREFIX 1 d: SCHEMA n NUMERIC u TEXT")

    def write_and_search(client, number):
        client.many([f"HSET d:{1 + (number * 6 + i) % 1500} n {-number - 1}" for i in range(6)])
        assert client.count("h", f"@n:[{-number - 1} {-number - 1}]") == 6

    with repeating(node, write_and_search):
        for i in range(25):
            call(f"FT.ALTER h SCHEMA ADD m AS m{i} NUMERIC")
            assert call.count("h", f"@m{i}:[1 1500]") == 1500
