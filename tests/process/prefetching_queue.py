"""A job queue under load: a producer, and a consumer that always has pops in flight and replies that it has not read."""
import collections
import contextlib
import itertools
import socket
import threading
import time
from concurrent.futures import ThreadPoolExecutor

from harness import await_event, resp

QUEUE, TAKEN = "{queue}jobs", "{queue}taken"
PREFETCH, BACKLOG, JOB_BYTES, JOB_S = 50, 300, 100, 0.005
TRY_ELSEWHERE = (b"-READONLY", b"-LOADING", b"-NOQUORUM")


class Queue:
    """Runs during a `with` block, on whichever of the nodes takes writes. Afterwards the queue is drained, and every
    acknowledged job must have been received: exactly once, unless `may_repeat`.

    With `keeps_taken` the consumer uses LMOVE, and a job whose reply was lost must be in that second list."""

    def __init__(self, nodes, seconds, may_repeat=False, keeps_taken=False):
        self.nodes, self.seconds, self.may_repeat = nodes, seconds, may_repeat
        self.acknowledged, self.received = set(), collections.Counter()
        self._pop = resp("LMOVE", QUEUE, TAKEN, "LEFT", "RIGHT") if keeps_taken else resp("LPOP", QUEUE)
        self._numbers = itertools.count()
        self._end = threading.Event()
        self._is_empty = True
        self._pool = ThreadPoolExecutor()
        self._clients = []

    def _run(self, session):
        """Tries the nodes in turn, until session() returns True."""
        for node in itertools.cycle(self.nodes):
            with contextlib.suppress(ConnectionError), socket.create_connection(("127.0.0.1", node.port), self.seconds) as s:
                with s.makefile("rb") as replies:
                    if session(s, replies):
                        return
            if self._end.wait(0.05):
                return

    @staticmethod
    def _is_refusal(line):
        assert not line.startswith(b"-") or line.startswith(TRY_ELSEWHERE), line
        return line.startswith(b"-") or not line.endswith(b"\n")

    def _produce(self, s, replies):
        while not self._end.wait(JOB_S * PREFETCH / 4):
            if self._is_empty or len(self.acknowledged) - len(self.received) < BACKLOG:
                jobs = list(itertools.islice(self._numbers, PREFETCH))
                s.sendall(resp("RPUSH", QUEUE, *(str(job).zfill(JOB_BYTES) for job in jobs)))
                if self._is_refusal(replies.readline()):
                    return False
                self.acknowledged.update(jobs)
        return True

    def _consume(self, s, replies):
        s.sendall(self._pop * PREFETCH)
        in_flight, is_refused = PREFETCH, False
        while in_flight > 0:
            line = replies.readline()
            in_flight -= 1
            self._is_empty = line == b"$-1\r\n"
            if self._is_refusal(line):
                is_refused = True
                continue
            if not self._is_empty and (job := replies.read(JOB_BYTES + 2)).endswith(b"\n"):
                self.received[int(job)] += 1
            time.sleep(JOB_S)
            if not is_refused and not self._end.is_set():
                s.sendall(self._pop)
                in_flight += 1
        return not is_refused

    def await_progress(self):
        goal = len(self.received) + PREFETCH
        await_event("jobs are done", lambda: len(self.received) >= goal or any(c.done() and c.result() for c in self._clients),
                    self.seconds)

    def __enter__(self):
        self._clients = [self._pool.submit(self._run, session) for session in (self._produce, self._consume)]
        with contextlib.ExitStack() as on_failure:
            on_failure.callback(self._end.set)
            self.await_progress()
            on_failure.pop_all()
        return self

    def __exit__(self, failure, *_):
        try:
            if not failure:
                self.await_progress()
        finally:
            self._end.set()
            self._pool.shutdown(wait=not failure)
        if not failure:
            self._check()

    def _check(self):
        for client in self._clients:
            client.result()
        running = [node.client() for node in self.nodes if node.is_running()]
        writer = await_event("a node takes writes", lambda: next((c for c in running if c.info("replication")["role"] == "master"), None))
        await_event("the jobs have arrived", lambda: all(c is writer or c.info("replication")["role"] != "master" or
                                                         c.lrange(QUEUE, 0, -1) == writer.lrange(QUEUE, 0, -1) for c in running))
        left, taken, _ = writer.pipeline().lrange(QUEUE, 0, -1).lrange(TAKEN, 0, -1).delete(QUEUE, TAKEN).execute()
        assert writer.wait(len(running) - 1, 50000) >= len(running) - 1
        self.received.update(map(int, left))
        lost = self.acknowledged - set(self.received) - set(map(int, taken))
        repeated = [job for job, count in self.received.items() if count > 1]
        assert not lost, f"{len(lost)} of {len(self.acknowledged)} jobs were lost"
        assert self.may_repeat or not repeated, f"{len(repeated)} jobs were received twice"
        print(f"{len(self.acknowledged)} jobs, {len(repeated)} received twice")
