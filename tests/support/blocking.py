"""Clients that wait in blocking commands."""
from harness import await_event
from support.wires import call, connect, pipeline

STALLED, HEALTHY = "b", "a"  # keys of shards 0 and 1
LIST, SORTED, STREAM = ("RPUSH", STALLED, "job"), ("ZADD", STALLED, 1, "job"), ("XADD", STALLED, "1-1", "job", 1)
READ_GROUP = ("XREADGROUP", "GROUP", "g", "c", "BLOCK", 0)
POPS = [(LIST, ("BRPOP", STALLED, 0)), (LIST, ("BLPOP", "a", STALLED, 0)), (LIST, ("BLMPOP", 0, 1, STALLED, "LEFT", "COUNT", 2)),
        (LIST, ("BLMOVE", STALLED, "{b}taken", "LEFT", "LEFT", 0)), (LIST, ("BRPOPLPUSH", STALLED, "a", 0)),
        (SORTED, ("BZPOPMIN", STALLED, 0)), (SORTED, ("BZMPOP", 0, 2, "a", STALLED, "MAX")),
        (STREAM, (*READ_GROUP, "NOACK", "STREAMS", STALLED, ">")), (STREAM, (*READ_GROUP, "STREAMS", "a", STALLED, ">", ">"))]
GROUPS = ["XGROUP CREATE {a} g $ MKSTREAM", "XGROUP CREATE {b} g $ MKSTREAM", "XREADGROUP GROUP g c STREAMS {a} {b} > >"]
TURN_S = 0.2  # BH_TOLD_NS


def await_clients(admin, field, count):
    await_event(f"{field} is {count}", lambda: f"\n{field}:{count}\r".encode() in call(admin, "INFO", "clients"))


def has_job(admin, push):
    return bool(call(admin, *(("XREADGROUP", "GROUP", "g", "c", "STREAMS", STALLED, ">") if push is STREAM else ("EXISTS", STALLED))))


class Scene:
    """Connections to two proxies. The key a is on shard 0, and b on shard 1."""

    def __init__(self, make_cluster):
        self.cluster = make_cluster(shards=2, proxies=2, worker_stall_ms=600_000)
        self.near, self.far = connect(self.cluster, 4)
        self.keys = {"a": self.cluster.keys_on(0, 1)[0], "b": self.cluster.keys_on(1, 1)[0]}
        self.admin = self.far.pop()

    def words(self, *lines):
        return [line.format(**self.keys).split() for line in lines]

    def do(self, *lines):
        return [call(self.admin, *words) for words in self.words(*lines)]

    def send(self, wire, *lines):
        """Returns when the proxy has dispatched the commands."""
        wire_id = str(call(wire, "CLIENT", "ID"))
        pipeline(wire, *self.words(*lines))
        last = f"cmd={lines[-1].split()[0].lower()} ".encode()
        await_event("they are sent", lambda: last in call(self.admin, "CLIENT", "LIST", "ID", wire_id))

    def await_waiters(self, count):
        await_event("they wait", lambda: f"total_waiters:{count}\r\n".encode() in call(self.admin, "INFO", "clients"))


def await_blocked(admin, count):
    await_event(f"{count} clients are blocked", lambda: f"blocked_clients:{count}\r\n".encode() in admin("INFO", "clients"))
