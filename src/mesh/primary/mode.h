#ifndef BULKHEAD_MESH_PRIMARY_MODE_H
#define BULKHEAD_MESH_PRIMARY_MODE_H

#include "state/mesh.h"

/* A peer says that this mode is in force. */
void mode_merge(struct mesh *m, struct writers_mode mode);
/* Changes the mode if all members have the other one in their settings. */
void mode_tick(struct mesh *m);
/* Returns a node whose setting names the mode that is not in force, or 0. */
unsigned mode_dissenter(const struct mesh *m);

#endif
