/* Eviction across shards: decides which shard evicts when the node is over maxmemory (ADR 35). */
#ifndef BULKHEAD_WORKER_MEMORY_EVICTION_H
#define BULKHEAD_WORKER_MEMORY_EVICTION_H

#include "bulkhead/ipc/limits.h"
#include "bulkhead/store/upkeep.h"

struct worker;

/* The last time that another shard was woken to make room. */
struct eviction_wakeup {
	uint64_t at_ms;      /* monotonic; 0: it has responded */
	uint64_t loop_turns; /* of its worker at that time */
};

struct eviction {
	struct eviction_wakeup wakeups[BH_SHARDS_MAX];
	uint64_t delegated_at_bytes; /* this shard's data when it last left eviction to another */
};

/* Samples this shard's keys and publishes the rank of the coldest. */
void eviction_publish_rank(struct worker *w);
/* Evicts for at most `budget_us`, or wakes the shard that should. Sets worker.evict_is_behind if
 * this shard has more to evict. EVICT_FAILED: no shard can make room. No transaction is open. */
enum evict_result eviction_run(struct worker *w, uint64_t budget_us);

#endif
