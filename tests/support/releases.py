"""Clusters that run the programs of the last release, and their upgrade."""
import harness
from support.membership import await_online
from support.programs import link_programs


def make_released(make_mesh, released, tmp_path, shards=(2, 1, 2), **settings):
    mesh = make_mesh(shards, start=False, **settings)
    for node in mesh:
        node.programs = link_programs(tmp_path / f"programs{node.node_id}", released)
    for node in mesh.start():
        node.await_catch_up()
    return mesh


def upgrade(node, is_in_place):
    link_programs(node.programs, harness.BIN)
    if is_in_place:
        node.ctl("upgrade")
    else:
        assert node.stop() == 0
        node.start()
    assert (harness.BIN / "bulkheadd").samefile(f"/proc/{node.process.pid}/exe")


def upgrade_member(mesh, node):
    upgrade(node, is_in_place=node is mesh[1])
    await_online(mesh)
    node.await_catch_up()
