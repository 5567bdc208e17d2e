/* Replies of the handlers: a long session whose replies were recorded from Redis 7.0.15, and what
 * needs more than one line to show: SCAN over shards, use of keys, payloads of other versions,
 * limits.
 */
#include <stdio.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/hash.h"
#include "bulkhead/base/rand.h"
#include "bulkhead/command/scan.h"
#include "bulkhead/resp/writer.h"
#include "bulkhead/store/keyspace.h"
#include "bulkhead/store/tx.h"
#include "../../src/store/container/dict-local.h"
#include "../../src/store/keyspace/keyspace-local.h"
#include "harness.h"
#include "test_base.h"

static struct harness h;

/* The reply with '|' for each CR LF. */
static const char *reply(const char *line)
{
	static char text[8192];
	const char *from = harness_reply(&h, line);
	size_t n = 0;
	for (; *from && n + 1 < sizeof(text); from++) {
		if (*from == '\r')
			continue;
		text[n++] = *from == '\n' ? '|' : *from;
	}
	text[n] = '\0';
	return text;
}

static void assert_reply(const char *line, const char *expected)
{
	const char *got = reply(line);
	ck_assert_msg(strcmp(got, expected) == 0, "%s: %s instead of %s", line, got, expected);
}

/* "#select" and "#hello" are the proxy's part of the session. */
static const struct {
	const char *line, *reply;
} session[] = {
#include "redis_session.def"
};

START_TEST(test_replies_are_those_of_redis)
{
	harness_open(&h, 0, 1);
	h.now_ms = clock_real_ms(); /* some replies depend on no time passing */
	for (size_t i = 0; i < sizeof(session) / sizeof(session[0]); i++) {
		if (strcmp(session[i].line, "#select") == 0)
			h.db = (unsigned)atoi(session[i].reply);
		else if (strcmp(session[i].line, "#hello") == 0)
			h.resp = atoi(session[i].reply);
		else
			assert_reply(session[i].line, session[i].reply);
	}
	harness_verify(&h);
	harness_close(&h);
}
END_TEST

/* ---- SCAN ---- */

/* The proof that each changed byte was touched compares the whole shard after each command. */
#ifdef BH_UNDO_CHECK
enum { SCAN_KEYS = 300, SCAN_ROUNDS = 2 };
#else
enum { SCAN_KEYS = 3000, SCAN_ROUNDS = 20 };
#endif

struct scanned {
	unsigned seen[SCAN_KEYS];
	unsigned calls, others;
};

/* Takes the reply of a SCAN apart, counts its keys and returns the cursor. */
static uint64_t take(struct scanned *s)
{
	const char *p = h.reply.data, *end = p + h.reply.len;
	struct resp_head head;
	uint64_t cursor = 0;
	unsigned index;
	ck_assert(resp_read_head(p, (size_t)(end - p), &head) == RESP_READ_DONE);
	ck_assert_int_eq(head.value, 2);
	p += head.bytes;
	ck_assert(resp_read_head(p, (size_t)(end - p), &head) == RESP_READ_DONE);
	p += head.bytes;
	cursor = strtoull(p, NULL, 10);
	p += head.value + 2;
	ck_assert(resp_read_head(p, (size_t)(end - p), &head) == RESP_READ_DONE);
	p += head.bytes;
	for (int64_t n = head.value; n > 0; n--) {
		ck_assert(resp_read_head(p, (size_t)(end - p), &head) == RESP_READ_DONE);
		p += head.bytes;
		if (sscanf(p, "key:%u\r", &index) == 1 && index < SCAN_KEYS)
			s->seen[index]++;
		else
			s->others++;
		p += head.value + 2;
	}
	ck_assert_ptr_eq(p, end);
	s->calls++;
	return cursor;
}

static uint64_t scan(struct scanned *s, uint64_t cursor, const char *options)
{
	char line[128];
	snprintf(line, sizeof(line), "SCAN %llu %s", (unsigned long long)cursor, options);
	ck_assert(harness_line(&h, line));
	return take(s);
}

static void set_key(unsigned i)
{
	char line[64];
	snprintf(line, sizeof(line), "SET key:%u v", i);
	ck_assert(harness_line(&h, line));
}

