"""A shard stands still in operations that others have run, and then the server ends. The others have gone on, and
have lost nothing; the operations are whole (ADR 28)."""
import contextlib
import itertools
import os
import signal
import subprocess
import threading
import time

import pytest
import redis
from harness import BIN, await_event, cpu_seconds, long_or_short, process_state, resp, seeded
from installation import install_with_failing_worker
from power import Disk
from support.archives import archived, await_archived, now_ms, state
from support.processes import kill_everything
from support.wal import LIBRARY, MODES, checkpoints, logged, takes_writes


class Node:
    """On a disk that forgets all that it may, with programs of its own, so that a shard can be kept down."""

    def __init__(self, make_cluster, tmp_path, mode="always", programs=BIN, environment=(), rng=None, **settings):
        self.bin = tmp_path / "bin"
        self.switch = install_with_failing_worker(self.bin, 78, programs)
        self.disk = Disk(tmp_path / "node0", rng or seeded(), keeps=0.5 if rng else 0)
        self.cluster = make_cluster(programs=self.bin, environment={**self.disk.environment, **dict(environment)},
                                    shutdown_deadline_ms=500, **{**logged(mode), **settings})
        self.cluster.expect_errors(r"worker \d .*(exit 78|is held|killed by SIGKILL)", r"proxy \d .*SIGTERM")
        self.file = self.cluster.directory / "wal/escrow"
        self.here, self.there = self.cluster.keys_on(0, 6), self.cluster.keys_on(1, 6)
        self.client = self.cluster.client()

    def halt(self, shard):
        slot, _ = self.cluster.kill("worker", shard, signal.SIGSTOP)
        await_event("it has stopped", lambda: process_state(slot["pid"]) == "T")

    def refuse_workers(self):
        self.switch.touch()

    def allow_workers(self):
        self.switch.unlink(missing_ok=True)

    def hold(self, shard):
        self.refuse_workers()
        self.cluster.kill("worker", shard)
        await_event("it is held", lambda: self.cluster.slot("worker", shard)["state"] == "held")

    def send(self, *commands):
        """By a client that waits for nothing."""
        self.cluster.connect().sendall(b"".join(resp(*command) for command in commands))

    def info(self, name):
        return self.client.info("persistence")[name]

    def lose_power(self):
        kill_everything(self.cluster)
        self.disk.fail()

    def start_again(self):
        self.allow_workers()
        self.cluster.start_again()
        self.client = self.cluster.client()

    def owe(self):
        """Shard 1 has not run its half of an MSET, which counts."""
        self.client.mset({self.here[0]: 1, self.there[0]: 1})
        self.halt(1)
        self.send(["MSET", self.here[0], "2", self.there[0], "2"])
        await_event("shard 0 has run its half", lambda: self.client.get(self.here[0]) == "2")

    def is_whole(self):
        return self.client.mget(self.here[0], self.there[0]) == ["2", "2"]

    def keeps_a_later_write(self):
        """A part that ran again would overwrite it."""
        self.client.set(self.there[0], "later")
        await_event("it is synced", lambda: self.info("log_unsynced_bytes") == 0)
        self.lose_power()
        self.start_again()
        return self.client.mget(self.here[0], self.there[0]) == ["2", "later"]


@pytest.fixture
def make_node(make_cluster, tmp_path):
    return lambda *args, **options: Node(make_cluster, tmp_path, *args, **options)


@pytest.mark.parametrize("mode", MODES)
def test_the_others_go_on_and_lose_nothing(make_node, mode):
    node = make_node(mode)
    node.owe()
    node.hold(1)
    await_event("there is an escrow", lambda: node.client.incr(node.here[2]) and node.info("log_escrow_bytes"))
    node.client.set(node.here[1], "behind it")
    node.lose_power()
    node.start_again()
    assert node.is_whole() and (mode != "always" or node.client.get(node.here[1]) == "behind it")
    await_event("the escrow is removed", lambda: not node.file.exists())
    node.client.config_set("appendfsync", "always")
    assert node.keeps_a_later_write()  # the power failure brings the file back


