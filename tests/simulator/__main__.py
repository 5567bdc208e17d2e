"""Runs the shipped programs in the deterministic simulator; see docs/internals/SIMULATOR.md."""
import argparse
import concurrent.futures
import itertools
import json
import random
import signal
import sys
import textwrap
import threading
import time
from pathlib import Path

from . import launch, plan, shrink, waiting
from .modes import MODES

ROOT = launch.TESTS.parent
RESULTS = ROOT / ".build/simulator"


def seed_range(text):
    first, dots, last = text.partition("..")
    if not first.isdigit() or (last and not (last.isdigit() and int(first) <= int(last))):
        raise argparse.ArgumentTypeError(f"'{text}' is not a seed, or a range such as 1..20")
    return range(int(first), int(last or first) + 1) if last or not dots else itertools.count(int(first))


def plan_file(path):
    try:
        return plan.checked(json.loads(Path(path).read_bytes()))
    except (OSError, ValueError) as error:
        raise argparse.ArgumentTypeError(f"cannot read the plan {path}: {error}") from None


def program_directory(path):
    if not (Path(path) / "bulkheadd").exists():
        raise argparse.ArgumentTypeError(f"{path} has no bulkheadd")
    return Path(path).resolve()


def has_planted_bug(programs, rule):
    files = (path.read_bytes() for path in programs.glob("bulkhead*") if path.is_file())
    return any(b"BULKHEAD_BREAK\0" in data and rule.encode() + b"\0" in data for data in files)


def parse_options():
    parser = argparse.ArgumentParser(prog="scripts/simulate", description=__doc__)
    add = parser.add_argument
    add("--seeds", type=seed_range, metavar="A..B", help="one seed, a range, or A.. without an end; default: new ones for a minute")
    add("--minutes", type=float, help="start no seed after that time")
    add("--mode", choices=MODES, help="default: each seed draws one")
    add("--theme", choices=plan.THEMES, help="the kinds of steps; default: each seed draws them")
    add("--plan", type=plan_file, metavar="FILE", help="run a saved plan instead of seeds")
    add("--programs", type=program_directory, metavar="DIR", default=str(ROOT / "src"), help="default: those of the default build")
    add("--upgrade-from", type=program_directory, metavar="DIR", help="begin with those programs, and upgrade node by node")
    add("--break", dest="rule", help="plant a bug of base/fault.h; needs the programs of the fault variant")
    add("--twice", action="store_true", help="run each seed twice, and fail unless the traces and logs are equal")
    add("--strict", action="store_true", help="fail at the faults of tests/simulator/waiting.list too")
    add("--brief", action="store_true", help="neither shorten a failing plan nor print its log")
    add("--log", action="store_true", help="print the plan and the log of passing seeds too")
    add("--jobs", type=int, choices=range(1, launch.CPUS + 1), default=launch.CPUS, metavar="N", help="default: one per CPU")
    options = parser.parse_args()
    if options.rule and not has_planted_bug(options.programs, options.rule):
        parser.error(f"no program in {options.programs} has the bug '{options.rule}'; use the fault variant and a name from FAULT_BREAKS")
    if not options.seeds:
        options.seeds, options.minutes = itertools.count(random.getrandbits(31)), options.minutes or 1
    return options


class Campaign:
    def __init__(self, options):
        self.options = options
        self.excused = set() if options.strict else {entry.check for entry in waiting.read()}
        self.end = time.monotonic() + 60 * (options.minutes or float("inf"))
        self.passed = self.failed = 0
        self._plans = iter([options.plan] if options.plan else (plan.draw(seed, options.mode, options.theme) for seed in options.seeds))
        self._lock = threading.Lock()

    def _run(self, planned):
        return launch.run(planned, self.options.programs)

    def _explain(self, planned, outcome, check):
        path = RESULTS / f"{planned['seed']}-{planned['mode']}.json"
        if not self.options.brief and check not in ("determinism", "simulator"):
            print(f"seed {planned['seed']} fails {check}; shortening its plan, which takes some dozens of runs", flush=True)
            planned = shrink.shrink(planned, lambda candidate: check in self._run(candidate).violations)
            outcome = self._run(planned)
        RESULTS.mkdir(parents=True, exist_ok=True)
        path.write_text(json.dumps(planned, indent=1) + "\n")
        path.with_suffix(".log").write_text(outcome.log)
        return [*([] if self.options.brief else [outcome.log]), *(f"{name} {text}" for name, text in outcome.violations.items()),
                plan.describe(planned), f"repeat it with --plan {path}; its log is beside that file"]

    def _judge(self, planned):
        """Returns whether it has passed, and the report."""
        outcome = (launch.run_twice if self.options.twice else launch.run)(planned, self.options.programs)
        failed = [check for check in outcome.violations if check not in self.excused]
        for entry in [] if failed else waiting.read():
            if planned == plan.draw(entry.seed) and entry.check not in outcome.violations and waiting.is_fixed(entry, self._run):
                return False, f"FAILED seed {entry.seed} passes {entry.check} now; remove it from tests/simulator/waiting.list"
        head = (f"{'FAILED' if failed else 'ok'} seed {planned['seed']} ({planned['mode']}, {planned['theme']}): "
                f"{outcome.seconds:.1f} s, {outcome.replies} replies, trace {outcome.trace}")
        head += "".join(f"; {check}" if check in failed else f"; known: {check}" for check in outcome.violations)
        if failed:
            details = self._explain(planned, outcome, failed[0])
        else:
            details = [plan.describe(planned), outcome.log] if self.options.log else []
        return not failed, "\n".join([head, *(textwrap.indent(text, "    ") for text in details)])

    def work(self):
        while time.monotonic() < self.end:
            with self._lock:
                planned = next(self._plans, None)
            if not planned:
                return
            if self.options.upgrade_from:
                planned = plan.after_upgrade(planned, self.options.upgrade_from)
            has_passed, text = self._judge(planned | ({"break": self.options.rule} if self.options.rule else {}))
            with self._lock:
                self.passed += has_passed
                self.failed += not has_passed
                print(text, flush=True)


def main():
    campaign, began = Campaign(parse_options()), time.monotonic()
    if obstacle := launch.obstacle():
        sys.exit(obstacle)
    signal.signal(signal.SIGINT, signal.SIG_DFL)  # the runs end with this process
    signal.signal(signal.SIGPIPE, signal.SIG_DFL)
    with concurrent.futures.ThreadPoolExecutor(campaign.options.jobs) as pool:
        for worker in [pool.submit(campaign.work) for _ in range(campaign.options.jobs)]:
            worker.result()
    print(f"{(campaign.passed + campaign.failed) * 60 / (time.monotonic() - began):.1f} seeds per minute")
    print(f"{campaign.passed} passed, {campaign.failed} failed")
    sys.exit(campaign.failed > 0)


main()
