"""Compression of idle values (ADR 262)."""
import itertools
import random
import re
import shutil
import signal
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
import redis

import harness
import resharding
from harness import await_event
from support.arena import overwrite, read_arena
from support.pages import page
from support.processes import kill_everything
from support.wall_clock import Clock

MIB = 1 << 20
SOON = {"compression": "yes", "compression_idle_seconds": 1, "enable_debug_command": "yes"}
AT_ONCE = {"compression": "yes", "compression_idle_seconds": 0, "compression_min_size": 0, "enable_debug_command": "yes"}
LOGGED = {"appendonly": "yes"}
ZSTD_DICTIONARY_MAGIC = bytes.fromhex("37a430ec")
COUNT = 3000  # pages of the usual size, which are enough for the dictionary of one shard


def run_all(client, commands):
    commands, replies = iter(commands), []
    while batch := list(itertools.islice(commands, 200)):
        pipe = client.pipeline(transaction=False)
        for command in batch:
            pipe.execute_command(*command)
        replies += pipe.execute()
    return replies


def raw_client(node, **options):
    client = redis.Redis(port=node.port, socket_timeout=60, **options)
    client.response_callbacks.clear()
    node._clients.append(client)
    return client


def figure(client, name):
    return client.info("memory")[name]


def store(client, numbers, size=600, kind=0, prefix="page"):
    """Every third value is a field of a hash."""
    run_all(client, (("SET", f"{prefix}:{i}", page(i, size, kind)) if i % 3 else ("HSET", f"{prefix}:{i}", "data", page(i, size, kind))
                     for i in numbers))


def has_all(node, numbers, size=600, kind=0, prefix="page"):
    found = run_all(raw_client(node), (("GET", f"{prefix}:{i}") if i % 3 else ("HGET", f"{prefix}:{i}", "data") for i in numbers))
    return found == [page(i, size, kind) for i in numbers]


def await_compressed(client, count, dictionaries=1):
    await_event(f"{count} values are compressed", lambda: [figure(client, name) for name in (
        "compressed_values", "compression_dictionaries")] == [count, dictionaries], 120, 0.05)


def ratio(client):
    return figure(client, "compressed_stored_bytes") / figure(client, "compressed_original_bytes")


def compressed_node(make_cluster, shards=1, **options):
    node = make_cluster(shards=shards, **SOON | options)
    store(node.client(), range(COUNT * shards))
    await_compressed(node.client(), COUNT * shards, shards)
    return node, node.client()


# ---- what clients see ----

def test_idle_values_shrink_with_default_settings(make_cluster):
    node = make_cluster(shards=1)
    client = node.client()
    store(client, range(4 * COUNT))
    plain_bytes, plain_usage = figure(client, "used_memory_dataset"), client.memory_usage("page:1")
    await_compressed(client, 4 * COUNT)
    assert figure(client, "compressed_original_bytes") == 4 * COUNT * 600
    assert figure(client, "used_memory_dataset") < plain_bytes / 2 and client.memory_usage("page:1") < plain_usage / 3
    direct = client.info()["direct_reads"]
    assert has_all(node, range(10)) and client.info()["direct_reads"] >= direct + 10
    assert node.status()["compression"]["original_bytes"] == 4 * COUNT * 600
    assert re.search(r"compression: \d+ values of 6.9 MiB are stored in", node.ctl("status"))
    assert re.search(r"^bulkhead_compression_cpu_seconds_total \d", node.ctl("metrics"), re.M)


