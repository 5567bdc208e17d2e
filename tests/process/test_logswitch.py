"""CONFIG SET appendonly while clients write, and a start with kept memory and another value (ADR 26)."""
import contextlib
import re
import resource
import signal
import threading
import time

import pytest
import redis
from harness import await_event, long_or_short, seeded
from support.processes import kill_all, kill_everything
from support.service_manager import starts
from support.wal import MODES, Counter, digest, fill

WIDTH = 12  # keys of one MSET, on all shards


def logs(cluster):
    return sorted(p.name for p in cluster.directory.glob("wal*"))


def ask(cluster, what, *args):
    """By a connection of its own, which ends with the answer."""
    client = cluster.client()
    try:
        return getattr(client, what)(*args)
    finally:
        client.connection_pool.disconnect()


def is_rewriting(cluster):
    return ask(cluster, "info", "persistence")["aof_rewrite_in_progress"] == 1


def await_log(cluster):
    await_event("the log counts", lambda: not is_rewriting(cluster))


def switch_off(cluster):
    before = cluster.log().count("the WAL is off")
    ask(cluster, "config_set", "appendonly", "no")
    await_event("the log is closed", lambda: cluster.log().count("the WAL is off") > before)


def setting(cluster, name="appendonly"):
    return ask(cluster, "config_get", name)[name]


class Writer(threading.Thread):
    """MSETs the same number to keys of all shards, one after the other, until the connection breaks."""

    def __init__(self, cluster, name):
        super().__init__()
        self.client = cluster.client()
        self.keys = [f"{name}.{i}" for i in range(WIDTH)]
        self.answered = self.refused = 0
        self.start()

    def run(self):
        with contextlib.suppress(redis.ConnectionError):
            n = 0
            while True:
                n += 1
                try:
                    self.client.mset(dict.fromkeys(self.keys, n))
                    self.answered = n
                except redis.ResponseError:
                    self.refused += 1

    def check(self, cluster, since):
        """All or nothing of each MSET, and of those that were answered after `since` all."""
        found = set(cluster.client().mget(self.keys))
        assert len(found) == 1, f"a half of an MSET: {found}"
        value = int(found.pop() or 0)
        assert since <= value <= self.answered + self.refused + 1


@pytest.mark.parametrize("mode", MODES)
def test_no_to_yes_and_back(make_cluster, mode):
    cluster = make_cluster(shards=3, enable_debug_command="yes", appendfsync=mode)
    before = fill(cluster)
    client = cluster.client()
    assert client.config_set("appendonly", "yes") and setting(cluster) == "yes"
    assert client.save()
    assert client.info("persistence")["aof_enabled"] == 1 and not is_rewriting(cluster)
    assert digest(cluster) == before and logs(cluster) == ["wal"]
    client.mset({f"after{i}": i for i in range(50)})
    client.execute_command("DEBUG", "RELOAD")
    before = digest(cluster)
    cluster.settings["appendonly"] = "yes"
    assert cluster.stop() == 0
    cluster.start_again()
    assert digest(cluster) == before
    client = cluster.client()
    switch_off(cluster)
    assert client.set("late", 1) and client.save() and "wal" not in logs(cluster)
    assert cluster.stop() == 0
    cluster.start_again()
    assert cluster.client().get("late") == "1", "nothing stale is read"
    assert "the WAL was disabled earlier, and its old files are in" in cluster.log()
    assert cluster.stop() == 0
    (cluster.directory / "dump.rdb").unlink()
    (cluster.directory / "wal").rename(cluster.directory / "empty")
    next(cluster.directory.glob("wal.off-*")).rename(cluster.directory / "wal")
    cluster.start_again()
    assert digest(cluster) == before
    assert cluster.stop() == 0


def is_replaced(cluster, before):
    """A kill during a start counts as a failure, and many of them add up to a delay of a minute. That is cut short."""
    now = cluster.slot("worker", before["slot"])
    if now["state"] == "backoff":
        cluster.ctl("restart", "worker", str(before["slot"]), check=False)
    return now["generation"] > before["generation"]


