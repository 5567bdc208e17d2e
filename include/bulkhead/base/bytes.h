/* Integers as bytes, for files and messages. Any process. */
#ifndef BULKHEAD_BASE_BYTES_H
#define BULKHEAD_BASE_BYTES_H

#include <stddef.h>
#include <stdint.h>

#include "bulkhead/base/buf.h"

enum { VARINT_BYTES_MAX = 10 };

/* Returns the little-endian number in the 0 to 8 bytes at `p`. */
static inline uint64_t get_le(const uint8_t *p, unsigned bytes)
{
	uint64_t v = 0;
	for (unsigned i = 0; i < bytes; i++)
		v |= (uint64_t)p[i] << 8 * i;
	return v;
}

/* Appends the low 0 to 8 bytes of `v`, little-endian. */
static inline void put_le(struct buf *out, uint64_t v, unsigned bytes)
{
	uint8_t b[sizeof(v)];
	for (unsigned i = 0; i < bytes; i++)
		b[i] = (uint8_t)(v >> 8 * i);
	buf_append(out, b, bytes);
}

/* Writes `v` as unsigned LEB128 and returns its length, at most VARINT_BYTES_MAX. */
static inline size_t varint_encode(uint8_t *to, uint64_t v)
{
	uint8_t *at = to;
	for (; v >= 128; v >>= 7)
		*at++ = (uint8_t)(v | 128);
	*at++ = (uint8_t)v;
	return (size_t)(at - to);
}

#endif
