"""replicate-users, and the warnings about members whose users or settings differ."""
import contextlib
import hashlib

import pytest

from harness import await_event, long_or_short, receive_line, resp
from support.archives import now_ms
from support.cluster_archives import await_archives, follow_manual, make_archived, take_time
from support.users import accepts, acl, await_login
from support.wall_clock import HOUR, Clock


def await_details(node, **expected):
    await_event(f"health shows {expected}", lambda: {c["condition"]: c["detail"] for c in node.status()["conditions"]} == expected,
                every=0.05)


def condition(node, name):
    """Returns its detail, or None."""
    return {c["condition"]: c["detail"] for c in node.status()["conditions"]}.get(name)


def with_files(make_mesh, count, users="", password="p1", **options):
    """Each node has its own ACL file and password file."""
    mesh = make_mesh([1] * count, start=False, replicate_users="yes", aclfile="users.acl", **options)
    for node in mesh:
        node.acl_file, node.password_file = node.directory / "users.acl", node.directory / "password"
        node.acl_file.write_text(users)
        node.password_file.write_text(password)
        node.environment = {"BULKHEAD_REQUIREPASS_FILE": str(node.password_file)}
    return mesh


def restart(node):
    node.stop()
    node.start().await_catch_up()


def test_health_names_what_differs_and_no_secret(make_mesh):
    a, b = mesh = make_mesh([1, 1], start=False)
    b.settings["rename_command"] = "FLUSHALL hidden-name"
    mesh.start()
    for words in "SETUSER same on >one >two", "SETUSER secret on >hunter2", "SETUSER rights on +get", "SETUSER a":
        acl(a, words)
    for words in "SETUSER same on >two >one", "SETUSER secret on >hunter3", "SETUSER rights on +set", "SETUSER z":
        acl(b, words)
    b.redis.config_set("maxmemory-policy", "allkeys-lru")
    b.redis.config_set("slowlog-max-len", 7)
    await_details(a, users_differ="a (only here), rights (permissions), secret (passwords), z (only there)",
                  settings_differ="maxmemory-policy ('noeviction' here, 'allkeys-lru' there), rename-command")
    assert "warning: node 2 has different users" in a.ctl("health") and "only here" not in a.ctl("metrics")
    for node in mesh:
        acl(node, "DELUSER a z secret rights")
    a.redis.config_set("maxmemory-policy", "allkeys-lru")
    await_details(b, settings_differ="rename-command")


@pytest.mark.parametrize("mode", [{"writers": "primary"}, {"consistency": "strong"},
                                  *long_or_short([{"consistency": "causal"}, {"replication_factor": 2}], [])], ids=str)
def test_changes_reach_a_node_that_was_down(make_mesh, mode):
    a, b, c = mesh = make_mesh([1, 1, 1], replicate_users="yes", **mode)
    acl(a, "SETUSER old on >pw +ping")
    await_login(mesh, "old", "pw")
    c.stop()
    acl(b, "DELUSER old")
    acl(a, "SETUSER new on >pw ~app:* +get (~other +set)")
    await_login([a, b], "old", "pw", False)
    await_login([a, b], "new", "pw")
    c.start().await_catch_up()
    assert accepts(c, "new", "pw") and not accepts(c, "old", "pw")
    assert acl(c, "LIST") == acl(a, "LIST")


def test_a_reload_ends_a_lock_out(make_mesh):
    a, b = mesh = with_files(make_mesh, 2).start()
    acl(a, "SETUSER default off", "p1")
    await_login(mesh, "default", "p1", False)
    b.acl_file.write_text("user rescue on >pw +@all\n")
    b.ctl("reload")
    await_login(mesh, "rescue", "pw")
    a.client(username="rescue", password="pw").execute_command("ACL", "SETUSER", "default", "on")
    await_login(mesh, "default", "p1")


