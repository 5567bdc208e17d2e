"""The production example works as it is; see production.py."""
import subprocess
import sys
from pathlib import Path

import pytest

from applications import hosts
from monitoring import program
from support.applications import provide


@pytest.mark.real_time("kernel")
def test_the_example_passes_the_checklist(tmp_path_factory):
    program("ip")
    provide(*hosts.ISOLATED, "ip", "link", "add", "type", "veth")
    directory = tmp_path_factory.mktemp("p")  # socket paths are limited to 107 bytes
    done = subprocess.run([*hosts.ISOLATED, sys.executable, "-m", "production", directory], cwd=Path(__file__).parent, timeout=900, check=False)
    for log in sorted(directory.glob("db-*/log")) if done.returncode != 0 else []:
        print(f"--- {log}", *log.read_text(errors="replace").splitlines()[-40:], sep="\n")
    assert done.returncode == 0
