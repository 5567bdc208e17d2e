/* What a member keeps beyond a standalone node, in bytes of the arena per key. The clock is the
 * test's own, so the figures are exact. */
#include <stdio.h>

#include "bulkhead/store/arena.h"
#include "replica_net.h"
#include "test_base.h"

enum { KEYS = 1000, QUIET_MS = 20000, NAME_BYTES = 24, LINE_BYTES = 256 };

#define TEN(x) x "0 " x "1 " x "2 " x "3 " x "4 " x "5 " x "6 " x "7 " x "8 " x "9"

/* The first line runs `times` for each key, a millisecond apart, and the second once. */
static const struct shape {
	const char *line, *then;
	unsigned times, extra_bytes_max;
} shapes[] = {
	{ "INCR @", "EXPIRE @ 9000", 1, 20 },
	{ "INCR @", "EXPIRE @ 9000", 5, 28 },
	{ "SADD @ " TEN("10000#"), NULL, 1, 28 },
	{ "SADD @ 10000#", NULL, 20, 80 },
	{ "HSET @ " TEN("a") " " TEN("b"), NULL, 1, 36 },
	{ "HSET @ field# value", "EXPIRE @ 9000", 10, 64 },
	{ "ZADD @ # member#", NULL, 20, 80 },
	{ "RPUSH @ " TEN("job"), NULL, 1, 20 },
	{ "LPUSH @ job#", NULL, 10, 36 },
	{ "RPUSH {one}queue job#", NULL, 1, 4 },
	{ "RPUSH {one}queue " TEN("job"), NULL, 1, 8 },
};

static struct net net;
static struct harness alone;

static void run(const char *shape, unsigned key, unsigned number)
{
	char name[NAME_BYTES], line[LINE_BYTES];
	snprintf(name, sizeof(name), "{one}%011u", key);
	harness_fill_in(line, sizeof(line), shape, name, number);
	ck_assert_msg(*net_run(&net, 0, "%s", line) != '-' && harness_line(&alone, line), "%s",
		      line);
}

/* Returns what the member uses beyond the standalone node. */
static uint64_t fill(const struct shape *s, unsigned first_key)
{
	for (unsigned key = first_key; key < first_key + KEYS; key++) {
		for (unsigned i = 0; i < s->times; i++)
			run(s->line, key, i);
		if (s->then != NULL)
			run(s->then, key, 0);
	}
	(void)net_send_deltas(&net, 0, 1, UINT64_MAX);
	net.now_ms += QUIET_MS;
	net_settle(&net);
	return arena_used_bytes(&net.node[0].h.sh) - arena_used_bytes(&alone.sh);
}

/* The first keys also pay for the tables of their partition. */
static void measure(const struct shape *s)
{
	net_open(&net, 2);
	harness_open(&alone, 2, NET_NODES_MAX);
	alone.shards = 1;
	alone.sh.index = 0;
	alone.now_ms = net.now_ms;
	const uint64_t before = fill(s, 0);
	const unsigned long long extra = (fill(s, KEYS) - before) / KEYS;
	printf("%3llu bytes: %u x %s\n", extra, s->times, s->line);
#ifndef __SANITIZE_ADDRESS__ /* its red zones change the sizes of blocks */
	ck_assert_msg(extra <= s->extra_bytes_max, "%s: %llu bytes", s->line, extra);
#endif
	harness_close(&alone);
	net_close(&net);
}

START_TEST(test_metadata_is_small)
{
	for (size_t i = 0; i < sizeof(shapes) / sizeof(*shapes); i++)
		measure(&shapes[i]);
}
END_TEST

/* Every partition has a table of hidden databases. It grows for a higher one, and loses nothing. */
START_TEST(test_first_metadata_is_small)
{
	enum { FIRST_BYTES_MAX = 1024 };
	net_open(&net, 2);
	(void)net_run(&net, 0, "SET {one}plain 1");
	const uint64_t before = arena_used_bytes(&net.node[0].h.sh);
	(void)net_run(&net, 0, "INCR {one}counter");
	ck_assert_uint_le(arena_used_bytes(&net.node[0].h.sh) - before, FIRST_BYTES_MAX);
	(void)net_run(&net, 1, "INCR {one}counter");
	for (unsigned db = 1; db < BH_MEMBER_DBS; db += 7) {
		net.node[0].h.db = db;
		(void)net_run(&net, 0, "INCR {one}counter");
	}
	net_sync(&net, true);
	ck_assert_str_eq(net_run(&net, 1, "INCR {one}counter"), ":3\r\n");
	harness_verify(&net.node[0].h);
	harness_verify(&net.node[1].h);
	net_close(&net);
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = { TEST_SLOW(test_metadata_is_small),
					    TEST(test_first_metadata_is_small) };
	return RUN_TESTS("replica_memory", tests);
}
