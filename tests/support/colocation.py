"""Data under colocated prefixes, and changes of the placement rule."""
from harness import await_event

WRITES = ("SET @string v EXAT 4000000000", "INCRBY @counter 5", "SETBIT @bits 99 1", "PFADD @hll a b", "RPUSH @list a b c",
          "EXPIREAT @list 4000000000", "SADD @set a b", "ZINCRBY @zset 2 a", "HSET @hash a 1 b 2", "HINCRBY @hash n 3",
          "HEXPIREAT @hash 4000000000 FIELDS 1 a", "XADD @stream 1 f v", "XADD @stream 2 f v", "XGROUP CREATE @stream g 0",
          "XREADGROUP GROUP g c COUNT 1 STREAMS @stream >", "XADD @stream IDMP p 1 * f v", "XGROUP CREATE @empty g 0 MKSTREAM")


def fill(node, *prefixes, db=0):
    """Keys of all types and encodings under each prefix."""
    pipe = node.client(db=db).pipeline(transaction=False)
    for prefix in prefixes:
        for command in WRITES:
            pipe.execute_command(*command.replace("@", prefix).split())
        for command in "RPUSH", "SADD", "HSET", "ZADD":
            pipe.execute_command(command, f"{prefix}large-{command}", *range(1200))
    pipe.execute()


def rule_of(node):
    return node.client().config_get("colocate")["colocate"]


def used_shards(node):
    return [shard for shard in range(node.shards) if node.shard_info(shard)["keys"]]


def await_changed(nodes):
    await_event("the change has ended", lambda: not any("rule-change" in (node.directory / "bulkhead.members").read_text() for node in nodes), every=0.02)


def await_no_rollback(mesh):
    await_event("no state sync runs", lambda: not any((node.directory / f"bulkhead.{name}").stat().st_size for node in mesh for name in ("rollback", "redo")))
