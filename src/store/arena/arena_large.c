/* Blocks over ARENA_SMALL_MAX: a run of chunks each, counted in pages. Worker only.
 *
 * The address space is spent by the chunk, the machine's memory by the page: what lies behind
 * the block in its last chunk is never resident. So a block that is shorter than a chunk does not
 * take one of the reserve, which has all its pages, but one with as few pages as the block needs;
 * that costs about as much as giving pages back would. A longer block gains more by warm chunks
 * than it costs to give back the end of the last one. */
#include "arena/arena-local.h"

#include "bulkhead/base/panic.h"
#include "bulkhead/store/memory.h"

/* Pages populated at once; the rest of a big block faults when it is used, if it is. */
enum { POPULATE_PAGES_MAX = 64 };

static uint64_t pages_for(uint64_t bytes)
{
	return (bytes + ARENA_PAGE_BYTES - 1) / ARENA_PAGE_BYTES;
}

static uint32_t chunks_for(uint64_t pages)
{
	return (uint32_t)((pages + ARENA_CHUNK_PAGES - 1) / ARENA_CHUNK_PAGES);
}

static uint32_t take_run(struct shard *sh, uint64_t pages)
{
	uint32_t index = 0;
	if (pages < ARENA_CHUNK_PAGES)
		index = chunks_take_fitting(sh, (unsigned)pages, CHUNK_LARGE);
	return index != 0 ? index : chunks_take(sh, chunks_for(pages), CHUNK_LARGE);
}

void *large_alloc(struct shard *sh, uint64_t bytes)
{
	struct arena_heap *h = heap_of(sh);
	uint64_t pages = pages_for(bytes);
	memory_enforce(sh, bytes, 0);
	uint32_t index = take_run(sh, pages);
	struct chunk *c = chunk_at(h, index);
	tx_touch(sh, &c->pages, sizeof(c->pages));
	c->pages = pages;
	touch_hot(sh);
	h->hot.large_pages += pages;
	h->hot.used += pages * ARENA_PAGE_BYTES - ARENA_REDZONE;
	sh->rest.large_chunks[0] += c->run;
	chunks_use(h, index, pages, pages < POPULATE_PAGES_MAX ? pages : POPULATE_PAGES_MAX);
	chunks_drop_tail(h, index, pages);
	ARENA_POISON(chunk_memory(h, index), (uint64_t)c->run << ARENA_CHUNK_SHIFT);
	return chunk_memory(h, index);
}

void large_release(struct shard *sh, uint32_t index, void *block)
{
	struct arena_heap *h = heap_of(sh);
	uint64_t pages = chunk_at(h, index)->pages;
	if (block != chunk_memory(h, index))
		panic("arena: free of %p, which is inside a block", block);
	touch_hot(sh);
	h->hot.large_pages -= pages;
	h->hot.used -= pages * ARENA_PAGE_BYTES - ARENA_REDZONE;
	chunks_give(sh, index);
}

bool large_grow(struct shard *sh, uint32_t index, uint64_t bytes)
{
	struct arena_heap *h = heap_of(sh);
	struct chunk *c = chunk_at(h, index);
	uint64_t pages = pages_for(bytes);
	uint64_t more = pages - c->pages;
	uint32_t run = chunks_for(pages);
	BH_ASSERT(pages > c->pages);
	memory_enforce(sh, more * ARENA_PAGE_BYTES, 0);
	if (run > c->run && !chunks_extend(sh, index, run - c->run))
		return false;
	uint64_t now = c->pages + POPULATE_PAGES_MAX;
	tx_touch(sh, &c->pages, sizeof(c->pages));
	c->pages = pages;
	touch_hot(sh);
	h->hot.large_pages += more;
	h->hot.used += more * ARENA_PAGE_BYTES;
	chunks_use(h, index, pages, pages < now ? pages : now);
	chunks_drop_tail(h, index, pages);
	return true;
}
