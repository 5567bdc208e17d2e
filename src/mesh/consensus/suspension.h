#ifndef BULKHEAD_MESH_CONSENSUS_SUSPENSION_H
#define BULKHEAD_MESH_CONSENSUS_SUSPENSION_H

#include "state/mesh.h"

/* Before the election states of a step are sent. */
void suspension_step(struct mesh *m);

#endif
