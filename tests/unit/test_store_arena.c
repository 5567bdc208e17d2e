/* The allocator on real segments: sizes, reuse, pages, what the kernel gets back, validation. */
#include "bulkhead/store/arena.h"

#include <stdio.h>
#include <sys/param.h>
#include <sys/resource.h>

#include "bulkhead/base/rand.h"

#include "../../src/store/arena/arena-local.h"

#include "test_base.h"
#include "test_child.h"
#include "test_store.h"

static struct store s;

/* The undo check reads all that may be resident, and reading a hole fills it. */
#ifdef BH_UNDO_CHECK
enum { HOLES_STAY = 0 };
#else
enum { HOLES_STAY = 1 };
#endif

/* Returns the free memory that has not been given back to the kernel. */
static uint64_t arena_reserve_bytes(const struct shard *sh)
{
	const uint64_t taken =
		arena_used_bytes(sh) + arena_fragmented_bytes(sh) + arena_slack_bytes(sh);

	return arena_held_bytes(sh) - MIN(taken, arena_held_bytes(sh));
}

static void *alloc_one(size_t bytes)
{
	tx_begin(&s.sh);
	void *block = arena_alloc(&s.sh, bytes);
	tx_commit(&s.sh);
	return block;
}

static uint8_t *alloc_filled(size_t bytes)
{
	tx_begin(&s.sh);
	uint8_t *block = arena_alloc(&s.sh, bytes);
	memset(block, 'x', bytes);
	tx_commit(&s.sh);
	return block;
}

static void free_one(void *block)
{
	tx_begin(&s.sh);
	arena_free(&s.sh, block);
	tx_commit(&s.sh);
}

static void maintain(void)
{
	int steps = 0;
	while (arena_maintain(&s.sh))
		ck_assert_int_lt(++steps, 100000);
}

static void assert_empty(void)
{
	uint64_t blocks, bytes;
	store_verify(&s, &blocks, &bytes);
	ck_assert_uint_eq(blocks, 0);
	ck_assert_uint_eq(bytes, 0);
}

START_TEST(test_arena_rounding)
{
	size_t last = 0;
	for (size_t n = 1; n <= 3 * ARENA_SMALL_MAX; n++) {
		size_t rounded = arena_rounded(n);
		ck_assert_uint_ge(rounded, n);
		ck_assert_uint_ge(rounded, last);
		last = rounded;
		if (ARENA_REDZONE == 0 && n > 64 && n <= 8192)
			ck_assert_uint_le((rounded - n) * 8, rounded);
		if (ARENA_REDZONE == 0 && n > 8192 && n <= 12288)
			ck_assert_uint_le(rounded, MIN(n + n / 6, 12288));
		if (n <= ARENA_SMALL_MAX)
			ck_assert_uint_eq(arena_rounded(rounded), rounded);
	}
	if (ARENA_REDZONE == 0)
		ck_assert_uint_eq(arena_rounded(48), 48);
	ck_assert_uint_eq(arena_rounded(ARENA_BLOCK_MAX) + ARENA_REDZONE,
			  (ARENA_BLOCK_MAX + ARENA_REDZONE + 4095) / 4096 * 4096);
}
END_TEST

START_TEST(test_arena_block_numbers)
{
	for (unsigned i = 0; i < ARENA_CLASSES; i++) {
		const struct size_class *k = &arena_class[i];
		ck_assert_uint_le((unsigned)k->blocks * k->bytes, ARENA_CHUNK_BYTES);
		ck_assert_uint_gt((k->blocks + 1u) * k->bytes, ARENA_CHUNK_BYTES);
		uint64_t wrong = 0;
		for (uint64_t offset = 0; offset < ARENA_CHUNK_BYTES; offset++) {
			bool begins = offset % k->bytes == 0 && offset / k->bytes < k->blocks;
			int number = small_block_number(k, (void *)(BH_ARENA_BASE + offset));
			wrong += number != (begins ? (int)(offset / k->bytes) : -1);
		}
		ck_assert_uint_eq(wrong, 0);
	}
}
END_TEST

START_TEST(test_arena_bins_cover_every_length)
{
	unsigned last = 0;
	ck_assert_uint_eq(chunks_bin(1), 0);
	for (uint32_t n = 2; n <= ARENA_BYTES_MAX >> ARENA_CHUNK_SHIFT; n += n / 64 + 1) {
		unsigned bin = chunks_bin(n);
		ck_assert(bin == last || bin == last + 1);
		ck_assert_uint_lt(bin, ARENA_BINS);
		last = bin;
	}
}
END_TEST

