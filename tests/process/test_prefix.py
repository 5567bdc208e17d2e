"""Every copy is a prefix: with a write it has those that came earlier on its connection, and those that had been
acknowledged when it arrived (ADR 240)."""
import contextlib
import itertools
import shutil
import subprocess
import threading
import time

import pytest
import redis
from harness import TOP, await_event, long_or_short, resp, seeded
from modes import COLUMNS, MODES, SETTINGS, writer_of
from power import Disk, fail_all, start_with_disks
from support.archives import archived, await_archived, now_ms, restore
from support.cluster_archives import await_archives, make_archived, take_time
from support.failover import await_spread, owner_of
from support.processes import kill_everything, stopped
from support.programs import run
from support.wal import logged, newest_with_frames

SHARDS = 4
STYLES = ["one connection", "two connections", "pipeline", "pipeline of transactions"]


def tagged(name, i, tags):
    return f"{tags[i % len(tags)]}{name}:{i}"


class Steps(threading.Thread):
    """Sets step:0, step:1 … until it is stopped or its connection breaks. The keys begin with each of the hash tags in turn."""

    def __init__(self, node, style, first=0, tags=("",)):
        super().__init__()
        self.tags = tags
        self.clients = itertools.cycle([node.client() for _ in range(2 if style == "two connections" else 1)])
        self.style, self.answered, self.is_stopped = style, first, False
        self.start()

    def command(self, i):
        key = tagged("step", i, self.tags)
        forms = [("SET", key, 1), ("MSET", key, 1, f"other:{i}", 1), ("SET", key, 1), ("MSETNX", key, 1, f"other:{i}", 1),
                 ("EVAL", "return redis.call('set', KEYS[1], 1)", 1, key)]
        return forms[i % len(forms) if "transactions" in self.style else 0]

    def run(self):
        length = 12 if "pipeline" in self.style else 1
        with contextlib.suppress(redis.ConnectionError):
            while not self.is_stopped:
                pipe = next(self.clients).pipeline(transaction=False)
                for i in range(self.answered, self.answered + length):
                    pipe.execute_command(*self.command(i)).get(tagged("read", i, self.tags))
                pipe.execute()
                self.answered += length
                time.sleep(0.002 * length + 0.008)

    def await_more(self, count):
        goal = self.answered + count
        await_event("more steps are answered", lambda: self.answered >= goal)

    def stop(self):
        self.is_stopped = True
        self.join()


def count_steps(node, sent, tags=("",)):
    """Returns the length of the prefix that the node has."""
    kept = [value is not None for value in node.client().mget(tagged("step", i, tags) for i in range(sent + 12))]
    assert kept == sorted(kept, reverse=True), f"step {kept.index(False)} is missing, but a later one is there"
    return kept.count(True)


@pytest.mark.parametrize("style", STYLES)
def test_a_power_failure_leaves_a_prefix(make_cluster, tmp_path, style):
    rng = seeded()
    disk = Disk(tmp_path / "node0", rng, keeps=0.9)
    node = make_cluster(shards=SHARDS, proxies=2, environment=disk.environment, **logged())
    kept = 0
    for _ in range(long_or_short(30, 2)):
        steps = Steps(node, style, kept)
        steps.await_more(10)
        confirmed = steps.answered
        assert node.client().execute_command("WAITAOF", 1, 0, 0) == [1, 0]
        steps.await_more(rng.randrange(40, 120))
        kill_everything(node)
        steps.join()
        disk.fail()
        node.start_again()
        kept = count_steps(node, steps.answered)
        assert kept >= confirmed


def test_an_export_of_a_stopped_server_is_a_prefix(make_cluster, tmp_path):
    disk = Disk(tmp_path / "node0", seeded(), keeps=0)
    node = make_cluster(shards=SHARDS, environment=disk.environment, **logged("no"))
    (first,), (second,), (third,) = (node.keys_on(shard, 1) for shard in range(3))
    client = node.client()
    client.set(first, 1)
    client.execute_command("CHECKPOINT")
    client.set(second, 1)
    client.set(third, 1)
    await_event("the last write is in its file", lambda: third.encode() in newest_with_frames(node, 2).read_bytes())
    kill_everything(node)
    last = newest_with_frames(node, 2)
    contents = last.read_bytes()
    disk.fail()
    last.write_bytes(contents)
    (tmp_path / "node1").mkdir()
    run("bulkheadctl", "--dir", node.directory, "export", tmp_path / "node1/dump.rdb")
    assert make_cluster().client().keys() == [first]
    node.start_again()
    assert node.client().keys() == [first]


