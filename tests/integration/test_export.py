"""RDB files made here: SYNC, redis-cli --rdb, `bulkheadctl export` and rdb-on-save. Debian's redis-server loads
them with the same data."""
import concurrent.futures
import contextlib
import os
import signal
import socket
import subprocess
import threading
from pathlib import Path

import pytest

from servers import await_event, await_helper, harness, keys_on
from support.exports import LIBRARY, ctl, load, shutdown
from support.imports import SMALL, assert_same, content, everything, fill, import_ok
from wire import Closed


def export(node, path):
    code, _, err = ctl(node, path)
    assert code == 0, err
    return path


def fill_all(node):
    """26 keys of every type, in two databases, and a library."""
    wire = node.wire()
    fill(wire)
    wire("SELECT", 5)
    wire("SET", "number", 5)
    wire("FUNCTION", "LOAD", LIBRARY)


def named(settings):
    return {name.replace("-", "_"): value for name, value in settings.items()}


# ---- the same data ----

@pytest.mark.parametrize("thresholds", [{}, SMALL], ids=["packed", "tables"])
@pytest.mark.parametrize("nodes", ["one_shard", "four_shards"])
def test_redis_loads_it(start, tmp_path, nodes, thresholds):
    node = start(nodes, appendonly="yes", **named(thresholds))
    redis, copy = start("redis", **named(thresholds)), start(nodes)
    fill_all(node)
    path = export(node, tmp_path / "export.rdb")
    load(redis, path)
    assert_same(node, redis)
    assert redis.wire()("FCALL", "f", 0) == 7
    import_ok(copy, path)
    assert copy.wire()("DEBUG", "DIGEST") == node.wire()("DEBUG", "DIGEST")
    assert copy.wire()("FCALL", "f", 0) == 7
    # and once more through Redis
    redis.wire()("SAVE")
    copy.wire()("FLUSHALL")
    import_ok(copy, "--replace", redis.directory / "dump.rdb")
    assert copy.wire()("DEBUG", "DIGEST") == node.wire()("DEBUG", "DIGEST")


def test_payloads_in_the_file_are_those_of_dump(start, tmp_path):
    """Redis restores what DUMP gives here to the same value as it loads from the file."""
    node, redis = start("four_shards", appendonly="yes"), start("redis")
    fill(node.wire())
    load(redis, export(node, tmp_path / "export.rdb"))
    ours, theirs = node.wire(), redis.wire()
    for key in ours("KEYS", "*"):
        theirs("RESTORE", "again", 0, ours("DUMP", key), "REPLACE")
        assert content(theirs, "again")[:2] == content(theirs, key)[:2], key


def test_a_server_that_is_stopped(start, tmp_path):
    node, redis = start("four_shards", appendonly="yes"), start("redis")
    fill_all(node)
    assert node.wire()("SAVE") == "OK"
    node.wire()("SET", "after", "the checkpoint")
    node.wire()("MSET", *[f"many:{i}" for i in range(100)])
    before = everything(node)
    assert node.stop() == 0
    load(redis, export(node, tmp_path / "export.rdb"))
    assert everything(redis) == before
    node.start_again()
    assert everything(node) == before


def test_what_is_there_already(start, tmp_path):
    """A file is replaced, also behind a link; a pipe or a device is written to."""
    node = start("one_shard", appendonly="yes")
    node.wire()("SET", "k", "v")
    target, link, pipe = tmp_path / "target", tmp_path / "link", tmp_path / "pipe"
    target.touch()
    link.symlink_to(target)
    export(node, link)
    assert link.is_symlink() and target.read_bytes().startswith(b"REDIS")
    os.mkfifo(pipe)
    with subprocess.Popen(["cat", pipe], stdout=subprocess.PIPE) as reader:
        export(node, pipe)
        assert reader.stdout.read().startswith(b"REDIS")
    assert pipe.is_fifo()


