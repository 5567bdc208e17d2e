/* The live blocks of an arena for which a check has not found an owner yet. Worker only.
 *
 * It is a compact, private copy of the allocator's tables. Those cost two cache and TLB misses per
 * block, which would be half of the check's time.
 */
#ifndef BULKHEAD_STORE_ARENA_CENSUS_H
#define BULKHEAD_STORE_ARENA_CENSUS_H

#include "bulkhead/store/shard.h"

enum { CENSUS_GRAIN_SHIFT = 4 }; /* no two blocks begin within the same 16 bytes */

struct census {
	const struct shard *sh;
	uintptr_t first;     /* the first chunk after the allocator's tables */
	uint64_t bytes;      /* from there to the end of the last chunk */
	uint64_t *unclaimed; /* one bit per grain */
	uint8_t *classes;    /* per chunk with a block; ARENA_CLASSES for a large one */
};

/* The arena must have passed arena_verify(). */
void census_init(struct census *c, const struct shard *sh);
void census_fini(struct census *c);

/* Removes the block that starts at `ptr`, and returns its usable bytes. Returns 0 if there is none
 * or it has been claimed before. Any pointer is allowed. */
uint64_t census_claim(struct census *c, const void *ptr);

/* Prepares census_claim(). GCC would drop a call of a function that only prefetches. */
static inline __attribute__((always_inline)) void census_prefetch(const struct census *c,
								  const void *ptr)
{
	const uint64_t offset = (uintptr_t)ptr - c->first;
	if (offset < c->bytes)
		__builtin_prefetch(&c->unclaimed[(offset >> CENSUS_GRAIN_SHIFT) / 64]);
}

#endif
