"""Real Redis and Valkey servers as replicas of a node."""
import contextlib
import json
import os
import signal
import socket

import pytest

from servers import MIB, Closed, ReplyError, await_event, await_helper, harness, keys_on  # first, for the path
from certificates import Authority
from cluster import Mesh, differences
import filter_model
from grammar import Grammar
import json_model
from support.feed import RawReplica, await_caught_up, call, contents, info, problems, syncs
from support.imports import program_of
from support.replies import pairs
from wire import Connection, encode

LIBRARY = "#!lua name=%s\nredis.register_function('%s', function() return 1 end)"


def assert_equal(node, *replicas):
    await_caught_up(node, *replicas)
    for replica in replicas:
        assert info(replica, "stats")["unexpected_error_replies"] == "0", replica.program
        ours = contents(node, replica.version)
        different = differences([ours, contents(replica, replica.version)])
        if different and contents(node, replica.version) != ours:  # something has expired meanwhile
            assert_equal(node, replica)
            continue
        assert not different, f"{replica.program}: {str(different)[:4000]}"


@pytest.fixture
def replica_of(start):
    def make(node, product="redis-8.8", **settings):
        replica = start("redis", program=program_of(product), **settings)
        call(replica, "REPLICAOF", "127.0.0.1", node if isinstance(node, int) else node.port)
        return replica
    return make


@pytest.fixture
def mesh(request, tmp_path):
    made = Mesh(tmp_path / "mesh", [2, 3, 1], relayed=True, **request.param)
    request.node.servers = getattr(request.node, "servers", [])
    request.node.servers += made
    try:
        yield made.start()
    finally:
        for node in made:
            node.end()
        made.close_relays()


# ---- the data ------------------------------------------------------------------------------------


