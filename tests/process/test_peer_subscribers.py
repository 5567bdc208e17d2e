"""Outside cluster mode, PUBSUB and the reply of PUBLISH cover the subscribers of all connected nodes."""
import re

import pytest
import redis

import harness
from harness import await_event


def subscribe(node, *words):
    s = node.connect()
    s.sendall(harness.resp(*words) + harness.resp("PING", "subscribed"))
    harness.receive(s, lambda data: data.endswith(b"subscribed\r\n"))
    return s


def view(node):
    call = node.redis.execute_command
    return {"numsub": call("PUBSUB NUMSUB", "news", "only:2", "nobody"), "numpat": call("PUBSUB NUMPAT"),
            "channels": sorted(call("PUBSUB CHANNELS")), "matching": call("PUBSUB CHANNELS", "only*"),
            "shardnumsub": call("PUBSUB", "SHARDNUMSUB", "room"), "shardchannels": call("PUBSUB", "SHARDCHANNELS"),
            "publish": call("PUBLISH", "news", "m"), "spublish": call("SPUBLISH", "room", "m")}


def await_count(nodes, channel, count):
    for node in nodes:
        await_event(f"node {node.node_id} counts {count}", lambda: node.redis.pubsub_numsub(channel)[0][1] == count)


@pytest.mark.parametrize("writers", ["any", "primary"])
def test_replies_are_those_of_one_server(make_mesh, make_cluster, writers):
    mesh, single = make_mesh([1, 2, 3], writers=writers), make_cluster()
    single.redis = single.client()
    sockets = []
    for node in mesh:
        for words in (("SUBSCRIBE", "news", f"only:{node.node_id}"), ("SSUBSCRIBE", "room"),
                      ("PSUBSCRIBE", "n*", f"ne?{'*' * node.node_id}", f"x{node.node_id}*")):
            sockets.append([subscribe(target, *words) for target in (node, single)])
    for leaving, receivers in (sockets[:0], 9), (sockets[:4], 5), (sockets[4:], 0):
        for s in sum(leaving, []):
            s.close()
        await_event("the single server has noticed", lambda: view(single)["publish"] == receivers)
        for node in mesh:
            await_event(f"node {node.node_id} agrees", lambda: {**view(node), "matching": 0} == {**view(single), "matching": 0})
            assert sorted(view(node)["matching"]) == sorted(view(single)["matching"])


def test_counts_follow_restarts_and_links(make_mesh):
    a, b = mesh = make_mesh([2, 3], relayed=True)
    names = [f"user:{i}" for i in range(20000)]
    with subscribe(b, "SUBSCRIBE", "news", *names):
        for node, role, shards in (b, "worker", 3), (a, "worker", 2), (a, "gossip", 1), (b, "gossip", 1):
            for index in range(shards):
                node.ctl("restart", role, *([str(index)] if role == "worker" else []))
            await_event("all channels are known", lambda: len(a.redis.pubsub_channels()) == len(names) + 1, every=0.05)
        mesh.partition([a], [b])
        await_event("none is left", lambda: a.redis.pubsub_channels() == [], every=0.05)
        mesh.heal()
        await_count([a], "news", 1)
        b.kill("proxy", 0)
        await_event("none is left", lambda: a.redis.pubsub_channels() == [], every=0.05)


def test_too_many_channels_are_reported(make_mesh):
    a, b = make_mesh([1, 1], node_memory="128mb")
    names = [f"{i}:{'n' * 4000}" for i in range(1500)]
    with subscribe(b, "SUBSCRIBE", *names):
        await_event("it warns", lambda: "too many channels" in b.log(), every=0.05)
        assert len(a.redis.pubsub_channels()) < len(names)
        for node in a, b:
            node.redis.config_set("node-memory", "1gb")
        b.ctl(*re.search(r"raise node-memory, and run bulkheadctl (.*)", b.log())[1].split())
        await_event("all are counted", lambda: len(a.redis.pubsub_channels()) == len(names), every=0.2)
    await_event("none is left", lambda: a.redis.pubsub_channels() == [], every=0.05)
    with subscribe(b, "SUBSCRIBE", "news"):
        await_count([a], "news", 1)


def test_cluster_clients_add_up_the_nodes_themselves(make_mesh):
    a, b = make_mesh([1, 1], cluster_enabled="yes", writers="any")
    with subscribe(a, "SUBSCRIBE", "news") as here, subscribe(b, "SUBSCRIBE", "news"):
        assert b.redis.publish("news", "arrived") == 1
        harness.receive(here, lambda data: b"arrived" in data)
        assert a.redis.pubsub_numsub("news")[0][1] == 1


def test_a_message_that_cannot_reach_the_peers_is_refused(make_mesh):
    a, b = make_mesh([1, 1], writers="any", peer_backlog_size="1mb")
    sockets = [subscribe(node, "SUBSCRIBE", "news") for node in (a, b)]
    await_count([a], "news", 2)
    with pytest.raises(redis.ResponseError, match="too long to reach the other nodes"):
        a.redis.publish("news", "x" * 600_000)
    assert a.redis.publish("news", "short") == 2
    for s in sockets:
        assert b"xx" not in harness.receive(s, lambda data: data.endswith(b"short\r\n"))


def test_a_transaction_loses_no_message_silently(make_mesh):
    a, b = make_mesh([1, 1], writers="any", peer_backlog_size="1mb")
    there = subscribe(b, "SUBSCRIBE", "news")
    await_count([a], "news", 1)
    transaction = a.redis.pipeline()
    for letter in "xyz":
        transaction.publish("news", letter * 200_000)
    replies = transaction.publish("news", "end").execute(raise_on_error=False)
    assert replies[:2] + replies[3:] == [1, 1, 1] and "too long to reach the other nodes" in str(replies[2])
    received = harness.receive(there, lambda data: data.endswith(b"end\r\n"))
    assert [received.count(letter) for letter in (b"x", b"y", b"z")] == [200_000, 200_000, 0]
