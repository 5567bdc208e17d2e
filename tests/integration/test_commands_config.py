"""CONFIG GET, SET, RESETSTAT, REWRITE; over all proxies; with and without a configuration file."""
import os
import signal
from pathlib import Path

import pytest

from servers import await_event
from wire import Connection, ReplyError

NO_FILE = "ERR The server is running without a config file"


def test_get(wire):
    assert wire("CONFIG", "GET", "maxmemory-policy") == [b"maxmemory-policy", b"noeviction"]
    assert wire("CONFIG", "GET", "MaxMemory-Policy") == [b"MaxMemory-Policy", b"noeviction"]
    assert wire("CONFIG", "GET", "no-such-thing") == []
    assert wire("CONFIG", "GET", "no*such") == []
    found = wire("CONFIG", "GET", "maxmemory*")
    assert {b"maxmemory", b"maxmemory-policy", b"maxmemory-samples"} <= set(found[::2])
    both = wire("CONFIG", "GET", "timeout", "hz")
    assert dict(zip(both[::2], both[1::2])) == {b"timeout": b"0", b"hz": b"10"}
    same = wire("CONFIG", "GET", "timeout", "time*t", "timeout")
    assert same == [b"timeout", b"0"]
    everything = wire("CONFIG", "GET", "*")
    names = everything[::2]
    assert len(names) == len(set(names)) > 30
    assert {b"port", b"bind", b"dir", b"maxclients", b"databases", b"slowlog-max-len"} <= set(names)


def test_get_in_resp3(server):
    wire = server.wire(resp=3)
    assert wire("CONFIG", "GET", "timeout") == {b"timeout": b"0"}
    assert wire("CONFIG", "GET", "nothing") == {}


def test_set(server):
    wire = server.wire()
    for name, values in {"timeout": ["5000", "0"], "maxmemory-samples": ["7", "5"], "hz": ["20", "10"],
                         "slowlog-log-slower-than": ["-1", "0", "10000"], "slowlog-max-len": ["0", "128"],
                         "maxmemory-policy": ["allkeys-lru", "volatile-ttl", "noeviction"],
                         "latency-tracking": ["no", "yes"], "tcp-keepalive": ["0", "300"],
                         "protected-mode": ["no", "yes"], "lfu-decay-time": ["3", "1"]}.items():
        server.config_set(name, values[0], wire)
        for value in values:
            assert wire("CONFIG", "SET", name, value) == "OK"
            assert wire("CONFIG", "GET", name) == [name.encode(), value.encode()]


@pytest.mark.parametrize("text, number", [("100mb", 104857600), ("1GB", 1 << 30), ("2k", 2000),
                                          ("2kb", 2048), ("123456789", 123456789), ("1m", 1000000)])
def test_memory_values(server, text, number):
    server.config_set("maxmemory", text)
    assert server.wire()("CONFIG", "GET", "maxmemory") == [b"maxmemory", b"%d" % number]


def test_several_at_once_or_none(server):
    wire = server.wire()
    server.config_set("timeout", "0", wire)
    server.config_set("hz", "10", wire)
    assert wire("CONFIG", "SET", "timeout", 1111, "hz", 33) == "OK"
    assert wire("CONFIG", "GET", "timeout", "hz") in (
        [b"timeout", b"1111", b"hz", b"33"], [b"hz", b"33", b"timeout", b"1111"])
    assert isinstance(wire.any("CONFIG", "SET", "timeout", 2222, "hz", "many"), ReplyError)
    assert isinstance(wire.any("CONFIG", "SET", "timeout", 2222, "no-such", "1"), ReplyError)
    assert isinstance(wire.any("CONFIG", "SET", "timeout", 2222, "timeout", 3333), ReplyError)
    assert isinstance(wire.any("CONFIG", "SET", "timeout", 2222, "databases", 3), ReplyError)
    assert wire("CONFIG", "GET", "timeout") == [b"timeout", b"1111"]


def test_refused_values(wire):
    refused = [("timeout", "-1"), ("timeout", "x"), ("timeout", ""), ("timeout", str(2**63)),
               ("maxmemory-policy", "what"), ("maxmemory", "1xb"), ("maxmemory", "-1"),
               ("protected-mode", "maybe"), ("maxmemory-samples", "0"), ("latency-tracking", "2"),
               ("maxclients", "0"), ("slowlog-max-len", "-1"), ("hz", "x"),
               ("client-output-buffer-limit", "normal 1 2"), ("client-output-buffer-limit", "what 0 0 0"),
               ("bind", "not an address"), ("databases", "3"), ("port", "x")]
    for name, value in refused:
        before = wire("CONFIG", "GET", name)
        text = wire.error("CONFIG", "SET", name, value)
        assert text.startswith("ERR") and "CONFIG SET" in text, (name, value, text)
        assert wire("CONFIG", "GET", name) == before
    assert wire.error("CONFIG", "SET", "no-such", "1") == \
        "ERR Unknown option or number of arguments for CONFIG SET - 'no-such'"
    assert wire.error("CONFIG", "SET", "timeout") == \
        "ERR wrong number of arguments for 'config|set' command"
    assert wire.error("CONFIG", "SET", "timeout", "1", "hz") == "ERR syntax error"
    assert wire.error("CONFIG", "GET") == "ERR wrong number of arguments for 'config|get' command"
    assert len(wire("CONFIG", "HELP")) > 5


