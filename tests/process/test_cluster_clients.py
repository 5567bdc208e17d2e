"""ioredis' and redis-py's cluster clients increment counters while nodes join, die and leave.

Without a death the sums are exact and the clients see no error. When a node dies, only its own partitions may be off:
increments that it had not yet sent are lost unless WAIT confirmed them, and a client repeats the command whose reply it missed.
"""
import concurrent.futures
import contextlib
import json
import os
import select
import subprocess
import sys
import time
from pathlib import Path

import pytest

from harness import await_event, long_or_short
from prerequisites import npm_install
from slots import TAGS, await_settled, connect, primaries
from wire import Closed

pytestmark = pytest.mark.real_time("programs")

COUNTED = TAGS[::long_or_short(2, 8)]
BALLAST_PER_PARTITION = long_or_short(1000, 2)


class Client:
    def __init__(self, name, command, nodes):
        self.name = name
        self.keys = {tag: tag + name for tag in COUNTED}
        self.offsets = dict.fromkeys(COUNTED, 0)  # of each counter from the number of rounds, after a death
        self.rounds, self.errors, self.excused = 0, [], 0
        lists = ",".join(str(node.port) for node in nodes), ",".join(self.keys.values())
        environment = {"NODE_MODULES": f"{npm_install('ioredis@5.4.1')}/", "REST_MS": long_or_short("2", "100")}
        self.process = subprocess.Popen([*command, *lists], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
                                        env={**os.environ, **environment})

    def tell(self, request):
        print(request, file=self.process.stdin, flush=True)

    def ask(self, request):
        self.tell(request)
        assert select.select([self.process.stdout], [], [], 120)[0], f"{self.name} does not answer {request}"
        return json.loads(self.process.stdout.readline())

    def finish_round(self, request):
        report = self.ask(request)
        self.rounds, self.errors = report["rounds"], report["errors"][self.excused:]
        return time.monotonic()


def read_copies(node, keys):
    """Also where the node is not their primary."""
    return node.redis.pipeline(transaction=False).execute_command("READONLY").mget(keys).execute()[1]


