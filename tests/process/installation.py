"""A private copy of the programs, in which a test replaces some."""
import os
import shutil

from harness import BIN


def install(directory):
    """A copy of the programs that a test may change."""
    directory.mkdir()
    for program in BIN.glob("bulkhead*"):
        if program.is_file() and os.access(program, os.X_OK):
            shutil.copy(program, directory)
    return directory


def replace(path, script):
    """Installs a shell script in place of a program, which stays available to it as $REAL."""
    real = path.with_name(path.name + ".real")
    path.rename(real)
    path.write_text(f"#!/bin/bash\nREAL={real}\n{script}\n")
    path.chmod(0o755)


def restore(path):
    path.with_name(path.name + ".real").rename(path)


def install_with_failing_worker(directory, status, programs=BIN):
    """Returns the path of a file. While that exists, new workers exit with `status`."""
    directory.mkdir()
    shutil.copy(programs / "bulkheadd", directory)
    for program in programs.resolve().glob("bulkhead-*"):
        (directory / program.name).symlink_to(program)
    switch = directory / "workers-fail"
    replace(directory / "bulkhead-worker", f'[ -e {switch} ] && exit {status}\nexec "$REAL" "$@"')
    return switch
