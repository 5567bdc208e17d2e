"""A planned proxy restart or an upgrade keeps plain connections and their state (ADR 42)."""
import concurrent.futures
import contextlib
import functools
import os
import re
import resource
import select
import signal
import socket
import struct
import subprocess
import threading
import time
from pathlib import Path

import pytest

import harness
from certificates import Authority
from harness import await_event, descriptors, long_or_short, resp
from installation import install, replace
from prerequisites import npm_install
from support.blocking import await_blocked
from support.wires import await_read, wire
from wire import Closed, Connection

RESTART, UPGRADE = ("restart", "proxy", "0"), ("upgrade",)
both_ways = pytest.mark.parametrize("how", [RESTART, UPGRADE], ids=["restart", "upgrade"])


def listed(admin):
    """CLIENT LIST without the asking connection, and without the fields that change by themselves."""
    steady = ("id addr laddr name flags db sub psub ssub multi watch cmd user redir resp lib-name lib-ver").split()
    own = admin("CLIENT", "ID")
    rows = [dict(field.split("=", 1) for field in line.split()) for line in admin("CLIENT", "LIST").decode().splitlines()]
    return {int(row["id"]): {name: row[name] for name in steady} for row in rows if int(row["id"]) != own}


def is_closed(connection):
    return harness.is_closed(connection.sock)


@pytest.fixture
def make_cluster(make_cluster):
    """Without the deadlines that a slow machine could reach."""
    return functools.partial(make_cluster, restart_deadline_ms=600000, shutdown_deadline_ms=600000, shard_timeout_ms=0)


@pytest.fixture
def make_gated(make_cluster, tmp_path):
    """Starts a node whose new proxies, or workers, wait while cluster.gate exists."""
    def make(role="proxy", **options):
        programs, gate = install(tmp_path / "programs"), tmp_path / "gate"
        replace(programs / f"bulkhead-{role}",
                f'[[ $1 = --* ]] || while [ -e {gate} ]; do sleep 0.01; done\nexec "$REAL" "$@"')
        cluster = make_cluster(programs=programs, **options)
        cluster.gate = gate
        return cluster
    return make


@contextlib.contextmanager
def between_processes(cluster):
    """The body runs while the supervisor holds the connections of proxy 0."""
    generation = cluster.slot("proxy", 0)["generation"]
    cluster.gate.touch()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        done = pool.submit(cluster.ctl, *RESTART, check=False)
        await_event("the successor is started", lambda: cluster.slot("proxy", 0)["generation"] > generation)
        try:
            yield
        finally:
            cluster.gate.unlink()
        done.result()


@both_ways
def test_connection_state(make_cluster, tmp_path, how):
    cluster = make_cluster(unixsocket=tmp_path / "s")
    admin, alice, quiet, skipping, monitor = wire(cluster), wire(cluster, 3), wire(cluster), wire(cluster), wire(cluster)
    admin("ACL", "SETUSER", "alice", "on", ">pw", "~a*", "+@all")
    for words in ("AUTH alice pw", "SELECT 5", "CLIENT SETNAME al", "CLIENT SETINFO LIB-NAME lib", "CLIENT SETINFO LIB-VER 1",
                  "CLIENT NO-EVICT ON", "CLIENT NO-TOUCH ON", "SET a 1"):
        alice(*words.split())
    quiet.send_raw(b"CLIENT SETNAME quiet\r\nCLIENT REPLY OFF\r\n")
    skipping.send_raw(b"CLIENT SETNAME skipping\r\nCLIENT REPLY SKIP\r\n")
    assert quiet.read() == skipping.read() == "OK"
    await_event("both have run", lambda: admin("CLIENT", "LIST").count(b"cmd=client|reply") == 2)
    admin("CONFIG", "SET", "requirepass", "secret")
    stranger = Connection(cluster.port, sock=cluster.connect())
    assert stranger.error("GET", "a").startswith("NOAUTH")
    monitor("MONITOR")
    with socket.socket(socket.AF_UNIX) as local:
        local.connect(str(tmp_path / "s"))
        local.sendall(b"AUTH secret\r\n")
        assert harness.receive_line(local) == b"+OK\r\n"
        before = listed(admin)
        cluster.ctl(*how)
        cluster.ctl(*how)
        assert listed(admin) == before
        local.sendall(b"DBSIZE\r\n")
        assert harness.receive_line(local) == b":0\r\n"
    assert alice("GET", "a") == b"1" and alice.raw_call("GET", "absent") == b"_\r\n"
    assert alice.error("GET", "b").startswith("NOPERM")
    assert stranger.error("GET", "a").startswith("NOAUTH")
    stranger("AUTH", "secret")
    quiet.send_raw(b"ECHO dropped\r\nCLIENT REPLY ON\r\n")
    skipping.send_raw(b"ECHO dropped\r\nECHO heard\r\n")
    assert (quiet.read(), skipping.read()) == ("OK", b"heard")
    while '"GET" "absent"' not in monitor.read():
        pass
    newcomer = Connection(cluster.port, sock=cluster.connect())
    newcomer("AUTH", "secret")
    assert newcomer("CLIENT", "ID") > max(before)


