"""A shard that is frozen or down does not affect the others, and operators and clients are told about it."""
import os
import re
import select
import signal
import time

import pytest

import harness
from harness import await_event, receive, resp
from support.processes import Outage

NOT_EXECUTED = "-LOADING shard unavailable, command not executed"
MAY_TAKE_EFFECT = "-WORKERLOST shard unavailable, command may still take effect"


def replies(connection, count):
    """The next `count` one-line replies."""
    return receive(connection, lambda data: data.count(b"\r\n") >= count).decode().splitlines()


def ask(connection, *commands):
    connection.sendall(b"".join(resp(*command) for command in commands))
    return replies(connection, len(commands))


def health(cluster):
    done = cluster.ctl("health", check=False)
    return done.returncode, done.stdout


# ---- status ----------------------------------------------------------------------------------------------------


def test_status_has_keys_memory_and_throughput_of_each_shard(make_cluster):
    cluster = make_cluster(shards=2)
    client = cluster.client()
    keys = cluster.keys_on(1, 3)
    client.mset({key: "x" * 1000 for key in keys[1:]})
    client.set(keys[0], "v")
    client.set(keys[1], "x" * (4 << 20))
    before = cluster.slot("worker", 1)["ops"]
    for _ in range(100):
        client.get(keys[0])  # served by the proxy
    assert cluster.slot("worker", 1)["ops"] == before + 100
    await_event("a rate", lambda: client.get(keys[0]) and cluster.slot("worker", 1)["ops_per_sec"] > 0)
    await_event("its memory", lambda: cluster.slot("worker", 1)["used_memory"] > 4 << 20)
    assert [cluster.slot("worker", shard)["keys"] for shard in range(2)] == [0, 3]
    assert re.search(r"^shard +keys +memory MiB +ops/s\n0 +0 +[\d.]+ +\d+\n1 +3 +[\d.]+ +\d+$", cluster.ctl("status"), re.M)
    await_event("it is healthy", lambda: health(cluster) == (0, "ok\n"))


def test_a_frozen_worker_is_reported(make_cluster):
    cluster = make_cluster(shards=2, worker_stall_ms=600000)
    slot, _ = cluster.kill("worker", 0, signal.SIGSTOP)
    await_event("INFO says so", lambda: cluster.shard_info(0)["state"] == "frozen")
    status = cluster.status()
    assert (status["state"], status["health"], cluster.slot("worker", 0)["state"]) == ("ready", "degraded", "frozen")
    assert cluster.ctl("status").startswith("degraded: ")
    code, text = health(cluster)
    assert code == 1 and text.startswith("degraded\n") and "worker 0: frozen" in text
    os.kill(slot["pid"], signal.SIGCONT)
    await_event("it is healthy", lambda: health(cluster)[0] == 0 and cluster.shard_info(0)["state"] == "up")


def test_a_busy_worker_is_reported_and_not_killed_as_frozen(make_cluster):
    cluster = make_cluster(shards=1, worker_frozen_ms=1, shard_timeout_ms=1, worker_stall_warn_ms=200,
                           worker_stall_ms=600000, enable_debug_command="yes", core_dump="no")
    cluster.expect_errors(r"worker 0", "WORKERLOST", "COLD START")
    sleeper = cluster.connect()
    sleeper.sendall(resp("DEBUG", "SLEEP", 600))
    await_event("it has been busy for a while", lambda: cluster.slot("worker", 0)["still_ms"] >= 600)
    slot = cluster.slot("worker", 0)
    assert (slot["state"], slot["generation"], cluster.shard_info(0)["state"]) == ("stalled", 1, "stalled")
    assert health(cluster)[0] == 1
    cluster.kill_slot(slot, signal.SIGSEGV)
    cluster.await_successor(slot)


# ---- a frozen worker -------------------------------------------------------------------------------------------


