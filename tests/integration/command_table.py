"""The rows and examples of the command table, as the C preprocessor reads them."""
import ast
import functools
import subprocess
from pathlib import Path
from typing import NamedTuple

TOP = Path(__file__).resolve().parents[2]
TYPE_FOLDERS = {path.parent.name for path in TOP.glob("src/types/*/commands.def")}


class Row(NamedTuple):
    name: str  # "client|list" for a subcommand
    flags: list[str]
    since: tuple[int, ...]
    example: tuple[str, str] | None  # the commands that create a key, and those that use it


@functools.cache
def rows() -> list[Row]:
    text = subprocess.check_output(
        ["cc", "-E", "-P", "-x", "c", "-I", TOP / "src", TOP / "include/bulkhead/command/table.def", TOP / "tests/model/examples.def",
         "-DCOMMAND(number,id,name,parent,arity,where,keys,flags,acl,group,since,...)="
         "('row', #id): (name, #flags, since),",
         "-DEXAMPLE(id,fill,commands)=('example', #id): (fill, commands),"], text=True)
    table = ast.literal_eval(f"{{{text}}}")
    found = []
    for (kind, row), columns in table.items():
        if kind == "row":
            name, flags, since = columns
            found.append(Row(name, flags.replace("|", " ").split(), tuple(map(int, since.split("."))), table.get(("example", row))))
    return sorted(found)


def table_names() -> set[str]:
    return {row.name for row in rows()}


def module_names() -> list[bytes]:
    modules = [(b"ReJSON", "json.get"), (b"bf", "bf.add"), (b"search", "ft.search")]
    return [module for module, command in modules if command in table_names()]


def newer_names() -> set[str]:
    """Returns the commands that Redis 7.0 lacks. One with a dot belongs to a module, which has its own versions."""
    return {row.name for row in rows() if (row.since >= (7, 2) or "." in row.name) and "CMD_INTERNAL" not in row.flags}
