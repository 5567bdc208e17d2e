"""The gossip role as an operator sees it: settings, supervision, status, WAIT and scripts/run --cluster."""
import contextlib
import os
import re
import select
import signal
import socket
import subprocess
from pathlib import Path

import pytest
import redis

import harness
import plain_client
import manager
from cluster import SECRET
from harness import await_event, receive_line, resp
from support.failover import primary_of
from support.processes import stopped

MEMBER = ["node-id=1", f"cluster-secret={SECRET}"]


def dialer_of(node):
    return next((int(line.split()[0]) for line in node.ctl("ps").splitlines() if "dialer" in line), None)


def await_blocked(node, count):
    await_event(f"{count} clients are blocked", lambda: node.redis.info("clients")["blocked_clients"] == count)


# ---- settings ----


@pytest.mark.parametrize("settings, cause", [
    (["node-id=1"], "set cluster-secret"),
    (["node-id=1", "tls-cert-file=c", "tls-key-file=k", "tls-auth-clients=no"], "tls-ca-cert-file"),
    (["node-id=1", "tls-cert-file=c", "tls-key-file=k", "tls-ca-cert-file=a"], "set tls-peer-names"),
    (["peers=127.0.0.1:1"], "requires a node-id"),
    ([*MEMBER, "appendonly=no"], "requires appendonly = yes"),
    ([*MEMBER, "cluster-secret-file=empty"], "not both"),
    (["node-id=1", "cluster-secret-file=missing"], "missing: No such file"),
    (["node-id=1", "cluster-secret-file=empty"], "empty: the file is empty"),
    (["node-id=1", "cluster-secret-file=binary"], "NUL byte"),
    (["node-id=1", "cluster-secret-file=long"], "larger than 1024 bytes"),
    (["node-id=1", "cluster-secret-file=."], "not a regular file"),
    ([*MEMBER, "peer-port=7000", "port=7000"], "client port"),
    ([*MEMBER, "cluster-name=a,b"], "only letters"),
    ([*MEMBER, "shards=1", "proxies=1", "node-memory=100mb", "peer-backlog-size=128mb"], "lower peer-backlog-size"),
    ([*MEMBER, "peers=" + "localhost:1 " * 33], "more than 32"),
    *(([*MEMBER, f"peers=[::1]:1 {bad}"], "address 2 is not host:port")
      for bad in ["localhost", ":1", "localhost:0", "localhost:65536", "::1:1", "[]:1", "localhost:1,localhost:2"]),
])
def test_bad_settings_are_refused(tmp_path, settings, cause):
    for name, content in {"empty": "\n", "binary": "a\0b", "long": "x" * 1025}.items():
        (tmp_path / name).write_text(content)
    for mode in ["--check"], []:
        done = subprocess.run([harness.BIN / "bulkheadd", "--dir", tmp_path, *mode, *(f"--set={s}" for s in settings)],
                              capture_output=True, text=True, timeout=60, check=False)
        assert done.returncode == 78 and cause in done.stderr and SECRET not in done.stderr, done.stderr
    assert not (tmp_path / "wal").exists()


def test_bad_changes_are_refused(make_mesh):
    node, = make_mesh([1])
    for name, value, cause in [("appendonly", "no", "node-id"), ("peers", "localhost", "host:port"),
                               ("node-id", 2, "immutable"), ("cluster-secret", "", "must authenticate")]:
        with pytest.raises(redis.ResponseError, match=cause):
            node.redis.config_set(name, value)


def test_member_does_not_start_with_a_redis_dump(make_mesh):
    node, = make_mesh([1], start=False)
    node.expect_errors("does not load")
    dump = node.directory / "dump.rdb"
    dump.write_bytes(b"REDIS0004\x00\x01k\x01v\xff")
    for _ in range(2):
        node.launch()
        assert node.process.wait(60) == 78 and f"does not load {dump}" in node.log()


def test_busy_peer_port_is_named(make_mesh):
    node, = make_mesh([1], start=False)
    node.expect_errors("address in use")
    with socket.create_server(("127.0.0.1", node.peer_port)):
        node.launch()
        assert node.process.wait(60) == 75 and f"peer-port {node.peer_address}: address in use" in node.log()


