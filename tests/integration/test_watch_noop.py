"""Writes that leave a key as it was abort a WATCH exactly when they do in Redis."""
import shlex

import pytest

# Commands that create the watched key k: forms that do not change its value. Key p is on another shard.
FORMS = {
    "PING": """DEL k; UNLINK k; GETDEL k; GETEX k PERSIST; SET k v XX; SETRANGE k 0 ''; EXPIRE k 9; PERSIST k;
        LPUSHX k a; RPUSHX k a; LPOP k; RPOP k; LTRIM k 0 -1; LREM k 0 a; LINSERT k BEFORE a b; LMPOP 1 k LEFT;
        RPOPLPUSH p k; SREM k a; SPOP k; SMOVE p k a; SINTERSTORE k p; SUNIONSTORE k p; SDIFFSTORE k p; HDEL k f;
        ZADD k XX 1 a; ZPOPMIN k; ZMPOP 1 k MIN; ZUNIONSTORE k 1 p; ZINTERSTORE k 1 p; ZDIFFSTORE k 1 p;
        ZRANGESTORE k p 0 -1; SORT p STORE k; BITOP AND k p; BITFIELD k GET u8 0; COPY p k; MOVE k 1; SETBIT k 0 0;
        BITFIELD k SET u8 0 0; APPEND k ''; PFADD k; PFMERGE k;
        XADD k NOMKSTREAM * f v; XTRIM k MAXLEN 0; XDEL k 1; XGROUP CREATE k g $ MKSTREAM; FLUSHDB; SWAPDB 0 1;
        GEOSEARCHSTORE k p FROMLONLAT 0 0 BYRADIUS 1 m; GEORADIUS p 0 0 1 m STORE k; SET k v PXAT 1""",
    "MSET k 1 p 1": """SET k 1; SET k 2 NX; SET k 1 KEEPTTL; SETNX k 2; MSET k 1; MSETNX k 2; GETSET k 1; APPEND k '';
        SETRANGE k 0 ''; SETRANGE k 0 1; INCRBY k 0; DECRBY k 0; INCRBYFLOAT k 0; GETEX k; GETEX k PERSIST; PERSIST k;
        EXPIRE k 9 XX; EXPIRE k 9 GT; RENAME k k; RENAMENX k k; RENAMENX k p; RENAMENX p k; COPY p k; COPY p k REPLACE;
        COPY k p REPLACE; SETBIT k 0 0; SETBIT k 7 1; BITFIELD k SET u8 0 49; BITOP OR k k; SWAPDB 0 0; LPUSH k a""",
    "SET k a": """SETBIT k 0 0; SETBIT k 1 1; SETBIT k 99 0; BITFIELD k; BITFIELD k SET u8 0 97; BITFIELD k INCRBY i8 0 0;
        BITFIELD k OVERFLOW FAIL INCRBY u8 0 255; BITFIELD k SET u8 0 1 SET u8 0 97; BITFIELD k SET u8 8 0;
        BITFIELD k INCRBY u8 0 256; APPEND k ''; SETRANGE k 0 a; INCR k""",
    "SETRANGE k 0 a": "APPEND k ''; SETBIT k 0 0; SETRANGE k 0 a",
    "SET k v EXAT 9999999999": "EXPIREAT k 9999999999; GETEX k EXAT 9999999999; EXPIRE k 9 NX",
    "PFADD k a": "PFADD k; PFADD k a; PFMERGE k; PFMERGE k k; PFMERGE k p; PFMERGE p k; PFCOUNT k; PFCOUNT k p",
    "PFADD k a; PFCOUNT k": "PFCOUNT k; PFMERGE k; PFADD k a",
    "RPUSH k a": """LTRIM k 0 -1; LTRIM k -9 9; LSET k 0 a; LREM k 0 b; LINSERT k BEFORE b c; LPOP k 0; RPOP k 0;
        RPOPLPUSH k k; LMOVE k k LEFT LEFT; BLMOVE k k RIGHT RIGHT 1; LMOVE p k LEFT LEFT; SORT k ALPHA STORE k""",
    "SADD k a; SADD p a": """SADD k a; SREM k b; SPOP k 0; SMOVE k k a; SMOVE k p b; SMOVE p k a; SUNIONSTORE k k;
        SINTERSTORE k k p; SDIFFSTORE k k""",
    "HSET k f 1": """HSET k f 1; HMSET k f 1; HSETNX k f 2; HDEL k g; HINCRBY k f 0; HINCRBYFLOAT k f 0;
        HPERSIST k FIELDS 1 f; HEXPIRE k 9 XX FIELDS 1 f; HEXPIRE k 9 FIELDS 1 g""",
    "ZADD k 1 a": """ZADD k 1 a; ZADD k NX 2 a; ZADD k XX 1 b; ZADD k GT 0 a; ZADD k INCR 0 a; ZADD k 2 a 1 a; ZINCRBY k 0 a;
        ZREM k b; ZPOPMIN k 0; ZPOPMAX k 0; ZREMRANGEBYRANK k 5 6; ZREMRANGEBYSCORE k 5 6; ZREMRANGEBYLEX k [x [y;
        ZUNIONSTORE k 1 k; ZINTERSTORE k 1 k; ZDIFFSTORE k 1 k; ZRANGESTORE k k 0 -1""",
    "XGROUP CREATE k g $ MKSTREAM; XGROUP CREATE p h $ MKSTREAM": "RENAME p k; COPY p k REPLACE",
    "GEOADD k 1 1 a": "GEOADD k 1 1 a; GEOADD k NX 2 2 a; GEORADIUS k 1 1 9 km STORE k",
    "XADD k 1 f v; XADD k 2 f v; XGROUP CREATE k g 0; XREADGROUP GROUP g c COUNT 1 STREAMS k >": """XTRIM k MAXLEN 9;
        XTRIM k MINID 0; XTRIM k MAXLEN ~ 1; XDEL k 9; XSETID k 2; XSETID k 9; XACK k g 9; XACK k g 1; XGROUP CREATE k h 0;
        XGROUP SETID k g 1; XGROUP DESTROY k h; XGROUP DESTROY k g; XGROUP CREATECONSUMER k g c;
        XGROUP CREATECONSUMER k g d; XGROUP DELCONSUMER k g d; XGROUP DELCONSUMER k g c; XCLAIM k g c 0 9; XCLAIM k g d 0 1;
        XAUTOCLAIM k g c 999999 0; XAUTOCLAIM k g d 0 0; XREADGROUP GROUP g c STREAMS k 0; XREADGROUP GROUP g c STREAMS k >""",
}


