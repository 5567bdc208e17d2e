"""Fixtures of the process tests. See harness.py."""
import os
import subprocess
import sys
from pathlib import Path

import pytest

import harness
import virtual_clock
from cluster import Mesh
from prerequisites import build_release

sys.path.append(str(Path(__file__).resolve().parents[1]))
pytest.register_assert_rewrite("support")

WITH_FIXTURES = ("applications", "archives", "disks", "listeners", "object_stores", "operations", "programs",
                 "service_manager", "tracing")


@pytest.fixture(scope="session", autouse=True)
def programs():
    """Builds the tools of these tests; the server's programs must be there already."""
    if "BULKHEAD_TOOLS" not in os.environ:
        subprocess.run([str(harness.TOP / "scripts/build"), "default", "process-programs"], check=True,
                       timeout=1800)
    for name in ("bulkheadd", "bulkheadctl"):
        assert (harness.BIN / name).exists(), f"{harness.BIN / name} is not built"


@pytest.fixture(scope="session")
def fault_programs():
    """Where the programs of the fault build are."""
    if "BULKHEAD_FAULT_BIN" not in os.environ:
        pytest.skip("needs the programs of the fault build: scripts/test fault_steps real_time")
    return Path(os.environ["BULKHEAD_FAULT_BIN"])


@pytest.fixture(scope="session")
def released():
    """Where the programs of the last release are."""
    return build_release("last")


@pytest.fixture(scope="session", autouse=True)
def no_aws_credentials():
    """Keeps the archiver from the keys and the role of whoever runs the tests."""
    for name in [name for name in os.environ if name.startswith("AWS_")]:
        del os.environ[name]


def pytest_configure(config):
    for module in WITH_FIXTURES:
        config.pluginmanager.import_plugin(f"support.{module}")
    config.addinivalue_line("markers", "upgrade: uses a release; scripts/test runs it in the stage upgrade or real_time_rest")
    config.addinivalue_line("markers", "fault: uses fault_programs; scripts/test runs it in the stage fault_steps or real_time_rest")
    config.addinivalue_line("markers", "real_time(reason): does not run in the simulator; virtual_clock.py lists the reasons")


def pytest_itemcollected(item):
    if "fault_programs" in item.fixturenames:
        item.add_marker("fault")
    elif "released" in item.fixturenames:
        item.add_marker("upgrade")


def pytest_collection_modifyitems(items):
    virtual_clock.replace_tests(items)


@pytest.fixture(scope="session")
def simulator_runner(pytestconfig):
    """It outlives the last test, which would otherwise be charged with the CPU time of all."""
    runner = virtual_clock.Runner()
    pytestconfig.add_cleanup(runner.close)
    return runner


@pytest.fixture(scope="module")
def simulated_file(request, simulator_runner):
    with simulator_runner.open(request.path) as run:
        yield run


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item, call):
    """A failed test shows the logs of its nodes and loads."""
    outcome = yield
    report = outcome.get_result()
    setattr(item, "report_" + report.when, report)
    if not report.failed:
        return
    for cluster in getattr(item, "clusters", []):
        report.sections.append((f"log of {cluster.directory}", cluster.log_tail(120)))
        for load in cluster.loads:
            report.sections.append((f"load {load.name}", load.errors()[-6000:]))


@pytest.fixture
def make_cluster(request, tmp_path):
    """Starts nodes. After a test that passed, each must have as many processes and descriptors as after
    its start, and no error in its log that the test did not announce."""
    made = request.node.clusters = []

    def make(shards=2, proxies=1, **options):
        cluster = harness.Cluster(tmp_path / f"node{len(made)}", shards, proxies, **options)
        made.append(cluster)
        return cluster.start()

    yield make
    try:
        report = getattr(request.node, "report_call", None)
        if report is not None and report.passed:
            for cluster in made:
                check_afterwards(cluster)
    finally:
        for cluster in made:
            cluster.end()


@pytest.fixture
def make_mesh(request, tmp_path, make_cluster):
    """Starts replicated nodes (cluster.py) and waits until they are connected. make_cluster checks and ends them."""
    made = []

    def make(shards=(1, 2, 3), start=True, **options):
        mesh = Mesh(tmp_path / f"mesh{len(made)}", shards, **options)
        made.append(mesh)
        request.node.clusters.extend(mesh)
        return mesh.start() if start else mesh

    yield make
    for mesh in made:
        mesh.close_relays()


def check_afterwards(cluster):
    for load in cluster.loads:
        assert load.process.poll() is not None, "a test forgot its load"
    if cluster.process and cluster.process.poll() is None:
        cluster.await_all_up()
        cluster.await_no_leaks()
        earlier = len(cluster.log())
        code = cluster.stop()
        assert code == (harness.NOT_ARCHIVED if "archive: stopping before" in cluster.log()[earlier:] else 0), f"bulkheadd ended with {code}"
    left = [pid for pid in cluster.known_pids if harness.is_alive(pid) and cluster._is_ours(pid)]
    assert not left, f"processes outlived the node: {left}"
    bad = cluster.unexpected_errors()
    assert not bad, "errors in the log: " + "\n".join(bad)
