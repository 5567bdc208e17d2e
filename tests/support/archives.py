"""Nodes that archive their WAL, and restores from such an archive."""
import os
import socket
import subprocess
import time

import pytest

from harness import BIN, await_event
from s3_store import KEY, SECRET
from support.programs import run
from support.wal import logged

STRICT_KEYS = {"AWS_ACCESS_KEY_ID": KEY, "AWS_SECRET_ACCESS_KEY": SECRET}


def archived(place, **settings):
    return {"archive": place, "archive_interval": 1, **logged(), **settings}


def state(cluster):
    return cluster.status()["archive"]


def archiver_pid(cluster):
    return await_event("there is an archiver", lambda: state(cluster)["pid"])


def now_ms():
    return time.time_ns() // 1000000


def await_archived(cluster):
    """Everything that has been answered so far is in the archive."""
    now = now_ms()
    await_event("the archive is complete", lambda: state(cluster)["reached_ms"] > now, 120)


def stop_archived(cluster):
    """Stops the node, which uploads the end of the WAL."""
    earlier = len(cluster.log())
    assert cluster.stop() == 0
    assert "archive: stopping before" not in cluster.log()[earlier:]


def restore(place, directory, *options, environment=None, code=0):
    """What it says."""
    result = subprocess.run([BIN / "bulkheadctl", "restore", "--from", str(place), "--dir", directory, *options],
                            env={**os.environ, **(environment or {})}, capture_output=True, text=True, check=False,
                            timeout=120)
    assert result.returncode == code, result
    return result.stdout + result.stderr


class Archive:
    """Restores to the directory that the next node of make_cluster gets."""

    def __init__(self, request, make_cluster, tmp_path):
        self.clusters = request.node.clusters
        self.make_cluster = make_cluster
        self.tmp_path = tmp_path

    def start_from(self, place, *options, environment=None, **settings):
        restore(place, self.tmp_path / f"node{len(self.clusters)}", *options, environment=environment)
        return self.make_cluster(enable_debug_command="yes", **{**logged(), **settings})


@pytest.fixture
def archive(request, make_cluster, tmp_path):
    return Archive(request, make_cluster, tmp_path)


@pytest.fixture
def place(tmp_path):
    (tmp_path / "archive").mkdir()
    return tmp_path / "archive"


def archive_by_hand(cluster, place, *said):
    """An archiver of a server that does not run, with archive-keep = 1 s, until it says one of these."""
    ours, theirs = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    with theirs:
        process = subprocess.Popen([BIN / "bulkhead-archiver", "--from", str(place), "--dir", cluster.directory,
                                    "--interval", "1", "--keep", "1"], stdin=theirs, stderr=subprocess.PIPE, text=True)
    with ours, process:
        line = next(line for line in process.stderr if any(text in line for text in said))
        ours.close()  # which ends it
    return line


def keep_one_second(cluster, place):
    """What an archiver says that removes everything older."""
    return archive_by_hand(cluster, place, "pruned files", "is corrupt")


def verify(place, *options, code=0):
    scratch = place.with_name("scratch")
    scratch.mkdir(exist_ok=True)
    said = run("bulkheadctl", "verify-backup", "--from", place, *options, code=code, TMPDIR=str(scratch))
    assert not list(scratch.iterdir())
    return said
