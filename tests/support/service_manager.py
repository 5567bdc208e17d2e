"""Nodes under a mock service manager that keeps their descriptors."""
import random

import pytest

import manager
from harness import await_event, environment_seed


@pytest.fixture
def service(make_cluster, tmp_path):
    """Makes nodes whose descriptors are kept by a service manager."""
    managers = []

    def make(store_max=512, **options):
        managers.append(manager.Manager(tmp_path / f"notify{len(managers)}", store_max))
        return make_cluster(manager=managers[-1], **options)
    yield make
    for m in managers:
        m.end()


def make_rng():
    seed = environment_seed()
    return random.Random(seed)


def starts(cluster):
    return [r["start"] for r in cluster.status()["roles"] if r["role"] == "worker"]


def assert_held(cluster, words):
    """The start fails with its cause, and with the status after which systemd retries and keeps the store."""
    cluster.launch()
    assert cluster.process.wait(60) == 75
    assert words in cluster.log() and "data is still kept" in cluster.log()
    await_event("the manager hears of it", lambda: cluster.manager.has_said("STATUS=Failed, keeping the data: "))
    cluster.manager.settle()
    cluster.manager.messages.clear()
