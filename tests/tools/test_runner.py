"""How scripts/test counts failures and skips."""
import pytest


@pytest.fixture(autouse=True)
def without_downloads_or_compiler(tree):
    tree.script("scripts/deps", "true")
    tree.script("scripts/newer-redis", "true")
    tree.script("scripts/build", "echo >>builds")  # counts as one test


def summary(result):
    return result.returncode, result.stdout.splitlines()[-1]


def test_skips_are_counted_and_explained(tree):
    tree.write("tests/process/test_it.py",
               "import pytest\ndef test_a(): pass\ndef test_b(): pytest.skip('no such device')\n")
    result = tree.run("scripts/test", "process")
    assert summary(result) == (0, "2 passed, 0 failed, 1 skipped")
    assert "no such device" in result.stdout


@pytest.mark.parametrize("fetch_status, ci, expected", [
    (75, "", (0, "1 passed, 0 failed, 2 skipped")),
    (75, "true", (1, "1 passed, 2 failed, 0 skipped")),
    (1, "", (1, "1 passed, 2 failed, 0 skipped")),
])
def test_missing_tcl_sources(tree, fetch_status, ci, expected):
    tree.script("scripts/redis-tcl", f"exit {fetch_status}")
    result = tree.run("scripts/test", "redis_tcl", CI=ci)
    assert summary(result) == expected
    assert "Redis 8" in result.stdout


def test_a_stage_that_runs_nothing_fails(tree):
    tree.script("scripts/lint", "true")
    tree.write("tests/process/test_it.py", "import pytest\ndef test_a(): pytest.skip('no')\n")
    assert summary(tree.run("scripts/test", "lint", "process", "model")) == (1, "1 passed, 3 failed, 1 skipped")


def test_each_stage_runs_once(tree):
    for name in ("scripts/lint", "scripts/fuzz", "tests/model/run-spin"):
        tree.script(name, "echo >>runs; echo ok it")
    for runs in (3, 6):
        assert summary(tree.run("scripts/test", "lint", "fuzz", "model")) == (0, "4 passed, 0 failed, 0 skipped")
        assert len((tree.path / "runs").read_text()) == runs


@pytest.mark.parametrize("stages, builds", [("model", 0), ("integration", 1), ("integration process", 1), ("process build", 1)])
def test_a_stage_gets_the_build_that_it_needs(tree, stages, builds):
    tree.write("builds", "")
    tree.script("tests/model/run-spin", "echo ok it")
    for folder in ("integration", "process"):
        tree.write(f"tests/{folder}/test_it.py", "def test_a(): assert open('builds').read()\n")
    assert tree.run("scripts/test", *stages.split()).returncode == 0
    assert len((tree.path / "builds").read_text()) == builds
