"""Run-time changes of settings and users across a reload, a crash and a graceful restart (ADR 31)."""
import signal

import pytest
import redis
from harness import await_event
from support.processes import crash, crash_and_start
from support.wires import reply

OPEN_DEFAULT = "user = default on nopass ~* &* +@all\n"
AUTH_OFF = "authentication is now disabled"


def reload(node):
    (node.directory / "bulkhead.conf").write_text(node.config)
    done = node.ctl("reload", check=False)
    assert done.returncode == 0, done.stderr
    return done.stderr


def assert_password(node, password):
    assert reply(node, "PING") == "-NOAUTH"
    assert reply(node, "AUTH", password) == "+OK"


both_events = pytest.mark.parametrize("event", [reload, crash_and_start])


@pytest.mark.parametrize("is_warm", [True, False])
def test_settings_and_users_survive_crashes(service, make_cluster, is_warm):
    node = (service if is_warm else make_cluster)(appendonly="yes", appendfsync="always")
    password = ' "s3cret" = # '
    client = node.client()
    client.set("key", "value")
    client.execute_command("ACL SETUSER", "alice", "on", ">wonder", "~a*", "+get", "(~b* &c +set)")
    client.config_set("maxmemory", "100mb", "save", "900 1", "requirepass", password)
    before = client.config_get(), client.acl_list()
    assert (node.directory / "bulkhead.overrides").stat().st_mode & 0o777 == 0o600
    for _ in range(2):
        crash_and_start(node)
        assert node.status()["took_over"] == is_warm
        assert_password(node, password)
        client = node.client(password=password)
        assert (client.config_get(), client.acl_list()) == before
        assert client.get("key") == "value"
    assert "s3cret" not in node.log()


def test_a_wal_enabled_at_run_time_is_recovered(make_cluster):
    node = make_cluster()
    client = node.client()
    client.set("key", "value")
    client.config_set("appendonly", "yes")
    client.save()
    crash_and_start(node)
    assert node.client().get("key") == "value"
    assert node.stop() == 0


def test_a_graceful_restart_returns_to_the_configuration_and_warns(make_cluster):
    node = make_cluster()
    node.client().config_set("hz", 20, "requirepass", "secret")
    assert node.stop() == 0
    assert "ACL SAVE: requirepass hz users" in node.log()
    assert "the next start accepts clients without a password" in node.log()
    node.start_again()
    assert node.client().config_get("hz") == {"hz": "10"}
    assert node.stop() == 0
    node.settings["requirepass"] = "secret"
    node.start_again()
    assert_password(node, "secret")


@both_events
@pytest.mark.parametrize("command", ["CONFIG SET requirepass secret", "ACL SETUSER default resetpass >secret"])
@pytest.mark.parametrize("config", ["", "requirepass = old\n", OPEN_DEFAULT])
def test_unrelated_edits_keep_the_password(make_cluster, event, command, config):
    node = make_cluster(config="hz = 11\n" + config)
    node.client(password="old" if "old" in config else None).execute_command(*command.split())
    for edit in ("", "timeout = 900\n", "user = bob on >builder\n"):
        node.config += edit
        event(node)
        assert_password(node, "secret")
        assert reply(node, "AUTH", "old") == "-WRONGPASS"
    assert reply(node, "AUTH", "bob", "builder") == "+OK"


@both_events
@pytest.mark.parametrize("command", ["LOAD", "SAVE"])
def test_the_password_stays_with_an_acl_file(make_cluster, tmp_path, event, command):
    path = tmp_path / "users.acl"
    path.write_text("user bob on >builder\n")
    node = make_cluster(config=f"aclfile = {path}\n")
    node.client().config_set("requirepass", "secret")
    node.client(password="secret").execute_command("ACL", command)
    event(node)
    assert_password(node, "secret")
    path.write_text("user default on nopass +ping\n")
    event(node)
    assert_password(node, "secret")


@both_events
@pytest.mark.parametrize("change", [("requirepass", "forgotten"), ("hz", 20)])
def test_an_edited_password_wins(make_cluster, event, change):
    node = make_cluster(config="hz = 11\n")
    node.client().config_set(*change)
    node.config += "requirepass = edited\n"
    event(node)
    assert_password(node, "edited")
    assert reply(node, "AUTH", "forgotten") == "-WRONGPASS"


def hang_up(node):
    (node.directory / "bulkhead.conf").write_text(node.config)
    reloads = node.log().count("configuration reloaded")
    node.process.send_signal(signal.SIGHUP)
    await_event("the reload ends", lambda: node.log().count("configuration reloaded") > reloads)


