#include "commands.h"

#include <stdio.h>
#include <string.h>

#include "bulkhead/command/modules.h"
#include "bulkhead/resp/writer.h"
#include "bulkhead/store/keyspace.h"
#include "types/stream/store/stream.h"
#include "examples.h"

/* Forms of the commands. One that is not listed runs as its EXAMPLE, with random keys and values.
 *
 * Words of a shape. Single letters are made up at random, everything else stands for itself:
 *   k key   v value   b long value   i integer   f decimal   o offset   d database
 *   l key, mostly of a list   x index, from either end
 *   X key of a stream   G group   C consumer   I id of a stream's entry
 *   h key, mostly of a hash   n field of a hash   e key, mostly of a set   j member of few
 *   z key of a sorted set   y member   w score
 *   p payload of DUMP   s m seconds and milliseconds from now   S M the same as a point in time */
static const struct shapes all_shapes[] = {
	{ COMMAND_append, { "append k v", "append k b" } },
	{ COMMAND_bitfield,
	  { "bitfield k set u8 o i", "bitfield k overflow sat incrby i16 o i get u4 o",
	    "bitfield k overflow fail set u2 o i incrby i64 o i", "bitfield k get u8 o" } },
	{ COMMAND_bitop,
	  { "bitop and k k k", "bitop or k k k k", "bitop xor k k k", "bitop not k k" } },
	{ COMMAND_copy,
	  { "copy k k", "copy k k replace", "copy k k db d", "copy k k db d replace",
	    "copy X k replace" } },
	{ COMMAND_decr, { "decr k" } },
	{ COMMAND_decrby, { "decrby k i" } },
	{ COMMAND_del, { "del k", "del k k k" } },
	{ COMMAND_delex, { "delex k", "delex k ifeq v", "delex k ifne v" } },
	{ COMMAND_delifeq, { "delifeq k v" } },
	{ COMMAND_increx,
	  { "increx k", "increx k byint 7 ubound 9 saturate px 900000 enx",
	    "increx k byfloat 0.5 persist" } },
	{ COMMAND_expire,
	  { "expire k s", "expire k s nx", "expire k s xx", "expire k s gt", "expire k s lt" } },
	{ COMMAND_expireat, { "expireat k S", "expireat k S nx", "expireat k S lt" } },
	{ COMMAND_flushall, { "flushall", "flushall async" } },
	{ COMMAND_flushdb, { "flushdb", "flushdb sync" } },
	{ COMMAND_getdel, { "getdel k" } },
	{ COMMAND_getex,
	  { "getex k", "getex k ex s", "getex k px m", "getex k persist", "getex k pxat M" } },
	{ COMMAND_getset, { "getset k v" } },
	{ COMMAND_hdel, { "hdel h n", "hdel h n n n" } },
	{ COMMAND_hexpire,
	  { "hexpire h s fields 1 n", "hexpire h s nx fields 2 n n", "hexpire h s gt fields 1 n",
	    "hexpire h s lt fields 1 n" } },
	{ COMMAND_hexpireat, { "hexpireat h S fields 1 n", "hexpireat h S xx fields 2 n n" } },
	{ COMMAND_hgetdel, { "hgetdel h fields 1 n", "hgetdel h fields 3 n n n" } },
	{ COMMAND_hgetex,
	  { "hgetex h fields 1 n", "hgetex h ex s fields 2 n n", "hgetex h pxat M fields 1 n",
	    "hgetex h persist fields 2 n n", "hgetex h px 0 fields 1 n" } },
	{ COMMAND_hincrby, { "hincrby h n i", "hincrby h n 7" } },
	{ COMMAND_hincrbyfloat, { "hincrbyfloat h n f" } },
	{ COMMAND_hmset, { "hmset h n v", "hmset h n v n b" } },
	{ COMMAND_hpersist, { "hpersist h fields 1 n", "hpersist h fields 3 n n n" } },
	{ COMMAND_hpexpire, { "hpexpire h m fields 1 n", "hpexpire h m xx fields 2 n n" } },
	{ COMMAND_hpexpireat, { "hpexpireat h M fields 1 n", "hpexpireat h M lt fields 1 n" } },
	{ COMMAND_hset, { "hset h n v", "hset h n b", "hset h n i n v n 3", "hset h n 12" } },
	{ COMMAND_hsetex,
	  { "hsetex h fields 1 n v", "hsetex h px m fields 2 n v n i", "hsetex h fnx fields 1 n b",
	    "hsetex h fxx keepttl fields 1 n v", "hsetex h exat S fields 1 n v",
	    "hsetex h keepttl fields 2 n v n v" } },
	{ COMMAND_hsetnx, { "hsetnx h n v" } },
	{ COMMAND_incr, { "incr k" } },
	{ COMMAND_incrby, { "incrby k i" } },
	{ COMMAND_incrbyfloat, { "incrbyfloat k f" } },
	{ COMMAND_linsert,
	  { "linsert l before 1 v", "linsert l after 1 v", "linsert l after 1 b" } },
	{ COMMAND_blmove, { "blmove l l left right 0", "blmove l l right left 0" } },
	{ COMMAND_blmpop, { "blmpop 0 1 l left", "blmpop 0 2 l l right count 3" } },
	{ COMMAND_blpop, { "blpop l 0", "blpop l l 0" } },
	{ COMMAND_brpop, { "brpop l 0", "brpop l l 0" } },
	{ COMMAND_brpoplpush, { "brpoplpush l l 0" } },
	{ COMMAND_bzmpop, { "bzmpop 0 2 z z min", "bzmpop 0 1 z max count 2" } },
	{ COMMAND_bzpopmax, { "bzpopmax z 0", "bzpopmax z z 0" } },
	{ COMMAND_bzpopmin, { "bzpopmin z 0", "bzpopmin z z 0" } },
	{ COMMAND_lmove,
	  { "lmove l l left left", "lmove l l left right", "lmove l l right left",
	    "lmove l l right right" } },
	{ COMMAND_lmpop, { "lmpop 1 l left", "lmpop 3 l l l right count 3" } },
	{ COMMAND_lpop, { "lpop l", "lpop l 2", "lpop l 0" } },
	{ COMMAND_lpush, { "lpush l v", "lpush l 1 v b", "lpush l b b b b b b" } },
	{ COMMAND_lpushx, { "lpushx l v", "lpushx l 1 i" } },
	{ COMMAND_lrem, { "lrem l 0 1", "lrem l 1 1", "lrem l -2 1", "lrem l 0 v" } },
	{ COMMAND_lset, { "lset l x v", "lset l x b", "lset l x 1" } },
	{ COMMAND_ltrim, { "ltrim l x -1", "ltrim l 0 x", "ltrim l x x", "ltrim l 1 -2" } },
	{ COMMAND_move, { "move k d" } },
	{ COMMAND_mset, { "mset k v", "mset k v k b k i" } },
	{ COMMAND_msetex,
	  { "msetex 1 k v", "msetex 2 k v k i px m", "msetex 1 k b nx exat S",
	    "msetex 2 k v k v xx keepttl" } },
	{ COMMAND_msetnx, { "msetnx k v", "msetnx k v k v" } },
	{ COMMAND_persist, { "persist k" } },
	{ COMMAND_pexpire, { "pexpire k m", "pexpire k m gt", "pexpire k m xx" } },
	{ COMMAND_pexpireat, { "pexpireat k M", "pexpireat k M lt" } },
	{ COMMAND_pfadd, { "pfadd k", "pfadd k v", "pfadd k v b v i v", "pfadd k o o o o o o o" } },
	{ COMMAND_pfdebug, { "pfdebug todense k", "pfdebug getreg k", "pfdebug decode k" } },
	{ COMMAND_pfmerge, { "pfmerge k k", "pfmerge k", "pfmerge k k k" } },
	{ COMMAND_psetex, { "psetex k m v" } },
	{ COMMAND_rename, { "rename k k", "rename k k", "rename X X" } },
	{ COMMAND_renamenx, { "renamenx k k" } },
	{ COMMAND_restore_asking, { "restore-asking k 0 p replace" } },
	{ COMMAND_restore,
	  { "restore k 0 p", "restore k 0 p replace", "restore k m p replace",
	    "restore k M p replace absttl", "restore k 0 p replace idletime 5",
	    "restore X 0 p replace" } },
	{ COMMAND_rpop, { "rpop l", "rpop l 3" } },
	{ COMMAND_rpoplpush, { "rpoplpush l l" } },
	{ COMMAND_rpush, { "rpush l v", "rpush l v 1 b", "rpush l b b b b b b" } },
	{ COMMAND_rpushx, { "rpushx l v", "rpushx l 1 b" } },
	{ COMMAND_sadd, { "sadd e j", "sadd e j j j", "sadd e i 1 2 3 4 5 6 7 j b" } },
	{ COMMAND_sdiffstore, { "sdiffstore e e", "sdiffstore e e e e" } },
	{ COMMAND_set,
	  { "set k v", "set k b", "set k v nx", "set k v xx", "set k v ifne v get", "set k v ex s",
	    "set k v px m", "set k v exat S", "set k v pxat M", "set k v keepttl",
	    "set k b xx get keepttl", "set k i nx px m" } },
	{ COMMAND_setbit, { "setbit k o 1", "setbit k o 0" } },
	{ COMMAND_setex, { "setex k s v" } },
	{ COMMAND_setnx, { "setnx k v" } },
	{ COMMAND_setrange, { "setrange k o v", "setrange k o b" } },
	{ COMMAND_sinterstore, { "sinterstore e e", "sinterstore e e e" } },
	{ COMMAND_smove, { "smove e e j", "smove e e 1" } },
	{ COMMAND_sort,
	  { "sort l alpha store l", "sort l by nosort store l", "sort e alpha limit 0 5 store l",
	    "sort z by nosort desc get # get k* store l", "sort l store k",
	    "sort e by nosort get h*->n alpha store l", "sort l alpha desc" } },
	{ COMMAND_spop, { "spop e", "spop e 3", "spop e 1000" } },
	{ COMMAND_srem, { "srem e j", "srem e j j 1 2 3" } },
	{ COMMAND_sunionstore, { "sunionstore e e", "sunionstore e e e" } },
	{ COMMAND_swapdb, { "swapdb d d" } },
	{ COMMAND_unlink, { "unlink k", "unlink k k" } },
	{ COMMAND_function_delete, { "function delete K" } },
	{ COMMAND_function_dump, { "function dump" } },
	{ COMMAND_function_flush, { "function flush", "function flush async" } },
	{ COMMAND_function_list, { "function list", "function list withcode" } },
	{ COMMAND_geoadd, { "geoadd z w w y", "geoadd z ch 13.5 38.1 y 2.25 48.5 y" } },
	{ COMMAND_georadius, { "georadius z 13 38 300 km store z", "georadius z 13 38 300 km" } },
	{ COMMAND_georadiusbymember, { "georadiusbymember z y 90 km storedist z" } },
	{ COMMAND_geosearchstore,
	  { "geosearchstore z z frommember y bybox 900 900 km",
	    "geosearchstore z z fromlonlat 13 38 byradius 500 km storedist" } },
	{ COMMAND_zadd,
	  { "zadd z w y", "zadd z w y w y w y", "zadd z nx w y w y", "zadd z xx ch w y",
	    "zadd z gt w y", "zadd z incr w y", "zadd z w b", "zadd z lt w y w y" } },
	{ COMMAND_zdiffstore, { "zdiffstore z 2 z z" } },
	{ COMMAND_zincrby, { "zincrby z w y" } },
	{ COMMAND_zinterstore, { "zinterstore z 2 z z", "zinterstore z 1 z weights w" } },
	{ COMMAND_zmpop, { "zmpop 2 z z min", "zmpop 1 z max count 2" } },
	{ COMMAND_zpopmax, { "zpopmax z", "zpopmax z 3" } },
	{ COMMAND_zpopmin, { "zpopmin z", "zpopmin z 2" } },
	{ COMMAND_zrangestore, { "zrangestore z z 0 5", "zrangestore z z -inf w byscore" } },
	{ COMMAND_zrem, { "zrem z y", "zrem z y y y" } },
	{ COMMAND_zremrangebylex, { "zremrangebylex z [m2 (m4" } },
	{ COMMAND_zremrangebyrank, { "zremrangebyrank z 1 2", "zremrangebyrank z -2 -1" } },
	{ COMMAND_zremrangebyscore, { "zremrangebyscore z w (3" } },
	{ COMMAND_zunionstore,
	  { "zunionstore z 2 z z", "zunionstore k 2 z z weights w 2 aggregate max" } },
	{ COMMAND_xack, { "xack X G I", "xack X G I I I", "xack X G 1-1 1-2 2-3" } },
	{ COMMAND_xackdel,
	  { "xackdel X G ids 2 I I", "xackdel X G acked ids 2 1-1 1-2",
	    "xackdel X G delref ids 2 1-1 I" } },
	{ COMMAND_xcfgset,
	  { "xcfgset X idmp-maxsize 1", "xcfgset X idmp-duration 1 idmp-maxsize 2" } },
	{ COMMAND_xdelex,
	  { "xdelex X ids 1 I", "xdelex X acked ids 3 1-1 1-2 I", "xdelex X delref ids 2 1-1 I" } },
	{ COMMAND_xidmprecord, { "xidmprecord X C G I", "xidmprecord X C G 1-1" } },
	{ COMMAND_xnack,
	  { "xnack X G silent ids 2 1-1 I", "xnack X G fatal ids 3 I I 1-2 force" } },
	{ COMMAND_xadd,
	  { "xadd X * f v", "xadd k * f v", "xadd X * f v g i", "xadd X * v v", "xadd X I f b",
	    "xadd X 1-* f v", "xadd X maxlen 5 * f v", "xadd X minid I * f v",
	    "xadd X idmp C G * f v", "xadd X idmpauto C * f v", "xadd X nomkstream * f v g v",
	    "xadd X maxlen ~ 3 limit 2 * g v f v" } },
	{ COMMAND_xautoclaim, { "xautoclaim X G C 0 0", "xautoclaim X G C 50 I count 2 justid" } },
	{ COMMAND_xclaim,
	  { "xclaim X G C 0 I I", "xclaim X G C 0 I force justid", "xclaim X G C 90 I idle 5 force",
	    "xclaim X G C 0 I retrycount 7 lastid I", "xclaim X G C 0 1-1 1-2 2-2 force" } },
	{ COMMAND_xdel, { "xdel X I", "xdel X I I I", "xdel X 1-1 1-2 2-3" } },
	{ COMMAND_xgroup_create,
	  { "xgroup create X G 0", "xgroup create X G $ mkstream",
	    "xgroup create X G I entriesread 3 mkstream" } },
	{ COMMAND_xgroup_createconsumer, { "xgroup createconsumer X G C" } },
	{ COMMAND_xgroup_delconsumer, { "xgroup delconsumer X G C" } },
	{ COMMAND_xgroup_destroy, { "xgroup destroy X g1" } },
	{ COMMAND_xgroup_setid, { "xgroup setid X G 0", "xgroup setid X G I entriesread 2" } },
	{ COMMAND_xreadgroup,
	  { "xreadgroup group G C streams X >", "xreadgroup group G C count 2 streams X >",
	    "xreadgroup group G C noack streams X >", "xreadgroup group G C streams X 0",
	    "xreadgroup group G C count 1 streams X X > I",
	    "xreadgroup group G C claim 0 count 2 streams X >" } },
	{ COMMAND_xsetid,
	  { "xsetid X I", "xsetid X I entriesadded 9 maxdeletedid I", "xsetid X 1-9" } },
	{ COMMAND_xtrim,
	  { "xtrim X maxlen 3", "xtrim X minid I", "xtrim X maxlen ~ 0", "xtrim X maxlen 0",
	    "xtrim X acked maxlen 0", "xtrim X delref minid I" } },
	/* readers */
	{ COMMAND_geodist, { "geodist z y y km" } },
	{ COMMAND_geohash, { "geohash z y" } },
	{ COMMAND_geopos, { "geopos z y y" } },
	{ COMMAND_georadius_ro, { "georadius_ro z 13 38 300 km withdist" } },
	{ COMMAND_georadiusbymember_ro, { "georadiusbymember_ro z y 90 km" } },
	{ COMMAND_geosearch, { "geosearch z fromlonlat 13 38 byradius 500 km asc" } },
	{ COMMAND_zcard, { "zcard z" } },
	{ COMMAND_zcount, { "zcount z -inf w" } },
	{ COMMAND_zdiff, { "zdiff 2 z z withscores" } },
	{ COMMAND_zinter, { "zinter 2 z z" } },
	{ COMMAND_zintercard, { "zintercard 2 z z limit 3" } },
	{ COMMAND_zlexcount, { "zlexcount z - +" } },
	{ COMMAND_zmscore, { "zmscore z y y" } },
	{ COMMAND_zrandmember, { "zrandmember z", "zrandmember z -5 withscores" } },
	{ COMMAND_zrange, { "zrange z 0 -1 withscores", "zrange z w +inf byscore" } },
	{ COMMAND_zrangebylex, { "zrangebylex z - +" } },
	{ COMMAND_zrangebyscore, { "zrangebyscore z -inf w limit 1 2" } },
	{ COMMAND_zrank, { "zrank z y", "zrank z y withscore" } },
	{ COMMAND_zrevrange, { "zrevrange z 0 -1" } },
	{ COMMAND_zrevrangebylex, { "zrevrangebylex z + -" } },
	{ COMMAND_zrevrangebyscore, { "zrevrangebyscore z +inf w" } },
	{ COMMAND_zrevrank, { "zrevrank z y" } },
	{ COMMAND_zscan, { "zscan z 0 count 5" } },
	{ COMMAND_zscore, { "zscore z y" } },
	{ COMMAND_zunion, { "zunion 2 z z withscores" } },
	{ COMMAND_bitcount, { "bitcount k", "bitcount k 0 o", "bitcount k o -1 bit" } },
	{ COMMAND_bitfield_ro, { "bitfield_ro k get u8 o" } },
	{ COMMAND_bitpos, { "bitpos k 1", "bitpos k 0 o", "bitpos k 1 0 o bit" } },
	{ COMMAND_debug_digest, { "debug digest" } },
	{ COMMAND_debug_digest_value, { "debug digest-value k k" } },
	{ COMMAND_debug_object, { "debug object k" } },
	{ COMMAND_debug_quicklist_packed_threshold, { "debug quicklist-packed-threshold 1mb" } },
	{ COMMAND_debug_set_active_expire, { "debug set-active-expire 1" } },
	{ COMMAND_debug_set_disable_deny_scripts, { "debug set-disable-deny-scripts 0" } },
	{ COMMAND_debug_sleep, { "debug sleep 0" } },
	{ COMMAND_debug_populate, { "debug populate 2", "debug populate 2 k 20" } },
	{ COMMAND_debug_delta_bytes, { "debug delta-bytes 0" } },
	{ COMMAND_debug_undo_bytes, { "debug undo-bytes 1gb" } },
	{ COMMAND_digest, { "digest k" } },
	{ COMMAND_dump, { "dump k", "dump X" } },
	{ COMMAND_exists, { "exists k k" } },
	{ COMMAND_expiretime, { "expiretime k" } },
	{ COMMAND_get, { "get k" } },
	{ COMMAND_getbit, { "getbit k o" } },
	{ COMMAND_getrange, { "getrange k o -1" } },
	{ COMMAND_hexists, { "hexists h n" } },
	{ COMMAND_hexpiretime, { "hexpiretime h fields 1 n" } },
	{ COMMAND_hget, { "hget h n" } },
	{ COMMAND_hgetall, { "hgetall h" } },
	{ COMMAND_hkeys, { "hkeys h" } },
	{ COMMAND_hlen, { "hlen h" } },
	{ COMMAND_hmget, { "hmget h n n" } },
	{ COMMAND_hpexpiretime, { "hpexpiretime h fields 1 n" } },
	{ COMMAND_hpttl, { "hpttl h fields 1 n" } },
	{ COMMAND_hrandfield, { "hrandfield h", "hrandfield h 2", "hrandfield h -3 withvalues" } },
	{ COMMAND_hscan, { "hscan h 0", "hscan h 0 match n* novalues" } },
	{ COMMAND_hstrlen, { "hstrlen h n" } },
	{ COMMAND_httl, { "httl h fields 1 n" } },
	{ COMMAND_hvals, { "hvals h" } },
	{ COMMAND_keys, { "keys *", "keys k*" } },
	{ COMMAND_lcs, { "lcs k k", "lcs k k idx" } },
	{ COMMAND_lindex, { "lindex l x" } },
	{ COMMAND_llen, { "llen l" } },
	{ COMMAND_lpos, { "lpos l 1", "lpos l v count 0" } },
	{ COMMAND_lrange, { "lrange l 0 -1", "lrange l x x" } },
	{ COMMAND_memory_purge, { "memory purge" } },
	{ COMMAND_memory_usage, { "memory usage k" } },
	{ COMMAND_mget, { "mget k k k" } },
	{ COMMAND_object_encoding, { "object encoding k" } },
	{ COMMAND_object_freq, { "object freq k" } },
	{ COMMAND_object_idletime, { "object idletime k" } },
	{ COMMAND_object_refcount, { "object refcount k" } },
	{ COMMAND_pexpiretime, { "pexpiretime k" } },
	{ COMMAND_pfcount, { "pfcount k", "pfcount k k" } },
	{ COMMAND_pfselftest, { "pfselftest" } },
	{ COMMAND_pttl, { "pttl k" } },
	{ COMMAND_scan, { "scan 0 count 100", "scan 0 match k* type string" } },
	{ COMMAND_scard, { "scard e" } },
	{ COMMAND_script_exists, { "script exists V V" } },
	{ COMMAND_script_flush, { "script flush", "script flush sync" } },
	{ COMMAND_sdiff, { "sdiff e e" } },
	{ COMMAND_shard_script_put, { "shard_script_put eval V", "shard_script_put keep V" } },
	{ COMMAND_shard_script_writes,
	  { "shard_script_writes evalsha V", "shard_script_writes fcall V" } },
	{ COMMAND_shard_dbsize, { "shard_dbsize" } },
	{ COMMAND_shard_randomkey, { "shard_randomkey" } },
	{ COMMAND_shard_checkpoint, { "shard_checkpoint OK" } },
	{ COMMAND_shard_log_end, { "shard_log_end" } },
	{ COMMAND_shard_migrate_get, { "shard_migrate_get n k", "shard_migrate_get a k k" } },
	{ COMMAND_shard_migrate_remove, { "shard_migrate_remove k 12345678" } },
	{ COMMAND_shard_reload, { "shard_reload 1" } },
	{ COMMAND_shard_resetstat, { "shard_resetstat" } },
	{ COMMAND_shard_expire, { "shard_expire k" } },
	{ COMMAND_shard_seen, { "shard_seen G C 9999999999999 X k" } },
	{ COMMAND_shard_renamed, { "shard_renamed k" } },
	{ COMMAND_publish, { "publish k v" } },
	{ COMMAND_spublish, { "spublish k v" } },
	{ COMMAND_pubsub_channels, { "pubsub channels", "pubsub channels k" } },
	{ COMMAND_pubsub_numpat, { "pubsub numpat" } },
	{ COMMAND_pubsub_numsub, { "pubsub numsub", "pubsub numsub k k" } },
	{ COMMAND_pubsub_shardchannels, { "pubsub shardchannels" } },
	{ COMMAND_pubsub_shardnumsub, { "pubsub shardnumsub k" } },
	{ COMMAND_sinter, { "sinter e e" } },
	{ COMMAND_sintercard, { "sintercard 2 e e limit 3" } },
	{ COMMAND_sismember, { "sismember e j" } },
	{ COMMAND_smembers, { "smembers e" } },
	{ COMMAND_smismember, { "smismember e j j" } },
	{ COMMAND_sort_ro, { "sort_ro l alpha", "sort_ro z by k* get #" } },
	{ COMMAND_srandmember, { "srandmember e", "srandmember e 3", "srandmember e -3" } },
	{ COMMAND_sscan, { "sscan e 0 count 5" } },
	{ COMMAND_strlen, { "strlen k" } },
	{ COMMAND_sunion, { "sunion e e" } },
	{ COMMAND_substr, { "substr k 0 o" } },
	{ COMMAND_touch, { "touch k k" } },
	{ COMMAND_ttl, { "ttl k" } },
	{ COMMAND_type, { "type k" } },
	{ COMMAND_xinfo_consumers, { "xinfo consumers X G" } },
	{ COMMAND_xinfo_groups, { "xinfo groups X" } },
	{ COMMAND_xinfo_stream, { "xinfo stream X", "xinfo stream X full" } },
	{ COMMAND_xlen, { "xlen X" } },
	{ COMMAND_xpending, { "xpending X G", "xpending X G idle 5 - + 3 C" } },
	{ COMMAND_xrange, { "xrange X I +", "xrange X - + count 3" } },
	{ COMMAND_xread, { "xread streams X 0", "xread count 1 streams X X I $" } },
	{ COMMAND_xrevrange, { "xrevrange X + -" } },
};