def test_users_survive_without_a_save_or_a_peer(make_mesh):
    a, b = mesh = with_files(make_mesh, 2, "user configured on >pw\n").start()
    acl(a, "SETUSER added on >pw", "p1")
    acl(a, "DELUSER configured", "p1")
    a.client(password="p1").config_set("requirepass", "p2")
    await_login(mesh, "default", "p2")
    a.crash()
    b.stop()
    saved = a.directory / "bulkhead.users"
    saved.write_bytes(saved.read_bytes() + b"\x40\0\0\0torn")
    for node in mesh:
        node.settings["serve_while_syncing"] = "yes"
        node.start()
        assert acl(node, "USERS", "p2") == ["added", "default"] and not accepts(node, "default", "p1")
        node.stop()
    b.start().client(password="p2").config_set("requirepass", "p1")  # the value that the setting has on this node
    assert accepts(b, "default", "p1")
    saved.write_bytes(saved.read_bytes().replace(b"+@all", b"-@all"))
    a.expect_errors("cannot restore the users")
    a.launch()
    assert a.process.wait(60) == 78


def test_the_files_of_a_new_node_replace_nothing(make_mesh):
    a, b, c = mesh = with_files(make_mesh, 3, "user gone on >pw\n")
    c.environment = {}
    c.start()  # the oldest, but without a password
    acl(a.start(), "DELUSER gone", "p1")
    b.password_file.write_text("other")
    b.acl_file.write_text("user gone on >pw\nuser extra on >pw\n")
    b.start()
    await_login(mesh, "default", "other", False)
    await_login(mesh, "default", "p1")
    await_login(mesh, "extra", "pw")
    await_login(mesh, "gone", "pw", False)
    await_event("health names the passwords that are not in force", lambda: condition(b, "edit_dropped") == "default, gone")
    assert [condition(node, "edit_dropped") for node in (a, c)] == [None, None]


def test_edits_of_the_files(make_mesh):
    a, b = mesh = with_files(make_mesh, 2).start()
    acl(b, "SETUSER unsaved on >pw", "p1")
    await_login(mesh, "unsaved", "pw")
    for node in mesh:
        node.acl_file.write_text("user edited on >pw\n")
        node.password_file.write_text("p2")
    a.ctl("reload")
    await_login(mesh, "edited", "pw")
    await_login(mesh, "default", "p2")
    acl(b, "DELUSER edited", "p2")
    acl(b, "SETUSER default resetpass >p3", "p2")
    restart(b)  # it reads the same edits only now
    assert acl(b, "USERS", "p3") == ["default", "unsaved"]
    acl(b, "LOAD", "p3")
    await_login(mesh, "unsaved", "pw", False)
    await_login(mesh, "edited", "pw")
    await_login(mesh, "default", "p3")
    b.environment = {}
    restart(b)
    assert "it would disable authentication" in b.log() and not accepts(b, "default", "anything")
    assert "use ACL SETUSER to make it" in b.log()
    acl(b, "SETUSER default nopass", "p3")
    await_login(mesh, "default", "anything")


def test_a_restart_during_a_rotation_keeps_both_passwords(make_mesh):
    a, b = mesh = with_files(make_mesh, 2).start()
    acl(a, "SETUSER default >p2", "p1")
    await_login(mesh, "default", "p2")
    b.password_file.write_text("p2")
    restart(b)
    assert accepts(b, "default", "p1")
    assert "once all clients have the new password, remove the old one" in b.ctl("health", check=False).stdout
    acl(a, "SETUSER default <p1", "p2")
    await_login(mesh, "default", "p1", False)
    assert condition(b, "edit_dropped") is None
    b.password_file.write_text("p3")
    restart(b)
    await_login(mesh, "default", "p3")
    await_login(mesh, "default", "p2", False)


def valid(nodes, user, *passwords):
    return [[password for password in passwords if accepts(node, user, password)] for node in nodes]


def await_same_users(nodes, password):
    await_login(nodes, "default", password)
    await_event("all have the same users", lambda: len({str(acl(n, "LIST", password)) for n in nodes}) == 1, every=0.02)


def ask(connection, *words):
    connection.sendall(resp(*words))
    return receive_line(connection)


def first_reply(node, *words):
    """Starts the node. Returns the first reply other than LOADING on the earliest connection."""
    def connect():
        with contextlib.suppress(OSError):
            return node.connect()
    node.launch()
    with await_event("the port is open", connect, every=0.002) as early:
        return await_event("an answer", lambda: (line := ask(early, *words))[:8] != b"-LOADING" and line)


