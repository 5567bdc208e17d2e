"""Lists and streams as work queues on replicated nodes."""
from concurrent.futures import ThreadPoolExecutor

from harness import await_event


def read_new(client, key, **options):
    """Returns the milliseconds of the ids that the group delivers."""
    reply = client.xreadgroup("g", "c", {key: ">"}, **options)
    return [int(next(iter(fields.values()))) for _, entries in reply for _, fields in entries]


def add(client, key, ms):
    client.xadd(key, {"ms": ms}, id=ms)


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
    assert read_new(b.redis, "{b}s", count=3, noack=True) == [2, 3, 4]
    b.redis.xtrim("{b}s", 10, approximate=False)
    b.redis.ltrim("{b}l", 1500, 1501)
    a.redis.xack("{b}s", "g", 2, 3)
    assert mesh.await_converged()[0, b"{b}l"].value == [b"1501", b"1502"]
    assert read_new(a.redis, "{b}s") == list(range(2991, 3001))
