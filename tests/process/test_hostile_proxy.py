"""A proxy that was taken over tells lies in its bakery page; a worker that went wrong, in its reply ring.

What it says about its own requests is its own affair. The other proxies' clients must not notice, or only for the
moment that it takes to find the liar out. The lies are written into the running process's memory.
"""
import time

import pytest
from harness import IS_LONG, await_event, receive
from support.shared_memory import INTENT, LAST_MULTI, TICKET, Page

U64_MAX = 2**64 - 1
TICKET_MAX, STRIDE = 2**55 - 1, 2**30  # include/bulkhead/ipc/proxypage.h
LARGE = STRIDE // 2  # a ticket that may be taken
FOUND_OUT = r"proxy 0 .*it took an invalid ticket", r"proxy 0 .*killed by SIGKILL"


def honest_load(cluster, slot):
    """Clients of one proxy only; every answer is checked."""
    connections = cluster.connect_to_proxies(10)
    for proxy, found in connections.items():
        if proxy != slot:
            for s in found:
                s.close()
    fds = [(s, slot) for s in connections[slot]]
    return cluster.load(fds=fds, clients=len(fds), probes=0, mix="mset=3,mget=3,set=3,get=3,incr=3").await_running()


LIES = {
    "last_multi without a ticket": lambda p: p.write(LAST_MULTI, *[U64_MAX] * 64),
    "last_multi of another slot": lambda p: p.write(LAST_MULTI, *[(1 << 40) << 8 | 1] * 64),
    "ticket beyond all": lambda p: p.write(TICKET, U64_MAX),
    "a multi that never comes": lambda p: (p.write(TICKET, LARGE), p.write(LAST_MULTI, *[LARGE << 8] * 64)),
    "a ticket taken back": lambda p: (p.write(TICKET, LARGE), p.write(LAST_MULTI, *[LARGE << 8] * 64), time.sleep(0.2),
                                      p.write(TICKET, 0)),
}


@pytest.mark.real_time("races")
@pytest.mark.parametrize("lie", LIES)
def test_lies_in_the_bakery_page(make_cluster, lie):
    """The liar's death does not end it: the page stays. No other role may suffer, then and later."""
    cluster = make_cluster(shards=2, proxies=2)
    cluster.expect_errors(*FOUND_OUT)
    load = honest_load(cluster, 1)
    slot = cluster.slot("proxy", 0)
    LIES[lie](Page(cluster, 0))
    load.await_progress(300, tags=[1])
    if lie != "ticket beyond all":
        slot, _ = cluster.kill("proxy", 0)
    cluster.await_successor(slot)
    load.await_progress(300, tags=[1])
    report = load.stop_clean()
    assert report["reconnects"] == 0
    roles = [r for r in cluster.status()["roles"] if (r["role"], r["slot"]) != ("proxy", 0)]
    assert all(r["deaths"] == 0 for r in roles), roles


@pytest.mark.real_time("races")
def test_tickets_cannot_be_used_up(make_cluster):
    """Who takes the largest ticket is killed and its page repaired; the others' operations over shards go on, and so
    do those of its successor. As often as it likes."""
    cluster = make_cluster(shards=2, proxies=2)
    cluster.expect_errors(*FOUND_OUT)
    load = honest_load(cluster, 1)
    for ticket in (TICKET_MAX, TICKET_MAX - 1, U64_MAX, 1 << 40):
        slot, taken = cluster.slot("proxy", 0), Page(cluster, 0).read(TICKET)
        Page(cluster, 0).write(TICKET, ticket)
        load.await_progress(300, tags=[1])
        await_event("the liar is dead", lambda old=slot: cluster.slot("proxy", 0)["deaths"] > old["deaths"])
        if not IS_LONG and cluster.slot("proxy", 0)["state"] == "backoff":  # 1, 2 and 4 s under full load
            cluster.ctl("restart", "proxy", "0")
        cluster.await_successor(slot)
        assert taken < Page(cluster, 0).read(TICKET) < 1 << 36, "its own tickets must not be taken again"
        s = cluster.connect_to_proxies(1)[0][0]
        s.sendall(b"MSET a 1 b 2\r\nMGET a b\r\n")
        assert receive(s, lambda data: data.endswith(b"$1\r\n2\r\n")).startswith(b"+OK\r\n*2\r\n")
        load.await_progress(300, tags=[1])
    assert load.stop_clean()["reconnects"] == 0
    roles = [r for r in cluster.status()["roles"] if (r["role"], r["slot"]) != ("proxy", 0)]
    assert all(r["deaths"] == 0 for r in roles), roles


@pytest.mark.real_time("races")
def test_tickets_up_to_the_limit(make_cluster):
    """A lie within the limit cannot be told from the truth: all follow it, wait for the next look of the supervisor
    at most, and nobody is killed."""
    cluster = make_cluster(shards=2, proxies=2)
    load = honest_load(cluster, 1)
    liar, other = Page(cluster, 0), Page(cluster, 1)
    for share in (2, 1, 1, 2, 1):
        before = other.read(TICKET)
        liar.write(TICKET, before + STRIDE // share - (1 << 20))
        await_event("the others follow", lambda b=before: other.read(TICKET) > b + STRIDE // 3)
        load.await_progress(300, tags=[1])
    assert load.stop_clean()["reconnects"] == 0
    assert all(r["deaths"] == 0 for r in cluster.status()["roles"])


@pytest.mark.real_time("races")
def test_an_intent_that_stays(make_cluster):
    """Nothing may overtake an announced publication, so whoever announces for ever stops the others, until the
    workers report it."""
    cluster = make_cluster(shards=2, proxies=2, worker_stall_ms=3000, worker_stall_warn_ms=2900,
                           publish_stall_ms=0)
    cluster.expect_errors(r"proxy 0 generation 1: it has been publishing", r"ring protocol violation by proxy 0 ",
                          r"proxy 0 .*SIGKILL")
    load = honest_load(cluster, 1)
    page, slot = Page(cluster, 0), cluster.slot("proxy", 0)
    page.write(INTENT, 1)
    cluster.await_successor(slot)
    load.await_progress(100, tags=[1])
    assert load.stop_clean()["reconnects"] == 0
    assert "violated the request ring protocol" in cluster.log()


def test_a_worker_that_breaks_its_reply_ring(make_cluster):
    """The proxy that finds it says so and ends; the worker it named, and no later one, restarts in order."""
    cluster = make_cluster(shards=2, proxies=1, core_dump="no")
    cluster.expect_errors(r"reports a ring protocol violation", r"proxy\[0\] panic: shard 0 broke its reply ring",
                          r"proxy 0 .*SIGABRT")
    client = cluster.client()
    assert client.mset({f"k{i}": i for i in range(100)})
    proxy, worker = cluster.slot("proxy", 0), cluster.slot("worker", 0)
    ring = 0x40 + (0 * 4 + proxy["generation"] % 4) * 64
    page = Page(cluster, 0, "worker", "replies")
    page.write(ring, page.read(ring) + 8)  # no record is so small
    cluster.await_successor(worker)
    cluster.await_successor(proxy)
    assert f"violation by worker 0 generation {worker['generation']}" in cluster.log()
    assert cluster.slot("worker", 0)["deaths"] == 0
    assert cluster.client().mget([f"k{i}" for i in range(100)]) == [str(i) for i in range(100)]
