"""Run-time changes of settings and users across a reload, a crash and a graceful restart (ADR 31)."""
import signal

import pytest
from harness import await_event, is_alive, receive_line, resp
from test_fdstore import service

__all__ = ["service"]  # a fixture

OPEN_DEFAULT = "user = default on nopass ~* &* +@all\n"
AUTH_OFF = "authentication is now disabled"


def crash(node):
    node.remember_pids()
    node.process.send_signal(signal.SIGKILL)
    node.process.wait()
    await_event("the children have exited", lambda: not any(map(is_alive, node.known_pids)))


def crash_and_start(node):
    crash(node)
    node.start_again()
    return node.log()


def reload(node):
    (node.directory / "bulkhead.conf").write_text(node.config)
    done = node.ctl("reload", check=False)
    assert done.returncode == 0, done.stderr
    return done.stderr


def reply(node, *command):
    with node.connect() as connection:
        connection.sendall(resp(*command))
        return receive_line(connection).split()[0].decode()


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


def test_a_reload_names_the_settings_that_it_resets(make_cluster):
    node = make_cluster(config="hz = 11\nrequirepass = secret\n")
    node.client(password="secret").config_set("hz", 20, "requirepass", "")
    assert "hz: the configured value replaces" in reload(node)
    assert_password(node, "secret")
    assert node.client(password="secret").config_get("hz") == {"hz": "11"}
    assert not (node.directory / "bulkhead.overrides").exists()
    assert reload(node) == ""


@pytest.mark.parametrize("config", ["requirepass = secret\n", "user = default off\n",
                                    "user = default on >secret ~* &* +@all\n"])
def test_a_reload_that_ends_authentication_warns(make_cluster, config):
    node = make_cluster(config=config)
    node.config = ""
    assert AUTH_OFF in reload(node) and AUTH_OFF in node.log()
    assert reply(node, "PING") == "+PONG"


def test_a_reload_resets_a_key_passphrase_like_its_key_file(make_cluster):
    node = make_cluster(config="tls-key-file-pass = configured\n")
    node.client().config_set("tls-key-file-pass", "other")
    assert "tls-key-file-pass: the configured value replaces" in reload(node)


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


def test_a_conflict_with_the_edited_file_keeps_the_password(make_cluster):
    node = make_cluster(config="appendonly = no\nslab-bytes = 2gb\n")
    node.client().config_set("proto-max-bulk-len", "1gb", "requirepass", "secret")
    node.config = "appendonly = no\nslab-bytes = 1gb\n"
    assert "conflict with the edited configuration" in crash_and_start(node)
    assert node.client(password="secret").config_get("proto-max-bulk-len") == {"proto-max-bulk-len": str(512 << 20)}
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
    assert "cannot update" in node.log()
    obstacle.rmdir()
    await_event("the retry succeeds", lambda: "up to date again" in node.log())
    crash_and_start(node)
    assert_password(node, "secret")
