"""A worker that dies is a pause.

kill -9 at a random moment: no error, nothing lost, nothing done twice, no half MSET. SIGSEGV: that shard starts
empty and says so; the others notice nothing.
"""
import ctypes
import os
import random
import signal
import time

import harness
import pytest
import redis
from harness import await_event, describe, environment_seed, long_or_short, percentile
from prerequisites import unavailable


def seeded():
    seed = environment_seed()
    return random.Random(seed), seed


def kill_and_await(cluster, load, rng, shard, sig=signal.SIGKILL):
    """One death at a random moment of the load, and full service again on every shard. Not so often that
    the supervisor suspects a loop: after 20 deaths of a slot, two per second are its limit."""
    time.sleep(rng.random() * long_or_short(0.2, 0.02))  # the moment is what is random here
    slot, at = cluster.kill("worker", shard, sig)
    cluster.await_successor(slot)
    ready = time.monotonic()
    load.await_progress(20)
    return at, ready - at, cluster.shard_info(shard)["last_start_pause_us"] / 1e6


@pytest.mark.real_time("races")
def test_kill_9_under_load(make_cluster):
    """The acceptance test: 4 shards, 2 proxies, 50 clients with every kind of command."""
    rng, seed = seeded()
    kills = long_or_short(200, 30)
    keys = long_or_short(1000000, 100000)
    cluster = make_cluster(shards=4, proxies=2)
    load = cluster.load(clients=50, probes=1, fill=keys, seed=seed).await_running()
    moments, outages, told = [], [], []
    for i in range(kills):
        shard = i % 4 if i < 4 else rng.randrange(4)
        at, outage, pause = kill_and_await(cluster, load, rng, shard)
        moments.append((at, shard))
        outages.append(outage)
        told.append(pause)
    report = load.stop_clean()

    status = cluster.status()
    workers = [r for r in status["roles"] if r["role"] == "worker"]
    assert sum(r["deaths"] for r in workers) == kills
    assert all(r["start"] in ("warm", "fresh") for r in workers), workers
    assert report["unknown"] == 0 and report["incrs"] > 0
    assert cluster.client().dbsize() >= keys
    shards = [cluster.shard_info(s) for s in range(4)]
    assert sum(s["starts_warm"] for s in shards) == kills
    assert sum(s["starts_cold"] for s in shards) == 0
    rolled_back = sum(s["rollbacks"] for s in shards)
    pauses = harness.victim_pauses(report, moments)
    print(f"kill -9 x {kills}, {keys} keys: {report['ops']} answers checked, {report['incrs']} INCRs "
          f"counted, {rolled_back} open requests rolled back; 0 errors, lost, doubled, half MSETs")
    print(f"  victim's pause seen by its clients: {describe(pauses)}")
    print(f"  death to successor up, seen by an operator: {describe(outages)}")
    print(f"  death to serving, told by the successor: {describe(told)}")
    print(f"  other shards meanwhile: {describe(harness.bystander_pauses(report, moments))}")
    print("  other figures: " + ", ".join(
        f"{kind} p99 {h['p99']} us" for kind, h in report["kinds"].items()))
    assert "next start in" not in cluster.log(), "a successor had to wait"
    assert percentile(pauses, 0.5) < 10.0


@pytest.mark.real_time("races")
def test_a_thousand_kills_lose_nothing(make_cluster):
    """With the WAL on, and checked again after a recovery from it. Several workers may die at once."""
    rng, seed = seeded()
    kills = long_or_short(1000, 8)
    cluster = make_cluster(shards=4, proxies=2, appendonly="yes", enable_debug_command="yes")
    cluster.expect_errors("checkpoint abandoned because")
    load = cluster.load(clients=50, probes=1, fill=long_or_short(200000, 2000), seed=seed).await_running()
    done = 0
    while done < kills:
        time.sleep(rng.random() * 0.4)  # on average below the rate at which a slot backs off
        victims = [cluster.kill("worker", shard)[0] for shard in rng.sample(range(4), min(rng.choice([1, 1, 2]), kills - done))]
        for slot in victims:
            cluster.await_successor(slot)
        load.await_progress(20)
        done += len(victims)
    report = load.stop_clean()
    assert report["unknown"] == 0 and report["incrs"] > 0
    shards = [cluster.shard_info(s) for s in range(4)]
    assert (sum(s["starts_warm"] for s in shards), sum(s["starts_cold"] for s in shards)) == (kills, 0)

    def digest():
        return cluster.client().execute_command("DEBUG", "DIGEST")
    before = digest()
    cluster.await_no_leaks()
    assert cluster.stop() == 0
    cluster.start_again()
    assert digest() == before
    print(f"kill -9 x {kills}: {report['ops']} replies checked, none lost, repeated or partial")


