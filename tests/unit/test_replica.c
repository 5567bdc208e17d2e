/* What concurrent writes give, for strings, counters, TTLs, hashes, sets and sorted sets. */
#include <stdio.h>

#include "bulkhead/crdt/backlog.h"
#include "bulkhead/crdt/delta.h"
#include "bulkhead/store/replicated.h"
#include "bulkhead/store/tx.h"
#include "bulkhead/store/upkeep.h"
#include "replica_net.h"
#include "test_base.h"

static struct net net;

/* Too long for a pack. */
#define LONG_MEMBER "0123456789012345678901234567890123456789012345678901234567890123456789"

/* Commands are separated by semicolons. `first` runs on node 0 and then `second` on node 1, neither
 * seeing the other. In `reply` a blank stands for CR LF. */
static const struct conflict {
	const char *before, *first, *second, *read, *reply;
} conflicts[] = {
	{ "", "SET k a", "SET k b", "GET k", "$1 b" },
	{ "SET k a", "SET k b", "DEL k", "GET k", "$1 b" },
	{ "", "SET k a", "SET k b;DEL k", "GET k", "$1 a" },
	{ "SET k a", "", "DEL k", "GET k", "$-1" },
	{ "SET k 10", "INCRBY k 5;INCR k", "DECRBY k 2", "GET k", "$2 14" },
	{ "INCRBY k 10", "INCR k", "DEL k", "GET k", "$1 1" },
	{ "INCRBY k 10", "DEL k", "INCR k", "GET k", "$1 1" },
	{ "INCRBY k 10", "INCR k", "SET k 100", "GET k", "$3 101" },
	{ "INCR k;EXPIRE k 100", "DEL k", "INCR k", "TTL k", ":100" },
	{ "SET k 7 EX 100", "INCRBYFLOAT k 0.5", "DEL k", "TTL k", ":100" },
	{ "INCR k;EXPIRE k 100", "INCR k", "DEL k;INCR k", "TTL k", ":100" },
	{ "INCR k;EXPIRE k 100", "INCR k", "SET k 5", "TTL k", ":-1" },
	{ "INCR k;EXPIRE k 100", "EXPIRE k 50", "INCR k", "TTL k", ":50" },
	{ "INCR k;EXPIRE k 100;INCR k", "DEL k;INCR k", "", "TTL k", ":-1" },
	{ "HINCRBY k f 1;HEXPIRE k 100 FIELDS 1 f", "HDEL k f", "HINCRBY k f 1",
	  "HTTL k FIELDS 1 f", "*1 :100" },
	{ "HINCRBY k f 1;EXPIRE k 100", "DEL k", "HINCRBY k f 1", "TTL k", ":100" },
	{ "ZADD k 1 m;EXPIRE k 100", "ZINCRBY k 1 m;ZINCRBY k 1 n", "DEL k", "TTL k", ":100" },
	{ "HINCRBY k f 1;EXPIRE k 100", "EXPIRE k 50", "HINCRBY k f 1", "TTL k", ":50" },
	{ "HSET k f 1;EXPIRE k 100;HINCRBY k f 1", "DEL k;HINCRBY k f 1", "", "TTL k", ":-1" },
	{ "HSET k f 1;EXPIRE k 100", "DEL k", "HSET k f 2 g 2", "TTL k", ":100" },
	{ "SADD k a;EXPIRE k 100", "SADD k b c", "DEL k", "TTL k", ":100" },
	{ "SADD k a;EXPIRE k 100", "SADD k a", "SREM k a", "TTL k", ":100" },
	{ "ZADD k 1 a;EXPIRE k 100", "ZREMRANGEBYSCORE k 0 1", "ZADD k 2 b", "TTL k", ":100" },
	{ "ZADD k 1 a;EXPIRE k 100", "DEL k", "ZADD k 1 a", "TTL k", ":100" },
	{ "RPUSH k a;EXPIRE k 100", "DEL k", "LPUSH k b c", "TTL k", ":100" },
	{ "RPUSH k a;EXPIRE k 100", "LINSERT k AFTER a b", "LPOP k", "TTL k", ":100" },
	{ "XADD k * f v;EXPIRE k 100", "DEL k", "XADD k * f v", "TTL k", ":100" },
	{ "XADD k 1 f v;EXPIRE k 100", "DEL k", "XDEL k 1", "TTL k", ":100" },
	{ "XADD k 1 f v;EXPIRE k 100", "DEL k", "XSETID k 5", "TTL k", ":100" },
	{ "XADD k 1 f v;EXPIRE k 100", "DEL k", "XGROUP CREATE k g 0", "TTL k", ":100" },
	{ "INCR k;EXPIRE k 100", "DEL k", "APPEND k 0", "TTL k", ":100" },
	{ "SADD k a;EXPIRE k 100", "PERSIST k", "SADD k b", "TTL k", ":-1" },
	{ "SADD k a;EXPIRE k 100;SADD k b", "PERSIST k;SADD k c", "DEL k", "TTL k", ":-1" },
	{ "SADD k a b;EXPIRE k 100", "DEL k;SADD k c", "SREM k a", "TTL k", ":-1" },
	{ "SET k @", "SETBIT k 7 1", "SETBIT k 7 0", "GET k", "$1 @" },
	{ "SET k @", "SETBIT k 7 1", "BITFIELD k SET u4 4 0", "GET k", "$1 @" },
	{ "SET k @", "SETBIT k 7 1", "BITFIELD k SET u8 4 0", "GETRANGE k 0 0", "$1 @" },
	{ "SET k a", "SETRANGE k 0 b", "SETRANGE k 0 a", "GET k", "$1 a" },
	{ "SET k a", "EXPIRE k 100", "PERSIST k", "TTL k", ":-1" },
	{ "SET k a", "EXPIRE k 100", "GETEX k PERSIST", "TTL k", ":-1" },
	{ "SADD k a", "EXPIRE k 100", "PERSIST k", "TTL k", ":-1" },
	{ "HSET k f a", "HEXPIRE k 100 FIELDS 1 f", "HPERSIST k FIELDS 1 f", "HTTL k FIELDS 1 f",
	  "*1 :-1" },
	{ "HSET k f a", "HEXPIRE k 100 FIELDS 1 f", "HGETEX k PERSIST FIELDS 1 f",
	  "HTTL k FIELDS 1 f", "*1 :-1" },
	{ "ZADD k 4 m", "ZREM k m", "ZINCRBY k 0 m", "ZSCORE k m", "$1 0" },
	{ "ZADD k 1 " LONG_MEMBER, "ZADD k -0 m", "", "ZSCORE k m", "$2 -0" },
	{ "", "SET k text", "INCR k", "GET k", "$4 text" },
	{ "", "INCRBY k 9223372036854775807", "INCR k", "GET k", "$19 9223372036854775807" },
	{ "", "INCRBYFLOAT k 1.5", "INCR k", "GET k", "$3 2.5" },
	{ "INCRBYFLOAT k 0.1", "", "INCRBYFLOAT k 0.2", "GET k", "$3 0.3" },
	{ "INCR k", "APPEND k 0", "", "GET k", "$2 10" },
	{ "SET k abcd", "SETRANGE k 0 XY", "SETRANGE k 1 Z", "GET k", "$4 XZcd" },
	{ "SET k a", "APPEND k bb", "APPEND k c", "GET k", "$3 acb" },
	{ "SET k a", "DEL k", "APPEND k b", "GET k", "$-1" },
	{ "", "SETBIT k 1 1", "SETBIT k 7 1", "GET k", "$1 A" },
	{ "SET k C", "SETBIT k 6 0", "SETBIT k 2 1", "GET k", "$1 a" },
	{ "SET k @", "BITFIELD k SET u4 4 3", "BITFIELD k SET u4 4 4", "GET k", "$1 D" },
	{ "", "PFADD k a b", "PFADD k b c", "PFCOUNT k", ":3" },
	{ "PFADD k a;PFDEBUG TODENSE k", "PFADD k b", "PFADD k c", "PFCOUNT k", ":3" },
	{ "PFADD k a", "DEL k", "PFCOUNT k", "EXISTS k", ":0" },
	{ "SET k a", "EXPIRE k 200", "EXPIRE k 100", "TTL k", ":200" },
	{ "SADD k a;EXPIRE k 50", "PERSIST k", "EXPIRE k 100", "TTL k", ":-1" },
	{ "SET k a", "SET k b", "EXPIRE k 100", "GET k", "$1 b" },
	{ "SET k a", "DEL k", "EXPIRE k 100", "EXISTS k", ":0" },
	{ "SADD k a;EXPIRE k 50", "SREM k a;SADD k b", "", "TTL k", ":-1" },
	{ "SADD k a", "SADD k a", "SREM k a", "SMEMBERS k", "*1 $1 a" },
	{ "SADD k a", "SADD k b", "DEL k", "SMEMBERS k", "*1 $1 b" },
	{ "", "HSET k f a g a", "HSET k f b", "HMGET k f g", "*2 $1 b $1 a" },
	{ "HSET k f 10", "HINCRBY k f 1", "HINCRBY k f 2", "HGET k f", "$2 13" },
	{ "HINCRBY k f 10", "HINCRBY k f 1", "DEL k", "HGET k f", "$1 1" },
	{ "HSET k f a", "HEXPIRE k 200 FIELDS 1 f", "HEXPIRE k 100 FIELDS 1 f", "HTTL k FIELDS 1 f",
	  "*1 :200" },
	{ "ZADD k 1 m", "ZINCRBY k 2 m", "ZINCRBY k 4 m", "ZSCORE k m", "$1 7" },
	{ "ZADD k 1 m", "ZADD k 1 m", "ZREM k m", "ZSCORE k m", "$1 1" },
	{ "ZADD k 4 m", "ZINCRBY k 2 m", "ZREM k m", "ZSCORE k m", "$1 2" },
	{ "", "ZINCRBY k inf m", "ZINCRBY k -inf m", "ZSCORE k m", "$1 0" },
	{ "", "HSET k f v", "SET k a", "TYPE k", "+hash" },
	{ "", "HSET k f v;DEL k", "SADD k a", "TYPE k", "+set" },
	{ "SADD k a", "RENAME k to", "SADD k b", "SMEMBERS k", "*1 $1 b" },
	{ "SET old a;INCR k", "SET new b;INCR k", "FLUSHALL", "KEYS *", "*1 $3 new" },
};

