#ifndef BULKHEAD_MESH_REBALANCE_H
#define BULKHEAD_MESH_REBALANCE_H

#include "state/mesh.h"

enum mesh_result rebalance_run(struct mesh *m, const struct mesh_command *c);

#endif
