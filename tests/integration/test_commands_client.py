"""CLIENT and its subcommands, HELLO, RESET, SELECT, ECHO: over one proxy and over two."""
import contextlib
import os
import re
import socket
import threading
import time

import pytest

from servers import await_event
from wire import Closed, Connection

NAME_ERROR = "ERR Client names cannot contain spaces, newlines or special characters."


def fields_of(line):
    return dict(f.split("=", 1) for f in line.strip().split(" ") if "=" in f)


def client_list(wire, *words):
    return [fields_of(line) for line in wire("CLIENT", "LIST", *words).decode().strip().split("\n")
            if line.strip()]


@pytest.fixture
def wires(server):
    """Four connections, two on each proxy where there are two."""
    if server.proxies == 1:
        made = [server.wire() for _ in range(4)]
        for wire in made:
            wire("PING")  # so that it has been accepted
        return made
    found = server.wires_by_proxy(2)
    return [found[0][0], found[1][0], found[0][1], found[1][1]]


# ---- who is here ---------------------------------------------------------------------------------


def test_ids_are_unique_and_stay(wires):
    ids = [w("CLIENT", "ID") for w in wires]
    assert len(set(ids)) == 4 and all(i > 0 for i in ids)
    assert [w("CLIENT", "ID") for w in wires] == ids


def test_list_shows_everybody(server, wires):
    for i, wire in enumerate(wires):
        wire("CLIENT", "SETNAME", f"name{i}")
        wire("SELECT", i)
    wires[0]("GET", "k")
    listed = {c["name"]: c for c in client_list(wires[1])}
    assert {f"name{i}" for i in range(4)} <= set(listed)
    for i, wire in enumerate(wires):
        entry = listed[f"name{i}"]
        assert entry["id"] == str(wire("CLIENT", "ID"))
        assert entry["db"] == str(i)
        host, port = wire.sock.getsockname()
        assert entry["addr"] == f"{host}:{port}"
        assert entry["laddr"] == f"127.0.0.1:{server.port}"
        assert int(entry["age"]) < 60 and int(entry["idle"]) < 60
    assert listed["name0"]["cmd"] == "get"
    assert listed["name1"]["cmd"] == "client|list"
    assert listed["name3"]["cmd"] == "select"


def test_list_has_the_fields_of_redis(node, peer):
    ours = client_list(node.wire())[0]
    theirs = client_list(peer.wire())[0]
    if peer.version >= (8, 0):
        del theirs["io-thread"]  # Bulkhead has no I/O threads
    # Newer ones of 7.4 besides: lib-name, lib-ver, tot-net-in, ….
    assert set(theirs) <= set(ours), f"missing: {set(theirs) - set(ours)}"
    info = fields_of(node.wire()("CLIENT", "INFO").decode())
    assert set(theirs) <= set(info)


def test_list_shows_what_was_received(server):
    wire = server.wire()

    def qbuf():
        text = wire("CLIENT", "LIST").decode()
        return int(re.search(r" name=half .* qbuf=(\d+) ", text).group(1))

    for announced in (10000, 50000):
        s = server.connect()
        s.sendall(b"CLIENT SETNAME half\r\n")
        assert s.recv(5) == b"+OK\r\n"
        s.sendall(b"*2\r\n$4\r\nECHO\r\n$%d\r\n" % announced + b"x" * 9000)
        await_event("what was received is shown", lambda: qbuf() == 9000)
        s.close()
        await_alone(server, wire)


def test_list_can_be_filtered(wires):
    ids = [w("CLIENT", "ID") for w in wires]
    found = {c["id"] for c in client_list(wires[0], "ID", ids[1], ids[2])}
    assert found == {str(ids[1]), str(ids[2])}
    assert client_list(wires[0], "ID", 10**15) == []
    assert len(client_list(wires[0], "TYPE", "normal")) >= 4
    assert client_list(wires[0], "TYPE", "pubsub") == []
    assert wires[0].error("CLIENT", "LIST", "TYPE", "x") == "ERR Unknown client type 'x'"
    assert wires[0].error("CLIENT", "LIST", "ID", "x") == "ERR Invalid client ID"
    assert wires[0].error("CLIENT", "LIST", "WHAT") == "ERR syntax error"


