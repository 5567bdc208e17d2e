"""A pytest plugin that prints the CPU time of each test file. Unlike a duration, it depends little on the machine's load.

It includes the processes that the tests have waited for, and so not the children of a supervisor that was killed.
A test adds the time of other processes as the property "cpu_seconds"."""
import collections
import os

import pytest

AT_SETUP = pytest.StashKey()
seconds_by_file = collections.Counter()


def cpu_seconds():
    return sum(os.times()[:4])


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_protocol(item):
    item.stash[AT_SETUP] = cpu_seconds()


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item):
    """The report carries the figure from a worker to the process that prints."""
    outcome = yield
    outcome.get_result().cpu_seconds = cpu_seconds() - item.stash[AT_SETUP]


def pytest_runtest_logreport(report):
    if report.when == "teardown":
        seconds_by_file[report.fspath] += report.cpu_seconds + dict(report.user_properties).get("cpu_seconds", 0)


@pytest.hookimpl(tryfirst=True)
def pytest_terminal_summary(terminalreporter):
    terminalreporter.section("CPU per test file")
    for path, seconds in seconds_by_file.most_common():
        terminalreporter.line(f"{seconds:7.1f} s CPU  {path}")
