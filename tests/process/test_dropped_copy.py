"""A member that is without a partition recovers from its peers, and makes no backup that looks complete."""
import os
import re
import signal

import pytest

from harness import await_event, resp
from support import state_sync
from support.archives import now_ms, restore, state
from support.cluster_archives import await_archives, make_archived
from support.memory import MIB
from support.state_sync import STRONG_JOBS, TIGHT_STRONG, MeteredRelay, assert_export_fails, fill_queue

EX_DATAERR = 65


def test_a_copy_that_an_earlier_release_dropped_is_awaited_from_all_members(make_mesh, tmp_path):
    node, _, source = mesh = make_archived(make_mesh, [1, 1, 1], writers="any").start()
    for member in mesh[:2]:
        assert member.stop() == 0
    source.redis.set("key", "only here")
    assert source.stop() == 0
    table = node.directory / "bulkhead.members"
    line = "dropped " + f"{2 ** 64 - 1} " * 4 + ".\n"
    table.write_text(re.sub(r"^(?=rule-change |writers |end$)", line, table.read_text(), count=1, flags=re.M))
    assert_export_fails(node, tmp_path / "dump.rdb")
    source.ctl("export", tmp_path / "other.rdb")
    assert b"only here" in (tmp_path / "other.rdb").read_bytes()

    node.start_syncing()
    mesh[1].start()
    node.await_peers(1)
    assert node.status()["state"] == "syncing" and "lacks data" in str(state(node))
    source.start()
    await_event("the copy is back", lambda: "dropped" not in table.read_text(), every=0.05)
    assert node.redis.get("key") == "only here"
    await_archives([node], now_ms())
    node.ctl("export", str(tmp_path / "dump.rdb"))


def test_backups_of_a_strong_replica_are_whole_while_it_receives_a_copy(make_mesh, make_cluster, tmp_path):
    mesh = make_archived(make_mesh, [2, 2, 2], consistency="strong", relayed=True, relay=MeteredRelay, enable_debug_command="yes", **TIGHT_STRONG).start()
    primary = fill_queue(mesh)
    primary.redis.execute_command("DEBUG", "DELTA-BYTES", "1mb")
    replica, other = (node for node in mesh if node is not primary)
    await_archives([replica, other], now_ms())
    other.crash()
    link = mesh.relays[primary, replica]
    link.recorded = mesh.relays[replica, primary].recorded = bytearray()
    with primary.connect() as s:
        s.sendall(resp("RPUSH", "jobs", "x" * 5 * MIB))
        await_event("the replica has received a part of the queue", lambda: link.mode == "silent")
        primary.crash()
    place = replica.settings["archive"]
    await_archives([replica], now_ms())
    assert replica.stop() == 0
    replica.ctl("export", str(tmp_path / "dump.rdb"))

    node = make_cluster(shards=2, appendonly="yes")
    for i, archive in enumerate([place, other.settings["archive"]]):
        assert node.stop() == 0
        (node.directory / "wal").rename(tmp_path / f"wal{i}")
        restore(archive, node.directory)
        node.start_again()
        assert node.client().llen("jobs") == STRONG_JOBS


@pytest.mark.real_time("cpu")
def test_backups_fail_during_a_merge_in_place_which_ends_without_the_source(make_mesh, tmp_path):
    mesh = make_archived(make_mesh, [1, 1], writers="any", **{**state_sync.TIGHT, "node_memory": "90mb"}).start()
    mesh[0].redis.config_set("node-memory", "512mb")
    writer, (replica,) = state_sync.fill(mesh)
    gossip = replica.pid("gossip")

    def stop_in_a_merge():
        merges = replica.log().count("is merged from disk")
        os.kill(gossip, signal.SIGSTOP)
        for _ in range(30):
            writer.redis.pipeline().ltrim(state_sync.QUEUE, 50, -1).rpush(state_sync.QUEUE, *["z" * 10000] * 50).execute()
        os.kill(gossip, signal.SIGCONT)
        await_event("the merge begins", lambda: replica.log().count("is merged from disk") > merges, every=0.002)
        os.kill(gossip, signal.SIGSTOP)
        return state_sync.length(replica) is None
    await_event("gossip is stopped before the merge ends", stop_in_a_merge)
    writer.crash()
    await_archives([replica], now_ms())
    replica.crash()
    assert_export_fails(replica, tmp_path / "dump.rdb")
    place = replica.settings["archive"]
    advice = re.search(r"lacks data.*--to-time (\d+)", restore(place, tmp_path / "restored", code=EX_DATAERR))
    restore(place, tmp_path / "rest", "--accept-data-loss")
    restore(place, tmp_path / "earlier", "--to-time", advice[1])
    replica.settings["consistency_wait"] = 1
    replica.start()
    state_sync.await_length([replica], state_sync.JOBS)
    assert replica.redis.lindex(state_sync.QUEUE, -1) == "z" * 10000
