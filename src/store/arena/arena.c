/* The arena as its users see it: format, attach, blocks, accounting. Worker only, except
 * arena_may_read() and arena_layout_hash().
 *
 * What the machine gives is known from the residency table alone, so the figures about it need no
 * counter that a kill could leave wrong.
 *
 * Panics: a free or a query of something that is no block, an exhausted address space
 * (arena_has_room() is asked before a request runs, so that is our bug too). */
#include "arena/arena-local.h"
#include "tx/tx-local.h"

#include "bulkhead/base/mem.h"
#include "bulkhead/base/num.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/store/undo_spill.h"

static uint64_t round_up(uint64_t n, uint64_t unit)
{
	return (n + unit - 1) / unit * unit;
}

/* Where the tables of a segment of `bytes` lie; a function of the size alone. */
static void place_tables(uint64_t bytes, struct arena_heap *ret)
{
	uint64_t count = bytes >> ARENA_CHUNK_SHIFT;
	uint64_t table_end = ARENA_CHUNK_TABLE_OFFSET + count * sizeof(struct chunk);
	ret->chunk_count = (uint32_t)count;
	ret->bitmap_offset = round_up(table_end, ARENA_PAGE_BYTES);
	ret->resident_offset = ret->bitmap_offset + count * ARENA_BITMAP_WORDS * sizeof(uint64_t);
	ret->table_chunks = (uint32_t)(round_up(ret->resident_offset + count, ARENA_CHUNK_BYTES) >>
				       ARENA_CHUNK_SHIFT);
}

static bool is_size_legal(uint64_t bytes)
{
	return bytes >= ARENA_BYTES_MIN && bytes <= ARENA_BYTES_MAX &&
	       bytes % ARENA_CHUNK_BYTES == 0;
}

/* Clears what an earlier arena at this address has poisoned in the first `bytes`. Tables are never
 * poisoned, and writing their shadow memory would take most of a sanitized worker's start. */
static void unpoison_start(struct arena_heap *h, uint64_t bytes)
{
#ifdef ARENA_ASAN
	static uint64_t smallest_tables = UINT64_MAX;
	uint64_t tables = (uint64_t)h->table_chunks << ARENA_CHUNK_SHIFT;
	if (tables < smallest_tables)
		smallest_tables = tables;
	if (bytes > smallest_tables)
		ARENA_UNPOISON((uint8_t *)h + smallest_tables, bytes - smallest_tables);
#else
	(void)h;
	(void)bytes;
#endif
}

void arena_format(struct shard *sh, void *memory, uint64_t bytes)
{
	struct arena_heap *h = memory;
	BH_ASSERT(is_size_legal(bytes) && !sh->tx.is_open);
	BH_ASSERT((uintptr_t)memory % BH_ARENA_STRIDE == 0); /* dicts store offsets */
	BH_ASSERT(atomic_load_explicit(&sh->page->undo_len, memory_order_relaxed) == 0);
	place_tables(bytes, h);
	unpoison_start(h, (uint64_t)h->table_chunks << ARENA_CHUNK_SHIFT);
	h->pub.layout_hash = arena_layout_hash();
	h->pub.bytes = bytes;
	h->hot.end = h->table_chunks;
	struct chunk *tables = chunk_at(h, 0);
	tables->kind = CHUNK_TABLES;
	tables->run = h->table_chunks;
	if (h->table_chunks > 1) {
		chunk_at(h, h->table_chunks - 1)->kind = CHUNK_TAIL;
		chunk_at(h, h->table_chunks - 1)->run = 0;
	}
	atomic_store_explicit(&h->pub.brk, (uint64_t)h->table_chunks << ARENA_CHUNK_SHIFT,
			      memory_order_relaxed);
	atomic_thread_fence(memory_order_release);
	h->pub.magic = ARENA_MAGIC;
	sh->arena = &h->pub;
	tx_check_reset(sh);
}

