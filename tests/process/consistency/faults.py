"""What happens to the cluster. A fault is a context manager that strikes a node and repairs the damage at its end.

It yields the nodes among which one must go on taking writes, or none if the cluster may stop.
"""
import contextlib
import itertools
import os
import signal
import time

import harness
import resharding
from harness import await_event

fault = contextlib.contextmanager

NETWORK = ["isolate", "mute", "deafen", "split", "bridge", "shatter", "cut_at_random"]
PROCESSES = [f"{verb}_{role}" for verb in ("kill", "stop") for role in ("worker", "proxy", "gossip", "supervisor", "node")] + ["crash_worker"]
DISKS = ["fail_power", "lose_disk", "restore_backup"]
BLACKOUTS = ["kill_all", "fail_all_power"]
SCENARIOS = ["forget_writes", "forget_election", "interrupt_copy"]
PLANNED = ["hand_over", "restart_gossip", "upgrade", "reshard", "restart_all", "replace"]
CLOCKS = ["step_clock"]


def send(pids, number):
    for pid in pids:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, number)


class Faults:
    def __init__(self, nodes, clients, rng):
        self.nodes, self.clients, self.rng = nodes, clients, rng

    def strike(self, name, node):
        verb, _, role = name.partition("_")
        if name in PROCESSES and not hasattr(self, name):
            return getattr(self, f"_{verb}_role")(node, role)
        return getattr(self, name)(node)

    def _others(self, *nodes):
        others = [other for other in self.nodes if other not in nodes]
        return self.rng.sample(others, len(others))

    def _await_writes(self, nodes):
        self.clients.await_writes(20, [node.host.address for node in nodes])

    # -- the network --

    @fault
    def _drop(self, pairs, survivors):
        for source, target in pairs:
            self.nodes.network.drop(source.host, target.host)
        yield survivors
        self.nodes.network.heal()

    def _separate(self, these, those, survivors):
        return self._drop([*itertools.product(these, those), *itertools.product(those, these)], survivors)

    def isolate(self, node):
        return self._separate([node], self._others(node), self._others(node))

    def mute(self, node):
        return self._drop([(node, other) for other in self._others(node)], self._others(node))

    def deafen(self, node):
        return self._drop([(other, node) for other in self._others(node)], self._others(node))

    def split(self, node):
        """The node is in the largest minority."""
        majority = self._others(node)[:len(self.nodes) // 2 + 1]
        return self._separate(self._others(*majority), majority, majority)

    def bridge(self, node):
        """Two majorities have only one node in common, which is not this one."""
        _, *others = self._others(node)
        half = len(self.nodes) // 2
        return self._separate([node, *others[half:]], others[:half], self.nodes)

    def shatter(self, _):
        return self._drop(itertools.permutations(self.nodes, 2), [])

    def cut_at_random(self, _):
        return self._drop([pair for pair in itertools.permutations(self.nodes, 2) if self.rng.random() < 0.3], [])

    # -- processes --

    def _pid(self, node, role):
        return await_event(f"{node} has a {role}", lambda: [pid for (kind, _), pid in node.pids().items() if kind == role], every=0.05)

    @fault
    def _kill_role(self, node, role, number=signal.SIGKILL):
        send([self.rng.choice(self._pid(node, role))], number)
        yield self.nodes

    def crash_worker(self, node):
        """Its shard is reloaded from files."""
        return self._kill_role(node, "worker", signal.SIGILL)

    @fault
    def _stop(self, pids, survivors):
        send(pids, signal.SIGSTOP)
        yield survivors
        send(self.rng.sample(pids, len(pids)), signal.SIGCONT)

    def _stop_role(self, node, role):
        return self._stop([self.rng.choice(self._pid(node, role))], self.nodes if role == "gossip" else [])

    def stop_node(self, node):
        return self._stop(node.all_pids(), self._others(node))

    @fault
    def kill_supervisor(self, node):
        pids = node.all_pids()
        node.process.kill()
        node.process.wait()
        yield self._others(node)
        await_event("its children have ended", lambda: not any(map(harness.is_alive, pids)))
        node.launch()

    @fault
    def _crash(self, victims, damage=lambda node: None):
        send([pid for node in victims for pid in node.all_pids()], signal.SIGSTOP)
        for node in victims:
            node.crash()
            damage(node)
        yield self._others(*victims)
        for node in victims:
            node.launch()

    def kill_node(self, node):
        return self._crash([node])

    def kill_all(self, _):
        return self._crash(self.nodes)

    # -- disks --

    def fail_power(self, node):
        """The largest minority loses the tails of its WALs."""
        return self._crash([node, *self._others(node)][:len(self.nodes) // 2], lambda node: node.disk.fail())

    def fail_all_power(self, _):
        return self._crash(self.nodes, lambda node: node.disk.fail())

    def lose_disk(self, node):
        return self._crash([node], lambda node: node.replace_disk())

    def _back_up(self, node):
        """After a clean shutdown, so that nothing in the backup says that it is old."""
        assert node.stop() == 0
        node.take_backup()
        node.launch()
        self.nodes.await_caught_up(node)

    def restore_backup(self, node):
        if node.backup is None or self.rng.random() < 0.3:
            self._back_up(node)
            self.nodes.await_settled()
            self._await_writes(self.nodes)
        return self._crash([node], lambda node: node.replace_disk(node.backup))

    # -- a node of a bare majority forgets, and then meets only the nodes that were outside it --

    @fault
    def _forget(self, forgetful, outside, how):
        """The nodes outside are cut off already. With the forgetful one they are a majority, which must not take writes."""
        informed = self._others(forgetful, *outside)
        self._await_writes([forgetful, *informed])
        forgetful.crash()
        forgetful.disk.fail() if how == "fail_power" else forgetful.replace_disk(forgetful.backup if how == "restore_backup" else None)
        with self._separate(informed, [forgetful], []):
            for node in outside:
                self.nodes.network.mend(forgetful.host, node.host)
            forgetful.launch()
            yield []

    @fault
    def forget_writes(self, _):
        """Those outside have missed the latest writes. The backup is newer than all that they know."""
        how = self.rng.choice(["lose_disk", "restore_backup"])
        forgetful, *others = self._others(self.nodes.await_settled())
        outside = others[:len(self.nodes) // 2]
        with self._separate(outside, self._others(*outside), []):
            if how == "restore_backup":
                self._back_up(forgetful)
            with self._forget(forgetful, outside, how):
                yield []

    @fault
    def forget_election(self, _):
        """The former primary is among those outside, and was paused while the others elected its successor."""
        former = self.nodes.await_settled()
        forgetful, *others = self._others(former)
        outside = [former, *others][:len(self.nodes) // 2]
        with self._separate(outside, self._others(*outside), []), contextlib.ExitStack() as pause:
            pause.enter_context(self.stop_node(former))
            with self._forget(forgetful, outside, self.rng.choice(DISKS)):
                pause.close()
                yield []

    # -- state sync --

    @fault
    def interrupt_copy(self, _):
        """A replica misses more than the primary's backlog holds, and has begun to copy partitions when a process dies."""
        primary = self.nodes.await_settled()
        replica = self._others(primary)[0]
        keys = [f"ballast{i}" for i in range(self.rng.choice([8, 160]))]  # 160 exceed what a replica holds back
        with self.kill_node(replica):
            for key in keys:
                await_event("the ballast is written", lambda: any(node.ask([("SET", key, "x" * (256 << 10))]) for node in self.nodes), 120)
        self.nodes.await_connected(replica)
        time.sleep(self.rng.random() ** 2)
        with self.strike(self.rng.choice(["kill_worker", "kill_gossip", "kill_node", "fail_power"]), self.rng.choice([primary, replica])):
            yield []
        await_event("the ballast is removed", lambda: any(node.ask([("DEL", *keys)]) for node in self.nodes), 120, every=0.1)

    # -- clocks --

    @fault
    def step_clock(self, node):
        node.shift_clock(self.rng.choice([-1, 1]) * self.rng.choice([1, 5]))
        yield []
        node.shift_clock(0)

    # -- what operators do --

    @fault
    def hand_over(self, node):
        await_event("the handover is done", lambda: node.ctl(  # It is refused during another one.
            "cluster", "failover", "--to", str(self._others(node)[0].node_id), check=False).returncode == 0, every=0.2)
        yield self.nodes

    @fault
    def restart_gossip(self, node):
        node.ctl("restart", "gossip")
        yield self.nodes

    @fault
    def upgrade(self, node):
        node.ctl("upgrade")
        yield self.nodes

    @fault
    def reshard(self, node):
        resharding.reshard(node, self.rng.choice([count for count in range(1, 6) if count != node.shards]))
        yield self.nodes

    @fault
    def restart_all(self, first):
        for node in [first, *self._others(first)]:
            assert node.stop() == 0
            node.launch()
            self.nodes.await_settled()
        yield self.nodes

    @fault
    def replace(self, node):
        """A new node joins, and this one leaves."""
        self.nodes.add()
        self.nodes.await_settled()
        node.ctl("cluster", "leave")
        assert node.stop() == 0
        self.nodes.remove(node)
        self.nodes.former.append(node)
        yield self.nodes
