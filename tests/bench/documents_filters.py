"""The rate of filter commands beside that of SADD, and the memory of a million items. Nearly all items are different."""
import argparse
import statistics
from types import ModuleType
from typing import Any

PIPELINE, NUMBERS = 16, 10**9
# The command that creates the key, or None to go on with the last one; and the command to measure. The first is the reference.
ROWS = [("DEL k", "SADD k @"), (None, "SISMEMBER k @"),
        ("BF.RESERVE k 0.01 {items}", "BF.ADD k @"), (None, "BF.EXISTS k @"), ("BF.RESERVE k 0.01 100", "BF.ADD k @"),
        ("CF.RESERVE k {items} BUCKETSIZE 4", "CF.ADD k @"), (None, "CF.EXISTS k @"),
        ("CMS.INITBYPROB k 0.001 0.01", "CMS.INCRBY k @ 1"), ("TOPK.RESERVE k 50 2000 7 0.925", "TOPK.ADD k @")]


def measure_rows(bench: ModuleType, server: Any, items: int) -> list[dict[str, float]]:
    """Stops the server afterwards."""
    figures = []
    for creation, command in ROWS:
        if creation:
            bench.pipeline_all(server, [[b"FLUSHALL", b"SYNC"], creation.format(items=items).encode().split()])
        words = command.encode().replace(b"@", b"item:" + bench.RANDOM).split()
        figures.append(bench.measure_once(server, words, PIPELINE, items, NUMBERS) | {"bytes": int(server.call("MEMORY", "USAGE", "k"))})
    server.stop()
    return figures


def run(bench: ModuleType, options: argparse.Namespace) -> None:
    items = int(1000000 * options.scale)
    rounds = [measure_rows(bench, bench.bulkhead(options), items) for _ in range(options.rounds)]
    print(f"| command, P={PIPELINE} | after | rps | of SADD | CPU µs/op | MB for {items:,} items |\n|---|---|---|---|---|---|")
    for i, (creation, command) in enumerate(ROWS):
        rps, cpu, size = (statistics.median(each[i][name] for each in rounds) for name in ("rps", "cpu", "bytes"))
        ratio = statistics.median(each[i]["rps"] / each[0]["rps"] for each in rounds)
        print(f"| {command.split()[0]} | {(creation or '').format(items=items)} | {rps:,.0f} | {ratio:.2f} × | {cpu:.2f} | {size / 1e6:.2f} |")
