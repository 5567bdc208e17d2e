"""Which packages the scripts install on a system that has none."""
import re

import pytest


@pytest.fixture
def bare(tree):
    """The scripts see no installed package. apt-get only records its arguments, and the system's files stay untouched."""
    for name in ("bin/dpkg-query", "bin/chmod", "bin/rm", "bin/systemctl", "scripts/build"):
        tree.script(name, "true")
    tree.script("bin/tee", "cat >/dev/null")
    tree.script("bin/sudo", 'exec "$@"')
    tree.script("bin/apt-get", 'echo "$@" >>installed')
    return tree


def test_a_cluster_gets_its_interpreter(bare):
    bare.script("scripts/run-cluster", "grep -qw python3 installed")
    result = bare.run("scripts/run", "--cluster", "3")
    assert result.returncode == 0, result.stdout


def test_only_the_formatter_names_a_version_of_llvm(bare):
    """Each Debian release has its own; the unversioned packages follow it. The formatter must be the same in
    Debian 12 and 13, because its versions disagree on layout."""
    assert bare.run("scripts/deps", "--test").returncode == 0
    names = [name for name in (bare.path / "installed").read_text().split() if "clang" in name]
    assert "libclang-rt-dev" in names and [name for name in names if re.search(r"\d", name)] == ["clang-format-19"]
