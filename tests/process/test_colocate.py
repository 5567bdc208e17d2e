"""The placement rule on one node. test_colocate_cluster.py has clusters, and tests/unit/test_base_colocate.c the patterns."""
import shutil
import signal
import subprocess

import pytest
import redis

import harness
import slots
from cluster import contents
from harness import await_event
from support.archives import archived, await_archived, restore, stop_archived
from support.colocation import fill, rule_of, used_shards
from support.processes import restart
from support.programs import run
from support.wal import logged


def test_a_family_shares_a_shard_and_other_keys_are_spread(make_cluster):
    node = make_cluster(shards=4, colocate="default cart:{*}:* high=jobs low:*=jobs")
    client = node.client()
    for tag, names in (("bull:mail", [f"bull:mail:{i}" for i in range(50)]), ("7", [f"cart:7:{i}" for i in range(50)]),
                       ("jobs", ["high", "low:1", "low:2:3"]), ("a", ["bull:mail:{a}"]), ("b", ["bull:mail:{b}"]),
                       ("celery", ["celery", "celery\x06\x163", "celery\x06\x169", "unacked", "unacked_index"])):
        client.mset(dict.fromkeys(names, 1))
        assert used_shards(node) == node.shards_of(tag)
        assert client.delete(*names) == len(names)
    client.mset({f"cache:{i}": i for i in range(50)})
    assert used_shards(node) == [0, 1, 2, 3]


def test_only_new_data_gets_the_patterns_of_more_libraries(make_cluster):
    new, old = make_cluster(shards=4), make_cluster(shards=4, colocate="default", **logged())
    restart(old, colocate="auto")
    for node in new, old:
        node.client().mset({f"dramatiq:{i}": i for i in range(100)})
    assert [(rule_of(node), len(used_shards(node))) for node in (new, old)] == [("default libraries", 1), ("default", 4)]


def test_names_that_are_derived_may_leave_the_family(make_cluster):
    client = make_cluster(shards=4).client()
    client.rpush("bull:a:ids", *range(20))
    client.mset({f"bull:{i}:weight": -i for i in range(20)})
    assert client.sort("bull:a:ids", by="bull:*:weight", get="bull:*:weight") == [str(i) for i in range(-19, 1)]
    assert len(client.keys("bull:*")) == len(set(client.scan_iter("bull:*"))) == 21
    for _ in range(2):  # the second time, the proxy knows the script
        pipe = client.pipeline(transaction=False)
        for i in range(20):
            pipe.eval("return redis.call('set', KEYS[1] .. ARGV[1], ARGV[1])", 1, "retry", i).getdel(f"retry{i}")
        assert pipe.execute()[1::2] == [str(i) for i in range(20)]


def test_channels_follow_the_rule(make_cluster):
    client = make_cluster(shards=4, proxies=2).client()
    listener, channels = client.pubsub(), [f"bull:mail:{i}" for i in range(8)]
    listener.subscribe(*channels)
    assert [listener.get_message(timeout=60)["type"] for _ in channels] == ["subscribe"] * 8
    for channel in channels:
        assert client.eval("return redis.call('publish', ARGV[1], 'm')", 1, "bull:mail:wait", channel) == 1
        assert listener.get_message(timeout=60)["channel"] == channel
    listener.close()


def test_a_start_rewrites_the_data_for_another_rule(make_cluster):
    node = make_cluster(shards=3, colocate="none", databases=40, **logged())
    fill(node, "bull:mail:saved-")
    node.client().function_load("#!lua name=l\nredis.register_function('f', function() return 7 end)")
    node.client().save()
    node.client().swapdb(0, 33)
    for step, (setting, rule, node.shards, used) in enumerate([
            ("auto", "none", 3, 3), ("default", "default", 3, 1), ("auto", "default", 4, 1), ("{bull}:*", "{bull}:*", 2, 1),
            ("auto", "{bull}:*", 2, 1), ("none", "none", 3, 3)]):
        fill(node, f"bull:mail:{step}-")
        node.client().rename(f"bull:mail:{step}-set", f"bull:mail:{step}-renamed")
        before = contents(node.port)
        restart(node, colocate=setting)
        assert (rule_of(node), len(used_shards(node))) == (rule, used)
        assert contents(node.port) == before and node.client().fcall("f", 0) == 7
    assert node.log().count("rewriting it for") == 3


def test_cluster_mode_puts_keys_in_their_slots(make_cluster):
    node = make_cluster(**logged())
    fill(node, "queue:")
    before = contents(node.port)
    restart(node, cluster_enabled="yes")
    assert rule_of(node) == "none" and contents(node.port) == before
    wire = slots.connect(node)
    for _, key in before:
        assert wire("CLUSTER", "KEYSLOT", key) == slots.slot(key.decode())
        assert key in wire("CLUSTER", "GETKEYSINSLOT", slots.slot(key.decode()), 9)
    wire.close()


def test_a_reload_and_a_rewrite_keep_the_rule_of_the_data(make_cluster):
    node = make_cluster(config="colocate {a}:* b\\x06=a\n", **logged())
    node.config = "timeout 0\n"
    restart(node)
    node.ctl("reload")
    node.client().config_rewrite()
    assert rule_of(node) == "{a}:* b\\x06=a" and "colocate" not in (node.directory / "bulkhead.conf").read_text()
    with pytest.raises(redis.ResponseError, match="immutable"):
        node.client().config_set("colocate", "none")


