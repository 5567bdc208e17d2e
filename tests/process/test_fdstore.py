"""The supervisor itself ends, in order or not, and the next one goes on with the memory that the service
manager kept: see docs/adr/0006. manager.py stands for systemd."""
import os
import re
import signal
import socket
import subprocess
import time

import harness
import pytest
import redis
from harness import await_event, children_of, long_or_short, step_kill
from support.processes import kill_all
from support.service_manager import assert_held, make_rng, starts


def test_what_is_kept(service):
    cluster = service(shards=2, proxies=1)
    want = ["node", "clock-0", "crashes-0", "proxypage-0", "crash-proxy-0", "requests-0.1", "listen-0"]
    want += [f"{kind}-{i}" for kind in ("arena", "shardpage", "replies", "crash-worker", "spill") for i in range(2)]
    want += ["bulkheadd", "bulkheadctl", *(f"bulkhead-{name}" for name in (
        "worker proxy gossip search archiver dialer escrow export migrate monitor relay tracer trainer").split())]
    await_event("the workers have their spill files", lambda: cluster.manager.names() == sorted(want))
    assert not cluster.status()["took_over"]
    cluster.ctl("restart", "proxy", "0")
    assert cluster.manager.names() == sorted(want), "the successor continues in the same segment"
    successor = cluster.await_successor(cluster.kill("proxy", 0)[0])
    want[want.index("requests-0.1")] = f"requests-0.{successor['generation']}"
    await_event("the dead generation's segment is given back", lambda: cluster.manager.names() == sorted(want))


def test_a_restarted_node_is_ready_with_a_damaged_shard(service):
    cluster = service(shards=2, appendonly="yes", core_dump="no")
    cluster.expect_errors(r"worker\W0", r"is corrupt")
    client = cluster.client()
    (there,), (here,) = cluster.keys_on(0, 1), cluster.keys_on(1, 1)
    client.mset({there: "precious", here: "v"})
    client.save()
    wal = cluster.directory / "wal/shard-0"
    await_event("the first WAL file is gone", lambda: not (wal / "000000000001.log").exists())
    checkpoint, = wal.glob("*.checkpoint")
    intact = checkpoint.read_bytes()
    checkpoint.write_bytes(intact.replace(b"precious", b"????????"))
    cluster.kill("worker", 0, signal.SIGSEGV)
    await_event("it is held", lambda: cluster.slot("worker", 0)["state"] == "held")
    assert "checkpoint is corrupt" in cluster.ctl("crash", "show", "2")

    for _ in range(5):
        assert cluster.stop() == 0
        cluster.manager.settle()
        cluster.manager.messages.clear()
        cluster.start_again()
        assert "Degraded" in await_event("READY", lambda: cluster.manager.has_said("READY=1"))
        health = cluster.ctl("health", check=False)
        assert health.returncode == 1 and re.search(r"^worker 0: held: .*checkpoint is corrupt", health.stdout, re.M)
        assert cluster.client().get(here) == "v"

    checkpoint.write_bytes(intact)
    cluster.ctl("restart", "worker", "0")
    await_event("the proxy knows", lambda: cluster.shard_info(0)["state"] == "up")
    assert cluster.client().get(there) == "precious"


def test_only_a_complete_load_is_taken_over(service):
    cluster = service()
    assert cluster.stop() == 0
    cluster.manager.forget()
    dump = cluster.directory / "dump.rdb"
    os.mkfifo(dump)
    with dump.open("r+b", buffering=0) as fifo:
        fifo.write(b"REDIS0004\x00\x07partial\x01v")
        cluster.launch()
        await_event("the load has begun", lambda: f"loading {dump}" in cluster.log())
        client = cluster.client()
        await_event("a key is loaded", lambda: client.info("keyspace"))
        kill_all(cluster, make_rng())
    dump.unlink()
    dump.write_bytes(b"REDIS0004\x00\x05whole\x01v\xff")
    cluster.start_again()
    assert cluster.client().keys() == ["whole"] and cluster.client().set("whole", "newer")
    kill_all(cluster, make_rng())
    cluster.start_again()
    assert cluster.status()["took_over"] and cluster.client().get("whole") == "newer"