@pytest.mark.parametrize("earlier_watches", [0, 2])
def test_multi_and_watch(make_cluster, earlier_watches):
    cluster = make_cluster()
    admin, plain, failed, undisturbed, early, late = (wire(cluster) for _ in range(6))
    for connection in [undisturbed, early, late] * earlier_watches:
        connection("WATCH", "earlier")
        connection("UNWATCH")
    undisturbed("WATCH", *cluster.keys_on(0, 1), *cluster.keys_on(1, 1))
    early("WATCH", "early")
    late("WATCH", "late")
    admin("SET", "early", 1)
    for connection in plain, failed, undisturbed, early, late:
        connection("MULTI")
        assert connection("INCR", "n") == "QUEUED"
    for words in ("SELECT", 2), ("SET", "big", "x" * 100000), ("DBSIZE",):
        plain(*words)
    failed.error("NOSUCH")
    assert "connections handed over: 6" in cluster.ctl(*RESTART)
    admin("SET", "late", 1)
    plain("STRLEN", "big")
    assert plain("EXEC") == [1, "OK", "OK", 1, 100000]
    assert failed.error("EXEC").startswith("EXECABORT")
    assert (undisturbed("EXEC"), early("EXEC"), late("EXEC")) == ([2], None, None)
    await_event("the shards have dropped the watches", lambda: b"total_watched_keys:0\r\n" in admin("INFO", "clients"))


@both_ways
def test_blocked_commands(make_cluster, how):
    cluster = make_cluster(appendonly="yes")
    admin = wire(cluster)
    [a], [b] = cluster.keys_on(0, 1), cluster.keys_on(1, 1)
    admin("XADD", "stream", "1-1", "old", 1)
    queue = [wire(cluster) for _ in range(4)][::-1]  # not in the order of their ids
    spread, reader, waiting, saving = (wire(cluster) for _ in range(4))
    commands = [(c, "BLPOP list 0") for c in queue] + [
        (spread, f"BZPOPMIN {a} {b} 1000\r\nECHO next"), (reader, "XREAD BLOCK 0 STREAMS stream $"),
        (waiting, "WAIT 1 0"), (saving, "WAITAOF 1 1 0")]
    ids = {c: c("CLIENT", "ID") for c in (waiting, saving)}
    for n, (connection, line) in enumerate(commands):
        connection.send_raw(line.encode() + b"\r\n")
        await_blocked(admin, n + 1)
    cluster.ctl(*how)
    cluster.ctl(*how)
    await_blocked(admin, len(commands))
    admin("RPUSH", "list", 0, 1, 2, 3)
    admin("ZADD", b, 7, "m")
    admin("XADD", "stream", "2-1", "new", 1)
    assert [c.read() for c in queue] == [[b"list", b"%d" % n] for n in range(4)]
    assert (spread.read(), spread.read()) == ([b.encode(), b"m", b"7"], b"next")
    assert reader.read() == [[b"stream", [[b"2-1", [b"new", b"1"]]]]]
    assert [admin("CLIENT", "UNBLOCK", ids[c]) for c in ids] == [1, 1]
    assert waiting.read() == 0 and saving.read()[1] == 0


