"""Lists and streams as work queues on replicated nodes."""
from concurrent.futures import ThreadPoolExecutor

from harness import await_event
from support.membership import await_online
from support.streams import add, groups, read_new


def test_late_entry_wakes_a_blocked_consumer(make_mesh):
    a, b = mesh = make_mesh([1, 2], relayed=True)
    a.redis.xgroup_create("s", "g", 0, mkstream=True)
    mesh.await_converged()
    mesh.partition([a], [b])
    add(b.redis, "s", 1)
    add(a.redis, "s", 2)
    assert read_new(a.redis, "s") == [2]
    with ThreadPoolExecutor() as pool:
        blocked = pool.submit(read_new, a.client(), "s", block=50000)
        await_event("the consumer blocks", lambda: a.redis.info("clients")["blocked_clients"] == 1)
        mesh.heal()
        assert blocked.result() == [1]
    assert a.redis.xack("s", "g", 1, 2) == 2
    mesh.await_converged()
    assert read_new(b.redis, "s") == []


def test_a_consumer_of_several_shards_is_woken_by_a_peer(make_mesh):
    a, b = mesh = make_mesh([2, 1])
    streams = {"a": ">", "b": ">"}  # on different shards
    for key in streams:
        a.redis.xgroup_create(key, "g", 0, mkstream=True)
    assert not a.redis.xreadgroup("g", "c", streams)
    mesh.await_converged()
    with ThreadPoolExecutor() as pool:
        for key in streams:
            blocked = pool.submit(a.client().xreadgroup, "g", "c", streams, block=50000)
            await_event("the consumer blocks", lambda: a.redis.info("clients")["blocked_clients"] == 1)
            add(b.redis, key, 1)
            assert len(blocked.result()) == 1
    mesh.await_converged()
    assert [b.redis.xpending(key, "g")["pending"] for key in streams] == [1, 1]


def test_group_continues_exactly_on_another_node(make_mesh):
    a, b, c = mesh = make_mesh([2, 1, 1], start=False)
    a.start().redis.xgroup_create("s", "g", 0, mkstream=True)
    for ms in range(1, 301):
        add(a.redis, "s", ms)
    assert len(read_new(a.redis, "s", count=200)) == 200  # while it has no peer
    b.start()
    await_event("the group has arrived", lambda: b.redis.exists("s") and groups(b, "s") == groups(a, "s"), every=0.02)
    assert a.redis.xack("s", "g", *range(3, 201)) == 198
    a.redis.xclaim("s", "g", "other", 0, [2])
    assert a.redis.wait(1, 50000) == 1
    expected = groups(a, "s")
    a.crash()
    c.start()
    await_event("a new node has it", lambda: c.redis.exists("s") and groups(c, "s") == expected, every=0.02)
    assert [(p["consumer"], p["times_delivered"]) for p in c.redis.xpending_range("s", "g", "-", "+", 9)] == [("c", 1), ("other", 2)]
    assert c.redis.xinfo_groups("s")[0]["lag"] == 100
    assert read_new(c.redis, "s") == list(range(201, 301))
    assert c.redis.xack("s", "g", 1, 2) == 2
    a.start()
    mesh.await_converged()
    assert groups(a, "s") == groups(b, "s") == groups(c, "s")


def test_queues_survive_renaming_and_recovery_from_a_checkpoint(make_mesh):
    a, b = mesh = make_mesh([2, 1])
    pipe = a.redis.pipeline(transaction=False)
    for ms in range(1, 3001):
        add(pipe, "{a}s", ms)
        pipe.rpush("{a}l", ms)
    pipe.xgroup_create("{a}s", "g", 0).execute()
    assert read_new(a.redis, "{a}s", count=3) == [1, 2, 3]
    a.redis.xack("{a}s", "g", 1)
    a.redis.rename("{a}s", "{b}s")  # to the other shard
    a.redis.rename("{a}l", "{b}l")
    assert a.redis.wait(1, 50000) == 1
    b.redis.save()
    b.crash()
    b.start()
    assert b.redis.xpending("{b}s", "g") == a.redis.xpending("{b}s", "g")
    assert read_new(b.redis, "{b}s", count=3, noack=True) == [4, 5, 6]
    b.redis.xtrim("{b}s", 10, approximate=False)
    b.redis.ltrim("{b}l", 1500, 1501)
    a.redis.xack("{b}s", "g", 2, 3)
    assert mesh.await_converged()[0, b"{b}l"].value == [b"1501", b"1502"]
    assert read_new(a.redis, "{b}s") == list(range(2991, 3001))


def test_idempotency_and_released_entries_reach_a_new_node(make_mesh):
    a, b, c = mesh = make_mesh([2, 1, 1], start=False)
    a.start()
    b.start()
    await_online([a, b])
    a.redis.xgroup_create("s", "g", 0, mkstream=True)
    add(a.redis, "s", 1)
    read_new(a.redis, "s")
    await_event("b has the pending entry", lambda: b.redis.exists("s") and groups(b, "s") == groups(a, "s"), every=0.02)
    once = "XADD s IDMP producer 1 * ms 2".split()
    a.redis.execute_command(*"XCFGSET s IDMP-DURATION 9000".split())
    added = a.redis.execute_command(*once)
    a.redis.execute_command(*"XNACK s g FAIL IDS 1 1".split())
    c.start()
    mesh.await_converged()
    for node in (b, c):
        await_event("it is released", lambda node=node: node.redis.xpending_range("s", "g", 1, 1, 1)[0]["consumer"] == "", every=0.02)
        assert node.redis.execute_command(*once) == added


def test_writes_of_peers_raise_field_and_overwrite_events(make_mesh):
    a, b = make_mesh([1, 1])
    a.redis.set("connected", 1)
    assert a.redis.wait(1, 50000) == 1
    b.redis.config_set("notify-keyspace-events", "EhocS")
    listener = b.redis.pubsub()
    listener.subscribe("__subkeyspace@0__:h", "__keyevent@0__:type_changed")
    assert [listener.get_message(timeout=60)["type"] for _ in range(2)] == ["subscribe"] * 2
    a.redis.hset("h", mapping={"x": 1, "y": 2})
    a.redis.set("h", 1)
    assert [listener.get_message(timeout=60)["data"] for _ in range(3)] == ["hset|1:x", "hset|1:y", "h"]