def aborts_watch(wire, setup, form):
    wire("FLUSHALL")
    for line in setup.split(";"):
        wire(*shlex.split(line))
    wire("WATCH", "k")
    wire.any(*shlex.split(form))
    wire("MULTI")
    return wire("EXEC") != []


@pytest.mark.parametrize("setup", FORMS)
def test_watch_aborts_as_in_redis(node, peer, setup):
    forms = [form.strip() for form in FORMS[setup].split(";")]
    ours, theirs = ({form for form in forms if aborts_watch(wire, setup, form)}
                    for wire in (node.wire(), peer.wire()))
    assert ours == theirs


def test_an_unchanged_field_ttl(node):
    """Redis 7.4's behaviour."""
    setup = "HSET k f 1; HEXPIREAT k 9999999999 FIELDS 1 f"
    assert aborts_watch(node.wire(), setup, "HEXPIREAT k 9999999999 FIELDS 1 f")
    assert not aborts_watch(node.wire(), setup, "HEXPIRE k 9 NX FIELDS 1 f")


def test_a_noop_does_not_hide_an_earlier_write(wire):
    assert aborts_watch(wire, "SET k a", """EVAL "redis.call('SET', 'k', 'b') redis.call('SETBIT', 'k', 0, 0)" 1 k""")
