"""How the sweep uses each data command: its recipe is its EXAMPLE in tests/model/examples.def.

V is a value of the measured size, and N is the number in the keys' names. tests/process/test_sweep_recipes.py checks
that every repetition does the command's work.
"""
import functools
import sys
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "integration"))
import command_table

LEFT_OUT = {
    "administration, not a load": "debug|diverge debug|populate flushall flushdb swapdb keys lolwut pfdebug function|delete "
                                  "function|flush function|load function|restore xcfgset xidmprecord",
    "needs another server, its payload, or another eviction policy": "migrate restore restore-asking object|freq",
    "the wrappers measure scripts": "eval_ro evalsha_ro fcall_ro",
    "the part `search` measures indexes": "ft._list ft.aggregate ft.aliasadd ft.aliasdel ft.aliaslist ft.aliasupdate ft.alter ft.create "
                                          "ft.cursor ft.drop ft.dropindex ft.explain ft.explaincli ft.hybrid ft.info ft.profile ft.search ft.tagvals",
}


def data_commands() -> list[str]:
    """Returns the names of the table's commands that clients read or write keys with."""
    return [row.name for row in command_table.rows()
            if {"CMD_WRITE", "CMD_READONLY"} & {*row.flags} and "CMD_INTERNAL" not in row.flags]


@functools.cache
def recipes() -> dict[str, tuple[str, list[list[str]]]]:
    """Returns for each data command the commands that create a key, as text, and the commands to repeat."""
    known = {row.name: (row.example[0], [command.split() for command in row.example[1].split(";")])
             for row in command_table.rows() if row.example}
    left_out = " ".join(LEFT_OUT.values()).split()
    wanted = [name for name in data_commands() if name not in left_out]
    if missing := [name for name in wanted if name not in known]:
        raise LookupError(f"the command table needs an EXAMPLE for: {', '.join(missing)}")
    return {name: known[name] for name in wanted}
