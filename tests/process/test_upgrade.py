"""bulkheadctl upgrade, and the check of the program before a planned restart."""
import concurrent.futures
import contextlib
import http.client
import os
import re
import signal
import socket

import pytest

from harness import Cluster, await_event, children_of, free_port, process_state, receive, receive_line, seeded
from installation import install, replace, restore
from manager import Manager
from modes import COLUMNS, MODES, await_copies, await_settled, read, write
from power import SYNC_BEGINS, WRITE, Disk
from support.programs import NEXT_ABI, refusal
from support.state_sync import states_received


@pytest.fixture
def manager(tmp_path):
    made = Manager(tmp_path / "notify")
    yield made
    made.end()


def test_a_process_keeps_running_if_its_program_is_unusable(make_cluster, programs_dir):
    cluster = make_cluster(shards=1, programs=programs_dir)
    cluster.expect_errors("cannot execute")
    for role in "worker", "proxy":
        path = programs_dir / f"bulkhead-{role}"
        commands = [("restart", role, "0"), ("restart", role, "0", "--now"), ("upgrade",)]
        for script, cause in (("exit 3", "exit status 3"), ("kill -TERM $$", "signal 15"),
                              ("echo hello", "does not identify itself"), (NEXT_ABI, "ABI 9999")):
            replace(path, script)
            for command in commands:
                assert re.search(f"{path} is unusable: .*{cause}", refusal(cluster, *command))
            restore(path)
        replace(path, "")
        path.write_bytes(b"\x7fELF")
        assert "exit status 72" in refusal(cluster, *commands[0])
        path.chmod(0o644)
        assert "Permission denied" in refusal(cluster, *commands[0])
        restore(path)
    cluster.ctl("restart", "--rolling")


def test_upgrade_replaces_every_process_and_keeps_the_data(make_cluster, programs_dir, tmp_path):
    current = tmp_path / "current"
    current.symlink_to(programs_dir)
    cluster = make_cluster(proxies=2, programs=current, unixsocket=tmp_path / "s")
    cluster.client().mset({f"k{i}": i for i in range(100)})
    cluster.client().config_set("requirepass", "secret")
    before, socket_inode = cluster.pids(), (tmp_path / "s").stat().st_ino
    current.unlink()
    current.symlink_to(install(tmp_path / "v2"))
    assert "usable" in cluster.ctl("upgrade", "--check")
    assert cluster.pids() == before

    for _ in range(2):
        assert "data kept in memory" in cluster.ctl("upgrade")

    after = cluster.pids()
    assert [role for role in after if after[role] == before[role]] == [("supervisor", 0)]
    assert {os.path.dirname(os.readlink(f"/proc/{pid}/exe")) for pid in after.values()} == {str(tmp_path / "v2")}
    assert cluster.client(password="secret").mget([f"k{i}" for i in range(100)]) == [str(i) for i in range(100)]
    assert (tmp_path / "s").stat().st_ino == socket_inode
    with socket.socket(socket.AF_UNIX) as s:
        s.connect(str(tmp_path / "s"))
        s.sendall(b"GET k1\r\n")
        assert receive_line(s).startswith(b"-NOAUTH")


def test_upgrade_under_a_service_manager(make_cluster, manager):
    cluster = make_cluster(manager=manager)
    cluster.client().set("k", "v")
    cluster.ctl("upgrade")
    manager.settle()
    assert manager.has_said("RELOADING=1") and not manager.has_said("STOPPING=1")
    assert cluster.stop() == 0
    cluster.start_again()
    assert cluster.client().get("k") == "v"


def test_upgrade_refuses_a_configuration_that_cannot_take_over(make_cluster, programs_dir):
    cluster = make_cluster(programs=programs_dir, config="[server]\ndatabases = 16\n")
    path = cluster.directory / "bulkhead.conf"
    path.write_text("[server]\ndatabses = 16\n")
    assert "databses" in refusal(cluster, "upgrade")
    path.write_text("[cluster]\nring-bytes = 2mb\n")
    assert "ring-bytes would change" in refusal(cluster, "upgrade")
    path.write_text("")
    (programs_dir / "bulkheadd").unlink()
    assert "No such file" in refusal(cluster, "upgrade")


def test_upgrade_waits_for_an_import(make_cluster, monkeypatch):
    cluster = make_cluster(shards=1)
    monkeypatch.chdir(cluster.directory)
    with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as importer:
        importer.connect("bulkhead.ctl")
        importer.send(b"hold-import-mode")
        assert importer.recv(64) == b"x0"
        done = cluster.ctl("upgrade", check=False)
        assert done.returncode == 75 and "an import is running" in done.stderr


def test_a_new_abi_needs_the_wal(make_cluster, programs_dir, manager):
    cluster = make_cluster(programs=programs_dir, manager=manager)
    client = cluster.client()
    client.set("before", 1)
    replace(programs_dir / "bulkheadd", NEXT_ABI)
    text = refusal(cluster, "upgrade")
    assert "to 9999" in text
    for step in re.findall(r"redis-cli (.*)", text):
        client.execute_command(*step.split())
    client.set("after", 2)
    kept = manager.names()

    assert "data recovered from disk" in cluster.ctl("upgrade")

    cluster.before = cluster.census()  # with the files of the WAL
    assert cluster.client().mget("before", "after") == ["1", "2"]
    assert sorted(manager.names()) == sorted(kept)


