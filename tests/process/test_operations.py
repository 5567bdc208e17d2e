"""Operations that meet: one is held while it runs, and each of the others is asked for."""
import contextlib
import os
import resource
import signal
import socket
import subprocess

import pytest
import redis

from harness import BIN, await_event, receive_line
from installation import install, replace
from resharding import note_count
from support.disks import file_size_limit
from support.health import await_conditions
from support.operations import REQUESTS, Request, await_wal, enabling_the_wal, exporting, importing


@contextlib.contextmanager
def replacing(node, role, wanted):
    """The request runs, but cannot stop the frozen process."""
    pid = node.pid(role)
    os.kill(pid, signal.SIGSTOP)
    request = Request(node, REQUESTS[wanted])
    await_event("it runs", lambda: "requested by an operator" in node.log())
    yield
    os.kill(pid, signal.SIGCONT)
    request.finish()


@contextlib.contextmanager
def resharding(node):
    with exporting(node):
        request = Request(node, "reshard 3")
        assert request.read_until("waiting for a save or an export") is None
        yield
    request.finish()
    assert note_count(node) == 3


# What is running, how it is named, which requests wait for it, and which it refuses. All others go on beside it.
RUNNING = {
    "export": (exporting, "an export is running", {"upgrade", "restore", "proxy"}, set()),
    "import": (importing, "an import is running", set(), {"upgrade", "restore"}),
    "worker": (lambda node: replacing(node, "worker", "worker"), "a worker is being restarted", {"upgrade", "restore"}, {"reshard"}),
    "proxy": (lambda node: replacing(node, "proxy", "proxy"), "a proxy is being restarted", {"upgrade", "restore"}, set()),
    "reshard": (resharding, "reshard is running", {"worker"}, {"upgrade", "restore", "reshard"}),
    "wal": (enabling_the_wal, "appendonly is being turned on", {"upgrade"}, {"reshard"}),
    "upgrade": (lambda node: replacing(node, "worker", "upgrade"), "an upgrade is running", set(), set(REQUESTS)),
}


@pytest.mark.parametrize("running", RUNNING)
def test_rivals_wait_or_are_refused(make_node, running):
    node = make_node(is_member=running != "wal")
    hold, phrase, waiting, refused = RUNNING[running]
    with hold(node):
        for wanted in sorted(waiting | refused):
            with (request := Request(node, REQUESTS[wanted])).socket:
                code = request.read_until("waiting: ")
            assert phrase in request.text and (code is None if wanted in waiting else code in (1, 75)), (wanted, request.text)
    # A request ends with its connection.
    assert node.redis.dbsize() == 16 and node.log().count("upgrade: executing") == (running == "upgrade")


@pytest.mark.parametrize("running", ["export", "import"])
def test_the_others_go_on(make_node, running):
    node = make_node(is_member=False)
    with RUNNING[running][0](node):
        node.ctl("restart", "worker", "0")
        node.ctl("upgrade", "--check", check=running == "export")
        node.redis.config_set("appendonly", "yes")
        await_wal(node)


@pytest.mark.parametrize("wanted, is_member", [("upgrade", False), ("upgrade", True), ("restart proxy 0", False), ("restart --rolling", False)])
def test_a_request_runs_after_the_export(make_node, wanted, is_member):
    node = make_node(is_member)
    proxy = node.pid("proxy")
    with exporting(node):
        request = Request(node, wanted)
        assert request.read_until("waiting: ") is None
    request.finish()
    assert node.pid("proxy") != proxy


def test_the_checks_are_repeated_after_a_wait(make_node):
    node = make_node()
    with exporting(node):
        request = Request(node, "upgrade")
        assert request.read_until("waiting: ") is None
        (node.directory / "bulkhead.conf").write_text("no-such-setting = 1\n")
    with request.socket:
        assert request.read_until() == 1 and "no-such-setting" in request.text
    assert node.redis.dbsize() == 16


def test_a_restore_checks_the_configuration(make_node):
    node = make_node()
    (node.directory / "bulkhead.conf").write_text("no-such-setting = 1\n")
    done = node.ctl("cluster", "restore", "--to-time", "1", "--empty", check=False)
    assert done.returncode == 1 and "no-such-setting" in done.stderr
    assert node.redis.dbsize() == 16 and not list(node.directory.glob("*restore*"))


def test_adopting_a_rule_checks_the_configuration(make_mesh):
    first, joining = make_mesh([1, 1], start=False, config="[server]\n")
    first.settings["colocate"] = "none"
    joining.start()
    (joining.directory / "bulkhead.conf").write_text("no-such-setting = 1\n")
    first.start()
    await_event("the restart is refused", lambda: "restart for the cluster's settings refused" in joining.log())
    (joining.directory / "bulkhead.conf").write_text("")
    await_event("it restarts", lambda: "restarting to adopt it" in joining.log())
    first.await_peers(1)  # the restart ends a control connection to the other node
    joining.await_peers(1)


