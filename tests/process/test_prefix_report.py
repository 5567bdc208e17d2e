"""bulkheadctl prefixes."""
import json
import re
import uuid

import pytest

import harness
from support import strong
from support.failover import await_spread
from support.placement import await_at_rest, connect

SUMS = ("keys", "bytes", "keys_without_ttl", "bytes_without_ttl")


def report_of(node, *options):
    report = json.loads(node.ctl("prefixes", "--json", *options))
    for name in SUMS:
        assert sum(row[name] for row in report["prefixes"]) == report[name]
    return report


def keys_by_prefix(node, *options):
    return {row["prefix"]: row["keys"] for row in report_of(node, *options)["prefixes"]}


def test_one_huge_element(make_cluster):
    node = make_cluster()
    client, huge = node.client(), "x" * (12 << 20)
    for count in 300, 5000:
        client.flushall()
        client.hset("hash", mapping={**dict.fromkeys(range(count), 1), "huge": huge})
        client.sadd("set", huge, *range(count))
        client.zadd("zset", {huge: 0, **dict.fromkeys(range(count), 1)})
        assert all(12 << 20 < client.memory_usage(key, samples=0) < 13 << 20 for key in ("hash", "set", "zset"))
        harness.await_event("it is counted", lambda: 36 << 20 < client.info("memory")["used_memory_dataset"] < 40 << 20)
        done = node.ctl("prefixes", "--json", check=False)
        assert (36 << 20 < json.loads(done.stdout)["bytes"] < 39 << 20 and not done.stderr) if count == 300 else "are estimated" in done.stderr


def letters(rng, count):
    return "".join(rng.choices("abcdefghijklmnopqrstuvwxyz", k=count))


def test_keys_bytes_and_ttls(make_cluster):
    node = make_cluster()
    client = node.client()
    assert node.ctl("prefixes") == "0 keys take 0.0 MiB; 0% of that has no TTL\n"
    batch = client.pipeline(transaction=False)
    for n in range(400):
        batch.set(f"user:{n}:cart", "c" * 500, ex=3600 if n % 4 else None).set(f"user:{n}:name", "n" * 50)
    batch.rpush("jobs", *["j" * 1000] * 2000).execute()
    node.client(db=7).mset({f"user:{n}:cart": "c" * 100 for n in range(300)})
    report = report_of(node)
    assert [(row["db"], row["prefix"], row["keys"], row["keys_without_ttl"]) for row in report["prefixes"]] == [
        (0, "jobs", 1, 1), (0, "user:*:cart", 400, 100), (7, "user:*:cart", 300, 300), (0, "user:*:name", 400, 400)]
    carts = report["prefixes"][1]
    assert carts["bytes"] == sum(client.memory_usage(f"user:{n}:cart") for n in range(400))
    assert carts["bytes_without_ttl"] == sum(client.memory_usage(f"user:{n}:cart") for n in range(0, 400, 4))
    assert report["largest"][0] == {"key": "jobs", "length": 4, "db": 0, "bytes": pytest.approx(2e6, rel=0.3), "has_ttl": False}
    assert re.search(r"^ +0\.2\d +[\d.]+% +400 +2\d% +25% +0  user:\*:cart$", node.ctl("prefixes"), re.M)
    assert keys_by_prefix(node, "--match", "user:1?:name") == {"user:*:name": 10}
    assert keys_by_prefix(node, "--count", "1") == {"*": 1101}


def test_ids_of_every_kind(make_cluster):
    node, rng = make_cluster(), harness.seeded()
    families = {
        "order:*:items": lambda: f"order:{uuid.UUID(int=rng.getrandbits(128))}:items",
        "login:*": lambda: f"login:{letters(rng, 9)}",
        "session*": lambda: f"session{rng.getrandbits(64):x}",
        "token*": lambda: f"token{letters(rng, 12)}",
        "cache:v1:*": lambda: f"cache:v1:{rng.getrandbits(40)}",
        "cache:v2:*": lambda: f"cache:v2:{rng.getrandbits(40)}",
        "*/avatar": lambda: f"{rng.getrandbits(40)}/avatar",
        r"\x01\x1b\x2a\xff*": lambda: b"\x01\x1b*\xff" + rng.randbytes(12),
    }
    for make in families.values():
        node.client().mset({make(): "x" for _ in range(1000)})
    found = keys_by_prefix(node)
    assert all(980 <= found.get(prefix, 0) <= 1020 for prefix in families), found
    assert re.fullmatch(r"[ -~\n]*", node.ctl("prefixes"))


def test_more_prefixes_than_the_table_holds(make_cluster):
    node, rng = make_cluster(), harness.seeded()
    client = node.client()
    for _ in range(8):
        client.mset({f"{letters(rng, 10)}:{letters(rng, 4)}": 1 for _ in range(9000)} | {
            f"page:{letters(rng, 10)}": 1 for _ in range(1000)})
    long_name = "long:" + "y" * 100000
    client.mset({"page:huge": "x" * 2000000, long_name: 1, "": 1})
    report = report_of(node)
    rows = {row["prefix"]: row["keys"] for row in report["prefixes"]}
    assert report["keys"] == client.dbsize() and len(rows) <= 20
    assert (rows["page:*"], rows["page:huge"], rows[long_name[:96] + "*"]) == (8000, 1, 1), rows
    assert [(key["key"], key["length"]) for key in report["largest"][:2]] == [("page:huge", 9), (long_name[:128], len(long_name))]


def test_the_keys_do_not_count_as_used(make_cluster):
    node = make_cluster(maxmemory_policy="allkeys-lfu", lfu_log_factor=0, lfu_decay_time=0)
    client = node.client()
    client.set("key", 1)
    before = client.object("freq", "key")
    assert keys_by_prefix(node) == {"key": 1}
    assert client.object("freq", "key") == before


def test_refusals_name_their_cause(make_cluster):
    node = make_cluster()
    node.client().set("key", 1)
    for words in (["--count", "0"], ["--count", "1001"], ["--match"], ["key"]):
        assert node.ctl("prefixes", *words, check=False).returncode == 64
    node.client().execute_command("ACL", "SETUSER", "ops", "on", "nopass", "~*", "+@all", "-memory")
    result = node.ctl("--user", "ops", "prefixes", check=False)
    assert (result.returncode, result.stdout) == (77, "") and "MEMORY USAGE: NOPERM" in result.stderr


def test_a_replica_in_strong_mode(make_mesh):
    _, primary, replicas = strong.start(make_mesh, shards=(1, 2, 1))
    primary.client().mset({f"item:{n}": 1 for n in range(300)})
    strong.await_stale(replicas, "1", "GET", "item:299")
    assert keys_by_prefix(replicas[0]) == keys_by_prefix(primary) == {"item:*": 300}


def test_the_reports_add_up_in_cluster_mode(make_mesh):
    mesh = make_mesh([1, 1, 1], writers="primary", replication_factor=2)
    await_at_rest(mesh)
    await_spread(mesh)
    with connect(mesh[0]) as client:
        for n in range(200):
            client.set(f"item:{n}", 1)
    harness.await_event("each key counts once", lambda: sum(report_of(node)["keys"] for node in mesh) == 200)
    assert "only the keys of which this node is the primary" in mesh[0].ctl("prefixes")
