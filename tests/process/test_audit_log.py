"""The setting audit-log (ADR 154)."""
import json
import os
import re
import signal
import socket

from harness import TOOLS, await_event, resp
from installation import install, replace
from support.search import Client

STOPPED = "control stop SIGTERM started"


def events(path):
    return [json.loads(line) for line in path.read_text().splitlines(True) if line.endswith("\n")] if path.exists() else []


def brief(path):
    return [" ".join(filter(None, (e["event"], e["user"], e["action"], e["object"], e["result"]))) for e in events(path)]


def send_all(node, *commands):
    with node.connect() as s:
        s.sendall(b"".join(resp(*words) for words in commands) + resp("QUIT"))
        s.recv(1 << 20, socket.MSG_PEEK)
        return s.makefile("rb").read()


def test_each_event_is_one_line_without_secrets(make_cluster):
    node = make_cluster(shards=3, proxies=1, config="audit-log = audit.json\n")
    call, path = Client(node), node.directory / "audit.json"
    changes = ["CONFIG SET masterauth hunter hz 11", "CONFIG SET hz hunter", "ACL SETUSER app on >hunter +get", "MSET a hunter b 1",
               "FT.CREATE i SCHEMA t TAG", "FT.DROPINDEX i", "FT.DROPINDEX i", "FT.CONFIG GET *", "DEL a b", "FLUSHDB", "FLUSHALL"]
    call.many(changes)
    call.many(changes, transaction=True)
    call("EVAL", "redis.call('SELECT', 2) redis.call('FLUSHDB')", 0)
    send_all(node, ("AUTH", "app", "hunter2"), ("AUTH", "hunter", "app"), ("AUTH", "app", "hunter"), ("GET", "hunter"), ("FLUSHALL",))
    (node.directory / "bulkhead.conf").write_text(node.config + 'timeout = 900\nuser = a"b on >hunter\n')
    for words in "reload --dry-run", "reload", "restart worker 9", "health", "stop":
        node.ctl(*words.split(), check=False)
    assert node.process.wait(60) == 0
    commands = 2 * ["config|set masterauth hz ok", "config|set hz failed", "acl|setuser app ok", "ft.dropindex i ok",
                    "ft.dropindex i failed", "flushdb 0 ok", "flushall ok"] + ["flushdb 2 ok"]
    operations = ["reload started", "reload ok", "restart worker 9 started", "restart worker 9 failed", "stop started", "stop ok"]
    assert sorted(brief(path)) == sorted([
        *(f"command default {text}" for text in commands), *(f"control uid {os.geteuid()} {text}" for text in operations),
        "login app auth denied", "login auth denied", "denial app key denied", "denial app flushall denied",
        "change files setting timeout ok", 'change files user a"b ok'])
    first = events(path)[0]
    assert re.fullmatch(r"\d{4}-\d\d-\d\dT[\d:]{8}\.\d{3}Z 127\.0\.0\.1:\d+", f"{first['time']} {first['address']}")
    assert "hunter" not in path.read_text() and path.stat().st_mode & 0o777 == 0o600


def test_a_password_in_place_of_a_name_is_not_logged(make_cluster):
    node = make_cluster(shards=1, config="audit-log = audit.json\n")
    send_all(node, *(("ACL", "SETUSER", sign + "hunter") for sign in "><#!"))
    assert node.stop() == 0
    text = (node.directory / "audit.json").read_text()
    assert text.count("acl|setuser") == 4 and "hunter" not in text


def test_a_flood_is_counted_while_the_file_cannot_be_written(make_cluster, tmp_path):
    path = tmp_path / "audit.json"
    os.mkfifo(path)
    node = make_cluster(shards=1, audit_log=path, requirepass="pw")
    assert "the audit log cannot be written" in node.ctl("health")
    assert send_all(node, *[("AUTH", "wrong")] * 1000, ("AUTH", "pw"), ("FLUSHALL",)).endswith(b"+OK\r\n" * 3)
    path.unlink()
    await_event("all are counted", lambda: sum(e["count"] for e in events(path)) == 1001, every=0.05)
    assert len(events(path)) < 200 and "command default flushall ok" in brief(path)
    await_event("the warning ends", lambda: node.ctl("health") == "ok\n", every=0.05)
    assert node.stop() == 0  # the first count of its processes may have included a writer


def test_a_later_login_does_not_take_over_a_command(make_cluster):
    node = make_cluster(shards=1, config="audit-log = audit.json\nuser = guest on nopass\n")
    send_all(node, ("EVAL", "redis.call('FLUSHDB')", "0"), ("AUTH", "guest", "x"))
    send_all(node, ("MULTI",), ("FLUSHDB",), ("EXEC",), ("HELLO", "2", "AUTH", "guest", "x"))
    node.stop()
    assert brief(node.directory / "audit.json") == ["command default flushdb 0 ok"] * 2 + [STOPPED]


def test_the_errors_of_a_script_displace_no_command(make_cluster):
    node = make_cluster(shards=1, config="audit-log = audit.json\n")
    Client(node)("EVAL", """redis.call('SET', 'k', 'x')
        for i = 1, 12000 do redis.pcall('INCR', 'k') redis.pcall('LPOP', 'k') end
        for i = 1, 5 do redis.call('FLUSHDB') end""", 0)
    node.stop()
    assert brief(node.directory / "audit.json") == ["command default flushdb 0 ok"] * 5 + [STOPPED]