@pytest.mark.parametrize("how, wal", [("signal", "yes"), ("command", "yes"), ("signal", "no")])
def test_a_stop_waits_for_a_change_of_appendonly(make_cluster, how, wal):
    node = make_cluster(shards=2, appendonly="no" if wal == "yes" else "yes", checkpoint_rate="1kb", save="3600 1")
    client = node.client()
    client.mset({key: "v" * 1000 for key in range(2000)})
    client.config_set("appendonly", wal)
    if how == "command":
        assert "waiting: appendonly is being turned on" in node.ctl("stop")
    assert node.stop() == 0
    node.settings["appendonly"] = wal
    assert node.start().client().dbsize() == 2000


@pytest.mark.parametrize("wal", ["yes", "no"])
def test_a_stop_waits_for_a_proposed_change_of_appendonly(make_cluster, wal):
    node = make_cluster(shards=1, appendonly="no" if wal == "yes" else "yes", save="3600 1", worker_stall_ms=600000)
    client, worker = node.client(), node.pid("worker")
    client.mset({key: "v" for key in range(100)})
    os.kill(worker, signal.SIGSTOP)
    with node.connect() as s:
        s.sendall(f"CONFIG SET appendonly {wal}\r\n".encode())
        await_event("it is proposed", lambda: client.config_get("appendonly") == {"appendonly": wal} or "did not answer" in node.log())
        node.process.terminate()
        await_event("the stop has begun", lambda: "SIGTERM" in node.log())
        os.kill(worker, signal.SIGCONT)
        assert node.process.wait(60) == 0
    if "setting appendonly is now" in node.log():  # unless the worker was frozen for too long
        node.settings["appendonly"] = wal
    assert node.start().client().dbsize() == 100


@pytest.mark.parametrize("wal", ["yes", "no"])
def test_a_change_of_appendonly_fails_no_save(make_cluster, wal):
    node = make_cluster(shards=1, appendonly="no" if wal == "yes" else "yes", checkpoint_rate="1kb")
    client = node.client()
    client.mset({key: "v" * 20000 for key in range(200)})
    with node.connect() as saving:
        saving.sendall(b"SAVE\r\n")
        await_event("it runs", lambda: client.info("persistence")["rdb_bgsave_in_progress"])
        with pytest.raises(redis.ResponseError, match="appendonly cannot change now: a save is running"):
            client.config_set("appendonly", wal)
        client.config_set("checkpoint-rate", 0)

        def change():
            with contextlib.suppress(redis.ResponseError):
                return client.config_set("appendonly", wal)
        await_event("it follows the save", change)
        assert receive_line(saving).startswith(b"+OK")
    assert node.stop() == 0


@pytest.mark.parametrize("end, save, status", [("failure", "", 74), ("failure", "3600 1", 0), ("nosave", "", 0)])
def test_a_stop_without_the_new_wal(make_cluster, end, save, status):
    node = make_cluster(shards=1, save=save, checkpoint_rate="1kb", worker_stall_ms=600000)
    node.expect_errors(r"cannot be written", r"has failed", r"cannot create its WAL", r"cannot enable the WAL", r"is not saved")
    client = node.client()
    client.mset({key: "v" * 20000 for key in range(200)})
    client.config_set("appendonly", "yes")
    await_event("it saves", lambda: list(node.directory.glob("wal.new/*/checkpoint.new")))
    worker = node.pid("worker")
    os.kill(worker, signal.SIGSTOP)
    node.process.terminate()
    await_event("the stop waits", lambda: "waiting for the change of appendonly" in node.log())
    if end == "failure":
        resource.prlimit(worker, resource.RLIMIT_FSIZE, (0, resource.RLIM_INFINITY))
    else:
        with node.connect() as s:
            s.sendall(b"SHUTDOWN NOSAVE\r\n")
            await_event("it stops", lambda: "stopping: the proxies" in node.log())
    os.kill(worker, signal.SIGCONT)
    assert node.process.wait(60) == status and (node.directory / "dump.rdb").exists() == bool(save)


def test_a_reshard_outlasts_appendonly_and_a_rolling_restart(make_node):
    node = make_node(is_member=False)
    with resharding(node):
        with pytest.raises(redis.ResponseError, match="a reshard is running"):
            node.redis.config_set("appendonly", "yes")
        request = Request(node, "restart --rolling")
        assert request.read_until("waiting: ") is None
    request.finish()
    assert "worker 2: ready" in request.text and node.stop() == 0


