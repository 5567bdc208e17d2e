"""What clients do, and how it is judged. An object is a few keys with a short life and a history of their own.

No request uses keys of two objects. Linearizability composes (Herlihy and Wing, 1990), so the whole history is strictly
serializable if each object's is. That keeps the cost of checking linear. Keys have no hash tag, and so are on any shards.
"""
import itertools
import json

import histories
import linearizability
from linearizability import Operation

from .outcomes import Error, Refused, Unknown, has_failed

REQUESTS_MAX, UNKNOWN_MAX = 120, 4


class Object:
    def __init__(self, name):
        self.name, self.history = name, []
        self.requests = self.unknown = 0
        self._numbers = itertools.count()

    def value(self):
        return f"v{next(self._numbers)}"

    def is_worn(self):
        return self.requests >= REQUESTS_MAX or self.unknown >= UNKNOWN_MAX

    def read(self, link, rng):
        raise NotImplementedError

    def write(self, link, rng):
        raise NotImplementedError

    def snapshot(self):
        """Commands that read all of it."""
        raise NotImplementedError

    def simplify(self, request, reply):
        """Without what a model cannot know."""
        return reply

    def violations(self, results):
        """Texts. `results` are those of snapshot(), sent after all other requests have ended."""
        raise NotImplementedError


class Modelled(Object):
    """Each request is one command, whose possible outcomes model() gives."""

    initial = None

    def model(self, state, op):
        raise NotImplementedError

    def _operation(self, result):
        return Operation(result.node, result.request, result.invoked, result.completed, self.simplify(result.request, result.reply))

    def call(self, link, *words):
        (result,) = link.exchange([words])
        if isinstance(result.reply, Unknown) and words not in self.snapshot():
            self.unknown += 1
            self.history.append(Operation(result.node, words, result.invoked))
        if has_failed(result.reply):
            raise result.reply
        self.history.append(self._operation(result))
        return result.reply

    def read(self, link, rng):
        self.call(link, *rng.choice(self.snapshot()))

    def violations(self, results):
        found = linearizability.violation(self.model, self.initial, self.history + [self._operation(result) for result in results])
        return [found] if found else []


class Register(Modelled):
    latest = "none"

    def snapshot(self):
        return [("GET", self.name)]

    def write(self, link, rng):
        expected, self.latest = self.latest, self.value()
        self.call(link, *rng.choice(3 * [("SET", self.name, self.latest), ("SET", self.name, self.latest, "IFEQ", expected)] +
                                    [("DEL", self.name)]))

    def model(self, state, op):
        match op.request:
            case ("GET", _):
                yield state, state
            case ("SET", _, value):
                yield value, "OK"
            case ("SET", _, value, "IFEQ", expected):
                yield (value, "OK") if state == expected else (state, None)
            case ("DEL", _):
                yield None, int(state is not None)


class Counter(Modelled):
    initial = 0

    def snapshot(self):
        return [("GET", self.name)]

    def write(self, link, rng):
        self.call(link, "INCR", self.name)

    def model(self, state, op):
        yield (state + 1, state + 1) if op.request[0] == "INCR" else (state, str(state) if state else None)


class Lock(Modelled):
    """A state is the holder, and the earliest time at which its key can expire."""

    initial = FREE = (None, 0)
    TTL_MS = 300
    RELEASE = "return redis.call('GET', KEYS[1]) == ARGV[1] and redis.call('DEL', KEYS[1]) or 0"
    shortest_s = (TTL_MS - 2) / 1000  # expiry times are whole milliseconds
    holder = "none"

    def snapshot(self):
        return [("GET", self.name)]

    def write(self, link, rng):
        token = self.value()
        if rng.random() < 0.2:
            self.call(link, "EVAL", self.RELEASE, 1, self.name, self.holder)
        elif self.call(link, "SET", self.name, token, "NX", "PX", self.TTL_MS):
            self.holder = token

    def model(self, state, op):
        may_expire = op.completed is None or op.completed >= state[1]
        for holder, until in {state, self.FREE if may_expire else state}:
            match op.request:
                case ("GET", _):
                    yield (holder, until), holder
                case ("SET", _, token, *_):
                    yield ((holder, until), None) if holder else ((token, op.invoked + self.shortest_s), "OK")
                case ("EVAL", *_, token):
                    yield (self.FREE, 1) if holder == token else ((holder, until), 0)


