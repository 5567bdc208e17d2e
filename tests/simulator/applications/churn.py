"""Keys that vanish and return while a node falls behind, and while it catches up by a state sync."""
from .. import bulk, loop, report
from ..world import now
from .base import IDLE_PAUSE_S, Application

# A node compares a partition only if it has 256 KiB of it, and a query names 128 KiB of keys. With such long names, a few hundred
# keys take several queries, between which clients can write.
KEYS, NAME_BYTES = 600, 1000
ELEMENTS = range(4)
LARGE_ELEMENTS = [f"{i:01000}" for i in range(160)]  # half is above the 64 KiB from which a value is compared in parts
PAUSE_S, POLL_S = 0.002, 0.0004
SPREAD_S = 0.5  # for the first keys to reach all nodes. One that lacks them would take a copy instead of comparing.

# The weight of each action, outside and during a state sync.
ACTIONS = {"add": (4, 2), "exchange": (12, 2), "empty": (1, 12), "delete": (1, 1), "expire": (1, 1), "replace": (1, 2)}

# For each type, the commands that add and that remove some elements.
TYPES = {
    "set": lambda key, some: ([("SADD", key, *some)], [("SREM", key, *some)]),
    "hash": lambda key, some: ([("HSET", key, one, 1) for one in some], [("HDEL", key, *some)]),
    "counters": lambda key, some: ([("HINCRBY", key, one, 1) for one in some],
                                   [("HPEXPIRE", key, 2, "FIELDS", len(some), *some)]),
    "zset": lambda key, some: ([("ZADD", key, 1, one) for one in some], [("ZPOPMIN", key, len(some))]),
    "list": lambda key, some: ([("RPUSH", key, *some), ("LTRIM", key, -2 * len(some), -1)], [("LPOP", key, len(some))]),
    "string": lambda key, some: ([("INCRBY", key, len(some))], [("GETDEL", key)]),
    "document": lambda key, some: ([("JSON.MERGE", key, "$", f'{{"f{some[0]}":1}}')], [("JSON.DEL", key, f"$.f{some[0]}")]),
    "filter": lambda key, some: ([("BF.MADD", key, *some)], [("UNLINK", key)]),
    "stream": lambda key, some: ([("XGROUP", "CREATE", key, "g", 0, "MKSTREAM"), *(("XADD", key, "*", "f", one) for one in some),
                                  ("XREADGROUP", "GROUP", "g", "c", "COUNT", 1, "STREAMS", key, ">")], [("XTRIM", key, "MAXLEN", 0)]),
}
# A key can lack the type that a client expects, because a write was lost or another client has changed it.
ANSWERS = ("WRONGTYPE", "BUSYGROUP", "NOGROUP", "ERR no such key", "Existing key has wrong Redis type")


class Churn(Application):
    """Keys of every type lose their last element, are deleted, expire, are renamed or change their type, and are created again.

    They share the partition of the bursts that overflow the backlog. The comparison of the nodes checks them.
    """

    def __init__(self, *args):
        super().__init__(*args)
        self.nodes = self.deployment.nodes
        self.name = f"{self.deployment.name(bulk.FAMILY)}:{self.name.strip('{}')}"
        kinds = self.rng.sample(list(TYPES), self.rng.randint(2, len(TYPES)))
        # copies.py tells a stream by its name, so those keys keep their type.
        self.types = {f"{self.name}:{kind}:{i}:".ljust(NAME_BYTES, "x"): kind
                      for i, kind in enumerate(self.rng.choices(kinds, k=KEYS))}
        self.keys = list(self.types)
        self._log_position, self._has_seen_sync = 0, False
        self._batches = []  # of keys that are to be changed next

    def _add(self, key, elements):
        return TYPES[self.types[key]](key, elements)[0]

    def _remove(self, key, elements):
        return TYPES[self.types[key]](key, elements)[1]

    def _replace(self, key):
        other = self.rng.choice(self.keys)
        if "stream" in (self.types[key], self.types[other]):
            return [("DEL", key), *self._add(key, ELEMENTS[:1])]
        self.types[key] = self.types[other]
        return self.rng.choice([[("RENAME", other, key)], [("DEL", key), *self._add(key, ELEMENTS[:1])]])

    def _change(self, key):
        """Most keys live on with other elements while a node falls behind, and many lose the last one while it catches up."""
        everything = LARGE_ELEMENTS if key in self.keys[:2] else ELEMENTS
        some = self.rng.sample(everything, len(everything) // 2)
        rest = [one for one in everything if one not in some]
        action, = self.rng.choices(list(ACTIONS), [weights[bool(self._batches)] for weights in ACTIONS.values()])
        if action == "replace":
            return self._replace(key)
        return {"add": self._add(key, some), "exchange": self._add(key, some) + self._remove(key, rest),
                "empty": self._remove(key, everything), "delete": [("DEL", key)],
                "expire": [("PEXPIRE", key, self.rng.randint(1, 20))]}[action]

    @staticmethod
    def _write(link, commands):
        link.answers = ANSWERS
        link.pipeline(commands)

    def _act(self, link):
        keys = self._batches.pop() if self._batches else self.rng.sample(self.keys, 25 if self._is_busy() else 1)
        self._write(link, [command for key in keys for command in self._change(key)])

    def _is_busy(self):
        """A state sync sets off about one change of each key. More would overwrite what it has left wrong."""
        position, self._log_position = self._log_position, report.log_size()
        if position < self._log_position and "state sync from" in report.log_since(position):
            keys, size = self.rng.sample(self.keys, KEYS, counts=[2] * KEYS), self.rng.choice([10, 40])
            self._batches, self._has_seen_sync = [keys[at:at + size] for at in range(0, KEYS, size)], True
        return bool(self._batches) if self._has_seen_sync else now() < self.round.busy_until

    def _pause(self):
        is_sync_due = "fall_behind" in self.round.faults and not self._has_seen_sync
        loop.until(self._is_busy, IDLE_PAUSE_S, POLL_S if is_sync_due else 0.03)
        loop.sleep(self.rng.random() * (POLL_S if self._batches else PAUSE_S))

    def start(self):
        commands = [command for key in self.keys for command in self._add(key, ELEMENTS)]
        self.deployment.insist(self.name, lambda link: self._write(link, commands))
        loop.sleep(SPREAD_S)
        self._log_position = report.log_size()
        return super().start()

    def clients(self):
        return [self._act] * (1 if self.mode.has_primary else 2)

    def check(self, link):
        pass
