"""Each health condition appears alike in every view, and goes away with its cause."""
import contextlib
import json
import os
import re
import shutil
import signal
import time

import pytest
import redis

import certificates
import harness
from harness import await_event
from monitoring import parse, request
from support.disks import file_size_limit
from support.health import await_conditions, conditions
from support.processes import stopped_pid

ROWS = re.findall(r'^CONDITION\(\w+, "(\w+)", (\w+)\)', (harness.TOP / "include/bulkhead/supervisor/conditions.def").read_text(), re.M)
SEVERITY = {name: "error" if severity == "ERROR" else "warning" for name, severity in ROWS}
IMPAIRING = {name for name, severity in ROWS if severity == "HARM"}


def check_all_views(node, *names):
    found = await_conditions(node, *names)
    is_ok = all(SEVERITY[name] == "warning" for name in names)
    state = "ok" if is_ok else "degraded"
    lines = [("warning: " if c["severity"] == "warning" else "") + c["text"] for c in found]
    assert [c["severity"] for c in found] == [SEVERITY[name] for name in names]

    health, status = node.ctl("health", check=False), node.ctl("status")
    is_impaired = is_ok and bool(IMPAIRING & set(names))
    assert (health.returncode, health.stdout.split("\n")[0]) == (0 if is_ok else 1, "impaired" if is_impaired else state)
    assert node.ctl("health", "--strict", check=False).returncode == bool(names)
    assert status.startswith("ready: " if is_ok else "degraded: ")
    assert all(f"\n{line}" in health.stdout and f"\n{line}" in status for line in lines)

    metrics = parse(node.ctl("metrics"))
    assert (metrics["healthy"], metrics["impaired"]) == (is_ok, is_impaired)
    for name, severity in SEVERITY.items():
        assert metrics[f'health_conditions{{condition="{name}",severity="{severity}"}}'] == names.count(name)
    top = node.ctl("top", "--interval", "0.1")
    assert top.startswith("impaired, " if is_impaired else "ok with warnings, " if is_ok and names else f"{state}, ")
    assert all(f"\n{c['severity']}: {c['text']}\n" in top for c in found)

    probe = (200 if is_ok else 503, "".join(f"{line}\n" for line in [state, *lines]))
    await_event("/healthz agrees", lambda: request(node, "/healthz")[:2] == probe, every=0.02)

    def page_agrees():
        code, text, _ = request(node, "/page.json")
        page = json.loads(text) if code == 200 else {}
        return page.get("state") == state and [c["text"] for c in page["conditions"]] == [c["text"] for c in found]
    await_event("the page agrees", page_agrees, every=0.05)
    return health.stdout


def test_a_stalled_wal_is_reported_and_logged(make_cluster, tmp_path):
    """The nodes stall together, because detection takes five seconds."""
    cases = {("everysec", b"s"): True, ("always", b"s"): True, ("no", b"w"): True, ("no", b"s"): False}
    nodes = {}
    with contextlib.ExitStack() as stack:
        for i, (mode, what) in enumerate(cases):
            switch = stack.enter_context(open(tmp_path / f"switch{i}", "wb", buffering=0))
            switch.write(b"-")
            node = nodes[mode, what] = make_cluster(
                appendonly="yes", appendfsync=mode, admin_port=harness.free_port(),
                environment={"LD_PRELOAD": str(harness.TOOLS / "hung_wal.so"), "BULKHEAD_HUNG_WAL": switch.name})
            key = node.keys_on(1, 1)[0]
            node.client().set(key, 0)
            node.client().save()
            os.pwrite(switch.fileno(), what, 0)
            stack.callback(os.pwrite, switch.fileno(), b"-", 0)
            node.connect().sendall(harness.resp("SET", key, "1"))
        for case, node in nodes.items():
            if cases[case]:
                assert await_conditions(node, "wal_stalled")[0]["text"].startswith("worker 1: ")
        check_all_views(nodes["everysec", b"s"], "wal_stalled")
        assert conditions(nodes["no", b"s"]) == []
    for case, node in nodes.items():
        await_conditions(node)
        await_event("the log has both ends", lambda node=node, case=case: [node.log().count(text) for text in (
            "worker 1: a WAL write or sync is stalled", "worker 1: the WAL is making progress again")] == 2 * [cases[case]])


