#ifndef BULKHEAD_MESH_CONSENSUS_VOTERS_H
#define BULKHEAD_MESH_CONSENSUS_VOTERS_H

#include "state/mesh.h"

/* Takes a peer's voters if they are newer. Returns true if it has. */
bool voters_adopt(struct mesh *m, const struct voters *theirs);
/* This node has won the election; `needed_all`: a majority that remembers was lacking. */
void voters_take_over(struct mesh *m, bool needed_all);
/* On the primary: adds or removes a voter, if one is due and the last change is complete. */
void voters_step(struct mesh *m);
void voters_add(struct voters *v, unsigned node_id);

#endif
