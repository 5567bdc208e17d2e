"""The faults of plan.FAULTS. Each takes the deployment, a node and a random generator, and returns when the fault is over."""
import contextlib
import signal

from consistency.outcomes import Error

from . import bulk, loop, report, world

SPIN = "local done = os.clock() + ARGV[1] while os.clock() < done do end"


def _choose(node, rng, program):
    pids = [pid for pid in node.pids("" if program in ("any", "all") else program) if pid not in node.pids("bulkheadctl")]
    chosen = pids if program == "all" else rng.sample(pids, min(1, len(pids)))
    report.log(f"the fault strikes the processes {chosen}")
    return chosen


def forget_unsynced(deployment, node):
    if deployment.settings.get("appendfsync") != "always" and not deployment.mode.is_strong:
        deployment.round.forget(node)


def kill(deployment, node, rng, program, times):
    """The process dies in the middle of its work, and its successors possibly in the middle of their recovery."""
    for _ in range(times):
        for pid in _choose(node, rng, program):
            if pid == node.pid:  # its children end with it
                deployment.round.killed_hosts.add(node.host)
            world.library.sim_kill_after(pid, rng.randint(1, 300))
            loop.until(lambda: pid not in world.processes(node.host), 0.1, 0.0005)
            node.send_signal(signal.SIGKILL, [pid])
        loop.sleep(rng.choice([0.0005, 0.02]))


def kill_all(deployment, node, _, seconds, everywhere):
    """As when a container exceeds its memory. The machine stays up, and its kernel keeps the files and closes the connections."""
    with contextlib.ExitStack() as stack:
        for victim in deployment.nodes if everywhere else [node]:
            stack.enter_context(victim.held_down())
            deployment.round.killed_hosts.add(victim.host)
            victim.send_signal(signal.SIGKILL)
        loop.sleep(seconds)


def crash(_, node, rng, program):
    for pid in _choose(node, rng, program):
        report.log(f"SIGSEGV for pid {pid}")
        node.send_signal(signal.SIGSEGV, [pid])


@contextlib.contextmanager
def _paused(node, pids):
    node.send_signal(signal.SIGSTOP, pids)
    yield
    node.send_signal(signal.SIGCONT, pids)


def pause(_, node, rng, program, seconds):
    with _paused(node, _choose(node, rng, program)):
        loop.sleep(seconds)


@contextlib.contextmanager
def switched_off(deployment, node, rng):
    with node.held_down(), deployment.network.isolate(node.host):
        node.send_signal(signal.SIGKILL)
        node.disk.lose_power(rng)
        forget_unsynced(deployment, node)
        yield
        deployment.network.reset(node.host)
        deployment.round.note_return(node)


def power_failure(deployment, node, rng, seconds, everywhere):
    with contextlib.ExitStack() as stack:
        for victim in deployment.nodes if everywhere else [node]:
            stack.enter_context(switched_off(deployment, victim, rng))
        loop.sleep(seconds)


def lose_host(deployment, node, rng, seconds):
    """An empty node replaces it. A round loses only one disk, because confirmed writes are on only two."""
    with switched_off(deployment, node, rng):
        if not deployment.round.has_lost_disk:
            deployment.round.has_lost_disk = True
            deployment.round.forget(node)
            deployment.erase(node)
        loop.sleep(seconds)


def cut(deployment, node, rng, links, seconds):
    peers = [peer.host for peer in deployment.nodes + deployment.followers if peer is not node]
    peers = [rng.choice(peers)] if links == "one" else peers
    incoming, outgoing = [(peer, node.host) for peer in peers], [(node.host, peer) for peer in peers]
    with deployment.network.cut({"incoming": incoming, "outgoing": outgoing}.get(links, incoming + outgoing)):
        loop.sleep(seconds)


def reset_links(deployment, node, _):
    deployment.network.reset(node.host)


def slow_links(deployment, node, _, latency, seconds):
    deployment.network.extra_latency[node.host] = latency
    loop.sleep(seconds)
    deployment.network.extra_latency[node.host] = 0


def fall_behind(deployment, node, rng):
    with _paused(node, node.pids()):
        bulk.burst(deployment, [peer for peer in deployment.running if peer is not node], rng)


def full_disk(_deployment, node, _, seconds):
    with node.disk.full():
        loop.sleep(seconds)


def stalled_disk(_deployment, node, _, seconds):
    node.machine.disk_stalled_until_ns = world.controls.now_ns + int(seconds * 1e9)
    loop.sleep(seconds)


def step_clock(_deployment, node, _, by, seconds):
    node.machine.wall_offset_ns += int(by * 1e9)
    loop.sleep(seconds)
    node.machine.wall_offset_ns -= int(by * 1e9)


def slow_script(_, node, rng, seconds):
    node.ask("EVAL", SPIN, 1, f"slow{rng.randrange(100)}", seconds, seconds=60)


def slow_read(deployment, node, rng, shards, seconds):
    """A report, which is sent to a replica because it is slow. In cluster mode its keys have one slot."""
    name = deployment.name(bulk.FAMILY)
    keys = [name] if deployment.mode.redirects else [f"slow{i}" for i in rng.sample(range(100), 1 if shards == "one" else 20)]
    with contextlib.suppress(Error), deployment.reader(node) as link:
        link.takes_any_error = True
        link("EVAL_RO", SPIN, len(keys), *keys, seconds)
