"""A host's disk. preload/disk.c records how to undo its unsynced writes. It cannot see the stores into a WAL's mirror,
but that file is never synced, so a power failure may leave it in any state.

Names and truncations count as durable at once; tests/process/power.py covers the syncs of directories.
"""
import contextlib
import os
import shutil
import struct

from .world import MS_REMOUNT, ROOT, controls, mount

UNDO = ROOT / "undo"
RECORD = struct.Struct("4Q")  # struct undo_record
SIZE, SECTOR_BYTES = "size=2g", 512


def _unsynced_writes(undo):
    writes, synced_ns, at = [], 0, 0
    while at < len(undo):
        time_ns, offset, length, old_size = RECORD.unpack_from(undo, at)
        old_begin = at + RECORD.size
        at = old_begin + max(0, min(length, old_size - offset))
        if length:
            writes.append((time_ns, offset, length, old_size, undo[old_begin:at]))
        else:
            synced_ns = max(synced_ns, time_ns)
    return [write[1:] for write in writes if write[0] > synced_ns]


def _lose_writes(path, writes, rng):
    """Keeps some first writes, and some first sectors of the next."""
    lost = writes[rng.choice([0, rng.randint(0, len(writes))]):]
    with open(path, "r+b", buffering=0) as file:
        while lost:
            offset, length, old_size, old = lost.pop()
            kept = 0 if lost else max(0, (offset + rng.randrange(length)) // SECTOR_BYTES * SECTOR_BYTES - offset)
            size = min(os.fstat(file.fileno()).st_size, max(old_size, offset + kept if kept else 0))
            os.pwrite(file.fileno(), old[kept:], offset + kept)
            file.truncate(size)


def _tear(path, older, rng):
    """Each sector is current, or as it was after the previous power failure. Returns the result."""
    content, share_kept = bytearray(path.read_bytes()), rng.choice([0, 0.5, 0.9, 1])
    older = older.ljust(len(content), b"\0")
    for at in range(0, len(content.rstrip(b"\0")), SECTOR_BYTES):
        if rng.random() >= share_kept:
            content[at:at + SECTOR_BYTES] = older[at:min(at + SECTOR_BYTES, len(content))]
    path.write_bytes(content)
    return bytes(content)


class Disk:
    def __init__(self, host):
        self.path = ROOT / f"disk{host}"
        self.path.mkdir()
        UNDO.mkdir(exist_ok=True)
        mount(self.path, SIZE + ",mode=700")
        self._device = controls.host[host].disk_device = self.path.stat().st_dev
        self._mirrors = {}

    def _resize(self, size):
        mount(self.path, size, MS_REMOUNT)

    def lose_power(self, rng):
        self._resize(SIZE)
        for path in sorted(self.path.rglob("*")):
            undo = UNDO / f"{self._device}-{path.lstat().st_ino}"
            if path.is_file() and undo.exists():
                _lose_writes(path, _unsynced_writes(undo.read_bytes()), rng)
                undo.unlink()
            if path.name == "mirror":
                self._mirrors[path] = _tear(path, self._mirrors.get(path, b""), rng)

    def erase(self):
        for path in list(self.path.iterdir()):
            (shutil.rmtree if path.is_dir() else os.unlink)(path)

    @contextlib.contextmanager
    def full(self):
        usage = os.statvfs(self.path)
        self._resize(f"nr_blocks={max(1, usage.f_blocks - usage.f_bfree)}")
        yield
        self._resize(SIZE)
