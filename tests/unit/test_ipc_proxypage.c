#include "bulkhead/ipc/proxypage.h"

#include <string.h>

#include "bulkhead/base/rand.h"
#include "test_base.h"
#include "test_child.h"

#define PROXIES 3

static struct proxypage page[PROXIES];
static const struct proxypage *const pages[PROXIES] = { &page[0], &page[1], &page[2] };

static unsigned blocker;

static void fresh_pages(void)
{
	memset(page, 0, sizeof(page));
	for (uint32_t slot = 0; slot < PROXIES; slot++)
		proxypage_own(&page[slot], slot);
}

START_TEST(test_keys_grow_over_all_proxies)
{
	uint64_t last = 0;
	struct rng r;

	fresh_pages();
	rng_seed(&r, 1);
	for (int i = 0; i < 1000; i++) {
		unsigned slot = (unsigned)rng_below(&r, PROXIES);
		unsigned shard = (unsigned)rng_below(&r, BH_SHARDS_MAX);
		uint64_t key = bakery_begin(&page[slot], pages, PROXIES, 0);

		ck_assert_uint_gt(key, last);
		ck_assert_uint_eq(key & 0xff, slot);
		ck_assert_uint_le(page[slot].intent, key >> 8);
		ck_assert_uint_eq(page[slot].ticket, key >> 8);
		ck_assert_uint_ge(bakery_bound(pages, PROXIES), key);
		ck_assert_uint_lt(bakery_horizon(pages, PROXIES, shard), key);
		bakery_sent(&page[slot], shard, key);
		ck_assert_uint_eq(bakery_horizon(pages, PROXIES, shard), key);
		bakery_end(&page[slot]);
		ck_assert_uint_eq(page[slot].intent, 0);
		last = key;
	}
}
END_TEST

START_TEST(test_settled_waits_for_intents_not_above_the_key)
{
	uint64_t key1, key2;

	fresh_pages();
	key1 = bakery_begin(&page[1], pages, PROXIES, 0);
	ck_assert(!bakery_settled(pages, PROXIES, UINT64_MAX, key1, &blocker));
	ck_assert(bakery_settled(pages, PROXIES, UINT64_MAX, key1 - 1, &blocker));
	key2 = bakery_begin(&page[2], pages, PROXIES, 0);
	bakery_end(&page[1]);
	ck_assert(bakery_settled(pages, PROXIES, UINT64_MAX, key1, &blocker));
	ck_assert(!bakery_settled(pages, PROXIES, UINT64_MAX, key2, &blocker));
	bakery_end(&page[2]);
	ck_assert(bakery_settled(pages, PROXIES, UINT64_MAX, key2, &blocker));
	ck_assert(bakery_settled(pages, PROXIES, UINT64_MAX, UINT64_MAX, &blocker));

	/* Announced, but the ticket may still come out larger: to be waited for all the same. The
	 * slot is the place in `pages`, whatever a hostile page says. */
	page[0].intent = 9;
	page[0].slot = 200;
	blocker = 77;
	ck_assert(!bakery_settled(pages, PROXIES, UINT64_MAX, bakery_key(9, 0), &blocker));
	ck_assert_uint_eq(blocker, 0);
	ck_assert(bakery_settled(pages, PROXIES, UINT64_MAX, bakery_key(9, 0) - 1, &blocker));
	/* A dead slot's intent is frozen and holds nobody up. */
	ck_assert(bakery_settled(pages, PROXIES, ~1ull, bakery_key(9, 0), &blocker));
}
END_TEST

START_TEST(test_next_generation_keeps_the_order)
{
	uint64_t key;

	fresh_pages();
	key = bakery_begin(&page[1], pages, PROXIES, 0);
	bakery_sent(&page[1], 5, key);
	sleep_word_begin(&page[1].sleep);
	proxypage_own(&page[1], 1); /* the generation before died here */
	ck_assert_uint_eq(page[1].intent, 0);
	ck_assert_uint_eq(page[1].sleep.epoch & 1, 0);
	ck_assert_uint_eq(bakery_horizon(pages, PROXIES, 5), key);
	ck_assert_uint_gt(bakery_begin(&page[1], pages, PROXIES, 0), key);
}
END_TEST

