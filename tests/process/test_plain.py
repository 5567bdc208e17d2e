"""With one writer, partitions are plain: they have no metadata, and replicas repeat the primary's effects (ADR 260)."""
import contextlib
import itertools

import pytest

import cluster
import harness
from harness import await_event
from support import type_samples, unsent_writes
from support.failover import ask, connection, primary_of, try_call
from support.membership import await_online
from support.random_writes import Workload, Writer
from support.releases import make_released, upgrade_member
from support.shard_damage import checkpoint
from support.state_sync import state_syncs
from support.strong import serving_primary
from support.traffic import items, read
from support.unsent_writes import FAR, Failover, confirm, run

MODES = {"primary": {"writers": "primary", "failover_quorum": 1}, "strong": {"consistency": "strong"}}
DATABASES = (0, 3)
# Every kind of effect. All keys get a prefix instead of the @.
WRITES = f"""
SET @string a | APPEND @string b | SETRANGE @string 5 c | PEXPIREAT @string {FAR} | SET @kept a PXAT {FAR} | PERSIST @kept
INCRBY @counter 5 | DECR @counter | INCRBYFLOAT @float 0.1 | INCRBYFLOAT @float 0.2 | MSET @one 1 @two 2 | GETDEL @two
SETBIT @bits 100 1 | SETBIT @bits 300 0 | BITFIELD @bits INCRBY u8 3 7 SET u4 900 0 | BITOP XOR @xor @bits @string
PFADD @hll a b c | PFCOUNT @hll | PFADD @hll d | PFADD @other e | PFMERGE @other @hll | PFCOUNT @other
HSET @hash a 1 b 2 c 3 | HINCRBY @hash a 2 | HINCRBYFLOAT @hash f 0.5 | HDEL @hash b | HPEXPIREAT @hash {FAR} FIELDS 2 a c
HPERSIST @hash FIELDS 1 c | HSETEX @hash PXAT {FAR} FIELDS 1 e 5 | HINCRBY @hash e 1
SADD @set a b c 1 | SADD @set a | SREM @set b | SADD @numbers 1 2 3 | SMOVE @numbers @set 2 | SPOP @set | SUNIONSTORE @union @set @numbers
ZADD @zset 1 a 2 b 3 c 4 d 5 e | ZADD @zset 1 a | ZINCRBY @zset 0.5 b | ZPOPMIN @zset | ZREMRANGEBYSCORE @zset 3 4 | GEOADD @geo 1 2 p
RPUSH @list a b c d e f | LPUSH @list h | LSET @list 1 x | LINSERT @list AFTER c i | LREM @list 1 d | LTRIM @list 0 -2
LMOVE @list @moved LEFT RIGHT | SORT @list ALPHA STORE @sorted
XADD @stream 1-1 f 1 | XADD @stream 2-1 f 2 | XADD @stream * f 3 | XADD @stream IDMP producer iid * f 4 | XADD @stream * f 5
XGROUP CREATE @stream g 0 | XGROUP CREATE @stream gone $ | XGROUP DESTROY @stream gone | XGROUP CREATECONSUMER @stream g idle
XREADGROUP GROUP g c COUNT 3 STREAMS @stream > | XACK @stream g 1-1 | XCLAIM @stream g d 0 2-1 | XREADGROUP GROUP g e COUNT 1 STREAMS @stream >
XGROUP DELCONSUMER @stream g e | XDEL @stream 2-1 | XTRIM @stream MAXLEN 3 | XCFGSET @stream IDMP-MAXSIZE 7
XGROUP CREATE @empty g $ MKSTREAM | XSETID @empty 9-9 | XGROUP SETID @empty g 5-5
JSON.SET @json $ {{"a":[1],"n":1,"s":"x"}} | JSON.ARRAPPEND @json $.a 2 | JSON.NUMINCRBY @json $.n 2 | JSON.STRAPPEND @json $.s "y"
JSON.MERGE @json $ {{"m":true}} | JSON.DEL @json $.a[0]
BF.MADD @bloom a b | CF.ADD @cuckoo a | CF.ADD @cuckoo b | CF.DEL @cuckoo a | CMS.INITBYDIM @cms 50 2 | CMS.INCRBY @cms a 3
TOPK.RESERVE @topk 2 | TOPK.ADD @topk a b c a
SET @typed a | SUNIONSTORE @typed @numbers | SADD @deleted a | DEL @deleted | SET @lapsed a | PEXPIREAT @lapsed 1
COPY @hash @copy | COPY @stream @copy DB 3 | COPY @json @{{t}}a | RENAME @{{t}}a @{{t}}b | COPY @zset @{{t}}a | RENAME @{{t}}a @{{t}}b
COPY @list @from | RENAME @from @elsewhere | COPY @hash @away | MOVE @away 3
""".strip().replace("\n", "|").split("|")


