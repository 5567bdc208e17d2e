/* Eviction across shards: decides which shard evicts when the node is over a limit (ADR 35). */
#ifndef BULKHEAD_WORKER_MEMORY_EVICTION_H
#define BULKHEAD_WORKER_MEMORY_EVICTION_H

#include "bulkhead/ipc/limits.h"
#include "bulkhead/store/upkeep.h"

struct worker;

enum { EVICT_STEP_US = 500 };

/* The last time that another shard was woken to make room. */
struct eviction_wakeup {
	uint64_t at_ms;      /* monotonic; 0: it has responded */
	uint64_t loop_turns; /* of its worker at that time */
};

struct eviction {
	struct eviction_wakeup wakeups[BH_SHARDS_MAX];
	uint64_t delegated_at_bytes; /* this shard's data when it last left eviction to another */
	uint64_t paced_at_bytes;     /* this shard's data at the last eviction_await_pages() */
	uint64_t borrow_limit;       /* of its data until others release pages; set by budget.c */
	bool was_short;              /* at the last eviction_announce_shortage() */
	bool is_delegated;           /* the last run has left eviction to another shard */
};

/* When memory becomes short, wakes the other shards, so that they compress before it runs out. */
void eviction_announce_shortage(struct worker *w);
/* Samples this shard's keys and publishes the rank of the coldest. */
void eviction_publish_rank(struct worker *w);
/* Evicts for at most `budget_us`, or wakes the shard that should. Sets worker.evict_is_behind if
 * this shard has more to evict. EVICT_FAILED: no shard can make room. No transaction is open. */
enum evict_result eviction_run(struct worker *w, uint64_t budget_us);
/* Before a request: wakes the shards whose pages this one needs, and sleeps if they lag. */
void eviction_await_pages(struct worker *w);
/* Between requests: evicts and returns pages for shards that exceed their part of node-memory.
 * Returns true if more remains. */
bool eviction_assist(struct worker *w);

#endif
