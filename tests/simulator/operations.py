"""The operator's commands of plan.OPERATIONS. Each returns None, or the reason why it has failed."""
import re
import shutil
import signal

from . import loop, world
from .client import PORT
from .deployment import RECOVERY_S

ARCHIVE_S = 15  # for the archiver's next pass


def ctl(node, *words):
    status, output = node.ctl(*words)
    return f"exit code {status}: {output}" if status else None


def insist(node, *words):
    """Like ctl(), but adds the options that a refusal asks for. Older releases neither need nor know them."""
    failure = ctl(node, *words)
    advised = [option for option in ("--partial", "--accept-data-loss") if option in (failure or "") and option not in words]
    return insist(node, *words, *advised) if advised else failure


def _command(node, *words):
    reply = node.ask(*words, seconds=30)
    return None if reply == "OK" else f"{words}: {reply}"


def restart(_, node, rng, program):
    if program not in ("worker", "proxy"):
        return ctl(node, "restart", program)
    reply = node.ask("CONFIG", "GET", "shards" if program == "worker" else "proxies")
    return ctl(node, "restart", program, rng.randrange(int(reply[1])) if isinstance(reply, list) else 0)


def upgrade(_deployment, node, _):
    return ctl(node, "upgrade")


def reshard(deployment, node, _, shards):
    if node.ask("CONFIG", "GET", "shards") == ["shards", str(shards)]:
        shards += 1
    if deployment.setup["fill"] and ctl(node, "reshard", shards, "--dry-run"):
        return None  # it needs memory for a second copy, and says so beforehand
    return ctl(node, "reshard", shards)


def checkpoint(_deployment, node, _):
    return ctl(node, "checkpoint")


def _check_backup(deployment, source, install):
    """Shows the applications what the backup restores."""
    def check(link):
        for application in deployment.round.applications:
            application.check_backup(link, source)
    return deployment.spare.examine(install, check)


def export(deployment, node, rng):
    def take_file(spare):
        shutil.move(path, spare.disk.path / "dump.rdb")

    path, source = world.ROOT / f"export{rng.getrandbits(32)}.rdb", f"the export of {node} at {world.now():.6f}"
    deployment.round.exports += 1
    failure = insist(node, "export", path)
    deployment.round.exports -= 1
    return failure or _check_backup(deployment, source, take_file)


def restore_into(spare, archive, *options):
    """A node that has lost its disk begins its latest history empty, and that history has to be named."""
    failure = ctl(spare, "restore", "--from", archive, *options)
    latest = re.search(r"history (\d+) was begun", failure or "")
    return ctl(spare, "restore", "--from", archive, "--history", latest[1], *options) if latest else failure


def restore(deployment, node, _, to):
    """Restores the node's archive on another machine, as of the step's beginning or as far as it reaches."""
    node, source = node if node in deployment.nodes else deployment.nodes[0], f"the archive at {world.now():.6f}, restored to {to},"

    def has_passed(second):
        reached = re.search(r"archive_reached_time:(\d+)", str(node.ask("INFO", "persistence")))
        return reached and int(reached[1]) > second

    if to == "time" and not loop.until(lambda: has_passed(0), ARCHIVE_S, 0.5):  # no earlier time can be restored
        return f"the archive has no restore point after {ARCHIVE_S} s"
    clock = node.ask("TIME")
    if not isinstance(clock, list):
        return f"TIME: {clock}"
    if deployment.settings.get("appendfsync") == "no":  # the archive lags by a WAL file
        loop.sleep(1)
        ctl(node, "checkpoint")
    if not loop.until(lambda: has_passed(int(clock[0])), ARCHIVE_S, 0.5):
        return f"the archive is more than {ARCHIVE_S} s behind"
    options = ("--to-time", int(clock[0]) * 1000 + int(clock[1]) // 1000) if to == "time" else ()
    return _check_backup(deployment, source, lambda spare: restore_into(spare, deployment.archive_of(node.host), *options))


def replicaof(deployment, _node, _, seconds):
    """Promotes the follower, which takes a write of its own, and then has it follow again. Its master's data replaces that write."""
    follower, = deployment.followers
    with deployment.operator:
        failure = _command(follower, "REPLICAOF", "NO", "ONE") or _command(follower, "SET", "promoted", 1)
        loop.sleep(seconds)
        has_resumed = loop.until(lambda: str(follower.ask("REPLICAOF", world.address(1), PORT)).startswith("OK"), RECOVERY_S, 0.5)
    return failure or (None if has_resumed else "REPLICAOF is refused")


def reload(_deployment, node, _):
    return ctl(node, "reload")


def pause_clients(_deployment, node, _, commands, seconds):
    return _command(node, "CLIENT", "PAUSE", int(seconds * 1000), commands)


def switch_wal(_deployment, node, _):
    failure = (_command(node, "CONFIG", "SET", "appendonly", "yes") or _command(node, "SAVE") or
               _command(node, "CONFIG", "SET", "appendonly", "no"))
    if failure:  # the WAL may still be on, and exports are refused until its first checkpoint
        loop.until(lambda: not _command(node, "SAVE"), RECOVERY_S, 0.5)
    return failure


def stop(deployment, node, _, seconds):
    with node.held_down():
        has_stopped = node.stop()
        if not has_stopped:
            deployment.round.killed_hosts.add(node.host)
            node.send_signal(signal.SIGKILL)
        loop.sleep(seconds)
    return None if has_stopped else "the server does not stop"


def failover(_deployment, node, _):
    return ctl(node, "cluster", "failover")


def restart_cluster(_deployment, node, _):
    return ctl(node, "cluster", "restart", "--timeout", 20)


def change_password(deployment, node, _, by):
    def edit_files(password):
        for member in deployment.nodes:
            member.configure({"requirepass": password})
        for member in deployment.running:
            ctl(member, "reload")

    def send_command(password):
        if deployment.mode.is_cluster:
            return _command(node, "ACL", "SETUSER", "default", "resetpass", ">" + password)
        return _command(node, "CONFIG", "SET", "requirepass", password) or _command(node, "CONFIG", "REWRITE")

    with deployment.operator:
        return deployment.passwords.change(edit_files if by == "file" else send_command)
