"""Which scripts of EVAL stay cached (ADR 14)."""
import hashlib
import signal
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from harness import await_event
from support.processes import Outage, stopped
from support.wires import allow_early_reply, call, connect, pipeline

COUNT = "return redis.call('INCR', KEYS[1])"
COUNT_SUFFIX = "return redis.call('INCR', KEYS[1] .. ARGV[1])"  # not provably on one shard
ALL_SHARDS = ("KEYS", "")  # answered once every shard has stored the earlier scripts
KIB = "x" * 1024


def sha(text):
    return hashlib.sha1(text.encode()).hexdigest()


def exchange(wire, commands):
    pipeline(wire, *commands)
    return [wire.read() for _ in commands]


def use(form, text, key):
    """The commands of one call."""
    if form == "MULTI":
        return [("MULTI",), ("EVALSHA", sha(text), "1", key, ""), ("EXEC",)]
    return [(form, text if form == "EVAL" else sha(text), "1", key, "")]


def flood(wire, key, count, padding=""):
    for first in range(0, count, 20):
        numbers = list(range(first, first + 20))
        assert exchange(wire, [("EVAL", f"return {i} --{padding}", "1", key) for i in numbers]) == numbers


def occupy(wire, observer, key):
    wire.send("EVAL", "while true do end", "1", key)
    await_event("the script is slow", lambda: call(observer, "FUNCTION", "STATS")[1])


def release(wire, observer):
    call(observer, "SCRIPT", "KILL")
    assert "killed" in str(wire.read())


def start_cold(cluster, wire, shard):
    cluster.expect_errors(r"killed by SIGSEGV", r"COLD START of shard", r"bulkhead-worker\[\d\]")
    slot, _ = cluster.kill("worker", shard, signal.SIGSEGV)
    cluster.await_successor(slot)
    await_event("it has copied the scripts", lambda: "reloaded" in cluster.log())
    call(wire, *ALL_SHARDS)


def is_on_every_shard(cluster, wire, text, shards):
    keys = [cluster.keys_on(shard, 1, prefix="other")[0] for shard in range(shards)]
    return all(call(wire, "EVALSHA", sha(text), "1", key, "") == 1 for key in keys)


@pytest.mark.parametrize("shards", [1, 4])
@pytest.mark.parametrize("form, text", [("EVAL", COUNT), ("EVALSHA", COUNT), ("EVALSHA", COUNT_SUFFIX), ("MULTI", COUNT)],
                         ids=["EVAL", "single-shard", "EVALSHA", "MULTI"])
def test_a_script_in_use_outlasts_the_scripts_of_another_proxy(make_cluster, shards, form, text):
    cluster = make_cluster(shards=shards, proxies=2)
    (user,), (other,) = connect(cluster, 1)
    key = cluster.keys_on(0, 1)[0]
    call(user, "EVAL", text, "1", key, "")
    for batch in range(12):
        exchange(other, [("EVAL", f"return {batch * 100 + i}", "0") for i in range(100)] + [ALL_SHARDS])
        assert exchange(user, use(form, text, key))[-1] in (batch + 2, [batch + 2])
        assert call(user, "SCRIPT", "EXISTS", sha(text)) == [1]
    assert is_on_every_shard(cluster, other, text, shards)
    assert call(other, "SCRIPT", "EXISTS", sha("return 0")) == [0]


@pytest.mark.parametrize("shards", [1, 4])
def test_a_script_in_use_outlasts_the_scripts_of_its_pipeline(make_cluster, shards):
    cluster = make_cluster(shards=shards, proxies=2)
    (wire,), _ = connect(cluster, 1)
    key = cluster.keys_on(0, 1)[0]
    commands = use("EVAL", COUNT, key)
    for i in range(1200):
        commands += [("EVAL", f"return {i}", "0"), *use("EVALSHA", COUNT, key)]
    assert exchange(wire, commands)[::2] == list(range(1, 1202))
    assert is_on_every_shard(cluster, wire, COUNT, shards)


