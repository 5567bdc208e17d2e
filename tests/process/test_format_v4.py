"""Files with JSON, filters and indexes open with all their data. See tests/fixtures/v4/README.md."""
import gzip
import json
import re
import socket

import pytest
from harness import TOP, await_event
from support.stored_formats import contents, libraries, unpack, value_of
from support.wal import logged

FIXTURES = TOP / "tests/fixtures/v4"
READS = {"ReJSON-RL": ["JSON.GET"], "MBbloom--": ["BF.MEXISTS", *range(900)], "MBbloomCF": ["CF.MEXISTS", *range(900)],
         "CMSk-TYPE": ["CMS.QUERY", *range(900)], "TopK-TYPE": ["TOPK.LIST", "WITHCOUNT"]}


def read(call, kind, key):
    return call(READS[kind][0], key, *READS[kind][1:]) if kind in READS else value_of(call, kind, key)


def search_results(node):
    await_event("the indexes are built", lambda: ("search", 0) in node.pids() and not
                {c["condition"] for c in node.status()["conditions"]} & {"index_building", "process_down"}, every=0.05)
    call = node.client().execute_command
    return {f"index/{name}": [call("FT.SEARCH", name, query, "NOCONTENT", "SORTBY", "n", "PARAMS", 2, "origin", bytes(8), "DIALECT", 2)
                              for query in ("run", "*=>[KNN 3 @v $origin]")] for name in call("FT._LIST")}


@pytest.fixture
def absent_peer():
    """An address that refuses connections. The recorded ones may belong to another program by now."""
    with socket.socket() as reserved:
        reserved.bind(("127.0.0.1", 0))
        yield f"127.0.0.1:{reserved.getsockname()[1]}"


@pytest.mark.parametrize("shards", [3, 2], ids=["same_shards", "resharded"])
@pytest.mark.parametrize("name", ["standalone", "member"])
def test_checkpoint_and_wal(make_cluster, tmp_path, absent_peer, name, shards):
    recorded = json.loads(gzip.decompress((FIXTURES / "contents.json.gz").read_bytes()))
    expected = recorded["standalone"] | recorded[name]
    unpack(name, tmp_path / "node0", FIXTURES)
    member = {"node_id": 1, "cluster_secret": "5e" * 32, "peer_port": 0} if name == "member" else {}
    if member:
        path = tmp_path / "node0/bulkhead.members"
        path.write_text(re.sub(r"127\.0\.0\.1:\d+", absent_peer, path.read_text()))
    node = make_cluster(shards=shards, **logged(), **member)
    for value in "old files", "old files followed by new ones":
        if node.process.poll() is not None:
            node.start_again()
        await_event("it serves", lambda: not node.client().info("persistence")["loading"], every=0.05)
        assert contents(node, read) | search_results(node) == expected
        assert libraries(node) == ["logged", "saved"]
        node.client().set("new", value)
        expected["0/new"] = ["string", -1, value]
        assert node.stop() == 0
