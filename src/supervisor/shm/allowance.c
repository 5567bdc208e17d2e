/* Eviction releases memory late: arenas must be defragmented first, and indexes must apply the
 * removals. So the node's excess does not tell how much to evict. This file compares what the data
 * *needs* once all that is done with what the rest of the node leaves for it:
 *
 *   below 90 %   data + the allocators' overhead + indexes + their headroom
 *   below 97 %   data + the allocators' overhead + indexes + gaps that cannot be closed
 *
 * Overhead, indexes and gaps count as shrinking in proportion to the data. Where they do not, the
 * result is too high, and the next measurement lowers it.
 *
 * Invariant: the result depends neither on free pages nor on gaps that are going to be closed. So
 * it stays the same while they are being returned, however long that takes. */
#include "shm/shm-local.h"

#include <sys/param.h>

/* Of node-memory, which a measurement evicts for headroom. The largest document may go soon. */
enum { HEADROOM_STEP_SHARE = 64 };

/* Each shard may grow by all of a surplus; worker/memory/budget.c divides that. */
static uint64_t scale(uint64_t data_bytes, int64_t available, uint64_t needed)
{
	if (available <= 0)
		return 0;
	if ((uint64_t)available >= needed)
		return data_bytes + ((uint64_t)available - needed);
	return (uint64_t)((unsigned __int128)data_bytes * (uint64_t)available / needed);
}

uint64_t allowance_of(const struct allowance_figures *f, uint64_t data_bytes)
{
	const uint64_t needed = f->data_bytes + f->overhead_bytes + f->index_bytes;
	const uint64_t surplus = (uint64_t)MAX(f->tight_bytes - (int64_t)needed, 0);
	const uint64_t headroom = MIN(f->headroom_bytes, surplus + f->limit / HEADROOM_STEP_SHARE);
	const uint64_t tight = scale(data_bytes, f->tight_bytes - (int64_t)headroom, needed);
	const uint64_t full = scale(data_bytes, f->full_bytes, needed + f->stuck_bytes);

	return MAX(MIN(tight, full), 1);
}
