"""Strict serializability of a node: clients append to lists and strings, and read them, on all shards through both
proxies, in pipelines, in transactions, with WATCH, in scripts, by commands of one key and of several, while workers and proxies are killed;
tests/process/histories.py judges what they have seen. That it sees violations is shown with rules that are broken on
purpose.
"""
import itertools
import os
import random
import signal
import threading
import time

import pytest
import redis

import histories
from harness import await_event, long_or_short, seeded
from histories import Transaction
from test_pipeline_order import call, connect, stopped

SHARDS = 4
CLIENTS = 10
KEYS = 6              # of each kind at a time
KEY_APPENDS = 60      # then a key is left alone: the longer a list, the dearer a read

COMMANDS = ["transact", "watch", "append", "read", "read_several"]
ACTIONS = COMMANDS + ["script", "script_undeclared", "pipeline"]

# Runs ARGV: of each operation its kind, key and value.
SCRIPT = """
    local replies = {}
    for i = 1, #ARGV, 3 do
        local kind, key, value = ARGV[i], ARGV[i + 1], ARGV[i + 2]
        local is_list = string.sub(key, 1, 1) == 'l'
        if kind == 'append' and is_list then
            table.insert(replies, redis.call('rpush', key, value))
        elseif kind == 'append' then
            table.insert(replies, redis.call('append', key, value .. ','))
        elseif is_list then
            table.insert(replies, redis.call('lrange', key, 0, -1))
        else
            table.insert(replies, redis.call('get', key))
        end
    end
    return replies
"""


