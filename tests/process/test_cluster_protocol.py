"""The Redis Cluster protocol on the wire: CLUSTER, redirections, and clients of partitions that move."""
import os
import re
import signal
import subprocess

import pytest

import harness
from certificates import Authority
from harness import await_event
from slots import TAGS, await_settled, connect, primaries, served, slot
from wire import Connection, Push, ReplyError, Verbatim, encode

CROSSSLOT = "CROSSSLOT Keys in request don't hash to the same slot"


def moved(key, node):
    return f"MOVED {slot(key)} 127.0.0.1:{node.port}"


def tag_of(owners, *nodes):
    return next(tag for tag, its in owners.items() if its == list(nodes))


def scan(wire):
    cursor, keys = wire("SCAN", 0, "COUNT", 7)
    while cursor != b"0":
        cursor, more = wire("SCAN", cursor, "COUNT", 7)
        keys += more
    return keys


def run(*words):
    done = subprocess.run([str(word) for word in words], capture_output=True, text=True, timeout=120, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def test_a_standalone_node_owns_all_slots(make_cluster):
    node = make_cluster(shards=3, cluster_enabled="yes")
    wire, wire3 = connect(node), connect(node, 3)
    name = wire("CLUSTER", "MYID")
    assert re.fullmatch(rb"[0-9a-f]{40}", name) and re.fullmatch(rb"[0-9a-f]{40}", wire("CLUSTER", "MYSHARDID"))
    assert wire("CLUSTER", "SLOTS") == [[0, 16383, [b"127.0.0.1", node.port, name, []]]]
    assert wire3("CLUSTER", "SHARDS") == [{b"slots": [0, 16383], b"nodes": [{
        b"id": name, b"port": node.port, b"ip": b"127.0.0.1", b"endpoint": b"127.0.0.1", b"role": b"master",
        b"replication-offset": 0, b"health": b"online"}]}]
    line = wire3("CLUSTER", "NODES")
    assert isinstance(line, Verbatim)
    assert line == b"%s 127.0.0.1:%d@0 myself,master - 0 0 0 connected 0-16383\n" % (name, node.port)
    assert wire("CLUSTER", "INFO").startswith(b"cluster_state:ok\r\ncluster_slots_assigned:16384\r\n")
    assert {b"redis_mode:cluster", b"cluster_enabled:1"} <= set(wire("INFO").split())
    assert wire3("HELLO")[b"mode"] == b"cluster"
    assert [wire(word) for word in ("ASKING", "READONLY", "READWRITE")] == ["OK"] * 3
    assert wire("CLUSTER", "REPLICAS", name) == [] and "Unknown node" in wire.error("CLUSTER", "REPLICAS", "x")
    assert "SLOTS" in wire("CLUSTER", "HELP")
    for words, command in [(("MEET", "127.0.0.1", 1), "join"), (("FORGET", name), "forget"), (("RESET",), "leave"),
                           (("ADDSLOTS", 1), "rebalance"), (("FAILOVER",), "status")]:
        assert f"'bulkheadctl cluster {command}'" in wire.error("CLUSTER", *words)

    assert wire("CLUSTER", "KEYSLOT", "{foo}bar") == wire("EVAL", "return redis.call('cluster', 'keyslot', 'foo')", 0) == 12182
    neighbour = next(f"{n}" for n in range(10000) if slot(f"{n}") // 64 == 12182 // 64 and slot(f"{n}") != 12182)
    wire("MSET", "foo", 1, "{foo}2", 2, "{foo}3", 3, neighbour, 4, "bar", 5)
    assert wire("CLUSTER", "COUNTKEYSINSLOT", 12182) == 3 and wire("DBSIZE") == len(scan(wire)) == 5
    assert sorted(wire("CLUSTER", "GETKEYSINSLOT", 12182, 9)) == [b"foo", b"{foo}2", b"{foo}3"]
    assert len(wire("CLUSTER", "GETKEYSINSLOT", 12182, 2)) == 2
    assert wire.pipeline([("MULTI",), ("DEL", "foo"), ("CLUSTER", "COUNTKEYSINSLOT", 12182), ("EXEC",)])[-1] == [1, 2]
    assert wire.error("CLUSTER", "COUNTKEYSINSLOT", 16384) == "ERR Invalid slot"
    assert wire.error("CLUSTER", "GETKEYSINSLOT", 1, -1) == "ERR Invalid slot or number of keys"
    assert "'no-cluster' flag" in wire.error("EVAL", "#!lua flags=no-cluster\nreturn 1", 0)

    wire("CONFIG", "SET", "cluster-announce-ip", "cache.example", "cluster-announce-port", 7000)
    assert wire("CLUSTER", "SLOTS")[0][2][:2] == [b"cache.example", 7000]


def test_tls_clients_get_tls_ports(make_mesh, tmp_path):
    ca = Authority(tmp_path)
    mesh = make_mesh([1, 1], start=False, replication_factor=1, tls_auth_clients="no", **ca.settings())
    for node in mesh:
        node.settings["tls_port"] = harness.free_port()
    a, b = mesh.start()
    key = tag_of(await_settled(mesh, 1), b)
    tls_ports = [node.settings["tls_port"] for node in mesh]
    wire = Connection(tls_ports[0])
    wire.sock = ca.context().wrap_socket(wire.sock, server_hostname="127.0.0.1")
    assert set(primaries(wire)) == set(tls_ports)
    assert f":{tls_ports[1]}@{b.peer_port} master".encode() in wire("CLUSTER", "NODES")
    assert wire.error("GET", key) == f"MOVED {slot(key)} 127.0.0.1:{tls_ports[1]}"
    assert connect(a).error("GET", key) == moved(key, b)
    wire.close()


def check_redirections(owners, a, b, c):
    wire = connect(a)
    ab, ba, ac, bc, cb = (tag_of(owners, *pair) for pair in [(a, b), (b, a), (a, c), (b, c), (c, b)])
    assert wire("SET", ba, 1) == wire("MSET", ab, 2, ac, 3) == "OK" and wire("GET", ba) == b"1"
    for words in [("GET", bc), ("INCR", bc), ("BLPOP", bc, 0), ("WATCH", bc), ("SSUBSCRIBE", bc), ("SPUBLISH", bc, 1),
                  ("EVAL", "return 1", 1, bc), ("OBJECT", "ENCODING", bc), ("XREAD", "STREAMS", bc, 0)]:
        assert wire.error(*words) == moved(bc, b), words
    assert wire.error("MGET", cb, ab) == moved(cb, b)  # not the primary, which lacks the second key
    assert wire.error("MGET", ab, ac, bc) == CROSSSLOT

    wire("RPUSH", f"{ab}list", "x")
    wire("SET", f"{ac}x", "found")
    assert wire("SORT", f"{ab}list", "BY", "nosort", "GET", f"{ac}*") == [b"found"]
    assert wire.error("SORT", f"{ab}list", "BY", f"{bc}*") == moved(ab, b)
    assert wire.error("SORT", f"{ab}list", "GET", "any:*") == CROSSSLOT

    assert wire("EVAL", "return redis.call('get', ARGV[1])", 1, ab, ac) == b"3"
    for call in ("'get', ARGV[1]", "'set', ARGV[1], 1", "'sort', KEYS[1], 'by', '*'"):
        assert "non local key" in wire.error("EVAL", f"return redis.call({call})", 1, f"{ab}list", bc)

    def transaction(*keys):
        return wire.pipeline([("MULTI",), *(("INCR", key) for key in keys), ("EXEC",)])[1:]

    aborted = ReplyError("EXECABORT Transaction discarded because of previous errors.")
    assert transaction(ab, ac)[-1] == [3, 4]
    assert transaction(bc, bc) == [ReplyError(moved(bc, b))] * 2 + [aborted]
    assert transaction(ac, bc) == ["QUEUED", ReplyError(moved(ac, c)), aborted]
    assert transaction(ab, ac, bc)[2:] == [ReplyError(CROSSSLOT), aborted]
    wire("WATCH", ab)
    assert transaction(bc) == [ReplyError(CROSSSLOT), aborted]
    assert wire("MGET", ab, ac) == [b"3", b"4"]


def check_messages(owners, a, b, c):
    channel = tag_of(owners, a, b)
    publisher, on_b, on_c = connect(a), connect(b), connect(c)
    on_b("SSUBSCRIBE", channel)
    on_c("SUBSCRIBE", channel)
    publisher("SPUBLISH", channel, "to owners")
    publisher("PUBLISH", channel, "to all")
    assert on_b.read() == [b"smessage", channel.encode(), b"to owners"]
    assert on_c.read() == [b"message", channel.encode(), b"to all"]


def check_listing(owners):
    """Writes one key per partition, through the owner that is not the primary."""
    wires = {node: connect(node) for its in owners.values() for node in its}
    for wire in wires.values():
        wire("FLUSHALL")
    for node, wire in wires.items():
        wire.pipeline([("SET", tag, 1) for tag, its in owners.items() if its[-1] is node])
    for wire in wires.values():
        assert wire("WAIT", len(owners[TAGS[0]]) - 1, 0) == len(owners[TAGS[0]]) - 1
    for node, wire in wires.items():
        own = sorted(tag.encode() for tag, its in owners.items() if its[0] is node)
        assert sorted(wire("KEYS", "*")) == sorted(scan(wire)) == own
        assert wire("DBSIZE") == wire("EVAL", "return redis.call('dbsize')", 0) == len(own)
        assert set(wire.pipeline([("RANDOMKEY",)] * 20)) <= set(own)
    assert "[OK] All 16384 slots covered" in (report := run("redis-cli", "--cluster", "check", f"127.0.0.1:{node.port}"))
    assert "[OK] All nodes agree" in report and f"[OK] 256 keys in {len(wires)} masters" in report
    for wire in wires.values():
        wire("FLUSHALL")
    assert [wire("INFO", "keyspace") for wire in wires.values()] == [b"# Keyspace\r\n"] * len(wires)


def check_flush(owners, a):
    """It must not write to other nodes' partitions: a node serves what it has written to."""
    wire = connect(a)
    own = [tag for tag, its in owners.items() if a in its]
    before = a.redis.info("replication")["deltas_made"]
    wire.pipeline([("MULTI",), ("SET", own[0], 1), ("SET", own[-1], 1), ("FLUSHALL",), ("EXEC",)])
    assert len(own) <= a.redis.info("replication")["deltas_made"] - before < len(TAGS)


def check_tools(owners, a, b, c):
    key = tag_of(owners, b, c)
    assert run("redis-cli", "-c", "-p", a.port, "incr", key) == "1\n"
    assert "Cluster has 3 master nodes" in run("redis-benchmark", "--cluster", "-p", a.port, "-t", "set", "-n", 300, "-c", 3)
    dump = a.directory.parent / "part.rdb"
    a.ctl("export", "--partial", str(dump))
    refused = a.ctl("import", "--flush", str(dump), check=False)
    assert refused.returncode == 69 and "only some of the slots" in refused.stderr
    assert connect(a)("DBSIZE") > 0


def check_wait(owners, a, b, c):
    """Freezes the gossip of c, which a keeps for a member."""
    ab, ac = tag_of(owners, a, b), tag_of(owners, a, c)
    wire, script = connect(a), connect(a)
    wire("MSET", ab, 1, ac, 1)
    assert wire("WAIT", 1, 0) == 1 and wire("WAIT", 2, 1) == 1
    gossip = c.pid("gossip")
    os.kill(gossip, signal.SIGSTOP)
    try:
        wire("INCR", ab)
        assert wire("WAIT", 1, 0) == 1
        script("EVAL", "redis.call('incr', KEYS[1])", 1, ab)
        assert script("WAIT", 1, 0) == 1
        for client, words in [(wire, ("INCR", ac)), (script, ("EVAL", "redis.call('incr', ARGV[1])", 1, ab, ac))]:
            client(*words)
            # After a long stall of this test, b has replaced c.
            assert client("WAIT", 1, 50) == 0 or ac in served(connect(b))
    finally:
        os.kill(gossip, signal.SIGCONT)
    assert wire("WAIT", 1, 0) == 1


def test_three_nodes_with_two_copies(make_mesh):
    mesh = make_mesh([2, 1, 1], replication_factor=2, writers="any")
    owners = await_settled(mesh, 2)
    check_redirections(owners, *mesh)
    check_messages(owners, *mesh)
    check_listing(owners)
    check_flush(owners, mesh[0])
    check_tools(owners, *mesh)
    check_wait(owners, *mesh)


def test_full_replication_divides_the_slots_and_serves_all(make_mesh):
    mesh = make_mesh([1, 2], cluster_enabled="yes")
    check_listing(await_settled(mesh, 2))


def grow(mesh, running):
    """Starts the first nodes as a cluster of their own. The last one joins when it is started."""
    for node in mesh[:running]:
        node.settings["peers"] = " ".join(other.peer_address for other in mesh[:running])
        node.start()
    return await_settled(mesh[:running], running)


def test_clients_of_a_partition_that_moves_away(make_mesh, tmp_path):
    a, b = mesh = make_mesh([2, 1], start=False, replication_factor=1, failover_quorum=1)
    grow(mesh, 1)
    tags = TAGS[::32]
    wire, tracker, subscriber = connect(a), connect(a, 3), connect(a)
    wire("MSET", *(word for tag in tags for word in (tag, 1)))
    a.ctl("export", "--partial", str(tmp_path / "all.rdb"))
    assert "no node has all of it" in a.ctl("import", "--flush", str(tmp_path / "all.rdb"), check=False).stderr
    assert f"imported {len(tags)} keys" in a.ctl("import", "--flush", "--accept-data-loss", str(tmp_path / "all.rdb"))
    tracker("CLIENT", "TRACKING", "ON")
    tracker("MGET", *tags)
    blocked, watching, queuing = ({tag: connect(a) for tag in tags} for _ in range(3))
    for tag in tags:
        subscriber("SSUBSCRIBE", tag)
        blocked[tag].send("BLPOP", f"{tag}list", 0)
        watching[tag]("WATCH", tag)
        queuing[tag].pipeline([("MULTI",), ("INCR", f"{tag}n")])

    b.start()
    owners = await_settled(mesh, 1)
    gone = [tag for tag in tags if owners[tag] == [b]]
    assert 0 < len(gone) < len(tags)
    invalidation = tracker.read()
    assert isinstance(invalidation, Push) and invalidation == [b"invalidate", None]
    assert sorted(subscriber.read()[:2] for _ in gone) == sorted([b"sunsubscribe", tag.encode()] for tag in gone)
    for tag in tags:
        after_watch = watching[tag].pipeline([("MULTI",), ("INCR", tag), ("EXEC",)])[-1]
        if tag in gone:
            assert after_watch is None
            assert blocked[tag].read() == queuing[tag].any("EXEC") == ReplyError(moved(tag, b))
            assert queuing[tag]("PING") == "PONG" and connect(b)("MGET", tag, f"{tag}n") == [b"1", None]
        else:
            assert after_watch == [2] and queuing[tag]("EXEC") == [1]
            assert wire("RPUSH", f"{tag}list", "x") == 1 and blocked[tag].read()[1] == b"x"
            assert wire("SPUBLISH", tag, "x") == 1

    await_event("the copies are dropped", lambda: a.redis.info("keyspace")["db0"]["keys"] == wire("DBSIZE"), every=0.1)
    b.crash()
    await_event("the slots of the dead node are not served", lambda: wire.error("GET", gone[0]).startswith("CLUSTERDOWN"))
    assert re.search(rb"master,fail - 0 0 2 disconnected \d+-", wire("CLUSTER", "NODES"))
    assert primaries(wire) == [owners[tag][0].port for tag in TAGS]
    a.ctl("restart", "gossip")  # which forgets the dead node's address
    await_event("the slots stay listed", lambda: primaries(wire) == [a.port] * len(TAGS))
    assert wire.error("GET", gone[0]).startswith("CLUSTERDOWN")
    assert b"cluster_state:ok" in wire("CLUSTER", "INFO") and b"cluster_slots_fail:0" not in wire("CLUSTER", "INFO")


def test_nodes_are_named_by_the_preferred_endpoint_type(make_mesh):
    a, b = mesh = make_mesh([1, 1], start=False, replication_factor=1)
    b.settings["cluster_announce_hostname"] = "b.example"
    key = tag_of(await_settled(mesh.start(), 1), b)
    wire = connect(a, 3)

    def listed(node):
        host, _, _, more = next(entry for _, _, entry in wire("CLUSTER", "SLOTS") if entry[1] == node.port)
        shard = next(s[b"nodes"][0] for s in wire("CLUSTER", "SHARDS") if s[b"nodes"][0][b"port"] == node.port)
        return host, more, shard[b"endpoint"], shard.get(b"hostname")

    address, name = b"127.0.0.1", b"b.example"
    for kind, host, more in (("ip", address, {b"hostname": name}), ("unknown-endpoint", None, {b"ip": address, b"hostname": name}),
                             ("hostname", name, {b"ip": address})):
        wire("CONFIG", "SET", "cluster-preferred-endpoint-type", kind)
        assert listed(b) == (host, more, host or b"", name)
        assert wire.error("GET", key) == f"MOVED {slot(key)} {(host or b'').decode()}:{b.port}"
        assert f"127.0.0.1:{b.port}@{b.peer_port},b.example master".encode() in wire("CLUSTER", "NODES")
    assert listed(a) == (address, {b"ip": address}, address, None)

    assert "must be a host name" in connect(b).error("CONFIG", "SET", "cluster-announce-hostname", "b.example:1")
    b.redis.config_set("cluster-announce-hostname", "")
    await_event("the name is withdrawn", lambda: listed(b) == listed(a))


def test_requests_that_were_delayed_during_a_move_are_not_executed(make_mesh):
    a, _, c = mesh = make_mesh([2, 1, 1], start=False, replication_factor=2, writers="any", worker_stall_ms=600000)
    grow(mesh, 2)
    wire, single, read, write, transaction = (connect(a) for _ in range(5))
    wire("MSET", *(word for tag in TAGS for word in (tag, 1)))
    assert wire("WAIT", 1, 0) == 1
    transaction.pipeline([("MULTI",), *(("INCRBY", tag, 10) for tag in TAGS)])
    workers = [a.pid("worker", shard) for shard in range(2)]
    try:
        for worker in workers:
            os.kill(worker, signal.SIGSTOP)
        await_event("the workers are stopped", lambda: all(harness.process_state(pid) == "T" for pid in workers))
        single.send_raw(b"".join(encode("INCR", tag) for tag in TAGS))
        read.send("MGET", *TAGS)
        write.send("MSET", *(word for tag in TAGS for word in (tag, 100)))
        transaction.send("EXEC")
        await_event("the commands are in the rings", lambda: {b"cmd=mget", b"cmd=mset", b"cmd=exec", b"cmd=incr"}
                    <= set(wire("CLIENT", "LIST").split()))
        c.start()
        await_event("a partition has moved", lambda: len(served(wire)) < len(TAGS), every=0.1)
    finally:
        for worker in workers:
            os.kill(worker, signal.SIGCONT)
    replies = {tag: single.read() for tag in TAGS}
    refused = [tag for tag, reply in replies.items() if reply != 2]
    for reply in replies[refused[0]], read.read(), write.read(), transaction.read():
        assert isinstance(reply, ReplyError) and reply.args[0].startswith("TRYAGAIN")
    await_settled(mesh, 2)
    assert connect(c)("MGET", *refused) == [b"1"] * len(refused)


@pytest.mark.parametrize("role", ["gossip", "proxy"])
def test_routes_outlast_a_restart_of(make_mesh, role):
    a, b = mesh = make_mesh([1, 1], replication_factor=1)
    owners = await_settled(mesh, 1)
    own, other = tag_of(owners, a), tag_of(owners, b)
    wire = connect(a)
    wire.pipeline([("MULTI",), ("INCR", own)])
    before = a.slot(role, 0)
    a.ctl("restart", role, *(["0"] if role == "proxy" else []))
    assert wire("EXEC") == [1]
    a.await_successor(before)
    assert wire("INCR", own) == 2
    await_event("the other node is known", lambda: wire.error("GET", other) == moved(other, b))
