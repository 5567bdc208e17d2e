"""Members with a shard whose files are damaged."""
import re
import signal

import redis

from harness import await_event
from modes import await_copies, start_together, write

DATA = {f"key:{i}": f"value:{i}" for i in range(40)}
ON_SHARD = [[key for key in DATA if redis.crc.key_slot(key.encode()) // 8192 == shard] for shard in (0, 1)]


def make_filled(make_mesh, shards=(2, 1, 1), **settings):
    mesh = make_mesh(shards, start=False, **settings)
    start_together(mesh)
    write(mesh, DATA)
    await_event("the shard has data", lambda: mesh[0].shard_info(0)["keys"])
    await_copies(mesh, len(DATA))
    return mesh


def checkpoint(node):
    """Afterwards recovery cannot do without it."""
    def covers_first_file():
        node.ctl("checkpoint")
        return not (node.directory / "wal/shard-0/000000000001.log").exists()

    await_event("the WAL is deleted", covers_first_file, every=0.2)


def corrupt(node, pattern):
    node.expect_errors("corrupt|missing", "SIGSEGV", "is held", "cannot start", "WORKERLOST")
    directory = node.directory / "wal/shard-0"
    await_event("older checkpoints are deleted", lambda: len(list(directory.glob("*.checkpoint"))) <= 1)
    (path, *_) = [path for path in sorted(directory.glob(pattern)) if b"value:" in path.read_bytes()]
    damaged = path.read_bytes().replace(b"value:", b"??????")
    path.write_bytes(damaged)
    return path.name, damaged


def hold(node):
    checkpoint(node)
    damage = corrupt(node, "*.checkpoint")
    node.kill("worker", 0, signal.SIGSEGV)
    await_event("the shard is held", lambda: node.slot("worker", 0)["state"] == "held")
    return damage


def mark_lost(node):
    members = node.directory / "bulkhead.members"
    members.write_text(re.sub(r"((?:seed .*\n)+)", rf"\1lost {2**64 - 1} {2**64 - 1} 0 0 .\n", members.read_text()))
