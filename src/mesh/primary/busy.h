#ifndef BULKHEAD_MESH_PRIMARY_BUSY_H
#define BULKHEAD_MESH_PRIMARY_BUSY_H

#include "state/mesh.h"

/* Returns the partitions whose worker runs, and has not answered for half a second. */
struct partset busy_partitions(const struct mesh *m);
/* Returns the partitions in which this node cannot agree to a successor yet, because that lacks
 * writes which a worker that is busy or down has yet to report. */
struct partset busy_unreported(const struct mesh *m);
/* At the end of a step: finds out whether this node waits for its own or its peers' workers. */
void busy_review(struct mesh *m);

#endif
