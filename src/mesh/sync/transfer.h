#ifndef BULKHEAD_MESH_SYNC_TRANSFER_H
#define BULKHEAD_MESH_SYNC_TRANSFER_H

#include "state/mesh.h"

void transfer_on_request(struct mesh *m, struct peer_link *l, enum peer_type type, struct wire *in);
void transfer_on_query(const struct mesh *m, struct peer_link *l, struct wire *in);
void transfer_on_chunk(struct mesh *m, struct peer_link *l, struct wire *in);
void transfer_on_refused(struct mesh *m, struct peer_link *l, struct wire *in);
void transfer_on_dump(struct worker_channel *channel, enum worker_message kind, struct wire *in);
void transfer_refuse(struct worker_channel *channel, enum refusal refusal);
void transfer_dump(struct mesh *m, struct worker_channel *channel);
void transfer_send(struct mesh *m, struct peer_link *l);

#endif
