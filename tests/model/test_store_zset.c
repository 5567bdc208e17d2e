/* Sorted sets against a naive oracle: random additions, changes of scores, removals and whole
 * values, as packs, as trees and across the conversion, some of them rolled back; every way of
 * looking is compared. SEED and ROUNDS come from the environment; failures print the seed. */
#include <inttypes.h>
#include <math.h>
#include <stdio.h>

#include "../unit/test_base.h"
#include "../unit/test_store.h"
#include "bulkhead/base/rand.h"
#include "bulkhead/store/upkeep.h"
#include "bulkhead/store/value.h"
#include "types/zset/store/mutate_zset.h"

enum { MEMBERS = 400, SCORES = 40, OPS_PER_TX = 40, CHECK_EVERY = 40, NAME_MAX = 100 };

static struct store store;
static struct rng rng;
static uint64_t seed;
static struct key key;

/* What the test knows. */
struct model {
	bool is_in[MEMBERS];
	double score[MEMBERS];
	uint64_t count;
};
static struct model model, before;
static char name[MEMBERS][NAME_MAX];
static uint64_t name_len[MEMBERS];

/* Numbers, short texts, and with `longs` some that no pack takes. */
static void make_names(bool longs)
{
	for (unsigned i = 0; i < MEMBERS; i++) {
		static const char *const prefix[] = { "", "m", "member:" };
		int width = longs && i % 50 == 1 ? 90 : 1;
		name_len[i] =
			(uint64_t)snprintf(name[i], NAME_MAX, "%s%0*u", prefix[i % 3], width, i);
	}
	name_len[2] = 0; /* the empty member */
}

static struct entry *entry(void)
{
	return keyspace_find(&store.sh, 0, &key);
}

static double any_score(void)
{
	switch (rng_below(&rng, 20)) {
	case 0:
		return INFINITY;
	case 1:
		return -INFINITY;
	case 2:
		return 0.1 * (double)rng_below(&rng, 9);
	default:
		return (double)rng_below(&rng, SCORES) - 10;
	}
}

/* --- the oracle ----------------------------------------------------------------------------- */

static struct zset_element element_of(unsigned i)
{
	return (struct zset_element){ (const uint8_t *)name[i], name_len[i], model.score[i] };
}

static int compare_numbers(const void *a, const void *b)
{
	const struct zset_element x = element_of(*(const unsigned *)a);
	const struct zset_element y = element_of(*(const unsigned *)b);
	return zset_compare(&x, &y);
}

/* The members in order. */
static unsigned sorted(unsigned out[MEMBERS])
{
	unsigned n = 0;
	for (unsigned i = 0; i < MEMBERS; i++)
		if (model.is_in[i])
			out[n++] = i;
	qsort(out, n, sizeof(*out), compare_numbers);
	return n;
}

static void check_element(const struct zset_element *e, unsigned i)
{
	ck_assert_msg(e->len == name_len[i] && memcmp(e->bytes, name[i], e->len) == 0 &&
			      e->score == model.score[i],
		      "seed %" PRIu64 ": member %u", seed, i);
}

static void check_bounds(const struct entry *e, const unsigned *order, unsigned n)
{
	for (int s = -12; s < SCORES; s += 3) {
		uint64_t below = 0, upto = 0;
		for (unsigned i = 0; i < n; i++) {
			below += model.score[order[i]] < s;
			upto += model.score[order[i]] <= s;
		}
		struct zset_bound b = { .score = s };
		ck_assert_uint_eq(zset_before(e, &b), below);
		b.is_after = true;
		ck_assert_uint_eq(zset_before(e, &b), upto);
	}
	const struct zset_bound first = { .is_lex = true, .infinity = -1 };
	const struct zset_bound last = { .is_lex = true, .infinity = 1 };
	ck_assert_uint_eq(zset_before(e, &first), 0);
	ck_assert_uint_eq(zset_before(e, &last), n);
}

