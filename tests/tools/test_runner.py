"""What scripts/test runs, in which order, and how it counts failures and skips."""
import shutil
from pathlib import Path

import pytest

TOP = Path(__file__).resolve().parents[2]
QUICK = {"build_unit", "unit", "simulator", "process_quick", "integration_quick", "real_time_quick"}
COMPILERS = {"build_unit", "build_asan", "build_checks", "build_fault", "build_release", "sanitize", "fault", "unit", "lint", "model", "fuzz", "tools",
             "simulator"}
SERVERS = {"process_quick", "process_rest", "integration_quick", "integration_rest", "integration_asan", "fault_steps", "upgrade",
           "redis_tcl", "extremes", "simulator_fault", "real_time_quick", "real_time_rest"}


@pytest.fixture(autouse=True)
def without_downloads_or_compiler(tree):
    tree.script("scripts/deps", "echo $1 >>deps")
    tree.script("scripts/newer-redis", "true")
    tree.script("scripts/build", "echo >>builds")  # counts as one test
    tree.write("tests/quick.list", "")
    for folder in ("tests/runner", ".ci"):
        shutil.copytree(TOP / folder, tree.path / folder)


@pytest.fixture
def stubbed(tree):
    """Each stage is one test, which records the stage in `runs` and exits with the status in the file of that name."""
    tree.script("bin/timeout", """log=$(readlink /proc/$$/fd/1)
[ $log != /dev/null ] || exit 0
stage=$(basename $log .log)
echo $stage >>runs
[ ! -e $stage ] || exit $(cat $stage)
printf 'ok it\\n1 passed, 0 failed, 0 skipped\\n= 1 passed in 1s =\\n'""")
    for variant in ("default", "asan", "fault"):
        tree.write(f".build/{variant}/tests/unit/it.trs", ":test-result: PASS\n")
        tree.write(f".build/{variant}/tests/unit/it.log", "")
    return tree


def run_recorded(tree, *command, **environment):
    """The summary, and what ran apart from the build."""
    runs = tree.write("runs", "")
    result = tree.run(*command, **environment)
    print(result.stdout)
    return summary(result), [name for name in runs.read_text().split() if name != "build"]


def summary(result):
    return result.returncode, result.stdout.splitlines()[-1]


def test_skips_are_counted_and_explained(tree):
    tree.write("tests/process/test_it.py",
               "import pytest\ndef test_a(): pass\ndef test_b(): pytest.skip('no such device')\n")
    result = tree.run("scripts/test", "process_rest")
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
    assert summary(tree.run("scripts/test", "lint", "process_rest", "model")) == (1, "1 passed, 3 failed, 1 skipped")


def test_each_stage_runs_once(tree):
    for name in ("scripts/lint", "scripts/fuzz", "tests/model/run-spin"):
        tree.script(name, "echo >>runs; echo ok it")
    for runs in (3, 6):
        assert summary(tree.run("scripts/test", "lint", "fuzz", "model")) == (0, "4 passed, 0 failed, 0 skipped")
        assert len((tree.path / "runs").read_text()) == runs


@pytest.mark.parametrize("stages, expected", [
    ("model", "model"), ("integration", "build integration_quick integration_rest"), ("process_rest build", "build process_rest"),
    ("extremes integration_asan", "build build_asan extremes integration_asan")])
def test_a_stage_gets_the_builds_that_it_needs(stubbed, stages, expected):
    assert stubbed.run("scripts/test", *stages.split()).returncode == 0
    assert sorted((stubbed.path / "runs").read_text().split()) == expected.split()


@pytest.mark.parametrize("arguments", ["nothing", "--fast", "--full unit"])
def test_wrong_arguments_run_nothing(stubbed, arguments):
    (status, _), runs = run_recorded(stubbed, "scripts/test", *arguments.split())
    assert (status, runs) == (64, [])


def test_ci_is_the_quick_tier_and_then_the_rest_of_the_full_run(stubbed):
    full, full_runs = run_recorded(stubbed, "scripts/test", "--full")
    ci, ci_runs = run_recorded(stubbed, ".ci/run")
    assert full == ci == (0, "26 passed, 0 failed, 0 skipped")
    assert sorted(full_runs) == sorted(ci_runs) == sorted(COMPILERS | SERVERS)
    assert set(ci_runs[:len(QUICK)]) == QUICK
    assert (stubbed.path / "deps").read_text().split() == ["--test", "--quick", "--test"]


def test_only_stages_without_deadlines_have_idle_priority(tree):
    for name in ("scripts/lint", "scripts/test-redis-tcl"):
        tree.script(name, "chrt --pid $$ | grep -o 'SCHED_[A-Z]*' >>runs")
    assert run_recorded(tree, "scripts/test", "redis_tcl", "lint")[1] == ["SCHED_IDLE", "SCHED_OTHER"]


