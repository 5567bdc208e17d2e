#ifndef BULKHEAD_MESH_SYNC_PUSH_H
#define BULKHEAD_MESH_SYNC_PUSH_H

#include "state/mesh.h"

void push_open(const struct mesh *m, struct peer_link *l);
void push_on_pull(struct peer_link *l, struct wire *in);
void push_send(struct mesh *m, struct peer_link *l);
/* Returns the oldest position of the shard's backlog that a peer is waiting for, or UINT64_MAX. */
uint64_t push_oldest_unsent(const struct mesh *m, const struct worker_channel *channel);

#endif
