/* The names of changed keys, and the numbers of replaced partitions, in the shardpage:
 *
 *   head … sent, but not acknowledged … sent … waiting … tail
 *
 * One store publishes each change, so a successor finds the ring intact. */
#ifndef BULKHEAD_SEARCH_CHANGES_SOURCE_RING_H
#define BULKHEAD_SEARCH_CHANGES_SOURCE_RING_H

#include "protocol.h"

struct name_ring {
	struct shardpage *page;
	uint64_t sent;
	uint64_t queued[CHANGES_VERSIONS]; /* by hash: position + 1 of the latest such name */
};

/* Adds the name, unless it is waiting already. Returns false if the ring would exceed the limit. */
bool name_ring_push(struct name_ring *r, const struct key *k, bool is_deadline_only,
		    uint64_t bytes_max);
/* Adds a partition in place of the names of its keys. Returns the same. */
bool name_ring_push_partition(struct name_ring *r, uint8_t partition, uint64_t bytes_max);
/* Returns true if the ring has used half of the limit. */
bool name_ring_is_half_full(const struct name_ring *r, uint64_t bytes_max);
/* Returns true if the name at `position` is the one byte of a partition. */
bool name_ring_is_partition(const struct name_ring *r, uint64_t position);
bool name_ring_is_deadline_only(const struct name_ring *r, uint64_t position);
/* Returns the name at *position, which is before the tail, and advances. */
struct arg name_ring_next(const struct name_ring *r, uint64_t *position);
/* Frees the names that end at or before the position. */
void name_ring_acknowledge(struct name_ring *r, uint64_t position);
/* Makes the names that were not acknowledged wait again. */
void name_ring_rewind(struct name_ring *r);
void name_ring_clear(struct name_ring *r);

#endif
