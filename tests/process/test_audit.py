"""The digest audit and CRDT.CONFLICTS on real nodes. tests/sim/test_audit.c has the audit's other cases."""
import re
import time
import urllib.request

import pytest
import redis

import harness
from harness import await_event
from support import strong
from support.failover import call, fail_over, primary_of, try_call
from support.strong import await_stale


def audit_of(node):
    return node.cluster_status()["audit"]


def test_an_audit_repairs_planted_divergences_under_writes(make_mesh):
    mesh = make_mesh([1, 2, 3], enable_debug_command="yes", cluster_audit_interval=0, start=False)
    a, b, c = mesh
    c.settings["admin_port"] = harness.free_port()
    mesh.start()
    a.redis.mset({"{t}lost": "v", "{t}wrong": "v"})
    a.redis.sadd("{t}large", *range(5000))
    mesh.await_converged()
    a.redis.execute_command("DEBUG", "DIVERGE", "{t}lost")
    b.redis.execute_command("DEBUG", "DIVERGE", "{t}extra", "x")
    c.redis.execute_command("DEBUG", "DIVERGE", "{t}wrong", "w")

    def values():
        return [node.redis.mget("{t}lost", "{t}extra", "{t}wrong") for node in mesh]

    assert values() == [[None, None, "v"], ["v", "x", "v"], ["v", None, "w"]]
    assert audit_of(a)["audits"] == 0
    a.redis.config_set("cluster-audit-interval", 1)

    def is_repaired():
        for node in mesh:
            node.redis.incr("{t}busy")
        return values() == [["v", None, "v"]] * 3

    await_event("the audit repairs all three keys", is_repaired, every=0.01)
    for node in mesh:
        await_event("the status shows it", lambda: audit_of(node)["divergences"] >= 3 and
                    audit_of(node)["repairs"] == 1 and audit_of(node)["unrepaired"] == 0, every=0.05)
    saved = {key.decode(): item for (_, key), item in mesh.await_converged().items() if key.startswith(b"bulkhead-audit:")}
    assert {re.sub(r".*?\}:(\d+):\d+", r"\1", key): item.value for key, item in saved.items()} == {
        "2:{t}extra": b"x", "3:{t}wrong": b"w"}
    assert all(item.expiry > 0 for item in saved.values())
    assert 'key "{t}wrong" in database 0 differs between nodes 1,2 | 3; repaired from node 1' in a.log_path.read_text()
    assert "its old value is saved as" in c.log_path.read_text()
    assert "repaired on this node 1, not repaired 0\nlast divergence: key" in c._admin("cluster status")[1]
    info = c.redis.info("replication")
    assert info["audits"] > 0 and info["audit_divergences"] >= 3 and info["audit_repairs"] == 1
    with urllib.request.urlopen(f"http://127.0.0.1:{c.settings['admin_port']}/metrics", timeout=60) as page:
        assert b"\nbulkhead_audit_repairs_total 1\n" in page.read()


def test_an_audit_destroys_no_value_in_strong_mode(make_mesh):
    """A replica cannot save the value that it would lose, and no node can save a large one."""
    mesh, victim, others = strong.start(make_mesh, (1, 2, 1), cluster_audit_interval=0)

    def set_interval(seconds):
        for node in mesh:
            node.client().config_set("cluster-audit-interval", seconds)

    def await_audit(repairs, unrepaired):
        await_event("the audit has judged", lambda: (state := audit_of(victim))["repairs"] == repairs and
                    state["unrepaired"] == unrepaired, every=0.05)

    await_event("the values are written", lambda: call(victim, "MSET", "{t}large", (17 << 20) * "v", "{t}small", "v", "{t}lost", "v") == "OK")
    await_stale(mesh, "v", "GET", "{t}lost")
    for key in "{t}small", "{t}large":
        call(victim, "DEBUG", "DIVERGE", key, "odd")
    set_interval(1)
    await_audit(repairs=1, unrepaired=1)
    set_interval(0)
    call(victim, "DEBUG", "DIVERGE", "{t}small", "odd")
    call(victim, "DEBUG", "DIVERGE", "{t}lost")
    fail_over(victim)
    set_interval(1)
    await_audit(repairs=2, unrepaired=2)
    await_stale([victim], ["odd", "odd", "v"], "MGET", "{t}large", "{t}small", "{t}lost")
    await_event("the keys are written again", lambda: try_call(primary_of(others), "MSET", "{t}large", "new", "{t}small", "new") == "OK")
    await_audit(repairs=2, unrepaired=0)


