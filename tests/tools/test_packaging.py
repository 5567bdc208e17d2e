"""The package, the tarball and the container image take listed files only."""
import io
import os
import re
import shutil
import subprocess
import tarfile
from pathlib import Path

import pytest

TOP = Path(__file__).resolve().parents[2]
FOLDERS = ("conf", "docs", "include", "m4", "scripts", "src", "tests")
STRAYS = {"password", ".env", "stray.md", "stray.conf"}


def run(*command, **options):
    return subprocess.run(command, stdout=subprocess.PIPE, timeout=1200, check=True, **options).stdout


@pytest.fixture(scope="module")
def build(tmp_path_factory):
    """Returns the configured build directory of a copy of the sources, with stray files in each folder."""
    top = tmp_path_factory.mktemp("sources")
    for path in TOP.iterdir():
        if path.is_file() and path.name != ".git":
            shutil.copy2(path, top)
    for name in FOLDERS:
        shutil.copytree(TOP / name, top / name, symlinks=True, ignore=shutil.ignore_patterns("__pycache__", "node_modules"))
    folders = [Path(folder).relative_to(top) for folder, _, _ in os.walk(top)]
    for folder in folders:
        (top / ".build/tree" / folder).mkdir(parents=True, exist_ok=True)
        for name in STRAYS:
            (top / folder / name).write_text("secret")
            (top / ".build/tree" / folder / name).write_text("secret")
    run(top / "scripts/autogen.sh")
    (top / ".build/default").mkdir()
    run("../tree/configure", "--disable-dependency-tracking", cwd=top / ".build/default")
    return top / ".build/default"


def strays_among(names):
    return [name for name in names if Path(name).name in STRAYS]


def test_the_tarball(build):
    run("make", "-s", "distdir", "distdir=dist", cwd=build)
    names = [str(path.relative_to(build / "dist")) for path in (build / "dist").rglob("*")]
    assert {"conf/bulkhead.conf", "tests/fuzz/corpus/resp/request-set"} <= set(names)
    assert not strays_among(names)


def test_the_package(build, tmp_path):
    """One program of the system takes the place of ours, which saves compiling them."""
    top = build.parents[1]
    (top / "scripts/deps").write_text("#!/bin/sh\n")
    run("make", "-s", "src/base/commit_id.c", cwd=build)
    programs = " ".join(f"{kind}_PROGRAMS=/bin/true" for kind in ("bin", "sbin", "pkglibexec"))
    deb = run(top / "scripts/package", "--build", build, tmp_path, text=True,
              env={**os.environ, "MAKEFLAGS": f"-- {programs} noinst_PROGRAMS= noinst_LIBRARIES="}).strip()
    with tarfile.open(fileobj=io.BytesIO(run("dpkg-deb", "--fsys-tarfile", deb))) as archive:
        names = [name.removeprefix("./usr/share/doc/bulkhead/") for name in archive.getnames()]
    assert {"README.md", "docs/adr/README.md", "CHANGELOG.md", "docs/operate/status-page.png",
            "conf/compose.yaml", "conf/prometheus-alerts.yml"} <= set(names)
    assert not strays_among(names)


def is_in_context(name):
    """The last line of .dockerignore that matches a file or one of its folders decides."""
    lines = (TOP / ".dockerignore").read_text().splitlines()
    matches = [line for line in lines if line == "*" or Path(name).is_relative_to(line.removeprefix("!"))]
    return not matches or matches[-1].startswith("!")


def test_the_image():
    last_stage = (TOP / "conf/Containerfile").read_text().split("\nFROM ")[-1]
    assert re.findall(r"^(?:COPY|ADD) (.*)", last_stage, re.M) == ["--from=build /out /tmp/package"]
    secrets = [*STRAYS, *(f"conf/{name}" for name in STRAYS), "data/wal", ".git/config"]
    assert not [name for name in secrets if is_in_context(name)]
    needed = re.findall(r"conf/[\w./-]+", (TOP / "conf/local.mk").read_text())
    needed += re.search(r"^EXTRA_DIST = (.*)", (TOP / "Makefile.am").read_text(), re.M)[1].split()
    assert not [name for name in [*needed, *FOLDERS[1:], "configure.ac", "Makefile.am"] if not is_in_context(name)]
