"""`bulkheadctl shadow` between clients, a Redis as the primary and Bulkhead as the secondary."""
import contextlib
import json
import os
import signal
import socket
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest

from servers import await_event, harness
from wire import Connection, ReplyError, encode

COMMAND = [harness.BIN / "bulkheadctl", "shadow"]
four_shards = pytest.mark.parametrize("node", ["four_shards"], indirect=True)


class Shadow:
    """A running relay."""

    def __init__(self, primary_port, secondary_port, *options):
        self.port = harness.free_port()
        self.process = subprocess.Popen(
            [*COMMAND, "--listen", str(self.port), "--primary", f"127.0.0.1:{primary_port}",
             f"--secondary=redis://127.0.0.1:{secondary_port}", *options],
            stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        assert any("listening" in line for line in self.process.stderr)
        self.errors = ""

    def wire(self, resp=2):
        return Connection(self.port, resp)

    def report(self):
        self.process.send_signal(signal.SIGUSR1)
        return json.loads(self.process.stdout.readline())

    def finish(self, code=0, is_json=True):
        self.process.send_signal(signal.SIGINT)
        out, self.errors = self.process.communicate(timeout=120)
        assert self.process.returncode == code, out + self.errors
        return json.loads(out) if is_json else out


@pytest.fixture
def start_shadow():
    made = []

    def make(*arguments):
        made.append(Shadow(*arguments))
        return made[-1]

    yield make
    for one in made:
        one.process.kill()
        one.process.communicate()


@pytest.fixture
def shadow(start_shadow, peer, node):
    return start_shadow(peer.port, node.port, "--json")


def counts(report, outcome):
    return {name: row[outcome] for name, row in report["commands"].items() if row[outcome]}


def run(wire, lines):
    return wire.pipeline([line.split() for line in lines.strip().splitlines()])


MEMBERS = " ".join(f"m{i}" for i in range(600))
FIELDS = " ".join(f"f{i} {i}" for i in range(600))
VARYING = f"""
SADD s {MEMBERS}
SMEMBERS s
SUNION s missing
SPOP s
SPOP s 7
SRANDMEMBER s 3
SSCAN s 0
SMEMBERS s
HSET h {FIELDS}
HGETALL h
HKEYS h
HRANDFIELD h
KEYS *
ZADD z 1.1 a 0.3 b
ZRANGE z 0 -1 WITHSCORES
GEOADD g 13.361389 38.115556 a 0.087269 37.502669 b
GEOPOS g a b
SET t v EX 1000
TTL t
PTTL t
PEXPIRETIME t
XADD x MAXLEN 10 * f *
XADD x NOMKSTREAM * f v
XRANGE x - +
XINFO STREAM x
TIME
INFO
CLIENT ID
RANDOMKEY
INCR h
EVAL return(redis.call('incr',KEYS[1])) 1 n
MULTI
SPOP s
SELECT 3
XADD x * f v
SADD s {MEMBERS}
SMEMBERS s
INCR s
EXEC
XRANGE x - +
SELECT 0
SMEMBERS s
"""


@pytest.mark.parametrize("resp", [2, 3])
@four_shards
def test_no_false_alarms(shadow, peer, node, resp):
    """Unordered, random and time-dependent replies, in one pipeline. Both servers end with the same data."""
    replies = run(shadow.wire(resp), VARYING)
    assert len(replies[1]) == 600 and sum(isinstance(r, ReplyError) for r in replies) == 1
    report = shadow.finish()
    assert report["total"] == {"same": len(replies) - 1 + (resp == 3), "different": 0, "inconclusive": 0,
                               "skipped": 0, "dropped": 0}, report
    for words in (["SORT", "s", "ALPHA"], ["XRANGE", "x", "-", "+"]):
        assert peer.wire()(*words) == node.wire()(*words)


@four_shards
def test_differences_are_reported_by_command(start_shadow, peer, node):
    for server, value in ((peer, "old"), (node, 'new"\x1b')):
        server.wire()("MSET", "k", value, "ignored", value)
        server.wire()("HSET", "h", *(["a", 1, "b", 2] if server is peer else ["a", 2, "b", 1]))
        server.wire()("RPUSH", "l", *("ab" if server is peer else "ba"))
        server.wire()("SADD", "s", "a", value)
        server.wire()("SET", "t", 1, "EX", 1000 if server is peer else 9000)
    shadow = start_shadow(peer.port, node.port, "--json", "--ignore", "MGET")
    replies = run(shadow.wire(), "GET k\nGET k\nGET none\nHGETALL h\nSMEMBERS s\nTTL t\nMGET ignored\n"
                                 "MULTI\nLRANGE l 0 -1\nLLEN l\nEXEC")
    assert replies[0] == b"old"
    report = shadow.finish(code=1)
    assert counts(report, "different") == {"get": 2, "hgetall": 1, "smembers": 1, "ttl": 1, "lrange": 1}
    assert counts(report, "same") == {"get": 1, "llen": 1, "exec": 1} and counts(report, "inconclusive") == {"mget": 1}
    example = [report["commands"]["get"][name] for name in ("request", "primary", "secondary")]
    assert example == ["GET k", "$3 old", '$5 new"\\x1b']
    assert "first difference in get" in shadow.errors


@four_shards
def test_text_report_hides_passwords(start_shadow, start, node):
    primary = start("redis")
    primary.wire()("ACL", "SETUSER", "app", "on", ">hunter2", "+@all", "~*")
    shadow = start_shadow(primary.port, node.port)
    assert shadow.wire()("AUTH", "app", "hunter2") == "OK"
    text = shadow.finish(code=1, is_json=False)
    assert text.splitlines()[1].split() == ["auth", "0", "1", "0", "0", "0"] and "WRONGPASS" in text
    assert "hunter2" not in text + shadow.errors


@four_shards
def test_only_what_the_primary_ran_is_mirrored(shadow, peer, node):
    """Not an aborted transaction, a script that it lacks, or an administrative command."""
    wire = shadow.wire()
    wire("WATCH", "w")
    peer.wire()("SET", "w", 1)
    sha = node.wire()("SCRIPT", "LOAD", "return redis.call('set', 'scripted', 1)")
    run(wire, f"MULTI\nSET aborted 1\nEXEC\nMULTI\nSET discarded 1\nDISCARD\nMULTI\nSET spoilt 1\nGET\nEXEC\n"
              f"EVALSHA {sha.decode()} 0\nCLIENT KILL ID 999999\nSLOWLOG RESET\nSET last 1")
    assert counts(shadow.finish(), "same") == {"set": 1}
    assert node.wire()("KEYS", "*") == [b"last"]


@pytest.mark.parametrize("resp", [2, 3])
@four_shards
def test_pubsub(shadow, resp):
    subscriber, publisher = shadow.wire(resp), shadow.wire(resp)
    subscriber.send("SUBSCRIBE", "a", "b")
    subscriber.send("PSUBSCRIBE", "a*")
    assert [subscriber.read()[2] for _ in range(3)] == [1, 2, 3]
    assert publisher("PUBLISH", "a", "hello") == 2
    assert [subscriber.read()[-1] for _ in range(2)] == [b"hello"] * 2
    await_event("both have delivered", lambda: shadow.report()["messages"] == {"primary": 2, "secondary": 2})
    subscriber.send_raw(b"PING\r\nUNSUBSCRIBE\r\nPUNSUBSCRIBE\r\nRPUSH l message x y\r\nLRANGE l 0 -1\r\n")
    assert [subscriber.read() for _ in range(6)][-1] == [b"message", b"x", b"y"]
    same = counts(shadow.finish(), "same")
    same.pop("hello", None)
    assert same == dict.fromkeys("subscribe psubscribe publish ping unsubscribe punsubscribe rpush lrange".split(), 1)


@four_shards
def test_blocking(shadow, peer, node):
    consumer, producer = shadow.wire(), shadow.wire()
    assert consumer("BLPOP", "q", 0.01) is None
    producer("RPUSH", "ready", 1, 2)
    assert consumer("BLMPOP", 0, 1, "ready", "LEFT") == [b"ready", [b"1"]]
    for words, push in ((["BLPOP", "q", 0], ["RPUSH", "q", "a", "b"]),
                        (["XREAD", "BLOCK", 0, "STREAMS", "x", "$"], ["XADD", "x", "*", "f", "v"])):
        consumer.send(*words)
        await_event("it blocks", lambda: b"blocked_clients:1" in peer.wire()("INFO", "clients"))
        producer(*push)
        assert consumer.read()
    report = shadow.finish()
    assert counts(report, "skipped") == {"blpop": 1} and report["commands"]["blmpop"]["same"] == 1
    assert node.wire()("LRANGE", "ready", 0, -1) == [b"2"] and node.wire()("XLEN", "x") == 1


@four_shards
def test_connections_keep_their_order(shadow):
    """Clients that take turns are compared exactly; those that race raise no alarm."""
    def race(wire):
        for i in range(100):
            run(wire, f"INCR raced\nRPUSH list {id(wire)}\nLRANGE list -3 -1\nSET own{id(wire)} {i}\nGET own{id(wire)}\n"
                      "SET brief 1 PX 1\nGET brief")

    wires = [shadow.wire() for _ in range(4)]
    for i in range(400):
        assert wires[i % 4]("INCRBY", "turns", 1) == i + 1
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(race, wires))
    report = shadow.finish()
    assert report["commands"]["incrby"]["same"] == 400 and report["commands"]["get"]["same"] >= 400


