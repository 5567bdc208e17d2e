"""The wire protocol by hand. Each case is sent to redis-server too, and what Bulkhead sends back, byte by
byte, and whether it then closes the connection, must be the same."""
import contextlib
import random
import socket
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

import differential_old
from servers import MIB, NODES, await_event, memory_pss_kib
from wire import Connection, encode

NODE_KINDS = ["one_shard", "four_shards"]
SENTINEL = b"*2\r\n$4\r\nPING\r\n$8\r\nsentinel\r\n"
SENTINEL_REPLY = b"$8\r\nsentinel\r\n"
QUIET_S = 0.25
PATIENCE_S = 60.0
PASSWORD = "correct horse"


class Talk:
    """A connection that has sent bytes and a last PING, and what came back."""

    def __init__(self, port, payload, pieces=None, ending=SENTINEL):
        self.port, self.got, self.end = port, b"", "waits"
        self.sock = socket.create_connection(("127.0.0.1", port), timeout=PATIENCE_S)
        self.sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        data = payload + ending
        step = pieces or max(1, len(data))
        with contextlib.suppress(ConnectionResetError, BrokenPipeError):
            for at in range(0, len(data), step):
                self.sock.sendall(data[at:at + step])

    def _receive(self, seconds):
        """False if nothing came."""
        self.sock.settimeout(seconds)
        try:
            more = self.sock.recv(1 << 16)
        except socket.timeout:
            return False
        except ConnectionResetError:
            more = b""
        self.got += more
        if not more:
            self.end = "closed"
        elif self.got.endswith(SENTINEL_REPLY):
            self.end = "answered"
        return True

    def listen(self, is_silence_right=False):
        """Until the connection ends ("closed"), the last PING is answered ("answered"), or nothing comes ("waits"). All
        that has come."""
        while self.end == "waits":
            is_in_a_reply = self.got and not self.got.endswith(b"\r\n")
            if self._receive(QUIET_S if is_silence_right and not is_in_a_reply else PATIENCE_S):
                continue
            # A slow server is silent, too: it must have answered somebody else since.
            other = Connection(self.port, timeout=PATIENCE_S)
            other.any("DBSIZE")
            other.close()
            if not self._receive(0.01):
                break
        return self.got, self.end


def talk(port, payload, **options):
    """A whole conversation that does not end in silence."""
    it = Talk(port, payload, **options)
    with it.sock:
        return it.listen()


@pytest.fixture(params=NODE_KINDS)
def ports(request, pool, peer):
    yield peer.port, pool.get(request.param).port
    pool.check(request.param, True)


def assert_alike(ports, payload, **options):
    """Both at the same time: silence takes its time. Who is silent and has said less may only be slow."""
    with ThreadPoolExecutor(2) as threads:
        talks = list(threads.map(lambda port: Talk(port, payload, **options), ports))
        deadline = time.monotonic() + PATIENCE_S
        while True:
            expected, got = threads.map(lambda one: one.listen(is_silence_right=True), talks)
            if got == expected or "waits" not in (got[1], expected[1]) or time.monotonic() > deadline:
                break
    for one in talks:
        one.sock.close()
    assert got == expected
    return expected


def bulk(word):
    return b"$%d\r\n%s\r\n" % (len(word), word)


# ---- counts and lengths --------------------------------------------------------------------------

BIG_NUMBERS = [2**31 - 1, 2**31, 2**32 - 1, 2**32, 2**32 + 1, 2**63 - 1, 2**63, 2**64 - 1, 2**64,
               -2**31, -2**63, -2**63 - 1, 10**30]

