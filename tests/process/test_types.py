"""Takes a large value of each row of types.def through every mechanism that a type has methods for."""
import itertools
import re

import pytest
import redis

from harness import await_event
from support.type_samples import COUNT, SAMPLES, TYPES, add, holds

ALL = set(range(COUNT))


def digest(client, key):
    return client.execute_command("DEBUG", "DIGEST-VALUE", key)


def test_every_type_has_a_sample():
    assert set(SAMPLES) == set(TYPES)


def write_and_roll_back(client, kind, key):
    """A script adds an element, removes the value, and then exhausts the undo area."""
    script = """redis.call(ARGV[1], KEYS[1], unpack(ARGV, 2))
                redis.call('DEL', KEYS[1])
                for i = 0, 999 do redis.call('SETRANGE', KEYS[2], i * 1000, string.rep('y', 1000)) end"""
    ballast = "{%s}ballast" % key
    client.set(ballast, "x" * 1000000)
    client.execute_command("DEBUG", "UNDO-BYTES", 500000)
    with pytest.raises(redis.ResponseError, match="changes too many elements"):
        client.eval(script, 2, key, ballast, *SAMPLES[kind].add(COUNT))
    client.execute_command("DEBUG", "UNDO-BYTES", 0)


@pytest.mark.parametrize("kind", TYPES)
def test_on_one_node(make_cluster, tmp_path, kind):
    node = make_cluster(appendonly="yes", activedefrag="no", enable_debug_command="yes")
    client = node.client()
    key, *fillers = node.keys_on(0, 5)
    copied, restored = node.keys_on(1, 2)
    add(client, kind, range(COUNT), key, *fillers)
    expected = digest(client, key)

    def check(step, *keys):
        for each in keys:
            assert holds(node.client(), kind, each, ALL) and digest(node.client(), each) == expected, (step, each)

    client.delete(*fillers)
    await_event("the fillers are freed", lambda: client.info("memory")["lazyfree_pending_objects"] == 0)
    client.memory_purge()

    def is_defragmented():
        info = client.info()
        return info["active_defrag_key_hits"] + info["active_defrag_key_misses"] > 0 and not info["active_defrag_running"]
    await_event("defragmentation has visited the value", is_defragmented)
    check("defragmentation", key)
    write_and_roll_back(client, kind, key)
    check("undo", key)
    client.restore(restored, 0, node.client(decode_responses=False).dump(key))
    check("DUMP and RESTORE", restored)
    assert client.copy(key, fillers[0]) and client.copy(key, copied)
    check("COPY", fillers[0], copied)
    node.await_successor(node.kill("worker", 0)[0])
    check("a killed worker", key)
    for source in "the WAL", "a checkpoint":
        assert node.stop() == 0
        assert any(node.directory.glob("wal/*/*.checkpoint")) == (source == "a checkpoint")
        node.start_again()
        check(f"recovery from {source}", key, fillers[0], copied, restored)
        node.client().save()
    node.ctl("export", str(tmp_path / "all.rdb"))
    node.ctl("import", "--flush", str(tmp_path / "all.rdb"))
    check("export and import", key, copied)
    add(node.client(), kind, [COUNT], key)
    assert digest(node.client(), key) != expected


