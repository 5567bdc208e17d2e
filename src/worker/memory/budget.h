/* This shard's share of the node's memory. */
#ifndef BULKHEAD_WORKER_MEMORY_BUDGET_H
#define BULKHEAD_WORKER_MEMORY_BUDGET_H

#include "worker.h"

/* Follows the supervisor's last measurement; cheap if there is none since the last call. */
FAULT_FUNCTION void budget_look(struct worker *w);
/* Returns true if maxmemory-policy can make room on some shard. */
bool budget_can_evict(const struct worker *w);
/* Before a request, after eviction. In a cache whose proxies hold back writes when the node is
 * full, grants the room for a small one and returns true (ADR 38). */
bool budget_grant_to_cache(struct worker *w);
/* Clears is_full before the next sample if the arena has released its part of the excess. */
void budget_note_release(struct worker *w);
/* Between the transactions of recovery: fatal(EX_CONFIG) before the data that all shards load
 * reaches the machine's or cgroup's limit. The OOM killer would start the same recovery again. */
void budget_check_load(struct worker *w);
/* Returns false if the data of a starting node has grown too large for `limit` bytes; 0 is no
 * limit. Cheap enough to call after each step. */
bool budget_data_fits(struct worker *w, uint64_t limit);
/* Unread big replies of one link from which on its singles wait. */
uint64_t budget_blob_limit(const struct worker *w);

#endif
