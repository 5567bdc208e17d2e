"""How scripts/test counts failures and skips."""
import pytest


@pytest.fixture(autouse=True)
def without_downloads(tree):
    tree.script("scripts/deps", "true")
    tree.script("scripts/newer-redis", "true")


def summary(result):
    return result.returncode, result.stdout.splitlines()[-1]


def test_skips_are_counted_and_explained(tree):
    tree.write("tests/process/test_it.py",
               "import pytest\ndef test_a(): pass\ndef test_b(): pytest.skip('no such device')\n")
    result = tree.run("scripts/test", "process")
    assert summary(result) == (0, "1 passed, 0 failed, 1 skipped")
    assert "no such device" in result.stdout


@pytest.mark.parametrize("fetch_status, ci, expected", [
    (75, "", (0, "0 passed, 0 failed, 2 skipped")),
    (75, "true", (1, "0 passed, 2 failed, 0 skipped")),
    (1, "", (1, "0 passed, 2 failed, 0 skipped")),
])
def test_missing_tcl_sources(tree, fetch_status, ci, expected):
    tree.script("scripts/redis-tcl", f"exit {fetch_status}")
    result = tree.run("scripts/test", "redis_tcl", CI=ci)
    assert summary(result) == expected
    assert "Redis 8" in result.stdout


def test_a_stage_that_runs_nothing_fails(tree):
    tree.script("scripts/lint", "true")
    tree.write("tests/process/test_it.py", "import pytest\ndef test_a(): pytest.skip('no')\n")
    assert summary(tree.run("scripts/test", "lint", "process", "model")) == (1, "0 passed, 3 failed, 1 skipped")


def test_each_stage_runs_once(tree):
    for name in ("scripts/lint", "scripts/fuzz", "tests/model/run-spin"):
        tree.script(name, "echo >>runs; echo ok it")
    for runs in (3, 6):
        assert summary(tree.run("scripts/test", "lint", "fuzz", "model")) == (0, "3 passed, 0 failed, 0 skipped")
        assert len((tree.path / "runs").read_text()) == runs