class LockUnderClockSteps(Lock):
    """A TTL may end early, but a key that was seen to have expired never returns."""

    shortest_s = 0


class Queue(Modelled):
    """Jobs move from one list to another, and are popped from either."""

    initial = ((), ())
    BLOCK_S = 0.05

    def __init__(self, name):
        super().__init__(name)
        self.waiting, self.active = f"{name}:waiting", f"{name}:active"

    def snapshot(self):
        return [("LRANGE", key, 0, -1) for key in (self.waiting, self.active)]

    def write(self, link, rng):
        move = (self.waiting, self.active, "LEFT", "RIGHT")
        self.call(link, *rng.choice(3 * [("RPUSH", self.waiting, self.value())] + [
            ("LMOVE", *move), ("BLMOVE", *move, self.BLOCK_S), ("LPOP", self.active),
            ("BLPOP", self.active, self.waiting, self.BLOCK_S)]))

    def model(self, state, op):
        waiting, active = state
        match op.request:
            case ("LRANGE", key, *_):
                yield state, list(waiting if key == self.waiting else active)
            case ("RPUSH", _, value):
                yield ((*waiting, value), active), len(waiting) + 1
            case ("LMOVE" | "BLMOVE", *_) if waiting:
                yield (waiting[1:], (*active, waiting[0])), waiting[0]
            case ("LPOP" | "BLPOP" as command, *_) if active:
                yield (waiting, active[1:]), active[0] if command == "LPOP" else [self.active, active[0]]
            case ("BLPOP", *_) if waiting:
                yield (waiting[1:], active), [self.waiting, waiting[0]]
            case _:
                yield state, None


class Pool(Modelled):
    """A set, whose pops the server chooses."""

    initial = frozenset()

    def snapshot(self):
        return [("SMEMBERS", self.name)]

    def simplify(self, request, reply):
        return set(reply) if request[0] == "SMEMBERS" else reply

    def write(self, link, rng):
        self.call(link, *rng.choice(2 * [("SADD", self.name, self.value())] + 3 * [("SPOP", self.name)]))

    def model(self, state, op):
        match op.request:
            case ("SMEMBERS", _):
                yield state, state
            case ("SADD", _, value):
                yield state | {value}, 1
            case ("SPOP", _):
                yield from [(state - {value}, value) for value in state] or [(state, None)]


class Stream(Modelled):
    """A state is the entries, and how many of them the group has delivered, or None before the group exists."""

    initial = ((), None)

    def snapshot(self):
        return [("XRANGE", self.name, "-", "+"), ("XPENDING", self.name, "g")]

    def simplify(self, request, reply):
        if isinstance(reply, Error):
            return reply.code
        match request[0]:
            case "XADD":
                return "id"
            case "XRANGE":
                return [fields[1] for _, fields in reply]
            case "XPENDING":
                return reply[0]
            case "XREADGROUP" if reply:
                return [fields[1] for _, fields in reply[0][1]]
        return reply

    def write(self, link, rng):
        block = rng.choice([(), ("BLOCK", 50)])
        if rng.random() < 0.5:
            self.call(link, "XADD", self.name, "*", "f", self.value())
        elif isinstance(self.call(link, "XREADGROUP", "GROUP", "g", "c", "COUNT", 1, *block, "STREAMS", self.name, ">"), Error):
            self.call(link, "XGROUP", "CREATE", self.name, "g", 0, "MKSTREAM")

    def model(self, state, op):
        entries, delivered = state
        match op.request:
            case ("XADD", *_, value):
                yield ((*entries, value), delivered), "id"
            case ("XRANGE", *_):
                yield state, list(entries)
            case ("XGROUP", *_):
                yield ((entries, 0), "OK") if delivered is None else (state, "BUSYGROUP")
            case _ if delivered is None:
                yield state, "NOGROUP"
            case ("XPENDING", *_):
                yield state, delivered
            case ("XREADGROUP", *_):
                yield ((entries, delivered + 1), [entries[delivered]]) if delivered < len(entries) else (state, None)


class Library(Modelled):
    """A function that returns a constant. Libraries are not keys, and are replicated in another way."""

    def snapshot(self):
        return [("FCALL_RO", self.name, 0)]

    def simplify(self, request, reply):
        return None if isinstance(reply, Error) else reply

    def write(self, link, rng):
        self.call(link, "FUNCTION", "LOAD", "REPLACE", f"#!lua name={self.name}\nredis.register_function{{function_name='{self.name}', "
                  f"flags={{'no-writes'}}, callback=function() return '{self.value()}' end}}")

    def model(self, state, op):
        yield (state, state) if op.request[0] == "FCALL_RO" else (op.request[-1].split("'")[-2], self.name)


