"""Indexes outlive a graceful restart of their process, and a saved one is never believed (ADR 200)."""
import os
import resource
import shutil
import signal
import struct
import subprocess

import harness
import pytest
from harness import await_event
from installation import replace
from resharding import reshard
from support.memory import MIB, measure
from support.search import Client, repeating
from support.search_process import with_bug

VECTOR = "VECTOR {} 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2"
HASHES = f"FT.CREATE h PREFIX 1 d: SCHEMA t TEXT WITHSUFFIXTRIE g TAG n NUMERIC SORTABLE INDEXMISSING p GEO v {VECTOR.format('HNSW')}"
DOCUMENTS = f"FT.CREATE j ON JSON PREFIX 1 j: SCHEMA $.t AS t TEXT $.g[*] AS g TAG $.n AS n NUMERIC SORTABLE INDEXMISSING $.p AS p GEO $.v AS v {VECTOR.format('FLAT')}"
QUERIES = ["*", "run", "*ord3*", '"running word2"', "@g:{g1}", "@n:[5 40]", "ismissing(@n)", "@p:[10 10 500 km]", "*=>[KNN 5 @v $v]"]
LOADED = "loaded from its saved copy"


def write(call, numbers):
    for i in numbers:
        call("HSET", f"d:{i}", "t", f"running word{i % 7}", "g", f"g{i % 3}", "p", f"{i % 20},10", "v", struct.pack("<2f", i, 1), "n" if i % 5 else "m", i)
        call("JSON.SET", f"j:{i}", "$", f'{{"t":"runs word{i % 7}","g":["g{i % 3}","x"],"p":"{i % 20},10","v":[{i},1],"n":{i}}}')


def answers(call):
    return [call("FT.SEARCH", index, query, *"WITHSCORES SORTBY n RETURN 2 t g LIMIT 0 100 DIALECT 2 PARAMS 2 v".split(), bytes(8))
            for index in ("h", "alias") for query in QUERIES]


def fill(node):
    call = Client(node)
    call.many([HASHES, DOCUMENTS, "FT.ALIASADD alias j", "HSET d:unfit n text"])
    write(call, range(60))
    call("DEL d:7 j:7")
    return call, answers(call)


def rebuilt_answers(node, call):
    node.await_successor(node.kill("search", 0)[0])
    return answers(call)


def programs_with_bug(directory, function):
    """Returns good programs, and a function that installs a search process which hangs in `function`."""
    program = with_bug(directory / "bin", function, "loop") / "bulkhead-search"
    stuck = program.rename(directory / "stuck")
    shutil.copy(harness.BIN / program.name, program)
    return program.parent, lambda: stuck.rename(program)


def saved_files(pid):
    return {path: name for path, name in harness.descriptors(pid).items() if "search.saved" in name}


def await_files_freed(node):
    await_event("the files are freed", lambda: not saved_files(node.pid("search")) and
                len(saved_files(node.process.pid)) == (node.settings["appendonly"] == "yes"), every=0.02)


def in_background(node, *words):
    return subprocess.Popen([harness.BIN / "bulkheadctl", "--dir", node.directory, *words], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)


@pytest.mark.parametrize("event, appendonly", [("upgrade", "no"), ("upgrade", "yes"), ("restart search", "yes"), ("restart --rolling", "no")])
def test_the_successor_reads_no_unchanged_key(make_cluster, tmp_path, event, appendonly):
    programs, install = programs_with_bug(tmp_path, "index_document")
    node = make_cluster(2, appendonly=appendonly, programs=programs)
    call, before = fill(node)
    install()
    for _ in range(2):
        node.ctl(*event.split())
        assert answers(call) == before
    assert "Invalid numeric value" in str(call("FT.INFO h"))
    await_files_freed(node)


def test_a_restart_of_the_cluster_keeps_the_indexes(make_mesh):
    node = make_mesh([2], appendonly="yes")[0]
    _, before = fill(node)
    node.ctl("cluster", "restart")
    assert answers(Client(node)) == before and node.log().count(LOADED) == 2


