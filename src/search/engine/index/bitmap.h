/* Sets of document ids with one bit each. */
#ifndef BULKHEAD_SEARCH_ENGINE_INDEX_BITMAP_H
#define BULKHEAD_SEARCH_ENGINE_INDEX_BITMAP_H

#include <stdbool.h>
#include <stdint.h>

static inline bool bitmap_has(const uint64_t *bits, uint32_t doc)
{
	return bits[doc / 64] >> doc % 64 & 1;
}

static inline void bitmap_set(uint64_t *bits, uint32_t doc, bool is_set)
{
	bits[doc / 64] = (bits[doc / 64] & ~(UINT64_C(1) << doc % 64)) | (uint64_t)is_set
										 << doc % 64;
}

/* Returns the first id from `doc` on, or UINT32_MAX. All ids are below `end`. */
static inline uint32_t bitmap_next(const uint64_t *bits, uint32_t doc, uint32_t end)
{
	for (; doc < end; doc = (doc | 63) + 1) {
		uint64_t rest = bits[doc / 64] >> doc % 64;
		if (rest)
			return doc + (uint32_t)__builtin_ctzll(rest);
	}
	return UINT32_MAX;
}

#endif
