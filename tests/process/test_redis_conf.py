"""redis.conf and redis-server's options."""
import subprocess
from pathlib import Path

import pytest
import redis
from harness import BIN
from prerequisites import unavailable

STOCK = Path("/etc/redis/redis.conf")


def check(*words):
    done = subprocess.run([BIN / "bulkheadd", "--check", *words], capture_output=True, text=True, timeout=60, check=False)
    return done.returncode, done.stderr


def restart_from_rewritten_file(node, **login):
    client = node.client(**login)
    client.config_rewrite()
    before = client.config_get(), client.acl_list()
    text = (node.directory / "bulkhead.conf").read_text()
    client.config_rewrite()
    assert (node.directory / "bulkhead.conf").read_text() == text
    assert node.stop() == 0
    node.config = text
    node.start_again()
    client = node.client(**login)
    assert (client.config_get(), client.acl_list()) == before
    return text


def test_debians_file_starts_a_server_that_keeps_its_data(make_cluster):
    try:
        text = STOCK.read_text()
    except OSError as error:
        unavailable(f"redis-server's configuration: {error}")
    node = make_cluster(config=text.replace("/run/redis/", "/nonexistent/"), logfile="")
    client = node.client()
    assert client.config_get("appendonly", "save", "hash-max-listpack-entries") == {
        "appendonly": "no", "save": "3600 1 300 100 60 10000", "hash-max-listpack-entries": "512"}
    notices = [line for line in node.log_path.read_text().splitlines() if "no effect" in line]
    assert len(notices) == 1 and "daemonize, pidfile (not writable)" in notices[0] and "jemalloc-bg-thread" in notices[0]
    client.set("kept", 1)
    assert restart_from_rewritten_file(node).count("#") == text.count("#")
    assert node.client().get("kept") == "1"


@pytest.mark.parametrize("bom, newline", [("", "\n"), ("\ufeff", "\r\n")])
def test_syntax(make_cluster, bom, newline):
    lines = ["# it's a comment", "  HZ 5", "hz\t11", "save 1 2", 'save ""', "save 900 1", "save 300 10 60 99", "appendonly no",
             r'requirepass "a \"b\"\x21 #"', "lua-time-limit '77'", "commandlog-slow-execution-max-len 9", "list-compress-depth 1",
             "client-output-buffer-limit normal 1000000 2000000 3", "client-output-buffer-limit pubsub 4 5 6",
             'user bob on ">two words" +ping "(~a +get)"']
    node = make_cluster(config=bom + newline.join(lines))
    client = node.client(password='a "b"! #')
    assert client.config_get("hz", "save", "busy-reply-threshold", "slowlog-max-len", "client-output-buffer-limit") == {
        "hz": "11", "save": "900 1 300 10 60 99", "busy-reply-threshold": "77", "slowlog-max-len": "9",
        "client-output-buffer-limit": "normal 1000000 2000000 3 slave 268435456 67108864 60 pubsub 4 5 6"}
    assert node.client(username="bob", password="two words").get("a") is None
    client.config_set("hz", 12, "save", "", "requirepass", " it's\\\"", "timeout", 900, "notify-keyspace-events", "KEA")
    client.execute_command("ACL SETUSER", "o'neil", '~"*', "(+get ~b)")
    assert restart_from_rewritten_file(node, password=" it's\\\"").startswith(f"{bom}# it's a comment\nhz 12\nsave \"\"\nappendonly no\n")


def test_cluster_enabled_gives_a_standalone_node_all_slots(make_cluster):
    client = make_cluster(config="cluster-enabled yes\n").client()
    assert client.info("cluster")["cluster_enabled"] == 1
    assert [row[:2] for row in client.execute_command("CLUSTER", "SLOTS")] == [[0, 16383]]


def test_include(make_cluster, tmp_path):
    (tmp_path / "a.inc").write_text("hz 12\nsave 5 5\ninclude nested\n")
    (tmp_path / "b.inc").write_text("")
    (tmp_path / "nested").write_text("timeout 900\nuser bob on nopass +ping\n")
    node = make_cluster(config=f"hz 11\nsave 4 4\ninclude {tmp_path}/*.inc\ninclude none*\nmaxclients 99\n")
    client = node.client()
    assert client.config_get("hz", "save", "timeout", "maxclients") == {"hz": "12", "save": "4 4 5 5", "timeout": "900", "maxclients": "99"}
    (tmp_path / "b.inc").write_text("timeout 901\n")
    node.ctl("reload")
    assert client.config_get("timeout") == {"timeout": "901"}
    client.config_set("hz", 13, "save", "6 6")
    restart_from_rewritten_file(node)
    node.client().execute_command("ACL SETUSER", "carl")
    with pytest.raises(redis.ResponseError, match="defined in an included file"):
        node.client().config_rewrite()


@pytest.mark.parametrize("text, message", [
    ("include c", "is there a cycle?"),
    ("hz 9\ninclude missing", "c:2: include /missing: cannot be read"),
    ("include other\nhz 0", "c:2: bad value '0' for hz"),
    ("include other", "other:2: Unknown command"),
    ("bind ::1\nmaxmemroy 1gb", ":2: unknown setting 'maxmemroy'"),
    ("loadmodule /usr/lib/redisearch.so", "loadmodule: not supported; there are no modules"),
    ("slave-serve-stale-data no", "only 'yes' is supported; have clients check"),
    ("appenddirname aof", "bulkheadctl import"),
    ('user bob "~a b"', "cannot contain spaces"),
])
def test_refused(tmp_path, text, message):
    (tmp_path / "other").write_text("\nuser bob +nosuch\n")
    (tmp_path / "c").write_text(text)
    code, output = check(tmp_path / "c")
    assert code == 78 and message in output.replace(str(tmp_path), "")


def test_options(make_cluster, tmp_path, monkeypatch):
    node = make_cluster()
    assert node.stop() == 0
    (tmp_path / "redis.conf").write_text("hz 11\nmaxmemory 2gb\nsave 7 7\n")
    program, *usual = node._command()  # pylint: disable=protected-access
    for options, save in ((["--save", ""], ""), (["--save"], ""), (["--save", "9", "1", "--save", "8 2"], "9 1 8 2")):
        command = [program, str(tmp_path / "redis.conf"), "--requirepass", "--x", "--maxmemory", "1gb", "--appendonly", "no",
                   *options, "--daemonize", "no", *usual]
        monkeypatch.setattr(node, "_command", lambda words=command: words)
        node.start_again()
        assert node.client(password="--x").config_get("hz", "maxmemory", "save") == {"hz": "11", "maxmemory": str(1 << 30), "save": save}
        assert node.stop() == 0
    assert "the option --daemonize has no effect" in node.log_path.read_text()


@pytest.mark.parametrize("words, status, message", [
    (["--rename-command", "CONFIG", "hunter"], 78, "--rename-command: not supported"),
    (["--requirepass", "a", "hunter"], 64, "position 4"),
    (["--maxmemory"], 64, "needs a value"),
    (["missing.conf"], 66, "missing.conf"),
])
def test_bad_options(words, status, message):
    code, output = check(*words)
    assert code == status and message in output and "hunter" not in output
