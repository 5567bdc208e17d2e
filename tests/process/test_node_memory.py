"""node-memory and maxmemory: the node counts all its memory itself, and stops before the kernel has to."""
import contextlib
import os
import signal
import socket
from pathlib import Path

import harness
import pytest
import redis
from harness import await_event, long_or_short, resp
from support.memory import MIB, OOM_NODE, fill, memory, set_node_memory
from support.replies import answer_of

BLOCK = 512  # of st_blocks
OOM = "OOM command not allowed when used memory > 'maxmemory'."


def await_state(cluster, state):
    await_event(f"memory is {state}", lambda: memory(cluster)["state"] == state)
    return memory(cluster)


# ---- the books ------------------------------------------------------------------------------------


def kernels_figures(cluster):
    """What the kernel says about the supervisor's memfds, each once, and about the processes."""
    pid, inodes = cluster.process.pid, {}
    for entry in os.listdir(f"/proc/{pid}/fd"):
        path = f"/proc/{pid}/fd/{entry}"
        with contextlib.suppress(FileNotFoundError):  # a file that was only read for a moment
            if "memfd:bulkhead-" in os.readlink(path):
                st = os.stat(path)
                inodes[st.st_ino] = os.readlink(path), st.st_blocks * BLOCK
    kinds = {"arenas": "-arena-", "shardpages": "-shardpage-", "replies": "-replies-",
             "requests": "-requests-", "pages": ("-proxypage-", "-crash-", "-clock-")}
    figures = {kind: sum(n for name, n in inodes.values()
                         if any(p in name for p in ([part] if isinstance(part, str) else part)))
               for kind, part in kinds.items()}
    pids = cluster.pids().values()
    figures["private"] = sum(harness.status_kib(p, "RssAnon") * 1024 for p in pids)
    figures["page_tables"] = sum(harness.status_kib(p, "VmPTE") * 1024 for p in pids)
    return figures


@pytest.mark.real_time("memory")
def test_books_are_the_kernels(make_cluster):
    """status and INFO tell the same, and what they tell is what fstat and /proc say."""
    cluster = make_cluster(shards=2, proxies=2)
    client = cluster.client()
    assert fill(client, "k", 2000) == (2000, "")
    told = None

    def agree():
        nonlocal told
        told = memory(cluster)
        # The heap of a process that works changes between two looks.
        return all(abs(told[kind] - n) <= (2 * MIB if kind in ("private", "page_tables") else 0)
                   for kind, n in kernels_figures(cluster).items())
    await_event("the books agree with the kernel", agree)
    assert told["arenas"] > 2000 * 16000
    parts = ("arenas", "shardpages", "replies", "requests", "pages", "page_tables", "private")
    assert sum(told[p] for p in parts) == told["used"]
    assert told["state"] == "easy" and told["limit"] > told["used"]

    def info_agrees():
        info = client.info("memory")
        return abs(info["node_memory_used"] - memory(cluster)["used"]) < 4 * MIB and \
            info["node_memory"] == told["limit"] and info["node_memory_state"] == "easy" and \
            sum(info["node_memory_" + p] for p in parts) == info["node_memory_used"]
    await_event("INFO tells what status tells", info_agrees)
    assert "memory: " in cluster.ctl("status") and "arena pages of " in cluster.ctl("status")
    client.flushall()
    client.memory_purge()
    await_event("what was freed is off the books", lambda: memory(cluster)["arenas"] < 8 * MIB)


def test_used_memory_tells_one_story(make_cluster):
    """Redis' formula, used_memory - mem_not_counted_for_evict, is what maxmemory limits."""
    cluster = make_cluster(shards=2, proxies=1, maxmemory="32mb", maxmemory_policy="allkeys-lru")
    client = cluster.client()
    assert fill(client, "k", 4000)[1] == ""

    def is_settled():
        shards = [cluster.shard_info(s) for s in range(2)]
        return sum(s["used_memory_dataset"] for s in shards) <= 32 * MIB
    await_event("the node is under the limit", is_settled)
    info = client.info("memory")
    counted = info["used_memory"] - info["mem_not_counted_for_evict"]
    assert counted == info["used_memory_dataset"]
    assert 31 * MIB < counted <= 32 * MIB
    # Heaps of all roles, and nothing that was only reserved.
    assert info["used_memory"] - counted < 2 * MIB
    assert info["allocator_active"] >= info["allocator_allocated"] == info["used_memory"]


