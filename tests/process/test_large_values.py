"""Whatever the server saves, it loads, however low its limits for requests are."""
import contextlib
import os
import shutil
import subprocess

import pytest
import redis
import plain_client
from harness import await_event, free_port, long_or_short, status_kib
from prerequisites import unavailable

MIB = 1 << 20
LOW = {"proto_max_bulk_len": "1mb", "client_query_buffer_limit": "1mb"}
COMPACT = {f"{kind}_max_listpack_{what}": 30000 for kind in ("hash", "zset") for what in ("entries", "value")}
COMPACT["set_max_intset_entries"] = 200000
FAR_MS = 1 << 42


def fill_stream(client, key, entries, size):
    pipe = client.pipeline(transaction=False)
    for i in range(1, entries + 1):
        pipe.xadd(key, {"n": i, f"field{i % 3}": os.urandom(size)}, id=f"{i}-{i % 5}")
    pipe.xgroup_create(key, "idle", "$").xgroup_create(key, "busy", 0).xgroup_createconsumer(key, "idle", "nobody")
    pipe.xreadgroup("busy", "a", {key: ">"}, count=30).xreadgroup("busy", "b", {key: ">"}, count=30)
    pipe.execute_command("XCLAIM", key, "busy", "b", 0, "2-2", "TIME", 12345, "RETRYCOUNT", 7, "JUSTID", parse_justid=True)
    pipe.xdel(key, "3-3", "40-0").xtrim(key, minid="2-0", approximate=False).pexpireat(key, FAR_MS).execute()


def fill(client):
    # Above 16 MiB, the loader at startup also takes the stream apart.
    fill_stream(client, "stream", 1100, 16000)
    pipe = client.pipeline(transaction=False)
    for _ in range(long_or_short(200000, 20000)):
        pipe.xadd("only-pending", {"f": 1})
    pipe.xgroup_create("only-pending", "g", 0).xreadgroup("g", "c", {"only-pending": ">"}).xtrim("only-pending", 0, False)
    for i in range(120):
        text = os.urandom(10000)
        pipe.rpush("list", text).sadd("set", text).zadd("zset", {text: i / 3}).hset("hash", i, text).hset("ttls", i, text)
    pipe.execute_command("HPEXPIREAT", "ttls", FAR_MS, "FIELDS", 1, 5)
    pipe.sadd("intset", *range(FAR_MS, FAR_MS + 140000))
    pipe.set("string", os.urandom(MIB), pxat=FAR_MS).execute()


def contents(client):
    """A stream's node count may differ, and the file has no active-time."""
    def without(reply, *names):
        if not isinstance(reply, list):
            return reply
        return [without(item, *names) for i, item in enumerate(reply) if i == 0 or reply[i - 1] not in names]

    client.response_callbacks.clear()
    streams = [client.execute_command("XINFO", "STREAM", key, "FULL", "COUNT", 0) for key in ("stream", "only-pending")]
    return (without(streams, b"radix-tree-keys", b"radix-tree-nodes", b"active-time"),
            client.execute_command("DEBUG", "DIGEST-VALUE", "list", "set", "zset", "hash", "ttls", "intset", "string"),
            client.dbsize(), client.pexpiretime("stream"), client.pexpiretime("string"),
            client.execute_command("HPEXPIRETIME", "ttls", "FIELDS", 2, 5, 6))


@pytest.fixture
def master(tmp_path):
    """A client of a real Redis."""
    if not shutil.which("redis-server"):
        unavailable("redis-server")
    port = free_port()
    with subprocess.Popen(["redis-server", "--bind", "127.0.0.1", "--port", str(port), "--dir", tmp_path, "--save", "",
                           "--repl-diskless-sync-delay", "0"], stdout=subprocess.DEVNULL) as process:
        def answers():
            with contextlib.suppress(redis.ConnectionError):
                return client.ping()
            return False

        client = plain_client.Redis("127.0.0.1", port)
        try:
            await_event("Redis answers", answers)
            yield client
        finally:
            process.terminate()


@pytest.fixture
def start(make_cluster):
    return lambda **settings: make_cluster(enable_debug_command="yes", checkpoint_rate=0, **settings)


