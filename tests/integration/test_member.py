"""What the clients of a cluster's member see, of its own writes and of a peer's."""
import gzip
import json
import random

import pytest

import differential
import members
import cluster
from grammar import Grammar
from servers import IS_LONG, await_event, environment_seed, keys_on
from support.lanes import BATCHES, SEQUENCE_MAX, report
from support.stored_formats import FIXTURES, contents, libraries, unpack


@pytest.fixture(scope="module")
def started_pair(tmp_path_factory):
    nodes = members.make_pair(tmp_path_factory.mktemp("pair"))
    try:
        yield [node.start() for node in nodes]
    finally:
        for node in nodes:
            node.end()


@pytest.fixture
def pair(request, started_pair):
    request.node.servers = started_pair
    for node in started_pair:
        node.restore()
        replicate(node.wire(), "FLUSHALL")
    yield started_pair
    for node in started_pair:
        assert node.is_well() and not node.new_errors()


@pytest.fixture
def own_nodes(request):
    request.node.servers = nodes = []
    yield nodes
    for node in nodes:
        node.end()


def replicate(wire, *words):
    wire(*words)
    assert wire("WAIT", 1, 50000) == 1


@pytest.mark.parametrize("wait, write, reply", [
    ("BLPOP a b c k 0", "RPUSH k v", [b"k", b"v"]),
    ("BZPOPMIN k 0", "ZADD k 1 m", [b"k", b"m", b"1"]),
    ("XREAD BLOCK 0 STREAMS k $", "XADD k 1-1 f v", [[b"k", [[b"1-1", [b"f", b"v"]]]]])])
def test_remote_write_wakes_a_blocked_client(pair, wait, write, reply):
    waiter, info = pair[1].wire(), pair[1].wire()
    waiter.send(*wait.split())
    await_event("the client is blocked", lambda: pair[1].info("clients", info)["blocked_clients"] == "1")
    pair[0].wire()(*write.split())
    assert waiter.read() == reply
    cluster.await_equal(pair)


def test_metadata_changes_are_not_dirty_but_reach_a_save_point(pair):
    wire = pair[0].wire()
    assert wire("SAVE") == "OK"
    replicate(wire, "SETBIT", "k", 0, 1)
    saved = pair[0].info("persistence", wire)
    assert saved["rdb_changes_since_last_save"] == "1"
    points = wire("CONFIG", "GET", "save")[1]
    assert wire("CONFIG", "SET", "save", "1 2") == "OK"
    await_event("a checkpoint", lambda: pair[0].info("persistence", wire)["rdb_saves"] != saved["rdb_saves"])
    assert wire("CONFIG", "SET", "save", points) == "OK"


@pytest.mark.parametrize("write, aborts", [("SADD k new", True), ("SADD k old", False), ("FLUSHALL", True),
                                           ("EXPIRE k 1000", True), ("SET other 1", False)])
def test_remote_write_aborts_watch_as_a_local_one_does(pair, write, aborts):
    writer, watcher = (node.wire() for node in pair)
    replicate(writer, "SADD", "k", "old")
    watcher("WATCH", "k")
    replicate(writer, *write.split())
    watcher("MULTI")
    watcher("PING")
    assert watcher("EXEC") == (None if aborts else ["PONG"])


def test_remote_write_invalidates_a_tracked_key(pair):
    cache = pair[1].wire(resp=3)
    cache("CLIENT", "TRACKING", "ON")
    cache("GET", "k")
    pair[0].wire()("INCR", "k")
    assert list(cache.read()) == [b"invalidate", [b"k"]]


def test_remote_writes_raise_keyspace_events(pair):
    pair[1].config_set("notify-keyspace-events", "KA")
    writer, listener = (node.wire() for node in pair)
    listener("SUBSCRIBE", "__keyspace@0__:k")
    for write, events in [("SET k 1", "set"), ("APPEND k 0", "append"), ("INCR k", "incrby"), ("EXPIRE k 1000", "expire"),
                          ("DEL k", "del"), ("HSET k a 1 b 2", "hset"), ("HDEL k a b", "hdel del"), ("RPUSH k a b", "rpush"),
                          ("LPOP k 2", "lpop del"), ("SADD k a", "sadd"), ("SET k v", "set"), ("PEXPIRE k 50", "expire expired")]:
        writer(*write.split())
        assert [listener.read()[2].decode() for _ in events.split()] == events.split(), write