@pytest.mark.real_time("ptrace")
def test_a_successor_waits_for_all_threads_but_not_for_the_reaping(make_cluster):
    """A tracer holds one thread of the killed worker: first before it has left its address space, then as a zombie.
    The zombie delays waitid(2) as the freeing of a large shard's page tables does."""
    seize, resume, stop_at_exit, any_thread = 0x4206, 7, 0x40, 0x40000000
    ptrace = ctypes.CDLL(None, use_errno=True).ptrace
    ptrace.argtypes = [ctypes.c_long] * 4
    cluster = make_cluster(shards=1, appendonly="yes", worker_stall_ms=600000)
    client = cluster.client()
    assert client.incr("n") == 1
    slot = cluster.slot("worker", 0)
    thread = max((int(t) for t in os.listdir(f"/proc/{slot['pid']}/task") if int(t) != slot["pid"]),
                 key=lambda t: len(os.listdir(f"/proc/{t}/fd")))  # it shares the lock on the WAL
    if ptrace(seize, thread, 0, stop_at_exit) != 0:
        unavailable(f"ptrace is not permitted on this machine: {os.strerror(ctypes.get_errno())}")
    try:
        cluster.kill_slot(slot)
        assert os.WIFSTOPPED(os.waitpid(thread, any_thread)[1])
        await_event("the main thread has exited", lambda: harness.process_state(slot["pid"]) == "Z")
        since_ms = cluster.slot("worker", 0)["still_ms"]

        def has_waited():
            now = cluster.slot("worker", 0)
            assert now["generation"] == slot["generation"], "a successor runs beside a thread of its predecessor"
            return now["still_ms"] >= since_ms + 400
        await_event("the supervisor has had time to look", has_waited)
        assert ptrace(resume, thread, 0, 0) == 0
        assert cluster.await_successor(slot)["start"] == "warm"
        assert client.incr("n") == 2 and harness.process_state(thread) != ""
    finally:
        ptrace(resume, thread, 0, 0)
        os.waitpid(thread, any_thread)
    await_event("it is reaped", lambda: harness.process_state(slot["pid"]) == "")


@pytest.mark.real_time("races")
def test_successor_killed_too(make_cluster):
    """The next generation dies while it starts, twice in a row: the third one finds everything."""
    rng, seed = seeded()
    cluster = make_cluster(shards=2, proxies=2)
    load = cluster.load(clients=30, probes=1, fill=long_or_short(100000, 20000), seed=seed).await_running()
    for i in range(long_or_short(6, 2)):
        shard = i % 2  # each death before it was ready doubles the delay of the next start
        slot, _ = cluster.kill("worker", shard)
        seen = set()
        for _ in range(2):
            pid = await_event("a successor's process", lambda: next(
                (p for p in [cluster.slot("worker", shard)["pid"]]
                 if p and p != slot["pid"] and p not in seen), None), 60, every=0.0005)
            seen.add(pid)
            time.sleep(rng.random() * 0.006)
            cluster.kill_slot({**slot, "pid": pid})
        cluster.await_successor(slot)
        load.await_progress(20)
    load.stop_clean()
    starts = {r["start"] for r in cluster.status()["roles"] if r["role"] == "worker"}
    assert "cold" not in starts


@pytest.mark.real_time("races")
def test_kill_9_in_a_deep_pipeline(make_cluster):
    """Ten thousand requests in flight on each connection when the worker dies."""
    cluster = make_cluster(shards=2, proxies=1)
    load = cluster.load(clients=4, pipeline=10000, mix="set=3,get=3,incr=3,mset=1,mget=1",
                        small=True).await_running()
    for i in range(long_or_short(40, 6)):
        slot, _ = cluster.kill("worker", i % 2)
        cluster.await_successor(slot)
        load.await_progress(1000)
    load.stop_clean()


