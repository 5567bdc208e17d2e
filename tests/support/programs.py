"""Running the installed programs, and replacing them for an upgrade."""
import os
import subprocess

import pytest

from harness import BIN
from installation import install

# Reports another ABI, and runs with a layout that the memory does not fit.
NEXT_ABI = """case $1 in
--check-upgrade | --version) "$REAL" "$@" | sed '1s/abi [0-9]*/abi 9999/' ;;
*) exec "$REAL" "$@" --set ring-bytes=2mb ;;
esac"""


@pytest.fixture
def programs_dir(tmp_path):
    return install(tmp_path / "v1")


def refusal(cluster, *words):
    """The error text of a command that must fail and leave every process running."""
    before = cluster.pids()
    done = cluster.ctl(*words, check=False)
    assert done.returncode == 1, done.stdout + done.stderr
    assert cluster.pids() == before
    return done.stderr


def run(program, *words, code=0, **environment):
    done = subprocess.run([BIN / program, *map(str, words)], env={**os.environ, **environment}, capture_output=True,
                          text=True, check=False, timeout=120)
    assert done.returncode == code, done
    return done.stdout + done.stderr


def link_programs(link, programs):
    link.unlink(missing_ok=True)
    link.symlink_to(programs)
    return link


def check_options(*words):
    done = subprocess.run([BIN / "bulkheadd", "--check", *words], capture_output=True, text=True, timeout=60, check=False)
    return done.returncode, done.stderr


def check_variables(directory, variables, prefix=()):
    done = subprocess.run([*prefix, BIN / "bulkheadd", "--check"], cwd=directory, env={"PATH": os.environ["PATH"], **variables},
                          capture_output=True, text=True, timeout=60, check=False)
    return done.returncode, (done.stdout + done.stderr).replace(str(directory), "")
