"""Neither secrets nor data reach core dumps, logs, or files that other users can read."""
import contextlib
import hashlib
import os
import resource

import pytest
import redis

from harness import BIN, await_event, is_alive


def test_the_core_limit_is_not_raised(make_cluster):
    node = make_cluster(shards=1, rlimits={resource.RLIMIT_CORE: (0, resource.getrlimit(resource.RLIMIT_CORE)[1])})
    assert {resource.prlimit(pid, resource.RLIMIT_CORE)[0] for pid in node.pids().values()} == {0}


@pytest.mark.parametrize("hides", ["no", "yes"])
def test_keys_stay_out_of_the_log_and_of_crash_reports(make_cluster, hides):
    master = make_cluster(shards=1, databases=32)
    master.client().execute_command("EVAL", "redis.call('SELECT', 20) return redis.call('SET', 'patient:4711', 1)", 0)
    node = make_cluster(shards=1, hide_user_data_from_log=hides, enable_debug_command="yes", core_dump="no", appendonly="yes")
    node.expect_errors("SIGSEGV", "WORKERLOST", "quarantine")
    with contextlib.suppress(redis.ResponseError):
        node.client().execute_command("DEBUG", "SEGFAULT")
    node.await_all_up()
    assert ("key '*redacted*'" in node.log()) == ("key '*redacted*'" in node.ctl("crash", "show", "1")) == (hides == "yes")
    node.client().execute_command("REPLICAOF", "127.0.0.1", master.port)
    await_event("the key of a missing database is reported", lambda: "in database 20" in node.log(), every=0.02)
    assert ("patient" in node.log()) == (hides == "no")
    assert node.stop() == 0


def test_the_files_that_the_server_writes_are_private(make_cluster, tmp_path):
    users = tmp_path / "users.acl"
    users.write_text("")
    mask = os.umask(0)
    try:
        node = make_cluster(shards=2, config=f"appendonly yes\naclfile {users}\n")
    finally:
        os.umask(mask)
    given = [users, node.directory / "bulkhead.conf"]
    for path in given:
        path.chmod(0o644)
    client = node.client()
    client.set("key", 1)
    for words in "SAVE", "CONFIG SET masterauth hunter", "CONFIG REWRITE", "ACL SETUSER app on >hunter", "ACL SAVE", "CONFIG SET hz 9":
        client.execute_command(*words.split())
    modes = {path: path.stat().st_mode & 0o777 for path in [users, *node.directory.rglob("*")] if path.is_file() and path != node.log_path}
    assert len(modes) > 5 and {path: mode for path, mode in modes.items() if mode & 0o077} == dict.fromkeys(given, 0o640)


def test_health_names_a_secret_that_everyone_can_read(make_cluster, tmp_path):
    files = {"included.conf": "masterauth hunter\n", "passphrase": "hunter\n", "cluster.secret": 64 * "a", "users.acl": "", "plain.conf": "hz 9\n"}
    for name, text in files.items():
        (tmp_path / name).write_text(text)
        (tmp_path / name).chmod(0o644)
    node = make_cluster(shards=1, config=f"include {tmp_path}/*.conf\n", aclfile=tmp_path / "users.acl", cluster_secret_file=tmp_path / "cluster.secret",
                        environment={"BULKHEAD_TLS_KEY_FILE_PASS_FILE": str(tmp_path / "passphrase")})

    def named():
        health = node.ctl("health")
        return {name for name in files if f"{tmp_path / name}" in health}

    exposed = set(files) - {"plain.conf"}
    while exposed:  # a long list is cut
        await_event("health names an exposed file", lambda: named() & exposed, every=0.05)
        for name in named() & exposed:
            exposed.remove(name)
            (tmp_path / name).chmod(0o640)
    await_event("health names none", lambda: not named(), every=0.05)
    (tmp_path / "included.conf").chmod(0o644)
    node.ctl("reload")
    await_event("a reload looks again", lambda: named() == {"included.conf"}, every=0.05)


def test_a_replaced_secret_is_kept_as_a_hash(make_cluster):
    check_replaced_secrets(make_cluster, BIN)


def test_the_replaced_secrets_of_the_last_release_become_hashes(make_cluster, released):
    check_replaced_secrets(make_cluster, released)


def check_replaced_secrets(make_cluster, programs):
    names = "requirepass", "masterauth", "cluster-secret"
    node = make_cluster(shards=1, programs=programs, config="".join(f"{name} = old-{name}\n" for name in names))
    node.client(password="old-requirepass").config_set(*(word for name in names for word in (name, f"new-{name}")))
    path = node.directory / "bulkhead.overrides"
    assert ("old-" in path.read_text()) == (programs != BIN)
    node.remember_pids()
    node.process.kill()
    node.process.wait()
    await_event("the children have exited", lambda: not any(map(is_alive, node.known_pids)))
    node.programs = BIN
    node.config = node.config.replace("old-masterauth", "edited")
    node.start_again()
    assert node.client(password="new-requirepass").config_get("masterauth") == {"masterauth": "edited"}
    assert "running cluster-secret new-cluster-secret" in path.read_text()
    assert f"replaced-sha256:{hashlib.sha256(b'old-cluster-secret').hexdigest()}" in path.read_text()
    assert "old-" not in path.read_text() and node.stop() == 0
