#ifndef BULKHEAD_MESH_SYNC_LATE_H
#define BULKHEAD_MESH_SYNC_LATE_H

#include "state/mesh.h"

/* For each delta that is about to be fed. Returns true if it is late and has been kept. In causal
 * mode it never is kept here: the pending writes wait instead. */
bool late_defer(struct mesh *m, const struct delta *delta, struct slice bytes);
/* Lets the workers have all late writes. */
void late_release(struct mesh *m);
/* After the input of a step. */
void late_step(struct mesh *m);

#endif
