"""Commands whose keys lie on several shards, run by one of them (PROTOCOLS 4), while workers, proxies and the
home's decisions are killed.

What is checked is what only atomicity and isolation give: tokens that wander between sets and lists of all shards
are neither lost nor doubled, not at the end and not in any union on the way; a key that is renamed from shard to
shard is seen exactly once; money that transactions move is always the same sum, and as much has moved as they were
answered; what MSETNX writes is there as a whole or not at all; what LMPOP has answered is gone, and
nothing else. With a worker's death no client sees an error.
"""
import contextlib
import os
import random
import select
import signal
import threading
import time

import harness
import pytest
import redis
from harness import await_event, long_or_short, seeded

SHARDS = 4
# Moves what is asked of one account to another, in the middle of which the sum is not right, and looks at all.
PAY = """
local source, target, paid = ARGV[1], ARGV[2], ARGV[3]
redis.call('DECRBY', source, 3)
redis.call('INCRBY', target, 3)
redis.call('INCR', paid)
local sum = 0
for i = 4, #ARGV do sum = sum + redis.call('GET', ARGV[i]) end
return sum
"""
TOKENS = [f"token{i}" for i in range(40)]
PLACES = 8  # keys of each kind, two on each shard
# In the life of an operation: where its home, or another that takes part, may die.
POINTS = ["fence.started", "fence.ship", "fence.run", "fence.answer", "fence.prepared", "fence.promised",
          "fence.reopened", "fence.before_decision", "fence.decided", "fence.committed", "fence.verdict", "fence.ended"]


