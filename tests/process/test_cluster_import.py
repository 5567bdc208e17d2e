"""An import follows the primaries of a cluster."""
import contextlib
import itertools
import signal
import socket
import subprocess
import threading

import pytest
import redis

from certificates import Authority
from cluster import contents
from harness import BIN, await_event, free_port, long_or_short, resp
from modes import await_settled, read
from support.failover import await_master
from support.membership import await_online

EMPTY_RDB = b"REDIS0009\xff" + bytes(8)
PATIENT = {"down_after_milliseconds": 120000}  # so that a loaded machine causes no failover


class Source:
    """A Redis whose stream the test writes. A full sync is an empty file and the whole stream."""

    def __init__(self):
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.stream, self.acked, self.full_syncs = b"", -1, 0
        self.link = None
        self.changed = threading.Condition()
        threading.Thread(target=self._accept, daemon=True).start()

    def _accept(self):
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self._serve, args=self.listener.accept()[:1], daemon=True).start()

    def _serve(self, connection):
        with connection, connection.makefile("rb") as lines, contextlib.suppress(OSError):
            while head := lines.readline():
                name, *rest = [(lines.readline(), lines.readline().strip())[1] for _ in range(int(head[1:]))]
                info = b"#\r\nmaster_repl_offset:%d\r\n" % len(self.stream)
                if name == b"PSYNC":
                    self.link = connection
                    self.acked, self.full_syncs = -1, self.full_syncs + 1
                    connection.sendall(b"+FULLRESYNC %s 0\r\n$%d\r\n%s" % (40 * b"a", len(EMPTY_RDB), EMPTY_RDB))
                    threading.Thread(target=self._feed, args=(connection,), daemon=True).start()
                elif rest[:1] == [b"ACK"]:
                    self.acked = int(rest[1])
                else:
                    connection.sendall(b"$%d\r\n%s\r\n" % (len(info), info) if name == b"INFO" else b"+OK\r\n")

    def _feed(self, connection):
        sent = 0
        with contextlib.suppress(OSError):
            while True:
                with self.changed:
                    self.changed.wait_for(lambda: len(self.stream) > sent)
                sent += connection.send(self.stream[sent:])

    def write(self, *commands):
        with self.changed:
            self.stream += b"".join(resp(*command.split()) for command in commands)
            self.changed.notify_all()

    def await_applied(self, full_syncs=1):
        await_event("the import has started over", lambda: self.full_syncs >= full_syncs, every=0.02)
        self.write("REPLCONF GETACK *")
        await_event("the import has caught up", lambda: self.acked == len(self.stream), every=0.02)


@pytest.fixture
def start_import():
    source = Source()

    def start(node, *options):
        source.importer = importer = subprocess.Popen([BIN / "bulkheadctl", "--dir", node.directory, "import", *options, "--from",
                                                       f"redis://127.0.0.1:{source.listener.getsockname()[1]}"], stderr=subprocess.PIPE, text=True)
        stack.callback(lambda: (importer.kill(), print(importer.communicate()[1])))
        return source

    with source.listener, contextlib.ExitStack() as stack:
        yield start
        source.listener.shutdown(socket.SHUT_RDWR)


def finish(source):
    source.importer.send_signal(signal.SIGINT)
    assert source.importer.wait(60) == 0


def try_set(node, key):
    """Returns True or the error."""
    try:
        return node.client().set(key, 1)
    except redis.ResponseError as error:
        return error


def hand_over(node):
    await_event("the handover succeeds", lambda: node.ctl("cluster", "failover", check=False).returncode == 0, every=0.1)


