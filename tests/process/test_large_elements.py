"""One element that is larger than the free memory: every way of copying it stays within node-memory."""
import contextlib
import os
import re
import resource
import signal

import pytest
import redis

from cluster import write_unsent
from harness import TOOLS, await_event, long_or_short, process_state
from memory_watch import MemoryWatch
from support.failover import primary_of, try_call
from support.memory import measure
from support.state_sync import await_empty_spill_files, pause_causes

MIB = 1 << 20
LIMIT, ELEMENT = 80 * MIB, 40 * MIB
ROOMY = {"node_memory": "1gb", "maxmemory": 0, "peer_backlog_size": "1mb", "cluster_audit_interval": 0, "enable_debug_command": "yes"}
MODES = {"eventual": {"writers": "any"}, "primary": {"writers": "primary", "failover_quorum": 1},
         "causal": {"writers": "any", "consistency": "causal"}, "strong": {"consistency": "strong"}}
# The command that stores E under the name N.
WRITES = {"list": "RPUSH q E", "hash": "HSET q N E", "set": "SADD q E", "zset": "ZADD q 1 E", "stream": "XADD q * N E", "string": "SET q E"}


def write(node, kind, name, element):
    return node.redis.execute_command(*({"N": name, "E": element}.get(word, word) for word in WRITES[kind].split()))


def fill(node, kind, letter="x"):
    """Samples of the value miss the large element among the others."""
    for i in range(40):
        write(node, kind, i, f"small {i}")
    write(node, kind, "large", letter * ELEMENT)


def digest(node):
    with contextlib.suppress(redis.RedisError):
        return node.redis.execute_command("DEBUG", "DIGEST")
    return None


def await_copy(source, node, seconds=60):
    expected = digest(source)
    assert expected
    await_event("it has the data", lambda: digest(node) == expected, seconds, every=0.2)


def lower_limit(node, limit=LIMIT):
    await_event("the buffers of the write are returned", lambda: node.redis.info("memory")["node_memory_used"] < limit * 0.85, every=0.1)
    measure(node, limit)


