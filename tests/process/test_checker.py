"""The checking load can fail: each fault that the other tests look for is planted once behind its back."""
import os
import signal

import pytest

pytestmark = pytest.mark.real_time("races")

PLANTS = {
    "lost-incr": "lost",
    "double-incr": "doubled",
    "half-mset": "half_mset",
    "stale-mset": "stale",
    "lost-set": "lost",
    "lost-fill": "lost",
    "corrupt": "corrupt",
    "error": "error",
    "disconnect": "connection",
}


@pytest.fixture(scope="module")
def shared_cluster(tmp_path_factory):
    import harness  # pylint: disable=import-outside-toplevel
    cluster = harness.Cluster(tmp_path_factory.mktemp("checker"), shards=4, proxies=2).start()
    yield cluster
    cluster.end()


@pytest.mark.parametrize("plant", PLANTS)
def test_planted_fault_is_reported(shared_cluster, plant):
    load = shared_cluster.load(clients=20, probes=1, fill=1000, plant=plant, name=plant)
    load.await_running()
    if plant != "double-incr":  # only the end shows that one
        load._await("a violation", lambda: load.ticks[-1]["violations"] > 0, 60)
    else:
        load._await("a planted INCR", lambda: len(load.ticks) > 30, 60)  # WARM_TICKS is 25
    report = load.stop()
    assert report["violations"][PLANTS[plant]] > 0, report["violations"]
    assert load.process.returncode == 1


def test_no_fault_no_report(shared_cluster):
    load = shared_cluster.load(clients=20, probes=1, fill=1000, pipeline=4, name="clean")
    load.await_running().await_progress(5000)
    report = load.stop_clean()
    assert report["kinds"]["mget"]["n"] > 0 and report["kinds"]["incr"]["n"] > 0
    assert load.process.returncode == 0


def test_silence_is_reported(shared_cluster):
    """A shard that does not answer: the load gives up after its patience and says so."""
    pid = shared_cluster.pid("worker", 2)
    os.kill(pid, signal.SIGSTOP)
    try:
        load = shared_cluster.load(clients=20, patience=1, name="silence")
        load._await("a violation", lambda: load.ticks and load.ticks[-1]["violations"] > 0, 60)
    finally:
        os.kill(pid, signal.SIGCONT)
    assert load.stop()["violations"]["stuck"] > 0