@pytest.mark.parametrize("mode", ["primary", "strong-tls", *long_or_short(["strong-cluster"], [])])
def test_a_handover_repeats_and_loses_no_command(make_mesh, start_import, tmp_path, mode):
    options = {"writers": "primary"} if mode == "primary" else \
        {"consistency": "strong", "tls_replication": "yes", **Authority(tmp_path / "ca").settings()}
    if mode == "strong-cluster":
        options = {"consistency": "strong", "cluster_enabled": "yes"}
    mesh = make_mesh([2, 1, 1], start=False, **options, **PATIENT)
    for node in mesh:
        node.settings["tls_port"] = free_port() if "tls" in mode else 0
    await_online(mesh.start())
    first = await_master(mesh)
    source = start_import(next(node for node in mesh if node is not first))
    source.write("SELECT 3", "SET extended v PXAT 1", "SET expired v PXAT 1", "MULTI", "INCR n", "SELECT 4", "INCR n")
    source.await_applied()
    hand_over(first)  # in the middle of the transaction
    source.write("INCR n", "EXEC", "SELECT 3", "PERSIST extended")
    source.await_applied()
    second = await_master(mesh)
    second.client().execute_command("CLIENT", "PAUSE", 600000, "WRITE")
    source.write(*(f"RPUSH list {i}" for i in range(2000)))
    await_event("the import waits", lambda: second.client().info("clients")["blocked_clients"], every=0.05)
    hand_over(second)  # with unanswered commands
    second.client().execute_command("CLIENT", "UNPAUSE")
    source.await_applied()
    finish(source)
    third = await_master(mesh)
    assert source.full_syncs == 1 and third.client(db=4).get("n") == "2"
    assert third.client(db=3).mget("n", "extended") == ["1", "v"]
    assert third.client(db=3).lrange("list", 0, -1) == [str(i) for i in range(2000)]
    await_event("keys expire again", lambda: not third.client(db=3).exists("expired"), every=0.05)


def test_a_failover_and_the_return_of_the_old_primary(make_mesh, start_import):
    mesh = make_mesh([1, 1, 1], relayed=True, writers="primary", appendfsync="always")
    await_online(mesh)
    old = await_master(mesh)
    others = [node for node in mesh if node is not old]
    source = start_import(old)
    source.write("RPUSH list 1")
    source.await_applied()
    mesh.partition([old], others, mode="silent")
    source.write("RPUSH list 2")  # normally within the old primary's lease, so that only it has this write
    source.await_applied()
    old.crash()
    mesh.partition([old], others)
    source.write("RPUSH list 3")
    source.await_applied(full_syncs=2)
    await_event("the successor has all", lambda: await_master(others).client().lrange("list", 0, -1) == ["1", "2", "3"], every=0.05)
    copies = source.full_syncs
    mesh.heal()
    old.start()
    old.await_catch_up()
    finish(source)
    assert mesh.await_converged() and await_master(mesh).client().lrange("list", 0, -1) == ["1", "2", "3"]
    assert source.full_syncs == copies


@pytest.mark.parametrize("way", ["command", *long_or_short(["queued script", "import"], [])])
def test_the_writes_of_others_are_not_flushed(make_mesh, start_import, tmp_path, way):
    mesh = make_mesh([1, 1], writers="primary", **PATIENT)
    await_online(mesh)
    first = await_master(mesh)
    source = start_import(first, *([] if way == "import" else ["--db", "0"]))
    source.await_applied()
    if way == "command":
        first.client(db=1).set("k", "v")
    elif way == "queued script":
        first.client(db=1).pipeline().eval("redis.call('SET', KEYS[1], 'v')", 1, "k").execute()
    else:
        (tmp_path / "k.rdb").write_bytes(EMPTY_RDB.replace(b"\xff", b"\xfe\1\0\1k\1v\xff"))
        first.ctl("import", tmp_path / "k.rdb")
    hand_over(first)
    source.write("SET imported 1")
    source.await_applied()
    client = await_master(mesh).client()
    client.client_kill_filter(_type="normal")
    await_event("the import reacts", lambda: source.importer.poll() is not None or source.full_syncs > 1, every=0.05)
    assert source.importer.poll() == 69 and "other clients have written" in source.importer.stderr.read()
    assert await_master(mesh).client(db=1).get("k") == "v" and client.get("imported") == "1"
    copies = source.full_syncs
    start_import(await_master(mesh), "--flush").await_applied(full_syncs=copies + 1)
    assert await_master(mesh).client(db=1).get("k") is None and client.get("imported") == "1"


@pytest.mark.parametrize("options", [{}, {"replication_factor": 2}], ids=str)
def test_clients_write_only_after_the_import(make_mesh, start_import, options):
    mesh = make_mesh([1, 1], writers="primary", **options, **PATIENT)
    await_online(mesh)
    await_settled(mesh)
    keys = [f"k{i}" for i in range(20)]
    source = start_import(mesh[0])
    source.write("INCR imported")
    source.await_applied()
    source.link.shutdown(socket.SHUT_RDWR)
    source.await_applied(full_syncs=2)
    for key in keys:
        assert any("An import is running" in str(try_set(node, key)) for node in mesh)
    finish(source)
    for key in keys:
        assert True in [try_set(node, key) for node in mesh]
    await_event("all keys are there", lambda: set(read(mesh, [*keys, "imported"]).values()) == {"1"})