@pytest.mark.parametrize("style", ["two connections", "pipeline"])
def test_an_archive_restores_a_prefix(make_cluster, archive, place, tmp_path, style):
    node = make_cluster(shards=SHARDS, **archived(place))
    await_archived(node)
    steps = Steps(node, style)
    await_archived(node)
    answered, moment = steps.answered, now_ms()
    await_archived(node)
    manifest = (place / "manifest").read_bytes()
    steps.stop()
    await_archived(node)
    assert count_steps(archive.start_from(place, shards=SHARDS), steps.answered) == steps.answered
    assert count_steps(archive.start_from(place, "--to-time", str(moment), shards=SHARDS), steps.answered) >= answered
    shutil.copytree(place, tmp_path / "earlier")
    (tmp_path / "earlier/manifest").write_bytes(manifest)
    assert count_steps(archive.start_from(tmp_path / "earlier", shards=SHARDS), steps.answered) >= answered


def ordered_nodes(mesh, mode, writer):
    """With `writers = any`, the shards of a peer apply writes independently, except in causal mode."""
    return [writer] if mode == "any" else mesh


def writer_and_tags(mesh):
    """A node that takes writes. In cluster mode, also hash tags of which it is the primary."""
    if "cluster_enabled" not in mesh[0].settings:
        return writer_of(mesh), ("",)
    await_spread(mesh)
    return mesh[0], [tag for tag in (f"{{{i}}}" for i in range(40)) if owner_of(mesh, tag) is mesh[0]]


@pytest.mark.parametrize("mode", [*COLUMNS, "causal", "slots"])
def test_a_power_failure_leaves_each_member_a_prefix(make_mesh, make_cluster, request, tmp_path, mode):
    """An export shows what a member's files have, before its peers can add to that. One peer has a shard that stands still."""
    rng = seeded()
    mesh = make_mesh((SHARDS, 3, 2), start=False, **SETTINGS[mode])
    disks = start_with_disks(mesh, rng, keeps=0.9)
    writer, tags = writer_and_tags(mesh)
    steps = Steps(writer, "pipeline", tags=tags)
    steps.await_more(10)
    confirmed = steps.answered
    assert writer.client().execute_command("WAITAOF", 1, 2, 0) == [1, 2]
    with stopped(next(node for node in mesh if node is not writer), "worker", 1):
        steps.await_more(rng.randrange(100, 200))
        fail_all(disks)
    steps.join()
    for node in ordered_nodes(mesh, mode, writer):
        copy = tmp_path / f"node{len(request.node.clusters)}"
        copy.mkdir()
        run("bulkheadctl", "--dir", node.directory, "export", copy / "dump.rdb")
        assert count_steps(make_cluster(), steps.answered, tags) >= confirmed


@pytest.mark.parametrize("mode", COLUMNS)
def test_each_members_archive_restores_a_prefix(make_mesh, archive, mode):
    mesh = make_archived(make_mesh, (SHARDS, 3, 2), **MODES[mode]).start()
    writer = writer_of(mesh)
    steps = Steps(writer, "pipeline")
    steps.await_more(10)
    confirmed = steps.answered
    assert writer.client().wait(2, 0) == 2
    moment = take_time(mesh)
    steps.await_more(24)  # a whole pipeline is sent after that time
    steps.stop()
    await_archives(mesh, moment)
    for node in ordered_nodes(mesh, mode, writer):
        copy = archive.start_from(node.settings["archive"], "--to-time", str(moment))
        assert confirmed <= count_steps(copy, steps.answered) < steps.answered


def survives_behind_a_missing_part(node, operation):
    """Returns whether a write survives a kill of all processes that follows its reply at once (ADR 241)."""
    (there,), (here, later) = node.keys_on(1, 1), node.keys_on(0, 2)
    client, connection = node.client(), node.connect()
    with stopped(node, "worker", 1):
        connection.sendall(resp("MSET", there, 1, here, 1) if operation == "MSET" else resp("SET", there, 1) + resp("SET", here, 1))
        await_event("shard 0 has run its part", lambda: client.exists(here))
        begun = time.monotonic()
        client.set(later, 1)
        assert time.monotonic() - begun < 1
        kill_everything(node)
    node.start_again()
    assert operation != "MSET" or len(set(node.client().mget(there, here))) == 1
    return node.client().exists(later)