# Each line is a command and its reply. K has a value of the type. `holds KEY` checks that a key has that value.
GENERIC = """
    TYPE K -> NAME; EXISTS K K OTHER -> 2; TOUCH K OTHER -> 1; KEYS * -> [K]; RANDOMKEY -> K; OBJECT REFCOUNT K -> 1
    OBJECT ENCODING K -> *; OBJECT IDLETIME K -> *; MEMORY USAGE K -> *; MEMORY USAGE K SAMPLES 0 -> *; DUMP K -> *
    SET OTHER x; SCAN 0 MATCH K COUNT 9999 -> [0, [K]]; SCAN 0 MATCH K COUNT 9999 TYPE NAME -> [0, [K]]
    COPY K OTHER -> 0; RENAMENX K OTHER -> 0; COPY K OTHER REPLACE -> 1; holds OTHER; DEL K -> 1; RENAMENX OTHER K -> 1; holds K
    EXPIRE K 900 XX -> 0; EXPIRE K 900 NX -> 1; EXPIRE K 9 GT -> 0; EXPIRE K 800 LT -> 1; TTL K -> *; PERSIST K -> 1; TTL K -> -1
    PEXPIRE K 900000 XX -> 0; PEXPIRE K 900000 NX -> 1; PEXPIRE K 9 GT -> 0; PEXPIRE K 800000 LT -> 1; PTTL K -> *
    EXPIREAT K 1 NX -> 0; EXPIREAT K 1 GT -> 0; EXPIREAT K 5000000000 LT -> 0; EXPIREAT K 5000000000 XX -> 1; EXPIRETIME K -> 5000000000
    PEXPIREAT K 1 NX -> 0; PEXPIREAT K 1 GT -> 0; PEXPIREAT K 4000000000000 XX LT -> 1
    SET OTHER x; RENAME K OTHER; MOVE OTHER 1 -> 1; SELECT 1; COPY OTHER K DB 0 -> 1; SWAPDB 0 1; holds K; SWAPDB 0 1
    PEXPIREAT OTHER 1 -> 1; DBSIZE -> 0; SELECT 0; PEXPIRETIME K -> 4000000000000; holds K
    RESTORE OTHER 0 DUMPED IDLETIME 500; OBJECT IDLETIME OTHER -> *; holds OTHER
    CONFIG SET maxmemory-policy allkeys-lfu lfu-decay-time 0; RESTORE OTHER 4000000000000 DUMPED REPLACE ABSTTL FREQ 77
    OBJECT FREQ OTHER -> 77; PEXPIRETIME OTHER -> 4000000000000; holds OTHER; CONFIG SET maxmemory-policy noeviction
    RPUSH list K -> 1; SORT_RO list BY *->none GET *->none LIMIT 0 1 ASC DESC ALPHA -> [None]
    SORT list BY *->none GET # LIMIT 0 1 ASC DESC ALPHA STORE OTHER -> 1; TYPE OTHER -> list; UNLINK list OTHER -> 2
    MIGRATE 127.0.0.1 PORT K 0 60000 COPY AUTH secret; holds K; COPY K OTHER -> 1; UNLINK OTHER -> 1
    MIGRATE 127.0.0.1 PORT EMPTY 0 60000 REPLACE AUTH2 default secret KEYS K; DBSIZE -> 0
"""
STEPS = [step.strip().partition(" -> ")[::2] for step in re.split("[;\n]", GENERIC.strip())]


def test_every_generic_command_and_option_has_a_step(make_cluster):
    def pairs(flat):
        return dict(zip(flat[::2], flat[1::2]))

    def tokens(doc):
        return {doc.get("token")}.union(*(tokens(pairs(argument)) for argument in doc.get("arguments", []))) - {None, "", '""'}

    client = make_cluster().client()
    client.response_callbacks.clear()
    docs = {name: pairs(doc) for name, doc in pairs(client.execute_command("COMMAND", "DOCS")).items()}
    docs |= {name: pairs(doc) for parent in docs.values() for name, doc in pairs(parent.get("subcommands", [])).items()}
    for name in {name for name, doc in docs.items() if doc["group"] == "generic"} - {"wait", "waitaof", "object|help"}:
        used = {word for line, _ in STEPS if f"{line} ".startswith(name.upper().replace("|", " ") + " ") for word in line.split()}
        assert used and tokens(docs[name]) <= used, name


