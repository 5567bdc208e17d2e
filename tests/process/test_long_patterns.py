"""Long glob patterns are matched in bounded time. Each case took minutes with a quadratic matcher."""
import pytest
import redis

N = 400_000
TEXT = "a" * (2 * N)
NEAR_MISSES = ["*" + "a" * N + "b", "*" + "a" * N + "b*", "*" + "\\a" * N + "b*", "*" + "?" * N + "b",
               "*[" + "a" * N + "]b*", "*" + "a?" * 500 + "b*"]
TOO_COMPLEX = "*" + "a?" * N + "b*"


@pytest.mark.real_time("cpu")
def test_patterns_that_almost_match(make_cluster):
    node = make_cluster()
    client, subscriber = node.client(), node.client().pubsub()
    client.set(TEXT, 1)
    client.sadd("set", TEXT)
    subscriber.subscribe(TEXT)
    subscriber.psubscribe(*NEAR_MISSES)
    for _ in range(1 + len(NEAR_MISSES)):
        assert subscriber.get_message(timeout=60)["type"].endswith("subscribe")
    assert client.publish(TEXT, "x") == 1
    assert client.publish(TEXT + "b", "x") == len(NEAR_MISSES)
    for pattern in NEAR_MISSES:
        assert client.keys(pattern) == client.pubsub_channels(pattern) == []
        assert client.sscan("set", match=pattern) == (0, [])
    client.set(TEXT + "b", 1)
    for pattern in NEAR_MISSES:
        assert list(client.scan_iter(pattern)) == [TEXT + "b"]
    subscriber.close()


@pytest.mark.real_time("cpu")
def test_one_long_pattern_and_many_names(make_cluster):
    client = make_cluster().client()
    names = {f"key:{i}": i for i in range(20_000)}
    client.mset(names)
    client.hset("hash", mapping=names)
    long_class, stars = "[" + "k" * (4 << 20) + "]", "*" * (4 << 20)
    for pattern in (f"*{long_class}ey:77", f"{stars}y:77"):
        assert client.keys(pattern) == ["key:77"]
        assert client.hscan("hash", match=pattern, count=10**6) == (0, {"key:77": "77"})
    assert client.command_list(pattern=f"*{long_class}eys") == client.command_list(pattern="*keys") != []
    assert client.config_get(f"*{long_class}eepalive") == client.config_get("*keepalive") != {}


def test_a_long_part_with_wildcards_is_refused(make_cluster):
    client = make_cluster().client()
    client.zadd("zset", {"a": 1})
    for command in (("KEYS",), ("SCAN", 0, "MATCH"), ("ZSCAN", "zset", 0, "MATCH"), ("PSUBSCRIBE",),
                    ("PUBSUB", "CHANNELS"), ("FUNCTION", "LIST", "LIBRARYNAME")):
        with pytest.raises(redis.ResponseError, match="pattern too complex"):
            client.execute_command(*command, TOO_COMPLEX)
    with pytest.raises(redis.ResponseError, match="pattern too complex"):
        client.execute_command("ACL", "SETUSER", "app", "~*" + "?" * 1025 + "*")
    assert client.keys("*" + "?" * 1024 + "*") == []
