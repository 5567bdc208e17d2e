"""A power failure, as far as a running machine can show one: the files get what a disk would have.

disk_trace.c tells what the server's processes have written, synced and named. What was synced is there. Of the rest
there is some: of each write nothing, all, or its first part; of a directory's changes the first ones.
"""
import itertools
import os
import signal
import struct

from harness import TOOLS, await_event, children_of, process_state

MARK = b"\x93disk\xf1\x0e\x7f"
HEAD = struct.Struct("<IIQQ")
WRITE, SYNC_BEGINS, SYNC_ENDS, CREATE, RENAME, EXCHANGE, REMOVE, OPEN = range(8)


class Disk:
    """Of the node whose files lie below the directory: give it `environment`. `keeps`: how likely something is there
    that was not synced."""

    def __init__(self, directory, rng, keeps=0.5):
        self.directory, self.rng, self.keeps = directory, rng, keeps
        self.trace = directory.parent / f"{directory.name}.trace"
        self.environment = {"LD_PRELOAD": str(TOOLS / "disk_trace.so"), "BULKHEAD_DISK_TRACE": str(self.trace)}
        self.contents = {}  # of files, by inode
        self.names = {}  # of each directory: from name to inode

    def _directories(self):
        wal = self.directory / "wal"
        return [wal, *wal.glob("shard-*")]

    def records(self):
        for record in self.trace.read_bytes().split(MARK)[1:]:
            if len(record) < HEAD.size:
                continue
            kind, size, inode, at = HEAD.unpack_from(record)
            if len(record) == HEAD.size + size:  # else its process was killed
                yield kind, inode, at, record[HEAD.size:]

    def _completed_records(self):
        """A process can be killed between creating a file and recording that. The next one to open it then counts as its creator."""
        known = {(inode, name.encode()) for inode, names in self.names.items() for name in names}
        for kind, inode, at, data in self.records():
            if kind == OPEN and (inode, data[:-1]) not in known and data.count(b"/") == 1:
                kind = CREATE
            if kind in (CREATE, RENAME):
                known.update((inode, name) for name in data.split(b"/"))
            if kind != OPEN:
                yield kind, inode, at, data

    def _apply(self, inode, change):
        kind, at, data = change
        if kind == WRITE:
            content = self.contents.setdefault(inode, bytearray())
            content.extend(bytes(max(0, at + len(data) - len(content))))
            content[at:at + len(data)] = data
            return
        names = self.names.setdefault(inode, {})
        one, other = data.decode().split("/")
        if kind == CREATE:
            names[one] = at
        elif kind == EXCHANGE:
            names[one], names[other] = names[other], names[one]
        elif kind == RENAME:
            names[other] = names.pop(one)
        else:
            names.pop(one, None)  # its creator may have been killed before the record

    def _lose(self, inode, changes):
        for kind, at, data in changes:
            is_kept = self.rng.random() < self.keeps
            if kind != WRITE and not is_kept:
                return
            if kind == WRITE and is_kept and self.rng.random() < 0.3:
                data = data[:self.rng.randrange(len(data))]
            if is_kept:
                self._apply(inode, (kind, at, data))

    def fail(self):
        """All processes are dead. Afterwards the node can start again."""
        directories = {directory.stat().st_ino for directory in self._directories()}
        changes, synced, syncing, made = {}, {}, {}, {}
        numbers = itertools.count(-1, -1)
        for kind, inode, at, data in self._completed_records():
            inode = made.get(inode, inode)
            if kind == CREATE:  # inodes of removed files are used again
                made[at] = next(numbers)
                at = made[at]
            own = changes.setdefault(inode, [])
            if kind == SYNC_BEGINS:
                syncing[inode, at] = len(own)
            elif kind == SYNC_ENDS:
                for change in own[synced.get(inode, 0):syncing[inode, at]]:
                    self._apply(inode, change)
                synced[inode] = max(synced.get(inode, 0), syncing[inode, at])
            elif kind == WRITE or inode in directories:
                own.append((kind, at, data))
        for inode, own in changes.items():
            self._lose(inode, own[synced.get(inode, 0):])
        self._write()
        self.trace.write_bytes(b"")

    def begin_again(self):
        """All processes are dead, and the files have been replaced. What there is now counts as synced."""
        files = {directory.stat().st_ino: [path for path in directory.iterdir() if path.is_file()]
                 for directory in self._directories() if directory.exists()}
        self.names = {inode: {path.name: path.stat().st_ino for path in paths} for inode, paths in files.items()}
        self.contents = {path.stat().st_ino: bytearray(path.read_bytes()) for paths in files.values() for path in paths}
        self.trace.write_bytes(b"")

    def _write(self):
        """What there is now is the next failure's beginning."""
        contents, names = self.contents, self.names
        self.contents, self.names = {}, {}
        for shard in self._directories():
            for path in [path for path in shard.iterdir() if path.is_file()]:
                path.unlink()
            inode = shard.stat().st_ino
            self.names[inode] = {}
            for name, old in names.get(inode, {}).items():
                (shard / name).write_bytes(contents.get(old, b""))
                new = (shard / name).stat().st_ino
                self.names[inode][name] = new
                self.contents[new] = bytearray(contents.get(old, b""))


def start_with_disks(mesh, rng, keeps):
    """Starts the nodes. Returns the disk of each."""
    disks = {node: Disk(node.directory, rng, keeps) for node in mesh}
    for node, disk in disks.items():
        node.environment = disk.environment
    mesh.start()
    return disks


def fail_all(disks):
    """All processes stand still before the first one dies, so no node reacts to the end of another."""
    supervisors = [node.process.pid for node in disks]
    for pid in supervisors:
        os.kill(pid, signal.SIGSTOP)
    await_event("the supervisors stand still", lambda: all(process_state(pid) == "T" for pid in supervisors))
    for pid in itertools.chain(*map(children_of, supervisors)):
        os.kill(pid, signal.SIGSTOP)
    for node, disk in disks.items():
        node.crash()
        disk.fail()
