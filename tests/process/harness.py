"""A real node under test: starting it, looking into its processes, loading it, and ending it.

Everything that is waited for is an event with a deadline. Processes are ended by the ids that this
module started or learned from the node that it started.
"""
import collections
import contextlib
import ctypes
import fcntl
import functools
import itertools
import json
import os
import random
import re
import resource
import signal
import socket
import subprocess
import tempfile
import threading
import time
from pathlib import Path

import redis
import plain_client
from prerequisites import check_ptrace

TOP = Path(__file__).resolve().parents[2]
BIN = Path(os.environ.get("BULKHEAD_BIN") or TOP / "src").resolve()
TOOLS = Path(os.environ.get("BULKHEAD_TOOLS") or TOP / ".build/default/tests/process").resolve()
POLL_MAX_S = 0.05
IS_LONG = os.environ.get("BULKHEAD_LONG") == "1"
SHORT_RUN_SEED = 20261122
IS_SIMULATED = os.environ.get("BULKHEAD_CLOCK") == "inside"  # see virtual_clock.py
SIMULATOR_FD = 1000  # WORLD_FD; the simulator's own descriptors begin there

ROLES = {"supervisor", "proxy", "worker"}
READY_S = 60.0
PROXIES_MAX = 16  # BH_PROXIES_MAX
PORTS_FIRST, PORTS_EACH, PORTS_RUNS = 28100, 100, 46  # scripts/redis-tcl has those below
PR_SET_PDEATHSIG = 1
NOT_ARCHIVED = 79  # the exit status of a stop that could not complete the archive
_libc = ctypes.CDLL(None, use_errno=True)


def long_or_short(long, short):
    """A test's size: the full one with BULKHEAD_LONG=1, else one that fits the test command."""
    return long if IS_LONG else short


def require_real_time(reason):
    """For functions that would fail obscurely in the simulator, or measure the simulator itself."""
    assert not IS_SIMULATED, f'this test needs @pytest.mark.real_time("{reason}")'


def environment_seed():
    """BULKHEAD_SEED; else a new one in the long runs, which look for bugs, and always the same one in the test
    command, which must say about one commit what it said before. Printed, so that a failure tells it."""
    given = os.environ.get("BULKHEAD_SEED")
    seed = int(given) if given else int.from_bytes(os.urandom(4), "big") if IS_LONG else SHORT_RUN_SEED
    print(f"BULKHEAD_SEED={seed}")
    return seed


def seeded():
    """A generator of BULKHEAD_SEED's numbers, which a failed test shows."""
    return random.Random(environment_seed())


def await_event(what, condition, seconds=60.0, every=0.004):
    """The first true value of condition(); fails after `seconds`, naming what never happened.

    A long wait polls less often, because the polls of all tests together take a notable part of the machine."""
    begin = time.monotonic()
    deadline = begin + seconds
    while True:
        is_last = time.monotonic() > deadline  # first, because this process can be held up after a poll
        value = condition()
        if value:
            return value
        if is_last:
            raise AssertionError(f"not within {seconds:g} s: {what}")
        time.sleep(max(every, min(POLL_MAX_S, (time.monotonic() - begin) / 10)))


def _take_ports():
    """Ports of this run alone, and the lock on them. They lie below those that the kernel chooses: no client's end of a
    connection, and no other run on this machine, takes one while its server starts or is replaced."""
    for n in range(PORTS_RUNS):
        # pylint: disable=consider-using-with
        lock = open(Path(tempfile.gettempdir()) / f"bulkhead-test-ports.{n}", "w", encoding="ascii")
        with contextlib.suppress(BlockingIOError):
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
            first = PORTS_FIRST + n * PORTS_EACH
            return itertools.cycle(range(first, first + PORTS_EACH)), lock
        lock.close()
    raise AssertionError("too many test runs at the same time")


_ports = None


def free_port():
    """A port that nobody listens at; each call gives another one, so that soon none comes again."""
    global _ports  # pylint: disable=global-statement
    _ports = _ports or _take_ports()
    for port in itertools.islice(_ports[0], PORTS_EACH):
        with socket.socket() as s, contextlib.suppress(OSError):
            s.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)  # as the servers do
            s.bind(("127.0.0.1", port))
            return port
    raise AssertionError("all ports of this run are taken")


