"""INFO, SLOWLOG, LATENCY, MONITOR, MEMORY, DEBUG, TIME, LOLWUT, ROLE, SHUTDOWN: over one proxy and two."""
import re
import socket
import threading
import time

import pytest

import harness
from servers import MIB, await_event, keys_on
from wire import Connection, ReplyError, encode

LCS_PAIRS = harness.long_or_short(5500, 2000)  # LCS of two strings of so many pairs keeps a shard busy

# ---- INFO ----------------------------------------------------------------------------------------

# Fields that monitoring systems read; all of redis 7.0's in these sections must be there.
SECTIONS = ["server", "clients", "memory", "stats", "replication", "cpu", "cluster", "keyspace"]
# Of these fields Bulkhead has no counterpart.
WITHOUT_COUNTERPART = {
    "server": {"redis_git_sha1", "redis_git_dirty", "redis_build_id", "executable", "config_file",
               "process_supervised", "gcc_version", "atomicvar_api"},
    "clients": {"client_recent_max_input_buffer", "client_recent_max_output_buffer",
                "clients_in_timeout_table", "total_blocking_keys", "total_blocking_keys_on_nokey"},
    "memory": {"used_memory_startup", "allocator_active", "allocator_frag_ratio", "allocator_frag_bytes",
               "allocator_rss_ratio", "allocator_rss_bytes", "rss_overhead_ratio",
               "rss_overhead_bytes", "used_memory_lua", "used_memory_vm_eval",
               "used_memory_lua_human", "used_memory_scripts_eval", "number_of_cached_scripts",
               "number_of_functions", "number_of_libraries", "used_memory_vm_functions",
               "used_memory_vm_total", "used_memory_vm_total_human", "used_memory_functions",
               "used_memory_scripts", "used_memory_scripts_human", "mem_not_counted_for_evict"},
    "stats": {"slave_expires_tracked_keys", "expired_stale_perc",
              "unexpected_error_replies", "dump_payload_sanitizations",
              "io_threaded_reads_processed", "io_threaded_writes_processed",
              "instantaneous_input_repl_kbps", "instantaneous_output_repl_kbps",
              "total_eviction_exceeded_time",
              "current_eviction_exceeded_time", "reply_buffer_shrinks", "reply_buffer_expands",
              "pubsubshard_channels"},
    "cpu": {"used_cpu_sys_main_thread", "used_cpu_user_main_thread"},
}
# The same for later fields, by the version of Redis that added them.
NEWER_WITHOUT_COUNTERPART = {
    (7, 2): {"listener0", "eventloop_cycles", "eventloop_duration_sum", "eventloop_duration_cmd_sum",
             "instantaneous_eventloop_cycles_per_sec", "instantaneous_eventloop_duration_usec"},
    (7, 4): {"allocator_muzzy", "mem_overhead_db_hashtable_rehashing"},
    (8, 0): {"mem_replica_full_sync_buffer"},
}


def test_info_has_redis_fields(node, peer):
    ours, theirs = node.wire(), peer.wire()
    for one in (ours, theirs):
        one("SET", "k", "v", "EX", 1000)
    missing = {}
    for section in SECTIONS:
        lacks = set(peer.info(section, theirs)) - set(node.info(section, ours)) - \
            WITHOUT_COUNTERPART.get(section, set()) - peer.select(NEWER_WITHOUT_COUNTERPART)
        if lacks:
            missing[section] = sorted(lacks)
    assert not missing


def test_info_sections(server):
    wire = server.wire()
    text = wire("INFO").decode()
    assert text.endswith("\r\n")
    headings = re.findall(r"^# (\w+)\r$", text, re.M)
    for heading in ("Server", "Clients", "Memory", "Persistence", "Stats", "Replication", "CPU",
                    "Modules", "Errorstats", "Cluster", "Keyspace"):
        assert heading in headings
    assert "Commandstats" not in headings
    everything = re.findall(r"^# (\w+)\r$", wire("INFO", "everything").decode(), re.M)
    assert "Commandstats" in everything and "Latencystats" in everything
    assert re.findall(r"^# (\w+)\r$", wire("INFO", "server", "CPU").decode(), re.M) == ["Server", "CPU"]
    assert wire("INFO", "nothing") == b""
    assert wire("INFO", "default").decode().count("# Server") == 1


def test_info_server_tells_the_truth(server):
    wire = server.wire()
    info = server.info("server", wire)
    assert info["tcp_port"] == str(server.port)
    assert info["redis_mode"] == "standalone"
    assert int(info["process_id"]) == server.process.pid
    assert int(info["uptime_in_seconds"]) < 3600
    assert abs(int(info["server_time_usec"]) / 1e6 - time.time()) < 30
    assert re.match(r"[0-9a-f]{40}$", info["run_id"])


