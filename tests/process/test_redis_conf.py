"""redis.conf and redis-server's options."""
import contextlib
import subprocess

import pytest
import redis
from harness import BIN, await_event, resp
from prerequisites import UNPACKED, unavailable
from support.programs import check_options

STOCK = UNPACKED / "redis.conf"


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
    node = make_cluster(config=f"hz 11\nsave 4 4\ninclude {tmp_path}/*.inc\ninclude none*\ninclude no/*.conf\nmaxclients 99\n")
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


def test_modules_that_are_built_in(make_cluster):
    node = make_cluster(config="""search-timeout 7
        loadmodule "/opt/redis.so/my modules/redisearch.so" NOGC default_dialect 2 OSS_GLOBAL_PASSWORD hunter TIMEOUT 9 MAXSEARCHRESULTS 50
        loadmodule ./modules/redisjson/rejson.so
        loadmodule redisbloom.Linux-x86_64.2.8.so ERROR_RATE 0.1 initial_size 300 CF_MAX_EXPANSIONS 4
        search-workers 4
        bf-error-rate 0.2
        """)
    expected = {"search-timeout": "7", "search-default-dialect": "2", "search-max-search-results": "50",
                "bf-error-rate": "0.2", "bf-initial-size": "300", "cf-max-expansions": "4"}
    assert node.client().config_get(*expected) == expected
    for warning in "arguments: NOGC OSS_GLOBAL_PASSWORD\n", "search-workers":
        assert warning in node.log()
    node.client().config_set("search-default-dialect", 1)
    assert restart_from_rewritten_file(node).count("loadmodule") == 3
    assert check_options("--loadmodule", "/lib/librejson.so", "--loadmodule", "redisearch.so", "MINPREFIX", "1")[0] == 0


def test_settings_that_config_get_hides(tmp_path):
    (tmp_path / "c").write_text("repl-rdb-channel no\nlazyexpire-nested-arbitrary-keys no\nlua-enable-insecure-api no\n")
    code, output = check_options(tmp_path / "c")
    assert code == 0 and "no effect in Bulkhead: repl-rdb-channel, lazyexpire" in output


@pytest.mark.parametrize("text, message", [
    ("include c", "is there a cycle?"),
    ("hz 9\ninclude missing", "c:2: include /missing: cannot be read"),
    ("include loop/*.conf", "include /loop/*.conf: the directory cannot be read"),
    ("include other\nhz -1", "c:2: bad value '-1' for hz"),
    ("include other", "other:2: Unknown command"),
    ("bind ::1\nmaxmemroy 1gb", ":2: unknown setting 'maxmemroy'"),
    ("loadmodule /redisearch/redistimeseries.so", "loadmodule: not supported; this module is not built in"),
    ("loadmodule redisearch.so DEFAULT_DIALECT 3", "loadmodule: bad value for DEFAULT_DIALECT"),
    ("loadmodule redisearch.so TIMEOUT", "loadmodule: bad value for TIMEOUT"),
    ("search-ext-load scorer.so", "use the built-in scorers"),
    ("aof-load-truncated no", "only 'yes' is supported. An incomplete last command"),
    ("loadmodule redisbloom.so ERROR_RATE 1", "bf-error-rate: argument must be a number between 0 and 1"),
    ("cf-bucket-size 8\ncf-initial-size 15", "at least twice cf-bucket-size"),
    ("reported-redis-version 8.4.x", "three numbers"),
    ("appenddirname wal", "keeps its WAL under that name"),
    ('user bob "~a b"', "cannot contain spaces"),
])
def test_refused(tmp_path, text, message):
    (tmp_path / "other").write_text("\nuser bob +nosuch\n")
    (tmp_path / "loop").symlink_to("loop")
    (tmp_path / "c").write_text(text)
    code, output = check_options(tmp_path / "c")
    assert code == 78 and message in output.replace(str(tmp_path), "")


def test_options(make_cluster, tmp_path, monkeypatch):
    node = make_cluster(save=None)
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


