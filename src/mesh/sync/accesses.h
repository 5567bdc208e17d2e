#ifndef BULKHEAD_MESH_SYNC_ACCESSES_H
#define BULKHEAD_MESH_SYNC_ACCESSES_H

#include "state/mesh.h"

void accesses_open(struct mesh *m, const struct mesh_config *config);
void accesses_on_worker_reads(struct mesh *m, struct wire *in);
void accesses_on_worker_copy(struct mesh *m, struct wire *in);
void accesses_on_peer_reads(struct mesh *m, struct wire *in);
void accesses_on_peer_get(struct mesh *m, struct peer_link *l, struct wire *in);
void accesses_on_peer_copy(struct mesh *m, struct peer_link *l, struct wire *in);
void accesses_step(struct mesh *m, bool is_tick);

#endif
