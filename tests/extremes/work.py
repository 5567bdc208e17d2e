"""The commands of a case. Each has keys of its own, so that its effect can be checked alone."""
import collections
import itertools

from limits import near_threshold

# prepare(), command() and check() take the key and the elements; check() is a read that shows the command's effect.
Family = collections.namedtuple("Family", "prepare command check has_elements")


def _flat(pairs):
    return list(itertools.chain.from_iterable(pairs))


def _keys(key, elements):
    return [b"%s:%d" % (key, i) for i in range(len(elements))]


def _set(k, e): return ["SET", k, e[0]]
def _get(k, e): return ["GET", k]
def _mset(k, e): return ["MSET", *_flat(zip(_keys(k, e), e))]
def _mget(k, e): return ["MGET", *_keys(k, e)]
def _rpush(k, e): return ["RPUSH", k, *e]
def _lrange(k, e): return ["LRANGE", k, 0, -1]
def _hset(k, e): return ["HSET", k, *_flat(enumerate(e))]
def _hmget(k, e): return ["HMGET", k, *range(len(e))]
def _sadd(k, e): return ["SADD", k, *e]
def _smembers(k, e): return ["SMEMBERS", k]
def _zadd(k, e): return ["ZADD", k, *_flat(enumerate(e))]
def _zrange(k, e): return ["ZRANGE", k, 0, -1]
def _xadd(k, e): return ["XADD", k, "1-1", *_flat(enumerate(e))]
def _xrange(k, e): return ["XRANGE", k, "-", "+"]


def _of_copy(read):
    return lambda k, e: read(k + b":copy", e)


FAMILIES = {
    "set": Family(None, _set, _get, False),
    "overwrite": Family(_set, lambda k, e: ["SET", k, e[0][::-1], "GET"], _get, False),
    "append": Family(_set, lambda k, e: ["APPEND", k, e[0]], _get, False),
    "setrange": Family(_set, lambda k, e: ["SETRANGE", k, len(e[0]) // 2, e[0]], _get, False),
    "getdel": Family(_set, lambda k, e: ["GETDEL", k], _get, False),
    "long key": Family(None, lambda k, e: ["INCR", k + b"/" + e[0]], lambda k, e: ["GET", k + b"/" + e[0]], False),
    "publish": Family(None, lambda k, e: ["PUBLISH", k[-64:], e[0]], _get, False),
    "mset": Family(None, _mset, _mget, True),
    "msetnx": Family(None, lambda k, e: ["MSETNX", *_mset(k, e)[1:]], _mget, True),
    "del": Family(_mset, lambda k, e: ["DEL", *_keys(k, e)], _mget, True),
    "exists": Family(_mset, lambda k, e: ["EXISTS", *_keys(k, e)], _mget, True),
    "bitop": Family(_mset, lambda k, e: ["BITOP", "XOR", k, *_keys(k, e)], _get, True),
    "rpush": Family(None, _rpush, _lrange, True),
    "lpop": Family(_rpush, lambda k, e: ["LPOP", k, (len(e) + 1) // 2], _lrange, True),
    "lmove": Family(_rpush, lambda k, e: ["LMOVE", k, k + b":copy", "LEFT", "LEFT"], _of_copy(_lrange), True),
    "sort": Family(_rpush, lambda k, e: ["SORT", k, "ALPHA", "STORE", k + b":copy"], _of_copy(_lrange), True),
    "hset": Family(None, _hset, _hmget, True),
    "hdel": Family(_hset, lambda k, e: ["HDEL", k, *range(0, len(e), 2)], _hmget, True),
    "sadd": Family(None, _sadd, _smembers, True),
    "srem": Family(_sadd, lambda k, e: ["SREM", k, *e[::2]], _smembers, True),
    "sunionstore": Family(_sadd, lambda k, e: ["SUNIONSTORE", k + b":copy", k, k + b":none"], _of_copy(_smembers), True),
    "zadd": Family(None, _zadd, _zrange, True),
    "zrem": Family(_zadd, lambda k, e: ["ZREM", k, *e[::2]], _zrange, True),
    "zrangestore": Family(_zadd, lambda k, e: ["ZRANGESTORE", k + b":copy", k, 0, -1], _of_copy(_zrange), True),
    "xadd": Family(None, _xadd, _xrange, True),
    "pfadd": Family(None, lambda k, e: ["PFADD", k, *e], lambda k, e: ["EXISTS", k], True),
}
for _write, _read in ((_set, _get), (_mset, _mget), (_rpush, _lrange), (_hset, _hmget), (_sadd, _smembers),
                      (_zadd, _zrange), (_xadd, _xrange)):
    _name, _has_elements = _read.__name__[1:], _write is not _set
    FAMILIES[_name] = Family(_write, _read, _read, _has_elements)
    if _write is not _mset:
        for _verb in "RENAME", "COPY":
            FAMILIES[f"{_verb.lower()} {_name}"] = Family(
                _write, lambda k, e, verb=_verb: [verb, k, k + b":copy"], _of_copy(_read), _has_elements)


class Work:
    """`prepare`, `commands` and `checks`: lists of commands. One of the four sizes lies at a threshold, and the others
    as near to one as the bounds allow."""

    def __init__(self, rng, *, bytes_max, elements_max, value_max, commands_max, width_max):
        self.names = rng.sample(sorted(FAMILIES), rng.choice([1, 1, 1, 2, 4]))
        if rng.random() < 0.15:
            self.names = ["set"]  # what clients send most
        if not any(FAMILIES[name].has_elements for name in self.names):
            width_max = 1
        sizes = {"value": 1, "width": 1, "count": 1}
        order = rng.sample(sorted(sizes), 3)
        total = near_threshold(rng, bytes_max) if rng.random() < 0.3 else None
        for name in order:
            others = sizes["value"] * sizes["width"] * sizes["count"]
            most = {"value": value_max, "width": min(width_max, elements_max // sizes["count"]),
                    "count": min(commands_max, elements_max // sizes["width"])}[name]
            if total and name == order[-1]:
                sizes[name] = max(1, min(most, total // others + rng.randrange(2)))
            else:
                sizes[name] = near_threshold(rng, min(most, (total or bytes_max) // others))
        self.sizes = sizes
        self.tag = rng.choice([b"", b"", b"{a}", b"{b}"])
        self.prepare, self.commands, self.checks, self.keys = [], [], [], []
        for i in range(sizes["count"]):
            family, key = FAMILIES[self.names[i % len(self.names)]], b"%sk%d" % (self.tag, i)
            elements = [(b"%d.%d." % (j, i)).ljust(sizes["value"], b"v")[:sizes["value"]]
                        for j in range(sizes["width"] if family.has_elements else 1)]
            if family.prepare:
                self.prepare.append(family.prepare(key, elements))
            self.keys.append(key)
            self.commands.append(family.command(key, elements))
            self.checks.append(family.check(key, elements))

    def __str__(self):
        return (f"{self.sizes['count']} x {'+'.join(self.names)} of {self.sizes['width']} x {self.sizes['value']} bytes, "
                f"keys {self.keys[0].decode()}…")


def normalized(command, reply):
    """Leaves out the order of a set, which may differ from Redis'."""
    if command[0] == "SMEMBERS" and isinstance(reply, list):
        return sorted(reply)
    return reply
