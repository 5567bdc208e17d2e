"""An index with SKIPINITIALSCAN has exactly the keys that were written after its creation (ADR 130)."""
import pytest
from resharding import reshard
from test_search_changes import Client

CREATE = ["FT.CREATE h SKIPINITIALSCAN SCHEMA n NUMERIC", "FT.CREATE j ON JSON SKIPINITIALSCAN SCHEMA $.n AS n NUMERIC"]
HASH, JSON = "HSET @ n 1 a 1 b 1 c 1 d 1", 'JSON.SET @ $ {"n":1,"a":1}'
# The old key, the later command, and the suffix of the key that this brings into an index.
CASES = [
    *[(HASH, line, "") for line in ["HSET @ n 1", "HSET @ b 2", "HINCRBY @ n 1", "HDEL @ a", "EXPIRE @ 9999", "HEXPIRE @ 9999 FIELDS 1 a"]],
    *[(JSON, line, "") for line in ["JSON.SET @ $.n 1", "JSON.DEL @ $.a", "EXPIRE @ 9999"]],
    *[(old, f"{move} @ @:2", ":2") for old in (HASH, JSON) for move in ("RENAME", "COPY")],
    *[(old, line, None) for old in (HASH, JSON) for line in ["TOUCH @", "RENAME @ @", "COPY @ @ DB 1", "EXPIRE @ 9999 XX", "INCR @"]],
    (HASH, "HSETNX @ n 2", None), (HASH, "HDEL @ absent", None), (JSON, "JSON.DEL @ $.absent", None),
]


def indexed(call):
    return {key for index in "hj" for key in call.search(index, "*", "NOCONTENT LIMIT 0 1000")[1:]}


def run_cases(call):
    """Returns the keys that the indexes must have."""
    call.many([old.replace("@", f"k:{i}") for i, (old, _, _) in enumerate(CASES)] + CREATE)
    assert indexed(call) == set()
    call.many([line.replace("@", f"k:{i}") for i, (_, line, _) in enumerate(CASES)])
    return {f"k:{i}{suffix}" for i, (_, _, suffix) in enumerate(CASES) if suffix is not None}


def test_the_same_keys_stay_out_after_a_restart_and_a_reshard(make_cluster):
    node = make_cluster(2, appendonly="yes")
    expected = run_cases(Client(node))
    assert indexed(Client(node)) == expected
    assert node.stop() == 0
    node.start_again()
    assert indexed(Client(node)) == expected
    reshard(node, 3)
    assert indexed(Client(node)) == expected


@pytest.mark.parametrize("shards", [1, 3])
def test_a_write_that_is_undone_brings_in_no_key_or_field(make_cluster, shards):
    call = Client(make_cluster(shards))
    call.many(["HSET old n 1 u 1", *CREATE, "HSET new n 1 u 1", "FT.ALTER h SKIPINITIALSCAN SCHEMA ADD u NUMERIC"])
    cursor = call("FT.AGGREGATE h * WITHCURSOR COUNT 1")[1]
    refused = ["MULTI", "HSET old n 2", "HSET new n 2", f"FT.CURSOR READ h {cursor}", "FT.DROPINDEX h", "EXEC"]
    assert "after reading its cursor" in str(call.many(refused)[-1])
    assert (indexed(call), call.count("h", "@u:[1 1]")) == ({"new"}, 0)
    # The first attempt is undone, and the search runs before the second.
    assert call.many(["FT.SEARCH h * NOCONTENT", "HSET old n 2"], True) == [[1, "new"], 0]
    assert indexed(call) == {"old", "new"}
