/* XXH3, by libxxhash, whose header holds all of it. */
#define XXH_INLINE_ALL
#define XXH_NO_INLINE_HINTS 1 /* forced inlining fails at -Og */
#include <xxhash.h>

#include "bulkhead/base/hash.h"

uint64_t hash_xxh3(const void *p, size_t n)
{
	return XXH3_64bits(p, n);
}

void hash_xxh3_pair(const void *a, uint64_t a_len, const void *b, uint64_t b_len, uint64_t out[2])
{
	XXH3_state_t state;
	XXH3_INITSTATE(&state);
	(void)XXH3_128bits_reset(&state);
	(void)XXH3_128bits_update(&state, a, a_len);
	(void)XXH3_128bits_update(&state, &a_len, sizeof(a_len));
	(void)XXH3_128bits_update(&state, b, b_len);
	const XXH128_hash_t hash = XXH3_128bits_digest(&state);
	out[0] = hash.low64;
	out[1] = hash.high64;
}
