"""Times during which the machine itself stood still, such as when a hypervisor takes a CPU away."""
import contextlib
import multiprocessing
import os
import time
from multiprocessing.connection import Connection
from typing import Iterator

PERIOD_S = 0.002
Interval = tuple[float, float]


def watch(cpu: int, pipe: Connection) -> None:
    """No ordinary process can delay one with real-time priority. Without that privilege nothing is reported."""
    found: list[Interval] = []
    os.sched_setaffinity(0, {cpu})
    with contextlib.suppress(PermissionError):
        os.sched_setscheduler(0, os.SCHED_FIFO, os.sched_param(1))
        while not pipe.poll():
            due = time.monotonic() + PERIOD_S
            time.sleep(PERIOD_S)
            if (now := time.monotonic()) > due + PERIOD_S:
                found.append((due, now))
    pipe.recv()
    pipe.send(found)


@contextlib.contextmanager
def watching() -> Iterator[list[Interval]]:
    """The list gets the stalls of all CPUs when the block ends."""
    found: list[Interval] = []
    watchers = []
    for cpu in os.sched_getaffinity(0):
        ours, theirs = multiprocessing.Pipe()
        watchers.append((ours, multiprocessing.Process(target=watch, args=(cpu, theirs), daemon=True)))
        watchers[-1][1].start()
    try:
        yield found
    finally:
        for pipe, process in watchers:
            pipe.send(None)
            found += pipe.recv()
            process.join()
        found.sort()


def seconds_without(interval: Interval, stalls: list[Interval]) -> float:
    """The length of the interval, less the time that any of the sorted stalls covers."""
    at, end = interval
    seconds = end - at
    for first, last in stalls:
        first, last = max(first, at), min(last, end)
        if first < last:
            seconds, at = seconds - (last - first), last
    return seconds