def test_compressing_is_no_write(make_cluster):
    node = make_cluster(shards=1, notify_keyspace_events="KEA", **SOON | LOGGED | {"compression": "no"})
    client, watcher, tracker, events = node.client(), raw_client(node, single_connection_client=True), node.connect(), node.connect()
    store(client, range(COUNT))
    watcher.execute_command("WATCH", "page:0", "page:1")
    tracker.sendall(harness.resp("HELLO", "3") + harness.resp("CLIENT", "TRACKING", "ON", "BCAST") + harness.resp("ECHO", "ready"))
    events.sendall(harness.resp("PSUBSCRIBE", "*") + harness.resp("PING", "ready"))
    for link in (tracker, events):
        harness.receive(link, lambda data: data.endswith(b"ready\r\n"))

    def state():
        info = client.info()
        return client.execute_command("DEBUG", "DIGEST"), info["rdb_changes_since_last_save"], info["aof_current_size"], list(client.scan_iter())
    time.sleep(3)
    before = state()
    client.config_set("compression", "yes")
    await_compressed(client, COUNT)
    assert state() == before and min(client.object("idletime", f"page:{i}") for i in range(3)) >= 3
    watcher.execute_command("MULTI")
    assert watcher.execute_command("EXEC") == []
    for link in (tracker, events):
        link.sendall(harness.resp("PING", "last"))
        assert b"page" not in harness.receive(link, lambda data: data.endswith(b"last\r\n"))


def random_command(rng):
    (a, b, c), (h, g) = rng.sample("abcdefgh", 3), rng.sample(["h1", "h2", "h3"], 2)
    text, field, at = page(rng.randrange(99), rng.choice([30, 45, 100, 193, 600, 20000, 65536, 65537])), rng.randrange(20), rng.randrange(700)
    return rng.choice([("SET", a, text)] * 8 + [("HSET", h, field, text)] * 8 + [
        ("GET", a), ("MGET", a, b, c), ("STRLEN", a), ("GETRANGE", a, at, at + 50), ("APPEND", a, "x"), ("SETRANGE", a, at, "xy"),
        ("GETDEL", a), ("SET", a, text, "GET"), ("SET", a, "new", "IFEQ", text), ("INCR", a), ("INCRBYFLOAT", a, 1), ("DIGEST", a),
        ("SET", a, "0" * 60), ("GETEX", a, "PERSIST"), ("EXPIRE", a, 100000), ("RENAME", a, b), ("COPY", a, b, "REPLACE"),
        ("DUMP", a), ("OBJECT", "ENCODING", a), ("SETBIT", a, at, 1), ("BITCOUNT", a), ("BITPOS", a, 0, 20),
        ("BITOP", "XOR", a, *"abcdefgh"), ("BITFIELD", a, "GET", "u8", at, "INCRBY", "u8", at, 1, "GET", "u8", at),
        ("PFADD", "hll", *range(at)), ("PFCOUNT", "hll"), ("PFMERGE", "hll2", "hll"), ("GET", "hll2"),
        ("SORT", "names", "BY", "*", "ALPHA", "GET", "*", "GET", "h*->1", "STORE", "sorted"), ("LRANGE", "sorted", 0, -1),
        ("EVAL", "return {redis.call('GET', KEYS[1]), redis.call('HGET', KEYS[2], 1)}", 2, a, h),
        ("HGET", h, field), ("HMGET", h, *range(6)), ("HSTRLEN", h, field), ("HDEL", h, field), ("HINCRBY", h, field, 1),
        ("HGETDEL", h, "FIELDS", 1, field), ("HEXPIREAT", h, 4000000000, "FIELDS", 1, field), ("HGETEX", h, "PERSIST", "FIELDS", 1, field),
        ("RENAME", h, g), ("COPY", h, g, "REPLACE"), ("UNLINK", h), ("HGETALL", h), ("HVALS", h), ("OBJECT", "ENCODING", h)])


