"""Publish and subscribe while processes die, or stop for a while.

Numbered messages go through channels of all shards to subscribers at all proxies. Each subscriber must see each
number once, and in order for each channel; each PUBLISH must count all of them. With a worker's kill -9 nothing of
that changes.
"""
import os
import random
import signal
import threading
import time

import pytest

from harness import await_event, environment_seed, long_or_short
from wire import Closed, Connection, ReplyError

SHARDS = 4
NO_LIMIT = "normal 0 0 0 replica 0 0 0 pubsub 0 0 0"


def channels_of(cluster):
    return [cluster.keys_on(shard, 1, "channel")[0] for shard in range(SHARDS)]


class Subscriber(threading.Thread):
    """Reads until it has been told that all is over, and keeps what it has seen."""

    def __init__(self, sock, channels, pattern=None):
        super().__init__()
        self.wire = Connection(0, timeout=60, sock=sock)
        if pattern:
            self.wire.send("PSUBSCRIBE", pattern)
            self.wire.read()
        else:
            self.wire.send("SUBSCRIBE", *channels)
            for _ in channels:
                self.wire.read()
        self.seen = {channel: [] for channel in channels}
        self.lost = None  # the error that ended it

    def run(self):
        ends = 0
        try:
            while ends < len(self.seen):
                *_, channel, message = self.wire.read()
                if message == b"end":
                    ends += 1
                else:
                    self.seen[channel.decode()].append(int(message.split(b" ", 1)[0]))
        except (Closed, OSError) as e:
            self.lost = e


class Publishers:
    """One thread for each channel, counting from 0."""

    def __init__(self, cluster, channels, receivers, text=""):
        self.cluster, self.receivers, self.text = cluster, receivers, text
        self.sent = {channel: 0 for channel in channels}
        self.failures = []
        self.is_over = threading.Event()
        self.threads = [threading.Thread(target=self._run, args=(channel,)) for channel in channels]
        for thread in self.threads:
            thread.start()

    def _run(self, channel):
        wire = Connection(0, timeout=60, sock=self.cluster.connect(60))
        while not self.is_over.is_set() and not self.failures:
            try:
                n = wire("PUBLISH", channel, f"{self.sent[channel]} {self.text}")
            except (ReplyError, Closed, OSError) as e:
                self.failures.append(f"{channel}: {e!r}")
                return
            if n != self.receivers:
                self.failures.append(f"{channel}: {n} receivers of {self.receivers}")
            self.sent[channel] += 1

    def await_progress(self, n=20):
        before = dict(self.sent)
        await_event("messages are published", lambda: self.failures or all(
            self.sent[c] >= before[c] + n for c in before))

    def stop(self):
        self.is_over.set()
        for thread in self.threads:
            thread.join(60)
        wire = Connection(0, timeout=60, sock=self.cluster.connect(60))
        for channel in self.sent:
            wire("PUBLISH", channel, "end")
        assert not self.failures, self.failures


def check(subscribers, sent):
    for s in subscribers:
        s.join()  # it may be gigabytes behind; a silent connection ends it
        assert s.lost is None, s.lost
        for channel, seen in s.seen.items():
            assert seen == list(range(sent[channel])), f"{channel}: {len(seen)} seen of {sent[channel]}"


def subscribe_everywhere(cluster, channels, per_proxy=3):
    """At each proxy: some with the channels, and one with a pattern."""
    made = []
    for socks in cluster.connect_to_proxies(per_proxy).values():
        made += [Subscriber(s, channels) for s in socks[1:]]
        made.append(Subscriber(socks[0], channels, "chan*"))
    for s in made:
        s.start()
    return made


@pytest.mark.real_time("races")
@pytest.mark.parametrize("size", long_or_short([0, 5000, 400_000], [0, 400_000]))
def test_kill_9_of_workers_while_publishing(make_cluster, size):
    seed = environment_seed()
    rng = random.Random(seed)
    cluster = make_cluster(shards=SHARDS, proxies=2, client_output_buffer_limit=NO_LIMIT)
    channels = channels_of(cluster)
    subscribers = subscribe_everywhere(cluster, channels)
    publishers = Publishers(cluster, channels, len(subscribers), "x" * size)
    progress = long_or_short(20, 20 if size < 100_000 else 3)
    publishers.await_progress(progress)
    for i in range(long_or_short(60, 8)):
        time.sleep(rng.random() * long_or_short(0.1, 0.02))  # the moment is what is random here
        slot, _ = cluster.kill("worker", i % SHARDS)
        cluster.await_successor(slot)
        publishers.await_progress(progress)
    publishers.stop()
    check(subscribers, publishers.sent)
    print(f"{sum(publishers.sent.values())} messages of {size} bytes to {len(subscribers)} subscribers")


