/* Ordered trees against an array of booleans: random insertions and removals in waves that make
 * the tree grow and shrink, some of them rolled back, with all ways of looking compared; ordered
 * fills, building, shedding, and the check of damaged trees. SEED and ROUNDS come from the
 * environment; failures print the seed. */
#include <inttypes.h>
#include <stdio.h>

#include "../unit/test_base.h"
#include "../unit/test_child.h"
#include "../unit/test_store.h"
#include "bulkhead/base/rand.h"
#include "bulkhead/store/otree.h"

enum { ITEMS = 3000, OPS_PER_TX = 60, WAVE_ROUNDS = 60, CHECK_EVERY = 128 };

static struct store store;
static struct otree *tree;
static struct rng rng;
static uint64_t seed;
static bool is_in[ITEMS], was_in[ITEMS];
static uint64_t *boxes[ITEMS], *boxes_before[ITEMS];
static uint64_t count, count_before;

/* --- kinds of items ------------------------------------------------------------------------- */

static int order(uint64_t a, uint64_t b)
{
	return (a > b) - (a < b);
}

/* The number itself, and words that follow from it. */
static int compare_plain(const void *item, const void *key)
{
	return order(*(const uint64_t *)item, *(const uint64_t *)key);
}

/* A pointer to a block with the number, which is freed when the item is removed: who still
 * compares with it is found by AddressSanitizer. */
static int compare_boxed(const void *item, const void *key)
{
	return order(**(uint64_t *const *)item, *(const uint64_t *)key);
}

static int compare_boxes(const void *a, const void *b)
{
	return order(**(uint64_t *const *)a, **(uint64_t *const *)b);
}

static const struct otree_type plain8 = { .item_bytes = 8, .compare = compare_plain };
static const struct otree_type plain16 = { .item_bytes = 16, .compare = compare_plain };
static const struct otree_type plain24 = { .item_bytes = 24,
					   .compare = compare_plain,
					   .key_bytes = 16 };
static const struct otree_type plain32 = { .item_bytes = 32, .compare = compare_plain };
static const struct otree_type boxed = { .item_bytes = 8,
					 .compare = compare_boxed,
					 .compare_items = compare_boxes };
static const struct otree_type *type;

static uint64_t number_of(const void *item)
{
	return type == &boxed ? **(uint64_t *const *)item : *(const uint64_t *)item;
}

static void make_item(uint64_t number, uint64_t item[4])
{
	for (uint64_t i = 0; i < 4; i++)
		item[i] = number + i * 1000003;
}

static bool item_is_whole(void *item, void *arg)
{
	uint64_t whole[4];
	(void)arg;
	make_item(*(uint64_t *)item, whole);
	return type == &boxed || memcmp(item, whole, type->item_bytes) == 0;
}

/* --- the oracle ----------------------------------------------------------------------------- */

static void insert(uint64_t number)
{
	uint64_t item[4];
	make_item(number, item);
	if (type == &boxed) {
		boxes[number] = arena_alloc(&store.sh, sizeof(uint64_t));
		*boxes[number] = number;
		item[0] = (uintptr_t)boxes[number];
	}
	otree_insert(&store.sh, tree, type, &number, item);
	is_in[number] = true;
	count++;
}

static void removed(uint64_t number)
{
	if (type == &boxed)
		arena_free(&store.sh, boxes[number]);
	is_in[number] = false;
	count--;
}

static void check_walks(void)
{
	uint64_t rank = 0, last = UINT64_MAX;
	struct otree_pos pos = otree_first(tree);
	for (uint64_t i = 0; i < ITEMS; i++) {
		if (!is_in[i])
			continue;
		ck_assert(!otree_is_end(pos));
		ck_assert_uint_eq(number_of(otree_item(type, pos)), i);
		ck_assert(item_is_whole(otree_item(type, pos), NULL));
		pos = otree_next(pos);
		last = i;
		rank++;
	}
	ck_assert(otree_is_end(pos));
	ck_assert_uint_eq(rank, count);
	pos = otree_last(tree);
	ck_assert(otree_is_end(pos) == (count == 0));
	for (uint64_t i = last; i != UINT64_MAX; i--) {
		if (!is_in[i])
			continue;
		ck_assert_uint_eq(number_of(otree_item(type, pos)), i);
		pos = otree_prev(pos);
	}
	ck_assert(otree_is_end(pos));
}

