#ifndef BULKHEAD_MESH_PLACEMENT_LOAD_H
#define BULKHEAD_MESH_PLACEMENT_LOAD_H

#include "state/mesh.h"

void load_on_rates(struct peer_link *l, struct wire *in);
/* Adopts the primaries' numbers of extra replicas. */
void load_tick(struct mesh *m);
/* Returns the partition's commands per second on all connected nodes. */
uint64_t load_rate(const struct mesh *m, unsigned p);

#endif
