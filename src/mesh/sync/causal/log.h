#ifndef BULKHEAD_MESH_SYNC_CAUSAL_LOG_H
#define BULKHEAD_MESH_SYNC_CAUSAL_LOG_H

#include "state/causal.h"

/* For strong mode only. */

/* This node makes the cuts of the epoch from now on. No round may be running. */
void log_lead(struct mesh *m, uint64_t epoch);
/* It takes them from the peer, or with NULL from nobody. */
void log_follow(struct mesh *m, struct peer_link *l, uint64_t epoch);

/* Returns true unless the shards are known to be at one cut, or at a cut and this node's own
 * writes. */
bool log_is_partial(const struct mesh *m);
/* Returns true if the next round can bring the shards to the cut that was reached last. */
bool log_can_complete(const struct mesh *m);

bool log_wants_round(const struct mesh *m);
/* Sets `round_cut` and `round_leads`. */
void log_begin_round(struct mesh *m, bool merges);
/* Returns true if the round has made a cut for the replicas. */
bool log_end_round(struct mesh *m);

/* Returns the first cut, or NULL. */
const struct queued_cut *cut_queue_first(const struct cut_queue *q);
void cut_queue_pop(struct cut_queue *q);

#endif