static void run_all(unsigned node, const char *lines)
{
	while (*lines != '\0') {
		size_t len = strcspn(lines, ";");
		const char *reply = net_run(&net, node, "%.*s", (int)len, lines);
		ck_assert_msg(reply[0] != '-', "%s: %s", lines, reply);
		lines += len + (lines[len] == ';');
	}
}

static void expect_everywhere(const char *line, const char *expected, const char *context)
{
	for (unsigned node = 0; node < net.count; node++) {
		char text[256];
		size_t len = 0;
		for (const char *c = net_run(&net, node, "%s", line); c[1] && len < 255; c++) {
			if (*c != '\r')
				text[len++] = *c == '\n' ? ' ' : *c;
		}
		text[len] = '\0';
		ck_assert_msg(strcmp(text, expected) == 0, "%s: %s on node %u: %s, not %s", context,
			      line, node, text, expected);
	}
}

static void run_conflicts(bool by_state)
{
	for (size_t i = 0; i < sizeof(conflicts) / sizeof(conflicts[0]); i++) {
		const struct conflict *c = &conflicts[i];
		net_open(&net, 3);
		run_all(0, c->before);
		net_sync(&net, by_state);
		run_all(0, c->first);
		run_all(1, c->second);
		net_sync(&net, by_state);
		expect_everywhere(c->read, c->reply, c->first);
		run_all(2, "DEL k to new");
		net_settle(&net);
		expect_everywhere("KEYS *", "*0", c->first);
		for (unsigned node = 0; node < net.count; node++)
			ck_assert_msg(net_metadata(&net, node) == 0, "metadata is left by row %zu",
				      i);
		net_close(&net);
	}
}