def test_a_frozen_secondary_delays_nobody(start_shadow, peer, start):
    """The application finishes while it is stopped. Afterwards mirroring goes on, in the right database."""
    secondary = start("redis")
    shadow = start_shadow(peer.port, secondary.port, "--json", "--buffer", "1mb")
    wire = shadow.wire(3)
    os.kill(secondary.process.pid, signal.SIGSTOP)
    try:
        for i in range(300):
            assert wire("SET", f"k{i}", "v" * 50000) == "OK"
        for _ in range(300):
            wire("SELECT", 4)
        wire("SELECT", 5)
        assert counts(shadow.report(), "dropped").keys() == {"set", "select"}
    finally:
        os.kill(secondary.process.pid, signal.SIGCONT)
    look = secondary.wire()
    look("SELECT", 5)
    await_event("it is mirrored again", lambda: wire("SET", "later", 1) and look("GET", "later"))
    run(wire, "SELECT 0\nGET k299")
    assert counts(shadow.finish(), "inconclusive") == {"get": 1}


def test_a_dead_secondary(start_shadow, peer):
    shadow = start_shadow(peer.port, harness.free_port(), "--json")
    wire = shadow.wire()
    assert [wire("INCR", "n") for _ in range(50)][-1] == 50
    assert counts(shadow.finish(), "dropped") == {"incr": 50} and "Connection refused" in shadow.errors


