"""Remedies for configurations, mostly those that were written for Redis (see test_remedies.py)."""
import os
import subprocess

import pytest
import redis

from certificates import Authority
from cluster import SECRET
from harness import BIN
from support.processes import restart_with
from support.programs import check_options
from support.remedies import KEYS, await_logged, export_of

MEMBER = f"node-id 1\ncluster-secret {SECRET}\n"
CLUSTER = MEMBER + "cluster-enabled yes\n"
MONITORS = "sentinel monitor a 127.0.0.1 6379 2\nsentinel monitor b 127.0.0.1 6380 2\n"

# The lines that stay, a mistake, the advice, and what the advice makes of the mistake.
CASES = [
    ("", "[server] hz = 11", "put each setting on its own line", "[server]\nhz = 11"),
    ("", "requirepass = pw # note", "on its own line; move it", "# note\nrequirepass = pw"),
    ("", "requirepass = pw # note", "in double quotes", 'requirepass = "pw # note"'),
    ("", "requirepass pw # note", "a comment must be on its own line", "# note\nrequirepass pw"),
    ("", "requirepass two words", "quote it", 'requirepass "two words"'),
    ("hz 9\n", "timeout = 1", "use one of the two", "timeout 1"),
    ("", "user = bob\u00a0on\u00a0>pw", "use plain spaces", "user = bob on >pw"),
    ("", "user = bob on >pw db=1", "use key patterns", "user = bob on >pw ~db1:*"),
    ("aclfile users.acl\n", "user bob on", "use one of the two", ""),
    ("", "appenddirname wal", "rename Redis' files", "appenddirname aof"),
    ("", "loadmodule redistimeseries.so", "Remove it", ""),
    ("", "search-ext-load scorer.so", "use the built-in scorers", ""),
    ("", "rdma-port 7000", "use port, tls-port or unixsocket", "port 7000"),
    ("statsd-address 127.0.0.1:8125\nstatsd-tags a:b\n", "statsd-format plain", "tags need statsd-format = dogstatsd", "statsd-format dogstatsd"),
    ("", "hz 9", "set bind * -::*", "bind * -::*"),
    ("appendonly yes\n", "aof-timestamp-enabled yes", "set archive", "archive archive"),
    (MEMBER, "cluster-secret-file secret", "not both", ""),
    (MEMBER + "writers primary\n", "sentinel monitor a 127.0.0.1 6379 2", "as sentinel-config", "sentinel-config one.conf"),
    (MEMBER + "sentinel-config two.conf\n", "", "choose one with sentinel-master-name", "sentinel-master-name a"),
    (CLUSTER, "primary-port 7000", "use a cluster client", ""),
    (CLUSTER, "cluster-announce-client-port 7000", "use cluster-announce-ip, -port and -tls-port", "cluster-announce-port 7000"),
    (CLUSTER, "replica-announce-ip 127.0.0.1", "see cluster-announce-ip", "cluster-announce-ip 127.0.0.1"),
    (CLUSTER, "cluster-announce-bus-port 7000", "use peer-announce-address", "peer-announce-address 127.0.0.1:7000"),
    (CLUSTER, "cluster-node-timeout 5000", "use down-after-milliseconds", "down-after-milliseconds 5000"),
    (CLUSTER, "cluster-port 7000", "use peer-port", "peer-port 7000"),
    (MEMBER + "writers primary\n", "cluster-replica-no-failover yes", "use replica-priority 0", "replica-priority 0"),
    (CLUSTER, "cluster-replica-no-failover yes", "use replica-priority 0", "replica-priority 0"),
    (CLUSTER, "cluster-replica-validity-factor 1", "limit the loss with min-replicas-to-write", "min-replicas-to-write 1"),
    (MEMBER + "replica-serve-stale-data no\n", "writers any", "only with writers = primary", "writers primary"),
]


@pytest.mark.parametrize("kept, mistake, advice, remedy", CASES, ids=[case[2] for case in CASES])
def test_a_line_that_is_refused_or_ignored(tmp_path, kept, mistake, advice, remedy):
    (tmp_path / "archive").mkdir()
    for name, text in {"users.acl": "", "secret": SECRET, "one.conf": MONITORS.partition("\n")[0], "two.conf": MONITORS}.items():
        (tmp_path / name).write_text(text)
    for lines in mistake, remedy:
        (tmp_path / "c").write_text(f"{kept}{lines}\n", "utf-8")
        code, output = check_options(tmp_path / "c", "--dir", tmp_path)
        assert (advice in output) == (lines is mistake), output
    assert code == 0 and "is ignored" not in output, output


