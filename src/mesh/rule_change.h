#ifndef BULKHEAD_MESH_RULE_CHANGE_H
#define BULKHEAD_MESH_RULE_CHANGE_H

#include "state/mesh.h"

/* Updates the member table's `rule_change`. Ahead of repair_step(). */
void rule_change_tick(struct mesh *m);

#endif
