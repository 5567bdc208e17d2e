"""Stopping, killing and restarting the processes of a node."""
import contextlib
import os
import signal

from harness import await_event, children_of, is_alive, process_state
from installation import install_with_failing_worker


def await_state(cluster, shard, state):
    await_event(f"worker {shard} is {state}", lambda: cluster.slot("worker", shard)["state"] == state)


class Outage:
    """A node whose workers can be kept from starting."""

    def __init__(self, make_cluster, tmp_path, **settings):
        programs = tmp_path / "bin"
        self.switch = install_with_failing_worker(programs, 1)
        self.cluster = make_cluster(programs=programs, **settings)
        self.cluster.expect_errors(r"worker \d.*(exit 1|SIGKILL)")

    def begin(self, shard):
        self.switch.touch()
        self.cluster.kill("worker", shard)
        await_state(self.cluster, shard, "backoff")

    def end(self, shard):
        self.switch.unlink(missing_ok=True)
        self.cluster.ctl("restart", "worker", str(shard), check=False)
        self.cluster.await_all_up()


def crash(node):
    node.remember_pids()
    node.process.send_signal(signal.SIGKILL)
    node.process.wait()
    await_event("the children have exited", lambda: not any(map(is_alive, node.known_pids)))


def crash_and_start(node):
    crash(node)
    node.start_again()
    return node.log()


@contextlib.contextmanager
def frozen(pids):
    try:
        for pid in pids:
            os.kill(pid, signal.SIGSTOP)
            await_event("the process is stopped", lambda: process_state(pid) == "T")
        yield
    finally:
        for pid in pids:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGCONT)


def stopped(node, role, index=0):
    return frozen([node.pid(role, index)])


def stopped_worker(node):
    return stopped(node, "worker")


def frozen_workers(nodes):
    """Replicas go on granting the lease, but acknowledge no cut."""
    return frozen([node.pid("worker", 0) for node in nodes])


def restart_with(cluster, settings):
    assert cluster.stop() == 0
    cluster.settings = settings
    cluster.start_again()
    cluster.before = cluster.census()  # with an archiver


def restart(node, **settings):
    assert node.stop() == 0
    node.settings.update(settings)
    node.start_again()


def kill_all(cluster, rng):
    """SIGKILL to the supervisor and all that it has started, in any order, as a control group is killed."""
    supervisor = cluster.process.pid
    os.kill(supervisor, signal.SIGSTOP)  # it must not replace what dies before itself
    await_event("it starts nothing more", lambda: process_state(supervisor) in "TZ")
    victims = [supervisor, *children_of(supervisor)]
    rng.shuffle(victims)
    for pid in victims:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, signal.SIGKILL)
    cluster.process.wait()
    return victims


def kill_everything(cluster):
    """SIGKILL to all processes at once; the supervisor first, so that it restarts nobody."""
    cluster.remember_pids()
    os.kill(cluster.process.pid, signal.SIGSTOP)
    await_event("the supervisor stands still", lambda: process_state(cluster.process.pid) == "T")
    children = children_of(cluster.process.pid)
    for pid in children:
        with contextlib.suppress(ProcessLookupError):  # it has just given way to a successor
            os.kill(pid, signal.SIGKILL)
    await_event("they are dead", lambda: not any(map(is_alive, children)))
    cluster.process.kill()
    cluster.process.wait()


@contextlib.contextmanager
def stopped_pid(pid):
    os.kill(pid, signal.SIGSTOP)
    try:
        # The supervisor may already have killed a proxy that stopped in a publication.
        await_event("it stands still", lambda: process_state(pid) == "T" or not is_alive(pid))
        yield
    finally:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, signal.SIGCONT)
