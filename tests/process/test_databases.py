"""More than 16 databases."""
import subprocess
import time

import pytest
import redis
from harness import await_event, seeded

# Around the groups of 16, and the bytes that mean something else in files.
NUMBERS = (0, 15, 16, 17, 239, 240, 254, 255, 256, 1024, 4095)


def contents(node):
    found = {int(name[2:]): node.client(db=int(name[2:])) for name in node.client().info("keyspace")}
    return {db: {key: client.lrange(key, 0, -1) if key == "long" else client.get(key) for key in client.keys()}
            for db, client in found.items()}


def test_commands_reach_every_database(make_cluster):
    node = make_cluster(databases=4096, notify_keyspace_events="KEA")
    events = node.client().pubsub()
    events.subscribe("__keyevent@4095__:expired")
    assert events.get_message(timeout=60)["type"] == "subscribe"
    for db in NUMBERS:
        client = node.client(db=db)
        assert client.mset({"a": db, "b": db}) and client.pipeline().incr("a").rename("b", "c").execute() == [db + 1, True]
    for db in NUMBERS:
        client = node.client(db=db)
        assert client.mget("a", "c") == [str(db + 1), str(db)] and client.get("c") == str(db) and client.dbsize() == 2
        assert client.randomkey() in ("a", "c") and sorted(client.scan_iter()) == ["a", "c"]
    first, high = node.client(), node.client(db=256)
    with first.pipeline() as watcher:
        watcher.watch("a")
        assert node.client(db=255).flushdb() and high.incr("a")
        watcher.multi()
        assert watcher.get("a").execute() == ["1"]
    assert first.move("c", 3000) and first.copy("a", "d", destination_db=3000)
    assert first.eval("redis.call('SELECT', 3000) return redis.call('MGET', 'c', 'd')", 0) == ["0", "1"]
    waiting = high.connection_pool.get_connection("BLPOP")
    waiting.send_command("BLPOP", "queue", 0)
    await_event("the client is blocked", lambda: first.info("clients")["blocked_clients"] == 1)
    assert first.rpush("queue", "of 0") and node.client(db=2000).rpush("queue", "of 2000") and first.swapdb(2000, 256)
    assert waiting.read_response() == ["queue", "of 2000"]
    assert node.client(db=4095).set("soon", 1, px=1) and events.get_message(timeout=60)["data"] == "soon"
    assert set(first.info("keyspace")) == {f"db{db}" for db in {*NUMBERS, 2000, 3000} - {255, 256}}
    assert first.flushall() and not first.info("keyspace")


def test_watch_sees_a_move_out_of_a_high_database(make_cluster):
    node = make_cluster(databases=4096)
    client = node.client(db=300)
    client.set("a", 1)
    with node.client(db=300).pipeline() as watcher, node.client(db=300 % 256).pipeline() as bystander:
        watcher.watch("a")
        bystander.watch("a")
        assert client.move("a", 1)
        bystander.multi()
        assert bystander.get("a").execute() == [None]
        watcher.multi()
        with pytest.raises(redis.WatchError):
            watcher.get("a").execute()


def test_direct_reads_count_as_use_in_a_high_database(make_cluster):
    node = make_cluster(databases=4096, maxmemory_policy="allkeys-lfu", lfu_log_factor=0)
    client, bystander = node.client(db=300), node.client(db=300 % 256)
    client.set("a", 1)
    bystander.set("a", 1)
    for _ in range(100):
        client.get("a")
    await_event("the reads have counted", lambda: client.object("freq", "a") > 50)
    assert bystander.object("freq", "a") < 10


def test_a_checkpoint_follows_a_move_out_of_a_high_database(make_cluster):
    node = make_cluster(1, databases=4096, appendonly="yes", enable_debug_command="yes", checkpoint_rate="1mb")
    client, high = node.client(), node.client(db=300)
    keys = [f"key{i}" for i in range(2000)]
    high.mset(dict.fromkeys(keys, "x" * 1000))
    client.bgrewriteaof()
    for key in keys[:500]:
        assert high.move(key, 1)
        time.sleep(0.003)  # so that the checkpoint has written some of them
    client.config_set("checkpoint-rate", 0)
    await_event("the checkpoint is written", lambda: not client.info("persistence")["aof_rewrite_in_progress"])
    digest = client.execute_command("DEBUG", "DIGEST")
    assert node.stop() == 0
    node.start_again()
    assert node.client().execute_command("DEBUG", "DIGEST") == digest