def test_info_counts(server):
    wire = server.wire()
    for i in range(30):
        wire("SET", f"k{i}", "v")
    for i in range(40):
        wire("GET", f"k{i}")
    for _ in range(5):
        wire.any("NONSENSE")
    wire.any("INCR", "k1")
    wire.any("GET")
    stats = server.info("stats", wire)
    assert int(stats["keyspace_hits"]) == 30
    assert int(stats["keyspace_misses"]) == 10
    assert int(stats["total_error_replies"]) == 7
    assert 71 <= int(stats["total_commands_processed"]) <= 90
    assert int(stats["total_net_input_bytes"]) > 1000
    commands = server.info("commandstats", wire)
    get = dict(f.split("=") for f in commands["cmdstat_get"].split(","))
    assert get["calls"] == "40" and get["rejected_calls"] == "1" and get["failed_calls"] == "0"
    incr = dict(f.split("=") for f in commands["cmdstat_incr"].split(","))
    assert incr["calls"] == "1" and incr["failed_calls"] == "1"
    errors = server.info("errorstats", wire)
    assert errors["errorstat_ERR"] == "count=7"
    assert server.info("keyspace", wire)["db0"].startswith("keys=30,expires=0")


def test_info_adds_up_over_proxies(big_node):
    wires = [w for [w] in big_node.wires_by_proxy()]
    for wire in wires:
        wire.pipeline([("SET", f"k{i}", "v") for i in range(100)])
    for wire in wires:
        await_event("both proxies' commands are counted", lambda w=wire: int(
            big_node.info("stats", w)["total_commands_processed"]) >= 200)
        calls = big_node.info("commandstats", wire)["cmdstat_set"]
        assert calls.startswith("calls=200,")
        assert int(big_node.info("clients", wire)["connected_clients"]) >= 2


def test_dbsize(server):
    wire = server.wire()
    assert wire("DBSIZE") == 0
    wire("MSET", *[w for i in range(100) for w in (f"k{i}", "v")])
    assert wire("DBSIZE") == 100
    wire("DEL", *[f"k{i}" for i in range(40)])
    assert wire("DBSIZE") == 60


def test_dbsize_sees_ones_own_pipeline(server):
    wire = server.wire()
    commands = []
    for i in range(200):
        commands += [("SET", f"k{i}", "v"), ("DBSIZE",)]
    assert wire.pipeline(commands)[1::2] == list(range(1, 201))


def test_dbsize_shows_no_part_of_a_transaction(server):
    reader, writer = server.wire(), server.wire()
    script = "for i = 1, 2000 do redis.call('SET', KEYS[1] .. i, 1) end"
    for done in range(0, 10000, 2000):
        writer.send("EVAL", script, 1, f"{{k}}{done}:")
        while (size := reader("DBSIZE")) != done + 2000:
            assert size == done
        assert writer.read() is None


def test_memory_of_long_commands_goes_back(node):
    wire = node.wire()
    def used():
        return int(node.info("memory", wire)["used_memory"])
    wire("EVAL", "return 1", 0)
    wire("SET", "k", "v")
    before = used()
    names = [str(i) for i in range(50000)]
    wire("SADD", "s", *names)
    wire("MGET", *names)
    wire("EVAL", "return #ARGV", 0, *names)
    for words in (["MULTI"], ["SREM", "s", *names], ["EXEC"]):
        wire(*words)
    await_event("it is free again", lambda: used() < before + 2 * MIB)


def test_errors_inside_of_transactions_and_scripts_count(server):
    wire = server.wire()
    def errors():
        stats = server.info("all", wire)
        return stats.get("errorstat_WRONGTYPE"), stats["total_error_replies"]
    wire("LPUSH", "l", 1)
    wire("CONFIG", "RESETSTAT")
    wire("MULTI")
    wire("INCR", "l")
    wire("GET", "l")
    wire("EXEC")
    assert errors() == ("count=2", "2")
    wire("EVAL", "for i = 1, 5 do redis.pcall('INCR', KEYS[1]) end", 1, "l")
    wire("EVAL", "pcall(redis.call, 'INCR', KEYS[1])", 1, "l")
    assert errors() == ("count=8", "8")
    wire.error("EVAL", "return redis.pcall('INCR', KEYS[1])", 1, "l")
    wire.error("EVAL", "return redis.call('INCR', KEYS[1])", 1, "l")
    assert errors() == ("count=10", "10")


# ---- SLOWLOG -------------------------------------------------------------------------------------


@pytest.fixture
def slow(server):
    """Every command counts as slow."""
    wire = server.wire()
    server.config_set("slowlog-max-len", "128", wire)
    server.config_set("slowlog-log-slower-than", "0", wire)
    wire("SLOWLOG", "RESET")
    return server


