"""Two processes over real shared memory, one of which is killed again and again: see the head of each program."""
import subprocess

import harness
import pytest
from harness import environment_seed, long_or_short


@pytest.mark.real_time("races")
@pytest.mark.parametrize("program", ["ring_stress", "tx_kill", "reader_stress"])
def test_stress(program):
    seed = environment_seed()
    seconds = long_or_short(120, 2)
    done = subprocess.run([str(harness.TOOLS / program), str(seconds), str(seed)], capture_output=True,
                          text=True, timeout=300 + 4 * seconds, check=False)
    print(f"{program} with seed {seed}: " + done.stdout.strip())
    assert done.returncode == 0, f"seed {seed}\n{done.stdout}\n{done.stderr}"
