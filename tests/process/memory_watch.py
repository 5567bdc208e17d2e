"""Samples the resident memory of nodes, as the kernel counts it."""
import collections
import contextlib
import re
import threading
from pathlib import Path

import harness


def is_far_below(pids, limit):
    """Whether the processes need no exact measurement, for which the kernel would visit each of their pages.

    Its counters are cheap to read, and count a shared page once for each process. The margin covers their lag."""
    kib = 0
    for pid in pids:
        with contextlib.suppress(OSError), open(f"/proc/{pid}/status", "rb", buffering=0) as status:
            kib += sum(map(int, re.findall(rb"\nRss(?:Anon|Shmem):\s+(\d+)", status.read())))
    return kib << 10 < limit * 0.9


class MemoryWatch(threading.Thread):
    """The list of nodes may grow, and nodes may restart. A sanitizer multiplies private memory, so leave that out under one.

    With `limit`, a peak that is far below it may be reported as lower than it was."""

    def __init__(self, nodes, every=0.1, is_shared_only=False, limit=None):
        harness.require_real_time("memory")
        super().__init__(daemon=True)
        self.peaks, self.ended = collections.Counter(), threading.Event()
        self._nodes, self._every, self._limit = nodes, every, limit
        self._field = re.compile(r"^Pss_Shmem: +(\d+)" if is_shared_only else r"^Pss_(?:Anon|Shmem): +(\d+)", re.M)
        self.start()

    def _sample(self, node):
        pids, kib = [node.process.pid, *harness.children_of(node.process.pid)], 0
        if self._limit and self.peaks[node] and is_far_below(pids, self._limit):
            return 0
        for pid in pids:
            with contextlib.suppress(OSError):
                kib += sum(map(int, self._field.findall(Path(f"/proc/{pid}/smaps_rollup").read_text())))
        return kib << 10 if pids[1:] == harness.children_of(pids[0]) else 0  # else a share of a page was counted twice

    def run(self):
        while not self.ended.wait(self._every):
            for node in [node for node in self._nodes if node.process]:
                self.peaks[node] = max(self.peaks[node], self._sample(node))
