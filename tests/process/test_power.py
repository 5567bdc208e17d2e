"""Power failures: all processes die at once, and the disk has what was synced, and some of the rest."""
import contextlib
import time

import pytest
import redis
from cluster import await_equal
from harness import await_event, long_or_short, seeded
from modes import MODES as CLUSTER_MODES, writer_of
from power import MARK, Disk, fail_all, start_with_disks
from support.processes import kill_everything
from support.wal import MODES, Counter, logged


def count_until_power_fails(cluster, disk, mode, rng):
    """Clients count while checkpoints are made. Returns what is wrong after the next start."""
    copies = zip(cluster.keys_on(0, 8), cluster.keys_on(1, 8))
    counters = [Counter(cluster, f"n{i}", pair, waits=mode == "everysec") for i, pair in enumerate(copies)]
    await_event("all count", lambda: all(c.answered > 0 for c in counters))
    if rng.random() < 0.7:
        with contextlib.suppress(redis.ResponseError):  # one is under way
            cluster.client().bgsave()
    time.sleep(rng.random() * 0.3)  # the moment is what is random here
    kill_everything(cluster)
    for c in counters:
        c.join()
    disk.fail()
    cluster.start_again()
    client, wrong = cluster.client(), []
    for c in counters:
        least, found = c.answered if mode == "always" else c.safe, int(client.get(c.name_of_key) or 0)
        if not least <= found <= c.answered + 1:
            wrong.append(f"{c.name_of_key}: {found}, and the client was told of {least} to {c.answered}")
        if len(set(client.mget(c.copies))) != 1:
            wrong.append(f"half of an MSET of {c.copies}")
    return wrong


@pytest.mark.real_time("races")
@pytest.mark.parametrize("mode", MODES)
def test_power_fails(make_cluster, tmp_path, mode):
    """Nothing is missing that somebody was promised, and no operation is there by half."""
    rng = seeded()
    disk = Disk(tmp_path / "node0", rng)
    cluster = make_cluster(shards=2, environment=disk.environment, checkpoint_rate="1mb", **logged(mode))
    for _ in range(long_or_short(100, 4)):
        assert not count_until_power_fails(cluster, disk, mode, rng)


@pytest.mark.parametrize("mode", ["primary", "any"])
def test_power_fails_on_all_nodes(make_mesh, mode):
    """The links are cut first, so the last writes are on one disk only. The primary returns before its replicas can replace it."""
    mesh = make_mesh((2, 2, 2), start=False, relayed=True, **CLUSTER_MODES[mode], **logged("always"))
    disks = start_with_disks(mesh, seeded(), keeps=0)
    writers = mesh if mode == "any" else [writer_of(mesh)]
    pairs = zip(mesh[0].keys_on(0, 3), mesh[0].keys_on(1, 3))
    counters = [Counter(node, f"n{node.node_id}", pair) for node, pair in zip(writers, pairs)]
    await_event("all count", lambda: all(c.answered > 10 for c in counters))
    mesh.partition()
    goals = {c: c.answered + 3 for c in counters}
    await_event("all count on", lambda: all(c.answered >= goal for c, goal in goals.items()))
    fail_all(disks)
    for c in counters:
        c.join()
    mesh.heal()
    for node in sorted(mesh, key=lambda node: node not in writers):
        node.start(serves_alone=False)
    writer_of(mesh)
    data = {key.decode(): int(item.value) for (_, key), item in await_equal(mesh).items()}
    for c in counters:
        assert data[c.name_of_key] - c.answered in (0, 1)
        assert data[c.copies[0]] == data[c.copies[1]] >= c.answered - 1


def test_the_simulated_disk_keeps_a_file_whose_creation_was_not_recorded(make_cluster, tmp_path):
    disk = Disk(tmp_path / "node0", seeded(), keeps=0)
    cluster = make_cluster(shards=1, environment=disk.environment, **logged("always"))
    cluster.client().set("k", "before")
    kill_everything(cluster)
    last = max(disk.directory.glob("wal/shard-*/*.log"), key=lambda path: (path.stat().st_size > 0, path.name))
    empty = last.with_stem(f"{int(last.stem) + 1:012}")
    empty.touch()
    disk.trace.write_bytes(MARK.join(record for record in disk.trace.read_bytes().split(MARK) if empty.name.encode() not in record))
    cluster.start_again()
    cluster.client().append("k", " and after")
    kill_everything(cluster)
    disk.fail()
    cluster.start_again()
    assert cluster.client().get("k") == "before and after"


@pytest.mark.real_time("races")
def test_a_broken_rule_is_noticed(make_cluster, tmp_path, fault_programs):
    """Who is answered before the disk has it loses something: else the test above would prove nothing."""
    rng = seeded()
    disk = Disk(tmp_path / "node0", rng, keeps=0.1)
    cluster = make_cluster(shards=2, programs=fault_programs,
                           environment={**disk.environment, "BULKHEAD_BREAK": "log.reply"}, **logged("always"))
    assert any(count_until_power_fails(cluster, disk, "always", rng) for _ in range(30))
