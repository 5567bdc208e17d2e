/* The allocator against an oracle that is a plain list of blocks.
 *
 * Random transactions allocate, free, grow and change blocks, and end in a commit, a rollback or
 * the death of the worker with a successor. After each, the oracle knows exactly which blocks exist
 * and every byte of them. A block's contents are a function of its pattern, so any two blocks that
 * overlap, any block handed out twice and any byte not restored shows.
 *
 *   test_store_alloc [seed [transactions]]
 */
#include "bulkhead/store/arena.h"

#include <stdio.h>

#include "bulkhead/base/rand.h"

#include "../unit/test_store.h"

enum {
	BLOCKS_MAX = 600,
	OPS_MAX = 40,
	TRANSACTIONS = 1500,
	SEED = 20261122, /* always the same: a run says about one commit what the one before said */
	CHANGE_MAX = 3000, /* longest piece changed by one touch */
	SAMPLE = 20,       /* blocks whose contents are checked after every step */
	FULL_EVERY = 50,   /* transactions between checks of all contents */
};
#define MODEL_BYTES (96ull << 20)

struct model_block {
	uint8_t *ptr;
	size_t len;       /* asked for */
	uint32_t pattern; /* of the bytes outside [patch, patch + patch_len) */
	size_t patch, patch_len;
	uint32_t patch_pattern;
};

/* All blocks; `now` is what the open transaction made of it. */
struct model {
	struct model_block block[BLOCKS_MAX];
	size_t count;
};

static struct model before, now;
static struct store s;
static struct rng rng;
static uint64_t seed, transactions = TRANSACTIONS;
static uint32_t next_pattern = 1;

static uint8_t pattern_byte(uint32_t pattern, size_t at)
{
	return (uint8_t)((pattern * 2654435761u + (uint32_t)at * 40503u) >> 13);
}

static void write_pattern(uint8_t *p, uint32_t pattern, size_t from, size_t len)
{
	for (size_t i = from; i < from + len; i++)
		p[i] = pattern_byte(pattern, i);
}

static size_t random_size(void)
{
	switch (rng_below(&rng, 10)) {
	case 0:
		return 1 + rng_below(&rng, 200000);
	case 1:
		return ARENA_SMALL_MAX - 20 + rng_below(&rng, 40);
	case 2:
		return 65536 - 20 + rng_below(&rng, 40);
	case 3:
	case 4:
		return 1 + rng_below(&rng, 12000);
	default:
		return 1 + rng_below(&rng, 300);
	}
}

static void do_alloc(void)
{
	if (now.count == BLOCKS_MAX)
		return;
	size_t len = random_size();
	ck_assert(arena_has_room(&s.sh, len));
	struct model_block *b = &now.block[now.count++];
	*b = (struct model_block){ .len = len, .pattern = next_pattern++ };
	b->ptr = arena_alloc(&s.sh, len);
	write_pattern(b->ptr, b->pattern, 0, len);
}

static void do_free(void)
{
	if (now.count == 0)
		return;
	size_t i = rng_below(&rng, now.count);
	arena_free(&s.sh, now.block[i].ptr);
	now.block[i] = now.block[--now.count];
}

static void do_change(void)
{
	if (now.count == 0)
		return;
	struct model_block *b = &now.block[rng_below(&rng, now.count)];
	if (b->patch_len == 0) {
		b->patch = rng_below(&rng, b->len);
		b->patch_len = 1 + rng_below(&rng, b->len - b->patch);
		if (b->patch_len > CHANGE_MAX)
			b->patch_len = CHANGE_MAX;
	}
	b->patch_pattern = next_pattern++;
	tx_touch(&s.sh, b->ptr + b->patch, b->patch_len);
	write_pattern(b->ptr, b->patch_pattern, b->patch, b->patch_len);
}

static void do_resize(void)
{
	if (now.count == 0)
		return;
	struct model_block *b = &now.block[rng_below(&rng, now.count)];
	size_t len = b->len / 2 + 1 + rng_below(&rng, 2 * b->len);
	size_t usable = arena_usable(&s.sh, b->ptr);
	if (!arena_resize_inplace(&s.sh, b->ptr, len)) {
		ck_assert_uint_eq(arena_usable(&s.sh, b->ptr), usable);
		return;
	}
	ck_assert_uint_ge(arena_usable(&s.sh, b->ptr), len);
	if (len <= b->len)
		return;
	tx_fresh(&s.sh, b->ptr + b->len, len - b->len);
	write_pattern(b->ptr, b->pattern, b->len, len - b->len);
	b->len = len;
}

