"""A reload and a restart give the same users and settings, and a retired password stays invalid (ADR 110)."""
import hashlib
import os
import random

import pytest
from support.processes import crash
from support.wires import reply

IGNORED = "requirepass has no effect"
UNSAVED = "a restart discards them"
RELEASED_DEFAULT = f"on sanitize-payload #{hashlib.sha256(b'first').hexdigest()} ~* &* +@all"
LAYOUTS = [(syntax, source, users) for syntax, source in [("ini", "line"), ("redis", "line"), ("ini", "secret")]
           for users in ("inline", "aclfile")]
each_layout = pytest.mark.parametrize("layout", LAYOUTS, ids="-".join)


class Site:
    """A node and its files. The user admin has a password of its own."""

    def __init__(self, make_cluster, path, layout, password="first", default=None):
        self.separator = " = " if layout[0] == "ini" else " "
        self.secret = path / "secret" if layout[1] == "secret" else None
        self.acl = path / "users.acl" if layout[2] == "aclfile" else None
        self.passwords = {"first", "second", "third", "extra"}
        users = ["admin on >admin ~* &* +@all", *([f"default {default}"] if default else [])]
        lines = [("aclfile", self.acl)] if self.acl else [("user", user) for user in users]
        if self.acl:
            self.acl.write_text("".join(f"user {user}\n" for user in users))
        if self.secret:
            self.secret.write_text(password)
        elif password:
            lines.append(("requirepass", password))
        self.node = make_cluster(shards=1, config="".join(f"{name}{self.separator}{value}\n" for name, value in lines),
                                 environment={"BULKHEAD_REQUIREPASS_FILE": str(self.secret or "")})
        self.node.allowed_errors.append(IGNORED)
        self.conf = self.node.directory / "bulkhead.conf"
        self.users_file = self.acl or self.conf
        self.save = "ACL SAVE" if self.acl else "CONFIG REWRITE"

    def run(self, *commands):
        client = self.node.client(username="admin", password="admin")
        return [client.execute_command(*command.split()) for command in commands]

    def configure(self, password):
        if self.secret:
            self.secret.write_text(password)
            return
        lines = [line for line in self.conf.read_text().splitlines(True) if not line.startswith("requirepass")]
        self.conf.write_text("".join([f"requirepass{self.separator}{password}\n" if password else "", *lines]))

    def reload(self):
        return self.node.ctl("reload", check=False)

    def start(self):
        self.node.config = self.conf.read_text()
        self.node.start_again()

    def restart(self):
        assert self.node.stop() == 0
        self.start()

    def crash(self):
        crash(self.node)
        self.start()

    def valid(self):
        return {password for password in self.passwords if reply(self.node, "AUTH", "default", password) == "+OK"}

    def state(self):
        return self.run("ACL LIST", "CONFIG GET *")

    def assert_always(self, *passwords):
        done = self.reload()
        assert done.returncode == 0 and UNSAVED not in done.stderr, done.stderr
        assert self.valid() == set(passwords)
        reloaded = self.state()
        self.restart()
        assert self.state() == reloaded


@pytest.fixture
def make_site(make_cluster, tmp_path):
    return lambda *args, **options: Site(make_cluster, tmp_path, *args, **options)


@each_layout
@pytest.mark.parametrize("change, kept", [("bob on", []), ("default -flushall >extra", ["extra"])])
def test_an_edit_retires_a_saved_password(make_site, layout, change, kept):
    site = make_site(layout)
    site.run(f"ACL SETUSER {change}", site.save)
    site.configure("second")
    site.assert_always("second", *kept)
    site.run(site.save)
    assert hashlib.sha256(b"first").hexdigest()[:8] not in site.users_file.read_text()
    site.users_file.write_text("\ufeff" * bool(site.acl) + site.users_file.read_text().replace("\n", " \r\n\t" if site.acl else " \r\n"))
    site.configure("third")
    site.restart()
    assert site.valid() == {"third", *kept}


@pytest.mark.parametrize("layout", LAYOUTS[:2], ids="-".join)
@pytest.mark.parametrize("change", ["bob on", "default -flushall"])
def test_the_first_password_protects_a_saved_default_user(make_site, layout, change):
    site = make_site(layout, password="")
    site.run(f"ACL SETUSER {change}", site.save)
    site.configure("first")
    site.assert_always("first")


@each_layout
@pytest.mark.parametrize("default", [None, "on >first ~* +@all"])
def test_config_rewrite_saves_the_password_wherever_the_old_one_is(make_site, layout, default):
    site = make_site(layout, default=default)
    site.run("CONFIG SET requirepass second", "CONFIG REWRITE")
    site.restart()
    assert site.valid() == {"second"}
    site.configure("third")
    site.assert_always("third")


@each_layout
def test_an_edit_retires_a_password_that_was_saved_again_after_a_restart(make_site, layout):
    site = make_site(layout)
    site.run("CONFIG SET requirepass second", site.save)
    site.restart()
    site.run("ACL SETUSER bob on", site.save)
    site.configure("third")
    site.assert_always("third")


@pytest.mark.parametrize("restarts", [False, True])
def test_an_edit_retires_both_earlier_values_of_requirepass(make_site, restarts):
    site = make_site(LAYOUTS[1])
    site.run("CONFIG SET requirepass second", site.save)
    if restarts:
        site.restart()
    site.run("ACL SETUSER default >first >extra", site.save)
    site.configure("third")
    site.assert_always("third", "extra")