def test_a_stalled_save_is_reported_and_logged(make_cluster, tmp_path):
    """No client writes, so no LSN shows the stall. A checkpoint begins with a sync of the WAL."""
    cases = [("yes", "begin", "wal_stalled"), ("yes", "middle", "disk_stalled"), ("no", "middle", "disk_stalled")]
    nodes = []
    with contextlib.ExitStack() as stack:
        for i, (appendonly, when, _) in enumerate(cases):
            switch = stack.enter_context(open(tmp_path / f"switch{i}", "wb", buffering=0))
            switch.write(b"-")
            nodes.append(make_cluster(
                shards=1, appendonly=appendonly, checkpoint_rate="20kb",
                environment={"LD_PRELOAD": str(harness.TOOLS / "hung_wal.so"), "BULKHEAD_HUNG_WAL": switch.name}))
            client = nodes[-1].client()
            client.mset({f"key:{i}": "x" * 100 for i in range(20000)})
            if appendonly == "yes":
                client.execute_command("WAITAOF", 1, 0, 0)
            if when == "middle":
                client.bgsave()
                await_event("it is being copied", lambda client=client: client.info()["current_save_perc"] > 0)
            os.pwrite(switch.fileno(), b"w", 0)
            stack.callback(os.pwrite, switch.fileno(), b"-", 0)
            client.config_set("checkpoint-rate", 0)
            if when == "begin":
                client.bgsave()
        for node, (_, _, name) in zip(nodes, cases):
            await_event(name, lambda node=node, name=name: any(
                c["condition"] == name and c["text"].startswith("worker 0: ") for c in conditions(node)), every=0.05)
            assert node.ctl("health", check=False).returncode == 1
    for node in nodes:
        await_conditions(node)
        await_event("the log has both ends", lambda node=node: "is stalled for" in node.log() and "progress again" in node.log())


def test_a_failing_wal_and_checkpoint(make_cluster):
    node = make_cluster(shards=1, appendonly="yes", admin_port=harness.free_port())
    node.expect_errors(r"cannot be written", r"the checkpoint of shard 0 has failed")
    client = node.client()
    with file_size_limit(node.pid("worker"), 0):
        client.set("key", 1)
        assert "File too large" in check_all_views(node, "wal_failed")
        with pytest.raises(redis.ResponseError):
            client.save()
        await_conditions(node, "wal_failed", "checkpoint_failed")
    await_conditions(node, "checkpoint_failed")
    client.save()
    await_conditions(node)


def test_a_failed_save(make_cluster):
    node = make_cluster()
    node.expect_errors(r"dump\.rdb|sav")
    (node.directory / "dump.rdb").mkdir()
    with pytest.raises(redis.ResponseError):
        node.client().save()
    await_conditions(node, "save_failed")
    (node.directory / "dump.rdb").rmdir()
    node.client().save()
    await_conditions(node)


@pytest.mark.real_time("cpu")
def test_a_script_makes_all_its_shards_busy(make_cluster):
    node = make_cluster(shards=4, busy_reply_threshold=50, admin_port=harness.free_port())
    keys = node.keys_on(0, 1) + node.keys_on(2, 1)
    node.connect().sendall(harness.resp("EVAL", "while true do end", "2", *keys))
    try:
        text = check_all_views(node, "shard_busy", "shard_busy")
    finally:
        node.client().script_kill()
    assert re.findall(r"worker (\d): answers BUSY", text) == ["0", "2"]
    assert check_all_views(node) == "ok\n"


