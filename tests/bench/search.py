"""scripts/bench --only search: the goals of search, in parts that --rows selects.

Each search_PART.py has rows(start, scale), which yields the cells of table rows. start() stops the previous server and returns a new one.
"""
import argparse
import contextlib
import importlib
import re
import sys
from pathlib import Path
from types import ModuleType
from typing import Any


def run(bench: ModuleType, options: argparse.Namespace) -> None:
    parts = sorted(path.stem.removeprefix("search_") for path in Path(__file__).parent.glob("search_*.py"))
    selected = [part for part in parts if re.fullmatch(options.rows.replace(",", "|"), part)]
    if not selected:
        sys.exit(f"--rows: {options.rows!r} matches none of " + ", ".join(parts))
    with contextlib.ExitStack() as running:
        def start() -> Any:
            running.close()
            server = bench.bulkhead(options, settings=dict(setting.split("=", 1) for setting in options.set))
            running.callback(server.stop)
            return server

        print("\n| measure | Bulkhead | peer | goal |\n|---|---|---|---|")
        for part in selected:
            for row in importlib.import_module("search_" + part).rows(start, options.scale):
                print("| " + " | ".join(row) + " |", flush=True)