@pytest.mark.parametrize("is_member", [False, True], ids=["standalone", "merging"])
def test_every_command_answers_as_without_compression(make_cluster, make_mesh, is_member):
    nodes = [make_mesh(shards=(2, 1), **AT_ONCE | more)[0] if is_member else make_cluster(shards=3, **AT_ONCE | more)
             for more in ({}, {"compression": "no"})]
    rng = random.Random(harness.environment_seed())
    commands = [("RPUSH", "names", *"abcdefgh123"), *(random_command(rng) for _ in range(3000))]

    def ask(client, command):
        try:
            reply = client.execute_command(*command)
        except redis.ResponseError as error:
            return str(error)
        return sorted(reply) if command[0] in ("HGETALL", "HVALS") else reply
    clients = [raw_client(node) for node in nodes]
    for command in commands:
        assert ask(clients[0], command) == ask(clients[1], command), command[:2]
    assert ask(clients[0], ("DEBUG", "DIGEST-VALUE", "h1", "h2", "h3")) == ask(clients[1], ("DEBUG", "DIGEST-VALUE", "h1", "h2", "h3"))
    await_event("only the first has expanded values", lambda: [figure(node.client(), "decompressions") > 500 for node in nodes] == [True, False])


@pytest.mark.real_time("races")
def test_concurrent_searches_read_compressed_fields(make_cluster):
    node = make_cluster(search_threads=3, **AT_ONCE)
    client = raw_client(node)
    run_all(client, (("HSET", f"doc:{i}", "text", b"word%d " % i + page(i)) for i in range(50)))
    client.execute_command("FT.CREATE", "idx", "ON", "HASH", "SCHEMA", "text", "TEXT")

    def finds(client, i):
        return client.execute_command("FT.SEARCH", "idx", f"word{i}") == [1, b"doc:%d" % i, [b"text", b"word%d " % i + page(i)]]
    await_event("all are indexed", lambda: all(finds(client, i) for i in range(50)))
    with ThreadPoolExecutor(4) as pool:
        assert all(pool.map(lambda client: all(finds(client, i % 50) for i in range(500)), [raw_client(node) for _ in range(4)]))


@pytest.mark.parametrize("policy", ["noeviction", "allkeys-lru", "allkeys-lfu"])
def test_values_that_are_read_often_become_plain_and_stay_so(make_cluster, policy):
    node, client = compressed_node(make_cluster, maxmemory_policy=policy, compression_idle_seconds=3)
    await_event("they are plain", lambda: has_all(node, range(30)) and figure(client, "compressed_values") == COUNT - 30)
    for _ in range(100):
        assert has_all(node, range(30))
        store(client, range(COUNT - 20, COUNT))  # keeps passes going
        time.sleep(0.1)
        assert figure(client, "compressed_values") in (COUNT - 30, COUNT - 50)


def test_reading_everything_once_expands_little(make_cluster):
    node, client = compressed_node(make_cluster)
    client.config_set("compression-idle-seconds", 1000)
    assert has_all(node, range(COUNT))
    time.sleep(1)
    assert figure(client, "compressed_values") > 0.9 * COUNT


def test_random_bytes_are_left_alone(make_cluster):
    node = make_cluster(shards=1, **SOON)
    client = node.client()
    run_all(client, (("SET", i, random.Random(i).randbytes(1000)) for i in range(COUNT)))
    await_event("a pass has looked", lambda: figure(client, "compression_cpu_usec") > 0)
    time.sleep(3)
    spent = figure(client, "compression_cpu_usec")
    time.sleep(10)
    assert [figure(client, name) for name in ("compressed_values", "compression_trainings", "compression_cpu_usec")] == [0, 0, spent]


# ---- dictionaries ----

def test_a_dictionary_follows_the_data(make_cluster):
    node, client = compressed_node(make_cluster)
    store(client, range(3 * COUNT), kind=1, prefix="other")
    await_event("all values have a new one", lambda: figure(client, "compression_trainings") > 1 and ratio(client) < 0.25)
    await_compressed(client, 4 * COUNT)
    assert has_all(node, range(COUNT)) and has_all(node, range(3 * COUNT), kind=1, prefix="other")


@pytest.mark.parametrize("removal", ["FLUSHALL", "DEL"])
def test_a_dictionary_goes_with_its_values(make_cluster, removal):
    _, client = compressed_node(make_cluster)
    run_all(client, [("FLUSHALL", "ASYNC")] if removal == "FLUSHALL" else (("DEL", f"page:{i}") for i in range(COUNT)))
    await_compressed(client, 0, 0)


