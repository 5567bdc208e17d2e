"""The generator and the checks must find bugs that are planted in the programs (FAULT_BREAKS of base/fault.h).

No seed is fixed here, because any change of the programs changes the schedules. Each case runs generated plans in order, and
skips those that lack what its bug needs.
"""
import dataclasses
import itertools
import os
from pathlib import Path

import pytest

from simulator import launch, plan

PROGRAMS = Path(os.environ.get("BULKHEAD_FAULT_BIN", launch.TESTS.parent / ".build/fault/src")).resolve()
SEEDS, RUNS_MAX = range(1, 1000000), 200


@dataclasses.dataclass
class Bug:
    rule: str
    mode: str
    theme: str
    checks: str  # all must fail in one run
    needs: str  # words of features()


BUGS = [
    # The proxy
    Bug("direct.own_writes", "single", "operations", "serial-order", "transactions"),
    Bug("handover.position", "single", "operations", "message-order", "messages proxy-balance=spread upgrade"),
    Bug("blocked.cancel", "single", "operations", "job-lost", "jobs shards=1"),
    Bug("waitaof.stable", "single", "disks", "confirmed-data", "ledger power_failure"),
    Bug("reply.flush", "single", "operations", "crash", "transactions shards=3"),
    Bug("queued.marks", "single", "operations", "arrival-order", "messages"),
    # The worker
    Bug("departed.hangups", "single", "operations", "job-lost", "impatient_jobs"),
    Bug("log.reply", "single", "disks", "serial-order", "transactions appendfsync=always sync=0.03 power_failure"),
    Bug("waiters.commit", "single", "operations", "job-repeated", "jobs shards=1"),
    Bug("run.rollback", "single", "operations", "burst", "bursts one_step"),
    Bug("takeover.decision", "single", "processes", "atomicity", "transfers kill:worker:3 one_step"),
    Bug("takeover.warm", "cache", "operations", "old-data", "later_round upgrade"),
    Bug("takeover.wal", "single", "operations", "export", "objects restart:worker one_step"),
    Bug("messages.every", "single", "processes", "message-lost", "messages proxy-balance=spread"),
    Bug("search.changes", "single", "operations", "search index", "documents"),
    Bug("takeover.warm", "cache", "operations", "counter", "counters upgrade one_step"),
    Bug("dictionary.in_use", "single", "operations", "crash", "pages compression compression-min-size=0 one_step"),
    # Gossip
    Bug("diverged.save", "primary", "failovers", "unsent-write", "history cut one_step"),
    Bug("primary.unsettled", "slots", "failovers", "confirmed-write", "history cut one_step"),
    Bug("primary.slow_read", "primary", "failovers", "slow-failover", "slow_read slow_read:all:6,kill_all"),
    # The supervisor
    Bug("health.heartbeat", "single", "processes", "health", "pause:proxy:12 one_step"),
    Bug("settings.rewrite", "single", "access", "access", "change_password:command,stop"),
    Bug("proxydeath.begin", "single", "processes", "crash", "kill:proxy"),
    Bug("proxydeath.answer", "single", "processes", "recovery", "kill:proxy"),
    Bug("reshard.cut", "single", "operations", "operation", "reshard one_step"),
    Bug("reshard.archive", "single", "operations", "archive", "reshard archive one_step"),
]


def step_words(step):
    """Returns for example "pause", "pause:proxy" and "pause:proxy:12"."""
    return list(itertools.accumulate((f":{step[name]}" for name in plan.STEPS[step["do"]]), initial=step["do"]))


def features(planned):
    """Returns words for the set-up and the last round. Steps that are joined by commas are the whole round."""
    setup, last = planned["setup"], planned["rounds"][-1]
    flags = setup | {"later_round": len(planned["rounds"]) > 1, "one_step": len(last["steps"]) == 1}
    words = {name for name, value in flags.items() if value} | set(last["applications"])
    words.update(f"{name}={value}" for name, value in (setup["settings"] | setup["compression"] | planned["machine"]).items())
    steps = [step_words(step) for step in last["steps"]]
    return words.union(*steps, map(",".join, itertools.product(*steps)))


def choose_applications(round_, needs):
    """The history is costly, so it runs only where it is needed. Other applications' transactions could then hide a hole."""
    return [name for name in round_["applications"] if (name in needs if "history" in needs else name != "history")]


def candidates(bug):
    needs = set(bug.needs.split())
    costly = {"fill", "later_round", "slow_script", "slow_read", "archive", "compression"} - needs
    for seed in SEEDS:
        planned = plan.draw(seed, bug.mode, bug.theme)
        if needs <= (words := features(planned)) and not costly & words:
            yield planned | {"rounds": [round_ | {"applications": choose_applications(round_, needs)} for round_ in planned["rounds"]]}


@pytest.mark.parametrize("bug", BUGS, ids=lambda bug: bug.rule)
def test_planted_bug_is_found(bug):
    checks, failures = set(bug.checks.split()), {}
    for planned in itertools.islice(candidates(bug), RUNS_MAX):
        violations = launch.run(planned | {"break": bug.rule}, PROGRAMS).violations
        assert "simulator" not in violations, f"seed {planned['seed']}: {violations['simulator']}"
        if checks <= set(violations):
            control = launch.run(planned, PROGRAMS).violations
            assert not checks & set(control), f"seed {planned['seed']} fails without the bug too: {control}"
            return
        failures[planned["seed"]] = list(violations)
    pytest.fail(f"no plan has failed {bug.checks}; the failed checks by seed: {failures}")
