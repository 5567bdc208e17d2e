"""Client-side caches while processes die.

Clients at both proxies keep what they read and drop what they are told to, in every mode of CLIENT TRACKING. Writers
change the keys all the time. Whenever they pause, and what was due has come, no cache may hold anything but what the
server holds.
"""
import random
import select
import signal
import threading
import time

import pytest

from harness import await_event, environment_seed, long_or_short
from wire import Closed, Connection, Push

SHARDS = 4
MODES = {"read": [], "optin": ["OPTIN"], "bcast": ["BCAST", "PREFIX", "cached"], "noloop": ["NOLOOP"]}


class Cache:
    """A client that reads random keys and believes what it holds."""

    def __init__(self, cluster, sock, keys, mode, seed, receiver=None):
        self.cluster, self.keys, self.mode = cluster, keys, mode
        self.rng = random.Random(seed)
        self.held, self.is_resting, self.has_rested = {}, False, False
        self.failure, self.reads, self.told, self.lives = None, 0, 0, 0
        self._begin(sock, receiver)

    def _begin(self, sock, receiver=None):
        self.wire = Connection(0, 3, 60, sock=sock)
        self.wires = [self.wire]
        options = MODES[self.mode]
        if receiver:
            self.wires.append(Connection(0, 3, 60, sock=receiver))
            options = [*options, "REDIRECT", self.wires[1]("CLIENT", "ID")]
        assert self.wire("CLIENT", "TRACKING", "on", *options) == "OK"
        self.held.clear()
        self.lives += 1

    def _begin_anew(self):
        """The proxy may die again meanwhile."""
        for wire in self.wires:
            wire.close()
        while True:
            try:
                self._begin(self.cluster.connect(60))
                return
            except (Closed, OSError):
                pass

    def _take(self, push):
        if push[0] == b"tracking-redir-broken":
            raise Closed
        assert push[0] == b"invalidate", push
        self.told += 1
        if push[1] is None:
            self.held.clear()
        for key in push[1] or []:
            self.held.pop(key.decode(), None)

    def _ask(self, *words):
        self.wire.send(*words)
        while isinstance(got := self.wire.read(), Push):
            self._take(got)
        return got

    def _drain(self):
        for wire in self.wires:
            while wire.data or select.select([wire.sock], [], [], 0)[0]:
                self._take(wire.read())

    def _read(self):
        some = self.rng.sample(self.keys, 3)
        if self.mode == "optin":
            self._ask("CLIENT", "CACHING", "yes")
        how = self.rng.randrange(4)
        if how == 0:
            got = self._ask("MGET", *some)
        elif how == 1:
            for words in [["MULTI"], *[["GET", key] for key in some]]:
                self._ask(*words)
            got = self._ask("EXEC")
        else:
            some, got = some[:1], [self._ask("GET", some[0])]
        assert isinstance(got, list), got
        self.held.update(zip(some, got))
        self.reads += 1

    def step(self):
        is_resting = self.is_resting
        try:
            self._drain()
            if is_resting:
                self.has_rested = True
            else:
                self._read()
        except (Closed, OSError):
            self._begin_anew()

    def is_right(self, values):
        """Once it rests: does it hold nothing that is not so?"""
        assert self.failure is None, repr(self.failure)
        return self.has_rested and all(values[k] == v for k, v in list(self.held.items()))


class Readers(threading.Thread):
    """Some caches, one after the other: a thread for each would have Python change threads all the time."""

    def __init__(self, caches):
        super().__init__(daemon=True)
        self.caches, self.is_over = caches, False

    def run(self):
        while not self.is_over:
            for c in self.caches:
                try:
                    c.step()
                except Exception as e:  # pylint: disable=broad-except
                    c.failure = e
                    return


class Writer(threading.Thread):
    def __init__(self, cluster, keys, seed):
        super().__init__(daemon=True)
        self.wire, self.keys = Connection(0, timeout=60, sock=cluster.connect(60)), keys
        self.rng, self.lock, self.is_over = random.Random(seed), threading.Lock(), False
        self.writes, self.failure = 0, None

    def run(self):
        n = 0
        while not self.is_over:
            n += 1
            some = self.rng.sample(self.keys, 2)
            words = self.rng.choice([["SET", some[0], n], ["DEL", some[0]], ["MSET", some[0], n, some[1], n],
                                     ["SET", some[0], n, "PX", 20], ["APPEND", some[0], "x"], ["RENAME", *some],
                                     ["EVAL", "redis.call('set', KEYS[1], ARGV[1])", 1, some[0], n]])
            with self.lock:
                try:
                    reply = self.wire.any(*words)
                    assert words[0] == "RENAME" or not isinstance(reply, Exception), reply
                except Exception as e:  # pylint: disable=broad-except
                    self.failure = e
                    return
                self.writes += 1