def test_info_is_ones_own_line(wires):
    for wire in wires:
        wire("CLIENT", "SETNAME", "me")
        info = fields_of(wire("CLIENT", "INFO").decode())
        assert info["id"] == str(wire("CLIENT", "ID"))
        assert info["name"] == "me" and info["cmd"] == "client|info" and info["resp"] == "2"
        wire("CLIENT", "SETNAME", "")


def test_names(wire):
    assert wire("CLIENT", "GETNAME") is None
    assert wire("CLIENT", "SETNAME", "some-name:1") == "OK"
    assert wire("CLIENT", "GETNAME") == b"some-name:1"
    for bad in ("with blank", "with\nnewline", "with\x7f", "\x01"):
        assert wire.error("CLIENT", "SETNAME", bad) == NAME_ERROR
    assert wire("CLIENT", "GETNAME") == b"some-name:1"
    assert wire("CLIENT", "SETNAME", "") == "OK"
    assert wire("CLIENT", "GETNAME") is None


def test_library_names(node):
    wire = node.wire()
    assert wire("CLIENT", "SETINFO", "LIB-NAME", "redis-py") == "OK"
    assert wire("CLIENT", "SETINFO", "lib-ver", "1.2.3") == "OK"
    info = fields_of(wire("CLIENT", "INFO").decode())
    assert info["lib-name"] == "redis-py" and info["lib-ver"] == "1.2.3"
    assert wire.error("CLIENT", "SETINFO", "LIB-NAME", "a b").startswith("ERR LIB-NAME cannot contain")
    assert wire.error("CLIENT", "SETINFO", "WHAT", "x") == "ERR Unrecognized option 'WHAT'"


# ---- killing -------------------------------------------------------------------------------------


def is_gone(wire):
    return wire.is_closed()


def test_kill_by_id(wires):
    """From each proxy, whoever serves the victim."""
    for killer, victim in ((0, 1), (2, 3)):
        assert wires[killer]("CLIENT", "KILL", "ID", wires[victim]("CLIENT", "ID")) == 1
        assert is_gone(wires[victim])
    assert wires[0]("CLIENT", "KILL", "ID", 10**15) == 0


def test_kill_by_address(wires):
    host, port = wires[1].sock.getsockname()
    assert wires[0]("CLIENT", "KILL", f"{host}:{port}") == "OK"
    assert is_gone(wires[1])
    host, port = wires[2].sock.getsockname()
    assert wires[0]("CLIENT", "KILL", "ADDR", f"{host}:{port}") == 1
    assert is_gone(wires[2])
    assert wires[0].error("CLIENT", "KILL", f"{host}:{port}") == "ERR No such client"
    assert wires[0]("CLIENT", "KILL", "ADDR", f"{host}:{port}") == 0


def test_kill_everybody_else(server, wires):
    assert wires[0]("CLIENT", "KILL", "TYPE", "normal") >= 3
    for wire in wires[1:]:
        assert is_gone(wire)
    assert wires[0]("PING") == "PONG"
    await_event("only this one is left", lambda: int(
        server.info("clients", wires[0])["connected_clients"]) == 1)


def test_kill_includes_oneself_if_asked(server, wires):
    laddr = f"127.0.0.1:{server.port}"
    assert wires[0]("CLIENT", "KILL", "LADDR", laddr, "SKIPME", "no") >= 4
    for wire in wires:
        assert is_gone(wire)


def test_kill_oneself(wire):
    assert wire("CLIENT", "KILL", "ID", wire("CLIENT", "ID"), "SKIPME", "no") == 1
    assert is_gone(wire)


