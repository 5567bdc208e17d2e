"""More remedies for the members of a cluster (see test_remedies.py)."""
import os
import re
import resource
import shutil
import subprocess
import time

import pytest

import harness
from certificates import Authority
from cluster import SECRET, Relay, await_equal
from harness import await_event, free_port, receive_line
from modes import await_settled, call, read, start_together, write
from support.archives import restore
from support.cluster_archives import DATA, await_archives, follow_manual, make_archived, make_mistake, take_time
from support.colocation import await_no_rollback, rule_of
from support.discovery import ask, await_primary, connect, start
from support.failover import primary_of, try_call
from support.health import await_cause, condition_names
from support.processes import restart
from support.remedies import KEYS, advised, await_logged, refused_start
from support.search_process import COUNT, indexed
from support.shard_damage import ON_SHARD, corrupt, hold, make_filled, mark_lost
from support.state_sync import JOBS, QUEUE, TIGHT, NarrowRelay, fill, push_beyond_the_backlog, set_rate
from support.strong import await_stale, await_status
from support.users import acl, await_login

MIB = 1 << 20


def await_refusal(node, text, *words):
    """Returns the error of a command, which may have other errors at first."""
    return await_event(f"{words} says {text}", lambda: text in (error := node.ctl(*words, check=False).stderr) and error, every=0.1)


def await_success(node, *words):
    await_event(f"{words} succeeds", lambda: node.ctl(*words, check=False).returncode == 0, every=0.1)


def fill_standalone(node, key):
    member, node.settings = node.settings, {"appendonly": "yes"}
    node.start().client().rpush(key, "job")
    assert node.stop() == 0
    node.settings = member


def restart_all(mesh, **settings):
    for node in mesh:
        assert node.stop() == 0
        node.settings.update(settings)
    start_together(mesh)


# ---- founding and joining ----


def test_a_conversion_that_does_not_fit(make_mesh):
    """test_conversion.py follows the other advice, to start without node-id."""
    (node,) = make_mesh([1], start=False, node_memory="64mb")
    member, node.settings = node.settings, {"appendonly": "yes"}
    node.start()
    for key in range(70):
        node.redis.set(key, "v" * MIB)
    assert node.stop() == 0
    node.settings = member
    node.expect_errors("cannot start", "exit.* 78", "held")
    assert "remove the cause and start again" in refused_start(node, "does not fit into node-memory")
    node.settings["node_memory"] = "256mb"
    assert node.start().client().dbsize() == 70 and "converted the standalone data" in node.log()


@pytest.mark.parametrize("remedy", ["wait", "merge"])
def test_a_member_that_may_have_had_standalone_data(make_mesh, remedy):
    """The restarted member no longer knows that the absent one began empty."""
    absent, member = old = make_mesh([1, 1])
    absent.redis.rpush("old", "job")
    old.await_converged()
    assert absent.stop() == 0 and member.stop() == 0
    (new,) = make_mesh([1], start=False, node_id=3, peers=member.peer_address)
    fill_standalone(new, "new")
    member.start()
    new.start()
    await_cause(member, "node 1 may have had some too; wait until it is up, or set cluster-merge-data")
    if remedy == "wait":
        absent.start()
    else:
        member.client().config_set("cluster-merge-data", "yes")
    new.await_peers(1 + (remedy == "wait"))
    await_event("both lists arrive", lambda: try_call(new, "EXISTS", "old", "new") == 2, every=0.05)
    assert [item.value for item in await_equal([member, new]).values()] == [[b"job"]] * 2


def test_two_members_with_copies_of_one_dataset(make_mesh):
    kept, copy = mesh = make_mesh([1, 1], start=False)
    for node in mesh:
        fill_standalone(node, "jobs")
        node.start()
    await_cause(copy, "start one of them empty")
    assert copy.stop() == 0
    copy.lose_disk()
    copy.start().await_catch_up()
    assert mesh.await_converged()[0, b"jobs"].value == [b"job"] and kept.redis.dbsize() == 1


