#ifndef BULKHEAD_MESH_SYNC_MESSAGES_H
#define BULKHEAD_MESH_SYNC_MESSAGES_H

#include "state/mesh.h"

void messages_on_hold(const struct mesh *m, struct peer_link *l, struct wire *in);
/* After the links' batches are written and a round has been started. */
void messages_step(struct mesh *m);

#endif
