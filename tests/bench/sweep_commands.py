"""How the sweep uses each data command of the command table.

A recipe is a list of commands, separated by semicolons, that can be repeated for ever: a command that removes
something is paired with one that adds it. A and B are keys of the recipe's type, and C is a key for results. V is a
value of the row's size, and N is the number in the keys' names. FILLS creates A and B, as K. Every repetition must do
the command's work: a write changes something, and a read finds something (tests/process/test_sweep_recipes.py).
"""
import functools
import re
from pathlib import Path

TABLE = Path(__file__).resolve().parents[2] / "include/bulkhead/command/table.def"
FAR = "4102444800"  # a Unix time, in seconds
ONE_ENTRY = "DEL A; XADD A 1-1 f V"

FILLS = {
    "string": "SET K V",
    "number": "SET K 1",
    "key with a TTL": "SET K V EX 1000",
    "field with a TTL": "HSET K v V n 1; HEXPIRE K 1000 FIELDS 1 v",
    "list": "RPUSH K V " + " ".join(f"e{i}" for i in range(9)),
    "set": "SADD K V K " + " ".join(f"e{i}" for i in range(1, 9)),
    "hash": "HSET K v V n 1 " + " ".join(f"e{i} {i}" for i in range(8)),
    "zset": "ZADD K 20 V 0 K " + " ".join(f"{i} e{i}" for i in range(1, 9)),
    "geo": "GEOADD K " + " ".join(f"13.{i} 52.{i} e{i}" for i in range(10)),
    "hyperloglog": "PFADD K " + " ".join(f"e{i}" for i in range(10)),
    "stream": "XADD K 1-1 f V; XADD K 1-2 f 2; XGROUP CREATE K g 0; XREADGROUP GROUP g c STREAMS K >",
}

