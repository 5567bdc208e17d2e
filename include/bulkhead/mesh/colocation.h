/* What the gossip process needs for changes of the placement rule (ADR 117). */
#ifndef BULKHEAD_MESH_COLOCATION_H
#define BULKHEAD_MESH_COLOCATION_H

#include <stdbool.h>

struct mesh;

/* Returns true if the node has no replication factor, is linked to every member, and has caught up
 * with each in all partitions. Call it periodically: the first calls set the goals. */
bool mesh_poll_complete(struct mesh *m);

#endif