/* Whatever page 0 says: what the others stamp and publish stays what workers accept. */
START_TEST(test_a_page_that_lies)
{
	static const uint64_t lies[] = { 0,
					 1,
					 255,
					 256,
					 1ull << 40,
					 BAKERY_TICKET_MAX - 1,
					 BAKERY_TICKET_MAX,
					 BAKERY_TICKET_MAX + 1,
					 1ull << 56,
					 UINT64_MAX - 1,
					 UINT64_MAX };
	enum { LIES = sizeof(lies) / sizeof(lies[0]) };
	uint64_t floor = 0, last = 0;
	struct rng r;

	fresh_pages();
	rng_seed(&r, 2);
	for (int i = 0; i < 3000; i++) {
		uint64_t horizon, key;

		page[0].ticket = lies[rng_below(&r, LIES)];
		page[0].last_multi[3] = rng_below(&r, 2) ? lies[rng_below(&r, LIES)]
							 : bakery_key(page[0].ticket, 0);
		horizon = bakery_horizon(pages, PROXIES, 3);
		ck_assert_uint_le(horizon, bakery_bound(pages, PROXIES));
		ck_assert_uint_lt(bakery_bound(pages, PROXIES), 1ull << 63 | 256);
		floor = horizon >> 8 > floor ? horizon >> 8 : floor;
		if (bakery_is_exhausted(pages, PROXIES, floor))
			continue;
		/* Now it takes its ticket back. */
		page[0].ticket = lies[rng_below(&r, 5)];
		key = bakery_begin(&page[1], pages, PROXIES, floor);
		ck_assert_uint_gt(key, horizon);
		ck_assert_uint_gt(key, last);
		ck_assert_uint_le(key, bakery_bound(pages, PROXIES));
		bakery_sent(&page[1], 3, key);
		bakery_end(&page[1]);
		ck_assert_uint_ge(bakery_horizon(pages, PROXIES, 3), key);
		last = key;
	}
	ck_assert(bakery_is_exhausted(pages, PROXIES, floor));
}
END_TEST

/* A ticket above the limit is none, and none above it is taken; raising it helps. */
START_TEST(test_limit)
{
	_Atomic uint64_t limit = 1000;

	fresh_pages();
	bakery_limit = &limit;
	page[0].ticket = BAKERY_TICKET_MAX;
	page[0].last_multi[3] = bakery_key(BAKERY_TICKET_MAX, 0);
	ck_assert_uint_eq(bakery_horizon(pages, PROXIES, 3), 0);
	ck_assert_uint_eq(bakery_begin(&page[1], pages, PROXIES, 0), bakery_key(1, 1));
	bakery_end(&page[1]);
	page[0].ticket = 1000;
	page[0].last_multi[3] = bakery_key(1000, 0);
	ck_assert(bakery_is_exhausted(pages, PROXIES, 0));
	ck_assert_uint_eq(bakery_horizon(pages, PROXIES, 3), bakery_key(1000, 0));
	limit = 2000;
	ck_assert(!bakery_is_exhausted(pages, PROXIES, 0));
	ck_assert_uint_eq(bakery_begin(&page[1], pages, PROXIES, 0), bakery_key(1001, 1));
	bakery_end(&page[1]);
	ck_assert(bakery_is_exhausted(pages, PROXIES, 1999));
	/* The other proxy got there between the look and the publication. */
	page[0].ticket = 2000;
	ck_assert_uint_eq(bakery_begin(&page[1], pages, PROXIES, 0), bakery_key(2000, 1));
	bakery_end(&page[1]);
	ck_assert(bakery_is_exhausted(pages, PROXIES, 0));
}
END_TEST

START_TEST(test_a_key_of_another_slot_is_no_horizon)
{
	fresh_pages();
	page[0].ticket = 9;
	page[0].last_multi[3] = bakery_key(9, 1);
	ck_assert_uint_eq(bakery_horizon(pages, PROXIES, 3), 0);
	page[0].last_multi[3] = bakery_key(10, 0);
	ck_assert_uint_eq(bakery_horizon(pages, PROXIES, 3), 0);
	page[0].last_multi[3] = bakery_key(9, 0);
	ck_assert_uint_eq(bakery_horizon(pages, PROXIES, 3), bakery_key(9, 0));
}
END_TEST

static void own_as_another_slot(void)
{
	proxypage_own(&page[1], 2);
}

START_TEST(test_page_of_another_slot_panics)
{
	struct child c;

	fresh_pages();
	child_run(&c, own_as_another_slot);
	assert_killed_by(&c, SIGABRT);
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		TEST(test_keys_grow_over_all_proxies),
		TEST(test_settled_waits_for_intents_not_above_the_key),
		TEST(test_next_generation_keeps_the_order),
		TEST(test_a_page_that_lies),
		TEST(test_limit),
		TEST(test_a_key_of_another_slot_is_no_horizon),
		TEST(test_page_of_another_slot_panics),
	};

	return RUN_TESTS("ipc/proxypage", tests);
}
