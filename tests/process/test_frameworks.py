"""LangGraph, LangChain.js and Redis OM, unmodified, from the locked npm packages in frameworks/."""
import json
import os
import shutil
import subprocess

import pytest

import harness
from monitoring import program
from prerequisites import BUILD, conda_install
from support.applications import provide


@pytest.fixture(scope="module")
def environment():
    """Installs the packages. They need a newer Node.js than Debian 12 has."""
    version = subprocess.check_output([program("node"), "--print", "process.versions.node"], text=True)
    is_recent = tuple(map(int, version.split("."))) >= (20, 19)
    path = os.environ["PATH"] if is_recent else f"{conda_install('nodejs=22')}:{os.environ['PATH']}"
    provide("env", f"PATH={path}", "scripts/deps", "--npm", "frameworks")
    return {"PATH": path, "NO_COLOR": "1"}  # without the variables that make LangChain send traces


@pytest.mark.real_time("programs")
@pytest.mark.parametrize("suite, count", [("checkpoints", 718), ("stores", 5)])
def test_suite(make_cluster, environment, tmp_path, suite, count):
    node, directory = make_cluster(3, 2), tmp_path / suite
    directory.mkdir()
    shutil.copy(harness.TOP / f"tests/process/frameworks/{suite}.test.mjs", directory)
    (directory / "node_modules").symlink_to(BUILD / "frameworks/node_modules")
    done = subprocess.run(["node_modules/.bin/vitest", "run", "--globals", "--no-cache", "--testTimeout=60000", "--hookTimeout=60000",
                           "--reporter=dot", "--reporter=json", "--outputFile=report.json"],
                          cwd=directory, env={**environment, "BULKHEAD_URL": f"redis://127.0.0.1:{node.port}"},
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=600, check=False)
    assert done.returncode == 0, done.stdout[-6000:]
    assert json.loads((directory / "report.json").read_text())["numPassedTests"] == count
    # Without an index, LangGraph falls back to KEYS.
    searches = node.client().info("commandstats")["cmdstat_ft.search"]
    assert searches["calls"] > 0 and searches["failed_calls"] == searches["rejected_calls"] == 0