def test_a_flush_ends_the_use_of_a_dictionary_at_once(make_cluster):
    _, client = compressed_node(make_cluster)
    client.config_set("compression-idle-seconds", 0)
    run_all(client, [("FLUSHALL", "ASYNC"), ("SET", "new", page(1, 3000))])
    await_compressed(client, 1)
    assert figure(client, "compressed_stored_bytes") < 3000


@pytest.mark.real_time("kernel")
def test_deleted_values_leave_the_dictionary_after_a_day(make_cluster, tmp_path):
    clock = Clock(tmp_path / "clock", 0)
    node, client = compressed_node(make_cluster, environment=clock.environment)
    run_all(client, (("DEL", f"page:{i}") for i in range(1, COUNT)))
    await_compressed(client, 1)
    assert figure(client, "compressed_stored_bytes") > 10000
    clock.set(25 * 3600)
    await_event("it is replaced", lambda: figure(client, "compressed_stored_bytes") < 1000)
    assert has_all(node, [0])


def usage_of_guesses(client, prefix):
    """Returns the sizes of a value like the hidden ones, and of an unrelated one."""
    client.config_set("compression-idle-seconds", 0)
    for kind in (0, 7):
        client.set(f"{prefix}:guess{kind}", page(COUNT, kind=kind))
    return [client.memory_usage(f"{prefix}:guess{kind}") for kind in (0, 7)]


@pytest.mark.parametrize("users, is_hidden", [
    (["~mine:* +@all"], True), (["%W~page:* +@all"], True), (["~page:* +@all", "(~mine:* +set)"], True),
    (["~* +setex +memory|usage"], True), (["~mine:* +@all (%R~* +exists)"], True), (["~* +get +set"], False),
    (["~page:* +@all", "~page:* +get", "~page:* +@all -@dangerous"], False), (["%R~mine:* +@all", "~mine:* %R~* +@all", "~* +info"], False)])
def test_sizes_tell_nothing_of_hidden_keys(make_cluster, users, is_hidden):
    node, client = compressed_node(make_cluster)
    for i, rules in enumerate(users):
        client.execute_command("ACL", "SETUSER", f"user{i}", "on", "nopass", *rules.split())
    time.sleep(5)
    await_compressed(client, COUNT)
    alike, unrelated = usage_of_guesses(client, "mine")
    assert (alike > 0.8 * unrelated) == is_hidden and has_all(node, range(COUNT))


def test_values_are_compressed_without_a_trainer(make_cluster, tmp_path):
    programs = tmp_path / "programs"
    programs.mkdir()
    for path in harness.BIN.glob("bulkhead*"):
        shutil.copy("/bin/false" if path.name == "bulkhead-trainer" else path, programs / path.name)
    node = make_cluster(shards=1, programs=programs, **SOON)
    store(node.client(), range(COUNT), 3000)
    await_compressed(node.client(), COUNT)
    assert "no compression dictionary could be trained" in node.log() and has_all(node, range(COUNT), 3000)


# ---- capacity ----

LARGE, LARGE_COUNT = 4000, 12000  # 48 MB


@pytest.mark.parametrize("limit", [{"maxmemory": "24mb"}, {"maxmemory": "24mb", "maxmemory_policy": "allkeys-lru"},
                                   {"maxmemory": "24mb", "maxmemory_policy": "volatile-lfu"}], ids=["noeviction", "cache", "volatile"])
def test_a_node_compresses_before_it_refuses_or_evicts(make_cluster, limit):
    node = make_cluster(compression="yes", **limit)
    store(node.client(), range(LARGE_COUNT), LARGE)
    for _ in range(3):
        assert has_all(node, range(LARGE_COUNT), LARGE)
    assert node.client().info()["evicted_keys"] == 0