@pytest.mark.parametrize("wanted", ["upgrade", "restart proxy 0 --now"])
def test_a_save_from_the_wal_is_completed(make_cluster, tmp_path, wanted):
    programs, begun, go = install(tmp_path / "programs"), tmp_path / "begun", tmp_path / "go"
    replace(programs / "bulkhead-export", f'touch {begun}\nuntil [ -e {go} ]; do sleep 0.02; done\nexec "$REAL" "$@"')
    node = make_cluster(shards=1, programs=programs, appendonly="yes", rdb_on_save="redis")
    node.expect_errors(r"proxy 0 .*SIGKILL")
    node.client().set("k", "v")
    node.client().bgsave()
    await_event("the exporter runs", begun.exists)
    request = Request(node, wanted)
    assert request.read_until("waiting: a save is running") == (None if wanted == "upgrade" else 0)
    go.touch()
    request.finish()
    client = node.client()
    await_event("the save ends", lambda: not client.info("persistence")["rdb_bgsave_in_progress"])
    assert client.info("persistence")["rdb_last_bgsave_status"] == "ok" and (node.directory / "dump.rdb").exists()


def test_a_restart_tries_its_ports_and_files(make_node):
    node = make_node()
    with socket.create_server(("127.0.0.1", 0)) as other:
        port = other.getsockname()[1]
        (node.directory / "bulkhead.conf").write_text(f"admin-port = {port}\n")
        for words in ("restart",), ("restore", "--to-time", "1", "--empty"):
            done = node.ctl("cluster", *words, check=False)
            assert done.returncode == 1 and f"port {port} of 127.0.0.1: Address already in use" in done.stderr
    node.ctl("install-restore", "--check")
    for setting in "logfile", "pidfile":
        (node.directory / "bulkhead.conf").write_text(f"{setting} = missing/file\n")
        assert f"{setting}: cannot create" in node.ctl("cluster", "restart", check=False).stderr
    assert node.redis.dbsize() == 16


def test_cluster_restart_waits_for_a_rival(make_node):
    node = make_node()
    with importing(node):
        restart = subprocess.Popen([BIN / "bulkheadctl", "--dir", node.directory, "cluster", "restart", "--timeout", "60"],
                                   stdout=subprocess.PIPE, text=True)
        assert "an import is running" in restart.stdout.readline()
    assert "healthy after" in restart.communicate()[0] and restart.returncode == 0


def test_a_supervisor_that_cannot_start_answers(make_cluster, tmp_path):
    programs = install(tmp_path / "programs")
    node = make_cluster(shards=1, programs=programs, config="[server]\n")
    node.expect_errors(r".")
    node.client().set("k", "v")
    config = node.directory / "bulkhead.conf"
    replace(programs / "bulkheadd", f'"$REAL" "$@" && echo "no-such-setting = 1" > {config}; mv $REAL $0')
    assert node.ctl("upgrade", check=False).returncode == 1
    for command, status in ("health", 1), ("status", 75):
        done = node.ctl(command, check=False)
        assert done.returncode == status and "the new supervisor cannot start" in done.stderr
    config.write_text("")
    assert node.client().get("k") == "v"


def test_the_previous_version_replaces_a_supervisor_that_cannot_start(make_cluster, tmp_path):
    current, previous, new = tmp_path / "current", install(tmp_path / "previous"), install(tmp_path / "new")
    current.symlink_to(previous)
    node = make_cluster(shards=1, programs=current)
    node.expect_errors(r".")
    node.client().set("k", "v")
    replace(new / "bulkheadd", f'"$REAL" "$@" && rm {new / "bulkhead-worker"}; mv $REAL $0')  # it breaks after the check
    current.unlink()
    current.symlink_to(new)
    assert "reinstall the previous version" in node.ctl("upgrade", check=False).stderr
    current.unlink()
    current.symlink_to(previous)
    assert node.client().get("k") == "v"
    assert (previous / "bulkheadd").samefile(f"/proc/{node.process.pid}/exe")


def test_an_upgrade_that_reloads_the_data_keeps_the_wal(make_cluster, tmp_path):
    programs = install(tmp_path / "programs")
    node = make_cluster(shards=1, programs=programs, config="appendonly = yes\n")
    replace(programs / "bulkheadd", '"$REAL" "$@" | sed "s/abi [0-9]*/abi 9999/"')
    assert "reloaded from disk" in node.ctl("upgrade", "--check")
    (node.directory / "bulkhead.conf").write_text("appendonly = no\n")
    assert "the configuration turns the WAL off" in node.ctl("upgrade", "--check", check=False).stderr
    (node.directory / "bulkhead.conf").write_text(node.config)
    assert "reloaded from disk" in node.ctl("upgrade", "--check")
    node.expect_errors("cannot be written")
    with file_size_limit(node.pid("worker"), 0):
        node.client().set("key", 1)
        await_conditions(node, "wal_failed", "upgrade_pending")
        assert "Repair the WAL first" in node.ctl("upgrade", "--check", check=False).stderr
    await_conditions(node, "upgrade_pending")
    assert "reloaded from disk" in node.ctl("upgrade", "--check")