REFUSED_TOGETHER = {
    ("save", "900"): "Invalid save parameters",
    ("proto-max-bulk-len", "3gb"): "an argument of proto-max-bulk-len = 3221225472 bytes needs slab-bytes of at "
                                   "least 8589934592, which is 4294967296",
}


def test_what_this_version_cannot_do_is_refused(node):
    wire = node.wire()
    cases = dict(REFUSED_TOGETHER)
    least = (2 + 4 * (node.shards + node.proxies)) << 20
    cases["node-memory", str(least - 1)] = f"argument must be 0 or at least {least}, which {node.shards} shards " \
        f"and {node.proxies} proxies need without any data"
    for (name, value), why in cases.items():
        before = wire("CONFIG", "GET", name)
        assert wire.error("CONFIG", "SET", name, value) == \
            f"ERR CONFIG SET failed (possibly related to argument '{name}') - {why}"
        assert wire("CONFIG", "GET", name) == before
    assert wire("CONFIG", "SET", "save", "", "appendonly", "no") == "OK"
    assert wire("CONFIG", "GET", "save") + wire("CONFIG", "GET", "appendonly") == \
        [b"save", b"", b"appendonly", b"no"]
    node.config_set("node-memory", str(least), wire)


def test_output_buffer_limits_merge(server):
    wire = server.wire()
    server.config_set("client-output-buffer-limit", "normal 0 0 0", wire)
    wire("CONFIG", "SET", "client-output-buffer-limit", "normal 1mb 2mb 60")
    wire("CONFIG", "SET", "client-output-buffer-limit", "pubsub 3mb 1mb 10 normal 5mb 0 0")
    text = wire("CONFIG", "GET", "client-output-buffer-limit")[1].decode()
    assert text.startswith("normal 5242880 0 0 ")
    assert text.endswith("pubsub 3145728 1048576 10")
    wire("CONFIG", "SET", "client-output-buffer-limit", "normal 0 0 0 pubsub 33554432 8388608 60")


def test_both_proxies_know_at_once(big_node):
    """CONFIG SET returns when every proxy has the value, whichever was asked."""
    wires = [w for [w] in big_node.wires_by_proxy()]
    big_node.config_set("timeout", "0", wires[0])
    for i in range(30):
        value = b"%d" % (1000 + i)
        wires[i % 2]("CONFIG", "SET", "timeout", value)
        for wire in wires:
            assert wire("CONFIG", "GET", "timeout") == [b"timeout", value]


def test_shards_know_at_once(big_node):
    """A setting that workers act on counts for the next command."""
    wires = [w for [w] in big_node.wires_by_proxy()]
    big_node.config_set("maxmemory-policy", "noeviction", wires[0])
    wires[0]("MSET", *[w for i in range(20) for w in (f"k{i}", "v")])
    for i in range(20):
        wires[0]("CONFIG", "SET", "maxmemory-policy", "allkeys-lfu")
        assert isinstance(wires[1]("OBJECT", "FREQ", f"k{i}"), int)
        wires[1]("CONFIG", "SET", "maxmemory-policy", "noeviction")
        assert "LFU" in wires[0].error("OBJECT", "FREQ", f"k{i}")


def test_two_clients_set_at_the_same_time(big_node):
    """Through both proxies at once: afterwards all agree on one of the two values."""
    wires = [w for [w] in big_node.wires_by_proxy()]
    big_node.config_set("timeout", "0", wires[0])
    for i in range(20):
        for j, wire in enumerate(wires):
            wire.send("CONFIG", "SET", "timeout", 5000 + 10 * i + j)
        for wire in wires:
            reply = wire.read()
            assert reply == "OK" or isinstance(reply, ReplyError), reply
        await_event("both proxies agree", lambda: len(
            {w("CONFIG", "GET", "timeout")[1] for w in wires}) == 1)


def test_resetstat(server):
    wire = server.wire()
    for _ in range(20):
        wire("GET", "none")
    wire.any("NONSENSE")
    assert int(server.info("stats", wire)["keyspace_misses"]) >= 20
    assert wire("CONFIG", "RESETSTAT") == "OK"
    stats = server.info("stats", wire)
    assert int(stats["keyspace_misses"]) == 0
    assert int(stats["total_commands_processed"]) < 20  # what shards do by themselves counts as well
    assert int(stats["total_error_replies"]) == 0
    assert "cmdstat_get" not in server.info("commandstats", wire)


def test_resetstat_reaches_all_roles(big_node):
    """Before it is answered."""
    wires = [w for [w] in big_node.wires_by_proxy()]
    for wire in wires:
        wire.pipeline([("GET", f"none{i}") for i in range(100)])
    other = big_node.pid("proxy", 1)
    os.kill(other, signal.SIGSTOP)
    try:
        wires[0].send("CONFIG", "RESETSTAT")
        assert wires[0].try_read(0.1) is None
    finally:
        os.kill(other, signal.SIGCONT)
    assert wires[0].read() == "OK"
    for wire in wires:
        assert int(big_node.info("stats", wire)["keyspace_misses"]) == 0


