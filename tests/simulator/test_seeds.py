"""Fixed seeds, and in the long run new ones. scripts/simulate repeats and shortens a failure."""
import json
import os
import subprocess
import sys

import pytest

from simulator import launch, plan, shrink, waiting
from simulator.modes import MODES

PROGRAMS = os.environ.get("BULKHEAD_BIN", launch.TESTS.parent / "src")
SEEDS = [78, 232, 242, 411, 460, 481, 580, 611, 672, 697, 782, 810, 951, 1029, 1135, 1193, 1256, 1397, 1432]
SEEDS += [558]  # with 0.4.0, a state sync keeps removed elements
REPEATED_SEEDS = [654, 920]
WAITING_SEEDS = [entry.seed for entry in waiting.read()]
RUNS = [f"--seeds {seed}" for seed in sorted({*SEEDS, *WAITING_SEEDS})] + [f"--seeds {seed} --twice" for seed in REPEATED_SEEDS]
if os.environ.get("BULKHEAD_LONG") == "1":
    RUNS += ["--minutes 45", "--minutes 15 --twice"]


def simulate(options):
    done = subprocess.run([sys.executable, "-m", "simulator", "--brief", "--programs", PROGRAMS, *options.split()],
                          env=os.environ | {"PYTHONPATH": str(launch.TESTS)}, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


@pytest.mark.parametrize("options", RUNS)
def test_seeds(options):
    simulate(options)


def test_what_an_export_maps_from_disk_is_no_memory(tmp_path):
    """Tasks stall so often that the node measures the exporter several times while it has the list mapped."""
    planned = plan.draw(1)
    planned["mode"] = "single"
    planned["setup"] = dict.fromkeys(planned["setup"], False) | {"settings": {"node-memory": "96mb", "maxmemory": "48mb"}, "fill": "list",
                                                                 "compression": {}}
    planned["machine"] |= {"preempt_one_in": 1, "stall_one_in": 3, "stall_max": 0.02}
    planned["rounds"] = [{"seed": 1, "applications": ["ledger"], "steps": []}]
    (tmp_path / "plan.json").write_text(json.dumps(planned))
    log = simulate(f"--log --plan {tmp_path / 'plan.json'}")
    assert "info: exported" in log and "warning: memory:" not in log


def test_the_fixed_seeds_have_every_mode_step_and_application():
    plans = [plan.draw(seed) for seed in SEEDS + REPEATED_SEEDS]
    rounds = [round_ for planned in plans for round_ in planned["rounds"]]
    assert {planned["mode"] for planned in plans} == set(MODES)
    assert {step["do"] for round_ in rounds for step in round_["steps"]} == set(plan.STEPS)
    assert {name for round_ in rounds for name in round_["applications"]} == set(plan.APPLICATIONS)


def test_a_plan_shrinks_to_what_the_failure_needs():
    def fails(planned):
        return "shards" in planned["setup"]["settings"] and any(
            "jobs" in round_["applications"] and {"kill", "restart"} <= {step["do"] for step in round_["steps"]}
            for round_ in planned["rounds"])

    whole = next(planned for planned in map(plan.draw, range(9999)) if fails(planned) and len(planned["rounds"]) == 3)
    short = shrink.shrink(whole, fails)
    assert fails(short)
    assert [(round_["applications"], len(round_["steps"])) for round_ in short["rounds"]] == [(["jobs"], 2)]


@pytest.mark.parametrize("old, new, error", [
    ('"seed"', '"sed"', "the plan lacks 'seed'"), ('"do": "', '"do": "x', "there is no step 'x"),
    ('"applications": [', '"applications": ["x", ', "there is no application 'x'"), ('"delay"', '"x"', "a step lacks 'delay'")])
def test_a_mistake_in_an_edited_plan_is_named(old, new, error):
    text = json.dumps(plan.checked(plan.draw(1)))
    with pytest.raises(ValueError, match=error):
        plan.checked(json.loads(text.replace(old, new, 1)))


def test_a_waiting_seed_is_fixed_when_no_schedule_fails():
    entry = waiting.Entry(5, "access", "")
    assert waiting.is_fixed(entry, lambda planned: launch.Outcome("", {}))
    assert not waiting.is_fixed(entry, lambda planned: launch.Outcome("", {"access": ""} if planned["seed"] == 7 else {}))