COUNTS = {
    "no command": b"*0\r\n",
    "no commands, many": b"*0\r\n" * 50,
    "count -1": b"*-1\r\n",
    "count -2": b"*-2\r\n",
    "count -0": b"*-0\r\n",
    "count +1": b"*+1\r\n$4\r\nPING\r\n",
    "count 01": b"*01\r\n$4\r\nPING\r\n",
    "count blank": b"* 1\r\n$4\r\nPING\r\n",
    "count empty": b"*\r\n",
    "count letters": b"*abc\r\n",
    "count float": b"*1.0\r\n",
    "count ends with LF only": b"*1\n$4\r\nPING\r\n",
    "empty name": b"*1\r\n$0\r\n\r\n",
    "empty name and argument": b"*2\r\n$0\r\n\r\n$0\r\n\r\n",
    "length -1": b"*1\r\n$-1\r\n",
    "length -5": b"*1\r\n$-5\r\n",
    "length -5 second": b"*2\r\n$4\r\nPING\r\n$-5\r\n",
    "length empty": b"*1\r\n$\r\n",
    "length letters": b"*1\r\n$x\r\n",
    "length 4x": b"*1\r\n$4x\r\nPING\r\n",
    "length +4": b"*1\r\n$+4\r\nPING\r\n",
    "length 04": b"*1\r\n$04\r\nPING\r\n",
    "length blank": b"*1\r\n$ 4\r\nPING\r\n",
    "length float": b"*1\r\n$4.0\r\nPING\r\n",
    "length over 512 MB": b"*1\r\n$536870913\r\n",
    "no dollar": b"*1\r\n4\r\nPING\r\n",
    "inline inside multibulk": b"*2\r\nPING\r\n",
    "nested array": b"*2\r\n*1\r\n$4\r\nPING\r\n$1\r\nx\r\n",
    "deeply nested arrays": b"*1\r\n" * 5000,
    "reply types as requests": b"+OK\r\n:1\r\n-ERR x\r\n",
    "RESP3 types as requests": b"%1\r\n$4\r\nPING\r\n",
    "no CR LF after the argument": b"*1\r\n$4\r\nPINGxx",
    "no CR LF, command follows": b"*1\r\n$4\r\nPING*1\r\n$4\r\nPING\r\n",
    "too short a length": b"*1\r\n$3\r\nPING\r\n",
    "too long a length": b"*1\r\n$5\r\nPING\r\n",
    "too few arguments sent": b"*3\r\n$3\r\nSET\r\n$1\r\nk\r\n",
}
COUNTS.update({f"count {n}": b"*%d\r\n" % n for n in BIG_NUMBERS + [1048576, 1048577]})
COUNTS.update({f"length {n}": b"*1\r\n$%d\r\n" % n for n in BIG_NUMBERS})
COUNTS.update({f"second length {n}": b"*2\r\n$4\r\nECHO\r\n$%d\r\n" % n for n in BIG_NUMBERS})


@pytest.mark.parametrize("case", COUNTS, ids=str)
def test_counts_and_lengths(ports, case):
    assert_alike(ports, COUNTS[case])


def test_a_protocol_error_comes_after_the_replies_before_it(ports):
    got, end = assert_alike(ports, encode("SET", "k", "v") + encode("GET", "k") + b"*1\r\n$-5\r\n")
    assert got == b"+OK\r\n$1\r\nv\r\n-ERR Protocol error: invalid bulk length\r\n"
    assert end == "closed"


def test_nothing_is_run_after_a_protocol_error(ports):
    assert_alike(ports, b"*1\r\n$-5\r\n" + encode("SET", "after", "1"))
    for port in ports:
        assert Connection(port)("GET", "after") is None


# ---- inline commands -----------------------------------------------------------------------------

INLINE = {
    "plain": b"PING\r\n",
    "LF only": b"PING\n",
    "empty lines": b"\r\n\n\r\n\n",
    "blanks": b"   \r\n",
    "blanks around": b"  SET   k \t v  \r\n GET k\r\n",
    "double quotes": b'SET k "a b\\n\\x41\\"\\\\"\r\nGET k\r\n',
    "all escapes": b'ECHO "\\n\\r\\t\\b\\a\\q\\xff\\xZZ\\x4"\r\n',
    "single quotes": b"ECHO 'a \\n \\' b'\r\n",
    "empty quotes": b"ECHO \"\"\r\nECHO ''\r\n",
    "quote in the middle": b'ECHO a"b"\r\n',
    "text after a quote": b'ECHO "a"b\r\n',
    "unbalanced double": b'ECHO "abc\r\n',
    "unbalanced single": b"ECHO 'abc\r\n",
    "escape at the end": b'ECHO "abc\\\r\n',
    "only a quote": b'"\r\n',
    "quoted name": b'"PING"\r\n',
    "high bytes": b"ECHO \xff\xfe\x80\r\n",
    "CR inside": b"ECHO a\rb\r\n",
    "CR CR LF": b"PING\r\r\n",
    "tabs": b"ECHO\tx\r\n",
    "vertical tab and form feed": b"ECHO \x0bx\x0c\r\n",
    "many arguments": b"MGET " + b"k " * 5000 + b"\r\n",
    "unknown": b"nonsense a b c\r\n",
    "digits": b"12345\r\n",
    "dollar": b"$4\r\nPING\r\n",
    "quoted star": b'"*1"\r\n',
    "then multibulk": b"PING\r\n*1\r\n$4\r\nPING\r\nPING\r\n",
}


