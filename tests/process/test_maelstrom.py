"""bulkhead-maelstrom under Maelstrom's workloads, on a network that loses, repeats, reorders and partitions."""
import json
import random
import re
import subprocess
import time

import pytest

import harness
from harness import long_or_short
from maelstrom import PROGRAM, TIMEOUT, Network, Operation, is_linearizable, outcome

ROUNDS = long_or_short(60, 4)


@pytest.fixture
def start(tmp_path):
    made = []

    def make(workload, nodes, **options):
        made.append(Network(workload, nodes, random.Random(harness.environment_seed()), tmp_path, **options))
        return made[-1].start()

    yield make
    for network in made:
        network.stop()
        assert "audit" not in network.logs() and "malformed" not in network.logs()


def run_under_faults(network, request):
    """Returns the history. All nodes answer all requests, whatever the network does."""
    history = []
    for number in range(ROUNDS):
        network.split_at_random() if number % 2 else network.heal()
        history += network.run_clients(clients=6, requests=15, request=request)
    network.heal()
    assert network.lost > 0 or len(network.nodes) == 1
    return history


def await_reads(network, is_final):
    network.run_until(lambda: all(is_final(network.call(node, type="read")["value"]) for node in network.nodes))


@pytest.mark.parametrize("nodes", [1, 3, 5])
def test_g_set(start, nodes):
    network = start("g-set", nodes)
    rng = network.rng
    history = run_under_faults(network, lambda: rng.choice([{"type": "read"}, {"type": "add", "element": rng.getrandbits(40)}]))
    assert all(op.reply["type"] == op.request["type"] + "_ok" for op in history)
    adds = {op.request["element"]: op for op in history if op.request["type"] == "add"}
    for read in (op for op in history if op.request["type"] == "read"):
        seen = set(read.reply["value"])
        assert all(adds[element].invoked < read.completed for element in seen)
        assert {element for element, add in adds.items() if add.node == read.node and add.completed < read.invoked} <= seen
    await_reads(network, lambda value: sorted(value) == sorted(adds))


@pytest.mark.parametrize("nodes", [1, 3, 5])
@pytest.mark.parametrize("workload, lowest", [("g-counter", 0), ("pn-counter", -1000)])
def test_counters(start, workload, lowest, nodes):
    network = start(workload, nodes)
    rng = network.rng
    history = run_under_faults(network, lambda: rng.choice([{"type": "read"}, {"type": "add", "delta": rng.randint(lowest, 1000)}]))
    assert all(op.reply["type"] == op.request["type"] + "_ok" for op in history)
    total = sum(op.request.get("delta", 0) for op in history)
    await_reads(network, lambda value: value == total)


def test_nodes_reconnect_after_a_partition_that_outlasts_their_timeouts(start):
    network = start("pn-counter", 3)
    network.call("n0", type="add", delta=1)
    await_reads(network, lambda value: value == 1)
    network.split({"n0"})
    for node in network.nodes:
        network.call(node, type="add", delta=10)
    network.run_until(lambda: "timed out" in network.logs())
    assert network.call("n0", type="read")["value"] == 11
    network.heal()
    await_reads(network, lambda value: value == 31)


def kv_request(rng, first_key=0):
    key, old, new = first_key + rng.randrange(3), rng.randrange(3), rng.randrange(3)
    return rng.choice([{"type": "read", "key": key}, {"type": "write", "key": key, "value": new},
                       {"type": "cas", "key": key, "from": old, "to": new}])


def kv_history(network):
    return run_under_faults(network, lambda: kv_request(network.rng))


def test_lin_kv_is_linearizable_on_one_node(start):
    history = kv_history(start("lin-kv", 1))
    assert {op.reply.get("code", op.reply["type"]) for op in history} >= {"read_ok", "write_ok", "cas_ok", 22}
    assert any(a.invoked < b.invoked < a.completed for a, b in zip(history, history[1:]))
    assert is_linearizable(history)


@pytest.mark.parametrize("bug", [
    lambda body: {**body, "key": "elsewhere"} if body["type"] == "write" and body["msg_id"] % 3 == 0 else body,
    lambda body: {**body, "to": body["from"]} if body["type"] == "cas" else body,
], ids=["lost writes", "cas does not store"])
def test_the_checker_catches_a_planted_bug(start, bug):
    network = start("lin-kv", 1)
    network.tamper = bug
    assert not is_linearizable(kv_history(network))