def test_a_frozen_worker_is_replaced_without_errors(make_cluster):
    """Its unsynced part of an MSET keeps the other shards' WALs from becoming durable until it is replaced."""
    cluster = make_cluster(shards=4, appendonly="yes", worker_frozen_ms=None, worker_stall_ms=600000)
    cluster.expect_errors(r"worker 0 .*frozen")
    client = cluster.client()
    keys = [cluster.keys_on(shard, 1)[0] for shard in range(4)]
    client.mset(dict.fromkeys(keys, 1))
    slot, _ = cluster.kill("worker", 0, signal.SIGSTOP)
    assert client.mset(dict.fromkeys(keys, 2)) and client.incr(keys[1]) == 3
    assert client.execute_command("WAITAOF", 1, 0, 0) == [1, 0]
    assert cluster.await_successor(slot)["start"] == "warm"
    assert client.mget(keys) == ["2", "3", "2", "2"]
    # By the supervisor's count, which leaves out the time that the whole machine stalls.
    frozen_ms = re.search(r"^cause +frozen by a signal or a debugger for (\d+) ms; killed by SIGKILL$",
                          cluster.ctl("crash", "show", "1"), re.M).group(1)
    assert 1000 <= int(frozen_ms) < 1500


# ---- a shard that is down --------------------------------------------------------------------------------------


def test_requests_to_an_absent_shard_have_a_deadline(make_cluster, tmp_path):
    outage = Outage(make_cluster, tmp_path, shards=2, shard_timeout_ms=0)
    cluster, client = outage.cluster, outage.cluster.client()
    (there, queue, empty, renamed), (here, source) = cluster.keys_on(0, 4), cluster.keys_on(1, 2)
    client.set(source, "v")
    waiter, impatient, shared, renamer = (cluster.connect() for _ in range(4))
    waiter.sendall(resp("BLPOP", queue, 0))
    impatient.sendall(resp("BLPOP", empty, 0))
    await_event("both are blocked", lambda: client.info("clients")["blocked_clients"] == 2)
    outage.begin(0)
    await_event("the proxy knows", lambda: cluster.shard_info(0)["state"] == "down")
    parked = client.info("bulkhead")["parked_commands"]
    renamer.sendall(resp("RENAME", source, renamed))
    await_event("RENAME waits in the proxy", lambda: client.info("bulkhead")["parked_commands"] > parked)
    shared.sendall(resp("INCR", there) + resp("STRLEN", there) + resp("INCR", here))
    await_event("the healthy shard has run its part", lambda: client.get(here) == "1")

    client.config_set("shard-timeout-ms", 1)
    assert replies(shared, 3) == [NOT_EXECUTED, NOT_EXECUTED, ":1"]
    assert replies(renamer, 1) == [NOT_EXECUTED]
    assert ask(shared, ("INCR", there), ("MSET", there, 7, here, 7), ("INCR", here)) == [NOT_EXECUTED, NOT_EXECUTED, ":2"]
    client.client_unblock(max(int(c["id"]) for c in client.client_list()
                              if c["addr"].endswith(f":{impatient.getsockname()[1]}")))
    assert replies(impatient, 1) == []
    assert client.info("clients")["blocked_clients"] == 1

    outage.end(0)
    await_event("the proxy knows", lambda: cluster.shard_info(0)["state"] == "up")
    assert ask(shared, ("INCR", there), ("EXISTS", renamed), ("RPUSH", queue, "job"), ("RPUSH", empty, "kept")) == \
        [":1", ":0", ":1", ":1"]
    assert replies(waiter, 5)[-1] == "job"
    assert ask(shared, ("LLEN", empty)) == [":1"]


def test_a_write_that_has_failed_does_not_run_when_the_shard_returns(make_cluster, tmp_path):
    """Only a split command does, because the other shard has run its part."""
    outage = Outage(make_cluster, tmp_path, shards=2, shard_timeout_ms=0)
    cluster, client = outage.cluster, outage.cluster.client()
    (there, split), (here,) = cluster.keys_on(0, 2), cluster.keys_on(1, 1)
    requests = [([["SET", there, 1]], NOT_EXECUTED),
                ([["EVAL", "return redis.call('SET', KEYS[1], 1)", 1, there]], NOT_EXECUTED),
                ([["MULTI"], ["SET", there, 1], ["EXEC"]], "-EXECABORT Transaction discarded because of: " + NOT_EXECUTED[1:]),
                ([["MULTI"], ["LLEN", there], ["EXEC"]], NOT_EXECUTED),
                ([["MSET", split, 1, here, 1]], MAY_TAKE_EFFECT)]
    outage.begin(0)
    links = [cluster.connect() for _ in requests]
    for link, (commands, _) in zip(links, requests):
        link.sendall(b"".join(resp(*command) for command in commands))
    await_event("all are queued", lambda: {"set", "eval", "mset"} <= set(names := [c["cmd"] for c in client.client_list()]) and
                names.count("exec") == 2)
    client.config_set("shard-timeout-ms", 1)
    for link, (commands, error) in zip(links, requests):
        assert replies(link, len(commands))[-1] == error
    outage.end(0)
    await_event("the proxy knows", lambda: cluster.shard_info(0)["state"] == "up")
    assert ask(links[0], ("INCRBY", there, 0), ("INCRBY", split, 0), ("INCRBY", here, 0)) == [":0", ":1", ":1"]


