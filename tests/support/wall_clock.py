"""A wall clock that the test sets."""
import os
import struct

import harness

HOUR = 3600


class Clock:
    """The wall clock of the servers that are started with `environment`."""

    def __init__(self, path, shift):
        self.path = path
        path.write_bytes(struct.pack("q", shift))
        self.environment = {"LD_PRELOAD": str(harness.TOOLS / "clock_shift.so"), "BULKHEAD_CLOCK_SHIFT": str(path)}

    def set(self, shift):
        with open(self.path, "r+b") as file:
            os.pwrite(file.fileno(), struct.pack("q", shift), 0)
