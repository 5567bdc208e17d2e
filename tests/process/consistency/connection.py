"""A connection that repeats nothing, and tells of each request whether it succeeded, failed or may still take effect."""
import socket
import time

from harness import resp

from .outcomes import Error, Refused, Result, Unknown

# By the table in docs/use/CLIENTS.md. Any other error is a violation.
REFUSALS = ("BUSY ", "EXECABORT", "LOADING", "NOQUORUM", "QUARANTINED", "READONLY", "TRYAGAIN")
DOUBTS = ("UNCERTAIN", "WORKERLOST")
ANSWERS = ("BUSYGROUP", "NOGROUP", "ERR Function not found")  # these depend on the data


def _error(text):
    for kind, prefixes in ((Refused, REFUSALS), (Unknown, DOUBTS), (Error, ANSWERS)):
        if text.startswith(prefixes):
            return kind(text)
    raise AssertionError(f"unexpected error: {text}")


class Connection:
    def __init__(self, address, seconds):
        self.node = address[0]
        self._socket = socket.create_connection(address, seconds)
        self._file = self._socket.makefile("r", encoding="utf-8", newline="\r\n")

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self._file.close()
        self._socket.close()

    def _line(self):
        line = self._file.readline()
        if not line.endswith("\r\n"):
            raise ConnectionResetError
        return line[:-2]

    def _reply(self):
        """No value has a line break."""
        line = self._line()
        kind, rest = line[0], line[1:]
        if kind in "+-":
            return rest if kind == "+" else _error(rest)
        if kind == ":" or rest == "-1":
            return int(rest) if kind == ":" else None
        if kind == "$":
            return self._line()
        elements = [self._reply() for _ in range(int(rest))]
        assert not any(isinstance(element, Error) for element in elements), f"a part of a transaction has failed: {elements}"
        return elements

    def exchange(self, requests):
        """Sends them at once. After a Refused or an Unknown, the connection must not be used again."""
        invoked, results = time.monotonic(), []
        try:
            self._socket.sendall(b"".join(resp(*words) for words in requests))
            for words in requests:
                reply = self._reply()
                results.append(Result(self.node, words, invoked, time.monotonic(), reply))
        except OSError as error:
            results += [Result(self.node, words, invoked, None, Unknown(type(error).__name__)) for words in requests[len(results):]]
        return results