def test_a_part_that_reached_a_peer_is_not_redone(make_mesh):
    """The power fails as soon as the peer shows the late part. A slow disk lets the network win that race."""
    mesh = make_mesh([2, 1], start=False)
    origin, peer = mesh
    disk = Disk(origin.directory, seeded(), keeps=0)
    origin.environment = {**disk.environment, "BULKHEAD_SYNC_MS": "100"}
    mesh.start()
    here, there = origin.keys_on(0, 1)[0], origin.keys_on(1, 1)[0]
    slot, _ = origin.kill("worker", 1, signal.SIGSTOP)
    await_event("it has stopped", lambda: process_state(slot["pid"]) == "T")
    origin.connect().sendall(resp("MSET", here, 1, there, 1))
    await_event("there is an escrow", lambda: origin.redis.info("persistence")["log_escrow_bytes"])
    os.kill(slot["pid"], signal.SIGCONT)
    await_event("the peer has the late part", lambda: peer.redis.get(there))
    kill_everything(origin)
    disk.fail()
    peer.redis.delete(there)  # a second write would survive this
    origin.start()
    assert {key: item.value for (_, key), item in mesh.await_converged().items()} == {here.encode(): b"1"}


@pytest.mark.parametrize("rule", ["redo", "kept", "directory", "once"])
def test_a_broken_rule_is_noticed(make_node, fault_programs, rule):
    node = make_node(programs=fault_programs, environment={"BULKHEAD_BREAK": f"escrow.{rule}"})
    node.owe()
    node.lose_power()
    node.start_again()
    assert not (node.keeps_a_later_write() if rule == "once" else node.is_whole())


def test_an_orderly_stop_does_not_wait_for_the_time_to_pass(make_node):
    node = make_node("everysec")
    node.owe()
    node.client.set(node.here[1], "behind it")
    node.hold(1)
    assert node.cluster.stop() == 0
    node.disk.fail()
    node.start_again()
    assert node.is_whole() and node.client.get(node.here[1]) == "behind it"


def test_the_log_of_a_shard_on_hold_is_saved(make_node):
    """Also where nobody waits for it, and the programs that are installed now do not fit."""
    node = make_node("no")
    node.client.set(node.there[0], "acknowledged")
    (node.bin / "bulkhead-escrow").rename(node.bin / "old")
    node.hold(1)
    await_event("it is saved", lambda: node.info("log_unsynced_bytes") == 0)
    node.lose_power()
    (node.bin / "old").rename(node.bin / "bulkhead-escrow")
    node.start_again()
    assert node.client.get(node.there[0]) == "acknowledged"


def test_a_shard_that_comes_back_runs_its_part_once(make_node):
    node = make_node()
    node.owe()
    node.cluster.kill("worker", 1, signal.SIGCONT)
    assert node.is_whole() and node.client.save()
    await_event("the escrow holds nothing any more", lambda: node.info("log_escrow_bytes") == 0)
    assert node.keeps_a_later_write()


def test_one_of_two_comes_back(make_node):
    """It needs another escrow, for the same operation."""
    node = make_node(shards=4)
    keys = [node.cluster.keys_on(shard, 1)[0] for shard in range(3)]
    node.client.mset(dict.fromkeys(keys, 1))
    node.halt(1)
    node.halt(2)
    node.send(["MSET", *(word for key in keys for word in (key, "2"))])
    await_event("there is an escrow", lambda: node.info("log_escrow_bytes"))
    node.cluster.kill("worker", 1, signal.SIGCONT)
    node.client.set(node.there[1], "behind it")
    node.lose_power()
    node.start_again()
    assert node.client.mget(*keys, node.there[1]) == ["2", "2", "2", "behind it"]


def test_who_waits_goes_down_as_well(make_node):
    node = make_node("no")
    node.owe()
    node.client.set(node.here[1], "behind it")
    node.hold(0)
    node.hold(1)
    await_event("there is an escrow", lambda: node.info("log_escrow_bytes"))
    node.lose_power()
    node.start_again()
    assert node.is_whole() and node.client.get(node.here[1]) == "behind it"


