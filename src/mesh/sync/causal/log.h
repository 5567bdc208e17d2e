#ifndef BULKHEAD_MESH_SYNC_CAUSAL_LOG_H
#define BULKHEAD_MESH_SYNC_CAUSAL_LOG_H

#include "state/causal.h"

/* For strong mode only. */

/* Returns true unless the shards are known to be at one cut, or at a cut and this node's own
 * writes. */
bool log_is_partial(const struct mesh *m);
/* Returns true if the next round can bring the shards to the cut that was reached last. */
bool log_can_complete(const struct mesh *m);

bool log_wants_round(const struct mesh *m);
/* Sets `round_cut` and `round_leads`. */
void log_begin_round(struct mesh *m);
/* Returns true if the round has made a cut for the replicas. */
bool log_end_round(struct mesh *m);

/* Returns the first cut, or NULL. */
const struct queued_cut *cut_queue_first(const struct cut_queue *q);
void cut_queue_pop(struct cut_queue *q);

#endif
