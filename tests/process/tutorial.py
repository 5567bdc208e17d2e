"""Follows docs/start/TUTORIAL.md as its reader does: in one bash, from the first block to the last.

`sh` and `console` blocks are as in manual.py. Any other block is appended to the file that its first line names.
"""
import os
import re
import shlex
import shutil
import signal
import subprocess
import time

import harness
import manual

INSTALLS = ("./scripts/deps", "./scripts/build", "sudo apt install ")  # the test run has done these already
REPEATED = re.compile(r" status$| exists |--to-time")  # the text asks the reader to repeat these, or to check


def matches(expected, output):
    """Returns true if `output` is `expected`, where "..." stands for any text, also of several lines."""
    parts = [re.escape(part.strip()) for part in expected.split("...")]
    return re.fullmatch(".*".join(parts), output.strip(), re.S) is not None


class Reader:
    """Has `home` as its home directory, and uses free ports in place of the tutorial's."""

    def __init__(self, home):
        self.home = home
        self.ports = {}
        (home / "src").symlink_to(harness.BIN)
        environment = {**os.environ, "HOME": str(home)}
        self.shell = subprocess.Popen(["bash"], stdin=subprocess.PIPE, text=True, cwd=home, env=environment,
                                      start_new_session=True)
        self.steps = 0
        self.enter(f'redis-cli() {{ {shlex.quote(shutil.which("redis-cli"))} --no-raw "$@"; }}')  # as on a terminal

    def localize(self, text):
        def port(match):
            return self.ports.get(match[0]) or self.ports.setdefault(match[0], str(harness.free_port()))

        return re.sub(r"\b1?700\d\b", port, text)

    def enter(self, line):
        """Returns a command's exit status and output."""
        self.steps += 1
        output, status = self.home / f"output{self.steps}", self.home / f"status{self.steps}"
        self.shell.stdin.write(f"{{ {line}\n}} </dev/null >{output} 2>&1; echo $? >{status}\n")
        self.shell.stdin.flush()
        harness.await_event(line, lambda: status.exists() and status.read_text().endswith("\n"))
        return int(status.read_text()), output.read_text()

    def check(self, line, expected="..."):
        deadline = time.monotonic() + (60 if REPEATED.search(line) else 0)
        while True:
            status, output = self.enter(line)
            if status == 0 and matches(expected, output):
                return
            assert time.monotonic() < deadline, f"$ {line}\nexit status {status}\n{output}{self.logs()}"
            time.sleep(0.05)

    def logs(self):
        return "".join(f"\n{path.name}:\n{path.read_text()[-3000:]}" for path in self.home.glob("*/*.log"))

    def follow(self, block):
        text = self.localize(block.text)
        if block.language == "sh":
            for line in text.splitlines():
                if not line.startswith(INSTALLS):
                    self.check(line)
        elif block.language == "console":
            for step in re.split(r"^\$ ", text, flags=re.M)[1:]:
                self.check(*step.split("\n", 1))
        else:
            name = text.split("\n", 1)[0].split()[1]
            self.check(f"printf %s {shlex.quote(text)} >>{name}")

    def end(self):
        """Ends the shell and whatever it has left running. A server's processes die with their supervisor."""
        os.killpg(self.shell.pid, signal.SIGKILL)
        self.shell.stdin.close()
        self.shell.wait()


BLOCKS = list(manual.read_blocks(manual.TUTORIAL))
