#ifndef BULKHEAD_MESH_SYNC_SUBSCRIBERS_H
#define BULKHEAD_MESH_SYNC_SUBSCRIBERS_H

#include "state/mesh.h"

void subscribers_open(struct mesh *m, const struct mesh_config *config);

void subscribers_open_link(struct peer_link *l);
void subscribers_on_peer_counts(struct mesh *m, struct peer_link *l, struct wire *in);
void subscribers_send(struct mesh *m, struct peer_link *l);
void subscribers_close_link(struct mesh *m, struct peer_link *l);

void subscribers_on_worker_counts(struct mesh *m, struct worker_channel *channel, struct wire *in);
void subscribers_feed(struct mesh *m, struct worker_channel *channel);
void subscribers_close_channel(struct mesh *m, struct worker_channel *channel);

#endif