START_TEST(test_arena_sizes)
{
	static const size_t sizes[] = { 1,    16,    17,    48,    100,   4096,     8192,
					8193, 10920, 10921, 65536, 65537, 1u << 20, 5000000 };
	uint64_t total = 0;
	store_open(&s);
	for (size_t i = 0; i < sizeof(sizes) / sizeof(sizes[0]); i++) {
		uint8_t *block = alloc_one(sizes[i]);
		ck_assert_uint_eq((uintptr_t)block % 8, 0); /* the smallest step (ADR 50) */
		ck_assert_uint_eq(arena_usable(&s.sh, block), arena_rounded(sizes[i]));
		ck_assert(arena_is_block(&s.sh, block));
		ck_assert(!arena_is_block(&s.sh, block + 16));
		total += arena_rounded(sizes[i]);
		ck_assert_uint_eq(arena_used_bytes(&s.sh), total);
		ck_assert_uint_le(((uintptr_t)block - BH_ARENA_BASE) + sizes[i],
				  atomic_load(&s.sh.arena->brk));
	}
	ck_assert(!arena_is_block(&s.sh, s.sh.arena));
	ck_assert(!arena_is_block(&s.sh, &total));
	store_close(&s);
}
END_TEST

START_TEST(test_arena_freed_block_is_not_reused_before_the_commit)
{
	store_open(&s);
	static const size_t sizes[] = { 48, 8192, 20000, 1u << 20 };
	size_t size = sizes[_i];
	uint8_t *block = alloc_one(size);
	tx_begin(&s.sh);
	tx_touch(&s.sh, block, size);
	memset(block, 'a', size);
	arena_free(&s.sh, block);
	for (int i = 0; i < 20; i++) {
		uint8_t *other = arena_alloc(&s.sh, size);
		ck_assert(other + size <= block || block + size <= other);
		memset(other, 'b', size);
	}
	ck_assert(arena_is_block(&s.sh, block));
	ck_assert_int_eq(block[size - 1], 'a');
	tx_commit(&s.sh);
	ck_assert(!arena_is_block(&s.sh, block));
	store_close(&s);
}
END_TEST

START_TEST(test_arena_many_of_each_class)
{
	enum { N = HOLES_STAY ? 3000 : 300 };
	static void *block[N];
	struct rng rng;
	rng_seed(&rng, 7);
	store_open(&s);
	for (unsigned class = 0; class < ARENA_CLASSES; class += 5) {
		size_t size = arena_class[class].bytes - ARENA_REDZONE;
		for (int i = 0; i < N; i++)
			block[i] = size > 0 ? alloc_one(size) : NULL;
		for (int i = 0; i < N; i++) {
			size_t j = rng_below(&rng, N);
			void *t = block[i];
			block[i] = block[j];
			block[j] = t;
		}
		for (int i = 0; i < N; i++)
			free_one(block[i]);
		assert_empty();
		maintain();
	}
	/* At most one empty chunk per class is kept. */
	ck_assert_uint_le(arena_overhead_bytes(&s.sh),
			  (ARENA_CLASSES + 20) * (uint64_t)ARENA_CHUNK_BYTES);
	store_close(&s);
}
END_TEST

START_TEST(test_arena_large_blocks_take_only_their_pages)
{
	enum { N = 200 };
	store_open(&s);
	maintain();
	uint64_t before = store_resident(s.arena_fd);
	uint64_t used = arena_used_bytes(&s.sh);
	for (int i = 0; i < N; i++)
		alloc_filled(11000);
	uint64_t tables = 64u << 10;
	ck_assert_uint_eq(arena_used_bytes(&s.sh) - used, N * (12288ull - ARENA_REDZONE));
	ck_assert_uint_le(store_resident(s.arena_fd) - before,
			  N * 12288ull + tables + arena_reserve_bytes(&s.sh) + (64u << 20) / 128);
	store_close(&s);
}
END_TEST

/* The pages of blocks' own chunks, tables aside. */
static void assert_figures_tell_the_truth(uint64_t tables)
{
	uint64_t told = arena_resident_bytes(&s.sh);
	uint64_t is = store_resident(s.arena_fd);
	ck_assert_uint_eq(told, arena_used_bytes(&s.sh) + arena_overhead_bytes(&s.sh) +
					arena_reserve_bytes(&s.sh));
	ck_assert_uint_le(is, told + tables);
	if (ARENA_REDZONE == 0)
		ck_assert_uint_le(told, is + tables);
}

