#ifndef BULKHEAD_MESH_SYNC_BATCHING_H
#define BULKHEAD_MESH_SYNC_BATCHING_H

#include "state/mesh.h"

/* Deltas have arrived on the link in this step. */
void batching_note_deltas(const struct mesh *m, struct peer_link *l);

#endif
