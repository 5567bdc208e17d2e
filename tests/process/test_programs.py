"""A node keeps its own programs when others are installed."""
import contextlib
import os
import re
import shutil
import signal
import subprocess
from pathlib import Path

import pytest
from harness import BIN, TOP, await_event, children_of, free_port
from installation import install, replace, restore
from support.archives import archived, await_archived
from support.programs import NEXT_ABI, refusal

KEYS = {f"k{i}": str(i) for i in range(100)}


def install_unusable(directory):
    """The programs of the children exit as those of another ABI do. Returns their paths."""
    paths = [*directory.glob("bulkhead-*"), directory / "bulkheadctl"]
    for path in paths:
        replace(path, "exit 78")
    return paths


def reinstall(path):
    Path(shutil.copy(BIN / path.name, path.with_name("new"))).rename(path)


def pending(node):
    return [c["detail"] for c in node.status()["conditions"] if c["condition"] == "upgrade_pending"]


def crash(node, role, index=0):
    node.expect_errors("SIGKILL")
    pid = node.pid(role, index)
    node.kill(role, index)
    await_event("it is back", lambda: node.pid(role, index) != pid and node.slot(role, index)["state"] == "up")


def runs(node, index, path):
    return path.samefile(f"/proc/{node.pid('worker', index)}/exe")


def has_keys(node):
    return node.client().mget(list(KEYS)) == list(KEYS.values())


def test_every_process_comes_back_under_its_name(make_mesh, programs_dir, place):
    node, = make_mesh([1], programs=programs_dir, writers="primary", primary_port=free_port(), admin_port=free_port(),
                      otlp_endpoint=f"http://127.0.0.1:{free_port()}", **archived(place))
    node.expect_errors("SIGKILL", "signal 9")
    install_unusable(programs_dir)

    def find(name):
        found = set()
        for pid in children_of(node.process.pid):
            with contextlib.suppress(OSError):
                if Path(f"/proc/{pid}/comm").read_text().strip() == f"bulkhead-{name}"[:15]:
                    found.add(pid)
        return found

    for name in "archiver", "monitor", "tracer", "relay", "dialer", "gossip", "proxy", "worker":
        old = min(await_event(f"the {name} runs", lambda n=name: find(n), every=0.05))
        os.kill(old, signal.SIGKILL)
        await_event(f"the {name} is back", lambda n=name, o=old: find(n) - {o}, every=0.05)
    node.await_all_up()
    await_archived(node)
    assert all(os.readlink(f"/proc/{pid}/exe").endswith(".real") for pid in children_of(node.process.pid))
    assert node.stop() == 0


def test_programs_that_have_not_run_yet_are_kept_too(make_cluster, programs_dir, tmp_path):
    node, other = make_cluster(programs=programs_dir, appendonly="yes"), make_cluster(1, appendonly="yes")
    shutil.rmtree(programs_dir)
    client = node.client()
    client.mset(KEYS)
    node.ctl("export", str(tmp_path / "dump.rdb"))
    node.ctl("reshard", "3")
    assert has_keys(node)
    client.migrate("127.0.0.1", other.port, "k1", 0, 60000)
    client.execute_command("FT.CREATE", "index", "SCHEMA", "text", "TEXT")
    await_event("search runs", lambda: ("search", 0) in node.pids() and node.slot("search", 0)["state"] == "up")
    client.execute_command("REPLICAOF", "127.0.0.1", other.port)
    await_event("it follows", lambda: client.info("replication")["master_link_status"] == "up", every=0.05)
    assert client.keys() == ["k1"]
    assert node.stop() == 0 and other.stop() == 0


def test_health_warns_until_the_upgrade(make_cluster, programs_dir, tmp_path):
    current = tmp_path / "current"
    current.symlink_to(programs_dir)
    node = make_cluster(1, programs=current)
    assert not pending(node)
    reinstall(programs_dir / "bulkhead-export")
    assert re.search(f"warning: .*bulkheadctl upgrade: {programs_dir}/bulkhead-export", node.ctl("health"))
    node.ctl("upgrade")
    assert not pending(node)
    current.unlink()
    current.symlink_to(install(tmp_path / "v2"))
    assert pending(node) == [str(current / "bulkheadd")]
    node.ctl("upgrade")
    assert not pending(node)


