#ifndef BULKHEAD_MESH_SYNC_CAUSAL_OVERFLOW_H
#define BULKHEAD_MESH_SYNC_CAUSAL_OVERFLOW_H

#include "state/causal.h"

/* Between rounds. */
void overflow_step(struct mesh *m);

#endif
