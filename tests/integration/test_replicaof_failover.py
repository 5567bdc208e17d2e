"""After a failover, a server continues without a full sync if it holds a prefix of the new master's history, and only then."""
import contextlib
import os
import signal
import socket
import threading
import time

import pytest

from servers import Closed, await_event
from support.feed import RawReplica, await_caught_up, call, contents, info, syncs
from support.imports import program_of, rdb_file
from wire import encode

CONTINUED, COPIED = (0, 1), (1, 0)
REPLID = "5" * 40
TEST = "MULTI; HSET tested f v; REPLCONF GETACK *; EXEC; REPLCONF GETACK *"  # how a Bulkhead finds out whether a Redis has HSET


def stream_of(text):
    return b"".join(encode(*command.split()) for command in text.split(";"))


class ScriptedMaster:
    """Gives each replica an empty file, and then only the bytes that the test chooses."""

    def __init__(self):
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.port, self.links, self.offsets, self.newest = self.listener.getsockname()[1], {}, {}, None
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self.serve, args=(self.listener.accept()[0],), daemon=True).start()

    def serve(self, peer):
        with contextlib.suppress(OSError), peer, peer.makefile("rb") as file:
            while head := file.readline():
                if head == b"\n":
                    continue
                words = [file.readline() and file.readline().strip() for _ in range(int(head[1:]))]
                if words[0] == b"PSYNC":
                    self.newest = peer
                    peer.sendall(b"+FULLRESYNC %s 1000\r\n$%d\r\n%s" % (REPLID.encode(), len(rdb_file()), rdb_file()))
                elif words[0] == b"INFO":
                    peer.sendall(b"-NOPERM no\r\n")
                elif b"ACK" not in words:
                    peer.sendall(b"+OK\r\n")

    def add(self, replica):
        call(replica, "REPLICAOF", "127.0.0.1", self.port)
        await_link(replica, "up")
        self.links[replica], self.offsets[replica] = self.newest, 1000

    def send(self, text, *replicas):
        for replica in replicas:
            self.links[replica].sendall(stream_of(text))
            self.offsets[replica] += len(stream_of(text))
            await_event("it has the bytes", lambda r=replica: int(info(r)["slave_read_repl_offset"]) == self.offsets[r], every=0.01)

    def crash(self):
        with contextlib.suppress(OSError):
            self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()
        while self.links:
            replica, link = self.links.popitem()
            with contextlib.suppress(OSError):
                link.shutdown(socket.SHUT_RDWR)
            if replica.process.poll() is None:
                await_link(replica, "down")


@pytest.fixture
def master():
    made = ScriptedMaster()
    yield made
    made.links.clear()
    made.crash()


@pytest.fixture
def launch(start):
    def make(kind, **settings):
        if kind == "redis":
            return start("redis", program=program_of("redis-8.8"), repl_diskless_sync_delay=0, **settings)
        return start(kind, **settings)
    return make


@pytest.fixture
def pair(launch, master):
    """Two replicas that have the same beginning of the stream."""
    def make(kinds="one_shard one_shard", settings=({}, {})):
        made = [launch(kind, **own) for kind, own in zip(kinds.split(), settings)]
        for replica in made:
            master.add(replica)
        master.send("SELECT 3; INCR n; RPUSH list a b", *made)
        return made
    return make


def await_link(replica, status):
    def has_status():
        with contextlib.suppress(Closed, ConnectionError):  # a change of the role may close connections
            return info(replica).get("master_link_status") == status
        return False
    await_event(f"the link is {status}", has_status, every=0.01)


def assert_follows(replica, new):
    """Returns the new master's counts of full and partial syncs, once both have the same data."""
    await_link(replica, "up")
    wire = new.wire()
    count = wire("INCR", "after")
    await_event("it has the last write", lambda: replica.wire().any("GET", "after") == b"%d" % count, every=0.02)
    assert contents(replica) == contents(new)
    await_event("the offsets agree", lambda: info(replica)["slave_repl_offset"] == info(new)["master_repl_offset"], every=0.02)
    return syncs(new)


def fail_over(new, other):
    call(new, "REPLICAOF", "NO", "ONE")
    call(new, "INCR", "after")  # before any replica has connected
    call(other, "REPLICAOF", "127.0.0.1", new.port)
    return assert_follows(other, new)


# ---- a prefix ------------------------------------------------------------------------------------


@pytest.mark.parametrize("kinds", ["four_shards one_shard", "one_shard redis", "redis four_shards"])
def test_a_lagging_replica_gets_the_rest_of_the_old_stream(master, pair, kinds):
    new, other = pair(kinds)
    master.send("INCR n; MULTI; LPOP list; SELECT 4; MSET a 1 b 2 c 3; EXEC; INCR n", new)  # the first has no SELECT
    master.crash()
    assert fail_over(new, other) == CONTINUED
    assert (info(new)["master_replid2"], int(info(new)["second_repl_offset"])) == (REPLID, master.offsets[new] + 1)


def test_a_replica_may_be_ahead_by_what_changes_no_data(master, pair):
    new, other = pair()
    master.send("PING; PUBLISH hello sentinel; MULTI; EXEC", other)
    assert fail_over(new, other) == CONTINUED


