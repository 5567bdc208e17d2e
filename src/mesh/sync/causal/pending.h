/* Functions named causal_* may be called in either mode, and do nothing in eventual mode. */
#ifndef BULKHEAD_MESH_SYNC_CAUSAL_PENDING_H
#define BULKHEAD_MESH_SYNC_CAUSAL_PENDING_H

#include "state/causal.h"

/* Returns true if it has taken the item in place of the worker. */
bool causal_defer(struct mesh *m, enum worker_message type, struct slice item);
/* Returns true if a message waits for a round. */
bool causal_defers_messages(const struct mesh *m);
/* Returns what repair must fetch from the peer: in eventual mode, always the target. */
const struct vector *causal_goal(const struct mesh *m, const struct peer_link *l, unsigned p);
/* Returns true if a round would have something to merge. */
bool pending_is_ready(const struct mesh *m);
/* Returns true if more is held than may wait, and no round can change that. */
bool pending_overflows(const struct mesh *m);
/* Sends the items of all but the `spared` shards to the workers, outside any round, and adds
 * their writes to `writes`. */
void pending_flush(struct mesh *m, uint64_t spared, struct vectors *writes);
/* Forgets all items and cuts; repair fetches the writes again. No merge may be under way. */
void pending_reset(struct mesh *m);
void pending_review_states(struct mesh *m);
void pending_limit_feeding(struct mesh *m);

#endif