def upgrade(node):
    node.ctl("upgrade")
    node.await_all_up()


@pytest.mark.parametrize("is_included", [False, True])
def test_unchanged_files_change_nothing(make_cluster, tmp_path, is_included):
    lines = "appendonly = no\nmaxmemory = 3mb\nmaxmemory-policy = allkeys-lru\nrequirepass = old\nuser = bob on >builder\n"
    (tmp_path / "included.conf").write_text(lines.replace(" =", ""))
    node = make_cluster(shards=1, config=f"include {tmp_path}/included.conf\n" if is_included else lines)
    client = node.client(password="old")
    client.config_set("maxmemory", "100mb", "appendonly", "yes", "appendfsync", "always", "requirepass", "", "tls-key-file-pass", "x")
    client.acl_deluser("bob")
    client.mset({i: "x" * 10000 for i in range(600)})
    client.save()
    before = client.config_get(), client.acl_list(), 600
    for event in reload, crash_and_start, hang_up, upgrade, reload:
        event(node)
        client = node.client()
        assert (client.config_get(), client.acl_list(), client.dbsize()) == before, event
    assert node.stop() == 0


def test_a_reload_names_the_settings_that_it_replaces_and_keeps(make_cluster):
    node = make_cluster(config="hz = 11\n")
    node.client().config_set("hz", 20, "timeout", 900)
    node.config = "hz = 12\n"
    warnings = reload(node)
    assert "hz: the configured value replaces" in warnings and "unless they are saved: timeout\n" in warnings
    assert node.client().config_get("hz", "timeout") == {"hz": "12", "timeout": "900"}
    node.config += "timeout = 900\n"
    assert reload(node) == ""
    assert not (node.directory / "bulkhead.overrides").exists()


def test_a_reload_keeps_what_config_rewrite_could_not_save(make_cluster):
    node = make_cluster(config="hz = 11\n", maxmemory="10mb", environment={"BULKHEAD_APPENDFSYNC": "no"})
    client = node.client()
    client.config_set("maxmemory", "100mb", "appendfsync", "always", "import-mode", "yes", "hz", 12)
    before = client.config_get("*", "import-mode")
    with pytest.raises(redis.ResponseError, match=r"there: maxmemory \(option\) appendfsync \(environment\);"):
        client.config_rewrite()
    assert "hz = 12" in (node.directory / "bulkhead.conf").read_text()
    node.ctl("reload")
    assert client.config_get("*", "import-mode") == before


@both_events
def test_an_edit_restores_no_access_of_other_users(make_cluster, event):
    node = make_cluster(config="".join(f"user = {name} on >old +get\n" for name in ("deleted", "off", "rotated", "edited", "removed")))
    for words in "DELUSER deleted", "SETUSER off off", "SETUSER rotated resetpass >new", "SETUSER added on >new", "SETUSER edited >more":
        node.client().execute_command("ACL", *words.split())
    node.config = node.config.replace("edited on >old", "edited on >new").replace("user = removed on >old +get\n", "")
    assert "user edited: the edited line replaces" in event(node)
    for edit in "", "acl-pubsub-default = allchannels\n":
        node.config = edit + node.config
        event(node)
        valid = [(name, word) for name in ("added", "deleted", "edited", "off", "removed", "rotated") for word in ("old", "new")
                 if reply(node, "AUTH", name, word) == "+OK"]
        assert valid == [("added", "new"), ("edited", "new"), ("rotated", "new")]
    assert "&*" in node.client().acl_list()[-1]


@both_events
def test_an_edit_changes_only_its_part_of_a_user(make_cluster, event):
    names = "deleted", "off", "rotated"
    node = make_cluster(shards=1, config="".join(f"user = {name} on >old +get +set\n" for name in names))
    for words in "DELUSER deleted", "SETUSER off off", "SETUSER rotated resetpass >new":
        node.client().execute_command("ACL", *words.split())
    node.config = node.config.replace(" +set", "")
    assert "user deleted: the edit is not in force" in event(node)
    assert [(name, word) for name in names for word in ("old", "new") if reply(node, "AUTH", name, word) == "+OK"] == [("rotated", "new")]
    assert "+set" not in str(node.client().acl_list())
    assert "give it one, or remove it" in node.log()
    node.config = node.config.replace("deleted on >old", "deleted on >new")
    assert "not in force" not in reload(node) and reply(node, "AUTH", "deleted", "new") == "+OK"

    node.client().acl_deluser("deleted")
    node.config = node.config.replace(">new +get", ">new +get +ping")
    assert "give it one, or remove it" in reload(node)
    node.config = node.config.replace("user = deleted on >new +get +ping\n", "")
    assert "not in force" not in reload(node) and "deleted" not in node.client().acl_users()


