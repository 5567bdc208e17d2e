"""Exports to an RDB file, and loading one into Redis."""
import contextlib
import os
import shutil
import subprocess

from harness import BIN
from servers import harness
from wire import Closed

LIBRARY = "#!lua name=mine\nredis.register_function('f', function() return 7 end)"


def ctl(node, *words):
    """bulkheadctl export: (exit code, standard output, standard error)."""
    done = subprocess.run([str(harness.BIN / "bulkheadctl"), "--dir", str(node.directory), "export",
                           *[str(w) for w in words]], capture_output=True, timeout=300, check=False)
    return done.returncode, done.stdout, done.stderr.decode()


def load(redis, path):
    """Has redis-server load the file in place of what it holds."""
    shutil.copy(path, redis.directory / "dump.rdb")
    assert redis.wire()("DEBUG", "RELOAD", "NOSAVE") == "OK"


def shutdown(node, *words):
    with contextlib.suppress(Closed):
        node.wire()("SHUTDOWN", *words)
    assert node.process.wait(60) == 0


def contents(node):
    """The digest, and the expiry times, of which it has only the presence."""
    times = {}
    for db in 0, 1:
        client = node.client(db=db)
        for key in client.keys():
            times[db, key] = [client.execute_command("PEXPIRETIME", key)]
            if client.type(key) == "hash":
                fields = sorted(client.hkeys(key))
                times[db, key] += client.execute_command("HPEXPIRETIME", key, "FIELDS", len(fields), *fields)
        client.connection_pool.disconnect()
    return node.client().execute_command("DEBUG", "DIGEST"), times


def run_exporter(directory, *options, **environment):
    """With 32 KiB for data, small values take the paths of large ones."""
    return subprocess.run([BIN / "bulkhead-export", "--memory", "65536", *options, directory], capture_output=True,
                          env={**os.environ, **environment}, timeout=300, check=False)


def loaded(node, path, done):
    assert done.returncode == 0, done.stderr
    path.write_bytes(done.stdout)
    node.ctl("import", "--flush", str(path))
    return contents(node)
