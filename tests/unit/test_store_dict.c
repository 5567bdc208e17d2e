/* The dict by itself: items are plain structs with a hash of the test's choice. */
#include "bulkhead/store/dict.h"

#include "bulkhead/base/rand.h"
#include "test_base.h"
#include "test_child.h"
#include "test_store.h"

enum { ITEMS = 20000 };

struct item {
	uint64_t hash, number;
};

static struct store store;
static struct dict *dict;
static struct item *items, *twins;
static uint64_t hashed;

static uint64_t hash_item(const void *item)
{
	hashed++;
	return ((const struct item *)item)->hash;
}

static bool equal_item(const void *item, const void *key, size_t len)
{
	return len == sizeof(uint64_t) &&
	       ((const struct item *)item)->number == *(const uint64_t *)key;
}

static const struct dict_type type = { hash_item, equal_item };

static void setup(void)
{
	struct rng rng;
	store_open(&store);
	items = store_far_memory(&store, 2 * ITEMS * sizeof(*items));
	twins = items + ITEMS;
	rng_seed(&rng, 42);
	for (uint64_t i = 0; i < ITEMS; i++)
		items[i] = (struct item){ rng_u64(&rng), i };
	tx_begin(&store.sh);
	dict = arena_alloc(&store.sh, sizeof(*dict));
	dict_init(dict);
	tx_commit(&store.sh);
}

static void verify(void)
{
	const char *why = "";
	ck_assert_msg(dict_verify(dict, &type, NULL, &why), "%s", why);
}

/* Nothing but the dict's own struct may be left. */
static void teardown(void)
{
	uint64_t blocks, bytes;
	verify();
	tx_begin(&store.sh);
	dict_destroy(&store.sh, dict);
	tx_commit(&store.sh);
	verify();
	store_verify(&store, &blocks, &bytes);
	ck_assert_uint_eq(blocks, 1);
	store_close(&store);
}

static void insert(uint64_t from, uint64_t to)
{
	tx_begin(&store.sh);
	for (uint64_t i = from; i < to; i++)
		dict_insert(&store.sh, dict, &type, items[i].hash, &items[i]);
	tx_commit(&store.sh);
}

static void remove_items(uint64_t from, uint64_t to)
{
	tx_begin(&store.sh);
	for (uint64_t i = from; i < to; i++)
		dict_remove(&store.sh, dict, items[i].hash, &items[i]);
	tx_commit(&store.sh);
}

static void assert_holds(uint64_t from, uint64_t to, bool expected)
{
	for (uint64_t i = from; i < to; i++) {
		const void *found = dict_find(dict, &type, items[i].hash, &i, sizeof(i));
		ck_assert_ptr_eq(found, expected ? &items[i] : NULL);
		ck_assert(dict_holds(dict, items[i].hash, &items[i]) == expected);
	}
}

START_TEST(test_empty)
{
	bool more = true;
	setup();
	assert_holds(0, 1, false);
	ck_assert_uint_eq(dict_scan(dict, 0, NULL, NULL), 0);
	ck_assert_ptr_null(dict_random(dict, 1));
	ck_assert_uint_eq(dict_sample(dict, 1, NULL, 0), 0);
	tx_begin(&store.sh);
	ck_assert_uint_eq(dict_shed(&store.sh, dict, NULL, NULL, &more), 0);
	ck_assert(!more);
	tx_commit(&store.sh);
	teardown();
}
END_TEST

START_TEST(test_grows_and_shrinks)
{
	setup();
	uint64_t empty = arena_used_bytes(&store.sh);
	insert(0, 1);
	uint64_t single = arena_used_bytes(&store.sh);
	for (uint64_t n = 1; n < ITEMS; n *= 3) {
		insert(n, n * 3 < ITEMS ? n * 3 : ITEMS);
		verify();
	}
	assert_holds(0, ITEMS, true);
	ck_assert_uint_eq(dict->count, ITEMS);
	/* 64 bytes for every nine items and the chains' share: design target of the table. */
	ck_assert_uint_lt(arena_used_bytes(&store.sh) - empty, ITEMS * 10);
	for (uint64_t n = ITEMS; n > 1; n = (n + 1) / 2) {
		remove_items((n + 1) / 2, n);
		verify();
		assert_holds((n + 1) / 2, n, false);
	}
	assert_holds(0, 1, true);
	ck_assert_uint_eq(arena_used_bytes(&store.sh), single);
	teardown();
}
END_TEST

