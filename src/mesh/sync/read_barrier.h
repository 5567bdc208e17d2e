#ifndef BULKHEAD_MESH_SYNC_READ_BARRIER_H
#define BULKHEAD_MESH_SYNC_READ_BARRIER_H

#include "state/mesh.h"

/* A primary's side. */
void read_barrier_on_ask(struct mesh *m, struct peer_link *l, struct wire *in);
void read_barrier_answer(const struct mesh *m, struct peer_link *l);

/* The reader's side. */
void read_barrier_begin(struct mesh *m);
/* Returns true once it has passed. */
bool read_barrier_advance(struct mesh *m);
void read_barrier_on_answer(const struct mesh *m, struct peer_link *l, struct wire *in);
void read_barrier_close_link(struct peer_link *l);

#endif