def test_standalone_node_has_no_gossip(make_cluster):
    node = make_cluster(shards=1)
    assert {r["role"] for r in node.status()["roles"]} == {"proxy", "worker"}
    assert "node_id" not in node.client().info("replication")
    for words in ("cluster", "status"), ("restart", "gossip"):
        done = node.ctl(*words, check=False)
        assert done.returncode == 1 and "node-id is not set" in done.stderr


def test_peers_change_at_run_time_and_may_be_names(make_mesh):
    a, b = mesh = make_mesh([1, 1], start=False, peers="")
    a.start().redis.set("k", 1)
    # A name with an empty label fails without a DNS query.
    a.redis.config_set("peers", f"no..name:1 localhost:{b.peer_port}")
    await_event("both attempts fail", lambda: [p["last_error"].split(":")[0] for p in a.cluster_status()["peers"]] ==
                ["cannot resolve the name", "cannot connect"])
    os.kill(dialer_of(a), signal.SIGKILL)
    b.start()
    assert len(mesh.await_converged()) == 1
    a.redis.config_set("peers", "")
    await_event("only the member is left", lambda: [(p["node_id"], p["configured"]) for p in a.cluster_status()["peers"]] ==
                [(2, False)])
    assert "node 2 stays a member" in a.log()


def test_secret_is_rotated_without_a_restart(make_mesh):
    a, b = mesh = make_mesh([1, 1], start=False)
    path = a.directory / "secret"
    path.write_text(SECRET + "\r\n")
    a.settings.update(cluster_secret="", cluster_secret_file="secret")
    mesh.start()
    path.write_text("")
    a.expect_errors("reload refused")
    assert "the file is empty" in a.ctl("reload", check=False).stderr
    path.write_text(SECRET[::-1])
    a.ctl("reload")
    a.redis.incr("n")
    assert a.redis.wait(1, 0) == 1
    b.ctl("restart", "gossip")
    await_event("new connections use the new secret", lambda: "wrong secret" in b.log())
    b.redis.config_set("cluster-secret", SECRET[::-1])
    b.redis.incr("n")
    assert mesh.await_converged()[0, b"n"].value == b"2"
    assert SECRET[::-1] not in a.log() + b.log()


def private_memory(pid):
    with open(f"/proc/{pid}/mem", "rb", buffering=0) as memory:
        for span, mode, *_ in map(str.split, Path(f"/proc/{pid}/maps").read_text().splitlines()):
            begin, end = (int(address, 16) for address in span.split("-"))
            if mode == "rw-p" and end - begin <= 64 << 20:
                with contextlib.suppress(OSError):  # unmapped meanwhile
                    yield os.pread(memory.fileno(), end - begin, begin)


@pytest.mark.real_time("sandbox")
def test_secret_and_data_stay_private(make_mesh):
    a, _ = mesh = make_mesh([1, 1], relayed=True)
    traffic = bytearray()
    for relay in mesh.relays.values():
        relay.recorded = traffic
    a.redis.set("k", "confidential" * 1000)
    mesh.await_converged()
    assert len(traffic) > 12000 and b"confidential" not in traffic
    assert SECRET not in str([a.redis.config_get("*"), a.redis.info("everything"), a.log(), a.cluster_status()])
    holders = {role for (role, _), pid in a.pids().items() if any(SECRET.encode() in m for m in private_memory(pid))}
    assert holders - {"gossip"} == {"supervisor"}
    maps = Path(f"/proc/{a.pid('gossip')}/maps").read_text()
    assert {line.split()[5].removeprefix("/memfd:bulkhead-"): line.split()[1] for line in maps.splitlines() if "memfd" in line} == {
        "shardpage-0": "r--s", "proxypage-0": "r--s", "clock-0": "r--s", "gossippage-0": "rw-s", "crash-gossip-0": "rw-s"}


# ---- supervision ----


