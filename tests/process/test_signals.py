"""Signals to every role: stopped processes wedge nobody else, and the node starts, reloads and ends as told."""
import contextlib
import os
import signal
import subprocess
import time

import harness
import pytest
from harness import await_event, describe, long_or_short, step_kill, step_kill_in_background
from support.processes import stopped_pid

# How long a proxy that is stopped in a publication may hold the others up: 0.4 s, and the time of a slow host;
# far less than it takes to find out without knowing of publications.
PUBLICATION_S = 25


@pytest.mark.real_time("races")
def test_stopped_worker_holds_only_its_shard(make_cluster):
    """Clients of other shards go on; those of the stopped one wait and are answered afterwards."""
    cluster = make_cluster(shards=4, proxies=2)
    # Writes only: a proxy answers a GET without the worker.
    load = cluster.load(clients=0, probes=4, mix="set=4,incr=5").await_running()
    for victim in range(long_or_short(4, 2)):
        others = [s for s in range(4) if s != victim]
        with stopped_pid(cluster.pid("worker", victim)):
            before = load.await_tick()["shards"][victim]
            load.await_progress(300, shards=others)
            # What had been answered into the rings before the stop may still arrive.
            assert load.ticks[-1]["shards"][victim] - before <= 4
        load.await_progress(20)
    load.stop_clean()


@pytest.mark.real_time("ptrace")
def test_a_key_that_expires_while_its_worker_stands_still(make_cluster):
    """Wherever that is, here between two looks for requests: one that came afterwards does not find the key."""
    cluster = make_cluster(shards=1, proxies=1)
    client, late = cluster.client(), cluster.connect()
    where = cluster.function_address("worker", 0, "budget_look")
    pid = cluster.pid("worker", 0)
    for ttl in 0.5, 3, 15:  # a longer one if the key expired before the worker stopped
        began = time.monotonic()
        client.set("k", "v", px=int(ttl * 1000))
        step_kill("--pid", pid, "--at", where, "--steps", 0, "--signal", int(signal.SIGSTOP))
        if time.monotonic() - began < ttl:
            break
        os.kill(pid, signal.SIGCONT)
    try:
        time.sleep(ttl + 0.1)  # until its time is over
        late.sendall(harness.resp("STRLEN", "k"))
        await_event("it has been asked", lambda: client.info("bulkhead")["shard0"]["in_flight"] == 1)
    finally:
        os.kill(pid, signal.SIGCONT)
    assert harness.receive_line(late) == b":0\r\n"


@pytest.mark.real_time("races")
def test_stopped_worker_during_multis(make_cluster):
    """MSETs wait for a stopped participant, and are whole when it goes on."""
    cluster = make_cluster(shards=4, proxies=2)
    load = cluster.load(clients=30, probes=1).await_running()
    for round_ in range(long_or_short(20, 4)):
        with stopped_pid(cluster.pid("worker", round_ % 4)):
            time.sleep(0.2)  # how long it stands still
        load.await_progress(20)
    load.stop_clean()


@pytest.mark.real_time("races")
def test_worker_that_stands_still_is_replaced(make_cluster):
    """After worker-stall-ms it is aborted, then killed; the successor is warm, nobody gets an error."""
    cluster = make_cluster(shards=2, proxies=1, worker_stall_ms=3000, worker_stall_warn_ms=1000)
    cluster.expect_errors(r"no heartbeat", r"worker 0.*SIGKILL", r"worker 0 .*killed by")
    load = cluster.load(clients=10, probes=1).await_running()
    slot, at = cluster.kill("worker", 0, signal.SIGSTOP)
    load.await_progress(50, shards=[1])
    # The short run pauses the load to save CPU time; its requests to shard 0 stay pending.
    with long_or_short(contextlib.nullcontext(), stopped_pid(load.process.pid)):
        cluster.await_successor(slot)
    print(f"a stopped worker was replaced after {time.monotonic() - at:.1f} s (stall limit 3 s)")
    load.await_progress(20)
    load.stop_clean()
    assert cluster.slot("worker", 0)["start"] == "warm"


