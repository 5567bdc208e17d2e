"""Misconfigured and broken peers are refused with the cause in the log and in cluster status; nothing is lost."""
import contextlib
import socket
import ssl
import struct
import time

import pytest

import harness
from certificates import Authority
from harness import await_event
from support.health import await_cause

HELLO, BYE, WELCOME, REPORT, BATCH = 1, 2, 3, 5, 6  # mesh/protocol.h
CUT, CUT_ASK, RULE, HELLO_CAUSAL, HELLO_REQUIRED, CLAIM_FIXED = 14, 15, 45, 128, 0x1f106 << 39, 6
SPEAKS_VERSION_5 = 3 << 56
UNAUTHENTICATED_MAX = 64


def message(kind, body=b""):
    return struct.pack("<IB", len(body) + 1, kind) + body


def varint(n):
    return bytes([n]) if n < 128 else bytes([n & 127 | 128]) + varint(n >> 7)


def hello(node_id=9, version=4, ahead_ms=0, mode=0, features=HELLO_REQUIRED | SPEAKS_VERSION_5):
    """With the empty placement rule."""
    identity = struct.pack("<BQ", node_id, 12345) + varint(features) + struct.pack("<QBB", int(time.time() * 1000) + ahead_ms, 1, mode)
    return (message(HELLO, b"Bulkhead" + bytes([version]) + b"\x08bulkhead" + identity + bytes([0, 0, 0, node_id, 0]) + bytes(11))
            + message(RULE, bytes([CLAIM_FIXED, 0, 0])))


def join(node_id=9):
    """The handshake and first report of an empty node with one shard."""
    now_ms = int(time.time() * 1000)
    return hello(node_id) + message(WELCOME) + message(REPORT, struct.pack("<QBBQQQ", now_ms, 0, 0, now_ms, now_ms, 0))


def connect(node):
    return socket.create_connection(("127.0.0.1", node.peer_port), timeout=60)


def assert_unharmed(mesh):
    for node in mesh:
        node.redis.incr("unharmed")
    assert int(mesh.await_converged()[0, b"unharmed"].value) == len(mesh)
    assert [node.status()["crashes"] for node in mesh] == [0] * len(mesh)


@pytest.fixture(scope="module")
def authority(tmp_path_factory):
    return Authority(tmp_path_factory.mktemp("ca"))


@pytest.fixture
def certified(make_mesh, authority):
    """Two nodes that use certificates, and a function that connects to the first as a peer."""
    mesh = make_mesh([1, 1], cluster_secret="", tls_peer_names="server", peer_backlog_size="8mb", colocate="none", **authority.settings())

    def dial(identity=authority.server, version=None):
        return authority.context(identity, version).wrap_socket(connect(mesh[0]), server_hostname="127.0.0.1")
    return mesh, dial


@pytest.mark.parametrize("mistake, cause", [({"cluster_secret": "x" * 32}, "wrong secret"),
                                            ({"cluster_name": "staging"}, "foreign cluster")], ids=["secret", "name"])
def test_misconfigured_node_is_refused_until_it_is_corrected(make_mesh, mistake, cause):
    a, b = mesh = make_mesh([1, 1], start=False)
    correct = dict(b.settings)
    b.settings.update(mistake)
    a.start().redis.set("a", 1)
    b.start().redis.set("b", 1)
    for node in mesh:
        await_cause(node, cause)
        await_event("INFO has the cause", lambda: cause in node.redis.info("replication")["peer0"]["last_error"])
    assert (a.redis.keys(), b.redis.keys()) == (["a"], ["b"])
    assert b.stop() == 0
    b.settings = correct
    b.start()
    assert len(mesh.await_converged()) == 2


def test_duplicate_node_id(make_mesh):
    a, b, twin = mesh = make_mesh([1, 1, 1], start=False)
    a.start()
    b.start().await_peers(1)
    twin.settings["node_id"] = b.node_id
    twin.start().redis.set("twin", 1)
    for node in mesh:
        await_cause(node, "duplicate node-id 2")
    b.redis.set("b", 1)
    assert list(mesh.await_converged([a, b])) == [(0, b"b")]
    assert twin.redis.keys() == ["twin"]


def test_two_standalone_datasets_merge_only_on_request(make_mesh):
    mesh = make_mesh([1, 1], start=False)
    for node in mesh:
        member, node.settings = node.settings, {"appendonly": "yes"}
        node.start().redis.set(f"from:{node.node_id}", 1)
        assert node.stop() == 0
        node.settings = member
        node.start()
    for node in mesh:
        await_cause(node, "cluster-merge-data")
        assert node.redis.dbsize() == 1
    mesh[0].redis.config_set("cluster-merge-data", "yes")
    assert len(mesh.await_converged()) == 2


