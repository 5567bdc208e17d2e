"""Strict serializability of a node: clients append to lists and strings, and read them, on all shards through both
proxies, in pipelines, in transactions, with WATCH, in scripts, by commands of one key and of several, while workers and proxies are killed;
tests/process/histories.py judges what they have seen. That it sees violations is shown with rules that are broken on
purpose.
"""
import os
import signal
import time

import pytest

import histories
from cluster import await_equal
from harness import await_event, long_or_short, seeded
from histories import Transaction
from modes import COLUMNS, MODES, writer_of
from support.processes import stopped
from support.transactions import COMMANDS, Workload
from support.wires import call, connect

SHARDS = 4


def run_with_kills(cluster, workload, rng, roles):
    end = time.monotonic() + long_or_short(600, 3)
    while time.monotonic() < end:
        workload.await_progress()
        time.sleep(rng.random() * 0.1)  # the moment is what is random here
        role = rng.choice(roles)
        slot, _ = cluster.kill(role, rng.randrange(SHARDS if role == "worker" else 2))
        cluster.await_successor(slot)
    workload.await_progress()
    violations = workload.stop()
    assert not violations, "\n".join(violations[:5])
    assert "has not answered for" not in cluster.log(), "shards have waited for each other until a deadline"


@pytest.mark.real_time("races")
def test_with_kills_of_workers(make_cluster):
    rng = seeded()
    cluster = make_cluster(shards=SHARDS, proxies=2)
    run_with_kills(cluster, Workload(cluster, rng), rng, ["worker"])
    assert all(cluster.shard_info(s)["starts_cold"] == 0 for s in range(SHARDS))


@pytest.mark.parametrize("mode", COLUMNS)
def test_a_member_with_kills_of_workers(make_mesh, mode):
    """All clients use one node. In the end its peers have the same data."""
    mesh = make_mesh((2, 2, 2), proxies=2, **MODES[mode])
    node = writer_of(mesh)
    workload = Workload(node, seeded())
    for shard in range(node.shards):
        workload.await_progress()
        slot, _ = node.kill("worker", shard)
        node.await_successor(slot)
    workload.await_progress()
    violations = workload.stop()
    assert not violations, "\n".join(violations[:5])
    assert await_equal(mesh, is_stale=mode == "strong")


@pytest.mark.real_time("races")
def test_with_kills_of_workers_and_proxies(make_cluster):
    rng = seeded()
    cluster = make_cluster(shards=SHARDS, proxies=2)
    run_with_kills(cluster, Workload(cluster, rng, may_lose_connection=True), rng, ["worker", "proxy"])


@pytest.mark.real_time("races")
def test_pipelines_with_kills(make_cluster):
    rng = seeded()
    cluster = make_cluster(shards=SHARDS, proxies=2)
    workload = Workload(cluster, rng, may_lose_connection=True, actions=["pipeline", "append", "read"])
    run_with_kills(cluster, workload, rng, ["worker", "proxy"])


# Rules, and what sees best that they are broken.
RULES = {"order.horizon": ["pipeline", "append", "read"], "watch": COMMANDS}


@pytest.mark.real_time("races")
@pytest.mark.parametrize("rule", RULES)
def test_a_broken_rule_is_found(make_cluster, fault_programs, rule):
    """Sooner or later somebody sees it; sooner if the shards are not equally fast."""
    rng = seeded()
    cluster = make_cluster(shards=SHARDS, proxies=2, programs=fault_programs, environment={"BULKHEAD_BREAK": rule})
    workers = [cluster.pid("worker", shard) for shard in range(SHARDS)]
    for _ in range(40):
        workload = Workload(cluster, rng, actions=RULES[rule])
        for _ in range(20):
            slow = rng.choice(workers)
            os.kill(slow, signal.SIGSTOP)
            time.sleep(rng.random() * 0.03)
            os.kill(slow, signal.SIGCONT)
            workload.await_progress(50)
        violations = workload.stop()
        cluster.client().flushall()
        if violations:
            print("\n".join(violations[:3]))
            return
    pytest.fail(f"nobody has noticed that {rule} is broken")


