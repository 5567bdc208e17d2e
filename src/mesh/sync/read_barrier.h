#ifndef BULKHEAD_MESH_SYNC_READ_BARRIER_H
#define BULKHEAD_MESH_SYNC_READ_BARRIER_H

#include "state/mesh.h"

void read_barrier_step(struct mesh *m);
void read_barrier_on_ask(struct mesh *m, struct peer_link *l, struct wire *in);
void read_barrier_on_answer(const struct mesh *m, struct peer_link *l, struct wire *in);
void read_barrier_close_link(struct peer_link *l);

#endif
