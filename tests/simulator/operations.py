"""The operator's commands of plan.OPERATIONS. Each returns None, or the reason why it has failed."""
import signal

from . import faults, loop, world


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


def export(deployment, node, _):
    deployment.round.exports += 1
    failure = insist(node, "export", world.ROOT / "discarded.rdb")
    deployment.round.exports -= 1
    return failure


def reload(_deployment, node, _):
    return ctl(node, "reload")


def pause_clients(_deployment, node, _, commands, seconds):
    return _command(node, "CLIENT", "PAUSE", int(seconds * 1000), commands)


def switch_wal(_deployment, node, _):
    return (_command(node, "CONFIG", "SET", "appendonly", "yes") or _command(node, "SAVE") or
            _command(node, "CONFIG", "SET", "appendonly", "no"))


def stop(deployment, node, _, seconds):
    with node.held_down():
        has_stopped = node.stop()
        if not has_stopped:
            faults.forget_unsynced(deployment, node)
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
