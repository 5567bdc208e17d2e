"""The system clock is corrected while the server runs (ADR 64)."""
import contextlib
import time

import pytest
import redis

import harness
from harness import await_event, resp
from support.failover import call, primary_of, try_call
from support.functions import await_result, function, library, results
from support.membership import await_online
from support.strong import serving_primary
from support.wall_clock import HOUR, Clock

SLACK = 300  # seconds: far from an hour, and more than any test takes


def check_absolute_times(client, name):
    now = int(time.time())
    assert client.set(name, "v", exat=now + 2 * SLACK)
    assert client.get(name) == "v"
    assert SLACK < client.ttl(name) <= 2 * SLACK
    assert abs(client.time()[0] - now) < SLACK
    client.hset(name + ":hash", "f", "v")
    assert client.execute_command("HEXPIREAT", name + ":hash", now + 2 * SLACK, "FIELDS", 1, "f") == [1]
    assert client.hget(name + ":hash", "f") == "v"
    client.restore(name + ":copy", (now + 2 * SLACK) * 1000, client.dump(name), absttl=True)
    assert SLACK < client.ttl(name + ":copy") <= 2 * SLACK
    assert client.expireat(name + ":copy", now - SLACK)
    assert not client.exists(name + ":copy")


def test_a_search_finds_the_keys_that_outlived_a_wrong_clock(make_cluster, tmp_path):
    clock = Clock(tmp_path / "shift", 0)
    run = make_cluster(environment=clock.environment, enable_debug_command="yes").client().execute_command
    for line in ["DEBUG SET-ACTIVE-EXPIRE 0", "FT.CREATE i SCHEMA t TAG", "HSET key t x", f"EXPIRE key {2 * SLACK}",
                 "HSET field t x other y", f"HEXPIRE field {2 * SLACK} FIELDS 1 t"]:
        run(*line.split())
    for shift, hits in (0, 2), (HOUR, 0), (0, 2):
        clock.set(shift)
        assert run("FT.SEARCH", "i", "@t:{x}", "LIMIT", 0, 0) == [hits]


@pytest.mark.parametrize("error", [HOUR, -HOUR])
def test_absolute_times_follow_a_correction(make_cluster, tmp_path, error):
    clock = Clock(tmp_path / "shift", error)
    node = make_cluster(appendonly="yes", environment=clock.environment)
    client, blocked = node.client(), node.connect()
    blocked.sendall(harness.resp("BLPOP", "list", 2 * SLACK))
    await_event("it blocks", lambda: client.info("clients")["blocked_clients"] == 1)
    clock.set(0)
    check_absolute_times(client, "at once")
    assert abs(int(client.xadd("stream", {"f": "v"}).split("-")[0]) / 1000 - time.time()) < SLACK
    assert client.info("server")["uptime_in_seconds"] < SLACK
    client.config_set("save", "1 1")
    await_event("a save point is reached", lambda: abs(client.lastsave().timestamp() - time.time()) < SLACK)
    client.rpush("list", "x")
    assert harness.receive(blocked, lambda data: data.endswith(b"x\r\n")).startswith(b"*2")
    node.ctl("restart", "worker", "0")
    check_absolute_times(client, "new worker")
    assert node.stop() == 0
    node.start_again()
    client = node.client()
    await_event("it has loaded", lambda: client.info("persistence")["loading"] == 0)
    assert client.get("at once") == "v"
    check_absolute_times(client, "new node")


def test_members_that_are_set_back_keep_replicating(make_mesh, tmp_path):
    clock = Clock(tmp_path / "shift", HOUR)
    mesh = make_mesh([1, 2], relayed=True, environment=clock.environment)
    a, b = mesh
    a.redis.set("k", "before")
    await_event("the write arrives", lambda: b.redis.get("k") == "before")
    clock.set(0)
    b.redis.set("k", "after")
    check_absolute_times(a.redis, "session")
    await_event("the later write wins", lambda: a.redis.get("k") == "after")
    await_event("the session arrives", lambda: b.redis.get("session") == "v")
    assert b.stop() == 0
    b.start()
    mesh.partition([a], [b])
    b.redis.set("k", "restarted")
    mesh.heal()
    await_event("a write after recovery arrives", lambda: a.redis.get("k") == "restarted")
    mesh.await_converged()


