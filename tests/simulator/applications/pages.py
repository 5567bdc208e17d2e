"""Strings and hash fields that are compressed, expanded and moved to new dictionaries while clients use them."""
from support.pages import page

from .. import report
from .base import Application

KEYS, SIZES = 40, [50, 150, 600, 3000]
VALUES_PER_KIND = 150  # the words then change, so that a new dictionary is better


def make(number):
    return page(number, SIZES[number % len(SIZES)], number // VALUES_PER_KIND).decode()


class Pages(Application):
    """Every value names its number, and must be exactly what was written under that."""

    def __init__(self, *args):
        super().__init__(*args)
        self.strings = [f"{self.name}:string:{i}" for i in range(KEYS)]
        self.hashes = [f"{self.name}:hash:{i}" for i in range(KEYS // 8)]

    def _command(self):
        (string, other), hash_, field = self.rng.sample(self.strings, 2), self.rng.choice(self.hashes), self.rng.randrange(8)
        value = make(next(self.numbers))
        return self.rng.choice([("SET", string, value)] * 4 + [("HSET", hash_, field, value)] * 4 + [
            ("COPY", other, string, "REPLACE"), ("EXPIRE", string, 100000), ("DEL", string), ("HDEL", hash_, field),
            ("HEXPIRE", hash_, 100000, "FIELDS", 1, field), ("COPY", hash_, self.hashes[self.hashes.index(hash_) - 1], "REPLACE")])

    def _write(self, link):
        link.pipeline([self._command() for _ in range(self.rng.choice([1, 1, 8]))])

    @staticmethod
    def _judge(key, values):
        for value in filter(None, values):
            number = value.partition(" ")[0]
            if not number.isdigit() or value != make(int(number)):
                report.violation("value", f"{key} holds a value that nobody has written: {value[:200]!r}")

    def _read(self, link):
        """A few keys are read often enough to become plain."""
        string, hash_ = (self.rng.choice(keys[:self.rng.choice([1, KEYS])]) for keys in (self.strings, self.hashes))
        self._judge(string, link.pipeline([("GET", string)] * 4))
        self._judge(hash_, link("HMGET", hash_, *range(8)))

    def clients(self):
        return [self._write, self._read]

    def check(self, link):
        for key in self.strings:
            self._judge(key, [link("GET", key)])
        for key in self.hashes:
            self._judge(key, link("HVALS", key))
