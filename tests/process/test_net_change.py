"""What a transaction creates and discards again costs neither memory nor WAL nor traffic, and no fixed count limits it."""
import json

import pytest

from harness import await_event
from support.type_samples import SAMPLES, TYPES, add, holds

RUN_ALL = "for _, words in ipairs(cjson.decode(ARGV[1])) do redis.call(unpack(words)) end"
ELEMENTS = set(range(100))


def in_multi(client, keys, commands):
    pipe = client.pipeline()
    for words in commands:
        pipe.execute_command(*words)
    pipe.execute()


def in_script(client, keys, commands):
    client.eval(RUN_ALL, len(keys), *keys, json.dumps(commands))


def wal_bytes(client):
    client.execute_command("WAITAOF", 1, 0, 0)
    return client.info("persistence")["aof_current_size"]


def scratch_commands(kind, key):
    """Discards a copy of the key `kind` in each way. `key` is absent afterwards."""
    name, *rest = SAMPLES[kind].add(len(ELEMENTS))
    make, near = [("COPY", kind, key, "REPLACE"), (name, key, *rest)], "{%s}near" % key
    emptied = {"list": [("LTRIM", key, 1, 0)], "zset": [("ZPOPMIN", key, 999)], "hash": [("HDEL", key, *range(999))]}
    return [*make, ("DEL", key), *make, *make, ("SET", key, "short"), *make, ("RENAME", key, near), ("UNLINK", near),
            *make, *emptied.get(kind, [("PEXPIREAT", key, 1)])]


def assert_recovers(node):
    digest = node.client().execute_command("DEBUG", "DIGEST")
    assert node.stop() == 0
    node.start_again()
    assert node.client().execute_command("DEBUG", "DIGEST") == digest


def test_scratch_values_reach_no_wal(make_cluster):
    node = make_cluster(appendonly="yes", appendfsync="always", enable_debug_command="yes")
    client, keys = node.client(), node.keys_on(0, 1) + node.keys_on(1, 1)
    for kind in TYPES:
        add(client, kind, ELEMENTS, kind)
        for run in in_multi, in_script:
            client.set(keys[run is in_multi], "old")
            before = wal_bytes(client)
            run(client, [*keys, kind], [words for key in keys for words in scratch_commands(kind, key)])
            assert wal_bytes(client) - before < 600, (kind, run)
    assert_recovers(node)


def test_scratch_values_reach_no_peer(make_mesh):
    a, b = mesh = make_mesh([2, 1], appendfsync="always")
    keys = a.keys_on(0, 1) + a.keys_on(1, 1)
    for kind in TYPES:
        add(a.redis, kind, ELEMENTS, "built")
        a.redis.rename("built", kind)  # without history, whose removal in the background would be logged
        for run in in_multi, in_script:
            a.redis.set(keys[run is in_multi], "old")
            assert a.redis.wait(1, 50000) == 1
            before = [wal_bytes(node.redis) for node in mesh]
            run(a.redis, [*keys, kind], [words for key in keys for words in scratch_commands(kind, key)])
            assert a.redis.wait(1, 50000) == 1
            assert max([wal_bytes(node.redis) - old for node, old in zip(mesh, before)]) < 3000, (kind, run)
            assert b.redis.exists(*keys) == 0
        in_multi(a.redis, keys, [*scratch_commands(kind, "kept"), ("COPY", kind, "kept")])
        assert a.redis.wait(1, 50000) == 1 and holds(b.redis, kind, "kept", ELEMENTS)
        a.redis.delete("kept")


def test_peers_log_neither_padding_nor_whole_sketches(make_mesh):
    a, b = make_mesh([1, 1], appendfsync="always")
    a.redis.pfadd("sketch", *range(1000))
    for words in ("SETBIT", "bits", 1_000_000, 1), ("SETRANGE", "range", 100_000, "x"), ("PFADD", "sketch", "one more"):
        assert a.redis.wait(1, 50000) == 1
        before = wal_bytes(b.redis)
        a.redis.execute_command(*words)
        assert a.redis.wait(1, 50000) == 1 and wal_bytes(b.redis) - before < 1000, words
        assert a.client(decode_responses=False).get(words[1]) == b.client(decode_responses=False).get(words[1])


@pytest.mark.parametrize("run", [in_multi, in_script])
def test_scratch_values_are_freed_at_once(make_cluster, run):
    node = make_cluster(proxies=1, appendonly="yes", node_memory="128mb")
    client, keys = node.client(), node.keys_on(0, 1) + node.keys_on(1, 1)
    client.setbit("string", 8_000_000, 1)
    client.rpush("list", *["x" * 5000] * 200)  # many blocks, which are otherwise freed in the background
    for source in "string", "list":
        run(client, [*keys, source], [words for key in keys for words in [("COPY", source, key), ("DEL", key)]] * 70)
    run(client, keys, [("SETBIT", keys[0], 8_000_000, 1), ("FLUSHDB",)] * 140)
    assert client.dbsize() == 0


def test_pfadd_logs_only_what_differs(make_cluster):
    node = make_cluster(appendonly="yes", enable_debug_command="yes")
    client = node.client()
    for count in 1, 10:
        before, pipe = wal_bytes(client), client.pipeline(transaction=False)
        for first in range(0, 1500, count):
            pipe.pfadd(count, *range(first, first + count))
        pipe.execute()
        assert (wal_bytes(client) - before) / 1500 < 15 + 50 / count
    assert_recovers(node)


def test_more_than_a_million_arguments(make_cluster):
    node = make_cluster()
    keys, count = node.keys_on(0, 1) + node.keys_on(1, 1), 1_050_000
    push = [b"*%d\r\n$5\r\nRPUSH\r\n$%d\r\n%s\r\n" % (n + 2, len(key), key.encode()) + b"$1\r\n1\r\n" * n for key, n in zip(keys, [count, 1])]
    connection = node.client().connection_pool.make_connection()
    connection.send_packed_command([b"MULTI\r\n", *push, b"EXEC\r\n"])
    assert [connection.read_response() for _ in range(4)][-1] == [count, 1]
    connection.disconnect()


@pytest.mark.parametrize("is_peer", [True, False], ids=["peer", "replicaof"])
def test_other_nodes_raise_the_events_of_scratch_values(make_mesh, make_cluster, is_peer):
    if is_peer:
        writer, reader = (node.redis for node in make_mesh([1, 1], notify_keyspace_events="EA"))
    else:
        master, replica = make_cluster(notify_keyspace_events="EA"), make_cluster(notify_keyspace_events="EA")
        writer, reader = master.client(), replica.client()
        reader.execute_command("REPLICAOF", "127.0.0.1", master.port)
        await_event("the link is up", lambda: reader.info("replication")["master_link_status"] == "up", every=0.02)
    listener = reader.pubsub()
    listener.psubscribe("__keyevent@0__:*")
    assert listener.get_message(timeout=60)["type"] == "psubscribe"
    writer.pipeline().set("{k}scratch", "x" * 100_000).delete("{k}scratch").set("{k}end", 1).execute()
    events = []
    while ("set", "{k}end") not in events:
        message = listener.get_message(timeout=60)
        events.append((message["channel"].split(":")[1], message["data"]))
    assert [event for event, key in events if key == "{k}scratch"] == ["set", "del"]
    reader.execute_command("REPLICAOF", "NO", "ONE")
