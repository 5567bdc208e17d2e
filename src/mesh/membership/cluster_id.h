#ifndef BULKHEAD_MESH_MEMBERSHIP_CLUSTER_ID_H
#define BULKHEAD_MESH_MEMBERSHIP_CLUSTER_ID_H

#include "state/mesh.h"

/* Returns false, and ends the connection, if it leads to another cluster. */
bool cluster_id_check(struct mesh *m, struct mesh_stream *s);
/* A member says that the cluster has that id, which may be 0. */
void cluster_id_adopt(struct mesh *m, uint64_t id);
void cluster_id_tick(struct mesh *m, uint64_t membership_hash);

#endif