START_TEST(test_conflicts_by_deltas)
{
	run_conflicts(false);
}
END_TEST

START_TEST(test_conflicts_by_states)
{
	run_conflicts(true);
}
END_TEST

START_TEST(test_hidden_type_does_not_resurface)
{
	net_open(&net, 2);
	run_all(0, "SET k a");
	run_all(1, "SADD k m");
	net_sync(&net, false);
	ck_assert_uint_gt(net.node[0].h.sh.page->replica.conflicts[CONFLICT_OF_TYPES], 0);
	run_all(0, "SREM k m");
	net_sync(&net, false);
	expect_everywhere("EXISTS k", ":0", "emptied");
	net_close(&net);
}
END_TEST

/* Node 1 writes before the deadline and node 0 after it, neither seeing the other. */
START_TEST(test_late_write_expires_with_what_it_changed)
{
	static const struct conflict rows[] = {
		{ "SET k 0 PX 100", "INCR k", "DEL k", "EXISTS k", ":0" },
		{ "ZADD k 1 a;PEXPIRE k 100", "ZADD k 2 b", "DEL k", "EXISTS k", ":0" },
		{ "HINCRBY k f 1;HPEXPIRE k 100 FIELDS 1 f", "HINCRBY k f 1", "HINCRBY k other 1",
		  "HKEYS k", "*1 $5 other" },
	};
	for (const struct conflict *c = rows; c < rows + sizeof(rows) / sizeof(*c); c++) {
		net_open(&net, 2);
		run_all(0, c->before);
		net_sync(&net, false);
		run_all(1, c->first);
		net.now_ms += 200;
		run_all(0, c->second);
		net_sync(&net, false);
		expect_everywhere(c->read, c->reply, c->first);
		net_close(&net);
	}
}
END_TEST

