"""What a client may grow has a limit, and reaching it disturbs nobody else."""
import contextlib
import os
import resource
import select
import socket
import time

import harness
import pytest
import redis
from harness import await_event, resp


def answer(s, *words):
    s.sendall(resp(*words))
    return harness.receive_line(s)


@pytest.mark.real_time("cpu")
def test_descriptors_run_out_at_accept(make_cluster):
    """Clients that are connected go on; the others are turned away, and new ones get in when somebody leaves. The
    proxy does not spin meanwhile."""
    cluster = make_cluster(shards=2, proxies=1, rlimits={resource.RLIMIT_NOFILE: 96})
    first = cluster.connect()
    assert answer(first, "SET", "k", "v") == b"+OK\r\n"
    crowd = [cluster.connect() for _ in range(150)]
    assert harness.receive_line(crowd[-1]) == b"-ERR max number of clients reached\r\n"
    assert answer(first, "GET", "k") == b"$1\r\nv\r\n"
    pid = cluster.pid("proxy", 0)
    cpu, begin = harness.cpu_seconds(pid), time.monotonic()
    time.sleep(1)  # a measuring interval
    spent = (harness.cpu_seconds(pid) - cpu) / (time.monotonic() - begin)
    served = 150 - len(select.select(crowd, [], [], 0)[0])
    assert 10 < served < 150, f"{served} of 150 were served with 96 descriptors"
    assert spent < 0.3, f"the proxy used {spent:.2f} s of CPU in 1 s while it could not accept"
    for s in crowd:
        s.close()
    await_event("they have left", lambda: b"connected_clients:1\r" in answer(first, "INFO", "clients"))
    late = cluster.connect()
    late.sendall(b"PING\r\n")
    assert harness.receive_line(late) == b"+PONG\r\n"
    assert answer(first, "GET", "k") == b"$1\r\nv\r\n"
    assert cluster.slot("proxy", 0)["deaths"] == 0
    # A shard can still be replaced: the reserve is not the clients'.
    slot, _ = cluster.kill("worker", 0)
    cluster.await_successor(slot)
    assert answer(first, "GET", "k") == b"$1\r\nv\r\n"


@pytest.mark.parametrize("proxies", [1, 2])
def test_maxclients(make_cluster, proxies):
    """One more gets Redis' error and the end of the connection, over all proxies together."""
    cluster = make_cluster(shards=2, proxies=proxies, maxclients=20)
    inside = []
    for _ in range(20):
        s = cluster.connect()
        s.sendall(b"PING\r\n")
        assert harness.receive_line(s) == b"+PONG\r\n"
        inside.append(s)
    for _ in range(5):
        s = cluster.connect()
        assert harness.receive(s, lambda d: False) == b"-ERR max number of clients reached\r\n"
    inside.pop().close()

    def fits():
        s = cluster.connect()
        s.sendall(b"PING\r\n")
        return harness.receive_line(s) == b"+PONG\r\n"
    await_event("a place is free", fits)
    assert all(answer(s, "PING") == b"+PONG\r\n" for s in inside)


@pytest.mark.real_time("memory")
def test_slow_reader_is_disconnected(make_cluster):
    """Over client-output-buffer-limit the connection ends; the proxy's memory stays bounded."""
    cluster = make_cluster(shards=2, proxies=1,
                           client_output_buffer_limit="normal 4mb 0 0 replica 256mb 64mb 60 pubsub 32mb 8mb 60")
    client = cluster.client()
    client.set("big", b"x" * (1 << 20))
    pid = cluster.pid("proxy", 0)
    before = harness.status_kib(pid, "RssAnon")
    slow = cluster.connect()
    slow.sendall(resp("GET", "big") * 200)
    await_event("it is disconnected", lambda: "output buffer over its limit" in cluster.log())
    assert client.get("big") == "x" * (1 << 20)
    grown = harness.status_kib(pid, "RssAnon") - before
    print(f"slow reader of 200 MiB with a limit of 4 MiB: the proxy grew by {grown} KiB")
    assert grown < 64 << 10
    assert len(harness.receive(slow, lambda d: False)) < 50 << 20
    assert client.info("clients")["connected_clients"] == 1


def test_slow_reader_with_a_soft_limit(make_cluster):
    cluster = make_cluster(shards=2, proxies=1,
                           client_output_buffer_limit="normal 0 1mb 1 replica 256mb 64mb 60 pubsub 32mb 8mb 60")
    client = cluster.client()
    client.set("big", b"x" * (1 << 20))
    slow = cluster.connect()
    slow.sendall(resp("GET", "big") * 60)
    await_event("it is disconnected", lambda: "output buffer over its limit" in cluster.log())
    assert client.ping()


