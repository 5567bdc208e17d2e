"""The death of all processes loses no acknowledged write, because the mirror or a WAL file has it."""
import shutil

from harness import await_event
from support.processes import kill_everything
from support.wal import logged

KEYS = [f"step:{i}" for i in range(40)]


def mirrors(node):
    return sorted(node.directory.glob("wal/shard-*/mirror"))


def wal_bytes(node):
    return b"".join(path.read_bytes() for path in node.directory.glob("wal/shard-*/*.log"))


def write_and_kill(node, value):
    client = node.client()
    for key in KEYS:
        client.set(key, value)
    kill_everything(node)


def kill_with_unwritten_frames(node, value):
    """Returns the value of the last attempt. The writer's interval may end just before the kill."""
    for attempt in range(10):
        write_and_kill(node, f"{value}-{attempt}")
        if wal_bytes(node).count(f"{value}-{attempt}".encode()) < len(KEYS):
            return f"{value}-{attempt}"
        node.start_again()
    raise AssertionError("each frame is written at once")


def values(node):
    return set(node.client().mget(KEYS))


def test_a_start_and_an_export_find_the_unwritten_frames(make_cluster, tmp_path):
    node = make_cluster(**logged(rdbcompression="no"))
    value = kill_with_unwritten_frames(node, "value")
    before = wal_bytes(node)
    node.ctl("export", tmp_path / "all.rdb")
    assert (tmp_path / "all.rdb").read_bytes().count(value.encode()) == len(KEYS)
    assert wal_bytes(node) == before
    node.start_again()
    assert values(node) == {value}
    assert node.stop() == 0
    assert [path.stat().st_size for path in mirrors(node)] == [0, 0]
    node.start_again()
    assert values(node) == {value}


def test_the_mirror_of_another_history_is_ignored(make_cluster, tmp_path):
    """A backup is restored over a directory whose mirror has frames with just the next LSNs."""
    node = make_cluster(shards=1, **logged())
    node.client().mset(dict.fromkeys(KEYS, "backup"))
    assert node.stop() == 0
    shutil.copytree(node.directory / "wal", tmp_path / "backup", ignore=shutil.ignore_patterns("mirror"))
    node.start_again()
    kill_with_unwritten_frames(node, "discarded")
    for path in node.directory.glob("wal/shard-0/*.log"):
        path.unlink()
    shutil.copytree(tmp_path / "backup", node.directory / "wal", dirs_exist_ok=True)
    node.start_again()
    assert values(node) == {"backup"}


def test_without_a_mirror_replies_wait_for_the_write(make_cluster):
    node = make_cluster(shards=1, **logged())
    assert node.stop() == 0
    (path,) = mirrors(node)
    path.unlink()
    path.mkdir()
    node.start_again()
    await_event("the worker warns", lambda: "cannot use wal/shard-0/mirror" in node.log())
    write_and_kill(node, "written")
    path.rmdir()
    node.start_again()
    assert values(node) == {"written"}


def test_a_frame_that_is_too_long_for_the_mirror_is_written_before_its_reply(make_cluster):
    node = make_cluster(shards=1, **logged())
    node.client().setrange("long", 0, "x" * (5 << 20))
    kill_everything(node)
    node.start_again()
    assert node.client().strlen("long") == 5 << 20