def percentile(values, share):
    ordered = sorted(values)
    return ordered[min(len(ordered) - 1, int(share * len(ordered)))] if ordered else 0.0


def describe(values, unit=1000.0):
    """"median 1.2, p99 3.4, max 5.6" of seconds, in milliseconds."""
    return (f"median {percentile(values, 0.5) * unit:.1f}, p99 {percentile(values, 0.99) * unit:.1f}, "
            f"max {max(values, default=0.0) * unit:.1f} ms")


# ---- processes -------------------------------------------------------------------------------------


def process_state(pid):
    """The letter of /proc/PID/stat, or "" if there is no such process."""
    try:
        text = Path(f"/proc/{pid}/stat").read_text()
    except (FileNotFoundError, ProcessLookupError):
        return ""
    return text.rpartition(")")[2].split()[0]


def start_time(pid):
    """In clock ticks since boot, or None if there is no such process."""
    try:
        return int(Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[19])
    except (FileNotFoundError, ProcessLookupError):
        return None


def is_alive(pid):
    return process_state(pid) not in ("", "Z", "X")


def children_of(pid):
    try:
        return [int(p) for p in Path(f"/proc/{pid}/task/{pid}/children").read_text().split()]
    except (FileNotFoundError, ProcessLookupError):
        return []


def descriptors(pid):
    """{/proc/PID/fd/N: what it names}, without those that the process closes meanwhile."""
    found = {}
    for path in Path(f"/proc/{pid}/fd").iterdir():
        with contextlib.suppress(FileNotFoundError):
            found[path] = os.readlink(path)
    return found


def open_files(pid):
    """What the descriptors of a process name, as a multiset; numbers that differ by chance are left out. Of its
    log a worker has one file or two open, the next one."""
    names = collections.Counter()
    with contextlib.suppress(FileNotFoundError, ProcessLookupError):
        for entry in os.listdir(f"/proc/{pid}/fd"):
            with contextlib.suppress(FileNotFoundError):
                target = os.readlink(f"/proc/{pid}/fd/{entry}")
                if IS_SIMULATED and int(entry) >= SIMULATOR_FD and target == "anon_inode:[eventpoll]":
                    continue
                target = re.sub(r"^/.*/(bulkhead-[a-z]+|bulkheadctl)(\.real)?( \(deleted\))?$", r"\1", target)  # tests move programs
                names[re.sub(r"\[\d+\]|(?<=^/proc/)\d+|(?<=-\d)\.\d+|\d+(?=\.log$)| \(deleted\)$", "", target)] += 1
    return collections.Counter({name: n - (n == 2 and name.endswith("/.log")) for name, n in names.items()})


def socket_pairs(pid):
    """{name: descriptor} of the unnamed Unix stream sockets of a process, apart from its standard streams."""
    with contextlib.suppress(FileNotFoundError, ProcessLookupError):
        rows = map(str.split, Path(f"/proc/{pid}/net/unix").read_text(errors="replace").splitlines())
        unnamed = {f"socket:[{row[6]}]" for row in rows if len(row) == 7 and row[4] == "0001"}
        return {name: int(fd.name) for fd, name in descriptors(pid).items() if name in unnamed and int(fd.name) > 2}
    return {}


def without_log_on_its_way(files):
    """At any moment, also right after a start, the supervisor may be handing one file of a log, or a spill file, to its worker."""
    return {name: n for name, n in files.items() if ("/wal/shard-" not in name and not name.endswith("/spill.tmp")) or n > 1}


def cpu_seconds(pid):
    """What a process with one thread has computed up to now: exactly, where the kernel keeps account of it."""
    require_real_time("cpu")
    with contextlib.suppress(FileNotFoundError):
        return int(Path(f"/proc/{pid}/schedstat").read_text().split()[0]) / 1e9
    fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


@functools.lru_cache
def function_offset(program, name):
    """Where in its file a program has a function."""
    symbols = subprocess.run(["nm", program], capture_output=True, text=True, check=True).stdout
    return int(re.search(rf"^([0-9a-f]+) [Tt] {name}$", symbols, re.M).group(1), 16)


