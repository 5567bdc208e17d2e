"""Disks that fill up, fail or stall."""
import contextlib
import resource

import pytest

from harness import TOOLS

GOOD, SYNCS_STALL, ALL_STALLS, FULL, READ_ONLY, IO_ERRORS = "gsafre"  # stalled_disk.c
WAL_ERRORS = (r"WAL of shard \d cannot be written", r"the end of the WAL is not on disk")
KEYS = {"a": "on shard 1", "b": "on shard 0"}


class Disk:
    """Starts a node whose directory, with the server log, is on a disk that the test controls."""

    def __init__(self, make_cluster, tmp_path):
        self.make_cluster, self.directory, self.state = make_cluster, tmp_path / "node0", tmp_path / "state"
        self.tmpdir = tmp_path / "tmp"
        self.tmpdir.mkdir()
        self.state.write_text(GOOD)

    def start(self, environment=None, **settings):
        node = self.make_cluster(logfile=self.directory / "log", **settings, environment={
            "LD_PRELOAD": str(TOOLS / "stalled_disk.so"), "BULKHEAD_FAULTY_DIR": str(self.directory),
            "BULKHEAD_DISK_STATE": str(self.state), "TMPDIR": str(self.tmpdir), **(environment or {})})
        node.expect_errors(*WAL_ERRORS)
        return node

    def become(self, state):
        with open(self.state, "r+") as file:  # never empty: it is mapped
            file.write(state)

    def lose_writes(self, node, state):
        """Writes KEYS, which are acknowledged but do not reach the disk. A disk that fails first would refuse them."""
        self.become(SYNCS_STALL if state == SYNCS_STALL else ALL_STALLS)
        assert node.client().mset(KEYS)
        self.become(state)


@pytest.fixture
def disk(make_cluster, tmp_path):
    made = Disk(make_cluster, tmp_path)
    yield made
    made.become(GOOD)


@contextlib.contextmanager
def file_size_limit(pid, size):
    _, hard = resource.prlimit(pid, resource.RLIMIT_FSIZE)
    resource.prlimit(pid, resource.RLIMIT_FSIZE, (size, hard))
    try:
        yield
    finally:
        resource.prlimit(pid, resource.RLIMIT_FSIZE, (hard, hard))
