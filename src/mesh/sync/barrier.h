#ifndef BULKHEAD_MESH_SYNC_BARRIER_H
#define BULKHEAD_MESH_SYNC_BARRIER_H

#include "state/mesh.h"

/* Call it after the backlogs have been scanned and the definitions offered. */
void barrier_step(struct mesh *m);

#endif
