/* Tells a proxy which keys may be indexed. A wrong answer only changes which writes are throttled,
 * or refused for lack of memory, so the filter needs no lock. */
#ifndef BULKHEAD_SEARCH_CHANGES_PREFIX_FILTER_H
#define BULKHEAD_SEARCH_CHANGES_PREFIX_FILTER_H

#include <stdbool.h>

#include "bulkhead/base/arg.h"
#include "bulkhead/base/hash.h"
#include "bulkhead/ipc/changes.h"

/* A filter is a word with a bit for each length of a prefix, and an array of `count` bits. */
static inline void prefix_bits_add(uint64_t *lengths, uint64_t *bits, unsigned count,
				   struct arg prefix)
{
	const unsigned len = prefix.len < 63 ? prefix.len : 63;
	const uint64_t bit = hash_xxh3(prefix.ptr, len) % count;
	*lengths |= 1ull << len;
	bits[bit / 64] |= 1ull << bit % 64;
}

static inline bool prefix_bits_cover(uint64_t lengths, const uint64_t *bits, unsigned count,
				     struct arg key)
{
	for (uint64_t left = lengths; left != 0; left &= left - 1) {
		const unsigned len = (unsigned)__builtin_ctzll(left);
		if (len > key.len)
			break;
		const uint64_t bit = hash_xxh3(key.ptr, len) % count;
		if (bits[bit / 64] >> bit % 64 & 1)
			return true;
	}
	return false;
}

static inline void prefix_filter_add(struct prefix_filter *f, struct arg prefix)
{
	prefix_bits_add(&f->lengths, f->bits, CHANGES_FILTER_BITS, prefix);
}

static inline bool prefix_filter_covers(const struct prefix_filter *f, struct arg key)
{
	return prefix_bits_cover(f->lengths, f->bits, CHANGES_FILTER_BITS, key);
}

#endif