def test_a_restart_adopts_the_installed_program(make_cluster, programs_dir):
    node, path = make_cluster(programs=programs_dir), programs_dir / "bulkhead-worker"
    reinstall(path)
    crash(node, "worker", 1)
    assert not runs(node, 1, path)
    node.ctl("restart", "worker", "0")
    assert runs(node, 0, path) and not runs(node, 1, path)
    crash(node, "worker", 1)
    assert runs(node, 1, path)


def test_a_program_that_fails_after_its_trial_run_does_not_spread(make_cluster, programs_dir):
    node, path = make_cluster(programs=programs_dir), programs_dir / "bulkhead-worker"
    node.expect_errors("worker 0")
    node.client().mset(KEYS)
    replace(path, '[[ $1 = --* ]] || exit 78\nexec "$REAL" "$@"')
    assert "worker 0: held" in node.ctl("restart", "--rolling", check=False).stderr
    crash(node, "worker", 1)
    path.unlink()
    assert "keeps the running version" in node.ctl("restart", "worker", "0")
    assert has_keys(node)


def test_a_crash_of_the_supervisor_resumes_the_programs_that_ran(service, programs_dir):
    """The installed children would not fit the cache's memory. Only a graceful stop or an upgrade brings the installed programs."""
    node, supervisor = service(programs=programs_dir), programs_dir / "bulkheadd"
    node.client().mset(KEYS)
    reinstall(supervisor)
    unusable = install_unusable(programs_dir)
    for _ in range(2):
        node.process.kill()
        node.process.wait()
        node.start_again()
        assert Path(f"/proc/{node.process.pid}/comm").read_text() == "bulkheadd\n"
        crash(node, "worker")
        assert has_keys(node) and pending(node) == [str(supervisor)]
    for path in unusable:
        reinstall(path)
    node.ctl("upgrade")
    assert has_keys(node) and not pending(node)
    reinstall(supervisor)
    assert node.stop() == 0
    node.start_again()
    assert has_keys(node) and not pending(node)


@pytest.fixture
def refused(make_cluster, programs_dir):
    """A cache with a rewritten configuration, the text of its refused upgrade, and the unusable programs."""
    node = make_cluster(programs=programs_dir, config="[server]\nappendonly = no\n")
    node.client().mset(KEYS)
    node.client().config_rewrite()
    replace(programs_dir / "bulkheadd", NEXT_ABI)
    return node, refusal(node, "upgrade"), install_unusable(programs_dir)


def test_the_advice_to_enable_the_wal(refused):
    node, text, unusable = refused
    *steps, last = re.findall(r"\d\. (.*)", text)
    for program, *words in map(str.split, steps):
        crash(node, "worker")
        subprocess.run([program, "-e", "-p", str(node.port), *words], check=True, timeout=60)
    crash(node, "worker")
    for path in unusable:  # they fit the new supervisor
        restore(path)
    assert "data recovered from disk" in node.ctl(*last.split()[1:])
    assert has_keys(node) and node.stop() == 0


def test_the_advice_to_export(refused, tmp_path):
    node, text, unusable = refused
    save, load = re.findall(r"bulkheadctl (\w+) FILE", text)
    node.ctl(save, str(tmp_path / "saved.rdb"))
    assert node.stop() == 0
    for path in unusable:
        restore(path)
    node.start_again()
    node.ctl(load, str(tmp_path / "saved.rdb"))
    assert has_keys(node)


@pytest.mark.real_time("network")
def test_the_training_of_packages_gets_no_error():
    done = subprocess.run([TOP / "scripts/train", BIN, "36"], stderr=subprocess.PIPE, text=True, timeout=600, check=False)
    assert done.returncode == 0, done.stderr