def test_a_lower_limit_is_met_by_compressing_another_shard(make_cluster):
    node = make_cluster(compression="yes", maxmemory_policy="allkeys-lru")
    client = node.client()
    crowded, (other,) = node.keys_on(0, 4000), node.keys_on(1, 1)
    run_all(client, (("SET", key, page(i, LARGE)) for i, key in enumerate(crowded)))
    client.config_set("maxmemory", "8mb")
    client.set(other, "new")
    await_event("it fits", lambda: figure(client, "used_memory_dataset") < 8 * MIB)
    assert client.dbsize() == 4001


def test_a_sleeping_shard_compresses_for_one_that_fills_the_node(make_cluster):
    node = make_cluster(compression="yes", compression_idle_seconds=1000, maxmemory="20mb")
    client = node.client()
    run_all(client, (("SET", key, page(i, LARGE)) for i, key in enumerate(node.keys_on(0, 3500))))
    noise = [("SET", key, random.Random(key).randbytes(LARGE)) for key in node.keys_on(1, 2500)]
    time.sleep(5)
    run_all(client, noise)
    assert client.dbsize() == 6000


def test_a_worse_dictionary_does_not_overfill_the_node(make_cluster):
    node = make_cluster(shards=1, maxmemory="10mb", **SOON)
    client = node.client()
    store(client, range(8 * COUNT))
    await_compressed(client, 8 * COUNT)
    client.execute_command("ACL", "SETUSER", "tenant", "on", "nopass", "~mine:*", "+@all")
    await_compressed(client, 8 * COUNT, 2)
    time.sleep(5)
    cpu = figure(client, "compression_cpu_usec")
    time.sleep(5)
    assert figure(client, "compression_cpu_usec") == cpu and client.set("more", 1) and has_all(node, range(8 * COUNT))
    stored = figure(client, "compressed_stored_bytes")
    node.ctl("restart", "worker", "0")
    time.sleep(10)
    assert figure(client, "compressed_stored_bytes") < 1.005 * stored
    client.config_set("maxmemory", 0)
    await_compressed(client, 8 * COUNT)
    assert figure(client, "used_memory_dataset") > 10 * MIB


def test_a_cache_keeps_its_keys_in_a_restart_after_a_change_of_users(make_cluster):
    node = make_cluster(shards=1, maxmemory="10mb", maxmemory_policy="allkeys-lru", save="", **SOON | LOGGED)
    client = node.client()
    store(client, range(8 * COUNT))
    await_compressed(client, 8 * COUNT)
    client.execute_command("ACL", "SETUSER", "tenant", "on", "nopass", "~mine:*", "+@all")
    time.sleep(20)
    kill_everything(node)
    node.start_again()
    time.sleep(10)
    assert has_all(node, range(8 * COUNT))


def test_a_little_data_of_another_kind_gets_a_dictionary(make_cluster):
    node = make_cluster(shards=1, **SOON)
    client = node.client()
    store(client, range(10 * COUNT))
    await_compressed(client, 10 * COUNT)
    before = ratio(client)
    store(client, range(2 * COUNT), kind=1, prefix="other")
    await_compressed(client, 12 * COUNT)
    await_event("they shrink like the others", lambda: ratio(client) < 1.15 * before)


def test_a_full_node_refuses_writes_in_the_end(make_cluster):
    client = make_cluster(compression="yes", maxmemory="6mb").client()
    with pytest.raises(redis.ResponseError, match="maxmemory"):
        store(client, range(10 * LARGE_COUNT), LARGE)
    assert client.dbsize() * LARGE > 3 * 6 * MIB and figure(client, "used_memory_dataset") < 7 * MIB