/* As a worker does it: the reserve is filled up between the requests. */
START_TEST(test_arena_large_blocks_leave_no_tail_resident)
{
	enum { N = HOLES_STAY ? 400 : 20, TABLES = 2u << 20, RESERVE = 8u << 20 };
	static const size_t sizes[] = { 11000, 20000, 61440, 65536, 65537, 140000 };
	static void *block[N];
	struct rng rng;
	rng_seed(&rng, 5);
	store_open(&s);
	maintain();
	uint64_t net = 0;
	for (int i = 0; i < N; i++) {
		block[i] = alloc_filled(sizes[_i]);
		net += arena_rounded(sizes[_i]) + ARENA_REDZONE;
		maintain();
	}
	assert_figures_tell_the_truth(TABLES);
	ck_assert_uint_le(store_resident(s.arena_fd), net + RESERVE + TABLES);
	/* Replaced by others, in any order. */
	for (int i = 0; i < 4 * N; i++) {
		size_t k = rng_below(&rng, N), size = 11000 + rng_below(&rng, sizes[_i]);
		net -= arena_usable(&s.sh, block[k]);
		free_one(block[k]);
		block[k] = alloc_filled(size);
		net += arena_usable(&s.sh, block[k]);
		maintain();
	}
	assert_figures_tell_the_truth(TABLES);
	ck_assert_uint_le(store_resident(s.arena_fd), net + N * ARENA_REDZONE + RESERVE + TABLES);
	ck_assert_uint_le(arena_reserve_bytes(&s.sh), RESERVE);
	uint64_t blocks, bytes;
	store_verify(&s, &blocks, &bytes);
	ck_assert_uint_eq(blocks, N);
	store_close(&s);
}
END_TEST

START_TEST(test_arena_undone_growth_leaves_no_tail_resident)
{
	enum { N = 100 };
	uint8_t *block[N];
	store_open(&s);
	for (int i = 0; i < N; i++)
		block[i] = alloc_filled(11000);
	uint64_t resident = arena_resident_bytes(&s.sh);
	uint64_t is = store_resident(s.arena_fd);
	tx_begin(&s.sh);
	for (int i = 0; i < N; i++) {
		ck_assert(arena_resize_inplace(&s.sh, block[i], 60000));
		tx_fresh(&s.sh, block[i] + 11000, 49000);
		memset(block[i] + 11000, 'y', 49000);
	}
	ck_assert_uint_ge(arena_resident_bytes(&s.sh), resident + N * 49152ull);
	if (_i == 1) {
		store_crash(&s);
		ck_assert_int_eq(store_attach(&s), TX_RECOVERY_ROLLED_BACK);
	} else {
		tx_rollback(&s.sh);
	}
	ck_assert_uint_eq(arena_resident_bytes(&s.sh), resident);
	ck_assert_uint_eq(arena_reserve_bytes(&s.sh), 0);
	if (HOLES_STAY)
		ck_assert_uint_le(store_resident(s.arena_fd), is + 65536);
	ck_assert_int_eq(block[7][10999], 'x');
	store_close(&s);
}
END_TEST

START_TEST(test_arena_growth_into_the_reserve_leaves_no_tail_resident)
{
	store_open(&s);
	uint8_t *a = alloc_filled(65536 - ARENA_REDZONE);
	maintain(); /* what lies behind it is warm */
	tx_begin(&s.sh);
	ck_assert(arena_resize_inplace(&s.sh, a, 70000));
	tx_commit(&s.sh);
	uint64_t warm = (uint64_t)heap_of(&s.sh)->hot.warm_chunks * ARENA_CHUNK_BYTES;
	ck_assert_uint_gt(warm, 0);
	ck_assert_uint_eq(arena_reserve_bytes(&s.sh), warm);
	store_close(&s);
}
END_TEST

START_TEST(test_arena_overwritten_block_is_used_again)
{
	const size_t bytes = 11000 * (size_t)(_i + 1);
	store_open(&s);
	maintain();
	const uint64_t before = arena_held_bytes(&s.sh);
	void *old = alloc_filled(bytes);
	for (int i = 0; i < 100; i++) {
		void *block = alloc_filled(bytes);
		free_one(old);
		old = block;
	}
	ck_assert_uint_le(arena_held_bytes(&s.sh), before + 3 * bytes);
	free_one(old);
	assert_empty();
	store_close(&s);
}
END_TEST

START_TEST(test_arena_gives_memory_back)
{
	enum { N = 12, SIZE = 10u << 20 };
	void *block[N];
	store_open(&s);
	for (int i = 0; i < N; i++) {
		block[i] = alloc_filled(SIZE);
	}
	ck_assert_uint_ge(store_resident(s.arena_fd), (uint64_t)N * SIZE);
	for (int i = 0; i < N; i += 2)
		free_one(block[i]);
	maintain();
	ck_assert_uint_le(store_resident(s.arena_fd), (uint64_t)N / 2 * SIZE + (14u << 20));
	for (int i = 1; i < N; i += 2)
		free_one(block[i]);
	maintain();
	ck_assert_uint_le(store_resident(s.arena_fd), 10u << 20);
	assert_empty();
	store_close(&s);
}
END_TEST

