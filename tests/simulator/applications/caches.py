"""Client-side caching. A client that keeps its connections is told of every change to a value that it has read."""
import contextlib

from consistency.outcomes import Error, Unknown

from .. import report
from .base import Application


class Caches(Application):
    def __init__(self, *args):
        super().__init__(*args)
        self.keys = [f"{self.name}:{i}" for i in range(4)]
        self.readers = []  # the two connections and the cache of each client that has lasted until the end

    def _write(self, link):
        (key, other), value = self.rng.sample(self.keys, 2), next(self.numbers)
        link(*self.rng.choice([("SET", key, value), ("MSET", key, value, other, value), ("DEL", key)]))

    @staticmethod
    def _invalidate(listener, cache, seconds):
        """Applies invalidations until none has come for that long."""
        listener.seconds = seconds
        try:
            while not isinstance(message := listener.receive(), Error):
                for key in message[-1] or list(cache):
                    cache.pop(key, None)
            raise message
        except Unknown as error:
            if error.code != "timeout":
                raise

    def _read(self, link):
        """The connections must outlive this call, so it opens two of its own."""
        node, cache = self.deployment.nodes[link.node - 1], {}
        reader, listener = node.connect(), node.connect()
        listener_id = listener("CLIENT", "ID")
        listener("SUBSCRIBE", "__redis__:invalidate")
        reader.takes_any_error = True  # the listener can have been closed
        reader("CLIENT", "TRACKING", "ON", "REDIRECT", listener_id, *self.rng.choice([(), ("BCAST", "PREFIX", self.name)]))
        reader.takes_any_error = False
        while not self.round.is_over:
            if (key := self.rng.choice(self.keys)) not in cache:
                cache[key] = reader("GET", key)
            self._invalidate(listener, cache, 0.0001)
            self._pause()
        self.readers.append((reader, listener, cache))

    def clients(self):
        return [self._write, self._read, self._read]

    def check(self, link):
        values = dict(zip(self.keys, link("MGET", *self.keys)))
        while self.readers:
            reader, listener, cache = self.readers.pop()
            with reader, listener, contextlib.suppress(Error):
                self._invalidate(listener, cache, 0.1)
                reader("PING")
                if stale := {key: value for key, value in cache.items() if value != values[key]}:
                    report.violation("stale-cache", f"a client of host {reader.node} still has {stale}; the values are {values}")