@pytest.mark.real_time("races")
@pytest.mark.parametrize("mode", ["always", "everysec"])
def test_workers_killed_meanwhile(make_cluster, mode):
    """At any moment; every answer stays true, and when the log counts it holds everything."""
    rng = seeded()
    cluster = make_cluster(shards=2, proxies=2, enable_debug_command="yes", appendfsync=mode)
    cluster.expect_errors(r"checkpoint abandoned because", r"cannot create its WAL", r"cannot enable the WAL")
    load = cluster.load(clients=20, probes=1, fill=5000, patience=60, mix="mset=3,set=3,get=3,incr=3").await_running()
    whole = 0
    for i in range(long_or_short(60, 6)):
        cluster.client().config_set("appendonly", "yes")
        killed = []
        for _ in range(rng.randrange(3)):
            time.sleep(rng.random() * 0.05)  # the moment is what is random here
            with contextlib.suppress(AssertionError, ProcessLookupError):  # one is being replaced
                killed.append(cluster.kill("worker", rng.randrange(2))[0])
        for before in killed:
            await_event("the worker is replaced", lambda slot=before: is_replaced(cluster, slot))
        load.await_progress(20)
        await_log(cluster)
        whole += setting(cluster) == "yes"
        if i % 2 and setting(cluster) == "yes":
            switch_off(cluster)
        cluster.client().config_set("appendonly", "no")
        load.await_progress(20)
    assert whole > 0
    cluster.client().config_set("appendonly", "yes")
    load.stop_clean()
    assert cluster.client().save()
    before = digest(cluster)
    cluster.settings["appendonly"] = "yes"
    assert cluster.stop() == 0
    cluster.start_again()
    assert digest(cluster) == before
    assert cluster.stop() == 0


@pytest.mark.real_time("races")
def test_the_end_of_everything_meanwhile(make_cluster):
    """SIGKILL to all processes at a random moment. Once the log counted, what was answered since is there; before, there
    is nothing; and never a half of an MSET."""
    rng = seeded()
    outcomes = set()
    for i in range(long_or_short(60, 8)):
        cluster = make_cluster(shards=3, proxies=2, appendfsync="always", checkpoint_rate="2mb")
        client = cluster.client()
        client.mset({f"k{n}": "v" * 50 for n in range(3000)})
        writers = [Writer(cluster, f"w{n}") for n in range(4)]
        counters = [Counter(cluster, f"n{n}") for n in range(4)]
        client.config_set("appendonly", "yes")
        if i % 2:
            await_log(cluster)
        counted = [c.answered for c in counters] if not is_rewriting(cluster) else None
        written = [w.answered for w in writers] if counted else None
        time.sleep(rng.random() * 0.2)  # the moment is what is random here
        kill_everything(cluster)
        for thread in writers + counters:
            thread.join()
        cluster.settings["appendonly"] = "yes"
        cluster.start_again()
        client = cluster.client()
        is_there = client.dbsize() > 0
        outcomes.add(is_there)
        assert is_there or counted is None
        if is_there:
            assert client.mget([f"k{n}" for n in range(3000)]) == ["v" * 50] * 3000
            for n, c in enumerate(counters):
                assert int(client.get(c.name_of_key) or 0) in ((c.answered, c.answered + 1) if counted else
                                                               range(c.answered + 2)), n
            for n, w in enumerate(writers):
                w.check(cluster, written[n] if written else 0)
        assert cluster.stop() == 0
    assert True in outcomes


@pytest.mark.real_time("races")
def test_a_crash_meanwhile(make_cluster):
    """SIGSEGV before its shard is saved: that loses the shard, as without a log, and ends the attempt."""
    cluster = make_cluster(shards=2, checkpoint_rate="20kb")
    cluster.expect_errors(r".")
    client = cluster.client()
    here, there = cluster.keys_on(0, 1)[0], cluster.keys_on(1, 1)[0]
    pipe = client.pipeline(transaction=False)
    for i in range(2000):
        pipe.set(f"k{i}", "v" * 100)
    pipe.mset({here: 1, there: 1})
    pipe.execute()
    client.config_set("appendonly", "yes")
    await_event("shard 1 is being saved", lambda: float(client.info("persistence")["current_save_perc"]) > 0)
    slot, _ = cluster.kill("worker", 1, signal.SIGSEGV)
    cluster.await_successor(slot)
    await_event("the setting tells the truth", lambda: setting(cluster) == "no")
    await_event("nothing is left", lambda: logs(cluster) == [])
    assert client.get(here) == "1"
    client.mset({here: 2, there: 2})
    client.config_set("checkpoint-rate", "0")
    client.config_set("appendonly", "yes")
    assert client.save() and logs(cluster) == ["wal"]
    assert cluster.stop() == 0


