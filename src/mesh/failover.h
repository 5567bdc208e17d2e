#ifndef BULKHEAD_MESH_FAILOVER_H
#define BULKHEAD_MESH_FAILOVER_H

#include "state/mesh.h"

enum mesh_result failover_run(struct mesh *m, const struct mesh_command *c);

#endif