@pytest.mark.parametrize("case", INLINE, ids=str)
def test_inline_commands(ports, case):
    assert_alike(ports, INLINE[case])


@pytest.mark.parametrize("payload", [b"x" * 70000, b"*" + b"1" * 70000, b"*1\r\n$" + b"1" * 70000,
                                     b"*2\r\n$4\r\nECHO\r\n$" + b"1" * 70000],
                         ids=["inline", "count", "length", "second length"])
def test_a_line_without_an_end(ports, payload):
    _, end = assert_alike(ports, payload, ending=b"")
    assert end == "closed"


@pytest.mark.parametrize("payload", [b"ECHO a\x00b\r\n", b"\x00\r\n", b"*1\x00\r\n$4\r\nPING\r\n",
                                     b"*1\r\n$4\x00\r\nPING\r\n"])
def test_nul_in_a_line(node, payload):
    """Redis' search for the line's end stops at a NUL, so that it waits for ever. Bulkhead takes it for a
    character like others: an inline argument may hold one, a number may not."""
    got, end = talk(node.port, payload)
    if payload.startswith(b"*"):
        assert got.startswith(b"-ERR Protocol error: invalid ") and end == "closed"
    else:
        assert end == "answered"


def test_an_inline_command_just_under_the_limit(ports):
    got, _ = assert_alike(ports, b"ECHO " + b"y" * 60000 + b"\r\n")
    assert got.startswith(b"$60000\r\n")


# ---- what is echoed ------------------------------------------------------------------------------

ECHOED = {
    "unknown command": [b"no\r\n+OK\r\nsuch", b"a\r\nb"],
    "unknown command with NUL": [b"no\x00such", b"a\x00b"],
    "unknown command, high bytes": [b"\xff\xfe", b"\x80"],
    "unknown command, long": [b"x" * 1000, b"y" * 1000],
    "unknown command, many arguments": [b"x"] + [b"arg%d" % i for i in range(100)],
    "unknown command, 127 bytes": [b"x" * 127, b"y" * 127, b"z"],
    "unknown command, 128 bytes": [b"x" * 128, b"y" * 128, b"z"],
    "unknown command, 129 bytes": [b"x" * 129, b"y" * 129, b"z"],
    "unknown subcommand": [b"CLIENT", b"no\r\n$3\r\nfoo\r\n"],
    "unknown subcommand, long": [b"CONFIG", b"x" * 1000],
    "empty subcommand": [b"CLIENT", b""],
    "wrong arity": [b"GET"],
    "wrong arity in capitals": [b"GeT", b"a", b"b"],
    "wrong arity of a subcommand": [b"CLIENT", b"SETNAME"],
    "CONFIG SET of nothing known": [b"CONFIG", b"SET", b"a\r\n+OK\r\nb", b"c"],
    "CLIENT KILL of nobody": [b"CLIENT", b"KILL", b"a\r\n+OK"],
    "HELLO with junk": [b"HELLO", b"3", b"a\r\n+OK"],
    "option with CR LF": [b"SET", b"k", b"v", b"a\r\n+OK"],
    "OBJECT": [b"OBJECT", b"a\r\nb", b"k"],
    "COMMAND": [b"COMMAND", b"a\r\nb"],
    "COMMAND GETKEYS of nonsense": [b"COMMAND", b"GETKEYS", b"a\r\nb", b"c"],
    "LATENCY": [b"LATENCY", b"a\r\nb"],
    "MEMORY": [b"MEMORY", b"a\r\nb"],
    "SLOWLOG": [b"SLOWLOG", b"a\r\nb"],
}


