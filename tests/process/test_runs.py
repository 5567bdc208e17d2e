"""Consecutive short requests share a transaction, and no client can tell (ADR 261)."""
import pytest

from harness import await_event
from support.processes import stopped
from support.wal import logged, segments
from support.wires import call, connect_one, pipeline
from wire import ReplyError

ALONE = {"slowlog_log_slower_than": 1}  # each command is then timed, and so runs alone
DAMAGED = b"HYLL\1" + bytes(11) + b"\x40\0"  # PFADD rolls its transaction back
INCREMENTS = [("INCR", "n")] * 10


def together(node, *pipelines, wires=None):
    """Sends each on its own connection while the worker stands still. Returns the replies of each."""
    admin, wires = connect_one(node), wires or [connect_one(node) for _ in pipelines]
    with stopped(node, "worker", 0):
        for wire, commands in zip(wires, pipelines):
            pipeline(wire, *commands)
            for _ in range(3):  # the proxy has then read them
                call(admin, "PING")
    return [[wire.read() for _ in commands] for wire, commands in zip(wires, pipelines)]


def codes(replies):
    return [reply.args[0].split()[0] if isinstance(reply, ReplyError) else reply for reply in replies]


def test_a_run_has_one_frame_in_the_wal(make_cluster):
    def written(**settings):
        node = make_cluster(shards=1, **logged(), **settings)
        assert together(node, INCREMENTS, INCREMENTS) == [list(range(1, 11)), list(range(11, 21))]
        node.stop()
        size = sum(len(path.read_bytes().rstrip(b"\0")) for path in segments(node, 0))
        node.start_again()
        assert call(connect_one(node), "GET", "n") == b"20"
        return size

    assert written() <= written(**ALONE) - 19 * 16  # a frame's head has at least that many bytes


def test_an_error_affects_only_its_command(make_cluster):
    node = make_cluster(shards=1, **logged())
    commands = [("SET", "h", DAMAGED), ("INCR", "n"), ("LPUSH", "n", 1), ("INCR", "n"), ("PFADD", "h", 1), ("INCR", "n"),
                ("INCRBY", "n", "x"), ("INCR", "n"), ("PFADD", "h", 2)]
    assert codes(together(node, commands)[0]) == ["OK", 1, "WRONGTYPE", 2, "INVALIDOBJ", 3, "ERR", 4, "INVALIDOBJ"]
    stats = node.client().info("commandstats")
    counts = {name: (stats[f"cmdstat_{name}"]["calls"], stats[f"cmdstat_{name}"]["failed_calls"]) for name in ("incr", "lpush", "pfadd")}
    assert counts == {"incr": (4, 0), "lpush": (1, 1), "pfadd": (2, 2)}


def test_a_run_that_exhausts_the_undo_area_is_repeated_singly(make_cluster):
    node = make_cluster(shards=1, enable_debug_command="yes")
    assert call(connect_one(node), "DEBUG", "UNDO-BYTES", 3000) == "OK"
    assert together(node, [("HSET", f"h{i}", "f", i) for i in range(100)]) == [[1] * 100]
    assert call(connect_one(node), "DBSIZE") == 100


@pytest.mark.parametrize("action", ["kill", "segv"])
def test_a_worker_dies_inside_a_run(make_cluster, fault_programs, action):
    """The worker dies as the seventh request of a run begins."""
    node = make_cluster(shards=1, programs=fault_programs, environment={"BULKHEAD_FAULT": f"run.advanced:6:{action}"}, **logged())
    node.expect_errors("SIGKILL", "SIGSEGV", "WORKERLOST", "quarantine")
    first, second = map(codes, together(node, INCREMENTS[:4], INCREMENTS[:4]))
    numbers = [reply for reply in first + second if reply != "WORKERLOST"]
    assert first == [1, 2, 3, 4] and numbers == list(range(1, len(numbers) + 1))
    assert second == ([5, 6, "WORKERLOST", 7] if action == "segv" else [5, 6, 7, 8])
    assert call(connect_one(node), "GET", "n") == b"%d" % numbers[-1] and node.slot("worker", 0)["deaths"] == 1


def test_a_blocked_client_is_served_between_two_requests(make_cluster):
    node = make_cluster(shards=1)
    consumer = connect_one(node)
    consumer.send("BLPOP", "q", 0)
    await_event("it waits", lambda: node.client().info("clients")["blocked_clients"] == 1)
    call(connect_one(node), "KEYS", "")
    assert together(node, [("INCR", "n"), ("RPUSH", "q", "a"), ("LPOP", "q"), ("RPUSH", "q", "b")]) == [[1, 1, None, 1]]
    assert consumer.read() == [b"q", b"a"]


