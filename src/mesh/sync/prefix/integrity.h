#ifndef BULKHEAD_MESH_SYNC_PREFIX_INTEGRITY_H
#define BULKHEAD_MESH_SYNC_PREFIX_INTEGRITY_H

#include "state/mesh.h"

void integrity_set(struct mesh *m, enum data_state state);
/* Returns false while the member file lacks the last change of the member table. */
bool integrity_is_recorded(const struct mesh *m);
/* No election waits for a node whose member file says that it was empty, so that must go first. */
bool integrity_may_acknowledge(const struct mesh *m);
/* Returns true while no write may reach a worker, and none is held. */
bool integrity_blocks(const struct mesh *m, unsigned p);
/* Returns the partitions whose data may not be that of the node's vectors, or of a cut. */
struct partset integrity_unsound(const struct mesh *m);
/* This node begins to lead partitions. What a primary has is a cut by definition. */
void integrity_note_leading(struct mesh *m);
void integrity_step(struct mesh *m);

#endif