bool commands_leave_out(enum command_id row)
{
	switch (row) {
	case COMMAND_cluster_countkeysinslot: /* these two need cluster mode */
	case COMMAND_cluster_getkeysinslot:
	case COMMAND_debug_diverge: /* needs a replica */
	case COMMAND_debug_oom:
	case COMMAND_debug_panic:
	case COMMAND_debug_segfault:
	case COMMAND_shard_feed: /* these three only signal the worker */
	case COMMAND_shard_search_cut:
	case COMMAND_shard_snapshot_cut:
	/* Their arguments are structures; what a transaction does, other commands do. */
	case COMMAND_shard_await:
	case COMMAND_shard_cancel:
	case COMMAND_shard_exec:
	case COMMAND_shard_forward:
	case COMMAND_shard_migrate_look:
	case COMMAND_shard_subscribe:
	case COMMAND_shard_track:
	case COMMAND_shard_watch:
	case COMMAND_shard_watched:
	case COMMAND_shard_unwatch:
	case COMMAND_shard_function_put:
	case COMMAND_shard_search_remove: /* these need an index, which only a worker creates */
	case COMMAND_ft_aliaslist:
	case COMMAND_ft__list:
		return true;
	default:
		return false;
	}
}

/* all_shapes, then a row without shapes for each other command that has an example. The
 * commands of modules come last. */