def test_slowlog(slow):
    wire = slow.wire()
    wire("CLIENT", "SETNAME", "slow-one")
    wire("SET", "key", "value")
    wire("MGET", "a", "b")
    wire("PING")
    entries = wire("SLOWLOG", "GET", 50)
    commands = [e[3] for e in entries]
    assert [b"SET", b"key", b"value"] in commands
    assert [b"MGET", b"a", b"b"] in commands
    entry = next(e for e in entries if e[3][0] == b"SET")
    ident, when, usec, _, peer, name = entry
    assert isinstance(ident, int) and abs(when - time.time()) < 60 and 0 <= usec < 60 * 10**6
    assert peer == b"%s:%d" % (wire.sock.getsockname()[0].encode(), wire.sock.getsockname()[1])
    assert name == b"slow-one"
    idents = [e[0] for e in entries]
    assert len(set(idents)) == len(idents)
    # The newest first. Each proxy counts its own, so numbers of different ones say nothing about the order.
    assert [e[1] for e in entries] == sorted((e[1] for e in entries), reverse=True)
    assert wire("SLOWLOG", "LEN") >= 3
    assert len(wire("SLOWLOG", "GET", 2)) == 2
    assert len(wire("SLOWLOG", "GET")) <= 10
    assert wire("SLOWLOG", "GET", -1)
    assert wire("SLOWLOG", "RESET") == "OK"
    assert wire("SLOWLOG", "LEN") <= 1
    assert len(wire("SLOWLOG", "HELP")) > 3
    assert wire.error("SLOWLOG", "GET", -2).startswith("ERR count should be greater than or equal to -1")
    assert wire.error("SLOWLOG", "GET", "x").startswith("ERR")


def test_slowlog_shows_a_command_of_several_shards_once_and_whole(slow):
    wire = slow.wire()
    names = [f"key{i}" for i in range(12)]
    pairs = [word for name in names for word in (name, "value of " + name)]
    commands = [["MSET", *pairs], ["MGET", *reversed(names)], ["DEL", *names], ["KEYS", "key*"]]
    for words in commands:
        wire(*words)
    shown = [[word.decode() for word in e[3]] for e in wire("SLOWLOG", "GET", 50)]
    assert shown[:4] == [*reversed(commands)]


def test_slowlog_has_what_others_do_for_a_proxy(slow):
    """With the time that it took, not the time to ask for it."""
    wire = slow.wire()
    wire("SET", "k", "v")
    with socket.create_server(("127.0.0.1", 0)) as deaf:
        assert wire.error("MIGRATE", "127.0.0.1", deaf.getsockname()[1], "k", 0, 100).startswith("IOERR")
    entry = wire("SLOWLOG", "GET", 1)[0]
    assert entry[3][0] == b"MIGRATE" and entry[2] >= 100000
    assert b"failed_calls=1" in wire("INFO", "commandstats").split(b"cmdstat_migrate:")[1].split(b"\r")[0]
    wire("CONFIG", "SET", "slowlog-log-slower-than", -1)
    assert wire("SLOWLOG", "GET", 1)[0][3][0] == b"INFO"


def test_slowlog_does_not_speak_of_itself(slow):
    """GET, LEN and RESET are about what came before them, also when two proxies are asked; and they are in the log
    afterwards."""
    wire = slow.wire()
    wire("SET", "k", "v")
    for _ in range(3):
        entries = [e[3] for e in wire("SLOWLOG", "GET", 1)]
        assert entries == [[b"SET", b"k", b"v"]]
        assert [e[3] for e in wire("SLOWLOG", "GET", 1)] == [[b"SLOWLOG", b"GET", b"1"]]
        wire("SLOWLOG", "RESET")
        assert wire("SLOWLOG", "LEN") == 1
        assert wire("SLOWLOG", "LEN") == 2
        assert [e[3] for e in wire("SLOWLOG", "GET", 3)] == [[b"SLOWLOG", b"LEN"]] * 2 + [[b"SLOWLOG", b"RESET"]]
        wire("SET", "k", "v")


def test_slowlog_cuts_long_commands(slow):
    wire = slow.wire()
    wire("SET", "k", "x" * 1000)
    wire("MGET", *[f"k{i}" for i in range(100)])
    entries = {e[3][0]: e[3] for e in wire("SLOWLOG", "GET", 20)}
    assert entries[b"SET"][2] == b"x" * 128 + b"... (872 more bytes)"
    assert len(entries[b"MGET"]) == 32
    assert entries[b"MGET"][31] == b"... (70 more arguments)"


def test_slowlog_of_what_is_really_slow(server):
    wire = server.wire()
    server.config_set("slowlog-log-slower-than", "50000", wire)
    wire("SLOWLOG", "RESET")
    wire("SET", "k", "v")
    wire("DEBUG", "SLEEP", "0.08")
    await_event("it is in the log", lambda: wire("SLOWLOG", "LEN") >= 1)
    entries = wire("SLOWLOG", "GET", -1)
    assert [e[2] >= 80000 for e in entries if e[3][:2] == [b"DEBUG", b"SLEEP"]] in ([True], [True] * server.shards)
    # On a busy machine others may have been slow as well.
    assert all(e[2] >= 50000 for e in entries)


def test_slowlog_is_bounded_and_can_be_off(server):
    wire = server.wire()
    server.config_set("slowlog-max-len", "5", wire)
    server.config_set("slowlog-log-slower-than", "0", wire)
    wire("SLOWLOG", "RESET")  # each proxy has its own, where something may have been slow before
    for i in range(50):
        wire("SET", f"k{i}", "v")
    assert wire("SLOWLOG", "LEN") <= 5
    wire("CONFIG", "SET", "slowlog-log-slower-than", "-1")
    wire("SLOWLOG", "RESET")
    for i in range(20):
        wire("SET", f"k{i}", "v")
    assert wire("SLOWLOG", "LEN") == 0


