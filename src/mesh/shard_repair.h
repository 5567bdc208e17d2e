#ifndef BULKHEAD_MESH_SHARD_REPAIR_H
#define BULKHEAD_MESH_SHARD_REPAIR_H

#include "state/mesh.h"

/* `bulkheadctl cluster repair-shard`. */
enum mesh_result shard_repair_run(struct mesh *m, const struct mesh_command *c);
/* Ends repairs, and begins them with recover = peers. After catch_up_tick(). */
void shard_repair_tick(struct mesh *m);

#endif