@pytest.mark.parametrize("which", [0, 1])
def test_an_open_transaction_does_not_count(master, pair, which):
    replicas = pair()
    master.send("MULTI; INCR n; SELECT 5; INCR n; EXEC", replicas[0])
    master.send("MULTI; INCR n; SELECT 5", replicas[1])
    master.crash()
    assert fail_over(replicas[which], replicas[1 - which]) == (CONTINUED, COPIED)[which]


def test_nothing_expires_between_two_masters(master, pair):
    new, other = pair()
    master.send(f"SELECT 0; SET lease 1 PXAT {int(time.time() * 1000) - 1}", new, other)
    master.send("PERSIST lease", new)
    master.crash()
    os.kill(other.status()["replica"]["pid"], signal.SIGKILL)
    await_event("no follower runs", lambda: other.status()["importers"] == 0)
    time.sleep(0.5)  # five cycles of active expiry
    assert call(other, "GET", "lease") is None
    assert fail_over(new, other) == CONTINUED and call(other, "GET", "lease") == b"1"


def test_a_link_may_break_within_the_backlog(master, pair):
    new, _ = pair()
    last = "SET key 123456789"
    assert len(stream_of(last)) == len(stream_of("REPLCONF GETACK *"))  # which the end of a batch may lack
    master.send(last, new)
    call(new, "REPLICAOF", "NO", "ONE")
    replica = RawReplica(new.connect(), info(new)["master_replid"], master.offsets[new] - len(stream_of(last)))
    assert replica.reply[0] == "+CONTINUE" and replica.command() == last.encode().split()
    replica.close()


@pytest.mark.parametrize("kinds", ["four_shards one_shard", "redis one_shard", "one_shard redis"])
@pytest.mark.parametrize("has_late_write", [False, True])
def test_the_old_master_continues_unless_it_has_a_later_write(launch, kinds, has_late_write):
    old, new = (launch(kind, repl_ping_replica_period=3600) for kind in kinds.split())
    call(new, "REPLICAOF", "127.0.0.1", old.port)
    await_link(new, "up")
    for _ in range(2):  # the first is a test for a Redis
        assert old.wire().pipeline([["INCR", "n"], ["WAIT", 1, 0]])[1] == 1
    await_event("it has all", lambda: info(new)["slave_repl_offset"] == info(old)["master_repl_offset"])
    call(new, "REPLICAOF", "NO", "ONE")
    if not old.is_redis:
        call(old, "PUBLISH", "hello", "sentinel")
    if has_late_write:
        call(old, "INCR", "n")
    assert fail_over(new, old) == (COPIED if has_late_write else CONTINUED)


def test_failovers_in_a_circle(launch):
    """In the last one the old master goes first, so its replica gets the new master's writes in the old master's stream."""
    nodes = [launch("one_shard") for _ in range(3)]
    for node in nodes[1:]:
        call(node, "REPLICAOF", "127.0.0.1", nodes[0].port)
    for turn in range(1, 5):
        await_caught_up(nodes[(turn - 1) % 3], nodes[turn % 3], nodes[(turn + 1) % 3])
        for other in (nodes[(turn + 1) % 3], nodes[(turn - 1) % 3])[::1 if turn < 4 else -1]:
            fail_over(nodes[turn % 3], other)
    assert [syncs(node)[0] for node in nodes] == [2, 1, 0]


@pytest.mark.parametrize("kind, outcome", [("one_shard", (1, 1)), ("redis", (2, 0))])
def test_a_promoted_server_keeps_its_own_replica(master, pair, launch, kind, outcome):
    """Its offsets differ from its master's, and a Redis cannot change its own."""
    (new, other), last = pair(f"one_shard {kind}"), launch("redis")
    call(last, "REPLICAOF", "127.0.0.1", new.port)
    await_link(last, "up")
    master.send("INCR n", new, other)
    master.crash()
    assert fail_over(new, other) == outcome == assert_follows(last, new)


def test_a_count_on_a_replica_is_no_write(master, pair):
    both = pair()
    master.send("SELECT 0; PFADD visitors a b", *both)
    for replica in both:
        assert call(replica, "PFCOUNT", "visitors") == call(replica, "EVAL", "return redis.call('PFCOUNT', KEYS[1])", 1, "visitors") == 2
    master.crash()
    assert fail_over(*both) == CONTINUED


def test_a_full_cache_is_continued(start):
    old, new, other = (start(kind, maxmemory="6mb", maxmemory_policy="allkeys-lru") for kind in ("one_shard", "four_shards", "one_shard"))
    for replica in new, other:
        call(replica, "REPLICAOF", "127.0.0.1", old.port)
        await_link(replica, "up")
    wire = old.wire()
    for batch in range(60):
        wire.pipeline([["SET", f"{batch}:{i}", os.urandom(4000)] for i in range(50)])
    assert wire("WAIT", 2, 60000) == 2 and info(old, "stats")["evicted_keys"] != "0"
    assert contents(new) == contents(other) == contents(old)
    call(new, "CONFIG", "SET", "maxmemory", 0)
    assert fail_over(new, other) == CONTINUED


