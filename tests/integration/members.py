"""Two members of one cluster.

members.py PORT PORT waits until two servers hold the same data, and exits 1 if they never do.
"""
import sys
from types import SimpleNamespace

from servers import Node, harness  # first: it puts tests/process on the path
from cluster import await_equal


def make_pair(directory, shards=(4, 3), **settings):
    """Returns the nodes, not yet started."""
    ports = [harness.free_port() for _ in shards]
    peers = " ".join(f"127.0.0.1:{port}" for port in ports)
    return [Node(directory / f"member{i}", shards[i], 1, appendonly="yes", node_id=i + 1, peer_port=port, peers=peers,
                 cluster_secret="a secret for tests only", consistency_wait=1, **settings) for i, port in enumerate(ports)]


if __name__ == "__main__":
    try:
        await_equal([SimpleNamespace(port=int(port)) for port in sys.argv[1:]])
    except AssertionError as error:
        sys.exit(f"the peer differs: {error}")
