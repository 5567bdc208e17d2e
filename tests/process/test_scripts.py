"""Scripts whose worker dies or is replaced while they run, and what a new generation knows of them."""
import contextlib
import os
import signal
import threading
import time

import harness
import pytest
import redis
from harness import IS_LONG, await_event, long_or_short

SHARDS = 4
FOREVER = "while true do end"


@pytest.fixture(params=[1, SHARDS], ids=["one_shard", "four_shards"])
def cluster(request, make_cluster):
    return make_cluster(shards=request.param, proxies=1, busy_reply_threshold=50)


def keys_of(cluster):
    return [cluster.keys_on(shard, 1)[0] for shard in range(cluster.shards)]


class Running(threading.Thread):
    """A script that takes its time, on a connection of its own."""

    def __init__(self, cluster, text, *keys):
        super().__init__()
        self.client, self.words = cluster.client(retry_on_timeout=False), (text, len(keys), *keys)
        self.answer = None
        self.start()

    def run(self):
        try:
            self.answer = self.client.eval(*self.words)
        except Exception as e:  # pylint: disable=broad-except
            self.answer = e

    def result(self):
        self.join(60)
        assert not self.is_alive(), "the script is not answered"
        return self.answer


def is_slow(client):
    return client.execute_command("FUNCTION STATS")[1]


def await_slow(client):
    await_event("the script is slow", lambda: is_slow(client))


def begin_to_count(cluster, keys):
    """A script that increments its keys, takes its time, increments them again, and has been seen to be slow. How long
    a loop takes is the machine's affair: until it is long enough, it is made longer."""
    incr = "for _, k in ipairs(KEYS) do redis.call('INCR', k) end "
    client, turns = cluster.client(), 30_000_000
    while True:
        text = f"{incr} for i = 1, {turns} do end {incr} return redis.call('GET', KEYS[1])"
        script = Running(cluster, text, *keys)
        await_event("the script is slow, or over", lambda s=script: is_slow(client) or not s.is_alive())
        if script.is_alive():
            return script
        assert script.result() == "2"
        client.delete(*keys)
        turns *= 4


@pytest.mark.real_time("cpu")
def test_a_worker_dies_in_a_script(cluster):
    """Its successor undoes what was written, and runs the script again: with keys of all shards, the home's."""
    keys, client = keys_of(cluster), cluster.client()
    script = begin_to_count(cluster, keys)
    slot, _ = cluster.kill("worker", 0)
    cluster.await_successor(slot)
    assert script.result() == "2"
    assert client.mget(keys) == ["2"] * len(keys)


@pytest.mark.real_time("cpu")
@pytest.mark.parametrize("loop", [FOREVER, "while redis.call('EXISTS', KEYS[#KEYS]) do end"], ids=["alone", "asking"])
def test_workers_are_replaced_in_a_script_of_all_shards(cluster, loop):
    """The one that runs it, and those that hold still for it, or are asked all the time: none waits for its end, or it
    would be killed."""
    keys, client = keys_of(cluster), cluster.client()
    script = Running(cluster, f"for _, k in ipairs(KEYS) do redis.call('INCR', k) end {loop}", *keys)
    # Each restart costs CPU time while the script spins, so the short run takes only the first and last shard.
    for shard in long_or_short(range(cluster.shards), sorted({0, cluster.shards - 1})):
        await_slow(client)
        cluster.ctl("restart", "worker", str(shard))
    slot, _ = cluster.kill("worker", cluster.shards - 1)
    cluster.await_successor(slot)
    await_slow(client)
    assert client.execute_command("SCRIPT KILL") in ("OK", b"OK", True)
    assert "Script killed by user" in str(script.result())
    assert client.mget(keys) == [None] * len(keys)
    assert all(cluster.shard_info(shard)["starts_cold"] == 0 for shard in range(cluster.shards))