def test_deadlines_are_not_extended(make_cluster):
    """Restarts follow each other faster than the timeout, so a timeout that began again would never end."""
    cluster = make_cluster()
    admin, *waiters = (wire(cluster) for _ in range(4))
    began = time.monotonic()
    for connection, line in zip(waiters, (b"BLPOP a 0.7", b"BLPOP a b c d 0.7", b"WAIT 1 700")):
        connection.send_raw(line + b"\r\n")
    sockets = [c.sock for c in waiters]

    def have_all_ended():
        cluster.ctl(*RESTART)
        ended = select.select(sockets, [], [], 0)[0]
        assert not ended or time.monotonic() - began >= 0.7
        return len(ended) == len(sockets)
    await_event("the timeouts end", have_all_ended, every=0.05)
    assert [c.read() for c in waiters] == [None, None, 0]
    waiters[0].send("BLPOP", "a", 0)
    await_blocked(admin, 1)
    admin("RPUSH", "a", "v")
    assert waiters[0].read() == [b"a", b"v"]


@pytest.mark.real_time("network")
def test_unread_input_and_unsent_output(make_cluster):
    cluster = make_cluster()
    admin, slow = wire(cluster), wire(cluster)
    value = bytes(range(256)) * 8000
    request = resp("MSET", "a", value[:100000], "b", "small", "c", value)
    b_at = request.index(b"$1\r\nb")
    cuts = [3, 9, 30, 50000, b_at - 1, b_at, b_at + 2, b_at + 13, b_at + 27, len(request) - 100000, len(request) - 1]
    senders = [wire(cluster) for _ in cuts]
    for connection, cut in zip(senders, cuts):
        connection.send_raw(request[:cut])
        await_read(connection)
    admin("MSET", "v", value, "w", value)
    slow.send_raw(resp("GET", "v") * 8 + resp("MGET", "v", "w", "a") + b'ECHO "in line"\r\nECHO ha')
    assert select.select([slow.sock], [], [], 60)[0]
    cluster.ctl(*RESTART)
    slow.send_raw(b"lf\r\n")
    assert [slow.read() for _ in range(11)] == [value] * 8 + [[value, value, None], b"in line", b"half"]
    for connection, cut in zip(senders, cuts):
        connection.send_raw(request[cut:])
        assert connection.read() == "OK"
        assert admin("MGET", "a", "b", "c") == [value[:100000], b"small", value]
        admin("DEL", "a", "b", "c")


def test_a_paused_command_runs_once_afterwards(make_cluster):
    cluster = make_cluster()
    admin, writer = wire(cluster), wire(cluster)
    admin("CLIENT", "PAUSE", 600000, "WRITE")
    writer.send_raw(b'CLIENT REPLY SKIP\r\nAPPEND k "a b"\r\nAPPEND k c\r\n')
    await_blocked(admin, 1)
    cluster.ctl(*RESTART)
    await_blocked(admin, 1)
    admin("CLIENT", "UNPAUSE")
    assert writer.read() == 4 and admin("GET", "k") == b"a bc"


def test_what_happens_between_two_processes_is_not_missed(make_gated):
    cluster = make_gated(proxies=2)
    found = cluster.connect_to_proxies(8)
    subscriber, tracker, broadcast, watcher, popper, deleted, demoted, leaver = (wire(cluster, 3, s) for s in found[0])
    other = wire(cluster, sock=found[1][0])
    for user, connection in ("deleted", deleted), ("demoted", demoted):
        other("ACL", "SETUSER", user, "on", "nopass", "&*", "+@all")
        connection("AUTH", user, "")
    for connection in subscriber, deleted, demoted, leaver:
        connection("SUBSCRIBE", "exact")
    subscriber("PSUBSCRIBE", "pat*")
    subscriber("SSUBSCRIBE", "shard")
    tracker("CLIENT", "TRACKING", "ON")
    tracker("GET", "k")
    broadcast("CLIENT", "TRACKING", "ON", "BCAST", "PREFIX", "k")
    watcher("WATCH", "k")
    popper.send("XREAD", "BLOCK", 0, "STREAMS", "stream", "$")
    await_blocked(other, 1)
    with between_processes(cluster):
        assert [other("PUBLISH", "exact", 1), other("PUBLISH", "pattern", 2), other("SPUBLISH", "shard", 3)] == [4, 1, 1]
        other("SET", "k", 1)
        other("XADD", "stream", "1-1", "f", "v")
        other("ACL", "DELUSER", "deleted")
        other("ACL", "SETUSER", "demoted", "resetchannels")
        leaver.sock.close()
    assert [subscriber.read()[-1] for _ in range(3)] == [b"1", b"2", b"3"]
    assert tracker.read() == broadcast.read() == [b"invalidate", [b"k"]]
    watcher("MULTI")
    assert watcher("EXEC") is None
    assert popper.read() == {b"stream": [[b"1-1", [b"f", b"v"]]]}
    for connection in deleted, demoted:
        with pytest.raises(Closed):
            connection.read()
    await_event("the shard counts one subscriber", lambda: other("PUBSUB", "NUMSUB", "exact") == [b"exact", 1])