@pytest.mark.parametrize("case", ECHOED, ids=str)
def test_text_echoed_in_errors_cannot_split_a_reply(ports, case):
    got, end = assert_alike(ports, encode(*ECHOED[case]))
    assert end == "answered"
    error = got[:-len(SENTINEL_REPLY)]
    assert error.startswith(b"-") and error.count(b"\n") == 1 and error.endswith(b"\r\n")


# ---- binary --------------------------------------------------------------------------------------

BINARY = [b"", b"\x00", b"\r\n", b"\n", b"\r", b"\xff" * 10, b"a\x00b", b"$5\r\nhello\r\n", b"*1\r\n",
          bytes(range(256)), b"{", b"}", b"{}", b"\xe2\x82\xac", b" ", b"k" * 100000]


@pytest.mark.parametrize("key", BINARY, ids=lambda k: repr(k[:12]))
def test_binary_keys_and_values(server, wire, key):
    for value in BINARY:
        assert wire("SET", key, value) == "OK"
        assert wire("GET", key) == value
    assert wire("EXISTS", key) == 1
    assert wire("KEYS", "*") == [key]
    assert wire("MGET", key, b"other\x00", key) == [value, None, value]
    assert wire("DEL", key) == 1
    assert wire("GET", key) is None


# ---- how bytes arrive ----------------------------------------------------------------------------

STREAM = b"".join([
    encode("SET", "k", "value"), encode("GET", "k"), b"PING\r\n", b"*0\r\n", encode("APPEND", "k", "\r\n$"),
    b"  GET k\n", encode("MSET", "a", "1", "b", "2", "c", "3"), encode("MGET", "a", "b", "c", "k"),
    encode("SET", "", b"\x00\r\n*"), encode("GET", ""), b"*-1\r\n\r\n", encode("NONSENSE", "x"),
    encode("INCR", "a"), encode("GETRANGE", "k", 0, -1), encode("ECHO", b"\r\n" * 40)])


@pytest.mark.parametrize("pieces", [1, 2, 3, 7, 16])
def test_bytes_arrive_in_pieces(ports, pieces):
    whole = assert_alike(ports, STREAM)
    assert assert_alike(ports, STREAM, pieces=pieces) == whole
    assert whole[1] == "answered"


def test_pieces_of_random_length_with_long_arguments(ports):
    rng = random.Random(11)
    words = [encode("SET", f"k{i}", rng.randbytes(n)) + encode("GET", f"k{i}")
             for i, n in enumerate([1, 100, 2047, 2048, 2049, 16383, 16384, 16385, 65536, 200000])]
    stream = b"".join(words) + SENTINEL
    cuts = sorted(rng.randrange(len(stream)) for _ in range(300))
    answers = []
    for port in ports:
        one = Talk(port, b"", ending=b"")
        with one.sock:
            for begin, end in zip([0] + cuts, cuts + [len(stream)]):
                one.sock.sendall(stream[begin:end])
            answers.append(one.listen())
    assert answers[0] == answers[1]
    assert answers[0][1] == "answered"


@pytest.mark.parametrize("words", [("PING",), ("GET", "k"), ("INCR", "n"), ("MGET", "a", "k", "z"),
                                   ("SET", "k", "x" * 3000)])
def test_ten_thousand_commands_in_one_pipeline(server, words):
    wire = server.wire()
    wire("SET", "k", "value")
    count = 10000
    replies = wire.pipeline([words] * count)
    if words[0] == "INCR":
        assert replies == list(range(1, count + 1))
    elif words[0] == "MGET":
        assert replies == [[None, b"value", None]] * count
    else:
        assert replies == [{"PING": "PONG", "GET": b"value", "SET": "OK"}[words[0]]] * count