def test_a_reshard_compares_the_keys_with_the_saved_indexes(make_cluster):
    node = make_cluster(2)
    call, _ = fill(node)
    for shards, loads in (3, 2), (2, 4):
        reshard(node, shards)
        call("DEL", f"d:{shards}", f"j:{shards}")
        write(call, [70 + shards])
        assert answers(call) == rebuilt_answers(node, call) and node.log().count(LOADED) == loads


def test_indexes_follow_a_change_of_the_placement_rule(make_cluster):
    node = make_cluster(2)
    call, before = fill(node)
    node.ctl("reshard", "--colocate", "{*}:*")
    assert answers(call) == before
    call("DEL d:2 j:2")
    write(call, range(70, 76))
    assert before != answers(call) == rebuilt_answers(node, call) and node.log().count(LOADED) == 2


@pytest.mark.real_time("races")
@pytest.mark.parametrize("event", ["upgrade", "restart search"])
def test_writes_during_the_restart_reach_the_indexes(make_cluster, event):
    node = make_cluster(2)
    call, _ = fill(node)

    def change(client, number):
        write(client, [number % 90])
        client("HINCRBY", f"d:{number * 7 % 90}", "n", 1000 * number + 1000)
        client("DEL", f"d:{number * 11 % 90}", f"j:{number * 13 % 90}")

    with repeating(node, change):
        node.ctl(*event.split())
    assert answers(call)[:8] == rebuilt_answers(node, call)[:8] and node.log().count(LOADED) == 2


def test_a_member_gets_its_peers_writes(make_mesh):
    mesh = make_mesh([1, 1])
    calls = [Client(node) for node in mesh]
    calls[0].many([HASHES, DOCUMENTS, "FT.ALIASADD alias j", "WAIT 1 0"])
    _, expected = fill(mesh[0])
    await_event("both agree", lambda: answers(calls[1]) == expected, every=0.05)
    with repeating(mesh[0], lambda client, number: write(client, [60 + number % 20])):
        mesh[1].ctl("upgrade")
    expected = answers(calls[0])
    await_event("both agree", lambda: answers(calls[1]) == expected, every=0.05)
    assert mesh[1].log().count(LOADED) == 2


class Gap:
    """A node whose search process can be ended without a successor."""

    def __init__(self, make_cluster, directory, **settings):
        programs, self.switch = directory / "bin", directory / "hold"
        programs.mkdir()
        for program in harness.BIN.glob("bulkhead*"):
            (shutil.copy if program.name == "bulkheadd" else os.symlink)(program.resolve(), programs / program.name)
        replace(programs / "bulkhead-search", f'while [ "$1" = 0 -a -e {self.switch} ]; do sleep 0.02; done\nexec "$REAL" "$@"')
        self.node = make_cluster(2, programs=programs, **settings)
        self.call, self.answers = fill(self.node)

    def begin(self):
        """Returns the file with the saved indexes."""
        await_files_freed(self.node)
        old = self.node.pid("search")
        self.switch.touch()
        self.restart = in_background(self.node, "restart", "search")
        await_event("the successor waits", lambda: self.node.pid("search") not in (0, old), every=0.01)
        return max(saved_files(self.node.process.pid), key=lambda path: path.stat().st_size)

    def end(self):
        """Returns how many indexes were loaded so far, after comparing the answers with those of a rebuild."""
        self.switch.unlink()
        assert self.restart.wait() == 0
        self.answers = answers(self.call)
        assert self.answers == rebuilt_answers(self.node, self.call)
        return self.node.log().count(LOADED)


@pytest.mark.parametrize("lines, loads", [
    (["HSET d:1 n 99", "DEL d:2 j:2", "RENAME j:3 j:77", "PEXPIRE d:4 1"], 2),
    (["FT.DROPINDEX h", "DEL d:1", HASHES, "FT.ALTER j SCHEMA ADD $.t AS u TEXT"], None),
    (["SWAPDB 0 1", "HSET d:1 n 6"], 2)])
def test_changes_between_two_processes(make_cluster, tmp_path, lines, loads):
    gap = Gap(make_cluster, tmp_path)
    gap.begin()
    gap.call.many(lines)
    assert loads in (gap.end(), None)


