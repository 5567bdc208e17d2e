"""Sets up the cluster of docs/start/PRODUCTION.md on three hosts, and goes through the production checklist.

It runs in namespaces of its own. Only the paths of conf/production.conf are changed: each host has them below its own directory.
"""
import contextlib
import os
import re
import subprocess
import sys
import time
import urllib.request
from pathlib import Path

import redis

import harness
import manual
from applications.hosts import Network
from harness import await_event

PAGE = "PRODUCTION.md#"
KEYS = {f"key:{i}": str(i) for i in range(100)}


class Machine:
    def __init__(self, directory, host, files):
        self.host, self.name = host, f"db-{host.number - 1}"
        self.root = directory / self.name
        for folder in "etc/bulkhead", "var/lib/bulkhead", "var/log/bulkhead", "mnt/backup/bulkhead":
            (self.root / folder).mkdir(parents=True)
        self.data, self.archive = self.root / "var/lib/bulkhead", self.root / "mnt/backup/bulkhead"
        config = (harness.TOP / "conf/production.conf").read_text().replace("= /", f"= {self.root}/")
        for name, text in {"bulkhead.conf": config, **files}.items():
            (self.root / "etc/bulkhead" / name).touch(0o600)
            (self.root / "etc/bulkhead" / name).write_text(text)
        self.process = None

    def start(self, *options):
        named = ["unshare", "--uts", "sh", "-c", 'echo "$0" >/proc/sys/kernel/hostname && exec "$@"', self.name]
        with (self.root / "log").open("a") as log:
            self.process = self.host.Popen([*named, harness.BIN / "bulkheadd", *options], cwd=self.data, stdout=log, stderr=log)

    def ctl(self, *words, check=True):
        process = self.host.Popen([harness.BIN / "bulkheadctl", "--dir", self.data, *map(str, words)], text=True,
                                  stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        output = process.communicate(timeout=120)[0]
        assert process.returncode == 0 or not check, f"{words}: {output}"
        return output if process.returncode == 0 else None

    def get(self, path):
        with contextlib.suppress(OSError):
            return urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"http://{self.host.address}:9121{path}", timeout=30).read()
        return None


def insist(what, call):
    def attempt():
        with contextlib.suppress(redis.ConnectionError, redis.TimeoutError):
            return call()
    return await_event(what, attempt, every=0.1)


def refusal(call):
    try:
        call()
    except redis.RedisError as error:
        return str(error)
    raise AssertionError("it was not refused")


def prepare(directory):
    operator = manual.Operator(directory / "operator")
    operator.follow(PAGE + "make-the-certificates")
    files = {name: (operator.root / name).read_text() for name in ("ca.crt", "server.crt", "server.key")}
    (files["users.acl"],) = (block.text for block in manual.BLOCKS if block.section == PAGE + "choose-the-passwords")
    network = Network(3)
    (directory / "hosts").write_text("".join(f"{host.address} db-{host.number - 1}.example.com db.example.com\n" for host in network))
    subprocess.run(["mount", "--bind", directory / "hosts", "/etc/hosts"], check=True)
    return operator.root, [Machine(directory, host, files) for host in network]


def await_healthy(machines):
    for machine in machines:
        await_event(f"{machine.name} is healthy", lambda m=machine: m.ctl("health", "--strict", check=False) == "ok\n", 120, 0.2)
    (primary,) = await_event("one node is the primary", lambda: [machine for machine in machines if machine.get("/primary") is not None])
    return primary


def main(directory):
    folder, machines = prepare(directory)
    os.chdir(folder)
    for machine in machines:  # as the package does
        machine.start()
        await_event("the standalone node runs", lambda m=machine: m.ctl("health", check=False), every=0.1)
        machine.process.terminate()
        assert machine.process.wait(60) == 0
    for machine in machines:
        machine.start("--config", machine.root / "etc/bulkhead/bulkhead.conf")
    primary = await_healthy(machines)

    (example,) = (block.text for block in manual.BLOCKS if block.section == PAGE + "connect")
    names = {"redis": redis, "password": "APP_PASSWORD"}
    exec(example, names)  # pylint: disable=exec-used
    client = names["client"]
    assert client.mset(KEYS) and client.wait(2, 60000) == 2
    assert "Authentication required" in refusal(redis.Redis("db.example.com", ssl=True, ssl_ca_certs="ca.crt").ping)
    assert refusal(redis.Redis("db.example.com", password="OPERATOR_PASSWORD", socket_timeout=30).ping)
    assert "no permissions" in refusal(client.flushall)
    await_event("the audit log names the client", lambda: '"10.0.0.100:' in (primary.root / "var/log/bulkhead/audit.json").read_text())
    for machine in machines:
        settings = machine.ctl("config", "show")
        assert re.search(r"(?m)^appendfsync .* everysec$", settings) and re.search(r"(?m)^maxmemory-policy .* noeviction$", settings)
        assert machine.ctl("cluster", "status").count(" online") == 2
        assert b"bulkhead_shard_keys" in machine.get("/metrics")
    assert "colocate" not in primary.ctl("hotkeys", "--seconds", 1)

    primary.ctl("cluster", "failover")
    assert insist("the client writes again", lambda: client.set("key:0", 0)) and client.wait(2, 60000) == 2
    assert await_healthy(machines) is not primary

    time.sleep(1)
    moment = int(time.time())
    time.sleep(1)
    assert client.delete(*KEYS) == len(KEYS)
    for machine in machines:
        await_event("the archive has that time", lambda m=machine: float(re.search(
            rb"(?m)^bulkhead_archive_reached_timestamp_seconds (\S+)", m.get("/metrics"))[1]) > moment, every=0.5)
        machine.ctl("verify-backup", "--from", machine.archive)
    for machine in machines:
        machine.ctl("cluster", "restore", "--from", machine.archive, "--to-time", time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(moment)))
    await_healthy(machines)
    assert insist("the client reads again", lambda: client.mget(KEYS)) == [value.encode() for value in KEYS.values()]

    machines[-1].process.terminate()
    assert machines[-1].process.wait(60) == 0 and machines[-1].get("/metrics") is None
    assert insist("the other two serve", lambda: client.set("key:0", 0))


if __name__ == "__main__":
    main(Path(sys.argv[1]))
