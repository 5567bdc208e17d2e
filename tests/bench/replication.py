"""The part `replication` of scripts/bench, which passes itself as `bench`."""
import contextlib
import os
import signal
import socket
import statistics
import subprocess
import threading
import time

import joins

VALKEY = ".build/valkey-9.1/bin/valkey-server"


class Bench:
    def __init__(self, bench, options):
        self.bench, self.options = bench, options

    # ---- servers ----

    @contextlib.contextmanager
    def cluster(self, size, consistency="eventual"):
        """Yields the members."""
        ports, nodes = [self.bench.free_port() for _ in range(size)], []

        def start():
            settings = {"node-id": len(nodes) + 1, "peer-port": ports[len(nodes)], "cluster-secret": "a secret for benchmarks",
                        "peers": " ".join(f"127.0.0.1:{port}" for port in ports), "consistency": consistency,
                        "writers": "primary" if consistency == "strong" else "any"}
            nodes.append(self.bench.bulkhead(self.options, "everysec", settings=settings))
            return nodes[-1]
        try:
            for _ in range(size):
                start()
            for node in nodes:
                node.wait()
            self.drain(nodes)
            yield nodes
        finally:
            for node in nodes:
                node.stop()

    @contextlib.contextmanager
    def servers(self, kind, replicas):
        if kind == "bulkhead" and replicas:
            with self.cluster(1 + replicas) as nodes:
                yield nodes
            return
        nodes = [self.bench.bulkhead(self.options, "everysec") if kind == "bulkhead" else self.bench.redis("everysec", VALKEY)
                 for _ in range(1 + replicas)]
        try:
            if replicas:
                nodes[0].call("CONFIG", "SET", "repl-diskless-sync-delay", "0")
            for replica in nodes[1:]:
                replica.call("REPLICAOF", "127.0.0.1", str(nodes[0].port))
            self.drain(nodes)
            yield nodes
        finally:
            for node in nodes:
                node.stop()

    @staticmethod
    def drain(nodes):
        """Waits until the peers have applied all that the first node wrote."""
        with socket.create_connection(("127.0.0.1", nodes[0].port), timeout=120) as s, s.makefile("rb") as f:
            s.sendall(b"SET drained 1\r\nDEL drained\r\nWAIT %d 0\r\n" % (len(nodes) - 1))
            assert [f.readline() for _ in range(3)][2] == b":%d\r\n" % (len(nodes) - 1)

    def cpu(self, server):
        """Nanoseconds, of all threads."""
        total = 0
        for pid in self.bench.children(server.process.pid):
            for thread in os.listdir(f"/proc/{pid}/task"):
                with open(f"/proc/{pid}/task/{thread}/schedstat") as f:
                    total += int(f.read().split()[0])
        return total

    def gossip(self, server):
        for pid in self.bench.children(server.process.pid):
            if os.readlink(f"/proc/{pid}/exe").endswith("bulkhead-gossip"):
                return pid
        raise LookupError("no gossip process")

    def fill(self, server, prefix, count):
        self.bench.pipeline_all(server, ([b"SET", b"%s:%d" % (prefix, i), b"x" * 16] for i in range(count)))

    @staticmethod
    def seconds_until(is_done):
        begin = time.monotonic()
        while not is_done():
            assert time.monotonic() - begin < 120, "the nodes do not converge"
            time.sleep(0.01)
        return time.monotonic() - begin

    # ---- measurements ----

    def cpu_per_write(self, nodes, words, depth):
        requests = 60000 if depth == 1 else 20000
        before = self.cpu(nodes[0])
        client = self.bench.start_client(nodes[0], 50, [words] * depth, requests, depth)
        assert client.stdout.read().split()[3] == b"0" and client.wait() == 0
        self.drain(nodes)
        return (self.cpu(nodes[0]) - before) / 1000 / requests / depth

    def cost(self):
        tests = dict(self.bench.TESTS + self.bench.TYPE_TESTS)
        loads = [("SET", 1), ("SET", 16), ("INCR", 1), ("INCR", 16)]
        found = {}
        for _ in range(self.options.rounds):
            for kind in ("bulkhead", "valkey"):
                for replicas in (0, 2):
                    with self.servers(kind, replicas) as nodes:
                        for _ in range(3):  # touches all pages of the buffers and the backlog
                            self.cpu_per_write(nodes, tests["SET"], 16)
                        for name, depth in loads:
                            found.setdefault((name, depth, kind, replicas), []).append(self.cpu_per_write(nodes, tests[name], depth))
        print("\n| origin's CPU per write, µs | alone | two peers | ratio | Valkey 9.1 alone | two replicas | ratio |")
        print("|---|---|---|---|---|---|---|")
        for name, depth in loads:
            cells = []
            for kind in ("bulkhead", "valkey"):
                alone, shared = found[name, depth, kind, 0], found[name, depth, kind, 2]
                cells += [alone, shared, [b / a for a, b in zip(alone, shared)]]
            print(f"| {name}, P={depth} | " + " | ".join(f"{statistics.median(cell):.2f}" for cell in cells) + " |")

    def cluster_cpu_per_write(self, nodes, writers, words, depth):
        """Of all nodes together, in µs."""
        requests = (40000 if depth == 1 else 12000) // writers
        before = sum(map(self.cpu, nodes))
        clients = [self.bench.start_client(node, 50, [words] * depth, requests, depth) for node in nodes[:writers]]
        assert all(client.stdout.read().split()[3] == b"0" and client.wait() == 0 for client in clients)
        for first in range(writers):
            self.drain(nodes[first:] + nodes[:first])
        return (sum(map(self.cpu, nodes)) - before) / 1000 / requests / depth / writers

    def causal_cost(self):
        """The two clusters take turns, so that both see the same machine."""
        tests = dict(self.bench.TESTS + self.bench.TYPE_TESTS)
        print("\n| CPU of three nodes per write, µs | eventual | causal | ratio |\n|---|---|---|---|")
        with self.cluster(3) as eventual, self.cluster(3, consistency="causal") as causal:
            for nodes in (eventual, causal) * 3:  # touches all pages of the buffers and the backlog
                self.cluster_cpu_per_write(nodes, 1, tests["SET"], 16)
            for name, depth, writers in (("SET", 1, 1), ("SET", 16, 1), ("SET", 1, 3), ("INCR", 16, 3)):
                rows = [[self.cluster_cpu_per_write(nodes, writers, tests[name], depth) for nodes in (eventual, causal)]
                        for _ in range(self.options.rounds)]
                cells = [statistics.median(column) for column in zip(*([a, b, b / a] for a, b in rows))]
                print(f"| {name}, P={depth}, on {'one node' if writers == 1 else 'all nodes'} |", *(f"{cell:.2f} |" for cell in cells),
                      flush=True)

    def visibility(self, consistency="eventual"):
        """Ten SETs each millisecond; the last of each batch raises a keyspace event on a peer."""
        sent, delays = [], []
        with self.cluster(3, consistency=consistency) as nodes, socket.create_connection(("127.0.0.1", nodes[0].port)) as writer, \
                socket.create_connection(("127.0.0.1", nodes[1].port), timeout=60) as listener:
            for node in nodes[:2]:  # or the writing node would send only the last of a run's writes to the probe
                node.call("CONFIG", "SET", "notify-keyspace-events", "K$")
            listener.sendall(b"SUBSCRIBE __keyspace@0__:probe\r\n")
            listener.recv(100)

            def listen():
                lines = listener.makefile("rb")
                while len(delays) < 5000:
                    if lines.readline() == b"set\r\n":
                        delays.append((time.monotonic() - sent[len(delays)]) * 1000)
            thread = threading.Thread(target=listen)
            thread.start()
            writer.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            writer.sendall(b"CLIENT REPLY OFF\r\n")
            begin = time.monotonic()
            for i in range(5000):
                batch = b"".join(b"SET key:%d:%d value\r\n" % (i, j) for j in range(9)) + b"SET probe %d\r\n" % i
                time.sleep(max(0, begin + i / 1000 - time.monotonic()))
                sent.append(time.monotonic())
                writer.sendall(batch)
            thread.join()
        assert len(delays) == len(sent), "events are missing, so the delays belong to other writes"
        return {"visible on a peer at 10,000 writes/s, p50 ms": statistics.median(delays),
                "the same, p99 ms": statistics.quantiles(delays, n=100)[98]}

    def healing(self):
        with self.cluster(3) as nodes:
            stopped = [self.gossip(node) for node in nodes[:2]]
            for pid in stopped:
                os.kill(pid, signal.SIGSTOP)
            self.fill(nodes[0], b"a", 50000)
            self.fill(nodes[1], b"b", 50000)
            for pid in stopped:
                os.kill(pid, signal.SIGKILL)
            return {"100,000 divergent keys heal, s": self.seconds_until(lambda: all(n.call("DBSIZE") == "100000" for n in nodes))}

    def memory(self):
        count = 100000
        kinds = {"string": lambda i: [b"SET", b"key:%d" % i, b"x" * 16], "counter": lambda i: [b"INCR", b"n:%d" % i],
                 "key with EXPIRE": lambda i: [b"EXPIRE", b"key:%d" % i, b"9999"],
                 "field of a small hash": lambda i: [b"HSET", b"h:%d" % (i // 20), b"f%d" % i, b"x" * (i % 16)],
                 "field of a large hash": lambda i: [b"HSET", b"hash", b"f%d" % i, b"x" * (i % 16)],
                 "set member": lambda i: [b"SADD", b"set", b"m" * (1 + i % 16) + b"%d" % i],
                 "sorted set member": lambda i: [b"ZADD", b"zset", b"%d" % i, b"m" * (i % 16) + b"%d" % i],
                 "list element": lambda i: [b"RPUSH", b"list", b"x" * 16],
                 "stream entry": lambda i: [b"XADD", b"stream", b"*", b"f", b"v"]}

        def growth(node, words_of):
            def used():
                return int(node.call("INFO", "memory").split("used_memory_dataset:")[1].split()[0])
            before = used()
            self.bench.pipeline_all(node, map(words_of, range(count)))
            return (used() - before) / count
        with self.servers("bulkhead", 0) as alone, self.cluster(1) as member:
            member[0].call("FLUSHALL")  # allocates every partition's vector
            return {f"extra bytes per {name}": growth(member[0], words) - growth(alone[0], words) for name, words in kinds.items()}


def run_causal(bench, options) -> None:
    b = Bench(bench, options)
    b.causal_cost()
    eventual, causal = b.visibility(), b.visibility("causal")
    print("\n| measure | eventual | causal |\n|---|---|---|")
    for name, value in eventual.items():
        print(f"| {name} | {value:.1f} | {causal[name]:.1f} |")


def run(bench, options):
    subprocess.run(["scripts/newer-redis", "9.1.0", "valkey"], check=True, cwd=bench.TOP)
    b = Bench(bench, options)
    b.cost()
    print("\n| measure | result |\n|---|---|")
    for measure, rounds in ((b.visibility, options.rounds), (b.healing, options.rounds), (b.memory, 1)):
        found = [measure() for _ in range(rounds)]
        for name in found[0]:
            value = statistics.median(one[name] for one in found)
            print(f"| {name} | {value:,.{0 if value >= 100 else 1}f} |", flush=True)
    joins.run(bench, options)
