/* The reserve of free memory, between requests. Worker only.
 *
 * A first touch of a page costs microseconds and must not happen while a request runs, so some free
 * chunks are kept resident (warm): at least `target`, which follows the size of the dataset within
 * limits. What is freed stays warm, because it is likely to be used again soon; over four times the
 * target the longest runs go back to the kernel. The distance between the two marks is what keeps
 * pages from being given back and taken again.
 *
 * One large block can span that distance. So as many chunks stay warm as large blocks have taken in
 * the last two periods, up to `spare_bytes_max`: page faults cost ten times as much as filling a
 * block.
 *
 * An arena that has needed no chunk for a second is at rest, and gives back all but the least
 * reserve. That stays its target until requests use it up faster than it is filled.
 *
 * A kill may fall between the kernel's part and ours. Both orders leave what is true enough: a
 * run is declared warm before it is populated, and pages are given back while the run still
 * counts as warm; such a run only costs the faults it was meant to save. */
#include "arena/arena-local.h"

#include "bulkhead/base/panic.h"
#include "bulkhead/ipc/region.h"

enum {
	RESERVE_MIN = 32,   /* chunks: 2 MiB */
	RESERVE_MAX = 256,  /* 16 MiB */
	RESERVE_SHARE = 64, /* one chunk of reserve per so many chunks in use */
	REST_MS = 1000,
	PERIOD_MS = 1000,
	HIGH_FACTOR = 4,
	HIGH_MIN = 128,  /* 8 MiB */
	REFILL_STEP = 4, /* chunks populated in one call */
	PUNCH_STEP = 64, /* chunks given back in one call */
};

static uint32_t reserve_target(const struct shard *sh)
{
	const struct arena_heap *h = heap_of(sh);
	uint64_t in_use = h->hot.small_chunks + h->hot.large_pages / ARENA_CHUNK_PAGES;
	uint64_t target = RESERVE_MIN + (sh->rest.needs_little ? 0 : in_use / RESERVE_SHARE);
	uint64_t fits = h->chunk_count / RESERVE_SHARE;
	if (target > RESERVE_MAX)
		target = RESERVE_MAX;
	return (uint32_t)(target < fits ? target : fits);
}

static uint32_t spare_chunks(const struct arena_rest *rest)
{
	uint64_t wanted = rest->large_chunks[0] + rest->large_chunks[1];
	uint64_t most = rest->spare_bytes_max >> ARENA_CHUNK_SHIFT;
	return (uint32_t)(wanted < most ? wanted : most);
}

static uint32_t reserve_high(const struct shard *sh)
{
	if (sh->rest.ms >= REST_MS)
		return reserve_target(sh) + REFILL_STEP;
	uint32_t high = reserve_target(sh) * HIGH_FACTOR;
	return (high > HIGH_MIN ? high : HIGH_MIN) + spare_chunks(&sh->rest);
}

/* The allocator's own rows of the chunks, too: their pages are as cold as the chunks. */
static void populate_bitmaps(struct arena_heap *h, uint32_t first, uint32_t n)
{
	uint8_t *begin = (uint8_t *)bitmap_of(h, first), *end = (uint8_t *)bitmap_of(h, first + n);
	region_populate(begin, (uint64_t)(end - begin));
}

static bool refill(struct shard *sh)
{
	struct arena_heap *h = heap_of(sh);
	tx_begin(sh);
	uint32_t first = chunks_take_cold(sh, REFILL_STEP, CHUNK_LARGE);
	if (first != 0)
		chunks_give(sh, first);
	tx_commit(sh);
	if (first == 0)
		return false;
	chunks_use(h, first, REFILL_STEP * ARENA_CHUNK_PAGES, REFILL_STEP * ARENA_CHUNK_PAGES);
	populate_bitmaps(h, first, REFILL_STEP);
	return h->hot.warm_chunks < reserve_target(sh);
}

/* One step towards at most `keep` warm chunks. */
static void give_back(struct shard *sh, uint32_t keep)
{
	struct arena_heap *h = heap_of(sh);
	uint32_t excess = h->hot.warm_chunks - keep;
	uint32_t budget = excess < PUNCH_STEP ? excess : PUNCH_STEP;
	while (budget > 0) {
		uint32_t first = chunks_longest_warm(h);
		BH_ASSERT(first != 0);
		uint32_t run = chunk_at(h, first)->run;
		uint32_t n = run < budget ? run : budget;
		uint32_t from = first + run - n;
		if (region_punch(h, (uint64_t)from << ARENA_CHUNK_SHIFT,
				 (uint64_t)n << ARENA_CHUNK_SHIFT) != 0)
			return;
		memset(resident_of(h, from), 0, n);
		tx_begin(sh);
		chunks_cool(sh, first, n);
		tx_commit(sh);
		budget -= n;
	}
}

bool arena_give_back(struct shard *sh)
{
	const struct arena_heap *h = heap_of(sh);
	if (h->hot.warm_chunks <= reserve_high(sh))
		return false;
	give_back(sh, reserve_high(sh));
	return h->hot.warm_chunks > reserve_high(sh);
}

bool arena_maintain(struct shard *sh)
{
	BH_ASSERT(!sh->tx.is_open);
	if (arena_reserve_is_low(sh))
		sh->rest.needs_little = false;
	return arena_reserve_is_short(sh) ? refill(sh) : arena_give_back(sh);
}

bool arena_release_one(struct shard *sh)
{
	struct arena_heap *h = heap_of(sh);
	uint32_t before = h->hot.warm_chunks;
	if (before > reserve_target(sh) + REFILL_STEP)
		give_back(sh, before - 1);
	return h->hot.warm_chunks < before;
}

void arena_tick(struct shard *sh, unsigned elapsed_ms)
{
	struct arena_rest *rest = &sh->rest;
	rest->period_ms += elapsed_ms;
	if (rest->period_ms >= PERIOD_MS) {
		rest->period_ms = 0;
		rest->large_chunks[1] = rest->large_chunks[0];
		rest->large_chunks[0] = 0;
	}
	if (rest->ms >= REST_MS)
		return;
	rest->ms += elapsed_ms;
	if (rest->ms < REST_MS)
		return;
	tx_begin(sh);
	small_give_empty(sh);
	tx_commit(sh);
	rest->needs_little = true;
}

bool arena_reserve_is_low(const struct shard *sh)
{
	const struct arena_heap *h = heap_of(sh);
	return h->hot.warm_chunks < reserve_target(sh) / 2;
}

bool arena_reserve_is_short(const struct shard *sh)
{
	return heap_of(sh)->hot.warm_chunks < reserve_target(sh);
}

bool arena_trim(struct shard *sh)
{
	struct arena_heap *h = heap_of(sh);
	BH_ASSERT(!sh->tx.is_open);
	uint32_t before = h->hot.warm_chunks;
	if (before == 0)
		return false;
	give_back(sh, 0);
	return h->hot.warm_chunks > 0 && h->hot.warm_chunks < before;
}