@pytest.mark.parametrize("first", [0, 1])
def test_a_split_write_that_has_failed_does_not_pass_a_later_write(make_cluster, tmp_path, first):
    outage = Outage(make_cluster, tmp_path, shards=2, proxies=2, shard_timeout_ms=0)
    cluster, client = outage.cluster, outage.cluster.client()
    (there,), (here,) = cluster.keys_on(0, 1), cluster.keys_on(1, 1)
    links = cluster.connect_to_proxies(1)
    (early,), (late,) = links[first], links[1 - first]
    increment = ("INCRBY", there, 10)

    def is_queued():
        """A proxy refuses it until its next tick has applied the setting."""
        late.sendall(resp(*increment))
        return not select.select([late], [], [], 0.3)[0] or replies(late, 1) != [NOT_EXECUTED]

    outage.begin(0)
    early.sendall(resp("MSET", there, 1, here, 1))
    await_event("it is queued", lambda: "mset" in [c["cmd"] for c in client.client_list()])
    client.config_set("shard-timeout-ms", 1)
    assert replies(early, 1) == [MAY_TAKE_EFFECT]
    client.config_set("shard-timeout-ms", 0)
    await_event("the later write is queued", is_queued)
    outage.end(0)
    reply = replies(late, 1)
    assert (ask(late, increment) if reply == [NOT_EXECUTED] else reply) == [":11"]


def test_a_write_whose_reply_died_with_its_worker_is_not_denied(make_cluster, tmp_path):
    state = tmp_path / "disk"
    state.write_text("g")
    outage = Outage(make_cluster, tmp_path, shards=1, shard_timeout_ms=1, appendonly="yes", appendfsync="always", environment={
        "LD_PRELOAD": str(harness.TOOLS / "stalled_disk.so"), "BULKHEAD_DISK_STATE": str(state), "BULKHEAD_FAULTY_DIR": str(tmp_path)})
    cluster, link = outage.cluster, outage.cluster.connect()
    with open(state, "r+b", buffering=0) as file:
        os.pwrite(file.fileno(), b"s", 0)
        link.sendall(resp("INCR", "n"))
        await_event("it has been executed", lambda: cluster.client().info("keyspace"))
        outage.begin(0)
        assert replies(link, 1) == [MAY_TAKE_EFFECT]
        os.pwrite(file.fileno(), b"g", 0)
    outage.end(0)
    await_event("it was kept", lambda: ask(link, ("INCRBY", "n", 0)) == [":1"])


def test_a_blocking_command_that_has_failed_pops_nothing(make_cluster, tmp_path):
    outage = Outage(make_cluster, tmp_path, shards=2, shard_timeout_ms=0)
    cluster, client = outage.cluster, outage.cluster.client()
    (queue,) = cluster.keys_on(0, 1)
    client.rpush(queue, "job")
    outage.begin(0)
    consumer = cluster.connect()
    consumer.sendall(resp("BLPOP", queue, 0))
    await_event("it is queued", lambda: any(c["cmd"] == "blpop" for c in client.client_list()))
    client.config_set("shard-timeout-ms", 1)
    assert replies(consumer, 1) == [] and harness.is_closed(consumer)
    outage.end(0)
    await_event("the proxy knows", lambda: cluster.shard_info(0)["state"] == "up")
    assert client.llen(queue) == 1
    assert client.blpop(queue) == (queue, "job")