def test_turning_it_off_expands_as_much_as_fits(make_cluster):
    node = make_cluster(maxmemory="24mb", **SOON)
    client = node.client()
    store(client, range(LARGE_COUNT), LARGE)
    await_compressed(client, LARGE_COUNT, 2)
    client.config_set("compression", "no")
    await_event("some are plain", lambda: figure(client, "used_memory_dataset") > 16 * MIB)
    time.sleep(5)
    assert figure(client, "used_memory_dataset") < 20 * MIB and client.set("key", "value")
    client.config_set("maxmemory", 0)
    await_compressed(client, 0, 0)
    assert has_all(node, range(LARGE_COUNT), LARGE)


def test_a_reply_of_everything_is_refused_or_cut(make_cluster):
    node = make_cluster(shards=1, node_memory="64mb", **AT_ONCE)
    client = raw_client(node)
    run_all(client, (("HSET", "hash", i, b"x" * 60000) for i in range(3000)))
    run_all(client, (("SET", i, b"x" * 60000) for i in range(3000)))
    client.rpush("names", *range(3000))
    for command in (("HGETALL", "hash"), ("DUMP", "hash"), ("MGET", *range(3000)), ("BITOP", "OR", "all", *range(3000)),
                    ("SORT", "names", "BY", "*", "ALPHA"), ("HRANDFIELD", "hash", 3000, "WITHVALUES")):
        with pytest.raises(redis.ResponseError, match="node-memory"):
            client.execute_command(*command)
    cursor, found = client.execute_command("HSCAN", "hash", 0, "COUNT", 10000)
    assert cursor != b"0" and 0 < len(found) < 1000


@pytest.mark.parametrize("files", ["wal", "checkpoint", "wal-with-compression-off"])
def test_the_data_fits_after_a_restart(make_cluster, files):
    node = make_cluster(compression="yes", maxmemory="24mb", auto_aof_rewrite_percentage=0, **LOGGED)
    store(node.client(), range(LARGE_COUNT), LARGE)
    if files == "checkpoint":
        await_compressed(node.client(), LARGE_COUNT, 2)
        node.client().save()
        assert sum(path.stat().st_size for path in node.directory.glob("wal/*/*.checkpoint")) < 12 * MIB
    node.stop()
    node.settings["compression"] = "no" if "off" in files else "yes"
    node.start_again()
    assert figure(node.client(), "used_memory_peak") < 34 * MIB and has_all(node, range(LARGE_COUNT), LARGE)


