"""bulkheadctl top and hotkeys."""
import contextlib
import fcntl
import itertools
import json
import os
import pty
import re
import select
import signal
import struct
import subprocess
import termios

import pytest

import harness
from harness import await_event
from support.cross_shard import advised_command, cross_shard_counts, use_cache


def start_ctl(node, *words, **options):
    options = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE, "text": True, **options}
    return subprocess.Popen([harness.BIN / "bulkheadctl", "--dir", node.directory, *words], **options)


def ctl_during(work, is_good, node, *words):
    """Repeats work() while the command runs. A stalled machine can miss the measurement, so it is repeated until its
    output is_good()."""
    def attempt():
        with start_ctl(node, *words) as ctl:
            while ctl.poll() is None:
                work()
            out, err = ctl.communicate()
        assert ctl.returncode == 0, err
        return is_good(out) and out
    return await_event("a measurement under load", attempt)


def test_top_needs_no_password_and_shows_the_busy_shard(make_cluster):
    node = make_cluster(requirepass="secret")
    client = node.client(password="secret")
    busy, idle = node.keys_on(1, 1)[0], node.keys_on(0, 3)
    client.mset(dict.fromkeys([busy, *idle], 1))
    node.ctl("restart", "worker", "0")
    out = ctl_during(lambda: client.incr(busy), lambda out: len(re.findall(r"^incrby +[1-9]", out, re.M)) == 2,
                     node, "top", "--interval", "0.2", "--count", "2")
    assert len(re.findall(r"^ok, up \d:\d\d:\d\d, 1 clients, 4 keys", out, re.M)) == 2
    assert re.search(r"^worker 0 +up +3 +\S+ +\d+% +0 +- +- +1\b", out, re.M), out
    assert re.search(r"^worker 1 +up +1 +\S+ +\d+% +[1-9]\d* +[\d.]+[um]?s +[\d.]+[um]?s +0$", out, re.M), out
    assert "\033" not in out


@pytest.mark.real_time("kernel")
@pytest.mark.parametrize("key", [b"q", None], ids=["q", "SIGTERM"])
def test_top_on_a_terminal(make_cluster, key):
    node = make_cluster()
    ours, theirs = pty.openpty()
    fcntl.ioctl(ours, termios.TIOCSWINSZ, struct.pack("4H", 24, 60, 0, 0))
    modes, screen = termios.tcgetattr(theirs), bytearray()

    def await_text(text):
        def read():
            screen.extend(os.read(ours, 65536) if select.select([ours], [], [], 1)[0] else b"")
            return text in screen
        await_event(text, read)

    with contextlib.ExitStack() as stack:
        stack.callback(os.close, ours)
        stack.callback(os.close, theirs)
        top = stack.enter_context(start_ctl(node, "top", "--interval", "0.1", stdin=theirs, stdout=theirs))
        stack.callback(top.kill)
        await_text(b" 0 keys")
        node.client().set("key", 1)
        await_text(b" 1 keys")
        node.stop()
        await_text(b"no server answers")
        if key:
            os.write(ours, key)
        else:
            top.terminate()
        await_text(b"\033[?1049l")
        assert top.wait(60) == (0 if key else -signal.SIGTERM)
        assert termios.tcgetattr(theirs) == modes
    assert max(map(len, re.sub(rb"\033\[[?\d]*\w", b"", screen).splitlines())) < 60