def test_a_transaction_that_only_reads_gets_an_error_that_clients_retry(make_cluster, tmp_path):
    """A Celery worker sends one whenever it connects."""
    outage = Outage(make_cluster, tmp_path, shards=2, shard_timeout_ms=1)
    (there,), (here,) = outage.cluster.keys_on(0, 1), outage.cluster.keys_on(1, 1)
    outage.begin(0)
    link = outage.cluster.connect()
    assert ask(link, ["LLEN", there]) == [NOT_EXECUTED]
    for other in there, here:
        assert ask(link, ["MULTI"], ["LLEN", there], ["LLEN", other], ["EXEC"], ["LLEN", here])[3:] == [NOT_EXECUTED, ":0"]
        assert ask(link, ["MULTI"], ["LLEN", there], ["LPOP", other], ["EXEC"])[3].startswith("-EXECABORT")
    outage.end(0)


def test_a_transaction_is_not_called_discarded_after_a_leading_command_has_run(make_cluster, tmp_path):
    outage = Outage(make_cluster, tmp_path, shards=2, shard_timeout_ms=0)
    (there,), link = outage.cluster.keys_on(0, 1), outage.cluster.connect()
    outage.begin(0)
    for timeout_ms in 2, 1:
        link.sendall(b"".join(resp(*line.split()) for line in (
            "MULTI", f"CONFIG SET shard-timeout-ms {timeout_ms}", f"SET {there} 1", "PING", "EXEC")))
        assert replies(link, 8)[4:] == ["*3", "+OK", NOT_EXECUTED, "+PONG"]
    assert ask(link, ["MULTI"], ["SLOWLOG", "LEN"], ["SET", there, 1], ["EXEC"])[3].startswith("-EXECABORT")
    outage.end(0)


def test_waitaof_waits_for_an_absent_shard_only_after_writing_to_it(make_cluster, tmp_path):
    outage = Outage(make_cluster, tmp_path, shards=2, appendonly="yes")
    cluster, client = outage.cluster, outage.cluster.client()
    (there,), (here,) = cluster.keys_on(0, 1), cluster.keys_on(1, 1)
    reader, earlier, writer = (cluster.connect() for _ in range(3))

    def waitaof(connection, timeout_ms):
        connection.sendall(resp("WAITAOF", 1, 0, timeout_ms))
        return replies(connection, 3)[1]
    assert ask(earlier, ("INCR", there)) + [waitaof(earlier, 0)] == [":1", ":1"]
    client.config_set("appendfsync", "no")
    assert ask(writer, ("INCR", there)) == ask(reader, ("STRLEN", there), ("INCRBY", here, 2))[1:] == [":2"]
    outage.begin(0)
    client.config_set("appendfsync", "always")
    assert waitaof(reader, 0) == waitaof(earlier, 0) == ":1"
    assert waitaof(writer, 50) == ":0"
    outage.end(0)
    assert waitaof(writer, 0) == ":1"


@pytest.mark.parametrize("prefix", ["", "S"])
def test_a_refused_subscription_is_undone_on_the_running_shards_too(make_cluster, tmp_path, prefix):
    outage = Outage(make_cluster, tmp_path, shards=2, shard_timeout_ms=0)
    cluster, client = outage.cluster, outage.cluster.client()
    (there,), (silent, busy) = cluster.keys_on(0, 1), cluster.keys_on(1, 2)
    kept, closed = cluster.connect(), cluster.connect()
    outage.begin(0)
    kept.sendall(resp(prefix + "SUBSCRIBE", silent, there))
    await_event("it waits", lambda: client.info("clients")["pubsub_clients"] == 1)
    closed.sendall(resp(prefix + "SUBSCRIBE", busy, there))
    await_event("a message is queued", lambda: client.execute_command(prefix + "PUBLISH", busy, "early") == 1)

    client.config_set("shard-timeout-ms", 1)
    assert replies(kept, 1) == [NOT_EXECUTED]
    assert ask(kept, ("STRLEN", silent)) == [":0"]
    assert closed.makefile().read().startswith(NOT_EXECUTED)
    assert client.info("clients")["pubsub_clients"] == 0
    outage.end(0)