@pytest.mark.parametrize("mode", [{"writers": "primary"}, {"consistency": "strong"}, {"serve_while_syncing": "yes"}], ids=str)
def test_the_first_reply_follows_the_clusters_users(make_mesh, mode):
    a, b, c = mesh = make_mesh([1, 1, 1], replicate_users="yes", **mode)
    acl(a, "SETUSER app on >old")
    await_login(mesh, "app", "old")
    c.stop()
    acl(a, "SETUSER app resetpass >new")
    await_login([b], "app", "new")
    assert first_reply(c, "ACL", "SETUSER", "app", *["+set"] * 20).startswith(b"+OK")
    await_event("the change arrives", lambda: "+set" in acl(a, "LIST")[0])
    assert valid([a, c], "app", "old", "new") == [["new"]] * 2
    c.stop()
    acl(a, "SETUSER app off")
    await_login([b], "app", "new", False)
    assert first_reply(c, "AUTH", "app", "new").startswith(b"-WRONGPASS")
    c.stop()
    c.lose_disk()
    b.redis.config_set("requirepass", "secret")
    await_login([a], "default", "other", False)
    assert first_reply(c, "ACL", "WHOAMI").startswith(b"-NOAUTH")


def test_an_edit_restores_no_permission_but_acl_load_does(make_mesh):
    def rights(node):
        return [[word for word in line.split() if word[0] in "~&+"] for line in acl(node, "LIST", "p1")]

    lines = "user default on >p1 ~* &c1 &c2 +@admin +@connection +info +set{0}\nuser u on >a ~k1 ~k2 &c1 &c2 +set{0}\n"
    a, b = mesh = with_files(make_mesh, 2, lines.format("")).start()
    for words in "default resetchannels &c1 -set", "u resetkeys ~k1 resetchannels &c1 -set":
        acl(a, f"SETUSER {words}", "p1")
    await_event("the revocations arrive", lambda: "+set" not in str(rights(b)))
    b.acl_file.write_text(lines.format(" +get"))
    b.ctl("reload")
    await_event("the edit arrives", lambda: all("+get" in user for user in rights(a)))
    assert not {"~k2", "&c2", "+set"} & {word for node in mesh for user in rights(node) for word in user}
    assert [condition(node, "edit_dropped") for node in mesh] == [None, None]
    b.acl_file.write_text(lines.format(" +del"))
    acl(b, "LOAD", "p1")
    assert all({"&c2", "+set", "+del"} <= set(user) for user in rights(b))


@pytest.mark.parametrize("rotation", ["command", "restart"])
@pytest.mark.parametrize("starts_first", [False, True])
def test_an_old_edit_loses_against_a_change_that_the_node_has_missed(make_mesh, rotation, starts_first):
    a, b, c = mesh = with_files(make_mesh, 3).start()
    c.stop()
    c.password_file.write_text("leaked")
    c.acl_file.write_text("user unopposed on >pw\n")
    if rotation == "command":
        acl(a, "SETUSER default resetpass >current", "p1")
    else:
        a.password_file.write_text("current")
        restart(a)
    await_login([a, b], "default", "current")
    for node in (a, b) * starts_first:
        node.stop()
    for node in (c, *(a, b) * starts_first):
        node.start()
    await_login(mesh, "unopposed", "pw")
    await_same_users(mesh, "current")
    assert valid(mesh, "default", "p1", "leaked") == [[]] * 3
    await_event("the log says so", lambda: "change of the user default is dropped" in c.log())
    assert [condition(node, "edit_dropped") for node in mesh] == [None, None, "default"]
    if starts_first:
        restart(c)
        assert condition(c, "edit_dropped") == "default"
    c.password_file.write_text("current")
    c.ctl("reload")
    assert condition(c, "edit_dropped") is None
    acl(c, "SETUSER default resetpass >leaked", "current")  # the log's advice, for a change that was intended
    await_login(mesh, "default", "leaked")


