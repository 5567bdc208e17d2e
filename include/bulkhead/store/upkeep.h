/* Work that a shard does by itself, each call one or more own short transactions, bounded in time.
 * Called by the worker between requests and from its timer, never inside a transaction.
 */
#ifndef BULKHEAD_STORE_UPKEEP_H
#define BULKHEAD_STORE_UPKEEP_H

#include "bulkhead/store/shard.h"

/* Removes keys that have expired, at most `budget_us` long. `effort` 1…10 as active-expire-effort.
 * Returns true if many are still waiting. */
bool expire_cycle(struct shard *sh, unsigned effort, uint64_t budget_us);
/* Returns true if the next `cycles` calls of expire_cycle() would remove nothing up to
 * `until_ms`. Their entries then count as visited. Also false if they are too many to check. */
bool expire_skip(struct shard *sh, unsigned effort, unsigned cycles, uint64_t until_ms);

enum evict_result { EVICT_OK, EVICT_FAILED };
/* Brings the data under the shard's limits (store/memory.h) by the policy, at most `budget_us`
 * long. EVICT_FAILED: over a limit and nothing can go: the worker sets its pressure word and
 * refuses commands that need memory. */
enum evict_result evict_to_limit(struct shard *sh, uint64_t budget_us);
/* Evicts the key that evict_rank() has just ranked, or a random one. False: there is none. */
bool evict_one(struct shard *sh);
/* Returns the number of keys that the policy may evict. */
uint64_t evict_candidate_count(const struct shard *sh);
bool evict_is_random(const struct shard *sh);
/* Samples keys and returns the best candidate's access time, LFU counter or expiry time. Ranks are
 * comparable between shards, and the lowest goes first. Returns 0 if the policy ranks no key. */
uint64_t evict_rank(struct shard *sh);
/* Returns true if `rank` is no further above `best` than sampling error explains. */
bool evict_rank_is_close(const struct shard *sh, uint64_t rank, uint64_t best);

/* Keys and values that are given up and not yet freed. */
uint64_t lazyfree_pending(const struct shard *sh);
/* Frees detached keyspaces, at most `budget_us` long. Returns true if something is left. */
bool lazyfree_step(struct shard *sh, uint64_t budget_us);

#endif