def test_slowlog_hides_passwords(slow):
    wire = slow.wire()
    wire.any("AUTH", "secret-word")
    wire.any("AUTH", "default", "secret-word")
    wire.any("HELLO", "3", "AUTH", "default", "secret-word")
    wire.any("HELLO", "2")
    wire.any("CONFIG", "SET", "requirepass", "secret-word")
    wire.any("CONFIG", "SET", "requirepass", "")
    text = repr(wire("SLOWLOG", "GET", 100))
    assert "secret-word" not in text
    assert "(redacted)" in text


def test_slowlog_names_a_client_that_has_gone(node):
    """Its command runs to the end, and the log says whose it was."""
    wire = node.wire()
    node.config_set("slowlog-log-slower-than", "0", wire)
    node.config_set("slowlog-max-len", "100000", wire)  # the polls below are logged too
    tagged = keys_on(0, node.shards, 2)
    wire("MSET", tagged[0], "ab" * LCS_PAIRS, tagged[1], "ba" * LCS_PAIRS)
    s = node.connect()
    address = "%s:%d" % s.getsockname()
    s.sendall(encode("LCS", tagged[0], tagged[1], "LEN") * 2)
    s.close()

    def logged():
        return [e[4] for e in wire("SLOWLOG", "GET", -1) if e[3][0] == b"LCS"]
    await_event("both are in the log", lambda: len(logged()) == 2)
    assert logged() == [address.encode()] * 2


def test_slowlog_over_both_proxies(big_node):
    """What one proxy's clients did is seen through the other; RESET empties all of it."""
    wires = [w for [w] in big_node.wires_by_proxy()]
    big_node.config_set("slowlog-log-slower-than", "0", wires[0])
    wires[0]("SLOWLOG", "RESET")
    wires[0]("SET", "zero", "v")
    wires[1]("SET", "one", "v")
    for wire in wires:
        keys = await_event("both are there", lambda w=wire: {
            e[3][1] for e in w("SLOWLOG", "GET", -1) if e[3][0] == b"SET"} >= {b"zero", b"one"})
        assert keys
    big_node.config_set("slowlog-log-slower-than", "-1", wires[0])
    wires[1]("SLOWLOG", "RESET")
    assert [w("SLOWLOG", "LEN") for w in wires] == [0, 0]


# ---- LATENCY -------------------------------------------------------------------------------------


def test_latency_events(server):
    wire = server.wire()
    assert wire("LATENCY", "LATEST") == []
    server.config_set("latency-monitor-threshold", "20", wire)
    wire("DEBUG", "SLEEP", "0.05")
    # On a busy machine other things may be late as well.
    latest = await_event("the event is there", lambda: [e for e in wire("LATENCY", "LATEST") if e[0] == b"command"])
    server.config_set("latency-monitor-threshold", "0", wire)
    assert abs(latest[0][1] - time.time()) < 60 and 20 <= latest[0][2] <= latest[0][3] and 50 <= latest[0][3] < 60000
    history = wire("LATENCY", "HISTORY", "command")
    assert len(history) >= 1 and max(ms for _, ms in history) >= 50
    assert b"command" in wire("LATENCY", "GRAPH", "command")
    assert len(wire("LATENCY", "DOCTOR")) > 20
    assert wire("LATENCY", "RESET", "command") == 1
    assert b"command" not in [e[0] for e in wire("LATENCY", "LATEST")]
    wire("LATENCY", "RESET")
    assert wire("LATENCY", "LATEST") == []
    assert wire("LATENCY", "RESET") == 0
    assert wire("LATENCY", "HISTORY", "nothing") == []
    assert wire.error("LATENCY", "GRAPH", "nothing") == "ERR No samples available for event 'nothing'"
    assert len(wire("LATENCY", "HELP")) > 5


def test_latency_histogram(server):
    wire = server.wire(resp=3)
    for i in range(50):
        wire("SET", f"k{i}", "v")
        wire("GET", f"k{i}")
    found = wire("LATENCY", "HISTOGRAM", "set", "get", "nothing")
    assert set(found) == {b"set", b"get"}
    for entry in found.values():
        assert entry[b"calls"] == 50
        counts = list(entry[b"histogram_usec"].values())
        assert counts == sorted(counts) and counts[-1] == 50
    assert b"set" in wire("LATENCY", "HISTOGRAM")
    wire("CONFIG", "RESETSTAT")
    assert wire("LATENCY", "HISTOGRAM", "set") == {}


def test_latency_of_commands_on_several_shards_counts_once(server):
    wire = server.wire(resp=3)
    names = [f"k{i}" for i in range(40)]
    for _ in range(20):
        wire("MSET", *[word for name in names for word in (name, "v")])
        wire("KEYS", "*")
    found = wire("LATENCY", "HISTOGRAM", "mset", "keys")
    assert [found[name][b"calls"] for name in (b"mset", b"keys")] == [20, 20]
    wire("DEBUG", "SLEEP", "0.02")
    [slow] = wire("LATENCY", "HISTOGRAM", "debug").values()
    [(bucket, calls)] = slow[b"histogram_usec"].items()
    assert bucket > 20000 and calls == 1


