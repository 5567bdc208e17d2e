"""A failure never becomes a skip."""
import os
import subprocess

import harness
import prerequisites
import pytest

Skipped, Failed = pytest.skip.Exception, pytest.fail.Exception
in_and_outside_ci = pytest.mark.parametrize("ci, expected", [("", Skipped), ("true", Failed)])


def outcome(function, *arguments):
    with pytest.raises((AssertionError, Skipped, Failed)) as raised:
        function(*arguments)
    return raised.type


def write_script(path, commands):
    path.write_text(f"#!/bin/sh\n{commands}\n")
    path.chmod(0o755)


@pytest.mark.real_time("ptrace")
def test_tracing_a_dead_process_fails():
    with subprocess.Popen(["sleep", "600"]) as victim:
        try:
            harness.step_kill("--pid", victim.pid, "--steps", 0)
        finally:
            os.kill(victim.pid, 9)
        os.waitid(os.P_PID, victim.pid, os.WEXITED | os.WNOWAIT)  # a zombie: EPERM
        assert outcome(harness.step_kill, "--pid", victim.pid, "--steps", 0) is AssertionError
        assert outcome(harness.inject, victim.pid, 39) is AssertionError


@pytest.mark.real_time("ptrace")
@pytest.mark.parametrize("message", ["step_kill: SET died before its first instruction",
                                     "step_kill: cannot trace 5: No such process"])
def test_an_early_death_fails(tmp_path, monkeypatch, message):
    write_script(tmp_path / "step_kill", f"echo {message} >&2; exit 2")
    monkeypatch.setattr(harness, "TOOLS", tmp_path)
    assert outcome(harness.step_kill) is AssertionError


@pytest.mark.real_time("ptrace")
@in_and_outside_ci
def test_forbidden_ptrace(tmp_path, monkeypatch, ci, expected):
    write_script(tmp_path / "step_kill", "echo step_kill: cannot trace: Operation not permitted >&2; exit 2")
    monkeypatch.setattr(harness, "TOOLS", tmp_path)
    monkeypatch.setenv("CI", ci)
    assert outcome(harness.step_kill) is expected


@in_and_outside_ci
def test_failed_npm_install(tmp_path, monkeypatch, ci, expected):
    write_script(tmp_path / "npm", "exit 1")
    (tmp_path / "partial/node_modules/partial").mkdir(parents=True)
    monkeypatch.setattr(prerequisites, "BUILD", tmp_path)
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setenv("CI", ci)
    assert outcome(prerequisites.npm_install, "partial@1.0.0") is expected
