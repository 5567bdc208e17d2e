"""bulkheadctl config show and reload --dry-run."""
import json

import pytest

CONFIG = """hz = 11
timeout = 900
maxclients = 70
requirepass = hunter1
archive-endpoint = https://me:hunter2@127.0.0.1
user = app on >hunter3
user = old on
"""


@pytest.fixture(name="node")
def fixture_node(make_cluster):
    return make_cluster(shards=1, config=CONFIG, maxclients=80, environment={"BULKHEAD_SLOWLOG_MAX_LEN": "7"})


def configure(node, text):
    (node.directory / "bulkhead.conf").write_text(text)


def shown(node, table, *names):
    rows = {row["name"]: row for row in json.loads(node.ctl("config", "show", "--json"))[table]}
    return [" ".join([rows[name]["value"], rows[name]["source"], *(k for k, v in rows[name].items() if v is True)]) for name in names]


def test_each_value_has_its_source_and_state(node):
    client = node.client(password="hunter1")
    client.config_set("hz", 20, "tcp-keepalive", 5)
    client.execute_command("ACL SETUSER", "added", "nopass")
    client.acl_deluser("old")
    configure(node, CONFIG.replace("900", "901").replace("hunter3", "hunter4") + "databases = 4\n")
    assert shown(node, "settings", "hz", "tcp-keepalive", "timeout", "maxclients", "slowlog-max-len", "databases", "requirepass") == [
        "20 command unsaved overridden", "5 command unsaved", "900 file pending_reload", "80 option overridden", "7 environment",
        "16 default pending_restart", "(hidden) file"]
    assert shown(node, "users", "default", "app", "old", "added") == [
        "on (hidden) file", "on (hidden) file pending_reload", "absent command unsaved overridden", "off nopass command unsaved"]
    text = node.ctl("config", "show")
    assert "hunter" not in text + node.ctl("config", "show", "--json")
    assert ["hz", "command", "unsaved,overridden", "20"] in map(str.split, text.splitlines()) and text.count("pending") == 3
    configure(node, CONFIG + "core-dump = no\n")
    node.ctl("reload")
    client.config_rewrite()
    assert shown(node, "settings", "tcp-keepalive", "core-dump") == ["5 file", "no file pending_restart"]
    node.ctl("restart", "--rolling")
    configure(node, "hz = many\n")
    assert shown(node, "settings", "core-dump") == ["no file"] and "bad value" in node.ctl("config", "show", check=False).stderr


def test_a_dry_run_lists_what_the_reload_then_does(node):
    assert node.ctl("reload", "--dry-run") == "no setting or user would change\n"
    configure(node, CONFIG + "databases = 4\n")
    done = node.ctl("reload", "--dry-run", check=False)
    assert done.returncode == 1 and "databases cannot change" in done.stderr
    configure(node, CONFIG.replace("11", "12").replace("70", "71").replace("hunter1", "hunter5").replace("old", "new"))
    assert node.ctl("reload", "--dry-run").splitlines() == [
        "requirepass would change from '(hidden)' to '(hidden)'", "hz would change from '11' to '12'",
        "user default would change", "user new would be added", "user old would be deleted"]
    assert node.client(password="hunter1").config_get("hz") == {"hz": "11"}
    node.ctl("reload")
    assert node.client(password="hunter5").acl_users() == ["app", "default", "new"]


def test_a_node_without_files(make_cluster):
    node = make_cluster(shards=1)
    assert shown(node, "settings", "shards") == ["1 option"] and shown(node, "users", "default") == ["on nopass default"]
    assert "without a configuration file" in node.ctl("reload", "--dry-run", check=False).stderr


@pytest.mark.parametrize("more, expected", [
    ({}, "http://127.0.0.1:1 environment"), ({"AWS_ENDPOINT_URL_S3": "http://me:hunter@127.0.0.1:2"}, "(hidden) environment"),
    ({"AWS_IGNORE_CONFIGURED_ENDPOINT_URLS": "true"}, " default"), ({"BULKHEAD_ARCHIVE_ENDPOINT": "http://127.0.0.1:3"}, "http://127.0.0.1:3 environment")])
def test_an_endpoint_from_the_variables_of_aws(make_cluster, more, expected):
    node = make_cluster(shards=1, environment={"AWS_ENDPOINT_URL": "http://127.0.0.1:1", **more})
    assert shown(node, "settings", "archive-endpoint") == [expected]


def test_a_dry_run_notices_a_new_cluster_secret(make_mesh, tmp_path):
    secret = tmp_path / "secret"
    secret.write_text("a" * 64)
    (node,) = make_mesh([1], cluster_secret="", cluster_secret_file=secret)
    assert node.ctl("reload", "--dry-run") == "no setting or user would change\n"
    secret.write_text("b" * 64)
    assert node.ctl("reload", "--dry-run") == "the cluster secret would change\n"
