/* The bits of gate_words.is_closed (ipc/shardpage.h). Proxies hold clients back while any is set.
 * The shard's worker is the only writer. */
#ifndef BULKHEAD_STORE_GATE_H
#define BULKHEAD_STORE_GATE_H

#include "bulkhead/ipc/shardpage.h"

enum gate_cause {
	GATE_ROUND = 1,   /* causal and strong mode; set on all shards together */
	GATE_HOLDING = 2, /* a merge in place is about to begin; the worker still runs requests */
	GATE_MERGING = 4, /* a partition is half merged (crdt/diff.h) */
};

/* Returns true if the gate is closed for one of the causes. Any process. */
static inline bool gate_has(const struct shardpage *page, unsigned causes)
{
	return (atomic_load_explicit(&page->gate.is_closed, memory_order_acquire) & causes) != 0;
}

static inline void gate_set(struct shardpage *page, enum gate_cause cause, bool is_set)
{
	if (gate_has(page, cause) != is_set)
		page->gate.is_closed = page->gate.is_closed ^ cause;
}

#endif
