"""`bulkheadctl reshard --colocate` changes the placement rule while the node serves, and `status` says when that helps."""
import itertools
import re
import shlex

import pytest

import manager
from cluster import contents
from harness import await_event, long_or_short, seeded
from installation import replace
from power import Disk
from resharding import begin_and_stop, held_before_switch, note_count, outcome
from support.archives import archived, await_archived, stop_archived
from support.blocking import await_blocked
from support.colocation import fill, rule_of, used_shards
from support.cross_shard import advised_command, cross_shard_counts, use_cache
from support.processes import kill_everything, restart
from support.remedies import refused_start
from support.reshard_steps import BUILDER_ENDS, FIRST_COMMITTED, STEPS, refusal, write
from support.transactions import Workload
from support.wal import LIBRARY, digest, logged
from support.wires import wire, wires

RULE = "default {q}:*"


def change(node, rule):
    output = node.ctl("reshard", "--colocate", rule)
    assert rule_of(node) == rule
    return output


def has_all_keys(node):
    """A key in the wrong partition is listed, but not found."""
    client = node.client()
    return client.exists(*client.keys()) == client.dbsize()


# ---- the data ----


@pytest.mark.parametrize("wal", ["yes", "no"], ids=["wal", "cache"])
def test_all_keys_move(make_cluster, wal):
    node = make_cluster(shards=3, colocate="none", databases=40, appendonly=wal, enable_debug_command="yes")
    client = node.client()
    fill(node, "q:a:", "q:b:")
    fill(node, "q:c:", db=33)
    client.function_load(LIBRARY)
    script, before = client.script_load("return 7"), digest(node)
    for words, used in (["--colocate", RULE], 1), (["4", "--colocate", "none"], 4), (["--colocate", "q:*=x", "3"], 1):
        node.ctl("reshard", *words)
        note_count(node)
        assert (len(used_shards(node)), digest(node)) == (used, before) and has_all_keys(node)
        assert all(client.fcall("seven", 1, key) == client.evalsha(script, 1, key) == 7 for key in range(20))
    node.await_no_leaks()
    if wal == "yes":
        kill_everything(node)
        node.start_again()
        assert (rule_of(node), digest(node)) == ("q:*=x", before) and has_all_keys(node)


@pytest.mark.parametrize("command", ["SAVE", "SWAPDB 0 1", "FLUSHDB"])
def test_writes_during_the_copy_reach_memory_and_files(make_cluster, command):
    node = make_cluster(shards=3, proxies=2, enable_debug_command="yes", **logged())
    (call,), _ = wires(node, 1)
    for db in range(2):
        fill(node, "q:", "p:", db=db)
    with held_before_switch(node, ["--colocate", RULE]) as running:
        for line in (command, "MSET q:1 1 q:2 2 {q}3 3", "RENAME {q}3 q:3", "RENAME q:3 p:3", "MOVE q:1 7", "COPY q:2 q:4",
                     "SETRANGE q:long 3000000 x", "SELECT 1", "RENAME q:large-ZADD p:z", "LPOP q:large-RPUSH", "DEL q:set"):
            assert not isinstance(call(*line.split()), Exception), line
        before = call("DEBUG", "DIGEST")
    code, output = outcome(running)
    assert code == 0 and ("has outdated the copy" in output) == (command != "SAVE"), output
    assert (rule_of(node), digest(node)) == (RULE, before)
    kill_everything(node)
    node.start_again()
    assert (rule_of(node), digest(node)) == (RULE, before) and has_all_keys(node)


def test_it_gives_up_if_every_copy_is_outdated(make_cluster):
    node = make_cluster(shards=2, proxies=2)
    (call,), _ = wires(node, 1)
    call("SET", "q:1", 1)
    with held_before_switch(node, ["--colocate", RULE]) as running:
        await_event("it gives up", lambda: call("SWAPDB", 1, 2) and running.poll() is not None)
    code, output = outcome(running)
    assert code == 1 and "repeat the command when they pause" in output and rule_of(node) == "default libraries"
    node.await_all_up()
    change(node, RULE)
    assert call("GET", "q:1") == b"1"