def test_kill_with_several_conditions(wires):
    host, port = wires[1].sock.getsockname()
    wrong = wires[2]("CLIENT", "ID")
    assert wires[0]("CLIENT", "KILL", "ADDR", f"{host}:{port}", "ID", wrong) == 0
    assert wires[0]("CLIENT", "KILL", "ADDR", f"{host}:{port}", "TYPE", "normal", "ID",
                    wires[1]("CLIENT", "ID")) == 1
    assert is_gone(wires[1])


def test_kill_errors(wire):
    assert wire.error("CLIENT", "KILL", "ID", "x") == "ERR client-id should be greater than 0"
    assert wire.error("CLIENT", "KILL", "TYPE", "x") == "ERR Unknown client type 'x'"
    assert wire.error("CLIENT", "KILL", "SKIPME", "x") == "ERR syntax error"
    assert wire.error("CLIENT", "KILL", "WHAT", "x") == "ERR syntax error"
    assert wire.error("CLIENT", "KILL", "USER", "nobody") == "ERR No such user 'nobody'"


def test_a_killed_clients_work_is_not_half_done(server):
    """Its pipeline is cut somewhere, but each command is done or not done."""
    killer, wire = server.wire(), server.wire()
    for round_ in range(10):
        victim = Connection(server.port)
        ident = victim("CLIENT", "ID")
        payload = [("MSET", "a", i, "b", i, "c", i, "d", i) for i in range(3000)]
        thread = threading.Thread(target=lambda v=victim: cut_off(v, payload))
        thread.start()
        killer("CLIENT", "KILL", "ID", ident)
        thread.join()
        victim.close()
        values = wire("MGET", "a", "b", "c", "d")
        assert len(set(values)) == 1, f"round {round_}: {values}"


def cut_off(victim, payload):
    with contextlib.suppress(OSError, Closed):
        victim.pipeline(payload)


# ---- replies on and off --------------------------------------------------------------------------


def test_reply_off_skip_on(wire):
    wire.send("CLIENT", "REPLY", "OFF")
    wire.send("SET", "k", "1")
    wire.send("INCR", "k")
    wire.send("NONSENSE")
    wire.send("CLIENT", "REPLY", "ON")
    assert wire.read() == "OK"
    assert wire("GET", "k") == b"2"
    wire.send("CLIENT", "REPLY", "SKIP")
    wire.send("INCR", "k")
    assert wire("GET", "k") == b"3"
    wire.send("CLIENT", "REPLY", "SKIP")
    wire.send("MGET", "k", "none", "other")
    assert wire("PING") == "PONG"
    assert wire.error("CLIENT", "REPLY", "x") == "ERR syntax error"


def test_reply_off_in_a_pipeline(wire):
    commands = [("SET", "k", "0"), ("CLIENT", "REPLY", "OFF")] + [("INCR", "k")] * 500 + \
        [("MSET", "a", "1", "b", "2"), ("CLIENT", "REPLY", "ON"), ("GET", "k"), ("CLIENT", "REPLY", "SKIP"),
         ("INCR", "k"), ("GET", "k")]
    for words in commands:
        wire.send(*words)
    assert [wire.read() for _ in range(4)] == ["OK", "OK", b"500", b"501"]
    assert wire("PING") == "PONG"


# ---- pause ---------------------------------------------------------------------------------------


@pytest.mark.parametrize("mode", ["ALL", "WRITE"])
def test_pause(wires, mode):
    setup, reader, writer, other = wires
    setup("SET", "k", "1")
    # ALL also holds the command that would end it.
    begin = time.monotonic()
    assert setup("CLIENT", "PAUSE", 60000 if mode == "WRITE" else 1500, mode) == "OK"
    writer.send("INCR", "k")
    other.send("MSET", "k", "5", "l", "6")
    if mode == "WRITE":
        assert reader("GET", "k") == b"1"
        assert reader("PING") == "PONG"
        assert writer.try_read(0.1) is None
        assert setup("CLIENT", "UNPAUSE") == "OK"
    else:
        reader.send("GET", "k")
        assert reader.read() in (b"1", b"2", b"5", b"6")
        assert time.monotonic() - begin > 1.4
    assert writer.read() in (2, 6)
    assert other.read() == "OK"


