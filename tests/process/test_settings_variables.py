"""Settings from BULKHEAD_* variables and the files that they name; node-id from the host name."""
import subprocess

import pytest
from harness import BIN
from prerequisites import unavailable
from support.programs import check_variables

# What Kubernetes sets for the Services bulkhead and bulkhead-primary, and what the tools use.
FOREIGN = {"BULKHEAD_PORT": "tcp://10.0.0.1:6379", "BULKHEAD_PRIMARY_PORT": "tcp://10.0.0.2:6379", "BULKHEAD_SERVICE_PORT": "6379",
           "BULKHEAD_SERVICE_HOST": "10.0.0.1", "BULKHEAD_PORT_6379_TCP_PORT": "6379", "BULKHEAD_PEERS_SERVICE_PORT": "1",
           "BULKHEAD_BIN": "src", "BULKHEAD_LONG": "1", "BULKHEAD_USER": "bob", "BULKHEAD_PASSWORD": "x", "BULKHEAD_": "x"}


def test_variables_override_the_file_and_stay_out_of_it(make_cluster):
    config = "[server]\nhz = 11\ntimeout = 900\nmasterauth = kept\nsave = 5 5\nmaxclients = 77\n"
    node = make_cluster(config=config, maxclients=99, environment={
        **FOREIGN, "BULKHEAD_HZ": "12", "BULKHEAD_MAXCLIENTS": "88", "BULKHEAD_MASTERAUTH": "", "BULKHEAD_SAVE": "",
        "BULKHEAD_LUA_TIME_LIMIT": "77", "BULKHEAD_REQUIREPASS": "hunter two"})
    client = node.client(password="hunter two")
    assert client.config_get("hz", "timeout", "maxclients", "masterauth", "save", "busy-reply-threshold") == {
        "hz": "12", "timeout": "900", "maxclients": "99", "masterauth": "kept", "save": "", "busy-reply-threshold": "77"}
    client.config_rewrite()
    text = (node.directory / "bulkhead.conf").read_text()
    assert "hz = 11" in text and "hunter" not in text and "busy" not in text and "user" not in text
    node.ctl("upgrade")
    assert node.client(password="hunter two").config_get("hz") == {"hz": "12"}
    assert "names no setting" not in node.log_path.read_text()
    status = subprocess.run([BIN / "bulkheadctl", "status"], env={"BULKHEAD_DIR": str(node.directory)}, capture_output=True,
                            timeout=60, check=False)
    assert status.returncode == 0


def test_the_variable_of_libev_has_no_effect(make_cluster):
    assert make_cluster(environment={"LIBEV_FLAGS": "2"}).client().info("server")["multiplexing_api"] == "epoll"


def test_a_reload_reads_the_value_file_again(make_cluster, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    secret = tmp_path / "secret"
    secret.write_text("\ufeff first #1\r\n")
    node = make_cluster(environment={"BULKHEAD_REQUIREPASS_FILE": "secret"})
    assert node.client(password=" first #1").ping()
    secret.write_text("second")
    node.ctl("reload")
    assert node.client(password="second").ping()
    secret.write_text("")
    node.allowed_errors += ["is empty", "reload refused"]
    assert "is empty" in node.ctl("reload", check=False).stderr
    assert node.client(password="second").config_get("requirepass") == {"requirepass": "second"}


@pytest.mark.parametrize("variables, status, message", [
    (FOREIGN, 0, "port 6379"),
    ({"BULKHEAD_PORT_FILE": "port"}, 0, "port 7001"),
    ({"BULKHEAD_PORT": "many"}, 78, "BULKHEAD_PORT: argument couldn't be parsed"),
    ({"BULKHEAD_REQUIREPASS_FILE": "missing"}, 78, "BULKHEAD_REQUIREPASS_FILE: /missing cannot be read"),
    ({"BULKHEAD_REQUIREPASS_FILE": "lines"}, 78, "must hold one line"),
    ({"BULKHEAD_REQUIREPASS_FILE": "port", "BULKHEAD_REQUIREPASS": "hunter"}, 78, "another variable sets requirepass"),
    ({"BULKHEAD_REQUIRE_PASS": "hunter"}, 78, "BULKHEAD_REQUIRE_PASS: names no setting; is requirepass meant?"),
    ({"BULKHEAD_REQUIRE_PASS_FILE": "port"}, 78, "is requirepass meant?"),
    ({"BULKHEAD_IO_THREADS": "4"}, 0, "BULKHEAD_IO_THREADS has no effect"),
    ({"BULKHEAD_LOADMODULE": "x.so"}, 78, "this module is not built in"),
])
def test_checked(tmp_path, variables, status, message):
    (tmp_path / "port").write_text("7001\n")
    (tmp_path / "lines").write_text("hunter\nhunter\n")
    code, output = check_variables(tmp_path, variables)
    assert code == status and message in output and "hunter" not in output


@pytest.mark.real_time("kernel")
@pytest.mark.parametrize("host, node_id", [("bulkhead-0", 1), ("a-1-17.db-3.svc", 18), ("db-007", 8), ("db-4094", 4095), ("db-4095", None),
                                           ("3f2a9c81b123", None), ("db-", None), ("db-1a", None), ("db.zone-1", None)])
def test_node_id_from_the_host_name(tmp_path, host, node_id):
    prefix = ["unshare", "--map-root-user", "--uts", "/usr/bin/python3", "-c",
              "import os, socket, sys; socket.sethostname(sys.argv[1]); os.execv(sys.argv[2], sys.argv[2:])", host]
    if subprocess.run([*prefix, "/bin/true"], check=False).returncode != 0:
        unavailable("UTS namespaces are not permitted on this machine")
    code, output = check_variables(tmp_path, {"BULKHEAD_NODE_ID": "auto", "BULKHEAD_CLUSTER_SECRET": "5e" * 16}, prefix=prefix)
    if node_id:
        assert code == 0 and f"node-id {node_id}\n" in output
    else:
        assert code == 78 and f"this host is named '{host}'" in output
