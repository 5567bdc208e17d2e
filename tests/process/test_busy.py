"""Requests that are queued behind a script get BUSY when it becomes slow, and never run (ADR 65)."""
import contextlib
import os
import signal
import threading

import pytest
import redis

import harness
from harness import await_event, receive_line, resp

pytestmark = pytest.mark.real_time("cpu")

FOREVER = "while true do end"
LIBRARY = f"#!lua name=lib\nredis.register_function('forever', function() {FOREVER} end)"
ABORTED = b"-EXECABORT Transaction discarded because of: BUSY"
# The tag b is on shard 0, and a on shard 1. Each case is a connection's commands and its last reply.
SINGLE_AND_TWO_PHASE = [
    ([("SET", "{b}set", 1)], b"-BUSY"),
    ([("GET", "{b}missing"), ("INCR", "{b}incr")], b"-BUSY"),
    ([("BLPOP", "{b}list", 0)], b"-BUSY"),
    ([("BLMOVE", "{b}list", "{a}moved", "LEFT", "LEFT", 0)], b"-BUSY"),
    ([("EVAL", "return redis.call('SET', KEYS[1], 1)", 1, "{b}eval")], b"-BUSY"),
    ([("RENAME", "{b}list", "{a}renamed")], b"-BUSY"),
    ([("COPY", "{a}string", "{b}copy")], b"-BUSY"),
    ([("MGET", "{a}string", "{b}list")], b"-BUSY"),
    ([("MULTI",), ("SET", "{b}exec", 1), ("EXEC",)], ABORTED),
]
SPLIT_WRITES = [
    ([("MSET", "{a}mset", 1, "{b}mset", 1)], b"-BUSY"),
    ([("FLUSHALL",)], b"-BUSY"),
    ([("MULTI",), ("SET", "{a}split", 1), ("SET", "{b}split", 1), ("EXEC",)], ABORTED),
]


def start(make_cluster, **settings):
    node = make_cluster(busy_reply_threshold=1500, **settings)
    client = node.client()
    client.function_load(LIBRARY)
    client.rpush("{b}list", "x")
    client.set("{a}string", "x")
    return node, client


def begin_script(node, *command):
    """Returns its connection once proxies hold back split writes because of the script.

    That takes up to twice SCRIPT_LONG_MS, because a pipelined script that runs long is started again outside its group.
    """
    workers = [node.pid("worker", shard) for shard in range(node.shards)]
    before = [harness.cpu_seconds(pid) for pid in workers]
    s = node.connect()
    s.sendall(resp(*command) + resp("INCR", "{b}own"))
    await_event("it runs", lambda: any(harness.cpu_seconds(pid) > spent + 0.3 for pid, spent in zip(workers, before)))
    return s


def send(node, commands):
    s = node.connect()
    s.sendall(b"".join(resp(*command) for command in commands) + resp("ECHO", "end"))
    return s


def replies(s):
    return harness.receive(s, lambda data: data.endswith(b"end\r\n")).split(b"\r\n")[:-3]


@pytest.mark.parametrize("script, kill, settings", [
    (("EVAL", FOREVER, 1, "b"), "SCRIPT", {"proxies": 2}),
    (("FCALL", "forever", 2, "a", "b"), "FUNCTION", {"appendonly": "yes", "appendfsync": "always"}),
], ids=["script", "function on both shards"])
def test_queued_requests_are_refused_and_never_run(make_cluster, script, kill, settings):
    node, client = start(make_cluster, **settings)
    owner = begin_script(node, *script)
    cases = SINGLE_AND_TWO_PHASE + SPLIT_WRITES
    connections = [send(node, commands) for commands, _ in cases]
    subscriber = node.connect()
    subscriber.sendall(resp("SUBSCRIBE", "b"))
    assert receive_line(subscriber).startswith(b"-BUSY")
    for s, (commands, expected) in zip(connections, cases):
        answers = replies(s)
        # A machine that is slow enough may pass the threshold before a transaction is queued.
        assert answers[-1].startswith(expected[:10]) and b"BUSY" in b"".join(answers), commands
    client.execute_command(kill, "KILL")
    assert harness.receive(owner, lambda data: data.endswith(b":1\r\n")).startswith(b"-ERR Script killed")
    assert sorted(client.keys()) == ["{a}string", "{b}list", "{b}own"]
    assert client.lrange("{b}list", 0, -1) == ["x"]


@contextlib.contextmanager
def stopped(pid):
    os.kill(pid, signal.SIGSTOP)
    try:
        await_event("it stops", lambda: harness.process_state(pid) == "T")
        yield
    finally:
        os.kill(pid, signal.SIGCONT)


def send_and_await(node, client, *command):
    """Returns its connection once the proxy has read the command."""
    s = send(node, [command])
    peer = f"127.0.0.1:{s.getsockname()[1]}"
    await_event("it is read", lambda: any(c["addr"] == peer and c["cmd"] != "NULL" for c in client.client_list()))
    return s