static void check_keys(void)
{
	uint64_t rank = 0;
	for (uint64_t i = 0; i < ITEMS; i++) {
		const void *found = otree_find(tree, type, &i);
		struct otree_pos lower = otree_lower(tree, type, &i);
		struct otree_pos at = otree_at(tree, rank);
		ck_assert((found != NULL) == is_in[i]);
		ck_assert_uint_eq(otree_rank(tree, type, &i), rank);
		ck_assert(lower.leaf == at.leaf && lower.index == at.index);
		ck_assert(otree_is_end(at) == (rank == count));
		if (is_in[i]) {
			ck_assert_ptr_eq(found, otree_item(type, at));
			ck_assert_uint_eq(number_of(found), i);
			rank++;
		}
	}
}

static uint64_t nodes_seen, bytes_seen, rounded_seen;

static bool see_block(const void *ptr, uint64_t bytes, void *arg)
{
	(void)arg;
	nodes_seen++;
	bytes_seen += bytes;
	rounded_seen += arena_rounded(bytes);
	return arena_is_block(&store.sh, ptr) && arena_usable(&store.sh, ptr) >= bytes;
}

static void verify(void)
{
	const struct otree_check check = { .block = see_block, .item = item_is_whole };
	const char *why = "";
	nodes_seen = bytes_seen = rounded_seen = 0;
	ck_assert_msg(otree_verify(tree, type, &check, &why), "seed %" PRIu64 ": %s", seed, why);
	ck_assert_uint_eq(otree_blocks(tree), nodes_seen);
	ck_assert_uint_le(otree_bytes(tree, type), rounded_seen * 110 / 100 + 1024);
	ck_assert_uint_ge(otree_bytes(tree, type), rounded_seen * 90 / 100);
	ck_assert_uint_eq(tree->count, count);
	check_walks();
	check_keys();
}

static void open_tree(const struct otree_type *kind)
{
	seed = getenv("SEED") ? strtoull(getenv("SEED"), NULL, 10) : 1;
	rng_seed(&rng, seed);
	type = kind;
	count = 0;
	memset(is_in, 0, sizeof(is_in));
	store_open(&store);
	tx_begin(&store.sh);
	tree = arena_alloc(&store.sh, sizeof(*tree));
	otree_init(tree);
	tx_commit(&store.sh);
}

static void shed_visit(void *item, void *arg)
{
	uint64_t *smallest = arg, number = number_of(item);
	ck_assert(is_in[number]);
	*smallest = number < *smallest ? number : *smallest;
	removed(number);
}

/* Takes the tree apart from its end and looks for lost blocks. */
static void close_tree(void)
{
	uint64_t blocks, bytes;
	while (tree->count > 0) {
		uint64_t smallest = UINT64_MAX;
		const char *why = "";
		tx_begin(&store.sh);
		size_t n = otree_shed(&store.sh, tree, type, shed_visit, &smallest);
		tx_commit(&store.sh);
		ck_assert_uint_gt(n, 0);
		ck_assert_uint_eq(tree->count, count);
		ck_assert_msg(otree_verify(tree, type, NULL, &why), "%s", why);
		struct otree_pos last = otree_last(tree);
		ck_assert(otree_is_end(last) || number_of(otree_item(type, last)) < smallest);
	}
	ck_assert_uint_eq(otree_blocks(tree), 0);
	store_verify(&store, &blocks, &bytes);
	ck_assert_uint_eq(blocks, 1);
	store_close(&store);
}

/* --- random operations ---------------------------------------------------------------------- */

static void operate(unsigned insert_percent)
{
	uint64_t i = rng_below(&rng, ITEMS);
	bool add = rng_below(&rng, 100) < insert_percent;
	if (add && !is_in[i]) {
		insert(i);
	} else if (!add) {
		bool found = otree_remove(&store.sh, tree, type, &i);
		ck_assert(found == is_in[i]);
		if (found)
			removed(i);
	}
}

/* Neighbours, one after the other: nodes become empty and full. */
static void operate_run(void)
{
	uint64_t i = rng_below(&rng, ITEMS), n = rng_below(&rng, 400);
	int64_t step = rng_below(&rng, 2) ? 1 : -1;
	bool add = rng_below(&rng, 2);
	for (; n > 0 && i < ITEMS; n--, i += (uint64_t)step) {
		if (add && !is_in[i]) {
			insert(i);
		} else if (!add && is_in[i]) {
			ck_assert(otree_remove(&store.sh, tree, type, &i));
			removed(i);
		}
	}
}