def test_latency_histogram_shows_powers_of_two(server):
    """Those that add calls, up to the one that holds all of them; small ones are exact."""
    wire = server.wire(resp=3)
    for _ in range(300):
        wire("GET", "k")
    [entry] = wire("LATENCY", "HISTOGRAM", "get").values()
    tops = list(entry[b"histogram_usec"])
    counts = list(entry[b"histogram_usec"].values())
    assert len(set(counts)) == len(counts) and counts[-1] == 300
    # Redis' own are off by one or two above 16.
    for top in tops:
        assert min(abs(top - 2**i) / top for i in range(40)) < 0.05, tops


def percentiles(server, wire, command):
    line = server.info("latencystats", wire).get(f"latency_percentiles_usec_{command}")
    return line and dict(field.split("=") for field in line.split(","))


def test_latency_percentiles(server):
    wire = server.wire()
    for _ in range(99):
        wire("DEBUG", "SLEEP", "0")
    wire("DEBUG", "SLEEP", "0.05")
    name = "debug" if server.is_redis else "debug|sleep"
    found = percentiles(server, wire, name)
    assert list(found) == ["p50", "p99", "p99.9"]
    assert all(re.fullmatch(r"\d+\.\d{3}", v) for v in found.values())
    assert float(found["p50"]) < 50000 <= float(found["p99.9"]) < 60e6
    assert percentiles(server, wire, "getdel") is None
    server.config_set("latency-tracking-info-percentiles", "0 12.5 100", wire)
    found = percentiles(server, wire, name)
    assert list(found) == ["p0", "p12.5", "p100"]
    assert float(found["p0"]) <= float(found["p12.5"]) <= float(found["p100"])
    assert float(found["p100"]) >= 50000
    server.config_set("latency-tracking-info-percentiles", "", wire)
    assert percentiles(server, wire, name) == "" or percentiles(server, wire, name) is None


def test_latency_tracking_can_be_off(server):
    wire = server.wire()
    server.config_set("latency-tracking", "no", wire)
    wire("CONFIG", "RESETSTAT")
    for _ in range(5):
        wire("SET", "k", "v")
        wire("PING")
        wire("MSET", "a", "1", "b", "2", "c", "3", "d", "4")
    assert wire("LATENCY", "HISTOGRAM", "set", "ping", "mset") == []
    assert server.info("latencystats", wire) == {}
    wire("CONFIG", "SET", "latency-tracking", "yes")
    wire("SET", "k", "v")
    assert len(wire("LATENCY", "HISTOGRAM", "set")) == 2


# ---- MONITOR -------------------------------------------------------------------------------------

LINE = re.compile(r'^\d+\.\d{6} \[(\d+) ([^\]]+)\] (.*)$')


def monitor_lines(monitor, until):
    """Lines up to the one that contains `until`, as (db, client, words)."""
    found = []
    while True:
        line = monitor.read()
        match = LINE.match(line)
        assert match, line
        if until in line:
            return found
        found.append(match.groups())


def test_monitor(server):
    monitor, wire = server.wire(), server.wire()
    assert monitor("MONITOR") == "OK"
    wire("SET", "k", "v")
    wire("SELECT", 7)
    wire("get", b'\x00\xff"\\\r\n\a\b\t')
    wire("MSET", "a", "1", "b", "2")
    wire.any("NONSENSE", "x")
    wire.any("GET")
    wire.any("AUTH", "secret")
    wire("ECHO", "end")
    lines = monitor_lines(monitor, '"end"')
    peer = "%s:%d" % wire.sock.getsockname()
    # SELECT shows the database that it chose; what is refused does not show.
    assert lines == [("0", peer, '"SET" "k" "v"'), ("7", peer, '"SELECT" "7"'),
                     ("7", peer, r'"get" "\x00\xff\"\\\r\n\a\b\t"'),
                     ("7", peer, '"MSET" "a" "1" "b" "2"'), ("7", peer, '"AUTH" "(redacted)"')]


def test_monitor_does_not_show_what_is_refused_or_secret(server):
    monitor, wire = server.wire(), server.wire()
    monitor("MONITOR")
    wire.any("CONFIG", "SET", "requirepass", "secret-word")
    wire("CONFIG", "SET", "requirepass", "")
    wire.any("AUTH", "secret-word")
    wire.any("HELLO", "2", "AUTH", "default", "secret-word")
    wire("ECHO", "end")
    assert "secret-word" not in repr(monitor_lines(monitor, '"end"'))


def test_monitor_shows_what_scripts_call(server):
    monitor, wire = server.wire(), server.wire()
    assert monitor("MONITOR") == "OK"
    keys = keys_on(2, 4, 1) + keys_on(3, 4, 1)
    text = "redis.call('SET', KEYS[1], 'a b') redis.call('SELECT', 3) return redis.pcall('GET', ARGV[1])"
    for _ in range(2):
        assert wire("EVAL", text, 1, *keys) is None
    wire("ECHO", "end")
    lines = [(db, "lua" if peer == "lua" else "client", words.split()[0]) for db, peer, words in monitor_lines(monitor, '"end"')]
    assert lines == [("0", "client", '"EVAL"'), ("0", "lua", '"SET"'), ("3", "lua", '"SELECT"'), ("3", "lua", '"GET"')] * 2