@pytest.mark.real_time("ptrace")
def test_sigsegv_is_cold_and_alone(make_cluster):
    """The victim forgets, and answers WORKERLOST where it cannot know; its neighbours lose nothing."""
    victim = 1
    rng, seed = seeded()
    # Steps take long, and two crashes may hit the same request by chance.
    cluster = make_cluster(shards=4, proxies=2, core_dump="no", worker_stall_ms=600000, quarantine_seconds=0)
    cluster.expect_errors(r"COLD START of shard 1", r"worker 1 .*SIGSEGV", r"worker\[1\].*WORKERLOST")
    load = cluster.load(clients=50, probes=1, fill=long_or_short(200000, 20000), cold=victim, seed=seed).await_running()
    moments, outages = [], []

    def has_hit_a_request():
        return "fails with WORKERLOST" in cluster.log() or "mset runs again" in cluster.log()

    while len(moments) < long_or_short(5, 3) or not has_hit_a_request():
        assert len(moments) < 30, "no crash hit a request: nothing was tested"
        # Mostly in the middle of a request: that is where a bug would strike.
        slot = cluster.slot("worker", victim)
        harness.step_kill("--pid", slot["pid"], "--at", cluster.function_address("worker", victim, "tx_begin"),
                          "--shard", victim, "--steps", rng.randrange(128), "--signal", int(signal.SIGSEGV))
        at = time.monotonic()
        load.await_progress(20, shards=[0, 2, 3], seconds=60)
        cluster.await_successor(slot)
        moments.append((at, victim))
        outages.append(time.monotonic() - at)
        load.await_progress(20)
    report = load.stop_clean()

    worker = cluster.slot("worker", victim)
    assert worker["start"] == "cold" and worker["deaths"] == len(moments)
    others = [r for r in cluster.status()["roles"] if r["role"] == "worker" and r["slot"] != victim]
    assert all(r["deaths"] == 0 for r in others)
    assert cluster.log().count("COLD START of shard 1") == len(moments)
    assert report["worker_lost"][victim] >= 1 or "mset runs again" in cluster.log()
    print(f"SIGSEGV x {len(moments)}: {report['ops']} answers checked, WORKERLOST {report['worker_lost']}, "
          f"back after {describe(outages)}; errors on other shards: 0")
    print(f"  other shards meanwhile: {describe(harness.bystander_pauses(report, moments))}")


def test_a_request_that_ends_every_worker(make_cluster):
    """DEBUG OOM wants more memory than there is. That is no crash, so each successor is warm and would run
    it again; after the third death it is answered, and what was there before is still there."""
    cluster = make_cluster(shards=1, proxies=1, enable_debug_command="yes", core_dump="no")
    cluster.expect_errors(r"out of memory", r"worker 0 .*exit \d+", r"fails with WORKERLOST")
    client = cluster.client()
    client.set("k", "v")
    with pytest.raises(redis.ResponseError, match="WORKERLOST"):
        client.execute_command("DEBUG", "OOM")
    cluster.await_all_up()
    assert client.get("k") == "v" and client.incr("n") == 1
    worker = cluster.slot("worker", 0)
    assert worker["start"] == "warm" and worker["deaths"] == 3


def test_two_crashes_quarantine_a_request(make_cluster):
    """DEBUG SEGFAULT crashes its shard; the same request is refused after the second time, by all proxies."""
    cluster = make_cluster(shards=1, proxies=2, enable_debug_command="yes", core_dump="no")
    cluster.expect_errors(r".")
    client = cluster.client()
    before = {r["slot"]: r for r in cluster.status()["roles"] if r["role"] == "worker"}

    def crash():
        try:
            client.execute_command("DEBUG", "SEGFAULT")
            return "OK"
        except (redis.ResponseError, redis.ConnectionError) as error:
            return str(error)

    answers = []
    for _ in range(2):
        answers.append(crash())
        cluster.await_all_up()
    assert all(a.startswith("WORKERLOST") for a in answers), answers
    await_event("the quarantine", lambda: "debug" in cluster.ctl("quarantine", "list"))
    deaths = sum(r["deaths"] for r in cluster.status()["roles"])
    assert crash().startswith("QUARANTINED")
    assert sum(r["deaths"] for r in cluster.status()["roles"]) == deaths
    assert cluster.ctl("crash", "list").count("SIGSEGV") >= 2
    cluster.ctl("quarantine", "clear")
    await_event("the request is tried again", lambda: crash().startswith("WORKERLOST"))
    cluster.await_all_up()
    after = {r["slot"]: r for r in cluster.status()["roles"] if r["role"] == "worker"}
    assert any(after[s]["generation"] > before[s]["generation"] for s in after)
    assert client.set("k", "v") and client.get("k") == "v"