def test_hotkeys_finds_hot_keys_among_many(make_cluster):
    node = make_cluster(proxies=2)
    first, second = (connections[0] for connections in node.connect_to_proxies(1).values())
    node.client().set("read", "value")
    second.sendall(b"SELECT 0\r\n")
    assert second.recv(64) == b"+OK\r\n"
    long_key, rounds = "k" * 300, iter(range(10**9))
    hot = 50 * "GET read\r\n" + 20 * "MULTI\r\nINCR written\r\nEXEC\r\n" + 10 * f"MGET {long_key}1 {long_key}2\r\n" + \
        5 * "SELECT 2\r\nGET read\r\nSELECT 0\r\nPUBLISH read x\r\nSPUBLISH read x\r\n"

    def work():
        for connection in (first, second):
            cold = " ".join(f"cold:{n}:{i}" for n in [next(rounds)] for i in range(100))
            connection.sendall(f"{hot}EXISTS {cold}\r\nECHO done\r\n".encode())
            received = b""
            while not received.endswith(b"done\r\n"):
                received += connection.recv(65536)

    report = json.loads(ctl_during(work, lambda out: json.loads(out)["accesses"] > 20000,
                                   node, "hotkeys", "--seconds", "1", "--count", "5", "--json"))
    assert [(k["key"], k["db"], k["length"]) for k in report["keys"]] == [
        ("read", 0, 4), ("written", 0, 7), ("k" * 192, 0, 301), ("k" * 192, 0, 301), ("read", 2, 4)]
    read, written = report["keys"][:2]
    assert (read["writes"], written["reads"]) == (0, 0)
    assert [read["shard"], written["shard"]] == node.shards_of("read", "written")
    assert 0 < report["missed_max"] < report["accesses"] / 100
    # Each proxy can begin and end in the middle of a batch of 195 accesses.
    assert abs(read["reads"] - report["accesses"] * 50 / 195) <= report["missed_max"] + 4 * 50
    assert node.client().info("bulkhead")["direct_reads"] > 0


TOUCH_ALL = "for _, key in ipairs(KEYS) do redis.call('INCR', key) end"


def test_cross_shard_requests_are_counted_by_kind(make_cluster):
    node = make_cluster()
    client = node.client()
    (a, near), (far,) = node.keys_on(0, 2), node.keys_on(1, 1)

    def work(b):
        client.pipeline().incr(a).incr(b).execute()
        client.eval(TOUCH_ALL, 2, a, b)
        client.pipeline(transaction=False).delete(a, b).ping().set(a, 1).set(b, 1).delete(a, b).execute()
        client.blpop([a, b], 0.001)

    work(near)
    assert cross_shard_counts(client) == [0, 0, 0, 0]
    before = client.info("bulkhead")["requests"]
    work(far)
    client.eval("return redis.call('GET', ARGV[1])", 1, a, far)
    info = client.info("bulkhead")
    assert info["requests"] - before == 10
    assert info["cross_shard_perc"] == pytest.approx(600 / info["requests"], abs=0.01)
    assert cross_shard_counts(client) == [2, 1, 2, 1]
    assert 'bulkhead_cross_shard_requests_total{kind="scripts"} 2\n' in node.ctl("metrics")
    expected = "cross-shard 100%: commands 0%, transactions 100%, scripts 0%, blocking 0%\n"
    ctl_during(lambda: client.pipeline().incr(a).incr(far).execute(), lambda out: expected in out,
               node, "top", "--interval", "0.2")


@pytest.mark.parametrize("remedy", ["hash tags", "remove"])
def test_the_advice_where_the_rule_is_full(make_cluster, remedy):
    node = make_cluster(shards=2, colocate="0" * 1015 + "=x")
    client, queues = node.client(), node.keys_on(0, 1) + node.keys_on(1, 1)

    def work():
        client.rpush(queues[1], 1)
        client.blpop(queues, 0)

    ctl_during(work, lambda out: "remove unused ones, or use hash tags" in out, node, "hotkeys", "--seconds", "1")
    assert any(cross_shard_counts(client))
    if remedy == "remove":
        node.ctl("reshard", "--colocate", " ".join(f"{name}=jobs" for name in queues))
    else:
        queues = ["{jobs}" + name for name in queues]
    client.config_resetstat()
    work()
    assert not any(cross_shard_counts(client))


