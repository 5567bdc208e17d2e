"""Large values are converted and reach a new node in pieces, also when a process dies meanwhile. Keys may vanish meanwhile."""
import pytest

from cluster import write_unsent
from harness import await_event, long_or_short

ELEMENTS = 20000
KEYS = ["{t}string", "{t}list", "{t}set", "{t}hash", "{t}zset", "{t}stream"]


def fill(client):
    names = [f"element:{i}" for i in range(ELEMENTS)]
    client.setrange("{t}string", 3_000_000, "end")
    client.rpush("{t}list", *names)
    client.sadd("{t}set", *names)
    client.hset("{t}hash", mapping=dict.fromkeys(names, "value"))
    client.zadd("{t}zset", dict(zip(names, range(ELEMENTS))))
    client.eval("for i = 1, 10000 do redis.call('XADD', KEYS[1], i .. '-1', 'field', i) end", 1, "{t}stream")
    client.xgroup_create("{t}stream", "group", "0")
    client.xreadgroup("group", "consumer", {"{t}stream": ">"}, count=100)
    for key in KEYS:
        client.pexpireat(key, 4_000_000_000_000)


def digests(node):
    return node.redis.execute_command("DEBUG", "DIGEST-VALUE", *KEYS)


def test_large_values_are_converted_and_joined(make_mesh):
    a, b = mesh = make_mesh([1, 2], start=False, enable_debug_command="yes")
    settings = dict(a.settings)
    for name in ("node_id", "peers", "peer_port", "cluster_secret"):
        del a.settings[name]
    fill(a.start().redis)
    before = digests(a)
    assert a.stop() == 0
    a.settings.update(settings)
    a.start().crash()  # the converted values must also load from the WAL
    mesh.start()
    await_event("the pending entries are shared", lambda: b.redis.xpending("{t}stream", "group")["pending"] == 100)
    assert digests(a) == digests(b) == before

    b.redis.srem("{t}set", "element:7")
    b.redis.hdel("{t}hash", "element:7")
    b.redis.zrem("{t}zset", "element:7")
    b.redis.lset("{t}list", ELEMENTS // 2, "changed")
    b.redis.xdel("{t}stream", "7-1")
    b.redis.append("{t}string", "more")
    assert b.redis.wait(1, 50000) == 1
    assert digests(a) == digests(b) and not set(digests(a)) & set(before)


@pytest.mark.parametrize("writers", long_or_short(["any", "primary"], ["primary"]))
def test_an_adopted_copy_survives_a_crash_and_is_flushed_in_the_background(make_mesh, writers):
    a, b, c = mesh = make_mesh([1, 1, 2], enable_debug_command="yes", peer_backlog_size="256kb", writers=writers)
    source = await_event("a node takes writes", lambda: next((n for n in mesh if n.redis.info("replication")["role"] == "master"), None))
    late = c if source is not c else b
    assert late.stop() == 0
    fill(source.redis)
    late.start()
    await_event("the copy is adopted", lambda: digests(late) == digests(source))
    assert late.redis.dbsize() == len(KEYS) and late.redis.info("keyspace")["db0"]["expires"] == len(KEYS)
    late.crash()
    late.start()
    assert digests(late) == digests(a)

    freed = late.redis.info("memory")["lazyfreed_objects"]
    source.redis.flushall(asynchronous=True)
    await_event("the peer frees the keys in the background", lambda: late.redis.info("memory")["lazyfreed_objects"] >= freed + len(KEYS))
    assert late.redis.dbsize() == 0


def test_a_cache_that_returns_evicts_nothing_for_its_copy(make_mesh):
    a, b = make_mesh([1, 2], maxmemory="8mb", maxmemory_policy="allkeys-lru", peer_backlog_size="256kb", writers="any")

    def write(letter):
        for first in range(0, 5000, 100):
            a.redis.mset({f"{{t}}{i}": letter * 1000 for i in range(first, first + 100)})

    write("a")
    await_event("the peer has the keys", lambda: b.redis.dbsize() == 5000)
    assert b.stop() == 0
    write("b")
    b.start()
    await_event("the copy is adopted", lambda: b.redis.get("{t}4999") == a.redis.get("{t}4999"))
    assert [(node.redis.dbsize(), node.redis.info("stats")["evicted_keys"]) for node in (a, b)] == [(5000, 0)] * 2


def test_a_cache_without_room_for_a_partition_twice_evicts_nothing(make_mesh):
    source, late = mesh = make_mesh([1, 1], node_memory="128mb", maxmemory_policy="allkeys-lru", peer_backlog_size="8mb", writers="any")
    for _ in range(60):
        source.redis.rpush("{t}list", *["x" * 10000] * 100)
        assert source.redis.wait(1, 50000) == 1
    assert late.stop() == 0
    for _ in range(100):
        source.redis.set("{t}string", "y" * 100000)
    source.redis.set("{t}string", "last")
    late.settings["consistency_wait"] = 1
    late.start()
    await_event("the copy is adopted", lambda: late.redis.get("{t}string") == "last")
    assert [(node.redis.llen("{t}list"), node.redis.info("stats")["evicted_keys"]) for node in mesh] == [(6000, 0)] * 2


def revoke_roles_during_a_state_sync(mesh, writer, replica):
    """Each user loses one role while the replica is down, and the last one while it catches up. That removes the user's set."""
    users = [f"{{t}}user:{i}:".ljust(1000, "x") for i in range(3000)]  # with long names, a comparison takes many round trips
    writer.redis.eval("for _, key in ipairs(KEYS) do redis.call('SADD', key, 'admin', 'user') end", len(users), *users)
    assert writer.redis.wait(len(mesh) - 1, 50000) == len(mesh) - 1
    assert replica.stop() == 0
    write_unsent(writer, "EVAL", "for _, key in ipairs(KEYS) do redis.call('SREM', key, 'admin') end", len(users), *users)
    assert writer.redis.wait(len(mesh) - 2, 50000) == len(mesh) - 2
    syncs = replica.log().count("state sync from")
    replica.launch()
    await_event("the state sync begins", lambda: replica.log().count("state sync from") > syncs, every=0.001)
    for user in users:
        writer.redis.srem(user, "user")
    assert writer.redis.wait(len(mesh) - 1, 50000) == len(mesh) - 1
    replica.await_catch_up()
    assert replica.redis.exists(*users) == 0


@pytest.mark.real_time("races")
@pytest.mark.parametrize("writers", ["primary", "any"])
def test_a_replica_keeps_no_member_of_a_set_that_vanishes_while_it_catches_up(make_mesh, writers):
    mesh = make_mesh([1, 1, 1], enable_debug_command="yes", writers=writers)
    writer = await_event("a node takes writes", lambda: next((n for n in mesh if n.redis.info("replication")["role"] == "master"), None))
    revoke_roles_during_a_state_sync(mesh, writer, next(node for node in mesh if node is not writer))


@pytest.mark.real_time("races")
@pytest.mark.parametrize("old, has_room", [("writer", True), ("writer", False), ("replica", True)])
def test_sets_vanish_during_a_state_sync_with_the_last_release(make_mesh, released, old, has_room):
    writer, replica = mesh = make_mesh([1, 1], start=False, enable_debug_command="yes", writers="any", colocate="default",
                                       node_memory="512mb", peer_backlog_size="2mb")
    replica.settings["node_memory"] = "512mb" if has_room else "80mb"
    (writer if old == "writer" else replica).programs = released
    mesh.start()
    for _ in range(0 if has_room else 64):
        writer.redis.rpush("{t}jobs", *["x" * 10000] * 50)
        assert writer.redis.wait(1, 50000) == 1
    revoke_roles_during_a_state_sync(mesh, writer, replica)
    assert ("is merged from disk" in replica.log()) != has_room
