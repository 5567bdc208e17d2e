#ifndef BULKHEAD_MESH_RULE_CHANGE_H
#define BULKHEAD_MESH_RULE_CHANGE_H

#include "state/mesh.h"

/* Updates the member table's `rule_change`. Ahead of repair_step(). */
void rule_change_tick(struct mesh *m);
/* Records when the node may change its rule. After the acknowledgements of a step. */
void rule_change_step(struct mesh *m);
/* Returns true if the node runs only to deliver its writes, and must not make more. */
bool rule_change_is_postponed(const struct mesh *m);

#endif