def test_slow_log_of_transactions_and_scripts(server):
    """Not EXEC, but its commands; and what scripts call, whoever called them."""
    wire = server.wire()
    keys = [key for shard in range(4) for key in keys_on(shard, 4, 1)]
    server.config_set("slowlog-log-slower-than", "0")
    wire("CLIENT", "SETNAME", "me")
    text = "return redis.call('INCR', ARGV[1])"
    wire("EVAL", text, 0, keys[2])
    wire("SLOWLOG", "RESET")
    wire("MULTI")
    for words in [("SET", keys[0], 1), ("SET", keys[1], 1), ("PING",), ("EVAL", text, 0, keys[2])]:
        wire(*words)
    wire("EXEC")
    entries = wire("SLOWLOG", "GET", 100)
    found = sorted((entry[3][:2], entry[5]) for entry in entries if entry[3][0] != b"SLOWLOG")
    assert found == sorted([([b"MULTI"], b"me"), ([b"SET", keys[0].encode()], b"me"), ([b"SET", keys[1].encode()], b"me"),
                            ([b"PING"], b"me"), ([b"EVAL", text.encode()], b"me"), ([b"INCR", keys[2].encode()], b"")])
    peer = b"?:0" if server.is_redis and server.version < (7, 2) else b""
    assert [entry[4] for entry in entries if entry[3][0] == b"INCR"] == [peer]


def test_monitor_sees_both_proxies(big_node):
    wires = big_node.wires_by_proxy(2)
    monitors = [wires[0][0], wires[1][0]]
    for monitor in monitors:
        assert monitor("MONITOR") == "OK"
    # MONITOR reaches the other proxy a moment later.
    for monitor in monitors:
        unseen = {f'"from{p}"' for p in (0, 1)}
        while unseen:
            for p in (0, 1):
                wires[p][1]("ECHO", f"from{p}")
            line = monitor.try_read(0.05)
            unseen -= {name for name in unseen if line and name in line}
    for p in (0, 1):
        wires[p][1]("SET", f"from{p}", "v")
        wires[p][1]("GET", f"from{p}")
    for monitor in monitors:
        seen = set()
        while len(seen) < 4:
            line = monitor.read()
            match = re.search(r'"(SET|GET)" "from([01])"', line)
            if match:
                seen.add(match.groups())


def test_monitor_ends_with_reset_or_the_connection(server):
    monitor, wire = server.wire(), server.wire()
    monitor("MONITOR")
    monitor.send("RESET")
    while True:
        line = monitor.read()
        if line == "RESET":
            break
    wire("SET", "k", "v")
    assert monitor("PING") == "PONG"
    other = Connection(server.port)
    other("MONITOR")
    other.close()
    for i in range(100):
        wire("SET", "k", i)
    assert wire("PING") == "PONG"


def test_monitor_that_does_not_read_is_closed(node):
    """Its lines are bounded like any output, and the others do not wait for it."""
    wire = node.wire()
    node.config_set("client-output-buffer-limit", "replica 2mb 1mb 1", wire)
    monitor = Connection(node.port)
    monitor("MONITOR")
    for _ in range(60):
        wire.pipeline([("SET", "k", "x" * 2000)] * 100)
    await_event("it is closed", lambda: int(
        node.info("clients", wire)["connected_clients"]) == 1)
    monitor.close()


# ---- MEMORY --------------------------------------------------------------------------------------


def test_memory_usage(server):
    wire = server.wire()
    assert wire("MEMORY", "USAGE", "none") is None
    last = 0
    for n in (1, 100, 1000, 10000, 100000, 1000000):
        wire("SET", "k", "x" * n)
        used = wire("MEMORY", "USAGE", "k")
        assert n < used < 1.5 * n + 200 and used > last
        last = used
    assert wire("MEMORY", "USAGE", "k", "SAMPLES", 5) == last
    assert wire.error("MEMORY", "USAGE", "k", "SAMPLES", -1) == "ERR syntax error"
    assert wire.error("MEMORY", "USAGE", "k", "WHAT") == "ERR syntax error"


def test_memory_usage_is_what_info_counts(node):
    """A thousand keys' MEMORY USAGE add up to what used_memory grows by, roughly."""
    wire = node.wire()

    def dataset():
        return int(node.info("memory", wire)["used_memory_dataset"])

    await_event("earlier tests' keys are freed", lambda: dataset() < MIB)
    before = dataset()
    wire.pipeline([("SET", f"key:{i}", "x" * 3000) for i in range(3000)])
    claimed = sum(wire.pipeline([("MEMORY", "USAGE", f"key:{i}") for i in range(3000)]))
    await_event("it is counted", lambda: dataset() > 9 * 10**6)
    assert 0.8 * claimed < dataset() - before < 1.2 * claimed


