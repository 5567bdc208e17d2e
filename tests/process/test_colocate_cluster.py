"""The placement rule in a cluster: adopting it, refusing another one, and changing it."""
import os
import re
import signal

import pytest

import harness
from cluster import await_equal, contents
from harness import await_event
from manager import Manager
from support import strong
from support.colocation import await_changed, await_no_rollback, fill, rule_of, used_shards
from support.failover import call, try_call
from support.health import await_cause, condition_names
from support.membership import await_formed, await_online
from support.placement import await_at_rest, connect, stored_keys
from support.processes import restart, stopped
from support.streams import groups
from support.strong import await_stale, serving_primary

PARTIAL = "may lack some of its cluster's data"


def is_complete(node):
    return (node.directory / "bulkhead.complete").exists()


def await_complete(nodes):
    await_event("they hold all partitions", lambda: all(map(is_complete, nodes)), every=0.02)


def assert_refused(node, error, **settings):
    """The stopped node does not start with these settings."""
    before, count = dict(node.settings), node.log().count(error)
    node.expect_errors(error)
    node.settings.update(settings)
    node.launch()
    assert node.process.wait(60) == 78 and node.log().count(error) > count
    node.settings = before


def force_rule(node, rule):
    """Like a node whose member table was restored from before its last change."""
    assert node.stop() == 0
    table = node.directory / "bulkhead.members"
    table.write_text(re.sub(r"(rule-change .*\n)?^(?=writers |end$)", "rule-change 2 0 .\n", table.read_text(), count=1, flags=re.M))
    restart(node, colocate=rule)


def await_adoption(node, starts=2):
    await_event("it has restarted", lambda: node.log().count("ready: ") == starts, every=0.02)
    node.await_state("ready")
    node.await_all_up()


def assert_audit_passes(mesh):
    """The audit also compares the metadata."""
    mesh[0].redis.config_set("cluster-audit-interval", 1)
    await_event("an audit has ended", lambda: mesh[0].cluster_status()["audit"]["audits"] >= 256, 180, every=0.1)
    assert mesh[0].cluster_status()["audit"]["divergences"] == 0


def test_a_new_member_adopts_the_rule(make_mesh):
    a, b = mesh = make_mesh([2, 3], start=False)
    b.settings["colocate"] = "{a}:*"
    fill(b.start(), "a:")
    a.launch()
    await_adoption(a)
    assert len(mesh.await_converged()) == b.redis.dbsize()
    restart(a)
    assert rule_of(a) == "{a}:*" and len(used_shards(a)) == 1 and a.log().count("restarting to adopt") == 1


def test_a_node_with_its_own_keys_adopts_the_rule_when_it_joins(make_mesh):
    cluster = make_mesh([1, 2], colocate="none")
    (node,) = make_mesh([2], node_id=3)
    fill(cluster[0], "rq:")
    fill(node, "queue:")
    expected = cluster.await_converged() | contents(node.port)
    await_formed(cluster)
    node.ctl("cluster", "join", cluster[0].peer_address)
    await_adoption(node)
    assert cluster.await_converged([*cluster, node]) == expected


def test_different_rules_are_refused_until_one_is_changed(make_mesh):
    a, b = mesh = make_mesh([2, 1], start=False)
    a.settings["colocate"], b.settings["colocate"] = "{a}:*", "none"
    fill(a.start(), "a:1")
    fill(b.start(), "a:2")
    expected = contents(a.port) | contents(b.port)
    for node in mesh:
        await_cause(node, "'{a}:*' on node 1")
        await_cause(node, "set the same on all nodes")
    restart(b, colocate="{a}:*")
    assert mesh.await_converged() == expected


@pytest.mark.parametrize("consistency", ["eventual", "causal"])
@pytest.mark.parametrize("is_idle", [True, False], ids=["idle", "with_writes"])
def test_members_change_the_rule_one_by_one(make_mesh, consistency, is_idle):
    a, b = mesh = make_mesh([2, 3], colocate="none", consistency=consistency, consistency_wait=1, cluster_audit_interval=0)
    await_formed(mesh)
    fill(a, "queue:", "plain:")
    fill(b, "bull:mail:", db=5)
    mesh.await_converged()
    b.redis.incr("queue:counter")
    expected, pending = mesh.await_converged(), groups(a, "queue:stream")
    await_complete(mesh)
    restart(a, colocate="default")
    if not is_idle:
        b.redis.pipeline().lpop("queue:list").delete("queue:set").incr("queue:counter").rpush("plain:list", "d").execute()
        expected = contents(b.port)
    restart(b, colocate="default")
    await_changed(mesh)
    await_online(mesh)
    assert mesh.await_converged() == expected
    assert groups(a, "queue:stream") == groups(b, "queue:stream") == pending

    a.redis.pipeline().rpop("queue:list").hdel("queue:hash", "a").incr("queue:counter").xack("queue:stream", "g", 1).execute()
    expected = contents(a.port)
    assert mesh.await_converged() == expected and b.redis.xpending("queue:stream", "g")["pending"] == 0
    if harness.IS_LONG:
        assert_audit_passes(mesh)