def test_only_an_export_replaces_an_export(start, tmp_path):
    node, dump, notes = start("one_shard"), tmp_path / "dump.rdb", tmp_path / "notes"
    export(node, dump)
    export(node, dump)
    node.wire()("SET", "precious", 1)
    export(node, dump)
    export(node, dump)
    node.wire()("FLUSHALL")
    notes.write_text("precious")
    for path, why in (dump, "the server has none"), (notes, "not a readable RDB file"):
        refused = node.ctl("export", path, check=False)
        assert refused.returncode == 73 and why in refused.stderr and b"precious" in path.read_bytes()
        node.ctl("export", "--accept-data-loss", path)
        assert b"precious" not in path.read_bytes()
    assert not list(tmp_path.glob("*.tmp"))


def test_a_server_that_stops_answering_leaves_no_file(tmp_path):
    """The control socket accepts connections, so the server counts as running, but closes each one."""
    with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as control:
        control.bind(str(tmp_path / "control"))
        control.listen()
        control.settimeout(0.05)
        with subprocess.Popen([harness.BIN / "bulkheadctl", "--socket", "control", "export", "dump.rdb"], cwd=tmp_path) as process:
            while process.poll() is None:
                with contextlib.suppress(TimeoutError):
                    control.accept()[0].close()
    assert process.returncode == 69
    assert os.listdir(tmp_path) == ["control"]


def test_little_memory_means_many_passes(start, tmp_path):
    """A few keys at a time, with effects on whole databases in the log."""
    node, redis = start("four_shards", appendonly="yes"), start("redis")
    wire = node.wire()
    wire("SET", "gone", 1)
    assert wire("SAVE") == "OK"
    wire("FLUSHDB")
    fill_all(node)
    wire("SWAPDB", 0, 5)
    before = everything(node)
    assert node.stop() == 0
    path = tmp_path / "export.rdb"
    with open(path, "wb") as out:
        subprocess.run([str(harness.BIN / "bulkhead-export"), "--memory", "1", str(node.directory)], stdout=out,
                       check=True, timeout=300)
    load(redis, path)
    assert everything(redis) == before


def test_when_and_how_often_keys_were_used(start, tmp_path):
    """For Redis to evict by: as the checkpoint has it, or since it was written."""
    for policy, option, word in (("allkeys-lru", "IDLETIME", 5000), ("volatile-lfu", "FREQ", 99)):
        node, redis = (start(kind, appendonly="yes", maxmemory_policy=policy, lfu_decay_time=0)
                       for kind in ("one_shard", "redis"))
        wire = node.wire()
        wire("SET", "new", "text")  # Redis shares numbers among keys
        wire("RESTORE", "old", 0, wire("DUMP", "new"), option, word)
        assert wire("SAVE") == "OK"
        wire("SET", "newer", "text")
        load(redis, export(node, tmp_path / "export.rdb"))
        new, newer, old = (redis.wire()("OBJECT", option, key) for key in ("new", "newer", "old"))
        assert new < 500 and newer < 500 and word <= old < word + 500


def test_hashes_with_fields_that_expire(start, tmp_path):
    """Only Redis since 7.4 knows them; an import here does."""
    node, copy = start("one_shard", appendonly="yes"), start("one_shard")
    node.wire()("HSET", "h", "a", 1, "b", 2)
    node.wire()("HPEXPIREAT", "h", 4102444800000, "FIELDS", 1, "a")
    import_ok(copy, export(node, tmp_path / "export.rdb"))
    assert copy.wire()("HPEXPIRETIME", "h", "FIELDS", 2, "a", "b") == [4102444800000, -1]
    assert "needs Redis 7.4 or later" in node.log_tail()


# ---- SYNC ----

def redis_cli(node, *words, **options):
    return subprocess.run(["redis-cli", "-p", str(node.port), *words], capture_output=True, timeout=300, check=False,
                          **options)


