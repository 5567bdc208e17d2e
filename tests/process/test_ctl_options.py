"""bulkheadctl's command line."""
import json
import re
import subprocess

import harness
import pytest


@pytest.fixture
def ctl(tmp_path):
    """Runs bulkheadctl. By default it talks to a socket of this test that does not exist."""
    def run(*words, cwd=None):
        env = {} if cwd else {"BULKHEAD_SOCKET": str(tmp_path / "none")}
        return subprocess.run([harness.BIN / "bulkheadctl", *map(str, words)], cwd=cwd, env=env, capture_output=True,
                              text=True, timeout=60, check=False)
    return run


def test_options_before_and_after_the_command(ctl, make_cluster, tmp_path):
    node = make_cluster(shards=1, appendonly="yes")
    where, socket = node.directory, node.directory / "bulkhead.ctl"
    for words in (["--dir", where, "status", "--json"], ["status", "--json", "--dir", where],
                  ["status", f"--dir={where}", "--json"], ["--dir", tmp_path, "status", "--socket", socket, "--json"]):
        assert json.loads(ctl(*words).stdout)["state"] == "ready", words
    assert json.loads(ctl("status", "--json", cwd=where).stdout)["state"] == "ready"
    assert node.stop() == 0
    assert ctl("export", tmp_path / "a.rdb", "--dir", where).returncode == 0
    assert ctl("export", tmp_path / "b.rdb", cwd=where).returncode == 0
    assert (tmp_path / "a.rdb").read_bytes()[:5] == (tmp_path / "b.rdb").read_bytes()[:5] == b"REDIS"


@pytest.mark.parametrize("words, begins", [
    ("help", "usage: bulkheadctl [OPTION]"), ("-h", "usage: bulkheadctl [OPTION]"),
    ("stop --help", "usage: bulkheadctl [OPTION]"), ("help stop", "usage: bulkheadctl [OPTION]"),
    ("help export", "usage: bulkheadctl [--socket PATH | --dir DIR] export"),
    ("import dump.rdb --help", "usage: bulkheadctl [--socket PATH | --dir DIR] import"),
    ("help restore", "usage: bulkheadctl restore"), ("restore --help", "usage: bulkheadctl restore"),
    ("--version", "bulkheadctl "), ("version", "bulkheadctl ")])
def test_help_and_version_need_no_server(ctl, words, begins):
    done = ctl(*words.split())
    assert (done.returncode, done.stderr) == (0, "") and done.stdout.startswith(begins)


@pytest.mark.parametrize("words, why", [
    ("", "no command"), ("status --dir", "no value for --dir"), ("status --socket=", "no value for --socket"),
    ("--password=secret status", "unknown option --password\n")])
def test_bad_options(ctl, words, why):
    done = ctl(*words.split())
    assert done.returncode == 64 and done.stderr.startswith(f"bulkheadctl: {why}")


@pytest.mark.parametrize("words", [
    "import dump.rdb --flus", "import dump.rdb --flush --accept", "import dump.rdb --flush=no", "import dump.rdb -f",
    "import dump.rdb --db", "import dump.rdb --db -1", "import dump.rdb --db 2147483648", "import a b", "import -- a b",
    "import dump.rdb --insecure", "import dump.rdb --sni x", "import --from rediss://127.0.0.1:1 --cacert=",
    "import --fro=redis://:secret@127.0.0.1:1", "export a.rdb --accept-data", "export a.rdb --format",
    "top --count 0", "top --interval 0", "top 1", "shadow --listen 1 --primary 2", "shadow --json=yes",
    "restore --from a --dir b --accept", "restore --from a --dir b --empty", "restore --from a --dir",
    "verify-backup --from a --dir=b --jobs=1", "verify-backup --from a --accept-data-loss",
    "import a.rdb --match x --flush", "import --from redis://127.0.0.1:1 --exact x", "import a.rdb --dry-run", "import a.rdb --match=",
    "restore-keys --from a --to-time 1", "restore-keys --from a --match x", "restore-keys --from a --to-time 1 --match x --flush",
    "cluster restore --to-time 1 --empty --from=a"])
def test_abbreviations_and_other_mistakes_are_refused(ctl, tmp_path, words):
    done = ctl(*words.split(), cwd=tmp_path)
    assert done.returncode == 64 and "usage: bulkheadctl" in done.stderr and "secret@" not in done.stderr
    assert not list(tmp_path.iterdir())


def complete(line):
    """What Tab offers after `bulkheadctl LINE`."""
    script = """source "$1"; shift; COMP_WORDS=("$@") COMP_CWORD=$(($# - 1))
                _bulkheadctl "$1" "${COMP_WORDS[-1]}" "${COMP_WORDS[-2]}"; echo "${COMPREPLY[@]}" """
    words = [harness.BIN / "bulkheadctl", *line.split(" ")]
    return set(subprocess.run(["bash", "-c", script, "-", harness.TOP / "conf/bulkheadctl.bash", *words], check=True,
                              capture_output=True, text=True, timeout=60).stdout.split())


def test_completion():
    manual = (harness.TOP / "docs/man/bulkheadctl.1").read_text().split(".SH COMMANDS")[1].split(".SH")[0]
    commands = set(re.findall(r'^\.TP\n\.B[IR]? "?([a-z][a-z-]*)', manual.replace(r"\-", "-"), re.M))
    assert "status" in commands and complete("") == commands | {"help"}
    assert complete("--dir data crash ") == {"list", "show", "clear"}
    assert complete("restart w") == {"worker"}
    assert complete("restart worker 3 --n") == {"--now"}
    assert complete("status --j") == {"--json"}
    assert complete("top --interval 2 --c") == {"--count"}
    assert complete("--user app upgrade --c") == {"--check"}
    assert complete("shadow --pri") == {"--primary"}
    assert complete("import --fl") == {"--flush"}
    assert complete("export ") == set()  # the shell completes file names
