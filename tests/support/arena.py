"""Reads and changes the arena of a running node with one shard."""
import contextlib
import mmap
import os
import re

from harness import descriptors


@contextlib.contextmanager
def _find(node, wanted):
    """Yields the arena, and where it has those bytes."""
    path = next(fd for fd, name in descriptors(node.process.pid).items() if re.match("/memfd:.*arena", name))
    path.chmod(0o600)
    with open(path, "r+b") as file, mmap.mmap(file.fileno(), 0) as arena:
        at, end = -1, 0
        while at < 0:
            begin = os.lseek(file.fileno(), end, os.SEEK_DATA)
            end = os.lseek(file.fileno(), begin, os.SEEK_HOLE)
            at = arena.find(wanted, begin, end)
        yield arena, at


def read_arena(node, beginning, length):
    with _find(node, beginning) as (arena, at):
        return arena[at:at + length]


def overwrite(node, old, new):
    """Changes bytes as a stray write would."""
    with _find(node, old) as (arena, at):
        arena[at:at + len(new)] = new
