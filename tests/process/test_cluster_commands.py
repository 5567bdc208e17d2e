"""bulkheadctl cluster config and cluster restart."""
import re
import socket

import pytest
import redis

import manager
from harness import await_event, free_port
from installation import install, replace
from modes import await_settled, call
from support.failover import await_master
from support.membership import await_online

CONFIG = "[server]\ntcp-backlog = 100\n"


def values(mesh, name, **options):
    return [node.client(**options).config_get(name)[name] for node in mesh]


def run_ids(mesh):
    return [node.client().info("server")["run_id"] for node in mesh]


def edit(node, text):
    (node.directory / "bulkhead.conf").write_text(text)


def failure(node, *words):
    done = node.ctl("cluster", *words, check=False)
    assert done.returncode == 1, done
    return done.stderr


def test_config_set_changes_every_member(make_mesh):
    a, b, c = mesh = make_mesh([1, 1, 1], relayed=True, config=CONFIG, replicate_users="yes", loglevel="debug")
    await_online(mesh)
    mesh.partition([a, b], [b, c])
    await_event("node 2 relays", lambda: a.peer(3).get("state") == c.peer(1).get("state") == "relayed", every=0.02)
    assert a.ctl("cluster", "config", "set", "timeout", "300", "save", "", "requirepass", "two words") == \
        "node 1: changed\nnode 2: changed\nnode 3: changed\n"
    assert values(mesh, "timeout", password="two words") == ["300"] * 3
    c.ctl("cluster", "config", "rewrite")
    for node in mesh:
        assert "timeout = 300" in (node.directory / "bulkhead.conf").read_text()
        assert "two words" not in node.log() and b"two words".hex() not in node.log()


def test_config_set_changes_nothing_if_a_member_would_refuse(make_mesh):
    a, b = mesh = make_mesh([1, 1])
    await_online(mesh)
    for name, value, reason in [("no-such", "1", "is not a setting"), ("maxmemory", "much", "maxmemory"), ("shards", "3", "needs a restart"),
                                ("requirepass", "x", "replicate-users"), ("protected-mode", "no", "on each member"),
                                ("cluster-secret", "x", "on each member"), ("TLS-AUTH-CLIENTS", "no", "on each member")]:
        assert reason in failure(a, "config", "set", "timeout", "300", name, value)
    assert a.ctl("cluster", "config", "set", "timeout", check=False).returncode == 64
    # The receiver decides, whatever the sender has checked.
    for verb, argument in [("set", "=" + b"protected-mode\0no\0".hex()), ("set", "=6"), ("set", "=" + b"timeout\0".hex()), ("stop", "-")]:
        assert a.ctl("member", "2", verb, argument, check=False).returncode in (1, 64)
    b.redis.config_set("peer-admin", "no")
    assert re.match("node 2: .*peer-admin is no\nstopped; changed: no node", failure(a, "config", "set", "timeout", "300"))
    assert values(mesh, "timeout") == ["0", "0"] and values(mesh, "protected-mode") == ["yes", "yes"]


@pytest.mark.parametrize("mode", [{"writers": "primary"}, {"consistency": "strong"}], ids=["primary", "strong"])
def test_restart_applies_new_settings_and_takes_the_primary_last(make_mesh, mode):
    mesh = make_mesh([1, 1, 1], config=CONFIG, shutdown_timeout=30, down_after_milliseconds=120000, **mode)
    await_online(mesh)
    primary, before = await_master(mesh), run_ids(mesh)
    primary.redis.set("key", "kept")
    for node in mesh:
        node.redis.config_set("timeout", 300)
        edit(node, "[server]\ntcp-backlog = 200\n")
    steps = re.findall(r"node (\d): restarting(.*)", primary.ctl("cluster", "restart", "--timeout", "60"))
    assert [role for _, role in steps] == ["", "", " (primary)"] and not set(before) & set(run_ids(mesh))
    assert values(mesh, "tcp-backlog") == ["200"] * 3 and values(mesh, "timeout") == ["300"] * 3
    successor = await_master(mesh)
    assert successor.node_id != int(steps[-1][0]) and successor.client().get("key") == "kept"


def test_restart_warns_if_nobody_can_take_over(make_mesh):
    mesh = make_mesh([1, 1], config=CONFIG, writers="primary", replica_priority=0)
    await_online(mesh)
    primary = await_master(mesh)
    done = primary.ctl("cluster", "restart", "--timeout", "60", check=False)
    assert done.returncode == 0 and done.stderr.count(f"writes stop while node {primary.node_id} restarts") == 1
    assert done.stderr.count("a primary needs all 2 members") == 1


