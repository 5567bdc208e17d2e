/* Copies bytes into and out of a shard's feed ring. */
#ifndef BULKHEAD_FEED_RING_H
#define BULKHEAD_FEED_RING_H

#include <string.h>

#include "bulkhead/ipc/shardpage.h"

/* Returns how many of `len` bytes at `position` lie before the ring wraps. */
static inline uint64_t feed_ring_span(uint64_t position, uint64_t len)
{
	const uint64_t left = FEED_RING_BYTES - position % FEED_RING_BYTES;
	return len < left ? len : left;
}

static inline void feed_ring_put(struct shardpage *page, uint64_t position, const void *bytes,
				 uint64_t len)
{
	char *ring = (char *)page + SHARDPAGE_FEED_OFFSET;
	const uint64_t first = feed_ring_span(position, len);
	memcpy(ring + position % FEED_RING_BYTES, bytes, first);
	if (first < len)
		memcpy(ring, (const char *)bytes + first, len - first);
}

static inline void feed_ring_get(const struct shardpage *page, uint64_t position, uint64_t len,
				 void *ret)
{
	const char *ring = (const char *)page + SHARDPAGE_FEED_OFFSET;
	const uint64_t first = feed_ring_span(position, len);
	memcpy(ret, ring + position % FEED_RING_BYTES, first);
	if (first < len)
		memcpy((char *)ret + first, ring, len - first);
}

#endif
