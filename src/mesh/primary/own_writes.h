#ifndef BULKHEAD_MESH_PRIMARY_OWN_WRITES_H
#define BULKHEAD_MESH_PRIMARY_OWN_WRITES_H

#include "state/mesh.h"

/* After the records or the peers' announcements may have changed. */
void own_writes_review(struct mesh *m);
/* With every step. */
void own_writes_step(struct mesh *m);

#endif