def test_watchers_and_caches_see_a_write_inside_a_run(make_cluster):
    node = make_cluster(shards=1)
    watcher, cache = connect_one(node), connect_one(node)
    for words in (("HELLO", 3), ("CLIENT", "TRACKING", "ON"), ("GET", "k")):
        call(cache, *words)
    call(watcher, "WATCH", "k")
    assert together(node, [("INCR", "n"), ("SET", "k", 1), ("DEL", "k"), ("INCR", "n")]) == [[1, "OK", 1, 2]]
    assert cache.read() == [b"invalidate", [b"k"]]
    assert [call(watcher, *words) for words in (("MULTI",), ("PING",), ("EXEC",))][-1] is None


def test_each_request_keeps_its_database_and_protocol(make_cluster):
    node = make_cluster(shards=1)
    wires = [connect_one(node) for _ in range(2)]
    call(wires[1], "HELLO", 3)
    call(wires[1], "SELECT", 1)
    commands = [("INCR", "n"), ("ZINCRBY", "z", 1.5, "m")]
    assert together(node, commands, commands, wires=wires) == [[1, b"1.5"], [1, 1.5]]


def test_runs_stop_at_maxmemory_where_single_requests_do(make_cluster):
    def accepted(**settings):
        node = make_cluster(shards=1, maxmemory="4mb", maxmemory_policy="noeviction", **settings)
        node.expect_errors("maxmemory")
        wire = connect_one(node)
        replies = codes(wire.pipeline([("SET", f"k{i}", "x" * 500) for i in range(12000)]))
        assert set(replies) == {"OK", "OOM"}
        return replies.index("OOM")

    assert abs(accepted() - accepted(**ALONE)) <= 3  # the size of the keys' table depends on its random seed


def test_no_request_is_blamed_for_a_crash_in_the_shared_commit(make_cluster, fault_programs):
    node = make_cluster(shards=1, programs=fault_programs, environment={"BULKHEAD_FAULT": "run.before_commit:1:segv"}, **logged())
    node.expect_errors("SIGSEGV")
    assert together(node, INCREMENTS) == [list(range(1, 11))] and node.slot("worker", 0)["deaths"] == 1


def test_a_request_gets_the_memory_that_the_one_before_has_freed(make_cluster):
    node = make_cluster(shards=1, maxmemory="64mb", maxmemory_policy="noeviction")
    call(connect_one(node), "SETRANGE", "large", 40 << 20, "x")
    assert together(node, [("INCR", "n"), ("DEL", "large"), ("BF.RESERVE", "filter", 0.01, 30000000)]) == [[1, 1, "OK"]]


@pytest.mark.real_time("cpu")
def test_the_slow_log_names_the_slow_request_of_a_run(make_cluster):
    node = make_cluster(shards=1, slowlog_log_slower_than=1000)
    call(connect_one(node), "SETRANGE", "large", 100 << 20, "x")
    together(node, [("INCR", "n"), ("DIGEST", "large"), ("INCR", "n"), ("BITCOUNT", "large"), ("INCR", "n")])
    logged_commands = [entry[3] for entry in call(connect_one(node), "SLOWLOG", "GET")]
    assert [b"DIGEST", b"large"] in logged_commands and [b"BITCOUNT", b"large"] in logged_commands


def test_a_rollback_leaves_no_trace_in_transactions_and_watches(make_cluster):
    node = make_cluster(shards=1, **logged())
    early, late, other = wires = [connect_one(node) for _ in range(3)]
    call(other, "SET", "h", DAMAGED)
    call(early, "WATCH", "a")
    transaction = [("MULTI",), ("INCR", "n"), ("EXEC",)]
    replies = together(node, [("WATCH", "b"), *transaction], [("WATCH", "n"), *transaction], [("INCR", "n"), ("PFADD", "h", 1)], wires=wires)
    assert list(map(codes, replies)) == [["OK", "OK", "QUEUED", [1]], ["OK", "OK", "QUEUED", [2]], [3, "INVALIDOBJ"]]
    assert node.client().info("clients")["total_watched_keys"] == 0