def status_kib(pid, name):
    require_real_time("memory")
    for line in Path(f"/proc/{pid}/status").read_text().splitlines():
        if line.startswith(name + ":"):
            return int(line.split()[1])
    return 0


def step_kill(*args, seconds=300):
    """tests/process/step_kill, second form: a signal at an instruction."""
    require_real_time("ptrace")
    done = subprocess.run([str(TOOLS / "step_kill"), *map(str, args)], capture_output=True, text=True,
                          timeout=seconds, check=False)
    check_ptrace(done.stderr, TOOLS)
    assert done.returncode in (0, 1), done.stderr
    return done


@contextlib.contextmanager
def step_kill_in_background(*args, seconds=300):
    """The same while the body makes the process come to that instruction."""
    require_real_time("ptrace")
    command = [str(TOOLS / "step_kill"), *map(str, args)]
    with subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True) as process:
        try:
            yield
            _, errors = process.communicate(timeout=seconds)
        finally:
            process.kill()
    check_ptrace(errors, TOOLS)
    assert process.returncode == 0, errors


def inject(pid, number, *args):
    """tests/process/inject: the process performs a system call. ("result", N) or ("signal", N)."""
    def attempt():
        """A process that is just running is left as it was."""
        done = subprocess.run([str(TOOLS / "inject"), str(pid), str(number), *map(str, args)],
                              capture_output=True, text=True, timeout=60, check=False)
        return "does not wait in a system call" not in done.stderr and done

    require_real_time("ptrace")
    done = await_event("the process waits in a system call", attempt)
    check_ptrace(done.stderr, TOOLS)
    assert done.returncode == 0, done.stderr
    word, value = done.stdout.split()
    return word, int(value)


# ---- a node ------------------------------------------------------------------------------------------


