"""A script's calls to other shards need few round trips and give the results of a single shard (ADR 48)."""
import json
import socket
import struct

import pytest
import redis

from harness import await_event, long_or_short, seeded
from support.processes import stopped
from support.wires import call, connect, pipeline

# Runs the commands in ARGV, each a JSON array. Its first word tells whether the reply is used and whether errors are raised.
INTERPRETER = """
local replies = {}
for _, line in ipairs(ARGV) do
    local words = cjson.decode(line)
    local how = table.remove(words, 1)
    if how == 'drop' then
        redis.call(unpack(words))
    elseif how == 'ignore' then
        redis.pcall(unpack(words))
    else
        replies[#replies + 1] = cjson.encode({redis[how](unpack(words))})
    end
end
return replies"""
COMMANDS = """
SET s 5 | SET s text | SET s 9223372036854775807 | INCR s | DECR s | INCRBY s 7 | DECRBY s -3 | APPEND s 0 | GET s | STRLEN s
MSET s 1 s 2 | MGET s s | DEL ? | UNLINK ? | DEL ? ? | EXISTS ? | TYPE ? | PEXPIREAT ? 1 | PERSIST ? | TTL ? | RENAME s s | COPY h h
HSET h a 1 b 2 | HDEL h a | HPEXPIREAT h 1 FIELDS 1 b | HGET h a | HMGET h a b | HLEN h | HEXISTS h b | HGETALL h
RPUSH l a b | LPOP l | RPOPLPUSH l l | LLEN l | LINDEX l -1 | LRANGE l 0 -1 | SADD e 1 2 | SREM e 1 | SCARD e | SISMEMBER e 1 | SMEMBERS e
ZADD z 1 a 2 b | ZINCRBY z 2 a | ZCARD z | ZSCORE z a | ZCOUNT z 2 9 | ZRANGE z 0 -1 | ZRANGEBYSCORE z 2 9 | ZUNIONSTORE z 2 z z
XADD x 0-* f v | XLEN x | INCR ? | LPUSH ? a | SELECT 1 | SELECT 0"""
KINDS = "shlezx"


@pytest.fixture
def cluster(make_cluster):
    return make_cluster(shards=4, proxies=2, enable_debug_command="yes")


def counter(client, name):
    return client.info("bulkhead")[name]


def random_line(rng):
    words = rng.choice(COMMANDS.strip().replace("\n", "|").split("|")).split()
    kinds = [rng.choice(KINDS) if word == "?" else word for word in words]
    how = rng.choice(["drop", "drop", "ignore", "call", "pcall", "pcall"])
    return json.dumps([how, *(f"{word}{rng.randrange(4)}" if word in KINDS else word for word in kinds)])


def outcome(client, lines):
    try:
        return client.eval(INTERPRETER, 0, *lines)
    except redis.ResponseError as error:
        return str(error)


def test_random_scripts_give_the_results_of_one_shard(cluster, make_cluster):
    rng, several, one = seeded(), cluster.client(), make_cluster(shards=1, proxies=1, enable_debug_command="yes").client()
    for number in range(long_or_short(20000, 400)):
        lines = [random_line(rng) for _ in range(rng.randrange(1, 16))]
        assert outcome(several, lines) == outcome(one, lines), lines
        if number % 20 == 19:
            assert several.execute_command("DEBUG DIGEST") == one.execute_command("DEBUG DIGEST")
            several.flushall()
            one.flushall()


def test_deleting_keys_one_by_one_takes_few_round_trips(cluster):
    client, keys = cluster.client(), [f"cache:{i}" for i in range(3000)]
    client.mset(dict.fromkeys(keys[1:], 1))
    client.sadd("tag", *keys)
    before = counter(client, "cross_shard_round_trips")
    assert client.eval("""local gone = 0
        for _, key in ipairs(redis.call('SMEMBERS', KEYS[1])) do gone = gone + redis.call('DEL', key) end
        return gone""", 1, "tag") == len(keys) - 1
    assert 0 < counter(client, "cross_shard_round_trips") - before < len(keys) // 10
    assert client.dbsize() == 1


@pytest.mark.real_time("cpu")
def test_the_error_of_a_deferred_command_ends_the_script_in_its_place(cluster):
    client, (near, far) = cluster.client(), (cluster.keys_on(shard, 1)[0] for shard in range(2))
    client.set(far, "text")
    for rest in ("redis.call('INCR', KEYS[1])", "while true do end"):
        with pytest.raises(redis.ResponseError, match="WRONGTYPE.*user_script:2"):
            client.eval(f"redis.call('INCR', KEYS[1])\nredis.call('LPUSH', KEYS[2], 1)\n{rest}", 2, near, far)
    assert client.get(near) == "2"


def test_a_hash_whose_fields_have_all_expired_is_absent_on_another_shard(make_cluster):
    cluster = make_cluster(shards=2, proxies=1, enable_debug_command="yes")
    client, (near, far) = cluster.client(), (cluster.keys_on(shard, 1)[0] for shard in range(2))
    client.execute_command("DEBUG SET-ACTIVE-EXPIRE 0")
    client.hset(far, "field", 1)
    client.execute_command("HPEXPIRE", far, 1, "FIELDS", 1, "field")
    await_event("the field has expired", lambda: not client.eval("return redis.call('HLEN', KEYS[2])", 2, near, far))
    assert client.eval("return {redis.call('EXISTS', KEYS[2]), redis.call('DEL', KEYS[2])}", 2, near, far) == [0, 0]


def test_a_known_script_is_loaded_without_the_shards_until_it_is_flushed(cluster):
    (wire,), (other,) = connect(cluster, 1)
    sha = call(wire, "SCRIPT", "LOAD", "return 1")
    with stopped(cluster, "worker", 0):
        assert call(wire, "SCRIPT", "LOAD", "return 1") == sha
    call(other, "SCRIPT", "FLUSH")
    assert call(wire, "SCRIPT", "LOAD", "return 1") == sha
    assert call(other, "EVALSHA", sha, "0") == 1
    pipeline(wire, ("SCRIPT", "FLUSH"), ("SCRIPT", "LOAD", "return 1"), ("EVALSHA", sha, "0"))
    assert [wire.read() for _ in range(3)][1:] == [sha, 1]
    for _ in range(2):
        assert "Error compiling" in str(call(wire, "SCRIPT", "LOAD", "return return"))


@pytest.mark.real_time("network")
@pytest.mark.parametrize("cause", ["a deferred command fails", "a key is undeclared"])
def test_a_script_is_retried_after_its_connection_was_reset(cluster, cause):
    (wire, same_proxy), _ = connect(cluster, 2)
    near, far = (cluster.keys_on(shard, 1)[0] for shard in range(2))
    call(wire, "SET", far, "text")
    with stopped(cluster, "worker", 0):
        wire.send("EVAL", "redis.call('INCR', KEYS[1]) redis.pcall('LPUSH', KEYS[2] or ARGV[1], 1)",
                  "2" if cause == "a deferred command fails" else "1", near, far)
        await_event("the proxy has sent the script", lambda: b"cmd=eval" in call(same_proxy, "CLIENT", "LIST"))
        wire.sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        wire.close()
        call(same_proxy, "PING")  # the proxy sees the reset, and keeps the client until its commands have run
    await_event("the script has run", lambda: call(same_proxy, "GET", near) == b"1")
    await_event("the proxy has closed the connection", lambda: b"cmd=eval" not in call(same_proxy, "CLIENT", "LIST"))