bool arena_attach(struct shard *sh, void *memory, uint64_t bytes)
{
	struct arena_heap *h = memory;
	struct arena_heap expected;
	BH_ASSERT(!sh->tx.is_open);
	ARENA_UNPOISON(h, sizeof(*h));
	if (!is_size_legal(bytes) || h->pub.magic != ARENA_MAGIC || h->pub.bytes != bytes ||
	    h->pub.layout_hash != arena_layout_hash())
		return false;
	place_tables(bytes, &expected);
	uint64_t brk = atomic_load_explicit(&h->pub.brk, memory_order_relaxed);
	if (h->chunk_count != expected.chunk_count || h->table_chunks != expected.table_chunks ||
	    h->bitmap_offset != expected.bitmap_offset ||
	    h->resident_offset != expected.resident_offset || h->hot.end > h->chunk_count ||
	    h->hot.end < h->table_chunks || brk > bytes)
		return false;
	unpoison_start(h, brk);
	sh->arena = &h->pub;
	return true;
}

/* Of a chunk of small blocks less than an eighth is lost at the end. */
enum { SMALL_CHUNK_YIELD = ARENA_CHUNK_BYTES / 8 * 7 };

bool arena_has_room(const struct shard *sh, uint64_t bytes)
{
	/* The last chunk of every size class may be nearly empty. */
	uint64_t begun = num_min(bytes / ARENA_BLOCK_MIN, ARENA_CLASSES) + 1;
	return chunks_room(heap_of(sh)) >= bytes / SMALL_CHUNK_YIELD + begun;
}

bool arena_has_room_for_blocks(const struct shard *sh, uint64_t bytes, uint64_t pieces)
{
	/* So that nothing below overflows; no segment is that large. */
	if (bytes > ARENA_BYTES_MAX || pieces > ARENA_BYTES_MAX / ARENA_BLOCK_MIN)
		return false;
	/* arena_rounded() adds a seventh at most, or ARENA_BLOCK_MIN to the smallest. The classes
	 * above 8 KiB add a sixth, but lose almost nothing at the end of a chunk. */
	uint64_t rounded = bytes + bytes / 7 + pieces * (ARENA_BLOCK_MIN + ARENA_REDZONE);
	uint64_t large = num_min(pieces, bytes / (ARENA_SMALL_MAX - ARENA_REDZONE));
	uint64_t begun = num_min(pieces, ARENA_CLASSES) + 1;
	return chunks_room(heap_of(sh)) >= rounded / SMALL_CHUNK_YIELD + large + begun;
}

bool arena_has_room_for_block(const struct shard *sh, uint64_t bytes)
{
	if (bytes > ARENA_BLOCK_MAX)
		return false;
	uint64_t gross = round_up(bytes + ARENA_REDZONE, ARENA_CHUNK_BYTES);
	return chunks_room(heap_of(sh)) >= gross >> ARENA_CHUNK_SHIFT;
}

void *arena_alloc(struct shard *sh, size_t bytes)
{
	BH_ASSERT(bytes >= 1 && bytes <= ARENA_BLOCK_MAX);
	size_t gross = bytes + ARENA_REDZONE;
	void *block = gross <= ARENA_SMALL_MAX ? small_alloc(sh, class_for(gross))
					       : large_alloc(sh, gross);
#ifdef ARENA_TRACKS_FRESH
	ARENA_UNPOISON(block, arena_usable(sh, block));
	tx_fresh_add(sh, block, arena_usable(sh, block), true);
#endif
	return block;
}

void arena_free(struct shard *sh, void *block)
{
	struct tx *tx = &sh->tx;
	if (block == NULL)
		return;
	BH_ASSERT(tx->is_open);
	tx_assert_locked(sh, block, 1);
	MEM_MAKE_ROOM(tx->freed, tx->freed_count, tx->freed_cap, 64);
	tx->freed[tx->freed_count++] = block;
}