def test_a_whole_cluster_restarts_with_a_new_password(make_mesh):
    mesh = with_files(make_mesh, 2).start()
    for node in mesh:
        node.stop()
        node.password_file.write_text("p2")
        node.settings["consistency_wait"] = 3600
    mesh[0].start_syncing()
    with mesh[0].connect() as early:
        assert ask(early, "AUTH", "p2").startswith(b"-LOADING")
    mesh[1].start()
    await_same_users(mesh, "p2")
    assert valid(mesh, "default", "p1") == [[], []]


def test_a_member_that_starts_alone_admits_clients_only_on_request(make_mesh):
    a, b = mesh = with_files(make_mesh, 2, "user app on >old +@all\nuser other on >pw +@all\n").start()
    b.stop()
    acl(a, "SETUSER app resetpass >new", "p1")
    acl(a, "SETUSER other >second", "p1")
    a.stop()
    b.config = "hz = 11\n"
    b.start()
    await_event("the node would serve its data", lambda: condition(b, "users_awaited") and condition(b, "catching_up") is None, every=0.05)
    b.ctl("upgrade")
    with b.connect() as early:
        assert ask(early, "AUTH", "app", "old").startswith(b"-LOADING")
    assert "set serve-while-syncing = yes and reload" in condition(b, "users_awaited")
    for value in "yes", "no":
        (b.directory / "bulkhead.conf").write_text(f"serve-while-syncing = {value}\n")
        b.ctl("reload")
    assert condition(b, "users_unconfirmed") and condition(b, "users_awaited") is None
    with b.connect() as revoked, b.connect() as other:
        assert ask(revoked, "AUTH", "app", "old").startswith(b"+OK") and ask(other, "AUTH", "other", "pw").startswith(b"+OK")
        for words in "ACL SETUSER app +set", "ACL SETUSER added on", "ACL DELUSER other", "ACL LOAD", "CONFIG SET requirepass x":
            assert b"has not received the cluster's users" in ask(revoked, *words.split())
        b.acl_file.write_text(b.acl_file.read_text() + "user rescue on >pw\n")
        b.ctl("reload")
        a.start()
        assert revoked.recv(1) == b""
        await_login(mesh, "rescue", "pw")
        await_login(mesh, "other", "second")
        b.await_catch_up()
        assert ask(other, "PING").startswith(b"+PONG")
    assert valid(mesh, "app", "old", "new") == [["new"]] * 2


def test_a_new_node_without_a_password_is_open_only_on_request(make_mesh):
    a, b = mesh = with_files(make_mesh, 2)
    a.start().stop()
    b.environment = {}
    with b.start().connect() as early:
        assert ask(early, "ACL", "SETUSER", "added").startswith(b"-LOADING")
    assert b.ctl("health", check=False).returncode == 1
    b.stop()
    b.settings["serve_while_syncing"] = "yes"
    with b.start().connect() as early:
        assert ask(early, "CONFIG", "SET", "requirepass", "own").startswith(b"+OK")
        a.start()
        assert early.recv(1) == b""
    await_same_users(mesh, "p1")


def test_two_outdated_members_revive_no_password(make_mesh):
    a, b, c = mesh = with_files(make_mesh, 3, "user app on >old\nuser other on >pw\n").start()
    b.stop()
    c.stop()
    acl(a, "SETUSER app resetpass >new", "p1")
    acl(a, "SETUSER other +get", "p1")
    a.stop()
    c.start()
    b.settings["consistency_wait"] = 3600
    b.start().await_catch_up()
    await_event("both warn", lambda: condition(b, "users_unconfirmed") and condition(c, "users_unconfirmed"), every=0.05)
    acl(b, "SETUSER app +set", "p1")
    acl(b, "SETUSER other off", "p1")
    with b.connect() as revoked:
        assert ask(revoked, "AUTH", "app", "old").startswith(b"+OK")
        a.start()
        assert revoked.recv(1) == b""
    await_same_users(mesh, "p1")
    assert valid(mesh, "app", "old", "new") == [["new"]] * 3 and valid(mesh, "other", "pw") == [[]] * 3
    await_event("nobody warns", lambda: not any(condition(node, "users_unconfirmed") for node in mesh), every=0.05)


