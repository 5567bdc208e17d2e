#ifndef BULKHEAD_MESH_PRIMARY_HANDOVER_H
#define BULKHEAD_MESH_PRIMARY_HANDOVER_H

#include "state/mesh.h"

/* A member, or this node, asks for a handover. It is ignored while another request is served. */
void handover_request(struct mesh *m, const struct handover_request *request);
/* Returns true if a peer is ready to lead one of this node's partitions. */
bool handover_is_possible(const struct mesh *m);
/* Returns true once the proxies have finished all that they sent under the earlier routes. */
bool handover_is_drained(struct mesh *m);
void handover_step(struct mesh *m);
enum handover_kind handover_kind(const struct mesh *m);

#endif