@pytest.mark.parametrize("shards", [1, 4])
def test_a_script_in_use_outlasts_large_scripts(make_cluster, shards):
    cluster = make_cluster(shards=shards, proxies=2, node_memory="192mb")
    (user,), (other,) = connect(cluster, 1)
    key = cluster.keys_on(0, 1)[0]
    call(user, "EVAL", COUNT, "1", key)
    texts = [f"return {i} -- {KIB * 250}" for i in range(80)]
    for i, text in enumerate(texts):
        assert exchange(other, [("EVAL", text, "0"), ALL_SHARDS])[0] == i
        assert call(user, "EVALSHA", sha(COUNT), "1", key) == i + 2
    assert is_on_every_shard(cluster, other, COUNT, shards)
    assert call(other, "SCRIPT", "EXISTS", sha(texts[0])) == [0]


def test_a_proxy_tracks_the_use_of_a_thousand_scripts(make_cluster):
    """The calls beyond that limit are more than the proxy's table has places, and must still run."""
    cluster = make_cluster(shards=2, proxies=2)
    (user,), (other,) = connect(cluster, 1)
    key = cluster.keys_on(0, 1)[0]
    names = exchange(user, [("SCRIPT", "LOAD", f"return {i} -- loaded") for i in range(2500)])
    calls = [("EVALSHA", name, "1", key) for name in names]
    call(user, "EVAL", COUNT, "1", key)
    for batch in range(3):
        exchange(other, [("EVAL", f"return {batch * 300 + i}", "0") for i in range(300)] + [ALL_SHARDS])
        replies = exchange(user, calls[:999] + use("EVALSHA", COUNT, key) + calls[999:] + [ALL_SHARDS])
        assert replies[:-1] == [*range(999), batch + 2, *range(999, 2500)]
    assert is_on_every_shard(cluster, other, COUNT, 2)


@pytest.mark.real_time("cpu")
def test_a_script_in_use_stays_while_another_shard_is_busy(make_cluster):
    cluster = make_cluster(shards=2, proxies=2, busy_reply_threshold=50)
    (user, slow), _ = connect(cluster, 2)
    key, far = (cluster.keys_on(shard, 1)[0] for shard in range(2))
    call(user, "EVAL", COUNT, "1", key)
    occupy(slow, user, far)
    for batch in range(60):
        texts = [("EVAL", f"return {batch * 10 + i}", "1", key) for i in range(10)]
        assert exchange(user, texts + use("EVALSHA", COUNT, key))[-1] == batch + 2
    release(slow, user)
    assert is_on_every_shard(cluster, slow, COUNT, 2)


@pytest.mark.parametrize("shards", [1, 4])
@pytest.mark.parametrize("count, padding", [(1200, ""), (80, KIB * 250)], ids=["many", "large"])
def test_scripts_that_only_eval_runs_displace_none_that_evalsha_has_called(make_cluster, shards, count, padding):
    """Its caller may be waiting for a shard, and then cannot use it meanwhile."""
    cluster = make_cluster(shards=shards, proxies=2, node_memory="192mb")
    (wire,), _ = connect(cluster, 1)
    key = cluster.keys_on(0, 1)[0]
    assert "NOSCRIPT" in str(call(wire, "EVALSHA", sha(COUNT), "1", key))  # as most clients begin
    assert exchange(wire, use("EVAL", COUNT, key) + use("EVALSHA", COUNT, key)) == [1, 2]
    flood(wire, key, count, padding)
    assert cluster.client().info("stats")["evicted_scripts"] > count / 2
    assert is_on_every_shard(cluster, wire, COUNT, shards)


@pytest.mark.parametrize("shards", [1, 4])
def test_called_scripts_are_bounded_and_evicted_by_last_use(make_cluster, shards):
    cluster = make_cluster(shards=shards, proxies=2)
    (user,), (other,) = connect(cluster, 1)
    key = cluster.keys_on(0, 1)[0]
    call(user, "EVAL", COUNT, "1", key)
    for batch in range(15):
        texts = [f"return {batch * 100 + i}" for i in range(100)]
        exchange(other, [use(form, text, key)[0] for form in ("EVAL", "EVALSHA") for text in texts] + [ALL_SHARDS])
        assert call(user, "EVALSHA", sha(COUNT), "1", key) == batch + 2
    assert 950 < cluster.client().info("memory")["number_of_cached_scripts"] <= 1000
    assert call(other, "SCRIPT", "EXISTS", sha("return 0"), sha("return 700")) == [0, 1]


