"""Fixtures of the integration tests.

`server` runs a test three times: on redis-server, which shows that the expectation is Redis', on one shard
with one proxy, and on four shards with two proxies. These servers live for one test file; after each test
they are emptied, their settings restored, and nodes are asked whether a role died or an error was logged.
`start` makes servers of a test's own.
"""
import sys
from pathlib import Path

import pytest

sys.path.insert(0, str(Path(__file__).resolve().parent))

from servers import IS_SANITIZED, KINDS, NEWER_SERVER, NODES, Node, RedisServer  # pylint: disable=wrong-import-position

sys.path.append(str(Path(__file__).resolve().parents[1]))
pytest.register_assert_rewrite("support")


def pytest_configure(config):
    config.pluginmanager.import_plugin("support.search_commands")
    config.addinivalue_line("markers", "repeated: a further configuration of a test; only scripts/test-long runs it")
    config.addinivalue_line("markers", "unsanitized: scripts/test runs it without a sanitizer")


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(items):
    """Leaves each case one kind of server: four shards, if it has several. Those cases also run under a sanitizer,
    unless they are marked `unsanitized`."""
    collected = {item.nodeid for item in items}
    for item in items:
        test, _, case = item.nodeid.partition("[")
        words = case[:-1].split("-")

        def has_twin(kind, other):
            twin = "-".join(other if word == kind else word for word in words)
            return kind in words and f"{test}[{twin}]" in collected

        is_for_sanitizer = has_twin("four_shards", "one_shard") and not item.get_closest_marker("unsanitized")
        if (IS_SANITIZED and not is_for_sanitizer) or has_twin("redis", "four_shards") or has_twin("one_shard", "four_shards"):
            item.add_marker("repeated")


class Pool:
    """The servers that live for one test file, started at first use, and again after a failed test."""

    def __init__(self, base):
        self.base = base
        self.servers = {}
        self.made = 0

    def get(self, kind):
        if kind not in self.servers:
            self.made += 1
            directory = self.base / f"{kind}-{self.made}"
            if kind == "redis":
                made = RedisServer(directory)
            elif kind == "newer_redis":
                made = RedisServer(directory, NEWER_SERVER)
            elif kind == "one_shard":
                made = Node(directory, 1, 1)
            else:
                made = Node(directory, 4, 2)
            self.servers[kind] = made
            made.start()
        return self.servers[kind]

    def check(self, kind, has_passed):
        """Makes a server ready for the next test; AssertionError if the last one damaged it."""
        server = self.servers[kind]
        try:
            if not has_passed:
                server.forget_wires()  # it may be paused: nothing is asked of it any more
            if not server.is_redis:
                errors = server.new_errors()
                assert not errors, "errors in the log: " + "\n".join(errors)
                assert server.is_well(), f"a process died: {server.pids_seen} → {server.status()}"
            if has_passed:
                server.restore()
        except Exception:
            self.drop(kind)
            raise
        if not has_passed:
            self.drop(kind)

    def drop(self, kind):
        self.servers.pop(kind).end()

    def end(self):
        for kind in list(self.servers):
            self.drop(kind)


@pytest.fixture(scope="module")
def pool(tmp_path_factory):
    made = Pool(tmp_path_factory.mktemp("servers"))
    yield made
    made.end()


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item, call):  # pylint: disable=unused-argument
    """A failed test shows the logs of its servers."""
    outcome = yield
    report = outcome.get_result()
    setattr(item, "report_" + report.when, report)
    if report.failed:
        for server in getattr(item, "servers", []):
            report.sections.append((f"log of {server.directory}", server.log_tail(60)))


def has_passed(request):
    report = getattr(request.node, "report_call", None)
    return report is not None and report.passed


def lend(request, pool, kind):
    server = pool.get(kind)
    request.node.servers = getattr(request.node, "servers", []) + [server]
    return server


@pytest.fixture(params=KINDS)
def server(request, pool):
    """Each kind of server in turn."""
    yield lend(request, pool, request.param)
    pool.check(request.param, has_passed(request))


@pytest.fixture(params=NODES)
def node(request, pool):
    """A node of one shard, and one of four with two proxies: for what Redis does not have or does
    otherwise on purpose."""
    yield lend(request, pool, request.param)
    pool.check(request.param, has_passed(request))


@pytest.fixture
def big_node(request, pool):
    """Four shards, two proxies."""
    yield lend(request, pool, "four_shards")
    pool.check("four_shards", has_passed(request))


@pytest.fixture
def peer(request, pool):
    """redis-server, to compare with."""
    yield lend(request, pool, "redis")
    pool.check("redis", has_passed(request))


@pytest.fixture
def wire(server):  # pylint: disable=redefined-outer-name
    return server.wire()


@pytest.fixture(params=KINDS)
def kind(request):
    return request.param


@pytest.fixture
def start(request, tmp_path):
    """start(kind, **settings): a server of the test's own."""
    made = request.node.servers = getattr(request.node, "servers", [])
    mine = []

    def make(kind, **settings):  # pylint: disable=redefined-outer-name
        directory = tmp_path / f"server{len(mine)}"
        if kind == "redis":
            server = RedisServer(directory, **settings)
        else:
            server = Node(directory, *((1, 1) if kind == "one_shard" else (4, 2)), **settings)
        mine.append(server)
        made.append(server)
        return server.start()

    yield make
    failures = []
    for server in mine:
        if has_passed(request) and not server.is_redis and server.process.poll() is None:
            failures += server.unexpected_errors()
        server.forget_wires()
        server.end()
    assert not failures, "errors in the log: " + "\n".join(failures)
