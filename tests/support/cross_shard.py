"""Commands that span shards, and what they cost."""
import re
import shlex

from support.wires import call, connect, run
from wire import Connection

LIBRARY = """#!lua name=groups
redis.register_function('push', function(keys, args) return redis.call('RPUSH', keys[1], args[1]) end)
redis.register_function('push_all', function(keys, args)
  for _, key in ipairs(keys) do redis.call('RPUSH', key, args[1]) end
  return redis.call('LLEN', keys[#keys])
end)
redis.register_function('tell', function(keys, args)
  for i = 1, args[2] do redis.call('PUBLISH', keys[i % #keys + 1], args[1] .. ':' .. i) end
end)
redis.register_function('spin', function() while true do end end)"""
SHARDS = 4
# The supervisor must not replace a process that a test has stopped.
NODE = {"shards": SHARDS, "proxies": 2, "worker_stall_ms": 60000}
KINDS = ("commands", "transactions", "scripts", "blocking")


def start(make_cluster, **settings):
    """Returns the node, a key of each shard, and two connections to one proxy.

    The connections are new, because a slow request would keep the next one out of a group."""
    cluster = make_cluster(**NODE | settings)
    call(connect(cluster, 1)[0][0], "FUNCTION", "LOAD", LIBRARY)
    wire, other = (Connection(0, timeout=60, sock=s) for s in cluster.connect_to_proxies(2)[0])
    return cluster, [cluster.keys_on(shard, 1)[0] for shard in range(cluster.shards)], wire, other


def cost_of(wire, *commands):
    """Returns the replies, the round trips between workers, and the commands that were sent again."""
    def counters():
        fields = dict(line.split(b":", 1) for line in call(wire, "INFO", "everything").split() if b":" in line)
        return int(fields[b"cross_shard_round_trips"]), int(fields[b"commands_sent_again"])

    before = counters()
    replies = run(wire, *commands)
    return replies, *(now - then for now, then in zip(counters(), before))


def cross_shard_counts(client):
    info = client.info("bulkhead")
    return [info[f"cross_shard_{kind}"] for kind in KINDS]


def advised_command(text):
    return shlex.split(re.search(r"^  bulkheadctl (.*)", text, re.M)[1])


def use_cache(client, n):
    """After a write in the same pipeline, MGET goes to the workers."""
    pages = [f"page:{n * 8 + i}" for i in range(8)]
    client.pipeline(transaction=False).set(pages[0], 1).mget(pages).execute()


def transaction(*commands):
    return [("MULTI",), *commands, ("EXEC",)]


def start_two_shards(make_cluster):
    cluster = make_cluster(shards=2, proxies=2, enable_debug_command="yes")
    (wire,), (other,) = connect(cluster, 1)
    return cluster, [cluster.keys_on(shard, 1)[0] for shard in range(2)], wire, other