def test_the_rule_that_hotkeys_prints_ends_cross_shard_requests(make_cluster):
    node = make_cluster(shards=4, appendonly="yes", config="[cluster]\ncolocate = default old:{*}:*\n")
    client, numbers = node.client(), itertools.count(100)
    queues = [b"high", b"low", b'odd \n\x1b\xff*=#;"\\']

    def use_related_keys(client, n):
        client.pipeline().incr(f"cart:{n}").incr(f"user:{n}:orders").execute()
        client.eval(TOUCH_ALL + " redis.call('INCR', 'shop:mail:' .. ARGV[1])", 2, "shop:mail:wait", "shop:mail:id", n)
        client.eval(TOUCH_ALL + " redis.call('INCR', KEYS[1] .. ':time')", 1, f"limit:{n}")
        client.rpush(queues[1], n)
        client.blpop(queues, 0)

    def work():
        use_related_keys(client, next(numbers))
        use_cache(client, next(numbers))

    out = ctl_during(work, lambda out: int(out.split()[0]) > 800, node, "hotkeys", "--seconds", "2")
    assert re.fullmatch(r"[ -~\n]*", out)
    assert re.search(r"keep spread +page:\*\n", out) and re.search(r"colocate +cart:\*\n", out), out
    assert all(cross_shard_counts(client))
    line, keys = advised_command(out), client.dbsize()
    assert line[-1].startswith("default old:{*}:* "), out

    node.ctl(*line)
    assert client.dbsize() == keys
    client.config_resetstat()
    for n in range(50):
        use_related_keys(client, n)
        client.delete(f"old:{n}:a", f"old:{n}:b")
    assert cross_shard_counts(client) == [0, 0, 0, 0], line
    for prefix in "page", "cart":
        client.flushall()
        client.mset({f"{prefix}:{n}": 1 for n in range(200)})
        assert all(node.shard_info(shard)["keys"] > 20 for shard in range(4)), line


def test_the_rule_that_hotkeys_prints_joins_whole_queues(make_cluster):
    node = make_cluster(shards=4)
    client = node.client()

    def work():
        for keys in ("celery", "mail", "mail\x06\x163"), ("bull:a:wait", "bull:b:wait", "bull:c:wait"):
            client.eval(TOUCH_ALL, len(keys), *keys)

    out = ctl_during(work, lambda out: int(out.split()[0]) > 60, node, "hotkeys", "--seconds", "1")
    node.ctl(*advised_command(out))
    client.config_resetstat()
    work()
    client.delete("celery", "unacked", "mail\x06\x169")
    client.delete("bull:a:1", "bull:b:2", "bull:c:3")
    assert cross_shard_counts(client) == [0, 0, 0, 0], out


def test_hotkeys_advises_no_rule_for_a_cache(make_cluster):
    node = make_cluster()
    client, numbers = node.client(), itertools.count()
    out = ctl_during(lambda: use_cache(client, next(numbers)), lambda out: json.loads(out)["accesses"] > 200,
                     node, "hotkeys", "--seconds", "1", "--json")
    report = json.loads(out)["cross_shard"]
    assert report["colocate"] == "" and 0 < report["share"] < 0.6
    assert [(row["names"], row["advice"]) for row in report["prefixes"]] == [("page:*", "keep spread")]


def test_hotkeys_escapes_names_and_replaces_an_abandoned_run(make_cluster):
    node = make_cluster()
    client = node.client()
    for words in (["--seconds", "0"], ["--seconds", "61"], ["--count"], ["--count", "x"], ["5"]):
        assert node.ctl("hotkeys", *words, check=False).returncode == 64
    runs = [start_ctl(node, "hotkeys", "--seconds", "60") for _ in range(2)]
    await_event("one is refused", lambda: 75 in [run.poll() for run in runs])
    for run in runs:
        run.kill()
        run.communicate()
    node.status()  # the supervisor has seen them go
    out = ctl_during(lambda: client.get(b'a "b"\n\x1b[2J\xff\\'), lambda out: "key\n" in out, node, "hotkeys", "--seconds", "1")
    assert re.fullmatch(r' *[\d.]+ +100\.0% +\d+ +0 +[01] +0  (.*)', out.splitlines()[-1])[1] == r'"a \"b\"\x0a\x1b[2J\xff\\"'


def test_the_role_is_shown(make_mesh):
    mesh = make_mesh([1, 1], writers="primary")
    await_event("one is the primary", lambda: sorted(node.status()["node_role"] for node in mesh) == ["primary", "replica"], every=0.05)
    for node in mesh:
        await_event("the views agree", lambda node=node: all(f"\nrole: {node.status()['node_role']}\n" in node.ctl(*words)
                                                             for words in (["status"], ["top", "--interval", "0.1"])))
