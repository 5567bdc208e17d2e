"""Real queues and locks under `consistency = strong`, while the primary is killed and cut off; see applications/trial.py."""
import pytest

import harness
from applications import trial
from support.applications import WAYS

FAULTS = harness.long_or_short(5, 1) * ["kill", "partition", "lose_majority"]


@pytest.mark.real_time("programs")
def test_faults_cost_only_jobs_in_flight_and_no_lock_is_granted_twice(applications, tmp_path):
    history = trial.run(tmp_path, harness.long_or_short(WAYS, WAYS[:2]), FAULTS, interval_ms=100, stalled_ms=6000, drain_s=10,
                        consistency="strong")
    assert not history.violations_beyond_flight()
