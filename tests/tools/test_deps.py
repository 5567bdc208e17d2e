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
    tree.script("bin/dpkg-deb", """[ $1 = --extract ] || exec echo 'adduser, libjs-jquery, libpcre2-8-0 (>= 10.22)'
for file in etc/redis/redis.conf usr/sbin/haproxy usr/bin/promtool; do install -D /dev/null $3/$file; done""")
    return tree


def test_a_cluster_gets_its_interpreter(bare):
    bare.script("scripts/run-cluster", "grep -qw python3 installed")
    result = bare.run("scripts/run", "--cluster", "3")
    assert result.returncode == 0, result.stdout


@pytest.mark.parametrize("tier, programs", [("--quick", {"redis-server"}), ("--test", {"redis-server", "haproxy", "promtool"})])
def test_the_tests_install_no_service(bare, tier, programs):
    assert bare.run("scripts/deps", tier).returncode == 0
    installed = set((bare.path / "installed").read_text().split())
    assert not installed & {"redis-server", "haproxy", "prometheus", "libjs-jquery"}
    assert ("libpcre2-8-0" in installed) == ("haproxy" in programs)
    assert {path.name for path in (bare.path / ".build/packages/bin").iterdir()} == programs


def test_test_packages_do_not_change_the_build(bare):
    """scripts/build configures again when the output of --installed changes."""
    bare.script("bin/dpkg-query", 'shift 3; for name; do grep -qsw -e $name installed && echo installed $name; done; true')
    assert bare.run("scripts/deps").returncode == 0
    before = bare.run("scripts/deps", "--installed").stdout
    assert bare.run("scripts/deps", "--test").returncode == 0
    assert "check" in before.split() and bare.run("scripts/deps", "--installed").stdout == before


def test_only_the_formatter_names_a_version_of_llvm(bare):
    """Each Debian release has its own; the unversioned packages follow it. The formatter must be the same in
    Debian 12 and 13, because its versions disagree on layout."""
    assert bare.run("scripts/deps", "--test").returncode == 0
    names = [name for name in (bare.path / "installed").read_text().split() if "clang" in name]
    assert "libclang-rt-dev" in names and [name for name in names if re.search(r"\d", name)] == ["clang-format-19"]
