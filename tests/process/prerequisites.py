"""What tests need from the machine. A missing prerequisite skips a test, except with CI=true."""
import os
import shutil
import subprocess
from pathlib import Path

import pytest

BUILD = Path(__file__).resolve().parents[2] / ".build"
UNPACKED = BUILD / "packages"  # by scripts/deps
os.environ["PATH"] = f"{UNPACKED / 'bin'}:{os.environ.get('PATH', os.defpath)}"


def unavailable(reason):
    if os.environ.get("CI") == "true":
        pytest.fail(f"{reason} (CI=true does not allow this skip)", pytrace=False)
    pytest.skip(reason)


def npm_install(package):
    """Installs NAME@VERSION into .build/NAME, once, and returns its node_modules."""
    directory = BUILD / package.rpartition("@")[0]
    stamp = directory / "installed"
    if not stamp.exists() or stamp.read_text() != package:
        directory.mkdir(parents=True, exist_ok=True)
        done = subprocess.run(["npm", "install", "--no-audit", "--no-fund", "--ignore-scripts",
                               "--prefix", directory, package],
                              capture_output=True, text=True, timeout=600, check=False)
        if done.returncode != 0:
            unavailable(f"npm install {package} failed: {' '.join(done.stderr.split())[-300:]}")
        stamp.write_text(package)
    return directory / "node_modules"


def conda_install(package):
    """Installs NAME=VERSION from conda-forge into .build/NAME-VERSION, once, and returns its bin directory."""
    directory = BUILD / package.replace("=", "-")
    if not (directory / "bin").exists():
        if not shutil.which("micromamba"):
            unavailable(f"{package} needs micromamba")
        done = subprocess.run(["micromamba", "create", "-y", "-q", "-p", directory, "-c", "conda-forge",
                               "--override-channels", package],
                              capture_output=True, text=True, timeout=600, check=False)
        if done.returncode != 0:
            shutil.rmtree(directory, ignore_errors=True)
            unavailable(f"cannot install {package}: {' '.join(done.stderr.split())[-300:]}")
    return directory / "bin"


def build_release(name):
    """The directory with the programs of a release that scripts/build-release knows."""
    done = subprocess.run([BUILD.parent / "scripts/build-release", name], capture_output=True, text=True, timeout=3600, check=False)
    if done.returncode == 77:
        unavailable(done.stderr.strip().removeprefix("SKIPPED "))
    assert done.returncode == 0, done.stderr
    return Path(done.stdout.strip())


def _is_ptrace_eperm(errors):
    return "cannot trace" in errors and "Operation not permitted" in errors


def check_ptrace(errors, tools):
    """Ends the test if `errors`, of step_kill or inject, come from a machine that forbids ptrace. Attaching to
    a process that has just died gives EPERM too, so the refusal must also hold for a healthy one."""
    if not _is_ptrace_eperm(errors):
        return
    with subprocess.Popen(["sleep", "600"]) as healthy:
        try:
            probe = subprocess.run([tools / "step_kill", "--pid", str(healthy.pid), "--steps", "0"],
                                   capture_output=True, text=True, timeout=60, check=False)
        finally:
            healthy.kill()
    if _is_ptrace_eperm(probe.stderr):
        unavailable("ptrace is not permitted on this machine")