START_TEST(test_field_ttl_extended_on_a_peer_keeps_the_field)
{
	net_open(&net, 2);
	run_all(0, "HSET swept old v f v;HPEXPIRE swept 10 FIELDS 1 old;"
		   "HPEXPIRE swept 100 FIELDS 1 f;"
		   "HSET written other v f v;HPEXPIRE written 100 FIELDS 1 f");
	net.now_ms += 20;
	net_settle(&net);
	run_all(1, "HEXPIRE swept 1000 FIELDS 1 f;HEXPIRE written 1000 FIELDS 1 f");
	net.now_ms += 200;
	run_all(0, "HSET written other w");
	(void)expire_cycle(&net.node[0].h.sh, 1, 60000000);
	ck_assert_uint_eq(net.node[0].h.sh.page->stats.expired_fields, 1);
	net_sync(&net, false);
	expect_everywhere("HKEYS swept", "*1 $1 f", "active expiry");
	expect_everywhere("HGET written f", "$1 v", "write to another field");
	net_close(&net);
}
END_TEST

/* Expiry and eviction cannot fail, so their WAL frame must not grow with the value. */
START_TEST(test_removing_many_remote_counters_is_bounded)
{
	enum { FIELDS = 40 };
	static uint8_t name[256 << 10];
	uint8_t field = 0;
	const struct arg key = { name, sizeof(name) };
	const struct arg increment[] = {
		{ (const uint8_t *)"HINCRBY", 7 }, key, { &field, 1 }, { (const uint8_t *)"1", 1 }
	};
	for (unsigned by_state = 0; by_state < 2; by_state++) {
		net_open(&net, 2);
		for (field = 0; field < (uint8_t)FIELDS; field++)
			net_run_argv(&net, 1, 4, increment);
		net_sync(&net, true);
		size_t before = net.node[0].wal.len;
		net_run_argv(&net, 0, 2, (struct arg[]){ { (const uint8_t *)"DEL", 3 }, key });
		ck_assert_uint_lt(net.node[0].wal.len - before, 3 * sizeof(name));
		for (field = FIELDS - 1; field <= (uint8_t)FIELDS; field++)
			net_run_argv(&net, 1, 4, increment);
		net_sync(&net, by_state);
		ck_assert_ptr_null(net_difference(&net, 0, 1));
		net_run_argv(&net, 1, 2, (struct arg[]){ { (const uint8_t *)"HLEN", 4 }, key });
		ck_assert_mem_eq(net.node[1].h.reply.data, ":1\r\n", 4);
		net_close(&net);
	}
}
END_TEST

