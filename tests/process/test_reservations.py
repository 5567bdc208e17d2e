"""Processes reserve node-memory from each other, and buffers take none from the data."""
import json
import os
import signal

import pytest

import harness
from harness import await_event, resp
from support.memory import MIB, OOM_NODE, fill, measure, memory
from support.processes import stopped_pid

VALUE = "v" * 100000
ARENA_RESERVE = 4 * MIB  # beside 120 MiB of data


def test_merges_on_all_shards_share_the_room_without_a_measurement(make_mesh):
    writer, small = make_mesh([1, 4], writers="any", maxmemory=0, peer_backlog_size="1mb")
    limit = measure(small, 500 * MIB) + 16 * MIB
    measure(small, limit)
    with stopped_pid(small.process.pid):
        for i in range(1500):
            writer.redis.set(f"k{i}", VALUE[:30000])
            if i % 10 == 9 and writer.redis.wait(1, 1000) == 0:
                break
    assert measure(small, limit + 1) < limit + 2 * MIB


def test_a_proxy_follows_the_bookings_of_fewer_shards(make_cluster):
    node = make_cluster(appendonly="yes", shards=2, node_memory="512mb")
    proxy = node.pid("proxy")
    node.ctl("reshard", "1")
    assert node.client().set("k", "v" * 2 * MIB) and node.pid("proxy") == proxy
    assert node.stop() == 0  # it has fewer processes than at its start


def test_unpaced_writes_under_a_volatile_policy_wait_for_eviction(make_cluster):
    node = make_cluster(appendonly="yes", node_memory="48mb", maxmemory=0, maxmemory_policy="volatile-ttl")
    pipe = node.client().pipeline(transaction=False)
    for first in range(0, harness.long_or_short(20000, 1200), 400):
        for i in range(first, first + 400):
            pipe.set(f"k{i}", VALUE, ex=1000 + i)
        assert all(pipe.execute())
    assert fill(node.client(), "lasting", 600, len(VALUE))[1] == OOM_NODE


def test_a_lagging_redis_replica_takes_no_memory_from_the_data(make_cluster):
    node = make_cluster(shards=1, maxmemory=0, node_memory="256mb")
    client = node.client()
    with node.connect() as replica:
        replica.sendall(resp("PSYNC", "?", "-1"))
        with replica.makefile("rb") as stream:
            offset = int(next(line for line in stream if line != b"\n").split()[2])
            stream.read(int(next(line for line in stream if line != b"\n")[1:]))
        replica.sendall(resp("REPLCONF", "ACK", str(offset)))
        await_event("it is online", lambda: client.info("replication")["slave0"]["state"] == "online", every=0.05)
        client.setrange("data", 120 * MIB, "x")
        measure(node, 255 * MIB)
        now = memory(node)
        # The arena may still be refilling its reserve of free pages, so its final size counts.
        arena = client.memory_usage("data") + ARENA_RESERVE
        limit = (now["used"] - now["arenas"] + arena + 3 * MIB) * 100 // 90
        for i in range(8):
            measure(node, limit + i)
            assert fill(client, "k", 1, 1000) == (1, "") and memory(node)["state"] == "easy"
            for _ in range(80):
                client.set("hot", VALUE[:10000])
        assert client.info("replication")["connected_slaves"] == 1


def test_other_shards_leave_the_memory_of_one_that_recovers(make_cluster, tmp_path):
    slow = tmp_path / "slow"
    slow.touch()
    environment = {**os.environ, "LD_PRELOAD": str(harness.TOOLS / "disk_trace.so"), "BULKHEAD_SLOW_READS": str(slow),
                   "BULKHEAD_DISK_TRACE": os.devnull}
    node = make_cluster(appendonly="yes", node_memory="64mb", maxmemory=0, worker_crash="reload", environment=environment)
    node.expect_errors("SIGSEGV", "COLD START")
    client, (shard,) = node.client(), node.shards_of("{a}")
    assert fill(client, "{a}", 300, len(VALUE)) == (300, "")
    measure(node, 65 * MIB)
    slow.write_text("yes")
    node.kill("worker", shard, signal.SIGSEGV)
    await_event("its arena is nearly empty", lambda: memory(node)["arenas"] < 20 * MIB, every=0.02)
    with stopped_pid(node.pid("worker", shard)):
        stored, error = fill(client, "{b}", 600, len(VALUE))
        slow.write_text("")
    node.await_all_up()
    assert error == OOM_NODE and stored < 280


