"""What requests and clients take counts against node-memory: it is refused at the limit, returned afterwards, and
costs a cache no keys."""
import contextlib
import os
import re
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import harness
import pytest
import redis
from harness import await_event, resp
from support.memory import KIB_TEXT, LIMIT, MIB, OOM_NODE, Node, staying_below
from support.replies import answer_of

ABORTED = "Transaction discarded because of: " + OOM_NODE
HEAP = "local t = {} for i = 1, 300000 do t[i] = string.rep('x', 1000) .. i end"
WRITES = "redis.call('INCR', '{a}n') redis.call('INCR', '{b}n') "  # {a} and {b} are on different shards


def exec_of(client, commands):
    pipe = client.pipeline()
    for words in commands:
        pipe.execute_command(*words)
    try:
        return [str(r) if isinstance(r, Exception) else r for r in pipe.execute(raise_on_error=False)]
    except redis.ResponseError as error:
        return str(error)


def first_error(client, requests):
    return next((a for a in (answer_of(client, *words) for words in requests) if a == OOM_NODE), None)


def names(batch, count=500):
    return [f"{batch}-{i}-{KIB_TEXT}" for i in range(count)]


@pytest.fixture
def node(make_cluster):
    made = Node(make_cluster)
    with staying_below(made.cluster, LIMIT):
        yield made
    made.check()


# ---- scripts ---------------------------------------------------------------------------------------


@pytest.mark.real_time("memory")
@pytest.mark.parametrize("shards, policy", harness.long_or_short([(1, "noeviction")], []) + [(2, "allkeys-lru")])
def test_a_script_that_does_not_fit_is_undone(make_cluster, shards, policy):
    node = Node(make_cluster, policy, shards, appendonly="yes")
    many = "local s = string.rep('x', 1e6) local t = {} for i = 1, 200 do t[i] = s end "
    for body in (HEAP, many + "return t", many + "return #cjson.encode(t)", many + "return #cmsgpack.pack(t)",
                 many + "for i = 1, 200 do redis.pcall('RPUSH', '{a}list', s) end",
                 "redis.pcall('SETRANGE', '{b}long', 2e8, 'x')"):
        assert answer_of(node.client, "EVAL", WRITES + body, 2, "{a}n", "{b}n") == OOM_NODE, body
        assert node.client.exists("{a}n", "{b}n", "{a}list") == 0, body
    assert answer_of(node.client, "EVAL_RO", HEAP, 0) == OOM_NODE
    library = "#!lua name=l\n{} redis.register_function('f', function() {} end)"
    doubling = "local s = 'x' for i = 1, 27 do s = s .. s end"
    assert answer_of(node.client, "FUNCTION", "LOAD", library.format(doubling, "")) == OOM_NODE
    await_event("the library loads", lambda: answer_of(node.client, "FUNCTION", "LOAD", library.format("", HEAP)) == "l")
    assert answer_of(node.client, "FCALL", "f", 0) == OOM_NODE
    node.check()
    for _ in range(5):
        assert node.client.eval(HEAP.replace("300000", "8000") + " return #t", 0) == 8000


@pytest.mark.real_time("memory")
def test_scripts_on_several_shards_share_the_room(make_cluster):
    node = Node(make_cluster, shards=4)
    peaks, answers = [], []

    def run(key):
        answers.append(answer_of(node.cluster.client(), "EVAL_RO", HEAP, 1, key))
    threads = [threading.Thread(target=run, args=node.cluster.keys_on(shard, 1)) for shard in range(4)]
    for thread in threads:
        thread.start()
    while not peaks or any(thread.is_alive() for thread in threads):
        peaks.append(node.used())
    assert answers == [OOM_NODE] * 4 and max(peaks) < LIMIT
    node.check()


@pytest.mark.real_time("memory")
def test_a_running_script_sees_what_clients_have_sent_since_it_began(make_cluster):
    """The proxy's claim ends with the next measurement, and the script takes no memory until after that."""
    cluster = make_cluster(shards=1, proxies=1, node_memory=str(LIMIT), maxmemory="0", busy_reply_threshold="600000")
    client = cluster.client()
    script = """
        local function requests() return tonumber(redis.call('INFO', 'memory'):match('node_memory_requests:(%d+)')) end
        local function pause() for _ = 1, 2e7 do end end
        redis.log(redis.LOG_WARNING, 'the script has begun')
        while requests() < tonumber(ARGV[1]) do pause() end
        pause() pause()
        """
    with staying_below(cluster, LIMIT), cluster.connect() as running, cluster.connect() as sending:
        running.sendall(resp("EVAL_RO", script + HEAP, 0, 28 * MIB))
        await_event("the script runs", lambda: "the script has begun" in cluster.log(), every=0.02)
        sending.sendall(resp("EXISTS", *[KIB_TEXT * 400] * 80)[:-9])
        assert harness.receive_line(running) == f"-{OOM_NODE}\r\n".encode()
    assert client.ping()


