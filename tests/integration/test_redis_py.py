"""An ordinary client library, used as applications use it."""
import datetime
import threading

import pytest
import redis



@pytest.fixture
def client(server):
    made = server.client(decode_responses=True)
    yield made
    made.close()
    made.connection_pool.disconnect()


def test_strings(client):
    assert client.set("k", "v") is True
    assert client.get("k") == "v"
    assert client.set("k", "w", nx=True) is None
    assert client.set("k", "w", get=True) == "v"
    assert client.set("k", "w", ex=datetime.timedelta(minutes=10)) is True
    assert 540 <= client.ttl("k") <= 600
    assert client.getex("k", persist=True) == "w"
    assert client.ttl("k") == -1
    assert client.getdel("k") == "w"
    assert client.incr("n", 5) == 5
    assert client.decr("n") == 4
    assert client.incrbyfloat("f", 1.5) == 1.5
    assert client.append("k", "abc") == 3
    assert client.getrange("k", 1, -1) == "bc"
    assert client.setrange("k", 1, "XY") == 3
    assert client.strlen("k") == 3
    assert client.mset({"a": 1, "b": 2, "c": 3}) is True
    assert client.mget(["a", "b", "none", "c"]) == ["1", "2", None, "3"]
    assert client.msetnx({"{t}x": 1, "{t}y": 2}) is True
    assert client.execute_command("LCS", "{t}x", "{t}y") == ""


def test_unicode_and_bytes(server):
    text, raw = (server.client(decode_responses=d) for d in (True, False))
    text.set("schlüssel", "wért €")
    assert text.get("schlüssel") == "wért €"
    assert raw.get("schlüssel") == "wért €".encode()
    raw.set(b"\x00\xff", bytes(range(256)))
    assert raw.get(b"\x00\xff") == bytes(range(256))


def test_keys(client):
    client.mset({f"user:{i}": i for i in range(100)})
    assert client.dbsize() == 100
    assert sorted(client.scan_iter("user:*", count=7)) == sorted(f"user:{i}" for i in range(100))
    assert client.exists("user:1", "user:2", "none") == 2
    assert client.expire("user:1", 100) is True
    assert client.expire("user:1", 200, nx=True) is False
    assert client.persist("user:1") is True
    assert client.pexpireat("user:1", 4102444800000) is True
    assert client.pexpiretime("user:1") == 4102444800000
    assert client.type("user:1") == "string"
    assert client.rename("user:1", "user:1") is True
    assert client.copy("user:1", "user:1", destination_db=2) is True
    assert client.move("user:3", 4) is True
    assert client.delete(*[f"user:{i}" for i in range(50)]) == 49
    assert client.unlink("user:60", "none") == 1
    assert client.touch("user:61") == 1
    assert client.object("encoding", "user:61") == "int"
    assert client.randomkey().startswith("user:")
    assert client.flushdb() is True
    assert client.keys() == []


def test_pipelines(client):
    pipe = client.pipeline(transaction=False)
    for i in range(500):
        pipe.set(f"k{i}", i).incr(f"k{i}").get(f"k{i}")
    replies = pipe.execute()
    assert replies[1::3] == list(range(1, 501))
    assert replies[2::3] == [str(i) for i in range(1, 501)]
    pipe = client.pipeline(transaction=False)
    pipe.set("k", "text").incr("k").get("k")
    replies = pipe.execute(raise_on_error=False)
    assert replies[0] is True and isinstance(replies[1], redis.ResponseError) and replies[2] == "text"


def test_errors_are_the_library_s(client):
    client.set("k", "text")
    with pytest.raises(redis.ResponseError, match="value is not an integer"):
        client.incr("k")
    with pytest.raises(redis.ResponseError, match="unknown command"):
        client.execute_command("NONSENSE")
    with pytest.raises(redis.ResponseError, match="no such key"):
        client.rename("none", "none")
    assert client.ping() is True


def test_passwords(start, kind):
    server = start(kind, requirepass="right")
    # redis-py 4.3 leaves the code WRONGPASS in the text; 6.1 turns it into an exception class.
    with pytest.raises(redis.RedisError, match="invalid username-password pair") as refusal:
        server.client(password="wrong").ping()
    assert refusal.type is redis.AuthenticationError or str(refusal.value).startswith("WRONGPASS ")
    with pytest.raises(redis.AuthenticationError):
        server.client().ping()
    assert server.client(password="right", username="default", client_name="me").ping() is True


def test_administration(client):
    info = client.info()
    assert info["redis_version"].count(".") == 2
    assert isinstance(info["used_memory"], int) and isinstance(info["uptime_in_seconds"], int)
    assert client.info("keyspace") == {}
    client.set("k", "v")
    assert client.info("keyspace")["db0"]["keys"] == 1
    assert client.config_get("maxmemory-policy") == {"maxmemory-policy": "noeviction"}
    assert client.config_set("timeout", 0) is True
    assert client.config_resetstat() is True
    assert "get" in client.command()
    assert client.command()["get"]["arity"] == 2
    assert client.command_count() > 60
    assert client.command_getkeys("MSET", "a", 1, "b", 2) == ["a", "b"]
    assert len(client.client_list()) >= 1
    assert client.client_setname("me") is True
    assert client.client_getname() == "me"
    assert isinstance(client.slowlog_get(), list)
    seconds, microseconds = client.time()
    assert seconds > 10**9 and microseconds < 10**6
    assert client.memory_usage("k") > 0
    assert client.execute_command("ROLE")[0] == "master"


def test_monitor(server):
    client = server.client(decode_responses=True)
    with client.monitor() as monitor:
        client.set("k", "v")
        command = next(c for c in monitor.listen() if c["command"].startswith("SET "))
        assert command["command"] == "SET k v" and command["db"] == 0
        assert command["client_type"] == "tcp"


def test_databases_and_pools(server):
    clients = [server.client(db=i, decode_responses=True) for i in range(16)]
    for i, one in enumerate(clients):
        one.set("k", i)
    assert [one.get("k") for one in clients] == [str(i) for i in range(16)]
    client = clients[0]
    results = []

    def work():
        for i in range(50):
            client.incr("counter")
            results.append(client.set(f"{threading.get_ident()}:{i}", i))

    threads = [threading.Thread(target=work) for _ in range(8)]
    for t in threads:
        t.start()
    for t in threads:
        t.join()
    assert client.get("counter") == "400" and all(results) and len(results) == 400
    for one in clients:
        one.connection_pool.disconnect()


def test_a_client_reconnects_after_it_was_killed(server):
    client = server.client(client_name="victim", decode_responses=True)
    admin = server.client(decode_responses=True)
    client.set("k", "v")
    for entry in admin.client_list():
        if entry["name"] == "victim":
            admin.client_kill_filter(_id=entry["id"])
    assert client.get("k") == "v"