def test_a_long_request_is_reported_for_all_its_shards(make_cluster):
    """The script never counts as slow, and ends when enough clients have connected. Shard 1 only waits for it."""
    node = make_cluster(shards=2, busy_reply_threshold=3600000, admin_port=harness.free_port())
    script = "repeat until tonumber(redis.call('INFO', 'clients'):match('connected_clients:(%d+)')) > 10 return 1"
    s = node.connect()
    s.sendall(harness.resp("EVAL", script, "2", *node.keys_on(0, 1), *node.keys_on(1, 1)))
    try:
        text = check_all_views(node, "long_request", "long_request")
    finally:
        others = [node.connect() for _ in range(10)]
    assert re.findall(r"worker (\d): one request", text) == ["0", "1"]
    assert harness.receive_line(s).startswith(b":1")
    assert check_all_views(node) == "ok\n"
    for other in others:
        other.close()


def test_a_warning_precedes_maxmemory_unless_keys_can_be_evicted(make_cluster):
    node = make_cluster(shards=2, compression="no")
    client = node.client()
    client.mset({f"job:{i}": "j" * 10000 for i in range(1000)})
    client.expire("job:0", 9000)
    used = await_event("the data is counted", lambda: (n := client.info("memory")["used_memory_dataset"]) > 10**7 and n)
    client.config_set("maxmemory", used * 100 // 95)
    assert "maxmemory" in await_conditions(node, "memory_low")[0]["text"]
    assert "maxmemory: the data takes " in node.ctl("status")
    for policy, names in ("allkeys-lru", []), ("volatile-lru", ["memory_low"]):
        client.config_set("maxmemory-policy", policy)
        await_conditions(node, *names)
    client.config_set("maxmemory", 2 * used)
    await_conditions(node)


def test_a_warning_precedes_node_memory(make_cluster):
    node = make_cluster(shards=1, maxmemory=0, node_memory="200mb")
    client = node.client()
    for i in range(200):
        client.set(i, "j" * (1 << 20))
        time.sleep(0.25)
        if found := conditions(node):
            break
    assert [c["condition"] for c in found] == ["memory_low"] and "node-memory" in found[0]["text"] and i > 100


def test_limits_that_reject_clients(make_cluster):
    node = make_cluster(shards=1)
    client = node.client()
    client.set("key", 1)
    client.config_set("maxmemory", 1)
    with pytest.raises(redis.ResponseError, match="maxmemory"):
        client.set("key", 2)
    assert "maxmemory" in await_conditions(node, "out_of_memory")[0]["text"]
    client.config_set("maxmemory", 0, "maxclients", 1)
    await_conditions(node, "max_clients")
    client.config_set("maxclients", 2)
    await_conditions(node)


def test_an_expired_certificate(make_cluster, tmp_path):
    ca = certificates.Authority(tmp_path / "ca")
    brief = ca.issue("brief", days=0)
    node = make_cluster(tls_port=harness.free_port(), **ca.settings(brief))
    await_conditions(node, "certificate_expired")
    for renewed, path in zip(ca.server, brief):
        shutil.copy(renewed, path)
    node.ctl("reload")
    await_conditions(node)


def test_a_failing_archive_is_a_warning(make_cluster, tmp_path):
    archive = tmp_path / "not-mounted"
    node = make_cluster(appendonly="yes", archive=archive, archive_interval=1, admin_port=harness.free_port())
    node.expect_errors(r"archive")
    assert str(archive) in check_all_views(node, "archive_failed")
    archive.mkdir()
    await_conditions(node)


def test_a_missing_master_is_a_warning(make_cluster):
    node = make_cluster()
    node.client().execute_command("REPLICAOF", "127.0.0.1", harness.free_port())
    await_conditions(node, "master_link_down")
    await_event("the cause", lambda: "refused" in conditions(node)[0]["detail"], every=0.02)
    node.client().execute_command("REPLICAOF", "NO", "ONE")
    await_conditions(node)


def test_a_follower_that_stands_still_is_a_warning(make_cluster):
    master, node = make_cluster(shards=1), make_cluster(shards=1)
    node.client().execute_command("REPLICAOF", "127.0.0.1", master.port)
    await_event("it follows", lambda: node.status().get("replica", {}).get("state") == "connected")
    with stopped_pid(node.status()["replica"]["pid"]):
        await_event("health says so", lambda: "stands still" in str(conditions(node)), seconds=120, every=5)
        await_conditions(node, "master_link_down")
    await_conditions(node)
    node.client().execute_command("REPLICAOF", "NO", "ONE")


def test_a_peer_that_is_down_is_a_warning(make_mesh):
    node, peer = mesh = make_mesh([1, 1], start=False)
    node.settings["admin_port"] = harness.free_port()
    mesh.start()
    peer.stop()
    await_event("it is down", lambda: [c["text"] for c in conditions(node)] == [f"peer {peer.peer_address}: down"], every=0.02)
    check_all_views(node, "peer_down")
    peer.start()
    await_conditions(node)
    peer.stop()
    await_conditions(node, "peer_down")
    node.ctl("cluster", "forget", "2")
    assert node.cluster_status()["peers"] == []
    await_conditions(node)


def test_keys_without_a_node_are_an_error(make_mesh):
    node, peer = make_mesh([1, 1], replication_factor=1, failover_quorum=1)

    def is_divided():
        """Until they have met, each of the empty nodes owns and serves everything."""
        both = [n.cluster_status() for n in (node, peer)]
        return all(0 < s["owned_partitions"] < 256 and not s["incoming_partitions"] + s["outgoing_partitions"] for s in both)
    await_event("the peer serves its share", is_divided, every=0.02)
    peer.stop()
    await_event("the peer is missed", lambda: "peer_down" in [c["condition"] for c in conditions(node)], every=0.02)
    assert "partitions_unavailable" in [c["condition"] for c in conditions(node)]
    assert node.ctl("health", check=False).returncode == 1
    peer.start()
    await_conditions(node)


def test_a_node_that_waits_for_its_peers_is_degraded(make_mesh):
    node, peer = make_mesh([1, 1], consistency="causal", consistency_wait=3600)
    await_conditions(node)
    await_conditions(peer)
    peer.redis.set("key", 1)
    await_event("the write arrives", lambda: node.redis.get("key"))
    peer.stop()
    node.redis.set("unsent", 1)
    node.stop()
    node.start_syncing()
    await_conditions(node, "catching_up", "peer_down")
    peer.start()
    await_conditions(node)


def test_every_condition_is_documented_and_has_an_alert():
    rules = (harness.TOP / "conf/prometheus-alerts.yml").read_text()
    alerts = dict(re.findall(r"alert: (\w+)\n(?:.*\n)*? +labels: \{severity: (\w+)\}", rules))
    left_out = dict(re.findall(r'severity="(\w+)",\s*condition!~"([\w|]+)"', rules))
    general = {"error": "BulkheadDegraded", "warning": "BulkheadWarning"}
    page = (harness.TOP / "docs/operate/RUNBOOK.md").read_text()
    rows = [(name, severity, alert or general[severity])
            for severity, table in re.findall(r"^\| (error|warning) \| meaning \|\n((?:\|.*\n)+)", page, re.M)
            for name, alert in re.findall(r"^\| `(\w+)` \| .*?(?: See \[(Bulkhead\w+)\]\(#\w+\)\.)? \|$", table, re.M)]
    assert {name: severity for name, severity, _ in rows} == SEVERITY
    for name, severity, alert in rows:
        assert alerts[alert] == {"error": "critical", "warning": "warning"}[severity]
        assert (alert == general[severity]) == (name not in left_out[severity].split("|")), name


def test_a_shard_that_has_lost_its_keys_impairs_the_node(make_cluster):
    node = make_cluster(shards=2)
    node.expect_errors(r".")
    slot, _ = node.kill("worker", 1, signal.SIGSEGV)
    node.await_successor(slot)
    assert node.ctl("health").startswith("impaired\nwarning: shard 1 has lost its keys")
    assert re.search(r"worker +1 .*SIGSEGV", node.ctl("crash", "list"))
    node.ctl("upgrade")
    assert node.ctl("health").startswith("impaired\nwarning: shard 1 has lost its keys")
    node.ctl("crash", "clear")
    assert node.ctl("health", "--strict") == "ok\n"