STEPS = """
    local function take(mib) local t, s = {}, string.rep('x', 104800) for i = 1, mib * 10 do t[i] = s .. i end return t end
    local function spin(seconds) local begin = os.clock() while os.clock() - begin < seconds do end end
    """


@pytest.mark.real_time("memory")
@pytest.mark.parametrize("key", ["{a}", "{b}"])
def test_a_script_sees_what_an_earlier_one_has_left_behind(make_cluster, key):
    """Free pages in the arena, and a WAL frame that is not written yet. The second script fits once they are gone."""
    limit = 200 * MIB
    cluster = make_cluster(shards=2, proxies=1, node_memory=str(limit), maxmemory="0", appendonly="yes")
    writes = "for i = 1, 800 do redis.call('RPUSH', KEYS[1], string.rep('x', 52000)) end return redis.call('DEL', KEYS[1])"
    heap = STEPS + "local t = take(165) spin(0.2) return 1"
    with staying_below(cluster, limit):
        client = cluster.client()
        assert client.eval(writes, 1, "{a}") == 1
        assert answer_of(client, "EVAL", heap, 1, key) in (1, OOM_NODE)
    await_event("the memory is free again", lambda: answer_of(client, "EVAL", writes, 1, key) == 1, every=0.2)


@pytest.mark.real_time("memory")
def test_a_worker_that_has_returned_memory_still_sees_the_claims_of_others(make_cluster):
    """One script fits at a time. Each worker begins its next one while the last measurement still shows the previous."""
    limit = 200 * MIB
    cluster = make_cluster(shards=4, proxies=1, node_memory=str(limit), maxmemory="0", busy_reply_threshold="600000")
    script = STEPS + "spin(0.1) local t = take(110) spin(0.3) return 1"
    with staying_below(cluster, limit), ThreadPoolExecutor(12) as pool:
        keys = [key for shard in range(4) for key in cluster.keys_on(shard, 3)]
        assert set(pool.map(lambda key: answer_of(cluster.client(), "EVAL_RO", script, 1, key), keys)) <= {1, OOM_NODE}


@pytest.mark.real_time("cpu")
def test_a_worker_deducts_only_its_own_returned_memory(make_cluster):
    """The measurement after each refusal shows the heap of the other script, but no longer the refused one."""
    limit = 200 * MIB
    cluster = make_cluster(shards=2, proxies=1, node_memory=str(limit), maxmemory="0", busy_reply_threshold="1")
    client, (holder,), (taker,) = cluster.client(), cluster.keys_on(0, 1), cluster.keys_on(1, 1)
    hold = STEPS + "local t = take(110) redis.log(redis.LOG_WARNING, 'the heap is taken') while true do end"
    with cluster.connect() as holding:
        holding.sendall(resp("EVAL_RO", hold, 1, holder))
        await_event("the script holds its heap", lambda: "the heap is taken" in cluster.log(), every=0.02)
        for _ in range(3):
            assert answer_of(client, "EVAL_RO", STEPS + "return #take(95)", 1, taker) == OOM_NODE
            time.sleep(0.2)  # one measurement falls between the scripts
        await_event("the script ends", lambda: answer_of(client, "SCRIPT KILL") is True, every=0.02)


@pytest.mark.real_time("races")
def test_a_measurement_during_a_request_does_not_hide_its_growth(make_cluster):
    """The script writes right after a measurement, which the worker reads only when the script has ended."""
    cluster = make_cluster(shards=1, proxies=1, node_memory="200mb", maxmemory="0", appendonly="no", busy_reply_threshold="600000")
    write = STEPS + """
        local function private() return tonumber(redis.call('INFO', 'memory'):match('node_memory_private:(%d+)')) end
        local before, t = private(), take(4)
        while private() < before + 2e6 do end
        return redis.call('SETRANGE', KEYS[1], 6e7, 'x')"""
    pipe = cluster.client().pipeline(transaction=False)
    pipe.eval(write, 1, "long").eval(STEPS + "return #take(145)", 1, "long")
    assert list(map(str, pipe.execute(raise_on_error=False))) == ["60000001", OOM_NODE]


