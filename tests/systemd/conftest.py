"""Fixtures for the virtual machine that scripts/test-systemd has booted."""
import base64
import io
import os
import shlex
import socket
import tarfile
import time
from pathlib import Path

import pytest

CONFIG = "/etc/bulkhead/bulkhead.conf"
HANG_S = 900  # the machine is emulated, and its host may be busy


def await_event(what, condition):
    deadline = time.monotonic() + HANG_S
    while not (value := condition()):
        assert time.monotonic() < deadline, f"never happened: {what}"
        time.sleep(0.5)
    return value


def has_booted(directory):
    console = (directory / "console.log").read_text(errors="replace")
    assert "Kernel panic" not in console, console
    return "agent is ready" in console


class Guest:
    """Runs shell scripts as root through tests/systemd/agent."""

    def __init__(self, directory):
        self.directory = directory
        await_event("the guest has booted", lambda: has_booted(directory))
        self.socket = socket.socket(socket.AF_UNIX)
        self.socket.settimeout(HANG_S)
        handle = os.open(directory, os.O_PATH)  # a socket address is too short for some paths
        self.socket.connect(f"/proc/self/fd/{handle}/agent.sock")
        os.close(handle)
        self.lines = self.socket.makefile("rb")

    def attempt(self, script):
        """The exit status and the output. The script ends at the first command that fails."""
        tag = os.urandom(4).hex().encode()
        self.socket.sendall(tag + b" " + base64.b64encode(script.encode()) + b"\n")
        line = next(line for line in self.lines if line.startswith(tag))
        _, status, *output = line.split()
        return int(status), base64.b64decode(b"".join(output)).decode(errors="replace").strip()

    def run(self, script):
        status, output = self.attempt(script)
        assert status == 0, f"{script}\n{output}"
        return output

    def fails(self, script):
        status, output = self.attempt(script)
        assert status not in (0, 124), f"{script}\n{output}"
        return output

    def wait_for(self, script):
        await_event(script, lambda: self.attempt(script)[0] == 0)

    def upload(self, path, name):
        archive = io.BytesIO()
        with tarfile.open(fileobj=archive, mode="w") as tar:
            tar.add(path, name)
        with open(self.directory / "inbox.img", "r+b") as disk:
            disk.write(archive.getvalue())
        self.run("blockdev --flushbufs /dev/vdb; tar -x --no-same-owner -f /dev/vdb")

    def write(self, path, text):
        self.run(f"mkdir -p {Path(path).parent}; printf %s {shlex.quote(text)} >{path}")

    def configure(self, text):
        self.write(CONFIG, text)

    def override(self, text):
        """As `systemctl edit` does."""
        self.write("/etc/systemd/system/bulkhead.service.d/override.conf", f"[Service]\n{text}\n")
        self.run("systemctl daemon-reload")

    def show(self, name):
        return self.run(f"systemctl show --value -p {name} bulkhead")

    def journal(self, options="-o cat"):
        """The service's lines since the test began."""
        return self.run(f'journalctl --sync; journalctl -q -u bulkhead --since "@$(cat began)" {options}')

    def clear(self):
        """Stops the service and removes what a test has left."""
        self.run("""systemctl stop bulkhead 2>/dev/null || true
            rm -rf /var/lib/bulkhead /var/log/bulkhead /srv/*
            if [ -d /etc/systemd/system/bulkhead.service.d ]; then
                rm -r /etc/systemd/system/bulkhead.service.d
                systemctl daemon-reload
            fi
            journalctl --sync; date +%s.%6N >began""")

    def purge(self):
        self.clear()
        self.run("""rm -rf /usr/local/{bin,sbin,etc,libexec,lib/*,lib/systemd/system}/bulkhead*
            dpkg --purge bulkhead; userdel bulkhead || true; systemctl daemon-reload""")


@pytest.fixture(scope="session")
def machine():
    made = Guest(Path(os.environ["BULKHEAD_GUEST"]))
    made.upload(os.environ["BULKHEAD_DEB"], "bulkhead.deb")
    made.purge()
    return made


@pytest.fixture
def guest(machine):
    """The machine with the service stopped. A failed test shows the journal."""
    machine.clear()
    yield machine
    print(machine.journal("-n 80"))
    machine.clear()


@pytest.fixture
def service(guest):
    """Starts the packaged service without data, with a configuration and lines for its unit."""
    def start(config="", unit=""):
        guest.run("[ -x /usr/sbin/bulkheadd ] || dpkg -i bulkhead.deb")
        guest.clear()
        guest.configure(config)
        if unit:
            guest.override(unit)
        guest.run("systemctl start bulkhead")
    return start
