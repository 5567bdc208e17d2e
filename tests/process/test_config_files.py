"""Configuration and ACL files as editors save them and people mistype them."""
import re
import subprocess

import pytest
import redis
from harness import BIN

encodings = pytest.mark.parametrize("bom, newline", [("", "\r"), ("", "\r\n"), ("\ufeff", "\n")])


@pytest.fixture
def check(tmp_path):
    def run(text, *arguments, encoding="utf-8"):
        (tmp_path / "c").write_text(text, encoding=encoding)
        done = subprocess.run([BIN / "bulkheadd", "--check", "--config", "c", *arguments], cwd=tmp_path,
                              capture_output=True, text=True, timeout=60, check=False)
        return done.returncode, (done.stdout + done.stderr).replace(str(tmp_path), "")
    return run


@encodings
def test_configuration_is_read_and_rewritten(make_cluster, bom, newline):
    lines = ["user = bob on >builder", "# comment", "[server] ; comment", "requirepass = one", "hz = 11", ""]
    node = make_cluster(config=bom + newline.join(lines))
    client = node.client(password="one")
    client.config_set("requirepass", "two", "timeout", 900)
    client.execute_command("ACL SETUSER", "carl")
    client.config_rewrite()
    before = client.config_get(), client.acl_list()
    assert node.stop() == 0
    node.config = (node.directory / "bulkhead.conf").read_bytes().decode()
    assert f"# comment{newline}[server] ; comment{newline}requirepass = two{newline}hz = 11" in node.config
    node.start_again()
    client = node.client(password="two")
    assert (client.config_get(), client.acl_list()) == before


def test_any_setting_in_any_section(make_cluster):
    text = "[cluster]\nhz = 11\nuser = bob on >builder\n[users]\ntimeout = 900\n[Our Own]\nquarantine-seconds = 7\n"
    node = make_cluster(shards=1, config=text)
    path, client = node.directory / "bulkhead.conf", node.client()
    assert client.config_get("hz", "timeout", "quarantine-seconds") == {"hz": "11", "timeout": "900", "quarantine-seconds": "7"}
    assert re.search(r"^hz +file +- +11$", node.ctl("config", "show"), re.M) and "bob" in client.acl_users()
    client.config_set("hz", 12)
    path.write_text(text.replace("[users]", "[server]"))  # a line that moves is no edit
    node.ctl("reload")
    client.config_rewrite()
    node.config = path.read_text()
    assert node.config.startswith("[cluster]\nhz = 12\n") and node.config.count("hz") == 1
    before = client.config_get(), client.acl_list()
    assert node.stop() == 0
    node.start_again()
    assert (node.client().config_get(), node.client().acl_list()) == before


@pytest.mark.parametrize("section, name, value, meant", [
    ("monitoring", "bind", "127.0.0.1", "admin-bind"), ("replication", "port", 7000, "peer-port"), ("Admin", "port", 7000, "admin-port")])
def test_a_name_that_its_section_seems_to_qualify_warns(check, section, name, value, meant):
    code, output = check(f"[{section}]\n{name} = {value}\n")
    assert code == 0 and f":2: {name} means the same in every section; write {meant} if you mean that, or move the line to [server]" in output
    for text in f"[{section}]\n{meant} = {value}\n", f"[server]\n{name} = {value}\n", f"[log]\n{name} = {value}\n":
        code, output = check(text)
        assert code == 0 and "every section" not in output


@encodings
def test_acl_file(make_cluster, tmp_path, bom, newline):
    path = tmp_path / "users.acl"
    path.write_text(bom + newline.join(["# users", "user  bob\ton +ping alldbs (alldbs +get) >builder", "", " \tuser default off"]))
    node = make_cluster(aclfile=path)
    assert node.client(username="bob", password="builder").ping()
    with pytest.raises(redis.AuthenticationError):
        node.client().ping()