def test_restarts_and_crashes(make_mesh):
    a, _ = mesh = make_mesh([2, 1], core_dump="no")
    await_event("the dialer runs", lambda: dialer_of(a))
    before = harness.without_log_on_its_way(a.census()["files"]["supervisor", 0])
    a.expect_errors("gossip 0 .*(SIGKILL|SIGSEGV)")
    for words in ["gossip"], ["gossip", "0", "--now"], ["--rolling"]:
        a.redis.incr("n")
        assert "gossip 0: ready" in a.ctl("restart", *words)
    assert a.ctl("restart", "gossip", "1", check=False).returncode == 64
    for sig in signal.SIGTERM, signal.SIGSEGV:
        a.redis.incr("n")
        slot = a.await_successor(a.kill("gossip", 0, sig)[0])
    assert (slot["generation"], slot["deaths"]) == (6, 1) and "gossip 0" in a.ctl("crash", "list")
    assert mesh.await_converged()[0, b"n"].value == b"5"
    await_event("no descriptors leak", lambda: harness.without_log_on_its_way(a.census()["files"]["supervisor", 0]) == before)


def test_stopped_gossip_blocks_nothing(make_mesh):
    a, _ = mesh = make_mesh([2, 1], worker_stall_ms=600000, shutdown_deadline_ms=600000, peer_backlog_size="256kb")
    a.expect_errors("gossip 0 .*SIGKILL")
    with stopped(a, "gossip"):
        for i in range(100):
            a.redis.set(f"k{i}", "x" * 10000)
        assert a.redis.config_set("maxclients", 500)
        a.ctl("restart", "worker", "0")
        a.ctl("restart", "proxy", "0")
        assert a.redis.wait(1, 50) == 0
        await_event("INFO shows it", lambda: a.redis.info("replication")["gossip_status"] == "down", every=0.05)
        assert (a.cluster_status()["gossip"], a.peer(2)["state"]) == ("stalled", "unknown")
        assert a.stop() == 0
    a.start()
    assert len(mesh.await_converged()) == 100


def test_stalled_gossip_is_replaced(make_mesh):
    node, = make_mesh([1], core_dump="no", worker_stall_ms=1500)
    node.expect_errors("no heartbeat", "killed by SIG")
    before = node.slot("gossip", 0)
    with stopped(node, "gossip"):
        await_event("it is signalled", lambda: node.slot("gossip", 0)["reason"], every=0.05)
    assert "no heartbeat" in node.await_successor(before)["reason"]


def test_node_is_ready_without_gossip(make_mesh, tmp_path):
    programs = tmp_path / "bin"
    programs.mkdir()
    for path in harness.BIN.glob("bulkhead-*"):
        (programs / path.name).symlink_to("/bin/false" if path.name == "bulkhead-gossip" else path)
    subprocess.run(["cp", harness.BIN / "bulkheadd", programs], check=True)
    node, = make_mesh([1], start=False, programs=programs)
    node.expect_errors("gossip 0")
    node.start_again()
    assert node.redis.set("k", 1) and node.redis.info("replication")["gossip_status"] == "down"
    assert node.stop() == 0


def test_shutdown_waits_briefly_for_peers(make_mesh):
    a, b = make_mesh([2, 1], shutdown_timeout=0)
    with stopped(b, "worker"):
        with stopped(a, "gossip"):
            a.redis.set("last", 1)
            a.process.terminate()
            await_event("the proxy is gone, so gossip is asked to stop", lambda: a.slot("proxy", 0)["state"] == "down")
        assert a.process.wait(60) == 0
    assert "has not acknowledged the last writes" in a.log()
    await_event("the write was sent", lambda: b.redis.get("last") == "1")


def test_new_supervisor_takes_over_and_converts(make_mesh, tmp_path, request):
    a, b = mesh = make_mesh([2, 1], start=False)
    a.manager = manager.Manager(tmp_path / "notify", 512)
    request.addfinalizer(a.manager.end)
    member, a.settings = a.settings, {"appendonly": "yes"}
    a.start()
    b.start()
    a.settings = member
    for n, end in enumerate([a.stop, a.crash, a.stop], 1):
        a.redis.incr("n")
        end()
        assert a.start().status()["took_over"]
        assert int(mesh.await_converged()[0, b"n"].value) == n
    assert a.stop() == 0


# ---- status and WAIT ----