@pytest.mark.real_time("races")
def test_histories_through_changes(make_cluster):
    node = make_cluster(shards=4, proxies=2, **logged())
    workload = Workload(node, seeded())
    try:
        for rule in long_or_short(20, 1) * ("{*}:*", "*:{*}", "none", "*=all"):
            workload.await_progress(100)
            change(node, rule)
        workload.await_progress(100)
    finally:
        violations = workload.stop()
    assert not violations, "\n".join(violations[:5])


@pytest.mark.real_time("ptrace")
@pytest.mark.parametrize("failure", ["power", "systemd", "systemd-cache"])
def test_a_kill_at_each_step(request, make_cluster, tmp_path, failure):
    if failure == "power":
        disk = Disk(tmp_path / "node0", seeded(), keeps=0)
        options = {"environment": disk.environment, **logged("always")}
    else:
        systemd = manager.Manager(tmp_path / "notify", 1024)
        request.addfinalizer(systemd.end)
        options = {"manager": systemd, "appendonly": "yes" if failure == "systemd" else "no"}
    node = make_cluster(shards=2, colocate="none", enable_debug_command="yes", **options)
    node.expect_errors(BUILDER_ENDS)
    for number, step in enumerate(STEPS):
        if step == "on_exchanged" and failure == "systemd-cache":
            continue
        before, old, new = write(node, step), rule_of(node), f"*={number}"
        running = begin_and_stop(node, ["--colocate", new], step)
        if failure == "power":
            kill_everything(node)
            disk.fail()
        else:
            node.process.kill()
            node.process.wait()
        outcome(running)
        node.start_again()
        assert (rule_of(node), digest(node)) == (new if number >= FIRST_COMMITTED else old, before), step
        assert has_all_keys(node) and node.status()["took_over"] == (failure != "power")
    assert "rewriting it" not in node.log() and node.stop() == 0


@pytest.mark.real_time("ptrace")
def test_kept_memory_follows_the_wal_after_a_kill_within_the_commit(request, make_cluster, tmp_path):
    """Undoing the exchange gives the state just before it. Both sets have two shards, so only the rule tells them apart."""
    systemd = manager.Manager(tmp_path / "notify", 1024)
    request.addfinalizer(systemd.end)
    node = make_cluster(shards=2, manager=systemd, enable_debug_command="yes", **logged())
    before = write(node, "key")
    running = begin_and_stop(node, ["--colocate", "*=all"], "on_exchanged")
    node.process.kill()
    node.process.wait()
    outcome(running)
    for source, target in ("wal", "spare"), ("wal.new", "wal"), ("spare", "wal.new"):
        (node.directory / source).rename(node.directory / target)
    node.start_again()
    assert node.status()["took_over"] and (rule_of(node), digest(node)) == ("default libraries", before)
    assert node.stop() == 0


def test_the_archive_restores_both_rules(make_cluster, archive, place):
    node = make_cluster(**archived(place))
    fill(node, "q:")
    first = contents(node.port)
    await_archived(node)
    change(node, RULE)
    fill(node, "q:later-")
    second = contents(node.port)
    await_archived(node)
    stop_archived(node)
    for history, rule, expected in ("1", "default libraries", first), ("2", RULE, second):
        restored = archive.start_from(place, "--history", history)
        assert rule_of(restored) == rule and contents(restored.port) == expected


# ---- clients ----


def test_clients_follow_their_keys(make_cluster):
    node = make_cluster(shards=4, proxies=2)
    names = [f"q:{i}" for i in range(8)]
    (admin, watcher, queued), (subscriber, *_) = wires(node, 3)
    waiters = [wire(node) for _ in names]
    assert watcher("WATCH", *names) == watcher("MULTI") == queued("MULTI") == "OK" and watcher("SET", "lost", 1) == "QUEUED"
    for name, waiter in zip(names, waiters):
        waiter.send("BLPOP", name, 0)
        subscriber("SUBSCRIBE", name)
        queued("RPUSH", name, "job")
    await_blocked(admin, len(names))
    change(node, RULE)
    assert not watcher("EXEC") and queued("EXEC") == [1] * len(names)
    for name, waiter in zip(names, waiters):
        assert waiter.read() == [name.encode(), b"job"]
        assert admin("PUBLISH", name, "m") == 1 and subscriber.read()[1] == name.encode()


