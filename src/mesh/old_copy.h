#ifndef BULKHEAD_MESH_OLD_COPY_H
#define BULKHEAD_MESH_OLD_COPY_H

#include "state/mesh.h"

/* Advances the repairs that are in REPAIR_MAKES_ROOM. */
void old_copy_step(struct mesh *m);
/* Returns false, with nothing read, if this WORKER_DROPPED answers a release. */
bool old_copy_on_dropped(struct mesh *m, const struct worker_channel *channel, struct wire *in);

#endif
