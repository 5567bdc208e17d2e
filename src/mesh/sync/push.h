#ifndef BULKHEAD_MESH_SYNC_PUSH_H
#define BULKHEAD_MESH_SYNC_PUSH_H

#include "state/mesh.h"

void push_open(const struct mesh *m, struct peer_link *l);
void push_on_pull(struct peer_link *l, struct wire *in);
void push_send(struct mesh *m, struct peer_link *l);

#endif