def test_a_checkpoint_with_several_dictionaries_loads_without_passes(make_cluster):
    node = make_cluster(shards=3, maxmemory="12mb", **SOON | LOGGED)
    store(node.client(), range(LARGE_COUNT), LARGE)
    client = node.client()
    # The last values were written while memory was not short. Less than 64 KiB of them in a shard are not worth a pass.
    await_event("the passes have ended", lambda: figure(client, "compression_dictionaries") == 3
                and figure(client, "compressed_values") >= LARGE_COUNT - 3 * (64 << 10) // LARGE, 120, 0.05)
    time.sleep(5)
    count = figure(client, "compressed_values")
    client.save()
    node.stop()
    node.shards = 1
    node.settings["compression_idle_seconds"] = 1000
    node.start_again()
    node.before = node.census()
    await_compressed(node.client(), count, 3)
    assert has_all(node, range(LARGE_COUNT), LARGE)


def test_a_replica_and_a_state_sync_compress_too(make_mesh):
    mesh = make_mesh(shards=(2, 1, 3), writers="primary", compression="yes", maxmemory="24mb", peer_backlog_size="1mb")
    first = next(node for node in mesh if node.client().info()["role"] == "master")
    away = next(node for node in mesh if node is not first)
    away.stop()
    store(first.client(), range(LARGE_COUNT), LARGE)
    away.start()
    for node in mesh:
        await_event("it has all", lambda: node.client().dbsize() == LARGE_COUNT)
        await_event("it fits", lambda: figure(node.client(), "used_memory_dataset") < 24 * MIB)
        assert has_all(node, range(LARGE_COUNT), LARGE)


def test_a_reshard_keeps_the_values_compressed(make_cluster):
    node, client = compressed_node(make_cluster, shards=2, **LOGGED)
    for shards in (3, 1):
        resharding.reshard(node, shards)
        await_event("the new workers have counted", lambda: figure(client, "compressed_values") == 2 * COUNT)
        assert figure(client, "used_memory_dataset") < 2 * COUNT * 600
    await_compressed(client, 2 * COUNT, 1)
    node.stop()
    (node.directory / "bulkhead.shards").unlink(missing_ok=True)
    node.shards = 2
    node.start_again()
    await_compressed(node.client(), 2 * COUNT, 2)
    assert has_all(node, range(2 * COUNT))


@pytest.mark.real_time("kernel")
def test_an_import_waits_for_the_first_dictionary(make_cluster, tmp_path):
    source = make_cluster(compression="no")
    store(source.client(), range(2 * LARGE_COUNT), LARGE)
    source.ctl("export", str(tmp_path / "dump.rdb"))
    node = make_cluster(compression="yes", node_memory="100mb")
    node.ctl("import", str(tmp_path / "dump.rdb"))
    assert has_all(node, range(2 * LARGE_COUNT), LARGE)


def test_an_export_has_plain_values(make_cluster, tmp_path):
    node, client = compressed_node(make_cluster, **LOGGED)
    client.save()
    node.ctl("export", str(tmp_path / "dump.rdb"))
    other = make_cluster(compression="no")
    other.ctl("import", str(tmp_path / "dump.rdb"))
    assert has_all(other, range(COUNT))


def test_stored_compressed_values_open(make_cluster, tmp_path):
    """See tests/fixtures/v6/README.md."""
    (tmp_path / "node0").mkdir()
    subprocess.run(["tar", "--no-same-owner", "-xzf", harness.TOP / "tests/fixtures/v6/compressed.tar.gz", "-C", tmp_path / "node0"], check=True)
    node = make_cluster(shards=2, compression_idle_seconds=1000, **LOGGED)
    await_event("they are compressed", lambda: figure(node.client(), "compressed_values") == 300)
    assert has_all(node, range(310)) and node.client().dbsize() == 310


# ---- faults ----

@pytest.mark.real_time("races")
def test_a_worker_that_is_killed_while_it_compresses_loses_nothing(make_cluster):
    node = make_cluster(shards=1, core_dump="no", worker_crash="verify", **SOON)
    client = node.client()
    node.expect_errors("SIGSEGV", "WORKERLOST")
    store(client, range(20000), 2000)
    for _ in range(12):
        seen = figure(client, "compressed_values")
        await_event("it compresses", lambda: (count := figure(client, "compressed_values")) != seen or count == 20000)
        node.await_successor(node.kill("worker", 0)[0])
    await_compressed(client, 20000)
    assert node.await_successor(node.kill("worker", 0, signal.SIGSEGV)[0])["start"] == "verify"
    assert has_all(node, range(20000), 2000)


@pytest.mark.parametrize("part, reason", [("value", "damaged compressed value"), ("dictionary", "damaged compression dictionary")])
def test_damage_gives_no_wrong_bytes(make_cluster, part, reason):
    node, client = compressed_node(make_cluster, worker_crash="verify", core_dump="no", **LOGGED)
    node.expect_errors("damaged", "SIGABRT", "WORKERLOST", "cannot be kept")
    client.config_set("compression-idle-seconds", 0)
    client.set("victim", page(1))
    time.sleep(11)  # for the processes to drop their copies of the dictionary
    stored = read_arena(node, b"victim", 40) if part == "value" else read_arena(node, ZSTD_DICTIONARY_MAGIC, 3000)
    overwrite(node, stored, stored[:-1] + bytes([stored[-1] ^ 1]))
    try:
        assert raw_client(node).get("victim") == page(1)
    except redis.ResponseError as error:
        assert "WORKERLOST" in str(error)
    await_event("the shard is reloaded", lambda: node.slot("worker", 0)["start"] == "cold" and node.is_all_up())
    assert reason in node.log() and has_all(node, range(COUNT))
