/*
 * libFuzzer target for RESTORE: everything that reads the payload of a stranger.
 *
 * Input: the first byte chooses whether the rest is the whole payload, or a body that gets a right
 * version and checksum, so that the fuzzer gets behind them. Properties: the reply is OK or one of
 * three errors; what was restored is dumped to a payload that restores to the same value; commands
 * that walk it and change it find nothing that they do not expect, and what they leave can be
 * dumped and restored as well; the shard stays consistent, and is empty when all is deleted. ASan
 * and UBSan do the rest: the payload is in a block of exactly its length.
 *
 * The clock stands still and the shard is emptied, so that an input does the same in every run.
 */
#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "../unit/harness.h"
#include "bulkhead/base/hash.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/resp/writer.h"
#include "bulkhead/store/keyspace.h"
#include "bulkhead/store/upkeep.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum {
	FOOTER_BYTES = 10,
	LINES_MAX = 20,
	ENCODINGS_MAX = 4,
	VERIFY_EVERY = 16,
	STEP_US = 1000000,
};
#define NOW_MS 1800000000000ull

/* What is done with a restored value of a type: the encodings that it may have, commands that only
 * look and never fail, and commands that change it, which may. */
struct drill {
	const char *type;
	const char *encodings[ENCODINGS_MAX];
	const char *looks[LINES_MAX];
	const char *changes[LINES_MAX];
};

static const struct drill drills[] = {
	{ "string",
	  { "int", "embstr", "raw" },
	  { "GET b", "STRLEN b", "GETRANGE b 1 -2", "BITCOUNT b", "BITPOS b 1" },
	  { "APPEND b x", "SETRANGE b 3 yz", "SETBIT b 9 1", "INCR b", "PFADD b x", "PFCOUNT b" } },
	{ "list",
	  { "listpack", "quicklist" },
	  { "LRANGE b 0 -1", "LLEN b", "LINDEX b 1", "LINDEX b -1", "LPOS b x RANK -1 COUNT 0" },
	  { "RPUSH b x 12345", "LPUSH b y", "LINSERT b AFTER x z", "LSET b -1 w", "LREM b 0 x",
	    "LPOP b 2", "RPOP b", "LMOVE b b LEFT RIGHT", "LTRIM b 1 -2" } },
	{ "set",
	  { "intset", "listpack", "hashtable" },
	  { "SMEMBERS b", "SCARD b", "SISMEMBER b x", "SMISMEMBER b 1 x", "SSCAN b 0 COUNT 1000",
	    "SRANDMEMBER b 3", "SRANDMEMBER b -3", "SINTERCARD 1 b", "SUNION b a" },
	  { "SADD b 1", "SADD b -99999999999", "SADD b x", "SREM b x 1", "SPOP b", "SPOP b 2",
	    "SUNIONSTORE b b a" } },
	{ "hash",
	  { "listpack", "listpackex", "hashtable" },
	  { "HGETALL b", "HLEN b", "HKEYS b", "HVALS b", "HSCAN b 0 COUNT 1000", "HSTRLEN b f",
	    "HRANDFIELD b 3 WITHVALUES", "HRANDFIELD b -3", "HTTL b FIELDS 2 f g" },
	  { "HSET b f 1 g 2", "HINCRBY b f 3", "HEXPIRE b 100 FIELDS 1 g", "HDEL b f",
	    "HPERSIST b FIELDS 1 g", "HSETNX b h 1" } },
	{ "zset",
	  { "listpack", "skiplist" },
	  { "ZRANGE b 0 -1 WITHSCORES", "ZCARD b", "ZRANGE b -inf +inf BYSCORE REV LIMIT 0 5",
	    "ZRANGEBYLEX b - +", "ZCOUNT b -1 1", "ZSCAN b 0 COUNT 1000", "ZRANK b x",
	    "ZRANDMEMBER b 3 WITHSCORES", "ZREVRANGE b 0 2" },
	  { "ZADD b 1.5 x", "ZADD b XX CH -inf x", "ZINCRBY b 2 y", "ZREM b x", "ZPOPMIN b 2",
	    "ZPOPMAX b", "ZREMRANGEBYRANK b 1 1", "ZREMRANGEBYSCORE b (0 1",
	    "ZUNIONSTORE b 2 a b WEIGHTS 1 2" } },
	{ "MBbloom--", { "raw" }, { "BF.EXISTS b x", "BF.DEBUG b" }, { "BF.MADD b x y z" } },
	{ "MBbloomCF",
	  { "raw" },
	  { "CF.COUNT b x", "CF.INFO b" },
	  { "CF.INSERT b ITEMS x x x y", "CF.DEL b x", "CF.COMPACT b" } },
	{ "CMSk-TYPE",
	  { "raw" },
	  { "CMS.QUERY b x" },
	  { "CMS.INCRBY b x 9", "CMS.MERGE b 2 a b" } },
	{ "TopK-TYPE",
	  { "raw" },
	  { "TOPK.LIST b", "TOPK.COUNT b x" },
	  { "TOPK.INCRBY b x 9 yy 99" } },
	{ "ReJSON-RL",
	  { "raw" },
	  { "JSON.GET b", "JSON.TYPE b $.*", "JSON.OBJKEYS b $", "JSON.STRLEN b $..*" },
	  { "JSON.SET b $.x [1]", "JSON.NUMINCRBY b $..* 1", "JSON.ARRINSERT b $..* 0 {}",
	    "JSON.ARRPOP b $..*", "JSON.RESP b", "JSON.MERGE b $..* {\"a\":null}",
	    "JSON.DEL b $..[1]", "JSON.CLEAR b $.*.*" } },
	{ "stream",
	  { "stream" },
	  { "XRANGE b - +", "XREVRANGE b + - COUNT 3", "XLEN b", "XINFO STREAM b",
	    "XINFO STREAM b FULL COUNT 0", "XINFO GROUPS b", "XREAD COUNT 2 STREAMS b 0" },
	  { "XGROUP CREATE b group 0 ENTRIESREAD 1", "XREADGROUP GROUP group c COUNT 2 STREAMS b >",
	    "XPENDING b group", "XPENDING b group - + 10", "XAUTOCLAIM b group d 0 0 COUNT 2",
	    "XINFO CONSUMERS b group", "XREADGROUP GROUP group d STREAMS b 0",
	    "XGROUP SETID b group $", "XGROUP DELCONSUMER b group c", "XADD b * f v",
	    "XADD b MAXLEN 2 * f v g w", "XTRIM b MAXLEN 1", "XINFO STREAM b FULL",
	    "XSETID b 18446744073709551615-5", "XGROUP DESTROY b group" } },
};