START_TEST(test_lost_writes_return_and_epochs_are_merged)
{
	struct key k;
	key_init(&k, "k", 1);
	net_open(&net, 2);
	run_all(0, "INCR k");
	size_t durable = net.node[0].wal.len;
	run_all(0, "INCRBY k 10");
	net_sync(&net, false);
	net_recover(&net, 0, durable);
	ck_assert_str_eq(net_run(&net, 0, "INCRBY k 100"), ":101\r\n");
	ck_assert_uint_eq(replicated_vector(&net.node[0].h.sh, k.partition)->count, 2);
	net_settle(&net);
	expect_everywhere("GET k", "$3 111", "lost tail");
	ck_assert_uint_eq(replicated_vector(&net.node[1].h.sh, k.partition)->count, 1);
	net_close(&net);
}
END_TEST

START_TEST(test_append_traffic_is_linear)
{
	enum { APPENDS = 1000 };
	net_open(&net, 2);
	for (unsigned i = 0; i < APPENDS; i++)
		run_all(0, "APPEND k 0123456789");
	ck_assert_uint_lt(net_send_deltas(&net, 0, 1, UINT64_MAX), APPENDS * 64);
	expect_everywhere("STRLEN k", ":10000", "appended");
	net_settle(&net);
	ck_assert_uint_eq(net_metadata(&net, 1), 1);
	net_close(&net);
}
END_TEST

START_TEST(test_pfmerge_sends_only_raised_registers)
{
	net_open(&net, 2);
	for (unsigned i = 0; i < 500; i++)
		(void)net_run(&net, 0, "PFADD k a%u b%u c%u d%u", i, i, i, i);
	run_all(0, "PFDEBUG TODENSE k;PFCOUNT k;PFADD {k}2 1 2 3 4 5 6 7 8");
	net_sync(&net, false);
	run_all(0, "PFMERGE k {k}2");
	run_all(1, "PFADD k concurrent");
	ck_assert_uint_lt(net_send_deltas(&net, 0, 1, UINT64_MAX), 256);
	expect_everywhere("PFADD k 1 2 3 4 5 6 7 8", ":0", "merged");
	net_sync(&net, false);
	ck_assert_ptr_null(net_difference(&net, 0, 1));
	net_close(&net);
}
END_TEST

START_TEST(test_concurrent_pfmerges_of_many_registers)
{
	for (unsigned by_state = 0; by_state < 2; by_state++) {
		net_open(&net, 2);
		run_all(0, "PFADD k a;PFDEBUG TODENSE k");
		net_sync(&net, false);
		for (unsigned i = 0; i < 2000; i++)
			(void)net_run(&net, i % 2, "PFADD {k}%u a%u b%u c%u d%u", i % 2, i, i, i,
				      i);
		run_all(0, "PFMERGE k {k}0;PFCOUNT k");
		run_all(1, "PFMERGE k {k}1;PFCOUNT k");
		net_sync(&net, by_state);
		ck_assert_ptr_null(net_difference(&net, 0, 1));
		const long count = strtol(net_run(&net, 0, "PFCOUNT k {k}0 {k}1") + 1, NULL, 10);
		for (unsigned node = 0; node < 2; node++)
			ck_assert_int_eq(strtol(net_run(&net, node, "PFCOUNT k") + 1, NULL, 10),
					 count);
		net_close(&net);
	}
}
END_TEST

START_TEST(test_plain_values_have_no_metadata)
{
	net_open(&net, 2);
	run_all(0, "SET a 1;SET b text EX 100;HSET h f v;SADD s m;ZADD z 1 m");
	net_sync(&net, false);
	run_all(1, "SET a 2;SET b more EX 200;HSET h f w;SADD s m;ZADD z 2 m");
	net_sync(&net, false);
	ck_assert_uint_eq(net_metadata(&net, 0) + net_metadata(&net, 1), 0);
	net_close(&net);
}
END_TEST

