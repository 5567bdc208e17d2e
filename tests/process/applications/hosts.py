"""Hosts in network namespaces. The caller's own namespace has the bridge and is the applications' host, 10.0.0.100."""
import os
import subprocess

from harness import await_event

# Runs a command in a network of its own. All its descendants end with it, since it is the first process of a PID namespace.
ISOLATED = ["setpriv", "--pdeathsig", "KILL",
            "unshare", "--map-root-user", "--net", "--pid", "--fork", "--kill-child", "--mount-proc"]


def ip(*commands, prefix=()):
    subprocess.run([*prefix, "ip", "-batch", "-"], input="\n".join(commands) + "\n", text=True, check=True)


class Host:
    def __init__(self, number):
        self.number = number
        self.address = f"10.0.0.{number}"
        self._holder = subprocess.Popen(["unshare", "--net", "sleep", "infinity"])
        namespace = f"/proc/{self._holder.pid}/ns/net"
        await_event("the namespace exists", lambda: os.readlink(namespace) != os.readlink("/proc/self/ns/net"))
        self._enter = ["nsenter", f"--net={namespace}"]
        ip(f"link add name host{number} type veth peer name eth0 netns {self._holder.pid}",
           f"link set host{number} master bridge0 up")
        self.ip("link set lo up", f"address add {self.address}/24 dev eth0", "link set eth0 up")

    def ip(self, *commands):
        ip(*commands, prefix=self._enter)

    def Popen(self, command, **options):  # named so that a host can be the `manager` of a node
        return subprocess.Popen([*self._enter, *command], **options)


class Network(list):
    def __init__(self, count):
        ip("link set lo up", "link add name bridge0 type bridge", "address add 10.0.0.100/24 dev bridge0", "link set bridge0 up")
        super().__init__(Host(number) for number in range(1, count + 1))

    def drop(self, source, target):
        """Packets in this direction vanish. The applications still reach both hosts."""
        source.ip(f"neigh replace {target.address} lladdr 02:00:00:00:00:01 nud permanent dev eth0")

    def cut(self, a, b):
        self.drop(a, b)
        self.drop(b, a)

    def mend(self, a, b):
        for source, target in ((a, b), (b, a)):
            source.ip(f"neigh flush to {target.address} dev eth0 nud permanent")

    def heal(self):
        for host in self:
            host.ip("neigh flush dev eth0 nud permanent")
