"""Clusters that are given only ids, addresses and a secret: a new one, one of the last release, and a member with an empty disk."""
import contextlib
import shutil

import pytest
import redis

import harness
import modes
from harness import await_event
from support.programs import link_programs
from support.releases import upgrade


def reply(node, *words):
    """The reply, or the text of the error. A node that restarts gives the text of that."""
    try:
        with contextlib.closing(node.client()) as client:
            return client.execute_command(*words)
    except redis.RedisError as error:
        return f"{type(error).__name__}: {error}"


def writers(nodes):
    return [node for node in nodes if reply(node, "SET", f"from:{node.node_id}", 1) is True]


def await_writers(nodes, count):
    return await_event(f"{count} nodes take writes", lambda: len(found := writers(nodes)) == count and found, every=0.05)


def replicates_users(node):
    return (node.directory / "bulkhead.users").exists()


def await_local_users(node):
    await_event("the node has its own users", lambda: reply(node, "CONFIG GET", "replicate-users") == {"replicate-users": "no"}, every=0.05)
    assert not replicates_users(node)


def conditions(node):
    return [condition["condition"] for condition in node.status()["conditions"]]


def await_agreement(nodes):
    modes.await_settled(nodes)
    await_event("no member differs", lambda: not any({"settings_differ", "writers_conflict"} & set(conditions(node)) for node in nodes), every=0.1)


def test_a_new_cluster_has_one_writer_and_keeps_a_revocation(make_mesh):
    mesh = make_mesh([1, 1, 1], has_member_defaults=True, config="user = app on >secret +@all ~*\n")
    (primary,) = await_writers(mesh, 1)
    await_agreement(mesh)
    assert primary.redis.execute_command("ACL", "DELUSER", "app") == 1 and primary.redis.wait(2, 0) == 2
    primary.crash()
    (successor,) = await_writers([node for node in mesh if node is not primary], 1)
    assert successor.redis.acl_users() == ["default"]
    primary.start()
    assert primary.redis.acl_users() == ["default"]


@pytest.mark.parametrize("settings", [{"consistency": "causal"}, {"cluster_enabled": "yes"}, {"replication_factor": 1, "replication_factor_max": 2}],
                         ids=lambda settings: next(iter(settings)))
def test_every_kind_of_new_cluster_has_primaries(make_mesh, settings):
    for node in make_mesh([1, 1], has_member_defaults=True, **settings):
        assert node.redis.info("replication")["writers"] == "primary" and replicates_users(node)


def test_a_new_cluster_follows_the_node_that_has_made_a_choice(make_mesh):
    first, *others = mesh = make_mesh([1, 1, 1], start=False, has_member_defaults=True)
    first.settings.update(writers="any", replicate_users="no")
    for node in mesh:
        node.launch()
    for node in others:
        await_local_users(node)
    await_writers(mesh, 3)
    await_agreement(mesh)


def test_a_member_that_differs_does_not_change_the_cluster(make_mesh):
    mesh = make_mesh([1, 1], has_member_defaults=True)
    await_agreement(mesh)
    (new,) = make_mesh([1], start=False, node_id=3, peers=mesh[0].peer_address, writers="any", replicate_users="no")
    new.start()
    await_event("health warns", lambda: {"settings_differ", "writers_conflict"} <= set(conditions(mesh[0])), every=0.1)
    (primary,) = await_writers([*mesh, new], 1)
    assert primary in mesh and all(map(replicates_users, mesh)) and "restarting" not in mesh[0].log()


def test_a_standalone_node_becomes_the_primary(make_mesh):
    first, second = mesh = make_mesh([1, 1], start=False, has_member_defaults=True)
    member = {name: first.settings.pop(name) for name in ("node_id", "peer_port", "cluster_secret", "peers")}
    first.start().redis.set("lock", "alice")
    assert first.stop() == 0
    first.settings |= {**member, "peers": ""}
    first.start()
    assert await_writers([first], 1)
    second.start()
    await_agreement(mesh)
    assert await_writers(mesh, 1) == [first] and second.redis.get("lock") == "alice" and all(map(replicates_users, mesh))