START_TEST(test_scan_visits_every_key)
{
	static const char *const options[] = { "",
					       "COUNT 1",
					       "COUNT 100",
					       "COUNT 100000",
					       "COUNT 9223372036854775807",
					       "MATCH key:* TYPE string" };
	harness_open(&h, 0, 1);
	for (unsigned i = 0; i < SCAN_KEYS; i++)
		set_key(i);
	for (size_t o = 0; o < sizeof(options) / sizeof(options[0]); o++) {
		struct scanned s = { .calls = 0 };
		uint64_t cursor = 0;
		do {
			cursor = scan(&s, cursor, options[o]);
		} while (cursor != 0);
		for (unsigned i = 0; i < SCAN_KEYS; i++)
			ck_assert_uint_eq(s.seen[i], 1);
		ck_assert_uint_eq(s.others, 0);
	}
	harness_close(&h);
}
END_TEST

/* Redis' guarantee: a key that is there from the first call to the last is returned, whatever comes
 * and goes meanwhile. */
START_TEST(test_scan_while_the_table_grows_and_shrinks)
{
	struct rng rng;
	rng_seed(&rng, 5);
	for (int round = 0; round < SCAN_ROUNDS; round++) {
		struct scanned s = { .calls = 0 };
		uint64_t cursor = 0;
		unsigned next = 0;
		harness_open(&h, 0, 1);
		for (unsigned i = 0; i < SCAN_KEYS; i++)
			set_key(i);
		do {
			char line[64];
			cursor = scan(&s, cursor, "COUNT 50");
			bool grows = rng_below(&rng, 3) > 0;
			for (unsigned n = (unsigned)rng_below(&rng, 300); n > 0; n--) {
				snprintf(line, sizeof(line), "%s other:%u%s", grows ? "SET" : "DEL",
					 grows ? next++ : (unsigned)rng_below(&rng, next + 1),
					 grows ? " v" : "");
				ck_assert(harness_line(&h, line));
			}
		} while (cursor != 0 && s.calls < 10000);
		ck_assert_uint_eq(cursor, 0);
		for (unsigned i = 0; i < SCAN_KEYS; i++)
			ck_assert_uint_ge(s.seen[i], 1);
		harness_close(&h);
	}
}
END_TEST

/* One of several shards answers for its partitions, and at their end names the next shard's. */
START_TEST(test_scan_of_one_shard_of_four)
{
	struct scanned s = { .calls = 0 };
	uint64_t cursor = 64;
	unsigned own = 0;
	harness_open(&h, 1, 4);
	for (unsigned i = 0; i < SCAN_KEYS; i++) {
		char name[32];
		int len = snprintf(name, sizeof(name), "key:%u", i);
		if (partition_shard(key_slot(name, (size_t)len) >> 6, 4) == 1) {
			set_key(i);
			own++;
		}
	}
	while (cursor % 256 < 128 && s.calls < 10000) {
		uint64_t before = cursor;
		cursor = scan(&s, cursor, "");
		ck_assert_uint_ge(cursor % 256, before % 256);
	}
	ck_assert_uint_eq(cursor, 128);
	for (unsigned i = 0; i < SCAN_KEYS; i++)
		own -= s.seen[i];
	ck_assert_uint_eq(own, 0);
	/* The proxy has passed over shards in front of this one. */
	ck_assert_uint_eq(scan(&s, 3 * 256 + 5, ""), scan(&s, 64, ""));
	memset(&s, 0, sizeof(s));
	/* A later shard's partition is not skipped. */
	ck_assert_uint_eq(scan(&s, 255, ""), 255);
	ck_assert_uint_eq(scan(&s, UINT64_MAX, "") % 256, 255);
	for (unsigned i = 0; i < SCAN_KEYS; i++)
		ck_assert_uint_eq(s.seen[i], 0);
	harness_close(&h);
}
END_TEST

