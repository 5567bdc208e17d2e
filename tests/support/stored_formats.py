"""The data directories of earlier releases in tests/fixtures."""
import subprocess

from harness import TOP

FIXTURES = TOP / "tests/fixtures/v1"


def unpack(name, directory, fixtures=FIXTURES):
    directory.mkdir()
    subprocess.run(["tar", "--no-same-owner", "-xzf", fixtures / f"{name}.tar.gz", "-C", directory], check=True)


def value_of(call, kind, key):
    if kind == "hash":
        return [[field, call("HGET", key, field), call("HPEXPIRETIME", key, "FIELDS", 1, field)]
                for field in sorted(call("HKEYS", key))]
    if kind == "stream":
        return [call("XRANGE", key, "-", "+"), call("XINFO", "GROUPS", key)]
    if kind == "set":
        return sorted(call("SMEMBERS", key))
    if kind == "zset":
        return call("ZRANGE", key, 0, -1, "WITHSCORES")
    return call("LRANGE", key, 0, -1) if kind == "list" else call("GET", key)


def contents(cluster, read=value_of):
    found = {}
    for db in range(16):
        client = cluster.client(db=db, encoding="latin-1")
        client.response_callbacks.clear()
        call = client.execute_command
        for key in call("KEYS", "*"):
            kind = call("TYPE", key)
            found[f"{db}/{key}"] = [kind, call("PEXPIRETIME", key), read(call, kind, key)]
    return found


def libraries(cluster):
    return sorted(library[1] for library in cluster.client().function_list())