def test_a_mixed_pipeline_keeps_its_order(server):
    """Commands that the proxy answers at once stand between those that wait for one or all shards."""
    wire = server.wire()
    commands, expected = [], []
    for i in range(2000):
        commands += [("ECHO", f"e{i}"), ("SET", f"k{i % 97}", i), ("GET", f"k{i % 97}"),
                     ("MSET", "a", i, "b", i, "c", i), ("NONSENSE",), ("MGET", "c", "a", "b"),
                     ("PING",), ("DBSIZE",), ("DEL", "a", "b"), ("EXISTS", "a", "b", "c")]
        expected += [b"e%d" % i, "OK", b"%d" % i, "OK", None, [b"%d" % i] * 3, "PONG", None, 2, 1]
    replies = wire.pipeline(commands)
    for i, (want, got) in enumerate(zip(expected, replies)):
        assert want is None or got == want, f"reply {i} to {commands[i]}"
    assert [type(r).__name__ for r in replies[4::10]] == ["ReplyError"] * 2000


def test_a_client_that_reads_late_gets_every_reply(server):
    """Replies of 40 MB wait in the server while the client sends and does not read."""
    wire = server.wire()
    value = random.Random(2).randbytes(40000)
    wire("SET", "k", value)
    payload = encode("GET", "k") * 1000
    writer = threading.Thread(target=wire.send_raw, args=(payload,), daemon=True)
    writer.start()
    other = server.wire()
    for _ in range(50):
        assert other("PING") == "PONG"
    time.sleep(0.2)
    for _ in range(1000):
        assert wire.read() == value
    writer.join()


# ---- ends of connections -------------------------------------------------------------------------


def test_post_is_an_attack(server):
    """A web page that makes a browser send commands: closed at once, and nothing of it is run."""
    wire = server.wire()
    for request in (b"POST / HTTP/1.1\r\nX: y\r\n\r\nSET hacked 1\r\n",
                    b"Host: 127.0.0.1\r\nSET hacked 1\r\n", b"post / x\r\nSET hacked 1\r\n",
                    b"GET / HTTP/1.1\r\nHost: localhost\r\n\r\nSET hacked 1\r\n"):
        got, end = talk(server.port, request)
        assert end == "closed"
        assert b"sentinel" not in got
        assert wire("EXISTS", "hacked") == 0


def test_post_as_multibulk_is_an_attack_too(ports):
    assert_alike(ports, encode("POST", "/"))
    assert_alike(ports, encode("host:", "/"))


def test_quit_answers_and_closes(ports):
    assert assert_alike(ports, encode("QUIT")) == (b"+OK\r\n", "closed")
    assert_alike(ports, encode("SET", "k", "1") + encode("QUIT") + encode("SET", "k", "2"))
    assert_alike(ports, encode("QUIT", "now"))
    for port in ports:
        assert Connection(port)("GET", "k") == b"1"


def test_a_client_that_sends_no_more_gets_its_replies(server):
    """`cat commands | nc -N`: the end of what it sends is not the end of what it reads."""
    wire = server.wire()
    for _ in range(20):
        wire("DEL", "a", "b", "c", "d")
        with socket.create_connection(("127.0.0.1", server.port), timeout=60) as s:
            s.sendall(b"SET a 1\r\nMSET b 2 c 3 d 4\r\nMGET a b c d\r\nINCR d\r\nGET a\r\nGET unfinish")
            s.shutdown(socket.SHUT_WR)
            got = b""
            while more := s.recv(1 << 16):
                got += more
        assert got == b"+OK\r\n+OK\r\n*4\r\n$1\r\n1\r\n$1\r\n2\r\n$1\r\n3\r\n$1\r\n4\r\n:5\r\n$1\r\n1\r\n"
    await_event("nobody but this one is left", lambda: len(wire("CLIENT", "LIST").splitlines()) == 1)


