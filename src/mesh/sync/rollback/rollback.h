/* Strong mode only, unless a function says otherwise. */
#ifndef BULKHEAD_MESH_SYNC_ROLLBACK_ROLLBACK_H
#define BULKHEAD_MESH_SYNC_ROLLBACK_ROLLBACK_H

#include "state/causal.h"

/* Between rounds: reads, restores or discards the file. */
void rollback_step(struct mesh *m);
/* Between rounds, after rollback_step(). Returns true if the partitions may change outside the
 * round that completes a cut. Otherwise it takes the next step of saving them. */
bool rollback_permits(struct mesh *m, const struct partset *partitions);
/* Returns true if the file has all that is needed to return to the last cut. */
bool rollback_is_possible(const struct mesh *m);

/* In any mode. Handles a WORKER_PIECE or WORKER_COPY_STATUS. Returns false, with nothing read, if
 * it concerns a peer's copy. */
bool rollback_on_answer(struct mesh *m, enum worker_message type, struct wire *in);
/* In any mode. The worker will not answer. */
void rollback_close_channel(struct mesh *m, const struct worker_channel *channel);
void rollback_free(struct rollback *r);

#endif