static struct shapes rows[COMMAND__COUNT];
static size_t row_count, core_row_count;

const struct shapes *commands_of(unsigned row)
{
	for (size_t i = 0; i < row_count; i++) {
		if (rows[i].row == row)
			return &rows[i];
	}
	return NULL;
}

static void add_examples(uint32_t except_categories)
{
	struct example e;
	for (unsigned row = 0; row < COMMAND__COUNT; row++) {
		if (command_table[row].acl & except_categories)
			continue;
		if (command_handler((uint16_t)row) && !commands_of(row) && example_of(row, &e))
			rows[row_count++].row = (enum command_id)row;
	}
}

__attribute__((constructor)) static void list_rows(void)
{
	memcpy(rows, all_shapes, sizeof(all_shapes));
	row_count = sizeof(all_shapes) / sizeof(all_shapes[0]);
	add_examples(ACL_JSON | ACL_FILTERS);
	core_row_count = row_count;
	add_examples(0);
}

/* ---- random words ---- */

static size_t any_bytes(struct commands *g, char *out, size_t len)
{
	for (size_t i = 0; i < len; i++)
		out[i] = (char)rng_u64(&g->rng);
	return len;
}

static int64_t any_integer(struct commands *g)
{
	static const int64_t special[] = { 0, 1, -1, INT64_MAX, INT64_MIN, 100, -300 };
	return special[rng_below(&g->rng, sizeof(special) / sizeof(special[0]))];
}

