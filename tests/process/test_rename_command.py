"""rename-command, and ACL rules for commands that only Redis has."""
import subprocess

import pytest
import redis
from harness import BIN

CONFIG = """rename-command FLUSHALL ""
rename-command flushall ''
rename-command VADD ""
rename-command SET hunter-b840fc02d524045429941cc15f59e41cb7be6c52
rename-command CONFIG admin
rename-command INCR tmp
rename-command DECR INCR
rename-command tmp DECR
user bob on nopass ~* +@all -set
"""
PUT = "HUNTER-b840fc02d524045429941cc15f59e41cb7be6c52"


def test_clients_and_scripts_see_the_new_names(make_cluster):
    node = make_cluster(config=CONFIG)
    client = node.client()
    call = client.execute_command
    for words in (["FLUSHALL"], ["SET", "a", 1], ["CONFIG", "GET", "hz"], ["tmp", "a"], [""], ['""']):
        with pytest.raises(redis.ResponseError, match="unknown command"):
            client.execute_command(words[0] or b"\0", *words[1:])
        with pytest.raises(redis.ResponseError, match="Unknown Redis command"):
            client.eval("return redis.call(unpack(ARGV))", 0, *words)
    assert call(PUT, "a", 5) == "OK" and call("INCR", "a") == 4 and call("DECR", "a") == 5
    assert client.eval(f"redis.call('{PUT}', KEYS[1], 7) return redis.call('INCR', KEYS[1])", 1, "a") == 6
    assert call("admin", "GET", "hz", "rename*", "rename-command") == ["hz", "10"]
    with pytest.raises(redis.ResponseError, match="Unknown option"):
        call("admin", "SET", "rename-command", "")
    with pytest.raises(redis.exceptions.NoPermissionError):
        node.client(username="bob", password="any").execute_command(PUT, "a", 1)
    names = call("COMMAND LIST")
    assert "flushall" not in names and "flushdb" in names and "hunter" not in str(names).lower()
    assert call("admin", "REWRITE") == "OK" and (node.directory / "bulkhead.conf").read_text().startswith(CONFIG)

    connection = client.connection_pool.get_connection("MULTI")
    for words in (["MULTI"], [PUT, "a", 9], ["INCR", "a"]):
        connection.send_command(*words)
        connection.read_response()
    node.ctl("restart", "--rolling")
    connection.send_command("EXEC")
    assert connection.read_response() == ["OK", 8]

    (node.directory / "bulkhead.conf").write_text(CONFIG.replace("admin", "hunter2"))
    node.allowed_errors += ["rename-command cannot change", "reload refused", "to change these"]
    assert "rename-command cannot change" in node.ctl("reload", check=False).stderr
    assert "hunter" not in node.log_path.read_text().lower()


def test_the_server_loads_its_files_with_the_original_names(make_cluster):
    node = make_cluster(config="save 900 1\n")
    node.client().mset({"a": 1, "b": 2})
    assert node.stop() == 0
    node.config += "".join(f'rename-command {name} ""\n' for name in ("SET", "MSET", "RESTORE", "CONFIG", "INFO", "SELECT", "FLUSHALL"))
    node.start_again()
    assert node.client().mget("a", "b") == ["1", "2"]


def test_import_without_config(make_cluster, tmp_path):
    source = make_cluster(shards=1, config="databases 6\nappendonly yes\n")
    for db in 0, 4, 5:
        source.client(db=db).set("a", db)
    source.ctl("export", str(tmp_path / "all.rdb"))
    node = make_cluster(config='databases 5\nrename-command CONFIG ""\n')
    done = node.ctl("import", str(tmp_path / "all.rdb"), check=False)
    assert done.returncode == 1 and "the server has no such database" in done.stderr
    assert [node.client(db=db).get("a") for db in (0, 4)] == ["0", "4"]


@pytest.mark.parametrize("text, message", [
    ('rename-command FLUSHAL ""', "('FLUSHAL'): no such command"),
    ('rename-command CONFIG|SET ""', "no such command"),
    ("rename-command GET hunter\nrename-command GET hunter2", "pair 2 ('GET'): no such command"),
    ("rename-command CONFIG GET", "another command has the new name"),
    ("rename-command CONFIG", "the new name is missing"),
    ('[server]\nrename-command = FLUSHALL "" CONFIG', "pair 2 ('CONFIG'): the new name is missing"),
    ("user bob -flushal", "Unknown command"),
    ("user bob -@dangerus", "Unknown command"),
])
def test_mistakes_are_refused(tmp_path, text, message):
    (tmp_path / "c").write_text(text)
    done = subprocess.run([BIN / "bulkheadd", "--check", tmp_path / "c"], capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode == 78 and message in done.stderr and "hunter" not in done.stderr


def test_acl_rules_for_absent_commands_are_kept(make_cluster):
    node = make_cluster(config="user bob on nopass ~* -@all +get +VADD -@array +TS.GET -hotkeys|start -vadd (+ft.search ~a)\n")
    assert "-@all +get -@array +ts.get -hotkeys|start -vadd (~a resetchannels -@all +ft.search)" in node.client().acl_list()[0]
    bob = node.client(username="bob", password="any")
    assert bob.get("a") is None
    with pytest.raises(redis.exceptions.NoPermissionError):
        bob.set("ts.get", 1)
