"""Mock control groups of both versions."""
import os

import harness

GROUPS = {1: "4:memory:/slice/service\n0::/\n", 2: "0::/slice/service\n"}
MOUNTS = {1: "sys/fs/cgroup/memory", 2: "sys/fs/cgroup"}
KILLS = {1: ("memory.oom_control", "oom_kill_disable 0\nunder_oom 0\noom_kill %d"),
         2: ("memory.events", "low 0\nhigh 0\nmax 90\noom 7\noom_kill %d\noom_group_kill 0")}


class Group:
    def __init__(self, root, version):
        self.path, self.version = root / MOUNTS[version] / "slice/service", version
        self.path.mkdir(parents=True)
        (root / "proc/self").mkdir(parents=True)
        (root / "proc/self/cgroup").write_text(GROUPS[version])
        self.environment = {**os.environ, "LD_PRELOAD": str(harness.TOOLS / "mock_cgroup.so"), "BULKHEAD_MOCK_ROOT": str(root)}
        self.write("memory.swap.max", 0)
        self.count_kills(3)

    def write(self, name, value):
        (self.path / "new").write_text(f"{value}\n")
        (self.path / "new").rename(self.path / name)

    def count_kills(self, count):
        name, text = KILLS[self.version]
        self.write(name, text % count)