def test_a_scan_misses_no_key_that_moves_behind_its_cursor(make_cluster):
    node = make_cluster(shards=2)
    client, keys = node.client(), {f"q:{i}" for i in range(2000)}
    client.mset(dict.fromkeys(keys, 1))
    for rule in "q:*=b", "none", "q:*=f", "none":
        cursor, found = client.scan(0, count=1500)
        assert cursor != 0
        change(node, rule)
        while cursor != 0:
            assert cursor < 1 << 31
            cursor, more = client.scan(cursor, count=100)
            found += more
        assert set(found) == keys, rule


# ---- the command and the configuration ----


def test_dry_run_and_usage(make_cluster):
    node = make_cluster(shards=2, **logged())
    node.client().set("a", 1)
    pids, files = node.pids(), set(node.directory.iterdir())
    assert f"to colocate '{RULE}' copies 1 keys" in node.ctl("reshard", "--colocate", RULE, "--dry-run")
    for same in "auto", " default  libraries":
        assert "already" in node.ctl("reshard", "--colocate", same)
    for words, why in (([], "usage"), (["jobs:*"], "put braces around"), (["a,b=c"], "invalid argument"), ([""], "invalid argument"),
                       (["none", "--colocate", "none"], "usage")):
        assert why in refusal(node, "--colocate", *words)
    assert (node.pids(), set(node.directory.iterdir())) == (pids, files)
    with held_before_switch(node, ["--colocate", RULE]) as running:
        assert node.status()["reshard"]["colocate"] == RULE
        assert "keeps 2 shards and its colocate rule" in node.ctl("reshard", "--cancel")
    assert outcome(running)[0] == 1 and rule_of(node) == "default libraries"


def test_cluster_mode_needs_hash_tags(make_cluster):
    node = make_cluster(shards=4, **logged())
    change(node, RULE)
    restart(node, cluster_enabled="yes")
    assert rule_of(node) == "none" and "give related keys a {hash tag}" in refusal(node, "--colocate", RULE)
    node.client().mset({f"{{q}}:{i}": i for i in range(20)})
    assert len(used_shards(node)) == 1


@pytest.mark.parametrize("wal", ["yes", "no"], ids=["wal", "cache"])
def test_the_rule_outlasts_the_configuration(make_cluster, wal):
    def rule_after_restart(configured):
        node.config = f"colocate = {configured}\n"
        restart(node)
        return rule_of(node)

    node = make_cluster(shards=2, config="colocate = none\n", appendonly=wal)
    record = node.directory / "bulkhead.colocate"
    node.client().set("q:1", "value")
    assert "the configuration has colocate = none" in change(node, RULE)
    node.ctl("reload")
    assert "kept in memory" in node.ctl("upgrade") and node.client().get("q:1") == "value"
    assert re.search(rf"^colocate +data +\S+ +{re.escape(RULE)}$", node.ctl("config", "show"), re.M)
    assert [rule_after_restart(configured) for configured in ("none", "auto")] == [RULE, RULE]
    assert rule_after_restart(re.search("its last reshard; .* set colocate = (.*)", node.log())[1]) == RULE
    await_event("the record is removed", lambda: not record.exists())
    change(node, "q:*=x")
    assert rule_after_restart(RULE) == "q:*=x" and f"remove {record} to apply" in node.log()
    assert node.stop() == 0
    record.write_text("{\n")
    refused_start(node, "set colocate and remove that file")
    record.unlink()
    node.start_again()
    assert rule_of(node) == RULE and (wal == "no" or node.client().get("q:1") == "value")


def test_a_rule_that_cannot_be_recorded(make_cluster, programs_dir, tmp_path):
    replace(programs_dir / "bulkhead-export", f'mkdir {tmp_path}/node0/bulkhead.colocate.new.tmp\nexec "$REAL" "$@"')
    node = make_cluster(shards=1, programs=programs_dir)
    node.expect_errors("bulkhead.colocate")
    restart(node, colocate=re.search(r"cannot record the rule: .*; set colocate = (.*)", change(node, RULE))[1])
    assert rule_of(node) == RULE