def test_a_disk_that_refuses(make_cluster):
    """There is no log then, and clients are served."""
    cluster = make_cluster(shards=2, checkpoint_rate="100kb")
    cluster.expect_errors(r"cannot be written", r"has failed", r"cannot create its WAL", r"cannot enable the WAL")
    client = cluster.client()
    client.mset({f"k{n}": "v" * 20000 for n in range(200)})
    client.config_set("save", "900 1", "appendonly", "yes")
    await_event("both shards save", lambda: len(list(cluster.directory.glob("wal.new/*/checkpoint.new"))) == 2)
    resource.prlimit(cluster.pid("worker", 1), resource.RLIMIT_FSIZE, (0, resource.RLIM_INFINITY))
    await_event("it is given up", lambda: setting(cluster) == "no")
    assert setting(cluster, "save") == "900 1"
    await_event("nothing is left", lambda: logs(cluster) == [])
    assert client.mset({f"k{n}": 1 for n in range(200)}) and client.dbsize() == 200
    assert client.info("persistence")["aof_last_write_status"] == "ok"


def test_what_is_answered_before_it_counts(make_cluster):
    cluster = make_cluster(shards=2, checkpoint_rate="1kb")  # hours
    client = cluster.client()
    client.mset({f"k{n}": "v" * 1000 for n in range(2000)})
    client.config_set("appendonly", "yes")
    assert is_rewriting(cluster) and client.info("persistence")["aof_enabled"] == 1
    assert client.execute_command("WAITAOF", 1, 0, 50) == [0, 0]
    with pytest.raises(redis.ResponseError, match="Errors trying to SHUTDOWN"):
        client.execute_command("SHUTDOWN")
    await_event("the new log is begun", lambda: logs(cluster) == ["wal.new"])
    client.config_set("appendonly", "no")
    await_event("nothing is left", lambda: logs(cluster) == [])
    assert not is_rewriting(cluster)
    client.config_set("appendonly", "yes")
    client.config_set("appendonly", "no")
    client.config_set("appendonly", "yes")
    client.config_set("checkpoint-rate", "0")
    assert client.execute_command("WAITAOF", 1, 0, 60000) == [1, 0]
    assert client.dbsize() == 2000
    assert cluster.stop() == 0


def test_a_log_from_before(make_cluster):
    """One that was turned off ends where a new one counts, and is kept."""
    cluster = make_cluster(shards=2, appendonly="yes")
    cluster.client().set("old", 1)
    switch_off(cluster)
    cluster.client().delete("old")
    cluster.client().set("new", 1)
    cluster.client().config_set("appendonly", "yes")
    assert cluster.client().save()
    assert len(logs(cluster)) == 2 and logs(cluster)[0] == "wal"
    cluster.settings["appendonly"] = "yes"
    assert cluster.stop() == 0
    cluster.start_again()
    assert cluster.client().keys() == ["new"]
    assert cluster.stop() == 0
    (cluster.directory / "wal").rename(cluster.directory / "unwanted")
    (cluster.directory / re.search(r"the old WAL is kept in (\S+)", cluster.log())[1]).rename(cluster.directory / "wal")
    cluster.start_again()
    assert cluster.client().keys() == ["old"] and cluster.stop() == 0