/* All items in one bucket, whatever its depth: only chains help. */
START_TEST(test_one_item_that_comes_and_goes_resizes_once)
{
	setup();
	for (uint64_t n = 0; n < 200; n++) {
		insert(n, n + 1);
		const struct dict before = *dict;
		remove_items(n, n + 1);
		ck_assert_uint_eq(dict->level, before.level);
		ck_assert_uint_eq(dict->split, before.split);
		insert(n, n + 1);
	}
	teardown();
}
END_TEST

START_TEST(test_equal_hashes)
{
	enum { N = 100 };
	setup();
	for (uint64_t i = 0; i < N; i++)
		items[i].hash = 0xab00000000001234ull;
	insert(0, N);
	verify();
	assert_holds(0, N, true);
	ck_assert_uint_gt(dict->chained, 0);
	for (uint64_t i = 0; i < N; i++) {
		uint64_t at = i * 37 % N;
		remove_items(at, at + 1);
		verify();
		assert_holds(at, at + 1, false);
	}
	ck_assert_uint_eq(dict->chained, 0);
	teardown();
}
END_TEST

/* A zero tag marks a free slot, so hashes that begin with a zero byte must still be found. */
START_TEST(test_zero_tag)
{
	setup();
	for (uint64_t i = 0; i < 1000; i++)
		items[i].hash &= 0x01ffffffffffffffull;
	insert(0, 1000);
	assert_holds(0, 1000, true);
	assert_holds(1000, 1100, false);
	remove_items(0, 1000);
	assert_holds(0, 1000, false);
	teardown();
}
END_TEST

START_TEST(test_replace)
{
	setup();
	insert(0, 1000);
	tx_begin(&store.sh);
	for (uint64_t i = 0; i < 1000; i++) {
		twins[i] = items[i];
		dict_replace(&store.sh, dict, items[i].hash, &items[i], &twins[i]);
	}
	tx_commit(&store.sh);
	for (uint64_t i = 0; i < 1000; i++)
		ck_assert_ptr_eq(dict_find(dict, &type, items[i].hash, &i, sizeof(i)), &twins[i]);
	ck_assert_uint_eq(dict->count, 1000);
	teardown();
}
END_TEST

static void remove_absent(void)
{
	setup();
	insert(0, 10);
	remove_items(10, 11);
}

START_TEST(test_removing_what_is_not_there_panics)
{
	struct child c;
	child_run(&c, remove_absent);
	assert_killed_by(&c, SIGABRT);
	ck_assert_ptr_nonnull(strstr(c.text, "not in the table"));
}
END_TEST

static void insert_foreign(void)
{
	static struct item foreign;
	setup();
	tx_begin(&store.sh);
	dict_insert(&store.sh, dict, &type, foreign.hash, &foreign);
}

START_TEST(test_an_item_outside_the_arena_panics)
{
	struct child c;
	child_run(&c, insert_foreign);
	assert_killed_by(&c, SIGABRT);
	ck_assert_ptr_nonnull(strstr(c.text, "fits_slot"));
}
END_TEST

START_TEST(test_rollback)
{
	static const uint64_t sizes[] = { 0, 1, 7, 11, 60, 400, 5000 };
	setup();
	for (size_t i = 0; i < sizeof(sizes) / sizeof(sizes[0]); i++) {
		uint64_t n = sizes[i];
		uint64_t blocks, bytes, blocks_after, bytes_after;
		insert((uint64_t)dict->count, n);
		store_verify(&store, &blocks, &bytes);
		struct dict before = *dict;
		tx_begin(&store.sh);
		for (uint64_t j = n; j < n + 3000; j++)
			dict_insert(&store.sh, dict, &type, items[j].hash, &items[j]);
		for (uint64_t j = 0; j < n + 2000; j++)
			dict_remove(&store.sh, dict, items[j].hash, &items[j]);
		tx_rollback(&store.sh);
		ck_assert_mem_eq(&before, dict, sizeof(before));
		verify();
		assert_holds(0, n, true);
		assert_holds(n, n + 3000, false);
		store_verify(&store, &blocks_after, &bytes_after);
		ck_assert_uint_eq(blocks, blocks_after);
		ck_assert_uint_eq(bytes, bytes_after);
	}
	teardown();
}
END_TEST