static void note_moved(void *item, void *arg)
{
	const uint64_t *ends = arg, number = number_of(item);
	ck_assert(is_in[number] && number >= ends[0] && number <= ends[1]);
	removed(number);
}

static void move_range(void)
{
	const uint64_t n = 1 + rng_below(&rng, 1 + rng_below(&rng, count - 1));
	const uint64_t places[] = { 0, count - n, rng_below(&rng, count - n + 1) };
	const uint64_t rank = places[rng_below(&rng, 3)], kept = count - n;
	uint64_t ends[] = { number_of(otree_item(type, otree_at(tree, rank))),
			    number_of(otree_item(type, otree_at(tree, rank + n - 1))) };
	struct otree *moved = arena_alloc(&store.sh, sizeof(*moved));
	const char *why = "";
	otree_init(moved);
	otree_move_range(&store.sh, tree, type, rank, n, moved);
	ck_assert_msg(otree_verify(moved, type, NULL, &why), "seed %" PRIu64 ": %s", seed, why);
	while (moved->count > 0)
		(void)otree_shed(&store.sh, moved, type, note_moved, ends);
	ck_assert_uint_eq(otree_blocks(moved), 0);
	arena_free(&store.sh, moved);
	ck_assert_uint_eq(count, kept);
	ck_assert_msg(otree_verify(tree, type, NULL, &why), "seed %" PRIu64 ": %s", seed, why);
}

static void transaction(unsigned insert_percent)
{
	bool rollback = rng_below(&rng, 10) == 0;
	uint64_t ops = rng_below(&rng, rollback ? 2000 : OPS_PER_TX);
	memcpy(was_in, is_in, sizeof(is_in));
	memcpy(boxes_before, boxes, sizeof(boxes));
	count_before = count;
	tx_begin(&store.sh);
	if (rng_below(&rng, 20) == 0)
		operate_run();
	if (count > 1 && rng_below(&rng, rollback ? 4 : 60) == 0)
		move_range();
	while (ops-- > 0)
		operate(insert_percent);
	if (!rollback) {
		tx_commit(&store.sh);
		return;
	}
	tx_rollback(&store.sh);
	memcpy(is_in, was_in, sizeof(is_in));
	memcpy(boxes, boxes_before, sizeof(boxes));
	count = count_before;
}

static void run(const struct otree_type *kind)
{
	uint64_t rounds = test_rounds(2500);
	unsigned insert_percent = 50;
	open_tree(kind);
	for (uint64_t round = 0; round < rounds; round++) {
		if (round % WAVE_ROUNDS == 0)
			insert_percent = (unsigned)rng_below(&rng, 101);
		transaction(insert_percent);
		if (round % CHECK_EVERY == 0)
			verify();
	}
	verify();
	close_tree();
}

START_TEST(test_random_8)
{
	run(&plain8);
}
END_TEST

START_TEST(test_random_16)
{
	run(&plain16);
}
END_TEST

START_TEST(test_random_24)
{
	run(&plain24);
}
END_TEST

START_TEST(test_random_32)
{
	run(&plain32);
}
END_TEST

START_TEST(test_random_boxed)
{
	run(&boxed);
}
END_TEST

/* --- ordered fills, building ---------------------------------------------------------------- */

/* Bytes of nodes per item may exceed the item's own by the headers and the inner nodes only. */
static void check_fill(void)
{
	verify();
	ck_assert_uint_le(bytes_seen, count * type->item_bytes * 120 / 100 + 2048);
}

static void fill_in_order(const struct otree_type *kind, bool upwards)
{
	open_tree(kind);
	tx_begin(&store.sh);
	for (uint64_t i = 0; i < ITEMS; i++)
		insert(upwards ? i : ITEMS - 1 - i);
	tx_commit(&store.sh);
	check_fill();
	close_tree();
}

START_TEST(test_ordered_fill)
{
	fill_in_order(&plain16, true);
	fill_in_order(&plain16, false);
	fill_in_order(&plain32, true);
	fill_in_order(&plain32, false);
}
END_TEST

static void build(uint64_t n)
{
	static uint64_t items[ITEMS][2];
	open_tree(&plain16);
	for (uint64_t i = 0; i < n; i++) {
		uint64_t item[4], number = i * ITEMS / n;
		make_item(number, item);
		memcpy(items[i], item, sizeof(items[i]));
		is_in[number] = true;
	}
	count = n;
	tx_begin(&store.sh);
	otree_build(&store.sh, tree, type, items, n);
	tx_commit(&store.sh);
	check_fill();
	for (int i = 0; i < 20; i++)
		transaction(50);
	verify();
	close_tree();
}