def conflicts(client, *count):
    rows = client.execute_command("CRDT.CONFLICTS", *count)
    return [dict(zip(row[::2], row[1::2])) for row in rows]


def test_conflicts_are_listed(make_mesh):
    mesh = make_mesh([2, 1], relayed=True)
    a, b = mesh
    long_key = "app:" + "x" * 600
    assert conflicts(a.redis) == []
    b.redis.mset({"app:kept": "old", "patched": "old"})
    b.redis.rpush("queue", "x", "y")
    mesh.await_converged()
    # A node's stamps are up to 500 ms ahead after its start.
    began = time.time()
    await_event("the stamps follow the clock", lambda: time.time() > began + 0.6)
    mesh.partition([a], [b])
    a.redis.mset({"app:kept": "new", "app:both": "a", long_key: "a", "typed": "a"})
    a.redis.delete("patched")
    a.redis.lpop("queue")
    a.client(db=3).hset("fields", "f", "a")
    written = time.time()
    await_event("node 2 writes later", lambda: time.time() > written + 0.02)
    b.redis.delete("app:kept")
    b.redis.mset({"app:both": "b", long_key: "b"})
    b.redis.append("patched", "!")
    b.redis.lpop("queue")
    b.redis.sadd("typed", "m")
    b.client(db=3).hset("fields", "f", "b")
    mesh.heal()
    mesh.await_converged()

    listed = conflicts(a.redis, -1)
    assert {(row["key"], row["db"], row["type"], row["outcome"], row["winner"], row["loser"]) for row in listed} == {
        ("app:kept", 0, "string", "write-beat-removal", 1, 2),
        ("app:both", 0, "string", "later-write-won", 2, 1),
        (long_key[:476], 0, "string", "later-write-won", 2, 1),
        ("patched", 0, "string", "removal-beat-change", None, 2),
        ("queue", 0, "list", "removed-twice", None, 2),
        ("typed", 0, "set", "type-won", 2, 1),
        ("fields", 3, "hash", "later-write-won", 2, 1)}
    times = [row["time"] for row in listed]
    assert times == sorted(times, reverse=True) and began * 1000 < times[-1] <= times[0] < time.time() * 1000 + 1000
    assert max(row["key-length"] for row in listed) == len(long_key)
    assert conflicts(a.redis, 2) == listed[:2] and conflicts(a.redis, 0) == []
    for arguments in ([-2], ["x"], [1, 2]):
        with pytest.raises(redis.ResponseError):
            conflicts(a.redis, *arguments)
    with a.connect() as raw:
        raw.sendall(b"HELLO 3\r\nCRDT.CONFLICTS -1\r\nQUIT\r\n")
        replies = raw.makefile("rb").read()
    assert b"*%d\r\n%%9\r\n$3\r\nkey\r\n" % len(listed) in replies and b"winner\r\n_\r\n" in replies

    a.redis.execute_command("ACL", "SETUSER", "app", "on", ">p", "+crdt.conflicts", "%R~app:*", "%W~queue")
    a.redis.execute_command("ACL", "SETUSER", "plain", "on", ">p", "+@all", "-@dangerous", "~*")
    assert {row["key"] for row in conflicts(a.client(username="app", password="p"), -1)} == {"app:kept", "app:both"}
    with pytest.raises(redis.exceptions.NoPermissionError):
        conflicts(a.client(username="plain", password="p"))

    mesh.partition([a], [b])
    for node in mesh:
        node.redis.mset({f"{{t}}{i}": node.node_id for i in range(100)})
        node.redis.mset({f"{{t}}{i}": node.node_id for i in range(100, 200)})
    mesh.heal()
    mesh.await_converged()
    assert [row["key"] for row in conflicts(b.redis, -1)] == [f"{{t}}{i}" for i in range(199, 71, -1)]
    assert len(conflicts(b.redis)) == 10
