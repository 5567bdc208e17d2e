"""Reads the examples in README.md and docs/, and runs them in a temporary directory.

A fenced block's language says what it is: `sh` has one command per line, `console` has commands after "$ " followed by
their output ("..." matches any), and `ini` is a configuration file. Other blocks are not examples.
"""
import os
import re
import shlex
import subprocess
import textwrap
from collections import namedtuple

import harness
import plain_client

TUTORIAL = harness.TOP / "docs/start/TUTORIAL.md"  # see tutorial.py
MANUAL = sorted(page for folder in ("start", "use", "operate", "cluster", "reference")
                for page in (harness.TOP / "docs" / folder).glob("*.md"))
PAGES = [harness.TOP / "README.md", *(page for page in MANUAL if page != TUTORIAL)]
FENCE = re.compile(r"^ *```(?P<language>\w*)\n(?P<text>.*?)^ *```$", re.M | re.S)
HEADING = re.compile(r"^#+ (?P<heading>[^\n]+)$", re.M)
FILE_TOOLS = {"chown", "cp", "mkdir", "mv", "openssl", "rm"}

Block = namedtuple("Block", "section language text")


def anchor(heading):
    """Returns the link target that GitHub derives from a heading."""
    return re.sub(r"[^\w\- ]", "", heading.lower()).replace(" ", "-")


def read_blocks(page):
    """Yields the fenced blocks of a page. Sections are named like links: PAGE.md#anchor."""
    section = page.name
    for match in re.finditer(f"{FENCE.pattern}|{HEADING.pattern}", page.read_text("utf-8"), re.M | re.S):
        if match["heading"]:
            section = f"{page.name}#{anchor(match['heading'])}"
        else:
            yield Block(section, match["language"], textwrap.dedent(match["text"]))


BLOCKS = [block for page in PAGES for block in read_blocks(page)]


class Operator:
    """Follows the manual. Absolute paths are moved below `root`, and servers get free loopback ports."""

    def __init__(self, root):
        self.root = root
        self.placeholders = {"chown bulkhead ": f"chown {os.getuid()} "}
        self.processes = []
        self.server, self.port = None, harness.free_port()  # of the server that was started last
        self.data = root / "var/lib/bulkhead"
        self.config = root / "etc/bulkhead/bulkhead.conf"
        self.data.parent.mkdir(parents=True)
        self.config.parent.mkdir(parents=True)

    def localize(self, text):
        for placeholder, value in self.placeholders.items():
            text = text.replace(placeholder, value)
        return re.sub(r"(?<=[ =])/(?=[a-z])", f"{self.root}/", text)

    def argv(self, line):
        program, *args = shlex.split(self.localize(line), comments=True)
        program = program.removeprefix("src/")
        assert all("127.0.0.1:" in arg for arg in args if "://" in arg), f"needs a local stand-in: {line}"
        if program == "bulkheadd":
            port = 0 if "--port 0" in line else self.port
            return [harness.BIN / program, *args, "--bind", "127.0.0.1", "--port", str(port)]
        if program == "bulkheadctl":
            return [harness.BIN / program, *args]
        if program == "redis-cli":
            return [program, "-p", str(self.port), "--no-raw", "-e", *args]
        assert program in FILE_TOOLS, f"not a program that examples may run: {line}"
        return [program, *args]

    def run(self, line, status=0, umask=-1):
        """Runs a command to its end, checks its exit status and returns its output."""
        result = subprocess.run(self.argv(line), cwd=self.root, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                                stderr=subprocess.STDOUT, text=True, timeout=120, check=False, umask=umask)
        assert result.returncode == status, f"{line}\n{result.stdout}"
        return result.stdout

    def spawn(self, argv, ready=""):
        """Starts a program in the background and returns its process once its output contains `ready`."""
        log = self.root / f"process{len(self.processes)}.log"
        with log.open("w") as out:
            process = subprocess.Popen(argv, cwd=self.root, stdin=subprocess.DEVNULL, stdout=out, stderr=out)
        self.processes.append(process)
        harness.await_event(f"{ready!r} in {log}", lambda: ready in log.read_text() or process.poll() is not None)
        assert process.poll() is None, log.read_text()
        return process

    def start(self, line="bulkheadd --config /etc/bulkhead/bulkhead.conf"):
        self.port = harness.free_port()
        self.server = self.spawn(self.argv(line), " ready: ")

    def stop(self):
        self.server.terminate()
        assert self.server.wait(60) == 0

    def client(self):
        return plain_client.Redis("127.0.0.1", self.port, decode_responses=True, socket_timeout=60)

    def follow(self, section):
        """Runs the examples of a section in order, and returns their output. `ini` blocks extend the configuration."""
        blocks = [block for block in BLOCKS if block.section == section]
        assert blocks, f"{section} has no examples"
        output = ""
        for block in blocks:
            if block.language == "ini":
                with self.config.open("a") as file:
                    file.write(self.localize(block.text))
            elif block.language == "sh":
                output += "".join(self._enter(line) for line in block.text.replace("\\\n", "").splitlines())
            elif block.language == "console":
                for step in re.split(r"^\$ ", block.text, flags=re.M)[1:]:
                    line, expected = step.split("\n", 1)
                    assert expected in (self._enter(line), "...\n"), line
        return output

    def _enter(self, line):
        line = line.replace("./scripts/run", "bulkheadd --dir data")  # without installing and building
        if private := re.fullmatch(r"\(umask 077; (.*)\)", line):
            return self.run(private[1], umask=0o077)
        if line.startswith("bulkheadd ") and "--check" not in line:
            self.start(line)
            return ""
        return self.run(line)

    def end(self):
        for process in self.processes:
            process.terminate()
        for process in self.processes:
            try:
                process.wait(60)
            finally:
                process.kill()