static size_t any_value(struct commands *g, char *out)
{
	switch (rng_below(&g->rng, 4)) {
	case 0:
		return (size_t)snprintf(out, WORD_BYTES_MAX, "%lld", (long long)any_integer(g));
	case 1:
		return (size_t)snprintf(out, WORD_BYTES_MAX, "3.25");
	default:
		return any_bytes(g, out, rng_below(&g->rng, 100));
	}
}

static size_t print_time(struct commands *g, char *out, uint64_t base, uint64_t unit,
			 uint64_t range)
{
	int64_t ahead = (int64_t)rng_below(&g->rng, range) - (int64_t)range / 10;
	return (size_t)snprintf(out, WORD_BYTES_MAX, "%lld",
				(long long)(base / unit) + (long long)ahead);
}

static size_t print_number(struct commands *g, char *out, const char *prefix, uint64_t below)
{
	return (size_t)snprintf(out, WORD_BYTES_MAX, "%s%u", prefix,
				(unsigned)rng_below(&g->rng, below));
}

static size_t any_key(struct commands *g, char *out, const char *prefix, uint64_t below)
{
	size_t tag = (size_t)snprintf(out, WORD_BYTES_MAX, "%s", g->tag ? g->tag : "");
	return tag + print_number(g, out + tag, prefix, below);
}

