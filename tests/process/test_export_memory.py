"""Exports take bounded memory, whatever the shape of the data (ADR 137)."""
import contextlib
import itertools
import os
import random
import shutil
import socket
import subprocess
import tempfile

import pytest
from harness import BIN, await_event, children_of, long_or_short, status_kib
from support.exports import contents, loaded, run_exporter
from support.memory import measure
from support.type_samples import COUNT, TYPES, add

MIB = 1 << 20
LATER_MS = 4102444800000


@pytest.fixture
def make_node(make_cluster):
    return lambda **settings: make_cluster(**{"shards": 1, "enable_debug_command": "yes", "checkpoint_rate": 0, **settings})


# ---- the same data ----

def random_command(rng):
    """A step in the life of a few collections in one partition. Steps on the wrong type fail, which is harmless."""
    kind = rng.choice("HSZL")
    key, other = rng.sample([f"{{t}}{kind}{i}" for i in range(3)], 2)
    members = [f"{i:040}" for i in rng.sample(range(1500), rng.choice([1, 3, 1000, 1500]))]
    pairs = [word for member in members for word in (rng.randrange(100), member)]
    grow = {"H": ("HSET", key, *pairs[::-1]), "S": ("SADD", key, *members), "Z": ("ZADD", key, *pairs), "L": ("LPUSH", key, *members)}
    shrink = {"H": ("HDEL", key, *members), "S": ("SREM", key, *members), "Z": ("ZREM", key, *members), "L": ("RPOP", key, len(members))}
    when = LATER_MS + rng.randrange(1000)
    weighted = [(20, grow[kind]), (5, shrink[kind]), (6, ("PEXPIREAT", key, when)), (1, ("PERSIST", key)), (1, ("DEL", key)),
                (2, ("RENAME", key, other)), (1, ("MOVE", key, 1)), (1, ("SWAPDB", 0, 1)), (.3, ("FLUSHDB",)), (.3, ("SAVE",)),
                (.5, ("SET", key, 1)), (3, ("HPEXPIREAT", key, when, "FIELDS", 1, members[0])),
                (1, ("HINCRBY", key, members[0], 2)), (1, ("ZINCRBY", key, 2, members[0]))]
    return rng.choices([command for _, command in weighted], [weight for weight, _ in weighted])[0]


def test_random_histories(make_node, tmp_path):
    seed = int(os.environ.get("SEED", random.randrange(1 << 32)))
    print(f"SEED={seed}")
    rng, node, copy = random.Random(seed), make_node(appendonly="yes"), make_node()
    for _ in range(long_or_short(100, 4)):
        pipe = node.client().pipeline(transaction=False)
        pipe.save()
        for _ in range(80):
            pipe.execute_command(*random_command(rng))
        pipe.execute(raise_on_error=False)
        expected = contents(node)
        assert node.stop() == 0
        valkey_flag = rng.choice(["0", "32"])
        assert loaded(copy, tmp_path / "x.rdb", run_exporter(node.directory, "--flags", valkey_flag)) == expected
        node.start_again()


def test_the_ttl_of_a_set_whose_first_member_has_gone(make_node, tmp_path):
    node = make_node(appendonly="yes")
    client = node.client()
    for key in "kept", "emptied":
        client.sadd(key, "first")
        client.pexpireat(key, LATER_MS)
    client.sadd("kept", "second")
    for key in "kept", "emptied":
        client.srem(key, "first")
        add(client, "set", range(COUNT), key)
    expected = contents(node)
    assert expected[1] == {(0, "kept"): [LATER_MS], (0, "emptied"): [-1]} and node.stop() == 0
    assert loaded(make_node(), tmp_path / "x.rdb", run_exporter(node.directory)) == expected


def test_every_type_of_a_member(make_mesh, make_node, tmp_path):
    """One node has the values from its clients, and the other from a merge and then a checkpoint."""
    a, b = mesh = make_mesh([1, 2], relayed=True, enable_debug_command="yes")
    mesh.partition([a], [b])
    for kind in TYPES:
        add(a.redis, kind, range(COUNT), kind)
        add(b.redis, kind, [COUNT], kind)
    mesh.heal()
    assert a.redis.wait(1, 50000) == b.redis.wait(1, 50000) == 1
    b.redis.save()
    copy = make_node()
    for node in mesh:
        expected = contents(node)
        assert node.stop() == 0
        assert loaded(copy, tmp_path / "x.rdb", run_exporter(node.directory)) == expected


def test_without_a_disk(make_node, tmp_path):
    """Keys and slices need no temporary space. A long list does, and may take spare memory."""
    node, copy = make_node(appendonly="yes"), make_node()
    add(node.client(), "hash", range(COUNT), "hash")
    add(node.client(), "list", [0], *(f"{{t}}{i}" for i in range(300)))
    for has_long_list in False, True:
        if has_long_list:
            node.start_again()
            add(node.client(), "list", range(COUNT), "list")
        expected = contents(node)
        assert node.stop() == 0
        with tempfile.TemporaryDirectory(dir="/dev/shm") as memory:
            shutil.copytree(node.directory / "wal", f"{memory}/wal")
            done = run_exporter(memory, "--spare", "0", TMPDIR=memory)
            if has_long_list:
                assert done.returncode == os.EX_CANTCREAT and b"a large value needs temporary space" in done.stderr
                assert loaded(copy, tmp_path / "x.rdb", run_exporter(memory, "--spare", "0", TMPDIR=str(tmp_path))) == expected
                done = run_exporter(memory, "--spare", str(16 * MIB), TMPDIR=memory)
        assert loaded(copy, tmp_path / "x.rdb", done) == expected