def test_a_failed_start_after_the_check_keeps_the_data(make_cluster, programs_dir):
    cluster = make_cluster(programs=programs_dir)
    cluster.expect_errors("bulkhead-worker: no such program", "next attempt")
    cluster.client().set("k", "v")
    worker, away = programs_dir / "bulkhead-worker", programs_dir / "away"
    replace(programs_dir / "bulkheadd", f'[ $1 = --check-upgrade ] || mv {worker} {away}\nexec "$REAL" "$@"')
    done = cluster.ctl("upgrade", check=False)
    assert done.returncode == 1 and "bulkhead-worker: no such program" in done.stderr
    assert not children_of(cluster.process.pid)
    away.rename(worker)
    assert cluster.client().get("k") == "v"


def stop_during_upgrade(cluster, slow):
    """SIGTERM arrives while the upgrade waits for the role `slow`."""
    pid, requests = cluster.pid(slow), cluster.log().count("upgrade requested")
    os.kill(pid, signal.SIGSTOP)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        pool.submit(cluster.ctl, "upgrade", check=False)
        await_event("it is asked to stop", lambda: cluster.log().count("upgrade requested") > requests and
                    (slow == "proxy" or not cluster.pid("proxy")))
        cluster.process.terminate()
        await_event("the signal is handled", lambda: "SIGTERM" in cluster.log())
        os.kill(pid, signal.SIGCONT)
    assert cluster.process.wait(60) == 0


@pytest.mark.parametrize("slow", ["proxy", "worker"])
def test_a_stop_during_an_upgrade_still_saves(make_cluster, slow):
    cluster = make_cluster(shards=1, save="3600 1", worker_frozen_ms=600000, shutdown_deadline_ms=600000)
    cluster.client().set("k", "v")
    stop_during_upgrade(cluster, slow)
    cluster.start_again()
    assert cluster.client().get("k") == "v"


def test_an_upgrade_writes_the_wal_without_a_sync_unless_the_node_is_stopped(make_cluster, tmp_path):
    disk = Disk(tmp_path / "node0", seeded(), keeps=0)
    cluster = make_cluster(shards=1, appendonly="yes", appendfsync="no", environment=disk.environment,
                           worker_frozen_ms=600000, shutdown_deadline_ms=600000)
    cluster.client().set("k", "first frame")  # may share the last sync of the start
    await_event("it is written", lambda: any(b"first frame" in data for _, _, _, data in disk.records()), every=0.01)
    cluster.client().set("k", "before the upgrade")
    cluster.ctl("upgrade")
    records = list(disk.records())
    write = next(i for i, (kind, _, _, data) in enumerate(records) if kind == WRITE and b"before the upgrade" in data)
    assert SYNC_BEGINS not in [kind for kind, inode, _, _ in records[write:] if inode == records[write][1]]

    cluster.client().append("k", ", and after")
    stop_during_upgrade(cluster, "worker")
    disk.fail()
    cluster.start_again()
    assert cluster.client().get("k") == "before the upgrade, and after"


def test_upgrade_of_a_cluster_member(make_mesh):
    a, b = mesh = make_mesh([2, 1])
    subscriber = a.connect()
    subscriber.sendall(b"SUBSCRIBE c\r\n")
    receive(subscriber, lambda data: data.endswith(b":1\r\n"))
    a.redis.incr("n")
    a.ctl("upgrade")
    assert a.redis.incr("n") == 2 and a.redis.wait(1, 60000) == 1 and b.redis.incr("n") == 3
    assert len(mesh.await_converged()) == 1
    b.redis.publish("c", "from b")
    assert receive(subscriber, lambda data: data.endswith(b"from b\r\n")).startswith(b"*3")


@pytest.mark.parametrize("mode", COLUMNS)
def test_upgrade_keeps_the_data_of_every_member_in_memory(make_mesh, mode):
    """The data could also return from the WAL or from a peer, so the counters must show that it has not."""
    def sources(node):
        shards = [node.shard_info(shard) for shard in range(node.shards)]
        return [(shard["starts_warm"], shard["starts_cold"], shard["keys"]) for shard in shards]

    mesh = make_mesh((2, 1, 1), **MODES[mode])
    data = {f"k{i}": str(i) for i in range(20)}
    write(mesh, data)
    await_copies(mesh, len(data))
    for node in mesh:
        before = sources(node)
        assert "data kept in memory" in node.ctl("upgrade")
        await_settled(mesh)
        assert sources(node) == [(warm + 1, cold, keys) for warm, cold, keys in before]
        assert states_received(node) == 0
    assert read(mesh, data) == data


def test_upgrade_with_relative_paths_and_auxiliary_programs(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "archive").mkdir()
    cluster = Cluster("node", config="[server]\n", appendonly="yes", archive=tmp_path / "archive", admin_port=free_port())

    def is_healthy():
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", cluster.settings["admin_port"], timeout=60)) as c:
            c.request("GET", "/healthz")
            return c.getresponse().status == 200
    try:
        cluster.start().client().set("k", "v")
        roles = set(cluster.pids().values())
        await_event("archiver and monitor run", lambda: len(set(children_of(cluster.process.pid)) - roles) >= 2)
        before = children_of(cluster.process.pid)
        cluster.ctl("upgrade")
        assert not any(map(process_state, before))
        assert cluster.client().get("k") == "v"
        await_event("the new monitor serves", is_healthy)
        assert not cluster.unexpected_errors()
    finally:
        cluster.end()