def test_bad_messages(certified):
    mesh, dial = certified
    cases = {"s ahead of node 1": hello(ahead_ms=3600_000),
             "unsupported peer protocol version 99": hello(version=99),
             "upgrade that node to 0.4.0 first": hello(features=HELLO_REQUIRED & HELLO_REQUIRED - 1),
             "oversized message: 1000000 bytes": struct.pack("<I", 1000000),
             "oversized message: 4294967295 bytes": join(10) + b"\xff" * 4,
             "malformed message of type 200": join(11) + message(200),
             "malformed message of type 6": join(12) + message(BATCH, b"\x00\x7fshort"),
             'closed by the peer: "a",b=c???[2J': join(13) + message(BYE, b'\x00\x0d"a",b=c\r\n\x1b[2J')}
    for cause, data in cases.items():
        with dial() as s:
            s.sendall(data)
            await_cause(mesh[0], cause)
            assert harness.is_closed(s)
    assert mesh[0].peer(13)["last_error"].endswith('"a",b=c???[2J')
    assert mesh[0].redis.info("replication")["peer4"]["last_error"].endswith('"a";b c???[2J')
    with dial() as s:
        s.sendall(join(14) + message(BATCH, bytes(100))[:50])
        await_event("it has joined", lambda: mesh[0].peer(14))
    await_cause(mesh[0], "truncated message")
    assert_unharmed(mesh)


def test_peers_need_tls_13_and_a_trusted_certificate(certified, tmp_path):
    mesh, dial = certified
    attempts = [lambda: dial(None), lambda: dial(Authority(tmp_path / "other").server),
                lambda: dial(version=ssl.TLSVersion.TLSv1_2), lambda: connect(mesh[0])]
    for attempt in attempts:
        before = mesh[0].cluster_status()["rejected_connections"]
        with contextlib.suppress(OSError), attempt() as s:
            s.sendall(join())
            assert b"Bulkhead" not in s.recv(1000)
        await_event("it is counted", lambda: mesh[0].cluster_status()["rejected_connections"] > before)
        assert "TLS handshake failed" in mesh[0].cluster_status()["last_rejection"]
    assert not mesh[0].peer(9)
    assert_unharmed(mesh)


@pytest.mark.real_time("memory")
def test_peer_that_never_reads(certified):
    mesh, dial = certified
    a = mesh[0]
    gossip = a.pid("gossip")
    with dial() as s:
        def is_dropped():
            with contextlib.suppress(OSError):
                s.sendall(message(BATCH))  # it is not silent
            return a.peer(9)["state"] == "down"

        s.sendall(join())
        a.await_peers(2)
        before_kib = harness.status_kib(gossip, "RssAnon")
        for i in range(200):
            a.redis.set("big", f"{i:05}" * 50_000)
            assert a.redis.wait(1, 0) == 1
            is_dropped()
            assert harness.status_kib(gossip, "RssAnon") - before_kib < 20_000  # of 50 MB written
        await_event("it is dropped", is_dropped, every=0.1)
    await_cause(a, "the peer has not read anything")
    assert_unharmed(mesh)


def test_unauthenticated_connections_are_limited_in_number_and_time(make_mesh):
    a, b = mesh = make_mesh([1, 1], start=False)
    a.settings["peers"] = ""  # so b has to get in
    a.start()
    with contextlib.ExitStack() as stack:
        idle = [stack.enter_context(connect(a)) for _ in range(3 * UNAUTHENTICATED_MAX)]
        await_cause(a, "too many unauthenticated connections")
        assert harness.open_files(a.pid("gossip"))["socket:"] <= UNAUTHENTICATED_MAX + 5
        b.start()
        assert_unharmed(mesh)
        assert all(map(harness.is_closed, idle))
    await_cause(a, "TLS handshake timed out")


def test_full_node_pauses_merging_and_resumes(make_mesh):
    a, b = mesh = make_mesh([1, 1], peer_backlog_size="1mb")
    b.redis.config_set("node-memory", "24mb")
    await_event("the limit is published", lambda: b.status()["memory"]["limit"] == 24 << 20, every=0.02)
    for i in range(120):
        a.redis.set(f"big:{i}", "x" * 250_000)
    for node in mesh:
        await_cause(node, "out of memory")
    await_event("the peer is paused", lambda: a.peer(2)["state"] == "paused")
    assert a.redis.wait(1, 100) == 0
    b.redis.config_set("node-memory", 0)
    assert len(mesh.await_converged()) == 120


def test_malformed_cuts_end_the_connection(make_mesh, authority):
    node, = make_mesh([1], cluster_secret="", tls_peer_names="server", consistency="causal", colocate="none", **authority.settings())
    await_event("the node serves", lambda: not node.redis.info("persistence")["loading"])
    truncated_vector, unasked_answer, repeated_ask = (CUT, b"\0\1\7\3\0"), (CUT, b"\0\x7f"), (CUT_ASK, b"\0")
    for node_id, (kind, body) in enumerate((truncated_vector, unasked_answer, repeated_ask), 7):
        with authority.context(authority.server).wrap_socket(connect(node), server_hostname="127.0.0.1") as s:
            s.sendall(hello(node_id, mode=HELLO_CAUSAL) + message(WELCOME))
            received = b""
            while message(CUT_ASK, b"\1") not in received:
                received += s.recv(1 << 16) or pytest.fail("the node closed the connection")
            s.sendall(message(kind, body))
            await_event("the node names the cause",
                        lambda: f"malformed message of type {kind}" in node.peer(node_id).get("last_error", ""))
    assert node.status()["crashes"] == 0