def test_redis_cli(start, tmp_path):
    node, redis = start("four_shards", appendonly="yes", requirepass="secret"), start("redis")
    wire = node.wire()
    wire("AUTH", "secret")
    fill(wire)
    path = tmp_path / "cli.rdb"
    assert redis_cli(node, "--rdb", path).returncode == 1
    done = redis_cli(node, "--rdb", path, env={**os.environ, "REDISCLI_AUTH": "secret"})
    assert done.returncode == 0 and b"Transfer finished with success" in done.stderr, done
    load(redis, path)
    theirs = redis.wire()
    assert sorted(wire("KEYS", "*")) == sorted(theirs("KEYS", "*"))
    for key in wire("KEYS", "*"):
        assert content(wire, key) == content(theirs, key), key
    wire("FUNCTION", "LOAD", LIBRARY)
    done = redis_cli(node, "--functions-rdb", path, env={**os.environ, "REDISCLI_AUTH": "secret"})
    assert done.returncode == 0, done
    load(redis, path)
    assert theirs("DBSIZE") == 0 and theirs("FCALL", "f", 0) == 7


def take(wire, size):
    """So many bytes, as they come."""
    while len(wire.data) < size:
        wire._receive()  # pylint: disable=protected-access
    taken = bytes(wire.data[:size])
    del wire.data[:size]
    return taken


def take_line(wire):
    """The next line that is not empty: such lines only say that the server is at work."""
    line = b""
    while not line.strip():
        line = b""
        while not line.endswith(b"\n"):
            line += take(wire, 1)
    return line.strip()


def take_counted(wire):
    """The file after "$length", and that nothing follows it."""
    line = take_line(wire)
    assert line[:1] == b"$", line
    data = take(wire, int(line[1:]))
    with pytest.raises(Closed):
        take(wire, 1)
    return data


def test_sync_of_who_knows_no_marks(start, tmp_path):
    node, redis = start("four_shards", appendonly="yes"), start("redis")
    fill_all(node)
    wire = node.wire()
    wire.send("SYNC")
    path = tmp_path / "sync.rdb"
    path.write_bytes(take_counted(wire))
    load(redis, path)
    assert_same(node, redis)
    wire = node.wire()
    assert wire("REPLCONF", "rdb-only", 1) == "OK"
    wire.send("PSYNC", "?", -1)
    run_id = node.info("server")["run_id"]
    assert take_line(wire) == f"+FULLRESYNC {run_id} 0".encode()
    assert len(take_counted(wire)) == path.stat().st_size


@pytest.mark.parametrize("option, command", [("listening-port 6380", "SYNC"), ("rdb-filter-only functions", "PSYNC ? -1")])
def test_a_refused_sync_is_served_with_rdb_only(start, option, command):
    wire = start("one_shard").wire()
    wire("FUNCTION", "LOAD", "#!lua name=l\nredis.register_function('wanted', function() return 1 end)")
    assert wire("REPLCONF", *option.split()) == "OK"
    assert wire.error(*command.split()).endswith("REPLCONF rdb-only 1")
    assert wire("REPLCONF", "rdb-only", 1) == "OK"
    wire.send(*command.split())
    assert command == "SYNC" or take_line(wire).startswith(b"+FULLRESYNC")
    assert b"wanted" in take_counted(wire)


def test_without_a_log(start, tmp_path):
    """The file is made from a snapshot, and is not a save."""
    node, redis = start("four_shards"), start("redis")
    fill_all(node)
    load(redis, export(node, tmp_path / "ctl.rdb"))
    assert_same(node, redis)
    node.wire()("SET", "later", 1)
    subprocess.run(["redis-cli", "-p", str(node.port), "--rdb", str(tmp_path / "cli.rdb")], check=True, timeout=300,
                   capture_output=True)
    load(redis, tmp_path / "cli.rdb")
    assert_same(node, redis)
    assert node.info("persistence")["rdb_saves"] == "0"
    await_event("no file is left", lambda: not [*node.directory.glob("snapshot*"), *node.directory.glob("*.rdb")])


def test_rights(start):
    node = start("one_shard", appendonly="yes")
    node.wire()("ACL", "SETUSER", "reader", "on", "nopass", "~*", "+@read")
    wire = node.wire()
    wire("AUTH", "reader", "")
    assert wire.error("SYNC") == "NOPERM User reader has no permissions to run the 'sync' command"
    assert wire.error("REPLCONF", "capa", "eof").startswith("NOPERM")


