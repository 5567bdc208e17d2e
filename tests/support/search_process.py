"""The search process: its figures, and faults in it."""
import os
import platform
import shutil
import signal

import harness
from harness import await_event

CREATE = ("FT.CREATE", "i", "PREFIX", 1, "d:", "SCHEMA", "t", "TEXT", "n", "NUMERIC")
COUNT = ("FT.SEARCH", "i", "*", "LIMIT", 0, 0)
INSTRUCTIONS = {"x86_64": {"trap": b"\x0f\x0b", "loop": b"\xeb\xfe"}, "aarch64": {"trap": bytes(4), "loop": b"\0\0\0\x14"}}


def fill(client, numbers, fields=lambda i: {"t": "word", "n": i}):
    pipe = client.pipeline(transaction=False)
    for i in numbers:
        pipe.hset(f"d:{i}", mapping=fields(i))
    return pipe.execute(raise_on_error=False)


def indexed(node, count=3):
    client = node.client()
    fill(client, range(count))
    client.execute_command(*CREATE)
    assert client.execute_command(*COUNT) == [count]
    return client


def figure(client, name):
    return client.info("search")[f"search_{name}"]


def freeze(node):
    pid = node.kill("search", 0, signal.SIGSTOP)[0]["pid"]
    await_event("all its threads have stopped", lambda: all(harness.process_state(int(t)) == "T" for t in os.listdir(f"/proc/{pid}/task")))


def with_bug(directory, function, instruction):
    """Returns the directory of programs whose search process has that instruction at the start of a function."""
    directory.mkdir()
    for program in harness.BIN.glob("bulkhead*"):
        (shutil.copy if program.name in ("bulkheadd", "bulkhead-search") else os.symlink)(program.resolve(), directory / program.name)
    with open(directory / "bulkhead-search", "r+b") as file:
        file.seek(harness.function_offset(file.name, function))
        file.write(INSTRUCTIONS[platform.machine()][instruction])
    return directory