/* The table of 100 million keys under one hash tag, made of one empty segment. */
START_TEST(test_scan_cursors_of_a_huge_partition_fit_in_31_bits)
{
	enum { LEVEL = 25, SEGMENTS = 1 << (LEVEL - DICT_SEGMENT_SHIFT), CALLS = 200 };
	static struct dict_bucket segment[DICT_SEGMENT_BUCKETS], *directory[SEGMENTS];
	struct scanned s = { .calls = 0 };
	uint64_t cursor = 0;
	harness_open(&h, 0, 1);
	set_key(0);
	for (size_t i = 0; i < SEGMENTS; i++)
		directory[i] = segment;
	struct dict *keys = &keyspace_at(&h.sh, 0, key_slot("key:0", 5) >> 6)->keys, real = *keys;
	*keys = (struct dict){
		.count = 1, .level = LEVEL, .table = directory, .directory_cap = SEGMENTS
	};
	tx_check_reset(&h.sh);
	while (s.calls < CALLS) {
		uint64_t before = dict_position(cursor / 256);
		cursor = scan(&s, cursor, "COUNT 1");
		ck_assert_uint_le(cursor, INT32_MAX);
		ck_assert_uint_gt(dict_position(cursor / 256), before);
		/* None of them survives a change of the placement rule. */
		scan_set_rule_changes(1);
		const uint64_t first = scan(&s, cursor, "COUNT 1");
		ck_assert_uint_eq(first, scan(&s, 1, "COUNT 1"));
		ck_assert_uint_le(scan(&s, first, "COUNT 1"), INT32_MAX);
		scan_set_rule_changes(0);
	}
	*keys = real;
	tx_check_reset(&h.sh);
	harness_close(&h);
}
END_TEST

/* ---- expired keys, use of keys ---- */

START_TEST(test_expired_keys_are_absent)
{
	const struct command *randomkey = &command_table[COMMAND_shard_randomkey];
	harness_open(&h, 0, 1);
	h.now_ms = 1700000000000ull;
	assert_reply("SET k v PX 100", "+OK|");
	ck_assert(harness_row(&h, randomkey, 1, NULL));
	ck_assert_uint_eq(h.reply.len, strlen("$1\r\nk\r\n"));
	h.now_ms += 99;
	assert_reply("PTTL k", ":1|");
	h.now_ms += 1;
	assert_reply("KEYS *", "*0|");
	assert_reply("SCAN 0", "*2|$1|0|*0|");
	ck_assert_uint_eq(keyspace_count(&h.sh, 0), 1); /* lists remove nothing */
	assert_reply("GET k", "$-1|");
	ck_assert_uint_eq(keyspace_count(&h.sh, 0), 0);
	assert_reply("EXISTS k", ":0|");
	assert_reply("TTL k", ":-2|");
	assert_reply("RENAME k j", "-ERR no such key|");
	assert_reply("MSET k v j v i v", "+OK|");
	assert_reply("PEXPIRE k 5", ":1|");
	assert_reply("PEXPIRE j 5", ":1|");
	h.now_ms += 5;
	ck_assert(harness_row(&h, randomkey, 1, NULL));
	ck_assert_uint_eq(h.reply.len, strlen("$1\r\ni\r\n"));
	assert_reply("PEXPIRE i 5", ":1|");
	h.now_ms += 5;
	ck_assert(harness_row(&h, randomkey, 1, NULL));
	ck_assert_uint_eq(h.reply.len, strlen("$-1\r\n"));
	ck_assert_uint_eq(keyspace_count(&h.sh, 0), 0);
	assert_reply("SET k v PX 100", "+OK|");
	h.now_ms += 100;
	assert_reply("SET k w NX", "+OK|");
	assert_reply("TTL k", ":-1|");
	assert_reply("SET a v PX 100", "+OK|");
	h.now_ms += 100;
	assert_reply("RENAMENX k a", ":1|");
	assert_reply("APPEND a x", ":2|");
	harness_verify(&h);
	harness_close(&h);
}
END_TEST

START_TEST(test_carried_keys_keep_expiry_and_encoding)
{
	harness_open(&h, 0, 1);
	h.now_ms = 1700000000000ull;
	assert_reply("SET k 1 PX 5000", "+OK|");
	assert_reply("APPEND k 2", ":2|");
	assert_reply("SET old v PX 9", "+OK|");
	assert_reply("COPY k old REPLACE", ":1|");
	assert_reply("PTTL old", ":5000|");
	assert_reply("RENAME k j", "+OK|");
	assert_reply("PTTL j", ":5000|");
	assert_reply("OBJECT ENCODING j", "$3|raw|");
	assert_reply("MOVE j 1", ":1|");
	h.db = 1;
	assert_reply("PTTL j", ":5000|");
	assert_reply("GET j", "$2|12|");
	assert_reply("OBJECT ENCODING j", "$3|raw|");
	assert_reply("SET f v", "+OK|");
	assert_reply("RENAME f j", "+OK|");
	assert_reply("PTTL j", ":-1|");
	harness_verify(&h);
	harness_close(&h);
}
END_TEST