def test_only_the_operator_gives_up_parts_that_end_workers_at_a_step(make_node, fault_programs):
    node = make_node(programs=fault_programs, environment={"BULKHEAD_FAULT": "escrow.redo:1:kill"})
    node.cluster.expect_errors(r"workers died repeatedly", r"cannot start")
    node.owe()
    node.send(["MSET", node.here[0], "3", node.there[0], "3"])
    await_event("shard 0 has run its half", lambda: node.client.get(node.here[0]) == "3")
    node.lose_power()
    node.cluster.launch()
    assert node.cluster.process.wait(60) == os.EX_CONFIG and "is LOST" not in node.cluster.log()
    node.cluster.settings["recover"] = "truncate"
    node.start_again()
    assert node.cluster.log().count("is LOST: workers died") >= 2


@pytest.mark.real_time("memory")
def test_an_export_redoes_a_part_without_loading_its_shard_into_memory(make_node):
    node = make_node()
    for key in node.there[1:]:
        node.client.setrange(key, 8 << 20, "x")
    node.owe()
    node.client.set(node.here[1], "after")
    node.lose_power()
    kib = [0]
    with subprocess.Popen([BIN / "bulkhead-export", "--memory", "1000000", node.cluster.directory], stdout=subprocess.DEVNULL) as export:
        def has_ended():
            with open(f"/proc/{export.pid}/status", encoding="ascii") as status:
                kib.extend(int(line.split()[1]) for line in status if line.startswith("RssShmem"))
            return export.poll() is not None
        await_event("the export ends", has_ended, every=0.002)
    assert export.returncode == 0 and max(kib) < 20 << 10


@pytest.mark.real_time("cpu")
@pytest.mark.parametrize("way", ["start", "divide", "export"])
def test_all_kinds_of_parts(make_node, make_cluster, tmp_path, way):
    """Behind a script that never ends, and from several proxies."""
    node = make_node(proxies=2, busy_reply_threshold=600000, notify_keyspace_events="KEA")
    here, there, long = node.here, node.there, "v" * 300000
    node.client.function_load(LIBRARY)
    library = node.client.function_list()[0][1]
    node.client.mset({here[0]: 0, there[0]: 0, there[1]: "kept"})
    for db in (1, 3):
        node.cluster.client(db=db).set(there[0], db)
    node.halt(1)  # proxies hold back cross-shard requests once the script runs
    for (s,) in node.cluster.connect_to_proxies(1).values():
        s.sendall(resp("EVAL", "redis.call('SET', KEYS[1], 'never') while true do end", "1", there[1]))
    await_event("both rings begin with it", lambda: [c["cmd"] for c in node.client.client_list()].count("eval") == 2)
    for commands in ([["MSET", here[2], long, there[2], long]], [["SWAPDB", "1", "2"]],
                     [["SELECT", "3"], ["FLUSHDB"]], [["FUNCTION", "DELETE", library]]):
        before = node.info("aof_current_size")
        node.send(*commands)
        await_event("shard 0 has run its part", lambda: node.info("aof_current_size") > before)
    worker = node.cluster.kill("worker", 1, signal.SIGCONT)[0]["pid"]
    idle = cpu_seconds(worker)
    await_event("the script runs", lambda: cpu_seconds(worker) > idle + 0.1)
    node.client.set(here[3], "after")
    node.lose_power()
    if way == "export":
        subprocess.run([BIN / "bulkheadctl", "--dir", node.cluster.directory, "export", tmp_path / "x.rdb"], check=True)
        cluster = make_cluster()
        cluster.ctl("import", tmp_path / "x.rdb")
    else:
        cluster = node.cluster
        cluster.shards = 3 if way == "divide" else 2
        node.start_again()
        cluster.before = cluster.census()
    client = cluster.client()
    assert client.mget(there[:3]) == ["0", "kept", long] and client.get(here[3]) == "after"
    assert [cluster.client(db=db).get(there[0]) for db in (1, 2, 3)] == [None, "1", None]
    with pytest.raises(redis.ResponseError, match="not found"):
        client.fcall("seven", 1, there[0])


# A worker dies there; its successor is held. Whether the operation has happened.
DEATHS = [("RENAME", "fence.verdict", True), ("RENAME", "fence.decided", True), ("RENAME", "fence.committed", True),
          ("RENAME", "fence.before_decision", False), ("COPY", "fence.verdict", True)]


