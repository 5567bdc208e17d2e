"""A planned stop, restart or upgrade of a primary loses no write, however far its replicas lag."""
import concurrent.futures
import contextlib
import time

import pytest

from harness import await_event
from installation import install, replace
from support.failover import ask, await_spread, call, connection, owner_of, primary_of, try_call
from support.lag import frozen_workers, has_kept, write_much
from support.programs import NEXT_ABI

MODES = pytest.mark.parametrize("options", [{}, {"cluster_enabled": "yes"}, {"replication_factor": 2}], ids=str)
SETTINGS = {"writers": "primary", "worker_stall_ms": 600000}


def start(make_mesh, tmp_path, **options):
    """Returns the primary of the key `n`, and the other nodes."""
    mesh = make_mesh([1, 1, 1], start=False, **SETTINGS, **options)
    programs = install(tmp_path / "programs")
    for node in mesh:
        node.programs = programs
    mesh.start()
    is_spread = bool({"cluster_enabled", "replication_factor"} & set(options))
    if is_spread:
        await_spread(mesh)
    old = owner_of(mesh, "n") if is_spread else primary_of(mesh)
    return old, [node for node in mesh if node is not old]


@MODES
def test_an_upgrade_that_reloads_waits_for_a_replica(make_mesh, tmp_path, options):
    old, replicas = start(make_mesh, tmp_path, shutdown_timeout=3, **options)
    replace(old.programs / "bulkheadd", NEXT_ABI)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        with frozen_workers(replicas):
            count = write_much(old)
            pids = old.pids()
            done = old.ctl("upgrade", check=False)
            assert done.returncode == 1 and "writes that its replicas lack" in done.stderr and old.pids() == pids
            assert call(old, "INCR", "n") == count + 1
            call(old, "CONFIG", "SET", "shutdown-timeout", 600)
            upgrade = pool.submit(old.ctl, "upgrade")
            old.await_state("stopping")
        assert "recovered from disk" in upgrade.result()
    assert has_kept([old, *replicas], count + 1)
    assert "given" in old.log() and not any("was down or cut off" in node.log() for node in replicas)


@pytest.mark.parametrize("is_remote", [False, True])
def test_a_rolling_restart_stops_at_a_primary_whose_replicas_lag(make_mesh, tmp_path, is_remote):
    """The lag begins after the check of the health, while the primary checks its programs."""
    old, replicas = start(make_mesh, tmp_path)
    hold, held = tmp_path / "hold", tmp_path / "held"
    replace(old.programs / "bulkheadd", f'[ "$1" = --check-upgrade ] && while [ -e {hold} ]; do : >{held}; sleep 0.05; done\n'
            'exec "$REAL" "$@"')
    pids = old.pids()
    hold.touch()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        run_id = old.redis.info("server")["run_id"]
        restart = pool.submit((replicas[0] if is_remote else old)._admin, f"member {old.node_id} restart {run_id}")
        await_event("it checks its programs", held.exists, every=0.02)
        with frozen_workers(replicas):
            assert call(old, "INCR", "n") == 1
            hold.unlink()
            code, _, error = restart.result()
    assert code == 1 and "writes that its replicas lack" in error and old.pids() == pids
    assert call(old, "INCR", "n") == 2


def test_lagging_replicas_wait_for_an_upgrade_in_memory(make_mesh, tmp_path):
    old, replicas = start(make_mesh, tmp_path)
    replace(old.programs / "bulkheadd", '[ "$1" = --check-upgrade ] || sleep 4\nexec "$REAL" "$@"')
    with concurrent.futures.ThreadPoolExecutor() as pool:
        with frozen_workers(replicas):
            count = write_much(old)
            upgrade = pool.submit(old.ctl, "upgrade")
            await_event("it has stopped", lambda: "upgrade: executing" in old.log(), every=0.02)
        assert "kept in memory" in upgrade.result()
    assert primary_of([old, *replicas]) is old and has_kept([old, *replicas], count)


@contextlib.contextmanager
def endless_scripts(nodes):
    with contextlib.ExitStack() as stack:
        for node in nodes:
            link = stack.enter_context(connection(node.port))
            ask(link, "READONLY")
            link.send_command("EVAL_RO", "while true do end", 1, "n")
            await_event("it runs", lambda: "has been running" in node.log(), every=0.01)
        try:
            yield
        finally:
            for node in nodes:
                try_call(node, "SCRIPT", "KILL")


@pytest.mark.real_time("cpu")
@pytest.mark.parametrize("action, options", [("stop", {}), ("stop", {"cluster_enabled": "yes"}), ("handover", {})], ids=str)
def test_scripts_are_cancelled_although_the_links_are_full(make_mesh, tmp_path, action, options):
    old, replicas = start(make_mesh, tmp_path, busy_reply_threshold=10, shutdown_timeout=30, **options)
    with endless_scripts(replicas):
        count = write_much(old)
        time.sleep(1)  # no replica is ready to take over any more
        if action == "stop":
            assert old.stop() == 0 and "shutdown-timeout has passed" not in old.log()
        else:
            old.ctl("cluster", "failover", check=False)  # the replicas may need longer than it waits
        assert all("cancelled a script" in node.log() for node in replicas)
    assert has_kept(replicas if action == "stop" else [old, *replicas], count)


def test_a_stalled_shard_is_not_reported_as_a_disk_fault(make_mesh):
    """After 10 s, a shard whose WAL waits for another one's part of a write refuses further writes."""
    mesh = make_mesh([2, 2], **SETTINGS)
    primary = primary_of(mesh)
    replica, = (node for node in mesh if node is not primary)
    with frozen_workers([replica]):
        call(primary, "MSET", *range(100))
        await_event("the other shard refuses", lambda: "WAL not durable" in replica.ctl("health", check=False).stdout, every=0.2)
        status = replica.ctl("status")
        write_much(primary)
        primary.ctl("restart", "gossip")  # so the replica has to fetch the writes
        call(primary, "MSET", *range(100))
    await_event("it has caught up", lambda: replica.ctl("health", check=False).stdout == "ok\n", every=0.2)
    assert "paused and will be retried: the WAL awaits a stalled shard" in replica.log()
    assert status.count("WAL not durable: it waits for a shard that is slow or down") == 2