class Workload:
    """Clients, and what they have seen."""

    def __init__(self, cluster, rng, may_lose_connection=False, actions=None):
        self.cluster, self.may_lose_connection = cluster, may_lose_connection
        self.actions = [getattr(self, name) for name in actions or ACTIONS]
        self.history, self.failures = [], []
        self.appends = itertools.count()
        self.is_over = threading.Event()
        self.threads = [threading.Thread(target=self._run, args=(random.Random(rng.random()), i)) for i in range(CLIENTS)]
        for thread in self.threads:
            thread.start()

    def _key(self, rng, kind):
        era = len(self.history) // (KEYS * KEY_APPENDS)
        return f"{kind}{era}:{rng.randrange(KEYS)}"

    def _value(self, index):
        return f"{index}.{next(self.appends)}"

    def _run(self, rng, index):
        client = self.cluster.client()
        while not self.is_over.is_set() and not self.failures:
            action, ops, begin = rng.choice(self.actions), [], time.monotonic()
            try:
                if action(client, rng, index, ops):
                    self.history.append(Transaction(begin, time.monotonic(), ops))
            except redis.ConnectionError as e:
                # Nobody knows what has happened; reads tell nothing then.
                self.history.append(Transaction(begin, None, [op for op in ops if op[0] == "append"]))
                if not self.may_lose_connection:
                    self.failures.append(f"{action.__name__}: {e!r}")
            except Exception as e:  # pylint: disable=broad-except
                self.failures.append(f"{action.__name__}: {e!r}")

    # -- what they do: True if it has happened, with its operations in `ops` --

    def _queue(self, pipe, rng, index, ops, kinds):
        """A few commands; what they answer is put into `ops` by _answer()."""
        for kind in kinds:
            key = self._key(rng, rng.choice("ls"))
            if kind == "append":
                value = self._value(index)
                ops.append(("append", key, value))
                pipe.rpush(key, value) if key[0] == "l" else pipe.append(key, value + ",")
            else:
                ops.append(("read", key, ()))
                pipe.lrange(key, 0, -1) if key[0] == "l" else pipe.get(key)

    @staticmethod
    def _answer(ops, at, answer):
        kind, key, _ = ops[at]
        if kind == "read":
            values = answer if key[0] == "l" else (answer or "").split(",")[:-1]
            ops[at] = (kind, key, tuple(values))

    def transact(self, client, rng, index, ops):
        with client.pipeline(transaction=True) as pipe:
            self._queue(pipe, rng, index, ops, rng.choices(["append", "read"], k=rng.randint(1, 5)))
            for at, answer in enumerate(pipe.execute()):
                self._answer(ops, at, answer)
        return True

    def pipeline(self, client, rng, index, _):
        """Each command is a transaction, so this action records its own history."""
        ops, sizes, begin, end = [], [], time.monotonic(), None
        with client.pipeline(transaction=False) as pipe:
            for kind in rng.choices(["append", "read", "mget"], [4, 4, 1], k=rng.randint(2, 8)):
                if kind == "mget":
                    ops += [("read", self._key(rng, "s"), ()) for _ in range(2)]
                    pipe.mget(ops[-2][1], ops[-1][1])
                else:
                    self._queue(pipe, rng, index, ops, [kind])
                sizes.append(2 if kind == "mget" else 1)
            try:
                answers = [a for size, reply in zip(sizes, pipe.execute()) for a in (reply if size > 1 else [reply])]
                end = time.monotonic()
                for at, answer in enumerate(answers):
                    self._answer(ops, at, answer)
            finally:
                previous, rest = None, iter(ops)
                for size in sizes:
                    known = [op for op in itertools.islice(rest, size) if end or op[0] == "append"]
                    previous = Transaction(begin, end, known, previous)
                    self.history.append(previous)
        return False

    def watch(self, client, rng, index, ops):
        """What it reads before EXEC is what there is at EXEC."""
        keys = [self._key(rng, rng.choice("ls")) for _ in range(2)]
        try:
            with client.pipeline(transaction=True) as pipe:
                pipe.watch(*keys)
                for key in keys:
                    ops.append(("read", key, ()))
                    self._answer(ops, len(ops) - 1, pipe.lrange(key, 0, -1) if key[0] == "l" else pipe.get(key))
                pipe.multi()
                self._queue(pipe, rng, index, ops, ["append"] * 2)
                pipe.execute()
        except redis.WatchError as e:
            if "ConnectionError" in str(e):  # the client library's word for it
                raise redis.ConnectionError(str(e)) from e
            return False
        return True

    def _script(self, client, rng, index, ops, text, is_declared):
        for kind in rng.choices(["append", "read"], k=rng.randint(1, 4)):
            ops.append((kind, self._key(rng, rng.choice("ls")), self._value(index) if kind == "append" else ()))
        keys = sorted({key for _, key, _ in ops}) if is_declared else []
        words = [word for kind, key, value in ops for word in (kind, key, value or "")]
        for at, answer in enumerate(client.eval(text, len(keys), *keys, *words)):
            self._answer(ops, at, answer)
        return True

    def script(self, client, rng, index, ops):
        return self._script(client, rng, index, ops, SCRIPT, True)

    def script_undeclared(self, client, rng, index, ops):
        """Of a new text nobody knows yet that it takes all shards."""
        return self._script(client, rng, index, ops, f"{SCRIPT} -- {rng.randrange(1000)}", False)

    def append(self, client, rng, index, ops):
        self._queue(client, rng, index, ops, ["append"])
        return True

    def read(self, client, rng, _, ops):
        key = self._key(rng, rng.choice("ls"))
        ops.append(("read", key, ()))
        self._answer(ops, 0, client.lrange(key, 0, -1) if key[0] == "l" else client.get(key))
        return True

    def read_several(self, client, rng, _, ops):
        keys = list({self._key(rng, "s") for _ in range(4)})
        ops += [("read", key, ()) for key in keys]
        # A name of 2 KiB is never read directly, so with it the command is a cross-shard transaction.
        extra = rng.choice([[], ["x" * 2048]])
        for at, answer in enumerate(client.mget(keys + extra)[:len(keys)]):
            self._answer(ops, at, answer)
        return True

    # -- the end --

    def await_progress(self, more=200):
        goal = len(self.history) + more
        await_event("the clients go on", lambda: self.failures or len(self.history) >= goal, 120)
        assert not self.failures, self.failures

    def stop(self):
        """The violations that were found."""
        self.is_over.set()
        for thread in self.threads:
            thread.join(60)
            assert not thread.is_alive(), "a client hangs"
        assert not self.failures, self.failures
        one = self.cluster.client()
        keys = {key for t in self.history for _, key, _ in t.ops}
        final = {key: tuple(one.lrange(key, 0, -1) if key[0] == "l" else (one.get(key) or "").split(",")[:-1])
                 for key in keys}
        print(f"  {len(self.history)} transactions, {len(keys)} keys")
        return histories.check(self.history, final)