@contextlib.contextmanager
def within_limit(*nodes, limit=LIMIT):
    watch = MemoryWatch(list(nodes), every=0.02, limit=limit)
    yield
    watch.ended.set()
    watch.join()
    assert [watch.peaks[node] // MIB for node in nodes if not 0 < watch.peaks[node] < limit] == []


def start_pair(make_mesh, mode):
    """Returns the writer and another node. A third one keeps the majority in strong mode."""
    mesh = make_mesh([1] * (3 if mode == "strong" else 2), **ROOMY, **MODES[mode])
    source = primary_of(mesh) if mode in ("primary", "strong") else mesh[0]
    return source, next(node for node in mesh if node is not source)


def stop_to_return_small(node):
    assert node.stop() == 0
    node.settings["node_memory"] = LIMIT


@pytest.mark.real_time("memory")
@pytest.mark.parametrize("mode, kind", long_or_short(
    [(mode, kind) for mode in MODES for kind in WRITES],
    [("eventual", "set"), ("eventual", "stream"), ("primary", "hash"), ("primary", "string"), ("causal", "zset"), ("strong", "list")]))
def test_a_copy_needs_no_memory_on_either_side(make_mesh, mode, kind):
    source, node = start_pair(make_mesh, mode)
    stop_to_return_small(node)
    fill(source, kind)
    lower_limit(source)
    with within_limit(source, node):
        node.start()
        await_copy(source, node)
    await_empty_spill_files(node)


@pytest.mark.real_time("memory")
@pytest.mark.parametrize("kind, has_own_writes", long_or_short([(kind, own) for kind in ("list", "hash", "stream") for own in (False, True)],
                                                               [("list", True), ("hash", False)]))
def test_a_comparison_needs_no_memory_on_either_side(make_mesh, kind, has_own_writes):
    """The node has a part of the value, and no room for that twice. A hash gets a new value for its large field."""
    source, node = start_pair(make_mesh, "eventual")
    fill(source, kind, "o")
    await_copy(source, node)
    stop_to_return_small(node)
    if kind != "hash" or has_own_writes:
        source.redis.delete("q")
    write(source, kind, "other" if has_own_writes else "large", "x" * ELEMENT)
    lower_limit(source)
    with within_limit(source, node):
        gossip = source.pid("gossip")
        os.kill(gossip, signal.SIGSTOP)
        node.start()
        if has_own_writes:
            await_event("it takes a write", lambda: try_call(node, "SET", "{q}own", 1) == "OK")
        os.kill(gossip, signal.SIGCONT)
        await_event("the source has it", lambda: source.redis.exists("{q}own") == has_own_writes, every=0.05)
        await_copy(source, node)


def commands_with(elements, commands):
    return [[re.sub(r"\b[OE]\b", lambda name: elements[name[0]], word) for word in command.split()] for command in commands.split(";")]


# The commands before and during a partition. O and E are two large elements.
CHANGES = {"set add": ("SADD q 1", "SADD q E"), "set remove": ("SADD q O", "SREM q O"), "set replace": ("SADD q O", "SREM q O; SADD q E"),
           "zset add": ("ZADD q 1 1", "ZADD q 1 E"), "zset score": ("ZADD q 1 O", "ZADD q 2 O"), "hash name": ("HSET q 1 1", "HSET q E 1"),
           "hash replace": ("HSET q f O; EXPIRE q 99999", "HSET q f E"), "hash add": ("HSET q 1 1", "HSET q f E"),
           "list add": ("RPUSH q 1", "RPUSH q E"), "stream add": ("XADD q * f 1", "XADD q * f E"),
           "list set": ("RPUSH q 1 O 2", "LSET q 1 E"), "list set elsewhere": ("RPUSH q 1; RPUSH {q}2 O", "DEL {q}2; LSET q 0 E"),
           "list around": ("RPUSH q" + " 1 2" * 100 + " O", "LREM q 0 1"), "list replace": ("RPUSH q 1 O", "RPOP q; LPUSH q E"),
           "string replace": ("SET q O", "SET q E"), "zset replace": ("ZADD q 1 O", "ZREM q O; ZADD q 1 E"),
           "stream replace": ("XADD q * f O", "XADD q MAXLEN 1 * f E"), "type replace": ("RPUSH q O", "SET q E"),
           "json replace": ('JSON.SET q $ {"f":"O"}', 'JSON.SET q $.f "E"'), "json new": ('JSON.SET q $ ["O"]', 'JSON.SET q $ ["E"]'),
           "json name": ("JSON.SET q $ {}", 'JSON.MERGE q $ {"E":[1,2]}'), "json new name": ("SET {q}2 1", 'JSON.SET q $ {"a":1,"E":{"b":1}}'),
           "json below name": ('JSON.SET q $ {"O":[1,2]}', "JSON.ARRAPPEND q $.* 3; JSON.NUMINCRBY q $.*[0] 1"),
           "json replace name": ('JSON.SET q $ {"a":{"O":1}}', 'JSON.SET q $.a {"E":1}'),
           "key name": ("SET {q}2 1", "HSET {q}E f " + "v" * 100)}


@pytest.mark.real_time("memory")
@pytest.mark.parametrize("change, mib", long_or_short(
    [(change, 36) for change in CHANGES] + [(change, 130) for change in ("hash add", "list add", "stream add")] + [("list add", 66), ("set add", 260)],
    [("set replace", 36), ("hash replace", 36), ("list add", 66), ("list set", 36), ("json below name", 36)]))
def test_a_large_element_is_merged_with_the_receivers_writes(make_mesh, change, mib):
    """The partition does not fit twice. 66 MiB exceed a whole delta, and 130 MiB any other message between peers.
    A query has the name of a member, whatever its length."""
    source, node = mesh = make_mesh([1, 1], relayed=True, writers="any", **{**ROOMY, "node_memory": "4gb"})
    copies = 2 if change == "key name" else 1  # its metadata has the name too
    limit, elements = (copies * mib + 39) * MIB * 8 // 7, {"O": "o" * (mib - 1) * MIB, "E": "x" * mib * MIB}
    before, during = (commands_with(elements, commands) for commands in CHANGES[change])
    source.redis.set("{q}ballast", "b" * 16 * MIB)
    for command in before:
        source.redis.execute_command(*command)
    await_copy(source, node)
    mesh.partition([source], [node])
    for command in during:
        write_unsent(source, *command)
    write_unsent(node, "SET", "{q}own", 1)
    for member in mesh:
        lower_limit(member, limit)
    with within_limit(source, node, limit=limit):
        mesh.heal()
        await_event("the source has the node's write", lambda: try_call(source, "EXISTS", "{q}own") == 1, max(60, 2 * mib), every=0.05)
        if change == "key name":  # DEBUG DIGEST copies the names of keys
            await_event("the node has the key", lambda: try_call(node, "DBSIZE") == 4, every=0.05)
        else:
            await_copy(source, node, max(60, 2 * mib))
    assert not pause_causes(source) | pause_causes(node)


REMOVED = {"set": ("SADD q 1 O", "SREM q O"), "zset": ("ZINCRBY q 1 O; ZADD q 1 1", "ZREM q O"), "hash name": ("HSET q 1 1 O 1", "HDEL q O"),
           "hash value": ("HSET q f O", "HSET q f 1"), "list": ("RPUSH q 1 O", "RPOP q"), "string": ("SET q O", "SET q 1"),
           "stream": ("XADD q * f O", "XADD q MAXLEN 1 * f 1"), "json": ('JSON.SET q $ {"f":"O"}', "JSON.SET q $.f 1"),
           "json name": ('JSON.SET q $ {"a":{"O":1}}', "JSON.SET q $.a 1"), "whole set": ("SADD q 1 O", "DEL q")}


@pytest.mark.real_time("memory")
@pytest.mark.parametrize("kind", long_or_short(list(REMOVED), ["set", "stream"]))
def test_a_removed_element_needs_no_room_when_a_peer_still_has_it(make_mesh, kind):
    """The peer cannot catch up first, because it has no room for the new string."""
    node, peer = mesh = make_mesh([1, 1], relayed=True, writers="any", **ROOMY)
    before, during = (commands_with({"O": "o" * 20 * MIB}, commands) for commands in REMOVED[kind])
    for command in before:
        node.redis.execute_command(*command)
    await_copy(node, peer)
    mesh.partition([node], [peer])
    for command in *during, ("SET", "{q}new", "n" * 58 * MIB):
        write_unsent(node, *command)
    write_unsent(peer, "SET", "{q}own", 1)
    lower_limit(node, 90 * MIB)
    lower_limit(peer, 68 * MIB)
    with within_limit(node, limit=90 * MIB):
        mesh.heal()
        await_event("the node has the peer's write", lambda: "is paused" in node.log() or try_call(node, "EXISTS", "{q}own") == 1, every=0.05)
    assert "is paused" not in node.log()


@pytest.mark.real_time("memory")
def test_recovery_replaces_an_element_that_does_not_fit_twice(make_cluster):
    node = make_cluster(shards=1, appendonly="yes", node_memory="1gb", maxmemory=0, enable_debug_command="yes", auto_aof_rewrite_percentage=0)
    node.redis = node.client()
    fill(node, "list", "o")
    node.redis.lset("q", -1, "x" * (ELEMENT + MIB))
    expected = digest(node)
    assert node.stop() == 0
    node.settings["node_memory"] = LIMIT
    with within_limit(node):
        node.start_again()
        node.await_all_up()
    node.redis = node.client()
    assert digest(node) == expected


def test_a_value_changes_below_a_long_name(make_cluster):
    """The value becomes a node of its own, and a part of the name's text again."""
    node = make_cluster(shards=1, node_memory="1gb", maxmemory=0, enable_debug_command="yes", core_dump="no", worker_crash="verify")
    node.expect_errors(r"worker\W0")
    client = node.redis = node.client()
    name = "x" * 40000
    client.execute_command("JSON.SET", "q", "$", f'{{"a":1,"{name}":[1],"z":2}}')
    for length in 1, 2030, 2040, 5000, 3:
        value = f'["{"v" * length}"]'
        assert client.execute_command("JSON.SET", "q", f"$.{name}", value) == "OK"
        assert client.execute_command("JSON.ARRAPPEND", "q", "$.*", 1234) == [None, 2, None]
        assert client.execute_command("JSON.GET", "q", "$.*") == f"[1,{value[:-1]},1234],2]"
    before = digest(node)
    node.await_successor(node.kill("worker", 0, signal.SIGSEGV)[0])  # which verifies the arena
    assert digest(node) == before


@pytest.mark.real_time("memory")
def test_an_answer_for_a_peer_that_has_left_needs_no_memory(make_mesh):
    source, node = start_pair(make_mesh, "eventual")
    fill(source, "hash", "o")
    await_copy(source, node)
    stop_to_return_small(node)
    write(source, "hash", "large", "x" * ELEMENT)
    lower_limit(source)
    source.redis.config_set("worker-frozen-ms", 0)
    await_empty_spill_files(source)
    worker, (spill,) = source.pid("worker"), source.directory.glob("wal/*/spill")
    sent = source.peer(node.node_id)["states_sent"]
    with within_limit(source):
        node.launch()
        # The earlier answers have only digests, and take less. A slow poll can miss the last one.
        await_event("the worker makes the answer",
                    lambda: spill.stat().st_size > 4 * ELEMENT or source.peer(node.node_id).get("states_sent", 0) > sent, every=0.002)
        os.kill(worker, signal.SIGSTOP)
        node.crash()
        await_event("the link has closed", lambda: source.cluster_status()["connected_peers"] == 0)
        os.kill(worker, signal.SIGCONT)
        await_empty_spill_files(source)


@pytest.mark.real_time("memory")
def test_a_member_that_fits_in_no_query_is_copied(make_mesh):
    source, node = start_pair(make_mesh, "primary")
    fill(source, "set", "o")
    await_copy(source, node)
    stop_to_return_small(node)
    source.redis.delete("q")
    fill(source, "set")
    lower_limit(source)
    with within_limit(source, node):
        node.start()
        await_copy(source, node)


def assert_recovers_alone(source, node):
    expected = digest(source)
    assert source.redis.set("last", 1) and source.redis.delete("last")
    assert source.redis.execute_command("WAIT", 1, 50000) == 1
    assert source.stop() == 0 and node.stop() == 0
    with within_limit(node):
        node.start()
        await_event("it has recovered", lambda: digest(node) == expected, every=0.2)


@pytest.mark.real_time("memory")
def test_a_running_checkpoint_follows_the_copy(make_mesh):
    source, node = start_pair(make_mesh, "eventual")
    source.redis.set("a", "a" * 4 * MIB)  # its partition comes after the queue's
    await_copy(source, node)
    node.settings["node_memory"] = LIMIT
    lower_limit(node)
    node.redis.config_set("checkpoint-rate", "20kb")
    node.redis.bgrewriteaof()
    await_event("the checkpoint has reached the string", lambda: node.redis.info("persistence")["current_save_perc"] > 0, every=0.05)
    node.redis.config_set("checkpoint-rate", 1)  # a step that is due during the copy would grow with it, and finish the string
    with within_limit(node):
        write_unsent(source, "RPUSH", "q", "x" * ELEMENT)
        await_copy(source, node)
        assert node.redis.info("persistence")["aof_rewrite_in_progress"] == 1
        node.redis.config_set("checkpoint-rate", 0)
        await_event("it ends", lambda: "checkpoint complete" in node.log(), every=0.05)
    assert_recovers_alone(source, node)


@pytest.mark.real_time("memory")
@pytest.mark.parametrize("writer", ["successor", "escrow"])
def test_a_spilled_frame_outlives_its_worker(make_mesh, tmp_path, writer):
    source, node = start_pair(make_mesh, "eventual")
    stop_to_return_small(node)
    state = tmp_path / "state"
    state.write_text("l")  # stalled_disk.c
    node.environment = {"LD_PRELOAD": str(TOOLS / "stalled_disk.so"), "BULKHEAD_FAULTY_DIR": str(node.directory), "BULKHEAD_DISK_STATE": str(state)}
    node.settings["auto_aof_rewrite_percentage"] = 0
    node.start()
    write_unsent(source, "RPUSH", "q", "x" * ELEMENT)
    await_event("the frame waits", lambda: node.redis.info("persistence")["aof_buffer_length"] > ELEMENT, every=0.02)
    worker, _ = node.kill("worker", 0, signal.SIGSTOP)
    await_event("it is stopped", lambda: process_state(worker["pid"]) == "T")
    with open(state, "r+") as file:
        file.write("g")
    if writer == "escrow":
        node.process.terminate()
        await_event("it gets no successor", lambda: node.log().count("stopping the workers") == 2)
    node.kill_slot(worker)
    if writer == "escrow":
        node.process.wait()
        assert "the end of its WAL is now synced" in node.log()
        assert sum(path.stat().st_size for path in node.directory.glob("wal/*/*.log")) > ELEMENT
        node.start()
    await_copy(source, node)
    await_empty_spill_files(node)
    assert_recovers_alone(source, node)
    assert "incomplete write" not in node.log()


@pytest.mark.real_time("memory")
def test_recovery_copies_an_unsynced_frame_to_the_next_file(make_mesh):
    node, = make_mesh([1], **ROOMY, auto_aof_rewrite_percentage=0)
    write(node, "list", None, "x" * ELEMENT)
    expected = digest(node)
    await_event("it is written", lambda: node.redis.info("persistence")["aof_buffer_length"] == 0)
    node.crash()
    node.settings["node_memory"] = LIMIT
    with within_limit(node):
        node.start()
        await_event("it has recovered", lambda: digest(node) == expected, every=0.2)


@pytest.mark.real_time("memory")
def test_a_copy_waits_while_neither_disk_nor_memory_has_room(make_mesh):
    source, node = start_pair(make_mesh, "eventual")
    lower_limit(node)
    worker = node.pid("worker")
    resource.prlimit(worker, resource.RLIMIT_FSIZE, (8 * MIB, resource.RLIM_INFINITY))
    with within_limit(node):
        write_unsent(source, "RPUSH", "q", "x" * ELEMENT)
        await_event("replication pauses", lambda: "is paused" in node.log(), every=0.05)
        resource.prlimit(worker, resource.RLIMIT_FSIZE, (resource.RLIM_INFINITY,) * 2)
        await_copy(source, node)


@pytest.mark.real_time("memory")
@pytest.mark.parametrize("appendonly, kind", [("yes", "list"), ("no", "stream")])
def test_checkpoints_exports_and_recovery_need_no_memory(make_cluster, tmp_path, appendonly, kind):
    node = make_cluster(shards=1, appendonly=appendonly, node_memory="1gb", maxmemory=0, enable_debug_command="yes")
    node.redis = node.client()
    fill(node, kind)
    expected = digest(node)
    lower_limit(node)
    with within_limit(node):
        if appendonly == "yes":
            node.ctl("checkpoint")
        node.ctl("export", tmp_path / "dump.rdb")
        assert (tmp_path / "dump.rdb").stat().st_size > 0
        if appendonly == "yes":
            assert node.stop() == 0
            node.settings["node_memory"] = LIMIT
            node.start_again()
            node.await_all_up()
            node.redis = node.client()
        assert digest(node) == expected