def test_a_configuration_that_cannot_be_read(tmp_path):
    (tmp_path / "c").write_text("hz 9\n", "utf-16")
    assert "save it as UTF-8" in check_options(tmp_path / "c")[1] and "use a file" in check_options("-")[1]
    (tmp_path / "c").write_text("hz 9\n", "utf-8")
    assert check_options(tmp_path / "c")[0] == 0


def test_one_port_for_tls_and_plaintext(tmp_path):
    options = [f"--{name.replace('_', '-')}={value}" for name, value in Authority(tmp_path).settings().items()]
    assert "for TLS only, set port to 0" in check_options(*options, "--tls-port=6379")[1]
    assert check_options(*options, "--tls-port=6379", "--port=0")[0] == 0


def test_ignored_defaults_of_modules(make_cluster):
    node = make_cluster(shards=1, config="search-default-scorer DOCSCORE\n")
    client = node.client()
    client.response_callbacks.clear()
    assert "give each search a SCORER" in node.log()
    for line in "FT.CREATE i SCORE 0.25 SCHEMA t TEXT", "HSET d t word":
        client.execute_command(*line.split())
    assert client.execute_command(*"FT.SEARCH i word NOCONTENT WITHSCORES SCORER DOCSCORE".split()) == [1, "d", "0.25"]


def test_a_group_for_the_unix_socket(make_cluster, tmp_path):
    """Only root can give a directory to a group that it is not in."""
    (tmp_path / "c").write_text("unixsocketgroup users\n")
    assert "in a set-group-ID directory of that group" in check_options(tmp_path / "c")[1]
    group, shared = 65534 if os.geteuid() == 0 else max(os.getgroups(), default=os.getegid()), tmp_path / "s"
    shared.mkdir()
    os.chown(shared, -1, group)
    shared.chmod(0o2770)
    make_cluster(shards=1, unixsocket=shared / "s")
    assert (shared / "s").stat().st_gid == group


def test_a_user_that_is_too_long_for_the_configuration(make_cluster):
    node = make_cluster(shards=1, config="hz = 10\n")
    words = "ACL", "SETUSER", "app", *(f"~{i:0100}" for i in range(50))
    node.client().execute_command(*words)
    with pytest.raises(redis.ResponseError, match="use an ACL file"):
        node.client().config_rewrite()
    (node.directory / "users.acl").touch()
    restart_with(node, {**node.settings, "aclfile": "users.acl"})
    assert node.client().execute_command(*words) and node.client().acl_save()
    users = node.client().acl_list()
    restart_with(node, node.settings)
    assert node.client().acl_list() == users


def test_a_dump_that_saves_do_not_update(make_cluster):
    node = make_cluster(shards=1, appendonly="yes")
    node.client().set("own", 1)
    path = export_of(make_cluster, node.directory / "dump.rdb")
    restart_with(node, node.settings)
    await_logged(node, "set rdb-on-save")
    assert node.client().config_set("rdb-on-save", "yes") and node.client().save()
    other = make_cluster(shards=1)
    other.ctl("import", path)
    assert other.client().keys() == ["own"]


def test_a_variable_that_is_reserved(make_cluster):
    node = make_cluster(shards=1, appendonly="yes")
    assert node.client().mset(KEYS) and node.stop() == 0
    done = subprocess.run([BIN / "bulkheadd", "--dir", node.directory, "--bind", "127.0.0.1", "--port", str(node.port)],
                          env={**os.environ, "BULKHEAD_INHERITED": "99"}, capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode == 64 and "unset it" in done.stderr
    node.start_again()
    assert node.client().dbsize() == len(KEYS)


def test_settings_that_config_rewrite_cannot_save(make_cluster):
    node = make_cluster(shards=1, config="hz = 11\n", timeout=700, environment={"BULKHEAD_MAXCLIENTS": "70"})
    wanted = {"timeout": "900", "maxclients": "90"}
    node.client().config_set("timeout", 900, "maxclients", 90)
    with pytest.raises(redis.ResponseError, match="so change them there"):
        node.client().config_rewrite()
    node.environment["BULKHEAD_MAXCLIENTS"] = "90"
    restart_with(node, {"timeout": 900})
    assert node.client().config_get(*wanted) == wanted and node.client().config_rewrite()


@pytest.mark.parametrize("rule, advice, remedies", [
    ("jobs:*", "as in cart:{*}:*, or name a tag, as in jobs:*=jobs", ["cart:{*}:*", "jobs:*=jobs"]),
    ("auto cart:{*}:*", "to add to the built-in patterns, write default", ["default cart:{*}:*"])])
def test_a_refused_placement_rule(rule, advice, remedies):
    code, output = check_options("--set", f"colocate={rule}")
    assert code == 78 and advice in output
    assert [check_options("--set", f"colocate={remedy}")[0] for remedy in remedies] == [0] * len(remedies)