@pytest.mark.parametrize("command, point, has_happened", DEATHS)
def test_a_death_at_a_step_of_an_operation_with_a_home(make_node, fault_programs, command, point, has_happened):
    node = make_node(programs=fault_programs, environment={"BULKHEAD_FAULT": f"{point}:1:kill"})
    node.client.set(node.here[0], "value")
    node.refuse_workers()
    node.send([command, node.here[0], node.there[0]])
    held = await_event("one is held", lambda: [s for s in range(2) if node.cluster.slot("worker", s)["state"] == "held"])
    other = (node.there, node.here)[held[0]][1]
    node.client.set(other, "behind it")
    node.lose_power()
    node.start_again()
    assert node.client.get(other) == "behind it"
    source, target = map(node.client.get, (node.here[0], node.there[0]))  # an MGET could reach the fault point
    assert (source is None, target is not None) == (has_happened and command == "RENAME", has_happened)


@pytest.mark.parametrize("rule, found", [("", None), ("escrow.undo", "value")])
def test_a_death_at_a_step_before_the_commit_saves_nothing(make_node, fault_programs, rule, found):
    node = make_node(programs=fault_programs,
                     environment={"BULKHEAD_FAULT": "log.appended:1:kill", "BULKHEAD_BREAK": rule})
    node.refuse_workers()
    node.send(["SET", node.there[0], "value"])
    await_event("it is held", lambda: node.cluster.slot("worker", 1)["state"] == "held")
    assert node.cluster.stop() == 0
    node.start_again()
    assert node.client.get(node.there[0]) == found


def test_the_power_fails_again_at_a_step_of_the_start(make_node, fault_programs):
    node = make_node(programs=fault_programs)
    node.owe()
    node.lose_power()
    node.cluster.environment["BULKHEAD_FAULT"] = "escrow.redone:1:stop"
    node.cluster.launch()

    def has_stopped():
        with contextlib.suppress(OSError, ValueError):
            return process_state(node.cluster.pid("worker", 1)) == "T"
        return False
    await_event("it has run its part", has_stopped)
    slot, _ = node.cluster.kill("worker", 1)
    await_event("so has its successor", lambda: node.cluster.pid("worker", 1) != slot["pid"] and has_stopped())
    node.lose_power()
    del node.cluster.environment["BULKHEAD_FAULT"]
    node.start_again()
    assert node.is_whole()


def test_without_an_escrow_writes_are_refused(make_node):
    node = make_node("everysec")
    node.cluster.expect_errors(r"wal/escrow cannot be written")
    node.file.mkdir()
    node.owe()
    await_event("an attempt has failed", lambda: node.info("log_escrow_failures"), every=0.1)
    with pytest.raises(redis.ResponseError, match="Errors trying"):
        node.client.shutdown()
    await_event("shard 0 refuses", lambda: not takes_writes(node.client, node.here[1]), every=0.1)
    assert node.info("aof_last_write_status") == "err" and node.info("log_escrow_failures") > 0
    node.file.rmdir()
    node.cluster.kill("worker", 1, signal.SIGCONT)
    await_event("it takes them again", lambda: takes_writes(node.client, node.here[1]))


@pytest.mark.parametrize("at", [20, -1])
def test_a_damaged_escrow_is_refused(make_node, at):
    node = make_node()
    node.cluster.expect_errors(r"wal/escrow cannot be used .* corrupt", r"cannot start")
    node.owe()
    node.lose_power()
    content = bytearray(node.file.read_bytes())
    content[at] ^= 1
    node.file.write_bytes(content)
    node.cluster.launch()
    assert node.cluster.process.wait(60) == os.EX_CONFIG
    node.cluster.settings["recover"] = "truncate"
    node.start_again()
    assert node.client.get(node.there[0]) == "1"


def owe_to_archive(node, where, megabytes=0):
    """Returns a time at which shard 1 owed already."""
    node.client.mset({node.here[1]: 1, node.there[1]: 1})
    await_archived(node.cluster)
    node.owe()
    owed_ms, manifest = now_ms(), where / "manifest"
    for _ in range(megabytes):
        node.client.set(node.here[2], bytes(1 << 20))
    await_event("shard 0 has a checkpoint", lambda: not megabytes or checkpoints(node.cluster, 0))
    for _ in range(3):  # rounds of the archiver
        before = manifest.read_text()
        await_event("more is copied", lambda: node.client.incr(node.here[1]) and manifest.read_text() != before and
                    state(node.cluster)["waiting"] < 1 << 20, every=0.1)
    return owed_ms


