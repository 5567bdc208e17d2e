"""The manual's procedures lose nothing, with data of all types at 90 % of maxmemory. A job queue runs beside those that are online.

BULKHEAD_DATA_MB sets the size of the data, from 12 up. The long run has 1,024, and needs about 8 GB of memory and 15 GB of disk.
With BULKHEAD_DATA_SHAPE=family or list, four fifths of the data are in one colocated family or in one list.
"""
import os
import shutil
import subprocess
import time
import types
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

import harness
import mixed_data
from cluster import Mesh
from memory_watch import MemoryWatch
from prefetching_queue import QUEUE, Queue

pytestmark = pytest.mark.real_time("memory")

DATA_MB = int(os.environ.get("BULKHEAD_DATA_MB") or harness.long_or_short(1024, 12))
SHAPE = os.environ.get("BULKHEAD_DATA_SHAPE")
SECONDS = 60 + DATA_MB  # for any one step
MAXMEMORY = (DATA_MB << 20) * 10 // 9
# By default maxmemory is 75 % of node-memory. A small node needs more than that for its processes.
SETTINGS = {"maxmemory": MAXMEMORY, "node_memory": max(MAXMEMORY * 4 // 3, MAXMEMORY + (256 << 20)), "appendonly": "yes",
            "enable_debug_command": "yes", "checkpoint_rate": 0}
MEMBER = {**SETTINGS, "writers": "primary", "shutdown_timeout": None, "consistency_wait": None}
WITH_METADATA = {"maxmemory": MAXMEMORY * 5 // 4}  # the manual asks for that room before a change to `writers = any`


def await_event(what, condition):
    return harness.await_event(what, condition, SECONDS, every=SECONDS / 2000)


def ctl(node, *words):
    done = subprocess.run([harness.BIN / "bulkheadctl", "--dir", node.directory, *words], capture_output=True, text=True,
                          timeout=SECONDS, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def start(*nodes):
    for node in nodes:
        node.launch()
    for node in nodes:
        assert node._await_ready()  # pylint: disable=protected-access


def stop(*nodes):
    for node in nodes:
        node.process.terminate()
    assert [node.process.wait(SECONDS) for node in nodes] == [0] * len(nodes)


def await_online(nodes):
    def is_online(node):
        status = node.cluster_status()
        return (status["catch_up_state"] == "caught_up" and
                sum(peer["state"] == "online" for peer in status["peers"]) == len(nodes) - 1)
    await_event("all nodes are online", lambda: all(map(is_online, nodes)))


def primary_of(nodes):
    def is_primary(node):
        return node.redis.info("replication").get("primary_node_id") == node.node_id
    return await_event("there is a primary", lambda: next(filter(is_primary, nodes), None))


def allow_long_digests(*nodes):
    """The digest of a large value is one request. The procedures themselves run under the default limit."""
    for node in nodes:
        node.client().config_set("worker-stall-ms", SECONDS * 1000)


def check(nodes, data):
    allow_long_digests(*nodes)
    with ThreadPoolExecutor() as pool:
        list(pool.map(mixed_data.check, nodes, [data.digests] * len(nodes)))


def copy_wal(source, node):
    """Checkpoints never change, so they are linked."""
    shutil.copytree(source.directory / "wal", node.directory / "wal",
                    copy_function=lambda old, new: (os.link if old.endswith(".checkpoint") else shutil.copy)(old, new))


def prepare(node, peer=None):
    """Yields a stopped node whose data is in checkpoints, and the digests of that data. A member meets `peer` first,
    because until it has met one, it keeps no records of libraries and pending entries."""
    try:
        node.start()
        if peer:
            start(peer)
            await_online([node, peer])
            leave(peer)
            primary_of([node])
        if SHAPE:
            mixed_data.fill_one_partition(node, (DATA_MB << 20) * 4 // 5, SHAPE)
        mixed_data.fill(node, DATA_MB << 20)
        allow_long_digests(node)
        digests = mixed_data.digests(node)
        ctl(node, "checkpoint")
        stop(node)
        print(f"{len(digests)} keys")
        yield types.SimpleNamespace(node=node, digests=digests)
    finally:
        for started in filter(None, (node, peer)):
            started.end()
        shutil.rmtree(node.directory / "wal")


@pytest.fixture(scope="module")
def standalone_data(tmp_path_factory):
    yield from prepare(harness.Cluster(tmp_path_factory.mktemp("standalone"), **SETTINGS))


@pytest.fixture(scope="module")
def data(tmp_path_factory):
    """A member's."""
    yield from prepare(*Mesh(tmp_path_factory.mktemp("member"), [2, 1], **MEMBER))


@pytest.fixture
def released_data(tmp_path_factory, released):
    yield from prepare(*Mesh(tmp_path_factory.mktemp("released"), [2, 1], **MEMBER, programs=released))


@pytest.fixture(autouse=True)
def patience_and_disk_space(monkeypatch, tmp_path):
    monkeypatch.setattr(harness, "READY_S", SECONDS)
    yield
    for directory in list(tmp_path.glob("**/wal")) + list(tmp_path.glob("backup")):
        shutil.rmtree(directory, ignore_errors=True)


@pytest.fixture(autouse=True)
def within_node_memory(request, make_cluster):
    watch = MemoryWatch(request.node.clusters, every=0.5)
    yield
    watch.ended.set()
    watch.join()
    peak = max(watch.peaks.values(), default=0)
    print(f"the peak was {peak >> 20} of {SETTINGS['node_memory'] >> 20} MiB")
    assert peak <= SETTINGS["node_memory"]


@pytest.fixture
def make_members(make_mesh):
    def make(data, count, spare=0, **settings):
        """Returns `count` running nodes, each restored from the same files, and then `spare` empty ones that have not started."""
        mesh = make_mesh([2] * (count + spare), start=False, **{**MEMBER, **settings})
        for node in mesh:
            node.settings["peers"] = " ".join(member.peer_address for member in mesh[:count])
        for node in mesh[:count]:
            copy_wal(data.node, node)
        start(*mesh[:count])
        await_online(mesh[:count])
        assert 0.85 * MAXMEMORY < mixed_data.used_bytes(mesh[0]) < 0.95 * mesh[0].settings["maxmemory"]
        return mesh
    return make


def leave(node):
    assert "safe to stop" in ctl(node, "cluster", "leave")
    stop(node)


def test_convert(make_mesh, standalone_data):
    old, new = nodes = make_mesh([2, 2], start=False, **MEMBER)
    copy_wal(standalone_data.node, old)
    old.settings["peers"] = ""
    start(old)
    print(f"the converted data takes {mixed_data.used_bytes(old) / MAXMEMORY:.1%} of maxmemory")
    with Queue(nodes, SECONDS):
        start(new)
        await_online(nodes)
    check(nodes, standalone_data)


def test_join(make_members, data):
    *_, new = nodes = make_members(data, 2, spare=1)
    with Queue(nodes, SECONDS):
        new.shards = 3
        start(new)
        await_online(nodes)
    check([new], data)


def test_leave(make_members, data):
    nodes = make_members(data, 3)
    with Queue(nodes, SECONDS):
        leave(primary_of(nodes))
    check([node for node in nodes if node.is_running()], data)


def test_replace_a_lost_node(make_members, data):
    nodes = make_members(data, 3)
    with Queue(nodes, SECONDS) as queue:
        lost = nodes[nodes.index(primary_of(nodes)) - 1]
        lost.crash()
        lost.lose_disk()
        queue.await_progress()
        start(lost)
        await_online(nodes)
    check([lost], data)


@pytest.mark.parametrize("settings", harness.long_or_short([{}, {"consistency": "causal"}, {"consistency": "strong"}], [{}]), ids=str)
def test_return_after_the_backlog_has_moved_on(make_members, data, settings):
    nodes = make_members(data, 3, peer_backlog_size="4mb", **settings)
    with Queue(nodes, SECONDS):
        away = primary_of(nodes)
        stop(away)
        client = primary_of([node for node in nodes if node is not away]).client()
        for _ in range(100):
            client.rpush(mixed_data.FAMILY, os.urandom(40000).hex())
            client.rpop(mixed_data.FAMILY)
            client.wait(1, 0)
        start(away)
        await_online(nodes)
    check([away], data)


def test_replace_a_strong_primary(make_members, data):
    *old, new = nodes = make_members(data, 3, spare=1, consistency="strong")
    with Queue(nodes, SECONDS):
        start(new)
        await_online(nodes)
        leave(primary_of(old))
    check([new], data)


def await_writers(nodes, writers):
    await_event("the mode has changed", lambda: all(node.redis.info("replication")["writers"] == writers for node in nodes))


def test_change_mode_writers(make_members, data):
    nodes = make_members(data, 3, **WITH_METADATA)
    with Queue(nodes, SECONDS) as queue:
        for writers in ("any", "primary"):
            for node in nodes:
                node.redis.config_set("writers", writers)
            await_writers(nodes, writers)
            queue.await_progress()
    check([primary_of(nodes)], data)


def test_change_mode_causal(make_members, data):
    """Nodes in different modes serve apart from each other, so both may hand out a job."""
    nodes = make_members(data, 2, writers="any", **WITH_METADATA)
    await_event("a primary has begun to convert the data", lambda: any("is the primary" in node.log() for node in nodes))
    await_writers(nodes, "any")
    with Queue(nodes, SECONDS, may_repeat=True) as queue:
        for node in nodes:
            stop(node)
            node.settings["consistency"] = "causal"
            start(node)
            queue.await_progress()
        await_online(nodes)
    check(nodes, data)


def test_change_mode_strong(make_members, data):
    nodes = make_members(data, 3)
    for consistency in ("strong", "eventual"):
        stop(*nodes)
        for node in nodes:
            node.settings["consistency"] = consistency
        start(*nodes)
        with Queue(nodes, SECONDS):
            await_online(nodes)
    check(nodes, data)


def test_reshard_standalone(make_cluster, standalone_data):
    node = make_cluster(3, **SETTINGS)
    stop(node)
    shutil.rmtree(node.directory / "wal")
    copy_wal(standalone_data.node, node)
    check([node.start()], standalone_data)


def test_reshard_a_primary(make_members, data):
    nodes = make_members(data, 3)
    with Queue(nodes, SECONDS):
        node = primary_of(nodes)
        stop(node)
        node.shards = 3
        start(node)
        await_online(nodes)
    check([node], data)


def test_change_the_rule_of_a_standalone_node(make_cluster, standalone_data):
    node = make_cluster(**SETTINGS)
    stop(node)
    shutil.rmtree(node.directory / "wal")
    copy_wal(standalone_data.node, node)
    node.settings["colocate"] = "{queue}:*"
    check([node.start()], standalone_data)


@pytest.mark.parametrize("consistency", harness.long_or_short(["eventual", "strong"], ["eventual"]))
def test_change_the_rule(make_members, data, consistency):
    """The family moves to another partition, and stays together."""
    nodes = make_members(data, 3, consistency=consistency)
    with Queue(nodes, SECONDS):
        for node in nodes:
            stop(node)
            node.settings["colocate"] = "{queue}:*"
            start(node)
        await_online(nodes)
    check(nodes, data)


def test_restore_to_an_earlier_time(make_members, data, tmp_path):
    archive = tmp_path / "backup"
    archive.mkdir()
    node, peer = nodes = make_members(data, 1, spare=1, archive=archive, archive_interval=1)
    del peer.settings["archive"]

    def await_archive():
        now = time.time()
        await_event("the archive is current", lambda: node.redis.info("persistence")["archive_reached_time"] > now)
        return now

    with Queue(nodes, SECONDS):
        await_archive()
    moment = await_archive()
    node.redis.flushall(asynchronous=True)
    await_archive()
    ctl(node, "cluster", "restore", "--from", archive, "--to-time", f"{moment:.3f}")
    start(peer)
    await_online(nodes)
    check(nodes, data)


def test_restore_an_export_as_standalone(make_members, make_cluster, data, tmp_path):
    dump = tmp_path / "backup/dump.rdb"
    dump.parent.mkdir()
    nodes = make_members(data, 1)
    with Queue(nodes, SECONDS):
        ctl(nodes[0], "export", dump)
    stop(*nodes)
    standalone = make_cluster(**SETTINGS)
    ctl(standalone, "import", dump)
    standalone.client().delete(QUEUE)
    check([standalone], data)


def test_upgrade(make_members, released_data, tmp_path):
    """That release can drop replies when it closes a connection, so the consumer keeps the jobs that it takes in a list."""
    installed = tmp_path / "installed"
    installed.symlink_to(released_data.node.programs)
    nodes = make_members(released_data, 3, programs=installed)
    installed.unlink()
    installed.symlink_to(harness.BIN)
    with Queue(nodes, SECONDS, keeps_taken=True) as queue:
        for node in nodes:
            ctl(node, "upgrade")
            assert Path(f"/proc/{node.process.pid}/exe").samefile(harness.BIN / "bulkheadd")
            await_online(nodes)
            queue.await_progress()
    check(nodes, released_data)