def test_a_member_that_was_down_does_not_bring_old_values_back(make_mesh):
    a, b = mesh = make_mesh([1, 2])
    await_formed(mesh)
    a.redis.rpush("queue:jobs", 1, 2, 3)
    mesh.await_converged()
    assert b.stop() == 0
    a.redis.lpop("queue:jobs")
    restart(a, colocate="none")
    restart(b, colocate="none")
    await_changed(mesh)
    assert await_equal(mesh)[0, b"queue:jobs"].value == [b"2", b"3"]


@pytest.mark.parametrize("consistency, setting", [("eventual", {"cluster_enabled": "yes"}),
                                                  *harness.long_or_short([("causal", {"colocate": "none"})], [])])
def test_a_failure_during_the_change_loses_no_write(make_mesh, consistency, setting):
    a, b, c = mesh = make_mesh([1, 2, 1], relayed=True, writers="any", appendfsync="always", consistency=consistency, consistency_wait=1)
    await_formed(mesh)
    a.redis.rpush("queue:jobs", "a")
    mesh.await_converged()
    restart(a, **setting)
    mesh.partition([a, b], [a, c])
    b.redis.rpush("queue:jobs", "b")
    c.redis.rpush("queue:jobs", "c")
    b.crash()
    restart(c, **setting)
    assert call(c, "LPOP", "queue:jobs") == "READONLY"
    b.settings.update(setting)
    b.start()
    mesh.heal()
    await_changed(mesh)
    await_event("all writes show", lambda: ["a", "b", "c"] in [try_call(node, "LRANGE", "queue:jobs", 0, -1) for node in mesh], every=0.02)
    assert [rule_of(node) for node in mesh] == ["none"] * 3 and "postponing" not in a.log()


def test_a_crash_during_a_postponed_change_keeps_the_memory(make_mesh, tmp_path, request):
    a, b = mesh = make_mesh([1, 1], relayed=True, writers="any", appendfsync="always", consistency_wait=1)
    await_formed(mesh)
    mesh.await_converged()
    mesh.partition([a], [b])
    a.redis.rpush("queue:jobs", "unsent")
    a.crash()
    a.manager = Manager(tmp_path / "notify", 512)
    request.addfinalizer(a.manager.end)
    a.settings["colocate"] = "none"
    a.start()
    assert "postponing" in a.log()
    a.crash()
    assert a.start().status()["took_over"]
    mesh.heal()
    await_event("the write arrives", lambda: try_call(b, "LLEN", "queue:jobs") == 1, every=0.02)
    restart(b, colocate="none")
    await_changed(mesh)
    assert rule_of(a) == "none" and await_equal(mesh)[0, b"queue:jobs"].value == [b"unsent"]
    assert a.stop() == 0


@pytest.mark.parametrize("setting", [{"colocate": "none"}, {"replication_factor": 1}, {"cluster_enabled": "yes"}], ids=lambda s: next(iter(s)))
def test_a_change_loses_no_write_to_keys_that_move(make_mesh, setting):
    a, b = mesh = make_mesh([1, 2], writers="any")
    await_formed(mesh)
    a.redis.rpush("queue:jobs", 1, 2, 3)
    a.redis.set("{queue:jobs}", 1)  # with a factor, a lone node serves only partitions that it has written
    mesh.await_converged()
    for _ in range(2):  # the refusal outlasts a restart
        restart(a, **setting)
        await_event("it serves", lambda: try_call(a, "LLEN", "queue:jobs") == 3, every=0.02)
        assert call(a, "RPOP", "queue:jobs") == "READONLY" and "rule_changing" in condition_names(a)
    b.redis.pipeline().lpop("queue:jobs").rpush("queue:jobs", 4).execute()
    restart(b, **setting)
    await_changed(mesh)
    await_event("a node takes writes", lambda: any(try_call(node, "RPUSH", "queue:jobs", 5) == 4 for node in mesh), every=0.02)
    await_event("all writes show", lambda: list("2345") in [try_call(node, "LRANGE", "queue:jobs", 0, -1) for node in mesh], every=0.02)