static unsigned visits[ITEMS];

static void visit(void *item, void *arg)
{
	(void)arg;
	visits[((struct item *)item)->number]++;
}

START_TEST(test_shed)
{
	bool more = true;
	uint64_t shed = 0;
	setup();
	insert(0, 3000);
	memset(visits, 0, sizeof(visits));
	while (more) {
		tx_begin(&store.sh);
		shed += dict_shed(&store.sh, dict, visit, NULL, &more);
		tx_commit(&store.sh);
		verify();
		ck_assert_uint_eq(dict->count, 3000 - shed);
	}
	for (uint64_t i = 0; i < 3000; i++)
		ck_assert_uint_eq(visits[i], 1);
	insert(0, 10);
	assert_holds(0, 10, true);
	teardown();
}
END_TEST

START_TEST(test_scan_sees_each_once)
{
	uint64_t cursor = 0;
	setup();
	insert(0, 5000);
	memset(visits, 0, sizeof(visits));
	do {
		cursor = dict_scan(dict, cursor, visit, NULL);
		ck_assert_uint_lt(cursor, 1ull << DICT_CURSOR_BITS);
	} while (cursor != 0);
	for (uint64_t i = 0; i < 5000; i++)
		ck_assert_uint_eq(visits[i], 1);
	teardown();
}
END_TEST

/* Cursors come back from clients: any number must be taken. */
START_TEST(test_scan_with_any_cursor)
{
	struct rng rng;
	rng_seed(&rng, 5);
	setup();
	insert(0, 1000);
	for (int i = 0; i < 1000; i++) {
		uint64_t cursor = rng_u64(&rng) >> (i % 64);
		uint64_t next = dict_scan(dict, cursor, visit, NULL);
		cursor &= (1ull << DICT_CURSOR_BITS) - 1;
		ck_assert(next == 0 || next > cursor);
	}
	teardown();
}
END_TEST

START_TEST(test_random_is_fair)
{
	enum { N = 200, DRAWS = 100000 };
	struct rng rng;
	double chi2 = 0;
	rng_seed(&rng, 6);
	setup();
	insert(0, N);
	memset(visits, 0, sizeof(visits));
	for (int i = 0; i < DRAWS; i++)
		visit(dict_random(dict, rng_u64(&rng)), NULL);
	for (uint64_t i = 0; i < N; i++) {
		double off = visits[i] - (double)DRAWS / N;
		chi2 += off * off / ((double)DRAWS / N);
	}
	/* 199 degrees of freedom: 300 is exceeded by chance once in 10^5 seeds. */
	ck_assert_msg(chi2 < 300, "chi2 %f", chi2);
	teardown();
}
END_TEST

START_TEST(test_random_finds_the_last_one)
{
	setup();
	insert(0, 3000);
	remove_items(1, 3000);
	for (uint64_t i = 0; i < 1000; i++)
		ck_assert_ptr_eq(dict_random(dict, i << 32), &items[0]);
	teardown();
}
END_TEST

START_TEST(test_sample)
{
	void *out[64];
	struct rng rng;
	rng_seed(&rng, 7);
	setup();
	for (uint64_t n = 1; n <= 4096; n *= 2) {
		insert(n / 2, n);
		for (size_t want = 1; want <= 64; want *= 4) {
			size_t got = dict_sample(dict, rng_u64(&rng), out, want);
			ck_assert_uint_ge(got, 1);
			ck_assert_uint_le(got, want);
			ck_assert(n < 64 || got == want);
			for (size_t i = 0; i < got; i++)
				for (size_t j = 0; j < i; j++)
					ck_assert_ptr_ne(out[i], out[j]);
		}
	}
	teardown();
}
END_TEST

static bool refuse_block(const void *ptr, uint64_t bytes, void *arg)
{
	(void)arg;
	return ptr == NULL || bytes == 0;
}

static bool refuse_item(void *item, void *arg)
{
	return item == arg;
}