def test_a_replica_returns_freed_memory(start):
    old, replica = start("one_shard"), start("one_shard")
    call(replica, "REPLICAOF", "127.0.0.1", old.port)
    await_link(replica, "up")
    wire = old.wire()
    for batch in range(60):
        wire.pipeline([["SET", f"{batch}:{i}", os.urandom(10000)] for i in range(100)])
    assert wire("WAIT", 1, 60000) == 1
    await_event("it is measured", lambda: int(info(replica, "memory")["node_memory_used"]) > 60 << 20, every=0.1)
    wire("FLUSHALL")
    await_event("it is returned", lambda: int(info(replica, "memory")["node_memory_used"]) < 45 << 20, every=0.1)


# ---- no prefix, or not certainly -------------------------------------------------------------------


def write_locally(master, node, _both):
    node.wire().pipeline([["CONFIG", "SET", "replica-read-only", "no"], ["SET", "local", 1], ["CONFIG", "SET", "replica-read-only", "yes"]])
    master.crash()


def write_after_the_link(master, node, both):
    master.crash()
    write_locally(master, node, both)


def evict(master, node, both):
    call(node, "CONFIG", "SET", "maxmemory-policy", "allkeys-random", "maxmemory", 1)
    master.send("SET more 1", *both)
    await_event("it evicts", lambda: info(node, "stats")["evicted_keys"] != "0")
    call(node, "CONFIG", "SET", "maxmemory", 0)
    call(node, "CONFIG", "RESETSTAT")
    master.crash()


def skip_a_command(master, _node, both):
    master.send("SELECT 9; SET high 1", *both)
    master.crash()


def crash_a_worker(master, node, _both):
    master.crash()
    node.expect_errors("SIGABRT", "worker 0", "shard 0")
    node.await_successor(node.kill("worker", 0, signal.SIGABRT)[0])


def kill_the_follower(master, node, _both):
    master.listener.shutdown(socket.SHUT_RDWR)
    os.kill(node.status()["replica"]["pid"], signal.SIGKILL)
    master.crash()


def restart(master, node, _both):
    master.crash()
    assert node.stop() == 0
    node.start_again()


@pytest.mark.parametrize("event", [write_locally, write_after_the_link, evict, skip_a_command, crash_a_worker, kill_the_follower, restart])
@pytest.mark.parametrize("which", [0, 1], ids=["promoted", "other"])
def test_a_doubtful_copy_is_not_continued(master, pair, event, which):
    both = pair(settings=[{"appendonly": "yes", "databases": 8 if i == which else 16} for i in range(2)])
    event(master, both[which], both)
    if event is skip_a_command and which == 1:
        call(both[0], "REPLICAOF", "NO", "ONE")
        both[0].wire().pipeline([["SELECT", 9], ["DEL", "high"]])
    is_in_feed = event is write_after_the_link and which == 0  # so it is part of the new master's history
    assert fail_over(*both) == (CONTINUED if is_in_feed else COPIED)


@pytest.mark.parametrize("kinds", ["one_shard one_shard", "one_shard redis", "redis one_shard"])
def test_a_replica_that_is_ahead_by_a_write_is_copied(master, pair, kinds):
    new, other = pair(kinds)
    master.send("INCR n; PING", other)
    master.crash()
    assert fail_over(new, other) == COPIED


def test_a_replica_behind_the_backlog_is_copied(master, pair):
    new, other = pair(settings=({"repl_backlog_size": "16kb"}, {}))
    master.send(";".join(["APPEND text " + "x" * 1000] * 40), new)
    assert fail_over(new, other) == COPIED


@pytest.mark.parametrize("kinds", ["one_shard redis", "redis one_shard"])
@pytest.mark.parametrize("has_other_got_it", [True, False])
def test_a_transaction_that_a_redis_may_have_discarded_is_not_built_on(master, pair, kinds, has_other_got_it):
    new, other = pair(kinds, [{"rename-command HSET": "other"} if kind == "redis" else {} for kind in kinds.split()])
    master.send(TEST, new, *[other] * has_other_got_it)
    master.crash()
    call(new, "REPLICAOF", "NO", "ONE")
    call(other, "REPLICAOF", "127.0.0.1", new.port)
    await_event("it is copied", lambda: syncs(new)[0] == 1, every=0.02)
    assert_follows(other, new)


def test_a_write_before_the_new_masters_answer_is_noticed(master, pair):
    new, other = pair(settings=({}, {"replica_read_only": "no"}))
    master.crash()
    call(new, "REPLICAOF", "NO", "ONE")
    (worker,) = (role["pid"] for role in new.status()["roles"] if role["role"] == "worker")
    os.kill(worker, signal.SIGSTOP)
    try:
        call(other, "REPLICAOF", "127.0.0.1", new.port)
        await_event("it has asked", lambda: b"cmd=psync" in call(new, "CLIENT", "LIST"))
        call(other, "SET", "local", 1)
    finally:
        os.kill(worker, signal.SIGCONT)
    assert assert_follows(other, new) == (1, 1)
