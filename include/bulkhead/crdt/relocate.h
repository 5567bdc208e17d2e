/* Moves keys to the partitions that a new placement rule gives them (ADR 117). For the exporter. */
#ifndef BULKHEAD_CRDT_RELOCATE_H
#define BULKHEAD_CRDT_RELOCATE_H

#include "bulkhead/crdt/channel.h"
#include "bulkhead/store/tx.h"
#include "bulkhead/store/vector.h"

/* Returns true for the span of such a change. No node's epoch starts that early. */
static inline bool span_is_relocation(const struct span *s)
{
	return s->epoch_start_ms == TX_STAMP_EPOCH_MS;
}

/* Returns true if that change has moved any key. */
static inline bool relocation_has_keys(const struct span *s)
{
	return s->last / (NODE_ID_MAX + 1) % 2 != 0;
}

/* Applies the rule of this process to `sh`, which holds all of a node's data and has no replica and
 * no sink. A member's moved keys become writes of `origin`: an id that no member has, and that all
 * members use for this change. Returns why it failed; the shard must then be discarded. */
enum refusal relocate_keys(struct shard *sh, unsigned origin, uint64_t *ret_moved);

#endif