class Logs(Object):
    """Lists and strings to which transactions, scripts and pipelines append. histories.py judges them."""

    SCRIPT = """
        local replies = {}
        for i, words in ipairs(cjson.decode(ARGV[1])) do replies[i] = redis.call(unpack(words)) end
        return replies
    """

    def __init__(self, name):
        super().__init__(name)
        self.strings = [f"{name}:string{i}" for i in range(3)]
        self.keys = self.strings + [f"{name}:list{i}" for i in range(2)]

    def _read(self, key):
        return ("GET", key) if key in self.strings else ("LRANGE", key, 0, -1)

    def _append(self, key):
        return ("APPEND", key, self.value() + ",") if key in self.strings else ("RPUSH", key, self.value())

    def _commands(self, rng):
        return [rng.choice([self._read, self._append])(rng.choice(self.keys)) for _ in range(rng.randint(2, 4))]

    @staticmethod
    def _values(reply):
        return tuple(reply if isinstance(reply, list) else (reply or "").split(",")[:-1])

    def _record(self, commands, invoked, completed, replies, previous=None):
        """Returns the transaction if it is known to have happened."""
        if isinstance(replies, Refused):
            return None
        is_known = not isinstance(replies, Unknown)
        ops = [("append", words[1], words[2].rstrip(",")) if words[0] in ("APPEND", "RPUSH") else
               ("read", words[1], self._values(replies[i]))
               for i, words in enumerate(commands) if is_known or words[0] in ("APPEND", "RPUSH")]
        transaction = histories.Transaction(invoked, completed if is_known else None, ops, previous)
        self.history += [transaction] if ops else []
        return transaction if is_known else None

    def atomically(self, link, commands, requests):
        """The last request has the replies to all commands."""
        result = link.exchange(requests)[-1]
        self._record(commands, result.invoked, result.completed, result.reply)
        if has_failed(result.reply):
            raise result.reply

    def transaction(self, link, rng):
        commands = self._commands(rng)
        self.atomically(link, commands, [("MULTI",), *commands, ("EXEC",)])

    def script(self, link, rng):
        commands = self._commands(rng)
        declared = rng.choice([[], sorted({words[1] for words in commands})])
        self.atomically(link, commands, [("EVAL", self.SCRIPT, len(declared), *declared, json.dumps(commands))])

    def _pipeline(self, link, commands, prefix=()):
        results, previous = link.exchange([*prefix, *commands]), None
        for words, result in zip(commands, results[len(prefix):]):
            replies = result.reply if has_failed(result.reply) else [result.reply]
            previous = self._record([words], result.invoked, result.completed, replies, previous) or previous
        for result in results:
            if has_failed(result.reply):
                raise result.reply
        return [result.reply for result in results[len(prefix):]]

    def pipeline(self, link, rng):
        self._pipeline(link, self._commands(rng))

    def watch(self, link, rng):
        """What it has read after WATCH is what there is at EXEC."""
        keys = rng.sample(self.keys, 2)
        reads, appends = [self._read(key) for key in keys], [self._append(key) for key in rng.sample(self.keys, 2)]
        seen = self._pipeline(link, reads, [("WATCH", *keys)])
        result = link.exchange([("MULTI",), *appends, ("EXEC",)])[-1]
        if has_failed(result.reply):
            self._record(appends, result.invoked, None, result.reply)
            raise result.reply
        if result.reply is not None:
            self._record(reads + appends, result.invoked, result.completed, seen + result.reply)

    def write(self, link, rng):
        rng.choice([self.transaction, self.script, self.pipeline, self.watch])(link, rng)

    def read(self, link, rng):
        self.atomically(link, *rng.choice([
            ([self._read(key) for key in self.strings], [("MGET", *self.strings)]),
            (self.snapshot(), [("MULTI",), *self.snapshot(), ("EXEC",)])]))

    def snapshot(self):
        return [self._read(key) for key in self.keys]

    def violations(self, results):
        final = {key: self._values(result.reply) for key, result in zip(self.keys, results)}
        return histories.check([*self.history, histories.Transaction(0, None, [])], final)
