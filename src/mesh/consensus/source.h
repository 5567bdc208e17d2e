#ifndef BULKHEAD_MESH_CONSENSUS_SOURCE_H
#define BULKHEAD_MESH_CONSENSUS_SOURCE_H

#include "state/mesh.h"

/* This node makes the cuts of the term from now on. No round may be running. */
void source_lead(struct mesh *m, uint64_t term);
/* It takes them from the peer, or with NULL from nobody. */
void source_follow(struct mesh *m, struct peer_link *l, uint64_t term);

#endif
