"""A member reshards in every mode. Its peers see a restart of gossip."""
import concurrent.futures
import contextlib
import signal
import threading
import time

import pytest
import redis

import harness
from cluster import await_equal
from harness import await_event
from modes import await_settled
from resharding import begin_and_stop, note_count, outcome, reshard
from support.blocking import await_blocked
from support.wires import wire

MODES = {"eventual": {}, "causal": {"consistency": "causal"}, "primary": {"writers": "primary"}}
KEYS = [f"n{i}" for i in range(8)]


def accepts(node, key):
    with contextlib.suppress(redis.RedisError):
        return node.client().incrby(key, 0) is not None
    return False


@contextlib.contextmanager
def counting(keys_by_node):
    """Increments each node's keys on one connection; any error fails the test. Yields {node: rounds so far}."""
    is_over, rounds = threading.Event(), dict.fromkeys(keys_by_node, 0)

    def count(node):
        client = node.client()
        while not is_over.wait(0.005):
            pipe = client.pipeline(transaction=False)
            for key in keys_by_node[node]:
                pipe.incr(key)
            pipe.execute()
            rounds[node] += 1

    with concurrent.futures.ThreadPoolExecutor() as pool:
        counters = [pool.submit(count, node) for node in rounds]
        try:
            yield rounds
        finally:
            is_over.set()
        for counter in counters:
            counter.result()


def await_online(mesh):
    for node in mesh:
        await_event("all peers are online", lambda n=node: all(peer["state"] == "online" for peer in n.cluster_status()["peers"]))


def reshard_under_load(mesh, mode, steps):
    """`steps` yields (node, count), given the nodes that take writes."""
    writers = await_event("a node takes writes", lambda: [node for node in mesh if accepts(node, KEYS[0])])
    assert len(writers) == (len(mesh) if mode in ("eventual", "causal") else 1)
    writers[0].redis.sadd("set", *range(600))
    writers[0].redis.rpush("list", *range(300))
    waiter = wire(writers[0])
    waiter.send("BLPOP", "jobs", 0)
    await_blocked(wire(writers[0]), 1)
    with counting(dict.fromkeys(writers, KEYS)) as rounds:
        for node, count in steps(writers):
            reshard(node, count)
            await_online(mesh)
    client = writers[0].redis
    assert client.rpush("jobs", "job") and waiter.read() == [b"jobs", b"job"]
    assert client.srem("set", *range(1, 600)) == 599 and client.lpop("list") == "0"
    assert client.wait(len(mesh) - 1, 50000) == len(mesh) - 1
    await_event("no increment is lost or doubled", lambda: client.mget(KEYS) == [str(sum(rounds.values()))] * len(KEYS))
    return await_equal(mesh)


@pytest.mark.parametrize("mode", MODES)
def test_members_reshard_under_load(make_mesh, mode):
    mesh = make_mesh((2, 2), **MODES[mode])
    before = reshard_under_load(mesh, mode, lambda writers: [(writers[0], 3), (mesh[mesh.index(writers[0]) - 1], 1), (writers[0], 2)])
    assert mesh[0].stop() == 0
    mesh[0].start()
    assert await_equal(mesh) == before


@pytest.mark.real_time("ptrace")
@pytest.mark.parametrize("mode", MODES)
def test_the_pause_lasts_until_the_peers_are_back(make_mesh, mode):
    mesh = make_mesh((2, 2), min_replicas_to_write=1, **MODES[mode])
    node = await_event("a node takes writes", lambda: next((node for node in mesh if accepts(node, "n")), None))
    await_online(mesh)
    client, subscriber = wire(node), wire(mesh[mesh.index(node) - 1])
    subscriber("SUBSCRIBE", "news")
    command = begin_and_stop(node, 3, "begin_start")
    client.send("PUBLISH", "news", "first")
    client.send("INCR", "n")
    node.process.send_signal(signal.SIGCONT)
    assert outcome(command)[0] == 0 and note_count(node) == 3
    assert client.read() in (0, 1) and client.read() == 1
    client("PUBLISH", "news", "second")
    assert subscriber.read()[2] == b"first"


@pytest.mark.real_time("ptrace")
@pytest.mark.parametrize("mode", harness.long_or_short([*MODES, "strong"], ["eventual", "causal", "strong"]))
def test_every_subscriber_gets_every_message_once(make_mesh, mode):
    """One node publishes before, in and after the pause of another, and then through its own."""
    def publish():
        while not is_over.wait(0.002):
            assert isinstance(client("PUBLISH", "news", len(sent)), int)
            sent.append(b"%d" % len(sent))
        client("PUBLISH", "news", "end")

    def await_more():
        goal = len(sent) + 5
        await_event("more is published", lambda: len(sent) >= goal or publisher.done())

    mesh = make_mesh((1, 1, 1), **MODES.get(mode, {"consistency": mode}))
    source = await_event("a node takes writes", lambda: next((node for node in mesh if accepts(node, "n")), None))
    await_settled(mesh)
    await_online(mesh)
    other, client, subscribers = mesh[mesh.index(source) - 1], wire(source), [wire(node) for node in mesh]
    assert client("INCR", "n") == 1 and client("WAIT", 2, 50000) == 2
    for subscriber in subscribers:
        subscriber("SUBSCRIBE", "news")
    is_over, sent = threading.Event(), []
    with concurrent.futures.ThreadPoolExecutor() as pool:
        publisher = pool.submit(publish)
        try:
            command = begin_and_stop(other, 3, "begin_start")
            await_more()
            other.process.send_signal(signal.SIGCONT)
            assert outcome(command)[0] == 0 and note_count(other) == 3
            await_more()
            first = list(sent)
            assert [[subscriber.read()[2] for _ in first] for subscriber in subscribers] == [first] * 3
            reshard(source, 2)
            await_more()
        finally:
            is_over.set()
        publisher.result()
    for subscriber in subscribers:
        assert list(iter(lambda s=subscriber: s.read()[2], b"end")) == sent[len(first):]


