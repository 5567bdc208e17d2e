#ifndef BULKHEAD_MESH_CONSENSUS_CAMPAIGN_H
#define BULKHEAD_MESH_CONSENSUS_CAMPAIGN_H

#include "state/mesh.h"

/* Follows, votes, campaigns and wins, as the peers' election states allow. */
void campaign_step(struct mesh *m);
/* Returns the highest term that this node has heard of. */
uint64_t campaign_latest_term(const struct mesh *m);
/* This node is no primary or candidate from now on, and its lease ends. */
void campaign_step_down(struct mesh *m);

#endif
