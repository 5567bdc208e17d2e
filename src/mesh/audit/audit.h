#ifndef BULKHEAD_MESH_AUDIT_AUDIT_H
#define BULKHEAD_MESH_AUDIT_AUDIT_H

#include "state/mesh.h"

void audit_step(struct mesh *m, bool is_tick);
void audit_on_answer(struct mesh *m, unsigned node_id, struct wire *in);

#endif