def write_everything(node, prefix):
    run(node, *(tuple(text.replace("@", prefix).split()) for text in WRITES))


def write_probe(node):
    run(node, *(("ZINCRBY", "probe", i, i) for i in range(20)))


@pytest.fixture
def await_form(make_cluster):
    """Waits until the nodes' probe takes as much memory as on a standalone node, or more."""
    standalone = make_cluster(shards=1)
    write_probe(standalone)
    plain_bytes = try_call(standalone, "MEMORY", "USAGE", "probe")

    def wait(nodes, is_plain=True):
        def has_form(node):
            used = read(node, "MEMORY", "USAGE", "probe")
            return isinstance(used, int) and (used == plain_bytes) == is_plain
        await_event(f"is_plain is {is_plain}", lambda: all(map(has_form, nodes)), every=0.05)
    return wait


def start(make_mesh, await_form, mode="primary", **options):
    """Returns the mesh, the primary and a replica."""
    mesh = make_mesh([2, 1, 3] if mode == "strong" else [2, 3], enable_debug_command="yes", cluster_audit_interval=0, **MODES[mode], **options)
    primary = serving_primary(mesh)
    write_probe(primary)
    await_form(mesh)
    return mesh, primary, next(node for node in mesh if node is not primary)


def snapshot(node, ignored=()):
    found = {}
    with connection(node.port) as link:
        ask(link, "READONLY")  # for strong mode
        for db in DATABASES:
            ask(link, "SELECT", db)
            for key in (key for key in ask(link, "KEYS", "*") if not key.startswith(("brief:", *ignored))):
                found[db, key] = [ask(link, "DEBUG", "DIGEST-VALUE", key), ask(link, "PEXPIRETIME", key)]
                if key.endswith(("stream", "empty")):
                    found[db, key] += ask(link, "XINFO", "GROUPS", key), ask(link, "XPENDING", key, "g")
                if key.endswith("hash"):
                    found[db, key] += ask(link, "HPEXPIRETIME", key, "FIELDS", 3, "a", "c", "e")
    return found


def assert_equal(mesh, writer, ignored=()):
    confirm(writer, len(mesh) - 1)
    expected = snapshot(writer, ignored)
    for node in mesh:
        await_event("it serves", lambda node=node: read(node, "EXISTS", "absent") == 0, every=0.05)
        assert not cluster.differences([expected, snapshot(node, ignored)]), node.node_id
    return expected


def assert_audit_agrees(mesh):
    def audits():
        return [node.cluster_status()["audit"] for node in mesh]
    before = sum(audit["audits"] for audit in audits())
    for node in mesh:
        run(node, ("CONFIG", "SET", "cluster-audit-interval", 1))
    await_event("all partitions are audited", lambda: sum(audit["audits"] for audit in audits()) >= before + 256 * len(mesh), every=0.5)
    assert not any(audit["divergences"] for audit in audits())


# ---- effects ----

@pytest.mark.parametrize("mode", MODES)
def test_every_effect_reaches_a_replica(make_mesh, await_form, mode):
    mesh, primary, replica = start(make_mesh, await_form, mode)
    syncs = state_syncs(mesh)
    write_everything(primary, "flushed:")
    run(primary, ("SELECT", 3), ("FLUSHDB",))
    assert {db for db, _ in assert_equal(mesh, primary)} == {0}
    run(primary, ("FLUSHALL",))
    write_everything(primary, "")
    run(primary, [tuple(text.replace("@", "multi:").split()) for text in WRITES],
        ("ZADD", "range", *(word for pair in enumerate(items(400)) for word in pair)), ("ZREMRANGEBYRANK", "range", 10, 390))
    assert "not supported" in try_call(primary, "SWAPDB", 0, 3)
    assert (3, "away") in assert_equal(mesh, primary) and state_syncs(mesh) == syncs

    assert replica.stop() == 0
    replica.start().await_catch_up()
    assert_equal(mesh, primary)
    cluster.write_unsent(primary, "EVAL", "for i = 1, #KEYS do redis.call('SET', KEYS[i], i) end", 900, *range(900))
    run(primary, ("DEL", *range(900)))
    write_everything(primary, "later:")
    assert_equal(mesh, primary)
    assert state_syncs(mesh) > syncs
    assert_audit_agrees(mesh)