@pytest.mark.real_time("cpu")
def test_a_worker_is_replaced_in_a_script(cluster):
    """It does not wait for the end of the script for ever."""
    keys, client = keys_of(cluster), cluster.client()
    script = Running(cluster, f"redis.call('INCR', KEYS[1]) {FOREVER}", keys[0])
    await_slow(client)
    begin = time.monotonic()
    cluster.ctl("restart", "worker", "0")
    assert time.monotonic() - begin < 60
    await_slow(client)
    assert client.execute_command("SCRIPT KILL") in ("OK", b"OK", True)
    assert "Script killed by user" in str(script.result())
    assert client.get(keys[0]) is None


@pytest.mark.real_time("cpu")
def test_another_shard_dies_in_a_script(cluster):
    """Of a script over all shards; nothing of the attempt is left, and it is run again."""
    if cluster.shards == 1:
        pytest.skip("there is no other")
    keys, client = keys_of(cluster), cluster.client()
    script = begin_to_count(cluster, keys)
    for shard in (1, 3):
        slot, _ = cluster.kill("worker", shard)
        cluster.await_successor(slot)
    assert script.result() == "2"
    assert client.mget(keys) == ["2"] * len(keys)


@pytest.mark.real_time("cpu")
def test_what_needs_no_key_runs_beside_a_script(make_cluster):
    """Also new texts, though the ring of the shard that is busy is full."""
    cluster = make_cluster(shards=2, proxies=1, busy_reply_threshold=300, ring_bytes=64 << 10)
    here, there = keys_of(cluster)
    client = cluster.client(socket_timeout=20)
    assert client.function_load("#!lua name=lib\nredis.register_function('f', function() return 5 end)") == "lib"
    worker = cluster.pid("worker", 0)
    idle = harness.cpu_seconds(worker)
    script = Running(cluster, FOREVER, here)

    def is_avoided():  # after a few ms, for a short one would be waited for
        with contextlib.suppress(redis.TimeoutError):
            return cluster.client(socket_timeout=0.1, retry_on_timeout=False).eval("return 1", 0)
        return None
    await_event("it runs", lambda: harness.cpu_seconds(worker) > idle + 0.03 and is_avoided())
    with cluster.connect() as full:
        full.sendall(b"GETRANGE %s 0 1\r\n" % here.encode() * 2000)
        for i in range(8):
            assert client.eval(f"return {i}", 0) == client.eval(f"return {i} + #KEYS - 1", 1, there) == i
        assert client.script_exists("0" * 40) == [False] and client.fcall("f", 0) == 5
        with client.pipeline() as transaction:
            assert transaction.eval("return 7", 0).execute() == [7]
        await_slow(client)
        assert client.eval("return 8", 0) == client.eval("return 9 - #KEYS", 1, there) == 8
        client.script_kill()
    assert "killed" in str(script.result())
    assert client.evalsha("c2db959528781f82a78b455e9842f46a02a43b61", 0) == 8


def dump_of(client):
    try:
        return client.function_dump()
    except redis.ConnectionError:  # LOADING: the shard has not got them yet
        return None


def test_a_shard_that_lost_everything_gets_scripts_again(make_cluster):
    """From the others, before anybody misses them."""
    cluster = make_cluster(shards=SHARDS, proxies=2, core_dump="no")
    cluster.expect_errors(r"worker \d .*killed by SIGSEGV", r"COLD START of shard", r"bulkhead-worker\[\d\]")
    keys, client = keys_of(cluster), cluster.client()
    loaded = client.script_load("return 'script'")
    client.eval("return 'eval'", 0)
    client.function_load("#!lua name=lib\nredis.register_function('f', function() return 'function' end)")
    dump = client.function_dump()
    for shard in (0, 2):
        slot, _ = cluster.kill("worker", shard, signal.SIGSEGV)
        assert client.fcall("f", 1, keys[shard]) == "function"  # is there when the successor begins
        assert client.evalsha(loaded, 1, keys[shard]) == "script"
        assert client.evalsha("edcef0653a7090ff4b758b33a5921760ce30467e", 1, keys[shard]) == "eval"
        cluster.await_successor(slot)
        assert cluster.shard_info(shard)["starts_cold"] == 1
        await_event("it has all of them", lambda: dump_of(client) == dump)
        assert client.script_exists(loaded) == [True]
        client.function_load("#!lua name=lib\nredis.register_function('f', function() return 'function' end)", replace=True)