@pytest.mark.parametrize("options, remedy", [
    (["--colocate", "default", "jobs:*"], "pattern 'jobs:*': put braces around"),
    (["--colocate", "default", "--cluster-enabled", "yes"], "remove colocate"),
    (["--colocate", "{a}:*", "--node-id", "1", "--replication-factor", "2"], "remove colocate")])
def test_a_bad_rule_is_refused(tmp_path, options, remedy):
    assert remedy in run("bulkheadd", "--check", "--dir", tmp_path, *options, code=78)


def test_an_error_shows_the_pattern_as_it_was_written(tmp_path):
    text = run("bulkheadd", "--check", "--dir", tmp_path, "--colocate", r"a\x06\x0=b", code=78)
    assert r"pattern 'a\x06\x0=b': write a byte as \xHH" in text and "\\\\" not in text


def test_shards_with_different_rules_are_refused(make_cluster):
    node, other = make_cluster(**logged()), make_cluster(colocate="none", **logged())
    assert node.stop() == other.stop() == 0
    backup = shutil.copytree(node.directory / "wal", node.directory / "backup")
    shutil.copytree(other.directory / "wal/shard-1", node.directory / "wal/shard-1", dirs_exist_ok=True)
    node.expect_errors("restore all shards from the same backup")
    node.launch()
    assert node.process.wait(60) == 78 and "shard-1 was written with colocate 'none'" in node.log()
    shutil.rmtree(node.directory / "wal")
    backup.rename(node.directory / "wal")
    node.start_again()
    assert rule_of(node) == "default libraries"


def test_kept_memory_keeps_its_rule(service):
    node = service(colocate="{a}:*", **logged())
    fill(node, "a:", "queue:")
    before = contents(node.port)
    restart(node, colocate="auto")
    node.ctl("upgrade")
    assert node.status()["took_over"] and rule_of(node) == "{a}:*" and contents(node.port) == before
    restart(node, colocate="default")
    assert not node.status()["took_over"] and rule_of(node) == "default" and contents(node.port) == before


def test_a_cache_saves_and_turns_the_wal_on(make_cluster):
    node = make_cluster(colocate="{a}:*")
    fill(node, "a:", "b:")
    before = contents(node.port)
    node.client().save()
    restart(node, colocate="{b}:*")
    node.client().config_set("appendonly", "yes")
    await_event("the WAL is complete", (node.directory / "wal").exists)
    restart(node, colocate="auto", appendonly="yes")
    assert rule_of(node) == "{b}:*" and contents(node.port) == before
    assert node.stop() == 0


def test_each_timeline_of_an_archive_has_its_rule(make_cluster, archive, place, tmp_path):
    node = make_cluster(colocate="{a}:*", **archived(place))
    fill(node, "a:", "queue:")
    first = contents(node.port)
    await_archived(node)
    restart(node, colocate="default")
    fill(node, "rq:")
    second = contents(node.port)
    await_archived(node)
    stop_archived(node)
    for history, rule, expected in ("1", "{a}:*", first), ("2", "default", second):
        restored = archive.start_from(place, "--history", history)
        assert rule_of(restored) == rule and contents(restored.port) == expected
    node.ctl("export", str(tmp_path / "all.rdb"))
    other = make_cluster(colocate="{rq}:* {a}:*")
    other.ctl("import", str(tmp_path / "all.rdb"))
    assert contents(other.port) == second


def test_a_family_may_take_all_memory(make_cluster):
    """Keys in frequent use stay, although each has a partition almost to itself."""
    node = make_cluster(shards=4, maxmemory="16mb", maxmemory_policy="allkeys-lfu", lfu_log_factor=0, lfu_decay_time=0, **logged())
    client, hot = node.client(), [f"hot:{i}" for i in range(200)]
    for _ in range(10):
        client.mset(dict.fromkeys(hot, 1))
    for batch in range(300):
        client.mset({f"rq:job:{batch}-{i}": "x" * 1000 for i in range(100)})
    assert client.info("stats")["evicted_keys"] > 0 and client.dbsize() > 8000 and client.exists(*hot) > 190
    client.config_set("maxmemory", 0)
    client.save()
    count = client.dbsize()
    node.expect_errors(r"worker\W\d")
    node.await_successor(node.kill("worker", *node.shards_of("rq"), signal.SIGSEGV)[0])
    assert client.dbsize() == count


@pytest.mark.parametrize("source", ["wal", "archive"])
def test_stored_files_open(make_cluster, tmp_path, source):
    """See tests/fixtures/v3/README.md."""
    subprocess.run(["tar", "--no-same-owner", "-xzf", harness.TOP / "tests/fixtures/v3/colocated.tar.gz", "-C", tmp_path], check=True)
    if source == "wal":
        shutil.copytree(tmp_path / "wal", tmp_path / "node0/wal")
    else:
        restore(tmp_path / "archive", tmp_path / "node0")
    node = make_cluster(**logged())
    names = [f"{prefix}{when}" for prefix in ("cart:7:", "low:", "a\x06b:", "other:") for when in ("saved", "logged")]
    assert rule_of(node) == "cart:{*}:* low:*=jobs {*}\\x06?:*" and node.client().mget(names) == names
