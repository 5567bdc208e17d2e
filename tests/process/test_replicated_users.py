"""replicate-users, and the warnings about members whose users or settings differ."""
import hashlib

import pytest

from harness import await_event, long_or_short, receive_line, resp


def accepts(node, user, password):
    with node.connect() as s:
        s.sendall(resp("AUTH", user, password))
        return receive_line(s).startswith(b"+OK")


def await_login(nodes, user, password, expected=True):
    await_event(f"{user}:{password} is {expected}", lambda: all(accepts(n, user, password) == expected for n in nodes), every=0.02)


def acl(node, words, password=None):
    return node.client(password=password).execute_command("ACL", *words.split())


def await_details(node, **expected):
    await_event(f"health shows {expected}", lambda: {c["condition"]: c["detail"] for c in node.status()["conditions"]} == expected,
                every=0.05)


def with_files(make_mesh, count, users="", password="p1"):
    """Each node has its own ACL file and password file."""
    mesh = make_mesh([1] * count, start=False, replicate_users="yes", aclfile="users.acl")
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


def test_a_restart_during_a_rotation_keeps_both_passwords(make_mesh):
    a, b = mesh = with_files(make_mesh, 2).start()
    acl(a, "SETUSER default >p2", "p1")
    await_login(mesh, "default", "p2")
    b.password_file.write_text("p2")
    restart(b)
    assert accepts(b, "default", "p1")
    acl(a, "SETUSER default <p1", "p2")
    await_login(mesh, "default", "p1", False)
    b.password_file.write_text("p3")
    restart(b)
    await_login(mesh, "default", "p3")
    await_login(mesh, "default", "p2", False)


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
