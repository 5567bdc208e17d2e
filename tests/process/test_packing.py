"""Connections are packed on few proxies, and move between them unnoticed (ADR 118)."""
import contextlib
import os
import resource
import signal
import socket
from pathlib import Path

import pytest

import harness
from certificates import Authority
from harness import await_event, environment_seed, long_or_short
from wire import Connection

DEFAULT = {"proxy_balance": None, "worker_stall_ms": 600000}
MOVING = {**DEFAULT, "proxy_balance": "rotate"}
MIX = "mset=6,mget=4,set=2,get=2,incr=3"


def wire(node, resp=2, sock=None):
    connection = Connection(node.port, resp, sock=sock or node.connect())
    assert connection("PING") == "PONG"
    return connection


def figure(connection, name):
    return int(connection("INFO", "bulkhead").split(f"\n{name}:".encode())[1].split()[0])


def proxy_of(connection):
    return figure(connection, "this_proxy")


def await_moves(connection, count):
    goal = figure(connection, "connections_moved") + count
    await_event("connections have moved", lambda: figure(connection, "connections_moved") >= goal)


def await_move(connection):
    first = proxy_of(connection)
    await_event("it has moved", lambda: proxy_of(connection) != first)


def listed_ids(connection):
    return sorted(int(line.split()[0][3:]) for line in connection("CLIENT", "LIST").splitlines())


@contextlib.contextmanager
def stopped(*pids):
    try:
        for pid in pids:
            os.kill(pid, signal.SIGSTOP)
            await_event("it is stopped", lambda pid=pid: harness.process_state(pid) == "T")
        yield
    finally:
        for pid in pids:
            os.kill(pid, signal.SIGCONT)


def watched_files(pid):
    """The number of descriptors in the process's epoll sets."""
    count = 0
    for path in Path(f"/proc/{pid}/fdinfo").iterdir():
        with contextlib.suppress(FileNotFoundError):
            count += path.read_text().count("tfd:")
    return count


@pytest.fixture(name="listening")
def fixture_listening(make_cluster, tmp_path, tmp_path_factory):
    """A node with four proxies on twelve CPUs, and for each of its three listeners a function that connects."""
    ca, tls_port, path = Authority(tmp_path), harness.free_port(), tmp_path_factory.mktemp("s") / "socket"
    node = make_cluster(proxies=4, tls_port=tls_port, tls_auth_clients="no", unixsocket=path, **ca.settings(None), **DEFAULT,
                        environment={"LD_PRELOAD": str(harness.TOOLS / "cpu_count.so"), "BULKHEAD_CPUS": "12"})

    def unix():
        s = socket.socket(socket.AF_UNIX)
        s.settimeout(60)
        s.connect(str(path))
        return s

    def tls():
        return ca.context().wrap_socket(socket.create_connection(("127.0.0.1", tls_port), 60), server_hostname="127.0.0.1")
    return node, (node.connect, unix, tls)


def acceptors(node, connects):
    found = set()
    for connect in connects:
        with connect() as s:
            found.add(node.proxy_of(s))
    return found


def test_only_the_first_proxy_and_its_standby_watch_the_listeners(listening):
    node, connects = listening
    pids = [node.pid("proxy", slot) for slot in range(4)]
    await_event("proxy 0 accepts all", lambda: acceptors(node, connects * 3) == {0})
    await_event("the others are not woken", lambda: [watched_files(pids[0]) - watched_files(pid) for pid in pids] == [0, 0, 3, 3])


def test_a_pool_of_tls_connections_is_spread(listening):
    """One proxy for every four CPUs accepts them, and the next is the standby."""
    node, (plain, _, tls) = listening
    pids = [node.pid("proxy", slot) for slot in range(4)]

    def extra_listeners_of_proxy_1():
        return [watched_files(pids[1]) - watched_files(pid) for pid in pids[2:]]

    with contextlib.ExitStack() as pool:
        def add_to_proxy_0():
            s = pool.enter_context(tls())
            if node.proxy_of(s) != 0:
                s.close()
            return s.fileno() >= 0

        for _ in range(15):
            await_event("proxy 0 accepts", add_to_proxy_0)
        await_event("proxies 2 and 3 watch no listener", lambda: extra_listeners_of_proxy_1() == [3, 3])
        await_event("proxy 0 accepts", add_to_proxy_0)
        await_event("they watch one", lambda: extra_listeners_of_proxy_1() == [2, 2])
        await_event("another proxy accepts TLS", lambda: acceptors(node, [tls]) != {0})
        await_event("plain connections stay packed", lambda: acceptors(node, [plain] * 8) == {0})
    await_event("they watch none again", lambda: extra_listeners_of_proxy_1() == [3, 3])


