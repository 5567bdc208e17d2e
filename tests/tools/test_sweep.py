"""The benchmark's sweep follows the command table."""
import collections
import sys
from pathlib import Path

import pytest

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "bench"))
import sweep
import sweep_commands


def test_every_data_command_is_sampled_equally_often():
    commands = sweep_commands.recipes()
    assert {"get", "lmove", "xgroup|create"} <= set(commands)
    rows = sweep.sample(".*", 2 * len(commands), seed=1)
    assert collections.Counter(row.command for row in rows) == dict.fromkeys(commands, 2)
    assert {row.wrapper for row in rows} == set(sweep.WRAPPERS)


def test_a_command_without_a_recipe_is_named(monkeypatch):
    monkeypatch.setattr(sweep_commands, "data_commands", lambda: ["get", "nonesuch"])
    with pytest.raises(LookupError, match="needs an EXAMPLE for: nonesuch$"):
        sweep_commands.recipes.__wrapped__()