def test_scripts_that_only_read_run_during_a_pause(wires):
    """Also those of which the command line does not tell it."""
    setup, reader, writer, other = wires
    setup("FUNCTION", "LOAD", "REPLACE", "#!lua name=l\nredis.register_function{function_name='reads', "
          "callback=function() return 'f' end, flags={'no-writes'}}\n"
          "redis.register_function('writes', function() return redis.call('SET', 'k', '1') end)")
    reads = setup("SCRIPT", "LOAD", "#!lua flags=no-writes\nreturn 's'")
    writes = setup("SCRIPT", "LOAD", "return redis.call('SET', 'k', '1')")
    setup("CLIENT", "PAUSE", 60000, "WRITE")
    writer.send("EVALSHA", writes, 0)
    other.send("FCALL", "writes", 0)
    for _ in range(2):
        assert reader("EVALSHA", reads, 0) == b"s"
        assert reader("FCALL", "reads", 0) == b"f"
    assert reader("GET", "k") is None
    setup("CLIENT", "UNPAUSE")
    assert writer.read() == other.read() == "OK"


def test_unpause(wires):
    begin = time.monotonic()
    wires[0]("CLIENT", "PAUSE", 30000, "WRITE")
    wires[1].send("SET", "k", "1")
    wires[3].send("MSET", "a", "1", "b", "2", "c", "3")
    assert wires[1].try_read(0.1) is None
    assert wires[2]("CLIENT", "UNPAUSE") == "OK"
    assert wires[1].read() == "OK"
    assert wires[3].read() == "OK"
    assert time.monotonic() - begin < 30


def test_paused_writes_keep_their_order(wires):
    wires[0]("CLIENT", "PAUSE", 200, "WRITE")
    wires[1].send("SET", "k", "1")
    wires[1].send("GET", "k")
    wires[1].send("INCR", "k")
    assert [wires[1].read() for _ in range(3)] == ["OK", b"1", 2]


def test_who_leaves_during_a_pause_writes_nothing_after_it(server, wires):
    wires[0]("CLIENT", "PAUSE", 60000, "WRITE")
    wires[1].send("SET", "k", "1")
    await_event("it is held", lambda: server.info("clients", wires[0])["blocked_clients"] == "1")
    wires[1].close()
    await_event("it is gone", lambda: server.info("clients", wires[0])["blocked_clients"] == "0")
    wires[0]("CLIENT", "UNPAUSE")
    assert wires[2]("GET", "k") is None


def test_pause_errors(wire):
    assert wire.error("CLIENT", "PAUSE", "x") == "ERR timeout is not an integer or out of range"
    assert wire.error("CLIENT", "PAUSE", "-1") == "ERR timeout is negative"
    assert wire.error("CLIENT", "PAUSE", "10", "x") == \
        "ERR CLIENT PAUSE mode must be WRITE or ALL"


def test_a_short_pause_does_not_end_a_long_one(wires):
    begin = time.monotonic()
    wires[0]("CLIENT", "PAUSE", 400, "WRITE")
    wires[2]("CLIENT", "PAUSE", 1, "WRITE")
    assert wires[1]("SET", "k", "1") == "OK"
    assert time.monotonic() - begin > 0.39


def expire_many(server, wire, count=200):
    """Keys on all shards that have expired, as the server itself says, and that nobody has asked for since
    but the last one. Nothing looks for expired keys meanwhile."""
    wire("DEBUG", "SET-ACTIVE-EXPIRE", 0)
    wire.pipeline([("SET", f"gone{i}", "v", "PX", 1) for i in range(count)])
    wire("SET", "last", "v", "PX", 30)
    await_event("the last key has expired", lambda: wire("GET", "last") is None)
    assert int(server.info("keyspace", wire)["db0"].split(",")[0][5:]) >= count


