"""With `appendfsync always`, nothing that a connection sends behind a write reaches others before that write is on disk.

The write goes to shard 0, whose syncs stall. What follows it goes to shard 1, whose disk works.
"""
import contextlib
import os
import select

import pytest

from harness import TOOLS, await_event, receive, resp

QUIET_S = 0.25  # many times what an early message takes
SCRIPT = "redis.call('PUBLISH', ARGV[1], 'news')"


def slow_disk(directory, state):
    state.write_bytes(b"g".ljust(16))
    return {"LD_PRELOAD": str(TOOLS / "stalled_disk.so"), "BULKHEAD_FAULTY_DIR": str(directory), "BULKHEAD_DISK_STATE": str(state)}


@contextlib.contextmanager
def stalled_shard(*nodes):
    with contextlib.ExitStack() as stack:
        for node in nodes:
            state = stack.enter_context(open(node.environment["BULKHEAD_DISK_STATE"], "r+b", buffering=0))
            os.pwrite(state.fileno(), b"p%d " % node.pid("worker", 0), 0)
            stack.callback(os.pwrite, state.fileno(), b"g", 0)
        yield


def cases(slow, fast):
    """By name: the listener's commands, the end of their replies, the writer's commands, and what the listener then gets."""
    write, publish = ["SET", slow, 1], ["PUBLISH", fast, "news"]
    subscribe = [["SUBSCRIBE", fast]], b":1\r\n"
    return {
        "PUBLISH": (*subscribe, [write, publish], b"news"),
        "SPUBLISH": ([["SSUBSCRIBE", fast]], b":1\r\n", [write, ["SPUBLISH", fast, "news"]], b"news"),
        "without replies": (*subscribe, [["CLIENT", "REPLY", "SKIP"], write, publish], b"news"),
        "in MULTI": (*subscribe, [["MULTI"], write, publish, ["EXEC"]], b"news"),
        "MULTI behind it": (*subscribe, [write, ["MULTI"], publish, ["EXEC"]], b"news"),
        "behind MULTI": (*subscribe, [["MULTI"], write, ["EXEC"], publish], b"news"),
        "in a script": (*subscribe, [["EVAL", f"redis.call('SET', KEYS[1], 1) {SCRIPT}", 1, slow, fast]], b"news"),
        "a script behind it": (*subscribe, [write, ["EVAL", SCRIPT, 1, fast, fast]], b"news"),
        "keyspace event": ([["SUBSCRIBE", f"__keyspace@0__:{fast}"]], b":1\r\n", [write, ["SADD", fast, 1]], b"sadd"),
        "invalidation": ([["HELLO", 3], ["CLIENT", "TRACKING", "ON"], ["GET", fast]], b"_\r\n", [write, ["SET", fast, 1]], b"invalidate"),
        "blocked client": ([["PING"], ["BLPOP", fast, 0]], b"PONG\r\n", [write, ["RPUSH", fast, "job"]], b"job"),
    }


def send(link, commands):
    link.sendall(b"".join(resp(*command) for command in commands))


def check(node, name, stalled, listening_node):
    """The case's writer is a client of `node`."""
    (slow,), (fast,) = (node.keys_on(shard, 1, name.replace(" ", "-")) for shard in (0, 1))
    listening, listens, writing, expected = cases(slow, fast)[name]
    node.client().config_set("notify-keyspace-events", "Ks" if name == "keyspace event" else "")
    with listening_node.connect() as listener, node.connect() as writer:
        send(listener, listening)
        assert receive(listener, lambda got: got.endswith(listens)).endswith(listens)
        if name == "blocked client":
            await_event("it blocks", lambda: listening_node.client().info("clients")["blocked_clients"] == 1)
        if listening_node is not node:
            def arrives():
                node.client().execute_command("SPUBLISH" if name == "SPUBLISH" else "PUBLISH", fast, "probe")
                return select.select([listener], [], [], 0.1)[0]
            await_event("the peer's subscription is known", arrives)
        with stalled_shard(*stalled):
            send(writer, writing)
            while select.select([listener], [], [], QUIET_S)[0]:
                early = listener.recv(4096)
                assert early and expected not in early, f"{name}: it arrived before the sync"
        assert expected in receive(listener, lambda got: expected in got)


@pytest.mark.parametrize("name", cases("", ""))
def test_nothing_overtakes_the_sync(make_cluster, tmp_path, name):
    node = make_cluster(shards=2, appendonly="yes", appendfsync="always", environment=slow_disk(tmp_path, tmp_path / "state"))
    check(node, name, [node], node)


def start_members(make_mesh, tmp_path, count, **settings):
    mesh = make_mesh([2] * count, start=False, **settings)
    for node in mesh:
        node.environment = slow_disk(tmp_path, tmp_path / f"state{node.node_id}")
    return mesh.start()


@pytest.mark.parametrize("name", ["PUBLISH", "in MULTI", "in a script"])
def test_no_message_to_a_peer_overtakes_the_sync(make_mesh, tmp_path, name):
    node, peer = start_members(make_mesh, tmp_path, 2, writers="any", appendfsync="always")
    check(node, name, [node], peer)


def test_nothing_overtakes_the_sync_of_the_majority(make_mesh, tmp_path):
    mesh = start_members(make_mesh, tmp_path, 3, consistency="strong", down_after_milliseconds=600000)
    primary = await_event("there is a primary", lambda: next((n for n in mesh if n.client().info("replication")["role"] == "master"), None))
    for name in "PUBLISH", "in MULTI", "blocked client":
        check(primary, name, [node for node in mesh if node is not primary], primary)
