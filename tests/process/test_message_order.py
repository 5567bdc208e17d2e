"""One publisher's messages arrive in order across shards (PROTOCOLS 3, "Messages")."""
import itertools
import random
import signal
from concurrent.futures import ThreadPoolExecutor

import pytest

from harness import await_event
from support.cross_shard import SHARDS
from support.processes import stopped
from support.wires import call, connect, pipeline

SCRIPT = "for i = 1, #ARGV, 3 do redis.call(ARGV[i], ARGV[i + 1], ARGV[i + 2]) end"
FORMS = ["sequential", "pipeline", "multi", "script", "mixed"]
# The supervisor must not replace a process that a test has stopped.
NODE = {"shards": SHARDS, "proxies": 2, "worker_stall_ms": 60000}


def as_script(commands):
    return ("EVAL", SCRIPT, "1", commands[0][1], *[word for command in commands for word in command])


def run(wire, form, commands):
    if form == "multi":
        commands = [("MULTI",), *commands, ("EXEC",)]
    elif form == "script":
        commands = [as_script(commands)]
    elif form == "mixed":
        commands = [sent for i, c in enumerate(commands)
                    for sent in ([c], [as_script([c])], [c], [("MULTI",), c, ("EXEC",)])[i % 4]]
    for group in [[c] for c in commands] if form == "sequential" else [commands]:
        pipeline(wire, *group)
        for _ in group:
            wire.read()


def names_on_all_shards(cluster, count):
    names = [cluster.keys_on(shard, 1)[0] for shard in range(SHARDS)]
    return random.Random(1).choices(names, k=count)


def subscribe(cluster, command=("PSUBSCRIBE", "*")):
    """Returns a publisher on proxy 0 and a subscriber on each proxy."""
    (publisher, near), (far, _) = connect(cluster, 2)
    for wire in near, far:
        call(wire, *command)
    return publisher, (near, far)


def expect(subscribers, messages):
    for wire in subscribers:
        assert [wire.read()[-1].decode().strip() for _ in messages] == messages


@pytest.mark.parametrize("appendfsync", ["everysec", "always"])
@pytest.mark.parametrize("form", FORMS)
def test_messages_arrive_in_order(make_cluster, form, appendfsync):
    cluster = make_cluster(**NODE, appendonly="yes", appendfsync=appendfsync)
    publisher, subscribers = subscribe(cluster)
    commands = [("PUBLISH", name, str(i)) for i, name in enumerate(names_on_all_shards(cluster, 40))]
    with stopped(cluster, "proxy", 1):
        run(publisher, form, commands)
    run(publisher, form, commands)
    expect(subscribers, [command[2] for command in commands] * 2)


@pytest.mark.parametrize("form", FORMS)
def test_keyspace_events_arrive_in_order(make_cluster, form):
    cluster = make_cluster(**NODE, notify_keyspace_events="E$")
    writer, subscribers = subscribe(cluster)
    keys = names_on_all_shards(cluster, 40)
    with stopped(cluster, "proxy", 1):
        run(writer, form, [("SET", key, "value") for key in keys])
    expect(subscribers, keys)


@pytest.mark.parametrize("is_declared", [False, True])
def test_events_of_a_scripts_cross_shard_commands_arrive_in_order(make_cluster, is_declared):
    cluster = make_cluster(**NODE, notify_keyspace_events="E$")
    writer, subscribers = subscribe(cluster)
    script = "redis.call('MSET', ARGV[1], 1, ARGV[2], 1) redis.call('MSET', ARGV[3], 1, ARGV[4], 1)"
    for keys in itertools.permutations(cluster.keys_on(shard, 1)[0] for shard in range(SHARDS)):
        call(writer, "EVAL", script, *(("4", *keys) if is_declared else ("0",)), *keys)
        for wire in subscribers:
            events = [wire.read()[-1].decode() for _ in keys]
            assert set(events[:2]) == set(keys[:2])


def test_order_holds_through_a_restart_of_the_subscribers_proxy(make_cluster):
    cluster = make_cluster(**NODE)
    publisher, subscribers = subscribe(cluster)
    names, count = names_on_all_shards(cluster, 40), 0
    with ThreadPoolExecutor() as pool:
        restarts = pool.submit(lambda: [cluster.ctl("restart", "proxy", "1") for _ in range(3)])
        while not restarts.done() and count < 20000:
            call(publisher, "PUBLISH", names[count % len(names)], str(count))
            count += 1
    restarts.result()
    expect(subscribers, [str(i) for i in range(count)])


@pytest.mark.parametrize("command", [("SUBSCRIBE", "__keyevent@0__:set"), ("PSUBSCRIBE", "__keyevent@*"),
                                     ("PSUBSCRIBE", "_?keyevent*"), ("PSUBSCRIBE", "__[k]ey*")])
def test_every_subscription_that_gets_events_has_them_ordered(make_cluster, command):
    cluster = make_cluster(**NODE, notify_keyspace_events="E$")
    writer, subscribers = subscribe(cluster, command)
    keys = names_on_all_shards(cluster, 40)
    run(writer, "pipeline", [("SET", key, "value") for key in keys])
    expect(subscribers, keys)


def test_order_holds_when_messages_overflow_the_ring(make_cluster):
    cluster = make_cluster(**NODE, ring_bytes="64kb")
    publisher, subscribers = subscribe(cluster)
    busy, quiet = (cluster.keys_on(shard, 1)[0] for shard in range(2))
    commands = [("PUBLISH", busy if i % 50 else quiet, f"{i:0500}") for i in range(600)]
    with stopped(cluster, "proxy", 1):
        run(publisher, "pipeline", commands)
    expect(subscribers, [command[2] for command in commands])


def test_a_stalled_shard_delays_other_messages_only_once(make_cluster):
    cluster = make_cluster(**NODE, ring_bytes="64kb")
    (publisher,), (subscriber,) = connect(cluster, 1)
    call(subscriber, "PSUBSCRIBE", "*")
    busy, quiet = (cluster.keys_on(shard, 1)[0] for shard in range(2))
    with stopped(cluster, "proxy", 1):
        run(publisher, "pipeline", [("PUBLISH", busy, "early".ljust(500))] * 600)
        with stopped(cluster, "worker", 0):
            cluster.kill("proxy", 1, signal.SIGCONT)
            early = 0
            for _ in range(3):
                call(publisher, "PUBLISH", quiet, "late")
                while subscriber.read()[-1] != b"late":
                    early += 1
    assert early < 600
    expect([subscriber], ["early"] * (600 - early))
    assert cluster.log().count("shard 0 has not delivered a message") == 1


@pytest.mark.real_time("cpu")
def test_an_undecided_script_does_not_delay_other_shards(make_cluster):
    cluster = make_cluster(**NODE)
    cluster.client().config_set("busy-reply-threshold", 10)
    publisher, subscribers = subscribe(cluster)
    names = [cluster.keys_on(shard, 1)[0] for shard in range(3)]
    script = """for _, name in ipairs(KEYS) do redis.call('publish', name, 'never') end
                redis.log(redis.LOG_WARNING, 'looping') while true do end"""
    publisher.send("EVAL", script, "2", *names[:2])
    await_event("the script has published", lambda: "looping" in cluster.log())
    other = cluster.client()
    assert other.publish(names[2], "now") == 2
    expect(subscribers, ["now"])
    assert "has not delivered a message" not in cluster.log()
    (killer,), _ = cluster.connect_to_proxies(1).values()
    await_event("the script is killed", lambda: killer.send(b"SCRIPT KILL\r\n") and killer.recv(999) == b"+OK\r\n")