@pytest.mark.real_time("races")
def test_killed_tree_comes_back_warm(service):
    """Ten times SIGKILL to everything under load: no connection is refused, nothing acknowledged is lost,
    nothing is done twice, no MSET is half there."""
    rng = make_rng()
    cluster = service(shards=4, proxies=2)
    cluster.expect_errors(r"killed by SIGKILL")
    load = cluster.load("--fill", "20000", clients=50, reconnect=True, reconnect_every=500, pipeline=4,
                        mix="mset=5,mget=4,set=4,get=3,incr=5").await_running()
    kills = long_or_short(100, 10)
    outages, void = [], 0
    for i in range(kills):
        time.sleep(rng.random() * 0.3)  # the moment is what is random here
        at = time.monotonic()
        kill_all(cluster, rng)
        cluster.start_again()
        load.await_progress(1)
        outages.append(time.monotonic() - at)
        status = cluster.status()
        assert status["took_over"] and starts(cluster) == ["warm"] * 4
        assert all(r["generation"] == i + 2 for r in status["roles"]), status
        load.await_progress(20)
    report = load.stop_clean()
    void = cluster.log().count("that cross-shard transaction is aborted")
    await_event("no dead generation is left", lambda: all(
        r["request_segments"] == 1 for r in cluster.status()["roles"] if r["role"] == "proxy"))
    assert sum(name.startswith("requests") for name in cluster.manager.names()) == 2
    print(f"everything killed {kills} times: {report['ops']} answers checked, {report['unknown']} requests "
          f"without an answer, {void} void; first answer after {harness.describe(outages)}")


@pytest.mark.real_time("races")
def test_killed_supervisor_comes_back_warm(service):
    """SIGKILL to the supervisor alone; its successor starts at once and waits for the roles to end."""
    cluster = service(shards=2, proxies=2)
    load = cluster.load(clients=30, reconnect=True, mix="mset=5,mget=4,set=4,get=3,incr=5").await_running()
    for _ in range(long_or_short(50, 6)):
        cluster.process.kill()
        cluster.process.wait()
        cluster.start_again()
        assert starts(cluster) == ["warm", "warm"]
        load.await_progress(20)
    load.stop_clean()


def test_restart_in_order_is_warm(service):
    """systemctl restart: SIGTERM, then a new supervisor. Clients that connect meanwhile wait."""
    cluster = service(shards=2, proxies=1)
    client = cluster.client()
    client.mset({f"k{i}": i for i in range(1000)})
    client.set("expires", "x", ex=1000)
    run_id = client.info()["run_id"]
    assert cluster.stop() == 0
    early = cluster.connect()
    early.sendall(harness.resp("GET", "k7"))
    cluster.start_again()
    assert harness.receive(early, lambda d: d.count(b"\r\n") == 2) == b"$1\r\n7\r\n"
    client = cluster.client()
    assert starts(cluster) == ["warm", "warm"] and cluster.status()["took_over"]
    assert client.mget([f"k{i}" for i in range(1000)]) == [str(i) for i in range(1000)]
    assert 900 < client.ttl("expires") <= 1000
    assert client.dbsize() == 1001 and client.info()["run_id"] != run_id


@pytest.mark.real_time("races")
def test_killed_again_and_again_while_it_starts(service):
    """At any moment of a start the memory says what is true."""
    rng = make_rng()
    cluster = service(shards=3, proxies=2)
    cluster.expect_errors(r".")
    keys = {f"k{i}": str(i) for i in range(300)}
    cluster.client().mset(keys)
    for _ in range(long_or_short(300, 30)):
        kill_all(cluster, rng)
        cluster.launch()
        time.sleep(rng.random() * 0.12)
    kill_all(cluster, rng)
    cluster.start_again()
    assert starts(cluster) == ["warm"] * 3
    assert cluster.client().mget(list(keys)) == list(keys.values())


def test_killed_while_it_starts_for_the_first_time(service):
    """Half-made memory is thrown away; a node that has begun to serve is not."""
    rng = make_rng()
    cluster = service(shards=2, proxies=1)
    cluster.expect_errors(r".")
    for _ in range(long_or_short(200, 20)):
        for is_first in (True, False):
            victims = kill_all(cluster, rng)
            await_event("its port is free", lambda v=victims: not any(map(harness.is_alive, v)))
            if is_first:
                cluster.manager.forget()
            cluster.launch()
            time.sleep(rng.random() * 0.05)
        assert cluster._await_ready()
        cluster.client().set("k", "v")
        kill_all(cluster, rng)
        cluster.start_again()
        assert cluster.client().get("k") == "v"


