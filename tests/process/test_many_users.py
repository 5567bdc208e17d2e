"""A change of users costs what it changes: batches, patches for proxies, and records in bulkhead.overrides (ADR 103)."""
import pytest

from harness import await_event, long_or_short, seeded
from support.processes import crash, crash_and_start, stopped
from support.wires import call, connect, run
from wire import Connection  # pylint: disable=wrong-import-order


def setuser(number, *rules):
    return ("ACL", "SETUSER", f"user{number}", *(rules or ("on", f">secret{number}", f"~{number}:*", "+@read")))


def wire_to(node):
    return Connection(0, sock=node.connect())


def users_of(node):
    return call(wire_to(node), "ACL", "LIST")


def crowded(make_cluster, **settings):
    node = make_cluster(**settings)
    assert set(run(wire_to(node), *map(setuser, range(200)))) == {"OK"}
    return node, node.directory / "bulkhead.overrides"


def test_a_pipeline_is_few_changes(make_cluster):
    node = make_cluster()
    wire, before = wire_to(node), node.status()["settings_generation"]
    with stopped(node, "proxy", 0):  # it then reads all commands at once
        wire.send_raw(b"".join(b"ACL SETUSER user%d on\r\n" % i for i in range(600)))
    assert [wire.read() for _ in range(600)] == ["OK"] * 600
    assert node.status()["settings_generation"] - before < 20
    assert len(users_of(node)) == 601
    assert node.client().info("commandstats")["cmdstat_acl|setuser"]["calls"] == 600


def test_random_pipelines_act_as_single_commands(make_cluster):
    rng = seeded()
    node, reference = make_cluster(proxies=2), wire_to(make_cluster())
    (wire,), (of_other_proxy,) = connect(node, 1)

    def command():
        a, b = rng.randrange(12), rng.randrange(12)
        return rng.choice([setuser(a), setuser(a), setuser(a, f"<secret{a}"), setuser(a, "+set", "nonsense"), setuser(a, "off"),
                           ("ACL", "DELUSER", f"user{a}"), ("ACL", "DELUSER", f"user{a}", f"user{b}", f"user{a}"),
                           ("ACL", "GETUSER", f"user{a}")])

    for _ in range(long_or_short(300, 8)):
        commands = [command() for _ in range(20)]
        assert list(map(repr, run(wire, *commands))) == [repr(call(reference, *words)) for words in commands], commands
        assert call(of_other_proxy, "ACL", "LIST") == call(reference, "ACL", "LIST")
    node.await_successor(node.kill("proxy", 1)[0])
    assert call(connect(node, 1)[1][0], "ACL", "LIST") == call(reference, "ACL", "LIST")


def test_a_change_of_the_own_user_applies_to_the_next_command(make_cluster):
    node = make_cluster()
    wire = wire_to(node)
    replies = run(wire, setuser(1), ("ACL", "SETUSER", "default", "-acl|setuser"), setuser(2), ("ACL", "USERS"))
    assert replies[:2] == ["OK", "OK"] and "NOPERM" in str(replies[2]) and replies[3] == [b"default", b"user1"]


def test_only_the_users_beyond_the_limit_are_refused(make_cluster, tmp_path):
    path = tmp_path / "users.acl"
    path.write_text("".join(f"user old{i}\n" for i in range(9997)))
    node = make_cluster(config=f"aclfile = {path}\n")
    replies = run(wire_to(node), setuser(1), setuser(2), setuser(3), ("ACL", "DELUSER", "old5"), setuser(4))
    assert "too many users" in str(replies.pop(2)) and replies == ["OK", "OK", 1, "OK"]
    assert node.client().info("commandstats")["cmdstat_acl|setuser"]["failed_calls"] == 1


def test_a_change_that_is_rolled_back_leaves_the_users_as_they_were(make_cluster):
    node, _ = crowded(make_cluster, proxies=2)
    (wire,), (of_other_proxy,) = connect(node, 1)
    before = call(wire, "ACL", "LIST")
    with stopped(node, "proxy", 1):
        replies = run(wire, setuser(500), ("ACL", "DELUSER", "user7"))
    assert all("did not answer" in str(reply) for reply in replies)
    assert call(wire, *setuser(501)) == "OK" and call(wire, "ACL", "DELUSER", "user501") == 1
    assert call(wire, "ACL", "LIST") == call(of_other_proxy, "ACL", "LIST") == before


def test_changes_are_appended_and_survive_crashes(make_cluster):
    node, path = crowded(make_cluster, config="user = configured on +get\nuser = doomed on\n")
    for hz in 20, 30:
        wire = wire_to(node)
        call(wire, "CONFIG", "SET", "timeout", "900", "masterauth", f"rewrites the file {hz}")
        start = path.read_bytes()
        for words in (setuser(hz, "+set"), ("ACL", "DELUSER", f"user{hz + 1}", "doomed"), setuser(1000 + hz),
                      ("CONFIG", "SET", "timeout", "0", "hz", str(hz))):
            call(wire, *words)
        await_event("the file has the last change", lambda hz=hz: b"running hz %d" % hz in path.read_bytes())
        before = users_of(node)
        assert path.read_bytes().startswith(start) and len(path.read_bytes()) - len(start) < 1000
        crash_and_start(node)
        assert users_of(node) == before and len(before) == 202
        assert node.client().config_get("hz", "timeout") == {"hz": str(hz), "timeout": "0"}


def test_the_file_stays_bounded_and_forgets_replaced_passwords(make_cluster):
    node, path = crowded(make_cluster)
    wire, size = wire_to(node), path.stat().st_size
    for i in range(6):
        run(wire, *(setuser(k, "resetkeys", f"~{i}") for k in range(200)))
    assert path.stat().st_size < 3 * size
    for password in "first-password", "second-password":
        call(wire, "CONFIG", "SET", "requirepass", password)
    await_event("the file has the new password", lambda: "second-password" in path.read_text())
    assert "first-password" not in path.read_text()


@pytest.mark.parametrize("damage", ["cut", "zeros", "earlier record"])
def test_only_the_last_record_may_be_incomplete(make_cluster, damage):
    node, path = crowded(make_cluster)
    wire = wire_to(node)
    call(wire, "CONFIG", "SET", "masterauth", "rewrites the file")
    call(wire, *setuser(300))
    before = users_of(node)
    call(wire, *setuser(301))
    await_event("the file has the last change", lambda: b"user301" in path.read_bytes())
    crash(node)
    good = path.read_bytes()
    path.write_bytes({"cut": good[:-20], "zeros": good.replace(b"user301", bytes(7)),
                      "earlier record": good.replace(b"user300", b"user399")}[damage])
    if damage == "earlier record":
        node.expect_errors("cannot restore run-time settings")
        node.launch()
        assert node.process.wait(60) == 78
        return
    node.start_again()
    assert users_of(node) == before and "ignoring an incomplete last change" in node.log()


def test_a_failed_append_is_repaired(make_cluster):
    node, path = crowded(make_cluster)
    call(wire_to(node), "CONFIG", "SET", "masterauth", "rewrites the file")
    path.unlink()
    call(wire_to(node), *setuser(300))
    await_event("the file is written again", lambda: path.exists() and b"user300" in path.read_bytes())
    before = users_of(node)
    crash_and_start(node)
    assert users_of(node) == before


def test_appended_changes_survive_an_upgrade(make_cluster):
    node, _ = crowded(make_cluster, appendonly="yes")
    call(wire_to(node), *setuser(300))
    before = users_of(node)
    node.ctl("upgrade")
    assert users_of(node) == before
    crash_and_start(node)
    assert users_of(node) == before
