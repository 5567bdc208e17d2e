"""Runs the driver's activities as greenlets on the virtual clock. An exception in any of them ends the run."""
import heapq
import itertools
import os
import select

import greenlet

from .world import controls, library, now

_epoll = select.epoll()
_timers, _order = [], itertools.count()
_handlers = {}
_hub = greenlet.getcurrent()
_statuses = {}


def later(seconds, callback):
    """Returns the timer, whose last element can be set to None to cancel it."""
    timer = [controls.now_ns + max(0, round(seconds * 1e9)), next(_order), callback]
    heapq.heappush(_timers, timer)
    return timer


def watch(fd, events, callback):
    _handlers[fd] = callback
    _epoll.register(fd, events)


def unwatch(fd):
    del _handlers[fd]
    _epoll.unregister(fd)


def sleep(seconds):
    later(seconds, greenlet.getcurrent().switch)
    _hub.switch()


def await_fd(fd, events, seconds):
    """Returns False at the timeout."""
    resume = greenlet.getcurrent().switch
    timer = later(seconds, lambda: resume(False))
    watch(fd, events, lambda: resume(True))
    is_ready = _hub.switch()
    timer[-1] = None
    unwatch(fd)
    return is_ready


def await_exit(pid, seconds):
    """Returns the exit code as subprocess does, or None at the timeout. Also reaps orphans."""
    if pid not in _statuses:
        fd = os.pidfd_open(pid)
        await_fd(fd, select.EPOLLIN, seconds)
        os.close(fd)
    try:
        while (ended := os.waitpid(-1, os.WNOHANG))[0]:
            _statuses[ended[0]] = os.waitstatus_to_exitcode(ended[1])
    except ChildProcessError:
        pass
    return _statuses.get(pid)


def until(condition, seconds, every=0.02):
    """Returns the last value of condition()."""
    end = now() + seconds
    while not (value := condition()) and now() < end:
        sleep(every)
    return value


def start(function, *args):
    activity = greenlet.greenlet(lambda: function(*args), _hub)
    later(0, activity.switch)
    return activity


def join(activities):
    until(lambda: all(activity.dead for activity in activities), float("inf"), 0.01)


class Lock:
    is_held = False

    def __enter__(self):
        until(lambda: not self.is_held, float("inf"))
        self.is_held = True

    def __exit__(self, *_):
        self.is_held = False


def run(function):
    main = start(function)
    while not main.dead:
        if events := _epoll.poll(0, 1):  # one at a time, because a handler can close other descriptors
            _handlers[events[0][0]]()
        elif _timers[0][-1] is None or _timers[0][0] <= controls.now_ns:
            if callback := heapq.heappop(_timers)[-1]:
                callback()
        else:
            library.sim_await_epoll(_epoll.fileno(), _timers[0][0])
