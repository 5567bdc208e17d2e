/* The active expiry cycle. */
#include "bulkhead/store/upkeep.h"

#include "test_keyspace.h"

enum { EFFORT = 1, PLENTY_US = 60 * 1000000 };

static struct store store;

static void fill(unsigned db, unsigned from, unsigned to, uint64_t expire_ms)
{
	char name[32];
	for (unsigned i = from; i < to; i++) {
		snprintf(name, sizeof(name), "key:%u", i);
		put(&store, db, name, "value", expire_ms);
	}
}

START_TEST(test_nothing_to_do)
{
	keys_open(&store);
	ck_assert(!expire_cycle(&store.sh, EFFORT, PLENTY_US));
	fill(0, 0, 1000, TTL_NONE);
	fill(1, 0, 1000, TEST_NOW_MS + 1);
	ck_assert(!expire_cycle(&store.sh, EFFORT, PLENTY_US));
	ck_assert_uint_eq(keyspace_count(&store.sh, 0), 1000);
	ck_assert_uint_eq(keyspace_count(&store.sh, 1), 1000);
	keys_close(&store);
}
END_TEST

/* Cycles are skipped only if they would remove nothing. */
START_TEST(test_skip)
{
	enum { KEYS = 20000, CYCLES = 10, SKIPS_PER_ROUND = 5 };
	const uint64_t due_ms = TEST_NOW_MS + 1000;
	keys_open(&store);
	fill(3, 0, KEYS, due_ms + 3600000);
	fill(3, KEYS, KEYS + 1, due_ms);
	for (unsigned i = 0; i < 2 * SKIPS_PER_ROUND; i++)
		ck_assert(expire_skip(&store.sh, EFFORT, CYCLES, due_ms - 1));
	for (unsigned i = 0; expire_skip(&store.sh, EFFORT, CYCLES, due_ms + 1); i++)
		ck_assert_uint_lt(i, SKIPS_PER_ROUND);
	ck_assert_uint_eq(keyspace_count(&store.sh, 3), KEYS + 1);
	store.sh.now_ms = due_ms + 1;
	for (unsigned i = 0; i < CYCLES; i++)
		(void)expire_cycle(&store.sh, EFFORT, PLENTY_US);
	ck_assert_uint_eq(keyspace_count(&store.sh, 3), KEYS);

	fill(4, 0, KEYS, due_ms + 3600000);
	ck_assert(!expire_skip(&store.sh, EFFORT, 500, due_ms + 1)); /* too many to check */
	keys_close(&store);
}
END_TEST

START_TEST(test_removes_what_is_due)
{
	keys_open(&store);
	fill(0, 0, 2000, TEST_NOW_MS + 5);
	fill(0, 2000, 2500, TEST_NOW_MS + 6);
	fill(0, 2500, 3000, TTL_NONE);
	fill(7, 0, 300, TEST_NOW_MS + 5);
	store.sh.now_ms = TEST_NOW_MS + 5;
	/* So many are due that one call goes once round. */
	ck_assert(!expire_cycle(&store.sh, EFFORT, PLENTY_US));
	ck_assert_uint_eq(keyspace_count(&store.sh, 0), 1000);
	ck_assert_uint_eq(keyspace_count(&store.sh, 7), 0);
	ck_assert_uint_eq(store.sh.page->expires[0], 500);
	ck_assert_uint_eq(store.sh.page->stats.expired_keys, 2300);
	assert_value(&store, 0, "key:1999", NULL);
	assert_value(&store, 0, "key:2000", "value");
	assert_value(&store, 0, "key:2999", "value");
	keys_close(&store);
}
END_TEST

/* Without time for more than one look, each call still gets on, and says that it is behind. */
START_TEST(test_small_budget)
{
	unsigned calls = 0;
	keys_open(&store);
	fill(0, 0, 3000, TEST_NOW_MS + 5);
	fill(5, 0, 3000, TEST_NOW_MS + 5);
	store.sh.now_ms = TEST_NOW_MS + 5;
	while (expire_cycle(&store.sh, EFFORT, 0)) {
		calls++;
		ck_assert_uint_lt(calls, 6000);
		if (calls != 50)
			continue;
		/* Neither database waits for the other. */
		ck_assert_uint_lt(keyspace_count(&store.sh, 0), 2900);
		ck_assert_uint_lt(keyspace_count(&store.sh, 5), 2900);
		keys_verify(&store);
	}
	ck_assert_uint_gt(calls, 100);
	ck_assert_uint_gt(store.sh.page->stats.expired_time_cap_reached, 0);
	keys_close(&store);
}
END_TEST