@pytest.mark.real_time("memory")
def test_a_full_node_runs_small_scripts(make_cluster):
    node = Node(make_cluster, "noeviction")
    node.client.mset({f"more{i}": KIB_TEXT * 10 for i in range(1000)})
    node.client.config_set("node-memory", str(32 * MIB))
    await_event("the node is full", lambda: answer_of(node.client, "PERSIST", "k0-0") == OOM_NODE)
    assert node.client.eval("return {redis.call('DEL', KEYS[1]), 'done'}", 1, "k0-0") == [1, "done"]
    assert node.client.execute_command("WATCH", "k0-1")


@pytest.mark.real_time("memory")
def test_a_long_read_evicts_nothing_from_a_full_cache(make_cluster):
    node = Node(make_cluster, shards=1)
    client, batch = node.client, 0
    while client.info("stats")["evicted_keys"] == 0:
        batch += 1
        client.mset({f"more{batch}-{i}": KIB_TEXT * 10 for i in range(50)})
    # It holds 3 MB until the supervisor has measured them.
    script = """
        local t = {}
        for i = 1, 3000 do t[i] = string.rep('x', 1000) .. i end
        for i = 1, 20000 do
            if tonumber(redis.call('INFO', 'memory'):match('node_memory_private:(%d+)')) > tonumber(ARGV[1]) then return 1 end
        end"""

    def private():
        return client.info("memory")["node_memory_private"]
    high, before = private() + 2 * MIB, client.dbsize()
    for _ in range(3):
        await_event("the script has been measured", lambda: answer_of(client, "EVAL_RO", script, 0, high) == 1)
        await_event("its memory is returned", lambda: private() < high, every=0.05)
    assert client.dbsize() > before - 100  # 1 MB: the node's own memory varies a little


# ---- transactions and replies --------------------------------------------------------------------


@pytest.mark.real_time("memory")
def test_a_transaction_that_does_not_fit_is_undone(node):
    reads = [("GET", "{a}big")] * 200
    copies = [("SETRANGE", f"{{a}}copy{i}", 1000000, "x") for i in range(200)]
    for commands in ([("INCR", "{a}n"), *reads], [("INCR", "{a}n"), *copies],
                     [("INCR", "{b}n"), *copies], [("INCR", "{b}n"), ("EVAL", HEAP, 1, "{a}n")]):
        assert ABORTED in exec_of(node.client, commands)
        assert node.client.exists("{a}n", "{b}n", "{a}copy0") == 0


def write_in(wrapper, client, values):
    if wrapper == "MSET":
        return answer_of(client, "MSET", *(word for pair in values.items() for word in pair))
    if wrapper == "MULTI":
        return exec_of(client, [("SET", *pair) for pair in values.items()])
    script = "for i, key in ipairs(KEYS) do redis.call('SET', key, ARGV[i]) end"
    return answer_of(client, "EVAL", script, len(values), *values, *values.values())


@pytest.mark.real_time("memory")
@pytest.mark.parametrize("wrapper, tag, size", [("MULTI", "", 2100), ("MULTI", "{a}", 400000), ("MSET", "", 400000),
                                                ("EVAL", "", 400000), ("MSET", "", None)])
