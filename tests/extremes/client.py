"""The ways in which a client can send a case's commands, and the other clients that look on."""
import contextlib
import select
import socket
import ssl
import threading
import time

from wire import Closed, Connection, NeedMore, Push, ReplyError, Scanner, encode, parse
from work import normalized

PATIENCE_S = 180
RUN_ALL = """local replies, at = {}, 1
while at <= #ARGV do
  local n = tonumber(ARGV[at])
  replies[#replies + 1] = redis.call(unpack(ARGV, at + 1, at + n))
  at = at + n + 1
end
return replies"""
LIBRARY = f"#!lua name=extremes\nredis.register_function('run_all', function(KEYS, ARGV) {RUN_ALL} end)"
WRAPPERS = ["plain", "pipeline", "multi", "multi", "watch", "script", "function"]
ATOMIC = {"multi", "watch", "script", "function"}


def wrap(wrapper, work, declared):
    """Returns the requests. A script declares the first `declared` keys."""
    if wrapper in ("plain", "pipeline"):
        return work.commands
    keys = work.keys[:declared]
    if wrapper in ("multi", "watch"):
        return [["WATCH", "a", *keys]] * (wrapper == "watch") + [["MULTI"], *work.commands, ["EXEC"]]
    arguments = [word for command in work.commands for word in (len(command), *command)]
    return [[*(("EVAL", RUN_ALL) if wrapper == "script" else ("FCALL", "run_all")), len(keys), *keys, *arguments]]


def unwrap(wrapper, work, replies):
    """Returns one reply per command, or what came instead."""
    if wrapper in ATOMIC:
        if not replies or not isinstance(replies[-1], list):
            return replies[-1:]
        replies = replies[-1]
    return [normalized(command, reply) for command, reply in zip(work.commands, replies)]


def errors_in(value):
    if isinstance(value, ReplyError):
        yield value.args[0]
    elif isinstance(value, list):
        for item in value:
            if isinstance(item, (list, ReplyError)):
                yield from errors_in(item)


def exchange(sock, payload, count, *, is_slow=False, on_sent=None):
    """Sends and reads at the same time. Returns `count` replies, or fewer if the server closes. A slow reader begins
    once it cannot send any more."""
    view, data, replies, scanner = memoryview(payload), bytearray(), [], Scanner()
    sock.setblocking(False)
    with contextlib.suppress(ConnectionError, ssl.SSLEOFError, ssl.SSLZeroReturnError):
        while view or len(replies) < count:
            wanted = [] if is_slow else [sock]
            ready = select.select(wanted, [sock] if view else [], [], 0.3 if is_slow else PATIENCE_S)
            assert is_slow or any(ready), f"no progress for {PATIENCE_S} s, with {len(replies)} of {count} replies"
            is_slow = is_slow and any(ready)
            with contextlib.suppress(BlockingIOError, ssl.SSLWantReadError, ssl.SSLWantWriteError):
                if ready[1]:
                    view = view[sock.send(view[:1 << 18]):]
                    if not view and on_sent:
                        on_sent()
            with contextlib.suppress(BlockingIOError, ssl.SSLWantReadError, ssl.SSLWantWriteError):
                if ready[0]:
                    more = sock.recv(1 << 20)
                    if not more:
                        break
                    data += more
            with contextlib.suppress(NeedMore):
                while data:
                    end = scanner.scan(data)
                    replies.append(parse(data)[0])
                    del data[:end]
                    scanner = Scanner()
    sock.settimeout(PATIENCE_S)
    return replies


def ask(wire, commands):
    return exchange(wire.sock, b"".join(encode(*command) for command in commands), len(commands))


def connect(port, db, resp=2, tls=None, is_slow=False):
    sock = socket.socket()
    if is_slow:
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 16)
    sock.settimeout(PATIENCE_S)
    sock.connect(("127.0.0.1", port))
    wire = Connection(port, resp, PATIENCE_S, tls.wrap_socket(sock, server_hostname="127.0.0.1") if tls else sock)
    wire("SELECT", db)
    return wire


class Onlooker(threading.Thread):
    """A client that collects what the server sends it, until a last message that finish() brings about."""

    def __init__(self, kind, port, db, work):
        super().__init__(daemon=True)
        self.kind, self.seen, self.is_complete, self.is_closed = kind, [], False, False
        self.wire = connect(port, db, 3)
        keys = work.keys[:20000]
        if kind == "blocked":
            self.wire.send("BLPOP", *(key + b":idle" for key in keys), "last", 0)
        elif kind == "tracking":
            self.wire("CLIENT", "TRACKING", "ON")
            self.wire("EXISTS", "last", *keys)
        elif kind == "monitor":
            self.wire("MONITOR")
        else:
            self.wire("PSUBSCRIBE", "*")
        self.start()

    def _is_last(self, message):
        if self.kind == "tracking":
            return isinstance(message, Push) and b"last" in (message[1] or [])
        if self.kind == "monitor":
            return '"PUBLISH" "last"' in message
        return self.kind == "blocked" or message[2] == b"last"

    def run(self):
        try:
            while not self.is_complete:
                self.seen.append(self.wire.read())
                self.is_complete = self._is_last(self.seen[-1])
        except (Closed, OSError):
            self.is_closed = True

    def result(self):
        """What must be the same as on Redis."""
        self.join(PATIENCE_S)
        assert not self.is_alive(), f"the {self.kind} client is still waiting, after {len(self.seen)} messages"
        if self.kind == "blocked":
            return self.seen
        if self.kind == "subscriber":
            return [message[2:] for message in self.seen if not message[2].startswith(b"__key")]
        return self.is_complete

    def close(self):
        with contextlib.suppress(OSError):
            self.wire.sock.shutdown(socket.SHUT_RDWR)
        self.join()
        self.wire.close()


def finish(wire, value):
    """Sends every onlooker its last message."""
    return ask(wire, [["RPUSH", "last", value], ["PUBLISH", "last", "x"]])


def finish_again(port, onlookers):
    """Repeats the last message for onlookers that may have missed it."""
    deadline = time.monotonic() + PATIENCE_S
    with contextlib.closing(connect(port, 0)) as wire:
        for onlooker in onlookers:
            while onlooker.is_alive() and time.monotonic() < deadline:
                wire.any("PUBLISH", "last", "x")
                onlooker.join(0.1)


def send(wire, wrapper, requests, *, is_slow=False, share=None, on_sent=None):
    """Returns the replies. With `share`, sends that part of the bytes and closes without reading."""
    if share is not None:
        payload = b"".join(encode(*request) for request in requests)
        exchange(wire.sock, payload[:max(1, int(len(payload) * share))], 0, on_sent=on_sent)
        time.sleep(share / 100)
        wire.close()
        return []
    if wrapper != "plain":
        return exchange(wire.sock, b"".join(encode(*request) for request in requests), len(requests),
                        is_slow=is_slow, on_sent=on_sent)
    replies = []
    for i, request in enumerate(requests):
        replies += exchange(wire.sock, encode(*request), 1, is_slow=is_slow and i == 0,
                            on_sent=on_sent if i == len(requests) // 2 else None)
        if len(replies) <= i:
            break
    return replies