void arena_release(struct shard *sh, void *block)
{
	struct arena_heap *h = heap_of(sh);
	uint32_t index = chunk_of(h, block);
	if (index == UINT32_MAX)
		panic("arena: free of %p, outside the arena", block);
#ifdef ARENA_ASAN
	size_t usable = arena_usable(sh, block);
#endif
	switch (chunk_at(h, index)->kind) {
	case CHUNK_SMALL:
		small_release(sh, index, block);
		break;
	case CHUNK_LARGE:
		large_release(sh, index, block);
		break;
	default:
		panic("arena: free of %p, in no allocated chunk", block);
	}
#ifdef ARENA_ASAN
	ARENA_POISON(block, usable);
#endif
}

void arena_apply_frees(struct shard *sh)
{
	const bool is_spilling = sh->tx.undo_len > TX_UNDO_KEEP_BYTES && undo_spill_bytes(sh) > 0;
	for (size_t i = 0; i < sh->tx.freed_count; i++) {
		arena_release(sh, sh->tx.freed[i]);
		if (is_spilling)
			(void)undo_spill_move(sh);
	}
}

size_t arena_usable(const struct shard *sh, const void *block)
{
	struct arena_heap *h = heap_of(sh);
	uint32_t index = chunk_of(h, block);
	const struct chunk *c = chunk_at(h, index == UINT32_MAX ? 0 : index);
	if (c->kind == CHUNK_SMALL)
		return arena_class[c->class].bytes - ARENA_REDZONE;
	if (c->kind == CHUNK_LARGE)
		return c->pages * ARENA_PAGE_BYTES - ARENA_REDZONE;
	panic("arena: %p is in no allocated chunk", block);
}

size_t arena_rounded(size_t bytes)
{
	size_t gross = bytes + ARENA_REDZONE;
	if (gross <= ARENA_SMALL_MAX)
		return arena_class[class_for(gross)].bytes - ARENA_REDZONE;
	return round_up(gross, ARENA_PAGE_BYTES) - ARENA_REDZONE;
}

bool arena_resize_inplace(struct shard *sh, void *block, size_t bytes)
{
	size_t usable = arena_usable(sh, block);
	BH_ASSERT(bytes >= 1 && bytes <= ARENA_BLOCK_MAX);
	if (bytes <= usable)
		return arena_rounded(bytes) >= usable / 2;
	uint32_t index = chunk_of(heap_of(sh), block);
	if (chunk_at(heap_of(sh), index)->kind != CHUNK_LARGE ||
	    !large_grow(sh, index, bytes + ARENA_REDZONE))
		return false;
#ifdef ARENA_TRACKS_FRESH
	size_t more = arena_usable(sh, block) - usable;
	ARENA_UNPOISON((uint8_t *)block + usable, more);
	tx_fresh_add(sh, (uint8_t *)block + usable, more, true);
#endif
	return true;
}

uint64_t arena_used_bytes(const struct shard *sh)
{
	return heap_of(sh)->hot.used;
}

/* The tables' part that belongs to the chunks in use. */
static uint64_t table_bytes(const struct arena_heap *h)
{
	uint64_t per_chunk = sizeof(struct chunk) + ARENA_BITMAP_WORDS * sizeof(uint64_t) + 1;
	return ARENA_CHUNK_TABLE_OFFSET + (h->hot.end - h->table_chunks) * per_chunk;
}

static uint64_t taken_pages(const struct arena_heap *h)
{
	return (uint64_t)h->hot.small_chunks * ARENA_CHUNK_PAGES + h->hot.large_pages;
}

uint64_t arena_overhead_bytes(const struct shard *sh)
{
	const struct arena_heap *h = heap_of(sh);
	return table_bytes(h) + taken_pages(h) * ARENA_PAGE_BYTES - h->hot.used;
}

