/* Slow reads during a change of primary (ADR 254). Gossip only. */
#ifndef BULKHEAD_MESH_BUSY_H
#define BULKHEAD_MESH_BUSY_H

#include <stdbool.h>

struct mesh;

/* Returns true while a failover, a handover or a peer's stop waits for this node's workers. They
 * cancel slow scripts that have not written. */
bool mesh_needs_workers(const struct mesh *m);

#endif