def test_nothing_expires_during_a_pause(server, wires):
    """Neither by the search for expired keys nor because somebody asks; yet they are not seen."""
    begin, observer, end, _ = wires
    expire_many(server, begin)
    server.config_set("hz", "100", begin)
    assert begin("CLIENT", "PAUSE", 60000, "WRITE") == "OK"
    size = begin("DBSIZE")
    assert size >= 200
    before = server.info("stats", observer)["expired_keys"]
    begin("DEBUG", "SET-ACTIVE-EXPIRE", 1)
    names = [f"gone{i}" for i in range(200)]
    assert observer("MGET", *names) == [None] * 200
    assert observer("EXISTS", *names) == 0 and observer("TTL", "gone7") == -2
    assert observer("TYPE", "gone1") == "none" and observer("DUMP", "gone2") is None
    assert observer("KEYS", "*") == []
    # Redis 7.0 looks for a key that has not expired until the pause is over.
    assert server.is_redis or observer("RANDOMKEY") is None
    # Some thirty rounds of the search, had it not stopped.
    time.sleep(0.3)
    assert observer("DBSIZE") == size
    assert server.info("stats", observer)["expired_keys"] == before
    assert end("CLIENT", "UNPAUSE") == "OK"
    await_event("it goes on when the pause is over", lambda: observer("DBSIZE") == 0)
    assert int(server.info("stats", observer)["expired_keys"]) == int(before) + size


def test_nothing_is_evicted_during_a_pause(server, wires):
    begin, observer, end, writer = wires
    # Random, because compression would make room too.
    begin.pipeline([("SET", f"k{i}", os.urandom(1000)) for i in range(4000)])
    server.config_set("maxmemory-policy", "allkeys-random", begin)
    assert begin("CLIENT", "PAUSE", 60000, "WRITE") == "OK"
    server.config_set("maxmemory", "3000000", begin)
    writer.send("SET", "one", "more")
    time.sleep(0.3)
    assert observer("DBSIZE") == 4000
    assert server.info("stats", observer)["evicted_keys"] == "0"
    assert end("CLIENT", "UNPAUSE") == "OK"
    assert writer.read() == "OK"
    await_event("room is made when the pause is over", lambda: observer("DBSIZE") < 4000)


def test_idle_shards_evict_right_after_a_pause(start):
    """Otherwise the writer's shard gives up all its keys, and then refuses writes."""
    wire = start("four_shards", hz=1, maxmemory_policy="allkeys-random").wire()
    wire.pipeline([("SET", f"k{i}", "x" * 1000) for i in range(4000)])
    assert wire("CLIENT", "PAUSE", 60000, "WRITE") == "OK"
    wire("CONFIG", "SET", "maxmemory", "2000000")
    assert len(wire("KEYS", "*")) == 4000  # every worker sees the pause
    assert wire("CLIENT", "UNPAUSE") == "OK"
    for _ in range(200):
        assert wire("SET", "one", "more") == "OK"


def test_a_pause_survives_a_proxy(start, kind):
    """The next generation of a proxy goes on with the pause, whether or not another one can tell it."""
    if kind == "redis":
        pytest.skip("has no proxies")
    node = start(kind)
    old = node.wire()
    old("SET", "k", "1")
    old("CLIENT", "PAUSE", 60000, "WRITE")
    for slot in range(node.proxies):
        node.ctl("restart", "proxy", str(slot))
    wires = [w for [w] in node.wires_by_proxy()]
    for wire in wires:
        wire.send("INCR", "k")
    for wire in wires:
        assert wire.try_read(0.2) is None
    reader = node.wire()
    assert reader("GET", "k") == b"1"
    assert reader("CLIENT", "UNPAUSE") == "OK"
    assert sorted(w.read() for w in wires) == list(range(2, 2 + len(wires)))
    assert reader("CLIENT", "PAUSE", 30, "ALL") == "OK"
    assert reader("GET", "k") is not None


# ---- the rest ------------------------------------------------------------------------------------