def test_status_shows_lag_errors_and_conflicts(make_mesh):
    a, b = mesh = make_mesh([2, 1], relayed=True)
    mesh.partition()
    a.redis.mset({"k": "a" * 1000, "mixed": 1})
    b.redis.set("k", "b")
    b.redis.sadd("mixed", 1)
    await_event("the lag shows", lambda: a.peer(2)["state"] == "down" and a.peer(2)["lag_ms"] >= 200)
    info = a.redis.info("replication")
    assert (info["role"], info["connected_slaves"], info["node_id"], info["connected_peers"]) == ("master", 0, 1, 0)
    for peer in info["peer0"], a.peer(2):
        assert (peer["node_id"], peer["address"], peer["state"]) == (2, f"127.0.0.1:{mesh.relays[a, b].port}", "down")
        assert peer["lag_bytes"] > 1000 and peer["last_contact_ms_ago"] > 0 and peer["last_error"]
    mesh.heal()
    mesh.await_converged()
    await_event("the lag is gone", lambda: [a.peer(2)[f] for f in ("state", "lag_bytes", "lag_ms")] == ["online", 0, 0])
    info = a.redis.info("replication")
    conflicts = {name.removeprefix("conflicts_"): n for name, n in info.items() if name.startswith("conflicts_")}
    assert conflicts == dict.fromkeys([*conflicts, "list", "set", "zset", "hash", "stream", "bloom"], 0) | {"string": 1, "type": 1}
    await_event("bulkheadctl agrees", lambda: a.cluster_status()["conflicts"] == conflicts)
    assert "node 1 of cluster bulkhead: gossip up, 1 of 1 peers connected" in a.ctl("cluster", "status")


def test_acknowledged_writes_are_readable_on_the_peers(make_mesh):
    a, b, c = make_mesh([3, 1, 2], proxies=2)
    keys = [f"k{i}" for i in range(8)]
    for i in range(50):
        pipe = a.redis.pipeline(transaction=False).mset(dict.fromkeys(keys, i)).rename(keys[i % 8], "moved")
        assert pipe.wait(2, 0).execute()[-1] == 2
        assert b.redis.mget("moved", *keys) == c.redis.mget("moved", *keys) == a.redis.mget("moved", *keys)
    assert a.redis.wait(0, 0) == 2 and a.redis.wait(3, 20) == 2
    assert a.redis.pipeline().wait(3, 0).execute() == [2]


def test_wait_counts_only_peers_that_have_applied(make_mesh):
    a, _, c = make_mesh([2, 1, 1], worker_stall_ms=600000)
    waiting, unblocked, leaving = (a.connect() for _ in range(3))
    unblocked.sendall(resp("CLIENT", "ID"))
    client_id = int(receive_line(unblocked)[1:])
    with stopped(c, "worker"):
        for s in waiting, unblocked, leaving:
            s.sendall(resp("INCR", "n") + resp("WAIT", 2, 0))
            receive_line(s)
        assert a.redis.wait(1, 0) == 1 and a.redis.wait(2, 100) == 1
        await_blocked(a, 3)
        assert a.redis.client_unblock(client_id) and receive_line(unblocked) == b":1\r\n"
        leaving.close()
        await_blocked(a, 1)
        for role in "gossip", "worker":
            a.await_successor(a.kill(role, 0)[0])
        assert not select.select([waiting], [], [], 0.2)[0]
    assert receive_line(waiting) == b":2\r\n"
    assert c.redis.get("n") is not None


def test_wait_wakes_gossip(make_mesh):
    """Otherwise the peers would go on acknowledging lazily until its next tick."""
    a, _ = make_mesh([1, 1])
    gossip, worker = (Path(f"/proc/{a.pid(role, 0)}/fdinfo") for role in ("gossip", "worker"))

    def eventfds(directory):
        return [found for path in directory.iterdir() for found in re.findall(r"eventfd-count: +(\w+)\neventfd-id: (\d+)", path.read_text())]

    def is_rung():
        """The proxy's doorbell, which the worker has too, is not read."""
        with contextlib.suppress(FileNotFoundError):
            return bool({id for count, id in eventfds(gossip) if count != "0"} - {id for _, id in eventfds(worker)})

    with stopped(a, "gossip"):
        assert a.redis.set("k", 1) and a.redis.wait(1, 1) == 0
        assert is_rung()
    assert a.redis.wait(1, 0) == 1
    await_event("gossip has cleared its doorbell", lambda: is_rung() is False)


