"""A proxy that dies takes its connections with it, and nothing else.

What it had published is executed exactly once on every shard; what it was just publishing is void everywhere.
The load looks at every group of keys through whatever proxy it has a connection to.
"""
import random
import signal
import time

import pytest

import harness
from harness import await_event, describe, environment_seed, long_or_short, step_kill


@pytest.mark.real_time("races")
def test_kill_9_of_proxies_under_msets(make_cluster):
    """Twenty deaths and more: the rings of a slot are used over and over again."""
    seed = environment_seed()
    rng = random.Random(seed)
    kills = long_or_short(200, 24)
    cluster = make_cluster(shards=4, proxies=2)
    load = cluster.load(clients=40, reconnect=True, reconnect_every=400, pipeline=4, seed=seed,
                        mix="mset=6,mget=4,set=2,get=2,incr=3").await_running()
    outages = []
    for i in range(kills):
        time.sleep(rng.random() * long_or_short(0.2, 0.02))  # the moment is what is random here
        slot, at = cluster.kill("proxy", i % 2)
        cluster.await_successor(slot)
        outages.append(time.monotonic() - at)
        load.await_progress(20)
    report = load.stop_clean()
    proxies = [r for r in cluster.status()["roles"] if r["role"] == "proxy"]
    assert sum(r["deaths"] for r in proxies) == kills
    assert all(r["generation"] == 1 + kills // 2 for r in proxies), proxies
    await_event("no dead generation is left", lambda: all(
        r["request_segments"] == 1 for r in cluster.status()["roles"] if r["role"] == "proxy"))
    assert all(r["deaths"] == 0 for r in cluster.status()["roles"] if r["role"] == "worker")
    void = cluster.log().count("that cross-shard transaction is aborted")
    print(f"kill -9 of a proxy x {kills}: {report['ops']} answers checked, {report['unknown']} requests "
          f"without an answer, {void} died in the middle of a publication; back after {describe(outages)}")


@pytest.mark.real_time("ptrace")
def test_killed_in_the_middle_of_a_publication(make_cluster):
    """Between the intent and the last tail of an MSET: it is void on every shard, or done on every shard."""
    rng = random.Random(11)
    kills = long_or_short(100, 12)
    cluster = make_cluster(shards=4, proxies=2, publish_stall_ms=0)  # steps may take long
    cluster.expect_errors(r"proxy \d .*killed by SIGKILL")
    load = cluster.load(clients=40, reconnect=True, reconnect_every=400,
                        mix="mset=6,mget=4,set=2,get=2,incr=3").await_running()
    done = 0

    def voided():
        return cluster.log().count("that cross-shard transaction is aborted")

    # Where exactly a proxy is when it dies is chance: go on until enough died between intent and last tail.
    while done < kills or voided() < kills // 3:
        assert done < 10 * kills, f"only {voided()} of {done} proxies died in the middle of a publication"
        slot = cluster.slot("proxy", done % 2)
        begun = cluster.function_address("proxy", done % 2, rng.choice(["bakery_begin", "bakery_sent", "bakery_end"]))
        step_kill("--pid", slot["pid"], "--at", begun, "--steps", rng.randrange(200))
        cluster.await_successor(slot)
        load.await_progress(20)
        done += 1
    load.stop_clean()
    print(f"{done} proxies killed while they published, {voided()} multis void")


@pytest.mark.real_time("races")
def test_other_proxys_clients_notice_nothing(make_cluster):
    cluster = make_cluster(shards=4, proxies=2)
    for victim in range(2):
        connections = cluster.connect_to_proxies(15)
        tagged = [(s, proxy) for proxy, found in connections.items() for s in found]
        load = cluster.load(fds=tagged, clients=30, probes=0, may_lose=victim, name=f"v{victim}",
                            mix="mset=5,mget=5,set=2,get=2,incr=3").await_running()
        slot, _ = cluster.kill("proxy", victim)
        load.await_progress(100, tags=[1 - victim])
        cluster.await_successor(slot)
        load.await_progress(100, tags=[0, 1])
        assert load.stop_clean()["reconnects"] >= 15


@pytest.mark.real_time("races")
def test_proxy_and_worker_die_together(make_cluster):
    """The successors of both find each other, in whatever order they come up."""
    rng = random.Random(7)
    cluster = make_cluster(shards=4, proxies=2)
    load = cluster.load(clients=40, reconnect=True, reconnect_every=400, pipeline=4,
                        mix="mset=6,mget=4,set=2,get=2,incr=3").await_running()
    for i in range(long_or_short(60, 8)):
        victims = [("proxy", i % 2), ("worker", rng.randrange(4))]
        rng.shuffle(victims)
        before = [cluster.slot(*v) for v in victims]
        for slot in before:
            cluster.kill_slot(slot)
            time.sleep(rng.choice([0, 0, 0.001, 0.01]))
        for slot in before:
            cluster.await_successor(slot)
        load.await_progress(20)
    load.stop_clean()


@pytest.mark.real_time("races")
def test_sigsegv_of_a_proxy(make_cluster):
    """A proxy that crashes is restarted; no shard is touched."""
    cluster = make_cluster(shards=2, proxies=2, core_dump="no")
    cluster.expect_errors(r"proxy 1", r"bulkhead-proxy\[1\]")
    load = cluster.load(clients=20, reconnect=True).await_running()
    slot, _ = cluster.kill("proxy", 1, signal.SIGSEGV)
    cluster.await_successor(slot)
    load.await_progress(50)
    load.stop_clean()
    assert "SIGSEGV" in cluster.ctl("crash", "list")
    assert all(r["deaths"] == 0 for r in cluster.status()["roles"] if r["role"] == "worker")


def test_all_proxies_die(make_cluster):
    """With nobody left to accept, connections wait in the listeners that the supervisor holds."""
    cluster = make_cluster(shards=2, proxies=2)
    client = cluster.client()
    assert client.mset({f"k{i}": i for i in range(100)})
    before = [cluster.slot("proxy", i) for i in range(2)]
    for slot in before:
        cluster.kill_slot(slot)
    assert cluster.client().mget([f"k{i}" for i in range(100)]) == [str(i) for i in range(100)]
    for slot in before:
        cluster.await_successor(slot)
    await_event("it is reaped", lambda: harness.process_state(before[0]["pid"]) == "")


def test_a_successor_feeds_monitor_from_its_first_command(make_cluster):
    cluster = make_cluster(proxies=2)
    (monitor,) = cluster.connect_to_proxies(1)[0]
    monitor.sendall(harness.resp("MONITOR"))
    assert harness.receive_line(monitor).startswith(b"+OK")
    for i in range(3):
        cluster.await_successor(cluster.kill("proxy", 1)[0])
        (s,) = cluster.connect_to_proxies(1)[1]
        s.sendall(harness.resp("ECHO", f"first{i}"))
        harness.receive(monitor, lambda data: b'"first%d"' % i in data)
        s.close()
    monitor.close()


@pytest.mark.parametrize("slot, command", [(1, ("ECHO", "x" * (2 << 20))), (0, ("EVAL", "redis.call('ECHO', ('x'):rep(2e6))", 0)),
                                           (0, ("EVAL", "for i = 1, 300 do redis.call('ECHO', ('x'):rep(1e4)) end", 0))],
                         ids=["another proxy", "a large call", "many calls"])
def test_monitor_says_where_it_omits_commands(make_cluster, slot, command):
    connections = make_cluster(proxies=2).connect_to_proxies(2)
    monitor, s = connections[0][0], connections[slot][1]
    monitor.sendall(harness.resp("MONITOR"))
    assert harness.receive_line(monitor).startswith(b"+OK")
    s.sendall(harness.resp(*command))
    harness.receive(s, lambda data: data.endswith(b"\r\n"))
    s.sendall(harness.resp("ECHO", "end"))
    assert harness.receive(monitor, lambda data: data.endswith(b'"end"\r\n')).count(b'] "(commands omitted)"\r\n') == 1
