"""A former primary with writes that its successor never got."""
import os
import signal

import redis

import cluster
from harness import await_event
from support.failover import call, connection, primary_of
from support.state_sync import states_received

FAR = 4000000000000  # an expiry in ms
WITH_REPLICA = (2, 3, 2)  # shards


def run(node, *commands):
    """One at a time, on one connection. A list of commands is a transaction."""
    with connection(node.port) as link:
        for command in commands:
            for words in [("MULTI",), *command, ("EXEC",)] if isinstance(command, list) else [command]:
                link.send_command(*words)
                link.read_response()


def confirm(node, peers):
    assert call(node, "WAIT", peers, 60000) == peers


def crash_with_unsent(old, *commands):
    gossip = old.pids()["gossip", 0]
    old.allowed_errors += [r"gossip 0 .*killed by SIGKILL"]  # if the supervisor lives to see it
    with connection(old.port) as link:
        os.kill(gossip, signal.SIGSTOP)  # the lease lasts for half a second, so they go in one pipeline
        words = [w for c in commands for w in ([("MULTI",), *c, ("EXEC",)] if isinstance(c, list) else [c])]
        link.send_packed_command(link.pack_commands(words))
        for _ in words:
            link.read_response()
    old.process.send_signal(signal.SIGSTOP)
    os.kill(gossip, signal.SIGKILL)
    old.crash()


def allow_failover(nodes, is_allowed):
    """A primary that a loaded machine holds up is not replaced while one of its peers refuses that."""
    for node in nodes:
        run(node, ("CONFIG", "SET", "down-after-milliseconds", 2000 if is_allowed else 120000))


def converged(mesh, primary):
    run(primary, ("SET", "last", 1))
    confirm(primary, len(mesh) - 1)
    data = {key.decode(): item for (db, key), item in cluster.await_equal(mesh).items() if db == 0}
    return {key: item for key, item in data.items() if key not in ("first", "last")}


class Failover:
    """Both primaries lead while they are apart, so the former one can take its time to write. A third node stays with the successor,
    and allows no further failover."""

    def __init__(self, make_mesh, *before, shards=(2, 3), prepare=lambda node: None, **options):
        self.mesh = make_mesh(shards, relayed=True, writers="primary", failover_quorum=1, **options)
        self.old = primary_of(self.mesh)
        rest = [node for node in self.mesh if node is not self.old]
        patient = rest if len(shards) > 2 else []
        allow_failover(patient, False)
        prepare(self.old)
        run(self.old, ("SET", "first", 1), *before)
        confirm(self.old, len(rest))
        allow_failover(patient, True)
        self.mesh.partition([self.old], rest)
        self.new = primary_of(rest)
        allow_failover(set(patient) - {self.new}, False)
        self.replica = next((node for node in rest if node is not self.new), None)
        self.states = self.replica and states_received(self.replica)

    def restart_old(self):
        assert call(self.old, "WAITAOF", 1, 0, 60000)[0] == 1
        self.old.crash()
        self.old.start()

    def heal(self):
        """Returns the keys of database 0, on which all nodes agree. The third one must get there without a state sync."""
        self.mesh.heal()
        assert primary_of(self.mesh) is self.new
        data = converged(self.mesh, self.new)
        assert self.replica is None or states_received(self.replica) == self.states
        return data


def values(data):
    return {key: item.value for key, item in data.items()}


def files(node):
    def is_exported():
        return not any(path.parent.suffix != ".old" for path in node.directory.glob("unsent/*/request"))
    await_event("the links are exported", is_exported, every=0.05)
    return sorted(node.directory.glob("unsent/*.resp"))


def saved(node):
    """Returns the transactions in the node's files, each a list of commands as text. So is a command outside MULTI."""
    transactions, is_open = [], False
    for path in files(node):
        with path.open("rb") as file:
            while head := file.readline():
                words = [file.read(int(file.readline()[1:]) + 2)[:-2].decode("latin1") for _ in range(int(head[1:]))]
                if words[0] not in ("SELECT", "ECHO") and not is_open:
                    transactions.append([])
                if words[0] in ("MULTI", "EXEC"):
                    is_open = words[0] == "MULTI"
                elif words[0] not in ("SELECT", "ECHO"):
                    transactions[-1].append(" ".join(words))
    return transactions


def replay(node, *arguments):
    """Returns the exit status."""
    files(node)
    result = node.ctl("unsent", "replay", *arguments, check=False)
    print(result.stdout, result.stderr)
    return result.returncode


def read(node, *words):
    try:
        return call(node, *words)
    except redis.BusyLoadingError:
        return "LOADING"
