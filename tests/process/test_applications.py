"""BullMQ, Sidekiq, Celery, redlock, a stream group and Sentinel clients on three hosts; see applications/trial.py."""
import json
import os
import signal
import subprocess
import sys

import pytest
import redis

import harness
from applications import trial
from applications.history import CAPACITY, RISKS, History, far_from
from harness import await_event, long_or_short
from monitoring import program
from support.applications import WAYS, provide

pytestmark = pytest.mark.real_time("programs")

# The other tests with one primary have the default placement rule.
SETUPS = {"one primary": (WAYS, {"writers": "primary", "colocate": "none"}),
          "cluster mode": (["cluster"], {"writers": "primary", "cluster_enabled": "yes"})}
if harness.IS_LONG:
    SETUPS["factor 2"] = (["cluster"], {"writers": "primary", "replication_factor": 2})


@pytest.mark.parametrize("setup", SETUPS)
def test_planned_events_cost_nothing(applications, tmp_path, setup):
    routes, settings = SETUPS[setup]
    history = trial.run(tmp_path, routes, trial.PLANNED, interval_ms=long_or_short(50, 200), celery_options=["--lossless"], **settings)
    assert not history.violations()
    assert all(application.is_finished() for application in history.values())


def test_a_move_from_redis_and_back_loses_no_job(applications, tmp_path):
    provide("scripts/newer-redis", "8.8.0")
    history = trial.run(tmp_path, [], ["move_and_return"], more_programs=list(trial.queue_programs()), sentinel_service=True,
                        redis_server=harness.TOP / ".build/redis-8.8/bin/redis-server", down_after_ms=30000)
    assert not history.violations()
    assert all(application.is_finished() for application in history.values())


def test_two_writers_are_caught(applications, tmp_path):
    found = trial.run(tmp_path, ["spread"], ["split_writers"], drain_s=0, writers="any").violations()
    assert found["redlock/spread"]["overlaps"] and found["stream/spread"]["doubled"]


@pytest.mark.parametrize("events, expected", [
    ("sent 1, accepted 1, run 1, sent 2", {}),
    ("sent 1, accepted 1", {"lost": ["1"]}),
    ("sent 1, run 1, accepted 1, run 1", {"doubled": ["1"]}),
    ("sent 1, error closed, sent 1, accepted 1, run 1, run 1", {}),
    ("sent 1, sent 1, accepted 1, run 1, run 1, run 1", {"doubled": ["1"]}),
    ("run, exited", {"emptied": 1, "exits": 1}),
    ("held 1 2, held 2 3", {}),
    ("held 4 5, held 2 3, held 1 6", {"overlaps": [(2, 3), (4, 5)]}),
    ("held 1 4, held 3 2", {}),  # the second lease had ended before its reply came
    ("counted 1, counted 3, counted 3", {"regressions": [(3, 3)]})])
def test_checker(tmp_path, events, expected):
    (tmp_path / "history").write_text("".join(f"a/b {event}\n" for event in events.split(", ")) + "a/b ru")
    assert History(tmp_path / "history")["a/b"].violations() == expected


@pytest.mark.parametrize("program_, lost, is_excused", [
    ("sidekiq", 11, True), ("sidekiq", 15, False), ("sidekiq", 30, False), ("sidekiq", 5, False), ("bullmq", 11, False)])
def test_checker_excuses_only_jobs_in_flight(tmp_path, program_, lost, is_excused):
    runs = [f"run {job}" if job != lost else "error closed" for job in range(1, 31)]
    events = [f"{event} {job}" for job in range(1, 31) for event in ("sent", "accepted")] + [*runs[:10], "fault", *runs[10:]]
    (tmp_path / "history").write_text("".join(f"{program_}/b {event}\n" for event in events))
    assert History(tmp_path / "history").violations_beyond_flight() == ({} if is_excused else {f"{program_}/b": {"lost": [str(lost)]}})


@pytest.mark.parametrize("timeout_ms", long_or_short([500, 0], [500]))
def test_workers_outlast_a_shard_that_stays_down(applications, tmp_path, timeout_ms):
    history = trial.run(tmp_path, ["port"], ["lose_shards"], interval_ms=100, stalled_ms=6000, drain_s=10, standalone=True,
                        shards=long_or_short(4, 2), shard_timeout_ms=timeout_ms, colocate="none")
    fatals = history["celery/port"].fatals  # as on Redis, it exits at a refused write
    assert all(timeout_ms and "shard unavailable" in error for error in fatals), fatals
    assert history.violations_beyond_flight() == ({"celery/port": {"exits": len(fatals)}} if fatals else {})