def test_only_the_primary_expires_and_evicts(make_mesh, await_form):
    mesh, primary, replica = start(make_mesh, await_form, maxmemory_policy="allkeys-lru")
    run(primary, ("DEBUG", "SET-ACTIVE-EXPIRE", 0), ("SET", "brief", 1, "PX", 100), ("HSET", "hash", "a", 1, "b", 2),
        ("HPEXPIRE", "hash", 100, "FIELDS", 1, "a"), *(("SET", i, value) for i, value in enumerate(items(100, 40000))))
    confirm(primary, 1)
    run(replica, ("CONFIG", "SET", "maxmemory", "1mb"))
    await_event("both have expired", lambda: read(replica, "GET", "brief") is None and read(replica, "HKEYS", "hash") == ["b"], every=0.5)
    assert read(replica, "DBSIZE") == 103
    run(primary, ("DEBUG", "SET-ACTIVE-EXPIRE", 1))
    await_event("the primary expires", lambda: read(replica, "DBSIZE") == 102 and read(replica, "HLEN", "hash") == 1, every=0.05)
    run(primary, ("CONFIG", "SET", "maxmemory", primary.redis.info("memory")["used_memory"] - (2 << 20)), ("SET", "last", 1))
    await_event("the primary evicts", lambda: read(replica, "DBSIZE") < 90, every=0.05)
    run(primary, ("CONFIG", "SET", "maxmemory", 0))
    assert assert_equal(mesh, primary) and replica.redis.info("stats")["evicted_keys"] == 0


# command: the events on a replica
EVENTS = {
    "SET s 1": "set", "INCR s": "incrby", "APPEND s x": "append", "SETRANGE s 0 y": "setrange", "SETBIT s 1 0": "setbit",
    f"PEXPIREAT s {FAR}": "expire", "PERSIST s": "persist", "MOVE s 3": "set del", "PFADD p a": "pfadd",
    "HSET h a 1 b 2": "hset", "HINCRBY h a 1": "hincrby", "HDEL h a": "hdel", "DEL h": "del",
    "SADD e a b": "sadd", "SREM e a b": "srem del", "ZADD z 1 a 2 b": "zadd", "ZREM z a": "zrem",
    "RPUSH l a b": "rpush", "LPUSH l c": "lpush", "LSET l 1 d": "lset", "RPOP l": "rpop", "LPOP l": "lpop",
    "XADD x 1-1 f v": "xadd", "XGROUP CREATE x g 0": "xgroup-create", "XREADGROUP GROUP g c STREAMS x >": "xgroup-createconsumer",
    "XDEL x 1-1": "xdel", "JSON.SET j $ [1]": "json.set",
}


