"""scripts/bench --only documents: commands on documents and filters, each beside a core command that does similar work.

Each documents_*.py has run(bench, options), and prints its own tables.
"""
import argparse
import importlib
from pathlib import Path
from types import ModuleType


def run(bench: ModuleType, options: argparse.Namespace) -> None:
    for path in sorted(Path(__file__).parent.glob("documents_*.py")):
        importlib.import_module(path.stem).run(bench, options)
        print()
