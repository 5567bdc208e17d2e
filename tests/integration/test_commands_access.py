"""Who may connect and do what: requirepass, AUTH, protected mode, maxclients, timeout, descriptors."""
import contextlib
import resource
import socket
import subprocess
import time

import pytest

from servers import await_event
from wire import Closed, Connection, ReplyError

NOAUTH = "NOAUTH Authentication required."
WRONGPASS = "WRONGPASS invalid username-password pair or user is disabled."
FULL = b"-ERR max number of clients reached\r\n"


@pytest.fixture
def locked(start, kind):
    return start(kind, requirepass="secret")


def test_auth(locked):
    wire = locked.wire()
    assert wire.error("GET", "k") == NOAUTH
    assert wire.error("PING") == NOAUTH
    assert wire.error("AUTH", "wrong") == WRONGPASS
    assert wire.error("AUTH", "default", "wrong") == WRONGPASS
    assert wire.error("AUTH", "nobody", "secret") == WRONGPASS
    assert wire.error("GET", "k") == NOAUTH
    assert wire("AUTH", "secret") == "OK"
    assert wire("SET", "k", "v") == "OK"
    # A failed AUTH does not log out.
    assert wire.error("AUTH", "wrong") == WRONGPASS
    assert wire("GET", "k") == b"v"
    assert wire("AUTH", "default", "secret") == "OK"
    assert wire.error("AUTH", "a", "b", "c") == "ERR syntax error"


def test_auth_by_hello(locked):
    wire = locked.wire()
    assert wire.error("HELLO", 3).startswith("NOAUTH HELLO must be called with the client already")
    assert wire.error("HELLO", 3, "AUTH", "default", "wrong") == WRONGPASS
    assert wire("HELLO", 3, "AUTH", "default", "secret", "SETNAME", "me")[b"proto"] == 3
    assert wire("CLIENT", "GETNAME") == b"me"
    wire("RESET")
    assert wire.error("PING") == NOAUTH


def test_auth_in_a_pipeline(locked):
    """Nothing in front of AUTH runs, everything behind it does."""
    wire = locked.wire()
    replies = wire.pipeline([("SET", "a", "1"), ("AUTH", "secret"), ("SET", "b", "2"), ("MGET", "a", "b")])
    assert replies == [ReplyError(NOAUTH), "OK", "OK", [None, b"2"]]


def test_a_password_set_at_run_time(start, kind):
    server = start(kind)
    old, admin = server.wire(), server.wire()
    assert old.error("AUTH", "x").startswith("ERR AUTH <password> called without any password configured")
    assert admin("CONFIG", "SET", "requirepass", "new") == "OK"
    # Who is in stays in; who comes needs it, at every proxy.
    assert old("PING") == "PONG"
    for _ in range(8):
        wire = server.wire()
        assert wire.error("PING") == NOAUTH
        assert wire("AUTH", "new") == "OK"
        assert wire("PING") == "PONG"
    assert admin("CONFIG", "SET", "requirepass", "newer") == "OK"
    assert server.wire().error("AUTH", "new") == WRONGPASS
    assert admin("CONFIG", "SET", "requirepass", "") == "OK"
    assert server.wire()("PING") == "PONG"


def test_binary_and_long_passwords(start, kind):
    server = start(kind)
    admin = server.wire()
    for password in ("x" * 512, "with blank \"quotes\" \\ #", "ü", "%s%n"):
        admin("CONFIG", "SET", "requirepass", password)
        wire = server.wire()
        assert wire.error("AUTH", password[:-1]) == WRONGPASS
        assert wire.error("AUTH", password + "x") == WRONGPASS
        assert wire("AUTH", password) == "OK"
        assert wire("CONFIG", "GET", "requirepass") == [b"requirepass", password.encode()]


# ---- protected mode ------------------------------------------------------------------------------


def own_address():
    """An address of this machine that is not loopback, or None."""
    out = subprocess.run(["hostname", "-I"], capture_output=True, text=True, check=False).stdout
    return next((a for a in out.split() if "." in a and not a.startswith("127.")), None)


def test_protected_mode(start, kind):
    """Without a password strangers are told so and turned away; loopback is not affected. The server
    listens on this machine's address for this test only."""
    address = own_address()
    if not address:
        pytest.skip("this machine has only loopback addresses")
    if kind == "redis":
        pytest.skip("its command line in these tests binds 127.0.0.1")
    server = start(kind, bind=f"127.0.0.1 {address}")
    with socket.create_connection((address, server.port), timeout=60) as s:
        assert s.recv(1000).startswith(b"-DENIED ")
        assert s.recv(10) == b""
    wire = server.wire()
    assert wire("PING") == "PONG"
    wire("CONFIG", "SET", "protected-mode", "no")
    with socket.create_connection((address, server.port), timeout=60) as s:
        s.sendall(b"PING\r\n")
        assert s.recv(100) == b"+PONG\r\n"
    wire("CONFIG", "SET", "protected-mode", "yes", "requirepass", "x")
    with socket.create_connection((address, server.port), timeout=60) as s:
        s.sendall(b"PING\r\n")
        assert s.recv(100).startswith(b"-NOAUTH")


