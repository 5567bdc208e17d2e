"""How clients find the primary without cluster mode: sentinel-port, primary-port and /primary."""
import contextlib
import os
import re
import signal
import socket
import subprocess
import sys
import threading
from pathlib import Path

import pytest
import redis
import redis.sentinel

import harness
import monitoring
import plain_client
from certificates import Authority
from cluster import Mesh
from harness import await_event, free_port, is_closed, receive, receive_line, resp
from prerequisites import unavailable
from support.discovery import NAME, ask, await_primary, connect, start

# The fields of Redis Sentinel 8.8, in its order.
COMMON = ("name ip port runid flags link-pending-commands link-refcount last-ping-sent last-ok-ping-reply "
          "last-ping-reply down-after-milliseconds ")
REPORTED = COMMON + "info-refresh role-reported role-reported-time "
MASTER = REPORTED + "config-epoch num-slaves num-other-sentinels quorum failover-timeout parallel-syncs"
REPLICA = REPORTED + ("master-link-down-time master-link-status master-host master-port slave-priority "
                      "slave-repl-offset replica-announced")
SENTINEL = COMMON + "last-hello-message voted-leader voted-leader-epoch"


@pytest.fixture
def make(make_mesh):
    return lambda count, *more_ports, writers="primary", **options: start(
        make_mesh([1] * count, start=False, writers=writers, **options), *more_ports)


def retry(call):
    def attempt():
        with contextlib.suppress(redis.ConnectionError, redis.ReadOnlyError):
            return call()
    return await_event("a client reaches the primary", attempt, every=0.02)


def relayed(node, **options):
    return plain_client.Redis("127.0.0.1", node.settings["primary_port"], socket_timeout=60, **options)


