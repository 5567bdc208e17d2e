"""Filters under kills and restarts, in import, and beside the other features of a cluster."""
import contextlib

import pytest
import redis

import harness
from harness import await_event
import filter_model
from wire import Connection, encode


def test_agrees_with_the_model_through_kills_and_restarts(make_cluster):
    node = make_cluster(appendonly="yes")
    rng, models, wire = harness.seeded(), filter_model.samples(), Connection(node.port)
    for key, model in models.items():
        assert wire(*filter_model.with_key(key, model.creation)) == "OK"
    for turn in range(harness.long_or_short(60, 4)):
        commands, replies = filter_model.random_steps(rng, models, 800)
        wire.send_raw(b"".join(encode(*command) for command in commands))
        first = wire.read()
        node.await_successor(node.kill("worker", turn % 2)[0])
        assert [first] + [wire.read() for _ in replies[1:]] == replies
        if turn % 4 == 2:
            assert wire("SAVE") == "OK"
        if turn % 2:
            wire.close()
            assert node.stop() == 0
            node.start_again()
            wire = Connection(node.port)
        for key, model in models.items():
            assert wire("DUMP", key)[:-10] == model.value(), key
    wire.close()


def test_import_splits_filters_that_exceed_a_request(make_cluster, tmp_path):
    node = make_cluster(appendonly="yes", enable_debug_command="yes")
    run = node.client().execute_command
    run("BF.INSERT", "bloom", "CAPACITY", 100, "EXPANSION", 10000, "ITEMS", *range(500))
    run("CF.INSERT", "cuckoo", "CAPACITY", 1000000, "ITEMS", *range(500), *"aaaaa")
    run("EXPIREAT", "bloom", 4000000000)
    before = run("DEBUG", "DIGEST")
    node.ctl("export", str(tmp_path / "all.rdb"))
    run("CONFIG", "SET", "proto-max-bulk-len", "1mb")
    node.ctl("import", "--flush", str(tmp_path / "all.rdb"))
    assert run("DEBUG", "DIGEST") == before and run("EXPIRETIME", "bloom") == 4000000000


def test_a_filter_must_fit_into_node_memory(make_cluster):
    client = make_cluster(node_memory="256mb").client()
    with pytest.raises(redis.ResponseError, match="Insufficient memory"):
        client.execute_command("BF.RESERVE", "k", 0.001, 500000000)
    assert client.dbsize() == 0


@pytest.mark.parametrize("files", [{"appendonly": "yes"}, {"save": "3600 1"}], ids=["wal", "rdb"])
def test_stored_filters_evict_nothing_for_their_unwritten_pages(make_cluster, files):
    node = make_cluster(**files, maxmemory="16mb", maxmemory_policy="allkeys-lru")
    client = node.client()
    client.config_set("maxmemory", 0)
    for i in range(8):
        client.execute_command("BF.RESERVE", f"k{i}", 0.01, 5000000)
    assert node.stop() == 0
    node.start_again()
    assert node.client().set("more", 1) and node.client().dbsize() == 9


@pytest.mark.parametrize("limits", [{"maxmemory": "40mb"}, {"maxmemory": "40mb", "maxmemory_policy": "allkeys-lru"}, {"node_memory": "96mb"}],
                         ids=["maxmemory", "cache", "node-memory"])
def test_a_new_filter_needs_room_beside_the_unwritten_pages_of_the_others(make_cluster, limits):
    node = make_cluster(shards=2, appendonly="yes", **limits)

    def reserve(key):
        try:
            return node.client().execute_command("BF.RESERVE", key, 0.01, 5000000)  # 6.6 MiB
        except redis.ResponseError as error:
            assert "memory" in str(error)
            return False

    reserved = [key for key in (f"k{i}" for i in range(20)) if reserve(key)]
    assert 5 <= len(reserved) <= (7 if "maxmemory" in limits else 13) and node.client().set("plain", 1)
    assert node.stop() == 0
    node.start_again()
    assert node.client().dbsize() == len(reserved) + 1 and not all(map(reserve, ["a", "b", "c"]))
    node.client().delete(*reserved)
    await_event("their room is free", lambda: reserve("more"), every=0.02)


@pytest.mark.parametrize("way", ["COPY", "RESTORE", "BF.LOADCHUNK", "CF.LOADCHUNK"])
def test_a_copied_filter_needs_that_room_too(make_cluster, way):
    client = make_cluster(shards=2, maxmemory="16mb").client(decode_responses=False)
    client.response_callbacks.clear()
    run = client.execute_command
    run(*(("CF.RESERVE", "f", 2000000) if way == "CF.LOADCHUNK" else ("BF.RESERVE", "f", 0.01, 1500000)))  # 2 MiB
    run("CF.ADD" if way == "CF.LOADCHUNK" else "BF.ADD", "f", "item")
    stored = run("DUMP", "f") if way == "RESTORE" else run(way[:3] + "SCANDUMP", "f", 0)[1] if "CHUNK" in way else None

    def create(key):
        return run("COPY", "f", key) if way == "COPY" else run(way, key, int(way != "RESTORE"), stored)

    with pytest.raises(redis.ResponseError, match="memory"):
        for count in range(12):
            create(f"k{count}")
    assert 6 <= count <= 8 and run("DBSIZE") == count + 1
    run("CONFIG", "SET", "import-mode", "yes")
    assert create("imported")


def test_filters_that_together_exceed_memory_refuse_writes_and_keep_their_items(make_cluster):
    run = make_cluster().client().execute_command
    keys, filled = [f"{{k}}{i}" for i in range(8)], []
    for key in keys:
        run("BF.RESERVE", key, 0.01, 5000000)
    run("CONFIG", "SET", "maxmemory", "16mb")
    with pytest.raises(redis.ResponseError, match="maxmemory"):
        for key in keys:
            run("BF.MADD", key, *range(1000))
            filled.append(key)
    assert filled and all(run("BF.MEXISTS", key, *range(1000)) == [1] * 1000 for key in filled)


@pytest.mark.parametrize("mode", [{"writers": "primary"}, {"consistency": "strong"}], ids=["primary", "strong"])
def test_each_primary_continues_the_filters(make_mesh, mode):
    mesh, rng, models = make_mesh([1, 1, 1], **mode), harness.seeded(), filter_model.samples()
    commands, replies = [filter_model.with_key(key, model.creation) for key, model in models.items()], ["OK"] * len(models)
    with contextlib.ExitStack() as stack:
        wires = {node: stack.enter_context(contextlib.closing(Connection(node.port))) for node in mesh}
        for turn in range(2):
            primary = await_event("a node takes writes", lambda: next(
                (node for node, wire in wires.items() if wire.any("BF.ADD", "probe", "x") in (0, 1)), None), every=0.05)
            more = filter_model.random_steps(rng, models, 200)
            assert wires[primary].pipeline(commands + more[0]) == replies + more[1]
            assert wires.pop(primary)("WAIT", 2 - turn, 50000) == 2 - turn
            commands, replies = [], []
            if turn == 0:
                assert primary.stop() == 0


def test_a_first_peer_gets_the_filters_of_a_lone_member(make_mesh):
    first, second = make_mesh([1, 1], start=False)
    assert first.start().redis.execute_command("BF.ADD", "k", "a") == 1
    second.start()
    await_event("the filter arrives", lambda: second.redis.execute_command("BF.EXISTS", "k", "a") == 1, every=0.02)