def test_a_replica_tells_its_clients(make_mesh, await_form):
    _, primary, replica = start(make_mesh, await_form)
    run(replica, ("CONFIG", "SET", "notify-keyspace-events", "KA"))
    with contextlib.ExitStack() as stack:
        events, invalidations, tracked, blocked = (stack.enter_context(connection(replica.port)) for _ in range(4))
        ask(events, "PSUBSCRIBE", "__keyspace@*")
        heard = {}
        for command in EVENTS:
            run(primary, tuple(command.split()))
            confirm(primary, 1)
            run(primary, ("SET", "end", 1))
            heard[command] = " ".join(event[3] for event in itertools.takewhile(lambda e: not e[2].endswith(":end"), iter(events.read_response, None)))
        assert not heard.items() ^ EVENTS.items()

        assert ask(tracked, "CLIENT", "TRACKING", "ON", "REDIRECT", ask(invalidations, "CLIENT", "ID")) == "OK"
        ask(invalidations, "SUBSCRIBE", "__redis__:invalidate")
        for words in ("SET", "{t}a", 1), ("RENAME", "{t}a", "{t}b"), ("FLUSHALL",):
            ask(tracked, "GET", "{t}a")
            run(primary, words)
            assert invalidations.read_response()[2] == (None if words == ("FLUSHALL",) else ["{t}a"])

        blocked.send_command("XREAD", "BLOCK", 0, "STREAMS", "{t}live", 0)
        await_event("the reader blocks", lambda: replica.redis.info("clients")["blocked_clients"] == 1, every=0.02)
        run(primary, ("XADD", "{t}built", "1-1", "f", "v"), ("RENAME", "{t}built", "{t}live"))
        assert blocked.read_response() == [["{t}live", [["1-1", ["f", "v"]]]]]

    run(primary, ("FT.CREATE", "i", "PREFIX", 1, "{t}doc", "SCHEMA", "n", "NUMERIC"), ("HSET", "{t}doc1", "n", 1), ("HSET", "{t}doc2", "n", 5),
        ("HINCRBY", "{t}doc1", "n", 4), ("RENAME", "{t}doc2", "{t}out"), ("HSET", "{t}in", "n", 5), ("RENAME", "{t}in", "{t}doc3"))
    confirm(primary, 1)
    assert sorted(read(replica, "FT.SEARCH", "i", "@n:[5 5]", "NOCONTENT")[1:]) == ["{t}doc1", "{t}doc3"]


@pytest.mark.parametrize("writers", ["primary", "any"])
def test_each_write_of_a_pipeline_raises_its_event_on_a_peer(make_mesh, writers):
    mesh = make_mesh((1, 1), writers=writers, notify_keyspace_events="KA")
    writer = primary_of(mesh) if writers == "primary" else mesh[0]
    peer, = (node for node in mesh if node is not writer)
    writes = [words for i in range(100) for words in [("SET", "s", i)] * 3 + [("HSET", "h", "f", 3 * i + j) for j in range(3)]]
    with connection(peer.port) as events:
        ask(events, "PSUBSCRIBE", "__keyspace@*")
        pipeline = writer.redis.pipeline(transaction=False)
        for words in writes:
            pipeline.execute_command(*words)
        pipeline.execute()
        confirm(writer, 1)
        run(writer, ("SET", "end", 1))
        heard = [event[3] for event in itertools.takewhile(lambda e: not e[2].endswith(":end"), iter(events.read_response, None))]
    assert sorted(heard) == sorted(words[0].lower() for words in writes)


# ---- changes of form ----

def set_writers(mesh, writers):
    for node in mesh:
        run(node, ("CONFIG", "SET", "writers", writers))


def test_a_cluster_changes_to_many_writers_and_back(make_mesh, await_form):
    mesh, primary, replica = start(make_mesh, await_form, relayed=True)
    write_everything(primary, "")
    for kind in type_samples.SAMPLES:
        type_samples.add(primary.client(), kind, [0], f"sample:{kind}")
    before = assert_equal(mesh, primary)
    with Workload([primary]) as load:
        load.await_progress()
        set_writers(mesh, "any")
        await_event("the replica takes writes", lambda: try_call(replica, "DEL", "absent") == 0, every=0.05)
        load.await_progress()
    await_form(mesh, is_plain=False)
    assert not cluster.differences([before, {key: row for key, row in assert_equal(mesh, primary).items() if key in before}])
    assert read(replica, "GET", "sum:string") == str(load.writers[primary].acknowledged)

    mesh.partition([primary], [replica])
    for node in mesh:
        for kind in type_samples.SAMPLES:
            type_samples.add(node.client(), kind, [node.node_id], f"sample:{kind}")
        run(node, ("INCR", "counter"), ("HINCRBY", "hash", "a", 1), ("ZINCRBY", "zset", 1, "b"), ("PFADD", "hll", node.node_id),
            ("SREM", "numbers", 2 * node.node_id - 1), ("JSON.NUMINCRBY", "json", "$.n", 1))
    mesh.heal()
    confirm(replica, 1)
    assert_equal(mesh, primary)

    def check_merged(node):
        for kind, sample in type_samples.SAMPLES.items():
            assert sample.find(node.client(), f"sample:{kind}") in ([{0, 1, 2}] if sample.merges else [{0, 1}, {0, 2}]), kind
        reads = ("GET", "counter"), ("HGET", "hash", "a"), ("ZSCORE", "zset", "b"), ("PFCOUNT", "hll"), ("EXISTS", "numbers"), ("JSON.GET", "json", "n")
        assert [read(node, *words) for words in reads] == ["6", "5", "4.5", 6, 0, "5"]
    check_merged(replica)
    set_writers(mesh, "primary")
    primary = serving_primary(mesh)
    await_form(mesh)
    syncs = state_syncs(mesh)
    for node in mesh:
        check_merged(node)
    run(primary, ("PFADD", "hll", "more"), ("XREADGROUP", "GROUP", "g", "c", "STREAMS", "stream", ">"), ("LPOP", "sample:list"), ("HINCRBY", "hash", "a", 1))
    assert_equal(mesh, primary)
    assert_audit_agrees(mesh)
    assert state_syncs(mesh) == syncs


