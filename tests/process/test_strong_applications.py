"""Real queues and locks under `consistency = strong`, while the primary is killed and cut off; see applications/trial.py."""
import harness
from applications import trial
from test_applications import WAYS, applications  # noqa: F401

__all__ = ["applications"]

FAULTS = harness.long_or_short(5, 1) * ["kill", "partition"]
ON_NODE = ["bullmq", "redlock", "stream", "ioredis"]


def test_no_job_is_lost_and_no_lock_is_granted_twice(applications, tmp_path):
    """The short run leaves out the programs that are slow to load."""
    few = [(["node", trial.HERE / "node_apps.js", "sentinel", *ON_NODE], [f"{name}/sentinel" for name in ON_NODE])]
    history = trial.run(tmp_path, harness.long_or_short(WAYS, []), FAULTS, more_programs=harness.long_or_short([], few),
                        stalled_ms=6000, consistency="strong")
    for name, application in history.items():
        found = application.violations()
        if name.startswith("bullmq/"):  # It runs a job again if it could not record its end.
            assert len(found.pop("doubled", [])) <= 2 * len(FAULTS), name
        if name.startswith(("sidekiq/", "celery/")):  # They fetch with BRPOP, whose reply can be on its way when the primary fails.
            assert len(found.pop("lost", [])) <= 1 + len(FAULTS) // 5, name
        assert not found, name
        assert application.is_drained or not application.sent, name
