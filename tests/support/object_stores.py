"""Nodes that archive to a mock S3 store."""
import contextlib

import pytest

from s3_store import KEY, SECRET, Store
from support.archives import STRICT_KEYS, archived

BUCKET = "s3://b/p"
GOOD = f"aws_access_key_id = {KEY}\naws_secret_access_key = {SECRET}\n"
BAD = "aws_access_key_id = other\naws_secret_access_key = hunter2\n"


@pytest.fixture
def store():
    with contextlib.closing(Store()) as opened:
        yield opened


def archiving(make_cluster, store, shards=1, **settings):
    settings = {"environment": STRICT_KEYS, "archive_endpoint": store.url, **settings}
    return make_cluster(shards=shards, enable_debug_command="yes", **archived(BUCKET, **settings))


def manifest(store):
    return store.objects.get("/b/p/manifest", ("", b""))[1].decode()