@pytest.mark.real_time("races")
def test_kill_9_of_a_proxy(make_cluster):
    """Its subscribers are gone and not counted any more; the others miss nothing."""
    cluster = make_cluster(shards=SHARDS, proxies=2)
    channels = channels_of(cluster)
    found = cluster.connect_to_proxies(3)
    doomed = [Subscriber(s, channels) for s in found[0][:2]] + [Subscriber(found[0][2], channels, "ch*")]
    kept = [Subscriber(s, channels) for s in found[1][:2]] + [Subscriber(found[1][2], channels, "ch*")]
    for s in doomed + kept:
        s.start()
    slot, _ = cluster.kill("proxy", 0)
    cluster.await_successor(slot)
    wire = Connection(0, timeout=60, sock=cluster.connect(60))
    sent = dict.fromkeys(channels, 0)

    def counts():
        answers = []
        for channel in channels:
            answers.append(wire("PUBLISH", channel, sent[channel]))
            sent[channel] += 1
        return answers == [3] * SHARDS
    await_event("the dead are not counted", counts)
    await_event("nor are their names", lambda: wire("PUBSUB", "NUMPAT") == 1)
    for channel in channels:
        assert wire("PUBSUB", "NUMSUB", channel) == [channel.encode(), 2]
        wire("PUBLISH", channel, "end")
    check(kept, sent)
    for s in doomed:
        s.join(60)
        assert s.lost is not None
    await_event("no dead generation is left", lambda: all(
        r["request_segments"] == 1 for r in cluster.status()["roles"] if r["role"] == "proxy"))
    for s in kept:
        s.wire.close()
    await_event("all are gone", lambda: cluster.client().info("stats")["pubsub_channels"] == 0)


def test_many_subscriptions_of_a_dead_proxy_are_forgotten(make_cluster):
    cluster = make_cluster(shards=2, proxies=2)
    found = cluster.connect_to_proxies(1)
    wire = Connection(0, timeout=60, sock=found[0][0])
    names = [f"many:{i}" for i in range(50_000)]
    for at in range(0, len(names), 1000):
        wire.send("SUBSCRIBE", *names[at:at + 1000])
    for _ in names:
        wire.read()
    other = Connection(0, timeout=60, sock=found[1][0])

    def info():
        return other("INFO", "stats").decode()
    assert "pubsub_channels:50000\r\n" in info()
    cluster.kill("proxy", 0)
    await_event("they are forgotten", lambda: "pubsub_channels:0\r\n" in info())
    assert other("PUBSUB", "CHANNELS") == []


def test_cold_start(make_cluster):
    """The shard forgets who is subscribed, and is told again."""
    cluster = make_cluster(shards=SHARDS, proxies=2, core_dump="no")
    cluster.expect_errors(r"worker 1 .*killed by SIGSEGV", r"COLD START of shard 1", r"bulkhead-worker\[1\]")
    channels = channels_of(cluster)
    subscribers = subscribe_everywhere(cluster, channels)
    slot, _ = cluster.kill("worker", 1, signal.SIGSEGV)
    cluster.await_successor(slot)
    wire = Connection(0, timeout=60, sock=cluster.connect(60))
    await_event("the new worker knows", lambda: wire("PUBSUB", "NUMSUB", channels[1])[1] == 4)
    await_event("and of patterns", lambda: wire("PUBLISH", channels[1], 0) == 6)
    for s in subscribers:
        s.seen[channels[1]] = []
    publishers = Publishers(cluster, channels[2:], len(subscribers))
    publishers.await_progress()
    publishers.stop()
    for channel in channels[:2]:
        wire("PUBLISH", channel, "end")
    for s in subscribers:
        s.join(60)
        assert s.lost is None
        for channel in channels[2:]:
            assert s.seen[channel] == list(range(publishers.sent[channel]))