static struct harness h;

static struct arg text(const char *s)
{
	return (struct arg){ .ptr = (const uint8_t *)s, .len = (uint32_t)strlen(s) };
}

/* RESTORE key 0 payload REPLACE. */
static bool restore(const char *key, const void *payload, size_t n)
{
	const struct arg argv[] = { text("RESTORE"),
				    text(key),
				    text("0"),
				    { .ptr = payload, .len = (uint32_t)n },
				    text("REPLACE") };
	return harness_run(&h, sizeof(argv) / sizeof(argv[0]), argv);
}

/* The payload that DUMP answers, in a block of its own; NULL if there is no key. */
static uint8_t *dump(const char *key, size_t *ret_len)
{
	const struct arg argv[] = { text("DUMP"), text(key) };
	struct resp_head head;
	BH_ASSERT(harness_run(&h, 2, argv));
	BH_ASSERT(resp_read_head(h.reply.data, h.reply.len, &head) == RESP_READ_DONE);
	BH_ASSERT(head.type == '$');
	if (head.is_nil)
		return NULL;
	*ret_len = (size_t)head.value;
	uint8_t *copy = malloc(*ret_len + 1);
	BH_ASSERT(copy);
	memcpy(copy, h.reply.data + head.bytes, *ret_len);
	return copy;
}

static void check_error(void)
{
	static const char *const expected[] = {
		"-ERR DUMP payload version or checksum are wrong\r\n", "-ERR Bad data format\r\n",
		"-ERR Bad data format: the type array is not supported\r\n"
	};
	for (size_t i = 0; i < sizeof(expected) / sizeof(expected[0]); i++) {
		if (h.reply.len == strlen(expected[i]) &&
		    memcmp(h.reply.data, expected[i], h.reply.len) == 0)
			return;
	}
	panic("unexpected reply: %.*s", (int)h.reply.len, h.reply.data);
}

static void digest(const char *key, uint8_t out[KEYSPACE_DIGEST_BYTES])
{
	struct key k;
	key_init(&k, key, strlen(key));
	const struct entry *e = keyspace_find(&h.sh, 0, &k);
	BH_ASSERT(e != NULL);
	keyspace_digest_entry(e, out);
}

/* `to` becomes what DUMP says of `from`. False: no such key. */
static bool copy_by_dump(const char *from, const char *to)
{
	size_t n;
	uint8_t *payload = dump(from, &n);
	if (payload == NULL)
		return false;
	if (!restore(to, payload, n))
		panic("a dump of %s is refused: %.*s", from, (int)h.reply.len, h.reply.data);
	free(payload);
	return true;
}