def run_with_kills(cluster, workload, rng, roles):
    end = time.monotonic() + long_or_short(600, 3)
    while time.monotonic() < end:
        workload.await_progress()
        time.sleep(rng.random() * 0.1)  # the moment is what is random here
        role = rng.choice(roles)
        slot, _ = cluster.kill(role, rng.randrange(SHARDS if role == "worker" else 2))
        cluster.await_successor(slot)
    workload.await_progress()
    violations = workload.stop()
    assert not violations, "\n".join(violations[:5])
    assert "has not answered for" not in cluster.log(), "shards have waited for each other until a deadline"


def test_with_kills_of_workers(make_cluster):
    rng = seeded()
    cluster = make_cluster(shards=SHARDS, proxies=2)
    run_with_kills(cluster, Workload(cluster, rng), rng, ["worker"])
    assert all(cluster.shard_info(s)["starts_cold"] == 0 for s in range(SHARDS))


def test_with_kills_of_workers_and_proxies(make_cluster):
    rng = seeded()
    cluster = make_cluster(shards=SHARDS, proxies=2)
    run_with_kills(cluster, Workload(cluster, rng, may_lose_connection=True), rng, ["worker", "proxy"])


def test_pipelines_with_kills(make_cluster):
    rng = seeded()
    cluster = make_cluster(shards=SHARDS, proxies=2)
    workload = Workload(cluster, rng, may_lose_connection=True, actions=["pipeline", "append", "read"])
    run_with_kills(cluster, workload, rng, ["worker", "proxy"])


# Rules, and what sees best that they are broken.
RULES = {"order.horizon": ["pipeline", "append", "read"], "watch": COMMANDS}


@pytest.mark.parametrize("rule", RULES)
def test_a_broken_rule_is_found(make_cluster, fault_programs, rule):
    """Sooner or later somebody sees it; sooner if the shards are not equally fast."""
    rng = seeded()
    cluster = make_cluster(shards=SHARDS, proxies=2, programs=fault_programs, environment={"BULKHEAD_BREAK": rule})
    workers = [cluster.pid("worker", shard) for shard in range(SHARDS)]
    for _ in range(40):
        workload = Workload(cluster, rng, actions=RULES[rule])
        for _ in range(20):
            slow = rng.choice(workers)
            os.kill(slow, signal.SIGSTOP)
            time.sleep(rng.random() * 0.03)
            os.kill(slow, signal.SIGCONT)
            workload.await_progress(50)
        violations = workload.stop()
        cluster.client().flushall()
        if violations:
            print("\n".join(violations[:3]))
            return
    pytest.fail(f"nobody has noticed that {rule} is broken")


def are_msets_ordered(cluster):
    """A stopped shard finds interleaved MSETs in two proxies' rings. Running either ring first tears one."""
    (first, third), (second, reader) = connect(cluster, 2)
    x, y = zip(cluster.keys_on(0, 2), cluster.keys_on(1, 2))
    with stopped(cluster, "worker", 1):
        for wire, keys, value in (first, x, b"1"), (second, x + y, b"2"), (third, y, b"3"):
            wire.send("MSET", *(word for key in keys for word in (key, value)))
            await_event("shard 0 has run its part", lambda k=keys[0], v=value: call(reader, "GET", k) == v)
    assert [wire.read() for wire in (first, second, third)] == ["OK"] * 3
    return [call(reader, "GET", key) for key in x + y] == [b"2", b"2", b"3", b"3"]


