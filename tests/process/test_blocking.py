"""Clients that wait for data (BLPOP and its kind) while workers and proxies are killed.

Producers bring numbered tokens to lists, sorted sets and streams of all shards; consumers wait for them, on one shard
or on several, with timeouts that keep running out, and others wait for nothing and hang up. Each token must come to
exactly one consumer, whatever died on the way: served, but not told; told, but not seen to be waiting; cancelled and
served at once. With a worker's death no client sees an error.
"""
import os
import random
import socket
import threading
import time

import harness
import plain_client
import pytest
import redis
from harness import await_event, long_or_short, seeded
from support.processes import stopped

SHARDS = 4
# In the life of one who waits: where the worker that has him may die.
POINTS = ["waiters.before_commit", "waiters.after_commit", "worker.after_commit", "worker.before_commit"]


class Market:
    """Producers, consumers and idlers, until they are told to stop."""

    def __init__(self, cluster, rng, producers=2, consumers=12, idlers=2, may_lose=False):
        self.cluster, self.may_lose = cluster, may_lose
        self.lists, self.moved, self.zsets, self.streams, self.idle = (
            [cluster.keys_on(shard, 1, kind)[0] for shard in range(SHARDS)] for kind in "lmzsi")
        self.lock = threading.Lock()
        self.next, self.sent, self.got = 0, [], []
        self.failures, self.timeouts, self.hangups = [], 0, 0
        self.is_closed = threading.Event()  # nothing more is brought
        self.is_over = threading.Event()    # nothing more is waited for
        boss = cluster.client()
        for key in self.streams:
            boss.xgroup_create(key, "g", "$", mkstream=True)
        roles = [(self.produce, producers), (self.consume, consumers), (self.idle_about, idlers)]
        self.threads = [threading.Thread(target=self._run, args=(role, random.Random(rng.random()), i))
                        for role, count in roles for i in range(count)]
        self.producers = self.threads[:producers]
        for thread in self.threads:
            thread.start()

    def _run(self, role, rng, index):
        client = self.cluster.client()
        end = self.is_closed if role == self.produce else self.is_over
        while not end.is_set() and not self.failures:
            try:
                role(client, rng, index)
            except redis.ConnectionError as e:
                if not self.may_lose:
                    self.failures.append(f"{role.__name__}: {e!r}")
            except Exception as e:  # pylint: disable=broad-except
                self.failures.append(f"{role.__name__}: {e!r}")

    # -- what they do --

    def produce(self, client, rng, _):
        with self.lock:
            token = f"t{self.next}"
            self.next += 1
        shard = rng.randrange(SHARDS)
        # Before it is known to have come: with a connection it may be lost, or not.
        self.sent.append(token)
        kind = rng.randrange(4)
        if kind == 0:
            client.rpush(self.lists[shard], token)
        elif kind == 1:
            client.zadd(self.zsets[shard], {token: rng.random()})
        elif kind == 2:
            client.xadd(self.streams[shard], {"f": token})
        else:
            with client.pipeline(transaction=True) as p:
                p.rpush(self.lists[shard], token + "a").lpush(self.lists[(shard + 1) % SHARDS], token + "b")
                self.sent += [token + "a", token + "b"]
                self.sent.remove(token)
                p.execute()
        if rng.random() < 0.3:
            time.sleep(rng.random() * 0.003)

    def some(self, keys, rng, index):
        """One key, or several: of the same consumer always as many."""
        return rng.sample(keys, (1, 1, 4)[index % 3])

    def consume(self, client, rng, index):
        timeout = rng.choice([0.01, 0.05, 0.2])
        kind = index % 4
        if kind == 0:
            answer = client.blpop(self.some(self.lists, rng, index // 4), timeout)
            found = answer and [answer[1]]
        elif kind == 1:
            answer = client.bzpopmin(self.some(self.zsets, rng, index // 4), timeout)
            found = answer and [answer[1]]
        elif kind == 2:
            keys = self.some(self.streams, rng, index // 4)
            answer = client.xreadgroup("g", f"c{index}", {key: ">" for key in keys}, count=2,
                                       block=int(timeout * 1000))
            found = [fields["f"] for _, entries in answer for _, fields in entries]
        else:
            source, target = rng.choice(self.lists), rng.choice(self.moved)
            answer = client.execute_command("BLMOVE", source, target, "LEFT", "RIGHT", timeout)
            found = answer and [answer]  # it is counted as consumed; `moved` must agree at the end
        if found:
            with self.lock:
                self.got += found
        else:
            self.timeouts += 1

    def idle_about(self, client, rng, index):
        s = self.cluster.connect()
        keys = self.idle[:1 + 3 * (index % 2)]
        s.sendall(harness.resp("BLPOP", *keys, "0" if rng.random() < 0.5 else "0.02"))
        time.sleep(rng.random() * 0.05)
        s.close()
        self.hangups += 1
        client.exists(*self.idle)  # waits for all shards, so that a slow machine builds up no backlog

    # -- the end --

    def await_progress(self, more=100, seconds=60.0):
        begin = len(self.got)
        await_event("tokens come", lambda: self.failures or len(self.got) >= begin + more, seconds)
        assert not self.failures, self.failures

    def stop(self):
        self.is_closed.set()
        for thread in self.producers:  # one may be about to send a last token
            thread.join(60)
        if not self.may_lose:
            await_event("all tokens have come", lambda: self.failures or len(self.got) >= len(self.sent))
        self.is_over.set()
        for thread in self.threads:
            thread.join(60)
            assert not thread.is_alive(), "a client hangs"
        assert not self.failures, self.failures
        print(f"  {len(self.got)} tokens, {self.timeouts} timeouts, {self.hangups} hang-ups")
        boss = self.cluster.client()
        await_event("nobody waits", lambda: int(boss.info("clients")["blocked_clients"]) == 0
                    and int(boss.info("clients")["total_waiters"]) == 0)
        assert len(set(self.got)) == len(self.got), "a token came twice"
        moved = [t for key in self.moved for t in boss.lrange(key, 0, -1)]
        assert len(set(moved)) == len(moved)
        if not self.may_lose:
            assert sorted(self.got) == sorted(self.sent)
            assert set(moved) <= set(self.got)
            assert boss.exists(*self.lists, *self.zsets) == 0
        for key in self.idle:  # those who hung up take nothing
            boss.rpush(key, "left")
            assert boss.lrange(key, 0, -1) == ["left"]


@pytest.mark.real_time("races")
def test_kill_9_of_workers(make_cluster):
    rng = seeded()
    cluster = make_cluster(shards=SHARDS, proxies=2)
    market = Market(cluster, rng)
    for i in range(long_or_short(300, 24)):
        market.await_progress(60)
        time.sleep(rng.random() * 0.05)  # the moment is what is random here
        slot, _ = cluster.kill("worker", i % SHARDS)
        cluster.await_successor(slot)
    market.await_progress()
    market.stop()
    assert all(cluster.shard_info(s)["starts_cold"] == 0 for s in range(SHARDS))


def test_restarts_of_workers(make_cluster):
    rng = seeded()
    cluster = make_cluster(shards=SHARDS, proxies=2)
    market = Market(cluster, rng)
    for i in range(long_or_short(100, 8)):
        market.await_progress(60)
        cluster.ctl("restart", "worker", str(i % SHARDS))
    market.await_progress()
    market.stop()


@pytest.mark.real_time("races")
def test_kill_9_of_proxies(make_cluster):
    """Who waits at a proxy that dies takes nothing afterwards, and nothing comes twice."""
    rng = seeded()
    cluster = make_cluster(shards=SHARDS, proxies=2)
    market = Market(cluster, rng, may_lose=True)
    for i in range(long_or_short(40, 6)):
        market.await_progress(60)
        slot, _ = cluster.kill("proxy", i % 2)
        cluster.await_successor(slot)
    market.await_progress()
    market.stop()


def test_the_order_survives_the_worker(make_cluster):
    """Those who wait at one proxy are served in the order in which they came, by the next worker too."""
    cluster = make_cluster(shards=SHARDS, proxies=1)
    key, other = cluster.keys_on(1, 1)[0], cluster.keys_on(2, 1)[0]
    boss = cluster.client()
    waiting = []
    for i in range(20):
        s = cluster.connect()
        s.sendall(harness.resp("BLPOP", key, "0") if i % 2 else harness.resp("BLPOP", key, other, "0"))
        waiting.append(s)
        await_event("it waits", lambda n=i + 1: boss.info("clients")["blocked_clients"] == n)
    alone = [s for i, s in enumerate(waiting) if i % 2]
    for _ in range(3):
        slot, _ = cluster.kill("worker", 1)
        cluster.await_successor(slot)
    await_event("all wait again", lambda: boss.info("clients")["total_waiters"] == 10 + 2 * 10)
    boss.rpush(key, *range(20))
    answers = {s: harness.receive(s, lambda b: b.count(b"\r\n") >= 5) for s in waiting}
    numbers = {s: int(a.split(b"\r\n")[4]) for s, a in answers.items()}
    assert sorted(numbers.values()) == list(range(20))
    assert [numbers[s] for s in alone] == sorted(numbers[s] for s in alone)


@pytest.mark.parametrize("is_pushed", [True, False])
def test_a_closing_client_gets_the_element_that_was_popped_for_it(make_cluster, is_pushed):
    """primary-port ends its connections with a half-close. Here that overtakes the shard's reply."""
    cluster = make_cluster(shards=1, proxies=2)
    client, sockets = cluster.client(), cluster.connect_to_proxies(1)
    popper, pusher = sockets[0][0], sockets[1][0]
    popper.sendall(harness.resp("BRPOP", "jobs", 0))
    await_event("it waits", lambda: client.info("clients")["blocked_clients"] == 1)
    with stopped(cluster, "proxy", 0):
        for key in "jobs" if is_pushed else "other", "later":  # the second reply follows the pop
            pusher.sendall(harness.resp("LPUSH", key, "job"))
            assert harness.receive_line(pusher) == b":1\r\n"
        popper.shutdown(socket.SHUT_WR)
    assert harness.receive(popper, lambda data: False) == (harness.resp("jobs", "job") if is_pushed else b"")
    assert client.lpush("jobs", "next") == 1 and client.lrange("jobs", 0, -1) == ["next"]


@pytest.mark.parametrize("command, group_keys", [("BLPOP jobs 0", 0), ("XREADGROUP GROUP g c BLOCK 0 STREAMS s >", 1)])
def test_no_key_is_blocking_after_the_last_client_has_left(make_cluster, command, group_keys):
    """The worker is stopped, so it has not seen the cancellation."""
    cluster = make_cluster(shards=1)
    client, waiter = cluster.client(), cluster.connect()

    def counts():
        info = client.info("clients")
        return info["blocked_clients"], info["total_blocking_keys"], info["total_blocking_keys_on_nokey"]

    client.xgroup_create("s", "g", "$", mkstream=True)
    waiter.sendall(harness.resp(*command.split()))
    await_event("it waits", lambda: counts() == (1, 1, group_keys))
    worker = cluster.pid("worker")
    os.kill(worker, harness.signal.SIGSTOP)
    await_event("the worker is stopped", lambda: harness.process_state(worker) == "T")
    waiter.close()
    await_event("it has left", lambda: counts()[0] == 0)
    seen = counts()
    os.kill(worker, harness.signal.SIGCONT)
    assert seen == (0, 0, 0)


def test_a_stopped_proxy_does_not_keep_elements(make_cluster):
    """It is told of an element, and does not come for it: another one gets it."""
    cluster = make_cluster(shards=SHARDS, proxies=2)
    a, b = cluster.keys_on(0, 1)[0], cluster.keys_on(1, 1)[0]
    socks = cluster.connect_to_proxies(2)
    first, boss = socks[0][0], socks[1][0]
    first.sendall(harness.resp("BLPOP", a, b, "0"))
    client = plain_client.Redis(host="127.0.0.1", port=cluster.port, decode_responses=True)
    await_event("it waits", lambda: client.info("clients")["total_waiters"] == 2)
    pid = cluster.pid("proxy", 0)
    socks[1][1].sendall(harness.resp("BLPOP", a, "0"))
    await_event("both wait", lambda: client.info("clients")["total_waiters"] == 3)
    client.close()
    os.kill(pid, harness.signal.SIGSTOP)
    try:
        boss.sendall(harness.resp("RPUSH", a, "v"))
        assert b"v" in harness.receive(socks[1][1], lambda data: data.count(b"\r\n") >= 5)
    finally:
        os.kill(pid, harness.signal.SIGCONT)
    boss.sendall(harness.resp("RPUSH", b, "w"))
    assert b"w" in harness.receive(first, lambda data: data.count(b"\r\n") >= 5)


@pytest.mark.parametrize("point", POINTS)
def test_death_at_every_step(make_cluster, fault_programs, point):
    """Each worker that comes through the point for the 40th time dies there, and so do its successors."""
    rng = seeded()
    cluster = make_cluster(shards=SHARDS, proxies=2, programs=fault_programs,
                           environment={"BULKHEAD_FAULT": f"{point}:40:kill"})
    cluster.expect_errors("killed by SIGKILL")
    market = Market(cluster, rng)

    def deaths():
        return sum(r["deaths"] for r in cluster.status()["roles"])
    for count in range(1, long_or_short(20, 4) + 1):
        await_event(f"{count} workers die of it", lambda: market.failures or deaths() >= count, 120, every=0.05)
    market.stop()
    assert all(cluster.shard_info(s)["starts_cold"] == 0 for s in range(SHARDS))
