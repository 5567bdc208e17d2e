#ifndef BULKHEAD_MESH_PRIMARY_PRIMARY_H
#define BULKHEAD_MESH_PRIMARY_PRIMARY_H

#include "state/mesh.h"

/* After the member table has been opened. */
void primary_open(struct mesh *m, const struct mesh_config *config);
void primary_configure(struct mesh *m, const struct mesh_options *options);
/* A worker has lost writes, which this node must fetch before it leads again. */
void primary_note_loss(struct mesh *m);
/* After the input of a step and before its output. */
void primary_step(struct mesh *m, bool is_tick);
void primary_describe(const struct mesh *m, struct mesh_status *ret);

#endif
