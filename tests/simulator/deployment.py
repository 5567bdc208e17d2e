"""The nodes of a run, and what the current round's steps allow them to lose."""
import dataclasses
import functools
import math
import random
import re
import shutil
from pathlib import Path

from consistency.outcomes import Error, Refused

from . import loop, report, world
from .client import PORT, Connection, OnPrimary
from .modes import MODES
from .network import Network
from .node import PASSWORD, USER, Node
from .passwords import Passwords
from .spare import Spare

PEER_PORT = 16379
FOLLOWER_HOST, FOLLOWER_SETTINGS = 5, ("appendonly", "save", "appendfsync", "proxies", "worker-crash")
RECOVERY_S = 90  # for service to resume after the last fault


class Round:
    """Steps record here what they have done, and the checks derive from it what the manual promises."""

    def __init__(self, mode):
        self.mode = mode
        self.applications = []
        self.faults = set()  # the kinds so far
        self.forgetful_hosts = set()  # whose disks may have lost writes that they had acknowledged
        self.killed_hosts = set()  # whose processes have all died
        self.erased_hosts = set()
        self.absences = []  # the host and the end of each
        self.has_lost_disk = self.has_operations = False
        self.exports = 0  # that are running
        self.is_over = False
        self.busy_until = 0  # clients are most active around the steps
        self._log_begin = report.log_size()
        self._first_return = math.inf  # of a forgetful host

    def forget(self, node):
        if node.host != FOLLOWER_HOST:
            self.forgetful_hosts.add(node.host)

    def note_return(self, node):
        if node.host in self.forgetful_hosts:
            self._first_return = min(self._first_return, world.now())

    @property
    def failovers(self):
        return len(re.findall(r"in epoch \d+ \((?!handover|first election)", report.log_since(self._log_begin))) if self.faults else 0

    @property
    def is_exact(self):
        """Must the cluster have behaved like one server that loses nothing?"""
        if self.mode.is_strong:
            return 2 * len(self.forgetful_hosts) < self.mode.nodes
        return not self.forgetful_hosts and not self.failovers

    @property
    def keeps_confirmed(self):
        """WAIT 1 finds a write on two nodes. It can be lost only if both lose it, or if one does, and then elects a primary while the
        other is away."""
        away = {host for host, end in self.absences if end > self._first_return and host != FOLLOWER_HOST}
        return not self.forgetful_hosts or len(self.forgetful_hosts | away) == 1

    @property
    def refuses_nothing(self):
        """Is it certain that a write which had no reply was not refused?"""
        return not self.mode.is_cluster and self.faults <= {"power_failure", "kill_all"} and not self.has_operations


class Deployment:
    def __init__(self, plan, programs):
        self.setup, self.mode, self.programs = plan["setup"], MODES[plan["mode"]], programs
        if self.setup["fourth_node"]:
            self.mode = dataclasses.replace(self.mode, nodes=4)
        self.settings = self.mode.settings | self.setup["settings"]
        self.round = Round(self.mode)
        self.passwords = Passwords(self)
        machine, rng = plan["machine"], random.Random(plan["seed"])
        self.network = Network(rng, machine["latency"], machine["bytes_per_second"])
        self.operator = loop.Lock()
        first_programs = plan.get("upgrade_from", programs)
        if Path(first_programs, "bulkhead-trainer").exists():  # older releases refuse these settings
            self.settings |= self.setup["compression"]
        self.nodes = [Node(host, first_programs, self._settings_of(host)) for host in range(1, self.mode.nodes + 1)]
        self.followers = [Node(FOLLOWER_HOST, programs, self._settings_of_follower())] if self.setup["follower"] else []
        self.clock_skew = machine["clock_skew"]
        for node in self.nodes + self.followers:
            node.machine.sync_ns = int(machine["sync"] * 1e9)
            node.machine.wall_offset_ns = int(rng.random() * self.clock_skew * 1e9)
            node.machine.drift_ppm = rng.randint(-100, 100)

    @functools.cached_property
    def spare(self):
        return Spare(self.programs)

    @staticmethod
    def archive_of(host):
        return world.ROOT / f"archive{host}"

    def _settings_of(self, host):
        settings = dict(self.settings)
        if self.mode.is_cluster:
            settings = {"replicate-users": "no"} | ({} if self.mode.has_primary else {"writers": "any"}) | settings
            settings |= {"node-id": host, "peer-bind": world.address(host), "cluster-secret": "5e" * 32,
                         "peers": " ".join(f"{world.address(peer + 1)}:{PEER_PORT}" for peer in range(self.mode.nodes))}
        if self.setup["archive"]:
            settings["archive"] = self.archive_of(host)
            settings["archive"].mkdir()
        return settings

    def _settings_of_follower(self):
        """It is a standalone server that follows the first node with REPLICAOF."""
        own = {name: value for name, value in self.settings.items() if name in FOLLOWER_SETTINGS}
        login = {"masteruser": USER, "masterauth": PASSWORD} if "requirepass" in self.settings else {}
        return own | login | {"shards": self.setup["follower"], "replicaof": f"{world.address(1)} {PORT}"}

    def erase(self, node):
        self.round.erased_hosts.add(node.host)
        node.disk.erase()
        if self.setup["archive"] and node in self.nodes:
            shutil.rmtree(self.archive_of(node.host))
            self.archive_of(node.host).mkdir()

    @property
    def running(self):
        return [node for node in self.nodes if node.is_up]

    def name(self, text):
        """Returns a prefix for keys that are used together."""
        return f"{{{text}}}" if self.mode.redirects else text

    def connect(self, name, nodes, seconds=5, reads=False):
        """Returns a connection to the first of the nodes that takes writes for keys with that prefix."""
        may_be_stale = reads and self.mode.has_primary and not self.mode.is_strong and not self.mode.redirects
        refusals = []
        for node in nodes:
            link = None
            try:
                link = node.connect(min(seconds, 1), OnPrimary if may_be_stale else Connection)
                if self.mode.has_primary:
                    link("DEL", f"{name}:probe")
                link.seconds = seconds
                return link
            except Error as error:
                refusals.append(f"{node}: {error}")
                if link:
                    link.close()
        raise Refused("; ".join(refusals) or "no node is up")

    def insist(self, name, action, nodes=None):
        """Calls action(connection) until it raises no error. No fault may be going on."""
        end = world.now() + RECOVERY_S
        while True:
            try:
                with self.connect(name, nodes or self.running, 30, reads=True) as link:
                    return action(link)
            except Error as error:
                if world.now() > end:
                    report.abort("recovery", f"no service for {name} after {RECOVERY_S} s without a fault: {error}")
                loop.sleep(0.2)

    def reader(self, node):
        """Returns a connection that reads the node's own copy."""
        link = node.connect(30)
        if (self.mode.is_strong or self.mode.redirects) and node in self.nodes:
            link("READONLY")
        return link