def test_a_collection_that_one_command_creates_has_no_spare_room(make_cluster):
    client, members = make_cluster().client(), [f"member:{i:09}" for i in range(10)]
    client.pipeline().rpush("list", *members).sadd("set", *members).sadd("integers", *range(100000, 100050)).execute()
    for key in "list", "set", "integers":
        client.copy(key, key.upper())
        assert client.memory_usage(key) <= 260 and client.memory_usage(key) <= client.memory_usage(key.upper())


def fill_one_value(make_cluster, command):
    """Returns the client of a node with 40 MB in one value, and room for a quarter of that."""
    node = make_cluster(maxmemory=0, node_memory="512mb", appendonly="yes")
    client = node.client()
    for i in range(400):
        client.execute_command(*command(i, f"{i}{VALUE}"))
    measure(node, (measure(node, 511 * MIB) + 10 * MIB) * 100 // 97)
    return node, client


def test_removing_from_a_list_reserves_only_what_it_changes(make_cluster):
    _, client = fill_one_value(make_cluster, lambda i, value: ("RPUSH", "k", value))
    assert [client.lrem("k", 0, "absent"), client.lrem("k", 0, f"7{VALUE}"), client.llen("k")] == [0, 1, 399]


def test_a_renamed_value_is_in_the_wal_buffer_only_once(make_cluster):
    """The room is enough for the new value and its frame, but not for a third copy."""
    node = make_cluster(shards=2, maxmemory=0, node_memory="512mb", appendonly="yes", enable_debug_command="yes", auto_aof_rewrite_percentage=0)
    client, (old,), (new,) = node.client(), node.keys_on(0, 1), node.keys_on(1, 1)
    for i in range(600):
        client.rpush(old, f"{i}{VALUE}")
    expected = client.execute_command("DEBUG", "DIGEST-VALUE", old)
    measure(node, (measure(node, 511 * MIB) + 170 * MIB) * 100 // 97)
    assert client.rename(old, new) and node.stop() == 0
    node.start_again()
    assert node.client().execute_command("DEBUG", "DIGEST-VALUE", new) == expected and node.client().keys() == [new]


@pytest.mark.parametrize("piece", [b"compressible", os.urandom(MIB)], ids=["compressed", "random"])
def test_an_imported_string_needs_its_memory_once(make_cluster, tmp_path, piece):
    source, target = (make_cluster(maxmemory=0, node_memory=limit, enable_debug_command="yes") for limit in ("512mb", "72mb"))
    for at in range(30):
        source.client().setrange("bitmap", at * MIB, piece)
    source.client().expireat("bitmap", 4000000000)
    source.ctl("export", tmp_path / "dump.rdb")
    target.ctl("import", tmp_path / "dump.rdb")
    assert len({node.client().execute_command("DEBUG", "DIGEST") for node in (source, target)}) == 1
    assert target.client().execute_command("EXPIRETIME", "bitmap") == 4000000000


DOCUMENTS = {
    "array": lambda: [f"{i}{VALUE[:4000]}" for i in range(2500)],
    "nested": lambda: {"": None, 'a"\\\n\0é]': [1.5, {"text": 'é"\n\x01😀' * 400000, "z": []}, [None] * 70000, 2**64 - 1],
                       "members": {f"m{i}": {"v": None, "w": VALUE[:1000]} for i in range(3000)}},
}


@pytest.mark.parametrize("shape", DOCUMENTS)
def test_an_imported_document_needs_its_memory_once(make_cluster, tmp_path, shape):
    source, target = (make_cluster(maxmemory=0, node_memory=limit, appendonly="yes") for limit in ("512mb", "56mb"))
    source.client().execute_command("JSON.SET", "document", "$", json.dumps(DOCUMENTS[shape]()))
    source.client().expireat("document", 4000000000)
    source.ctl("export", tmp_path / "dump.rdb")
    target.ctl("import", tmp_path / "dump.rdb")
    measure(target, 512 * MIB)
    assert len({node.client().execute_command("JSON.GET", "document") for node in (source, target)}) == 1
    assert target.client().execute_command("EXPIRETIME", "document") == 4000000000