def test_health_shows_an_import_until_its_terminal_closes(make_mesh, start_import):
    node, = make_mesh([1], writers="primary")
    await_event("the node leads", lambda: node.redis.role()[0] == "master", every=0.02)
    source = start_import(node)
    source.write("INCR imported")
    source.await_applied()
    assert "an import is running" in node.ctl("health")
    source.importer.send_signal(signal.SIGHUP)
    assert source.importer.wait(60) >= 0
    assert try_set(node, "k") is True and "an import is running" not in node.ctl("health")


def test_no_second_copy_erases_the_writes_of_peers(make_mesh, start_import):
    node, peer = make_mesh([1, 1], writers="any")
    source = start_import(node)
    source.write("INCR imported")
    source.await_applied()
    assert "An import is running" in str(try_set(node, "k")) and try_set(peer, "k") is True
    await_event("the write arrives", lambda: node.client().exists("k"), every=0.05)
    source.link.shutdown(socket.SHUT_RDWR)
    await_event("the import reacts", lambda: source.importer.poll() is not None or source.full_syncs > 1 and source.acked > 0, every=0.05)
    assert source.importer.poll() == 69 and "written to the other members" in source.importer.stderr.read()
    assert node.client().mget("k", "imported") == ["1", "1"]


@pytest.mark.parametrize("options, commands", [([], ["SWAPDB 0 1"]), ([], ["MULTI", "SWAPDB 0 1", "EXEC"]), (["--db", "0"], ["SWAPDB 0 1"])])
def test_a_refused_swapdb_ends_the_import(make_mesh, start_import, options, commands):
    source = start_import(make_mesh([1])[0], *options)
    source.write(*commands, "REPLCONF GETACK *")
    assert source.importer.wait(60) == 69 and "swapped two databases" in source.importer.stderr.read()
    assert source.acked < len(source.stream)


def test_a_write_during_the_second_flush_is_kept(make_mesh, start_import):
    mesh = make_mesh([1, 1], writers="primary", **PATIENT)
    await_online(mesh)
    node = await_master(mesh)
    source = start_import(node, "--db", "1")
    source.await_applied()
    client = node.client()
    client.execute_command("CLIENT", "PAUSE", 600000, "WRITE")
    client.client_kill_filter(_type="normal")
    with socket.create_connection(("127.0.0.1", node.port)) as other:
        other.sendall(resp("SET", "k", "v"))
        await_event("the write and the flush wait", lambda: client.info("clients")["blocked_clients"] == 2, every=0.05)
        client.execute_command("CLIENT", "UNPAUSE")
        source.await_applied(full_syncs=2)
        assert other.recv(5) == b"+OK\r\n"
    finish(source)
    assert client.get("k") == "v"


@pytest.mark.parametrize("head, tail, suspends_expiry", [
    (b"REDIS0009\0\1a\1x", b"\0\1b\1y\xff" + bytes(8), False),
    (resp("APPEND", "a", "x"), resp("APPEND", "b", "y"), True)], ids=["rdb", "aof"])
def test_a_file_import_follows_a_handover(make_mesh, head, tail, suspends_expiry):
    mesh = make_mesh([1, 1], writers="primary", **PATIENT)
    await_online(mesh)
    first = await_master(mesh)
    with subprocess.Popen([BIN / "bulkheadctl", "--dir", first.directory, "import", "-"], stdin=subprocess.PIPE, bufsize=0) as importer:
        importer.stdin.write(head)
        await_event("the first key arrives", lambda: first.client().exists("a"), every=0.05)
        hand_over(first)
        importer.communicate(tail, timeout=60)
    assert importer.returncode == 0 and await_master(mesh).client().mget("a", "b") == ["x", "y"]
    assert ("keys do not expire" in first.log()) == suspends_expiry


def test_a_live_import_ends_when_the_mode_changes(make_mesh, start_import):
    a, _ = mesh = make_mesh([1, 1], cluster_enabled="yes", writers="any")
    await_online(mesh)
    source = start_import(a)
    writes = [f"SET {i} v" for i in range(100)]
    source.write(*writes)
    source.await_applied()
    assert a.redis.exists(*range(100)) == 100
    a.ctl("cluster", "config", "set", "writers", "primary")
    await_event("the import ends", lambda: source.write(*writes) or source.importer.poll() is not None, every=0.1)
    assert source.importer.returncode == 69