def test_outdated_members_that_are_fewer_than_half_admit_nobody(make_mesh):
    a, b, *majority = with_files(make_mesh, 5, "user app on >old\n").start()
    a.stop()
    b.stop()
    acl(majority[0], "SETUSER app resetpass >new", "p1")
    await_login(majority, "app", "new")
    for node in majority[1:]:
        node.stop()
    witness = majority[0]
    await_login([a.start()], "app", "new")  # two of five, but one has run all the time
    assert condition(a, "users_unconfirmed") is None
    a.stop()
    witness.stop()
    for node in a, b:
        node.start()
    for node in a, b:
        node.await_peers(1)
        node.await_catch_up()
        with node.connect() as early:
            assert ask(early, "AUTH", "app", "old").startswith(b"-LOADING")
        assert "start another member" in condition(node, "users_awaited")
    await_login([a, b, witness.start()], "app", "new")
    assert valid([a, b], "app", "old") == [[], []]


def test_files_that_are_read_late_revive_no_password(make_mesh):
    a, b = mesh = with_files(make_mesh, 2).start()
    a.client(password="p1").config_set("requirepass", "p2")
    acl(a, "LOAD", "p2")
    a.ctl("reload")
    await_login(mesh, "default", "p2")
    b.password_file.write_text("p2")
    with b.connect() as open_before:
        assert ask(open_before, "AUTH", "p2").startswith(b"+OK")
        acl(a, "SETUSER default resetpass >p3 -keys", "p2")
        await_login(mesh, "default", "p3")
        assert ask(open_before, "PING").startswith(b"+PONG")  # as in Redis
    restart(b)
    assert valid(mesh, "default", "p1", "p2", "p3") == [["p3"]] * 2
    health = b.ctl("health", check=False).stdout
    assert "give the configuration a current or new one: default" in health and "ACL SETUSER" not in health + b.log()
    b.password_file.write_text("p3")
    b.ctl("reload")
    assert condition(b, "edit_dropped") is None and valid(mesh, "default", "p2", "p3") == [["p3"]] * 2


def test_an_edited_line_revokes_permissions_without_its_retired_password(make_mesh):
    a, _ = mesh = with_files(make_mesh, 2, "user app on >old +get +set\nuser gone on >old +get +set\n").start()
    acl(a, "SETUSER app resetpass >new", "p1")
    acl(a, "DELUSER gone", "p1")
    a.acl_file.write_text(a.acl_file.read_text().replace(" +set", ""))
    assert "user gone: the edit is not in force" in a.ctl("reload", check=False).stderr
    await_same_users(mesh, "p1")
    assert valid(mesh, "app", "old", "new") == [["new"]] * 2
    assert "+set" not in str(acl(a, "LIST", "p1")) and acl(a, "USERS", "p1") == ["app", "default"]


def test_an_edit_that_the_cluster_has_had_applies_if_it_revokes(make_mesh):
    names = "deleted", "granted", "limited", "off"
    a, b = mesh = with_files(make_mesh, 2, "".join(f"user {name} on >pw +get\n" for name in names)).start()
    for words in ("DELUSER deleted", "SETUSER granted +set", "SETUSER limited -@all", "SETUSER off off",
                  *(f"SETUSER {name} reset on >pw +get" for name in names)):
        acl(a, words, "p1")
    a.acl_file.write_text("user granted on >pw +get +set\nuser limited on >pw\nuser off off >pw +get\n")
    a.ctl("reload")
    await_same_users(mesh, "p1")
    assert [(*words[1:3], words[-1]) for words in map(str.split, acl(b, "LIST", "p1")[1:])] == [
        ("granted", "on", "+get"), ("limited", "on", "-@all"), ("off", "off", "+get")]
    assert condition(a, "edit_dropped") == "granted"
    acl(a, "SETUSER granted +set", "p1")
    assert condition(a, "edit_dropped") is None