def test_wait_does_not_count_a_peer_that_lacks_recovered_or_oversized_writes(make_mesh):
    a, b = make_mesh([1, 1], peer_backlog_size="256kb", worker_stall_ms=600000, core_dump="no", appendfsync="always")
    a.expect_errors("SIGSEGV", "COLD START")
    with stopped(b, "worker"):
        a.redis.set("big", "x" * 1_000_000)
        assert a.redis.wait(1, 300) == 0
        a.await_successor(a.kill("worker", 0, signal.SIGSEGV)[0])
        assert a.redis.wait(1, 700) == 0
    assert a.redis.wait(1, 0) == 1 and b.redis.strlen("big") == 1_000_000


# ---- scripts/run --cluster, after its build step ----


def consecutive_ports(count):
    ports = []
    while len(ports) < count or ports[-1] - ports[-count] != count - 1:
        ports.append(harness.free_port())
    return ports[-count:]


@pytest.mark.real_time("programs")
def test_run_cluster(tmp_path):
    ports = consecutive_ports(6)
    command = [harness.TOP / "scripts/run-cluster", "--cluster", "3", "--dir", tmp_path, f"--port={ports[0]}",
               f"--peer-port={ports[3]}", "--shards", "1", "--set", "writers=any"]
    output = tmp_path / "output"
    for runs, sig in enumerate([signal.SIGINT, signal.SIGTERM], 1):
        with output.open("w") as out, subprocess.Popen(command, stdout=out, stderr=out) as script:
            try:
                await_event("it is ready", lambda: "Cluster ready" in output.read_text() or script.poll())
                assert f"redis-cli -p {ports[2]}" in output.read_text()
                clients = [plain_client.Redis("127.0.0.1", port, socket_timeout=60) for port in ports[:3]]
                for client in clients:
                    assert client.incr("visits") and client.wait(2, 0) == 2
                assert [int(client.get("visits")) for client in clients] == [3 * runs] * 3
            finally:
                script.send_signal(sig)
        assert script.returncode == 0 and output.read_text().count("info: stopped") == 3
    assert (tmp_path / "secret").stat().st_mode & 0o777 == 0o600
    with socket.create_server(("127.0.0.1", ports[1])):
        done = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode == 75 and "address in use" in done.stderr


@pytest.mark.real_time("programs")
def test_run_cluster_prints_the_ways_to_the_primary(tmp_path):
    names, ports = ("port", "peer-port", "sentinel-port", "primary-port", "admin-port"), consecutive_ports(10)
    command = [harness.TOP / "scripts/run-cluster", "--cluster", "2", "--dir", tmp_path, "--shards", "1",
               *(f"--{name}={port}" for name, port in zip(names, ports[::2]))]
    output = tmp_path / "output"
    with output.open("w") as out, subprocess.Popen(command, stdout=out, stderr=subprocess.DEVNULL) as script:
        try:
            await_event("it is ready", lambda: "Ctrl-C" in output.read_text() or script.poll())
            lines = [line for line in output.read_text().splitlines() if line.startswith("  ") and "#" not in line]
            replies = [subprocess.check_output(line, shell=True, text=True) for line in lines]
        finally:
            script.terminate()
    direct, relayed, address, probe, failover, _ = replies
    assert (direct, relayed) == ("1\n", "2\n") and address.split()[1] in map(str, ports[:2])
    assert "primary" in probe and "is the primary, in epoch" in failover


@pytest.mark.real_time("memory")
@pytest.mark.parametrize("writers", harness.long_or_short(["any", "primary"], ["primary"]))
def test_a_member_runs_in_128_mib(make_mesh, writers):
    mesh = make_mesh([2, 2], node_memory="128mb", maxmemory="96mb", writers=writers)
    client = (primary_of(mesh) if writers == "primary" else mesh[0]).client()
    for turn in range(50):  # 50 MB, twice
        client.mset({f"{turn % 25}:{i}": "x" * 4000 for i in range(500)})
        assert client.wait(1, 60000) == 1
    for node in mesh:
        info = node.client().info()
        assert info["repl_backlog_size"] == 8 << 20
        assert 2 << 20 < info["repl_backlog_histlen"] == info["mem_replication_backlog"] <= 8 << 20
        assert info["used_memory_rss"] == info["allocator_resident"] + info["mem_replication_backlog"]
        assert info["node_memory_state"] == "easy"