static void check_order(const struct entry *e, const unsigned *order, unsigned n)
{
	struct zset_iter up, down;
	struct zset_element element;
	zset_iter_init(&up, e, 0, false);
	zset_iter_init(&down, e, n - 1, true);
	for (unsigned i = 0; i < n; i++) {
		uint64_t rank;
		double score;
		ck_assert(zset_iter_next(&up, &element));
		check_element(&element, order[i]);
		ck_assert(zset_iter_next(&down, &element));
		check_element(&element, order[n - 1 - i]);
		ck_assert(zset_rank(e, name[order[i]], name_len[order[i]], &rank, &score));
		ck_assert_uint_eq(rank, i);
		ck_assert(score == model.score[order[i]]);
	}
	ck_assert(!zset_iter_next(&up, &element));
	ck_assert(!zset_iter_next(&down, &element));
}

static uint64_t visited;

static void visit(const struct zset_element *element, void *arg)
{
	(void)element;
	(void)arg;
	visited++;
}

static void check(void)
{
	const struct entry *e = entry();
	unsigned order[MEMBERS], n = sorted(order);
	const char *why = "";
	double score;
	ck_assert_msg(keyspace_verify(&store.sh, NULL, NULL, NULL, &why), "seed %" PRIu64 ": %s",
		      seed, why);
	ck_assert((e == NULL) == (n == 0));
	if (e == NULL)
		return;
	ck_assert_uint_eq(zset_count(e), n);
	check_order(e, order, n);
	check_bounds(e, order, n);
	for (unsigned i = 0; i < MEMBERS; i++)
		ck_assert(zset_score(e, name[i], name_len[i], &score) == model.is_in[i]);
	uint64_t cursor = visited = 0;
	do {
		cursor = zset_scan(e, cursor, visit, NULL);
	} while (cursor != 0);
	ck_assert_uint_eq(visited, n);
}

/* --- operations ----------------------------------------------------------------------------- */

static void add(unsigned i)
{
	static const unsigned kinds[] = { 0,           0,
					  0,           ZSET_ADD_INCR,
					  ZSET_ADD_NX, ZSET_ADD_XX,
					  ZSET_ADD_GT, ZSET_ADD_LT | ZSET_ADD_XX };
	unsigned flags = kinds[rng_below(&rng, sizeof(kinds) / sizeof(kinds[0]))];
	double given = any_score(), score = given;
	bool was_in = model.is_in[i];
	double wanted = flags & ZSET_ADD_INCR && was_in ? model.score[i] + given : given;
	bool is_done = was_in ? !(flags & ZSET_ADD_NX) &&
					!((flags & ZSET_ADD_GT) && wanted <= model.score[i]) &&
					!((flags & ZSET_ADD_LT) && wanted >= model.score[i]) &&
					!isnan(wanted)
			      : !(flags & ZSET_ADD_XX);
	enum zset_added what;
	(void)mut_zset_add(&store.sh, 0, &key, entry(), name[i], name_len[i], flags, &score, &what);
	ck_assert((what == ZSET_ADDED) == (is_done && !was_in));
	ck_assert((what == ZSET_UPDATED) == (is_done && was_in && wanted != model.score[i]));
	ck_assert((what == ZSET_NAN) == (isnan(wanted) != 0));
	if (!is_done)
		return;
	ck_assert(score == wanted);
	model.score[i] = wanted;
	model.is_in[i] = true;
	model.count += !was_in;
}

static void remove_one(unsigned i)
{
	struct entry *e = entry();
	bool is_found = false;
	if (e != NULL)
		(void)mut_zset_remove(&store.sh, 0, &key, e, name[i], name_len[i], &is_found);
	ck_assert(is_found == model.is_in[i]);
	model.is_in[i] = false;
	model.count -= is_found;
}

static void remove_range(void)
{
	unsigned order[MEMBERS], n = sorted(order);
	if (n == 0)
		return;
	uint64_t first = rng_below(&rng, n), count = rng_below(&rng, n - first) / 2 + 1;
	if (rng_below(&rng, 10) == 0) {
		first = 0;
		count = n;
	}
	(void)mut_zset_remove_range(&store.sh, 0, &key, entry(), first, count);
	for (uint64_t i = first; i < first + count; i++)
		model.is_in[order[i]] = false;
	model.count -= count;
}