def test_subscription_changes_that_time_out_leave_a_usable_connection(make_cluster, tmp_path):
    outage = Outage(make_cluster, tmp_path, shards=2, shard_timeout_ms=0)
    cluster, client = outage.cluster, outage.cluster.client()
    (there,), (here,) = cluster.keys_on(0, 1), cluster.keys_on(1, 1)
    joiner, matcher, leaver, tracker, batcher = (cluster.connect() for _ in range(5))
    leaver.sendall(resp("SUBSCRIBE", there))
    assert replies(leaver, 6)[-1] == ":1"
    outage.begin(0)
    joiner.sendall(resp("SUBSCRIBE", there))
    matcher.sendall(resp("PSUBSCRIBE", "*"))
    leaver.sendall(resp("UNSUBSCRIBE"))
    tracker.sendall(resp("CLIENT", "TRACKING", "ON", "BCAST"))
    batcher.sendall(resp("MULTI") + resp("SUBSCRIBE", there) + resp("PING") + resp("EXEC"))
    await_event("all wait", lambda: [client.info("clients")[f"{n}_clients"] for n in ("pubsub", "tracking")] == [3, 1] and
                any(c["cmd"] == "unsubscribe" for c in client.client_list()))
    await_event("a message is held for the pattern", lambda: client.publish(here, "early") == 1)

    client.config_set("shard-timeout-ms", 1)
    assert replies(joiner, 1) == replies(matcher, 1) == replies(tracker, 1) == [NOT_EXECUTED]
    assert replies(leaver, 6)[2::3] == ["unsubscribe", ":0"]
    assert replies(batcher, 6)[3:] == ["*2", NOT_EXECUTED, "+PONG"]
    for connection in joiner, matcher, leaver, tracker, batcher:
        assert ask(connection, ("STRLEN", here), ("CLIENT", "GETREDIR")) == [":0", ":-1"]
    joiner.sendall(resp("SUBSCRIBE", here))
    assert replies(joiner, 6)[4:] == [here, ":1"]

    outage.end(0)
    await_event("the proxy knows", lambda: cluster.shard_info(0)["state"] == "up")
    await_event("the shard counts no subscriber", lambda: client.pubsub_numsub(there) == [(there, 0)])
    cluster.ctl("restart", "proxy", "0")  # a reply that is still open would cost the subscribers
    assert client.publish(here, "late") == 1 and replies(joiner, 7)[-1] == "late"


def test_a_save_that_times_out_is_not_a_success(make_cluster, tmp_path):
    outage = Outage(make_cluster, tmp_path, shards=2, shard_timeout_ms=0)
    cluster, client = outage.cluster, outage.cluster.client()
    client.set(cluster.keys_on(0, 1)[0], "v")
    outage.begin(0)
    cluster.expect_errors("cannot save .*a shard is unavailable")
    saver, stopper = cluster.connect(), cluster.connect()
    saver.sendall(resp("SAVE"))
    stopper.sendall(resp("SHUTDOWN", "SAVE"))
    await_event("both wait", lambda: {"save", "shutdown"} <= {c["cmd"] for c in client.client_list()})
    client.config_set("shard-timeout-ms", 1)
    assert replies(saver, 1) == ["-LOADING shard 0 is unavailable; see bulkheadctl health"]
    assert replies(stopper, 1) == ["-ERR Errors trying to SHUTDOWN. Check logs."]
    outage.end(0)


def test_migrate_has_the_same_deadline(make_cluster, tmp_path):
    outage = Outage(make_cluster, tmp_path, shards=2, shard_timeout_ms=0)
    cluster, client = outage.cluster, outage.cluster.client()
    (there,), (here,) = cluster.keys_on(0, 1), cluster.keys_on(1, 1)
    client.mset({there: 1, here: 1})
    outage.begin(0)
    mover, migrate = cluster.connect(), ("MIGRATE", "127.0.0.1", cluster.port, "", 9, 60000, "KEYS")
    mover.sendall(resp(*migrate, here, there))
    await_event("it waits", lambda: any(c["cmd"] == "migrate" for c in client.client_list()))
    client.config_set("shard-timeout-ms", 1)
    assert replies(mover, 1) == ask(mover, (*migrate, there)) == [NOT_EXECUTED]
    outage.end(0)
    await_event("the proxy knows", lambda: cluster.shard_info(0)["state"] == "up")
    assert ask(cluster.connect(), ("EXISTS", there, here), (*migrate, there, here)) == [":2", "+OK"]
    assert cluster.stop() == 0  # an idle migrator would stay for 10 s