@pytest.mark.real_time("races")
def test_slow_reader_without_a_limit_holds_up_nobody(make_cluster):
    """Redis' default is no limit: the replies wait, and everybody else is served at once."""
    cluster = make_cluster(shards=2, proxies=1)
    client = cluster.client()
    client.set("big", b"x" * (1 << 20))
    slow = cluster.connect()
    slow.sendall(resp("GET", "big") * 100)
    load = cluster.load(clients=10, probes=1).await_running()
    load.await_progress(500)
    load.stop_clean()
    wanted = 100 * len(b"$1048576\r\n" + b"x" * (1 << 20) + b"\r\n")
    assert len(harness.receive(slow, lambda d: len(d) >= wanted)) == wanted


def test_query_buffer_limit(make_cluster):
    cluster = make_cluster(shards=2, proxies=1, client_query_buffer_limit="1mb")
    s = cluster.connect()
    with pytest.raises((ConnectionError, socket.timeout)):
        s.sendall(b"*1000000\r\n")
        for _ in range(200):
            s.sendall(b"$10000\r\n" + b"x" * 10000 + b"\r\n")
        assert harness.is_closed(s)
        raise ConnectionResetError
    assert cluster.client().ping()


@pytest.mark.real_time("network")
def test_half_open_sockets(make_cluster):
    """Clients that connect, send a piece and stay silent cost a connection each, and time out if told to."""
    cluster = make_cluster(shards=2, proxies=1)
    pieces = [b"", b"*", b"*2\r\n", b"*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$100000\r\nxx", b"PIN", b"\r"]
    silent = []
    for piece in pieces * 5:
        s = cluster.connect()
        s.sendall(piece)
        silent.append(s)
    load = cluster.load(clients=10, probes=1).await_running()
    load.await_progress(200)
    load.stop_clean()
    assert cluster.client().config_set("timeout", 1)
    assert all(harness.is_closed(s) for s in silent)


@pytest.mark.real_time("network")
def test_peers_that_vanish(make_cluster):
    """A connection reset with requests under way, many times."""
    cluster = make_cluster(shards=2, proxies=2)
    linger = b"\x01\x00\x00\x00\x00\x00\x00\x00"  # on, 0 s: close() sends RST
    for i in range(100):
        s = socket.create_connection(("127.0.0.1", cluster.port))
        s.sendall(resp("INCR", "n") * 50 + resp("MSET", "a", i, "b", i, "c", i) * 10 + b"*3\r\n$3\r\nSE")
        s.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, linger)
        s.close()
    client = cluster.client()
    assert len(set(client.mget("a", "b", "c"))) == 1
    assert int(client.get("n") or 0) <= 5000
    assert all(r["deaths"] == 0 for r in cluster.status()["roles"])


REFUSED = [
    (b"*100\r\n", b"-ERR Protocol error: unauthenticated multibulk length\r\n"),
    (b"*1\r\n$100000000\r\n", b"-ERR Protocol error: unauthenticated bulk length\r\n"),
    (b"*11\r\n", b"-ERR Protocol error: unauthenticated multibulk length\r\n"),
    (b"*1\r\n$16385\r\n", b"-ERR Protocol error: unauthenticated bulk length\r\n"),
]


@pytest.mark.parametrize("sent,expected", REFUSED)
def test_unauthenticated_sizes(make_cluster, sent, expected):
    cluster = make_cluster(shards=1, proxies=1, requirepass="secret")
    s = cluster.connect()
    s.sendall(sent)
    assert harness.receive(s, lambda d: False) == expected
    with cluster.client(password="secret") as client:
        assert client.set("k", b"x" * 100000)


@pytest.mark.real_time("memory")
def test_unauthenticated_output_is_bounded(make_cluster):
    """CVE-2025-21605: a stranger that never reads must not make the server hold its errors."""
    cluster = make_cluster(shards=1, proxies=1, requirepass="secret")
    pid = cluster.pid("proxy", 0)
    before = harness.status_kib(pid, "RssAnon")
    s = cluster.connect()
    s.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
    s.settimeout(5)
    is_cut = False
    try:
        for _ in range(2000):
            s.sendall(resp("GET", "k") * 1000)
    except (ConnectionError, socket.timeout):
        is_cut = True
    assert is_cut
    assert harness.status_kib(pid, "RssAnon") - before < 16 << 10
    with cluster.client(password="secret") as client:
        assert client.ping()


HOSTILE = [
    (b"*2147483648\r\n", b"-ERR Protocol error: invalid multibulk length"),
    (b"*9223372036854775808\r\n", b"-ERR Protocol error: invalid multibulk length"),
    (b"*1\r\n$-5\r\n", b"-ERR Protocol error: invalid bulk length"),
    (b"*1\r\n$4294967296\r\n", b"-ERR Protocol error: invalid bulk length"),
    (b"*1\r\n$9223372036854775807\r\n", b"-ERR Protocol error: invalid bulk length"),
    (b"*1\r\n*1\r\n", b"-ERR Protocol error: expected '$', got '*'"),
    (b"x" * 70000, b"-ERR Protocol error: too big inline request"),
]