def test_client_commands_reach_across_a_handover(make_gated):
    cluster = make_gated(proxies=2)
    near, far = ([wire(cluster, sock=s) for s in found] for found in cluster.connect_to_proxies(2).values())
    ids = near[0]("CLIENT", "ID"), far[0]("CLIENT", "ID")
    with between_processes(cluster):
        near[1].send("CLIENT", "KILL", "ID", ids[1])
        far[1].send("CLIENT", "KILL", "ID", ids[0])
        await_read(far[1])
    assert near[1].read() == far[1].read() == 1
    assert is_closed(near[0]) and is_closed(far[0])


@pytest.mark.real_time("network")
def test_a_blocked_client_that_leaves_between_two_processes_takes_no_element(make_gated):
    cluster = make_gated(proxies=2)
    found = cluster.connect_to_proxies(3)
    gone, reset, waiting, other = (wire(cluster, sock=s) for s in (*found[0], found[1][0]))
    reset.sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    for n, connection in enumerate((gone, reset, waiting)):
        connection.send("BLPOP", "jobs", 0)
        await_blocked(other, n + 1)
    with between_processes(cluster):
        gone.sock.close()
        reset.sock.close()
        other("RPUSH", "jobs", "first", "second")
    assert waiting.read() == [b"jobs", b"first"]
    assert other("LRANGE", "jobs", 0, -1) == [b"second"]


def test_a_cold_start_between_two_processes(make_gated):
    cluster = make_gated(shards=1)
    cluster.expect_errors("worker")
    subscriber, tracker, admin = wire(cluster), wire(cluster, 3), wire(cluster)
    subscriber("SUBSCRIBE", "channel")
    tracker("CLIENT", "TRACKING", "ON")
    with between_processes(cluster):
        cluster.await_successor(cluster.kill("worker", 0, signal.SIGSEGV)[0])
    assert tracker.read() == [b"invalidate", None]
    await_event("the shard knows the subscriber again", lambda: admin("PUBLISH", "channel", "m") == 1)
    assert subscriber.read() == [b"message", b"channel", b"m"]


def test_an_unanswered_request_costs_its_connection_and_the_subscribers(make_gated):
    cluster = make_gated("worker", shards=1)
    idle, busy, subscriber, tracker = (wire(cluster, 3) for _ in range(4))
    subscriber("SUBSCRIBE", "channel")
    tracker("CLIENT", "TRACKING", "ON")
    cluster.gate.touch()
    slot, _ = cluster.kill("worker", 0)
    await_event("the worker is gone", lambda: not harness.is_alive(slot["pid"]))
    busy.send("INCR", "n")
    await_read(busy)
    done = cluster.ctl(*RESTART, check=False)
    assert done.returncode == 1 and "connections lost in the handover" in done.stderr
    assert is_closed(busy) and is_closed(subscriber)
    assert tracker.read() == [b"invalidate", None] and idle("PING") == "PONG"
    cluster.gate.unlink()
    await_event("the old ring is drained", lambda: idle("GET", "n") == b"1")
    assert idle("PUBLISH", "channel", "m") == 0


def test_connections_are_closed_if_no_successor_starts(make_gated):
    cluster = make_gated(shards=1)
    cluster.expect_errors("proxy 0")
    subscriber = wire(cluster)
    subscriber("SUBSCRIBE", "channel")
    program = cluster.programs / "bulkhead-proxy"
    script = program.read_text()
    program.write_text(script.replace("|| while", "|| exit 78; while"))
    assert cluster.ctl(*RESTART, check=False).returncode == 1
    assert is_closed(subscriber)
    program.write_text(script)
    cluster.ctl(*RESTART)
    assert wire(cluster)("PUBLISH", "channel", "m") == 0