class Cluster:
    """One bulkheadd with its roles, in a directory of its own."""

    def __init__(self, directory, shards=2, proxies=1, *, config="", rlimits=None, cgroup=None,
                 manager=None, programs=None, environment=None, has_member_defaults=False, **settings):
        self.directory = Path(directory)
        self.directory.mkdir(parents=True, exist_ok=True)
        self.shards = shards
        self.proxies = proxies
        # Most tests are about what lies in memory; those of the log say so.
        self.settings = settings if "appendonly" in config else {"appendonly": "no", **settings}
        # They expect a restart without a WAL to be empty, and use SAVE with one as a checkpoint. A redis.conf keeps its defaults.
        if not config or config.lstrip().startswith("["):
            quiet = {"save": "", "rdb_on_save": "no"}
            self.settings = {**{name: value for name, value in quiet.items() if "save" not in config}, **self.settings}
        if proxies != 1:  # such a test wants clients on different proxies
            self.settings = {"proxy_balance": "spread", **self.settings}
        # Tests stop workers on purpose, and a slow machine must not turn a restart into errors. None selects
        # the server's default.
        self.settings = {name: value for name, value in
                         {"worker_frozen_ms": 0, "shard_timeout_ms": 60000, **self.settings}.items()
                         if value is not None}
        self.config = config
        self.rlimits = rlimits or {}
        self.cgroup = cgroup
        self.manager = manager
        self.programs = programs or BIN  # another build's
        self.environment = environment  # of all roles; None: this process'
        self.has_member_defaults = has_member_defaults  # see _member_environment()
        self.port = 0
        self.process = None
        self.log_path = self.directory / "log"
        self._start_times = {}  # of the processes seen, by pid
        self.before = None
        self.allowed_errors = []
        self.loads = []
        self._clients = []

    # -- start and end --

    def _child_setup(self):
        _libc.prctl(PR_SET_PDEATHSIG, signal.SIGTERM)
        for which, value in self.rlimits.items():
            resource.setrlimit(which, value if isinstance(value, tuple) else (value, value))
        if self.cgroup:
            (self.cgroup / "cgroup.procs").write_text(str(os.getpid()))

    def _command(self):
        command = [str(self.programs / "bulkheadd"), "--bind", "127.0.0.1", "--port", str(self.port),
                   "--shards", str(self.shards), "--proxies", str(self.proxies),
                   "--dir", str(self.directory)]
        if self.config:
            path = self.directory / "bulkhead.conf"
            path.touch(0o640)  # it may have a password
            path.write_text(self.config)
            command += ["--config", str(path)]
        for name, value in self.settings.items():
            command += ["--set", f"{name.replace('_', '-')}={value}"]
        return command

    def start(self):
        for _ in range(5):
            self.port = free_port()
            self.launch()
            if self._await_ready():
                self.before = self.census()
                return self
        raise AssertionError("no free port found in five tries")

    def _member_environment(self):
        """Most tests write to any member and give each its own users, so that is what a member gets unless the test names
        something else or sets has_member_defaults. These are variables, because older releases ignore those that they do not know."""
        settings = self.settings
        if self.has_member_defaults or "node_id" not in settings:
            return {}
        has_primary = settings.get("consistency") == "strong" or (
            settings.get("replication_factor") and not settings.get("replication_factor_max"))
        values = {"replicate_users": "no"} | ({} if has_primary else {"writers": "any"})
        return {f"BULKHEAD_{name.upper()}": value for name, value in values.items()
                if name not in settings and name.replace("_", "-") not in self.config}

    def _limit_environment(self):
        """A test that sets a memory limit usually fills it with repeated bytes, which must take their full size."""
        names = " ".join([*self.settings, self.config]).replace("-", "_")
        has_limit = "node_memory" in names or "maxmemory" in names or self.cgroup
        return {"BULKHEAD_COMPRESSION": "no"} if has_limit and "compression" not in self.settings else {}

    def launch(self):
        """Starts the supervisor and waits for nothing."""
        environment = {**self._member_environment(), **self._limit_environment(), **(self.environment or {})}
        options = {"env": {**os.environ, **environment}} if environment else {}
        with open(self.log_path, "ab") as log:
            self.process = (self.manager or subprocess).Popen(
                self._command(), stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                preexec_fn=self._child_setup, **options)

    def start_again(self, serves_alone=True):
        """After its end, on the same port. It must have as many descriptors as the first one had."""
        self.launch()
        assert self._await_ready(serves_alone), self.log_tail()

    def _catch_up_state(self):
        return json.loads(self._admin("cluster status --json")[1]).get("catch_up_state")

    def _serve_without_cluster(self):
        """What an operator does to use an empty member whose peers are not there yet."""
        with plain_client.Redis("127.0.0.1", self.port, password=self.settings.get("requirepass"), socket_timeout=60) as client:
            client.config_set("serve-while-syncing", "yes")
            await_event("the node has stopped waiting", lambda: self._catch_up_state() in ("caught_up", "behind"))
            client.config_set("serve-while-syncing", "no")

    def _await_ready(self, serves_alone=True):
        """False if somebody else took the port between our look and the server's start.

        An empty member that waits for its cluster counts as started. With `serves_alone`, one with writers = any and its own users
        is made to serve."""
        def is_ready():
            code = self.process.poll()
            if code is not None:
                return f"exit {code}"
            with contextlib.suppress(OSError, ValueError):
                state = self.status()["state"]
                return "unjoined" if state == "syncing" and self._catch_up_state() == "awaiting_cluster" else state == "ready"
            return False

        answer = await_event("the node is ready", is_ready, READY_S)
        writers = self.settings.get("writers", self._member_environment().get("BULKHEAD_WRITERS"))
        if answer == "unjoined" and serves_alone and writers == "any" and self.settings.get("replicate_users") != "yes":
            self._serve_without_cluster()
        if answer in (True, "unjoined"):
            return True
        if self.process.returncode == 75:
            return False
        raise AssertionError(f"bulkheadd did not start: {answer}\n{self.log_tail()}")

    def stop(self, seconds=60.0):
        """SIGTERM; the exit code."""
        self.remember_pids()
        if self.process.poll() is None:
            self.process.send_signal(signal.SIGTERM)
        return self.process.wait(seconds)

    def try_stop(self, seconds=60.0):
        """SIGTERM; the exit code, or None if the server refuses because it cannot write its data."""
        def refusals():
            return self.log_path.read_text(errors="replace").count("the shutdown was aborted because")

        self.remember_pids()
        if self.process.poll() is None:
            before = refusals()
            self.process.send_signal(signal.SIGTERM)
            await_event("the server stops or refuses", lambda: self.process.poll() is not None or refusals() > before, seconds)
        return self.process.poll()

    def end(self):
        """Whatever state the node is in, nothing of it is left."""
        for load in self.loads:
            load.abandon()
        self._close_clients()
        if self.process is None:
            return
        self.remember_pids()
        for pid in self.known_pids:
            with contextlib.suppress(ProcessLookupError):
                if process_state(pid) == "T":
                    os.kill(pid, signal.SIGCONT)
        with contextlib.suppress(AssertionError, FileNotFoundError):
            self.try_stop()
        if self.process.poll() is None:
            self.process.kill()
            self.process.wait()
        for pid in self.known_pids:
            if is_alive(pid) and self._is_ours(pid):
                os.kill(pid, signal.SIGKILL)

    def _close_clients(self):
        for client in self._clients:
            client.close()
            if isinstance(client, redis.Redis):
                client.connection_pool.disconnect()
        self._clients.clear()

    @staticmethod
    def _is_ours(pid):
        """Ids are used again: look at the program before ending it."""
        with contextlib.suppress(OSError):
            return Path(os.readlink(f"/proc/{pid}/exe")).name.startswith("bulkhead")
        return False

    @property
    def known_pids(self):
        """Those that still exist. Another test's server may have been given the id of an earlier one."""
        return {pid for pid, began in list(self._start_times.items()) if began and start_time(pid) == began}

    def _remember(self, pids):
        self._start_times.update({pid: start_time(pid) for pid in pids})

    def remember_pids(self):
        if self.process.poll() is None:
            self._remember(children_of(self.process.pid))

    # -- looking --

    def _admin(self, line):
        """One command over the control socket; (exit code, output, errors)."""
        directory = os.open(self.directory, os.O_PATH | os.O_DIRECTORY)
        text = {"o": "", "e": ""}
        try:
            with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as s:
                s.settimeout(60)
                s.connect(f"/proc/self/fd/{directory}/bulkhead.ctl")
                s.send(line.encode())
                while True:
                    datagram = s.recv(16384).decode()
                    if not datagram:
                        raise ConnectionError(f"no end of the answer to {line!r}")
                    if datagram[0] == "x":
                        # The supervisor has closed its end before anybody counts its descriptors.
                        s.shutdown(socket.SHUT_WR)
                        assert not s.recv(1), "more than an answer"
                        return int(datagram[1:]), text["o"], text["e"]
                    text[datagram[0]] += datagram[1:]
        finally:
            os.close(directory)

    def status(self):
        code, out, err = self._admin("status --json")
        assert code == 0, err
        status = json.loads(out)
        self._remember(r["pid"] for r in status["roles"] if r["pid"])
        return status

    def ctl(self, *words, check=True):
        """The real bulkheadctl; its output."""
        done = subprocess.run([str(BIN / "bulkheadctl"), "--dir", str(self.directory), *words],
                              capture_output=True, text=True, timeout=120, check=False)
        assert not check or done.returncode == 0, f"bulkheadctl {words}: {done.stderr}{done.stdout}"
        return done.stdout if check else done

    def slot(self, role, index):
        return next(r for r in self.status()["roles"] if r["role"] == role and r["slot"] == index)

    def pid(self, role, index=0):
        return self.process.pid if role == "supervisor" else self.slot(role, index)["pid"]

    def pids(self):
        """{("worker", 0): pid, …}, the supervisor included."""
        found = {(r["role"], r["slot"]): r["pid"] for r in self.status()["roles"] if r["pid"]}
        found["supervisor", 0] = self.process.pid
        return found

    @staticmethod
    def is_role_up(role):
        return role["up_ms"] > 0 and role["state"] in ("frozen", "stalled") or role["state"] == "up"

    def is_all_up(self):
        return all(map(self.is_role_up, self.status()["roles"]))

    def await_all_up(self, seconds=60.0):
        await_event("all roles are up", self.is_all_up, seconds)

    def await_successor(self, before, seconds=60.0):
        """The slot's next generation is up; `before` is what slot() said of the last one."""
        def is_up():
            now = self.slot(before["role"], before["slot"])
            return now if now["generation"] > before["generation"] and now["state"] == "up" else None
        return await_event(f"a successor of {before['role']} {before['slot']} is up", is_up, seconds)

    def kill(self, role, index, sig=signal.SIGKILL):
        """Sends the signal. The slot as it was, and the moment."""
        slot = self.slot(role, index)
        assert slot["pid"] > 0, f"{role} {index} has no process: {slot}"
        return slot, self.kill_slot(slot, sig)

    def kill_slot(self, slot, sig=signal.SIGKILL):
        """The same for what slot() has told; the moment."""
        now = time.monotonic()
        os.kill(slot["pid"], sig)
        if sig == signal.SIGKILL:
            self.expect_errors(rf"{slot['role']} {slot['slot']} .*killed by SIGKILL")
        return now

    def shard_info(self, shard):
        """What the shard's worker tells in its page, by INFO."""
        return self.client().info("bulkhead")[f"shard{shard}"]

    def function_address(self, role, slot, name):
        """Where a running role has a function."""
        pid = self.pid(role, slot)
        exe = os.path.realpath(f"/proc/{pid}/exe")
        offset = function_offset(exe, name)
        for line in Path(f"/proc/{pid}/maps").read_text().splitlines():
            if line.endswith(exe):
                return int(line.split("-")[0], 16) + offset
        raise AssertionError(f"{exe} is not mapped by {pid}")

    def census(self):
        """A baseline for await_no_leaks(). A node is ready before its search process is, so this waits until that
        process is either absent or connected to every worker and proxy."""
        def attempt():
            pids = self.pids()
            search = pids.get(("search", 0))
            if search:
                peers = [pid for (role, _), pid in pids.items() if role in ("worker", "proxy")]
                if len(socket_pairs(search)) < len(peers) or not all(map(socket_pairs, peers)):
                    return None
            census = self._census_now()
            return census if self.pids().get(("search", 0)) == search else None
        return await_event("the search process is connected", attempt)

    def _census_now(self):
        """Per role: how many processes, and what their descriptors name. The search process comes and goes
        with the indexes, so it is left out, and so is exactly what the others hold for it."""
        files = {key: open_files(pid) for key, pid in self.pids().items()}
        has_search = files.pop(("search", 0), None) is not None
        files["supervisor", 0] -= collections.Counter({"anon_inode:[pidfd]": has_search,
                                                       str(self.directory / "search.cache"): 1,
                                                       str(self.directory / "search.saved"): 1,
                                                       str(self.directory / "spill.tmp"): sum(role == "worker" for role, _ in files)})
        for key in files:
            files[key] -= collections.Counter({"socket:": has_search and key[0] != "gossip"})
        counts = collections.Counter(role for role, _ in files)
        return {"processes": dict(counts), "children": len(children_of(self.process.pid)) - has_search,
                "files": files}

    def await_no_leaks(self, seconds=60.0):
        """Processes and descriptors are as they were after the start, once clients have gone."""
        self._close_clients()
        difference = None

        def is_clean():
            nonlocal difference
            difference = self._census_difference()
            return not difference
        try:
            await_event("no leaks", is_clean, seconds, every=0.05)
        except AssertionError:
            raise AssertionError(f"processes or descriptors leaked: {difference}") from None

    def _census_difference(self):
        now = self._census_now()
        difference = [f"{what}: {self.before[what]} before, {now[what]} now"
                      for what in ("processes", "children") if now[what] != self.before[what]]
        for key, files in now["files"].items():
            was = self.before["files"].get(key, files)
            more, fewer = without_log_on_its_way(files - was), without_log_on_its_way(was - files)
            if key[0] != "supervisor":
                # At its start a role was perhaps just about to close what it had mapped.
                fewer = {name: n for name, n in fewer.items() if not name.startswith("/memfd:")}
            else:  # a disk thread had a file open for a moment
                fewer = {name: n for name, n in fewer.items() if not name.startswith(str(self.directory))}
            # A role was just reading its limits or its use of memory, or the state of a child's thread in /proc.
            fewer = {name: n for name, n in fewer.items() if not name.startswith(("/sys/", "/proc/"))}
            if more or fewer:
                difference.append(f"{key}: more {more}, fewer {fewer}")
        return difference

    def log(self):
        return self.log_path.read_text(errors="replace") if self.log_path.exists() else ""

    def log_tail(self, lines=60):
        return "\n".join(self.log().splitlines()[-lines:])

    def expect_errors(self, *patterns):
        """Log lines of level error that this test brings about on purpose."""
        self.allowed_errors += patterns

    def unexpected_errors(self):
        if "the node cannot start" in self.log():  # which is how a role ends that has not said HELLO by then
            self.expect_errors(r"generation 1\): killed by SIGKILL")
        return [line for line in self.log().splitlines()
                if re.match(r"\S+ \S+ (error|panic): ", line) and
                not any(re.search(p, line) for p in self.allowed_errors)]

    # -- talking --

    def client(self, **options):
        options.setdefault("socket_timeout", 60)
        options.setdefault("decode_responses", True)
        made = plain_client.Redis(host="127.0.0.1", port=self.port, **options)
        self._clients.append(made)
        return made

    def connect(self, timeout=60.0):
        """A bare socket."""
        s = socket.create_connection(("127.0.0.1", self.port), timeout=timeout)
        self._clients.append(s)
        return s

    def proxy_of(self, s):
        """Slot of the proxy that accepted this connection: the low bits of its id."""
        s.sendall(b"CLIENT ID\r\n")
        return int(s.recv(64).removeprefix(b":")) % PROXIES_MAX

    def connect_to_proxies(self, per_proxy, seconds=60.0):
        """{proxy slot: connections}; which proxy accepts is chance, so surplus ones are closed again."""
        found = {p: [] for p in range(self.proxies)}
        surplus = []
        deadline = time.monotonic() + seconds
        while any(len(s) < per_proxy for s in found.values()):
            assert time.monotonic() < deadline, f"{ {p: len(s) for p, s in found.items()} }"
            s = self.connect()
            kept = found[self.proxy_of(s)]
            (kept if len(kept) < per_proxy else surplus).append(s)
            if len(surplus) > 200:
                while surplus:
                    surplus.pop().close()
        for s in surplus:
            s.close()
        return found

    def shards_of(self, *keys):
        done = subprocess.run([str(TOOLS / "load"), "--shards", str(self.shards), "--where", *keys],
                              capture_output=True, text=True, check=True)
        return [int(line) for line in done.stdout.split()]

    def keys_on(self, shard, count, prefix="key"):
        names = [f"{prefix}:{i}" for i in range(count * self.shards * 4 + 64)]
        found = [n for n, s in zip(names, self.shards_of(*names)) if s == shard]
        assert len(found) >= count
        return found[:count]

    def load(self, *args, **options):
        load = Load(self, *args, **options)
        self.loads.append(load)
        return load