@pytest.mark.parametrize("way", ["copy", "checkpoint"])
def test_a_shortened_field_leaves_no_text_as_its_dot(make_mesh, await_form, way):
    """A large hash keeps the room for its dots, which follow the values. As a stamp, the text would be years ahead."""
    mesh = make_mesh([1, 1], enable_debug_command="yes", cluster_audit_interval=0, failover_quorum=1, writers="any")
    write_probe(mesh[0])
    run(mesh[0], ("HSET", "hash", "field", "z" * 40, *(word for pair in enumerate(items(100, 40000)) for word in pair)))
    confirm(mesh[0], 1)
    set_writers(mesh, "primary")
    primary = serving_primary(mesh)
    await_form(mesh)
    if way == "copy":
        cluster.write_unsent(primary, "HSET", "hash", "field", "z" * 30)
    else:
        run(primary, ("HSET", "hash", "field", "z" * 30))
        confirm(primary, 1)
        checkpoint(primary)
        for node in sorted(mesh, key=lambda node: node is primary):  # in this order, it does not hand over
            assert node.stop() == 0
        for node in mesh:
            node.settings["writers"] = "primary"
            node.start(serves_alone=False)
        assert serving_primary(mesh) is primary
    assert try_call(primary, "INCR", "later") == 1 and try_call(primary, "WAIT", 1, 10000) == 1
    assert_equal(mesh, primary)
    assert not any("ahead of" in node.log() for node in mesh)


@pytest.mark.parametrize("packed", [0, 128], ids=["tables", "packs"])
def test_random_writes_to_values_that_have_kept_their_dots(make_mesh, await_form, packed):
    """A checkpoint from the time of many writers brings the dots back, and no write maintains them."""
    mesh = make_mesh([1, 2], enable_debug_command="yes", cluster_audit_interval=0, failover_quorum=1, writers="any")

    def write(node, seed):
        writer = Writer(node, harness.environment_seed() + seed)
        for _ in range(harness.long_or_short(300, 30)):
            writer.write_batch()
        assert_equal(mesh, node)

    def reload():
        for node in mesh:
            assert node.stop() == 0
        for node in mesh:
            node.settings["writers"] = "primary"
            node.start(serves_alone=False)
        return serving_primary(mesh)

    write_probe(mesh[0])
    confirm(mesh[0], 1)
    for node, kind in itertools.product(mesh, ("hash-max-listpack", "set-max-listpack", "set-max-intset", "zset-max-listpack")):
        run(node, ("CONFIG", "SET", f"{kind}-entries", packed))
    write(mesh[0], 0)
    for node in mesh:
        checkpoint(node)
    set_writers(mesh, "primary")
    await_form(mesh)
    primary = reload()
    write(primary, 0)  # the same commands, so many of them change nothing
    run(primary, ("DEBUG", "DELTA-BYTES", 1))
    write(primary, 1)
    checkpoint(primary)
    write(reload(), 2)
    set_writers(mesh, "any")
    await_event("both take writes", lambda: all(try_call(node, "DEL", "absent") == 0 for node in mesh), every=0.05)
    for node in mesh:
        write(node, 3)
    assert not any("ahead of" in node.log() or "panic" in node.log() for node in mesh)