START_TEST(test_rolled_back_write_does_not_leave)
{
	const struct arg argv[] = { { (const uint8_t *)"INCR", 4 }, { (const uint8_t *)"k", 1 } };
	struct harness *h = &net.node[0].h;
	bool is_unknown;
	const struct command *incr = command_find(2, argv, &is_unknown);
	net_open(&net, 2);
	tx_begin(&h->sh);
	ck_assert(harness_in_tx(h, incr, 2, argv));
	const struct tx_savepoint point = tx_save(&h->sh);
	ck_assert(harness_in_tx(h, incr, 2, argv));
	tx_prepare(&h->sh);
	tx_unprepare(&h->sh, &point);
	tx_commit(&h->sh);
	tx_begin(&h->sh);
	ck_assert(harness_in_tx(h, incr, 2, argv));
	tx_prepare(&h->sh);
	tx_rollback(&h->sh);
	(void)net_send_deltas(&net, 0, 1, UINT64_MAX);
	expect_everywhere("GET k", "$1 1", "rolled back");
	net_close(&net);
}
END_TEST

static enum refusal offer(uint64_t epoch_start_ms, uint64_t ms, unsigned node,
			  const struct vector *context)
{
	struct buf delta = { 0 };
	delta_put_head(&delta, 0,
		       &(struct span){ epoch_start_ms, epoch_start_ms, tx_stamp_at(ms) | node },
		       context);
	enum refusal refusal = replica_merge_delta(net.node[0].replica, slice_of_buf(&delta));
	buf_free(&delta);
	return refusal;
}

START_TEST(test_refusals)
{
	static struct vector none, some;
	net_open(&net, 1);
	run_all(0, "GET k");
	uint64_t now = net.now_ms;
	ck_assert(vector_add(&some, &(struct span){ now, now, tx_stamp_at(now) | 3 }));
	ck_assert_int_eq(offer(now, now, 2, &some), REFUSAL_GAP);
	ck_assert_int_eq(offer(now, now + CLOCK_SKEW_MAX_MS + 1, 2, &none), REFUSAL_CLOCK);
	ck_assert_int_eq(offer(now, now, 1, &none), REFUSAL_OVERLAP);
	ck_assert_int_eq(offer(now, now + 10, 2, &none), REFUSAL_NONE);
	ck_assert_int_eq(offer(now + 5, now + 6, 2, &none), REFUSAL_OVERLAP);
	ck_assert_int_eq(offer(now, now, 0, &none), REFUSAL_MALFORMED);
	for (unsigned node = 3; node <= VECTOR_SPANS_MAX; node++)
		ck_assert_int_eq(offer(now, now, node, &none), REFUSAL_NONE);
	ck_assert_int_eq(offer(now, now, 1000, &none), REFUSAL_EPOCHS);
	run_all(0, "FLUSHALL");
	ck_assert_uint_eq(replicated_vector(&net.node[0].h.sh, 0)->count, VECTOR_SPANS_MAX);
	net_close(&net);
}
END_TEST

/* Returns a SET of that many bytes, until the next call. A delta omits SETRANGE's padding. */
static const char *long_set(const char *key, int bytes)
{
	static char line[6000];
	snprintf(line, sizeof(line), "SET %s %0*d", key, bytes, 0);
	return line;
}

START_TEST(test_backlog_wraps_and_omits)
{
	struct shard *sh = &net.node[0].h.sh;
	struct buf records = { 0 };
	net_open(&net, 2);
	backlog_reset(sh, BACKLOG_BYTES_MIN);
	uint64_t first = sh->page->replica.begin;
	for (unsigned i = 0; i < 300; i++) {
		run_all(0, "INCR k");
		ck_assert_uint_gt(net_send_deltas(&net, 0, 1, UINT64_MAX), 0);
	}
	expect_everywhere("GET k", "$3 300", "wrapped");
	ck_assert(!backlog_read(sh->page, first, 1, &records));
	run_all(0, long_set("big", 5001));
	ck_assert_uint_eq(net_send_deltas(&net, 0, 1, UINT64_MAX), 0);
	net_send_state(&net, 0, 1);
	expect_everywhere("STRLEN big", ":5001", "omitted");
	buf_free(&records);
	net_close(&net);
}
END_TEST