# ---- a primary for each partition ----

def start_partitioned(make_mesh, **options):
    mesh = make_mesh([2, 1, 1], writers="primary", **options)
    await_online(mesh)
    await_settled(mesh)
    await_event("all copies are complete", lambda: not any(
        node.cluster_status().get("under_replicated_partitions") for node in mesh), every=0.05)
    await_event("each node leads a part", lambda: all(
        len({row[2][1] for row in raw(node, "CLUSTER", "SLOTS")}) == 3 for node in mesh), every=0.05)
    return mesh


def raw(node, *words):
    client = node.client()
    client.response_callbacks.clear()
    return client.execute_command(*words)


def await_contents(mesh, reference):
    """KEYS lists the partitions that a node leads, and those may still be moving."""
    def gather():
        with contextlib.suppress(redis.ResponseError):
            return {key: item for node in mesh for key, item in contents(node.port).items()}

    expected = contents(reference.port)
    await_event("the cluster equals a single server", lambda: gather() == expected, every=0.2)


def mixed_commands(i):
    return [f"RPUSH a{i} 1 2 3", f"PEXPIREAT a{i} 9999999999999", f"LMOVE a{i} all LEFT RIGHT", f"RENAME a{i} b{i}",
            f"MSET c{i} 1 d{i} 2 e{i} 3", f"DEL c{i} e{i} none", f"MSETNX f{i} 1 g{i} 2", f"COPY b{i} h{i} DB 2",
            "MULTI", f"INCR d{i}", "SELECT 1", f"SADD s{i} x {i}", f"SUNIONSTORE u s{i} u s{i}", f"SMOVE s{i} t{i} x", "SELECT 0", "EXEC"]


@pytest.mark.parametrize("options", long_or_short([{"cluster_enabled": "yes"}], []) + [{"replication_factor": 2}], ids=str)
def test_partitions_are_followed_through_handovers(make_mesh, make_cluster, start_import, tmp_path, options):
    a, b, c = mesh = start_partitioned(make_mesh, shutdown_timeout=30, **options, **PATIENT)
    reference = make_cluster(1)
    wire = reference.client(single_connection_client=True)
    wire.response_callbacks.clear()
    source = start_import(a)

    def write(*commands):
        source.write(*commands)
        for command in commands:
            wire.execute_command(*command.split())

    write(*(f"SET flushed{i} v" for i in range(20)), "FLUSHALL", "MULTI", "INCR m", "INCR n")
    source.write(*(f"SET extended{i} v PXAT 1" for i in range(20)))
    source.await_applied()
    hand_over(b)  # in the middle of the transaction
    write("INCR m", "EXEC", *(command for i in range(10) for command in mixed_commands(i)))
    source.write(*(f"PERSIST extended{i}" for i in range(20)))
    wire.mset({f"extended{i}": "v" for i in range(20)})
    source.await_applied()
    raw(c, "CLIENT", "PAUSE", 600000, "WRITE")
    write(*(f"RPUSH list{i % 50} {i}" for i in range(1000)))
    await_event("the import waits", lambda: c.client().info("clients")["blocked_clients"], every=0.05)
    hand_over(c)  # with unanswered commands
    raw(c, "CLIENT", "UNPAUSE")
    source.await_applied()
    if long_or_short(True, False):
        with subprocess.Popen([BIN / "bulkheadctl", "--dir", a.directory, "cluster", "restart"]) as restart:
            numbers = itertools.count(10)
            await_event("all have restarted", lambda: write(*mixed_commands(next(numbers))) or restart.poll() is not None, every=0.02)
        assert restart.returncode == 0
    finish(source)
    assert source.full_syncs == 1
    await_contents(mesh, reference)
    wire.delete("m", "n", "all")
    reference.ctl("export", tmp_path / "all.rdb")
    b.ctl("import", "--flush", *(["--accept-data-loss"] if "replication_factor" in options else []), tmp_path / "all.rdb")
    await_contents(mesh, reference)


def test_a_partitions_failover_repeats_the_copy(make_mesh, start_import):
    a, b, c = start_partitioned(make_mesh, replication_factor=2)
    source = start_import(a)
    source.write(*(f"INCR {i}" for i in range(50)))
    source.await_applied()
    copies = source.full_syncs
    c.crash()
    source.await_applied(full_syncs=copies + 1)
    finish(source)
    assert read([a, b], range(50)) == dict.fromkeys(range(50), "1")
