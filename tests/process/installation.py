"""A private copy of the programs, in which a test replaces some."""
import os
import re
import shutil
import subprocess
import sys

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


def set_constant(path, name, value):
    """Changes a `const volatile uint32_t` in a copy of a program."""
    tables = subprocess.run(["readelf", "-Wls", path], capture_output=True, text=True, check=True).stdout
    address = int(re.search(rf"^ *\d+: (\w+) .* OBJECT .* {name}$", tables, re.M)[1], 16)
    segments = [[int(word, 16) for word in words] for words in re.findall(r"^ *LOAD +(\w+) (\w+) \w+ (\w+)", tables, re.M)]
    with open(path, "r+b") as file:
        file.seek(next(offset + address - start for offset, start, size in segments if start <= address < start + size))
        file.write(value.to_bytes(4, sys.byteorder))


def install_with_failing_worker(directory, status, programs=BIN):
    """Returns the path of a file. While that exists, new workers exit with `status`."""
    directory.mkdir()
    shutil.copy(programs / "bulkheadd", directory)
    for program in programs.resolve().glob("bulkhead-*"):
        (directory / program.name).symlink_to(program)
    switch = directory / "workers-fail"
    replace(directory / "bulkhead-worker", f'[ -e {switch} ] && exit {status}\nexec "$REAL" "$@"')
    return switch