# By type. The recipe is for the command that is marked with "!", or else for its first one.
RECIPES = {
    "string": f"""
        SET A V; !APPEND A x | SET A V; !DELEX A | SET A x; !DELIFEQ A x | DIGEST A | GET A | SET A V; !GETDEL A
        GETEX A EX 1000 | GETRANGE A 0 9 | GETSET A V | SET A abcd; SET B bcde; !LCS A B | MGET A B | MSET A V B V
        MSETEX 2 A V B V EX 1000 | DEL A B; !MSETNX A V B V | PSETEX A 1000000 V | SET A V | SETEX A 1000 V
        DEL A; !SETNX A V | SETRANGE A 3 V | STRLEN A | SUBSTR A 0 9
        BITCOUNT A | BITFIELD A INCRBY u8 8 1 | BITFIELD_RO A GET u8 8 | BITOP XOR C A B | BITPOS A 1 | GETBIT A 9
        SETBIT A 9 0; !SETBIT A 9 1
        COPY A C REPLACE | SET A V; !DEL A | DUMP A | EXISTS A B | EXPIRE A 1000 | EXPIREAT A {FAR}
        SET A V; !MOVE A 1; SELECT 1; DEL A; SELECT 0
        OBJECT ENCODING A | OBJECT IDLETIME A | OBJECT REFCOUNT A | EXPIRE A 1000; !PERSIST A
        PEXPIRE A 1000000 | PEXPIREAT A {FAR}000 | RANDOMKEY | SET A V; !RENAME A B
        SET A V; DEL B; !RENAMENX A B | SCAN 0 | TOUCH A B | TYPE A | SET A V; !UNLINK A | DBSIZE
        MEMORY USAGE A""",
    "number": "DECR A | DECRBY A 2 | INCR A | INCRBY A 2 | INCRBYFLOAT A 0.5 | INCREX A",
    "key with a TTL": "EXPIRETIME A | PEXPIRETIME A | PTTL A | TTL A",
    "field with a TTL": "HEXPIRETIME A FIELDS 1 v | HPEXPIRETIME A FIELDS 1 v | HPTTL A FIELDS 1 v | HTTL A FIELDS 1 v",
    "list": """
        RPUSH A V; !BLMOVE A B LEFT RIGHT 1; LPOP B | RPUSH A V; !BLMPOP 1 2 A B LEFT | RPUSH A V; !BLPOP A B 1
        LPUSH A V; !BRPOP A B 1 | LPUSH A V; !BRPOPLPUSH A B 1; RPOP B | LINDEX A 0 | LINSERT A AFTER e8 V; RPOP A
        LLEN A | RPUSH A V; !LMOVE A B LEFT RIGHT; LPOP B | RPUSH A V; !LMPOP 2 A B LEFT | RPUSH A V; !LPOP A
        LPOS A e5 | LPUSH A V; RPOP A | LPUSHX A V; RPOP A | LRANGE A 0 9 | RPUSH A x; !LREM A 1 x | LSET A 0 V
        RPUSH A V; !LTRIM A 1 -1 | LPUSH A V; !RPOP A | LPUSH A V; !RPOPLPUSH A B; RPOP B | RPUSH A V; LPOP A
        RPUSHX A V; LPOP A | SORT A ALPHA STORE C | SORT_RO A ALPHA""",
    "set": """
        SADD A V; SREM A V | SCARD A | SDIFF A B | SDIFFSTORE C A B | SINTER A B | SINTERCARD 2 A B | SINTERSTORE C A B
        SISMEMBER A V | SMEMBERS A | SMISMEMBER A e1 x | SADD A V; !SMOVE A B V | SADD A x; !SPOP A | SRANDMEMBER A
        SADD A V; !SREM A V | SSCAN A 0 | SUNION A B | SUNIONSTORE C A B""",
    "hash": f"""
        HSET A v V; !HDEL A v | HEXISTS A v | HEXPIRE A 1000 FIELDS 1 v | HEXPIREAT A {FAR} FIELDS 1 v
        HGET A v | HGETALL A | HSET A v V; !HGETDEL A FIELDS 1 v | HGETEX A EX 1000 FIELDS 1 v
        HINCRBY A n 1 | HINCRBYFLOAT A n 0.5 | HKEYS A | HLEN A | HMGET A v n | HMSET A v V n 2
        HEXPIRE A 1000 FIELDS 1 v; !HPERSIST A FIELDS 1 v | HPEXPIRE A 1000000 FIELDS 1 v
        HPEXPIREAT A {FAR}000 FIELDS 1 v | HRANDFIELD A | HSCAN A 0
        HSET A v V | HSETEX A EX 1000 FIELDS 1 v V | HDEL A v; !HSETNX A v V | HSTRLEN A v | HVALS A""",
    "zset": """
        ZADD A 30 V; !BZMPOP 1 2 A B MAX | ZADD A 30 V; !BZPOPMAX A B 1 | ZADD A -1 V; !BZPOPMIN A B 1 | ZADD A N V; ZREM A V
        ZCARD A | ZCOUNT A 2 7 | ZDIFF 2 A B | ZDIFFSTORE C 2 A B | ZINCRBY A 1 e3 | ZINTER 2 A B | ZINTERCARD 2 A B
        ZINTERSTORE C 2 A B | ZLEXCOUNT A - + | ZADD A 30 V; !ZMPOP 2 A B MAX | ZMSCORE A e1 x | ZADD A 30 V; !ZPOPMAX A
        ZADD A -1 V; !ZPOPMIN A | ZRANDMEMBER A | ZRANGE A 0 9 | ZRANGEBYLEX A - + | ZRANGEBYSCORE A 0 20
        ZRANGESTORE C A 0 9 | ZRANK A e5 | ZADD A 30 V; !ZREM A V | ZADD A 30 z; !ZREMRANGEBYLEX A [z [z
        ZADD A 30 V; !ZREMRANGEBYRANK A 9 9 | ZADD A 30 V; !ZREMRANGEBYSCORE A 30 30 | ZREVRANGE A 0 9
        ZREVRANGEBYLEX A + - | ZREVRANGEBYSCORE A 20 0 | ZREVRANK A e5 | ZSCAN A 0 | ZSCORE A e5 | ZUNION 2 A B
        ZUNIONSTORE C 2 A B""",
    "geo": """
        GEOADD A 13.5 52.1 x; ZREM A x | GEODIST A e1 e2 | GEOHASH A e1 | GEOPOS A e1 | GEORADIUS A 13.3 52.3 30 km
        GEORADIUS_RO A 13.3 52.3 30 km | GEORADIUSBYMEMBER A e3 30 km | GEORADIUSBYMEMBER_RO A e3 30 km
        GEOSEARCH A FROMMEMBER e3 BYRADIUS 30 km | GEOSEARCHSTORE C A FROMMEMBER e3 BYRADIUS 30 km""",
    "hyperloglog": "DEL A; !PFADD A V | PFCOUNT A B | PFMERGE C A B",
    "stream": f"""
        XCLAIM A g c 0 1-2 FORCE JUSTID; !XACK A g 1-2 | XADD A MAXLEN 10 * f V | XAUTOCLAIM A g d 0 0
        {ONE_ENTRY}; XGROUP CREATE A g 0; XREADGROUP GROUP g c STREAMS A >; !XACKDEL A g IDS 1 1-1
        XCLAIM A g d 0 1-1 | {ONE_ENTRY}; !XDEL A 1-1 | {ONE_ENTRY}; !XDELEX A IDS 1 1-1
        XGROUP CREATECONSUMER A g d; XGROUP DELCONSUMER A g d
        XGROUP CREATECONSUMER A g d; !XGROUP DELCONSUMER A g d | XGROUP CREATE A h 0; XGROUP DESTROY A h
        XGROUP CREATE A h 0; !XGROUP DESTROY A h | XGROUP SETID A g 1-1 | XINFO CONSUMERS A g | XINFO GROUPS A
        XINFO STREAM A | XLEN A | XCLAIM A g c 0 1-2 JUSTID; !XNACK A g FAIL IDS 1 1-2 | XPENDING A g - + 10
        XRANGE A - + | XREAD STREAMS A B 0 0
        XADD A MAXLEN 10 * f V; !XREADGROUP GROUP g c NOACK STREAMS A > | XREVRANGE A + - | XSETID A 1-5
        XADD A * f V; !XTRIM A MAXLEN 2""",
}