@four_shards
def test_bytes_pass_unchanged(start_shadow, peer, node):
    """Also those that cannot be mirrored, and after the client has closed its sending side."""
    shadow = start_shadow(peer.port, node.port, "--json", "--buffer", "64kb")
    value = os.urandom(5 << 20)
    wire = shadow.wire()
    assert wire("SET", "big", value) == "OK" and wire("GET", "big") == value
    for request, reply in ((b"CLIENT REPLY SKIP\r\nINCR n\r\nINCR n\r\n", b":2\r\n"),
                           (b"*1\r\nnonsense\r\n", b"-ERR Protocol error: expected '$', got 'n'\r\n"),
                           (encode("ECHO", "x") * 1000, b"$1\r\nx\r\n" * 1000)):
        with contextlib.closing(socket.create_connection(("127.0.0.1", shadow.port), 60)) as client:
            client.sendall(request)
            client.shutdown(socket.SHUT_WR)
            assert client.makefile("rb").read() == reply
    assert shadow.wire()("GET", "n") == b"2"
    shadow.finish()
    assert "no longer mirrored" in shadow.errors


@pytest.mark.parametrize("open_one, is_refused", [("--primary", True), ("--secondary", True), ("neither", False)])
def test_a_public_address_needs_protected_servers(start, open_one, is_refused):
    """The relay gets the port of a server, so it cannot listen even if the servers pass."""
    ports = {"--primary": start("redis", requirepass="secret").port, "--secondary": start("redis", protected_mode="no").port}
    if is_refused:
        ports[open_one] = start("one_shard").port
    done = subprocess.run([*COMMAND, "--listen", f"0.0.0.0:{ports['--primary']}",
                           *(f"{name}={port}" for name, port in ports.items())],
                          capture_output=True, text=True, timeout=60, check=False)
    assert (done.returncode, "asks for no password" in done.stderr) == ((77, True) if is_refused else (75, False)), done


def test_bad_options(peer):
    free, there = str(harness.free_port()), str(peer.port)
    for listen, primary, secondary, code, text in (
            (free, there, f"127.0.0.1:{there}", 64, "another server"),
            (free, free, there, 69, "Connection refused"),
            (there, there, free, 75, "cannot listen"),
            (free, "127.0.0.1", there, 64, "expected HOST:PORT"),
            (free, f"redis://:hunter2@127.0.0.1:{there}", there, 64, "password")):
        done = subprocess.run([*COMMAND, "--listen", listen, "--primary", primary, "--secondary", secondary],
                              capture_output=True, text=True, timeout=60, check=False)
        assert done.returncode == code and text in done.stderr and "hunter2" not in done.stderr, done