uint64_t arena_fragmented_bytes(const struct shard *sh)
{
	const struct arena_heap *h = heap_of(sh);
	return taken_pages(h) * ARENA_PAGE_BYTES - h->hot.used - h->hot.slack;
}

uint64_t arena_slack_bytes(const struct shard *sh)
{
	return heap_of(sh)->hot.slack;
}

void arena_count_unwritten(struct shard *sh, int64_t bytes)
{
	struct arena_heap *h = heap_of(sh);
	tx_touch_quiet(sh, &h->unwritten_bytes, sizeof(h->unwritten_bytes));
	h->unwritten_bytes += (uint64_t)bytes;
	BH_ASSERT((int64_t)h->unwritten_bytes >= 0);
}

uint64_t arena_unwritten_bytes(const struct shard *sh)
{
	return heap_of(sh)->unwritten_bytes;
}

/* Sum of the residency table. Eight bytes at a time: each is at most 16, so that fifteen words add
 * up without a carry from byte to byte. */
static uint64_t resident_pages(struct arena_heap *h)
{
	_Static_assert(15 * ARENA_CHUNK_PAGES <= UINT8_MAX, "no carry");
	const uint64_t low_bytes = 0x00ff00ff00ff00ffull;
	const uint64_t *word = (const uint64_t *)resident_of(h, 0) + h->table_chunks / 8;
	uint64_t words = (h->hot.end + 7ull) / 8 - h->table_chunks / 8;
	uint64_t pages = 0;
	while (words > 0) {
		uint64_t n = num_min(words, 15), sums = 0;
		for (uint64_t i = 0; i < n; i++)
			sums += *word++;
		uint64_t pairs = (sums & low_bytes) + (sums >> 8 & low_bytes);
		pages += pairs * 0x0001000100010001ull >> 48;
		words -= n;
	}
	return pages;
}

uint64_t arena_held_bytes(const struct shard *sh)
{
	return resident_pages(heap_of(sh)) * ARENA_PAGE_BYTES;
}

uint64_t arena_resident_bytes(const struct shard *sh)
{
	return table_bytes(heap_of(sh)) + arena_held_bytes(sh);
}

bool arena_is_resident(const struct shard *sh, uint64_t offset, uint64_t bytes)
{
	const uint8_t *pages = resident_of(heap_of(sh), (uint32_t)(offset >> ARENA_CHUNK_SHIFT));
	for (uint64_t i = 0; i < bytes >> ARENA_CHUNK_SHIFT; i++) {
		if (pages[i] < ARENA_CHUNK_PAGES)
			return false;
	}
	return true;
}

/* Inlined by LTO: a direct read calls it about fifteen times per key. */
__attribute__((always_inline)) inline bool arena_may_read(const struct arena *arena, uint64_t bytes,
							  const void *ptr, uint64_t len)
{
	const uint8_t *base = (const uint8_t *)arena;
	uint64_t offset = (uintptr_t)ptr - (uintptr_t)base;
	uint64_t brk = atomic_load_explicit(&arena->brk, memory_order_acquire);
	if (brk > bytes || offset >= brk || len > brk - offset)
		return false;
	const struct chunk *c = (const struct chunk *)(base + ARENA_CHUNK_TABLE_OFFSET) +
				(offset >> ARENA_CHUNK_SHIFT);
	uint64_t in_chunk = offset & (ARENA_CHUNK_BYTES - 1);
	switch (__atomic_load_n(&c->kind, __ATOMIC_RELAXED)) {
	case CHUNK_SMALL:
		return len <= ARENA_CHUNK_BYTES - in_chunk;
	case CHUNK_LARGE: {
		uint64_t pages = __atomic_load_n(&c->pages, __ATOMIC_RELAXED);
		return pages <= ARENA_BLOCK_MAX / ARENA_PAGE_BYTES + 1 &&
		       len <= pages * ARENA_PAGE_BYTES &&
		       in_chunk <= pages * ARENA_PAGE_BYTES - len;
	}
	default:
		return false;
	}
}
