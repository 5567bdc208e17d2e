"""An index with SKIPINITIALSCAN has exactly the keys that were written after its creation (ADR 130)."""
import modes
import pytest
from cluster import await_equal
from harness import await_event
from resharding import reshard
from support.colocation import await_changed
from support.membership import await_formed
from support.processes import restart
from support.search import Client, await_index
from support.wall_clock import Clock

CREATE = ["FT.CREATE h SKIPINITIALSCAN SCHEMA n NUMERIC", "FT.CREATE j ON JSON SKIPINITIALSCAN SCHEMA $.n AS n NUMERIC"]
HASH, JSON = "HSET @ n 1 a 1 b 1 c 1 d 1", 'JSON.SET @ $ {"n":1,"a":1}'
# The old key, the later command, and the suffix of the key that this brings into an index.
CASES = [
    *[(HASH, line, "") for line in ["HSET @ n 1", "HSET @ b 2", "HINCRBY @ n 1", "HINCRBY @ n 0", "HDEL @ a", "EXPIRE @ 9999", "HEXPIRE @ 9999 FIELDS 1 a"]],
    *[(JSON, line, "") for line in ["JSON.SET @ $.n 1", "JSON.DEL @ $.a", "EXPIRE @ 9999"]],
    *[(old, f"{move} @ @:2", ":2") for old in (HASH, JSON) for move in ("RENAME", "COPY")],
    *[(old, line, None) for old in (HASH, JSON) for line in ["TOUCH @", "RENAME @ @", "COPY @ @ DB 1", "EXPIRE @ 9999 XX", "INCR @", "PERSIST @"]],
    (HASH, "HSETNX @ n 2", None), (HASH, "HDEL @ absent", None), (JSON, "JSON.DEL @ $.absent", None),
    (HASH, "HPERSIST @ FIELDS 1 a", None), (HASH, "HGETEX @ PERSIST FIELDS 1 a", None),
]


def indexed(call):
    return {key for index in "hj" for key in call.search(index, "*", "NOCONTENT LIMIT 0 1000")[1:]}


def run_cases(call):
    """Returns the keys that the indexes must have."""
    call.many([old.replace("@", f"k:{i}") for i, (old, _, _) in enumerate(CASES)] + CREATE)
    assert indexed(call) == set()
    call.many([line.replace("@", f"k:{i}") for i, (_, line, _) in enumerate(CASES)])
    return {f"k:{i}{suffix}" for i, (_, _, suffix) in enumerate(CASES) if suffix is not None}


def test_the_same_keys_stay_out_after_a_restart_and_a_reshard(make_cluster):
    node = make_cluster(2, appendonly="yes")
    expected = run_cases(Client(node))
    assert indexed(Client(node)) == expected
    assert node.stop() == 0
    node.start_again()
    assert indexed(Client(node)) == expected
    for shards in 3, 2:
        reshard(node, shards)
        assert indexed(Client(node)) == expected


def test_an_expired_field_brings_its_key_in_as_in_redis(make_cluster):
    call = Client(make_cluster(1))
    call.many(["HSET old n 1 a 1", "HSET other n 1 a 1", "HPEXPIRE old 100 FIELDS 1 a", *CREATE], True)
    await_event("the key is indexed", lambda: indexed(call) == {"old"})


@pytest.mark.parametrize("shards", [1, 3])
def test_a_write_that_is_undone_brings_in_no_key_or_field(make_cluster, shards):
    call = Client(make_cluster(shards))
    call.many(["HSET old n 1 u 1", *CREATE, "HSET new n 1 u 1", "FT.ALTER h SKIPINITIALSCAN SCHEMA ADD u NUMERIC"])
    cursor = call("FT.AGGREGATE h * WITHCURSOR COUNT 1")[1]
    refused = ["MULTI", "HSET old n 2", "HSET new n 2", f"FT.CURSOR READ h {cursor}", "FT.DROPINDEX h", "EXEC"]
    assert "after reading its cursor" in str(call.many(refused)[-1])
    assert (indexed(call), call.count("h", "@u:[1 1]")) == ({"new"}, 0)
    # The first attempt is undone, and the search runs before the second.
    assert call.many(["FT.SEARCH h * NOCONTENT", "HSET old n 2"], True) == [[1, "new"], 0]
    assert indexed(call) == {"old", "new"}