@pytest.mark.real_time("kernel")
@pytest.mark.parametrize("setting, flag", [("yes", "hg"), ("no", "nh")])
def test_huge_pages_are_asked_for_or_refused(make_cluster, setting, flag):
    """The writer's mapping of its arena has the advice, and what the kernel makes of it is told."""
    cluster = make_cluster(shards=1, proxies=1, huge_pages=setting, collapse_pages="no")
    name = ""
    for line in Path(f"/proc/{cluster.pid('worker', 0)}/smaps").read_text().splitlines():
        if line.startswith("VmFlags:") and "memfd:bulkhead-arena-0" in name:
            assert flag in line.split()
            break
        if not line.split()[0].endswith(":"):
            name = line
    else:
        raise AssertionError("the worker does not map its arena")
    told = memory(cluster)["arena_page_bytes"]
    assert f"arenas use pages of {told // 1024} KiB" in cluster.log()
    policy = Path("/sys/kernel/mm/transparent_hugepage/shmem_enabled").read_text()
    if setting == "no" and "[force]" not in policy or "[never]" in policy or "[deny]" in policy:
        assert told == os.sysconf("SC_PAGE_SIZE")
    assert ("the kernel provides none" in cluster.log()) == (setting == "yes" and told < 2 * MIB)


# ---- data that grows -----------------------------------------------------------------------------