def test_the_first_start_with_the_setting_applies_an_edit(make_mesh):
    a, b = mesh = with_files(make_mesh, 2)
    a.settings["replicate_users"] = b.settings["replicate_users"] = "no"
    mesh.start()
    acl(a, "SETUSER unsaved on >pw", "p1")
    a.crash()
    a.settings["replicate_users"] = "yes"
    a.password_file.write_text("p2")
    await_login([a.start()], "unsaved", "pw")
    assert valid([a], "default", "p1", "p2") == [["p2"]]


@pytest.mark.parametrize("starts_empty", [False, True])
def test_a_restore_brings_the_latest_users(make_mesh, starts_empty):
    (node,) = make_archived(make_mesh, [1], replicate_users="yes", requirepass="p1").start()
    for words in "SETUSER app on >old", "SETUSER gone on >old":
        acl(node, words, "p1")
    time_ms = take_time([node])
    await_archives([node], time_ms)
    for words in "SETUSER app resetpass >new", "DELUSER gone", "SETUSER default resetpass >p2":
        acl(node, words, "p1")
    users = acl(node, "LIST", "p2")
    node.stop()
    node.lose_disk()
    if starts_empty:
        await_archives([node.start()], time_ms)
        node.stop()
    follow_manual(node, time_ms)
    await_login([node.start()], "default", "p2")
    assert acl(node, "LIST", "p2") == users and not (node.directory / "bulkhead.users.restored").exists()


def pass_hours(node, clock, hours):
    """Lets the node forget old removals, and rewrite its file of users."""
    clock.set(hours * HOUR)
    await_event("the time has settled", lambda: 0 <= node.cluster_status()["settled_ms_ago"] < 60000, every=0.05)
    time_ms = now_ms()
    await_event("the supervisor has ticked", lambda: now_ms() > time_ms + 500)
    node.acl_file.write_text(f"user hour{hours}\n")
    node.ctl("reload")


@pytest.mark.parametrize("later_deletions", long_or_short([0, 10000], [0]))
def test_a_restore_revives_no_user_that_was_deleted_long_ago(make_mesh, tmp_path, later_deletions):
    """The archive has the user in the copy of an earlier data directory. Beyond the limit, the deletion is forgotten."""
    clock = Clock(tmp_path / "shift", 0)
    (node,) = make_archived(make_mesh, [1], replicate_users="yes", aclfile="users.acl", environment=clock.environment)

    def replace_directory():
        node.stop()
        node.lose_disk()
        node.acl_file.touch()
        follow_manual(node, time_ms)
        node.start()

    node.acl_file = node.directory / "users.acl"
    node.acl_file.touch()
    acl(node.start(), "SETUSER gone on >pw")
    time_ms = take_time([node])
    await_archives([node], time_ms)
    replace_directory()
    assert acl(node, "DELUSER gone") == 1
    for first in range(0, later_deletions, 500):
        pipe = node.client().pipeline(transaction=False)
        for i in range(first, first + 500):
            pipe.execute_command("ACL", "SETUSER", i)
        pipe.execute_command("ACL", "DELUSER", *range(first, first + 500)).execute()
    for hours in 2, 4:
        pass_hours(node, clock, hours)
    replace_directory()
    assert ("gone" in acl(node, "USERS")) == (later_deletions > 0)


def test_an_upgrade_does_not_wait_for_users(make_mesh):
    a, b = make_mesh([1, 1], replicate_users="yes", consistency_wait=3600)
    a.stop()
    b.ctl("upgrade")
    acl(b, "SETUSER app on >pw")
    assert accepts(b, "app", "pw")


def test_many_users_and_a_node_without_the_setting(make_mesh):
    a, b, c = mesh = make_mesh([1, 1, 1], start=False, replicate_users="yes")
    c.settings["replicate_users"] = "no"
    mesh.start()
    acl(c, "SETUSER local")
    pipe = a.redis.pipeline(transaction=False)
    for i in range(long_or_short(9999, 1500)):
        pipe.execute_command("ACL", "SETUSER", hashlib.md5(b"%d" % i).hexdigest(), "on", f">{i}")
    pipe.execute()
    a.expect_errors("gossip")
    a.kill("gossip", 0)
    expected = acl(a, "LIST")
    await_event("all users arrive", lambda: acl(b, "LIST") == expected, every=0.2)
    assert acl(c, "USERS") == ["default", "local"] and "local" not in acl(b, "USERS")
    await_event("only node 3 differs", lambda: [x["text"][:6] for x in a.status()["conditions"]] == ["node 3"] * 2, every=0.05)