static void assert_same_value(const char *key, const char *other_key)
{
	uint8_t one[KEYSPACE_DIGEST_BYTES], other[KEYSPACE_DIGEST_BYTES];
	digest(key, one);
	digest(other_key, other);
	BH_ASSERT(memcmp(one, other, sizeof(one)) == 0);
}

/* Does the reply of a bulk or simple string say this? */
static bool reply_is(const char *word)
{
	size_t n = strlen(word);
	const char *begin = memchr(h.reply.data, '\n', h.reply.len);
	begin = h.reply.data[0] == '$' && begin != NULL ? begin + 1 : h.reply.data + 1;
	size_t left = h.reply.len - (size_t)(begin - h.reply.data);
	return left == n + 2 && memcmp(begin, word, n) == 0;
}

static const struct drill *drill_of(const char *type_line)
{
	BH_ASSERT(harness_line(&h, type_line));
	for (size_t i = 0; i < sizeof(drills) / sizeof(drills[0]); i++)
		if (reply_is(drills[i].type))
			return &drills[i];
	panic("unexpected type: %.*s", (int)h.reply.len, h.reply.data);
}

static void check_encoding(const struct drill *d)
{
	BH_ASSERT(harness_line(&h, "OBJECT ENCODING b"));
	for (unsigned i = 0; i < ENCODINGS_MAX && d->encodings[i] != NULL; i++)
		if (reply_is(d->encodings[i]))
			return;
	panic("a %s as %.*s", d->type, (int)h.reply.len, h.reply.data);
}

static bool type_is_still(const struct drill *d)
{
	BH_ASSERT(harness_line(&h, "TYPE b"));
	return reply_is(d->type);
}

/* What is dumped of `from` and restored is the same value, and dumped again as well. The form that
 * Redis 7.0 knows has no place for when a consumer was last active, so of a stream only the second
 * copy has to be the same as the first. */
static void check_copies(const char *from, const char *to, const char *again)
{
	if (!copy_by_dump(from, to))
		return;
	BH_ASSERT(copy_by_dump(to, again));
	assert_same_value(to, again);
	harness_line(&h, "TYPE b");
	if (!reply_is("stream"))
		assert_same_value(from, to);
}

static void exercise(void)
{
	const struct drill *d = drill_of("TYPE b");
	check_encoding(d);
	for (unsigned i = 0; i < LINES_MAX && d->looks[i] != NULL; i++)
		if (!harness_line(&h, d->looks[i]))
			panic("%s: %.*s", d->looks[i], (int)h.reply.len, h.reply.data);
	h.sh.node_maxmemory = 1 << 16; /* limits a filter's next layer */
	for (unsigned i = 0; i < LINES_MAX && d->changes[i] != NULL; i++)
		(void)harness_line(&h, d->changes[i]);
	h.sh.node_maxmemory = 0;
	if (type_is_still(d)) {
		check_encoding(d);
		check_copies("b", "a", "c");
	}
}

static void empty_shard(void)
{
	BH_ASSERT(harness_line(&h, "DEL a b c"));
	while (lazyfree_step(&h.sh, STEP_US))
		;
	BH_ASSERT(keyspace_count(&h.sh, 0) == 0);
}

/* The payload of the input, in a block of exactly its length. */
static uint8_t *make_payload(const uint8_t *data, size_t size, size_t *ret_len)
{
	bool is_sealed = data[0] & 1;
	size_t body = size - 1, n = body + (is_sealed ? FOOTER_BYTES : 0);
	uint8_t *payload = malloc(n ? n : 1);
	BH_ASSERT(payload);
	memcpy(payload, data + 1, body);
	if (is_sealed) {
		payload[body] = data[0] >> 1 & 15; /* versions up to and beyond what is accepted */
		payload[body + 1] = 0;
		uint64_t crc = crc64_jones(0, payload, body + 2);
		memcpy(payload + body + 2, &crc, sizeof(crc));
	}
	*ret_len = n;
	return payload;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static unsigned runs;
	size_t n;
	if (runs++ == 0) {
		harness_open(&h, 0, 1);
		h.now_ms = NOW_MS;
	}
	if (size == 0)
		return 0;
	uint8_t *payload = make_payload(data, size, &n);
	if (!restore("a", payload, n))
		check_error();
	else
		check_copies("a", "b", "c");
	if (harness_line(&h, "TYPE b") && !reply_is("none"))
		exercise();
	free(payload);
	if (runs % VERIFY_EVERY == 0)
		harness_verify(&h);
	empty_shard();
	return 0;
}
