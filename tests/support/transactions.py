"""Concurrent clients whose history of transactions is checked for strict serializability."""
import itertools
import random
import threading
import time

import redis

import histories
from harness import await_event
from histories import Transaction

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