/* The whole value anew. */
static void build(void)
{
	unsigned order[MEMBERS];
	struct zset_element elements[MEMBERS];
	struct entry *e = entry();
	if (e != NULL)
		mut_key_remove(&store.sh, 0, &key, e, REMOVE_OVERWRITTEN);
	for (unsigned i = 0; i < MEMBERS; i++) {
		model.is_in[i] = rng_below(&rng, 8) == 0;
		model.score[i] = any_score();
	}
	model.count = sorted(order);
	for (unsigned i = 0; i < model.count; i++)
		elements[i] = element_of(order[i]);
	if (model.count > 0)
		(void)mut_zset_build(&store.sh, 0, &key, elements, model.count, NULL);
}

/* A copy with the same digest, which goes again. */
static void copy(void)
{
	struct key other;
	uint8_t a[KEYSPACE_DIGEST_BYTES], b[KEYSPACE_DIGEST_BYTES];
	struct entry *e = entry();
	if (e == NULL)
		return;
	key_init(&other, "copy", 4);
	struct entry *c = mut_value_copy(&store.sh, e, 0, &other, NULL);
	keyspace_digest_entry(e, a);
	keyspace_digest_entry(c, b);
	ck_assert_mem_eq(a, b, sizeof(a));
	ck_assert(value_bytes(&store.sh, c, 0) > model.count * 2);
	mut_key_remove(&store.sh, 0, &other, c, REMOVE_DELETED);
}

static void operate(unsigned add_percent)
{
	unsigned i = (unsigned)rng_below(&rng, MEMBERS);
	switch (rng_below(&rng, 200)) {
	case 0:
		remove_range();
		return;
	case 1:
		copy();
		return;
	case 2:
		if (rng_below(&rng, 5) == 0)
			build();
		return;
	default:
		if (rng_below(&rng, 100) < add_percent)
			add(i);
		else
			remove_one(i);
	}
}

static void transaction(unsigned add_percent)
{
	bool rollback = rng_below(&rng, 8) == 0;
	before = model;
	tx_begin(&store.sh);
	for (uint64_t ops = rng_below(&rng, OPS_PER_TX); ops > 0; ops--)
		operate(add_percent);
	if (rollback) {
		tx_rollback(&store.sh);
		model = before;
	} else {
		tx_commit(&store.sh);
	}
}

static void run(bool longs, uint32_t entries)
{
	uint64_t rounds = test_rounds(6000);
	unsigned add_percent = 60;
	bool was_pack = false, was_tree = false;
	seed = getenv("SEED") ? strtoull(getenv("SEED"), NULL, 10) : 1;
	rng_seed(&rng, seed);
	make_names(longs);
	store_open(&store);
	keyspace_format(&store.sh);
	store.sh.limits = ENCODING_LIMITS_DEFAULT;
	store.sh.limits.zset_listpack_entries = entries;
	key_init(&key, "z", 1);
	memset(&model, 0, sizeof(model));
	for (uint64_t round = 0; round < rounds; round++) {
		if (round % 25 == 0)
			add_percent = (unsigned)rng_below(&rng, 101);
		transaction(add_percent);
		while (lazyfree_step(&store.sh, 1000))
			;
		const struct entry *e = entry();
		was_pack |= e != NULL && entry_encoding(e) == ENCODING_LISTPACK;
		was_tree |= e != NULL && entry_encoding(e) == ENCODING_SKIPLIST;
		if (round % CHECK_EVERY == 0)
			check();
	}
	check();
	ck_assert(was_pack == (entries > 0));
	ck_assert(was_tree);
	store_close(&store);
}

START_TEST(test_packs_and_trees)
{
	run(false, 128);
}
END_TEST

START_TEST(test_long_members)
{
	run(true, 128);
}
END_TEST

START_TEST(test_trees_alone)
{
	run(false, 0);
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		TEST_SLOW(test_packs_and_trees),
		TEST_SLOW(test_long_members),
		TEST_SLOW(test_trees_alone),
	};

	return RUN_TESTS("store/zset model", tests);
}