@pytest.mark.parametrize("writers", ["any", "primary"])
def test_a_clock_that_jumps_and_returns_leaves_no_trace(make_mesh, tmp_path, writers):
    mesh = make_mesh([1, 1], start=False, writers=writers)
    clocks = {node: Clock(tmp_path / f"shift{node.node_id}", 0) for node in mesh}
    for node in mesh:
        node.environment = clocks[node].environment
    mesh.start()
    wrong = primary_of(mesh) if writers == "primary" else mesh[0]
    wrong.client().set("session", "v", ex=HOUR // 2)
    mesh.await_converged()
    clocks[wrong].set(HOUR)
    assert wrong.client().get("session") is None
    await_event("the link is refused", lambda: "synchronize the clocks" in wrong.log(), every=0.02)
    if writers == "any":
        wrong.ctl("restart", "worker", "0")
        assert abs(int(wrong.redis.xadd("meanwhile", {"f": "v"}).split("-")[0]) / 1000 - time.time()) < SLACK
    clocks[wrong].set(0)
    if writers == "any":
        wrong.redis.set("after", "v")

    def sessions():
        """If the peer took over while the link was refused, the old primary closes its connections on learning that."""
        with contextlib.suppress(*([redis.ConnectionError] if writers == "primary" else [])):
            mesh.await_converged()
            return [node.client().get("session") for node in mesh]

    assert await_event("the nodes have converged", sessions) == ["v", "v"]


@pytest.mark.parametrize("step, is_late", [(HOUR, False), (-HOUR, False), (HOUR, True)])
def test_a_step_on_a_strong_primary_frees_no_lock(make_mesh, tmp_path, step, is_late):
    """If the commands run before any node has noticed the step, a majority gets their writes. Later they get errors."""
    mesh = make_mesh([1, 1, 1], start=False, consistency="strong")
    clocks = {node: Clock(tmp_path / f"shift{node.node_id}", 0) for node in mesh}
    for node in mesh:
        node.environment = clocks[node].environment
    primary = serving_primary(mesh.start())
    assert call(primary, "SET", "held", "first", "EX", HOUR // 2) == "OK"
    link = primary.connect()
    clocks[primary].set(step)
    if is_late:
        await_event("a link is refused", lambda: any("synchronize the clocks" in node.log() for node in mesh))
    link.sendall(resp("GET", "held") + resp("SET", "held", "second", "NX") + resp("SET", "new", "first", "EX", HOUR // 2))
    replies = []
    with contextlib.suppress(ConnectionResetError), link.makefile() as stream:
        while len(replies) < 3 and (line := stream.readline().strip()):
            replies.append(stream.readline().strip() if line == "$5" else line)
    assert replies[:1] != ["$-1"] and replies[1:2] != ["+OK"]
    others = [node for node in mesh if node is not primary]
    successor = serving_primary(others)
    assert call(successor, "GET", "held") == "first"
    if replies[2:] == ["+OK"]:
        assert 0 <= HOUR // 2 - call(successor, "TTL", "new") < SLACK
    await_event("the status names the cause", lambda: "clock" in successor.ctl("cluster", "status"))


def test_a_strong_cluster_follows_a_step_of_all_its_clocks(make_mesh, tmp_path):
    clock = Clock(tmp_path / "shift", 0)
    mesh = make_mesh([1, 1, 1], consistency="strong", environment=clock.environment)
    for shift in (HOUR, 0):
        clock.set(shift)

        def has_followed(node):
            deadline = try_call(node, "EVAL", "redis.call('SET', KEYS[1], 1, 'EX', 1) return redis.call('EXPIRETIME', KEYS[1])", 1, "key")
            return isinstance(deadline, int) and abs(deadline - time.time() - shift) < SLACK
        await_event("expiry times follow the clock", lambda: any(map(has_followed, mesh)), every=0.02)


def test_a_library_from_the_future_waits_for_its_time(make_mesh, tmp_path):
    clock = Clock(tmp_path / "shift", HOUR)
    a, b = mesh = make_mesh([1, 1], start=False, environment=clock.environment)
    await_online(mesh.start())
    assert b.stop() == 0
    function(a, "LOAD", library("early", 1))
    clock.set(0)
    b.lose_disk()
    b.start()
    function(a, "LOAD", library("timely", 2))
    await_result([b], "timely", 2)
    await_event("the log says why", lambda: "has a function library whose version is" in b.log())
    assert results(b, "early") == {None}
    clock.set(HOUR)
    await_result([b], "early", 1)


@pytest.mark.parametrize("remedy", ["correct", "serve", "stop"])
def test_a_start_with_the_clock_ahead_waits_for_its_correction(make_mesh, tmp_path, remedy):
    clock = Clock(tmp_path / "shift", 0)
    a, b = mesh = make_mesh([1, 2], start=False)
    b.environment, b.config = clock.environment, "hz = 11\n"
    mesh.start()
    b.redis.set("session", "v", ex=HOUR)
    mesh.await_converged()
    assert b.stop() == 0
    clock.set(24 * HOUR)
    b.launch()
    await_event("the shards wait", lambda: "clock is ahead of its peers'" in b.log(), every=0.05)
    health = b.ctl("health", check=False)
    assert health.returncode == 1 and "correct the wrong clock, or set serve-while-syncing = yes and reload" in health.stdout
    if remedy == "serve":
        (b.directory / "bulkhead.conf").write_text("serve-while-syncing = yes\n")
        b.ctl("reload")
        b.await_state("ready")
        assert b.client().set("k", "v")
        return
    if remedy == "stop":
        assert b.stop() == 0
    clock.set(0)
    if remedy == "stop":
        b.launch()
    b.await_state("ready")
    b.client().mset({f"k{i}": "after" for i in range(10)})
    assert len(mesh.await_converged()) == 11


def start_alone_a_day_ahead(make_mesh, tmp_path, is_new=False, **settings):
    """Returns the mesh, of which only the first node runs, and that node's clock."""
    clock = Clock(tmp_path / "shift", 0)
    mesh = make_mesh([2, 1, 1], start=False, **settings)
    mesh[0].environment = clock.environment
    if not is_new:
        mesh.start()
        writer = mesh[0] if settings.get("writers") == "any" else serving_primary(mesh)
        writer.client().mset({f"k{i}": "before" for i in range(10)})
        await_event("the first node has the writes", lambda: mesh[0].redis.info("keyspace").get("db0", {}).get("keys") == 10)
        for node in mesh:
            assert node.stop() == 0
    clock.set(24 * HOUR)
    mesh[0].launch()
    await_event("its shards are up", lambda: mesh[0].ctl("status", check=False).returncode == 0 and mesh[0].is_all_up(), every=0.05)
    return mesh, clock


@pytest.mark.parametrize("restarts, settings", [
    (False, {"writers": "any"}), (True, {"writers": "any"}), (True, {"writers": "any", "is_new": True}),
    (False, {"writers": "primary"}), (False, {"consistency": "strong"})], ids=["any", "restart", "new", "primary", "strong"])
def test_a_lone_start_with_the_clock_ahead_leaves_no_trace(make_mesh, tmp_path, restarts, settings):
    mesh, clock = start_alone_a_day_ahead(make_mesh, tmp_path, **settings)
    node, *peers = mesh
    if restarts:
        assert node.stop() == 0
    clock.set(0)
    for starting in mesh if restarts else peers:
        starting.launch()
    for member in mesh:
        member.await_state("ready")
    if settings.get("writers") != "any":
        await_event("it takes over", lambda: node.ctl("cluster", "failover", "--to", "1", check=False).returncode == 0 or
                    node.status()["node_role"] == "primary", every=0.1)
    node.await_peers(2)
    client = node.client()
    await_event("it takes writes", lambda: try_call(node, "SET", "first", "v") == "OK", every=0.02)
    assert int(client.xadd("stream", {"f": "v"}).split("-")[0]) < (time.time() + SLACK) * 1000
    client.mset({f"k{i}": "after" for i in range(10)})
    assert client.wait(2, 50000) == 2


def test_writes_that_a_lone_node_has_stamped_a_day_ahead(make_mesh, tmp_path):
    """They cannot be stamped again, so health reports them, and the test follows its advice."""
    mesh, clock = start_alone_a_day_ahead(make_mesh, tmp_path, writers="any")
    node, *peers = mesh
    node.await_state("ready")
    node.client().set("early", "v")
    clock.set(0)
    for peer in peers:
        peer.start()
    await_event("health says what to do", lambda: "export the writer's data and start it empty" in node.ctl("health", check=False).stdout,
                every=0.1)
    for member in mesh:
        await_event("every member reports it", lambda: "replication_paused" in [c["condition"] for c in member.status()["conditions"]],
                    every=0.1)
    node.ctl("export", tmp_path / "saved.rdb")
    assert node.stop() == 0
    node.lose_disk()
    node.start().ctl("import", "--replace", tmp_path / "saved.rdb")
    assert mesh.await_converged()[0, b"early"].value == b"v"
