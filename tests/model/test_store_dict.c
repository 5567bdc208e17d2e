/* The dict against an array of booleans: random inserts, replacements and removals in waves that
 * make it grow and shrink, some of them rolled back, with a scan going on all the time. SEED and
 * ROUNDS come from the environment; failures print the seed. */
#include <inttypes.h>
#include <stdio.h>

#include "../unit/test_base.h"
#include "../unit/test_store.h"
#include "bulkhead/base/rand.h"
#include "bulkhead/store/dict.h"

enum { ITEMS = 4000, OPS_PER_TX = 60, WAVE_ROUNDS = 100, CHECK_EVERY = 256 };

struct item {
	uint64_t hash, number;
};

/* What the test knows of an item. */
struct model {
	bool is_in, was_in; /* now; when the transaction began */
	bool which;         /* of its two structs, which dict_replace() exchanges */
	bool which_before;
	bool must_be_seen, was_seen; /* by the scan */
};

static struct store store;
static struct dict *dict;
static struct rng rng;
static struct item (*items)[2];
static struct model model[ITEMS];
static uint64_t count, count_before, seed, scans_done;

static uint64_t hash_item(const void *item)
{
	return ((const struct item *)item)->hash;
}

static bool equal_item(const void *item, const void *key, size_t len)
{
	return len == sizeof(uint64_t) &&
	       ((const struct item *)item)->number == *(const uint64_t *)key;
}

static const struct dict_type type = { hash_item, equal_item };

static void *item_of(uint64_t i)
{
	return &items[i][model[i].which];
}

static void verify(void)
{
	const char *why = "";
	ck_assert_msg(dict_verify(dict, &type, NULL, &why), "seed %" PRIu64 ": %s", seed, why);
	ck_assert_msg(dict->count == count, "seed %" PRIu64 ": count", seed);
	for (uint64_t i = 0; i < ITEMS; i++) {
		void *found = dict_find(dict, &type, items[i][0].hash, &i, sizeof(i));
		ck_assert_msg(found == (model[i].is_in ? item_of(i) : NULL),
			      "seed %" PRIu64 ": item %" PRIu64, seed, i);
	}
}

/* --- the scan ------------------------------------------------------------------------------- */

static uint64_t cursor;

static void scan_begin(void)
{
	cursor = 0;
	for (uint64_t i = 0; i < ITEMS; i++) {
		model[i].must_be_seen = model[i].is_in;
		model[i].was_seen = false;
	}
}

static void scan_visit(void *item, void *arg)
{
	uint64_t i = ((struct item *)item)->number;
	(void)arg;
	ck_assert_msg(model[i].is_in, "seed %" PRIu64 ": scan shows removed item", seed);
	model[i].was_seen = true;
}

static void scan_step(void)
{
	uint64_t next = dict_scan(dict, cursor, scan_visit, NULL);
	ck_assert(next == 0 || (next > cursor && next >> DICT_CURSOR_BITS == 0));
	cursor = next;
	if (cursor != 0)
		return;
	for (uint64_t i = 0; i < ITEMS; i++)
		ck_assert_msg(!model[i].must_be_seen || model[i].was_seen,
			      "seed %" PRIu64 ": scan missed item %" PRIu64, seed, i);
	scans_done++;
	scan_begin();
}

/* --- operations ----------------------------------------------------------------------------- */

static void operate(unsigned insert_percent)
{
	uint64_t i = rng_below(&rng, ITEMS);
	uint64_t hash = items[i][0].hash;
	if (model[i].is_in && rng_below(&rng, 10) == 0) {
		void *old = item_of(i);
		model[i].which = !model[i].which;
		dict_replace(&store.sh, dict, hash, old, item_of(i));
		return;
	}
	bool insert = rng_below(&rng, 100) < insert_percent;
	if (insert == model[i].is_in)
		return;
	if (insert)
		dict_insert(&store.sh, dict, &type, hash, item_of(i));
	else
		dict_remove(&store.sh, dict, hash, item_of(i));
	model[i].is_in = insert;
	count += insert ? 1 : UINT64_MAX;
}

static void remember(void)
{
	count_before = count;
	for (uint64_t i = 0; i < ITEMS; i++) {
		model[i].was_in = model[i].is_in;
		model[i].which_before = model[i].which;
	}
}

static void forget(void)
{
	count = count_before;
	for (uint64_t i = 0; i < ITEMS; i++) {
		model[i].is_in = model[i].was_in;
		model[i].which = model[i].which_before;
	}
}

static void transaction(unsigned insert_percent)
{
	bool rollback = rng_below(&rng, 20) == 0;
	uint64_t ops = rollback ? rng_below(&rng, 3000) : rng_below(&rng, OPS_PER_TX);
	if (rollback)
		remember();
	tx_begin(&store.sh);
	while (ops-- > 0)
		operate(insert_percent);
	if (rollback) {
		tx_rollback(&store.sh);
		forget();
		return;
	}
	tx_commit(&store.sh);
	for (uint64_t i = 0; i < ITEMS; i++)
		model[i].must_be_seen &= model[i].is_in;
}

static void run(uint64_t hash_mask)
{
	uint64_t usual = test_is_long() ? 6000 : 2000;
	uint64_t rounds = getenv("ROUNDS") ? strtoull(getenv("ROUNDS"), NULL, 10) : usual;
	uint64_t blocks, bytes;
	unsigned insert_percent = 50;
	seed = getenv("SEED") ? strtoull(getenv("SEED"), NULL, 10) : 1;
	rng_seed(&rng, seed);
	store_open(&store);
	items = store_far_memory(&store, ITEMS * sizeof(*items));
	for (uint64_t i = 0; i < ITEMS; i++) {
		items[i][0] = (struct item){ rng_u64(&rng) & hash_mask, i };
		items[i][1] = items[i][0];
	}
	tx_begin(&store.sh);
	dict = arena_alloc(&store.sh, sizeof(*dict));
	dict_init(dict);
	tx_commit(&store.sh);
	scan_begin();
	for (uint64_t round = 0; round < rounds; round++) {
		if (round % WAVE_ROUNDS == 0)
			insert_percent = (unsigned)rng_below(&rng, 101);
		transaction(insert_percent);
		if (rng_below(&rng, 2) == 0)
			scan_step();
		if (round % CHECK_EVERY == 0)
			verify();
	}
	verify();
	ck_assert_uint_gt(scans_done, 1);
	tx_begin(&store.sh);
	dict_destroy(&store.sh, dict);
	tx_commit(&store.sh);
	store_verify(&store, &blocks, &bytes);
	ck_assert_uint_eq(blocks, 1);
	store_close(&store);
}

START_TEST(test_good_hash)
{
	run(UINT64_MAX);
}
END_TEST

/* 64 different hashes with a gap in their bits: long chains that no split takes apart. */
START_TEST(test_bad_hash)
{
	run(0x0100000000007c80ull);
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		TEST(test_good_hash),
		TEST(test_bad_hash),
	};

	return RUN_TESTS("store/dict model", tests);
}