def test_a_large_range_of_a_sorted_set(start, replica_of):
    node = start("one_shard")
    replica, wire = replica_of(node), node.wire()
    await_event("it follows", lambda: info(replica)["master_link_status"] == "up")
    wire("ZADD", "k", *(word for i in range(1500) for word in (i // 7, f"{i:01000}")))
    assert wire("ZREMRANGEBYRANK", "k", 3, 1400) == 1398
    assert_equal(node, replica)


def send_random(node, grammar, while_running=lambda: None):
    commands = [words for words in grammar.sequence(60) if words[0].lower() != b"client"]
    with contextlib.closing(Connection(node.port)) as wire:
        wire.send_raw(b"".join(encode(*words) for words in commands))
        while_running()
        for _ in commands:
            wire.raw()


@pytest.mark.parametrize("appendonly, products", [("yes", "redis-7.4+valkey-9.1"), ("no", "debian"), ("no", "redis-8.8")])
def test_replicas_equal_the_node_after_random_commands_and_kills(start, replica_of, appendonly, products):
    node, rng = start("four_shards", appendonly=appendonly), harness.seeded()
    node.expect_errors("signal 9", "SIGKILL")
    replicas = [replica_of(node, product) for product in products.split("+")]
    known = call(replicas[0], "COMMAND", "LIST")
    grammar = Grammar(rng, {name.decode() for name in known})
    await_caught_up(node, *replicas)
    for number in range(harness.long_or_short(2000, 24)):
        send_random(node, grammar, lambda: number % 4 == 3 and node.await_successor(node.kill("worker", rng.randrange(4))[0]))
        assert_equal(node, *replicas)
    assert syncs(node) == (len(replicas), 0)


def test_scratch_values_are_not_sent(start, replica_of):
    node, rng = start("four_shards"), harness.seeded()
    wire, replica = node.wire(), replica_of(node)
    wire("ZADD", "source", *[word for i in range(300) for word in (i, i)])
    assert_equal(node, replica)
    before = int(info(replica)["slave_repl_offset"])
    wire.pipeline([["MULTI"], *[["ZUNIONSTORE", "week", 1, "source"], ["DEL", "week"]] * 3, ["EXEC"]])
    assert_equal(node, replica)
    assert int(info(replica)["slave_repl_offset"]) - before < 1000
    lines = ["ZUNIONSTORE A 1 source", "SORT source STORE A", "DEL A", "SET A 1", "RENAME A B", "COPY A B REPLACE", "LTRIM A 1 0", "ZPOPMIN A 150",
             "XADD A * f v", "EXPIRE A 999", "PUBLISH A B"] * 4 + ["MOVE A 1", "COPY A B DB 1 REPLACE"]
    script = "for _, words in ipairs(cjson.decode(ARGV[1])) do redis.pcall(unpack(words)) end"
    keys = ["{t}a", "{t}b", "{t}c", "week"]

    def commands(count):
        return [[rng.choice(keys) if word in "AB" else word for word in line.split()] for line in rng.choices(lines, k=count)]
    for _ in range(harness.long_or_short(300, 6)):
        wire.pipeline([["MULTI"], *commands(15), ["EVAL", script, 5, *keys, "source", json.dumps(commands(15))], *commands(5), ["EXEC"]])
        assert_equal(node, replica)
    assert syncs(node) == (1, 0)


UNUSUAL = """
RPUSH l a b c a b c; LINSERT l BEFORE c x; LREM l -1 b; LSET l 1 y; RPOP l
RENAME l other; COPY other l DB 3
XADD {s} 1-1 f v; XADD {s} 2-1 f v; XGROUP CREATE {s} g 0; XREADGROUP GROUP g c STREAMS {s} >; XDEL {s} 1-1; COPY {s} copy
XGROUP CREATE {t}a g $ MKSTREAM; XADD {t}a 1-1 f v; RENAME {t}a {t}b; SWAPDB 0 5; HSET {t}a f v; HEXPIRE {t}a 999 FIELDS 1 f
HINCRBYFLOAT {t}a n 1.5; HEXPIRE {t}a 999 FIELDS 1 n; HINCRBYFLOAT {t}a n 1; MOVE {t}a 20; SWAPDB 20 21
MSET a 1 b 2 c 3; FLUSHDB; MSET a 4 d 5; SETBIT bits 100 0; SETRANGE pad 9 x; SELECT 31; SET high 1; SELECT 0
FLUSHALL; SET last 1"""


@pytest.mark.parametrize("kind", ["one_shard", "four_shards"])
def test_changes_that_no_single_command_repeats(start, replica_of, kind):
    node = start(kind, databases=32)
    wire = node.wire()
    wire("HSETEX", "before", "EX", 999, "FIELDS", 1, "f", "v")  # Valkey needs an RDB format of its own
    wire("FUNCTION", "LOAD", LIBRARY % ("old", "old"))
    replica = replica_of(node, "valkey-9.1", databases=32)
    assert_equal(node, replica)
    wire("FUNCTION", "LOAD", LIBRARY % ("new", "new"))
    wire("FUNCTION", "DELETE", "old")
    wire("RPUSH", "long", *[i % 3 for i in range(3000)])
    wire("LREM", "long", 0, 1)
    wire("SET", "large", os.urandom(3 * MIB))
    for line in UNUSUAL.strip().splitlines():
        replies = wire.pipeline([["MULTI"], *(command.split() for command in line.split(";")), ["EXEC"]])
        assert not [reply for reply in replies[-1] if isinstance(reply, ReplyError)]
        assert_equal(node, replica)
    for count in (5000, 5100):  # the replica caches the first count
        wire("PFADD", "visitors", *range(count))
        await_caught_up(node, replica)
        assert call(replica, "PFCOUNT", "visitors") == wire("PFCOUNT", "visitors", "visitors")
    wire("PEXPIRE", "visitors", 1)
    await_event("the expiry arrives", lambda: call(replica, "DBSIZE") == 1)
    assert syncs(node) == (1, 0)


def test_inner_removals_are_commands_until_their_scans_cost_more_than_the_list(start, replica_of):
    node = start("one_shard")
    wire = node.wire()
    length = harness.long_or_short(60000, 3000)  # the limit costs the replica seconds
    wire("RPUSH", "list", *["rare" if i % (length // 300) == 2 else "often" if i % 2 else i for i in range(length)])
    replica = replica_of(node)

    def calls_for(element):
        assert_equal(node, replica)
        call(replica, "CONFIG", "RESETSTAT")
        wire("LREM", "list", 0, element)
        assert_equal(node, replica)
        return {name: stats["calls"] for name, stats in replica.client().info("commandstats").items()}
    whole, few = {"cmdstat_restore", "cmdstat_rpush"}, calls_for("rare")
    assert few["cmdstat_lrem"] == 300 and not whole & set(few)
    assert bool(whole & set(calls_for("often"))) == harness.IS_LONG
    assert syncs(node) == (1, 0)


def test_a_replica_follows_a_large_lrem_and_spop(start, replica_of):
    node = start("one_shard")
    wire = node.wire()
    wire("RPUSH", "list", *[i if i % 7 == 3 else "often" for i in range(4200)])
    wire("SADD", "set", *range(9000))
    replica = replica_of(node)
    for words in (("LREM", "list", 1200, "often"), ("LREM", "list", -1200, "often"), ("LREM", "list", 0, "often"), ("SPOP", "set", 5000)):
        assert_equal(node, replica)
        wire(*words)
    assert_equal(node, replica)
    assert syncs(node) == (1, 0)


@pytest.mark.parametrize("appendonly", ["yes", "no"])
def test_a_sync_under_writes_repeats_none_and_splits_no_transaction(start, replica_of, appendonly):
    node = start("four_shards", appendonly=appendonly)
    keys = [keys_on(shard, 4, 1)[0] for shard in range(4)]
    wire, replica, seen = node.wire(), replica_of(node), set()
    reader = replica.wire()

    def write_and_look():
        wire.pipeline([["MULTI"], *(["INCR", key] for key in keys), ["EXEC"]] * 5)
        if isinstance(values := reader.any("MGET", *keys), list):
            assert len(set(values)) == 1
            seen.update(values)
        return len(seen) > 20
    await_event("the replica follows", write_and_look, every=0.001)
    assert_equal(node, replica)


@pytest.mark.parametrize("mesh", [{"writers": "any"}, {"consistency": "causal"}], indirect=True, ids=["eventual", "causal"])
def test_a_member_feeds_its_peers_writes(mesh, replica_of):
    replica, rng = replica_of(mesh[0]), harness.seeded()
    grammar = Grammar(rng, {"hexpire"})
    for _ in range(harness.long_or_short(500, 8)):
        send_random(mesh[0], grammar, lambda: send_random(mesh[1], grammar))
        assert [call(node, "WAIT", 2, 0) for node in mesh] == [2] * 3
        assert_equal(mesh[0], replica)
    subscriber = replica.wire()
    subscriber("SUBSCRIBE", "news")
    for node in mesh:
        call(node, "PUBLISH", "news", node.port)
        assert subscriber.read() == [b"message", b"news", b"%d" % node.port]
    call(mesh[1], "FLUSHALL")
    await_event("the flush arrives", lambda: not info(replica, "keyspace"))
    assert f"port={replica.port}," not in str([row for name, row in info(mesh[0]).items() if name.startswith("slave")])


@pytest.mark.parametrize("mesh", [{"consistency": "strong"}], indirect=True, ids=["strong"])
def test_strong_mode_feeds_only_committed_writes(mesh, replica_of):
    def write_on(nodes, key):
        for node in nodes:
            with contextlib.suppress(ReplyError, Closed, ConnectionError):
                return call(node, "SET", key, 1) and node
        return None
    replicas = {node: replica_of(node) for node in mesh}
    old = await_event("a primary writes", lambda: write_on(mesh, "first"), every=0.05)
    for node, replica in replicas.items():
        await_caught_up(node, replica)
    others = [node for node in mesh if node is not old]
    mesh.partition(others, mode="silent")
    assert not write_on([old], "undone")
    await_event("another primary writes", lambda: write_on(others, "second"), every=0.05)
    assert replicas[old].wire().any("EXISTS", "undone") != 1
    mesh.partition(others)
    mesh.heal()
    for replica in replicas.values():
        wire = replica.wire()
        await_event("it follows", lambda: wire.any("MGET", "first", "undone", "second") == [b"1", None, b"1"], every=0.05)
    assert "replacing 1 partitions" in old.log()
    assert syncs(old)[0] == 2, "a load empties the partition first, which the replica must not show"


def test_messages_are_fed_but_not_keyspace_events(start, replica_of):
    node = start("four_shards", notify_keyspace_events="KEA")
    wire, replica = node.wire(), replica_of(node)
    await_caught_up(node, replica)
    subscriber = replica.wire()
    subscriber("PSUBSCRIBE", "*")
    subscriber("SSUBSCRIBE", "news")
    assert [wire("PUBLISH", "news", 0), wire("SPUBLISH", "news", 1)] == [0, 0]
    for shard in range(4):
        key = keys_on(shard, 4, 1)[0]
        wire.pipeline([["MULTI"], ["SET", key, 1], ["PUBLISH", "news", 2 + 2 * shard], ["EXEC"]])
        wire("EVAL", "redis.call('PUBLISH', 'news', ARGV[1])", 1, key, 3 + 2 * shard)
    assert [subscriber.read()[-2:] for _ in range(10)] == [[b"news", b"%d" % i] for i in range(10)]


def test_each_write_of_a_pipeline_raises_its_event_on_a_replica(start, replica_of):
    node = start("one_shard", notify_keyspace_events="KA")
    wire, replica = node.wire(), replica_of(node)
    await_caught_up(node, replica)
    subscriber = replica.wire()
    subscriber("CONFIG", "SET", "notify-keyspace-events", "KA")
    subscriber("PSUBSCRIBE", "__keyspace@*")
    wire.pipeline([["SADD", "set", i] for i in range(300)] + [["SET", "end", 1]])
    assert list(iter(lambda: subscriber.read()[-1], b"set")) == [b"sadd"] * 300


def test_a_database_is_tested_once(start, replica_of):
    node = start("one_shard")
    wire, replica = node.wire(), replica_of(node)
    await_caught_up(node, replica)
    wire("SELECT", 1)
    for _ in range(3):
        assert wire("INCR", "n") and wire("WAIT", 1, 0) == 1
    assert info(replica, "commandstats")["cmdstat_watch"].startswith("calls=1,")
    assert_equal(node, replica)


# ---- the types of Redis' modules -----------------------------------------------------------------


@pytest.fixture
def module_replica_of(start, replica_of):
    """Redis, if REDIS_MODULES names a directory with rejson.so and redisbloom.so; else Bulkhead."""
    def make(node):
        if modules := os.environ.get("REDIS_MODULES"):
            replica = replica_of(node, **{"loadmodule": f"{modules}/rejson.so", "loadmodule ": f"{modules}/redisbloom.so"},
                                 bf_initial_size=7, cf_max_iterations=3)
        else:
            replica = start("one_shard")
            call(replica, "REPLICAOF", "127.0.0.1", node.port)
        await_event("it follows", lambda: info(replica)["master_link_status"] == "up")
        return replica
    return make


def module_value(wire, key):
    kind = wire("TYPE", key)
    if kind == "ReJSON-RL":
        return json.loads(wire("JSON.GET", key))
    if kind == "TopK-TYPE":
        return pairs(wire("TOPK.LIST", key, "WITHCOUNT"))
    if kind == "CMSk-TYPE":
        return wire("CMS.INFO", key), wire("CMS.QUERY", key, *range(150))
    chunks = [[0]]
    while (chunk := wire("CF.SCANDUMP" if kind == "MBbloomCF" else "BF.SCANDUMP", key, chunks[-1][0]))[0]:
        chunks.append(chunk)
    return chunks


def assert_equal_modules(node, replica):
    """Returns the length of the stream."""
    await_event("it has all writes", lambda: "lag_bytes=0," in info(node).get("redis_replica0", ""), every=0.02)
    with contextlib.closing(Connection(node.port)) as ours, contextlib.closing(Connection(replica.port)) as theirs:
        assert sorted(ours("KEYS", "*")) == sorted(theirs("KEYS", "*"))
        assert not [key for key in ours("KEYS", "*") if module_value(ours, key) != module_value(theirs, key)]
    assert info(replica, "stats").get("unexpected_error_replies", "0") == "0"
    return int(info(node)["redis_repl_offset"])


@pytest.mark.parametrize("mesh", [{"writers": "any"}], indirect=True, ids=["eventual"])
@pytest.mark.parametrize("writer", [0, 1], ids=["own", "peer"])
def test_documents_and_filters_are_fed_by_the_size_of_the_change(mesh, module_replica_of, writer):
    def write(commands, may_fail=False):
        assert not [reply for reply in wire.pipeline(commands) if isinstance(reply, ReplyError)] or may_fail
        assert wire("WAIT", 2, 0) == 2
        return assert_equal_modules(mesh[0], replica)
    wire, replica, rng = Connection(mesh[writer].port), module_replica_of(mesh[0]), harness.seeded()
    await_event("the cluster takes these types", lambda: wire.any("BF.ADD", "implicit", "a") == 1)
    before = write([["BF.RESERVE", "bf", 0.01, 100, "EXPANSION", 2000], ["BF.MADD", "bf", *range(200)], ["CF.RESERVE", "cf", 200000],
                    ["CMS.INITBYDIM", "cms", 20000, 3], ["TOPK.RESERVE", "topk", 5, 10000, 3, 0.9], ["CF.ADD", "implicit cf", "a"],
                    ["BF.INSERT", "full", "CAPACITY", 3, "NONSCALING", "ITEMS", *range(9)],
                    ["JSON.SET", "doc", "$", json.dumps({"pad": rng.randbytes(100000).hex(), "list": [*range(2000)], "in": {}})]])
    changes = [["BF.ADD", "bf", "a"], ["BF.MADD", "bf", "b", "\0", "c"], ["BF.LOADCHUNK", "bf", 9, "\1" * 8],
               ["CF.INSERT", "cf", "ITEMS", "a", "b", "\0"], ["CF.DEL", "cf", "a"], ["JSON.DEL", "doc", "$.list[5:9]"],
               ["JSON.ARRINSERT", "doc", "$.list", 7, 1, 2], ["JSON.ARRTRIM", "doc", "$.list", 2, 1990], ["JSON.STRAPPEND", "doc", "$.pad", '"x"']]
    if writer == 0:
        changes += [["CMS.INCRBY", "cms", 1, 2], ["TOPK.ADD", "topk", "a"]]
    write(changes)
    for value in ({"n": 1}, {"n": 2}, None):
        patch = dict.fromkeys(["", "a ", "it's", '"', "\\", "'\\\"", "a\nb", "\\n", "é.*]"], value)
        after = write([["JSON.MERGE", "doc", "$", json.dumps({**patch, "in": {"\0": value, " a": value}})]])
    assert after - before < 50000
    wire("DEL", "bf", "cf", "cms", "topk", "doc")

    documents, filters = json_model.Model(rng, ["doc:0", "doc:1"]), filter_model.samples()
    write([filter_model.with_key(key, model.creation) for key, model in filters.items()])
    for _ in range(harness.long_or_short(100, 2)):
        write([documents.command()[0] for _ in range(60)] + filter_model.random_steps(rng, filters, 60)[0], may_fail=True)
    wire.close()


def test_documents_at_the_limits_of_redis(start, module_replica_of):
    node = start("one_shard")
    wire, replica = node.wire(), module_replica_of(node)
    wire("JSON.SET", "deep", "$", "[[]," + "[" * 126 + "]" * 127)
    for command in ("SET k $ [[1],[2]]", "SET k $[0][0] {}", "ARRPOP k $[1]", "ARRAPPEND k $[1] true"):
        wire(*f"JSON.{command}".split())
    assert_equal_modules(node, replica)
    wire("JSON.ARRAPPEND", "deep", "$", "[" * 127 + "]" * 127)
    if replica.is_redis:
        await_event("health has the reason", lambda: "lacks JSON of 128 levels" in problems(node), every=0.02)
    else:
        assert_equal_modules(node, replica)


@pytest.mark.parametrize("command", ["JSON.SET k $ 1", "BF.ADD k a", "CF.ADD k a", "CMS.INITBYDIM k 9 2", "TOPK.RESERVE k 3"])
def test_a_replica_without_the_module_is_told_so(start, replica_of, command):
    node = start("one_shard")
    wire, replica = node.wire(), replica_of(node)
    await_caught_up(node, replica)
    wire.pipeline([["MULTI"], ["TOPK.RESERVE", "brief", 3], ["DEL", "brief"], ["EXEC"]])  # this proves nothing
    await_caught_up(node, replica)
    wire(*command.split())
    await_event("health has the reason", lambda: f"lacks a command for the type {wire('TYPE', 'k')}" in problems(node), every=0.02)
    assert wire("WAIT", 1, 1) == 0


# ---- the link ------------------------------------------------------------------------------------


def test_the_stream_is_the_same_on_every_proxy_and_costs_nothing_afterwards(start):
    node = start("four_shards", repl_backlog_size="64kb")
    wire, sockets = node.wire(), node.connect_to_proxies(2)
    first = RawReplica(sockets[0][0])
    first.acknowledge()
    begin = first.offset
    wire("SET", "k", "v", "PXAT", 1 << 42)
    assert first.batch() == [[b"SET", b"k", b"v", b"PXAT", b"%d" % (1 << 42)]]
    assert wire("WAIT", 1, 20) == 0
    first.close()
    second = RawReplica(sockets[1][0], first.replid, begin)
    assert second.reply == ["+CONTINUE", first.replid]
    assert second.batch()[0][:2] == [b"SET", b"k"] and second.offset == first.offset
    inside = RawReplica(sockets[0][1], first.replid, begin + 1)
    assert inside.reply[0] == "+FULLRESYNC"
    second.close()
    inside.close()
    wire("SET", "k", "v" * 100000)
    await_event("the feed has ended", lambda: info(node)["redis_repl_buffer_bytes"] == "0")
    assert RawReplica(sockets[1][1], first.replid, first.offset).replid != first.replid


def test_a_replica_resumes_after_each_warm_restart(start, replica_of):
    node = start("four_shards", appendonly="yes")
    node.expect_errors("signal", "SIGKILL", "SIGSEGV", "crash")
    replica = replica_of(node, replica_announce_ip="way.back")
    await_caught_up(node, replica)
    assert info(node)["slave0"].startswith(f"ip=way.back,port={replica.port},state=online,")
    assert call(node, "ROLE")[2][0][:2] == [b"way.back", b"%d" % replica.port]
    assert info(node)["master_replid"] == info(replica)["master_replid"]
    for event in (lambda: call(node, "CLIENT", "KILL", "TYPE", "replica"), lambda: node.ctl("upgrade"),
                  lambda: [node.await_successor(node.kill("proxy", slot)[0]) for slot in range(2)]):
        resumed = syncs(node)[1]
        event()
        await_event("it resumes", lambda: syncs(node)[1] > resumed)
        count = call(node, "INCR", "n")
        for (wire,) in node.wires_by_proxy():
            assert wire("WAIT", 1, 0) == 1 and call(replica, "GET", "n") == b"%d" % count
        assert syncs(node)[0] == 1
    await_event("the offsets agree", lambda: info(node)["master_repl_offset"] == info(replica)["master_repl_offset"])
    node.await_successor(node.kill("worker", 1, signal.SIGSEGV)[0])
    assert_equal(node, replica)
    assert syncs(node)[0] == 2 and "cold start, so the replica needs a full sync" in node.log()
    call(node, "SET", "last", 1)
    assert node.stop() == 0
    assert call(replica, "GET", "last") == b"1"


@pytest.mark.parametrize("appendonly", ["yes", "no"])
def test_a_reshard_is_followed_by_one_full_sync(start, replica_of, appendonly):
    node = start("four_shards", appendonly=appendonly)
    wire, replica = node.wire(), replica_of(node)
    await_caught_up(node, replica)
    for change in (["2"], ["--colocate", "{?}*"], ["3"]):
        wire.pipeline([["INCR", key] for key in range(100)])
        node.ctl("reshard", *change)
        for _ in range(2):  # before the full sync, and after it
            wire.pipeline([["SWAPDB", 0, 1], *(["INCR", key] for key in range(100))])
            assert wire("WAIT", 1, 0) == 1 and contents(replica) == contents(node)
    assert syncs(node) == (4, 0) and "there was a reshard" in node.log()


def test_tls_and_acl(start, replica_of, tmp_path):
    ca, port = Authority(tmp_path / "ca"), harness.free_port()
    node = start("one_shard", tls_port=port, **ca.settings())
    call(node, "ACL", "SETUSER", "copier", "on", ">secret", "+replconf", "+ping")
    replica = replica_of(port, "debian", tls_replication="yes", masteruser="copier", masterauth="secret", **ca.settings())
    await_event("it is refused", lambda: "NOPERM" in replica.log_tail())
    call(node, "ACL", "SETUSER", "copier", "+psync")
    for key in ("copied", "streamed"):
        call(node, "SET", key, os.urandom(MIB))
        assert_equal(node, replica)
    call(node, "ACL", "DELUSER", "copier")
    await_event("it is disconnected", lambda: info(replica)["master_link_status"] == "down")


@pytest.mark.parametrize("settings, cause", [({"client_output_buffer_limit": "replica 4mb 0 0"}, "client-output-buffer-limit"),
                                             ({"node_memory": "256mb"}, "memory")])
def test_a_stalled_replica_is_dropped_and_delays_no_write(start, replica_of, settings, cause):
    node = start("one_shard", **settings)
    wire, replica = node.wire(), replica_of(node)
    await_caught_up(node, replica)
    replica.process.send_signal(signal.SIGSTOP)
    for i in range(40):
        assert wire("SET", "k", bytes([i]) * MIB) == "OK"
    await_event("health names the limit", lambda: cause in problems(node), every=0.02)
    await_event("the memory is free", lambda: info(node)["redis_repl_buffer_bytes"] == "0")
    replica.process.send_signal(signal.SIGCONT)
    assert_equal(node, replica)
    await_event("health is well", lambda: not problems(node), every=0.02)


def follow_with_both(start, replica_of, **settings):
    node = start("one_shard", **settings)
    replicas = replica_of(node), start("one_shard", replicaof=f"127.0.0.1 {node.port}", **settings)
    await_caught_up(node, *replicas)
    return node, replicas


def test_a_large_value_reaches_the_replicas_or_is_refused(start, replica_of):
    """The first value is over an eighth of node-memory. The later ones cross the size whose copies the node has room for."""
    node, replicas = follow_with_both(start, replica_of, node_memory="256mb")
    wire, noise = node.wire(), os.urandom(MIB)
    assert wire("SET", "k", noise * 34) == "OK" and wire("WAIT", 2, 0) == 2
    for replica in replicas:
        assert call(replica, "STRLEN", "k") == 34 * MIB and call(replica, "GETRANGE", "k", -9999, -1) == noise[-9999:]
    assert wire("DEL", "k") == 1 and wire("WAIT", 2, 0) == 2
    replicas[1].stop()
    for size in (74, 82, 90):
        await_event("the memory is free", lambda: int(info(node, "memory")["node_memory_used"]) < 30 * MIB, every=0.05)
        reply = wire.any("SET", "k", noise * size)
        assert str(reply).startswith("OOM") or (reply == "OK" and size < 90)
        assert wire("WAIT", 1, 0) == 1 and call(replicas[0], "STRLEN", "k") == (reply == "OK") * size * MIB
        assert wire.pipeline([["DEL", "k"], ["INCR", "n"], ["WAIT", 1, 0]])[2] == 1
    assert syncs(node) == (2, 0)


def test_a_large_collection_from_one_command_does_not_repeat_its_key(start, replica_of):
    node, replicas = follow_with_both(start, replica_of, node_memory="256mb")
    wire, count, key = node.wire(), 20000, "k" * 4000  # a command for each element would take 80 MB
    wire("SADD", "set", *range(count))
    wire("HSET", "hash", *range(2 * count))
    wire.pipeline([["XADD", "stream", f"{i + 1}-0", "f", i] for i in range(count)])
    for words in (["SUNIONSTORE", key, "set"], ["RENAME", key, key + "2"], ["SPOP", key + "2", count // 2], ["ZUNIONSTORE", key + "z", 1, "set"],
                  ["SORT", "set", "STORE", key + "l"], ["COPY", "hash", key + "h"], ["RESTORE", key + "r", 0, wire("DUMP", "hash")],
                  ["COPY", "stream", key + "s"]):
        before = int(info(node)["redis_repl_offset"])
        wire(*words)
        assert wire("WAIT", 2, 0) == 2 and int(info(node)["redis_repl_offset"]) - before < 3 * MIB, words[:2]
    assert contents(node) == contents(replicas[0]) == contents(replicas[1]) and syncs(node) == (2, 0)


def test_the_memory_for_a_stalled_replica_is_reported(start, replica_of):
    node = start("one_shard")
    wire, replica = node.wire(), replica_of(node)
    await_caught_up(node, replica)

    def output_mib():
        return int(wire("CLIENT", "LIST", "TYPE", "replica").split(b"omem=")[1].split()[0]) // MIB

    replica.process.send_signal(signal.SIGSTOP)
    for i in range(5):
        wire("SET", "k", bytes([i]) * MIB)
    await_event("CLIENT LIST shows it", lambda: output_mib() == 5)
    memory = dict(line.split(":") for line in wire("INFO", "memory").decode().splitlines() if line.startswith("mem_"))
    assert [int(memory[f"mem_{name}"]) // MIB for name in ("replication_backlog", "clients_slaves", "total_replication_buffers")] == [1, 4, 5]
    replica.process.send_signal(signal.SIGCONT)
    await_event("it has caught up", lambda: output_mib() == 0)


def test_kills_under_load_need_no_full_sync(start, replica_of):
    node, rng = start("four_shards"), harness.seeded()
    node.expect_errors("signal 9", "SIGKILL")
    wire, replica = node.wire(), replica_of(node)
    await_caught_up(node, replica)
    script = "for i = 1, 300 do redis.call('INCR', KEYS[1]) redis.call('INCR', KEYS[2]) end"
    for _ in range(harness.long_or_short(30, 4)):
        wire.send_raw(b"".join(encode("EVAL", script, 2, rng.randrange(9), rng.randrange(9)) for _ in range(10)))
        wire.raw()
        node.await_successor(node.kill("worker", rng.randrange(4))[0])
        for _ in range(9):
            wire.raw()
    assert_equal(node, replica)
    assert syncs(node) == (1, 0)


def test_a_silent_replica_is_pinged_and_then_dropped(start):
    node = start("one_shard", repl_ping_replica_period=1)
    replica = RawReplica(node.connect())
    assert [replica.command(), replica.command()] == [[b"MULTI"], [b"EXEC"]]
    node.config_set("repl-timeout", 1)
    replica.file.read()
    assert "sent nothing within repl-timeout" in problems(node)


@pytest.mark.parametrize("product, commands, reason", [
    ("redis-7.4", [["XADD", "s", "IDMP", "producer", "1", "*", "f", "v"]], "a command for the type stream"),
    ("valkey-9.1", [["SELECT", 20], ["SET", "high", 1]], "database 20"), ("debian", [["FLUSHALL"]], "FLUSHALL"),
    ("redis-8.8", [["SELECT", 2], ["SET", "high", 1]], "database 2"), ("debian", [["PUBLISH", "news", 1]], "PUBLISH")])
def test_a_write_that_a_replica_cannot_hold_ends_its_link(start, replica_of, product, commands, reason):
    node = start("four_shards", databases=32)
    fit = replica_of(node, databases=32)
    await_caught_up(node, fit)
    node.wire().pipeline([*commands, ["FLUSHALL"], ["SELECT", 0], ["SET", "before", 1]])  # a later replica is tested again
    await_caught_up(node, fit)
    unfit = replica_of(node, product, databases=2, **{f"rename-command {name}": "" for name in ("FLUSHALL", "PUBLISH")})
    await_caught_up(node, unfit, fit)
    before = contents(unfit)
    node.wire().pipeline([*commands, ["SET", "after", 1]])
    await_event("the replica logs the reason", lambda: f"the replica lacks {reason}" in unfit.log_tail(), every=0.02)
    assert reason in problems(node)
    assert contents(unfit) == before and info(unfit)["master_link_status"] == "down"
    assert_equal(node, fit)
    call(node, "FLUSHALL")
    call(unfit, "REPLICAOF", "NO", "ONE")
    call(unfit, "REPLICAOF", "127.0.0.1", node.port)
    await_caught_up(node, unfit)


@pytest.mark.parametrize("command", ["HSET k f v", *harness.long_or_short(["SET k v", "ZADD k 1 a", "XADD k 1 f v"], [])])
def test_a_renamed_command_is_noticed_and_the_refusal_outlasts_a_restart(start, replica_of, command):
    node, name = start("one_shard"), command.split()[0]
    replica = replica_of(node, "debian", **{f"rename-command {name}": "other"})
    await_caught_up(node, replica)
    assert node.wire().pipeline([["SADD", "before", 1], ["WAIT", 1, 0]]) == [1, 1]
    call(node, *command.split())
    await_event("it is refused", lambda: f"the replica lacks {name};" in replica.log_tail(), every=0.02)
    assert node.stop() == 0
    node.start_again()
    await_event("it is refused again", lambda: "could not apply an earlier write" in problems(node), every=0.05)
    assert call(replica, "KEYS", "*") == [b"before"]


@pytest.mark.parametrize("kind", ["redis", "bulkhead"])
def test_a_replica_counts_for_waitaof_and_min_replicas(start, kind):
    node = start("one_shard", min_replicas_to_write=1, min_replicas_max_lag=600)
    replica = start("redis", program=program_of("redis-8.8")) if kind == "redis" else start("one_shard")
    wire, writes = node.wire(), [["INCR", "n"], ["EVAL", "return redis.call('INCR', 'n')", 0]]
    call(replica, "REPLICAOF", "127.0.0.1", node.port)
    assert wire("WAIT", 1, 0) == 1 and wire.pipeline(writes) == [1, 2]
    assert info(node)["min_slaves_good_slaves"] == "1" and "too_few_replicas" not in str(node.status()["conditions"])
    assert wire("WAIT", 1, 0) == 1 and wire("WAITAOF", 0, 1, 1) == [0, 0]
    call(replica, "CONFIG", "SET", "appendonly", "yes")
    assert wire("INCR", "n") == 3 and wire("WAITAOF", 0, 1, 0) == [0, 1]
    replica.stop()
    await_event("it has left", lambda: info(node)["min_slaves_good_slaves"] == "0")
    assert all(str(reply).startswith("NOREPLICAS") for reply in wire.pipeline(writes))


def test_waitaof_makes_a_replica_sync(start):
    node, replica = start("one_shard"), start("four_shards", appendonly="yes", appendfsync="no")
    wire = node.wire()
    call(replica, "REPLICAOF", "127.0.0.1", node.port)
    assert wire("WAIT", 1, 0) == 1
    for i in range(1, 6):
        assert wire("INCR", "n") == i and wire("WAITAOF", 0, 1, 60000) == [0, 1]


def test_waitaof_counts_only_what_is_on_disk(start):
    node = start("one_shard", repl_ping_replica_period=3600)
    wire, replica = node.wire(), RawReplica(node.connect())
    before = replica.offset
    wire("SET", "k", 1)
    replica.batch()
    replica.sock.sendall(encode("REPLCONF", "ACK", replica.offset, "FACK", before))
    await_event("the ACK has arrived", lambda: f"offset={replica.offset}," in info(node)["slave0"])
    assert wire("WAITAOF", 0, 0, 0) == [0, 0]
    replica.sock.sendall(encode("REPLCONF", "ACK", replica.offset, "FACK", replica.offset))
    await_event("it counts", lambda: wire("WAITAOF", 0, 0, 0) == [0, 1])


def test_released_entries_have_no_consumer(start, replica_of):
    node = start("one_shard")
    replica = replica_of(node)
    await_caught_up(node, replica)
    for command in ("XADD s 1-1 f v", "XADD s 2-1 f v", "XGROUP CREATE s g 0", "XREADGROUP GROUP g c STREAMS s >",
                    "XNACK s g FAIL IDS 1 1-1", "XDEL s 2-1", "XNACK s g FATAL IDS 1 2-1", "XCLAIM s g d 0 1-1"):
        call(node, *command.split())
        assert_equal(node, replica)


def test_a_replica_that_cannot_load_the_file_gets_few_exports(start, replica_of):
    node = start("one_shard", appendonly="yes")
    call(node, "XADD", "s", "IDMP", "producer", "1", "*", "f", "v")
    replica = replica_of(node, "redis-7.4")
    await_event("it is refused", lambda: "NOMASTERLINK the replica did not load" in replica.log_tail(), every=0.05)
    assert "did not load its RDB file" in problems(node) and syncs(node) == (3, 0)


def test_a_failed_load_counts_before_its_connection_ends(start):
    node = start("one_shard", appendonly="yes")
    attempts = []
    for _ in range(4):
        sock = node.connect()
        sock.sendall(encode("REPLCONF", "listening-port", 7000))
        harness.receive(sock, lambda data: data == b"+OK\r\n")
        attempts.append(RawReplica(sock))
    assert " ".join(attempts[-1].reply).startswith("-NOMASTERLINK the replica did not load")
    assert syncs(node) == (3, 0)


def test_no_stream_follows_an_incomplete_file(start):
    node = start("one_shard", appendonly="yes")
    node.expect_errors("the exporter .* was killed")
    call(node, "SET", "large", os.urandom(12 * MIB))  # more than the sockets hold
    sock = node.connect()
    sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 17)
    sock.sendall(encode("PSYNC", "?", -1))
    harness.receive(sock, lambda data: b"REDIS" in data)
    os.kill(await_helper(node, "bulkhead-export"), signal.SIGKILL)
    assert harness.is_closed(sock) and "the export has failed" in problems(node)


def test_bulkhead_follows_bulkhead(start):
    node, follower = start("four_shards"), start("one_shard")
    call(follower, "REPLICAOF", "127.0.0.1", node.port)
    for db, key in enumerate(("copied", "streamed")):
        node.wire().pipeline([["SELECT", db], ["HSETEX", key, "EX", 999, "FIELDS", 1, "f", "v"]])
        assert call(node, "WAIT", 1, 0) == 1
    await_event("it serves", lambda: info(follower)["master_link_status"] == "up")
    assert contents(follower) == contents(node)


def test_refusals(start):
    wire = start("one_shard", appendonly="yes", node_id=1, peer_port=0, replication_factor=1, cluster_secret="only for this test").wire()
    assert "not an IP address" in wire.error("REPLCONF", "ip-address", "a\r\nrole:slave")
    await_event("it serves", lambda: "only some of the keys" in wire.error("PSYNC", "?", -1))
    assert "not an integer" in wire.error("PSYNC", "?", "x")
    assert "FAILOVER is not supported" in wire.error("PSYNC", "?", 1, "FAILOVER")
    wire.send("REPLCONF", "ACK", 5)
    assert wire("REPLCONF", "listening-port", 6380) == "OK"
    assert "must use PSYNC" in wire.error("SYNC")


if harness.IS_LONG:
    def test_the_ring_wraps(start, replica_of, monkeypatch):
        # AddressSanitizer would keep 256 MB of freed memory in each process.
        monkeypatch.setenv("ASAN_OPTIONS", os.environ.get("ASAN_OPTIONS", "") + ":quarantine_size_mb=2")
        node = start("one_shard")
        wire, replica, noise = node.wire(), replica_of(node), os.urandom(4 * MIB)
        for i in range(270):
            wire("SET", "k", noise[i:])
            assert wire("WAIT", 1, 0) == 1 and (i < 250 or call(replica, "GET", "k") == noise[i:])
        assert int(info(node)["redis_repl_offset"]) > 1 << 30 and syncs(node) == (1, 0)
        await_event("the memory is free", lambda: int(info(node, "memory")["node_memory_used"]) < 128 * MIB)