def test_all_copies_of_a_large_write_count(make_cluster, wrapper, tag, size):
    """The larger write would fit once or twice, but the slab, the arena and the WAL each take a copy."""
    cluster = make_cluster(shards=2, proxies=1, node_memory=str(LIMIT), maxmemory="0", appendonly="yes")
    client = cluster.client()
    small, large = ({f"{tag}{total}-{i}": "x" * (size or total) for i in range(total // (size or total))}
                    for total in (5 * MIB, 28 * MIB))
    with staying_below(cluster, LIMIT):
        assert "OOM" not in str(write_in(wrapper, client, small))
        with contextlib.suppress(redis.ConnectionError):  # if it is refused while it arrives
            assert OOM_NODE in write_in(wrapper, client, large)
    assert cluster.client().dbsize() == len(small)
    assert all(role["deaths"] == 0 for role in cluster.status()["roles"])


@pytest.mark.real_time("memory")
@pytest.mark.parametrize("wrapper", ["MULTI", "MSET", "EVAL"])
def test_a_large_write_of_short_values_costs_a_cache_no_keys(make_cluster, wrapper):
    """Short arguments lie in the request's body, which the proxy keeps for a retry and the coordinator copies."""
    node = Node(make_cluster, shards=3, appendonly="yes")
    before = node.client.dbsize()
    writer = node.cluster.client()  # a refusal while the request arrives closes it, perhaps after the reply has been read
    with staying_below(node.cluster, LIMIT), contextlib.suppress(redis.ConnectionError):
        assert OOM_NODE in write_in(wrapper, writer, {f"new{i}": "x" * 1500 for i in range(13000)})
    assert node.client.dbsize() == before
    node.check()


@pytest.mark.real_time("memory")
def test_the_copies_of_a_watched_transaction_count(make_cluster):
    """The proxy keeps its queue while the worker copies the arguments from the slab."""
    cluster = make_cluster(shards=2, proxies=1, node_memory=str(LIMIT), maxmemory="0")

    def is_refused_while_queued():
        with staying_below(cluster, LIMIT), cluster.connect() as s:
            s.sendall(resp("WATCH", "{a}n") + resp("MULTI") + resp("PFADD", "{a}n", *["x" * 17000] * 100) * 18 + resp("EXEC"))
            replies = harness.receive(s, lambda data: re.search(rb"\n(-EXECABORT.*|\*18\r\n[^$]*)\r\n$", data))
        assert OOM_NODE.encode() in replies
        return replies.endswith(b"previous errors.\r\n")  # no worker has seen it
    # After a late measurement the proxy refuses only EXEC, with the same text as a worker.
    assert any(is_refused_while_queued() for _ in range(3))
    assert cluster.client().dbsize() == 0


def test_one_request_may_take_more_than_half_of_the_room(make_cluster):
    cluster = make_cluster(shards=2, proxies=1, node_memory=str(LIMIT), maxmemory="0", appendonly="no")
    client = cluster.client()
    assert client.setrange("{a}long", 52 * MIB, "x") and client.set("{a}short", 1)


@pytest.mark.real_time("memory")
def test_a_transaction_whose_replies_do_not_fit_is_undone_on_all_shards(node):
    replies = exec_of(node.client, [("INCR", "{b}n"), *[("GET", "{a}big")] * 200, ("INCR", "{a}n")])
    assert replies == ABORTED and node.client.exists("{a}n", "{b}n") == 0


@pytest.mark.real_time("memory")
def test_a_transaction_is_refused_while_it_is_queued(node):
    with node.cluster.connect() as s:
        s.sendall(resp("MULTI") + resp("INCR", "n"))
        for _ in range(300):
            s.sendall(resp("EXISTS", KIB_TEXT * 500))
        s.sendall(resp("EXEC"))
        replies = harness.receive(s, lambda data: data.endswith(b"previous errors.\r\n"))
    assert OOM_NODE.encode() in replies and b"-EXECABORT" in replies and node.client.exists("n") == 0


@pytest.mark.real_time("memory")
def test_long_replies_are_refused_before_they_are_built(make_cluster):
    node = Node(make_cluster, "noeviction")
    node.client.flushall()
    for batch in range(50):
        node.client.mset({"{a}" + name: 1 for name in names(batch)})
    assert answer_of(node.client, "KEYS", "*") == OOM_NODE
    assert answer_of(node.client, "SCAN", 0, "COUNT", 1000000) == OOM_NODE
    node.client.flushall()
    await_event("there is room", lambda: answer_of(node.client, "SETRANGE", "{a}long", 28 * MIB, "x") != OOM_NODE)
    node.client.set("{a}short", "xx")
    raw = node.cluster.client(decode_responses=False)  # A measurement from before SETRANGE still shows its room.
    await_event("DUMP is refused", lambda: answer_of(raw, "DUMP", "{a}long") == OOM_NODE, every=0.05)
    assert answer_of(node.client, "LCS", "{a}short", "{a}long") == OOM_NODE
    node.check()


# ---- what stays with a client --------------------------------------------------------------------


@pytest.mark.real_time("memory")
def test_a_refused_watch_keeps_exec_from_running(node):
    client = node.cluster.client(single_connection_client=True)
    assert first_error(client, (("WATCH", *names(batch)) for batch in range(300))) == OOM_NODE
    client.execute_command("MULTI")
    client.execute_command("SET", "guarded", 1)
    assert client.execute_command("EXEC") is None and node.client.exists("guarded") == 0
    assert client.execute_command("WATCH", "guarded")


@pytest.mark.real_time("memory")
def test_the_shards_refuse_what_many_clients_watch(make_cluster):
    node = Node(make_cluster, "noeviction")
    clients = [node.cluster.client(single_connection_client=True) for _ in range(20)]
    batches = [["WATCH", *("{a}" + name for name in names(batch, 800))] for batch in range(10)]
    assert any(first_error(client, batches) for client in clients)
    for client in clients:
        client.connection.disconnect()
    node.check()


@pytest.mark.real_time("memory")
def test_tables_that_reads_fill_displace_no_keys(node):
    client = node.cluster.client(single_connection_client=True)
    client.execute_command("CLIENT", "TRACKING", "ON")
    node.client.config_set("slowlog-log-slower-than", 0)
    node.client.config_set("slowlog-max-len", 1000000)
    for batch in range(160):
        assert client.mget(names(batch)) == [None] * 500
        assert client.execute_command("EVAL_RO", f"return #'{batch:03}{KIB_TEXT * 250}'", 0) == 250003
    assert 0 < node.client.info("stats")["tracking_total_keys"] < 10000
    assert node.client.info("memory")["number_of_cached_scripts"] < 20
    pipe = client.pipeline(transaction=False)
    for _ in range(1500):
        pipe.touch(*["{a}" + "x" * 128] * 32)
    pipe.execute()
    assert 0 < node.client.slowlog_len() < 1000


@pytest.mark.real_time("memory")
@pytest.mark.parametrize("command", ["SUBSCRIBE", "PSUBSCRIBE"])
def test_subscriptions_of_a_cache_get_a_share(node, command):
    with node.cluster.connect() as s:
        for batch in range(100):
            s.sendall(resp(command, *names(batch)))
            last = b":%d\r\n" % (500 * (batch + 1))
            reply = harness.receive(s, lambda data, last=last: data.endswith((last, b"'node-memory'.\r\n")))
            if reply.startswith(b"-"):
                break
        assert reply == f"-{OOM_NODE}\r\n".encode() and batch > 0


# ---- buffers of the proxy ------------------------------------------------------------------------


@pytest.mark.real_time("memory")
def test_an_endless_request_is_refused(node):
    piece = b"$1000\r\n%s\r\n" % KIB_TEXT.encode() * 1000
    with node.cluster.connect() as s:
        s.sendall(b"*1000000\r\n")
        with contextlib.suppress(ConnectionError):  # the server discards input for a while before it closes
            for _ in range(300):
                s.sendall(piece)
        assert harness.is_closed(s)


@pytest.mark.real_time("memory")
@pytest.mark.parametrize("announced", [0, 100])
def test_clients_with_many_incomplete_requests_are_closed(node, announced):
    """Together they send over twice the limit. The fixture bounds the node's peak."""
    data = resp("EXISTS", KIB_TEXT * 900)[:-9]
    left = {node.cluster.connect(): memoryview(data)[announced:] for _ in range(250)}
    for s in left:
        s.sendall(data[:announced])
    time.sleep(0.5)  # a measurement falls between the announcement of the arguments and their bytes

    def is_closing_clients():
        for s, rest in left.items():
            with contextlib.suppress(BlockingIOError, ConnectionError):
                left[s] = rest[os.write(s.fileno(), rest):]
        return node.client.info("stats")["evicted_clients"] > 0
    await_event("clients are closed", is_closing_clients)
    for s in left:
        s.close()


@pytest.mark.real_time("memory")
def test_a_monitor_that_does_not_read_is_closed(node):
    with node.cluster.connect() as s:
        s.sendall(resp("MONITOR"))
        assert harness.receive_line(s) == b"+OK\r\n"
        for _ in range(100):
            assert node.client.exists("\1" * 500000) == 0  # shown as 2 MB
        assert harness.is_closed(s)


# ---- output that cannot wait -----------------------------------------------------------------------


def listener(node, *requests, until):
    s = node.cluster.connect()
    s.sendall(b"".join(resp(*words) for words in requests))
    harness.receive(s, lambda data: data.endswith(until))
    return s


@pytest.mark.real_time("memory")
@pytest.mark.parametrize("size, times, count, limit", [(1000000, 1, 600, "32mb"), (15000, 20, 600, 0), (1000000, 1, 8, 0)])
def test_a_message_for_many_patterns(node, size, times, count, limit):
    """Long messages are shared. Short ones are copied for each pattern, until the subscriber is closed."""
    node.client.config_set("client-output-buffer-limit", f"pubsub {limit} 0 0")
    patterns, message = ["c" + "*" * (i + 1) for i in range(count)], "x" * size
    with listener(node, ("PSUBSCRIBE", *patterns), until=b":%d\r\n" % count) as s:
        pipe = node.client.pipeline()
        for _ in range(times):
            pipe.publish("ch", message)
        assert set(pipe.execute()) == {count}
        if size * times * count > LIMIT:
            await_event("the subscriber is closed", lambda: node.client.pubsub_numpat() == 0)
        else:
            expected = b"".join(resp("pmessage", pattern, "ch", message) for pattern in patterns)
            assert harness.receive(s, lambda data: len(data) >= len(expected)) == expected


@pytest.mark.real_time("memory")
@pytest.mark.parametrize("requests, until, words", [
    ([("PSUBSCRIBE", "c*")], b":1\r\n", ("PUBLISH", "ch", KIB_TEXT * 1000)),
    ([("MONITOR",)], b"+OK\r\n", ("EXISTS", KIB_TEXT * 1000)),
    ([("HELLO", 3), ("CLIENT", "TRACKING", "ON", "BCAST")], b"+OK\r\n", ("SET", KIB_TEXT * 1000, 1)),
    ([("HELLO", 3), ("SUBSCRIBE", "ch"), ("PING",)], b"+PONG\r\n", ("PUBLISH", "ch", KIB_TEXT * 3000)),
], ids=["pattern", "monitor", "tracking", "channel"])
def test_a_long_message_for_many_clients(node, requests, until, words):
    with contextlib.ExitStack() as stack:
        for _ in range(150):
            stack.enter_context(listener(node, *requests, until=until))
        with staying_below(node.cluster, LIMIT):
            node.client.execute_command(*words)
            await_event("it has been queued", lambda: node.client.info("stats")["total_net_output_bytes"] > 2 * MIB)


@pytest.mark.real_time("memory")
@pytest.mark.parametrize("call", ["'GET', s", "'PUBLISH', '__key{a}', s", "'PUBLISH', '__key{b}', s"])
def test_the_messages_of_a_script_count(node, call):
    node.client.config_set("notify-keyspace-events", "KEAm")
    script = f"local s = '{{a}}' .. string.rep('x', 100000) for i = 1, 2500 do redis.call({call}) end"
    with listener(node, ("PSUBSCRIBE", "__key*"), until=b":1\r\n") as s:
        assert answer_of(node.client, "EVAL", script, 1, "{a}") == OOM_NODE
        s.sendall(resp("PING"))
        assert harness.receive(s, lambda data: data.endswith(b"\r\n\r\n")) == resp("pong", "")


@pytest.mark.real_time("memory")
def test_the_copies_of_many_small_messages_count(node):
    """They may fit into the worker's heap, but not once more into its arena and the proxy."""
    script = "local s = string.rep('x', 8000) for i = 1, 3800 do redis.call('PUBLISH', '{a}', s) end"
    with listener(node, ("SUBSCRIBE", "{a}"), until=b":1\r\n"):
        assert answer_of(node.client, "EVAL", script, 1, "{a}") in (None, OOM_NODE)


@pytest.mark.real_time("memory")
def test_memory_of_a_long_key_name_goes_back(make_cluster):
    node = make_cluster(notify_keyspace_events="KA")
    writer, listener = node.client(), node.client().pubsub()
    listener.psubscribe("*")
    assert listener.get_message(timeout=60)
    def private():
        return writer.info("memory")["node_memory_private"]
    before, name = private(), "k" * (20 * MIB)
    assert writer.set(name, 1) and listener.get_message(timeout=60)["data"] == "set"
    await_event("it has been measured", lambda: writer.info("memory")["node_memory_arenas"] > 20 * MIB, every=0.05)
    assert writer.delete(name) and listener.get_message(timeout=60)["data"] == "del"
    await_event("it is free again", lambda: private() < before + 10 * MIB, every=0.1)
