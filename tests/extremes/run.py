#!/usr/bin/python3
"""Crosses sizes, wrappers, extreme settings and faults on a node, beside Redis; see rounds.py.

BULKHEAD_BIN selects the programs. A failure prints the options that repeat its round. The last line is
"N passed, N failed, 0 skipped", counting cases.
"""
import argparse
import itertools
import shutil
import sys
import tempfile
import time
import traceback
from pathlib import Path

sys.path[1:1] = [str(Path(__file__).resolve().parents[1] / folder) for folder in ("integration", "process")]

from rounds import Case, Round  # noqa: E402

CASES_PER_ROUND = 12
FULL = {"bytes_max": 40 << 20, "elements_max": 1 << 18, "value_max": 20 << 20}
QUICK = {"bytes_max": 5 << 20, "elements_max": 1 << 13, "value_max": 5 << 20}


def run_round(seed, options, deadline):
    """Returns how many cases passed, and whether one failed."""
    directory = Path(tempfile.mkdtemp(prefix="bulkhead-extremes-"))
    fixed = {"node_memory": options.node_mib << 20, "maxmemory_policy": "noeviction"} if options.node_mib else {}
    round_ = Round(seed, directory / "round", options.member, QUICK if options.quick else FULL, fixed)
    passed, case = 0, None
    try:
        round_.start()
        print(round_, flush=True)
        for number in options.case or range(CASES_PER_ROUND):
            if time.monotonic() > deadline:
                break
            case, begin = Case(round_, number), time.monotonic()
            case.run()
            print(f"  {number}: {case}: {time.monotonic() - begin:.1f} s {(case.excuse or '')[:60]}", flush=True)
            passed += 1
        round_.end()
        shutil.rmtree(directory)
        return passed, False
    except Exception as error:  # whatever goes wrong is a finding
        where = f"--seed {seed} --rounds 1{' --member' * options.member}{' --quick' * options.quick}"
        where += f" --node-mib {options.node_mib}" * bool(options.node_mib)
        print(f"FAILED {where}, case {passed}: {case}: {type(error).__name__}: {error}\n{traceback.format_exc(-3, chain=False)}"
              f"{round_.node.log_tail(25) if round_.node else ''}\nfiles kept in {directory}", flush=True)
        return passed, True
    finally:
        round_.end()


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seed", type=int, default=time.time_ns() % 10**9, help="of the first round")
    parser.add_argument("--rounds", type=int, help="default: until the time is over")
    parser.add_argument("--minutes", type=float, default=30)
    parser.add_argument("--case", type=int, action="append", help="only this case of each round")
    parser.add_argument("--member", action="store_true", help="the node has a peer, whose data is checked too")
    parser.add_argument("--quick", action="store_true", help="smaller sizes")
    parser.add_argument("--node-mib", type=int, help="node-memory of every round; by default some rounds have a limit")
    options = parser.parse_args()
    deadline, passed, failed = time.monotonic() + options.minutes * 60, 0, 0
    for seed in itertools.islice(itertools.count(options.seed), options.rounds):
        if time.monotonic() > deadline:
            break
        cases, has_failed = run_round(seed, options, deadline)
        passed, failed = passed + cases, failed + has_failed
    print(f"{passed} passed, {failed} failed, 0 skipped")
    return failed != 0 or passed == 0


if __name__ == "__main__":
    sys.exit(main())