def are_msets_ordered(cluster):
    """A stopped shard finds interleaved MSETs in two proxies' rings. Running either ring first tears one."""
    (first, third), (second, reader) = connect(cluster, 2)
    x, y = zip(cluster.keys_on(0, 2), cluster.keys_on(1, 2))
    with stopped(cluster, "worker", 1):
        for wire, keys, value in (first, x, b"1"), (second, x + y, b"2"), (third, y, b"3"):
            wire.send("MSET", *(word for key in keys for word in (key, value)))
            await_event("shard 0 has run its part", lambda k=keys[0], v=value: call(reader, "GET", k) == v)
    assert [wire.read() for wire in (first, second, third)] == ["OK"] * 3
    return [call(reader, "GET", key) for key in x + y] == [b"2", b"2", b"3", b"3"]


def test_all_shards_run_split_writes_in_one_order(make_cluster):
    assert are_msets_ordered(make_cluster(shards=2, proxies=2))


def test_a_broken_order_of_split_writes_is_found(make_cluster, fault_programs):
    """A worker that is preempted changes rings after one request, and so can find the right order by chance."""
    options = {"shards": 2, "proxies": 2, "programs": fault_programs, "environment": {"BULKHEAD_BREAK": "order.key"}}
    assert not all(are_msets_ordered(make_cluster(**options)) for _ in range(10))


# ---- the checker itself --------------------------------------------------------------------------

def transaction(begin, end, *words):
    """Words like "x+1" (append) and "x:1,2" (read)."""
    ops = []
    for word in words:
        if "+" in word:
            ops.append(("append", *word.split("+")))
        else:
            key, values = word.split(":")
            ops.append(("read", key, tuple(v for v in values.split(",") if v)))
    return Transaction(begin, end, ops)


GOOD = [transaction(0, 1, "x+1", "y+1"), transaction(0.5, 2, "x:1", "y:1", "x+2"), transaction(3, 4, "x:1,2", "y:1")]
BAD = {
    "a half of a transaction is seen": [transaction(0, 1, "x+1", "y+1"), transaction(0.5, 2, "x:1", "y:")],
    "two see two writers in different orders": [
        transaction(0, 9, "x+1"), transaction(0, 9, "y+1"), transaction(0, 9, "x:1", "y:"),
        transaction(0, 9, "x:", "y:1")],
    "a write is not based on what it read": [
        transaction(0, 9, "x:", "x+1"), transaction(0, 9, "x:", "x+2")],
    "a read of the past": [transaction(0, 1, "x+1"), transaction(2, 3, "x:"), transaction(4, 5, "x:1")],
    "a lost write": [transaction(0, 1, "x+1"), transaction(2, 3, "x+2")],
    "a doubled write": [transaction(0, 1, "x+1"), transaction(2, 3, "x:1,1")],
    "a value from nowhere": [transaction(0, 1, "x:7")],
    "its own write is not seen": [transaction(0, 1, "x+1", "x:")],
    "a read that does not repeat": [transaction(0, 9, "x+1"), transaction(0, 9, "x:", "x:1")],
}


def test_the_checker_accepts_what_is_right():
    assert not histories.check(GOOD, {"x": ("1", "2"), "y": ("1",)})
    unknown = [transaction(0, None, "x+1"), transaction(0, None, "x+2"), transaction(5, 6, "x:2")]
    assert not histories.check(unknown, {"x": ("2",)})


@pytest.mark.parametrize("end, reads, final, complaint", [
    (9, ["y:1", "x:"], {"x": ("1",), "y": ("1",)}, "co →"), (None, [], {"y": ("1",)}, "lost: 1 of x")])
def test_the_checker_finds_a_reordered_pipeline(end, reads, final, complaint):
    first, second = transaction(0, end, "x+1"), transaction(0, end, "y+1")
    history = [first, second, transaction(1, 2, *reads)]
    assert not histories.check(history, final)
    second.previous = first
    assert complaint in histories.check(history, final)[0]


@pytest.mark.parametrize("what", BAD)
def test_the_checker_finds(what):
    final = {"a lost write": {"x": ("2",)}, "a read of the past": {"x": ("1",)}, "its own write is not seen": {"x": ("1",)},
             "a write is not based on what it read": {"x": ("1", "2")}}
    assert histories.check(BAD[what], final.get(what, {}))
