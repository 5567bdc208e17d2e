"""Processes wake only for work, and idle buffers return their pages. Load on the machine can only lower these counts."""
import os
import signal
import time
from pathlib import Path

import pytest

from harness import await_event, receive, resp, status_kib
from support.wakeups import wakeups, write_steadily

pytestmark = pytest.mark.real_time("cpu")


def system_calls(pid, kind):
    return int(dict(line.split(": ") for line in Path(f"/proc/{pid}/io").read_text().splitlines())[kind])


def expect(connection, text):
    assert text in receive(connection, lambda data: text in data)


def sleeps(pid):
    """Returns true if the process does not wake for five ticks."""
    before = wakeups(pid)
    time.sleep(0.5)
    return wakeups(pid) == before


def test_a_lone_write_wakes_each_thread_of_its_worker_once(make_cluster):
    """Under appendfsync no, the WAL's thread has no timeout that could hide a lost wake-up."""
    node = make_cluster(shards=1, config="appendonly = yes\nappendfsync = no\n")
    client, worker, writes = node.client(), node.pid("worker"), 200
    files = list(node.directory.glob("wal/shard-0/*.log"))
    began, before = time.monotonic(), wakeups(worker)
    for i in range(writes):
        value = b"<value %d>" % i
        client.set("key", value)
        await_event("the write is in the file", lambda: any(value in f.read_bytes() for f in files), every=0.001 * (i % 8))
    assert wakeups(worker) - before < 2.5 * writes + 20 * (time.monotonic() - began)


def test_doorbells_are_not_read(make_cluster):
    node = make_cluster(shards=1, spin_usec=0)
    client, pids, writes = node.client(), [node.pid("worker"), node.pid("proxy")], 3000
    began, before = time.monotonic(), [system_calls(pid, "syscr") for pid in pids]
    for i in range(writes):
        client.set("key", i)
    for pid, reads in zip(pids, before):
        assert system_calls(pid, "syscr") - reads < writes / 6 + 60 * (time.monotonic() - began)


def test_a_write_wakes_its_worker_and_gossip_once(make_mesh):
    a, _ = make_mesh([1, 1])
    pids, writes = [a.pid("worker"), a.pid("gossip")], 600
    began, before = time.monotonic(), [wakeups(pid, threads=pid) for pid in pids]
    write_steadily(a.redis, writes)
    for pid, count in zip(pids, before):
        assert wakeups(pid, threads=pid) - count < 1.3 * writes + 120 * (time.monotonic() - began)


def test_a_member_without_clients_merges_in_batches(make_mesh):
    a, b = make_mesh([1, 1])
    worker = b.pid("worker")

    def batches():
        began, before = time.monotonic(), wakeups(worker, threads=worker)
        write_steadily(a.redis, 300)
        return wakeups(worker, threads=worker) - before < 220 * (time.monotonic() - began)

    await_event("its worker wakes about every 10 ms", batches)
    with a.redis.pipeline(transaction=False) as pipe:
        assert pipe.set("key", "last").wait(1, 0).execute() == [True, 1]
    assert b.redis.get("key") == "last"


def test_an_idle_node_rarely_wakes_and_serves_its_waiting_clients(make_cluster):
    node = make_cluster(shards=2, proxies=4, appendonly="yes", timeout=3600)
    client, blocked, subscriber, pids = node.client(), node.connect(), node.connect(), node.pids().values()
    client.eval("for i = 1, 10000 do redis.call('SET', KEYS[1] .. i, 'v', 'EX', 3600) end", 1, "{session}")
    blocked.sendall(resp("BRPOP", *node.keys_on(0, 1), *node.keys_on(1, 1), "queue", "0"))
    subscriber.sendall(resp("SUBSCRIBE", "news"))
    expect(subscriber, b":1")

    def is_quiet():
        before = wakeups(*pids)
        time.sleep(1)
        return wakeups(*pids) - before <= 14  # five for the supervisor, and one for each of the others

    await_event("all processes are idle", is_quiet)
    client.lpush("queue", "job")
    client.publish("news", "headline")
    expect(blocked, b"job")
    expect(subscriber, b"headline")


def test_the_supervisor_tells_idle_processes_from_frozen_ones(make_cluster):
    node = make_cluster(shards=1)
    for role in ("worker", "proxy"):
        pid = node.pid(role)
        await_event("it sleeps and is not suspected", lambda: sleeps(pid) and node.slot(role, 0)["still_ms"] == 0)
        os.kill(pid, signal.SIGSTOP)
        try:
            await_event("it is reported", lambda: node.slot(role, 0)["state"] == "frozen")
        finally:
            os.kill(pid, signal.SIGCONT)
        node.await_all_up()


def test_keys_and_connections_expire_on_an_idle_node(make_cluster):
    node = make_cluster(shards=1, timeout=3, notify_keyspace_events="Ex")
    subscriber = node.connect()
    subscriber.sendall(resp("SUBSCRIBE", "__keyevent@0__:expired"))
    expect(subscriber, b":1")
    writer = node.connect()
    writer.sendall(resp("SET", "session", "v", "PX", "3000"))
    expect(subscriber, b"session")
    assert writer.makefile("rb").read() == b"+OK\r\n"


def test_idle_buffers_return_their_pages(make_cluster):
    node = make_cluster(shards=1, appendonly="yes", node_memory="4gb")
    client, worker = node.client(), node.pid("worker")
    before_kib = status_kib(worker, "RssShmem")
    for size in (500, 10000):  # through the request ring, and through the slab
        pipeline = client.pipeline(transaction=False)
        for i in range(2000):
            pipeline.set("key", b"%*d" % (size, i))
        pipeline.execute()
    await_event("the pages are returned", lambda: status_kib(worker, "RssShmem") < before_kib + 4096, every=0.05)
    client.append("key", "!")
    assert node.stop() == 0
    node.start_again()
    assert node.client().get("key").endswith("1999!")