def test_a_full_queue_does_not_delay_timeouts_on_other_shards(make_cluster, tmp_path):
    """The timeout of a blocking command is a cancellation that goes through its shard's queue."""
    outage = Outage(make_cluster, tmp_path, shards=2, shard_timeout_ms=0, ring_bytes=65536)
    cluster, client = outage.cluster, outage.cluster.client()
    (there,), (here,) = cluster.keys_on(0, 1), cluster.keys_on(1, 1)
    waiters = [cluster.connect() for _ in range(100)]
    for waiter in waiters:
        waiter.sendall(resp("BLPOP", there, 0))
    await_event("they are blocked", lambda: client.info("clients")["blocked_clients"] == len(waiters))
    outage.begin(0)
    parked = client.info("bulkhead")["parked_commands"]
    cluster.connect().sendall(resp("LLEN", there) * 1000)
    await_event("the queue is full", lambda: client.info("bulkhead")["parked_commands"] > parked)
    for waiter in waiters:
        waiter.close()
    await_event("they are gone", lambda: client.info("clients")["blocked_clients"] == 0)
    assert ask(cluster.connect(), ("BLPOP", here, 0.01)) == ["*-1"]
    outage.end(0)


def test_a_script_without_keys_avoids_the_absent_shard(make_cluster, tmp_path):
    """Even if the other one is occupied."""
    outage = Outage(make_cluster, tmp_path, shards=2, shard_timeout_ms=1, busy_reply_threshold=600000)
    cluster = outage.cluster
    outage.begin(0)
    connection = cluster.connect()
    await_event("the deadline", lambda: ask(connection, ("STRLEN", cluster.keys_on(0, 1)[0])) == [NOT_EXECUTED])
    cluster.connect().sendall(resp("EVAL", "for i = 1, 2e7 do end", 1, cluster.keys_on(1, 1)[0]))
    for _ in range(20):
        time.sleep(0.005)  # a shard counts as occupied 2 ms into a request
        assert ask(connection, ("EVAL", "return 7", 0)) == [":7"]
    outage.end(0)


def restart_proxy_often(cluster, here):
    for i in range(6):  # a slot has four request segments
        cluster.ctl("restart", "proxy", "0", *["--now"] * (i % 2))
        assert ask(cluster.connect(), ("INCR", here)) == [f":{i + 1}"]


def test_proxies_restart_while_a_shard_is_down(make_cluster, tmp_path):
    """The missing part of a transaction outlasts them all."""
    outage = Outage(make_cluster, tmp_path, shards=2, shard_timeout_ms=0, restart_deadline_ms=600000,
                    shutdown_deadline_ms=600000)
    cluster = outage.cluster
    cluster.expect_errors(r"proxy 0 .*SIGKILL")
    (there,), (here, partner) = cluster.keys_on(0, 1), cluster.keys_on(1, 2)
    client = cluster.client()
    client.mset({there: "old", partner: "old"})
    outage.begin(0)
    writer = cluster.connect()
    writer.sendall(resp("MSET", there, "new", partner, "new"))
    await_event("the healthy shard has run its part", lambda: client.get(partner) == "new")
    client.config_set("shard-timeout-ms", 1)
    assert replies(writer, 1) == [MAY_TAKE_EFFECT]
    restart_proxy_often(cluster, here)
    assert ask(cluster.connect(), ("INCR", there)) == [NOT_EXECUTED]
    outage.end(0)
    await_event("the proxy knows", lambda: cluster.shard_info(0)["state"] == "up")
    assert cluster.client().mget(there, partner) == ["new", "new"]


def test_proxies_restart_while_a_shard_loads(make_cluster, tmp_path):
    throttle = tmp_path / "throttle"
    throttle.touch()
    cluster = make_cluster(shards=2, appendonly="yes", core_dump="no", environment={
        "LD_PRELOAD": str(harness.TOOLS / "disk_trace.so"), "BULKHEAD_SLOW_READS": str(throttle)})
    cluster.expect_errors(r"worker 0 .*SIGSEGV", r"proxy 0 .*SIGKILL")
    keys, (here,) = cluster.keys_on(0, 128), cluster.keys_on(1, 1)
    client = cluster.client()
    for key in keys:
        client.setrange(key, 1 << 20, "end")
    client.save()
    throttle.write_text("on")
    cluster.kill("worker", 0, signal.SIGSEGV)
    await_event("it loads", lambda: cluster.slot("worker", 0)["note"].startswith("loading"))
    restart_proxy_often(cluster, here)
    assert cluster.client().config_set("maxclients", 500)
    assert cluster.slot("worker", 0)["state"] == "loading"
    throttle.write_text("")
    assert cluster.client().exists(*keys) == len(keys)
