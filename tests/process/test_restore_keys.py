"""Selected keys come back from an archive or an RDB file, while clients use the server."""
import json
import random
import subprocess

import pytest
from harness import BIN, await_event, long_or_short
from modes import MODES, await_copies, call, read, start_together, write
from support.archives import archived, await_archived, now_ms
from support.cluster_archives import await_archives, make_archived, take_time
from support.programs import run

NEVER = 4102444800000
LIBRARY = "#!lua name=own\nredis.register_function('own', function() return 1 end)"
LARGE = [b"%04d" % i * 256 for i in range(2000)]  # needs several commands with SMALL_REQUESTS
SMALL_REQUESTS = {"proto_max_bulk_len": "1mb"}


def restore_keys(node, time_ms, *words, code=0, **environment):
    scratch = node.directory.with_suffix(".tmp")
    scratch.mkdir(exist_ok=True)
    said = run("bulkheadctl", "--dir", node.directory, "restore-keys", "--from", node.settings["archive"], "--to-time", time_ms, *words,
               code=code, TMPDIR=str(scratch), **environment)
    assert not list(scratch.iterdir())
    return said


def test_only_the_selected_keys_come_back(make_cluster, place):
    node = make_cluster(shards=2, **archived(place), **SMALL_REQUESTS)
    client, other = node.client(), node.client(db=3)
    client.mset({f"{kind}:{i}": i for kind in ("invoice", "session") for i in range(100)} | {"a[1]": 1, "a1": 1})
    client.hset("invoice:hash", "f", "v")
    client.pexpireat("invoice:hash", NEVER)
    client.execute_command("HPEXPIREAT", "invoice:hash", NEVER, "FIELDS", 1, "f")
    client.rpush("invoice:large", *LARGE)
    client.pexpireat("invoice:large", NEVER)
    other.set("invoice:0", "other")
    client.function_load(LIBRARY)
    client.execute_command("FT.CREATE", "index", "SCHEMA", "f", "TAG")
    time_ms = take_time([node])
    client.flushall()
    client.function_flush()
    client.set("invoice:7", "newer")
    await_archived(node)

    said = restore_keys(node, time_ms, "--match", "invoice:?", "--dry-run")
    assert {line for line in said.splitlines() if line.startswith("db")} == {
        "db3 invoice:0", *(f"db0 invoice:{i}" for i in range(10) if i != 7)}
    assert "would restore 10 keys; 1 exist" in said and client.dbsize() == 1

    said = restore_keys(node, time_ms, "--match", "invoice:*", "--exact", "a[1]", "--db", 0)
    assert "restored 102 keys; 1 exist and were left alone" in said and "Redis" not in said
    assert set(client.keys()) == {"a[1]", "invoice:hash", "invoice:large", *(f"invoice:{i}" for i in range(100))}
    assert client.mget("invoice:7", "invoice:8") == ["newer", "8"] and other.dbsize() == 0
    assert client.lrange("invoice:large", 0, -1) == [element.decode() for element in LARGE]
    assert [client.execute_command("PEXPIRETIME", key) for key in ("invoice:hash", "invoice:large")] == [NEVER] * 2
    assert client.execute_command("HPEXPIRETIME", "invoice:hash", "FIELDS", 1, "f") == [NEVER]
    assert client.function_list() == client.execute_command("FT._LIST") == []

    client.ltrim("invoice:large", 0, 0)
    assert "restored 3 keys\n" in restore_keys(node, time_ms, "--match", "invoice:[07]", "--exact", "invoice:large", "--replace", "--db", 0)
    assert (client.get("invoice:7"), client.llen("invoice:large"), client.dbsize()) == ("7", len(LARGE), 103)
    assert "no key matches" in restore_keys(node, time_ms, "--match", "invoices:*", code=1)
    assert "does not reach" in restore_keys(node, now_ms() + 3600000, "--match", "*", code=65)


def test_the_rights_that_the_manual_names_are_enough(make_cluster, place):
    node = make_cluster(shards=1, **archived(place))
    client = node.client()
    client.execute_command("ACL", "SETUSER", "restorer", "on", "nopass", "~*", "+@all", "-@admin")
    client.set("k", "old")
    time_ms = take_time([node])
    client.delete("k")
    await_archived(node)
    words = ["--match", "*", "--user", "restorer"]
    assert "config|get" in restore_keys(node, time_ms, *words, code=77, BULKHEAD_PASSWORD="any")
    client.execute_command("ACL", "SETUSER", "restorer", "+config|get")
    restore_keys(node, time_ms, *words, BULKHEAD_PASSWORD="any")
    assert client.get("k") == "old"