class Scenario:
    def __init__(self, mesh, copies):
        self.nodes, self.spare, self.copies = mesh[:3], mesh[3:], copies
        self.clients, self.owners = [], {}
        for node in mesh:
            node.settings["peers"] = " ".join(seed.peer_address for seed in self.nodes) if node in self.nodes else ""

    def settle(self):
        self.owners = await_settled(self.nodes, self.copies or len(self.nodes))

    def start(self):
        for node in self.nodes:
            node.start()
        self.settle()
        for node in self.nodes:
            connect(node).pipeline([("MSET", *(word for n in range(BALLAST_PER_PARTITION) for word in (f"{tag}:{n}", n)))
                                    for tag, owners in self.owners.items() if owners[0] is node])
        here = Path(__file__).parent
        self.clients.append(Client("ioredis", ["node", here / "counting_client.js"], self.nodes))
        self.clients.append(Client("redis-py", [sys.executable, here / "counting_client.py"], self.nodes))
        self.check_exact()

    def values(self, client):
        """{tag: the counter on each owner}"""
        found = {tag: [] for tag in COUNTED}
        for node in self.nodes:
            tags = [tag for tag in COUNTED if node in self.owners[tag]]
            for tag, value in zip(tags, read_copies(node, [client.keys[tag] for tag in tags])):
                found[tag].append(int(value))
        return found

    @contextlib.contextmanager
    def paused(self):
        """Every owner has every write meanwhile."""
        self.settle()
        for client in self.clients:
            client.finish_round("pause")
        for client in self.clients:
            await_event("the owners agree", lambda c=client: all(len(set(each)) == 1 for each in self.values(c).values()))
        yield
        for client in self.clients:
            client.tell("resume")

    def check_exact(self):
        with self.paused():
            for client in self.clients:
                assert not client.errors
                expected = {tag: [client.rounds + client.offsets[tag]] * len(self.owners[tag]) for tag in COUNTED}
                await_event(f"the counters of {client.name} are exact", lambda: self.values(client) == expected)

    def check_size(self):
        keys = len(TAGS) * BALLAST_PER_PARTITION + len(COUNTED) * len(self.clients) + 1
        with self.paused():
            assert [client.ask("dbsize") for client in self.clients] == [keys] * len(self.clients)

    def join(self):
        node = self.spare.pop(0)
        node.start().ctl("cluster", "join", self.nodes[0].peer_address)
        self.nodes.append(node)

    def leave(self, node):
        node.ctl("cluster", "leave")
        self.nodes.remove(node)
        wire = connect(node)
        assert wire.error("INCR", "late").startswith("MOVED")
        assert set(primaries(wire)) == {other.port for other in self.nodes}
        for client in self.clients:
            client.finish_round("report")
        assert node.stop() == 0

    def kill(self, victim):
        """Follows check_exact(). The node is then forgotten."""
        exposed = sorted((tag for tag in COUNTED if victim in self.owners[tag]), key=lambda tag: self.owners[tag].index(victim))
        safe_rounds = {client: client.rounds for client in self.clients}
        confirmed_key, confirmed = f"{exposed[0]}confirmed", []

        def write_with_wait(wire):
            with contextlib.suppress(Closed, OSError):
                while True:
                    value, peers = wire.pipeline([("INCR", confirmed_key), ("WAIT", 1, 0)])
                    assert peers >= 1
                    confirmed.append(value)

        with concurrent.futures.ThreadPoolExecutor() as pool:
            writer = pool.submit(write_with_wait, connect(victim))
            try:
                await_event("writes are confirmed", lambda: len(confirmed) >= 20 or writer.done())
            finally:
                died = time.monotonic()
                victim.crash()
            writer.result()
            recoveries = list(pool.map(lambda client: client.finish_round("report") - died, self.clients))
        for client, seconds in zip(self.clients, recoveries):
            print(f"{client.name} has written to every counter {seconds:.2f} s after the death, with {len(client.errors)} errors")
            safe_rounds[client] -= client.rounds - 1  # the reported round began after the death
        self.nodes.remove(victim)
        await_event("the death is noticed", lambda: self.nodes[0].peer(victim.node_id)["state"] == "down")
        self.nodes[0].ctl("cluster", "forget", str(victim.node_id), "--force", "--accept-data-loss")
        with self.paused():
            for node in self.owners[exposed[0]]:
                await_event("confirmed writes survive", lambda: int(read_copies(node, [confirmed_key])[0]) - confirmed[-1] in (0, 1))
            for client in self.clients:
                self.check_bounds(client, exposed, safe_rounds[client] + client.rounds)

    def check_bounds(self, client, exposed, least):
        for tag, (value, *_) in self.values(client).items():
            value -= client.offsets[tag]
            assert least <= value <= client.rounds + 1 if tag in exposed else value == client.rounds, (client.name, tag)
            client.offsets[tag] += value - client.rounds
        client.excused += len(client.errors)


@pytest.fixture
def make_scenario(make_mesh):
    made = []

    def make(shards, factor):
        made.append(Scenario(make_mesh(shards, start=False, replication_factor=factor, cluster_enabled="yes"), factor))
        made[-1].start()
        return made[-1]

    yield make
    for client in (client for scenario in made for client in scenario.clients):
        client.process.kill()
        client.process.communicate()


def test_grow_lose_replace_and_shrink(make_scenario):
    cluster = make_scenario(long_or_short([2, 1, 3, 2, 1, 4], [1] * 6), 2)
    cluster.join()
    cluster.join()
    cluster.check_exact()
    cluster.kill(cluster.nodes[1])
    cluster.join()
    cluster.check_exact()
    cluster.leave(cluster.nodes[0])
    cluster.leave(cluster.nodes[-2])
    cluster.check_exact()
    cluster.check_size()


def test_failover_under_full_replication(make_scenario):
    cluster = make_scenario([1, 1, 1], 0)
    cluster.kill(cluster.nodes[0])
    cluster.check_exact()
    cluster.leave(cluster.nodes[0])
    cluster.check_exact()
    cluster.check_size()
