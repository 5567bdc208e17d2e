/* Maps values to integers in the same order, for trees and for sorting. */
#ifndef BULKHEAD_SEARCH_ENGINE_INDEX_KEYS_H
#define BULKHEAD_SEARCH_ENGINE_INDEX_KEYS_H

#include <string.h>

#include "bulkhead/base/arg.h"

/* Neighbouring doubles get consecutive keys, except around zero. Only NaN can get 0 or
 * UINT64_MAX. */
static inline uint64_t key_of_number(double number)
{
	uint64_t bits;
	number += 0.0; /* turns -0 into 0 */
	memcpy(&bits, &number, sizeof(bits));
	return bits >> 63 ? ~bits : bits | UINT64_C(1) << 63;
}

static inline double number_of_key(uint64_t key)
{
	const uint64_t bits = key >> 63 ? key & ~(UINT64_C(1) << 63) : ~key;
	double number;
	memcpy(&number, &bits, sizeof(number));
	return number;
}

/* Uses the first eight bytes. */
static inline uint64_t key_of_string(struct arg string)
{
	uint64_t key = 0;
	for (uint32_t i = 0; i < 8; i++)
		key = key << 8 | (i < string.len ? string.ptr[i] : 0);
	return key;
}

/* The keys from `min` to `max`. */
struct key_range {
	uint64_t min, max;
};

#endif