def test_every_type_loads_at_startup_and_by_import(start):
    source = start(**COMPACT)
    client = source.client(decode_responses=False)
    fill(client)
    client.save()
    expected = contents(client)
    assert source.stop() == 0
    source.settings |= LOW
    source.start_again()
    assert contents(source.client(decode_responses=False)) == expected

    target = start(appendonly="yes", **LOW)
    target.ctl("import", "--flush", str(source.directory / "dump.rdb"))
    assert target.stop() == 0
    target.start_again()
    assert contents(target.client(decode_responses=False)) == expected


def test_elements_above_the_limit(start):
    """They were stored under a higher limit. The server's own loader takes them; an import names them."""
    source, long = start(), os.urandom(2 * MIB)
    client = source.client(decode_responses=False)
    client.pipeline().set("string", long).rpush("list", "a", long).set(long, 1).set("small", 1).execute()
    client.xadd("stream", {"f": long})
    client.xadd("wide-entry", {i: long[:10000] for i in range(200)})
    client.hset("pair", long[:MIB * 3 // 4], long[:MIB * 3 // 4])
    client.save()
    expected = client.execute_command("DEBUG", "DIGEST")
    assert source.stop() == 0
    source.settings |= LOW
    source.start_again()
    assert source.client(decode_responses=False).execute_command("DEBUG", "DIGEST") == expected

    target = start(**LOW)
    done = target.ctl("import", str(source.directory / "dump.rdb"), check=False)
    assert done.returncode == 1 and "exceeds proto-max-bulk-len" in done.stderr and target.client().keys() == ["small"]


@pytest.mark.real_time("programs")
def test_replicaof(start, master):
    fill_stream(master, "stream", 1100, 16000)
    master.set("string", os.urandom(2 * MIB))
    replica = start(**LOW).client(decode_responses=False)
    replica.replicaof("127.0.0.1", master.config_get("port")["port"])
    await_event("the link is up", lambda: replica.info("replication")["master_link_status"] == "up")
    master.set("later", os.urandom(2 * MIB))
    await_event("the write arrives", lambda: replica.exists("later"))
    assert replica.info("replication")["replica_skipped"] == 0
    assert replica.mget("string", "later") == master.mget("string", "later")
    assert replica.xrange("stream") == master.xrange("stream")
    assert replica.xinfo_groups("stream") == master.xinfo_groups("stream")
    replica.replicaof("NO", "ONE")


def page_faults(pid):
    with open(f"/proc/{pid}/stat") as stat:
        return int(stat.read().rsplit(")", 1)[1].split()[7])


@pytest.mark.real_time("memory")
def test_large_elements_and_replies_reuse_their_memory_and_return_it(make_cluster):
    cluster = make_cluster(shards=1, proxies=1, appendonly="no", node_memory="8gb")
    client, value, pid = cluster.client(decode_responses=False), os.urandom(12 * MIB), cluster.pid("worker")
    idle_kib = status_kib(pid, "VmRSS")

    def faults_of_a_round():
        before = page_faults(pid)
        client.rpush("k", value)
        assert client.lpop("k") == value
        return page_faults(pid) - before
    await_event("the worker finds its pages", lambda: faults_of_a_round() < len(value) // 4096 // 4)
    await_event("they are returned", lambda: status_kib(pid, "VmRSS") < idle_kib + 8 * 1024, every=0.05)


@pytest.mark.parametrize("size", [100_000, 2_000_000, 12_000_000])
def test_large_arguments_reuse_their_memory_and_return_it(make_cluster, size):
    cluster = make_cluster(shards=1, proxies=1, appendonly="no", node_memory="8gb")
    client, value, pid = cluster.client(), "x" * size, cluster.pids()[("proxy", 0)]

    def faults_of_a_write():
        before = page_faults(pid)
        client.set("k", value)
        assert client.echo(value) == value
        return page_faults(pid) - before
    await_event("a write finds its pages", lambda: faults_of_a_write() < size // 4096 // 4)
    await_event("they are returned", lambda: cluster.status()["memory"]["requests"] < 1_000_000, every=0.05)
    assert client.get("k") == value