def test_the_events_of_a_script_that_find_no_room_are_counted(make_cluster):
    node = make_cluster(shards=1, ring_bytes="64kb", config="audit-log = audit.json\nuser = app on nopass ~* +@all -get\n")
    send_all(node, ("AUTH", "app", "x"), ("EVAL", """for i = 1, 200 do redis.pcall('GET', 'k') end
        for i = 1, 30000 do redis.call('FLUSHDB') end""", "0"))

    def totals():
        found = events(node.directory / "audit.json")
        return [sum(e["count"] for e in found if e["event"] == kind) for kind in ("denial", "command")]
    await_event("all are counted", lambda: totals() == [200, 30000], every=0.05)
    assert "command omitted" in brief(node.directory / "audit.json")


def test_a_hung_disk_delays_no_upgrade_and_loses_no_event(make_cluster, tmp_path):
    state, place = tmp_path / "state", tmp_path / "audit"
    state.write_text("g")
    place.mkdir()
    node = make_cluster(shards=1, audit_log=place / "log", environment={
        "LD_PRELOAD": str(TOOLS / "stalled_disk.so"), "BULKHEAD_FAULTY_DIR": str(place), "BULKHEAD_FAULTY_PATHS_ONLY": "1",
        "BULKHEAD_DISK_STATE": str(state)})
    with open(state, "r+b", buffering=0) as switch:
        switch.write(b"a")
        try:
            node.client().flushall()
            await_event("health warns", lambda: "its disk does not respond" in node.ctl("health"), every=0.2)
            assert "kept in memory" in node.ctl("upgrade")
        finally:
            switch.seek(0)
            switch.write(b"g")
    expected = {"command default flushall ok", *(f"control uid {os.geteuid()} upgrade {result}" for result in ("started", "ok"))}
    await_event("the events arrive", lambda: set(brief(place / "log")) == expected, every=0.05)


def test_copies_of_the_data_and_a_shutdown_are_recorded(make_cluster, tmp_path):
    node = make_cluster(shards=1, config="audit-log = audit.json\n")
    dump = str(tmp_path / "dump.rdb")
    Client(node).many(["FT.CREATE i SCHEMA t TAG", "FT.ALTER i SCHEMA ADD u TAG", "ACL SETUSER é😀 on nopass ~a +@all"])
    for words in ("checkpoint",), ("export", dump), ("import", "--replace", dump), ("import", dump + ".missing"):
        node.ctl(*words, check=False)
    send_all(node, ("AUTH", "é😀", "x"), ("SORT", "a", "BY", "*"), ("EVAL", "redis.call('SORT', 'a', 'GET', '*')", "0"))
    with node.connect() as s:
        s.sendall(resp("SHUTDOWN"))
        assert node.process.wait(60) == 0
    lines = [line.replace(f"uid {os.geteuid()} ", "") for line in brief(node.directory / "audit.json")]
    assert lines.count("denial é😀 sort denied") == 2
    assert set(lines) >= {"command default ft.alter i ok", "command default sync ok", "command default shutdown started", "control checkpoint ok",
                          "control export started", "control export ok", "control import --replace ok", "control import failed"}


def test_an_upgrade_records_its_edits_and_keeps_unwritten_lines(make_cluster):
    node = make_cluster(shards=1, config="audit-log = audit.json\n")
    path = node.directory / "audit.json"
    path.unlink()
    path.mkdir()
    node.client().flushall()
    await_event("the line waits", lambda: "the audit log cannot be written" in node.ctl("health"), every=0.05)
    (node.directory / "bulkhead.conf").write_text(node.config + "timeout = 900\nuser = added on >p\n")
    node.ctl("upgrade")
    path.rmdir()
    assert node.stop() == 0
    assert set(brief(path)) == {"command default flushall ok", "change files setting timeout ok", "change files user added ok", STOPPED,
                                *(f"control uid {os.geteuid()} upgrade {result}" for result in ("started", "ok"))}


def test_changes_of_functions_and_a_failover_are_recorded(make_cluster):
    node = make_cluster(shards=2, config="audit-log = audit.json\n")
    load = ["FUNCTION", "LOAD", "REPLACE", "#!lua name=billing\nredis.register_function('fee', function() return 1 end)"]
    send_all(node, load, ["FUNCTION", "DELETE", "billing"], ["FUNCTION", "RESTORE", "maxmemory"], ["MULTI"], load, ["EXEC"], ["FAILOVER"],
             ["CLIENT", "PAUSE", 1])
    node.stop()
    assert brief(node.directory / "audit.json")[:6] == ["command default " + line for line in (
        "function|load billing ok", "function|delete billing ok", "function|restore failed", "function|load ok", "failover failed",
        "client|pause ok")]


def test_signals_and_a_replaced_index_are_recorded(make_cluster):
    node = make_cluster(shards=2, config="audit-log = audit.json\n")
    call = Client(node)
    call.many(["FT.CREATE i SCHEMA t TAG", "FT.CREATE i _REPLACE SCHEMA u TAG"])
    call.many(["FT.CREATE j SCHEMA t TAG", "FT.CREATE j _replace SCHEMA u TAG"], transaction=True)
    node.process.send_signal(signal.SIGHUP)
    await_event("it has reloaded", lambda: "configuration reloaded" in node.log())
    node.process.send_signal(signal.SIGINT)
    assert node.process.wait(60) == 0
    assert sorted(brief(node.directory / "audit.json")) == [
        "command default ft.create i ok", "command default ft.create j ok", "control reload SIGHUP started", "control stop SIGINT started"]


def test_an_upgrade_says_that_it_cannot_name_its_edits(make_cluster, tmp_path):
    programs = install(tmp_path / "programs")
    node = make_cluster(shards=1, programs=programs, config="audit-log = audit.json\n")
    config = node.directory / "bulkhead.conf"
    config.write_text(node.config + "of-a-later-release = 1\n")
    replace(programs / "bulkheadd", f'sed -i /later/d {config}; exec "$REAL" "$@"')
    node.ctl("upgrade")
    assert node.stop() == 0
    assert "change files unknown" in brief(node.directory / "audit.json")
