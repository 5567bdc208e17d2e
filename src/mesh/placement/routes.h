#ifndef BULKHEAD_MESH_PLACEMENT_ROUTES_H
#define BULKHEAD_MESH_PLACEMENT_ROUTES_H

#include "state/mesh.h"

void routes_tick(struct mesh *m);
/* Returns the id of the partition's primary, or 0. */
unsigned routes_primary(const struct mesh *m, unsigned p);
void routes_status(const struct mesh *m, struct mesh_placement_status *ret);
/* Returns how many partitions the node owns that no node which is up serves. */
unsigned routes_held_only_by(const struct mesh *m, unsigned node_id);

#endif
