"""RENAME and MOVE within a partition log a few bytes, and survive recovery and checkpoints."""
import pytest

from harness import await_event
from support.processes import kill_everything
from support.wal import digest, logged

MEMBERS = 5000


def wal_bytes(client):
    """With `appendfsync always`, the count includes every acknowledged write."""
    return client.info("persistence")["aof_current_size"]


@pytest.mark.parametrize("is_checkpointed", [False, True])
def test_moving_a_large_value_logs_a_few_bytes(make_cluster, is_checkpointed):
    cluster = make_cluster(shards=2, proxies=1, enable_debug_command="yes", **logged("always"))
    client = cluster.client()
    empty = wal_bytes(client)
    client.zadd("{board}:0", {f"player{i}": i for i in range(MEMBERS)})
    client.expire("{board}:0", 100000)
    client.rpush("{board}:2", "overwritten")
    assert wal_bytes(client) - empty > 10 * MEMBERS
    if is_checkpointed:
        client.save()
        await_event("the checkpoint is installed", lambda: not client.info("persistence")["aof_rewrite_in_progress"])
    before = wal_bytes(client)
    for i in range(3):
        assert client.rename(f"{{board}}:{i}", f"{{board}}:{i + 1}")
    assert client.move("{board}:3", 5)
    assert wal_bytes(client) - before < 1000
    expected = digest(cluster)
    kill_everything(cluster)
    cluster.start_again()
    assert digest(cluster) == expected
    moved = cluster.client(db=5)
    assert (cluster.client().dbsize(), moved.zcard("{board}:3")) == (0, MEMBERS)
    assert moved.ttl("{board}:3") > 0