# ---- beside clients ----

VALUE = "x" * 4000
SHAPES = {
    "family": lambda i: ("HSET", f"bull:mail:{i}", "data", VALUE),
    "hash": lambda i: ("HSET", "k", i, VALUE),
    "list": lambda i: ("RPUSH", "k", VALUE),
    "string": lambda i: ("SETRANGE", "k", (80 * MIB) - i * len(VALUE), VALUE),
}


@pytest.mark.real_time("kernel")
@pytest.mark.parametrize("shape, appendonly, policy", [("family", "no", "allkeys-lru"), ("hash", "yes", "noeviction"),
                                                       ("list", "no", "noeviction"), ("string", "yes", "allkeys-lru")])
def test_a_node_just_below_its_limit(make_node, tmp_path, shape, appendonly, policy):
    """The reader pauses in the middle of the file, so that the node measures the exporter with its data loaded."""
    node = make_node(appendonly=appendonly, maxmemory_policy=policy, node_memory="256mb", auto_aof_rewrite_percentage=0)
    client = node.client()
    for first in range(0, 20000, 100):
        pipe = client.pipeline(transaction=False)
        for i in range(first, first + 100):
            pipe.execute_command(*SHAPES[shape](i))
        pipe.execute()
    expected = client.execute_command("DEBUG", "DIGEST")
    limit = (measure(node, 255 * MIB) + 2 * MIB) * 100 // 90
    client.config_set("node-memory", limit)
    os.mkfifo(tmp_path / "pipe")
    with subprocess.Popen([BIN / "bulkheadctl", "--dir", node.directory, "export", tmp_path / "pipe"]) as export:
        with open(tmp_path / "pipe", "rb") as pipe:
            data = pipe.read(MIB)
            assert measure(node, limit + 1) < limit * 97 // 100
            assert client.set("session", VALUE)
            (tmp_path / "x.rdb").write_bytes(data + pipe.read())
    assert export.returncode == 0 and client.save() and client.info("stats")["evicted_keys"] == 0
    copy = make_node()
    copy.ctl("import", str(tmp_path / "x.rdb"))
    assert copy.client().execute_command("DEBUG", "DIGEST") == expected


@pytest.mark.parametrize("shape", ["list", "string"])
def test_a_value_that_is_mapped_from_disk_counts_for_nothing(make_mesh, shape):
    """The exporter waits for its reader while it has the value and its encoding mapped. Either would fill the node."""
    (node,) = make_mesh([1], node_memory="96mb", maxmemory=0)
    for i in range(100):
        node.redis.execute_command(*(("RPUSH", "k", *[VALUE] * 100) if shape == "list" else ("SETRANGE", "k", (99 - i) * 400000, VALUE * 100)))
    with socket.create_connection(("127.0.0.1", node.port), timeout=60) as link, link.makefile("rb") as file:
        link.sendall(b"SYNC\r\n")
        assert len(file.read(MIB)) == MIB
        assert measure(node, 96 * MIB + 1) < 80 * MIB and node.redis.set("session", VALUE)
        assert len(file.read(36 * MIB)) == 36 * MIB


# ---- rewrites at startup ----

@pytest.mark.real_time("memory")
@pytest.mark.parametrize("shape, change", [("family", {"shards": 2}), ("list", {"colocate": "k=moved"})], ids=["reshard", "colocate"])
def test_a_rewrite_holds_little_data_in_memory(make_mesh, shape, change):
    limit = long_or_short(1024, 80) * MIB
    (node,) = make_mesh([1], node_memory=limit, maxmemory=limit * 2 // 3, enable_debug_command="yes", checkpoint_rate=0)
    for first in itertools.count(0, 100):
        if node.redis.info("memory")["used_memory_dataset"] > limit * 6 // 10:
            break
        pipe = node.redis.pipeline(transaction=False)
        for i in range(first, first + 100):
            pipe.execute_command(*SHAPES[shape](i))
        pipe.execute()
    expected, samples = node.redis.execute_command("DEBUG", "DIGEST"), []
    assert node.stop() == 0
    node.shards = change.get("shards", 1)
    node.settings.update(change)

    def has_ended():
        for pid in children_of(node.process.pid):
            with contextlib.suppress(OSError):  # it has exited
                if os.readlink(f"/proc/{pid}/exe").endswith("bulkhead-export"):
                    samples.append(status_kib(pid, "RssAnon") + status_kib(pid, "RssShmem"))
        return node.log().count("ready: ") == 2
    node.launch()
    await_event("the rewrite has ended", has_ended)
    node.await_all_up()
    print(f"peak: {max(samples)} KiB")
    assert max(samples) * 1024 < 8 * MIB + limit // 32 and node.client().execute_command("DEBUG", "DIGEST") == expected