def test_small_subcommands(wire):
    assert wire("CLIENT", "NO-EVICT", "on") == "OK"
    assert "e" in fields_of(wire("CLIENT", "INFO").decode())["flags"]
    assert wire("CLIENT", "NO-EVICT", "off") == "OK"
    assert wire.error("CLIENT", "NO-EVICT", "x") == "ERR syntax error"
    assert wire("CLIENT", "GETREDIR") == -1
    assert wire("CLIENT", "UNBLOCK", 12345) == 0
    assert wire("CLIENT", "UNBLOCK", wire("CLIENT", "ID")) == 0
    assert wire.error("CLIENT", "UNBLOCK", "x") == "ERR value is not an integer or out of range"
    assert len(wire("CLIENT", "HELP")) > 10
    assert wire.error("CLIENT", "WHAT") == "ERR unknown subcommand 'WHAT'. Try CLIENT HELP."
    assert wire.error("CLIENT") == "ERR wrong number of arguments for 'client' command"


def test_no_touch(node):
    wire = node.wire()
    wire("SET", "k", "v")
    wire("RESTORE", "idle", 0, wire("DUMP", "k"), "IDLETIME", 700)
    assert wire("CLIENT", "NO-TOUCH", "on") == "OK"
    for _ in range(40):
        wire("GET", "idle")
        wire("STRLEN", "idle")
    assert wire("OBJECT", "IDLETIME", "idle") >= 700
    assert wire("CLIENT", "NO-TOUCH", "off") == "OK"
    await_event("reads count again", lambda: (
        wire("GET", "idle"), wire("OBJECT", "IDLETIME", "idle") < 700)[1])


def test_one_get_ends_the_idle_time(node):
    wire = node.wire()
    wire("SET", "k", "v")
    names = [f"idle{i}" for i in range(4)]
    for name in names:
        wire("RESTORE", name, 0, wire("DUMP", "k"), "IDLETIME", 700)
        assert wire("GET", name) == b"v"
    await_event("their shards know", lambda: all(wire("OBJECT", "IDLETIME", name) < 700 for name in names))


def test_hello(server):
    wire = server.wire()
    reply = wire("HELLO")
    hello = dict(zip(reply[::2], reply[1::2]))
    assert hello[b"proto"] == 2 and hello[b"server"] == b"redis" and hello[b"role"] == b"master"
    assert hello[b"id"] == wire("CLIENT", "ID") and hello[b"modules"] == wire("MODULE", "LIST")
    assert hello[b"mode"] == b"standalone"
    assert re.match(rb"\d+\.\d+\.\d+$", hello[b"version"])
    hello = wire("HELLO", 3, "SETNAME", "me")
    assert isinstance(hello, dict) and hello[b"proto"] == 3
    assert wire("CLIENT", "GETNAME") == b"me"
    assert wire("GET", "none") is None
    assert wire.error("HELLO", 4) == "NOPROTO unsupported protocol version"
    assert wire.error("HELLO", 1) == "NOPROTO unsupported protocol version"
    assert wire.error("HELLO", "x") == "ERR Protocol version is not an integer or out of range"
    assert isinstance(wire("HELLO"), dict)
    assert isinstance(wire("HELLO", 2), list)


def test_reset(server):
    wire = server.wire()
    wire("SELECT", 5)
    wire("CLIENT", "SETNAME", "x")
    wire("HELLO", 3)
    wire.send("CLIENT", "REPLY", "OFF")
    wire.send("RESET")
    wire.send("PING")
    # RESET turns replies on again and answers.
    assert wire.read() == "RESET"
    assert wire.read() == "PONG"
    info = fields_of(wire("CLIENT", "INFO").decode())
    assert info["db"] == "0" and info["name"] == "" and info["resp"] == "2" and info["flags"] == "N"


