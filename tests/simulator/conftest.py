import sys
from pathlib import Path

import pytest

TESTS = Path(__file__).resolve().parents[1]
sys.path += [str(TESTS), str(TESTS / "process")]


@pytest.fixture(scope="session", autouse=True)
def namespaces():
    from prerequisites import unavailable
    from simulator import launch
    if obstacle := launch.obstacle():
        unavailable(obstacle)


def pytest_sessionfinish(session, exitstatus):
    """With this status, scripts/test reports the stage as one that the machine cannot run. CI still fails."""
    from simulator import launch
    if exitstatus == pytest.ExitCode.OK and launch.obstacle():
        session.exitstatus = 77
