"""BullMQ across a failover: when the former primary returns, no finished job runs again, and each of its jobs arrives whole or is saved."""
import json
import os
import subprocess
from pathlib import Path

import pytest

from prerequisites import npm_install
from support.unsent_writes import Failover, saved

STEPS = Path(__file__).parent / "applications/bullmq_steps.js"


def bullmq(node, steps):
    done = subprocess.run(["node", STEPS, str(node.port), *steps.split()], capture_output=True, text=True, timeout=120, check=False,
                          env={**os.environ, "NODE_PATH": str(npm_install("bullmq@5.81.6"))})
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout)


# unsent, on the successor, and the former primary's jobs that must arrive
CASES = {
    "both work": ("finish:1 take:1 add:x add:y add:z put:named", "add:s add:t finish:4", ""),
    "idle successor": ("add:x put:y", "", "x y"),
}


@pytest.mark.real_time("programs")
@pytest.mark.parametrize("case", CASES)
def test_bullmq(make_mesh, case):
    unsent, later, arriving = CASES[case]
    f = Failover(make_mesh, shards=(2, 2), prepare=lambda node: bullmq(node, "add:a add:b add:c"))
    bullmq(f.old, unsent)
    finished = bullmq(f.new, later)["finished"]
    f.heal()
    rest = bullmq(f.new, "add:last finish:99")
    finished += rest["finished"]
    assert rest["counts"]["waiting"] == rest["counts"]["active"] == 0
    assert None not in finished and len(finished) == len(set(finished))
    assert {"a", "b", "c", "last", *arriving.split()} <= set(finished)
    for name in (step[4:] for step in f"{unsent} {later}".split() if step[:3] in ("add", "put")):
        assert (name in finished) != any(f'{{"name":"{name}"}}' in line for lines in saved(f.old) for line in lines), name