def test_replies_are_those_of_redis_sentinel(make):
    mesh = make(2)
    primary = await_primary(mesh)
    (replica,) = set(mesh) - {primary}
    (master,) = ask(replica, "SENTINEL", "MASTERS")
    assert master[:10] == ask(primary, "SENTINEL", "MASTER", NAME)[:10] and master[::2] == MASTER.split()
    assert master[1:6:2] == [NAME, "127.0.0.1", str(primary.port)] and master[31:36:2] == ["1", "1", "2"]
    (listed,) = ask(primary, "SENTINEL", "SLAVES", NAME)
    assert listed[::2] == REPLICA.split() and listed[1] == f"127.0.0.1:{replica.port}"
    (other,) = await_event("the other Sentinel is listed", lambda: ask(primary, "SENTINEL", "SENTINELS", NAME))
    assert other[::2] == SENTINEL.split()
    assert other[5:10:2] == [str(replica.settings["sentinel_port"]), ask(replica, "SENTINEL", "MYID"), "sentinel"]
    assert ask(primary, "ROLE") == ["sentinel", [NAME]]
    assert ask(primary, "HELLO")[8:] == ["mode", "sentinel", "modules", []]
    assert "redis_mode:sentinel" in ask(primary, "INFO")
    assert f"status=ok,address=127.0.0.1:{primary.port},slaves=1,sentinels=2" in ask(replica, "INFO", "sentinel")
    await_event("both are usable", lambda: ask(primary, "SENTINEL", "CKQUORUM", NAME).startswith("OK 2 usable"))

    assert ask(primary, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", "other") is None
    for word in ("MASTER", "REPLICAS", "SENTINELS", "CKQUORUM", "FAILOVER"):
        assert ask(primary, "SENTINEL", word, "other") == "No such master with that name"
        assert ask(primary, "SENTINEL", word) == f"wrong number of arguments for 'sentinel|{word.lower()}' command"
    assert ask(primary, "SENTINEL", "x") == "unknown subcommand 'x'. Try SENTINEL HELP."
    assert "allows 64 subscriptions" in ask(primary, "SUBSCRIBE", *range(65))
    assert "allows 64 subscriptions" in ask(primary, "SUBSCRIBE", "x" * 100)

    primary.redis.config_set("cluster-announce-hostname", "localhost")
    replica.redis.config_set("cluster-preferred-endpoint-type", "hostname")
    await_event("the host name is given", lambda: ask(replica, "SENTINEL", "MASTER", NAME)[3] == "localhost")

    primary.redis.response_callbacks.clear()
    names = {name.split("|")[0] for name in primary.redis.execute_command("COMMAND", "LIST")}
    known = {name for name in names if "unknown command" not in str(ask(primary, name))}
    assert known == set("acl auth client command hello info ping psubscribe publish punsubscribe quit role shutdown "
                        "subscribe unsubscribe".split())
    assert {row[0] for row in ask(primary, "COMMAND")} == set(ask(primary, "COMMAND", "DOCS")[::2]) == known
    assert ask(primary, "COMMAND", "COUNT") == len(known)
    assert set(ask(primary, "COMMAND", "LIST")) == {name for name in primary.redis.execute_command("COMMAND", "LIST")
                                                    if name.split("|")[0] in known}
    with pytest.raises(redis.ResponseError, match="unknown command"):
        primary.redis.execute_command("SENTINEL", "MASTERS")


@contextlib.contextmanager
def haproxy(mesh, directory):
    """Runs the manual's configuration, and yields its port."""
    port = free_port()
    (text,) = re.findall(r"```haproxy\n(.*?)```", (harness.TOP / "docs/use/CONNECTING.md").read_text("utf-8"), re.S)
    text = text.replace("127.0.0.1:6379", f"127.0.0.1:{port}")
    for node in mesh:
        text = text.replace(f"10.0.0.{node.node_id}:6379 port 9121",
                            f"127.0.0.1:{node.port} port {node.settings['admin_port']}")
    assert "10.0.0." not in text
    (directory / "haproxy.cfg").write_text(text)
    with subprocess.Popen([monitoring.program("haproxy"), "-db", "-n", "100", "-f", directory / "haproxy.cfg"]) as process:
        try:
            yield port
        finally:
            process.kill()


@pytest.mark.real_time("programs")
def test_clients_follow_a_handover_and_a_failover(make, tmp_path):
    mesh = make(3, "admin_port")
    first = await_primary(mesh)
    sentinel = redis.sentinel.Sentinel([("127.0.0.1", node.settings["sentinel_port"]) for node in mesh],
                                       min_other_sentinels=2, socket_timeout=60)

    def check(primary, nodes):
        for client in [sentinel_client, balanced, *(relays[node] for node in nodes)]:
            before = int(primary.client().get("n") or 0)
            assert retry(lambda: client.incr("n")) == before + 1 == int(primary.client().get("n"))
        await_event("/primary is 200 on the primary alone", lambda: all(
            monitoring.request(node, "/primary")[0] == (200 if node is primary else 503) for node in nodes))
        assert retry(lambda: primary.client().wait(len(nodes) - 1, 0)) == len(nodes) - 1

    with haproxy(mesh, tmp_path) as port, connect(first, "sentinel_port") as events:
        sentinel_client, balanced = sentinel.master_for(NAME), plain_client.Redis("127.0.0.1", port, socket_timeout=60)
        relays = {node: relayed(node) for node in mesh}
        check(first, mesh)
        assert retry(lambda: sentinel.slave_for(NAME).info()["role"]) == "slave"

        events.sendall(resp("PSUBSCRIBE", "*") + resp("PING"))
        assert receive(events, lambda data: b"pong" in data).endswith(resp("pong", ""))
        assert first.client().publish("+switch-master", "from a client") == 0
        asker = next(node for node in mesh if node is not first)
        assert ask(asker, "SENTINEL", "FAILOVER", NAME) == "OK"
        second = await_primary(mesh, other_than=first)
        switch = resp("pmessage", "*", "+switch-master", f"{NAME} 127.0.0.1 {first.port} 127.0.0.1 {second.port}")
        heard = receive(events, lambda data: switch in data)
        assert switch in heard and b"from a client" not in heard
        check(second, mesh)

        second.crash()
        rest = [node for node in mesh if node is not second]
        third = await_primary(rest)
        assert b"+switch-master" in receive(events, lambda data: b"+switch-master" in data)
        check(third, rest)
        assert sentinel.discover_slaves(NAME) == [("127.0.0.1", node.port) for node in rest if node is not third]

    (last,) = set(rest) - {third}
    last.crash()
    await_event("no master is named", lambda: ask(third, "SENTINEL", "MASTERS") == [])
    assert "closed by server" in ask(third, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", NAME)
    for word in ("CKQUORUM", "FAILOVER"):
        assert ask(third, "SENTINEL", word, NAME).startswith("NOQUORUM")
    assert monitoring.request(third, "/primary")[0] == 503
    if harness.long_or_short(True, False):  # the relay waits for 5 s
        assert "cannot connect to the primary: this node knows no" in ask(third, "PING", port="primary_port")


if harness.IS_LONG:
    def test_go_redis_follows_a_handover_and_a_failover(make, tmp_path):
        """Debian's version sends no password to a Sentinel, so it cannot join test_applications.py."""
        subprocess.run([monitoring.program("go"), "build", "-o", tmp_path / "counter", "counter.go"], check=True,
                       cwd=Path(__file__).parent / "applications",
                       env={**os.environ, "GO111MODULE": "off", "GOFLAGS": "", "GOPATH": "/usr/share/gocode", "CGO_ENABLED": "0"})
        mesh = make(3)
        first = await_primary(mesh)
        with subprocess.Popen([tmp_path / "counter", *(f"127.0.0.1:{node.settings['sentinel_port']}" for node in mesh)],
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as counter:
            def check(primary, expected):
                print(file=counter.stdin, flush=True)
                assert int(counter.stdout.readline()) == expected == int(primary.client().get("n"))

            check(first, 1)
            assert ask(first, "SENTINEL", "FAILOVER", NAME) == "OK"
            second = await_primary(mesh, other_than=first)
            check(second, 2)
            assert second.client().wait(2, 0) == 2
            second.crash()
            check(await_primary([node for node in mesh if node is not second]), 3)


def test_a_held_write_of_a_client_that_has_left_does_not_run_after_a_promotion(make):
    """A balancer has closed that connection, and the client has repeated the write on the primary."""
    mesh = make(2, "admin_port")
    first = await_primary(mesh)
    first.client().set("n", 0)
    assert ask(first, "SENTINEL", "FAILOVER", NAME) == "OK"
    second = await_primary(mesh, other_than=first)
    with first.connect() as s:
        s.sendall(resp("INCR", "n") * 2)
    assert retry(lambda: second.client().incr("n")) == 1
    await_event("it hands back", lambda: ask(second, "SENTINEL", "FAILOVER", NAME) == "OK", every=0.02)
    assert retry(lambda: first.client().incr("n")) == 2


def test_primary_passes_the_check_during_planned_restarts(make):
    """Otherwise a balancer closes connections, and a reply with a popped job is lost."""
    primary = await_primary(make(2, "admin_port"))
    await_event("/primary is 200", lambda: monitoring.request(primary, "/primary")[0] == 200)
    for words in (["upgrade"], ["restart", "gossip"], ["restart", "proxy", "0"]):
        statuses = []
        with subprocess.Popen([harness.BIN / "bulkheadctl", "--dir", primary.directory, *words]) as ctl:
            while ctl.poll() is None or not statuses:
                with contextlib.suppress(ConnectionResetError):  # the one request that the old monitor had accepted
                    statuses.append(monitoring.request(primary, "/primary")[0])
        assert ctl.returncode == 0 and set(statuses) == {200}
    await_event("it hands over", lambda: primary.ctl("cluster", "failover", check=False).returncode == 0, every=0.1)
    await_event("/primary is 503", lambda: monitoring.request(primary, "/primary")[0] == 503, every=0.02)


@pytest.mark.real_time("network")
def test_relay_passes_on_everything_and_survives_restarts(make):
    mesh = make(2, maxclients=40)
    primary = await_primary(mesh)
    (replica,) = set(mesh) - {primary}
    value = os.urandom(4 << 20)
    with connect(replica, "primary_port") as s:  # more than the sockets hold, in both directions
        expected = b"$%d\r\n%s\r\n" % (len(value), value) * 4
        s.sendall(resp("ECHO", value) * 4)
        s.shutdown(socket.SHUT_WR)
        assert receive(s, lambda data: False) == expected

    with connect(replica, "primary_port") as s:
        s.sendall(resp("PING"))
        assert receive_line(s) == b"+PONG\r\n"
        for node in mesh:
            node.ctl("restart", "proxy", "0")
        s.sendall(resp("PING"))
        assert receive_line(s) == b"+PONG\r\n"
        os.kill(monitoring.monitor_pid(replica, "relay"), signal.SIGKILL)
        assert is_closed(s)

    with contextlib.ExitStack() as stack:
        sockets = [stack.enter_context(connect(replica, "primary_port")) for _ in range(41)]
        assert receive_line(sockets[-1]) == b"-ERR max number of clients reached\r\n"
    assert retry(relayed(replica).ping)


@pytest.mark.parametrize("is_blocked", [True, False])
def test_relay_keeps_the_order_of_arrival(make, is_blocked):
    (node,) = make(1, proxies=1)
    await_primary([node])
    relay = monitoring.monitor_pid(node, "relay")
    with contextlib.ExitStack() as stack:
        consumer, writer, reader = sockets = [stack.enter_context(connect(node, "primary_port")) for _ in range(3)]
        for s in sockets:
            s.sendall(resp("PING"))
            assert receive_line(s) == b"+PONG\r\n"
        if is_blocked:
            consumer.sendall(resp("BRPOP", "jobs", 0))
            await_event("the consumer waits", lambda: node.redis.info("clients")["blocked_clients"] == 1)
        for pid in (relay, node.pid("proxy")):  # epoll names a socket that it has just reported first
            await_event("the process waits", lambda: harness.process_state(pid) == "S")
        os.kill(relay, signal.SIGSTOP)
        try:
            await_event("the relay has stopped", lambda: harness.process_state(relay) == "T")
            if not is_blocked:
                consumer.sendall(resp("BRPOP", "jobs", 0))
            consumer.close()
            writer.sendall(resp("LPUSH", "jobs", "job"))
            reader.sendall(resp("LLEN", "jobs"))
        finally:
            os.kill(relay, signal.SIGCONT)
        assert receive_line(writer) == receive_line(reader) == b":1\r\n"
    assert node.redis.llen("jobs") == 1


def test_the_primary_knows_the_address_of_a_relayed_client(make, tmp_path):
    def address_in(s):
        s.sendall(resp("CLIENT", "INFO"))
        return re.search(r" addr=(\S+)", receive(s, lambda data: b"\n\r\n" in data).decode())[1]
    ca = Authority(tmp_path / "ca")
    mesh = make(2, "tls_port", tls_auth_clients="no", **ca.settings())
    primary = await_primary(mesh)
    for node in mesh:
        with connect(node, "primary_port") as s:
            own = "%s:%d" % s.getsockname()
            assert address_in(s) == own
            primary.ctl("restart", "proxy", "0")
            assert address_in(s) == own and primary.redis.client_kill_filter(addr=own) == 1
        with ca.context().wrap_socket(connect(node, "primary_port"), server_hostname="127.0.0.1") as s:
            assert address_in(s) == "%s:%d" % s.getsockname()
    for key in 0, 1:
        forged = b"\0relayed" + key.to_bytes(8, "big") + socket.inet_pton(socket.AF_INET6, "::ffff:10.1.2.3") + bytes(8)
        for port in primary.port, primary.settings["primary_port"]:
            with socket.create_connection(("127.0.0.1", port), 60) as s:
                s.sendall(forged + resp("CLIENT", "INFO"))
                assert b"10.1.2.3" not in s.recv(4096)


def test_a_stalled_relay_is_reported_and_replaced(make):
    (node,) = make(1)
    os.kill(monitoring.monitor_pid(node, "relay"), signal.SIGSTOP)
    await_event("health reports it", lambda: "relay: stalled" in node.ctl("health", check=False).stdout, every=0.1)
    with connect(node, "primary_port") as s:  # it waits in the listener's queue
        s.sendall(resp("PING"))
        node.redis.config_set("worker-stall-ms", 3000)
        assert receive_line(s) == b"+PONG\r\n"


def test_relay_loses_no_reply_in_planned_changes(make):
    mesh = make(2)
    primary = await_primary(mesh)
    (replica,) = set(mesh) - {primary}
    replies, done = [], threading.Event()

    def count():
        client = relayed(replica)
        while not done.is_set():  # slow, so that a reply is due at most moments
            replies.append(retry(lambda: client.eval("for i = 1, 2e6 do end return redis.call('incr', KEYS[1])", 1, "n")))

    thread = threading.Thread(target=count)
    thread.start()
    try:
        for words in (["cluster", "failover"], ["upgrade"], ["cluster", "failover"], ["upgrade"], ["ps"]):
            seen = len(replies)
            await_event("the client makes progress", lambda: len(replies) > seen + 3)
            await_primary(mesh)
            replica.ctl(*words)
    finally:
        done.set()
        thread.join()
    assert replies == list(range(1, len(replies) + 1))


@pytest.mark.real_time("network")
def test_relay_resets_its_connection_to_a_silent_primary(make):
    """After a plain close the kernel keeps the connection, and delivers its requests whenever it can."""
    mesh = make(3)
    primary = await_primary(mesh)
    with connect(next(node for node in mesh if node is not primary), "primary_port") as s:
        s.sendall(resp("CLIENT", "SETNAME", "relayed"))
        assert receive_line(s) == b"+OK\r\n"
        (fd,) = (client["fd"] for client in primary.redis.client_list() if client["name"] == "relayed")
        sockets = subprocess.check_output([monitoring.program("ss"), "-Htnp", "src", f":{primary.port}"], text=True)
        (address,) = (line.split()[4] for line in sockets.splitlines() if f"pid={primary.pid('proxy')},fd={fd})" in line)

        def primary_has_connection():
            return subprocess.check_output([monitoring.program("ss"), "-Htn", "src", f":{primary.port}", "dst", address])

        await_event("the connection is listed", primary_has_connection)
        try:
            for pid in primary.process.pid, *harness.children_of(primary.process.pid):
                os.kill(pid, signal.SIGSTOP)
                await_event("it is stopped", lambda: harness.process_state(pid) == "T")
            s.sendall(resp("BRPOP", "jobs", 0))
            assert is_closed(s)
            await_event("the connection is reset", lambda: not primary_has_connection(), every=0.1)
        finally:
            primary.crash()


def test_passwords_and_tls(make, tmp_path):
    ca = Authority(tmp_path / "ca")
    cert, key = ca.issue("client")
    mesh = make(2, "tls_port", requirepass="secret", **ca.settings())
    primary = await_primary(mesh, password="secret")
    (replica,) = set(mesh) - {primary}
    tls = {"ssl_ca_certs": ca.cert, "ssl_certfile": cert, "ssl_keyfile": key}
    where = ("SENTINEL", "GET-MASTER-ADDR-BY-NAME", NAME)
    for words in (where, ["INFO"], ["SUBSCRIBE", "+switch-master"]):
        assert ask(replica, *words) == ask(replica, *words, **tls) == "Authentication required."
    assert ask(replica, *where, password="secret", **tls) == ["127.0.0.1", str(primary.settings["tls_port"])]
    replica.client(password="secret").execute_command("ACL SETUSER app on >pw +@read")
    assert ask(replica, *where, username="app", password="pw") == ["127.0.0.1", str(primary.port)]
    assert "no permissions" in ask(replica, "SENTINEL", "FAILOVER", NAME, username="app", password="pw")
    for node in mesh:
        assert ask(node, "PING", port="primary_port", **tls) == "Authentication required."
        assert ask(node, "ROLE", port="primary_port", password="secret", **tls)[0] == "master"
        for port in ("sentinel_port", "primary_port"):  # without a client certificate
            assert ask(node, "PING", port=port, password="secret", ssl_ca_certs=ca.cert) != "PONG"

    primary.stop()
    primary.settings["port"] = 0
    primary.start()
    await_event("it knows the primary", lambda: isinstance(ask(primary, *where, password="secret", **tls), list))
    await_event("it is the primary", lambda: "is the primary" in replica.ctl(
        "cluster", "failover", "--to", str(primary.node_id), check=False).stdout, every=0.1)
    for node, port in ((primary, "sentinel_port"), (primary, "primary_port"), (replica, "primary_port")):
        assert ask(node, "PING", port=port, password="secret") != "PONG"
        assert ask(node, "PING", port=port, password="secret", **tls) == "PONG"


def test_status_names_the_successor_as_soon_as_a_handover_is_done(make):
    nodes = make(2)
    for successor in list(nodes) * 4:
        await_event("it takes over", lambda: nodes[0].ctl(
            "cluster", "failover", "--to", str(successor.node_id), check=False).returncode == 0, every=0.1)
        assert nodes[0].client().info("replication")["primary_node_id"] == successor.node_id


def test_under_writers_any(make):
    (node,) = make(1, "admin_port", writers="any")
    assert "writers = any" in ask(node, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", NAME)
    assert "writers = any" in ask(node, "PING", port="primary_port")
    assert monitoring.request(node, "/primary")[0] == 503
    node.redis.config_set("writers", "primary")
    await_event("it names itself", lambda: ask(node, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", NAME) == [
        "127.0.0.1", str(node.port)])
    assert ask(node, "SENTINEL", "FAILOVER", NAME) == "NOGOODSLAVE No suitable replica to promote"
    assert relayed(node).set("k", "v")


@pytest.mark.parametrize("port", ["sentinel-port", "primary-port"])
@pytest.mark.parametrize("settings, cause", [([], "requires a node-id"),
                                             (["node-id=1", "cluster-enabled=yes"], "not available in cluster mode"),
                                             (["node-id=1", "port=7000"], "7000 is already another port")])
def test_settings_that_cannot_work(port, settings, cause):
    done = subprocess.run([harness.BIN / "bulkheadd", "--check", f"--{port}=7000", *(f"--set={s}" for s in settings)],
                          capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode != 0 and port in done.stderr and cause in done.stderr


# ---- remote clients, in a network namespace whose loopback device has this address too ----

REMOTE = "192.0.2.1"


def check_remote_clients(directory):
    def reply(node, port, *words, source=REMOTE, host=REMOTE):
        with connect(node, port, host, source_address=(source, 0)) as s:
            s.sendall(resp(*words))
            return receive_line(s)

    mesh = Mesh(directory, [1, 1], writers="primary", bind="*", enable_debug_command="local")
    try:
        await_primary(start(mesh))
        for node in mesh:
            for port in ("sentinel_port", "primary_port"):
                assert re.match(rb"-DENIED .* Set requirepass, or protected-mode no\.", reply(node, port, "PING"))
                assert reply(node, port, "PING", source="127.0.0.1", host="127.0.0.1") == b"+PONG\r\n"
        for node in mesh:
            node.redis.config_set("requirepass", "secret")
        for node in mesh:
            assert reply(node, "primary_port", "AUTH", "secret") == b"+OK\r\n"
        for node in mesh:
            node.client(password="secret").config_set("protected-mode", "no", "requirepass", "")
        for node in mesh:
            assert reply(node, "primary_port", "SET", "k", "v") == b"+OK\r\n"
            assert b"DEBUG command not allowed" in reply(node, "primary_port", "DEBUG", "SLEEP", "0")
            assert REMOTE.encode() in reply(node, "sentinel_port", "SENTINEL", "GET-MASTER-ADDR-BY-NAME", NAME)
        if harness.long_or_short(True, False):
            assert b"for a local one" in reply(mesh[0], "primary_port", "PING", host="127.0.0.1")
    finally:
        for node in mesh:
            node.end()


def check_short_connections(directory):
    """As between hosts, the kernel does not reuse a port in TIME_WAIT. The clients bring their own ports."""
    mesh = Mesh(directory, [1], writers="primary")
    try:
        node = await_primary(start(mesh))
        Path("/proc/sys/net/ipv4/tcp_tw_reuse").write_text("0", "ascii")
        for ports, count in ("50000 50049", 200), ("51000 51999", harness.long_or_short(120000, 1200)):
            Path("/proc/sys/net/ipv4/ip_local_port_range").write_text(ports, "ascii")
            for i in range(count):
                with connect(node, "primary_port", source_address=(f"127.{ports[1]}.1.{1 + i % 200}", 60000 + i // 200)) as s:
                    s.sendall(resp("INCR", ports))
                    if i % 2:
                        s.shutdown(socket.SHUT_WR)
                    assert receive_line(s) == b":%d\r\n" % (i + 1)
    finally:
        mesh[0].end()


def run_in_namespace(check, directory):
    namespace = ["unshare", "--map-root-user", "--net", "sh", "-c",
                 f'{monitoring.program("ip")} link set lo up && ip address add {REMOTE} dev lo && exec "$@"', "sh"]
    if subprocess.run([*namespace, "true"], check=False).returncode != 0:
        unavailable("network namespaces are not permitted on this machine")
    subprocess.run([*namespace, sys.executable, __file__, check.__name__, directory], check=True, timeout=harness.long_or_short(3600, 300),
                   env={**os.environ, "PYTHONPATH": str(harness.TOP / "tests")})


@pytest.mark.real_time("network")
def test_remote_clients_stay_remote(tmp_path):
    run_in_namespace(check_remote_clients, tmp_path)


@pytest.mark.real_time("network")
def test_short_connections_do_not_use_up_the_local_ports(tmp_path):
    run_in_namespace(check_short_connections, tmp_path)


if __name__ == "__main__":
    globals()[sys.argv[1]](Path(sys.argv[2]))