def test_generic_commands(make_cluster):
    node, target = make_cluster(), make_cluster(1, requirepass="secret")
    client, (key, near), (far,) = node.client(), node.keys_on(0, 2), node.keys_on(1, 1)
    client.response_callbacks.clear()
    raw = node.client(decode_responses=False)
    raw.response_callbacks.clear()
    for kind, other in itertools.product(TYPES, [near, far]):
        add(client, kind, range(3), key)
        names = {"K": key, "OTHER": other, "NAME": TYPES[kind], "DUMPED": raw.dump(key), "PORT": target.port, "EMPTY": ""}
        for line, expected in STEPS:
            words = [names.get(word, word) for word in line.split()]
            if words[0] == "holds":
                assert holds(client, kind, words[1], {0, 1, 2}), (kind, line)
            elif expected == "*":
                assert raw.execute_command(*words) not in (None, -1, -2), (kind, line)
            else:
                reply = str(client.execute_command(*words)).replace("'", "")
                assert reply == re.sub(r"\bK\b", key, expected or "OK").replace("NAME", TYPES[kind]), (kind, line)
        assert holds(target.client(password="secret"), kind, key, {0, 1, 2})
        target.client(password="secret").flushall()


def test_scan_selects_each_type(make_cluster):
    client = make_cluster().client()
    for kind in TYPES:
        add(client, kind, [0], kind)
    for kind, name in TYPES.items():
        for spelling in name, name.lower(), name.upper():
            assert set(client.scan_iter(_type=spelling)) == {kind}
        assert client.eval("return redis.call('SCAN', 0, 'COUNT', 9999, 'TYPE', ARGV[1])", 0, name) == ["0", [kind]]
        assert not [key for other in (name[:-1], name + "\0") for key in client.scan_iter(_type=other)]


def await_values(nodes, step, key_of, numbers, lost=frozenset()):
    for node in nodes:
        for kind in TYPES:
            await_event(f"node {node.node_id} has the {kind} after {step}",
                        lambda: holds(node.redis, kind, key_of(kind), numbers if SAMPLES[kind].merges else numbers - lost), every=0.05)


def test_conversion_state_sync_and_merge(make_mesh):
    a, b = mesh = make_mesh([1, 2], relayed=True, start=False)
    as_member, a.settings = a.settings, {name: value for name, value in a.settings.items()
                                         if not name.startswith(("node_id", "peer", "cluster"))}
    a.start()
    for kind in TYPES:
        add(a.redis, kind, range(COUNT), kind)
    assert a.stop() == 0
    a.settings = as_member
    mesh.start()
    await_values(mesh, "state sync", str, ALL)

    mesh.partition([a], [b])
    for lower, kind in zip(["string", *TYPES], TYPES):
        add(a.redis, kind, [COUNT], kind)
        add(b.redis, kind, [COUNT + 1], kind)
        add(a.redis, kind, [0], f"conflict:{kind}")
        add(b.redis, lower, [0], f"conflict:{kind}")
    mesh.heal()
    for step in "a merge", "a restart":
        await_values(mesh, step, str, ALL | {COUNT, COUNT + 1}, lost={COUNT})
        await_values(mesh, f"{step}, above a lower type", "conflict:{}".format, {0})
        assert a.redis.wait(1, 50000) == b.redis.wait(1, 50000) == 1
        assert b.stop() == 0
        b.start()
    assert b.redis.delete(*b.redis.keys()) == 2 * len(TYPES)
    await_event("the removals arrive", lambda: a.redis.dbsize() == 0)


def test_audit(make_mesh):
    """A string on one node alone makes each key differ, so the repair replaces the whole value there."""
    a, _, c = mesh = make_mesh([1, 1, 1], enable_debug_command="yes", cluster_audit_interval=0)
    key_of = "{{t}}{}".format
    add(a.redis, "string", range(COUNT), key_of("string"))
    assert a.redis.wait(2, 50000) == 2
    for kind in TYPES:
        c.redis.execute_command("DEBUG", "DIVERGE", key_of(kind), "wrong")
        if kind != "string":
            add(a.redis, kind, range(COUNT), key_of(kind))
    assert a.redis.wait(2, 50000) == 2
    a.redis.config_set("cluster-audit-interval", 1)
    await_event("each key is repaired", lambda: c.cluster_status()["audit"]["repairs"] == len(TYPES), every=0.05)
    await_values(mesh, "the audit", key_of, ALL)
    assert [node.cluster_status()["audit"]["repairs"] for node in mesh] == [0, 0, len(TYPES)]