def test_a_new_requirepass_restores_nothing_else_of_a_saved_line(make_site):
    site = make_site(LAYOUTS[1])
    site.run("ACL SETUSER default >extra", site.save, "ACL SETUSER default <extra -flushall")
    site.configure("second")
    assert site.reload().returncode == 0
    assert site.valid() == {"second"} and "-flushall" in str(site.run("ACL LIST"))


def test_config_rewrite_saves_no_other_user_in_the_acl_file(make_site):
    site = make_site(LAYOUTS[1], default="on >first")
    site.acl.write_text("# default users\n" + site.acl.read_text() + "user default2 off")
    site.run("ACL SETUSER bob on", "CONFIG SET requirepass second", "CONFIG REWRITE")
    assert site.acl.read_text().startswith("# default users\nuser admin on >admin ~* &* +@all\nuser default2 off\n#")
    assert "bob" not in site.acl.read_text()


def test_config_rewrite_does_not_hide_a_new_secret_from_the_reload(make_site):
    site = make_site(LAYOUTS[4])
    site.configure("second")
    site.run("CONFIG REWRITE")
    site.assert_always("second")


def test_the_password_can_move_to_the_acl_file(make_site):
    site = make_site(LAYOUTS[1])
    site.run("ACL SAVE")
    site.configure("")
    assert "the previous requirepass stays valid" in site.reload().stderr
    site.assert_always("first")


@pytest.mark.parametrize("layout", LAYOUTS[:2], ids="-".join)
def test_removing_requirepass_revives_no_saved_password(make_site, layout):
    site = make_site(layout)
    site.run("ACL SETUSER default -keys", site.save)
    site.configure("second")
    site.restart()
    site.configure("")
    site.assert_always("second")
    site.run(site.save)
    assert not (site.node.directory / "bulkhead.password").exists()
    site.assert_always("second")


def test_an_earlier_requirepass_revives_no_saved_password(make_site):
    site = make_site(LAYOUTS[1])
    site.run("CONFIG SET requirepass second", site.save)
    for password in "third", "first":
        site.configure(password)
        site.assert_always(password)


def test_an_edit_of_the_saved_line_wins(make_site):
    site = make_site(LAYOUTS[1])
    site.run("ACL SAVE")
    site.acl.write_text(site.acl.read_text().replace("#" + hashlib.sha256(b"first").hexdigest(), ">second"))
    site.assert_always("second")


@pytest.mark.parametrize("layout", LAYOUTS[:2], ids="-".join)
def test_a_line_saved_by_redis_or_a_release_overrides_requirepass(make_site, layout):
    site = make_site(layout, default=RELEASED_DEFAULT)
    site.run("CONFIG SET hz 20")
    site.configure("second")
    done = site.reload()
    assert done.returncode != 0 and IGNORED in done.stderr and site.valid() == {"first"}
    for event in (site.crash, site.restart):
        warnings = site.node.log().count(IGNORED)
        event()
        assert site.valid() == {"first"} and site.node.log().count(IGNORED) == warnings + 1
    assert IGNORED in site.node.ctl("health")


@pytest.mark.parametrize("layout", LAYOUTS[:3], ids="-".join)
def test_a_save_makes_such_a_line_follow_requirepass(make_site, layout):
    site = make_site(layout, default=RELEASED_DEFAULT)
    site.run(site.save)
    site.configure("second")
    site.assert_always("second")


def test_a_reload_names_what_a_restart_would_undo(make_site):
    site = make_site(LAYOUTS[0])
    site.run("CONFIG SET requirepass second")
    assert f"{UNSAVED} unless they are saved: requirepass users" in site.reload().stderr


@each_layout
def test_random_histories(make_site, layout):
    """Only the latest password is ever valid. Once the changes are saved, a reload equals a restart."""
    is_long = os.environ.get("BULKHEAD_LONG") == "1"
    seed = int(os.environ.get("BULKHEAD_SEED", random.randrange(1 << 32) if is_long else 1))
    print("BULKHEAD_SEED", seed)
    rng = random.Random(f"{seed} {layout}")
    site, latest = make_site(layout), "first"
    commands = ["ACL SETUSER bob on >builder", "ACL DELUSER bob", "ACL SETUSER default -keys", "ACL SETUSER default +@all",
                "CONFIG SET hz 20", "CONFIG REWRITE", site.save]
    for step in range(400 if is_long else 20):
        action = rng.choice([*commands, "set", "set", "edit", "edit", "reload", "crash", "compare"])
        print(action)
        if action in ("set", "edit"):
            latest = f"password{step}"
            site.passwords = site.valid() | {latest}
        if action == "set":
            site.run(f"CONFIG SET requirepass {latest}")
        elif action == "edit":
            site.configure(latest)
            rng.choice([site.reload, site.restart, site.crash])()
        elif action == "compare":
            site.run(*rng.sample(["CONFIG REWRITE", site.save], 2))
            assert site.reload().returncode == 0
            reloaded = site.run("ACL LIST", "CONFIG GET hz")
            site.restart()
            assert site.run("ACL LIST", "CONFIG GET hz") == reloaded
        elif action in commands:
            site.run(action)
        else:
            getattr(site, action)()
        assert site.valid() == {latest}