@pytest.mark.parametrize("elements", [1, 600], ids=["state", "pieces"])
def test_a_node_with_data_of_its_own_joins(make_mesh, await_form, elements):
    *members, joiner = mesh = make_mesh([2, 1, 3], start=False, enable_debug_command="yes", cluster_merge_data="yes", writers="primary")
    for node in mesh:
        node.settings["peers"] = joiner.peer_address if node is joiner else members[0].peer_address
        node.start(serves_alone=False)
    await_online(members)
    primary = serving_primary(members)
    write_probe(primary)
    await_form(members)
    expected = {}
    for node, prefix in (primary, "ours:"), (serving_primary([joiner]), "theirs:"):
        write_everything(node, prefix)
        run(node, ("RPUSH", "{t}" + prefix, *items(elements)))
        expected.update(snapshot(node))
    joiner.ctl("cluster", "join", primary.peer_address, check=False)
    await_online(mesh)
    await_event("all have the data of both", lambda: all(read(node, "DBSIZE") == sum(db == 0 for db, _ in expected) for node in mesh), every=0.1)
    await_form(mesh)
    assert not cluster.differences([expected, assert_equal(mesh, serving_primary(mesh))])
    assert not any(unsent_writes.files(node) or "malformed" in node.log() for node in mesh)


@pytest.mark.parametrize("mode", MODES)
def test_an_upgrade_removes_the_metadata(make_mesh, await_form, released, tmp_path, mode):
    """Meanwhile the old primary sends references, for which a new replica needs a copy."""
    mesh = make_released(make_mesh, released, tmp_path, enable_debug_command="yes", **MODES[mode])
    primary = serving_primary(mesh)
    write_probe(primary)
    write_everything(primary, "")
    run(primary, ("RPUSH", "{t}built", *items()))
    await_form(mesh, is_plain=False)
    for node in mesh:
        if node is not primary:
            upgrade_member(mesh, node)
    run(primary, ("RENAME", "{t}built", "{t}live"), ("COPY", "{t}live", "{t}copy"))
    hyperloglogs = ("hll", "other")  # in a mergeable partition, each node caches their counts by itself
    expected = assert_equal(mesh, primary, hyperloglogs)
    for key in hyperloglogs:
        assert len({read(node, "BITCOUNT", key, 16, -1) for node in mesh} - {0}) == 1, "the registers, which follow the header, differ"
    upgrade_member(mesh, primary)
    await_form(mesh)
    primary = serving_primary(mesh)
    assert not cluster.differences([expected, assert_equal(mesh, primary, hyperloglogs)])
    write_everything(primary, "later:")
    assert_equal(mesh, primary)
    assert not any("malformed" in node.log() for node in mesh)


# ---- unsent writes ----

def test_an_unsent_move_is_saved_as_a_value_and_a_removal(make_mesh, await_form):
    def prepare(primary):
        write_probe(primary)
        await_form([primary])
    f = Failover(make_mesh, ("RPUSH", "{t}a", 1), ("RENAME", "{t}a", "{t}b"), ("RENAME", "{t}b", "{t}c"), ("SET", "{t}x", "x"),
                 ("RENAME", "{t}x", "{t}b"), ("SET", "moved", "m"), prepare=prepare)
    run(f.old, ("RPUSH", "{t}c", 2), ("RENAME", "{t}c", "{t}d"), ("RPUSH", "{t}d", 3), ("RPUSH", "{t}c", 4), ("MOVE", "moved", 3))
    expected = cluster.contents(f.old.port)
    f.heal()
    names = sorted([" ".join(command.split()[:2]) for command in transaction] for transaction in unsent_writes.saved(f.old))
    assert names == [["DEL moved", "SET moved"], ["DEL {t}c", "RESTORE {t}d"], ["RPUSH {t}c"], ["RPUSH {t}c"], ["RPUSH {t}d"]]
    assert unsent_writes.replay(f.old, "--overwrite") == 0 and not list(f.old.directory.glob("unsent/[!.]*"))
    run(f.new, ("DEL", "last"))
    assert cluster.contents(primary_of(f.mesh).port) == expected
