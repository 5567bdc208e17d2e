"""Clusters whose members archive their WAL, and the manual's procedure that restores them."""
import shlex

import manual
from harness import await_event
from modes import await_copies, call, write
from support.archives import now_ms, state

SECTION = "BACKUP.md#restore-a-cluster"
DATA = {f"key:{i}": f"value:{i}" for i in range(40)}


def make_archived(make_mesh, shards, **settings):
    mesh = make_mesh(shards, start=False, archive_interval=1, **settings)
    for node in mesh:
        node.settings["archive"] = node.directory.with_suffix(".archive")
        node.settings["archive"].mkdir()
    return mesh


def await_archives(nodes, time_ms):
    await_event("the archives reach that time", lambda: all(state(node)["reached_ms"] > time_ms for node in nodes), every=0.05)


def take_time(nodes):
    """A time between the writes so far and the next ones. Stamps are up to 500 ms ahead after a start."""
    await_archives(nodes, 0)
    time_ms = now_ms() + 500
    await_event("that time has passed", lambda: now_ms() > time_ms + 100)
    return time_ms


def follow_manual(node, time_ms, source=None, check=True):
    (line,) = [block.text for block in manual.BLOCKS if block.section == SECTION]
    ours = {"/var/lib/bulkhead": node.directory, "/mnt/backup/node-7": (source or node).settings["archive"],
            "2026-05-17T08:21:03Z": time_ms}
    return node.ctl(*(str(ours.get(word, word)) for word in shlex.split(line)[1:]), check=check)


def make_mistake(mesh):
    """Writes DATA, spoils it, and returns the time in between."""
    write(mesh, DATA)
    await_copies(mesh, len(DATA))
    time_ms = take_time(mesh)
    write(mesh, {"key:0": "wrong", "later": "1"})
    for key in list(DATA)[1:]:
        call(mesh, "DEL", key)
    await_copies(mesh, 2)
    await_archives(mesh, time_ms)
    return time_ms
