#ifndef BULKHEAD_MESH_PRIMARY_UNMERGED_H
#define BULKHEAD_MESH_PRIMARY_UNMERGED_H

#include "state/mesh.h"

/* Sets `primary.deferred` of every link. */
void unmerged_assess(struct mesh *m);
/* Returns a peer with writes that this node must have to lead the partition, but cannot merge.
 * Returns NULL if there is none. */
const struct peer_link *unmerged_blocker(const struct mesh *m, unsigned p);

#endif
