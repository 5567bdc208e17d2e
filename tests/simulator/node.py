"""One host with its server. Like a service manager, it starts the server again whenever nothing holds it down."""
import contextlib
import os
import re
import signal
from pathlib import Path

from consistency.outcomes import Error, Refused

from . import loop, report, world
from .client import Connection
from .disk import Disk

USER, PASSWORD = "app", "app-password"  # the applications', where the default user has a password
RESTART_S, COMMAND_S = 0.5, 900
EXAMPLE = (Path(__file__).resolve().parents[2] / "conf/bulkhead.conf").read_text()


def _section(setting):
    """A file without sections would count as a redis.conf, which has other defaults."""
    return re.findall(r"(?m)^\[\w+]", EXAMPLE[:EXAMPLE.index(f"\n#{setting} =")])[-1]


class Node:
    def __init__(self, host, programs, settings):
        self.host, self.programs = host, world.ROOT / f"programs{host}"
        self.install(programs)
        self.machine, self.disk = world.controls.host[host], Disk(host)
        self.machine.cpus = 2
        self.needs_login = "requirepass" in settings
        self.pid = None  # of the supervisor
        self._holds = 0
        self._config = world.ROOT / f"host{host}.conf"
        self._config.write_text(f"[users]\nuser = {USER} on >{PASSWORD} ~* &* +@all\n" if self.needs_login else "")
        # The checks use DEBUG DIGEST-VALUE.
        self.configure({"dir": self.disk.path, "bind": world.address(host), "enable-debug-command": "yes", **settings})
        loop.start(self._keep_running)

    def __repr__(self):
        return f"host {self.host}"

    def install(self, programs):
        self.programs.unlink(missing_ok=True)
        self.programs.symlink_to(programs)

    def configure(self, settings):
        """Edits the configuration file."""
        lines = [line for line in self._config.read_text().splitlines() if line.partition("=")[0].strip() not in settings]
        lines += [f"{_section(name)}\n{name} = {value}" for name, value in settings.items()]
        self._config.write_text("\n".join(lines) + "\n")

    def _keep_running(self):
        while True:
            loop.until(lambda: self._holds == 0, float("inf"), 0.05)
            self.pid = world.spawn(self.host, [self.programs / "bulkheadd", "--config", self._config], {}, report.LOG_FD)
            status = loop.await_exit(self.pid, 1e6)
            self.pid = None
            report.log(f"the supervisor of {self} has ended with {status}")
            if status < 0 and -status not in (signal.SIGKILL, signal.SIGTERM):
                report.violation("crash", f"the supervisor of {self} died of {signal.Signals(-status).name}")
            loop.sleep(RESTART_S)

    @property
    def is_up(self):
        return self.pid is not None and self._holds == 0

    @contextlib.contextmanager
    def held_down(self):
        self._holds += 1
        yield
        self._holds -= 1

    def stop(self, seconds=90):
        """Returns False if the server does not stop gracefully."""
        self.send_signal(signal.SIGTERM, [self.pid])
        return loop.until(lambda: not world.processes(self.host), seconds)

    def pids(self, program=""):
        return [pid for pid in world.processes(self.host) if program in os.readlink(f"/proc/{pid}/exe").rpartition("/")[2]]

    def send_signal(self, number, pids=None):
        for pid in world.processes(self.host) if pids is None else pids:
            if pid in world.processes(self.host):
                os.kill(pid, number)

    def unsent_files(self):
        """Returns the bytes of each."""
        return [path.read_bytes() for path in sorted((self.disk.path / "unsent").rglob("*")) if path.is_file()]

    def ctl(self, *words):
        """Returns the exit code and the output of bulkheadctl."""
        login = {"BULKHEAD_USER": USER, "BULKHEAD_PASSWORD": PASSWORD} if self.needs_login else {}
        with open(os.memfd_create("output"), encoding="utf-8", errors="replace") as output:
            pid = world.spawn(self.host, [self.programs / "bulkheadctl", *words, "--dir", self.disk.path], login, output.fileno())
            status = loop.await_exit(pid, COMMAND_S)
            if status is None or (status < 0 and status != -signal.SIGKILL):
                report.abort("operation", f"bulkheadctl {words} on {self}: {'no end' if status is None else status}")
            output.seek(0)
            return status, output.read().strip()

    def connect(self, seconds=5, kind=Connection):
        link = kind(self.host, seconds)
        try:
            if self.needs_login and link("AUTH", USER, PASSWORD) != "OK":
                report.abort("access", f"{self} refuses a password that never changed")
        except Error as error:
            link.close()
            raise Refused(error) from None
        return link

    def ask(self, *words, seconds=5):
        """Runs one command on a new connection. Returns any error."""
        try:
            with self.connect(seconds) as link:
                link.takes_any_error = True
                return link(*words)
        except Error as error:
            return error