def test_ping_and_echo(wire):
    assert wire("PING") == "PONG"
    assert wire("PING", "x") == b"x"
    assert wire("PING", "") == b""
    assert wire.error("PING", "a", "b") == "ERR wrong number of arguments for 'ping' command"
    assert wire("ECHO", b"\x00\r\n") == b"\x00\r\n"
    assert wire.error("ECHO") == "ERR wrong number of arguments for 'echo' command"


# ---- clients that take too much ------------------------------------------------------------------


def await_alone(server, wire):
    """The other client has been closed."""
    await_event("the server closes the other connection", lambda: int(
        server.info("clients", wire)["connected_clients"]) == 1)
    assert wire("PING") == "PONG"


def hoard(server, megabytes):
    """A command that never ends, in small arguments."""
    s = server.connect()
    with contextlib.suppress(OSError):
        s.sendall(b"*100000000\r\n")
        for _ in range(megabytes):
            s.sendall((b"$1000\r\n" + b"x" * 1000 + b"\r\n") * 1000)
    return s


def be_lazy(server, replies):
    """Asks for replies of 100 KB and reads none."""
    s = server.connect()
    s.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
    s.sendall(b"PING\r\n")
    assert s.recv(7) == b"+PONG\r\n"  # it has been accepted
    s.settimeout(5)  # a server that has closed it, or waits, takes no more
    with contextlib.suppress(OSError):
        s.sendall(b"GET long\r\n" * replies)
    return s


def test_the_greediest_client_is_evicted(server):
    wire, modest = server.wire(), server.wire()
    modest("PING")
    server.config_set("maxmemory-clients", str(20 << 20), wire)
    s = hoard(server, 60)
    await_event("a client is evicted", lambda: int(
        server.info("stats", wire)["evicted_clients"]) == 1)
    assert modest("PING") == "PONG"
    await_event("only that one is gone", lambda: int(
        server.info("clients", wire)["connected_clients"]) == 2)
    s.close()


def test_the_query_buffer_has_a_limit(server):
    wire = server.wire()
    server.config_set("client-query-buffer-limit", str(2 << 20), wire)
    s = server.connect()
    with contextlib.suppress(OSError):
        # Held in the query buffer, not in arguments of their own: one line after the other.
        s.sendall(b"*1000000\r\n" + b"$30000\r\n" + b"x" * 30000)
        for _ in range(300):
            s.sendall(b"\r\n$30000\r\n" + b"x" * 30000)
    if server.is_redis:
        s.close()
    await_alone(server, wire)
    s.close()


def test_output_has_a_limit(server):
    wire = server.wire()
    server.config_set("client-output-buffer-limit", "normal 3mb 0 0", wire)
    wire("SET", "long", "x" * 100000)
    s = be_lazy(server, 2000)
    await_alone(server, wire)
    s.close()


def test_a_reply_over_the_limit_is_not_sent(server):
    """However fast the client reads."""
    wire = server.wire()
    server.config_set("client-output-buffer-limit", "normal 100000 0 0", wire)
    wire("SET", "long", "x" * 150000)
    s = server.connect()
    s.sendall(b"GET long\r\n")
    with contextlib.suppress(ConnectionResetError):
        assert s.recv(100) == b""
    s.close()


def test_output_has_a_soft_limit(server):
    """A client that stays above it for a second is closed, though nothing more is written to it."""
    wire = server.wire()
    server.config_set("client-output-buffer-limit", "normal 0 1mb 1", wire)
    wire("SET", "long", "x" * 100000)
    begin = time.monotonic()
    s = be_lazy(server, 200)
    await_alone(server, wire)
    assert time.monotonic() - begin > 0.9
    s.close()


def test_an_idle_connection_frees_its_buffers(node):
    idle, wire = node.wire(), node.wire()
    number, value = idle("CLIENT", "ID"), b"x" * 30000
    idle("SET", "page", value)
    idle("EXISTS", *range(1000))
    assert idle("GET", "page") == value
    await_event("the buffers are freed",
                lambda: int(wire("CLIENT", "LIST", "ID", number).split(b"tot-mem=")[1].split()[0]) < 4000)
    assert idle("GET", "page") == value