@both_events
def test_an_edit_restores_only_what_it_adds(make_cluster, event):
    node = make_cluster(shards=1, config="user = u on >a ~k1 ~k2 &c1 &c2 +get +set (+del ~k3)\n")
    node.client().execute_command(*"ACL SETUSER u off resetkeys ~k1 resetchannels &c1 -set clearselectors".split())
    node.config = node.config.replace(">a", ">a >b").replace("+set", "+set +echo &c3")
    event(node)
    words = node.client().acl_list()[-1].split()
    assert [w for w in words if w[0] in "o~&+("] == ["off", "~k1", "&c1", "&c3", "+get", "+echo"]


@pytest.mark.parametrize("command", ["ACL LOAD", "CONFIG REWRITE"])
def test_reading_or_writing_the_files_is_no_edit(make_cluster, tmp_path, command):
    (tmp_path / "users.acl").write_text("user bob on >builder\n")
    node = make_cluster(config=f"aclfile = {tmp_path}/users.acl\nrequirepass = first\nacl-pubsub-default = allchannels\n")
    client = node.client(password="first")
    for words in ("CONFIG SET requirepass second acl-pubsub-default resetchannels", "ACL SETUSER default -keys", command,
                  "ACL SETUSER default resetpass >third", "ACL SETUSER bob resetchannels"):
        client.execute_command(*words.split())
    before = client.acl_list()
    node.ctl("reload")
    assert client.acl_list() == before


@pytest.mark.parametrize("config", ["requirepass = secret\n", "user = default off\n",
                                    "user = default on >secret ~* &* +@all\n"])
def test_a_reload_that_ends_authentication_warns(make_cluster, config):
    node = make_cluster(config=config)
    node.config = ""
    assert AUTH_OFF in reload(node) and AUTH_OFF in node.log()
    assert reply(node, "PING") == "+PONG"


def test_an_edit_that_contradicts_a_run_time_wal_is_refused(make_cluster):
    node = make_cluster(config="appendonly = no\nslab-bytes = 2gb\n")
    node.expect_errors("proto-max-bulk-len", "the edit conflicts", "undo the edit")
    node.client().config_set("appendonly", "yes")
    node.client().set("key", "value")
    node.client().save()
    good, node.config = node.config, node.config + "proto-max-bulk-len = 1gb\n"
    (node.directory / "bulkhead.conf").write_text(node.config)
    done = node.ctl("reload", check=False)
    assert done.returncode != 0 and "512mb with appendonly" in done.stderr
    crash(node)
    node.launch()
    assert node.process.wait(60) == 78
    node.config = good
    node.start_again()
    assert node.client().get("key") == "value"
    assert node.stop() == 0


def test_a_reload_tries_again_to_create_the_wal(make_cluster):
    node = make_cluster(config="appendonly = no\n")
    node.expect_errors("WAL")
    (node.directory / "wal.new").touch()
    node.config = "appendonly = yes\n"
    reload(node)
    await_event("the attempt fails", lambda: node.client().config_get("appendonly") == {"appendonly": "no"})
    (node.directory / "wal.new").unlink(missing_ok=True)
    reload(node)
    await_event("the WAL exists", (node.directory / "wal").exists)
    assert node.stop() == 0


def test_removing_requirepass_keeps_the_default_users_own_password(make_cluster):
    user = "user = default on >secret +ping\n"
    node = make_cluster(config=user + "requirepass = other\n")
    node.config = user
    reload(node)
    assert_password(node, "secret")


def test_config_rewrite_ends_an_override_unless_the_command_line_hides_it(make_cluster):
    node = make_cluster(config="hz = 11\n", requirepass="flag")
    client = node.client(password="flag")
    client.config_set("hz", 20)
    client.config_rewrite()
    assert not (node.directory / "bulkhead.overrides").exists()
    client.config_set("requirepass", "secret")
    client.config_rewrite()
    node.config = (node.directory / "bulkhead.conf").read_text()
    crash_and_start(node)
    assert_password(node, "secret")


def test_a_conflict_with_the_edited_file_keeps_the_other_changes(make_cluster):
    node = make_cluster(config="appendonly = no\nslab-bytes = 2gb\n")
    node.client().config_set("proto-max-bulk-len", "1gb", "maxmemory-policy", "volatile-ttl", "requirepass", "secret")
    node.config = "appendonly = no\nslab-bytes = 1gb\n"
    assert "conflict with the edited configuration" in crash_and_start(node)
    assert node.client(password="secret").config_get("proto-max-bulk-len") == {"proto-max-bulk-len": str(512 << 20)}
    assert node.client(password="secret").config_get("maxmemory-policy") == {"maxmemory-policy": "volatile-ttl"}
    assert node.stop() == 0