@pytest.mark.parametrize("increment", ["HINCRBY", "ZINCRBY"])
def test_counters_that_expire_on_a_peer_raise_the_expired_event(pair, increment):
    pair[1].config_set("notify-keyspace-events", "KA")
    owner, listener = pair[1].wire(), pair[1].wire()
    owner("DEBUG", "SET-ACTIVE-EXPIRE", 0)
    for i in (1, 2):
        replicate(owner, increment, "k", i, i)
    listener("SUBSCRIBE", "__keyspace@0__:k")
    pair[0].wire()("PEXPIRE", "k", 50)
    assert [listener.read()[2] for _ in range(2)] == [b"expire", b"expired"]
    owner("DEBUG", "SET-ACTIVE-EXPIRE", 1)


@pytest.mark.parametrize("prefix", ["", "S"])
def test_messages_reach_subscribers_on_a_peer_once(pair, prefix):
    listeners = [node.wire() for node in pair]
    for listener in listeners:
        listener(prefix + "SUBSCRIBE", "news")
    for node in pair:
        wire = node.wire()
        await_event("it counts both", lambda: wire("PUBSUB", "SHARDNUMSUB" if prefix else "NUMSUB", "news")[1] == 2)
    for i in range(20):
        assert pair[i % 2].wire()(prefix + "PUBLISH", "news", i) == 2
        assert [listener.read()[2] for listener in listeners] == [b"%d" % i] * 2


def test_cross_shard_writes_and_scripts_replicate(pair):
    writer, reader = (node.wire() for node in pair)
    a, b, c = (keys_on(shard, 4, 1)[0] for shard in range(3))
    for words in (["MULTI"], ["RPUSH", a, 1, 2], ["RENAME", a, b], ["INCR", c], ["EXEC"]):
        writer(*words)
    # The second call finds an undeclared shard, so the first is rolled back and run again.
    replicate(writer, "EVAL", "redis.call('INCR', KEYS[1]) redis.call('RPUSH', ARGV[1], 3)", 1, c, b)
    assert [reader("EXISTS", a), reader("LRANGE", b, 0, -1), reader("GET", c)] == [0, [b"1", b"2", b"3"], b"2"]


def test_script_beside_a_read_in_multi_replaces_an_expired_key(pair):
    wire = pair[0].wire()
    for node in pair:
        node.wire()("DEBUG", "SET-ACTIVE-EXPIRE", 0)
    wire("SET", "k", 5, "PX", 1)
    await_event("the key has expired", lambda: wire("EXISTS", "k") == 0)
    for words in (["MULTI"], ["GET", "k"], ["EVAL", "return redis.call('INCR', KEYS[1])", 1, "k"]):
        wire(*words)
    assert wire("EXEC") == [None, 1]
    assert [wire("DBSIZE"), wire("GET", "k")] == [1, b"1"]
    cluster.await_equal(pair)
    for node in pair:
        node.wire()("DEBUG", "SET-ACTIVE-EXPIRE", 1)


def test_remote_write_waits_for_a_slow_script(pair):
    runner = pair[1].wire()
    runner.send("EVAL", "local t = os.clock() while os.clock() - t < 1.5 do end redis.call('INCR', KEYS[1])", 1, "k")
    replicate(pair[0].wire(), "INCR", "k")
    assert runner.read() is None
    assert runner("GET", "k") == b"2"


def test_swapdb_is_refused(pair):
    assert "replicated" in pair[0].wire().error("SWAPDB", 0, 1)


def test_eviction_removes_keys_on_the_peer(pair):
    writer = pair[0].wire()
    pair[1].config_set("maxmemory-policy", "allkeys-lru")
    pair[1].config_set("maxmemory", "6mb")
    for i in range(300):
        writer("SET", i, random.Random(i).randbytes(50000))
    await_event("the writer has lost keys", lambda: writer("DBSIZE") < 130)
    cluster.await_equal(pair)


def test_creating_and_deleting_leaves_no_memory_behind(pair):
    writer, deleter = (node.wire() for node in pair)
    create = """for i = ARGV[1], ARGV[1] + 1999 do
        redis.call('INCR', '{t}c' .. i) redis.call('HINCRBY', '{t}h' .. i, 'f', 1) redis.call('SETBIT', '{t}b' .. i, 1, 1)
        redis.call('SETBIT', '{t}b' .. i, 2, 1) redis.call('RPUSH', '{t}l' .. i, 1) redis.call('EXPIRE', '{t}l' .. i, 999)
        redis.call('LPOP', '{t}l' .. i) end"""

    def used():
        return [int(node.info("memory", wire)["used_memory_dataset"]) for node, wire in zip(pair, (writer, deleter))]

    await_event("flushed data is freed", lambda: all(n.info("memory")["lazyfree_pending_objects"] == "0" for n in pair))
    before = used()
    for first in range(0, 6000, 2000):
        replicate(writer, "EVAL", create, 1, "{t}", first)
        assert used()[1] > before[1] + 500000
        replicate(deleter, "DEL", *deleter("KEYS", "*"))
    await_event("the metadata is gone", lambda: all(now < then + 20000 for now, then in zip(used(), before)))


