"""Another number of shards than the last time: the data is divided anew when the server starts."""
import contextlib
import os
import signal
import time

import pytest

from harness import children_of, long_or_short, seeded
from support.wal import LIBRARY, digest, fill, logged, newest_with_frames


def start_with(cluster, shards):
    assert cluster.stop() == 0
    cluster.shards = shards
    cluster.start_again()


def test_another_number_of_shards(make_cluster):
    """Checkpoints and logs, whole databases that were swapped and emptied, libraries: all is as it was."""
    cluster = make_cluster(shards=3, enable_debug_command="yes", **logged())
    client = cluster.client()
    client.function_load(LIBRARY)
    fill(cluster)
    for db in (1, 2, 3):
        cluster.client(db=db).mset({f"{db}-{i}": i for i in range(100)})
    assert client.save()
    client.swapdb(1, 4)
    client.swapdb(2, 4)
    cluster.client(db=3).flushdb()
    client.mset({f"after{i}": i for i in range(100)})
    before = digest(cluster)
    for shards in long_or_short((1, 5, 2, 64, 3), (1, 64, 3)):
        start_with(cluster, shards)
        client = cluster.client()
        assert digest(cluster) == before
        assert client.fcall("seven", 0) == 7
        assert cluster.client(db=2).get("1-7") == "7" and cluster.client(db=3).dbsize() == 0
        client.mset({f"{shards}x{i}": i for i in range(100)})
        before = digest(cluster)
    assert client.save()
    start_with(cluster, 3)
    assert digest(cluster) == before
    assert not (cluster.directory / "wal.new").exists()


@pytest.mark.real_time("races")
def test_an_end_while_the_data_is_divided(make_cluster):
    """Whatever the moment, the next start finds everything, with the old number or the new one."""
    rng = seeded()
    cluster = make_cluster(shards=2, enable_debug_command="yes", **logged())
    cluster.expect_errors(r"cannot reshard", r"killed by SIGKILL", r"bulkhead-export was killed by signal 9",
                          r"no supervisor")
    fill(cluster)
    before = digest(cluster)
    for i in range(long_or_short(50, 6)):
        assert cluster.stop() == 0
        cluster.shards = 2 + i % 3
        cluster.launch()
        time.sleep(rng.random() * 0.3)  # the moment is what is random here
        cluster.remember_pids()
        for pid in children_of(cluster.process.pid) if i % 2 else []:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
        cluster.process.kill()
        cluster.process.wait()
        cluster.shards = rng.randrange(1, 5)
        cluster.start_again()
        assert digest(cluster) == before
    start_with(cluster, 2)


def test_a_damaged_log_is_not_divided(make_cluster):
    cluster = make_cluster(shards=2, enable_debug_command="yes", **logged())
    fill(cluster)
    assert cluster.stop() == 0
    path = newest_with_frames(cluster, 1)
    data = bytearray(path.read_bytes())
    whole = bytes(data)
    data[len(data) // 2] ^= 1
    path.write_bytes(data)
    cluster.expect_errors(r"is corrupt at offset", r"set shards back to 2")
    cluster.shards = 3
    cluster.launch()
    assert cluster.process.wait(60) == 78
    path.write_bytes(whole)
    cluster.start_again()
    assert cluster.client().get("s5") == "v" * 5
    start_with(cluster, 2)


def test_the_checkpoint_of_a_division_is_missed(make_cluster):
    cluster = make_cluster(shards=2, **logged())
    cluster.client().mset({f"k{i}": i for i in range(100)})
    start_with(cluster, 3)
    assert cluster.stop() == 0
    cluster.expect_errors(r"cannot start", r"oldest WAL files of shard", r"is held", r"exit 78")
    (cluster.directory / "wal/shard-1/000000000001.checkpoint").unlink()
    cluster.launch()
    assert cluster.process.wait(60) == 78