START_TEST(test_arena_at_rest_keeps_the_least_reserve)
{
	store_open(&s);
	maintain();
	uint64_t least = arena_held_bytes(&s.sh);
	for (size_t bytes = 16; bytes < 8000; bytes += bytes / 4)
		free_one(alloc_filled(bytes)); /* each class keeps a chunk */
	free_one(alloc_filled(6u << 20));
	maintain();
	arena_tick(&s.sh, 900);
	free_one(alloc_filled(100000)); /* its size is the same, but it is at work */
	arena_tick(&s.sh, 900);
	maintain();
	ck_assert_uint_gt(arena_held_bytes(&s.sh), 6u << 20);
	arena_tick(&s.sh, 100);
	maintain();
	ck_assert_uint_le(arena_held_bytes(&s.sh), least + (256u << 10));
	ck_assert(!arena_reserve_is_low(&s.sh));
	assert_empty();
	store_close(&s);
}
END_TEST

START_TEST(test_arena_undone_allocation_gives_memory_back)
{
	enum { SIZE = 50u << 20 };
	store_open(&s);
	if (_i & 1) { /* the run is taken from the cold ones instead of the end */
		void *block = alloc_one(SIZE);
		void *wall = alloc_one(100000);
		(void)wall;
		free_one(block);
	}
	maintain();
	uint64_t before = store_resident(s.arena_fd);
	tx_begin(&s.sh);
	memset(arena_alloc(&s.sh, SIZE), 'x', SIZE);
	ck_assert_uint_ge(store_resident(s.arena_fd), before + SIZE / 2);
	if (_i & 2) {
		store_crash(&s);
		ck_assert_int_eq(store_attach(&s), TX_RECOVERY_ROLLED_BACK);
	} else {
		tx_rollback(&s.sh);
	}
	maintain();
	if (HOLES_STAY)
		ck_assert_uint_le(store_resident(s.arena_fd), before + (9u << 20));
	uint64_t blocks, bytes;
	store_verify(&s, &blocks, &bytes);
	ck_assert_uint_eq(blocks, _i & 1);
	store_close(&s);
}
END_TEST

START_TEST(test_arena_reserve_is_resident_and_used_first)
{
	store_open(&s);
	ck_assert_uint_eq(arena_reserve_bytes(&s.sh), 0);
	maintain();
	uint64_t reserve = arena_reserve_bytes(&s.sh);
	ck_assert_uint_ge(reserve, 1u << 20);
	uint64_t resident = store_resident(s.arena_fd);
	ck_assert_uint_ge(resident, reserve);
	for (uint64_t got = 0; got + 8192 <= reserve; got += 8192)
		alloc_filled(8192 - ARENA_REDZONE);
	ck_assert_uint_eq(arena_reserve_bytes(&s.sh), 0);
	ck_assert_uint_le(store_resident(s.arena_fd), resident + 65536);
	store_close(&s);
}
END_TEST

/* The shadow of a sanitizer and the copies of the undo check have pages of their own. */
#ifndef ARENA_TRACKS_FRESH
static long faults(void)
{
	struct rusage ru;
	ck_assert_int_eq(getrusage(RUSAGE_SELF, &ru), 0);
	return ru.ru_minflt + ru.ru_majflt;
}

/* As a worker does it under load: the reserve is filled up between transactions, and no transaction
 * meets a page that is not there. */
START_TEST(test_arena_transactions_do_not_fault)
{
	size_t bytes = (1024u << _i) - ARENA_REDZONE;
	long inside = 0, filled = 0;
	store_open(&s);
	maintain();
	for (int n = 0; n < 4000; n++) {
		while (arena_reserve_is_low(&s.sh)) {
			filled++;
			if (!arena_maintain(&s.sh))
				break;
		}
		long before = faults();
		alloc_filled(bytes);
		inside += faults() - before;
	}
	ck_assert_int_gt(filled, 0);
	/* Once each: the undo area, the pages of the tables. */
	ck_assert_int_lt(inside, 16);
	store_close(&s);
}
END_TEST
#endif