def test_all_shards_run_split_writes_in_one_order(make_cluster):
    assert are_msets_ordered(make_cluster(shards=2, proxies=2))


def test_a_broken_order_of_split_writes_is_found(make_cluster, fault_programs):
    """A worker that is preempted changes rings after one request, and so can find the right order by chance."""
    options = {"shards": 2, "proxies": 2, "programs": fault_programs, "environment": {"BULKHEAD_BREAK": "order.key"}}
    assert not all(are_msets_ordered(make_cluster(**options)) for _ in range(10))


# ---- the checker itself --------------------------------------------------------------------------

def transaction(begin, end, *words):
    """Words like "x+1" (append) and "x:1,2" (read)."""
    ops = []
    for word in words:
        if "+" in word:
            ops.append(("append", *word.split("+")))
        else:
            key, values = word.split(":")
            ops.append(("read", key, tuple(v for v in values.split(",") if v)))
    return Transaction(begin, end, ops)


GOOD = [transaction(0, 1, "x+1", "y+1"), transaction(0.5, 2, "x:1", "y:1", "x+2"), transaction(3, 4, "x:1,2", "y:1")]
BAD = {
    "a half of a transaction is seen": [transaction(0, 1, "x+1", "y+1"), transaction(0.5, 2, "x:1", "y:")],
    "two see two writers in different orders": [
        transaction(0, 9, "x+1"), transaction(0, 9, "y+1"), transaction(0, 9, "x:1", "y:"),
        transaction(0, 9, "x:", "y:1")],
    "a write is not based on what it read": [
        transaction(0, 9, "x:", "x+1"), transaction(0, 9, "x:", "x+2")],
    "a read of the past": [transaction(0, 1, "x+1"), transaction(2, 3, "x:"), transaction(4, 5, "x:1")],
    "a lost write": [transaction(0, 1, "x+1"), transaction(2, 3, "x+2")],
    "a doubled write": [transaction(0, 1, "x+1"), transaction(2, 3, "x:1,1")],
    "a value from nowhere": [transaction(0, 1, "x:7")],
    "its own write is not seen": [transaction(0, 1, "x+1", "x:")],
    "a read that does not repeat": [transaction(0, 9, "x+1"), transaction(0, 9, "x:", "x:1")],
}


def test_the_checker_accepts_what_is_right():
    assert not histories.check(GOOD, {"x": ("1", "2"), "y": ("1",)})
    unknown = [transaction(0, None, "x+1"), transaction(0, None, "x+2"), transaction(5, 6, "x:2")]
    assert not histories.check(unknown, {"x": ("2",)})


@pytest.mark.parametrize("end, reads, final, complaint", [
    (9, ["y:1", "x:"], {"x": ("1",), "y": ("1",)}, "co →"), (None, [], {"y": ("1",)}, "lost: 1 of x")])
def test_the_checker_finds_a_reordered_pipeline(end, reads, final, complaint):
    first, second = transaction(0, end, "x+1"), transaction(0, end, "y+1")
    history = [first, second, transaction(1, 2, *reads)]
    assert not histories.check(history, final)
    second.previous = first
    assert complaint in histories.check(history, final)[0]


@pytest.mark.parametrize("what", BAD)
def test_the_checker_finds(what):
    final = {"a lost write": {"x": ("2",)}, "a read of the past": {"x": ("1",)}, "its own write is not seen": {"x": ("1",)},
             "a write is not based on what it read": {"x": ("1", "2")}}
    assert histories.check(BAD[what], final.get(what, {}))