def test_the_archive_waits_for_who_owes(make_node, archive, place):  # noqa: F811
    """Also with a checkpoint that has one half, and so much log that it is due."""
    node = make_node(environment={"LD_PRELOAD": ""}, worker_stall_ms=600000, **archived(place, appendfsync="always"))
    owed_ms = owe_to_archive(node, place, 260)
    assert state(node.cluster)["reached_ms"] < owed_ms
    assert len(set(archive.start_from(place).client().mget(node.here[0], node.there[0]))) == 1
    node.cluster.kill("worker", 1, signal.SIGCONT)
    await_event("the checkpoint is copied", lambda: "checkpoint" in (place / "manifest").read_text())
    await_archived(node.cluster)
    assert archive.start_from(place).client().mget(node.here[0], node.there[0]) == ["2", "2"]


def test_a_broken_restore_is_noticed(make_node, make_cluster, fault_programs, place, tmp_path):  # noqa: F811
    """The archive has one half here, for certain."""
    node = make_node(**archived(place, appendfsync="always"))
    owe_to_archive(node, place)
    subprocess.run([fault_programs / "bulkheadctl", "restore", "--from", place, "--dir", tmp_path / "node1"],
                   env={**os.environ, "BULKHEAD_BREAK": "log.kept"}, check=True)
    assert len(set(make_cluster(**logged()).client().mget(node.here[0], node.there[0]))) == 2
    node.cluster.kill("worker", 1, signal.SIGCONT)


class Pair(threading.Thread):
    """Counts in two keys at once, in parts or with a home, until that fails."""
    SCRIPT = "redis.call('INCR', KEYS[1]) return redis.call('INCR', KEYS[2])"

    def __init__(self, cluster, keys, has_home):
        super().__init__()
        self.client, self.keys, self.has_home = cluster.client(), keys, has_home
        self.answered = 0
        self.start()

    def run(self):
        with contextlib.suppress(redis.RedisError):
            while True:
                if self.has_home:
                    self.answered = self.client.eval(self.SCRIPT, 2, *self.keys)
                else:
                    count = int(self.client.get(self.keys[0]) or 0) + 1
                    self.client.mset(dict.fromkeys(self.keys, count))
                    self.answered = count


@pytest.mark.real_time("races")
def test_at_random(make_node):
    """Four shards work together in all pairs, and make checkpoints. Some are stopped or held, and may come back."""
    rng = seeded()
    node = make_node(shards=4, proxies=2, rng=rng, auto_aof_rewrite_min_size="16kb")
    cluster = node.cluster
    spare = [cluster.keys_on(shard, 6) for shard in range(4)]
    work = [([spare[s].pop() for s in shards], has_home)
            for shards in itertools.combinations(range(4), 2) for has_home in (False, True)]
    escrows = 0
    for _ in range(long_or_short(100, 5)):
        pairs = [Pair(cluster, *one) for one in work]
        await_event("all count", lambda: all(p.answered for p in pairs))
        victims = rng.sample(range(4), rng.choice([1, 1, 2]))
        for shard in victims:
            rng.choice([node.halt, node.hold, node.hold])(shard)
        time.sleep(0.2 + rng.random() * 0.6)  # the moments are what is random here
        if rng.random() < 0.3:
            node.allow_workers()
            for shard in [s for s in victims if cluster.pid("worker", s)]:
                cluster.kill("worker", shard, rng.choice([signal.SIGCONT, signal.SIGKILL]))
            time.sleep(rng.random() * 0.03)
        node.lose_power()
        for p in pairs:
            p.join()
        escrows += node.file.exists()
        node.start_again()
        if rng.random() < 0.5:  # the escrow may come back, to logs that were cut
            node.lose_power()
            node.start_again()
        for p in pairs:
            one, other = map(int, node.client.mget(p.keys))
            assert one == other and p.answered <= one <= p.answered + 1, p.keys
    print(f"{escrows} escrows; {cluster.log().count('completed')} shards completed operations from one")