def test_a_proxy_that_waits_for_its_start_can_be_restarted(make_cluster):
    cluster = make_cluster(shards=1, worker_frozen_ms=600000)
    worker = cluster.pid("worker")
    os.kill(worker, signal.SIGSTOP)  # so it does not acknowledge the proxy's death
    cluster.kill("proxy", 0)
    await_event("the successor waits", lambda: cluster.slot("proxy", 0)["state"] == "loading")
    waiting = cluster.slot("proxy", 0)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        done = pool.submit(cluster.ctl, *RESTART)
        await_event("it is replaced", lambda: cluster.slot("proxy", 0)["generation"] > waiting["generation"])
        os.kill(worker, signal.SIGCONT)
        done.result()


RECORD = 24 + 64 * 16  # where the first struct record_head begins
FIELDS = RECORD + 296
DAMAGE = [("header", 0, b"x"), ("socket", RECORD, bytes(8)), ("client id", RECORD + 8, struct.pack("Q", 1 << 40)),
          ("time", RECORD + 16, b"\xff" * 8), ("watch", RECORD + 56, b"\xff"), ("flags", RECORD + 104, b"\xff" * 4),
          ("database", RECORD + 116, b"\xff"), ("protocol", RECORD + 120, b"\4"), ("command", RECORD + 128, b"\xff" * 2),
          ("length", RECORD + 132, b"\xff" * 4), ("name", FIELDS + len("default"), b"\n")]


def test_the_successor_rejects_a_damaged_state(make_gated):
    cluster = make_gated(shards=1)
    cluster.expect_errors("handover failed", "proxy 0.*(exit 65|SIGKILL)")
    for what, offset, damage in DAMAGE:
        connection = wire(cluster)
        connection("CLIENT", "SETNAME", "name")
        with between_processes(cluster):
            [path] = (fd for fd, name in descriptors(cluster.process.pid).items() if "handover" in name)
            path.chmod(0o600)
            with open(path, "r+b") as state:
                state.seek(offset)
                state.write(damage)
        assert is_closed(connection) and f"invalid {what}" in cluster.log()
        await_event("a restart ends the backoff", lambda: cluster.ctl(*RESTART, check=False).returncode == 0)


def test_tls_connections_close_between_requests(make_cluster, tmp_path):
    ca = Authority(tmp_path)
    cluster = make_cluster(tls_port=harness.free_port(), tls_auth_clients="no", **ca.settings(None))
    admin = wire(cluster)

    def connect():
        plain = socket.create_connection(("127.0.0.1", cluster.settings["tls_port"]))
        return wire(cluster, sock=ca.context().wrap_socket(plain, server_hostname="127.0.0.1"))

    def count(connection, key):
        answered = 0
        with connection.sock, contextlib.suppress(Closed, OSError):
            while True:
                answered = connection("INCR", key)
        return answered

    idle, blocked = connect(), connect()
    blocked.send("BLPOP", "list", 0)
    await_blocked(admin, 1)
    keys = [f"n{i}" for i in range(4)]
    with idle.sock, blocked.sock, concurrent.futures.ThreadPoolExecutor() as pool:
        counts = [pool.submit(count, connect(), key) for key in keys]
        await_event("all are at work", lambda: all(admin("MGET", *keys)))
        cluster.ctl(*RESTART)
        assert [c.result() for c in counts] == [int(n) for n in admin("MGET", *keys)]
        assert is_closed(idle) and is_closed(blocked)


def redis_py_load(cluster, rounds, is_done):
    """Like handover_client.js. A reconnection would show as another client id or a missed message."""
    writer, popper = (cluster.client(db=2, single_connection_client=True) for _ in range(2))
    ids = writer.client_id(), popper.client_id()
    subscriber = cluster.client().pubsub()
    subscriber.subscribe("py")
    assert subscriber.get_message(timeout=60)["type"] == "subscribe"
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        while not is_done.is_set():
            n = len(rounds) + 1
            popped = pool.submit(popper.blpop, "py:list", 60)
            assert writer.pipeline().incr("py:n").publish("py", n).rpush("py:list", n).execute() == [n, 1, 1]
            assert popped.result() == ("py:list", str(n))
            assert subscriber.get_message(timeout=60)["data"] == str(n)
            rounds.append(n)
    assert (writer.client_id(), popper.client_id()) == ids
    subscriber.close()


