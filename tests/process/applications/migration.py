"""The steps of the manual's sections "Move a Sentinel deployment" and "Move back while clients run", in their order."""
import re
import signal
import subprocess

import harness
from harness import await_event

from . import stores
from .stores import PASSWORD, PORT, SENTINEL_PORT, ask


class SentinelService:
    """The address at which the applications look for a Sentinel, like a DNS name or a Kubernetes Service."""

    def __init__(self, directory):
        self.path, self.process = directory / "service.cfg", None

    def point_at(self, store):
        if self.process:
            self.process.kill()
            self.process.wait()
        self.path.write_text("\n".join([
            "listen sentinel", f"bind 127.0.0.1:{SENTINEL_PORT}", *(f"timeout {name} 1h" for name in ("connect", "client", "server")),
            "retries 0", *(f"server s{i} {member.host.address}:{SENTINEL_PORT}" for i, member in enumerate(store)), ""]))
        self.process = subprocess.Popen(["haproxy", "-db", "-n", "200", "-f", self.path])


def follow(section, member, start, **values):
    """Sends the command of the manual's section that starts with these words."""
    pages = "".join((harness.TOP / "docs" / name).read_text("utf-8") for name in ("start/MIGRATION.md", "operate/MOVING-BACK.md"))
    text = pages.split(f"# {section}\n")[1].split("\n#")[0]
    words = re.search(f"`({start}[^`]*)`", text)[1].split()
    reply = ask(member.host, *(values.get(word, word) for word in words))
    assert reply, words
    return reply


def to_bulkhead(old, new, service, await_progress):
    section = "Move a Sentinel deployment"
    source, target = stores.await_settled(old), stores.await_settled(new)
    assert ask(target.host, "FLUSHALL")  # of await_settled()'s probe
    with subprocess.Popen(["env", f"BULKHEAD_PASSWORD={PASSWORD}", harness.BIN / "bulkheadctl", "--dir", target.directory, "import",
                           "--from", f"redis://:{PASSWORD}@{source.host.address}:{PORT}"]) as importer:
        await_event("the import follows", lambda: ask(target.host, "EXISTS", "{app}probe") and ask(source.host, "WAIT", 3, 100) == 3,
                    every=0.05)
        await_progress()
        for member in old:
            member.end("sentinel")
        follow(section, source, "CLIENT PAUSE")
        importer.send_signal(signal.SIGINT)
        assert importer.wait(60) == 0
    for member in old:
        member.end("redis")
    service.point_at(new)


def to_redis(old, new, service, await_progress):
    section = "Move back while clients run"
    source, target = stores.await_settled(old), new[0]
    for member in new:
        member.begin("redis")
    await_event("Redis is up", lambda: ask(target.host, "PING"), every=0.05)
    follow(section, target, "REPLICAOF HOST", HOST=source.host.address, PORT=PORT)
    await_event("Redis follows", lambda: ask(target.host, "INFO", "replication")["master_link_status"] == "up", every=0.05)
    await_progress()
    for member in old:
        follow(section, member, "CLIENT PAUSE")
    await_event("Redis has all writes", lambda: follow(section, source, "INFO replication")["redis_replica0"]["lag_bytes"] == 0)
    assert ask(target.host, "INFO", "stats")["unexpected_error_replies"] == 0
    follow(section, target, "REPLICAOF NO ONE")
    for member in sorted(old, key=lambda member: member is source):
        assert member.stop() == 0
    for member in new:
        member.begin("sentinel")
    service.point_at(new)