# ---- how many ------------------------------------------------------------------------------------


def test_maxclients(server):
    wire = server.wire()
    await_event("earlier tests' connections are gone", lambda: int(
        server.info("clients", wire)["connected_clients"]) == 1)
    server.config_set("maxclients", "20", wire)
    made = []
    while len(made) < 19:
        other = Connection(server.port)
        assert other("PING") == "PONG"
        made.append(other)
    for _ in range(5):
        with server.connect() as s:
            assert s.recv(100) == FULL
            assert s.recv(10) == b""
    assert int(server.info("stats", wire)["rejected_connections"]) == 5
    assert all(w("PING") == "PONG" for w in made)
    made.pop().close()

    def gets_in():
        with contextlib.suppress(Closed, ReplyError, OSError):
            late = Connection(server.port)
            made.append(late)
            return late("PING") == "PONG"
        return False
    await_event("there is room again", gets_in)
    for other in made:
        other.close()


def test_descriptors_run_out(start):
    """More connections than the process may have descriptors: the rest wait or are refused, those that
    are in are served, and afterwards all is as before."""
    server = start("one_shard", rlimits={resource.RLIMIT_NOFILE: 200})
    wire = server.wire()
    sockets = []
    with contextlib.suppress(OSError):
        for _ in range(300):
            s = socket.create_connection(("127.0.0.1", server.port), timeout=5)
            s.setblocking(False)
            sockets.append(s)
    assert len(sockets) > 200
    for i in range(20):
        assert wire("SET", f"k{i}", "v") == "OK"
    for s in sockets:
        s.close()
    await_event("all are gone", lambda: int(
        server.info("clients", wire)["connected_clients"]) == 1)
    other = server.wire()
    assert other("PING") == "PONG"


def test_connections_that_come_and_go(server):
    """Storms of connections that end at once leave nothing behind."""
    wire = server.wire()
    for _ in range(5):
        sockets = [server.connect() for _ in range(200)]
        for i, s in enumerate(sockets):
            if i % 3 == 0:
                s.sendall(b"PING\r\n")
            if i % 3 == 1:
                s.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, b"\x01\0\0\0\0\0\0\0")
            s.close()
        assert wire("PING") == "PONG"
    await_event("all are gone", lambda: int(
        server.info("clients", wire)["connected_clients"]) == 1)
    # Those that were reset before the server looked are not counted by everybody.
    assert int(server.info("stats", wire)["total_connections_received"]) >= 600


# ---- how long ------------------------------------------------------------------------------------


def test_timeout(server):
    """Idle clients are closed, and one that asks all the time is not. Where this test itself stood still for longer than
    the limit, nothing was seen. Who is held by CLIENT PAUSE is not idle."""
    held = server.wire()
    held("CLIENT", "PAUSE", 600000, "WRITE")
    held.send("SET", "k", "v")
    wire = server.wire()
    await_event("it is held", lambda: server.info("clients", wire)["blocked_clients"] == "1")
    server.config_set("timeout", "2")

    def only_idle_ones_are_closed():
        begin = last = time.monotonic()
        idle, half, busy = (server.wire() for _ in range(3))
        half.send_raw(b"*3\r\n$3\r\nSET\r\n")
        try:
            while time.monotonic() < begin + 3 or not (idle.is_closed(0.05) and half.is_closed(0.05)):
                sent = time.monotonic()
                assert busy("PING") == "PONG"
                last = sent
                assert last < begin + 60, "idle clients are not closed"
                time.sleep(0.1)
        except (Closed, OSError):
            assert time.monotonic() - last > 1.5, "a busy client was closed"
            return False
        return True
    await_event("idle clients are closed", only_idle_ones_are_closed)
    server.lift_idle_limit()
    server.wire()("CLIENT", "UNPAUSE")
    assert held.read() == "OK"


@pytest.mark.parametrize("settings, version, number, of_modules", [({}, b"8.8.0", 0x080800, 80800),
                                                                   ({"reported-redis-version": "7.4.0"}, b"7.4.0", 0x070400, 80000),
                                                                   ({"reported-redis-version": "8.10.2"}, b"8.10.2", 0x080a02, 81002)])
def test_the_reported_version(start, settings, version, number, of_modules):
    wire = start("one_shard", **settings).wire()
    body = "return {redis.REDIS_VERSION, redis.REDIS_VERSION_NUM}"
    wire("FUNCTION", "LOAD", f"#!lua name=l\nredis.register_function('f', function() {body} end)")
    assert wire("EVAL", body, 0) == wire("FCALL", "f", 0) == [version, number]
    assert b"redis_version:%s\r" % version in wire("INFO") and version in wire("HELLO") and version in wire("LOLWUT")
    assert {module[3] for module in wire("MODULE", "LIST")} == {of_modules} and b"ver=%d," % of_modules in wire("INFO", "modules")
