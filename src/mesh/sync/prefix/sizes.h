#ifndef BULKHEAD_MESH_SYNC_PREFIX_SIZES_H
#define BULKHEAD_MESH_SYNC_PREFIX_SIZES_H

#include "state/mesh.h"

void sizes_send(const struct mesh *m, struct peer_link *l);
/* Returns the link to a primary whose data cannot fit into this node's memory, or NULL. */
const struct peer_link *sizes_find_excess(const struct mesh *m);

#endif