@pytest.mark.parametrize("fault", ["stopped", "killed", "starved", "three stopped"])
def test_another_proxy_accepts_without_the_supervisor(listening, fault):
    node, connects = listening
    first, pids = node.slot("proxy", 0), [node.pid("proxy", slot) for slot in range(3)]
    limits = resource.prlimit(first["pid"], resource.RLIMIT_NOFILE)
    await_event("proxy 0 accepts", lambda: acceptors(node, connects) == {0})
    with stopped(node.process.pid, *{"stopped": pids[:1], "three stopped": pids}.get(fault, [])):
        if fault == "killed":
            node.kill_slot(first)
            await_event("it is dead", lambda: not harness.is_alive(first["pid"]))
        if fault == "starved":
            resource.prlimit(first["pid"], resource.RLIMIT_NOFILE, (4, limits[1]))
        assert 0 not in acceptors(node, connects * 3)
        if fault == "starved":
            resource.prlimit(first["pid"], resource.RLIMIT_NOFILE, limits)
    await_event("proxy 0 accepts again", lambda: acceptors(node, connects) == {0})


def test_spread_connections_are_packed(make_cluster):
    node = make_cluster(proxies=3)
    wires = [wire(node, sock=s) for found in node.connect_to_proxies(12).values() for s in found]
    ids = [w("CLIENT", "ID") for w in wires]
    wires[-1].send_raw(b"*2\r\n$4\r\nECHO\r\n$4\r\nha")
    wires[0]("CONFIG", "SET", "proxy-balance", "pack")
    await_event("all are on proxy 0", lambda: b"proxy0:clients=36," in wires[0]("INFO", "bulkhead"))
    wires[-1].send_raw(b"lf\r\n")
    assert wires[-1].read() == b"half"
    node.ctl("restart", "proxy", "0")
    node.await_successor(node.kill("proxy", 2)[0])
    wires[0]("CONFIG", "SET", "proxy-balance", "spread")
    assert [w("CLIENT", "ID") for w in wires] == ids
    assert wire(node, sock=node.connect_to_proxies(1)[2][0])("CLIENT", "ID") > ids[-1]
    node.await_no_leaks()


@pytest.mark.real_time("kernel")
def test_the_descriptors_of_all_proxies_are_used(make_cluster):
    node = make_cluster(proxies=3, rlimits={resource.RLIMIT_NOFILE: 160}, **DEFAULT)
    limit = int(wire(node)("CONFIG", "GET", "maxclients")[1])
    assert {wire(node)("CLIENT", "ID") % harness.PROXIES_MAX for _ in range(limit - 1)} == {0, 1, 2}


@pytest.mark.real_time("kernel")
def test_a_restart_keeps_more_than_an_equal_share_of_connections(make_cluster):
    node = make_cluster(proxies=4, rlimits={resource.RLIMIT_NOFILE: 600}, **DEFAULT)
    wires = [wire(node) for _ in range(200)]
    node.ctl("restart", "proxy", "0")
    assert all(w("PING") == "PONG" for w in wires)


def test_a_moved_client_keeps_its_identity(make_cluster):
    node = make_cluster(proxies=3, **MOVING)
    admin, client = wire(node), wire(node, 3)
    admin("ACL", "SETUSER", "app", "on", ">secret", "~app:*", "+@all")
    client.pipeline([("AUTH", "app", "secret"), ("SELECT", 5), ("CLIENT", "SETNAME", "mover"), ("CLIENT", "NO-EVICT", "ON")])
    own_id = client("CLIENT", "ID")

    def identity():
        return [f for f in client("CLIENT", "INFO").split() if f.split(b"=")[0] in b"id addr laddr name flags db user resp".split()]
    before = identity()
    for _ in range(3):
        await_move(client)
        assert identity() == before and client("HELLO")[b"id"] == own_id
        assert "NOPERM" in str(client.error("GET", "other"))
        client.send("BLPOP", "app:list", 0)
        await_event("it is unblocked", lambda: admin("CLIENT", "UNBLOCK", own_id) == 1)
        assert client.read() is None
    assert admin("CLIENT", "KILL", "ID", own_id) == 1 and client.is_closed()


def test_state_in_the_shards_survives(make_cluster):
    node = make_cluster(proxies=3, **MOVING)
    admin, tracker, target, subscriber, watcher, queuer, popper = wires = [wire(node, 3) for _ in range(7)]
    for connection in wires:
        await_move(connection)
    tracker("CLIENT", "TRACKING", "ON", "REDIRECT", target("CLIENT", "ID"))
    tracker("GET", "k")
    subscriber.any("SUBSCRIBE", "news")
    watcher("WATCH", "k")
    queuer.pipeline([("MULTI",), ("INCR", "k")])
    popper.send("BLPOP", "list", 0)
    for _ in range(3):
        await_move(admin)
    assert tracker("CLIENT", "GETREDIR") == target("CLIENT", "ID")
    assert queuer("EXEC") == [1] and target.read() == [b"invalidate", [b"k"]]
    assert watcher.pipeline([("MULTI",), ("INCR", "k"), ("EXEC",)])[-1] is None
    assert admin("PUBLISH", "news", "m") == 1 and subscriber.read()[-1] == b"m"
    assert admin("RPUSH", "list", "job") == 1 and popper.read() == [b"list", b"job"]
    for connection in (watcher, queuer, popper):
        await_move(connection)