static void check_block(const struct model_block *b)
{
	size_t wrong = 0;
	for (size_t i = 0; i < b->len; i++) {
		bool is_patched = i - b->patch < b->patch_len;
		wrong += b->ptr[i] != pattern_byte(is_patched ? b->patch_pattern : b->pattern, i);
	}
	ck_assert_msg(wrong == 0, "seed %llu: %zu bytes of %zu wrong at %p",
		      (unsigned long long)seed, wrong, b->len, (void *)b->ptr);
}

static void check_model(void)
{
	uint64_t blocks, bytes, total = 0;
	store_verify(&s, &blocks, &bytes);
	for (size_t i = 0; i < now.count; i++) {
		const struct model_block *b = &now.block[i];
		if (!arena_is_block(&s.sh, b->ptr) || arena_usable(&s.sh, b->ptr) < b->len)
			ck_abort_msg("seed %llu: block %p is gone", (unsigned long long)seed,
				     (void *)b->ptr);
		total += arena_usable(&s.sh, b->ptr);
	}
	if (blocks != now.count || bytes != total)
		ck_abort_msg("seed %llu: %llu blocks instead of %zu", (unsigned long long)seed,
			     (unsigned long long)blocks, now.count);
}

static void check_contents(bool all)
{
	for (size_t i = 0; all && i < now.count; i++)
		check_block(&now.block[i]);
	for (size_t i = 0; !all && i < SAMPLE && now.count > 0; i++)
		check_block(&now.block[rng_below(&rng, now.count)]);
}

static void run_ops(void)
{
	/* Phases of growth and decline, so that chunks fill up, empty and merge. */
	uint64_t ops = 1 + rng_below(&rng, OPS_MAX);
	bool is_growing = rng_below(&rng, BLOCKS_MAX) > before.count;
	for (uint64_t i = 0; i < ops; i++) {
		switch (rng_below(&rng, 8)) {
		case 0:
		case 1:
		case 2:
			if (is_growing)
				do_alloc();
			else
				do_free();
			break;
		case 3:
			do_alloc();
			break;
		case 4:
			do_free();
			break;
		case 5:
			do_resize();
			break;
		default:
			do_change();
		}
	}
}

static void run_transaction(void)
{
	tx_begin(&s.sh);
	run_ops();
	switch (rng_below(&rng, 10)) {
	case 0:
	case 1:
		tx_rollback(&s.sh);
		now = before;
		break;
	case 2:
		store_crash(&s);
		if (store_attach(&s) == TX_RECOVERY_CORRUPT)
			ck_abort_msg("seed %llu: corrupt", (unsigned long long)seed);
		now = before;
		break;
	default:
		tx_commit(&s.sh);
		before = now;
	}
}

START_TEST(test_alloc_model)
{
	rng_seed(&rng, seed);
	store_open_bytes(&s, 0, MODEL_BYTES);
	for (uint64_t n = 0; n < transactions; n++) {
		run_transaction();
		check_model();
		check_contents(n % FULL_EVERY == 0);
		if (rng_below(&rng, 4) == 0) {
			arena_maintain(&s.sh);
			check_model();
		}
	}
	check_contents(true);
	tx_begin(&s.sh);
	while (now.count > 0)
		do_free();
	tx_commit(&s.sh);
	check_model();
	store_close(&s);
}
END_TEST

int main(int argc, char **argv)
{
#ifdef BH_UNDO_CHECK
	transactions = TRANSACTIONS / 5;
#endif
	seed = argc > 1 ? strtoull(argv[1], NULL, 10) : SEED;
	if (argc > 2)
		transactions = strtoull(argv[2], NULL, 10);
	printf("seed %llu\n", (unsigned long long)seed);
	fflush(stdout);
	Suite *suite = suite_create("store_alloc_model");
	TCase *tc = tcase_create("model");
	tcase_add_test(tc, test_alloc_model);
	tcase_set_timeout(tc, 120);
	suite_add_tcase(suite, tc);
	SRunner *runner = srunner_create(suite);
	srunner_run_all(runner, CK_ENV);
	int failed = srunner_ntests_failed(runner);
	srunner_free(runner);
	return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