START_TEST(test_verify_finds_damage)
{
	const struct dict_check blocks = { .block = refuse_block };
	const struct dict_check none = { .item = refuse_item };
	const char *why = NULL;
	setup();
	insert(0, 1000);
	struct dict good = *dict;
	ck_assert(!dict_verify(dict, &type, &blocks, &why));
	ck_assert(!dict_verify(dict, &type, &none, &why));
	dict->count++;
	ck_assert(!dict_verify(dict, &type, NULL, &why));
	*dict = good;
	dict->chained++;
	ck_assert(!dict_verify(dict, &type, NULL, &why));
	*dict = good;
	dict->split ^= 1;
	ck_assert(!dict_verify(dict, &type, NULL, &why));
	*dict = good;
	items[17].hash ^= 1ull << 60;
	ck_assert(!dict_verify(dict, &type, NULL, &why));
	items[17].hash ^= 1ull << 60 | 1;
	ck_assert(!dict_verify(dict, &type, NULL, &why));
	items[17].hash ^= 1;
	tx_check_reset(&store.sh);
	teardown();
}
END_TEST

static void *twin_of(const void *item, void *arg)
{
	const struct item *original = item;
	(void)arg;
	twins[original->number] = *original;
	return &twins[original->number];
}

static struct dict *begin_copy(void)
{
	tx_begin(&store.sh);
	struct dict *copy = arena_alloc(&store.sh, sizeof(*copy));
	dict_init_new(&store.sh, copy);
	hashed = 0;
	return copy;
}

/* The check hashes every item, and compares that with its place. */
static void end_copy(struct dict *copy, uint64_t count, uint64_t hashes)
{
	const char *why = "";
	ck_assert_uint_eq(hashed, hashes);
	ck_assert_uint_eq(copy->count, count);
	ck_assert_msg(dict_verify(copy, &type, NULL, &why), "%s", why);
	for (uint64_t i = 0; i < count; i++)
		ck_assert(dict_holds(copy, items[i].hash, &twins[i]));
	tx_rollback(&store.sh);
}

static void copy_some(uint64_t count, uint64_t room, uint64_t key_len, uint64_t hashes)
{
	struct dict *copy = begin_copy();
	dict_reserve(&store.sh, copy, room);
	for (uint64_t i = 0; i < count; i++)
		dict_insert_copy(&store.sh, copy, &type, twin_of(&items[i], NULL), dict, &items[i],
				 key_len);
	end_copy(copy, count, hashes);
}

static void copy_in_all_ways(uint64_t count)
{
	enum { LONG = 1 << 20 };
	struct dict *copy = begin_copy();
	dict_copy(&store.sh, copy, dict, twin_of, NULL);
	end_copy(copy, count, 0);
	copy_some(count, count, LONG, 0);
	copy_some(count / 3, count / 3, LONG, 0);
	copy_some(count, count, 8, count);
	copy_some(count, 2 * count + 20, LONG, count);
}

START_TEST(test_copies_are_not_hashed)
{
	enum { COUNT = 700, STEP = 7 };
	setup();
	for (uint64_t n = STEP; n <= COUNT; n += STEP) {
		insert(n - STEP, n);
		copy_in_all_ways(n);
	}
	for (uint64_t n = COUNT - STEP; n > 0; n -= STEP) {
		remove_items(n, n + STEP);
		copy_in_all_ways(n);
	}
	copy_some(STEP + 1, STEP + 1, 1 << 20, 1); /* the last one has no original */
	teardown();
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		TEST(test_empty),
		TEST(test_grows_and_shrinks),
		TEST(test_one_item_that_comes_and_goes_resizes_once),
		TEST(test_equal_hashes),
		TEST(test_zero_tag),
		TEST(test_replace),
		TEST(test_removing_what_is_not_there_panics),
		TEST(test_an_item_outside_the_arena_panics),
		TEST(test_rollback),
		TEST(test_shed),
		TEST(test_copies_are_not_hashed),
		TEST(test_scan_sees_each_once),
		TEST(test_scan_with_any_cursor),
		TEST(test_random_is_fair),
		TEST(test_random_finds_the_last_one),
		TEST(test_sample),
		TEST(test_verify_finds_damage),
	};

	return RUN_TESTS("store/dict", tests);
}
