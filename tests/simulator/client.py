"""A client that repeats nothing, and tells of each request whether it succeeded, was refused or may still take effect."""
import contextlib
import itertools
import re
import select
import socket
import zlib

from consistency.outcomes import Error, Refused, Result, Unknown, has_failed

from . import loop, report
from .world import address, now

PORT = 6379
# The real kernel counts these pages, and two runs can differ by one.
KERNEL_FIGURES = re.compile(rb"node_memory_\w+:.*")

# By the table in docs/use/CLIENTS.md. Any other error is a violation.
REFUSALS = ("BUSY ", "CLUSTERDOWN", "EXECABORT", "LOADING", "MISCONF", "MOVED", "NOQUORUM", "OOM", "QUARANTINED", "READONLY",
            "TRYAGAIN", "UNBLOCKED")
DOUBTS = ("UNCERTAIN", "WORKERLOST")
ANSWERS = ("BUSYGROUP", "NOGROUP", "WRONGPASS", "ERR Function not found")  # these depend on the data


def _encode(words):
    parts = [word if isinstance(word, bytes) else str(word).encode() for word in words]
    return b"*%d\r\n" % len(parts) + b"".join(b"$%d\r\n%s\r\n" % (len(part), part) for part in parts)


class Connection:
    checksum = 0  # of all that clients have received; a part of the trace
    replies = 0
    _numbers = itertools.count(1)

    def __init__(self, host, seconds):
        self.node, self.seconds, self.number = host, seconds, next(self._numbers)
        self.takes_any_error = False
        self.answers = ANSWERS
        self._input, self._at, self._output = b"", 0, b""
        self._socket = socket.socket(socket.AF_INET, socket.SOCK_STREAM | socket.SOCK_NONBLOCK)
        if self._socket.connect_ex((address(host), PORT)) != 0:
            self.close()
            raise Refused("unreachable")

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def close(self):
        # A program that the driver is starting holds the socket until its exec, so close() alone may not reach the server.
        with contextlib.suppress(OSError):
            self._socket.shutdown(socket.SHUT_RDWR)
        self._socket.close()

    def _flush(self):
        try:
            self._output = self._output[self._socket.send(self._output):]
        except BlockingIOError:
            pass
        except ConnectionError:  # there may still be replies to read
            self._output = b""

    def _fill(self):
        if not loop.await_fd(self._socket.fileno(), select.EPOLLIN | (select.EPOLLOUT if self._output else 0), self.seconds):
            raise Unknown("timeout")
        if self._output:
            self._flush()
        try:
            data = self._socket.recv(1 << 16)
        except BlockingIOError:
            return
        except ConnectionError:
            data = b""
        if not data:
            raise Unknown("closed")
        self._input, self._at = self._input[self._at:] + data, 0

    def _line(self, length=0):
        while (end := self._input.find(b"\r\n", self._at + length)) < 0:
            self._fill()
        line, self._at = self._input[self._at:end], end + 2
        Connection.checksum = zlib.crc32(KERNEL_FIGURES.sub(b"", line), Connection.checksum)
        return line.decode("latin1")

    def _error(self, text):
        if text.startswith(DOUBTS) or (text.startswith("MISCONF") and "in memory" in text):
            return Unknown(text)
        if text.startswith(REFUSALS):
            return Refused(text)
        if text.startswith(self.answers):
            return Error(text)
        if not self.takes_any_error:
            report.violation("unexpected-error", f"host {self.node} answered {text}")
        return Unknown(text)

    def receive(self):
        """Returns errors that the server sent. Raises Unknown at a timeout or at the end of the connection."""
        line = self._line()
        kind, rest = line[0], line[1:]
        if kind in "+-":
            return rest if kind == "+" else self._error(rest)
        if kind == ":" or rest == "-1":
            return int(rest) if kind == ":" else None
        if kind == "$":
            return self._line(int(rest))
        elements = [self.receive() for _ in range(int(rest))]
        if any(isinstance(element, Error) for element in elements):
            report.violation("unexpected-error", f"a part of a transaction has failed: {elements}")
            return Unknown("partial")
        return elements

    def send(self, requests):
        self._output = memoryview(b"".join(map(_encode, requests)))
        self._flush()

    def exchange(self, requests):
        """Sends them at once, and returns a Result for each."""
        invoked, results = now(), []
        self.send(requests)
        try:
            for words in requests:
                reply = self.receive()
                results.append(Result(self.node, words, invoked, now(), reply))
                Connection.replies += 1
        except Unknown as error:
            results += [Result(self.node, words, invoked, None, error) for words in requests[len(results):]]
        return results

    def pipeline(self, requests):
        """Returns the replies. Raises the first Refused or Unknown."""
        replies = [result.reply for result in self.exchange(requests)]
        for reply in filter(has_failed, replies):
            raise reply
        return replies

    def __call__(self, *words):
        return self.pipeline([words])[0]


class OnPrimary(Connection):
    """With `writers = primary`, a node that has handed over still answers reads, and they can be stale. So a reply counts only
    if the node accepts a write after it."""

    def exchange(self, requests):
        results = super().exchange(requests)
        if all(has_failed(result.reply) for result in results):  # after a refused AUTH, the write would get NOAUTH
            return results
        if results[-1].completed is not None and super().exchange([("DEL", "probe")])[0].reply == 0:
            return results
        return [result if has_failed(result.reply) else result._replace(completed=None, reply=Unknown("replica"))
                for result in results]