@pytest.mark.parametrize("settings", [{}, {"writers": "any", "replicate_users": "no"}], ids=["defaults", "any"])
def test_empty_members_wait_for_their_cluster(make_mesh, settings):
    """Also two that have met each other, after a restart, and when consistency-wait has passed."""
    kept, *replaced = mesh = make_mesh([1, 1, 1], has_member_defaults=True, appendfsync="always", **settings)
    modes.call(mesh, "SET", "lock", "alice")
    await_event("the lock has arrived", lambda: kept.redis.get("lock"))
    for node in mesh:
        node.crash()
    for node in replaced:
        node.lose_disk()
        node.launch()
        node.await_state("syncing")
        node.await_catch_up("awaiting_cluster")
    assert replaced[0].stop() == 0
    replaced[0].start(serves_alone=False).await_peers(1)
    await_event("consistency-wait has passed", lambda: replaced[0].redis.info("server")["uptime_in_seconds"] > 3, every=0.1)
    for node in replaced:
        assert all("LOADING" in reply(node, *words).upper() for words in (("GET", "lock"), ("SET", "lock", "bob", "NX")))
        assert "has not met its cluster" in node.ctl("health", check=False).stdout
    kept.start()
    for node in replaced:
        node.await_state("ready")
        assert node.redis.get("lock") == "alice"


def test_a_new_cluster_forms_without_a_node_that_is_taken_out_of_peers(make_mesh):
    *nodes, absent = make_mesh([1, 1, 1], start=False, has_member_defaults=True)
    for node in nodes:
        node.config = f"peers = {node.settings.pop('peers')}\n"
        node.start()
    for node in nodes:
        assert absent.peer_address in node.ctl("health", check=False).stdout
        (node.directory / "bulkhead.conf").write_text(node.config.replace(absent.peer_address, ""))
        node.ctl("reload")
    await_writers(nodes, 1)
    await_agreement(nodes)


def start_released(make_mesh, released, tmp_path, count):
    mesh = make_mesh([1] * count, start=False, has_member_defaults=True)
    for node in mesh:
        node.programs = link_programs(tmp_path / f"programs{node.node_id}", released)
    return mesh.start()


def check_unchanged(nodes):
    for node in nodes:
        await_local_users(node)
    await_writers(nodes, len(nodes))
    await_agreement(nodes)


def add_member(make_mesh, nodes):
    (new,) = make_mesh([1], start=False, has_member_defaults=True, node_id=len(nodes) + 1, peers=nodes[0].peer_address)
    new.launch()
    return [*nodes, new]


def test_a_cluster_of_the_last_release_keeps_its_mode_and_its_users(make_mesh, released, tmp_path):
    first, second, replaced = mesh = start_released(make_mesh, released, tmp_path, 3)
    modes.await_settled(mesh)
    for node in first, second:
        upgrade(node, is_in_place=node is second)
        check_unchanged(mesh)
    nodes = add_member(make_mesh, mesh)
    check_unchanged(nodes)
    assert replaced.stop() == 0
    replaced.lose_disk()
    link_programs(replaced.programs, harness.BIN)
    replaced.launch()
    check_unchanged(nodes)
    for node in nodes:
        assert node.stop() == 0
    modes.start_together(nodes)
    check_unchanged(nodes)
    assert "writers is not set" in first.log()


def test_a_lone_member_of_the_last_release_keeps_its_mode_and_its_users(make_mesh, released, tmp_path):
    (node,) = start_released(make_mesh, released, tmp_path, 1)
    node.redis.set("k", "v")
    upgrade(node, is_in_place=False)
    check_unchanged(add_member(make_mesh, [node]))


def test_a_clone_of_the_primary_takes_no_write(make_mesh):
    *members, clone = make_mesh([1] * 4, has_member_defaults=True, start=False)
    for node in *members, clone:
        node.settings["peers"] = " ".join(member.peer_address for member in members)
    for node in members:
        node.start(serves_alone=False)
    (primary,) = await_writers(members, 1)
    await_agreement(members)
    assert primary.stop() == 0
    shutil.copytree(primary.directory / "wal", clone.directory / "wal")
    shutil.copy(primary.directory / "bulkhead.members", clone.directory)
    primary.start()
    await_agreement(members)
    clone.settings["node_id"] = primary.node_id
    clone.launch()
    await_event("the clone is refused", lambda: "duplicate node-id" in clone.log(), every=0.05)
    await_event("it refuses writes", lambda: "ReadOnlyError" in str(reply(clone, "SET", "key", 1)), every=0.05)
    assert writers([clone]) == [] and len(await_writers(members, 1)) == 1
