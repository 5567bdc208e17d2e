"""A node's shared memory, as a faulty process could write it."""
import struct
from pathlib import Path

from prerequisites import unavailable

INTENT, TICKET, LAST_MULTI = 0x40, 0x48, 0x80  # docs/internals/SHM-LAYOUT.md, proxypage


class Page:
    """A segment as the process that writes it sees it; by default a proxy's bakery page."""

    def __init__(self, cluster, slot, role="proxy", kind="proxypage"):
        self.path = f"/proc/{cluster.pid(role, slot)}/mem"
        maps = Path(self.path).with_name("maps").read_text()
        line = next(m for m in maps.splitlines() if f"memfd:bulkhead-{kind}-{slot}" in m and " rw-s" in m)
        self.base = int(line.split("-")[0], 16)

    def write(self, offset, *values):
        try:
            with open(self.path, "r+b", buffering=0) as memory:
                memory.seek(self.base + offset)
                memory.write(struct.pack(f"<{len(values)}Q", *values))
        except PermissionError as e:
            unavailable(f"the memory of another process cannot be written here: {e}")

    def read(self, offset):
        with open(self.path, "rb", buffering=0) as memory:
            memory.seek(self.base + offset)
            return struct.unpack("<Q", memory.read(8))[0]
