"""A command that only removes data runs on a full node, and needs little memory beside its reply (ADR 188)."""
import resource
import signal

import pytest

from cluster import await_equal
from harness import await_event, descriptors, long_or_short
from memory_watch import MemoryWatch
from support.exports import contents, loaded, run_exporter
from support.failover import try_call
from support.long_commands import call_ascii, strings_of
from support.memory import OOM_NODE, measure
from support.processes import kill_all
from support.replies import answer_of
from support.service_manager import make_rng
from support.state_sync import await_empty_spill_files, state_syncs
from support.traffic import MODES, assert_same, items, record_traffic, run, start, traffic
from support.unsent_writes import files

MIB = 1 << 20
WIDE = items(200, 100000)
LATER_MS = 4102444800000


def scored(members, score=lambda i: i):
    return [word for i, member in enumerate(members) for word in (score(i), member)]


def leave_room(node, room):
    measure(node, (measure(node, 511 * MIB) + room) * 100 // 97)


def leave_exact_room(node, room):
    """The WAL's buffer of 16 MiB is returned only under a low limit, and would add to the room."""
    leave_room(node, 8 * MIB)
    await_event("the buffer is returned", lambda: node.status()["memory"]["shardpages"] < 4 * MIB, every=0.05)
    measure(node, (node.status()["memory"]["used"] + room) * 100 // 97)


def wal_bytes(node):
    return node.client().info("persistence")["aof_current_size"]


def digest(node):
    return node.client().execute_command("DEBUG", "DIGEST")


def make_node(make_cluster, **settings):
    return make_cluster(**{"shards": 1, "maxmemory": 0, "node_memory": "512mb", "appendonly": "yes", "enable_debug_command": "yes",
                           "auto_aof_rewrite_percentage": 0, **settings})


def test_ranges_go_on_a_full_node(make_cluster):
    node = make_node(make_cluster, notify_keyspace_events="EAn")
    client, members = node.client(), sorted(WIDE + [member + "+" for member in WIDE])
    for member in members:
        client.zadd("k", {member: 0})
    client.pexpireat("k", LATER_MS)
    leave_room(node, 8 * MIB)
    before = wal_bytes(node)
    with node.client().pubsub() as events:
        events.psubscribe("*")
        events.get_message(timeout=60)
        assert client.zremrangebyrank("k", 5, 104) == 100
        assert client.pipeline().zremrangebylex("k", f"[{members[300]}", f"({members[395]}").zcard("k").execute() == [95, 205]
        assert client.eval("return redis.call('ZREMRANGEBYRANK', KEYS[1], 10, 109)", 1, "k") == 100
        client.publish("end", "")
        names = iter(lambda: events.get_message(timeout=60)["channel"].rpartition(":")[2], "end")
        assert list(names) == ["zremrangebyrank", "zremrangebylex", "zremrangebyrank"]
    client.config_set("node-memory", "512mb")
    assert node.stop() == 0
    node.start_again()
    assert wal_bytes(node) < before + MIB
    client = node.client()
    assert client.zrange("k", 0, -1) == members[:5] + members[105:110] + members[210:300] + members[395:]
    assert client.execute_command("PEXPIRETIME", "k") == LATER_MS
    assert client.zremrangebyscore("k", 0, 0) == 105 and client.dbsize() == 0


def test_every_removal_runs_above_the_last_limit(make_cluster):
    """The key's name would make the WAL records of 5,000 short members take 10 MB."""
    node, long_name = make_node(make_cluster, shards=2), "z" * 2000
    client = node.client()
    client.response_callbacks.clear()
    for words in (("RPUSH", "l", *range(3000)), ("SADD", "s", *range(3000)), ("ZADD", long_name, *scored(range(12000))),
                  ("HSET", "h", *range(3000)), ("JSON.SET", "j", "$", str([list(range(3000))] * 3)), ("XADD", "x", "*", "f", "v")):
        client.execute_command(*words)
    for i in range(100):
        client.set(f"other:{i}", WIDE[0] * 4)
    measure(node, 24 * MIB)
    await_event("the workers know", lambda: all(answer_of(client, "PERSIST", key) == OOM_NODE for key in ("l", "s", long_name)), every=0.02)
    removals = [("LPOP", "l", 10), ("RPOP", "l"), ("BLPOP", "none", "l", 1), ("BRPOP", "l", 1), ("LMPOP", 1, "l", "LEFT"), ("LREM", "l", 0, 100),
                ("BLMPOP", 1, 1, "l", "RIGHT"), ("LTRIM", "l", 100, -100), ("SPOP", "s", 10), ("ZPOPMIN", long_name, 10),
                ("ZREMRANGEBYRANK", long_name, 0, 4999), ("HDEL", "h", *range(1000)), ("SREM", "s", *range(1000)), ("XTRIM", "x", "MAXLEN", 0),
                ("JSON.ARRTRIM", "j", "$[0]", 5, 10), ("JSON.CLEAR", "j", "$[1]"), ("JSON.DEL", "j", "$[2]")]
    for words in removals:
        client.execute_command(*words)
    pipe = client.pipeline()
    for words in removals:
        pipe.execute_command(*words)
    pipe.execute()
    assert (client.llen("l"), client.zcard(long_name), client.hlen("h")) == (2571, 1980, 1000)


def test_many_short_members_need_little_undo_and_come_back_on_a_rollback(make_cluster):
    node = make_node(make_cluster)
    client, count = node.client(), 150000
    for first in range(0, count, 10000):
        client.zadd("k", {i: i * 7919 % count for i in range(first, first + 10000)})
    before = digest(node)
    client.execute_command("DEBUG", "UNDO-BYTES", 4000)
    with pytest.raises(Exception, match="too many elements"):
        client.zremrangebyscore("k", 1000, 99999)
    client.execute_command("DEBUG", "UNDO-BYTES", 4 * MIB)
    assert digest(node) == before
    assert client.zremrangebyscore("k", 1000, 16999) == 16000 and client.zremrangebyscore("k", 1000, 139999) == 123000
    assert client.zadd("k", {"new": 5000}) == 1 and client.zrank("k", "new") == 1000
    node.kill("worker", 0)
    node.await_all_up()
    kept = [i for i in range(count) if not 1000 <= i * 7919 % count < 140000]
    assert client.zcard("k") == len(kept) + 1 and None not in client.zmscore("k", kept) and client.zscore("k", 1) is None
    assert "COLD START" not in node.log()


def test_the_exporter_applies_a_range_to_each_slice(make_cluster, tmp_path):
    node = make_node(make_cluster)
    client = node.client()
    client.execute_command("ZADD", "k", *scored(items(3000, 1000), lambda i: i // 7))
    client.pexpireat("k", LATER_MS)
    assert client.zremrangebyrank("k", 1, 1500) == 1500 and client.zremrangebyrank("k", 100, 1400) == 1301
    expected = contents(node)
    assert node.stop() == 0
    assert loaded(make_node(make_cluster), tmp_path / "x.rdb", run_exporter(node.directory)) == expected


@pytest.mark.parametrize("has_room", [True, False], ids=["listed", "rewritten"])
def test_a_running_checkpoint_follows_a_range(make_cluster, has_room):
    node = make_node(make_cluster, checkpoint_rate="1mb")
    client = node.client()
    for i, member in enumerate(WIDE):
        client.zadd("k", {member: i})
    if not has_room:
        leave_room(node, 8 * MIB)
    client.bgrewriteaof()
    await_event("it has some members", lambda: any(f.stat().st_size > 200000 for f in node.directory.glob("wal/*/checkpoint.new")), every=0.02)
    assert client.zremrangebyscore("k", 10, 169) == 160
    finish_and_restart(node)
    assert node.client().zrange("k", 0, -1) == WIDE[:10] + WIDE[170:]


def push(client, elements):
    for first in range(0, len(elements), 10000):
        call_ascii(client, "RPUSH", "k", *elements[first:first + 10000])


def add(client, members):
    for first in range(0, len(members), 10000):
        call_ascii(client, "SADD", "k", *members[first:first + 10000])


def start_checkpoint(node):
    """It stays within the value until finish_and_restart()."""
    node.client().config_set("checkpoint-rate", "20mb")
    node.client().bgrewriteaof()
    await_event("it has some elements", lambda: any(f.stat().st_size > 2 * MIB for f in node.directory.glob("wal/*/checkpoint.new")), every=0.01)
    node.client().config_set("checkpoint-rate", "100kb")


def finish_and_restart(node):
    client, before = node.client(), digest(node)
    client.config_set("checkpoint-rate", 0)
    await_event("no checkpoint runs", lambda: not client.info("persistence")["aof_rewrite_in_progress"], every=0.02)
    assert client.info("persistence")["aof_last_bgrewrite_status"] == "ok"
    client.config_set("node-memory", "512mb")
    assert node.stop() == 0
    node.start_again()
    assert digest(node) == before


JOB = "j" * 20
# Lists, from which all but one JOB go.
QUEUES = {"a run": ["first"] + [JOB] * 1000000 + ["last"], "scattered": ["x", JOB, JOB, JOB] * 300000}


@pytest.mark.parametrize("has_checkpoint", [False, True], ids=["idle", "checkpoint"])
@pytest.mark.parametrize("shape, sign", [("a run", 1), ("scattered", -1)])
def test_lrem_needs_no_memory_for_what_it_removes(make_cluster, shape, sign, has_checkpoint):
    node, elements = make_node(make_cluster), QUEUES[shape]
    client, count = node.client(), elements.count(JOB) - 1
    push(client, elements)
    if has_checkpoint:
        start_checkpoint(node)
    leave_room(node, 8 * MIB)
    assert client.lrem("k", sign * count, JOB) == count
    finish_and_restart(node)
    assert strings_of(node, "LRANGE", "k", 0, -1) == (["first", JOB, "last"] if shape == "a run" else ["x", JOB] + ["x"] * 299999)


@pytest.mark.parametrize("has_checkpoint", [False, True], ids=["idle", "checkpoint"])
@pytest.mark.parametrize("size, count", [(20, 200000), (1000, 6000)])
def test_spop_needs_little_more_than_its_reply(make_cluster, size, count, has_checkpoint):
    """The reply has 6 MB, and needs three times that."""
    node, members = make_node(make_cluster), [str(i).rjust(size, "m") for i in range(2 * count)]
    client = node.client()
    add(client, members)
    client.pexpireat("k", LATER_MS)
    if has_checkpoint:
        start_checkpoint(node)
    leave_room(node, 30 * MIB)
    popped = strings_of(node, "SPOP", "k", count)
    finish_and_restart(node)
    client = node.client()
    assert len(popped) == count and sorted(popped + strings_of(node, "SMEMBERS", "k")) == sorted(members)
    assert client.execute_command("PEXPIRETIME", "k") == LATER_MS


@pytest.mark.parametrize("words", [("SPOP", "k", 199), ("SPOP", "k", 200), ("LPOP", "k", 200), ("RPOP", "k", 200), ("ZPOPMIN", "k", 200),
                                   ("LMPOP", 1, "k", "LEFT", "COUNT", 200), ("BZMPOP", 1, 1, "k", "MAX", "COUNT", 200)], ids=str)
def test_the_error_names_a_reply_that_does_not_fit(make_cluster, words):
    node = make_node(make_cluster)
    client = node.client()
    for member in WIDE:
        client.execute_command(*(("SADD", "k") if words[0] == "SPOP" else ("ZADD", "k", 0) if "Z" in words[0] else ("RPUSH", "k")), member)
    before = digest(node)
    leave_exact_room(node, 8 * MIB)
    assert answer_of(client, *words) == OOM_NODE + " The reply does not fit: remove less at a time."
    assert digest(node) == before


@pytest.mark.real_time("memory")
@pytest.mark.parametrize("store, remove, in_multi", [
    ("RPUSH k # next", "LPOP k", False), ("RPUSH k #", "BRPOP k 0", False), ("RPUSH k # next", "LPOP k", True), ("SET k #", "GETDEL k", False),
    ("SADD k #", "SPOP k", False), ("ZADD k 1 # 2 next", "ZPOPMIN k", False), ("HSET k f # g next", "HGETDEL k FIELDS 1 f", False)])
def test_an_element_that_exceeds_the_free_memory_is_popped(make_cluster, store, remove, in_multi):
    node, job = make_node(make_cluster), "".join(WIDE)
    client = node.client()
    client.execute_command(*(job if word == "#" else word for word in store.split()))
    leave_exact_room(node, 8 * MIB)
    limit = node.status()["memory"]["limit"]
    watch = MemoryWatch([node], every=0.005)
    (reply,) = client.pipeline(transaction=in_multi).execute_command(*remove.split()).execute()
    watch.ended.set()
    watch.join()
    assert watch.peaks[node] < limit
    assert job in ([reply] if isinstance(reply, str) else reply)
    await_empty_spill_files(node)
    after = digest(node)
    node.kill("worker", 0, signal.SIGSEGV)
    node.expect_errors("worker 0|SIGSEGV")
    await_event("the WAL gives the same data", lambda: answer_of(client, "DEBUG", "DIGEST") == after, every=0.05)


@pytest.mark.parametrize("in_multi", [False, True], ids=["alone", "multi"])
@pytest.mark.parametrize("words", [("SPOP", "k", 150), ("LPOP", "k", 150), ("ZPOPMAX", "k", 150)], ids=str)
def test_a_reply_needs_room_only_once(make_cluster, words, in_multi):
    node = make_node(make_cluster)
    client = node.client()
    for member in WIDE:
        client.execute_command(*(("SADD", "k") if words[0] == "SPOP" else ("ZADD", "k", 0) if "Z" in words[0] else ("RPUSH", "k")), member)
    leave_exact_room(node, 24 * MIB)
    (reply,) = client.pipeline(transaction=in_multi).execute_command(*words).execute()
    assert len(set(WIDE).intersection(reply if "Z" not in words[0] else reply[::2])) == 150
    await_empty_spill_files(node)


# ---- undo records on disk ----

SCATTERED = [element for i in range(200000) for element in (JOB, str(i).rjust(100, "x"))]


def spill_files(node):
    """Without a WAL the file has no name."""
    return [fd for fd, name in descriptors(node.pid("worker")).items() if "/spill" in name]


def spill_bytes(node):
    return sum(fd.stat().st_size for fd in spill_files(node))


def await_spilled_undo(node):
    """A script that is held up counts as slow before its first command."""
    await_event("the undo records are in the file", lambda: spill_bytes(node) > 20 * MIB, every=0.02)


def used(node):
    return node.client().info("memory")["used_memory_dataset"]


@pytest.mark.real_time("memory")
@pytest.mark.parametrize("count, room, has_checkpoint", [(0, 8, False), (-150000, 8, True), (150000, -2, False)])
def test_lrem_needs_no_memory_for_what_stays(make_cluster, count, room, has_checkpoint):
    node = make_node(make_cluster)
    client = node.client()
    push(client, SCATTERED)
    if has_checkpoint:
        start_checkpoint(node)
    before = used(node)
    leave_exact_room(node, room * MIB)
    limit = node.status()["memory"]["used"] + 8 * MIB
    watch = MemoryWatch([node], every=0.005)
    assert client.lrem("k", count, JOB) == (abs(count) or 200000)
    watch.ended.set()
    watch.join()
    assert watch.peaks[node] < limit and used(node) < before - 2 * MIB
    await_empty_spill_files(node)
    finish_and_restart(node)
    expected = {0: SCATTERED[1::2], 150000: SCATTERED[1:300000:2] + SCATTERED[300000:], -150000: SCATTERED[:100000] + SCATTERED[100001::2]}
    assert strings_of(node, "LRANGE", "k", 0, -1) == expected[count]


@pytest.mark.parametrize("count", [40000, 100000])
def test_spop_needs_no_memory_for_what_stays(make_cluster, count):
    """The first takes 8 MB of undo, and the second would split the table for 10 MB."""
    node, members = make_node(make_cluster), [f"m{i}" for i in range(800000)]
    client = node.client()
    add(client, members)
    leave_exact_room(node, 7 * MIB)
    popped = client.spop("k", count)
    finish_and_restart(node)
    client = node.client()
    assert len(set(popped)) == count and client.scard("k") == 800000 - count and not any(client.smismember("k", popped))


def test_spilled_undo_rolls_back(make_cluster):
    node = make_node(make_cluster)
    client = node.client()
    push(client, SCATTERED)
    client.sadd("s", *range(100000))
    before = digest(node)
    leave_exact_room(node, 8 * MIB)
    with pytest.raises(Exception, match="OOM"):
        client.pipeline().lrem("k", -100000, JOB).spop("s", 3000).lrem("k", 0, JOB).lrange("k", 0, -1).execute()
    assert digest(node) == before
    await_empty_spill_files(node)
    assert client.pipeline().lrem("k", -100000, JOB).lrem("k", 0, JOB).lindex("k", 100000).execute() == [100000, 100000, SCATTERED[200001]]


@pytest.mark.real_time("cpu")
@pytest.mark.parametrize("appendonly", ["yes", "no"])
def test_a_successor_rolls_spilled_undo_back(make_cluster, appendonly):
    """The script keeps the transaction open. It runs again until it has ended three workers."""
    node = make_node(make_cluster, appendonly=appendonly, busy_reply_threshold=100)
    node.expect_errors("WORKERLOST")
    client = node.client()
    push(client, SCATTERED)
    before = digest(node)
    leave_exact_room(node, 8 * MIB)
    await_event("the worker has its file", lambda: spill_files(node), every=0.05)
    link = node.client().connection_pool.make_connection()
    link.send_command("EVAL", "redis.call('LREM', KEYS[1], 0, ARGV[1]) while true do end", 1, "k", JOB)
    for run_count in 1, 2, 3:
        await_event("it loops", lambda count=run_count: node.log().count("a script has been running") == count, every=0.02)
        await_spilled_undo(node)
        node.kill("worker", 0)
    with pytest.raises(Exception, match="WORKERLOST"):
        link.read_response()
    link.disconnect()
    assert digest(node) == before and "rolled back the interrupted request" in node.log() and "cold start" not in node.log().lower()
    await_event("the file is empty", lambda: spill_bytes(node) == 0)


def interrupt_removal(node):
    """Leaves a transaction open whose undo records are in the file. Returns its connection and the digest before it."""
    node.expect_errors("WORKERLOST")
    push(node.client(), SCATTERED)
    before = digest(node)
    leave_exact_room(node, 8 * MIB)
    await_event("the worker has its file", lambda: spill_files(node), every=0.05)  # a busy service manager delays that
    link = node.client().connection_pool.make_connection()
    link.send_command("EVAL", "redis.call('LREM', KEYS[1], 0, ARGV[1]) while true do end", 1, "k", JOB)
    await_event("it loops", lambda: "a script has been running" in node.log(), every=0.02)
    await_spilled_undo(node)
    return link, before


def assert_rolled_back(node, before):
    """The script runs again until it has ended three workers."""
    def digest_between_runs():
        reply = answer_of(node.client(), "DEBUG", "DIGEST")
        if reply.startswith("BUSY"):
            node.await_successor(node.kill("worker", 0)[0])
            return None
        return reply
    assert await_event("the script is given up", digest_between_runs) == before
    assert "cold start" not in node.log().lower() and "rolled back the interrupted request" in node.log()


@pytest.mark.real_time("cpu")
@pytest.mark.parametrize("appendonly, afterwards", [("no", "no"), ("no", "yes"), ("yes", "no")])
def test_spilled_undo_outlives_the_supervisor(service, appendonly, afterwards):
    node = make_node(service, appendonly=appendonly, busy_reply_threshold=100)
    link, before = interrupt_removal(node)
    kill_all(node, make_rng())
    link.disconnect()
    node.settings["appendonly"] = afterwards
    node.start_again()
    assert_rolled_back(node, before)
    await_event("the store has the new worker's file", lambda: node.manager.names().count("spill-0") == 1)
    await_event("the file is empty", lambda: spill_bytes(node) == 0)
    if afterwards != appendonly:  # the node has other files than at its first start
        assert node.stop() == 0


@pytest.mark.real_time("cpu")
def test_spilled_undo_outlives_an_upgrade(make_cluster):
    node = make_node(make_cluster, appendonly="no", busy_reply_threshold=100)
    link, before = interrupt_removal(node)
    link.disconnect()
    node.ctl("upgrade")
    assert_rolled_back(node, before)


def test_the_error_names_undo_that_fits_neither_memory_nor_disk(make_cluster):
    node = make_node(make_cluster, appendonly="no")
    client = node.client()
    push(client, SCATTERED)
    before = digest(node)
    leave_exact_room(node, 8 * MIB)
    resource.prlimit(node.pid("worker"), resource.RLIMIT_FSIZE, (8 * MIB, resource.RLIM_INFINITY))
    assert answer_of(client, "LREM", "k", 0, JOB) == OOM_NODE + " The undo log does not fit: remove less at a time."
    assert digest(node) == before and client.lrem("k", 10000, JOB) == 10000


def test_a_large_spop_is_rolled_back_and_survives_its_worker(make_cluster):
    node, members = make_node(make_cluster), [f"m{i}" for i in range(50000)]
    client = node.client()
    add(client, members)
    client.rpush("wide", *WIDE)
    before = digest(node)
    leave_room(node, 16 * MIB)
    with pytest.raises(Exception, match="OOM"):
        client.pipeline().spop("k", 20000).lrange("wide", 0, -1).execute()
    assert digest(node) == before
    first, second = client.pipeline().spop("k", 20000).spop("k", 20000).execute()
    assert 9500 < sum(int(member[1:]) < 25000 for member in first) < 10500
    node.kill("worker", 0)
    node.await_all_up()
    assert sorted([*first, *second, *client.smembers("k")]) == sorted(members) and "COLD START" not in node.log()


# ---- clusters ----

@pytest.mark.parametrize("mode", long_or_short(MODES, ["any", "strong"]))
def test_peers_follow_a_large_spop_and_lrem(make_mesh, mode):
    mesh, writer = start(make_mesh, mode)
    run(mesh, writer, ("SADD", "s", *(f"m{i}" for i in range(10000))), ("RPUSH", "l", *["x", JOB, JOB, "y", JOB] * 2000))
    run(mesh, writer, ("SPOP", "s", 5000), ("LREM", "l", 2500, JOB), ("LREM", "l", -2500, JOB), ("SADD", "s", "new"), ("LPUSH", "l", "new"))
    for key in ("s", "l"):
        assert_same(mesh, writer, key)
    assert (writer.redis.scard("s"), writer.redis.llen("l")) == (5001, 5001)


@pytest.mark.parametrize("mode", long_or_short(MODES, ["any"]))
def test_a_full_member_runs_a_scattered_lrem(make_mesh, mode):
    mesh, writer = start(make_mesh, mode)
    for first in range(0, len(SCATTERED), 20000):
        run(mesh, writer, ("RPUSH", "k", *SCATTERED[first:first + 20000]))
    leave_exact_room(writer, 12 * MIB)
    assert writer.redis.lrem("k", 0, JOB) == 200000
    writer.redis.config_set("node-memory", "512mb")
    await_equal(mesh)
    assert strings_of(writer, "LRANGE", "k", 0, -1) == SCATTERED[1::2]


@pytest.mark.parametrize("mode", long_or_short(MODES, ["any", "strong"]))
def test_peers_need_no_state_sync(make_mesh, mode):
    mesh, writer = start(make_mesh, mode, relayed=True)
    members = items(1500)
    run(mesh, writer, ("ZADD", "k", *scored(members, lambda i: i // 3)), ("ZINCRBY", "k", 1, members[7]), ("ZINCRBY", "k", 1, members[50]))
    record_traffic(mesh)
    run(mesh, writer, ("ZREMRANGEBYRANK", "k", 4, 700), ("ZADD", "k", 5, members[9]), ("ZPOPMAX", "k", 400), ("ZINCRBY", "k", 2, members[7]))
    assert_same(mesh, writer, "k")
    assert writer.redis.zcard("k") == 405 and state_syncs(mesh) == 0
    assert traffic(mesh) < MIB or mode in ("any", "causal")


@pytest.mark.parametrize("remover", ["former", "successor"])
def test_a_range_that_meets_a_write_across_a_failover(make_mesh, remover):
    mesh, old = start(make_mesh, "primary", relayed=True, appendonly="yes")
    (new,) = (node for node in mesh if node is not old)
    run(mesh, old, ("ZADD", "k", *scored(items(400))))
    removal, addition = ("ZREMRANGEBYSCORE", "k", 0, 299), ("ZADD", "k", 5, "late")
    mesh.partition([old], [new])
    assert old.redis.execute_command(*(removal if remover == "former" else addition))
    await_event("the replica takes over", lambda: try_call(new, *(addition if remover == "former" else removal)) in (1, 300), every=0.05)
    mesh.heal()
    count = 401 if remover == "former" else 100
    await_event("the unsent write is undone", lambda: try_call(old, "ZCARD", "k") == count, every=0.05)
    await_equal(mesh)
    (saved,) = files(old)
    expected = b"ZREMRANGEBYSCORE $1 k $1 0 $3 299" if remover == "former" else b"ZADD $1 k $1 5 $4 late"
    assert expected in saved.read_bytes().replace(b"\r\n", b" ") and new.redis.zcard("k") == count
