/* MurmurHash2 and MurmurHash64A (Appleby, public domain). They are part of Redis' formats for
 * HyperLogLogs and filters. Pure; any process. */
#ifndef BULKHEAD_BASE_MURMUR_H
#define BULKHEAD_BASE_MURMUR_H

#include "bulkhead/base/bytes.h"

_Static_assert(__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__, "the hashes read words as they are");

static inline uint32_t murmur32(const uint8_t *p, size_t len, uint32_t seed)
{
	const uint32_t m = 0x5bd1e995;
	uint32_t h = seed ^ (uint32_t)len, word;
	for (; len >= sizeof(word); len -= sizeof(word), p += sizeof(word)) {
		memcpy(&word, p, sizeof(word));
		word *= m;
		h = h * m ^ (word ^ word >> 24) * m;
	}
	if (len > 0)
		h = (h ^ (uint32_t)get_le(p, (unsigned)len)) * m;
	h = (h ^ h >> 13) * m;
	return h ^ h >> 15;
}

static inline uint64_t murmur64a(const uint8_t *p, size_t len, uint64_t seed)
{
	const uint64_t m = 0xc6a4a7935bd1e995ull;
	const unsigned r = 47;
	uint64_t h = seed ^ (len * m), word;
	for (; len >= sizeof(word); len -= sizeof(word), p += sizeof(word)) {
		memcpy(&word, p, sizeof(word));
		word *= m;
		word = (word ^ word >> r) * m;
		h = (h ^ word) * m;
	}
	if (len > 0)
		h = (h ^ get_le(p, (unsigned)len)) * m;
	h = (h ^ h >> r) * m;
	return h ^ h >> r;
}

#endif