@pytest.mark.real_time("ptrace")
def test_a_strong_primary_keeps_its_clients_through_a_slow_switch(make_mesh):
    mesh = make_mesh((1, 1, 1), consistency="strong")
    node = await_event("a node takes writes", lambda: next((node for node in mesh if accepts(node, "n")), None))
    await_online(mesh)
    client, subscriber, waiter = wire(node), wire(node), wire(node)
    subscriber("SUBSCRIBE", "news")
    waiter.send("BLPOP", "jobs", 0)
    await_blocked(client, 1)
    command = begin_and_stop(node, 2, "begin_attach")
    client.send("RPUSH", "jobs", "job")
    time.sleep(2.7)  # longer than a lease, and than a command waits for a primary
    node.process.send_signal(signal.SIGCONT)
    assert outcome(command)[0] == 0 and note_count(node) == 2
    assert client.read() == 1 and waiter.read() == [b"jobs", b"job"]
    assert client("PUBLISH", "news", "m") == 1 and subscriber.read()[2] == b"m"


@pytest.mark.real_time("ptrace")
@pytest.mark.parametrize("mode", ["primary", "strong"])
def test_peers_stop_waiting_for_a_primary_that_is_killed_in_the_switch(make_mesh, mode):
    mesh = make_mesh((1, 1, 1), **MODES.get(mode, {"consistency": mode}))
    node = await_event("a node takes writes", lambda: next((node for node in mesh if accepts(node, "n")), None))
    await_settled(mesh)
    peers, command = [peer for peer in mesh if peer is not node], begin_and_stop(node, 2, "begin_attach")
    node.crash()
    outcome(command)
    await_event("they give up", lambda: all("unreachable during its reshard" in peer.log() for peer in peers))
    await_event("one takes writes", lambda: any(accepts(peer, "n") for peer in peers))


def test_the_peer_key_is_derived_before_the_pause(make_mesh):
    node, _ = mesh = make_mesh((1, 1), loglevel="debug")
    reshard(node, 2)
    await_online(mesh)
    before, after = node.log().split("reshard: cut after")
    assert "loaded the peer credentials" in before and "loaded the peer credentials" not in after


def test_the_digest_covers_keys_that_another_node_writes(make_mesh):
    mesh = make_mesh((2, 1), writers="primary", enable_debug_command="yes")
    await_event("a node takes writes", lambda: any(accepts(node, "n") for node in mesh))
    await_equal(mesh)
    assert wire(mesh[0])("DEBUG", "DIGEST") == wire(mesh[1])("DEBUG", "DIGEST")


def test_members_that_hold_a_part_of_the_keys(make_mesh):
    mesh = make_mesh((2, 1), replication_factor=1)

    def placement():
        if any(node.cluster_status()["incoming_partitions"] for node in mesh):
            return None
        keys = {node: [key for key in KEYS if accepts(node, key)] for node in mesh}
        return all(keys.values()) and sorted(sum(keys.values(), [])) == KEYS and keys

    keys = await_event("each key has one node", placement)
    with counting(keys) as rounds:
        for node in mesh:
            reshard(node, 3)
            await_online(mesh)
    assert all(node.redis.get(key) == str(rounds[node]) for node in mesh for key in keys[node])


@pytest.mark.parametrize("mode", harness.long_or_short(list(MODES), ["primary"]))
def test_beside_members_of_an_older_release(make_mesh, released, mode):
    mesh = make_mesh((2, 1), start=False, programs=released, **MODES[mode])
    mesh[0].programs = harness.BIN
    mesh[0].settings["colocate"] = "default"
    mesh.start()
    reshard_under_load(mesh, mode, lambda _: [(mesh[0], 3), (mesh[0], 1)])


def test_a_strong_member_beside_an_older_release(make_mesh, released):
    mesh = make_mesh((2, 1, 1), start=False, programs=released, consistency="strong")
    mesh[0].programs = harness.BIN
    mesh[0].settings["colocate"] = "default"
    mesh.start()
    for number, key in enumerate(KEYS):
        if number in (3, 6):
            reshard(mesh[0], 3 if number == 3 else 1)
        await_event("a node takes the write", lambda k=key: any(accepts(node, k) for node in mesh))
    assert len(await_equal(mesh, is_stale=True)) == len(KEYS)