/* The first entry that a group waits for, if there is one. */
static void pending_id(struct commands *g, const struct stream *s, struct stream_id *ret)
{
	struct otree_pos pos =
		rng_below(&g->rng, 2) ? otree_first(&s->groups) : otree_last(&s->groups);
	if (otree_is_end(pos))
		return;
	const struct stream_group *group =
		*(struct stream_group **)otree_item(&stream_group_type, pos);
	if (group->pending.count > 0)
		*ret = ((struct stream_item *)otree_item(&stream_item_type,
							 otree_first(&group->pending)))
			       ->id;
}

/* One of the first entries of a stream, one that is pending, or some small id. */
static size_t any_id(struct commands *g, char *out)
{
	struct key k;
	struct stream_walk w;
	struct stream_entry entry = { .id = { rng_below(&g->rng, 4), rng_below(&g->rng, 4) } };
	key_init(&k, out, any_key(g, out, "x", rng_below(&g->rng, 2) + 1));
	const struct entry *e = keyspace_find(&g->on->sh, g->on->db, &k);
	unsigned dice = (unsigned)rng_below(&g->rng, 5);
	if (e && entry_type(e) == TYPE_STREAM && dice < 2) {
		pending_id(g, stream_of(e), &entry.id);
	} else if (e && entry_type(e) == TYPE_STREAM && dice < 4) {
		stream_walk_init(&w, stream_of(e), STREAM_ID_MIN, STREAM_ID_MAX, false);
		for (uint64_t i = rng_below(&g->rng, 6) + 1; i > 0; i--)
			if (!stream_walk_next(&w, &entry))
				break;
	}
	return (size_t)snprintf(out, WORD_BYTES_MAX, "%llu-%llu", (unsigned long long)entry.id.ms,
				(unsigned long long)entry.id.seq);
}

