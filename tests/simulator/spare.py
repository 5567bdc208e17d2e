"""A machine on which backups are restored, one at a time."""
import contextlib
import signal

from . import loop, world
from .node import Node

HOST, START_S = 6, 90


class Spare:
    def __init__(self, programs):
        self._node, self._lock, self._hold = Node(HOST, programs, {}), loop.Lock(), contextlib.ExitStack()
        self._hold.enter_context(self._node.held_down())

    def examine(self, install, check):
        """Calls install(node) with an empty disk, starts the server and calls check(connection). Like install(), it returns None or
        the reason of a failure."""
        node = self._node
        with self._lock:
            node.disk.erase()
            if failure := install(node):
                return failure
            self._hold.close()
            if has_started := loop.until(lambda: isinstance(node.ask("DBSIZE"), int), START_S, 0.05):
                with node.connect(30) as link:
                    check(link)
            self._hold.enter_context(node.held_down())
            node.send_signal(signal.SIGKILL)
            loop.until(lambda: not world.processes(HOST), START_S)
            return None if has_started else "no server starts from it"
