#include "shm/shm-local.h"

uint64_t transient_add(struct transient *t, uint64_t bytes, bool is_full)
{
	t->bytes[t->count++ % TRANSIENT_SAMPLES] = bytes;
	t->full_count = is_full ? t->full_count + 1 : 0;
	uint64_t samples = t->full_count >= TRANSIENT_SAMPLES_FULL ? TRANSIENT_SAMPLES_FULL
								   : TRANSIENT_SAMPLES;
	uint64_t least = bytes;
	for (uint64_t age = 1; age < samples && age < t->count; age++) {
		uint64_t earlier = t->bytes[(t->count - 1 - age) % TRANSIENT_SAMPLES];
		least = earlier < least ? earlier : least;
	}
	return least;
}
