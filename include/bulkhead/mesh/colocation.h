/* What the gossip process needs for changes of the placement rule (ADR 117). */
#ifndef BULKHEAD_MESH_COLOCATION_H
#define BULKHEAD_MESH_COLOCATION_H

#include <stdbool.h>

struct mesh;

/* Makes the handshake compare rules and their past changes. Call it before the first step. */
void mesh_compare_rules(struct mesh *m);

/* Returns true if the node has no replication factor, is linked to every member, and has caught up
 * with each in all partitions. Call it periodically: the first calls set the goals. */
bool mesh_poll_complete(struct mesh *m);

#endif