@pytest.fixture(scope="module")
def quiet_cluster(tmp_path_factory):
    cluster = harness.Cluster(tmp_path_factory.mktemp("limits"), shards=2, proxies=1).start()
    yield cluster
    cluster.end()


@pytest.mark.parametrize("sent,expected", HOSTILE)
def test_hostile_lengths(quiet_cluster, sent, expected):
    s = quiet_cluster.connect()
    s.sendall(sent)
    got = harness.receive(s, lambda d: False)
    assert got.startswith(expected), got[:200]
    assert harness.is_closed(s)
    assert quiet_cluster.client().ping()


@pytest.mark.real_time("memory")
def test_announced_arguments_cost_nothing(quiet_cluster):
    """More arguments than anybody sends are allowed, as in Redis 7; memory follows what comes, not what is
    announced."""
    pid = quiet_cluster.pid("proxy", 0)
    before = harness.status_kib(pid, "RssAnon")
    crowd = [quiet_cluster.connect() for _ in range(50)]
    for s in crowd:
        s.sendall(b"*2147483647\r\n$3\r\nSET\r\n$536870912\r\nx")
    assert quiet_cluster.client().ping()
    assert harness.status_kib(pid, "RssAnon") - before < 32 << 10
    for s in crowd:
        s.close()


@pytest.mark.parametrize("sent", [b"*1\r\n$0\r\n\r\n", b"*0\r\n", b"*-2\r\n", b"\r\n\r\n"])
def test_nothing_asked_nothing_broken(quiet_cluster, sent):
    s = quiet_cluster.connect()
    s.sendall(sent + b"PING\r\n")
    assert harness.receive(s, lambda d: d.endswith(b"+PONG\r\n")).endswith(b"+PONG\r\n")


def test_a_million_arguments(quiet_cluster):
    client = quiet_cluster.client(socket_timeout=120)
    keys = [f"m:{i}" for i in range(harness.long_or_short(500000, 100000))]
    assert client.mset({k: "v" for k in keys})
    assert client.mget(keys).count("v") == len(keys)
    assert client.delete(*keys) == len(keys)


def test_a_very_big_value(quiet_cluster):
    size = harness.long_or_short(512 << 20, 64 << 20)
    client = quiet_cluster.client(decode_responses=False, socket_timeout=120)
    value = bytes(1 << 20) * (size >> 20)
    assert client.set("huge", value)
    assert client.strlen("huge") == size
    assert client.get("huge") == value
    s = quiet_cluster.connect()
    s.sendall(b"*3\r\n$3\r\nSET\r\n$5\r\nhuger\r\n$%d\r\n" % ((512 << 20) + 1))
    assert harness.receive_line(s) == b"-ERR Protocol error: invalid bulk length\r\n"
    if harness.IS_LONG:
        with pytest.raises((redis.ResponseError, redis.ConnectionError)):
            client.set("huger", value + b"x")
    assert client.delete("huge") == 1
    assert client.ping()


def admin_connection(cluster):
    """A connection to the control socket that says nothing."""
    directory = os.open(cluster.directory, os.O_PATH | os.O_DIRECTORY)
    try:
        s = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        s.settimeout(60)

        def is_connected():
            with contextlib.suppress(BlockingIOError):  # the queue of the listener is full
                s.connect(f"/proc/self/fd/{directory}/bulkhead.ctl")
                return True
            return False
        await_event("a place in the queue of the control socket", is_connected)
        return s
    finally:
        os.close(directory)


def test_silent_connections_to_the_control_socket(make_cluster):
    """More of them than there are places keep no operator out, and take nothing from one at work."""
    cluster = make_cluster(shards=2, proxies=1)
    working = admin_connection(cluster)
    working.send(b"restart worker 0")  # has a place of its own until the answer is whole
    silent = [admin_connection(cluster) for _ in range(100)]
    begin = time.monotonic()
    assert "worker" in cluster.ctl("status")
    assert time.monotonic() - begin < 9, "the silent ones had to time out first"
    answers = b""
    while not answers.endswith(b"x0"):
        piece = working.recv(16384)
        assert piece, f"the connection at work was closed: {answers}"
        answers += piece
    assert b"ready after" in answers
    silent[0].settimeout(60)
    assert silent[0].recv(1) == b"", "the oldest silent one is gone"
    for s in [working, *silent]:
        s.close()
    cluster.await_all_up()
