"""A pytest plugin with which scripts/test selects a tier (tests/quick.list), or the tests that failed before."""
import re
from pathlib import Path

import pytest

QUICK_LIST = "tests/quick.list"


def pytest_addoption(parser):
    parser.addoption("--tier", choices=["quick", "rest"], help=f"the tests that {QUICK_LIST} names, or the others")
    parser.addoption("--only-from", type=Path, help="a file with the ids of the tests to run; all run if it is empty or outdated")
    parser.addoption("--failures-to", type=Path, help="receives such a file")


def read_entries(root):
    """(line number, whether it includes, pattern) for each entry."""
    for number, line in enumerate((root / QUICK_LIST).read_text("utf-8").splitlines(), 1):
        if line and not line.startswith("#"):
            yield number, not line.startswith("!"), line.removeprefix("!")


def quick_tests(config, ids):
    """Reports an entry that matches nothing as a collection error, unless it belongs to a folder of another stage."""
    other_folders = {path.parent.name for path in config.rootpath.glob("tests/*/conftest.py")} - {test.split("/")[1] for test in ids}
    quick = set()
    for number, includes, pattern in read_entries(config.rootpath):
        expression = re.compile("tests/" + ".*".join(map(re.escape, pattern.split("*"))) + r"($|::|\[)")
        matched = set(filter(expression.match, ids))
        quick = quick | matched if includes else quick - matched
        if not matched and config.option.tier == "quick" and pattern.split("/")[0] not in other_folders:
            config.hook.pytest_collectreport(report=pytest.CollectReport(
                QUICK_LIST, "failed", f"{QUICK_LIST}:{number}: matches no test: {pattern}", []))
    return quick


def needs_another_build(item):
    """Such a test is never in the quick tier, even if an entry names its file."""
    return item.get_closest_marker("fault") or item.get_closest_marker("upgrade")


@pytest.hookimpl(hookwrapper=True)
def pytest_collection_modifyitems(config, items):
    collected = {item.nodeid for item in items}
    yield  # A conftest.py marks a test according to the others that exist, and -m then removes some.
    ids = {item.nodeid for item in items}
    if config.option.tier:
        quick = quick_tests(config, collected) - {item.nodeid for item in items if needs_another_build(item)}
        ids = ids & quick if config.option.tier == "quick" else ids - quick
    named = set(config.option.only_from.read_text("utf-8").splitlines()) if config.option.only_from else set()
    if named and named <= ids:
        ids = named
    config.hook.pytest_deselected(items=[item for item in items if item.nodeid not in ids])
    items[:] = [item for item in items if item.nodeid in ids]


def pytest_sessionfinish(session, exitstatus):
    """A run that ended early writes no file, because its failures are not all that remains to be run."""
    config = session.config
    is_complete = exitstatus == pytest.ExitCode.TESTS_FAILED and not config.option.maxfail
    if config.option.failures_to and is_complete and not hasattr(config, "workerinput"):
        stats = config.pluginmanager.get_plugin("terminalreporter").stats
        ids = {report.nodeid for outcome in ("failed", "error") for report in stats.get(outcome, [])}
        config.option.failures_to.write_text("".join(f"{test}\n" for test in sorted(ids)), "utf-8")