def test_random_commands_answer_as_redis_does_and_reach_the_peer(pair, pool):
    lanes = [differential.Lane(pool.get("redis"), "redis"), differential.Lane(pair[0], "member")]
    seed = environment_seed()
    print(f"BULKHEAD_SEED={seed}")
    rng = random.Random(seed)
    grammar = Grammar(rng, lanes[0].known_commands())
    for _ in range(5000 if IS_LONG else 150):
        commands = [words for words in grammar.sequence(rng.randint(1, SEQUENCE_MAX))
                    if not {b"swapdb", b"wait", b"waitaof"} & set(map(bytes.lower, words))]  # these know of the peer
        batch = rng.choice(BATCHES)
        try:
            differential.run(lanes, commands, batch)
        except differential.Trouble as trouble:
            pytest.fail(report(lanes, seed, commands, batch, trouble), pytrace=False)
        cluster.await_equal(pair)
    for lane in lanes:
        lane.end()
    pool.check("redis", True)


def test_a_differing_peer_is_noticed(pair, node):
    one, other = pair[0].wire(), node.wire()
    one("RPUSH", "k", 1, 2)
    other("RPUSH", "k", 2, 1)
    with pytest.raises(AssertionError, match=r"^1 keys differ: \{\(0, b'k'\)"):
        cluster.await_equal([pair[0], node], seconds=0)


def test_released_data_becomes_the_first_member(tmp_path, own_nodes):
    expected = json.loads(gzip.decompress((FIXTURES / "wal.json.gz").read_bytes()))
    unpack("wal", tmp_path / "member0")
    own_nodes += members.make_pair(tmp_path, shards=(3, 2))
    first, second = own_nodes
    second.start()
    first.start()
    assert contents(first) == expected
    assert libraries(first) == ["logged", "saved"]
    await_event("it has restarted with the colocate rule of that data", lambda: "connected to node 1" in second.log())
    cluster.await_equal(own_nodes)

    # Its dots survive a checkpoint: what the peer deletes meanwhile does not return.
    assert first.wire()("SAVE") == "OK"
    assert first.stop() == 0
    second.wire()("FLUSHDB")
    first.start_again()
    cluster.await_equal(own_nodes)
    assert contents(first) == {key: value for key, value in expected.items() if not key.startswith("0/")}


def test_ttl_extended_on_an_unreachable_peer_keeps_the_key(tmp_path, own_nodes):
    own_nodes += members.make_pair(tmp_path, shards=(1, 1))
    first, second = (node.start() for node in own_nodes)
    replicate(first.wire(), "HSET", "session", "user", "u")
    assert first.stop() == 0
    second.wire()("EXPIRE", "session", 1000)
    assert second.stop() == 0
    first.start_again()
    wire = first.wire()
    wire("PEXPIRE", "session", 300)
    await_event("the key has expired", lambda: wire("HGET", "session", "user") is None)
    second.start_again()
    await_event("the longer TTL has won", lambda: wire("HGET", "session", "user") == b"u")


@pytest.mark.parametrize("shards", [(2, 1), (1, 3)], ids=["same_shards", "resharded"])
def test_format_version_2_opens_and_merges(tmp_path, own_nodes, shards):
    unpack("../v2/members", tmp_path / "v2")
    own_nodes += members.make_pair(tmp_path / "v2", shards)
    wires = [node.start().wire() for node in own_nodes]
    assert {key.decode(): item[1:] for (_, key), item in cluster.await_equal(own_nodes).items()} == {
        "string": (-1, b"b"), "counter": (-1, b"1"), "bits": (-1, b"C"), "hll": (-1, ("HyperLogLog", 3)),
        "mixed": (-1, {b"m"}), "hash": (-1, {b"f": (b"7", -1), b"g": (b"x", 4102444800000)}), "set": (-1, {b"a"}),
        "zset": (-1, [b"m", b"7"]), "list": (4102444800000, [b"b", b"c"]),
        "stream": (-1, ([[b"1-1", [b"f", b"a"]], [b"2-1", [b"f", b"b"]], [b"3-1", [b"f", b"c"]]], {b"g"}))}
    assert len(wires[1]("XREADGROUP", "GROUP", "g", "c", "STREAMS", "stream", ">")[0][1]) == 3