def test_a_starting_member_among_peers_of_the_last_release(make_mesh, released):
    a, b, c = mesh = with_files(make_mesh, 3)
    a.programs = b.programs = released
    mesh.start()
    await_same_users(mesh, "p1")
    c.stop()
    c.password_file.write_text("leaked")
    a.client(password="p1").config_set("requirepass", "current")
    await_login([a, b], "default", "current")
    c.start()
    await_same_users(mesh, "current")
    assert valid(mesh, "default", "p1", "leaked", "current") == [["current"]] * 3
    for node in mesh:
        node.stop()
    a.programs, a.settings["serve_while_syncing"] = c.programs, "yes"  # alone, with the files that the release wrote
    assert valid([a.start()], "default", "p1", "current") == [["current"]]


def test_a_member_that_is_cut_off_undoes_no_revocation(make_mesh):
    a, b = mesh = make_mesh([1, 1], relayed=True, replicate_users="yes")
    for name in "login", "rights", "both", "gone", "keys", "rotated":
        acl(a, f"SETUSER {name} on >one >two ~* +get +set")
    await_event("the users are the same", lambda: a.redis.acl_list() == b.redis.acl_list(), every=0.02)
    mesh.partition([a], [b])
    for words in "login <one", "rights -set", "both >three <one", "keys resetkeys ~a", "rotated resetpass >three":
        acl(a, f"SETUSER {words}")
    acl(a, "DELUSER gone")
    revoked_ms = now_ms()
    await_event("the other changes are later", lambda: now_ms() > revoked_ms + 100)
    for words in "login -get", *(f"rights +{name}" for name in ("del", "ttl", "incr", "decr", "type")), "both <two", "gone <two", \
            "keys -set", "rotated resetpass >four":
        acl(b, f"SETUSER {words}")
    mesh.heal()
    await_login(mesh, "login", "one", False)
    await_event("the users are the same", lambda: a.redis.acl_list() == b.redis.acl_list(), every=0.02)
    assert [valid([b], name, "one", "two", "three", "four")[0] for name in ("login", "both", "gone", "rotated")] == [
        ["two"], ["three"], [], ["four"]]
    assert [words for words in ("rights SET k v", "rights GET k", "login GET k", "keys GET a", "keys GET k", "keys SET a v")
            if acl(b, f"DRYRUN {words}") == "OK"] == ["rights GET k", "keys GET a"]
    await_event("the first to merge it says so", lambda: "the user gone was changed on two members at once" in a.log() + b.log())
    acl(b, "SETUSER both >one")  # whoever has seen a revocation can undo it
    await_login(mesh, "both", "one")


def test_an_edit_at_a_start_holds_against_a_member_that_is_cut_off(make_mesh):
    a, b, c = mesh = with_files(make_mesh, 3, "user gone on >pw\n", relayed=True).start()
    await_same_users(mesh, "p1")
    mesh.partition([a, b], [c])
    a.acl_file.write_text("")
    a.password_file.write_text("p2")
    restart(a)
    await_login([a, b], "default", "p2")
    for name in "default", "gone":
        acl(c, f"SETUSER {name} -keys +get", "p1")
    mesh.heal()
    await_login(mesh, "gone", "pw", False)
    await_same_users(mesh, "p2")
    assert valid(mesh, "default", "p1") == [[]] * 3


def test_a_member_of_the_last_release_passes_revocations_on(make_mesh, released):
    a, old, c = mesh = make_mesh([1, 1, 1], start=False, relayed=True, replicate_users="yes")
    old.programs = released
    mesh.start()
    acl(old, "SETUSER app on >one >two >three")
    await_login(mesh, "app", "one")
    created_ms = now_ms()
    await_event("the changes are later", lambda: now_ms() > created_ms + 10)
    mesh.partition([a], [old, c])
    acl(a, "SETUSER app <one")
    acl(c, "SETUSER app <two")
    await_login([old], "app", "two", False)
    mesh.heal()
    await_event("both hold", lambda: valid(mesh, "app", "one", "two", "three") == [["three"]] * 3, every=0.02)
    acl(old, "SETUSER app >one >four")
    await_event("a member that has seen a revocation can undo it",
                lambda: valid(mesh, "app", "one", "two", "three", "four") == [["one", "three", "four"]] * 3, every=0.02)


