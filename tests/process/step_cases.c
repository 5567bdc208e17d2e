/* What is interrupted: every write command in the forms that take different paths through the
 * store, and the background work. A write command that is not listed runs as its EXAMPLE. */
#include "step.h"

#include <string.h>

#include "../model/examples.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/command/exec.h"
#include "bulkhead/store/arena.h"
#include "bulkhead/store/compact.h"
#include "bulkhead/store/mutate.h"
#include "bulkhead/store/upkeep.h"

const char step_base_setup[] =
	"SET s1 short|SET s2 %60|SET s3 %190|SET s4 %500|SET s5 %5000|SET s6 %20000|"
	"SET n1 41|SET n2 -7|SET f1 3.25|SET t1 %40 PX 1000000|SET t2 %3000 PX 2000000|"
	"SET gone %30 PX 5|SET gone2 %30 PX 6|SET a:0 1|SET a:1 2|SET a:2 3|SET a:3 4|"
	"SET a:4 5|SET a:5 6|SET a:6 7|SET a:7 8|SET a:8 9|SET a:9 9|SET {t}1 %10|"
	"SET {t}2 %10|SET {t}3 %10|SET {t}4 %10|SET {t}5 %10|SET {t}6 %10|SET {t}7 %10|"
	"SET d3 other db:3|SET d3:2 %300 PX 900000 db:3|RPUSH l1 a b c d c e 1 2|"
	"RPUSH l2 %3000 a %3001 b %3002 c %3003 %20|SADD e1 1 2 3 70000|SADD e2 a bc 3 4|"
	"SADD e3 a bc 3 %70 d e f g h i j k l m n o p q|HSET h1 a 1 b 2 c %30 d %20|"
	"HSET h2 a %100 b 7 c 2 d %300 e 5 f 6 g 7|HPEXPIRE h2 900000 FIELDS 2 c d|"
	"HSET h3 a 1 b 2 c 3|HPEXPIRE h3 900000 FIELDS 1 b|HPEXPIRE h3 7 FIELDS 1 a";

static void expire_keys(struct shard *sh)
{
	(void)expire_cycle(sh, 10, 10000000);
}

static void free_lazily(struct shard *sh)
{
	while (lazyfree_step(sh, 10000000))
		;
}

static void evict(struct shard *sh)
{
	sh->policy = EVICT_ALLKEYS_RANDOM;
	sh->maxmemory = arena_used_bytes(sh) - 4000;
	(void)evict_to_limit(sh, 10000000);
}

static void maintain(struct shard *sh)
{
	while (arena_maintain(sh))
		;
}

/* The third value takes the block of the first. The TTL leaves undo records that have to move. */
static void overwrite_and_compact(struct shard *sh)
{
	static const char values[3][1100] = { "first", "second", "third" };
	struct tx_scope scope;
	struct key k;
	key_init(&k, "s5", 2);
	tx_begin(sh);
	tx_scope_begin(sh, &scope);
	for (unsigned i = 0; i < 3; i++) {
		(void)mut_string_set(sh, 0, &k, keyspace_find(sh, 0, &k), values[i],
				     sizeof(values[i]), TTL_NONE);
		if (i != 1)
			continue;
		(void)mut_ttl_set(sh, 0, &k, keyspace_find(sh, 0, &k), INT64_MAX / 2);
		tx_scope_compact(sh, &scope);
	}
	tx_commit(sh);
}

/* A stream whose group has given two of its entries to a consumer. */
#define STREAM \
	"XADD x 1-1 f 1|XADD x 2-1 f 2|XADD x 3-1 f 3|XGROUP CREATE x g 0|" \
	"XREADGROUP GROUP g c COUNT 2 STREAMS x >"

/* What EVAL, SCRIPT LOAD and FUNCTION LOAD store, without the Lua in front of it. */
#define SCRIPTS \
	"shard_script_put eval %300|shard_script_put keep %500|" \
	"shard_function_put %library:a|shard_function_put %library:b"

#define COMMAND_CASE(name, setup, text) \
	{ \
		name, setup, text, NULL, BEFORE_OR_AFTER, false \
	}
#define LONG_CASE(name, setup, text) \
	{ \
		name, setup, text, NULL, BEFORE_OR_AFTER, true \
	}
#define WORK_CASE(name, setup, work, outcome) \
	{ \
		name, setup, NULL, work, outcome, false \
	}