@pytest.mark.parametrize("commands, replies", [
    (b"RPUSH l x\r\nBLPOP m l 0\r\nRPUSH l y\r\nDEL l", b":1\r\n*2\r\n$1\r\nl\r\n$1\r\nx\r\n:1\r\n:1\r\n"),
    (b"SET a 1\r\nBLPOP none 0", b"+OK\r\n"), (b"SET a 1\r\nBLPOP none neither 0\r\nSET a 2", b"+OK\r\n"),
    (b"SET a 1\r\nWAIT 1 0", b"+OK\r\n"), (b"SET a 1\r\nMONITOR", b"+OK\r\n+OK\r\n"),
    (b"SET a 1\r\nSUBSCRIBE a", b"+OK\r\n*3\r\n$9\r\nsubscribe\r\n$1\r\na\r\n:1\r\n")])
def test_a_client_that_sends_no_more_does_not_wait(server, commands, replies):
    """But it gets what it is owed, and what there is for it."""
    for _ in range(10):
        with server.connect() as s:
            s.sendall(commands + b"\r\n")
            s.shutdown(socket.SHUT_WR)
            got = b""
            while more := s.recv(1 << 16):
                got += more
        assert got == replies


def test_an_error_without_a_reply_closes_too(node):
    wire = node.wire()
    wire.send_raw(encode("CLIENT", "REPLY", "OFF") + b"*1\r\n$x\r\n")
    assert wire.is_closed(60)


def test_the_client_closes_without_reading(server):
    """What was sent before the end is executed."""
    wire = server.wire()
    for i in range(50):
        with server.connect() as s:
            s.sendall(encode("INCR", "closed") + encode("GET", "closed"))
            # Wait until it has arrived: a reset may overtake data that nobody has read.
            assert s.recv(1) == b":"
    assert wire("GET", "closed") == b"50"


def test_reset_in_the_middle_of_a_command(server):
    wire = server.wire()
    for data in (b"*3\r\n$3\r\nSET\r\n$6\r\nhalf", b"*3\r\n$3\r\nSET\r\n$4\r\nhalf\r\n$100000\r\nabc",
                 b"*2\r\n$4\r\nMGET\r\n", b"SET half"):
        s = server.connect()
        s.sendall(data)
        s.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, b"\x01\0\0\0\0\0\0\0")
        s.close()
    assert wire("EXISTS", "half") == 0
    await_event("the connections are gone", lambda: int(
        server.info("clients", wire)["connected_clients"]) == 1)


def test_half_open_connection_does_not_disturb(server):
    """Its client shut down its sending side: the server sees an end and closes."""
    wire = server.wire()
    wire("SET", "k", "v")
    s = server.connect()
    s.sendall(encode("GET", "k"))
    assert s.recv(100) == b"$1\r\nv\r\n"
    s.shutdown(socket.SHUT_WR)
    assert s.recv(100) == b""
    s.close()
    assert wire("PING") == "PONG"


def test_silent_connections_cost_little(node):
    """500 clients in the middle of a command that announces much."""
    wire = node.wire()
    before = memory_pss_kib(node)
    sockets = [node.connect() for _ in range(500)]
    for s in sockets:
        s.sendall(b"*1000000\r\n$3\r\nSET\r\n$500000000\r\nabc")
    await_event("they are all in", lambda: int(
        node.info("clients", wire)["connected_clients"]) == 501)
    assert wire("SET", "k", "v") == "OK"
    grown = memory_pss_kib(node) - before
    for s in sockets:
        s.close()
    assert grown < 500 * 120, f"{grown} KiB for what was only announced"
    await_event("they are gone", lambda: int(node.info("clients", wire)["connected_clients"]) == 1)


@pytest.mark.parametrize("kind", NODES)
def test_an_announced_array_costs_nothing(start, kind):
    """On its own node: under ASan, a proxy grows while it releases the buffers of an earlier test's clients."""
    node = start(kind)
    wire = node.wire()
    before = memory_pss_kib(node)
    sockets = [node.connect() for _ in range(50)]
    for s in sockets:
        s.sendall(b"*1048576\r\n")
    assert wire("PING") == "PONG"
    assert memory_pss_kib(node) - before < 16 * MIB // 1024  # a node may grow by itself; 50 arrays would take 400
    for s in sockets:
        s.close()


# ---- limits before authentication ----------------------------------------------------------------

