#include "arena/census.h"

#include "arena/arena-local.h"
#include "bulkhead/base/mem.h"

static void add(struct census *c, uint64_t offset)
{
	const uint64_t grain = offset >> CENSUS_GRAIN_SHIFT;
	c->unclaimed[grain / 64] |= 1ull << grain % 64;
}

static void add_small(struct census *c, uint64_t offset, const struct size_class *k,
		      const uint64_t *bitmap)
{
	for (uint64_t i = 0; i < k->words; i++) {
		for (uint64_t live = bitmap[i]; live != 0; live &= live - 1)
			add(c, offset + (i * 64 + (unsigned)__builtin_ctzll(live)) * k->bytes);
	}
}

void census_init(struct census *c, const struct shard *sh)
{
	struct arena_heap *h = heap_of(sh);
	const uint64_t chunks = h->hot.end - h->table_chunks;
	c->sh = sh;
	c->first = (uintptr_t)chunk_memory(h, h->table_chunks);
	c->bytes = chunks << ARENA_CHUNK_SHIFT;
	/* Fresh zero pages, of which only those for memory in use become resident. */
	c->unclaimed = mem_calloc((c->bytes >> CENSUS_GRAIN_SHIFT) / 64, sizeof(*c->unclaimed));
	c->classes = mem_calloc(chunks, sizeof(*c->classes));
	for (uint32_t i = h->table_chunks; i < h->hot.end; i += chunk_at(h, i)->run) {
		const struct chunk *chunk = chunk_at(h, i);
		const uint64_t number = i - h->table_chunks, offset = number << ARENA_CHUNK_SHIFT;
		c->classes[number] = chunk->kind == CHUNK_SMALL ? chunk->class : ARENA_CLASSES;
		if (chunk->kind == CHUNK_SMALL)
			add_small(c, offset, &arena_class[chunk->class], bitmap_of(h, i));
		else if (chunk->kind == CHUNK_LARGE)
			add(c, offset);
	}
}

void census_fini(struct census *c)
{
	mem_free(c->unclaimed);
	mem_free(c->classes);
}

static uint64_t usable_bytes(const struct census *c, unsigned class, const void *ptr)
{
	if (class == ARENA_CLASSES)
		return arena_block_bytes(c->sh, ptr);
	const struct size_class *k = &arena_class[class];
	return small_block_number(k, ptr) < 0 ? 0 : k->bytes - ARENA_REDZONE;
}

uint64_t census_claim(struct census *c, const void *ptr)
{
	const uint64_t offset = (uintptr_t)ptr - c->first, grain = offset >> CENSUS_GRAIN_SHIFT;
	const uint64_t bit = 1ull << grain % 64;
	if (offset >= c->bytes || (c->unclaimed[grain / 64] & bit) == 0)
		return 0;
	const uint64_t usable = usable_bytes(c, c->classes[offset >> ARENA_CHUNK_SHIFT], ptr);
	if (usable != 0)
		c->unclaimed[grain / 64] &= ~bit;
	return usable;
}