/* A key that mostly holds one type, or another one. */
static size_t any_key_of(struct commands *g, char *out, const char *type)
{
	return any_key(g, out, rng_below(&g->rng, 8) ? type : "k", 3);
}

/* Keys, members and the like; 0: no such letter. */
static size_t name_word(struct commands *g, char letter, char *out)
{
	switch (letter) {
	case 'k':
		return any_key(g, out, "k", 6);
	case 'l':
		return any_key_of(g, out, "l");
	case 'e':
		return any_key_of(g, out, "e");
	case 'h':
		return any_key_of(g, out, "h");
	case 'j':
		return print_number(g, out, rng_below(&g->rng, 4) ? "" : "m", 40);
	case 'n':
		return print_number(g, out, rng_below(&g->rng, 2) ? "n" : "1", 12);
	case 'z':
		return any_key(g, out, "k", 2);
	case 'y':
		return print_number(g, out, "m", 9);
	case 'X':
		return any_key(g, out, "x", rng_below(&g->rng, 2) + 1);
	case 'G':
		return (size_t)snprintf(out, 3, "g%d", rng_below(&g->rng, 4) == 0);
	case 'C':
		return print_number(g, out, "c", 2);
	case 'I':
		return any_id(g, out);
	default:
		return 0;
	}
}

