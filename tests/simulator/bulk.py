"""Large data: what fills the memory before the first round, and bursts that overflow the replication backlog."""
from consistency.outcomes import Error, Unknown

from . import loop, report

FAMILY = "queue:mail"  # the default placement rule keeps all keys with this prefix in one partition
VALUE_BYTES, VALUES_AT_ONCE, BATCHES = 4000, 100, 100  # with its overhead, nine tenths of the tight maxmemory
BURST_VALUE_BYTES, BURST_VALUES = 200000, 40


def _batches(deployment):
    """Yields a prefix and its keys."""
    shape = deployment.setup["fill"]
    for batch in range(BATCHES if shape else 0):
        name = deployment.name(f"page{batch}" if shape == "even" else FAMILY)
        yield name, [name] if shape == "list" else [f"{name}:{batch}:{i}" for i in range(VALUES_AT_ONCE)]


def fill(deployment, rng):
    """A cluster confirms the data on two disks. A cache gets more than fits, in keys that it may evict."""
    mode, value = deployment.mode, rng.randbytes(VALUE_BYTES)
    peers = int(mode.is_cluster)

    def write(link, keys, is_last):
        if len(keys) == 1:
            link("RPUSH", keys[0], *[value] * VALUES_AT_ONCE)
        elif mode.has_wal:
            link.pipeline([("SET", key, value) for key in keys])
        else:
            link.pipeline([("SET", key, value * 2, "EX", 1000000) for key in keys])
        link("WAIT", peers, 20000)
        if is_last and peers and 0 in link("WAITAOF", 1, peers, 20000):
            raise Unknown("unconfirmed")

    for number, (name, keys) in enumerate(_batches(deployment), 1):
        deployment.insist(name, lambda link: write(link, keys, number == BATCHES))


def check_fill(deployment):
    if deployment.setup["fill"] == "list":
        name = deployment.name(FAMILY)
        found = deployment.insist(name, lambda link: link("LLEN", name))
    elif deployment.setup["fill"] and deployment.mode.has_wal:
        found = sum(deployment.insist(name, lambda link: link("EXISTS", *keys)) for name, keys in _batches(deployment))
    else:
        return
    if found != BATCHES * VALUES_AT_ONCE:
        report.abort("confirmed-data", f"{found} of {BATCHES * VALUES_AT_ONCE} durable values remain")


def burst(deployment, nodes, rng):
    name, value = deployment.name(FAMILY), rng.randbytes(BURST_VALUE_BYTES)
    try:
        with deployment.connect(name, nodes) as link:
            for i in range(BURST_VALUES):
                link("SET", f"{name}:scratch", b"%d%s" % (i, value))
                loop.sleep(0.005)
    except Error as error:
        report.log(f"the burst ends: {error}")
