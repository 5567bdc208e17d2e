/* Wakes other workers. */
#include "crossshard/bell.h"

void fence_ring(struct worker *w, uint64_t shards)
{
	shards &= ~(1ull << w->index);
	for (; shards != 0; shards &= shards - 1) {
		unsigned shard = (unsigned)__builtin_ctzll(shards);
		if (shard < w->shards)
			doorbell_ring(&w->worker_bells[shard]);
	}
}
