/* The graceful stop of a voter in strong mode. Gossip only. */
#ifndef BULKHEAD_MESH_STOPPING_H
#define BULKHEAD_MESH_STOPPING_H

#include "bulkhead/mesh/mesh.h"

/* Returns true while the primary may need this node, which is stopping, to commit a command. */
bool mesh_is_needed(const struct mesh *m);
/* Outside strong mode: returns true while this node, which is stopping and takes the quorum with
 * it, may still get writes from a primary. */
bool mesh_awaits_last_writes(const struct mesh *m);

#endif