def await_users(nodes, **expected):
    """Each user has exactly those passwords, and "SET" if it may run that."""
    def access(node, name):
        passwords = valid([node], name, "one", "two", "three")[0]
        with node.connect() as s:
            may_set = passwords != [] and ask(s, "ACL", "DRYRUN", name, "SET", "k", "v").startswith(b"+OK")
        return " ".join(passwords + ["SET"] * may_set)
    await_event(f"the users are {expected}", lambda: all({name: access(n, name) for name in expected} == expected for n in nodes), every=0.02)


def test_a_member_of_the_last_release_changes_users_as_before(make_mesh, released):
    a, old, c = mesh = make_mesh([1, 1, 1], start=False, replicate_users="yes")
    old.programs = released
    mesh.start()
    names = "gone", "replaced", "retired", "rights", "own"
    for name in names:
        acl(old, f"SETUSER {name} on >one ~* +get +set")
    await_users(mesh, **dict.fromkeys(names, "one SET"))
    for words in "DELUSER gone replaced", "SETUSER replaced on >two ~* +get", "SETUSER retired resetpass >two", "SETUSER rights -set", "SETUSER own -set":
        acl(a, words)
    await_users(mesh, gone="", replaced="two", retired="two SET", rights="one", own="one")
    c.stop()
    for words in "SETUSER replaced >three", "SETUSER replaced <two", "SETUSER retired resetpass >three", \
            "SETUSER rights >two", "SETUSER own resetpass >two", "SETUSER new on >two ~* +get", "SETUSER new +set":
        acl(old, words)
    expected = dict(gone="", replaced="three", retired="three SET", rights="one two", own="two", new="two SET")
    await_users([a, old], **expected)
    await_users([c.start(), a, old], **expected)


def test_members_of_the_last_release_keep_a_revocation_among_themselves(make_mesh, released):
    a, informed, away = mesh = make_mesh([1, 1, 1], start=False, relayed=True, replicate_users="yes")
    informed.programs = away.programs = released
    mesh.start()
    for name in "gone", "rotated":
        acl(away, f"SETUSER {name} on >one")
    await_users(mesh, gone="one", rotated="one")
    mesh.partition([a, informed], [away])
    acl(a, "DELUSER gone")
    acl(a, "SETUSER rotated resetpass >two")
    await_users([informed], gone="", rotated="two")
    a.stop()
    for name in "gone", "rotated":
        acl(away, f"SETUSER {name} +get")
    mesh.heal()
    await_users([informed, away], gone="", rotated="two")


def test_members_that_have_lost_their_disks_revive_no_password(make_mesh):
    a, b, c = mesh = with_files(make_mesh, 3, "user app on >old\n").start()
    acl(a, "DELUSER app", "p1")
    a.client(password="p1").config_set("requirepass", "p2")
    for node in mesh:
        assert node.stop() == 0
    for node in b, c:
        node.lose_disk()
        node.acl_file.write_text("user app on >old\n")
        node.password_file.write_text("p1")
        node.start()
        await_event("health warns", lambda n=node: condition(n, "users_unconfirmed"), every=0.05)
    b.await_peers(1)
    acl(b, "SETUSER probe on >pw", "p1")
    await_login([c], "probe", "pw")
    for name in "default", "app":
        for rules in "-keys", ">extra", "<extra":
            acl(b, f"SETUSER {name} {rules}", "p1")
    await_event("both warn", lambda: condition(b, "users_unconfirmed") and condition(c, "users_unconfirmed"), every=0.05)
    a.start()
    await_login(mesh, "default", "p2")
    await_login(mesh, "default", "p1", False)
    await_login(mesh, "app", "old", False)
    await_event("nobody warns", lambda: not any(condition(node, "users_unconfirmed") for node in mesh), every=0.05)