# ---- one point in time ----

class Writers:
    """Each writes numbers that only grow: to two keys of different shards at once, and to two others one after the
    other."""

    def __init__(self, node, count=4):
        self.node, self.errors, self.is_over = node, [], threading.Event()
        self.threads = [threading.Thread(target=self._run, args=(i,)) for i in range(count)]
        self.rounds = [0] * count

    def keys(self, i):
        return [keys_on(shard, self.node.shards, 1, f"{kind}{i}")[0]
                for kind, shard in (("all", 0), ("all", 3), ("first", 2), ("second", 1))]

    def _run(self, i):
        both, other, first, second = self.keys(i)
        try:
            wire = self.node.wire()
            while not self.is_over.is_set():
                n = self.rounds[i] = self.rounds[i] + 1
                wire("MSET", both, n, other, n)
                wire("SET", first, n)
                wire("SET", second, n)
        except Exception as error:  # pylint: disable=broad-except
            self.errors.append(error)

    def __enter__(self):
        for thread in self.threads:
            thread.start()
        await_event("all write", lambda: all(self.rounds) or self.errors)
        return self

    def __exit__(self, *_):
        self.is_over.set()
        for thread in self.threads:
            thread.join()
        assert not self.errors


def test_one_point_in_time(start, tmp_path):
    """While writers run, and checkpoints take the place of the files that are read."""
    node, redis = start("four_shards", appendonly="yes", checkpoint_rate=0), start("redis")
    fill(node.wire())
    with Writers(node) as writers:
        for i in range(harness.long_or_short(200, 12)):
            before = list(writers.rounds)
            if i % 2:
                assert node.wire()("BGSAVE", "SCHEDULE")
            load(redis, export(node, tmp_path / "export.rdb"))
            for w, least in enumerate(before):
                both, other, first, second = [int(v or 0) for v in redis.wire()("MGET", *writers.keys(w))]
                assert both == other >= least - 1
                assert both >= first >= second >= both - 1


# ---- who dies ----

def exporter(node):
    return await_helper(node, "bulkhead-export")


def long_export(node):
    """A connection that does not read its file, which is too long for buffers."""
    wire = node.wire()
    for i in range(64):
        wire("SETRANGE", f"long:{i}", 1 << 20, os.urandom(1000))
    wire("REPLCONF", "capa", "eof")
    wire.send("SYNC")
    return wire


def test_checkpoints_while_a_file_is_read(start, tmp_path):
    """They remove what the exporter still has to read."""
    node, redis = start("four_shards", appendonly="yes", checkpoint_rate=0), start("redis")
    wire, other = long_export(node), node.wire()
    mark = take_line(wire)[len("$EOF:"):]
    values = {key: other("GET", key) for key in other("KEYS", "*")}
    for i in range(5):
        other("SET", f"later:{i}", i)
        other("FLUSHALL")
        assert other("SAVE") == "OK"
    while not wire.data.endswith(mark):
        wire._receive()  # pylint: disable=protected-access
    path = tmp_path / "export.rdb"
    path.write_bytes(wire.data[:-len(mark)])
    load(redis, path)
    assert {key: redis.wire()("GET", key) for key in redis.wire()("KEYS", "*")} == values


def test_one_at_a_time_and_a_client_that_leaves(start, tmp_path):
    node = start("four_shards", appendonly="yes")
    wire = long_export(node)
    pid = exporter(node)
    await_event("INFO shows it", lambda: node.info("persistence")["rdb_export_in_progress"] == "1")
    assert os.getpriority(os.PRIO_PROCESS, pid) == min(os.getpriority(os.PRIO_PROCESS, node.process.pid) + 10, 19)
    assert Path(f"/proc/{pid}/oom_score_adj").read_text() == "1000\n"
    others = [node.wire() for _ in range(4)]  # two proxies
    for other in others:
        other.send("SYNC")
    others.pop().close()
    wire.close()
    await_event("the exporter ends with its reader", lambda: not harness.is_alive(pid))
    with concurrent.futures.ThreadPoolExecutor() as pool:  # any of them may be the next
        files = list(pool.map(take_counted, others))
    assert len(files[0]) == len(files[1]) == len(files[2]) > 64 << 20
    export(node, tmp_path / "export.rdb")
    await_event("it has ended", lambda: node.info("persistence")["rdb_export_in_progress"] == "0")
    assert node.info("persistence")["rdb_exports"] == "4"


