"""Finding the primary of a cluster, and sending commands while it changes."""
import contextlib
import threading
import time

import redis

import plain_client
from harness import await_event


@contextlib.contextmanager
def connection(port):
    link = plain_client.Connection("127.0.0.1", port, socket_timeout=60, decode_responses=True)
    try:
        yield link
    finally:
        link.disconnect()


def ask(link, *words):
    link.send_command(*words)
    try:
        return link.read_response()
    except redis.ReadOnlyError:
        return "READONLY"
    except redis.ResponseError as error:
        return str(error)


def call(node, *words):
    """On a new connection, since a former primary closes its clients'. Returns an error as its text."""
    with connection(node.port) as link:
        return ask(link, *words)


def try_call(node, *words):
    """Returns None if the node closes the connection."""
    with contextlib.suppress(redis.ConnectionError):
        return call(node, *words)
    return None


def primary_of(nodes):
    """Waits until the nodes name the same one of them, and it takes writes."""
    def find():
        views = [node.cluster_status().get("primary", {}) for node in nodes]
        named = [node for node in nodes if all(view.get("node_id") == node.node_id and not view["obstacle"] for view in views)]
        return named[0] if named and named[0].cluster_status()["primary"]["own_partitions"] == 256 else None
    await_event("the nodes have one primary", find, every=0.02)
    return find() or primary_of(nodes)


def fail_over(node, *options):
    """A loaded machine can make a successor look behind, or a handover time out."""
    await_event("a handover succeeds", lambda: node._admin(" ".join(["cluster failover", *map(str, options)]))[0] == 0, every=0.1)


def owner_of(mesh, key):
    slot = call(mesh[0], "CLUSTER", "KEYSLOT", key)
    ports = [row[2][1] for row in call(mesh[0], "CLUSTER", "SLOTS") if row[0] <= slot <= row[1]]
    return next((node for node in mesh if [node.port] == ports), None)


def await_spread(mesh):
    """Waits until each partition is on the node that the placement prefers, which no further handover changes."""
    def is_spread():
        shares = [node.cluster_status().get("primary", {}) for node in mesh]
        maps = [[row[:2] + row[2][:2] for row in call(node, "CLUSTER", "SLOTS")] for node in mesh]
        return (all(abs(s.get("own_partitions", 0) - 256 / len(mesh)) < 20 and not s["obstacle"] for s in shares) and
                all(m == maps[0] for m in maps))
    await_event("the primaries are spread", is_spread, every=0.05)


class Counter(threading.Thread):
    """Increments a key wherever that works, and keeps the replies. It follows MOVED, and else tries the next node."""

    def __init__(self, mesh, key):
        super().__init__(daemon=True)
        self.ports, self.key, self.numbers, self.errors, self.runs = [n.port for n in mesh], key, [], set(), True
        self.start()

    def run(self):
        port = self.ports[0]
        while self.runs:
            reply = None
            with contextlib.suppress(redis.ConnectionError), connection(port) as link:
                while self.runs and isinstance(reply := ask(link, "INCR", self.key), int):
                    self.numbers.append(reply)
                    time.sleep(0.001)
            if isinstance(reply, str) and reply.startswith("MOVED"):
                port = int(reply.rsplit(":", 1)[1])
                continue
            if isinstance(reply, str):
                self.errors.add(reply)
            port = self.ports[(self.ports.index(port) + 1) % len(self.ports)]
            time.sleep(0.002)

    def await_progress(self):
        count = len(self.numbers)
        await_event("the counter grows", lambda: len(self.numbers) > count + 5)


def check_counters(counters):
    """No number was given twice or skipped. Returns the errors."""
    for counter in counters:
        counter.await_progress()
    for counter in counters:
        counter.runs = False
        counter.join()
    numbers = sorted(n for counter in counters for n in counter.numbers)
    assert numbers == list(range(1, len(numbers) + 1))
    return set().union(*(counter.errors for counter in counters))


def await_master(mesh):
    def find():
        found = [node for node in mesh if node.client().info("replication")["role"] == "master"]
        return len(found) == 1 and found[0]
    return await_event("one node is the primary", find, every=0.05)
