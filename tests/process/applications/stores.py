"""The stores under trial. The replicated ones offer the same faults, on the member that is the primary."""
import contextlib
import resource

import redis

import cluster
import plain_client
from harness import Cluster, await_event
from support.processes import Outage

NAME, PASSWORD = "bulkhead", "applications"
PORT, PRIMARY_PORT, ADMIN_PORT, PEER_PORT, SENTINEL_PORT = 6379, 6380, 9121, 16379, 26379
FOUNDERS = 3


def ask(host, *words, port=PORT):
    """The parsed reply, or None after an error."""
    client = plain_client.Redis(host.address, port, password=PASSWORD, socket_timeout=10, decode_responses=True)
    try:
        return client.execute_command(*words)
    except redis.RedisError:
        return None
    finally:
        client.connection_pool.disconnect()


def limit_files(pids, size):
    for pid in pids:
        resource.prlimit(pid, resource.RLIMIT_FSIZE, (size, resource.RLIM_INFINITY))


class BulkheadMember(cluster.Node):
    def __init__(self, directory, host, founders, settings):
        super().__init__(directory, 2, manager=host, node_id=host.number, bind=host.address, requirepass=PASSWORD,
                         peer_bind=host.address, peer_port=PEER_PORT, shutdown_timeout=None, consistency_wait=None,
                         peers=" ".join(f"{founder.address}:{PEER_PORT}" for founder in founders), **settings)
        self.host, self.port = host, PORT

    def writer_pids(self):
        return [pid for (role, _), pid in self.pids().items() if role == "worker"]


class Bulkhead(list):
    def __init__(self, directory, network, settings):
        self.is_cluster_mode = "cluster_enabled" in settings or "replication_factor" in settings
        if not self.is_cluster_mode:
            settings = {"sentinel_port": SENTINEL_PORT, "primary_port": PRIMARY_PORT, "admin_port": ADMIN_PORT, **settings}
        self._make = lambda host: BulkheadMember(directory / f"node{host.number}", host, network[:FOUNDERS], {
            **settings, **({} if self.is_cluster_mode else {"admin_bind": host.address})})
        self.has_primary = settings.get("writers") != "any"
        super().__init__(self._make(host) for host in network[:FOUNDERS])
        for member in self:
            member.launch()

    def join(self, host):
        self.append(self._make(host))
        self[-1].launch()

    def primaries(self):
        """The members that say that they take writes. In cluster mode, for the applications' hash tag."""
        return [member for member in self if ask(member.host, "SET", "{app}probe", 1)]

    def is_settled(self):
        with contextlib.suppress(OSError, ValueError, AssertionError):  # while a node starts
            states = [member.cluster_status() for member in self]
            return all(state["catch_up_state"] == "caught_up" and
                       sum(peer["state"] == "online" for peer in state["peers"]) == len(self) - 1
                       for state in states) and len(self.primaries()) == (1 if self.has_primary else len(self))
        return False


class Standalone(list):
    """One server, whose workers can be kept from starting."""

    def __init__(self, directory, network, settings):
        host = network[0]
        self.outage = Outage(lambda **options: Cluster(directory / "node", manager=host, bind=host.address, requirepass=PASSWORD,
                                                       **options), directory, **settings)
        super().__init__([self.outage.cluster])
        self[0].host, self[0].port = host, PORT
        self[0].launch()

    def primaries(self):
        return self

    def is_settled(self):
        return ask(self[0].host, "SET", "{app}probe", 1)


class RedisMember:
    """A Redis and a Sentinel."""

    def __init__(self, directory, host, program, settings, down_after_ms):
        self.directory, self.host, self.program = directory, host, program
        self.processes = {}
        directory.mkdir()
        common = [f"bind {host.address}", f"dir {directory}", f"requirepass {PASSWORD}"]
        (directory / "redis.conf").write_text("\n".join([
            *common, f"masterauth {PASSWORD}", "appendonly yes", 'save ""', "repl-diskless-sync-delay 0",
            *(f"{name.replace('_', '-')} {value}" for name, value in settings.items()),
            f"replicaof 10.0.0.1 {PORT}" if host.number != 1 else "", ""]))
        (directory / "sentinel.conf").write_text("\n".join([
            *common, f"port {SENTINEL_PORT}", f"sentinel monitor {NAME} 10.0.0.1 {PORT} 2", f"sentinel auth-pass {NAME} {PASSWORD}",
            f"sentinel down-after-milliseconds {NAME} {down_after_ms}", f"sentinel failover-timeout {NAME} 5000", ""]))

    def begin(self, role):
        command = [self.program, self.directory / f"{role}.conf", *(["--sentinel"] if role == "sentinel" else [])]
        with open(self.directory / "log", "ab") as log:  # Without restore_signals, SIGXFSZ stays ignored.
            self.processes[role] = self.host.Popen(command, stdout=log, restore_signals=False)

    def end(self, role):
        self.processes[role].kill()
        self.processes[role].wait()

    def launch(self):
        self.begin("redis")
        self.begin("sentinel")

    def crash(self):
        self.end("redis")
        self.end("sentinel")

    def writer_pids(self):
        return [self.processes["redis"].pid]


class RedisWithSentinel(list):
    def __init__(self, directory, network, program, settings):
        down_after_ms = settings.pop("down_after_ms", 2000)  # as in Bulkhead
        super().__init__(RedisMember(directory / f"node{host.number}", host, program, settings, down_after_ms)
                         for host in network[:FOUNDERS])
        for member in self:
            member.launch()

    def primaries(self):
        return [member for member in self if ask(member.host, "SET", "{app}probe", 1)]

    def is_settled(self):
        primaries = self.primaries()
        if len(primaries) != 1 or ask(primaries[0].host, "WAIT", 2, 500) != 2:
            return False
        views = [ask(member.host, "SENTINEL MASTER", NAME, port=SENTINEL_PORT) for member in self]
        replicas = [ask(member.host, "SENTINEL SLAVES", NAME, port=SENTINEL_PORT) or [] for member in self]
        return (all(view and (view["ip"], view["flags"], view["num-other-sentinels"]) == (primaries[0].host.address, "master", 2)
                    for view in views) and all([replica["flags"] for replica in listed] == ["slave"] * 2 for listed in replicas))


def await_settled(store):
    """Waits until all members are connected and have caught up, and returns a primary."""
    return await_event("the store has settled", lambda: store.is_settled() and store.primaries(), 120, every=0.1)[0]