@pytest.mark.real_time("ptrace")
def test_tree_killed_in_the_middle_of_a_publication(service):
    """The dead proxy's open operation is void on every shard, though nobody saw the death."""
    rng = make_rng()
    cluster = service(shards=4, proxies=2, publish_stall_ms=0)
    cluster.expect_errors(r"killed by")
    load = cluster.load(clients=40, reconnect=True, reconnect_every=400,
                        mix="mset=6,mget=4,incr=3").await_running()
    rounds = long_or_short(30, 6)
    for i in range(rounds):
        at = cluster.function_address("proxy", i % 2, "bakery_sent")
        step_kill("--pid", cluster.pid("proxy", i % 2), "--at", at, "--steps", rng.randrange(30),
                  "--signal", int(signal.SIGSTOP))
        kill_all(cluster, rng)
        cluster.start_again()
        load.await_progress(20)
    load.stop_clean()
    assert starts(cluster) == ["warm"] * 4
    assert cluster.log().count("of the previous instance died while publishing") >= 1


def is_sleeping(pid):
    with open(f"/proc/{pid}/syscall", encoding="ascii") as f:
        return f.read().split()[0] in ("35", "230")  # nanosleep, clock_nanosleep


@pytest.mark.real_time("kernel")
def test_old_worker_keeps_the_next_supervisor_waiting(service):
    """No second writer, even if nobody has killed the first one."""
    cluster = service(shards=2, proxies=1, enable_debug_command="yes")
    client = cluster.client()
    client.mset({f"k{i}": i for i in range(100)})
    workers = [cluster.pid("worker", i) for i in range(2)]
    busy = cluster.connect()
    busy.sendall(harness.resp("DEBUG", "SLEEP", "600"))  # sees the supervisor's end when it is done
    await_event("they sleep", lambda: all(is_sleeping(pid) for pid in workers))
    cluster.process.kill()
    cluster.process.wait()
    cluster.launch()
    await_event("it says that it waits", lambda: "waiting for the last process" in cluster.log())
    await_event("systemd is told", lambda: cluster.manager.has_said("STATUS=Waiting for the last process"))
    assert not children_of(cluster.process.pid)
    for pid in workers:
        os.kill(pid, signal.SIGKILL)
    assert cluster._await_ready()
    assert starts(cluster) == ["warm", "warm"]
    assert cluster.client().mget([f"k{i}" for i in range(100)]) == [str(i) for i in range(100)]


def test_crash_that_no_supervisor_saw_is_cold(service):
    """The panic mark decides. Killed once more before the new worker is done, it still does."""
    rng = make_rng()
    cluster = service(shards=4, proxies=1, core_dump="no")
    cluster.expect_errors(r"worker 1 .*killed by SIGSEGV", r"COLD START of shard 1", r"bulkhead-worker\[1\]")
    keys = {shard: cluster.keys_on(shard, 20) for shard in range(4)}
    cluster.client().mset({k: "v" for found in keys.values() for k in found})
    victim = cluster.pid("worker", 1)
    os.kill(cluster.process.pid, signal.SIGSTOP)
    os.kill(victim, signal.SIGSEGV)
    await_event("it has crashed", lambda: harness.process_state(victim) == "Z")
    kill_all(cluster, rng)
    cluster.start_again()
    assert starts(cluster) == ["warm", "cold", "warm", "warm"]
    assert "SIGSEGV" in cluster.ctl("crash", "list")
    client = cluster.client()
    assert client.mget(keys[0] + keys[2] + keys[3]) == ["v"] * 60 and client.mget(keys[1]) == [None] * 20
    client.set(keys[1][0], "again")
    kill_all(cluster, rng)
    cluster.start_again()
    assert starts(cluster) == ["warm"] * 4 and cluster.client().get(keys[1][0]) == "again"


def crash_worker(cluster, command):
    """A worker dies of a command; what its client is told."""
    try:
        cluster.client().execute_command(*command)
        return "OK"
    except (redis.ResponseError, redis.ConnectionError) as error:
        return str(error)
    finally:
        cluster.await_all_up()


