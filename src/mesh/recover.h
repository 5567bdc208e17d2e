#ifndef BULKHEAD_MESH_RECOVER_H
#define BULKHEAD_MESH_RECOVER_H

#include "state/mesh.h"

enum mesh_result recover_run(struct mesh *m, const struct mesh_command *c);

#endif