@pytest.mark.parametrize("mode", ["any", "causal", "primary", "strong"])
def test_members_have_the_keys_of_a_standalone_node(make_mesh, mode):
    mesh = make_mesh([2, 1, 1], start=False, appendfsync="always", **modes.MODES[mode])
    modes.start_together(mesh)

    def writer(nodes):
        return await_event("a node takes a write", lambda: next((n for n in nodes if Client(n).many(["SET probe 1"]) == ["OK"]), None), every=0.05)

    first = writer(mesh)
    expected = run_cases(Client(first))
    assert indexed(Client(first)) == expected
    await_equal(mesh, is_stale=mode == "strong")
    first.crash()
    assert indexed(await_index(writer([node for node in mesh if node is not first]), "j")) == expected
    first.start()
    await_equal(mesh, is_stale=mode == "strong")
    for call in map(Client, mesh):
        if mode == "strong":
            call("READONLY")
        assert indexed(call) == expected


@pytest.mark.parametrize("has_deltas", [True, False], ids=["deltas", "state_sync"])
def test_late_writes_count_at_their_time(make_mesh, has_deltas):
    mesh = make_mesh([2, 1], relayed=True, consistency_wait=1)
    await_formed(mesh)
    a, b = map(Client, mesh)
    a.many([HASH.replace("@", "hash"), JSON.replace("@", "json")])
    mesh.await_converged()
    mesh.partition()
    b.many(["HSET hash x 1", "JSON.SET json $.x 1", "HSET old n 1"])
    a.many([*CREATE, "HDEL hash a", "JSON.SET json $.n 2"])
    assert indexed(a) == {"hash", "json"}
    if not has_deltas:
        restart(mesh[1])
    mesh.heal()
    mesh.await_converged()
    await_index(mesh[1], "h")
    assert indexed(a) == indexed(await_index(mesh[1], "j")) == {"hash", "json"}


def test_a_peer_with_earlier_stamps_misses_no_write(make_mesh, tmp_path):
    mesh, clock = make_mesh([1, 3], start=False), Clock(tmp_path / "shift", 0)
    mesh[0].environment = clock.environment
    await_formed(mesh.start())
    clock.set(1)
    mesh[0].redis.set("ahead", 1)
    clock.set(0)
    Client(mesh[0])(CREATE[0])
    call = await_index(mesh[1], "h")
    call.fill(20)
    assert call.count() == 20


def test_a_state_sync_keeps_the_new_hashes_and_adds_no_others(make_mesh):
    mesh = make_mesh([2, 1])
    call, new = Client(mesh[0]), {f"new:{field}" for field in "nabcd"}
    call.many([*(HASH.replace("@", key) for key in new | {"old"}), *CREATE, *(f"HSET {key} {key[-1]} 2" for key in new)])
    mesh[1].crash()
    mesh[1].lose_disk()
    mesh[1].start()
    mesh.await_converged()
    await_index(mesh[1], "h")
    assert indexed(await_index(mesh[1], "j")) == new


def test_a_change_of_the_placement_rule_removes_no_key(make_mesh):
    mesh = make_mesh([2, 1], colocate="none")
    await_formed(mesh)
    keys = {f"queue:{i}" for i in range(10)}
    Client(mesh[0]).many([*CREATE, *(f"HSET {key} n 1" for key in keys)])
    mesh.await_converged()
    for node in mesh:
        restart(node, colocate="{queue}:*")
    await_changed(mesh)
    mesh.await_converged()
    assert [indexed(Client(node)) for node in mesh] == [keys, keys]