# ---- REWRITE and the file ------------------------------------------------------------------------


def test_rewrite_without_a_file(node):
    node.expect_errors("CONFIG REWRITE")
    assert node.wire().error("CONFIG", "REWRITE") == NO_FILE


CONFIG = """# The operator's own words stay.
[server]
timeout = 77
; this one too
maxmemory-policy = allkeys-lru
enable-debug-command = yes

[cluster]
spin-usec = 5
"""


@pytest.fixture
def configured(start):
    server = start("four_shards", config=CONFIG)
    return server, server.directory / "bulkhead.conf"


def test_rewrite(configured):
    server, path = configured
    wires = [w for [w] in server.wires_by_proxy()]
    assert wires[0]("CONFIG", "GET", "timeout") == [b"timeout", b"77"]
    assert wires[0]("CONFIG", "SET", "timeout", "88", "slowlog-max-len", "9") == "OK"
    assert wires[1]("CONFIG", "REWRITE") == "OK"
    text = path.read_text()
    assert "timeout = 88" in text and "timeout = 77" not in text
    assert "# The operator's own words stay." in text and "; this one too" in text
    assert "slowlog-max-len = 9" in text and "maxmemory-policy = allkeys-lru" in text
    assert not [p for p in path.parent.iterdir() if "tmp" in p.name], "a temporary file is left"
    assert wires[1]("CONFIG", "REWRITE") == "OK"
    assert path.read_text() == text, "a second rewrite changes the file"


def test_a_rewritten_file_starts_the_same_server(configured, start):
    server, path = configured
    wire = server.wire()
    odd = " leading and trailing ; # = \"quotes\" [brackets] "
    wire("CONFIG", "SET", "timeout", "4321")
    wire("CONFIG", "SET", "maxmemory", "123mb")
    wire("CONFIG", "SET", "client-output-buffer-limit", "normal 9mb 8mb 7")
    wire("CONFIG", "SET", "requirepass", odd)
    wire("CONFIG", "REWRITE")
    wanted = wire("CONFIG", "GET", "*")
    other = start("four_shards", config=path.read_text())
    wire = other.wire()
    assert wire("AUTH", odd) == "OK"
    got = wire("CONFIG", "GET", "*")
    differing = {a: (b, c) for a, b, c in zip(wanted[::2], wanted[1::2], got[1::2])
                 if b != c and a not in (b"port", b"dir", b"arena-gib")}
    # arena-gib is worked out from maxmemory, which was another one when the first server started.
    assert not differing


def test_a_value_cannot_smuggle_a_line_into_the_file(configured):
    """The class of CVEs where CONFIG SET with a newline and REWRITE write settings of one's own."""
    server, path = configured
    wire = server.wire()
    for value in (b"a\nenable-debug-command = yes", b"a\r\n[server]\nport = 1", b"a\x00b", b"\n", b"x\n"):
        reply = wire.any("CONFIG", "SET", "requirepass", value)
        if reply == "OK":
            assert wire("AUTH", value) == "OK"
        wire("CONFIG", "REWRITE")
        lines = path.read_text().splitlines()
        assert sum(line.startswith(("enable-debug-command", "#enable-debug")) for line in lines) == 1
        assert "port = 1" not in lines
        wire("CONFIG", "SET", "requirepass", "")


def test_rewrite_into_a_folder_that_cannot_be_written(configured):
    if os.geteuid() == 0:
        pytest.skip("root may write everywhere")
    server, path = configured
    path.parent.chmod(0o500)
    try:
        assert server.wire().error("CONFIG", "REWRITE").startswith("ERR")
    finally:
        path.parent.chmod(0o700)


def test_reload_by_sighup(configured):
    server, path = configured
    wire = server.wire()
    path.write_text(CONFIG.replace("timeout = 77", "timeout = 99"))
    server.process.send_signal(signal.SIGHUP)
    await_event("the new value counts",
                lambda: wire("CONFIG", "GET", "timeout") == [b"timeout", b"99"])


def test_reload_of_a_bad_file_changes_nothing(configured):
    server, path = configured
    wire = server.wire()
    server.expect_errors(r"bulkhead\.conf", "reload", "configuration")
    path.write_text(CONFIG.replace("timeout = 77", "timeout = 99\nno-such-setting = 1"))
    server.process.send_signal(signal.SIGHUP)
    await_event("the log says why", lambda: "no-such-setting" in server.log())
    assert wire("CONFIG", "GET", "timeout") == [b"timeout", b"77"]
    assert wire("PING") == "PONG"


def test_a_new_connection_sees_the_value_too(server):
    server.config_set("timeout", "777")
    for _ in range(10):
        wire = Connection(server.port)
        assert wire("CONFIG", "GET", "timeout") == [b"timeout", b"777"]
        wire.close()


def test_dir_is_absolute(server):
    name, value = server.wire()("CONFIG", "GET", "dir")
    assert name == b"dir" and Path(value.decode()).resolve() == server.directory.resolve()