START_TEST(test_build)
{
	const uint64_t sizes[] = { 0, 1, 2, 3, 29, 30, 31, 60, 61, 450, 451, 480, 481, ITEMS };
	for (size_t i = 0; i < sizeof(sizes) / sizeof(sizes[0]); i++)
		build(sizes[i]);
}
END_TEST

/* Who takes an item in the middle of a sequence that comes and goes, as a queue does. */
START_TEST(test_queue)
{
	open_tree(&plain16);
	for (uint64_t i = 0; i < ITEMS; i++) {
		tx_begin(&store.sh);
		insert(i);
		if (count > 700) {
			uint64_t first = number_of(otree_item(type, otree_first(tree)));
			ck_assert(otree_remove(&store.sh, tree, type, &first));
			removed(first);
		}
		tx_commit(&store.sh);
	}
	check_fill();
	close_tree();
}
END_TEST

/* --- damage --------------------------------------------------------------------------------- */

enum { BLOCKS_MAX = 2000 };
static uint8_t *claimed[BLOCKS_MAX];
static uint64_t claimed_bytes[BLOCKS_MAX];
static unsigned claimed_len;

static bool claim_block(const void *ptr, uint64_t bytes, void *arg)
{
	(void)arg;
	if (!arena_is_block(&store.sh, ptr) || arena_usable(&store.sh, ptr) < bytes)
		return false;
	for (unsigned i = 0; i < claimed_len; i++)
		if (claimed[i] == ptr)
			return false;
	ck_assert_uint_lt(claimed_len, BLOCKS_MAX);
	claimed[claimed_len] = (uint8_t *)(uintptr_t)ptr;
	claimed_bytes[claimed_len++] = bytes;
	return true;
}

static bool is_good(void)
{
	const struct otree_check check = { .block = claim_block, .item = item_is_whole };
	const char *why = NULL;
	claimed_len = 0;
	bool good = otree_verify(tree, type, &check, &why);
	ck_assert(good == (why == NULL));
	return good;
}

/* Each word of each node in turn: a change is found, or the word has no meaning. Words without are
 * the pad of headers, the space behind the last item, link and key, and key 0 of an inner node. */
START_TEST(test_damage)
{
	open_tree(&plain32);
	tx_begin(&store.sh);
	while (count < 400)
		operate(100);
	tx_commit(&store.sh);
	ck_assert(is_good());
	unsigned n = claimed_len, missed = 0, words = 0;
	uint8_t *all[BLOCKS_MAX];
	uint64_t all_bytes[BLOCKS_MAX];
	memcpy(all, claimed, sizeof(all));
	memcpy(all_bytes, claimed_bytes, sizeof(all_bytes));
	for (unsigned i = 0; i < n; i++) {
		for (uint64_t at = 0; at + 8 <= all_bytes[i]; at += 8, words++) {
			uint64_t *word = (uint64_t *)(void *)(all[i] + at);
			uint64_t old = *word;
			bool found = false;
			for (unsigned bit = 0; bit < 64; bit += 3) {
				*word = old ^ 1ull << bit;
				found |= !is_good();
			}
			*word = old;
			missed += !found;
		}
	}
	ck_assert(is_good());
	/* Nodes are about two thirds full. */
	ck_assert_uint_lt(missed * 100, words * 50);
	for (size_t at = 0; at < sizeof(*tree); at++) {
		((uint8_t *)tree)[at] ^= 1;
		ck_assert_msg(!is_good(), "byte %zu of the root struct", at);
		((uint8_t *)tree)[at] ^= 1;
	}
	close_tree();
}
END_TEST

static void insert_twice(void)
{
	open_tree(&plain16);
	tx_begin(&store.sh);
	insert(7);
	insert(7);
}

START_TEST(test_twice_panics)
{
	struct child child;
	child_run(&child, insert_twice);
	assert_killed_by(&child, SIGABRT);
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		TEST(test_random_8),     TEST(test_random_16),    TEST(test_random_24),
		TEST(test_random_32),    TEST(test_random_boxed), TEST(test_ordered_fill),
		TEST(test_build),        TEST(test_queue),        TEST(test_damage),
		TEST(test_twice_panics),
	};

	return RUN_TESTS("store/otree model", tests);
}