START_TEST(test_arena_resize_inplace)
{
	store_open(&s);
	uint8_t *small = alloc_one(100);
	tx_begin(&s.sh);
	ck_assert(arena_resize_inplace(&s.sh, small, arena_usable(&s.sh, small)));
	ck_assert(!arena_resize_inplace(&s.sh, small, arena_usable(&s.sh, small) + 1));
	ck_assert(arena_resize_inplace(&s.sh, small, 90));
	ck_assert(!arena_resize_inplace(&s.sh, small, 10));
	tx_commit(&s.sh);
	uint8_t *a = alloc_filled(100000);
	tx_begin(&s.sh);
	ck_assert(arena_resize_inplace(&s.sh, a, 120000)); /* within its last chunk */
	ck_assert(arena_resize_inplace(&s.sh, a, 300000)); /* at the end of everything */
	tx_fresh(&s.sh, a + 100000, 200000);
	memset(a + 100000, 'b', 200000);
	tx_rollback(&s.sh);
	ck_assert_uint_eq(arena_usable(&s.sh, a), arena_rounded(100000));
	uint8_t *b = alloc_one(300000);
	uint8_t *c = alloc_one(100000);
	tx_begin(&s.sh);
	ck_assert(!arena_resize_inplace(&s.sh, a, 300000)); /* b is in the way */
	arena_free(&s.sh, b);
	ck_assert(!arena_resize_inplace(&s.sh, a, 300000)); /* still, until the commit */
	tx_commit(&s.sh);
	tx_begin(&s.sh);
	ck_assert(arena_resize_inplace(&s.sh, a, 300000));
	ck_assert(!arena_resize_inplace(&s.sh, a, 100000)); /* would waste more than half */
	tx_commit(&s.sh);
	ck_assert_int_eq(a[99999], 'x');
	uint64_t blocks, bytes;
	store_verify(&s, &blocks, &bytes);
	ck_assert_uint_eq(blocks, 3);
	free_one(a);
	free_one(c);
	free_one(small);
	assert_empty();
	store_close(&s);
}
END_TEST

/* What is promised can be had in blocks of this size, each counted as `charge`. */
static void fill_promise(uint64_t promise, size_t size, size_t charge)
{
	tx_begin(&s.sh);
	for (uint64_t got = 0; got + charge <= promise; got += charge)
		arena_alloc(&s.sh, size);
	tx_rollback(&s.sh);
}

START_TEST(test_arena_has_room)
{
	static const size_t sizes[] = { 32, 1024, 6144, ARENA_SMALL_MAX, 65536, 1u << 20 };
	store_open_bytes(&s, 0, 64u << 20);
	ck_assert(arena_has_room(&s.sh, 100));
	ck_assert(arena_has_room(&s.sh, 48u << 20));
	ck_assert(!arena_has_room(&s.sh, 64u << 20));
	ck_assert(!arena_has_room(&s.sh, UINT64_MAX));
	uint64_t promise = 48u << 20;
	while (arena_has_room(&s.sh, promise + 65536))
		promise += 65536;
	fill_promise(promise, sizes[_i] - ARENA_REDZONE, sizes[_i]);
	store_close(&s);
}
END_TEST

START_TEST(test_arena_has_room_for_blocks)
{
	static const size_t sizes[] = { 1,    16,   17,    130,   1025,  8192,
					8193, 9361, 10921, 40000, 65537, 200000 };
	size_t size = sizes[_i];
	store_open_bytes(&s, 0, 64u << 20);
	ck_assert(arena_has_room_for_blocks(&s.sh, 45u << 20, 1));
	ck_assert(arena_has_room_for_blocks(&s.sh, 40u << 20, 100));
	ck_assert(!arena_has_room_for_blocks(&s.sh, 40u << 20, UINT64_MAX));
	ck_assert(!arena_has_room_for_blocks(&s.sh, 40u << 20, 100000));
	ck_assert(!arena_has_room_for_blocks(&s.sh, UINT64_MAX, 1));
	uint64_t pieces = 1;
	while (arena_has_room_for_blocks(&s.sh, (pieces + pieces / 64 + 1) * size,
					 pieces + pieces / 64 + 1))
		pieces += pieces / 64 + 1;
	fill_promise(pieces * size, size, size);
	store_close(&s);
}
END_TEST

START_TEST(test_arena_has_room_for_block)
{
	enum { STEP = 4096 };
	store_open_bytes(&s, 0, 64u << 20);
	ck_assert(arena_has_room_for_block(&s.sh, 60u << 20));
	ck_assert(!arena_has_room_for_block(&s.sh, 64u << 20));
	ck_assert(!arena_has_room_for_block(&s.sh, UINT64_MAX));
	uint64_t promise = 60u << 20;
	while (arena_has_room_for_block(&s.sh, promise + STEP))
		promise += STEP;
	alloc_one(promise);
	ck_assert(!arena_has_room_for_block(&s.sh, ARENA_CHUNK_BYTES + 1));
	store_close(&s);
}
END_TEST