@pytest.mark.real_time("cpu")
def test_a_call_in_multi_counts_although_its_shard_is_busy(make_cluster):
    cluster = make_cluster(shards=2, proxies=2, busy_reply_threshold=50)
    (user, slow), _ = connect(cluster, 2)
    key, far = (cluster.keys_on(shard, 1)[0] for shard in range(2))
    call(user, "EVAL", COUNT, "1", far)
    occupy(slow, user, far)
    assert "BUSY" in str(exchange(user, use("MULTI", COUNT, far))[1])
    flood(user, key, 700)
    release(slow, user)
    assert is_on_every_shard(cluster, slow, COUNT, 2)


# ---- a shard that misses a script ----


@pytest.mark.parametrize("is_queued", [False, True], ids=["plain", "MULTI"])
@pytest.mark.parametrize("timeout_ms", [1, 0], ids=["timed out", "full ring"])
def test_a_script_is_cached_while_a_shard_is_down(make_cluster, tmp_path, is_queued, timeout_ms):
    outage = Outage(make_cluster, tmp_path, shards=2, proxies=2, shard_timeout_ms=timeout_ms, ring_bytes=65536, core_dump="no")
    cluster = outage.cluster
    (user,), (other,) = connect(cluster, 1)
    far, key = (cluster.keys_on(shard, 1)[0] for shard in range(2))
    call(user, "SCRIPT", "FLUSH")
    outage.begin(0)
    if timeout_ms:
        assert "LOADING" in str(call(user, "STRLEN", far))
    else:
        flood(user, key, 1000)
    exchange(user, [("MULTI",), *use("EVAL", COUNT, key), ("EXEC",)] if is_queued else use("EVAL", COUNT, key))
    assert call(user, "EVALSHA", sha(COUNT), "1", key) == 2
    outage.end(0)
    await_event("both proxies know", lambda: call(user, *ALL_SHARDS) == call(other, *ALL_SHARDS) == [])
    assert call(other, "SCRIPT", "EXISTS", sha(COUNT)) == [1]
    assert call(user, "EVALSHA", sha(COUNT), "1", far) == 1
    start_cold(cluster, user, 1)  # shard 0 must have a copy of its own by now
    assert is_on_every_shard(cluster, other, COUNT, 2)


@pytest.mark.real_time("cpu")
@pytest.mark.parametrize("shards", [2, 4])
@pytest.mark.parametrize("is_busy", [False, True], ids=["down", "busy"])
def test_a_lock_is_released_while_another_shard_is_unavailable(make_cluster, tmp_path, shards, is_busy):
    """redis-py loads its script at the first release."""
    outage = Outage(make_cluster, tmp_path, shards=shards, proxies=2, shard_timeout_ms=1, busy_reply_threshold=50)
    cluster, client = outage.cluster, outage.cluster.client()
    (user, slow), _ = connect(cluster, 2)
    far, key = (cluster.keys_on(shard, 1)[0] for shard in range(2))
    if is_busy:
        occupy(slow, user, far)
    else:
        outage.begin(0)
    with client.lock(key):
        assert client.exists(key)
    assert not client.exists(key)
    assert "Error compiling" in str(call(user, "SCRIPT", "LOAD", "return ("))
    assert exchange(user, [("SCRIPT", "LOAD", COUNT), *use("EVALSHA", COUNT, key)]) == [sha(COUNT).encode(), 1]
    if is_busy:
        release(slow, user)
    else:
        outage.end(0)
    await_event("the proxy knows", lambda: call(user, *ALL_SHARDS) == [])
    flood(user, key, 600)
    call(user, *ALL_SHARDS)
    assert is_on_every_shard(cluster, user, COUNT, shards)