def test_the_configuration_file(make_cluster):
    """SIGHUP follows it, and CONFIG REWRITE tells it what a client has set."""
    cluster = make_cluster(shards=2, config="[server]\nappendonly = no\n")
    client = cluster.client()
    client.set("a", 1)
    path = cluster.directory / "bulkhead.conf"
    path.write_text("[server]\nappendonly = yes\n")
    cluster.ctl("reload")
    assert client.save() and logs(cluster) == ["wal"]
    switch_off(cluster)
    assert client.config_rewrite() and "appendonly = no" in path.read_text()
    # A SAVE just before the switch may be repeated to the RDB file. Switching back would end that with an error.
    await_event("no save is under way", lambda: not is_rewriting(cluster))
    client.config_set("appendonly", "yes")
    assert client.config_rewrite() and client.save()
    cluster.config = path.read_text()
    assert cluster.stop() == 0
    cluster.start_again()
    assert cluster.client().get("a") == "1"
    assert cluster.stop() == 0


def test_kept_memory_and_another_value(service):  # noqa: F811  pylint: disable=redefined-outer-name
    """The service is restarted with the setting changed: no data is lost, in either direction."""
    cluster = service(shards=2, enable_debug_command="yes")
    before = fill(cluster)
    for value in ("yes", "no", "yes"):
        assert cluster.stop() == 0
        cluster.settings["appendonly"] = value
        cluster.start_again()
        assert starts(cluster) == ["warm", "warm"] and digest(cluster) == before
        assert setting(cluster) == value
        assert cluster.client().save()
        assert ("wal" in logs(cluster)) == (value == "yes")
    cluster.manager.forget()
    kill_everything(cluster)
    cluster.start_again()
    assert digest(cluster) == before
    assert cluster.stop() == 0


@pytest.mark.real_time("races")
def test_supervisors_killed_meanwhile(service):  # noqa: F811  pylint: disable=redefined-outer-name
    """Whatever the last one was at, the next one brings it to its end."""
    rng = seeded()
    cluster = service(shards=4, proxies=2, enable_debug_command="yes", checkpoint_rate="5mb")
    cluster.expect_errors(r"killed by SIGKILL")
    load = cluster.load(clients=20, reconnect=True, fill=5000, mix="mset=5,mget=4,set=4,get=3,incr=5").await_running()
    for i in range(long_or_short(60, 8)):
        value = ("yes", "no")[i % 2]
        cluster.client().config_set("appendonly", value)
        time.sleep(rng.random() * 0.15)  # the moment is what is random here
        kill_all(cluster, rng)
        cluster.settings["appendonly"] = value if rng.random() < 0.7 else "yes"
        cluster.start_again()
        assert starts(cluster) == ["warm"] * 4
        load.await_progress(20)
    load.stop_clean()
    cluster.client().config_set("appendonly", "yes")
    assert cluster.client().save()
    before = digest(cluster)
    cluster.manager.forget()
    cluster.settings["appendonly"] = "yes"
    kill_everything(cluster)
    cluster.start_again()
    assert not cluster.status()["took_over"] and digest(cluster) == before
    assert cluster.stop() == 0


@pytest.mark.skipif(not long_or_short(True, False), reason="moves gigabytes")
def test_a_string_that_is_too_long_for_the_log(make_cluster):
    """It is refused with a log, and the log is refused with it; the other data stays."""
    cluster = make_cluster(shards=1, appendonly="no", script_memory="3gb", proto_max_bulk_len="1gb")
    cluster.expect_errors(r"longer than 512 MiB", r"appendonly", r"cannot create its WAL")
    client = cluster.client()
    client.set("k", 1)
    client.setrange("x", 513 << 20, "a")
    client.config_set("proto-max-bulk-len", "512mb")
    client.config_set("appendonly", "yes")
    await_event("it is set back", lambda: client.config_get("appendonly") == {"appendonly": "no"})
    assert client.delete("x") == 1
    client.config_set("appendonly", "yes")
    assert client.execute_command("WAITAOF", 1, 0, 0) == [1, 0]
    with pytest.raises(redis.ResponseError, match="too large to be stored"):
        client.eval("return redis.call('set', KEYS[1], ('x'):rep(2^20):rep(513))", 1, "x")
    assert client.keys() == ["k"]
    client.config_set("appendonly", "no")  # descriptors are compared with those of the start