def test_requests_in_the_ring_with_the_script(make_cluster):
    """The flags outlast the worker. A split write cannot be taken back, and its error says so."""
    node, client = start(make_cluster)
    client.config_set("busy-reply-threshold", 100)
    with stopped(node.pid("worker", 0)):
        earlier = send_and_await(node, client, "INCR", "{b}earlier")
        owner = send_and_await(node, client, "FCALL", "forever", 1, "b")
        split = send_and_await(node, client, "MSET", "{a}mset", 1, "{b}mset", 1)
        cases = [commands[0] for commands, _ in SINGLE_AND_TWO_PHASE if len(commands) == 1]
        connections = [send_and_await(node, client, *command) for command in cases]
        multiplexed = send(node, [("SET", "{b}set", 1), ("INCR", "{a}healthy")])
    assert replies(earlier) == [b":1"]
    for s, command in zip(connections, cases):
        assert replies(s)[0].startswith(b"-BUSY"), command
    assert [answer[:5] for answer in replies(multiplexed)] == [b"-BUSY", b":1"]
    assert replies(split) == [b"-WORKERLOST shard is busy running a script, command may still take effect"]
    slot, _ = node.kill("worker", 0)
    node.await_successor(slot)
    await_event("it is slow again", lambda: node.log().count("a function has been running") == 2)
    client.function_kill()
    assert receive_line(owner).startswith(b"-ERR Script killed")
    assert sorted(client.keys()) == ["{a}healthy", "{a}mset", "{a}string", "{b}earlier", "{b}list", "{b}mset"]


@pytest.mark.parametrize("keys", ["ab", "ba"])
@pytest.mark.parametrize("proxies", [1, 2])
def test_replies_from_before_a_cross_shard_script_do_not_wait_for_it(make_cluster, keys, proxies):
    node, client = start(make_cluster, proxies=proxies)
    client.config_set("busy-reply-threshold", 100)
    with stopped(node.pid("worker", 0)), stopped(node.pid("worker", 1)):
        earlier = [send_and_await(node, client, "INCR", f"{{{tag}}}{i}") for tag in keys for i in range(2)]
        owner = send_and_await(node, client, "FCALL", "forever", 2, *keys)
        later = [send_and_await(node, client, "INCR", f"{{{tag}}}later") for tag in keys for _ in range(2)]
    answers = [replies(s)[0].split()[0] for s in earlier]
    assert set(answers) <= ({b":1"} if proxies == 1 else {b":1", b"-BUSY"})  # another proxy's may come second
    assert all(replies(s)[0].startswith(b"-BUSY") for s in later)
    client.function_kill()
    assert receive_line(owner).startswith(b"-ERR Script killed")


def test_refused_requests_do_not_run_after_their_proxy_dies(make_cluster):
    """The worker empties a dead proxy's ring, and runs the writes in it."""
    node, client = start(make_cluster)
    client.config_set("busy-reply-threshold", 100)
    with stopped(node.pid("worker", 0)):
        owner = send_and_await(node, client, "EVAL", FOREVER, 1, "b")
        cases = [commands[0] for commands, _ in SINGLE_AND_TWO_PHASE if len(commands) == 1]
        connections = [send_and_await(node, client, *command) for command in cases]
    for s, command in zip(connections, cases):
        assert replies(s)[0].startswith(b"-BUSY"), command
    node.await_successor(node.kill("proxy", 0)[0])
    assert harness.is_closed(owner)
    client = node.client()
    client.script_kill()

    def keys():
        with contextlib.suppress(redis.ResponseError):
            return sorted(client.keys())
        return None
    assert await_event("the script has ended", keys) == ["{a}string", "{b}list"]
    assert client.lrange("{b}list", 0, -1) == ["x"]


def test_scripts_that_end_around_the_threshold(make_cluster):
    """Exactly the increments that were not refused count."""
    node = make_cluster(proxies=2, busy_reply_threshold=5)
    script = "local stop = os.clock() + ARGV[1] / 1e6 while os.clock() < stop do end"
    is_over, answers = threading.Event(), []

    def increment(client):
        while not is_over.is_set():
            pipeline = client.pipeline(transaction=False)
            for _ in range(20):
                pipeline.incr("{b}n")
            answers.extend(pipeline.execute(raise_on_error=False))

    threads = [threading.Thread(target=increment, args=(node.client(),)) for _ in range(3)]
    for thread in threads:
        thread.start()
    rng, client = harness.seeded(), node.client()
    try:
        for _ in range(harness.long_or_short(1000, 25)):
            keys = rng.choice([["b"], ["a", "b"]])
            client.eval(script, len(keys), *keys, rng.randrange(5_000, 120_000))
    finally:
        is_over.set()
        for thread in threads:
            thread.join()
    refused = [answer for answer in answers if isinstance(answer, redis.ResponseError)]
    assert {str(error).split()[0] for error in refused} == {"BUSY"}, set(map(str, refused))
    assert int(client.get("{b}n")) == len(answers) - len(refused)


def test_a_file_for_a_busy_worker_does_not_hold_up_the_next_proxy(make_cluster):
    node, client = start(make_cluster, shards=1, appendonly="yes")
    worker = node.pid("worker", 0)
    node.process.send_signal(signal.SIGSTOP)
    try:
        client.bgsave()
        await_event("the worker asks for a file", lambda: client.info("persistence")["rdb_current_bgsave_time_sec"] >= 0)
        spent = harness.cpu_seconds(worker)
        node.connect().sendall(resp("EVAL", FOREVER, 0))
        await_event("the script runs", lambda: harness.cpu_seconds(worker) > spent + 0.1)
    finally:
        node.process.send_signal(signal.SIGCONT)
    await_event("the file is there", (node.directory / "wal/shard-0/checkpoint.new").exists)
    node.await_successor(node.kill("proxy", 0)[0])
    await_event("the script is slow", lambda: "a script has been running" in node.log())
    assert node.client().script_kill()
    await_event("the checkpoint ends", lambda: not node.client().info("persistence")["rdb_bgsave_in_progress"])
    assert node.pid("worker", 0) == worker