# ---- load --------------------------------------------------------------------------------------------


class Load:
    """tests/process/load: clients that check every answer. Its report says what was wrong."""

    def __init__(self, cluster, *args, name=None, fds=(), clients=50, **options):
        """`fds`: (socket, tag) of connections to use, the socket is taken over; `args` and `options` are
        those of load.c."""
        require_real_time("races")
        self.cluster = cluster
        self.name = name or f"l{len(cluster.loads)}"
        self.errors_path = cluster.directory / f"load-{self.name}.err"
        self.ticks = []
        self.report = None
        self._is_running = False
        self._condition = threading.Condition()
        options.setdefault("patience", 300)  # seconds for an answer
        command = [str(TOOLS / "load"), "--port", str(cluster.port), "--shards", str(cluster.shards),
                   "--name", self.name, "--clients", str(max(clients, len(fds)))]
        for option, value in options.items():
            command.append("--" + option.replace("_", "-"))
            if value is not True:
                command.append(str(value))
        for s, tag in fds:
            command += ["--fd", f"{s.fileno()}:{tag}"]
        with open(self.errors_path, "wb") as errors:
            # pylint: disable=consider-using-with
            self.process = subprocess.Popen([*command, *args], stdin=subprocess.PIPE,
                                            stdout=subprocess.PIPE, stderr=errors, text=True,
                                            pass_fds=[s.fileno() for s, _ in fds])
        for s, _ in fds:
            s.close()
        self._reader = threading.Thread(target=self._read, daemon=True)
        self._reader.start()

    def _read(self):
        for line in self.process.stdout:
            word, _, rest = line.partition(" ")
            with self._condition:
                if word.strip() == "running":
                    self._is_running = True
                elif word == "tick":
                    self.ticks.append(json.loads(rest))
                elif word == "report":
                    self.report = json.loads(rest)
                self._condition.notify_all()
        with self._condition:
            self._condition.notify_all()

    def _await(self, what, condition, seconds):
        deadline = time.monotonic() + seconds
        with self._condition:
            while not condition():
                left = deadline - time.monotonic()
                if self.process.poll() is not None and not self._reader.is_alive():
                    raise AssertionError(f"load {self.name} ended: {self.errors()}")
                if left <= 0:
                    raise AssertionError(f"load {self.name}, not within {seconds} s: {what}")
                self._condition.wait(min(left, 0.5))

    def await_running(self, seconds=120.0):
        self._await("running", lambda: self._is_running, seconds)
        self.await_progress()
        return self

    def await_tick(self, seconds=60.0):
        """What the load says from now on."""
        now = time.monotonic()  # older ticks may still be in the pipe
        self._await("a tick", lambda: self.ticks and self.ticks[-1]["at"] > now, seconds)
        return self.ticks[-1]

    def await_progress(self, answers=1, shards=None, tags=None, seconds=60.0):
        """`answers` more, counted from now, on each of the shards (default: all), or on each of the tags."""
        field, which = ("tags", tags) if tags is not None else ("shards", shards)
        begin = list(self.await_tick(seconds)[field])
        which = range(self.cluster.shards) if which is None else which
        self._await(f"{answers} more answers on {field} {list(which)}",
                    lambda: all(self.ticks[-1][field][i] >= begin[i] + answers for i in which), seconds)

    def errors(self):
        return self.errors_path.read_text(errors="replace")

    def stop(self, seconds=120.0):
        """Lets it finish and read everything back; the report."""
        self.process.stdin.close()
        code = self.process.wait(seconds)
        self._reader.join()
        assert code in (0, 1) and self.report is not None, f"load failed ({code}): {self.errors()}"
        return self.report

    def stop_clean(self, seconds=120.0):
        report = self.stop(seconds)
        bad = {what: n for what, n in report["violations"].items() if n}
        assert not bad, f"load {self.name}: {bad}\n{self.errors()}"
        return report

    def abandon(self):
        if self.process.poll() is None:
            self.process.kill()
            self.process.wait()