def test_no_test_runs_beside_those_that_need_real_time(tree):
    tree.script("scripts/test-redis-tcl", "echo redis_tcl >>runs")  # much sooner than pytest, if it ran beside it
    tree.write("tests/process/test_it.py", """import pytest
@pytest.mark.real_time
def test_real():
    with open("runs", "a") as runs:
        print("real", file=runs)
def test_simulated():
    assert False
""")
    tree.write("tests/quick.list", "process/test_it.py::test_real\nprocess/test_it.py::test_simulated\n")
    assert run_recorded(tree, "scripts/test", "real_time_quick", "redis_tcl")[1] == ["real", "redis_tcl"]
    assert (tree.path / ".build/test-logs/real_time_quick.figures").read_text().startswith("1 0 0 ")


@pytest.mark.parametrize("failures, builds", [(["process_quick"], []), (["build_fault", "fault_steps", "real_time_rest"], ["build_release"])])
def test_a_failure_in_either_tier_fails_ci_and_is_repeated(stubbed, failures, builds):
    for name in failures:
        stubbed.write(name, "1")
    assert summary(stubbed.run(".ci/run")) == (1, f"{26 - len(failures)} passed, {len(failures)} failed, 0 skipped")
    for name in failures:
        (stubbed.path / name).unlink()
    assert sorted(run_recorded(stubbed, "scripts/test", "--failed")[1]) == sorted(failures + builds)
    assert run_recorded(stubbed, "scripts/test", "--failed") == ((0, "0 passed, 0 failed, 0 skipped"), [])


def test_a_failed_build_ends_the_run(stubbed):
    stubbed.write("build", "1")
    assert run_recorded(stubbed, ".ci/run") == ((1, "0 passed, 1 failed, 0 skipped"), [])


@pytest.mark.parametrize("ci, status", [("", 0), ("true", 1)])
def test_a_clone_without_the_last_release(tree, ci, status):
    result = tree.run("scripts/test", "upgrade", CI=ci)
    assert result.returncode == status and "git fetch --unshallow" in result.stdout


def test_the_list_divides_the_cases_and_only_failed_ones_are_repeated(tree):
    tree.write("tests/process/test_it.py", """import os, pytest
@pytest.mark.parametrize("name", "abc")
def test_it(name):
    with open("runs", "a") as runs:
        print(name, file=runs)
    assert name != os.environ.get("BROKEN")
def test_it_too():
    test_it("d")
""")
    tree.write("tests/quick.list", "process/*::test_it\n!process/test_it.py::test_it[c]\n")
    assert run_recorded(tree, "scripts/test", "process_quick", BROKEN="b") == ((1, "2 passed, 1 failed, 0 skipped"), ["a", "b"])
    assert run_recorded(tree, "scripts/test", "process_rest")[1] == ["c", "d"]
    assert run_recorded(tree, "scripts/test", "--failed") == ((0, "2 passed, 0 failed, 0 skipped"), ["b"])
    assert "s CPU  tests/process/test_it.py" in (tree.path / ".build/test-logs/process_quick.log").read_text()


def test_an_entry_that_matches_nothing_fails(tree):
    tree.write("tests/process/test_it.py", "def test_a(): pass\n")
    tree.write("tests/integration/conftest.py", "")
    tree.write("tests/quick.list", "process/test_it.py\nprocess/test_it.py::test_b\nprocesses/*\nintegration/*\n")
    result = tree.run("scripts/test", "process_quick")
    assert summary(result) == (1, "2 passed, 2 failed, 0 skipped")
    assert "tests/quick.list:2: matches no test" in result.stdout


def test_only_failed_c_programs_are_repeated(tree):
    tree.write(".build/default/Makefile", """check_PROGRAMS = tests/unit/a tests/unit/b
check-TESTS: $(TESTS)
tests/unit/%:
\techo $* >>../../runs; mkdir -p tests/unit; touch $@.log; echo :test-result: FAIL >$@.trs
\ttest $* != "$$BROKEN" && echo :test-result: PASS >$@.trs
""")
    assert summary(tree.run("scripts/test", "unit", BROKEN="b")) == (1, "1 passed, 1 failed, 0 skipped")
    assert run_recorded(tree, "scripts/test", "--failed") == ((0, "1 passed, 0 failed, 0 skipped"), ["b"])


@pytest.mark.parametrize("name, entry, problem", [
    ("redis-tcl", "broken", None), ("redis-tcl", "? fixed", None), ("redis-tcl-timed", "fixed", None),
    ("redis-tcl", "/^(broken|fixed)", "skips a test that passes: fixed"), ("redis-tcl", "? gone", "matches no test"),
    ("redis-tcl-8", "broken", "matches no test")])
def test_skip_entries_of_redis_suite_are_audited(tree, name, entry, problem):
    for path in TOP.glob("tests/*.skip"):
        tree.write(f"tests/{path.name}", entry if path.stem == name else "")
    rows = ["ok\ttwice", "ok\ttwice", "skip\tbroken", "skip\tfixed", "ignore\ta block", "ignore\ta block"]
    tree.write("record", "".join(f"--suite 7\tunit/it\t{row}\n" for row in rows))
    tree.script("scripts/redis-tcl", 'until [ $1 = --record ]; do shift; done; echo "--suite 7\tunit/it\tok\tfixed" >$2')
    result = tree.run("scripts/redis-tcl-audit", "record")
    failed = int(problem is not None)
    assert summary(result) == (failed, f"1 passed, {failed} failed, 4 skipped")
    assert not problem or f"tests/{name}.skip:1: {problem}" in result.stdout