@pytest.mark.real_time("cpu")
@pytest.mark.parametrize("form", ["EVAL", "EVALSHA", "EXISTS"])
def test_a_command_without_keys_prefers_an_occupied_shard_to_a_busy_one(make_cluster, form):
    cluster = make_cluster(shards=2, proxies=2, busy_reply_threshold=50)
    (user, slow, other), _ = connect(cluster, 3)
    far, key = (cluster.keys_on(shard, 1)[0] for shard in range(2))
    text = "return {1}"
    command = {"EVAL": ("EVAL", text, "0"), "EVALSHA": ("EVALSHA", sha(text), "0"), "EXISTS": ("SCRIPT", "EXISTS", sha(text))}[form]
    call(user, "SCRIPT", "LOAD", text)
    call(user, "SET", key, "x" * 3000)
    occupy(slow, user, far)
    with ThreadPoolExecutor() as pool:
        work = pool.submit(exchange, other, [("LCS", key, key, "LEN")] * 5)
        while not work.done():
            assert call(user, *command) == [1]
            time.sleep(0.01)  # a request counts as long only after a while
    assert work.result() == [3000] * 5
    release(slow, user)


@pytest.mark.real_time("cpu")
def test_a_script_is_cached_while_the_ring_of_a_busy_shard_is_full(make_cluster):
    cluster = make_cluster(shards=2, proxies=2, busy_reply_threshold=50, ring_bytes=65536)
    (user, slow), _ = connect(cluster, 2)
    key, far = (cluster.keys_on(shard, 1)[0] for shard in range(2))
    occupy(slow, user, far)
    flood(user, key, 1000)
    assert exchange(user, use("EVAL", COUNT, key) + use("EVALSHA", COUNT, key)) == [1, 2]
    release(slow, user)
    assert is_on_every_shard(cluster, slow, COUNT, 2)


def test_an_eval_in_multi_waits_for_room_to_cache_its_script(make_cluster):
    cluster = make_cluster(shards=2, proxies=2, ring_bytes=65536)
    (wire,), _ = connect(cluster, 1)
    key = cluster.keys_on(0, 1)[0]
    texts = [f"return {i} --{KIB}" for i in range(80)]
    with stopped(cluster, "worker", 1):
        pipeline(wire, ("MULTI",), *(("EVAL", text, "1", key) for text in texts), ("EXEC",))
        await_event("the ring is full", lambda: cluster.client().info("bulkhead")["parked_commands"] > 0, every=0.05)
    assert [wire.read() for _ in range(len(texts) + 2)][-1] == list(range(len(texts)))
    assert call(wire, "SCRIPT", "EXISTS", *map(sha, texts)) == [1] * len(texts)


@pytest.mark.parametrize("was_cold", [False, True], ids=["warm", "cold"])
def test_no_script_is_taken_from_a_shard_that_has_yet_to_flush(make_cluster, was_cold):
    cluster = make_cluster(shards=2, proxies=2, core_dump="no")
    (wire,), _ = connect(cluster, 1)
    key = cluster.keys_on(0, 1)[0]
    exchange(wire, [("SCRIPT", "FLUSH")] * 3)
    if was_cold:
        start_cold(cluster, wire, 0)
    exchange(wire, use("EVAL", COUNT, key) + use("EVALSHA", COUNT, key) + [ALL_SHARDS])
    with stopped(cluster, "worker", 1):
        pipeline(wire, ("SCRIPT", "FLUSH"), ("SCRIPT", "EXISTS", sha(COUNT)), *use("EVALSHA", COUNT, key))
        allow_early_reply(wire)
    assert [wire.read(), wire.read()] == ["OK", [0]] and "NOSCRIPT" in str(wire.read())


@pytest.mark.parametrize("shards", [1, 4])
@pytest.mark.parametrize("is_queued", [False, True], ids=["plain", "MULTI"])
def test_an_eval_behind_a_flush_caches_its_script_again(make_cluster, shards, is_queued):
    cluster = make_cluster(shards=shards, proxies=2)
    (wire,), _ = connect(cluster, 1)
    key = cluster.keys_on(0, 1)[0]
    again = [("MULTI",), *use("EVAL", COUNT, key), ("EXEC",)] if is_queued else use("EVAL", COUNT, key)
    for i in range(20):
        call(wire, "EVAL", COUNT, "1", key)
        flush = [("MULTI",), ("SCRIPT", "FLUSH"), ("EXEC",)] if i % 2 else [("SCRIPT", "FLUSH")]
        replies = exchange(wire, [*flush, *again, *use("EVALSHA", COUNT, key)])
        assert replies[-1] == 3 * i + 3
    assert is_on_every_shard(cluster, wire, COUNT, shards)