class Wanderers:
    """Clients that move tokens, and look at them, until they are told to stop."""

    def __init__(self, cluster, rng, clients=6, may_lose_connection=False):
        self.cluster = cluster
        self.may_lose_connection = may_lose_connection
        spread = {kind: [key for i in range(2) for key in self._keys(kind, i)] for kind in "slrna"}
        self.sets, self.lists, self.names, self.groups, self.accounts = (spread[kind] for kind in "slrna")
        self.paid = 0  # transfers that were answered
        self.popped, self.failures, self.counts = [], [], {}
        self.lock = threading.Lock()
        self.is_over = threading.Event()
        one = cluster.client()
        one.sadd(self.sets[0], *TOKENS)
        one.rpush(self.lists[0], *TOKENS)
        one.set(self.names[0], "here")
        one.mset({key: 1000 for key in self.accounts})
        self.queue = self._keys("q", 0)
        self.queued = [f"item{i}" for i in range(20000)]
        one.rpush(self.queue[0], *self.queued)
        self.threads = [threading.Thread(target=self._run, args=(random.Random(rng.random()), i))
                        for i in range(clients)]
        for thread in self.threads:
            thread.start()

    def _keys(self, kind, number):
        return [self.cluster.keys_on(shard, number + 1, kind)[number] for shard in range(SHARDS)]

    def _run(self, rng, index):
        client = self.cluster.client()
        actions = [self.move_member, self.move_element, self.rename, self.look_at_members, self.look_at_name,
                   self.store_group, self.pop, self.pay, self.pay_watching, self.pay_by_script, self.pay_undeclared,
                   self.look_at_accounts]
        while not self.is_over.is_set() and not self.failures:
            action = rng.choice(actions)
            try:
                action(client, rng, index)
            except redis.ConnectionError as e:
                if not self.may_lose_connection:
                    self.failures.append(f"{action.__name__}: {e!r}")
            except Exception as e:  # pylint: disable=broad-except
                self.failures.append(f"{action.__name__}: {e!r}")
            with self.lock:
                self.counts[action.__name__] = self.counts.get(action.__name__, 0) + 1

    # -- what they do --

    def move_member(self, client, rng, _):
        client.smove(*rng.sample(self.sets, 2), rng.choice(TOKENS))

    def move_element(self, client, rng, _):
        client.lmove(*rng.sample(self.lists, 2), rng.choice(["LEFT", "RIGHT"]), rng.choice(["LEFT", "RIGHT"]))

    def rename(self, client, rng, _):
        try:
            client.rename(*rng.sample(self.names, 2))
        except redis.ResponseError as e:
            assert str(e) == "no such key", e

    def look_at_members(self, client, rng, _):
        sets = rng.sample(self.sets, PLACES)
        assert client.sunion(sets) == set(TOKENS)
        assert client.sinter(sets[:2]) == set()

    def look_at_name(self, client, rng, _):
        assert client.exists(*self.names) == 1

    def store_group(self, client, rng, index):
        """Each client has a group of its own: it is new, then it is deleted as a whole."""
        group = [f"{key}:{index}" for key in self.groups]
        if client.msetnx({key: "v" for key in group}):
            assert client.mget(group) == ["v"] * len(group)
        else:
            assert client.exists(*group) == len(group)
        client.delete(*group)

    def pop(self, client, rng, _):
        empty = [key for key in self.queue[1:]]
        rng.shuffle(empty)
        answer = client.lmpop(SHARDS, *empty, self.queue[0], direction="LEFT", count=rng.randint(1, 3))
        if answer:
            with self.lock:
                self.popped += answer[1]

    def pay(self, client, rng, _):
        source, target = rng.sample(self.accounts, 2)
        with client.pipeline(transaction=True) as p:
            p.decrby(source, 5).incrby(target, 5).incr(self.accounts[0] + ":paid").mget(self.accounts)
            answer = p.execute()
        assert sum(map(int, answer[3])) == 1000 * PLACES
        with self.lock:
            self.paid += 1

    def pay_watching(self, client, rng, _):
        """As much as there was when it looked; nothing if that has changed since."""
        source, target = rng.sample(self.accounts, 2)
        try:
            with client.pipeline(transaction=True) as p:
                p.watch(source, target)
                has, gets = int(p.get(source)), int(p.get(target))
                p.multi()
                p.set(source, has - 7).set(target, gets + 7).incr(self.accounts[0] + ":paid")
                p.execute()
        except redis.WatchError as e:
            if "ConnectionError" in str(e):  # the client library's word for it
                raise redis.ConnectionError(str(e)) from e
            return
        with self.lock:
            self.paid += 1

    def pay_by_script(self, client, rng, _):
        self._pay_by_script(client, rng, self.accounts + [self.accounts[0] + ":paid"])

    def pay_undeclared(self, client, rng, _):
        """One shard begins; then all have to take part. Two texts: what is known of one says nothing of the other."""
        self._pay_by_script(client, rng, rng.choice([[], self.accounts[:1]]), f"-- {rng.randrange(2)}")

    def _pay_by_script(self, client, rng, keys, more=""):
        source, target = rng.sample(self.accounts, 2)
        args = [source, target, self.accounts[0] + ":paid", *self.accounts]
        assert client.eval(PAY + more, len(keys), *keys, *args) == 1000 * PLACES
        with self.lock:
            self.paid += 1

    def look_at_accounts(self, client, rng, _):
        assert sum(map(int, client.mget(rng.sample(self.accounts, PLACES)))) == 1000 * PLACES

    # -- the end --

    def await_progress(self, more=50, seconds=60.0):
        begin = sum(self.counts.values())
        await_event("the clients go on",
                    lambda: self.failures or sum(self.counts.values()) >= begin + more, seconds)
        assert not self.failures, self.failures

    def stop(self):
        self.is_over.set()
        for thread in self.threads:
            thread.join(60)
            assert not thread.is_alive(), "a client hangs"
        assert not self.failures, self.failures
        print(f"  {self.counts}")
        one = self.cluster.client()
        members = [m for key in self.sets for m in one.smembers(key)]
        assert sorted(members) == sorted(TOKENS)
        elements = [e for key in self.lists for e in one.lrange(key, 0, -1)]
        assert sorted(elements) == sorted(TOKENS)
        assert one.exists(*self.names) == 1
        left = one.lrange(self.queue[0], 0, -1)
        assert len(set(self.popped)) == len(self.popped), "an element was given out twice"
        assert not set(self.popped) & set(left)
        assert sum(map(int, one.mget(self.accounts))) == 1000 * PLACES
        paid = int(one.get(self.accounts[0] + ":paid") or 0)
        assert paid == self.paid or (self.may_lose_connection and paid >= self.paid), (paid, self.paid)
        if not self.may_lose_connection:
            assert sorted(self.popped + left) == sorted(self.queued)


def sent_again(cluster):
    return sum(proxy["commands_sent_again"] for name, proxy in cluster.client().info("bulkhead").items()
               if name.startswith("proxy") and isinstance(proxy, dict))


@pytest.mark.real_time("races")
def test_kill_9_of_workers(make_cluster):
    rng = seeded()
    cluster = make_cluster(shards=SHARDS, proxies=2)
    wanderers = Wanderers(cluster, rng)
    kills = long_or_short(200, 20)
    for i in range(kills):
        wanderers.await_progress(60)
        time.sleep(rng.random() * 0.1)  # the moment is what is random here
        slot, _ = cluster.kill("worker", i % SHARDS)
        cluster.await_successor(slot)
    wanderers.await_progress()
    wanderers.stop()
    assert all(cluster.shard_info(s)["starts_cold"] == 0 for s in range(SHARDS))