def test_a_connection_that_arrives_waits_for_the_next_order(make_cluster):
    """The order of proxy 1 counts a client that cannot move. Another must not be sent back in its place."""
    node = make_cluster(proxies=2)
    found = node.connect_to_proxies(1)
    client, queuer = (wire(node, sock=found[slot][0]) for slot in range(2))
    queuer("MULTI")
    client("CONFIG", "SET", "proxy-balance", "rotate")
    await_event("it stays on proxy 1", lambda: all(proxy_of(client) == 1 for _ in range(4)))


def test_client_list_shows_each_moving_client_once(make_cluster):
    node = make_cluster(proxies=3, **MOVING)
    wires = [wire(node) for _ in range(200)]
    ids = sorted(w("CLIENT", "ID") for w in wires)

    def have_many_moved():
        assert listed_ids(wires[0]) == ids
        return figure(wires[0], "connections_moved") > long_or_short(2000, 500)
    await_event("many have moved", have_many_moved)


def test_a_failed_move_leaves_the_connection_where_it_was(make_cluster):
    node = make_cluster(proxies=2, **DEFAULT)
    client, target = wire(node), node.pid("proxy", 1)
    await_event("it is on proxy 0", lambda: proxy_of(client) == 0)
    client("CLIENT", "LIST")
    client("MULTI")  # keeps it there
    admin = wire(node)
    admin("CONFIG", "SET", "proxy-balance", "rotate")
    await_move(admin)
    admin.close()
    resource.prlimit(target, resource.RLIMIT_NOFILE, (4, 4))
    client("DISCARD")
    client("SET", "timer", 1, "PX", 1000)
    await_event("several orders have passed", lambda: not client("EXISTS", "timer"))
    assert proxy_of(client) == 0 and node.pid("proxy", 1) == target


@pytest.mark.parametrize("ending", ["close", "quit", "unread replies"])
def test_a_connection_ends_while_another_process_has_its_socket(make_cluster, ending):
    """The offer of a move holds the socket while the supervisor is stopped. An event for the closed descriptor would make
    libev build a new epoll set, which the lowered limit turns into a crash."""
    node = make_cluster(proxies=2)
    admin, client, bystander = (wire(node, sock=s) for s in node.connect_to_proxies(3)[0][:3])
    pid, fd = node.pid("proxy", 0), int(client("CLIENT", "INFO").split(b" fd=")[1].split()[0])
    admin("SET", "large", "x" * (1 << 20))
    for connection in (client, bystander):
        connection("WATCH", "k")  # keeps it there
    admin("CONFIG", "SET", "proxy-balance", "rotate")
    await_move(admin)
    with stopped(node.process.pid):
        limits = resource.prlimit(pid, resource.RLIMIT_NOFILE)
        resource.prlimit(pid, resource.RLIMIT_NOFILE, (4, limits[1]))
        client("UNWATCH")
        assert [client("PING") for _ in range(3)] == ["PONG"] * 3
        if ending == "quit":
            assert client("QUIT") == "OK" and client.is_closed()
        if ending == "unread replies":
            client.send_raw(b"GET large\r\n" * 32)
            client.read()
        client.close()
        await_event("the proxy has closed it", lambda: not os.path.lexists(f"/proc/{pid}/fd/{fd}"))
        assert [bystander("PING") for _ in range(3)] == ["PONG"] * 3
        resource.prlimit(pid, resource.RLIMIT_NOFILE, limits)


@pytest.mark.real_time("races")
def test_order_holds_while_connections_move_and_processes_stop(make_cluster):
    node = make_cluster(shards=4, proxies=3, **MOVING)
    admin = wire(node)
    load = node.load(clients=40, pipeline=4, seed=environment_seed(), mix=MIX).await_running()
    for i in range(long_or_short(60, 3)):
        await_moves(admin, 20)
        with stopped(node.process.pid):
            load.await_progress(200)
            assert admin("PING") == "PONG"
        node.ctl("restart", "proxy", str(i % 3))
    assert load.stop_clean()["unknown"] == 0
    node.await_no_leaks()


@pytest.mark.real_time("races")
@pytest.mark.parametrize("settings", [DEFAULT, MOVING], ids=["pack", "rotate"])
def test_order_holds_while_proxies_are_killed(make_cluster, settings):
    node = make_cluster(shards=4, proxies=3, **settings)
    load = node.load(clients=40, reconnect=True, pipeline=4, seed=environment_seed(), mix=MIX).await_running()
    for i in range(long_or_short(120, 6)):
        if settings is MOVING:
            await_moves(wire(node), 1)
        node.await_successor(node.kill("proxy", i % 3)[0])
        load.await_progress(20)
    load.stop_clean()
    node.await_no_leaks()
