/* The proxy's hash table against a plain model, growing and shrinking. */
#include <check.h>
#include <stdbool.h>
#include <stdlib.h>

#include "../../src/proxy/util/util.h"
#include "bulkhead/base/list.h"
#include "bulkhead/base/rand.h"

enum { ITEMS = 5000, STEPS = 200000, HASHES = 2000 };

struct item {
	struct table_node node;
	bool is_in;
};

static struct item items[ITEMS];

/* Few hashes, so that some are shared. */
static uint64_t hash_of(unsigned i)
{
	return (uint64_t)(i % HASHES) * 0x9e3779b97f4a7c15ull;
}

static bool is_found(const struct table *t, unsigned i)
{
	struct table_node *node = table_find(t, hash_of(i));
	while (node && node != &items[i].node) {
		ck_assert_uint_eq(node->hash, hash_of(i));
		node = table_find_next(node);
	}
	return node != NULL;
}

static void check_all(const struct table *t, uint64_t count)
{
	uint64_t walked = 0;
	for (unsigned i = 0; i < ITEMS; i++)
		ck_assert_int_eq(is_found(t, i), items[i].is_in);
	for (uint64_t b = 0; b < t->used; b++) {
		for (struct table_node *n = table_bucket(t, b); n; n = n->next)
			walked++;
	}
	ck_assert_uint_eq(walked, count);
	ck_assert_uint_eq(t->count, count);
}

START_TEST(holds_what_was_added)
{
	struct table t = { 0 };
	struct rng rng;
	uint64_t count = 0;
	rng_seed(&rng, 3);
	for (unsigned step = 0; step < STEPS; step++) {
		unsigned i = (unsigned)rng_below(&rng, ITEMS);
		/* First it grows, then it shrinks, and so on. */
		bool grows = step / (STEPS / 8) % 2 == 0;
		if (items[i].is_in && (!grows || rng_below(&rng, 4) == 0)) {
			table_remove(&t, &items[i].node);
			items[i].is_in = false;
			count--;
		} else if (!items[i].is_in && (grows || rng_below(&rng, 16) == 0)) {
			table_add(&t, &items[i].node, hash_of(i));
			items[i].is_in = true;
			count++;
		}
		if (step % 10000 == 0)
			check_all(&t, count);
	}
	for (unsigned i = 0; i < ITEMS; i++) {
		if (!items[i].is_in)
			continue;
		table_remove(&t, &items[i].node);
		items[i].is_in = false;
	}
	check_all(&t, 0);
	ck_assert_ptr_null(t.buckets);
}
END_TEST

int main(void)
{
	TCase *tc = tcase_create("table");
	tcase_add_test(tc, holds_what_was_added);
	Suite *suite = suite_create("proxy_table");
	suite_add_tcase(suite, tc);
	SRunner *r = srunner_create(suite);
	srunner_run_all(r, CK_ENV);
	int failed = srunner_ntests_failed(r);
	srunner_free(r);
	return failed != 0;
}
