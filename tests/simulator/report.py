"""The log that all processes share, and the violations that a run has found."""
import os

from .world import controls, now

LOG_FD = 2

violations = {}  # the first text of each check


class Abort(Exception):
    """A violation after which the run cannot go on."""


def begin():
    file = os.fstat(LOG_FD)
    controls.log_device, controls.log_inode = file.st_dev, file.st_ino


def log(text):
    os.write(LOG_FD, f"{text}\n".encode())


def log_size():
    return os.fstat(LOG_FD).st_size


def log_bytes_since(position):
    return os.pread(LOG_FD, log_size() - position, position)


def log_since(position):
    return log_bytes_since(position).decode(errors="replace")


def violation(check, text):
    if check not in violations:
        violations[check] = f"at {now():.6f}: {text}"
        log(f"VIOLATION {check}: {text}")


def abort(check, text):
    violation(check, text)
    raise Abort