static size_t word(struct commands *g, const char *kind, size_t len, char *out)
{
	char letter = (char)(len == 1 ? kind[0] : 0);
	size_t named = name_word(g, letter, out);
	if (named > 0)
		return named;
	switch (letter) {
	case 'w':
		return (size_t)snprintf(out, WORD_BYTES_MAX, "%u.5",
					(unsigned)rng_below(&g->rng, 9));
	case 'v':
		return any_value(g, out);
	case 'b':
		return any_bytes(g, out, 150 + rng_below(&g->rng, 2000));
	case 'i':
		return (size_t)snprintf(out, WORD_BYTES_MAX, "%lld", (long long)any_integer(g));
	case 'f':
		return (size_t)snprintf(out, WORD_BYTES_MAX, "%lld.5",
					(long long)any_integer(g) % 99);
	case 'o':
		return (size_t)snprintf(out, WORD_BYTES_MAX, "%u",
					(unsigned)rng_below(&g->rng, 300));
	case 'x':
		return (size_t)snprintf(out, WORD_BYTES_MAX, "%d",
					(int)rng_below(&g->rng, 20) - 10);
	case 'd':
		return (size_t)snprintf(out, WORD_BYTES_MAX, "%u", (unsigned)rng_below(&g->rng, 3));
	case 's':
		return print_time(g, out, 0, 1000, 60);
	case 'm':
		return print_time(g, out, 0, 1, 60000);
	case 'S':
		return print_time(g, out, g->on->now_ms, 1000, 60);
	case 'M':
		return print_time(g, out, g->on->now_ms, 1, 60000);
	case 'p':
		if (g->payload.len > 0)
			memcpy(out, g->payload.data, g->payload.len);
		return g->payload.len;
	default:
		memcpy(out, kind, len);
		return len;
	}
}