@pytest.mark.parametrize("queue", ["queue:jobs", "jobs"], ids=["moves", "stays"])
def test_no_node_succeeds_the_primary_that_has_the_old_rule(make_mesh, queue):
    a, b = mesh = make_mesh([1, 2], writers="primary", failover_quorum=1)
    await_formed(mesh)
    serving_primary(mesh).redis.rpush(queue, 1, 2, 3)
    mesh.await_converged()
    restart(a, colocate="none")
    await_event("it serves, and has no primary", lambda: try_call(a, "LLEN", queue) == 3 and "no_primary" in condition_names(a), every=0.05)
    serving_primary([b]).redis.pipeline().lpop(queue).set("new", 1).execute()
    restart(b, colocate="none")
    await_changed(mesh)
    assert serving_primary(mesh).redis.rpush(queue, 4) == 3
    assert {key: item.value for (_, key), item in await_equal(mesh).items()} == {queue.encode(): [b"2", b"3", b"4"], b"new": b"1"}
    assert not any(list(node.directory.glob("unsent/*")) for node in mesh)


def test_a_change_waits_for_a_lost_member_until_it_is_forgotten(make_mesh):
    a, b = mesh = make_mesh([1, 1], writers="any")
    a.redis.rpush("queue:jobs", 1)
    mesh.await_converged()
    assert b.stop() == 0
    restart(a, colocate="none")
    assert call(a, "LPOP", "queue:jobs") == "READONLY"
    a.ctl("cluster", "forget", "2", "--accept-data-loss")
    await_changed([a])
    assert call(a, "LPOP", "queue:jobs") == "1"


def test_a_member_that_changes_back_copies_the_data(make_mesh):
    a, b = mesh = make_mesh([1, 2])
    b.redis.rpush("queue:jobs", 1, 2)
    mesh.await_converged()
    restart(b, colocate="none")
    a.redis.lpop("queue:jobs")
    assert b.stop() == 0
    assert_refused(b, "is unfinished", colocate="default libraries")
    (b.directory / "wal").rename(b.directory / "wal.kept")
    b.settings["colocate"] = "default libraries"
    b.start().await_catch_up()
    b.redis.rpush("queue:jobs", 3)
    assert mesh.await_converged()[0, b"queue:jobs"].value == [b"2", b"3"]


def test_a_replication_factor_is_turned_on_and_off(make_mesh):
    mesh = make_mesh([1, 2, 1], writers="any")
    await_formed(mesh)
    names = [f"queue:{i}" for i in range(100)]
    for name in names:
        mesh[0].redis.rpush(name, name)
    expected = mesh.await_converged()
    for node in mesh:
        restart(node, replication_factor=1)
    await_event("one copy is left", lambda: sum(map(stored_keys, mesh)) == len(names), every=0.05)
    await_at_rest(mesh)
    with connect(mesh[0]) as client:
        assert [client.lrange(name, 0, -1) for name in names] == [[name.encode()] for name in names]

    for node in mesh:
        assert node.stop() == 0
        node.settings["replication_factor"] = 0
        assert_refused(node, PARTIAL, colocate="default")
    for node in mesh[:2]:
        node.start()
    for node in mesh[:2]:
        node.await_catch_up()  # with each other only
    mesh.await_converged()
    assert mesh[0].stop() == 0
    assert_refused(mesh[0], PARTIAL, colocate="default")
    mesh[0].start()
    assert not any(map(is_complete, mesh))
    mesh[2].start()
    await_complete(mesh)
    for node in mesh:
        restart(node, colocate="default")
    assert mesh.await_converged() == expected


def test_a_first_factor_can_be_retried_after_a_failed_rewrite(make_mesh):
    a, b = mesh = make_mesh([1, 1], writers="any")
    await_formed(mesh)
    a.redis.rpush("queue:jobs", 1)
    mesh.await_converged()
    restart(a, replication_factor=2)
    assert b.stop() == 0
    wal, elsewhere = b.directory / "wal", b.directory / "elsewhere"
    wal.symlink_to(wal.rename(elsewhere))
    b.expect_errors("is a symlink")
    assert_refused(b, "fix the error above", replication_factor=2)
    wal.unlink()
    elsewhere.rename(wal)
    b.settings["replication_factor"] = 2
    b.start()
    await_at_rest(mesh)
    with connect(b) as client:
        assert client.lrange("queue:jobs", 0, -1) == [b"1"]


def test_a_partial_member_without_keys_does_not_adopt(make_mesh):
    a, b = mesh = make_mesh([1, 1], replication_factor=1, writers="any")
    await_formed(mesh)
    for node in mesh:
        assert node.stop() == 0
        node.settings["replication_factor"] = 0
    (b.directory / "wal").rename(b.directory / "wal.kept")
    b.settings["colocate"] = "default"
    a.start()
    b.start()
    await_cause(a, "set the same on all nodes")
    restart(b, colocate="none")
    await_complete(mesh)
    assert "restarting to adopt" not in a.log()


