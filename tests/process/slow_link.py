"""A relay that behaves like a long, narrow and lossy network path."""
import contextlib
import queue
import random
import socket
import threading
import time

from cluster import Relay

SEGMENT = 1448
WINDOW = 32 << 10  # that the receiving socket offers; the rest waits at the sender, as it would for a congestion window


class SlowRelay(Relay):
    """Each direction carries `rate` bytes a second, or any amount while that is None. A lost segment arrives one round
    trip late, and holds up those behind it."""

    round_trip, loss, rate = 0.1, 0.01, None

    def __init__(self, target_port):
        super().__init__(target_port)
        self._listener.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, WINDOW)

    def _pump(self, source, sink):
        under_way, losses, free_at = queue.SimpleQueue(), random.Random(1), 0.0
        deliverer = threading.Thread(target=self._deliver, args=(under_way, sink), daemon=True)
        deliverer.start()
        with contextlib.suppress(OSError):
            source.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, WINDOW)
            while self.mode != "cut" and (data := source.recv(4 * SEGMENT if self.rate else WINDOW)):
                now = time.monotonic()
                free_at = max(free_at, now - 0.05) + (len(data) / self.rate if self.rate else 0)
                is_lost = losses.random() > (1 - self.loss) ** (len(data) // SEGMENT + 1)
                under_way.put((max(free_at, now) + self.round_trip * (0.5 + is_lost), data))
                time.sleep(max(0, free_at - now))
        under_way.put(None)
        deliverer.join()

    @staticmethod
    def _deliver(under_way, sink):
        with contextlib.suppress(OSError):
            sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            for due, data in iter(under_way.get, None):
                time.sleep(max(0, due - time.monotonic()))
                sink.sendall(data)
        with contextlib.suppress(OSError):
            sink.shutdown(socket.SHUT_RDWR)