# ---- the hint ----


def use_queue(client, n, prefix=b"myq:emails:"):
    client.pipeline().hset(prefix + b"%d" % n, "data", 1).lpush(prefix + b"wait", n).incr(prefix + b"id").execute()
    client.lmove(prefix + b"wait", prefix + b"active")
    client.eval("redis.call('LREM', KEYS[1], 0, ARGV[1]) redis.call('DEL', ARGV[2] .. ARGV[1])", 1, prefix + b"active", n, prefix)


def await_hint(node, work):
    numbers = itertools.count(1000)

    def look():
        for _ in range(20):
            work(next(numbers))
        return node.status().get("cross_shard")
    return await_event("status has a hint", look)


@pytest.mark.parametrize("prefix", [b"myq:emails:", b"my'q \x1b[2J\n\xff$(x)\":"], ids=["plain", "odd"])
def test_the_command_that_status_names_ends_cross_shard_requests(make_cluster, prefix):
    node = make_cluster(shards=4)
    client = node.client()
    hint = await_hint(node, lambda n: (use_queue(client, n, prefix), client.set(f"page:{n}", 1)))
    text = node.ctl("status")
    assert re.fullmatch(r"[ -~\n]*", text) and re.search(rf"^cross-shard: \d+ % .* with: {re.escape(hint['patterns'])}$", text, re.M), text
    assert 0.2 <= hint["share"] < 0.9 and hint["colocate"] == f"default libraries {hint['patterns']}"
    assert shlex.split(hint["command"])[1:] == advised_command(text) == ["reshard", "--colocate", hint["colocate"]]
    node.ctl(*advised_command(text))
    client.config_resetstat()
    for n in range(50):
        use_queue(client, n, prefix)
    assert not any(cross_shard_counts(client)), hint
    assert "cross_shard" not in node.status() and len(used_shards(node)) == 4


def test_the_hint_covers_all_keys_that_a_script_derives_from_its_namespace(make_cluster):
    node = make_cluster(shards=4)
    client, script = node.client(), "for _, part in ipairs{'wait', 'msgs', 'acks', 'beats'} do redis.call('INCR', KEYS[1] .. ':' .. part) end"
    assert await_hint(node, lambda _: client.eval(script, 1, "tasks"))["patterns"] == "tasks:*=tasks"


def test_no_hint_for_unrelated_keys_or_minor_work(make_cluster):
    """The last node's hint shows that the others have had the time for one."""
    cache, minor, major = nodes = [make_cluster(shards=4) for _ in range(3)]
    clients = [node.client() for node in nodes]

    def work(n, has_major=True):
        use_cache(clients[0], n)
        clients[0].delete(*(f"page:{n * 8 + i}" for i in range(8)))
        use_queue(clients[1], n)
        pipe = clients[1].pipeline(transaction=False)
        for i in range(30):
            pipe.get(f"page:{n + i}")
        pipe.execute()
        if has_major:
            use_queue(clients[2], n)

    for n in range(100):
        work(n, has_major=False)
    await_hint(major, work)
    for node, client in zip((cache, minor), clients):
        assert sum(cross_shard_counts(client)) > 100
        assert "cross_shard" not in node.status() and "cross-shard" not in node.ctl("status")


def test_a_member_gets_the_procedure_of_a_cluster(make_mesh):
    mesh = make_mesh([4, 1], **logged())
    node = mesh[0]
    assert await_hint(node, lambda n: use_queue(node.redis, n))["command"] == ""
    rule = re.search(r"on all members.*\n  colocate = (.*)", node.ctl("status"))[1]
    assert "set colocate on each, and restart them one at a time" in refusal(node, "--colocate", rule)
    mesh.await_converged()
    for member in mesh:
        assert member.stop() == 0
        member.settings["colocate"] = rule
        member.start()
    await_event("the change is complete", lambda: all(m.ctl("health", check=False).returncode == 0 for m in mesh), every=0.05)
    client = node.client()
    use_queue(client, 1)
    assert not any(cross_shard_counts(client))