START_TEST(test_arena_attach_refuses_what_it_does_not_know)
{
	store_open(&s);
	store_crash(&s);
	struct arena *a = store_map(&s);
	ck_assert(!arena_attach(&s.sh, a, s.bytes - ARENA_CHUNK_BYTES));
	ck_assert(!arena_attach(&s.sh, a, s.bytes + 1));
	uint64_t *words[] = { &a->magic, &a->layout_hash, &a->bytes,
			      &((struct arena_heap *)a)->bitmap_offset };
	for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++) {
		*words[i] ^= 1ull << 40;
		ck_assert(!arena_attach(&s.sh, a, s.bytes));
		*words[i] ^= 1ull << 40;
	}
	ck_assert_ptr_null(s.sh.arena);
	ck_assert(arena_attach(&s.sh, a, s.bytes));
	ck_assert_int_eq(tx_recover(&s.sh, true), TX_RECOVERY_CLEAN);
	store_close(&s);
}
END_TEST

START_TEST(test_arena_may_read)
{
	store_open(&s);
	uint8_t *small = alloc_one(48);
	uint8_t *large = alloc_one(100000);
	const struct arena *a = s.sh.arena;
	uint64_t n = s.bytes;
	ck_assert(arena_may_read(a, n, small, 48));
	ck_assert(arena_may_read(a, n, large, 100000));
	ck_assert(arena_may_read(a, n, large + 1000, 20000));
	ck_assert(!arena_may_read(a, n, large, 110000));
	ck_assert(!arena_may_read(a, n, large + 90000, 20000));
	ck_assert(!arena_may_read(a, n, small, ARENA_CHUNK_BYTES + 1));
	ck_assert(!arena_may_read(a, n, small, UINT64_MAX - 10));
	ck_assert(!arena_may_read(a, n, NULL, 8));
	ck_assert(!arena_may_read(a, n, (const uint8_t *)a - 8, 8));
	ck_assert(!arena_may_read(a, n, a, 8));
	ck_assert(!arena_may_read(a, n, (const uint8_t *)a + atomic_load(&a->brk), 1));
	ck_assert(!arena_may_read(a, n, (const uint8_t *)a + n - 1, 2));
	ck_assert(!arena_may_read(a, 65536, large, 8));
	free_one(large);
	ck_assert(!arena_may_read(a, n, large, 8));
	store_close(&s);
}
END_TEST

static void free_twice(void)
{
	store_open(&s);
	void *block = alloc_one(100);
	tx_begin(&s.sh);
	arena_free(&s.sh, block);
	arena_free(&s.sh, block);
	tx_commit(&s.sh);
}
static void free_large_twice(void)
{
	store_open(&s);
	void *block = alloc_one(100000);
	free_one(block);
	free_one(block);
}
static void free_inside(void)
{
	store_open(&s);
	free_one((uint8_t *)alloc_one(100) + 16);
}
static void free_inside_large(void)
{
	store_open(&s);
	free_one((uint8_t *)alloc_one(300000) + 65536);
}
static void free_outside(void)
{
	store_open(&s);
	free_one(&s);
}
static void free_tables(void)
{
	store_open(&s);
	free_one(s.sh.arena);
}
static void alloc_outside_transaction(void)
{
	store_open(&s);
	arena_alloc(&s.sh, 10);
}
static void exhaust_space(void)
{
	store_open_bytes(&s, 0, 1u << 20);
	alloc_one(1u << 20);
}
static void use_usable_of_nothing(void)
{
	store_open(&s);
	arena_usable(&s.sh, (uint8_t *)s.sh.arena + atomic_load(&s.sh.arena->brk));
}

START_TEST(test_arena_misuse_panics)
{
	static void (*const misuse[])(void) = {
		free_twice,
		free_large_twice,
		free_inside,
		free_inside_large,
		free_outside,
		free_tables,
		alloc_outside_transaction,
		exhaust_space,
		use_usable_of_nothing,
	};
	struct child c;
	child_run(&c, misuse[_i]);
	assert_killed_by(&c, SIGABRT);
	ck_assert_ptr_nonnull(strstr(c.text, "panic"));
}
END_TEST

#ifdef ARENA_ASAN
static void write_behind_block(void)
{
	store_open(&s);
	uint8_t *block = alloc_one(32);
	((volatile uint8_t *)block)[32] = 1;
}
static void use_after_free(void)
{
	store_open(&s);
	uint8_t *block = alloc_one(32);
	free_one(block);
	((volatile uint8_t *)block)[0] = 1;
}
static void use_after_undone_alloc(void)
{
	store_open(&s);
	alloc_one(32);
	tx_begin(&s.sh);
	uint8_t *block = arena_alloc(&s.sh, 32);
	tx_rollback(&s.sh);
	((volatile uint8_t *)block)[0] = 1;
}
static void use_free_block_of_predecessor(void)
{
	store_open(&s);
	uint8_t *block = alloc_one(32);
	uint8_t *other = alloc_one(32);
	free_one(other);
	store_crash(&s);
	store_attach(&s);
	block[0] = 1;
	((volatile uint8_t *)other)[0] = 1;
}

