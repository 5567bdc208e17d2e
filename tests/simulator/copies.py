"""Checks that all copies of the data agree: the members, an export and the archive. Data is a digest for each key."""
import collections
import contextlib
import re

from consistency.outcomes import Error

from . import health, loop, operations, report, world
from .deployment import RECOVERY_S

KEYS_AT_ONCE = 500


def _digests(link, keys):
    """Leaves out the keys that the node does not hold."""
    slots, data = collections.defaultdict(list), {}
    for key in keys:
        slots[key[:key.find("}") + 1]].append(key)
    for batch in (slot[at:at + KEYS_AT_ONCE] for slot in slots.values() for at in range(0, len(slot), KEYS_AT_ONCE)):
        try:
            data.update(item for item in zip(batch, link("DEBUG", "DIGEST-VALUE", *batch)) if item[1].strip("0"))
        except Error as error:
            if error.code != "MOVED":
                raise
    for key in data:
        if ":stream" in key:  # its digest covers when each consumer was active, which not all copies keep
            data[key] = repr([result.reply for result in link.exchange([("XRANGE", key, "-", "+"), ("XPENDING", key, "g")])])
    return data


def _keys(link):
    """A node that is nearly full has no memory for the reply of KEYS."""
    cursor, keys = link("SCAN", 0, "COUNT", 500)
    while cursor != "0":
        cursor, more = link("SCAN", cursor, "COUNT", 500)
        keys += more
    return sorted(set(keys))


def _read(deployment, nodes):
    """Returns the data of each of these nodes. In cluster mode, only a key's primary lists it."""
    with contextlib.ExitStack() as stack:
        links = {node: stack.enter_context(deployment.reader(node)) for node in deployment.nodes}
        keys = sorted({key for link in links.values() for key in _keys(link)})
        return {node: _digests(links[node], keys) for node in nodes}


def _lasting(data):
    """Without the keys that expire or are written again."""
    return {key: digest for key, digest in data.items()
            if not any(word in key for word in ("expiry", ":lock", ":scratch", ":canary"))}


def _describe(keys):
    return re.sub("x{20,}", "x...", f"{len(keys)} keys, such as {sorted(keys)[:4]}")  # some names are padded


def _differences(copy, data):
    """Returns a text if there are any."""
    keys = {key for key, _ in copy.items() ^ data.items()}
    return keys and (f"it differs from its server in {_describe(keys)}; it lacks {len(data.keys() - copy)}, "
                     f"and has {len(copy.keys() - data)} more")


def _find_nonzero(deployment, fields):
    """Returns a text if some member has such a figure in INFO."""
    for node in deployment.nodes if deployment.mode.is_cluster else []:
        if found := re.search(rf"({fields}):[1-9]\d*", str(node.ask("INFO", "replication"))):
            return f"{node} reports {found[0]}"
    return None


def _compare_members(deployment):
    """Returns the data, or a text about a difference. A node keeps a partition that it no longer serves until its move has ended."""
    if moving := _find_nonzero(deployment, "incoming_partitions|outgoing_partitions"):
        return moving
    holders = collections.defaultdict(list)
    try:
        for node, data in _read(deployment, deployment.nodes).items():
            for item in data.items():
                holders[item].append(node.host)
    except Error as error:
        return f"a node answers {error}"
    if rare := [(key, hosts) for (key, _), hosts in holders.items() if len(hosts) < deployment.mode.copies]:
        return f"too few hosts have the values of {_describe(rare)}"
    return _lasting(dict(holders.keys()))


def await_agreement(deployment):
    end, pause = world.now() + RECOVERY_S, 0.2
    while isinstance(data := _compare_members(deployment), str):
        if world.now() > end:
            report.abort("agreement", data)
        loop.sleep(pause)
        health.await_recovery(deployment)  # a condition can begin after the round, and then names the cause
        pause = min(2 * pause, 15)
    return data


def check_audits(deployment):
    """An audit repairs a divergence, and so hides it from the comparison of the members."""
    if found := _find_nonzero(deployment, "audit_divergences"):
        report.violation("agreement", found)


def check_kept(earlier, data):
    if changed := [key for key, digest in earlier.items() if data.get(key) != digest]:
        report.violation("old-data", f"data of earlier rounds is lost or changed: {_describe(changed)}")


def _compare_follower(deployment, follower):
    """Returns a text about a difference from its master."""
    master = deployment.nodes[0]
    try:
        with deployment.reader(follower) as link:
            copy = _lasting(_digests(link, _keys(link)))
        return _differences(copy, _lasting(_read(deployment, [master])[master]))
    except Error as error:
        return f"a node answers {error}"


def await_followers(deployment):
    for follower in deployment.followers:
        end, pause = world.now() + RECOVERY_S, 0.2
        while difference := _compare_follower(deployment, follower):
            if world.now() > end:
                report.abort("follower", f"{follower}, after {RECOVERY_S} s: {difference}")
            loop.sleep(pause)
            pause = min(2 * pause, 15)


def _check_backup(deployment, check, data, install):
    def compare(link):
        if difference := _differences(_lasting(_digests(link, _keys(link))), data):
            report.violation(check, difference)

    if failure := deployment.spare.examine(install, compare):
        report.abort(check, failure)


def check_backups(deployment, node):
    """Stops the node."""
    data = _lasting(_read(deployment, [node])[node])
    _check_backup(deployment, "export", data, lambda spare: operations.insist(node, "export", spare.disk.path / "dump.rdb"))
    with node.held_down():
        if not node.stop():
            report.abort("operation", f"{node} does not stop")
        if deployment.setup["archive"]:
            _check_backup(deployment, "archive", data, lambda spare: operations.restore_into(spare, deployment.archive_of(node.host)))
