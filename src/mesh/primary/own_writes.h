#ifndef BULKHEAD_MESH_PRIMARY_OWN_WRITES_H
#define BULKHEAD_MESH_PRIMARY_OWN_WRITES_H

#include "state/mesh.h"

/* Both return true if the counts of WAIT may have changed. */

/* After the records or the peers' announcements may have changed. */
bool own_writes_review(struct own_writes *own, const struct mesh *m);
/* With every step. */
bool own_writes_step(struct own_writes *own, const struct mesh *m);

#endif