@pytest.mark.real_time("programs")
def test_checked_load_of_client_libraries(make_cluster):
    modules = npm_install("ioredis@5.4.1")
    cluster = make_cluster(shards=3, proxies=2, appendonly="yes")
    load = cluster.load(clients=20, counters=63).await_running()
    rounds, is_done = [], threading.Event()
    program = ["node", Path(__file__).with_name("handover_client.js"), str(cluster.port)]
    with subprocess.Popen(program, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                          env={**os.environ, "NODE_MODULES": f"{modules}/"}) as node, \
            concurrent.futures.ThreadPoolExecutor() as pool:
        python = pool.submit(redis_py_load, cluster, rounds, is_done)
        try:
            assert node.stdout.readline()
            for how in [RESTART, ("restart", "proxy", "1"), UPGRADE, ("restart", "--rolling")] * long_or_short(100, 2):
                cluster.ctl(*how)
                await_event("redis-py goes on", lambda seen=len(rounds): len(rounds) > seen or python.done())
            assert node.stdout.readline()
        finally:
            is_done.set()
        python.result()
        node.communicate(timeout=60)
        assert node.returncode == 0
    report = load.stop_clean()
    assert report["reconnects"] == report["unknown"] == 0


@pytest.mark.real_time("kernel")
@pytest.mark.parametrize("limit, count", [(700, 600), long_or_short((16000, 10000), (2000, 1100))])
def test_many_connections(make_cluster, limit, count):
    """More than select() or one control socket's buffer holds, and more than the supervisor has descriptors for."""
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    cluster = make_cluster(shards=1, maxclients=count, rlimits={resource.RLIMIT_NOFILE: limit})
    connections = [wire(cluster) for _ in range(count)]
    ids = [c("CLIENT", "ID") for c in connections]
    for how in RESTART, UPGRADE:
        done = cluster.ctl(*how, check=False)
        assert (done.returncode, "prlimit" in done.stderr) == ((1, True) if limit < 1000 else (0, False))
    assert [c("CLIENT", "ID") for c in connections] == ids
    done = cluster.ctl("upgrade", "--force", check=False)
    kept = count - cluster.log().count("too many connections")
    assert done.returncode == 0 and (f"lost in the handover: {count - kept};" in done.stderr) == (kept < count)
    assert (500 < kept < count) if limit < 1000 else kept == count
    assert [c("CLIENT", "ID") for c in connections[:kept]] == ids[:kept]
    assert all(is_closed(c) for c in connections[kept:])


@pytest.mark.real_time("kernel")
def test_a_restart_of_one_proxy_may_use_all_descriptors(make_cluster):
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    cluster = make_cluster(shards=1, proxies=2)
    resource.prlimit(cluster.process.pid, resource.RLIMIT_NOFILE, (700, resource.getrlimit(resource.RLIMIT_NOFILE)[1]))
    connections = [wire(cluster, sock=s) for sockets in cluster.connect_to_proxies(260).values() for s in sockets]
    await_event("only those are left", lambda: b"connected_clients:520\r\n" in connections[0]("INFO", "clients"))
    cluster.ctl("restart", "--rolling")
    assert all(c("PING") == "PONG" for c in connections)
    advice = re.search("prlimit .*", cluster.ctl(*UPGRADE, check=False).stderr)[0]
    subprocess.run(advice.split(), check=True)
    cluster.ctl(*UPGRADE)
    assert all(c("PING") == "PONG" for c in connections)


@pytest.mark.real_time("races")
def test_kills_during_restarts_lose_no_write(make_cluster):
    rng = harness.seeded()
    cluster = make_cluster(shards=2, proxies=2)
    cluster.expect_errors("killed by SIGKILL")
    load = cluster.load(clients=20, reconnect=True).await_running()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        for _ in range(long_or_short(300, 8)):
            done = pool.submit(cluster.ctl, *rng.choice([RESTART, UPGRADE]), check=False)
            time.sleep(rng.uniform(0, 0.04))
            role, index = rng.choice([("proxy", 0), ("worker", 0), ("worker", 1)])
            with contextlib.suppress(ProcessLookupError, ConnectionError):
                pid = cluster.pid(role, index)
                if pid > 0:
                    os.kill(pid, signal.SIGKILL)
            done.result()
            cluster.await_all_up()
            load.await_progress()
    load.stop_clean()
