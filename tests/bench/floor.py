"""What passing one client's requests between processes costs by itself, for scripts/bench."""
import argparse
import contextlib
import statistics
from types import ModuleType

import shapes

# The exchanges between two workers that each pipeline needs: one to gather and decide, and one for each LMOVE and the commit.
EXCHANGES = {shapes.Row("set", 1, 1): 0, shapes.Row("copy", 1, 1): 1, shapes.Row("lmove", 1, 1): 3, shapes.Row("lmove", 1, 32): 34}


def run(bench: ModuleType, options: argparse.Namespace) -> None:
    seconds = options.seconds or shapes.SECONDS
    with contextlib.ExitStack() as stack:
        servers = shapes.start_servers(bench, options, stack)
        for server in servers:
            shapes.fill(bench, server, list(EXCHANGES))
        print("\n| µs per pipeline | connections × pipeline | exchanges | fastest peer | no-op server with workers | Bulkhead |")
        print("|---" * 6 + "|")
        for row, exchanges in EXCHANGES.items():
            rates: list[list[float]] = [[] for _ in range(1 + len(servers))]
            for _ in range(options.rounds):
                for own, server in zip(rates, [None, *servers]):
                    with shapes.alone(bench, server, servers[1:]):
                        own.append(shapes.throughput(bench, server.port, row, seconds) if server
                                   else shapes.measure_noop(bench, row, seconds, exchanges))
            noop, ours, *peers = (1e6 * row.pipeline / statistics.median(own) for own in rates)
            print(f"| {shapes.LOADS[row.load].title} | {row.connections} × {row.pipeline} | {exchanges} "
                  f"| {min(peers):.0f} | {noop:.0f} | {ours:.0f} |", flush=True)