def victim_pauses(report, kills, margin=0.05):
    """How long the probe of the killed shard waited, per kill; kills: (moment, shard)."""
    return [max([done - max(sent, at) for s, sent, done in report["slow"]
                 if s == shard and sent < at + margin and done > at], default=0.0)
            for at, shard in kills]


def bystander_pauses(report, kills, window=0.2):
    """The longest wait of any other shard's probe around each kill."""
    return [max([done - sent for s, sent, done in report["slow"]
                 if s != shard and done > at and sent < at + window], default=0.0)
            for at, shard in kills]


# ---- RESP by hand --------------------------------------------------------------------------------------


def resp(*words):
    parts = [w if isinstance(w, bytes) else str(w).encode() for w in words]
    return b"*%d\r\n" % len(parts) + b"".join(b"$%d\r\n%s\r\n" % (len(p), p) for p in parts)


def receive(s, enough, seconds=60.0):
    """Bytes until enough(bytes), the end of the connection, or a silence of `seconds`."""
    data = bytearray()
    s.settimeout(seconds)
    with contextlib.suppress(socket.timeout, ConnectionResetError):
        while not enough(data):
            more = s.recv(1 << 16)
            if not more:
                break
            data += more
    return bytes(data)


def receive_line(s, seconds=60.0):
    return receive(s, lambda d: d.endswith(b"\r\n"), seconds)


def is_closed(s, seconds=60.0):
    """Has the server closed this connection? Discards what it still sent."""
    s.settimeout(seconds)
    try:
        while s.recv(1 << 16):
            pass
        return True
    except ConnectionResetError:
        return True
    except socket.timeout:
        return False