void commands_line(struct commands *g, const char *shape)
{
	g->argc = 0;
	while (*shape) {
		size_t len = strcspn(shape, " ");
		char *out = g->words[g->argc];
		g->argv[g->argc].len = (uint32_t)word(g, shape, len, out);
		g->argv[g->argc++].ptr = (const uint8_t *)out;
		shape += len + (shape[len] == ' ');
	}
}

/* Returns the letter for keys that often have the command's type. */
static char key_letter(const struct command *cmd)
{
	static const struct {
		uint32_t categories;
		char letter;
	} keys[] = { { ACL_LIST, 'l' },
		     { ACL_SET, 'e' },
		     { ACL_HASH, 'h' },
		     { ACL_SORTEDSET | ACL_GEO, 'z' },
		     { ACL_STREAM, 'X' } };
	for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++) {
		if (cmd->acl & keys[i].categories)
			return keys[i].letter;
	}
	return 'k';
}

static void example_line(struct commands *g, enum command_id row)
{
	struct example e;
	char *rest;
	if (!example_of(row, &e))
		panic("%s has no EXAMPLE", command_table[row].name);
	g->argc = 0;
	for (char *w = strtok_r(e.command, " ", &rest); w; w = strtok_r(NULL, " ", &rest)) {
		BH_ASSERT(g->argc < WORDS_MAX);
		char *out = g->words[g->argc];
		size_t len = strlen(w);
		if (len == 1 && strchr("ABC", *w))
			len = name_word(g, key_letter(&command_table[row]), out);
		else if (len == 1 && *w == 'V')
			len = any_value(g, out);
		else
			memcpy(out, w, len);
		g->argv[g->argc++] = (struct arg){ (const uint8_t *)out, (uint32_t)len };
	}
}

void commands_row_line(struct commands *g, const struct shapes *s)
{
	unsigned n = 0;
	while (n < SHAPES_MAX && s->shape[n])
		n++;
	if (n == 0)
		example_line(g, s->row);
	else
		commands_line(g, s->shape[rng_below(&g->rng, n)]);
}

void commands_keep_payload(struct commands *g)
{
	struct resp_head head;
	const struct buf *r = &g->on->reply;
	if (resp_read_head(r->data, r->len, &head) != RESP_READ_DONE || head.is_nil)
		return;
	if ((size_t)head.value > WORD_BYTES_MAX)
		return;
	buf_clear(&g->payload);
	buf_append(&g->payload, r->data + head.bytes, (size_t)head.value);
}

const struct shapes *commands_any_row(struct commands *g)
{
	const size_t count = g->has_modules ? row_count : core_row_count;
	for (;;) {
		const struct shapes *s = &rows[rng_below(&g->rng, count)];
		bool is_rare = s->row == COMMAND_flushall || s->row == COMMAND_flushdb ||
			       s->row == COMMAND_swapdb || s->row == COMMAND_pfselftest;
		bool is_reader = (command_table[s->row].flags & CMD_WRITE) == 0;
		if (rng_below(&g->rng, is_rare ? 7 : is_reader ? 5 : 1) == 0)
			return s;
	}
}

/* Is the command of the group that writes the type of value which the effects change, or the rare
 * one that has such effects? */
static bool is_of_kind(enum command_id row, enum effect_kind kind)
{
	static const char *const groups[TYPE__COUNT] = { "string",     "list", "set",
							 "sorted-set", "hash", "stream" };
	int type = effect_type(kind);
	if (kind == EFFECT_SWAPDB)
		return row == COMMAND_swapdb;
	if (kind == EFFECT_KEY_MOVE)
		return row == COMMAND_move || row == COMMAND_rename;
	if (kind == EFFECT_IMAGE_SET || kind == EFFECT_LIBRARY_PUT || kind == EFFECT_LIBRARY_REMOVE)
		return false;
	if (kind >= EFFECT_MEMBERSHIP)
		return false; /* only cluster members emit these */
	return type < 0 || ((command_table[row].flags & CMD_WRITE) &&
			    strcmp(command_table[row].group, groups[type]) == 0);
}

bool commands_tell(enum effect_kind kind)
{
	bool found = false;
	if (kind == EFFECT__NONE)
		return false;
	for (unsigned row = 0; !found && row < COMMAND__COUNT; row++)
		found = is_of_kind((enum command_id)row, kind);
	return found;
}

const struct shapes *commands_row_for(struct commands *g, enum effect_kind kind)
{
	for (;;) {
		const struct shapes *s = commands_any_row(g);
		if (is_of_kind(s->row, kind) || rng_below(&g->rng, 64) == 0)
			return s;
	}
}
