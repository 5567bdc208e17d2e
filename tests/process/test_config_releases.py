"""The configuration, ACL and override files of releases give the settings and users that they gave there."""
import gzip
import json
from pathlib import Path

import pytest

SITES = json.loads(gzip.decompress((Path(__file__).parents[1] / "fixtures/config/sites.json.gz").read_bytes()))


@pytest.mark.parametrize("name", SITES)
def test_the_files_of_a_release(make_cluster, name):
    site, node = SITES[name], make_cluster(shards=1, proxies=1)
    assert node.stop() == 0
    for file, text in site["files"].items():
        (node.directory / file).write_text(text)
    node.config, node.settings = site["files"]["bulkhead.conf"], {"appendonly": "no"}
    node.start_again()
    for _ in "the start", "a reload":
        client = node.client(password=site["password"])
        assert client.config_get(*site["settings"]) == site["settings"] and client.acl_list() == site["users"]
        node.ctl("reload")
    assert node.stop() == 0
