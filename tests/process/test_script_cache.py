"""Which scripts of EVAL stay cached (ADR 14)."""
import hashlib

import pytest

from harness import await_event
from test_pipeline_order import call, connect, pipeline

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


def is_on_every_shard(cluster, wire, text, shards):
    keys = [cluster.keys_on(shard, 1, prefix="other")[0] for shard in range(shards)]
    return all(call(wire, "EVALSHA", sha(text), "1", key, "") == 1 for key in keys)


@pytest.mark.parametrize("shards", [1, 4])
@pytest.mark.parametrize("form, text", [("EVAL", COUNT), ("EVALSHA", COUNT), ("EVALSHA", COUNT_SUFFIX), ("MULTI", COUNT)],
                         ids=["EVAL", "confined", "EVALSHA", "MULTI"])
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


def test_a_script_in_use_stays_while_another_shard_is_busy(make_cluster):
    cluster = make_cluster(shards=2, proxies=2, busy_reply_threshold=50)
    (user, slow), _ = connect(cluster, 2)
    key, far = (cluster.keys_on(shard, 1)[0] for shard in range(2))
    call(user, "EVAL", COUNT, "1", key)
    slow.send("EVAL", "while true do end", "1", far)
    await_event("the script is slow", lambda: call(user, "FUNCTION", "STATS")[1])
    for batch in range(60):
        texts = [("EVAL", f"return {batch * 10 + i}", "1", key) for i in range(10)]
        assert exchange(user, texts + use("EVALSHA", COUNT, key))[-1] == batch + 2
    call(user, "SCRIPT", "KILL")
    assert "killed" in str(slow.read())
    assert is_on_every_shard(cluster, slow, COUNT, 2)


@pytest.mark.parametrize("shards", [1, 4])
@pytest.mark.parametrize("is_queued", [False, True], ids=["plain", "MULTI"])
def test_an_eval_behind_a_flush_caches_its_script_again(make_cluster, shards, is_queued):
    cluster = make_cluster(shards=shards, proxies=2)
    (wire,), _ = connect(cluster, 1)
    key = cluster.keys_on(0, 1)[0]
    again = [("MULTI",), *use("EVAL", COUNT, key), ("EXEC",)] if is_queued else use("EVAL", COUNT, key)
    for i in range(20):
        call(wire, "EVAL", COUNT, "1", key)
        replies = exchange(wire, [("SCRIPT", "FLUSH"), *again, *use("EVALSHA", COUNT, key)])
        assert replies[-1] == 3 * i + 3
    assert is_on_every_shard(cluster, wire, COUNT, shards)
