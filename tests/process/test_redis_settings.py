"""Every setting of Redis 8.8 at its extreme values, in a redis.conf and in CONFIG."""
import subprocess
from pathlib import Path

import pytest
import redis
from harness import BIN

LINES = (Path(__file__).parent / "redis_settings.txt").read_text().splitlines()
SETTINGS = {name: values.split("|") for name, values in (line.split(" ", 1) for line in LINES if line[0] != "#")}
# Starting without these would lose data or protection.
REFUSED = {
    "aof-load-truncated no": "would be dropped",
    "aof-timestamp-enabled yes": "set archive",
    "bind-source-addr 127.0.0.1": "would leave from another address",
    "proto-max-bulk-len 9223372036854775807": "needs slab-bytes of at least",
    "propagation-error-behavior panic": "a replica goes on",
    "propagation-error-behavior panic-on-replicas": "a replica goes on",
    "socket-mark-id 4294967295": "Firewall rules would miss",
    "tls-cluster yes": "tls-cert-file and tls-key-file are required",
    "tls-port 65535": "tls-cert-file and tls-key-file are required",
    "tls-replication yes": "tls-cert-file and tls-key-file are required",
    **{f"shutdown-on-{signal} {how}": "would not save as you expect" for signal in ("sigint", "sigterm")
       for how in ("save", "nosave", "now", "force")},
}


def accepted(name):
    return [value for value in SETTINGS[name] if f"{name} {value}" not in REFUSED]


def check(path, lines):
    path.write_text("".join(line + "\n" for line in lines))
    done = subprocess.run([BIN / "bulkheadd", "--check", path], cwd=path.parent, capture_output=True, text=True, timeout=60, check=False)
    return done.returncode, done.stderr


def test_each_value_is_accepted_or_refused_for_a_reason(tmp_path):
    assert len(SETTINGS) == 218
    # Later lines override earlier ones, but each is parsed.
    code, output = check(tmp_path / "c", [f"{name} {value}" for name in SETTINGS for value in accepted(name)])
    assert code == 0, output
    assert "hz 2147483647 is beyond Bulkhead's limit; using 500" in output
    for line, reason in REFUSED.items():
        code, output = check(tmp_path / "c", [line])
        assert code == 78 and reason in output, line


@pytest.mark.parametrize("end", [0, -1])
def test_a_server_runs_with_all_of_them(make_cluster, end):
    chosen = {name: accepted(name)[end] for name in SETTINGS}
    # With these at their other end, no client could write. The harness sets the port.
    chosen.update({"maxclients": SETTINGS["maxclients"][-1], "min-replicas-to-write": "0", "min-slaves-to-write": "0", "port": "0"})
    node = make_cluster(config="".join(f"{name} {value}\n" for name, value in chosen.items()))
    client = node.client()
    assert client.hset("{a}h", "f", 1) == client.sadd("{a}s", 1) == client.zadd("{a}z", {"m": 1}) == client.rpush("{a}l", 1) == 1
    assert client.xadd("{a}x", {"f": 1}) and client.pfadd("{a}p", 1) and client.eval("return redis.call('LLEN', KEYS[1])", 1, "{a}l") == 1
    assert set(SETTINGS) <= set(client.config_get())


def test_config_reads_back_what_has_no_effect(make_cluster):
    node = make_cluster(proxies=2, config="lazyfree-lazy-expire yes\nrepl-diskless-load of-another-version\n")
    client = node.client()
    client.config_set("lazyfree-lazy-eviction", "yes", "repl-backlog-size", "2mb", "slave-priority", 7, "hz", 1000, "socket-mark-id", 0)
    wanted = {"lazyfree-lazy-expire": "yes", "lazyfree-lazy-eviction": "yes", "repl-backlog-size": "2097152", "replica-priority": "7",
              "hz": "500", "repl-diskless-load": "disabled"}
    assert client.config_get(*wanted) == wanted
    for name, value, reason in (("lazyfree-lazy-expire", "maybe", "'yes' or 'no'"), ("aof-load-truncated", "no", "would be dropped")):
        with pytest.raises(redis.ResponseError, match=reason):
            client.config_set(name, value)
    client.config_rewrite()
    assert node.stop() == 0
    node.config = (node.directory / "bulkhead.conf").read_text()
    node.start_again()
    assert node.client().config_get(*wanted) == wanted
