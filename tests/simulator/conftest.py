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
