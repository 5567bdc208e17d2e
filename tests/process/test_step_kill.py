"""A worker that dies at any instruction leaves exactly the state before the request, or exactly the state after."""
import random

import pytest

from harness import environment_seed, long_or_short, step_kill

pytestmark = pytest.mark.real_time("ptrace")


def test_every_write_command_at_every_nth_instruction():
    seed = environment_seed()
    # Each check copies the segments and recovers from the copy, so the short run takes a sample.
    done = step_kill("--seed", seed, "--every", long_or_short(1, 200), "--kills", long_or_short(20, 1),
                     *long_or_short(["--long"], ["--case-every", 3, "--kill-every", 4]),
                     seconds=long_or_short(36000, 1200))
    print(done.stdout)
    assert done.returncode == 0, done.stdout[-4000:] + done.stderr[-4000:]


def test_running_workers_at_random_instructions(make_cluster, monkeypatch):
    """The same with the real program under load: some instructions further, or at the next one inside a
    transaction, then SIGKILL."""
    # A string instruction is a step per byte, and clients do not wait for ever.
    monkeypatch.setenv("GLIBC_TUNABLES", "glibc.cpu.x86_rep_movsb_threshold=1073741824:"
                                         "glibc.cpu.x86_rep_stosb_threshold=1073741824")
    seed = environment_seed()
    rng = random.Random(seed)
    kills = long_or_short(400, 15)
    cluster = make_cluster(shards=2, proxies=2, worker_stall_ms=600000)
    load = cluster.load(clients=30, probes=1, seed=seed).await_running()
    cluster.expect_errors(r"worker \d .*killed by SIGKILL")
    for i in range(kills):
        slot = cluster.slot("worker", i % 2)
        inside = ["--at", cluster.function_address("worker", i % 2, "tx_begin"), "--shard", i % 2] if i % 3 else []
        step_kill("--pid", slot["pid"], "--steps", int(10 ** rng.uniform(0, 4)), *inside, seconds=300)
        cluster.await_successor(slot)
        load.await_progress(5)
    report = load.stop_clean()
    print(f"{kills} workers killed at a random instruction, {cluster.log().count('rolled back the interrupted request')} "
          f"of them inside a transaction; {report['ops']} answers checked")
    assert cluster.log().count("rolled back the interrupted request") >= kills // 3