@pytest.mark.parametrize("subscribe, prefix, publish, message", [
    ("SUBSCRIBE", "", "PUBLISH", b"first"), ("PSUBSCRIBE", "*", "PUBLISH", b"first"), ("SSUBSCRIBE", "", "SPUBLISH", b"first"),
    ("SUBSCRIBE", "__keyspace@0__:", "SET", b"set")])
def test_a_message_that_waits_for_a_cold_start_is_delivered(make_cluster, subscribe, prefix, publish, message):
    cluster = make_cluster(shards=2, proxies=1, core_dump="no", notify_keyspace_events="KA")
    cluster.expect_errors(r"worker 1 .*killed by SIGSEGV", r"COLD START of shard 1", r"bulkhead-worker\[1\]")
    name = cluster.keys_on(1, 1, "channel")[0]
    subscriber, publisher = (Connection(0, timeout=60, sock=cluster.connect(60)) for _ in range(2))
    subscriber(subscribe, prefix + name)
    slot, _ = cluster.kill("worker", 1, signal.SIGSTOP)
    await_event("it has stopped", lambda: cluster.shard_info(1)["state"] == "frozen")
    for words in (["MULTI"], [publish, name, "first"], ["EXEC"]):  # the proxy would deliver a plain PUBLISH itself
        publisher.send(*words)
    await_event("the request is queued", lambda: int(cluster.shard_info(1)["in_flight"]) > 0)
    os.kill(slot["pid"], signal.SIGSEGV)
    os.kill(slot["pid"], signal.SIGCONT)
    assert subscriber.read()[-1] == message


def stop_proxy(cluster, slot):
    pid = cluster.pid("proxy", slot)
    os.kill(pid, signal.SIGSTOP)
    return pid


@pytest.mark.parametrize("size", [10, 5000, 300_000])
def test_a_proxy_that_stands_still_gets_all_of_it_later(make_cluster, size):
    """More than its rings hold waits in the arenas."""
    cluster = make_cluster(shards=2, proxies=2, worker_stall_ms=60000, client_output_buffer_limit=NO_LIMIT, ring_bytes=65536)
    channel = cluster.keys_on(0, 1)[0]
    found = cluster.connect_to_proxies(2)
    wires = {p: Connection(0, timeout=60, sock=found[p][0]) for p in found}
    subscribers = [Subscriber(found[p][1], [channel]) for p in found]
    for s in subscribers:
        s.start()
    pid = stop_proxy(cluster, 0)
    count = max(20, long_or_short(4_000_000, 1_000_000) // (size + 100))
    try:
        for i in range(count):
            wires[1].send("PUBLISH", channel, f"{i} " + "x" * size)
        for _ in range(count):
            assert wires[1].read() == 2
    finally:
        os.kill(pid, signal.SIGCONT)
    wires[0]("PUBLISH", channel, "end")
    check(subscribers, {channel: count})


def test_a_proxy_that_is_too_far_behind_disconnects_its_subscribers(make_cluster):
    cluster = make_cluster(shards=2, proxies=2, worker_stall_ms=60000, client_output_buffer_limit=NO_LIMIT, ring_bytes=65536)
    channel = cluster.keys_on(0, 1)[0]
    found = cluster.connect_to_proxies(2)
    wires = {p: Connection(0, timeout=60, sock=found[p][0]) for p in found}
    subscribers = [Subscriber(found[p][1], [channel]) for p in found]
    for s in subscribers:
        s.start()
    pid = stop_proxy(cluster, 0)
    count = 300
    try:
        for i in range(count):
            assert wires[1]("PUBLISH", channel, f"{i} " + "x" * 1_000_000) == 2
    finally:
        os.kill(pid, signal.SIGCONT)
    subscribers[0].join(60)
    assert isinstance(subscribers[0].lost, (Closed, OSError))
    seen = subscribers[0].seen[channel]
    assert seen == list(range(len(seen))) and len(seen) < count
    assert wires[0]("PING") == "PONG"
    wires[0]("PUBLISH", channel, "end")
    check(subscribers[1:], {channel: count})
    assert "could not keep up with the messages" in cluster.log()