static const struct step_case listed[] = {
	COMMAND_CASE("SET new", "", "SET x v"),
	COMMAND_CASE("SET new, splits a bucket", "SET {t}8 1|SET {t}9 2", "SET {t}a v"),
	COMMAND_CASE("SET new, own block", "", "SET x %900"),
	COMMAND_CASE("SET new, whole chunks", "", "SET x %20000"),
	COMMAND_CASE("SET first key of a database", "", "SET x v db:7"),
	COMMAND_CASE("SET overwrite, same size", "SET x 01234567890123456789",
		     "SET x abcdefghijABCDEFGHIJ"),
	COMMAND_CASE("SET overwrite, embedded to block", "", "SET s1 %700"),
	COMMAND_CASE("SET overwrite, block to embedded", "", "SET s4 tiny"),
	COMMAND_CASE("SET overwrite, chunks to integer", "", "SET s6 12345"),
	COMMAND_CASE("SET with expiry", "", "SET s2 %61 PX 5000"),
	COMMAND_CASE("SET KEEPTTL", "", "SET t1 %39 KEEPTTL"),
	COMMAND_CASE("SET clears expiry", "", "SET t1 v"),
	COMMAND_CASE("SET GET", "", "SET s4 %501 GET"),
	COMMAND_CASE("SET over an expired key", "", "SET gone v"),
	COMMAND_CASE("SETNX", "", "SETNX x %100"),
	COMMAND_CASE("SETEX", "", "SETEX s3 100 %191"),
	COMMAND_CASE("PSETEX", "", "PSETEX x 100000 %300"),
	COMMAND_CASE("GETSET", "", "GETSET t1 %222"),
	COMMAND_CASE("GETDEL", "", "GETDEL s5"),
	COMMAND_CASE("GETEX EX", "", "GETEX s4 EX 100"),
	COMMAND_CASE("GETEX PERSIST", "", "GETEX t2 PERSIST"),
	COMMAND_CASE("APPEND new", "", "APPEND x %50"),
	COMMAND_CASE("APPEND embedded", "", "APPEND s1 %20"),
	COMMAND_CASE("APPEND embedded to block", "", "APPEND s3 %300"),
	COMMAND_CASE("APPEND into spare room", "APPEND s4 %10", "APPEND s4 %10"),
	COMMAND_CASE("APPEND moves the block", "", "APPEND s5 %6000"),
	COMMAND_CASE("APPEND to chunks", "", "APPEND s6 %30000"),
	COMMAND_CASE("APPEND to an integer", "", "APPEND n1 0"),
	COMMAND_CASE("SETRANGE new", "", "SETRANGE x 10 %20"),
	COMMAND_CASE("SETRANGE inside", "", "SETRANGE s4 100 %200"),
	COMMAND_CASE("SETRANGE inside chunks", "", "SETRANGE s6 5000 %300"),
	COMMAND_CASE("SETRANGE grows", "", "SETRANGE s2 200 %100"),
	COMMAND_CASE("SETBIT grows", "", "SETBIT s2 2000 1"),
	COMMAND_CASE("SETBIT inside", "SETBIT s5 7777 0", "SETBIT s5 7777 1"),
	COMMAND_CASE("BITFIELD", "", "BITFIELD s3 SET u8 #300 9 INCRBY i64 5 1 GET u8 0"),
	COMMAND_CASE("BITOP", "", "BITOP OR t2 s4 s5 n1"),
	COMMAND_CASE("BITOP, short result", "", "BITOP NOT s5 n1"),
	COMMAND_CASE("HSET new", "", "HSET x a 1 b %30"),
	COMMAND_CASE("HSET, pack to table", "", "HSET h1 e %100"),
	COMMAND_CASE("HSET in a table", "", "HSET h2 a %90 h 1 c 3 b %2000"),
	COMMAND_CASE("HSET of a field with expiry", "", "HSET h3 b 5"),
	COMMAND_CASE("HMSET", "", "HMSET h1 a %40 z 3"),
	COMMAND_CASE("HSETNX", "", "HSETNX h3 z 1"),
	COMMAND_CASE("HINCRBY", "", "HINCRBY h1 a 1000"),
	COMMAND_CASE("HINCRBYFLOAT", "", "HINCRBYFLOAT h2 b 1.5"),
	COMMAND_CASE("HDEL", "", "HDEL h1 b c"),
	COMMAND_CASE("HDEL in a table", "", "HDEL h2 a c"),
	COMMAND_CASE("HDEL of all", "", "HDEL h1 a b c d"),
	COMMAND_CASE("HGETDEL", "", "HGETDEL h1 FIELDS 2 b c"),
	COMMAND_CASE("HGETEX", "", "HGETEX h2 PX 900000 FIELDS 1 a"),
	COMMAND_CASE("HSETEX", "", "HSETEX h1 PX 900000 FIELDS 2 a 9 z 1"),
	COMMAND_CASE("DELEX", "", "DELEX s1 IFEQ short"),
	COMMAND_CASE("INCREX", "", "INCREX new BYINT 9 UBOUND 5 SATURATE PX 900000"),
	COMMAND_CASE("MSETEX", "", "MSETEX 2 {t}1 new {t}2 %300 PX 900000"),
	COMMAND_CASE("SORT STORE", "", "SORT l1 ALPHA STORE l3"),
	COMMAND_CASE("HEXPIRE, pairs to triples", "", "HEXPIRE h1 100 FIELDS 2 a c"),
	COMMAND_CASE("HPEXPIRE in a table", "", "HPEXPIRE h2 5000 FIELDS 3 a c d"),
	COMMAND_CASE("HEXPIREAT in the past", "", "HEXPIREAT h3 1 FIELDS 2 b c"),
	COMMAND_CASE("HPEXPIREAT", "", "HPEXPIREAT h3 1760000000000 FIELDS 1 c"),
	COMMAND_CASE("HPERSIST", "", "HPERSIST h2 FIELDS 2 c d"),
	COMMAND_CASE("COPY of a table", "", "COPY h2 x"),
	COMMAND_CASE("RESTORE of a hash", "", "RESTORE x 0 %dump:h2"),
	COMMAND_CASE("PFADD new", "", "PFADD x a b c"),
	COMMAND_CASE("PFADD sparse", "PFADD x a b c", "PFADD x d"),
	COMMAND_CASE("PFADD dense", "PFADD x a b c|PFDEBUG todense x", "PFADD x d e"),
	COMMAND_CASE("PFCOUNT stores its result", "PFADD x a b c", "PFCOUNT x"),
	LONG_CASE("PFMERGE", "PFADD x a b|PFADD y c d|PFDEBUG todense y", "PFMERGE x y"),
	LONG_CASE("PFDEBUG", "PFADD x a b", "PFDEBUG todense x"),
	COMMAND_CASE("INCR new", "", "INCR x"),
	COMMAND_CASE("INCR", "", "INCR n1"),
	COMMAND_CASE("INCR with expiry", "SET n3 5 PX 1000000", "INCR n3"),
	COMMAND_CASE("INCRBY", "", "INCRBY n1 1000000000000"),
	COMMAND_CASE("DECR", "", "DECR n2"),
	COMMAND_CASE("INCRBYFLOAT", "", "INCRBYFLOAT f1 1.125"),
	COMMAND_CASE("INCRBYFLOAT new", "", "INCRBYFLOAT x 0.1"),
	COMMAND_CASE("MSET", "", "MSET s1 %30 x %1000 s5 %10 n1 5 y %15000"),
	COMMAND_CASE("MSET, chains buckets", "MSET %pairs:{t}:120", "MSET %pairs:{t}b:20"),
	COMMAND_CASE("MSETNX", "", "MSETNX x %30 y %400 z 1"),
	COMMAND_CASE("DEL", "", "DEL s2"),
	COMMAND_CASE("DEL of chunks", "", "DEL s6"),
	COMMAND_CASE("DEL several", "", "DEL s1 s4 t1 t2 nothing n1"),
	COMMAND_CASE("DEL merges a bucket", "DEL {t}1 {t}2 {t}3 {t}4", "DEL {t}5 {t}6"),
	COMMAND_CASE("DEL, frees chained buckets", "MSET %pairs:{t}:140", "DEL %names:{t}:30"),
	COMMAND_CASE("APPEND in the same chunk", "", "APPEND s6 %9000"),
	COMMAND_CASE("UNLINK", "", "UNLINK s5 t1"),
	COMMAND_CASE("ZADD new", "", "ZADD z 1 a 2 b"),
	COMMAND_CASE("ZADD new, a long member", "", "ZADD z 1 %100 2 b"),
	COMMAND_CASE("ZADD to a pack", "ZADD z 1 a 2 b 3 c", "ZADD z 1.5 x 0 b"),
	COMMAND_CASE("ZADD makes a tree", "ZADD z 1 a 2 b 3 c", "ZADD z 2 %70"),
	COMMAND_CASE("ZADD to a tree", "ZADD z 1 %70 1 a 2 b 3 c", "ZADD z 1.5 x 0 b"),
	COMMAND_CASE("ZINCRBY", "ZADD z 1 a 2 b", "ZINCRBY z 5 a"),
	COMMAND_CASE("ZREM", "ZADD z 1 a 2 b 3 c", "ZREM z b c"),
	COMMAND_CASE("ZREM of the last", "ZADD z 1 %70", "ZREM z %70"),
	COMMAND_CASE("ZREMRANGEBYRANK", "ZADD z 1 %70 2 b 3 c 4 d", "ZREMRANGEBYRANK z 1 2"),
	COMMAND_CASE("ZREMRANGEBYSCORE", "ZADD z 1 a 2 b 3 c 4 d", "ZREMRANGEBYSCORE z 2 3"),
	COMMAND_CASE("ZREMRANGEBYLEX", "ZADD z 0 a 0 b 0 c", "ZREMRANGEBYLEX z [b +"),
	COMMAND_CASE("ZPOPMIN", "ZADD z 1 a 2 b 3 c", "ZPOPMIN z"),
	COMMAND_CASE("ZPOPMAX", "ZADD z 1 %70 2 b 3 c", "ZPOPMAX z 2"),
	COMMAND_CASE("BZPOPMIN", "ZADD z 1 a 2 b 3 c", "BZPOPMIN z 0"),
	COMMAND_CASE("BZPOPMAX", "ZADD z 1 a 2 b 3 c", "BZPOPMAX z 0"),
	COMMAND_CASE("BZMPOP", "ZADD {t}z 1 a 2 b", "BZMPOP 0 2 {t}y {t}z MIN"),
	COMMAND_CASE("ZMPOP", "ZADD {t}z 1 a 2 b", "ZMPOP 2 {t}y {t}z MIN"),
	COMMAND_CASE("ZRANGESTORE", "ZADD {t}z 1 a 2 b", "ZRANGESTORE {t}1 {t}z 0 0"),
	COMMAND_CASE("ZUNIONSTORE", "ZADD {t}z 1 a 2 %70", "ZUNIONSTORE {t}z 2 {t}z {t}z"),
	COMMAND_CASE("ZINTERSTORE", "ZADD {t}z 1 a 2 b", "ZINTERSTORE {t}2 1 {t}z"),
	COMMAND_CASE("ZDIFFSTORE", "ZADD {t}z 1 a 2 b", "ZDIFFSTORE {t}z 2 {t}z {t}z"),
	COMMAND_CASE("GEOADD", "", "GEOADD z 13.361389 38.115556 a 15.087269 37.502669 b"),
	COMMAND_CASE("GEORADIUS", "GEOADD {t}z 13.36 38.11 a",
		     "GEORADIUS {t}z 13 38 100 km STORE {t}1"),
	COMMAND_CASE("GEORADIUSBYMEMBER", "GEOADD {t}z 13.36 38.11 a",
		     "GEORADIUSBYMEMBER {t}z a 100 km STOREDIST {t}1"),
	COMMAND_CASE("GEOSEARCHSTORE", "GEOADD {t}z 13.36 38.11 a",
		     "GEOSEARCHSTORE {t}1 {t}z FROMMEMBER a BYRADIUS 9 km"),
	COMMAND_CASE("EXPIRE", "", "EXPIRE s2 1000"),
	COMMAND_CASE("EXPIRE changed", "", "EXPIRE t1 9999"),
	COMMAND_CASE("EXPIRE in the past", "", "EXPIRE s4 -1"),
	COMMAND_CASE("PEXPIRE", "", "PEXPIRE s5 100000"),
	COMMAND_CASE("EXPIREAT", "", "EXPIREAT s1 1760000000"),
	COMMAND_CASE("PEXPIREAT", "", "PEXPIREAT n1 1760000000000"),
	COMMAND_CASE("PERSIST", "", "PERSIST t2"),
	COMMAND_CASE("RENAME", "", "RENAME s5 x"),
	COMMAND_CASE("RENAME over a key with expiry", "", "RENAME s4 t1"),
	COMMAND_CASE("RENAME moves an expiry", "", "RENAME t2 s6"),
	COMMAND_CASE("RENAMENX", "", "RENAMENX t1 x"),
	COMMAND_CASE("COPY", "", "COPY t2 x"),
	COMMAND_CASE("COPY REPLACE to another database", "", "COPY s5 d3 DB 3 REPLACE"),
	COMMAND_CASE("MOVE", "", "MOVE t2 5"),
	COMMAND_CASE("RESTORE", "", "RESTORE x 0 %dump:s4"),
	COMMAND_CASE("RESTORE-ASKING", "", "RESTORE-ASKING x 0 %dump:s4"),
	COMMAND_CASE("RESTORE REPLACE with expiry", "", "RESTORE s6 100000 %dump:s2 REPLACE"),
	COMMAND_CASE("LPUSH new", "", "LPUSH x a 1 %70"),
	COMMAND_CASE("LPUSH", "", "LPUSH l1 a"),
	COMMAND_CASE("LPUSH, a new node", "", "LPUSH l2 %7000"),
	COMMAND_CASE("LPUSHX, pack to chain", "", "LPUSHX l1 %5000 %5000"),
	COMMAND_CASE("RPUSH, a large value", "", "RPUSH l2 %9000"),
	COMMAND_CASE("RPUSHX", "", "RPUSHX l1 a b c"),
	COMMAND_CASE("LPOP", "", "LPOP l1"),
	COMMAND_CASE("LPOP, chain to pack", "", "LPOP l2 6"),
	COMMAND_CASE("RPOP", "", "RPOP l2"),
	COMMAND_CASE("RPOP, the last one", "RPUSH x a", "RPOP x"),
	COMMAND_CASE("LSET", "", "LSET l1 2 %50"),
	COMMAND_CASE("LSET splits a node", "", "LSET l2 4 %9000"),
	COMMAND_CASE("LINSERT", "", "LINSERT l1 BEFORE c x"),
	COMMAND_CASE("LINSERT splits a node", "LINSERT l2 AFTER %3000 mid",
		     "LINSERT l2 BEFORE mid %4000"),
	COMMAND_CASE("LREM", "", "LREM l1 0 c"),
	COMMAND_CASE("LREM over nodes", "RPUSH l2 c %6000 c %6000 c", "LREM l2 0 c"),
	COMMAND_CASE("LTRIM", "", "LTRIM l2 2 -3"),
	COMMAND_CASE("LTRIM to nothing", "", "LTRIM l2 5 1"),
	COMMAND_CASE("LMOVE", "", "LMOVE l1 l2 LEFT RIGHT"),
	COMMAND_CASE("LMOVE within a list", "", "LMOVE l1 l1 LEFT RIGHT"),
	COMMAND_CASE("RPOPLPUSH", "", "RPOPLPUSH l2 x"),
	COMMAND_CASE("LMPOP", "", "LMPOP 2 x l2 RIGHT COUNT 3"),
	COMMAND_CASE("BLPOP", "", "BLPOP x l1 0"),
	COMMAND_CASE("BRPOP", "", "BRPOP l2 0"),
	COMMAND_CASE("BLMOVE", "", "BLMOVE l1 l2 LEFT RIGHT 0"),
	COMMAND_CASE("BRPOPLPUSH", "", "BRPOPLPUSH l2 x 0"),
	COMMAND_CASE("BLMPOP", "", "BLMPOP 0 2 x l2 RIGHT COUNT 3"),
	COMMAND_CASE("COPY of a list", "", "COPY l2 x"),
	COMMAND_CASE("RESTORE of a list", "", "RESTORE x 0 %dump:l2"),
	COMMAND_CASE("DEL of a list", "", "DEL l2"),
	COMMAND_CASE("XADD new", "", "XADD x 1-1 f v"),
	COMMAND_CASE("XADD into a node", STREAM, "XADD x 5-1 f v"),
	COMMAND_CASE("XADD other names", STREAM, "XADD x 5-1 g %30 h v"),
	COMMAND_CASE("XADD begins a node", STREAM, "XADD x 5-1 f %5000"),
	COMMAND_CASE("XADD MAXLEN", STREAM, "XADD x MAXLEN 2 5-1 f v"),
	COMMAND_CASE("XTRIM in a node", STREAM, "XTRIM x MAXLEN 2"),
	COMMAND_CASE("XTRIM of all", STREAM, "XTRIM x MAXLEN 0"),
	COMMAND_CASE("XDEL", STREAM, "XDEL x 1-1 2-1"),
	COMMAND_CASE("XSETID", STREAM, "XSETID x 9-1 ENTRIESADDED 10 MAXDELETEDID 8-1"),
	COMMAND_CASE("XGROUP CREATE MKSTREAM", "", "XGROUP CREATE x g 0 MKSTREAM"),
	COMMAND_CASE("XGROUP CREATE", STREAM, "XGROUP CREATE x h 1-1"),
	COMMAND_CASE("XGROUP SETID", STREAM, "XGROUP SETID x g 1-1"),
	COMMAND_CASE("XGROUP DESTROY", STREAM, "XGROUP DESTROY x g"),
	COMMAND_CASE("XGROUP CREATECONSUMER", STREAM, "XGROUP CREATECONSUMER x g d"),
	COMMAND_CASE("XGROUP DELCONSUMER", STREAM, "XGROUP DELCONSUMER x g c"),
	COMMAND_CASE("XREADGROUP", STREAM, "XREADGROUP GROUP g c STREAMS x >"),
	COMMAND_CASE("XREADGROUP again", STREAM, "XREADGROUP GROUP g c STREAMS x 0"),
	COMMAND_CASE("XREADGROUP CLAIM", STREAM, "XREADGROUP GROUP g d CLAIM 0 STREAMS x >"),
	COMMAND_CASE("XACKDEL", STREAM, "XACKDEL x g ACKED IDS 2 1-1 2-1"),
	COMMAND_CASE("XDELEX", STREAM, "XDELEX x DELREF IDS 2 1-1 2-1"),
	COMMAND_CASE("XNACK", STREAM "|XREADGROUP GROUP g d COUNT 1 CLAIM 0 STREAMS x >",
		     "XNACK x g FAIL IDS 2 1-1 3-1 FORCE"),
	COMMAND_CASE("XADD IDMP", STREAM "|XCFGSET x IDMP-MAXSIZE 1|XADD x IDMP p 1 * f v",
		     "XADD x IDMP p 2 * f v"),
	COMMAND_CASE("XCFGSET", STREAM "|XIDMPRECORD x p i 1-1", "XCFGSET x IDMP-DURATION 7"),
	COMMAND_CASE("XIDMPRECORD", STREAM, "XIDMPRECORD x p i 1-1"),
	COMMAND_CASE("XACK", STREAM, "XACK x g 1-1 2-1"),
	COMMAND_CASE("XCLAIM", STREAM, "XCLAIM x g d 0 1-1 3-1 FORCE"),
	COMMAND_CASE("XAUTOCLAIM", STREAM "|XDEL x 1-1", "XAUTOCLAIM x g d 0 0"),
	COMMAND_CASE("DEL of a stream", STREAM, "DEL x"),
	COMMAND_CASE("COPY of a stream", STREAM, "COPY x y"),
	COMMAND_CASE("RESTORE of a stream", STREAM, "RESTORE y 0 %dump:x"),
	COMMAND_CASE("SADD new", "", "SADD x 5 -3 5"),
	COMMAND_CASE("SADD, intset", "", "SADD e1 -5 9 5000000000"),
	COMMAND_CASE("SADD, intset to pack", "", "SADD e1 a"),
	COMMAND_CASE("SADD, pack to table", "", "SADD e2 5 %70 x"),
	COMMAND_CASE("SADD, table", "", "SADD e3 r s %300 a"),
	COMMAND_CASE("SREM, intset", "", "SREM e1 2"),
	COMMAND_CASE("SREM, pack", "", "SREM e2 bc 3"),
	COMMAND_CASE("SREM, table", "", "SREM e3 bc q x"),
	COMMAND_CASE("SREM, the last one", "SADD x a", "SREM x a"),
	COMMAND_CASE("SPOP", "SADD x a", "SPOP x"),
	COMMAND_CASE("SPOP all", "", "SPOP e3 100"),
	COMMAND_CASE("SMOVE", "", "SMOVE e3 e1 bc"),
	COMMAND_CASE("SINTERSTORE", "", "SINTERSTORE e1 e2 e3"),
	COMMAND_CASE("SUNIONSTORE", "", "SUNIONSTORE e2 e1 e2 e3"),
	COMMAND_CASE("SDIFFSTORE", "", "SDIFFSTORE s5 e3 e1"),
	COMMAND_CASE("COPY of a set", "", "COPY e3 x"),
	COMMAND_CASE("RESTORE of a set", "", "RESTORE x 0 %dump:e3"),
	COMMAND_CASE("DEL of a set", "", "DEL e3"),
	COMMAND_CASE("DEBUG POPULATE", "", "DEBUG POPULATE 3 p 20"),
	COMMAND_CASE("FLUSHDB", "", "FLUSHDB"),
	COMMAND_CASE("FLUSHDB ASYNC", "", "FLUSHDB ASYNC db:3"),
	COMMAND_CASE("FLUSHALL", "", "FLUSHALL SYNC"),
	COMMAND_CASE("FLUSHALL ASYNC", "", "FLUSHALL ASYNC"),
	COMMAND_CASE("SWAPDB", "", "SWAPDB 0 3"),
	COMMAND_CASE("a text that EVAL brings", SCRIPTS, "shard_script_put eval %900"),
	COMMAND_CASE("a text of EVAL stays", SCRIPTS, "shard_script_put keep %300"),
	COMMAND_CASE("a text of EVAL is used",
		     "shard_script_put eval a|shard_script_put eval b|shard_script_put eval c",
		     "shard_script_put used 86f7e437faa5a7fce15d1ddcb9eaeaea377667b8"),
	COMMAND_CASE("SCRIPT FLUSH", SCRIPTS, "SCRIPT FLUSH"),
	COMMAND_CASE("a library comes", SCRIPTS, "shard_function_put %library:c"),
	COMMAND_CASE("a library is replaced", SCRIPTS, "shard_function_put %library:a"),
	COMMAND_CASE("FUNCTION DELETE", SCRIPTS, "FUNCTION DELETE a"),
	COMMAND_CASE("FUNCTION FLUSH", SCRIPTS, "FUNCTION FLUSH"),
	LONG_CASE("SET 1 MiB", "", "SET x %1048576"),
	LONG_CASE("SET 1 MiB over 2 MiB", "SET x %2097152", "SET x %1048576"),
	LONG_CASE("SET with a key of 70000 bytes", "", "SET %70000 v"),
	LONG_CASE("APPEND to 1 MiB", "SET x %1048576", "APPEND x %100000"),
	LONG_CASE("SETRANGE in 1 MiB", "SET x %1048576", "SETRANGE x 500000 %200000"),
	LONG_CASE("DEL of 2 MiB", "SET x %2097152", "DEL x"),
	WORK_CASE("compaction", "", overwrite_and_compact, BEFORE_OR_AFTER),
	WORK_CASE("expiry", "", expire_keys, FEWER_KEYS),
	WORK_CASE("lazy freeing", "FLUSHALL ASYNC|SET s1 v", free_lazily, SAME_CONTENT),
	WORK_CASE("eviction", "", evict, FEWER_KEYS),
	WORK_CASE("upkeep of the arena", "SET x %300000|DEL x s6", maintain, SAME_CONTENT),
};
enum { LISTED = sizeof(listed) / sizeof(listed[0]) };

struct step_case step_cases[LISTED + COMMAND__COUNT];
size_t step_case_count;

static bool is_listed(const struct command *cmd)
{
	for (size_t i = 0; i < LISTED; i++) {
		if (listed[i].command && example_calls(listed[i].command, cmd))
			return true;
	}
	return false;
}

bool cases_init(const char **ret_missing)
{
	memcpy(step_cases, listed, sizeof(listed));
	step_case_count = LISTED;
	for (uint16_t id = 0; id < COMMAND__COUNT; id++) {
		const struct command *cmd = &command_table[id];
		struct example e;

		/* An internal one runs others, whose arguments no line can hold. DEBUG DIVERGE
		 * is a SET or DEL that only a member of a cluster runs. */
		if ((cmd->flags & (CMD_WRITE | CMD_INTERNAL)) != CMD_WRITE ||
		    !command_handler(id) || id == COMMAND_debug_diverge || is_listed(cmd))
			continue;
		if (!example_of(id, &e)) {
			*ret_missing = cmd->name;
			return false;
		}
		step_cases[step_case_count++] = (struct step_case)COMMAND_CASE(
			cmd->name, mem_strdup(e.setup), mem_strdup(e.command));
	}
	return true;
}
