"""Tests of the developer scripts. Each runs copies of them in a small tree of its own."""
import os
import shutil
import subprocess
from pathlib import Path

import pytest

TOP = Path(__file__).resolve().parents[2]


class Tree:
    """Programs that a test writes to bin/ replace those of the system."""

    def __init__(self, path):
        self.path = path
        shutil.copytree(TOP / "scripts", path / "scripts")
        for name in (".clang-format", ".clang-tidy"):
            shutil.copy(TOP / name, path)
        for name in ("src", "include", "tests"):
            (path / name).mkdir()

    def write(self, name, text):
        path = self.path / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        return path

    def script(self, name, commands):
        self.write(name, f"#!/bin/sh\n{commands}\n").chmod(0o755)

    def run(self, *command, **environment):
        return subprocess.run(command, cwd=self.path, text=True, timeout=600, check=False,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                              env={"PATH": f"{self.path}/bin:{os.environ['PATH']}", **environment})


@pytest.fixture
def tree(tmp_path):
    return Tree(tmp_path)