def test_the_exporter_is_killed(start, tmp_path):
    """Nobody takes a part for the whole, and no data is touched."""
    node = start("four_shards", appendonly="yes")
    node.allowed_errors.append("the exporter")
    wire = long_export(node)
    mark = take_line(wire)[len("$EOF:"):]
    os.kill(exporter(node), signal.SIGKILL)
    assert len(mark) == 40
    with pytest.raises(Closed):
        take(wire, 1 << 30)
    assert mark not in wire.data
    export(node, tmp_path / "export.rdb")
    assert node.wire()("DBSIZE") == 64


def test_damage_is_named(start, tmp_path):
    node = start("one_shard", appendonly="yes")
    fill(node.wire())
    assert node.wire()("SAVE") == "OK"
    assert node.stop() == 0
    path = max((node.directory / "wal/shard-0").glob("*.checkpoint"))
    data = bytearray(path.read_bytes())
    data[len(data) // 2] ^= 1
    path.write_bytes(data)
    code, _, err = ctl(node, tmp_path / "export.rdb")
    assert code == 65 and f"wal/shard-0/{path.name} is corrupt at offset" in err
    assert not list(tmp_path.glob("export*"))


# ---- rdb-on-save ----

def test_rdb_on_save(start):
    node, redis = start("four_shards", appendonly="yes", rdb_on_save="yes", dbfilename="mine.rdb"), start("redis")
    fill_all(node)
    path = node.directory / "mine.rdb"
    assert node.wire()("SAVE") == "OK"
    load(redis, path)
    assert_same(node, redis)
    node.wire()("SET", "later", 1)
    saved = node.wire()("LASTSAVE")
    assert saved <= path.stat().st_mtime + 1
    assert node.wire()("BGSAVE") == "Background saving started"
    await_event("the file is new", lambda: node.info("persistence")["rdb_bgsave_in_progress"] == "0")
    load(redis, path)
    assert_same(node, redis)
    assert not list(node.directory.glob("*.tmp"))


def test_rdb_on_save_at_the_end(start):
    """SHUTDOWN leaves a file with everything, unless it says NOSAVE."""
    node, redis = start("four_shards", appendonly="yes", rdb_on_save="yes"), start("redis")
    path = node.directory / "dump.rdb"
    shutdown(node, "NOSAVE")
    assert not path.exists()
    node.start_again()
    fill_all(node)
    shutdown(node)
    load(redis, path)
    node.start_again()
    assert_same(node, redis)


def test_rdb_on_save_fails(start):
    """The checkpoint is good, and the client is told about the file."""
    node = start("one_shard", appendonly="yes", rdb_on_save="yes")
    node.allowed_errors.append("dump.rdb")
    (node.directory / "dump.rdb").mkdir()
    assert node.wire().error("SAVE") == "ERR the RDB file could not be written. Check logs."
    assert node.info("persistence")["rdb_last_bgsave_status"] == "err"
    (node.directory / "dump.rdb").rmdir()
    assert node.wire()("SAVE") == "OK"
    assert node.info("persistence")["rdb_last_bgsave_status"] == "ok"


def test_settings(node):
    """A name is no path, and no client can choose it."""
    wire = node.wire()
    assert "immutable" in wire.error("CONFIG", "SET", "dbfilename", "other.rdb")
    done = subprocess.run([str(harness.BIN / "bulkheadd"), "--check", "--set", "dbfilename=../x"], capture_output=True,
                          text=True, check=False)
    assert done.returncode == 78 and "dbfilename can't be a path, just a filename" in done.stderr