START_TEST(test_use_of_keys)
{
	harness_open(&h, 0, 1);
	h.now_ms = 1700000000000ull;
	assert_reply("SET k v", "+OK|");
	h.now_ms += 100000;
	assert_reply("OBJECT IDLETIME k", ":100|");
	assert_reply("TTL k", ":-1|");
	assert_reply("EXISTS k", ":1|");
	assert_reply("TYPE k", "+string|");
	h.no_touch = true;
	assert_reply("GET k", "$1|v|");
	assert_reply("OBJECT IDLETIME k", ":100|");
	assert_reply("RENAME k j", "+OK|");
	assert_reply("OBJECT IDLETIME j", ":100|");
	assert_reply("TOUCH j", ":1|");
	assert_reply("OBJECT IDLETIME j", ":0|");
	h.no_touch = false;
	h.now_ms += 50000;
	assert_reply("GET j", "$1|v|");
	assert_reply("OBJECT IDLETIME j", ":0|");
	h.sh.policy = EVICT_ALLKEYS_LFU;
	assert_reply("SET f v", "+OK|");
	assert_reply("OBJECT FREQ f", ":5|");
	assert_reply("OBJECT IDLETIME f",
		     "-ERR An LFU maxmemory policy is selected, idle time not tracked. Please note "
		     "that when switching between policies at runtime LRU and LFU data will take "
		     "some time to adjust.|");
	harness_close(&h);
}
END_TEST

/* ---- RESTORE, limits ---- */

static bool restore_version(unsigned version)
{
	uint8_t payload[] = { 0, 3, 'a', 'b', 'c', (uint8_t)version, 0, 0, 0, 0, 0, 0, 0, 0, 0 };
	uint64_t crc = crc64_jones(0, payload, 7);
	struct arg argv[] = { { (const uint8_t *)"restore", 7 },
			      { (const uint8_t *)"r", 1 },
			      { (const uint8_t *)"0", 1 },
			      { payload, sizeof(payload) },
			      { (const uint8_t *)"replace", 7 } };
	memcpy(payload + 7, &crc, sizeof(crc));
	return harness_run(&h, 5, argv);
}

START_TEST(test_restore_of_other_versions)
{
	harness_open(&h, 0, 1);
	for (unsigned version = 0; version <= 15; version++)
		ck_assert(restore_version(version));
	assert_reply("GET r", "$3|abc|");
	ck_assert(restore_version(80)); /* Valkey 9 */
	ck_assert(restore_version(81));
	ck_assert(!restore_version(16));
	ck_assert(!restore_version(82));
	ck_assert(!restore_version(255));
	harness_close(&h);
}
END_TEST

START_TEST(test_limits)
{
	harness_open(&h, 0, 1);
	assert_reply("SETRANGE a 536870912 x",
		     "-ERR string exceeds maximum allowed size (proto-max-bulk-len)|");
	assert_reply("SETRANGE a 9223372036854775807 xx",
		     "-ERR string exceeds maximum allowed size (proto-max-bulk-len)|");
	assert_reply("SETRANGE a 20000 x", ":20001|");
	assert_reply("SETRANGE b 20000 x", ":20001|");
	assert_reply("LCS a b", "-ERR Insufficient memory, transient memory for LCS exceeds "
				"proto-max-bulk-len|");
	assert_reply("SETRANGE c 60 x", ":61|");
	assert_reply("LCS a c LEN", ":61|");
	harness_close(&h);
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		TEST(test_replies_are_those_of_redis),
		TEST(test_scan_visits_every_key),
		TEST_SLOW(test_scan_while_the_table_grows_and_shrinks),
		TEST(test_scan_of_one_shard_of_four),
		TEST(test_scan_cursors_of_a_huge_partition_fit_in_31_bits),
		TEST(test_expired_keys_are_absent),
		TEST(test_carried_keys_keep_expiry_and_encoding),
		TEST(test_use_of_keys),
		TEST(test_restore_of_other_versions),
		TEST(test_limits),
	};
	return RUN_TESTS("command_replies", tests);
}