def test_a_write_of_the_same_run_aborts_a_transaction(make_cluster):
    node = make_cluster(shards=1)
    commands = [("INCR", "n"), ("WATCH", "n"), ("INCR", "n"), ("MULTI",), ("INCR", "n"), ("EXEC",), ("GET", "n")]
    assert together(node, commands) == [[1, "OK", 2, "OK", "QUEUED", None, b"2"]]


def test_a_whole_transaction_is_counted_and_checked_like_a_queued_one(make_cluster):
    def results(**settings):
        node = make_cluster(**settings)
        wire = connect_one(node)
        call(wire, "ACL", "SETUSER", "u", "on", "nopass", "~{a}*", "+@all")
        commands = [("MULTI",), ("SET", "{a}1", "x"), ("INCR", "{a}1"), ("RENAME", "{a}1", "{a}2"), ("DEL", "{a}2"), ("EXEC",)]
        replies = [wire.pipeline(commands), call(wire, "AUTH", "u", "any"), wire.pipeline(commands),
                   wire.pipeline([("MULTI",), ("GET", "{a}1"), ("GET", "b"), ("EXEC",)])]
        call(wire, "ACL", "SETUSER", "u", "-multi")
        replies.append(wire.pipeline(commands))
        stats = node.client().info("commandstats")
        return replies, {name: (row["calls"], row["failed_calls"], row["rejected_calls"]) for name, row in stats.items()}

    assert results() == results(**ALONE)


def test_a_whole_transaction_whose_table_needs_the_slab(make_cluster, fault_programs):
    """In these programs, an argument of 64 bytes is already too long for the ring."""
    wire = connect_one(make_cluster(shards=1, programs=fault_programs))
    assert wire.pipeline([("MULTI",), *INCREMENTS, ("EXEC",)])[-1] == list(range(1, 11))


COUNT = "redis.call('INCR', KEYS[1]) if ARGV[1] == 'fail' then error('no') end for _ = 1, tonumber(ARGV[1]) or 0 do end return redis.call('GET', KEYS[1])"


def start_with_script(make_cluster, **settings):
    """Returns a node with two shards, and a function that makes calls of a proved script on shard 0."""
    node = make_cluster(shards=2, **logged(), **settings)
    wire, (key,) = connect_one(node), node.keys_on(0, 1)
    sha = call(wire, "SCRIPT", "LOAD", COUNT)
    assert call(wire, "EVALSHA", sha, 1, key, "") == b"1"
    return node, lambda *modes: [("EVALSHA", sha, 1, key, mode) for mode in modes]


def test_calls_of_one_script_share_a_frame_and_fail_alone(make_cluster):
    def written(**settings):
        node, calls = start_with_script(make_cluster, **settings)
        replies = codes(together(node, calls(*[""] * 10, "fail", *[""] * 9))[0])
        assert replies == [b"%d" % n if n != 12 else "ERR" for n in range(2, 22)]
        node.stop()
        return sum(len(path.read_bytes().rstrip(b"\0")) for path in segments(node, 0))

    assert written() < written(**ALONE)


@pytest.mark.real_time("cpu")
def test_an_endless_script_leaves_its_run(make_cluster):
    """The calls before it are answered, and SCRIPT KILL undoes only that one."""
    node, calls = start_with_script(make_cluster, busy_reply_threshold=100)
    node.expect_errors("has been running")
    wire, admin = connect_one(node), connect_one(node)
    with stopped(node, "worker", 0):
        pipeline(wire, *calls("", "", "", "", 10**15, ""))
        for _ in range(3):
            call(admin, "PING")
    assert [wire.read() for _ in range(4)] == [b"2", b"3", b"4", b"5"]
    await_event("the script is killed", lambda: call(admin, "SCRIPT", "KILL") == "OK")
    assert codes([wire.read(), wire.read()]) == ["ERR", b"6"]


@pytest.mark.real_time("cpu")
def test_the_slow_log_names_only_the_slow_call_of_a_script(make_cluster):
    """The time that the abandoned run has wasted is charged to no call. A busy machine can slow down any call, but not most times."""
    node, calls = start_with_script(make_cluster, slowlog_log_slower_than=1500)
    wire = connect_one(node)

    def names_only_slow_call():
        call(wire, "SLOWLOG", "RESET")
        together(node, calls(*[""] * 8, 2 * 10**7))
        return [entry[3][-1] for entry in call(wire, "SLOWLOG", "GET") if entry[3][0] == b"EVALSHA"] == [b"20000000"]

    assert sum(names_only_slow_call() for _ in range(20)) > 10