def test_crash_list_and_quarantine_are_kept(service):
    """A request that crashed a worker once under each of two supervisors is quarantined by the second, and still
    is by the third; what an operator has added or removed stays so."""
    rng = make_rng()
    cluster = service(shards=1, proxies=2, enable_debug_command="yes", core_dump="no")
    cluster.expect_errors(r".")
    assert crash_worker(cluster, ("DEBUG", "SEGFAULT")).startswith("WORKERLOST")
    await_event("the death is listed", lambda: "SIGSEGV" in cluster.ctl("crash", "list"))
    cluster.ctl("quarantine", "add", "00000000deadbeef", "1000")
    cluster.ctl("quarantine", "add", "00000000deadbee0", "1000")
    cluster.ctl("quarantine", "clear", "00000000deadbee0")
    listed, shown = cluster.ctl("crash", "list"), cluster.ctl("crash", "show", "1")
    kill_all(cluster, rng)
    cluster.start_again()
    assert cluster.ctl("crash", "list") == listed and cluster.ctl("crash", "show", "1") == shown
    assert "deadbeef" in cluster.ctl("quarantine", "list")
    assert "deadbee0" not in cluster.ctl("quarantine", "list")

    assert crash_worker(cluster, ("DEBUG", "SEGFAULT")).startswith("WORKERLOST")
    await_event("the quarantine", lambda: "debug" in cluster.ctl("quarantine", "list"))
    assert cluster.stop() == 0
    cluster.start_again()
    assert cluster.ctl("crash", "list").count("SIGSEGV") == 2
    for s in cluster.connect_to_proxies(1)[0] + cluster.connect_to_proxies(1)[1]:
        s.sendall(harness.resp("DEBUG", "SEGFAULT"))
        assert harness.receive_line(s).startswith(b"-QUARANTINED")
    cluster.ctl("crash", "clear")
    cluster.ctl("quarantine", "clear")
    kill_all(cluster, rng)
    cluster.start_again()
    assert "SIGSEGV" not in cluster.ctl("crash", "list") and "deadbeef" not in cluster.ctl("quarantine", "list")
    assert crash_worker(cluster, ("DEBUG", "SEGFAULT")).startswith("WORKERLOST")
    assert cluster.ctl("crash", "list").splitlines()[-1].split()[0] == "3", "ids are not used again"


def test_what_does_not_fit_is_refused_and_kept(service):
    """A changed number of shards, a typing error: the data waits until the operator has put it right."""
    cluster = service(shards=2, proxies=2, arena_gib=2)
    cluster.expect_errors(r".")
    cluster.client().mset({f"k{i}": i for i in range(100)})
    await_event("the workers have their spill files", lambda: {"spill-0", "spill-1"} <= set(cluster.manager.names()))
    names = cluster.manager.names()
    assert cluster.stop() == 0
    cluster.shards = 3
    assert_held(cluster, "shards is 3, but the data in memory was created with 2; this can change only after a graceful "
                         "shutdown with appendonly = yes; undo the change")
    cluster.shards = 2
    cluster.proxies = 1
    assert_held(cluster, "proxies is 1, but the node in memory has 2")
    cluster.proxies = 2
    cluster.settings["arena_gib"] = 4
    assert_held(cluster, "arena-gib is 4, but the data in memory was created with 2")
    cluster.settings["arena_gib"] = 2
    cluster.settings["ring_bytes"] = "2mb"
    assert_held(cluster, "ring-bytes is 2097152, but")
    del cluster.settings["ring_bytes"]
    cluster.settings["maxmemory_policy"] = "nonsense"
    assert_held(cluster, "invalid configuration")
    del cluster.settings["maxmemory_policy"]
    cluster.start_again()
    assert starts(cluster) == ["warm", "warm"]
    assert cluster.client().mget([f"k{i}" for i in range(100)]) == [str(i) for i in range(100)]
    assert [n for n in cluster.manager.names() if not n.startswith("requests")] == \
        [n for n in names if not n.startswith("requests")]


@pytest.mark.parametrize("change", ["shards", "proxies", "arena-gib", "abi"])
def test_what_does_not_fit_is_recovered_from_disk_after_a_graceful_stop(service, change):
    cluster = service(shards=2, proxies=2, arena_gib=2, appendonly="yes")
    cluster.client().mset({f"k{i}": i for i in range(100)})
    assert cluster.stop() == 0
    cluster.manager.settle()
    if change == "abi":
        os.pwrite(dict(cluster.manager.store)["node"], (1).to_bytes(4, "little"), 8)
    cluster.shards += change == "shards"
    cluster.proxies -= change == "proxies"
    cluster.settings["arena_gib"] += change == "arena-gib"
    for took_over in (False, True):
        cluster.start_again()
        assert cluster.status()["took_over"] == took_over and len(starts(cluster)) == cluster.shards
        assert cluster.client().mget([f"k{i}" for i in range(100)]) == [str(i) for i in range(100)]
        assert cluster.stop() == 0
    assert len(set(cluster.manager.names())) == len(cluster.manager.names())


def test_memory_is_kept_unless_the_files_can_replace_it(service):
    cluster = service(shards=2, proxies=1, appendonly="yes")
    cluster.expect_errors(r".")
    assert cluster.stop() == 0
    cluster.start_again()
    cluster.client().mset({f"k{i}": i for i in range(100)})
    kill_all(cluster, make_rng())
    cluster.shards = 3
    assert_held(cluster, "only after a graceful shutdown")
    cluster.shards = 2
    cluster.start_again()
    assert cluster.client().save() and cluster.stop() == 0
    for checkpoint in cluster.directory.glob("wal/shard-0/*.checkpoint"):
        checkpoint.write_bytes(checkpoint.read_bytes()[:-50])
    cluster.shards = 3
    assert_held(cluster, "set shards back to 2")
    cluster.shards = 2
    cluster.start_again()
    assert cluster.client().mget([f"k{i}" for i in range(100)]) == [str(i) for i in range(100)]