@pytest.mark.real_time("races")
def test_stopped_proxy_holds_only_its_clients(make_cluster):
    """Whatever it was doing: stopped in the microseconds of a publication, it is killed before the others
    have waited long; stopped anywhere else, it goes on afterwards as if nothing had been."""
    cluster = make_cluster(shards=4, proxies=2)
    cluster.expect_errors(r"proxy \d .*")
    rounds = long_or_short(200, 12)
    waits, killed = [], 0
    for victim in range(2):
        before, load = None, None
        for _ in range(rounds // 2):
            if load is None:
                load = load_on_proxies(cluster, may_lose=victim)
                before = cluster.slot("proxy", victim)
            with stopped_pid(before["pid"]):
                began = time.monotonic()
                load.await_progress(50, tags=[1 - victim], seconds=PUBLICATION_S)
                waits.append(time.monotonic() - began)
            load.await_progress(1, tags=[0, 1])
            # A kill decided just before the SIGCONT is logged before this answer, but the slot may not show it yet.
            now = cluster.slot("proxy", victim)
            if f"(pid {before['pid']}, generation {before['generation']}) is halted (T)" in cluster.log():
                cluster.await_successor(before)
                killed += 1
                load.stop_clean()
                load = None
            else:
                assert now["generation"] == before["generation"]
        if load:
            load.stop_clean()
    print(f"proxy stopped {len(waits)} times under MSET load; the other one's clients had 50 more answers "
          f"after {describe(waits)} (seen in ticks of 20 ms); {killed} were stopped in a publication")
    assert killed == cluster.log().count("is halted (T)") == sum(r["deaths"] for r in cluster.status()["roles"])


def load_on_proxies(cluster, may_lose):
    """Multis over two proxies, with the proxy as the tag of a connection."""
    tagged = [(s, proxy) for proxy, found in cluster.connect_to_proxies(15).items() for s in found]
    return cluster.load(fds=tagged, clients=30, may_lose=may_lose,
                        mix="mset=6,mget=3,set=1,get=1,incr=2").await_running()


@pytest.mark.real_time("ptrace")
@pytest.mark.parametrize("at", ["bakery_sent", "bakery_end"])
def test_proxy_stopped_in_the_middle_of_a_publication(make_cluster, at):
    """The others' multis must come after it, so they wait for it; but not longer than it takes to see that
    it stands still there. Then it is killed, its operation is void, and only its clients notice."""
    cluster = make_cluster(shards=4, proxies=2)
    cluster.expect_errors(r"proxy 0")
    load = load_on_proxies(cluster, may_lose=0)
    before = cluster.slot("proxy", 0)
    step_kill("--pid", before["pid"], "--at", cluster.function_address("proxy", 0, at), "--steps", 0,
              "--signal", int(signal.SIGSTOP))
    began = time.monotonic()
    load.await_progress(200, tags=[1], seconds=PUBLICATION_S)
    took = time.monotonic() - began
    after = cluster.await_successor(before)
    load.await_progress(20, tags=[0, 1])
    load.stop_clean()
    print(f"proxy stopped while it published: the other one's clients went on after {took * 1000:.0f} ms")
    assert "that cross-shard transaction is aborted" in cluster.log()
    assert after["deaths"] == 1 and "while publishing ticket" in cluster.log()
    assert all(r["deaths"] == 0 for r in cluster.status()["roles"] if r["role"] == "worker")


@pytest.mark.real_time("ptrace")
def test_open_publication_holds_up_only_what_comes_after_it(make_cluster):
    """A multi that is in one ring and not yet in another: the shards wait with that ring, and serve the
    others as long as nothing in them has to come after it."""
    cluster = make_cluster(shards=4, proxies=2, publish_stall_ms=0)
    connections = cluster.connect_to_proxies(2)
    publisher, other = connections[0][0], connections[1][0]
    late = connections[1][1]
    late.sendall(harness.resp("CLIENT", "TRACKING", "ON"))  # so that its reads go to the workers
    assert harness.receive_line(late) == b"+OK\r\n"
    keys = [cluster.keys_on(shard, 1)[0] for shard in range(4)]
    pid = cluster.pid("proxy", 0)
    mset = harness.resp("MSET", keys[0], "a", keys[1], "a")
    with step_kill_in_background("--pid", pid, "--at", cluster.function_address("proxy", 0, "bakery_sent"),
                                 "--steps", 0, "--signal", int(signal.SIGSTOP)):
        publish_until_stopped(publisher, pid, mset)
    try:
        for _ in range(50):
            for key in keys:
                other.sendall(harness.resp("SET", key, "b") + harness.resp("GET", key))
                assert harness.receive(other, lambda d: d.count(b"\r\n") >= 3) == b"+OK\r\n$1\r\nb\r\n"
        other.sendall(harness.resp("MGET", keys[0], keys[1]))  # a direct read comes before the open publication
        assert harness.receive(other, lambda d: d.count(b"\r\n") >= 5) == b"*2\r\n$1\r\nb\r\n$1\r\nb\r\n"
        late.sendall(harness.resp("MGET", keys[0], keys[1]))
        assert harness.receive(late, lambda d: bool(d), 0.5) == b""
    finally:
        os.kill(pid, signal.SIGCONT)
    assert harness.receive(late, lambda d: d.count(b"\r\n") >= 5) == b"*2\r\n$1\r\na\r\n$1\r\na\r\n"
    assert harness.receive_line(publisher) == b"+OK\r\n"


def publish_until_stopped(s, pid, request):
    """Sends the request until the process stands still with one of them."""
    def stands_still():
        s.sendall(request)
        reply = b""
        while not reply and harness.process_state(pid) != "T":
            reply = harness.receive(s, lambda d: d.endswith(b"\r\n"), 0.05)
        assert reply in (b"", b"+OK\r\n")
        return not reply
    await_event("it stands still in a publication", stands_still)


@pytest.mark.real_time("races")
def test_stopped_supervisor_is_not_missed(make_cluster):
    """Traffic needs no supervisor. A worker that dies meanwhile comes back when it goes on."""
    cluster = make_cluster(shards=2, proxies=2)
    load = cluster.load(clients=20, probes=1).await_running()
    slot = cluster.slot("worker", 1)
    with stopped_pid(cluster.process.pid):
        load.await_progress(500)
        cluster.kill_slot(slot)
        load.await_progress(1, shards=[0])
        load.await_progress(20, shards=[0])
        await_event("the worker is a zombie", lambda: harness.process_state(slot["pid"]) == "Z")
    cluster.await_successor(slot)
    load.await_progress(20)
    load.stop_clean()
    assert cluster.slot("worker", 1)["start"] == "warm"
    assert all(r["deaths"] == 0 for r in cluster.status()["roles"] if r["role"] == "proxy")


@pytest.mark.real_time("cpu")
def test_a_dead_coordinator_frees_its_participants_without_the_supervisor(make_cluster):
    cluster = make_cluster(shards=2, busy_reply_threshold=10)
    (near,), (far,) = cluster.keys_on(1, 1), cluster.keys_on(0, 1)
    slot, caller, other = cluster.slot("worker", 1), cluster.connect(), cluster.connect()

    def ask(*words):
        other.sendall(harness.resp(*words))
        return harness.receive(other, lambda data: data.endswith(b"\r\n"))
    # Its second run, by the next worker, finds the key and ends.
    script = "if redis.call('INCR', KEYS[2]) == 1 then while true do end end return 7"
    caller.sendall(harness.resp("EVAL", script, 2, near, far))
    await_event("the script holds the other shard", lambda: ask("STRLEN", far).startswith(b"-BUSY"))
    with stopped_pid(cluster.process.pid):
        cluster.kill_slot(slot)
        await_event("that shard has undone its part, and serves", lambda: ask("INCRBY", far, 10) == b":10\r\n")
    assert harness.receive(caller, lambda data: data.endswith(b"\r\n")) == b":7\r\n"
    assert ask("INCRBY", far, 0) == b":11\r\n"


def test_sigterm_stops_in_order(make_cluster):
    """Requests that the server had taken are answered, then the connection ends; exit code 0."""
    cluster = make_cluster(shards=3, proxies=2)
    s = cluster.connect()
    s.sendall(harness.resp("INCR", "n") * 1000)
    first = harness.receive(s, lambda data: data.count(b"\n") >= 1)
    assert first.startswith(b":1\r\n")
    began = time.monotonic()
    assert cluster.stop() == 0
    took = time.monotonic() - began
    rest = harness.receive(s, lambda data: False)
    answers = (first + rest).split()
    assert answers == [b":%d" % n for n in range(1, len(answers) + 1)]
    print(f"SIGTERM with 1000 requests under way: {len(answers)} answered, stopped after {took * 1000:.0f} ms")
    assert "did not stop in time" not in cluster.log()
    assert not [pid for pid in cluster.known_pids if harness.is_alive(pid)]


def test_signals_of_strangers_cost_no_data(make_cluster):
    """What `pkill -HUP bulkhead` sends, or a terminal that closes: the supervisor knows what to do with it, its roles
    ignore it, and one that dies of a signal all the same comes back with its data."""
    cluster = make_cluster(shards=2, proxies=1)
    cluster.expect_errors(r"killed by", r"reload refused")
    client = cluster.client()
    for i in range(200):
        client.set(f"k{i}", i)
    roles = [cluster.slot("worker", 0), cluster.slot("worker", 1), cluster.slot("proxy", 0)]
    for name in ("HUP", "INT", "QUIT", "USR1", "USR2", "ALRM", "PIPE", "VTALRM", "PROF", "IO", "XFSZ"):
        for role in roles:
            os.kill(role["pid"], getattr(signal, f"SIG{name}"))
    for name in ("USR1", "USR2", "ALRM", "HUP"):
        cluster.process.send_signal(getattr(signal, f"SIG{name}"))
    await_event("SIGHUP has arrived", lambda: "reloading the configuration" in cluster.log())
    assert client.dbsize() == 200
    for role in roles:
        now = cluster.slot(role["role"], role["slot"])
        assert (now["pid"], now["deaths"]) == (role["pid"], 0)
    for number in (signal.SIGXCPU, signal.SIGPWR, signal.SIGRTMIN + 3):
        before = cluster.slot("worker", 1)
        os.kill(before["pid"], number)
        cluster.await_successor(before)
        assert cluster.slot("worker", 1)["start"] == "warm"
    assert client.dbsize() == 200


def test_supervisor_is_found_by_its_name(make_cluster):
    cluster = make_cluster(shards=1, proxies=1)
    for pid, name in ((cluster.process.pid, "bulkheadd"), (cluster.slot("worker", 0)["pid"], "bulkhead-worker")):
        with open(f"/proc/{pid}/comm", encoding="ascii") as f:
            assert f.read() == name + "\n"


@pytest.mark.real_time("races")
def test_sigterm_under_load(make_cluster):
    cluster = make_cluster(shards=4, proxies=2)
    load = cluster.load(clients=50, pipeline=16).await_running()
    assert cluster.stop() == 0
    assert "did not stop in time" not in cluster.log(), "the roles did not stop by themselves"
    load.abandon()


def test_bulkheadctl_stop(make_cluster):
    cluster = make_cluster(shards=2, proxies=1)
    assert "stopped" in cluster.ctl("stop")
    assert cluster.process.wait(60) == 0
    assert cluster.ctl("status", check=False).returncode == 69


def test_second_sigint_stops_at_once(make_cluster):
    """A role that does not end cannot hold up an impatient operator."""
    cluster = make_cluster(shards=2, proxies=1, shutdown_deadline_ms=60000)
    cluster.expect_errors(r"killed by SIGKILL")
    pids = cluster.pids()
    os.kill(pids["proxy", 0], signal.SIGSTOP)
    cluster.process.send_signal(signal.SIGINT)
    await_event("stopping", lambda: "send it again to stop immediately" in cluster.log())
    began = time.monotonic()
    cluster.process.send_signal(signal.SIGINT)
    cluster.process.wait(60)
    assert time.monotonic() - began < 30, "it waited for the deadline"
    assert not [pid for pid in pids.values() if harness.is_alive(pid)]


CONFIG = "[server]\nmaxclients = {maxclients}\n"


def maxclients_everywhere(cluster):
    """What each proxy believes."""
    values = set()
    for connections in cluster.connect_to_proxies(1).values():
        for s in connections:
            s.sendall(harness.resp("CONFIG", "GET", "maxclients"))
            values.add(harness.receive(s, lambda d: d.count(b"\r\n") >= 5).split(b"\r\n")[-2])
            s.close()  # or polling would reach maxclients
    return values


def test_sighup_reloads_all_or_nothing(make_cluster):
    cluster = make_cluster(shards=2, proxies=2, config=CONFIG.format(maxclients=500))
    cluster.expect_errors(r"bulkhead.conf:3", r"reload refused", r"ring-bytes cannot change", r"to change these")
    path = cluster.directory / "bulkhead.conf"
    assert maxclients_everywhere(cluster) == {b"500"}

    path.write_text(CONFIG.format(maxclients=600))
    cluster.process.send_signal(signal.SIGHUP)
    await_event("600 everywhere", lambda: maxclients_everywhere(cluster) == {b"600"})

    path.write_text(CONFIG.format(maxclients=700) + "no-such-setting = 1\n")
    lines = len(cluster.log().splitlines())
    cluster.process.send_signal(signal.SIGHUP)
    await_event("a refusal", lambda: any("no-such-setting" in line
                                         for line in cluster.log().splitlines()[lines:]))
    assert maxclients_everywhere(cluster) == {b"600"}
    done = cluster.ctl("reload", check=False)
    assert done.returncode == 1 and "no-such-setting" in done.stderr and ":3" in done.stderr

    path.write_text(CONFIG.format(maxclients=700) + "[cluster]\nring-bytes = 2mb\n")
    done = cluster.ctl("reload", check=False)
    assert done.returncode == 1 and "ring-bytes" in done.stderr
    assert maxclients_everywhere(cluster) == {b"600"}

    path.write_text(CONFIG.format(maxclients=700))
    cluster.ctl("reload")
    await_event("700 everywhere", lambda: maxclients_everywhere(cluster) == {b"700"})
    assert all(r["deaths"] == 0 for r in cluster.status()["roles"])


@pytest.mark.real_time("races")
def test_reload_under_load(make_cluster):
    cluster = make_cluster(shards=2, proxies=2, config=CONFIG.format(maxclients=500))
    load = cluster.load(clients=20, probes=1).await_running()
    for n in range(long_or_short(50, 10)):
        (cluster.directory / "bulkhead.conf").write_text(CONFIG.format(maxclients=500 + n))
        cluster.ctl("reload")
    load.await_progress(20)
    load.stop_clean()


@pytest.mark.real_time("races")
@pytest.mark.parametrize("is_loaded, is_stopped", [(False, False), (True, False), (False, True)])
def test_children_do_not_outlive_the_supervisor(make_cluster, is_loaded, is_stopped):
    cluster = make_cluster(shards=4, proxies=2)
    load = cluster.load(clients=50, pipeline=16).await_running() if is_loaded else None
    pids = cluster.pids()
    if is_stopped:
        for role in ("proxy", "worker"):
            pid = cluster.slot(role, 0)["pid"]
            os.kill(pid, signal.SIGSTOP)
            await_event("it stands still", lambda p=pid: harness.process_state(p) == "T")
    cluster.process.kill()
    began = time.monotonic()
    cluster.process.wait()
    await_event("all children are gone", lambda: not any(map(harness.is_alive, pids.values())))
    print(f"supervisor killed: its children were gone after {(time.monotonic() - began) * 1000:.0f} ms")
    if load:
        load.abandon()
    # Port, directory and lock are free: the same node starts again.
    again = subprocess.Popen(  # pylint: disable=consider-using-with
        cluster._command(), stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL,
        stderr=open(cluster.log_path, "ab"), preexec_fn=cluster._child_setup)
    cluster.process = again
    assert cluster._await_ready()
    cluster.before = cluster.census()