def test_a_damaged_stale_or_foreign_file_is_not_believed(make_cluster, tmp_path):
    gap = Gap(make_cluster, tmp_path)
    saved = gap.begin().read_bytes()
    total = gap.end()
    write(gap.call, range(50, 80))
    gap.call("DEL d:1 j:1")

    def flipped(at):
        return saved[:at] + bytes([saved[at] ^ 1]) + saved[at + 1:]

    for data, loads in (saved, 2), (flipped(0), 0), (flipped(100), 1), (flipped(len(saved) - 1), 0), (saved[:len(saved) // 2], 0):
        gap.begin().write_bytes(data)
        total += loads
        assert gap.end() == total


@pytest.mark.parametrize("appendonly", ["yes", "no"])
def test_the_file_is_on_disk_only_if_the_data_is(make_cluster, tmp_path, appendonly):
    gap = Gap(make_cluster, tmp_path, appendonly=appendonly)
    file = gap.begin()
    assert os.readlink(file).startswith("/memfd:") == (appendonly == "no") and file.stat().st_nlink == 0
    assert gap.end() == 2


def test_a_load_that_node_memory_refuses(make_cluster, tmp_path):
    gap = Gap(make_cluster, tmp_path, maxmemory=0)
    gap.call("SETRANGE other", 50 * MIB, "x")
    gap.begin()
    measure(gap.node, 40 * MIB)
    gap.node.expect_errors("node-memory")
    gap.switch.unlink()
    await_event("both are refused", lambda: gap.node.log().count("has no room to load it") == 2, every=0.02)
    measure(gap.node, 500 * MIB)
    await_event("they are built", lambda: gap.call.many(["FT.SEARCH h * LIMIT 0 0", "FT.SEARCH j * LIMIT 0 0"]) == [[59], [59]], every=0.05)
    assert gap.restart.wait() == 0 and answers(gap.call) == gap.answers


@pytest.mark.parametrize("appendonly", ["yes", "no"], ids=["disk", "memory"])
def test_a_save_without_room(make_cluster, appendonly):
    node = make_cluster(2, appendonly=appendonly, maxmemory=0)
    call, _ = fill(node)
    call("HSET d:1 t", "word " * 50000)
    before = answers(call)
    await_files_freed(node)
    if appendonly == "yes":
        resource.prlimit(node.pid("search"), resource.RLIMIT_FSIZE, (200000, 200000))
    else:
        call("SETRANGE other", 100 * MIB, "x")
        measure(node, measure(node, 500 * MIB) * 100 // 93)
    node.ctl("restart", "search")
    measure(node, 500 * MIB)
    assert answers(call) == before and "cannot save all indexes" in node.log() and f"'h': {LOADED}" not in node.log()


def test_a_cancelled_upgrade_leaves_no_file(make_cluster):
    node = make_cluster(2, appendonly="yes", worker_stall_ms=600000, shutdown_deadline_ms=60000)
    call, _ = fill(node)
    await_files_freed(node)
    search = node.pid("search")
    os.kill(search, signal.SIGSTOP)
    with in_background(node, "upgrade"):
        try:
            await_event("it waits for the save", lambda: "stopping: the proxies" in node.log())
            assert call("HGET d:1 n") == "1"
            node.process.terminate()
            await_event("it is cancelled", lambda: "upgrade cancelled" in node.log())
        finally:
            os.kill(search, signal.SIGCONT)
    assert node.process.wait(60) == 0 and [file.name for file in node.directory.glob("search*")] == ["search.cache"]


@pytest.mark.real_time("cpu")
def test_an_awaited_index_is_built_beside_one_that_makes_no_progress(make_cluster, tmp_path):
    programs, install = programs_with_bug(tmp_path, "text_index_update")
    node = make_cluster(2, programs=programs, worker_stall_ms=600000, search_wait_ms=30000)
    call = Client(node)
    call("EVAL", "for i = 1, 3000 do redis.call('HSET', 'large:' .. i, 't', string.rep(' ', 2000)) end", 0)
    call.fill(100)
    call.many(["FT.CREATE large PREFIX 1 large: SCHEMA t TEXT", "FT.CREATE h PREFIX 1 d: SCHEMA n NUMERIC"])
    assert call.count() == 100
    install()
    node.expect_errors("search 0.*SIGKILL")
    node.ctl("restart", "search", "--now")
    assert call.count() == 100