def test_more_proxies_and_automatic_values_fit(service):
    """What the configuration leaves to the server follows the memory, not the machine."""
    rng = make_rng()
    cluster = service(shards=5, proxies=1, arena_gib=3)
    cluster.client().mset({f"k{i}": i for i in range(100)})
    cluster.stop()
    del cluster.settings["arena_gib"]
    cluster.shards = cluster.proxies = "auto"
    cluster.start_again()
    assert starts(cluster) == ["warm"] * 5
    assert cluster.client().config_get("arena-gib") == {"arena-gib": "3"}
    cluster.shards, cluster.proxies = 5, 3
    cluster.stop()
    for _ in range(3):
        cluster.start_again()
        assert starts(cluster) == ["warm"] * 5
        assert cluster.client().mget([f"k{i}" for i in range(100)]) == [str(i) for i in range(100)]
        cluster.expect_errors("killed by SIGKILL")
        kill_all(cluster, rng)
    cluster.start_again()
    cluster.before = cluster.census()


def test_changed_address_is_followed(service):
    cluster = service(shards=2, proxies=1)
    cluster.client().set("k", "v")
    cluster.stop()
    cluster.settings["bind"] = "*"
    cluster.start_again()
    assert cluster.client().get("k") == "v" and "listen-0" in cluster.manager.names()
    cluster.stop()
    cluster.port = harness.free_port()
    cluster.start_again()
    assert cluster.client().get("k") == "v" and "listen-0" in cluster.manager.names()


def test_store_that_is_too_small(service):
    """What is missing is named, and nothing starts over what is there."""
    cluster = service(shards=2, proxies=1, store_max=9)
    cluster.expect_errors(r".")
    cluster.client().set("k", "v")
    await_event("something does not fit", lambda: cluster.manager.dropped)
    cluster.stop()
    assert_held(cluster, "of the previous instance: the service manager did not return it")


def test_damaged_store(service):
    cluster = service(shards=2, proxies=1)
    cluster.expect_errors(r".")
    cluster.stop()
    cluster.manager.settle()
    kept = dict(cluster.manager.store)
    swapped = [(n, kept["replies-1"] if n == "replies-0" else kept["replies-0"] if n == "replies-1" else fd)
               for n, fd in cluster.manager.store]
    cluster.manager.store, right = swapped, cluster.manager.store
    assert_held(cluster, "cannot take over segment replies-0 of the previous instance: its name does not match")
    cluster.manager.store = right
    cluster.start_again()


@pytest.mark.real_time("kernel")
def test_manager_that_hangs_at_the_start(service):
    """The node starts all the same, and says what that means; the next start is empty, loudly."""
    cluster = service(shards=2, proxies=1)
    cluster.stop()
    cluster.manager.forget()
    cluster.manager.hang()
    cluster.launch()
    await_event("it goes on", lambda: "a restart of the service will start empty" in cluster.log())
    assert cluster._await_ready()
    cluster.client().set("k", "v")
    await_event("it is ready", lambda: cluster.log().count(" ready: ") == 2)
    cluster.status()  # so READY=1 has met the full queue
    cluster.manager.messages.clear()
    cluster.manager.go_on()
    await_event("the manager learns that it is ready", lambda: cluster.manager.has_said("READY=1"))
    cluster.stop()
    cluster.expect_errors("its data is LOST, starting empty")
    cluster.start_again()
    assert not cluster.status()["took_over"] and cluster.client().get("k") is None


def test_stop_warns_that_the_store_ends_with_the_service(service):
    cluster = service(shards=2, proxies=1)
    done = cluster.ctl("stop", check=False)
    assert done.returncode == 0 and "without persistence stopping the node discards its data" in done.stderr
    assert "systemctl restart" in done.stderr
    assert cluster.process.wait(60) == 0


@pytest.mark.parametrize("role", ["worker", "proxy", "gossip"])
def test_supervisor_dies_before_a_role_greets_it(role):
    ours, theirs = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    ours.close()
    with theirs:
        ended = subprocess.run(["sh", "-c", 'exec "$0" 0 1 3<&0', harness.BIN / f"bulkhead-{role}"], stdin=theirs,
                               capture_output=True, text=True, timeout=60, check=False)
    assert ended.returncode == 0, ended.stderr
    assert "the supervisor has exited" in ended.stderr and "error" not in ended.stderr