/* A few expired keys among many others are not worth a long search, but they go in the end. */
START_TEST(test_few_among_many)
{
	unsigned calls = 1;
	keys_open(&store);
	fill(0, 0, 10000, TEST_NOW_MS + 1000000);
	fill(0, 10000, 10100, TEST_NOW_MS + 5);
	store.sh.now_ms = TEST_NOW_MS + 5;
	ck_assert(!expire_cycle(&store.sh, EFFORT, PLENTY_US));
	ck_assert_uint_gt(keyspace_count(&store.sh, 0), 10000);
	while (keyspace_count(&store.sh, 0) != 10000) {
		ck_assert(!expire_cycle(&store.sh, EFFORT, PLENTY_US));
		ck_assert_uint_lt(++calls, 60);
	}
	/* More effort takes fewer calls. */
	fill(0, 10000, 10100, TEST_NOW_MS + 6);
	store.sh.now_ms = TEST_NOW_MS + 6;
	unsigned more = 0;
	while (keyspace_count(&store.sh, 0) != 10000) {
		(void)expire_cycle(&store.sh, 10, PLENTY_US);
		ck_assert_uint_lt(++more, calls);
	}
	keys_close(&store);
}
END_TEST

START_TEST(test_off)
{
	keys_open(&store);
	fill(0, 0, 100, TEST_NOW_MS + 5);
	store.sh.now_ms = TEST_NOW_MS + 5;
	store.sh.expire_is_off = true;
	ck_assert(!expire_cycle(&store.sh, EFFORT, PLENTY_US));
	ck_assert_uint_eq(keyspace_count(&store.sh, 0), 100);
	store.sh.expire_is_off = false;
	ck_assert(!expire_cycle(&store.sh, EFFORT, PLENTY_US));
	ck_assert_uint_eq(keyspace_count(&store.sh, 0), 0);
	keys_close(&store);
}
END_TEST

/* Hash tags put everything into one partition, into long chains even. */
START_TEST(test_one_partition)
{
	keys_open(&store);
	for (unsigned i = 0; i < 1000; i++) {
		char name[32];
		snprintf(name, sizeof(name), "{tag}%u", i);
		put(&store, 0, name, "v", TEST_NOW_MS + 5 + i % 2);
	}
	store.sh.now_ms = TEST_NOW_MS + 5;
	for (unsigned i = 0; i < 5; i++)
		(void)expire_cycle(&store.sh, EFFORT, PLENTY_US);
	ck_assert_uint_eq(keyspace_count(&store.sh, 0), 500);
	keys_close(&store);
}
END_TEST

struct recorder {
	struct effect_sink sink;
	unsigned expired, other;
};

static void record(struct effect_sink *sink, const struct effect *e)
{
	struct recorder *r = (struct recorder *)sink;
	if (e->kind == EFFECT_KEY_REMOVE && e->reason == REMOVE_EXPIRED && e->db == 3 &&
	    e->partition == key_slot(e->key, e->key_len) >> 6)
		r->expired++;
	else
		r->other++;
}

START_TEST(test_effects)
{
	struct recorder r = { .sink = { record } };
	keys_open(&store);
	fill(3, 0, 50, TEST_NOW_MS + 5);
	store.sh.now_ms = TEST_NOW_MS + 5;
	store.sh.sink = &r.sink;
	(void)expire_cycle(&store.sh, EFFORT, PLENTY_US);
	ck_assert_uint_eq(r.expired, 50);
	ck_assert_uint_eq(r.other, 0);
	keys_close(&store);
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		TEST(test_nothing_to_do), TEST(test_removes_what_is_due),
		TEST(test_small_budget),  TEST(test_few_among_many),
		TEST(test_off),           TEST(test_one_partition),
		TEST(test_effects),       TEST(test_skip),
	};

	return RUN_TESTS("store/expire", tests);
}
