"""JSON commands beside SET and GET of the same text, and one field of a large document beside one of a small document."""
import argparse
import json
import statistics
from types import ModuleType
from typing import Any

PIPELINE, KEYS = 16, 10000


def document(orders: int) -> bytes:
    """Six orders make 1 kB."""
    return json.dumps({"orders": [{"id": 100000 + i, "customer": f"Customer number {i}", "email": f"customer{i}@example.com", "paid": i % 2 == 0,
                                   "total": 19.5 + i % 100, "tags": ["books", "gift"], "note": "Leave it at the door"}
                                  for i in range(orders)]}, separators=(",", ":")).encode()


def measure_rows(bench: ModuleType, server: Any, requests: int) -> dict[str, dict[str, float]]:
    """Each odd row is the reference of the next. Stops the server afterwards."""
    small, large, string, key = document(6), document(60000), b"string:" + bench.RANDOM, b"json:" + bench.RANDOM
    bench.pipeline_all(server, [[b"SET", b"text", small], [b"JSON.SET", b"{d}small", b"$", small], [b"JSON.SET", b"{d}large", b"$", large]])
    sizes = [int(server.call("MEMORY", "USAGE", name, "SAMPLES", "0")) / len(text)
             for name, text in [("text", small), ("{d}small", small), ("{d}large", large)]]
    value = b'"' + bench.RANDOM + b'"'
    rows = [("SET, 1 kB", [b"SET", string, small], sizes[0]), ("JSON.SET, 1 kB", [b"JSON.SET", key, b"$", small], sizes[1]),
            ("GET, 1 kB", [b"GET", string], sizes[0]), ("JSON.GET, 1 kB", [b"JSON.GET", key], sizes[1]),
            ("JSON.SET of a field in 1 kB", [b"JSON.SET", b"{d}small", b"$.orders[3].note", value], sizes[1]),
            ("JSON.SET of a field in 10 MB", [b"JSON.SET", b"{d}large", b"$.orders[30003].note", value], sizes[2])]
    figures = {name: bench.measure_once(server, words, PIPELINE, requests, KEYS) | {"size": size} for name, words, size in rows}
    server.stop()
    return figures


def run(bench: ModuleType, options: argparse.Namespace) -> None:
    rounds = [measure_rows(bench, bench.bulkhead(options), int(500000 * options.scale)) for _ in range(options.rounds)]
    names = list(rounds[0])
    print(f"| command, P={PIPELINE} | rps | of the row above | CPU µs/op | memory / text |\n|---|---|---|---|---|")
    for i, name in enumerate(names):
        rps, cpu, size = (statistics.median(each[name][figure] for each in rounds) for figure in ("rps", "cpu", "size"))
        ratio = f"{statistics.median(each[name]['rps'] / each[names[i - 1]]['rps'] for each in rounds):.2f} ×" if i % 2 else ""
        print(f"| {name} | {rps:,.0f} | {ratio} | {cpu:.2f} | {size:.2f} |")