def test_an_expired_key_replaces_nothing(make_cluster, tmp_path):
    node = make_cluster(shards=1)
    client, expiry = node.client(), now_ms() + 3000
    client.set("k", "old", pxat=expiry)
    node.ctl("export", str(tmp_path / "old.rdb"))
    client.set("k", "new")
    await_event("it has expired", lambda: now_ms() > expiry, every=0.1)
    said = node.ctl("import", "--exact", "k", "--replace", str(tmp_path / "old.rdb"))
    assert "restored 0 keys; 1 have expired" in said and client.get("k") == "new"


def test_a_large_value_appears_whole_and_yields_to_a_client(make_cluster, tmp_path):
    node = make_cluster(shards=2, **SMALL_REQUESTS)
    client = node.client()
    client.rpush("list", *LARGE)
    node.ctl("export", str(tmp_path / "old.rdb"))
    client.delete("list")
    data = (tmp_path / "old.rdb").read_bytes()
    with subprocess.Popen([BIN / "bulkheadctl", "--dir", node.directory, "import", "--exact", "list", "-"], stdin=subprocess.PIPE,
                          stdout=subprocess.PIPE) as process:
        process.stdin.write(data[:-20000])
        process.stdin.flush()
        await_event("a part has arrived", client.dbsize, every=0.05)
        assert client.rpush("list", "mine") == 1
        said = process.communicate(data[-20000:], timeout=60)[0]
    assert process.returncode == 0 and b"restored 0 keys; 1 exist" in said
    assert client.keys() == ["list"] and client.lrange("list", 0, -1) == ["mine"]


def test_large_values_of_each_kind_are_staged(make_cluster, tmp_path):
    node = make_cluster(shards=2)
    client, text = node.client(), random.Random(1).randbytes(300000).hex()
    client.set("string", text)
    client.execute_command("BF.INSERT", "bloom", "CAPACITY", 1000000, "ITEMS", "item")
    client.execute_command("JSON.SET", "json", "$", json.dumps([text, text]))
    client.hset("hash", mapping={"a": text, "b": text})
    for _ in range(2):
        client.xadd("stream", {"f": text})
    client.xgroup_create("stream", "group", 0)
    client.xreadgroup("group", "consumer", {"stream": ">"})
    questions = ["GET string", "BF.EXISTS bloom item", "JSON.GET json", "HMGET hash a b", "XRANGE stream - +", "XPENDING stream group", "DBSIZE"]

    def answers():
        return [client.execute_command(*question.split()) for question in questions]

    before = answers()
    node.ctl("export", str(tmp_path / "old.rdb"))
    client.flushall()
    client.config_set("proto-max-bulk-len", "1mb")
    client.config_set("client-query-buffer-limit", "1mb")
    assert "restored 5 keys" in node.ctl("import", "--match", "*", str(tmp_path / "old.rdb"))
    client.config_set("proto-max-bulk-len", "512mb")
    assert answers() == before and client.info("commandstats")["cmdstat_renamenx"]["calls"] == 5


def test_commands_cannot_be_selected(make_cluster, tmp_path):
    node = make_cluster(shards=1)
    (tmp_path / "log.aof").write_bytes(b"*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$1\r\nv\r\n")
    done = node.ctl("import", "--match", "other", str(tmp_path / "log.aof"), check=False)
    assert done.returncode == 65 and "need an RDB file" in done.stderr and node.client().dbsize() == 0


@pytest.mark.parametrize("mode", long_or_short([mode for mode in MODES if mode != "factor"], ["primary", "factor-primary"]))
def test_in_a_cluster(make_mesh, mode):
    mesh = make_archived(make_mesh, (2, 1, 1), **MODES[mode], **SMALL_REQUESTS)
    start_together(mesh)
    invoices = {f"invoice:{i}": str(i) for i in range(30)}
    write(mesh, {**invoices, "session": "ended", "counter": "0"})
    call(mesh, "RPUSH", "invoice:large", *LARGE)
    await_copies(mesh, 33)
    time_ms = take_time(mesh)
    for key in (*invoices, "invoice:large", "session"):
        call(mesh, "DEL", key)
    write(mesh, {"counter": "1"})
    await_copies(mesh, 1)
    await_archives(mesh, time_ms)
    is_partial = "replication_factor" in MODES[mode]
    for node in mesh if is_partial else [mesh[2]]:
        assert ("only the partitions of node" in restore_keys(node, time_ms, "--match", "invoice:*")) == is_partial
    await_copies(mesh, 32)
    assert read(mesh, [*invoices, "session", "counter"]) == {**invoices, "session": None, "counter": "1"}
    assert call(mesh, "LLEN", "invoice:large") == len(LARGE)
