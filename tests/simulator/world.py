"""The driver's access to the preloaded library and to its namespaces. Importing this module begins the simulation."""
import ctypes
import os
import resource
import socket
from pathlib import Path

ROOT = Path("/run")  # a private tmpfs, so that every run has the same paths and inode numbers
HOSTS_MAX, PROCESSES_MAX, OPEN_FILES = 8, 256, 16384
PR_SET_CHILD_SUBREAPER, PR_SET_THP_DISABLE, MS_REMOUNT, MS_BIND = 36, 41, 32, 4096

library = ctypes.PyDLL(None, use_errno=True)


def _fields(kind, names):
    return [(name, kind) for name in names.split()]


class Host(ctypes.Structure):
    """struct host of preload/world.h."""
    _fields_ = (_fields(ctypes.c_int64, "wall_offset_ns drift_ppm") +
                _fields(ctypes.c_uint64, "cpus unreachable disk_device sync_ns disk_stalled_until_ns"))


class Controls(ctypes.Structure):
    """struct controls of preload/world.h."""
    _fields_ = _fields(ctypes.c_uint64, "now_ns switches trace schedule_random entropy_random preempt_one_in stall_one_in "
                                        "stall_max_ns driver_cost_factor log_device log_inode") + [("host", Host * HOSTS_MAX)]


def mount(path, options="", flags=0, source="tmpfs"):
    if library.mount(os.fsencode(source), os.fsencode(path), b"tmpfs", ctypes.c_ulong(flags), options.encode()) != 0:
        raise OSError(ctypes.get_errno(), f"cannot mount {path}")


def _begin():
    assert os.getpid() == 1, "the driver needs namespaces of its own; use scripts/simulate"
    mount(ROOT)
    mount("/sys")  # hides the machine's cgroups and huge pages
    (ROOT / "meminfo").write_text("MemTotal: 4194304 kB\nMemFree: 4194304 kB\nMemAvailable: 4194304 kB\n")
    mount("/proc/meminfo", flags=MS_BIND, source=ROOT / "meminfo")
    socket.sethostname("simulator")
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
    open_files = min(OPEN_FILES, resource.getrlimit(resource.RLIMIT_NOFILE)[1])
    resource.setrlimit(resource.RLIMIT_NOFILE, (open_files, open_files))
    library.prctl(PR_SET_THP_DISABLE, 1, 0, 0, 0)
    os.chdir(ROOT)
    os.environ["SIMULATOR_JOIN"] = "1"
    library.sim_begin.restype = ctypes.POINTER(Controls)
    begun = library.sim_begin().contents
    library.prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
    library.sim_await_epoll.argtypes = library.sim_kill_after.argtypes = (ctypes.c_int, ctypes.c_uint64)
    return begun


controls = _begin()


def now():
    return controls.now_ns / 1e9


def address(host):
    return f"127.0.1.{host}"


def spawn(host, argv, environment, output):
    def strings(items):
        return (ctypes.c_char_p * (len(items) + 1))(*(str(item).encode() for item in items))
    variables = {**os.environ, "TMPDIR": ROOT, **environment}
    return library.sim_spawn(host, strings(argv), strings([f"{name}={value}" for name, value in variables.items()]), output)


def processes(host):
    pids = (ctypes.c_int * PROCESSES_MAX)()
    return sorted(pids[:library.sim_list_processes(host, pids)])
