"""A former primary's unsent libraries, indexes and aliases undo nothing that its successor has changed."""
import pytest

from harness import await_event
from support.failover import await_spread, call, primary_of
from support.functions import library
from support.unsent_writes import Failover, confirm, converged, crash_with_unsent, run


def load(name, result):
    return "FUNCTION", "LOAD", "REPLACE", library(name, result)


def create(name, field):
    return "FT.CREATE", name, "PREFIX", 1, "doc:", "SCHEMA", field, "TAG"


def alter(name, field):
    return "FT.ALTER", name, "SCHEMA", "ADD", field, "TAG"


def at_once(*commands):
    """Outside MULTI, the reply to a change of an index would wait for the peer that is cut off."""
    return [[command] for command in commands]


def definitions(node):
    """Returns each library's code and each index's fields, by name and by alias."""
    found = {item[1]: item[-1] for item in call(node, "FUNCTION", "LIST", "WITHCODE")}
    for name in call(node, "FT._LIST"):
        info = call(node, "FT.INFO", name)
        if not isinstance(info, list):
            return None  # it was just dropped
        found[name] = sorted(field[1] for field in info[info.index("attributes") + 1])
        found.update(dict.fromkeys(call(node, "FT.ALIASLIST", name), name))
    return found


def await_outcome(mesh, expected):
    for node in mesh:
        await_event(f"node {node.node_id} has {expected}", lambda: definitions(node) == expected, every=0.05)


@pytest.mark.parametrize("restarts", [False, True])
def test_the_successors_definitions_stand(make_mesh, restarts):
    f = Failover(make_mesh, *(load(name, 0) for name in ("deleted", "replaced", "kept", "sent", "free")),
                 *(create(name, "a") for name in ("altered", "dropped", "both", "named", "other")),
                 ("FT.ALIASADD", "live", "both"), ("FT.ALIASADD", "link", "altered"))
    run(f.new, ("FUNCTION", "DELETE", "deleted"), load("replaced", 2), load("kept", 2), load("sent", 2),
        *at_once(alter("altered", "s"), ("FT.DROPINDEX", "dropped"), alter("both", "s"), ("FT.ALIASDEL", "live"),
                 ("FT.ALIASADD", "name", "named")))
    # These are later by the clock.
    run(f.old, load("deleted", 1), load("replaced", 1), ("FUNCTION", "DELETE", "kept"), load("free", 1), load("new", 1),
        *at_once(("FT.DROPINDEX", "altered"), alter("dropped", "u"), alter("both", "u"), ("FT.ALIASUPDATE", "live", "other"),
                 ("FT.DROPINDEX", "named")), ("SET", "key", 1))
    if restarts:
        f.restart_old()
    f.heal()
    expected = {name: library(name, result) for name, result in dict(replaced=2, kept=2, sent=2, free=1, new=1).items()}
    expected.update(altered=["a", "s"], link="altered", both=["a", "s", "u"], named=["a"], name="named", other=["a"])
    await_outcome(f.mesh, expected)


def test_the_successors_flush_removes_what_it_never_got(make_mesh):
    f = Failover(make_mesh)
    run(f.old, load("early", 1), [create("index", "a")])
    run(f.new, ("FUNCTION", "FLUSH"), ("FLUSHALL",), load("later", 2))
    f.heal()
    await_outcome(f.mesh, {"later": library("later", 2)})


def test_an_unsent_flush_drops_no_index(make_mesh):
    f = Failover(make_mesh, create("index", "a"), ("FT.ALIASADD", "alias", "index"))
    run(f.old, [("FLUSHALL",)])
    f.heal()
    for node in f.mesh:
        await_event("the index is there", lambda: definitions(node) == {"index": ["a"], "alias": "index"}, every=0.05)


def test_a_crash_in_a_cluster_of_three(make_mesh):
    mesh = make_mesh([2, 1, 1], writers="primary", appendfsync="always")
    old = primary_of(mesh)
    run(old, load("deleted", 0), load("sent", 0))
    confirm(old, 2)
    crash_with_unsent(old, load("deleted", 1), load("new", 1))
    new = primary_of([node for node in mesh if node is not old])
    run(new, ("FUNCTION", "DELETE", "deleted"), load("sent", 2))
    old.start()
    converged(mesh, new)
    await_outcome(mesh, {"sent": library("sent", 2), "new": library("new", 1)})


def test_cluster_mode(make_mesh):
    old, *rest = mesh = make_mesh([1, 1, 1], writers="primary", cluster_enabled="yes", appendfsync="always")
    await_spread(mesh)
    run(old, load("deleted", 0), create("altered", "a"))
    confirm(old, 2)
    crash_with_unsent(old, load("deleted", 1), load("new", 1), [("FT.DROPINDEX", "altered")])
    await_spread(rest)
    run(rest[0], ("FUNCTION", "DELETE", "deleted"), alter("altered", "s"))
    old.start()
    for node in mesh:
        await_event("the successor's stand", lambda: definitions(node) == {"new": library("new", 1), "altered": ["a", "s"]}, every=0.05)


@pytest.mark.parametrize("nodes", [2, 4])
def test_two_primaries_in_cluster_mode_agree(make_mesh, nodes):
    mesh = make_mesh([1] * nodes, relayed=True, writers="primary", failover_quorum=nodes // 2, cluster_enabled="yes")
    await_spread(mesh)
    sides = mesh[:nodes // 2], mesh[nodes // 2:]
    a, b = sides[0][0], sides[1][0]
    run(a, load("single", 0), load("loaded", 0), create("dropped", "a"))
    confirm(a, nodes - 1)
    mesh.partition(*sides)
    for side in sides:
        await_spread(side)
    run(a, load("single", 1), load("loaded", 1), *at_once(create("created", "a"), alter("dropped", "u"), create("same", "a")))
    run(b, load("loaded", 2), *at_once(create("created", "b"), ("FT.DROPINDEX", "dropped"), create("same", "a")))
    mesh.heal()

    def agreed():
        first, *others = map(definitions, mesh)
        return all(other == first for other in others) and first
    found = await_event("all nodes agree", agreed, every=0.05)
    assert found.keys() == {"single", "loaded", "created", "same"} and found["single"] == library("single", 1)


def test_an_unsent_flush_drops_no_index_in_cluster_mode(make_mesh):
    old, *rest = mesh = make_mesh([1, 1, 1], writers="primary", cluster_enabled="yes", appendfsync="always")
    await_spread(mesh)
    run(old, create("index", "a"), ("FT.ALIASADD", "alias", "index"))
    confirm(old, 2)
    for node in rest:
        run(node, ("FLUSHALL",))
        confirm(node, 2)
    crash_with_unsent(old, [("FLUSHALL",)])
    await_spread(rest)
    old.start()
    for node in mesh:
        await_event("the index is there", lambda: definitions(node) == {"index": ["a"], "alias": "index"}, every=0.05)