def test_options_of_container_manifests(make_cluster, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    node = make_cluster(config="maxclients 66\n")
    assert node.stop() == 0
    (tmp_path / "common.conf").write_text('hz 12\ntimeout 900\nsave 5 5\nrename-command FLUSHDB ""\n')
    command = [*node._command(), "--requirepass 'two words'", "--hz 11", "--save", '""', "--save 4", "4",  # pylint: disable=protected-access
               "--include", "common.conf", "--timeout", "901", "--rename-command", "FLUSHALL", "", "--rename-command KEYS ''",
               "--user", "al", "on", ">a b", "+ping", "--user", "bob on >b +ping", "--user carl on '>c' +ping"]
    monkeypatch.setattr(node, "_command", lambda: command)
    node.start_again()
    client = node.client(password="two words")
    assert client.config_get("hz", "timeout", "save") == {"hz": "12", "timeout": "901", "save": "4 4 5 5"}
    assert all(node.client(username=name, password=password).ping() for name, password in (("al", "a b"), ("bob", "b"), ("carl", "c")))
    assert not {"flushdb", "flushall", "keys"} & set(client.execute_command("COMMAND LIST"))
    (tmp_path / "common.conf").write_text('hz 13\nrename-command FLUSHDB ""\n')
    node.ctl("reload")
    assert client.config_get("hz") == {"hz": "13"}
    client.config_rewrite()
    assert check_options(*command[1:])[0] == 0
    client.execute_command("ACL SETUSER", "dan")
    with pytest.raises(redis.ResponseError, match="defined by --user"):
        client.config_rewrite()


@pytest.mark.parametrize("short, long", [("-v", "--version"), ("-h", "--help")])
def test_short_options(short, long):
    assert subprocess.check_output([BIN / "bulkheadd", short]) == subprocess.check_output([BIN / "bulkheadd", long])


@pytest.mark.parametrize("text, has_notice", [("hz 9", True), ("bind localhost", False), ("hz = 9", False)])
def test_notice_about_the_default_address(tmp_path, text, has_notice):
    (tmp_path / "c").write_text(text)
    code, output = check_options(tmp_path / "c")
    assert code == 0 and ("listening on 127.0.0.1 only" in output) == has_notice


def in_namespace(*setup):
    """A prefix for a command that runs as root of its own mount namespace, after these shell commands."""
    prefix = ["unshare", "--map-root-user", "--mount", "sh", "-c", " && ".join([*setup, 'exec "$@"']), "sh"]
    if subprocess.run([*prefix, "true"], check=False).returncode != 0:
        unavailable("mount namespaces are not permitted on this machine")
    return prefix


@pytest.mark.real_time("network")
def test_bind_takes_host_names(make_cluster, tmp_path, monkeypatch):
    (tmp_path / "hosts").write_text("::1 cache\n127.0.0.1 cache\n")
    (tmp_path / "nsswitch").write_text("hosts: files\n")
    prefix = in_namespace(f"mount --bind {tmp_path}/hosts /etc/hosts", f"mount --bind {tmp_path}/nsswitch /etc/nsswitch.conf")
    node = make_cluster()
    assert node.stop() == 0
    command = [*prefix, *node._command(), "--bind"]  # pylint: disable=protected-access
    done = subprocess.run([*command, "nowhere"], capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode == 78 and "bind nowhere: " in done.stderr
    monkeypatch.setattr(node, "_command", lambda: [*command, "cache", "-nowhere"])
    node.start_again()
    assert node.client().config_get("bind") == {"bind": "cache -nowhere"}
    assert [listener["address"] for listener in node.status()["listeners"]] == [f"127.0.0.1:{node.port}"]


@pytest.mark.real_time("kernel")
def test_a_cache_runs_in_a_read_only_directory(make_cluster, tmp_path):
    node = make_cluster(save="900 1")
    node.client().set("old", 1)
    assert node.stop() == 0
    command = [*in_namespace(f"mount --bind -o ro {node.directory} {node.directory}"), *node._command()]  # pylint: disable=protected-access
    done = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode == 73 and "only a cache runs in a read-only directory" in done.stderr

    def has_loaded():
        with contextlib.suppress(redis.ConnectionError):
            return client.get("old") == "1"
        return False

    client = node.client()
    with subprocess.Popen([*command, "--save", ""], stderr=subprocess.PIPE, text=True) as server:
        try:
            await_event("the cache has loaded dump.rdb", has_loaded)
            assert client.set("new", 2) and client.config_set("hz", 11)
            with pytest.raises(redis.ResponseError):
                client.save()
            assert client.set("new", 3)
        finally:
            server.terminate()
            log = server.communicate(timeout=60)[1]
    assert server.returncode == 0 and "bulkheadctl cannot reach this server" in log and "bulkhead.overrides" not in log

    assert "for more, set dir" in log
    writable = tmp_path / "writable"
    writable.mkdir()
    health = [BIN / "bulkheadctl", "--dir", writable, "health"]
    with subprocess.Popen([*command, "--save", "", "--dir", writable]) as server:
        try:
            await_event("bulkheadctl reaches it", lambda: subprocess.run(health, capture_output=True, check=False).returncode == 0, every=0.05)
            assert node.client().save() and (writable / "dump.rdb").exists()
        finally:
            server.terminate()


def test_an_aof_with_other_names_is_loaded(make_cluster):
    node = make_cluster(config="appendonly no\n")
    assert node.stop() == 0
    (node.directory / "aof").mkdir()
    for name in ("6379.aof", "6380.aof"):
        (node.directory / "aof" / f"{name}.manifest").write_text(f"file {name}.1.incr.aof seq 1 type i\n")
        (node.directory / "aof" / f"{name}.1.incr.aof").write_bytes(resp("SET", "from", name))
    node.config = "appendonly yes\nappenddirname aof\nappendfilename 6380.aof\n"
    node.start_again()
    assert node.client().get("from") == "6380.aof"
    assert node.stop() == 0


@pytest.mark.parametrize("words, status, message", [
    (["--loadmodule", "hunter"], 78, "--loadmodule: not supported"),
    (["--requirepass a hunter"], 64, "--requirepass takes one value"),
    (["--requirepass 'hunter"], 64, "--requirepass: unbalanced quotes"),
    (["--include", "/missing"], 78, "include /missing: cannot be read"),
    (["--hz", "9", "--user", "bob", ">hunter", "+nosuch"], 78, "argument:4: Unknown command"),
    (["-"], 64, "cannot come from standard input"),
    (["--requirepass", "a", "hunter"], 64, "position 4"),
    (["--maxmemory"], 64, "needs a value"),
    (["missing.conf"], 66, "missing.conf"),
])
def test_bad_options(words, status, message):
    code, output = check_options(*words)
    assert code == status and message in output and "hunter" not in output
