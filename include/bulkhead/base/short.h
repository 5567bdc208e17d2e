/* memcpy() and memcmp() for what is mostly as short as a key: up to 16 bytes without a call, by
 * loads that overlap. */
#ifndef BULKHEAD_BASE_SHORT_H
#define BULKHEAD_BASE_SHORT_H

#include <stdbool.h>
#include <stdint.h>
#include <string.h>

/* Hides the range of `n`: told that it is small, gcc expands memcpy() to a string instruction,
 * whose start costs more than the whole copy. */
static inline void short_copy_long(void *to, const void *from, size_t n)
{
	__asm__("" : "+r"(n));
	memcpy(to, from, n);
}

static inline __attribute__((always_inline)) void short_copy(void *to_bytes, const void *from_bytes,
							     size_t n)
{
	uint8_t *to = to_bytes;
	const uint8_t *from = from_bytes;
	if (n > 16) {
		short_copy_long(to, from, n);
	} else if (n >= 8) {
		memcpy(to, from, 8);
		memcpy(to + n - 8, from + n - 8, 8);
	} else if (n >= 4) {
		memcpy(to, from, 4);
		memcpy(to + n - 4, from + n - 4, 4);
	} else if (n > 0) {
		to[0] = from[0];
		to[n / 2] = from[n / 2];
		to[n - 1] = from[n - 1];
	}
}

static inline __attribute__((always_inline)) bool short_equal(const uint8_t *a, const uint8_t *b,
							      size_t n)
{
	if (n > 16)
		return memcmp(a, b, n) == 0;
	if (n >= 8)
		return memcmp(a, b, 8) == 0 && memcmp(a + n - 8, b + n - 8, 8) == 0;
	if (n >= 4)
		return memcmp(a, b, 4) == 0 && memcmp(a + n - 4, b + n - 4, 4) == 0;
	return n == 0 || (a[0] == b[0] && a[n / 2] == b[n / 2] && a[n - 1] == b[n - 1]);
}

#endif