@pytest.mark.parametrize("setting", [{"cluster_name": "mistyped"}, {"node_id": 9}], ids=["name", "id"])
def test_a_member_without_peers_does_not_become_a_cluster_by_mistake(make_mesh, setting):
    node, other = make_mesh([1, 1], writers="primary")
    await_event("it has saved its peer", lambda: "member 2 " in (node.directory / "bulkhead.members").read_text(), every=0.02)
    assert other.stop() == node.stop() == 0
    node.settings.update(setting, peers="")
    assert "remove" in refused_start(node, "belongs to node 1 of cluster bulkhead")
    (node.directory / "bulkhead.members").unlink()
    node.start()
    await_event("it is a new cluster", lambda: try_call(node, "SET", "k", 1) == "OK", every=0.05)


def test_a_former_cluster_name(make_mesh):
    """The Sentinel clients still ask for the first name."""
    def finds_primary(node):
        return bool(ask(node, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", "bulkhead"))

    old, new = mesh = make_mesh([1, 1], start=False, writers="primary", cluster_name="renamed")
    for node in mesh:
        node.settings["sentinel_port"] = free_port()
    old.settings["cluster_name"] = "bulkhead"
    assert old.start().stop() == 0
    old.settings["cluster_name"] = "renamed"
    start_together(mesh)
    name = re.search(r"former cluster-name (\w+),.* set sentinel-master-name", old.log())[1]
    await_event("the old member answers", lambda: finds_primary(old), every=0.05)
    assert not finds_primary(new)
    assert "set it on each member" in old.ctl("cluster", "config", "set", "sentinel-master-name", name, check=False).stderr
    for node in mesh:
        node.client().config_set("sentinel-master-name", name)
    await_primary(mesh)


@pytest.mark.real_time("kernel")
def test_a_limit_on_open_files_for_the_primary_port(make_mesh):
    (node,) = mesh = make_mesh([1], start=False, writers="primary", maxclients=100, rlimits={resource.RLIMIT_NOFILE: 200})
    start(mesh)
    node.rlimits = {resource.RLIMIT_NOFILE: int(re.search(r"LimitNOFILE= to (\d+)", await_logged(node, "primary-port takes only"))[1])}
    assert node.stop() == 0
    await_primary([node.start()])
    clients = [connect(node, "primary_port") for _ in range(95)]
    for client in clients:
        client.sendall(b"PING\r\n")
        assert receive_line(client) == b"+PONG\r\n"
    for client in clients:
        client.close()
    assert node.log().count("primary-port takes only") == 1


def test_a_secret_replaces_certificates(make_mesh, tmp_path):
    node, peer = mesh = make_mesh([1, 1], cluster_secret="", tls_peer_names="server", **Authority(tmp_path).settings())
    write(mesh, KEYS)
    restart(node, cluster_secret=SECRET)
    await_event("a certificate is no longer enough", lambda: "TLS" in node.peer(2).get("last_error", ""), every=0.05)
    restart(peer, cluster_secret=SECRET)
    assert len(mesh.await_converged()) == len(KEYS)


def test_a_cluster_that_has_used_all_its_ids(make_mesh):
    (old,) = make_mesh([1])
    assert old.redis.mset(KEYS) and old.stop() == 0
    table = old.directory / "bulkhead.members"
    removed = "".join(f"member {node_id} forgotten 1 1 \n" for node_id in range(2, 256))
    table.write_text(re.sub(r"^member 1 .*\n", lambda own: own[0] + removed, table.read_text(), flags=re.M))
    (new,) = make_mesh([1], start=False, node_id=256, peers=old.start().peer_address)
    new.launch()
    await_logged(old, "use the id of a removed node")
    assert new.stop() == 0
    new.lose_disk()
    new.settings["node_id"] = 7
    new.start().await_catch_up()
    assert new.client().dbsize() == len(KEYS)


# ---- commands that need another mode ----


@pytest.mark.parametrize("remedy", [{"cluster_enabled": "yes"}, {"replication_factor": 2}], ids=lambda remedy: next(iter(remedy)))
def test_a_rebalance_without_cluster_mode(make_mesh, remedy):
    mesh = make_mesh([1, 1], writers="primary")
    write(mesh, KEYS)
    await_refusal(mesh[0], "set cluster-enabled or replication-factor", "cluster", "rebalance")
    restart_all(mesh, **remedy)
    await_success(mesh[0], "cluster", "rebalance")
    assert read(mesh, KEYS) == KEYS


def test_a_failover_command_in_cluster_mode(make_mesh):
    mesh = make_mesh([1, 1], cluster_enabled="yes", writers="primary")
    write(mesh, KEYS)
    mesh[0].redis.wait(1, 50000)
    await_success(mesh[0], *advised(try_call(mesh[0], "FAILOVER"), "cluster failover"))
    await_event("the other node serves all keys", lambda: [try_call(mesh[1], "GET", key) for key in KEYS] == list(KEYS.values()), every=0.1)


def test_sentinel_clients_of_a_cluster_without_a_primary(make_mesh):
    mesh = start(make_mesh([1, 1], start=False, writers="any"))
    write(mesh, KEYS)
    assert "set writers = primary" in ask(mesh[0], "SENTINEL", "GET-MASTER-ADDR-BY-NAME", "bulkhead")
    assert "use CONFIG SET on its data port" in ask(mesh[0], "SENTINEL", "SET", "bulkhead", "down-after-milliseconds", 7000)
    for node in mesh:
        node.redis.config_set("writers", "primary", "down-after-milliseconds", 7000)
    await_event("both know a primary", lambda: all(isinstance(ask(node, "SENTINEL", "REPLICAS", "bulkhead"), list) for node in mesh), every=0.05)
    primary = await_primary(mesh)
    fields = ask(primary, "SENTINEL", "MASTER", "bulkhead")
    assert fields[fields.index("down-after-milliseconds") + 1] == "7000" and read([primary], KEYS) == KEYS


@pytest.mark.parametrize("writers", ["primary", "any"])
def test_a_first_replication_factor_without_a_choice_of_writers(make_mesh, writers):
    mesh = make_mesh([1, 1])
    write(mesh, KEYS)
    mesh.await_converged()
    restart_all(mesh, replication_factor=2, writers="auto")
    assert "set writers = primary for locks and queues, or writers = any" in mesh[0].log()
    warnings = mesh[0].log().count("writers is not set")
    restart_all(mesh, writers=writers)
    await_event("the mode is in force", lambda: ("primary" in mesh[0].cluster_status()) == (writers == "primary"), every=0.05)
    assert mesh[0].log().count("writers is not set") == warnings and read(mesh, KEYS) == KEYS


@pytest.mark.parametrize("remedy", ["drop", "full replication"])
def test_an_index_under_a_replication_factor(make_mesh, remedy):
    node, _ = mesh = make_mesh([1, 1], writers="any")
    await_settled(mesh)
    indexed(node, 3)
    mesh.await_converged()
    restart_all(mesh, replication_factor=2)
    await_event("health advises", lambda: "drop the indexes, or return to full replication" in node.ctl("health", check=False).stdout, every=0.1)
    if remedy == "drop":
        assert "drop it without DD" in try_call(node, "FT.DROPINDEX", "i", "DD")
        assert try_call(node, "FT.DROPINDEX", "i") == "OK"
    else:
        restart_all(mesh, replication_factor=0)
        assert call([node], *COUNT) == [3]
    for member in mesh:
        await_event("health is content", lambda: "index_failed" not in condition_names(member), every=0.1)
    assert [member.shard_info(0)["keys"] for member in mesh] == [3, 3]


# ---- leaving ----


def test_a_leave_that_no_member_takes_over(make_mesh):
    node, peer = mesh = make_mesh([1, 1], relayed=True)
    mesh.partition([node], [peer], mode="silent")
    node.redis.mset(KEYS)
    with subprocess.Popen([harness.BIN / "bulkheadctl", "--dir", node.directory, "cluster", "leave"], stdout=subprocess.PIPE, text=True) as leave:
        advice = next(line for line in leave.stdout if "no active member is connected" in line)
        node.ctl(*re.search("use (cluster leave --cancel)", advice)[1].split())
        leave.communicate()
    assert leave.returncode == 1
    mesh.heal()
    assert call([node], "SET", "more", 1) and len(mesh.await_converged()) == len(KEYS) + 1


def test_a_voter_that_is_needed(make_mesh):
    *staying, old = mesh = make_mesh([1, 1, 1], consistency="strong")
    write(mesh, KEYS)
    await_refusal(staying[0], "is up; run cluster leave on it", "cluster", "forget", str(old.node_id))
    await_refusal(old, "add the replacement first", "cluster", "leave")
    (new,) = make_mesh([1], start=False, node_id=4, consistency="strong", peers=old.peer_address)
    new.start().await_catch_up()
    await_success(old, "cluster", "leave")
    await_status([*staying, new], "voters", "1,2,4")
    assert read([*staying, new], KEYS) == KEYS


# ---- lost members ----


def test_a_recovery_on_a_survivor_that_is_behind(make_mesh):
    mesh = make_mesh([1] * 5, consistency="strong")
    write(mesh, {"key": "first"})
    primary = primary_of(mesh)
    behind, ahead, *lost = (node for node in mesh if node is not primary)
    assert primary.redis.wait(4, 50000) == 4 and behind.stop() == 0
    assert primary.redis.set("key", "second") and primary.redis.wait(3, 50000) == 3
    for node in primary, *lost:
        node.crash()
    behind.launch()
    words = "cluster", "recover", "--accept-data-loss"
    await_event("the survivors are connected", lambda: ahead.peer(behind.node_id)["state"] in ("online", "syncing"), every=0.05)
    await_refusal(behind, f"node {ahead.node_id} has later writes; run this there", "cluster", "recover", "--dry-run")
    assert "run this there" in behind.ctl(*words, check=False).stderr
    await_success(ahead, *words)
    assert read([ahead, behind], ["key"]) == {"key": "second"}
    assert await_equal([ahead, behind], is_stale=True)[0, b"key"].value == b"second"


def test_a_failover_without_the_quorum(make_mesh):
    mesh = make_mesh([1, 1, 1], writers="primary", failover_quorum=2)
    write(mesh, KEYS)
    primary = primary_of(mesh)
    survivor, other = (node for node in mesh if node is not primary)
    assert primary.redis.wait(2, 50000) == 2
    assert f"take over, node {survivor.node_id}" in other.ctl("cluster", "failover", "--force", "--to", str(survivor.node_id), check=False).stderr
    other.crash()
    primary.crash()
    await_refusal(survivor, "if the others are down for good, add --force", "cluster", "failover", "--to", str(survivor.node_id))
    survivor.ctl("cluster", "failover", "--to", str(survivor.node_id), "--force")
    assert read([survivor], KEYS) == KEYS and call([survivor], "SET", "more", 1)


def test_a_restore_of_a_cluster_without_an_id(make_mesh):
    """One of the listed peers has never started."""
    *nodes, _ = make_archived(make_mesh, [1, 1, 1])
    for node in nodes:
        node.start()
    nodes[0].await_peers(1)
    time_ms = make_mistake(nodes)
    assert "stop all nodes, and restore all before you start any" in follow_manual(nodes[0], time_ms, check=False).stderr
    for node in nodes:
        assert node.stop() == 0
    for node in nodes:
        follow_manual(node, time_ms)
    for node in nodes:
        node.start()
    nodes[0].await_peers(1)
    assert {key.decode(): item.value.decode() for (_, key), item in await_equal(nodes).items()} == DATA


# ---- members that differ ----


@pytest.mark.parametrize("remedy", [("SET", "key", "right"), ("DEL", "key")], ids=lambda words: words[0])
def test_a_key_that_differs_on_all_members(make_mesh, remedy):
    mesh = make_mesh([1, 1, 1], enable_debug_command="yes", cluster_audit_interval=0)
    mesh[0].redis.set("key", "first")
    mesh.await_converged()
    for node in mesh:
        node.redis.execute_command("DEBUG", "DIVERGE", "key", node.node_id)
    mesh[0].redis.config_set("cluster-audit-interval", 1)
    await_logged(mesh[0], "write or delete the key again")
    await_event("health warns", lambda: "data_diverged" in condition_names(mesh[0]), every=0.05)
    mesh[1].redis.execute_command(*remedy)
    assert [item.value for item in mesh.await_converged().values()] == [b"right"] * (remedy[0] == "SET")
    await_event("the warning ends", lambda: not any("data_diverged" in condition_names(node) for node in mesh), every=0.1)


# ---- state syncs ----


class GatedRelay(Relay):
    """Falls silent once it has carried `allowed` bytes, counted from when `recorded` is set."""

    allowed = None

    @property
    def mode(self):
        return "silent" if self.is_closed() and self._mode == "open" else self._mode

    @mode.setter
    def mode(self, mode):
        self._mode = mode

    def is_closed(self):
        return self.allowed is not None and len(self.recorded or "") > self.allowed


def hold_after(*relays, allowed):
    for relay in relays:
        relay.recorded, relay.allowed = None if allowed is None else bytearray(), allowed


def test_writes_that_outrun_the_backlog(make_mesh):
    """A burst of writes is faster than the link."""
    def burst(is_over):
        set_rate(mesh, 2 * MIB)
        writes = 0
        while not is_over(writes):
            assert writes < 2000, "the advice is not given"
            writer.redis.set(f"{{tag}}{writes % 20}", os.urandom(50000))
            writes += 1
            time.sleep(0.005)
        set_rate(mesh, None)
        assert len(mesh.await_converged()) == 20
        return writes

    writer, reader = mesh = make_mesh([1, 1], relayed=True, relay=NarrowRelay, writers="any", peer_backlog_size="256kb")
    needed = burst(lambda _: "raise peer-backlog-size on that peer" in reader.log())
    restart(writer, peer_backlog_size="128mb")
    await_settled(mesh)
    state_syncs = reader.log().count("state sync")
    burst(lambda writes: writes == needed)
    assert reader.log().count("state sync") == state_syncs


@pytest.mark.parametrize("remedy", ["catch up", "new directory"])
def test_a_new_rule_for_a_member_that_stopped_during_a_state_sync(make_mesh, remedy):
    """The member has written a part of the list's copy to disk."""
    mesh = make_mesh([1, 1, 1], relayed=True, relay=GatedRelay, consistency="strong", writers="primary", **TIGHT)
    primary, (late, other) = fill(mesh)
    other.redis.config_set("node-memory", "512mb")
    assert late.stop() == 0
    push_beyond_the_backlog(primary)
    hold_after(mesh.relays[primary, late], mesh.relays[late, primary], allowed=4 * MIB)
    late.launch()
    await_event("it saves the list", lambda: (late.directory / "bulkhead.redo").stat().st_size > 0, every=0.02)
    late.crash()
    hold_after(*mesh.relays.values(), allowed=None)
    late.settings["colocate"] = "none"
    advice = refused_start(late, "stopped during a state sync")
    if remedy == "catch up":
        late.settings["colocate"] = re.search(r"Start it with colocate = (\w+)", advice)[1]
        await_stale([late.start()], JOBS + 1, "LLEN", QUEUE)
        await_no_rollback([late])
        assert late.stop() == 0
    for node in other, primary:
        restart(node, colocate="none")
    if remedy == "new directory":
        late.lose_disk()
    late.settings["colocate"] = "none"
    late.start()
    await_stale([late], JOBS + 1, "LLEN", QUEUE)
    assert rule_of(late) == "none"


# ---- damaged and lost data ----


def test_a_copy_of_the_data_from_the_peers(make_mesh):
    node, _ = mesh = make_filled(make_mesh, (2, 1))
    assert node.stop() == 0
    corrupt(node, "*.log")
    refused_start(node, "is corrupt")
    (node.directory / "wal").rename(node.directory / "wal.damaged")
    node.start().await_catch_up()
    assert len(mesh.await_converged()) == sum(map(len, ON_SHARD))


@pytest.mark.parametrize("remedy", ["accept", "forget"])
def test_a_shard_that_no_peer_can_send(make_mesh, remedy):
    node, peer = make_filled(make_mesh, (2, 1))
    assert peer.stop() == 0
    if remedy == "accept":
        hold(node)
        peer.lose_disk()
        peer.launch()
        await_refusal(node, "repair-shard with --accept-data-loss", "cluster", "repair-shard", "0")
        node.ctl("cluster", "repair-shard", "0", "--accept-data-loss")
    else:
        assert node.stop() == 0
        corrupt(node, "*.log")
        mark_lost(node)
        node.launch()
        await_success(node, "cluster", "forget", "2", "--accept-data-loss")
    await_event("the shard serves", lambda: try_call(node, "EXISTS", *ON_SHARD[0]) == 0, every=0.05)
    assert try_call(node, "EXISTS", *ON_SHARD[1]) == len(ON_SHARD[1]) and try_call(node, "SET", ON_SHARD[0][0], 1) == "OK"


def test_a_restore_into_a_wal_directory_that_is_a_link(make_mesh, tmp_path):
    (node,) = make_mesh([1])
    assert node.redis.mset(KEYS) and node.stop() == 0
    wal, words = node.directory / "wal", ("cluster", "restore", "--to-time", "1", "--empty")
    wal.symlink_to(wal.rename(tmp_path / "wal"))
    assert "Link or mount the whole data directory" in node.ctl(*words, check=False).stderr
    wal.unlink()
    (tmp_path / "wal").rename(wal)
    node.directory.symlink_to(node.directory.rename(tmp_path / "disk"))
    node.ctl(*words)
    assert node.start().client().dbsize() == 0


def test_restored_data_that_cannot_be_made_standalone(make_mesh, make_cluster, tmp_path):
    (member,) = make_archived(make_mesh, [1]).start()
    node = make_cluster(shards=1, appendonly="yes")
    assert member.redis.mset(KEYS) and member.stop() == node.stop() == 0
    restore(member.settings["archive"], tmp_path / "restored")
    wal = node.directory / "wal"
    wal.rename(tmp_path / "old")
    wal.symlink_to(tmp_path / "restored/wal")
    node.expect_errors("is a symlink")
    refused_start(node, "standalone: fix the error above")
    wal.unlink()
    (tmp_path / "restored/wal").rename(wal)
    node.start_again()
    assert node.client().dbsize() == len(KEYS)


def test_a_corrupt_copy_of_the_users_in_the_archive(make_mesh):
    (node,) = make_archived(make_mesh, [1], replicate_users="yes").start()
    assert node.redis.mset(KEYS) and node.redis.execute_command("ACL", "SETUSER", "app")
    time_ms = take_time([node])
    await_archives([node], time_ms)
    assert node.stop() == 0
    node.lose_disk()
    (node.settings["archive"] / "users").write_text("corrupt\n")
    words = "cluster", "restore", "--to-time", str(time_ms), "--from", node.settings["archive"]
    node.ctl(*words, re.search(r"is corrupt; (--\S+) restores the data without them", node.ctl(*words, check=False).stderr)[1])
    assert node.start().client().dbsize() == len(KEYS) and node.client().acl_users() == ["default"]


@pytest.mark.parametrize("settings", [{}, {"colocate": "none"}], ids=["same rule", "new rule"])
def test_a_members_data_without_its_node_id(make_mesh, make_cluster, tmp_path, settings):
    node, _ = mesh = make_mesh([1, 1])
    write(mesh, KEYS)
    mesh.await_converged()
    assert node.stop() == 0
    member, node.settings = node.settings, {"appendonly": "yes", **settings}
    node.expect_errors("cannot start", "exit.* 78", "held", "cannot change colocate")
    refused_start(node, "set its node-id" if settings else "or export the data and import it")
    node.ctl("export", tmp_path / "saved.rdb")
    standalone = make_cluster(shards=1)
    standalone.ctl("import", tmp_path / "saved.rdb")
    node.settings = {**member, **settings, "peers": ""}
    assert node.start().client().dbsize() == standalone.client().dbsize() == len(KEYS)


def test_an_export_of_some_partitions(make_mesh, make_cluster, tmp_path):
    mesh, target = make_filled(make_mesh, (1, 1), replication_factor=1), make_cluster(shards=1)
    for node in mesh:
        dump = tmp_path / f"part{node.node_id}.rdb"
        if node is mesh[1]:
            assert node.stop() == 0
        refused = node.ctl("export", dump, check=False)
        assert refused.returncode == 69 and "export from every node, each with --partial" in refused.stderr and not dump.exists()
        node.ctl("export", "--partial", dump)
        target.ctl("import", dump)
    assert target.client().dbsize() == sum(map(len, ON_SHARD))


@pytest.mark.parametrize("lacks", ["partitions", "everything"])
def test_forgetting_the_only_copy(make_mesh, lacks):
    node, lost = make_filled(make_mesh, (1, 1), **({"replication_factor": 1} if lacks == "partitions" else {}))
    assert lost.stop() == 0
    if lacks == "everything":
        assert node.stop() == 0
        shutil.rmtree(node.directory / "wal")
        node.launch()
    await_success(node, "cluster", "forget", "2", "--dry-run")
    for options in [], ["--force"]:
        refused = node.ctl("cluster", "forget", "2", *options, check=False)
        assert refused.returncode == 1 and "add --accept-data-loss" in refused.stderr
    assert "no longer a member" in node.ctl("cluster", "forget", "2", "--accept-data-loss")


# ---- strong mode ----


def test_a_forgotten_voter(make_mesh):
    *staying, lost = mesh = make_mesh([1, 1, 1], consistency="strong")
    write(mesh, KEYS)
    lost.crash()
    await_success(staying[0], "cluster", "forget", str(lost.node_id), "--force")
    await_event("health advises", lambda: "still counts as a voter; add a node" in staying[0].ctl("health", check=False).stdout, every=0.1)
    (new,) = make_mesh([1], start=False, node_id=4, consistency="strong", peers=staying[0].peer_address)
    await_status([*staying, new.start()], "voters", "1,2,4")
    await_event("the warning ends", lambda: "voter_missing" not in condition_names(staying[0]), every=0.05)


def test_founders_that_each_lack_a_write(make_mesh):
    mesh = make_mesh([1, 1, 1], writers="any", relayed=True)
    mesh.partition(*([node] for node in mesh))
    for node in mesh:
        assert node.redis.set(node.node_id, 1) and node.stop() == 0
        node.settings.update(consistency="strong", writers="primary")
    mesh.heal()
    for node in mesh:
        node.launch()
    await_event("health advises", lambda: "in their previous mode until no peer lags" in mesh[0].ctl("health", check=False).stdout, every=0.1)
    restart_all(mesh, consistency="eventual", writers="any")
    mesh.await_converged()
    restart_all(mesh, consistency="strong", writers="primary")
    assert read(mesh, "123") == dict.fromkeys("123", "1")


# ---- commands for all members ----


def test_a_removed_password_that_a_peer_adds_again(make_mesh):
    node, peer = mesh = make_mesh([1, 1], replicate_users="yes")
    for member, rules, is_valid in (node, "on >old", True), (node, "<old", False), (peer, ">old", True):
        acl(member, f"SETUSER app {rules}")
        await_login(mesh, "app", "old", is_valid)
    await_logged(node, "if that is not intended, remove it again")
    acl(node, "SETUSER app <old")
    await_login(mesh, "app", "old", False)


def test_a_member_that_misses_the_end_of_a_quarantine(make_mesh):
    node, away = mesh = make_mesh([1, 1], relayed=True)
    mesh.partition([node], [away])
    node.await_peers(0)
    away.ctl("quarantine", "add", "00000000deadbeef")
    assert "node 2 is not connected; repeat the command there" in node.ctl("quarantine", "clear", check=False).stderr
    assert "deadbeef" in away.ctl("quarantine", "list")
    away.ctl("quarantine", "clear")
    assert "deadbeef" not in away.ctl("quarantine", "list")


if harness.IS_LONG:
    def test_a_member_whose_arena_is_too_small(make_mesh):
        """The smallest arena has 1 GiB."""
        writer, node = mesh = make_mesh([1, 1], start=False, writers="any", maxmemory=0, node_memory="4gb", arena_gib=2)
        node.settings["arena_gib"] = 1
        mesh.start()
        for i in range(1030):
            writer.redis.setrange(i, MIB, "x")
        await_logged(node, "raise node-memory or arena-gib")
        assert node.redis.dbsize() < 1030
        restart(node, arena_gib=2)
        await_event("it has all keys", lambda: try_call(node, "DBSIZE") == 1030, every=0.1)