def test_a_proxy_starts_after_a_shard_lost_everything(make_cluster):
    """The proxy before it was there to see that, but could not do anything about it any more."""
    cluster = make_cluster(shards=2, proxies=1, core_dump="no")
    cluster.expect_errors(r"worker 0 .*killed by SIGSEGV", r"COLD START of shard", r"bulkhead-worker\[0\]")
    client = cluster.client()
    client.function_load("#!lua name=lib\nredis.register_function('f', function() return 1 end)")
    dump = client.function_dump()
    proxy = cluster.slot("proxy", 0)
    os.kill(proxy["pid"], signal.SIGSTOP)
    worker, _ = cluster.kill("worker", 0, signal.SIGSEGV)
    cluster.await_successor(worker)
    cluster.kill_slot(proxy)
    successor = cluster.await_successor(proxy)
    assert successor["generation"] == proxy["generation"] + 1
    await_event("both shards have the library again", lambda: dump_of(cluster.client()) == dump)


def test_scripts_and_functions_outlive_workers(cluster):
    keys, client = keys_of(cluster), cluster.client()
    loaded = client.script_load("return 'script'")
    client.eval("return 'eval'", 0)
    client.function_load("#!lua name=lib\nredis.register_function('f', function() return 'function' end)")
    for shard in range(cluster.shards):
        slot, _ = cluster.kill("worker", shard)
        cluster.await_successor(slot)
    for key in keys:
        assert client.evalsha(loaded, 1, key) == "script"
        assert client.fcall("f", 1, key) == "function"
        assert client.evalsha("edcef0653a7090ff4b758b33a5921760ce30467e", 1, key) == "eval"
    assert all(cluster.shard_info(shard)["starts_cold"] == 0 for shard in range(cluster.shards))


def spin_on(cluster, shards):
    """A script that never ends. Returns its keys."""
    keys = [cluster.keys_on(shard, 1)[0] for shard in shards]
    worker = [cluster.pid("worker", shard) for shard in shards]
    idle = sum(map(harness.cpu_seconds, worker))
    cluster.connect().sendall(harness.resp("EVAL", "while true do end", str(len(keys)), *keys))
    harness.await_event("it runs", lambda: sum(map(harness.cpu_seconds, worker)) > idle + 0.2)
    return keys


@pytest.mark.real_time("cpu")
@pytest.mark.parametrize("shards", [[1], [0, 1]])
def test_proxies_are_replaced_while_a_script_runs(make_cluster, shards):
    """Else nobody could kill it."""
    cluster = make_cluster(shards=2, proxies=1, busy_reply_threshold=50)
    keys = spin_on(cluster, shards)
    for _ in range(2):
        cluster.await_successor(cluster.kill("proxy", 0)[0], 20)
    assert cluster.client().script_kill()
    harness.await_event("it has ended", lambda: "every shard has drained" in cluster.log())
    assert cluster.client().mset(dict.fromkeys(keys, 1))


@pytest.mark.real_time("cpu")
def test_a_script_does_not_outlive_the_supervisor_behind_another_message(make_cluster):
    cluster = make_cluster(shards=2)
    worker = cluster.pid("worker", 1)
    spin_on(cluster, [1])
    cluster.connect().sendall(harness.resp("CONFIG", "SET", "maxmemory-samples", "7"))
    client = cluster.client()
    harness.await_event("it is sent", lambda: client.config_get("maxmemory-samples")["maxmemory-samples"] == "7", 20)
    pids = cluster.pids().values()
    cluster.remember_pids()
    cluster.process.kill()
    cluster.process.wait()
    harness.await_event(f"all are gone, {worker} too", lambda: not any(map(harness.is_alive, pids)), 20)