def test_priority_0_is_named_where_it_prevents_a_partitions_failover(make_mesh):
    barred, other, lost = mesh = make_mesh([1, 1, 1], config=CONFIG, replication_factor=2)
    await_online(mesh)
    barred.redis.config_set("replica-priority", 0)

    def await_health(node, *texts):
        await_event(texts[0], lambda: all(map(node.ctl("health", check=False).stdout.count, texts)), every=0.1)

    def own_partitions(node):
        """What cluster restart learns: how many it leads, and whether it can hand them over."""
        return node.ctl("member", str(node.node_id), "reserve", "token", check=False).stdout.split()[1:3]

    await_event("it leads nothing", lambda: own_partitions(barred)[:1] == ["0"], every=0.1)
    await_event("a restart would warn", lambda: own_partitions(lost)[1:] == ["0"], every=0.1)
    for node in mesh:
        await_health(node, "some keys cannot fail over")
    lost.crash()
    for node in (barred, other):
        await_health(node, "could take over has replica-priority 0", "no node serves some keys")
    barred.redis.config_set("replica-priority", 1)
    await_health(other, "ok\n")


def test_strong_mode_has_nothing_to_rebalance(make_mesh):
    (node,) = make_mesh([1], consistency="strong", cluster_enabled="yes")
    done = node.ctl("cluster", "rebalance", check=False)
    assert done.returncode == 1 and "one primary has all slots" in done.stderr


def test_priority_0_takes_no_writes_after_a_restart_in_strong_mode(make_mesh):
    mesh = make_mesh([1, 1, 1], consistency="strong", down_after_milliseconds=120000)
    await_settled(mesh)
    call(mesh, "SET", "k", "old")
    primary = await_master(mesh)
    barred, willing = (node for node in mesh if node is not primary)
    willing.crash()
    for node in (barred, primary):
        node.redis.config_set("replica-priority", 0)
    primary.ctl("restart", "gossip")
    await_event("it has won", lambda: "this node has replica-priority 0" in primary.ctl("health", check=False).stdout, every=0.05)
    client = primary.client(single_connection_client=True)
    client.execute_command("READONLY")
    with pytest.raises(redis.ReadOnlyError):
        client.eval("redis.call('SET', KEYS[1], 'new')", 1, "k")
    primary.redis.config_set("replica-priority", 1)
    assert call([primary], "GET", "k") == "old"


def test_restart_stops_at_the_first_failure(make_mesh, tmp_path):
    a, b = mesh = make_mesh([1, 1], start=False, config=CONFIG)
    a.programs = install(tmp_path / "programs")
    mesh.start()
    await_online(mesh)
    before = run_ids(mesh)
    edit(b, "[server]\nno-such = 1\n")
    assert re.match("node 2: restart refused.*no-such.*restarted: no node", failure(a, "restart"), re.S)
    edit(b, "[replication]\nconsistency = causal\n")
    assert "consistency would change" in failure(a, "restart")
    edit(b, CONFIG)
    b.redis.config_set("min-replicas-to-write", 2)
    assert "NOREPLICAS" in failure(a, "restart", "--timeout", "1")
    b.redis.config_set("min-replicas-to-write", 0)
    a.ctl("member", "1", "reserve", "other", check=False)
    assert "another cluster restart" in a.ctl("member", "1", "reserve", "mine", check=False).stderr
    a.ctl("member", "1", "release", "other")
    assert run_ids(mesh) == before
    a.expect_errors("address in use", "next attempt")
    with socket.create_server(("127.0.0.1", free_port())) as taken:
        late_edit = f"echo admin-port = {taken.getsockname()[1]} > {a.directory}/bulkhead.conf"  # after the checks
        replace(a.programs / "bulkheadd", f'[ $1 = --check-upgrade ] || {{ {late_edit}; mv $REAL $0; exec $0 "$@"; }}\nexec $REAL "$@"')
        assert failure(b, "restart", "--timeout", "1").startswith("node 1: ")
        await_event("node 1 waits for a correction", lambda: "next attempt" in a.log(), every=0.05)
        edit(a, CONFIG)
        await_event("it has started", lambda: a.ctl("status", check=False).returncode == 0, every=0.05)
        a.await_state("ready")  # with the port still taken: an attempt may have read the file before the edit
    assert run_ids([b]) == before[1:]


def test_a_node_can_lead_after_its_service_was_restarted(make_mesh, tmp_path, request):
    a, b = mesh = make_mesh([1, 1], start=False, writers="primary")
    a.manager = manager.Manager(tmp_path / "notify")
    request.addfinalizer(a.manager.end)
    await_master(mesh.start())
    a.stop()
    a.start().await_catch_up()
    assert "taking over the shared memory" in a.log()
    await_event("node 1 takes over", lambda: b.ctl("cluster", "failover", "--to", "1", check=False).returncode == 0, every=0.1)
    a.stop()
