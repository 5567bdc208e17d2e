#ifndef BULKHEAD_MESH_SHARD_VIEW_H
#define BULKHEAD_MESH_SHARD_VIEW_H

#include "state/mesh.h"

void shard_view_read(struct mesh *m, struct worker_channel *channel);
void shard_view_detach(struct mesh *m, struct worker_channel *channel);
/* Looks at the backlog and counts the new records, except merged deltas. Returns true if it has
 * grown. */
bool shard_view_scan(struct mesh *m, struct worker_channel *channel, uint64_t *count);
/* Completes the output of a step. */
void shard_view_flush(struct mesh *m, struct worker_channel *channel);
/* Returns true if all backlogs have been scanned, and every worker will report its next write. */
bool shard_view_is_quiet(const struct mesh *m);
/* Notes the vectors that the beginning or the failure of a load has changed. */
void shard_view_follow_load(struct mesh *m);

#endif