def test_celery_exits_when_redis_refuses_writes(tmp_path):
    """Redis' counterpart of a shard that stays down: it keeps its connections, but its disk has failed."""
    program("celery")
    (tmp_path / "data").mkdir()
    (tmp_path / "history").touch()
    port, history = harness.free_port(), History(tmp_path / "history")
    environment = {**os.environ, "ROUTES": json.dumps({"port": [["127.0.0.1", port]]}), "PASSWORD": "secret", "INTERVAL_MS": "10",
                   "HISTORY": history.path, "SLOW": tmp_path / "slow", "STOP": tmp_path / "stop"}
    app = [sys.executable, trial.HERE / "celery_app.py"]
    store = [program("redis-server"), "--bind", "127.0.0.1", "--port", str(port), "--requirepass", "secret", "--dir", tmp_path / "data"]
    processes = [subprocess.Popen(command, env=environment, start_new_session=True)  # pylint: disable=consider-using-with
                 for command in (store, [*app, "produce", "port"], [*app, "work", "port"])]
    try:
        await_event("it runs tasks", lambda: history.update_from_file()["celery/port"].runs, every=0.05)
        (tmp_path / "data").rmdir()
        redis.Redis("127.0.0.1", port, password="secret").bgsave()
        await_event("it has exited", lambda: processes[2].poll() is not None, every=0.05)
        assert "MISCONF" in history.update_from_file()["celery/port"].fatals[0]
    finally:
        for process in processes:
            if process.poll() is None:
                os.killpg(process.pid, signal.SIGKILL)
            process.wait()


def test_a_failover_spares_the_jobs_that_wait(applications, tmp_path):
    """Replication is asynchronous. So a failover can undo the pushes and pops from a second before the fault until the old primary
    stops, within 4 s. Each second has ten pushes and at most three pops."""
    history = trial.run(tmp_path, ["sentinel"], trial.FAULTS, interval_ms=100, stalled_ms=6000, drain_s=10, writers="primary",
                        min_replicas_to_write=1, min_replicas_max_lag=2)
    for name, found in history.violations_beyond_flight().items():
        held, lost = CAPACITY.get(name.split("/")[0], 0), found.get("lost", [])
        if "lost" in RISKS.get(name.split("/")[0], []):  # what it holds when the old primary closes its connection
            lost = far_from(lost, history[name].heads, held, held + 4 * 3)
        assert not far_from(lost, history[name].tails, 10, 4 * 10), name
        assert not far_from(found.get("doubled", []), history[name].heads, held + 3, held + 4 * 3), name
        assert "exits" not in found, name


if harness.IS_LONG:
    def test_faults_cost_no_more_than_with_redis(applications, tmp_path):
        provide("scripts/newer-redis", "8.8.0")

        def costs(name, routes, **options):
            print(f"\n{name}", flush=True)
            history = trial.run(tmp_path / name.replace(" ", "-"), routes, trial.FAULTS, interval_ms=100, stalled_ms=6000, drain_s=20,
                                more_programs=trial.delayed_programs(routes), min_replicas_to_write=1, min_replicas_max_lag=2,
                                **options)
            return {route: history.lost_and_doubled(route) for route in routes}

        ours = {}
        for name in ("one primary", "cluster mode"):
            ours.update(costs(name, SETUPS[name][0], **SETUPS[name][1]))
        theirs = costs("Redis", ["sentinel"], redis_server=harness.TOP / ".build/redis-8.8/bin/redis-server")["sentinel"]
        print(f"lost and doubled jobs: {ours}; Redis with Sentinel: {theirs}")
        assert max(ours.values()) <= theirs

    def test_celerys_defaults_cost_only_the_tasks_that_a_worker_holds(applications, tmp_path):
        """When its connection closes, a worker drops a task that it has just popped, and queues again those that it holds.
        It cannot do the latter on a primary that has died."""
        events = ["sentinel_failover"] * 3 + ["kill"]
        prefetched = CAPACITY["celery"]
        tasks = trial.run(tmp_path, [], events, more_programs=list(trial.celery_programs(["sentinel"])),
                          drain_s=20, writers="primary")["celery/sentinel"]
        assert len(far_from(tasks.lost(), tasks.heads, 2, prefetched)) <= events.count("sentinel_failover")
        assert len(tasks.doubled()) <= prefetched * len(events)