@pytest.mark.real_time("races")
def test_kill_9_of_proxies(make_cluster):
    """What a dead proxy had published is run as a whole or not at all."""
    rng = seeded()
    cluster = make_cluster(shards=SHARDS, proxies=2)
    wanderers = Wanderers(cluster, rng, may_lose_connection=True)
    for i in range(long_or_short(40, 8)):
        wanderers.await_progress(60)
        slot, _ = cluster.kill("proxy", i % 2)
        cluster.await_successor(slot)
    wanderers.await_progress()
    wanderers.stop()


def test_a_stopped_worker_holds_the_others_for_a_moment_only(make_cluster):
    """Commands of its keys wait; those of other shards go on; nobody sees an error."""
    cluster = make_cluster(shards=SHARDS, proxies=1)
    a, b, c = (cluster.keys_on(shard, 1)[0] for shard in range(3))
    client, other = cluster.client(), cluster.client()
    client.rpush(a, "x", "y")
    worker = cluster.pid("worker", 1)
    os.kill(worker, signal.SIGSTOP)
    answers = []
    waiting = threading.Thread(target=lambda: answers.append(client.lmove(a, b, "LEFT", "RIGHT")))
    waiting.start()
    # Both shards that are there were told of the operation; each waits for the third for a while.
    for i in range(20):
        other.set(a + "x", i)
        assert other.lmove(a, c, "LEFT", "RIGHT") in ("x", "y", None)
        assert other.lmove(c, a, "RIGHT", "LEFT") in ("x", "y", None)
    assert not answers
    os.kill(worker, signal.SIGCONT)
    waiting.join(60)
    assert answers in (["x"], ["y"])
    assert sorted(client.lrange(a, 0, -1) + client.lrange(b, 0, -1) + client.lrange(c, 0, -1)) == ["x", "y"]
    assert client.lrange(b, 0, -1) == answers


@pytest.mark.real_time("cpu")
def test_a_participant_does_not_evict_while_its_arena_may_be_read(make_cluster):
    """Its successor inherits the state READY, on a node that has meanwhile exceeded maxmemory."""
    cluster = make_cluster(shards=SHARDS, proxies=1, maxmemory="20mb", maxmemory_policy="volatile-lru", busy_reply_threshold=1)
    a, b, c = (cluster.keys_on(shard, 1)[0] for shard in range(3))
    client, script = cluster.client(), cluster.connect()
    client.set(b, "evictable", ex=10000)
    script.sendall(harness.resp("EVAL", "while true do end", "2", a, b))

    def kills_script():
        with contextlib.suppress(redis.ResponseError):
            client.script_kill()
        return select.select([script], [], [], 0)[0]

    def is_busy():
        try:
            return client.execute_command("FUNCTION", "KILL") is None
        except redis.ResponseError as error:
            return str(error).startswith("BUSY")
    await_event("the script runs", is_busy)
    client.setrange(c, 30 << 20, "x")
    coordinator = cluster.pid("worker", 0)
    os.kill(coordinator, signal.SIGSTOP)
    cluster.kill("worker", 1)
    await_event("the successor waits for the coordinator", lambda: cluster.shard_info(1)["starts_warm"] == 1 and
                harness.process_state(cluster.pid("worker", 1)) == "S")
    assert client.info("stats")["evicted_keys"] == 0
    os.kill(coordinator, signal.SIGCONT)
    await_event("the script ends", kills_script)
    await_event("the key is evicted", lambda: client.info("stats")["evicted_keys"] == 1)


@pytest.mark.parametrize("point", POINTS)
def test_death_at_every_step(make_cluster, fault_programs, point):
    """Each worker that comes through the point for the 40th time dies there, and so do its successors."""
    rng = seeded()
    cluster = make_cluster(shards=SHARDS, proxies=2, programs=fault_programs,
                           environment={"BULKHEAD_FAULT": f"{point}:40:kill"})
    cluster.expect_errors("killed by SIGKILL")
    wanderers = Wanderers(cluster, rng, clients=4)

    def deaths():
        return sum(r["deaths"] for r in cluster.status()["roles"])
    for before in range(long_or_short(20, 4)):  # some points are rare, so each death has its own deadline
        await_event("a worker dies of it", lambda before=before: wanderers.failures or deaths() > before, 120)
    wanderers.stop()
    assert all(cluster.shard_info(s)["starts_cold"] == 0 for s in range(SHARDS))