LEFT_OUT = {
    "administration, not a load": "debug|diverge debug|populate flushall flushdb swapdb keys lolwut pfdebug function|delete "
                                  "function|flush function|load function|restore xcfgset xidmprecord",
    "needs another server, its payload, or another eviction policy": "migrate restore restore-asking object|freq",
    "the wrappers measure scripts": "eval_ro evalsha_ro fcall_ro",
}


def data_commands() -> list[str]:
    """Returns the names of the table's commands that clients read or write keys with."""
    rows = re.findall(r'^COMMAND\(\w+, "([^"]+)",.*\n(.*)', TABLE.read_text(), re.M)
    return [name for name, flags in rows if re.search(r"CMD_(WRITE|READONLY)\b", flags) and not name.startswith("shard_")]


@functools.cache
def recipes() -> dict[str, tuple[str, list[list[str]]]]:
    """Returns the type and the commands of the recipe for each data command."""
    known = {}
    for kind, text in RECIPES.items():
        for recipe in re.split(r"[|\n]", text.strip()):
            commands = [command.split() for command in recipe.split(";")]
            own = next((command for command in commands if command[0][0] == "!"), commands[0])
            own[0] = own[0].lstrip("!")
            for name in (own[0], "|".join(own[:2])):
                known[name.lower()] = (kind, commands)
    left_out = " ".join(LEFT_OUT.values()).split()
    wanted = [name for name in data_commands() if name not in left_out]
    if missing := [name for name in wanted if name not in known]:
        raise LookupError(f"{__file__} needs a recipe for: {', '.join(missing)}")
    return {name: known[name] for name in wanted}