UNAUTHENTICATED = {
    "10 arguments": b"*10\r\n" + bulk(b"x") * 10,
    "11 arguments": b"*11\r\n",
    "100 arguments": b"*100\r\n",
    "2^31 arguments": b"*2147483648\r\n",
    "16384 bytes": b"*1\r\n" + bulk(b"x" * 16384),
    "16385 bytes": b"*1\r\n$16385\r\n",
    "100 MB": b"*1\r\n$100000000\r\n",
    "100 MB second": b"*2\r\n$4\r\nAUTH\r\n$100000000\r\n",
    "GET": encode("GET", "k"),
    "unknown": encode("NONSENSE"),
    "wrong arity": encode("GET"),
    "PING": encode("PING"),
    "CLIENT": encode("CLIENT", "ID"),
    "wrong password": encode("AUTH", "wrong"),
    "wrong user": encode("AUTH", "nobody", PASSWORD),
    "HELLO": encode("HELLO", "3"),
    "HELLO 2": encode("HELLO"),
    "HELLO with a wrong password": encode("HELLO", "3", "AUTH", "default", "wrong"),
    "RESET": encode("RESET"),
    "QUIT": encode("QUIT"),
    "right password": encode("AUTH", PASSWORD) + encode("GET", "k"),
    "right password, RESET": encode("AUTH", PASSWORD) + encode("RESET") + encode("GET", "k"),
    "right password, limits are off": encode("AUTH", PASSWORD) + encode("MGET", *["k"] * 50) +
                                      encode("ECHO", "x" * 20000),
    "inline": b"AUTH wrong\r\nAUTH '" + PASSWORD.encode() + b"'\r\nGET k\r\n",
}


@pytest.fixture(scope="module")
def locked(tmp_path_factory):
    """Servers with a password, for this module."""
    from servers import Node, RedisServer  # pylint: disable=import-outside-toplevel
    made = [RedisServer(tmp_path_factory.mktemp("locked"), requirepass=PASSWORD).start(),
            Node(tmp_path_factory.mktemp("locked"), 2, 1, requirepass=PASSWORD).start()]
    yield made
    for one in made:
        one.forget_wires()
        one.end()


@pytest.mark.parametrize("case", UNAUTHENTICATED, ids=str)
def test_limits_before_authentication(locked, case):
    (theirs, *end), ours = [talk(one.port, UNAUTHENTICATED[case], ending=encode("QUIT")) for one in locked]
    assert ours == (differential_old.as_newer([b"hello"], theirs), *end)


def test_unauthenticated_output_is_bounded(locked):
    """A stranger who pipelines and never reads is closed, and soon: CVE-2025-21605."""
    for one in locked[1:]:
        before = memory_pss_kib(one)
        s = one.connect()
        s.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
        payload = encode("PING") * 20000
        s.settimeout(1)
        with contextlib.suppress(OSError):
            for _ in range(200):
                s.sendall(payload)
        assert memory_pss_kib(one) - before < 32 * 1024
        s.close()
        wire = one.wire()
        wire("AUTH", PASSWORD)
        assert wire("PING") == "PONG"


# ---- RESP3 ---------------------------------------------------------------------------------------


def test_hello_changes_how_replies_look(ports):
    stream = b"".join(encode(*words) for words in [
        ("GET", "none"), ("HELLO", "3"), ("GET", "none"), ("MGET", "none", "no"), ("CONFIG", "GET", "port*x"),
        ("SET", "{h}", "v", "GET"), ("SET", "{h}", "v", "GET"), ("COMMAND", "GETKEYSANDFLAGS", "GET", "k"), ("HELLO", "2"),
        ("GET", "none"), ("HELLO", "3"), ("RESET",), ("GET", "none")])
    answers = []
    for port in ports:
        wire = Connection(port)
        wire.send_raw(stream)
        answers.append([wire.raw() for _ in range(13)])
        wire.close()
    # HELLO itself tells versions and ids; everything else must be the same.
    for i, (a, b) in enumerate(zip(*answers)):
        if i not in (1, 8, 10):
            assert a == b, f"reply {i}"
    assert b"".join(a[:1] for a in answers[1]) == b"$%_*%_$**$%+$"