@pytest.mark.parametrize("text, message", [
    ("[server] requirepass = hunter", ":1: text after [section]"),
    ("\ufeff [server]requirepass = hunter", ":1: text after [section]"),
    ("#\r#\r\n[server]\nrequirepass hunter==", ":4: expected '=' after requirepass"),
    ("hz = 9\nrequirepass\thunter:2", ":2: expected '=' after requirepass"),
    ("requirepass\u00a0hunter=2", ":1: expected '=' after requirepass"),
    ("hz = 9\nuser bob on >hunter ~app:*", ":2: expected '=' after user"),
    ("requirepas hunter=2", ":1: unknown setting 'requirepas'"),
    ("requirepas = hunter", ":1: unknown setting 'requirepas'"),
    ("hz = 9\nrequirepass hunter", ":2: neither"),
    ("requirepass =\n  hunter=two", ":2: unknown setting"),
    ("user = bob on\n  >hunter ~app:*", ":2: unknown setting"),
    ("hunter==", ":1: unknown setting"),
    ("hz = 10 requirepass = hunter", ":1: bad value '10...' for hz"),
    ("hz = 10requirepass=hunter", ":1: bad value"),
    ("bind = 127.0.0.1 requirepass=hunter", ":1: bad value"),
    ("user = bob on hunter", ":1: Syntax error (rule 2)"),
    ("#\nuser = bob on >hunter +get +nosuch", ":2: Unknown command or category name in ACL (rule 4, '+nosuch')"),
    ("user = bob on (+get >hunter", ":1: Unmatched parenthesis in acl selector (rule 2, '(+get')"),
    ("user = bob on >hunter db=1,2", "per database are not supported; use key patterns (rule 3, 'db=1,2')"),
    ("user = bob on >hunter # admin", "(rule 3; a comment must be on its own line)"),
    ("requirepass hunter two", ":1: requirepass takes one argument"),
    ("requirepass hunter # production", ":1: requirepass: a comment must be on its own line"),
    ("requirepass 'hunter", ":1: unbalanced quotes"),
    ('requirepass "hunter\\x00"', ":1: an argument has a NUL byte"),
    ("hz 9\nrequirepass = hunter", ":2: this line is INI"),
    ("hz 9\nrequirepass=hunter", ":2: this line is INI"),
    ("hz 9\nrequirepass\nhunter", ":3: unknown setting"),
    ("masterauth a\nhunter b", ":2: unknown setting"),
    ("hz 9\n\nuser bob on hunter", "c:3: Syntax error (rule 2)"),
    ("rename-command CONFIGG hunter", "rename-command: pair 1 ('CONFIGG'): no such command"),
    ("user = default\u00a0on\u00a0>hunter", ":1: rules are separated by no-break spaces"),
])
def test_a_malformed_line_is_refused_without_its_password(check, text, message):
    code, output = check(text)
    assert code == 78 and message in output and "hunter" not in output


@pytest.mark.parametrize("arguments, status", [
    (["--requirepas=hunter"], 64),
    (["--set", "requirepass", "hunter"], 64),
    (["--set", "requirepass hunter"], 78),
    (["--set", "requirepass:hunter=="], 78),
])
def test_a_malformed_option_is_refused_without_its_password(check, arguments, status):
    code, output = check("", *arguments)
    assert code == status and "hunter" not in output


def test_utf16_is_named(check, tmp_path):
    (tmp_path / "users.acl").write_text("user default off\n", encoding="utf-16")
    for code, output in (check("hz = 11\n", encoding="utf-16"), check("aclfile = users.acl\n")):
        assert code == 78 and "save it as UTF-8" in output


@pytest.mark.parametrize("text, warning", [
    ("requirepass = hunter\nuser = default on nopass +@all", "requirepass has no effect"),
    ("requirepass =\u00a0hunter", ":1: the value of requirepass contains a no-break space"),
])
def test_a_doubtful_password_warns(check, text, warning):
    code, output = check(text)
    assert code == 0 and warning in output and "hunter" not in output


@pytest.mark.parametrize("text, cause", [
    *((line, "a comment must be on its own line") for line in (
        "dir = /data # fast disk", "dir = /data\t; fast disk", 'dir = "/data" #fast', 'dir = "/data" # "fast"', "logfile = #none",
        "port = 7000 # clients",
        "requirepass = hunter # production", "requirepass = # hunter")),
    ("dir = '/data'", "single quotes"), ("requirepass = 'hunter'", "single quotes"),
    ('dir = "/data', "the quotes are"), ("dir = \u201c/data\u201d", "the quotes are"), ("dir =\u00a0/data", "the value contains a no-break"),
])
def test_a_value_that_reads_in_two_ways_is_refused(check, text, cause):
    code, output = check(text)
    assert code == 78 and f":1: {text.split()[0]}: {cause}" in output and "hunter" not in output


def test_a_password_may_look_like_a_comment(make_cluster):
    node = make_cluster(shards=1, config="masterauth = #pass#1;\n")
    assert node.client().config_get("masterauth") == {"masterauth": "#pass#1;"}
    for password in "pass #1", "# 1", "'pass'":
        node.client().config_set("masterauth", password)
        node.client().config_rewrite()
        node.ctl("reload")
        assert node.client().config_get("masterauth") == {"masterauth": password}


def test_a_quoted_value_does_not_warn(check):
    code, output = check('requirepass = "a # b"\nmaxmemory = "1gb"\nuser = "bob on +ping"')
    assert code == 0 and "comment" not in output