def test_import_mode_is_not_restored(make_cluster):
    node = make_cluster()
    node.client().config_set("import-mode", "yes", "hz", 20)
    crash_and_start(node)
    assert node.client().config_get("import-mode", "hz") == {"import-mode": "no", "hz": "20"}


def test_a_damaged_file_stops_the_start(make_cluster):
    node = make_cluster()
    node.expect_errors("cannot restore run-time settings")
    node.client().config_set("requirepass", "s3cret")
    crash(node)
    path = node.directory / "bulkhead.overrides"
    good = path.read_text()
    for damaged in ("", good[:-4], good[:len(good) // 2], good.replace(" 1\n", " 2\n"),
                    good.replace("requirepass", "x"), good.replace("+@all", "x")):
        path.write_text(damaged)
        node.launch()
        assert node.process.wait(60) == 78
        assert path.read_text() == damaged
    assert f"{path}: it is corrupt" in node.log() and "s3cret" not in node.log()


def test_a_failed_write_is_retried(make_cluster):
    node = make_cluster()
    obstacle = node.directory / "bulkhead.overrides.new.tmp"
    obstacle.mkdir()
    node.client().config_set("requirepass", "secret")
    assert "cannot update" in node.log() and "free space or repair the disk" in node.ctl("health")
    refusal = node.ctl("upgrade", check=False)
    assert refusal.returncode == 1 and "would lose them" in refusal.stderr
    obstacle.rmdir()
    await_event("the retry succeeds", lambda: "up to date again" in node.log())
    node.ctl("upgrade")
    crash_and_start(node)
    assert_password(node, "secret")


@pytest.mark.parametrize("then", ["reload", "restart"])
@pytest.mark.parametrize("style", ["ini", "redis", "aclfile"])
def test_a_save_keeps_the_edits_that_were_not_read(make_cluster, tmp_path, style, then):
    def write(settings, *users):
        is_separate, sign = style == "aclfile", " " if style == "redis" else " = "
        (tmp_path / "users.acl").write_text("".join(f"user {user}\n" for user in users))
        lines = [*settings.items(), *([("aclfile", tmp_path / "users.acl")] if is_separate else [("user", user) for user in users])]
        return "".join(f"{name}{sign}{value}\n" for name, value in lines)

    node = make_cluster(shards=1, config=write({"requirepass": "old", "hz": 11, "timeout": 7}, "app on >p1 +get +set", "gone on >p1"))
    path, client = node.directory / "bulkhead.conf", node.client(password="old")
    needs_restart = {"databases": 9} if then == "restart" else {}
    path.write_text(write({"requirepass": "new", "hz": 12, **needs_restart}, "app on >p2 +get +set"))
    for words in "CONFIG SET hz 20 maxclients 55", "ACL SETUSER app -set", "CONFIG REWRITE", *["ACL SAVE"] * (style == "aclfile"):
        client.execute_command(*words.split())
    assert "keeps edits that await a reload or a restart" in node.log() and reply(node, "AUTH", "old") == "+OK"
    node.config = path.read_text()
    if then == "reload":
        node.ctl("reload")
    else:
        assert node.stop() == 0
        node.start_again()
    client = node.client(password="new")
    assert client.config_get("hz", "timeout", "maxclients", "databases") == {
        "hz": "20", "timeout": "0", "maxclients": "55", "databases": "9" if needs_restart else "16"}
    assert [reply(node, "AUTH", *login)[0] for login in (["old"], ["app", "p1"], ["gone", "p1"], ["app", "p2"])] == list("---+")
    assert client.execute_command("ACL DRYRUN app SET k v") != "OK"


def test_another_spelling_is_no_edit(make_cluster):
    node = make_cluster(shards=1, config="replicaof = 127.0.0.1 1\nuser = app on ~a* ~b* &x &y +@read +@write +publish\n")
    node.expect_errors("replica")
    client = node.client()
    for words in "REPLICAOF NO ONE", "ACL SETUSER app -@write resetchannels":
        client.execute_command(*words.split())
    before = client.acl_list()
    node.config = "replicaof = 127.0.0.1 \t 1\nuser = app on ~b* ~a* &y &x +publish +@write +@read\n"
    assert "not in force" not in reload(node)
    assert client.role()[0] == "master" and client.acl_list() == before and node.stop() == 0