def test_memory_subcommands(wire):
    stats = wire("MEMORY", "STATS")
    stats = dict(zip(stats[::2], stats[1::2]))
    for name in (b"peak.allocated", b"total.allocated", b"keys.count", b"dataset.bytes",
                 b"clients.normal", b"fragmentation"):
        assert name in stats
    assert wire("MEMORY", "PURGE") == "OK"
    assert len(wire("MEMORY", "DOCTOR")) > 10
    assert len(wire("MEMORY", "MALLOC-STATS")) > 10
    assert len(wire("MEMORY", "HELP")) > 5


# ---- DEBUG ---------------------------------------------------------------------------------------


def test_debug_is_off_by_default(start, kind):
    settings = {"enable_debug_command": "no"}
    wire = start(kind, **settings).wire()
    for words in (("SLEEP", "0"), ("OBJECT", "k"), ("DIGEST",), ("JMAP",), ("SET-ACTIVE-EXPIRE", "0"),
                  ("SEGFAULT",), ("PANIC",), ("OOM",)):
        text = wire.error("DEBUG", *words)
        assert text.startswith("ERR DEBUG command not allowed"), text
    assert wire("PING") == "PONG"


def test_debug_for_local_clients(start):
    wire = start("one_shard", enable_debug_command="local").wire()
    assert wire("DEBUG", "SLEEP", "0") == "OK"


def test_debug_cannot_be_turned_on_at_run_time(wire):
    assert wire.error("CONFIG", "SET", "enable-debug-command", "local").startswith("ERR CONFIG SET failed")


PROTOCOL = {  # what DEBUG PROTOCOL answers in RESP2 and in RESP3
    "string": (b"$11\r\nHello World\r\n",) * 2,
    "integer": (b":12345\r\n",) * 2,
    "double": (b"$5\r\n3.141\r\n", b",3.141\r\n"),
    "bignum": (b"$37\r\n1234567999999999999999999999999999999\r\n",
               b"(1234567999999999999999999999999999999\r\n"),
    "null": (b"$-1\r\n", b"_\r\n"),
    "array": (b"*3\r\n:0\r\n:1\r\n:2\r\n",) * 2,
    "set": (b"*3\r\n:0\r\n:1\r\n:2\r\n", b"~3\r\n:0\r\n:1\r\n:2\r\n"),
    "map": (b"*6\r\n:0\r\n:0\r\n:1\r\n:1\r\n:2\r\n:0\r\n", b"%3\r\n:0\r\n#f\r\n:1\r\n#t\r\n:2\r\n#f\r\n"),
    "attrib": (b"$39\r\nSome real reply following the attribute\r\n",
               b"|1\r\n$14\r\nkey-popularity\r\n*2\r\n$7\r\nkey:123\r\n:90\r\n"
               b"$39\r\nSome real reply following the attribute\r\n"),
    "push": (b"-ERR RESP2 is not supported by this command\r\n",
             b">2\r\n$16\r\nserver-cpu-usage\r\n:42\r\n"
             b"$40\r\nSome real reply following the push reply\r\n"),
    "verbatim": (b"$25\r\nThis is a verbatim\nstring\r\n", b"=29\r\ntxt:This is a verbatim\nstring\r\n"),
    "TRUE": (b":1\r\n", b"#t\r\n"),
    "false": (b":0\r\n", b"#f\r\n"),
}


def test_debug_protocol(server):
    for name, replies in PROTOCOL.items():
        for resp, wanted in zip((2, 3), replies):
            s = server.connect()
            s.sendall(b"HELLO %d\r\nDEBUG PROTOCOL %s\r\nQUIT\r\n" % (resp, name.encode()))
            got = harness.receive(s, lambda data: False)
            assert got.endswith(b"\r\n" + wanted + b"+OK\r\n"), (name, resp, got)
            s.close()
    assert server.wire().error("DEBUG", "PROTOCOL", "what").startswith(
        "ERR Wrong protocol type name. Please use one of the following: string|integer|")


def test_debug_digest(node):
    wire = node.wire()
    nothing = wire("DEBUG", "DIGEST")
    assert nothing == "0" * 40
    wire("MSET", *[w for i in range(50) for w in (f"k{i}", i)])
    digest = wire("DEBUG", "DIGEST")
    assert digest != nothing
    wire("SET", "k7", "other")
    assert wire("DEBUG", "DIGEST") != digest
    wire("SET", "k7", "7")
    assert wire("DEBUG", "DIGEST") == digest
    assert wire("DEBUG", "DIGEST-VALUE", "k7", "none") == \
        [wire("DEBUG", "DIGEST-VALUE", "k7")[0], "0" * 40]


def test_digests_do_not_depend_on_the_number_of_shards(pool):
    """The same keys on one shard and on four."""
    found = set()
    for kind in ("one_shard", "four_shards"):
        server = pool.get(kind)
        wire = server.wire()
        wire("FLUSHALL")
        wire("MSET", *[w for i in range(200) for w in (f"k{i}", "v" * i)])
        wire("PEXPIREAT", "k1", 4102444800000)
        found.add(wire("DEBUG", "DIGEST"))
        pool.check(kind, True)
    assert len(found) == 1