@pytest.mark.parametrize("setting", [{"replication_factor": 1}, {"cluster_enabled": "yes"}], ids=["factor", "cluster_enabled"])
def test_turning_cluster_mode_on_loses_no_write_to_keys_that_stay(make_mesh, setting):
    a, b = mesh = make_mesh([1, 2], writers="any")
    await_formed(mesh)
    a.redis.rpush("jobs", 1, 2)
    mesh.await_converged()
    restart(a, **setting)
    await_event("it serves", lambda: try_call(a, "LPOP", "jobs") == "1", every=0.02)
    b.redis.rpush("jobs", 3)
    restart(b, **setting)
    await_online(mesh)
    await_event("both writes show", lambda: ["2", "3"] in [try_call(node, "LRANGE", "jobs", 0, -1) for node in mesh], every=0.02)


@pytest.mark.parametrize("rules", [["{queue}:*", "none"], ["none"]], ids=["missed_a_change", "lost_its_members"])
def test_a_member_whose_lists_would_double_is_refused(make_mesh, rules):
    a, b = mesh = make_mesh([1, 2])
    await_formed(mesh)
    a.redis.rpush("queue:jobs", 1, 2, 3)
    expected = mesh.await_converged()
    assert b.stop() == 0
    for rule in rules:
        force_rule(a, rule)
    if len(rules) == 1:
        (b.directory / "bulkhead.members").unlink()
    b.settings["colocate"] = "none"
    b.start()
    await_cause(a, "rename its wal directory and start it")
    assert contents(a.port) == contents(b.port) == expected
    assert b.stop() == 0
    (b.directory / "wal").rename(b.directory / "wal.kept")
    b.start()
    assert mesh.await_converged() == expected


def test_members_that_connect_before_their_workers_report_are_refused_then(make_mesh):
    a, b = mesh = make_mesh([1, 1], worker_stall_ms=600_000)
    a.redis.rpush("queue:jobs", 1, 2, 3)
    expected = mesh.await_converged()
    restart(a, colocate="{queue}:*")
    for node in mesh:
        force_rule(node, "none")
    await_cause(a, "lists would double")
    with stopped(a, "worker", 0), stopped(b, "worker", 0):
        for node in mesh:
            node.expect_errors("killed by SIGKILL")
            os.kill(node.pid("gossip"), signal.SIGKILL)
        a.await_peers(1)
        before = a.log().count("lists would double")
    await_event("they refuse again", lambda: a.log().count("lists would double") > before, every=0.02)
    assert contents(a.port) == contents(b.port) == expected


def test_different_changes_that_move_no_key_are_accepted(make_mesh):
    a, _ = mesh = make_mesh([1, 1])
    a.redis.rpush("jobs", 1, 2, 3)
    expected = mesh.await_converged()
    restart(a, colocate="{queue}:*")
    for node in mesh:
        restart(node, colocate="none")
    await_online(mesh)
    assert mesh.await_converged() == expected


def test_strong_mode_changes_the_rule(make_mesh):
    mesh, primary, (replica, _) = strong.start(make_mesh, (2, 1, 1))
    await_formed(mesh)
    assert call(primary, "RPUSH", "queue:jobs", 1, 2, 3) == 3
    await_stale(mesh, 3, "LLEN", "queue:jobs")
    await_no_rollback(mesh)
    for rule in "none", "default libraries":  # by mistake, on one node
        assert replica.stop() == 0
        replica.settings["colocate"] = rule
        replica.start()
    assert call(serving_primary(mesh), "LPOP", "queue:jobs") == "1"
    await_stale(mesh, ["2", "3"], "LRANGE", "queue:jobs", 0, -1)
    await_no_rollback(mesh)

    for node in mesh:
        assert node.stop() == 0
        node.settings["colocate"] = "none"
    mesh.start()
    assert call(serving_primary(mesh), "LPOP", "queue:jobs") == "2"
    await_stale(mesh, ["3"], "LRANGE", "queue:jobs", 0, -1)


@pytest.mark.parametrize("settings", [{"writers": "primary"}, {"consistency": "strong"}], ids=["primary", "strong"])
def test_a_large_family_reaches_a_replaced_node(make_mesh, settings):
    mesh = make_mesh([2, 2, 2], colocate="{a}:*", peer_backlog_size="1mb", maxmemory="24mb", **settings)
    primary = serving_primary(mesh)
    node = next(node for node in mesh if node is not primary)
    for batch in range(160):
        words = [word for i in range(100) for word in (f"a:{batch}:{i}", "x" * 1000)]
        await_event("a primary takes the keys", lambda: any(try_call(each, "MSET", *words) == "OK" for each in (primary, *mesh)))
    await_event("all have them", lambda: all(stored_keys(each) == 16000 for each in mesh), every=0.05)
    assert node.stop() == 0
    node.lose_disk()
    del node.settings["colocate"]
    node.launch()
    await_adoption(node, starts=3)
    await_event("it has the keys", lambda: stored_keys(node) == 16000, every=0.05)
    assert rule_of(node) == "{a}:*" and len(used_shards(node)) == 1