@pytest.mark.parametrize("databases", [4, 100])
def test_the_setting_is_the_limit(make_cluster, databases):
    client = make_cluster(databases=databases).client()
    client.set("a", 1)
    for words in (["SELECT", databases], ["MOVE", "a", databases], ["COPY", "a", "b", "DB", databases], ["SWAPDB", 0, databases],
                  ["EVAL", f"return redis.call('SELECT', {databases})", 0]):
        with pytest.raises(redis.ResponseError, match="DB index is out of range"):
            client.execute_command(*words)


def test_they_survive_restarts_and_resharding(make_cluster):
    node = make_cluster(databases=4096, appendonly="yes", rdb_on_save="redis")
    for db in NUMBERS:
        client = node.client(db=db)
        client.mset({f"key{i}": f"{db} {i}" for i in range(6)})
        client.rpush("long", *range(1500))
    client.swapdb(0, 4000)
    client.swapdb(4000, 17)
    node.ctl("checkpoint")
    client.move("key1", 255)
    client.move("long", 3000)
    client.swapdb(16, 2000)
    node.client(db=254).flushdb()
    expected = contents(node)
    assert set(expected) == {*NUMBERS, 2000, 3000, 4000} - {0, 16, 254}
    node.ctl("restart", "--rolling")
    assert contents(node) == expected
    for shards, appendonly in ((2, "yes"), (3, "yes"), (2, "no")):
        assert node.client().save()
        assert node.stop() == 0
        node.shards, node.settings["appendonly"] = shards, appendonly
        node.start_again()
        assert contents(node) == expected
    assert node.stop() == 0


def test_a_checkpoint_follows_changes_of_new_databases(make_cluster):
    node = make_cluster(1, databases=4096, appendonly="yes", enable_debug_command="yes", checkpoint_rate=1)
    rng, client = seeded(), node.client(single_connection_client=True)
    client.mset({f"key{i}": "x" * 1000 for i in range(2000)})
    client.bgrewriteaof()
    for step in range(300):
        if step == 250:
            client.config_set("checkpoint-rate", 0)
        db, other = rng.choice(NUMBERS), rng.choice([*NUMBERS, rng.randrange(4096)])
        client.select(db)
        client.set(f"key{step}", step)
        client.execute_command(*rng.choice([["SWAPDB", db, other], ["COPY", f"key{step}", "copy", "DB", other, "REPLACE"]]))
    await_event("the checkpoint is written", lambda: not client.info("persistence")["aof_rewrite_in_progress"])
    digest = client.execute_command("DEBUG", "DIGEST")
    assert node.stop() == 0
    node.start_again()
    assert node.client().execute_command("DEBUG", "DIGEST") == digest


def test_they_keep_a_node_from_becoming_a_member(make_cluster):
    def start_as_member():
        assert node.stop() == 0
        return subprocess.run([*node._command(), *member], capture_output=True, text=True, timeout=60, check=False)  # pylint: disable=protected-access

    member = ["--node-id", "1", "--peer-port", "0", "--cluster-secret", "5e" * 16]
    node = make_cluster(databases=32, appendonly="yes")
    node.client(db=20).set("high", 1)
    assert "a cluster member has at most 16 databases" in start_as_member().stderr
    node.settings["databases"] = 16
    node.start_again()
    assert "database 20 has keys, but databases is 16" in node.log_path.read_text()
    done = start_as_member()
    assert done.returncode == 78 and "Empty the others" in done.stderr
    node.settings["databases"] = 32
    node.start_again()
    assert node.client(db=20).move("high", 15) and node.client().swapdb(15, 31) and node.client().swapdb(31, 3)
    assert node.stop() == 0
    node.settings["databases"] = 16
    node.start_again()
    await_event("the mark is gone", lambda: not (node.directory / "bulkhead.databases").exists())
    assert node.stop() == 0
    node.settings.update(node_id=1, peer_port=0, cluster_secret="5e" * 16)
    node.start_again()
    assert node.client(db=3).incr("high") == 2
    assert node.stop() == 0