@pytest.mark.parametrize("mode", ["everysec", "no"])
@pytest.mark.parametrize("operation", ["MSET", "pipeline"])
def test_a_write_behind_a_missing_part_survives_a_kill(make_cluster, operation, mode):
    assert survives_behind_a_missing_part(make_cluster(shards=2, **logged(mode)), operation)


def test_a_reply_that_is_not_withheld_is_noticed(make_cluster, fault_programs):
    node = make_cluster(shards=2, programs=fault_programs, environment={"BULKHEAD_BREAK": "cut.withheld"}, **logged())
    assert not survives_behind_a_missing_part(node, "MSET")


@pytest.mark.parametrize("rule, found", [("", None), ("cut.link", "1")])
def test_a_kill_drops_the_rest_of_an_incomplete_batch(make_cluster, fault_programs, rule, found):
    node = make_cluster(shards=2, programs=fault_programs, environment={"BULKHEAD_BREAK": rule}, **logged())
    (there,), (here,) = node.keys_on(1, 1), node.keys_on(0, 1)
    with stopped(node, "worker", 1):
        node.connect().sendall(resp("SET", there, 1) + resp("SET", here, 1))
        await_event("the second write is in a file",
                    lambda: any(here.encode() in path.read_bytes() for path in (node.directory / "wal/shard-0").iterdir()))
        kill_everything(node)
    node.start_again()
    assert node.client().mget(there, here) == [None, found]


def test_a_slow_script_delays_the_other_shards_once(make_cluster):
    """Its shard has unsynced writes, and a pipeline's batch is open on it."""
    node = make_cluster(shards=2, **logged("no"))
    (there,), (here, later) = node.keys_on(1, 1), node.keys_on(0, 2)
    client = node.client()
    client.set(there, "acknowledged")
    node.connect().sendall(resp("SET", here, 1) + resp("SET", there, 1) + resp("EVAL", "while os.clock() < 1e9 do end", 1, there))
    await_event("shard 0 has run its part", lambda: client.exists(here))
    begun = time.monotonic()
    for _ in range(10):
        node.connect().sendall(resp("MSET", there, 2, here, 2))
        client.incr(later)
    assert time.monotonic() - begun < 1.5
    kill_everything(node)
    node.start_again()
    assert node.client().get(later) == "10" and node.client().exists(there)


def test_a_shard_that_stands_still_holds_back_no_other(make_cluster, tmp_path):
    """Only the pipeline that was under way loses its order, and its first write was never acknowledged."""
    disk = Disk(tmp_path / "node0", seeded(), keeps=0)
    node = make_cluster(shards=2, environment=disk.environment, **logged())
    (there,), (piped, later) = node.keys_on(1, 1), node.keys_on(0, 2)
    client = node.client()
    with stopped(node, "worker", 1):
        node.connect().sendall(resp("SET", there, 1) + resp("SET", piped, 1))
        await_event("the pipeline's second write has run", lambda: client.exists(piped))
        assert client.set(later, 1)
        assert client.execute_command("WAITAOF", 1, 0, 0) == [1, 0]
        kill_everything(node)
    disk.fail()
    node.start_again()
    assert node.client().mget(there, piped, later) == [None, "1", "1"]


def test_a_lost_shard_truncates_no_other(make_cluster):
    node = make_cluster(shards=2, recover="truncate", **logged())
    node.expect_errors("its data is LOST")
    here, there = node.keys_on(0, 5), node.keys_on(1, 5)
    client = node.client()
    for key in itertools.chain(*zip(there, here)):
        client.set(key, 1)
    await_event("the last write is in its file", lambda: here[-1].encode() in newest_with_frames(node, 0).read_bytes())
    kill_everything(node)
    for path in (node.directory / "wal/shard-1").iterdir():
        path.unlink()
    for _ in range(2):
        node.start_again()
        assert sorted(node.client().keys()) == sorted(here)
        kill_everything(node)
    node.start_again()


@pytest.mark.parametrize("source", ["wal", "archive"])
def test_stored_sections_open(make_cluster, tmp_path, source):
    """See tests/fixtures/v5/README.md."""
    subprocess.run(["tar", "--no-same-owner", "-xzf", TOP / "tests/fixtures/v5/sections.tar.gz", "-C", tmp_path], check=True)
    if source == "wal":
        shutil.copytree(tmp_path / "wal", tmp_path / "node0/wal")
    else:
        restore(tmp_path / "archive", tmp_path / "node0")
    assert count_steps(make_cluster(shards=SHARDS, **logged()), 100) == 60
