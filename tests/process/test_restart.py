"""Starts, and restarts that an operator asks for. Nobody gets an error, nothing is lost."""
import contextlib
import re
import socket
import subprocess

import pytest

import harness
from harness import describe, long_or_short, percentile


def restart(cluster, *what):
    """bulkheadctl restart …; the pauses in seconds that it reports."""
    return [float(ms) / 1000 for ms in re.findall(r"pause ([0-9.]+) ms", cluster.ctl("restart", *what))]


def test_requests_wait_for_the_first_start(tmp_path):
    """The port is open before the shards are up: who is that early gets answers, not errors."""
    for i in range(long_or_short(20, 5)):
        cluster = harness.Cluster(tmp_path / f"node{i}", shards=4, proxies=1)
        cluster.port = harness.free_port()
        log = open(cluster.log_path, "wb")  # pylint: disable=consider-using-with
        cluster.process = subprocess.Popen(cluster._command(), stdin=subprocess.DEVNULL,
                                           stdout=log, stderr=log)
        try:
            def connected():
                with contextlib.suppress(OSError):
                    return socket.create_connection(("127.0.0.1", cluster.port), 60)
                return None
            s = harness.await_event("the port is open", connected, every=0.0005)
            s.sendall(b"FLUSHALL\r\n" + b"".join(b"SET k%d v\r\n" % k for k in range(50)))
            wanted = b"+OK\r\n" * 51
            assert harness.receive(s, lambda d: len(d) >= len(wanted)) == wanted
            s.close()
        finally:
            cluster.end()
            log.close()


@pytest.mark.real_time("races")
def test_restart_worker_under_load(make_cluster):
    cluster = make_cluster(shards=4, proxies=2)
    load = cluster.load(clients=50, probes=1, fill=long_or_short(1000000, 100000)).await_running()
    pauses = []
    rounds = long_or_short(10, 2)
    for _ in range(rounds):
        for shard in range(4):
            pauses += restart(cluster, "worker", str(shard))
            load.await_progress(20)
    report = load.stop_clean()
    assert report["unknown"] == 0 and len(pauses) == 4 * rounds
    assert all(r["deaths"] == 0 or r["generation"] == rounds + 1 for r in cluster.status()["roles"]
               if r["role"] == "worker")
    print(f"restart worker x {len(pauses)}: pause reported {describe(pauses)}; "
          f"{report['ops']} answers checked, 0 errors")
    print("  probes' p99.9: " + ", ".join(f"{p['p999'] / 1000:.1f}" for p in report["probes"]) +
          " ms; max: " + ", ".join(f"{p['max'] / 1000:.1f}" for p in report["probes"]) + " ms")
    assert percentile(pauses, 0.999) < 10.0, "it was ended at its deadline"


@pytest.mark.real_time("races")
def test_the_pause_does_not_grow_with_the_data(make_cluster):
    """Nothing is loaded or walked when a shard changes hands. The pause itself is the machine's affair, so what counts
    is how much the successor has computed when it is ready."""
    least = {}
    for keys in long_or_short([100000, 4000000], [2000, 200000]):
        cluster = make_cluster(shards=1, proxies=1)
        load = cluster.load(clients=10, probes=1, fill=keys).await_running(300)
        pauses = []
        for _ in range(long_or_short(20, 3)):
            pauses += restart(cluster, "worker", "0")
            load.await_progress(20)
        load.stop_clean(300)
        computed = []
        for _ in range(5):
            restart(cluster, "worker", "0")
            computed.append(harness.cpu_seconds(cluster.pid("worker", 0)))
        cluster.stop()
        least[keys] = min(computed)
        print(f"restart with {keys} keys: {describe(pauses)}; the successor computes for {describe(computed)}")
    few, many = sorted(least)
    assert least[many] < least[few] + 0.03


@pytest.mark.real_time("races")
def test_restart_worker_now(make_cluster):
    """--now is a kill: the successor rolls back what was open."""
    cluster = make_cluster(shards=2, proxies=1)
    cluster.expect_errors(r"killed by SIGKILL")
    load = cluster.load(clients=20, probes=1).await_running()
    for i in range(4):
        restart(cluster, "worker", str(i % 2), "--now")
        load.await_progress(20)
    load.stop_clean()


@pytest.mark.real_time("races")
def test_restart_with_a_deep_pipeline(make_cluster):
    """Ten thousand requests of each connection wait in sockets, proxies and rings meanwhile."""
    cluster = make_cluster(shards=2, proxies=1)
    load = cluster.load(clients=4, pipeline=10000, small=True,
                        mix="set=3,get=3,incr=3,mset=1,mget=1").await_running()
    for i in range(long_or_short(20, 6)):
        restart(cluster, "worker", str(i % 2))
        load.await_progress(1000)
    load.stop_clean()


def test_answers_of_one_pipeline_come_in_order(make_cluster):
    """One connection, one counter, ten thousand INCRs sent at once, restarts in between: 1, 2, 3, …"""
    cluster = make_cluster(shards=2, proxies=1)
    s = cluster.connect()
    [key] = cluster.keys_on(1, 1)
    sent = 0
    for _ in range(5):
        s.sendall(harness.resp("INCR", key) * 10000)
        restart(cluster, "worker", "1")
        answers = harness.receive(s, lambda data: data.count(b"\n") == 10000)
        expected = b"".join(b":%d\r\n" % n for n in range(sent + 1, sent + 10001))
        assert answers == expected
        sent += 10000


@pytest.mark.real_time("races")
def test_restart_proxy(make_cluster):
    """No client is disconnected, and no MSET is lost or halved."""
    cluster = make_cluster(shards=4, proxies=2, restart_deadline_ms=600000)
    for victim in range(2):
        connections = cluster.connect_to_proxies(15)
        tagged = [(s, proxy) for proxy, found in connections.items() for s in found]
        load = cluster.load(fds=tagged, clients=30, mix="mset=5,mget=5,set=2,get=2,incr=3",
                            name=f"victim{victim}").await_running()
        before = cluster.slot("proxy", victim)
        restart(cluster, "proxy", str(victim))
        assert cluster.slot("proxy", victim)["generation"] == before["generation"] + 1
        load.await_progress(100, tags=[0, 1])
        report = load.stop_clean()
        assert report["reconnects"] == report["unknown"] == 0


@pytest.mark.real_time("races")
def test_rolling_restart(make_cluster):
    cluster = make_cluster(shards=3, proxies=2, restart_deadline_ms=600000)
    load = cluster.load(clients=40, counters=63).await_running()
    before = {(r["role"], r["slot"]): r["generation"] for r in cluster.status()["roles"]}
    for _ in range(long_or_short(5, 1)):
        pauses = restart(cluster, "--rolling")
        assert len(pauses) == 5
        load.await_progress(20)
    report = load.stop_clean()
    after = {(r["role"], r["slot"]): r["generation"] for r in cluster.status()["roles"]}
    assert all(after[k] > before[k] for k in before)
    assert report["reconnects"] == report["unknown"] == 0
    print(f"restart --rolling: pauses {describe(pauses)}")


def test_restart_of_what_is_not_there(make_cluster):
    cluster = make_cluster(shards=2, proxies=1)
    assert cluster.ctl("restart", "worker", "2", check=False).returncode == 64
    assert cluster.ctl("restart", "proxy", "1", check=False).returncode == 64
    assert cluster.ctl("restart", "--sideways", check=False).returncode == 64
