"""Programs whose command tables differ from the running node's."""
import re

import pytest
from harness import TOOLS, await_event
from installation import install, replace, restore

ADDED = "s/^commands .*/& 00000002/"
ADDED_INTERNAL = "s/^commands .*/& 00000003/"
INSERTED = "s/^commands [0-9a-f]* /&00000002 /"
REMOVED = r"s/^\(commands .*\) [0-9a-f]*$/\1/"


def reports(edit):
    return f"""case $1 in
--commands | --check-upgrade) "$REAL" "$@" | sed '{edit}' ;;
*) exec "$REAL" "$@" ;;
esac"""


def rename_command(path):
    """Installs a program that passes the trial run, but in which the number of LPUSHX belongs to another command."""
    program, other = path.read_bytes(), path.with_name("other")
    assert b"lpushx\0" in program
    other.write_bytes(program.replace(b"lpushx\0", b"lpushy\0"))
    other.chmod(0o755)
    replace(path, f'[[ $1 = --* ]] || exec {other} "$@"\nexec "$REAL" "$@"')


@pytest.fixture
def node(make_cluster, tmp_path):
    cluster = make_cluster(shards=1, programs=install(tmp_path / "programs"))
    cluster.client().rpush("q", "a", "b")
    return cluster


@pytest.mark.parametrize("role", ["worker", "proxy"])
def test_a_restart_accepts_only_appended_commands(node, role):
    path, before = node.programs / f"bulkhead-{role}", node.pids()
    for edit, cause in ((INSERTED, r"differ at number 1 \(acl\|cat\)"), (REMOVED, "differ at number"),
                        (ADDED_INTERNAL, "adds the internal command")):
        replace(path, reports(edit))
        assert re.search(f"is unusable: .*{cause}", node.ctl("restart", role, "0", check=False).stderr)
        assert node.pids() == before
        restore(path)
    replace(path, reports(ADDED))
    node.ctl("restart", role, "0")
    restore(path)
    assert node.pids() != before
    assert node.client().lrange("q", 0, -1) == ["a", "b"]


@pytest.mark.parametrize("remedy", [("restart", "worker", "0"), ("upgrade",)], ids=lambda words: words[0])
def test_a_successor_that_disagrees_never_gets_the_shard(node, remedy):
    path = node.programs / "bulkhead-worker"
    node.expect_errors("command tables differ", "worker 0")
    rename_command(path)
    node.ctl("restart", "worker", "0", check=False)
    await_event("the refusal", lambda: "the command tables differ at number" in node.log())
    assert "(lpushx)" in node.log()
    await_event("the slot is held", lambda: node.slot("worker", 0)["state"] == "held")
    assert "use bulkheadctl upgrade" in node.log()
    restore(path)
    node.ctl(*remedy)
    assert node.client().lrange("q", 0, -1) == ["a", "b"]


def test_a_successor_with_another_abi(node, tmp_path):
    """It passes the trial run, so only its handshake shows the ABI."""
    path = node.programs / "bulkhead-proxy"
    node.expect_errors("proxy 0")
    (tmp_path / "proxy-0.abi").touch()
    replace(path, f'[[ $1 = --* ]] || FAKE_DIR={tmp_path} exec -a proxy {TOOLS / "fake_role"} "$@"\nexec "$REAL" "$@"')
    assert re.search(r"its program has ABI \d+, .*: use bulkheadctl upgrade", node.ctl("restart", "proxy", "0", check=False).stderr)
    restore(path)
    node.ctl("upgrade")
    assert node.client().lrange("q", 0, -1) == ["a", "b"]


def test_an_upgrade_keeps_the_memory_only_for_appended_commands(node):
    path = node.programs / "bulkheadd"
    for edit in INSERTED, REMOVED:
        replace(path, reports(edit))
        assert re.search("command tables differ.*not all data is on disk", node.ctl("upgrade", check=False).stderr)
        restore(path)
    for edit in ADDED, ADDED_INTERNAL:
        replace(path, reports(edit))
        assert "reloaded from disk" not in node.ctl("upgrade", "--check")
        restore(path)
