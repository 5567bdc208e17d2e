"""Files in format version 1 open with all their data. See tests/fixtures/v1/README.md."""
import gzip
import json

import pytest
from support.archives import restore
from support.stored_formats import FIXTURES, contents, libraries, unpack
from support.wal import logged


@pytest.mark.parametrize("shards", [3, 2], ids=["same_shards", "resharded"])
def test_checkpoint_and_wal(make_cluster, tmp_path, shards):
    expected = json.loads(gzip.decompress((FIXTURES / "wal.json.gz").read_bytes()))
    unpack("wal", tmp_path / "node0")
    cluster = make_cluster(shards=shards, **logged())
    assert contents(cluster) == expected
    assert libraries(cluster) == ["logged", "saved"]

    # Recovery from the old files followed by new ones.
    cluster.client().mset({f"new{i}": i for i in range(20)})
    expected |= {f"0/new{i}": ["string", -1, str(i)] for i in range(20)}
    assert cluster.stop() == 0
    cluster.start_again()
    assert contents(cluster) == expected
    assert libraries(cluster) == ["logged", "saved"]


@pytest.mark.parametrize("shards", [2, 3], ids=["same_shards", "resharded"])
def test_escrow(make_cluster, tmp_path, shards):
    """Without the escrow file, key:2 is 1 and key:3 is missing."""
    unpack("escrow", tmp_path / "node0")
    values = {"key:0": "2", "key:2": "2", "key:1": "a", "key:3": "b", "key:4": "later"}
    cluster = make_cluster(shards=shards, **logged())
    assert contents(cluster) == {f"0/{key}": ["string", -1, value] for key, value in values.items()}


@pytest.mark.parametrize("options", [[], ["--to-time", "2026-12-25T10:09:19Z"]], ids=["latest", "point_in_time"])
def test_archive(make_cluster, tmp_path, options):
    expected = {f"0/saved{i}": ["string", -1, str(i)] for i in range(10)}
    expected["0/list"] = ["list", 4102444800000, ["a", "b"]]
    if not options:
        expected |= {f"5/logged{i}": ["string", -1, str(i)] for i in range(10)}
    unpack("archive", tmp_path / "archive")
    restore(tmp_path / "archive", tmp_path / "node0", *options)
    cluster = make_cluster(shards=2, **logged())
    assert contents(cluster) == expected
    assert cluster.client().fcall("seven", 0) == 7