START_TEST(test_arena_sanitizer_sees_blocks)
{
	static void (*const misuse[])(void) = {
		write_behind_block,
		use_after_free,
		use_after_undone_alloc,
		use_free_block_of_predecessor,
	};
	struct child c;
	child_run(&c, misuse[_i]);
	ck_assert_ptr_nonnull(strstr(c.text, "use-after-poison"));
}
END_TEST
#endif

/* A small busy heap: all kinds of chunks, several lists. */
static void populate_heap(void)
{
	struct rng rng;
	rng_seed(&rng, 3);
	void *block[400];
	for (int i = 0; i < 400; i++)
		block[i] = alloc_one(1 + rng_below(&rng, i % 10 == 0 ? 400000 : 3000));
	for (int i = 0; i < 400; i += 2)
		free_one(block[i]);
	while (arena_maintain(&s.sh))
		;
	uint32_t warm = chunks_longest_warm(heap_of(&s.sh));
	memset(resident_of(heap_of(&s.sh), warm), 0, chunk_at(heap_of(&s.sh), warm)->run);
	tx_begin(&s.sh);
	chunks_cool(&s.sh, warm, chunk_at(heap_of(&s.sh), warm)->run);
	tx_commit(&s.sh);
}

/* Flips bits of the tables one after the other: every flip that means something must be found. */
START_TEST(test_arena_verify_finds_damage)
{
	store_open_bytes(&s, 0, 64u << 20);
	populate_heap();
	uint64_t blocks, bytes;
	const char *why;
	store_verify(&s, &blocks, &bytes);
	struct arena_heap *h = heap_of(&s.sh);
	unsigned missed = 0, tried = 0;
	for (uint32_t i = 0; i < h->hot.end; i++) {
		struct chunk *c = chunk_at(h, i);
		enum chunk_kind kind = c->kind;
		bool is_listed = kind == CHUNK_WARM || kind == CHUNK_COLD ||
				 (kind == CHUNK_SMALL && ~c->full_words != 0);
		c->kind ^= 1;
		missed += arena_verify(&s.sh, &blocks, &bytes, &why);
		c->kind = (uint8_t)kind;
		tried++;
		if (kind != CHUNK_INNER) {
			c->run ^= 2;
			missed += arena_verify(&s.sh, &blocks, &bytes, &why);
			c->run ^= 2;
			tried++;
		}
		if (is_listed) {
			c->next ^= 1;
			missed += arena_verify(&s.sh, &blocks, &bytes, &why);
			c->next ^= 1;
			c->prev ^= 1;
			missed += arena_verify(&s.sh, &blocks, &bytes, &why);
			c->prev ^= 1;
			tried += 2;
		}
		if (kind == CHUNK_SMALL) {
			uint64_t *words[] = { &c->full_words, &c->used_words, bitmap_of(h, i) };
			for (int w = 0; w < 3; w++) {
				*words[w] ^= 1;
				missed += arena_verify(&s.sh, &blocks, &bytes, &why);
				*words[w] ^= 1;
			}
			tried += 3;
		}
	}
	for (uint32_t i = h->table_chunks; i < h->hot.end; i++) {
		uint8_t *resident = resident_of(h, i);
		uint8_t is = *resident;
		enum chunk_kind kind = chunk_at(h, i)->kind;
		if (kind != CHUNK_SMALL && kind != CHUNK_LARGE && kind != CHUNK_COLD)
			continue;
		*resident = kind == CHUNK_COLD ? 1 : 0;
		missed += arena_verify(&s.sh, &blocks, &bytes, &why);
		*resident = is;
		tried++;
	}
	uint64_t *sums[] = { &h->hot.used, &h->hot.large_pages, &h->warm.occupied[0],
			     &h->cold.occupied[0] };
	for (int i = 0; i < 4; i++) {
		*sums[i] ^= 1;
		missed += arena_verify(&s.sh, &blocks, &bytes, &why);
		*sums[i] ^= 1;
	}
	store_verify(&s, &blocks, &bytes);
	ck_assert_uint_gt(tried, 300);
	ck_assert_uint_eq(missed, 0);
	store_close(&s);
}
END_TEST

