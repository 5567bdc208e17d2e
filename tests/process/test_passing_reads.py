"""A direct read passes the unfinished batches of its proxy only if they cannot change its key (PROTOCOLS 3, "Direct reads")."""
import select

import pytest

from harness import await_event
from support.processes import stopped
from support.wires import allow_early_reply, call, connect, pipeline
from wire import Connection

KEY, OTHER, FLAG = "b", "f", "a"  # in two partitions of shard 0; on shard 1


def send_batch(writer, reader, *commands):
    """Shard 1 runs its part, while shard 0 stands still."""
    pipeline(writer, *commands, ("SET", FLAG, 1))
    await_event("the flag is set", lambda: call(reader, "GET", FLAG) == b"1")


@pytest.fixture
def node(make_cluster):
    return make_cluster(shards=2, proxies=2)


@pytest.mark.parametrize("commands", [[("SET", KEY, 1)], [("GET", KEY), ("EXPIRE", KEY, 9)],
                                      [("MULTI",), ("INCR", KEY), ("EXPIRE", KEY, 9), ("EXEC",)]], ids=lambda commands: commands[0][0])
def test_other_keys_are_read_while_a_batch_is_unfinished(node, commands):
    (writer, reader), (foreign, _) = connect(node, 2)
    call(foreign, "PING")  # the other proxy declares itself idle only after it has sent its last reply
    call(reader, "SET", OTHER, "old")
    with stopped(node, "worker", 0):
        send_batch(writer, reader, *commands)
        assert call(reader, "MGET", OTHER, FLAG) == [b"old", b"1"]


@pytest.mark.parametrize("commands", [
    [("SET", OTHER, 1)],
    [("MULTI",), ("SET", KEY, 1), ("SET", OTHER, 1), ("EXEC",)],
    [("RPUSH", KEY, "job")],
    [("MULTI",), ("RPUSH", KEY, "job"), ("EXEC",)],
    [("RENAME", "{b}new", KEY)],
    [("COPY", "{b}new", KEY)],
    [("LMOVE", "{b}new", KEY, "LEFT", "LEFT")],
    [("SORT", "{b}new", "ALPHA", "STORE", KEY)],
    [("EVAL", "return redis.call('RPUSH', KEYS[1], 'job')", 1, KEY)],
], ids=lambda commands: "-".join(command[0] for command in commands))
def test_a_read_waits_for_a_batch_that_changes_its_key(node, commands):
    """A push changes the destination of a blocked move."""
    (writer, reader, mover), _ = connect(node, 3)
    call(writer, "RPUSH", "{b}new", "job")
    for _ in range(2):  # a known script is sent ahead
        call(writer, "EVAL", "return redis.call('RPUSH', KEYS[1], 'job')", 1, "{b}spare")
    mover.send("BLMOVE", KEY, OTHER, "LEFT", "LEFT", 0)
    await_event("it is blocked", lambda: b"blocked_clients:1" in call(reader, "INFO", "clients"))
    call(writer, "KEYS", "")
    with stopped(node, "worker", 0):
        send_batch(writer, reader, *commands)
        reader.send("EXISTS", OTHER)
        allow_early_reply(reader)
    assert reader.read() == 1


def test_a_read_waits_for_a_batch_that_may_follow_a_write_of_another_proxy(node):
    """If the batch sees that write, so must a client that has seen the batch's end."""
    (writer, reader), (foreign, probe) = connect(node, 2)
    with stopped(node, "worker", 0):
        pipeline(foreign, ("MSET", KEY, 1, OTHER, 1))
        await_event("it is queued", lambda: b"cmd=mset" in call(probe, "CLIENT", "LIST"))
        send_batch(writer, reader, ("INCR", KEY))
        reader.send("GET", OTHER)
        assert not select.select([reader.sock], [], [], 0.1)[0]
    assert (writer.read(), reader.read()) in [(2, b"1"), (1, b"1"), (1, None)]  # proxies have no order among them


UNDECLARED = "return redis.call('SET', ARGV[1], 'new')"


def introduce_script(wire, key):
    """All shards are told of a script at its first call, and no read passes that request."""
    sha = call(wire, "SCRIPT", "LOAD", UNDECLARED)
    call(wire, "EVALSHA", sha, 1, key, key)
    call(wire, "KEYS", "")
    return sha


def is_read_held(writer, reader, key, flag):
    """Sends a batch that reads the key after the queued requests, and reads the key once the batch's end is seen."""
    pipeline(writer, ("GET", key), ("SET", flag, 1))
    await_event("the flag is set", lambda: call(reader, "GET", flag) == b"1")
    reader.send("GET", key)
    return not select.select([reader.sock], [], [], 0.1)[0]


def test_a_read_waits_for_a_batch_that_follows_a_retry(make_cluster):
    """The script learns only by running that it needs the stopped shard."""
    node = make_cluster(shards=4, proxies=2)
    (key,), (flag,), (declared,) = (node.keys_on(shard, 1) for shard in range(3))
    (writer, reader, scripter), _ = connect(node, 3)
    sha = introduce_script(scripter, flag)
    with stopped(node, "worker", 0):
        scripter.send("EVALSHA", sha, 1, declared, key)
        for _ in range(2):  # these follow the first attempt in its ring
            call(writer, "SET", declared, 1)
        assert is_read_held(writer, reader, key, flag)
    assert scripter.read() == "OK"


def test_a_read_waits_for_a_batch_that_follows_a_group_with_a_script(make_cluster):
    """The script can write on any shard of its group."""
    node = make_cluster(shards=4, proxies=2)
    (key, source), (flag,), (first, target), (second, _) = (node.keys_on(shard, n) for shard, n in enumerate([2, 1, 2, 2]))
    (writer, reader), _ = connect(node, 2)
    sha = introduce_script(writer, flag)
    scripter = Connection(0, timeout=60, sock=node.connect_to_proxies(1)[0][0])  # a slow request would keep its next one out of a group
    with stopped(node, "worker", 0):
        pipeline(scripter, ("SUNIONSTORE", target, source), ("EVALSHA", sha, 2, first, second, key))
        call(writer, "PING")
        assert is_read_held(writer, reader, key, flag)
    assert [scripter.read(), scripter.read()] == [0, "OK"]