def test_debug_object_and_others(server):
    wire = server.wire()
    wire("SET", "k", "value")
    text = wire("DEBUG", "OBJECT", "k")
    assert re.match(r"Value at:0x[0-9a-f]+ refcount:1 encoding:embstr serializedlength:6 lru:\d+ "
                    r"lru_seconds_idle:[1-5]?\d\b", text)
    assert wire.error("DEBUG", "OBJECT", "none") == "ERR no such key"
    wire("DEBUG", "QUICKLIST-PACKED-THRESHOLD", 0)
    wire("RPUSH", "l", *["x" * 100] * 1000)
    nodes = re.search(r" encoding:quicklist .* ql_nodes:(\d+) ql_avg_node:([\d.]+) ql_listpack_max:-2 "
                      r"ql_compressed:0 ql_uncompressed_size:(\d+)", wire("DEBUG", "OBJECT", "l"))
    assert 13 <= int(nodes[1]) <= 15 and float(nodes[2]) > 60 and 100000 < int(nodes[3]) < 110000
    if not server.is_redis:
        assert b"arena" in wire("DEBUG", "JMAP")
    assert wire("DEBUG", "QUICKLIST-PACKED-THRESHOLD", "100b") == "OK"
    assert len(wire("DEBUG", "HELP")) > 10


def test_debug_sleep_sleeps(server):
    wire = server.wire()
    begin = time.monotonic()
    assert wire("DEBUG", "SLEEP", "0.2") == "OK"
    assert time.monotonic() - begin > 0.19


# ---- the rest ------------------------------------------------------------------------------------


def test_time(wire):
    seconds, usec = wire("TIME")
    assert abs(int(seconds) + int(usec) / 1e6 - time.time()) < 30
    earlier = [wire("TIME") for _ in range(50)]
    assert earlier == sorted(earlier, key=lambda t: (int(t[0]), int(t[1])))


def test_lolwut_and_role(wire):
    assert b"ver" in wire("LOLWUT")
    assert isinstance(wire("LOLWUT", "VERSION", 5), bytes)
    assert wire("ROLE") == [b"master", 0, []]


def test_shutdown_errors(wire):
    assert wire.error("SHUTDOWN", "WHAT") == "ERR syntax error"
    assert wire.error("SHUTDOWN", "SAVE", "NOSAVE") == "ERR syntax error"
    assert wire.error("SHUTDOWN", "ABORT") == "ERR No shutdown in progress."


@pytest.mark.parametrize("words", [("SHUTDOWN", "NOSAVE"), ("SHUTDOWN", "NOSAVE", "NOW", "FORCE")])
def test_shutdown(start, kind, words):
    server = start(kind)
    wire = server.wire()
    wire("SET", "k", "v")
    wire.send(*words)
    assert wire.is_closed()
    assert server.process.wait(60) == 0


def test_a_slow_shard_does_not_hold_up_the_others(big_node):
    """Keys of three shards are served while the fourth sleeps."""
    wire, sleeper = big_node.wire(), big_node.wire()
    names = [keys_on(s, 4, 1)[0] for s in range(4)]
    # LCS of long strings keeps one shard busy for a while.
    tagged = keys_on(0, 4, 400)
    sleeper("MSET", tagged[0], "ab" * LCS_PAIRS, tagged[1], "ba" * LCS_PAIRS)
    sleeper.send("LCS", tagged[0], tagged[1], "LEN")
    begin = time.monotonic()
    for _ in range(20):
        for name in names[1:]:
            wire("SET", name, "v")
    assert time.monotonic() - begin < 60
    assert sleeper.read() == 2 * LCS_PAIRS - 1


def test_commands_that_do_not_exist(wire):
    """Never a fake OK."""
    for words in (("NOSUCH",), ("GETT", "k"), ("", "x")):
        reply = wire.any(*words)
        assert isinstance(reply, ReplyError) and reply.args[0].startswith("ERR unknown command '")


def test_concurrent_administration(server):
    """INFO, CLIENT LIST, CONFIG, SLOWLOG from several clients while others work: nothing is mixed up."""
    failures = []

    def work(number):
        try:
            wire = Connection(server.port)
            for i in range(60):
                assert b"redis_version" in wire("INFO")
                assert b"id=" in wire("CLIENT", "LIST")
                assert wire("ECHO", f"{number}:{i}") == b"%d:%d" % (number, i)
                assert wire("CONFIG", "GET", "hz")[0] == b"hz"
                assert isinstance(wire("SLOWLOG", "GET"), list)
                assert wire("INCR", f"n{number}") == i + 1
                assert isinstance(wire("DBSIZE"), int)
                assert wire("RANDOMKEY").startswith(b"n")
            wire.close()
        except Exception as e:  # pylint: disable=broad-except
            failures.append(repr(e))

    threads = [threading.Thread(target=work, args=(i,)) for i in range(6)]
    for t in threads:
        t.start()
    for t in threads:
        t.join()
    assert not failures