def test_writes_stop_and_the_rest_goes_on(make_cluster):
    cluster = make_cluster(shards=2, proxies=1, node_memory="128mb", maxmemory="0")
    client = cluster.client()
    stored, error = fill(client, "k", 20000)
    assert error == OOM_NODE
    await_event("the supervisor has measured it", lambda: memory(cluster)["used"] > 0.80 * 128 * MIB)
    used = memory(cluster)["used"]
    assert used < 0.97 * 128 * MIB, f"{used / MIB:.1f} MiB"
    other = {s: cluster.keys_on(s, 1, "other")[0] for s in range(2)}

    def is_mset_refused():
        client.delete(*other.values())  # the proxy learns of the limit a moment after the worker
        return answer_of(client, "MSET", other[0], "v", other[1], "v") == OOM_NODE
    await_event("MSET is refused", is_mset_refused)
    assert client.exists(*other.values()) == 0
    assert client.get("k:0") == "v" * 16000 and client.dbsize() == stored
    assert client.delete(*[f"k:{i}" for i in range(stored // 2)]) == stored // 2
    await_event("writes work again", lambda: answer_of(client, "SET", "again", "v") is True)
    set_node_memory(cluster, client, 256 * MIB)
    assert fill(client, "more", 4000) == (4000, "")


def test_eviction_follows_node_memory(make_cluster):
    """No write is refused, and memory stays below the second line."""
    cluster = make_cluster(shards=2, proxies=1, node_memory="128mb", maxmemory="0",
                           maxmemory_policy="allkeys-random")
    client = cluster.client()
    peak = 0
    rounds = long_or_short(20, 12)  # about 7 fill the node
    for i in range(rounds):
        assert fill(client, f"r{i}", 1000) == (1000, "")
        peak = max(peak, memory(cluster)["used"])
    peak = await_event("a measurement of the full node",
                       lambda: (used := max(peak, memory(cluster)["used"])) > 0.85 * 128 * MIB and used)
    assert peak < 0.97 * 128 * MIB, f"{peak / MIB:.1f} MiB"
    assert client.info("stats")["evicted_keys"] > (rounds - 10) * 1000
    assert client.dbsize() > 4000
    # Small values, which leave chunks half empty: the data is not thrown away for pages that stay.
    assert client.config_set("maxmemory-policy", "allkeys-lru")
    for i in range(80):
        pipe = client.pipeline(transaction=False)
        for k in range(1000):  # few at a time: what is under way takes memory, too
            pipe.set(f"small{i}:{k}", "v" * 100)
        assert all(pipe.execute())
    before = client.dbsize()
    assert before > 20000
    assert memory(cluster)["used"] < 0.97 * 128 * MIB


def test_a_full_node_still_reads_and_removes(make_cluster):
    cluster = make_cluster(shards=2, proxies=1, node_memory="0", maxmemory="0")
    client = cluster.client()
    assert fill(client, "k", 4000) == (4000, "")
    client.set("{k:1}small", "v")
    assert client.config_set("node-memory", str(40 * MIB))
    await_state(cluster, "full")
    await_event("the workers know", lambda: answer_of(client, "PERSIST", "k:1") == OOM_NODE)
    for words in (("SET", "a", "v"), ("EXPIRE", "k:1", 100), ("RENAME", "k:1", "{k:1}x"),
                  ("MSET", "a", "1", "b", "2", "c", "3", "d", "4"), ("SWAPDB", 0, 1), ("INCR", "n"),
                  ("GETEX", "k:1", "EX", 100), ("APPEND", "k:1", "x")):
        assert answer_of(client, *words) == OOM_NODE, words
    assert client.get("k:1") == "v" * 16000
    assert client.mget("k:1", "none", "neither") == ["v" * 16000, None, None]
    assert client.execute_command("GETDEL", "{k:1}small") == "v"
    assert client.delete("k:5", "k:6", "k:7") == 3 and client.unlink("k:8") == 1
    assert client.ttl("k:1") == -1 and len(client.scan(0)[1]) > 0
    assert client.info("memory")["node_memory_state"] == "full"
    assert "node-memory" in client.execute_command("MEMORY", "DOCTOR")
    assert answer_of(client, "FLUSHALL") is True
    await_state(cluster, "easy")
    await_event("writes work again", lambda: answer_of(client, "SET", "a", "v") is True)
    log = cluster.log()
    assert "only reads and deletions are accepted" in log and "usage is back below the limit" in log


def test_a_full_node_evicts_its_way_back(make_cluster):
    cluster = make_cluster(shards=2, proxies=1, node_memory="0", maxmemory="0",
                           maxmemory_policy="allkeys-lru")
    client = cluster.client()
    assert fill(client, "k", 6000) == (6000, "")
    set_node_memory(cluster, client, 64 * MIB)
    await_event("keys have gone until memory fits",
                lambda: memory(cluster)["used"] < 0.97 * 64 * MIB)
    await_event("writes work again", lambda: answer_of(client, "SET", "a", "v") is True)
    assert client.dbsize() > 1500


@pytest.mark.parametrize("activedefrag", ["yes", "no"])
def test_a_lower_limit_evicts_only_the_keys_that_do_not_fit(make_cluster, activedefrag):
    """Random eviction frees no page until the arenas have been defragmented."""
    cluster = make_cluster(shards=2, node_memory="512mb", maxmemory="0", maxmemory_policy="allkeys-random", activedefrag=activedefrag)
    client = cluster.client()
    assert fill(client, "k", 8000, 8000) == (8000, "")
    set_node_memory(cluster, client, 511 * MIB)
    figures = memory(cluster)
    limit = (figures["used"] - figures["arenas"] + 2000 * 8192) * 100 // 90
    set_node_memory(cluster, client, limit)
    await_event("the node fits", lambda: memory(cluster)["used"] < 0.97 * limit, seconds=30, every=0.05)
    assert client.set("k", 1) and client.dbsize() > 2000 * 0.9


@pytest.mark.parametrize("kind", ["SET", "MSET", "EXEC", "EVAL"])
def test_a_full_cache_delays_writes_instead_of_refusing_them(make_cluster, kind):
    """All data is on one shard, so the other one has nothing to evict."""
    cluster = make_cluster(shards=2, proxies=1, node_memory="0", maxmemory="0", maxmemory_policy="allkeys-lru")
    client, keys = cluster.client(), [cluster.keys_on(shard, 1)[0] for shard in range(2)]
    assert fill(client, f"{{{keys[0]}}}", 600, 160000) == (600, "")
    write = {"SET": lambda: client.set(keys[1], 1), "MSET": lambda: client.mset(dict.fromkeys(keys, 1)),
             "EXEC": lambda: all(client.pipeline().incr(keys[0]).incr(keys[1]).execute()),
             "EVAL": lambda: client.eval("redis.call('INCR', KEYS[1]) return redis.call('INCR', KEYS[2])", 2, *keys)}[kind]
    assert client.config_set("node-memory", str(64 * MIB))
    await_event("keys are evicted", lambda: write() and client.info("stats")["evicted_keys"] > 0)
    await_event("memory fits", lambda: write() and memory(cluster)["used"] < 0.97 * 64 * MIB)
    assert "only reads and deletions" in cluster.log() and client.dbsize() > 100


def test_a_cache_that_cannot_release_memory_refuses_writes(make_cluster):
    """Functions are not evicted."""
    cluster = make_cluster(shards=1, proxies=1, node_memory="0", maxmemory="0", maxmemory_policy="allkeys-lru")
    client = cluster.client()
    for i in range(5):
        client.execute_command("FUNCTION", "LOAD",
                               f"#!lua name=l{i}\nredis.register_function('f{i}', function() end) --" + "x" * 10 * MIB)
    assert client.config_set("node-memory", str(40 * MIB))
    await_state(cluster, "full")
    assert answer_of(cluster.client(), "SET", "a", "v") == OOM_NODE
    client.execute_command("FUNCTION", "FLUSH")
    await_event("writes work again", lambda: answer_of(client, "SET", "a", "v") is True)


def test_wal_buffers_leave_a_small_node_its_memory(make_cluster):
    cluster = make_cluster(shards=2, proxies=1, node_memory="128mb", appendonly="yes", auto_aof_rewrite_percentage=0)
    client = cluster.client()
    for _ in range(3):
        assert fill(client, "k", 200, 70000) == (200, "")
    await_event("the written pages are returned", lambda: memory(cluster)["shardpages"] < 8 * MIB)
    assert cluster.stop() == 0
    cluster.start_again()
    assert set(cluster.client().mget([f"k:{i}" for i in range(200)])) == {"v" * 70000}


# ---- single requests, and clients ------------------------------------------------------------------


def test_a_request_that_cannot_fit_is_refused_before_it_takes_memory(make_cluster):
    cluster = make_cluster(shards=2, proxies=1, node_memory="192mb", maxmemory="0")
    client = cluster.client()
    assert answer_of(client, "SETRANGE", "k", 500 * MIB, "x") == OOM_NODE
    assert client.exists("k") == 0
    client.set("k", "v")
    assert answer_of(client, "SETRANGE", "k", 300 * MIB, "x") == OOM_NODE
    # Its bytes are not even received; the connection ends with them.
    with cluster.connect() as s:
        s.sendall(b"*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$500000000\r\nxyz")
        assert harness.receive_line(s) == b"-" + OOM_NODE.encode() + b"\r\n"
        assert harness.receive(s, lambda d: False) == b""
    assert client.get("k") == "v"
    # What fits is taken.
    assert client.set("k", "v" * (20 * MIB)) and client.strlen("k") == 20 * MIB
    assert memory(cluster)["used"] < 192 * MIB


def test_many_big_replies_stay_below_the_limit(make_cluster):
    """Clients that ask for much and read nothing: some are refused or closed, no process goes."""
    cluster = make_cluster(shards=2, proxies=1, node_memory="160mb", maxmemory="0")
    client = cluster.client()
    client.set("big", "v" * (4 * MIB))
    sockets = [cluster.connect() for _ in range(20)]
    for s in sockets:
        s.sendall(resp("GET", "big") * 20)
    peak = 0

    def is_quiet():
        nonlocal peak
        peak = max(peak, memory(cluster)["used"])
        info = client.info("bulkhead")
        return info["proxy0"]["commands"] >= 400 and \
            all(info[f"shard{s}"]["in_flight"] == 0 for s in range(2))
    await_event("the requests have been dealt with", is_quiet)
    for s in sockets:
        s.close()
    assert peak < 160 * MIB, f"{peak / MIB:.1f} MiB"
    assert all(r["deaths"] == 0 for r in cluster.status()["roles"])
    await_event("buffers have gone", lambda: memory(cluster)["used"] < 80 * MIB)
    await_event("and all is well", lambda: answer_of(client, "SET", "a", "v") is True)
    await_event("reads too", lambda: answer_of(client, "GET", "big") == "v" * (4 * MIB))


@pytest.mark.parametrize("command, size", [("GET v", 4000), ("COMMAND DOCS", 1)])
def test_unread_replies_of_the_proxy_stay_below_the_limit(make_cluster, command, size):
    """Short requests with long answers that the proxy makes itself, and nobody reads: clients wait, or are closed,
    and those that read are served all the while."""
    limit = 160 * MIB
    cluster = make_cluster(shards=2, proxies=1, node_memory="160mb", maxmemory="0")
    client = cluster.client()
    client.set("v", "v" * size)
    request = command.encode() + b"\r\n"
    sockets = [cluster.connect() for _ in range(60)]
    for s in sockets:
        s.setblocking(False)
        s.send(request * (65536 // len(request)))
    peak = answered = 0

    def is_bounded():
        nonlocal peak, answered
        peak = max(peak, memory(cluster)["used"])
        answered += client.ping()
        stopped = client.info("stats")["evicted_clients"] > 0 or \
            client.info("bulkhead")["proxy0"]["parked"] >= len(sockets)
        # The remaining clients may fill the room again at any moment, until they are closed too.
        return stopped and peak > MIB and memory(cluster)["state"] == "easy" and answer_of(client, "SET", "b", "v") is True
    await_event("there is room for data again", is_bounded)
    print(f"{command}: at most {peak / MIB:.1f} of {limit / MIB:.0f} MiB, "
          f"{client.info('stats')['evicted_clients']} clients evicted")
    assert peak < limit * 1.05
    for s in sockets:
        s.close()
    await_event("buffers have gone", lambda: memory(cluster)["used"] < 100 * MIB)
    assert answer_of(client, "SET", "a", "v") is True
    assert all(r["deaths"] == 0 for r in cluster.status()["roles"])


def test_a_long_pipeline_is_answered_though_it_gives_way(make_cluster):
    """A client that sends everything before it reads anything gets all of it."""
    cluster = make_cluster(shards=2, proxies=1)
    cluster.client().set("v", "v" * 4000)
    s = cluster.connect()
    n = 20000  # 80 MB
    s.sendall(resp("GET", "v") * n)
    one = b"$4000\r\n" + b"v" * 4000 + b"\r\n"
    assert harness.receive(s, lambda d: len(d) >= n * len(one), 60) == one * n


def ask_bulk(s, *words):
    """The text of a bulk reply."""
    def is_whole(data):
        head, found, body = data.partition(b"\r\n")
        return found and len(body) >= int(head[1:]) + 2
    s.sendall(resp(*words))
    return harness.receive(s, is_whole).partition(b"\r\n")[2].decode()


def figure(s, section, name):
    """A number of INFO."""
    line = next(line for line in ask_bulk(s, "INFO", section).splitlines()
                if line.startswith(name + ":"))
    return int(line.partition(":")[2])


def proxy_commands(s, slot):
    """Commands that a proxy has answered or sent on, as any proxy tells it."""
    line = next(line for line in ask_bulk(s, "INFO", "bulkhead").splitlines()
                if line.startswith(f"proxy{slot}:"))
    return int(dict(f.split("=") for f in line.partition(":")[2].split(","))["commands"])


@pytest.mark.parametrize("policy", ["noeviction", "allkeys-lru"])
def test_unread_replies_cost_no_keys(make_cluster, policy):
    """Replies that lie in the arena until their proxy takes them are no data: 64 MiB of them, with
    less than 4 MiB left of maxmemory, evict nothing and refuse nothing."""
    cluster = make_cluster(shards=1, proxies=2, maxmemory="24mb", maxmemory_policy=policy)
    reader, other = (cluster.connect_to_proxies(1)[p][0] for p in range(2))
    client = cluster.client()
    assert fill(client, "k", 1200) == (1200, "")
    client.set("big", "v" * MIB)
    worker, proxy = cluster.pid("worker", 0), cluster.pid("proxy", 0)
    before = proxy_commands(other, 0)
    os.kill(worker, signal.SIGSTOP)
    reader.sendall(resp("GETRANGE", "big", 0, -1) * 64)  # the proxy would answer a GET itself
    await_event("the proxy has sent them on", lambda: proxy_commands(other, 0) == before + 64)
    os.kill(proxy, signal.SIGSTOP)
    os.kill(worker, signal.SIGCONT)
    await_event("the replies lie in the arena",
                lambda: figure(other, "memory", "mem_unread_replies") > 63 * MIB)
    dataset = figure(other, "memory", "used_memory_dataset")
    assert 19 * MIB < dataset < 24 * MIB
    assert figure(other, "memory", "used_memory") > dataset + 63 * MIB
    other.sendall(resp("SET", "new", "v" * 10000))
    assert harness.receive_line(other) == b"+OK\r\n"
    assert figure(other, "stats", "evicted_keys") == 0
    os.kill(proxy, signal.SIGCONT)
    wanted = 64 * len(b"$1048576\r\n" + MIB * b"v" + b"\r\n")
    assert len(harness.receive(reader, lambda d: len(d) >= wanted)) == wanted
    await_event("they are gone", lambda: figure(other, "memory", "mem_unread_replies") == 0)
    assert client.dbsize() == 1202


@pytest.mark.parametrize("shards", [1, 2])
def test_a_pipeline_of_long_replies_waits_for_its_reader(make_cluster, shards):
    """It asks for many times what the node has, and gets all of it, as fast as it reads."""
    cluster = make_cluster(shards=shards, proxies=1, node_memory="160mb", maxmemory="0")
    client = cluster.client()
    client.set("big", "v" * MIB)
    s = cluster.connect()
    n = 1000
    s.sendall(resp("GET", "big") * n)
    one = b"$1048576\r\n" + b"v" * MIB + b"\r\n"
    await_event("replies wait to be read", lambda: client.info("bulkhead")["proxy0"]["parked"] > 0)
    for i in range(20):
        assert answer_of(client, "SET", f"k{i}", "v") is True
    peak = 0
    for i in range(n):
        data = bytearray()
        while len(data) < len(one):
            data += s.recv(len(one) - len(data))
        assert data == one, f"reply {i}: {bytes(data[:100])}"
        if i % 50 == 0:
            peak = max(peak, memory(cluster)["used"])
    assert peak < 120 * MIB, f"{peak / MIB:.1f} MiB"


def test_shards_share_the_room_between_two_samples(make_cluster):
    """With the supervisor stopped there is no new sample. One shard may exceed an equal share; the sum holds."""
    cluster = make_cluster(shards=4, proxies=1, node_memory="160mb", maxmemory="0", appendonly="no")
    client = cluster.client()
    client.ping()
    samples = [0]

    def is_steady():  # the first sample can precede the workers' page reserves
        samples.append(memory(cluster)["used"])
        return len(samples) > 3 and max(samples[-3:]) - min(samples[-3:]) < MIB / 4 < samples[-1]
    await_event("memory is measured", is_steady, every=0.3)
    room = 160 * MIB * 0.9 - samples[-1]
    os.kill(cluster.process.pid, signal.SIGSTOP)
    try:
        stored = [fill(client, f"{{{tag}}}", 3000, 60000)[0] * 60000 for tag in "abcd"]
    finally:
        os.kill(cluster.process.pid, signal.SIGCONT)
    assert stored[0] > 0.4 * room
    assert sum(stored) < 160 * MIB * 0.9


@pytest.mark.real_time("network")
def test_a_client_may_send_its_whole_pipeline_before_it_reads(make_cluster):
    """The replies exceed what one client may be owed, and the requests what the sockets hold."""
    cluster = make_cluster(shards=2, proxies=1, node_memory="400mb")
    key, count = "k" * 400, 60000
    cluster.client().set(key, "v" * 1000)
    with cluster.connect() as link:
        link.sendall(resp("GET", key) * count)
        link.shutdown(socket.SHUT_WR)
        assert sum(map(len, iter(lambda: link.recv(MIB), b""))) == count * len(b"$1000\r\n" + 1000 * b"v" + b"\r\n")


def test_few_requests_for_long_replies_are_ahead_of_other_clients(make_cluster):
    cluster = make_cluster(shards=1, proxies=1)
    reader, other = cluster.connect(), cluster.connect()
    cluster.client().set("big", "v" * MIB)
    request, reply = resp("GETRANGE", "big", 0, -1), b"$1048576\r\n" + MIB * b"v" + b"\r\n"
    reader.sendall(request)
    harness.receive(reader, lambda data: len(data) == len(reply))
    worker, parked = cluster.pid("worker", 0), cluster.client().info("bulkhead")["proxy0"]["parked"]
    os.kill(worker, signal.SIGSTOP)
    await_event("the worker has stopped", lambda: harness.process_state(worker) == "T")
    reader.sendall(request * 20)
    await_event("its pipeline waits", lambda: cluster.client().info("bulkhead")["proxy0"]["parked"] > parked)
    other.sendall(resp("DEL", "big") + resp("APPEND", "big", "short"))
    await_event("the write is queued", lambda: any(c["cmd"] == "append" for c in cluster.client().client_list()))
    os.kill(worker, signal.SIGCONT)
    expected = 2 * reply + 18 * b"$5\r\nshort\r\n"
    assert harness.receive(reader, lambda data: len(data) >= len(expected)) == expected


def test_pools_follow_node_memory(make_cluster):
    client = make_cluster(node_memory="256mb").client()
    keys = [f"{i}{'k' * 60000}" for i in range(600)]

    def watch():
        with client.pipeline() as pipeline:
            for key in keys:
                pipeline.watch(key)

    assert client.info("bulkhead")["memory_pool_watched_keys"] == {"share": 32 * MIB, "max": 0}
    with pytest.raises(redis.ResponseError, match="node-memory"):
        watch()
    client.config_set("node-memory", 0)
    await_event("only the fixed maximum is left",
                lambda: client.info("bulkhead")["memory_pool_leaked"] == {"share": 0, "max": 64 * MIB})
    watch()