def test_the_checker_knows_real_time():
    def history(read_at):
        return [Operation("n0", {"type": "write", "key": 0, "value": 1}, 0, 1, {"type": "write_ok"}),
                Operation("n0", {"type": "write", "key": 0, "value": 2}, 2, 5, {"type": "write_ok"}),
                Operation("n0", {"type": "read", "key": 0}, read_at, 7, {"type": "read_ok", "value": 1})]

    assert is_linearizable(history(read_at=4)) and not is_linearizable(history(read_at=6))


def use_until_written(network, nodes, first_key):
    """Clients ask all nodes, until those given have acknowledged some writes. Returns the last that has."""
    writers, deadline = [], time.monotonic() + 120
    while len(writers) < 5:
        assert time.monotonic() < deadline, network.logs()
        timeouts = sum(outcome(op) == TIMEOUT for op in network.history)  # they make a key dear to check, so they retire keys too
        writers += [op.node for op in network.run_clients(6, 2, lambda: kv_request(network.rng, first_key + timeouts // 3))
                    if outcome(op) == "write_ok" and op.node in nodes]
    return writers[-1]


def cut_off_primaries(network, rounds):
    """In each round the primary is in a minority, until the majority has taken writes. Keys last for up to three rounds."""
    # A node counts as failed until it has the first primary's data, so an earlier partition would be one fault too many.
    network.run_until(lambda: all(
        re.search("and may vote|this node is the primary", (network.directory / f"{node}.log").read_text()) for node in network.nodes))
    for number in range(rounds):
        primary = use_until_written(network, network.nodes, number)
        others = [node for node in network.nodes if node != primary]
        minority = {primary, *network.rng.sample(others, network.rng.randrange(len(network.nodes) // 2))}
        network.split(minority)
        use_until_written(network, set(network.nodes) - minority, number)
        network.heal()
    return network.history


@pytest.mark.parametrize("nodes", [3, 5])
def test_lin_kv_is_linearizable_under_partitions(start, nodes):
    assert is_linearizable(cut_off_primaries(start("lin-kv", nodes), long_or_short(40, 1)))


def test_a_reply_that_does_not_wait_for_the_majority_is_caught(start, fault_programs):
    network = start("lin-kv", 3, program=fault_programs / "bulkhead-maelstrom", environment={"BULKHEAD_BREAK": "strong.commit"})
    assert any(not is_linearizable(cut_off_primaries(network, 1)) for _ in range(20))


def converse(workload, lines):
    text = "\n".join(line if isinstance(line, str) else json.dumps({"src": "c1", "dest": "n0", "body": {"msg_id": i, **line}})
                     for i, line in enumerate(lines))
    done = subprocess.run([PROGRAM, workload], input=text, capture_output=True, encoding="utf-8", timeout=60, check=True)
    replies = [json.loads(line)["body"] for line in done.stdout.splitlines()]
    return [reply.get("code", reply.get("value", reply["type"])) for reply in replies], done.stderr


INIT = {"type": "init", "node_id": "n0", "node_ids": ["n0"]}


def test_any_json_is_a_key_or_value():
    value = {"b": [1.5, None, "é\0"], "a": True}
    assert converse("lin-kv", [
        INIT, {"type": "cas", "key": [1], "from": 1, "to": 2}, {"type": "write", "key": [1], "value": value},
        {"type": "read", "key": [1]}, {"type": "read", "key": "[1]"},
        {"type": "cas", "key": [1], "from": dict(reversed(value.items())), "to": None}, {"type": "read", "key": [1]},
    ])[0] == ["init_ok", 20, "write_ok", value, 20, "cas_ok", None]


def test_bad_input_gets_an_error_and_changes_nothing():
    replies, log = converse("g-counter", [
        {"type": "read"}, {**INIT, "node_id": "n9"}, {**INIT, "node_ids": [f"n{i}" for i in range(33)]}, INIT, "{", "[]",
        {"type": "segment", "data": "x"}, {"type": "write"}, {"type": "add"}, {"type": "add", "delta": "1"},
        {"type": "add", "delta": -1}, {"type": "add", "delta": 2**63 - 1}, {"type": "add", "delta": 1}, {"type": "read"}])
    assert replies == [11, 12, 10, "init_ok", 10, 12, 12, 12, "add_ok", 14, 2**63 - 1]
    assert log.count("not a Maelstrom message") == 2 and "malformed segment" in log
    assert converse("lin-kv", [{**INIT, "node_ids": ["n0", "n1"]}])[0] == [10]
    done = subprocess.run([PROGRAM, "kafka"], capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode == 64 and "usage:" in done.stderr