START_TEST(test_arena_trim_keeps_no_reserve)
{
	enum { N = 2000 };
	static void *block[N];
	store_open(&s);
	for (int i = 0; i < N; i++)
		block[i] = alloc_filled(4000);
	for (int i = 1; i < N; i++)
		free_one(block[i]);
	maintain();
	ck_assert_uint_gt(arena_reserve_bytes(&s.sh), 0);
	int steps = 0;
	while (arena_trim(&s.sh))
		ck_assert_int_lt(++steps, 1000);
	ck_assert_uint_eq(arena_reserve_bytes(&s.sh), 0);
	ck_assert_uint_le(store_resident(s.arena_fd), 2u << 20);
	uint64_t blocks, bytes;
	store_verify(&s, &blocks, &bytes);
	ck_assert_uint_eq(blocks, 1);
	store_close(&s);
}
END_TEST

START_TEST(test_arena_second_shard_lies_elsewhere)
{
	static struct store other;
	store_open(&s);
	store_open_bytes(&other, 5, ARENA_BYTES_MIN);
	void *a = alloc_one(100);
	tx_begin(&other.sh);
	void *b = arena_alloc(&other.sh, 100);
	tx_commit(&other.sh);
	ck_assert_uint_eq((uintptr_t)b - (uintptr_t)a,
			  5 * BH_ARENA_STRIDE - ((uintptr_t)a - BH_ARENA_BASE) +
				  ((uintptr_t)b - (uintptr_t)other.sh.arena));
	store_close(&other);
	store_close(&s);
}
END_TEST

START_TEST(test_arena_of_full_size)
{
	store_open_bytes(&s, 1, ARENA_BYTES_MAX);
	void *block = alloc_one(ARENA_BLOCK_MAX - ARENA_REDZONE);
	ck_assert(arena_is_block(&s.sh, block));
	ck_assert_uint_le(store_resident(s.arena_fd), 4u << 20);
	free_one(block);
	maintain();
	assert_empty();
	store_close(&s);
}
END_TEST

int main(void)
{
	Suite *suite = suite_create("store_arena");
	TCase *tc = tcase_create("arena");
	tcase_add_test(tc, test_arena_rounding);
	tcase_add_test(tc, test_arena_block_numbers);
	tcase_add_test(tc, test_arena_bins_cover_every_length);
	tcase_add_test(tc, test_arena_sizes);
	tcase_add_loop_test(tc, test_arena_freed_block_is_not_reused_before_the_commit, 0, 4);
	tcase_add_test(tc, test_arena_many_of_each_class);
	tcase_add_test(tc, test_arena_large_blocks_take_only_their_pages);
	tcase_add_loop_test(tc, test_arena_large_blocks_leave_no_tail_resident, 0, 6);
	tcase_add_loop_test(tc, test_arena_undone_growth_leaves_no_tail_resident, 0, 2);
	tcase_add_test(tc, test_arena_growth_into_the_reserve_leaves_no_tail_resident);
	tcase_add_loop_test(tc, test_arena_overwritten_block_is_used_again, 0, 5);
	tcase_add_test(tc, test_arena_gives_memory_back);
	tcase_add_test(tc, test_arena_at_rest_keeps_the_least_reserve);
	tcase_add_loop_test(tc, test_arena_undone_allocation_gives_memory_back, 0, 4);
	tcase_add_test(tc, test_arena_reserve_is_resident_and_used_first);
#ifndef ARENA_TRACKS_FRESH
	tcase_add_loop_test(tc, test_arena_transactions_do_not_fault, 0, 4);
#endif
	tcase_add_test(tc, test_arena_resize_inplace);
	tcase_add_loop_test(tc, test_arena_has_room, 0, 6);
	tcase_add_loop_test(tc, test_arena_has_room_for_blocks, 0, 12);
	tcase_add_test(tc, test_arena_has_room_for_block);
	tcase_add_test(tc, test_arena_attach_refuses_what_it_does_not_know);
	tcase_add_test(tc, test_arena_may_read);
	tcase_add_loop_test(tc, test_arena_misuse_panics, 0, 9);
#ifdef ARENA_ASAN
	tcase_add_loop_test(tc, test_arena_sanitizer_sees_blocks, 0, 4);
#endif
	tcase_add_test(tc, test_arena_verify_finds_damage);
	tcase_add_test(tc, test_arena_trim_keeps_no_reserve);
	tcase_add_test(tc, test_arena_second_shard_lies_elsewhere);
	if (HOLES_STAY)
		tcase_add_test(tc, test_arena_of_full_size);
	tcase_set_timeout(tc, 120);
	suite_add_tcase(suite, tc);
	SRunner *runner = srunner_create(suite);
	srunner_run_all(runner, CK_ENV);
	int failed = srunner_ntests_failed(runner);
	srunner_free(runner);
	return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