/* Each round resizes the ring at another offset, while it holds deltas that the peer lacks. */
START_TEST(test_backlog_keeps_its_records_when_resized)
{
	struct shard *sh = &net.node[0].h.sh;
	net_open(&net, 2);
	backlog_reset(sh, BACKLOG_BYTES_MIN);
	for (unsigned round = 0; round < 100; round++) {
		for (unsigned i = 0; i < 10; i++)
			run_all(0, "INCR k");
		ck_assert(backlog_grow(sh, 1, 6000 + 100 * round));
		run_all(0, "DEL big");
		run_all(0, long_set("big", 5001));
		ck_assert_uint_gt(net_send_deltas(&net, 0, 1, UINT64_MAX), 0);
		for (unsigned i = 0; i < 10; i++)
			run_all(0, "INCR k");
		backlog_shrink(sh, BACKLOG_BYTES_MIN);
		ck_assert_uint_gt(net_send_deltas(&net, 0, 1, UINT64_MAX), 0);
	}
	expect_everywhere("GET k", "$4 2000", "resized");
	expect_everywhere("STRLEN big", ":5001", "resized");
	net_close(&net);
}
END_TEST

/* Runs a command on node 0, and returns its delta, which lies in `bytes`. */
static struct slice delta_of(const char *line, struct buf *bytes)
{
	struct shard *sh = &net.node[0].h.sh;
	const uint64_t position = sh->page->replica.end;
	struct backlog_record record;
	run_all(0, line);
	backlog_publish(sh);
	ck_assert(backlog_read_part(sh->page, position, 0, UINT64_MAX, bytes, &record));
	return record.payload;
}

/* Gives node 1 a range of the delta; from its end on, that is the stub. */
static enum refusal merge_piece(struct slice delta, uint64_t from, uint64_t to)
{
	struct buf piece = { 0 };
	struct delta d;
	ck_assert(delta_decode(delta, &d));
	delta_put_piece(&piece, d.head, delta.len, from,
			(struct slice){ delta.ptr + from, to - from });
	struct wire in = wire_of(slice_of_buf(&piece));
	const enum refusal refusal = replica_merge_delta(net.node[1].replica, wire_bytes(&in));
	buf_free(&piece);
	return refusal;
}

START_TEST(test_a_stub_needs_all_pieces)
{
	struct buf bytes = { 0 };
	net_open(&net, 2);
	const struct slice delta = delta_of(long_set("k", 301), &bytes);
	(void)net_run(&net, 1, "GET k"); /* advances its clock */
	ck_assert_int_eq(merge_piece(delta, delta.len, delta.len), REFUSAL_GAP);
	(void)merge_piece(delta, 0, 100);
	(void)merge_piece(delta, 101, delta.len);
	ck_assert_int_eq(merge_piece(delta, delta.len, delta.len), REFUSAL_GAP);
	(void)merge_piece(delta, 0, 200);
	(void)merge_piece(delta, 0, 100);
	(void)merge_piece(delta, 150, delta.len);
	ck_assert_str_eq(net_run(&net, 1, "EXISTS k"), ":0\r\n");
	for (unsigned i = 0; i < 2; i++)
		ck_assert_int_eq(merge_piece(delta, delta.len, delta.len), REFUSAL_NONE);
	expect_everywhere("STRLEN k", ":301", "assembled");
	buf_free(&bytes);
	net_close(&net);
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		TEST_SLOW(test_conflicts_by_deltas),
		TEST_SLOW(test_conflicts_by_states),
		TEST(test_hidden_type_does_not_resurface),
		TEST(test_late_write_expires_with_what_it_changed),
		TEST(test_field_ttl_extended_on_a_peer_keeps_the_field),
		TEST_SLOW(test_removing_many_remote_counters_is_bounded),
		TEST(test_lost_writes_return_and_epochs_are_merged),
		TEST_SLOW(test_append_traffic_is_linear),
		TEST_SLOW(test_pfmerge_sends_only_raised_registers),
		TEST_SLOW(test_concurrent_pfmerges_of_many_registers),
		TEST(test_plain_values_have_no_metadata),
		TEST(test_rolled_back_write_does_not_leave),
		TEST(test_refusals),
		TEST(test_backlog_wraps_and_omits),
		TEST(test_backlog_keeps_its_records_when_resized),
		TEST(test_a_stub_needs_all_pieces),
	};
	return RUN_TESTS("replica", tests);
}
