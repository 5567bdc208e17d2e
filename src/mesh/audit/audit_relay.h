#ifndef BULKHEAD_MESH_AUDIT_AUDIT_RELAY_H
#define BULKHEAD_MESH_AUDIT_AUDIT_RELAY_H

#include "state/mesh.h"

void audit_relay_on_request(struct mesh *m, unsigned node_id, struct wire *in);
void audit_relay_on_answer(struct mesh *m, const struct worker_channel *channel, struct wire *in);
void audit_relay_step(struct mesh *m);

#endif