class Scene:
    """Caches of each mode at both proxies, of which one has its messages sent to a connection of the other proxy."""

    def __init__(self, cluster):
        self.rng = random.Random(environment_seed())
        self.keys = [key for shard in range(SHARDS) for key in cluster.keys_on(shard, 10, "cached")]
        socks = cluster.connect_to_proxies(len(MODES) + 2)
        self.caches_of = {proxy: [Cache(cluster, mine.pop(), self.keys, mode, self.rng.random()) for mode in MODES]
                          for proxy, mine in socks.items()}
        redirected = [Cache(cluster, socks[proxy][0], self.keys, "read", self.rng.random(), socks[1 - proxy][1])
                      for proxy in socks]
        self.caches = self.caches_of[0] + self.caches_of[1] + redirected
        self.writers = [Writer(cluster, self.keys, self.rng.random()) for _ in range(3)]
        self.plain = Connection(0, timeout=60, sock=cluster.connect(60))
        self.threads = [Readers(some) for some in (*self.caches_of.values(), redirected)] + self.writers
        for thread in self.threads:
            thread.start()

    def await_progress(self):
        before = [(c, c.reads) for c in self.caches], [(w, w.writes) for w in self.writers]
        await_event("everybody goes on", lambda: any(t.failure for t in self.caches + self.writers) or (
            all(c.reads > n + 10 for c, n in before[0]) and all(w.writes > n + 10 for w, n in before[1])))

    def check(self):
        """Nobody writes or reads until all caches are found right."""
        for w in self.writers:
            w.lock.acquire()  # pylint: disable=consider-using-with
            assert w.failure is None, repr(w.failure)
        for c in self.caches:
            c.is_resting = True
            c.has_rested = False

        def is_right():
            values = dict(zip(self.keys, self.plain("MGET", *self.keys)))
            return all(c.is_right(values) for c in self.caches)
        await_event("no cache holds an old value", is_right)
        for c in self.caches:
            c.is_resting = False
        for w in self.writers:
            w.lock.release()

    def end(self):
        self.check()
        for thread in self.threads:
            thread.is_over = True
        for thread in self.threads:
            thread.join(60)
        print(f"{sum(c.reads for c in self.caches)} reads, {sum(c.told for c in self.caches)} messages, "
              f"{sum(w.writes for w in self.writers)} writes")


@pytest.mark.real_time("races")
def test_kill_9_of_workers(make_cluster):
    cluster = make_cluster(shards=SHARDS, proxies=2)
    scene = Scene(cluster)
    for i in range(long_or_short(100, 10)):
        scene.await_progress()
        time.sleep(scene.rng.random() * 0.02)  # the moment is what is random here
        slot, _ = cluster.kill("worker", i % SHARDS)
        if i % 2:
            scene.check()
        cluster.await_successor(slot)
    scene.end()
    assert {c.lives for c in scene.caches} == {1}, "a cache was disconnected"


@pytest.mark.real_time("races")
def test_kill_9_of_a_proxy(make_cluster):
    """Its clients begin anew; those of the other one go on."""
    cluster = make_cluster(shards=SHARDS, proxies=2)
    scene = Scene(cluster)
    socks = cluster.connect_to_proxies(len(scene.writers) + 1)[1]
    for w in scene.writers:
        with w.lock:
            w.wire = Connection(0, timeout=60, sock=socks.pop())
    scene.plain = Connection(0, timeout=60, sock=socks.pop())
    for _ in range(long_or_short(10, 2)):
        scene.await_progress()
        slot, _ = cluster.kill("proxy", 0)
        cluster.await_successor(slot)
    scene.end()
    assert {c.lives for c in scene.caches_of[1]} == {1}
    assert all(c.lives > 1 for c in scene.caches_of[0])


@pytest.mark.parametrize("shard", [0, 2])
def test_cold_start(make_cluster, shard):
    """All values of a shard are gone, and all who hold some are told."""
    cluster = make_cluster(shards=SHARDS, proxies=2, core_dump="no")
    cluster.expect_errors(rf"worker {shard} .*killed by SIGSEGV", rf"COLD START of shard {shard}",
                          rf"bulkhead-worker\[{shard}\]", r"WORKERLOST")
    wire = Connection(0, timeout=60, sock=cluster.connect(60))
    keys = [cluster.keys_on(s, 1, "cached")[0] for s in range(SHARDS)]
    wire("MSET", *[w for key in keys for w in (key, "old")])
    caches = []
    for proxy, socks in cluster.connect_to_proxies(2).items():
        for sock, options in zip(socks, ([], ["BCAST"])):
            cache = Connection(proxy, 3, 60, sock=sock)
            assert cache("CLIENT", "TRACKING", "on", *options) == "OK"
            assert cache("MGET", *keys) == [b"old"] * SHARDS
            caches.append(cache)
    slot, _ = cluster.kill("worker", shard, signal.SIGSEGV)
    cluster.await_successor(slot)
    for cache in caches:
        assert cache.read() == Push([b"invalidate", None])
    for cache in caches:
        assert cache("GET", keys[shard]) is None
    wire("SET", keys[shard], "new")
    for cache in caches:
        assert cache.read() == Push([b"invalidate", [keys[shard].encode()]])
